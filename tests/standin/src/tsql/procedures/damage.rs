//! `sp_standin_damage`, which SQL Server does not have. It makes an instance on the lab sick.

use super::given::Given;
use crate::{
    errors::{Message, SqlResult},
    instance::pages::PageOutcome,
    tsql::session::Session,
};

impl Session {
    pub(super) fn damage(&self, given: &Given<'_>) -> SqlResult<()> {
        let database = given.needed("@database")?;
        let instance = &self.server.instance;
        match given.needed("@what")?.as_str() {
            "REPAIRED_PAGE" => instance.damage_page(&database, PageOutcome::Repaired),
            "PAGE" => instance.damage_page(&database, PageOutcome::Unrepaired),
            "PAGE_IN_REDO" => instance.damage_page(&database, PageOutcome::StopsRedo),
            state => {
                let damage = state.parse().map_err(|why: String| Message::new(50_000, 16, why))?;
                instance.damage(&database, damage)
            }
        }
    }
}
