//! Observes the backups and restores of a group: the reports of their pods on the primary, and
//! their Jobs. A reconcile waits a moment for that, unless a role has to change.

pub mod history;
pub mod remembered;
pub mod status;

pub use status::known;

use super::{
    connect::instances::Instances,
    readers::{ReadContext, Reader},
    runtime::background::{
        Background, MINIMAL_WAIT_TIMEOUT, QUERY_WAIT_TIMEOUT, ROUTINE_READ_INTERVAL,
    },
    watch::pod_errors::why_it_waits,
};
use crate::{
    decide::{
        Observation,
        backup::{Reason, recoverable, restore},
        observation::{JobFacts, JobState, Reported, RestoreFailure},
    },
    k8s::{
        self, Kube,
        upgrade::{AnnotatedJob, JobView},
    },
    model::{
        DatabaseName, Group, ReplicaName,
        backup::{BackupFault, BackupReport, JobOutcome, Problem, Store},
        backup_spec::JobKind,
        workload::Workload,
    },
    resources::{
        OWN_IMAGE,
        backup::{BACKUP, COMPONENT, ID, STREAM, deployment_name, job_name},
    },
    sql::probe,
};
use k8s_openapi::api::apps::v1::Deployment;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use strum::VariantArray as _;
use tokio::time::Instant;

/// The shortest and the longest pause between two readings while a change is expected. Otherwise it
/// is [`ROUTINE_READ_INTERVAL`].
const REPORT_READ_INTERVALS: (Duration, Duration) =
    (Duration::from_secs(1), Duration::from_secs(15));

/// What reports are about. When it changes, the older ones do not count any more.
#[derive(PartialEq)]
struct ReportScope {
    primary: Option<ReplicaName>,
    /// Empty while backups are paused.
    databases: Vec<DatabaseName>,
    store: Option<Store>,
    is_last: bool,
}

/// The ID and the state of a Job. `None`: there is no such Job.
pub type Found = Option<(String, JobState)>;

struct PodReports {
    at: Instant,
    reports: BTreeMap<DatabaseName, Reported>,
    silence: String,
    /// The reports have stopped, and there is no backup pod.
    lacks_pod: bool,
    jobs: Vec<(JobKind, Result<Found, k8s::Error>)>,
}

#[derive(Default)]
pub struct BackupReader {
    subject: Option<(ReportScope, Instant)>,
    reading: Background<PodReports>,
    /// The pause until the next reading.
    pause: Duration,
    /// The Jobs that were read, and since when they are like that.
    jobs: BTreeMap<JobKind, (Found, Instant)>,
    /// The resource versions of the Jobs that the watch has shown.
    watched: BTreeMap<JobKind, String>,
    /// Why a Job could not be read.
    wrong: Option<String>,
    /// Jobs that have to be read although they were absent.
    doubted: BTreeSet<JobKind>,
    restore_failure: Option<RestoreFailure>,
}

impl Reader for BackupReader {
    fn is_due(&self) -> bool {
        self.reading.is_due(self.pause)
    }

    async fn read(&mut self, context: ReadContext<'_>) {
        let ReadContext { observation, failures, shared, instances, is_steady, .. } = context;
        if observation.group.backups.is_asked_for() || self.has_job() {
            let group = &observation.group;
            let version = |kind: &JobKind| {
                Some((
                    *kind,
                    shared.stores.jobs.version(&group.namespace, &job_name(group, *kind))?,
                ))
            };
            let watched = JobKind::VARIANTS.iter().filter_map(version).collect();
            if std::mem::replace(&mut self.watched, watched) != self.watched {
                self.reading.cancel();
                self.reading.expire();
            }
            let may_wait = is_steady && observation.settled_primary().is_some();
            let timeout = if may_wait { QUERY_WAIT_TIMEOUT } else { MINIMAL_WAIT_TIMEOUT };
            self.ask(&shared.kube, instances, observation, timeout).await;
        } else {
            *self = Self::default();
        }
        failures.work("reading its Jobs", self.wrong.clone());
    }
}

impl BackupReader {
    /// Whether a restore has failed, or has run for more than a minute. Its copies then wait for
    /// the store, not for a link.
    pub fn is_restoring(&self) -> bool {
        let job = self.jobs.get(&JobKind::Restore);
        let runs = matches!(job, Some((Some((_, JobState::Runs(_))), since)) if since.elapsed() > Duration::from_secs(60));
        runs || self.restore_failure.is_some() && job.is_some_and(|(found, _)| found.is_some())
    }

    /// A Job was created or deleted, or may have been. What was read before does not count any
    /// more. After an error it does until the next reading, so that the step stays in the plan and
    /// its error gets into the status.
    pub fn forget(&mut self, kind: JobKind, answer: &Result<(), k8s::Error>) {
        if answer.is_ok() {
            self.jobs.remove(&kind);
            self.reading.cancel();
        }
        self.reading.expire();
        self.doubted.insert(kind);
    }

    async fn ask(
        &mut self,
        kube: &Kube,
        instances: &Instances,
        observation: &mut Observation,
        timeout: Duration,
    ) {
        let subject = subject(observation);
        if self.subject.as_ref().is_none_or(|(known, _)| *known != subject) {
            // The last reports stay until there are others, but they are too old to count.
            let read = self.reading.take().map(|mut read| {
                for row in read.reports.values_mut() {
                    row.age += read.at.elapsed() + REPORT_READ_INTERVALS.0;
                }
                PodReports { at: Instant::now(), ..read }
            });
            (self.subject, self.reading) =
                (Some((subject, Instant::now())), Background::with(read));
        }
        let primary = observation.primary_name().cloned();
        let since = self.subject.as_ref().map_or_else(Instant::now, |(_, since)| *since);
        let may_exist = |kind: &JobKind| {
            self.doubted.contains(kind) || !matches!(self.jobs.get(kind), Some((None, _)))
        };
        let kinds = JobKind::VARIANTS.iter().copied().filter(may_exist).collect();
        let before = self.reading.get().map(|reading| (reading.at, reading.reports.clone()));
        self.reading
            .ask_and_wait(self.pause, timeout, || {
                read(kube.clone(), instances.clone(), primary, kinds, before)
            })
            .await;
        self.take_jobs(if observation.is_importing() { JobKind::Import } else { JobKind::Restore });
        self.add_to(observation, since);
        let is_calm = matches!(recoverable::condition(observation), Some((Reason::Continuous, _)))
            || observation.group.backups.backup.is_none();
        let is_calm = is_calm
            && observation.backups.silence.is_empty()
            && self.jobs.len() == JobKind::VARIANTS.len()
            && !self.has_job();
        let changed = self.jobs.values().map(|(_, at)| *at).fold(since, Instant::max);
        // After a tail-log backup or a disaster, clients wait until the end of the Job is noticed.
        let job = self.jobs.get(&JobKind::Restore);
        let runs = matches!(job, Some((Some((_, state)), _)) if state.is_running());
        self.pause = if observation.is_importing() || runs && restore::is_new(observation) {
            REPORT_READ_INTERVALS.0
        } else if is_calm {
            ROUTINE_READ_INTERVAL
        } else {
            (changed.elapsed() / 10).clamp(REPORT_READ_INTERVALS.0, REPORT_READ_INTERVALS.1)
        };
    }

    fn has_job(&self) -> bool {
        self.jobs.values().any(|(found, _)| found.is_some())
    }

    /// `restores` is the kind of Job whose failure is remembered.
    fn take_jobs(&mut self, restores: JobKind) {
        let Some(reading) = self.reading.get_mut().filter(|reading| !reading.jobs.is_empty())
        else {
            return;
        };
        self.wrong = None;
        let began = self.jobs.get(&restores).map_or(reading.at, |(_, at)| *at);
        for (kind, answer) in reading.jobs.drain(..) {
            self.doubted.remove(&kind);
            match answer {
                Ok(found) if self.jobs.get(&kind).is_some_and(|(known, _)| *known == found) => {}
                Ok(found) => drop(self.jobs.insert(kind, (found, reading.at))),
                Err(error) => self.wrong = Some(error.to_string()),
            }
        }
        let Some((Some((id, state)), since)) = self.jobs.get(&restores) else { return };
        let lasting = reading.at - *since;
        let is_new = |row: &Reported| {
            matches!(row.report, BackupReport::Restoring { .. })
                && row.age + REPORT_READ_INTERVALS.1 < lasting
        };
        match (state, &mut self.restore_failure) {
            (JobState::Ended(JobOutcome::Failed(problem)), failure) if lasting.is_zero() => {
                *failure = Some(RestoreFailure {
                    id: id.clone(),
                    problem: problem.clone(),
                    took: *since - began,
                    is_retried: false,
                });
            }
            (JobState::Runs(_), Some(failure)) => {
                failure.is_retried |= reading.reports.values().any(is_new)
            }
            (JobState::Ended(JobOutcome::Done(_) | JobOutcome::NothingToRestore), failure) => {
                *failure = None
            }
            _ => {}
        }
    }

    fn add_to(&self, observation: &mut Observation, since: Instant) {
        let lacks_pod = self.reading.get().is_some_and(|reading| reading.lacks_pod);
        if lacks_pod && !recoverable::expected(observation).is_empty() {
            observation.upkeep.lacking_pods.insert(Workload::BackupPod);
        }
        let facts = &mut observation.backups;
        if let Some(reading) = self.reading.get() {
            (facts.reports, facts.silence) = (reading.reports.clone(), reading.silence.clone());
            facts.expected_for = reading.at - since;
        }
        let job = |(found, at): &(Found, Instant)| {
            found.clone().map(|(id, state)| JobFacts { id, state, lasting: at.elapsed() })
        };
        facts.jobs = self.jobs.iter().map(|(kind, known)| (*kind, job(known))).collect();

        facts.restore_failure.clone_from(&self.restore_failure);
    }
}

fn subject(observation: &Observation) -> ReportScope {
    ReportScope {
        primary: observation.primary_name().cloned(),
        databases: recoverable::expected(observation).into_iter().cloned().collect(),
        store: observation.backup_spec().map(|backup| backup.store.clone()),
        is_last: observation.awaits_last_backup(),
    }
}

async fn read(
    kube: Kube,
    instances: Instances,
    primary: Option<ReplicaName>,
    kinds: Vec<JobKind>,
    before: Option<(Instant, BTreeMap<DatabaseName, Reported>)>,
) -> Option<PodReports> {
    let group = &instances.group;
    let mut jobs = Vec::new();
    for kind in kinds {
        let answer = kube.job(&group.namespace, &job_name(group, kind), &group.uid).await;
        jobs.push((kind, answer.map(|job| id_and_state(job, &group.pods.prepare_image))));
    }
    let mut reading = PodReports {
        at: Instant::now(),
        reports: BTreeMap::new(),
        silence: String::new(),
        lacks_pod: false,
        jobs,
    };
    let Some(primary) = primary else { return Some(reading) };
    match instances.query_aside(&primary, probe::REPORTS).await {
        Ok(answer) => reading.reports = probe::read_reports(&answer),
        // The last reports grow older. If every volume is lost, they show how far the backups
        // reach.
        Err(error) => {
            let (at, reports) = before.unwrap_or((reading.at, BTreeMap::new()));
            reading.reports = reports;
            reading.reports.values_mut().for_each(|row| row.age += reading.at - at);
            reading.silence = format!("its reports on {primary} cannot be read: {error}");
            return Some(reading);
        }
    }
    if group.backups.backup.is_some()
        && reading.reports.values().all(|row| row.age > recoverable::REPORT_TIMEOUT)
    {
        let pods = kube
            .pods_with(&group.namespace, &format!("{BACKUP}={},{COMPONENT}={STREAM}", group.name))
            .await;
        reading.lacks_pod = pods.as_ref().is_ok_and(Vec::is_empty);
        reading.silence = match pods.as_deref() {
            Ok([pod, ..]) => why_it_waits(pod),
            Ok([]) => match refusal_of_backup_pod(&kube, group).await {
                Some(why) => format!("the pod is refused: {why:.300}"),
                None => "the pod does not exist".into(),
            },
            Err(error) => error.to_string(),
        };
    }
    Some(reading)
}

/// What the Deployment says about a pod that it cannot create.
async fn refusal_of_backup_pod(kube: &Kube, group: &Group) -> Option<String> {
    let found = kube.get::<Deployment>(&group.namespace, &deployment_name(group)).await.ok()??;
    let conditions = found.status?.conditions?;
    let failure = conditions.into_iter().find(|condition| condition.type_ == "ReplicaFailure")?;
    failure.message.filter(|_| failure.status == "True")
}

/// Interprets a Job that runs `quorate pod`. `own_image` is the image that a new Job would get.
pub fn id_and_state((view, mut annotations): AnnotatedJob, own_image: &String) -> Found {
    let state = job_state(view)?;
    // Without its ID, a Job that waits with another image is replaced.
    let is_outdated = state.is_waiting() && annotations.get(OWN_IMAGE) != Some(own_image);
    Some((annotations.remove(ID).filter(|_| !is_outdated).unwrap_or_default(), state))
}

fn job_state(view: JobView) -> Option<JobState> {
    Some(match view {
        JobView::Absent => return None,
        JobView::Running(pod) => {
            JobState::Runs(pod.map_or_else(|refused| refused, |pod| why_it_waits(&pod)))
        }
        JobView::Complete(words, _) | JobView::Failed(words) => {
            JobState::Ended(serde_json::from_str(&words).unwrap_or_else(|_| {
                let last = words.lines().next_back().unwrap_or_default();
                let message = format!("the Job's pod was terminated before it finished ({last})");
                JobOutcome::Failed(Problem::new(BackupFault::BackupFailed, message))
            }))
        }
    })
}
