//! What a pass knows of the backups and restores of a group.

use crate::model::{
    DatabaseName, Lsn, Message,
    backup::{BackupReport, JobOutcome, JobResult, Problem},
    backup_spec::JobKind,
};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct BackupFacts {
    /// The reports of pods on the primary, as they were read last.
    pub reports: BTreeMap<DatabaseName, Reported>,
    /// How long this operator had known the present primary, databases and settings when it read
    /// them. Older reports say nothing about the present.
    pub expected_for: Duration,
    /// Why reports are missing, as far as SQL Server or Kubernetes show it.
    pub silence: String,
    /// What is wrong with the Secrets of stores, by their name.
    pub wrong_secrets: BTreeMap<String, Message>,
    /// The Jobs that were read. `None`: there is no such Job.
    pub jobs: BTreeMap<JobKind, Option<JobFacts>>,
    /// The last restore, if it has failed.
    pub restore_failure: Option<RestoreFailure>,
    /// The `Backup` objects that are not finished, the oldest first.
    pub requests: Vec<BackupRequest>,
    /// Those that were taken.
    #[serde(default)]
    pub taken: Vec<TakenBackup>,
    /// Whether the status has `restored`.
    pub was_restored: bool,
    /// Whether the status says that backups are paused.
    pub was_paused: bool,
    /// Whether the status says that the group is recoverable.
    #[serde(default)]
    pub was_recoverable: bool,
    /// The drill in the status.
    pub last_drill: Option<LastDrill>,
    /// Why a replica refuses to delete old entries from msdb.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub untrimmed: Option<String>,
    /// Where the last backup of each database ends, by `msdb` of all replicas, or why one could not
    /// be read. `None`: not read yet. It is read only while the volumes may have been restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remembered: Option<Result<BTreeMap<DatabaseName, Lsn>, String>>,
}

impl BackupFacts {
    pub fn report(&self, database: &DatabaseName) -> Option<&BackupReport> {
        self.reports.get(database).map(|row| &row.report)
    }

    /// The time of the newest log backup of any database, in Unix seconds.
    pub fn saved_until(&self) -> Option<i64> {
        let ends = self.reports.values().filter_map(|row| match &row.report {
            BackupReport::Protection(coverage) => coverage.to,
            BackupReport::Restoring { .. } => None,
        });
        ends.max().map(|time| time.as_second())
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RestoreFailure {
    /// The ID of its Job.
    pub id: String,
    pub problem: Problem,
    /// How long it had run.
    pub took: Duration,
    /// Whether another attempt is writing databases. One that fails at once does not count as
    /// progress.
    pub is_retried: bool,
}

/// One row of `master.dbo.quorate_backup`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Reported {
    pub report: BackupReport,
    /// Its age when it was read.
    pub age: Duration,
    /// The clock of the instance then, in seconds since 1970.
    pub read: i64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct JobFacts {
    /// [`crate::model::backup_spec::Job::id`]
    pub id: String,
    pub state: JobState,
    /// How long this operator has seen it in that state.
    pub lasting: Duration,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum JobState {
    /// It has not ended. The text says why its pod does not run yet, and is empty if it does.
    Runs(String),
    Ended(JobOutcome),
}

impl JobState {
    pub fn is_running(&self) -> bool {
        matches!(self, Self::Runs(why) if why.is_empty())
    }

    /// Its pod does not run yet.
    pub fn is_waiting(&self) -> bool {
        matches!(self, Self::Runs(_)) && !self.is_running()
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct BackupRequest {
    pub name: String,
    pub uid: String,
    pub keep_days: Option<u32>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_log: bool,
    /// The message in its status.
    #[serde(rename = "told")]
    pub message: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TakenBackup {
    pub name: String,
    pub keep_days: Option<u32>,
    /// What its status says, but for size and duration.
    pub done: JobResult,
    /// Whether its status says that it is in the store, and since when.
    pub is_stored: bool,
    pub since: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LastDrill {
    /// When it ended.
    pub at: Timestamp,
    /// A hash of the settings that it ran with.
    pub settings: String,
    /// What it has restored, or why it failed.
    pub outcome: Result<JobResult, Message>,
}
