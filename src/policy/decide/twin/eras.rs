//! The state machine of the twin record (`status.election.twin`), which says which twin leads. Its
//! inputs are the state that the other twin publishes, and this group's instances.
//!
//! `mod.rs` applies the first rule that gives a new twin record. A newer record on the voters
//! ([`stored`]) comes first, because a status that was restored from a backup may be stale. A
//! higher era at the twin ([`heard`]) comes before `Failover` objects and ordinary transitions
//! ([`next`]), so that a superseded leader stops taking writes before anything else happens.
//!
//! A handover takes the leader through Offering (synchronous commit), Fencing (no clients, then a
//! barrier in each database) and SteppingDown, and the follower through TakingOver. The leader
//! gives up the lead only after the follower has the barrier, so no commit is lost. Until then a
//! timeout returns the leader to Leading; afterwards the handover cannot be undone.

use super::{
    lag, objects,
    pair::{self, Pair},
    superseded::take_link,
};
use crate::{
    decide::{Observation, diagnose::View, twin},
    model::{
        DatabaseName, Lsn, Role,
        backup::BackupReport,
        position::find,
        twin::{Commit, CommitMode, Commits, LeaderChange, TwinRecord, TwinState},
        version::major,
    },
};
use std::time::Duration;

/// A handover is cancelled if the leader spends this long in state Offering (waiting for
/// synchronous commit) or Fencing (shutting out clients). Other waits for the twin use the same
/// timeout.
pub const HANDOVER_TIMEOUT: Duration = Duration::from_secs(60);
/// A superseded leader is assumed to have ended all client sessions after this time.
const SESSION_KILL_MARGIN: Duration = Duration::from_secs(10);
/// SQL Server 2022 is the first version in which a distributed AG can make every commit wait for
/// the secondary AG (`spec.twin.commit: Required`).
pub const MIN_VERSION_FOR_REQUIRED_COMMIT: u32 = 16;

/// A twin record on the instances that is newer than the one in the status, for example after the
/// `AvailabilityGroup` was restored from a backup. The primary or a majority of the voters must
/// have stored the record.
pub fn stored<'a>(view: &View<'a>) -> Option<&'a TwinRecord> {
    let of = |name| view.facts(name)?.stored.settled.as_ref()?.twin.as_deref();
    let voters = &view.record.voters;
    let serial = view.record.twin.as_ref().map_or(0, |record| record.serial);
    let counts = |record: &&TwinRecord| {
        let agreeing = voters.iter().filter(|name| of(name) == Some(*record)).count();
        of(view.record.primary()) == Some(*record) || agreeing * 2 > voters.len()
    };
    let newer = voters.iter().filter_map(of).filter(|record| record.serial > serial);
    newer.filter(counts).max_by_key(|record| record.serial)
}

/// The initial twin record, which says whether this group leads. It is created at the first contact
/// with the twin, or when `spec.twin` is set again after its removal. A new group follows a twin
/// that already has a record, whatever `spec.twin.firstLeader` says.
pub fn first(view: &View<'_>) -> Option<TwinRecord> {
    let observation = view.observation;
    let spec = observation.twin_spec()?;
    let row = &twin::reading(observation)?.row;
    if !view.record.is_settled()
        || observation.upgrade.is_some()
        || pair::refused(observation).is_some()
    {
        return None;
    }
    let odd = spec.first_leader == observation.group.name;
    let blank = TwinRecord {
        serial: 0,
        era: 1,
        state: TwinState::Leading,
        since: observation.at,
        twin: row.card.name.clone(),
        odd,
        led: 1,
        link: 1,
        freed_log: false,
        required: false,
        resumes: false,
        change: None,
        proven: Vec::new(),
        served: Vec::new(),
    };
    match (view.record.twin.as_deref(), &row.record) {
        (Some(alone), _) => {
            let record = TwinRecord {
                twin: blank.twin,
                odd,
                change: None,
                ..alone.to(TwinState::Leading, observation.at)
            };
            (alone.state == TwinState::Alone).then(|| record.with_new_link())
        }
        (None, Some(theirs)) => Some(TwinRecord {
            state: TwinState::Following,
            era: theirs.era,
            link: theirs.link,
            led: 0,
            ..blank
        }),
        (None, None) => (odd && !observation.is_importing()).then_some(blank),
    }
}

/// This group's new twin record if the other twin publishes a higher era, which means that the
/// leader has changed. The higher era always takes precedence.
pub fn heard(pair: &Pair<'_>) -> Option<TwinRecord> {
    let ours = pair.record;
    let theirs = pair.twin_record()?;
    let era = theirs.era;
    if era <= ours.era || ours.state == TwinState::Alone {
        return None;
    }
    match (theirs.state.leads(), ours.state.leads()) {
        (true, true) => Some(TwinRecord { era, change: None, ..pair.to(TwinState::Superseded) }),
        (true, false) => Some(TwinRecord { era, ..ours.clone() }),
        // This group was forced to lead, and the other twin has since stepped down and published a
        // higher era. This group keeps leading, and adopts that era.
        (false, true) => Some(TwinRecord { era, led: era, ..ours.clone() }),
        (false, false) => accept_handover(pair, theirs),
    }
}

/// Takes the lead in a handover, if every database has all commits of the old leader. The proof is
/// the barrier, the old leader's last write. After a restart, a copy might not redo the barrier
/// while neither twin leads. So a copy also counts as complete if it has hardened log beyond the
/// LSN that the old leader reported for its last commit.
fn accept_handover(pair: &Pair<'_>, theirs: &TwinRecord) -> Option<TwinRecord> {
    let own = pair.fresh_primary()?;
    let change = theirs.change.as_ref().filter(|change| !change.forced)?;
    let shows = |name| {
        own.facts.marks(name).is_some_and(|marks| marks.barrier.as_ref() == Some(&change.request))
    };
    let has_all = |(name, last)| shows(name) || has_hardened(pair, name, last);
    let is_whole = pair.is_following() && pair.has_role(Role::Secondary);
    (is_whole && change.commits.iter().all(has_all)).then(|| TwinRecord {
        era: theirs.era,
        led: theirs.era,
        required: theirs.required,
        resumes: true,
        change: Some(LeaderChange { request: change.request.clone(), ..LeaderChange::default() }),
        ..pair.to(TwinState::TakingOver)
    })
}

/// Whether this group's primary has hardened the twin's log beyond `commit`.
fn has_hardened(pair: &Pair<'_>, name: &DatabaseName, commit: &Commit) -> bool {
    let Some(own) = pair.fresh_primary() else { return false };
    let is_same_log = pair.twin_record().is_some_and(|theirs| theirs.link == pair.record.link)
        && has_twins_fork(pair, name);
    let hardened =
        own.facts.copy(name).filter(|copy| !copy.suspended).and_then(|copy| copy.hardened);
    let is_known = commit.lsn != Lsn::default();
    is_same_log && is_known && hardened.is_some_and(|hardened| hardened > commit.lsn)
}

fn has_twins_fork(pair: &Pair<'_>, name: &DatabaseName) -> bool {
    let ours = pair.fresh_primary().and_then(|own| own.facts.position(name).fork);
    let theirs = pair.twin_heartbeat().and_then(|(_, heartbeat)| find(&heartbeat.positions, name));
    ours.is_some() && theirs.is_some_and(|theirs| theirs.fork == ours)
}

/// The next regular transition of this group's twin record, such as the next phase of a handover.
/// Called only if the other twin has no higher era.
pub fn next(pair: &Pair<'_>) -> Option<TwinRecord> {
    match pair.record.state {
        TwinState::Leading => leading(pair),
        TwinState::Offering | TwinState::Fencing => handing_over(pair),
        TwinState::TakingOver => finish_takeover(pair),
        TwinState::Superseded => superseded(pair),
        TwinState::SteppingDown => {
            let is_done = pair.fresh_primary().is_some()
                && (pair.has_role(Role::Secondary) || !pair.has_databases());
            if is_done { Some(pair.to(TwinState::Following)) } else { take_link(pair) }
        }
        TwinState::Following => take_link(pair).or_else(|| end_discard_permission(pair)),
        TwinState::Alone => None,
    }
}

fn leading(pair: &Pair<'_>) -> Option<TwinRecord> {
    let record = pair.record;
    let own = pair.fresh_primary()?;
    let wanted = pair.observation.twin_spec().map(|spec| spec.commit);
    if record.required {
        // Commit mode `Required` is turned off only while the follower is connected, because a
        // disconnected follower would still assume that it has every commit. Without a connection,
        // it takes a forced failover.
        if wanted != Some(CommitMode::Required) && pair.is_connected() {
            return Some(TwinRecord { required: false, ..record.clone() });
        }
    } else if wanted.is_none() {
        return is_released(pair.observation).then(|| pair.to(TwinState::Alone));
    } else if wanted == Some(CommitMode::Required) && pair.is_synchronized() && can_require(pair) {
        return Some(TwinRecord { required: true, ..record.clone() });
    }
    let (link, _) = pair.link()?;
    let twin = pair.twin_is(TwinState::Following);
    if pair.is_being_emptied()
        || twin.is_some_and(|heartbeat| heartbeat.diverged && heartbeat.link == Some(record.link))
    {
        return Some(record.with_new_link());
    }
    let is_full = !record.required && own.facts.log_filled_by(link).is_some();
    is_full.then(|| TwinRecord { freed_log: true, ..record.with_new_link() })
}

pub fn can_require(pair: &Pair<'_>) -> bool {
    pair.own().is_some_and(|own| {
        major(&own.facts.server.version)
            .is_some_and(|major| major >= MIN_VERSION_FOR_REQUIRED_COMMIT)
    })
}

/// Whether no instance has a distributed AG, login or certificate of the twin any more.
fn is_released(observation: &Observation) -> bool {
    observation.replicas.keys().all(|name| {
        let instance = observation.twin.instances.get(name).filter(|instance| instance.is_fresh);
        instance.is_some_and(|instance| !super::steps::knows_twin(instance))
    })
}

fn handing_over(pair: &Pair<'_>) -> Option<TwinRecord> {
    let record = pair.record;
    let change = pair.record.change.clone().unwrap_or_default();
    let is_wanted =
        pair.observation.twin.request.as_ref().is_some_and(|request| request.uid == change.request);
    let waits = handover_waits(pair);
    if !is_wanted || pair.has_lasted(HANDOVER_TIMEOUT) {
        let waited = format!(
            "timed out after {} s waiting {}",
            HANDOVER_TIMEOUT.as_secs(),
            waits.unwrap_or_default()
        );
        let note = if is_wanted { waited } else { "the Failover was withdrawn".into() };
        return Some(TwinRecord {
            change: Some(LeaderChange { note, ..change }),
            ..pair.to(TwinState::Leading)
        });
    }
    if waits.is_some() {
        return None;
    }
    let own = pair.fresh_primary()?;
    if record.state == TwinState::Offering {
        return Some(pair.to(TwinState::Fencing));
    }
    let commits = pair
        .databases()
        .map(|name| (name.clone(), own.commits.get(name).copied().unwrap_or_default()));
    let change = Some(LeaderChange { commits: commits.collect(), ..change });
    Some(TwinRecord { era: record.next_era(false), change, ..pair.to(TwinState::SteppingDown) })
}

/// What a handover is waiting for, as a phrase that completes the message "waiting ...". `None`:
/// the handover can proceed.
pub fn handover_waits(pair: &Pair<'_>) -> Option<String> {
    let record = pair.record;
    let twin = &record.twin;
    let Some(own) = pair.fresh_primary() else { return Some("for its own primary".into()) };
    let Some(heartbeat) = pair.twin_is(TwinState::Following) else {
        return Some(format!("for {twin} to respond"));
    };
    if record.state == TwinState::Offering {
        if objects::awaits_last_changes(pair, heartbeat) {
            return Some(format!("for the last changes of logins and jobs to reach {twin}"));
        }
        let is_ready = heartbeat.heard == record.serial && pair.is_synchronized();
        return (!is_ready).then(|| format!("for synchronous commit to {twin}"));
    }
    // Every data replica needs the logon trigger that keeps clients out. A replica without the
    // trigger would admit clients if it became the primary during the handover.
    let mut replicas =
        pair.observation.replicas.iter().filter(|(_, replica)| replica.mode.holds_data());
    let unfenced =
        replicas.find(|(_, replica)| replica.facts().is_none_or(|facts| facts.fence.is_none()));
    if pair.has_databases()
        && let Some((name, _)) = unfenced
    {
        return Some(format!("for the logon trigger on {name}"));
    }
    if !pair.is_quiesced() {
        return Some("for client sessions to end".into());
    }
    let barrier = record.change.as_ref().map(|change| &change.request);
    let has_all = |name| {
        heartbeat.barriers.get(name) == barrier
            && pair.link().is_some_and(|(link, _)| own.facts.is_in_sync(link, name))
    };
    pair.databases()
        .find(|name| !has_all(name))
        .map(|name| format!("for the last commit of {name} to reach {twin}"))
}

/// Ends a takeover by moving from state TakingOver to Leading, which admits clients. This group
/// must be the primary AG of the distributed AG, the commit mode must be set, and the databases
/// must be writable.
fn finish_takeover(pair: &Pair<'_>) -> Option<TwinRecord> {
    let record = pair.record;
    let own = pair.fresh_primary()?;
    let is_set =
        |(name, _)| pair.has_role(Role::Primary) && own.required.contains(name) == record.required;
    let is_writable =
        |name| own.facts.databases.get(name).is_some_and(|database| database.writable);
    // The last commit of each database as recorded before the promotion overrides the current one.
    // Later commits may be SQL Server's internal ones, which the old leader never had.
    let commits = |noted| own.commits.clone().into_iter().chain::<Commits>(noted).collect();
    let change = record
        .change
        .clone()
        .map(|change| LeaderChange { commits: commits(change.commits), ..change });
    // With commit mode `Required`, the databases become writable only once the other twin follows,
    // so the takeover does not wait for them to be writable.
    let is_open = record.required || pair.databases().all(is_writable);
    let diverged = change.as_ref().is_some_and(|change| change.diverged);
    let leading = TwinRecord { change, ..pair.to(TwinState::Leading) };
    (pair.link().is_none_or(is_set) && is_open)
        .then(|| if diverged { leading.with_new_link() } else { leading })
}

/// Lets a superseded leader step down and become a follower. A user must first create a `Failover`
/// in this cluster, so that a compromised twin cannot destroy this group's data. If this group has
/// commits that the new leader lacks, the `Failover` must allow their loss.
fn superseded(pair: &Pair<'_>) -> Option<TwinRecord> {
    let (theirs, heartbeat) = pair
        .twin_heartbeat()
        .filter(|(theirs, _)| theirs.state.takes_writes() && theirs.era == pair.record.era)?;
    let is_own = |name: &DatabaseName| pair.databases().any(|own| own == name);
    let proven = heartbeat.positions.iter().filter(|position| is_own(&position.database));
    let may_discard = pair.record.discards() && !awaits_backup(pair);
    let loses_nothing =
        pair.record.change.is_some() && lag::only_here(pair).is_some_and(|names| names.is_empty());
    let is_safe = pair.has_role(Role::Secondary) || may_discard || loses_nothing;
    // SQL Server's internal commits lose no client data, but still have to be discarded before the
    // group can follow.
    let has_own_commits = loses_nothing && pair.own().is_some_and(|own| !own.facts.logs.is_empty());
    let change = pair
        .record
        .change
        .clone()
        .map(|change| LeaderChange { discards: change.discards || has_own_commits, ..change });
    (pair.is_quiesced() && is_safe).then(|| TwinRecord {
        link: theirs.link,
        proven: proven.cloned().collect(),
        change,
        ..pair.to(TwinState::SteppingDown)
    })
}

/// Whether a former leader still waits for a log backup of its last commits before discarding them.
/// The wait times out if backups fail, because a user has already accepted the loss.
pub fn awaits_backup(pair: &Pair<'_>) -> bool {
    let (Some(backup), facts) = (&pair.observation.group.backups.backup, &pair.observation.backups)
    else {
        return false;
    };
    let limit = backup.policy.log_interval * 2 + HANDOVER_TIMEOUT;
    let last_commit = pair.record.since.saturating_add(SESSION_KILL_MARGIN.as_millis() as i64);
    let is_saved = |name| {
        let Some(BackupReport::Protection(report)) = facts.report(name) else { return false };
        report.to.is_some_and(|to| to.as_millisecond() >= last_commit)
    };
    !pair.databases().all(is_saved) && (facts.expected_for < limit || !pair.has_lasted(limit))
}

/// Clears a user's permission to discard unreplicated commits once every database follows the new
/// leader. The permission covers one loss of data, not later ones.
fn end_discard_permission(pair: &Pair<'_>) -> Option<TwinRecord> {
    let own = pair.fresh_primary()?;
    let change = pair.record.change.clone().filter(|change| change.discards)?;
    let follows = |name| own.facts.copy(name).is_some_and(|copy| copy.follows());
    let is_over = pair.heartbeat_if(TwinState::takes_writes).is_some()
        && pair.is_connected()
        && pair.databases().all(follows);
    // A diverged database may briefly appear to follow the leader. So its recovery fork must match
    // the leader's, or a timeout must pass.
    let is_new = pair.has_databases() && pair.databases().all(|name| has_twins_fork(pair, name));
    (is_over && (is_new || pair.has_lasted(HANDOVER_TIMEOUT))).then(|| TwinRecord {
        change: Some(LeaderChange { discards: false, ..change }),
        ..pair.record.clone()
    })
}
