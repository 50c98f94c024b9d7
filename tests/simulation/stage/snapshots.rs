//! Snapshots of a namespace and its volumes, and the ways in which people bring them back.

use super::{Stage, ledger::Ledger, seconds};
use crate::world::{
    apiserver::store::Saved,
    names::{STAGING, qualified},
};
use serde_json::{Value, json};
use std::{collections::BTreeMap, sync::Mutex};

const VELERO: &str = "velero";

/// A namespace at one instant, as a power cut would leave it.
pub struct Snapshot {
    objects: Saved,
    /// The files of each claim.
    volumes: BTreeMap<String, BTreeMap<String, Vec<u8>>>,
    desired: Value,
    pub ledger: Ledger,
}

impl Snapshot {
    /// The files of a claim. One that it lacks has none.
    pub(super) fn files_of(&self, claim: &str) -> impl Iterator<Item = (&String, &Vec<u8>)> {
        self.volumes.get(claim).into_iter().flatten()
    }

    /// Leaves the volumes of one group out.
    pub fn without(mut self, group: &str) -> Self {
        self.volumes.retain(|claim, _| !claim.starts_with(&format!("data-{group}-")));
        self
    }
}

/// What a restore of a namespace brings back beside volumes and the other objects.
#[derive(Clone, Copy, Debug, Default)]
pub struct Including {
    /// The statuses of Quorate's objects, as with Velero's `--status-include-resources`.
    pub status: bool,
    /// Pods and their controllers. They start whether an operator runs or not.
    pub pods: bool,
}

fn name(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap()
}

impl Stage {
    fn objects(&self) -> Saved {
        let mut saved = self.plane.api.save();
        saved.objects.retain(|(key, _, _)| key.namespace == self.namespace);
        saved
    }

    /// Takes a snapshot of the objects and the volumes.
    pub fn snapshot(&self) -> Snapshot {
        self.plane.history.note("story", format!("a snapshot of {}", self.namespace));
        let claims = self.plane.api.all("persistentvolumeclaims", &self.namespace);
        let files = |claim: &Value| self.host.files_of(&qualified(&self.namespace, name(claim)));
        Snapshot {
            objects: self.objects(),
            volumes: claims.iter().map(|claim| (name(claim).into(), files(claim))).collect(),
            desired: self.desired.lock().unwrap().clone(),
            ledger: self.ledger.copy(),
        }
    }

    /// Puts the volumes back under the same object: their pods end at once, and new ones find the
    /// old files. Rows that were written since count as refused from now on, so stop the writers
    /// first.
    pub fn put_back(&self, snapshot: &Snapshot) {
        self.plane
            .history
            .note("fault", format!("the volumes of {} come from a snapshot", self.namespace));
        for (claim, files) in &snapshot.volumes {
            // The log volumes come later, by their names.
            if let Some(pod) = claim.strip_prefix("data-") {
                self.plane.api.remove("person", "pods", &self.namespace, pod, Some(0));
                self.host.destroy(&self.host_of(pod));
            }
            let disk = self.host.disk_of(&qualified(&self.namespace, claim));
            files.iter().for_each(|(file, bytes)| disk.write(file, bytes).unwrap());
        }
        self.ledger.rewind(&snapshot.ledger);
    }

    /// Does what the status of a group that has gone back says, to start without the later commits.
    pub async fn gives_up_later_commits(&self) {
        let order = |stage: &Self| {
            let message = stage.message("Ready");
            let (_, rest) = message.split_once("set spec.serverObjects.reinstate to ")?;
            let number = rest.split(|c: char| !c.is_ascii_digit()).next()?.parse::<i64>().ok();
            number.filter(|_| stage.condition("Ready").is_some_and(|it| it.1 == "LaterCommits"))
        };
        self.until("it asks for an order", seconds(240), |stage| order(stage).is_some()).await;
        let order = order(self);
        self.change(|spec| spec["serverObjects"]["reinstate"] = order.into());
    }

    /// The same if the group asks for that, instead of getting a primary by itself.
    pub async fn starts_from_its_snapshot(&self) {
        self.pass(seconds(10)).await;
        let asks = |stage: &Self| stage.condition("Ready").is_some_and(|it| it.1 == "LaterCommits");
        let is_decided = |stage: &Self| asks(stage) || !stage.primary().is_empty();
        self.until("a primary, or a question", seconds(600), is_decided).await;
        if asks(self) {
            self.gives_up_later_commits().await;
        }
    }

    /// Restores etcd and no volume. The operator restarts, as all controllers have to.
    pub async fn restore_etcd(&self, snapshot: &Snapshot, operator: &str) {
        self.plane.history.note("fault", "etcd comes from a snapshot");
        self.crash(operator).await;
        self.plane.api.roll_back(&snapshot.objects);
        self.start(operator);
    }

    /// Gives the group the status of a snapshot, or takes its status away.
    pub async fn restore_status(&self, snapshot: Option<&Snapshot>) {
        self.plane.history.note("fault", format!("the status goes back: {}", snapshot.is_some()));
        self.crash("operator").await;
        let name = self.name();
        let mut objects = snapshot.into_iter().flat_map(|it| &it.objects.objects);
        let saved =
            objects.find(|(key, it, _)| it["kind"] == "AvailabilityGroup" && key.name == name);
        let status = saved.map_or_else(|| json!({}), |(_, object, _)| object["status"].clone());
        self.plane.api.change(VELERO, "availabilitygroups", &self.namespace, &name, |group| {
            group["status"] = status;
        });
        if let Some((key, _, owners)) = saved {
            self.plane.api.set_owners(key, owners.clone());
        }
        self.start("operator");
    }

    /// Deletes the group, and waits until its pods are gone. Volumes and Secrets stay.
    /// [`Self::apply`] brings it back, also after [`Self::put_back`].
    pub async fn delete_group(&self) {
        self.plane.api.remove("person", "availabilitygroups", &self.namespace, &self.name(), None);
        let is_gone = |pod: &String| self.plane.api.find("pods", &self.namespace, pod).is_none();
        self.until("its pods are gone", seconds(180), |stage| stage.pods().iter().all(is_gone))
            .await;
    }

    /// Deletes every object and every volume of the namespace at once.
    pub async fn delete_namespace(&self) {
        self.plane.history.note("fault", format!("namespace {} is deleted", self.namespace));
        let api = &self.plane.api;
        // A pass that is under way may still create something.
        while !self.objects().objects.is_empty() {
            for (key, _, _) in self.objects().objects {
                let plural = key.resource.split('.').next().unwrap();
                api.change("fire", plural, &key.namespace, &key.name, |it| {
                    it["metadata"]["finalizers"] = json!([])
                });
                api.remove("fire", plural, &key.namespace, &key.name, Some(0));
                if let Some(pod) = key.name.strip_prefix("data-") {
                    self.host.destroy(&self.host_of(pod));
                }
            }
            self.pass(seconds(5)).await;
        }
    }

    /// Restores a snapshot into this namespace as Velero does. The namespace has to be empty.
    pub fn restore_namespace(&self, snapshot: &Snapshot, including: Including) {
        let api = &self.plane.api;
        self.put_back(snapshot);
        let mut desired = snapshot.desired.clone();
        desired["metadata"]["namespace"] = self.namespace.as_str().into();
        *self.desired.lock().unwrap() = desired;
        let mut objects: Vec<_> = snapshot.objects.objects.iter().collect();
        objects.sort_by_key(|(_, object, _)| object["kind"] == "Pod");
        for (key, object, owners) in objects {
            let Some(object) = self.restored(object, including) else { continue };
            api.make(VELERO, object);
            let mut key = key.clone();
            key.namespace.clone_from(&self.namespace);
            api.set_owners(&key, owners.clone());
        }
    }

    /// An object as Velero creates it (`resetMetadata` and the restore actions of
    /// vmware-tanzu/velero).
    fn restored(&self, saved: &Value, including: Including) -> Option<Value> {
        let mut object = saved.clone();
        let metadata = object["metadata"].as_object_mut().unwrap();
        metadata.retain(|field, _| {
            ["name", "labels", "annotations", "finalizers"].contains(&field.as_str())
        });
        metadata.insert("namespace".into(), self.namespace.as_str().into());
        if !including.status || saved["apiVersion"] != "quorate.dev/v1alpha1" {
            object.as_object_mut().unwrap().remove("status");
        }
        match saved["kind"].as_str().unwrap() {
            "StatefulSet" | "Deployment" | "Job" if !including.pods => return None,
            "Job" if saved["status"]["conditions"].is_array() => return None,
            "Service" if saved["spec"]["clusterIP"] != "None" => {
                object["spec"].as_object_mut().unwrap().remove("clusterIP");
            }
            "Pod" => {
                // A StatefulSet adopts its pods. The other controllers make new ones here.
                let mut owner = saved["metadata"]["ownerReferences"][0].clone();
                let set = self.plane.api.find(
                    "statefulsets",
                    &self.namespace,
                    owner["name"].as_str()?,
                )?;
                owner["uid"] = set["metadata"]["uid"].clone();
                object["metadata"]["ownerReferences"] = json!([owner]);
                object["spec"].as_object_mut().unwrap().remove("nodeName");
                object["status"] = json!({ "phase": "Pending" });
            }
            _ => {}
        }
        Some(object)
    }

    /// The same cluster and operators, for a group with the same manifest in a namespace that
    /// begins with `staging`. It has a ledger of its own. Nothing is applied yet.
    pub fn in_namespace(&self, namespace: &str) -> Self {
        assert!(namespace.starts_with(STAGING));
        let manifest =
            json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": namespace } });
        self.plane.api.kubectl_apply(&manifest).unwrap();
        let mut desired = self.desired.lock().unwrap().clone();
        desired["metadata"]["namespace"] = namespace.into();
        Self {
            namespace: namespace.into(),
            plane: self.plane.clone(),
            cluster: self.cluster.clone(),
            net: self.net.clone(),
            host: self.host.clone(),
            containers: self.containers.clone(),
            ledger: Ledger::new(self.plane.clock, self.plane.history.clone()),
            desired: Mutex::new(desired),
            operators: self.operators.clone(),
            lives: self.lives.clone(),
            image: self.image.clone(),
            is_faulty: self.is_faulty.clone(),
            clock_ahead: self.clock_ahead.clone(),
            _log: None,
        }
    }
}
