//! The written form of an [`Election`], without nested phases. `kubectl get -o yaml` shows this form, and instances
//! store it.
//!
//! Empty fields are left out. Server-side apply would treat a map that has become empty as null.

use super::{Cause, Election, Forced, Leadership, OldPrimary, Phase, Process, Times};
use crate::model::{ReplicaName, SequenceNumber, twin};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, Serialize, Deserialize)]
enum State {
    Open,
    Elected,
    Settled,
}

/// The fields are documented in [`crate::api::v1alpha1::status::Election`].
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Wire {
    epoch: u64,
    state: State,
    primary: ReplicaName,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    process: Option<Process>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    old_primary: Option<OldPrimary>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    number: Option<SequenceNumber>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    previous: Option<ReplicaName>,
    #[serde(default)]
    followers: BTreeSet<ReplicaName>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    refused: BTreeMap<ReplicaName, SequenceNumber>,
    voters: BTreeSet<ReplicaName>,
    commit_quorum: u32,
    #[serde(default)]
    bootstrapping: bool,
    #[serde(default)]
    planned: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    request: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    from: Option<ReplicaName>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    target: Option<ReplicaName>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    forced: Option<Forced>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    again: Option<i64>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    left_behind: BTreeMap<ReplicaName, u64>,
    #[serde(default)]
    starts_endpoint_first: bool,
    #[serde(default, skip_serializing_if = "Times::is_unset")]
    times: Times,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    twin: Option<Box<twin::Record>>,
}

impl From<Election> for Wire {
    fn from(election: Election) -> Self {
        let primary = election.primary().clone();
        let (state, unsettled, old_primary, number, last) = match election.phase {
            Phase::Open { last, unsettled, old_primary } => {
                (State::Open, unsettled.is_some(), Some(old_primary), None, last)
            }
            Phase::Elected { number, last, old_primary, .. } => (State::Elected, true, Some(old_primary), number, last),
            Phase::Settled(last) => (State::Settled, false, None, None, last),
        };
        let Cause { planned, request, from, target, forced, again } = election.cause;
        Self {
            epoch: election.epoch,
            state,
            previous: unsettled.then_some(last.primary),
            primary,
            process: last.process,
            old_primary,
            number,
            followers: last.followers,
            refused: election.refused,
            voters: election.voters,
            commit_quorum: election.commit_quorum,
            bootstrapping: election.bootstrapping,
            planned,
            request,
            from,
            target,
            forced,
            again,
            left_behind: election.left_behind,
            starts_endpoint_first: election.starts_endpoint_first,
            times: election.times,
            twin: election.twin,
        }
    }
}

impl TryFrom<Wire> for Election {
    type Error = &'static str;

    fn try_from(wire: Wire) -> Result<Self, Self::Error> {
        let last = Leadership {
            primary: wire.previous.clone().unwrap_or_else(|| wire.primary.clone()),
            process: wire.process,
            followers: wire.followers,
        };
        let phase = match (wire.state, wire.previous) {
            (State::Open, previous) => Phase::Open {
                unsettled: previous.map(|_| wire.primary),
                last,
                old_primary: wire.old_primary.ok_or("an open election without oldPrimary")?,
            },
            (State::Elected, Some(_)) => Phase::Elected {
                candidate: wire.primary,
                number: wire.number,
                last,
                old_primary: wire.old_primary.ok_or("an elected replica without oldPrimary")?,
            },
            (State::Elected, None) => return Err("an elected replica without the primary before it"),
            (State::Settled, None) => Phase::Settled(last),
            (State::Settled, Some(_)) => return Err("a settled primary beside another one"),
        };
        let Wire { planned, request, from, target, forced, again, .. } = wire;
        Ok(Self {
            epoch: wire.epoch,
            phase,
            voters: wire.voters,
            commit_quorum: wire.commit_quorum,
            bootstrapping: wire.bootstrapping,
            cause: Cause { planned, request, from, target, forced, again },
            refused: wire.refused,
            left_behind: wire.left_behind,
            starts_endpoint_first: wire.starts_endpoint_first,
            times: wire.times,
            twin: wire.twin,
        })
    }
}
