//! Preflight: runs queries only, and reports every problem at once, each with its remedy.

use super::{
    Check, Inputs, LinkProbe, Plan, Reason, Record, UpgradeObservation, differences,
    observation::{HistoryProblem, Participant, ScriptFacts, SlotFacts},
    traffic,
    transport::{self, Transport},
    twins,
    view::UpgradeView,
};
use crate::{
    decide::{diagnose::list, observation::upgrade::Progress},
    model::{DatabaseName, FenceState, GroupRole, upgrade::FenceFacts},
};
use std::{collections::BTreeSet, time::Duration};

/// Reports what is missing. If nothing is, records the inputs of the attempt and begins it.
pub fn preflight(observation: &UpgradeObservation, attempt: u32) -> Plan {
    let transport = transport::by_kind(transport::choose(observation));
    let observation = &*transport.without_kept_copies(observation);
    if let Some(busy) = busy(observation).filter(|_| !is_applied_again(observation)) {
        return Plan::new(Reason::GroupBusy, busy);
    }
    let problems = problems(observation, transport);
    if !problems.is_empty() {
        // No wait removes a database from the stage, and it may be why the stage is not ready.
        let is_occupied = observation.stage.found.as_ref().is_some_and(has_databases);
        let reason = if is_occupied { Reason::PreflightFailed } else { reason(observation) };
        return Plan::new(reason, problems.join("; ")).recheck(Duration::from_secs(3));
    }
    let stale = if attempt > 1 { observation.desired.approved.clone() } else { BTreeSet::new() };
    let has_used_discard = observation
        .record
        .as_ref()
        .is_some_and(|last| last.stale_discard || last.has_opened_stage());
    let stale_discard = observation.desired.discards && has_used_discard;
    let record = Record {
        stale,
        stale_discard,
        ..Record::first(attempt, inputs(observation), observation.at)
    };
    Plan::write(record, Reason::Linking, format!("every check passed{}", remarks(observation)))
}

/// What an attempt would use that begins now.
pub fn inputs(observation: &UpgradeObservation) -> Inputs {
    let uid =
        |slot: &SlotFacts| slot.found.as_ref().map(|group| group.uid.clone()).unwrap_or_default();
    let transport = transport::choose(observation);
    let production = observation.production.found.as_ref();
    Inputs {
        production: uid(&observation.production),
        stage: uid(&observation.stage),
        databases: production.map(Participant::group_databases).unwrap_or_default(),
        script: match &observation.script {
            ScriptFacts::Ready(hash) => hash.clone(),
            _ => String::new(),
        },
        transport,
        converts: transport::by_kind(transport).converts(observation).unwrap_or_default(),
        is_exact: true,
        desired: observation.desired.clone(),
    }
}

/// The reason for problems. While a group, a Service or the other region is being set up, checks
/// may fail because of that.
pub fn reason(observation: &UpgradeObservation) -> Reason {
    let is_heard = observation
        .heard
        .as_ref()
        .is_some_and(|heard| !matches!(heard, Progress::Follows(heard) if heard.problem.is_some()));
    let is_there = |slot: &SlotFacts| {
        let is_ready = |group: &Participant| {
            let is_linked =
                group.twin.as_ref().is_none_or(|twin| twin.problem.is_none() && is_heard);
            group.ready && group.silent().is_empty() && is_linked
        };
        slot.found.as_ref().is_some_and(is_ready)
            && slot.endpoint.as_ref().is_none_or(|endpoint| endpoint.selector.is_some())
    };
    let is_unread = matches!(observation.history, Some(HistoryProblem::Unread(_)));
    if !is_unread && observation.slots().all(|(_, slot)| is_there(slot)) {
        Reason::PreflightFailed
    } else {
        Reason::AwaitingGroups
    }
}

/// Whether an earlier upgrade of this name has retired production. Its claim stays there for good.
fn is_applied_again(observation: &UpgradeObservation) -> bool {
    let desired = &observation.desired;
    let production = observation.production.found.as_ref();
    let retired = production.filter(|group| group.role == Some(GroupRole::Retired));
    let claim = retired.and_then(|group| group.upgrade.as_ref());
    claim.is_some_and(|claim| claim.name == desired.name && claim.namespace == desired.namespace)
}

fn has_databases(group: &Participant) -> bool {
    group.facts.values().any(|facts| !facts.databases.is_empty())
}

/// Says which group takes part in another upgrade, if one does.
pub fn busy(observation: &UpgradeObservation) -> Option<String> {
    observation.groups().find_map(|group| {
        let upgrade = group.other_claim(&observation.desired.uid)?;
        Some(format!(
            "AvailabilityGroup {} is part of RollingUpgrade {} in namespace {}; wait for that \
             upgrade, or delete it",
            group.name, upgrade.name, upgrade.namespace
        ))
    })
}

/// Every problem that keeps the upgrade from beginning, each with its remedy.
fn problems(observation: &UpgradeObservation, transport: &dyn Transport) -> Vec<String> {
    let mut problems = local_problems(observation);
    if let Some(production) = &observation.production.found {
        let stage = observation.stage.found.as_ref();
        problems.extend(transport.problems(observation, production, stage));
        problems.extend(production_problems(production));
        if let Some(stage) = stage {
            problems.extend(copy_problems(production, stage));
            problems.extend(unready_without_readers(observation, stage));
            problems.extend(differences::of_specs(observation, production, stage));
        }
    }
    problems.extend(twins::problem(observation));
    problems.extend(script_problems(observation, transport));
    problems
}

/// The problems that a cluster can have whether its production leads or follows.
pub fn local_problems(observation: &UpgradeObservation) -> Vec<String> {
    let namespace = &observation.desired.namespace;
    let mut problems = slot_problems(&observation.production, "spec.production", namespace);
    problems.extend(slot_problems(&observation.stage, "spec.stage", namespace));
    if let (Some(old), Some(new)) =
        (observation.production.selector(), observation.stage.selector())
        && !old.is_empty()
        && old == new
    {
        let [old, new] = [observation.production.name(), observation.stage.name()];
        problems.push(Check::EndpointsAlike.says(format_args!(
            "spec.stage.endpoint: Services {old} and {new} select the same pods; give each \
             version a label of its own"
        )));
    }
    if observation.desired.geo {
        problems.push(Check::GeoRemoved.says(
            "spec.geo is no longer supported; remove it, and upgrade in one region or with twins",
        ));
    }
    let fault = match &observation.script {
        ScriptFacts::Wrong(why) => Some(format!("spec.script: {why}")),
        ScriptFacts::Unknown(why) => Some(format!("cannot read spec.script: {why}; retrying")),
        ScriptFacts::Ready(_) => None,
    };
    problems.extend(fault.map(|fault| Check::ScriptWrong.says(fault)));
    problems.extend(traffic::problems(observation));
    problems
}

/// The problems that a correction after a rehearsal can bring in, too.
pub fn script_problems(observation: &UpgradeObservation, transport: &dyn Transport) -> Vec<String> {
    let stage =
        observation.stage.found.as_ref().filter(|_| observation.desired.rehearsal.is_some());
    let alone = stage.and_then(|stage| transport.rehearsal_problem(stage));
    let history = observation.history.as_ref().map(|problem| match problem {
        HistoryProblem::Conflict(why) => {
            Check::MigrationConflict.says(format_args!("spec.script: {why}"))
        }
        HistoryProblem::Unread(why) => Check::InstanceSilent
            .says(format_args!("cannot read production's history of migrations: {why}; retrying")),
    });
    unknown_databases(observation).into_iter().chain(alone).chain(history).collect()
}

/// Databases that `spec.script` or `spec.verify` names but production does not have. Without this
/// check, the upgrade would only fail once production is read-only.
fn unknown_databases(observation: &UpgradeObservation) -> Vec<String> {
    let Some(production) = &observation.production.found else { return vec![] };
    let there = production.group_databases();
    let Some(list) = list(&there) else { return vec![] };
    let script = observation.desired.script.database();
    let script = script.map(|name| ("spec.script.configMap.database".to_string(), name));
    let checks = observation.desired.verify.iter().enumerate();
    let checks = checks.map(|(at, check)| (format!("spec.verify[{at}].database"), &check.database));
    let unknown = script.into_iter().chain(checks).filter(|(_, name)| !there.contains(*name));
    let sentence = |(field, name): (String, &DatabaseName)| {
        Check::DatabaseUnknown.says(format_args!(
            "{field}: {name} is not a database of {}; use one of {list}",
            production.name
        ))
    };
    unknown.map(sentence).collect()
}

/// `field` is the field of the spec that names the slot.
fn slot_problems(slot: &SlotFacts, field: &str, namespace: &str) -> Vec<String> {
    let name = &slot.group;
    let service = slot.name();
    let group = match &slot.found {
        None if slot.is_invalid => Some(Check::GroupNotReady.says(format_args!(
            "{field}.availabilityGroup: {}; see its condition Ready",
            slot.why_missing()
        ))),
        None => Some(Check::GroupMissing.says(format_args!(
            "{field}.availabilityGroup: AvailabilityGroup {name} does not exist in namespace \
             {namespace}; apply it"
        ))),
        Some(Participant { ready: false, message, .. }) => Some(
            Check::GroupNotReady
                .says(format_args!("{field}.availabilityGroup: {name} is not ready: {message}")),
        ),
        Some(group) if !group.silent().is_empty() => {
            Some(Check::InstanceSilent.says(format_args!(
                "{field}.availabilityGroup: cannot reach {}; check the pods and the network",
                group.silent().join(", ")
            )))
        }
        Some(_) => None,
    };
    let lack = match slot.selector() {
        None if slot.endpoint.is_none() => None,
        None => Some(format!("does not exist in namespace {namespace}; apply it")),
        Some(selector) => selector.is_empty().then(|| "has no selector; add one".into()),
    };
    let endpoint = lack.map(|lack| {
        Check::EndpointMissing.says(format_args!("{field}.endpoint: Service {service} {lack}"))
    });
    group.into_iter().chain(endpoint).collect()
}

pub fn production_problems(group: &Participant) -> Vec<String> {
    let subject = format!("spec.production.availabilityGroup: {}", group.name);
    let mut problems = Vec::new();
    let mut fences = group.upgrade.iter().flat_map(|upgrade| &upgrade.fence);
    let trigger = group.primary_facts().and_then(|facts| facts.fence.as_ref());
    if fences.any(|fence| fence.state == FenceState::Kept)
        || group.upgrade.is_none() && trigger.is_some_and(FenceFacts::is_permanent)
    {
        problems.push(Check::ReadOnlyForGood.says(format_args!(
            "{subject} is permanently read-only because users write elsewhere; delete it and its \
             volumes"
        )));
    }
    if let Some(Err(why)) = &group.recoverable {
        problems
            .push(Check::NotRecoverable.says(format_args!("{subject} is not recoverable: {why}")));
    }
    for (replica, facts) in &group.facts {
        // A copy that is being seeded, or was left by a removed database, has no data of its own.
        let outside = facts.databases.iter().filter(|(_, copy)| {
            copy.group.as_ref() != Some(&group.name) && (facts.leads() || copy.state != "RESTORING")
        });
        problems.extend(outside.map(|(name, _)| {
            Check::DatabaseOutside.says(format_args!(
                "database {name} on {replica} is outside the group, so the new version would lack \
                 it; add it to the group, move it to another instance, or drop it"
            ))
        }));
    }
    let Some((primary, facts)) = group.primary() else { return problems };
    for (name, database) in &facts.databases {
        if database.group.as_ref() != Some(&group.name) {
            continue;
        }
        if !(database.full_recovery && database.log_chain && database.writable) {
            problems.push(Check::DatabaseUnfit.says(format_args!(
                "database {name} on {primary} is not writable with FULL recovery and a log chain; \
                 see the group's Ready condition"
            )));
        }
    }
    if group.group_databases().is_empty() {
        problems.push(Check::NoDatabases.says(format_args!("{subject} has no databases; add one")));
    }
    problems
}

/// The checks that are repeated once the stage has production's databases, each with its remedy.
pub fn repeated(view: &UpgradeView<'_>) -> Vec<String> {
    let mut problems = production_problems(view.production);
    let transport = transport::of(view.record);
    problems.extend(transport.problems(view.observation, view.production, Some(view.stage)));
    problems.extend(differences::of_specs(view.observation, view.production, view.stage));
    problems.extend(differences::missing_jobs(view));
    problems
}

/// Problems of the group that is to receive production's databases.
fn copy_problems(production: &Participant, copy: &Participant) -> Vec<String> {
    let subject = format!("spec.stage.availabilityGroup: {}", copy.name);
    let mut problems = Vec::new();
    if copy.databases > 0 && copy.objects.stage_of.is_none() {
        problems.push(Check::DatabaseInTheWay.says(format_args!(
            "{subject} has databases in its spec, but will get production's; create it with \
             spec.stageOf, or without spec.databases"
        )));
    }
    let is_online = copy.objects.stage_of.is_some() && copy.role == Some(GroupRole::Production);
    if is_online && has_databases(copy) {
        problems.push(Check::DatabaseInTheWay.says(format_args!(
            "{subject} has data of its own, so users may have been switched to it already; if so, \
             delete this upgrade and the old group; otherwise use a stage of another name"
        )));
        return problems;
    }
    problems.extend(other_logins(production, copy));
    let bytes = production.primary_facts().map_or(0, LinkProbe::data_bytes);
    if let Some(why) = copy.answering().find_map(|(_, facts)| facts.lacks_room_for(bytes)) {
        problems.push(
            Check::StageTooSmall
                .says(format_args!("spec.stage: {why}; raise its spec.storage.size")),
        );
    }
    let restores = if copy.objects.stage_of.is_some() && copy.recoverable.is_some() {
        "; if the stage has restored that from backups, use a stage of another name"
    } else {
        ""
    };
    for (name, facts) in &copy.facts {
        for database in facts.databases.keys() {
            problems.push(Check::DatabaseInTheWay.says(format_args!(
                "spec.stage: {name} already has a database {database}, but must receive \
                 production's; delete group {} and its volumes, or remove the database from its \
                 availability group and drop it{restores}",
                copy.name
            )));
        }
    }
    problems
}

/// Pods that need the database to become ready would keep production closed until its time is up.
fn unready_without_readers(
    observation: &UpgradeObservation,
    stage: &Participant,
) -> Option<String> {
    let endpoint = observation.stage.endpoint.as_ref().filter(|it| it.pods > 0 && it.ready == 0)?;
    let stays_closed =
        observation.desired.allows_stage_writes == Some(false) && !stage.serves_reads_when_fenced();
    stays_closed.then(|| {
        Check::PodsNeedDatabase.says(format_args!(
            "no pod of Service {} is ready, and {} has no secondary on which they could read \
             before the switch; make them ready without the database, or set spec.allowStageWrites",
            endpoint.name, stage.name
        ))
    })
}

/// Logins that exist on a copy with another SID than on production. They cannot be carried over,
/// because users in the copied databases refer to production's SID.
fn other_logins(production: &Participant, copy: &Participant) -> Vec<String> {
    let Some(own) = production.primary_facts() else { return Vec::new() };
    let mut problems = Vec::new();
    for (name, facts) in &copy.facts {
        for (login, theirs) in &facts.logins {
            if own.logins.get(login).is_some_and(|known| known.sid != theirs.sid) {
                problems.push(Check::LoginDiffers.says(format_args!(
                    "login {login} on {name} differs from production in SID; remove it from \
                     spec.logins of AvailabilityGroup {} and drop it there, so production's is \
                     copied",
                    copy.name
                )));
            }
        }
    }
    problems
}

/// The end of a message, with what a person should know before the upgrade starts.
pub fn remarks(observation: &UpgradeObservation) -> String {
    let production = observation.production.found.as_ref();
    let downtime = match production.filter(|group| !group.serves_reads_when_fenced()) {
        Some(group) => format!(
            "; this is downtime: {} has no secondary that admits every client, so reads stop, too",
            group.name
        ),
        None => String::new(),
    };
    downtime + &other_time_zone(observation)
}

/// Empty if both groups are in one time zone.
fn other_time_zone(observation: &UpgradeObservation) -> String {
    let zones: Vec<_> = observation.groups().map(|group| &group.objects.time_zone).collect();
    match zones.as_slice() {
        [old, new] if old != new => format!(
            "; the time zone changes from {old} to {new}, and so do GETDATE() and schedules"
        ),
        _ => String::new(),
    }
}
