//! Every reason that the operator gives for what it does with a group.

mod define;
pub(super) mod upgrade;

pub(in crate::decide) use define::reasons;
pub use define::{Effect, Severity};

reasons! {
    /// Why the operator decided what it did. Conditions, events, metrics and log lines of a group
    /// show these names and no others.
    pub enum Reason;

    Healthy: Note [Idle],
        "The group matches its spec.",
        "Nothing.";
    Paused: Note [YieldsUpdate, NoAlert],
        "`spec.paused` is true.",
        "Applies `storage.deletionPolicy`, and nothing else, not even failover.",
        "Set `spec.paused` to false to resume.";
    Hibernating: Note [YieldsUpdate, NoAlert, Announced, UpgradeContinues],
        "`spec.hibernate` is true, and pods are still running.",
        "Blocks writes, backs up the log, and stops the secondaries, then the primary.";
    Hibernated: Note [YieldsUpdate, NoAlert, Announced],
        "All pods are stopped because `spec.hibernate` is true.",
        "Keeps the volumes, Secrets and Services.",
        "Set `spec.hibernate` to false to start them.";
    HibernationBlocked: Stalled [Announced],
        "Backups fail, a PVC is being deleted, the group has a twin, or a step of hibernation has \
         taken ten minutes.",
        "Waits. It stops no pod before the log is backed up.",
        "Fix the reported cause, or set `spec.hibernate` to false.";
    Waking: Note [YieldsUpdate, NoAlert, Announced],
        "The pods of a hibernated group are starting.",
        "Elects a primary, and lets writers in. After ten minutes, reports what is missing.";
    WaitingForPods: Note [],
        "Pods are not up yet, or an object they need could not be applied.",
        "Waits and retries.",
        "If the message names a refusal, correct that; `spec.metadata.labels` adds labels that a \
         policy requires. Otherwise run `kubectl describe pod`: images, volumes and quotas are the \
         usual causes.";
    SettingUp: Note [],
        "Logins, certificates and endpoints are being set up.",
        "Sets up each reachable instance.",
        "If it persists, start the named instance.";
    CreatingGroup: Note [],
        "The group is being created on its first primary.",
        "CREATE, then JOIN on every other replica.";
    Cloning: Note [],
        "The volumes were copied from a group in another namespace.",
        "Stops the endpoints, waits for every instance, creates an independent group, and replaces \
         the generated passwords.",
        "If it persists, start the named instance. See `docs/guides/snapshots.md`.";
    Cloned: Note [],
        "A clone has its own availability group, addresses and certificates.",
        "Seeds the secondaries.",
        "Give clients the new CA certificate.";
    CloneIncomplete: Stalled [],
        "Volumes from another namespace may lack commits, or another group's volumes are mixed \
         with the group's own.",
        "Leaves those replicas out and keeps their data.",
        "Restore all volumes from one snapshot, or use backups. For a stray volume, save its \
         data, then delete its PVCs and pod.";
    TwinIgnored: Warning [],
        "A clone's `spec.twin` names the original's twin.",
        "Ignores that twin. The clone accepts writes.",
        "Remove `spec.twin`.";
    Seeding: Note [Unsynchronized, Rank(6)],
        "Databases are being created, added or seeded.",
        "Waits for automatic seeding.",
        "Wait. Large databases take time.";
    ReplicaDown: Note [Unsynchronized, YieldsUpdate, Restarting, Rank(1)],
        "A replica is unreachable.",
        "Continues without it, and rejoins it when it returns.",
        "Check its pod and its message in the status.";
    CannotConnect: Warning [ForcedOverrides, Unsynchronized, YieldsUpdate, Restarting, Rank(2)],
        "Quorate cannot query instances that may be running, because of passwords, certificates \
         or the network.",
        "Retries every second. These instances cannot vote in a failover.",
        "Fix the reported cause. Clients may be unaffected.";
    ReplicaUnhealthy: Warning [Unsynchronized, YieldsUpdate, Rank(3)],
        "A secondary has a damaged database or a system error, or hangs.",
        "Prefers other replicas in a failover, and keeps its data. Restarts one that hangs, unless \
         commits wait for it.",
        "Check its error log. Drop a damaged copy to reseed it; otherwise restart the pod.";
    PagesDamaged: Warning [],
        "A replica has pages that SQL Server could not read, and has not repaired.",
        "Prefers other replicas in a failover, and refuses a planned switchover to it.",
        "Run `kubectl quorate rebuild` for it. If it is the primary, switch over first.";
    PagesRepaired: Warning [],
        "SQL Server has repaired pages of a replica within a week, so its disk may be failing.",
        "Prefers other replicas in a failover.",
        "Run `kubectl quorate rebuild` for it. If it is the primary, switch over first.";
    ActionRequired: Warning [],
        "The diagnosis has a new remedy. The event has the whole diagnosis.",
        "Waits for you.",
        "Run the command in the message.";
    Rejoining: Note [Restarting, Rank(4)],
        "A replica is up but has not rejoined the primary yet.",
        "Reconnects it. If that fails, restarts its mirroring endpoint. After five minutes, may \
         make it leave the group and rejoin.",
        "Wait five minutes, then check the `Ready` condition and the replica's error log.";
    NotSynchronizing: Note [Restarting, Rank(5)],
        "A connected replica has a database that is not synchronized yet.",
        "Waits, and tries to restart synchronization or seeding if it stalls.",
        "If it persists, check the log send and redo queues.";
    Lent: Note [Unsynchronized, Rank(7)],
        "A secondary's databases are detached from the group to rehearse an upgrade script.",
        "Reseeds them once the upgrade has dropped them.",
        "See the named `RollingUpgrade`.";
    ReadOnly: Note [UpgradeContinues, NoAlert],
        "A staged upgrade blocks writes. `-rw` routes to the readable secondaries.",
        "Refuses unlisted logins on the primary, even after a failover, until the fence is lifted \
         or expires.",
        "See the named `RollingUpgrade`. The dedicated administrator connection always works.";
    Following: Note [Idle],
        "The group is a readable follower of its twin.",
        "Removes all endpoints from the `-rw` Service. Ignores `spec.databases` and `spec.logins`.";
    NotFollowing: Note [],
        "The group accepts no writes and is not receiving all of its twin's commits.",
        "See condition `TwinFollows`.",
        "Check condition `TwinFollows`. See `docs/guides/regions.md`.";
    ChangingLeader: Note [],
        "The leader role is moving between the twins.",
        "Continues. A planned switchover is cancelled after one minute without progress.";
    LeaderChanged: Note [],
        "The leader role has moved between the twins.",
        "Routes `-rw` to the primary on the leader only.";
    TwinSilent: Blocked [],
        "All of the leader's instances restarted. Its twin is unreachable and may now be the \
         leader.",
        "Promotes no replica. Retries every five seconds.",
        "Restore connectivity to the twin. If you know it is not the leader, force this group as \
         `spec.leader`.";
    Superseded: Stalled [],
        "A forced failover made the twin the leader. This group may have commits the twin lacks.",
        "Blocks writes and keeps those commits.",
        "Save what you need, then apply the `Failover` from the message.";
    StillFollowing: Stalled [],
        "`spec.twin` was removed from a follower.",
        "Stays a follower, so that an accidental edit cannot cause split brain.",
        "Restore the field, or force this group as `spec.leader`.";
    TwinRefused: Stalled [],
        "The group cannot be paired with its twin as specified.",
        "Leaves the distributed AG and databases unchanged.",
        "Resolve the reported conflict.";
    Suspended: Note [Unsynchronized],
        "An administrator or a forced failover suspended a database's data movement.",
        "Nothing: resuming may discard data.",
        "Save data unique to the suspended copy, then run `ALTER DATABASE .. SET HADR RESUME` on \
         the named replica.";
    PrimarySuspected: Warning [Electing],
        "The primary is unreachable and no voter is connected to it.",
        "Opens an election after `suspectAfterSeconds`.";
    PrimaryUnreachable: Note [ForcedOverrides],
        "The operator cannot reach the primary, but a voter is connected to it.",
        "Leaves it primary, unless it fails a health check.",
        "Check the network between the operator and the named pod.";
    PrimaryUnhealthy: Warning [YieldsUpdate],
        "The primary reports a system error, or accepts connections but hangs.",
        "Fails over without data loss, if `spec.failover` allows and a secondary is healthy and \
         synchronized. Restarts a primary that hangs while no secondary can take over.",
        "Read its error log. If it stays primary, the message says why.";
    TooFewAnswers: Blocked [],
        "There is no primary, and too few voters are reachable to elect one.",
        "Retries every second.",
        "Start a missing replica. Failing that, accept data loss with a Forced `Failover`.";
    LaterCommits: Blocked [],
        "The group's volumes have gone back. Its status, a replica, its backups or a later version \
         knows of commits that they lack.",
        "Promotes no replica, so that nothing is written on top of the old data.",
        "Bring newer volumes back, or restore the backups. To start without the later commits, set \
         `spec.serverObjects.reinstate` to the number in the message.";
    LaterCommitsUnknown: Note [Announced],
        "The group's status was lost, or its volumes have new PVCs. Its backups or a later version \
         may have commits that the volumes lack.",
        "Compares the backups in Job `<name>-check`, and promotes no replica until then.",
        "If it persists, repair what the message names.";
    NotSynchronized: Blocked [],
        "There is no primary, and no reachable replica can take over without data loss.",
        "Retries every second.",
        "Bring the old primary back, or accept data loss with a Forced `Failover`.";
    FollowerNotRecorded: Blocked [],
        "The replicas with the highest sequence number may lack commits: they are not recorded as \
         secondaries of the last primary.",
        "Retries every second.",
        "Bring the old primary back, or accept data loss with a Forced `Failover`.";
    EngineRefused: Blocked [],
        "SQL Server promoted no candidate, usually because a database is not synchronized there \
         (error 41142).",
        "Retries when sequence numbers or responses change.",
        "Bring the old primary back, or accept data loss with a Forced `Failover`.";
    ManualFailoverOnly: Blocked [PlannedOverrides, NoAlert],
        "`spec.failover.mode` requires a manual failover.",
        "Nothing.",
        "Bring the old primary back, or apply a Planned `Failover`. It promotes a replica only if \
         no data is lost.";
    AntiFlap: Blocked [PlannedOverrides],
        "The last unplanned failover was less than `minimumIntervalSeconds` ago.",
        "Waits for the rest of the interval.",
        "Wait, or apply a Planned `Failover`.";
    Counting: Note [Electing],
        "An election is collecting the voters' sequence numbers.",
        "Waits for enough voters.";
    Promoting: Note [Electing],
        "The elected replica is being promoted.",
        "Polls it every 100 ms.";
    Settling: Note [Electing],
        "A majority of voters has not joined the new primary yet.",
        "Connects the other replicas to it.",
        "If it persists, check the network between the pods.";
    NoPrimary: Note [],
        "Clients are not routed to a primary.",
        "See the reason of `Ready`.",
        "See the reason of `Ready`.";
    CommitQuorumLost: Note [],
        "Fewer secondaries are synchronized than the commit quorum: clients get error 988.",
        "Nothing: a lost replica does not lower the commit quorum.",
        "Bring a secondary back. If one is still connected, you can lower \
         `requiredSynchronizedSecondariesToCommit` instead, which weakens durability.";
    ConfigurationQuorumLost: Note [],
        "Writes are blocked: too few voters are connected to commit a configuration change.",
        "Nothing.",
        "Bring a voter back.";
    Refused: Stalled [],
        "SQL Server refused the requested commit quorum.",
        "Keeps the last accepted value.",
        "Remove `requiredSynchronizedSecondariesToCommit`, or set a value the topology allows.";
    PodsOutdated: Note [UpgradeContinues, YieldsUpdate],
        "Outdated pods are waiting for a `RollingUpgrade`, a node drain, a full backup or long \
         transaction on the primary, the redo of its successor, or the delay after a failed \
         switchover.",
        "Restarts them afterwards.",
        "Wait for that operation, or end it.";
    Updating: Note [],
        "Pods are getting the new image and settings, one at a time.",
        "Restarts the next pod once the group has been healthy for 30 s. Switches over before \
         restarting the primary.",
        "Wait. If a pod or check cannot start, fix the reported cause; Quorate then replaces the \
         pod. To stop the update, set `spec.update.mode` to Manual.";
    AwaitingRestart: Note [Idle, YieldsUpdate],
        "Pods are outdated, and `spec.update.mode` is Manual or no replica can take over from the \
         primary.",
        "Nothing: you restart the pods.",
        "Follow the message: change `spec.update.restart`, or delete the named pod and wait until \
         the next is named.";
    AwaitingFailover: Note [Idle, YieldsUpdate],
        "Only the primary is outdated. The switchover is manual because of `spec.update.mode`, \
         `spec.failover.mode` or a failed switchover.",
        "Continues once another replica is primary.",
        "Apply a Planned `Failover` when convenient.";
    OutsideWindow: Note [Idle, YieldsUpdate],
        "Pods are outdated and `spec.update.window` is closed.",
        "Restarts them when the window opens.",
        "Wait. To restart them now, remove the window.";
    UpdateBlocked: Stalled [],
        "Restarting the next pod would block writes, or the pod might not start: a Secret, \
         `spec.configuration` or the placement is wrong, or a volume is full.",
        "Leaves that pod alone. The primary stays available.",
        "Correct the Secret or spec, free space, or lower the commit quorum, as reported.";
    ImageUnusable: Stalled [],
        "The pre-update check failed: a node cannot pull or run the new image, or it has an older \
         major version.",
        "Restarts no pod. Re-created pods get the previous image. Resumes if the image can be \
         pulled later.",
        "Correct or revert `spec.image`. To retry the same image, change `spec.update.restart`.";
    UpdateStopped: Stalled [],
        "A pod did not come back with the new settings.",
        "Stops restarts and does not switch over. Re-created pods get the old settings.",
        "Correct or revert the spec. Quorate then replaces the failed pod.";
    UpdateCompleted: Note [],
        "Every pod has the specified image and settings.",
        "Nothing more.";
    UpdateReverted: Note [],
        "The spec was reverted during an update. Every pod has its previous settings.",
        "Nothing more.";
    ReplicasDiffer: Note [UpgradeContinues],
        "The replicas differ from the spec.",
        "Adds and removes them one at a time, except during a staged upgrade.";
    WaitingForReplica: Note [],
        "The commit quorum waits for a replica to synchronize.",
        "Raises it as soon as enough secondaries are synchronized.";
    Lost: Note [],
        "The commit quorum is not met.",
        "See `Available`.",
        "Bring a secondary back.";
    InvalidSpec: Stalled [],
        "A spec field is invalid.",
        "Keeps the last valid settings for that part of the spec. Failover and the rest still \
         work.",
        "Correct the named field.";
    OperatorFault: Stalled [],
        "An internal error stopped Quorate from reconciling this object.",
        "Nothing for a minute, not even failover. Then retries.",
        "Report the message with the operator log.";
    NewerFormat: Stalled [],
        "A newer Quorate wrote the status or migrated an instance. Only a warning if the formats \
         are compatible.",
        "Leaves it untouched. If it is the status or the primary, stops managing the group, \
         failover included.",
        "Install a version with the named format (`docs/design/formats.md`).";
    Unsupported: Stalled [],
        "An instance does not support the spec.",
        "Leaves that instance alone.",
        "Usually: change the image or edition, then delete the pod.";
    CredentialsRefused: Stalled [],
        "An instance refuses the operator's logins, and `sa`, which is needed to repair them.",
        "Retries every minute.",
        "Enable `sa` temporarily. Put its current password in the Secret, or reset it with ALTER \
         LOGIN.";
    DatabaseMissing: Stalled [Unsynchronized],
        "An availability database is missing from the primary.",
        "Never re-creates it.",
        "Restore it on the primary, or remove it from `spec.databases`.";
    DatabaseNotInGroup: Stalled [Announced, Rank(8)],
        "A database exists on one instance only, and does not join the group by itself.",
        "Holds planned switchovers, updates and upgrades, and creates no empty database of that \
         name. An unplanned failover leaves it behind.",
        "List it in `spec.databases`, with `management: Ignore` if it is to stay outside, or drop \
         it.";
    DatabaseRemoved: Stalled [Announced, Unsynchronized],
        "A database in the spec was manually removed from the group. Secondaries still have \
         copies.",
        "Leaves it out, so you can use or restore it.",
        "Run ADD DATABASE on the primary when done, or remove it from `spec.databases`.";
    StatementRefused: Note [],
        "SQL Server has refused a statement. The event has the statement, without its values.",
        "Goes on as the conditions say. They also report a refusal that lasts.";
    CopyDropped: Note [],
        "An obsolete database copy blocks a new one.",
        "Drops it. The event says why that is safe.";
    CopyNotRestored: Warning [],
        "A secondary of a new group could not restore its copy, or SQL Server refused to join it.",
        "Seeds that replica from the primary, which takes longer.",
        "Fix the reported error if it also stops the seeding.";
    VolumesDeleted: Note [],
        "The group was deleted with `storage.deletionPolicy: Delete`.",
        "Lists the PVCs and Secrets deleted with it. Backups are kept.";
    VolumeTerminating: Stalled [],
        "A PVC was deleted. Kubernetes keeps it only until its pod ends.",
        "Stops no pod that may hold the only copy of some data, and does not hibernate.",
        "Run `kubectl quorate restart`, which reseeds one replica at a time on a new volume. If a \
         replica would keep one of its two PVCs, run `kubectl quorate rebuild` instead.";
    VolumeMissing: Stalled [],
        "The PVC of a replica does not exist.",
        "Nothing. The replica starts empty, and is reseeded if another has the data.",
        "If its volume is left, create the PVC again. If all are lost, restore from backups.";
    LogVolumeLost: Warning [],
        "The log PVC of a replica was deleted and created again, and its data PVC was not.",
        "Nothing. The replica cannot open its databases.",
        "Run `kubectl quorate rebuild` for it.";
    VolumeNotRetained: Warning [],
        "`storage.deletionPolicy` is Retain, but a PVC still belongs to a StatefulSet.",
        "Removes that owner, also while the group is paused, hibernated or invalid.",
        "Do not delete the group before `status.effective.deletionPolicy` is Retain.";
    VolumeOwnerDiffers: Warning [Advisory],
        "A PVC belongs to an unrelated object, or to none although `storage.deletionPolicy` is \
         Delete.",
        "Gives it to its StatefulSet under Delete. Leaves unrelated owners as they are.",
        "Remove the unrelated entry of `metadata.ownerReferences`.";
    VolumeLeftOver: Warning [Advisory],
        "No replica uses a PVC of the group, usually after scaling down.",
        "Keeps it. A replica of that name would use it again.",
        "Delete it if its data is not needed.";
    StorageChanged: Stalled [Announced],
        "The group was applied again with or without `storage.log`, unlike its volumes.",
        "Starts no pod: SQL Server would lack its log files.",
        "Delete the group, and apply it with the former `storage.log`.";
    EditUndone: Warning [],
        "A StatefulSet, Service or other object of the group was edited.",
        "Sets it back.",
        "Make the change in the spec of the group, or set `spec.paused` first.";
    ImportFinished: Warning [],
        "`spec.importFrom` is still set after its cutover.",
        "Nothing. After a disaster, this manifest would restore the old files, and wait.",
        "Remove `spec.importFrom`.";
    Restoring: Note [Announced],
        "Databases are being restored from backups.",
        "Runs Job `<name>-restore` or `<name>-import`, then adds the databases to the group.",
        "Wait. The message shows progress.";
    Importing: Note [YieldsUpdate, NoAlert],
        "`spec.importFrom` follows the backups of another server.",
        "Applies each log backup on every replica.",
        "See condition `Imported`.";
    CuttingOver: Note [Unsynchronized],
        "The restored databases of a new group are being brought online.",
        "Shuts writers out, recovers the primary's copies, and joins the others.",
        "Wait. The message shows the step.";
    BackupMissing: Stalled [Announced],
        "No backups cover the database and point in time in `restoreFrom`, or an import lacks one.",
        "Retries every minute. Never creates an empty database instead.",
        "Choose a point in time from the message, or correct the bucket, group or database.";
    SeveralLines: Stalled [Announced],
        "The bucket has backups of several groups with this name.",
        "Restores nothing, and lists the backup lines.",
        "Name one in `restoreFrom.line`.";
    VersionTooOld: Stalled [Announced],
        "The backups are from a newer SQL Server than this group runs.",
        "Restores nothing. Rechecks every minute.",
        "Set a newer `spec.image`.";
    VolumeTooSmall: Stalled [Announced],
        "The restored databases would not fit on the volume.",
        "Restores nothing. Rechecks every minute.",
        "Raise `spec.storage.size`.";
    RestoreFailed: Stalled [Announced],
        "A restore failed with an object store or SQL Server error.",
        "Retries after a minute, or after as long as the attempt took.",
        "Fix the reported error. To retry now, delete Job `<name>-restore`.";
    DatabasesRestoring: Note [NoAlert],
        "Every database on the primary is RESTORING, as on a stage that follows log backups.",
        "Recovers them when the upgrade rehearses or switches.",
        "Nothing on the stage of an upgrade. Otherwise finish your own restore, or see warning \
         `RestoreLeftOver`.";
    NotOnline: Warning [],
        "A database on the primary is recovering or cannot be opened.",
        "Waits for recovery. Treats damage like `PrimaryUnhealthy`.",
        "Let a recovery end. Otherwise check the primary's error log, and if another replica has a \
         good copy, switch to it with a Planned `Failover`.";
    NameTaken: Stalled [],
        "An unrelated object has a name that the group needs, or a later version has its users.",
        "Leaves the object untouched. Beside a later version, the group takes no clients.",
        "Give the group another name, or do what the message says.";
    NewVersionUnknown: Note [Announced],
        "The group is new, and another one that names it in `spec.stageOf` has not started yet.",
        "Lets no client in until it knows which of them had the users.",
        "Wait. If the other group cannot start and never had the users, delete it.";
    NewVersionLost: Stalled [Announced, UpgradeContinues],
        "An upgrade has moved the users to another group, which is gone or empty.",
        "Keeps this group closed, because it lacks what users wrote since.",
        "Apply the other group again, or reopen this one as the message says.";
    LoginMissing: Note [],
        "A specified login is not on every replica yet, or lacks its user, password or Secret.",
        "Retries.",
        "Create what the message names as missing: the Secret, with a password that meets the \
         policy, or a database.";
    LoginsDiffer: Warning [],
        "A login's SID differs between a replica and the primary.",
        "Nothing. A failover to that replica would orphan the login's database users.",
        "Drop the login on the named replica. It is re-created with the correct SID.";
    Applying: Note [],
        "A setting, login, job, script or route is not in effect everywhere yet.",
        "Applies it, once what it needs is there.",
        "If it persists, create what the message names.";
    NotRead: Note [Unknown, UpgradeContinues],
        "A fact behind this condition has not been read yet, such as the users of a database, or \
         the server objects of a replica.",
        "Reads it when the replica is reachable and the group has a primary.";
    NotCompared: Note [Unknown],
        "The group is the stage of an upgrade that has not switched.",
        "The upgrade copies production's logins and jobs. Changes on the stage are not passed on.";
    ReadFails: Warning [Unknown],
        "An instance refuses a query for its server objects or suspect pages.",
        "Changes nothing of that kind there, and retries every 30 s.",
        "Resolve the reported error.";
    ObjectRefused: Warning [],
        "A setting, login or job cannot be applied on a replica.",
        "Applies the others, and retries every 30 s.",
        "Correct it, or create what it needs on that replica.";
    ObjectOverwritten: Warning [],
        "A login or job was changed on a secondary, on two primaries in turn, on a follower, or \
         during an import.",
        "Replaces it with the group's version.",
        "Make the change where the event says.";
    ObjectDropped: Note [],
        "A login, server role or job was dropped on the primary, on the leader, or from the Secret \
         of an import.",
        "Drops it on every replica, and keeps the last definition of a job.",
        "If that was a mistake, create it again on the primary.";
    JobsHeld: Warning [Advisory],
        "A retired group or a clone has Agent jobs, which may run in another group, too.",
        "Keeps them disabled.",
        "If they are to run here, set `spec.serverObjects.reinstate` as the message says.";
    OnlyOnSecondary: Warning [Advisory],
        "A secondary has a login, permission or job that the primary never had.",
        "Keeps it, with jobs disabled. After a failover to that replica, all replicas get it.",
        "Create it on the primary, drop it, or list it in `spec.serverObjects.exclude`.";
    NotCopied: Warning [Advisory],
        "A job, notification, login or permission is of a kind that cannot be copied.",
        "Leaves it out.",
        "Maintain it on every replica, and list it in `spec.serverObjects.exclude`.";
    SettingChanged: Note [],
        "An `sp_configure` option, a session timeout or read-only routing differs from the spec.",
        "Sets the value of the spec.",
        "To keep the other value, change the spec as the event says.";
    SettingsDiffer: Warning [Advisory],
        "A replica has other `sp_configure` values or linked servers than the primary.",
        "Nothing.",
        "Set them in `spec.serverObjects.settings` or `scripts`.";
    RestartRequired: Warning [],
        "An `sp_configure` option takes effect at the next start, or Agent has stopped.",
        "Does not restart for it.",
        "Run `kubectl quorate restart`.";
    ScriptFailed: Warning [],
        "A script of `spec.serverObjects.scripts` is missing, invalid or fails.",
        "Runs it on no further replica, holds back later scripts, and retries every 30 s.",
        "Correct its Secret. Run it by hand to see the whole error, which may quote a password.";
    CertificateMissing: Note [],
        "A replica lacks a certificate for TDE or backups.",
        "Installs it from its Secret. Seeding waits for that.";
    CertificateNotInSpec: Warning [],
        "A database is encrypted by a certificate that no listed Secret has.",
        "Cannot seed or restore the database where that certificate is missing.",
        "Run BACKUP CERTIFICATE, and add a Secret to `spec.encryption.certificates`.";
    CertificateRefused: Warning [],
        "A certificate's Secret is missing or invalid, or SQL Server rejects its key or password.",
        "Installs the other certificates, and retries.",
        "Correct the Secret.";
    CertificateStillNeeded: Warning [],
        "A retained backup needs a certificate that has left the spec.",
        "Keeps it on the replicas. Drills and new volumes do not get it.",
        "List its Secret until those backups expire.";
    Routed: Note [],
        "The primary has redirected a login with `ApplicationIntent=ReadOnly`.",
        "Checks again after each change or failover, and every 30 s.";
    TimeZonesDiffer: Warning [],
        "Two twins are in different time zones.",
        "Nothing.",
        "Set the same `TZ` in `spec.pod.env` of both.";
    SidecarNotReady: Warning [],
        "A container beside SQL Server is not ready, and so its pod is not.",
        "Does not fail over. An update stops at the first such pod.",
        "Check the named container, and correct `spec.pod.sidecars`.";
    SingleReplica: Warning [NoAlert],
        "The group has one replica, and so no second copy.",
        "Opens it after each restart. Never replaces lost databases by empty ones.",
        "For production, set `spec.synchronous.replicas` to 3.";
    TwoSynchronousReplicas: Warning [],
        "Two synchronous replicas without a configuration-only one.",
        "Fails over automatically only with commit quorum 1.",
        "Add `configurationOnly: {replicas: 1}` or a third replica.";
    GeoRemoved: Warning [],
        "The group has `spec.upgradesFrom`, or a distributed AG that `spec.geo` made.",
        "Keeps the distributed AG and its access, and drops it only before it fills the log.",
        "Move to a twin, drop the distributed AG on every replica, and then remove the field.";
    MovingTag: Warning [],
        "The image uses a floating tag.",
        "Nothing.",
        "Pin a cumulative update.";
    DelayedDurability: Warning [],
        "A database allows delayed durability, so a failover can lose acknowledged commits.",
        "Leaves the option as it is.",
        "Set `DELAYED_DURABILITY = DISABLED`, unless you accept that.";
    VolumeNearlyFull: Warning [],
        "A volume has less than 10% free.",
        "Checks it each minute.",
        "Raise `size` or `maxSize` in `spec.storage`, and check log backups.";
    VolumeExpanding: Note [],
        "A volume is 80% full, or smaller than the spec or those of the other replicas.",
        "Requests a larger size, up to `maxSize`.";
    VolumeShared: Warning [],
        "A volume with a `maxSize` is a folder on a larger disk, as with `local-path`.",
        "Does not expand it, because the used space is that of the whole disk.",
        "Remove `maxSize` and watch the disk, or use a storage class with one disk for each volume.";
    VolumeNearMaximum: Warning [],
        "A volume needs more than 75% of its `maxSize`.",
        "Expands it no further than that.",
        "Raise `maxSize`, or free space.";
    VolumeLargerThanSpec: Note [],
        "A volume is larger than `size`, and than `maxSize` if there is one.",
        "Nothing: volumes cannot shrink.",
        "Raise one of them, so that a rebuilt replica gets as much.";
    RedoBlocked: Warning [],
        "A secondary, twin or stage has redone nothing of its queue for more than a minute.",
        "After `secondaryMaxLagSeconds`, keeps new readers away from such a secondary.",
        "End the query that blocks redo there.";
    SeedingLacksRoom: Warning [],
        "At the average rate of the log and that of a seeding, the log runs out of room before the \
         seeding ends. Until the seeding has a rate, 1 Gbit/s is assumed.",
        "Seeds all the same.",
        "Enlarge the log's volume, or seed while less is written.";
    LogHeldBack: Warning [],
        "Log retained for an asynchronous replica used 85 % of the room that the log has.",
        "Removes the replica, and adds it again once a log backup has freed the log.",
        "Bring the replica back. If condition `Ready` then names its old copies, drop them.";
    LogFull: Warning [],
        "The log of a database cannot grow, so writes get error 9002.",
        "Expands the volume, if `maxSize` allows it.",
        "Give the log more room, or end what keeps it, and back up the log.";
    SecondariesLag: Warning [],
        "Every readable secondary lags by more than `secondaryMaxLagSeconds`.",
        "Leads Service `-ro` to the primary.",
        "End what slows their redo, or raise the limit.";
    LogNotTruncated: Warning [],
        "A log takes over a tenth of its volume, and waits for a backup, a replica or a \
         transaction. Checked with `maxSize`, or if a volume is 80% full.",
        "Expands the volume, if `maxSize` allows it. It never discards log.",
        "Fix the cause in the message.";
    VolumePending: Warning [],
        "A volume has not reached the specified size yet.",
        "Waits for the storage provider, which may need hours between two expansions.",
        "Run `kubectl describe pvc`. If the file system resize stays pending, restart the pod.";
    PasswordHasLineEnd: Warning [],
        "A password in a Secret has a newline or byte order mark.",
        "Sets it as it is, because clients may read the same Secret.",
        "Create the Secret with `--from-literal`, or from a file without one.";
    UnknownSetting: Warning [],
        "`spec.configuration` has an unknown `mssql-conf` key.",
        "Writes it to `mssql.conf` anyway: a newer SQL Server may support it.",
        "Check its spelling.";
    InvalidSetting: Warning [],
        "`spec.configuration` has an invalid value.",
        "Does not roll it out.",
        "Correct the value.";
    MixedVersions: Warning [],
        "Replicas run different SQL Server versions: the image tag moved, or an update has lasted \
         over a day.",
        "Nothing. SQL Server sends no log from a newer version to an older one.",
        "Pin the newer image's digest in `spec.image` (`tag@sha256:..`), or finish the update.";
    CertificateEnds: Warning [],
        "A replica serves a certificate from `spec.tls.secretName` that expires within ten days. \
         After that, neither clients nor Quorate can connect.",
        "Restarts the pods when the Secret has a new certificate, as `spec.update` allows.",
        "Renew the certificate. If already renewed, check condition `Updated`.";
    LongName: Warning [],
        "A replica's name is longer than the documented 15 characters. Agent does not start then.",
        "Continues.",
        "Choose a shorter name for a new group.";
    HistoryNotTrimmed: Warning [],
        "Deleting old entries of Quorate's backups from `msdb` is refused, or keeps timing out.",
        "Retries every hour. Backups are not affected.",
        "Fix the reported error, or run `sp_delete_backuphistory` yourself.";
    ScriptUserLeft: Warning [],
        "An upgrade script's database user has no login but still owns objects, such as a \
         certificate.",
        "Nothing: changing the owner would drop their permissions.",
        "Transfer them to `dbo` with `ALTER AUTHORIZATION`, regrant their permissions, and `DROP \
         USER`.";
    LogBackupOverdue: Warning [],
        "Another tool has backed up the log of a database, but not for a day.",
        "Keeps the log, because freeing it would break that tool's chain of backups.",
        "Repair those backups, or set `spec.backup`.";
    LoginsNotCopied: Warning [],
        "An earlier version of Quorate has created the group, so its logins do not follow the primary.",
        "Nothing: copying would overwrite the logins on secondaries.",
        "Set `spec.serverObjects.logins`, and `agentJobs` if Agent is enabled.";
    UserWithoutLogin: Warning [],
        "A database has a user, or came with an owner, whose SID no login has.",
        "Nothing: a login of the same name may be somebody else's.",
        "Run the statement in the message.";
    StepFails: Warning [],
        "A SQL Server or Kubernetes operation has kept failing for 30 s.",
        "Keeps retrying. The group is available but not Ready, because part of the spec is not \
         applied.",
        "Fix the reported error.";
    NotRouted: Warning [],
        "A webhook or policy keeps the Services from routing to the primary. In condition \
         `ReadOnlyRouting`: the primary does not redirect readers.",
        "Retries.",
        "Fix the webhook or policy, or exempt the group's namespace. For readers, use `-ro`.";
    NoSourceRanges: Stalled [Announced],
        "A new LoadBalancer Service has no `loadBalancerSourceRanges`, and is not internal.",
        "Admits nobody to that load balancer. In-cluster clients can connect.",
        "List the clients' address ranges. `0.0.0.0/0` admits all.";
    OpenToAll: Warning [],
        "A LoadBalancer Service from an earlier version of Quorate admits every address.",
        "Leaves it open, because it may have clients.",
        "Set `loadBalancerSourceRanges`.";
    NoAddress: Note [],
        "A LoadBalancer Service has no address yet.",
        "Waits. In-cluster clients can connect.",
        "If it persists, run `kubectl describe service`.";
    NoCpuRequest: Note [],
        "Replicas have no CPU request.",
        "Nothing.",
        "Set `spec.resources.requests.cpu`, and `limits.cpu` to the same.";
    NotWatched: Warning [],
        "The operator cannot watch a resource kind: its ClusterRole is outdated.",
        "Continues, but sees those changes late or never.",
        "Apply the ClusterRole for this operator version.";
    SharedNode: Note [],
        "Pods of the group share a node.",
        "Nothing: it never moves pods.",
        "Add nodes and delete one of the pods, or set `spec.pod.requireSpread`.";
    SharedZone: Note [],
        "All pods are in one zone of a multi-zone cluster.",
        "Nothing: volumes are zonal, and it never moves pods.",
        "Add nodes in another zone. Then delete the PVC and pod of one secondary at a time, \
         waiting for each to synchronize.";
    Spread: Note [],
        "Every pod is on its own node.",
        "Nothing.";
    ElectionClosed: Note [],
        "An election ended without a promotion: the primary is back, or the election timed out.",
        "Restarts the voters' endpoints. Their roles are unchanged.";
    Elected: Note [],
        "Enough voters responded, and one was elected.",
        "Sends it FAILOVER.";
    Promoted: Note [],
        "A replica became primary and a majority joined it. Earlier events have the cause.",
        "Routes `-rw` to it.";
    FailoverTimed: Note [],
        "Clients are routed to a new primary. The message gives each phase's duration.",
        "Nothing more.",
        "If the failover was slow, check which phase.";
    Rerouted: Note [],
        "`-rw` selects another pod.",
        "Nothing more.";
    Rejoined: Note [],
        "A replica rejoined the primary.",
        "Nothing more.";
    CertificateReplaced: Note [],
        "An instance is replacing its endpoint certificate because `spec.certificateRotation` \
         changed.",
        "Imports it on the other replicas, then rotates the next instance, the primary last.";
    EndpointRestarted: Note [],
        "The primary's endpoint is restarted because a replica cannot reconnect.",
        "Stops both endpoints for three seconds. Other secondaries disconnect for a few more.";
    PasswordChanged: Note [],
        "A login's Secret changed, and every replica has the new password.",
        "Shows the Secret's resourceVersion in `status.passwordVersions`.",
        "Have clients use the new password.";
    RoleTaken: Note [],
        "A user has a fixed database role that the spec does not list.",
        "Revokes the role.",
        "To restore it, list it in `spec.logins[].databases[].roles`.";
    AccessRevoked: Note [],
        "A login, or a database of a login, was removed from `spec.logins`.",
        "Disables the login, or denies CONNECT in that database, and ends the sessions. Drops \
         nothing.",
        "To give the access back, list it again.";
    AccessGranted: Note [],
        "A login, user or role membership of `spec.logins` is new, or somebody has removed it.",
        "Creates it.",
        "To take it away, remove it from `spec.logins` first.";
    LoginDisabled: Note [],
        "A login was dropped, disabled or denied access on the leader twin.",
        "Disables it in this group, and ends its sessions.",
        "If it was dropped there, you may drop it here.";
    InstanceRestarted: Note [],
        "An instance needs a restart: it cannot be promoted after OFFLINE, was replaced as \
         unhealthy, does not respond, or its certificate is rejected.",
        "Deletes the pod and keeps its volume.";
    RejoiningFromScratch: Note [],
        "A replica failed to reconnect for five minutes, or its sequence number is too high.",
        "Makes it leave the group and rejoin. Its databases catch up from the log.",
        "If the status lists a copy that cannot catch up, drop that copy to reseed it.";
    Reseeding: Note [],
        "A secondary database cannot catch up: a log backup truncated the log it needs, or it has \
         diverged.",
        "Reseeds it by automatic seeding. The replica is unsynchronized until then.",
        "Wait. Large databases take time.";
    Forced: Warning [],
        "An administrator forced a failover, accepting data loss.",
        "Leaves the other copies suspended unless the request said otherwise.",
        "Compare the copies; see `docs/guides/failover.md`.";
    SwitchoverCompleted: Note [],
        "A planned switchover is done.",
        "Nothing more.";
    RoleChanged: Note [],
        "The group has another role (`status.role`). The message says why.",
        "Starts or stops Agent jobs and backups, as that role allows.";
    CommitQuorumChanged: Note [],
        "The commit quorum changed.",
        "Nothing more.",
        "To keep another one, set `spec.requiredSynchronizedSecondariesToCommit`.";
    ReplicaAdded: Note [],
        "A replica joined the group.",
        "Nothing more.";
    ReplicaRemoved: Note [],
        "A replica left the group.",
        "Nothing more.";
    DatabaseAdded: Note [],
        "A database was added to the group.",
        "Never re-creates it.",
        "Without `spec.backup`, take its first log backup.";
    RecordRestored: Warning [],
        "The election record in the status was missing, or older than the instances' copy.",
        "Restores it from the instances.";
    VolumesRestored: Warning [],
        "The group's volumes were restored, or have new PVCs.",
        "Starts the group with what the newest ones hold.";
    PrimaryAdopted: Warning [],
        "Quorate adopted a manually promoted primary.",
        "Records it at the next epoch.",
        "Use a `Failover` next time.";
    FailoverBlocked: Warning [],
        "The primary is down and no replica can be promoted.",
        "Retries every second.",
        "Bring missing replicas back, or apply the `Failover` that the message suggests.";
    PauseTooLong: Note [],
        "A planned switchover would stop writes for long, because the new primary has much log to \
         redo, or a transaction has been open for more than 30 s.",
        "Waits while the primary serves, until the request expires.",
        "Wait, or end the transaction. Or apply a `Failover` with `immediate: true` instead.";
    Expired: Note [],
        "A request is older than its `expiresAfterSeconds`.",
        "Never runs it.",
        "Apply a new one if still needed.";
    NotLegal: Note [],
        "A request is invalid in the current state.",
        "Never runs it.",
        "Fix the reported cause, then apply a new one.";
}

impl Reason {
    pub fn is_idle(self) -> bool {
        self.has(Effect::Idle)
    }

    pub fn rank(self) -> Option<u8> {
        self.effects().iter().find_map(|effect| match effect {
            Effect::Rank(rank) => Some(*rank),
            _ => None,
        })
    }
}
