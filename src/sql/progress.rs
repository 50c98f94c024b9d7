//! How far the long work of an instance is. It runs apart from the probe, as `quorate_look`.

use super::{
    cells::Cells,
    space::{LOG_SPACE, read_log_space},
};
use crate::{
    decide::observation::progress::{PrimaryLoad, WorkSubject},
    model::{DatabaseName, Lsn, ReplicaName, pause::MAX_REDO_QUEUE_KIB, status::ServerActivity},
};
use std::{collections::BTreeMap, time::Duration};
use tiberius::Row;

/// One reading of one piece of work.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WorkSample {
    pub percent: Option<f64>,
    pub remaining_bytes: Option<i64>,
    /// It changes whenever the work advances.
    pub position: String,
    pub commit_lag: Duration,
}

#[derive(Clone, Debug, Default)]
pub struct ProgressReading {
    pub samples: BTreeMap<WorkSubject, WorkSample>,
    pub load: PrimaryLoad,
}

/// `percent_complete` is documented for BACKUP, RECOVERY and ROLLBACK.
const REQUESTS: &str = "\
SELECT d.name AS database_name, q.command, CAST(q.percent_complete * 1000 AS int) AS done,
       q.reads + q.writes + q.cpu_time AS work
FROM sys.dm_exec_requests AS q
LEFT JOIN sys.databases AS d ON d.database_id = q.database_id AND d.database_id > 4
WHERE q.percent_complete > 0 OR q.command = N'BACKUP DATABASE';";

/// The first counter is in KiB, and the second one a sum since the start.
const COUNTERS: &str = "\
SELECT RTRIM(c.instance_name) AS database_name, LOWER(RTRIM(c.counter_name)) AS counter, c.cntr_value
FROM sys.dm_os_performance_counters AS c
WHERE c.cntr_value > 0 AND LOWER(RTRIM(c.counter_name)) IN (N'log remaining for undo', N'log bytes flushed/sec');";

const COPIES: &str = "\
SELECT d.name AS database_name, g.name AS group_name, r.replica_server_name, CAST(ds.is_local AS int) AS is_local,
       ds.log_send_queue_size, ds.redo_queue_size, CAST(ds.last_hardened_lsn AS nvarchar(30)) AS hardened,
       CAST(ds.last_redone_lsn AS nvarchar(30)) AS redone, CAST(ds.last_commit_lsn AS nvarchar(30)) AS committed, ds.last_commit_time
FROM sys.dm_hadr_database_replica_states AS ds
JOIN sys.availability_groups AS g ON g.group_id = ds.group_id
JOIN sys.availability_replicas AS r ON r.replica_id = ds.replica_id
JOIN sys.databases AS d ON d.database_id = ds.database_id
WHERE ds.synchronization_state IN (1, 2) AND ds.is_suspended = 0
ORDER BY ds.is_local DESC;";

const SEEDINGS: &str = "\
SELECT p.local_database_name AS database_name, p.transferred_size_bytes, p.database_size_bytes, p.end_time_utc,
       ISNULL((SELECT MIN(r.replica_server_name) FROM sys.availability_replicas AS r
               WHERE LOWER(r.endpoint_url) = LOWER(p.remote_machine_name)), p.remote_machine_name) AS target
FROM sys.dm_hadr_physical_seeding_stats AS p
WHERE p.role_desc <> N'Destination'
ORDER BY p.start_time_utc;";

const SIZE: &str = "\
SELECT (SELECT SUM(CAST(f.size AS bigint)) FROM sys.master_files AS f WHERE f.database_id > 4 AND f.type = 0) AS pages,
       i.ms_ticks - i.sqlserver_start_time_ms_ticks AS uptime
FROM sys.dm_os_sys_info AS i;";

pub fn batch() -> String {
    [REQUESTS, COUNTERS, COPIES, SEEDINGS, SIZE, LOG_SPACE].join("\n")
}

/// Errors: the answer does not belong to [`batch`].
pub fn read(replica: &ReplicaName, answer: &[Vec<Row>]) -> Result<ProgressReading, String> {
    let [requests, counters, copies, seedings, size, logs] = answer else {
        return Err(format!("{} result sets, expected 6", answer.len()));
    };
    let mut reading = ProgressReading::default();
    reading.load.logs = read_log_space(logs)?;
    reading.add_requests(replica, requests)?;
    reading.add_seedings(seedings)?;
    reading.add_copies(copies)?;
    let flushed = reading.add_counters(replica, counters)?;
    let size = Cells(size.first().ok_or("no row about the server")?);
    reading.load.data_bytes = size.number("pages")?.unwrap_or(0).saturating_mul(8_192);
    reading.load.log_rate = flushed / (size.number("uptime")?.unwrap_or(0) / 1_000).max(1);
    Ok(reading)
}

fn subject(
    activity: ServerActivity,
    replica: &str,
    row: &Cells<'_>,
) -> Result<WorkSubject, String> {
    let replica = replica.chars().take(128).collect();
    Ok(WorkSubject { activity, replica, database: row.name("database_name")? })
}

fn with_bytes(bytes: i64, position: String) -> WorkSample {
    WorkSample { remaining_bytes: Some(bytes), position, ..WorkSample::default() }
}

impl ProgressReading {
    fn add_requests(&mut self, replica: &ReplicaName, rows: &[Row]) -> Result<(), String> {
        for row in rows.iter().map(Cells) {
            let activity = match row.text("command")?.unwrap_or_default().as_str() {
                "BACKUP DATABASE" => ServerActivity::Backup,
                "DB STARTUP" => ServerActivity::Recovery,
                command if command.contains("ROLLBACK") => ServerActivity::Rollback,
                _ => continue,
            };
            let done = row.number("done")?.unwrap_or(0);
            let sample = WorkSample {
                percent: Some(done as f64 / 1_000.0),
                position: format!("{done} {:?}", row.number("work")?),
                ..WorkSample::default()
            };
            self.samples.insert(subject(activity, replica.as_str(), &row)?, sample);
        }
        Ok(())
    }

    /// Only the last seeding of a copy counts, because an interrupted one may never get an end.
    fn add_seedings(&mut self, rows: &[Row]) -> Result<(), String> {
        for row in rows.iter().map(Cells) {
            let target = row.text("target")?.unwrap_or_default();
            let subject = subject(ServerActivity::Seeding, &target, &row)?;
            self.samples.remove(&subject);
            let sent = row.number("transferred_size_bytes")?.unwrap_or(0);
            let total = row.number("database_size_bytes")?.unwrap_or(0);
            if row.second("end_time_utc")?.is_none() && sent < total {
                let percent = Some(sent as f64 * 100.0 / total as f64);
                let sample = with_bytes(total.saturating_sub(sent), sent.to_string());
                self.samples.insert(subject, WorkSample { percent, ..sample });
            }
        }
        Ok(())
    }

    /// The instance's own copies come first.
    fn add_copies(&mut self, rows: &[Row]) -> Result<(), String> {
        let mut own = BTreeMap::new();
        for row in rows.iter().map(Cells) {
            let Some(database) = row.name::<DatabaseName>("database_name")? else { continue };
            let commit = row.text("committed")?.and_then(|text| Lsn::new(&text).ok());
            let committed_at = row.second("last_commit_time")?;
            if row.is_set("is_local")? {
                own.insert(database, (commit, committed_at));
                continue;
            }
            let replica = row.text("replica_server_name")?.unwrap_or_default();
            self.load.seeded_links.extend(row.name("group_name")?);
            self.samples.remove(&subject(ServerActivity::Seeding, &replica, &row)?);
            let unsent = row.number("log_send_queue_size")?.unwrap_or(0);
            let queue = row.number("redo_queue_size")?.unwrap_or(0);
            if let Some(group) = row.name("group_name")? {
                let most =
                    self.load.queues.entry(group).or_default().entry(database.clone()).or_default();
                *most = unsent.saturating_add(queue).max(*most);
            }
            if unsent > 0 {
                let position = row.text("hardened")?.unwrap_or_default();
                let sample = with_bytes(unsent.saturating_mul(1_024), position);
                self.samples.insert(subject(ServerActivity::Sending, &replica, &row)?, sample);
            }
            // An idle copy may show a small queue for ever.
            let (own_commit, own_time) = own.get(&database).copied().unwrap_or_default();
            if queue > MAX_REDO_QUEUE_KIB || queue > 0 && commit < own_commit {
                let lag = own_time.zip(committed_at).map_or(0, |(own, its)| (own - its).max(0));
                let position = row.text("redone")?.unwrap_or_default();
                let sample = WorkSample {
                    commit_lag: Duration::from_secs(lag.unsigned_abs()),
                    ..with_bytes(queue.saturating_mul(1_024), position)
                };
                self.samples.insert(subject(ServerActivity::Redo, &replica, &row)?, sample);
            }
        }
        Ok(())
    }

    /// Returns the bytes of log that the user databases have written.
    fn add_counters(&mut self, replica: &ReplicaName, rows: &[Row]) -> Result<i64, String> {
        let mut flushed = 0_i64;
        for row in rows.iter().map(Cells) {
            let value = row.number("cntr_value")?.unwrap_or(0);
            let subject = subject(ServerActivity::Reverting, replica.as_str(), &row)?;
            let Some(name) = subject.database.as_ref().filter(|it| it.as_str() != "_Total") else {
                continue;
            };
            if row.text("counter")?.as_deref() == Some("log remaining for undo") {
                let sample = with_bytes(value.saturating_mul(1_024), value.to_string());
                self.samples.insert(subject, sample);
            } else if self.load.logs.0.contains_key(name) {
                flushed = flushed.saturating_add(value);
            }
        }
        Ok(flushed)
    }
}
