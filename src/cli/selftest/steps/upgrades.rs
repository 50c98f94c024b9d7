//! One staged upgrade: its first script fails, and its second one is rehearsed and switched in.

use crate::{
    api::{
        RollingUpgrade,
        condition::{find, is_true},
    },
    cli::selftest::{
        objects,
        running::{RunningTest, Stepped, holds, refused},
    },
    decide::upgrade::Reason,
    model::condition::ConditionType,
    resources::merged,
    selftest::{result::Assumption, scratch::DATABASE},
};
use serde_json::{Value, json};
use std::ops::ControlFlow;

/// The ends of the names of the stage and of the upgrade.
const STAGE: &str = "s";
const UPGRADE: &str = "-upgrade";
/// The table that the wrong script reads, and that its error names.
const MISSING: &str = "dbo.missing";
const TABLES: &str = "SELECT COUNT(*) FROM sys.tables WHERE name = N'invoice'";

/// Creates the stage and the upgrade. `choice` has the fields that say which script runs, and how.
async fn create(test: &mut RunningTest<'_>, choice: Value) -> Stepped {
    let scratch = test.scratch.clone();
    let stage = scratch.named(STAGE);
    let name = scratch.named(UPGRADE);
    let table = "CREATE TABLE dbo.invoice (id bigint NOT NULL);\nGO\n";
    let files = json!({ "wrong.sql": format!("{table}SELECT id FROM {MISSING};\nGO\n"), "right.sql": table });
    test.create(scratch.object("v1", "ConfigMap", &name, json!({ "data": files }))).await?;
    let stage_of = json!({ "group": test.group, "database": scratch.name });
    test.create(scratch.group(&stage, json!({ "stageOf": stage_of, "databases": [] }))).await?;
    let spec = json!({
        "production": { "availabilityGroup": test.group },
        "stage": { "availabilityGroup": stage },
        "traffic": { "database": scratch.name },
        "script": { "configMap": { "name": name, "database": DATABASE } },
        "verify": [{ "database": DATABASE, "query": TABLES, "expect": "1" }],
    });
    test.troubled = Some(stage);
    test.create(scratch.resource("RollingUpgrade", &name, merged(spec, choice))).await
}

pub async fn fails(test: &mut RunningTest<'_>) -> Stepped {
    create(test, json!({ "script": { "configMap": { "files": ["wrong.sql"] } } })).await?;
    let (succeeded, reason, message) = ended(test, 1).await?;
    if succeeded || reason != Reason::ScriptFailed.as_str() || !message.contains(MISSING) {
        return Err(refused(format!("its script was to fail, but: {message}")));
    }
    test.healthy().await?;
    test.check_ledger().await?;
    if test.sql(DATABASE, TABLES).await? != "0" {
        return Err(refused("production has a table of the failed script"));
    }
    test.troubled = None;
    Ok(())
}

pub async fn succeeds(test: &mut RunningTest<'_>) -> Stepped {
    let stage = test.scratch.named(STAGE);
    test.troubled = Some(stage.clone());
    let spec =
        json!({ "rehearsal": "First", "script": { "configMap": { "files": ["right.sql"] } } });
    let name = test.scratch.named(UPGRADE);
    // A fresh group has had no first attempt.
    let is_retry = test.session.get::<RollingUpgrade>(&name).await?.is_some();
    if is_retry {
        objects::patch::<RollingUpgrade>(&test.session, &name, json!({ "spec": spec })).await?;
    } else {
        create(test, spec).await?;
    }
    let (succeeded, reason, message) = ended(test, if is_retry { 2 } else { 1 }).await?;
    let assumptions = &mut test.result.assumptions;
    let was_late = reason == Reason::LateCommit.as_str();
    if succeeded || was_late {
        assumptions.insert(Assumption::FollowerLendsCopy, true);
        assumptions.insert(Assumption::OwnCommitsAreRecognized, !was_late);
    }
    if !succeeded {
        return Err(refused(message));
    }
    test.group = stage;
    test.troubled = None;
    test.healthy().await?;
    test.check_ledger().await?;
    test.wait_for_sql(test.server(DATABASE), TABLES, "1", "clients do not see the new table").await
}

/// Waits for the end of an attempt. Returns whether it succeeded, and its reason and message.
async fn ended(test: &RunningTest<'_>, attempt: i64) -> Stepped<(bool, String, String)> {
    test.wait_for(&test.scratch.named(UPGRADE), |upgrade: &RollingUpgrade| {
        let status = upgrade.status.clone().unwrap_or_default();
        let is_current = status.observed_generation == upgrade.metadata.generation
            && status.attempt.map(i64::from) >= Some(attempt);
        let end = find(&status.conditions, ConditionType::Succeeded)
            .filter(|it| is_current && it.status != "Unknown");
        let why = holds(&status.conditions, ConditionType::Ready).continue_value();
        Ok(match end {
            Some(end) => {
                {
                    // The condition only says RolledBack. The result begins with the reason for that.
                    let result = status.steps.iter().rev().find_map(|step| step.result.as_deref());
                    let reason = result.and_then(|it| it.split(':').next()).unwrap_or(&end.reason);
                    ControlFlow::Break((
                        is_true(end),
                        reason.into(),
                        result.unwrap_or(&end.message).into(),
                    ))
                }
            }
            None => ControlFlow::Continue(why.unwrap_or_default()),
        })
    })
    .await
}
