//! Backups and restores in the status of a group, and the events for their changes.

use crate::{
    api::{
        Backup,
        condition::{condition, is_true},
        v1alpha1::{
            AvailabilityGroupStatus,
            backup::{DataBackup, DrillStatus, GroupBackupStatus, Hole, LineStatus, Restored},
            status::Warning,
        },
    },
    controller::shared::{Before, condition_of},
    decide::{
        Observation,
        backup::{Reason, chain::second, drill, import, lines::MAX_LINES, recoverable, restore},
        observation::{BackupFacts, BackupRequest, LastDrill, TakenBackup},
        twin,
    },
    model::{
        DatabaseName, Group, Message,
        backup::{BackupKind, BackupReport, Coverage, JobResult, RestoredContents},
        condition::ConditionType,
        diagnosis::Diagnosis,
        managed::ObjectKind,
    },
};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::ResourceExt as _;
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// The status lists the newest holes only.
const MAX_HOLES: usize = 20;

/// A status has whole seconds. This is the last one up to `at`.
fn time(at: Timestamp) -> Time {
    Time(second(at))
}

/// The first whole second from `at` on.
fn next_time(at: Timestamp) -> Time {
    let second = at.as_second() + i64::from(at.subsec_nanosecond() > 0);
    Time(Timestamp::from_second(second).unwrap_or(at))
}

fn number(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

fn to_status(at: Timestamp, outcome: Result<&JobResult, &Message>) -> Restored {
    let done = outcome.ok();
    Restored {
        at: time(at),
        point_in_time: done.map(|done| time(done.moment)),
        line: done.and_then(|done| done.line.clone()),
        message: outcome.err().map(Message::to_string),
        bytes: done.map(|done| number(done.bytes)),
        seconds: done.map(|done| number(done.seconds)),
    }
}

fn from_status(restored: &Restored) -> Option<JobResult> {
    let bytes = restored.bytes?.unsigned_abs();
    let seconds = restored.seconds?.unsigned_abs();
    Some(JobResult {
        moment: restored.point_in_time.as_ref()?.0,
        bytes,
        seconds,
        line: restored.line.clone(),
        ..JobResult::default()
    })
}

/// What the objects in Kubernetes say.
pub fn known(status: Before<'_>, requests: &[Backup]) -> BackupFacts {
    let request = |request: &Backup| BackupRequest {
        name: request.name_any(),
        uid: request.uid().unwrap_or_default(),
        keep_days: request.spec.keep_days.map(i32::unsigned_abs),
        is_log: request.is_log(),
        message: request.answer().map(|answer| answer.message.clone()),
    };
    let drill = |drill: &DrillStatus| LastDrill {
        at: drill.restored.at.0,
        settings: drill.settings.clone(),
        outcome: from_status(&drill.restored)
            .map(|done| {
                let lacking = drill.missing_logins.clone();
                let contents =
                    lacking.is_some().then(|| RestoredContents { lacking, ..Default::default() });
                JobResult { contents: contents.map(Box::new), ..done }
            })
            .ok_or_else(|| drill.restored.message.clone().unwrap_or_default().into()),
    };
    let recoverable = condition_of(status, ConditionType::Recoverable);
    BackupFacts {
        requests: requests.iter().filter(|backup| !backup.finished()).map(request).collect(),
        taken: requests.iter().filter(|backup| !backup.is_log()).filter_map(taken).collect(),
        was_restored: status.is_some_and(|status| status.restored.is_some()),
        was_paused: recoverable.is_some_and(|found| found.reason == Reason::BackupPaused.as_str()),
        was_recoverable: recoverable.is_some_and(is_true),
        last_drill: last_drill(status).map(drill),
        ..BackupFacts::default()
    }
}

fn taken(request: &Backup) -> Option<TakenBackup> {
    let status = request.status.as_ref()?;
    let answer = request.answer()?;
    let done = JobResult {
        moment: status.point_in_time.as_ref()?.0,
        place: status.store.clone(),
        databases: status.databases.map(i32::unsigned_abs),
        ..JobResult::default()
    };
    Some(TakenBackup {
        name: request.name_any(),
        keep_days: request.spec.keep_days.map(i32::unsigned_abs),
        done,
        is_stored: answer.reason == Reason::BackedUp.as_str(),
        since: answer.last_transition_time.0,
    })
}

fn last_drill(status: Before<'_>) -> Option<&DrillStatus> {
    status?.backup.as_ref()?.drill.as_ref()
}

/// A warning of the status, if it is about backups.
fn own(warning: &Warning) -> Option<(Reason, String)> {
    Some((warning.reason.parse().ok()?, warning.message.clone()))
}

/// `Imported`, if the spec asks for an import.
pub fn imported(observation: &Observation) -> Option<Condition> {
    let (reason, message) = crate::decide::serving::imported(observation)?;
    Some(condition(ConditionType::Imported, reason == Reason::Imported, reason, &message))
}

/// `Recoverable` and `Proven`, as far as the spec asks for backups and drills.
pub fn conditions(
    observation: &Observation,
    before: Before<'_>,
    diagnosis: &mut Diagnosis,
) -> Vec<Condition> {
    if observation.group.backups.backup.is_none() {
        return vec![];
    }
    let mut made = |kind, (reason, message): (Reason, Message)| {
        diagnosis.note(kind, &message);
        let holds = matches!(reason, Reason::Continuous | Reason::DrillSucceeded);
        condition(kind, holds, reason, message)
    };
    let kind = ConditionType::Recoverable;
    let recoverable = match (recoverable::condition(observation), condition_of(before, kind)) {
        (Some(now), _) => made(kind, now),
        (None, Some(last)) => last.clone(),
        (None, None) => made(kind, (Reason::FirstBackup, "the backup pod is starting".into())),
    };
    let proven = drill::condition(observation).map(|now| made(ConditionType::Proven, now));
    [recoverable].into_iter().chain(proven).collect()
}

pub fn warnings(observation: &Observation, before: Before<'_>) -> Vec<Warning> {
    let kept = before.filter(|_| observation.group.backups.backup.is_some());
    let mut all: BTreeMap<Reason, Warning> = match recoverable::reports(observation) {
        Some(reports) => {
            let found = recoverable::warnings(&reports).into_iter();
            found.map(|(reason, message)| (reason, Warning::new(reason, &message))).collect()
        }
        None => {
            let known = kept.into_iter().flat_map(|status| &status.warnings);
            known.filter_map(|warning| Some((own(warning)?.0, warning.clone()))).collect()
        }
    };
    let mut set = |reason, message: Option<Message>| match message {
        Some(message) => all.insert(reason, Warning::new(reason, &message)),
        None => all.remove(&reason),
    };
    // A user who has named a moment is warned, so that they do not mistake other data for that of
    // the moment.
    let has_moment =
        observation.group.backups.restore_from.as_ref().is_some_and(|from| from.moment.is_some());
    let nothing =
        restored(observation, before).filter(|_| has_moment).and_then(|restored| restored.message);
    set(Reason::NothingRestored, nothing.map(Message::from));
    set(Reason::ContentsNotRestored, restore::lacking(observation));
    set(Reason::RestoreLeftOver, restore::left_over(observation).map(Message::from));
    if observation.is_importing() {
        set(Reason::StoreKeyExpires, import::key_expiry(observation));
    }
    all.into_values().collect()
}

/// `status.backup`. Without current reports it stays as it was.
pub fn backup(observation: &Observation, before: Before<'_>) -> Option<GroupBackupStatus> {
    observation.group.backups.backup.as_ref()?;
    let has_moved = recoverable::has_moved(observation);
    let before =
        before.filter(|_| !has_moved).and_then(|status| status.backup.clone()).unwrap_or_default();
    // The last reports of a silent pod still show how far the backups reach.
    let to = |name| match &observation.backups.reports.get(name)?.report {
        BackupReport::Protection(report) => report.to,
        BackupReport::Restoring { .. } => None,
    };
    let recoverable_to = match recoverable::condition(observation) {
        Some((Reason::Continuous, _)) => None,
        Some(_) if !has_moved && !observation.backups.reports.is_empty() => {
            recoverable::databases(observation).map(to).min().flatten().map(time)
        }
        _ => before.recoverable_to.clone(),
    };
    let drill = drill::last(observation).map(|last| DrillStatus {
        restored: to_status(last.at, last.outcome.as_ref()),
        missing_logins: last.outcome.as_ref().ok().and_then(JobResult::lacking).cloned(),
        settings: last.settings,
    });
    let status = GroupBackupStatus {
        recoverable_to,
        drill,
        ..recoverable::reports(observation)
            .map(|all| reported(observation, &all, &before))
            .unwrap_or(before)
    };
    // An apply that takes the last field out of an object makes it null, and the API server refuses
    // the whole status.
    (status != GroupBackupStatus::default()).then_some(status)
}

fn reported(
    observation: &Observation,
    all: &BTreeMap<&DatabaseName, &Coverage>,
    before: &GroupBackupStatus,
) -> GroupBackupStatus {
    let holes =
        all.iter().flat_map(|(name, report)| report.holes.iter().map(move |hole| (name, hole)));
    let holes = holes.map(|(name, hole)| Hole {
        database: name.to_string(),
        from: time(hole.from),
        to: next_time(hole.to),
        by: (!hole.by.is_empty()).then(|| format!("{:.300}", hole.by)),
    });
    let mut holes: Vec<_> = holes.collect();
    holes.sort_by_key(|hole| Reverse(hole.from.0));
    holes.truncate(MAX_HOLES);
    // A restored copy must not shorten the window: the user may need the earliest point in time for
    // a second try.
    let is_restored = |name: &DatabaseName| observation.source_of(name).is_some();
    let are_all = all.keys().all(|name| is_restored(name));
    let from: Option<Vec<_>> = all
        .iter()
        .filter(|(name, _)| are_all || !is_restored(name))
        .map(|(_, report)| report.from)
        .collect();
    let mut deleted: Vec<_> = all.values().filter_map(|report| report.deleted.as_deref()).collect();
    deleted.sort_by_key(|sentence| Reverse(*sentence));
    let deleted = (!deleted.is_empty()).then(|| format!("{:.900}", deleted.join("; ")));
    GroupBackupStatus {
        line: all.values().find_map(|report| report.line.as_deref()).map(short),
        lines: lines(all).unwrap_or_else(|| before.lines.clone()),
        continues_predecessor: all.values().any(|report| report.continues_predecessor)
            && all.values().all(|report| report.continues_predecessor || report.problem.is_none()),
        last_deletion: deleted.max(before.last_deletion.clone()),
        recoverable_from: from.and_then(|from| from.into_iter().max()).map(next_time),
        holes,
        last_data_backup: last_data_backup(all),
        not_backed_up: not_backed_up(&observation.group),
        ..GroupBackupStatus::default()
    }
}

/// What a restore after a disaster needs, or a user would miss, and the store does not have.
fn not_backed_up(group: &Group) -> Vec<String> {
    let spec = &group.managed;
    let kinds = [
        (ObjectKind::Logins, "logins", true),
        (ObjectKind::Jobs, "agentJobs", group.pods.has_agent()),
    ];
    let unsaved = kinds.into_iter().filter(|(kind, _, exists)| *exists && !spec.copies(*kind));
    let objects = unsaved.map(|(kind, field, _)| {
        format!("{kind} made with T-SQL, until spec.serverObjects.{field} is Synchronize")
    });
    let of_logins = group.logins.iter().filter(|login| !login.has_generated_password());
    let secrets: BTreeSet<_> = (group.backups.backup.iter().map(|backup| &backup.store.secret))
        .chain(&spec.certificates)
        .chain(spec.master_keys.values().map(|(secret, _)| secret))
        .chain(spec.scripts.iter().map(|(_, (secret, _))| secret))
        .chain(of_logins.map(|login| &login.password_secret.0))
        .chain((!group.pods.admin_generated).then_some(&group.pods.admin_secret.0))
        .chain(&group.pods.tls_secret)
        .collect();
    objects.chain(secrets.into_iter().map(|name| format!("Secret {name}"))).collect()
}

/// Truncates a name that an instance has read from the object store.
fn short(name: &str) -> String {
    format!("{name:.63}")
}

fn lines(all: &BTreeMap<&DatabaseName, &Coverage>) -> Option<Vec<LineStatus>> {
    let (own, inventory) = recoverable::inventory(all)?;
    let earlier = inventory.of_predecessors.iter().map(|(group, line)| (Some(group), line));
    let of_group = inventory.lines.iter().map(|line| (None, line));
    let mut lines: Vec<_> = earlier.take(MAX_LINES).chain(of_group.take(MAX_LINES)).collect();
    lines.sort_by_key(|(_, line)| line.began());
    let lines = lines.into_iter().map(|(group, line)| {
        // The times of the group's own backup line are left out: they would change every hour.
        let (from, to) = line.written.filter(|_| line.name != *own).unzip();
        LineStatus {
            name: short(&line.name),
            group: group.map(ToString::to_string),
            namespace: line.namespace().map(short),
            from: from.map(time),
            to: to.map(time),
            parent: line.parent().map(|parent| short(&parent.line)),
            branched_at: line.parent().and_then(|parent| parent.at).map(time),
        }
    });
    Some(lines.collect())
}

fn own_line(status: Before<'_>) -> Option<&LineStatus> {
    let backup = status?.backup.as_ref()?;
    backup.lines.iter().find(|line| backup.line.as_ref() == Some(&line.name))
}

fn holes(status: Before<'_>) -> &[Hole] {
    status.and_then(|status| status.backup.as_ref()).map_or(&[], |backup| &backup.holes)
}

fn last_deletion(status: Before<'_>) -> Option<&String> {
    status?.backup.as_ref()?.last_deletion.as_ref()
}

fn last_data_backup(all: &BTreeMap<&DatabaseName, &Coverage>) -> Option<DataBackup> {
    let last: Vec<_> =
        all.values().map(|report| report.last_data_backup.as_ref()).collect::<Option<_>>()?;
    let is_full = last.iter().all(|backup| backup.kind == BackupKind::Full);
    Some(DataBackup {
        at: time(last.iter().map(|backup| backup.at).min()?),
        kind: if is_full { "Full" } else { "Differential" }.into(),
        bytes: number(last.iter().map(|backup| backup.bytes).fold(0, u64::saturating_add)),
        seconds: number(last.iter().map(|backup| backup.seconds).fold(0, u64::saturating_add)),
    })
}

/// `status.restored`. A new group gets it only when its databases are in the group.
pub fn restored(observation: &Observation, before: Before<'_>) -> Option<Restored> {
    let wall = Timestamp::from_millisecond(observation.at).unwrap_or_default();
    let before = before.and_then(|status| status.restored.clone());
    match restore::done(observation) {
        // A group that waits for its twin has not begun to restore.
        _ if restore::is_new(observation) || !twin::takes_writes(observation) => before,
        Some(done) => {
            let same = before.filter(|before| *before == to_status(before.at.0, Ok(done)));
            Some(same.unwrap_or_else(|| to_status(wall, Ok(done))))
        }
        None => before
            .or_else(|| {
                observation.cutover().map(|cutover| Restored {
                    at: time(wall),
                    point_in_time: Some(cutover.point_in_time.clone()),
                    line: cutover.line.clone(),
                    message: None,
                    bytes: Some(cutover.bytes),
                    seconds: Some(cutover.seconds),
                })
            })
            .or_else(|| {
                restore::why_nothing(observation).map(|why| to_status(wall, Err(&why.into())))
            }),
    }
}

/// What has happened between two statuses.
pub fn events(before: Before<'_>, after: &AvailabilityGroupStatus) -> Vec<(Reason, String)> {
    let mut events = Vec::new();
    let earlier = before.and_then(|status| status.restored.as_ref());
    // An import has its own events. It is the first thing that its group restores.
    let is_import =
        earlier.is_none() && condition_of(Some(after), ConditionType::Imported).is_some();
    let restored = after.restored.as_ref().filter(|now| earlier != Some(now) && !is_import);
    if let Some(done) = restored.and_then(from_status) {
        events.push((Reason::Restored, format!("restored {}", done.in_words())));
    }
    for kind in [ConditionType::Recoverable, ConditionType::Proven, ConditionType::Imported] {
        let Some(now) = condition_of(Some(after), kind) else { continue };
        let is_another_drill =
            kind == ConditionType::Proven && last_drill(before) != last_drill(Some(after));
        let is_new = condition_of(before, kind).is_none_or(|old| old.reason != now.reason);
        // The event for `Restoring` comes from condition Ready.
        let reason = now.reason.parse().ok().filter(|reason| *reason != Reason::Restoring);
        if let Some(reason) = reason.filter(|_| is_new || is_another_drill) {
            events.push((reason, now.message.clone()));
        }
    }
    if let Some(own) =
        own_line(Some(after)).filter(|own| own_line(before).is_none_or(|old| old.name != own.name))
        && let Some(parent) = &own.parent
    {
        let message = format!(
            "started backup line {}; its source, line {parent}, is left unchanged",
            own.name
        );
        events.push((Reason::NewLine, message));
    }
    let deleted = last_deletion(Some(after)).filter(|now| last_deletion(before) != Some(now));
    events.extend(deleted.map(|message| (Reason::BackupsDeleted, message.clone())));
    for hole in holes(Some(after)).iter().filter(|hole| !holes(before).contains(hole)) {
        let database = &hole.database;
        let from = hole.from.0;
        let to = hole.to.0;
        let by = hole.by.as_deref().unwrap_or("unknown");
        // A gap may be found and bridged between two readings.
        if condition_of(before, ConditionType::Recoverable)
            .is_none_or(|old| old.reason != Reason::LogChainBroken.as_str())
        {
            let message = Message::with_remedy(
                format!("the log of {database} was backed up outside Quorate ({by})"),
                "stop that job, or have it use COPY_ONLY",
            );
            events.push((Reason::LogChainBroken, message.to_string()));
        }
        events.push((
            Reason::LogChainHealed,
            format!("{database} is restorable again, except between {from} and {to}"),
        ));
    }
    events.extend(
        restored.and_then(|restored| Some((Reason::NothingRestored, restored.message.clone()?))),
    );
    let is_new = |warning: &&Warning| before.is_none_or(|old| !old.warnings.contains(warning));
    events.extend(after.warnings.iter().filter(is_new).filter_map(own));
    events.dedup();
    events
}
