//! The Job, the operator or the primary dies at each step, while clients try every replica.

use super::*;
use crate::{
    stage::{clients::Writer, in_a_world_of_its_own, is_long},
    world::effects::{EDGES, at_effects},
};
use std::time::Duration;

const PAUSE: Duration = Duration::from_millis(700);

/// Clients of every replica, and the number of rows that the source has acknowledged.
struct Clients(Vec<Writer>, usize);

impl Clients {
    fn start(stage: &Stage) -> Self {
        let all =
            stage.replicas().into_iter().zip(1..).map(|(pod, n)| stage.client_of(&pod, n, PAUSE));
        Self(all.collect(), stage.ledger.acknowledged())
    }

    /// Whether the group has taken a write. It may not before that is protected.
    fn have_written(&self, stage: &Stage) -> bool {
        let have = stage.ledger.acknowledged() > self.1;
        let record = stage.election();
        let is_protected = record["cutover"]["opened"].is_number() && record["commitQuorum"] == 1;
        stage.check(!have || is_protected, "a write before the end of the cutover");
        have
    }

    async fn finish(self, stage: &Stage, source: &Source) {
        stage.until("a write", seconds(400), |stage| self.have_written(stage)).await;
        assert!(!source.write().await);
        for client in self.0 {
            client.stop().await;
        }
        stage.pass(seconds(2)).await;
        arrives(stage).await;
    }
}

#[test]
fn the_operator_dies_at_each_effect_of_a_cutover() {
    let story = async |k, edge| {
        let (stage, source) = following(setup(5720 + k)).await;
        source.backup("TAIL").await;
        let clients = Clients::start(&stage);
        stage.link("operator").effects.stop_at(k, edge);
        let died = stage
            .dies_at_its_effect("operator", seconds(90), |stage| clients.have_written(stage))
            .await;
        if died {
            stage.start("operator");
        }
        clients.finish(&stage, &source).await;
        died
    };
    for edge in EDGES {
        at_effects(edge, 45, 40, |k| in_a_world_of_its_own(story(k, edge)));
    }
}

#[test]
fn the_primary_dies_at_each_step_of_a_cutover() {
    let steps = [
        "RESTORE LOG",
        "SEEDING_MODE = MANUAL",
        "ALTER TRIGGER",
        "WITH RECOVERY",
        "ADD DATABASE",
        "SET HADR AVAILABILITY",
        "CHECKPOINT",
        "SET (REQUIRED_SYNC",
        "DROP TRIGGER",
    ];
    for (case, step) in
        steps.into_iter().enumerate().filter(|(case, _)| is_long() || [4, 5].contains(case))
    {
        println!("at {step}");
        in_a_world_of_its_own(async {
            let setup = setup(5730 + case as u64)
                .switch(|it| it.idle_stays_synchronizing = step == "CHECKPOINT");
            let (stage, source) = following(setup).await;
            stage.host.door().slow_down(step, seconds(1));
            source.backup("TAIL").await;
            let clients = Clients::start(&stage);
            stage.until(step, seconds(60), |stage| stage.host.door().has_slowed()).await;
            assert!(stage.kill(&stage.primary()));
            clients.finish(&stage, &source).await;
        });
    }
}

#[test]
fn the_job_dies_at_each_step() {
    let steps = [
        "CREATE CREDENTIAL",
        "HEADERONLY",
        "FILELISTONLY",
        "RESTORE DATABASE",
        "RESTORE LOG",
        "DROP CREDENTIAL",
    ];
    // Before the statement runs, and while it does.
    let cases = steps.into_iter().flat_map(|step| [(step, 0), (step, 1_300)]).enumerate();
    for (case, (step, after)) in cases.filter(|(case, _)| is_long() || [7, 9].contains(case)) {
        println!("{after} ms after {step}");
        in_a_world_of_its_own(async {
            let setup =
                setup(5740 + case as u64).switch(|it| it.restores_take = (seconds(1), seconds(1)));
            let (stage, source) = prepare(setup).await;
            for kind in ["FULL", "DIFF", "LOG", "TAIL"] {
                source.backup(kind).await;
            }
            stage.host.door().slow_down(step, seconds(1));
            stage.apply();
            stage.until(step, seconds(180), |stage| stage.host.door().has_slowed()).await;
            let clients = Clients::start(&stage);
            stage.pass(Duration::from_millis(after)).await;
            assert!(stage.kill("orders-import-pod") || step == "DROP CREDENTIAL");
            clients.finish(&stage, &source).await;
            stage.check(!was_seeded(&stage).await, "the copies have joined");
        });
    }
}
