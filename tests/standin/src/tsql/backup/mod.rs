//! BACKUP and RESTORE in a session: permissions, options and messages.

mod devices;
mod history;
mod paths;
mod progress;
mod restore;
mod take;
mod upkeep;

use super::{
    convert,
    session::{Out, Session},
    shown,
};
use crate::{
    backup::{blob::BLOCK, device::PART},
    catalog::{On, database::DatabaseSecurity},
    ddl::{BackupStatement, Given, Media},
    errors::{Message, SqlResult},
    instance::unknown,
    value::Value,
};
use progress::Progress;
use std::collections::BTreeMap;

/// A running statement, with the values of its variables filled in.
struct Job<'a> {
    session: &'a Session,
    media: &'a Media,
    options: BTreeMap<&'a str, String>,
    progress: Progress<'a>,
}

impl Session {
    /// Error 3013 follows every other one, and CATCH sees only that (SQL Server docs,
    /// "MSSQLSERVER_3013").
    pub(super) async fn backup_statement(
        &self,
        statement: &BackupStatement,
        media: &Media,
        out: Out<'_>,
    ) -> SqlResult<()> {
        let command = match statement {
            BackupStatement::BackupDatabase(_) => "BACKUP DATABASE",
            BackupStatement::BackupLog(_) => "BACKUP LOG",
            BackupStatement::RestoreDatabase(_) => "RESTORE DATABASE",
            BackupStatement::RestoreLog(_) => "RESTORE LOG",
            BackupStatement::Headers => "RESTORE HEADERONLY",
            BackupStatement::Label => "RESTORE LABELONLY",
            BackupStatement::Files => "RESTORE FILELIST",
            BackupStatement::Verify => "VERIFY DATABASE",
        };
        let options: BTreeMap<_, _> =
            media.options.iter().map(|(name, value)| (name.as_str(), self.given(value))).collect();
        let stats = options.get("STATS").map(|step| step.parse().unwrap_or(10));
        let job = Job {
            session: self,
            media,
            options,
            progress: Progress::new(self, command, stats, out),
        };
        let Err(error) = job.run(statement).await else { return Ok(()) };
        let planning = [3156, 3176, 3257].contains(&error.number);
        job.progress.say(job.as_reported(error));
        if planning {
            let text = "Problems were identified while planning for the RESTORE statement. \
                        Previous messages provide details.";
            job.progress.say(Message::new(3119, 16, text));
        }
        Err(Message::new(3013, 16, format!("{command} is terminating abnormally.")))
    }

    fn given(&self, given: &Given) -> String {
        match given {
            Given::Text(text) => text.clone(),
            Given::Variable(name) => match self.variables.get(name) {
                Some((_, Value::DateTime(at))) => convert::moment_text(*at),
                Some((_, Value::Null)) | None => String::new(),
                Some((_, value)) => shown(value),
            },
        }
    }

    fn is_owner(&self, database: &str) -> bool {
        self.server.catalog.read().owners.get(&database.to_lowercase()) == Some(&self.sid())
    }

    /// Whether the session has a permission on a database, which need not be readable on this
    /// replica.
    fn holds_in(&self, name: &str, permission: &str) -> SqlResult<bool> {
        let database = self.server.instance.shared().database(name).ok_or_else(|| unknown(name))?;
        if self.holds("CONTROL SERVER", &On::Server) || self.is_owner(name) {
            return Ok(true);
        }
        let security = database.inspect(DatabaseSecurity::load)?;
        Ok(security.allows(self.user_in(name, &security), permission, None))
    }
}

fn invalid(option: &str) -> Message {
    Message::new(3217, 16, format!("Invalid value specified for {option} parameter."))
}

impl Job<'_> {
    async fn run(&self, statement: &BackupStatement) -> SqlResult<()> {
        let name = |name| self.session.given(name);
        self.check_options()?;
        match statement {
            BackupStatement::Headers => self.headers().await,
            BackupStatement::Label => self.label().await,
            BackupStatement::Files => self.files().await,
            BackupStatement::Verify => self.verify().await,
            _ if self.session.depth > 0 => Err(Message::new(
                3021,
                16,
                "Cannot perform a backup or restore operation within a transaction.",
            )),
            BackupStatement::BackupDatabase(database) => self.back_up(&name(database), false).await,
            BackupStatement::BackupLog(database) => self.back_up(&name(database), true).await,
            BackupStatement::RestoreDatabase(database) => {
                self.restore(&name(database), false).await
            }
            BackupStatement::RestoreLog(database) => self.restore(&name(database), true).await,
        }
    }

    fn has(&self, option: &str) -> bool {
        self.options.contains_key(option)
    }

    fn number(&self, option: &str) -> SqlResult<Option<usize>> {
        self.options.get(option).map(|value| value.parse().map_err(|_| invalid(option))).transpose()
    }

    fn check_options(&self) -> SqlResult<()> {
        for option in self.options.keys() {
            // They came with S3 in 2022. That a blob refuses them is the worse case.
            if option.ends_with("_OPTIONS") && self.is_in_azure() {
                return Err(invalid(option));
            }
            let opposite = option.strip_prefix("NO").map(|rest| rest.trim_start_matches('_'));
            if let Some(opposite) = opposite.filter(|opposite| self.has(opposite)) {
                let text = format!(
                    "Option '{option}' conflicts with option(s) '{opposite}'. Remove the \
                     conflicting option and reissue the statement."
                );
                return Err(Message::new(3031, 16, text));
            }
        }
        self.part().map(drop)
    }

    /// The size of a part of an object. MAXTRANSFERSIZE is 5 to 20 MB for S3, and up to 4 MB for a
    /// disk or a blob.
    fn part(&self) -> SqlResult<usize> {
        let Some(size) = self.number("MAXTRANSFERSIZE")? else {
            return Ok(if self.is_in_azure() { BLOCK } else { PART });
        };
        let allowed = if self.is_in_s3() { 5 << 20..=20 << 20 } else { 64 << 10..=4 << 20 };
        let text =
            format!("The value '{size}' is not within range for the MAXTRANSFERSIZE parameter.");
        if allowed.contains(&size) { Ok(size) } else { Err(Message::new(3250, 16, text)) }
    }
}
