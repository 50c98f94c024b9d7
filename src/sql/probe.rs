//! The probe of an instance: one round trip, with one result set for each kind of fact, in a fixed
//! order.
//!
//! It runs as `quorate_look`, which has VIEW SERVER STATE, VIEW ANY DEFINITION, CONNECT ANY
//! DATABASE and SELECT on the operator's tables. Views: sys.availability_groups,
//! sys.availability_replicas, sys.dm_hadr_* (SQL Server docs).

use super::{
    Error, catalog,
    cells::Cells,
    facts,
    statement::{backup_login::IS_COMPLETE, clone::other_url, name, role::has_column},
};
use crate::{
    decide::observation::{DatabaseUser, Facts, LogBackup, Reported, ServerHealth},
    model::{DatabaseName, Group, GroupName, LoginName, ReplicaName, name::literal},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

pub use facts::{read_first, renewed};
use tiberius::Row;

/// First major version that shows a configuration commit that is waiting for votes (SQL Server
/// 2019).
const MIN_MAJOR_VERSION_FOR_PENDING_COMMIT: u32 = 15;

/// What a probe asks for.
#[derive(Clone, Debug)]
pub struct ProbeQuery<'a> {
    /// The group as its spec describes it. The probe uses its name and its logins.
    pub group: &'a Group,
    /// The replica that is probed.
    pub replica: &'a ReplicaName,
    /// Major version, if an earlier probe found it. Version 14 lacks a column.
    pub major: Option<u32>,
}

impl ProbeQuery<'_> {
    pub fn batch(&self) -> String {
        let group = self.group.name.literal();
        let logins: Vec<_> = self.group.logins.iter().map(|login| login.name.literal()).collect();
        let logins = if logins.is_empty() { "N''".to_string() } else { logins.join(", ") };
        let has_backups = self.group.backups.backup.is_some();
        let complete = if has_backups { format!(" AND {IS_COMPLETE}") } else { String::new() };
        [
            SERVER.to_string(),
            stored_batch(&group),
            CERTIFICATES.to_string(),
            ENDPOINTS.to_string(),
            PARTNERS.to_string(),
            group_batch(&group, self.pending(), &other_url(self.group, self.replica)),
            members_batch(&group),
            group_databases_batch(&group),
            DATABASES.to_string(),
            format!(
                "SELECT p.name, p.sid FROM sys.server_principals AS p WHERE p.type = 'S' AND \
                 p.name IN ({logins}){complete};"
            ),
            fence_batch(),
            format_batch(),
        ]
        .join("\n")
    }

    /// A small batch with the facts that an election needs. A busy instance answers it long before
    /// it answers the whole probe.
    pub fn first_batch(&self) -> String {
        let group = self.group.name.literal();
        let stored = stored_batch(&group);
        let members = members_batch(&group);
        let group = group_batch(&group, self.pending(), &other_url(self.group, self.replica));
        [SERVER, &stored, ENDPOINTS, &group, &members, DATABASES].join("\n")
    }

    fn pending(&self) -> &'static str {
        if self.major.is_some_and(|major| major >= MIN_MAJOR_VERSION_FOR_PENDING_COMMIT) {
            "DATEDIFF(second, rs.current_configuration_commit_start_time_utc, GETUTCDATE())"
        } else {
            "CAST(NULL AS int)"
        }
    }

    /// The facts in an answer to [`Self::batch`]. Errors: the answer does not belong to that batch.
    pub fn read(&self, answer: &[Vec<Row>]) -> Result<Facts, Error> {
        facts::read(self.replica, answer).map_err(Error::Lost)
    }
}

/// What a group at rest asks its primary each second. Its cost for the operator follows its length
/// and its columns. The sequence number rises with each change of the configuration, and an
/// instance that is no primary has no row.
pub fn watch_batch(group: &GroupName) -> String {
    format!(
        "\
SELECT g.sequence_number AS number,
(SELECT COUNT(*) FROM sys.dm_hadr_availability_replica_states AS s WHERE s.group_id = g.group_id AND s.connected_state = 1) AS connected,
(SELECT COUNT(*) FROM sys.dm_db_mirroring_connections AS m WHERE m.state_desc <> N'CLOSED') AS connections,
(SELECT COUNT(*) FROM sys.databases AS d WHERE d.database_id > 4 AND d.state = 0) AS usable
FROM sys.availability_groups AS g
JOIN sys.dm_hadr_availability_replica_states AS r ON r.group_id = g.group_id AND r.is_local = 1 AND r.role = 1
WHERE g.name = {};",
        group.literal()
    )
}

/// What [`watch_batch`] answers while these facts hold.
pub fn watched(known: &Facts) -> Option<[i64; 4]> {
    let group = known.group.as_ref()?;
    let connected = group.members.values().filter(|member| member.connected).count();
    let usable = known.databases.values().filter(|database| database.state == "ONLINE").count();
    Some([group.number.0, connected as i64, known.setup.connections.into(), usable as i64])
}

/// Whether an answer to [`watch_batch`] is the expected one.
pub fn is_unchanged(answer: &[Vec<Row>], expected: [i64; 4]) -> bool {
    let Some(row) = answer.iter().flatten().next().map(Cells) else { return false };
    let mut columns = ["number", "connected", "connections", "usable"].into_iter().zip(expected);
    columns.all(|(column, value)| row.number(column) == Ok(Some(value)))
}

/// Reads the format of the instance. Before format 3 it is known by the columns of the operator's
/// table.
fn format_batch() -> String {
    format!(
        "\
IF OBJECT_ID(N'master.dbo.quorate_format') IS NOT NULL
    SELECT f.number, f.needs FROM master.dbo.quorate_format AS f;
ELSE
    SELECT 2 AS number, 2 AS needs WHERE {};",
        has_column("offline")
    )
}

/// Reads the logon trigger of a fence.
pub(super) fn fence_batch() -> String {
    format!(
        "\
SELECT CAST(t.is_disabled AS int) AS disabled, m.definition
FROM sys.server_triggers AS t
JOIN sys.server_sql_modules AS m ON m.object_id = t.object_id
WHERE t.name = {};",
        literal(name::FENCE)
    )
}

const SERVER: &str = "\
SELECT CAST(SERVERPROPERTY('ServerName') AS nvarchar(128)) AS server_name,
       CAST(SERVERPROPERTY('ProductVersion') AS nvarchar(128)) AS product_version,
       CAST(SERVERPROPERTY('Edition') AS nvarchar(128)) AS edition,
       CAST(SERVERPROPERTY('Collation') AS nvarchar(128)) AS collation,
       CAST(SERVERPROPERTY('IsHadrEnabled') AS int) AS hadr_enabled,
       (SELECT CAST(c.value_in_use AS int) FROM sys.configurations AS c WHERE c.configuration_id = 16393) AS allows_contained,
       (SELECT COUNT(*) FROM sys.server_principals AS p WHERE p.name = N'sa' AND p.is_disabled = 0) AS sa_enabled,
       i.ms_ticks - i.sqlserver_start_time_ms_ticks AS uptime, i.sqlserver_start_time_ms_ticks AS ticks, GETUTCDATE() AS utc_now,
       (SELECT MAX(DATEDIFF(second, q.start_time, GETDATE())) FROM sys.dm_exec_requests AS q
        WHERE q.command = N'BACKUP DATABASE') AS backup_for,
       (SELECT COUNT(*) FROM sys.dm_exec_requests AS q WHERE q.percent_complete > 0) AS long_requests
FROM sys.dm_os_sys_info AS i;";

const CERTIFICATES: &str = "\
SELECT c.name, CERTENCODED(c.certificate_id) AS encoded, c.subject,
       CASE WHEN e.endpoint_id IS NULL THEN 0 ELSE 1 END AS in_use
FROM sys.certificates AS c
LEFT JOIN sys.database_mirroring_endpoints AS e ON e.certificate_id = c.certificate_id
WHERE c.name LIKE N'quorate%';";

const ENDPOINTS: &str = "\
SELECT e.name, CAST(e.state AS int) AS state, (SELECT COUNT(*) FROM sys.dm_db_mirroring_connections AS m WHERE m.state_desc <> N'CLOSED') AS connections
FROM sys.database_mirroring_endpoints AS e;";

/// Class 105 is an endpoint. States are G(rant), W(ith grant option), D(eny).
const PARTNERS: &str = "\
SELECT p.name, s.state, CAST(p.is_disabled AS int) AS disabled, IS_SRVROLEMEMBER(N'sysadmin', p.name) AS sysadmin
FROM sys.server_principals AS p
LEFT JOIN sys.server_permissions AS s
    ON s.grantee_principal_id = p.principal_id AND s.class = 105 AND s.permission_name = N'CONNECT'
WHERE p.name LIKE N'quorate%';";

const DATABASES: &str = "\
SELECT d.name, d.state_desc, CAST(d.recovery_model AS int) AS recovery_model, CAST(d.containment AS int) AS containment, d.delayed_durability,
       CASE WHEN d.group_database_id IS NULL THEN 0 ELSE 1 END AS in_group,
       CASE WHEN d.is_cdc_enabled = 1 OR d.is_published = 1 OR d.is_merge_published = 1 THEN 1 ELSE 0 END AS replicates,
       CASE WHEN d.source_database_id IS NULL THEN 0 ELSE 1 END AS is_snapshot
FROM sys.databases AS d
WHERE d.database_id > 4;";

/// The record that elections have stored is read before the group's own state, because a sequence
/// number only counts if it was read after it. The query names no column that a format lacks.
fn stored_batch(group: &str) -> String {
    format!(
        "\
SELECT q.*, i.sqlserver_start_time_ms_ticks AS process
FROM master.dbo.quorate AS q
CROSS JOIN sys.dm_os_sys_info AS i
WHERE q.name = {group};"
    )
}

fn group_batch(group: &str, pending: &str, other_url: &str) -> String {
    format!(
        "\
SELECT CAST(g.group_id AS nvarchar(36)) AS id, g.sequence_number, CAST(g.basic_features AS int) AS basic, g.required_synchronized_secondaries_to_commit AS commit_quorum,
       CAST(rs.role AS int) AS role, CAST(rs.operational_state AS int) AS operational_state,
       CAST(rs.connected_state AS int) AS connected_state, gs.primary_replica, {pending} AS commit_pending,
       ({other_url}) AS other_url,
       (SELECT STRING_AGG(CONCAT(l.name, N' ', ls.role), N',') FROM sys.availability_groups AS l
        JOIN sys.dm_hadr_availability_replica_states AS ls ON ls.group_id = l.group_id AND ls.is_local = 1
        WHERE l.is_distributed = 1 AND l.name LIKE N'quorate%') AS links
FROM sys.availability_groups AS g
LEFT JOIN sys.dm_hadr_availability_replica_states AS rs ON rs.group_id = g.group_id AND rs.is_local = 1
LEFT JOIN sys.dm_hadr_availability_group_states AS gs ON gs.group_id = g.group_id
WHERE g.name = {group};"
    )
}

fn members_batch(group: &str) -> String {
    format!(
        "\
SELECT r.replica_server_name, CAST(r.availability_mode AS int) AS availability_mode, CAST(r.seeding_mode AS int) AS seeding_mode,
       CAST(r.secondary_role_allow_connections AS int) AS connections, CAST(rs.connected_state AS int) AS connected_state, r.session_timeout
FROM sys.availability_replicas AS r
JOIN sys.availability_groups AS g ON g.group_id = r.group_id
LEFT JOIN sys.dm_hadr_availability_replica_states AS rs ON rs.replica_id = r.replica_id
WHERE g.name = {group};"
    )
}

/// Whether the row `s` of `sys.dm_hadr_automatic_seeding` is a seeding that this instance sends now.
/// Many rows never get an end: CHECK_IF_SEEDING_NEEDED after a failover, CATCHUP of an idle database
/// (observed on SQL Server 2025), and seedings that were interrupted. So a row counts only while
/// its copy does not synchronize, and the instance is copying anything at all.
pub const IS_SEEDING: &str = "\
s.is_source = 1 AND s.completion_time IS NULL AND s.current_state NOT IN (N'CHECK_IF_SEEDING_NEEDED', N'CATCHUP')
            AND NOT EXISTS (SELECT 1 FROM sys.dm_hadr_database_replica_states AS there
                            WHERE there.replica_id = s.ag_remote_replica_id AND there.group_database_id = s.ag_db_id AND there.synchronization_state IN (1, 2))
            AND EXISTS (SELECT 1 FROM sys.dm_hadr_physical_seeding_stats AS p WHERE p.end_time_utc IS NULL)";

/// The list of databases comes from `sys.availability_databases_cluster`. The other view is empty
/// on some builds for groups without a cluster (fixed by 2022 CU12 and 2019 CU25).
fn group_databases_batch(group: &str) -> String {
    format!(
        "\
SELECT d.database_name, CAST(d.group_database_id AS nvarchar(36)) AS id, r.replica_server_name, CAST(cs.is_failover_ready AS int) AS failover_ready,
       CAST(cs.is_database_joined AS int) AS joined, ds.synchronization_state_desc, ds.database_state_desc,
       CAST(ds.is_suspended AS int) AS suspended, CAST(ds.suspend_reason AS int) AS suspend_reason,
       CAST(ds.end_of_log_lsn AS nvarchar(30)) AS end_of_log, ds.redo_queue_size,
       ds.log_send_queue_size, ds.secondary_lag_seconds,
       (SELECT COUNT(*) FROM sys.dm_hadr_automatic_seeding AS s
        WHERE s.ag_db_id = d.group_database_id AND s.ag_remote_replica_id = r.replica_id
            AND {IS_SEEDING}) AS seedings,
       (SELECT COUNT(*) FROM sys.dm_hadr_automatic_seeding AS s
        WHERE s.ag_db_id = d.group_database_id AND s.is_source = 0 AND s.completion_time IS NULL AND s.current_state = N'SEEDING') AS arrivals,
       (SELECT TOP (1) s.failure_state_desc FROM sys.dm_hadr_automatic_seeding AS s
        WHERE s.ag_db_id = d.group_database_id AND s.ag_remote_replica_id = r.replica_id AND s.is_source = 1
        ORDER BY s.start_time DESC) AS seeding_failure
FROM sys.availability_groups AS g
JOIN sys.availability_replicas AS r ON r.group_id = g.group_id
JOIN sys.availability_databases_cluster AS d ON d.group_id = g.group_id
LEFT JOIN sys.dm_hadr_database_replica_cluster_states AS cs
    ON cs.replica_id = r.replica_id AND cs.group_database_id = d.group_database_id
LEFT JOIN sys.dm_hadr_database_replica_states AS ds
    ON ds.replica_id = r.replica_id AND ds.group_database_id = d.group_database_id
WHERE g.name = {group};"
    )
}

/// Reads the users of one database and their roles. It runs apart from the probe, because the
/// database may be locked. The session stays in that database.
pub fn users_batch(database: &DatabaseName) -> String {
    format!("SET LOCK_TIMEOUT 500;\nUSE {};\n{USERS}", database.quoted())
}

/// The row of `public` proves that the catalog could be read.
pub const USERS: &str = "\
SELECT u.name, u.sid, r.name AS role
FROM sys.database_principals AS u
LEFT JOIN sys.database_role_members AS m ON m.member_principal_id = u.principal_id
LEFT JOIN sys.database_principals AS r ON r.principal_id = m.role_principal_id
WHERE u.type = 'S' AND u.sid IS NOT NULL OR u.principal_id = 0;";

/// Users by name. Errors: the answer does not belong to [`USERS`].
pub fn read_users(answer: &[Vec<Row>]) -> Result<BTreeMap<String, DatabaseUser>, Error> {
    let mut users: BTreeMap<String, DatabaseUser> = BTreeMap::new();
    for row in answer.last().into_iter().flatten().map(Cells) {
        let Some(name) = row.text("name").map_err(Error::Lost)? else { continue };
        let user = users.entry(name).or_default();
        user.sid = facts::upper_hex(&row.bytes("sid").map_err(Error::Lost)?.unwrap_or_default());
        user.roles.extend(row.text("role").map_err(Error::Lost)?);
    }
    users.remove("public").ok_or_else(|| Error::Lost(catalog::EMPTY.into()))?;
    Ok(users)
}

/// Reads when the logs of databases in FULL recovery were last backed up; 1900 stands for never.
///
/// `sys.dm_db_log_stats` takes this from the database itself. A backup taken on a secondary
/// therefore counts, a failover forgets nothing, and VIEW SERVER STATE is enough.
/// `msdb.dbo.backupset` only knows the backups of its own instance, and would need a user in msdb.
/// The batch reads both clocks, because datetimes are local. It runs apart from the probe, because
/// it reads logs.
pub const LOG_BACKUPS: &str = "\
SELECT d.name, l.log_backup_time, DATEDIFF(second, GETUTCDATE(), GETDATE()) AS ahead, GETUTCDATE() AS utc_now
FROM sys.databases AS d
CROSS APPLY sys.dm_db_log_stats(d.database_id) AS l
WHERE d.database_id > 4 AND d.state = 0 AND d.recovery_model = 1;";

/// Log backups by database. Errors: the answer does not belong to [`LOG_BACKUPS`].
pub fn read_log_backups(answer: &[Vec<Row>]) -> Result<BTreeMap<DatabaseName, LogBackup>, Error> {
    let rows = answer.last().into_iter().flatten();
    rows.filter_map(|row| read_log_backup(&Cells(row)).map_err(Error::Lost).transpose()).collect()
}

fn read_log_backup(row: &Cells<'_>) -> Result<Option<(DatabaseName, LogBackup)>, String> {
    let Some(name) = row.name("name")? else { return Ok(None) };
    let Some(utc) = row.second("utc_now")? else { return Ok(None) };
    let ahead = facts::ahead(row)?;
    let last =
        row.second("log_backup_time")?.filter(|second| *second > 0).map(|second| second - ahead);
    Ok(Some((name, LogBackup { last, read: utc, ..LogBackup::default() })))
}

/// The answer to [`super::statement::discarded_log::query`]. `None`: there is no log chain.
pub fn read_log_chain(answer: &[Vec<Row>]) -> Option<crate::decide::observation::LastLogBackup> {
    let (first, others) = answer.split_first()?;
    let end = Cells(first.first()?).text("backed_up").ok()??;
    let mut own = others.iter().flatten().filter_map(|row| Cells(row).text("own").ok()?);
    let is_own = own.any(|own| own == end);
    Some(crate::decide::observation::LastLogBackup { end, is_own })
}

/// Reads what the backup pod and restores have reported.
pub const REPORTS: &str = "\
SET LOCK_TIMEOUT 2000;
IF OBJECT_ID(N'master.dbo.quorate_backup') IS NOT NULL
    SELECT b.name, b.report, DATEDIFF(second, b.written, SYSUTCDATETIME()) AS age, GETUTCDATE() AS utc_now
    FROM master.dbo.quorate_backup AS b;";

/// Reports by database. A row that cannot be read counts as missing.
pub fn read_reports(answer: &[Vec<Row>]) -> BTreeMap<DatabaseName, Reported> {
    let read = |row: Cells<'_>| {
        let report = serde_json::from_str(&row.text("report").ok()??).ok()?;
        // A row from the future is no fresh one: the clock was set back since.
        let age = Duration::from_secs(row.number("age").ok()??.unsigned_abs());
        let reported = Reported { report, age, read: row.second("utc_now").ok()?? };
        Some((DatabaseName::new(row.text("name").ok()??).ok()?, reported))
    };
    answer.last().into_iter().flatten().map(Cells).filter_map(read).collect()
}

/// The health check of Microsoft's agent for Pacemaker. It answers after five seconds.
pub const DIAGNOSTICS: &str = "EXEC sp_server_diagnostics;";

/// The state of component `system`: 1 is clean, 2 a warning, 3 an error (SQL Server docs). `None`:
/// it is unknown.
pub fn read_diagnostics(answer: &[Vec<Row>]) -> Option<ServerHealth> {
    let mut rows = answer.iter().flatten().map(Cells);
    let system =
        rows.find(|row| row.text("component_name").ok().flatten().as_deref() == Some("system"))?;
    match system.number("state").ok()?? {
        1 | 2 => Some(ServerHealth::Clean),
        3 => Some(ServerHealth::SystemError),
        _ => None,
    }
}

/// Asks which of these logins exist.
pub fn logins_batch(logins: &BTreeSet<LoginName>) -> String {
    let names: Vec<_> = logins.iter().map(LoginName::literal).collect();
    format!(
        "SELECT p.name FROM sys.server_principals AS p WHERE p.type = 'S' AND p.name IN ({});",
        names.join(", ")
    )
}

/// The names in an answer to [`logins_batch`]. Errors: the answer does not belong to that batch.
pub fn read_login_names(answer: &[Vec<Row>]) -> Result<BTreeSet<LoginName>, Error> {
    let rows = answer.last().into_iter().flatten();
    rows.filter_map(|row| Cells(row).name("name").map_err(Error::Lost).transpose()).collect()
}

/// Databases of the spec in which a login of the spec needs a user.
pub fn databases_with_users(group: &Group) -> impl Iterator<Item = &DatabaseName> {
    let names = group.databases.iter().map(|database| &database.name);
    names
        .filter(|database| group.logins.iter().any(|login| login.databases.contains_key(*database)))
}

/// Whether `facts` come from the instance of `replica`. A Service or a host name may lead to
/// another one.
pub fn is_from(facts: &Facts, replica: &ReplicaName) -> bool {
    facts.server.name.eq_ignore_ascii_case(replica.as_str())
}

#[cfg(test)]
mod tests;
