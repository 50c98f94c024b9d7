//! The lane of each step that runs beside the chain, and what that lane needs.

use super::Step;
use crate::{
    decide::lane::{Needs, PlanStep},
    model::backup_spec::JobKind,
};

/// The Job of a restore or an import is deleted only after the record has its result.
fn job_lane(kind: JobKind) -> (String, Needs) {
    let restores = matches!(kind, JobKind::Restore | JobKind::Import);
    (format!("{kind} Job"), if restores { Needs::Record } else { Needs::Nothing })
}

impl PlanStep for Step {
    fn lane(&self) -> Option<(String, Needs)> {
        Some(match self {
            // The record counts a voter before it joins, and has a lower commit quorum before SQL
            // Server has. Statements also carry the epoch of the record.
            Self::CreateGroup { replica, .. }
            | Self::CreateGroupFor { replica, .. }
            | Self::LeaveOriginal { replica, .. }
            | Self::Join { replica, .. }
            | Self::AddReplica { replica, .. }
            | Self::RemoveReplica { replica, .. }
            | Self::SetMode { replica, .. }
            | Self::SetSeeding { replica, .. }
            | Self::StoreEpoch { replica, .. }
            | Self::StoreSettled { replica, .. }
            | Self::RotateCertificate(replica)
            | Self::ImportPartner { replica, .. }
            | Self::StartEndpoint { replica, .. }
            | Self::RestartEndpoint { replica, .. }
            | Self::Follow { replica, .. }
            | Self::FollowEarly { replica, .. }
            | Self::FollowAgain { replica, .. }
            | Self::Leave { replica, .. }
            | Self::Failover { replica, .. }
            | Self::SetFence { replica, .. }
            | Self::SetStageFence { replica, .. } => (format!("replica {replica}"), Needs::Record),
            Self::SetCommitQuorum { .. } => ("commit quorum".into(), Needs::Record),
            Self::RecoverCopy { database, .. }
            | Self::JoinOldCopy { database, .. }
            | Self::Suspend { database, .. }
            | Self::Resume { database, .. } => (format!("database {database}"), Needs::Record),
            Self::DropClonedCopy { proof, .. } | Self::DropOldCopy { proof, .. } => {
                (format!("database {}", proof.copy.database), Needs::Record)
            }
            Self::Link { .. } | Self::Twin { .. } => ("twin".into(), Needs::Record),
            Self::Managed { replica, change, .. } if change.is_script() => {
                (format!("server scripts of {replica}"), Needs::Record)
            }
            Self::Managed { replica, .. } => {
                (format!("server objects of {replica}"), Needs::Record)
            }

            // Clients reconnect through the Services, so the route and the fence come first.
            Self::EndSessions { replica } | Self::EndWriters { replica } => {
                (format!("sessions on {replica}"), Needs::Chain)
            }
            // A restored database is recovered only behind the fence.
            Self::Cutover { database, .. } => (format!("cutover of {database}"), Needs::Chain),
            Self::Route(_) => ("route".into(), Needs::Chain),
            Self::SetUpgrade(_) | Self::SetHibernation(_) => ("status".into(), Needs::Chain),

            // With the old StatefulSet, the pod would come back as it was.
            Self::DeletePod(replica) => (format!("restart of {replica}"), Needs::Objects),

            // These two only take a replica away from a primary that must not get its votes.
            Self::StopEndpoint { replica, .. } | Self::Offline { replica, .. } => {
                (format!("isolation of {replica}"), Needs::Nothing)
            }
            Self::Provision(replica)
            | Self::KeepCertificate { replica, .. }
            | Self::SetPasswords { replica, .. }
            | Self::DisableSa { replica }
            | Self::AllowContained { replica } => (format!("instance {replica}"), Needs::Nothing),
            Self::SetConnections { replica, .. } | Self::SetSessionTimeout { replica, .. } => {
                (format!("options of {replica}"), Needs::Nothing)
            }
            Self::Migrate { replica, .. } | Self::MigratePod(replica) => {
                (format!("migration of {replica}"), Needs::Nothing)
            }
            Self::CreateDatabase { database, .. }
            | Self::AddDatabase { database, .. }
            | Self::Checkpoint { database, .. } => (format!("database {database}"), Needs::Nothing),
            Self::DiscardLog { database, .. } => (format!("log of {database}"), Needs::Nothing),
            Self::DropUnfinishedImport { .. } => ("unfinished import".into(), Needs::Nothing),
            Self::EnsureLogin { login, .. }
            | Self::EnsureUsers { login, .. }
            | Self::DisableLogin { login, .. }
            | Self::SetAccess { login, .. }
            | Self::SetPassword { login, .. } => (format!("login {login}"), Needs::Nothing),
            Self::WriteConnectionSecret(name) | Self::DeleteConnectionSecret(name) => {
                (format!("Secret {name}"), Needs::Nothing)
            }
            Self::Label { replica, .. } | Self::SetReadiness { replica, .. } => {
                (format!("pod {replica}"), Needs::Nothing)
            }
            Self::ReplaceCopiedPasswords(_) | Self::ForgetEarlierPasswords => {
                ("copied passwords".into(), Needs::Nothing)
            }
            Self::RetryPods(_) => ("missing pods".into(), Needs::Nothing),
            Self::CheckImage(_) | Self::CheckPlacement(_) => ("update".into(), Needs::Nothing),
            Self::ResizeClaims(_) => ("volume sizes".into(), Needs::Nothing),
            Self::NoteOnlyCopies { .. } => ("notes on claims".into(), Needs::Nothing),
            Self::SetOwners => ("deletion policy".into(), Needs::Nothing),
            Self::StartJob(job) => job_lane(job.kind),
            Self::DeleteJob(kind) => job_lane(*kind),
            Self::UpdateFailoverStatus { request, .. } => {
                (format!("Failover {request}"), Needs::Nothing)
            }
            Self::UpdateBackupStatus { request, .. } => {
                (format!("Backup {request}"), Needs::Nothing)
            }
            Self::TrimHistory { replica, .. } => (format!("msdb of {replica}"), Needs::Nothing),
            // Outside the chain, a record only notes how far the volumes are.
            Self::Record(_) => ("progress".into(), Needs::Nothing),
            Self::EmitEvent { .. } => return None,
        })
    }

    fn is_record(&self) -> bool {
        matches!(self, Self::Record(_))
    }
}
