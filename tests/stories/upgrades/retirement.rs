//! After the switch, the old version may be removed only while the new one is there.

use super::printed::{self, OWN_NAME, begin, comes_to, of, says};
use crate::stage::{Setup, Stage, budget, condition_of, seconds, upgrade::SCRIPT};
use quorate::cli::{KubeSession, retire::retire};
use serde_json::{Value, json};

fn holds(stage: &Stage, upgrade: &Value, kind: &str) -> bool {
    let object = json!({ "status": printed::status(stage, upgrade) });
    condition_of(&object, kind).is_some_and(|(status, _)| status == "True")
}

#[tokio::test(start_paused = true)]
async fn the_old_version_is_needed_again_when_the_new_one_is_deleted() {
    budget(150_000);
    let stage = printed::with_login(Setup::new(10_960));
    printed::start(&stage).await;
    let [group, mut upgrade] = begin(&stage, of("orders"), SCRIPT).await;
    comes_to(&stage, &upgrade, "Succeeded").await;
    let is_safe = |stage: &Stage| holds(stage, &upgrade, "SafeToRetire");
    stage.until("it is safe", seconds(30), is_safe).await;
    let delete = async || {
        stage.plane.api.remove("git", "availabilitygroups", "shop", "orders-v2", None);
        stage.until("it is not safe", seconds(30), |stage| !is_safe(stage)).await;
        says(&stage, &upgrade, "keep orders, which may have the only copy").await;
        assert!(!holds(&stage, &upgrade, "Ready") && holds(&stage, &upgrade, "Stalled"));
        stage.until("no pod", seconds(180), |it| it.of_group("pods", "orders-v2").is_empty()).await;
    };
    delete().await;
    assert!(!stage.events("NewVersionLost").is_empty());

    // Both ways on work as the message says.
    stage.plane.api.kubectl_apply(&group).unwrap();
    stage.until("it is safe again", seconds(180), is_safe).await;
    assert!(holds(&stage, &upgrade, "Ready"));
    delete().await;
    upgrade["spec"]["abort"] = true.into();
    upgrade["spec"]["discardStageWrites"] = true.into();
    stage.plane.api.kubectl_apply(&upgrade).unwrap();
    comes_to(&stage, &upgrade, "RolledBack").await;
    stage.ledger.goes_back_to("orders");
    let user = printed::writer(&stage, 2, OWN_NAME);
    printed::writes(&stage, 60).await;
    user.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_does_not_go_back_once_a_later_one_has_moved_its_users() {
    budget(200_000);
    let stage = printed::with_login(Setup::new(10_961));
    printed::start(&stage).await;
    let [_, mut first] = begin(&stage, of("orders"), SCRIPT).await;
    comes_to(&stage, &first, "Succeeded").await;
    let (_, mut manifests) = stage.printed(of("orders-v2")).await;
    let spec = manifests[1]["spec"].as_object_mut().unwrap();
    spec.retain(|field, _| field != "rehearsal" && field != "approvals");
    printed::apply(&stage, &manifests, "CREATE TABLE dbo.note (id int);");
    comes_to(&stage, &manifests[1], "Succeeded").await;
    stage.until("Ready", seconds(60), |stage| stage.is_whole("orders-v3")).await;
    let person = KubeSession { client: stage.plane.api.client("person"), namespace: "shop".into() };
    let listed =
        retire(person, "orders-v3", false, |_: &str, _: &str| Err("no prompt is expected".into()))
            .await
            .unwrap();
    assert!(listed.starts_with("Left of orders:"), "{listed}");

    printed::prune(&stage, &manifests[1]).await;
    says(&stage, &first, "and later to orders-v3").await;
    assert!(holds(&stage, &first, "Ready"));
    first["spec"]["abort"] = true.into();
    first["spec"]["discardStageWrites"] = true.into();
    stage.plane.api.kubectl_apply(&first).unwrap();
    says(&stage, &first, "cannot go back").await;
    stage.pass(seconds(30)).await;
    assert_eq!(stage.group()["status"]["role"], "Retired");
    assert!(!holds(&stage, &first, "SafeToRetire"));
}
