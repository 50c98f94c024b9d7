//! The question about the logon trigger that keeps writers out.

use crate::{
    instances::{Instances, PASSWORD, SHOP, replica, said},
    questions::{Found, cut, yes_or_no},
};
use quorate::{
    decide::Step,
    model::{DatabaseName, Fence},
    sql::error::LOGON_TRIGGER,
};

const CLIENT: &str = "fence_client";

pub async fn fence_follows_the_role(instances: &Instances) -> Found {
    let create = format!(
        "IF SUSER_ID(N'{CLIENT}') IS NULL CREATE LOGIN [{CLIENT}] WITH PASSWORD = N'{PASSWORD}';"
    );
    for i in 0..3 {
        instances.person(i, &create).await.map_err(said)?;
    }
    let found = who_admits(instances).await;
    set(instances, None).await?;
    for i in 0..3 {
        instances.person(i, &format!("DROP LOGIN [{CLIENT}];")).await.map_err(said)?;
    }
    found
}

async fn set(instances: &Instances, fence: Option<Fence>) -> Result<(), String> {
    for i in 0..3 {
        let step = Step::SetFence {
            replica: replica(i),
            fence: fence.clone(),
            open: false,
            databases: [DatabaseName::new(SHOP).unwrap()].into(),
        };
        instances.step(step).await?;
    }
    Ok(())
}

async fn who_admits(instances: &Instances) -> Found {
    // It lets `sa` in, so that a wrong answer locks nobody out.
    set(instances, Some(Fence::until_dropped(&["sa"]))).await?;
    cut(instances, 2, 2).await?;
    instances.until(2, |state| !state.connected).await?;
    let mut admitting = Vec::new();
    for i in 0..3 {
        match instances.run_as(CLIENT, i, "SELECT 1;").await {
            Ok(_) => admitting.push(replica(i)),
            Err(error) if error.number() == Some(LOGON_TRIGGER) => {}
            Err(error) => return Err(said(error)),
        }
    }
    let names: Vec<_> = admitting.iter().map(ToString::to_string).collect();
    yes_or_no(admitting == [replica(1)], format!("admitted by [{}]", names.join(", ")))
}
