//! Whole groups whose volumes go back, with one, two and three replicas (docs/design/promotion.md,
//! "A group that has gone back").

use crate::{
    recovery::{self, says},
    stage::{
        Setup, Stage, budget, in_a_world_of_its_own, pods::Volumes, seconds, snapshots::Including,
    },
    world::bucket::Fault,
};

fn of(replicas: u64, setup: Setup) -> Setup {
    setup.spec(|spec| spec["synchronous"]["replicas"] = replicas.into())
}

/// Writes, and waits until the record shows that.
async fn writes_for_long(stage: &Stage, number: i64) {
    stage.writes_rows(number).await;
    stage.pass(seconds(360)).await;
}

async fn takes_no_writes(stage: &Stage) {
    stage.pass(seconds(90)).await;
    let answer = stage.connection("app", &stage.read_write()).run("SELECT 1").await;
    stage.check(answer.is_err() && stage.primary().is_empty(), "the group has opened");
}

#[test]
fn the_newest_of_volumes_from_different_moments_wins() {
    budget(200_000);
    for (replicas, newest) in [(2, "orders-1"), (3, "orders-2"), (3, "orders-1")] {
        in_a_world_of_its_own(async {
            let stage = Stage::ready(of(replicas, Setup::new(12_210))).await;
            stage.writes_rows(1).await;
            let early = stage.snapshot();
            writes_for_long(&stage, 2).await;
            let late = stage.snapshot();
            for pod in stage.replicas() {
                stage.replace_pod(
                    &pod,
                    Volumes::Restored(if pod == newest { &late } else { &early }),
                );
            }
            stage.writes_rows(3).await;
            assert_eq!(stage.primary(), newest);
            stage.ends_well(seconds(300), vec![]).await;
        });
    }
}

#[test]
fn a_group_whose_status_knows_of_later_commits_waits_for_newer_volumes_or_an_order() {
    budget(250_000);
    for replicas in 1..=3 {
        in_a_world_of_its_own(async {
            let stage = Stage::ready(of(replicas, Setup::new(12_211))).await;
            stage.writes_rows(1).await;
            let early = stage.snapshot();
            writes_for_long(&stage, 2).await;
            let late = stage.snapshot();
            stage.put_back(&early);
            let message = says(&stage, "Ready", "LaterCommits", 120).await;
            assert_eq!(message.matches("about 20").count(), 2, "{message}");
            takes_no_writes(&stage).await;

            stage.put_back(&late);
            stage.writes_rows(3).await;
            stage.becomes_ready().await;
            stage.accounts().await;

            // An order that stays in the spec gives up nothing later.
            for number in [4, 5] {
                // The record notes the volume of a follower one reconcile after it has rejoined.
                stage.pass(seconds(1)).await;
                stage.put_back(&early);
                says(&stage, "Ready", "LaterCommits", 120).await;
                takes_no_writes(&stage).await;
                stage.gives_up_later_commits().await;
                stage.writes_rows(number).await;
                stage.becomes_ready().await;
            }
            stage.accounts().await;
        });
    }
}

#[test]
fn a_restored_namespace_starts_by_itself_unless_the_store_has_later_backups() {
    budget(300_000);
    for (replicas, has_later) in [(1, true), (1, false), (2, false), (3, true)] {
        in_a_world_of_its_own(async {
            let (stage, bucket) = recovery::protected(of(replicas, recovery::setup(12_212))).await;
            stage.writes_rows(1).await;
            stage.pass(seconds(60)).await;
            bucket.fail(Fault::ReadOnly);
            stage.pass(seconds(5)).await;
            let snapshot = stage.snapshot();
            if has_later {
                bucket.heal();
                stage.writes_rows(2).await;
                stage.pass(seconds(90)).await;
            }
            stage.delete_namespace().await;
            bucket.fail(Fault::Busy);
            stage.restore_namespace(&snapshot, Including { pods: true, status: false });
            says(&stage, "Ready", "LaterCommitsUnknown", 180).await;
            takes_no_writes(&stage).await;
            bucket.heal();
            if has_later {
                let message = says(&stage, "Ready", "LaterCommits", 180).await;
                assert!(message.contains("has later backups"), "{message}");
                takes_no_writes(&stage).await;
                stage.gives_up_later_commits().await;
            }
            stage.writes_rows(3).await;
            stage.becomes_ready().await;
            stage.accounts().await;
            says(&stage, "Recoverable", "Continuous", 180).await;
        });
    }
}

#[test]
fn a_hung_primary_without_a_successor_is_restarted() {
    for replicas in 1..=2 {
        in_a_world_of_its_own(async {
            let stage = Stage::ready(of(replicas, Setup::new(12_213))).await;
            stage.writes_rows(1).await;
            stage.hang("orders-0");
            stage.pass(seconds(60)).await;
            stage.writes_rows(2).await;
            stage.ends_well(seconds(300), vec![]).await;
        });
    }
}

#[tokio::test(start_paused = true)]
async fn two_replicas_start_after_a_power_cut_in_which_any_node_is_lost() {
    budget(120_000);
    let stage = Stage::ready(Setup::new(12_214)).await;
    let client = stage.client(1, seconds(1));
    for (number, lost) in [(2, "orders-0"), (3, "orders-2"), (4, "orders-1")] {
        stage.pass(seconds(70)).await;
        let nodes = stage.replicas().into_iter().map(|pod| (stage.node_of(&pod).unwrap(), pod));
        let nodes: Vec<_> = nodes.collect();
        nodes.iter().for_each(|(node, _)| stage.node_off(node));
        stage.pass(seconds(20)).await;
        nodes.iter().filter(|(_, pod)| pod != lost).for_each(|(node, _)| stage.node_on(node));
        stage.writes_rows(number).await;
        nodes.iter().filter(|(_, pod)| pod == lost).for_each(|(node, _)| stage.node_on(node));
        stage.pass(seconds(10)).await;
        stage.becomes_ready_within(seconds(400)).await;
    }
    stage.ends_well(seconds(300), vec![client]).await;
}
