//! `MSSQL_LOG_DIR`: the folder for the log files of new databases (SQL Server docs, "Configure SQL
//! Server settings with environment variables on Linux"). A database whose log file is gone at the
//! start is RECOVERY_PENDING ("Database states"). The file there is empty, because the records
//! stay beside the data.

use super::{DATA, DatabaseEntry, Disk, Shared, sickness::Damage};
use serde::{Deserialize, Serialize};
use std::io;

#[derive(Clone, Debug)]
pub struct LogFolder {
    /// With a slash at the end.
    pub path: String,
    pub disk: Disk,
}

/// Whether a database has a file in that folder.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogFile {
    #[default]
    Elsewhere,
    Present,
    Missing,
}

impl Shared {
    /// `InstanceDefaultLogPath`
    pub fn log_path(&self) -> &str {
        self.config.log_folder.as_ref().map_or(DATA, |folder| &folder.path)
    }

    fn log_file<'a>(&'a self, entry: &'a DatabaseEntry) -> Option<(&'a Disk, &'a str)> {
        let folder = self.config.log_folder.as_ref()?;
        Some((&folder.disk, entry.paths.get(1)?.strip_prefix(&folder.path)?))
    }

    pub(super) fn create_log_file(&self, entry: &mut DatabaseEntry) -> io::Result<()> {
        if let Some((disk, name)) =
            self.log_file(entry).filter(|_| entry.log_file == LogFile::Elsewhere)
        {
            disk.write(name, &[])?;
            entry.log_file = LogFile::Present;
        }
        Ok(())
    }

    pub(super) fn remove_log_file(&self, entry: &DatabaseEntry) -> io::Result<()> {
        self.log_file(entry).map_or(Ok(()), |(disk, name)| disk.remove(name))
    }

    /// At the start. A database recovers once its file is back.
    pub(super) fn find_log_file(&self, entry: &mut DatabaseEntry) -> io::Result<()> {
        let found = self.log_file(entry).map(|(disk, name)| disk.read(name)).transpose()?;
        match (entry.log_file, found.flatten()) {
            (LogFile::Present, None) => {
                entry.log_file = LogFile::Missing;
                entry.damage = Some(Damage::RecoveryPending);
            }
            (LogFile::Missing, Some(_)) => {
                entry.log_file = LogFile::Present;
                entry.damage = None;
            }
            _ => {}
        }
        Ok(())
    }
}
