//! What is recorded of a rehearsal, and what follows from it (docs/design/upgrades.md,
//! "Rehearsal").

use super::{Inputs, Reason};
use crate::model::{
    Message, ReplicaName,
    name::hash,
    upgrade::{DesiredUpgrade, RehearsalMode, Script},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// A result counts for this many milliseconds, because data grows.
pub const MAX_REHEARSAL_AGE_MS: i64 = 7 * 24 * 3_600_000;
/// Seconds of the steps that are not rehearsed. They are those of the lab
/// (docs/reference/measurements.md), rounded up.
const SYNCHRONIZE_STEP_SECONDS: i64 = 1;
const TERMINATE_STEP_SECONDS: i64 = 3;
const SWITCH_STEP_SECONDS: i64 = 2;
/// Seconds of `terminate` as measured. A rehearsal promotes nothing, so it cannot time that.
const PROMOTION_SECONDS: i64 = 2;
/// Milliseconds that are added to the time of the Job: Kubernetes counts whole seconds, and the
/// real step also creates a login.
pub const JOB_OVERHEAD_MS: i64 = 1_000;
/// Percent that are added to the sum of the parts.
const ESTIMATE_MARGIN_PERCENT: i64 = 30;

/// One rehearsal. Times are milliseconds, and moments count from 1970.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Rehearsal {
    /// When it began.
    pub at: i64,
    /// Hash of the script.
    pub script: String,
    /// Hash of everything that is tried, see [`subject`].
    pub subject: String,
    /// `spec.script.timeoutSeconds` when it began.
    pub timeout: u64,
    /// `spec.retry` when it began.
    pub retry: Option<String>,
    /// The replica of the stage on which it runs.
    pub lent: ReplicaName,
    pub phase: RehearsalPhase,
    /// How long the stage took to close that replica to clients.
    pub fence: Option<i64>,
    /// The message to the other region whose answer is being timed.
    pub ping: Option<Ping>,
    /// The last log backup, once every copy of a stage that follows log backups has it.
    pub tail: Option<RestoredTail>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RestoredTail {
    /// When the operator saw that.
    pub at: i64,
    /// How long its backup and its restores took.
    pub took: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Ping {
    pub sent: i64,
    /// The first one only makes the other region poll often, as it does during the cutover.
    pub is_first: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all_fields = "camelCase")]
pub enum RehearsalPhase {
    /// The replica's copies leave the group and are recovered.
    TakingOut,
    /// The Job runs. `log_before` is the sum of
    /// [`crate::decide::distributed::facts::Marks::log_bytes`] before it.
    Running { since: i64, log_before: i64 },
    /// The queries of `spec.verify` run.
    Verifying { since: i64, measured: Measured },
    /// The copies are dropped, and re-created from the stage's primary.
    Returning(RehearsalOutcome),
    /// The stage is whole again.
    Over(RehearsalOutcome),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RehearsalOutcome {
    Passed(Measured),
    /// The value is the error of the script, or says which query gave another answer.
    Failed(String),
    /// The copies could not be opened, so the script has not run. The value says why.
    NotOpened(String),
    /// It was ended early, and has no result.
    Abandoned,
}

#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Measured {
    /// Milliseconds of the script. For a user's own Job, the start of its pod is included.
    pub script: i64,
    /// Milliseconds of the queries.
    pub verify: i64,
    /// Bytes of log that the script wrote.
    pub log_bytes: i64,
    /// Bytes of log that the stage had not received or redone at the end.
    pub lag_bytes: i64,
    /// Bytes a second at which the stage's primary re-created the copies. `None`: SQL Server did
    /// not report it.
    pub rate: Option<i64>,
    /// The file that took longest. `None`: the Job is the user's own.
    pub slowest: Option<String>,
    /// Milliseconds from asking a group for a fence until that was seen in force.
    pub fence: Option<i64>,
    /// Milliseconds of the longest open transaction on production.
    pub transaction: Option<i64>,
    /// Milliseconds until the other region had answered. `None`: there is none.
    pub round_trip: Option<i64>,
    /// Bytes a second at which that region was seeded. `None`: not known.
    pub twin_rate: Option<i64>,
    /// Milliseconds for the backup and the restores of the last log backup.
    pub tail: Option<i64>,
    /// Milliseconds from then until the copies were recovered, converted and joined.
    pub recovery: Option<i64>,
}

/// A hash of what a rehearsal tries. Time limits are not in it: they change no measurement.
pub fn subject(inputs: &Inputs) -> String {
    let DesiredUpgrade { script, verify, .. } = &inputs.desired;
    let tried = serde_json::json!([inputs.script, inputs.databases, script, verify]);
    hash(&format!("{tried}{}", if inputs.converts { " with a conversion" } else { "" }))
}

impl Rehearsal {
    /// Whether its result counts for these inputs at this moment. A script that has failed may pass
    /// with more time, or on corrected data.
    pub fn counts(&self, inputs: &Inputs, at: i64) -> bool {
        let has_passed = matches!(self.phase, RehearsalPhase::Over(RehearsalOutcome::Passed(_)));
        let desired = &inputs.desired;
        let is_retried =
            self.timeout != desired.script_time.as_secs() || self.retry != desired.retry;
        (has_passed || !is_retried)
            && self.subject == subject(inputs)
            && at.saturating_sub(self.at) < MAX_REHEARSAL_AGE_MS
    }

    pub fn is_over(&self) -> bool {
        matches!(self.phase, RehearsalPhase::Over(_))
    }
}

/// Whole seconds, rounded up.
fn seconds(amount: i64, per_second: i64) -> i64 {
    amount.max(0).saturating_add(per_second - 1) / per_second
}

impl Measured {
    /// Seconds that it takes to send this much log to a replica.
    fn sending(&self, bytes: i64) -> i64 {
        self.rate.filter(|rate| *rate > 0).map_or(0, |rate| seconds(bytes, rate))
    }

    /// Seconds until the stage has the last of production's log.
    fn catching_up(&self) -> i64 {
        self.tail.map_or_else(|| self.sending(self.lag_bytes), |tail| seconds(tail, 1_000))
    }

    /// Seconds that the script's log takes to the other region, for which the switch waits.
    fn sending_to_twin(&self) -> i64 {
        self.twin_rate.filter(|rate| *rate > 0).map_or(0, |rate| self.log_bytes / rate)
    }

    /// Seconds of the script in the real run. Alone, the lent replica did not wait for secondaries.
    fn script_seconds(&self) -> i64 {
        seconds(self.script, 1_000).max(self.sending(self.log_bytes))
    }

    /// Predicted seconds of each part of the read-only time, by the names of
    /// `status.readOnly.parts`.
    pub fn parts(&self, desired: &DesiredUpgrade) -> [(&'static str, i64); 6] {
        // The other region confirms the barrier, the script's end and the superseded mark.
        let round_trip = seconds(self.round_trip.unwrap_or(0), 1_000);
        [
            ("drain", desired.drain.as_secs() as i64),
            (
                "synchronize",
                self.catching_up().saturating_add(SYNCHRONIZE_STEP_SECONDS + round_trip),
            ),
            ("terminate", seconds(self.recovery.unwrap_or(0), 1_000).max(TERMINATE_STEP_SECONDS)),
            ("script", self.script_seconds()),
            // The script may write most of its log at its end.
            ("verify", seconds(self.verify, 1_000).max(self.sending_to_twin()) + round_trip),
            ("switch", SWITCH_STEP_SECONDS + round_trip),
        ]
    }

    /// Seconds for which production is read-only if all goes as in the rehearsal. Draining,
    /// synchronizing and switching each take about as long as closing a fence did.
    pub fn expected(&self, desired: &DesiredUpgrade) -> i64 {
        let fence = self.fence.unwrap_or(1_000);
        let script = (self.script - JOB_OVERHEAD_MS)
            .max(self.sending(self.log_bytes).saturating_sub(1).saturating_mul(1_000));
        let parts = [
            self.transaction.unwrap_or(0).min(desired.drain.as_millis() as i64),
            fence.saturating_add(self.round_trip.unwrap_or(0)).saturating_mul(3),
            self.tail.unwrap_or_else(|| self.sending(self.lag_bytes).saturating_mul(1_000)),
            self.recovery.unwrap_or(PROMOTION_SECONDS * 1_000),
            script.saturating_add(self.verify).max(self.sending_to_twin().saturating_mul(1_000)),
        ];
        seconds(parts.into_iter().fold(0, i64::saturating_add), 1_000).min(self.predicted(desired))
    }

    /// Seconds for which production is read-only at worst.
    pub fn predicted(&self, desired: &DesiredUpgrade) -> i64 {
        let parts = self.parts(desired).map(|(_, seconds)| seconds);
        let sum = parts.into_iter().fold(0, i64::saturating_add);
        seconds(sum.saturating_mul(100 + ESTIMATE_MARGIN_PERCENT), 100)
    }

    /// The prediction beside the limit.
    pub fn in_words(&self, desired: &DesiredUpgrade) -> String {
        let predicted = self.predicted(desired);
        let allowed = desired.read_only.as_secs();
        let expected = self.expected(desired);
        let unknown = match self.round_trip.is_some() && self.twin_rate.is_none() {
            true => format!(
                ", plus the time that {} MiB of log take to the other region, whose rate is unknown",
                self.log_bytes >> 20
            ),
            false => String::new(),
        };
        format!(
            "the rehearsal predicts {predicted} s without writes (limit {allowed} s) at worst, and expects {expected} s{unknown}"
        )
    }

    /// Says which limit the real run would exceed, with the remedy.
    fn too_long(&self, desired: &DesiredUpgrade) -> Option<Message> {
        let script = self.script_seconds();
        let timeout = desired.script_time.as_secs() as i64;
        let recovery =
            self.recovery.map(|took| format!(", and recovery {} s", seconds(took, 1_000)));
        let recovery = recovery.unwrap_or_default();
        let (what, limit) = if self.predicted(desired) > desired.read_only_limit() {
            (
                format!("{}; the script takes {script} s{recovery}", self.in_words(desired)),
                "readOnly.maximumSeconds",
            )
        } else if script > timeout {
            (
                format!("the rehearsal predicts {script} s for the script (limit {timeout} s)"),
                "script.timeoutSeconds",
            )
        } else {
            return None;
        };
        let mib = self.log_bytes >> 20;
        let to_twin = self.sending_to_twin();
        let faster = if to_twin > script {
            format!("write less log (sending its {mib} MiB to the other region takes {to_twin} s)")
        } else if script > seconds(self.script, 1_000) {
            format!("write less log (sending its {mib} MiB to the secondaries takes that long)")
        } else if let Some(file) = &self.slowest {
            format!("speed up its slowest file {file}")
        } else {
            "speed it up".into()
        };
        Some(match desired.script {
            Script::Nothing => Message::with_remedy(what, format!("raise spec.{limit}")),
            _ => Message::with_remedy(what, format!("{faster}, or raise spec.{limit}")),
        })
    }
}

impl RehearsalOutcome {
    /// Why the rehearsal has failed, and what to do. `None`: it has not.
    pub fn failure(&self) -> Option<Message> {
        let (why, consequence, remedy) = match self {
            Self::Passed(_) | Self::Abandoned => return None,
            Self::Failed(why) => (
                why,
                "production was not touched",
                "correct the script or spec.verify to rehearse again; to rerun it unchanged, change \
                 spec.retry",
            ),
            Self::NotOpened(why) => (
                why,
                "the script has not run, and production was not touched",
                "change spec.retry to rehearse again; if SQL Server keeps refusing the copies, \
                 report its error and update in place",
            ),
        };
        Some(Message::with_remedy(format!("{}; {consequence}", why.trim_end_matches('.')), remedy))
    }
}

/// What an attempt has to do about rehearsals before production becomes read-only.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RehearsalNeed {
    GoOn,
    Rehearse,
    /// Wait for a person.
    Wait(Reason, Message),
}

impl RehearsalNeed {
    /// A prediction that is too long holds the upgrade even when `spec.rehearsal` was removed,
    /// which is how `Only` ends, and until there is a newer one. A failure does not: its cause may
    /// lie in the rehearsal itself, and the real run can be rolled back.
    pub fn of(last: Option<&Rehearsal>, inputs: &Inputs, at: i64) -> Self {
        let desired = &inputs.desired;
        let counts = last.is_some_and(|last| last.counts(inputs, at));
        match (last.map(|last| &last.phase), inputs.rehearsal()) {
            (_, Some(_)) if !counts => Self::Rehearse,
            (Some(RehearsalPhase::Over(RehearsalOutcome::Passed(measured))), mode) => {
                match measured.too_long(desired) {
                    Some(message) => {
                        let renew = "this result is outdated: set spec.rehearsal for a new one";
                        let message = if counts { message } else { message.with_advice(renew) };
                        Self::Wait(Reason::WindowTooLong, message)
                    }
                    None if mode == Some(RehearsalMode::Only) => {
                        let message = measured.in_words(desired)
                            + "; to start the upgrade, remove spec.rehearsal";
                        Self::Wait(Reason::Rehearsed, message.into())
                    }
                    None => Self::GoOn,
                }
            }
            (_, None) => Self::GoOn,
            (Some(RehearsalPhase::Over(outcome)), Some(_)) if let Some(why) = outcome.failure() => {
                Self::Wait(Reason::RehearsalFailed, why)
            }
            (_, Some(_)) => Self::Rehearse,
        }
    }
}
