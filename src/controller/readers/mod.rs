//! What the loop of a group reads beside the probes. No election needs it, so readers work in the
//! background, and a reconcile waits for them a moment at most. `group/readers.rs` lists them all.

pub mod claims;
pub mod diagnostics;
pub mod free_space;
pub mod late_commits;
pub mod log_backups;
pub mod long_transactions;
pub mod lost_events;
pub mod missing_pods;
pub mod orphaned_users;
pub mod pages;
pub mod progress;
pub mod unlisted_databases;
pub mod upgrade;
pub mod users;

use super::{
    connect::instances::Instances, runtime::failures::Failures, shared::Shared,
    watch::snapshot::Snapshot,
};
use crate::{api::AvailabilityGroup, decide::Observation, model::ReplicaName};
use std::collections::BTreeSet;

pub trait Reader {
    /// Whether an idle group needs a reconcile, to take an answer or to read again.
    fn is_due(&self) -> bool {
        false
    }

    /// Begins the reads that are due, and adds the last answers to the observation.
    async fn read(&mut self, context: ReadContext<'_>);
}

pub struct ReadContext<'a> {
    /// It has the object, the pods, the probes, and what earlier readers have added.
    pub observation: &'a mut Observation,
    /// Reads that keep failing reach the status from here.
    pub failures: &'a mut Failures,
    pub shared: &'a Shared,
    pub object: &'a AvailabilityGroup,
    pub instances: &'a Instances,
    pub snapshot: &'a Snapshot,
    /// Replicas that still owe the answer to a change of their server objects.
    pub changing: &'a BTreeSet<ReplicaName>,
    /// The last reconcile found the group not idle.
    pub is_working: bool,
    /// No role has to change, so that a reader may wait for an answer.
    pub is_steady: bool,
    /// A restore has failed, or has run for more than a minute.
    pub is_restoring: bool,
}

impl ReadContext<'_> {
    pub fn reborrow(&mut self) -> ReadContext<'_> {
        ReadContext { observation: self.observation, failures: self.failures, ..*self }
    }
}
