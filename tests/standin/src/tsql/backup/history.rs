//! DELETE from the backup history in msdb, for one id at a time. No transaction undoes it. The
//! foreign keys are those for which `sp_delete_backuphistory` deletes in its order.

use crate::{
    errors::{Message, SqlResult},
    tsql::{parse::not_supported, session::Session},
};
use sqlparser::ast::{BinaryOperator, Delete, Expr};

/// Each table, with the column of its id and the tables that refer to it.
const TABLES: [(&str, &str, &[&str]); 5] = [
    ("dbo.backupfile", "backup_set_id", &[]),
    ("dbo.backupfilegroup", "backup_set_id", &[]),
    ("dbo.backupset", "backup_set_id", &["dbo.backupfile", "dbo.backupfilegroup"]),
    ("dbo.backupmediafamily", "media_set_id", &[]),
    ("dbo.backupmediaset", "media_set_id", &["dbo.backupset", "dbo.backupmediafamily"]),
];

impl Session {
    pub(in crate::tsql) fn delete_history(
        &mut self,
        table: &str,
        delete: &Delete,
    ) -> SqlResult<()> {
        self.may("DELETE", "msdb", table.trim_start_matches("dbo."))?;
        self.rowcount = 0;
        let Some((_, column, referring)) = TABLES.iter().find(|(name, ..)| *name == table) else {
            return Ok(());
        };
        let id = match &delete.selection {
            Some(Expr::BinaryOp { left, op: BinaryOperator::Eq, right })
                if left.to_string().eq_ignore_ascii_case(column) =>
            {
                self.integer(right)?
            }
            _ => return Err(not_supported(&format!("DELETE from {table} except by {column}"))),
        };
        let history = &self.server.history;
        if !history.has(table, id) {
            return Ok(());
        }
        if let Some(other) = referring.iter().find(|other| history.has(other, id)) {
            let text = format!(
                "The DELETE statement conflicted with the REFERENCE constraint. The conflict \
                 occurred in database \"msdb\", table \"{other}\", column '{column}'."
            );
            return Err(Message::new(547, 16, text));
        }
        history.delete(table, id).map_err(|error| Message::new(823, 24, error.to_string()))?;
        self.rowcount = 1;
        Ok(())
    }
}
