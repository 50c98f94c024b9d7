//! How the record changes without a request: by what the twin reports, and by what the own
//! instances show.

use super::{
    lag, objects,
    pair::{self, Pair},
    superseded::take_link,
};
use crate::{
    decide::{Observation, diagnose::View, growth, twin},
    model::{
        DatabaseName, Lsn, Role,
        backup::BackupReport,
        position::find,
        twin::{Commit, CommitMode, Commits, LeaderChange, TwinRecord, TwinState},
        version::major,
    },
};
use std::time::Duration;

/// A hand-over is given up if one of its two first states lasts this long.
pub const HAND_OVER: Duration = Duration::from_secs(60);
/// A superseded leader has ended the sessions of its writers after this time.
const SHUTS_OUT: Duration = Duration::from_secs(10);
/// The leader drops the link when the log that it holds for the twin has filled its volume to this
/// percentage.
pub const LOG_LIMIT: i64 = 70;
/// The same while the volume can grow, which it tries first.
const LIMIT_WHILE_GROWING: i64 = 90;
/// SQL Server 2022 is the first in which a link can demand the other side for every commit.
pub const WITH_REQUIRED: u32 = 16;

/// A newer record than that of the object, which was restored from a backup. It counts if the
/// primary or a majority of the voters has stored it.
pub fn stored<'a>(view: &View<'a>) -> Option<&'a TwinRecord> {
    let of = |name| view.facts(name)?.stored.settled.as_ref()?.twin.as_deref();
    let voters = &view.record.voters;
    let serial = view.record.twin.as_ref().map_or(0, |record| record.serial);
    let counts = |record: &&TwinRecord| {
        let agreeing = voters.iter().filter(|name| of(name) == Some(*record)).count();
        of(view.record.primary()) == Some(*record) || agreeing * 2 > voters.len()
    };
    voters
        .iter()
        .filter_map(of)
        .filter(|record| record.serial > serial)
        .filter(counts)
        .max_by_key(|it| it.serial)
}

/// The first record, when the group reads its twin for the first time. If the twin has a record
/// already, this group is the newer one and follows, whatever its spec says.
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

/// The record after the twin has reported a higher era. The higher era always wins.
pub fn heard(pair: &Pair<'_>) -> Option<TwinRecord> {
    let ours = pair.record;
    let theirs = pair.theirs()?;
    let era = Some(theirs.era).filter(|era| *era > ours.era && ours.state != TwinState::Alone)?;
    match (theirs.state.leads(), ours.state.leads()) {
        (true, true) => Some(TwinRecord { era, change: None, ..pair.to(TwinState::Superseded) }),
        (true, false) => Some(TwinRecord { era, ..ours.clone() }),
        // The twin has given up a leadership that this group has taken by force.
        (false, true) => Some(TwinRecord { era, led: era, ..ours.clone() }),
        (false, false) => given(pair, theirs),
    }
}

/// Takes an era that the twin has handed over. The barrier proves that everything before it is
/// here. A copy that has restarted may not show it while no group leads, so its log counts too.
fn given(pair: &Pair<'_>, theirs: &TwinRecord) -> Option<TwinRecord> {
    let own = pair.fresh()?;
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

/// Whether the primary has the twin's log on disk beyond this commit.
fn has_hardened(pair: &Pair<'_>, name: &DatabaseName, commit: &Commit) -> bool {
    let Some(own) = pair.fresh() else { return false };
    let is_same_log = pair.theirs().is_some_and(|theirs| theirs.link == pair.record.link)
        && has_twins_fork(pair, name);
    let hardened = own.facts.copy(name).filter(|copy| !copy.suspended).and_then(|it| it.hardened);
    let is_known = commit.lsn != Lsn::default();
    is_same_log && is_known && hardened.is_some_and(|hardened| hardened > commit.lsn)
}

fn has_twins_fork(pair: &Pair<'_>, name: &DatabaseName) -> bool {
    let ours = pair.fresh().and_then(|own| own.facts.position(name).fork);
    let theirs = pair.attended().and_then(|(_, heartbeat)| find(&heartbeat.positions, name));
    ours.is_some() && theirs.is_some_and(|theirs| theirs.fork == ours)
}

/// The next record of a group whose twin has no higher era.
pub fn next(pair: &Pair<'_>) -> Option<TwinRecord> {
    match pair.record.state {
        TwinState::Leading => leading(pair),
        TwinState::Offering | TwinState::Fencing => handing_over(pair),
        TwinState::TakingOver => taken_over(pair),
        TwinState::Superseded => superseded(pair),
        TwinState::SteppingDown => {
            let is_done =
                pair.fresh().is_some() && (pair.has_role(Role::Secondary) || !pair.has_databases());
            if is_done { Some(pair.to(TwinState::Following)) } else { take_link(pair) }
        }
        TwinState::Following => take_link(pair).or_else(|| consent_ends(pair)),
        TwinState::Alone => None,
    }
}

fn leading(pair: &Pair<'_>) -> Option<TwinRecord> {
    let record = pair.record;
    let own = pair.fresh()?;
    let wanted = pair.observation.twin_spec().map(|spec| spec.commit);
    if record.required {
        // Only a forced change ends this while the twin is away, because the twin relies on it.
        if wanted != Some(CommitMode::Required) && pair.is_connected() {
            return Some(TwinRecord { required: false, ..record.clone() });
        }
    } else if wanted.is_none() {
        return is_released(pair.observation).then(|| pair.to(TwinState::Alone));
    } else if wanted == Some(CommitMode::Required) && pair.is_synchronized() && can_require(pair) {
        return Some(TwinRecord { required: true, ..record.clone() });
    }
    let (_, link) = pair.link()?;
    let twin = pair.twin_is(TwinState::Following);
    if pair.is_emptied()
        || twin.is_some_and(|heartbeat| heartbeat.diverged && heartbeat.link == Some(record.link))
    {
        return Some(record.with_new_link());
    }
    let receives =
        |name| pair.is_connected() && link.databases.get(name).is_some_and(|copy| !copy.suspended);
    let limit =
        if growth::logs_can_grow(pair.observation) { LIMIT_WHILE_GROWING } else { LOG_LIMIT };
    let is_full = own.held.iter().any(|(name, held)| held.percent >= limit && !receives(name));
    // A link that was made a moment ago has not had the time to connect.
    let unlinked = pair.observation.twin.unlinked_since.map(|since| pair.observation.since(since));
    let is_hopeless =
        unlinked.is_none_or(|time| time >= HAND_OVER) && !record.required && !is_copying(pair);
    (is_full && is_hopeless).then(|| TwinRecord { freed_log: true, ..record.with_new_link() })
}

fn is_copying(pair: &Pair<'_>) -> bool {
    pair.own().is_some_and(|own| pair.databases().any(|name| own.facts.sent(name).is_some()))
}

pub fn can_require(pair: &Pair<'_>) -> bool {
    pair.own().is_some_and(|own| {
        major(&own.facts.server.version).is_some_and(|major| major >= WITH_REQUIRED)
    })
}

/// Whether every instance has forgotten the twin.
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
    let waits = hand_over_waits(pair);
    if !is_wanted || pair.has_lasted(HAND_OVER) {
        let waited = format!(
            "timed out after {} s waiting {}",
            HAND_OVER.as_secs(),
            waits.unwrap_or_default()
        );
        let note = if is_wanted { waited } else { "the Failover was withdrawn".into() };
        return Some(TwinRecord {
            change: Some(LeaderChange { note, ..change }),
            ..pair.to(TwinState::Leading)
        });
    }
    let own = pair.fresh().filter(|_| waits.is_none())?;
    if record.state == TwinState::Offering {
        return Some(pair.to(TwinState::Fencing));
    }
    let commits = pair
        .databases()
        .map(|name| (name.clone(), own.commits.get(name).copied().unwrap_or_default()));
    let change = Some(LeaderChange { commits: commits.collect(), ..change });
    Some(TwinRecord { era: record.next_era(false), change, ..pair.to(TwinState::SteppingDown) })
}

/// What a hand-over waits for, as the end of a sentence. `None`: it can go on.
pub fn hand_over_waits(pair: &Pair<'_>) -> Option<String> {
    let record = pair.record;
    let twin = &record.twin;
    let Some(own) = pair.fresh() else { return Some("for its own primary".into()) };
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
    // A replica without the trigger would take writers after a failover.
    let mut replicas =
        pair.observation.replicas.iter().filter(|(_, replica)| replica.mode.holds_data());
    let unfenced =
        replicas.find(|(_, replica)| replica.facts().is_none_or(|facts| facts.fence.is_none()));
    if let Some((name, _)) = unfenced.filter(|_| pair.has_databases()) {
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

/// Clients are let in when the databases can be written, and the link demands what it should.
fn taken_over(pair: &Pair<'_>) -> Option<TwinRecord> {
    let record = pair.record;
    let own = pair.fresh()?;
    let is_set =
        |(name, _)| pair.has_role(Role::Primary) && own.required.contains(name) == record.required;
    let is_writable =
        |name| own.facts.databases.get(name).is_some_and(|database| database.writable);
    // Commits that were noted before the promotion stay. Later ones may be SQL Server's own, which
    // the twin never had.
    let commits = |noted| own.commits.clone().into_iter().chain::<Commits>(noted).collect();
    let change = record
        .change
        .clone()
        .map(|change| LeaderChange { commits: commits(change.commits), ..change });
    // With `Required` the databases open only when the twin follows.
    let is_open = record.required || pair.databases().all(is_writable);
    let diverged = change.as_ref().is_some_and(|change| change.diverged);
    let leading = TwinRecord { change, ..pair.to(TwinState::Leading) };
    (pair.link().is_none_or(is_set) && is_open)
        .then(|| if diverged { leading.with_new_link() } else { leading })
}

/// A former leader follows only after a `Failover` here, because a twin that lies must not be able
/// to destroy its data. If it has commits that the twin lacks, that request has to allow their
/// loss.
fn superseded(pair: &Pair<'_>) -> Option<TwinRecord> {
    let (theirs, heartbeat) = pair
        .attended()
        .filter(|(theirs, _)| theirs.state.takes_writes() && theirs.era == pair.record.era)?;
    let proven = heartbeat
        .positions
        .iter()
        .filter(|it| pair.databases().any(|name| *name == it.database))
        .cloned()
        .collect();
    let may = pair.record.discards() && !awaits_backup(pair);
    let loses_nothing =
        pair.record.change.is_some() && lag::only_here(pair).is_some_and(|names| names.is_empty());
    let is_safe = pair.has_role(Role::Secondary) || may || loses_nothing;
    // SQL Server's own commits have to be discarded like any others.
    let has_own_commits = loses_nothing && pair.own().is_some_and(|own| !own.facts.logs.is_empty());
    let change = pair
        .record
        .change
        .clone()
        .map(|it| LeaderChange { discards: it.discards || has_own_commits, ..it });
    (pair.is_quiesced() && is_safe).then(|| TwinRecord {
        link: theirs.link,
        proven,
        change,
        ..pair.to(TwinState::SteppingDown)
    })
}

/// Whether the backups of a former leader still lack its last commits. If they fail, it does not
/// wait for ever: a user has allowed it to discard those.
pub fn awaits_backup(pair: &Pair<'_>) -> bool {
    let (Some(backup), facts) = (&pair.observation.group.backups.backup, &pair.observation.backups)
    else {
        return false;
    };
    let limit = backup.policy.log_interval * 2 + HAND_OVER;
    let last_commit = pair.record.since.saturating_add(SHUTS_OUT.as_millis() as i64);
    let is_saved = |name| {
        let report = facts.report(name);
        matches!(report, Some(BackupReport::Protection(it)) if it.to.is_some_and(|to| to.as_millisecond() >= last_commit))
    };
    !pair.databases().all(is_saved) && (facts.expected_for < limit || !pair.has_lasted(limit))
}

/// A user allows one loss, not all later ones. It has happened when every copy follows.
fn consent_ends(pair: &Pair<'_>) -> Option<TwinRecord> {
    let own = pair.fresh()?;
    let change = pair.record.change.clone().filter(|change| change.discards)?;
    let follows = |name| own.facts.copy(name).is_some_and(|copy| copy.follows());
    let is_over = pair.agrees(TwinState::takes_writes).is_some()
        && pair.is_connected()
        && pair.databases().all(follows);
    // A copy of another fork may seem to follow for a moment.
    let is_new = pair.has_databases() && pair.databases().all(|name| has_twins_fork(pair, name));
    (is_over && (is_new || pair.has_lasted(HAND_OVER))).then(|| TwinRecord {
        change: Some(LeaderChange { discards: false, ..change }),
        ..pair.record.clone()
    })
}
