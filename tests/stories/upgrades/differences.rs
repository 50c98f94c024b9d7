//! Production changes while its upgrade waits. The switch must not undo that.

use super::printed::{self, OWN_NAME, comes_to, says};
use crate::stage::{
    Setup, Stage, budget, seconds,
    upgrade::{SCRIPT, with_application},
};
use quorate::cli::print_upgrade::UpgradeArguments;
use serde_json::{Value, json};

const ADD_JOB: &str = "EXEC msdb.dbo.sp_add_job @job_name = N'Invoices', @owner_login_name = N'sa';
    EXEC msdb.dbo.sp_add_jobstep @job_name = N'Invoices', @step_name = N'send', @command = N'SELECT 1;';";

async fn waiting_upgrade(setup: Setup) -> (Stage, [Value; 2]) {
    budget(150_000);
    let stage = printed::with_login(setup);
    printed::start(&stage).await;
    let manifests = printed::prepare(&stage, SCRIPT).await;
    (stage, manifests)
}

fn approve(stage: &Stage, upgrade: &mut Value) {
    upgrade["spec"]["approved"] = json!(["Start"]);
    stage.plane.api.kubectl_apply(upgrade).unwrap();
}

#[tokio::test(start_paused = true)]
async fn each_change_of_production_holds_the_upgrade_until_the_stage_has_it() {
    let (stage, [mut group, mut upgrade]) = waiting_upgrade(Setup::new(10_950)).await;
    let mut logins = stage.spec()["logins"].clone();
    logins[0]["databases"][0]["roles"] = json!(["db_datareader", "db_datawriter", "db_ddladmin"]);
    let report = json!({ "name": "report", "connectionSecret": "report-db" });
    let changes = [
        ("logins", json!([logins[0]]), "spec.logins (shop)"),
        ("logins", json!([logins[0], report]), "spec.logins (shop, connectionSecret of report)"),
        ("services", json!({ "readWrite": { "type": "NodePort" } }), "spec.services"),
        ("serverObjects", json!({ "settings": { "max degree of parallelism": 2 } }), "setting max"),
    ];
    for (field, value, words) in &changes {
        stage.change(|spec| spec[field] = value.clone());
        says(&stage, &upgrade, words).await;
    }
    approve(&stage, &mut upgrade);
    says(&stage, &upgrade, "PreflightFailed").await;
    stage.pass(seconds(30)).await;
    assert_eq!(printed::status(&stage, &upgrade)["step"], "ReadyForUpgrade");

    for (field, value, _) in changes {
        group["spec"][field] = value;
    }
    stage.plane.api.kubectl_apply(&group).unwrap();
    comes_to(&stage, &upgrade, "Succeeded").await;
    let service = stage.plane.api.find("services", "shop", "orders-rw").unwrap();
    assert_eq!(service["spec"]["type"], "NodePort");
}

#[tokio::test(start_paused = true)]
async fn a_rotated_password_of_sa_stays_rotated() {
    let (stage, [_, mut upgrade]) = waiting_upgrade(Setup::new(10_951)).await;
    let former = String::from_utf8(stage.host.secret("shop", "orders-admin", "password").unwrap());
    stage.plane.api.change("user", "secrets", "shop", "orders-admin", |secret| {
        // "After-the-leak-1"
        secret["data"]["password"] = "QWZ0ZXItdGhlLWxlYWstMQ==".into();
    });
    says(&stage, &upgrade, "delete Secret orders-v2-admin").await;
    approve(&stage, &mut upgrade);
    stage.plane.api.remove("user", "secrets", "shop", "orders-v2-admin", None);
    comes_to(&stage, &upgrade, "Succeeded").await;
    for (password, works) in [("After-the-leak-1", true), (&former.unwrap(), false)] {
        let dba = stage.connection_as("dba", OWN_NAME, "sa", password);
        assert_eq!(dba.run("SELECT 1").await.is_ok(), works);
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_only_production_has_holds_the_upgrade_until_it_is_given_up() {
    let with_agent = |spec: &mut Value| {
        spec["configuration"] = json!({ "sqlagent.enabled": true });
        spec["serverObjects"] = json!({ "agentJobs": "Ignore" });
    };
    let (stage, [_, mut upgrade]) = waiting_upgrade(Setup::new(10_952).spec(with_agent)).await;
    stage.as_administrator("orders-0", ADD_JOB).await.unwrap();
    approve(&stage, &mut upgrade);
    says(&stage, &upgrade, "orders-v2 lacks Agent job Invoices").await;
    stage.pass(seconds(30)).await;
    assert_eq!(printed::status(&stage, &upgrade)["step"], "ReadyForUpgrade");
    upgrade["spec"]["allowedDifferences"] = json!(["agentJobs"]);
    stage.plane.api.kubectl_apply(&upgrade).unwrap();
    comes_to(&stage, &upgrade, "Succeeded").await;
}

#[tokio::test(start_paused = true)]
async fn a_service_of_the_users_is_not_switched_to_a_closed_port() {
    let (stage, user) = Stage::staged(Setup::new(10_953), SCRIPT).await;
    let service = |name: &str, app: &str, target: Value| {
        let ports = json!([{ "name": "http", "port": 80, "targetPort": target }]);
        let labels = json!({ "quorate.dev/traffic": (name == "shop").to_string() });
        let service = json!({
            "apiVersion": "v1", "kind": "Service",
            "metadata": { "name": name, "namespace": "shop", "labels": labels },
            "spec": { "selector": { "app": app }, "ports": ports },
        });
        stage.plane.api.kubectl_apply(&service).unwrap();
    };
    service("shop", "shop-v1", json!(8080));
    service("shop-v1", "shop-v1", json!(8080));
    service("shop-v2", "shop-v2", json!(9090));
    stage.upgrade(|_| {});
    says(&stage, &stage.rolling_upgrade(), "targetPort 8080, but Service shop-v2 leads to 9090")
        .await;
    assert_eq!(stage.rolling_upgrade()["status"]["step"], "Preflight");
    service("shop", "shop-v1", json!("http"));
    assert_eq!(stage.is_over_within(seconds(300)).await, "Succeeded");
    user.stop().await;
}

#[tokio::test(start_paused = true)]
async fn another_name_keeps_the_old_application_out_of_the_new_schema() {
    budget(150_000);
    let names = quorate::resources::service_hosts(&"db".to_owned().try_into().unwrap(), "shop");
    let stage = Stage::empty(Setup::new(10_955).spec(|spec| {
        spec["tls"] = json!({ "names": names });
        spec["logins"] = json!([{ "name": "shop", "connectionSecret": "shop-db" }]);
    }));
    printed::start(&stage).await;
    let key = |secret: &str, key: &str| {
        String::from_utf8(stage.host.secret("shop", secret, key).unwrap_or_default()).unwrap()
    };
    ["shop-v1", "shop-v2"].iter().for_each(|service| stage.application(service, 1));
    let wanted = UpgradeArguments { database: Some("db".into()), ..with_application() };
    let (_, mut manifests) = stage.printed(wanted).await;
    manifests[1]["spec"].as_object_mut().unwrap().remove("rehearsal");
    let mut shared = manifests.clone();
    shared[0]["spec"]["logins"] = stage.spec()["logins"].clone();
    printed::apply(&stage, &shared, SCRIPT);
    says(&stage, &shared[1], "give login shop another connectionSecret").await;
    printed::apply(&stage, &manifests, SCRIPT);
    let [_, mut upgrade] = manifests;
    says(&stage, &upgrade, "add Start").await;
    stage.pass(seconds(30)).await;
    assert_eq!(
        [key("shop-db", "host"), key("shop-db-v2", "host")],
        [OWN_NAME, "orders-v2-rw.shop.svc"]
    );

    // The stage's Secret follows a new password until the switch.
    let first = key("shop-db", "password");
    stage.plane.api.remove("person", "secrets", "shop", "shop-db", None);
    stage.pass(seconds(120)).await;
    let second = key("shop-db", "password");
    assert!(!second.is_empty() && second != first);
    approve(&stage, &mut upgrade);
    comes_to(&stage, &upgrade, "Succeeded").await;
    stage.pass(seconds(60)).await;
    assert_eq!([key("shop-db", "host"), key("shop-db-v2", "host")], [OWN_NAME, "db-rw.shop.svc"]);
    assert_eq!(key("shop-db-v2", "password"), second);
    let new = stage.connection_as("new", OWN_NAME, "shop", &second).by_name("db-rw.shop.svc");
    new.in_master().run("SELECT 1").await.unwrap();
}
