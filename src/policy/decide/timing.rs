//! The waiting times of the policy, each with its purpose.

use std::time::Duration;

/// How often the operator probes a group while a role changes or steps are under way.
pub const BUSY_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How often it probes while voters are counted. The steps that it sends them take effect within
/// moments.
pub const VOTE_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How often it probes a group that is healthy, or that waits for something.
pub const STEADY_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A new primary with little redo has its databases online within this time after its election.
pub const QUICK_RECOVERY_PERIOD: Duration = Duration::from_secs(10);
/// A container usually starts within this time, if its image was pulled before.
pub const CONTAINER_START_TIMEOUT: Duration = Duration::from_secs(30);
/// How often it probes the voters after the primary became silent. The primary is suspected once
/// the voters report that they have lost it, too.
pub const SUSPICION_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long an unhealthy primary may take to go OFFLINE. Then the voters are cut off from it.
pub const STEP_DOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// How long an election waits for voters that answer and are not counted yet, or that do not follow
/// the new primary yet.
pub const VOTER_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long a planned switchover waits for the replica that the user named, as long as that replica
/// answers. This includes the time that the old primary needs to go OFFLINE.
pub const SWITCHOVER_TARGET_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a statement that changes a role may take. Microsoft's agent for Pacemaker grants 60 s
/// for a promotion. A primary under load first rolls its sessions back before it is OFFLINE.
pub const ROLE_CHANGE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a candidate that accepted FAILOVER may take to leave its old role.
pub const FAILOVER_START_TIMEOUT: Duration = Duration::from_secs(10);
/// How long replicas may need to connect after an endpoint has started (evariops).
pub const RECONNECT_TIMEOUT: Duration = Duration::from_secs(120);
/// How long the operator waits for a silent candidate to which no voter is connected.
pub const SILENT_CANDIDATE_TIMEOUT: Duration = Duration::from_secs(7);
/// How long an instance may be silent while the operator assumes that it is only busy.
pub const BUSY_SILENCE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the operator waits before it tries refused candidates again. This concerns candidates
/// whose own copies were ready: SQL Server refused them because another replica was missing.
pub const REFUSED_CANDIDATE_RETRY_DELAY: Duration = Duration::from_secs(5);
/// How long a voter may stay connected after its endpoint was stopped. Then the operator takes it
/// OFFLINE as well.
pub const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(15);
/// How long SQL Server usually takes until it listens for the first time, because it creates its
/// system databases before that.
pub const FIRST_START_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a node has to be silent before the operator assumes that it will not come back by
/// itself.
pub const NODE_LOSS_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a replica may follow the primary without getting or synchronizing a copy. Then the
/// operator helps.
pub const INCOMPLETE_COPY_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a copy may await log before the operator writes some. A CHECKPOINT of a busy database
/// takes time, and a client's commit does as well.
pub const CHECKPOINT_DELAY: Duration = Duration::from_secs(1);
/// How long a restarted former primary waits before it connects to a new primary. If it connects
/// earlier, SQL Server may refuse it for minutes (error 41104, observed on SQL Server 2025).
pub const NEW_PRIMARY_GRACE_PERIOD: Duration = Duration::from_secs(30);
/// After this time, the instance of a deleted pod has long stopped serving.
pub const POD_DELETION_TIMEOUT: Duration = Duration::from_secs(150);

/// While only the log grows, the record changes this often, and after each log backup. Each time
/// costs two writes of the status.
pub const LOG_INTERVAL: Duration = Duration::from_mins(5);
