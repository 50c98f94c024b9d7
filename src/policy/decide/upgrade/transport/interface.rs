//! What the steps of an upgrade ask of the way in which the databases get to the stage.

use crate::{
    decide::{
        distributed::LinkProbe,
        proof::{KeptCopy, Proof},
        upgrade::{
            Action, Plan, Record, UpgradeObservation,
            observation::Participant,
            record::Barrier,
            rehearsal::{Measured, Rehearsal},
            view::UpgradeView,
        },
    },
    model::{DatabaseName, Lsn, Message, ReplicaName},
};
use std::{borrow::Cow, collections::BTreeMap};

/// Whether the copy on one instance may be dropped.
pub type Judge<'a> = dyn Fn(&LinkProbe, &DatabaseName) -> Result<Proof, KeptCopy> + 'a;

/// Why a part of a step is not done: it waits with this plan, or has failed with this message.
pub enum NotPassed {
    Waits(Plan),
    Fails(String),
}

/// The state of one database's copies, for the status.
#[derive(Default)]
pub struct CopyProgress {
    /// `None`: it is not known.
    pub state: Option<&'static str>,
    pub seeded: Option<String>,
    /// KiB of log.
    pub send_queue: Option<i64>,
    pub redo_queue: Option<i64>,
}

/// The numbers are those of docs/design/upgrades.md. A method that returns `Option<Plan>` returns
/// `None` when its part of the step is done.
pub trait Transport: Sync {
    /// Step 1: why it cannot connect these groups, each with the remedy.
    fn problems(
        &self,
        observation: &UpgradeObservation,
        production: &Participant,
        stage: Option<&Participant>,
    ) -> Vec<String>;

    /// Whether the stage will convert the databases to its version. `None`: it is not known.
    fn converts(&self, _observation: &UpgradeObservation) -> Option<bool> {
        Some(false)
    }

    /// Why this stage allows no rehearsal.
    fn rehearsal_problem(&self, _stage: &Participant) -> Option<String> {
        None
    }

    /// The observation without the copies that an attempt would go on with. They are neither in its
    /// way nor dropped.
    fn without_kept_copies<'a>(
        &self,
        observation: &'a UpgradeObservation,
    ) -> Cow<'a, UpgradeObservation> {
        Cow::Borrowed(observation)
    }

    /// Step 2, once both groups take part.
    fn connect(&self, _view: &UpgradeView<'_>) -> Option<Plan> {
        None
    }

    /// What every reconcile does beside this plan.
    fn upkeep(&self, view: &UpgradeView<'_>, plan: &Plan) -> Vec<Action>;

    /// Step 3: reports that copying fails, and repeats it.
    fn failure(&self, view: &UpgradeView<'_>) -> Option<Plan>;

    /// What keeps a replica of the stage from following production.
    fn lag(&self, view: &UpgradeView<'_>) -> Option<Message>;

    fn progress(&self, observation: &UpgradeObservation, database: &DatabaseName) -> CopyProgress;

    /// The end of step 5: makes sure that the last of the log will arrive quickly.
    fn before_fence(&self, _view: &UpgradeView<'_>) -> Option<Plan> {
        None
    }

    /// What is done beside step 6.
    fn while_draining(&self, _view: &UpgradeView<'_>) -> Option<Action> {
        None
    }

    /// Steps 7 and 8: ends the attempt if waiting for the stage is no use.
    fn lost_stage(&self, _view: &UpgradeView<'_>) -> Option<Plan> {
        None
    }

    /// Step 7: writes the barrier and gets it to the stage. Returns for each database where the
    /// log begins that the stage lacks.
    fn synchronize(&self, view: &UpgradeView<'_>) -> Result<BTreeMap<DatabaseName, Lsn>, Plan>;

    /// Step 8: makes the stage's databases writable, and independent of production.
    fn open(&self, view: &UpgradeView<'_>, barrier: &Barrier) -> Option<Plan>;

    /// Step 11: why production's log says nothing about the time since the barrier.
    fn broken_log(&self, _on_production: &LinkProbe, _barrier: &Barrier) -> Option<String> {
        None
    }

    /// Whether a rehearsal runs on the stage's primary, and takes the whole stage. Otherwise it
    /// borrows the copies of a secondary.
    fn rehearses_on_primary(&self) -> bool;

    /// Makes the copies writable for a rehearsal, with this mark.
    fn open_for_rehearsal(
        &self,
        view: &UpgradeView<'_>,
        rehearsal: &Rehearsal,
        mark: &str,
    ) -> Result<(), NotPassed>;

    /// Drops those copies. `stops` end the script, and come first.
    fn drop_rehearsed(
        &self,
        view: &UpgradeView<'_>,
        lent: &ReplicaName,
        stops: Vec<Action>,
    ) -> Option<Plan>;

    /// Adds what only the transport can measure, once the stage follows again.
    fn measure(&self, _view: &UpgradeView<'_>, _lent: &LinkProbe, measured: Measured) -> Measured {
        measured
    }

    /// Why the copies of an attempt without a barrier have nothing that would be lost. `None`: their
    /// logs have to be compared with production's.
    fn why_superseded(&self) -> Option<&'static str> {
        None
    }

    /// Drops the copies of an attempt that was given up, as far as no mark proves whose they are.
    fn drop_left_over(
        &self,
        observation: &UpgradeObservation,
        stage: &Participant,
        record: &Record,
        judge: &Judge<'_>,
    ) -> Vec<Action>;
}
