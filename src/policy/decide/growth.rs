//! The size that each volume needs (docs/design/proofs.md, "Volumes").
//!
//! It follows from the used bytes and from the other claims. So nothing has to be remembered, and a
//! reading from before an expansion asks for no second one.

use super::{
    Observation, Reason,
    diagnose::list,
    observation::{JobState, LargeLog},
};
use crate::model::{
    Message,
    backup::{BackupReport, JobOutcome},
    backup_spec::JobKind,
    claim::{self, Claim, Resize},
    quantity,
};
use std::time::Duration;

const GIB: u64 = 1 << 30;
/// A volume grows when more than this percentage is used.
const MAX_USED_PERCENT: u64 = 80;
/// The percentage that is used afterwards. The rest has to last through the hours that a cloud
/// demands between two expansions.
const USED_PERCENT_AFTER_GROWTH: u64 = 60;
/// A warning comes when this percentage of the maximum is used.
const NEAR_MAXIMUM_PERCENT: u64 = 75;
/// A volume that has not grown after this time will hardly grow any more.
const EXPANSION_TIMEOUT: Duration = Duration::from_mins(10);
/// How often logs are taken to be backed up without `spec.backup`.
const USUAL_LOG_INTERVAL: Duration = Duration::from_mins(30);

/// The claims that have to request another size. Kubernetes expands only a claim that has
/// a volume. It lets a request be lowered, but only to more than the volume has (v1.34,
/// `ValidatePersistentVolumeClaimUpdate`).
pub fn due(observation: &Observation) -> Vec<Resize> {
    let all = resizable(observation);
    let due = |claim: &Claim<'_>| {
        let facts = observation.claim(&claim.name).filter(|facts| !facts.is_terminating)?;
        let from = facts.requested?;
        let capacity = facts.capacity?;
        let needed = needed(observation, claim, &all, capacity);
        let is_due = from != needed && from.min(capacity) < needed;
        is_due.then(|| Resize { claim: claim.name.clone(), from, size: in_units(needed) })
    };
    all.iter().filter_map(due).collect()
}

/// A volume that does not have the size of the spec yet.
pub struct Shortfall {
    pub message: String,
    /// After this time the expansion has failed.
    pub timeout: Duration,
}

/// The most urgent one. With a maximum there is none, because a cloud's pause between two
/// expansions is expected.
pub fn shortfall(observation: &Observation) -> Option<Shortfall> {
    let of_claim = |claim: &Claim<'_>| {
        let facts = observation.claim(&claim.name).filter(|_| claim.max_size.is_none())?;
        let timeout = if facts.resize_error.is_some() { Duration::ZERO } else { EXPANSION_TIMEOUT };
        Some(Shortfall { message: unfinished(observation, claim)?, timeout })
    };
    resizable(observation).iter().filter_map(of_claim).min_by_key(|shortfall| shortfall.timeout)
}

fn resizable(observation: &Observation) -> Vec<Claim<'_>> {
    let group = &observation.group;
    if group.paused || group.failover_only { Vec::new() } else { claim::all(group) }
}

fn needed(observation: &Observation, claim: &Claim<'_>, all: &[Claim<'_>], capacity: u64) -> u64 {
    let Some(max_size) = claim.max_size else { return bytes(claim.size) };
    let alike = all.iter().filter(|other| other.volume == claim.volume && other.mode == claim.mode);
    let of_production = observation.space.of_production.iter().filter(|(name, _)| {
        claim.mode.holds_data() && name.split('-').next() == Some(claim.volume)
    });
    let own = alike.filter_map(|other| observation.claim(&other.name));
    let others = own.chain(of_production.map(|(_, facts)| facts));
    let size = others.filter_map(|facts| facts.requested).fold(bytes(claim.size), u64::max);
    let used = used(observation, claim, all);
    let roomy =
        (used / USED_PERCENT_AFTER_GROWTH).saturating_mul(100).div_ceil(GIB).saturating_mul(GIB);
    let is_full = used > size.max(capacity) / 100 * MAX_USED_PERCENT;
    bytes(max_size).min(if is_full { roomy } else { size })
}

/// The most that any replica has on this volume, because each will get it, or that a restore needs.
fn used(observation: &Observation, claim: &Claim<'_>, all: &[Claim<'_>]) -> u64 {
    let holds_data = claim.mode.holds_data();
    let alike = all.iter().filter(|other| other.volume == claim.volume);
    let copies = alike.filter(|other| other.mode.holds_data() == holds_data);
    let own = copies.filter(|other| !is_on_shared_disk(observation, other));
    let measured = own.filter_map(|other| observation.space.used.get(&other.name).copied());
    let counts = holds_data && !is_on_shared_disk(observation, claim);
    let restored = for_restores(observation, claim.volume).filter(|_| counts);
    measured.chain(restored).max().unwrap_or_default()
}

/// Whether the volume is a folder on a larger disk, as those of kind and k3s are. What is used
/// there says nothing about it. Until an expansion shows in its status, a claim has what it
/// requests.
fn is_on_shared_disk(observation: &Observation, claim: &Claim<'_>) -> bool {
    let size = observation.claim(&claim.name).and_then(|facts| facts.capacity.max(facts.requested));
    let total = observation.space.totals.get(&claim.name);
    size.zip(total).is_some_and(|(size, total)| *total > size.saturating_add(size / 4))
}

/// What restores and imports that have found too little room need.
fn for_restores(observation: &Observation, volume: &str) -> impl Iterator<Item = u64> {
    let backups = &observation.backups;
    let jobs = backups.jobs.iter().filter(|(kind, _)| **kind != JobKind::Drill);
    let of_jobs = jobs.filter_map(|(_, job)| match &job.as_ref()?.state {
        JobState::Ended(JobOutcome::Failed(problem)) => Some(problem),
        _ => None,
    });
    let of_imports = backups.reports.values().filter_map(|row| match &row.report {
        BackupReport::Restoring { import, .. } => import.as_ref()?.problem.as_ref(),
        _ => None,
    });
    of_jobs.chain(of_imports).filter_map(move |problem| problem.needed_bytes.get(volume).copied())
}

/// The bytes by which the volume with the primary's logs may still grow.
pub fn log_headroom(observation: &Observation) -> Option<u64> {
    let all = claim::all(&observation.group);
    let of_primary = |volume| {
        let name = claim::name(volume, observation.primary_name()?);
        all.iter().find(|claim| claim.name == name)
    };
    let claim = of_primary(claim::LOG).or(of_primary(claim::DATA))?;
    bytes(claim.max_size?).checked_sub(observation.claim(&claim.name)?.capacity?)
}

fn bytes(size: &str) -> u64 {
    quantity::parse(size).unwrap_or_default().ceil() as u64
}

/// A quantity of Kubernetes for exactly so many bytes.
fn in_units(bytes: u64) -> String {
    let units = [(GIB, "Gi"), (1_000_000_000, "G"), (1 << 20, "Mi")];
    let unit = units.into_iter().find(|(unit, _)| bytes.is_multiple_of(*unit));
    unit.map_or(bytes.to_string(), |(unit, name)| format!("{}{name}", bytes / unit))
}

/// Warnings about volumes. They omit exact usage, so that the status does not keep changing.
pub fn warnings(observation: &Observation) -> Vec<(Reason, Message)> {
    let all = claim::all(&observation.group);
    let logs = observation.space.large_logs.iter().find_map(|log| stuck(observation, log));
    let found = [
        (Reason::VolumeNearMaximum, near_maximum(observation, &all)),
        (Reason::VolumeShared, shared(observation, &all)),
        (Reason::VolumePending, pending(observation, &all).map(Message::from)),
        (Reason::VolumeLargerThanSpec, larger(observation, &all)),
        (Reason::LogNotTruncated, logs),
    ];
    found.into_iter().filter_map(|(reason, message)| Some((reason, message?))).collect()
}

fn near_maximum(observation: &Observation, all: &[Claim<'_>]) -> Option<Message> {
    let is_near = |claim: &&Claim<'_>| {
        claim.max_size.is_some_and(|max| {
            used(observation, claim, all) > bytes(max) / 100 * NEAR_MAXIMUM_PERCENT
        })
    };
    let claim = all.iter().find(is_near)?;
    let field = if claim.volume == claim::LOG { "storage.log.maxSize" } else { "storage.maxSize" };
    Some(Message::with_remedy(
        format!(
            "PVC {} needs more than {NEAR_MAXIMUM_PERCENT} % of its maximum of {}, and writes stop \
             when that is full",
            claim.name, claim.max_size?
        ),
        format!("raise {field}, or free space"),
    ))
}

fn shared(observation: &Observation, all: &[Claim<'_>]) -> Option<Message> {
    let claim = all.iter().find(|claim| is_on_shared_disk(observation, claim))?;
    Some(Message::with_remedy(
        format!(
            "PVC {} is on a disk that is much larger than the claim and may hold other data, so it \
             does not grow by itself",
            claim.name
        ),
        "remove maxSize and watch the disk, or use a storage class with one disk for each volume",
    ))
}

fn pending(observation: &Observation, all: &[Claim<'_>]) -> Option<String> {
    let mut waiting = all.iter().filter_map(|claim| Some((claim, unfinished(observation, claim)?)));
    let (_, first) = waiting.next().filter(|_| !observation.space.was_just_expanded)?;
    let others = list(waiting.map(|(claim, _)| &claim.name));
    Some(others.map_or_else(|| first.clone(), |others| format!("{first}; {others} as well")))
}

fn is_mounted(observation: &Observation, claim: &Claim<'_>) -> bool {
    let mut running = observation.replicas.iter().filter(|(_, replica)| replica.pod.running);
    running.any(|(name, _)| claim::name(claim.volume, name) == claim.name)
}

/// A sentence about an expansion that has not ended, unless the spec has taken it back.
fn unfinished(observation: &Observation, claim: &Claim<'_>) -> Option<String> {
    let facts = observation.claim(&claim.name)?;
    let requested = facts.requested?;
    let wanted = requested.min(bytes(claim.max_size.unwrap_or(claim.size)));
    let capacity = facts.capacity.filter(|capacity| *capacity < wanted)?;
    let why = match &facts.resize_error {
        Some(error) => error,
        // A file system grows only while a pod mounts it.
        None if facts.waits_for_node && observation.is_stopped() => return None,
        None if facts.waits_for_node && !is_mounted(observation, claim) => {
            "its file system is resized when its pod runs"
        }
        None if facts.waits_for_node => {
            "the node has yet to resize the file system; if this persists, restart its pod"
        }
        None => "a cloud may allow only one in several hours; see kubectl describe pvc",
    };
    Some(format!(
        "PVC {} has {}, pending expansion to {}: {why}",
        claim.name,
        in_units(capacity),
        in_units(requested)
    ))
}

fn larger(observation: &Observation, all: &[Claim<'_>]) -> Option<Message> {
    all.iter().find_map(|claim| {
        let facts = observation.claim(&claim.name)?;
        let allowed = claim.max_size.unwrap_or(claim.size);
        let has = facts.requested?;
        if has <= bytes(allowed) || facts.capacity < Some(has) {
            return None;
        }
        Some(Message::with_remedy(
            format!(
                "PVC {} has {}, but the spec allows {allowed}: volumes cannot shrink, and a \
                 rebuilt replica may get a smaller one",
                claim.name,
                in_units(has)
            ),
            "raise size or maxSize in spec.storage",
        ))
    })
}

/// Why a large log is not truncated. `LOG_BACKUP` is normal, so it counts only if a backup is late.
fn stuck(observation: &Observation, log: &LargeLog) -> Option<Message> {
    let interval =
        observation.backup_spec().map_or(USUAL_LOG_INTERVAL, |spec| spec.policy.log_interval);
    let (cause, remedy) = match log.waits_for.as_str() {
        "LOG_BACKUP" if log.backup_age <= interval * 2 => return None,
        "LOG_BACKUP" if observation.backup_spec().is_none() => {
            ("it is not backed up", "set spec.backup, or check your own log backups")
        }
        "LOG_BACKUP" => ("its backups have stopped", "see condition Recoverable"),
        "AVAILABILITY_REPLICA" => (
            "a replica, twin or stage has not received it, or not redone it",
            "bring that back or remove it; see conditions Synchronized and TwinFollows",
        ),
        "ACTIVE_BACKUP_OR_RESTORE" => (
            "a data backup keeps it until its end",
            "move spec.backup.schedule away from heavy work such as index rebuilds",
        ),
        "ACTIVE_TRANSACTION" => ("a transaction is still open", "find it with DBCC OPENTRAN"),
        "REPLICATION" => ("change data capture or replication has not read it", "start that job"),
        _ => return None,
    };
    Some(Message::with_remedy(
        format!(
            "the log of {} takes more than a tenth of its volume, and grows because {cause} ({})",
            log.database, log.waits_for
        ),
        remedy,
    ))
}
