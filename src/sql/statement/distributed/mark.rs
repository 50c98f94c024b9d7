//! Extended properties of a database, by which the operator tells copies apart.

use super::{Batch, Unbuildable, only_where_it_leads};
use crate::{
    decide::distributed::Mark,
    model::{DatabaseName, GroupName, migration, name::literal},
    sql::{
        error::guard,
        statement::{
            database::inside,
            role::{refuse_if, refuse_unless},
        },
    },
};

/// Longest value, in characters. SQL Server allows 7500 bytes.
const MAX_MARK_LENGTH: usize = 3500;

/// Checks role and database, then writes the property.
pub(super) fn write(
    group: &GroupName,
    database: &DatabaseName,
    mark: Mark,
    value: &str,
) -> Result<Batch, Unbuildable> {
    guarded(&[only_where_it_leads(group), only_writable(group)], database, mark, value)
}

/// The entries are those that the runner writes before its first file, without a hash.
pub(super) fn note_migrations(
    group: &GroupName,
    database: &DatabaseName,
    attempt: &str,
    files: &[String],
) -> Batch {
    let guards = ["SET XACT_ABORT ON;".into(), only_where_it_leads(group), only_writable(group)];
    let value = literal(&format!("{attempt} unknown planned"));
    let note = |file: &String| {
        let name = literal(&migration::property(file));
        format!(
            "IF NOT EXISTS (SELECT 1 FROM sys.extended_properties AS p WHERE p.class = 0 AND \
             p.name = {name})\n    EXEC sys.sp_addextendedproperty @name = {name}, @value = {value};"
        )
    };
    inside(database, &guards, &Vec::from_iter(files.iter().map(note)).join("\n"))
}

/// Adds or updates the property. A value that is already there is not written again, because that
/// would be another commit.
pub(super) fn guarded(
    guards: &[String],
    database: &DatabaseName,
    mark: Mark,
    value: &str,
) -> Result<Batch, Unbuildable> {
    if value.chars().count() > MAX_MARK_LENGTH {
        return Err(Unbuildable::TooLong("marker value"));
    }
    if value.chars().any(char::is_control) {
        return Err(Unbuildable::NotAName("marker value"));
    }
    let name = literal(mark.property());
    let value = literal(value);
    let of = format!("sys.extended_properties AS p WHERE p.class = 0 AND p.name = {name}");
    let guards = [&["SET XACT_ABORT ON;".to_string()], guards].concat();
    let definition = format!(
        "\
DECLARE @value sql_variant = {value};
IF NOT EXISTS (SELECT 1 FROM {of})
    EXEC sys.sp_addextendedproperty @name = {name}, @value = @value;
ELSE IF NOT EXISTS (SELECT 1 FROM {of} AND CAST(p.value AS nvarchar(4000)) = {value})
    EXEC sys.sp_updateextendedproperty @name = {name}, @value = @value;"
    );
    Ok(inside(database, &guards, &definition))
}

/// Refuses unless the current database is in this group and writable.
pub(super) fn only_writable(group: &GroupName) -> String {
    refuse_unless(
        &is_writable(group),
        guard::NOT_WRITABLE,
        "the database is not in the group, or cannot be written",
    )
}

/// A condition: the current database is in this group and writable.
pub(super) fn is_writable(group: &GroupName) -> String {
    format!(
        "EXISTS (SELECT 1 FROM sys.databases AS d JOIN sys.availability_replicas AS r ON \
         r.replica_id = d.replica_id JOIN sys.availability_groups AS g ON g.group_id = r.group_id \
         WHERE d.database_id = DB_ID() AND g.name = {} AND g.is_distributed = 0 AND \
         DATABASEPROPERTYEX(d.name, N'Updateability') = N'READ_WRITE')",
        group.literal()
    )
}

/// Refuses unless a database carries the mark of a stage with this value.
pub(super) fn only_stage(database: &DatabaseName, value: &str) -> String {
    refuse_if(
        &format!(
            "NOT EXISTS (SELECT 1 FROM {}.sys.extended_properties AS p \
             WHERE p.class = 0 AND p.name = {} AND CAST(p.value AS nvarchar(4000)) = {})",
            database.quoted(),
            literal(Mark::Stage.property()),
            literal(value)
        ),
        guard::NOT_A_STAGE,
        &format!("database {database} is not marked as this stage's"),
    )
}
