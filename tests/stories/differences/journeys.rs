//! What people do with a group, as the manual tells them. One client writes, and a second database
//! is wholly idle.

use super::trial::{Ending, IDLE, Trial, Way, audit, fill_idle};
use crate::{
    recovery::{self, open_bucket},
    stage::{
        Setup, Stage,
        clients::{Writer, direct},
        ledger::Told,
        seconds,
        upgrade::SCRIPT,
    },
    twins::regions::Regions,
    upgrades::printed,
};
use quorate::cli::print_upgrade::UpgradeArguments;
use serde::Deserialize;
use serde_json::{Value, json};
use std::{cell::Cell, collections::BTreeSet, time::Duration};

const NEWER_BUILD: &str = "mcr.microsoft.com/mssql/server:2022-CU17-ubuntu-22.04";
const NEWER_VERSION: &str = "mcr.microsoft.com/mssql/server:2025-CU10-ubuntu-24.04";
const WRITE_PAUSE: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, strum::VariantArray)]
pub enum Journey {
    Failovers,
    Update,
    Rebuild,
    ForcedFailover,
    Restore,
    Upgrade,
    UpgradeByBackups,
    ChangeOfRegion,
}

impl Journey {
    pub async fn play(self, trial: &Trial) -> Ending {
        match self {
            Self::Failovers => Box::pin(failovers(trial)).await,
            Self::Update => Box::pin(update(trial)).await,
            Self::Rebuild => Box::pin(rebuild(trial)).await,
            Self::ForcedFailover => Box::pin(forced_failover(trial)).await,
            Self::Restore => Box::pin(restore(trial)).await,
            Self::Upgrade => Box::pin(upgrade(trial)).await,
            Self::UpgradeByBackups => Box::pin(upgrade_by_backups(trial)).await,
            Self::ChangeOfRegion => Box::pin(change_of_region(trial)).await,
        }
    }

    pub fn is_upgrade(self) -> bool {
        matches!(self, Self::Upgrade | Self::UpgradeByBackups)
    }
}

fn with_idle_database(setup: Setup) -> Setup {
    setup
        .idle_log()
        .spec(|spec| spec["databases"] = json!([{ "name": "orders" }, { "name": IDLE }]))
}

/// A group at work on the usual engine, which differs from then on.
async fn at_work(trial: &Trial, setup: Setup) -> (Stage, Writer) {
    let stage = Stage::ready(with_idle_database(setup)).await;
    fill_idle(&stage).await;
    let writer = stage.client(1, WRITE_PAUSE);
    printed::writes(&stage, 10).await;
    trial.differ(&stage);
    (stage, writer)
}

/// Waits until a group is Ready and has acknowledged another row.
async fn serves(trial: &Trial, stage: &Stage, group: &str) -> Way {
    trial.until(&[stage], &format!("{group} is Ready"), || stage.is_whole(group)).await?;
    let before = stage.ledger.acknowledged();
    trial.until(&[stage], "a write", || stage.ledger.acknowledged() > before).await
}

async fn end(trial: &Trial, stage: &Stage, way: Way, writer: Option<Writer>) -> Ending {
    let ending = trial.end(stage, way, stage.ledger.times());
    if let Some(writer) = writer {
        writer.stop().await;
    }
    let group = || stage.holder_of_name().unwrap_or_else(|| stage.name());
    audit(stage, group, &stage.ledger.rows(Told::Acknowledged)).await;
    ending
}

async fn crash_primary(trial: &Trial, stage: &Stage, group: &str) -> Way {
    let before = stage.primary_of(group);
    stage.kill(&before);
    trial.until(&[stage], "the crash shows", || !stage.is_whole(group)).await?;
    serves(trial, stage, group).await
}

/// Makes a `Failover`, and waits until it is served. A person makes another one if it was refused
/// before anything was done, or its election was closed.
async fn request(trial: &Trial, stage: &Stage, make: impl Fn(&str)) -> Way {
    let count = Cell::new(0);
    let is_served = || {
        let name = format!("move-{}", count.get());
        let Some(made) = stage.plane.api.find("failovers", "shop", &name) else {
            make(&name);
            return false;
        };
        let status = made["status"].to_string();
        let is_refused = status.contains("NotLegal") || status.contains("ElectionClosed");
        count.update(|it| it + u32::from(is_refused));
        stage.answer(&name) == Some(true)
    };
    trial.until(&[stage], "the Failover", is_served).await
}

async fn switch_over(trial: &Trial, stage: &Stage, target: &str) -> Way {
    request(trial, stage, |name| stage.ask(name, target)).await?;
    serves(trial, stage, "orders").await
}

/// A new group comes up, switches over, and loses its primary.
async fn failovers(trial: &Trial) -> Ending {
    let stage = Stage::empty(with_idle_database(Setup::new(12_401)));
    trial.differ(&stage);
    stage.start("operator");
    stage.apply();
    let way = trial.until(&[&stage], "the new group is Ready", || stage.is_ready()).await;
    if way.is_err() {
        return trial.end(&stage, way, vec![]);
    }
    fill_idle(&stage).await;
    let writer = stage.client(1, WRITE_PAUSE);
    let way = async {
        serves(trial, &stage, "orders").await?;
        switch_over(trial, &stage, "orders-1").await?;
        let may_fail = || stage.condition("FailoverReady").is_some_and(|(it, _)| it == "True");
        trial.until(&[&stage], "FailoverReady", may_fail).await?;
        crash_primary(trial, &stage, "orders").await
    };
    end(trial, &stage, way.await, Some(writer)).await
}

async fn updates(trial: &Trial, stage: &Stage) -> Way {
    let updated = || {
        let pods = stage.of_group("pods", "orders");
        pods.iter().filter(|pod| pod["spec"]["containers"][0]["image"] == NEWER_BUILD).count()
    };
    for count in 1..=stage.pods().len() {
        trial.until(&[stage], &format!("{count} updated pods"), || updated() >= count).await?;
    }
    let is_over = || stage.condition("Updated").is_some_and(|(status, _)| status == "True");
    trial.until(&[stage], "the end of the update", is_over).await?;
    serves(trial, stage, "orders").await
}

/// No distortion concerns the scripts of a new build, which would be most of the journey.
fn with_short_scripts(setup: Setup) -> Setup {
    setup.switch(|it| it.upgrade_takes.1 = it.upgrade_takes.0)
}

async fn update(trial: &Trial) -> Ending {
    let (stage, writer) = at_work(trial, with_short_scripts(Setup::new(12_402))).await;
    stage.change(|spec| spec["image"] = NEWER_BUILD.into());
    let way = updates(trial, &stage).await;
    end(trial, &stage, way, Some(writer)).await
}

/// A secondary loses its volume, and restarts while it is seeded.
async fn rebuild(trial: &Trial) -> Ending {
    let (stage, writer) = at_work(trial, Setup::new(12_403)).await;
    stage.host.faults().set(|it| it.seeding_takes = seconds(20));
    stage.loses_its_volume("orders-2");
    let is_seeded = || {
        let primary = stage.host.server(&stage.host_of(&stage.primary()));
        let group = primary.and_then(|it| it.instance.shared().group("orders"));
        group.is_some_and(|it| it.state().seeding.iter().any(|row| row.is_sent_to("orders-2")))
    };
    let way = async {
        trial.until(&[&stage], "the seeding", is_seeded).await?;
        stage.pass(seconds(10)).await;
        stage.kill("orders-2");
        stage.pass(seconds(5)).await;
        serves(trial, &stage, "orders").await
    };
    end(trial, &stage, way.await, Some(writer)).await
}

/// The primary is lost with a commit that only it has. That commit outlasts the forced failover, a
/// restart and the beginning of an update, until a person gives it up.
async fn forced_failover(trial: &Trial) -> Ending {
    let setup = Setup::new(12_404).spec(|spec| spec["synchronous"]["replicas"] = 2.into());
    let stage = Stage::ready(with_idle_database(with_short_scripts(setup))).await;
    fill_idle(&stage).await;
    stage.writes_rows(2).await;
    let nodes = ["orders-0", "orders-1"].map(|pod| stage.node_of(pod).unwrap());
    stage.node_off(&nodes[1]);
    stage.pass(seconds(20)).await;
    let alone = stage.connection("person", &direct("orders-0")).patient();
    alone.run("CREATE TABLE dbo.only_here (id int);").await.unwrap();
    let log_end = || {
        let server = stage.host.server(&stage.host_of("orders-0"))?;
        Some(server.instance.shared().database("orders").map(|copy| copy.end()))
    };
    let preserved = log_end();
    let is_preserved = || {
        let now = log_end();
        stage.check(now.is_none() || now == preserved, "the commit left behind was discarded");
    };
    stage.node_off(&nodes[0]);
    stage.node_on(&nodes[1]);
    let is_blocked = |it: &Stage| it.condition("FailoverBlocked").is_some_and(|it| it.0 == "True");
    stage.until("no failover is safe", seconds(90), is_blocked).await;
    stage.pass(seconds(20)).await;
    trial.differ(&stage);
    let writer = stage.client(1, WRITE_PAUSE);
    let force = |name: &str| {
        stage.force(name, "orders-1", stage.election()["epoch"].as_u64().unwrap(), false)
    };
    let before = stage.ledger.acknowledged();
    let way = async {
        request(trial, &stage, force).await?;
        trial.until(&[&stage], "a write", || stage.ledger.acknowledged() > before).await?;
        stage.node_on(&nodes[0]);
        let is_told = || stage.message("Ready").contains("orders on orders-0");
        trial.until(&[&stage], "the status names what is left behind", is_told).await?;
        stage.kill("orders-0");
        stage.change(|spec| spec["image"] = NEWER_BUILD.into());
        stage.pass(seconds(60)).await;
        is_preserved();
        Ok(())
    };
    let mut way = way.await;
    is_preserved();
    if way.is_ok() {
        way = gives_up(trial, &stage).await;
    } else if stage.primary() != "orders-1" {
        force("again");
    }
    end(trial, &stage, way, Some(writer)).await
}

/// A person resumes the copies on the former primary, as often as the status asks for it.
async fn gives_up(trial: &Trial, stage: &Stage) -> Way {
    let person = stage.connection("person", &direct("orders-0")).in_master();
    let is_named =
        |database: &str| stage.message("Ready").contains(&format!("{database} on orders-0"));
    let has_synchronized = || stage.condition("Synchronized").is_some_and(|it| it.0 == "True");
    for pause in [3, 100, 100] {
        let asks = || is_named("orders") || is_named(IDLE) || has_synchronized();
        trial.until(&[stage], "the status asks for RESUME", asks).await?;
        for database in ["orders", IDLE].into_iter().filter(|it| is_named(it)) {
            drop(person.run(&format!("ALTER DATABASE [{database}] SET HADR RESUME;")).await);
        }
        let from = stage.plane.clock.elapsed();
        let is_over = || has_synchronized() || stage.plane.clock.elapsed() - from > seconds(pause);
        trial.until(&[stage], "the effect of RESUME", is_over).await?;
        if has_synchronized() {
            break;
        }
    }
    updates(trial, stage).await
}

/// Everything but the bucket is lost.
async fn restore(trial: &Trial) -> Ending {
    let (stage, _bucket) = recovery::protected(with_idle_database(recovery::setup(12_405))).await;
    fill_idle(&stage).await;
    stage.writes_rows(1).await;
    stage.pass(seconds(40)).await;
    recovery::burn(&stage).await;
    stage.ledger.begins_again();
    trial.differ(&stage);
    stage.change(|spec| spec["restoreFrom"] = json!({}));
    let is_protected = || stage.condition("Recoverable").is_some_and(|(it, _)| it == "True");
    let way = async {
        trial.until(&[&stage], "the restored group is Ready", || stage.is_ready()).await?;
        trial.until(&[&stage], "it is Recoverable", is_protected).await
    };
    let ending = trial.end(&stage, way.await, vec![]);
    audit(&stage, || stage.name(), &stage.ledger.rows(Told::Acknowledged)).await;
    ending
}

async fn production(trial: &Trial, stage: &Stage) -> Writer {
    printed::start(stage).await;
    fill_idle(stage).await;
    let writer = printed::writer(stage, 2, printed::OWN_NAME);
    printed::writes(stage, 10).await;
    trial.differ(stage);
    writer
}

/// Approves the start when the status asks for that, and waits until the upgrade is in this step.
async fn attempt(trial: &Trial, stage: &Stage, upgrade: &mut Value, end: &str) -> Way {
    let name = upgrade.clone();
    let status = || printed::status(stage, &name);
    let asks = || status()["conditions"].to_string().contains("Start");
    trial
        .until(&[stage], "the stage is ready", || status()["step"] == "ReadyForUpgrade" && asks())
        .await?;
    upgrade["spec"]["approved"] = json!(["Start"]);
    stage.plane.api.kubectl_apply(upgrade).unwrap();
    trial.until(&[stage], &format!("step {end}"), || status()["step"] == end).await
}

/// An upgrade rolls back, production switches over, and the corrected script is rehearsed and
/// succeeds. Then the new version loses its primary.
async fn upgrade(trial: &Trial) -> Ending {
    let stage = printed::with_login(with_idle_database(Setup::new(12_406)));
    let writer = production(trial, &stage).await;
    let (_, mut manifests) = stage.printed(printed::of("orders")).await;
    let rehearsal = manifests[1]["spec"].as_object_mut().unwrap().remove("rehearsal").unwrap();
    printed::apply(&stage, &manifests, "SELECT 1 / 0;");
    let way = async {
        attempt(trial, &stage, &mut manifests[1].clone(), "RolledBack").await?;
        let failure = &printed::status(&stage, &manifests[1])["record"]["failure"];
        let is_of_script = || failure["reason"] == "ScriptFailed";
        trial.until(&[&stage], "only the script fails", is_of_script).await?;
        switch_over(trial, &stage, "orders-1").await?;
        manifests[1]["spec"]["rehearsal"] = rehearsal;
        printed::apply(&stage, &manifests, SCRIPT);
        attempt(trial, &stage, &mut manifests[1], "Succeeded").await?;
        serves(trial, &stage, "orders-v2").await?;
        crash_primary(trial, &stage, "orders-v2").await
    };
    end(trial, &stage, way.await, Some(writer)).await
}

/// The stage has a newer major version, and therefore follows log backups.
async fn upgrade_by_backups(trial: &Trial) -> Ending {
    let stage = printed::with_login(with_idle_database(recovery::setup(12_407)));
    let _bucket = open_bucket(&stage);
    let writer = production(trial, &stage).await;
    let way = async {
        let is_protected = || stage.condition("Recoverable").is_some_and(|(it, _)| it == "True");
        trial.until(&[&stage], "production is Recoverable", is_protected).await?;
        let wanted =
            UpgradeArguments { image: Some(NEWER_VERSION.into()), ..printed::of("orders") };
        let (_, [group, mut upgrade]) = stage.printed(wanted).await;
        for manifest in [&group, &upgrade] {
            stage.plane.api.kubectl_apply(manifest).unwrap();
        }
        attempt(trial, &stage, &mut upgrade, "Succeeded").await?;
        serves(trial, &stage, "orders-v2").await
    };
    end(trial, &stage, way.await, Some(writer)).await
}

/// The twins are paired, and the leader hands over to the other region.
async fn change_of_region(trial: &Trial) -> Ending {
    let regions = Regions::empty(with_idle_database(Setup::new(12_408)), "Asynchronous");
    let Regions { east, west, .. } = &regions;
    regions.start();
    let is_served = |it: &Stage| it.condition("Available").is_some_and(|it| it.0 == "True");
    east.until("the east serves", seconds(120), is_served).await;
    east.pass(seconds(15)).await;
    fill_idle(east).await;
    let writers = regions.writers();
    regions.takes_writes(east).await;
    trial.differ(east);
    trial.differ(west);
    regions.introduce().await;
    let both = [east, west];
    let way = async {
        trial.until(&both, "the west follows", || regions.is_following(west)).await?;
        regions.hand_over(east, "move");
        trial.until(&both, "the hand-over", || east.answer("move") == Some(true)).await?;
        let has_written = || !regions.acknowledged(|row| row.by == west.name()).is_empty();
        trial.until(&both, "a write in the west", has_written).await?;
        trial.until(&both, "the east follows", || regions.is_following(east)).await
    };
    let way = way.await;
    let rows = regions.acknowledged(|_| true);
    let mut times: Vec<_> = rows.values().map(|row| row.at).collect();
    times.sort();
    let ending = trial.end(east, way, times);
    let count = || regions.acknowledged(|_| true).len();
    regions.until("writes go on", 400, || count() > rows.len()).await;
    for writer in writers {
        writer.stop().await;
    }
    let rows = regions.acknowledged(|_| true);
    let last = rows.values().max_by_key(|row| row.at).unwrap();
    let leader = if last.by == west.name() { west } else { east };
    audit(leader, || leader.name(), &BTreeSet::from_iter(rows.into_keys())).await;
    ending
}
