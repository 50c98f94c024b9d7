//! The reasons of condition `TwinFollows`.

use crate::decide::reason::reasons;

reasons! {
    /// Why the follower is, or is not, receiving the leader's commits. Both twins report this
    /// reason.
    pub enum Reason;

    Synchronizing: Note [],
        "The distributed AG is connected, and every database is replicating.",
        "Nothing.";
    TwinUnread: Warning [],
        "The operator cannot query the twin on port 1433, or cannot parse its state. Existing \
         replication continues.",
        "Retries every five seconds. While queries fail, new logins and certificates are not \
         copied, and the leader cannot hand over.",
        "Open port 1433 in both directions. Check that each cluster has the other group's current \
         card and the same Quorate version.";
    AwaitingCard: Note [],
        "The twin's card is missing, or this group has no address for its own card yet.",
        "Waits. The first leader runs alone.",
        "Apply the other group's `kubectl quorate card` output.";
    Linking: Note [],
        "The distributed AG is being set up.",
        "Imports certificates, creates the distributed AG on the leader, and joins the follower.",
        "If it persists, check this condition on the twin.";
    Copying: Note [],
        "A database is being copied in full to the follower: initially, or because it could not \
         catch up.",
        "Waits for automatic seeding, or restores the leader's backups. Until then, the follower \
         cannot take over that database.",
        "Wait. Large databases take time.";
    TwinLags: Warning [],
        "The follower's last commit is over 60 s behind the leader's.",
        "Nothing.",
        "Check the bandwidth between regions, and the follower's volumes.";
    TwinSilent: Warning [],
        "The distributed AG is disconnected.",
        "Does not fail over. The leader retains log for the follower.",
        "Open port 5022 in both directions. If the leader is lost, see `status.twin.evidence` and \
         force the follower.";
    SeedingFailed: Warning [],
        "Seeding a database to the follower has failed.",
        "Repeats it after a minute, then with pauses of up to an hour.",
        "Check the error log and the free space of the follower's primary.";
    LogHeldBack: Warning [],
        "Log retained for the follower used 85 % of the room that the leader's log has.",
        "Drops the distributed AG. A returning follower is reseeded, or with `restoreFrom` \
         restores the log backups it missed.",
        "Bring the follower back, and back up the log. If the follower was too slow, give the log \
         more room.";
    Suspended: Warning [],
        "Data movement to the follower is suspended, or a copy is stuck.",
        "Reseeds only if the logs diverged, or after ten minutes without progress.",
        "If it persists, read the error log of the follower's primary, and resume the database \
         there.";
    ChangingLeader: Note [],
        "The leader is changing.",
        "Completes the change.";
    Superseded: Warning [],
        "The former leader may have commits that the new one lacks.",
        "Keeps them, and fences the former leader.",
        "Follow the former leader's `Ready` condition.";
    FollowerAhead: Warning [],
        "The follower needs reseeding, but may have data that the leader lacks. The leader may \
         have been restored from a snapshot.",
        "Keeps the follower's copies, without replication.",
        "Use a forced `Failover` to promote the follower or discard its copies.";
    NoLeader: Warning [],
        "Neither group leads: the leader was re-created, or stepped down without its twin taking \
         over.",
        "Nothing.",
        "Force a failover to the group with the data.";
    Refused: Warning [],
        "The groups cannot be paired as specified.",
        "Leaves the distributed AG and databases unchanged.",
        "Resolve the reported conflict in card, spec, image or databases.";
    NoPrimary: Note [],
        "This group has no primary, or the distributed AG is not read there yet.",
        "See `Ready`.",
        "See `Ready`.";
}
