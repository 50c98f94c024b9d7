//! The file that a self-test writes. `docs/results/` keeps those that people have posted, so fields
//! are only ever added.

use super::checks::{CheckLevel, ClusterCheck};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::{BTreeMap, BTreeSet};
use strum::{Display, VariantArray};

pub use super::step::TestStep;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Display)]
#[strum(serialize_all = "lowercase")]
pub enum StepVerdict {
    Passed,
    #[strum(to_string = "FAILED")]
    Failed,
    /// This SQL Server does not do what an unverified feature needs. Nothing was lost.
    Unsupported,
    Skipped,
    /// The test itself could not go on, so the step says nothing about the group.
    #[strum(to_string = "ERROR")]
    Error,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FailureCause {
    /// The table lacks acknowledged rows.
    RowsMissing,
    /// It has rows that were refused, or some twice.
    WrongRows,
    /// A restore has the rows of another time.
    WrongMoment,
    /// SQL Server or Quorate refused something, or did something else.
    Refused,
    TimedOut,
}

#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StepRecord {
    pub step: TestStep,
    pub verdict: StepVerdict,
    /// The version of SQL Server at its end.
    pub version: Option<String>,
    pub seconds: f64,
    /// The sum of all times of more than half a second without an acknowledged write.
    pub writes_stopped_seconds: Option<f64>,
    pub acknowledged_rows: Option<usize>,
    pub missing_rows: Option<usize>,
    pub cause: Option<FailureCause>,
    pub message: Option<String>,
    /// After a failure, the name of the scratch group. The report has its files under that name.
    pub group: Option<String>,
    /// After a failure, the statements that SQL Server has refused during the step, with its
    /// errors.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refused_statements: Vec<String>,
    /// After a failure, what each instance says about the copies of the databases.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub copies: BTreeMap<String, Vec<String>>,
    /// After a failure, the last lines of each instance's error log.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub error_logs: BTreeMap<String, Vec<String>>,
}

impl StepRecord {
    pub fn new(step: TestStep, verdict: StepVerdict) -> Self {
        Self {
            step,
            verdict,
            version: None,
            seconds: 0.0,
            writes_stopped_seconds: None,
            acknowledged_rows: None,
            missing_rows: None,
            cause: None,
            message: None,
            group: None,
            refused_statements: Vec::new(),
            copies: BTreeMap::new(),
            error_logs: BTreeMap::new(),
        }
    }

    /// What was measured, in words. It is empty if nothing was.
    pub fn figures(&self) -> String {
        let stopped = self.writes_stopped_seconds.map(|it| format!("writes stopped {it:.1} s"));
        let rows = self.missing_rows.zip(self.acknowledged_rows);
        let rows = rows.map(|(missing, all)| format!("{missing} of {all} rows missing"));
        Vec::from_iter(stopped.into_iter().chain(rows)).join(", ")
    }
}

/// What nobody has verified on a real engine, as far as a step comes by it.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    Display,
    VariantArray,
)]
pub enum Assumption {
    #[strum(to_string = "FAILOVER works while the replica's own endpoint is stopped")]
    FailoverWithStoppedEndpoint,
    #[strum(to_string = "A crashed primary restarts as RESOLVING")]
    PrimaryRestartsResolving,
    #[strum(to_string = "A failover stays in the same recovery fork")]
    FailoverKeepsFork,
    #[strum(to_string = "An image prints its version in a confined pod")]
    ImagePrintsVersion,
    #[strum(to_string = "The owner is dbo on a seeded copy")]
    OwnerIsDboOnSeededCopy,
    #[strum(to_string = "A point in time is restored to within two seconds")]
    StopAtIsExact,
    #[strum(to_string = "Restored copies join without seeding")]
    RestoredCopiesJoin,

    #[strum(to_string = "A secondary behind a distributed AG can take its copy out")]
    FollowerLendsCopy,
    #[strum(to_string = "No commit of SQL Server's own makes an upgrade roll back")]
    OwnCommitsAreRecognized,
    #[strum(to_string = "Copies from log backups become a stage without seeding")]
    StageFollowsLogBackups,
    #[strum(to_string = "A listener on 0.0.0.0 routes readers")]
    ListenerRoutes,
    #[strum(to_string = "An encrypted database is seeded")]
    EncryptedDatabaseIsSeeded,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum EngineKind {
    /// No instance has answered.
    #[default]
    Unknown,
    StandIn,
    SqlServer,
}

impl EngineKind {
    /// By `@@VERSION`.
    pub fn of_banner(banner: &str) -> Self {
        if banner.contains("stand-in") {
            Self::StandIn
        } else if banner.contains("Microsoft Corporation") {
            Self::SqlServer
        } else {
            Self::Unknown
        }
    }
}

#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SelftestResult {
    pub started: Timestamp,
    /// The version of the plugin.
    pub quorate: String,
    pub quorate_digest: Option<String>,
    pub kubernetes: Option<String>,
    pub engine: EngineKind,
    pub version: Option<String>,
    /// Only an image of Microsoft's registry is named.
    pub image: Option<String>,
    pub image_digest: Option<String>,
    pub edition: Option<String>,
    /// Replicas by their mode.
    pub replicas: BTreeMap<String, usize>,
    pub commit_seconds: Option<f64>,
    /// The first role that the crashed primary reported after its restart.
    pub first_role_after_crash: Option<String>,
    pub checks: Vec<(ClusterCheck, CheckLevel)>,
    pub steps: Vec<StepRecord>,
    /// Where one is false, Quorate took its fallback, or the step says what does not work.
    pub assumptions: BTreeMap<Assumption, bool>,
    /// The reasons of the groups' Warning events.
    pub warnings: BTreeSet<String>,
    pub interrupted: bool,
    /// After a failure, the files of `kubectl quorate report` by their names.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub report: BTreeMap<String, String>,
}

impl SelftestResult {
    pub fn with_verdict(&self, verdict: StepVerdict) -> impl Iterator<Item = &StepRecord> {
        self.steps.iter().filter(move |step| step.verdict == verdict)
    }

    pub fn has_failed_check(&self) -> bool {
        self.checks.iter().any(|(_, level)| *level == CheckLevel::Failed)
    }

    pub fn has_failed(&self) -> bool {
        self.has_failed_check() || self.with_verdict(StepVerdict::Failed).next().is_some()
    }

    pub fn is_incomplete(&self) -> bool {
        self.interrupted || self.with_verdict(StepVerdict::Error).next().is_some()
    }
}
