//! Pages that SQL Server could not read (SQL Server docs, "Automatic page repair" and "Manage the
//! suspect_pages table"). They are recorded on one replica only, and go with its copy.

use super::Instance;
use crate::{errors::SqlResult, group::config::FROM_REDO};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SuspectPage {
    /// When it was found, in microseconds since 1970.
    pub at: i64,
    pub outcome: PageOutcome,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PageOutcome {
    /// Another replica had the page.
    Repaired,
    /// None had it, or it is of a kind that cannot be repaired.
    Unrepaired,
    /// The same, and redo needs it. That suspends the copy, and RESUME meets the page again.
    StopsRedo,
}

impl Instance {
    pub fn damage_page(&self, database: &str, outcome: PageOutcome) -> SqlResult<()> {
        let page = SuspectPage { at: self.0.clock.now(), outcome };
        self.0.change_entry(database, |entry| entry.suspect_pages.push(page))?;
        if let Some(group) = self.0.group_of(database).filter(|_| outcome == PageOutcome::StopsRedo)
        {
            group.persist(&mut group.state(), |copy| {
                copy.suspended.insert(database.into(), FROM_REDO);
            })?;
            group.reconcile();
        }
        Ok(())
    }
}

impl super::Shared {
    pub fn has_page_that_stops_redo(&self, database: &str) -> bool {
        let entries = self.entries();
        let mut pages = entries.get(database).into_iter().flat_map(|entry| &entry.suspect_pages);
        pages.any(|page| page.outcome == PageOutcome::StopsRedo)
    }
}
