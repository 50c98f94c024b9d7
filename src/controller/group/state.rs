//! What this process keeps about a group between reconciles. Safety does not depend on it: after a
//! restart the operator probes the instances to find out what earlier statements did.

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

/// The state of one group's loop. Each field has a type of its own, and only the stages of a
/// reconcile see all fields.
#[derive(Default)]
pub struct State {
    /// UID of the object to which this state belongs.
    pub uid: Option<String>,

    // What is observed.
    pub spec: Spec,
    pub store_secrets: StoreSecrets,
    pub credentials: Credentials,
    pub probes: Probes,
    pub readers: Readers,
    pub timers: Timers,

    // What was done.
    pub applied: Applied,
    pub expansion: Expansion,
    pub update: Rollout,
    pub in_flight: InFlight,
    pub failures: Failures,
    /// Messages about refused statements that have no event yet.
    pub refusals: Vec<String>,

    // What was reported.
    pub last_status: LastStatus,
    pub errors: ErrorEvents,

    // When the next reconcile is due.
    pub requeue: Requeue<Reason>,
    pub idle: Option<Idle>,
}

impl State {
    /// Cancels the probes of a replica that began before it got a statement, because their results
    /// would be outdated.
    pub fn touched(&mut self, replica: &ReplicaName) {
        self.probes.cancel(replica);
        self.readers.users = Users::default();
        self.readers.twin.0.iter_mut().for_each(|twin| twin.touched(replica));
    }
}
