//! What everyday work costs: time on the simulated clock, and requests. Neither depends on the
//! machine, so stories hold them as budgets. `cargo lab bench --only journeys` prints the table.

mod load;
mod meter;

use crate::{
    recovery::{self, open_bucket},
    stage::{Setup, Stage, budget, condition_of, seconds, upgrade::SCRIPT},
    upgrades::printed,
};
use meter::Meter;
use serde_json::{Value, json};
use tokio::time::timeout;

/// The number of databases, of logins and of jobs.
fn size() -> usize {
    std::env::var("QUORATE_SIZE").map_or(2, |size| size.parse().unwrap())
}

/// Budgets are for the usual size. The benchmark only measures.
fn holds(stage: &Stage, is_within: bool, what: &str) {
    stage.check(is_within || std::env::var_os("QUORATE_SIZE").is_some(), what);
}

fn logins(count: usize) -> Value {
    let login = |number| {
        let databases = json!([{ "name": "orders", "roles": ["db_datareader"] }]);
        let secret = format!("app{number}-db");
        json!({ "name": format!("app{number}"), "connectionSecret": secret, "databases": databases })
    };
    (0..count).map(login).collect()
}

fn databases(count: usize) -> Value {
    let others = (1..count).map(|number| format!("shop{number}"));
    ["orders".into()].into_iter().chain(others).map(|name| json!({ "name": name })).collect()
}

fn is_current(stage: &Stage) -> bool {
    let group = stage.group();
    stage.is_ready() && group["status"]["observedGeneration"] == group["metadata"]["generation"]
}

async fn settles(stage: &Stage, is_over: impl Fn(&Stage) -> bool) {
    stage.until("the end of the journey", seconds(1_800), is_over).await;
}

async fn changes(stage: &Stage, change: impl FnOnce(&mut Value)) {
    stage.change(change);
    settles(stage, is_current).await;
}

fn pods(stage: &Stage) -> Vec<std::sync::Arc<Value>> {
    let mut pods = stage.plane.api.all("pods", "shop");
    pods.retain(|pod| pod["metadata"]["labels"]["quorate.dev/mode"].is_string());
    pods
}

async fn backs_up(stage: &Stage, name: &str, kind: &str) {
    let spec = json!({ "availabilityGroup": "orders", "type": kind });
    stage.with(("quorate.dev/v1alpha1", "Backup"), ("shop", name), ("spec", spec));
    settles(stage, |stage| {
        let backup = stage.plane.api.find("backups", "shop", name).unwrap_or_default();
        condition_of(&backup, "Succeeded").is_some_and(|(status, _)| status == "True")
    })
    .await;
}

/// Creates jobs on the primary, and waits until a secondary has them.
async fn add_jobs(stage: &Stage, count: usize) {
    let add = |number| format!("EXEC msdb.dbo.sp_add_job @job_name = N'nightly{number}';");
    stage.as_administrator("orders-0", &(0..count).map(add).collect::<String>()).await.unwrap();
    let jobs = || stage.as_administrator("orders-2", "SELECT name FROM msdb.dbo.sysjobs;");
    let copied = async {
        while jobs().await.unwrap().len() < count {
            stage.pass(seconds(1) / 2).await;
        }
    };
    stage.check(timeout(seconds(600), copied).await.is_ok(), "the jobs are copied");
}

/// One stays free for the journeys that add a login and a database.
#[tokio::test(start_paused = true)]
async fn everyday_work_stays_within_its_budgets() {
    let size = size();
    budget(50_000 * size as u64);
    let stage = Stage::empty(recovery::setup(12_601).spec(|spec| {
        spec["backup"].as_object_mut().unwrap().remove("logIntervalSeconds");
        spec["configuration"]["sqlagent.enabled"] = true.into();
        (spec["databases"], spec["logins"]) = (databases(size - 1), logins(size - 1));
    }));
    let (stage, bucket) = (&stage, open_bucket(&stage));
    stage.start("operator");
    let meter = Meter::new(stage, Some(&bucket));
    let rests = || stage.pass(seconds(40));
    meter.measure("Apply to Ready", changes(stage, |_| ())).await;
    recovery::says(stage, "Recoverable", "Continuous", 900).await;
    rests().await;
    meter.measure("An idle minute", stage.pass(seconds(60))).await;
    meter.measure("Add a login", changes(stage, |spec| spec["logins"] = logins(size))).await;
    let added = changes(stage, |spec| spec["databases"] = databases(size));
    meter.measure("Add a database", added).await;
    rests().await;
    meter.measure("Add the jobs", add_jobs(stage, size)).await;
    rests().await;
    let full = meter.measure("Full backup", backs_up(stage, "full", "Full")).await;
    let log = meter.measure("Log backup", backs_up(stage, "log", "Log")).await;
    let switchover = async {
        stage.ask("planned", "orders-1");
        settles(stage, |it| it.answer("planned") == Some(true) && it.is_ready()).await;
    };
    meter.measure("Switchover", switchover).await;
    rests().await;
    let scale = async |replicas: usize| {
        changes(stage, |spec| spec["synchronous"]["replicas"] = replicas.into()).await;
        settles(stage, |it| it.is_ready() && pods(it).len() == replicas).await;
    };
    meter.measure("Scale from 3 to 4", scale(4)).await;
    rests().await;
    let smaller = meter.measure("Scale from 4 to 3", scale(3)).await;
    rests().await;
    let image = "mcr.microsoft.com/mssql/server:2022-CU17-ubuntu-22.04";
    let update = async {
        stage.change(|spec| spec["image"] = image.into());
        let is_new = |pod: &std::sync::Arc<Value>| pod["spec"]["containers"][0]["image"] == image;
        settles(stage, |it| is_current(it) && pods(it).iter().filter(|it| is_new(it)).count() == 3)
            .await;
    };
    meter.measure("Image update", update).await;
    rests().await;
    let hibernate = async {
        stage.change(|spec| spec["hibernate"] = true.into());
        settles(stage, |it| pods(it).is_empty()).await;
    };
    let hibernated = meter.measure("Hibernate", hibernate).await;
    meter.measure("Wake", changes(stage, |spec| spec["hibernate"] = false.into())).await;
    let delete = async {
        stage.plane.api.remove("user", "availabilitygroups", "shop", "orders", None);
        settles(stage, |it| pods(it).is_empty()).await;
    };
    meter.measure("Delete", delete).await;
    for cost in [full, log] {
        holds(stage, cost.waiting < seconds(1), &format!("a backup waited {:?}", cost.waiting));
    }
    for (cost, most) in [(smaller, 15), (hibernated, 40)] {
        holds(stage, cost.time < seconds(most), &format!("pods took {:?} to stop", cost.time));
    }
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_stays_within_its_budgets() {
    let size = size();
    budget(30_000 * size as u64);
    let setup = Setup::new(12_602).spec(|spec| spec["databases"] = databases(size - 1));
    let stage = &printed::with_login(setup);
    printed::start(stage).await;
    stage.pass(seconds(40)).await;
    let meter = Meter::new(stage, None);
    let (_, mut manifests) = stage.printed(printed::of("orders")).await;
    manifests[1]["spec"].as_object_mut().unwrap().remove("approvals");
    let upgrade = async {
        printed::apply(stage, &manifests, SCRIPT);
        printed::comes_to(stage, &manifests[1], "Succeeded").await;
    };
    let cost = meter.measure("Upgrade with its rehearsal", upgrade).await;
    holds(stage, cost.all_requests() <= 750, &format!("{:?}", cost.requests));
    holds(stage, cost.time < seconds(25), &format!("it took {:?}", cost.time));
}
