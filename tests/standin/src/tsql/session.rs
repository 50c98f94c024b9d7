//! One logged-in session: its state, and the functions that clients call through the TDS protocol.

use super::{
    answers::Answers,
    ast::TransactionStatement,
    context::Context,
    convert,
    cursor::Cursors,
    objects::Temporary,
    parse,
    run::Ending,
    state::{Described, Version},
};
use crate::{
    catalog::On,
    errors::{Message, SqlResult},
    faults::CommitEnding,
    instance::Transaction,
    server::{Presence, Server, SessionEntry},
    store::transaction::GIVEN_UP,
    tds::{LoginRequest, SqlSession},
    value::{Output, Parameter, SqlType, Value},
};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError, atomic::Ordering},
    time::Duration,
};

/// Receives the outputs of a batch.
pub type Out<'a> = &'a mut (dyn FnMut(Output) + Send);

/// The variables of a batch, by name in lower case.
pub type Variables = BTreeMap<String, (SqlType, Value)>;

/// An open transaction. It belongs to one database, and no other database can take part.
pub struct OpenTransaction {
    pub database: String,
    pub inner: Transaction,
}

pub struct Session {
    pub(super) server: Server,
    pub(super) entry: Arc<SessionEntry>,
    pub(super) login: String,
    /// The user of a database as which the session runs. It then does not have its login's
    /// permissions on the server: see [`super::context`].
    pub(super) user: Option<(String, i32)>,
    pub(super) contexts: Vec<Context>,
    pub(super) database: String,
    /// The database of the login. A reset is like a logout and a login (MS-TDS, "Status",
    /// RESETCONNECTION).
    first_database: String,
    pub(super) read_only_intent: bool,
    route: Option<(String, u16)>,
    pub(super) variables: Variables,
    pub(super) xact_abort: bool,
    pub(super) lock_timeout: Option<Duration>,
    pub(super) identity_insert: Option<String>,
    pub(super) transaction: Option<OpenTransaction>,
    pub(super) open_load: Option<super::procedures::load::OpenLoad>,
    pub(super) depth: u32,
    pub(super) doomed: bool,
    pub(super) context: BTreeMap<String, (Value, bool)>,
    pub(super) rowcount: i64,
    pub(super) error: i32,
    pub(super) identity: Option<i64>,
    pub(super) caught: Vec<Message>,
    pub(super) tries: u32,
    pub(super) nesting: u32,
    pub(super) temporary: Temporary,
    pub(super) cursors: Cursors,
    /// The descriptions of databases, each with the commit at which it was read.
    pub(super) described: Mutex<BTreeMap<String, (Version, Arc<Described>)>>,
    pub(super) answers: Mutex<Answers>,
    /// Why a connection pool can no longer use this session.
    pub(super) refused: Option<Message>,
    /// This must be the last field, because it is dropped last: views show the session until its
    /// transaction is rolled back.
    pub(super) presence: Arc<Presence>,
}

pub(super) fn login_failed(user: &str) -> Message {
    Message::new(18_456, 14, format!("Login failed for user '{user}'."))
}

fn cannot_open(database: &str) -> Message {
    Message::new(
        4060,
        11,
        format!("Cannot open database \"{database}\" requested by the login. The login failed."),
    )
}

impl Session {
    /// Logs in.
    ///
    /// Errors: 18456 (always with state 1, because only the errorlog has the reason), 18470, 18486
    /// to 18488, 17892 if a logon trigger refuses the login, 4060, 4064, and errors of the
    /// database.
    pub async fn login(server: &Server, request: LoginRequest) -> Result<Self, Message> {
        server.instance.responsive().await;
        let mut session = match Self::contained_user(server, &request) {
            Some(session) => session?,
            None => Self::authenticate(server, &request)?,
        };
        session.fire_logon().await?;
        if request.read_only_intent {
            session.route = server.route(&request.database)?;
            // A primary that takes no readers still routes them, if they may use the database.
            session.read_only_intent = session.route.is_none();
        }
        session.enter(&request).await?;
        Ok(session)
    }

    /// Logs in over the dedicated administrator connection, for which logon triggers do not run.
    /// Only members of sysadmin can use it, one at a time (error 17810).
    pub async fn login_dedicated(server: &Server, request: LoginRequest) -> Result<Self, Message> {
        server.instance.responsive().await;
        let mut session = Self::authenticate(server, &request)?;
        if !session.is_sysadmin() {
            return Err(login_failed(&request.user));
        }
        if !server.take_dedicated(&session.presence) {
            let text = "Could not connect because the maximum number of '1' dedicated \
                        administrator connections already exists. Before a new connection can be \
                        made, the existing dedicated administrator connection must be dropped, \
                        either by logging off or ending the process.";
            return Err(Message::new(17_810, 20, text).state(2));
        }
        session.enter(&request).await?;
        Ok(session)
    }

    /// Checks the login and its password. Returns a session in master.
    fn authenticate(server: &Server, request: &LoginRequest) -> Result<Self, Message> {
        let refused = |reason: &str| {
            tracing::info!(
                "Error: 18456, Severity: 14. Login failed for user '{}'. Reason: {reason}",
                request.user
            );
            login_failed(&request.user)
        };
        let login = server.catalog.read().login(&request.user).cloned();
        let login =
            login.ok_or_else(|| refused("Could not find a login matching the name provided."))?;
        if !login.accepts(&request.password) {
            return Err(refused("Password did not match that for the login provided."));
        }
        if let Some(message) = login.refusal() {
            tracing::info!("Error: {}, Severity: 14. {}", message.number, message.text);
            return Err(message);
        }
        if !server.catalog.read().holds(&login.name, "CONNECT SQL", &On::Server) {
            return Err(refused("The login has no CONNECT SQL permission."));
        }
        let entry = server.open_session(&login.name, &request.application, &request.host, "master");
        Ok(Self::new(server, entry, &login.name, request.read_only_intent))
    }

    /// Changes to the database that the client asked for, or else to the default database of the
    /// login.
    async fn enter(&mut self, request: &LoginRequest) -> Result<(), Message> {
        let asked = !request.database.is_empty();
        let own = self
            .server
            .catalog
            .read()
            .login(&self.login)
            .map(|login| login.default_database.clone());
        let wanted =
            if asked { request.database.clone() } else { own.unwrap_or_else(|| "master".into()) };
        self.first_database.clone_from(&wanted);
        let changed = loop {
            match self.change_database(&wanted) {
                Err(message) if message.state == super::read::LOCKED => {
                    self.unlocked(&message).await?
                }
                other => break other,
            }
        };
        match changed {
            Ok(()) => Ok(()),
            Err(_) if !asked => {
                Err(Message::new(4064, 11, "Cannot open user default database. Login failed."))
            }
            Err(error) if [911, 916].contains(&error.number) => Err(cannot_open(&wanted)),
            Err(error) => Err(error),
        }
    }

    pub(super) fn new(
        server: &Server,
        entry: Arc<SessionEntry>,
        login: &str,
        read_only_intent: bool,
    ) -> Self {
        Self {
            server: server.clone(),
            presence: server.presence(&entry),
            entry,
            login: login.into(),
            user: None,
            contexts: vec![],
            database: "master".into(),
            first_database: "master".into(),
            read_only_intent,
            route: None,
            variables: BTreeMap::new(),
            xact_abort: false,
            lock_timeout: None,
            identity_insert: None,
            transaction: None,
            open_load: None,
            depth: 0,
            doomed: false,
            context: BTreeMap::new(),
            rowcount: 0,
            error: 0,
            identity: None,
            caught: vec![],
            tries: 0,
            nesting: 0,
            temporary: Temporary::new(),
            cursors: Cursors::default(),
            described: Mutex::default(),
            answers: Mutex::default(),
            refused: None,
        }
    }

    /// Runs USE.
    pub(super) fn change_database(&mut self, name: &str) -> SqlResult<()> {
        let database = self.server.instance.open(name, self.read_only_intent)?;
        self.has_access(database.name())?;
        self.admitted(&database)?;
        self.is_in(database.name().to_string());
        Ok(())
    }

    /// Returns to the previous database, even if it can no longer be opened.
    pub(super) fn return_to(&mut self, database: String, out: Out<'_>) {
        self.is_in(database);
        out(Output::Database(self.database.clone()));
    }

    fn is_in(&mut self, database: String) {
        self.database = database;
        *self.entry.database.lock().unwrap_or_else(PoisonError::into_inner) = self.database.clone();
    }

    pub async fn batch(&mut self, sql: &str, parameters: Vec<Parameter>, out: Out<'_>) {
        self.server.instance.responsive().await;
        if let Err(message) = self.alive() {
            return self.refuse(message, out);
        }
        let _running = Running::new(self, "BATCH");
        self.server.instance.look(sql).await;
        let outer = self.start(&parameters);
        let parsed = parse::batch(sql, parameters.iter().map(|parameter| parameter.name.clone()));
        match parsed.and_then(|statements| self.compile(&statements).map(|()| statements)) {
            Ok(statements) => {
                let ending = self.run_batch(&statements, out).await;
                if let Ending::Returned(status) = ending
                    && !parameters.is_empty()
                {
                    out(Output::ReturnStatus(status));
                }
            }
            Err(message) => self.refuse(message, out),
        }
        self.hand_back(parameters, out);
        self.variables = outer;
    }

    /// Runs a procedure that the client calls by name. `sp_executesql` has its text and its
    /// declarations in the first arguments.
    pub async fn procedure(&mut self, name: &str, parameters: Vec<Parameter>, out: Out<'_>) {
        self.server.instance.responsive().await;
        if let Err(message) = self.alive() {
            return self.refuse(message, out);
        }
        let _running = Running::new(self, "EXECUTE");
        if let Some(Value::Text(sql)) = parameters.first().map(|parameter| &parameter.value) {
            self.server.instance.look(sql).await;
        }
        self.start(&[]);
        let name = match parse::object_name(name) {
            Ok(name) => name,
            Err(message) => return self.refuse(message, out),
        };
        let status = self.call_procedure(&name, parameters.clone(), out).await;
        match status {
            Ok((status, values)) => {
                out(Output::ReturnStatus(status));
                for mut parameter in parameters.into_iter().filter(|parameter| parameter.output) {
                    if let Some(value) = values.get(&parameter.name.to_lowercase()) {
                        parameter.value = value.clone();
                    }
                    out(Output::ReturnValue(parameter));
                }
            }
            Err(raised) => {
                self.error = raised.message.number;
                self.show(raised.message, out);
                out(Output::ReturnStatus(-6));
            }
        }
        self.end_batch(out);
    }

    /// Fails with 596 after KILL, and rolls the transaction back. Fails with 17892 if the session
    /// was reset for its next user and a logon trigger refused that user.
    pub(super) fn alive(&mut self) -> SqlResult<()> {
        if let Some(refused) = &self.refused {
            return Err(Message { class: 20, ..refused.clone() });
        }
        if !self.entry.killed.load(Ordering::SeqCst) {
            return Ok(());
        }
        self.roll_back();
        Err(killed())
    }

    /// Begins a batch, whose parameters become its variables. Returns the variables from before.
    fn start(&mut self, parameters: &[Parameter]) -> Variables {
        self.tries = 0;
        self.nesting = 0;
        self.temporary.enter();
        self.caught.clear();
        let own =
            parameters.iter().filter(|parameter| !parameter.name.is_empty()).map(|parameter| {
                (parameter.name.to_lowercase(), (parameter.kind, parameter.value.clone()))
            });
        std::mem::replace(&mut self.variables, own.collect())
    }

    fn hand_back(&mut self, parameters: Vec<Parameter>, out: Out<'_>) {
        for mut parameter in parameters.into_iter().filter(|parameter| parameter.output) {
            if let Some((_, value)) = self.variables.get(&parameter.name.to_lowercase()) {
                parameter.value = value.clone();
            }
            out(Output::ReturnValue(parameter));
        }
    }

    pub(super) fn refuse(&mut self, message: Message, out: Out<'_>) {
        self.error = message.number;
        self.show(message, out);
        out(Output::Done(None));
    }

    /// Sends a message. As in SQL Server, message 297 follows 300, and 5069 follows errors of ALTER
    /// DATABASE.
    pub(super) fn show(&self, mut message: Message, out: Out<'_>) {
        if message.number == GIVEN_UP {
            return self.give_up(message, out);
        }
        let line = message.line;
        // The client receives severity 10 as 0 (SQL Server docs, "Database Engine error
        // severities").
        if message.class == 10 {
            message.class = 0;
        }
        let second = match message.number {
            300 => Some(Message::new(
                297,
                16,
                "The user does not have permission to perform this action.",
            )),
            1468 if self.is_running("BACKUP LOG") => None,
            1468 | 5011 | 5052 | 5058 | 5070 => {
                Some(Message::new(5069, 16, "ALTER DATABASE statement failed."))
            }
            _ => None,
        };
        out(Output::Message(message));
        if let Some(mut second) = second {
            second.line = line;
            out(Output::Message(second));
        }
    }

    /// Ends the session of a commit that SQL Server has given up.
    fn give_up(&self, message: Message, out: Out<'_>) {
        let line = message.line;
        let ending = self.server.instance.faults().get().commit_ending;
        let first = match ending {
            CommitEnding::WarningThenKill | CommitEnding::WarningAlone => {
                Message { class: 0, ..message }
            }
            CommitEnding::ShutdownThenKill => Message::new(6005, 14, "SHUTDOWN is in progress."),
            CommitEnding::ErrorThenKill => Message { class: 16, ..message },
        };
        out(Output::Message(Message { line, ..first }));
        out(match ending {
            CommitEnding::WarningAlone => Output::Severed,
            _ => Output::Message(Message { line, ..killed() }),
        });
    }

    /// Forgets everything but the login.
    async fn forget(&mut self) {
        self.roll_back();
        self.server.release_locks(|held| held.spid == self.entry.spid);
        self.is_itself();
        self.variables.clear();
        self.xact_abort = false;
        self.lock_timeout = None;
        self.identity_insert = None;
        self.context.clear();
        self.caught.clear();
        self.cursors = Cursors::default();
        (self.rowcount, self.error, self.identity) = (0, 0, None);
        self.drop_temporary(|_| true).await;
        self.entry.activity().dormant = true;
        self.database = "master".into();
        if self.server.instance.faults().get().logon_triggers_fire_for_pools {
            self.refused = self.fire_logon().await.err();
        }
        let _ = self.change_database(&self.first_database.clone());
    }

    /// Converts a value to a type, as an assignment does.
    pub(super) fn converted(value: Value, from: SqlType, to: SqlType) -> SqlResult<Value> {
        let lite = convert::to_lite(&value, from);
        convert::convert(lite, to, convert::Strictness::Explicit)
            .map(|lite| convert::from_lite(lite, to))
    }
}

fn killed() -> Message {
    Message::new(596, 21, "Cannot continue the execution because the session is in the kill state.")
}

impl SqlSession for Session {
    async fn batch<'a>(&'a mut self, sql: &'a str, parameters: Vec<Parameter>, out: Out<'a>) {
        Session::batch(self, sql, parameters, out).await;
    }

    async fn procedure<'a>(&'a mut self, name: &'a str, parameters: Vec<Parameter>, out: Out<'a>) {
        Session::procedure(self, name, parameters, out).await;
    }

    async fn begin(&mut self) -> Result<(), Message> {
        self.alive()?;
        self.server.instance.responsive().await;
        self.transaction_statement(TransactionStatement::Begin).await
    }

    async fn commit(&mut self) -> Result<(), Message> {
        self.alive()?;
        self.server.instance.responsive().await;
        self.transaction_statement(TransactionStatement::Commit).await
    }

    async fn rollback(&mut self) -> Result<(), Message> {
        self.server.instance.responsive().await;
        self.transaction_statement(TransactionStatement::Rollback).await
    }

    async fn reset(&mut self) {
        self.forget().await;
    }

    fn database(&self) -> String {
        self.database.clone()
    }

    fn route(&self) -> Option<(String, u16)> {
        self.route.clone()
    }

    fn spid(&self) -> u16 {
        self.entry.spid
    }

    fn killed(&self) -> impl Future<Output = ()> + Send + 'static {
        let entry = self.entry.clone();
        async move {
            let notified = entry.kill.notified();
            if !entry.killed.load(Ordering::SeqCst) {
                notified.await;
            }
        }
    }
}

/// The row in `sys.dm_exec_requests` while a request runs. It also disappears if the future of the
/// request is dropped.
struct Running {
    entry: Arc<SessionEntry>,
    server: Server,
}

impl Running {
    fn new(session: &Session, command: &str) -> Self {
        session.does(command);
        let (entry, now) = (session.entry.clone(), session.server.now());
        let mut activity = entry.activity();
        (activity.request_start, activity.dormant) = (now, false);
        drop(activity);
        Self { entry, server: session.server.clone() }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        *self.entry.request.lock().unwrap_or_else(PoisonError::into_inner) = None;
        self.entry.activity().request_end = Some(self.server.now());
    }
}
