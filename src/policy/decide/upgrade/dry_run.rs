//! The writes to Kubernetes that follow the fence. They are tried in a dry run before it.

use super::{
    Action, Record, UpgradeObservation,
    observation::{ScriptJobState, ServiceOwner},
    preflight, retry, script, traffic,
    view::UpgradeView,
};
use crate::model::Slot;

/// The steps of an attempt that are tried.
#[derive(Clone, Debug, PartialEq)]
pub struct SwitchWrites {
    pub attempt: u32,
    pub actions: Vec<Action>,
}

/// `None`: nothing is tried, because production was fenced already, or because another check says
/// what is missing.
pub fn writes(observation: &UpgradeObservation) -> Option<SwitchWrites> {
    let first = |attempt| Record::first(attempt, preflight::inputs(observation), observation.at);
    let record = match &observation.record {
        Some(record) if record.is_preparing() => record.clone(),
        Some(_) => {
            let last =
                observation.own_record().filter(|it| retry::is_corrected(observation, it))?;
            first(last.attempt + 1)
        }
        None => first(1),
    };
    let production = observation.production.found.as_ref().filter(|group| group.ready)?;
    let stage = observation.stage.found.as_ref().filter(|group| group.ready)?;
    // Missing Services of the database's name are created for production, and only changed later.
    let mut owners = observation.database.iter().flat_map(|services| &services.owners);
    let is_missing = owners.any(|owner| *owner == ServiceOwner::Nobody);
    let slot = if is_missing { Slot::Production } else { Slot::Stage };
    let mut actions = Vec::from_iter(traffic::database(observation, slot));
    actions.extend(traffic::service(observation, Slot::Stage));
    // An object that follows runs nothing on its stage. A Job that runs now takes the room in a
    // quota that the later ones will have.
    let runs_jobs = production.leads() && record.cutover.leader().is_none();
    let may_be_absent =
        matches!(observation.job, ScriptJobState::Absent | ScriptJobState::Unknown(_));
    if runs_jobs && may_be_absent {
        let view = UpgradeView { observation, record: &record, production, stage };
        // The second at which it acts is one of its arguments, and not known yet.
        actions.push(Action::StartWatchdog { until: 0 });
        actions.extend(script::late_start(&view));
    }
    Some(SwitchWrites { attempt: record.attempt, actions })
}
