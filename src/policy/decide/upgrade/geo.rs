//! Translates the deprecated `spec.geo` into an upgrade over twins (docs/design/upgrades.md,
//! "Copies in the same cluster").
//!
//! Its two copies have no `RollingUpgrade` of their own and no `spec.twin`. This file stands in for
//! both: it makes the report that the following upgrade would send, and the links that twins would
//! make.

use super::{
    Action, Check, LinkProbe, Mark, Plan, Reason, Record, UpgradeObservation, UpgradeStep,
    follower,
    give_up::failed,
    links, logins,
    observation::{GeoFacts, Participant, SlotFacts},
    preflight, prepare, retry,
    transport::{link, requirements},
    view::UpgradeView,
};
use crate::{
    decide::{
        distributed::{CopyFacts, LinkFacts, LinkedDatabase, RESTORING, link_name},
        observation::upgrade::{Following, Progress},
    },
    model::{
        ActiveUpgrade, FenceState, GroupName, GroupRole, Role, SecondaryConnections, Slot,
        upgrade::Place,
    },
};
use std::collections::BTreeSet;

/// Production or the stage, and its copy.
struct GeoPair<'a> {
    observation: &'a UpgradeObservation,
    /// `Production` or `Stage`.
    slot: Slot,
    source: Option<&'a Participant>,
    copy: &'a SlotFacts,
    place: &'a Place,
    /// The field of the spec that names the copy.
    field: &'static str,
    /// The name of the link, if this upgrade makes it. Users promote a copy by this name.
    own_link: GroupName,
}

/// Production first. `None`: there is no `spec.geo`.
fn pairs(observation: &UpgradeObservation) -> Option<[GeoPair<'_>; 2]> {
    let copies = observation.geo.as_ref()?;
    let places = observation.desired.geo.as_ref()?;
    let uid = &observation.desired.uid;
    let production = GeoPair {
        observation,
        slot: Slot::Production,
        source: observation.production.found.as_ref(),
        copy: &copies.production,
        place: &places.production,
        field: "spec.geo.production",
        own_link: link_name(&format!("{uid}-dr")),
    };
    let stage = GeoPair {
        observation,
        slot: Slot::Stage,
        source: observation.stage.found.as_ref(),
        copy: &copies.stage,
        place: &places.stage,
        field: "spec.geo.stage",
        own_link: links::chain_name(uid),
    };
    Some([production, stage])
}

impl<'a> GeoPair<'a> {
    fn source_name(&self) -> &'a GroupName {
        &self.observation.desired.slot(self.slot).0
    }

    /// The link between the two on an instance, whoever made it.
    fn link_on(&self, facts: &'a LinkProbe) -> Option<(&'a GroupName, &'a LinkFacts)> {
        let names = [self.source_name(), &self.place.group];
        facts
            .links
            .iter()
            .find(|(_, link)| names.iter().all(|name| link.members.contains_key(*name)))
    }

    /// The name of that link on the primary of the source.
    fn source_link(&self) -> Option<&'a GroupName> {
        Some(self.link_on(self.source?.primary_facts()?)?.0)
    }

    /// The role of the copy in that link. `None`: it has no link, or its primary does not answer.
    fn role(&self) -> Option<Role> {
        Some(self.link_on(self.copy.primary()?)?.1.role)
    }

    /// Whether a person has made the copy the one that users write to.
    fn is_promoted(&self) -> bool {
        self.role() == Some(Role::Primary)
    }

    /// The copy, if it takes part in this upgrade. Nothing is created or dropped on any other.
    fn claimed(&self) -> Option<&'a Participant> {
        self.copy.found.as_ref().filter(|copy| copy.claim(&self.observation.desired.uid).is_some())
    }

    fn is_in_other_namespace(&self) -> bool {
        self.place.namespace != self.observation.desired.namespace
    }

    /// Says that the copy is not found. A stranger does not learn which groups another namespace
    /// has.
    fn missing(&self) -> String {
        let Place { group, namespace, .. } = self.place;
        let missing = format!("AvailabilityGroup {group} does not exist in namespace {namespace}");
        if !self.is_in_other_namespace() {
            return format!("{missing}; apply it");
        }
        let ours = &self.observation.desired.namespace;
        format!(
            "{missing}, or does not allow this upgrade; apply it with {ours} in its \
             spec.upgradesFrom"
        )
    }

    /// The checks of Preflight.
    fn problems(&self) -> Vec<String> {
        let Self { field, place: Place { group: name, namespace, .. }, .. } = self;
        if self.copy.found.is_none() && self.is_in_other_namespace() {
            return vec![
                Check::GroupMissing
                    .says(Check::NotAdmitted.says(format!("{field}: {}", self.missing()))),
            ];
        }
        let mut problems = preflight::slot_problems(self.copy, field, namespace);
        let Some(copy) = &self.copy.found else { return problems };
        problems.extend(requirements::edition_problems(copy));
        for group in self.source.into_iter().chain([copy]).filter(|group| group.twin.is_some()) {
            problems.push(Check::GeoWithTwin.says(format_args!(
                "{field}: {} has a twin; apply a RollingUpgrade without spec.geo on each side",
                group.name
            )));
        }
        if copy.secondary_connections != SecondaryConnections::All {
            problems.push(Check::SecondariesUnreadable.says(format_args!(
                "{field}: {name} must be readable to verify replication; set its \
                 secondaryConnections to All"
            )));
        }
        // The remedy for a database in the way is to drop it, so that needs the answer of both
        // primaries.
        let is_known = copy.primary().is_some() && self.observation.production.primary().is_some();
        let is_linked = self.slot == Slot::Production && self.source_link().is_some();
        if self.is_promoted() {
            problems.push(Check::CopyLeads.says(format_args!(
                "{field}: {name} is now production, as primary of the distributed AG with {}; \
                 apply a new RollingUpgrade with it as spec.production",
                self.source_name()
            )));
        } else if let Some(production) =
            self.observation.production.found.as_ref().filter(|_| is_known && !is_linked)
        {
            problems.extend(requirements::other_version(production, copy, field));
            problems.extend(preflight::copy_problems(production, copy, field));
        }
        problems
    }

    /// Says what does not follow on the copy.
    fn behind(&self, record: &Record) -> Option<String> {
        let name = &self.place.group;
        let source = self.source_name();
        let Some(copy) = &self.copy.found else { return Some(self.missing()) };
        let Some((forwarder, facts)) = copy.primary() else {
            return Some(format!("the primary of AvailabilityGroup {name} is unreachable"));
        };
        match self.link_on(facts) {
            None if facts.databases.is_empty() => {
                Some(format!("{name} has not joined its distributed AG with {source}"))
            }
            None => Some(format!("{name} has databases, but no distributed AG with {source}")),
            Some(_) if self.is_promoted() => {
                Some(format!("{name} was promoted and does not follow {source}"))
            }
            Some((_, link)) if !link.connected => Some(format!(
                "{name} is not connected to {source}; if this persists, check that \
                 NetworkPolicies allow port 5022 both ways"
            )),
            Some(_) => follower::behind(record, copy).or_else(|| {
                let mut copies =
                    facts.databases.values().filter_map(|database| database.own.as_ref());
                (!copies.all(CopyFacts::follows))
                    .then(|| format!("a database is not replicating to {forwarder}"))
            }),
        }
    }

    /// Why production must not become read-only yet.
    fn late(&self, record: &Record) -> Option<String> {
        self.copy.found.as_ref().and_then(prepare::unready).or_else(|| self.behind(record))
    }

    /// Makes the copy take part, or releases it. It gets the slot of its source, as a twin does.
    fn claim(&self, record: &Record) -> Option<Action> {
        let copy = self.copy.found.as_ref()?;
        let is_needed = match record.step {
            UpgradeStep::Retiring | UpgradeStep::Succeeded => false,
            // Another attempt empties it.
            UpgradeStep::RolledBack => self.slot == Slot::Stage && !self.is_promoted(),
            _ => true,
        };
        // Preflight has not seen a group that was applied again since.
        let is_empty = record.is_preparing()
            && self.copy.primary().is_some_and(|facts| facts.databases.is_empty());
        let is_free = copy.upgrade.is_none()
            && copy.twin.is_none()
            && (is_empty || self.role() == Some(Role::Secondary));
        // A copy that is released without that word would count as given up.
        let switched = !is_needed && copy.role == Some(GroupRole::Stage);
        let claim = ActiveUpgrade { switched, ..self.observation.desired.claim(self.slot, None) };
        let wanted = (is_needed || switched).then_some(claim);
        let is_due = (is_free || self.claimed().is_some()) && copy.upgrade != wanted;
        let target = if self.slot == Slot::Production { Slot::ProductionDr } else { Slot::StageDr };
        is_due.then(|| Action::Claim(target, wanted.map(Box::new)))
    }

    /// Certificates first, then the link. A link that somebody else has made is used as it is.
    fn link(&self, view: &UpgradeView<'_>) -> Vec<Action> {
        let Some((source, copy)) = self.source.zip(self.claimed()) else { return vec![] };
        if view.production.primary().is_none()
            || self.source_link().is_some_and(|name| *name != self.own_link)
        {
            return vec![];
        }
        let trusts = link::trusts(source, copy);
        if !trusts.is_empty() {
            return trusts;
        }
        let is_due = self.slot == Slot::Production || link::behind(view).is_none();
        link::make(source, copy, &self.own_link).filter(|_| is_due).into_iter().collect()
    }
}

/// The copies that this upgrade has linked. They get production's logins.
pub fn linked_copies(observation: &UpgradeObservation) -> Vec<&Participant> {
    let pairs = pairs(observation).into_iter().flatten();
    pairs
        .filter(|pair| pair.source_link() == Some(&pair.own_link))
        .filter_map(|pair| pair.claimed())
        .collect()
}

/// Says that a copy for which the switch waits lacks a change of production's logins.
pub fn lacks_logins(view: &UpgradeView<'_>) -> Option<String> {
    let copies = linked_copies(view.observation);
    copies
        .into_iter()
        .filter(|_| is_required(view.observation))
        .find_map(|copy| logins::pending(view, copy))
}

fn is_required(observation: &UpgradeObservation) -> bool {
    observation.desired.geo.as_ref().is_some_and(|geo| geo.required)
}

/// The marks of this attempt that the copies show, by the rule of the following upgrade.
fn arrived(observation: &UpgradeObservation, record: &Record) -> BTreeSet<Mark> {
    let Some(GeoFacts { production, stage }) = observation.geo.clone() else {
        return BTreeSet::new();
    };
    follower::arrived(&UpgradeObservation { production, stage, ..observation.clone() }, record)
}

/// The observation with the report that a following upgrade would make of the copies. Nothing is
/// reported where no step is to wait for them. `None`: there is nothing to translate.
pub fn translated(observation: &UpgradeObservation) -> Option<UpgradeObservation> {
    let pairs = pairs(observation).filter(|_| !follower::applies(observation))?;
    let attempt = observation.own_record().filter(|record| record.step != UpgradeStep::RolledBack);
    let problems: Vec<_> = match attempt {
        None => pairs.iter().flat_map(GeoPair::problems).collect(),
        Some(record) => pairs.iter().filter_map(|pair| pair.late(record)).collect(),
    };
    let report = Following {
        script: preflight::inputs(observation).script,
        stage: pairs[1].place.group.clone(),
        problem: (!problems.is_empty()).then(|| problems.join("; ")),
        token: attempt.map(Record::token).unwrap_or_default(),
        marks: attempt.map(|record| arrived(observation, record)).unwrap_or_default(),
        urgent: true,
        ping: None,
        switched: false,
    };
    // Copies get no mark that they are superseded, and have no users to switch.
    let counts = attempt.is_none_or(|it| {
        it.is_preparing() || is_required(observation) && it.step < UpgradeStep::Switching
    });
    Some(UpgradeObservation {
        heard: counts.then_some(Progress::Follows(report)),
        ..observation.clone()
    })
}

/// The plan that keeps the upgrade from going on to step `next`, while the copies are not as far as
/// the stage.
pub fn wait_for_copies(view: &UpgradeView<'_>, next: UpgradeStep) -> Option<Plan> {
    let record = view.record;
    if record.step == UpgradeStep::ReadyForUpgrade
        && next == UpgradeStep::ReadOnly
        && let Some(why) = lacks_logins(view)
    {
        return Some(view.wait(Reason::NotReady, why));
    }
    if next == record.step || !links_are_due(next) {
        return None;
    }
    let wait = |pair: &GeoPair<'_>| match record.step {
        UpgradeStep::Seeding => Some(view.wait(Reason::Seeding, pair.behind(record)?)),
        UpgradeStep::EndpointsOffline if pair.copy.found.is_some() => {
            Some(view.wait(Reason::EndpointsMissing, prepare::without_pods(pair.copy)?))
        }
        _ => None,
    };
    pairs(view.observation)?.iter().find_map(wait)
}

fn links_are_due(step: UpgradeStep) -> bool {
    (UpgradeStep::Seeding..=UpgradeStep::ReadyForUpgrade).contains(&step)
}

/// The steps that link the copies, for an upgrade that is in step `next` after this reconcile.
pub fn links(view: &UpgradeView<'_>, next: UpgradeStep) -> Vec<Action> {
    if !links_are_due(next) {
        return vec![];
    }
    pairs(view.observation).iter().flatten().flat_map(|pair| pair.link(view)).collect()
}

/// What the copies need in any step: their claims, and to go on where the promotion of the stage
/// has suspended them.
pub fn upkeep(observation: &UpgradeObservation) -> Vec<Action> {
    let Some((pairs, record)) = pairs(observation).zip(observation.own_record()) else {
        return vec![];
    };
    let mut steps: Vec<_> = pairs.iter().filter_map(|pair| pair.claim(record)).collect();
    let [_, stage] = pairs;
    // A copy that was not waited for may have been away until the end.
    let is_due = record.step < UpgradeStep::Succeeded
        || record.step == UpgradeStep::Succeeded && !is_required(observation);
    if is_due && record.has_barrier() && stage.role() == Some(Role::Secondary) {
        steps.extend(stage.copy.found.iter().flat_map(links::resumes));
    }
    steps
}

/// Ends the upgrade if a person has promoted a copy. No era closes production then, so its fence
/// stays.
pub fn lost(view: &UpgradeView<'_>) -> Option<Plan> {
    let UpgradeView { observation, record, .. } = view;
    let pair = pairs(observation)?
        .into_iter()
        .find(GeoPair::is_promoted)
        .filter(|_| !record.cutover.has_switched())?;
    // A promoted copy cannot be read until its secondaries are resumed. The step says what was seen
    // there before.
    let has = |mark, from| {
        let was_seen = is_required(observation) && record.step >= from;
        record.step.is_read_only() && (was_seen || arrived(observation, record).contains(&mark))
    };
    let holds = match pair.slot {
        Slot::Stage if has(Mark::Completion, UpgradeStep::Switching) => {
            "it has the script's changes: nothing is lost"
        }
        Slot::Stage => "it may lack the script's changes",
        _ if has(Mark::Barrier, UpgradeStep::Terminating) => "it has the barrier: nothing is lost",
        _ => "check what data it has",
    };
    let mut message = format!("{} was promoted by an administrator; {holds}", pair.place.group);
    let window = record.cutover.window();
    let claim = if window.is_some_and(|window| window.until.is_none()) {
        message.push_str(&format!("; {} stays read-only if it returns", view.production.name));
        Some(view.claim(FenceState::Kept))
    } else {
        view.release(Slot::Production)
    };
    let until = window.and_then(|window| window.until).unwrap_or(observation.at);
    let record =
        failed(view, UpgradeStep::RolledBack, Reason::RegionLost, &message).writable(until);
    Some(Plan::new(Reason::RegionLost, message).wave(claim).record(record).announce())
}

/// Empties the stage's copy for another attempt, before the stage itself. `None`: there is nothing
/// to do there.
pub fn empty(observation: &UpgradeObservation, record: &Record) -> Option<Plan> {
    let [production, pair] = pairs(observation)?;
    let is_due = retry::is_corrected(observation, record) && !retry::keeps_databases(record);
    let stage =
        pair.source.filter(|stage| is_due && stage.claim(&observation.desired.uid).is_some())?;
    let attempt = record.attempt + 1;
    // Users may write there by now, or nothing is known. Preflight says which.
    let is_closed = |database: &LinkedDatabase| !database.writable || database.state == RESTORING;
    let is_unwritten =
        pair.copy.primary().is_some_and(|facts| facts.databases.values().all(is_closed));
    if !is_unwritten || pair.is_promoted() || production.is_promoted() {
        return Some(preflight::preflight(observation, attempt));
    }
    let link = &pair.own_link;
    let mut left = retry::left(stage, link, &BTreeSet::new());
    let mut steps = links::drops(stage, link);
    if let Some(copy) = pair.claimed() {
        left.extend(retry::left(copy, link, &record.inputs.databases));
        if steps.is_empty() {
            steps = retry::empties(observation, copy, link, record);
        }
    }
    let groups: Vec<_> = pair.claimed().into_iter().chain([stage]).collect();
    let plan = || {
        super::superseded::prove(observation, record, &groups)
            .unwrap_or_else(|| retry::emptying(attempt, &left, steps))
    };
    (!left.is_empty()).then(plan)
}

/// Condition `DrProtected`: whether what users write now reaches the other region, and a sentence
/// about it.
pub fn protected(observation: &UpgradeObservation, record: &Record) -> Option<(bool, String)> {
    let [production, stage] = pairs(observation)?;
    let pair = if record.is_switched() { stage } else { production };
    Some(match pair.behind(record) {
        Some(why) => (false, why),
        None => (true, format!("{} follows {}", pair.place.group, pair.source_name())),
    })
}
