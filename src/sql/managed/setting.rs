//! Reads the options of `sp_configure`, and the names of linked servers.

use crate::{
    model::managed::{FoundSettings, ServerOption},
    sql::{Answer, cells::rows},
};

pub(super) const QUERY: &str = "\
SELECT c.name, CAST(c.value AS bigint) AS value, CAST(c.value_in_use AS bigint) AS in_use,
    CAST(c.minimum AS bigint) AS minimum, CAST(c.maximum AS bigint) AS maximum, c.is_dynamic
FROM sys.configurations AS c;
SELECT s.name FROM sys.servers AS s WHERE s.is_linked = 1;";

pub(super) fn read(answer: &Answer) -> Result<FoundSettings, String> {
    let mut found = FoundSettings::default();
    for row in rows(answer, 0) {
        let number = |column| row.number(column).map(Option::unwrap_or_default);
        let option = ServerOption {
            name: row.word("name")?,
            value: number("value")?,
            in_use: number("in_use")?,
            minimum: number("minimum")?,
            maximum: number("maximum")?,
            is_dynamic: number("is_dynamic")? == 1,
        };
        found.options.insert(option.name.to_lowercase(), option);
    }
    found.linked_servers = rows(answer, 1).map(|row| row.word("name")).collect::<Result<_, _>>()?;
    Ok(found)
}
