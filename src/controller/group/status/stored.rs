//! Reads the state that earlier reconciles have stored in a group's status.

use crate::{
    api::{self, AvailabilityGroup},
    decide::Election,
    model::{ActiveUpgrade, DatabaseName, ReplicaName},
};
use k8s_openapi::jiff::Timestamp;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The election record from `status.election`. An unparsable record is treated as missing.
pub fn record_of(object: &AvailabilityGroup) -> Option<Election> {
    Election::try_from(object.status.as_ref()?.election.clone()?).ok()
}

/// The error from parsing `status.election`. `None`: the field is valid or absent.
pub fn record_error(object: &AvailabilityGroup) -> Option<String> {
    let election = object.status.as_ref()?.election.clone()?;
    let error = Election::try_from(election).err()?;
    tracing::warn!(%error, group = object.metadata.name, "status.election cannot be read");
    Some(error.to_string())
}

/// The upgrade in which a group takes part, according to its status.
pub fn upgrade_of(object: &AvailabilityGroup) -> Option<ActiveUpgrade> {
    object.status.as_ref()?.upgrade.as_ref().map(api::upgrade_from_status)
}

pub fn known_databases(object: &AvailabilityGroup) -> BTreeSet<DatabaseName> {
    let databases = object.status.iter().flat_map(|status| &status.databases);
    databases
        .filter(|line| line.known)
        .filter_map(|line| DatabaseName::new(&line.name).ok())
        .collect()
}

/// Since when a replica has been unreachable according to the status, in Unix seconds.
pub fn silent_since(object: &AvailabilityGroup, name: &ReplicaName) -> Option<i64> {
    let replicas = &object.status.as_ref()?.replicas;
    let line = replicas.iter().find(|replica| replica.name == name.as_str())?;
    Some(line.silent_since.as_ref()?.0.as_second())
}

pub fn since_unplanned(object: &AvailabilityGroup, wall: Timestamp) -> Option<Duration> {
    let last =
        object.status.as_ref()?.last_failover.as_ref().filter(|last| last.kind == "Unplanned")?;
    let seconds = wall.as_second().saturating_sub(last.at.as_ref()?.0.as_second());
    // If the clock was set back, the last failover lies in the future. It then counts as long ago,
    // so that the minimum interval between failovers does not block the next one.
    Some(u64::try_from(seconds).map_or(Duration::MAX, Duration::from_secs))
}

pub fn session_timeout_set(object: &AvailabilityGroup) -> Option<u32> {
    object.status.as_ref()?.session_timeout_set?.try_into().ok()
}

pub fn database_ids(object: &AvailabilityGroup) -> BTreeMap<DatabaseName, String> {
    let databases = object.status.iter().flat_map(|status| &status.databases);
    databases.filter_map(|line| DatabaseName::new(&line.name).ok().zip(line.id.clone())).collect()
}
