//! What the commands read from a `RollingUpgrade`.

use crate::{
    api::{RollingUpgrade, condition::find},
    decide::upgrade::{Reason, Record},
    model::condition::ConditionType,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

pub(super) fn condition(upgrade: &RollingUpgrade, kind: ConditionType) -> Option<&Condition> {
    find(&upgrade.status.as_ref()?.conditions, kind)
}

pub(super) fn ready_reason(upgrade: &RollingUpgrade) -> Option<Reason> {
    condition(upgrade, ConditionType::Ready)?.reason.parse().ok()
}

/// The name that stays the same through the upgrade, if it has one.
pub(super) fn database_name(upgrade: &RollingUpgrade) -> &str {
    let spec = &upgrade.spec;
    spec.traffic.database.as_deref().unwrap_or(&spec.stage.availability_group)
}

/// Whether users were led back after the switch. The stage then keeps their writes for good.
pub(super) fn was_discarded(upgrade: &RollingUpgrade) -> bool {
    record(upgrade).is_some_and(|record| record.failed_for(Reason::Discarded))
}

/// Whether the upgrade of this name in the other region does the work.
pub(super) fn follows(upgrade: &RollingUpgrade) -> bool {
    record(upgrade).is_some_and(|record| record.cutover.leader().is_some())
}

pub(super) fn record(upgrade: &RollingUpgrade) -> Option<Record> {
    let record = upgrade.status.as_ref()?.record.clone()?;
    serde_json::from_value(record.into_iter().collect()).ok()
}
