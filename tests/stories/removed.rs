//! What a DBA does to databases by hand, and what is left of a replica that the spec drops.

use crate::{
    fewer_facts::destroy_no_more,
    stage::{Setup, Stage, seconds},
};
use quorate::decide::{Observation, Step, decide, twin};
use serde_json::json;
use std::collections::BTreeSet;

const REMOVE: &str = "ALTER AVAILABILITY GROUP [orders] REMOVE DATABASE [orders];";
const ADD: &str = "ALTER AVAILABILITY GROUP [orders] ADD DATABASE [orders];";

fn destroys(observation: &Observation) -> BTreeSet<String> {
    let link = twin::record(observation).map(|record| record.link);
    let named = |step: &Step| match step {
        Step::Record(next) => next
            .twin
            .as_ref()
            .filter(|it| Some(it.link) != link)
            .map(|it| format!("link {}", it.link)),
        _ => Some(format!("{} on {}", step.proof()?.copy.database, step.instance()?)),
    };
    decide(observation).steps().filter_map(named).collect()
}

/// Checks the property of [`destroy_no_more`] with what the operator observes now.
pub async fn fewer_facts_destroy_no_more(stage: &Stage, operator: &str) {
    let saved = stage.health_port(operator).next("shop", &stage.name()).await.unwrap();
    destroy_no_more(
        &serde_json::from_str(&saved).unwrap(),
        &["/replicas", "/twin", "/protection"],
        destroys,
    );
}

pub async fn dba(stage: &Stage, pod: &str, sql: &str) {
    let answer = stage
        .connection("person", &format!("{pod}.orders-replicas.shop.svc"))
        .in_master()
        .run(sql)
        .await;
    stage.check(answer.is_ok(), &format!("{sql}: {answer:?}"));
}

#[tokio::test(start_paused = true)]
async fn a_database_that_was_taken_out_stays_usable_and_comes_back_with_its_copies() {
    let stage = Stage::ready(Setup::new(5_310)).await;
    dba(
        &stage,
        "orders-0",
        "CREATE TABLE orders.dbo.t (i int); BACKUP DATABASE [orders] TO DISK = N'/backup/a.bak';",
    )
    .await;
    dba(&stage, "orders-0", REMOVE).await;
    stage.pass(seconds(20)).await;
    dba(&stage, "orders-0", "INSERT INTO orders.dbo.t VALUES (1);").await;
    assert!(stage.events("DatabaseRemoved")[0].contains("ADD DATABASE [orders]"));
    dba(
        &stage,
        "orders-0",
        "DROP DATABASE [orders]; RESTORE DATABASE [orders] FROM DISK = N'/backup/a.bak';",
    )
    .await;
    stage.replace_operator().await;
    stage.pass(seconds(20)).await;
    assert!(stage.events("CopyDropped").is_empty());
    dba(&stage, "orders-0", &format!("BACKUP DATABASE [orders] TO DISK = N'NUL'; {ADD}")).await;
    stage.until("Ready", seconds(10), Stage::is_ready).await;
    assert_eq!(stage.events("CopyDropped").len(), 2);
    // A script does both between two passes.
    dba(&stage, "orders-0", &format!("{REMOVE} {ADD}")).await;
    stage.pass(seconds(5)).await;
    stage.until("Ready", seconds(10), Stage::is_ready).await;
    dba(&stage, "orders-0", "INSERT INTO orders.dbo.t VALUES (2);").await;
    let dropped = stage.events("CopyDropped");
    dba(&stage, "orders-2", "ALTER DATABASE [orders] SET HADR OFF;").await;
    stage.pass(seconds(40)).await;
    assert!(
        stage.message("Ready").contains("orders on orders-2")
            && stage.events("CopyDropped") == dropped
    );
    fewer_facts_destroy_no_more(&stage, "operator").await;
}

#[tokio::test(start_paused = true)]
async fn a_database_that_stays_on_the_primary_only_is_named_until_the_spec_lists_it() {
    let stage = Stage::ready(Setup::new(5_311)).await;
    dba(&stage, "orders-0", "CREATE DATABASE appdb; ALTER DATABASE appdb SET READ_ONLY;").await;
    let is_named = |stage: &Stage| {
        stage.group()["status"]["warnings"].to_string().contains("appdb on orders-0")
    };
    stage
        .until("named", seconds(10), |stage| {
            is_named(stage) && !stage.events("DatabaseNotInGroup").is_empty()
        })
        .await;
    dba(&stage, "orders-0", "ALTER DATABASE appdb SET READ_WRITE;").await;
    stage.change(|spec| spec["databases"] = json!([{ "name": "orders" }, { "name": "appdb" }]));
    stage.until("added", seconds(60), |stage| !is_named(stage) && stage.is_ready()).await;
}

#[tokio::test(start_paused = true)]
async fn the_claim_outlives_the_last_asynchronous_replica_also_where_volumes_go_with_the_group() {
    let setup = Setup::new(5_312).spec(|spec| {
        spec["asynchronous"] = json!({ "replicas": 1 });
        spec["storage"]["deletionPolicy"] = "Delete".into();
    });
    let stage = Stage::ready(setup).await;
    stage.change(|spec| spec["asynchronous"]["replicas"] = 0.into());
    let count = |plural| stage.plane.api.all(plural, "shop").len();
    stage
        .until("it is gone", seconds(120), |stage| {
            count("statefulsets") == 1 && count("pods") == 3 && stage.is_ready()
        })
        .await;
    stage.pass(seconds(10)).await;
    assert_eq!(count("persistentvolumeclaims"), 4);
}

#[tokio::test(start_paused = true)]
async fn an_event_names_the_claims_and_secrets_that_go_with_a_group() {
    let stage = Stage::ready(
        Setup::new(5_313).spec(|spec| spec["storage"]["deletionPolicy"] = "Delete".into()),
    )
    .await;
    stage.delete_group().await;
    stage.pass(seconds(10)).await;
    let events = stage.events("VolumesDeleted");
    assert!(
        events.len() == 1 && events[0].contains("PVC data-orders-2, Secret orders-operator"),
        "{events:?}"
    );
}
