//! What a pass knows of settings, keys, logins and jobs.

use crate::model::{
    ReplicaName,
    managed::{FoundKeys, FoundObjects, GivenCertificate, ManagedSecrets, ObjectKind},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ManagedFacts {
    /// The members with data that answer, and were read since the last election.
    pub instances: BTreeMap<ReplicaName, ManagedInstance>,
    pub secrets: ManagedSecrets,
    /// Whether the status has condition ReadOnlyRouting.
    pub had_routing: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ManagedInstance {
    pub found: FoundObjects,
    /// Why a kind could not be read.
    pub errors: BTreeMap<ObjectKind, String>,
    /// Whether it was read after the last change there. Steps need that.
    pub is_fresh: bool,
    /// Whether that answer has led to no further change.
    pub is_settled: bool,
    /// Changes that have failed, by title.
    pub failed: BTreeMap<String, FailedChange>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FailedChange {
    /// The error, once it has come several times.
    pub lasting: Option<String>,
    /// SQL Server's number for it.
    pub number: Option<i32>,
    /// Whether it is time for another attempt.
    pub is_due: bool,
}

impl ManagedFacts {
    pub fn is_fresh(&self, replica: &ReplicaName) -> bool {
        self.instances.get(replica).is_some_and(|instance| instance.is_fresh)
    }

    pub fn found(&self, replica: &ReplicaName) -> Option<&FoundObjects> {
        self.instances.get(replica).map(|instance| &instance.found)
    }

    pub fn keys(&self, replica: &ReplicaName) -> Option<&FoundKeys> {
        self.found(replica)?.keys.as_ref()
    }

    /// Whether a replica is known to have a certificate with its private key.
    pub fn has_key(&self, replica: &ReplicaName, thumbprint: &str) -> bool {
        self.keys(replica).is_some_and(|keys| keys.has_private_key(thumbprint))
    }

    /// The certificate in a Secret, if it was read and is usable.
    pub fn given(&self, secret: &str) -> Option<&GivenCertificate> {
        self.secrets.certificates.get(secret)?.as_ref().ok()
    }
}
