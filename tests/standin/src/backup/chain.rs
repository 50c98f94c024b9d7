//! What a database remembers of its backups. In SQL Server this is part of the database and reaches
//! other replicas with the log, so that their log backups are one chain (SQL Server docs, "Offload
//! supported backups to secondary replicas").

use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// A log sequence number. A commit has the first slot of its position in the log. The slots after
/// it stand for the records that backups write in SQL Server, so that the LSNs of backups move on
/// in an idle database, too.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Lsn {
    pub position: u64,
    slot: u32,
}

impl Lsn {
    /// The LSN of the commit at a position.
    pub fn of(position: u64) -> Self {
        Self { position, slot: 1 }
    }

    /// The first LSN after the commit at a position.
    pub fn after(position: u64) -> Self {
        Self::of(position).next()
    }

    #[must_use]
    pub fn next(self) -> Self {
        Self { slot: (self.slot + 1).min(0xffff), ..self }
    }

    #[must_use]
    pub fn previous(self) -> Self {
        Self { slot: self.slot.saturating_sub(1), ..self }
    }

    /// As `numeric(25,0)`: virtual log file, block, slot.
    pub fn number(self) -> i128 {
        37 * 1_000_000_000_000_000 + i128::from(self.position) * 100_000 + i128::from(self.slot)
    }

    /// As `sys.dm_db_log_stats` shows it.
    pub fn text(self) -> String {
        format!("00000025:{:08x}:{:04x}", self.position, self.slot)
    }
}

/// The full backup on which differential backups rest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Base {
    pub set: Uuid,
    pub lsn: Lsn,
    /// In microseconds since 1970.
    pub at: i64,
}

/// A database encryption key. The stand-in encrypts nothing, but restores, seeding and redo ask for
/// the certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Key {
    pub thumbprint: Vec<u8>,
    pub bits: u16,
    /// SET ENCRYPTION ON
    pub used: bool,
    /// The thumbprints from before each change since the last log backup. That log still needs
    /// them (SQL Server docs, "Transparent data encryption": TDE and transaction logs).
    #[serde(default)]
    pub former: Vec<Vec<u8>>,
    /// When it was created, and when it was changed last, in microseconds since 1970.
    #[serde(default)]
    pub created: i64,
    #[serde(default)]
    pub changed: i64,
}

impl Key {
    pub fn thumbprints(&self) -> impl Iterator<Item = &Vec<u8>> {
        std::iter::once(&self.thumbprint).chain(&self.former)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chain {
    /// `family_guid`, which a restore keeps. It is also the first recovery fork.
    pub family: Uuid,
    /// `database_guid`, which a restore makes again.
    pub guid: Uuid,
    /// The name with which the database was created. The logical names of its files come from it.
    pub first_name: String,
    /// Where the next log backup begins. `None`: no backup has started a log chain.
    pub backed_up: Option<Lsn>,
    /// Start of the last log backup, in microseconds since 1970.
    pub log_backup: Option<i64>,
    pub base: Option<Base>,
    /// The first LSN that no backup has used.
    pub unused: Lsn,
    /// The later recovery forks, each with the LSN at which it begins.
    pub forks: Vec<(Lsn, Uuid)>,
    /// The records after this position stay in the log, because log backups and differential
    /// backups are made of them. `None`: all data backups went to NUL, so that nobody can restore
    /// anything.
    pub kept: Option<u64>,
    pub key: Option<Key>,
    #[serde(default)]
    pub settings: Settings,
    /// The logical name of the first log file, if CREATE DATABASE gave one.
    #[serde(default)]
    pub log_name: Option<String>,
    /// The files after the first two.
    #[serde(default)]
    pub more_files: Vec<DatabaseFile>,
    /// It was recovered from backups, and has not been backed up since.
    #[serde(default)]
    pub is_just_restored: bool,
}

/// A file of a database. It is only shown: all data counts towards the first one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseFile {
    pub name: String,
    pub path: String,
    pub is_log: bool,
    /// Where the log has its ADD FILE.
    pub added: Option<Lsn>,
}

/// Settings that go with a database into its backups and to its copies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Settings {
    /// The SID of `dbo`, which RESTORE does not change (SQL Server docs, "MSSQLSERVER_15517").
    /// `None`: that of `sa`.
    pub owner: Option<Vec<u8>>,
    pub is_contained: bool,
    /// An index into [`DURABILITIES`]. Commits are durable all the same.
    pub delayed_durability: u8,
    /// Change data capture and Service Broker are only shown. No change is captured, and no message
    /// sent.
    pub is_cdc_enabled: bool,
    pub is_broker_disabled: bool,
    /// It is only shown. A restore turns it off (SQL Server docs, "TRUSTWORTHY database property").
    pub is_trustworthy: bool,
    /// A restore keeps it (SQL Server docs, "RESTORE statements"). `None`: that of the instance.
    pub compatibility_level: Option<u32>,
    pub is_bulk_logged: bool,
    /// It was in BULK_LOGGED recovery since its last log backup, so it cannot be added to a group
    /// (the text of 1475).
    pub has_bulk_changes: bool,
    pub is_read_only: bool,
    /// An index into [`USER_ACCESS`].
    pub user_access: u8,
    /// No database is ever closed, but one with AUTO_CLOSE cannot be added to a group.
    pub is_auto_close: bool,
}

/// SQL Server docs, "sys.databases".
pub const USER_ACCESS: [&str; 3] = ["MULTI_USER", "SINGLE_USER", "RESTRICTED_USER"];

/// SQL Server docs, "Control transaction durability".
pub const DURABILITIES: [&str; 3] = ["DISABLED", "ALLOWED", "FORCED"];

impl Chain {
    pub fn new(name: &str) -> Self {
        Self {
            family: Uuid::new_v4(),
            guid: Uuid::new_v4(),
            first_name: name.into(),
            ..Self::default()
        }
    }

    /// The files in the order of their ids. One without a path here lies where it was created.
    pub fn files(&self, paths: &[String]) -> Vec<DatabaseFile> {
        let log = self.log_name.clone().unwrap_or_else(|| format!("{}_log", self.first_name));
        let first = [(self.first_name.clone(), false), (log, true)]
            .map(|(name, is_log)| DatabaseFile { name, is_log, ..DatabaseFile::default() });
        let mut files = [&first[..], &self.more_files].concat();
        files.iter_mut().zip(paths).for_each(|(file, path)| file.path.clone_from(path));
        files
    }

    /// The next LSN of a log that ends at this position.
    pub fn next(&self, end: u64) -> Lsn {
        if self.unused.position == end { self.unused.max(Lsn::after(end)) } else { Lsn::after(end) }
    }

    /// The recovery fork of the records just before an LSN.
    pub fn fork_before(&self, lsn: Lsn) -> Uuid {
        self.forks.iter().rfind(|(begins, _)| *begins < lsn).map_or(self.family, |(_, fork)| *fork)
    }

    /// The present recovery fork.
    pub fn fork(&self) -> Uuid {
        self.forks.last().map_or(self.family, |(_, fork)| *fork)
    }

    /// Where the first recovery fork begins that the log from `first` on contains.
    pub fn fork_point(&self, first: Lsn) -> Option<Lsn> {
        self.forks.iter().map(|(begins, _)| *begins).find(|begins| *begins >= first)
    }

    /// Begins a recovery fork in a log that ends at this position.
    pub fn begin_fork(&mut self, end: u64) {
        let begins = self.next(end);
        self.forks.push((begins, Uuid::new_v4()));
        self.unused = begins.next();
    }

    /// Forgets what happened from an LSN on.
    pub fn cut(&mut self, at: Lsn) {
        self.forks.retain(|(begins, _)| *begins < at);
        self.more_files.retain(|file| file.added < Some(at));
        self.base = self.base.filter(|base| base.lsn < at);
        self.backed_up = self.backed_up.map(|lsn| lsn.min(at));
        self.kept = self.kept.map(|kept| kept.min(at.position));
        self.unused = at;
    }

    /// Forgets the former certificates after a log backup that had this key.
    pub fn key_is_backed_up(&mut self, saved: Option<&Key>) {
        if let Some(key) = &mut self.key
            && saved.is_some_and(|saved| saved.thumbprint == key.thumbprint)
        {
            key.former.clear();
        }
    }

    /// Takes in the backups of a secondary.
    pub fn merge(&mut self, other: &Self) {
        if other.backed_up > self.backed_up {
            (self.backed_up, self.log_backup) = (other.backed_up, other.log_backup);
            self.key_is_backed_up(other.key.as_ref());
        }
        self.base = self.base.into_iter().chain(other.base).max_by_key(|base| base.lsn);
        self.unused = self.unused.max(other.unused);
        self.kept = self.kept.or(other.kept);
    }
}
