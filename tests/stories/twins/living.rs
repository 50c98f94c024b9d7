//! Twins on ordinary days: they meet, fail over at home, lose their path, and part.

use super::regions::*;
use crate::{
    reports::{FAILURES, OF_TWINS, is_read, take_away},
    size::{GIB, back_up_log, write_log},
    stage::{Setup, Stage, clients::direct, seconds},
};
use serde_json::{Value, json};

fn secret(stage: &Stage, name: &str, values: Value) {
    let metadata = json!({ "name": name, "namespace": "shop" });
    let secret =
        json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": values });
    stage.plane.api.kubectl_apply(&secret).unwrap();
}

/// How many rows a query on the primary counts.
async fn count(stage: &Stage, query: &str) -> Option<i32> {
    let person = stage
        .connection(&format!("person-{}", stage.name()), &direct(&stage.primary()))
        .in_master();
    person.run(query).await.unwrap()[0][0].get(0)
}

#[tokio::test(start_paused = true)]
async fn two_groups_meet_by_their_cards_alone_and_then_write_nothing_to_kubernetes() {
    let regions = Regions::empty(Setup::new(1_300), "Asynchronous");
    let Regions { east, west, .. } = &regions;
    regions.start();
    regions
        .until("the east works alone", 120, || {
            east.is_ready() && has(west, "Ready", "False", "NotFollowing")
        })
        .await;
    let writers = regions.writers();
    regions.takes_writes(east).await;
    assert!(
        has(east, "TwinFollows", "False", "AwaitingCard")
            && west.message("Ready").contains("kubectl quorate card")
    );
    assert_eq!(
        count(west, "SELECT COUNT(*) FROM sys.databases WHERE name = N'orders'").await,
        Some(0)
    );
    regions.introduce().await;
    regions.follows(west).await;
    assert_eq!(east.group()["status"]["twin"], json!({ "role": "leads orders-west", "era": 1 }));
    assert_eq!(
        (&west.group()["status"]["twin"]["role"], west.routed()),
        (&json!("follows orders-east"), "nobody".into())
    );
    east.pass(seconds(40)).await;
    let from = east.plane.clock.elapsed();
    east.pass(seconds(60)).await;
    for stage in [east, west] {
        let writes: Vec<_> = stage
            .plane
            .api
            .writes()
            .into_iter()
            .filter(|it| it.at >= from && !it.lease && !it.is_progress())
            .collect();
        let writes: Vec<_> = writes.iter().filter(|it| it.client.starts_with("operator")).collect();
        regions.check(writes.is_empty(), &format!("writes at rest: {writes:#?}"));
        let metrics = stage.metrics(&operator(stage));
        assert!(
            metrics.contains("quorate_twin_lag_seconds{") && metrics.contains("quorate_twin_era{"),
            "{metrics}"
        );
        let merged = regions.merged.lock().unwrap().clone();
        for secret in stage.plane.api.all("secrets", "shop") {
            let name = secret["metadata"]["name"].as_str().unwrap();
            for key in secret["data"].as_object().into_iter().flat_map(|data| data.keys()) {
                let value = String::from_utf8_lossy(&stage.host.secret("shop", name, key).unwrap())
                    .into_owned();
                let is_public = ["card.json", "names"].contains(&key.as_str())
                    || value.contains("BEGIN CERTIFICATE") && !value.contains("PRIVATE");
                let has_crossed = merged.contains(value.lines().nth(1).unwrap_or(&value));
                assert!(is_public || !has_crossed, "{key} of {name} has crossed");
            }
        }
    }
    regions.nothing_is_lost(writers).await;
}

#[tokio::test(start_paused = true)]
async fn logins_follow_with_their_passwords_and_work_after_the_leader_has_changed() {
    let logins = json!([{
        "name": "shop", "passwordSecret": { "name": "shop-db", "key": "password" },
        "databases": [{ "name": "orders", "roles": ["db_datareader"] }],
    }]);
    let regions =
        Regions::empty(Setup::new(1_301).spec(|spec| spec["logins"] = logins), "Asynchronous");
    let Regions { east, west, .. } = &regions;
    secret(east, "shop-db", json!({ "password": "East-word-1" }));
    secret(west, "shop-db", json!({ "password": "West-word-1" }));
    regions.start();
    regions.introduce().await;
    regions.follows(west).await;
    secret(east, "shop-db", json!({ "password": "East-word-2" }));
    east.pass(seconds(80)).await;
    regions.hand_over(east, "west");
    regions.follows(east).await;
    for pod in west.replicas() {
        let answer = west
            .connection_as("shop-orders-west", &direct(&pod), "shop", "East-word-2")
            .run("SELECT 1 AS one")
            .await;
        regions.check(answer.is_ok(), &format!("{pod}: {answer:?}"));
    }
    let observed =
        west.health_port(&operator(west)).metrics.text().unwrap() + &west.group().to_string();
    // A hash has 140 digits. Its prefix alone also occurs in ordinary numbers.
    let hash =
        observed.split(|it: char| !it.is_ascii_hexdigit()).find(|digits| digits.len() >= 128);
    assert_eq!(hash, None, "a password hash is shown");
}

#[tokio::test(start_paused = true)]
async fn the_link_outlives_failovers_new_replicas_certificates_and_operators_on_both_sides() {
    let regions = Regions::linked(Setup::new(1_302), "Asynchronous").await;
    let writers = regions.writers();
    for stage in [&regions.east, &regions.west] {
        regions.takes_writes(&regions.east).await;
        regions.cut_reading(stage);
        regions
            .until("it cannot read its twin", 30, || {
                has(stage, "TwinFollows", "True", "TwinUnread")
            })
            .await;
        stage.change(|spec| spec["certificateRotation"] = 2.into());
        stage.pass(seconds(10)).await;
        let all =
            format!("(spec.certificateRotation: 2): {}; waiting for", stage.replicas().join(", "));
        regions.check(
            stage.message("Ready").contains(&all),
            "a certificate was replaced that the twin may not import",
        );
        stage.heal_all();
        regions.follows(&regions.west).await;
        stage.crash(&operator(stage)).await;
        stage.start(&operator(stage));
        let primary = stage.primary();
        assert!(stage.kill(&primary));
        regions
            .until("another primary", 90, || {
                !["", primary.as_str()].contains(&stage.primary().as_str())
            })
            .await;
        regions.follows(&regions.west).await;
    }
    regions.takes_writes(&regions.east).await;
    regions.nothing_is_lost(writers).await;
}

#[tokio::test(start_paused = true)]
async fn a_cut_costs_no_new_copy_until_the_log_fills_its_volume() {
    let regions = Regions::linked(Setup::new(1_303), "Asynchronous").await;
    let (Regions { east, west, .. }, writers) = (&regions, regions.writers());
    regions.takes_writes(east).await;
    let readers = west.connection("reader-orders-west", "orders-west-ro.shop.svc");
    regions.check(readers.run("SELECT 1 AS one").await.is_ok(), "the follower can be read");
    regions.cut_reading(east);
    regions.until("it is told", 30, || has(east, "TwinFollows", "True", "TwinUnread")).await;
    for is_full in [false, true] {
        let link = record(east)["link"].clone();
        regions.cut();
        regions
            .until("both say so", 60, || {
                [east, west].iter().all(|it| has(it, "TwinFollows", "False", "TwinSilent"))
            })
            .await;
        assert!(
            east.is_ready()
                && has(west, "Ready", "False", "NotFollowing")
                && has(west, "Available", "True", "Following")
        );
        if is_full {
            regions.takes_writes(east).await;
            write_log(east, 14 * GIB).await;
            back_up_log(east).await;
            regions
                .until("the link is dropped", 120, || {
                    has(east, "TwinFollows", "False", "LogHeldBack")
                })
                .await;
            east.pass(seconds(5)).await;
            back_up_log(east).await;
        }
        regions.takes_writes(east).await;
        east.heal_all();
        regions.follows(west).await;
        assert_eq!(record(west)["link"] != link, is_full);
    }
    assert_eq!(east.events("LogHeldBack").len(), 1);
    regions.nothing_is_lost(writers).await;
}

#[tokio::test(start_paused = true)]
async fn a_volume_that_can_grow_does_so_before_the_link_is_dropped() {
    let storage = json!({ "size": "20Gi", "maxSize": "29Gi" });
    let setup = Setup::new(9_107).spec(|spec| spec["storage"] = storage);
    let regions = Regions::linked(setup, "Asynchronous").await;
    let east = &regions.east;
    regions.cut();
    east.writes_rows(1).await;
    write_log(east, 13 * GIB).await;
    back_up_log(east).await;
    regions.until("it grows", 130, || !east.events("VolumeExpanding").is_empty()).await;
    east.pass(seconds(90)).await;
    assert!(has(east, "TwinFollows", "False", "TwinSilent"));
    assert_eq!(east.events("LogHeldBack"), [""; 0]);

    // 26 of the 29 GiB, which is the maximum.
    write_log(east, 9 * GIB).await;
    let is_dropped = || has(east, "TwinFollows", "False", "LogHeldBack");
    regions.until("the link is dropped", 120, is_dropped).await;
}

#[tokio::test(start_paused = true)]
async fn a_pruned_twin_makes_no_second_writer_and_a_leader_parts_and_meets_again() {
    let regions = Regions::linked(Setup::new(1_304), "Asynchronous").await;
    let (Regions { east, west, .. }, writers) = (&regions, regions.writers());
    let twins = [east, west].map(|stage| stage.spec()["twin"].clone());
    let prune = |spec: &mut Value| drop(spec.as_object_mut().unwrap().remove("twin"));
    west.change(prune);
    regions.until("it stalls", 30, || has(west, "Stalled", "True", "StillFollowing")).await;
    east.change(prune);
    regions.until("the east is alone", 60, || east.group()["status"]["twin"].is_null()).await;
    let left = "SELECT (SELECT COUNT(*) FROM sys.availability_groups AS g JOIN \
                sys.dm_hadr_availability_replica_states AS r ON r.group_id = g.group_id WHERE g.is_distributed = 1) \
                + (SELECT COUNT(*) FROM sys.server_principals WHERE name LIKE N'%twin%')";
    assert_eq!(count(east, left).await, Some(0));
    regions
        .until("its port is closed", 60, || {
            east.plane.api.find("services", "shop", "orders-east-twin").is_none()
        })
        .await;
    regions.takes_writes(east).await;
    assert!(east.is_ready() && regions.acknowledged(|row| row.by == WEST).is_empty());
    east.change(|spec| spec["twin"] = twins[0].clone());
    west.change(|spec| spec["twin"] = twins[1].clone());
    regions.follows(west).await;
    regions.nothing_is_lost(writers).await;
}

#[tokio::test(start_paused = true)]
async fn groups_that_both_call_themselves_first_are_refused_and_keep_their_databases() {
    let regions = Regions::empty(Setup::new(1_305), "Asynchronous");
    let Regions { east, west, .. } = &regions;
    west.change(|spec| spec["twin"]["firstLeader"] = WEST.into());
    regions.start();
    regions.until("both work alone", 120, || east.is_ready() && west.is_ready()).await;
    secret(east, "orders-west-card", json!({ "card.json": "a password" }));
    regions
        .until("it is told", 40, || {
            east.message("TwinFollows").contains("has no valid card in key")
        })
        .await;
    regions.introduce().await;
    regions
        .until("both refuse", 90, || {
            [east, west].iter().all(|it| has(it, "Stalled", "True", "TwinRefused"))
        })
        .await;
    assert!(east.message("Ready").contains("spec.twin.firstLeader"));
    let twin = west.spec()["twin"].clone();
    west.change(|spec| drop(spec.as_object_mut().unwrap().remove("twin")));
    regions.until("the west is alone", 60, || west.is_ready()).await;
    west.change(|spec| (spec["twin"], spec["twin"]["firstLeader"]) = (twin, EAST.into()));
    regions
        .until("it has databases", 90, || {
            west.message("Ready").contains("has databases of its own")
        })
        .await;
    east.pass(seconds(30)).await;
    assert!(record(west).is_null() && has(west, "Available", "True", "Healthy"));
}

#[tokio::test(start_paused = true)]
#[ignore = "long"]
async fn the_leader_gets_a_new_version_only_after_its_follower() {
    let regions = Regions::linked(Setup::new(1_306), "Asynchronous").await;
    let Regions { east, west, .. } = &regions;
    let newer = |spec: &mut Value| {
        spec["image"] = "mcr.microsoft.com/mssql/server:2022-CU17-ubuntu-22.04".into()
    };
    east.change(newer);
    regions.until("it waits", 120, || has(east, "Stalled", "True", "UpdateBlocked")).await;
    assert!(east.message("Ready").contains("update orders-west first"));
    west.change(newer);
    let is_done = |stage: &&Stage| {
        stage.group()["status"]["version"] == "16.0.4175.1"
            && stage.group()["status"]["update"].is_null()
    };
    regions.until("both are updated", 900, || [east, west].iter().all(is_done)).await;
    regions.follows(west).await;
}

#[tokio::test(start_paused = true)]
async fn a_wrong_address_is_told_and_needs_no_new_card_when_it_is_taken_back() {
    let regions = Regions::linked(Setup::new(1_308), "Asynchronous").await;
    let (Regions { east, west, .. }, writers) = (&regions, regions.writers());
    west.change(|spec| spec["twin"]["address"] = "nowhere.example".into());
    regions
        .until("it is told", 120, || east.message("TwinFollows").contains("at nowhere.example"))
        .await;
    west.change(|spec| spec["twin"]["address"] = "orders-west.example".into());
    regions.follows(west).await;
    regions.nothing_is_lost(writers).await;
}

#[tokio::test(start_paused = true)]
async fn a_login_that_the_follower_cannot_get_is_told_and_administrators_do_not_cross() {
    let regions = Regions::linked(
        Setup::new(1_309).spec(|spec| spec["serverObjects"] = json!({ "logins": "Ignore" })),
        "Asynchronous",
    )
    .await;
    let Regions { east, west, .. } = &regions;
    let run = async |stage: &Stage, text: &str| {
        let person = stage
            .connection(&format!("person-{}", stage.name()), &direct(&stage.primary()))
            .in_master();
        person.run(text).await.unwrap();
    };
    for stage in [west, east] {
        let sid = if stage.name() == EAST { "E1" } else { "F2" }.repeat(16);
        run(stage, &format!("CREATE LOGIN clerk WITH PASSWORD = N'Some-word-1', SID = 0x{sid};"))
            .await;
    }
    run(
        east,
        "CREATE LOGIN boss WITH PASSWORD = N'Some-word-1'; ALTER SERVER ROLE sysadmin ADD MEMBER \
         boss;",
    )
    .await;
    regions
        .until("it is told", 120, || {
            west.message("Ready").contains("login clerk has a different SID here")
        })
        .await;
    assert!(has(west, "Ready", "False", "StepFails"));
    run(west, "DROP LOGIN clerk;").await;
    regions.follows(west).await;
    assert_eq!(
        count(west, "SELECT COUNT(*) FROM sys.server_principals WHERE name = N'clerk'").await,
        Some(1)
    );
    assert_eq!(
        count(west, "SELECT COUNT(*) FROM sys.server_principals WHERE name = N'boss'").await,
        Some(0)
    );
}

#[tokio::test(start_paused = true)]
async fn a_service_for_the_twin_that_cannot_be_deleted_is_told() {
    let twin = json!({ "card": "orders-west-card", "firstLeader": "orders" });
    let stage = Stage::ready(Setup::new(1_310).spec(|spec| spec["twin"] = twin)).await;
    take_away(&stage, OF_TWINS, FAILURES[0]);
    stage.change(|spec| drop(spec.as_object_mut().unwrap().remove("twin")));
    stage.until("it is told", seconds(90), |stage| is_read(stage, FAILURES[0].says)).await;
}

#[tokio::test(start_paused = true)]
async fn news_of_another_version_and_the_card_of_a_third_group_are_told_and_the_link_goes_on() {
    let regions = Regions::linked(Setup::new(1_311), "Asynchronous").await;
    let (Regions { east, west, .. }, writers) = (&regions, regions.writers());
    west.pass(seconds(10)).await;
    west.crash(&operator(west)).await;
    let person = west.connection("person-orders-west", &direct(&west.primary())).in_master();
    let newer = r#"UPDATE master.dbo.quorate_twin SET news = REPLACE(news, N'"upgrades":{}', N'"upgrades":{"a":"Flies"}');"#;
    person.run(newer).await.unwrap();
    regions
        .until("it is told", 30, || {
            east.message("TwinFollows").contains("the same version of Quorate")
        })
        .await;
    assert!(
        super::reports::observed(east)
            .await
            .twin
            .reading
            .unwrap()
            .heartbeat
            .is_some_and(|it| it.commits.len() == 1)
    );
    west.start(&operator(west));
    regions.follows(west).await;

    let card =
        String::from_utf8(east.host.secret("shop", "orders-west-card", "card.json").unwrap())
            .unwrap();
    let mut third: Value = serde_json::from_str(&card).unwrap();
    third["name"] = "orders-north".into();
    secret(east, "orders-west-card", json!({ "card.json": third.to_string() }));
    let told = "has the card of orders-north, but the twin is orders-west";
    regions.until("it is refused", 60, || east.message("Ready").contains(told)).await;
    regions.takes_writes(east).await;
    secret(east, "orders-west-card", json!({ "card.json": card }));
    regions.follows(west).await;
    assert_eq!(record(west)["link"], 1, "a database was copied again");
    regions.nothing_is_lost(writers).await;
}
