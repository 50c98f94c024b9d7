//! Admission policies that refuse a write of the switch, or would refuse two Services that are alike.

use super::{printed, staged, told};
use crate::{
    stage::{Setup, Stage, budget, seconds, upgrade::SCRIPT},
    world::apiserver::store::Policy,
};
use serde_json::{Value, json};

/// As Gatekeeper's `uniqueserviceselector`, in its version that also compares missing selectors.
fn unique_selectors(object: &Value, others: &[&Value]) -> Option<String> {
    let selector = &object["spec"]["selector"];
    let same = others.iter().find(|other| other["spec"]["selector"] == *selector);
    let same = same.filter(|_| object["kind"] == "Service")?;
    Some(format!("same selector as service {}", same["metadata"]["name"]))
}

async fn says(stage: &Stage, words: &str) {
    stage.until(words, seconds(90), |stage| told(stage).contains(words)).await;
}

#[tokio::test(start_paused = true)]
async fn selectors_are_unique_through_an_upgrade_and_the_failover_after_it() {
    budget(120_000);
    let stage = Stage::empty(Setup::new(10_701));
    stage.plane.api.set_policy(Some(unique_selectors));
    stage.start("operator");
    stage.apply();
    stage.becomes_ready().await;
    stage.writes_rows(1).await;
    let [_, upgrade] = printed::begin(&stage, printed::of("orders"), SCRIPT).await;
    printed::comes_to(&stage, &upgrade, "Succeeded").await;
    let before = stage.primary_of("orders-v2");
    stage.kill(&before);
    stage.until("a failover", seconds(90), |stage| stage.primary_of("orders-v2") != before).await;
    stage.until("Ready", seconds(180), |stage| stage.is_whole("orders-v2")).await;
    let resolve = |host| crate::world::cluster::resolve::resolve(&stage.plane.api, host);
    assert_eq!(resolve("orders-rw.shop.svc"), Some(stage.primary_of("orders-v2")));
    assert!(resolve("orders-ro.shop.svc").unwrap().starts_with("orders-v2-"));
    let refused: Vec<_> =
        stage.plane.api.writes().into_iter().filter(|it| it.code == 403).collect();
    assert!(refused.is_empty(), "{refused:#?}");
}

#[tokio::test(start_paused = true)]
async fn a_traffic_service_gets_a_selector_of_its_own_from_a_label_that_the_user_names() {
    budget(90_000);
    let (stage, user) = staged(10_702).await;
    stage.plane.api.set_policy(Some(unique_selectors));
    stage.upgrade(|_| {});
    says(&stage, "[SwitchRefused]").await;
    says(&stage, "spec.traffic.extraSelector").await;
    assert!(stage.plane.api.find("services", "shop", "shop").is_none(), "it was a dry run");

    stage.upgrade(|spec| spec["traffic"]["extraSelector"] = json!({ "tier": "web" }));
    says(&stage, "shop-v1-1, shop-v2-0, shop-v2-1 would get no traffic").await;
    assert_eq!(stage.rolling_upgrade()["status"]["step"], "Preflight");
    let label = |version: &str, tier: &str| {
        for pod in [format!("{version}-0"), format!("{version}-1")] {
            stage.plane.api.change("user", "pods", "shop", &pod, |pod| {
                pod["metadata"]["labels"]["tier"] = tier.into();
            });
        }
    };
    let approve = |approved: Value| {
        stage.upgrade(|spec| {
            spec["traffic"]["extraSelector"] = json!({ "tier": "web" });
            spec["approvals"] = json!({ "switch": "Manual" });
            spec["approved"] = approved;
        });
    };
    approve(json!([]));
    label("shop-v1", "web");
    label("shop-v2", "web");
    says(&stage, "add Switch to spec.approved").await;
    // The new version is deployed again while the switch waits for its approval.
    label("shop-v2", "other");
    approve(json!(["Switch"]));
    says(&stage, "pods shop-v2-0, shop-v2-1 would get no traffic").await;
    assert_eq!(stage.rolling_upgrade()["status"]["online"], "shop-v1");
    label("shop-v2", "web");
    assert_eq!(stage.is_over_within(seconds(120)).await, "Succeeded");
    let service = stage.plane.api.find("services", "shop", "shop").unwrap();
    assert_eq!(service["spec"]["selector"], json!({ "app": "shop-v2", "tier": "web" }));
    assert_eq!(stage.rolling_upgrade()["status"]["online"], "shop-v2");
    stage.ends_on_one_side(user).await;
}

fn refusal(is_refused: bool) -> Option<String> {
    is_refused.then(|| "not on this cluster".into())
}

fn has_name(object: &Value, kind: &str, part: &str) -> bool {
    object["kind"] == kind && object["metadata"]["name"].as_str().unwrap().contains(part)
}

#[tokio::test(start_paused = true)]
async fn a_policy_that_comes_while_the_upgrade_waits_keeps_production_writable() {
    budget(120_000);
    let (stage, user) = staged(10_703).await;
    let template = json!({
        "metadata": { "annotations": { "quorate.dev/start-early": "false" } },
        "spec": { "serviceAccountName": "migrations", "containers": [{ "name": "migrate", "image": "migrate:1" }] },
    });
    let apply = |approved: Value| {
        stage.upgrade(|spec| {
            spec["script"] = json!({ "job": { "template": { "template": template } } });
            spec["approvals"] = json!({ "start": "Manual" });
            spec["approved"] = approved;
        });
    };
    apply(json!([]));
    says(&stage, "add Start to spec.approved").await;
    let policies: [(&str, Policy); 7] = [
        ("Service shop/orders-rw", |it, _| {
            let is_fence = it["spec"]["selector"]["quorate.dev/readable"] == "true";
            refusal(has_name(it, "Service", "-rw") && is_fence)
        }),
        ("Service shop/shop:", |it, _| refusal(it["spec"]["selector"]["app"] == "shop-v2")),
        ("Secret shop/shop-v2-script-1", |it, _| refusal(has_name(it, "Secret", "-script-"))),
        ("Job shop/shop-v2-watchdog", |it, _| refusal(has_name(it, "Job", "-watchdog-"))),
        ("the pod of Job shop/shop-v2-watchdog", |it, _| {
            refusal(has_name(it, "Pod", "-watchdog-"))
        }),
        ("Job shop/shop-v2-script-1", |it, _| refusal(has_name(it, "Job", "-script-"))),
        ("the pod of Job shop/shop-v2-script-1", |it, _| refusal(has_name(it, "Pod", "-script-"))),
    ];
    for (what, policy) in policies {
        stage.plane.api.set_policy(Some(policy));
        apply(json!(["Start"]));
        says(&stage, &format!("[SwitchRefused] a dry run of the switch was refused: {what}")).await;
        let before = stage.ledger.acknowledged();
        stage.pass(seconds(2)).await;
        assert_eq!(stage.step(), "ReadyForUpgrade", "{what}");
        assert!(stage.ledger.acknowledged() > before, "{what}");
    }
    user.stop().await;
    stage.plane.api.set_policy(None);
    assert!(stage.comes_to("RunningScript").await);
}

#[tokio::test(start_paused = true)]
async fn a_second_attempt_is_refused_before_it_seeds() {
    budget(90_000);
    let (stage, user) = Stage::staged(Setup::new(10_704), "SELECT 1 / 0;\nGO\n").await;
    stage.upgrade(|_| {});
    assert_eq!(stage.is_over_within(seconds(120)).await, "RolledBack");
    stage.plane.api.set_policy(Some(unique_selectors));
    super::correct(&stage);
    says(&stage, "[SwitchRefused]").await;
    assert_eq!(stage.step(), "RolledBack");
    user.stop().await;
}

#[tokio::test(start_paused = true)]
async fn services_that_do_not_exist_yet_are_tried_as_they_will_be_created() {
    budget(90_000);
    let stage = Stage::ready(Setup::new(10_705)).await;
    // As a quota without room for another load balancer. A change gets that Service only later.
    stage.plane.api.set_policy(Some(|it, others| {
        let exists = others.iter().any(|other| other["metadata"]["name"] == "sales-ro");
        refusal(has_name(it, "Service", "sales-rw") && it["spec"]["type"] == "NodePort" && !exists)
    }));
    let (_, [mut group, mut upgrade]) = stage.printed(printed::of("orders")).await;
    group["spec"]["stageOf"]["database"] = "sales".into();
    group["spec"]["services"] = json!({ "readWrite": { "type": "NodePort" } });
    upgrade["spec"]["traffic"]["database"] = "sales".into();
    upgrade["spec"]["allowedDifferences"] = json!(["services"]);
    let names = quorate::resources::service_hosts(&"sales".to_owned().try_into().unwrap(), "shop");
    stage.change(|spec| spec["tls"] = json!({ "names": names }));
    printed::apply(&stage, &[group, upgrade.clone()], SCRIPT);
    printed::comes_to(&stage, &upgrade, "ReadyForUpgrade").await;
}
