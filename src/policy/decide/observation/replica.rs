//! What is known of one replica.

use super::{Facts, Pod};
use crate::model::{DatabaseName, Mode, format::TooNew};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

/// One replica, as observed in Kubernetes and in SQL Server.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Replica {
    /// The mode in the spec. If the spec does not have the replica any more, the mode in the
    /// group's configuration.
    pub mode: Mode,
    /// Whether the spec still asks for this replica.
    pub wanted: bool,
    pub pod: Pod,
    /// The answer of its instance to the last probe.
    pub probe: Probe,
    /// Whether the instance got a statement whose effect that answer may not show yet.
    #[serde(default)]
    pub probe_is_outdated: bool,
    /// How long the instance has not answered. Zero if it answers.
    pub silent_for: Duration,
    /// When the instance stopped answering, in seconds since 1970. Messages show this time, because
    /// it stays the same while the silence lasts.
    pub silent_since: Option<i64>,
    /// How long the instance has refused a login that a step of the operator needed, and `sa` as
    /// well if that could have helped. `None`: no refusal is known.
    pub admin_refused: Option<LoginRefusal>,
    /// How long the replica has answered without following the primary, or without synchronizing
    /// with it. Zero if it is in order, or is the primary.
    pub rejoining_for: Duration,
    /// How long the replica has followed the primary although a database is missing or not
    /// synchronized, and nothing was being copied to it.
    #[serde(default)]
    pub incomplete_for: Duration,
    /// The number of the recovery step that is due in this pass because the replica does not follow
    /// the primary. Zero: none is due.
    pub recovery_step: u32,
    #[serde(default)]
    pub health: InstanceHealth,
}

/// What the health checks of an instance have found. The times are zero after a restart of the
/// operator.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceHealth {
    /// `None`: it was not checked, or could not be.
    pub diagnosis: Option<ServerHealth>,
    /// How long it has had a symptom (`health::symptom`).
    pub unhealthy_for: Duration,
    /// How long it has passed every check.
    pub healthy_for: Duration,
}

/// The outcome of `sp_server_diagnostics`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServerHealth {
    /// Component `system` is clean, or has a warning.
    Clean,
    SystemError,
    /// No answer within `healthCheckTimeoutSeconds`, although the instance has accepted connections
    /// all the while.
    Unanswered,
}

/// The databases of the group in which an instance has found damaged pages.
pub type Pages = BTreeMap<DatabaseName, PageCounts>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PageCounts {
    /// Pages that are still damaged.
    pub damaged: i64,
    /// Pages that were repaired within a week.
    pub repaired: i64,
}

/// Why the operator has not asked an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unasked {
    /// It lacks its passwords, or knows no authority to trust.
    Secrets,
    /// It rejects the certificate of the instance.
    Certificate,
}

/// How long an instance has refused the operator's logins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoginRefusal {
    /// The time since the first refusal.
    pub lasting: Duration,
    /// The time since the last attempt.
    pub asked: Duration,
}

/// The answer of an instance to a probe.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Probe {
    /// The instance answered, with everything that the operator asked for.
    Answered(Box<Facts>),
    /// The instance did not answer in time, or there was no connection. This is no proof that SQL
    /// Server has stopped.
    Silent {
        /// The reason, for messages.
        why: String,
        /// The name that the instance gives itself, if it is not the name of the replica.
        server: Option<String>,
        /// Whether it refuses every login because scripts upgrade its system databases.
        #[serde(default)]
        in_upgrade: bool,
        /// It has answered with a format with which this program cannot work.
        too_new: Option<TooNew>,
        unasked: Option<Unasked>,
    },
    /// The instance answered and refused the operator's logins (error 18456). It is not set up yet,
    /// or something else set it up.
    LoginRefused,
}

impl Probe {
    /// What the instance answered. `None`: it did not answer.
    pub fn facts(&self) -> Option<&Facts> {
        match self {
            Self::Answered(facts) => Some(facts),
            Self::Silent { .. } | Self::LoginRefused => None,
        }
    }

    /// No answer, for this reason.
    pub fn silent(why: impl Into<String>) -> Self {
        Self::Silent {
            why: why.into(),
            server: None,
            in_upgrade: false,
            too_new: None,
            unasked: None,
        }
    }
}

impl Replica {
    /// Why Quorate cannot ask the instance, if passwords or certificates are the cause.
    pub fn lacks_access(&self) -> Option<&str> {
        match &self.probe {
            Probe::Silent { why, unasked: Some(_), .. } => Some(why),
            Probe::LoginRefused => Some("it refuses the operator's logins"),
            Probe::Silent { .. } | Probe::Answered(_) => None,
        }
    }

    /// Whether Kubernetes says that the instance runs, and nothing says that it has stopped.
    pub fn runs(&self) -> bool {
        let pod = &self.pod;
        let has_replied = self.too_new().is_some() || self.is_in_upgrade();
        pod.running
            && !pod.terminated
            && !pod.deleting
            && pod.node_silent_since.is_none()
            && !has_replied
    }

    /// Whether the instance runs and is silent, for a reason that Quorate does not know.
    pub fn may_be_cut_off(&self) -> bool {
        self.facts().is_none() && self.runs() && self.lacks_access().is_none()
    }

    /// A replica of the spec that is observed for the first time.
    pub fn new(mode: Mode, pod: Pod, probe: Probe) -> Self {
        let zero = Duration::ZERO;
        Self {
            mode,
            wanted: true,
            pod,
            probe,
            silent_for: zero,
            silent_since: None,
            admin_refused: None,
            rejoining_for: zero,
            incomplete_for: zero,
            recovery_step: 0,
            probe_is_outdated: false,
            health: InstanceHealth::default(),
        }
    }

    /// What the instance answered. `None`: it did not answer.
    pub fn facts(&self) -> Option<&Facts> {
        self.probe.facts()
    }

    pub fn too_new(&self) -> Option<TooNew> {
        if let Probe::Silent { too_new, .. } = self.probe { too_new } else { None }
    }

    /// Whether the instance refuses every login because scripts upgrade its system databases.
    pub fn is_in_upgrade(&self) -> bool {
        matches!(self.probe, Probe::Silent { in_upgrade: true, .. })
    }
}
