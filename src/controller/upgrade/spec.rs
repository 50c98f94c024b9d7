//! What the spec of an upgrade asks for, and what its status has recorded.

use super::finalizer;
use crate::{
    api::{self, RollingUpgrade, v1alpha1::rolling_upgrade::OldPods},
    decide::{
        observation::upgrade::UpgradeStep,
        upgrade::{Reason, Record},
    },
    model::{GroupName, upgrade::DesiredUpgrade},
};

/// The record in a status. The record says what was done already, so nothing may happen while it
/// cannot be read.
pub fn record_of(object: &RollingUpgrade) -> Result<Option<Record>, String> {
    let Some(record) = object.status.as_ref().and_then(|status| status.record.clone()) else {
        return Ok(None);
    };
    serde_json::from_value(record.into_iter().collect())
        .map(Some)
        .map_err(|error| halted(object, &format!("status.record cannot be read: {error}")))
}

/// An error that only the deletion of the upgrade ends.
fn halted(object: &RollingUpgrade, why: &str) -> String {
    let advice = finalizer::advice(object);
    format!("{why}; upgrade halted; to unfence production, delete this RollingUpgrade{advice}")
}

/// The record, and what the spec asks for in this attempt. While an attempt is under way, the spec
/// with which it began applies, with the changes that [`DesiredUpgrade::amended`] takes. The third
/// value is a sentence about what does not count. Fails if something cannot be read.
pub fn read(
    object: &RollingUpgrade,
) -> Result<(Option<Record>, DesiredUpgrade, Option<String>), String> {
    let record = record_of(object)?;
    if record.as_ref().is_some_and(|record| !is_of(object, &record.inputs.desired)) {
        return Err(halted(object, "status.record and the spec name different groups"));
    }
    // After an attempt that was rolled back, the present spec belongs to the next attempt. An
    // object that follows makes none.
    let attempt = record.as_ref().filter(|record| {
        record.step != UpgradeStep::RolledBack && record.cutover.leader().is_none()
    });
    let mut parsed = api::parse_upgrade(object).map_err(|errors| errors.to_string());
    // An upgrade that format 5 has recorded keeps its defaults. Others would count as a change of
    // its spec, which starts another attempt, and nobody was asked for the right to delete pods.
    if let Ok(desired) = &mut parsed
        && record.as_ref().is_some_and(|it| it.inputs.desired.allows_stage_writes.is_none())
    {
        desired.allows_stage_writes = object.spec.allow_stage_writes;
        desired.restarts_old_pods = object.spec.traffic.old_pods == Some(OldPods::Restart);
    }
    let Some(attempt) = attempt else { return Ok((record, parsed?, None)) };
    let frozen = attempt.inputs.desired.clone();
    let over = attempt.step == UpgradeStep::Succeeded;
    let desired = match parsed {
        Ok(desired) => desired,
        Err(errors) => return Ok((record, frozen, Some(errors))),
    };
    let rehearses =
        desired.rehearsal.is_some() || attempt.rehearsal.is_some() || attempt.inputs.converts;
    let mut conditions = object.status.iter().flat_map(|status| &status.conditions);
    let is_stuck =
        conditions.any(|condition| condition.reason == Reason::ScriptNotStarted.as_str());
    let mine = frozen.amended(&desired, attempt.is_preparing() && (rehearses || is_stuck));
    let rest =
        if over { "the rest needs a new RollingUpgrade" } else { "the rest in the next attempt" };
    let ignored = (mine != desired).then(|| {
        format!(
            "spec was changed after the attempt began: only approved, abort, discardStageWrites, \
             oldPods, allowedDifferences, added approvals and rehearsal settings apply now, {rest}"
        )
    });
    Ok((record, mine, ignored))
}

/// Whether a recorded spec belongs to this object. A client that may write a status could name the
/// groups of others there, but these names cannot change in the spec.
fn is_of(object: &RollingUpgrade, desired: &DesiredUpgrade) -> bool {
    let meta = &object.metadata;
    let spec = &object.spec;
    let named = [&spec.production, &spec.stage]
        .map(|slot| (slot.availability_group.as_str(), slot.endpoint.as_deref().map(str::trim)));
    let specified =
        desired.slots.each_ref().map(|(group, endpoint)| (group.as_str(), endpoint.as_deref()));
    let identity = (Some(&desired.name), Some(&desired.namespace), Some(&desired.uid));
    identity == (meta.name.as_ref(), meta.namespace.as_ref(), meta.uid.as_ref())
        && desired.traffic == spec.traffic.service
        && desired.database.as_ref().map(GroupName::as_str) == spec.traffic.database.as_deref()
        && specified == named
}
