//! What clients have committed on a stage whose attempt was rolled back. It stays until a person
//! gives it up.

use super::{
    Plan, Reason, Record, UpgradeObservation, UpgradeStep, record::StageAccess, stage_fence,
    view::UpgradeView,
};
use crate::{
    decide::{
        diagnose::{list, utc},
        distributed::Writes,
    },
    model::{DatabaseName, Lsn, stage_fence::StageState},
};
use std::collections::BTreeMap;

/// The commits after which the stage's log has to be read now.
pub fn commits_to_check(observation: &UpgradeObservation) -> Option<&BTreeMap<DatabaseName, Lsn>> {
    let view =
        UpgradeView::of(observation).filter(|view| view.record.step >= UpgradeStep::RollingBack)?;
    let access = view.record.stage.as_ref().filter(|access| access.written.is_none())?;
    stage_fence::lacks(&view, StageState::ReadOnly).is_none().then_some(&access.commits)
}

/// A sentence about the commits of clients, if there are any. The error says why that is not known.
fn written(view: &UpgradeView<'_>) -> Result<Option<String>, String> {
    let record = view.record;
    if !record.has_opened_stage() || record.cutover.has_switched() {
        return Ok(None);
    }
    let access = record.stage.as_ref().ok_or("an older Quorate left it unfenced")?;
    if access.written.is_some() {
        return Ok(access.written.clone());
    }
    if let Some(why) = stage_fence::lacks(view, StageState::ReadOnly) {
        return Err(why);
    }
    let facts = view.stage.primary_facts().ok_or("its primary is unreachable")?;
    let mut found = Vec::new();
    let mut unknown = list(view.stage.silent()).map(|names| format!("no answer from {names}"));
    for (database, since) in &access.commits {
        match facts.writes_since(database, *since) {
            Writes::None => {}
            Writes::Last { lsn, .. } => {
                let at = facts.logs.get(database).and_then(|log| log.written_at);
                let at = at.map_or(format!("LSN {lsn}"), |at| utc(at / 1_000));
                found.push(format!("{database} (last at {at})"));
            }
            Writes::Gone => unknown = Some(format!("a backup has truncated the log of {database}")),
            Writes::Unread(why) => return Err(format!("cannot read the log of {database}: {why}")),
        }
    }
    match list(found) {
        Some(found) => Ok(Some(format!(
            "clients committed on {} in {found}, which production lacks",
            view.stage.name
        ))),
        None => unknown.map_or(Ok(None), Err),
    }
}

/// What the stage has, or may have, that production lacks, and what to do about it.
pub fn in_words(view: &UpgradeView<'_>) -> Option<String> {
    let stage = &view.stage.name;
    let what = written(view)
        .unwrap_or_else(|why| Some(format!("clients may have committed on {stage} ({why})")))?;
    let desired = &view.observation.desired;
    let again =
        if desired.discards && !view.record.discards(desired) { " to false and back" } else { "" };
    Some(format!(
        "{what}; the stage is kept read-only; before a retry, save what you need, and set \
         spec.discardStageWrites{again} to true"
    ))
}

/// Records and announces the commits when they are found.
pub fn record(view: &UpgradeView<'_>) -> Option<Plan> {
    let mut record = view.record.clone();
    let is_unproven = record.proven.is_empty();
    let access = record.stage.as_mut().filter(|access| access.written.is_none() && is_unproven)?;
    access.written = Some(written(view).ok()??);
    Some(Plan::write(record, Reason::StageWritten, in_words(view)?).announce())
}

/// Keeps the stage from being emptied.
pub fn keep(view: &UpgradeView<'_>) -> Option<Plan> {
    let may_go = view.record.discards(&view.observation.desired) || !view.record.proven.is_empty();
    in_words(view).filter(|_| !may_go).map(|message| Plan::new(Reason::StageKept, message))
}

/// Records that an outdated `spec.discardStageWrites` was unset, so that setting it again counts.
pub fn forget_stale_discard(observation: &UpgradeObservation, record: &Record) -> Option<Plan> {
    let is_stale =
        record.stale_discard || record.stage.as_ref().is_some_and(|access| access.early_discard);
    if !is_stale || observation.desired.discards {
        return None;
    }
    let stage = record.stage.clone().map(|access| StageAccess { early_discard: false, ..access });
    let next = Record { stale_discard: false, stage, ..record.clone() };
    Some(Plan::write(next, Reason::Checking, "recording a spec change"))
}
