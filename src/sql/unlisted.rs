//! Reads the online databases that are in no group.

use super::{Answer, cells::Cells};
use crate::{decide::observation::UnlistedDatabase, model::DatabaseName};
use std::collections::BTreeMap;

pub const QUERY: &str = "\
SET LOCK_TIMEOUT 2000;
SELECT d.name, CAST(d.is_encrypted AS int) AS is_encrypted,
       CASE WHEN d.user_access = 0 AND d.is_read_only = 0 AND d.is_auto_close_on = 0 THEN 1 ELSE 0 END AS is_open,
       (SELECT SUM(CAST(f.size AS bigint)) FROM sys.master_files AS f WHERE f.database_id = d.database_id) AS pages
FROM sys.databases AS d
WHERE d.database_id > 4 AND d.state = 0 AND d.group_database_id IS NULL;";

pub fn read(answer: &Answer) -> Result<BTreeMap<DatabaseName, UnlistedDatabase>, String> {
    let mut databases = BTreeMap::new();
    for row in answer.last().into_iter().flatten().map(Cells) {
        let Some(name) = row.name("name")? else { continue };
        let database = UnlistedDatabase {
            bytes: row.number("pages")?.map(|pages| pages.saturating_mul(8_192)),
            is_open: row.is_set("is_open")?,
            is_encrypted: row.is_set("is_encrypted")?,
            ..UnlistedDatabase::default()
        };
        databases.insert(name, database);
    }
    Ok(databases)
}
