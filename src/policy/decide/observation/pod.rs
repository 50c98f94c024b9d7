//! What Kubernetes reports about pods, and what is known of their update.

use crate::model::{Message, Mode, ReplicaName, group::Pods};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

/// The pod of a replica.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Pod {
    /// Whether the pod object exists.
    pub exists: bool,
    pub uid: Option<String>,
    /// When SQL Server's container ended last, in milliseconds since 1970, with a precision of one
    /// second. Only an end that the container runtime observed counts.
    pub ended: Option<i64>,
    /// The ID of the container that ended then.
    pub ended_container: Option<String>,
    /// Whether SQL Server's container runs.
    pub running: bool,
    /// Whether the kubelet reports that SQL Server's container terminated, or that it was restarted
    /// after the instance last answered. False if the node is silent: its last report may be out of
    /// date.
    pub terminated: bool,
    /// Whether the pod is being deleted or evicted, or its node is shutting down.
    pub deleting: bool,
    /// The state of the operator's readiness gate on the pod. `None`: never set.
    pub gate: Option<bool>,
    /// The node on which the pod runs. `None`: the pod is not scheduled yet.
    pub node: Option<String>,
    /// The zone of that node. `None`: the node has no such label, or the node is not known.
    pub zone: Option<String>,
    /// Whether the node is cordoned. It takes no new pods and will be drained.
    #[serde(default)]
    pub cordoned: bool,
    /// Whether the pod has no node, and a node of the cluster takes no pods at the moment. The
    /// volume may be there.
    #[serde(default)]
    pub waits_for_node: bool,
    /// The first nodes that are cordoned, if the pod has no node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cordoned_nodes: Vec<String>,
    /// When the node stopped reporting to Kubernetes, in seconds since 1970. `None`: it reports.
    pub node_silent_since: Option<i64>,
    /// The image of SQL Server.
    pub image: Option<String>,
    /// Identifies the settings from which the pod was made. `None`: an older version of Quorate
    /// made it.
    pub revision: Option<String>,
    /// Whether it is a pod of format 1 that has not been migrated.
    #[serde(default)]
    pub has_format_1: bool,
    /// Whether the pod serves a certificate that has to be replaced.
    #[serde(default)]
    pub old_certificate: bool,
    /// Whether `kubectl rollout restart` was run on its StatefulSet after it was created.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_restart: bool,
    /// When the certificate that it serves expires, in seconds since 1970. `None`: Quorate made it,
    /// and it does not.
    pub certificate_ends: Option<i64>,
    /// Whether the operator would now create the pod differently, or it has to restart for one of
    /// the two reasons above.
    #[serde(default)]
    pub outdated: bool,
    /// Whether the pod has the settings that all pods had when the group was last in order.
    #[serde(default)]
    pub former: bool,
    /// Whether SQL Server's container has not run in this pod yet, for example because its image
    /// cannot be pulled.
    #[serde(default)]
    pub unstarted: bool,
    /// Whether its init container has another image of Quorate than a new pod would get.
    #[serde(default)]
    pub has_other_init_image: bool,
    /// Whether an init container has ended with an error, and has not succeeded since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub init_fails: bool,
    /// How often SQL Server's container was started again in this pod.
    #[serde(default)]
    pub restarts: u32,
    /// The Secret from which it takes the password of `sa`, and the key.
    pub admin_secret: Option<(String, String)>,
    /// How long the operator has seen this very pod, or that there is none for the present spec.
    /// `None`: not known.
    pub seen_for: Option<Duration>,
    /// Why the pod does not run, in the words of Kubernetes.
    #[serde(rename = "trouble", with = "serde_with::As::<serde_with::NoneAsEmptyString>")]
    pub error: Option<String>,
    /// SQL Server has exited because a newer major version has run with its system databases.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_newer_files: bool,
    /// Its other containers that are not ready.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unready_sidecars: Vec<String>,
}

impl Pod {
    /// A part of error 948.
    pub const NEWER_FILES: &str = "cannot be opened because it is version";

    /// Whether it has the settings of the spec, and not those that all pods had before.
    pub fn is_updated(&self) -> bool {
        self.exists && !self.outdated && !self.former
    }

    pub fn is_present(&self) -> bool {
        self.exists && !self.deleting
    }

    /// Whether its replica was in order when it last answered in this pod.
    pub fn was_in_order(&self) -> bool {
        self.gate == Some(true)
    }
}

/// A pod that did not come back after it had restarted for an update.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedPod {
    pub name: ReplicaName,
    /// What was wrong with it.
    pub why: String,
    /// Identifies the settings with which it failed. Empty: those that the spec asks for now.
    pub revision: String,
    /// Whether the spec still asks for these settings.
    pub is_current: bool,
}

/// How a new image did on a node, where it is tried before a pod restarts with it. The check of a
/// new placement has the same answers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImageCheck {
    /// No answer yet. The value says what the check waits for. Empty: it runs.
    Runs(String),
    /// The image runs there. The value is the version of its SQL Server. Empty: it printed none.
    Works(String),
    /// The image cannot be pulled there, or does not run.
    Fails {
        why: String,
        /// Whether that check is over, so that another one may begin.
        over: bool,
    },
    /// It could not be tried, for example because of a quota. The value says why.
    Untried(String),
}

/// The volume with the system databases of an instance, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    pub size: i64,
    pub free: i64,
}

/// What is known of the update of a group's pods.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct UpdateFacts {
    /// When the reported update began (`status.update.since`), in seconds since 1970. `None`: no
    /// update is reported.
    pub since: Option<i64>,
    /// The pod that did not come back with new settings.
    pub failed: Option<FailedPod>,
    /// The settings that all pods had before. `None`: not known.
    pub former: Option<Box<Pods>>,
    /// How long the whole group has been in order. Zero if it is not, or after a restart of the
    /// operator.
    pub in_order_for: Duration,
    /// What is known of the image that the spec asks for, by node. A node that has not tried it is
    /// missing.
    #[serde(default)]
    pub image: BTreeMap<String, ImageCheck>,
    /// Whether a pod with the placement of the spec gets a node. A mode for which that was not
    /// tried is missing.
    #[serde(default)]
    pub placement: BTreeMap<Mode, ImageCheck>,
    /// Whether the StatefulSet of each mode had the former settings after the last pass. Empty in
    /// the first pass.
    #[serde(default)]
    pub had_former: BTreeMap<Mode, bool>,
    /// The volumes of replicas that have another image than the spec, as far as they are known.
    #[serde(default)]
    pub volumes: BTreeMap<ReplicaName, Volume>,
    /// When the window for updates opens, in seconds since 1970. `None`: it is open, or there is
    /// none.
    pub opens: Option<i64>,
    /// Whether this group has to wait because as many other groups as allowed restart their pods
    /// now.
    pub crowded: bool,
    /// Why the API server would not admit a pod with the settings of the spec.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
    /// Why a pod could not start with the TLS or admin Secret that the spec names, and the remedy.
    /// `None`: both are usable.
    pub unusable_secrets: Option<Message>,
}

impl UpdateFacts {
    /// The pod that failed with the settings that the spec still has.
    pub fn current_failure(&self) -> Option<&FailedPod> {
        self.failed.as_ref().filter(|failed| failed.is_current)
    }
}
