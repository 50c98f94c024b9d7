//! Whether the old version may be removed. That is judged anew in every reconcile after the switch,
//! because the old version may have become the only copy.

use super::{Plan, Reason, Record, UpgradeObservation, UpgradeStep, discard, traffic};
use crate::model::Message;

/// The reason of `SafeToRetire` while nothing is against it but data that only the old version has,
/// or may have. A person may give that data up.
pub const ONLY_COPIES: &str = "OnlyCopies";

/// The plan while the new version is lost and the old one still exists.
pub fn if_lost(observation: &UpgradeObservation, record: &Record) -> Option<Plan> {
    let is_over = record.is_switched() && record.step >= UpgradeStep::Soaking;
    if !is_over || observation.production.is_gone() || discard::is_wanted(observation, record) {
        return None;
    }
    if observation.successor.is_some() {
        return None;
    }
    let old = &observation.production.group;
    let new = &observation.stage.group;
    let what = match &observation.stage.found {
        None if observation.stage.is_gone() => "does not exist",
        Some(stage) if stage.uid != record.inputs.stage && is_empty(observation) => {
            "was re-created, and has no databases yet"
        }
        _ => return None,
    };
    let message = Message::with_remedy(
        format!(
            "users were switched to AvailabilityGroup {new}, which {what}; keep {old}, which may \
             have the only copy"
        ),
        format!(
            "apply {new} again, so that it finds its volumes or backups; or go back with \
             spec.abort and spec.discardStageWrites, without the writes since the switch{}",
            discard::hint(observation)
        ),
    );
    Some(Plan::new(Reason::NewVersionLost, message))
}

/// Why the old version is still needed. `None`: the new one serves, and can be restored if it has
/// backups.
pub fn need_for_old_version(observation: &UpgradeObservation) -> Option<String> {
    if observation.desired.abort && observation.desired.discards {
        return Some("spec.abort and spec.discardStageWrites ask for going back to it".into());
    }
    let Some(stage) = &observation.stage.found else {
        let later = observation.successor.as_ref();
        let later = later.map(|name| format!(", and this upgrade does not check {name}"));
        let missing = observation.stage.why_missing();
        return Some(format!("AvailabilityGroup {missing}{}", later.unwrap_or_default()));
    };
    let new = &stage.name;
    if stage.primary().is_none() {
        return Some(format!("{new} has no primary that responds"));
    }
    if is_empty(observation) {
        return Some(format!("{new} has no databases"));
    }
    if let Some(Err(why)) = stage.recoverable.as_ref().filter(|_| stage.leads()) {
        return Some(format!("{new} is not recoverable: {why}"));
    }
    traffic::closed_port(observation)
}

fn is_empty(observation: &UpgradeObservation) -> bool {
    let stage = observation.stage.found.as_ref();
    stage.is_some_and(|stage| stage.primary().is_some() && stage.group_databases().is_empty())
}
