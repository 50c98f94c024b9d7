//! Damaged pages, and their repairs.

use super::{Rows, View, groups::STATE, int};
use crate::{
    instance::pages::{PageOutcome, SuspectPage},
    tsql::state::State,
    value::Value,
};

pub(super) const VIEWS: &[View] = &[
    View {
        key: "dbo.suspect_pages",
        columns: "database_id int, file_id int, page_id bigint, event_type int, error_count int, \
                  last_update_date datetime",
        permission: None,
        // 2 is a bad checksum, and 5 a repair.
        rows: |state, _| rows(state, |it| [if is_repaired(it) { 5 } else { 2 }, 1]),
    },
    View {
        key: "sys.dm_hadr_auto_page_repair",
        columns: "database_id int, file_id int, page_id bigint, error_type smallint, page_status \
                  tinyint, modification_time datetime",
        permission: STATE,
        // The error is a bad checksum. Status 4 is a repair, and 6 a page that cannot be repaired.
        rows: |state, _| rows(state, |it| [2, if is_repaired(it) { 4 } else { 6 }]),
    },
];

/// The first page that is not one of SQL Server's own.
const FIRST_PAGE: i64 = 100;

fn is_repaired(page: &SuspectPage) -> bool {
    page.outcome == PageOutcome::Repaired
}

fn rows(state: &State, numbers: fn(&SuspectPage) -> [i64; 2]) -> Rows {
    let mut rows = Rows::new();
    for moment in state.snapshot().databases.values() {
        for (id, page) in (FIRST_PAGE..).zip(&moment.entry.suspect_pages) {
            let [first, second] = numbers(page).map(int);
            let at = Value::DateTime(page.at);
            rows.push(vec![int(moment.entry.id), int(1), int(id), first, second, at]);
        }
    }
    rows
}
