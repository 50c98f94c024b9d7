//! Turns a batch into statements. This file finds the family of each statement, and each family has
//! a file of its own.

mod backup;
mod call;
mod cursor;
mod data;
mod extent;
mod fetch;
mod flow;
mod group;
mod label;
mod literal;
mod message;
mod object;
mod reserved;
mod security;
mod trigger;
mod variable;

use super::{
    ast::{DatabaseStatement, Located, Statement},
    emit::Written,
};
use crate::errors::SqlResult;
use cursor::{Cursor, STARTS};
use sqlparser::{
    ast::{Expr, SetExpr, Statement as Parsed},
    tokenizer::Token,
};
use std::{
    cell::RefCell,
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

pub use message::not_supported;
pub use reserved::RESERVED;

/// How many parsed batches are cached, as SQL Server caches its plans.
const KEPT: usize = 256;

thread_local! {
    static PARSED: RefCell<HashMap<String, Arc<Vec<Located>>>> = RefCell::default();
}

/// Parses a batch. `variables`: the names of its parameters with `@`. After an error (102, 105,
/// 137, 156, 191 and others) no statement of the batch runs.
pub fn batch(
    sql: &str,
    variables: impl IntoIterator<Item = String>,
) -> SqlResult<Arc<Vec<Located>>> {
    let variables: BTreeSet<String> =
        variables.into_iter().map(|name| name.to_lowercase()).collect();
    if !variables.is_empty() {
        return statements(sql, variables).map(Arc::new);
    }
    if let Some(parsed) = PARSED.with_borrow(|parsed| parsed.get(sql).cloned()) {
        return Ok(parsed);
    }
    let parsed = Arc::new(statements(sql, variables)?);
    PARSED.with_borrow_mut(|all| {
        if all.len() >= KEPT {
            all.clear();
        }
        all.insert(sql.into(), parsed.clone());
    });
    Ok(parsed)
}

fn statements(sql: &str, variables: BTreeSet<String>) -> SqlResult<Vec<Located>> {
    let mut cursor = Cursor::new(sql, variables)?;
    let mut statements = Vec::new();
    while separators(&mut cursor) {
        statements.push(statement(&mut cursor)?);
    }
    label::check(&statements, &[])?;
    Ok(statements)
}

/// Parses an expression that was stored as text.
pub fn expression(text: &str) -> SqlResult<Expr> {
    let mut cursor = Cursor::new(text, BTreeSet::new())?;
    let result = cursor.expression(false)?;
    if cursor.is_done() { Ok(result) } else { Err(cursor.wrong()) }
}

/// Parses a name with up to three parts.
pub fn object_name(text: &str) -> SqlResult<super::ast::ObjectName> {
    let mut cursor = Cursor::new(text, BTreeSet::new())?;
    let name = cursor.object_name()?;
    if cursor.is_done() { Ok(name) } else { Err(cursor.wrong()) }
}

/// Parses the declarations of `sp_executesql`: `@a int, @b nvarchar(10) OUTPUT`.
pub fn declarations(text: &str) -> SqlResult<Vec<super::ast::ProcedureParameter>> {
    let mut cursor = Cursor::new(text, BTreeSet::new())?;
    let parameters = object::parameters(&mut cursor)?;
    if cursor.is_done() { Ok(parameters) } else { Err(cursor.wrong()) }
}

/// Skips semicolons. Returns `false` at the end of the batch.
fn separators(cursor: &mut Cursor) -> bool {
    while cursor.accept_symbol(&Token::SemiColon) {}
    !cursor.is_done()
}

fn statement(cursor: &mut Cursor) -> SqlResult<Located> {
    cursor.enter()?;
    let line = cursor.line();
    let result = one(cursor).map_err(|mut message| {
        if message.line == 0 {
            message.line = line;
        }
        message
    });
    cursor.leave();
    cursor.accept_symbol(&Token::SemiColon);
    Ok(Located { line, statement: result? })
}
fn one(c: &mut Cursor) -> SqlResult<Statement> {
    let Token::Word(word) = c.token(0) else {
        return if *c.token(0) == Token::LParen {
            Ok(Statement::Query(Written::new(c.query()?)))
        } else {
            Err(c.wrong())
        };
    };
    if word.quote_style.is_some() {
        return call::bare(c);
    }
    let word = word.value.to_ascii_uppercase();
    match word.as_str() {
        _ if *c.token(1) == Token::Colon => label::label(c),
        "SELECT" => Ok(Statement::Query(Written::new(c.query()?))),
        "WITH" => with(c),
        "INSERT" => match c.insert_before_execute()? {
            Some(insert) => {
                Ok(Statement::InsertExecute(Box::new(insert), Box::new(call::execute(c)?)))
            }
            None => modification(c, &["INSERT", "SELECT"]),
        },
        "UPDATE" if c.accept(&["UPDATE", "STATISTICS"]) => {
            Ok(Statement::Database(DatabaseStatement::Statistics(c.object_name()?)))
        }
        "UPDATE" => modification(c, &["UPDATE", "SET"]),
        "DELETE" => modification(c, &["DELETE"]),
        "IF" => flow::condition(c),
        "WHILE" => flow::repeat(c),
        "BEGIN" => flow::begin(c),
        "BREAK" => keyword(c, Statement::Break),
        "CONTINUE" => keyword(c, Statement::Continue),
        "RETURN" => flow::give_back(c),
        "WAITFOR" => flow::wait(c),
        "RAISERROR" => flow::raise_error(c),
        "THROW" => flow::throw(c),
        "COMMIT" | "ROLLBACK" => flow::transaction(c),
        "DECLARE" => variable::declare(c),
        "SET" => variable::set(c),
        "EXEC" | "EXECUTE" => call::execute(c),
        "REVERT" => keyword(c, Statement::Revert),
        "PRINT" => {
            c.skip();
            Ok(Statement::Print(c.expression(false)?))
        }
        "USE" => {
            c.skip();
            Ok(Statement::Use(c.name()?))
        }
        "KILL" => flow::kill(c),
        "SHUTDOWN" => flow::shutdown(c),
        "ENABLE" | "DISABLE" if c.is_at(1, "TRIGGER") => trigger::switch(c),
        "CHECKPOINT" => keyword(c, Statement::Database(DatabaseStatement::Checkpoint)),
        "RECONFIGURE" => {
            c.skip();
            Ok(Statement::Database(DatabaseStatement::Reconfigure(c.accept(&["WITH", "OVERRIDE"]))))
        }
        "RESTORE" => backup::restore(c),
        "BACKUP" if !c.is_at(1, "CERTIFICATE") => backup::backup(c),
        "DBCC" if c.is_at(1, "CHECKDB") => backup::check(c),
        "FETCH" | "DEALLOCATE" => fetch::parse(c),
        "OPEN" | "CLOSE" if !c.is_at(2, "KEY") => fetch::parse(c),
        "ALTER" if c.is_at(1, "EVENT") => event_session(c),
        "GOTO" => label::goto(c),
        "MERGE" | "SAVE" | "OPENROWSET" | "BULK" | "DBCC" => {
            Err(c.unsupported(&format!("The statement {word}")))
        }
        "CREATE" | "ALTER" | "DROP" | "GRANT" | "DENY" | "REVOKE" | "BACKUP" | "TRUNCATE"
        | "OPEN" | "CLOSE" => definition(c),
        _ => call::bare(c),
    }
}

fn keyword(c: &mut Cursor, statement: Statement) -> SqlResult<Statement> {
    c.skip();
    Ok(statement)
}

fn starts_statement(c: &Cursor) -> bool {
    STARTS.iter().any(|word| c.is(word)) || *c.token(1) == Token::Colon
}

/// Parses ALTER EVENT SESSION for AlwaysOn_health, which every instance has. Whether this session
/// runs, now or after a restart, has no visible effect here (SQL Server docs, "ALTER EVENT
/// SESSION").
fn event_session(c: &mut Cursor) -> SqlResult<Statement> {
    if c.accept(&["ALTER", "EVENT", "SESSION"])
        && c.name()?.eq_ignore_ascii_case("AlwaysOn_health")
        && c.accept(&["ON", "SERVER"])
    {
        let later = c.accept(&["WITH"]) && c.accept_symbol(&Token::LParen);
        if c.accept(&[if later { "STARTUP_STATE" } else { "STATE" }]) && c.accept_symbol(&Token::Eq)
        {
            let values = if later { ["ON", "OFF"] } else { ["START", "STOP"] };
            if !values.iter().any(|value| c.accept(&[value]))
                || later && !c.accept_symbol(&Token::RParen)
            {
                return Err(c.wrong());
            }
            return Ok(Statement::Block(vec![]));
        }
    }
    Err(c.unsupported("ALTER EVENT SESSION but for the state of AlwaysOn_health"))
}

/// Parses CREATE, ALTER, DROP and permissions with the parser of their family.
fn definition(c: &mut Cursor) -> SqlResult<Statement> {
    if c.is_at(1, "AVAILABILITY") {
        return group::parse(c);
    }
    if let Some(statement) = trigger::parse(c)? {
        return Ok(statement);
    }
    if let Some(statement) = data::parse(c)? {
        return Ok(statement);
    }
    if let Some(statement) = object::parse(c)? {
        return Ok(statement);
    }
    if let Some(statement) = security::parse(c)? {
        return Ok(statement);
    }
    let verb = c.keyword()?;
    let what = c.keyword()?;
    Err(c.unsupported(&format!("The statement {verb} {what}")))
}

fn with(c: &mut Cursor) -> SqlResult<Statement> {
    for verbs in [&["INSERT", "SELECT"][..], &["UPDATE", "SET"], &["DELETE"]] {
        let start = c.position();
        // The verb directly after the closing parenthesis of the CTEs decides.
        let mut ahead = 1;
        let mut depth = 0usize;
        while *c.token(ahead) != Token::EOF {
            match c.token(ahead) {
                Token::LParen => depth += 1,
                Token::RParen => depth = depth.saturating_sub(1),
                _ => {}
            }
            if depth == 0
                && (c.is_at(ahead, "SELECT")
                    || verbs.first().is_some_and(|verb| c.is_at(ahead, verb)))
            {
                break;
            }
            ahead += 1;
        }
        if verbs.first().is_some_and(|verb| c.is_at(ahead, verb)) {
            return Err(c.unsupported("A common table expression before INSERT, UPDATE or DELETE"));
        }
        c.back_to(start);
    }
    Ok(Statement::Query(Written::new(c.query()?)))
}

fn modification(c: &mut Cursor, verbs: &[&str]) -> SqlResult<Statement> {
    let start = c.position();
    let line = c.line();
    let parsed = c.statement(verbs);
    match parsed? {
        Parsed::Insert(insert) => Ok(Statement::Insert(Box::new(insert))),
        Parsed::Update(update) => Ok(Statement::Update(Box::new(update))),
        Parsed::Delete(delete) => Ok(Statement::Delete(Box::new(delete))),
        Parsed::Query(query) if matches!(*query.body, SetExpr::Insert(_) | SetExpr::Update(_)) => {
            Err(not_supported("A common table expression before INSERT or UPDATE"))
        }
        _ => {
            c.back_to(start);
            let mut message = c.wrong();
            message.line = line;
            Err(message)
        }
    }
}
