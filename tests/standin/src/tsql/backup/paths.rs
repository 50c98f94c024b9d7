//! Where RESTORE puts the files of a database (SQL Server docs, "RESTORE arguments": MOVE, and
//! "Migrate a SQL Server database from Windows to Linux using backup and restore").

use super::Job;
use crate::{
    backup::{chain::DatabaseFile, file::Header},
    errors::{Message, SqlResult},
};

impl Job<'_> {
    /// Files go where they were, unless MOVE says otherwise. Those that are `restored` stay.
    pub(super) fn paths(
        &self,
        name: &str,
        header: &Header,
        restored: &[String],
    ) -> SqlResult<Vec<String>> {
        let mut files = header.chain.files(&header.paths);
        for (logical, to) in &self.media.moves {
            let logical = self.session.given(logical);
            let Some(file) = files.iter_mut().find(|file| file.name.eq_ignore_ascii_case(&logical))
            else {
                let text = format!(
                    "Logical file '{logical}' is not part of database '{name}'. Use RESTORE \
                     FILELISTONLY to list the logical file names."
                );
                return Err(Message::new(3234, 16, text).state(2));
            };
            file.path = self.session.given(to);
        }
        files.iter_mut().zip(restored).for_each(|(file, path)| file.path.clone_from(path));
        for (file, id) in files.iter().zip(1..).skip(restored.len()) {
            if let Some((other, first)) =
                files.iter().zip(1..id).find(|(other, _)| other.path == file.path)
            {
                let text = format!(
                    "File '{}' is claimed by '{}'({id}) and '{}'({first}). The WITH MOVE clause \
                     can be used to relocate one or more files.",
                    file.path, file.name, other.name
                );
                return Err(Message::new(3176, 16, text));
            }
            if let Some(cause) = self.problem(name, file) {
                self.progress.say(cause);
                let text = format!(
                    "File '{}' cannot be restored to '{}'. Use WITH MOVE to identify a valid \
                     location for the file.",
                    file.name, file.path
                );
                return Err(Message::new(3156, 16, text));
            }
        }
        Ok(files.into_iter().map(|file| file.path).collect())
    }

    fn problem(&self, name: &str, DatabaseFile { path, .. }: &DatabaseFile) -> Option<Message> {
        if path.contains('\\') || self.file(path).is_none() {
            let text = format!(
                "Directory lookup for the file \"{path}\" failed with the operating system error \
                 2(The system cannot find the file specified.)."
            );
            return Some(Message::new(5133, 16, text));
        }
        let entries = self.session.server.instance.shared().entries();
        let (other, _) = entries.iter().find(|(other, entry)| {
            !other.eq_ignore_ascii_case(name)
                && entry.chain.files(&entry.paths).iter().any(|file| file.path == *path)
        })?;
        let text = format!(
            "The file '{path}' cannot be overwritten. It is being used by database '{other}'."
        );
        Some(Message::new(1834, 16, text))
    }
}
