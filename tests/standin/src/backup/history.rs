//! The backups that one instance has taken, which msdb shows. It knows nothing of other replicas
//! (SQL Server docs, "Offload supported backups to secondary replicas").

use super::file::Header;
use crate::store::disk::Disk;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{Arc, Mutex, PoisonError},
};

const FILE: &str = "backups.json";
/// It has a line with table and id for each DELETE.
const DELETED: &str = "backups-deleted.txt";

/// The ids of the rows that were deleted, by table. The id of a backup is its place, from 1 on.
pub type Deleted = BTreeMap<String, BTreeSet<i64>>;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Taken {
    pub header: Header,
    pub devices: Vec<String>,
    /// Number of the set in its files, from 1 on.
    pub position: usize,
}

pub struct History {
    disk: Disk,
    taken: Mutex<Arc<Vec<Taken>>>,
    deleted: Mutex<Arc<Deleted>>,
}

impl History {
    /// Reads the file, which has a line for each backup. A line that a crash has torn is left out.
    pub fn open(disk: &Disk) -> io::Result<Self> {
        let bytes = disk.read(FILE)?.unwrap_or_default();
        let taken =
            bytes.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok());
        let mut deleted = Deleted::new();
        for line in String::from_utf8_lossy(&disk.read(DELETED)?.unwrap_or_default()).lines() {
            if let Ok((table, id)) = serde_json::from_str(line) {
                deleted.entry(table).or_default().insert(id);
            }
        }
        let taken = Mutex::new(Arc::new(taken.collect()));
        Ok(Self { disk: disk.clone(), taken, deleted: Mutex::new(Arc::new(deleted)) })
    }

    pub fn delete(&self, table: &str, id: i64) -> io::Result<()> {
        let mut all = self.deleted.lock().unwrap_or_else(PoisonError::into_inner);
        self.disk
            .append(DELETED, format!("\n{}", serde_json::to_string(&(table, id))?).as_bytes())?;
        Arc::make_mut(&mut all).entry(table.into()).or_default().insert(id);
        Ok(())
    }

    pub fn deleted(&self) -> Arc<Deleted> {
        self.deleted.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Whether a table has rows for the backup with this id.
    pub fn has(&self, table: &str, id: i64) -> bool {
        (1..=self.all().len() as i64).contains(&id)
            && !self.deleted().get(table).is_some_and(|ids| ids.contains(&id))
    }

    pub fn add(&self, taken: Taken) -> io::Result<()> {
        let mut all = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        self.disk.append(FILE, format!("\n{}", serde_json::to_string(&taken)?).as_bytes())?;
        Arc::make_mut(&mut all).push(taken);
        Ok(())
    }

    /// All backups, the oldest first.
    pub fn all(&self) -> Arc<Vec<Taken>> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
