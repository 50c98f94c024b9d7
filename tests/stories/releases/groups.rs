//! The last release has made the group, and is replaced while a client writes.

use super::{LAST, OFTEN, fails_over, is_migrated, processes, takes_writes};
use crate::{
    stage::{Setup, Stage, clients::Writer, in_a_world_of_its_own, seconds},
    world::effects::{Edge, first_and_step},
};
use quorate_released::Release;
use serde_json::json;

async fn with_a_writer(setup: Setup) -> (Stage, Writer) {
    let stage = Stage::ready(setup).await;
    let writer = stage.client(1, OFTEN);
    takes_writes(&stage).await;
    (stage, writer)
}

/// Replaces the operator. For a minute the group stays Ready, no write waits, and no instance
/// restarts.
async fn nobody_notices(stage: &Stage, release: Option<Release>) {
    let before = processes(stage);
    stage.ledger.take_gap();
    stage.update_to(release).await;
    for _ in 0..60_000 / OFTEN.as_millis() {
        stage.pass(OFTEN).await;
        stage.check(stage.is_ready(), "the group is not Ready");
    }
    stage.check(stage.ledger.take_gap() < OFTEN * 2, "writes have waited");
    stage.check(processes(stage) == before, "an instance has restarted");
}

#[test]
#[ignore = "runs released versions"]
fn an_update_is_not_noticed_and_neither_is_the_way_back_to_the_last_release() {
    for (synchronous, configuration_only) in [(3, 0), (2, 1)] {
        in_a_world_of_its_own(async {
            let setup = Setup::new(2_030).release(LAST).spec(|spec| {
                spec["synchronous"]["replicas"] = synchronous.into();
                spec["configurationOnly"] = json!({ "replicas": configuration_only });
                spec["configuration"] = json!({ "sqlagent.enabled": "true" });
                spec["pod"] =
                    json!({ "tolerations": [{ "key": "database", "operator": "Exists" }] });
            });
            let (stage, writer) = with_a_writer(setup).await;
            stage.check(
                stage.released_answer("operator", "/readyz").await == "ok\n",
                "the release is not ready",
            );
            for next in [None, Some(LAST), None] {
                nobody_notices(&stage, next).await;
                fails_over(&stage).await;
                stage.becomes_ready_within(seconds(240)).await;
            }
            is_migrated(&stage).await;
            stage.ends_well(seconds(60), vec![writer]).await;
        });
    }
}

/// A pod of the old version may get the Lease once more before it is replaced.
#[test]
#[ignore = "runs released versions"]
fn both_versions_take_turns_in_a_rolling_update() {
    in_a_world_of_its_own(async {
        let (stage, writer) = with_a_writer(Setup::new(2_031).release(LAST)).await;
        let before = processes(&stage);
        stage.update_to(None).await;
        is_migrated(&stage).await;
        stage.pass(seconds(5)).await;
        stage.stop("operator").await;
        *stage.image.lock().unwrap() = LAST.image();
        stage.start("operator");
        stage.pass(seconds(30)).await;
        stage.check(stage.is_ready(), "the release does not work with what was migrated");
        stage.update_to(None).await;
        is_migrated(&stage).await;
        stage.ends_well(seconds(60), vec![writer]).await;
        stage.check(
            stage.ledger.take_gap() < OFTEN * 2 && processes(&stage) == before,
            "clients have noticed",
        );
    });
}

#[test]
#[ignore = "runs released versions"]
fn an_election_that_a_release_has_begun_is_ended() {
    let (first, step) = first_and_step(Edge::NotSent, 3);
    for is_planned in [false, true] {
        for effect in (first..=16).step_by(step as usize) {
            in_a_world_of_its_own(async {
                let (stage, writer) = with_a_writer(Setup::new(2_033).release(LAST)).await;
                // It stays with the old primary, which is alive.
                let stubborn = stage.client_of("orders-0", 2, OFTEN);
                let effects = stage.link("operator").effects;
                effects.count_only(|label| !label.contains("events") && !label.contains("pods"));
                effects.stop_at(effect, Edge::Unanswered);
                if is_planned {
                    stage.ask("move", "orders-1")
                } else {
                    stage.isolate("orders-0")
                }
                stage.dies_at_its_effect("operator", seconds(60), |_| false).await;
                stage.crash("operator").await;
                println!("effect {effect}: {}", stage.election());
                stage.install(None);
                stage.start("operator");
                stage.pass(seconds(20)).await;
                takes_writes(&stage).await;
                stage.heal_all();
                is_migrated(&stage).await;
                stage.ends_well(seconds(400), vec![writer, stubborn]).await;
            });
        }
    }
}
