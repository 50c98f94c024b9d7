//! Commands that change one field of a spec: `kubectl quorate pause`, `resume`, `restart`,
//! `hibernate`, `wake`, `approve` and `abort`.

use super::{KubeSession, session::in_words};
use crate::{
    api::{AvailabilityGroup, Kind, RollingUpgrade, to_yaml},
    model::{update::UpdateMode, upgrade::Approval},
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::ObjectMeta, jiff::Timestamp};
use kube::{
    ResourceExt as _,
    api::{Patch, PatchParams},
};
use serde_json::{Value, json};
use std::time::Duration;
use strum::VariantArray as _;
use tokio::time::{Instant, sleep};

/// The field manager of these changes.
const MANAGER: &str = "kubectl-quorate";
/// How long Quorate may take to notice that an old approval is gone, and how often the command
/// checks.
const APPROVAL_REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);
const APPROVAL_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Stops all work on a group, or goes on with it.
pub async fn pause(session: KubeSession, name: &str, paused: bool) -> Result<String, String> {
    let group: AvailabilityGroup = session.find(name).await?;
    change(&session, &group, json!({ "paused": paused })).await?;
    Ok(match paused {
        true => format!(
            "{name} is paused: Quorate will not manage it or fail it over. To resume: kubectl \
             quorate resume {name} -n {}",
            session.namespace
        ),
        false => format!("{name} is resumed: Quorate manages it again"),
    })
}

/// Stops the pods of a group, or starts them again.
pub async fn hibernate(
    session: KubeSession,
    name: &str,
    hibernate: bool,
) -> Result<String, String> {
    let group: AvailabilityGroup = session.find(name).await?;
    if hibernate && group.spec.twin.is_some() {
        return Err(format!("nothing was changed: {name} has a twin. To fix: remove spec.twin"));
    }
    change(&session, &group, json!({ "hibernate": hibernate })).await?;
    let what = if hibernate { "stop, unless that would lose data" } else { "start" };
    let when = if group.spec.paused == Some(true) { "once it is resumed, " } else { "" };
    Ok(format!(
        "{when}the pods of {name} {what}. For progress: kubectl quorate status {name} -n {}",
        session.namespace
    ))
}

/// Has every pod of a group restart, as an update does.
pub async fn restart(session: KubeSession, name: &str) -> Result<String, String> {
    let group: AvailabilityGroup = session.find(name).await?;
    let update = group.spec.update.clone().unwrap_or_default();
    let is_updated = group.status.as_ref().is_none_or(|status| status.update.is_none());
    if update.mode == Some(UpdateMode::Manual) && !is_updated {
        return Err(format!(
            "nothing was changed: {name} has pending pod settings, which a restart would roll \
             out. To do that, change the value of spec.update.restart"
        ));
    }
    let word = Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ").to_string();
    change(&session, &group, json!({ "update": { "restart": word } })).await?;
    let how = match update.mode {
        Some(UpdateMode::Supervised) => "one at a time, the primary after you apply a Failover",
        Some(UpdateMode::Manual) => "when you delete them, because spec.update.mode is Manual",
        _ if update.window.is_some() => "one at a time during spec.update.window, the primary last",
        _ => "one at a time, the primary last",
    };
    Ok(format!(
        "the pods of {name} restart {how}. For progress: kubectl quorate status {name} -n {}",
        session.namespace
    ))
}

/// A step of an upgrade by its name.
pub fn step(text: &str) -> Result<Approval, String> {
    let found =
        Approval::VARIANTS.iter().copied().find(|step| step.to_string().eq_ignore_ascii_case(text));
    found.ok_or_else(|| "expected Start, Script, Switch or Retire".into())
}

/// Approves a step of an upgrade.
pub async fn approve(session: KubeSession, name: &str, step: Approval) -> Result<String, String> {
    let upgrade: RollingUpgrade = session.find(name).await?;
    let mut steps: Vec<_> =
        upgrade.spec.approved.iter().copied().filter(|other| *other != step).collect();
    if is_old(&upgrade, step) {
        let first = |error: String| {
            format!(
                "{step} was approved for an earlier attempt. Remove that approval first: {error}"
            )
        };
        change(&session, &upgrade, json!({ "approved": steps })).await.map_err(first)?;
        let began = Instant::now();
        while is_old(&session.find(name).await?, step) {
            if began.elapsed() > APPROVAL_REMOVAL_TIMEOUT {
                return Err(format!(
                    "an earlier attempt's approval of {step} was removed, but Quorate has not \
                     noticed. To fix: check that the operator is running, then approve {step} \
                     again"
                ));
            }
            sleep(APPROVAL_POLL_INTERVAL).await;
        }
    }
    steps.push(step);
    change(&session, &upgrade, json!({ "approved": steps })).await?;
    Ok(format!(
        "{step} is approved. For progress: kubectl get rup {name} -n {} -w",
        session.namespace
    ))
}

/// Whether an approval belongs to an earlier attempt. It counts again when it was taken out of the
/// spec and put back.
fn is_old(upgrade: &RollingUpgrade, step: Approval) -> bool {
    let record = upgrade.status.as_ref().and_then(|status| status.record.as_ref());
    let old = record.and_then(|record| record.get("stale")?.as_array());
    old.is_some_and(|old| old.contains(&json!(step)))
}

/// Gives an upgrade up, as long as users are not on the new version.
pub async fn abort(session: KubeSession, name: &str) -> Result<String, String> {
    let upgrade: RollingUpgrade = session.find(name).await?;
    let online = upgrade.status.as_ref().and_then(|status| status.online.as_ref());
    let record = upgrade.status.as_ref().and_then(|status| status.record.as_ref());
    let switches = record.and_then(|record| record.get("switching")?.as_bool()).unwrap_or_default();
    if switches || online.is_some() && online == upgrade.spec.stage.endpoint.as_ref() {
        return Err(format!(
            "users are on the new version, so {name} can no longer be cancelled. To switch back \
             and lose their writes since then, see \"Back after the switch\" in \
             docs/guides/upgrades.md"
        ));
    }
    change(&session, &upgrade, json!({ "abort": true })).await?;
    Ok(format!(
        "{name} is cancelled: users stay on production, which accepts writes within seconds. No \
         new attempt starts while spec.abort is true"
    ))
}

/// Changes fields of a spec. It is an error if a tool applies the object from Git.
pub(super) async fn change<K: Kind>(
    session: &KubeSession,
    object: &K,
    spec: Value,
) -> Result<(), String> {
    let name = object.name_any();
    let mut patch = json!({ "spec": spec });
    if let Some(tool) = applied_by(object.meta()) {
        let lines = to_yaml(&patch).map_err(|error| error.to_string())?;
        let kind = K::kind(&());
        return Err(format!(
            "nothing was changed, because {tool} applies {kind} {name} from Git and may undo the \
             change. Commit this instead:\n\n{lines}"
        ));
    }
    // A list is replaced as a whole, so nobody may have changed it meanwhile.
    if let Some(patch) = patch.as_object_mut().filter(|_| spec.get("databases").is_some()) {
        patch.insert("metadata".into(), json!({ "resourceVersion": object.resource_version() }));
    }
    let params = PatchParams { field_manager: Some(MANAGER.into()), ..PatchParams::default() };
    session
        .api::<K>()
        .patch(&name, &params, &Patch::Merge(&patch))
        .await
        .map(drop)
        .map_err(|error| in_words(&error))
}

/// The tool that applies an object from Git, if one does.
pub(super) fn applied_by(metadata: &ObjectMeta) -> Option<&'static str> {
    let has_label =
        |name: &str| metadata.labels.as_ref().is_some_and(|labels| labels.contains_key(name));
    let annotation = "argocd.argoproj.io/tracking-id";
    let annotated = metadata
        .annotations
        .as_ref()
        .is_some_and(|annotations| annotations.contains_key(annotation));
    // Argo CD may track objects by the label app.kubernetes.io/instance alone, which Helm charts
    // set, too.
    let mut managers =
        metadata.managed_fields.iter().flatten().filter_map(|entry| entry.manager.as_deref());
    if annotated || managers.any(|manager| manager == "argocd-controller") {
        return Some("Argo CD");
    }
    let is_flux =
        has_label("kustomize.toolkit.fluxcd.io/name") || has_label("helm.toolkit.fluxcd.io/name");
    is_flux.then_some("Flux")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tool_that_applies_an_object_from_git_is_known_by_its_marks() {
        let applied_by =
            |metadata: Value| super::applied_by(&serde_json::from_value(metadata).unwrap());
        let of_argo_cd = [
            json!({ "annotations": { "argocd.argoproj.io/tracking-id": "shop:quorate.dev/AvailabilityGroup:shop/orders" } }),
            json!({ "managedFields": [{ "manager": "argocd-controller", "operation": "Update" }] }),
        ];
        assert!(of_argo_cd.into_iter().all(|metadata| applied_by(metadata) == Some("Argo CD")));
        for label in ["kustomize.toolkit.fluxcd.io/name", "helm.toolkit.fluxcd.io/name"] {
            assert_eq!(applied_by(json!({ "labels": { label: "shop" } })), Some("Flux"));
        }
        let by_hand = json!({
            "labels": { "app.kubernetes.io/instance": "shop" }, "managedFields": [{ "manager": "kubectl" }],
        });
        assert_eq!(applied_by(by_hand), None);
    }

    #[test]
    fn a_step_has_its_name_in_upper_or_lower_case() {
        assert_eq!((step("Start"), step("retire")), (Ok(Approval::Start), Ok(Approval::Retire)));
        assert!(step("Succeeded").is_err());
    }
}
