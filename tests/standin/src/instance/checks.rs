//! Checks for statements that a database does not accept in its present state.

use super::Instance;
use crate::errors::{Message, SqlResult};

impl Instance {
    /// Returns error 1468 if the database is in a group, where some statements are not allowed.
    pub fn not_in_group(&self, name: &str) -> SqlResult<()> {
        let Some(database) =
            self.0.database(name).filter(|database| self.0.group_of(database.name()).is_some())
        else {
            return Ok(());
        };
        Err(Message::new(
            1468,
            16,
            format!(
                "The operation cannot be performed on database \"{}\" because it is involved in a \
                 database mirroring session or an availability group. Some operations are not \
                 allowed on a database that is participating in a database mirroring session or \
                 in an availability group.",
                database.name()
            ),
        ))
    }

    pub(super) fn not_taken(&self, name: &str) -> SqlResult<()> {
        if self.0.database(name).is_none() {
            return Ok(());
        }
        let text = format!("Database '{name}' already exists. Choose a different database name.");
        Err(Message::new(1801, 16, text).state(3))
    }

    /// Returns error 3906 after SET READ_ONLY.
    pub fn not_read_only(&self, name: &str) -> SqlResult<()> {
        if self.0.entries().get(name).is_some_and(|entry| entry.chain.settings.is_read_only) {
            let text =
                format!("Failed to update database \"{name}\" because the database is read-only.");
            return Err(Message::new(3906, 16, text));
        }
        Ok(())
    }

    /// Returns error 5052 if the database is RESTORING, because ALTER DATABASE cannot change it
    /// then.
    pub fn not_restoring(&self, name: &str) -> SqlResult<()> {
        let name = self
            .0
            .database(name)
            .map_or_else(|| name.to_string(), |known| known.name().to_string());
        if self.0.entries().get(&name).is_some_and(|entry| entry.restoring) {
            let text =
                "ALTER DATABASE is not permitted while a database is in the Restoring state.";
            return Err(Message::new(5052, 16, text));
        }
        Ok(())
    }
}
