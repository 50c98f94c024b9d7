//! Updates that wait for a person, for a window, or for other work.

use super::{LIMIT, NEWER, OFTEN, has_all, image, reason, uids};
use crate::stage::{Setup, Stage, budget, seconds};
use serde_json::json;

#[tokio::test(start_paused = true)]
async fn the_first_primary_of_another_major_version_is_made_by_a_person() {
    let stage = Stage::ready(Setup::new(915)).await;
    let client = stage.client(1, OFTEN);
    let newer = "mcr.microsoft.com/mssql/server:2025-latest";
    stage.change(|spec| spec["image"] = newer.into());
    let waits = ("True".to_owned(), "AwaitingFailover".to_owned());
    stage.until("it waits", LIMIT, |stage| stage.condition("Ready").as_ref() == Some(&waits)).await;
    let told = stage.message("Ready");
    stage.check(
        told.contains("17.0.1000.7 upgrades the databases") && told.contains("take a full backup"),
        &told,
    );
    stage.pass(seconds(120)).await;
    stage.check(
        stage.primary() == "orders-0" && stage.election()["epoch"] == 1,
        "nobody does it by accident",
    );
    stage.ask("now", "orders-1");
    stage.until("the rest", LIMIT, |stage| has_all(stage, newer)).await;
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn a_supervised_update_waits_for_a_person_before_the_primary_and_the_group_is_ready_meanwhile()
 {
    let stage =
        Stage::ready(Setup::new(905).spec(|spec| spec["update"] = json!({ "mode": "Supervised" })))
            .await;
    stage.change(|spec| spec["image"] = NEWER.into());
    let waits = ("True".to_owned(), "AwaitingFailover".to_owned());
    stage.until("it waits", LIMIT, |stage| stage.condition("Ready").as_ref() == Some(&waits)).await;
    let group = stage.group();
    assert_eq!(group["status"]["update"]["updated"], "2/3", "{:#}", group["status"]["update"]);
    stage.check(stage.health() == "Healthy", "what the spec chose is no fault");
    stage.pass(seconds(10)).await;
    let (from, before) = (stage.plane.clock.elapsed(), uids(&stage));
    stage.pass(seconds(120)).await;
    let writes = stage.plane.api.writes_since("operator", from);
    stage.check(writes.is_empty() && uids(&stage) == before, &format!("it rests: {writes:?}"));
    stage.ask("now", "orders-1");
    stage.until("the rest", LIMIT, |stage| has_all(stage, NEWER)).await;
    stage.check(stage.primary() == "orders-1", "where the person wanted it");
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_manual_update_is_left_to_people_and_stops_one_that_is_under_way() {
    let stage = Stage::ready(Setup::new(906)).await;
    stage.change(|spec| spec["image"] = NEWER.into());
    stage.until("one has it", LIMIT, |stage| image(stage, "orders-2") == NEWER).await;
    stage.change(|spec| spec["update"] = json!({ "mode": "Manual" }));
    let waits = ("True".to_owned(), "AwaitingRestart".to_owned());
    stage
        .until("it waits", seconds(120), |stage| stage.condition("Ready").as_ref() == Some(&waits))
        .await;
    let before = uids(&stage);
    stage.pass(seconds(120)).await;
    stage.check(uids(&stage) == before, "no pod restarts");
    for pod in ["orders-1", "orders-0"] {
        let told = stage.message("Ready");
        stage.check(told.contains(&format!("kubectl delete pod {pod} -n shop")), &told);
        stage.plane.api.remove("user", "pods", "shop", pod, None);
        stage
            .until("it has the image", seconds(120), |stage| {
                image(stage, pod) == NEWER && stage.is_ready() && stage.message("Ready") != told
            })
            .await;
    }
    stage.until("all of them", seconds(60), |stage| has_all(stage, NEWER)).await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn pods_restart_when_the_window_opens_and_the_group_is_ready_until_then() {
    let stage = Stage::ready(Setup::new(912)).await;
    let former = image(&stage, "orders-0");
    let opens = (stage.plane.clock.now() + seconds(7_200)).to_string();
    let schedule = format!("{} {} * * *", &opens[14..16], &opens[11..13]);
    stage.change(|spec| {
        spec["update"] = json!({ "window": { "schedule": schedule, "minutes": 60 } });
        spec["image"] = NEWER.into();
    });
    let waits = ("True".to_owned(), "OutsideWindow".to_owned());
    stage
        .until("it waits", seconds(10), |stage| stage.condition("Ready").as_ref() == Some(&waits))
        .await;
    let told = stage.message("Ready");
    stage.check(told.contains(&opens[..16]), &format!("{opens}: {told}"));
    let before = uids(&stage);
    stage.pass(seconds(7_000)).await;
    stage.check(uids(&stage) == before, "it is closed");
    stage.plane.api.remove("user", "pods", "shop", "orders-1", None);
    let is_back =
        |stage: &Stage| uids(stage)[1] != before[1] && stage.group()["status"]["synced"] == "2/2";
    stage.until("a pod that is lost comes back as it was", seconds(120), is_back).await;
    stage.check(image(&stage, "orders-1") == former, &image(&stage, "orders-1"));
    stage.until("updated", seconds(200) + LIMIT, |stage| has_all(stage, NEWER)).await;
    stage.ends_well(seconds(60), vec![]).await;
}

/// A drained node, for example, does not bring in an image that nobody has released.
#[tokio::test(start_paused = true)]
async fn a_manual_update_begins_with_a_word_and_until_then_lost_pods_come_back_as_they_were() {
    let stage =
        Stage::ready(Setup::new(916).spec(|spec| spec["update"] = json!({ "mode": "Manual" })))
            .await;
    let former = image(&stage, "orders-0");
    stage.change(|spec| spec["image"] = NEWER.into());
    let asks = |stage: &Stage| {
        reason(stage) == "AwaitingRestart" && stage.message("Ready").contains("change the value of")
    };
    stage.until("it asks for a word", seconds(60), asks).await;
    stage.check(stage.is_ready(), "nothing is wrong");
    for (released, wanted) in [(false, &former), (true, &NEWER.to_owned())] {
        if released {
            stage.change(|spec| spec["update"]["restart"] = "CU17".into());
            let names = |stage: &Stage| {
                stage.message("Ready").contains("kubectl delete pod orders-2 -n shop")
            };
            stage.until("it names a pod", seconds(60), names).await;
        }
        let before = uids(&stage);
        stage.plane.api.remove("user", "pods", "shop", "orders-2", None);
        let is_back = |stage: &Stage| {
            uids(stage)[2] != before[2] && stage.group()["status"]["synced"] == "2/2"
        };
        stage.until("the pod is back", LIMIT, is_back).await;
        stage.check(image(&stage, "orders-2") == *wanted, &image(&stage, "orders-2"));
    }
    stage.ends_well(seconds(60), vec![]).await;
}

/// One commit may change the image and the version of Quorate.
#[tokio::test(start_paused = true)]
async fn an_operator_that_starts_after_the_image_changed_knows_the_settings_that_worked() {
    let stage =
        Stage::ready(Setup::new(919).spec(|spec| spec["update"] = json!({ "mode": "Manual" })))
            .await;
    let former = image(&stage, "orders-0");
    stage.pass(seconds(10)).await;
    stage.crash("operator").await;
    stage.change(|spec| spec["image"] = NEWER.into());
    stage.start("operator");
    stage
        .until("it asks for a word", seconds(60), |stage| {
            stage.message("Ready").contains("change the value of")
        })
        .await;
    let before = uids(&stage);
    stage.plane.api.remove("user", "pods", "shop", "orders-1", None);
    let is_back =
        |stage: &Stage| uids(stage)[1] != before[1] && stage.group()["status"]["synced"] == "2/2";
    stage.until("the pod is back", seconds(120), is_back).await;
    stage.check(image(&stage, "orders-1") == former, &image(&stage, "orders-1"));
}

#[tokio::test(start_paused = true)]
async fn the_primary_hands_over_when_its_full_backup_has_ended() {
    budget(90_000);
    let stage = Stage::ready(Setup::new(917)).await;
    stage.host.faults().set(|switches| switches.backups_take = (seconds(1_200), seconds(1_200)));
    let connection = stage.connection("person", "orders-rw.shop.svc");
    let backup = connection
        .run_within(seconds(1_800), "BACKUP DATABASE [orders] TO DISK = N'/backup/orders.bak'");
    let update = async {
        stage.change(|spec| spec["image"] = NEWER.into());
        let waits = |stage: &Stage| stage.message("Ready").contains("its full backup has finished");
        stage.until("it waits", LIMIT, waits).await;
        stage.check(stage.primary() == "orders-0", "the backup would have to begin again");
    };
    let (backup, ()) = tokio::join!(backup, update);
    stage.check(backup.is_ok(), "the backup was not disturbed");
    stage.until("updated", LIMIT, |stage| has_all(stage, NEWER)).await;
    stage.ends_well(seconds(60), vec![]).await;
}

/// An older version could not follow the primary.
#[tokio::test(start_paused = true)]
async fn a_pod_that_is_lost_after_the_switchover_gets_the_new_settings_although_the_old_primary_failed_with_them()
 {
    let stage = Stage::ready(Setup::new(918)).await;
    let client = stage.client(1, OFTEN);
    stage.change(|spec| spec["image"] = NEWER.into());
    stage.until("it hands over", LIMIT, |stage| stage.primary() != "orders-0").await;
    stage.host.faults().set(|switches| switches.upgrade_fails = true);
    stage.until("the old primary fails", LIMIT, |stage| reason(stage) == "UpdateStopped").await;
    let before = uids(&stage);
    let other = if stage.primary() == "orders-1" { 2 } else { 1 };
    let name = format!("orders-{other}");
    stage.plane.api.remove("user", "pods", "shop", &name, None);
    let is_back = |stage: &Stage| {
        uids(stage)[other] != before[other] && stage.group()["status"]["synced"] == "1/2"
    };
    stage.until("the lost one is back", LIMIT, is_back).await;
    stage.check(image(&stage, &name) == NEWER, &image(&stage, &name));
    stage.host.faults().set(|switches| switches.upgrade_fails = false);
    stage.until("the last one comes back by itself", LIMIT, |stage| has_all(stage, NEWER)).await;
    stage.ends_well(seconds(60), vec![client]).await;
}
