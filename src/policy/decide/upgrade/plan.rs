//! What one pass over an upgrade does, and why.

use super::{Instance, LinkStep, Reason, Record, UpgradeStep};
use crate::{
    decide::{
        lane::{Needs, PlanStep},
        plan,
    },
    model::{ActiveUpgrade, Message, ReplicaName, Slot, transfer::Transfer, upgrade::ScriptOrder},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The plan of one pass over an upgrade.
pub type Plan = plan::Plan<Action, Reason>;

impl Plan {
    /// A plan that writes another record. The next pass follows at once.
    pub fn write(record: Record, reason: Reason, message: impl Into<Message>) -> Self {
        Self::new(reason, message).record(record).recheck_now()
    }

    #[must_use]
    pub fn record(self, record: Record) -> Self {
        self.wave([Action::Record(Box::new(record))])
    }

    /// Adds a wave that publishes the plan's reason and message as an event.
    #[must_use]
    pub fn announce(self) -> Self {
        let event = Action::EmitEvent(self.reason, self.message.to_string());
        self.wave([event])
    }

    /// The step in which the upgrade is once the plan is carried out. `before` is the record from
    /// which it was decided.
    pub fn upgrade_step(&self, before: Option<&Record>) -> UpgradeStep {
        let written = self.steps().filter_map(|step| {
            if let Action::Record(record) = step { Some(&**record) } else { None }
        });
        UpgradeStep::of(written.last().or(before))
    }
}

/// One step of a plan.
#[derive(
    Clone, Debug, PartialEq, Serialize, Deserialize, strum::IntoStaticStr, strum::VariantNames,
)]
pub enum Action {
    /// Write the record, by compare-and-swap against the object as this pass read it.
    Record(Box<Record>),
    /// Write `status.upgrade` of a group, by compare-and-swap. `None`: the group no longer takes
    /// part in an upgrade.
    Claim(Slot, Option<Box<ActiveUpgrade>>),
    /// Send a statement to an instance.
    Sql(Instance, LinkStep),
    /// Give the traffic Service the selector of an endpoint. The Service is created if it does not
    /// exist.
    Lead {
        endpoint: String,
        selector: BTreeMap<String, String>,
    },
    /// Give the Services of `spec.traffic.database` to the group in this slot, with writers routed
    /// to this replica.
    LeadDatabase {
        slot: Slot,
        writers: Option<ReplicaName>,
    },
    /// Delete the application pods with these labels that were created before this second.
    RestartPods {
        selector: BTreeMap<String, String>,
        before: i64,
    },
    /// Create the Job that runs the script.
    RunScript(ScriptOrder),
    /// Delete the Job of this attempt.
    ForgetScript,
    /// Delete the Job of this attempt's rehearsal.
    ForgetRehearsal,
    /// Create the Job that ends the sessions on the stage at this second since 1970.
    StartWatchdog {
        until: i64,
    },
    ForgetWatchdog,
    /// Create the Job that restores production's backups on the stage.
    StartTransfer(Transfer),
    ForgetTransfer,
    /// Publish a Kubernetes event.
    EmitEvent(Reason, String),
}

impl PlanStep for Action {
    fn lane(&self) -> Option<(String, Needs)> {
        Some(match self {
            Self::Sql(at, LinkStep::Managed(_)) => {
                (format!("logins of {}", at.replica), Needs::Record)
            }
            Self::Sql(at, _) => (format!("replica {}", at.replica), Needs::Record),
            Self::Claim(slot, _) => (format!("claim of {slot:?}"), Needs::Record),
            // A route that the chain sets must not be overtaken.
            Self::Lead { .. } | Self::LeadDatabase { .. } | Self::RestartPods { .. } => {
                ("traffic".into(), Needs::Chain)
            }
            Self::Record(_)
            | Self::RunScript(_)
            | Self::ForgetScript
            | Self::ForgetRehearsal
            | Self::StartWatchdog { .. }
            | Self::ForgetWatchdog => ("Jobs".into(), Needs::Chain),
            Self::StartTransfer(_) | Self::ForgetTransfer => ("transfer".into(), Needs::Record),
            Self::EmitEvent(..) => return None,
        })
    }

    fn is_record(&self) -> bool {
        matches!(self, Self::Record(_) | Self::Claim(..))
    }

    fn begins_cleanup(&self) -> bool {
        matches!(self, Self::RestartPods { .. })
    }
}

impl Action {
    /// Its name, for metric labels and logs.
    pub fn name(&self) -> &'static str {
        if let Self::Sql(_, step) = self { step.name() } else { self.into() }
    }

    pub fn claim(slot: Slot, upgrade: ActiveUpgrade) -> Self {
        Self::Claim(slot, Some(Box::new(upgrade)))
    }

    /// A short title. It leaves out everything that differs between attempts.
    pub fn title(&self) -> String {
        let words = match self {
            Self::Sql(_, step) => return step.title(),
            Self::Record(_) => "writing the upgrade record",
            Self::Claim(..) => "recording the upgrade on a group",
            Self::Lead { endpoint, .. } => return format!("routing users to Service {endpoint}"),
            Self::LeadDatabase { .. } => "routing the Services of spec.traffic.database",
            Self::RestartPods { .. } => "restarting the pods that users have left",
            Self::RunScript(_) => "starting the script Job",
            Self::ForgetScript => "deleting the script Job",
            Self::StartWatchdog { .. } => "creating the watchdog Job",
            Self::ForgetWatchdog => "deleting the watchdog Job",
            Self::StartTransfer(_) => "creating the transfer Job",
            Self::ForgetTransfer => "deleting the transfer Job",
            Self::ForgetRehearsal => "deleting the rehearsal Job",
            Self::EmitEvent(..) => "emitting an event",
        };
        words.into()
    }
}
