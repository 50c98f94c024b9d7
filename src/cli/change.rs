//! Commands that change one field of a group's spec: `kubectl quorate pause`, `resume`, `restart`,
//! `hibernate` and `wake`.

use super::{KubeSession, names, session::in_words};
use crate::{
    api::{AvailabilityGroup, Kind, to_yaml},
    model::{GroupRole, update::UpdateMode},
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::ObjectMeta, jiff::Timestamp};
use kube::{
    ResourceExt as _,
    api::{Patch, PatchParams},
};
use serde_json::{Value, json};

/// The field manager of these changes.
pub(super) const MANAGER: &str = "kubectl-quorate";

/// Stops all work on a group, or goes on with it.
pub async fn pause(session: KubeSession, name: &str, paused: bool) -> Result<String, String> {
    let group: AvailabilityGroup = session.find(name).await?;
    change(&session, &group, json!({ "paused": paused })).await?;
    // The plain name of a retired group also means the version that has its users.
    let kind = if names::role(&group) == Some(GroupRole::Retired) { "ag/" } else { "" };
    Ok(match paused {
        true => format!(
            "{name} is paused: Quorate will not manage it or fail it over. To resume: kubectl \
             quorate resume {kind}{name} -n {}",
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
        .map_err(in_words)
}

/// The tool that applies an object from Git, if one does.
pub(super) fn applied_by(metadata: &ObjectMeta) -> Option<&'static str> {
    let has_label = |name: &str| metadata.labels.iter().any(|labels| labels.contains_key(name));
    let tracking = "argocd.argoproj.io/tracking-id";
    let annotated = metadata.annotations.iter().any(|all| all.contains_key(tracking));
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
}
