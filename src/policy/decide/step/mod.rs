//! The steps that a plan consists of.

mod lane;
mod title;
pub mod twin;

pub use super::restored_step::{CANNOT_JOIN, NEEDS_BACKUP, OnRefusal, RestoredStep};

use super::{
    Election, Reason,
    distributed::{DropAs, LinkStep},
    proof::Proof,
    repetition::Repetition,
};
use crate::model::{
    ActiveUpgrade, DatabaseName, Fence, GroupName, LoginName, Mode, ReplicaName,
    SecondaryConnections, SequenceNumber,
    backup::JobOutcome,
    backup_spec::{Job, JobKind},
    claim::Resize,
    hibernation::Hibernation,
    managed::ObjectChange,
    stage_fence::StageFence,
    workload::Workload,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use twin::TwinStep;

/// The error of a batch that finds somebody else's object under the name that it needs.
pub const NAME_TAKEN: i32 = 50_007;

/// One change in SQL Server or in Kubernetes.
///
/// A step for SQL Server runs on `primary` if it has that field, and otherwise on `replica`. The
/// instance itself checks the conditions of the step. In particular, it refuses a step if it has
/// stored a newer `epoch`, the number of an election.
#[derive(
    Clone, Debug, PartialEq, Serialize, Deserialize, strum::IntoStaticStr, strum::VariantNames,
)]
pub enum Step {
    /// Write the record. The API server refuses it if the object has changed since this reconcile read
    /// it.
    Record(Box<Election>),
    /// Set up an instance: the operator's table and logins, the master key, the certificate and the
    /// mirroring endpoint.
    Provision(ReplicaName),
    /// Bring what the operator keeps on an instance from an older format to the current one.
    Migrate { replica: ReplicaName, from: i32 },
    /// Give a pod of format 1 the label with the hash of its settings.
    MigratePod(ReplicaName),
    /// Give the claims and the generated Secrets the owners that the deletion policy asks for.
    SetOwners,
    /// Note on the claims of a retired group what only they hold, or remove that note.
    NoteOnlyCopies { claims: Vec<String>, note: Option<String> },
    /// Make the instance create a new certificate for its mirroring endpoint.
    RotateCertificate(ReplicaName),
    /// Set the passwords of the operator's own logins, and store the list of password versions.
    SetPasswords {
        replica: ReplicaName,
        /// In the format of [`crate::model::passwords`].
        version: String,
    },
    /// Set the password of `sa` or of an application's login, and add the version of its Secret to
    /// the stored list.
    SetPassword {
        replica: ReplicaName,
        login: LoginName,
        version: String,
        /// Whether the login was disabled when it left the spec, and is back.
        enables: bool,
    },
    /// Disables a login that has left the spec, ends its sessions, and notes that in the list.
    DisableLogin { replica: ReplicaName, login: LoginName },
    /// `GRANT` or `DENY CONNECT` for the user of a login, on the primary. It is noted in the list.
    SetAccess { replica: ReplicaName, login: LoginName, database: DatabaseName, allowed: bool },
    /// `BACKUP LOG` to `NUL`, unless somebody has backed the log up since it ended at `after`.
    DiscardLog { replica: ReplicaName, database: DatabaseName, after: String },
    /// Import the public certificate of another replica (DER, lower-case hex), create a login for
    /// it, and let it connect to the endpoint.
    ImportPartner { replica: ReplicaName, partner: ReplicaName, certificate: String },
    /// Store the public certificate of a replica (DER, lower-case hex) in the Secret
    /// `<name>-certificates`.
    KeepCertificate { replica: ReplicaName, certificate: String },
    /// `CREATE AVAILABILITY GROUP` with commit quorum 0, then `GRANT CREATE ANY DATABASE`, on the
    /// first primary. That is one of the members, too.
    CreateGroup { replica: ReplicaName, members: Vec<(ReplicaName, Mode)> },
    /// The same for all replicas of the spec, and with databases that are online on the first
    /// primary.
    CreateGroupFor { replica: ReplicaName, databases: BTreeSet<DatabaseName> },
    /// Store the first record of a clone, replace the endpoint's certificate, and drop the
    /// original's certificates, links and availability group. The databases stay. The instance
    /// refuses it unless its address is in another namespace.
    LeaveOriginal { replica: ReplicaName, record: Box<Election> },
    /// `RESTORE DATABASE .. WITH RECOVERY`, on the first primary of a clone.
    RecoverCopy { replica: ReplicaName, database: DatabaseName, epoch: u64 },
    /// `DROP DATABASE`, on another replica of a clone. The copy has to be RESTORING outside any
    /// group, at exactly this epoch.
    DropClonedCopy { replica: ReplicaName, proof: Proof, epoch: u64 },
    /// `JOIN` on a new member, then `GRANT CREATE ANY DATABASE` if the replica holds data.
    Join { replica: ReplicaName, holds_data: bool },
    /// `ADD REPLICA`, on the primary.
    AddReplica { primary: ReplicaName, replica: ReplicaName, mode: Mode },
    /// `REMOVE REPLICA`, on the primary.
    RemoveReplica { primary: ReplicaName, replica: ReplicaName },
    /// `MODIFY REPLICA .. WITH (AVAILABILITY_MODE = ..)`, on the primary. The mode is synchronous
    /// or asynchronous.
    SetMode { primary: ReplicaName, replica: ReplicaName, mode: Mode, epoch: u64 },
    /// `MODIFY REPLICA .. WITH (SECONDARY_ROLE (ALLOW_CONNECTIONS = ..))`, on the primary.
    SetConnections {
        primary: ReplicaName,
        replica: ReplicaName,
        allowed: SecondaryConnections,
        epoch: u64,
    },
    /// `MODIFY REPLICA .. WITH (SESSION_TIMEOUT = ..)`, on the primary.
    SetSessionTimeout { primary: ReplicaName, replica: ReplicaName, seconds: u32, epoch: u64 },
    /// `MODIFY REPLICA .. WITH (SEEDING_MODE = AUTOMATIC | MANUAL)`, on the primary.
    SetSeeding { primary: ReplicaName, replica: ReplicaName, automatic: bool, epoch: u64 },
    /// Store `epoch` on the instance and change nothing else.
    StoreEpoch { replica: ReplicaName, epoch: u64 },
    /// Store `epoch` and stop the mirroring endpoint. The replica keeps its role, but it cannot
    /// harden commits for any primary.
    StopEndpoint {
        replica: ReplicaName,
        epoch: u64,
        /// If false, the instance refuses the step while it is connected to a primary.
        although_connected: bool,
    },
    /// Store `epoch`, then `OFFLINE`.
    Offline { replica: ReplicaName, epoch: u64 },
    /// Start the mirroring endpoint and let all partners connect, except those in `deny`.
    StartEndpoint {
        replica: ReplicaName,
        epoch: u64,
        /// Partners that may be a primary without the operator's knowledge. They lose their
        /// certificates on this instance.
        deny: BTreeSet<ReplicaName>,
    },
    /// `SET (ROLE = SECONDARY)`. The statement names no primary: the replica follows the first one
    /// that connects to it.
    Follow { replica: ReplicaName, epoch: u64 },
    /// The same on a secondary while the candidate is still being promoted. Nothing relies on its
    /// effect: a secondary that is not connected after the promotion gets [`Step::Follow`].
    FollowEarly { replica: ReplicaName, epoch: u64 },
    /// The same on a secondary that is connected to the primary, and does not synchronize. The
    /// statement has no effect on the copies until there is a connection.
    FollowAgain { replica: ReplicaName, epoch: u64 },
    /// `OFFLINE`, then `DROP AVAILABILITY GROUP`, on a secondary that has to join the group again.
    /// The instance refuses it if it is PRIMARY.
    Leave {
        replica: ReplicaName,
        epoch: u64,
        /// The instance refuses the step if it is connected to this primary, because then it has
        /// recovered by itself.
        primary: ReplicaName,
    },
    /// `FAILOVER` or `FORCE_FAILOVER_ALLOW_DATA_LOSS`, on the elected replica.
    Failover {
        replica: ReplicaName,
        /// The instance refuses the step unless it has stored exactly this epoch.
        epoch: u64,
        /// The instance refuses the step unless this is still its sequence number.
        number: SequenceNumber,
        /// Whether a user accepted the loss of data.
        force: bool,
        /// Start the mirroring endpoint first, as [`Self::StartEndpoint`] does, without these
        /// partners. `None`: leave the endpoint as it is.
        start_endpoint_without: Option<BTreeSet<ReplicaName>>,
    },
    /// Store the record of a settled election, which includes the epoch, on an instance.
    StoreSettled { replica: ReplicaName, record: Box<Election> },
    /// `SET (REQUIRED_SYNCHRONIZED_SECONDARIES_TO_COMMIT = ..)`, on the primary.
    SetCommitQuorum { replica: ReplicaName, epoch: u64, value: u32 },
    /// Stop the mirroring endpoint, wait for three seconds, and start it again. With `offline`,
    /// `OFFLINE` comes first.
    RestartEndpoint { replica: ReplicaName, epoch: u64, offline: bool },
    /// Delete a pod, so that its instance restarts. Its volume stays.
    DeletePod(ReplicaName),
    /// Try the image that the spec asks for on the node of this replica, in a pod of its own.
    CheckImage(ReplicaName),
    /// Starts a Job that shows whether a pod with the placement of this mode is admitted and gets a
    /// node.
    CheckPlacement(Mode),
    /// `CREATE DATABASE` with recovery model FULL, then a first backup, on the primary.
    CreateDatabase { replica: ReplicaName, database: DatabaseName },
    /// `ADD DATABASE`, on the primary. Before that, set recovery model FULL and take a first backup
    /// if the database has no log chain.
    AddDatabase { replica: ReplicaName, database: DatabaseName },
    /// `SET HADR AVAILABILITY GROUP` for a copy from before its database was removed and added
    /// again. Refused unless the group has the database with this id, and the copy is RESTORING
    /// outside of it.
    JoinOldCopy { replica: ReplicaName, database: DatabaseName, id: String },
    /// `DROP DATABASE` for such a copy, under the same conditions. A copy that is believed to be
    /// partial is refused with [`NAME_TAKEN`] if somebody has restored a backup into it.
    DropOldCopy { replica: ReplicaName, proof: Proof, id: String, is_partial: bool },
    /// A step that turns a restored copy into a database of a new group.
    Cutover { replica: ReplicaName, database: DatabaseName, epoch: u64, step: RestoredStep },
    /// `DROP DATABASE` for what `kubectl quorate import` has left, unless it is still connected.
    DropUnfinishedImport { replica: ReplicaName },
    /// `ALTER LOGIN [sa] DISABLE`, if the operator has logged in as its own administrator.
    DisableSa { replica: ReplicaName },
    /// Turns the server option `contained database authentication` on.
    AllowContained { replica: ReplicaName },
    /// `CHECKPOINT` in a database, on the primary.
    Checkpoint { replica: ReplicaName, database: DatabaseName },
    /// `SET HADR SUSPEND` on a secondary, so that commits do not wait for it while it stops.
    Suspend { replica: ReplicaName, database: DatabaseName, epoch: u64 },
    /// `SET HADR RESUME` on a secondary, if the copy is still suspended for this cause. SQL Server
    /// discards what only this copy has.
    Resume { replica: ReplicaName, database: DatabaseName, epoch: u64, cause: Suspension },
    /// Create the login of an application, or set its password if it exists.
    EnsureLogin {
        replica: ReplicaName,
        login: LoginName,
        /// The SID for the new login, in upper-case hex. `None`: no replica has the login yet, and
        /// this instance chooses the SID.
        sid: Option<String>,
    },
    /// Create the users of an application's login in its databases on the primary, and set their
    /// roles. Fixed roles that the spec does not list are taken away.
    EnsureUsers {
        replica: ReplicaName,
        login: LoginName,
        roles: BTreeMap<DatabaseName, Vec<String>>,
    },
    /// Change a setting, key, login or job. No reconcile waits for the answer.
    Managed { replica: ReplicaName, epoch: u64, change: Box<ObjectChange> },
    /// Create or change the logon trigger of a fence, or drop it.
    SetFence {
        replica: ReplicaName,
        /// The fence that the trigger has to enforce. `None`: the trigger is dropped.
        fence: Option<Fence>,
        /// Whether the trigger lets every login in at this moment. `quorate explain` shows it.
        open: bool,
        /// The trigger recognizes the primary by its role for these databases. Without any, it
        /// refuses clients in every role.
        databases: BTreeSet<DatabaseName>,
    },
    /// Create or change the logon trigger of a stage.
    SetStageFence { replica: ReplicaName, fence: StageFence },
    /// End the sessions of clients on the primary of a stage that was given up, of a group that
    /// hibernates, or of one that has failed over behind a fence.
    EndWriters { replica: ReplicaName },
    /// End all client sessions on a former primary, or on a secondary to which Service `-rw` led
    /// while a fence was closed, so that clients connect again through the Services.
    EndSessions { replica: ReplicaName },
    /// Drop what is left of the link of an upgrade that does not exist any more. Otherwise the
    /// primary keeps its log for a stage that will never read it.
    Link { replica: ReplicaName, step: Box<LinkStep> },
    /// A step for the twin of the group.
    Twin { replica: ReplicaName, step: Box<TwinStep> },
    /// Write which upgrade the group takes part in. `None`: none. The API server refuses it if the
    /// object has changed since this reconcile read it.
    SetUpgrade(Option<Box<ActiveUpgrade>>),
    /// The same for the progress of hibernation.
    SetHibernation(Option<Hibernation>),
    /// Make Service `-rw` select the pod of the primary, or none. `-rw` may select others instead:
    /// see [`crate::model::Writers`].
    Route(Option<ReplicaName>),
    /// Set the labels of a pod.
    Label {
        replica: ReplicaName,
        /// `primary`, `secondary`, `configuration-only`, `resolving` or `unknown`.
        role: String,
        /// Whether Service `-ro` selects the pod.
        readable: bool,
    },
    /// Set the operator's readiness gate on a pod.
    SetReadiness { replica: ReplicaName, ready: bool },
    /// Write the status of a `Failover` object.
    UpdateFailoverStatus {
        /// The name of the `Failover`.
        request: String,
        /// The epoch of the election that the operator opened for it.
        epoch: Option<u64>,
        /// Whether the request succeeded. `None`: it is not finished.
        finished: Option<bool>,
        reason: Reason,
        message: String,
    },
    /// Create a Job that backs up, restores or drills.
    StartJob(Box<Job>),
    /// Delete such a Job.
    DeleteJob(JobKind),
    /// Write the status of the `Backup` object of this name. Without an outcome it is not finished.
    UpdateBackupStatus { request: String, outcome: Option<JobOutcome>, message: String },
    /// Create or update the connection Secret of this name.
    WriteConnectionSecret(String),
    /// Delete a connection Secret that no login names.
    DeleteConnectionSecret(String),
    /// Put new passwords into the generated Secrets of a clone, once for this cloning.
    ReplaceCopiedPasswords(String),
    /// Remove the earlier passwords of the operator's logins from their Secret.
    ForgetEarlierPasswords,
    /// Delete a batch of old entries of Quorate's own backups from `msdb`.
    TrimHistory { replica: ReplicaName, retention_days: u32 },
    /// Request other sizes for claims. A claim that is refused holds up none of the others.
    ResizeClaims(Vec<Resize>),
    /// Change an annotation of a workload, so that its controller ends its backoff and tries to
    /// create the missing pods.
    RetryPods(Workload),
    /// Create an event with one sentence on the `AvailabilityGroup`.
    EmitEvent { reason: Reason, message: String },
}

/// Why a copy is suspended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Suspension {
    /// A forced failover has left it behind.
    LeftBehind,
    /// [`Step::Suspend`]
    Own,
    /// A restart or another version, which are over now.
    Restart,
    /// An error, such as a full volume, that may come back.
    Error,
}

impl Step {
    pub fn repetition(&self) -> Repetition {
        match self {
            Self::CreateGroup { .. }
            | Self::CreateGroupFor { .. }
            | Self::AddReplica { .. }
            | Self::RemoveReplica { .. }
            | Self::SetMode { .. }
            | Self::SetConnections { .. }
            | Self::SetSessionTimeout { .. }
            | Self::SetSeeding { .. }
            | Self::SetCommitQuorum { .. }
            | Self::Offline { .. }
            | Self::Follow { .. }
            | Self::AddDatabase { .. }
            | Self::JoinOldCopy { .. }
            | Self::Suspend { .. }
            | Self::Resume { .. } => Repetition::UntilSeen,
            Self::Join { .. } | Self::FollowAgain { .. } => Repetition::Remedy,
            Self::Checkpoint { .. } => Repetition::EverySecond,
            Self::Cutover { step, .. } => step.repetition(),
            Self::Link { step, .. } => step.repetition(),
            Self::Twin { step, .. } => match &**step {
                TwinStep::Shared(step) | TwinStep::Change { change: step, .. } => step.repetition(),
                _ => Repetition::AtOnce,
            },
            _ => Repetition::AtOnce,
        }
    }

    /// `Some` for a step that drops a copy.
    pub fn proof(&self) -> Option<&Proof> {
        match self {
            Self::DropOldCopy { proof, .. } | Self::DropClonedCopy { proof, .. } => Some(proof),
            Self::Cutover { step, .. } => step.proof(),
            Self::Twin { step, .. } => match &**step {
                TwinStep::Change { change, .. } => change.proof(),
                _ => None,
            },
            _ => None,
        }
    }

    /// Drops a link that this group leads.
    pub fn drop_link(primary: &ReplicaName, link: &GroupName) -> Self {
        let step = Box::new(LinkStep::DropLink { link: link.clone(), as_what: DropAs::Leading });
        Self::Link { replica: primary.clone(), step }
    }

    /// Restarts an instance, and says why in an event.
    pub fn restart(replica: &ReplicaName, message: String) -> Vec<Self> {
        vec![
            Self::DeletePod(replica.clone()),
            Self::EmitEvent { reason: Reason::InstanceRestarted, message },
        ]
    }

    /// The name of the step, for metrics and logs.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Managed { change, .. } => (&**change).into(),
            Self::Cutover { step, .. } => step.into(),
            Self::Link { step, .. } => step.name(),
            Self::Twin { step, .. } => step.name(),
            _ => self.into(),
        }
    }

    /// Whether the step belongs to a change of roles. Such a step uses the login `quorate_act`,
    /// which has fewer rights than an administrator.
    pub const fn is_of_elections(&self) -> bool {
        matches!(
            self,
            Self::StoreEpoch { .. }
                | Self::StopEndpoint { .. }
                | Self::Offline { .. }
                | Self::StartEndpoint { .. }
                | Self::Failover { .. }
                | Self::Follow { .. }
                | Self::FollowEarly { .. }
                | Self::RestartEndpoint { .. }
        )
    }

    /// The replica whose instance executes the step. `None`: it is a step in Kubernetes.
    pub fn instance(&self) -> Option<&ReplicaName> {
        match self {
            Self::Provision(replica) | Self::RotateCertificate(replica) => Some(replica),
            Self::AddReplica { primary, .. }
            | Self::RemoveReplica { primary, .. }
            | Self::SetMode { primary, .. }
            | Self::SetConnections { primary, .. }
            | Self::SetSessionTimeout { primary, .. }
            | Self::SetSeeding { primary, .. } => Some(primary),
            Self::SetPasswords { replica, .. }
            | Self::SetPassword { replica, .. }
            | Self::DisableLogin { replica, .. }
            | Self::SetAccess { replica, .. }
            | Self::DiscardLog { replica, .. }
            | Self::TrimHistory { replica, .. }
            | Self::Migrate { replica, .. }
            | Self::ImportPartner { replica, .. }
            | Self::CreateGroup { replica, .. }
            | Self::CreateGroupFor { replica, .. }
            | Self::LeaveOriginal { replica, .. }
            | Self::RecoverCopy { replica, .. }
            | Self::DropClonedCopy { replica, .. }
            | Self::Join { replica, .. }
            | Self::StoreEpoch { replica, .. }
            | Self::StopEndpoint { replica, .. }
            | Self::Offline { replica, .. }
            | Self::StartEndpoint { replica, .. }
            | Self::RestartEndpoint { replica, .. }
            | Self::Follow { replica, .. }
            | Self::FollowEarly { replica, .. }
            | Self::FollowAgain { replica, .. }
            | Self::Leave { replica, .. }
            | Self::Failover { replica, .. }
            | Self::StoreSettled { replica, .. }
            | Self::SetCommitQuorum { replica, .. }
            | Self::CreateDatabase { replica, .. }
            | Self::AddDatabase { replica, .. }
            | Self::JoinOldCopy { replica, .. }
            | Self::DropOldCopy { replica, .. }
            | Self::AllowContained { replica }
            | Self::Cutover { replica, .. }
            | Self::DropUnfinishedImport { replica }
            | Self::DisableSa { replica }
            | Self::Checkpoint { replica, .. }
            | Self::Suspend { replica, .. }
            | Self::Resume { replica, .. }
            | Self::EnsureLogin { replica, .. }
            | Self::EnsureUsers { replica, .. }
            | Self::Managed { replica, .. }
            | Self::SetFence { replica, .. }
            | Self::SetStageFence { replica, .. }
            | Self::EndWriters { replica }
            | Self::Link { replica, .. }
            | Self::Twin { replica, .. }
            | Self::EndSessions { replica } => Some(replica),
            Self::Record(_)
            | Self::DeletePod(_)
            | Self::MigratePod(_)
            | Self::SetOwners
            | Self::NoteOnlyCopies { .. }
            | Self::CheckImage(_)
            | Self::CheckPlacement(_)
            | Self::KeepCertificate { .. }
            | Self::SetUpgrade(_)
            | Self::SetHibernation(_)
            | Self::Route(_)
            | Self::Label { .. }
            | Self::SetReadiness { .. }
            | Self::UpdateFailoverStatus { .. }
            | Self::StartJob(_)
            | Self::DeleteJob(_)
            | Self::UpdateBackupStatus { .. }
            | Self::WriteConnectionSecret(_)
            | Self::DeleteConnectionSecret(_)
            | Self::ReplaceCopiedPasswords(_)
            | Self::ForgetEarlierPasswords
            | Self::ResizeClaims(_)
            | Self::RetryPods(_)
            | Self::EmitEvent { .. } => None,
        }
    }
}
