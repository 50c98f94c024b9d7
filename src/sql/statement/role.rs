//! Batches that change a role, and those that store the epoch or decide who may connect.
//!
//! Each runs outside any transaction, under one session lock, so that the conditions and effects of
//! two batches never mix. A batch ends at its first error and returns the number of that error.

use super::{
    Batch, Context, FAILOVER_PROGRAM, RunAs,
    name::{self, ENDPOINT, TURN},
};
use crate::{
    decide::Election,
    model::{
        GroupName, ReplicaName, Role, SequenceNumber,
        name::{bracket, literal},
    },
    sql::error::guard,
};
use std::collections::BTreeSet;

/// Seconds that a statement may take to change a role, as many as Microsoft's agent for Pacemaker
/// allows. If the client disconnects earlier, SQL Server cancels the statement (41149).
const ROLE_CHANGE_TIMEOUT_SECONDS: u64 = 60;

/// Seconds that a change of the endpoint may take. It may wait until the endpoint's connections
/// have ended, which takes the session timeout (10 s).
const ENDPOINT_CHANGE_TIMEOUT_SECONDS: u64 = 15;

/// The start time of the SQL Server process, which tells it from the process before it.
const PROCESS: &str = "DECLARE @process bigint = (SELECT i.sqlserver_start_time_ms_ticks FROM \
                       sys.dm_os_sys_info AS i);";

/// Drops the links that an instance lists, before it drops their member group. A replica that is
/// not primary was observed to refuse that (15151), and to lose the names with the member.
pub(super) fn drop_links(member: &GroupName) -> String {
    format!(
        "\
DECLARE @links nvarchar(max) = (
    SELECT STRING_AGG(CAST(N'BEGIN TRY DROP AVAILABILITY GROUP ' + QUOTENAME(o.name) + N'; END TRY BEGIN CATCH END CATCH;' AS nvarchar(max)), N' ')
    FROM sys.availability_groups AS o WHERE o.is_distributed = 1
        AND EXISTS (SELECT 1 FROM sys.availability_replicas AS r WHERE r.group_id = o.group_id AND r.replica_server_name = {}));
IF @links IS NOT NULL EXEC (@links);",
        member.literal()
    )
}

/// Stores the epoch, unless a newer one is stored.
pub(super) fn store(epoch: u64, context: &Context<'_>) -> Batch {
    locked(RunAs::Act, &[store_epoch(&context.group.name, epoch)])
}

/// Stores the epoch, unless a newer one is stored, and stops the endpoint. Refused while the
/// replica is connected to a primary, unless `although_connected` is set.
///
/// All connections of the endpoint end, whichever side opened them, and the role stays as it is
/// (35204, 9691 in `sys.messages`; nocentino/sql-on-k8s-operator stops endpoints daily).
pub(super) fn stop_endpoint(epoch: u64, although_connected: bool, context: &Context<'_>) -> Batch {
    let group = &context.group.name;
    let connected = format!("rs.role = {} AND rs.connected_state = 1", Role::Secondary.number());
    let guard = refuse_if(
        &is_here(group, &connected),
        guard::STILL_CONNECTED,
        "still connected to a primary",
    );
    let mut lines: Vec<_> = (!although_connected).then_some(guard).into_iter().collect();
    lines.extend([store_epoch(group, epoch), endpoint_state("STOPPED")]);
    locked(RunAs::Act, &lines).within(ENDPOINT_CHANGE_TIMEOUT_SECONDS)
}

/// Stores the epoch, unless a newer one is stored, and sends OFFLINE. The statement returns before
/// the role is RESOLVING. A primary under load first rolls its sessions back.
pub(super) fn offline(epoch: u64, context: &Context<'_>) -> Batch {
    let group = &context.group.name;
    let lines = [store_epoch(group, epoch), take_offline(group)];
    locked(RunAs::Act, &lines).within(ROLE_CHANGE_TIMEOUT_SECONDS)
}

/// Sends OFFLINE, and notes the process if the replica is a secondary. No case is known in which a
/// secondary was promoted after OFFLINE before its instance had restarted.
fn take_offline(group: &GroupName) -> String {
    let secondary = format!("rs.role = {}", Role::Secondary.number());
    format!(
        "IF {}\n    {}\nALTER AVAILABILITY GROUP {} OFFLINE;",
        is_here(group, &secondary),
        note(group, "offline = @process"),
        group.quoted()
    )
}

/// Stores the epoch, unless a newer one is stored, sends GRANT or DENY for every partner, and
/// starts the endpoint.
pub(super) fn start_endpoint(
    replica: &ReplicaName,
    epoch: u64,
    deny: &BTreeSet<ReplicaName>,
    context: &Context<'_>,
) -> Batch {
    let mut lines = vec![store_epoch(&context.group.name, epoch)];
    lines.extend(admission(replica, deny, context));
    lines.push(endpoint_state("STARTED"));
    locked(RunAs::Act, &lines).within(ENDPOINT_CHANGE_TIMEOUT_SECONDS)
}

/// Stores the epoch, unless a newer one is stored, and sends SET (ROLE = SECONDARY). The statement
/// names no primary: the replica follows the first one that connects to it.
pub(super) fn follow(epoch: u64, context: &Context<'_>) -> Batch {
    let group = &context.group.name;
    let lines = [
        store_epoch(group, epoch),
        format!("ALTER AVAILABILITY GROUP {} SET (ROLE = SECONDARY);", group.quoted()),
        note(group, &format!("follows = {epoch}, promoted = NULL")),
    ];
    locked(RunAs::Act, &lines).within(ROLE_CHANGE_TIMEOUT_SECONDS)
}

/// The same statement before there is a primary, as the first version of Microsoft's agent for
/// Pacemaker sends it to every replica that it starts. It is not noted, because it may have no
/// effect.
pub(super) fn follow_early(epoch: u64, context: &Context<'_>) -> Batch {
    let group = &context.group.name;
    let waits = is_here(
        group,
        &format!("rs.role = {} AND rs.connected_state = 0", Role::Secondary.number()),
    );
    let set_role = format!(
        "IF {waits}\n    ALTER AVAILABILITY GROUP {} SET (ROLE = SECONDARY);",
        group.quoted()
    );
    locked(RunAs::Act, &[store_epoch(group, epoch), set_role]).within(ROLE_CHANGE_TIMEOUT_SECONDS)
}

/// Checks epoch, role and connection, then sends OFFLINE and DROP AVAILABILITY GROUP. The replica
/// loses its copy of the configuration and keeps its databases.
pub(super) fn leave(epoch: u64, primary: &ReplicaName, context: &Context<'_>) -> Batch {
    let group = &context.group.name;
    let serves = format!("rs.role = {}", Role::Primary.number());
    let lines = [
        epoch_not_newer(group, epoch),
        refuse_if(&is_here(group, &serves), guard::CHANGED, "it is primary"),
        not_connected_to(group, primary),
        drop_links(group),
        format!("ALTER AVAILABILITY GROUP {} OFFLINE;", group.quoted()),
        format!("DROP AVAILABILITY GROUP {};", group.quoted()),
    ];
    locked(RunAs::Act, &lines).within(ROLE_CHANGE_TIMEOUT_SECONDS)
}

/// Checks epoch, role and sequence number, then sends FAILOVER. With `force`, it sends the form
/// that discards what only other replicas have. The statement returns before the role changes.
/// [`crate::decide::Step::Failover`] explains the rest.
pub(super) fn failover(
    replica: &ReplicaName,
    epoch: u64,
    number: SequenceNumber,
    force: bool,
    start_endpoint_without: Option<&BTreeSet<ReplicaName>>,
    context: &Context<'_>,
) -> Batch {
    let verb = if force { "FORCE_FAILOVER_ALLOW_DATA_LOSS" } else { "FAILOVER" };
    let group = &context.group.name;
    let name = group.literal();
    let primary = Role::Primary.number();
    let mut lines = vec![
        refuse_unless(
            &format!(
                "EXISTS (SELECT 1 FROM master.dbo.quorate AS q WHERE q.name = {name} AND q.epoch \
                 = {epoch})"
            ),
            guard::NEWER_EPOCH,
            &format!("the epoch stored here is not {epoch}"),
        ),
        refuse_unless(
            &is_here(group, &format!("rs.role <> {primary} AND g.sequence_number = {}", number.0)),
            guard::CHANGED,
            &format!("the role or the sequence number {number} changed"),
        ),
    ];
    if let Some(deny) = start_endpoint_without {
        lines.extend(admission(replica, deny, context));
        lines.push(endpoint_state("STARTED"));
    }
    lines.extend([
        "EXEC sp_set_session_context @key = N'external_cluster', @value = N'yes';".to_string(),
        format!("ALTER AVAILABILITY GROUP {} {verb};", group.quoted()),
        note(group, "promoted = @process"),
    ]);
    Batch {
        program: FAILOVER_PROGRAM,
        ..locked(RunAs::Act, &lines).within(ROLE_CHANGE_TIMEOUT_SECONDS)
    }
}

/// Stores the epoch and the settled election, unless a newer epoch is stored. A batch that arrives
/// late leaves a newer record of the same epoch in place.
pub(super) fn store_settled(record: &Election, context: &Context<'_>) -> Batch {
    let group = &context.group.name;
    let json = literal(&serde_json::to_string(record).unwrap_or_default());
    let name = group.literal();
    let epoch = record.epoch;
    let stored = |field: &str| {
        format!(
            "CASE WHEN ISJSON(settled) = 1 THEN TRY_CAST(JSON_VALUE(settled, '$.{field}') AS bigint) END"
        )
    };
    let store = format!(
        "UPDATE master.dbo.quorate SET settled = {json} WHERE name = {name} AND epoch = {epoch}\n    \
         AND (ISNULL({}, 0) <> {epoch}\n    OR ISNULL({}, 0) NOT BETWEEN {} AND {});",
        stored("epoch"),
        stored("serial"),
        record.serial.saturating_add(1),
        Election::MAX_SERIAL
    );
    locked(RunAs::Act, &[store_epoch(group, epoch), store])
}

/// Checks the epoch, sends OFFLINE if requested, then stops and starts the endpoint. The pause in
/// between is necessary, as nocentino/sql-on-k8s-operator found out.
pub(super) fn restart_endpoint(epoch: u64, offline: bool, context: &Context<'_>) -> Batch {
    let group = &context.group.name;
    let mut lines = vec![epoch_not_newer(group, epoch)];
    lines.extend(offline.then(|| take_offline(group)));
    lines.extend([
        endpoint_state("STOPPED"),
        "WAITFOR DELAY '00:00:03';".to_string(),
        endpoint_state("STARTED"),
    ]);
    locked(RunAs::Act, &lines).within(ROLE_CHANGE_TIMEOUT_SECONDS)
}

/// Stores this epoch, or refuses if a newer one is stored. A single statement does both, so that
/// two batches cannot both succeed.
pub(super) fn store_epoch(group: &GroupName, epoch: u64) -> String {
    let name = group.literal();
    format!(
        "UPDATE master.dbo.quorate SET epoch = {epoch} WHERE name = {name} AND epoch <= {epoch};\n\
         IF @@ROWCOUNT = 0\n\
         BEGIN\n\
         \x20   IF EXISTS (SELECT 1 FROM master.dbo.quorate AS q WHERE q.name = {name})\n\
         \x20   BEGIN\n\
         \x20       THROW {}, N'an epoch newer than {epoch} is stored here', 1;\n\
         \x20   END;\n\
         \x20   INSERT INTO master.dbo.quorate (name, epoch) VALUES ({name}, {epoch});\n\
         END;",
        guard::NEWER_EPOCH
    )
}

/// Sets columns that format 1 lacks. SQL Server compiles a batch as a whole, and would refuse it
/// for an unknown column even behind an IF (error 207), unless the statement is in a batch of its
/// own.
pub(super) fn note(group: &GroupName, columns: &str) -> String {
    let update = format!(
        "{PROCESS} UPDATE master.dbo.quorate SET {columns} WHERE name = {};",
        group.literal()
    );
    format!("IF {} EXEC ({});", has_column("offline"), literal(&update))
}

/// A condition: the operator's table has this column.
pub(in crate::sql) fn has_column(column: &str) -> String {
    format!(
        "EXISTS (SELECT 1 FROM master.sys.columns AS c WHERE c.object_id = \
         OBJECT_ID(N'master.dbo.quorate') AND c.name = {})",
        literal(column)
    )
}

/// Refuses if a newer epoch is stored, and stores nothing.
pub(super) fn epoch_not_newer(group: &GroupName, epoch: u64) -> String {
    let name = group.literal();
    refuse_if(
        &format!(
            "EXISTS (SELECT 1 FROM master.dbo.quorate AS q WHERE q.name = {name} AND q.epoch > \
             {epoch})"
        ),
        guard::NEWER_EPOCH,
        &format!("an epoch newer than {epoch} is stored here"),
    )
}

/// A condition on the group's row `g` and the state `rs` of the local replica.
pub(super) fn is_here(group: &GroupName, condition: &str) -> String {
    format!(
        "EXISTS (SELECT 1 FROM sys.availability_groups AS g JOIN \
         sys.dm_hadr_availability_replica_states AS rs ON rs.group_id = g.group_id AND \
         rs.is_local = 1 WHERE g.name = {} AND {condition})",
        group.literal()
    )
}

/// Refuses while the replica is connected to this primary. A secondary that does not report to whom
/// it is connected counts as connected to it.
fn not_connected_to(group: &GroupName, primary: &ReplicaName) -> String {
    let secondary = Role::Secondary.number();
    refuse_if(
        &format!(
            "EXISTS (SELECT 1 FROM sys.availability_groups AS g JOIN \
             sys.dm_hadr_availability_replica_states AS rs ON rs.group_id = g.group_id AND \
             rs.is_local = 1 LEFT JOIN sys.dm_hadr_availability_group_states AS gs ON gs.group_id \
             = g.group_id WHERE g.name = {} AND rs.role = {secondary} AND rs.connected_state = 1 \
             AND (gs.primary_replica IS NULL OR gs.primary_replica = {}))",
            group.literal(),
            primary.literal()
        ),
        guard::STILL_CONNECTED,
        "still connected to the primary",
    )
}

/// GRANT or DENY for every partner that is set up on this instance. SQL Server checks these rights
/// when a connection is made, not later. It is not documented whether it also checks them for
/// connections that this instance opens itself. Therefore a partner that may be a hidden primary
/// loses its certificate, too, until it is imported again.
fn admission(
    replica: &ReplicaName,
    deny: &BTreeSet<ReplicaName>,
    context: &Context<'_>,
) -> Vec<String> {
    let partners = context.partners.iter().filter(|partner| *partner != replica);
    let line = |partner: &ReplicaName| {
        let verb = if deny.contains(partner) { "DENY" } else { "GRANT" };
        let login = name::partner(partner);
        let quoted = bracket(&login);
        let text = literal(&login);
        format!(
            "IF SUSER_ID({text}) IS NOT NULL {verb} CONNECT ON ENDPOINT::{} TO {quoted};",
            bracket(ENDPOINT)
        )
    };
    partners
        .map(line)
        .chain(deny.iter().map(|partner| drop_certificate(&name::partner(partner))))
        .collect()
}

/// Without its certificate, a partner cannot authenticate, whichever side opens the connection.
pub(super) fn drop_certificate(name: &str) -> String {
    let quoted = bracket(name);
    let text = literal(name);
    format!(
        "IF EXISTS (SELECT 1 FROM sys.certificates AS c WHERE c.name = {text}) DROP CERTIFICATE \
         {quoted};"
    )
}

pub(super) fn endpoint_state(state: &str) -> String {
    format!("ALTER ENDPOINT {} STATE = {state};", bracket(ENDPOINT))
}

pub(super) fn refuse_if(condition: &str, number: i32, message: &str) -> String {
    format!("IF {condition}\nBEGIN\n    THROW {number}, {}, 1;\nEND;", literal(message))
}

pub(super) fn refuse_unless(condition: &str, number: i32, message: &str) -> String {
    refuse_if(&format!("NOT {condition}"), number, message)
}

pub(super) fn indented(lines: &[String]) -> String {
    lines
        .iter()
        .flat_map(|line| line.lines())
        .map(|line| format!("    {line}"))
        .collect::<Vec<_>>()
        .join("\n")
}

/// Runs these lines under a lock that only one batch of the operator can hold on an instance. An
/// error is returned with its own number. Format 1 has no role for the lock.
pub(super) fn locked(login: RunAs, lines: &[String]) -> Batch {
    let text = format!(
        "\
SET NOCOUNT ON;
SET XACT_ABORT ON;
DECLARE @turn int, @turn_of sysname = CASE WHEN DATABASE_PRINCIPAL_ID(N'{TURN}') IS NULL THEN N'public' ELSE N'{TURN}' END;
BEGIN TRY
    EXEC @turn = sp_getapplock @Resource = N'quorate', @LockMode = N'Exclusive', @LockOwner = N'Session', @LockTimeout = 0, @DbPrincipal = @turn_of;
    IF @turn < 0
    BEGIN
        THROW {}, N'another batch of the operator runs here', 1;
    END;
{}
    EXEC sp_releaseapplock @Resource = N'quorate', @LockOwner = N'Session', @DbPrincipal = @turn_of;
END TRY
BEGIN CATCH
    IF @turn >= 0 EXEC sp_releaseapplock @Resource = N'quorate', @LockOwner = N'Session', @DbPrincipal = @turn_of;
    THROW;
END CATCH;",
        guard::BUSY,
        indented(lines)
    );
    Batch::new(login, text)
}

/// Drops the objects `o` of a view.
pub(super) fn drop_all(kind: &str, from: &str) -> String {
    format!(
        "\
DECLARE @drop nvarchar(max) = (
    SELECT STRING_AGG(CAST(N'DROP {kind} ' + QUOTENAME(o.name) + N';' AS nvarchar(max)), N' ')
    FROM {from});
IF @drop IS NOT NULL EXEC (@drop);"
    )
}
