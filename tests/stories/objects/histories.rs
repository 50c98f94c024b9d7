//! A DBA changes jobs and logins at random, between failovers, updates, upgrades and hand-overs.

use super::*;
use crate::{
    stage::{in_a_world_of_its_own, seeds, upgrade::SCRIPT},
    twins::regions::Regions,
    world::random::Random,
};
use std::collections::BTreeMap;

const NAMES: [&str; 4] = ["ann", "bob", "cyd", "dee"];

/// Each name stands for a job and a login.
struct Dba {
    random: Random,
    /// Those that exist, and whether they are enabled.
    wanted: BTreeMap<&'static str, bool>,
}

impl Dba {
    fn new(seed: u64) -> Self {
        Self { random: Random::new(seed), wanted: BTreeMap::new() }
    }

    /// The first name stays enabled, so that something always has to run.
    async fn works(&mut self, stage: &Stage, primary: &str) {
        for name in NAMES {
            let (sql, next) = match self.wanted.get(name) {
                None if self.wanted.is_empty() || self.random.chance(60) => {
                    (add_login(name) + &add_job(name), Some(true))
                }
                Some(_) if name == NAMES[0] => continue,
                Some(_) if self.random.chance(30) => {
                    (format!("DROP LOGIN {name}; {}", delete_job(name)), None)
                }
                Some(&is_on) if self.random.chance(60) => {
                    let verb = if is_on { "DISABLE" } else { "ENABLE" };
                    (
                        format!("ALTER LOGIN {name} {verb}; {}", enable_job(name, !is_on)),
                        Some(!is_on),
                    )
                }
                _ => continue,
            };
            stage.plane.history.note("dba", format!("{name} on {primary}: {next:?}"));
            run(stage, primary, &sql).await;
            self.wanted.remove(name);
            self.wanted.extend(next.map(|is_on| (name, is_on)));
        }
    }

    fn enabled(&self) -> Vec<&'static str> {
        self.wanted.iter().filter(|(_, is_on)| **is_on).map(|(name, _)| *name).collect()
    }

    /// Checks the jobs and logins of a group. Only `writable` may have enabled jobs.
    async fn finds_them_in(&self, stage: &Stage, group: &str, writable: &str) {
        for pod in (0..3).map(|ordinal| format!("{group}-{ordinal}")) {
            let expected = self
                .wanted
                .iter()
                .map(|(name, is_on)| format!("{name} {}", u8::from(*is_on && pod == writable)));
            let found = jobs_on(stage, &pod).await;
            stage.check(
                expected.eq(found.clone()),
                &format!("{pod} has {found:?}, not {:?}", self.wanted),
            );
            for name in NAMES {
                let gets_in = gets_in(stage, &pod, name, PASSWORD).await;
                stage.check(
                    gets_in == self.enabled().contains(&name),
                    &format!("{name} on {pod}: {gets_in}"),
                );
            }
        }
    }

    /// No other job has committed since the last [`forget_runs`], and these commit here now.
    async fn sees_them_run(&self, stage: &Stage, writable: &str) {
        let ran = "SELECT DISTINCT job FROM orders.dbo.runs ORDER BY job";
        let before = run(stage, writable, ran).await;
        stage.check(
            before.iter().all(|job| self.enabled().contains(&&**job)),
            &format!("{before:?} ran"),
        );
        run(stage, writable, FORGET).await;
        stage.pass(seconds(16)).await;
        let now = run(stage, writable, ran).await;
        stage.check(now == self.enabled(), &format!("{now:?} run on {writable}"));
    }
}

const FORGET: &str = "DELETE FROM orders.dbo.runs";

/// Agent takes seconds to obey.
async fn forget_runs(stage: &Stage, primary: &str) {
    stage.pass(seconds(7)).await;
    run(stage, primary, FORGET).await;
}

/// The stand-in's Agent stops when a fence refuses a job. The status then asks for a restart.
async fn restart_if_told(stage: &Stage, group: &str) {
    if group == stage.name() && stage.message(OBJECTS).contains("Agent is not running") {
        stage.change(|spec| spec["update"]["restart"] = stage.plane.clock.stamp().into());
        stage.pass(seconds(5)).await;
        says(stage, "Updated", "Healthy", 600).await;
    }
}

fn with_seeds<F: Future<Output = ()>>(first: u64, count: u64, story: impl Fn(u64) -> F) {
    seeds(first..first + count).into_iter().for_each(|seed| in_a_world_of_its_own(story(seed)));
}

#[test]
#[ignore = "long"]
fn jobs_and_logins_follow_through_failovers_and_updates() {
    with_seeds(5_700, 1, async |seed| {
        let stage = ready(keys::seeds(setup(seed))).await;
        keys::give(&stage, &["one"]).await;
        keys::encrypt(&stage).await;
        let mut dba = Dba::new(seed);
        let mut events: Vec<_> = (0..6).collect();
        while !events.is_empty() {
            let event = events.remove(dba.random.below(events.len() as u64) as usize);
            let primary = stage.primary();
            let others: Vec<_> = stage.replicas().into_iter().filter(|it| *it != primary).collect();
            dba.works(&stage, &primary).await;
            forget_runs(&stage, &primary).await;
            // Only a crash may come too soon for a change.
            if event < 3 {
                settles(&stage).await;
            }
            stage.plane.history.note("story", format!("event {event}"));
            match event {
                0 => assert!(stage.kill(&primary)),
                1 => stage.loses_its_volume(&primary),
                2 => {
                    stage.isolate(&primary);
                    stage.routed_elsewhere(&primary, seconds(120)).await;
                    stage.heal_all();
                }
                3 => switch_to(&stage, dba.random.pick::<String>(&others)).await,
                4 => stage.change(|spec| spec["update"]["restart"] = "now".into()),
                _ => {
                    stage.change(|spec| spec["hibernate"] = true.into());
                    says(&stage, "Ready", "Hibernated", 120).await;
                    stage.change(|spec| spec["hibernate"] = false.into());
                }
            }
            stage.pass(dba.random.between(seconds(0), seconds(8))).await;
            stage.crash("operator").await;
            stage.start("operator");
            stage.pass(seconds(25)).await;
            says(&stage, "Updated", "Healthy", 600).await;
            stage.becomes_ready_within(seconds(600)).await;
            settles(&stage).await;
            dba.finds_them_in(&stage, "orders", &stage.primary()).await;
            dba.sees_them_run(&stage, &stage.primary()).await;
        }
    });
}

#[test]
#[ignore = "long"]
fn jobs_run_on_one_side_of_an_upgrade_whether_it_succeeds_or_not() {
    with_seeds(5_720, 2, async |seed| {
        let succeeds = seed % 2 == 0;
        let (stage, user) =
            Stage::staged(setup(seed), if succeeds { SCRIPT } else { "SELECT 1 / 0" }).await;
        user.stop().await;
        let mut dba = Dba::new(seed);
        run(&stage, "orders-0", RUNS).await;
        dba.works(&stage, "orders-0").await;
        stage.upgrade(|spec| spec["approvals"] = json!({ "start": "Manual" }));
        assert!(stage.comes_to("ReadyForUpgrade").await);
        settles(&stage).await;
        dba.finds_them_in(&stage, "orders-v2", "").await;
        dba.works(&stage, "orders-0").await;
        forget_runs(&stage, "orders-0").await;
        stage.upgrade(|spec| {
            spec["approvals"] = json!({ "start": "Manual" });
            spec["approved"] = json!(["Start"]);
        });
        assert_eq!(stage.is_over_within(seconds(600)).await == "Succeeded", succeeds);
        stage.pass(seconds(60)).await;
        let [winner, loser] =
            if succeeds { ["orders-v2", "orders"] } else { ["orders", "orders-v2"] };
        let writable = stage.primary_of(winner);
        let of_loser =
            format!("SELECT job FROM orders.dbo.runs WHERE server LIKE N'{loser}-_' ORDER BY job");
        assert_eq!(
            run(&stage, &format!("{loser}-1"), &of_loser).await,
            run(&stage, &writable, &of_loser).await
        );
        dba.finds_them_in(&stage, winner, &writable).await;
        restart_if_told(&stage, winner).await;
        dba.sees_them_run(&stage, &stage.primary_of(winner)).await;
    });
}

#[test]
#[ignore = "long"]
fn jobs_and_logins_follow_the_leader_of_twins() {
    with_seeds(5_740, 1, async |seed| {
        let regions = Regions::linked(setup(seed), "Asynchronous").await;
        let mut leader = &regions.east;
        let mut dba = Dba::new(seed);
        run(leader, &leader.primary(), RUNS).await;
        for round in 0..3 {
            dba.works(leader, &leader.primary()).await;
            forget_runs(leader, &leader.primary()).await;
            if round == 1 {
                settles(leader).await;
                let stage = *dba.random.pick(&[leader, regions.other(leader)]);
                stage.kill(&stage.primary());
                stage.pass(seconds(20)).await;
            } else {
                regions.hand_over(leader, &format!("round-{round}"));
                regions.succeeds(leader, &format!("round-{round}")).await;
                leader = regions.other(leader);
            }
            regions.follows(regions.other(leader)).await;
            leader.pass(seconds(60)).await;
            for stage in [&regions.east, &regions.west] {
                restart_if_told(stage, &stage.name()).await;
            }
            says(regions.other(leader), OBJECTS, "Healthy", 60).await;
            for stage in [&regions.east, &regions.west] {
                dba.finds_them_in(stage, &stage.name(), &leader.primary()).await;
            }
            dba.sees_them_run(leader, &leader.primary()).await;
        }
    });
}
