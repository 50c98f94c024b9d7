//! Distortions of the views about availability groups.

use super::{ColumnFault, Distortion, LATE, LONG, Place, RowFault, place_of};
use crate::{
    instance::Shared,
    value::{SqlType, Value},
    views::Rows,
};
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::Instant;

/// The place in a row, the name and the type of each column.
type Columns = [(usize, String, SqlType)];

const COPIES: &str = "sys.dm_hadr_database_replica_states";
const LOG_END: &str = "end_of_log_lsn";
/// Views whose rows only describe something that other views show the outcome of.
const SIDE_VIEWS: [&str; 3] = [
    "sys.dm_hadr_automatic_seeding",
    "sys.dm_hadr_physical_seeding_stats",
    "sys.dm_db_mirroring_connections",
];
/// Like every `uniqueidentifier`, these columns say what a row is about. Without them the row would
/// be missing.
const NAMING: [&str; 8] = [
    "name",
    "replica_server_name",
    "database_name",
    "database_id",
    "local_database_name",
    "is_local",
    "is_source",
    "is_distributed",
];

#[derive(Default)]
pub(super) struct Memory {
    /// By view and by the identity of the row.
    rows: BTreeMap<(&'static str, String), KnownRow>,
    /// By column and by the identity of the row.
    lagging: BTreeMap<(String, String), LaggingValue>,
}

struct KnownRow {
    values: Vec<Value>,
    came: Instant,
    went: Option<Instant>,
    is_of_link: bool,
}

struct LaggingValue {
    values: Vec<Value>,
    log_end: i128,
    since: Instant,
}

fn is_about_groups(view: &str) -> bool {
    view.starts_with("sys.availability_")
        || view.starts_with("sys.dm_hadr_")
        || SIDE_VIEWS.contains(&view)
}

/// Notes the distortions of a view that this query could meet, and applies the active ones.
pub(crate) fn apply(
    shared: &Shared,
    (view, columns): (&'static str, &Columns),
    query: &str,
    rows: &mut Rows,
) {
    if !is_about_groups(view) {
        return;
    }
    let active = {
        let mut distortions = shared.faults.distortions();
        if let Some(seen) = distortions.seen.as_mut().filter(|_| !rows.is_empty()) {
            seen.of_views.extend(possible(view, columns, query, place_of(shared)));
        }
        distortions.active.clone()
    };
    if active.is_empty() {
        return;
    }
    for distortion in &active {
        if let Distortion::Rows { view: of, place, fault } = distortion
            && *of == view
        {
            distort_rows(shared, (view, columns), (*place, *fault), rows);
        }
    }
    let log_ends = log_ends(columns, rows);
    for distortion in &active {
        if let Distortion::Column { view: of, column, fault } = distortion
            && *of == view
        {
            distort_column(shared, columns, (column, *fault), &log_ends, rows);
        }
    }
}

fn possible(view: &'static str, columns: &Columns, query: &str, place: Place) -> Vec<Distortion> {
    let words: BTreeSet<_> = query.split(|c: char| !c.is_alphanumeric() && c != '_').collect();
    let mut found: Vec<_> = [RowFault::Stays, RowFault::IsMissing, RowFault::ComesLate]
        .map(|fault| Distortion::Rows { view, place, fault })
        .into();
    let read = columns.iter().filter(|(_, name, kind)| {
        words.contains(name.as_str()) && *kind != SqlType::Guid && !NAMING.contains(&name.as_str())
    });
    for (_, name, _) in read {
        let column = name.trim_end_matches("_desc");
        let is_coded = column == "current_state"
            || columns.iter().any(|(_, other, _)| *other == format!("{column}_desc"));
        let is_progress = column == "synchronization_state"
            || ["_lsn", "_queue_size"].iter().any(|end| column.ends_with(end));
        let faults = [
            Some(ColumnFault::Null),
            is_coded.then_some(ColumnFault::Unknown),
            (view == COPIES && is_progress && column != LOG_END).then_some(ColumnFault::Lags),
        ];
        let distortion = |fault| Distortion::Column { view, column: column.into(), fault };
        found.extend(faults.into_iter().flatten().map(distortion));
    }
    found
}

/// What tells a row from the other rows of its view.
fn identity(columns: &Columns, row: &[Value]) -> String {
    let naming = columns
        .iter()
        .filter(|(_, name, kind)| *kind == SqlType::Guid || name.starts_with("start_time"));
    format!("{:?}", Vec::from_iter(naming.map(|(index, ..)| row.get(*index))))
}

fn distort_rows(
    shared: &Shared,
    (view, columns): (&'static str, &Columns),
    (place, fault): (Place, RowFault),
    rows: &mut Rows,
) {
    let now = Instant::now();
    let is_here = place == place_of(shared);
    let is_side_view = SIDE_VIEWS.contains(&view);
    let links = shared.all_groups().into_iter().filter(|group| group.distributed);
    let links: Vec<_> = links.map(|link| Value::Guid(link.state().copy.config.id)).collect();
    let known = &mut shared.distorted().views.rows;
    let present: BTreeMap<_, _> =
        rows.iter().map(|row| ((view, identity(columns, row)), row.clone())).collect();
    for (key, row) in known.iter_mut().filter(|(key, _)| key.0 == view) {
        if !present.contains_key(key) {
            row.went.get_or_insert(now);
        }
    }
    for (key, values) in present {
        let came = known.get(&key).filter(|row| row.went.is_none()).map_or(now, |row| row.came);
        let is_of_link = links.iter().any(|link| values.contains(link));
        known.insert(key, KnownRow { values, came, went: None, is_of_link });
    }
    if !is_here {
        return;
    }
    let mut delays = Vec::new();
    match fault {
        RowFault::Stays => {
            for (_, row) in known.iter().filter(|(key, _)| key.0 == view) {
                let Some(went) = row.went else { continue };
                if is_side_view || row.is_of_link {
                    rows.push(row.values.clone());
                } else if now < went + LONG {
                    rows.push(row.values.clone());
                    delays.push((went, went + LONG));
                }
            }
        }
        RowFault::IsMissing if is_side_view => rows.clear(),
        RowFault::IsMissing | RowFault::ComesLate => {
            let delay = if fault == RowFault::ComesLate { LATE } else { LONG };
            rows.retain(|row| {
                let came = known.get(&(view, identity(columns, row))).map_or(now, |row| row.came);
                delays.extend((now < came + delay).then_some((came, came + delay)));
                now >= came + delay
            });
        }
    }
    let mut distortions = shared.faults.distortions();
    delays.retain(|delay| !distortions.delays.contains(delay));
    distortions.delays.extend(delays);
}

/// For each row, the end of the longest log of its database that this instance knows of.
fn log_ends(columns: &Columns, rows: &Rows) -> Vec<i128> {
    let cell = |row: &[Value], wanted: &str| {
        let (index, ..) = columns.iter().find(|(_, name, _)| name == wanted)?;
        row.get(*index).cloned()
    };
    let end = |row: &Vec<Value>| {
        let same =
            rows.iter().filter(|other| cell(other, "database_id") == cell(row, "database_id"));
        let ends = same.filter_map(|other| match cell(other, LOG_END)? {
            Value::Decimal(end) => Some(end),
            _ => None,
        });
        ends.max().unwrap_or_default()
    };
    rows.iter().map(end).collect()
}

fn distort_column(
    shared: &Shared,
    columns: &Columns,
    (column, fault): (&str, ColumnFault),
    log_ends: &[i128],
    rows: &mut Rows,
) {
    let pair = columns.iter().filter(|(_, name, _)| name.trim_end_matches("_desc") == column);
    let indexes: Vec<_> = pair.map(|(index, ..)| *index).collect();
    for (row, log_end) in rows.iter_mut().zip(log_ends.iter().copied()) {
        let key = (column.to_owned(), identity(columns, row));
        let cells = row.iter_mut().enumerate().filter(|(index, _)| indexes.contains(index));
        let cells: Vec<_> = cells.map(|(_, cell)| cell).collect();
        let values: Vec<_> = cells.iter().map(|cell| (**cell).clone()).collect();
        let shown = match fault {
            ColumnFault::Null => vec![Value::Null; values.len()],
            ColumnFault::Unknown => values.into_iter().map(unknown).collect(),
            ColumnFault::Lags => lagging(shared, key, values, log_end),
        };
        cells.into_iter().zip(shown).for_each(|(cell, value)| *cell = value);
    }
}

fn unknown(value: Value) -> Value {
    match value {
        Value::Null => Value::Null,
        Value::Text(_) => Value::Text("NOT_DOCUMENTED".into()),
        _ => Value::Int(99),
    }
}

fn lagging(
    shared: &Shared,
    key: (String, String),
    values: Vec<Value>,
    log_end: i128,
) -> Vec<Value> {
    let known = &mut shared.distorted().views.lagging;
    let is_kept = |old: &&LaggingValue| {
        old.values != values && old.log_end == log_end && old.since.elapsed() < LONG
    };
    if let Some(old) = known.get(&key).filter(is_kept) {
        return old.values.clone();
    }
    known.insert(key, LaggingValue { values: values.clone(), log_end, since: Instant::now() });
    values
}
