//! What this process keeps about an upgrade between passes. Safety does not depend on it.

use super::observe::Observer;
use crate::{
    api::{RollingUpgrade, v1alpha1::upgrade_status::RollingUpgradeStatus},
    controller::{
        execute::RunningStep,
        runtime::{failures::Failures, requeue::Requeue},
        shared::ErrorEvents,
    },
    decide::upgrade::{Action, Reason},
};
use tokio::time::Instant;

#[derive(Default)]
pub struct UpgradeState {
    /// UID of the object to which this state belongs.
    pub uid: Option<String>,
    /// The object as the API server has sent it last, and when.
    pub object: Option<(Instant, RollingUpgrade)>,
    pub observer: Observer,
    /// Batches that run longer than the reconcile that sent them.
    pub running: Vec<RunningStep<Action>>,
    /// Those of them that have succeeded since. A step whose effect no probe shows stays in the plan,
    /// and would be late each time that it is sent, so that the waves after it would never begin.
    pub succeeded_late: Vec<Action>,
    pub failures: Failures,
    pub repeats: crate::controller::runtime::repeats::Repeats<Action>,
    pub last_status: Option<RollingUpgradeStatus>,
    pub written_at: Option<Instant>,
    pub errors: ErrorEvents,
    pub requeue: Requeue<Reason>,
}
