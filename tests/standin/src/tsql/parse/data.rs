//! Parses statements about whole databases: CREATE, ALTER SET, DROP.

use super::Cursor;
use crate::{
    backup::chain::{DatabaseFile, USER_ACCESS},
    ddl::HadrStatement,
    errors::SqlResult,
    tsql::ast::{DatabaseStatement, Statement},
};
use sqlparser::tokenizer::Token;

/// `None`: the statement belongs to another family.
pub fn parse(c: &mut Cursor) -> SqlResult<Option<Statement>> {
    let others = [&["CREATE", "DATABASE", "AUDIT"][..], &["CREATE", "DATABASE", "SCOPED"]];
    if others.iter().any(|words| c.are(words)) {
        return Ok(None);
    }
    let statement = if c.accept(&["CREATE", "DATABASE", "ENCRYPTION", "KEY"]) {
        let bits = algorithm(c)?;
        DatabaseStatement::CreateKey(encryptor(c)?, bits)
    } else if c.accept(&["ALTER", "DATABASE", "ENCRYPTION", "KEY"]) {
        let bits = c.accept(&["REGENERATE"]).then(|| algorithm(c)).transpose()?;
        let certificate = (bits.is_none() || c.is("ENCRYPTION")).then(|| encryptor(c));
        DatabaseStatement::AlterKey(certificate.transpose()?, bits)
    } else if c.accept(&["DROP", "DATABASE", "ENCRYPTION", "KEY"]) {
        DatabaseStatement::DropKey
    } else if c.accept(&["CREATE", "DATABASE"]) {
        let name = c.name()?;
        let mut named = Vec::new();
        if c.accept(&["ON"]) {
            c.accept(&["PRIMARY"]);
            named = files(c, false)?;
            if c.accept(&["LOG", "ON"]) {
                named.extend(files(c, true)?);
            }
        }
        if c.accept(&["COLLATE"]) {
            c.name()?;
        }
        if c.is("WITH") || c.is("CONTAINMENT") {
            return Err(c.unsupported("An option in CREATE DATABASE"));
        }
        DatabaseStatement::Create(name, named)
    } else if c.accept(&["DROP", "DATABASE"]) {
        let if_exists = c.accept(&["IF", "EXISTS"]);
        let mut names = vec![c.name()?];
        while c.accept_symbol(&Token::Comma) {
            names.push(c.name()?);
        }
        DatabaseStatement::Drop { names, if_exists }
    } else if c.accept(&["ALTER", "DATABASE"]) {
        let name = c.name()?;
        alter(c, name)?
    } else {
        return Ok(None);
    };
    Ok(Some(Statement::Database(statement)))
}

fn alter(c: &mut Cursor, name: String) -> SqlResult<DatabaseStatement> {
    if c.accept(&["MODIFY", "NAME"]) {
        c.expect_symbol(&Token::Eq)?;
        return Ok(DatabaseStatement::Rename(name, c.name()?));
    }
    let is_log = c.accept(&["ADD", "LOG", "FILE"]);
    if is_log || c.accept(&["ADD", "FILE"]) {
        return Ok(DatabaseStatement::AddFiles(name, files(c, is_log)?));
    }
    if !c.accept(&["SET"]) {
        return Err(c.unsupported("ALTER DATABASE other than SET, ADD FILE and MODIFY NAME"));
    }
    if c.accept(&["HADR"]) {
        let statement = if c.accept(&["AVAILABILITY", "GROUP"]) {
            c.expect_symbol(&Token::Eq)?;
            HadrStatement::Join(c.name()?)
        } else if c.accept(&["OFF"]) {
            HadrStatement::Off
        } else if c.accept(&["SUSPEND"]) {
            HadrStatement::Suspend
        } else if c.accept(&["RESUME"]) {
            HadrStatement::Resume
        } else {
            return Err(c.wrong());
        };
        return Ok(DatabaseStatement::Hadr(name, statement));
    }
    if c.accept(&["RECOVERY"]) {
        let model = c.keyword()?;
        let full = match model.as_str() {
            "FULL" => true,
            "SIMPLE" => false,
            "BULK_LOGGED" => {
                return termination(c).map(|()| DatabaseStatement::Outside(name, model));
            }
            _ => return Err(c.unsupported(&format!("RECOVERY {model}"))),
        };
        termination(c)?;
        return Ok(DatabaseStatement::Recovery(name, full));
    }
    if let Some(word) = ["ON", "OFF"].into_iter().find(|word| c.accept(&["ENCRYPTION", word])) {
        return Ok(DatabaseStatement::Encryption(name, word == "ON"));
    }
    set(c, name)
}

fn set(c: &mut Cursor, name: String) -> SqlResult<DatabaseStatement> {
    let option = c.keyword()?;
    if USER_ACCESS.iter().chain(&["READ_ONLY", "READ_WRITE"]).any(|word| *word == option) {
        let ends_sessions = c.are(&["WITH", "ROLLBACK"]);
        return termination(c).map(|()| DatabaseStatement::Access { name, option, ends_sessions });
    }
    if option == "AUTO_CLOSE" {
        let is_on = c.keyword()? == "ON";
        return termination(c).map(|()| DatabaseStatement::AutoClose(name, is_on));
    }
    if option == "TRUSTWORTHY" {
        return Ok(DatabaseStatement::Trustworthy(name, c.keyword()? == "ON"));
    }
    if option == "CONTAINMENT" {
        return Ok(DatabaseStatement::Containment(name, choice(c, &["NONE", "PARTIAL"])? == 1));
    }
    if option == "DELAYED_DURABILITY" {
        return Ok(DatabaseStatement::DelayedDurability(
            name,
            choice(c, &crate::backup::chain::DURABILITIES)?,
        ));
    }
    let harmless = [
        "READ_COMMITTED_SNAPSHOT",
        "ALLOW_SNAPSHOT_ISOLATION",
        "AUTO_SHRINK",
        "AUTO_CREATE_STATISTICS",
        "AUTO_UPDATE_STATISTICS",
        "PAGE_VERIFY",
        "COMPATIBILITY_LEVEL",
        "QUERY_STORE",
        "TARGET_RECOVERY_TIME",
    ];
    let outside = ["EMERGENCY", "OFFLINE", "ONLINE"];
    if outside.contains(&option.as_str()) || option.ends_with("ABLE_BROKER") {
        termination(c)?;
        return Ok(DatabaseStatement::Outside(name, option));
    }
    if !harmless.contains(&option.as_str()) {
        return Err(c.unsupported(&format!("ALTER DATABASE SET {option}")));
    }
    if c.accept_symbol(&Token::Eq) {
        c.skip();
        let _ = c.accept(&["SECONDS"]);
    } else {
        c.keyword()?;
    }
    termination(c)?;
    Ok(DatabaseStatement::Ignored(name))
}

/// Parses `(NAME = .., FILENAME = ..), ..`.
fn files(c: &mut Cursor, is_log: bool) -> SqlResult<Vec<DatabaseFile>> {
    let mut files = Vec::new();
    while files.is_empty() || c.accept_symbol(&Token::Comma) {
        c.expect_symbol(&Token::LParen)?;
        c.expect(&["NAME"])?;
        c.expect_symbol(&Token::Eq)?;
        let name = if matches!(c.token(0), Token::Word(_)) { c.name()? } else { c.string()? };
        c.expect_symbol(&Token::Comma)?;
        c.expect(&["FILENAME"])?;
        c.expect_symbol(&Token::Eq)?;
        files.push(DatabaseFile { name, path: c.string()?, is_log, added: None });
        if !c.accept_symbol(&Token::RParen) {
            return Err(c.unsupported("The size of a file"));
        }
    }
    Ok(files)
}

/// Parses `= WORD`, and returns its index.
fn choice(c: &mut Cursor, words: &[&str]) -> SqlResult<u8> {
    c.expect_symbol(&Token::Eq)?;
    let index = words.iter().position(|word| c.accept(&[word])).ok_or_else(|| c.wrong())?;
    termination(c).map(|()| index as u8)
}

/// Parses `WITH NO_WAIT | ROLLBACK IMMEDIATE`. Nothing here waits for other sessions.
fn termination(c: &mut Cursor) -> SqlResult<()> {
    if c.accept(&["WITH"]) {
        c.keyword()?;
        if c.accept(&["AFTER"]) {
            c.integer()?;
            let _ = c.accept(&["SECONDS"]);
        }
        let _ = c.accept(&["IMMEDIATE"]);
    }
    Ok(())
}

fn algorithm(c: &mut Cursor) -> SqlResult<u16> {
    c.expect(&["WITH", "ALGORITHM"])?;
    c.expect_symbol(&Token::Eq)?;
    [128, 192, 256]
        .into_iter()
        .find(|bits| c.accept(&[&format!("AES_{bits}")]))
        .ok_or_else(|| c.wrong())
}

fn encryptor(c: &mut Cursor) -> SqlResult<String> {
    c.expect(&["ENCRYPTION", "BY", "SERVER", "CERTIFICATE"])?;
    c.name()
}
