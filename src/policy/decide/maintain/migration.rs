//! Instances and pods that have another format than this program (docs/design/formats.md).
//!
//! An election works on every older format, so migrations wait until a primary serves, and never
//! compete with one.

use crate::{
    decide::{
        Election, Observation, Plan, Reason, Step,
        diagnose::{View, list},
        observation::Replica,
        part::Finding,
        reason::Severity,
    },
    model::{Message, ReplicaName, format::Format},
};

/// The steps that bring instances and pods to the current format. An instance whose role `plan`
/// changes is migrated later.
pub fn steps(observation: &Observation, plan: &Plan) -> Vec<Step> {
    if observation.settled_primary().is_none() {
        return vec![];
    }
    let is_busy =
        |name| plan.steps().any(|step| step.is_of_elections() && step.instance() == Some(name));
    let idle = observation.replicas.iter().filter(|(name, _)| !is_busy(name));
    idle.filter_map(|(name, replica)| step(name, replica)).collect()
}

fn step(name: &ReplicaName, replica: &Replica) -> Option<Step> {
    let format = replica.facts()?.setup.format;
    if format.is_outdated() {
        // An instance that refuses the administrator gets `Provision`, which includes every
        // migration.
        let migrate = Step::Migrate { replica: name.clone(), from: format.number };
        return replica.admin_refused.is_none().then_some(migrate);
    }
    replica.pod.has_format_1.then(|| Step::MigratePod(name.clone()))
}

/// Takes the members that a forced failover left behind from the instances, if the record has lost
/// them. The CRD of format 2 prunes the field in which format 1 names them, and their data would be
/// discarded without consent.
pub fn restore_left_behind(view: &View<'_>) -> Option<Plan> {
    let record = view.record;
    let facts = view.observation.primary().filter(|facts| facts.setup.format == Format::FIRST)?;
    let stored = facts.stored.settled.as_ref().filter(|stored| stored.epoch == record.epoch)?;
    let mut left_behind = stored.left_behind.clone();
    left_behind.retain(|name, _| {
        view.observation.group.replicas.contains_key(name) && !record.voters.contains(name)
    });
    let names = list(left_behind.keys()).filter(|_| record.left_behind.is_empty())?;
    let message =
        format!("{} records that a forced failover left {names} behind", record.primary());
    let record = Election { left_behind, ..record.clone() };
    Some(Plan::new(Reason::RecordRestored, message).record(record))
}

/// The plan for a group of which nothing may be touched, because its primary is too new, or may be.
pub fn leave_untouched(observation: &Observation) -> Option<Plan> {
    let may_lead =
        |name: &ReplicaName| observation.primary_name().is_none_or(|primary| primary == name);
    too_new(observation, may_lead).map(|message| Plan::new(Reason::NewerFormat, message))
}

/// Names a secondary that is too new as the cause of what its silence leads to. A forced failover
/// is no remedy for it.
pub fn explain(observation: &Observation, reason: Reason) -> Option<Finding> {
    let misses_one = reason == Reason::ReplicaDown || reason.severity() == Severity::Blocked;
    Some(Finding::Instead(Reason::NewerFormat, too_new(observation, |_| misses_one)?))
}

fn too_new(observation: &Observation, counts: impl Fn(&ReplicaName) -> bool) -> Option<Message> {
    let mut replicas = observation.replicas.iter().filter(|(name, _)| counts(name));
    replicas
        .find_map(|(name, replica)| Some(replica.too_new()?.message().prefixed(format!("{name} "))))
}

/// A sentence about an instance with a newer format, also if this program can work with it.
pub fn warning(observation: &Observation) -> Option<Message> {
    if let Some(message) = too_new(observation, |_| true) {
        return Some(message);
    }
    let newest = observation.members().map(|(_, facts, _)| facts.setup.format.number).max()?;
    let own = Format::CURRENT.number;
    let message = format!(
        "instances have format {newest}; this Quorate has format {own}, is compatible, and leaves \
         newer state untouched; newer features need a version with format {newest}"
    );
    (newest > own).then(|| message.into())
}
