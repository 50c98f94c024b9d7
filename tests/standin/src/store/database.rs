//! One database. SQLite holds the committed data, and the log holds all hardened records.
//!
//! A transaction runs in an open SQLite transaction, and its statements become one log record. A
//! commit hardens the record and waits until the owner of the database (its availability group) has
//! the acknowledgements that it requires. Only then does it commit in SQLite. A record that was not
//! acknowledged is therefore not in SQLite, and there is nothing to undo. Such a record is cut from
//! the log when the replica rejoins the group, or applied when the replica is promoted.

pub(super) use super::files::{Files, execute, sqlite};
use super::{
    disk::Disk,
    files::connections,
    image::{Image, image_name},
    log::{Log, Record},
    pace::Pace,
};
pub use super::{
    files::{Parameters, RowSet, rows},
    transaction::Transaction,
};
use crate::{
    clock::Clock,
    errors::{Message, SqlResult},
};
use futures::future::BoxFuture;
use rusqlite::Connection;
use std::{
    io,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};
use tokio::sync::Mutex as AsyncMutex;

/// The availability group that a database belongs to.
pub trait Owner: Send + Sync {
    /// Checks whether a session may read or write now. Returns the number of the current reign,
    /// which changes with every role. If it is different later, the role was lost in between.
    fn admit(&self, database: &str, write: bool) -> SqlResult<u64>;
    /// The fork of the records that are written now.
    fn fork(&self) -> u64;
    /// Whether this INSERT is acknowledged and thrown away.
    fn loses_a_commit(&self) -> bool {
        false
    }
    /// Called after records were hardened, so that the group sends them to its partners.
    fn hardened(&self);
    /// Waits until every replica whose acknowledgement is required has hardened `lsn`. After an
    /// error, the client must not get an acknowledgement.
    fn acknowledged<'a>(
        &'a self,
        database: &'a str,
        lsn: u64,
        reign: u64,
    ) -> BoxFuture<'a, SqlResult<()>>;
}

pub struct Database {
    pub(super) name: String,
    pub(super) disk: Disk,
    pub(super) files: Mutex<Files>,
    pub(super) owner: Mutex<Option<Arc<dyn Owner>>>,
    pub(super) writer: Arc<AsyncMutex<()>>,
    /// Grows whenever open transactions are thrown out.
    pub(super) generation: AtomicU64,
    /// Records after this position are never removed from the log.
    pub(super) kept: AtomicU64,
    pub(super) clock: Clock,
    /// On a secondary: up to where the log is acknowledged, and how far its redo is.
    pub(super) redo: Mutex<(u64, Pace)>,
    /// The most that the log has needed since the database was opened.
    pub(super) log_file_bytes: AtomicU64,
    /// Who else keeps the log: after which position, and its `log_reuse_wait`.
    pub(super) log_holds: Mutex<Vec<(u64, u8)>>,
    /// When the last undo began, and its bytes.
    pub(super) undo: Mutex<Option<(tokio::time::Instant, u64)>>,
    /// The error for any use of a damaged database.
    refusal: Mutex<Option<Message>>,
}

/// A new image is written after this many bytes of log, or after as many as the last image has,
/// whichever is more.
const IMAGE_DUE: u64 = 4 << 20;
/// Number of records before the image that stay in the log, for partners that were away.
const KEPT: u64 = 20_000;

impl Database {
    /// Opens a database, or creates it if it has no files. `redo`: applies all records of the log.
    pub fn open(disk: &Disk, name: &str, redo: bool, clock: Clock) -> io::Result<Arc<Self>> {
        let image = Image::read(disk, name)?;
        let (write, read) = connections().map_err(io::Error::other)?;
        let log = Log::read(
            disk,
            &log_name(name),
            image.as_ref().map_or(0, |i| i.lsn),
            image.as_ref().map_or(0, |i| i.fork),
        )?;
        let at = image.as_ref().map_or((0, 0), |image| (image.lsn, image.bytes.len() as u64));
        // The size of the log since the image is not known here. A record has about 200 bytes.
        let since_image = log.end().saturating_sub(at.0) * 200;
        let mut files = Files { write, read, applied: at.0, log, image: at, since_image };
        if let Some(image) = image {
            files.load(image.bytes).map_err(io::Error::other)?;
        } else {
            Image { lsn: 0, fork: 0, bytes: vec![] }.write(disk, name)?;
        }
        if redo {
            let end = files.log.end();
            files.redo(end).map_err(io::Error::other)?;
        }
        Ok(Arc::new(Self {
            name: name.into(),
            disk: disk.clone(),
            files: Mutex::new(files),
            owner: Mutex::new(None),
            writer: Arc::default(),
            generation: AtomicU64::new(0),
            kept: AtomicU64::new(u64::MAX),
            clock,
            redo: Mutex::default(),
            log_file_bytes: AtomicU64::new(0),
            log_holds: Mutex::default(),
            undo: Mutex::default(),
            refusal: Mutex::default(),
        }))
    }

    pub fn exists(disk: &Disk, name: &str) -> io::Result<bool> {
        Ok(disk.read(&image_name(name))?.is_some())
    }

    pub fn erase(disk: &Disk, name: &str) -> io::Result<()> {
        disk.remove(&log_name(name))?;
        disk.remove(&image_name(name))
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Sets the group that owns the database, or removes it. Open transactions are rolled back,
    /// because the log of another replica may count from now on.
    ///
    /// The copy of a secondary needs an owner at every moment at which it is not RESTORING. A commit
    /// in it would otherwise take the position of the primary's next record, which is then skipped.
    pub fn set_owner(&self, owner: Option<Arc<dyn Owner>>) {
        *lock(&self.owner) = owner;
        self.throw_out();
    }

    /// Sets the owning group of a database that is in use on the primary. Open transactions
    /// continue, and their commits follow the rules of the group.
    pub fn join(&self, owner: Arc<dyn Owner>) {
        *lock(&self.owner) = Some(owner);
    }

    /// Removes the owning group. The database continues alone, and everything in its log is
    /// committed.
    pub fn stand_alone(&self) -> SqlResult<()> {
        let mut files = lock(&self.files);
        self.generation.fetch_add(1, Ordering::SeqCst);
        *lock(&self.owner) = None;
        let end = files.log.end();
        self.commit_upto(&mut files, end)
    }

    /// Sets or removes the error that every use of the database gets.
    pub fn refuse(&self, error: Option<Message>) {
        *lock(&self.refusal) = error;
    }

    pub fn usable(&self) -> SqlResult<()> {
        lock(&self.refusal).clone().map_or(Ok(()), Err)
    }

    pub fn is_owned(&self) -> bool {
        self.owner().is_some()
    }

    /// Whether a transaction is open.
    pub fn is_written(&self) -> bool {
        self.writer.try_lock().is_err()
    }

    pub(crate) fn owner(&self) -> Option<Arc<dyn Owner>> {
        lock(&self.owner).clone()
    }

    /// Rolls back open transactions. Their sessions get an error at the next step.
    pub fn throw_out(&self) {
        self.generation.fetch_add(1, Ordering::SeqCst);
        let files = lock(&self.files);
        if !files.write.is_autocommit() {
            let _ = files.write.execute_batch("ROLLBACK");
        }
    }

    /// Commits records in the log of a primary whose clients got an error while they waited for a
    /// secondary. These records count as written.
    fn take_up(&self, owner: &Arc<dyn Owner>) -> SqlResult<()> {
        // If the lock is taken, a transaction is open. It has committed such records when it began,
        // or it waits for an acknowledgement itself.
        let Ok(_turn) = self.writer.try_lock() else { return Ok(()) };
        if !is_behind(&lock(&self.files)) || owner.admit(&self.name, true).is_err() {
            return Ok(());
        }
        let mut files = lock(&self.files);
        let end = files.log.end();
        self.commit_upto(&mut files, end)
    }

    /// Runs a query on the committed data.
    pub async fn query(&self, sql: &str, parameters: &Parameters) -> SqlResult<RowSet> {
        if let Some(owner) = self.owner() {
            owner.admit(&self.name, false)?;
            self.take_up(&owner)?;
        }
        rows(&lock(&self.files).read, sql, parameters)
    }

    /// Runs `work` on the connection that sees the committed data, for example to attach views to
    /// it.
    pub fn with_reader<T>(
        &self,
        work: impl FnOnce(&mut Connection) -> SqlResult<T>,
    ) -> SqlResult<T> {
        if let Some(owner) = self.owner() {
            owner.admit(&self.name, false)?;
            self.take_up(&owner)?;
        }
        work(&mut lock(&self.files).read)
    }

    /// Waits until no transaction is open, so that the next query sees what the last transaction
    /// committed.
    pub async fn quiet(&self) {
        drop(self.writer.lock().await);
    }

    /// Begins a transaction after the previous one has ended. The stand-in allows only one writer
    /// at a time.
    pub async fn begin(self: &Arc<Self>) -> SqlResult<Transaction> {
        let owner = self.owner();
        let admitted = match &owner {
            Some(owner) => owner.admit(&self.name, true)?,
            None => 0,
        };
        let turn = self.writer.clone().lock_owned().await;
        self.usable()?;
        let reign = match &owner {
            Some(owner) => owner.admit(&self.name, true)?,
            None => 0,
        };
        if admitted != reign {
            return Err(lost(&self.name));
        }
        let mut files = lock(&self.files);
        // The log may end with a record of a transaction that was thrown out while it committed.
        // This record has to be applied before the next transaction.
        if is_behind(&files) {
            let end = files.log.end();
            self.commit_upto(&mut files, end)?;
        }
        let generation = self.generation.load(Ordering::SeqCst);
        execute(&files.write, "BEGIN IMMEDIATE", &[]).map_err(sqlite)?;
        drop(files);
        Ok(Transaction::new(self.clone(), owner, reign, generation, turn))
    }

    /// Commits a record without statements, unless the database cannot be written or a client
    /// writes. While it waits for the secondaries it holds up no client, as SQL Server's own work
    /// does not.
    pub async fn commit_by_itself(&self, is_open: impl FnOnce() -> bool) -> Option<()> {
        let turn = self.writer.try_lock().ok()?;
        self.usable().ok()?;
        let generation = self.generation.load(Ordering::SeqCst);
        let files = || {
            let files = lock(&self.files);
            (self.generation.load(Ordering::SeqCst) == generation).then_some(files)
        };
        let owner = self.owner();
        // Asked after the owner, because a copy becomes RESTORING before it loses its owner.
        if !is_open() {
            return None;
        }
        let reign = owner.as_ref().map_or(Ok(0), |owner| owner.admit(&self.name, true)).ok()?;
        let fork = owner.as_ref().map(|owner| owner.fork());
        let lsn = {
            let mut files = files().filter(|files| !is_behind(files))?;
            let end = files.log.end();
            let fork = fork.or_else(|| files.log.fork_at(end)).unwrap_or(files.log.base_fork);
            self.harden(
                &mut files,
                &[Record { lsn: end + 1, fork, at: self.clock.now(), statements: vec![] }],
            )
            .ok()?;
            end + 1
        };
        drop(turn);
        if let Some(owner) = &owner {
            owner.hardened();
            owner.acknowledged(&self.name, lsn, reign).await.ok()?;
        }
        files().filter(|files| files.applied < lsn)?.applied = lsn;
        owner?.hardened();
        Some(())
    }

    pub fn end(&self) -> u64 {
        lock(&self.files).log.end()
    }

    pub fn applied(&self) -> u64 {
        lock(&self.files).applied
    }

    /// Positions of the last hardened and of the last committed record, read at the same moment.
    pub fn positions(&self) -> (u64, u64) {
        let files = lock(&self.files);
        (files.log.end(), files.applied)
    }

    /// Approximate number of bytes in the log after `lsn`.
    pub fn log_bytes_after(&self, lsn: u64) -> u64 {
        lock(&self.files).log.bytes_after(lsn)
    }

    /// Time at which a record was written, in microseconds since 1970. `None`: the record is not in
    /// the log any more.
    pub fn time_at(&self, lsn: u64) -> Option<i64> {
        lock(&self.files).log.time_at(lsn)
    }

    pub fn forks(&self) -> Vec<(u64, u64)> {
        lock(&self.files).log.forks()
    }

    /// The last position that this log and the log of a partner have in common. `None`: the partner
    /// needs the image.
    pub fn common(&self, theirs: &[(u64, u64)]) -> Option<u64> {
        lock(&self.files).log.common(theirs)
    }

    /// Returns up to `most` records after `lsn`.
    pub fn records_after(&self, lsn: u64, most: usize) -> Vec<Record> {
        lock(&self.files).log.after(lsn).iter().take(most).cloned().collect()
    }

    /// Hardens records on a secondary. Returns an error if they do not follow on the last record,
    /// or if the disk fails.
    pub fn receive(&self, records: &[Record]) -> io::Result<()> {
        let mut files = lock(&self.files);
        let new = files.log.new_part(records)?;
        self.harden(&mut files, new)
    }

    /// Hardens records that follow on the last record.
    pub(super) fn harden(&self, files: &mut Files, records: &[Record]) -> io::Result<()> {
        if records.is_empty() {
            return Ok(());
        }
        match Log::harden(&self.disk, &log_name(&self.name), records) {
            Ok(bytes) => files.since_image += bytes,
            Err(error) => {
                // The file may contain half a record, and nothing after it could be read again.
                files.log.rewrite(&self.disk, &log_name(&self.name))?;
                return Err(error);
            }
        }
        files.log.push(records);
        Ok(())
    }

    /// Writes a new image and removes old records from the log, if enough log was written since the
    /// last image.
    pub(super) fn checkpoint(&self, files: &mut Files) -> io::Result<()> {
        if files.since_image < IMAGE_DUE.max(files.image.1) || files.applied == files.image.0 {
            return Ok(());
        }
        self.write_image(files)?;
        self.forget(files, files.image.0.saturating_sub(KEPT))
    }

    /// Removes the records up to a position, as far as the image has them and no backup needs them.
    fn forget(&self, files: &mut Files, upto: u64) -> io::Result<()> {
        let kept = self.kept.load(Ordering::SeqCst);
        if kept <= files.log.base {
            return Ok(());
        }
        files.log.forget(upto.min(files.image.0).min(kept));
        files.log.rewrite(&self.disk, &log_name(&self.name))
    }

    /// Truncates the log up to `not_needed`, but no further than the last committed record.
    pub fn truncate_log(&self, not_needed: u64) -> io::Result<()> {
        let large = self.is_large();
        let mut files = lock(&self.files);
        files.log.reusable = files.log.reusable.max(not_needed.min(files.applied));
        // Partners get nothing that a log backup has freed, even if the stand-in keeps it for its
        // own backups (SQL Server docs, "The transaction log", "Transaction log truncation").
        files.log.truncated = files.log.truncated.max(not_needed.min(files.applied));
        let upto = not_needed.min(files.applied).min(self.kept.load(Ordering::SeqCst));
        if upto <= files.log.base {
            return Ok(());
        }
        // A large image is not written again for every log backup.
        if files.image.0 < upto && !large {
            self.write_image(&mut files)?;
        }
        self.forget(&mut files, upto)
    }

    /// Position up to which partners get no records from the log.
    pub fn truncated(&self) -> u64 {
        let log = &lock(&self.files).log;
        log.base.max(log.truncated)
    }

    /// Position up to which the log takes no room.
    pub fn reusable(&self) -> u64 {
        let truncated = self.truncated();
        truncated.max(lock(&self.files).log.reusable)
    }

    fn write_image(&self, files: &mut Files) -> io::Result<()> {
        let image = self.committed(files)?;
        image.write(&self.disk, &self.name)?;
        files.image = (image.lsn, image.bytes.len() as u64);
        files.since_image = 0;
        Ok(())
    }

    /// Returns the committed state, even while a transaction is open.
    pub(super) fn committed(&self, files: &mut Files) -> io::Result<Image> {
        let fork = files.log.fork_at(files.applied).unwrap_or(files.log.base_fork);
        let bytes = if files.write.is_autocommit() {
            files.dump()
        } else {
            let image = Image::read(&self.disk, &self.name)?;
            files.rebuilt(image.map(|image| image.bytes).unwrap_or_default())
        };
        Ok(Image { lsn: files.applied, fork, bytes: bytes.map_err(io::Error::other)? })
    }

    pub fn redo(&self, lsn: u64) -> SqlResult<()> {
        self.commit_upto(&mut lock(&self.files), lsn)
    }

    fn commit_upto(&self, files: &mut Files, lsn: u64) -> SqlResult<()> {
        if !files.write.is_autocommit() {
            let _ = files.write.execute_batch("ROLLBACK");
        }
        files.redo(lsn).map_err(sqlite)?;
        self.checkpoint(files).map_err(|error| Message::new(823, 24, error.to_string()))
    }

    /// Cuts the log after `lsn`, because the rest was not acknowledged. Returns an error if the
    /// image already contains later records.
    pub fn cut(&self, lsn: u64) -> io::Result<()> {
        *lock(&self.redo) = Default::default();
        self.begin_undo(self.log_bytes_between(lsn, self.applied()));
        let mut files = lock(&self.files);
        if lsn < files.image.0 {
            return Err(io::Error::other("the image holds more than that"));
        }
        if lsn >= files.log.end() {
            return Ok(());
        }
        let rebuild = lsn < files.applied;
        files.log.cut(lsn);
        files.log.rewrite(&self.disk, &log_name(&self.name))?;
        if rebuild {
            let image =
                Image::read(&self.disk, &self.name)?.ok_or_else(|| io::Error::other("no image"))?;
            files.load(image.bytes).map_err(io::Error::other)?;
            files.applied = files.image.0;
            files.redo(lsn).map_err(io::Error::other)?;
        }
        Ok(())
    }
}

/// Whether the log has changes of a client that SQLite lacks.
fn is_behind(files: &Files) -> bool {
    files.log.after(files.applied).iter().any(|record| !record.statements.is_empty())
}

/// The replica has lost its role during a transaction.
pub(super) fn lost(database: &str) -> Message {
    Message::new(
        983,
        14,
        format!(
            "Unable to access availability database '{database}' because the database replica is \
             not in the PRIMARY or SECONDARY role. Connections to an availability database is \
             permitted only when the database replica is in the PRIMARY or SECONDARY role. Try \
             the operation again later."
        ),
    )
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) fn log_name(database: &str) -> String {
    format!("{database}.log")
}
