//! What this process keeps about a group between passes. Safety does not depend on it: after a
//! restart the operator probes the instances to find out what earlier statements did.

use super::{
    apply::Applied, idle::Rest, in_flight::InFlight, lost_events::LostEvents,
    missing_pods::Missing, rollout::Rollout, spec::Spec, status::LastStatus, timers::Timers,
    upgrade_check::UpgradeCheck, writes::Repeats,
};
use crate::{
    api::v1alpha1::AvailabilityGroupStatus,
    controller::{
        backup::BackupObserver,
        connect::{
            credentials::Credentials, diagnostics::Diagnostics, probes::Probes, queries::Queries,
        },
        managed::ManagedObserver,
        runtime::{failures::Failures, pace::Pace, packed::Packed},
        shared::ErrorEvents,
        twin::TwinObserver,
    },
    decide::{Reason, observation::Probe},
    model::ReplicaName,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use tokio::time::Instant;

/// Each part has a type of its own. Only the files of the four stages of a pass see all of them.
#[derive(Default)]
pub struct State {
    /// UID of the object to which this state belongs.
    pub uid: Option<String>,
    // What is observed.
    pub spec: Spec,
    pub credentials: Credentials,
    pub probes: Probes,
    pub diagnostics: Diagnostics,
    pub queries: Queries,
    pub timers: Timers,
    pub missing_pods: Missing,
    pub lost_events: LostEvents,
    pub upgrade: UpgradeCheck,
    pub update: Rollout,
    pub backups: BackupObserver,
    pub managed: ManagedObserver,
    pub twin: Option<Box<TwinObserver>>,
    // What was done.
    pub applied: Applied,
    pub in_flight: InFlight,
    pub repeats: Repeats,
    pub failures: Failures,
    // What was reported.
    pub last_status: LastStatus,
    pub errors: ErrorEvents,
    // When the next pass is due.
    pub pace: Pace<Reason>,
    pub rest: Option<Rest>,
}

/// What only a pass reads.
#[derive(Default, Serialize, Deserialize)]
struct Unread {
    answers: Vec<(ReplicaName, Probe)>,
    certificates: Option<BTreeMap<ReplicaName, String>>,
    status: Option<AvailabilityGroupStatus>,
}

/// The same while the group rests, with the times that JSON cannot hold.
pub struct PackedState {
    unread: Packed<Unread>,
    answered: Vec<Instant>,
    written: Option<Instant>,
}

impl State {
    pub fn pack(&mut self) -> PackedState {
        let (answers, answered) = self.probes.take();
        let (status, written) = self.last_status.0.take().unzip();
        let certificates = self.credentials.endpoint_certificates.take();
        PackedState {
            unread: Packed::new(Unread { answers, certificates, status }),
            answered,
            written,
        }
    }

    pub fn unpack(&mut self, packed: PackedState) {
        let Unread { answers, certificates, status } = packed.unread.open();
        self.probes.put_back(answers, packed.answered);
        self.credentials.endpoint_certificates = certificates;
        self.last_status.0 = status.zip(packed.written);
    }

    /// Whether a pass has something to read or to retry, or the answer of a late probe to take,
    /// although the group is at rest.
    pub fn has_work(&self) -> bool {
        self.probes.is_pending()
            || self.applied.is_retry_due()
            || self.lost_events.is_due()
            || self.diagnostics.is_due()
            || self.queries.is_due()
            || self.update.is_due()
            || self.backups.is_due()
            || self.managed.is_due()
            || self.twin.as_ref().is_some_and(|twin| twin.is_due())
    }

    /// A statement was sent to a replica. Probes that began before it are cancelled, because their
    /// results would be outdated.
    pub fn touched(&mut self, replica: &ReplicaName) {
        self.probes.cancel(replica);
        self.queries.forget_users();
        self.twin.iter_mut().for_each(|twin| twin.touched(replica));
    }
}
