//! What has become of a release, in words, as JSON and as an exit code.

use crate::{
    api::RollingUpgrade,
    cli::{
        Answer, Exit, names,
        screen::as_paragraph,
        status_json,
        upgrade_facts::{database_name, is_switched, message, ready_reason, record},
    },
    decide::{observation::upgrade::UpgradeStep, upgrade::Reason},
};
use kube::ResourceExt as _;
use serde::Serialize;
use serde_json::{Value, json};

/// The annotation of an upgrade that this command has made: a hash of what was asked for. It is
/// empty while nothing is.
pub(super) const REQUEST: &str = "quorate.dev/request";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum ReleaseOutcome {
    Switched,
    NothingPending,
    /// The upgrade goes on, and the command was not asked to wait.
    Started,
    /// The approved step is done, and the next one needs an approval.
    AwaitingApproval,
    /// There is no result yet.
    Open,
    /// The upgrade has another script than the one that was waited for.
    Replaced,
    /// Writes have not stopped.
    Refused,
    RolledBack,
}

impl ReleaseOutcome {
    /// What a status says, if it describes the present spec and script.
    pub(super) fn of(upgrade: &RollingUpgrade) -> Self {
        match (names::step(upgrade), ready_reason(upgrade)) {
            _ if is_switched(upgrade) => Self::Switched,
            (UpgradeStep::RolledBack, _) => Self::RolledBack,
            (_, Some(Reason::NewVersionLost)) => Self::Refused,
            (
                step,
                Some(
                    Reason::InvalidSpec
                    | Reason::PreflightFailed
                    | Reason::ScriptWrong
                    | Reason::RehearsalFailed
                    | Reason::WindowTooLong
                    | Reason::StageKept
                    | Reason::StartDeadlinePassed,
                ),
            ) if step <= UpgradeStep::ReadyForUpgrade => Self::Refused,
            _ => Self::Open,
        }
    }

    pub fn exit(self) -> Exit {
        match self {
            Self::Switched | Self::NothingPending | Self::Started | Self::AwaitingApproval => {
                Exit::Done
            }
            Self::Open | Self::Replaced => Exit::Failed,
            Self::Refused => Exit::InTheWay,
            Self::RolledBack => Exit::RolledBack,
        }
    }

    fn heading(self) -> &'static str {
        match self {
            Self::Switched => "Done: ",
            Self::NothingPending => "Nothing is pending: ",
            Self::Started => "",
            Self::AwaitingApproval => "Waiting for the next approval: ",
            Self::Open => "No result yet: ",
            Self::Replaced => "No result for this script: ",
            Self::Refused => "Refused: ",
            Self::RolledBack => "Rolled back: ",
        }
    }
}

#[derive(Debug)]
pub struct ReleaseReport {
    pub outcome: ReleaseOutcome,
    message: String,
    upgrade: Value,
}

impl ReleaseReport {
    pub(super) fn without_upgrade(outcome: ReleaseOutcome, message: impl Into<String>) -> Self {
        Self { outcome, message: message.into(), upgrade: Value::Null }
    }

    pub(in crate::cli) fn of(outcome: ReleaseOutcome, upgrade: RollingUpgrade) -> Self {
        let name = upgrade.name_any();
        let status = upgrade.status.clone().unwrap_or_default();
        let namespace = upgrade.namespace().unwrap_or_default();
        let mut said = message(&upgrade).trim_end_matches('.');
        // That remedy is for people who have a manifest.
        if ready_reason(&upgrade) == Some(Reason::RehearsalFailed)
            && upgrade.annotations().contains_key(REQUEST)
        {
            said = said.rsplit_once(". To fix: ").map_or(said, |(cause, _)| cause);
        }
        let message = match outcome {
            ReleaseOutcome::Switched => {
                let pause =
                    status.read_only.map(|time| format!(" after a pause of {} s", time.seconds));
                let stage = &upgrade.spec.stage.availability_group;
                format!("users are on {stage}{}", pause.unwrap_or_default())
            }
            ReleaseOutcome::Started | ReleaseOutcome::Open => {
                let database = database_name(&upgrade);
                let wait = format!("kubectl quorate upgrade {database} -n {namespace} --wait");
                format!(
                    "{name} is in step {}: {said}. To wait for it: {wait}",
                    names::step(&upgrade)
                )
            }
            ReleaseOutcome::Replaced => format!("{name} has another script, and reports: {said}"),
            _ => {
                // The first status after a rollback does not have the cause yet.
                let failure = record(&upgrade).and_then(|record| record.failure).filter(|it| {
                    outcome == ReleaseOutcome::RolledBack && !said.contains(&it.message)
                });
                let cause =
                    failure.map(|it| format!("{} in {}: {}; ", it.reason, it.step, it.message));
                let attempt = status.attempt.unwrap_or(1);
                format!("{name}, attempt {attempt}: {}{said}", cause.unwrap_or_default())
            }
        };
        Self { outcome, message, upgrade: status_json::upgrade(upgrade) }
    }

    pub(in crate::cli) fn saying(self, message: String) -> Self {
        Self { message, ..self }
    }

    /// Adds a sentence.
    pub(super) fn and(self, sentence: &str) -> Self {
        Self { message: format!("{}. {sentence}", self.message), ..self }
    }

    pub fn answer(&self) -> Answer {
        let Self { outcome, message, upgrade } = self;
        Answer {
            text: as_paragraph(&format!("{}{message}", outcome.heading())),
            json: json!({ "result": outcome, "message": message, "upgrade": upgrade }),
        }
    }
}
