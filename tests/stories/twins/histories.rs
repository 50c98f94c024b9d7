//! Random histories of two regions. The clients check at every row that an era has one leader, and
//! that no group takes writes after it has recorded a higher era.
//!
//! `QUORATE_SEED=1416` plays one seed, in both commit modes of a test.

use super::regions::*;
use crate::{
    stage::{Setup, Stage, budget, in_a_world_of_its_own, seconds, seeds},
    world::random::Random,
};

/// One fault or request. Without `may_force`, nobody accepts a loss.
async fn happen(regions: &Regions, random: &mut Random, name: &str, may_force: bool) {
    let stage = *random.pick(&[&regions.east, &regions.west]);
    let leader = if record(stage)["state"] == "Leading" { stage } else { regions.other(stage) };
    match random.below(if may_force { 11 } else { 9 }) {
        0 => regions.cut(),
        1 => regions.cut_link(),
        2 => regions.cut_reading(stage),
        3 => stage.heal_all(),
        4 => drop(stage.kill(&stage.primary())),
        5 => {
            stage.crash(&operator(stage)).await;
            stage.start(&operator(stage));
        }
        6 => {
            regions.power_off(stage).await;
            stage.pass(random.between(seconds(1), seconds(40))).await;
            regions.power_on(stage);
        }
        7 | 8 => regions.hand_over(leader, name),
        _ => {
            let follower = regions.other(leader);
            regions.cut();
            regions.force(
                follower,
                name,
                (&follower.name(), record(follower)["era"].as_i64().unwrap()),
                false,
            );
        }
    }
}

/// Mends the path, and does what the status asks of a person.
async fn recover(regions: &Regions) {
    let Regions { east, west, .. } = regions;
    east.heal_all();
    let is_open = |stage: &Stage| {
        let requests = stage.plane.api.all("failovers", "shop");
        requests.iter().any(|it| stage.answer(it["metadata"]["name"].as_str().unwrap()).is_none())
    };
    let is_well = || {
        !is_open(east)
            && !is_open(west)
            && (regions.is_following(east) || regions.is_following(west))
    };
    let waits = || {
        [east, west].into_iter().find(|it| it.message("Ready").contains("a Failover here of mode"))
    };
    regions
        .until("it is well, or waits for a person", 700, || is_well() || waits().is_some())
        .await;
    if let Some(stage) = waits() {
        regions.force(
            stage,
            "follow",
            (&regions.other(stage).name(), record(stage)["era"].as_i64().unwrap()),
            true,
        );
    }
    regions.until("it is well", 700, is_well).await;
}

fn histories(commit: &str, may_force: bool, usual: u64) {
    for seed in seeds([usual]) {
        println!("seed {seed}");
        in_a_world_of_its_own(async {
            // Otherwise some hand-overs end only by force.
            let setup = Setup::new(seed).switch(|it| it.disconnected_forwarder_shows_lsn = true);
            let regions = Regions::linked(setup, commit).await;
            let (mut random, writers) = (Random::new(seed), regions.writers());
            regions.takes_writes(&regions.east).await;
            for step in 0..10 {
                happen(&regions, &mut random, &format!("step-{step}"), may_force).await;
                regions.east.pass(random.between(seconds(1), seconds(30))).await;
            }
            recover(&regions).await;
            let forced = |stage: &Stage| {
                stage.events("LeaderChanged").iter().any(|told| told.contains("forced"))
            };
            let may_lose = may_force && (forced(&regions.east) || forced(&regions.west));
            let (lost, era) =
                (regions.lost(writers).await, record(&regions.east)["era"].as_i64().unwrap());
            regions.check(
                lost.values().all(|row| may_lose && row.era < era),
                &format!("lost: {lost:?}"),
            );
        });
    }
}

#[test]
fn without_force_no_history_loses_a_row() {
    budget(180_000);
    histories("Asynchronous", false, 1_400);
    histories("Required", false, 1_450);
}

#[test]
#[ignore = "long"]
fn an_era_has_one_leader_and_only_superseded_eras_lose_rows() {
    histories("Asynchronous", true, 1_500);
    histories("Synchronous", true, 1_550);
}
