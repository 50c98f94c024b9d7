//! Questions about what tells groups and volumes apart.

use crate::{
    instances::Instances,
    questions::{Found, answer, yes_or_no},
};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::sleep;

pub async fn same_group_id(instances: &Instances) -> Found {
    let sql = "SELECT CAST(g.group_id AS nvarchar(36)) FROM sys.availability_groups AS g WHERE \
               g.name = N'orders';";
    let mut ids = BTreeSet::new();
    for i in 0..3 {
        ids.insert(instances.text(i, sql).await?);
    }
    yes_or_no(ids.len() == 1 && !ids.contains(&None), format!("{ids:?}"))
}

pub async fn log_end_after_restart(instances: &Instances) -> Found {
    // The connection ends before the answer.
    let _ = instances.person(2, "SHUTDOWN WITH NOWAIT;").await;
    sleep(Duration::from_secs(10)).await;
    instances.until(2, |state| !state.role.is_empty()).await?;
    let sql = "SELECT CAST(ds.end_of_log_lsn AS nvarchar(30)) FROM \
               sys.dm_hadr_database_replica_states AS ds WHERE ds.is_local = 1;";
    let end = instances.text(2, sql).await?;
    let shown = if end.is_some() { "yes" } else { "no" };
    answer(true, format!("{shown}, {end:?} while {}", instances.state(2).await?.role))
}
