//! Staged upgrades. The first script of one fails, and its second script is rehearsed and switched
//! in. The stage of another follows log backups.

use crate::{
    api::{
        AvailabilityGroup, RollingUpgrade,
        condition::{find, is_true},
    },
    cli::selftest::{
        objects,
        running::{RunningTest, StepEnd, Stepped, holds, refused},
    },
    decide::upgrade::Reason,
    model::condition::ConditionType,
    resources::merged,
    selftest::{result::Assumption, scratch::DATABASE},
};
use serde_json::{Value, json};
use std::ops::ControlFlow;

/// The ends of the names of a stage and its upgrade, and the table that the script creates.
struct UpgradeNames {
    stage: &'static str,
    upgrade: &'static str,
    table: &'static str,
}

const OVER_LINK: UpgradeNames = UpgradeNames { stage: "s", upgrade: "-upgrade", table: "invoice" };
const BY_BACKUPS: UpgradeNames =
    UpgradeNames { stage: "b", upgrade: "b-upgrade", table: "receipt" };
/// The table that the wrong script reads, and that its error names.
const MISSING: &str = "dbo.missing";

impl UpgradeNames {
    /// The migration that creates the table.
    fn file(&self) -> String {
        format!("{}.sql", self.table)
    }

    fn count_tables(&self) -> String {
        format!("SELECT COUNT(*) FROM sys.tables WHERE name = N'{}'", self.table)
    }
}

/// Creates the stage and the upgrade. `choice` has the fields that say which script runs, and how.
async fn create(test: &mut RunningTest<'_>, of: &UpgradeNames, choice: Value) -> Stepped {
    let scratch = test.scratch.clone();
    let stage = scratch.named(of.stage);
    let name = scratch.named(of.upgrade);
    let table = format!("CREATE TABLE dbo.{} (id bigint NOT NULL);\nGO\n", of.table);
    let files =
        json!({ "wrong.sql": format!("{table}SELECT id FROM {MISSING};\nGO\n"), of.file(): table });
    test.create(scratch.object("v1", "ConfigMap", &name, json!({ "data": files }))).await?;
    let stage_of = json!({ "group": test.group, "database": scratch.name });
    test.create(scratch.group(&stage, json!({ "stageOf": stage_of, "databases": [] }))).await?;
    let spec = json!({
        "production": { "availabilityGroup": test.group },
        "stage": { "availabilityGroup": stage },
        "traffic": { "database": scratch.name },
        "script": { "configMap": { "name": name, "database": DATABASE } },
        "verify": [{ "database": DATABASE, "query": of.count_tables(), "expect": "1" }],
    });
    test.troubled = Some(stage);
    test.create(scratch.resource("RollingUpgrade", &name, merged(spec, choice))).await
}

pub async fn fails(test: &mut RunningTest<'_>) -> Stepped {
    create(test, &OVER_LINK, json!({ "script": { "configMap": { "files": ["wrong.sql"] } } }))
        .await?;
    let (succeeded, reason, message) = ended(test, &OVER_LINK, 1).await?;
    if succeeded || reason != Reason::ScriptFailed.as_str() || !message.contains(MISSING) {
        return Err(refused(format!("its script was to fail, but: {message}")));
    }
    test.healthy().await?;
    test.check_ledger().await?;
    if test.sql(DATABASE, &OVER_LINK.count_tables()).await? != "0" {
        return Err(refused("production has a table of the failed script"));
    }
    test.troubled = None;
    Ok(())
}

pub async fn succeeds(test: &mut RunningTest<'_>) -> Stepped {
    test.troubled = Some(test.scratch.named(OVER_LINK.stage));
    let spec =
        json!({ "rehearsal": "First", "script": { "configMap": { "files": [OVER_LINK.file()] } } });
    let name = test.scratch.named(OVER_LINK.upgrade);
    // A fresh group has had no first attempt.
    let is_retry = test.session.get::<RollingUpgrade>(&name).await?.is_some();
    if is_retry {
        test.session.merge::<RollingUpgrade>(&name, json!({ "spec": spec })).await?;
    } else {
        create(test, &OVER_LINK, spec).await?;
    }
    let (succeeded, reason, message) =
        ended(test, &OVER_LINK, if is_retry { 2 } else { 1 }).await?;
    let assumptions = &mut test.result.assumptions;
    let was_late = reason == Reason::LateCommit.as_str();
    if succeeded || was_late {
        assumptions.insert(Assumption::FollowerLendsCopy, true);
        assumptions.insert(Assumption::OwnCommitsAreRecognized, !was_late);
    }
    if !succeeded {
        return Err(refused(message));
    }
    follow_switch(test, &OVER_LINK).await
}

pub async fn by_log_backups(test: &mut RunningTest<'_>) -> Stepped {
    // The group that the last upgrade has retired makes room.
    if test.group != test.scratch.name {
        let asleep = json!({ "spec": { "hibernate": true } });
        test.session.merge::<AvailabilityGroup>(&test.scratch.name, asleep).await?;
    }
    let script = json!({ "configMap": { "files": [BY_BACKUPS.file()] } });
    create(test, &BY_BACKUPS, json!({ "transport": "LogBackups", "script": script })).await?;
    let (succeeded, reason, message) = ended(test, &BY_BACKUPS, 1).await?;
    let was_refused = reason == Reason::CopiesRefused.as_str();
    if succeeded || was_refused {
        test.result.assumptions.insert(Assumption::StageFollowsLogBackups, succeeded);
    }
    if succeeded {
        return follow_switch(test, &BY_BACKUPS).await;
    }
    if !was_refused {
        return Err(refused(message));
    }
    let stage = test.scratch.named(BY_BACKUPS.stage);
    objects::remove(&test.session, &test.scratch.name, |name| name.contains(&stage)).await?;
    test.troubled = None;
    test.healthy().await?;
    test.check_ledger().await?;
    Err(StepEnd::Unsupported(format!("restored copies cannot become a stage: {message}")))
}

/// Checks that the stage has the clients, with their rows and the script's table.
async fn follow_switch(test: &mut RunningTest<'_>, of: &UpgradeNames) -> Stepped {
    test.group = test.scratch.named(of.stage);
    test.troubled = None;
    test.healthy().await?;
    test.check_ledger().await?;
    let otherwise = "clients do not see the new table";
    test.wait_for_sql(test.server(DATABASE), &of.count_tables(), "1", otherwise).await
}

/// Waits for the end of an attempt. Returns whether it succeeded, and its reason and message.
async fn ended(
    test: &RunningTest<'_>,
    of: &UpgradeNames,
    attempt: i64,
) -> Stepped<(bool, String, String)> {
    test.wait_for(&test.scratch.named(of.upgrade), |upgrade: &RollingUpgrade| {
        let status = upgrade.status.clone().unwrap_or_default();
        let is_current = status.observed_generation == upgrade.metadata.generation
            && status.attempt.map(i64::from) >= Some(attempt);
        let end = find(&status.conditions, ConditionType::Succeeded)
            .filter(|end| is_current && end.status != "Unknown");
        let Some(end) = end else {
            let why = holds(&status.conditions, ConditionType::Ready).continue_value();
            return Ok(ControlFlow::Continue(why.unwrap_or_default()));
        };
        // The condition only says RolledBack. The result begins with the reason for that.
        let result = status.steps.iter().rev().find_map(|step| step.result.as_deref());
        let reason = result.and_then(|result| result.split(':').next()).unwrap_or(&end.reason);
        Ok(ControlFlow::Break((is_true(end), reason.into(), result.unwrap_or(&end.message).into())))
    })
    .await
}
