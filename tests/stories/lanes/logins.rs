//! Each login fails alone, and is reported alone.

use crate::{
    objects::warning,
    ordinary::login,
    recovery::says,
    stage::{Setup, Stage, seconds},
};
use quorate::cli::explain::explain;
use serde_json::json;

fn key(stage: &Stage, secret: &str, key: &str) -> String {
    String::from_utf8(stage.host.secret("shop", secret, key).unwrap_or_default()).unwrap()
}

async fn logs_in(stage: &Stage, user: &str, password: &str) -> bool {
    let client = stage.connection_as("app", "orders-rw.shop.svc", user, password);
    client.in_master().run("SELECT 1").await.is_ok()
}

fn set_password(stage: &Stage, secret: &str, base64: &str) {
    stage.plane.api.change("user", "secrets", "shop", secret, |secret| {
        secret["data"]["password"] = base64.into();
    });
}

async fn with_three_logins(seed: u64) -> Stage {
    let stage = Stage::empty(Setup::new(seed));
    let mut app = login(&stage, "app", "First-word-1");
    app["connectionSecret"] = "app-db".into();
    let reports = login(&stage, "reports", "First-word-2");
    let shop = json!({ "name": "shop", "connectionSecret": "shop-db" });
    stage.start("operator");
    stage.change(|spec| spec["logins"] = json!([app, reports, shop]));
    stage.becomes_ready().await;
    stage
}

#[tokio::test(start_paused = true)]
async fn a_refused_password_locks_no_other_login_out_and_is_named() {
    let stage = with_three_logins(10_890).await;
    let generated = key(&stage, "shop-db", "password");
    login(&stage, "reports", "tooplainword");
    login(&stage, "app", "Second-word-1");
    stage.plane.api.remove("user", "secrets", "shop", "shop-db", None);
    let message = warning(&stage, "StepFails").await;
    assert!(message.contains("login reports") && !message.contains("login app"), "{message}");
    stage.pass(seconds(30)).await;

    assert_eq!(key(&stage, "app-db", "password"), "Second-word-1");
    assert_ne!(key(&stage, "shop-db", "password"), generated);
    for (user, secret) in [("app", "app-db"), ("shop", "shop-db")] {
        assert!(logs_in(&stage, user, &key(&stage, secret, "password")).await, "{user}");
    }
    assert!(logs_in(&stage, "reports", "First-word-2").await);
    let changed = stage.events("PasswordChanged").join("\n");
    assert!(changed.contains("app") && !changed.contains("reports"), "{changed}");

    login(&stage, "reports", "Second-word-2");
    stage.becomes_ready_within(seconds(60)).await;
    assert!(logs_in(&stage, "reports", "Second-word-2").await);
    stage.rests().await;
}

#[tokio::test(start_paused = true)]
async fn a_generated_password_is_in_force_as_soon_as_its_secret_is_back() {
    let stage = with_three_logins(10_892).await;
    for idle in [12, 27, 41] {
        stage.pass(seconds(idle)).await;
        stage.plane.api.remove("user", "secrets", "shop", "shop-db", None);
        let is_back = |stage: &Stage| stage.host.secret("shop", "shop-db", "password").is_ok();
        stage.until("the Secret is back", seconds(45), is_back).await;
        stage.pass(seconds(2)).await;
        assert!(logs_in(&stage, "shop", &key(&stage, "shop-db", "password")).await, "{idle}");
    }
    assert_eq!(stage.events("StepFails"), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_refused_password_of_sa_stops_no_other_rotation() {
    let stage = with_three_logins(10_891).await;
    // "weak"
    set_password(&stage, "orders-admin", "d2Vhaw==");
    login(&stage, "app", "Second-word-1");
    assert!(warning(&stage, "StepFails").await.contains("login sa"));
    assert!(logs_in(&stage, "app", &key(&stage, "app-db", "password")).await);
    assert_eq!(key(&stage, "app-db", "password"), "Second-word-1");
}

#[tokio::test(start_paused = true)]
async fn a_refused_password_in_a_connection_secret_does_not_get_into_its_connection_strings() {
    let stage = with_three_logins(10_892).await;
    let before = key(&stage, "shop-db", "odbc");
    // "weak"
    set_password(&stage, "shop-db", "d2Vhaw==");
    assert!(warning(&stage, "StepFails").await.contains("login shop"));
    assert_eq!(key(&stage, "shop-db", "odbc"), before);

    // "Typed-word-3"
    set_password(&stage, "shop-db", "VHlwZWQtd29yZC0z");
    let follows = |stage: &Stage| key(stage, "shop-db", "odbc").contains("Typed-word-3");
    stage.until("the strings follow", seconds(60), follows).await;
    assert!(logs_in(&stage, "shop", "Typed-word-3").await);
}

#[tokio::test(start_paused = true)]
async fn a_password_that_is_typed_during_hibernation_holds_after_it() {
    let stage = with_three_logins(10_893).await;
    stage.change(|spec| spec["hibernate"] = true.into());
    says(&stage, "Ready", "Hibernated", 300).await;
    // "Typed-word-3"
    set_password(&stage, "shop-db", "VHlwZWQtd29yZC0z");
    stage.pass(seconds(90)).await;
    stage.change(|spec| spec["hibernate"] = false.into());
    let follows = |stage: &Stage| key(stage, "shop-db", "odbc").contains("Typed-word-3");
    stage.until("the strings follow", seconds(180), follows).await;
    stage.becomes_ready().await;
    assert!(logs_in(&stage, "shop", "Typed-word-3").await);
}

#[tokio::test(start_paused = true)]
async fn a_mistake_stays_reported_through_a_switchover() {
    let stage = with_three_logins(10_894).await;
    login(&stage, "reports", "tooplainword");
    warning(&stage, "StepFails").await;
    stage.ask("move", "orders-1");
    for _ in 0..200 {
        stage.pass(seconds(1) / 4).await;
        stage.check(!stage.is_ready(), "it is called Ready");
    }
    assert_eq!(stage.answer("move"), Some(true));

    let observation = stage.health_port("operator").next("shop", "orders").await.unwrap();
    let text = explain(&observation, false).unwrap();
    assert!(text.contains("StepFails: ") && !text.contains("no problems"), "{text}");
}

#[tokio::test(start_paused = true)]
async fn a_switchover_leads_to_no_replica_that_lacks_a_login() {
    let stage = with_three_logins(10_884).await;
    // Otherwise the replica would get the primary's login with its former password.
    stage.change(|spec| spec["serverObjects"] = json!({ "logins": "Ignore" }));
    login(&stage, "app", "tooplainword");
    warning(&stage, "StepFails").await;
    stage.loses_its_volume("orders-1");
    says(&stage, "Ready", "LoginMissing", 300).await;
    let is_synchronized = |stage: &Stage| stage.group()["status"]["synced"] == "2/2";
    stage.until("it is synchronized", seconds(120), is_synchronized).await;
    stage.ask("move", "orders-1");
    stage.pass(seconds(30)).await;
    assert!(logs_in(&stage, "app", "First-word-1").await);
    let request = stage.plane.api.find("failovers", "shop", "move").unwrap()["status"].to_string();
    assert!(request.contains("orders-1 lacks login app"), "{request}");

    login(&stage, "app", "Second-word-1");
    stage.until("it goes on", seconds(90), |stage| stage.answer("move") == Some(true)).await;
}

#[tokio::test(start_paused = true)]
async fn an_invalid_login_holds_up_no_other() {
    let stage = with_three_logins(10_885).await;
    stage.change(|spec| {
        let logins = spec["logins"].as_array_mut().unwrap();
        logins[2]["databases"] = json!([{ "name": "typo" }]);
        logins.push(json!({ "name": "new", "connectionSecret": "new-db" }));
    });
    says(&stage, "Ready", "InvalidSpec", 10).await;
    stage.pass(seconds(60)).await;
    for (user, secret) in [("new", "new-db"), ("shop", "shop-db")] {
        assert!(logs_in(&stage, user, &key(&stage, secret, "password")).await, "{user}");
    }
    let observation = stage.health_port("operator").next("shop", "orders").await.unwrap();
    let text = explain(&observation, false).unwrap();
    assert!(text.contains("InvalidSpec: ") && !text.contains("no problems"), "{text}");
}
