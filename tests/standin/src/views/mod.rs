//! Catalog views and DMVs with exact columns, order and types (SQL Server docs, one page per view).
//! They show one snapshot.
//!
//! A statement that names a view finds it as a temporary table of SQLite. The table is filled
//! before the statement and emptied after it.

mod agent;
mod backups;
mod cluster;
mod connections;
mod databases;
mod features;
mod group_databases;
mod groups;
pub mod headers;
mod log;
mod objects;
mod options;
mod pages;
mod performance;
mod principals;
mod security;
mod server;
mod sessions;
mod triggers;

use crate::{
    backup::{
        chain::Lsn,
        history::{Deleted, Taken},
    },
    catalog::Data,
    errors::{Message, SqlResult},
    tsql::{convert, emit::quote, kind, state::State},
    value::{SqlType, Value},
};
use rusqlite::Connection;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
};

pub use agent::is_of_agent;
pub use sessions::SYSTEM_SESSIONS;

pub type Rows = Vec<Vec<Value>>;

/// The columns that a version has: index, name and type.
type Present = Arc<[(usize, String, SqlType)]>;

pub struct View {
    /// `schema.name`, in the documented spelling.
    pub key: &'static str,
    /// The columns in order, separated by commas: `name type [>=major]`. A column with `>=major`
    /// exists from that version on. A `+` in a name stands for a blank.
    columns: &'static str,
    /// The server permission that a login needs. Without it, reading the view is error 300.
    permission: Option<&'static str>,
    /// Returns the rows, with the columns of all versions. The text is the name of the database to
    /// describe, in lower case.
    rows: fn(&State, &str) -> Rows,
}

/// For each parameter of a view that is a function: a condition on its rows `$row`, in SQLite.
/// Other views have none.
pub fn parameters(key: &str) -> &'static [&'static str] {
    match key {
        "sys.dm_db_log_stats" => &["$row.database_id = $value"],
        "sys.dm_os_volume_stats" => &["$row.database_id = $value", "$row.file_id = $value"],
        "sys.dm_io_virtual_file_stats" => {
            &["coalesce($row.database_id = $value, 1)", "coalesce($row.file_id = $value, 1)"]
        }
        // The first and the last LSN, as `0x00000025:00000010:0001` or NULL.
        "sys.fn_dblog" => &[
            "coalesce($row.`Current LSN` >= substr($value, 3), 1)",
            "coalesce($row.`Current LSN` <= substr($value, 3), 1)",
        ],
        _ => &[],
    }
}

fn all() -> impl Iterator<Item = &'static View> {
    [
        groups::VIEWS,
        cluster::VIEWS,
        group_databases::VIEWS,
        connections::VIEWS,
        databases::VIEWS,
        log::VIEWS,
        pages::VIEWS,
        security::VIEWS,
        principals::VIEWS,
        server::VIEWS,
        performance::VIEWS,
        options::VIEWS,
        features::VIEWS,
        sessions::VIEWS,
        triggers::VIEWS,
        objects::VIEWS,
        backups::VIEWS,
        agent::VIEWS,
    ]
    .into_iter()
    .flatten()
}

/// Finds a view that exists in every database.
pub fn find(schema: &str, name: &str) -> Option<&'static View> {
    if schema.eq_ignore_ascii_case("dbo") { None } else { named(schema, name) }
}

/// Finds a view. `msdb` has additional views in the schema `dbo`, which a statement need not name.
pub fn find_in(database: &str, schema: &str, name: &str) -> Option<&'static View> {
    let own = database.eq_ignore_ascii_case("msdb")
        && (schema.is_empty() || schema.eq_ignore_ascii_case("dbo"));
    if own { named("dbo", name) } else { find(schema, name) }
}

fn named(schema: &str, name: &str) -> Option<&'static View> {
    all().find(|view| {
        let (own, view) = view.key.split_once('.').unwrap_or_default();
        own.eq_ignore_ascii_case(schema) && view.eq_ignore_ascii_case(name)
    })
}

/// The server permission that a view needs, if any.
pub fn permission(key: &str) -> Option<&'static str> {
    all().find(|view| view.key == key).and_then(|view| view.permission)
}

/// Splits `a b(1,2), c d` at commas outside parentheses.
fn split(columns: &str) -> Vec<&str> {
    let mut depth = 0usize;
    columns
        .split(|c| {
            match c {
                '(' => depth += 1,
                ')' => depth = depth.saturating_sub(1),
                _ => {}
            }
            c == ',' && depth == 0
        })
        .map(str::trim)
        .filter(|column| !column.is_empty())
        .collect()
}

fn present(columns: &str, major: u32) -> Present {
    let columns = split(columns).into_iter().enumerate();
    columns
        .filter_map(|(index, column)| {
            let mut words = column.split_whitespace();
            let (name, kind) = (words.next()?, words.next()?);
            let since =
                words.next().and_then(|mark| mark.trim_start_matches(">=").parse::<u32>().ok());
            let kind = kind::from_text(kind, None).unwrap_or(SqlType::NVarChar(4000));
            since.is_none_or(|since| since <= major).then(|| (index, name.replace('+', " "), kind))
        })
        .collect()
}

impl View {
    fn present(&self, major: u32) -> Present {
        static KNOWN: Mutex<BTreeMap<(&str, u32), Present>> = Mutex::new(BTreeMap::new());
        let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        known.entry((self.key, major)).or_insert_with(|| present(self.columns, major)).clone()
    }

    /// The names and types of the columns in a major version.
    pub fn columns(&self, major: u32) -> Vec<(String, SqlType)> {
        self.present(major).iter().map(|(_, name, kind)| (name.clone(), *kind)).collect()
    }
}

/// A view with its rows.
pub struct Filled {
    key: &'static str,
    columns: Present,
    rows: Rows,
    /// For the backup history: all backups, and the rows that were deleted. They grow to thousands,
    /// so the temporary table is not emptied, and only gets the changes.
    history: Option<(Arc<Vec<Taken>>, Arc<Deleted>)>,
    /// For `sys.configurations`: the catalog. That temporary table is not emptied either.
    options: Option<Arc<Data>>,
}

/// Reads the rows of a view for a database and a query.
pub fn rows(key: &str, state: &State, database: &str, query: &str) -> SqlResult<Filled> {
    let view = all().find(|view| view.key == key);
    let view =
        view.ok_or_else(|| Message::new(208, 16, format!("Invalid object name '{key}'.")))?;
    let (columns, mut rows) = (view.present(state.server.major()), (view.rows)(state, database));
    let shared = state.server.instance.shared();
    crate::distortions::views::apply(shared, (view.key, &columns), query, &mut rows);
    let clock = &shared.clock;
    let is_utc = clock.named_zone().is_none() && clock.zone() == 0
        || key == "sys.dm_database_encryption_keys";
    // Times are local, unless the name of the column or the page of the view says otherwise. Those
    // before 1970 stand for "never".
    for (index, ..) in columns.iter().filter(|(_, name, _)| !is_utc && !name.ends_with("_utc")) {
        for row in &mut rows {
            if let Some(Value::DateTime(at @ 1..)) = row.get_mut(*index) {
                *at = clock.local(*at);
            }
        }
    }
    Ok(Filled {
        key: view.key,
        columns,
        rows,
        history: key
            .starts_with("dbo.backup")
            .then(|| (state.server.history.all(), state.server.history.deleted())),
        options: (key == options::KEY).then(|| state.data.clone()),
    })
}

fn failed(error: rusqlite::Error) -> Message {
    Message::new(50_000, 16, error.to_string())
}

impl Filled {
    fn is_kept(&self) -> bool {
        self.history.is_some() || self.options.is_some()
    }

    fn option_changes(&self) -> Option<i64> {
        self.options.as_ref().map(|data| data.option_changes)
    }

    /// The places of the columns that a query in lower case may read. Some views have a hundred.
    pub fn read_by(&self, query: &str) -> Vec<usize> {
        let needs_all =
            self.is_kept() || query.matches('*').count() > query.matches("count(*)").count();
        let is_read = |name: &str| needs_all || query.contains(&name.to_ascii_lowercase());
        self.columns
            .iter()
            .enumerate()
            .filter(|(_, (_, name, _))| is_read(name))
            .map(|(place, _)| place)
            .collect()
    }

    /// Whether both are known to have the same values in these columns.
    pub fn agrees_with(&self, other: &Self, places: &[usize]) -> bool {
        let is_same = |index: usize| {
            self.rows.iter().zip(&other.rows).all(|(a, b)| a.get(index) == b.get(index))
        };
        self.history.is_none()
            && self.option_changes() == other.option_changes()
            && self.rows.len() == other.rows.len()
            && places
                .iter()
                .filter_map(|place| self.columns.get(*place))
                .all(|(index, ..)| is_same(*index))
    }

    /// Fills these columns of the temporary table, which is empty. It creates the table when a
    /// connection uses the view for the first time.
    pub fn fill(&self, connection: &Connection, places: &[usize]) -> SqlResult<()> {
        let read: Vec<_> =
            places.iter().filter_map(|place| Some((*place, self.columns.get(*place)?))).collect();
        let marks = ",?".repeat(self.columns.len().saturating_sub(1));
        let insert = format!("INSERT INTO temp.{} VALUES (?{marks})", quote(self.key));
        if !connection.is_autocommit() {
            // A rollback may have taken the table away from under its cached statement.
            self.create(connection)?;
        }
        let mut insert = match connection.prepare_cached(&insert) {
            Ok(insert) => insert,
            Err(_) => {
                self.create(connection)?;
                connection.prepare_cached(&insert).map_err(failed)?
            }
        };
        for row in self.rows.iter().chain(&self.missing(connection)?) {
            for (place, (index, _, kind)) in &read {
                let value = convert::to_lite(row.get(*index).unwrap_or(&Value::Null), *kind);
                insert.raw_bind_parameter(place + 1, value).map_err(failed)?;
            }
            insert.raw_execute().map_err(failed)?;
        }
        Ok(())
    }

    /// The rows that a kept table lacks.
    fn missing(&self, connection: &Connection) -> SqlResult<Rows> {
        if let Some(data) = &self.options {
            return options::missing(connection, data).map_err(failed);
        }
        let Some(((all, deleted), (_, id, _))) = self.history.as_ref().zip(self.columns.first())
        else {
            return Ok(vec![]);
        };
        let table = format!("temp.{}", quote(self.key));
        let range = format!("SELECT IFNULL(MIN({id}), 0), IFNULL(MAX({id}), 0) FROM {table}");
        let (first, last): (i64, i64) = connection
            .query_row(&range, [], |row| Ok((row.get(0)?, row.get(1)?)))
            .map_err(failed)?;
        let mut rows = backups::history(self.key, &self.columns, all, last as usize);
        if let Some(deleted) = deleted.get(self.key) {
            let ids: Vec<_> = deleted.range(first..=last).map(i64::to_string).collect();
            let delete = format!("DELETE FROM {table} WHERE {id} IN ({})", ids.join(", "));
            connection.execute(&delete, []).map_err(failed)?;
            rows.retain(|row| !matches!(row.first(), Some(Value::Int(id)) if deleted.contains(id)));
        }
        Ok(rows)
    }

    fn create(&self, connection: &Connection) -> SqlResult<()> {
        let columns = self.columns.iter().map(|(_, name, kind)| {
            let collate =
                if kind::is_text(*kind) || *kind == SqlType::Guid { " COLLATE TSQL" } else { "" };
            format!("{} {}{collate}", quote(name), kind::declared(*kind))
        });
        let columns = columns.collect::<Vec<_>>().join(", ");
        connection
            .execute_batch(&format!(
                "CREATE TEMP TABLE IF NOT EXISTS {} ({columns})",
                quote(self.key)
            ))
            .map_err(failed)
    }

    /// Empties the temporary table.
    pub fn clear(&self, connection: &Connection) -> SqlResult<()> {
        if self.is_kept() {
            return Ok(());
        }
        let delete = format!("DELETE FROM temp.{}", quote(self.key));
        connection
            .prepare_cached(&delete)
            .and_then(|mut delete| delete.execute([]))
            .map(drop)
            .map_err(failed)
    }
}

fn text(value: impl Into<String>) -> Value {
    Value::Text(value.into())
}

fn int(value: impl Into<i64>) -> Value {
    Value::Int(value.into())
}

fn lsn(lsn: Lsn) -> Value {
    Value::Decimal(lsn.number())
}

/// The value, or NULL.
fn maybe<T>(value: Option<T>, show: impl FnOnce(T) -> Value) -> Value {
    value.map_or(Value::Null, show)
}

/// Converts a system time to a `datetime`.
fn moment(at: std::time::SystemTime) -> Value {
    let since = at.duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    Value::DateTime(i64::try_from(since.as_micros()).unwrap_or(i64::MAX))
}

/// The names of all views.
pub fn keys() -> Vec<&'static str> {
    all().map(|view| view.key).collect()
}
