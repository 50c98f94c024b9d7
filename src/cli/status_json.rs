//! `status` and `why` with `-o json`.

use super::{
    KubeSession,
    diagnosis::{self, OperatorState},
    names,
    session::{in_words, tolerating},
    status::{find_noted, operator_state},
    why,
};
use crate::api::{AvailabilityGroup, RollingUpgrade};
use k8s_openapi::jiff::Timestamp;
use kube::{Api, ResourceExt as _, api::ListParams};
use serde_json::{Value, json};

/// One group with its upgrades, and whether `why` calls it well.
pub async fn of_group(session: KubeSession, argument: &str) -> Result<(Value, bool), String> {
    let now = Timestamp::now();
    let operator = operator_state(&session, now).await;
    let (_, group) = find_noted(&session, argument).await?;
    let upgrades = tolerating(403, session.list().await.map(Some))?;
    let upgrades = upgrades.map(|all| {
        Vec::from_iter(names::concerning(all, &group.name_any()).into_iter().map(upgrade))
    });
    let is_well = is_well(&group, &operator, now);
    let group = self::group(&group, is_well);
    Ok((json!({ "operator": word(&operator), "group": group, "upgrades": upgrades }), is_well))
}

/// The groups of the namespace, or of all namespaces.
pub async fn of_all(session: KubeSession, is_everywhere: bool) -> Result<Value, String> {
    let now = Timestamp::now();
    let operator = operator_state(&session, now).await;
    let api = if is_everywhere { Api::all(session.client) } else { session.api() };
    let groups = api.list(&ListParams::default()).await.map_err(in_words)?.items;
    let groups = Vec::from_iter(groups.iter().map(|it| group(it, is_well(it, &operator, now))));
    Ok(json!({ "operator": word(&operator), "groups": groups }))
}

fn is_well(group: &AvailabilityGroup, operator: &OperatorState, now: Timestamp) -> bool {
    *operator == OperatorState::Runs && why::paragraph(group, now).1
}

fn word(operator: &OperatorState) -> &'static str {
    match operator {
        OperatorState::Runs => "Running",
        OperatorState::Down { .. } => "Down",
        OperatorState::Unknown(_) => "Unknown",
    }
}

fn group(group: &AvailabilityGroup, is_well: bool) -> Value {
    json!({
        "name": group.name_any(), "namespace": group.namespace(),
        "generation": group.metadata.generation, "well": is_well,
        "diagnosis": diagnosis::of(group), "status": group.status,
    })
}

/// The status is without the operator's internal record.
pub(super) fn upgrade(mut upgrade: RollingUpgrade) -> Value {
    upgrade.status.iter_mut().for_each(|status| status.record = None);
    json!({
        "name": upgrade.name_any(), "generation": upgrade.metadata.generation,
        "production": upgrade.spec.production.availability_group,
        "stage": upgrade.spec.stage.availability_group, "status": upgrade.status,
    })
}
