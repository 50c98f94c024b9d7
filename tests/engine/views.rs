//! Questions about the columns that Quorate cannot do without.

use crate::{
    commits::write,
    instances::{Instances, said},
    links::linked,
    questions::{Found, Question, questions, yes_or_no},
};
use futures::FutureExt;
use std::time::Duration;
use tokio::time::sleep;

questions! { ABOUT_VIEWS;
    "Does every replica show its role, its connection and its primary?" yes,
        "`src/sql/probe.rs`; else no group serves" => roles_are_shown;
    "Does every replica show the modes of the members, and the commit quorum?" yes,
        "`src/sql/probe.rs`; else no group is Ready" => settings_are_shown;
    "Does every copy show whether it is synchronized, suspended and ready for a failover?" yes,
        "`src/sql/probe.rs`; else no group is Ready" => copies_are_shown;
    "Do both sides of a distributed AG show their last commit, and how much log they have hardened?" yes,
        "`src/sql/distributed/query.rs`; else no upgrade and no change of region begins" => positions_are_shown;
}

/// Whether each view has rows on these instances, and all of them meet its condition.
async fn all_rows(instances: &Instances, on: &[u32], views: &[(&str, &str)]) -> Found {
    let mut wrong = Vec::new();
    for (view, condition) in views {
        let sql = format!("SELECT MIN(CASE WHEN {condition} THEN 1 ELSE 0 END) FROM {view};");
        for i in on {
            let rows = instances.person(*i, &sql).await.map_err(said)?;
            if rows.iter().flatten().next().and_then(|row| row.get::<i32, _>(0)) != Some(1) {
                wrong.push(format!("not {condition} on orders-{i}"));
            }
        }
    }
    yes_or_no(wrong.is_empty(), format!("{wrong:?}"))
}

const OWN_COPIES: &str = "sys.dm_hadr_database_replica_states WHERE is_local = 1";

async fn roles_are_shown(instances: &Instances) -> Found {
    let own = "sys.dm_hadr_availability_replica_states WHERE is_local = 1";
    let views = [
        (own, "role IN (1, 2) AND connected_state = 1"),
        ("sys.dm_hadr_availability_group_states", "primary_replica = N'orders-0'"),
    ];
    all_rows(instances, &[0, 1, 2], &views).await
}

async fn settings_are_shown(instances: &Instances) -> Found {
    let views = [
        ("sys.availability_replicas", "availability_mode = 1 AND seeding_mode IN (0, 1)"),
        ("sys.availability_groups", "required_synchronized_secondaries_to_commit >= 0"),
    ];
    all_rows(instances, &[0, 1, 2], &views).await
}

async fn copies_are_shown(instances: &Instances) -> Found {
    let views = [
        (OWN_COPIES, "synchronization_state = 2 AND is_suspended = 0"),
        ("sys.dm_hadr_database_replica_cluster_states", "is_failover_ready IN (0, 1)"),
    ];
    all_rows(instances, &[0, 1, 2], &views).await
}

async fn positions_are_shown(instances: &Instances) -> Found {
    linked(instances).await?;
    write(instances, "shown").await?;
    sleep(Duration::from_secs(10)).await;
    all_rows(instances, &[0, 2], &[(OWN_COPIES, "last_commit_lsn > 0 AND last_hardened_lsn > 0")])
        .await
}
