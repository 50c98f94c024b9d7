//! What would be lost with the volumes of a retired group (docs/design/upgrades.md, "Retiring the
//! old version").

use super::{
    Election, Observation, Step,
    diagnose::{View, list},
    maintain::databases,
    observation::LateCommits,
    role, twin, volumes,
};
use crate::model::{Slot, election::CommitsSinceSwitch, status::OnlyCopies};

/// Whether users have left the group for a later version. A stage that was given up has had none.
fn is_retired(observation: &Observation) -> bool {
    let is_stage = observation.upgrade.as_ref().is_some_and(|it| it.slot != Slot::Production);
    role::to_record(observation).is_some_and(|role| role.is_left()) && !is_stage
}

/// Whether the log has to be read for commits of clients. A follower has only those of its leader.
pub fn needs_log(observation: &Observation) -> bool {
    is_retired(observation) && observation.has_had_databases() && twin::takes_writes(observation)
}

/// Keeps in the record where the log is read from, and the commits that were found. A log backup
/// takes them out of the log.
pub fn remember(observation: &Observation, record: &mut Election) {
    if !is_retired(observation) {
        record.retirement = None;
    } else if let Some(Ok(LateCommits { since, written, late, .. })) = &observation.late_commits {
        // A group that came up after its users had left has never had a client.
        let late = *late && !record.role.is_some_and(|role| role.replaced);
        let known = record
            .retirement
            .get_or_insert(CommitsSinceSwitch { late, ..CommitsSinceSwitch::default() });
        for (database, lsn) in since {
            known.since.entry(database.clone()).or_insert(*lsn);
        }
        known.written.extend(written.iter().cloned());
    }
}

/// What a reconcile has found out about a group.
pub enum Search {
    NotRetired,
    /// The last answer stands, because the pods are stopped or a query is still running.
    NotRead,
    Read(OnlyCopies),
}

pub fn of(observation: &Observation) -> Search {
    let Some(view) = View::of(observation) else { return Search::NotRead };
    if !is_retired(observation) {
        return Search::NotRetired;
    }
    let is_reading = needs_log(observation)
        && observation.settled_primary().is_some()
        && observation.late_commits.is_none();
    if is_reading || observation.hibernation.is_some() || observation.claims.is_none() {
        return Search::NotRead;
    }
    let mut copies = OnlyCopies::default();
    for (name, replica) in &observation.replicas {
        if replica.facts().is_none() {
            copies.unknown.push(format!("{name} does not answer"));
        } else if let Some(own) = list(databases::unreplicated(&view, name)) {
            copies.found.push(format!("{name} has data of {own} that no other replica has"));
        }
    }
    let mut record = view.record.clone();
    remember(observation, &mut record);
    let CommitsSinceSwitch { written, late, .. } = record.retirement.unwrap_or_default();
    copies.unknown.extend(late.then(|| "nobody has read its log right after the switch".into()));
    let written = list(written);
    copies.found.extend(written.map(|it| format!("a client has written to {it} since the switch")));
    if needs_log(observation) {
        copies.unknown.extend(unread_logs(observation));
    }
    let unused = list(volumes::unused(observation));
    copies.unknown.extend(unused.map(|names| {
        format!("no replica has PVC {names} mounted, so a person has to check or delete it")
    }));
    Search::Read(copies)
}

fn unread_logs(observation: &Observation) -> Option<String> {
    let why = match &observation.late_commits {
        None => "there is no primary".into(),
        Some(Err(why)) => why.clone(),
        Some(Ok(read)) => {
            let (database, why) = read.unread.first_key_value()?;
            format!("{database}: {why}")
        }
    };
    Some(format!("the log cannot be read for commits since the switch ({why:.300})"))
}

/// Notes the finding on the claims, where it outlasts the group's object.
pub fn note_on_claims(observation: &Observation) -> Option<Step> {
    let note = match of(observation) {
        Search::NotRead => return None,
        Search::NotRetired => None,
        Search::Read(copies) => Some(copies.to_note()),
    };
    let claims = observation.claims.iter().flatten();
    let outdated = claims.filter(|(_, claim)| claim.only_copies != note && !claim.is_terminating);
    let claims: Vec<_> = outdated.map(|(name, _)| name.clone()).collect();
    (!claims.is_empty()).then_some(Step::NoteOnlyCopies { claims, note })
}
