//! What twins tell their users: figures, reasons and refusals.

use super::regions::*;
use crate::stage::{Setup, Stage, clients::direct, seconds};
use quorate::{
    decide::{
        self, Observation, Step,
        observation::twin::{LeaderRequest, OwnInstance, Reading},
        twin::{self, Reason},
    },
    model::{Lsn, twin::CommitMode},
};
use std::time::Duration;

/// The observation of the next pass.
pub async fn observed(stage: &Stage) -> Observation {
    let health = stage.health_port(&operator(stage));
    serde_json::from_str(&health.next("shop", &stage.name()).await.unwrap()).unwrap()
}

fn figure(stage: &Stage, name: &str) -> f64 {
    let metrics = stage.metrics(&operator(stage));
    let line =
        metrics.lines().find(|line| line.starts_with(&format!("quorate_twin_{name}{{"))).unwrap();
    line.rsplit(' ').next().unwrap().parse().unwrap()
}

#[tokio::test(start_paused = true)]
async fn the_lag_counts_from_the_first_missing_commit_and_a_leader_without_operator_is_called_a_danger()
 {
    let regions = Regions::linked(Setup::new(1_370), "Synchronous").await;
    let Regions { east, west, .. } = &regions;
    east.pass(seconds(90)).await;
    assert_eq!(
        [
            figure(east, "lag_seconds"),
            figure(west, "lag_seconds"),
            figure(east, "send_queue_bytes")
        ],
        [0.0; 3]
    );

    regions.cut_link();
    let person = east.connection("person-orders-east", &direct(&east.primary()));
    for (table, waits) in [("first", 5..=12), ("second", 0..=0)] {
        let began = east.plane.clock.elapsed();
        person
            .run_within(seconds(30), &format!("CREATE TABLE dbo.[{table}] (id int)"))
            .await
            .unwrap();
        let took = east.plane.clock.elapsed() - began;
        regions
            .check(waits.contains(&took.as_secs()), &format!("the {table} commit took {took:?}"));
    }
    person.run("BACKUP LOG orders TO DISK = N'NUL';").await.unwrap();
    east.pass(seconds(15)).await;
    for stage in [east, west] {
        let lag = figure(stage, "lag_seconds");
        regions.check(
            (10.0..45.0).contains(&lag),
            &format!("{} tells a lag of {lag} s", stage.name()),
        );
    }
    assert!(figure(east, "log_held_bytes") > 0.0);

    east.crash(&operator(east)).await;
    let evidence = || west.group()["status"]["twin"]["evidence"].to_string();
    regions
        .until("it warns", 60, || {
            evidence().contains("orders-east is reachable and may accept writes")
        })
        .await;
}

type Change = fn(&mut Observation);

fn primary(seen: &mut Observation) -> &mut OwnInstance {
    seen.twin.instances.get_mut(seen.record.as_ref().unwrap().primary()).unwrap()
}

fn reading(seen: &mut Observation) -> &mut Reading {
    seen.twin.reading.as_mut().unwrap()
}

fn copies(seen: &mut Observation) -> impl Iterator<Item = &mut decide::distributed::CopyFacts> {
    primary(seen).facts.links.values_mut().flat_map(|link| link.databases.values_mut())
}

fn lag(seen: &mut Observation, seconds: i64) {
    seen.twin.in_sync_at.values_mut().for_each(|at| *at -= seconds);
    for commit in primary(seen).commits.values_mut() {
        (commit.lsn, commit.at) = (Lsn::new(&"9".repeat(25)).unwrap(), commit.at + seconds * 1_000);
    }
}

/// Each row changes one fact in the observation of a healthy leader.
#[tokio::test(start_paused = true)]
async fn a_leader_says_what_is_wrong_with_its_follower_and_why_it_does_not_hand_over() {
    let regions = Regions::linked(Setup::new(1_371), "Asynchronous").await;
    regions.east.pass(seconds(40)).await;
    let healthy = observed(&regions.east).await;
    tells_reasons(&healthy);
    answers_hand_overs(&healthy);
}

fn tells_reasons(healthy: &Observation) {
    let reasons: [(Change, Reason, &str); 9] = [
        (|seen| lag(seen, 59), Reason::Synchronizing, "orders-west follows orders-east"),
        (|seen| lag(seen, 61), Reason::TwinLags, "orders on orders-west is more than 60 s behind"),
        (
            |seen| copies(seen).for_each(|it| it.suspended = true),
            Reason::Suspended,
            "orders to orders-west",
        ),
        (
            |seen| copies(seen).for_each(|it| it.state = "NOT SYNCHRONIZING".into()),
            Reason::Copying,
            "copying",
        ),
        (
            |seen| primary(seen).facts.links.clear(),
            Reason::Linking,
            "waiting for the distributed AG",
        ),
        (
            |seen| {
                primary(seen).facts.links.clear();
                reading(seen).row.version[0] -= 1;
            },
            Reason::Refused,
            "another major version",
        ),
        (
            |seen| reading(seen).row.card.name = seen.group.name.clone(),
            Reason::Refused,
            "twins need different names",
        ),
        (
            |seen| seen.group.twin.as_mut().unwrap().commit = CommitMode::Required,
            Reason::Linking,
            "applies once",
        ),
        (
            |seen| {
                seen.group.twin.as_mut().unwrap().commit = CommitMode::Required;
                primary(seen).facts.server.version = "15.0.4385.2".into();
            },
            Reason::Refused,
            "needs SQL Server 2022",
        ),
    ];
    for (change, reason, words) in reasons {
        let mut seen = healthy.clone();
        change(&mut seen);
        let report = twin::report(&seen).unwrap();
        assert!(
            report.reason == reason && report.message.to_string().contains(words),
            "{words}: {report:?}"
        );
    }
    let mut queued = healthy.clone();
    copies(&mut queued).for_each(|it| it.send_queue = 3);
    assert_eq!(
        twin::report(&queued).unwrap().queues.into_values().collect::<Vec<_>>(),
        [(3_072, 0)]
    );
}

fn answers_hand_overs(healthy: &Observation) {
    let answers: [(Change, Option<&str>); 3] = [
        (|seen| lag(seen, 3), None),
        (|seen| lag(seen, 5), Some("is less than 5 s behind")),
        (|seen| reading(seen).row.version[2] += 1, Some("finish the update first")),
    ];
    for (change, words) in answers {
        let mut seen = healthy.clone();
        change(&mut seen);
        seen.twin.request = Some(LeaderRequest {
            immediate: false,
            name: "west".into(),
            uid: "1".into(),
            leader: WEST.into(),
            forced: false,
            expected_era: None,
            discards: false,
            age: Duration::ZERO,
            expired: false,
            message: None,
        });
        let plan = decide::decide(&seen);
        let is_right = |step: &Step| match step {
            Step::UpdateFailoverStatus { message, .. } => {
                words.is_some_and(|words| message.contains(words))
            }
            Step::Record(_) => words.is_none(),
            _ => false,
        };
        assert!(plan.steps().any(is_right), "{words:?}: {plan:?}");
    }
}
