//! A region is lost, a person forces the other one, and the old one returns.

use super::regions::*;
use crate::stage::{Setup, budget, clients::direct, in_a_world_of_its_own, seconds};
use quorate::cli::KubeSession;
use serde_json::json;
use std::cell::RefCell;

/// Deletes the east with its volumes and Secrets.
async fn burn(regions: &Regions) {
    let east = &regions.east;
    let api = &east.plane.api;
    api.remove("person", "availabilitygroups", "shop", EAST, None);
    regions.until("its pods are gone", 200, || api.all("pods", "shop").is_empty()).await;
    east.replicas().iter().for_each(|pod| east.host.destroy(pod));
    for object in ["secrets", "configmaps"]
        .into_iter()
        .flat_map(|kind| api.all(kind, "shop").into_iter().map(move |it| (kind, it)))
    {
        let name = object.1["metadata"]["name"].as_str().unwrap();
        if name.starts_with(EAST) {
            api.remove("person", object.0, "shop", name, None);
        }
    }
}

/// The engine may undo what only the old leader has, or need a new copy. After a restart, the link
/// may have a role or none.
#[test]
fn a_region_without_power_asks_before_it_leads_and_keeps_what_was_lost_until_a_person_lets_it_go() {
    budget(140_000);
    for worse in [true, false] {
        in_a_world_of_its_own(async {
            let setup = Setup::new(1_340).switch(|it| {
                (it.forwarder_ahead_is_stuck, it.side_keeps_its_role) = (worse, worse)
            });
            let setup = setup.switch(|it| it.zone_ahead = if worse { 9 * 3_600 } else { 0 });
            let regions = Regions::linked(setup, "Asynchronous").await;
            let Regions { east, west, .. } = &regions;
            let writers =
                regions.writers().into_iter().chain([regions.writer(east, Some(&east.primary()))]);
            regions.takes_writes(east).await;
            let (cut, cut_at) = (east.plane.clock.elapsed(), east.plane.clock.now());
            regions.cut_link();
            east.pass(seconds(20)).await;
            regions.power_off(east).await;
            east.heal_all();
            regions
                .until("there is evidence", 60, || {
                    west.group()["status"]["twin"]["evidence"].is_array()
                })
                .await;
            let shown = RefCell::new(String::new());
            let accept = |known: &str, sentence: &str| {
                shown.replace(known.split_whitespace().collect::<Vec<_>>().join(" "));
                Ok(sentence.to_owned())
            };
            let person =
                KubeSession { client: west.plane.api.client("person"), namespace: "shop".into() };
            let said = quorate::cli::twin::lead(person, WEST, accept).await;
            regions.check(
                said.as_ref().is_ok_and(|said| said.starts_with("orders-west leads in era 2")),
                &format!("{said:?}"),
            );
            println!("{}", shown.borrow());
            assert!(shown.borrow().contains("are missing here"), "{shown:?}");
            let here = shown.borrow().split("has commits up to ").nth(1).unwrap()[..20]
                .parse::<jiff::Timestamp>()
                .unwrap();
            assert!(
                (0..3).contains(&(cut_at.as_second() - here.as_second())),
                "cut at {cut_at}: {shown:?}"
            );
            regions.takes_writes(west).await;

            let before = regions.acknowledged(|row| row.by == EAST);
            regions.power_on(east);
            regions
                .until("it keeps its commits", 200, || {
                    east.message("Ready").contains("may have commits that orders-west lacks")
                })
                .await;
            assert!(has(east, "Stalled", "True", "Superseded"));
            let group = serde_json::from_value(east.group().as_ref().clone()).unwrap();
            assert!(quorate::cli::sql::pod(&group, false).unwrap_err().contains("is fenced"));
            east.pass(seconds(60)).await;
            regions.check(
                has(west, "TwinFollows", "False", "Superseded") && west.is_ready(),
                "the west tells it",
            );
            regions.check(
                regions.acknowledged(|row| row.by == EAST).len() == before.len(),
                "the east took a write",
            );
            if worse {
                let secondary =
                    east.replicas().into_iter().find(|pod| *pod != east.primary()).unwrap();
                let kept = regions.rows_on(east, &secondary).await;
                assert!(before.keys().all(|id| kept.contains(id)), "what was lost cannot be read");
            }
            regions.force(east, "follow", (WEST, 1), true);
            regions.succeeds(east, "follow").await;
            regions.follows(east).await;
            assert_eq!(record(east)["link"] != 1, worse);
            regions.hand_over(west, "home");
            regions.takes_writes(east).await;
            regions.follows(west).await;
            let lost = regions.lost(writers).await;
            regions.check(
                !lost.is_empty() && lost.values().all(|row| row.era == 1 && row.at >= cut),
                &format!("lost: {lost:?}"),
            );
        });
    }
}

#[tokio::test(start_paused = true)]
async fn a_region_that_lost_nothing_needs_no_consent_to_a_loss_and_does_not_take_the_word_of_its_twin()
 {
    let regions = Regions::linked(Setup::new(1_341), "Asynchronous").await;
    let (Regions { east, west, .. }, writer) = (&regions, regions.writer(&regions.east, None));
    regions.takes_writes(east).await;
    regions.force(west, "hasty", (WEST, 1), false);
    let (succeeded, message) = regions.answer(west, "hasty").await;
    regions.check(!succeeded && message.contains("orders-east is running"), &message);
    writer.stop().await;
    east.pass(seconds(12)).await;
    regions.power_off(east).await;
    regions.force(west, "disaster", (WEST, 1), false);
    let (succeeded, message) = regions.answer(west, "disaster").await;
    regions.check(succeeded && message.contains("this includes the last commit"), &message);
    let writers = regions.writers();
    regions.takes_writes(west).await;
    regions.power_on(east);
    regions
        .until("it asks a person", 200, || {
            east.message("Ready").contains("reports having every commit")
        })
        .await;
    regions.force(east, "follow", (WEST, 1), false);
    regions.follows(east).await;
    regions.force(west, "replayed", (WEST, 1), false);
    assert!(regions.answer(west, "replayed").await.1.contains("the group is in era 2"));
    regions.nothing_is_lost(writers).await;
}

#[tokio::test(start_paused = true)]
async fn commits_of_the_engine_on_a_former_leader_need_no_consent_to_a_loss() {
    let setup = Setup::new(1_391).switch(|switches| switches.commits_by_itself = Some(seconds(3)));
    let regions = Regions::linked(setup, "Asynchronous").await;
    let Regions { east, west, .. } = &regions;
    let writer = regions.writer(east, None);
    regions.takes_writes(east).await;
    writer.stop().await;
    east.pass(seconds(2)).await;
    regions.cut();
    east.pass(seconds(30)).await;
    regions.force(west, "disaster", (WEST, 1), false);
    regions.succeeds(west, "disaster").await;
    east.heal_all();
    regions
        .until("it asks a person", 60, || {
            east.message("Ready").contains("reports having every commit")
        })
        .await;
    regions.force(east, "follow", (WEST, 1), false);
    regions.follows(east).await;
    regions.nothing_is_lost([]).await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_restarts_whole_without_its_twin_waits_and_if_both_are_forced_the_higher_era_wins()
 {
    let regions = Regions::linked(Setup::new(1_342), "Asynchronous").await;
    let (Regions { east, west, .. }, writers) = (&regions, regions.writers());
    regions.takes_writes(east).await;
    regions.cut();
    regions.power_off(east).await;
    east.pass(seconds(10)).await;
    regions.power_on(east);
    regions.until("it waits", 120, || has(east, "FailoverBlocked", "True", "TwinSilent")).await;
    east.pass(seconds(60)).await;
    regions.check(
        east.primary().is_empty() && east.message("Ready").contains("force --lead"),
        "it promotes nobody",
    );
    for stage in [east, west] {
        regions.force(stage, "here", (&stage.name(), 1), false);
        regions.succeeds(stage, "here").await;
        regions.takes_writes(stage).await;
    }
    assert_eq!([&record(east)["era"], &record(west)["era"]], [3, 2]);
    east.heal_all();
    regions.until("the west gives way", 60, || has(west, "Stalled", "True", "Superseded")).await;
    regions.force(west, "follow", (EAST, 2), true);
    regions.follows(west).await;
    let lost = regions.lost(writers).await;
    regions.check(lost.values().all(|row| row.by == WEST), &format!("lost: {lost:?}"));
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_sees_only_the_repository_shuts_its_writers_out_and_remembers_it_without_its_status()
 {
    let regions = Regions::linked(Setup::new(1_343), "Asynchronous").await;
    let (Regions { east, west, .. }, writers) = (&regions, regions.writers());
    regions.takes_writes(east).await;
    regions.cut();
    for stage in [west, east] {
        regions.force(stage, "disaster", (WEST, 1), false);
        regions.succeeds(stage, "disaster").await;
    }
    east.pass(seconds(5)).await;
    east.crash(&operator(east)).await;
    east.plane
        .api
        .change("person", "availabilitygroups", "shop", EAST, |group| drop(group["status"].take()));
    east.start(&operator(east));
    regions.until("it knows again", 60, || has(east, "Stalled", "True", "Superseded")).await;
    let late = east
        .connection("late-orders-east", &direct(&east.primary()))
        .run("INSERT INTO dbo.ledger (id) VALUES (-1)")
        .await;
    assert_eq!(late.unwrap_err().number(), Some(17_892));
    east.heal_all();
    regions.force(east, "follow", (WEST, 1), true);
    regions.follows(east).await;
    assert!(regions.lost(writers).await.values().all(|row| row.era == 1));
}

#[tokio::test(start_paused = true)]
async fn required_commits_allow_one_writer_whatever_is_cut() {
    budget(70_000);
    let regions = Regions::linked(Setup::new(1_344), "Required").await;
    let (Regions { east, west, .. }, writers) = (&regions, regions.writers());
    regions.takes_writes(east).await;
    regions.hand_over(east, "west");
    regions.takes_writes(west).await;
    regions.follows(east).await;
    regions.cut();
    regions.until("it is told", 60, || has(west, "Available", "False", "CommitQuorumLost")).await;
    // The twin relies on it, so a changed spec does not end it.
    west.change(|spec| spec["twin"]["commit"] = "Asynchronous".into());
    let before = regions.acknowledged(|row| row.by == WEST).len();
    regions.force(east, "disaster", (EAST, 2), false);
    regions.takes_writes(east).await;
    east.pass(seconds(30)).await;
    assert_eq!(regions.acknowledged(|row| row.by == WEST).len(), before);
    east.heal_all();
    regions.until("the west gives way", 60, || record(west)["era"] == 3).await;
    regions.force(west, "follow", (EAST, 2), true);
    regions.follows(west).await;
    assert_eq!(record(east)["required"], true);
    regions.nothing_is_lost(writers).await;
}

#[tokio::test(start_paused = true)]
async fn a_region_that_is_rebuilt_from_the_repository_creates_no_database_and_becomes_a_copy() {
    let regions = Regions::linked(Setup::new(1_345), "Asynchronous").await;
    let (Regions { east, west, .. }, writer) = (&regions, regions.writer(&regions.east, None));
    regions.takes_writes(east).await;
    writer.stop().await;
    east.pass(seconds(3)).await;
    burn(&regions).await;
    east.apply();
    regions
        .until("it asks first", 200, || {
            !east.primary().is_empty() && has(east, "TwinFollows", "False", "TwinUnread")
        })
        .await;
    east.pass(seconds(30)).await;
    assert!(east.group()["status"]["databases"].is_null() && east.routed() == "nobody");
    regions.introduce().await;
    regions
        .until("nobody leads", 120, || {
            [east, west].iter().all(|it| has(it, "TwinFollows", "False", "NoLeader"))
        })
        .await;
    regions.force(east, "empty", (EAST, 1), false);
    assert!(regions.answer(east, "empty").await.1.contains("has no complete copy"));
    regions.force(west, "disaster", (WEST, 1), false);
    regions.follows(east).await;
    regions.nothing_is_lost([]).await;
}

#[tokio::test(start_paused = true)]
async fn a_database_that_had_not_arrived_is_missing_after_a_forced_change_and_does_not_begin_empty()
{
    let regions = Regions::linked(Setup::new(1_346), "Asynchronous").await;
    let Regions { east, west, .. } = &regions;
    regions.cut();
    for stage in [east, west] {
        stage.change(|spec| {
            spec["databases"].as_array_mut().unwrap().push(json!({ "name": "billing" }))
        });
    }
    east.pass(seconds(30)).await;
    regions.force(west, "lead", (WEST, 1), false);
    regions.succeeds(west, "lead").await;
    west.pass(seconds(90)).await;
    regions.check(has(west, "Ready", "False", "DatabaseMissing"), "billing is missing");
}

#[tokio::test(start_paused = true)]
async fn a_follower_keeps_the_last_copy_of_a_database_until_a_person_lets_it_go() {
    crate::stage::budget(90_000);
    let regions = Regions::linked(Setup::new(1_347), "Asynchronous").await;
    let (Regions { east, west, .. }, writers) = (&regions, regions.writers());
    regions.takes_writes(east).await;
    regions.nothing_is_lost(writers).await;
    let twin = east.spec()["twin"].clone();
    east.change(|spec| drop(spec.as_object_mut().unwrap().remove("twin")));
    regions.until("the east is alone", 60, || east.group()["status"]["twin"].is_null()).await;
    east.change(|spec| {
        spec["databases"] = json!([{ "name": "billing" }]);
        spec["unlistedDatabases"] = "Ignore".into();
    });
    east.pass(seconds(10)).await;
    let person = east.connection("person-orders-east", &direct(&east.primary())).in_master();
    person.run("ALTER AVAILABILITY GROUP [orders-east] REMOVE DATABASE [orders];").await.unwrap();
    east.change(|spec| spec["twin"] = twin);
    regions.until("it is told", 120, || has(west, "TwinFollows", "False", "FollowerAhead")).await;
    assert!(!regions.rows_on(west, &west.primary()).await.is_empty());
    for pods in [vec![west.primary()], west.replicas()] {
        pods.iter().for_each(|pod| assert!(west.kill(pod)));
        west.pass(seconds(45)).await;
    }
    regions.until("it is told", 120, || has(west, "TwinFollows", "False", "FollowerAhead")).await;
    // After a restart the stand-in redoes no log until its leader connects, so the rows cannot be
    // counted.
    let person = west.connection("person-orders-west", &direct(&west.primary())).in_master();
    let copies = person
        .run("SELECT name FROM sys.databases WHERE name = N'orders' AND state = 0")
        .await
        .unwrap();
    west.check(copies[0].len() == 1, "the copy is gone");
    assert_eq!(record(west)["link"], 1);
    west.check(west.events("CopyDropped").is_empty(), "a copy was dropped");
    crate::removed::fewer_facts_destroy_no_more(west, &super::regions::operator(west)).await;
    regions.force(west, "discard", (EAST, 1), true);
    regions.succeeds(west, "discard").await;
    regions.follows(west).await;
    regions
        .until("the consent has ended", 120, || record(west)["change"]["discards"] == false)
        .await;
    assert!(
        west.events("CopyDropped")
            .iter()
            .any(|it| it.contains("orders on orders-west-") && it.contains("Failover"))
    );
    west.plane.api.remove("git", "failovers", "shop", "discard", None);
    regions.force(west, "discard", (EAST, 1), true);
    regions.succeeds(west, "discard").await;
    assert_eq!(record(west)["change"]["discards"], false, "the same request has acted twice");
}

#[tokio::test(start_paused = true)]
async fn a_follower_keeps_its_rows_when_its_leader_goes_back_to_a_snapshot_and_writes_past_them() {
    let regions = Regions::linked(Setup::new(5_320), "Asynchronous").await;
    let Regions { east, west, .. } = &regions;
    let snapshot = east.snapshot().without(WEST);
    let writers = regions.writers();
    regions.takes_writes(east).await;
    regions.nothing_is_lost(writers).await;
    let rows = regions.rows_on(west, &west.primary()).await;
    regions.cut_link();
    east.put_back(&snapshot);
    east.starts_from_its_snapshot().await;
    regions.until("it serves", 400, || east.is_ready()).await;
    let person = east.connection("person-orders-east", &direct(&east.primary()));
    let more = "CREATE TABLE dbo.more (i int); DECLARE @i int = 0; WHILE @i < 200 BEGIN INSERT \
                INTO dbo.more VALUES (@i); SET @i += 1; END;";
    person.run_within(seconds(60), more).await.unwrap();
    east.heal_all();
    regions.until("it is told", 120, || has(west, "TwinFollows", "False", "FollowerAhead")).await;
    crate::removed::fewer_facts_destroy_no_more(west, &super::regions::operator(west)).await;
    // What the message advises.
    regions.power_off(east).await;
    regions.force(west, "lead", (WEST, 1), false);
    regions.succeeds(west, "lead").await;
    regions.until("it serves", 120, || west.is_ready()).await;
    regions.power_on(east);
    regions.until("it asks a person", 200, || has(east, "Stalled", "True", "Superseded")).await;
    regions.force(east, "follow", (WEST, 1), true);
    regions.follows(east).await;
    assert_eq!(regions.rows_on(west, &west.primary()).await, rows);
    let writers = regions.writers();
    regions.takes_writes(west).await;
    regions.nothing_is_lost(writers).await;
}

#[tokio::test(start_paused = true)]
async fn a_first_leader_that_was_rebuilt_without_the_card_takes_no_writes_once_it_reads_that_its_twin_leads()
 {
    let regions = Regions::linked(Setup::new(1_348), "Asynchronous").await;
    let Regions { east, west, .. } = &regions;
    regions.hand_over(east, "west");
    regions.follows(east).await;
    burn(&regions).await;
    east.plane.api.remove("fire", "secrets", "shop", "orders-west-card", None);
    east.apply();
    regions.until("it works alone", 200, || east.is_ready()).await;
    regions.introduce().await;
    regions
        .until("it is told", 120, || east.message("Ready").contains("orders-east-rw is closed"))
        .await;
    let writer = regions.writer(east, None);
    east.pass(seconds(20)).await;
    writer.stop().await;
    assert!(regions.acknowledged(|_| true).is_empty() && west.is_ready());
}

#[tokio::test(start_paused = true)]
async fn a_witness_that_ran_on_does_not_hide_that_every_replica_with_data_has_restarted() {
    let setup = Setup::new(1_349).spec(|spec| {
        (spec["synchronous"]["replicas"], spec["configurationOnly"]) =
            (2.into(), json!({ "replicas": 1 }));
    });
    let regions = Regions::linked(setup, "Asynchronous").await;
    let east = &regions.east;
    regions.cut();
    east.pass(seconds(20)).await;
    east.replicas().iter().for_each(|pod| assert!(east.kill(pod)));
    regions.until("it waits", 120, || has(east, "FailoverBlocked", "True", "TwinSilent")).await;
    east.heal_all();
    regions.follows(&regions.west).await;
}
