//! Handles `Failover` objects with `spec.leader`. A person decides every change of the leader.
//!
//! [`judge`] first skips a `Failover` that has already run, because GitOps or a restore of the
//! namespace may create the object again. Once its leader change has begun, a `Failover` only gets
//! its progress reported, and cannot expire halfway. Any other is validated as a planned handover,
//! a forced takeover or a forced step-down. An accepted `Failover` changes only the twin record;
//! `eras.rs` and `steps.rs` do the rest. A finished `Failover` is noted in the twin record before
//! its status is written, so that it cannot run again after a crash.

use super::{
    copies,
    eras::{HANDOVER_TIMEOUT, handover_waits},
    lag,
    pair::Pair,
    steps::has_diverged,
};
use crate::{
    decide::{
        Reason,
        diagnose::{View, list},
        observation::{EXPIRED, twin::LeaderRequest},
        pause, twin,
    },
    model::{
        Role,
        name::hash,
        twin::{LeaderChange, TwinRecord, TwinState},
    },
};
use std::time::Duration;

/// A `Failover` that the state of the twin or of a replica blocks waits this long before it is
/// refused. A leader that has just stopped still looks alive for some seconds, and a restarting
/// operator misses some heartbeats.
const BLOCKED_REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// A handover begins only while the follower's lag is below this many seconds.
const HANDOVER_LAG_THRESHOLD: i64 = 5;
/// The twin record remembers this many completed `Failover` objects, so that one that is created
/// again does not run twice.
const MAX_REMEMBERED_REQUESTS: usize = 64;

/// What to do in this reconcile about a `Failover` that asks for a change of leader.
#[derive(Debug, PartialEq)]
pub enum RequestVerdict {
    Begin(TwinRecord),
    Wait(String),
    Done(String),
    Refuse(Reason, String),
}

fn illegal(why: String) -> RequestVerdict {
    RequestVerdict::Refuse(Reason::NotLegal, why)
}

fn wait_then_refuse(request: &LeaderRequest, why: String) -> RequestVerdict {
    if request.age < BLOCKED_REQUEST_TIMEOUT { RequestVerdict::Wait(why) } else { illegal(why) }
}

fn key(
    LeaderRequest { name, leader, forced, expected_era, discards, .. }: &LeaderRequest,
) -> String {
    hash(&format!("{name} {leader} {forced} {} {discards}", expected_era.unwrap_or_default()))
}

/// Adds a completed `Failover` to the twin record's list of those that have run. An older operator
/// (format 2) noted completion only in the `Failover` object itself.
pub fn remember_older(pair: &Pair<'_>) -> Option<TwinRecord> {
    let record = pair.record;
    if record.served.len() >= MAX_REMEMBERED_REQUESTS || record.state.is_changing() {
        return None;
    }
    let is_new = |request: &&LeaderRequest| {
        !record.served.iter().any(|entry| entry.starts_with(&key(request)))
    };
    let request = pair.observation.twin.carried_out.iter().find(is_new)?;
    let mut record = record.clone();
    record.served.push(format!("{} {}", key(request), request.uid));
    Some(record)
}

/// Decides what to do about a `Failover` that asks for a change of leader. A completed `Failover`
/// is noted in the twin record before its status is written, so that it does not run again if
/// GitOps or a restore of the namespace re-creates it.
pub fn judge(view: &View<'_>, request: &LeaderRequest) -> RequestVerdict {
    let Some(record) = view.record.twin.as_deref() else { return verdict(view, request) };
    let uid = &request.uid;
    let key = key(request);
    let served = record.served.iter().find_map(|entry| entry.strip_prefix(&key));
    if served.is_some_and(|first| first.trim() != uid) {
        let message = "skipped: a Failover with this name and spec already ran; to repeat it, \
                       choose another name";
        return RequestVerdict::Done(message.into());
    }
    match verdict(view, request) {
        RequestVerdict::Done(_) if served.is_none() => {
            let mut record = record.clone();
            record.served.insert(0, format!("{key} {uid}"));
            record.served.truncate(MAX_REMEMBERED_REQUESTS);
            RequestVerdict::Begin(record)
        }
        verdict => verdict,
    }
}

fn verdict(view: &View<'_>, request: &LeaderRequest) -> RequestVerdict {
    let own = &view.observation.group.name;
    let Some(pair) = Pair::of(view).filter(Pair::has_twin) else {
        return illegal(format!(
            "{own} has never reached a twin; see spec.twin and condition TwinFollows"
        ));
    };
    let record = pair.record;
    let is_own = request.leader == own.as_str();
    if let Some(change) = record.change.as_ref().filter(|change| change.request == request.uid) {
        return in_progress(&pair, is_own, change);
    }
    if !is_own && request.leader != record.twin.as_str() {
        return illegal(format!("spec.leader must be {own} or {}", record.twin));
    }
    if request.expired {
        return RequestVerdict::Refuse(Reason::Expired, EXPIRED.into());
    }
    match (request.forced, is_own) {
        (false, _) => planned(&pair, request, is_own),
        (true, true) => force_takeover(&pair, request),
        (true, false) => force_step_down(&pair, request),
    }
}

/// The progress or outcome of a `Failover` whose change of leader has already begun.
fn in_progress(pair: &Pair<'_>, is_own: bool, change: &LeaderChange) -> RequestVerdict {
    let own = pair.name();
    let TwinRecord { era, twin, state, .. } = pair.record;
    let twin_leads =
        pair.twin_record().is_some_and(|theirs| theirs.state.takes_writes() && theirs.era >= *era);
    match state {
        TwinState::Offering | TwinState::Fencing => RequestVerdict::Wait(format!(
            "waiting {}",
            handover_waits(pair).unwrap_or("for the next step".into())
        )),
        TwinState::TakingOver => RequestVerdict::Wait(format!("{own} is taking over in era {era}")),
        TwinState::Leading | TwinState::Alone if is_own => {
            RequestVerdict::Done(format!("{own} leads in era {era}; evidence: {}", change.note))
        }
        TwinState::Leading | TwinState::Alone => RequestVerdict::Refuse(
            Reason::NotSynchronized,
            format!("{own} remains the leader: {}", change.note),
        ),
        _ if is_own => illegal(format!("{twin} has the higher era {era}")),
        TwinState::Superseded if !pair.is_quiesced() => {
            RequestVerdict::Wait(format!("blocking writes on {own}"))
        }
        _ if change.forced => {
            RequestVerdict::Done(format!("{own} rejects writes; era {era} belongs to {twin}"))
        }
        _ if twin_leads => {
            RequestVerdict::Done(format!("{twin} leads in era {era}, and nothing was lost"))
        }
        _ if pair.has_lasted(HANDOVER_TIMEOUT) => RequestVerdict::Refuse(
            Reason::TwinSilent,
            format!(
                "era {era} was handed to {twin}, but its takeover is unconfirmed; see condition \
                 Ready of both groups"
            ),
        ),
        _ => RequestVerdict::Wait(format!("waiting for {twin} to take over in era {era}")),
    }
}

/// Validates and starts a planned handover. Only the leader can start one: a follower takes the
/// lead on its own only through a forced `Failover`.
fn planned(pair: &Pair<'_>, request: &LeaderRequest, is_own: bool) -> RequestVerdict {
    let own = pair.name();
    let record = pair.record;
    let twin = &record.twin;
    let was_forced =
        record.change.as_ref().is_some_and(|change| change.forced) && !pair.has_lasted(request.age);
    match record.state {
        _ if request.expected_era.is_some_and(|era| era != record.era) => {
            return wrong_era(pair, request);
        }
        _ if was_forced => return illegal("a leader change was forced after this request".into()),
        state if state.is_changing() => {
            return RequestVerdict::Wait("another leader change is in progress".into());
        }
        TwinState::Leading if is_own => {
            return RequestVerdict::Done(format!("{own} already leads"));
        }
        TwinState::Leading => {}
        TwinState::Following if !is_own && pair.twin_runs() => {
            return RequestVerdict::Done(format!("{twin} already leads"));
        }
        _ => {
            return illegal(format!(
                "{own} does not lead; apply this Failover to the group that does"
            ));
        }
    }
    if let Some(upgrade) = &pair.observation.upgrade {
        return illegal(format!(
            "{own} is part of RollingUpgrade {}; finish or delete that first",
            upgrade.name
        ));
    }
    let Some(primary) = pair.fresh_primary() else {
        return RequestVerdict::Wait(format!("waiting for the primary of {own}"));
    };
    let follower = if pair.is_connected() { pair.twin_is(TwinState::Following) } else { None };
    let Some(heartbeat) = follower else {
        let why =
            format!("{twin} is not replicating or cannot be queried; see condition TwinFollows");
        return wait_then_refuse(request, why);
    };
    let lags = lag::seconds(pair);
    let is_late = |name: &_| {
        !heartbeat.commits.contains_key(*name)
            || lags.get(*name).is_none_or(|lag| *lag >= HANDOVER_LAG_THRESHOLD)
    };
    if let Some(name) = pair.databases().find(is_late) {
        return RequestVerdict::Wait(format!(
            "waiting until {name} on {twin} is less than {HANDOVER_LAG_THRESHOLD} s behind"
        ));
    }
    let unlisted = list(pair.observation.unlisted_databases.keys()).filter(|_| !request.immediate);
    if let Some(names) = unlisted {
        return RequestVerdict::Wait(format!(
            "waiting, because {names} is not in the group; see its condition Ready. {}",
            pause::OVERRIDE
        ));
    }
    let sessions = primary.facts.sessions.iter().map(|(id, session)| (*id, session));
    let delay = pause::long_transaction(pair.view.record.primary(), sessions)
        .or_else(|| pause::queues(twin, &pair.link()?.1.databases));
    if let Some(delay) = delay.filter(|_| !request.immediate) {
        let why = format!("waiting, because writes would stop for long: {delay}");
        return RequestVerdict::Wait(format!("{why}. {}", pause::OVERRIDE));
    }
    if twin::reading(pair.observation).map(|reading| reading.row.version)
        != pair.view.primary_version()
    {
        let version = &primary.facts.server.version;
        return illegal(format!(
            "{twin} does not run SQL Server {version}, as {own} does; finish the update first"
        ));
    }
    let mut with_data =
        pair.observation.replicas.iter().filter(|(_, replica)| replica.mode.holds_data());
    if let Some((name, _)) = with_data.find(|(_, replica)| replica.facts().is_none()) {
        let why =
            format!("{name} is unreachable, so it cannot be fenced; check its pod and the network");
        return wait_then_refuse(request, why);
    }
    let change = Some(LeaderChange { request: request.uid.clone(), ..LeaderChange::default() });
    RequestVerdict::Begin(TwinRecord { change, ..pair.to(TwinState::Offering) })
}

fn wrong_era(pair: &Pair<'_>, request: &LeaderRequest) -> RequestVerdict {
    let expected = request.expected_era.unwrap_or_default();
    let era = pair.record.era;
    illegal(format!(
        "spec.expectedEra is {expected}, but the group is in era {era}: check its state, then \
         create a new Failover"
    ))
}

/// A forced `Failover` that makes this group the leader, even if commits are lost.
fn force_takeover(pair: &Pair<'_>, request: &LeaderRequest) -> RequestVerdict {
    let own = pair.name();
    let record = pair.record;
    let twin = &record.twin;
    if request.expected_era != Some(record.era) {
        return wrong_era(pair, request);
    }
    let facts = &pair.observation.twin;
    if facts.reading.is_none() && facts.silence.is_none() && twin::card(pair.observation).is_some()
    {
        return RequestVerdict::Wait(format!("contacting {twin} first"));
    }
    let runs = if record.state.leads() { pair.is_connected() } else { pair.twin_runs() };
    if runs {
        let why = format!(
            "{twin} is running; to switch without data loss, use mode Planned on the leader"
        );
        return wait_then_refuse(request, why);
    }
    let change =
        LeaderChange { request: request.uid.clone(), forced: true, ..LeaderChange::default() };
    let era = record.next_era(true);
    let next = TwinRecord { era, led: era, required: false, ..pair.to(TwinState::TakingOver) };
    if record.state != TwinState::Following {
        let resumes = record.resumes || record.state == TwinState::SteppingDown;
        let change = Some(LeaderChange {
            note: format!("it has every commit of its era {}", record.led),
            ..change
        });
        return RequestVerdict::Begin(TwinRecord { resumes, change, ..next });
    }
    if pair.fresh_primary().is_none() {
        return RequestVerdict::Wait(format!("waiting for the primary of {own}"));
    }
    if !request.discards
        && let Some(upgrade) = pair.superseded_by()
    {
        return illegal(format!(
            "{own} has the old version's data because RollingUpgrade {upgrade} has switched \
             users; force that upgrade's stage instead. To roll back anyway and lose all writes \
             since, set resumeDatabases"
        ));
    }
    // Use the distributed AG that actually exists on the primary. The twin record may already name
    // a new one while the databases are still in the old one.
    let link =
        pair.links().find(|(.., link)| link.role != Role::Resolving).map(|(number, ..)| number);
    let has_data = link.is_some() && pair.has_databases();
    if !has_data && copies::not_joined(pair, "ONLINE").is_empty() {
        if let Some(names) = list(copies::not_joined(pair, "RESTORING")) {
            let primary = pair.primary();
            return illegal(format!(
                "RESTORING on {primary} and not in the distributed AG: {names}; to use the data \
                 so far, run RESTORE DATABASE .. WITH RECOVERY there, then force {own} again"
            ));
        }
        return illegal(format!(
            "{own} has no complete copy of any database; delete it and its volumes, and reapply \
             it with restoreFrom and without spec.twin"
        ));
    }
    let commits = pair.own().map(|own| own.commits.clone()).unwrap_or_default();
    let diverged = pair.own().is_some_and(has_diverged);
    let change =
        Some(LeaderChange { note: lag::evidence(pair).join("; "), commits, diverged, ..change });
    RequestVerdict::Begin(TwinRecord {
        link: link.unwrap_or(record.link),
        resumes: true,
        change,
        ..next
    })
}

/// Handles a forced `Failover` that names the other twin as leader, so this group has to stop
/// taking writes. This group may already know that it is superseded.
fn force_step_down(pair: &Pair<'_>, request: &LeaderRequest) -> RequestVerdict {
    let own = pair.name();
    let record = pair.record;
    let is_since_it_led =
        request.expected_era.is_some_and(|era| (record.led..=record.era).contains(&era));
    let change = Some(LeaderChange {
        request: request.uid.clone(),
        forced: true,
        discards: request.discards,
        ..LeaderChange::default()
    });
    match record.state {
        _ if !is_since_it_led => wrong_era(pair, request),
        TwinState::Superseded => RequestVerdict::Begin(TwinRecord { change, ..record.clone() }),
        // Only a `Failover` whose `expectedEra` is the current era may allow discarding commits.
        // One for an earlier era accepted an earlier loss of data, not this one.
        TwinState::SteppingDown | TwinState::Following
            if request.discards && request.expected_era == Some(record.era) =>
        {
            RequestVerdict::Begin(TwinRecord { change, ..record.clone() })
        }
        TwinState::SteppingDown | TwinState::Following => {
            RequestVerdict::Done(format!("{own} already follows {}", record.twin))
        }
        _ => RequestVerdict::Begin(TwinRecord {
            era: record.next_era(false),
            change,
            ..pair.to(TwinState::Superseded)
        }),
    }
}
