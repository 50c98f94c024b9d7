//! Parses BACKUP, RESTORE and DBCC CHECKDB (SQL Server docs, the pages of those names).

use super::Cursor;
use crate::{
    ddl::{BackupStatement, Given, Media},
    errors::{Message, SqlResult},
    tsql::ast::{DatabaseStatement, Statement},
};
use sqlparser::tokenizer::Token;

/// Options, with `=` if they take a value. STATS may have one.
const OF_BOTH: &str = "CHECKSUM NO_CHECKSUM STOP_ON_ERROR STATS STATS= BUFFERCOUNT= \
                       MAXTRANSFERSIZE= BLOCKSIZE= REWIND NOREWIND UNLOAD NOUNLOAD MEDIANAME=";
const OF_BACKUP: &str = "DIFFERENTIAL COPY_ONLY COMPRESSION NO_COMPRESSION INIT NOINIT FORMAT \
                         NOFORMAT SKIP NOSKIP NAME= DESCRIPTION= BACKUP_OPTIONS= NORECOVERY \
                         NO_TRUNCATE CONTINUE_AFTER_ERROR";
const OF_RESTORE: &str =
    "RECOVERY NORECOVERY KEEP_CDC ENABLE_BROKER REPLACE RESTART STOPAT= FILE= RESTORE_OPTIONS=";

pub(super) fn backup(c: &mut Cursor) -> SqlResult<Statement> {
    c.skip();
    let statement = match c.keyword()?.as_str() {
        "DATABASE" => BackupStatement::BackupDatabase(name(c)?),
        "LOG" => BackupStatement::BackupLog(name(c)?),
        what => return Err(c.unsupported(&format!("BACKUP {what}"))),
    };
    c.expect(&["TO"])?;
    let media = devices(c)?;
    Ok(Statement::Backup(statement, options(c, media, OF_BACKUP)?))
}

pub(super) fn restore(c: &mut Cursor) -> SqlResult<Statement> {
    c.skip();
    let statement = match c.keyword()?.as_str() {
        "DATABASE" => BackupStatement::RestoreDatabase(name(c)?),
        "LOG" => BackupStatement::RestoreLog(name(c)?),
        "HEADERONLY" => BackupStatement::Headers,
        "LABELONLY" => BackupStatement::Label,
        "FILELISTONLY" => BackupStatement::Files,
        "VERIFYONLY" => BackupStatement::Verify,
        what => return Err(c.unsupported(&format!("RESTORE {what}"))),
    };
    let media = match statement {
        _ if c.accept(&["FROM"]) => devices(c)?,
        BackupStatement::RestoreDatabase(_) | BackupStatement::RestoreLog(_) => Media::default(),
        _ => return Err(c.wrong()),
    };
    Ok(Statement::Backup(statement, options(c, media, OF_RESTORE)?))
}

fn name(c: &mut Cursor) -> SqlResult<Given> {
    if c.at_variable() { given(c) } else { c.name().map(Given::Text) }
}

fn given(c: &mut Cursor) -> SqlResult<Given> {
    if c.at_variable() {
        let name = c.variable()?;
        if !c.variables.contains(&name) {
            return Err(Message::new(
                137,
                15,
                format!("Must declare the scalar variable \"{name}\"."),
            )
            .state(2));
        }
        return Ok(Given::Variable(name));
    }
    Ok(Given::Text(if matches!(c.token(0), Token::Number(..)) {
        c.integer()?.to_string()
    } else {
        c.string()?
    }))
}

fn devices(c: &mut Cursor) -> SqlResult<Media> {
    let mut media = Media::default();
    loop {
        let list = if c.accept(&["DISK"]) {
            &mut media.files
        } else if c.accept(&["URL"]) {
            &mut media.urls
        } else {
            return Err(c.unsupported("A backup device other than DISK and URL"));
        };
        c.expect_symbol(&Token::Eq)?;
        list.push(given(c)?);
        if !c.accept_symbol(&Token::Comma) {
            return Ok(media);
        }
    }
}

fn options(c: &mut Cursor, mut media: Media, own: &str) -> SqlResult<Media> {
    let mut more = c.accept(&["WITH"]);
    while more {
        let option = c.keyword()?;
        if option == "MOVE" && own == OF_RESTORE {
            let logical = given(c)?;
            c.expect(&["TO"])?;
            media.moves.push((logical, given(c)?));
        } else if option == "ENCRYPTION" && own == OF_BACKUP {
            encryption(c, &mut media)?;
        } else {
            let has_value = c.accept_symbol(&Token::Eq);
            let written = if has_value { format!("{option}=") } else { option.clone() };
            if !OF_BOTH.split(' ').chain(own.split(' ')).any(|known| known == written) {
                return Err(
                    c.unsupported(&format!("The option {option} in this BACKUP or RESTORE"))
                );
            }
            media
                .options
                .push((option, if has_value { given(c)? } else { Given::Text(String::new()) }));
        }
        more = c.accept_symbol(&Token::Comma);
    }
    Ok(media)
}

/// Parses `(ALGORITHM = .., SERVER CERTIFICATE = ..)` into two options.
fn encryption(c: &mut Cursor, media: &mut Media) -> SqlResult<()> {
    c.expect_symbol(&Token::LParen)?;
    c.expect(&["ALGORITHM"])?;
    c.expect_symbol(&Token::Eq)?;
    let known = ["aes_128", "aes_192", "aes_256", "triple_des_3key"];
    let algorithm = known.into_iter().find(|name| c.accept(&[name])).ok_or_else(|| c.wrong())?;
    media.options.push(("ALGORITHM".into(), Given::Text(algorithm.into())));
    c.expect_symbol(&Token::Comma)?;
    c.expect(&["SERVER", "CERTIFICATE"])?;
    c.expect_symbol(&Token::Eq)?;
    media.options.push(("CERTIFICATE".into(), Given::Text(c.name()?)));
    c.expect_symbol(&Token::RParen)
}

pub(super) fn check(c: &mut Cursor) -> SqlResult<Statement> {
    c.expect(&["DBCC", "CHECKDB"])?;
    let mut database = None;
    if c.accept_symbol(&Token::LParen) {
        database = Some(if matches!(c.token(0), Token::Word(_)) { name(c)? } else { given(c)? });
        c.expect_symbol(&Token::RParen)?;
    }
    let (mut more, mut quiet) = (c.accept(&["WITH"]), false);
    while more {
        match c.keyword()?.as_str() {
            "NO_INFOMSGS" => quiet = true,
            "ALL_ERRORMSGS"
            | "PHYSICAL_ONLY"
            | "DATA_PURITY"
            | "EXTENDED_LOGICAL_CHECKS"
            | "TABLOCK" => {}
            option => return Err(c.unsupported(&format!("DBCC CHECKDB WITH {option}"))),
        }
        more = c.accept_symbol(&Token::Comma);
    }
    Ok(Statement::Database(DatabaseStatement::Check { database, quiet }))
}
