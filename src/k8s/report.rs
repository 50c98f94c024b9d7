//! Writes statuses, the record of elections, answers to `Failover` objects, and events.

use super::{Error, Kube, compare::contains, manager};
use crate::api::AvailabilityGroup;
use k8s_openapi::{
    api::{core::v1::ObjectReference, events::v1::Event},
    apimachinery::pkg::apis::meta::v1::{Condition, MicroTime, ObjectMeta},
    jiff::Timestamp,
};
use kube::{
    Api, Resource, ResourceExt,
    api::{ListParams, Patch, PatchParams, PostParams},
    core::NamespaceResourceScope,
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use std::{
    fmt::Debug,
    sync::atomic::{AtomicU64, Ordering},
};

/// Makes the names of events unique within a process.
static EVENTS: AtomicU64 = AtomicU64::new(0);

impl Kube {
    /// Writes the record by compare-and-swap: it is refused if the object changed since it was read. Returns the new object.
    pub async fn record(&self, read: &AvailabilityGroup, record: &Value) -> Result<AvailabilityGroup, Error> {
        let version = read.resource_version();
        self.apply_status(read, manager::ELECTION, version, json!({ "election": record })).await
    }

    /// Applies fields of a status under a field manager of their own. With a version, this is a compare-and-swap.
    pub(super) async fn apply_status<K>(
        &self,
        object: &K,
        manager: &str,
        version: Option<String>,
        status: Value,
    ) -> Result<K, Error>
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + Debug + DeserializeOwned,
    {
        let (api, name, what) = self.of(object);
        let mut patch = json!({
            "apiVersion": K::api_version(&()),
            "kind": K::kind(&()),
            "metadata": { "name": name },
            "status": status,
        });
        if let Some(metadata) = patch.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.extend(version.map(|version| ("resourceVersion".to_string(), Value::from(version))));
        }
        let params = PatchParams::apply(manager).force().validation_strict();
        self.write(api.namespace(), &what, api.patch_status(&name, &params, &Patch::Apply(&patch))).await
    }

    /// Writes which upgrade a group takes part in, by compare-and-swap. Returns the new object. This is a merge patch,
    /// because an apply would not remove a field that another field manager has written, too.
    pub async fn upgrade(&self, read: &AvailabilityGroup, upgrade: &Value) -> Result<AvailabilityGroup, Error> {
        let (api, name, what) = self.of(read);
        let patch = json!({
            "metadata": { "resourceVersion": read.resource_version() },
            "status": { "upgrade": upgrade },
        });
        let params = PatchParams { field_manager: Some(manager::UPGRADE.into()), ..PatchParams::default() };
        self.write(api.namespace(), &what, api.patch_status(&name, &params, &Patch::Merge(&patch))).await
    }

    /// Writes the status without the records, unless the object has it already. Returns whether it was written.
    pub async fn status(&self, live: &AvailabilityGroup, status: &Value) -> Result<bool, Error> {
        let now = serde_json::to_value(&live.status).unwrap_or_default();
        if is_written(now, status, &["election", "upgrade"]) {
            return Ok(false);
        }
        self.apply_status(live, manager::STATUS, None, status.clone()).await.map(|_| true)
    }

    /// Writes the status of an object that cannot be read: only these conditions. The records stay.
    pub async fn condemn<K>(&self, about: &K, conditions: &[Condition]) -> Result<(), Error>
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    {
        let patch = json!({
            "apiVersion": K::api_version(&()),
            "kind": K::kind(&()),
            "metadata": { "name": about.name_any(), "namespace": about.namespace() },
            "status": { "conditions": conditions },
        });
        let (api, name, what) = self.api(&patch)?;
        let params = PatchParams::apply(manager::STATUS).force();
        self.write(api.namespace(), &what, api.patch_status(&name, &params, &Patch::Apply(&patch))).await.map(drop)
    }

    fn of<K>(&self, object: &K) -> (Api<K>, String, String)
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    {
        let namespace = object.namespace().unwrap_or_default();
        let name = object.name_any();
        let what = format!("{} {namespace}/{name}", K::kind(&()));
        (Api::namespaced(self.client(), &namespace), name, what)
    }

    /// Writes the status of a `Failover` or a `Backup`, unless another object has its name by now.
    pub async fn answer<K>(&self, request: &K, status: &impl Serialize) -> Result<(), Error>
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + Debug + DeserializeOwned,
    {
        let status = serde_json::to_value(status).map_err(|error| Error::Retry(error.to_string()))?;
        let (api, name, what) = self.of(request);
        let named = ListParams::default().fields(&format!("metadata.name={name}"));
        let found = self.read(api.namespace(), &what, api.list(&named)).await?.items;
        match found.iter().find(|found| found.uid() == request.uid()) {
            Some(now) => self.apply_status(now, manager::STATUS, now.resource_version(), status).await.map(drop),
            None => Ok(()),
        }
    }

    /// Publishes an event in the background. If it is lost, nothing else is affected.
    pub fn announce<K>(&self, about: &K, at: Timestamp, warning: bool, reason: &str, note: &str)
    where
        K: Resource<DynamicType = ()>,
    {
        let id = format!("{:x}.{}", at.as_millisecond(), EVENTS.fetch_add(1, Ordering::Relaxed));
        let namespace = about.namespace().unwrap_or_default();
        let api: Api<Event> = Api::namespaced(self.client(), &namespace);
        let event = Event {
            metadata: ObjectMeta {
                name: Some(format!("{}.{id}", about.name_any())),
                namespace: Some(namespace.clone()),
                ..ObjectMeta::default()
            },
            action: Some(reason.into()),
            event_time: Some(MicroTime(Timestamp::now())),
            note: Some(note.chars().take(1_000).collect()),
            reason: Some(reason.into()),
            regarding: Some(ObjectReference { ..about.object_ref(&()) }),
            reporting_controller: Some("quorate.dev/operator".into()),
            reporting_instance: Some("quorate".into()),
            type_: Some(if warning { "Warning" } else { "Normal" }.into()),
            ..Event::default()
        };
        let (kube, what) = (self.clone(), format!("event {reason}"));
        let span = tracing::Span::current();
        tokio::spawn(async move {
            if let Err(error) = kube.write(api.namespace(), &what, api.create(&PostParams::default(), &event)).await {
                tracing::debug!(parent: &span, %error, what, "lost");
            }
        });
    }
}

/// Whether a live status says everything that `status` says and nothing else, apart from the fields `of_others`.
pub(super) fn is_written(mut live: Value, status: &Value, of_others: &[&str]) -> bool {
    if let Some(map) = live.as_object_mut() {
        of_others.iter().for_each(|field| drop(map.remove(*field)));
    }
    contains(&live, status) && contains(status, &live)
}
