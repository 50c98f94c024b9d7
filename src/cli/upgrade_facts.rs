//! What the commands read from a `RollingUpgrade`.

use super::names;
use crate::{
    api::{
        RollingUpgrade,
        condition::{find, is_true},
    },
    decide::{
        observation::upgrade::UpgradeStep,
        upgrade::{Reason, Record},
    },
    model::{condition::ConditionType, upgrade::ScriptStatus},
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

pub(super) fn condition(upgrade: &RollingUpgrade, kind: ConditionType) -> Option<&Condition> {
    find(&upgrade.status.as_ref()?.conditions, kind)
}

pub(super) fn ready_reason(upgrade: &RollingUpgrade) -> Option<Reason> {
    condition(upgrade, ConditionType::Ready)?.reason.parse().ok()
}

pub(super) fn message(upgrade: &RollingUpgrade) -> &str {
    condition(upgrade, ConditionType::Ready).map_or("not reconciled yet", |ready| &ready.message)
}

/// Whether users are on the new version.
pub(super) fn is_switched(upgrade: &RollingUpgrade) -> bool {
    use UpgradeStep::{Retiring, Soaking, Succeeded};
    matches!(names::step(upgrade), Soaking | Retiring | Succeeded)
        && condition(upgrade, ConditionType::Ready).is_some_and(is_true)
}

pub(super) fn script_status(upgrade: &RollingUpgrade) -> Option<&ScriptStatus> {
    upgrade.status.as_ref()?.script.as_ref()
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
