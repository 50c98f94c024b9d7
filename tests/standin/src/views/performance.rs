//! The views that exporters read (SQL Server docs, the pages of their names). Only connections,
//! log and the sizes of files are measured. Every other figure is 0.

use super::{Rows, View, databases, groups::STATE, int, text};
use crate::{tsql::state::State, value::Value};

pub(super) const VIEWS: &[View] = &[
    View {
        key: "sys.dm_os_performance_counters",
        columns: "object_name nchar(128), counter_name nchar(128), instance_name nchar(128), \
                  cntr_value bigint",
        permission: STATE,
        rows: counters,
    },
    View {
        key: "sys.dm_io_virtual_file_stats",
        columns: "database_id smallint, file_id smallint, size_on_disk_bytes bigint, num_of_reads \
                  bigint, io_stall_read_ms bigint, num_of_writes bigint, io_stall_write_ms bigint",
        permission: STATE,
        rows: file_statistics,
    },
];

/// Object, counter and instance (SQL Server docs, "Use SQL Server Objects").
const COUNTERS: [[&str; 3]; 12] = [
    ["Buffer Manager", "Page life expectancy", ""],
    ["Buffer Node", "Page life expectancy", "000"],
    ["Databases", "Transactions/sec", "_Total"],
    ["General Statistics", "Processes blocked", ""],
    ["General Statistics", "User Connections", ""],
    ["Locks", "Number of Deadlocks/sec", "_Total"],
    ["Memory Manager", "Memory Grants Pending", ""],
    ["Memory Manager", "Target Server Memory (KB)", ""],
    ["Memory Manager", "Total Server Memory (KB)", ""],
    ["SQL Errors", "Errors/sec", "_Total"],
    ["SQL Statistics", "Batch Requests/sec", ""],
    ["SQL Statistics", "SQL Compilations/sec", ""],
];

fn counters(state: &State, _: &str) -> Rows {
    let row = |[object, counter, instance]: [&str; 3], value: u64| {
        let names = [&format!("SQLServer:{object}"), counter, instance];
        let padded = names.into_iter().map(|name| text(format!("{name:128}")));
        padded.chain([int(value as i64)]).collect()
    };
    let connections = state.server.sessions().len() as u64;
    let value =
        |[_, counter, _]: [&str; 3]| if counter == "User Connections" { connections } else { 0 };
    let mut rows: Rows = COUNTERS.map(|names| row(names, value(names))).into();
    let shared = state.server.instance.shared();
    let names: Vec<_> = shared.entries().keys().cloned().collect();
    for database in names.iter().filter_map(|name| shared.database(name)) {
        let name = database.name();
        // A counter "per second" is a sum since the start (SQL Server docs, this view).
        rows.push(row(["Databases", "Log Bytes Flushed/sec", name], database.log_bytes_written()));
        let kilobytes = database.undo_left(shared.faults.get().undo_rate) >> 10;
        rows.push(row(["Database Replica", "Log remaining for undo", name], kilobytes));
    }
    rows
}

fn file_statistics(state: &State, database: &str) -> Rows {
    let row = |file: Vec<Value>| {
        let Some(Value::Int(pages)) = file.get(8).cloned() else { return None };
        Some(file.into_iter().take(2).chain([pages * 8_192, 0, 0, 0, 0].map(int)).collect())
    };
    databases::files(state, database).into_iter().filter_map(row).collect()
}
