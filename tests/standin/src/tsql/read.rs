//! Runs queries and evaluates expressions.

use super::{
    answers::Inputs,
    convert,
    emit::{EmittedQuery, Emitter, Facts, LOCAL, NOW, NamedKind, Own, Written},
    kind,
    parse::not_supported,
    problem,
    session::{Out, Session},
    state::State,
};
use crate::{
    backup::chain::Lsn,
    catalog::On,
    errors::{Message, SqlResult},
    instance::RowSet,
    store::database::Database,
    value::{Column, Output, SqlType, Value},
    views,
};
use rusqlite::{Connection, types::Value as Lite};
use sqlparser::ast::Expr;
use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    sync::{Arc, PoisonError},
};

pub struct ResultSet {
    pub columns: Vec<Column>,
    pub rows: Vec<Vec<Value>>,
}

/// Answers the emitter's questions about a session.
pub struct SessionFacts<'s> {
    session: &'s Session,
    /// Why a database could not be read.
    problem: RefCell<Option<Message>>,
    /// Whether an answer may be different the next time.
    varies: Cell<bool>,
}

impl<'s> SessionFacts<'s> {
    pub fn new(session: &'s Session) -> Self {
        Self { session, problem: RefCell::default(), varies: Cell::new(false) }
    }

    /// Chooses the error to report. An error from opening a database comes before the unknown table
    /// in it.
    pub fn decide(&self, message: Message) -> Message {
        self.problem.borrow_mut().take().unwrap_or(message)
    }
}

impl Facts for SessionFacts<'_> {
    fn is_truncated(&self, lsn: &str) -> bool {
        self.varies.set(true);
        let shared = self.session.server.instance.shared();
        let truncated = shared.database(&self.session.database).map_or(0, |it| it.truncated());
        truncated > 0
            && lsn.trim_start_matches("0x") <= Lsn::of(truncated).text().as_str()
            && !shared.faults.get().reads_from_truncated_log
    }

    fn global(&self, name: &str) -> Option<(Value, SqlType)> {
        self.varies.set(true);
        let session = self.session;
        let config = session.server.instance.config();
        let text = |text: &str| (Value::Text(text.into()), SqlType::NVarChar(4000));
        let int = |value: i64| (Value::Int(value), SqlType::Int);
        Some(match name {
            "@@VERSION" => text(&session.server.banner()),
            "@@SERVERNAME" => (Value::Text(config.server_name.clone()), SqlType::NVarChar(128)),
            "@@SERVICENAME" => (Value::Text("MSSQLSERVER".into()), SqlType::NVarChar(128)),
            "@@LANGUAGE" => (Value::Text("us_english".into()), SqlType::NVarChar(128)),
            "@@SPID" => (Value::Int(i64::from(session.entry.spid)), SqlType::SmallInt),
            "@@TRANCOUNT" => int(i64::from(session.depth)),
            "@@ROWCOUNT" => int(session.rowcount),
            "@@ERROR" => int(i64::from(session.error)),
            "@@NESTLEVEL" => int(i64::from(session.nesting)),
            "@@IDENTITY" => (
                session.identity.map_or(Value::Null, |id| Value::Decimal(i128::from(id))),
                SqlType::Decimal { precision: 38, scale: 0 },
            ),
            "@@LOCK_TIMEOUT" => {
                int(session.lock_timeout.map_or(-1, |t| i64::try_from(t.as_millis()).unwrap_or(-1)))
            }
            "@@MAX_CONNECTIONS" => int(32_767),
            "@@OPTIONS" => int(if session.xact_abort { 16_384 } else { 0 } + 5_496),
            "@@DATEFIRST" => (Value::Int(7), SqlType::TinyInt),
            "@@PROCID" => int(0),
            "@@CURSOR_ROWS" => int(session.cursors.rows),
            "@@FETCH_STATUS" => int(session.cursors.status),
            "@@TEXTSIZE" => int(2_147_483_647),
            // The major version, the minor version and the build in one number.
            "@@MICROSOFTVERSION" => {
                let part = |at| {
                    config
                        .version
                        .split('.')
                        .nth(at)
                        .and_then(|part| part.parse::<i64>().ok())
                        .unwrap_or(0)
                };
                int((part(0) << 24) + (part(1) << 16) + part(2))
            }
            _ => return None,
        })
    }

    fn variable(&self, name: &str) -> Option<SqlType> {
        self.varies.set(true);
        self.session.variables.get(name).map(|(kind, _)| *kind)
    }

    fn columns(&self, database: &str, table: &str) -> Option<Vec<(String, SqlType)>> {
        self.varies.set(true);
        match self.session.described(database) {
            Ok(described) => described.schema.columns(table),
            Err(message) => {
                *self.problem.borrow_mut() = Some(message);
                None
            }
        }
    }

    fn system_view(
        &self,
        database: Option<&str>,
        schema: &str,
        name: &str,
    ) -> Option<(&'static str, Vec<(String, SqlType)>)> {
        let view = views::find_in(database.unwrap_or(&self.session.database), schema, name)?;
        Some((view.key, view.columns(self.session.server.major())))
    }

    fn now(&self) -> i64 {
        self.varies.set(true);
        self.session.server.now()
    }

    fn zone(&self) -> i64 {
        self.session.server.instance.shared().clock.zone()
    }

    fn uuid(&self) -> uuid::Uuid {
        self.varies.set(true);
        self.session.server.instance.shared().uuid()
    }

    fn database(&self) -> &str {
        &self.session.database
    }

    fn own(&self) -> Own {
        self.session.temporary.own
    }
}

/// The state of a message that stands for a database with an open transaction. Its readers wait, as
/// they wait for locks in SQL Server.
pub const LOCKED: u8 = 99;

/// Reads a database. While a transaction is open in it, the error is 1222 with the state [`LOCKED`]
/// and the name of the database in `procedure`.
pub fn read<T>(
    database: &Database,
    work: impl FnOnce(&mut Connection) -> SqlResult<T>,
) -> SqlResult<T> {
    database.with_reader(work).map_err(|message| {
        if !message.text.contains("database is locked") && !message.text.contains("table is locked")
        {
            return message;
        }
        Message { procedure: database.name().into(), ..lock_timeout().state(LOCKED) }
    })
}

pub fn lock_timeout() -> Message {
    Message::new(1222, 16, "Lock request time out period exceeded.").state(51)
}

impl Session {
    /// Waits for the end of the transaction that a [`LOCKED`] message names, but not longer than
    /// SET LOCK_TIMEOUT allows.
    pub(super) async fn unlocked(&self, message: &Message) -> SqlResult<()> {
        let Some(database) = self.server.instance.shared().database(&message.procedure) else {
            return Ok(());
        };
        match self.lock_timeout {
            None => {
                database.quiet().await;
                Ok(())
            }
            Some(limit) => {
                tokio::time::timeout(limit, database.quiet()).await.map_err(|_| lock_timeout())
            }
        }
    }

    /// Runs `work` on a connection that shows a database as this session sees it.
    pub(super) fn on_connection<T>(
        &self,
        database: &str,
        work: impl FnOnce(&mut Connection) -> SqlResult<T>,
    ) -> SqlResult<T> {
        if let Some(open) =
            self.transaction.as_ref().filter(|open| open.database.eq_ignore_ascii_case(database))
        {
            return open.inner.with_connection(work);
        }
        let opened = self.server.instance.open(database, self.read_only_intent)?;
        if !database.eq_ignore_ascii_case(&self.database) {
            self.admitted(&opened)?;
        }
        read(&opened, work)
    }

    fn emit(
        &self,
        work: impl FnOnce(Emitter<'_>) -> SqlResult<EmittedQuery>,
    ) -> SqlResult<EmittedQuery> {
        let facts = SessionFacts::new(self);
        work(Emitter::new(&facts, false)).map_err(|message| facts.decide(message))
    }

    /// Translates a query for SQLite. Queries of system views alone always have the same
    /// translation, which is long and therefore kept.
    fn emitted(&self, written: &Written) -> SqlResult<Arc<EmittedQuery>> {
        let place = (self.database.clone(), self.server.major());
        let known = || written.emitted.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(emitted) = known().get(&place) {
            return Ok(emitted.clone());
        }
        let facts = SessionFacts::new(self);
        let emitted = Emitter::new(&facts, false).whole_query(&written.query);
        let emitted = Arc::new(emitted.map_err(|message| facts.decide(message))?);
        if !facts.varies.get() {
            known().insert(place, emitted.clone());
        }
        Ok(emitted)
    }

    /// Evaluates an expression. Returns its value and its type.
    pub(super) fn scalar(&self, expression: &Expr) -> SqlResult<(Value, SqlType)> {
        let emitted = self.emit(|emitter| emitter.whole_expression(expression))?;
        let set = self.evaluate(&emitted)?;
        let kind = set.columns.first().map_or(SqlType::Int, |column| column.kind);
        Ok((
            set.rows
                .into_iter()
                .next()
                .and_then(|row| row.into_iter().next())
                .unwrap_or(Value::Null),
            kind,
        ))
    }

    /// Evaluates an expression and converts its value to type `kind`, as for a variable.
    pub(super) fn assigned(&self, expression: &Expr, kind: SqlType) -> SqlResult<Value> {
        let (value, from) = self.scalar(expression)?;
        Self::converted(value, from, kind)
    }

    /// Evaluates an expression as an integer.
    pub(super) fn integer(&self, expression: &Expr) -> SqlResult<i64> {
        match self.assigned(expression, SqlType::BigInt)? {
            Value::Int(value) => Ok(value),
            _ => Ok(0),
        }
    }

    /// Whether a condition is true. An unknown result counts as false.
    pub(super) fn condition(&self, condition: &Expr) -> SqlResult<bool> {
        let emitted = self.emit(|emitter| emitter.whole_condition(condition))?;
        let set = self.evaluate(&emitted)?;
        Ok(set.rows.first().and_then(|row| row.first()) == Some(&Value::Int(1)))
    }

    /// Runs a SELECT. It sends rows to the client, or assigns values to variables.
    pub(super) fn select(&mut self, written: &Written, out: Out<'_>) -> SqlResult<()> {
        let emitted = self.emitted(written)?;
        let set = self.evaluate(&emitted)?;
        self.rowcount = i64::try_from(set.rows.len()).unwrap_or(i64::MAX);
        if emitted.assignments.iter().any(Option::is_some) {
            // Without rows the variables keep their values. If there are several rows, the last one
            // counts.
            if let Some(row) = set.rows.into_iter().next_back() {
                for ((variable, value), column) in
                    emitted.assignments.iter().zip(row).zip(&set.columns)
                {
                    if let Some((variable, slot)) =
                        variable.as_ref().and_then(|v| self.variables.get(v).map(|s| (v, s.0)))
                    {
                        let value = Self::converted(value, column.kind, slot)?;
                        self.variables.insert(variable.clone(), (slot, value));
                    }
                }
            }
            out(Output::Done(None));
            return Ok(());
        }
        out(Output::Rows { columns: set.columns, rows: set.rows });
        out(Output::Done(None));
        Ok(())
    }

    /// The variables as parameters for SQLite.
    pub(super) fn parameters(&self) -> Vec<(String, Lite)> {
        self.variables
            .iter()
            .map(|(name, (kind, value))| (name.clone(), convert::to_lite(value, *kind)))
            .collect()
    }

    /// Runs a translated query. All system views in it show the same moment.
    pub(super) fn evaluate(&self, emitted: &EmittedQuery) -> SqlResult<ResultSet> {
        self.may_read(&emitted.used)?;
        let used = &emitted.used;
        if used.databases.len() > 1 {
            return Err(not_supported("A query over several databases"));
        }
        let database = used.databases.first().map_or("tempdb", String::as_str);
        let mut state = None;
        let mut filled = Vec::new();
        if used.state || !used.views.is_empty() {
            // Each view has one temporary table.
            let keys: BTreeSet<_> = used.views.iter().map(|(key, _)| key).collect();
            if keys.len() < used.views.len() {
                return Err(super::parse::not_supported(
                    "A view of two databases in one statement",
                ));
            }
            let mut described: BTreeSet<String> =
                used.views.iter().map(|(_, database)| database.clone()).collect();
            described.extend(used.asked.iter().cloned());
            // For a login that may use every database, it is not necessary to check each of them.
            if used.everywhere
                && !self.is_sysadmin()
                && !self.holds("CONNECT ANY DATABASE", &On::Server)
            {
                described.extend(
                    self.server
                        .instance
                        .snapshot()
                        .databases
                        .keys()
                        .map(|name| name.to_lowercase()),
                );
            }
            let mut moment = State::take(self, &described)?;
            if used.views.iter().any(|(key, _)| views::is_of_agent(key)) {
                moment.agent = self.agent_tables()?;
            }
            let moment = Arc::new(moment);
            for (key, of) in &used.views {
                filled.push(views::rows(key, &moment, of, &emitted.sql)?);
            }
            state = Some(moment);
        }
        let parameters = self.parameters();
        let (now, zone) = (self.server.now(), self.server.instance.shared().clock.zone());
        let times = [(NOW, now), (LOCAL, now + zone)]
            .into_iter()
            .filter(|(name, _)| emitted.sql.contains(name));
        let times = times.map(|(name, at)| (name.into(), Lite::Text(convert::moment_text(at))));
        let inputs = Inputs { views: filled, parameters, times: times.collect(), state };
        let set = self.on_connection(database, |connection| {
            let mut answers = self.answers.lock().unwrap_or_else(PoisonError::into_inner);
            answers
                .run(connection, emitted, inputs)
                .map_err(|message| problem::translate(message, Some(connection)))
        })?;
        Ok(typed(set, &emitted.columns))
    }
}

/// Finds the types of the columns: from the translation, else from their declaration, else from the
/// values.
pub fn typed(set: RowSet, emitted: &[NamedKind]) -> ResultSet {
    let same = emitted.len() == set.columns.len();
    let columns: Vec<Column> = set
        .columns
        .iter()
        .enumerate()
        .map(|(index, (name, declared))| {
            let known = emitted.get(index).filter(|_| same);
            let declared = || declared.as_ref().and_then(|text| kind::from_text(text, None).ok());
            let kind = known.and_then(|(_, kind)| *kind).or_else(declared);
            let kind =
                kind.unwrap_or_else(|| by_values(set.rows.iter().filter_map(|row| row.get(index))));
            let name = known.map_or_else(|| name.clone(), |(name, _)| name.clone());
            Column { name, kind, nullable: true }
        })
        .collect();
    let rows = set.rows.into_iter().map(|row| {
        row.into_iter()
            .zip(&columns)
            .map(|(value, column)| convert::from_lite(value, column.kind))
            .collect()
    });
    ResultSet { rows: rows.collect(), columns }
}

fn by_values<'v>(values: impl Iterator<Item = &'v Lite>) -> SqlType {
    let mut kind = SqlType::Int;
    for value in values {
        match value {
            Lite::Null => {}
            Lite::Integer(i) if i32::try_from(*i).is_ok() => {}
            Lite::Integer(_) => kind = SqlType::BigInt,
            Lite::Real(_) => return SqlType::Float,
            Lite::Text(text) if text.chars().count() > 4000 => return SqlType::NVarCharMax,
            Lite::Text(_) => kind = SqlType::NVarChar(4000),
            Lite::Blob(_) => return SqlType::VarBinaryMax,
        }
    }
    kind
}
