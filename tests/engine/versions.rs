//! Questions about replicas of different builds. The build of `orders-0` is older than that of the
//! others.

use crate::{
    instances::{Instances, said},
    questions::{Found, Question, answer, moved, questions},
};
use futures::FutureExt;
use quorate::model::version::parts;
use std::time::Duration;
use tokio::time::sleep;

questions! { ABOUT_BUILDS;
    "Does a secondary of an older build get no log from its primary?" either,
        "`older_builds_suspend`; `src/policy/decide/maintain/databases.rs`, `is_too_old`: either is \
         provided for" => older_secondary;
    "Is a secondary of an older build refused by FAILOVER?" either,
        "`older_builds_refused`; `src/policy/decide/failover/promote.rs`: the next candidate is tried" => older_candidate;
}

const COPY: &str =
    "SELECT CONCAT(d.synchronization_state_desc, N', ', COALESCE(d.suspend_reason_desc, N'not suspended'))
    FROM sys.dm_hadr_database_replica_states AS d WHERE d.is_local = 1;";

/// Whether `orders-0` has an older build than `orders-1`.
pub async fn has_older_build(instances: &Instances) -> Result<bool, String> {
    let mut versions = Vec::new();
    for i in [0, 1] {
        let version = instances
            .text(i, "SELECT CAST(SERVERPROPERTY('ProductVersion') AS nvarchar(128));")
            .await?;
        versions.push(parts(&version.unwrap_or_default()));
    }
    Ok(versions[0] < versions[1])
}

/// `orders-1` becomes primary, and `orders-0` follows it. Returns the state of the copy there after
/// a while.
async fn led_by_newer(instances: &Instances) -> Result<String, String> {
    moved(instances).await?;
    sleep(Duration::from_secs(10)).await;
    instances.follow(0, 2).await?;
    instances.until(0, |state| state.connected).await?;
    sleep(Duration::from_secs(30)).await;
    Ok(instances.text(0, COPY).await?.unwrap_or_default())
}

async fn older_secondary(instances: &Instances) -> Found {
    answer(true, led_by_newer(instances).await?)
}

async fn older_candidate(instances: &Instances) -> Found {
    let copy = led_by_newer(instances).await?;
    let refused = instances.failover(0, 3).await?.err().map(said);
    answer(true, format!("{}; its copy was {copy}", refused.unwrap_or_else(|| "no".into())))
}
