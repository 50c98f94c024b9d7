//! What people do with a group, on the reference server: by day and at night, with volumes half and
//! three quarters full.

use super::{
    on_primary,
    reference::{Reference, SESSIONS},
};
use crate::{
    imports,
    recovery::{self, open_bucket},
    single,
    stage::{
        Setup, Stage, budget,
        clients::{Client, Writer},
        condition_of, in_a_world_of_its_own, seconds,
        upgrade::SCRIPT,
    },
    twins::regions::{Regions, has},
    upgrades::printed,
    world::bucket::Bucket,
};
use serde_json::json;
use std::time::Duration;

/// A group at work.
struct Journey {
    server: Reference,
    stage: Stage,
    work: Client<()>,
    writer: Writer,
    bucket: Bucket,
}

impl Journey {
    async fn begin(server: Reference) -> Self {
        Self::begin_with(server, server.setup(11_100)).await
    }

    async fn begin_with(server: Reference, setup: Setup) -> Self {
        let stage = printed::with_login(setup);
        let bucket = open_bucket(&stage);
        printed::start(&stage).await;
        recovery::says(&stage, "Recoverable", "Continuous", 120).await;
        let batch = stage.connection("batch", &stage.read_write()).kept().patient();
        let work = server.begin(&stage, batch).await;
        let writer = printed::writer(&stage, 2, printed::OWN_NAME);
        printed::writes(&stage, 10).await;
        stage.ledger.take_gap();
        Self { server, stage, work, writer, bucket }
    }

    async fn until(&self, what: &str, hours: f64, holds: impl Fn(&Stage) -> bool) {
        self.server.until(&self.stage, what, hours, || holds(&self.stage)).await;
    }

    async fn opens_sessions(&self) {
        if self.server.is_large() {
            on_primary(&self.stage, &format!("EXEC sp_standin_load @sessions = {SESSIONS}")).await;
        }
    }

    /// Returns the longest pause of writes.
    async fn end(self) -> Duration {
        self.until("Ready", 4.0, Stage::is_ready).await;
        printed::writes(&self.stage, 10).await;
        self.writer.stop().await;
        self.work.stop().await;
        let rows = self.stage.rows_of(&self.stage.primary()).await;
        let acknowledged = self.stage.ledger.rows(crate::stage::ledger::Told::Acknowledged);
        self.stage.check(acknowledged.is_subset(&rows), "rows are lost");
        self.stage.ledger.take_gap()
    }

    async fn takes_a_full_backup(&self) {
        let spec = json!({ "availabilityGroup": "orders" });
        self.stage.with(("quorate.dev/v1alpha1", "Backup"), ("shop", "now"), ("spec", spec));
        let has_succeeded = |stage: &Stage| {
            let request = stage.plane.api.find("backups", "shop", "now").unwrap();
            condition_of(&request, "Succeeded").is_some_and(|(status, _)| status == "True")
        };
        self.until("the backup", 4.0, has_succeeded).await;
    }
}

async fn failover(server: Reference) -> Duration {
    let journey = Journey::begin(server).await;
    let stage = &journey.stage;
    stage.node_off(&stage.node_of("orders-0").unwrap());
    journey.until("its report", 1.0, |stage| !stage.events("FailoverTimed").is_empty()).await;
    stage.cluster.nodes().iter().for_each(|node| stage.node_on(node));
    let reported: f64 = stage.parts().iter().map(|(_, seconds)| seconds).sum();
    let pause = journey.end().await;
    // A client notices a lost node only by its own time limit.
    assert!((pause.as_secs_f64() - reported).abs() < 15.0, "{pause:?}, reported {reported} s");
    pause
}

async fn switchover(server: Reference) -> Duration {
    let journey = Journey::begin(server).await;
    journey.opens_sessions().await;
    let spec =
        json!({ "availabilityGroup": "orders", "mode": "Planned", "expiresAfterSeconds": 86_400 });
    journey.stage.with(("quorate.dev/v1alpha1", "Failover"), ("shop", "move"), ("spec", spec));
    journey.until("it is done", 3.0, |stage| stage.answer("move") == Some(true)).await;
    journey.end().await
}

async fn new_replica(server: Reference) -> Duration {
    let journey = Journey::begin(server).await;
    journey.stage.change(|spec| spec["synchronous"]["replicas"] = 4.into());
    journey.until("it follows", 6.0, |stage| stage.group()["status"]["synced"] == "3/3").await;
    journey.end().await
}

async fn rolling_update(server: Reference) -> Duration {
    let journey = Journey::begin(server).await;
    journey.opens_sessions().await;
    journey.stage.change(|spec| spec["resources"]["requests"]["cpu"] = "2".into());
    journey.until("it is done", 6.0, |stage| !stage.events("UpdateCompleted").is_empty()).await;
    journey.end().await
}

async fn drain(server: Reference) -> Duration {
    let journey = Journey::begin(server).await;
    journey.stage.plane.api.remove("drain", "pods", "shop", "orders-0", None);
    journey.stage.routed_elsewhere("orders-0", seconds(15)).await;
    journey.until("it is back", 2.0, |stage| !stage.events("Rejoined").is_empty()).await;
    journey.end().await
}

async fn hibernation(server: Reference) -> Duration {
    let journey = Journey::begin(server).await;
    journey.stage.change(|spec| spec["hibernate"] = true.into());
    journey.until("it sleeps", 1.0, |stage| has(stage, "Ready", "False", "Hibernated")).await;
    journey.stage.change(|spec| spec["hibernate"] = false.into());
    journey.until("it is awake", 2.0, |stage| has(stage, "Ready", "True", "Healthy")).await;
    journey.end().await
}

async fn backup_and_drill(server: Reference) -> Duration {
    let journey = Journey::begin(server).await;
    journey.takes_a_full_backup().await;
    journey.stage.change(|spec| spec["backup"]["drill"] = json!({ "schedule": "*/2 * * * *" }));
    journey.until("the drill", 8.0, |stage| has(stage, "Proven", "True", "DrillSucceeded")).await;
    journey.end().await
}

async fn restore(server: Reference) -> Duration {
    let journey = Journey::begin(server).await;
    journey.takes_a_full_backup().await;
    let Journey { stage, work, writer, bucket: _bucket, .. } = journey;
    work.stop().await;
    writer.stop().await;
    stage.pass(seconds(60)).await;
    recovery::burn(&stage).await;
    let began = stage.plane.clock.elapsed();
    stage.change(|spec| spec["restoreFrom"] = json!({}));
    server.until(&stage, "the restore", 8.0, || stage.is_ready()).await;
    stage.accounts().await;
    stage.plane.clock.elapsed() - began
}

async fn import(server: Reference) -> Duration {
    let setup = server.setup(11_101).spec(|spec| spec["databases"] = json!([{ "name": "orders" }]));
    let (stage, source) = imports::prepare(imports::importing(setup)).await;
    source
        .run(&format!("USE orders; EXEC sp_standin_load @data_bytes = {}", server.data_bytes()))
        .await;
    source.backup("FULL").await;
    source
        .run(&format!("USE orders; EXEC sp_standin_load @log_bytes = {}", server.data_bytes() / 6))
        .await;
    source.backup("LOG").await;
    stage.apply();
    let follows = || stage.message("Imported").contains("waiting for a tail-log backup");
    server.until(&stage, "it follows", 5.0, follows).await;
    source.backup("TAIL").await;
    let began = stage.plane.clock.elapsed();
    imports::arrives(&stage).await;
    stage.plane.clock.elapsed() - began
}

/// Three quarters full, the leader has no room for the log of a day's seeding.
async fn twin(server: Reference) -> Duration {
    let regions = Regions::empty(server.setup(11_102), "Asynchronous");
    let Regions { east, west, .. } = &regions;
    let bucket = open_bucket(east);
    recovery::give_secret(west, Bucket::KEY, bucket.ca_pem());
    regions.start();
    regions.introduce().await;
    regions.follows(west).await;
    let batch = east.connection("batch-orders-east", &east.read_write()).kept().patient();
    let work = server.begin(east, batch).await;
    let began = east.plane.clock.elapsed();
    let twin = east.spec()["twin"].clone();
    east.change(|spec| drop(spec.as_object_mut().unwrap().remove("twin")));
    server.until(east, "it is alone", 0.0, || east.condition("TwinFollows").is_none()).await;
    east.change(|spec| spec["twin"] = twin);
    server.until(east, "the seeding", 0.0, || has(east, "TwinFollows", "False", "Copying")).await;
    let is_given_up = || !east.events("LogHeldBack").is_empty();
    server.until(east, "its end", 48.0, || regions.is_following(west) || is_given_up()).await;
    regions.check(is_given_up() == (server.percent_full == 75), &east.message("TwinFollows"));
    regions.check(!is_given_up() || !east.events("SeedingLacksRoom").is_empty(), "no warning");
    work.stop().await;
    east.plane.clock.elapsed() - began
}

/// A group of one restarts for an update, and then grows to three.
async fn one_replica(server: Reference) -> Duration {
    let journey = Journey::begin_with(server, server.setup(11_103).spec(single::one_replica)).await;
    journey.stage.change(|spec| spec["resources"]["requests"]["cpu"] = "2".into());
    journey.until("the update", 6.0, |stage| !stage.events("UpdateCompleted").is_empty()).await;
    journey.until("its recovery", 4.0, Stage::is_ready).await;
    journey.stage.change(|spec| spec["synchronous"]["replicas"] = 3.into());
    journey.until("they follow", 12.0, |stage| stage.group()["status"]["synced"] == "2/2").await;
    journey.end().await
}

async fn rehearsal_and_upgrade(server: Reference) -> Duration {
    upgrade(Journey::begin(server).await, "DistributedGroup").await
}

async fn upgrade_by_log_backups(server: Reference) -> Duration {
    let journey = Journey::begin_with(server, server.setup(11_104)).await;
    journey.takes_a_full_backup().await;
    upgrade(journey, "LogBackups").await
}

async fn upgrade(journey: Journey, transport: &str) -> Duration {
    let stage = &journey.stage;
    // The stage is in the same region.
    stage.host.faults().set(|it| it.distributed_link_rate = it.link_rate);
    let (_, mut manifests) = stage.printed(printed::of("orders")).await;
    manifests[1]["spec"]["transport"] = transport.into();
    printed::apply(stage, &manifests, SCRIPT);
    let [_, mut upgrade] = manifests;
    let name = upgrade.clone();
    let status = || printed::status(stage, &name);
    journey
        .until("it is ready", 16.0, |_| status()["conditions"].to_string().contains("add Start"))
        .await;
    journey.opens_sessions().await;
    upgrade["spec"]["approved"] = json!(["Start"]);
    stage.plane.api.kubectl_apply(&upgrade).unwrap();
    journey.until("it has ended", 4.0, |_| status()["step"] == "Succeeded").await;
    let took = status()["readOnly"]["seconds"].as_u64().unwrap();
    assert!(Some(took) <= status()["rehearsal"]["predicted"].as_u64(), "{:#}", status());
    printed::writes(stage, 10).await;
    journey.writer.stop().await;
    journey.work.stop().await;
    let reader = printed::client_of(stage, "reader", "orders");
    printed::reads_everything(stage, &reader, "orders-v2").await;
    seconds(took)
}

/// Plays a journey in these conditions. Its pause may be `margin` seconds longer than with 10 MB.
fn play<F: Future<Output = Duration>>(
    journey: impl Fn(Reference) -> F,
    scale: u32,
    margin: Option<u64>,
    conditions: &[(bool, u64)],
) {
    budget(1_000_000);
    let small = margin.map(|_| in_a_world_of_its_own(journey(Reference::SMALL)));
    for (is_night, percent_full) in conditions {
        let server = Reference::new(scale, *is_night, *percent_full);
        let took = in_a_world_of_its_own(journey(server));
        println!("{server:?}: {took:.1?}; with 10 MB: {small:.1?}");
        assert!(small.zip(margin).is_none_or(|(small, margin)| took <= small + seconds(margin)));
    }
}

#[test]
fn a_switchover_at_night_pauses_no_longer_than_with_ten_megabytes() {
    play(switchover, 100, Some(5), &[(true, 75)]);
}

macro_rules! journeys {
    ($($journey:ident: scale $scale:literal, margin $margin:expr;)+) => {
        $(mod $journey {
            #[test]
            #[ignore = "long"]
            fn by_day() {
                super::play(super::$journey, $scale, $margin, &[(false, 50), (false, 75)]);
            }

            #[test]
            #[ignore = "long"]
            fn at_night() {
                super::play(super::$journey, $scale, $margin, &[(true, 50), (true, 75)]);
            }
        })+
    };
}

journeys! {
    failover: scale 30, margin None;
    switchover: scale 30, margin Some(5);
    new_replica: scale 60, margin None;
    rolling_update: scale 30, margin Some(5);
    drain: scale 30, margin None;
    hibernation: scale 30, margin None;
    backup_and_drill: scale 60, margin None;
    restore: scale 60, margin None;
    import: scale 60, margin None;
    twin: scale 200, margin None;
    rehearsal_and_upgrade: scale 100, margin Some(5);
    upgrade_by_log_backups: scale 100, margin Some(10);
    one_replica: scale 100, margin None;
}
