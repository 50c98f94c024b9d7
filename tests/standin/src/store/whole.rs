//! A database as a whole, for backups, restores and seeding.

use super::{
    database::{Database, lock, log_name, sqlite},
    files::{Files, rebuild, restored},
    image::Image,
    log::{Log, Record},
};
use crate::errors::{Message, SqlResult};
use rusqlite::Connection;
use serde::{Deserialize, Serialize};
use std::{
    io,
    sync::{Arc, atomic::Ordering},
};
use tokio::runtime::{Handle, RuntimeFlavor};

/// The size of each file of a new database in bytes (SQL Server docs, "model Database").
pub const FIRST_SIZE: u64 = 8 << 20;

/// A part of the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Stretch {
    /// Position and fork of the record before the first one.
    pub from: (u64, u64),
    pub records: Vec<Record>,
}

/// Runs long work. Where there are other threads, they take over the tasks of this one.
fn aside<T>(work: impl FnOnce() -> T) -> T {
    let threads = Handle::try_current()
        .is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread);
    if threads { tokio::task::block_in_place(work) } else { work() }
}

impl Database {
    /// Whether copying the database takes so long that nothing else may wait for it.
    pub fn is_large(&self) -> bool {
        self.used() > 32 << 20
    }

    /// The committed state: its position, its fork and the bytes of the image.
    pub fn image(&self) -> SqlResult<(u64, u64, Vec<u8>)> {
        let image = if self.is_large() {
            aside(|| self.rebuilt())
        } else {
            self.committed(&mut lock(&self.files))
        };
        let image = image.map_err(|error| Message::new(823, 24, error.to_string()))?;
        Ok((image.lsn, image.fork, image.bytes))
    }

    /// The same from the image on disk and the log, while the database is in use.
    fn rebuilt(&self) -> io::Result<Image> {
        let old =
            Image::read(&self.disk, &self.name)?.ok_or_else(|| io::Error::other("no image"))?;
        let since = self.stretch(old.lsn, self.applied());
        if since.from != (old.lsn, old.fork) {
            // A newer image was written meanwhile.
            return self.committed(&mut lock(&self.files));
        }
        let Some(last) = since.records.last() else { return Ok(old) };
        Ok(Image {
            lsn: last.lsn,
            fork: last.fork,
            bytes: rebuild(old.bytes, since.records.iter()).map_err(io::Error::other)?,
        })
    }

    /// Replaces a database that nobody uses by an image. `earlier` is log that ends where the image
    /// is.
    pub fn seed(&self, lsn: u64, fork: u64, bytes: Vec<u8>, earlier: &[Stretch]) -> io::Result<()> {
        let (mut log, from) =
            (Log::default(), earlier.first().map_or((lsn, fork), |first| first.from));
        log.restart(from.0, from.1);
        earlier.iter().for_each(|stretch| log.push(&stretch.records));
        // The old log must not be applied to the new image, so it is replaced first.
        log.rewrite(&self.disk, &log_name(&self.name))?;
        let (size, image) = (bytes.len() as u64, Image { lsn, fork, bytes });
        let (write, read) = aside(|| {
            image.write(&self.disk, &self.name)?;
            restored(image.bytes).map_err(io::Error::other)
        })?;
        *lock(&self.files) =
            Files { write, read, log, applied: lsn, image: (lsn, size), since_image: 0 };
        Ok(())
    }

    /// Copies the files of a database that nobody uses, and opens the copy.
    pub fn copy_as(&self, name: &str) -> io::Result<Arc<Self>> {
        aside(|| {
            lock(&self.files).log.rewrite(&self.disk, &log_name(name))?;
            Image::read(&self.disk, &self.name)?.map_or(Ok(()), |it| it.write(&self.disk, name))?;
            Self::open(&self.disk, name, true, self.clock.clone())
        })
    }

    /// The records after one position and up to another, as far as the log still has them.
    pub fn stretch(&self, after: u64, upto: u64) -> Stretch {
        let log = &lock(&self.files).log;
        let after = after.max(log.base);
        let records =
            log.after(after).iter().take_while(|record| record.lsn <= upto).cloned().collect();
        Stretch { from: (after, log.fork_at(after).unwrap_or(log.base_fork)), records }
    }

    /// Keeps the records after a position in the log, whatever truncates it.
    pub fn keep(&self, after: Option<u64>) {
        self.kept.store(after.unwrap_or(u64::MAX), Ordering::SeqCst);
    }

    /// Reads for the engine itself: in every role, and without waiting for an open transaction,
    /// whose changes it sees.
    pub fn inspect<T>(&self, work: impl FnOnce(&Connection) -> T) -> T {
        work(&lock(&self.files).write)
    }

    /// The bytes that the data takes.
    pub fn used(&self) -> u64 {
        let number = |pragma| {
            self.inspect(|connection| {
                connection.prepare_cached(pragma)?.query_row([], |row| row.get::<_, u32>(0))
            })
        };
        ["PRAGMA page_count", "PRAGMA page_size"]
            .map(|pragma| u64::from(number(pragma).unwrap_or(0)))
            .iter()
            .product()
    }

    /// The size of the data file in bytes.
    pub fn size(&self) -> u64 {
        self.used().next_multiple_of(64 << 10).max(FIRST_SIZE) + self.counted_bytes()
    }

    /// The number of faults that SQLite finds in pages, indexes and constraints.
    pub fn faults(&self) -> SqlResult<i64> {
        let count = "SELECT COUNT(*) FROM pragma_integrity_check WHERE integrity_check <> 'ok'";
        self.inspect(|connection| connection.query_row(count, [], |row| row.get(0))).map_err(sqlite)
    }
}
