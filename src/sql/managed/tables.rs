//! Reads what [`crate::sql::statement::managed::tables`] writes.

use crate::{
    model::managed::{Hidden, StoredSnapshot},
    sql::{Answer, cells::rows, statement::managed::tables::decode},
};
use std::collections::BTreeMap;

pub(super) const SCRIPTS: &str = "\
IF OBJECT_ID(N'master.dbo.quorate_applied') IS NOT NULL
    SELECT a.name, a.version FROM master.dbo.quorate_applied AS a WHERE a.kind = N'scripts';";

/// A password belongs to the family of a database, so another database of that name has none.
pub(super) const MASTER_KEYS: &str = "\
IF OBJECT_ID(N'master.dbo.quorate_applied') IS NOT NULL
    SELECT a.name, a.version FROM master.dbo.quorate_applied AS a
    JOIN sys.databases AS d ON d.name = a.name
    JOIN sys.database_recovery_status AS r ON r.database_id = d.database_id
    JOIN sys.master_key_passwords AS p ON p.family_guid = r.family_guid
    WHERE a.kind = N'master keys';";

pub(super) fn read_marks(answer: &Answer) -> Result<BTreeMap<String, Hidden>, String> {
    rows(answer, 0).map(|row| Ok((row.word("name")?, Hidden::new(row.word("version")?)))).collect()
}

/// `kind` is `logins` or `jobs`, or that after `restored ` for what a restore has delivered.
pub fn snapshot(kind: impl std::fmt::Display) -> String {
    format!(
        "\
IF OBJECT_ID(N'master.dbo.quorate_objects') IS NOT NULL
    SELECT o.serial, o.document FROM master.dbo.quorate_objects AS o WHERE o.kind = N'{kind}';"
    )
}

/// An instance that has stored none has an empty one.
pub fn read_snapshot(answer: &Answer) -> Result<StoredSnapshot, String> {
    let Some(row) = rows(answer, 0).next() else { return Ok(StoredSnapshot::default()) };
    decode(row.number("serial")?.unwrap_or_default(), &row.word("document")?)
}
