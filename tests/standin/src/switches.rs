//! Switches that change how the stand-in behaves, for tests and for questions that the
//! documentation leaves open.
//!
//! A switch that concerns safety defaults to the most dangerous behaviour that the documentation
//! does not exclude. Every other switch defaults to what was seen on a real engine, or else to the
//! documentation. Behaviour that was seen only "now and then" is off by default, and the random
//! histories of the tests turn it on now and then.
//!
//! The comments name who saw something, and on which kind of group: (E) external, (N) none, (W)
//! Windows cluster. The sources by name: *agent* is Microsoft's agent for Pacemaker
//! (microsoft/mssql-server-ha), *lab* the course DocteurAtomic/sqlserver-hadr, *nocentino* the
//! lessons of nocentino/sql-on-k8s-operator, *kuberic* youyuanwu/kuberic-mssql, *evariops*
//! Evariops/mssql-operator, *split-brain notes* public notes of a split brain provoked on two
//! machines.

use std::time::Duration;

/// How FAILOVER works inside SQL Server. This is not documented, so the tests of the operator run
/// with all three variants.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FailoverEngine {
    /// The replica promotes itself without asking any other. Its new sequence number counts as
    /// committed as soon as it is written here.
    #[default]
    Local,
    /// The replica promotes itself, but it acknowledges nothing before a majority has accepted the
    /// new configuration. Replicas that have accepted it refuse lower numbers.
    MajorityBeforeAcknowledging,
    /// A majority has to promise the new number before the replica is promoted.
    MajorityBeforePromotion,
}

impl FailoverEngine {
    pub const ALL: [Self; 3] =
        [Self::Local, Self::MajorityBeforeAcknowledging, Self::MajorityBeforePromotion];
}

/// What a client receives when its commit waits for a secondary, and SQL Server gives it up. The
/// session ends each time, and the commit may or may not last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CommitEnding {
    /// Warning 3303, then error 596. Seen (N, 2025) after a session timeout, lab.
    WarningThenKill,
    /// Warning 3303, then a DONE token with its error bit, which some drivers take for a success
    /// (Microsoft's KB 3014867; microsoft/mssql-jdbc issue 1505).
    #[default]
    WarningAlone,
    /// Error 6005 with class 14, then error 596. This is a guess for a shutdown.
    ShutdownThenKill,
    /// 3303 as an error with class 16, then error 596. The class is a guess for trace flag 3923.
    ErrorThenKill,
}

impl CommitEnding {
    pub const ALL: [Self; 4] =
        [Self::WarningThenKill, Self::WarningAlone, Self::ShutdownThenKill, Self::ErrorThenKill];
}

#[derive(Clone, Debug)]
pub struct Switches {
    /// How FAILOVER works inside SQL Server. This is not documented.
    pub failover: FailoverEngine,
    /// What a client receives for a commit that is given up. Nobody is known to have traced that
    /// for a failover or a shutdown.
    pub commit_ending: CommitEnding,
    /// A secondary follows any primary that it can reach, even one with a lower sequence number.
    /// Otherwise it follows only a primary whose number is not lower than its own.
    pub follows_lower_numbers: bool,
    /// Time after which a RESOLVING replica becomes a secondary again by itself. `None`: it stays
    /// RESOLVING.
    pub returns_by_itself: Option<Duration>,
    /// A primary that restarts comes back as PRIMARY, as one page of the documentation says.
    /// Otherwise it comes back as RESOLVING.
    pub restarts_as_primary: bool,
    /// A replica that has restarted shows its `end_of_log_lsn` before it has a role. Otherwise that
    /// is NULL. The documentation of the view says that values may be unavailable, and not when.
    pub restarted_replica_shows_log_end: bool,
    /// A configuration-only replica accepts OFFLINE. Seen (E): agent, lab, nocentino. Otherwise it
    /// fails with 41150, which nobody has reported.
    pub configuration_only_accepts_offline: bool,
    /// DENY CONNECT also ends endpoint connections that are already established. Otherwise it
    /// affects new connections only.
    pub deny_cuts_connections: bool,
    /// The replica that opens a connection checks the CONNECT permission of its partner, too, so
    /// that its call to a partner that is denied here fails. Otherwise only the replica that is
    /// called checks the permission. Nobody is known to have tried it.
    pub checks_outbound: bool,
    /// After SET (ROLE = SECONDARY), a replica calls every partner until one of them is a primary.
    /// Otherwise it waits until a primary calls. Nobody knows which is right. With this switch, and
    /// without `checks_outbound`, DENY does not keep the replica away from an old primary. Only a
    /// dropped certificate does.
    pub told_replicas_call: bool,
    /// Shortest and longest time from STATE = STARTED, or from the start of the instance, until the
    /// endpoint has connections. The actual time is random. Seen (E): about 10 s, nocentino L24;
    /// sometimes 2 minutes.
    pub connects_after: (Duration, Duration),
    /// After OFFLINE, a former secondary continues to harden log for its primary while their
    /// connection stays open, and the primary lists it as connected. Seen (N) that it was listed,
    /// split-brain notes.
    pub cling: bool,
    /// A group with a configuration-only replica accepts a commit quorum above 0. Error 47108 says
    /// that it does not, and a table of the documentation says that it does.
    pub commit_quorum_beside_configuration_only: bool,
    /// After JOIN, a replica stays RESOLVING until a statement gives it a role. Otherwise it is
    /// SECONDARY at once.
    pub joins_resolving: bool,
    /// Time between the end of OFFLINE or SET (ROLE = SECONDARY) and the change of the role. The
    /// actual time is random, and up to half as much longer. Seen (E, N): below 1 s when idle,
    /// agent, lab. On a real engine, OFFLINE takes longer when long transactions have to be rolled
    /// back.
    pub role_delay: Duration,
    /// Shortest and longest time between the end of FAILOVER and the role PRIMARY. The actual time
    /// is random. Seen (E): 1 to 3 s, 6 s under load, nocentino L34, L38.
    pub failover_takes: (Duration, Duration),
    /// During a failover, `operational_state` shows PENDING_FAILOVER from the change to RESOLVING
    /// until the role is PRIMARY, as its documentation says. Otherwise it shows OFFLINE during that
    /// time. Nobody has reported what this view shows in those seconds on a group of type EXTERNAL.
    pub shows_pending_failover: bool,
    /// Time for which the databases of a new primary are still RECOVERING (922). Seen (W): the role
    /// comes first, lab. On a real engine, this time depends on how much log has to be redone.
    pub recovers_in: Duration,
    /// FAILOVER succeeds on a replica that was taken OFFLINE while it was a secondary. Otherwise it
    /// fails with 41142 until the instance has restarted, or the replica has been a connected
    /// secondary again. Nobody is known to have tried it.
    pub offline_secondary_fails_over: bool,
    /// FAILOVER fails with 41131 while the replica's own endpoint is stopped. Nobody is known to
    /// have tried it.
    pub failover_needs_endpoint: bool,
    /// FAILOVER promotes the only replica of a group, as Microsoft's agent for Pacemaker needs.
    /// Otherwise it fails with 41142, and only the forced form does. Nobody is known to have tried it.
    pub lone_replica_fails_over: bool,
    /// Time after the change of the role by OFFLINE for which SET (ROLE = SECONDARY) fails
    /// with 41104. Seen (N): repeat every 3 s, lab.
    pub set_role_after_offline: Duration,
    /// SET (ROLE = SECONDARY) fails with 41104 when the replica cannot reach a primary. Otherwise
    /// the replica becomes SECONDARY and continues to look for a primary.
    pub set_role_needs_primary: bool,
    /// A former primary that restarts gets stuck if it calls a new primary that has been primary
    /// for less than this time. SET (ROLE = SECONDARY) then fails with 41104 until both endpoints
    /// were stopped for 3 s, or for 14 minutes. Seen (E, 2025), nocentino L15 to L22. `None`: it
    /// does not happen.
    pub stuck_41104: Option<Duration>,
    /// A primary becomes RESOLVING when it hears from a partner that another replica was promoted
    /// later. It always does when a majority is needed for FAILOVER.
    pub yields_to_higher_numbers: bool,
    /// A primary keeps its log for replicas that are away (`log_reuse_wait` AVAILABILITY_REPLICA).
    /// Otherwise BACKUP LOG truncates the log, and these replicas are copied again as a whole when
    /// they return, as some saw on SQL Server 2025.
    pub log_held_for_absent_replicas: bool,
    /// A copy that was left RESTORING when it left the group, and that cannot catch up from the
    /// log, blocks its seeding until it is dropped. Seen (N), lab. Otherwise seeding replaces the
    /// copy.
    pub old_copies_block_seeding: bool,
    /// A copy that has caught up stays SYNCHRONIZING until the primary writes to its log. Seen (N),
    /// lab, now and then, but not while the commit quorum lets nobody write. Others saw idle
    /// databases become SYNCHRONIZED at once.
    pub idle_stays_synchronizing: bool,
    /// Time for which a copy stays SYNCHRONIZING after its replica has connected, if the copy
    /// lacked much log at that moment. The documentation ("Monitor performance for Always On
    /// availability groups") calculates this time as the log send queue divided by the rate.
    pub catches_up_in: Duration,
    /// A secondary that reconnects by itself does not synchronize until it gets SET (ROLE =
    /// SECONDARY). Seen (E), nocentino L26, L28, now and then.
    pub returns_idle: bool,
    /// After a SET (ROLE = SECONDARY) that came before the replica was connected to its primary,
    /// the replica connects and does not synchronize until the statement is repeated. Seen (E),
    /// nocentino (`reattachSecondaries`). On a group of type NONE one statement is enough: lab.
    pub set_role_needs_connection: bool,
    /// After a clean shutdown of a secondary, its primary waits for it until the session timeout.
    /// Seen (N), evariops; (E), nocentino. Otherwise the primary notices the end at once.
    pub shutdown_is_silent: bool,
    /// JOIN within 10 s after DROP fails with 41180, although the replica has joined. Seen (N),
    /// lab.
    pub join_after_drop_fails: bool,
    /// `sys.dm_hadr_database_replica_cluster_states` has no rows, as in 2022 CU10 and CU11 and in
    /// 2019 CU24 (fix lists of CU12 and CU25).
    pub cluster_states_are_empty: bool,
    /// The server's name is the host name, cut to this number of characters. It is 15 on some
    /// images (microsoft/mssql-docker issue 503). Others keep 24, the most that anybody saw. Seen
    /// (N), KubeDB.
    pub server_name_length: usize,
    /// Shortest and longest time that a batch with dynamic management views takes. The actual time
    /// is random. Seen (E): kuberic allows 5 s for a query and 30 s for all of them.
    pub looks_take: (Duration, Duration),
    /// Shortest and longest time until FAILOVER, OFFLINE and SET (ROLE = SECONDARY) return. The
    /// actual time is random. Seen (E): the agent allows 10 to 60 s.
    pub role_statements_take: (Duration, Duration),
    /// Shortest and longest time for which scripts upgrade the system databases, at the first start
    /// with a newer version. Nobody can log in meanwhile (18401). The actual time is random. Seen
    /// (N): a client that tried ten times with pauses gave up, bitwarden/server issue 792.
    pub upgrade_takes: (Duration, Duration),
    /// Shortest and longest time that BACKUP DATABASE takes. It copies the whole database (SQL
    /// Server docs, "BACKUP"). The actual time is random.
    pub backups_take: (Duration, Duration),
    /// The same for BACKUP LOG.
    pub log_backups_take: (Duration, Duration),
    /// The same for each RESTORE that reads the content of a backup.
    pub restores_take: (Duration, Duration),
    /// Time for which a seeding runs before its image is sent, as if the database were large.
    pub seeding_takes: Duration,
    /// Bytes a second at which backups, restores and seedings move data, and `sp_standin_load`
    /// writes log. Their time grows with the size (SQL Server docs, "Backup overview"). `None`: no
    /// limit, as for the next three.
    pub disk_rate: Option<u64>,
    /// Bytes a second that a primary sends to each secondary, for each database. The rest is its
    /// send queue (SQL Server docs, "Monitor performance for Always On availability groups").
    pub link_rate: Option<u64>,
    /// The same to the other side of a distributed group.
    pub distributed_link_rate: Option<u64>,
    /// Bytes a second that a secondary redoes, for each database. The rest is its redo queue, which
    /// a new primary redoes before it opens its databases (same page). 0: a reader blocks redo
    /// (SQL Server docs, "Troubleshoot: Availability group exceeded RTO").
    pub redo_rate: Option<u64>,
    /// Bytes of log a second that a rollback undoes, or a copy that is REVERTING (SQL Server docs,
    /// "Troubleshoot an Availability Group database in reverting state").
    pub undo_rate: Option<u64>,
    /// `percent_complete` of a data backup also covers the log that it copies last. Otherwise it
    /// stands still meanwhile. Seen in traces: Aaron Bertrand, "Babysitting a Slow Backup or
    /// Restore".
    pub backup_percent_covers_log: bool,
    /// Time for which the process stays after SIGTERM, for the checkpoint of each database (SQL
    /// Server docs, "SHUTDOWN").
    pub shutdown_takes: Duration,
    /// Time that recovery takes to convert a restored database of an older major version (SQL
    /// Server docs, "Upgrading log shipping to SQL Server 2016"). The default is a guess.
    pub conversion_takes: Duration,
    /// Time that each query of a dynamic management view adds to the compilation of its batch,
    /// before which no statement runs (SQL Server docs, "SQL Server utilities statements - GO").
    pub view_compilation_takes: Duration,
    /// While a new primary recovers for more than a second, the copies on its secondaries show NOT
    /// SYNCHRONIZING. Seen (W) of a copy that recovers itself: Microsoft's support blog, "Large
    /// Transaction Interrupted by Failover". Otherwise they show what they would do afterwards.
    pub recovery_shows_on_secondaries: bool,
    /// Seconds by which the clock of the instance is ahead, or behind if negative. Commits and
    /// backups have its time. Beyond 15 minutes an S3 store refuses the instance, as the
    /// documentation says.
    pub clock_ahead: i64,
    /// Seconds by which the time zone of the instance is ahead of UTC. GETDATE, views, backups and
    /// STOPAT have local time.
    pub zone_ahead: i64,
    /// A differential backup after a failover rests on the full backup of the old primary.
    /// Otherwise the new primary has no base (3035). The default is a guess: the base is noted in
    /// the database itself.
    pub differential_base_survives: bool,
    /// A primary that is cut off takes backups, and its log backups have commits that no secondary
    /// has acknowledged. Otherwise they end before these, and it takes none once it lacks its
    /// quorum (988). Nobody is known to have tried it.
    pub backs_up_unacknowledged: bool,
    /// Every failover begins a recovery fork. Otherwise only a forced one does, of which alone the
    /// documentation says so.
    pub failover_forks: bool,
    /// A log backup makes a running seeding of its database fail. Users report that
    /// (olahallengren/sql-server-maintenance-solution issue 983). Otherwise the seeding keeps its
    /// log, as the documentation says.
    pub log_backup_breaks_seeding: bool,
    /// After OFFLINE, a replica keeps its role until its backups have ended. Otherwise they are
    /// aborted. Nobody is known to have tried it.
    pub backup_delays_offline: bool,
    /// A backup waits for a running one of its kind, as support article 2979636 is said to
    /// describe. Otherwise it fails with 3023, as the page of that error says.
    pub second_backup_waits: bool,
    /// A log backup writes no log, so that the next one of an idle database begins and ends at the
    /// same LSN. Otherwise each one ends later than it begins. The documentation does not say which
    /// is right.
    pub idle_log_stands_still: bool,
    /// Each writable user database commits by itself at this interval, after a log backup and after
    /// a promotion. Query Store does so at least every 15 minutes (SQL Server docs, "How Query
    /// Store collects data"). Seen in real logs, beside commits of backups: uns/mssqllogrecovery.
    /// `None`: only clients commit.
    pub commits_by_itself: Option<Duration>,
    /// Only members of sysadmin can use a URL as a backup device. Otherwise ALTER ANY CREDENTIAL is
    /// enough, as the documentation says.
    pub url_needs_sysadmin: bool,
    /// An S3 key with other characters than letters and digits is refused. Otherwise only one with
    /// a colon is. The documentation says both.
    pub keys_are_alphanumeric: bool,
    /// A URL without a credential fails with error 86 of the operating system, as users report.
    /// Otherwise it fails with 50, as the documentation says.
    pub missing_credential_is_86: bool,
    /// A blob that cannot be opened gives 3201 with an error of the operating system, as on Windows.
    /// Otherwise 3271 without a cause (SQL Server docs, "Backup to URL best practices and
    /// troubleshooting").
    pub azure_errors_are_3201: bool,
    /// RESTORE reads a blob without leasing it, so a token that may only read is enough. The
    /// documentation names the id of a restore's lease.
    pub restores_without_lease: bool,
    /// Bytes of a backup that fit into one object or blob. `None`: 10,000 parts or 50,000 blocks, as
    /// the documentation says.
    pub object_holds: Option<usize>,
    /// A backup that does not fit fails with 3236 or 3238, whose texts say so. Otherwise with 3202
    /// and system error 87 (SQL Server docs, "Back up to URL for S3: best practices and
    /// troubleshooting"). For a blob, these are 3063 and system error 1117.
    pub too_large_is_3236: bool,
    /// The scripts fail (912), and the instance ends at every start. Seen (N):
    /// microsoft/mssql-docker issue 267.
    pub upgrade_fails: bool,
    /// While these scripts run, logins get 17187 (not ready for connections) and not 18401. The
    /// documentation lists both errors, and does not say for how long each one comes.
    pub upgrade_is_not_ready: bool,
    /// With `PAL_PROGRAM_INFO=1` the server prints its version and ends, as the documentation says
    /// of Docker. Otherwise it ignores the variable. Nobody is known to have tried it in a confined
    /// pod.
    pub prints_version: bool,
    /// An older build of the same major version starts from system databases that scripts have
    /// upgraded, as the documentation says of containers. Whether that holds for every edition is
    /// not verified. Otherwise it ends with 948, as an older major version does. That number is a
    /// guess.
    pub older_builds_start: bool,
    /// Free bytes of a volume of 20 GiB, before any database has grown. When they are used up,
    /// writes fail (9002).
    pub free_bytes: i64,
    /// The same for the volume of `MSSQL_LOG_DIR`.
    pub free_log_bytes: i64,
    /// MAXSIZE of each log file, at which writes fail, too (SQL Server docs, "Troubleshoot a full
    /// transaction log").
    pub max_log_bytes: u64,
    /// Each byte of log counts so many times in sizes, so that a few rows can fill a volume.
    pub log_weight: u64,
    /// Each user database has memory-optimized data of this size. `sys.master_files` shows 0 for
    /// its container (SQL Server docs, that view, column `size`). A restore needs room for it.
    pub container_bytes: i64,
    /// The log file of each user database has grown by so much. A restore gives it the size that
    /// it had (SQL Server docs, "RESTORE FILELISTONLY", column `Size`), and needs room for that.
    pub grown_log_bytes: u64,
    /// The catalog shows what a server on Windows can have: an Agent alert, and in each user
    /// database a FILESTREAM filegroup, an UNSAFE assembly, a queue and full-text indexes (SQL
    /// Server docs, the pages of those views). Windows logins can be created. None of them works.
    pub shows_windows_features: bool,
    /// How long the first start with another collation rebuilds the system databases
    /// (microsoft/mssql-docker issue 219).
    pub collation_change_takes: Duration,
    /// A replica that is one build older than its primary gets no log, and its copies are
    /// suspended. The documentation says so of "a lower version" ("High availability for SQL Server
    /// on Linux"). Otherwise this is so for an older major version only.
    pub older_builds_suspend: bool,
    /// FAILOVER fails with 41191 on a replica that is one build older than the last primary.
    /// Otherwise this is so for an older major version only. Nobody has reported which is right.
    pub older_builds_refused: bool,
    /// A statement that changes a role is cancelled (message 41149) when its client disconnects.
    /// Otherwise it continues, and its result is lost.
    pub leaving_cancels: bool,
    /// ALTER TRIGGER enables a disabled trigger. Otherwise the trigger stays disabled.
    pub alter_trigger_enables: bool,
    /// Logon triggers also fire when a pooled connection is reset for its next user.
    pub logon_triggers_fire_for_pools: bool,
    /// sys.fn_hadr_is_primary_replica returns NULL for a database that is in no group. Otherwise it
    /// returns 0, as the documentation says of everything that is not a primary replica.
    pub outside_groups_primary_is_null: bool,
    /// sys.fn_hadr_is_primary_replica returns 1 for a database on a forwarder, because the
    /// forwarder is the primary replica of its own group. Otherwise it returns 0, because the
    /// database is a secondary one.
    pub forwarder_is_primary_replica: bool,
    /// FORCE_FAILOVER_ALLOW_DATA_LOSS of a distributed group suspends databases until each is
    /// resumed: on the local secondaries of the side that is promoted, and on the forwarders of
    /// groups that follow this side.
    pub forced_side_suspends: bool,
    /// FORCE_FAILOVER_ALLOW_DATA_LOSS of a distributed group requires the session key
    /// `external_cluster`, as it does on an ordinary group (47104). Nobody has reported which is
    /// right.
    pub forced_side_needs_session_key: bool,
    /// A forwarder that has hardened more log than the global primary, or needs log that was
    /// truncated there, cannot continue. Its database is suspended and has to be seeded again.
    /// Otherwise the surplus log is cut off, as on every other secondary.
    pub forwarder_ahead_is_stuck: bool,
    /// SET HADR OFF is accepted on a secondary of a forwarder, as the documentation says of every
    /// secondary ("Remove a secondary database from an availability group"). Otherwise it fails
    /// with 41190, as REMOVE DATABASE does on the forwarder. Nobody is known to have tried it.
    pub secondaries_of_forwarders_leave: bool,
    /// The side that led a distributed group leads it again after its instance has restarted, and
    /// takes writes as soon as its own group has a primary. Otherwise it is RESOLVING until a
    /// statement gives it a role. The default is the dangerous one: the documentation of links to
    /// Azure describes two sides that both are PRIMARY after an outage.
    pub side_keeps_its_role: bool,
    /// A commit quorum on a distributed group holds, as the documentation says of 2022 and later
    /// ("Configure a distributed availability group"). Otherwise the statement is accepted without
    /// effect. Nobody is known to have tried it between groups of type EXTERNAL.
    pub quorum_of_a_link_holds: bool,
    /// FAILOVER within the secondary side is accepted while the distributed group is asynchronous,
    /// as the documentation says of Windows clusters. Otherwise it fails with 41142.
    pub asynchronous_side_fails_over: bool,
    /// A forwarder shows its `last_hardened_lsn` while no global primary is connected. Otherwise
    /// that is NULL. The documentation of the view says that values may be unavailable, and not when.
    pub disconnected_forwarder_shows_lsn: bool,
    /// A copy that was left RESTORING when its distributed group was dropped can join a new one.
    /// Otherwise that fails with 1478, and only a copy that was restored from backups can, of which
    /// alone the documentation speaks.
    pub dropped_copies_join_links: bool,
    /// A distributed group that was dropped on the primary comes back, with the role that it had,
    /// when a secondary that still lists it is promoted. Otherwise only its name is left there: the
    /// secondary has no replica of it and answers DROP with "does not exist" (seen (N), lab), and the
    /// documentation says that DROP removes every replica. Nobody is known to have promoted one.
    pub dropped_links_return: bool,
    /// Ten seconds after DROP on the leading side, the other side loses the distributed group too,
    /// unless it was promoted. A secondary of an ordinary group does: seen (N), lab. Otherwise each
    /// side needs its own DROP, as the documentation says.
    pub drop_reaches_other_side: bool,
    /// `sys.dm_hadr_database_replica_states` also has a row for the own side of a distributed
    /// group, as it has for an ordinary one. Upgrades of format 1 wait for it. Otherwise only the
    /// other side has one. Seen (N), KubeDB.
    pub links_show_their_own_side: bool,
    /// The catalog views of user databases have no rows. That is always so for a database that
    /// closes between USE and the query, and this makes the moment last. SQL Server is expected to
    /// raise an error instead. Nobody is known to have tried it.
    pub catalogs_are_empty: bool,
    /// OFFLINE works on a primary with a damaged database or a failed component. Otherwise it
    /// neither returns nor changes the role until the instance is cured. Nobody is known to have
    /// tried it.
    pub sick_primary_goes_offline: bool,
    /// STATE = STOPPED works on a secondary that is connected to a sick or hung primary: the
    /// documentation gives the partner no part in it. Otherwise it waits until that primary is
    /// cured or gone. Nobody is known to have tried it.
    pub endpoint_stops_beside_sick_primary: bool,
    /// Synchronized secondaries keep `is_failover_ready` when the primary's database is damaged.
    /// The automatic failover that the documentation describes ("Availability group database level
    /// health detection failover option") needs that. Otherwise they lose it. Nobody has reported
    /// it for a group of type EXTERNAL.
    pub damage_leaves_secondaries_ready: bool,
    /// While the primary's database is damaged, its copies on the secondaries show NOT
    /// SYNCHRONIZING. Otherwise they show what they did before. The documentation does not say
    /// which is right.
    pub damage_shows_on_secondaries: bool,
    /// A changed SESSION_TIMEOUT holds for open connections: the documentation names no further
    /// step. Otherwise it holds only for new ones. Nobody is known to have measured it.
    pub session_timeout_changes_at_once: bool,
    /// FAILOVER, OFFLINE and DROP need CONTROL on the group, which the agent and Microsoft's guide
    /// for Linux grant. Otherwise ALTER ANY AVAILABILITY GROUP is enough, as their pages say, and
    /// as formats 1 and 2 of Quorate need.
    pub roles_need_control: bool,
    /// An encrypted database is seeded to a replica whose certificate was made FROM BINARY.
    /// Otherwise that works only with one FROM FILE, which the documentation describes. Nobody is
    /// known to have tried it on Linux.
    pub seeds_encrypted: bool,
    /// VIEW ANY DEFINITION is enough to encrypt a backup. Otherwise that fails with 15151 without
    /// VIEW DEFINITION on the certificate itself, which the documentation names ("Backup
    /// encryption").
    pub any_definition_encrypts_backups: bool,
    /// RESTORE HEADERONLY of an encrypted backup fails with 33111 without its certificate.
    /// Otherwise it shows the thumbprint. Which is right is not verified.
    pub header_needs_certificate: bool,
    /// A copy that was restored from backups joins a group of type EXTERNAL whose database was
    /// recovered from the same backups. Seen (W): rubrikinc/rubrik-scripts-for-powershell. Otherwise
    /// that fails with 1478 until the copy has a log backup of the recovered database, as the
    /// documentation prescribes. Nobody is known to have tried it on Linux.
    pub restored_copies_join: bool,
    /// A restored copy joins although no log backup was applied to it. Otherwise that fails with
    /// 1408: the documentation asks for one ("Prepare a secondary database").
    pub copies_join_without_log: bool,
    /// ADD DATABASE accepts a database that was just restored, as the same scripts of Rubrik need.
    /// Otherwise it fails with 1475 until its next backup, which the text of that error asks for.
    pub adds_restored_databases: bool,
    /// A database that was just restored has a `last_log_backup_lsn`. Otherwise that is NULL until
    /// its next backup. The documentation does not say which is right.
    pub shows_restored_log_chain: bool,
    /// An interrupted restore of a log can simply be repeated, as the text of 4319 says. Otherwise
    /// it needs WITH RESTART, which trimble-oss/sql-log-shipping-service sends after that error.
    pub repeats_without_restart: bool,
    /// WITH FILE reaches every backup set of an S3 object. Otherwise all but the first fail with
    /// 3287. Nobody is known to have tried it.
    pub s3_reads_later_sets: bool,
    /// An S3 URL names its key as it is. Otherwise escapes such as `%24` are decoded, and `$`,
    /// other signs of URLs and letters beyond ASCII need one. Nobody is known to have tried it.
    pub s3_urls_are_literal: bool,
    /// A restore of a compressed backup from a URL fails with 3284 without `BLOCKSIZE = 65536`. That
    /// happens now and then (SQL Server docs, "Backup to URL best practices and troubleshooting").
    pub filemarks_are_unaligned: bool,
    /// A backup WITH CHECKSUM finds a damaged page (3043). With CONTINUE_AFTER_ERROR it is written,
    /// and marked as damaged (SQL Server docs, "Possible media errors during backup and restore").
    pub pages_are_damaged: bool,
    /// `sp_control_dbmasterkey_password` works on a secondary. Otherwise it fails as a write does
    /// (3906). Nobody is known to have tried it on Linux.
    pub secondaries_take_key_passwords: bool,
    /// A version before 2025 accepts a password hash of 2025. Otherwise it fails with 15021.
    /// Nobody is known to have tried it.
    pub older_versions_take_new_hashes: bool,
    /// A listener on 0.0.0.0 routes readers, by whichever address they came. A test in
    /// MaterializeInc/tiberius demands that of a group of type NONE. Otherwise nobody is routed,
    /// because no client comes by the address of a listener.
    pub routes_on_any_address: bool,
    /// A primary whose routing list leads to itself serves the reader. Otherwise it sends the
    /// reader to its own URL, where a listener on 0.0.0.0 routes it again. Nobody is known to have
    /// tried it.
    pub primary_keeps_readers: bool,
    /// Time until Agent follows a change of a job. It schedules from a cache, and `sp_update_job`
    /// only notifies it (the source of that procedure). Nobody is known to have measured it.
    pub agent_obeys_after: Duration,
    /// Agent logs in again after its own session was killed. Otherwise it ends until the instance
    /// restarts. Nobody is known to have tried it on Linux.
    pub agent_survives_kill: bool,
    /// Agent goes on after a logon trigger has refused it (17892). Otherwise it ends until the
    /// instance restarts. Seen on Windows, of a refusal at its start: Shaun J. Stuart, "Logon
    /// triggers can stop SQL Agent from starting".
    pub agent_survives_refusal: bool,
    /// Agent logs in as `NT AUTHORITY\SYSTEM`. Otherwise as `NT AUTHORITY\NETWORK SERVICE`.
    /// Containers have both logins, and a job history showed the second one.
    pub agent_is_system: bool,
    /// A basic group accepts a commit quorum above 0. Otherwise the edition refuses it. Seen (N),
    /// evariops; that the error is 41199 is a guess.
    pub basic_groups_take_commit_quorum: bool,
    /// `sys.fn_dblog` returns what is left if its first LSN was truncated. Otherwise it fails with
    /// 9005, as the text of that error suggests, and as scripts that read logs expect.
    pub reads_from_truncated_log: bool,
    /// Every FAILOVER fails with 41142. No engine is known to do so: it shows that a test can fail.
    pub refuses_failover: bool,
    /// The first INSERT after each promotion is acknowledged and not stored. No engine is known to
    /// do so: it shows that a test can fail.
    pub loses_a_commit: bool,
}

const DEFAULTS: Switches = Switches {
    failover: FailoverEngine::Local,
    commit_ending: CommitEnding::WarningAlone,
    follows_lower_numbers: true,
    returns_by_itself: None,
    restarts_as_primary: false,
    restarted_replica_shows_log_end: false,
    configuration_only_accepts_offline: true,
    deny_cuts_connections: false,
    checks_outbound: false,
    told_replicas_call: true,
    connects_after: (Duration::from_secs(5), Duration::from_secs(10)),
    cling: false,
    commit_quorum_beside_configuration_only: false,
    joins_resolving: false,
    role_delay: Duration::from_millis(300),
    failover_takes: (Duration::from_secs(1), Duration::from_secs(3)),
    shows_pending_failover: true,
    recovers_in: Duration::from_millis(300),
    offline_secondary_fails_over: false,
    failover_needs_endpoint: false,
    lone_replica_fails_over: false,
    set_role_after_offline: Duration::from_secs(3),
    set_role_needs_primary: false,
    stuck_41104: Some(Duration::from_secs(10)),
    yields_to_higher_numbers: false,
    log_held_for_absent_replicas: true,
    old_copies_block_seeding: true,
    idle_stays_synchronizing: false,
    catches_up_in: Duration::ZERO,
    returns_idle: false,
    set_role_needs_connection: true,
    shutdown_is_silent: true,
    join_after_drop_fails: true,
    cluster_states_are_empty: false,
    server_name_length: 24,
    looks_take: (Duration::ZERO, Duration::ZERO),
    role_statements_take: (Duration::ZERO, Duration::ZERO),
    upgrade_takes: (Duration::from_secs(10), Duration::from_secs(120)),
    backups_take: (Duration::ZERO, Duration::ZERO),
    log_backups_take: (Duration::ZERO, Duration::ZERO),
    restores_take: (Duration::ZERO, Duration::ZERO),
    seeding_takes: Duration::ZERO,
    disk_rate: None,
    link_rate: None,
    distributed_link_rate: None,
    redo_rate: None,
    undo_rate: None,
    backup_percent_covers_log: false,
    shutdown_takes: Duration::ZERO,
    conversion_takes: Duration::from_secs(2),
    view_compilation_takes: Duration::ZERO,
    recovery_shows_on_secondaries: true,
    clock_ahead: 0,
    zone_ahead: 0,
    differential_base_survives: true,
    backs_up_unacknowledged: true,
    failover_forks: false,
    log_backup_breaks_seeding: false,
    backup_delays_offline: false,
    second_backup_waits: false,
    idle_log_stands_still: false,
    commits_by_itself: Some(Duration::from_secs(5)),
    url_needs_sysadmin: false,
    keys_are_alphanumeric: false,
    missing_credential_is_86: false,
    azure_errors_are_3201: false,
    restores_without_lease: false,
    object_holds: None,
    too_large_is_3236: false,
    upgrade_fails: false,
    upgrade_is_not_ready: false,
    prints_version: true,
    older_builds_start: true,
    free_bytes: 16 << 30,
    free_log_bytes: 16 << 30,
    max_log_bytes: 2 << 40,
    log_weight: 1,
    container_bytes: 0,
    grown_log_bytes: 0,
    shows_windows_features: false,
    collation_change_takes: Duration::from_secs(10),
    older_builds_suspend: true,
    older_builds_refused: true,
    leaving_cancels: false,
    alter_trigger_enables: true,
    logon_triggers_fire_for_pools: false,
    outside_groups_primary_is_null: false,
    forwarder_is_primary_replica: true,
    forced_side_suspends: true,
    forced_side_needs_session_key: true,
    forwarder_ahead_is_stuck: true,
    secondaries_of_forwarders_leave: true,
    side_keeps_its_role: true,
    quorum_of_a_link_holds: true,
    links_show_their_own_side: false,
    catalogs_are_empty: false,
    asynchronous_side_fails_over: true,
    disconnected_forwarder_shows_lsn: false,
    dropped_copies_join_links: false,
    dropped_links_return: false,
    drop_reaches_other_side: false,
    sick_primary_goes_offline: false,
    endpoint_stops_beside_sick_primary: false,
    damage_leaves_secondaries_ready: true,
    damage_shows_on_secondaries: true,
    session_timeout_changes_at_once: true,
    roles_need_control: false,
    seeds_encrypted: false,
    any_definition_encrypts_backups: false,
    header_needs_certificate: true,
    restored_copies_join: true,
    copies_join_without_log: false,
    adds_restored_databases: true,
    shows_restored_log_chain: false,
    repeats_without_restart: false,
    s3_reads_later_sets: false,
    s3_urls_are_literal: false,
    filemarks_are_unaligned: false,
    pages_are_damaged: false,
    secondaries_take_key_passwords: false,
    older_versions_take_new_hashes: false,
    routes_on_any_address: false,
    primary_keeps_readers: false,
    agent_obeys_after: Duration::from_secs(5),
    agent_survives_kill: false,
    agent_survives_refusal: false,
    agent_is_system: false,
    basic_groups_take_commit_quorum: false,
    reads_from_truncated_log: false,
    refuses_failover: false,
    loses_a_commit: false,
};

impl Default for Switches {
    fn default() -> Self {
        DEFAULTS
    }
}

macro_rules! two_way {
    ($($name:ident)*) => {
        impl Switches {
            /// The switches that are on or off, with their names.
            pub fn two_way(&mut self) -> Vec<(&'static str, &mut bool)> {
                vec![$((stringify!($name), &mut self.$name)),*]
            }
        }
    };
}

two_way! {
    follows_lower_numbers restarts_as_primary restarted_replica_shows_log_end
    configuration_only_accepts_offline deny_cuts_connections checks_outbound told_replicas_call
    cling commit_quorum_beside_configuration_only joins_resolving shows_pending_failover
    offline_secondary_fails_over failover_needs_endpoint set_role_needs_primary
    lone_replica_fails_over yields_to_higher_numbers log_held_for_absent_replicas
    old_copies_block_seeding
    idle_stays_synchronizing returns_idle set_role_needs_connection shutdown_is_silent
    join_after_drop_fails cluster_states_are_empty backup_percent_covers_log
    recovery_shows_on_secondaries differential_base_survives backs_up_unacknowledged failover_forks
    log_backup_breaks_seeding backup_delays_offline second_backup_waits idle_log_stands_still
    url_needs_sysadmin keys_are_alphanumeric missing_credential_is_86 azure_errors_are_3201
    restores_without_lease too_large_is_3236 upgrade_fails upgrade_is_not_ready prints_version
    older_builds_start shows_windows_features older_builds_suspend older_builds_refused
    leaving_cancels alter_trigger_enables logon_triggers_fire_for_pools
    outside_groups_primary_is_null forwarder_is_primary_replica forced_side_suspends
    forced_side_needs_session_key forwarder_ahead_is_stuck secondaries_of_forwarders_leave
    side_keeps_its_role quorum_of_a_link_holds asynchronous_side_fails_over
    disconnected_forwarder_shows_lsn dropped_copies_join_links dropped_links_return
    drop_reaches_other_side links_show_their_own_side catalogs_are_empty sick_primary_goes_offline
    endpoint_stops_beside_sick_primary damage_leaves_secondaries_ready damage_shows_on_secondaries
    session_timeout_changes_at_once roles_need_control seeds_encrypted
    any_definition_encrypts_backups header_needs_certificate restored_copies_join
    copies_join_without_log adds_restored_databases shows_restored_log_chain repeats_without_restart
    s3_reads_later_sets s3_urls_are_literal filemarks_are_unaligned pages_are_damaged
    secondaries_take_key_passwords older_versions_take_new_hashes routes_on_any_address
    primary_keeps_readers agent_survives_kill agent_survives_refusal agent_is_system
    basic_groups_take_commit_quorum reads_from_truncated_log refuses_failover loses_a_commit
}
