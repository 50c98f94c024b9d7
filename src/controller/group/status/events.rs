//! Events for the changes of a status. Each transition gives one event, which is sent after the new
//! status was written.

use crate::{
    api::{condition::find, v1alpha1::AvailabilityGroupStatus},
    controller::group::rollout::revision_of,
    decide::{Observation, Reason, reason::Effect, rollout::update::afterwards},
    model::{condition::ConditionType, status::ReplicaStatus},
};

const OTHER_QUORUM: &str = "spec.requiredSynchronizedSecondariesToCommit sets another";

/// The events for the differences between two statuses of a group, in the order to emit them. `new`
/// names the replicas that have just joined, which get no `Rejoined` event.
pub fn between(
    before: &AvailabilityGroupStatus,
    after: &AvailabilityGroupStatus,
    new: &[&str],
) -> Vec<(Reason, String)> {
    let mut events = replicas(before, after, new);
    for database in after.databases.iter().filter(|database| database.known) {
        let known = before.databases.iter().any(|old| old.name == database.name && old.known);
        if !known {
            events
                .push((Reason::DatabaseAdded, format!("{} was added to the group", database.name)));
        }
    }
    let last =
        after.last_failover.as_ref().filter(|last| !last.steps.is_empty() && !last.writes_blocked);
    let reported = before.last_failover.as_ref().filter(|old| !old.writes_blocked);
    if let Some(last) = last.filter(|last| reported.is_none_or(|old| old.epoch != last.epoch)) {
        let whole = last.seconds();
        let parts: Vec<_> =
            last.steps.iter().map(|step| format!("{} {:.1} s", step.name, step.seconds)).collect();
        let message =
            format!("{} took over {whole:.1} s after detection: {}", last.to, parts.join(", "));
        events.push((Reason::FailoverTimed, message));
    }
    let failed = |status: &AvailabilityGroupStatus| {
        Some(status.update.as_ref()?.failed.as_ref()?.name.clone())
    };
    if let Some(update) = &after.update
        && update.failed.is_some()
        && failed(before) != failed(after)
    {
        events.push((Reason::UpdateStopped, update.message.clone()));
    }
    if let (Some(old), Some(new)) = (in_force(before), in_force(after))
        && old != new
    {
        let message = format!("commit quorum changed from {old} to {new}; {OTHER_QUORUM}");
        events.push((Reason::CommitQuorumChanged, message));
    }
    events
}

/// The diagnosis, if it has a new remedy that is a command or ends an outage. A group that a person
/// has paused needs no reminder.
pub fn new_remedy(
    before: Option<&AvailabilityGroupStatus>,
    after: &AvailabilityGroupStatus,
) -> Option<String> {
    let diagnosis = after.diagnosis.as_ref()?;
    let remedy = diagnosis.remedy.as_ref()?;
    let old = before.and_then(|status| status.diagnosis.as_ref()?.remedy.as_ref());
    let reason: Reason = find(&after.conditions, ConditionType::Ready)?.reason.parse().ok()?;
    let is_urgent = diagnosis.outage && !reason.has(Effect::Electing);
    let is_due = is_urgent || remedy.command.is_some() && reason != Reason::Paused;
    (is_due && old != Some(remedy)).then(|| diagnosis.message().to_string())
}

/// The events for new passwords that have reached every replica. A Secret's version also changes
/// when only a label does, so `is_present(login, old_version)` is used to skip Secrets whose
/// password is unchanged.
pub fn passwords(
    before: &AvailabilityGroupStatus,
    after: &AvailabilityGroupStatus,
    is_present: impl Fn(&str, &str) -> bool,
) -> Vec<(Reason, String)> {
    let changed = after.password_versions.iter().filter(|(login, version)| {
        let old = before.password_versions.get(*login);
        old.is_some_and(|old| old != *version && !is_present(login, old))
    });
    let message = |(login, version)| {
        format!(
            "every replica has the password of {login} from resourceVersion {version} of its Secret"
        )
    };
    changed.map(|entry| (Reason::PasswordChanged, message(entry))).collect()
}

/// The event for a rolling update that has just ended, with its duration and that of the
/// switchover.
pub fn completed(
    before: &AvailabilityGroupStatus,
    after: &AvailabilityGroupStatus,
    observation: &Observation,
) -> Option<(Reason, String)> {
    let (Some(update), None) = (&before.update, &after.update) else { return None };
    let now = observation.at / 1_000;
    let began = update.since.as_ref().map_or(now, |since| since.0.as_second());
    let took =
        |from: i64, to: i64| format!("{:#}", jiff::SignedDuration::from_secs((to - from).max(0)));
    let revision =
        observation.record.as_ref().map(|record| revision_of(&observation.group, record.primary()));
    let is_reverted = revision.is_some() && revision == update.from_revision;
    // The update ended although pods were still outdated, so the spec change was reverted before
    // they restarted. No event is emitted.
    if !update.pods.is_empty() && (is_reverted || update.from_revision.is_none()) {
        return None;
    }
    if is_reverted {
        let message = format!(
            "update reverted: every pod has its previous settings after {}",
            took(began, now)
        );
        return Some((Reason::UpdateReverted, message));
    }
    let mut parts = vec![format!("every pod is up to date after {}", took(began, now))];
    let last =
        after.last_failover.as_ref().and_then(|last| Some((last, last.at.as_ref()?.0.as_second())));
    if let Some((last, at)) = last.filter(|(_, at)| *at >= began) {
        let seconds = last.seconds();
        parts.push(format!(
            "{} became primary after {}, which took {seconds:.1} s",
            last.to,
            took(began, at)
        ));
    }
    if let Some((from, to)) =
        update.from.as_ref().zip(after.version.as_ref()).filter(|(from, to)| from != to)
    {
        parts.push(format!("SQL Server changed from {from} to {to}"));
        parts.extend(afterwards(observation));
    }
    Some((Reason::UpdateCompleted, parts.join("; ")))
}

fn replicas(
    before: &AvailabilityGroupStatus,
    after: &AvailabilityGroupStatus,
    new: &[&str],
) -> Vec<(Reason, String)> {
    let mut events = Vec::new();
    for replica in &after.replicas {
        let name = &replica.name;
        let old = before.replicas.iter().find(|old| old.name == replica.name);
        let is_reported =
            |database: &&String| old.is_some_and(|old| old.reseeding.contains(*database));
        for database in replica.reseeding.iter().filter(|database| !is_reported(database)) {
            let message = format!(
                "{database} is being reseeded to {name}: that copy cannot catch up from the log"
            );
            events.push((Reason::Reseeding, message));
        }
        let number = replica.sequence_number.as_deref().unwrap_or("?");
        let role = role(replica);
        let returns = |old: &ReplicaStatus| {
            !old.connected && !self::role(old).is_empty() && !new.contains(&name.as_str())
        };
        match old {
            _ if !is_member(replica) => {}
            // Only a replica that had no status or had role NONE is reported as added. A replica
            // that was unreachable may have been a member all along.
            old if old.is_none_or(|old| self::role(old) == "NONE") => {
                let message = format!("{name} joined the group as {role} at {number}");
                events.push((Reason::ReplicaAdded, message));
            }
            Some(old) if replica.connected && role == "SECONDARY" && returns(old) => {
                let primary = after.primary.as_deref().unwrap_or("the primary");
                events.push((Reason::Rejoined, format!("{name} rejoined {primary} at {number}")));
            }
            _ => {}
        }
    }
    for old in &before.replicas {
        if !after.replicas.iter().any(|replica| replica.name == old.name) {
            events
                .push((Reason::ReplicaRemoved, format!("{} was removed from the group", old.name)));
        }
    }
    events
}

fn role(replica: &ReplicaStatus) -> &str {
    replica.role.as_deref().unwrap_or_default()
}

fn is_member(replica: &ReplicaStatus) -> bool {
    matches!(role(replica), "PRIMARY" | "SECONDARY" | "RESOLVING")
}

/// The commit quorum in effect. `status.quorum` is either one number, or `current -> desired`.
fn in_force(status: &AvailabilityGroupStatus) -> Option<&str> {
    status.quorum.as_deref()?.split(' ').next()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        api::v1alpha1::status::{FailoverStep, LastFailover},
        model::status::DatabaseStatus,
    };

    fn between(
        before: &AvailabilityGroupStatus,
        after: &AvailabilityGroupStatus,
    ) -> Vec<(Reason, String)> {
        super::between(before, after, &[])
    }

    fn replica(role: &str, connected: bool) -> ReplicaStatus {
        ReplicaStatus {
            name: "orders-1".into(),
            role: Some(role.into()),
            connected,
            sequence_number: Some("2:3".into()),
            ..ReplicaStatus::default()
        }
    }

    fn with(replicas: Vec<ReplicaStatus>) -> AvailabilityGroupStatus {
        AvailabilityGroupStatus {
            replicas,
            primary: Some("orders-0".into()),
            ..AvailabilityGroupStatus::default()
        }
    }

    #[test]
    fn a_failover_is_reported_once_with_the_time_of_each_part() {
        let step = |name: &str, seconds| FailoverStep { name: name.into(), seconds };
        let steps = vec![step("Suspected", 1.25), step("Promoted", 2.0)];
        let last = LastFailover {
            epoch: Some(2),
            to: "orders-1".into(),
            steps,
            ..LastFailover::default()
        };
        let after = AvailabilityGroupStatus { last_failover: Some(last), ..with(vec![]) };
        let message =
            "orders-1 took over 3.2 s after detection: Suspected 1.2 s, Promoted 2.0 s".to_owned();
        assert_eq!(between(&with(vec![]), &after), [(Reason::FailoverTimed, message)]);
        assert_eq!(between(&after, &after), []);
    }

    #[test]
    fn each_transition_of_a_replica_is_one_event() {
        let table = [
            (
                None,
                Some(replica("SECONDARY", true)),
                "ReplicaAdded: orders-1 joined the group as SECONDARY at 2:3",
            ),
            (
                Some(replica("NONE", false)),
                Some(replica("RESOLVING", false)),
                "ReplicaAdded: orders-1 joined the group",
            ),
            (Some(replica("RESOLVING", false)), Some(replica("SECONDARY", false)), ""),
            (
                Some(replica("UNKNOWN", false)),
                Some(replica("SECONDARY", true)),
                "Rejoined: orders-1 rejoined orders-0",
            ),
            (
                Some(replica("SECONDARY", false)),
                Some(replica("SECONDARY", true)),
                "Rejoined: orders-1 rejoined orders-0",
            ),
            (Some(replica("SECONDARY", true)), Some(replica("SECONDARY", true)), ""),
            (Some(replica("SECONDARY", true)), Some(replica("UNKNOWN", false)), ""),
            (Some(replica("SECONDARY", true)), Some(replica("PRIMARY", true)), ""),
            (Some(replica("SECONDARY", true)), None, "ReplicaRemoved: orders-1 was removed"),
        ];
        for (old, new, wanted) in table {
            let before = with(old.into_iter().collect());
            let after = with(new.into_iter().collect());
            let events: Vec<_> = between(&before, &after)
                .iter()
                .map(|(why, text)| format!("{why}: {text}"))
                .collect();
            assert!(
                events.concat().starts_with(wanted) && events.is_empty() == wanted.is_empty(),
                "{wanted}: {events:?}"
            );
            assert!(between(&after, &after).is_empty());
            let events = super::between(&before, &after, &["orders-1"]);
            assert!(
                events.iter().all(|(reason, _)| *reason != Reason::Rejoined),
                "who has just joined does not come back"
            );
        }
    }

    #[test]
    fn a_copy_made_again_is_reported_once() {
        let status = |reseeding: &[&str]| {
            let reseeding = reseeding.iter().map(ToString::to_string).collect();
            with(vec![ReplicaStatus { reseeding, ..replica("SECONDARY", true) }])
        };
        let events = between(&status(&[]), &status(&["shop"]));
        assert!(
            matches!(events.as_slice(), [(Reason::Reseeding, text)] if text.starts_with("shop is being reseeded to orders-1"))
        );
        assert!(between(&status(&["shop"]), &status(&["shop"])).is_empty());
    }

    #[test]
    fn commit_quorum_and_databases_are_reported_when_they_change() {
        let status = |quorum: &str, known: bool| AvailabilityGroupStatus {
            quorum: Some(quorum.into()),
            databases: vec![DatabaseStatus {
                name: "orders".into(),
                known,
                ..DatabaseStatus::default()
            }],
            ..AvailabilityGroupStatus::default()
        };
        assert_eq!(
            between(&status("0 -> 1", false), &status("1", true)),
            [
                (Reason::DatabaseAdded, "orders was added to the group".to_owned()),
                (
                    Reason::CommitQuorumChanged,
                    format!("commit quorum changed from 0 to 1; {OTHER_QUORUM}")
                )
            ]
        );
        assert!(between(&status("1", true), &status("1 -> 0", true)).is_empty());
    }
}
