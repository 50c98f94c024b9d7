//! The files of a database (SQL Server docs, "CREATE DATABASE", "ALTER DATABASE file and filegroup
//! options"). Every path is accepted, so that an instance can stand for one on Windows.

use super::{Instance, log_folder::LogFile};
use crate::{
    backup::chain::{DatabaseFile, Lsn},
    errors::{Message, SqlResult},
    group,
};

impl Instance {
    /// Gives a new database the files that CREATE DATABASE names.
    pub fn name_files(&self, name: &str, files: &[DatabaseFile]) -> SqlResult<()> {
        let Some((data, rest)) = files.split_first() else { return Ok(()) };
        let mut rest = rest.to_vec();
        let log = rest.iter().position(|file| file.is_log).map(|index| rest.remove(index));
        self.0.change_entry(name, |entry| {
            for (path, file) in entry.paths.iter_mut().zip(std::iter::once(data).chain(&log)) {
                path.clone_from(&file.path);
            }
            if log.is_some() {
                entry.log_file = LogFile::Elsewhere;
            }
            entry.chain.first_name.clone_from(&data.name);
            entry.chain.log_name = Some(log.map_or_else(|| format!("{name}_log"), |log| log.name));
            entry.chain.more_files = rest;
        })
    }

    /// Adds a file with the last record of the log.
    pub fn add_file(&self, name: &str, file: &DatabaseFile) -> SqlResult<()> {
        let database = self.open(name, false)?;
        let name = database.name();
        if self.0.chain(name).files(&[]).iter().any(|old| old.name.eq_ignore_ascii_case(&file.name))
        {
            let text = format!(
                "The logical file name \"{}\" is already in use. Choose a different name.",
                file.name
            );
            return Err(Message::new(1828, 16, text));
        }
        let file = DatabaseFile { added: Some(Lsn::of(database.end())), ..file.clone() };
        self.0.change_chain(name, |chain| chain.more_files.push(file))?;
        group::backups::tell(&self.0, name);
        Ok(())
    }
}
