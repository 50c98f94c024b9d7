//! The decisions for a group that has a twin (docs/design/regions.md). The twin record, which says
//! which twin leads, is part of the election record, and is stored with it in the status and on the
//! voters.
//!
//! | File | What it decides |
//! |---|---|
//! | `pair.rs` | shared helpers about a group and its twin |
//! | `requests.rs` | how a `Failover` changes the twin record |
//! | `eras.rs` | how the state of the twin and of the instances changes the twin record |
//! | `steps.rs` | the statements that bring the instances to the recorded state |
//! | `objects.rs` | what the twins tell each other about logins, jobs and keys |
//! | `copies.rs`, `superseded.rs` | which copies a follower drops, or restores from backups |
//! | `report.rs`, `lag.rs`, `reason.rs` | the status and conditions about the twin |

pub mod copies;
pub mod eras;
mod lag;
pub mod objects;
mod pair;
mod reason;
mod report;
pub mod requests;
mod steps;
mod superseded;

pub use lag::{commits_to_check, in_sync_at};
pub use pair::{card, is_involved, reading, record, takes_writes};
pub use reason::Reason;
pub use report::{TwinReport, available, report};
pub use steps::{heartbeat, holds_rotation, reopened, steps};

use super::{
    Election, Observation, Plan, Step,
    diagnose::View,
    observation::{twin::LeaderRequest, upgrade::ProgressByName},
    part::{Addition, Finding},
    role,
    timing::BUSY_POLL_INTERVAL,
};
use crate::{
    decide,
    model::{
        Fence, Message, Role, backup,
        twin::{LOGIN, TwinRecord, TwinState},
    },
};
use pair::Pair;
use requests::RequestVerdict;
use std::ops::ControlFlow::{self, Break, Continue};

/// After a forced change of leader, marks all databases of the spec as known. A database that had
/// not been seeded yet is then reported as missing, and is not created empty.
pub fn remember_missing(observation: &mut Observation) {
    let is_forced = |record: &TwinRecord| {
        record.state.takes_writes() && record.change.as_ref().is_some_and(|change| change.forced)
    };
    if record(observation).is_some_and(|record| {
        is_forced(record) && observation.since(record.since / 1_000) < eras::HANDOVER_TIMEOUT
    }) {
        let sources = &observation.group.backups.sources;
        let names = observation.group.managed().filter(|name| !sources.contains_key(*name));
        observation.known_databases.extend(names.cloned());
    }
}

/// The logon trigger for a group that its twin state forbids to take writes, although SQL Server
/// would accept them. The trigger has no expiry time: only the operator removes it.
pub fn fence(observation: &Observation) -> Option<Fence> {
    let fence = || Fence::until_dropped(&[LOGIN, backup::LOGIN]);
    record(observation).is_some_and(|record| record.state.is_fenced()).then(fence)
}

/// Whether the group takes backups: it does if it accepts writes. A superseded leader also
/// continues, so that commits which never reached the new leader are saved in the store.
pub fn takes_backups(observation: &Observation) -> bool {
    takes_writes(observation)
        || record(observation).is_some_and(|record| record.state == TwinState::Superseded)
}

/// Why the leader must not be updated to this version yet: SQL Server sends no log to a follower
/// with an older version.
pub fn holds_update(view: &View<'_>, version: [u32; 3]) -> Option<Message> {
    let pair = Pair::of(view).filter(|pair| pair.record.state == TwinState::Leading)?;
    let is_newer = view.primary_version().is_some_and(|own| own < version);
    (is_newer && reading(view.observation)?.row.version < version).then(|| {
        let twin = &pair.record.twin;
        Message::with_remedy(
            format!("follower {twin} runs an older version and would stop receiving log"),
            format!("update {twin} first"),
        )
    })
}

/// Whether a change of leader is under way in either twin, or an upgrade waits for the twin. The
/// operator then polls the twin's state more often.
pub fn is_urgent(observation: &Observation) -> bool {
    is_leader_changing(observation) || has_urgent_upgrade(observation)
}

fn is_leader_changing(observation: &Observation) -> bool {
    let Some(pair) = Pair::observed(observation) else { return false };
    let is_given = pair.is_following() && !pair.has_lasted(eras::HANDOVER_TIMEOUT);
    let theirs = pair
        .twin_heartbeat()
        .is_some_and(|(theirs, _)| theirs.state.is_changing() || is_given && !theirs.state.leads());
    pair.record.state.is_changing() || theirs
}

/// Whether an upgrade in either region waits for its counterpart in the other region.
pub fn has_urgent_upgrade(observation: &Observation) -> bool {
    let heard = upgrades(observation).into_iter().flat_map(ProgressByName::values);
    Pair::observed(observation).is_some()
        && observation.twin.upgrades.values().chain(heard).any(|progress| progress.is_urgent())
}

/// The progress of the `RollingUpgrade`s in the twin's cluster, by name, from the twin's latest
/// heartbeat.
pub fn upgrades(observation: &Observation) -> Option<&ProgressByName> {
    Some(&Pair::observed(observation)?.twin_heartbeat()?.1.upgrades)
}

/// Whether the distributed AG between the twins is connected. `None`: unknown, because this group
/// has no serving primary.
pub fn is_linked(observation: &Observation) -> Option<bool> {
    let pair = Pair::observed(observation)?;
    pair.own().map(|_| pair.is_connected())
}

/// Why a leader whose instances have all restarted must not promote a replica yet: the twin may
/// have been forced to lead meanwhile. `None`: a replica may be promoted.
pub fn blocks_promotion(view: &View<'_>) -> Option<Message> {
    let observation = view.observation;
    let election = view.record;
    let record = record(observation).filter(|record| {
        matches!(record.state, TwinState::Leading | TwinState::Offering | TwinState::Fencing)
    })?;
    let opened = if election.is_settled() { None } else { election.times.opened };
    let opened = opened.map(|opened| observation.at.saturating_sub(opened));
    // A RESOLVING instance counts as restarted, unless it was already running when the election
    // began. Configuration-only replicas are ignored: with all data replicas down, a user may have
    // forced the twin to lead.
    let mut restarted = observation
        .members()
        .filter(|(name, ..)| view.mode_of(name).holds_data())
        .map(|(_, facts, group)| {
            group.role == Role::Resolving && opened.is_none_or(|ago| facts.server.uptime < ago)
        });
    let are_all = restarted.next()? && restarted.all(|restarted| restarted);
    (are_all && reading(observation).is_none()).then(|| {
        let own = &observation.group.name;
        let twin = &record.twin;
        let why =
            report::unread(observation).unwrap_or_else(|| format!("contacting {twin}").into());
        why.prefixed(format!(
            "every instance of {own} restarted, and {twin} may now be the leader; "
        ))
        .with_advice(&format!(
            "if you are sure that {twin} does not lead: for {own}, {}",
            report::force(record)
        ))
    })
}

/// Adds the twin's state to condition `Ready`. `condition` is the reason that `Ready` would have
/// without a twin.
pub fn readiness(view: &View<'_>, condition: decide::Reason) -> Addition {
    let Some((reason, message)) = report::readiness(view) else { return Addition::default() };
    Addition::finding(match (reason, condition) {
        (_, decide::Reason::Healthy) => Some(Finding::Instead(reason, message)),
        (decide::Reason::Following, _) | (_, decide::Reason::Updating) => None,
        _ => Some(Finding::Before(reason, message)),
    })
}

/// If the twin record has to change, returns `Break` with a plan that only writes the new record:
/// the `usual` plan was based on the old record. Otherwise returns `Continue` with any status
/// update for a `Failover` that changes the leader.
pub fn plan_if_due(view: &View<'_>, usual: &Plan) -> ControlFlow<Plan, Addition> {
    let request = view.observation.twin.request.as_ref();
    let verdict = request.map(|request| requests::judge(view, request));
    if let Some(next) = next(view, verdict.as_ref()) {
        let announcement = event(view, &next)
            .map(|message| Step::EmitEvent { reason: decide::Reason::LeaderChanged, message });
        // The group's role is stored in the same write, because the role may be derived from the
        // old twin record, which this write replaces.
        let role = view.record.role.and(role::to_record(view.observation));
        let election = Election { twin: Some(Box::new(next)), role, ..view.record.clone() };
        let plan = Plan::new(usual.reason, usual.message.clone())
            .record(election)
            .wave(announcement.into_iter().chain(role::event(view.observation)));
        return Break(plan.recheck_now());
    }
    let answer = request.zip(verdict).and_then(|(request, verdict)| answer(request, verdict));
    let recheck = is_leader_changing(view.observation).then_some(BUSY_POLL_INTERVAL);
    Continue(Addition { recheck, ..Addition::steps(answer) })
}

fn answer(request: &LeaderRequest, verdict: RequestVerdict) -> Option<Step> {
    let (finished, reason, message) = match verdict {
        RequestVerdict::Wait(why) if request.message.as_ref() != Some(&why) => {
            (None, decide::Reason::ChangingLeader, why)
        }
        RequestVerdict::Wait(_) | RequestVerdict::Begin(_) => return None,
        RequestVerdict::Done(what) => (Some(true), decide::Reason::LeaderChanged, what),
        RequestVerdict::Refuse(reason, why) => (Some(false), reason, why),
    };
    let request = request.name.clone();
    Some(Step::UpdateFailoverStatus { request, epoch: None, finished, reason, message })
}

/// The new twin record, if it has to change. A higher era that the other twin publishes takes
/// precedence over a `Failover` object.
fn next(view: &View<'_>, verdict: Option<&RequestVerdict>) -> Option<TwinRecord> {
    if let Some(stored) = eras::stored(view) {
        return Some(stored.clone());
    }
    let asked = || match verdict {
        Some(RequestVerdict::Begin(record)) => Some(record.clone()),
        _ => None,
    };
    let pair = Pair::of(view);
    let next =
        pair.and_then(|pair| eras::heard(&pair).or_else(asked).or_else(|| eras::next(&pair)));
    let next = next.or_else(|| requests::remember_older(&pair?));
    let serial = pair.map_or(0, |pair| pair.record.serial).saturating_add(1);
    Some(TwinRecord { serial, ..next.or_else(|| eras::first(view))? })
}

/// The event message if the twin record `next` makes this group the leader, or ends its leadership.
fn event(view: &View<'_>, next: &TwinRecord) -> Option<String> {
    let own = &view.observation.group.name;
    let before = view.record.twin.as_ref()?;
    match (before.state, next.state) {
        (TwinState::TakingOver, TwinState::Leading) => {
            let forced = next.change.as_ref().filter(|change| change.forced);
            let lost = forced.map_or("nothing was lost".into(), |change| {
                format!("forced; evidence: {}", change.note)
            });
            Some(format!("{own} leads in era {}; {lost}", next.era))
        }
        (before, state) => (before.leads() && !state.leads())
            .then(|| format!("era {} belongs to {}; {own} rejects writes", next.era, next.twin)),
    }
}
