//! A name is no identity: processes outlive their pods, clocks step back, and volumes and the status
//! come back from backups. No acknowledged row is lost.
//!
//! One seed is one sequence of events. `QUORATE_SEED=7 cargo lab test identities::a_sample` plays it.

use crate::{
    stage::{
        Setup, Stage, budget,
        clients::Writer,
        in_a_world_of_its_own,
        pods::Volumes,
        seconds, seeds,
        snapshots::{Including, Snapshot},
    },
    world::random::Random,
};
use serde_json::json;
use standin::faults::{CommitEnding, FailoverEngine};
use std::{panic::catch_unwind, time::Duration};

const OFTEN: Duration = Duration::from_millis(500);
/// After this time the status has noted that volumes are newer than a snapshot.
const NOTED: Duration = Duration::from_secs(400);

/// Clients that keep their connections: one through the Service, and one to each replica.
fn writers(stage: &Stage) -> Vec<Writer> {
    let direct = stage.replicas().into_iter().map(|pod| crate::stage::clients::direct(&pod));
    let names = [stage.read_write()].into_iter().chain(direct);
    let writer = |(number, name): (i64, String)| {
        let connection = stage.connection(&format!("client-{number}"), &name).patient();
        let pause = if number == 1 { OFTEN } else { 2 * OFTEN };
        stage.client_with(number, pause, connection)
    };
    (1..).zip(names).map(writer).collect()
}

struct Play<'a> {
    stage: &'a Stage,
    random: Random,
    snapshot: Snapshot,
    orphans: Vec<String>,
    /// A group of three can lose one volume, or its status.
    has_lost_state: bool,
}

impl Play<'_> {
    fn replica(&mut self) -> String {
        let any = self.random.pick(&self.stage.pods()).clone();
        let primary = self.stage.election()["primary"].as_str().map(String::from);
        primary.filter(|_| self.random.chance(70)).unwrap_or(any)
    }

    async fn event(&mut self) {
        let stage = self.stage;
        let pod = self.replica();
        match self.random.below(10) {
            0 => drop(stage.kill(&pod)),
            1 => stage.cut("operator", &pod),
            2 => {
                let host = self.orphans.last().unwrap_or(&pod);
                stage.isolate(host);
            }
            3 => stage.host.faults().set(|it| it.clock_ahead -= 5),
            _ if std::mem::replace(&mut self.has_lost_state, true) => stage.heal_all(),
            4 => stage.restore_status(self.random.chance(50).then_some(&self.snapshot)).await,
            5 => stage.restore_etcd(&self.snapshot, "operator").await,
            6 => stage.replace_pod(&pod, Volumes::Restored(&self.snapshot)),
            _ => {
                let now = stage.snapshot();
                let all =
                    [Volumes::Empty, Volumes::Restored(&now), Volumes::Restored(&self.snapshot)];
                let volumes = *self.random.pick(&all);
                self.orphans.extend(stage.replace_running_pod(&pod, volumes).await);
            }
        }
    }
}

async fn sequence(seed: u64) {
    let mut random = Random::new(seed).fork("events");
    let is_manual = random.chance(20);
    let setup = Setup::new(seed).engine(*random.pick(&FailoverEngine::ALL)).spec(|spec| {
        let mode = if is_manual { "Manual" } else { "Automatic" };
        spec["failover"] = json!({ "minimumIntervalSeconds": 0, "mode": mode });
    });
    let shows_log_end = Random::new(seed).fork("log end").chance(50);
    let commit_ending = *Random::new(seed).fork("commits").pick(&CommitEnding::ALL);
    let setup = setup.switch(|it| {
        it.restarted_replica_shows_log_end = shows_log_end;
        it.commit_ending = commit_ending;
    });
    let stage = Stage::ready(setup).await;
    let writers = writers(&stage);
    stage.pass(seconds(3)).await;
    let snapshot = stage.snapshot();
    let mut play = Play { stage: &stage, random, snapshot, orphans: vec![], has_lost_state: false };
    for _ in 0..4 {
        stage.pass(seconds(*play.random.pick(&[1, 3, 8, 20]))).await;
        play.event().await;
    }
    stage.pass(seconds(20)).await;
    stage.heal_all();
    stage.pass(seconds(15)).await;
    play.orphans.iter().for_each(|orphan| stage.host.kill_orphan(orphan));
    stage.pass(seconds(20)).await;
    if stage.message("Ready").contains("`kubectl quorate failover orders -n shop`") {
        let spec = json!({ "availabilityGroup": "orders", "mode": "Planned" });
        stage.with(("quorate.dev/v1alpha1", "Failover"), ("shop", "by-hand"), ("spec", spec));
    }
    // A new primary was lost before its secondary had synchronized. No acknowledged row may go with it.
    let ready = stage.message("Ready");
    if let Some((_, rest)) =
        ready.split_once("quorate force orders --to ").filter(|_| ready.contains("41142"))
    {
        let epoch = stage.election()["epoch"].as_u64().unwrap();
        stage.force("by-force", rest.split(' ').next().unwrap(), epoch, true);
    }
    stage.ends_well(seconds(420), writers).await;
}

fn play(seeds: Vec<u64>) {
    let fails = |seed: &u64| catch_unwind(|| in_a_world_of_its_own(sequence(*seed))).is_err();
    let failed: Vec<_> = seeds.into_iter().filter(fails).collect();
    assert!(failed.is_empty(), "seeds {failed:?}");
}

#[test]
fn a_sample_of_sequences_loses_nothing() {
    budget(200_000);
    play(seeds(0..4));
}

#[test]
#[ignore = "long"]
fn many_sequences_lose_nothing() {
    play(seeds(4..60));
}

#[test]
fn a_primary_that_outlives_its_pod_is_cut_off_before_another_is_promoted() {
    for is_copied in [false, true] {
        in_a_world_of_its_own(async {
            let stage = Stage::ready(Setup::new(2_401)).await;
            let writers = writers(&stage);
            stage.pass(seconds(3)).await;
            let now = stage.snapshot();
            let volumes = if is_copied { Volumes::Restored(&now) } else { Volumes::Empty };
            let orphan = stage.replace_running_pod("orders-0", volumes).await.unwrap();
            stage.routed_elsewhere("orders-0", seconds(60)).await;
            // It runs on while the group heals, and while a voter restarts.
            stage.becomes_ready_within(seconds(120)).await;
            let voter = stage.replicas().into_iter().rfind(|pod| *pod != stage.primary()).unwrap();
            stage.kill(&voter);
            stage.pass(seconds(20)).await;
            stage.host.kill_orphan(&orphan);
            stage.ends_well(seconds(180), writers).await;
        });
    }
}

/// The other two voters cannot tell: the primary is lost, and the third holds no data.
#[tokio::test(start_paused = true)]
async fn a_volume_that_was_reverted_in_place_is_promoted_only_by_force() {
    let setup = Setup::new(2_402).spec(|spec| {
        spec["synchronous"]["replicas"] = 2.into();
        spec["configurationOnly"] = json!({ "replicas": 1 });
    });
    let stage = Stage::ready(setup).await;
    stage.writes_rows(1).await;
    let snapshot = stage.snapshot();
    stage.writes_rows(2).await;
    stage.pass(NOTED).await;
    let node = stage.node_of("orders-0").unwrap();
    stage.node_off(&node);
    stage.replace_pod("orders-1", Volumes::Reverted(&snapshot));
    stage.pass(seconds(60)).await;
    let message = stage.message("FailoverBlocked");
    let is_named =
        message.contains("orders-1 (its volume is older") && message.contains("quorate force");
    stage.check(is_named && stage.routed() == "orders-0", &message);
    stage.node_on(&node);
    stage.ends_well(seconds(240), vec![stage.client(3, OFTEN)]).await;
}

#[tokio::test(start_paused = true)]
async fn a_group_whose_volumes_are_all_older_starts_once_all_of_them_answer() {
    let stage = Stage::ready(Setup::new(2_403)).await;
    stage.writes_rows(1).await;
    let snapshot = stage.snapshot();
    stage.writes_rows(2).await;
    stage.pass(NOTED).await;
    stage.cut("operator", "orders-2");
    stage.put_back(&snapshot);
    stage.pass(seconds(60)).await;
    stage.check(stage.condition("FailoverBlocked").is_some(), "orders-2 may have every commit");
    stage.heal_all();
    stage.gives_up_later_commits().await;
    stage.writes_rows(3).await;
    stage.check(stage.events("VolumesRestored").len() == 1, "no event tells of the restore");
    stage.ends_well(seconds(180), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn the_only_voter_does_not_start_from_a_snapshot_beside_a_replica_with_more_log() {
    let setup = Setup::new(2_407).spec(|spec| {
        spec["synchronous"]["replicas"] = 1.into();
        spec["asynchronous"] = json!({ "replicas": 1 });
    });
    let stage = Stage::ready(setup).await;
    let snapshot = stage.snapshot();
    stage.writes_rows(1).await;
    stage.replace_pod("orders-0", Volumes::Restored(&snapshot));
    stage.pass(seconds(60)).await;
    let message = stage.message("FailoverBlocked");
    stage.check(message.contains("orders-0 (its volume is older"), &message);
}

#[tokio::test(start_paused = true)]
async fn volumes_of_an_earlier_group_of_the_same_name_do_not_vote_and_are_kept() {
    let stage = Stage::ready(Setup::new(2_404)).await;
    stage.kill("orders-0");
    stage.writes_rows(1).await;
    stage.becomes_ready().await;
    let earlier = stage.snapshot();
    let rows = stage.rows_of("orders-1").await;
    // The Secrets stay, and so do the claims that the smaller group does not need.
    stage.delete_group().await;
    stage.replace_pod("orders-0", Volumes::Empty);
    stage.ledger.accept_loss(&[].into());
    stage.ledger.begins_again();
    stage.change(|spec| {
        spec["synchronous"]["replicas"] = 1.into();
        spec["asynchronous"] = json!({ "replicas": 1 });
    });
    stage.becomes_ready().await;
    let writer = stage.client(2, OFTEN);
    stage.pass(seconds(5)).await;
    stage.ledger.take_gap();
    let epoch = stage.election()["epoch"].clone();
    stage.change(|spec| spec["synchronous"]["replicas"] = 3.into());
    stage.pass(seconds(90)).await;
    stage.check(stage.election()["epoch"] == epoch, "there was an election");
    stage.check(stage.ledger.take_gap() < 3 * OFTEN, "writes have waited");
    let message = stage.message("Ready");
    stage.check(message.contains("orders-1 has the volume of another"), &message);
    writer.stop().await;
    stage.accounts_of(&["orders-0".into()]).await;

    // All of them together are a group that was restored.
    stage.delete_namespace().await;
    stage.restore_namespace(&earlier, Including::default());
    stage.becomes_ready_within(seconds(180)).await;
    assert!(rows.is_subset(&stage.rows_of("orders-1").await));
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_has_the_address_of_another_keeps_its_passwords() {
    let stage = Stage::ready(Setup::new(2_405)).await;
    stage.node_off(&stage.node_of("orders-2").unwrap());
    let from = stage.plane.history.text().len();
    stage.reuse_address("orders-2", "orders-0", 40).await;
    let history = stage.plane.history.text();
    stage.check(!history[from..].contains("CREATE ENDPOINT"), "a running replica was set up again");
    stage.check(stage.condition("Available").unwrap().0 == "True", "the primary is not seen");
}

/// The stand-in refuses every FAILOVER, also that of the old primary.
#[tokio::test(start_paused = true)]
async fn a_switchover_that_sql_server_refuses_fails_and_the_old_primary_serves_again() {
    let stage = Stage::ready(Setup::new(2_406)).await;
    let writer = stage.client(1, OFTEN);
    stage.host.faults().set(|it| it.refuses_failover = true);
    stage.ask("move", "orders-1");
    stage.pass(seconds(90)).await;
    let epoch = stage.election()["epoch"].as_u64().unwrap();
    // One for each replica, and one to go back.
    stage.check(epoch <= 5, &format!("{} elections", epoch - 1));
    stage.check(stage.answer("move") == Some(false), "the request has not failed");
    stage.check(stage.message("FailoverBlocked").contains("41142"), "the status hides the error");
    stage.host.faults().set(|it| it.refuses_failover = false);
    stage.ends_well(seconds(60), vec![writer]).await;
    assert_eq!(stage.primary(), "orders-0");
}
