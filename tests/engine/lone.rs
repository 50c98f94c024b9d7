//! Questions about a group of one replica.

use crate::{
    commits::{create_basic, replica_clause},
    instances::{Instances, said},
    questions::{Found, Question, answer, questions, restart, yes_or_no},
};
use futures::FutureExt;

questions! { ABOUT_ONE_REPLICA;
    "Is the only replica of a group promoted after a restart, if need be by force, and can it \
     then get another one?" yes,
        "`lone_replica_fails_over`; else a group of one stays closed after a restart" => lone_replica_returns;
    "Can a basic group be created with one replica, and get the second later?" either,
        "`src/api/parse/mod.rs` refuses one replica on Standard" => basic_group_grows;
}

async fn lone_replica_returns(instances: &Instances) -> Found {
    for change in [
        "SET (REQUIRED_SYNCHRONIZED_SECONDARIES_TO_COMMIT = 0)",
        "REMOVE REPLICA ON N'orders-2'",
        "REMOVE REPLICA ON N'orders-1'",
    ] {
        let sql = format!("ALTER AVAILABILITY GROUP [orders] {change};");
        instances.person(0, &sql).await.map_err(said)?;
    }
    restart(instances, 0).await?;
    let returned = async {
        let refusal = instances.failover(0, 2).await?.err();
        if refusal.is_some() {
            instances.promote(0, 2, true).await?.map_err(said)?;
        }
        instances.until(0, |state| state.role == "PRIMARY").await?;
        let add =
            format!("ALTER AVAILABILITY GROUP [orders] ADD REPLICA ON {};", replica_clause(1));
        instances.person(0, &add).await.map(|_| refusal).map_err(said)
    };
    match returned.await {
        Ok(None) => yes_or_no(true, "by FAILOVER"),
        Ok(Some(refusal)) => yes_or_no(true, format!("by force, after {refusal}")),
        Err(error) => yes_or_no(false, error),
    }
}

async fn basic_group_grows(instances: &Instances) -> Found {
    let add = format!("ALTER AVAILABILITY GROUP [small] ADD REPLICA ON {};", replica_clause(1));
    for sql in [create_basic(1), add] {
        if let Err(error) = instances.person(0, &sql).await {
            return answer(true, format!("no, {}", said(error)));
        }
    }
    answer(true, "yes, at least in this edition")
}
