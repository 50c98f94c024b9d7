//! The numbers about an upgrade that the metrics show. With twins, only the object that does the
//! work has more than its step.

use crate::{
    decide::{
        observation::upgrade::UpgradeStep,
        upgrade::{Reason, Record, UpgradeObservation},
    },
    model::upgrade::Approval,
    telemetry::{Metric, Sample},
};

pub fn samples(
    observation: &UpgradeObservation,
    record: Option<&Record>,
    reason: Reason,
) -> Vec<Sample> {
    let step = UpgradeStep::of(record);
    let labels = [("step", &step.to_string()), ("reason", &reason.to_string())];
    let mut samples = vec![Sample::new(Metric::UpgradeStep, labels, 1.0)];
    let Some(record) = record.filter(|record| record.cutover.leader().is_none()) else {
        return samples;
    };
    let is_read_only = record.cutover.window().is_some_and(|window| window.until.is_none());
    let seconds = record.read_only_seconds(observation.at).filter(|_| is_read_only).unwrap_or(0);
    let limit = observation.desired.read_only_limit();
    samples.push(Sample::new(Metric::UpgradeReadOnly, [], seconds as f64));
    samples.push(Sample::new(Metric::UpgradeReadOnlyLimit, [], limit as f64));
    if let Some(failure) = record.failure.as_ref().filter(|_| step == UpgradeStep::RolledBack) {
        let labels = [("reason", &failure.reason.to_string())];
        samples.push(Sample::new(Metric::UpgradeRolledBack, labels, 1.0));
    }
    let awaited = match (step, reason) {
        (UpgradeStep::ReadyForUpgrade, Reason::AwaitingApproval) => Some(Approval::Start),
        (UpgradeStep::Switching, Reason::AwaitingApproval) => Some(Approval::Switch),
        (UpgradeStep::Soaking, _) => Some(Approval::Retire),
        _ => None,
    };
    let is_paused = (step, reason) == (UpgradeStep::RunningScript, Reason::ScriptFailed);
    let awaited = awaited
        .filter(|approval| !record.allows(*approval))
        .or(is_paused.then_some(Approval::Script));
    if let Some(approval) = awaited {
        let labels = [("approval", &approval.to_string())];
        samples.push(Sample::new(Metric::UpgradeApproval, labels, 1.0));
    }
    samples
}
