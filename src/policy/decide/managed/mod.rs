//! Keeps settings, keys, logins and jobs alike on all replicas (docs/design/server-objects.md).
//! Each kind has one comparison, whose [`Difference`]s are both the steps and the status.

mod certificate;
mod difference;
pub mod imported;
pub mod job;
mod login;
pub mod login_items;
pub mod principal;
mod routing;
mod script;
mod serving;
mod setting;
mod snapshot;
pub mod spec_login;

pub use certificate::still_needed;
pub use difference::Difference;
pub use login::refused_for_twin;
pub use serving::may_run_jobs;

use super::{Observation, Reason, Step, diagnose::View, reason::Effect, twin};
use crate::model::{Message, ReplicaName, condition::ConditionType, managed::ObjectKind};
use std::collections::BTreeMap;
use strum::VariantArray as _;

/// Most changes of one kind for one instance in one reconcile. They share a connection, and each
/// has a deadline.
pub const MAX_CHANGES_PER_RECONCILE: usize = 50;

struct KindRules {
    /// Whether the spec asks for it.
    is_wanted: bool,
    condition: ConditionType,
    compare: fn(&View<'_>) -> Vec<Difference>,
}

fn rules(observation: &Observation, kind: ObjectKind) -> KindRules {
    use ConditionType::{KeysAvailable, ReadOnlyRouting, ServerObjectsSynchronized as Objects};
    let spec = &observation.group.managed;
    let rules = |is_wanted, condition, compare| KindRules { is_wanted, condition, compare };
    match kind {
        ObjectKind::Certificates => {
            rules(!spec.certificates.is_empty(), KeysAvailable, certificate::compare)
        }
        ObjectKind::MasterKeys => {
            rules(!spec.master_keys.is_empty(), KeysAvailable, certificate::master_keys)
        }
        ObjectKind::Settings => rules(spec.settings.is_some(), Objects, setting::compare),
        ObjectKind::Logins => rules(spec.copies(kind), Objects, login::compare),
        ObjectKind::Jobs => rules(spec.copies(kind), Objects, job::compare),
        ObjectKind::Scripts => rules(!spec.scripts.is_empty(), Objects, script::compare),
        ObjectKind::Routing => {
            rules(routing::is_wanted(observation), ReadOnlyRouting, routing::compare)
        }
    }
}

/// The kinds of server objects to read. A follower twin needs some that its spec does not ask for.
pub fn kinds(observation: &Observation) -> Vec<ObjectKind> {
    let is_for_twin = |kind| match kind {
        ObjectKind::Certificates => twin::objects::needed(observation).next().is_some(),
        ObjectKind::Logins => login::has_offer(observation),
        _ => false,
    };
    let all = ObjectKind::VARIANTS.iter().copied().filter(|_| !observation.group.failover_only);
    all.filter(|kind| rules(observation, *kind).is_wanted || is_for_twin(*kind)).collect()
}

fn compare(view: &View<'_>, kind: ObjectKind) -> Vec<Difference> {
    let observation = view.observation;
    let mut differences = (rules(observation, kind).compare)(view);
    for (name, _) in observation.data_replicas() {
        if kind == ObjectKind::Routing && name != view.record.primary() {
            continue;
        }
        let Some(instance) = observation.managed.instances.get(name) else {
            differences.push(Difference::on(name, Reason::NotRead, "not read yet"));
            continue;
        };
        if let Some(error) = instance.errors.get(&kind) {
            let message = format!("reading its {kind} fails: {error}");
            differences.push(Difference::on(name, Reason::ReadFails, message));
        }
    }
    differences
}

/// The steps for a group whose primary serves.
pub fn steps(view: &View<'_>) -> Vec<Step> {
    let mut steps = Vec::new();
    for kind in kinds(view.observation) {
        let mut counts = BTreeMap::new();
        for difference in compare(view, kind).into_iter().filter(|found| !found.steps.is_empty()) {
            let count = counts.entry(difference.replica).or_insert(0);
            *count += 1;
            if *count <= MAX_CHANGES_PER_RECONCILE {
                steps.extend(difference.steps);
            }
        }
    }
    steps
}

/// Whether a change has just been made, so that the next one may follow soon.
pub fn is_busy(observation: &Observation) -> bool {
    observation.managed.instances.values().any(|instance| !instance.is_fresh)
}

/// What the spec asks for and is not so, for each condition that the group has.
pub fn by_condition(view: &View<'_>) -> Vec<(ConditionType, Vec<Difference>)> {
    let mut all: Vec<(_, Vec<_>)> = Vec::new();
    for kind in kinds(view.observation) {
        let KindRules { is_wanted: true, condition, .. } = rules(view.observation, kind) else {
            continue;
        };
        match all.iter_mut().find(|(known, _)| *known == condition) {
            Some((_, differences)) => differences.extend(compare(view, kind)),
            None => all.push((condition, compare(view, kind))),
        }
    }
    all
}

/// Whether the group has only logins and jobs, and every replica has just been seen with the same.
pub fn are_alike(view: &View<'_>) -> bool {
    let is_alike = |kind| {
        matches!(kind, ObjectKind::Logins | ObjectKind::Jobs) && compare(view, kind).is_empty()
    };
    !is_busy(view.observation) && kinds(view.observation).into_iter().all(is_alike)
}

/// What applications would miss if this replica became primary now.
pub fn lacking(view: &View<'_>, replica: &ReplicaName) -> Option<Difference> {
    let kinds = [ObjectKind::Certificates, ObjectKind::Logins, ObjectKind::Jobs].into_iter();
    let wanted = kinds.filter(|kind| rules(view.observation, *kind).is_wanted);
    wanted.flat_map(|kind| compare(view, kind)).find(|difference| {
        difference.replica.as_ref() == Some(replica) && !difference.reason.has(Effect::Advisory)
    })
}

/// Why a cutover may not let writers in yet. Its logins and jobs are ignored from then on, so the snapshot
/// has to hold them all. An object that SQL Server refuses holds up nothing.
pub fn awaited_by_import(view: &View<'_>) -> Option<Message> {
    let observation = view.observation;
    let source = imported::source(observation)?;
    let primary = view.record.primary();
    let mut kinds = observation.group.managed.copied.keys();
    let unstored = kinds.find_map(|kind| snapshot::awaits_import(view, *kind));
    let logins = || {
        let is_next = |difference: &Difference| {
            difference.replica.as_ref() == Some(primary)
                && difference.reason == Reason::Applying
                && (!difference.steps.is_empty() || !observation.managed.is_fresh(primary))
        };
        login::compare(view).into_iter().find(is_next).or_else(|| spec_login::awaits_sid(view))
    };
    let first = unstored.or_else(logins)?.in_words();
    Some(first.prefixed(format!("writers wait for the logins and jobs of {source}: ")))
}
