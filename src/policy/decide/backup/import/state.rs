//! What the Job of an import knows. It can be saved, and `quorate explain` then repeats its rules.

use super::files::SourceFiles;
use crate::{
    decide::backup::sets::{RedoPoint, SourceBackups},
    model::{
        DatabaseName,
        backup::{BackupKind, ImportOrder, Problem},
    },
};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

/// Files arrive out of order by about this much.
const FILE_ORDER_MARGIN: Duration = Duration::from_secs(20);

/// All times are counted from the start of the Job.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImportObservation {
    pub now: Duration,
    pub order: ImportOrder,
    pub files: SourceFiles,
    /// Whether the last whole listing has succeeded.
    pub is_listed: bool,
    pub earlier_line: EarlierLine,
    /// By database and replica.
    pub copies: BTreeMap<DatabaseName, BTreeMap<String, CopyState>>,
}

/// The last line of `spec.backup` that an earlier group has begun.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum EarlierLine {
    Unread,
    None,
    Begun { name: String, at: Timestamp },
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CopyState {
    /// `None`: it has no full backup yet.
    pub point: Option<RedoPoint>,
    pub activity: Activity,
    /// Since when the logs have not led on from it.
    pub stuck_since: Option<Duration>,
    /// The backups that SQL Server has refused, by their id.
    pub refused: BTreeMap<String, RefusedSet>,
    pub bytes: u64,
    /// How long its last backups took.
    pub took: Duration,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RefusedSet {
    pub problem: Problem,
    /// It is tried again at this time, or when its files were stored anew.
    pub until: Duration,
    pub stored: Timestamp,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub enum Activity {
    #[default]
    Starting,
    /// With the progress in words.
    RestoringData(String),
    RestoringLog,
    Idle,
    Unreachable(String),
    Failed(Problem),
}

impl ImportObservation {
    pub fn new(order: ImportOrder) -> Self {
        let earlier_line =
            if order.own_store.is_some() { EarlierLine::Unread } else { EarlierLine::None };
        Self {
            now: Duration::ZERO,
            order,
            files: SourceFiles::default(),
            is_listed: false,
            earlier_line,
            copies: BTreeMap::new(),
        }
    }

    pub fn copy(&mut self, database: &DatabaseName, replica: &str) -> &mut CopyState {
        self.copies.entry(database.clone()).or_default().entry(replica.into()).or_default()
    }

    pub fn copies(
        &self,
        database: &DatabaseName,
    ) -> impl Iterator<Item = (&String, &CopyState)> + use<'_> {
        self.copies.get(database).into_iter().flatten()
    }

    /// Where the most advanced copy stands.
    pub fn furthest(&self, database: &DatabaseName) -> Option<&RedoPoint> {
        self.copies(database).filter_map(|(_, it)| it.point.as_ref()).max_by_key(|it| it.lsn)
    }

    pub fn backups(&self, database: &DatabaseName) -> SourceBackups<'_> {
        self.files.backups(database, self.furthest(database).map(|it| &*it.fork))
    }

    /// From when on files have to be read. A missing log may be anywhere.
    pub fn horizon(&self, database: &DatabaseName) -> Option<Timestamp> {
        let is_stuck = self
            .copies(database)
            .any(|(_, it)| it.stuck_since.is_some_and(|at| self.now > at + FILE_ORDER_MARGIN));
        self.files
            .horizon(database, self.furthest(database).map(|it| &*it.fork))
            .filter(|_| !is_stuck)
    }

    /// How many headers are still unknown.
    pub fn unread(&self, database: &DatabaseName) -> usize {
        self.files
            .to_read(database, self.horizon(database), self.now)
            .filter(|(is_new, ..)| *is_new)
            .count()
    }

    /// Whether the folder with a database's name is not enough, because its full backup is not
    /// there.
    pub fn needs_whole_path(&self, database: &DatabaseName) -> bool {
        let has_full = self.backups(database).own().iter().any(|it| it.kind == BackupKind::Full);
        match self.files.folders.get(database) {
            Some(folder) if folder.is_empty() => self.files.count() > 0,
            Some(_) => !has_full && self.knows_all(database),
            None => false,
        }
    }

    pub fn knows_all(&self, database: &DatabaseName) -> bool {
        self.is_listed && self.unread(database) == 0
    }
}
