//! The status and conditions that users see about a twin.

use super::{
    Reason, copies, eras, lag,
    pair::{self, Pair},
    steps::versions_differ,
    superseded::why_kept,
};
use crate::{
    decide::{
        self, Observation,
        diagnose::{View, utc},
        observation::twin::Given,
        twin,
    },
    model::{
        DatabaseName, Message,
        log_space::MAX_LOG_SPACE_PERCENT,
        twin::{CommitMode, TwinRecord, TwinState},
    },
};
use std::{collections::BTreeMap, time::Duration};

/// Reason `TwinLags` is reported when the follower is more than this many seconds behind.
const LAG_WARNING_THRESHOLD: i64 = 60;
/// A distributed AG may take this long to connect, also after a failover in either group, before
/// `TwinSilent` is reported.
const LINK_CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// The part of the status that is about the twin.
#[derive(Clone, Debug, PartialEq)]
pub struct TwinReport {
    /// `leads orders-west`, `follows orders-east` or `alone`.
    pub role: String,
    pub era: Option<i64>,
    /// Condition `TwinFollows`. `None`: unknown.
    pub follows: Option<bool>,
    pub reason: Reason,
    pub message: Message,
    /// The lines of `status.twin.evidence`: which commits a forced change of leader would lose.
    pub evidence: Vec<String>,
    /// The follower's lag in seconds, by database.
    pub lag: BTreeMap<DatabaseName, i64>,
    /// For each database of the leader: the bytes in the log send queue, and the bytes of log that
    /// cannot be truncated until a replica has them.
    pub queues: BTreeMap<DatabaseName, (i64, i64)>,
}

/// Builds the twin part of the group's status. `None`: the group has no twin.
pub fn report(observation: &Observation) -> Option<TwinReport> {
    if !twin::is_involved(observation) {
        return None;
    }
    let pair = Pair::observed(observation);
    let (reason, message) = follows(observation, pair.as_ref());
    let pair = pair.filter(Pair::has_twin);
    let role = pair.map_or("alone".into(), |Pair { record, .. }| match record.state {
        TwinState::Superseded => format!("superseded by {}", record.twin),
        state => format!("{} {}", if state.leads() { "leads" } else { "follows" }, record.twin),
    });
    let is_unread_only =
        reason == Reason::TwinUnread && pair.is_some_and(|pair| pair.is_connected());
    let queues = pair.and_then(|pair| pair.own().zip(pair.link())).into_iter().flat_map(
        |(own, (_, link))| {
            let held = |name| own.facts.log_space.held_bytes(name);
            link.databases.iter().map(move |(name, copy)| {
                (name.clone(), (copy.send_queue.saturating_mul(1_024), held(name)))
            })
        },
    );
    Some(TwinReport {
        role,
        era: pair.map(|pair| pair.record.era),
        follows: (reason != Reason::NoPrimary)
            .then_some(reason == Reason::Synchronizing || is_unread_only),
        reason,
        message,
        evidence: pair.as_ref().map(lag::evidence).unwrap_or_default(),
        lag: pair.iter().flat_map(lag::seconds).map(|(name, lag)| (name.clone(), lag)).collect(),
        queues: queues.collect(),
    })
}

fn follows(observation: &Observation, pair: Option<&Pair<'_>>) -> (Reason, Message) {
    if let Some(why) = pair::refused(observation) {
        return (Reason::Refused, why);
    }
    let Some(pair) = pair.filter(|pair| pair.has_twin()) else { return unpaired(observation) };
    let own = &observation.group.name;
    let record = pair.record;
    let twin = &record.twin;
    let theirs = pair.twin_record();
    if record.state == TwinState::Superseded {
        return (Reason::Superseded, superseded(pair));
    }
    if record.state.is_changing() && why_kept(pair).is_none()
        || pair.twin_heartbeat().is_some_and(|(theirs, _)| theirs.state.is_changing())
    {
        let message = format!("leadership is moving between {own} and {twin}");
        return (Reason::ChangingLeader, message.into());
    }
    if pair.own().is_none() {
        let message = match pair.view.record.is_settled() && pair.view.primary_serves() {
            true => format!("the distributed AG is not read yet on {}", pair.primary()),
            false => format!("{own} has no reachable primary"),
        };
        return (Reason::NoPrimary, message.into());
    }
    if let Some(why) = super::objects::missing_certificate(pair).or_else(|| copies::lack_room(pair))
    {
        return (Reason::Refused, why);
    }
    if let Some(why) = why_kept(pair) {
        let message = Message::with_remedy(
            format!("{why}; {own} keeps its copies and is not replicating"),
            format!(
                "stop {twin} and for this group {}; or discard the copies with a Failover here of \
                 mode Forced, leader {twin}, expectedEra {} and resumeDatabases true",
                force(record),
                record.era
            ),
        );
        return (Reason::FollowerAhead, message);
    }
    match theirs.map(|theirs| (record.state.leads(), theirs.state)) {
        Some((true, TwinState::Superseded)) => (
            Reason::Superseded,
            format!("{twin} is back with commits that {own} lacks; see its condition Ready").into(),
        ),
        Some((false, state)) if !state.leads() => (
            Reason::NoLeader,
            Message::with_remedy(
                format!("neither {own} nor {twin} leads"),
                format!("for the group with the data, {}", force(record)),
            ),
        ),
        _ if pair.is_connected() => connected(pair),
        _ => unconnected(pair),
    }
}

/// The remedy that tells a user how to force a group to lead.
pub fn force(record: &TwinRecord) -> String {
    format!(
        "apply a Forced Failover that names it as spec.leader (era {} here), or run kubectl \
         quorate force --lead",
        record.era
    )
}

/// Reason and message of `TwinFollows` while the groups are not paired yet.
fn unpaired(observation: &Observation) -> (Reason, Message) {
    let facts = &observation.twin;
    let own = &observation.group.name;
    let secret = observation.twin_spec().map(|spec| spec.card.as_str()).unwrap_or_default();
    let remedy = "run kubectl quorate card for the other group and apply the output here";
    let awaits_card =
        |cause: &str, remedy: &str| (Reason::AwaitingCard, Message::with_remedy(cause, remedy));
    let card = match (&facts.given, twin::card(observation)) {
        (Given::Wrong(why), None) => return awaits_card(why, remedy),
        (_, None) => return awaits_card(&format!("Secret {secret} does not exist"), remedy),
        (_, Some(card)) => card,
    };
    if facts.own.is_none() {
        let remedy = format!(
            "if this persists, check why Service {own}-twin has no address, or set \
             spec.twin.address"
        );
        return awaits_card(&format!("{own} has no card of its own yet"), &remedy);
    }
    let message = match (unread(observation), &observation.upgrade) {
        (Some(why), _) => return (Reason::TwinUnread, why),
        (None, Some(upgrade)) => {
            format!("waiting for RollingUpgrade {} to release the group", upgrade.name)
        }
        (None, None) => format!("waiting for {} to contact {own}", card.name),
    };
    (Reason::Linking, message.into())
}

/// A message that says why the operator cannot query the twin's state, and how to fix that. `None`:
/// no such problem is known.
pub fn unread(observation: &Observation) -> Option<Message> {
    let Some(card) = twin::card(observation) else {
        return Some(Message::with_remedy("the twin's card is missing", "reapply it"));
    };
    let own = &observation.group.name;
    let name = &card.name;
    if twin::reading(observation).is_some_and(|reading| reading.unreadable) {
        return Some(Message::with_remedy(
            format!("the state reported by {name} is too long or partly unknown to this version"),
            "run the same version of Quorate in both clusters",
        ));
    }
    let silence = observation.twin.silence.as_ref()?;
    Some(Message::with_remedy(
        format!(
            "{name} cannot be queried at {}, port 1433, since {}: {}",
            card.address,
            utc(silence.since),
            silence.why
        ),
        format!(
            "check that it is running, the port is open, and each cluster has the other group's \
             current card (kubectl quorate card {own})"
        ),
    ))
}

fn unconnected(pair: &Pair<'_>) -> (Reason, Message) {
    let observation = pair.observation;
    let record = pair.record;
    let twin = &record.twin;
    if pair.link().is_none() && versions_differ(pair) {
        let message = Message::with_remedy(
            format!("{twin} runs another major version of SQL Server"),
            "give both groups the same image",
        );
        return (Reason::Refused, message);
    }
    if copies::from_backups(observation)
        && pair.twin_heartbeat().is_some()
        && copies::to_restore(observation).flatten().is_some()
    {
        return (Reason::Copying, format!("restoring copies from the backups of {twin}").into());
    }
    let has_not_joined = pair
        .twin_is(TwinState::Following)
        .is_some_and(|heartbeat| heartbeat.link != Some(record.link));
    if record.state.leads() && pair.link().is_some() && has_not_joined {
        let message = format!(
            "waiting for {twin} to join the distributed AG; if this persists, see its condition \
             Ready"
        );
        return (Reason::Linking, message.into());
    }
    if record.freed_log && record.state.leads() && pair.link().is_none() {
        let message = format!(
            "the distributed AG was dropped because log retained for {twin} used \
             {MAX_LOG_SPACE_PERCENT} % of the room for the log; once a log backup has freed that \
             and {twin} is reachable, it is reseeded, or with spec.restoreFrom restores log backups"
        );
        return (Reason::LogHeldBack, message.into());
    }
    let since = observation.twin.unlinked_since.unwrap_or(observation.at / 1_000);
    let is_pairing = pair.link().is_none()
        && !pair.has_lasted(LINK_CONNECT_TIMEOUT)
        && twin::reading(observation).is_some();
    if is_pairing
        || pair.twin_heartbeat().is_some()
            && (pair.link().is_none() || observation.since(since) < LINK_CONNECT_TIMEOUT)
    {
        return (Reason::Linking, format!("waiting for the distributed AG with {twin}").into());
    }
    let why = match unread(observation) {
        Some(why) => why,
        None if pair.twin_heartbeat().is_some() => {
            Message::with_remedy("the twin is up", "open port 5022 in both directions")
        }
        None => Message::with_remedy(
            format!("{twin} has no primary or no operator"),
            "see its condition Ready",
        ),
    };
    let lost = match (record.state.leads(), pair.superseded_by()) {
        (true, _) => String::new(),
        (false, Some(upgrade)) => {
            format!(
                "; this group has an old version: see RollingUpgrade {upgrade} before forcing a \
                 failover"
            )
        }
        (false, None) => {
            format!(
                "; if {twin} is lost: read status.twin.evidence, then for this group {}",
                force(record)
            )
        }
    };
    let since = utc(since);
    let cause = format!("replication with {twin} is disconnected since {since}; {}", why.cause());
    (Reason::TwinSilent, Message::new(cause, why.remedy().map(|remedy| format!("{remedy}{lost}"))))
}

fn connected(pair: &Pair<'_>) -> (Reason, Message) {
    let own = pair.name();
    let twin = &pair.record.twin;
    let (leader, follower) = if pair.leads() { (own, twin) } else { (twin, own) };
    if let Some(why) = copies::stuck_message(pair) {
        return (Reason::Suspended, why.into());
    }
    let mut names: Vec<_> = pair.databases().collect();
    if !pair.leads()
        && let Some((_, heartbeat)) = pair.twin_heartbeat()
    {
        names.extend(heartbeat.commits.keys());
    }
    let copy = |name: &DatabaseName| match pair.leads() {
        true => pair.link()?.1.databases.get(name),
        false => pair.own()?.facts.copy(name),
    };
    for name in names {
        match copy(name) {
            Some(copy) if copy.suspended => {
                let message = format!("data movement of {name} to {follower} is suspended");
                return (Reason::Suspended, message.into());
            }
            Some(copy) if copy.follows() => {}
            _ => {
                let failure =
                    pair.own().zip(pair.link()).and_then(|(own, (link, _))| match pair.leads() {
                        true => own.facts.seeding_failure(link, follower),
                        false => own.facts.failed_arrival(link, name, follower),
                    });
                let copying = (Reason::Copying, format!("copying {name} to {follower}").into());
                return failure.map_or(copying, |why| (Reason::SeedingFailed, why));
            }
        }
    }
    if let Some((name, _)) =
        lag::seconds(pair).into_iter().find(|(_, lag)| *lag > LAG_WARNING_THRESHOLD)
    {
        let message =
            format!("{name} on {follower} is more than {LAG_WARNING_THRESHOLD} s behind {leader}");
        return (Reason::TwinLags, message.into());
    }
    let wants =
        pair.observation.twin_spec().is_some_and(|spec| spec.commit == CommitMode::Required);
    if wants && pair.leads() && !pair.record.required {
        if !eras::can_require(pair) {
            let cause = "commit Required needs SQL Server 2022 or later";
            return (Reason::Refused, Message::with_remedy(cause, "change spec.twin.commit"));
        }
        let message = format!("commit Required applies once {follower} is synchronized");
        return (Reason::Linking, message.into());
    }
    let follows = format!("{follower} follows {leader}");
    match unread(pair.observation) {
        Some(why) => (Reason::TwinUnread, why.prefixed(format!("{follows}, but "))),
        None => (Reason::Synchronizing, format!("{follows} in era {}", pair.record.era).into()),
    }
}

fn superseded(pair: &Pair<'_>) -> Message {
    let own = pair.name();
    let TwinRecord { twin, era, led, .. } = pair.record;
    let what = format!("era {era} belongs to {twin}, and {own} rejects writes");
    let (Some(_), Some(names)) = (pair.twin_heartbeat(), lag::only_here(pair)) else {
        let remedy = force(pair.record);
        return format!("{what}; waiting to see {twin} lead; to lead here instead: {remedy}")
            .into();
    };
    let discards = pair.record.discards();
    if names.is_empty() && pair.record.change.is_none() {
        return Message::with_remedy(
            format!("{what}; {twin} reports having every commit"),
            format!(
                "if you made it the leader, apply a Failover here of mode Forced, leader {twin} \
                 and expectedEra {led}"
            ),
        );
    }
    if discards && !names.is_empty() && eras::awaits_backup(pair) {
        let when = "once its next log backup saves its unreplicated commits";
        return format!("{what}; it follows {when}").into();
    }
    if names.is_empty() || discards {
        return format!("{what}; it is about to follow").into();
    }
    let names: Vec<_> = names.into_iter().map(DatabaseName::as_str).collect();
    Message::with_remedy(
        format!(
            "{what}; {} may have commits that {twin} lacks, readable through Service {own}-ro",
            names.join(", ")
        ),
        format!(
            "save what you need, then discard them with a Failover here of mode Forced, leader \
             {twin}, expectedEra {led} and resumeDatabases true"
        ),
    )
}

/// The reason and message that the twin contributes to condition `Ready`. `None`: the twin does not
/// affect `Ready`, as is usual for a leader.
pub fn readiness(view: &View<'_>) -> Option<(decide::Reason, Message)> {
    let observation = view.observation;
    let pair = Pair::of(view);
    if !twin::is_involved(observation) {
        return None;
    }
    let (reason, message) = follows(observation, pair.as_ref());
    let state = pair.map(|pair| pair.record.state);
    let spec_removed = match pair {
        Some(pair) if observation.twin_spec().is_none() => without_twin_spec(&pair),
        _ => None,
    };
    let reason = match reason {
        _ if state.is_some_and(TwinState::is_changing) => decide::Reason::ChangingLeader,
        _ if state == Some(TwinState::Superseded) => decide::Reason::Superseded,
        _ if spec_removed.is_some() => return spec_removed,
        Reason::Refused => decide::Reason::TwinRefused,
        _ if twin::takes_writes(observation) => return None,
        Reason::ChangingLeader => decide::Reason::ChangingLeader,
        Reason::Synchronizing => decide::Reason::Following,
        Reason::TwinUnread if pair.is_some_and(|pair| pair.is_connected()) => {
            decide::Reason::Following
        }
        _ => decide::Reason::NotFollowing,
    };
    Some((reason, message))
}

/// Reason and message of `Ready` if `spec.twin` was removed while the group still follows its twin,
/// or requires the twin for commits.
fn without_twin_spec(pair: &Pair<'_>) -> Option<(decide::Reason, Message)> {
    let own = pair.name();
    let record = pair.record;
    let twin = &record.twin;
    let first = if record.state.leads() {
        String::new()
    } else {
        format!("remove it from {twin} too, then ")
    };
    let remedy =
        format!("put it back, or, for {own} to accept writes alone, {first}{}", force(record));
    if record.state == TwinState::Following {
        let cause = format!("spec.twin was removed, but {own} still follows {twin}");
        return Some((decide::Reason::StillFollowing, Message::with_remedy(cause, remedy)));
    }
    let cause = format!("spec.twin was removed while commits need {twin}, which is unavailable");
    record.required.then(|| (decide::Reason::TwinRefused, Message::with_remedy(cause, remedy)))
}

/// Status, reason and message of condition `Available` for a group whose primary serves. `None`:
/// the twin does not affect the condition.
pub fn available(view: &View<'_>) -> Option<(bool, decide::Reason, Message)> {
    let own = &view.observation.group.name;
    let pair = Pair::of(view);
    if twin::takes_writes(view.observation) {
        let pair = pair.filter(|pair| {
            pair.record.required && pair.own().is_some() && !pair.is_synchronized()
        })?;
        let message = Message::with_remedy(
            format!(
                "every commit needs {} (spec.twin.commit), which is not synchronized: clients \
                 wait, or get error 988",
                pair.record.twin
            ),
            format!("bring it back, or, for {own} to accept writes alone, {}", force(pair.record)),
        );
        return Some((false, decide::Reason::CommitQuorumLost, message));
    }
    let is_unreadable = |pair: &Pair<'_>| {
        pair.own().is_some_and(|own| pair.databases().any(|name| own.facts.marks(name).is_none()))
    };
    let pair = pair.filter(|pair| why_kept(pair).is_none() || !is_unreadable(pair));
    if pair.is_some_and(|pair| pair.is_following() && pair.has_databases()) {
        let message = format!("the copies on {own} are readable");
        return Some((true, decide::Reason::Following, message.into()));
    }
    // A follower without databases is available if its leader has no database either.
    readiness(view).map(|(reason, message)| (reason == decide::Reason::Following, reason, message))
}
