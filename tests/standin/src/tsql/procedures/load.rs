//! `sp_standin_load`, which SQL Server does not have. It stands for the work of a large, busy
//! server: a commit of `@log_bytes`, and a database with `@data_bytes` more than its rows take.

use super::given::Given;
use crate::{
    errors::SqlResult,
    store::{pace::time_for, size},
    tsql::session::Session,
};

impl Session {
    pub(super) async fn load(&mut self, given: &Given<'_>) -> SqlResult<()> {
        let log = given.integer("@log_bytes").unwrap_or(0).max(0);
        let data = given.integer("@data_bytes").map(|bytes| size::counted_data(bytes.max(0)));
        let statements: Vec<_> = data.into_iter().chain([size::counted_log(log)]).collect();
        // It waits before its transaction, because that keeps all other writers out.
        let rate = self.server.instance.faults().get().disk_rate;
        tokio::time::sleep(time_for(log.unsigned_abs(), rate)).await;
        let database = self.database.clone();
        self.write_all(&database, &statements).await
    }
}
