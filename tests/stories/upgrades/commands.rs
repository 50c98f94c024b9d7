//! A person drives an upgrade with the plugin, by the name of the database.

use super::printed::{self, comes_to, of, says};
use crate::stage::{Setup, Stage, budget, seconds, upgrade::SCRIPT};
use quorate::{
    cli::{
        KubeSession,
        names::{self, CommandEffect},
        print_upgrade::{UpgradeArguments, print_upgrade},
        retire::retire,
        status::status,
        upgrade::{approve, retry},
        why::why,
    },
    model::upgrade::Approval,
};
use serde_json::{Value, json};
use std::fs;

fn person(stage: &Stage) -> KubeSession {
    KubeSession { client: stage.plane.api.client("person"), namespace: "shop".into() }
}

async fn shows(stage: &Stage, name: &str, all: &[&str]) {
    let screen = status(person(stage), Some(name.into())).await.unwrap();
    let words = screen.split_whitespace().collect::<Vec<_>>().join(" ");
    all.iter().for_each(|part| assert!(words.contains(part), "{part}: {screen}"));
}

#[tokio::test(start_paused = true)]
async fn one_name_leads_from_a_folder_of_scripts_to_a_retired_old_version() {
    budget(150_000);
    let stage = printed::with_login(
        Setup::new(10_970).spec(|spec| spec["storage"]["deletionPolicy"] = "Delete".into()),
    );
    printed::start(&stage).await;
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("V1__Add invoice.sql"), SCRIPT).unwrap();
    let output = folder.path().join("git");
    let wanted = UpgradeArguments {
        migrations: Some(folder.path().into()),
        output_dir: Some(output.clone()),
        ..of("orders")
    };
    print_upgrade(person(&stage), wanted).await.unwrap();
    let mut upgrade = Value::Null;
    for file in ["orders-v2.yaml", "orders-v2-upgrade.yaml"] {
        let text = fs::read_to_string(output.join(file)).unwrap();
        for manifest in serde_saphyr::from_multiple::<Value>(&text).unwrap() {
            stage.plane.api.kubectl_apply(&manifest).unwrap();
            upgrade = manifest;
        }
    }
    says(&stage, &upgrade, "add Start").await;
    shows(&stage, "orders", &["Your turn kubectl quorate approve orders Start -n shop"]).await;
    shows(&stage, "orders-v2", &["orders-v2 is a stage", "CANNOT WRITE"]).await;
    let early = retire(person(&stage), "orders-v2", true, |_: &str, _: &str| {
        Err("no prompt is expected".into())
    })
    .await
    .unwrap_err();
    assert!(early.starts_with("orders is still needed"), "{early}");

    approve(person(&stage), "orders", Approval::Start, Default::default()).await.unwrap();
    says(&stage, &upgrade, "the old version may be removed").await;
    comes_to(&stage, &upgrade, "Succeeded").await;
    stage.until("Ready", seconds(60), |stage| stage.is_whole("orders-v2")).await;
    shows(&stage, "orders", &["orders is group orders-v2 now", "kubectl quorate retire orders"])
        .await;
    shows(&stage, "ag/orders", &["orders is retired"]).await;
    let session = person(&stage);
    let meant =
        async |name| names::group(&session, name, CommandEffect::Changes).await.map(|it| it.name);
    assert!(meant("orders").await.unwrap_err().contains("for the retired one, ag/orders"));
    assert_eq!(meant("ag/orders").await.unwrap(), "orders");

    let pod = json!({
        "containers": [{ "name": "report", "image": "report:1" }],
        "volumes": [{ "name": "ca", "configMap": { "name": "orders-ca" } }],
    });
    let labels = json!({ "app": "report" });
    let template = json!({ "metadata": { "labels": labels }, "spec": pod });
    let stopped =
        json!({ "replicas": 0, "selector": { "matchLabels": labels }, "template": template });
    stage.with(("apps/v1", "Deployment"), ("shop", "report"), ("spec", stopped));
    let listed = retire(person(&stage), "orders-v2", false, |_: &str, _: &str| {
        Err("no prompt is expected".into())
    })
    .await
    .unwrap();
    assert!(listed.contains("PersistentVolumeClaim data-orders-0\n"), "{listed}");
    assert!(listed.contains("ConfigMap orders-ca stays: Deployment report"), "{listed}");
    assert_eq!(stage.of_group("pods", "orders").len(), 3);
    retire(person(&stage), "orders-v2", true, |_: &str, _: &str| {
        Err("no prompt is expected".into())
    })
    .await
    .unwrap();
    let is_gone = |stage: &Stage| {
        let kinds = ["pods", "persistentvolumeclaims", "secrets", "services"];
        kinds.iter().all(|kind| stage.of_group(kind, "orders").is_empty())
    };
    stage.until("the old version is gone", seconds(180), is_gone).await;
    assert!(stage.plane.api.find("configmaps", "shop", "orders-ca").is_some());
    assert_eq!(meant("orders").await.unwrap(), "orders-v2");
    stage.accounts_of(&stage.names_of("pods", "orders-v2")).await;
}

#[tokio::test(start_paused = true)]
async fn printed_migrations_start_in_the_main_database_and_a_name_without_users_is_explained() {
    budget(150_000);
    let databases = json!([{ "name": "before" }, { "name": "orders" }]);
    let stage = printed::with_login(Setup::new(10_974).spec(|spec| spec["databases"] = databases));
    printed::start(&stage).await;
    let [_, upgrade] = printed::begin(&stage, of("orders"), SCRIPT).await;
    comes_to(&stage, &upgrade, "Succeeded").await;
    let dba = stage.connection("dba", printed::OWN_NAME);
    dba.run("SELECT COUNT(*) FROM orders.dbo.invoice").await.unwrap();

    stage.plane.api.remove("git", "availabilitygroups", "shop", "orders", None);
    let stage_only = json!({ "apiVersion": "quorate.dev/v1alpha1", "kind": "AvailabilityGroup",
        "metadata": { "name": "orders-v3", "namespace": "shop" },
        "spec": stage.object_of("orders-v2")["spec"] });
    stage.plane.api.remove("git", "availabilitygroups", "shop", "orders-v2", None);
    stage.plane.api.kubectl_apply(&stage_only).unwrap();
    stage.until("both are gone", seconds(120), |it| it.object_of("orders-v2").is_null()).await;
    shows(&stage, "orders", &["no version of orders has the users now"]).await;
    let refused = names::group(&person(&stage), "orders", CommandEffect::Changes).await;
    assert!(refused.unwrap_err().contains("the last is orders-v3"));
}

#[tokio::test(start_paused = true)]
async fn an_attempt_that_failed_on_the_data_is_repeated_without_another_change() {
    budget(150_000);
    let stage = printed::with_login(Setup::new(10_971));
    printed::start(&stage).await;
    let (_, mut manifests) = stage.printed(of("orders")).await;
    manifests[1]["spec"]["approvals"]["switch"] = "Manual".into();
    printed::apply(&stage, &manifests, "SELECT COUNT(*) FROM dbo.prices;");
    let upgrade = &manifests[1];
    let dba = stage.connection("dba", printed::OWN_NAME);
    let run = async |text: &str| drop(dba.run(text).await.unwrap());
    says(&stage, upgrade, "RehearsalFailed").await;
    says(&stage, upgrade, "change spec.retry").await;
    run("CREATE TABLE dbo.prices (id int)").await;
    retry(person(&stage), "orders").await.unwrap();
    says(&stage, upgrade, "add Start").await;
    assert!(retry(person(&stage), "orders").await.unwrap_err().starts_with("nothing was changed"));

    run("DROP TABLE dbo.prices").await;
    approve(person(&stage), "orders", Approval::Start, Default::default()).await.unwrap();
    comes_to(&stage, upgrade, "RolledBack").await;
    let refused =
        approve(person(&stage), "orders", Approval::Start, Default::default()).await.unwrap_err();
    assert!(refused.contains("kubectl quorate retry orders"), "{refused}");
    stage.pass(seconds(10)).await;
    let dba = stage.connection("dba", printed::OWN_NAME);
    dba.run("CREATE TABLE dbo.prices (id int)").await.unwrap();
    retry(person(&stage), "orders").await.unwrap();
    says(&stage, upgrade, "add Start").await;
    approve(person(&stage), "orders", Approval::Start, Default::default()).await.unwrap();
    says(&stage, upgrade, "add Switch").await;
    shows(&stage, "orders", &["USERS CANNOT WRITE", "approve orders Switch"]).await;
    let (text, _) = why(person(&stage), "orders").await.unwrap();
    assert!(text.contains("kubectl quorate approve orders Switch -n shop"), "{text}");
}

#[tokio::test(start_paused = true)]
async fn a_printed_stage_spreads_its_own_pods_and_is_as_hard_to_delete_as_production() {
    let apart = json!([{
        "topologyKey": "kubernetes.io/hostname",
        "labelSelector": { "matchLabels": { "quorate.dev/group": "orders" } },
    }]);
    let stage = Stage::empty(Setup::new(10_972).spec(|spec| {
        let affinity = json!({ "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": apart } });
        spec["pod"] = json!({ "labels": { "app": "orders-db" }, "affinity": affinity });
        spec["storage"]["deletionPolicy"] = "Delete".into();
    }));
    stage.apply();
    let kept = json!({ "helm.sh/resource-policy": "keep", "owner": "x" });
    stage.plane.api.change("user", "availabilitygroups", "shop", "orders", |group| {
        group["metadata"]["annotations"] =
            json!({ "helm.sh/resource-policy": "keep", "owner": "x", "meta.helm.sh/release-name": "shop" });
    });
    let (text, [group, _]) = stage.printed(of("orders")).await;
    let rules = group["spec"]["pod"]["affinity"].to_string();
    assert!(rules.contains(r#""quorate.dev/group":"orders-v2""#), "{rules}");
    assert_eq!(group["metadata"]["annotations"], kept);
    assert_eq!(group["spec"]["storage"]["deletionPolicy"], "Retain");
    assert!(text.contains("# The pods of orders-v2 have the labels"), "{text}");
}
