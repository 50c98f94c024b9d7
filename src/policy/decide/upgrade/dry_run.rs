//! The writes to Kubernetes that follow the fence. They are tried in a dry run before it.

use super::{Action, Record, UpgradeObservation, preflight, script, traffic, view::UpgradeView};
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
    let record = match &observation.record {
        Some(record) if record.is_preparing() => record.clone(),
        Some(_) => return None,
        None => Record::first(1, preflight::inputs(observation), observation.at),
    };
    let production = observation.production.found.as_ref().filter(|group| group.ready)?;
    let stage = observation.stage.found.as_ref().filter(|group| group.ready)?;
    let mut actions = traffic::steps(observation, Slot::Stage);
    // An object that follows runs nothing on its stage.
    if production.leads() && record.cutover.leader().is_none() {
        let view = UpgradeView { observation, record: &record, production, stage };
        // The second at which it acts is one of its arguments, and not known yet.
        actions.push(Action::StartWatchdog { until: 0 });
        actions.extend(script::late_start(&view));
    }
    Some(SwitchWrites { attempt: record.attempt, actions })
}
