//! A later version has stored something. None exists yet, so these stories write its marks
//! themselves.

use super::{LAST, OFTEN, fails_over, formats, recording::Recording, run_on, takes_writes};
use crate::{
    recovery,
    stage::{Setup, Stage, condition_of, seconds, upgrade::SCRIPT},
    twins::regions::{Regions, operator},
};
use quorate::model::format::Format;
use serde_json::json;

const OWN: i32 = Format::CURRENT.number;
const TOO_NEW: Format = Format { number: 99, needs: 98 };
const REMEDY: &str = "install a version of Quorate with format 98 or later";

async fn mark(stage: &Stage, pod: &str, Format { number, needs }: Format) {
    run_on(
        stage,
        pod,
        &format!("UPDATE dbo.quorate_format SET number = {number}, needs = {needs};"),
    )
    .await;
}

async fn names_the_version(stage: &Stage) {
    let says = |stage: &Stage| {
        stage.condition("Stalled") == Some(("True".into(), "NewerFormat".into()))
            && stage.message("Ready").contains(REMEDY)
            && stage.events("NewerFormat").concat().contains(REMEDY)
    };
    stage.until("a condition and an event name the version", seconds(60), says).await;
    stage.check(stage.condition("FailoverBlocked").is_none(), "it invites a forced failover");
}

/// The operator's statements and writes so far that have this in their names.
fn effects(stage: &Stage, of: &str) -> usize {
    // The administrator also reads the logins, and their snapshot.
    let reads = ["SET LOCK_TIMEOUT", "quorate_objects') IS NOT NULL"];
    let changes = |label: &&String| !reads.iter().any(|read| label.contains(read));
    let labels = stage.link("operator").effects.labels();
    labels.iter().filter(|label| label.contains(of)).filter(changes).count()
}

#[tokio::test(start_paused = true)]
async fn a_format_that_has_only_grown_is_worked_with_and_stays() {
    let stage = Stage::ready(Setup::new(2_050)).await;
    for pod in stage.pods() {
        run_on(
            &stage,
            &pod,
            "ALTER TABLE dbo.quorate ADD later int NULL; ALTER LOGIN quorate_act DISABLE;",
        )
        .await;
        mark(&stage, &pod, Format { number: OWN + 1, needs: OWN }).await;
    }
    stage.until("a warning", seconds(60), |stage| !stage.events("NewerFormat").is_empty()).await;
    let writer = stage.client(1, OFTEN);
    takes_writes(&stage).await;
    fails_over(&stage).await;
    stage.ends_well(seconds(180), vec![writer]).await;
    stage.check(formats(&stage) == [OWN + 1; 3], "the repair of a login has lowered the format");
}

#[tokio::test(start_paused = true)]
async fn instances_that_are_too_new_get_no_statement() {
    let stage = Stage::ready(Setup::new(2_051)).await;
    let writer = stage.client(1, seconds(1));
    mark(&stage, "orders-2", TOO_NEW).await;
    names_the_version(&stage).await;
    let before = effects(&stage, "orders-2: ");
    stage.ask("move", "orders-1");
    stage.routed_elsewhere("orders-0", seconds(60)).await;
    takes_writes(&stage).await;
    stage.check(effects(&stage, "orders-2: ") == before, "the secondary was touched");

    mark(&stage, "orders-1", TOO_NEW).await;
    let is_unknown = |stage: &Stage| {
        stage.condition("Available") == Some(("Unknown".into(), "NewerFormat".into()))
    };
    stage.until("it does not judge the primary", seconds(60), is_unknown).await;
    names_the_version(&stage).await;
    let before = effects(&stage, ": ");
    stage.pass(seconds(30)).await;
    takes_writes(&stage).await;
    stage.check(effects(&stage, ": ") == before, "an instance was touched");

    mark(&stage, "orders-1", Format::CURRENT).await;
    mark(&stage, "orders-2", Format::CURRENT).await;
    stage.ends_well(seconds(240), vec![writer]).await;
}

#[tokio::test(start_paused = true)]
async fn an_instance_that_is_too_new_and_has_other_logins_refuses_to_be_set_up() {
    let stage = Stage::ready(Setup::new(2_052)).await;
    mark(&stage, "orders-2", TOO_NEW).await;
    run_on(&stage, "orders-2", "ALTER LOGIN quorate_look DISABLE;").await;
    stage.replace_operator().await;
    let says = |stage: &Stage| stage.events("StepFails").concat().contains(REMEDY);
    stage.until("an event names the version", seconds(90), says).await;
    let disabled =
        "SELECT 1 FROM sys.server_principals WHERE name = N'quorate_look' AND is_disabled = 1;";
    stage.check(run_on(&stage, "orders-2", disabled).await[0].len() == 1, "its login was changed");
}

#[tokio::test(start_paused = true)]
async fn statuses_that_are_too_new_keep_everything_but_their_conditions() {
    let (stage, user) = Stage::staged(Setup::new(2_053), SCRIPT).await;
    user.stop().await;
    stage.upgrade(|spec| spec["approvals"] = json!({ "start": "Manual" }));
    assert!(stage.comes_to("ReadyForUpgrade").await);
    stage.stop("operator").await;
    let api = &stage.plane.api;
    api.change("later", "availabilitygroups", "shop", "orders", |it| {
        it["status"]["format"] = json!(TOO_NEW)
    });
    api.change("later", "rollingupgrades", "shop", "shop-v2", |it| {
        it["status"]["record"]["format"] = json!(TOO_NEW);
        it["status"]["record"]["step"] = "Unheard".into();
    });
    let rest = || {
        [stage.group(), stage.rolling_upgrade()].map(|object| {
            let mut status = object["status"].as_object().unwrap().clone();
            status.retain(|field, _| field != "conditions" && field != "failover");
            status
        })
    };
    let before = rest();
    stage.change(|spec| spec["synchronous"]["replicas"] = 4.into());
    stage.start("operator");
    names_the_version(&stage).await;
    stage.pass(seconds(30)).await;
    assert_eq!(
        condition_of(&stage.rolling_upgrade(), "Stalled"),
        Some(("True".into(), "NewerFormat".into()))
    );
    assert_eq!(rest(), before);
    stage.check(
        effects(&stage, "statefulsets") == 0 && stage.events("NewerFormat").len() == 2,
        "it has gone on",
    );
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_waits_while_one_of_its_groups_is_too_new() {
    let (stage, user) = Stage::staged(Setup::new(2_056), SCRIPT).await;
    user.stop().await;
    stage.upgrade(|spec| spec["approvals"] = json!({ "start": "Manual" }));
    assert!(stage.comes_to("ReadyForUpgrade").await);
    // The status of a paused group does not name the secondary.
    stage.change(|spec| spec["paused"] = true.into());
    mark(&stage, "orders-1", TOO_NEW).await;
    let says = |stage: &Stage| {
        condition_of(&stage.rolling_upgrade(), "Stalled")
            == Some(("True".into(), "NewerFormat".into()))
    };
    stage.until("the upgrade says so", seconds(60), says).await;
    let effects = || ["orders-0: ", "orders-1: "].map(|instance| effects(&stage, instance));
    let before = effects();
    stage.plane.api.change("user", "rollingupgrades", "shop", "shop-v2", |it| {
        it["spec"]["abort"] = true.into()
    });
    stage.pass(seconds(30)).await;
    stage.check(says(&stage) && effects() == before, "it has gone on");
    mark(&stage, "orders-1", Format::CURRENT).await;
    stage.change(|spec| spec["paused"] = false.into());
    assert!(stage.comes_to("RolledBack").await);
}

#[tokio::test(start_paused = true)]
async fn backups_that_are_too_new_are_not_taken_for_missing() {
    let recording = Recording::read(LAST, "bucket");
    let stage = recording.restore(Setup::new(2_054), seconds(60)).await;
    let bucket = recovery::open_bucket(&stage);
    recording.fill(&bucket);
    bucket.put(&format!("{}/format-99-needs-98", bucket.keys()[0].rsplit_once('/').unwrap().0), "");
    let before = bucket.keys();
    stage.start("operator");
    stage.change(|spec| spec["restoreFrom"] = json!({ "orCreate": true }));
    stage
        .until("it names the version", seconds(180), |stage| {
            stage.message("Ready").contains(REMEDY)
        })
        .await;
    stage.check(!stage.is_ready() && bucket.keys() == before, "it has gone on");
}

#[tokio::test(start_paused = true)]
async fn a_twin_that_is_too_new_is_named() {
    let regions = Regions::linked(Setup::new(2_055), "Asynchronous").await;
    let Regions { east, west, .. } = &regions;
    west.stop(&operator(west)).await;
    let tell = format!(
        "UPDATE dbo.quorate_twin SET told = REPLACE(told, N'{}', N'{}');",
        json!(Format::CURRENT),
        json!(TOO_NEW)
    );
    run_on(west, &west.primary(), &tell).await;
    regions
        .until("it names the version", 120, || east.message("TwinFollows").contains(REMEDY))
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_twin_of_the_last_or_the_next_release_is_followed() {
    let regions = Regions::linked(Setup::new(2_057), "Asynchronous").await;
    let (Regions { east, west, .. }, writers) = (&regions, regions.writers());
    let mut told = Format::CURRENT;
    west.stop(&operator(west)).await;
    for format in [Format { number: LAST as i32, needs: 2 }, Format { number: OWN + 1, needs: OWN }]
    {
        let (old, new) = (json!(told), json!(format));
        let tell = format!("UPDATE dbo.quorate_twin SET told = REPLACE(told, N'{old}', N'{new}');");
        run_on(west, &west.primary(), &tell).await;
        told = format;
        east.pass(seconds(10)).await;
        let follows = east.condition("TwinFollows").is_some_and(|(status, _)| status == "True");
        regions.check(follows, &east.message("TwinFollows"));
    }
    west.start(&operator(west));
    regions.nothing_is_lost(writers).await;
}
