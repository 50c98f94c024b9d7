//! Which backup fits which database, and what RESTORE does with it (SQL Server docs, "RESTORE
//! statements", "Restore a SQL Server database to a point in time", and the texts of the errors).

use super::volume::Volume;
use super::{
    DatabaseEntry, Instance, Shared,
    backup::{Claim, Work},
    disk_error,
};
use crate::{
    backup::{
        chain::{Base, Chain, Lsn},
        file::{Header, Kind},
        records,
    },
    clock::SECOND,
    errors::{Message, SqlResult},
    store::{database::Database, log::Record, whole::FIRST_SIZE},
    version,
};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use uuid::Uuid;

/// How far a database is restored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Redo {
    /// `redo_start_lsn`: the next log backup has to contain it.
    pub lsn: Lsn,
    /// No earlier STOPAT is possible. In microseconds since 1970.
    pub at: i64,
    /// The last backup that was applied is a log backup.
    pub has_log: bool,
    /// The backup set whose restore has begun and not ended.
    pub unfinished: Option<Uuid>,
    /// The backups are of an older major version, so recovery converts the database.
    pub is_of_older_version: bool,
}

/// A RESTORE statement that has a database, or its name, to itself.
pub struct Restore {
    shared: Arc<Shared>,
    name: String,
    _claim: Claim,
}

pub fn in_use() -> Message {
    Message::new(3101, 16, "Exclusive access could not be obtained because the database is in use.")
}

pub fn damaged() -> Message {
    Message::new(3189, 16, "Damage to the backup set was detected.")
}

fn other_path() -> Message {
    let text = "This backup set cannot be applied because it is on a recovery path that is \
                inconsistent with the database. The recovery path is the sequence of data and log \
                backups that have brought the database to a particular recovery point. Find a \
                compatible backup to restore, or restore the rest of the database to match a \
                recovery point within this backup set, which will restore the database to a \
                different point in time. For more information about recovery paths, see SQL \
                Server Books Online.";
    Message::new(4330, 16, text)
}

/// The earliest moment to which a data backup leads.
fn end_of(header: &Header) -> i64 {
    (header.finished / SECOND * SECOND).max(header.last_commit.unwrap_or(0))
}

/// Checks that a data backup has ended before STOPAT.
pub fn ends_before(header: &Header, stop: Option<i64>) -> SqlResult<()> {
    if header.order.kind == Kind::Log || stop.is_none_or(|stop| stop >= end_of(header)) {
        return Ok(());
    }
    let text = "The STOPAT clause specifies a point too early to allow this backup set to be \
                restored. Choose a different stop point or use RESTORE DATABASE WITH RECOVERY to \
                recover at the current point.";
    Err(Message::new(4338, 16, text))
}

impl Instance {
    pub fn begin_restore(&self, name: &str) -> SqlResult<Restore> {
        let name = self
            .0
            .database(name)
            .map_or_else(|| name.to_string(), |known| known.name().to_string());
        if self.0.group_of(&name).is_some() {
            let text = format!(
                "RESTORE cannot operate on database '{name}' because it is configured for \
                 database mirroring or has joined an availability group. If you intend to restore \
                 the database, use ALTER DATABASE to remove mirroring or to remove the database \
                 from its availability group."
            );
            return Err(Message::new(3104, 16, text));
        }
        if self.0.is_claimed(&name)
            || self.0.database(&name).is_some_and(|database| database.is_written())
        {
            return Err(in_use());
        }
        let claim = self.0.claim(&name, Work::Restore).ok_or_else(in_use)?;
        Ok(Restore { shared: self.0.clone(), name, _claim: claim })
    }
}

impl Restore {
    fn existing(&self) -> SqlResult<(Arc<Database>, DatabaseEntry)> {
        let entry = self.shared.entries().get(&self.name).cloned();
        self.shared.database(&self.name).zip(entry).ok_or_else(|| {
            let text = format!(
                "The database \"{}\" does not exist. RESTORE can only create a database when \
                 restoring either a full backup or a file backup of the primary file.",
                self.name
            );
            Message::new(3118, 16, text)
        })
    }

    fn same_family(&self, entry: &DatabaseEntry, header: &Header) -> SqlResult<()> {
        let text = format!(
            "The backup set holds a backup of a database other than the existing '{}' database.",
            self.name
        );
        if entry.chain.family == header.chain.family {
            Ok(())
        } else {
            Err(Message::new(3154, 16, text).state(4))
        }
    }

    /// Checks that a full backup may overwrite the database without REPLACE. `stops`: the statement
    /// has STOPAT.
    pub fn may_overwrite(&self, header: &Header, stops: bool) -> SqlResult<()> {
        let Ok((_, entry)) = self.existing() else { return Ok(()) };
        self.same_family(&entry, header)?;
        if entry.restoring || entry.chain.backed_up.is_none() || stops {
            return Ok(());
        }
        let text = format!(
            "The tail of the log for the database \"{}\" has not been backed up. Use BACKUP LOG \
             WITH NORECOVERY to backup the log if it contains work you do not want to lose. Use \
             the WITH REPLACE or WITH STOPAT clause of the RESTORE statement to just overwrite \
             the contents of the log.",
            self.name
        );
        Err(Message::new(3159, 16, text))
    }

    /// Creates the files for a full backup. If the statement ends after this, the database stays
    /// RESTORING and is of no use.
    pub fn make_room(&self, header: &Header, paths: Vec<String>) -> SqlResult<()> {
        let has =
            self.shared.database(&self.name).map_or(0, |database| database.size() + FIRST_SIZE);
        let container =
            if has == 0 { self.shared.faults.get().container_bytes.unsigned_abs() } else { 0 };
        let others = (header.chain.more_files.len() as u64 + 1) * FIRST_SIZE;
        let needs = (header.data_size + container + others).saturating_sub(has);
        let log = if has == 0 { self.shared.faults.get().grown_log_bytes } else { 0 };
        let files = header.chain.files(&paths);
        match files.iter().find(|it| it.is_log && self.shared.volume_of(&it.path) == Volume::Log) {
            Some(file) => {
                self.check_room(Volume::Data, "/var/opt/mssql", needs)?;
                self.check_room(
                    Volume::Log,
                    file.path.rsplit_once('/').unwrap_or_default().0,
                    log,
                )?;
            }
            None => self.check_room(Volume::Data, "/var/opt/mssql", needs + log)?,
        }
        let chain =
            Chain { guid: Uuid::new_v4(), base: None, backed_up: None, ..header.chain.clone() };
        let full = header.full_recovery;
        let entry = |id| DatabaseEntry {
            id,
            created: None,
            full,
            chain,
            paths,
            restoring: true,
            left: None,
            redo: None,
            damage: None,
            suspect_pages: Vec::new(),
            log_file: super::log_folder::LogFile::Elsewhere,
        };
        if has == 0 {
            return self.shared.create_as(&self.name, entry).map(drop).map_err(disk_error);
        }
        self.shared.change_entry(&self.name, |old| {
            *old = DatabaseEntry { created: old.created, ..entry(old.id) }
        })
    }

    fn check_room(&self, volume: Volume, folder: &str, needs: u64) -> SqlResult<()> {
        let free = self.shared.free_bytes(volume);
        if i128::from(needs) <= i128::from(free) {
            return Ok(());
        }
        let text = format!(
            "There is insufficient free space on disk volume '{folder}' to create the database. \
             The database requires {needs} additional free bytes, while only {free} bytes are \
             available."
        );
        Err(Message::new(3257, 16, text))
    }

    /// Checks that a differential backup or a log backup continues what is restored.
    pub fn continues(&self, header: &Header, stop: Option<i64>, restarts: bool) -> SqlResult<()> {
        let (database, entry) = self.existing()?;
        self.same_family(&entry, header)?;
        if !entry.restoring {
            let text = "The log or differential backup cannot be restored because no files are \
                        ready to rollforward.";
            return Err(Message::new(3117, 16, text));
        }
        let repeats = restarts
            || header.order.kind != Kind::Log
            || self.shared.faults.get().repeats_without_restart;
        let goes_on = |redo: &Redo| redo.unfinished.is_none_or(|set| set == header.set && repeats);
        let Some(redo) = entry.redo(&database).filter(goes_on) else {
            let text = format!(
                "A previous restore operation was interrupted and did not complete processing on \
                 file '{}'. Either restore the backup set that was interrupted or restart the \
                 restore sequence.",
                entry.chain.first_name
            );
            return Err(Message::new(4319, 16, text));
        };
        let (first, last, needed) =
            (header.first.number(), header.last.number(), redo.lsn.number());
        if header.order.kind == Kind::Differential {
            if entry.chain.base != header.chain.base || last < needed {
                let text = "This differential backup cannot be restored because the database has \
                            not been restored to the correct earlier state.";
                return Err(Message::new(3136, 16, text));
            }
        } else if first > needed {
            let text = format!(
                "The log in this backup set begins at LSN {first}, which is too recent to apply \
                 to the database. An earlier log backup that includes LSN {needed} can be \
                 restored."
            );
            return Err(Message::new(4305, 16, text));
        } else if last < needed {
            let text = format!(
                "The log in this backup set terminates at LSN {last}, which is too early to apply \
                 to the database. A more recent log backup that includes LSN {needed} can be \
                 restored."
            );
            return Err(Message::new(4326, 16, text));
        }
        if header.chain.fork_before(redo.lsn) != entry.chain.fork() {
            return Err(other_path());
        }
        let text = "The specified STOPAT time is too early. All or part of the database is \
                    already rolled forward beyond that point.";
        if stop.is_some_and(|stop| stop < redo.at) {
            Err(Message::new(4335, 16, text))
        } else {
            Ok(())
        }
    }

    /// The paths of the files that are restored so far.
    pub fn paths(&self) -> SqlResult<Vec<String>> {
        let (_, entry) = self.existing()?;
        Ok(entry.chain.files(&entry.paths).into_iter().map(|file| file.path).collect())
    }

    /// Begins a differential backup or a log backup. Until it is applied, no other one is accepted.
    pub fn go_on(&self, header: &Header, paths: Vec<String>) -> SqlResult<()> {
        self.shared.change_entry(&self.name, |entry| {
            entry.paths = paths;
            entry.redo = entry.redo.map(|redo| Redo { unfinished: Some(header.set), ..redo });
        })
    }

    /// Applies a backup. A log backup is applied up to the first commit after `stop`. Returns
    /// whether it has such a commit.
    pub fn apply(&self, header: &Header, content: Vec<u8>, stop: Option<i64>) -> SqlResult<bool> {
        let (database, entry) = self.existing()?;
        let has_log = header.order.kind == Kind::Log;
        let is_of_older_version =
            version::of_files(&header.version) < version::of_files(&self.shared.config.version);
        let at = end_of(header);
        let mut redo =
            Redo { lsn: header.last, at, has_log, unfinished: None, is_of_older_version };
        let mut stopped = false;
        if header.image {
            database.seed(header.from.0, header.from.1, content, &[]).map_err(disk_error)?;
        } else {
            let mut records = new_records(&database, header, &content)?;
            if let Some(before) = entry.redo(&database).filter(|_| header.order.kind == Kind::Log) {
                if let Some(count) =
                    records.iter().position(|record| stop.is_some_and(|stop| record.at > stop))
                {
                    records.truncate(count);
                    (redo.lsn, stopped) =
                        (Lsn::after(database.end() + count as u64).max(before.lsn), true);
                }
                redo.at = records.last().map_or(before.at, |record| record.at);
            }
            database.receive(&records).map_err(disk_error)?;
            database.redo(database.end())?;
        }
        let own = Base { set: header.set, lsn: header.first, at: header.started };
        let base = if header.order.kind == Kind::Full { Some(own) } else { entry.chain.base };
        let (backed_up, kept) = (entry.full.then_some(redo.lsn), Some(redo.lsn.position));
        let mut chain =
            Chain { guid: entry.chain.guid, base, backed_up, kept, ..header.chain.clone() };
        chain.is_just_restored = true;
        if is_of_older_version {
            chain.settings.compatibility_level.get_or_insert(version::major(&header.version) * 10);
        }
        chain.cut(redo.lsn);
        self.shared
            .change_entry(&self.name, |entry| (entry.chain, entry.redo) = (chain, Some(redo)))?;
        Ok(stopped)
    }

    /// Takes the time in which recovery converts a database of an older version.
    pub async fn convert(&self) -> SqlResult<()> {
        let (_, entry) = self.existing()?;
        if entry.redo.is_some_and(|redo| redo.is_of_older_version) {
            tokio::time::sleep(self.shared.faults.get().conversion_takes).await;
        }
        Ok(())
    }

    /// Brings the database online with everything in its log, on a new recovery fork. If it has
    /// left a group, the group does not take it back.
    pub fn recover(&self) -> SqlResult<()> {
        let (database, entry) = self.existing()?;
        if !entry.restoring {
            return Err(Message::new(3153, 16, "The database is already fully recovered."));
        }
        if entry.redo(&database).is_none_or(|redo| redo.unfinished.is_some()) {
            return Err(Message::new(
                4333,
                16,
                "The database cannot be recovered because the log was not restored.",
            ));
        }
        let end = database.end();
        database.redo(end)?;
        self.shared.change_entry(&self.name, |entry| {
            entry.chain.begin_fork(end);
            entry.paths.truncate(entry.chain.more_files.len() + 2);
            (entry.restoring, entry.left, entry.redo) = (false, None, None);
        })
    }
}

/// The records of a backup that a database lacks. Two primaries may have written different records
/// with the same LSN on one recovery fork. That SQL Server notices this, and with 4330, is a guess.
fn new_records(database: &Database, header: &Header, content: &[u8]) -> SqlResult<Vec<Record>> {
    let mut records = records::read(content).ok_or_else(damaged)?;
    let end = database.end();
    let last = database.stretch(end, end).from;
    if header.from != last && !records.iter().any(|record| (record.lsn, record.fork) == last) {
        return Err(other_path());
    }
    records.retain(|record| record.lsn > end);
    Ok(records)
}

impl DatabaseEntry {
    /// How far a database that is RESTORING has come. `None`: it is online, or its full backup was
    /// cut short.
    pub fn redo(&self, database: &Database) -> Option<Redo> {
        self.redo.or_else(|| {
            self.left.map(|_| Redo { lsn: self.chain.next(database.end()), ..Redo::default() })
        })
    }
}
