//! Brings replicas to the primary, and back to it after a failure (docs/design/promotion.md,
//! section 6).
//!
//! `SET (ROLE = SECONDARY)` fails with error 41104 for four different reasons. The operator tells
//! them apart by role and by time, never by the text of the error. The waiting times are those that
//! worked for users of SQL Server 2025.

use super::{databases, fence, setup};
use crate::{
    decide::{
        Election, Reason, Step,
        diagnose::{View, follows},
        health,
        observation::{Facts, GroupFacts, Replica},
    },
    model::{Mode, ReplicaName, Role},
};
use std::{collections::BTreeSet, time::Duration};

/// When the first recovery step is due, counted from the moment at which the replica stopped
/// following. It leaves time for a restarted former primary, which receives SET (ROLE = SECONDARY)
/// only after 30 s.
const FIRST_RECOVERY_DELAY: Duration = Duration::from_secs(45);
/// When the second recovery step is due, counted from the same moment.
const SECOND_RECOVERY_DELAY: Duration = Duration::from_secs(135);
/// The time between all further recovery steps. A connection may need two minutes to come back, and
/// a recovery step would interrupt it.
const LATER_RECOVERY_INTERVAL: Duration = Duration::from_secs(180);
/// How long the operator leaves the replica alone after a recovery step.
const RECOVERY_GRACE_PERIOD: Duration = Duration::from_secs(20);
/// From this recovery step on, after five minutes, the replica leaves the group and joins it again.
const MAX_RECOVERY_STEPS: u32 = 3;

/// How many recovery steps have become due for a replica that has not followed the primary for this
/// long.
fn steps_due(rejoining: Duration) -> u32 {
    match rejoining.checked_sub(SECOND_RECOVERY_DELAY) {
        Some(after) => u32::try_from(after.as_secs() / LATER_RECOVERY_INTERVAL.as_secs())
            .unwrap_or(u32::MAX)
            .saturating_add(2),
        None => u32::from(rejoining >= FIRST_RECOVERY_DELAY),
    }
}

/// When a recovery step is due. The first one has number 1.
fn moment_of(step: u32) -> Duration {
    if step < 2 {
        FIRST_RECOVERY_DELAY
    } else {
        SECOND_RECOVERY_DELAY + LATER_RECOVERY_INTERVAL * (step - 2)
    }
}

/// The number of the recovery step that is due in this pass. `rejoining` is how long the replica
/// has not followed the primary, and `before` is the same value in the previous pass. Zero: none is
/// due.
pub fn due(rejoining: Duration, before: Duration) -> u32 {
    let now = steps_due(rejoining);
    if now > steps_due(before) { now } else { 0 }
}

/// Whether the last recovery step was so recent that the replica has to be left alone.
fn is_resting(rejoining: Duration) -> bool {
    let last = steps_due(rejoining);
    last > 0 && rejoining.saturating_sub(moment_of(last)) < RECOVERY_GRACE_PERIOD
}

/// Steps that bring every answering member to the recorded primary. If `serves` is false, the
/// databases of the primary are not online yet. Then replicas without a role wait.
pub fn steps(view: &View<'_>, serves: bool) -> Vec<Step> {
    let epoch = view.record.epoch;
    let primary = view.record.primary();
    let members = view.observation.members().filter(|(_, facts, _)| facts.stored.epoch <= epoch);
    let mut steps = Vec::new();
    for (name, facts, group) in members {
        if name == primary {
            steps.extend(
                (group.role != Role::Secondary).then(|| admission(view, name, facts)).flatten(),
            );
        } else if let Some(replica) = view.replica(name) {
            steps.extend(step(view, name, (replica, facts, group), serves));
        }
    }
    steps
}

fn step(
    view: &View<'_>,
    name: &ReplicaName,
    (replica, facts, group): (&Replica, &Facts, &GroupFacts),
    serves: bool,
) -> Vec<Step> {
    let epoch = view.record.epoch;
    let primary = view.record.primary();
    let open = !facts.is_endpoint_stopped();
    match group.role {
        Role::Primary => return vec![Step::Offline { replica: name.clone(), epoch }],
        Role::Secondary if may_go_back(view, name, facts, group) => {
            return vec![match open && group.connected {
                true => {
                    Step::StopEndpoint { replica: name.clone(), epoch, although_connected: true }
                }
                false => Step::Offline { replica: name.clone(), epoch },
            }];
        }
        Role::Resolving if group.pending_failover => return vec![],
        // It is shut out until `setup` has given it another certificate.
        Role::Resolving if view.needs_new_certificate(name) => return vec![],
        // SQL Server might count its vote against the candidate.
        Role::Resolving if view.has_gone_back(name) && !view.primary_serves() => return vec![],
        Role::Secondary | Role::Resolving => {}
    }
    if let Some(admission) = admission(view, name, facts) {
        return vec![admission];
    }
    let there = follows(group, primary) && !is_stuck(view, group);
    // Microsoft's agent for Pacemaker does not wait for the databases of a new primary, either.
    let may_follow = serves || group.role == Role::Secondary && view.primary_serves();
    if there || !may_follow || setup::is_stranger(view.observation, name, primary) {
        return vec![];
    }
    // Every recovery step would interrupt a running copy.
    if follows(group, primary) && databases::copied_to(view, name).next().is_some() {
        return vec![];
    }
    // The synchronization may need 90 s, and OFFLINE would start it over.
    if follows(group, primary) && replica.rejoining_for < SECOND_RECOVERY_DELAY {
        return vec![Step::FollowAgain { replica: name.clone(), epoch }];
    }
    if replica.recovery_step > 0 {
        return recover(view, name, replica.recovery_step);
    }
    if is_resting(replica.rejoining_for) || would_depose(view, name) {
        return vec![];
    }
    let is_needless = match group.role {
        Role::Secondary if group.connected && is_stuck(view, group) => {
            return vec![Step::FollowAgain { replica: name.clone(), epoch }];
        }
        // A secondary connects to its own primary by itself. It connects to another one only after
        // SET (ROLE = SECONDARY).
        Role::Secondary => {
            facts.stored.follows == epoch || remembers(view, name, group) == Some(primary)
        }
        Role::Resolving | Role::Primary => !may_call(view, name, facts),
    };
    if is_needless {
        return vec![];
    }
    // Clients may still be connected to a former primary that was frozen or cut off.
    let stayed = won_election(name, facts).is_some_and(|election| !is_restarted(election, facts));
    let mut steps = vec![Step::Follow { replica: name.clone(), epoch }];
    steps.extend(fence::end_sessions(view.observation, name).filter(|_| stayed));
    steps
}

/// Whether a replica was promoted more often than the primary that a majority follows, in elections
/// that nobody joined. If it connected, the primary might give up its role, and the highest number
/// would be on a replica that lacks commits. One that a forced failover left behind is exempt: it
/// may hold commits that only the user may discard, so it is not made to leave the group here.
fn would_depose(view: &View<'_>, name: &ReplicaName) -> bool {
    let both = view.member(name).zip(view.primary());
    let is_ahead = both.is_some_and(|(group, own)| {
        group.role == Role::Resolving && group.number.major() > own.number.major()
    });
    is_ahead && has_majority(view) && !view.record.left_behind.contains_key(name)
}

fn has_majority(view: &View<'_>) -> bool {
    let primary = view.record.primary();
    view.is_majority(primary, &view.followers_of(primary))
}

/// The election that made a replica primary, unless the replica has received SET (ROLE = SECONDARY)
/// since then.
fn won_election<'a>(name: &ReplicaName, facts: &'a Facts) -> Option<&'a Election> {
    let record = facts.stored.settled.as_ref()?;
    (record.primary() == name && record.epoch > facts.stored.follows).then_some(record)
}

/// Whether the process in which the replica was primary has ended.
fn is_restarted(election: &Election, facts: &Facts) -> bool {
    let process = election.last().process.as_ref();
    process.is_some_and(|process| !process.started_as(facts.server.ticks, facts.server.started))
}

/// The primary to which a secondary connects. If a secondary without a connection does not report
/// it, the record shows whom it followed.
fn remembers<'a>(
    view: &'a View<'_>,
    name: &ReplicaName,
    group: &'a GroupFacts,
) -> Option<&'a ReplicaName> {
    let followed = view.record.is_settled() && view.record.last().followers.contains(name);
    group.primary.as_ref().or_else(|| followed.then(|| view.record.primary()))
}

/// Whether a secondary would connect by itself to a primary that the operator does not observe.
/// Such a secondary has to leave that primary before its endpoint starts.
fn may_go_back(view: &View<'_>, name: &ReplicaName, facts: &Facts, group: &GroupFacts) -> bool {
    // After SET (ROLE = SECONDARY), an instance without a connection may still report the previous
    // primary.
    if facts.stored.follows == view.record.epoch && !group.connected {
        return false;
    }
    let hidden = view.hidden_from(name);
    match remembers(view, name, group) {
        Some(primary) => hidden.contains(primary),
        None => !view.record.bootstrapping && !group.connected && !hidden.is_empty(),
    }
}

/// Whether a connected secondary has a database that does not synchronize although it is not
/// suspended. Beside an unhealthy primary that is not its fault, and recovery steps would spoil the
/// copies that a failover needs. A copy also shows that while it, or the primary's, is RECOVERING,
/// which may take an hour and must not be interrupted.
fn is_stuck(view: &View<'_>, group: &GroupFacts) -> bool {
    let has_waiting_copy = group.databases.iter().any(|(name, database)| {
        database.local.as_deref() == Some("NOT SYNCHRONIZING")
            && !database.suspended
            && !database.is_recovering()
            && !databases::recovering(view).any(|of_primary| of_primary == name)
    });
    has_waiting_copy && health::symptom(view.observation, view.record.primary()).is_none()
}

/// Whether a replica without a role may connect to the primary. A restarted former primary has to
/// wait until the new one is 30 s old.
fn may_call(view: &View<'_>, name: &ReplicaName, facts: &Facts) -> bool {
    let restarted = facts.stored.promoted_before
        || won_election(name, facts).is_some_and(|election| is_restarted(election, facts));
    let times = &view.record.times;
    !restarted || times.promoted.or(times.elected).is_none_or(|moment| !view.is_young(moment))
}

/// The step that starts a stopped endpoint, or that admits partners which are denied without need.
/// Partners that may be primary without the operator's knowledge stay denied. `None`: there is
/// nothing to change.
pub fn admission(view: &View<'_>, name: &ReplicaName, facts: &Facts) -> Option<Step> {
    let hidden = view.hidden_from(name);
    let stopped = facts.is_endpoint_stopped();
    let denied = facts.setup.partners.iter().filter(|(_, partner)| !partner.admitted);
    let denied: BTreeSet<_> = denied.map(|(partner, _)| partner.clone()).collect();
    // SQL Server checks the right only when a connection is made. On an open endpoint it is too
    // late to deny more partners, except a former primary that may come back.
    let stays_out = |it: &ReplicaName| denied.contains(it) || view.trusts_former_primary(facts, it);
    let deny: BTreeSet<_> = hidden.into_iter().filter(|it| stopped || stays_out(it)).collect();
    (stopped || denied != deny).then(|| Step::StartEndpoint {
        replica: name.clone(),
        epoch: view.record.epoch,
        deny,
    })
}

/// Starts endpoints that no election needs any more, while the operator does nothing else. An
/// endpoint stays stopped if the secondary would use it to connect to a hidden primary.
pub fn open_endpoints(view: &View<'_>) -> Vec<Step> {
    let members = view.observation.members().filter(|(name, facts, group)| {
        let goes_back = group.role == Role::Secondary && may_go_back(view, name, facts, group);
        let mut former = view.record.former_primaries.keys();
        let is_exposed = former.any(|name| view.trusts_former_primary(facts, name));
        view.record.is_settled() && (facts.is_endpoint_stopped() || is_exposed) && !goes_back
    });
    members.filter_map(|(name, facts, _)| admission(view, name, facts)).collect()
}

/// The recovery step for a replica that does not get back to the primary. It goes OFFLINE and its
/// endpoint is restarted. The primary's endpoint is restarted as well if no commit and no running
/// copy depends on it. After five minutes the replica leaves the group if a majority works without
/// it.
fn recover(view: &View<'_>, name: &ReplicaName, step: u32) -> Vec<Step> {
    let epoch = view.record.epoch;
    let primary = view.record.primary();
    if would_depose(view, name) {
        let why = format!("has a higher sequence number than {primary}, which a majority follows");
        return rejoin_from_scratch(view, name, &why);
    }
    if step >= MAX_RECOVERY_STEPS && has_majority(view) && may_lose(view, name) {
        let minutes = moment_of(MAX_RECOVERY_STEPS).as_secs() / 60;
        let why = format!("has not reconnected to {primary} for {minutes} minutes");
        return rejoin_from_scratch(view, name, &why);
    }
    let mut steps = vec![Step::RestartEndpoint { replica: name.clone(), epoch, offline: true }];
    if may_disconnect_primary(view, name) {
        let message = format!(
            "{name} cannot reconnect to {primary}: restarting both endpoints; other secondaries \
             disconnect for a few seconds"
        );
        steps.push(Step::RestartEndpoint { replica: primary.clone(), epoch, offline: false });
        steps.push(Step::EmitEvent { reason: Reason::EndpointRestarted, message });
    }
    steps
}

/// Whether no commit and no running copy depends on the primary's connections. Even with commit
/// quorum 0, commits wait for a synchronized secondary until a majority has recorded its loss. A
/// primary whose endpoint restarts has no majority.
fn may_disconnect_primary(view: &View<'_>, rejoining: &ReplicaName) -> bool {
    let Some(own) = view.primary() else { return false };
    let is_seeding = own.databases.values().any(|database| !database.seeding.is_empty());
    let mut others =
        own.members.iter().filter(|(name, _)| ![rejoining, view.record.primary()].contains(name));
    own.commit_quorum == 0
        && !is_seeding
        && !others.any(|(_, member)| member.mode == Mode::Synchronous && member.connected)
}

/// Whether the operator may discard what only this replica has. After a forced failover it may do
/// so only if the user allowed it.
pub fn may_lose(view: &View<'_>, name: &ReplicaName) -> bool {
    !super::suspended::is_left_behind(view, name) || view.record.may_discard()
}

/// Removes a member from the group because it cannot connect as it is. The member
/// deletes its copy of the configuration, and with it any state that blocks it. Its databases stay,
/// and a majority works without it. It joins again as soon as the operator observes that it is no
/// member.
fn rejoin_from_scratch(view: &View<'_>, name: &ReplicaName, why: &str) -> Vec<Step> {
    let primary = view.record.primary();
    let message = format!(
        "{name} {why}, so it leaves the group and rejoins; its databases catch up from the log; \
         if the status lists one that cannot, drop it there"
    );
    vec![
        Step::Leave { replica: name.clone(), epoch: view.record.epoch, primary: primary.clone() },
        Step::EmitEvent { reason: Reason::RejoiningFromScratch, message },
    ]
}

/// Lets a replica that was removed drop its copy of the configuration. It gets another identity
/// when it is added again, and cannot connect or join before that (observed on SQL Server 2025).
pub fn forget_membership(view: &View<'_>, name: &ReplicaName) -> Option<Step> {
    let primary = view.record.primary();
    let (group, own) = view.member(name).zip(view.primary())?;
    let is_outdated = group.role != Role::Primary && group.number <= own.number;
    (is_outdated && has_majority(view)).then(|| Step::Leave {
        replica: name.clone(),
        epoch: view.record.epoch,
        primary: primary.clone(),
    })
}

/// Whether an answering member is on its way back to the primary: it does not follow it, or it
/// follows and does not synchronize.
pub fn is_on_its_way(view: &View<'_>, name: &ReplicaName, group: &GroupFacts) -> bool {
    if name == view.record.primary() {
        return group.role != Role::Primary;
    }
    !follows(group, view.record.primary())
        || view.mode_of(name).holds_data() && is_stuck(view, group)
}
