//! What SQL Server does not replicate: settings, logins, jobs and keys. And read-only routing.

use super::Scalar;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;

/// Objects outside the databases.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ServerObjects {
    /// `sp_configure` options, such as `max degree of parallelism: 4`. A removed option keeps its
    /// value.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 128))]
    pub settings: BTreeMap<String, Scalar>,
    /// With Synchronize, logins made on the primary are copied to every replica, with SID, password
    /// hash, server roles and permissions. Default: Synchronize, but Ignore in a group that was created by
    /// Quorate 0.0.5 or earlier.
    pub logins: Option<Synchronization>,
    /// With Synchronize, Agent jobs made on the primary are copied to every replica, and enabled
    /// only where clients can write. Needs `sqlagent.enabled`. Default: as for `logins` if Agent is
    /// enabled.
    pub agent_jobs: Option<Synchronization>,
    /// Makes a group of role Retired or Clone production: its Agent jobs run, and the fence of an
    /// upgrade that no longer exists opens. Also starts a group with reason `LaterCommits` without
    /// those commits. Copy the number from the status; any other value has no effect.
    pub reinstate: Option<i64>,
    /// Objects that each instance keeps for itself.
    pub exclude: Option<Excluded>,
    /// Repeatable T-SQL for linked servers, Database Mail and the like. Each script runs as
    /// sysadmin on every data replica, and again when its content changes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 20))]
    pub scripts: Vec<InstanceScript>,
}

/// Whether objects are copied from the primary.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
#[allow(missing_docs, reason = "the words explain themselves")]
pub enum Synchronization {
    Ignore,
    Synchronize,
}

/// Objects that each instance keeps for itself.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Excluded {
    /// Names of logins and server roles that are not copied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 200), inner(length(min = 1, max = 128)))]
    pub logins: Vec<String>,
    /// Names of jobs that are neither copied nor disabled.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 200), inner(length(min = 1, max = 128)))]
    pub agent_jobs: Vec<String>,
}

/// A script for every data replica.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct InstanceScript {
    /// Name under which instances record that it has run, such as `mail`.
    #[schemars(length(min = 1, max = 63))]
    pub name: String,
    /// Secret with the script.
    #[schemars(length(min = 1, max = 253))]
    pub secret_name: String,
    /// Key in the Secret, such as `mail.sql`.
    #[schemars(length(min = 1, max = 253))]
    pub key: String,
}

/// Keys for encrypted databases and backups.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Encryption {
    /// Certificates that every data replica and drill gets before any data. Quorate never creates
    /// or drops one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 20))]
    pub certificates: Vec<EncryptionCertificate>,
}

/// A certificate with its private key.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct EncryptionCertificate {
    /// Secret with the output of BACKUP CERTIFICATE, in the keys `certificate.cer`, `private.pvk`
    /// and `password`.
    #[schemars(length(min = 1, max = 253))]
    pub secret_name: String,
}

/// Redirects readers to secondaries.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ReadOnlyRouting {
    /// `host:port` of Service `-ro`, for clients outside the cluster. The host must be in the
    /// server certificate. Default: the host names of the pods.
    #[schemars(length(max = 270))]
    pub address: Option<String>,
}
