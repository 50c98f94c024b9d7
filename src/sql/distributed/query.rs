//! The probe: one round trip, with one result set for each kind of fact in a fixed order, then one
//! or more for each database whose marks are read.
//!
//! It runs as `quorate_look`. VIEW SERVER STATE, VIEW ANY DEFINITION and CONNECT ANY DATABASE are
//! enough for it.

use super::{carried, read};
use crate::decide::distributed::RUNNER;
use crate::{
    decide::distributed::{LinkProbe, Mark},
    model::{DatabaseName, GroupName, name::literal},
    sql::{
        Error,
        catalog::readable,
        position::{END, FORK},
        probe::fence_batch,
        space::LOG_SPACE,
        statement::{
            migration::refuse_too_new,
            name::LINK,
            session::{SINCE, foreign},
        },
    },
};
use std::collections::BTreeSet;
use tiberius::Row;

/// What a probe asks for.
#[derive(Clone, Debug)]
pub struct LinkQuery<'a> {
    /// The instance's own group.
    pub group: &'a GroupName,
    /// Databases whose marks are read: those of the upgrade. One that does not exist or cannot be
    /// read does no harm.
    pub databases: &'a BTreeSet<DatabaseName>,
}

impl LinkQuery<'_> {
    pub fn batch(&self) -> String {
        let group = self.group.literal();
        let mut parts = vec![
            refuse_too_new(),
            SERVER.to_string(),
            CERTIFICATES.to_string(),
            trusted_batch(),
            groups_batch(&group),
            members_batch(&group),
            copies_batch(&group),
            SEEDINGS.to_string(),
            TRANSFERS.to_string(),
            databases_batch(),
            LOG_SPACE.to_string(),
            sessions_batch(),
            format!(
                "SELECT l.name, l.sid, CAST(l.is_disabled AS int) AS disabled, \
                 l.default_database_name, CAST(l.is_policy_checked AS int) AS check_policy, \
                 CAST(l.is_expiration_checked AS int) AS check_expiration\nFROM sys.sql_logins AS \
                 l WHERE {};",
                carried()
            ),
            fence_batch(),
        ];
        parts.extend(self.databases.iter().map(inside_batch));
        parts.join("\n")
    }

    /// The facts in an answer. Errors: the answer does not belong to this batch.
    pub fn read(&self, answer: &[Vec<Row>]) -> Result<LinkProbe, Error> {
        read::read(self.group, answer).map_err(Error::Lost)
    }
}

const SERVER: &str = "\
SELECT CAST(SERVERPROPERTY('ServerName') AS nvarchar(128)) AS server_name,
       CAST(SERVERPROPERTY('ProductVersion') AS nvarchar(128)) AS product_version,
       CAST(SERVERPROPERTY('Edition') AS nvarchar(128)) AS edition,
       CAST(SERVERPROPERTY('EngineEdition') AS int) AS engine_edition,
       (SELECT CAST(c.value_in_use AS int) FROM sys.configurations AS c WHERE c.configuration_id = 16393) AS allows_contained,
       (SELECT v.available_bytes FROM sys.dm_os_volume_stats(1, 1) AS v) AS free_bytes,
       i.ms_ticks - i.sqlserver_start_time_ms_ticks AS uptime
FROM sys.dm_os_sys_info AS i;";

const CERTIFICATES: &str = "\
SELECT c.name, CERTENCODED(c.certificate_id) AS encoded, CASE WHEN e.endpoint_id IS NULL THEN 0 ELSE 1 END AS in_use
FROM sys.certificates AS c
LEFT JOIN sys.database_mirroring_endpoints AS e ON e.certificate_id = c.certificate_id
WHERE c.name LIKE N'quorate%';";

/// Class 105 is an endpoint. States are G(rant), W(ith grant option), D(eny).
fn trusted_batch() -> String {
    format!(
        "\
SELECT p.name, s.state
FROM sys.server_principals AS p
LEFT JOIN sys.server_permissions AS s
    ON s.grantee_principal_id = p.principal_id AND s.class = 105 AND s.permission_name = N'CONNECT'
WHERE p.name LIKE N'{}%';",
        LINK.replace('_', "[_]")
    )
}

/// Reads the instance's own group and every link.
fn groups_batch(group: &str) -> String {
    format!(
        "\
SELECT g.name, CAST(g.is_distributed AS int) AS is_distributed, CAST(rs.is_local AS int) AS is_local,
       CAST(rs.role AS int) AS role, CAST(rs.connected_state AS int) AS connected_state
FROM sys.availability_groups AS g
LEFT JOIN sys.dm_hadr_availability_replica_states AS rs ON rs.group_id = g.group_id AND rs.is_local = 1
WHERE g.is_distributed = 1 OR g.name = {group};"
    )
}

fn members_batch(group: &str) -> String {
    format!(
        "\
SELECT g.name AS group_name, r.replica_server_name, CAST(r.availability_mode AS int) AS availability_mode,
       CAST(rs.connected_state AS int) AS connected_state
FROM sys.availability_replicas AS r
JOIN sys.availability_groups AS g ON g.group_id = r.group_id
LEFT JOIN sys.dm_hadr_availability_replica_states AS rs ON rs.replica_id = r.replica_id
WHERE g.is_distributed = 1 OR g.name = {group};"
    )
}

/// Only this view shows the databases of a link: those of the other side, on the global primary.
/// They have the `database_id` of this instance.
fn copies_batch(group: &str) -> String {
    format!(
        "\
SELECT g.name AS group_name, r.replica_server_name, d.name AS database_name, CAST(ds.is_local AS int) AS is_local,
       ds.synchronization_state_desc, CAST(ds.last_hardened_lsn AS nvarchar(30)) AS hardened,
       CAST(ds.last_commit_lsn AS nvarchar(30)) AS committed, ds.log_send_queue_size, ds.redo_queue_size, CAST(ds.is_suspended AS int) AS suspended, ds.suspend_reason_desc
FROM sys.dm_hadr_database_replica_states AS ds
JOIN sys.availability_groups AS g ON g.group_id = ds.group_id
JOIN sys.availability_replicas AS r ON r.replica_id = ds.replica_id
JOIN sys.databases AS d ON d.database_id = ds.database_id
WHERE g.is_distributed = 1 OR g.name = {group};"
    )
}

/// The names come from the view that lists a group's databases on every build. The view with their
/// states is empty on some (2019 CU24, 2022 CU10 and CU11). DATEDIFF fails beyond 24 days in
/// milliseconds. A check for the need of a seeding never ends, and would hide the seeding before it.
const SEEDINGS: &str = "\
SELECT g.name AS group_name, r.replica_server_name AS partner, CAST(s.is_source AS int) AS is_source, s.current_state,
       s.failure_state_desc, DATEDIFF(second, s.completion_time, GETDATE()) AS age,
       CASE WHEN DATEDIFF(day, s.start_time, s.completion_time) BETWEEN 0 AND 20
            THEN DATEDIFF(millisecond, s.start_time, s.completion_time) END AS took,
       (SELECT MIN(c.database_name) FROM sys.availability_databases_cluster AS c
        WHERE c.group_database_id = s.ag_db_id) AS database_name
FROM sys.dm_hadr_automatic_seeding AS s
LEFT JOIN sys.availability_groups AS g ON g.group_id = s.ag_id
LEFT JOIN sys.availability_replicas AS r ON r.replica_id = s.ag_remote_replica_id
WHERE s.current_state <> N'CHECK_IF_SEEDING_NEEDED'
ORDER BY s.start_time;";

/// Reads how much was transferred. It is not documented to which seeding a row belongs.
const TRANSFERS: &str = "\
SELECT p.local_database_name, p.remote_machine_name, p.role_desc, p.transferred_size_bytes, p.database_size_bytes,
       p.failure_message
FROM sys.dm_hadr_physical_seeding_stats AS p
ORDER BY p.start_time_utc;";

fn databases_batch() -> String {
    format!("\
SELECT d.name, d.state_desc, CAST(DATABASEPROPERTYEX(d.name, N'Updateability') AS nvarchar(128)) AS updateability,
       CAST(d.recovery_model AS int) AS recovery_model, d.log_reuse_wait_desc,
       CASE WHEN rc.last_log_backup_lsn IS NULL THEN 0 ELSE 1 END AS log_chain, g.name AS group_name,
       CAST(rc.last_log_backup_lsn AS nvarchar(30)) AS backed_up,
       CASE WHEN 1 IN (d.is_trustworthy_on, d.is_db_chaining_on, d.is_honor_broker_priority_on) THEN 1 ELSE 0 END AS lost_by_restore,
       (SELECT SUM(CAST(f.size AS bigint)) FROM sys.master_files AS f WHERE f.database_id = d.database_id AND f.type = 0) AS pages,
       {FORK} AS fork,
       {END} AS last_lsn
FROM sys.databases AS d
LEFT JOIN sys.database_recovery_status AS rc ON rc.database_id = d.database_id
LEFT JOIN sys.availability_replicas AS r ON r.replica_id = d.replica_id
LEFT JOIN sys.availability_groups AS g ON g.group_id = r.group_id
WHERE d.database_id > 4;")
}

/// Most sessions in one answer. With the longest possible names, they take three of the four MiB
/// that an answer may have.
const MAX_SESSIONS: u32 = 3_000;

/// Reads the foreign sessions. The age of a transaction is computed on the instance's own clock
/// alone.
///
/// The operator has to know whether any session is left that could write, and an answer that is too
/// large would be lost. Therefore the sessions of each login are numbered, those with open
/// transactions first, and the lowest numbers are read until the limit is reached. However many
/// sessions one login has, the answer contains at least one of every other login.
fn sessions_batch() -> String {
    format!(
        "\
SELECT TOP ({MAX_SESSIONS}) s.session_id, {SINCE} AS since, s.original_login_name, s.program_name, s.host_name, s.open_transaction_count,
       d.name AS database_name, DATEDIFF(second, s.login_time, GETDATE()) AS age,
       (SELECT DATEDIFF(second, MIN(a.transaction_begin_time), GETDATE())
        FROM sys.dm_tran_session_transactions AS t
        JOIN sys.dm_tran_active_transactions AS a ON a.transaction_id = t.transaction_id
        WHERE t.session_id = s.session_id) AS oldest,
       (SELECT COUNT(*) FROM sys.dm_exec_requests AS q
        WHERE q.session_id = s.session_id AND q.command = N'KILLED/ROLLBACK') AS rolling_back,
       ROW_NUMBER() OVER (PARTITION BY s.original_login_name ORDER BY s.open_transaction_count DESC, s.session_id) AS place
FROM sys.dm_exec_sessions AS s
LEFT JOIN sys.databases AS d ON d.database_id = s.database_id
WHERE {}
ORDER BY place;",
        foreign()
    )
}

/// Reads the marks inside a database. Every row names the database that it belongs to. When EXEC
/// ends, the session has its former options and its former database again. If the database cannot
/// be used or is locked, the error is caught and becomes a row.
fn inside_batch(database: &DatabaseName) -> String {
    let marks = [Mark::Barrier, Mark::Stage, Mark::Completion, Mark::Superseded]
        .map(|mark| literal(mark.property()));
    let name = database.literal();
    let text = format!(
        "SET LOCK_TIMEOUT 500; USE {}; SELECT {name} AS inside, p.name, CAST(p.value AS \
         nvarchar(4000)) AS value FROM {}; SELECT {name} AS inside, \
         l.log_space_in_bytes_since_last_backup AS log_bytes, (SELECT STRING_AGG(CAST(u.name AS \
         nvarchar(max)), N' ') FROM sys.database_principals AS u WHERE LEFT(u.name, {}) = N'{RUNNER}') \
         AS script_users FROM sys.dm_db_log_space_usage AS l;",
        database.quoted(),
        readable(
            "sys.extended_properties AS p",
            &format!("p.class = 0 AND p.name IN ({})", marks.join(", "))
        ),
        RUNNER.len()
    );
    format!(
        "\
BEGIN TRY
    EXEC ({});
END TRY
BEGIN CATCH
    SELECT {name} AS inside, ERROR_NUMBER() AS number, ERROR_MESSAGE() AS message;
END CATCH;",
        literal(&text)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sql::statement::distributed::tests::outside;

    fn batch(group: &str, database: &str) -> String {
        let group = GroupName::new(group).unwrap();
        let database = DatabaseName::new(database).unwrap();
        LinkQuery { group: &group, databases: &[database].into() }.batch()
    }

    #[test]
    fn everything_is_asked_in_one_batch() {
        insta::assert_snapshot!(batch("orders", "o'rd]ers"));
    }

    /// The texts that EXEC runs, without the doubling of their quotes.
    fn executed(sql: &str) -> Vec<String> {
        let starts = sql.match_indices("EXEC (N'");
        let text = |(at, start): (usize, &str)| {
            let mut text = String::new();
            let mut rest = sql[at + start.len()..].chars().peekable();
            while let Some(c) = rest.next() {
                if c == '\'' && rest.next_if_eq(&'\'').is_none() {
                    break;
                }
                text.push(c);
            }
            text
        };
        starts.map(text).collect()
    }

    #[test]
    fn no_name_escapes_its_quotes_on_either_level() {
        let plain = batch("plain", "plain");
        for evil in
            ["a] KILL 1; --", "a' KILL 1; --", "a]] KILL 1", "a''') KILL 1; --", "]'; KILL 1; ['"]
        {
            let built = batch(evil, evil);
            assert_eq!(outside(&built), outside(&plain), "{evil}");
            assert_eq!(executed(&built).len(), 1);
            assert_eq!(outside(&executed(&built)[0]), outside(&executed(&plain)[0]), "{evil}");
        }
    }

    #[test]
    fn an_answer_to_something_else_is_a_sentence() {
        let group = GroupName::new("orders").unwrap();
        let databases = BTreeSet::new();
        let query = LinkQuery { group: &group, databases: &databases };
        for sets in [0, 10, 11] {
            let answer: Vec<Vec<Row>> = (0..sets).map(|_| Vec::new()).collect();
            assert!(matches!(query.read(&answer), Err(Error::Lost(_))), "{sets}");
        }
    }
}
