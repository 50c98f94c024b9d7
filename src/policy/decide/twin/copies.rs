//! Where a follower gets its copies from. If its `spec.restoreFrom` names the leader, a Job
//! restores that group's backups on the primary without recovery, and the copies then join the link
//! (SQL Server docs, "Configure an Always On distributed availability group": manual seeding).
//! Otherwise automatic seeding sends them over the link.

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
        DatabaseName,
        backup::{BackupReport, JobOutcome, Restore, RestorePhase, Source},
        backup_spec::JobKind,
        twin::TwinState,
    },
};
use std::time::Duration;

/// Restored copies try to join for this long after the Job has ended. If they cannot, the leader
/// has backed up more log meanwhile, and the Job runs again.
const JOINS: Duration = Duration::from_secs(30);

/// A copy that cannot follow is re-created when it has made no progress for this long.
const STUCK: Duration = Duration::from_secs(600);

/// Whether this group follows, and makes its copies from the backups of its leader.
pub fn from_backups(observation: &Observation) -> bool {
    let both = super::record(observation).zip(observation.restore_from());
    both.is_some_and(|(record, from)| {
        record.state == TwinState::Following && from.group == record.twin
    })
}

/// Whether the Job has begun this copy, and it has not joined yet. One that an earlier link has
/// refused does not count.
fn is_restored(pair: &Pair<'_>, name: &DatabaseName) -> bool {
    let phase = pair.observation.backups.report(name).and_then(BackupReport::restore_phase);
    let is_due = [Some(RestorePhase::Running), Some(RestorePhase::AwaitsLink(pair.record.link))]
        .contains(&phase);
    from_backups(pair.observation)
        && is_due
        && pair.own().is_some_and(|own| outside(own).any(|there| there == name))
}

/// Whether a Job has made this copy on the primary, for any link.
pub fn is_from_backups(pair: &Pair<'_>, instance: &OwnInstance, name: &DatabaseName) -> bool {
    let is_marked = pair.observation.backups.report(name).is_some_and(BackupReport::marks_copy);
    is_marked && instance.facts.leads() && outside(instance).any(|there| there == name)
}

/// Copies that are RESTORING and in no group.
pub fn outside(instance: &OwnInstance) -> impl Iterator<Item = &DatabaseName> {
    let all = instance.facts.databases.iter();
    all.filter(|(_, database)| database.group.is_none() && database.state == "RESTORING")
        .map(|(name, _)| name)
}

/// The copies on an instance of a follower without a link that have to go: those of its group on
/// the primary, and what is left of them.
pub fn in_the_way<'a>(
    pair: &Pair<'_>,
    leader: &Heartbeat,
    instance: &'a OwnInstance,
) -> Vec<&'a DatabaseName> {
    let observation = pair.observation;
    let is_primary = instance.facts.leads();
    // The Job starts when nothing is in the way, so whatever appears while it exists is its own.
    let may_run = !matches!(observation.backups.jobs.get(&JobKind::Restore), Some(None));
    // If the leader has dropped the link only to free its log, the copies lack nothing but that
    // log.
    let theirs = observation.twin.reading.as_ref().and_then(|reading| reading.row.record.as_ref());
    let goes_on = theirs.is_some_and(|theirs| theirs.freed_log && theirs.link == pair.record.link);
    let is_kept = |name| {
        is_primary && from_backups(observation) && (may_run || goes_on || is_restored(pair, name))
    };
    let is_given_up = pair.record.discards() || role::permissions(observation).is_disposable;
    let is_copy = |name: &DatabaseName| {
        leader.commits.contains_key(name)
            || is_given_up && observation.known_databases.contains(name)
    };
    let joined = instance
        .facts
        .databases
        .iter()
        .filter(|(_, database)| is_primary && database.group.is_some());
    joined
        .map(|(name, _)| name)
        .chain(outside(instance).filter(|name| is_copy(name) && !is_kept(name)))
        .collect()
}

/// Whether no instance has a link to the twin, or a copy that has to go.
fn is_clear(pair: &Pair<'_>, leader: &Heartbeat) -> bool {
    let mut instances = pair.observation.twin.instances.values();
    pair.links().next().is_none()
        && !pair.has_databases()
        && instances.all(|it| in_the_way(pair, leader, it).is_empty())
}

/// What the Job has to restore. The outer `None`: that is not known now, and a Job that runs goes
/// on.
pub fn to_restore(observation: &Observation) -> Option<Option<Restore>> {
    let pair = Pair::observed(observation)?;
    let leader = pair.own().and(observation.twin.reading.as_ref())?.heartbeat.as_ref()?;
    // Once there is a link, a database that the leader adds is seeded over it.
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
        link: Some(pair.record.link),
        on_all_replicas: false,
    }))
}

/// Whether the Job has just ended well, so that the copies are as far as the leader's backups.
fn are_in_sync(pair: &Pair<'_>) -> bool {
    let job = pair.observation.backups.jobs.get(&JobKind::Restore).and_then(Option::as_ref);
    job.is_some_and(|job| {
        matches!(job.state, JobState::Ended(JobOutcome::Done(_))) && job.lasting < JOINS
    })
}

/// Whether the follower may join the link. Databases that it has not restored by then cross the
/// link whole.
pub fn may_link(pair: &Pair<'_>, leader: &Heartbeat) -> bool {
    let has_all = || are_in_sync(pair) && leader.commits.keys().all(|name| is_restored(pair, name));
    is_clear(pair, leader)
        && (!from_backups(pair.observation) || leader.commits.is_empty() || has_all())
}

/// The restored copies that join the link now.
pub fn joining<'a>(pair: &Pair<'a>) -> Vec<&'a DatabaseName> {
    let own = pair.fresh().filter(|_| pair.is_connected() && are_in_sync(pair));
    own.into_iter().flat_map(outside).filter(|name| is_restored(pair, name)).collect()
}

/// Copies of the leader's databases that are in no group, and keep these from being seeded over the
/// present link.
fn blocks_seeding<'a>(pair: &Pair<'a>) -> Vec<&'a DatabaseName> {
    let (Some(own), Some((link, _))) = (pair.own(), pair.link()) else { return vec![] };
    let is_refused = |name: &&DatabaseName| {
        let mut seedings = own.facts.seedings.iter().filter(|it| it.group.as_ref() == Some(link));
        let last = seedings.rfind(|it| it.database.as_ref().is_none_or(|of| of == *name));
        last.is_some_and(|it| it.found_copy)
    };
    outside(own).filter(|name| is_of_leader(pair, name)).filter(is_refused).collect()
}

fn is_of_leader(pair: &Pair<'_>, name: &DatabaseName) -> bool {
    let heartbeat =
        pair.observation.twin.reading.as_ref().and_then(|reading| reading.heartbeat.as_ref());
    heartbeat.map_or(pair.observation.known_databases.contains(name), |heartbeat| {
        heartbeat.commits.contains_key(name)
    })
}

/// The leader's databases that the primary has outside its group, in this state. A disaster may
/// leave nothing else.
pub fn not_joined<'a>(pair: &Pair<'a>, state: &str) -> Vec<&'a DatabaseName> {
    let all = pair.own().into_iter().flat_map(|own| &own.facts.databases);
    let is_wanted = |name| {
        is_of_leader(pair, name)
            || from_backups(pair.observation) && pair.observation.backups.reports.contains_key(name)
    };
    all.filter(|(name, it)| it.group.is_none() && it.state == state && is_wanted(name))
        .map(|(name, _)| name)
        .collect()
}

/// The copies of a follower that undo their own commits, or have not joined, although the link is
/// connected. The text changes when they make progress. `None`: there are none.
pub fn waiting(observation: &Observation) -> Option<String> {
    let pair = Pair::observed(observation)?;
    let own = pair.own().filter(|_| pair.is_following() && pair.is_connected())?;
    let copies = own.facts.databases.values().filter_map(|database| database.own.as_ref());
    let reverting: Vec<_> = copies
        .filter(|copy| copy.state == "REVERTING")
        .map(|it| (it.hardened, it.redo_queue))
        .collect();
    let outside = blocks_seeding(&pair);
    (!reverting.is_empty() || !outside.is_empty())
        .then(|| format!("{} {reverting:?} {outside:?}", pair.record.link))
}

/// A sentence about copies that have made no progress for a while.
pub fn stuck_in_words(pair: &Pair<'_>) -> Option<String> {
    let since = pair
        .observation
        .twin
        .waiting_since
        .filter(|since| pair.observation.since(*since) >= JOINS)?;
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
        utc(since + STUCK.as_secs() as i64)
    ))
}

/// Whether only a new link, with new copies, helps.
pub fn is_stuck(pair: &Pair<'_>) -> bool {
    pair.observation.twin.waiting_since.is_some_and(|since| pair.observation.since(since) >= STUCK)
}
