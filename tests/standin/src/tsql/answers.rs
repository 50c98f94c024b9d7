//! Runs translated queries in SQLite. Probes ask the system views the same thing again and again,
//! so a session keeps its last answers, and gives one again while everything that went into it is
//! unchanged.

use super::{emit::EmittedQuery, functions, state::State};
use crate::{errors::SqlResult, instance::RowSet, store::database::rows, views::Filled};
use rusqlite::{Connection, functions::FunctionFlags, types::Value as Lite};
use std::{cell::RefCell, collections::BTreeMap, sync::Arc};

/// A session forgets its answers when it has so many.
const MOST: usize = 64;

/// What a query has asked while it ran.
#[derive(Default)]
struct Asked {
    /// The calls of `tsql_state`: arguments and result.
    calls: Vec<(Vec<Lite>, Lite)>,
    /// Most queries that name the time need it only for some rows.
    time: bool,
}

/// What a query reads beside the tables of users.
pub struct Inputs {
    pub views: Vec<Filled>,
    pub parameters: Vec<(String, Lite)>,
    /// The parameters with the present time.
    pub times: Vec<(String, Lite)>,
    pub state: Option<Arc<State>>,
}

struct Answer {
    views: Vec<Filled>,
    /// For each view, the places of the columns that the query reads.
    columns: Vec<Vec<usize>>,
    parameters: Vec<(String, Lite)>,
    times: Vec<(String, Lite)>,
    asked: Asked,
    rows: RowSet,
}

impl Answer {
    fn holds_for(&self, inputs: &Inputs) -> bool {
        let mut views = self.views.iter().zip(&inputs.views).zip(&self.columns);
        let called = |arguments: &[Lite]| inputs.state.as_ref()?.function(arguments).ok();
        self.parameters == inputs.parameters
            && (!self.asked.time || self.times == inputs.times)
            && self.views.len() == inputs.views.len()
            && views.all(|((before, now), columns)| before.agrees_with(now, columns))
            && self
                .asked
                .calls
                .iter()
                .all(|(arguments, result)| called(arguments).as_ref() == Some(result))
    }
}

/// By the text of the query.
#[derive(Default)]
pub struct Answers(BTreeMap<String, Answer>);

impl Answers {
    pub fn run(
        &mut self,
        connection: &Connection,
        query: &EmittedQuery,
        inputs: Inputs,
    ) -> SqlResult<RowSet> {
        let known = self.0.get(&query.sql);
        if let Some(answer) = known.filter(|answer| answer.holds_for(&inputs)) {
            return Ok(answer.rows.clone());
        }
        let Inputs { views, parameters, times, state } = inputs;
        let text = query.sql.to_ascii_lowercase();
        let columns = match known.filter(|answer| answer.views.len() == views.len()) {
            Some(answer) => answer.columns.clone(),
            None => views.iter().map(|view| view.read_by(&text)).collect(),
        };
        RUNNING.set((state, Asked::default()));
        let filled = views
            .iter()
            .zip(&columns)
            .try_for_each(|(view, columns)| view.fill(connection, columns));
        let rows =
            filled.and_then(|()| rows(connection, &query.sql, &[&parameters[..], &times].concat()));
        let (_, asked) = RUNNING.take();
        let cleared = views.iter().try_for_each(|view| view.clear(connection));
        let rows = rows?;
        cleared?;
        if !views.is_empty() && query.used.databases.is_empty() && !text.contains("tsql_newid") {
            if self.0.len() >= MOST {
                self.0.clear();
            }
            self.0.insert(
                query.sql.clone(),
                Answer { views, columns, parameters, times, asked, rows: rows.clone() },
            );
        }
        Ok(rows)
    }
}

thread_local! {
    /// The state that functions in the running statement read. A function that is registered again
    /// for each statement would keep the server alive, and SQLite would discard all prepared
    /// statements.
    static RUNNING: RefCell<(Option<Arc<State>>, Asked)> = RefCell::default();
}

/// Registers `tsql_state`, through which functions ask the server, and `tsql_time`, which notes that
/// its argument was needed.
pub fn install(connection: &Connection) -> rusqlite::Result<()> {
    connection.create_scalar_function("tsql_time", 1, FunctionFlags::SQLITE_UTF8, |context| {
        RUNNING.with_borrow_mut(|(_, asked)| asked.time = true);
        context.get::<Lite>(0)
    })?;
    connection.create_scalar_function("tsql_state", -1, FunctionFlags::SQLITE_UTF8, |context| {
        let arguments = (0..context.len())
            .map(|index| context.get(index))
            .collect::<rusqlite::Result<Vec<Lite>>>()?;
        RUNNING.with_borrow_mut(|(state, asked)| {
            let Some(state) = state else { return Ok(Lite::Null) };
            let result =
                state.function(&arguments).map_err(|message| functions::raise(&message))?;
            asked.calls.push((arguments, result.clone()));
            Ok(result)
        })
    })
}
