//! What twins publish to each other about logins, Agent jobs and certificates. No private key is
//! sent.

use super::pair::{self, Pair};
use crate::{
    decide::{
        Observation,
        observation::twin::{Heartbeat, Reading},
        role,
    },
    model::{
        Message,
        managed::{Entries, Entry, ObjectKind},
        name::hash,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// How long a handover waits for changes of logins and Agent jobs to reach the follower. The time
/// is long enough for the follower to retry a failed read.
const OBJECT_SYNC_TIMEOUT: Duration = Duration::from_secs(40);

/// The state and the recent heartbeat that the leader publishes in `master.dbo.quorate_twin`.
/// `None` unless this group is its follower.
pub fn leader(observation: &Observation) -> Option<(&Reading, &Heartbeat)> {
    let pair = Pair::observed(observation)
        .filter(|pair| pair.is_following() && pair::refused(observation).is_none())?;
    let (_, heartbeat) = pair.twin_heartbeat().filter(|(theirs, _)| theirs.state.leads())?;
    Some((pair::reading(observation)?, heartbeat))
}

/// For each kind of server object, such as logins or Agent jobs, a hash of the definitions that
/// this group offers its twin for copying. A stage offers none, because its upgrade changes its
/// logins and jobs.
pub(super) fn snapshots(pair: &Pair<'_>) -> BTreeMap<String, Option<String>> {
    let version = |kind| {
        let versions: Vec<_> =
            entries(pair, kind)?.iter().map(|(key, entry)| (key, entry.version)).collect();
        Some(hash(&format!("{versions:?}")))
    };
    if !role::permissions(pair.observation).records_objects {
        return BTreeMap::new();
    }
    let kinds = pair.observation.group.managed.copied.keys();
    kinds.map(|kind| (kind.to_string(), version(*kind))).collect()
}

fn entries<'a>(pair: &Pair<'a>, kind: ObjectKind) -> Option<&'a Entries> {
    Some(&pair.observation.managed.found(pair.primary())?.snapshot(kind)?.entries)
}

pub(super) fn stored_snapshots(pair: &Pair<'_>) -> BTreeMap<String, String> {
    let spec = &pair.observation.group.managed;
    let offered = leader(pair.observation).into_iter().flat_map(|(reading, _)| &reading.snapshots);
    let stored = offered.filter_map(|(&kind, (version, theirs))| {
        let own = entries(pair, kind)?;
        let has_all = theirs.as_ref().ok()?.iter().all(|(key, entry)| {
            spec.excludes(kind, entry.item.object.name())
                || own.get(key).and_then(Entry::wanted) == entry.wanted()
        });
        has_all.then(|| (kind.to_string(), version.clone()))
    });
    stored.collect()
}

/// Whether a handover has to wait because the follower may lack a change of a login or job. As the
/// new leader, the follower would undo that change.
pub(super) fn awaits_last_changes(pair: &Pair<'_>, follower: &Heartbeat) -> bool {
    let own = pair.observation.managed.instances.get(pair.primary());
    let is_settled = own.is_some_and(|instance| instance.is_settled);
    let mut shared =
        snapshots(pair).into_iter().filter(|(kind, _)| follower.snapshots.contains_key(kind));
    let is_behind = shared.any(|(kind, version)| {
        !is_settled
            || version.is_none_or(|version| follower.stored_snapshots.get(&kind) != Some(&version))
    });
    is_behind && !pair.has_lasted(OBJECT_SYNC_TIMEOUT)
}

pub(super) fn encryptors(pair: &Pair<'_>) -> BTreeSet<String> {
    let keys = pair.observation.managed.keys(pair.primary());
    pair.databases().filter_map(|name| keys?.encryptors.get(name).cloned()).collect()
}

/// The thumbprints of the TDE certificates that the leader's databases need.
pub fn needed(observation: &Observation) -> impl Iterator<Item = &String> {
    leader(observation).into_iter().flat_map(|(_, heartbeat)| &heartbeat.encryptors)
}

/// Whether creating or joining the distributed AG must wait because a data replica may lack a TDE
/// certificate. Seeding would fail without the certificate, and SQL Server does not retry.
pub(super) fn awaits_certificates(pair: &Pair<'_>) -> bool {
    let observation = pair.observation;
    let facts = &observation.managed;
    let has_any = !observation.group.managed.certificates.is_empty();
    let mut members = observation
        .members()
        .map(|(name, ..)| name)
        .filter(|name| pair.view.mode_of(name).holds_data());
    has_any && !facts.is_fresh(pair.primary())
        || members
            .any(|name| needed(observation).any(|thumbprint| !facts.has_key(name, thumbprint)))
}

pub(super) fn missing_certificate(pair: &Pair<'_>) -> Option<Message> {
    let keys = pair.observation.managed.keys(pair.primary())?;
    let thumbprint =
        needed(pair.observation).find(|thumbprint| !keys.has_private_key(thumbprint))?;
    Some(Message::with_remedy(
        format!(
            "the databases of {} need certificate {thumbprint:.40}, which {} lacks",
            pair.record.twin,
            pair.primary()
        ),
        "create its Secret in this cluster, and list it in spec.encryption.certificates",
    ))
}

/// A warning if the twin has a different time zone.
pub fn other_time_zone(observation: &Observation) -> Option<Message> {
    let theirs = pair::reading(observation)?.heartbeat.as_ref()?.time_zone.as_ref()?;
    let own = observation.group.time_zone();
    (*theirs != own).then(|| {
        Message::with_remedy(
            format!(
                "the twin's time zone is {theirs:.60}, and this group's is {own}: GETDATE() and \
                 job schedules shift when the leader changes"
            ),
            "set the same TZ in spec.pod.env",
        )
    })
}
