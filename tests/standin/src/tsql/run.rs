//! Control of flow: which statement runs next, and what an error ends.

use super::{
    ast::{Callee, DatabaseStatement, Located, ObjectName, Statement},
    objects::event_of,
    parse::not_supported,
    raise::shown,
    read::LOCKED,
    session::{Out, Session},
};
use crate::{
    ddl::GroupStatement,
    errors::{Message, SqlResult},
    value::{Output, SqlType, Value},
};
use futures::future::BoxFuture;
use sqlparser::ast::Expr;
use std::time::Duration;

/// Where execution continues after a statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Flow {
    /// At this label.
    Goto(String),
    /// At the next statement.
    Next,
    /// After the loop.
    Break,
    /// At the condition of the loop.
    Continue,
    /// After the batch or procedure, with this return status.
    Return(i32),
}

/// How a batch ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// It reached its end.
    Finished,
    /// RETURN ended it, with this status.
    Returned(i32),
    /// An error ended it.
    Failed,
}

/// An error on its way to a CATCH block or to the client.
#[derive(Debug)]
pub struct Raised {
    pub message: Message,
    /// Whether the error ends the batch, and not only its statement.
    pub ends: bool,
    /// Whether the client has already received the error.
    pub shown: bool,
}

impl From<Message> for Raised {
    fn from(message: Message) -> Self {
        let ends = ends_batch(&message);
        Self { message, ends, shown: false }
    }
}

/// Errors that end a batch even without XACT_ABORT: errors from compiling a statement, conversions,
/// broken transactions, and all errors that end the connection.
fn ends_batch(message: &Message) -> bool {
    let numbers = [
        102, 128, 137, 141, 156, 195, 207, 208, 209, 213, 241, 245, 512, 1205, 2812, 3930, 4104,
        8114, 8169, 40_517, 596, 1222, 217, 8631, 9001,
    ];
    message.class >= 19 || numbers.contains(&message.number)
}

/// Errors that roll the transaction back even without XACT_ABORT.
fn breaks_transaction(message: &Message) -> bool {
    [241, 245, 1205, 8169, 9001].contains(&message.number)
}

/// The maximum depth of nested procedures. Beyond it the error is 217.
const DEEPEST_CALL: u32 = 32;

impl Session {
    /// Runs the statements of a batch, and sends their errors to the client.
    pub(super) async fn run_batch(&mut self, statements: &[Located], out: Out<'_>) -> Ending {
        let result = self.block(statements, out).await;
        self.leave_scope(0).await;
        self.end_batch(out);
        match result {
            Ok(Flow::Return(status)) => Ending::Returned(status),
            Ok(_) => Ending::Finished,
            Err(_) => Ending::Failed,
        }
    }

    /// Rolls back a doomed transaction, because it cannot outlive its batch.
    pub(super) fn end_batch(&mut self, out: Out<'_>) {
        if self.doomed {
            self.roll_back();
            self.show(
                Message::new(
                    3998,
                    16,
                    "Uncommittable transaction is detected at the end of the batch. The \
                     transaction is rolled back.",
                ),
                out,
            );
        }
    }

    pub(super) fn block<'a>(
        &'a mut self,
        statements: &'a [Located],
        out: Out<'a>,
    ) -> BoxFuture<'a, Result<Flow, Raised>> {
        Box::pin(async move {
            let mut rest = statements.iter();
            while let Some(located) = rest.next() {
                let flow = self.guarded(located, out).await;
                self.server.instance.responsive().await;
                match flow? {
                    Flow::Next => {}
                    Flow::Goto(label) => {
                        rest = statements.iter();
                        if !rest.any(
                            |it| matches!(&it.statement, Statement::Label(name) if *name == label),
                        ) {
                            return Ok(Flow::Goto(label));
                        }
                        tokio::task::yield_now().await;
                    }
                    other => return Ok(other),
                }
            }
            Ok(Flow::Next)
        })
    }

    /// Runs one statement. If an error ends only this statement, the client receives it here.
    async fn guarded(&mut self, located: &Located, out: Out<'_>) -> Result<Flow, Raised> {
        let mut raised = loop {
            match self.one(located, out).await {
                Ok(flow) => return Ok(flow),
                // Nothing has been done yet. Wait for the transaction that blocks this statement,
                // then start again.
                Err(raised) if raised.message.state == LOCKED && !raised.shown => {
                    if let Err(message) = self.unlocked(&raised.message).await {
                        break Raised::from(message);
                    }
                }
                Err(raised) => break raised,
            }
        };
        if raised.shown {
            return Err(raised);
        }
        if raised.message.line == 0 {
            raised.message.line = located.line;
        }
        self.error = raised.message.number;
        self.rowcount = 0;
        let caught = self.tries > 0 && (11..20).contains(&raised.message.class);
        let breaks = self.xact_abort || breaks_transaction(&raised.message);
        if caught {
            self.doomed |= breaks && self.depth > 0;
            return Err(raised);
        }
        if !raised.message.is_error() {
            self.show(raised.message, out);
            return Ok(Flow::Next);
        }
        self.show(raised.message.clone(), out);
        out(Output::Done(None));
        if breaks && self.depth > 0 {
            self.roll_back();
        }
        if raised.ends || self.xact_abort {
            return Err(Raised { shown: true, ..raised });
        }
        Ok(Flow::Next)
    }

    async fn one(&mut self, located: &Located, out: Out<'_>) -> Result<Flow, Raised> {
        match &located.statement {
            Statement::Block(statements) => return self.block(statements, out).await,
            Statement::If { condition, then, otherwise } => {
                let chosen =
                    if self.condition(condition)? { Some(then) } else { otherwise.as_ref() };
                let Some(chosen) = chosen else { return Ok(Flow::Next) };
                return self.block(std::slice::from_ref(chosen), out).await;
            }
            Statement::While { condition, body } => return self.repeat(condition, body, out).await,
            Statement::Label(_) => return Ok(Flow::Next),
            Statement::Goto(label) => return Ok(Flow::Goto(label.clone())),
            Statement::Break => return Ok(Flow::Break),
            Statement::Continue => return Ok(Flow::Continue),
            Statement::Return(value) => {
                let status = match value {
                    Some(value) => self.integer(value)?,
                    None => 0,
                };
                return Ok(Flow::Return(i32::try_from(status).unwrap_or(0)));
            }
            Statement::Try { body, catch } => return self.try_catch(body, catch, out).await,
            Statement::Throw(parts) => return Err(self.throw(parts.as_ref())?),
            Statement::RaiseError(arguments) => self.raise_error(arguments, out)?,
            Statement::Execute { into, callee, arguments } => {
                return self.execute_call(into.as_deref(), callee, arguments, out).await;
            }
            Statement::InsertExecute(insert, call) => {
                self.insert_execute(insert, call, out).await?
            }
            other => self.simple(other, out).await?,
        }
        self.error = 0;
        Ok(Flow::Next)
    }

    /// Runs a statement that does not contain other statements.
    async fn simple(&mut self, statement: &Statement, out: Out<'_>) -> Result<(), Raised> {
        match statement {
            Statement::Declare(declared) => self.declare(declared)?,
            Statement::DeclareTable(name, columns, constraints) => {
                self.declare_table(name, columns, constraints).await?
            }
            Statement::SetVariable(name, value) => {
                let kind = self.variables.get(name).map_or(SqlType::Variant, |(kind, _)| *kind);
                let value = self.assigned(value, kind)?;
                self.variables.insert(name.clone(), (kind, value));
                self.rowcount = 1;
            }
            Statement::SetOption(options, value) => {
                for option in options {
                    self.set_option(option, value)?;
                }
            }
            Statement::Print(value) => {
                let (value, _) = self.scalar(value)?;
                out(Output::Message(Message { state: 1, ..Message::new(0, 0, shown(&value)) }));
            }
            Statement::Wait(delay) => self.wait(delay, out).await?,
            Statement::Use(name) => {
                self.change_database(name)?;
                out(Output::Database(self.database.clone()));
                let text = format!("Changed database context to '{}'.", self.database);
                self.show(Message::new(5701, 0, text).state(2), out);
                out(Output::Done(None));
            }
            Statement::Kill(spid) => self.kill(*spid)?,
            Statement::Shutdown => self.shut_down()?,
            Statement::Transaction(statement) => self.transaction_statement(*statement).await?,
            Statement::Query(written) => self.query(written, out).await?,
            Statement::Cursor(statement) => self.cursor_statement(statement, out)?,
            Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_) => {
                self.modify(statement, out).await?
            }
            Statement::ExecuteAs { user, for_good } => self.execute_as(user, *for_good)?,
            Statement::Revert => self.revert(),
            other => {
                self.define(other, out).await?;
                if let Some(event) = event_of(other) {
                    self.fire(event, out).await?;
                }
                out(Output::Done(None));
            }
        }
        Ok(())
    }

    /// Runs a statement that defines objects, principals, databases or groups.
    async fn define(&mut self, statement: &Statement, out: Out<'_>) -> SqlResult<()> {
        self.disturb_rebuild()?;
        match statement {
            Statement::Object(statement) => self.object_statement(statement, out).await,
            Statement::Security(statement) => self.security_statement(statement).await,
            Statement::Trigger(statement) => self.trigger_statement(statement).await,
            Statement::Backup(statement, media) => {
                Box::pin(self.backup_statement(statement, media, out)).await
            }
            Statement::Database(statement) => {
                self.database_outside_transaction(statement)?;
                self.database_statement(statement, out).await
            }
            Statement::Group(name, statement) => {
                self.no_transaction(match statement {
                    GroupStatement::Create { .. } | GroupStatement::CreateDistributed { .. } => {
                        "CREATE AVAILABILITY GROUP"
                    }
                    GroupStatement::Drop => "DROP AVAILABILITY GROUP",
                    _ => "ALTER AVAILABILITY GROUP",
                })?;
                self.group_statement(name, statement, out).await
            }
            _ => Err(not_supported("This statement")),
        }
    }

    fn declare(&mut self, declared: &[(String, SqlType, Option<Expr>)]) -> SqlResult<()> {
        for (name, kind, value) in declared {
            let value = match value {
                Some(value) => self.assigned(value, *kind)?,
                None => Value::Null,
            };
            self.variables.insert(name.clone(), (*kind, value));
        }
        Ok(())
    }

    async fn wait(&mut self, delay: &Expr, out: Out<'_>) -> SqlResult<()> {
        let (delay, _) = self.scalar(delay)?;
        let delay = shown(&delay);
        let duration = delay_of(&delay).ok_or_else(|| {
            Message::new(
                148,
                15,
                format!("Incorrect time syntax in time string '{delay}' used with WAITFOR."),
            )
        })?;
        tokio::time::sleep(duration).await;
        out(Output::Done(None));
        Ok(())
    }

    /// Refuses a statement about a whole database inside a transaction. The error is 226, 574 or
    /// 3021, depending on the statement.
    fn database_outside_transaction(&self, statement: &DatabaseStatement) -> SqlResult<()> {
        let what = match statement {
            DatabaseStatement::Drop { .. } => return self.no_transaction("DROP DATABASE"),
            DatabaseStatement::Reconfigure(_) => return self.no_transaction("RECONFIGURE"),
            DatabaseStatement::Checkpoint
            | DatabaseStatement::Check { .. }
            | DatabaseStatement::Statistics(_) => return Ok(()),
            _ if self.depth == 0 => return Ok(()),
            DatabaseStatement::Create(..) => "CREATE DATABASE",
            _ => "ALTER DATABASE",
        };
        let text = format!("{what} statement not allowed within multi-statement transaction.");
        Err(Message::new(226, 16, text).state(6))
    }

    /// Fails with 574 inside a transaction.
    pub(super) fn no_transaction(&self, what: &str) -> SqlResult<()> {
        if self.depth == 0 {
            return Ok(());
        }
        Err(Message::new(
            574,
            16,
            format!("{what} statement cannot be used inside a user transaction."),
        ))
    }

    async fn repeat(
        &mut self,
        condition: &Expr,
        body: &Located,
        out: Out<'_>,
    ) -> Result<Flow, Raised> {
        while self.condition(condition)? {
            match self.block(std::slice::from_ref(body), out).await? {
                Flow::Next | Flow::Continue => {}
                Flow::Break => break,
                leaves => return Ok(leaves),
            }
            tokio::task::yield_now().await;
        }
        Ok(Flow::Next)
    }

    async fn try_catch(
        &mut self,
        body: &[Located],
        catch: &[Located],
        out: Out<'_>,
    ) -> Result<Flow, Raised> {
        self.tries += 1;
        let result = self.block(body, out).await;
        self.tries -= 1;
        let raised = match result {
            Ok(flow) => return Ok(flow),
            Err(raised) if raised.shown => return Err(raised),
            Err(raised) => raised,
        };
        self.caught.push(raised.message);
        let result = self.block(catch, out).await;
        self.caught.pop();
        result
    }

    pub(super) async fn execute_call(
        &mut self,
        into: Option<&str>,
        callee: &Callee,
        arguments: &[super::ast::Argument],
        out: Out<'_>,
    ) -> Result<Flow, Raised> {
        self.nesting += 1;
        if self.nesting > DEEPEST_CALL {
            self.nesting = 0;
            return Err(Message::new(
                217,
                16,
                "Maximum stored procedure, function, trigger, or view nesting level exceeded \
                 (limit 32).",
            )
            .into());
        }
        let result = match callee {
            Callee::Text(text) => {
                let (text, _) = self.scalar(text)?;
                self.run_text(&shown(&text), vec![], out).await.map(|_| ())
            }
            Callee::Procedure(name) => self.call_with(into, name, arguments, out).await,
        };
        self.nesting = self.nesting.saturating_sub(1);
        result.map(|()| Flow::Next)
    }

    async fn call_with(
        &mut self,
        into: Option<&str>,
        name: &ObjectName,
        arguments: &[super::ast::Argument],
        out: Out<'_>,
    ) -> Result<(), Raised> {
        let mut parameters = Vec::new();
        for argument in arguments {
            let (value, kind) = self.scalar(&argument.value)?;
            parameters.push(crate::value::Parameter {
                name: argument.name.clone().unwrap_or_default(),
                value,
                kind,
                output: argument.output.is_some(),
            });
        }
        let (status, values) = self.call_procedure(name, parameters, out).await?;
        if let Some(into) = into {
            let kind = self.variables.get(into).map_or(SqlType::Int, |(kind, _)| *kind);
            self.variables.insert(into.into(), (kind, Value::Int(i64::from(status))));
        }
        for argument in arguments {
            let (Some(variable), Some(name)) = (&argument.output, &argument.name) else { continue };
            if let (Some(value), Some(slot)) = (values.get(name), self.variables.get_mut(variable))
            {
                slot.1 = match (value, slot.0) {
                    // Scripts of Management Studio keep the id of a job in a binary(16).
                    (Value::Guid(id), SqlType::VarBinary(_)) => {
                        Value::Binary(id.to_bytes_le().into())
                    }
                    _ => value.clone(),
                };
            }
        }
        Ok(())
    }
}

/// Parses `hh:mm[:ss[.fff]]`, which must be less than a day.
fn delay_of(text: &str) -> Option<Duration> {
    let parts: Vec<&str> = text.trim().split(':').collect();
    let number = |text: &&str| text.parse::<f64>().ok().filter(|n| n.is_finite() && *n >= 0.0);
    let (hours, minutes, seconds) = match parts.as_slice() {
        [hours, minutes] => (number(hours)?, number(minutes)?, 0.0),
        [hours, minutes, seconds] => (number(hours)?, number(minutes)?, number(seconds)?),
        _ => return None,
    };
    let total = hours * 3600.0 + minutes * 60.0 + seconds;
    (total < 86_400.0).then(|| Duration::from_secs_f64(total))
}
