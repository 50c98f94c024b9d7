//! Where a follower gets its copies from. If its `spec.restoreFrom` names the leader, a Job restores that group's backups on
//! the primary without recovery, and the copies then join the link (SQL Server docs, "Configure an Always On distributed
//! availability group": manual seeding). Otherwise automatic seeding sends them over the link.

use super::{
    facts::{Instance, News},
    pair::Pair,
};
use crate::{
    decide::{Observation, diagnose::View, observation::JobState},
    model::{
        DatabaseName,
        backup::{Outcome, RESTORED, Report, Restore, Source},
        protection::JobKind,
        twin::State,
    },
};
use std::time::Duration;

/// Restored copies try to join for this long after the Job has ended. If they cannot, the leader has backed up more log
/// meanwhile, and the Job runs again.
const JOINS: Duration = Duration::from_secs(30);

/// Whether this group follows, and makes its copies from the backups of its leader.
pub fn from_backups(seen: &Observation) -> bool {
    let both = super::pair::record(seen).zip(seen.group.protection.restore_from.as_ref());
    both.is_some_and(|(record, from)| record.state == State::Following && from.group == record.twin)
}

/// Whether the Job has begun this copy, and it has not joined yet.
fn is_restored(pair: &Pair<'_>, name: &DatabaseName) -> bool {
    let report = pair.seen.protection.reports.get(name).map(|row| &row.report);
    let is_there = pair.own().is_some_and(|own| outside(own).any(|there| there == name));
    from_backups(pair.seen)
        && is_there
        && matches!(report, Some(Report::Restoring { progress, .. }) if progress != RESTORED)
}

/// Copies that are RESTORING and in no group.
fn outside(instance: &Instance) -> impl Iterator<Item = &DatabaseName> {
    let all = instance.facts.databases.iter();
    all.filter(|(_, database)| database.group.is_none() && database.state == "RESTORING").map(|(name, _)| name)
}

/// The copies on an instance of a follower without a link that have to go: those of its group on the primary, and what is
/// left of them.
pub fn in_the_way<'a>(pair: &Pair<'_>, leader: &News, instance: &'a Instance) -> Vec<&'a DatabaseName> {
    let (seen, is_primary) = (pair.seen, instance.facts.leads());
    // The Job starts when nothing is in the way, so whatever appears while it exists is its own.
    let may_run =
        !matches!(seen.protection.jobs.get(&JobKind::Restore), Some(None)) || !seen.protection.silence.is_empty();
    let is_kept = |name| is_primary && (from_backups(seen) && may_run || is_restored(pair, name));
    let is_copy = |name: &DatabaseName| leader.commits.contains_key(name) || seen.known_databases.contains(name);
    let joined = instance.facts.databases.iter().filter(|(_, database)| is_primary && database.group.is_some());
    joined.map(|(name, _)| name).chain(outside(instance).filter(|name| is_copy(name) && !is_kept(name))).collect()
}

/// Whether no instance has a link to the twin, or a copy that has to go.
pub fn is_clear(pair: &Pair<'_>, leader: &News) -> bool {
    let mut instances = pair.seen.twin.instances.values();
    pair.links().next().is_none()
        && pair.databases().next().is_none()
        && instances.all(|it| in_the_way(pair, leader, it).is_empty())
}

/// What the Job has to restore. The outer `None`: that is not known now, and a Job that runs goes on.
pub fn to_restore(seen: &Observation) -> Option<Option<Restore>> {
    let pair = Pair::of(&View { seen, record: seen.record.as_ref()? })?;
    let leader = pair.own().and(seen.twin.reading.as_ref())?.news.as_ref()?;
    // Once there is a link, a database that the leader adds is seeded over it.
    let names = leader.commits.keys().filter(|name| match pair.link() {
        Some(_) => is_restored(&pair, name),
        None => is_clear(&pair, leader),
    });
    let is_wanted = names.count() > 0;
    let source =
        |name: &DatabaseName| Source { database: name.clone(), moment: None, era: u32::try_from(pair.record.era).ok() };
    let databases = leader.commits.keys().map(|name| (name.clone(), vec![source(name)])).collect();
    Some(is_wanted.then(|| Restore { group: pair.record.twin.clone(), databases, or_create: false, follows: true }))
}

/// Whether the Job has just ended well, so that the copies are as far as the leader's backups.
fn are_level(pair: &Pair<'_>) -> bool {
    let job = pair.seen.protection.jobs.get(&JobKind::Restore).and_then(Option::as_ref);
    job.is_some_and(|job| matches!(job.state, JobState::Ended(Outcome::Done(_))) && job.lasting < JOINS)
}

/// Whether the follower may join the link. Databases that it has not restored by then cross the link whole.
pub fn may_link(pair: &Pair<'_>, leader: &News) -> bool {
    let has_all = || are_level(pair) && leader.commits.keys().all(|name| is_restored(pair, name));
    is_clear(pair, leader) && (!from_backups(pair.seen) || leader.commits.is_empty() || has_all())
}

/// The restored copies that join the link now.
pub fn joining<'a>(pair: &Pair<'a>) -> Vec<&'a DatabaseName> {
    let own = pair.fresh().filter(|_| pair.is_connected() && are_level(pair));
    own.into_iter().flat_map(outside).filter(|name| is_restored(pair, name)).collect()
}

/// Whether a restored copy keeps its database from being seeded, although `spec.restoreFrom` is gone.
pub fn is_blocked(pair: &Pair<'_>, own: &Instance) -> bool {
    let is_refused = |name: &DatabaseName| {
        let last = own.facts.seedings.iter().rfind(|it| !it.source && it.database.as_ref().is_none_or(|of| of == name));
        last.and_then(|it| it.failure.as_ref()).is_some_and(|why| why.contains("Already Exists"))
    };
    !from_backups(pair.seen) && pair.record.state == State::Following && outside(own).any(is_refused)
}
