//! The controller's reads and writes of Kubernetes objects. Every call has a deadline, every write
//! needs a permit, and no library repeats a call by itself. The watches (`controller`), the Lease
//! (`leader`) and the commands (`cli`) call the API server themselves.

mod admission;
mod apply;
mod call_limit;
mod compare;
mod error;
mod object;
mod pods;
mod read;
mod recent;
mod report;
mod sets;
pub mod upgrade;

pub use apply::with_selector;
pub use error::Error;
pub use read::{Data, text, versioned};
pub use recent::RecentObjects;
pub use sets::{is_workload, sizes};

use crate::leader::Permits;
use call_limit::{CallLimit, CallPermit};
use kube::Client;
use std::{sync::Arc, time::Duration};
use tokio::time::timeout;

/// Longest time of a call.
const API_CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// A read on which the speed of a failover depends is sent again after this time, over another
/// connection.
const URGENT_READ_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Field managers. Each concern has its own, so that `managedFields` shows what wrote a field.
pub mod manager {
    /// The Kubernetes objects of a group.
    pub const OBJECTS: &str = "quorate";
    /// The number of pods of a StatefulSet that is about to be deleted.
    pub const SCALE: &str = "quorate-scale";
    /// The annotation that makes a controller try again to create a pod.
    pub const RETRY: &str = "quorate-retry";
    /// The status, except for the records.
    pub const STATUS: &str = "quorate-status";
    /// The record of elections.
    pub const ELECTION: &str = "quorate-election";
    /// The upgrade that a group takes part in.
    pub const UPGRADE: &str = crate::model::upgrade::FIELD_MANAGER;
    /// Selectors of `-rw` and `-primary`, labels of pods.
    pub const ROUTE: &str = "quorate-route";
    /// The settings that the pods of a group had last.
    pub const FORMER: &str = "quorate-settings";
    /// The operator's readiness gate.
    pub const GATE: &str = "quorate-gate";
}

/// The client for the API server.
#[derive(Clone)]
pub struct Kube {
    client: Client,
    permits: Permits,
    call_limit: Arc<CallLimit>,
    is_dry_run: bool,
    recent: Option<Arc<RecentObjects>>,
}

impl Kube {
    /// A client that only writes while this process leads.
    pub fn new(client: Client, permits: Permits) -> Self {
        let call_limit = Arc::new(CallLimit::new());
        Self { client, permits, call_limit, is_dry_run: false, recent: None }
    }

    /// A client that applies, patches and creates objects only as far as admission. It is not for
    /// deletions and statuses.
    pub fn dry_run(&self) -> Self {
        Self { is_dry_run: true, recent: None, ..self.clone() }
    }

    /// A client for one namespace that reads no object which `recent` has, and adds the others.
    pub fn remembering(&self, recent: Arc<RecentObjects>) -> Self {
        Self { recent: Some(recent), ..self.clone() }
    }

    /// Waits until one more call may be open.
    async fn slot(&self, namespace: Option<&str>, what: &str) -> Result<CallPermit<'_>, Error> {
        let slot = timeout(API_CALL_TIMEOUT, self.call_limit.take(namespace.unwrap_or_default()))
            .await
            .ok()
            .flatten();
        slot.ok_or_else(|| {
            Error::Retry(format!(
                "{what}: not sent, because the API server is slow with other calls"
            ))
        })
    }

    /// Runs a call that reads.
    async fn read<T>(
        &self,
        namespace: Option<&str>,
        what: &str,
        call: impl Future<Output = kube::Result<T>>,
    ) -> Result<T, Error> {
        let _slot = self.slot(namespace, what).await?;
        match timeout(API_CALL_TIMEOUT, call).await {
            Ok(answer) => answer.map_err(|error| Error::from_kube(what, error)),
            Err(_) => Err(Error::Retry(format!(
                "{what}: no response within {} s",
                API_CALL_TIMEOUT.as_secs()
            ))),
        }
    }

    /// Runs a call that writes. It needs a permit, which is requested at the moment of sending.
    async fn write<T>(
        &self,
        namespace: Option<&str>,
        what: &str,
        call: impl Future<Output = kube::Result<T>>,
    ) -> Result<T, Error> {
        let _slot = self.slot(namespace, what).await?;
        self.permits.permit().ok_or(Error::NotLeader)?;
        tokio::select! {
            biased;
            answer = call => answer.map_err(|error| Error::from_kube(what, error)),
            _ = timeout(API_CALL_TIMEOUT, self.permits.expired()) => {
                Err(Error::Lost(format!("{what}: no response in time")))
            }
        }
    }
}
