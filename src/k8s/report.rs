//! Writes statuses, the record of elections, answers to `Failover` objects, and events.

use super::{Error, Kube, compare::contains, manager};
use crate::{
    api::{AvailabilityGroup, GroupRequest, Kind, RollingUpgrade, is_finished, upgrade_to_merge},
    model::{ActiveUpgrade, format},
};
use jiff::Timestamp;
use k8s_openapi::{
    api::events::v1::Event,
    apimachinery::pkg::apis::meta::v1::{Condition, MicroTime, ObjectMeta},
};
use kube::{
    Api, Resource, ResourceExt,
    api::{Patch, PatchParams, PostParams},
    core::object::HasStatus,
};
use serde::{Deserialize as _, Serialize};
use serde_json::{Value, json};
use std::{
    fmt::Display,
    sync::atomic::{AtomicU64, Ordering},
};

/// Makes the names of events unique within a process.
static EVENTS: AtomicU64 = AtomicU64::new(0);

/// The fields of statuses that are written by compare-and-swap, each under a field manager of its
/// own.
const RECORDS: [&str; 4] = ["election", "hibernation", "upgrade", "record"];

impl Kube {
    /// Deletes a `Failover` or a `Backup`, unless another one has its name by now.
    pub async fn delete_request(&self, request: &impl GroupRequest) -> Result<(), Error> {
        self.of(request).delete(request.uid().as_deref(), kube::api::DeleteParams::default()).await
    }

    /// Writes the election by compare-and-swap: it is refused if the object changed since it was
    /// read. Returns the new object.
    pub async fn record(
        &self,
        read: &AvailabilityGroup,
        record: &impl Serialize,
    ) -> Result<AvailabilityGroup, Error> {
        let status = json!({ "election": serde_json::to_value(record)? });
        self.apply_status(read, manager::ELECTION, read.resource_version(), status).await
    }

    /// The same for the record of an upgrade.
    pub async fn upgrade_record(
        &self,
        read: &RollingUpgrade,
        record: &impl Serialize,
    ) -> Result<RollingUpgrade, Error> {
        let status = json!({ "record": format::versioned(record) });
        self.apply_status(read, manager::UPGRADE, read.resource_version(), status).await
    }

    /// Applies fields of a status under a field manager of their own. With a version, this is a
    /// compare-and-swap.
    async fn apply_status<K: Kind>(
        &self,
        of: &K,
        manager: &str,
        version: Option<String>,
        status: Value,
    ) -> Result<K, Error> {
        let metadata = ObjectMeta { namespace: None, resource_version: version, ..identity(of) };
        self.of(of).apply_status(manager, &manifest::<K>(&metadata, status)).await
    }

    /// Writes which upgrade a group takes part in, by compare-and-swap. Returns the new object.
    /// This is a merge patch, because an apply would not remove a field that another field manager
    /// has written, too.
    pub async fn upgrade(
        &self,
        read: &AvailabilityGroup,
        upgrade: Option<&ActiveUpgrade>,
    ) -> Result<AvailabilityGroup, Error> {
        self.merge_status(read, json!({ "upgrade": upgrade_to_merge(upgrade) })).await
    }

    /// The same for any record in the status.
    pub async fn merge_status(
        &self,
        read: &AvailabilityGroup,
        status: Value,
    ) -> Result<AvailabilityGroup, Error> {
        let group = self.of(read);
        let patch = json!({
            "metadata": { "resourceVersion": read.resource_version() },
            "status": status,
        });
        let params =
            PatchParams { field_manager: Some(manager::UPGRADE.into()), ..PatchParams::default() };
        group.write(group.api.patch_status(&group.name, &params, &Patch::Merge(&patch))).await
    }

    /// Writes the status of a group or an upgrade without its records, unless the object has it
    /// already. Returns the new object, if it has written one.
    pub async fn status<K: Kind + HasStatus<Status: Serialize>>(
        &self,
        live: &K,
        status: &K::Status,
    ) -> Result<Option<K>, Error> {
        let mut now = serde_json::to_value(live.status())?;
        let status = serde_json::to_value(status)?;
        if let Some(now) = now.as_object_mut() {
            now.retain(|field, _| !RECORDS.contains(&field.as_str()));
        }
        if contains(&now, &status) && contains(&status, &now) {
            return Ok(None);
        }
        self.apply_status(live, manager::STATUS, None, status).await.map(Some)
    }

    /// Writes the status of an object that cannot be read: only these conditions. The records stay.
    pub async fn condemn<K: Kind>(&self, about: &K, conditions: &[Condition]) -> Result<(), Error> {
        let patch = manifest::<K>(&identity(about), json!({ "conditions": conditions }));
        let object = self.of_manifest(&patch);
        let params = PatchParams::apply(manager::STATUS).force();
        object
            .write(object.api.patch_status(&object.name, &params, &Patch::Apply(&patch)))
            .await
            .map(drop)
    }

    /// Replaces the conditions in a status of a newer format. All its other fields stay, known or
    /// not.
    pub async fn replace_conditions<K: Kind>(
        &self,
        about: &K,
        conditions: &[Condition],
    ) -> Result<(), Error> {
        let object = self.of_manifest(&manifest::<K>(&identity(about), Value::Null));
        let Some(live) = object.get().await? else { return Ok(()) };
        let mut status =
            live.data.get("status").and_then(Value::as_object).cloned().unwrap_or_default();
        status.retain(|field, _| !RECORDS.contains(&field.as_str()));
        status.insert("conditions".into(), json!(conditions));
        // The column of `kubectl get` must not go on saying that a failover would succeed.
        status
            .entry("failover")
            .and_modify(|word| *word = json!(conditions.first().map(|first| &first.reason)));
        let metadata = ObjectMeta { resource_version: live.resource_version(), ..identity(about) };
        object
            .apply_status(manager::STATUS, &manifest::<K>(&metadata, status.into()))
            .await
            .map(drop)
    }

    /// Writes the status of a `Failover` or a `Backup`, unless another object has its name by now.
    /// A request that has ended meanwhile is never set back to waiting.
    pub async fn answer<K: GroupRequest>(
        &self,
        request: &K,
        status: &impl Serialize,
    ) -> Result<(), Error> {
        let status = serde_json::to_value(status)?;
        let namespace = request.namespace().unwrap_or_default();
        let found = self.find::<K>(&namespace, &request.name_any()).await?;
        let Some(now) = found.as_ref().filter(|found| found.uid() == request.uid()) else {
            return Ok(());
        };
        let wanted = status.get("conditions").map(Vec::<Condition>::deserialize).transpose()?;
        if is_finished(now.conditions()) && !is_finished(&wanted.unwrap_or_default()) {
            return Ok(());
        }
        self.apply_status(now, manager::STATUS, now.resource_version(), status).await.map(drop)
    }

    /// Publishes an event in the background. If it is lost, nothing else is affected.
    pub fn announce(
        &self,
        about: &impl Resource<DynamicType = ()>,
        at: Timestamp,
        warning: bool,
        reason: impl Display,
        note: &str,
    ) {
        let id = format!("{:x}.{}", at.as_millisecond(), EVENTS.fetch_add(1, Ordering::Relaxed));
        let namespace = about.namespace().unwrap_or_default();
        let api = Api::namespaced(self.client.clone(), &namespace);
        let event = Event {
            metadata: ObjectMeta {
                name: Some(format!("{}.{id}", about.name_any())),
                namespace: Some(namespace),
                ..ObjectMeta::default()
            },
            action: Some(reason.to_string()),
            event_time: Some(MicroTime(Timestamp::now())),
            // The API server counts bytes.
            note: Some(note.split_at(note.floor_char_boundary(1_000)).0.into()),
            reason: Some(reason.to_string()),
            regarding: Some(about.object_ref(&())),
            reporting_controller: Some("quorate.dev/operator".into()),
            reporting_instance: Some("quorate".into()),
            type_: Some(if warning { "Warning" } else { "Normal" }.into()),
            ..Event::default()
        };
        let kube = self.clone();
        let what = format!("event {reason}");
        let span = tracing::Span::current();
        tokio::spawn(async move {
            if let Err(error) =
                kube.write(api.namespace(), &what, api.create(&PostParams::default(), &event)).await
            {
                tracing::debug!(parent: &span, %error, what, "lost");
            }
        });
    }
}

fn identity(of: &impl Kind) -> ObjectMeta {
    ObjectMeta { name: Some(of.name_any()), namespace: of.namespace(), ..ObjectMeta::default() }
}

fn manifest<K: Kind>(metadata: &ObjectMeta, status: Value) -> Value {
    json!({ "apiVersion": K::api_version(&()), "kind": K::kind(&()), "metadata": metadata, "status": status })
}
