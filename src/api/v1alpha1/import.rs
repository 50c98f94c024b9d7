//! `spec.importFrom`

use super::backup::Store;
use crate::model::import::CutoverMode;
use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// The native backups of another SQL Server, from which the databases of a new group are made.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation =
    Rule::new("self.store.endpoint == oldSelf.store.endpoint && \
               self.store.bucket == oldSelf.store.bucket && \
               (has(self.store.path) ? has(oldSelf.store.path) && \
                self.store.path == oldSelf.store.path : !has(oldSelf.store.path)) && \
               (has(self.keepCdc) ? has(oldSelf.keepCdc) && \
                self.keepCdc == oldSelf.keepCdc : !has(oldSelf.keepCdc)) && \
               (has(self.enableBroker) ? has(oldSelf.enableBroker) && \
                self.enableBroker == oldSelf.enableBroker : !has(oldSelf.enableBroker))")
    .message("the location, keepCdc and enableBroker of spec.importFrom cannot be changed; delete \
              the group and apply it again"))]
pub struct ImportFrom {
    /// Where the backups are. Quorate reads `path/<database>/` if that has a full backup, and
    /// otherwise `path`, with all subfolders. Here `path` defaults to the whole bucket. The key
    /// needs read and list permissions, and on Azure also write, because RESTORE leases blobs.
    pub store: Store,
    /// TailLog: follow the log backups until each database has one taken WITH NORECOVERY. Now:
    /// restore what is there and open the databases, without later commits. Default: TailLog.
    pub cutover: Option<CutoverMode>,
    /// Whether change data capture stays on (KEEP_CDC). Default: false.
    pub keep_cdc: Option<bool>,
    /// Whether Service Broker is turned on (ENABLE_BROKER). Default: false.
    pub enable_broker: Option<bool>,
    /// Secret with the source's logins and Agent jobs, as `kubectl quorate assess` writes it. It is
    /// read until the cutover, and needs `serverObjects.logins`. Default: none.
    #[schemars(length(min = 1, max = 253))]
    pub server_objects_secret: Option<String>,
}
