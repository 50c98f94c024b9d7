//! Turns steps into T-SQL. Every statement that the operator sends to a group is built here, except
//! for the probes.
//!
//! | File | Steps | Login |
//! |---|---|---|
//! | `setup.rs`, `collation.rs` | Provision, RotateCertificate, SetPassword(s), ImportPartner | `quorate_admin` |
//! | `clone.rs` | LeaveOriginal, RecoverCopy, DropClonedCopy | `quorate_admin` |
//! | `distributed/restored.rs` | Cutover | `quorate_admin` |
//! | `migration.rs` | Migrate | `quorate_admin` |
//! | `group.rs` | CreateGroup, CreateGroupFor, the GRANT after JOIN | `quorate_admin` |
//! | `group.rs` | Join, AddReplica, RemoveReplica, SetMode, SetConnections, SetSessionTimeout, SetSeeding, SetCommitQuorum | `quorate_act` |
//! | `role.rs` | StoreEpoch, StopEndpoint, Offline, StartEndpoint, Follow, Leave, Failover, StoreSettled, RestartEndpoint | `quorate_act` |
//! | `fence.rs` | SetFence, SetStageFence, EndSessions, EndWriters | `quorate_admin` |
//! | `database.rs` | CreateDatabase, AddDatabase, Checkpoint, Resume, EnsureLogin, EnsureUsers | `quorate_admin` |
//! | `access.rs` | DisableLogin, SetAccess | `quorate_admin` |
//! | `discarded_log.rs` | DiscardLog | `quorate_admin` |
//! | `upload.rs` | DropUnfinishedImport | `quorate_admin` |
//! | `managed/` | Managed | `quorate_admin`; routing as `quorate_act` |
//! | `twin.rs` | Twin | both |
//! | `distributed/` | Link, and the steps of an upgrade: [`distributed`] | both |
//!
//! `quorate_admin` is a member of `sysadmin`. `sa` creates it at the first start of an instance.
//! After that, `sa` may be disabled: it is only needed again if `quorate_admin` was removed from
//! the instance. The statements of an election run as `quorate_act`, which has these rights:
//!
//! | Right of `quorate_act` | For |
//! |---|---|
//! | `ALTER ANY AVAILABILITY GROUP`, `CONTROL` on the group | OFFLINE, SET, FAILOVER, DROP, ADD and REMOVE REPLICA |
//! | `VIEW SERVER STATE`, `VIEW ANY DEFINITION` | the conditions that the instance checks |
//! | `ALTER ANY ENDPOINT`, `CONTROL ON ENDPOINT::quorate_endpoint` | stop, start; admit, deny |
//! | `SELECT`, `INSERT`, `UPDATE ON master.dbo.quorate` | the epoch |
//!
//! | Right of `quorate_look` | For |
//! |---|---|
//! | `VIEW SERVER STATE`, `VIEW ANY DEFINITION` | catalog views and DMVs, including the time of the last log backup |
//! | `CONNECT ANY DATABASE` | users of the databases |
//! | `SELECT ON master.dbo.quorate` | epoch and settled election |
//! | `SELECT ON master.dbo.quorate_format` | the format of the instance |

mod access;
pub mod backup_history;
pub mod backup_login;
mod batch;
pub(super) mod clone;
pub mod collation;
mod database;
pub mod discarded_log;
pub mod distributed;
pub(super) mod fence;
mod group;
pub mod managed;
pub(super) mod migration;
pub mod name;
mod old_copy;
mod operator_logins;
pub mod owner;
pub(super) mod password_list;
pub mod restored_copy;
pub(super) mod role;
pub(super) mod session;
mod setup;
pub mod twin;
pub mod upload;

pub use batch::{
    Batch, Context, FAILOVER_PROGRAM, HEALTH_PROGRAM, PROGRAM, RunAs, SCRIPT_PROGRAM, Unbuildable,
};
pub use database::{ALLOW_CONTAINED, AS_OWNER, recover};
pub(super) use fence::end_late_sessions;
pub use group::grant_control;

use crate::decide::Step;
use distributed::restored;

/// The batches of a step, in order. If one fails, the others are not sent.
pub fn batches(step: &Step, context: &Context<'_>) -> Result<Vec<Batch>, Unbuildable> {
    let one = |batch| Ok(vec![batch]);
    match step {
        Step::Provision(replica) => Ok(collation::before_provision(context)
            .into_iter()
            .chain([setup::provision(replica, context)?])
            .collect()),
        Step::Migrate { from, .. } => one(migration::migrate(*from, context)?),
        Step::RotateCertificate(replica) => one(setup::rotate(replica, context)),
        Step::SetPasswords { version, .. } => one(setup::own_passwords(version, context)?),
        Step::SetPassword { login, version, enables, .. } => {
            one(setup::password(login, version, *enables, context)?)
        }
        Step::DisableLogin { login, .. } => one(access::disable(login, context)),
        Step::SetAccess { login, database, allowed, .. } => {
            Ok(access::set(login, database, *allowed, context))
        }
        Step::DiscardLog { database, after, .. } => Ok(discarded_log::discard(database, after)),
        Step::TrimHistory { retention_days, .. } => one(backup_history::trim(*retention_days)),
        Step::ImportPartner { partner, certificate, .. } => {
            one(setup::import(partner, certificate, context)?)
        }
        Step::CreateGroup { members, .. } => Ok(group::create(members, &[].into(), context)),
        Step::CreateGroupFor { replica, databases } => {
            Ok(group::create_for(replica, databases, context))
        }
        Step::LeaveOriginal { replica, record } => {
            Ok(clone::leave_original(replica, record, context))
        }
        Step::RecoverCopy { database, epoch, .. } => one(clone::recover(database, *epoch, context)),
        Step::DropClonedCopy { proof, epoch, .. } => {
            one(clone::drop_copy(&proof.copy.database, *epoch, context))
        }
        Step::Join { holds_data, .. } => Ok(group::join(*holds_data, context)),
        Step::AddReplica { replica, mode, .. } => one(group::add_replica(replica, *mode, context)),
        Step::RemoveReplica { replica, .. } => one(group::remove_replica(replica, context)),
        Step::SetMode { replica, mode, epoch, .. } => {
            one(group::set_mode(replica, *mode, *epoch, context))
        }
        Step::SetConnections { replica, allowed, epoch, .. } => {
            one(group::set_connections(replica, *allowed, *epoch, context))
        }
        Step::SetSessionTimeout { replica, seconds, epoch, .. } => {
            one(group::set_session_timeout(replica, *seconds, *epoch, context))
        }
        Step::SetSeeding { replica, automatic, epoch, .. } => {
            one(group::set_seeding(replica, *automatic, *epoch, context))
        }
        Step::SetCommitQuorum { epoch, value, .. } => {
            one(group::set_commit_quorum(*epoch, *value, context))
        }
        Step::StoreEpoch { epoch, .. } => one(role::store(*epoch, context)),
        Step::StopEndpoint { epoch, although_connected, .. } => {
            one(role::stop_endpoint(*epoch, *although_connected, context))
        }
        Step::Offline { epoch, .. } => one(role::offline(*epoch, context)),
        Step::StartEndpoint { replica, epoch, deny } => {
            one(role::start_endpoint(replica, *epoch, deny, context))
        }
        Step::FollowEarly { epoch, .. } => one(role::follow_early(*epoch, context)),
        Step::Follow { epoch, .. } | Step::FollowAgain { epoch, .. } => {
            one(role::follow(*epoch, context))
        }
        Step::Leave { epoch, primary, .. } => one(role::leave(*epoch, primary, context)),
        Step::Failover { replica, epoch, number, force, start_endpoint_without } => {
            one(role::failover(
                replica,
                *epoch,
                *number,
                *force,
                start_endpoint_without.as_ref(),
                context,
            ))
        }
        Step::StoreSettled { record, .. } => one(role::store_settled(record, context)),
        Step::RestartEndpoint { epoch, offline, .. } => {
            one(role::restart_endpoint(*epoch, *offline, context))
        }
        Step::CreateDatabase { database, .. } => Ok(database::create(database)),
        Step::JoinOldCopy { database, id, .. } => {
            one(old_copy::join(&context.group.name, database, id))
        }
        Step::DropOldCopy { proof, id, is_partial, .. } => {
            one(old_copy::drop(&proof.copy.database, id, *is_partial))
        }
        Step::AddDatabase { database, .. } => Ok(database::add(database, context)),
        Step::Cutover { database, epoch, step, .. } => Ok(restored::batches(
            &context.group.name,
            database,
            step,
            restored::CopyOwner::Cutover { epoch: *epoch },
        )),
        Step::DropUnfinishedImport { .. } => one(upload::drop_abandoned()),
        Step::DisableSa { .. } => one(setup::disable_sa()),
        Step::AllowContained { .. } => one(Batch::new(RunAs::Admin, ALLOW_CONTAINED.to_string())),
        Step::Checkpoint { database, .. } => one(database::checkpoint(database)),
        Step::Suspend { database, epoch, .. } => one(database::suspend(database, *epoch, context)),
        Step::Resume { database, epoch, cause, .. } => {
            one(database::resume(database, *epoch, *cause, context))
        }
        Step::EnsureLogin { login, sid, .. } => {
            one(database::ensure_login(login, sid.as_deref(), context)?)
        }
        Step::EnsureUsers { login, roles, .. } => Ok(database::ensure_users(login, roles)),
        Step::SetFence { fence, databases, .. } => {
            Ok(fence::set(fence.as_ref(), databases, context))
        }
        Step::SetStageFence { fence, .. } => Ok(fence::set_on_stage(fence, context)),
        Step::EndWriters { .. } => one(fence::end_writers()),
        Step::EndSessions { .. } => one(fence::end_sessions(context)),
        Step::Link { step, .. } => {
            let secrets = distributed::LinkSecrets { runner: None, random: context.random };
            distributed::batches(&context.group.name, step, "", &secrets)
        }
        Step::Managed { epoch, change, .. } => {
            let group = &context.group.name;
            managed::batches(group, change, &role::epoch_not_newer(group, *epoch))
        }
        Step::Twin { step, .. } => twin::batches(step, context),
        Step::Record(_)
        | Step::DeletePod(_)
        | Step::MigratePod(_)
        | Step::SetOwners
        | Step::NoteOnlyCopies { .. }
        | Step::CheckImage(_)
        | Step::CheckPlacement(_)
        | Step::SetUpgrade(_)
        | Step::SetHibernation(_)
        | Step::KeepCertificate { .. }
        | Step::Route(_)
        | Step::Label { .. }
        | Step::SetReadiness { .. }
        | Step::UpdateFailoverStatus { .. }
        | Step::StartJob(_)
        | Step::DeleteJob(_)
        | Step::UpdateBackupStatus { .. }
        | Step::WriteConnectionSecret(_)
        | Step::DeleteConnectionSecret(_)
        | Step::ReplaceCopiedPasswords(_)
        | Step::ForgetEarlierPasswords
        | Step::ResizeClaims(_)
        | Step::RetryPods(_)
        | Step::EmitEvent { .. } => Err(Unbuildable::NotSql),
    }
}

#[cfg(test)]
pub(in crate::sql) mod tests;
