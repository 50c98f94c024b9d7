//! The volume claims of a group, and the names that a StatefulSet gives to them.

use super::{Group, Mode, ReplicaName};

/// The names of the claim templates.
pub const DATA: &str = "data";
pub const LOG: &str = "log";
/// Where the pods mount the second one.
pub const LOG_FOLDER: &str = "/var/opt/mssql-log";

/// A PersistentVolumeClaim as the spec asks for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim<'a> {
    pub name: String,
    /// [`DATA`] or [`LOG`].
    pub volume: &'static str,
    pub mode: Mode,
    /// When it grows, the operator enlarges the existing claim.
    pub size: &'a str,
    pub max_size: Option<&'a str>,
    /// The storage class. `None`: the default of the cluster.
    pub class: Option<&'a str>,
}

/// The claims of the replicas that the spec asks for.
pub fn all(group: &Group) -> Vec<Claim<'_>> {
    let mut found = Vec::new();
    for (replica, mode) in &group.replicas {
        let Some(settings) = group.pods.by_mode.get(mode) else { continue };
        let data = Claim {
            name: name(DATA, replica),
            volume: DATA,
            mode: *mode,
            size: &settings.storage_size,
            max_size: settings.storage_max_size.as_deref(),
            class: settings.storage_class.as_deref(),
        };
        let max_size = settings.log_max_size.as_deref();
        let log = |size| Claim { name: name(LOG, replica), volume: LOG, size, max_size, ..data };
        let log = settings.log_size.as_deref().map(log);
        found.extend([data].into_iter().chain(log));
    }
    found
}

pub fn name(volume: &str, replica: &ReplicaName) -> String {
    format!("{volume}-{replica}")
}

/// The pod that would mount a claim, and its StatefulSet.
pub fn pod_and_set(claim: &str) -> Option<(&str, &str)> {
    let (_, pod) = claim.split_once('-').filter(|(volume, _)| [DATA, LOG].contains(volume))?;
    Some((pod, pod.rsplit_once('-')?.0))
}

/// A new size for a claim.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Resize {
    pub claim: String,
    /// The bytes that the claim was seen to request. Another request is not overwritten.
    pub from: u64,
    pub size: String,
}
