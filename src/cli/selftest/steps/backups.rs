//! The steps that need an object store.

use crate::{
    api::{Backup, condition},
    cli::selftest::{
        exec::PodCommand,
        objects,
        preflight::key_of,
        running::{RunningTest, StepEnd, Stepped, done_if, holds, refused},
        terminal::progress,
    },
    model::{backup::Store, condition::ConditionType},
    resources::PASSWORD,
    selftest::{
        result::{Assumption, FailureCause},
        scratch::{DATABASE, LOG_INTERVAL_SECONDS, store_spec},
    },
    sql::backup::url::{self, Media},
};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::ConfigMap;
use quorate_writer::{endpoint::SqlEndpoint, rows::RowWriter};
use serde_json::json;
use std::{ops::ControlFlow, time::Duration};
use tokio::time::sleep;

/// Milliseconds by which the clocks of two nodes may differ.
const MAX_CLOCK_SKEW_MS: u32 = 2_000;
const RESTORED: &str = "restored";
/// A database outside the group, which stands for that of another server.
const SOURCE: &str = "legacy";

pub const NO_STORE: &str = "it needs an object store that this SQL Server can use: pass --store, \
                            or --like a group with backups";

pub async fn backup(test: &mut RunningTest<'_>) -> Stepped {
    test.wait_for_condition(&test.group, ConditionType::Recoverable).await?;
    let name = test.scratch.named("-backup");
    let spec = json!({ "availabilityGroup": test.group });
    test.create(test.scratch.resource("Backup", &name, spec)).await?;
    test.wait_for(&name, |backup: &Backup| {
        let Some(answer) = backup.answer() else { return Ok(done_if(false, "the backup waits")) };
        match condition::holds(answer) {
            Some(false) => Err(refused(&answer.message)),
            known => Ok(done_if(known.is_some(), &answer.message)),
        }
    })
    .await?;
    test.check_ledger().await
}

/// Restores the database beside itself, to a moment while the writer wrote.
pub async fn restore(test: &mut RunningTest<'_>) -> Stepped {
    // A fresh group has no backup yet.
    test.wait_for_condition(&test.group, ConditionType::Recoverable).await?;
    sleep(Duration::from_secs(5)).await;
    test.check_ledger().await?;
    let moment =
        Timestamp::from_second(test.checked.as_second()).map_err(|error| error.to_string())?;
    progress(&format!("waiting for a log backup after {moment}"));
    sleep(Duration::from_secs(LOG_INTERVAL_SECONDS + 5)).await;
    let from = json!({ "database": DATABASE, "pointInTime": moment });
    test.list_database(json!({ "name": RESTORED, "restoreFrom": from })).await?;
    test.wait_for_status(&test.group, |status| {
        let is_there = status.databases.iter().any(|own| own.name == RESTORED && own.known);
        let why = holds(&status.conditions, ConditionType::Ready).continue_value();
        Ok(done_if(is_there, why.unwrap_or("the database is not restored yet".into())))
    })
    .await?;
    test.healthy().await?;
    test.check_ledger().await?;
    let then = RowWriter {
        server: test.server(RESTORED),
        as_of: Some(moment),
        clock_skew: MAX_CLOCK_SKEW_MS,
        ..test.writer(DATABASE)
    };
    let report = test.compare(then, |_| true).await?;
    let judged = test.judge(&report);
    test.result.assumptions.insert(Assumption::StopAtIsExact, judged.is_ok());
    judged.map_err(|_| {
        let message = format!(
            "the restored table is not that of {moment}: it has {} rows, and {} were acknowledged \
             by then. Check the clocks of the nodes",
            report.rows.unwrap_or_default(),
            report.acknowledged
        );
        StepEnd::Failed(FailureCause::WrongMoment, message)
    })
}

pub async fn import(test: &mut RunningTest<'_>) -> Stepped {
    let own = test.scratch.store.clone().ok_or(StepEnd::Skipped(NO_STORE.into()))?;
    let store = Store { path: format!("{}/source", own.path), ..own };
    let target = test.scratch.named("m");
    let moved = Box::pin(move_in(test, &store, &target)).await;
    if moved.is_err() {
        test.troubled = Some(target);
        return moved;
    }
    // Its room is needed for the stage, and an upgrade allows no database outside the group.
    objects::remove(&test.session, &test.scratch.name, |name| name.contains(&target)).await?;
    test.sql("master", &format!("DROP DATABASE {SOURCE}")).await?;
    let of_import = test.record.clone();
    test.check_ledger().await?;
    test.record = of_import;
    Ok(())
}

async fn move_in(test: &mut RunningTest<'_>, store: &Store, target: &str) -> Stepped {
    let key = key_of(&test.session, store).await?.for_sql_server();
    let credential = url::set_credential(store.provider, &url::import_credential(store), &key);
    let create = format!("CREATE DATABASE {SOURCE}; ALTER DATABASE {SOURCE} SET RECOVERY FULL;");
    for batch in [create, credential] {
        test.sql("master", &batch).await?;
    }
    let write = async |test: &RunningTest<'_>, server: SqlEndpoint| {
        let writer = RowWriter { server, seconds: 3, ..test.writer(SOURCE) };
        test.order(&PodCommand::Write(writer)).await?.map_err(refused)
    };
    let back_up = |what: &str, file: &str, options: &str| {
        let media = Media::new(store, SOURCE, &[file.into()]);
        let own = media.backup_options(0);
        format!("BACKUP {what} {SOURCE} TO {} WITH CHECKSUM, {options}{own};", media.devices())
    };
    for batch in [back_up("DATABASE", "full.bak", ""), back_up("LOG", "log.trn", "")] {
        write(test, test.server(SOURCE)).await?;
        test.sql("master", &batch).await?;
    }
    let spec = json!({
        "databases": [{ "name": SOURCE }],
        "importFrom": { "store": store_spec(store) },
        "adminSecret": { "name": test.scratch.named("-admin"), "key": PASSWORD },
    });
    test.create(test.scratch.bare_group(target, spec)).await?;
    test.wait_for_status(target, |status| {
        let said = holds(&status.conditions, ConditionType::Imported).continue_value();
        let progress = status.databases.first().and_then(|database| database.import.as_ref());
        let data = status.replicas.iter().filter(|it| it.mode.as_deref() == Some("Synchronous"));
        let follows = progress.is_some_and(|import| {
            import.last_file.as_ref().is_some_and(|file| file.ends_with("log.trn"))
                && import.replicas.len() == data.count()
        });
        Ok(done_if(follows, said.unwrap_or_default()))
    })
    .await?;
    write(test, test.server(SOURCE)).await?;
    let alone = format!("ALTER DATABASE {SOURCE} SET SINGLE_USER WITH ROLLBACK IMMEDIATE;");
    test.sql("master", &(alone + &back_up("LOG", "tail.trn", "NORECOVERY, "))).await?;
    test.wait_for_condition(target, ConditionType::Imported).await?;
    let authority: ConfigMap = test.session.find(&format!("{target}-ca")).await?;
    let server = SqlEndpoint {
        host: format!("{target}-rw.{}.svc", test.scratch.namespace),
        ca_text: authority.data.and_then(|mut data| data.remove("ca.crt")),
        ..test.server(SOURCE)
    };
    let writer = RowWriter { server: server.clone(), ..test.writer(SOURCE) };
    let closed = test.compare(writer.clone(), |_| true).await?.last_acknowledged;
    let report = test
        .wait(async || {
            write(test, server.clone()).await?;
            let report = test.compare(writer.clone(), |_| true).await?;
            Ok(match report.last_acknowledged > closed {
                true => ControlFlow::Break(report),
                false => ControlFlow::Continue("the new group takes no writes".into()),
            })
        })
        .await?;
    let cutover = report.outages.iter().find(|outage| Some(outage.from) == closed);
    test.record.writes_stopped_seconds = cutover.map(|outage| outage.seconds);
    test.judge(&report)?;
    test.wait_for_condition(target, ConditionType::Ready).await?;
    let seedings = "SELECT COUNT(*) FROM sys.dm_hadr_automatic_seeding WHERE performed_seeding = 1";
    let joined = test.try_sql(server, seedings).await?.map_err(refused)? == "0";
    test.result.assumptions.insert(Assumption::RestoredCopiesJoin, joined);
    test.record.message = (!joined).then(|| "the secondaries had to be seeded".into());
    Ok(())
}
