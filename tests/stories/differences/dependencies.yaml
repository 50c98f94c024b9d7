# What Quorate needs of SQL Server. The table in docs/reference/engine.md is generated from this list.
- needs: show `sequence_number` in `sys.availability_groups`
  otherwise: No election ends, and no group serves.
  question: Do all copies of the configuration show the same sequence number at rest
  cases:
    sys.availability_groups.sequence_number is NULL: {stops: Failovers, says: "1 of 3 voters joined"}
- needs: show the group in `sys.availability_groups`, and `role` and `connected_state` of each replica
  otherwise: No group serves if they are always hidden. A primary that hides them for a while is replaced.
  question: Does every replica show its role
  cases:
    sys.dm_hadr_availability_replica_states.role is NULL: {stops: Failovers, says: "refused to promote"}
    sys.dm_hadr_availability_replica_states.role has an unknown value: {stops: Failovers, says: "refused to promote"}
    a row of sys.dm_hadr_availability_replica_states comes late on the primary: {stops: Update}
    a row of sys.availability_groups is missing on the primary: {stops: ChangeOfRegion}
    sys.dm_hadr_availability_replica_states.connected_state is NULL: {stops: Failovers, says: "1 of 3 voters joined"}
    sys.dm_hadr_availability_replica_states.connected_state has an unknown value: {stops: Failovers, says: "1 of 3 voters joined"}
- needs: show the members' modes and addresses and the commit quorum, and change them when it is told to
  otherwise: The group is not Ready, or a change of region is given up.
  question: Does every replica show the modes
  cases:
    sys.availability_replicas.availability_mode is NULL: {stops: Failovers, says: "availability mode"}
    sys.availability_replicas.availability_mode has an unknown value: {stops: Failovers, says: "availability mode"}
    sys.availability_groups.required_synchronized_secondaries_to_commit is NULL: {stops: Failovers, says: "shows no effect"}
    sys.availability_replicas.seeding_mode is NULL: {stops: Rebuild, says: "shows no effect"}
    sys.availability_replicas.seeding_mode has an unknown value: {stops: Restore, says: "shows no effect"}
    sys.availability_replicas.endpoint_url is NULL: {stops: ChangeOfRegion, says: "shows no effect"}
    MODIFY of a distributed AG is slow: {stops: ChangeOfRegion, says: "waiting for synchronous commit"}
    MODIFY REPLICA is slow: {stops: Rebuild, says: "shows no effect"}
- needs: show `synchronization_state` and `is_suspended` of each database
  otherwise: The group is not Ready, and updates and upgrades wait.
  question: Does every copy show whether
  cases:
    sys.dm_hadr_database_replica_states.synchronization_state is NULL: {stops: Failovers, says: "still missing databases"}
    sys.dm_hadr_database_replica_states.synchronization_state has an unknown value: {stops: Failovers, says: "not synchronized yet"}
    sys.dm_hadr_database_replica_states.synchronization_state changes only with the next write: {stops: Update, says: "not synchronized yet"}
    sys.dm_hadr_database_replica_states.is_suspended is NULL: {stops: ForcedFailover, says: "not synchronized yet"}
- needs: complete CREATE, JOIN and GRANT before they return, and accept GRANT on a secondary
  otherwise: A new group or replica does not come up.
  question: Does a seeding that was refused begin again
  cases:
    CREATE AVAILABILITY GROUP is slow: {stops: Failovers, says: "creating the availability group fails"}
    JOIN is slow: {stops: Restore, says: "joining the availability group fails"}
    GRANT CREATE ANY DATABASE is slow: {stops: Failovers, says: "Request Denied"}
    GRANT CREATE ANY DATABASE is refused on a secondary: {stops: Failovers, says: "Request Denied"}
- needs: take a primary OFFLINE within 60 s
  otherwise: A switchover is given up, and the primary stays.
  question: Is a primary with a long transaction OFFLINE
  cases:
    OFFLINE is slow: {stops: Failovers, says: "the switchover was not possible"}
- needs: promote a secondary at the first FAILOVER, also with a stopped endpoint
  otherwise: A failover takes up to a minute longer. A `Failover` may fail, and has to be made again.
  question: Is a secondary promoted by FAILOVER while its mirroring endpoint
  cases:
    FAILOVER has no effect at first: {stops: Failovers, says: "the switchover was not possible"}
    FORCE_FAILOVER_ALLOW_DATA_LOSS has no effect at first: {stops: ForcedFailover}
    switch failover_needs_endpoint is flipped: {stops: ForcedFailover}
    the promotion of a distributed AG is slow: {stops: ChangeOfRegion, says: "takeover is unconfirmed"}
    FAILOVER is refused once: {stops: Failovers, says: "the switchover was not possible"}
- needs: connect a secondary within 45 s after `SET (ROLE = SECONDARY)`
  otherwise: Quorate starts that over, and a failover takes minutes.
  question: Does a secondary follow a new primary after SET
  cases:
    SET (ROLE = SECONDARY) is slow: {stops: Failovers}
- needs: show a running seeding in `sys.dm_hadr_automatic_seeding` of its receiver
  otherwise: After an interrupted seeding, a person has to drop the partial copy.
  question: Does a seeding whose receiver restarts
  cases:
    sys.dm_hadr_automatic_seeding.current_state is NULL: {stops: Rebuild, says: "are not in the group"}
    sys.dm_hadr_automatic_seeding.current_state has an unknown value: {stops: Rebuild, says: "is being seeded"}
    a row of sys.dm_hadr_automatic_seeding is missing on the others: {stops: Rebuild, says: "is being seeded"}
    a row of sys.availability_databases_cluster is missing on the primary: {stops: Rebuild, says: "are not in the group"}
    a row of sys.availability_databases_cluster is missing on the others: {stops: Rebuild, says: "are not in the group"}
    a row of sys.availability_replicas is missing on the others: {stops: Rebuild, says: "are not in the group"}
- needs: back up to a URL without `sysadmin`
  otherwise: No backup is taken, and the group is not Recoverable.
  question: Are the rights of Quorate's login enough
  cases:
    switch url_needs_sysadmin is flipped: {stops: Restore, says: "StoreRefused"}
- needs: accept a key for S3 that has `/` or `+`
  otherwise: Backups and restores fail until the store has another key.
  question: Is a key with / or + accepted
  cases:
    switch keys_are_alphanumeric is flipped: {stops: Restore, says: "Access is denied"}
- needs: take a database or a copy out of its group when it is told to, also on a stage
  otherwise: "A rehearsal does not end, and production is not touched. With `transport: LogBackups`, no secondary lends its copy."
  question: Can a secondary of the following side take its copy out
  cases:
    REMOVE DATABASE is slow: {stops: UpgradeByBackups, says: "dropping the restored copy"}
    SET HADR OFF is slow: {stops: Upgrade, says: "from the group fails"}
    switch secondaries_of_forwarders_leave is flipped: {stops: Upgrade, says: "from the group fails"}
- needs: show the last commit of a database, and how much log the other side of a distributed AG has
  otherwise: No upgrade begins. A change of region is given up, and may stop writes for a minute before that.
  question: Do both sides of a distributed AG show their last commit
  cases:
    sys.dm_hadr_database_replica_states.last_commit_lsn is NULL: {stops: UpgradeByBackups, says: "does not show the last commit"}
    sys.dm_hadr_database_replica_states.last_hardened_lsn is NULL: {stops: Upgrade, says: "does not show how much"}
- needs: seed an encrypted database
  otherwise: A new replica gets no copy of a database with TDE, and the group is not Ready.
  question: Is an encrypted database seeded
  switch: seeds_encrypted
- needs: route readers through a listener on `0.0.0.0`
  otherwise: "`spec.readOnlyRouting` has no effect, and condition `ReadOnlyRouting` says so."
  question: Does a listener on 0.0.0.0 route readers
  switch: routes_on_any_address
- needs: show the end of a forwarder's log while no side leads
  otherwise: A change of region that a restart interrupts needs a forced failover.
  question: Does a forwarder, restarted while no side leads
  switch: disconnected_forwarder_shows_lsn
- needs: accept a commit quorum beside a configuration-only replica
  otherwise: Such a group keeps a commit quorum of 0, and its status reports the refusal.
  question: Does a group with a configuration-only replica accept
  switch: commit_quorum_beside_configuration_only
- needs: let a copy join a new distributed AG after the old one was dropped
  otherwise: After a long cut, a follower waits for ten minutes and then restores its copies again.
  question: Does a copy whose distributed group was dropped
  switch: dropped_copies_join_links
- needs: read a later backup set of a file in S3
  otherwise: An import of a file with several backups names the file, and stops.
  question: Does WITH FILE reach the second backup set
  switch: s3_reads_later_sets
