//! A batch of T-SQL, and what it is built from.

use super::name;
use crate::{
    model::{DatabaseName, Group, LoginName, ReplicaName},
    sql::Secret,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

/// `program_name` of the session that runs FAILOVER. Each FAILOVER uses a new session.
pub const FAILOVER_PROGRAM: &str = "quorate-failover";
/// `program_name` of the sessions that run `sp_server_diagnostics`.
pub const HEALTH_PROGRAM: &str = "quorate-health";
/// `program_name` of the session in which all batches of one `serverObjects` script run.
pub const SCRIPT_PROGRAM: &str = "quorate-server-script";
/// `program_name` of every other session.
pub const PROGRAM: &str = "quorate";

/// The login that runs a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RunAs {
    /// `quorate_look`
    Look,
    /// `quorate_act`
    Act,
    /// `quorate_admin`, or `sa` if the instance refuses that login.
    Admin,
}

impl RunAs {
    pub fn name(self) -> &'static str {
        match self {
            Self::Look => name::LOOK,
            Self::Act => name::ACT,
            Self::Admin => name::ADMIN,
        }
    }
}

/// One batch, ready to be sent.
#[derive(Clone, PartialEq, Eq)]
pub struct Batch {
    pub login: RunAs,
    /// Database to start in. `None`: `master`.
    pub database: Option<DatabaseName>,
    /// `program_name` of its session.
    pub program: &'static str,
    /// The text, which may contain passwords.
    pub text: String,
    /// DNS names that have to resolve before the batch is sent, because it makes the instance use
    /// them.
    pub names: Vec<String>,
    /// Time that the batch may take.
    pub within: Duration,
}

impl fmt::Debug for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Batch({:?}, {} bytes)", self.login, self.text.len())
    }
}

impl Batch {
    /// A batch for `master` that may take five seconds.
    pub fn new(login: RunAs, text: String) -> Self {
        Self {
            login,
            database: None,
            program: PROGRAM,
            text,
            names: Vec::new(),
            within: Duration::from_secs(5),
        }
    }

    pub(in crate::sql) fn within(self, seconds: u64) -> Self {
        Self { within: Duration::from_secs(seconds), ..self }
    }
}

/// What a batch is built from, in addition to its step.
pub struct Context<'a> {
    /// The group as its spec describes it.
    pub group: &'a Group,
    /// Partners of the instance: those that are imported there, wanted by the spec, or recorded.
    pub partners: BTreeSet<ReplicaName>,
    pub look: &'a Secret,
    pub act: &'a Secret,
    /// Password of `quorate_admin`, which is a different one on each instance. `None`: not
    /// generated yet.
    pub admin: Option<&'a Secret>,
    pub sa: Option<&'a Secret>,
    /// Passwords of application logins.
    pub logins: &'a BTreeMap<LoginName, Secret>,
    /// Returns a new random password at each call.
    pub random: &'a (dyn Fn() -> Secret + Sync),
}

/// Why a step has no batch.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unbuildable {
    /// It is not a step for an instance.
    #[error("not a step for SQL Server")]
    NotSql,
    /// The password of an application login is not known.
    #[error("the password of login {0} is not known: its secret or key is missing")]
    NoPassword(LoginName),
    /// The operator's Secret still has format 1.
    #[error("the operator's Secret has no key admin yet")]
    NoAdministrator,
    /// A certificate, SID or hash is not hexadecimal.
    #[error("{0} is not hexadecimal")]
    NotHex(&'static str),
    /// A name or value is longer than SQL Server allows.
    #[error("{0} is too long")]
    TooLong(&'static str),
    /// A text contains control characters, or cannot be a name for another reason.
    #[error("{0} is not a valid name")]
    NotAName(&'static str),
    #[error("the definition of the job cannot be read")]
    NotAJob,
    /// Every instance has its own version of this login.
    #[error("login {0} must not be copied")]
    NotCarried(LoginName),
}
