//! The transaction log of one database. It has one record for each committed transaction, which is
//! synced before any client or partner hears of it.
//!
//! The *fork* of a record identifies the reign of the primary that wrote it, which is the time from
//! its promotion until it loses its role. Two logs are therefore equal up to the last record that
//! has the same number and fork in both. SQL Server calls this the recovery fork (SQL Server docs,
//! "Recovery paths").

use super::{disk::Disk, size::LOG_BYTES};
use serde::{Deserialize, Serialize};
use std::io;

/// A parameter value of a statement, in the types of SQLite.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Cell {
    Null,
    Integer(i64),
    Real(f64),
    Text(String),
    Blob(Vec<u8>),
}

/// One statement: SQLite text that gives the same result in every run, and its named parameters.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Statement {
    pub sql: String,
    pub parameters: Vec<(String, Cell)>,
}

/// The statement with which a CHECKPOINT writes to the log. It changes nothing, and is no
/// transaction of a client (SQL Server docs, "Database checkpoints").
pub const CHECKPOINT: &str = "DROP TABLE IF EXISTS main.`~checkpoint`";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Record {
    /// Position in the log. Positions begin at 1 and have no gaps.
    pub lsn: u64,
    /// Identifies the reign of the primary that wrote the record.
    pub fork: u64,
    /// Time of the transaction, in microseconds since 1970.
    #[serde(default)]
    pub at: i64,
    pub statements: Vec<Statement>,
}

/// Assumed size in bytes of a record that was removed from the log.
const FORGOTTEN: u64 = 200;

impl Record {
    /// Approximate size of the record in bytes.
    pub fn bytes(&self) -> u64 {
        let parameter = |(name, cell): &(String, Cell)| match cell {
            Cell::Integer(bytes) if name == LOG_BYTES => bytes.unsigned_abs(),
            Cell::Text(text) => text.len() as u64,
            Cell::Blob(bytes) => bytes.len() as u64,
            _ => 8,
        };
        let statement =
            |it: &Statement| it.sql.len() as u64 + it.parameters.iter().map(parameter).sum::<u64>();
        64 + self.statements.iter().map(statement).sum::<u64>()
    }
}

/// The log of one database from `base` on. Everything before is only in the image of the database.
#[derive(Clone, Debug, Default)]
pub struct Log {
    /// Position of the last record that was removed.
    pub base: u64,
    pub base_fork: u64,
    /// Position up to which a log backup has truncated the log. No partner gets these records, even
    /// if they are still here because no image has them yet.
    pub truncated: u64,
    /// SQL Server would reuse the room of the records up to here. The stand-in keeps those that it
    /// makes differential backups of.
    pub reusable: u64,
    records: Vec<Record>,
    /// For each record, the bytes before it, counted from any point.
    offsets: Vec<u64>,
    /// The same for the next record.
    next_offset: u64,
}

impl Log {
    pub fn end(&self) -> u64 {
        self.records.last().map_or(self.base, |record| record.lsn)
    }

    /// Number of records in the log.
    pub fn kept(&self) -> usize {
        self.records.len()
    }

    pub fn after(&self, lsn: u64) -> &[Record] {
        let start = self.records.partition_point(|record| record.lsn <= lsn);
        self.records.get(start..).unwrap_or_default()
    }

    /// Approximate number of bytes after `lsn`. Removed records are counted with an assumed size.
    pub fn bytes_after(&self, lsn: u64) -> u64 {
        let forgotten = self.base.saturating_sub(lsn) * FORGOTTEN;
        let first = self.records.len() - self.after(lsn).len();
        forgotten + self.offsets.get(first).map_or(0, |offset| self.next_offset - offset)
    }

    /// Time at which the record at `lsn` was written. `None`: the record is not in this log.
    pub fn time_at(&self, lsn: u64) -> Option<i64> {
        let index = self.records.binary_search_by_key(&lsn, |record| record.lsn).ok()?;
        self.records.get(index).map(|record| record.at).filter(|at| *at > 0)
    }

    /// Fork of the record at `lsn`. `None`: the record is not in this log.
    pub fn fork_at(&self, lsn: u64) -> Option<u64> {
        if lsn == self.base {
            return Some(self.base_fork);
        }
        let index = self.records.binary_search_by_key(&lsn, |record| record.lsn).ok()?;
        self.records.get(index).map(|record| record.fork)
    }

    /// The last position of each fork, in order. A partner needs them to find the common part of
    /// both logs.
    pub fn forks(&self) -> Vec<(u64, u64)> {
        let mut forks: Vec<(u64, u64)> = vec![(self.base_fork, self.base)];
        for record in &self.records {
            match forks.last_mut() {
                Some(last) if last.0 == record.fork => last.1 = record.lsn,
                _ => forks.push((record.fork, record.lsn)),
            }
        }
        forks
    }

    /// The last position at which this log and the log of a partner agree. `theirs` has the forks
    /// of that log. `None`: the common part was already removed here.
    pub fn common(&self, theirs: &[(u64, u64)]) -> Option<u64> {
        let ours = self.forks();
        theirs.iter().rev().find_map(|(fork, last)| {
            let own = ours.iter().rfind(|(own, _)| own == fork)?;
            let common = own.1.min(*last);
            (common >= self.truncated && self.fork_at(common) == Some(*fork)).then_some(common)
        })
    }

    /// Returns those records from a partner that are new here. Fails if they do not follow on the
    /// last record, or contradict a record of this log.
    pub fn new_part<'a>(&self, records: &'a [Record]) -> io::Result<&'a [Record]> {
        let known = records.partition_point(|record| record.lsn <= self.end());
        let (old, new) = records.split_at_checked(known).unwrap_or((records, &[]));
        let contradicts =
            |record: &Record| self.fork_at(record.lsn).is_some_and(|fork| fork != record.fork);
        if old.iter().any(contradicts) {
            return Err(io::Error::other("the log has forked"));
        }
        if new.first().is_some_and(|record| record.lsn != self.end() + 1) {
            return Err(io::Error::other("a gap in the log"));
        }
        Ok(new)
    }

    /// Adds records in memory only. They have to follow on the last record.
    pub fn push(&mut self, records: &[Record]) {
        for record in records {
            self.offsets.push(self.next_offset);
            self.next_offset += record.bytes();
            self.records.push(record.clone());
        }
    }

    /// Removes the records after `lsn`.
    pub fn cut(&mut self, lsn: u64) {
        self.records.retain(|record| record.lsn <= lsn);
        let removed = self.offsets.split_off(self.records.len());
        self.next_offset = removed.first().copied().unwrap_or(self.next_offset);
        self.truncated = self.truncated.min(lsn);
        self.reusable = self.reusable.min(lsn);
    }

    /// The bytes of all records, also of those that were removed for an image.
    pub fn written(&self) -> u64 {
        self.next_offset
    }

    /// Removes the records up to `lsn`. They are in an image.
    pub fn forget(&mut self, lsn: u64) {
        if let Some(fork) = self.fork_at(lsn) {
            (self.base, self.base_fork) = (lsn, fork);
            self.records.retain(|record| record.lsn > lsn);
            self.offsets.drain(..self.offsets.len() - self.records.len());
        }
    }

    /// Empties the log, because a new image replaces everything up to `base`.
    pub fn restart(&mut self, base: u64, base_fork: u64) {
        *self = Self { base, base_fork, ..Self::default() };
    }

    /// Reads the log file that belongs to an image with this position and fork. A half-written
    /// record at the end is cut off.
    pub fn read(disk: &Disk, name: &str, image: u64, image_fork: u64) -> io::Result<Self> {
        let bytes = disk.read(name)?.unwrap_or_default();
        let ([base, base_fork, truncated], mut rest) =
            parse_base(&bytes).unwrap_or(([image, image_fork, 0], &bytes));
        let mut log = Self { base, base_fork, truncated, ..Self::default() };
        while let Some((record, tail)) = parse(rest) {
            if record.lsn == log.end() + 1 {
                log.push(&[record]);
            }
            rest = tail;
        }
        let fits =
            log.base <= image && image <= log.end() && log.fork_at(image) == Some(image_fork);
        if !fits {
            // This log belongs to another image, which the instance did not write before it
            // crashed.
            log.restart(image, image_fork);
        }
        if !rest.is_empty() || !fits {
            log.rewrite(disk, name)?;
        }
        Ok(log)
    }

    /// Appends records to the file and syncs it. Returns the number of bytes written.
    pub fn harden(disk: &Disk, name: &str, records: &[Record]) -> io::Result<u64> {
        let mut bytes = Vec::new();
        for record in records {
            frame(record, &mut bytes)?;
        }
        disk.append(name, &bytes)?;
        Ok(bytes.len() as u64)
    }

    /// Writes the whole file again, after a cut or a new image.
    pub fn rewrite(&self, disk: &Disk, name: &str) -> io::Result<()> {
        let mut bytes = Vec::new();
        bytes.extend(BASE);
        bytes.extend(
            [self.base, self.base_fork, self.truncated].into_iter().flat_map(u64::to_le_bytes),
        );
        for record in &self.records {
            frame(record, &mut bytes)?;
        }
        disk.write(name, &bytes)
    }
}

/// The first bytes of a log file that was written as a whole. `base`, `base_fork` and `truncated`
/// follow.
const BASE: &[u8; 8] = b"LOGBASE2";

fn parse_base(bytes: &[u8]) -> Option<([u64; 3], &[u8])> {
    let rest = bytes.strip_prefix(BASE)?;
    let (base, rest) = rest.split_first_chunk::<8>()?;
    let (fork, rest) = rest.split_first_chunk::<8>()?;
    let (truncated, rest) = rest.split_first_chunk::<8>()?;
    Some(([*base, *fork, *truncated].map(u64::from_le_bytes), rest))
}

/// Writes a record as its length, its checksum and JSON.
fn frame(record: &Record, out: &mut Vec<u8>) -> io::Result<()> {
    let body = serde_json::to_vec(record)?;
    out.extend((body.len() as u32).to_le_bytes());
    out.extend(checksum(&body).to_le_bytes());
    out.extend(body);
    Ok(())
}

fn parse(bytes: &[u8]) -> Option<(Record, &[u8])> {
    let (head, rest) = bytes.split_at_checked(8)?;
    let length = u32::from_le_bytes(head.get(..4)?.try_into().ok()?) as usize;
    let sum = u32::from_le_bytes(head.get(4..)?.try_into().ok()?);
    let (body, rest) = rest.split_at_checked(length)?;
    let record = (checksum(body) == sum).then(|| serde_json::from_slice(body).ok())??;
    Some((record, rest))
}

/// FNV-1a, which is enough to recognize a half-written record.
fn checksum(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0x811c_9dc5, |sum, byte| (sum ^ u32::from(*byte)).wrapping_mul(0x0100_0193))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(lsn: u64, fork: u64) -> Record {
        Record {
            lsn,
            fork,
            at: 0,
            statements: vec![Statement {
                sql: format!("insert {lsn}"),
                parameters: vec![("@a".into(), Cell::Integer(1))],
            }],
        }
    }

    #[test]
    fn a_torn_tail_is_left_out_and_the_rest_survives() {
        let disk = Disk::memory();
        Log::harden(&disk, "l", &[record(1, 7), record(2, 7)]).unwrap();
        disk.append("l", &[9, 0, 0, 0, 1]).unwrap();
        let log = Log::read(&disk, "l", 0, 0).unwrap();
        assert_eq!(log.end(), 2);
        Log::harden(&disk, "l", &[record(3, 7)]).unwrap();
        assert_eq!(Log::read(&disk, "l", 0, 0).unwrap().end(), 3);
    }

    #[test]
    fn two_logs_agree_up_to_the_end_of_their_last_common_fork() {
        let mut old = Log::default();
        old.push(&[record(1, 7), record(2, 7), record(3, 7), record(4, 7)]);
        let mut new = Log::default();
        new.push(&[record(1, 7), record(2, 7), record(3, 8)]);
        assert_eq!(new.common(&old.forks()), Some(2));
        assert_eq!(old.common(&new.forks()), Some(2));
        let mut later = new.clone();
        later.restart(3, 8);
        assert_eq!(later.common(&old.forks()), None, "what they share is only in the image");
    }
}
