//! The Job that restores production's backups on the stage: which one should run, and what it
//! reports.

use crate::{
    decide::{
        distributed::RESTORING,
        observation::{Failing, JobFacts, JobState, Reported, Work},
        step::OnRefusal,
        upgrade::{
            Action, Plan, Reason, UpgradeObservation, UpgradeStep, rehearsal::RehearsalPhase,
            view::UpgradeView,
        },
    },
    model::{
        DatabaseName, Message, ReplicaName,
        backup::{BackupReport, JobOutcome},
        backup_spec::JobKind,
        name::hash,
        transfer::{Tail, Transfer, TransferMode, TransferReport},
    },
};
use std::{collections::BTreeMap, time::Duration};

/// The Job writes its reports every few seconds. One of this age says nothing about the present.
const MAX_REPORT_AGE: Duration = Duration::from_secs(60);
/// A Job that has ended without its work is replaced after this time.
const JOB_RETRY_DELAY: Duration = Duration::from_secs(10);
/// A Job that does not run for this long is reported as a failure.
pub const JOB_START_GRACE_PERIOD: Duration = Duration::from_secs(30);
/// The Job of a cutover stays this long while the start is held up, because most causes pass.
const CUTOVER_JOB_GRACE_PERIOD: Duration = Duration::from_secs(60);

/// The row of a copy, if a transfer Job has written it.
#[derive(Clone, Copy)]
pub struct CopyReport<'a> {
    pub transfer: &'a TransferReport,
    pub progress: &'a str,
    pub age: Duration,
    /// Whether the copy holds nothing but backups, so that a Job may go on with it.
    pub is_untouched: bool,
}

pub fn report<'a>(
    observation: &'a UpgradeObservation,
    replica: &ReplicaName,
    database: &DatabaseName,
) -> Option<CopyReport<'a>> {
    let Reported { report, age, .. } =
        observation.transfer.as_ref()?.reports.get(replica)?.get(database)?;
    let BackupReport::Restoring { progress, .. } = report else { return None };
    let facts = observation.stage.found.as_ref()?.facts.get(replica)?;
    let copy = facts.databases.get(database);
    let is_restoring = copy.is_some_and(|copy| copy.state == RESTORING && copy.group.is_none());
    Some(CopyReport {
        transfer: report.transfer()?,
        progress,
        age: *age,
        is_untouched: is_restoring && report.marks_copy(),
    })
}

/// Every copy that the stage is to have, with its report.
pub fn copies<'a>(
    view: &UpgradeView<'a>,
) -> impl Iterator<Item = (&'a ReplicaName, &'a DatabaseName, Option<CopyReport<'a>>)> {
    let UpgradeView { observation, stage, .. } = *view;
    let databases = view.databases();
    stage.with_data().flat_map(move |replica| {
        databases.iter().map(move |name| (replica, name, report(observation, replica, name)))
    })
}

impl CopyReport<'_> {
    pub fn is_fresh(&self) -> bool {
        self.age <= MAX_REPORT_AGE
    }

    pub fn is_following(&self) -> bool {
        self.is_untouched && self.transfer.is_following
    }
}

/// The Job for this mode. It is another one for each attempt and each rehearsal, and when something
/// changes that its pod was given.
pub fn transfer(view: &UpgradeView<'_>, mode: TransferMode) -> Transfer {
    let rehearsal = view.record.rehearsal.as_ref().map(|rehearsal| rehearsal.at);
    let is_rehearsed_join =
        mode == TransferMode::Join && view.record.step == UpgradeStep::Rehearsing;
    let objects = &view.production.objects;
    let given = serde_json::json!([
        mode,
        view.token(),
        view.databases(),
        rehearsal.filter(|_| mode == TransferMode::Rehearsal || is_rehearsed_join),
        objects.store,
        objects.spec.backup_certificate,
        [&view.production.replicas, &view.stage.replicas],
    ]);
    Transfer {
        id: hash(&given.to_string()),
        upgrade: view.observation.desired.uid.clone(),
        barrier: view.token(),
        databases: view.databases().clone(),
        mode,
    }
}

/// The tail of each database, once every copy ends with that of this mode's Job.
pub fn tails(view: &UpgradeView<'_>, mode: TransferMode) -> Option<BTreeMap<DatabaseName, Tail>> {
    let id = transfer(view, mode).id;
    let mut tails = BTreeMap::new();
    for (replica, name, report) in copies(view) {
        let tail = report
            .filter(|report| report.is_untouched && report.transfer.job == id)?
            .transfer
            .tail?;
        let end = view.stage.facts.get(replica)?.position(name).lsn?;
        if end != tail.end || tails.entry(name.clone()).or_insert(tail).end != end {
            return None;
        }
    }
    Some(tails)
}

fn present<'a>(view: &UpgradeView<'a>) -> Option<&'a JobFacts> {
    view.observation.transfer.as_ref()?.job.as_ref().ok()?.as_ref()
}

/// What SQL Server has refused, and for how long. A replica that is not connected cannot join, and
/// that is no refusal.
pub fn refusal(view: &UpgradeView<'_>) -> Option<(String, Duration)> {
    let is_refused = |failing: &&Failing| {
        matches!(failing.work, Some(Work::JoinRestored(_)))
            && OnRefusal::Fail.is_refused(failing.number, failing.lasting)
    };
    let transfer =
        view.observation.transfer.as_ref().filter(|_| view.stage.why_down().is_none())?;
    let failing = transfer.failing.iter().find(is_refused)?;
    let why = format!("{} fails on {}: {}", failing.step, failing.of, failing.short());
    Some((why, failing.lasting))
}

/// The Job that brings refused copies up to the recovered database, if it has been started.
pub fn of_join<'a>(view: &UpgradeView<'a>) -> Option<&'a JobFacts> {
    present(view).filter(|job| job.id == transfer(view, TransferMode::Join).id)
}

/// The mode of the Job that should exist beside this plan.
fn wanted(view: &UpgradeView<'_>, plan: &Plan) -> Option<TransferMode> {
    let record = view.record;
    view.stage_claim().filter(|claim| claim.restores)?;
    let joins = refusal(view).is_some() || of_join(view).is_some();
    match (record.step, record.open_rehearsal()) {
        (UpgradeStep::Terminating, _) if joins => Some(TransferMode::Join),
        (UpgradeStep::Rehearsing, Some(rehearsal)) => match rehearsal.phase {
            RehearsalPhase::TakingOut if rehearsal.tail.is_some() && joins => {
                Some(TransferMode::Join)
            }
            _ if rehearsal.tail.is_some() => None,
            RehearsalPhase::TakingOut => Some(TransferMode::Rehearsal),
            _ => Some(TransferMode::Follow),
        },
        (UpgradeStep::ReadyForUpgrade, _) if is_about_to_fence(view, plan) => {
            Some(TransferMode::Cutover)
        }
        (UpgradeStep::ReadOnly | UpgradeStep::Synchronizing, _) => Some(TransferMode::Cutover),
        _ => record.is_preparing().then_some(TransferMode::Follow),
    }
}

fn is_about_to_fence(view: &UpgradeView<'_>, plan: &Plan) -> bool {
    let id = transfer(view, TransferMode::Cutover).id;
    let is_young =
        present(view).is_some_and(|job| job.id == id && job.lasting < CUTOVER_JOB_GRACE_PERIOD);
    view.record.is_starting()
        && copies(view).all(|(.., report)| report.is_none_or(|report| report.is_following()))
        && (is_young || matches!(plan.reason, Reason::Starting | Reason::Fencing))
}

/// The next step towards that Job. There is none as long as the present one was not read.
pub fn step(view: &UpgradeView<'_>, plan: &Plan) -> Option<Action> {
    let present = view.observation.transfer.as_ref()?.job.as_ref().ok()?.as_ref();
    let Some(mode) = wanted(view, plan) else {
        // While writers wait, nothing is done that can be done later.
        return present
            .filter(|_| !view.record.step.is_read_only())
            .map(|_| Action::ForgetTransfer);
    };
    // Another Job would take another tail.
    if tails(view, mode).is_some() {
        return None;
    }
    let wanted = transfer(view, mode);
    let Some(job) = present else { return Some(Action::StartTransfer(wanted)) };
    let has_ended = matches!(job.state, JobState::Ended(_))
        && job.lasting >= JOB_RETRY_DELAY
        && mode != TransferMode::Join;
    (job.id != wanted.id || has_ended).then_some(Action::ForgetTransfer)
}

/// Why the Job does not do its work.
pub fn problem(view: &UpgradeView<'_>) -> Option<Message> {
    let facts = view.observation.transfer.as_ref()?;
    let name = format!("Job {}-transfer", view.observation.desired.name);
    let mut failing = facts.failing.iter();
    if let Some(refusal) =
        failing.find(|failing| failing.work == Some(Work::StartJob(JobKind::Restore)))
    {
        return Some(format!("{name} cannot be created: {}", refusal.short()).into());
    }
    let job = present(view)?;
    let is_late = job.lasting >= JOB_START_GRACE_PERIOD;
    match &job.state {
        JobState::Ended(JobOutcome::Failed(problem)) => {
            let why = problem.message.clone();
            return Some(why.prefixed(format!("{name} has failed, and is repeated: ")));
        }
        JobState::Runs(why) if !why.is_empty() => {
            return is_late.then(|| format!("the pod of {name} is not running: {why}").into());
        }
        JobState::Ended(_) => return None,
        JobState::Runs(_) => {}
    }
    let mut readable = copies(view).filter(|(replica, ..)| facts.reports.contains_key(*replica));
    readable.find_map(|(replica, database, report)| {
        let copy = format!("{database} on {replica}");
        match report.filter(|report| report.is_fresh() && report.transfer.job == job.id) {
            Some(report) => Some(report.transfer.problem.clone()?.prefixed(format!("{copy}: "))),
            None => (job.lasting >= MAX_REPORT_AGE).then(|| {
                Message::with_remedy(
                    format!("{name} does not report on {copy}"),
                    "see its log; if that replica has another database of this name, drop it",
                )
            }),
        }
    })
}
