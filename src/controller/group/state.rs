//! The in-memory state of a group between reconciles. Safety does not depend on this state: after a
//! restart, the operator probes the instances to find out what earlier statements did.

use super::{
    apply::Applied, idle::Idle, in_flight::InFlight, readers::Readers, rollout::Rollout,
    spec::Spec, status::LastStatus, timers::Timers, volumes::Expansion,
};
use crate::{
    controller::{
        connect::{credentials::Credentials, probes::Probes, store_secrets::StoreSecrets},
        readers::users::Users,
        runtime::{failures::Failures, requeue::Requeue},
        shared::ErrorEvents,
    },
    decide::Reason,
    model::ReplicaName,
};

/// The in-memory state of one group's reconcile loop. Only the top-level stages of a reconcile get
/// the whole struct; other code gets single fields.
#[derive(Default)]
pub struct State {
    /// UID of the `AvailabilityGroup` to which this state belongs.
    pub uid: Option<String>,

    // Inputs of the observation.
    pub spec: Spec,
    pub store_secrets: StoreSecrets,
    pub credentials: Credentials,
    pub probes: Probes,
    pub readers: Readers,
    pub timers: Timers,

    // Results of the actions of earlier reconciles.
    pub applied: Applied,
    pub expansion: Expansion,
    pub update: Rollout,
    pub in_flight: InFlight,
    pub failures: Failures,
    /// Messages about statements that SQL Server refused, waiting to be emitted as events.
    pub refusals: Vec<String>,

    // The status and the error events that were last published.
    pub last_status: LastStatus,
    pub errors: ErrorEvents,

    // Scheduling of the next reconcile.
    pub requeue: Requeue<Reason>,
    pub idle: Option<Idle>,
}

impl State {
    /// The work that keeps failing, or shows no effect.
    pub fn failing(&self) -> Vec<crate::decide::observation::Failing> {
        self.failures.all().into_iter().chain(self.in_flight.repeats.without_effect()).collect()
    }

    /// The operator has dropped a copy of this replica, which is seeded again at once.
    pub fn copy_dropped(&mut self, replica: &ReplicaName) {
        self.timers.copy_dropped(replica);
        self.in_flight.copy_dropped(replica);
    }

    /// Called when a statement is sent to a replica or returns. Cancels the replica's running
    /// probes, because their results may predate the statement.
    pub fn touched(&mut self, replica: &ReplicaName) {
        self.probes.cancel(replica);
        self.readers.users = Users::default();
        self.readers.twin.0.iter_mut().for_each(|twin| twin.touched(replica));
    }
}
