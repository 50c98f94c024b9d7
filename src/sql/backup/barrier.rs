//! Whether an upgrade has fenced production and written its barrier.

use crate::{
    decide::distributed::Mark,
    model::{DatabaseName, name::literal, upgrade::TRIGGER},
    sql::{Answer, cells::row},
};
use std::collections::BTreeSet;

/// The databases are read only behind the fence, so this is cheap until then.
pub fn query(databases: &BTreeSet<DatabaseName>, barrier: &str) -> String {
    let check = |database: &DatabaseName| {
        format!(
            "IF @is_written = 1\n    IF NOT EXISTS (SELECT 1 FROM {}.sys.extended_properties AS p \
             WHERE p.class = 0 AND p.name = {} AND CAST(p.value AS nvarchar(4000)) = {})\n        \
             SET @is_written = 0;\n",
            database.quoted(),
            literal(Mark::Barrier.property()),
            literal(barrier)
        )
    };
    format!(
        "DECLARE @is_written int = (SELECT COUNT(*) FROM sys.server_triggers AS t WHERE t.name = {} \
         AND t.is_disabled = 0);\n{}SELECT @is_written AS is_written;",
        literal(TRIGGER),
        databases.iter().map(check).collect::<String>()
    )
}

pub fn read(answer: &Answer) -> Result<bool, String> {
    Ok(row(answer, 0)?.amount("is_written")? == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_barrier_is_looked_for_behind_the_fence() {
        let databases = ["o'rd]ers", "shop"].map(|name| DatabaseName::new(name).unwrap());
        insta::assert_snapshot!(query(&databases.into(), "1/2"));
    }
}
