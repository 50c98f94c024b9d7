//! Watches that fail, above all because the ClusterRole is older than the operator and lacks a
//! right.

use crate::{
    api::{AvailabilityGroup, Failover, Kind},
    controller::runtime::backoff::Outage,
};
use k8s_openapi::api::core::v1::{Pod, Service};
use kube::{Api, Client, api::ListParams, core::Status, runtime::watcher};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// How often the operator checks at its start whether missing rights were granted.
const PERMISSION_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Why the API server does not list the objects of a kind.
struct WatchError {
    why: String,
    /// The failure is reported at once. Any other failure is reported only when it has lasted.
    certain: bool,
    since: Instant,
}

/// Kinds whose objects the API server does not list for the operator, with the API server's error.
#[derive(Clone, Default)]
pub struct Unwatched(Arc<Mutex<BTreeMap<String, WatchError>>>);

impl Unwatched {
    /// The failures that the user should know.
    pub fn all(&self) -> BTreeMap<String, String> {
        let failures = self.0.lock();
        let lasting = failures.iter().filter(|(_, failure)| {
            failure.certain || failure.since.elapsed() >= Outage::REPORT_THRESHOLD
        });
        lasting.map(|(kind, failure)| (kind.clone(), failure.why.clone())).collect()
    }

    /// A watch begins with a list, which the API server has to answer.
    pub fn begins(&self, kind: &str) {
        let failure =
            WatchError { why: "no response".into(), certain: false, since: Instant::now() };
        self.0.lock().entry(kind.into()).or_insert(failure);
    }

    /// A list succeeded.
    pub fn listed(&self, kind: &str) {
        self.0.lock().remove(kind);
    }

    /// A list or a watch failed.
    pub fn failed(&self, kind: &str, error: &watcher::Error) {
        if let watcher::Error::InitialListFailed(kube::Error::Api(status))
        | watcher::Error::WatchStartFailed(kube::Error::Api(status)) = error
        {
            let mut failures = self.0.lock();
            let since = failures.get(kind).map_or_else(Instant::now, |failure| failure.since);
            let failure =
                WatchError { why: status.message.clone(), certain: is_missing(status), since };
            failures.insert(kind.into(), failure);
        }
    }
}

/// Whether the operator lacks a right, or the API server does not know the kind.
fn is_missing(status: &Status) -> bool {
    status.is_forbidden() || status.code == 404
}

/// Waits while the API server refuses to list objects that this process cannot work without.
/// Meanwhile the process is not ready and does not ask for the Lease, so that pods of the previous
/// version stay and lead.
pub async fn may_list(client: &Client, namespace: Option<&str>) {
    let one = ListParams::default().limit(1);
    let mut logged = false;
    loop {
        let answers = [
            api::<AvailabilityGroup>(client, namespace).list_metadata(&one).await.err(),
            api::<Failover>(client, namespace).list_metadata(&one).await.err(),
            api::<Pod>(client, namespace).list_metadata(&one).await.err(),
            api::<Service>(client, namespace).list_metadata(&one).await.err(),
        ];
        let missing =
            |error: &kube::Error| matches!(error, kube::Error::Api(status) if is_missing(status));
        let Some(error) = answers.into_iter().flatten().find(missing) else { return };
        if !std::mem::replace(&mut logged, true) {
            tracing::error!(%error, "the operator cannot run: apply the CRDs and ClusterRole for \
                                     its version");
        }
        sleep(PERMISSION_CHECK_INTERVAL).await;
    }
}

/// Objects of one namespace, or of all.
pub fn api<K: Kind>(client: &Client, namespace: Option<&str>) -> Api<K> {
    match namespace {
        Some(namespace) => Api::namespaced(client.clone(), namespace),
        None => Api::all(client.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_missing_right_is_reported_at_once_and_any_other_error_when_it_has_lasted_until_a_list_goes_through()
     {
        let unwatched = Unwatched::default();
        let failed = |code, reason| {
            let status = Status::failure("pods are not listed", reason).with_code(code);
            unwatched.failed(
                "Pod",
                &watcher::Error::InitialListFailed(kube::Error::Api(Box::new(status))),
            );
        };
        let expected = BTreeMap::from([("Pod".to_string(), "pods are not listed".to_string())]);
        failed(403, "Forbidden");
        assert_eq!(unwatched.all(), expected);
        unwatched.listed("Pod");
        assert!(unwatched.all().is_empty());
        failed(503, "ServiceUnavailable");
        assert!(unwatched.all().is_empty(), "an API server that is away for a moment");
        sleep(Outage::REPORT_THRESHOLD).await;
        failed(503, "ServiceUnavailable");
        assert_eq!(unwatched.all(), expected);
        unwatched.listed("Pod");
        unwatched.begins("Pod");
        assert!(unwatched.all().is_empty());
        sleep(Outage::REPORT_THRESHOLD).await;
        assert_eq!(unwatched.all()["Pod"], "no response");
    }
}
