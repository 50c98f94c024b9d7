//! Planned changes of the leader, which lose nothing.

use super::regions::*;
use crate::{
    stage::{Setup, Stage, budget, in_a_world_of_its_own, is_long, seconds},
    world::effects::EDGES,
};
use quorate::{
    cli::KubeSession,
    decide::{Observation, Step, decide},
    model::{Lsn, twin::TwinState},
};
use std::time::Duration;

#[tokio::test(start_paused = true)]
async fn a_group_in_which_nobody_writes_changes_its_region() {
    let regions = Regions::linked(Setup::new(1_319).idle_log(), "Asynchronous").await;
    let Regions { east, west, .. } = &regions;
    east.pass(seconds(10)).await;
    regions.hand_over(east, "idle");
    regions.until("an answer", 20, || east.answer("idle").is_some()).await;
    regions.succeeds(east, "idle").await;
    regions.follows(east).await;
    let writer = regions.writer(west, None);
    regions.takes_writes(west).await;
    regions.nothing_is_lost([writer]).await;
}

#[tokio::test(start_paused = true)]
async fn the_lead_goes_to_the_twin_and_back_within_seconds_and_nothing_is_lost() {
    let regions = Regions::linked(Setup::new(1_320), "Asynchronous").await;
    let Regions { east, west, .. } = &regions;
    for stage in [east, west] {
        stage.change(|spec| {
            spec["twin"]["leaderAnnotations"] = serde_json::json!({ "dns": "leader" })
        });
    }
    let is_published = |stage: &Stage| {
        let service =
            stage.plane.api.find("services", "shop", &format!("{}-rw", stage.name())).unwrap();
        service["metadata"]["annotations"]["dns"] == "leader"
    };
    let writers =
        regions.writers().into_iter().chain([regions.writer(east, Some(&east.primary()))]);
    crate::uploads::refuses_imports(west, "does not lead its twin").await;
    request(west, "taken", serde_json::json!({ "mode": "Planned", "leader": WEST }));
    assert_eq!(
        regions.answer(west, "taken").await,
        (false, "orders-west does not lead; apply this Failover to the group that does".into())
    );
    for (era, from, to) in [(2, east, west), (3, west, east)] {
        regions.takes_writes(from).await;
        let person =
            KubeSession { client: from.plane.api.client("person"), namespace: "shop".into() };
        let said = quorate::cli::twin::hand_over(person, &from.name(), false).await;
        regions.check(
            said == Ok(format!("{} leads in era {era}, and nothing was lost", to.name())),
            &format!("{said:?}"),
        );
        regions.takes_writes(to).await;
        regions.follows(from).await;
        regions
            .until("only the leader is published", 5, || is_published(to) && !is_published(from))
            .await;
        let last = regions
            .acknowledged(|row| row.era < era)
            .into_values()
            .map(|row| row.at)
            .max()
            .unwrap();
        let first = regions
            .acknowledged(|row| row.era == era)
            .into_values()
            .map(|row| row.at)
            .min()
            .unwrap();
        println!("no writes for {:?}", first - last);
        regions.check(first - last < seconds(12), &format!("no writes for {:?}", first - last));
    }
    // Format 2 kept no record of a request that it had carried out.
    east.crash(&operator(east)).await;
    regions.hand_over(east, "old");
    let done = east
        .plane
        .api
        .all("failovers", "shop")
        .into_iter()
        .find(|it| it["metadata"]["name"] != "old")
        .unwrap();
    east.plane
        .api
        .change("operator", "failovers", "shop", "old", |it| it["status"] = done["status"].clone());
    east.start(&operator(east));
    east.pass(seconds(30)).await;
    east.plane.api.remove("git", "failovers", "shop", "old", None);
    regions.hand_over(east, "old");
    assert!(regions.answer(east, "old").await.1.contains("already ran"));
    assert_eq!(record(west)["link"], 1, "no database was copied again");
    regions.nothing_is_lost(writers).await;
}

/// Commits are closer together than a packet takes, so the follower is never at the end of the log
/// by itself.
#[tokio::test(start_paused = true)]
async fn a_busy_leader_hands_over_to_a_distant_twin() {
    let regions = Regions::linked(Setup::new(1_323), "Asynchronous").await;
    let Regions { east, west, .. } = &regions;
    east.net.set_latency(Duration::from_millis(40), Duration::from_millis(41));
    let mut writers = Vec::new();
    for _ in 0..4 {
        writers.push(regions.writer_with_pause(east, None, Duration::ZERO));
        regions.takes_writes(east).await;
        east.pass(Duration::from_millis(37)).await;
    }
    regions.hand_over(east, "west");
    regions.succeeds(east, "west").await;
    regions.follows(east).await;
    assert_eq!(record(west)["era"], 2);
    regions.nothing_is_lost(writers).await;
}

#[tokio::test(start_paused = true)]
async fn a_hand_over_whose_path_breaks_goes_back_or_waits_for_a_person_and_never_has_two_leaders() {
    budget(250_000);
    let regions = Regions::linked(Setup::new(1_321), "Asynchronous").await;
    let (Regions { east, west, .. }, writers) = (&regions, regions.writers());
    regions.takes_writes(east).await;
    regions.hand_over(east, "early");
    regions.until("writers are shut out", 30, || record(east)["state"] == "Fencing").await;
    regions.cut();
    let (succeeded, message) = regions.answer(east, "early").await;
    regions.check(!succeeded && message.contains("remains the leader"), &message);
    regions.takes_writes(east).await;
    east.heal_all();
    regions.follows(west).await;

    regions.hand_over(east, "late");
    regions.until("writers are shut out", 30, || record(east)["state"] == "Fencing").await;
    regions.cut_reading(west);
    let (succeeded, message) = regions.answer(east, "late").await;
    regions.check(!succeeded && message.contains("its takeover is unconfirmed"), &message);
    regions.check(has(east, "TwinFollows", "False", "NoLeader"), "nobody leads, and it is told");
    east.heal_all();
    regions.takes_writes(west).await;
    regions.follows(east).await;
    regions.nothing_is_lost(writers).await;
}

/// The east hands over, and the west restarts before it has read of that.
async fn restart_in_a_hand_over(regions: &Regions) {
    let Regions { east, west, .. } = regions;
    regions.takes_writes(east).await;
    regions.hand_over(east, "west");
    regions.until("writers are shut out", 30, || record(east)["state"] == "Fencing").await;
    regions.cut_reading(west);
    regions.until("it has stepped down", 30, || record(east)["state"] == "Following").await;
    regions.power_off(west).await;
    west.pass(seconds(20)).await;
    regions.power_on(west);
    west.pass(seconds(30)).await;
    east.heal_all();
}

/// Whether the group would take over, if its copy had this LSN and this fork.
fn takes_over(mut observation: Observation, hardened: Lsn, fork: Option<&str>) -> bool {
    for instance in observation.twin.instances.values_mut() {
        instance.is_fresh = true;
        for database in instance.facts.databases.values_mut() {
            database.fork = fork.map(Into::into);
            database.own.iter_mut().for_each(|copy| copy.hardened = Some(hardened));
        }
    }
    decide(&observation).steps().any(|step| {
        matches!(step, Step::Record(it) if it.twin.as_ref().unwrap().state == TwinState::TakingOver)
    })
}

#[tokio::test(start_paused = true)]
async fn a_restarted_twin_that_cannot_show_the_last_commit_waits_for_a_person() {
    budget(130_000);
    let regions = Regions::linked(Setup::new(1_324), "Asynchronous").await;
    let Regions { east, west, .. } = &regions;
    let writers = regions.writers();
    restart_in_a_hand_over(&regions).await;
    west.pass(seconds(60)).await;
    regions.check(has(west, "TwinFollows", "False", "NoLeader"), "nobody leads, and it is told");

    let observation = super::reports::observed(west).await;
    let reading = observation.twin.reading.clone().unwrap();
    let last = reading.row.record.unwrap().change.unwrap().commits.pop_first().unwrap().1.lsn;
    let beyond = serde_json::from_value(format!("{last}0").into()).unwrap();
    let fork = reading.heartbeat.unwrap().positions.remove(0).fork;
    for (hardened, fork, expected) in [
        (beyond, fork.as_deref(), true),
        (last, fork.as_deref(), false),
        (beyond, Some("another"), false),
        (beyond, None, false),
    ] {
        assert_eq!(
            takes_over(observation.clone(), hardened, fork),
            expected,
            "{hardened} {fork:?}"
        );
    }

    regions.force(west, "lead", (WEST, record(west)["era"].as_i64().unwrap()), false);
    regions.succeeds(west, "lead").await;
    regions.takes_writes(west).await;
    regions.follows(east).await;
    regions.nothing_is_lost(writers).await;
}

#[tokio::test(start_paused = true)]
async fn a_twin_that_restarts_before_it_has_read_of_the_hand_over_still_takes_over() {
    budget(100_000);
    let setup = Setup::new(1_324).switch(|it| it.disconnected_forwarder_shows_lsn = true);
    let regions = Regions::linked(setup, "Asynchronous").await;
    let Regions { east, west, .. } = &regions;
    let writers = regions.writers();
    restart_in_a_hand_over(&regions).await;
    regions.takes_writes(west).await;
    regions.follows(east).await;
    regions.nothing_is_lost(writers).await;
}

/// One pair of groups hands over again and again. Each time one of the operators dies, at a later
/// effect.
#[test]
#[ignore = "long"]
fn a_hand_over_survives_a_crash_of_either_operator_at_its_effects() {
    in_a_world_of_its_own(async {
        let regions = Regions::linked(Setup::new(1_322), "Asynchronous").await;
        let (writers, mut from, mut deaths) = (regions.writers(), &regions.east, 0);
        let cases = (1..60_u64).flat_map(|k| [true, false].map(|giver| (k, giver)));
        for (k, giver) in
            cases.filter(|(k, giver)| is_long() || k % 12 == 3 + 5 * u64::from(*giver))
        {
            let (to, name) = (regions.other(from), format!("{k}-{giver}"));
            let (victim, operator) =
                if giver { (from, operator(from)) } else { (to, operator(to)) };
            victim.link(&operator).effects.stop_at(k, EDGES[(k / 12 + k) as usize % 3]);
            regions.hand_over(from, &name);
            if victim
                .dies_at_its_effect(&operator, seconds(60), |_| regions.is_following(from))
                .await
            {
                deaths += 1;
                victim.start(&operator);
            }
            victim.link(&operator).effects.spare();
            regions.succeeds(from, &name).await;
            regions.follows(from).await;
            regions.takes_writes(to).await;
            from = to;
        }
        assert!(deaths >= 6, "only {deaths} operators died");
        regions.nothing_is_lost(writers).await;
    });
}
