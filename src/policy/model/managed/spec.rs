//! What the spec asks for, and what its Secrets hold.

use super::{Hidden, Items};
use crate::model::{DatabaseName, Message, name::is_same};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Each kind has a query and a comparison of its own, and fails alone.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    schemars::JsonSchema,
    strum::Display,
    strum::VariantArray,
)]
#[strum(serialize_all = "lowercase")]
pub enum ObjectKind {
    Certificates,
    #[strum(serialize = "master keys")]
    MasterKeys,
    Settings,
    Logins,
    Jobs,
    Scripts,
    Routing,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ManagedSpec {
    /// The start of a role that a person ends.
    pub reinstate: Option<i64>,
    /// Options of `sp_configure`, in lower case. `None`: the spec has no `serverObjects`.
    pub settings: Option<BTreeMap<String, i64>>,
    /// The kinds that are copied from the primary, each with the names that are not.
    pub copied: BTreeMap<ObjectKind, Vec<String>>,
    /// Whether logins are not copied only because an earlier version has created the group.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub keeps_logins_apart: bool,
    /// Names of scripts, in order, each with its Secret and key.
    pub scripts: Vec<(String, (String, String))>,
    /// The Secrets with certificates.
    pub certificates: Vec<String>,
    /// The one that encrypts backups.
    pub backup_certificate: Option<String>,
    /// The Secret and key with the password of a database's master key.
    pub master_keys: BTreeMap<DatabaseName, (String, String)>,
    pub routing: Option<RouteTo>,
}

impl ManagedSpec {
    pub fn copies(&self, kind: ObjectKind) -> bool {
        self.copied.contains_key(&kind)
    }

    /// The Secret with the certificate that seals the logins and jobs in the store.
    pub fn sealing_certificate(&self) -> Option<&String> {
        self.backup_certificate.as_ref().or(self.certificates.first())
    }

    pub fn excludes(&self, kind: ObjectKind, name: &str) -> bool {
        self.copied.get(&kind).is_some_and(|names| names.iter().any(|listed| is_same(listed, name)))
    }
}

/// Where the primary sends clients with read intent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RouteTo {
    Pods,
    Address { host: String, port: u16 },
}

/// The keys of a Secret with a certificate that hold its public part.
pub const PUBLIC_KEYS: [&str; 2] = ["certificate.cer", "tls.crt"];
/// Those that hold its private key, and the password of that.
pub const PRIVATE_KEYS: [&str; 4] = ["private.pvk", "tls.key", "certificate.pfx", "password"];

/// The content of such a Secret. All but the password is upper-case hex.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GivenCertificate {
    pub thumbprint: String,
    pub encoded: String,
    pub key: Hidden,
    pub password: Hidden,
}

/// A script or a password, and what an instance stores once it has got it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Versioned<T> {
    pub version: Hidden,
    pub content: T,
}

/// The batches of a script.
pub type ServerScript = Versioned<Vec<Hidden>>;

/// The logins and the jobs of the server that a group imports from.
pub type ImportedObjects = BTreeMap<ObjectKind, Items>;

/// An error is a sentence with the remedy.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ManagedSecrets {
    pub certificates: BTreeMap<String, Result<GivenCertificate, Message>>,
    pub master_keys: BTreeMap<DatabaseName, Result<Versioned<Hidden>, Message>>,
    pub scripts: BTreeMap<String, Result<ServerScript, Message>>,
    /// Whether the server certificate fits [`RouteTo::Address`].
    pub address: Option<Result<(), Message>>,
    /// Only during an import.
    pub imported: Option<Result<ImportedObjects, Message>>,
}
