//! Turns steps into T-SQL. Every statement that the operator sends to a group is built here, except for the probes.
//!
//! | File | Steps | Login |
//! |---|---|---|
//! | `setup.rs` | Provision, RotateCertificate, SetPasswords, ImportPartner | `quorate_admin` |
//! | `group.rs` | CreateGroup, the GRANT after JOIN | `quorate_admin` |
//! | `group.rs` | Join, AddReplica, RemoveReplica, SetMode, SetConnections, SetSeeding, SetCommitQuorum | `quorate_act` |
//! | `role.rs` | StoreEpoch, StopEndpoint, Offline, StartEndpoint, Follow, Leave, Failover, StoreSettled, RestartEndpoint | `quorate_act` |
//! | `fence.rs` | SetFence, EndSessions | `quorate_admin` |
//! | `database.rs` | CreateDatabase, AddDatabase, Checkpoint, Resume, EnsureLogin, EnsureUsers | `quorate_admin` |
//! | `twin.rs`, `link.rs` | Twin | both |
//! | `upgrade/` | DropLink, and the steps of an upgrade: [`upgrade`] | both |
//!
//! `quorate_admin` is a member of `sysadmin`. `sa` creates it at the first start of an instance. After that, `sa` may
//! be disabled: it is only needed again if `quorate_admin` was removed from the instance. The statements of an election
//! run as `quorate_act`, which has these rights:
//!
//! | Right of `quorate_act` | For |
//! |---|---|
//! | `ALTER ANY AVAILABILITY GROUP` | OFFLINE, SET, FAILOVER, DROP, ADD and REMOVE REPLICA |
//! | `VIEW SERVER STATE`, `VIEW ANY DEFINITION` | the conditions that the instance checks |
//! | `ALTER ANY ENDPOINT`, `CONTROL ON ENDPOINT::quorate_endpoint` | stop, start; admit, deny |
//! | `SELECT`, `INSERT`, `UPDATE ON master.dbo.quorate` | the epoch |
//!
//! | Right of `quorate_look` | For |
//! |---|---|
//! | `VIEW SERVER STATE`, `VIEW ANY DEFINITION` | catalog views and DMVs, including the time of the last log backup |
//! | `CONNECT ANY DATABASE` | users of the databases |
//! | `SELECT ON master.dbo.quorate` | epoch and settled election |

pub mod backup_login;
mod database;
pub(super) mod fence;
mod group;
mod link;
pub mod name;
mod role;
mod setup;
pub mod twin;
pub mod upgrade;

use super::Secret;
use crate::{
    decide::Step,
    model::{DatabaseName, Group, LoginName, ReplicaName},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

/// `program_name` of the session that runs FAILOVER. Each FAILOVER uses a new session.
pub const FAILOVER_PROGRAM: &str = "quorate-failover";
/// `program_name` of every other session.
pub const PROGRAM: &str = "quorate";

/// The login that runs a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Login {
    /// `quorate_look`
    Look,
    /// `quorate_act`
    Act,
    /// `quorate_admin`, or `sa` if the instance refuses that login.
    Admin,
}

impl Login {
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
    pub login: Login,
    /// Database to start in. `None`: `master`.
    pub database: Option<DatabaseName>,
    /// `program_name` of its session.
    pub program: &'static str,
    /// The text, which may contain passwords.
    pub text: String,
    /// DNS names that have to resolve before the batch is sent, because it makes the instance use them.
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
    fn new(login: Login, text: String) -> Self {
        Self { login, database: None, program: PROGRAM, text, names: Vec::new(), within: Duration::from_secs(5) }
    }

    fn within(self, seconds: u64) -> Self {
        Self { within: Duration::from_secs(seconds), ..self }
    }
}

/// What a batch is built from, in addition to its step.
pub struct Context<'a> {
    /// The group as its spec describes it.
    pub group: &'a Group,
    /// Partners of the instance: those that are imported there, wanted by the spec, or recorded.
    pub partners: BTreeSet<ReplicaName>,
    /// Public certificates by replica, lower-case hex.
    pub certificates: &'a BTreeMap<ReplicaName, String>,
    pub look: &'a Secret,
    pub act: &'a Secret,
    /// Password of `quorate_admin`, which is a different one on each instance.
    pub admin: &'a Secret,
    pub sa: &'a Secret,
    /// Passwords of application logins.
    pub logins: &'a BTreeMap<LoginName, Secret>,
    /// The application logins of the twin.
    pub carried: &'a [twin::Carried],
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
    /// The spec contains no such login.
    #[error("the spec has no login {0}")]
    NoLogin(LoginName),
    /// A certificate, SID or hash is not hexadecimal.
    #[error("{0} is not hexadecimal")]
    NotHex(&'static str),
    /// A name or value is longer than SQL Server allows.
    #[error("{0} is too long")]
    TooLong(&'static str),
    /// A text contains control characters, or cannot be a name for another reason.
    #[error("{0} is not a name")]
    NotAName(&'static str),
    /// Every instance has its own version of this login.
    #[error("login {0} is not one to be carried over")]
    NotCarried(LoginName),
}

/// The batches of a step, in order. If one fails, the others are not sent.
pub fn batches(step: &Step, context: &Context<'_>) -> Result<Vec<Batch>, Unbuildable> {
    let one = |batch| Ok(vec![batch]);
    match step {
        Step::Provision(replica) => one(setup::provision(replica, context)),
        Step::RotateCertificate(replica) => one(setup::rotate(replica, context)),
        Step::SetPasswords { version, .. } => one(setup::passwords(version, context)),
        Step::ImportPartner { partner, certificate, .. } => one(setup::import(partner, certificate, context)?),
        Step::CreateGroup { members, .. } => Ok(group::create(members, context)),
        Step::Join { holds_data, .. } => Ok(group::join(*holds_data, context)),
        Step::AddReplica { replica, mode, .. } => one(group::add_replica(replica, *mode, context)),
        Step::RemoveReplica { replica, .. } => one(group::remove_replica(replica, context)),
        Step::SetMode { replica, mode, epoch, .. } => one(group::set_mode(replica, *mode, *epoch, context)),
        Step::SetConnections { replica, allowed, epoch, .. } => {
            one(group::set_connections(replica, *allowed, *epoch, context))
        }
        Step::SetSeeding { replica, automatic, epoch, .. } => {
            one(group::set_seeding(replica, *automatic, *epoch, context))
        }
        Step::SetCommitQuorum { epoch, value, .. } => one(group::set_commit_quorum(*epoch, *value, context)),
        Step::StoreEpoch { epoch, .. } => one(role::store(*epoch, context)),
        Step::StopEndpoint { epoch, although_connected, .. } => {
            one(role::stop_endpoint(*epoch, *although_connected, context))
        }
        Step::Offline { epoch, .. } => one(role::offline(*epoch, context)),
        Step::StartEndpoint { replica, epoch, deny } => one(role::start_endpoint(replica, *epoch, deny, context)),
        Step::Follow { epoch, .. } => one(role::follow(*epoch, context)),
        Step::Leave { epoch, primary, .. } => one(role::leave(*epoch, primary, context)),
        Step::Failover { replica, epoch, number, force, start_endpoint_without } => {
            let start_endpoint_without = start_endpoint_without.as_ref();
            let guards = role::Promotion { epoch: *epoch, number: *number, start_endpoint_without };
            one(role::failover(replica, &guards, *force, context))
        }
        Step::StoreSettled { record, .. } => one(role::store_settled(record, context)),
        Step::RestartEndpoint { epoch, offline, .. } => one(role::restart_endpoint(*epoch, *offline, context)),
        Step::CreateDatabase { database, .. } => Ok(database::create(database)),
        Step::AddDatabase { database, .. } => Ok(database::add(database, context)),
        Step::Checkpoint { database, .. } => one(database::checkpoint(database)),
        Step::Resume { database, epoch, left_behind, .. } => {
            one(database::resume(database, *epoch, *left_behind, context))
        }
        Step::EnsureLogin { login, sid, .. } => one(database::ensure_login(login, sid.as_deref(), context)?),
        Step::EnsureUsers { login, .. } => database::ensure_users(login, context),
        Step::SetFence { fence, databases, .. } => Ok(fence::set(fence.as_ref(), databases, context)),
        Step::EndSessions { .. } => one(fence::end_sessions()),
        Step::DropLink { link, leads, .. } => one(upgrade::drop_link(&context.group.name, link, *leads)),
        Step::Twin { step, .. } => twin::batches(step, context),
        Step::Record(_)
        | Step::DeletePod(_)
        | Step::CheckImage(_)
        | Step::SetUpgrade(_)
        | Step::KeepCertificate { .. }
        | Step::Route(_)
        | Step::Label { .. }
        | Step::SetReadiness { .. }
        | Step::Answer { .. }
        | Step::StartJob(_)
        | Step::DeleteJob(_)
        | Step::AnswerBackup { .. }
        | Step::Announce { .. } => Err(Unbuildable::NotSql),
    }
}

#[cfg(test)]
pub(in crate::sql) mod tests;
