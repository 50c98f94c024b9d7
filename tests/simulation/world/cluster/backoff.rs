//! What a controller does after the API server has refused a pod.
//!
//! It records a `FailedCreate` event, and tries again after a delay that doubles up to 1,000 s
//! (client-go, `DefaultTypedControllerRateLimiter`). A change of the owner queues it at once. A
//! Deployment passes its annotations on to its ReplicaSet (`SetNewReplicaSetAnnotations`).

use crate::world::apiserver::ApiServer;
use serde_json::{Value, json};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

const MIN_RETRY_DELAY: Duration = Duration::from_millis(5);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(1_000);

struct Refusal {
    message: String,
    /// The generation and the annotations of the owner at that time.
    owner: Value,
    delay: Duration,
    retry_at: Instant,
}

/// The pods that were refused, by namespace and name.
#[derive(Default)]
pub struct Backoff(BTreeMap<(String, String), Refusal>);

impl Backoff {
    /// Creates a pod, unless its controller still backs off.
    pub fn create_pod(&mut self, api: &ApiServer, who: &str, owner: &Value, pod: Value) {
        let text = |field: &str| pod["metadata"][field].as_str().unwrap_or_default().to_owned();
        let key = (text("namespace"), text("name"));
        let version = json!([owner["metadata"]["generation"], owner["metadata"]["annotations"]]);
        let last = self.0.get(&key);
        if last.is_some_and(|last| last.owner == version && Instant::now() < last.retry_at) {
            return;
        }
        let delay = last.map_or(MIN_RETRY_DELAY, |last| (last.delay * 2).min(MAX_RETRY_DELAY));
        let Err(failure) = api.try_make(who, pod) else {
            self.0.remove(&key);
            return;
        };
        let (namespace, name) = &key;
        let event = json!({
            "apiVersion": "events.k8s.io/v1", "kind": "Event",
            "metadata": { "namespace": namespace, "name": format!("{name}.{}", api.revision()) },
            "regarding": { "kind": owner["kind"], "name": owner["metadata"]["name"] },
            "reason": "FailedCreate", "type": "Warning",
            "note": format!("create Pod {name} failed error: {}", failure.message),
            "deprecatedLastTimestamp": api.clock().stamp(),
        });
        api.make(who, event);
        let retry_at = Instant::now() + delay;
        self.0.insert(key, Refusal { message: failure.message, owner: version, delay, retry_at });
    }

    /// Why a pod was refused last, unless it has been created since.
    pub fn refusal(&self, namespace: &str, name: &str) -> Option<&str> {
        Some(&self.0.get(&(namespace.into(), name.into()))?.message)
    }

    /// The namespaces in which a pod was refused.
    pub fn namespaces(&self) -> impl Iterator<Item = String> {
        self.0.keys().map(|(namespace, _)| namespace.clone())
    }

    pub fn next_retry(&self) -> Option<Instant> {
        self.0.values().map(|refusal| refusal.retry_at).filter(|at| *at > Instant::now()).min()
    }
}
