//! How other tools read the status of a group.

use super::{Stage, condition_of};
use mlua::{Lua, LuaSerdeExt as _};
use serde_json::Value;

/// What Flux and `helm --wait` read (sigs.k8s.io/cli-utils, `kstatus`): `InProgress`, `Failed` or
/// `Current`.
fn kstatus(object: &Value) -> &'static str {
    let holds = |kind: &str| condition_of(object, kind).is_some_and(|(status, _)| status == "True");
    if object["status"]["observedGeneration"] != object["metadata"]["generation"]
        || holds("Reconciling")
    {
        "InProgress"
    } else if holds("Stalled") {
        "Failed"
    } else if holds("Ready") {
        "Current"
    } else {
        "InProgress"
    }
}

/// What Argo CD shows with the script in `deploy/argocd`.
pub fn argo_cd(object: &Value) -> String {
    with_message(object)["status"].as_str().unwrap().to_owned()
}

/// The whole answer of that script.
pub fn with_message(object: &Value) -> Value {
    let lua = Lua::new();
    lua.globals().set("obj", lua.to_value(object).unwrap()).unwrap();
    let script = include_str!("../../../deploy/argocd/quorate.dev/_/health.lua");
    lua.from_value(lua.load(script).eval().unwrap()).unwrap()
}

impl Stage {
    /// What Argo CD shows for the group.
    pub fn health(&self) -> String {
        argo_cd(&self.group())
    }

    /// Why the present status would mislead other tools. `None`: it does not.
    pub fn misleads(&self) -> Option<String> {
        let group = self.group();
        if group["status"]["backup"].as_object().is_some_and(|fields| fields.is_empty()) {
            return Some(
                "status.backup is empty, which a real API server refuses once it has had fields"
                    .into(),
            );
        }
        let others = ["backups", "failovers", "rollingupgrades"]
            .into_iter()
            .flat_map(|kind| self.plane.api.all(kind, &self.namespace));
        for object in others.chain([group.clone()]) {
            let holds = |kind: &str| {
                condition_of(&object, kind).is_some_and(|(status, _)| status == "True")
            };
            let said: Vec<_> = ["Ready", "Reconciling", "Stalled"]
                .into_iter()
                .filter(|kind| holds(kind))
                .collect();
            // The release of format 1 has this fault, which is past mending.
            let has_format_1 = object["status"]["record"]["inputs"]["wish"].is_object();
            if said.len() > 1 && !has_format_1 {
                return Some(format!(
                    "{} is {} at the same time",
                    object["kind"],
                    said.join(" and ")
                ));
            }
        }
        let healthy = condition_of(&group, "Ready").is_some_and(|(_, reason)| reason == "Healthy");
        let pods = self.plane.api.all("pods", &self.namespace);
        let ours =
            pods.iter().filter(|pod| pod["metadata"]["labels"]["quorate.dev/group"] == "orders");
        let mut images = ours.map(|pod| &pod["spec"]["containers"][0]["image"]);
        let other = images.find(|image| **image != group["spec"]["image"]);
        let other = other.filter(|_| healthy && kstatus(&group) == "Current");
        other.map(|image| format!("the group reads as done, and a pod runs {image}"))
    }
}
