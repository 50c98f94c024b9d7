//! What goes wrong with one replica.

use crate::stage::Stage;
use serde_json::Value;
use standin::instance::pages::PageOutcome;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Its pod is lost, and a quota refuses the next one.
    Quota,
    NodeOff,
    /// Its pod is lost, and every node is cordoned.
    Cordoned,
    Frozen,
    Hangs,
    SystemError,
    CutFromOperator,
    LostVolumes,
    LostLogVolume,
    SuspectDatabase,
    Suspended,
    DamagedPage,
    PageStopsRedo,
}

pub const FAULTS: [Fault; 13] = [
    Fault::Quota,
    Fault::NodeOff,
    Fault::Cordoned,
    Fault::Frozen,
    Fault::Hangs,
    Fault::SystemError,
    Fault::CutFromOperator,
    Fault::LostVolumes,
    Fault::LostLogVolume,
    Fault::SuspectDatabase,
    Fault::Suspended,
    Fault::DamagedPage,
    Fault::PageStopsRedo,
];

impl Fault {
    pub fn needs_database(self) -> bool {
        use Fault::*;
        matches!(self, SuspectDatabase | Suspended | DamagedPage | PageStopsRedo)
    }

    /// Only a routine check finds it.
    pub fn is_noticed_late(self) -> bool {
        matches!(self, Self::DamagedPage | Self::SystemError)
    }
}

fn quota(object: &Value, _: &[&Value]) -> Option<String> {
    let name = object["metadata"]["name"].as_str()?;
    let is_new = object["kind"] == "Pod" && object["spec"]["nodeName"].is_null();
    is_new.then(|| {
        format!(
            "pods \"{name}\" is forbidden: exceeded quota: team, requested: pods=1, used: pods=1, \
             limited: pods=1"
        )
    })
}

pub fn cordon(stage: &Stage, node: &str, is_cordoned: bool) {
    stage.plane.api.change("person", "nodes", "", node, |node| {
        node["spec"]["unschedulable"] = is_cordoned.into();
    });
}

/// Faults of databases come first, because they need a group that works.
pub async fn inject(stage: &Stage, faults: &[(Fault, &str)]) {
    let mut faults = faults.to_vec();
    faults.sort_by_key(|(fault, _)| !fault.needs_database());
    for (fault, pod) in faults {
        one(stage, fault, pod).await;
    }
}

async fn one(stage: &Stage, fault: Fault, pod: &str) {
    let remove = |plural, name: &str, grace| {
        stage.plane.api.remove("person", plural, "shop", name, grace);
    };
    let lose_pod = || {
        stage.kill(pod);
        remove("pods", pod, Some(0));
    };
    let page = |outcome| {
        stage.host.server(pod).unwrap().instance.damage_page("orders", outcome).unwrap();
    };
    match fault {
        Fault::Quota => {
            stage.plane.api.set_policy(Some(quota));
            lose_pod();
        }
        Fault::NodeOff => stage.node_off(&stage.node_of(pod).unwrap()),
        Fault::Cordoned => {
            stage.cluster.nodes().iter().for_each(|node| cordon(stage, node, true));
            lose_pod();
        }
        Fault::Frozen => stage.freeze(pod),
        Fault::Hangs => stage.hang(pod),
        Fault::SystemError => stage.component_fails(pod, "system"),
        Fault::CutFromOperator => stage.cut("operator", pod),
        Fault::LostVolumes => stage.loses_its_volume(pod),
        Fault::LostLogVolume => {
            remove("persistentvolumeclaims", &format!("log-{pod}"), None);
            remove("pods", pod, None);
        }
        Fault::SuspectDatabase => stage.damage(pod, "orders", "SUSPECT"),
        Fault::Suspended => {
            stage.as_administrator(pod, "ALTER DATABASE orders SET HADR SUSPEND").await.unwrap();
        }
        Fault::DamagedPage => page(PageOutcome::Unrepaired),
        // A primary redoes nothing.
        Fault::PageStopsRedo if pod == "orders-0" => page(PageOutcome::Repaired),
        Fault::PageStopsRedo => page(PageOutcome::StopsRedo),
    }
}
