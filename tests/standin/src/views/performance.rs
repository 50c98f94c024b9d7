//! The views that exporters read (SQL Server docs, the pages of their names). Only connections and
//! the sizes of files are measured. Every other figure is 0.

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
    let row = |[object, counter, instance]: [&str; 3]| {
        let names = [&format!("SQLServer:{object}"), counter, instance];
        let value = if counter == "User Connections" { state.server.sessions().len() } else { 0 };
        let padded = names.into_iter().map(|name| text(format!("{name:128}")));
        padded.chain([int(value as i64)]).collect()
    };
    COUNTERS.map(row).into()
}

fn file_statistics(state: &State, database: &str) -> Rows {
    let row = |file: Vec<Value>| {
        let Some(Value::Int(pages)) = file.get(8).cloned() else { return None };
        Some(file.into_iter().take(2).chain([pages * 8_192, 0, 0, 0, 0].map(int)).collect())
    };
    databases::files(state, database).into_iter().filter_map(row).collect()
}
