//! Upgrades with the deprecated `spec.geo`, from the example of the release that offered it.

use super::{correct, failure, told};
use crate::stage::{
    Setup, Stage, budget,
    clients::{Connection, Writer, direct_in},
    condition_of, in_a_world_of_its_own, is_long, seconds,
    upgrade::SLOTS,
};
use serde_json::{Value, json};
use std::{sync::Arc, time::Duration};

const EXAMPLE: &str =
    include_str!("../../../crds/released/c68f967/examples/staged-upgrade-two-regions.yaml");
pub const WEST: &str = "shop-west";
/// The copies of production and of the stage.
pub const OLD_COPY: &str = "orders-dr";
pub const NEW_COPY: &str = "orders-v2-dr";

/// Applies one object of the example, with a changed spec.
pub fn apply(stage: &Stage, name: &str, change: impl FnOnce(&mut Value)) {
    let mut objects =
        EXAMPLE.split("\n---\n").map(|text| serde_saphyr::from_str::<Value>(text).unwrap());
    let mut object = objects.find(|object| object["metadata"]["name"] == name).unwrap();
    if let Some(spec) = object.get_mut("spec") {
        change(spec);
    }
    stage.plane.api.kubectl_apply(&object).unwrap();
}

pub fn approve(spec: &mut Value) {
    spec["approved"] = json!(["Switch", "Retire"]);
}

fn automatic(spec: &mut Value) {
    spec["approvals"] = json!({});
}

/// Production, four applications, everything of the example but the upgrade, and a user who writes.
pub async fn set_up(stage: &Stage) -> Writer {
    stage.plane.api.make(
        "person",
        json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": WEST } }),
    );
    SLOTS.iter().for_each(|(_, service)| stage.application(service, 1));
    ["shop-dr", "shop-v2-dr"].iter().for_each(|service| stage.application_in(WEST, service, 1));
    stage.apply();
    ["orders-v2", OLD_COPY, NEW_COPY, "shop-v2-sql"]
        .iter()
        .for_each(|name| apply(stage, name, |_| {}));
    let are_ready = |stage: &Stage| {
        stage.plane.api.all("availabilitygroups", "").iter().all(|it| holds(it, "Ready"))
    };
    stage.until("all groups are ready", seconds(120), are_ready).await;
    let user = stage.user(1, Duration::from_millis(500));
    stage.until("the first rows", seconds(10), |stage| stage.ledger.acknowledged() > 2).await;
    user
}

async fn staged(seed: u64) -> (Stage, Writer) {
    let stage = Stage::new(Setup::new(seed));
    let user = set_up(&stage).await;
    (stage, user)
}

fn holds(object: &Value, condition: &str) -> bool {
    condition_of(object, condition).is_some_and(|(status, _)| status == "True")
}

pub fn copy(stage: &Stage, name: &str) -> Arc<Value> {
    stage.plane.api.find("availabilitygroups", WEST, name).unwrap()
}

fn primary(stage: &Stage, name: &str) -> String {
    copy(stage, name)["status"]["primary"].as_str().unwrap().into()
}

fn pods(copy: &str) -> [String; 2] {
    [0, 1].map(|ordinal| format!("{copy}-{ordinal}"))
}

fn east() -> impl Iterator<Item = String> {
    SLOTS.iter().flat_map(|(group, _)| (0..3).map(move |ordinal| format!("{group}-{ordinal}")))
}

fn part_regions(stage: &Stage) {
    east().for_each(|pod| {
        [OLD_COPY, NEW_COPY].into_iter().flat_map(pods).for_each(|other| stage.cut(&pod, &other))
    });
}

fn person(stage: &Stage, pod: &str) -> Connection {
    stage.connection("person", &direct_in(WEST, pod))
}

async fn has_table(stage: &Stage, copy: &str, table: &str) -> bool {
    match person(stage, &primary(stage, copy))
        .run(&format!("SELECT COUNT(*) FROM dbo.{table}"))
        .await
    {
        Ok(_) => true,
        Err(error) if error.number() == Some(208) => false,
        Err(error) => stage.fail(&format!("{copy}: {error}")),
    }
}

fn standby(stage: &Stage) -> Value {
    stage.plane.api.find("services", "shop", "shop").unwrap()["metadata"]["annotations"]["quorate.dev/standby"].clone()
}

async fn says(stage: &Stage, text: &str) {
    stage.until(text, seconds(60), |stage| told(stage).contains(text)).await;
}

pub async fn ends_in(stage: &Stage, step: &str) {
    let end = stage.is_over_within(seconds(90)).await;
    stage.check(end == step, &format!("{end}: {}", told(stage)));
}

/// The upgrade succeeds. The new version and its copy have every row, and production's copy stays
/// production's.
pub async fn succeeds(stage: &Stage, user: Writer) {
    ends_in(stage, "Succeeded").await;
    stage.ends_on_one_side(user).await;
    stage
        .until("DrProtected", seconds(60), |stage| holds(&stage.rolling_upgrade(), "DrProtected"))
        .await;
    stage.accounts_of(&pods(NEW_COPY)).await;
    assert_eq!(standby(stage), "shop-west/shop-v2-dr");
    assert!(has_table(stage, NEW_COPY, "invoice").await);
    assert!(!has_table(stage, OLD_COPY, "invoice").await);
    assert_eq!(
        [OLD_COPY, NEW_COPY].map(|name| copy(stage, name)["status"]["upgrade"].is_null()),
        [true; 2]
    );
}

/// Deletes the upgrade. The copy still gets every row, also after a failover of the group that it
/// follows.
pub async fn follows_without_upgrade(stage: &Stage, source: &str, name: &str) {
    assert!(stage.plane.api.remove("person", "rollingupgrades", "shop", "shop-v2", None));
    let user = stage.user(2, Duration::from_millis(500));
    stage.pass(seconds(10)).await;
    let former = stage.primary_of(source);
    stage.freeze(&former);
    let has_another =
        |stage: &Stage| !["", former.as_str()].contains(&stage.primary_of(source).as_str());
    stage.until("another primary", seconds(90), has_another).await;
    stage.thaw(&former);
    let before = stage.ledger.acknowledged();
    stage.until("users write", seconds(60), |stage| stage.ledger.acknowledged() > before + 3).await;
    user.stop().await;
    stage.pass(seconds(30)).await;
    stage.accounts_of(&pods(name)).await;
    stage.check(holds(&copy(stage, name), "Ready"), &copy(stage, name)["status"].to_string());
}

pub fn break_script(stage: &Stage) {
    stage.with(
        ("v1", "ConfigMap"),
        ("shop", "shop-v2-sql"),
        ("data", json!({ "01-invoice.sql": "SELECT 1 / 0;\n" })),
    );
}

pub async fn succeeds_when_corrected(stage: &Stage, user: Writer) {
    correct(stage);
    assert!(stage.comes_to_again("Switching").await);
    apply(stage, "shop-v2", approve);
    succeeds(stage, user).await;
}

/// Promotes a copy by hand, as docs/reference/geo.md describes it, and writes there.
async fn promote(stage: &Stage, name: &str) {
    let uid = stage.rolling_upgrade()["metadata"]["uid"].as_str().unwrap().to_owned();
    let link = if name == OLD_COPY { "dr" } else { "chain" };
    let leader = primary(stage, name);
    let force = format!(
        "EXEC sp_set_session_context @key = N'external_cluster', @value = N'yes';
         ALTER AVAILABILITY GROUP [quorate-{uid}-{link}] FORCE_FAILOVER_ALLOW_DATA_LOSS"
    );
    person(stage, &leader).in_master().run(&force).await.unwrap();
    stage.pass(seconds(10)).await;
    for pod in pods(name).iter().filter(|pod| **pod != leader) {
        person(stage, pod)
            .in_master()
            .run("ALTER DATABASE [orders] SET HADR RESUME")
            .await
            .unwrap();
    }
    stage.pass(seconds(5)).await;
    person(stage, &leader).run("CREATE TABLE dbo.moved (id int)").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_released_example_succeeds_and_its_copy_outlives_the_upgrade() {
    let (stage, user) = staged(501).await;
    let dba = stage.connection("person", "orders-rw.shop.svc").in_master();
    dba.run(
        "CREATE LOGIN boss WITH PASSWORD = N'Old-word-1'; ALTER SERVER ROLE sysadmin ADD MEMBER \
         boss",
    )
    .await
    .unwrap();
    apply(&stage, "shop-v2", |spec| spec["approvals"]["start"] = "Manual".into());
    says(&stage, "add Start to spec.approved").await;
    dba.run("ALTER LOGIN boss WITH PASSWORD = N'New-word-2'").await.unwrap();
    apply(&stage, "shop-v2", |spec| spec["approved"] = json!(["Start"]));
    says(&stage, "add Switch to spec.approved").await;
    assert_eq!(
        condition_of(&stage.rolling_upgrade(), "DrProtected"),
        Some(("True".into(), "Follows".into()))
    );
    assert_eq!(standby(&stage), "shop-west/shop-dr");
    stage.accounts_of(&pods(OLD_COPY)).await;
    // The copies have the present password, and administrators of their own.
    for pod in [OLD_COPY, NEW_COPY].into_iter().flat_map(pods) {
        let boss =
            stage.connection_as("person", &direct_in(WEST, &pod), "boss", "New-word-2").in_master();
        assert_eq!(
            boss.run("SELECT IS_SRVROLEMEMBER('sysadmin')").await.unwrap()[0][0].get(0),
            Some(0),
            "{pod}"
        );
    }
    // Every release can read these slots.
    let slots =
        [OLD_COPY, NEW_COPY].map(|name| copy(&stage, name)["status"]["upgrade"]["slot"].clone());
    assert_eq!(slots, ["Production", "Stage"]);
    apply(&stage, "shop-v2", approve);
    succeeds(&stage, user).await;
    let endpoints = json!([
        { "name": "shop-v1", "traffic": "Offline", "ready": "1/1" },
        { "name": "shop-v2", "traffic": "Online", "ready": "1/1" },
        { "name": "shop-west/shop-dr", "traffic": "Offline", "ready": "1/1" },
        { "name": "shop-west/shop-v2-dr", "traffic": "Standby", "ready": "1/1" },
    ]);
    assert_eq!(stage.rolling_upgrade()["status"]["endpoints"], endpoints);
    let events = stage.plane.api.all("events", "");
    let warnings =
        events.iter().filter(|event| event["reason"] == "Deprecated" && event["type"] == "Warning");
    assert_eq!(warnings.filter(|event| event["note"].to_string().contains("spec.twin")).count(), 3);
    follows_without_upgrade(&stage, "orders-v2", NEW_COPY).await;
}

#[tokio::test(start_paused = true)]
async fn a_corrected_script_starts_over_in_both_regions_and_can_be_rehearsed() {
    budget(100_000);
    let (stage, user) = staged(502).await;
    break_script(&stage);
    apply(&stage, "shop-v2", |_| {});
    ends_in(&stage, "RolledBack").await;
    assert_eq!(standby(&stage), "shop-west/shop-dr");
    apply(&stage, "shop-v2", |spec| spec["rehearsal"] = "First".into());
    succeeds_when_corrected(&stage, user).await;
    assert_eq!(stage.rolling_upgrade()["status"]["rehearsal"]["verified"], true);
}

#[tokio::test(start_paused = true)]
async fn another_attempt_drops_nothing_while_the_copy_is_silent_or_promoted() {
    let (stage, user) = staged(503).await;
    break_script(&stage);
    apply(&stage, "shop-v2", |_| {});
    ends_in(&stage, "RolledBack").await;
    user.stop().await;
    promote(&stage, NEW_COPY).await;
    pods(NEW_COPY).iter().for_each(|pod| stage.cut(pod, "operator"));
    stage.pass(seconds(10)).await;
    correct(&stage);
    says(&stage, "spec.geo.stage.availabilityGroup").await;
    stage.heal_all();
    says(&stage, "[CopyLeads]").await;
    stage.pass(seconds(20)).await;
    assert!(has_table(&stage, NEW_COPY, "moved").await);
    assert!(!stage.rows_of("orders-v2-1").await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_group_with_a_twin_gets_no_copy() {
    let (stage, user) = staged(510).await;
    user.stop().await;
    stage.change(|spec| {
        spec["twin"] = json!({ "card": "orders-west-card", "firstLeader": "orders" })
    });
    stage.pass(seconds(1)).await;
    apply(&stage, "shop-v2", |_| {});
    says(&stage, "[GeoWithTwin] spec.geo.production: orders has a twin").await;
    assert!(copy(&stage, OLD_COPY)["status"]["upgrade"].is_null());
}

#[tokio::test(start_paused = true)]
async fn a_group_of_another_namespace_takes_part_only_while_it_admits_the_upgrade() {
    let (stage, user) = staged(504).await;
    let admit =
        |namespace: &str| apply(&stage, OLD_COPY, |spec| spec["upgradesFrom"] = json!([namespace]));
    let takes_part = |stage: &Stage| !copy(stage, OLD_COPY)["status"]["upgrade"].is_null();
    admit("other");
    stage.pass(seconds(1)).await;
    apply(&stage, "shop-v2", |spec| spec["approvals"] = json!({ "start": "Manual" }));
    says(&stage, "[NotAdmitted] spec.geo.production").await;
    assert!(!takes_part(&stage));
    assert!(
        stage.rolling_upgrade()["status"]["endpoints"][2]["ready"].is_null(),
        "its Service was read"
    );
    admit("shop");
    says(&stage, "add Start to spec.approved").await;
    assert!(takes_part(&stage));
    admit("other");
    stage.until("it is released", seconds(20), |stage| !takes_part(stage)).await;
    apply(&stage, "shop-v2", |spec| spec["approved"] = json!(["Start", "Switch", "Retire"]));
    stage.pass(seconds(10)).await;
    says(&stage, "spec.upgradesFrom").await;
    assert_eq!(stage.step(), "ReadyForUpgrade");
    admit("shop");
    assert!(stage.comes_to("ReadOnly").await);
    user.stop().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "long"]
async fn a_link_that_a_dba_made_is_used_as_it_is() {
    let (stage, user) = staged(505).await;
    link_by_hand(&stage).await;
    apply(&stage, "shop-v2", automatic);
    succeeds(&stage, user).await;
    has_only_the_link_by_hand(&stage).await;
}

pub async fn has_only_the_link_by_hand(stage: &Stage) {
    let links = "SELECT name FROM sys.availability_groups WHERE is_distributed = 1";
    let answer = person(stage, &primary(stage, OLD_COPY)).in_master().run(links).await.unwrap();
    let names: Vec<_> = answer[0].iter().map(|row| row.get::<&str, _>(0).unwrap()).collect();
    assert_eq!(names, ["by_hand"]);
}

/// Exchanges the certificates of production and its copy, and links the two.
pub async fn link_by_hand(stage: &Stage) {
    let at = |pod: &str| {
        let namespace = if pod.starts_with(OLD_COPY) { WEST } else { "shop" };
        stage.connection("person", &direct_in(namespace, pod)).in_master()
    };
    let trust = async |pod: &str, other: &str| {
        let query = "SELECT e.name, CERTENCODED(e.certificate_id) FROM \
                     sys.database_mirroring_endpoints AS e";
        let answer = at(other).run(query).await.unwrap();
        let endpoint: &str = answer[0][0].get(0).unwrap();
        let bytes: String = answer[0][0]
            .get::<&[u8], _>(1)
            .unwrap()
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect();
        let batch = format!(
            "CREATE LOGIN [{other}] WITH PASSWORD = N'Dba-word-1'; CREATE USER [{other}] FOR LOGIN [{other}];
             CREATE CERTIFICATE [{other}] AUTHORIZATION [{other}] FROM BINARY = 0x{bytes};
             GRANT CONNECT ON ENDPOINT::[{endpoint}] TO [{other}];"
        );
        at(pod).run(&batch).await.unwrap();
    };
    for pod in stage.replicas() {
        for other in pods(OLD_COPY) {
            trust(&pod, &other).await;
            trust(&other, &pod).await;
        }
    }
    let members = [("orders", "shop"), (OLD_COPY, WEST)].map(|(group, namespace)| {
        format!(
            "N'{group}' WITH (LISTENER_URL = N'tcp://{group}-primary.{namespace}.svc:5022', \
             AVAILABILITY_MODE = ASYNCHRONOUS_COMMIT, FAILOVER_MODE = MANUAL, SEEDING_MODE = \
             AUTOMATIC)"
        )
    });
    let on = format!("AVAILABILITY GROUP ON {}", members.join(", "));
    at(&stage.primary())
        .run(&format!("CREATE AVAILABILITY GROUP by_hand WITH (DISTRIBUTED) {on}"))
        .await
        .unwrap();
    at(&primary(stage, OLD_COPY))
        .run(&format!("ALTER AVAILABILITY GROUP by_hand JOIN {on}"))
        .await
        .unwrap();
    assert!(!stage.rows_of(&pods(OLD_COPY)[1]).await.is_empty());
}

/// The regions do not reach each other from a step on, and the upgrade gets as far as `reached`.
async fn parted(step: &str, required: bool, reached: &str, seed: u64) {
    let (stage, user) = staged(seed).await;
    apply(&stage, "shop-v2", |spec| {
        automatic(spec);
        spec["geo"]["requireDrBeforeSwitch"] = required.into();
    });
    assert!(stage.comes_to(step).await);
    part_regions(&stage);
    stage.pass(seconds(30)).await;
    stage.check(stage.step() == reached, &format!("{step}: {}", told(&stage)));
    assert_eq!(
        condition_of(&stage.rolling_upgrade(), "DrProtected"),
        Some(("False".into(), "Behind".into()))
    );
    stage.heal_all();
    succeeds(&stage, user).await;
}

#[test]
fn users_are_switched_without_the_copies_only_if_the_spec_allows_it() {
    budget(100_000);
    let cases = [
        ("RunningScript", true, "Verifying"),
        ("ReadOnly", false, "Succeeded"),
        ("ReadOnly", true, "Synchronizing"),
        ("Seeding", true, "Seeding"),
    ];
    for (seed, (step, required, reached)) in
        (540..).zip(cases).take(if is_long() { cases.len() } else { 1 })
    {
        in_a_world_of_its_own(parted(step, required, reached, seed));
    }
}

async fn lost_in(step: &str, name: &str, seed: u64) {
    let (stage, user) = staged(seed).await;
    let is_fenced = step != "ReadyForUpgrade";
    apply(&stage, "shop-v2", |spec| {
        spec["readOnly"]["maximumSeconds"] = 40.into();
        spec["approvals"]["start"] = if is_fenced { "Automatic" } else { "Manual" }.into();
    });
    assert!(stage.comes_to(step).await);
    east().for_each(|pod| stage.isolate(&pod));
    part_regions(&stage);
    user.stop().await;
    promote(&stage, name).await;
    ends_in(&stage, "RolledBack").await;
    assert_eq!(failure(&stage), "RegionLost");
    assert_eq!(told(&stage).contains("nothing is lost"), is_fenced, "{}", told(&stage));
    assert_eq!(has_table(&stage, name, "invoice").await, name == NEW_COPY);
    // The region comes back, and the time passes after which a fence would open by itself.
    stage.heal_all();
    stage.pass(seconds(80)).await;
    if is_fenced {
        stage.accounts_of(&pods(name)).await;
    }
    assert!(has_table(&stage, name, "moved").await);
    let late =
        stage.connection("late", "orders-rw.shop.svc").run("CREATE TABLE dbo.late (id int)").await;
    stage.check(late.is_err() == is_fenced, &format!("{step}: production says {late:?}"));
}

#[test]
fn a_region_that_is_lost_after_the_barrier_loses_nothing_and_stays_read_only() {
    let cases = [
        ("RunningScript", OLD_COPY),
        ("Switching", NEW_COPY),
        ("Terminating", OLD_COPY),
        ("ReadyForUpgrade", OLD_COPY),
    ];
    for (seed, (step, name)) in (510..).zip(cases).take(if is_long() { cases.len() } else { 1 }) {
        in_a_world_of_its_own(lost_in(step, name, seed));
    }
}

#[test]
#[ignore = "long"]
fn a_copy_whose_primary_is_killed_is_waited_for() {
    let cases = [
        ("Terminating", NEW_COPY),
        ("Seeding", NEW_COPY),
        ("Synchronizing", OLD_COPY),
        ("RunningScript", NEW_COPY),
    ];
    for (seed, (step, name)) in (520..).zip(cases) {
        in_a_world_of_its_own(async {
            let (stage, user) = staged(seed).await;
            apply(&stage, "shop-v2", automatic);
            assert!(stage.comes_to(step).await);
            assert!(stage.cluster.kill_container(WEST, &primary(&stage, name)));
            succeeds(&stage, user).await;
        });
    }
}
