//! If the running instances cannot do what the spec asks for, the status says so with a remedy, and
//! the operator begins nothing (docs/design/product.md, "What a spec means").

use crate::stage::{Setup, Stage, clients::direct, seconds};
use serde_json::{Value, json};
use std::time::Duration;

/// Checks that the operator never begins to set the group up, and that the status says why.
async fn is_stalled(seed: u64, desired: impl FnOnce(&mut Value), wanted: &str) -> Stage {
    let stage = Stage::new(Setup::new(seed).spec(desired));
    let stalled =
        |stage: &Stage| stage.condition("Stalled") == Some(("True".into(), "Unsupported".into()));
    stage.until("stalled", seconds(60), stalled).await;
    stage.pass(seconds(30)).await;
    let told = stage.group()["status"]["conditions"].to_string();
    stage.check(stalled(&stage) && told.contains(wanted), &told);
    stage.check(stage.election().is_null(), "nothing was begun");
    stage
}

#[tokio::test(start_paused = true)]
async fn a_configuration_only_replica_beside_a_version_before_it_is_refused_until_the_image_is_newer()
 {
    let desired = |spec: &mut Value| {
        spec["image"] = "mcr.microsoft.com/mssql/server:2017-GA-ubuntu".into();
        spec["synchronous"] = json!({ "replicas": 2 });
        spec["configurationOnly"] = json!({ "replicas": 1 });
    };
    let stage = is_stalled(
        171,
        desired,
        "runs 14.0.1000.169: configuration-only replicas need 14.0.3006 (2017 CU1)",
    )
    .await;
    stage.change(|spec| {
        spec["image"] = "mcr.microsoft.com/mssql/server:2017-CU31-ubuntu-18.04".into()
    });
    stage.pass(seconds(5)).await;
    for pod in stage.pods() {
        stage.plane.api.remove("user", "pods", "shop", &pod, None);
    }
    stage.becomes_ready().await;
}

#[tokio::test(start_paused = true)]
async fn a_replica_of_another_major_version_is_not_added() {
    let stage = Stage::ready(Setup::new(172)).await;
    stage.change(|spec| {
        spec["image"] = "mcr.microsoft.com/mssql/server:2025-CU1-ubuntu-24.04".into()
    });
    let waits = |stage: &Stage| {
        stage.condition("Ready").is_some_and(|(_, reason)| reason == "AwaitingFailover")
    };
    stage.until("only the primary has the older version", seconds(600), waits).await;
    stage.change(|spec| spec["synchronous"]["replicas"] = 4.into());
    let told = |stage: &Stage| stage.group()["status"]["conditions"].to_string();
    let refused =
        |stage: &Stage| told(stage).contains("orders-3 runs 17.0.1000.7, the group 16.0.4165.4");
    stage.until("refused", seconds(120), refused).await;
    stage.pass(seconds(30)).await;
    stage.check(refused(&stage) && stage.primary() == "orders-0", "the group itself goes on");
    stage.ask("now", "orders-1");
    stage
        .until("the group has the newer version, too", seconds(600), |stage| stage.is_ready())
        .await;
}

/// The simulated instances have the default collation of SQL Server's setup. Here this stands for
/// volumes that an earlier group left.
#[tokio::test(start_paused = true)]
async fn volumes_that_were_made_with_another_collation_are_told() {
    let other = |spec: &mut Value| spec["collation"] = "Latin1_General_100_CI_AS_SC_UTF8".into();
    is_stalled(
        176,
        other,
        "keep its volumes, and reapply it with spec.collation: SQL_Latin1_General_CP1_CI_AS",
    )
    .await;
}

/// Message 47108 says so. The stories in `tables.rs` use a server that accepts it, as a table in
/// the documentation says.
#[tokio::test(start_paused = true)]
async fn a_commit_quorum_that_the_engine_refuses_is_told_and_the_last_one_stays_in_force() {
    let stage = Stage::ready(Setup::new(173).spec(|spec| {
        spec["synchronous"]["replicas"] = 2.into();
        spec["configurationOnly"] = json!({ "replicas": 1 });
    }))
    .await;
    let client = stage.client(1, Duration::from_millis(50));
    stage.change(|spec| spec["requiredSynchronizedSecondariesToCommit"] = 1.into());
    let refused = |stage: &Stage| {
        stage.condition("CommitQuorumMet") == Some(("False".into(), "Refused".into()))
    };
    stage.until("refused", seconds(30), refused).await;
    let told = stage.group()["status"]["conditions"].to_string();
    stage.check(told.contains("error 47108") && told.contains("it stays 0"), &told);
    stage.check(stage.condition("Stalled") == Some(("True".into(), "Refused".into())), &told);
    let before = stage.ledger.acknowledged();
    stage.pass(seconds(60)).await;
    stage.check(
        refused(&stage) && stage.ledger.acknowledged() > before + 100,
        "it goes on as before",
    );
    stage.kill("orders-0");
    stage.until("moved", seconds(30), |stage| stage.routed() == "orders-1").await;
    // The operator has not asked the new primary yet.
    stage.until("refused again", seconds(60), refused).await;
    stage.change(|spec| spec["requiredSynchronizedSecondariesToCommit"] = 0.into());
    stage.becomes_ready().await;
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn more_synchronous_replicas_than_the_version_allows_are_refused() {
    let desired = |spec: &mut Value| {
        spec["image"] = "mcr.microsoft.com/mssql/server:2017-CU31-ubuntu-18.04".into();
        spec["synchronous"] = json!({ "replicas": 4 });
    };
    let stage = is_stalled(
        174,
        desired,
        "which allows 3 synchronous replicas, but spec.synchronous.replicas is 4",
    )
    .await;
    stage.change(|spec| {
        spec["synchronous"]["replicas"] = 3.into();
        spec["asynchronous"] = json!({ "replicas": 1 });
    });
    stage.becomes_ready().await;
}

#[tokio::test(start_paused = true)]
async fn a_group_of_edition_standard_is_a_basic_one_and_stays_one() {
    let stage = Stage::ready(Setup::new(175).spec(|spec| {
        spec["edition"] = "Standard".into();
        spec["synchronous"] = json!({ "replicas": 2 });
        spec["configurationOnly"] = json!({ "replicas": 1 });
    }))
    .await;
    let client = stage.client(1, Duration::from_millis(50));
    stage.pass(seconds(2)).await;
    let readers = stage.connection("reader", "orders-ro.shop.svc").run("SELECT 1;").await;
    stage.check(readers.is_err(), "its secondary cannot be read");
    stage.kill("orders-0");
    stage.until("moved", seconds(30), |stage| stage.routed() == "orders-1").await;
    stage.becomes_ready().await;
    stage.change(|spec| {
        spec["edition"] = "Enterprise".into();
        spec["databases"] = json!([{ "name": "orders" }, { "name": "books" }]);
    });
    let told = |stage: &Stage| stage.group()["status"]["conditions"].to_string();
    let basic = |stage: &Stage| {
        stage.condition("Stalled") == Some(("True".into(), "Unsupported".into()))
            && told(stage).contains("belongs to a basic availability group")
    };
    stage.until("told", seconds(30), basic).await;
    for pod in stage.pods() {
        stage.plane.api.remove("user", "pods", "shop", &pod, None);
        stage.pass(seconds(60)).await;
    }
    stage.check(basic(&stage), "a later edition does not change what the group is");
    stage.change(|spec| spec["databases"] = json!([{ "name": "orders" }]));
    let unreadable =
        |stage: &Stage| stage.message("Ready").contains("set spec.secondaryConnections to No");
    stage.until("readers are told", seconds(60), unreadable).await;
    stage.change(|spec| spec["secondaryConnections"] = "No".into());
    client.stop().await;
    stage.becomes_ready().await;
    let rows = stage.rows_of(&stage.primary()).await;
    stage.ledger.compare(
        &stage.primary(),
        &stage.ledger.rows(crate::stage::ledger::Told::Acknowledged),
        &rows,
    );
    stage.rests().await;
}

#[tokio::test(start_paused = true)]
async fn a_database_that_could_not_be_copied_is_told_with_the_reason_of_the_engine() {
    let stage = Stage::ready(Setup::new(179)).await;
    let person = stage.connection("person", &direct("orders-2")).in_master();
    person.run("CREATE DATABASE [stock];").await.unwrap();
    let on_primary = stage.connection("person", &direct("orders-0")).in_master();
    on_primary.run("CREATE DATABASE [stock];").await.unwrap();
    stage.change(|spec| spec["databases"] = json!([{ "name": "orders" }, { "name": "stock" }]));
    let why = "orders-2 is still missing databases: seeding stock failed (Database With Name \
               Already Exists)";
    stage.until("told", seconds(60), |stage| stage.message("Ready").contains(why)).await;
    stage.check(
        stage.message("Ready").ends_with("drop it if it is not needed"),
        &stage.message("Ready"),
    );
    person.run("DROP DATABASE [stock];").await.unwrap();
    stage.becomes_ready_within(seconds(90)).await;
}

#[tokio::test(start_paused = true)]
async fn an_image_that_cuts_the_names_of_hosts_is_told_with_what_fits() {
    let stage = Stage::new(Setup::new(179).switch(|switches| switches.server_name_length = 6));
    let stalled =
        |stage: &Stage| stage.condition("Stalled") == Some(("True".into(), "Unsupported".into()));
    stage.until("stalled", seconds(60), stalled).await;
    let told = stage.group()["status"]["conditions"].to_string();
    stage.check(
        told.contains("has server name orders: this image")
            && told.contains("2 characters shorter"),
        &told,
    );
}

/// Kubernetes keeps such a pod as it is, whatever its StatefulSet says.
#[tokio::test(start_paused = true)]
async fn pods_whose_image_was_mistyped_are_made_again_once_it_is_corrected() {
    let image = |stage: &Stage, tag: &str| {
        stage.change(|spec| spec["image"] = format!("mcr.microsoft.com/mssql/server:{tag}").into())
    };
    let stage = Stage::new(
        Setup::new(79)
            .spec(|spec| spec["image"] = "mcr.microsoft.com/mssql/server:mistyped".into()),
    );
    let told = |stage: &Stage| stage.message("Ready").contains("ImagePullBackOff");
    stage.until("told", seconds(30), told).await;
    image(&stage, "2022-CU16-ubuntu-22.04");
    stage.becomes_ready().await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_database_that_the_spec_no_longer_lists_stays_in_the_group_and_is_shown() {
    let two = json!([{ "name": "orders" }, { "name": "invoices" }]);
    let stage = Stage::ready(Setup::new(129).spec(|spec| spec["databases"] = two)).await;
    stage.change(|spec| spec["databases"] = json!([{ "name": "orders" }]));
    let state = |stage: &Stage| {
        let databases =
            stage.group()["status"]["databases"].as_array().cloned().unwrap_or_default();
        databases
            .iter()
            .find(|database| database["name"] == "invoices")
            .map(|database| database["state"].clone())
    };
    stage.until("shown", seconds(10), |stage| state(stage) == Some("Unlisted".into())).await;
    stage.check(stage.is_ready(), "nothing is missing");
    stage.rests().await;
}
