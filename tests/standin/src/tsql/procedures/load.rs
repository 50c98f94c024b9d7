//! `sp_standin_load`, which SQL Server does not have. It stands for the work of a large, busy
//! server: `@log_bytes` of commits, a database with `@data_bytes` more than its rows take, and
//! `@sessions` idle sessions.

use super::given::Given;
use crate::{
    errors::SqlResult,
    server::{Presence, Server, SessionEntry},
    store::{
        database::Database,
        pace::time_for,
        size::{self, LogHold},
    },
    tsql::session::Session,
};
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::sleep;

/// More log becomes several commits, so that queues shrink bit by bit.
const MAX_COMMIT_BYTES: u64 = 128 << 20;

/// The log of an open transaction. Unless it is committed, it is undone when this is dropped.
pub(in crate::tsql) struct OpenLoad {
    bytes: u64,
    database: Arc<Database>,
    server: Server,
    entry: Arc<SessionEntry>,
    presence: Arc<Presence>,
    _hold: LogHold,
}

impl OpenLoad {
    pub(in crate::tsql) fn commit(mut self) {
        self.bytes = 0;
    }
}

/// The session stays until its rollback has ended, and shows how far that is (SQL Server docs,
/// "KILL").
impl Drop for OpenLoad {
    fn drop(&mut self) {
        let shared = self.server.instance.shared();
        let takes = time_for(self.bytes, shared.faults.get().undo_rate);
        if takes.is_zero() || tokio::runtime::Handle::try_current().is_err() {
            return;
        }
        self.database.begin_undo(self.bytes);
        let entry = self.entry.clone();
        let presence = self.presence.clone();
        shared.spawn(async move {
            for percent in 1..=100 {
                sleep(takes / 100).await;
                entry.activity().percent = f64::from(percent % 100);
            }
            drop(presence);
        });
    }
}

impl Session {
    pub(super) async fn load(&mut self, given: &Given<'_>) -> SqlResult<()> {
        for _ in 0..given.integer("@sessions").unwrap_or(0) {
            self.open_idle_session();
        }
        let mut log = given.integer("@log_bytes").unwrap_or(0).max(0).unsigned_abs();
        let database = self.database.clone();
        let rate = self.server.instance.faults().get().disk_rate;
        if self.depth > 0 {
            sleep(time_for(log, rate)).await;
            return self.add_to_transaction(log);
        }
        if let Some(bytes) = given.integer("@data_bytes") {
            self.write_all(&database, &[size::counted_data(bytes.max(0))]).await?;
        }
        while log > 0 {
            let bytes = log.min(MAX_COMMIT_BYTES);
            // It waits before its transaction, because that keeps all other writers out.
            sleep(time_for(bytes, rate)).await;
            self.write_all(&database, &[size::counted_log(bytes as i64)]).await?;
            log -= bytes;
        }
        Ok(())
    }

    fn add_to_transaction(&mut self, bytes: u64) -> SqlResult<()> {
        let database = self.server.instance.open(&self.database, false)?;
        let open = self.open_load.get_or_insert_with(|| OpenLoad {
            bytes: 0,
            _hold: database.hold_log(4),
            database,
            server: self.server.clone(),
            entry: self.entry.clone(),
            presence: self.presence.clone(),
        });
        open.bytes += bytes;
        Ok(())
    }

    /// It has this session's login and database, and stays until it is killed.
    fn open_idle_session(&self) {
        let entry = self.server.open_session(&self.login, "load", "pool", &self.database);
        let presence = self.server.presence(&entry);
        self.server.instance.shared().spawn(async move {
            while !entry.killed.load(Ordering::SeqCst) {
                let _ = tokio::time::timeout(Duration::from_hours(1), entry.kill.notified()).await;
            }
            drop(presence);
        });
    }
}
