//! What an instance has.

use super::{Hidden, ObjectKind, Principals, StoredSnapshot};
use crate::model::{DatabaseName, ReplicaName};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A kind that was not read is `None`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FoundObjects {
    pub keys: Option<FoundKeys>,
    /// The version of the password that is registered for each database.
    pub master_keys: Option<BTreeMap<String, Hidden>>,
    pub settings: Option<FoundSettings>,
    pub logins: Option<Principals>,
    /// For an upgrade: what the spec has given and taken away, as [`crate::model::passwords::inherited`] returns it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub access: String,
    pub login_snapshot: Option<StoredSnapshot>,
    pub jobs: Option<AgentJobs>,
    pub is_agent_stopped: bool,
    /// Whether it is the secondary side of a distributed availability group. Read with the jobs.
    #[serde(default)]
    pub is_forwarder: bool,
    /// The serial of the snapshot that `msdb` was stamped with.
    pub msdb_serial: Option<i64>,
    pub job_snapshot: Option<StoredSnapshot>,
    /// What the restore Job has delivered. It is read only during its cutover.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub restored: super::ImportedObjects,
    /// The version of each script that has run to its end.
    pub scripts: Option<BTreeMap<String, Hidden>>,
    pub routing: Option<FoundRouting>,
}

impl FoundObjects {
    pub fn snapshot(&self, kind: ObjectKind) -> Option<&StoredSnapshot> {
        let stored =
            if kind == ObjectKind::Jobs { &self.job_snapshot } else { &self.login_snapshot };
        stored.as_ref()
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FoundKeys {
    /// The certificates in `master`, by thumbprint.
    pub certificates: BTreeMap<String, FoundCertificate>,
    /// The thumbprint of the certificate that protects each encrypted database.
    pub encryptors: BTreeMap<DatabaseName, String>,
}

impl FoundKeys {
    pub fn has_private_key(&self, thumbprint: &str) -> bool {
        self.certificates.get(thumbprint).is_some_and(|it| it.has_private_key)
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FoundCertificate {
    pub name: String,
    /// Whether it has one that the instance opens by itself.
    pub has_private_key: bool,
    /// Whether the backup login may encrypt with it.
    pub is_granted: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FoundSettings {
    /// By name, in lower case.
    pub options: BTreeMap<String, ServerOption>,
    pub linked_servers: BTreeSet<String>,
}

/// A row of `sys.configurations`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ServerOption {
    pub name: String,
    pub value: i64,
    pub in_use: i64,
    pub minimum: i64,
    pub maximum: i64,
    pub is_dynamic: bool,
}

pub type AgentJobs = BTreeMap<String, AgentJob>;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AgentJob {
    /// It differs between instances.
    pub id: String,
    pub is_enabled: bool,
    /// Whether Quorate has disabled it, and not a person.
    pub is_held: bool,
    /// Its properties, steps and schedules as JSON. The error says why it cannot be copied.
    pub definition: Result<Hidden, String>,
    pub notifies_operator: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FoundRouting {
    pub urls: BTreeMap<ReplicaName, String>,
    pub lists: BTreeMap<ReplicaName, RoutingList>,
    pub listeners: BTreeSet<String>,
    /// Whether a login with read intent was redirected. `None`: none was tried.
    pub is_redirected: Option<Result<bool, String>>,
}

/// Replicas by priority. Those of one priority take turns.
pub type RoutingList = Vec<BTreeSet<ReplicaName>>;

/// The name that tells Quorate's listener from a DBA's.
pub const LISTENER: &str = "quorate-routing";
