//! Databases and groups that are made from backups.

use super::*;
use crate::world::effects::{EDGES, at_effects};
use quorate::cli::{
    KubeSession,
    recovery::{Wanted, backup, restore},
};

fn person(stage: &Stage) -> KubeSession {
    KubeSession { client: stage.plane.api.client("person"), namespace: "shop".into() }
}

fn beside(stage: &Stage, moment: impl ToString) {
    let from = json!({ "database": "orders", "pointInTime": moment.to_string() });
    stage.change(|spec| {
        spec["databases"] = json!([{ "name": "orders" }, { "name": "before", "restoreFrom": from }])
    });
}

fn has_arrived(stage: &Stage) -> bool {
    stage.is_ready() && stage.group()["status"]["databases"][1]["state"] == "Synchronized"
}

async fn exists(stage: &Stage, database: &str) -> bool {
    let connection = stage.connection("person", "orders-rw.shop.svc").in_master();
    let answer =
        connection.run(&format!("SELECT name FROM sys.databases WHERE name = N'{database}'")).await;
    answer.unwrap().iter().flatten().next().is_some()
}

#[tokio::test(start_paused = true)]
async fn a_lost_table_comes_back_beside_the_living_database() {
    let (stage, bucket) = protected(setup(1141)).await;
    let (moment, rows) = write(&stage, 1).await;
    run(&stage, "DROP TABLE dbo.ledger").await;
    stage.pass(SAVED).await;
    let wanted = |into: &str| Wanted {
        line: None,
        group: "orders".into(),
        database: Some("orders".into()),
        into: Some(into.into()),
        at: Some(moment),
    };
    let ask = |into| restore(person(&stage), wanted(into));
    assert!(ask("ORDERS").await.unwrap_err().contains("never overwrites"));
    let epoch = Some(jiff::Timestamp::UNIX_EPOCH);
    let in_its_place = Wanted { at: epoch, database: None, ..wanted("orders") };
    assert!(restore(person(&stage), in_its_place).await.unwrap_err().contains("backups begin at"));
    let too_early = Wanted { at: epoch, ..wanted("before") };
    assert!(restore(person(&stage), too_early).await.unwrap_err().contains("its backups begin at"));
    stage.until("the slip is taken back", seconds(20), Stage::is_ready).await;
    let told = tokio::time::timeout(seconds(120), ask("before")).await;
    stage.check(matches!(told, Ok(Ok(_))), &format!("{told:?}"));
    stage.until("on every replica", seconds(60), has_arrived).await;
    stage.check(rows_in(&stage, "before").await == rows, "it has the rows of that moment");
    stage.check(
        events(&stage, "Restored").await[0].contains(&moment.to_string()),
        "the event names the moment",
    );
    says(&stage, "Recoverable", "Continuous", 90).await;
    stage.check(
        bucket.keys().iter().any(|key| key.contains("/before")),
        "it is backed up like any other",
    );
    stage.rests().await;
}

#[tokio::test(start_paused = true)]
async fn one_manifest_makes_a_group_on_the_first_day_and_again_from_its_bucket_alone() {
    let (stage, _bucket) =
        protected(setup(1142).spec(|spec| spec["restoreFrom"] = json!({ "orCreate": true }))).await;
    stage.check(events(&stage, "NothingRestored").await[0].contains("start empty"), "it says so");
    stage.with(
        ("v1", "Secret"),
        ("shop", "shop-db"),
        ("stringData", json!({ "password": "Old-word-1" })),
    );
    stage.change(|spec| {
        let databases = json!([{ "name": "orders", "roles": ["db_datareader"] }]);
        spec["logins"] = json!([{ "name": "shop", "passwordSecret": { "name": "shop-db", "key": "password" }, "databases": databases }]);
    });
    let (moment, early) = write(&stage, 1).await;
    beside(&stage, moment);
    stage.until("a second database", seconds(180), has_arrived).await;
    // Otherwise the restore may be over before the replicas have joined.
    stage.host.faults().set(|switches| switches.restores_take = (seconds(2), seconds(2)));
    for life in 2..4 {
        let (primary, client) = (stage.primary(), stage.client(life, SELDOM));
        assert!(stage.kill(&primary));
        stage.routed_elsewhere(&primary, seconds(30)).await;
        stage.pass(seconds(20)).await;
        client.stop().await;
        stage.pass(SAVED).await;
        burn(&stage).await;
        stage.ledger.begins_again();
        stage.apply();
        says(&stage, "Ready", "Restoring", 120).await;
        says(&stage, "Available", "Restoring", 0).await;
        stage.until("both are back", seconds(120), has_arrived).await;
        stage.accounts().await;
        stage.check(rows_in(&stage, "before").await == early, "the second database is as it was");
        says(&stage, "Recoverable", "Continuous", 90).await;
    }
    let read = stage.connection_as("shop", "orders-rw.shop.svc", "shop", "Old-word-1").rows().await;
    stage.check(read.is_ok(), &format!("the application reads with its new login: {read:?}"));
    stage.change(|spec| spec["databases"].as_array_mut().unwrap().push(json!({ "name": "later" })));
    stage
        .until("a later database begins empty", seconds(60), |stage| {
            stage.group()["status"]["databases"][2]["known"] == true
        })
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_moment_without_backups_stalls_and_never_gives_an_empty_database() {
    let (stage, _bucket) = protected(setup(1143)).await;
    let (moment, rows) = write(&stage, 1).await;
    beside(&stage, "2026-01-01T00:00:00Z");
    let message = says(&stage, "Stalled", "BackupMissing", 60).await;
    stage.check(message.contains("2026-01-05T08:0"), "the nearest moment is named");
    stage.pass(seconds(90)).await;
    stage.check(
        stage.events("BackupMissing").len() == 1 && !exists(&stage, "before").await,
        "told once, and nothing made",
    );
    says(&stage, "Available", "Healthy", 0).await;
    for quorum in [0, 1] {
        stage.change(|spec| spec["requiredSynchronizedSecondariesToCommit"] = quorum.into());
        stage
            .until("it holds up nothing else", seconds(20), |stage| {
                stage.group()["status"]["quorum"] == format!("{quorum}").as_str()
            })
            .await;
    }
    beside(&stage, moment);
    stage.until("corrected", seconds(60), has_arrived).await;
    assert_eq!(rows_in(&stage, "before").await, rows);
}

#[tokio::test(start_paused = true)]
async fn a_restore_without_room_stalls_and_goes_on_when_there_is_some() {
    let (stage, _bucket) = protected(setup(1191)).await;
    let (moment, _) = write(&stage, 1).await;
    stage.pass(SAVED).await;
    stage.host.faults().set(|switches| switches.free_bytes = 1 << 20);
    beside(&stage, moment);
    says(&stage, "Stalled", "VolumeTooSmall", 60).await;
    stage.host.faults().set(|switches| switches.free_bytes = 10 << 30);
    stage.until("there is room", seconds(600), has_arrived).await;
}

#[tokio::test(start_paused = true)]
async fn backups_of_a_newer_version_stall_a_new_group_until_it_has_that_version() {
    let image = |year: u32| Value::from(format!("mcr.microsoft.com/mssql/server:{year}-latest"));
    let (stage, _bucket) = protected(setup(1192).spec(|spec| spec["image"] = image(2025))).await;
    write(&stage, 1).await;
    stage.pass(SAVED).await;
    burn(&stage).await;
    stage.change(|spec| (spec["image"], spec["restoreFrom"]) = (image(2022), json!({})));
    let message = says(&stage, "Stalled", "VersionTooOld", 200).await;
    stage.check(message.contains("To fix:") && !exists(&stage, "orders").await, &message);
    stage.change(|spec| spec["image"] = image(2025));
    stage
        .until("it waits", seconds(900), |stage| {
            stage.message("Ready").contains("upgrades the databases")
        })
        .await;
    says(&stage, "Stalled", "VersionTooOld", 0).await;
    stage.ask("now", "orders-1");
    stage.becomes_ready_within(seconds(900)).await;
    stage.accounts().await;
}

#[tokio::test(start_paused = true)]
async fn a_store_that_cannot_be_read_is_not_taken_for_an_empty_one() {
    let (stage, bucket) = protected(setup(1144)).await;
    write(&stage, 1).await;
    stage.pass(SAVED).await;
    burn(&stage).await;
    give_secret(&stage, Bucket::KEY, "");
    stage.change(|spec| spec["restoreFrom"] = json!({ "orCreate": true }));
    let message = says(&stage, "Stalled", "RestoreFailed", 400).await;
    stage.check(message.contains("ca.crt") && !exists(&stage, "orders").await, &message);
    // The replicas have started without the CA, so they have to restart.
    give_secret(&stage, Bucket::KEY, bucket.ca_pem());
    stage.becomes_ready_within(seconds(900)).await;
    stage.accounts().await;
}

#[tokio::test(start_paused = true)]
async fn a_restore_tells_how_far_it_is_and_follows_a_failover() {
    let (stage, _bucket) = protected(
        setup(1145).switch(|switches| switches.restores_take = (seconds(30), seconds(30))),
    )
    .await;
    let (moment, rows) = write(&stage, 1).await;
    stage.pass(SAVED).await;
    beside(&stage, moment);
    stage
        .until("progress", seconds(90), |stage| stage.message("Reconciling").contains(" % of "))
        .await;
    println!("{}", stage.message("Reconciling"));
    stage.ask("away", "orders-1");
    stage.until("on every replica", seconds(500), has_arrived).await;
    stage.check(
        stage.primary() == "orders-1" && rows_in(&stage, "before").await == rows,
        "restored on the new primary",
    );
    assert!(events(&stage, "CopyDropped").await[0].contains("half-restored before on orders-0"));
}

#[tokio::test(start_paused = true)]
async fn backups_on_demand_are_taken_one_after_another_and_a_printed_manifest_restores_one() {
    let logins = json!([{ "name": "shop", "connectionSecret": "shop-connection" }]);
    let (stage, _bucket) = protected(setup(1146).spec(|spec| spec["logins"] = logins)).await;
    let (_, rows) = write(&stage, 1).await;
    ask_for_backup(&stage, "first", "orders");
    let asked = backup(person(&stage), "orders", Some(365));
    let told = tokio::time::timeout(seconds(120), asked).await;
    stage.check(
        matches!(told, Ok(Ok(_))) && answer(&stage, "first") == "True BackedUp",
        &format!("{told:?}"),
    );
    stage.pass(seconds(2)).await;
    write(&stage, 2).await;
    let point =
        stage.plane.api.find("backups", "shop", "first").unwrap()["status"]["pointInTime"].clone();
    let wanted = Wanted {
        line: None,
        group: "orders".into(),
        database: None,
        into: Some("copy".into()),
        at: serde_json::from_value(point).unwrap(),
    };
    let manifest = restore(person(&stage), wanted).await.unwrap();
    stage.plane.api.kubectl_apply(&serde_saphyr::from_str(&manifest).unwrap()).unwrap();
    stage.until("the copy is ready", seconds(180), |stage| stage.is_whole("copy")).await;
    assert_eq!(stage.connection("person", "copy-rw.shop.svc").rows().await.unwrap(), rows);
}

#[tokio::test(start_paused = true)]
async fn volumes_that_were_kept_are_not_taken_for_a_restore() {
    let (stage, _bucket) = protected(setup(1147)).await;
    let (moment, _) = write(&stage, 1).await;
    write(&stage, 2).await;
    stage.plane.api.remove("person", "availabilitygroups", "shop", "orders", None);
    stage.until("gone", seconds(180), |stage| stage.plane.api.all("pods", "shop").is_empty()).await;
    stage.change(|spec| spec["restoreFrom"] = json!({ "pointInTime": moment }));
    stage.becomes_ready().await;
    let told = events(&stage, "NothingRestored").await;
    stage.check(
        told.len() == 1 && told[0].contains("the volumes already had"),
        &format!("{told:?}"),
    );
    stage.check(
        stage.group()["status"]["warnings"][0]["reason"] == "NothingRestored",
        "the status warns",
    );
    stage.accounts().await;
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_is_given_up_halfway_names_what_it_has_left() {
    let (stage, _bucket) = protected(
        setup(1148).switch(|switches| switches.restores_take = (seconds(20), seconds(20))),
    )
    .await;
    let (moment, _) = write(&stage, 1).await;
    stage.pass(SAVED).await;
    beside(&stage, moment);
    stage
        .until("halfway", seconds(90), |stage| stage.message("Reconciling").contains("(log "))
        .await;
    stage.change(|spec| spec["databases"] = json!([{ "name": "orders" }]));
    stage.check(
        events(&stage, "RestoreLeftOver").await[0].contains("DROP DATABASE [before]"),
        "with the remedy",
    );
}

#[test]
fn an_operator_that_dies_in_a_restore_is_followed_by_one_that_goes_on() {
    let story = async |k, edge| {
        let (stage, _bucket) = protected(setup(1150 + k)).await;
        write(&stage, 1).await;
        stage.pass(SAVED).await;
        burn(&stage).await;
        stage.change(|spec| spec["restoreFrom"] = json!({ "orCreate": true }));
        stage.until("a primary", seconds(120), |stage| !stage.primary().is_empty()).await;
        stage.link("operator").effects.stop_at(k, edge);
        let is_over = |stage: &Stage| {
            stage.is_ready() && stage.condition("Recoverable").is_some_and(|(it, _)| it == "True")
        };
        let died = stage.dies_at_its_effect("operator", seconds(180), is_over).await;
        if died {
            stage.start("operator");
        }
        stage.until("restored and recoverable", seconds(240), is_over).await;
        stage.accounts().await;
        died
    };
    for edge in EDGES {
        at_effects(edge, 36, 30, |k| in_a_world_of_its_own(story(k, edge)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_printed_manifest_has_nothing_that_ties_it_to_the_twin_or_the_addresses_of_its_group() {
    let stage = Stage::empty(setup(5_306).spec(|spec| {
        spec["twin"] =
            json!({ "card": "west-card", "firstLeader": "orders", "leaderAnnotations": { "dns": "orders.example" } });
        spec["services"] = json!({ "twin": { "type": "LoadBalancer" }, "readWrite": { "type": "LoadBalancer" } });
        spec["upgradesFrom"] = json!(["west"]);
    }));
    stage.apply();
    let wanted = Wanted {
        group: "orders".into(),
        database: None,
        into: Some("copy".into()),
        at: None,
        line: None,
    };
    let manifest = restore(person(&stage), wanted).await.unwrap();
    assert!(
        !["twin", "west", "LoadBalancer"].iter().any(|word| manifest.contains(word)),
        "{manifest}"
    );
}
