//! SET options, KILL, SHUTDOWN and transactions.

use super::{ast::TransactionStatement, parse::not_supported, session::Session};
use crate::{
    errors::{Message, SqlResult},
    instance::Transaction,
    views::SYSTEM_SESSIONS,
};
use std::time::Duration;

impl Session {
    pub(super) fn set_option(&mut self, option: &str, value: &str) -> SqlResult<()> {
        let on = value == "ON";
        match option {
            "XACT_ABORT" => self.xact_abort = on,
            "LOCK_TIMEOUT" => {
                let millis: i64 = value.replace(' ', "").parse().unwrap_or(-1);
                self.lock_timeout = u64::try_from(millis).ok().map(Duration::from_millis);
            }
            "IDENTITY_INSERT" => {
                let table = value.trim_end_matches(" ON").trim_end_matches(" OFF");
                let table = super::parse::object_name(table)?.name.to_lowercase();
                self.identity_insert = value.ends_with("ON").then_some(table);
            }
            "NOCOUNT"
            | "ANSI_NULLS"
            | "ANSI_PADDING"
            | "ANSI_WARNINGS"
            | "ARITHABORT"
            | "QUOTED_IDENTIFIER"
            | "CONCAT_NULL_YIELDS_NULL"
            | "ANSI_NULL_DFLT_ON"
            | "NUMERIC_ROUNDABORT"
            | "TEXTSIZE"
            | "TRANSACTION"
            | "DEADLOCK_PRIORITY"
            | "CURSOR_CLOSE_ON_COMMIT"
            | "STATISTICS"
            | "ANSI_DEFAULTS" => {}
            "IMPLICIT_TRANSACTIONS" | "FMTONLY" | "NOEXEC" | "PARSEONLY" if !on => {}
            "LANGUAGE"
                if value
                    .to_ascii_uppercase()
                    .trim_end_matches(['\'', ']'])
                    .ends_with("US_ENGLISH") => {}
            "DATEFORMAT" if value.trim_matches('\'').eq_ignore_ascii_case("MDY") => {}
            "DATEFIRST" if value == "7" => {}
            "ROWCOUNT" if value == "0" => {}
            _ => return Err(not_supported(&format!("SET {option} {value}"))),
        }
        Ok(())
    }

    /// Runs KILL. It returns at once, and the other session ends later. Errors: 6102, 6104, 6106,
    /// 6107 for a session of the server itself, 6115 (sys.messages).
    pub(super) fn kill(&mut self, spid: i64) -> SqlResult<()> {
        self.need_server("ALTER ANY CONNECTION", || {
            Message::new(6102, 14, "User does not have permission to use the KILL statement.")
        })?;
        if spid == i64::from(self.entry.spid) {
            return Err(Message::new(6104, 16, "Cannot use KILL to kill your own process."));
        }
        if self.depth > 0 {
            return Err(Message::new(
                6115,
                16,
                "KILL command cannot be used inside user transactions.",
            ));
        }
        if SYSTEM_SESSIONS.iter().any(|(own, ..)| *own == spid) {
            return Err(Message::new(6107, 14, "Only user processes can be killed."));
        }
        if self.server.kill(spid) {
            Ok(())
        } else {
            Err(Message::new(6106, 16, format!("Process ID {spid} is not an active process ID.")))
        }
    }

    /// Runs SHUTDOWN. It only notifies the code that runs the server, which then ends it.
    pub(super) fn shut_down(&self) -> SqlResult<()> {
        let refusal =
            || Message::new(6004, 10, "User does not have permission to perform this action.");
        self.need_server("SHUTDOWN", refusal)?;
        tracing::info!("Server shut down by request from login {}. (6006)", self.entry.login);
        self.server.shut_down.notify_one();
        Ok(())
    }

    /// Runs BEGIN, COMMIT or ROLLBACK, for a batch or for the driver.
    pub(super) async fn transaction_statement(
        &mut self,
        statement: TransactionStatement,
    ) -> Result<(), Message> {
        match statement {
            TransactionStatement::Begin => {
                self.set_depth(self.depth + 1);
                Ok(())
            }
            TransactionStatement::Rollback => {
                if self.depth == 0 {
                    return Err(Message::new(
                        3903,
                        16,
                        "The ROLLBACK TRANSACTION request has no corresponding BEGIN TRANSACTION.",
                    ));
                }
                self.roll_back();
                Ok(())
            }
            TransactionStatement::Commit => {
                if self.depth == 0 {
                    return Err(Message::new(
                        3902,
                        16,
                        "The COMMIT TRANSACTION request has no corresponding BEGIN TRANSACTION.",
                    ));
                }
                if self.doomed {
                    return Err(Message::new(
                        3930,
                        16,
                        "The current transaction cannot be committed and cannot support \
                         operations that write to the log file. Roll back the transaction.",
                    ));
                }
                if self.depth > 1 {
                    self.set_depth(self.depth - 1);
                    return Ok(());
                }
                // Views show the transaction as open until the commit is done, even if the client
                // no longer waits for it.
                self.depth = 0;
                let spid = self.entry.spid;
                let result = match self.transaction.take() {
                    Some(open) => self.commit(open.inner).await,
                    None => Ok(()),
                };
                self.set_depth(0);
                self.server.release_locks(|held| held.spid == spid && held.by_transaction);
                result
            }
        }
    }

    /// Commits a transaction. If the session ends meanwhile, views show it until the commit is
    /// done, because KILL does not undo it.
    pub(super) async fn commit(&self, transaction: Transaction) -> SqlResult<()> {
        let (presence, entry) = (self.presence.clone(), self.entry.clone());
        let work = tokio::spawn(async move {
            let result = transaction.commit().await;
            let mut activity = entry.activity();
            (activity.depth, activity.transaction) = (0, None);
            drop((activity, presence));
            result
        });
        let ended = |_| {
            Message::new(
                596,
                21,
                "Cannot continue the execution because the session is in the kill state.",
            )
        };
        work.await.map_err(ended)?
    }

    /// Sets `@@TRANCOUNT`. The first BEGIN gives the transaction its number.
    pub(super) fn set_depth(&mut self, depth: u32) {
        self.depth = depth;
        if let Some(load) = self.open_load.take_if(|_| depth == 0) {
            load.commit();
        }
        let mut activity = self.entry.activity();
        activity.depth = depth;
        activity.transaction = match (depth, activity.transaction) {
            (0, _) => None,
            (_, Some(open)) => Some(open),
            _ => Some((self.server.next_transaction(), self.server.now())),
        };
    }

    /// Rolls the open transaction back.
    pub(super) fn roll_back(&mut self) {
        self.transaction = None;
        self.open_load = None;
        self.set_depth(0);
        self.doomed = false;
        let spid = self.entry.spid;
        self.server.release_locks(|held| held.spid == spid && held.by_transaction);
    }
}
