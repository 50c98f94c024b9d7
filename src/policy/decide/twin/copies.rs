//! How a follower twin gets its copies of the databases. If its `spec.restoreFrom` names the
//! leader, a Job restores the leader's backups on the follower's primary WITH NORECOVERY (SQL
//! Server docs, "Configure an Always On distributed availability group": manual seeding). Otherwise
//! automatic seeding sends the databases over the distributed AG.
//!
//! Old copies are dropped first ([`to_drop`]), because they block both seeding and a restore. The
//! Job runs next ([`to_restore`]). The follower joins the distributed AG only after the Job
//! ([`may_link`]), or automatic seeding would send the databases in full. Last, the restored copies
//! join ([`joining`]). That has to happen soon after the Job, because SQL Server refuses a copy
//! that lacks the leader's newest log backup.

use super::pair::Pair;
use crate::{
    decide::{
        Observation,
        diagnose::utc,
        observation::{
            JobState,
            twin::{Heartbeat, OwnInstance},
        },
        role,
    },
    model::{
        DatabaseName, Message,
        backup::{BackupReport, JobOutcome, Restore, RestorePhase, Source},
        backup_spec::JobKind,
        status::ServerActivity,
        twin::TwinState,
    },
};
use std::time::Duration;

/// For this long after the restore Job ends, the follower tries to join the restored databases to
/// the distributed AG. If that fails, the leader has taken a newer log backup, and the Job runs
/// again.
const COPY_JOIN_WINDOW: Duration = Duration::from_secs(30);

/// A follower's database copy that cannot replicate is dropped and re-created after this long
/// without progress.
const STUCK_COPY_TIMEOUT: Duration = Duration::from_secs(600);

/// Whether this group is a follower that restores its copies from the leader's backups.
pub fn from_backups(observation: &Observation) -> bool {
    let both = super::record(observation).zip(observation.restore_from());
    both.is_some_and(|(record, from)| {
        record.state == TwinState::Following && from.group == record.twin
    })
}

/// Whether the restore Job is restoring or has restored this database on the follower's primary,
/// and the database has not joined the group yet. A restore for an earlier distributed AG does not
/// count.
fn is_restored(pair: &Pair<'_>, name: &DatabaseName) -> bool {
    let phase = pair.observation.backups.report(name).and_then(BackupReport::restore_phase);
    let is_due = [Some(RestorePhase::Running), Some(RestorePhase::AwaitsLink(pair.record.link))]
        .contains(&phase);
    from_backups(pair.observation)
        && is_due
        && pair.own().is_some_and(|own| restoring_unjoined(own).any(|there| there == name))
}

/// Whether `instance` is the primary, and has this database as a RESTORING copy that a restore Job
/// created and that is not in the group. The Job may have run for an earlier distributed AG.
pub fn is_from_backups(pair: &Pair<'_>, instance: &OwnInstance, name: &DatabaseName) -> bool {
    let is_marked = pair.observation.backups.report(name).is_some_and(BackupReport::marks_copy);
    is_marked && instance.facts.leads() && restoring_unjoined(instance).any(|there| there == name)
}

/// The databases on an instance that are RESTORING and in no availability group.
pub fn restoring_unjoined(instance: &OwnInstance) -> impl Iterator<Item = &DatabaseName> {
    let all = instance.facts.databases.iter();
    all.filter(|(_, database)| database.group.is_none() && database.state == "RESTORING")
        .map(|(name, _)| name)
}

/// The databases on an instance that are in an availability group.
pub fn joined(instance: &OwnInstance) -> impl Iterator<Item = &DatabaseName> {
    let all = instance.facts.databases.iter();
    all.filter(|(_, database)| database.group.is_some()).map(|(name, _)| name)
}

/// The copies that a follower's instance has to drop before the follower joins a new distributed
/// AG: on the primary the databases in the group, and on any instance their RESTORING leftovers.
pub fn to_drop<'a>(
    pair: &Pair<'_>,
    leader: &Heartbeat,
    instance: &'a OwnInstance,
) -> Vec<&'a DatabaseName> {
    let observation = pair.observation;
    let is_primary = instance.facts.leads();
    // The restore Job starts only after all old copies are dropped. So while that Job may exist,
    // any RESTORING database on the primary was created by it, and is kept.
    let job_may_exist = !matches!(observation.backups.jobs.get(&JobKind::Restore), Some(None));
    // If the leader dropped the distributed AG only so that it could truncate its log, the
    // follower's copies are still valid, and can catch up from log backups.
    let theirs = observation.twin.reading.as_ref().and_then(|reading| reading.row.record.as_ref());
    let can_catch_up =
        theirs.is_some_and(|theirs| theirs.freed_log && theirs.link == pair.record.link);
    let is_kept = |name| {
        is_primary
            && from_backups(observation)
            && (job_may_exist || can_catch_up || is_restored(pair, name))
    };
    let may_discard = pair.record.discards() || role::permissions(observation).is_disposable;
    let is_copy = |name: &DatabaseName| {
        leader.commits.contains_key(name)
            || may_discard && observation.known_databases.contains(name)
    };
    let leftovers = restoring_unjoined(instance).filter(|name| is_copy(name) && !is_kept(name));
    joined(instance).filter(|_| is_primary).chain(leftovers).collect()
}

/// Whether a follower is ready for new copies: its primary has no distributed AG with the twin and
/// no database in the group, and no instance has an old copy left to drop.
fn is_clear(pair: &Pair<'_>, leader: &Heartbeat) -> bool {
    let mut instances = pair.observation.twin.instances.values();
    pair.links().next().is_none()
        && !pair.has_databases()
        && instances.all(|instance| to_drop(pair, leader, instance).is_empty())
}

/// The databases that a follower's restore Job has to restore from the leader's backups.
/// `Some(None)`: no Job is needed. `None`: unknown in this reconcile, so a running Job is left
/// alone.
pub fn to_restore(observation: &Observation) -> Option<Option<Restore>> {
    let pair = Pair::observed(observation)?;
    let leader = pair.own().and(observation.twin.reading.as_ref())?.heartbeat.as_ref()?;
    // Once the distributed AG exists, a database that the leader adds is seeded instead of
    // restored.
    let has_joined = |name: &DatabaseName| pair.databases().any(|joined| joined == name);
    let names = leader
        .commits
        .keys()
        .filter(|name| pair.link().is_none() || is_restored(&pair, name) || has_joined(name));
    let is_wanted = names.clone().any(|name| !has_joined(name))
        && (pair.link().is_some() || is_clear(&pair, leader));
    let line = observation.restore_from().and_then(|from| from.line.as_ref());
    let source = |name| Source {
        era: u32::try_from(pair.record.era).ok(),
        line: line.cloned(),
        ..Source::latest(name)
    };
    let databases = names.map(|name| (name.clone(), vec![source(name)])).collect();
    Some(is_wanted.then(|| Restore {
        group: pair.record.twin.clone(),
        databases,
        or_create: false,
        abandoned_line: None,
        whole: None,
        link: Some(pair.record.link),
        on_all_replicas: false,
    }))
}

/// Says that an empty follower has no room for the leader's databases.
pub fn lack_room(pair: &Pair<'_>) -> Option<Message> {
    let bytes = pair.twin_is(TwinState::Leading)?.data_bytes?;
    let why = pair.own()?.facts.lacks_room_for(bytes)?;
    Some(Message::with_remedy(why, "raise spec.storage.size"))
}

/// Whether the restore Job has just succeeded, so that the copies probably have the leader's newest
/// log backup.
fn is_restore_recent(pair: &Pair<'_>) -> bool {
    let job = pair.observation.backups.jobs.get(&JobKind::Restore).and_then(Option::as_ref);
    job.is_some_and(|job| {
        matches!(job.state, JobState::Ended(JobOutcome::Done(_))) && job.lasting < COPY_JOIN_WINDOW
    })
}

/// Whether the follower may join the distributed AG. Databases that are not restored by then are
/// sent in full by automatic seeding.
pub fn may_link(pair: &Pair<'_>, leader: &Heartbeat) -> bool {
    let has_all =
        || is_restore_recent(pair) && leader.commits.keys().all(|name| is_restored(pair, name));
    is_clear(pair, leader)
        && (!from_backups(pair.observation) || leader.commits.is_empty() || has_all())
}

/// The databases that were restored from the leader's backups, and are ready to join the
/// distributed AG now.
pub fn joining<'a>(pair: &Pair<'a>) -> Vec<&'a DatabaseName> {
    if !pair.is_connected() || !is_restore_recent(pair) {
        return vec![];
    }
    let Some(own) = pair.fresh_primary() else { return vec![] };
    restoring_unjoined(own).filter(|name| is_restored(pair, name)).collect()
}

/// The RESTORING databases on the follower's primary that made automatic seeding fail, because a
/// database of that name already existed.
fn blocks_seeding<'a>(pair: &Pair<'a>) -> Vec<&'a DatabaseName> {
    let (Some(own), Some((link, _))) = (pair.own(), pair.link()) else { return vec![] };
    let is_refused = |name: &&DatabaseName| {
        let mut seedings =
            own.facts.seedings.iter().filter(|seeding| seeding.group.as_ref() == Some(link));
        let last = seedings.rfind(|seeding| seeding.database.as_ref().is_none_or(|of| of == *name));
        last.is_some_and(|seeding| seeding.found_copy)
    };
    restoring_unjoined(own).filter(|name| is_of_leader(pair, name)).filter(is_refused).collect()
}

fn is_of_leader(pair: &Pair<'_>, name: &DatabaseName) -> bool {
    match pair.observation.twin.last_heartbeat() {
        Some(heartbeat) => heartbeat.commits.contains_key(name),
        None => pair.observation.known_databases.contains(name),
    }
}

/// The leader's databases that exist on the follower's primary in `state`, such as RESTORING, but
/// are not in the group. After the leader is lost, these may be the only remaining copies.
pub fn not_joined<'a>(pair: &Pair<'a>, state: &str) -> Vec<&'a DatabaseName> {
    let all = pair.own().into_iter().flat_map(|own| &own.facts.databases);
    let is_wanted = |name| {
        is_of_leader(pair, name)
            || from_backups(pair.observation) && pair.observation.backups.reports.contains_key(name)
    };
    all.filter(|(name, copy)| copy.group.is_none() && copy.state == state && is_wanted(name))
        .map(|(name, _)| name)
        .collect()
}

/// A fingerprint of the follower's copies that are stuck in REVERTING or block seeding while the
/// distributed AG is connected. It changes when a copy makes progress, which restarts the timeout.
/// `None`: no copy is stuck.
pub fn waiting(observation: &Observation) -> Option<String> {
    let pair = Pair::observed(observation)?;
    if !pair.is_following() || !pair.is_connected() {
        return None;
    }
    let own = pair.own()?;
    let copies = own.facts.databases.values().filter_map(|database| database.own.as_ref());
    let reverting: Vec<_> = copies
        .filter(|copy| copy.state == "REVERTING")
        .map(|copy| (copy.hardened, copy.redo_queue))
        .collect();
    let undo = observation.progress.running.iter();
    let undo = undo.filter(|work| work.subject.activity == ServerActivity::Reverting);
    let undo: Vec<_> = undo.map(|work| work.remaining_bytes).collect();
    let outside = blocks_seeding(&pair);
    (!reverting.is_empty() || !outside.is_empty())
        .then(|| format!("{} {reverting:?} {undo:?} {outside:?}", pair.record.link))
}

/// The status message for a follower whose database copies have made no progress for
/// [`COPY_JOIN_WINDOW`].
pub fn stuck_message(pair: &Pair<'_>) -> Option<String> {
    let since = waiting_since(pair, COPY_JOIN_WINDOW)?;
    let what = match blocks_seeding(pair).first() {
        Some(name) => {
            format!(
                "the local copy of {name} cannot join the distributed AG (see the SQL Server \
                 error log)"
            )
        }
        None => "a copy is stuck in REVERTING".into(),
    };
    Some(format!(
        "{what}; if this persists, all copies are re-created at {}",
        utc(since + STUCK_COPY_TIMEOUT.as_secs() as i64)
    ))
}

/// Whether a follower's database copies have made no progress for so long that they should be
/// re-created, together with the distributed AG.
pub fn is_stuck(pair: &Pair<'_>) -> bool {
    waiting_since(pair, STUCK_COPY_TIMEOUT).is_some()
}

/// Since when the copies have made no progress, if that is at least `time` ago.
fn waiting_since(pair: &Pair<'_>, time: Duration) -> Option<i64> {
    pair.observation.twin.waiting_since.filter(|since| pair.observation.since(*since) >= time)
}
