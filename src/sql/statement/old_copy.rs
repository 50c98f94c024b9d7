//! The copy on a secondary that REMOVE DATABASE has left RESTORING (SQL Server docs, "Remove a
//! primary database from an availability group", "Join a secondary database to an availability
//! group").

use super::{
    Batch, RunAs,
    distributed::discard::{drop_after, is},
    role::{locked, refuse_unless},
};
use crate::{
    model::{DatabaseName, GroupName, name::literal},
    sql::error::guard,
};

fn only_old(database: &DatabaseName, id: &str) -> String {
    let is_old = format!(
        "d.state = 1 AND d.replica_id IS NULL AND EXISTS (SELECT 1 FROM \
         sys.availability_databases_cluster AS c WHERE c.database_name = d.name AND \
         CAST(c.group_database_id AS nvarchar(36)) = {})",
        literal(id)
    );
    refuse_unless(
        &is(database, &is_old),
        guard::CHANGED,
        &format!("database {database} has changed since it was checked"),
    )
}

pub(super) fn join(group: &GroupName, database: &DatabaseName, id: &str) -> Batch {
    let join = format!(
        "ALTER DATABASE {} SET HADR AVAILABILITY GROUP = {};",
        database.quoted(),
        group.quoted()
    );
    locked(RunAs::Admin, &[only_old(database, id), join]).within(30)
}

/// A RESTORE that ends leaves a row in `restorehistory` (SQL Server docs). The row may have the time
/// at which it began, which is before that of the database.
fn only_partial(database: &DatabaseName) -> String {
    let was_not_restored = "NOT EXISTS (SELECT 1 FROM msdb.dbo.restorehistory AS h WHERE \
        h.destination_database_name = d.name AND h.restore_date >= DATEADD(minute, -1, d.create_date))";
    let message = format!("somebody has restored a backup into database {database}");
    refuse_unless(&is(database, was_not_restored), guard::TAKEN, &message)
}

pub(super) fn drop(database: &DatabaseName, id: &str, is_partial: bool) -> Batch {
    let mut guards = vec![only_old(database, id)];
    guards.extend(is_partial.then(|| only_partial(database)));
    drop_after(guards, database)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_copy_joins_or_goes_only_while_the_group_has_the_new_database() {
        let database = DatabaseName::new("ord]e'rs").unwrap();
        let batches = [
            join(&GroupName::new("orders").unwrap(), &database, "id"),
            drop(&database, "id", true),
        ];
        insta::assert_snapshot!(batches.map(|batch| batch.text).join("\nGO\n"));
    }
}
