//! Volumes that have gone back in time, or that are from another group of the same name
//! (docs/design/promotion.md, "Volumes that go back").
//!
//! Writes do not change the sequence number, so last night's snapshot may hold the highest one. But
//! the record changes as the primary goes on, instances store it, and it notes which one each
//! volume has.

use super::{
    Election, Observation, Plan, Reason, Step,
    diagnose::{View, follows, list},
    later_commits,
    observation::{Facts, GroupFacts},
    timing::LOG_INTERVAL,
    twin,
};
use crate::model::{
    Mode, ReplicaName, Role, claim,
    election::{PrimaryProgress, SeenVolume},
    name::hash,
};
use std::collections::BTreeSet;

impl View<'_> {
    /// Whether a member has another claim than when it last followed a primary, or has lost a
    /// record that it had stored. It may then have forgotten commits, and configurations.
    pub fn has_gone_back(&self, name: &ReplicaName) -> bool {
        let Some(facts) = self.facts(name).filter(|facts| facts.group.is_some()) else {
            return false;
        };
        // An instance that starts is never primary.
        if name == self.record.primary() && self.primary_serves() {
            return false;
        }
        let Some(before) = self.record.volumes.get(name) else {
            return self.has_missed_the_election(name, facts);
        };
        let now = self.volume(name, facts);
        let has_other_claim = before.claim.is_some() && now.claim != before.claim;
        has_other_claim || (now.epoch, now.serial) < (before.epoch, before.serial)
    }

    /// The same for a record of an earlier format, which only knows who has followed the primary.
    fn has_missed_the_election(&self, name: &ReplicaName, facts: &Facts) -> bool {
        let last = self.record.last();
        let is_older = |stored: &Election| {
            stored.epoch < self.record.epoch && *stored.primary() != last.primary
        };
        (*name == last.primary || last.followers.contains(name))
            && !self.record.bootstrapping
            && facts.stored.settled.as_ref().is_some_and(is_older)
    }

    /// The volume of a replica as it is now. A claim that is not known counts as the recorded one.
    fn volume(&self, name: &ReplicaName, facts: &Facts) -> SeenVolume {
        let claims = self.observation.claims.as_ref();
        let claim = claims.and_then(|all| all.get(&claim::name(claim::DATA, name))?.uid.clone());
        let stored = facts.stored.settled.as_ref();
        SeenVolume {
            claim: claim.or_else(|| self.record.volumes.get(name)?.claim.clone()),
            epoch: stored.map_or(0, |record| record.epoch.cast_signed()),
            serial: stored.map_or(0, |record| record.serial.cast_signed()),
        }
    }

    /// Whether a member has the primary's configuration, in which it is synchronized only if it is.
    pub fn has_caught_up(&self, group: &GroupFacts) -> bool {
        self.serving().is_some_and(|own| {
            follows(group, self.record.primary())
                && group.number >= own.number
                && !own.commit_pending
        })
    }

    /// The record, with what is seen now of volumes and former primaries.
    fn noted(&self) -> Election {
        let mut record = self.record.clone();
        record.former_primaries = self.former_primaries();
        if record.bootstrapping {
            return record;
        }
        record.volumes.retain(|name, _| self.replica(name).is_some());
        for (name, facts, group) in self.observation.members() {
            let pod = self.replica(name).and_then(|replica| replica.pod.uid.as_ref());
            let is_present = self.answering_pod(name) == pod;
            // With the record that it came with, a new claim would pass for any later snapshot.
            let is_current = self.observation.record.iter().all(|it| facts.has_stored(it));
            let is_back = is_current && self.has_caught_up(group);
            if is_present && (is_back || !self.has_gone_back(name)) {
                record.volumes.insert(name.clone(), self.volume(name, facts));
            }
        }
        if let Some(own) = self.serving().filter(|_| record.is_settled()) {
            record.group_id = own.id.clone().or(record.group_id);
            record.progress = Some(self.progress(own));
        }
        record
    }

    fn progress(&self, own: &GroupFacts) -> PrimaryProgress {
        let ends = own.databases.values().filter_map(|database| database.end_of_log.as_deref());
        let log = hash(&list(ends).unwrap_or_default());
        let now = PrimaryProgress {
            number: own.number.0,
            log,
            at: self.observation.at / 1_000,
            backed_up: self.observation.backups.saved_until(),
        };
        let is_current = |before: &PrimaryProgress| {
            // A volume from before a log backup is then known by its record, without the store.
            let is_backed_up_since = now.backed_up > before.backed_up;
            let is_recent =
                before.at.abs_diff(now.at) < LOG_INTERVAL.as_secs() && !is_backed_up_since;
            before.number == now.number && (before.log == now.log || is_recent)
        };
        self.record.progress.clone().filter(is_current).unwrap_or(now)
    }
}

/// Adds how far the volumes are now to the records among `steps`. If there is no such record while
/// a primary serves, returns a step that writes one.
pub fn note_volumes<'a>(
    view: &View<'_>,
    steps: impl Iterator<Item = &'a mut Step>,
) -> Option<Step> {
    let mut written = Vec::new();
    for step in steps {
        match step {
            Step::Record(record) => {
                let noted = View { record, ..*view }.noted();
                written.push((std::mem::replace(&mut **record, noted.clone()), noted));
            }
            Step::StoreSettled { record, .. } => {
                if let Some((_, noted)) = written.iter().find(|(made, _)| made == &**record) {
                    (**record).clone_from(noted);
                }
            }
            _ => {}
        }
    }
    if !written.is_empty() || !view.record.is_settled() || !view.primary_serves() {
        return None;
    }
    let noted = view.noted();
    (noted != *view.record).then(|| Step::Record(Box::new(noted)))
}

/// The members that belong to another group of the same name.
pub fn foreign(observation: &Observation) -> Vec<&ReplicaName> {
    let record = observation.record.as_ref();
    let serves = |(name, _, group): &(&ReplicaName, &Facts, &GroupFacts)| {
        group.role == Role::Primary && record.is_none_or(|record| record.primary() == *name)
    };
    let serving = observation.members().find(serves).and_then(|(_, _, own)| own.id.as_ref());
    let Some(own) = serving.or_else(|| record?.group_id.as_ref()) else { return vec![] };
    let members = observation.members();
    let others = members.filter(|(_, _, group)| group.id.as_ref().is_some_and(|id| id != own));
    others.map(|(name, ..)| name).collect()
}

/// Lets a group start that somebody has restored as a whole. All replicas answer, a majority of the
/// voters has gone back, and no other replica has anything newer. Only the newest volumes may be
/// elected, and the group waits for a person if anything knows of later commits.
pub fn accept_restore(view: &View<'_>) -> Option<Plan> {
    let observation = view.observation;
    let foreign = foreign(observation);
    if !foreign.is_empty() && foreign.len() < observation.members().count() {
        return None;
    }
    let is_restored = |name: &ReplicaName| view.has_gone_back(name) || foreign.contains(&name);
    let voters = &view.record.voters;
    let (restored, rest): (Vec<_>, Vec<_>) = voters.iter().partition(|name| is_restored(name));
    // A primary that has outlived its pod may be anywhere.
    let is_served =
        observation.members().any(|(_, _, it)| it.connected || it.role == Role::Primary);
    if restored.len() <= rest.len() || is_served {
        return None;
    }
    let all = observation.wanted().map(|(name, _)| name).chain(voters);
    let doubtful: BTreeSet<_> =
        all.filter(|name| !is_restored(name) && may_have_more(view, name, &restored)).collect();
    if !doubtful.iter().all(|name| looks_restored(view, name, &restored)) {
        return None;
    }
    // A forced failover names the volume that is to win.
    if later_commits::is_forced(view) {
        return None;
    }
    // The twin may know of later commits, too.
    if twin::blocks_promotion(view).is_some() {
        return None;
    }
    let candidates = if doubtful.is_empty() { newest_volumes(view) } else { doubtful.clone() };
    let is_foreign = !foreign.is_empty() && observation.has_had_databases();
    if let Some(plan) = later_commits::hold(view, &candidates, is_foreign) {
        return Some(plan);
    }
    let seen =
        observation.members().map(|(name, facts, _)| (name.clone(), view.volume(name, facts)));
    let mut record = Election {
        volumes: seen.collect(),
        group_id: view.primary().and_then(|own| own.id.clone()),
        removed: Default::default(),
        candidates: candidates.iter().copied().cloned().collect(),
        ..view.record.clone()
    };
    let last = record.last_mut();
    last.followers.extend(doubtful.into_iter().filter(|name| **name != last.primary).cloned());
    let message = format!(
        "the volumes of {} were replaced or restored; the group starts with what the newest ones \
         hold, so only {} can become primary",
        list(restored).unwrap_or_default(),
        list(candidates)?
    );
    Some(Plan::new(Reason::VolumesRestored, message).record(record).announce().recheck_now())
}

/// Lets the older volumes of a restored group be elected once they have caught up with its primary.
pub fn admit_candidates(view: &View<'_>, record: &mut Election) {
    if record.candidates.is_empty() {
        return;
    }
    let members = view.observation.members();
    let current = members.filter(|(.., group)| view.has_caught_up(group)).map(|(name, ..)| name);
    record.candidates.extend(current.chain([view.record.primary()]).cloned());
    if record.voters.is_subset(&record.candidates) {
        record.candidates.clear();
    }
}

/// The synchronous voters that have stored the newest record among them.
pub fn newest_volumes<'a>(view: &View<'a>) -> BTreeSet<&'a ReplicaName> {
    let is_synchronous = |name: &&ReplicaName| {
        view.member(name).is_some() && view.mode_of(name) == Mode::Synchronous
    };
    let voters = view.record.voters.iter().filter(is_synchronous);
    let newest = voters.clone().map(|name| stored_record(view, name)).max();
    voters.filter(|name| Some(stored_record(view, name)) == newest).collect()
}

/// Whether nothing tells a synchronous voter from the restored ones: it has their record and their
/// configuration, and they do not know the end of a log. It has their commits, and maybe later ones.
fn looks_restored(view: &View<'_>, name: &ReplicaName, restored: &[&ReplicaName]) -> bool {
    let Some(own) = view.member(name) else { return false };
    let others = || restored.iter().filter_map(|name| view.member(name));
    let newest = restored.iter().filter_map(|name| stored_record(view, name)).max();
    view.record.voters.contains(name)
        && view.mode_of(name) == Mode::Synchronous
        && own.role == Role::Resolving
        && newest.is_some_and(|newest| stored_record(view, name) == Some(newest))
        && others().map(|other| other.number).max() == Some(own.number)
        && others().flat_map(|other| other.databases.values()).all(|it| it.log_end().is_none())
}

/// Epoch and serial of the record that a replica has stored.
fn stored_record(view: &View<'_>, name: &ReplicaName) -> Option<(u64, u64)> {
    view.facts(name)?.stored.settled.as_ref().map(Election::position)
}

/// Whether a replica may have commits that the restored ones lack. One that has been away since the
/// snapshot has nothing to go back from.
fn may_have_more(view: &View<'_>, name: &ReplicaName, restored: &[&ReplicaName]) -> bool {
    let Some(facts) = view.facts(name) else { return true };
    let holds_data = view.mode_of(name).holds_data();
    let Some(group) = &facts.group else { return holds_data && view.record.voters.contains(name) };
    let stored = |name: &ReplicaName| stored_record(view, name);
    let newest = restored.iter().filter_map(|name| stored(name)).max();
    let is_older = stored(name).is_some() && stored(name) < newest;
    let may_be_ahead = group.databases.iter().any(|(database, copy)| {
        let copies = restored.iter().filter_map(|name| view.member(name)?.databases.get(database));
        match copy.log_end().zip(copies.filter_map(|it| it.log_end()).max()) {
            Some((own, theirs)) => own > theirs,
            None => holds_data && !is_older,
        }
    });
    group.role != Role::Resolving || stored(name) > newest || may_be_ahead
}
