//! Every reason that an upgrade can report.

super::reasons! {
    /// Why an upgrade is in its current state. Conditions, events, metric labels and log lines use
    /// the same word.
    pub enum Reason;

    Checking: Note [],
        "Read-only checks are running.",
        "Checks groups, endpoints and script.";
    AwaitingGroups: Note [],
        "A required group or Service is missing or not ready.",
        "Rechecks every few seconds.",
        "Nothing during setup. Otherwise fix each listed problem.";
    PreflightFailed: Warning [Announced, StallsUpgrade],
        "A prerequisite is not met.",
        "Rechecks every few seconds.",
        "Fix each listed problem.";
    InvalidSpec: Note [],
        "The spec or `status.record` is invalid.",
        "Halts this upgrade.",
        "Correct the spec. If the record is invalid, delete the `RollingUpgrade`.";
    OperatorFault: Warning [],
        "A bug in Quorate interrupted this upgrade.",
        "Retries after a minute. An active fence lifts itself on timeout.",
        "Report the message with the operator log.";
    NewerFormat: Warning [],
        "A newer Quorate wrote this upgrade's or a group's record in an unsupported format.",
        "Halts this upgrade. An active fence lifts itself on timeout.",
        "Install a version that supports the named format (`docs/design/formats.md`).";
    GroupBusy: Note [],
        "A group is part of another upgrade.",
        "Waits for it to end.",
        "Wait, or delete the other `RollingUpgrade`.";
    Linking: Note [],
        "Certificates, logins and the transport are being set up.",
        "Production serves as before.";
    Seeding: Note [],
        "Production's databases are being seeded or restored to the stage.",
        "Waits; production serves as before.",
        "Wait. Large databases take time.";
    SeedingFailed: Warning [],
        "Seeding a database to the stage has failed.",
        "Repeats it after a minute, then with pauses of up to an hour; production serves as before.",
        "Check the error log and the free space of the stage's primary.";
    TransferFailed: Warning [Announced],
        "The Job that restores production's backups on the stage fails, or does not run.",
        "Keeps trying while production serves. Behind the fence, makes production writable again.",
        "Correct the named error. The Job's log has more.";
    CopiesRefused: Warning [],
        "SQL Server refuses to recover a restored copy, or to take it into the stage's group.",
        "Makes production writable again. Takes no backup and seeds nothing meanwhile.",
        "Report the error. Where a distributed AG can work, set `spec.transport` to \
         `DistributedGroup`.";
    LogHeldBack: Warning [],
        "Log retained for the stage used 85 % of the room that production's log has.",
        "Drops the distributed AG before the log volume fills; production serves as before.",
        "Find out why the stage is slow or down, or give the log more room. Then change \
         `spec.retry`.";
    Rehearsing: Note [],
        "The script is being tested on the stage.",
        "Opens a copy there, runs the script and queries, and then replaces that copy.",
        "Wait. The Job's log shows progress. If SQL Server keeps refusing a step, remove \
         `spec.rehearsal`.";
    Rehearsed: Note [Announced],
        "The rehearsal passed, with predicted read-only time within the limit.",
        "Continues; with `rehearsal: Only`, keeps the stage in sync and waits.",
        "With `Only`: remove `spec.rehearsal` to start the upgrade.";
    RehearsalFailed: Warning [Announced, StallsUpgrade],
        "In the rehearsal, the script failed or a query returned an unexpected result.",
        "Does not start; production was not touched.",
        "Correct the script or query to rehearse again.";
    WindowTooLong: Warning [Announced, StallsUpgrade],
        "The predicted time exceeds `spec.readOnly.maximumSeconds` or \
         `spec.script.timeoutSeconds`.",
        "Does not start; production was not touched.",
        "Speed up the named file, or allow more time.";
    EndpointsMissing: Note [],
        "An endpoint has no pods.",
        "Waits.",
        "Deploy the new application version; its pods need not be ready yet.";
    NameTaken: Warning [Announced],
        "A Service of `spec.traffic` is not Quorate's to route, or another tool applies its \
         selector.",
        "Leaves it alone, and waits.",
        "Label the Service or change its manifest, as the message says.";
    AwaitingApproval: Note [],
        "A step needs approval.",
        "Keeps everything ready.",
        "Add the named value to `spec.approved`.";
    NotReady: Note [],
        "A copy lags too much to make production read-only, or a long transaction is open.",
        "Waits.",
        "Nothing, or end the named session. `readOnly.immediate` accepts a longer read-only time.";
    StartDeadlinePassed: Warning [],
        "`readOnly.startDeadline` has passed before production became read-only.",
        "Keeps the stage up to date; production serves as before.",
        "Set a later deadline, or remove it.";
    Starting: Note [],
        "Production is about to become read-only.",
        "Starts the script pod, notifies the other region, and closes the stage to clients.";
    ScriptNotStarted: Warning [Announced],
        "The script pod cannot start or cannot reach the stage.",
        "Waits with production writable. If only Quorate's init containers fail in your own Job, \
         starts it later.",
        "Fix the reported error. Changes to `spec.script` apply at once.";
    Fencing: Note [],
        "Production is being fenced; clients are routed to its readable secondaries, if it has any.",
        "Waits for open transactions, then ends remaining sessions.";
    Synchronizing: Note [],
        "The stage is receiving the last of production's log, confirmed by a barrier in each \
         database.",
        "Waits until both are in sync.";
    Terminating: Note [],
        "The stage is being promoted, or its copies recovered; production stays read-only.",
        "Checks the state before each statement.";
    RunningScript: Note [],
        "The script runs on the stage.",
        "Watches its Job.",
        "Wait. The Job's log shows progress.";
    Verifying: Note [],
        "The stage is checked after the script.",
        "Runs the `spec.verify` queries, and waits for the endpoint's pods.";
    Switching: Note [],
        "The fence becomes permanent, then users are routed to the stage atomically.",
        "Verifies the routing.";
    Switched: Note [],
        "Users are on the new version.",
        "Production stays fenced.",
        "Watch the new version; approve Retire when done with the old one.";
    Retired: Note [],
        "The old version may be removed. `SafeToRetire` names the clients that still use it.",
        "Deletes nothing you applied; production stays fenced.",
        "Remove the old version's manifests.";
    Aborted: Note [],
        "`spec.abort` was set.",
        "Makes production writable again, and keeps the stage.";
    ReadOnlyTooLong: Warning [],
        "Production was read-only for longer than `spec.readOnly.maximumSeconds`.",
        "Production becomes writable again.",
        "Find the slow part in `status.readOnly.parts`; speed up the script or allow more time.";
    ScriptWrong: Warning [Announced],
        "The script is unreadable, or changed during the attempt.",
        "Waits, or rolls back if production is already read-only.",
        "Correct the named file.";
    ScriptFailed: Warning [],
        "The script failed.",
        "Makes production writable again, and keeps the stage. With `onFailure: Pause`, waits \
         with production read-only.",
        "Check the stage and the Job's log; a corrected script reruns on a fresh copy. If paused, \
         see `docs/guides/upgrades.md`, \"The script\".";
    VerificationFailed: Warning [],
        "A query on the stage returned an unexpected result.",
        "Makes production writable again, and keeps the stage.",
        "Check the stage; correct the script or query.";
    BarrierMissing: Warning [],
        "The promoted copy lacks the barrier, so it may lack acknowledged commits.",
        "Makes production writable again; nothing is lost.",
        "Report it, with both groups' error logs.";
    LoginDisabled: Note [],
        "A stage login is disabled or missing on production's primary.",
        "Disables it on the stage, and ends its sessions there.",
        "If only the new version needs it, list it in `spec.logins` of the stage, and enable it. \
         Otherwise you may drop it.";
    LateCommit: Warning [],
        "Production's log has a possible user commit after the barrier, or a log backup truncated \
         that part.",
        "Keeps users on production, and makes it writable again.",
        "Find the login that wrote; start with `spec.readOnly.allowedLogins`.";
    StageLost: Warning [],
        "The stage can no longer be promoted or used.",
        "Production becomes writable again.",
        "Check the stage; retry on a fresh copy.";
    NewVersionLost: Warning [Announced, StallsUpgrade],
        "The group to which users were switched was deleted, or is empty.",
        "Keeps the old version read-only.",
        "Keep the old group. Apply the new one again, or go back.";
    Discarded: Warning [],
        "An administrator rolled back after the switch (`spec.discardStageWrites`).",
        "Fences the stage, reopens production as of the switch, and routes users there.",
        "Save what you need: writes since the switch stay on the stage, read-only.";
    Following: Note [],
        "Production is a follower, so the other cluster's `RollingUpgrade` of this name runs the \
         upgrade.",
        "Reports replication progress to it, and routes this cluster's users to the live version.",
        "Approve or abort in the other cluster.";
    LeaderSilent: Warning [Announced],
        "The region running the upgrade is unreachable.",
        "Waits; does not fail over.",
        "If that region is lost, force a failover to the named group. See \
         `docs/guides/upgrades-two-regions.md`, \"A region is lost\".";
    RegionLost: Warning [],
        "An administrator promoted a twin during the upgrade.",
        "Ends the upgrade in both clusters, with users on the promoted version.",
        "See `docs/guides/upgrades-two-regions.md`, \"A region is lost\".";
    RollingBack: Note [],
        "Production becomes writable again.",
        "Closes the stage, then lifts production's fence.";
    RolledBack: Note [],
        "Users are on production. The message says if the stage has commits that production lacks.",
        "Nothing.",
        "See `status.record.failure`; correct the cause, and run `kubectl quorate retry`.";
    Emptying: Note [],
        "After a correction, the abandoned attempt's copies are being removed from the stage.",
        "Drops that attempt's databases on the stage, then retries.",
        "Wait. The message lists what remains.";
    StageWritten: Warning [],
        "Clients committed on the stage before the rollback.",
        "Names the databases and the time, and keeps the stage read-only.",
        "Save what you need. `spec.discardStageWrites` lets the next attempt drop it.";
    StageKept: Stalled [Announced, StallsUpgrade],
        "A retry is due, but the stage may have data that production lacks.",
        "Keeps the stage's databases.",
        "Save what you need from the stage. Then set `spec.discardStageWrites` or re-create the \
         stage, as the message says.";
    StatementRefused: Note [],
        "SQL Server has refused a statement. The event has the statement, without its values.",
        "Goes on as the conditions say. They also report a refusal that lasts.";
    CopyDropped: Note [],
        "A database copy on the stage is superseded.",
        "Drops it. The event says why that is safe.";
    Unreachable: Note [],
        "A required instance or the API server is unreachable.",
        "Waits; the read-only time limit still applies.",
        "Check the named pod.";
}
