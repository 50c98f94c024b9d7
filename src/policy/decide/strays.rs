//! Replicas that have another group's volume, beside replicas with the group's own data. Such a
//! replica counts as down, and keeps its data.

use super::{Observation, Reason, diagnose::list, observation::Probe, part::Finding};
use crate::model::{Message, ReplicaName};
use std::borrow::Cow;

/// An observation in which those replicas are silent.
pub struct OwnVolumes<'a> {
    pub observation: Cow<'a, Observation>,
    /// One sentence for each replica that was left out.
    strays: Vec<String>,
}

impl<'a> OwnVolumes<'a> {
    pub fn new(observation: &'a Observation) -> Self {
        Self { observation: Cow::Borrowed(observation), strays: Vec::new() }
    }

    /// Each replica comes with the rest of a sentence about it.
    pub fn leave_out(&mut self, strays: Vec<(ReplicaName, String)>) {
        for (name, what) in strays {
            if let Some(replica) = self.observation.to_mut().replicas.get_mut(&name) {
                replica.probe = Probe::silent("its volume is another group's");
            }
            self.strays.push(format!("{name} {what}"));
        }
    }

    /// Names the replicas that were left out as the cause of a condition about missing replicas.
    pub fn finding(&self, reason: Reason) -> Option<Finding> {
        if ![Reason::ReplicaDown, Reason::CannotConnect, Reason::ReplicasDiffer].contains(&reason) {
            return None;
        }
        let message = Message::with_remedy(
            format!("{}, but the group has its own data", list(&self.strays)?),
            "save what you need from each such volume, then delete its PVCs and pod",
        );
        Some(Finding::Instead(Reason::CloneIncomplete, message))
    }
}
