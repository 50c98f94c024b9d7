//! A backup that somebody else has taken, as its header describes it.

use super::{Lsn, backup::BackupKind};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One row of RESTORE HEADERONLY, and the files that it was found in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupSet {
    pub database: String,
    pub server: String,
    pub kind: BackupKind,
    /// `BackupSetGUID`. All stripes, and all copies of a file, have the same.
    pub id: String,
    /// The `id` of the full backup that a differential one is based on.
    pub base: String,
    /// `FamilyGUID`. A database keeps it when it is restored.
    pub family: String,
    /// The recovery forks on which the backup begins and ends.
    pub first_fork: String,
    pub fork: String,
    pub first: Lsn,
    pub last: Lsn,
    /// Whether it was taken WITH NORECOVERY, so that the database could not change afterwards.
    pub is_tail: bool,
    pub is_damaged: bool,
    pub is_simple_recovery: bool,
    /// The major version of the server.
    pub major: u32,
    /// Headers have local time. It is taken to be that of the instance that reads them.
    pub finished: Timestamp,
    pub bytes: u64,
    /// Its number for WITH FILE. `None`: it is alone in its files.
    pub position: Option<u64>,
    /// How many stripes it has, and the files of those that were found, by their number.
    pub stripes: u64,
    pub files: BTreeMap<u64, String>,
}

impl BackupSet {
    pub fn has_all_stripes(&self) -> bool {
        self.files.len() as u64 >= self.stripes
    }

    /// "LOG/shop.trn", or "shop.bak (set 3)"
    pub fn title(&self) -> String {
        let file = self.files.values().next().map_or("", String::as_str);
        self.position.map_or_else(|| file.into(), |set| format!("{file} (set {set})"))
    }
}
