//! Pods of a group: their labels, and the operator's readiness gate.

use super::{Error, Kube, manager};
use k8s_openapi::api::{core::v1::Pod, events::v1::Event};
use kube::{
    ResourceExt,
    api::{DeleteParams, ListParams},
};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Most events that are read for one object. Users may write events, too, and could write many.
const MAX_EVENTS: u32 = 5;
/// Most characters of an event's text that are reported.
const MAX_NOTE_LENGTH: usize = 300;

impl Kube {
    /// Deletes a pod, so that its StatefulSet re-creates it. The UID makes sure that it is the pod
    /// that was observed. If it is gone already, that is no error.
    pub async fn delete_pod(&self, namespace: &str, pod: &str, uid: &str) -> Result<(), Error> {
        self.delete_pod_within(namespace, pod, uid, None).await
    }

    /// The same with another grace period than the pod's own.
    pub async fn delete_pod_within(
        &self,
        namespace: &str,
        pod: &str,
        uid: &str,
        grace_period_seconds: Option<u32>,
    ) -> Result<(), Error> {
        let params = DeleteParams { grace_period_seconds, ..DeleteParams::default() };
        let pod = self.named::<Pod>(namespace, pod);
        let Err(error) = pod.delete(Some(uid), params).await else {
            return Ok(());
        };
        let there = pod.get().await?;
        if there.is_some_and(|there| there.uid().as_deref() == Some(uid)) {
            Err(error)
        } else {
            Ok(())
        }
    }

    /// Why one of these objects could not create its last pod, and when, in the words of
    /// Kubernetes. Empty: no event says so.
    pub async fn refused_pod(
        &self,
        namespace: &str,
        kind: &str,
        makers: &BTreeSet<String>,
    ) -> String {
        let mut refusals = Vec::new();
        for maker in makers {
            let fields =
                format!("reason=FailedCreate,regarding.kind={kind},regarding.name={maker}");
            let params = ListParams::default().fields(&fields).limit(MAX_EVENTS);
            let events =
                match self.list(namespace, &format!("events of {namespace}"), &params).await {
                    Ok(events) => events,
                    Err(error) => return format!("no pod, and its events cannot be read: {error}"),
                };
            let words = |event: Event| Some((event.deprecated_last_timestamp?.0, event.note?));
            refusals.extend(events.into_iter().filter_map(words));
        }
        refusals
            .into_iter()
            .max()
            .map(|(at, note)| format!("{note:.MAX_NOTE_LENGTH$} ({at:.0})"))
            .unwrap_or_default()
    }

    pub async fn label(&self, namespace: &str, pod: &str, labels: &Value) -> Result<(), Error> {
        let fields = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": pod, "namespace": namespace, "labels": labels } });
        self.apply_fields(&fields, manager::ROUTE).await
    }

    /// Sets the operator's readiness gate. `at` is the time of the change, as in RFC 3339.
    pub async fn gate(
        &self,
        namespace: &str,
        pod: &str,
        gate: &str,
        ready: bool,
        at: &str,
    ) -> Result<(), Error> {
        let status = if ready { "True" } else { "False" };
        let patch = json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": { "name": pod, "namespace": namespace },
            "status": { "conditions": [{ "type": gate, "status": status, "lastTransitionTime": at }] },
        });
        self.named::<Pod>(namespace, pod).apply_status(manager::GATE, &patch).await.map(drop)
    }
}
