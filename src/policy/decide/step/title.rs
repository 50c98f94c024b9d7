//! What a step does, in words for messages such as
//! `orders-1: joining the availability group fails: ..`.

use super::Step;
use crate::model::workload::Workload;

impl Step {
    /// Describes the step in a few words. It leaves out numbers that change from pass to pass, so
    /// that messages stay the same.
    pub fn title(&self) -> String {
        let words: &str = match self {
            Self::Provision(_) => "setting up logins, certificate and endpoint",
            Self::Migrate { from, .. } => &format!("migrating from format {from}"),
            Self::MigratePod(replica) => &format!("labelling pod {replica} with its settings hash"),
            Self::RotateCertificate(_) => "replacing the endpoint certificate",
            Self::SetPasswords { .. } => "changing the operator's passwords",
            Self::SetPassword { login, .. } => &format!("setting the password of login {login}"),
            Self::ReplaceCopiedPasswords(_) => "replacing the copied passwords",
            Self::ForgetEarlierPasswords => "removing the copied passwords",
            Self::WriteConnectionSecret(name) => &format!("writing connection Secret {name}"),
            Self::DeleteConnectionSecret(name) => &format!("deleting connection Secret {name}"),
            Self::DisableLogin { login, .. } => &format!("disabling login {login}"),
            Self::SetAccess { login, database, .. } => {
                &format!("changing the access of login {login} to {database}")
            }
            Self::DiscardLog { database, .. } => &format!("freeing the log of {database}"),
            Self::TrimHistory { .. } => "deleting old backup history from msdb",
            Self::ResizeClaims(_) => "expanding its volumes",
            Self::RetryPods(Workload::Replicas(mode)) => {
                &format!("asking Kubernetes to retry its missing {} pods", mode.keyword())
            }
            Self::RetryPods(Workload::BackupPod) => "asking Kubernetes to retry its backup pod",
            Self::ImportPartner { partner, .. } => {
                &format!("importing the certificate of {partner}")
            }
            Self::CreateGroup { .. } | Self::CreateGroupFor { .. } => {
                "creating the availability group"
            }
            Self::LeaveOriginal { .. } => {
                "dropping the original's availability group and certificates"
            }
            Self::RecoverCopy { database, .. } => &format!("recovering database {database}"),
            Self::DropClonedCopy { proof, .. } => {
                &format!("dropping its copy of database {}", proof.copy.database)
            }
            Self::Join { .. } => "joining the availability group",
            Self::AddReplica { replica, .. } => {
                &format!("adding {replica} to the availability group")
            }
            Self::RemoveReplica { replica, .. } => {
                &format!("removing {replica} from the availability group")
            }
            Self::SetMode { replica, mode, .. } => &format!("making {replica} {}", mode.keyword()),
            Self::SetSessionTimeout { replica, .. } => {
                &format!("setting the session timeout of {replica}")
            }
            Self::SetConnections { replica, .. } => {
                &format!("setting secondary connections for {replica}")
            }
            Self::SetSeeding { replica, .. } => &format!("setting the seeding mode of {replica}"),
            Self::StoreEpoch { .. } => "storing the election epoch",
            Self::StopEndpoint { .. } => "stopping the endpoint",
            Self::Offline { .. } => "taking the replica OFFLINE",
            Self::StartEndpoint { .. } => "starting the endpoint",
            Self::Follow { .. } | Self::FollowEarly { .. } | Self::FollowAgain { .. } => {
                "becoming secondary"
            }
            Self::Leave { .. } => "leaving the availability group",
            Self::Failover { .. } => "becoming primary",
            Self::StoreSettled { .. } => "storing the election",
            Self::SetCommitQuorum { .. } => "setting the commit quorum",
            Self::RestartEndpoint { .. } => "restarting the endpoint",
            Self::CreateDatabase { database, .. } => &format!("creating database {database}"),
            Self::JoinOldCopy { database, .. } => &format!("joining the old copy of {database}"),
            Self::DropOldCopy { proof, .. } => {
                &format!("dropping the old copy of {}", proof.copy.database)
            }
            Self::AddDatabase { database, .. } => {
                &format!("adding database {database} to the availability group")
            }
            Self::Cutover { database, step, .. } => &step.title(database),
            Self::DropUnfinishedImport { .. } => "dropping an unfinished import",
            Self::DisableSa { .. } => "disabling sa",
            Self::AllowContained { .. } => "allowing contained databases",
            Self::Checkpoint { database, .. } => &format!("CHECKPOINT in database {database}"),
            Self::Suspend { database, .. } => &format!("suspending database {database}"),
            Self::Resume { database, .. } => &format!("resuming database {database}"),
            Self::EnsureLogin { login, .. } => &format!("creating login {login}"),
            Self::EnsureUsers { login, .. } => &format!("creating users for login {login}"),
            Self::SetFence { .. } | Self::SetStageFence { .. } => "changing the logon trigger",
            Self::EndSessions { .. } | Self::EndWriters { .. } => "ending sessions",
            Self::Link { step, .. } => &step.title(),
            Self::Twin { step, .. } => &step.title(),
            Self::Record(_) => "writing the election record",
            Self::KeepCertificate { replica, .. } => {
                &format!("saving the certificate of {replica}")
            }
            Self::NoteOnlyCopies { .. } => "noting on its PVCs what only they hold",
            Self::SetOwners => "applying storage.deletionPolicy to its PVCs",
            Self::DeletePod(replica) => &format!("deleting pod {replica}"),
            Self::CheckPlacement(_) => "testing the new placement",
            Self::CheckImage(replica) => &format!("testing the new image on the node of {replica}"),
            Self::SetHibernation(_) => "recording its hibernation",
            Self::Managed { change, .. } => &change.title(),
            Self::SetUpgrade(_) => "recording its upgrade",
            Self::Route(_) => "routing clients to the primary",
            Self::Label { replica, .. } => &format!("labelling pod {replica}"),
            Self::SetReadiness { replica, .. } => {
                &format!("setting the readiness of pod {replica}")
            }
            Self::UpdateFailoverStatus { request, .. } => &format!("updating Failover {request}"),
            Self::StartJob(job) => &format!("creating its {} Job", job.kind),
            Self::DeleteJob(kind) => &format!("deleting its {kind} Job"),
            Self::UpdateBackupStatus { request, .. } => &format!("updating Backup {request}"),
            Self::EmitEvent { .. } => "emitting an event",
        };
        words.into()
    }
}
