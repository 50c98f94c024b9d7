//! Reads which databases have damaged pages.

use super::{Answer, cells::rows};
use crate::decide::observation::{PageCounts, Pages};

/// Event types up to 3 are errors, and the others are repairs (SQL Server docs, "Manage the
/// suspect_pages table"). People may delete rows of the table, and a restart empties the view, so
/// both are read.
pub const QUERY: &str = "\
SELECT d.name,
    (SELECT COUNT(*) FROM msdb.dbo.suspect_pages AS p WHERE p.database_id = d.database_id AND p.event_type <= 3) AS damaged,
    (SELECT COUNT(*) FROM msdb.dbo.suspect_pages AS p WHERE p.database_id = d.database_id AND p.event_type > 3
        AND p.last_update_date > DATEADD(day, -7, GETDATE())) AS repaired,
    (SELECT COUNT(*) FROM sys.dm_hadr_auto_page_repair AS r WHERE r.database_id = d.database_id
        AND r.modification_time > DATEADD(day, -7, GETDATE())) AS attempts
FROM sys.databases AS d
WHERE d.group_database_id IS NOT NULL;";

pub fn read(answer: &Answer) -> Result<Pages, String> {
    let mut pages = Pages::new();
    for row in rows(answer, 0) {
        let count = |column| row.number(column).map(Option::unwrap_or_default);
        let repaired = count("repaired")?.max(count("attempts")?);
        let counts = PageCounts { damaged: count("damaged")?, repaired };
        if counts != PageCounts::default() {
            pages.extend(row.name("name")?.map(|name| (name, counts)));
        }
    }
    Ok(pages)
}
