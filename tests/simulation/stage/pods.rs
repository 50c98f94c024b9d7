//! A pod, its process and its volume are three things. Each may be replaced without the others.

use super::{Stage, clients::direct_in, seconds, snapshots::Snapshot};
use crate::world::names::qualified;
use serde_json::json;
use std::time::Duration;

/// How long CoreDNS keeps an answer in the configuration of kubeadm.
const CACHED: Duration = Duration::from_secs(30);
const CLAIMS: &str = "persistentvolumeclaims";

/// What a new pod finds on its volumes.
#[derive(Clone, Copy)]
pub enum Volumes<'a> {
    Empty,
    Same,
    /// New claims, made from a snapshot.
    Restored(&'a Snapshot),
    /// The same claims, reverted to a snapshot.
    Reverted(&'a Snapshot),
}

impl Stage {
    fn address(&self, pod: &str) -> Option<String> {
        let pod = self.plane.api.find("pods", &self.namespace, pod)?;
        pod["status"]["podIP"].as_str().map(String::from)
    }

    /// Deletes a pod by force. The ledger stays as it is.
    pub fn replace_pod(&self, pod: &str, volumes: Volumes<'_>) {
        let api = &self.plane.api;
        api.remove("person", "pods", &self.namespace, pod, Some(0));
        let snapshot = match volumes {
            Volumes::Same => return,
            Volumes::Empty => None,
            Volumes::Restored(snapshot) | Volumes::Reverted(snapshot) => Some(snapshot),
        };
        self.plane.history.note("fault", format!("{pod} gets other volumes"));
        self.host.destroy(&self.host_of(pod));
        for claim in ["data", "log"].map(|volume| format!("{volume}-{pod}")) {
            if !matches!(volumes, Volumes::Reverted(_)) {
                api.change("person", CLAIMS, &self.namespace, &claim, |it| {
                    it["metadata"]["finalizers"] = json!([]);
                });
                api.remove("person", CLAIMS, &self.namespace, &claim, Some(0));
            }
            for (file, bytes) in snapshot.iter().flat_map(|it| it.files_of(&claim)) {
                self.host.disk_of(&qualified(&self.namespace, &claim)).write(file, bytes).unwrap();
            }
        }
    }

    /// The same while its kubelet is silent. The process keeps its address, its disk and its
    /// connections, and cached DNS answers still lead to it. Returns the name of its host. `None`:
    /// no process ran.
    pub async fn replace_running_pod(&self, pod: &str, volumes: Volumes<'_>) -> Option<String> {
        let host = self.host_of(pod);
        let uid = self.host.server(&host).and(self.host.process(&host));
        let object = self.plane.api.find("pods", &self.namespace, pod)?;
        let uid = uid.filter(|_| object["metadata"]["deletionTimestamp"].is_null())?;
        let orphan = format!("orphan-{}-of-{host}", uid.rsplit('-').next()?);
        self.plane.history.note("fault", format!("{pod} goes on without its pod, as {orphan}"));
        self.cluster.abandon_container(&self.namespace, pod);
        self.pass(Duration::from_millis(1)).await;
        self.host.rename(&uid, &orphan);
        self.net.lead(&self.address(pod)?, Some(&orphan));
        let (net, name) = (self.net.clone(), direct_in(&self.namespace, pod));
        net.lead(&name, Some(&orphan));
        tokio::spawn(async move {
            tokio::time::sleep(CACHED).await;
            net.lead(&name, None);
        });
        self.replace_pod(pod, volumes);
        Some(orphan)
    }

    /// The address that the status of a pod shows leads to another pod for a while, as after a node
    /// was lost and its addresses were given out again.
    pub async fn reuse_address(&self, of: &str, by: &str, lasting: u64) {
        self.plane.history.note("fault", format!("{by} has the address of {of}"));
        let address = self.address(of).unwrap();
        self.net.lead(&address, Some(&self.host_of(by)));
        self.pass(seconds(lasting)).await;
        self.net.lead(&address, None);
    }
}
