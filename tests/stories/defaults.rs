//! What a group protects without any option: a DBA works on the primary, and never opens the
//! manifest.

use crate::{
    objects::keys,
    recovery::{self, burn, protected, says},
    removed::dba,
    stage::{Setup, Stage, budget, clients::direct, seconds, upgrade::SCRIPT},
    upgrades::printed,
    world::bucket::Bucket,
};
use serde_json::{Value, json};

const BILLING: &str = "CREATE DATABASE billing; EXEC (N'CREATE TABLE billing.dbo.ledger (id int); \
                       INSERT INTO billing.dbo.ledger VALUES (7);');";
const PASSWORD: &str = "Analyst-word-1";

async fn has_billing(stage: &Stage) -> bool {
    let client = stage.connection("person", &stage.read_write()).in_database("billing");
    client.rows().await.is_ok_and(|rows| rows == [7].into())
}

fn has_joined(stage: &Stage) -> bool {
    stage.is_ready() && stage.group()["status"]["databases"].to_string().contains("billing")
}

async fn switches_over(stage: &Stage, target: &str) {
    stage.ask(target, target);
    stage.until("the switchover", seconds(120), |it| it.answer(target).is_some()).await;
    stage.check(stage.answer(target) == Some(true), "it has switched over");
    stage.becomes_ready().await;
}

async fn enters(stage: &Stage, login: &str) -> bool {
    let client = stage.connection_as("app", &stage.read_write(), login, PASSWORD).in_master();
    client.run("SELECT 1;").await.is_ok()
}

async fn comes_back(stage: &Stage) {
    burn(stage).await;
    stage.ledger.begins_again();
    stage.apply();
    stage.until("it is back", seconds(240), Stage::is_ready).await;
}

#[tokio::test(start_paused = true)]
async fn a_switchover_right_after_create_database_waits_until_that_has_joined() {
    let stage = Stage::ready(Setup::new(12_501)).await;
    dba(&stage, "orders-0", BILLING).await;
    switches_over(&stage, "orders-1").await;
    stage.check(has_billing(&stage).await, "the new primary has it");
}

#[tokio::test(start_paused = true)]
async fn a_database_that_cannot_join_holds_a_switchover_and_is_never_replaced_by_an_empty_one() {
    budget(90_000);
    let stage = Stage::ready(Setup::new(12_502)).await;
    dba(&stage, "orders-0", &format!("{BILLING} ALTER DATABASE billing SET READ_ONLY;")).await;
    assert!(says(&stage, "Ready", "DatabaseNotInGroup", 60).await.contains("read-only"));
    stage.ask("held", "orders-1");
    stage.pass(seconds(20)).await;
    stage.check(stage.answer("held").is_none() && stage.primary() == "orders-0", "it waits");
    stage.plane.api.remove("user", "failovers", "shop", "held", None);
    stage.kill("orders-0");
    stage.routed_elsewhere("orders-0", seconds(60)).await;
    stage.change(|spec| spec["databases"] = json!([{ "name": "orders" }, { "name": "billing" }]));
    let is_withheld = |it: &Stage| it.message("Ready").contains("because orders-0 has a database");
    stage.until("it is not created", seconds(120), is_withheld).await;
    dba(&stage, "orders-0", "ALTER DATABASE billing SET READ_WRITE;").await;
    stage.until("it has rejoined", seconds(90), |it| it.group()["status"]["synced"] == "2/2").await;
    switches_over(&stage, "orders-0").await;
    stage.check(has_billing(&stage).await && has_joined(&stage), "the real one has joined");
}

#[tokio::test(start_paused = true)]
async fn the_same_manifest_brings_the_whole_server_back_after_a_disaster() {
    budget(150_000);
    let setup = recovery::setup(12_503).spec(|spec| {
        spec["configuration"] = json!({ "sqlagent.enabled": "true" });
        spec["logins"] = json!([{ "name": "shop", "connectionSecret": "shop-db", "databases": [{ "name": "orders" }] }]);
    });
    let (stage, bucket) = protected(setup).await;
    let (_, rows) = recovery::write(&stage, 1).await;
    let logins =
        ["analyst", "leaked"].map(|it| format!("CREATE LOGIN {it} WITH PASSWORD = N'{PASSWORD}';"));
    let job = "EXEC msdb.dbo.sp_add_job @job_name = N'nightly';";
    dba(&stage, "orders-0", &format!("{BILLING} {} {job}", logins.concat())).await;
    stage.until("billing joins", seconds(150), has_joined).await;
    dba(&stage, "orders-0", "ALTER LOGIN leaked DISABLE;").await;
    stage.pass(seconds(100)).await;
    let objects = Vec::from_iter(bucket.keys().into_iter().filter(|key| key.contains("_objects_")));
    let [file] = objects.as_slice() else { stage.fail(&format!("{objects:?}")) };
    let text = String::from_utf8(bucket.get(file).unwrap().to_vec()).unwrap();
    let has_hash = |login: &str| text.contains(&format!(r#"{{\"Password\":\"{login}\"}}"#));
    stage.check(has_hash("analyst") && !has_hash("shop") && !has_hash("sa"), &text);

    comes_back(&stage).await;
    assert_eq!(stage.rows_on("orders-0").await.unwrap(), rows);
    stage.check(has_billing(&stage).await, "the database that was made by hand is back");
    stage.check(enters(&stage, "analyst").await && !enters(&stage, "leaked").await, "the logins");
    stage.pass(seconds(10)).await;
    let runs = "IF NOT EXISTS (SELECT 1 FROM msdb.dbo.sysjobs WHERE name = N'nightly' AND enabled = 1) \
                THROW 50000, N'no job', 1;";
    dba(&stage, "orders-0", runs).await;
}

#[tokio::test(start_paused = true)]
async fn a_damaged_list_is_named_and_the_listed_databases_come_back() {
    budget(90_000);
    let (stage, bucket) = protected(recovery::setup(12_504)).await;
    let (_, rows) = recovery::write(&stage, 1).await;
    stage.pass(seconds(40)).await;
    for key in bucket.keys().iter().filter(|key| key.contains("_databases_")) {
        bucket.put(key, "[\"ord");
    }
    comes_back(&stage).await;
    assert_eq!(stage.rows_on("orders-0").await.unwrap(), rows);
    let warnings = stage.group()["status"]["warnings"].to_string();
    stage.check(
        warnings.contains("ContentsNotRestored") && warnings.contains("is damaged"),
        &warnings,
    );
}

#[tokio::test(start_paused = true)]
async fn a_group_starts_empty_after_the_line_that_it_names_and_only_once() {
    budget(150_000);
    let (stage, _bucket) = protected(recovery::setup(12_505)).await;
    recovery::write(&stage, 1).await;
    stage.pass(seconds(40)).await;
    let line = stage.group()["status"]["backup"]["line"].clone();
    stage.change(|spec| spec["backup"]["startEmptyAfterLine"] = line);
    comes_back(&stage).await;
    stage.check(stage.rows_on("orders-0").await.unwrap_or_default().is_empty(), "it is empty");
    says(&stage, "Recoverable", "Continuous", 90).await;
    dba(&stage, "orders-0", "CREATE TABLE orders.dbo.later (id int);").await;
    stage.pass(seconds(70)).await;
    comes_back(&stage).await;
    dba(&stage, "orders-0", "SELECT COUNT(*) FROM orders.dbo.later;").await;
}

#[tokio::test(start_paused = true)]
async fn a_log_without_backups_is_freed_until_a_person_backs_it_up() {
    budget(90_000);
    let stage = Stage::ready(Setup::new(12_506).switch(|it| it.free_bytes = 2_000_000_000)).await;
    let person = stage.connection("person", &direct("orders-0"));
    let writes = async |rounds| {
        for _ in 0..rounds {
            person.run("EXEC sp_standin_load @log_bytes = 250000000;").await.unwrap();
            stage.pass(seconds(30)).await;
        }
    };
    let last_backup = || stage.group()["status"]["databases"][0]["lastLogBackup"].clone();
    writes(12).await;
    stage.pass(seconds(70)).await;
    person.run("BACKUP LOG [orders] TO DISK = N'own.trn';").await.unwrap();
    stage.pass(seconds(70)).await;
    let own = last_backup();
    writes(4).await;
    stage.pass(seconds(130)).await;
    stage.check(own.is_string() && last_backup() == own, "the person's chain is whole");
}

#[tokio::test(start_paused = true)]
async fn a_new_load_balancer_admits_nobody_until_it_has_source_ranges() {
    let balancer = json!({ "readWrite": { "type": "LoadBalancer" } });
    let stage = Stage::new(Setup::new(12_507).spec(|spec| spec["services"] = balancer));
    stage
        .until("it serves", seconds(90), |it| {
            it.condition("Available").is_some_and(|it| it.0 == "True")
        })
        .await;
    let ranges = || {
        let service = stage.plane.api.find("services", "shop", "orders-rw").unwrap();
        service["spec"]["loadBalancerSourceRanges"].clone()
    };
    assert_eq!(ranges(), json!(["127.0.0.1/32"]));
    says(&stage, "Ready", "NoSourceRanges", 60).await;
    stage.change(|spec| {
        spec["services"]["readWrite"]["loadBalancerSourceRanges"] = json!(["10.0.0.0/8"])
    });
    stage.pass(seconds(5)).await;
    assert_eq!(ranges(), json!(["10.0.0.0/8"]));
}

#[tokio::test(start_paused = true)]
async fn logins_follow_the_primary() {
    let stage = Stage::ready(Setup::new(12_508)).await;
    let logins =
        ["analyst", "leaked"].map(|it| format!("CREATE LOGIN {it} WITH PASSWORD = N'{PASSWORD}';"));
    dba(&stage, "orders-0", &logins.concat()).await;
    stage.pass(seconds(40)).await;
    dba(&stage, "orders-0", "ALTER LOGIN leaked DISABLE;").await;
    switches_over(&stage, "orders-1").await;
    stage.pass(seconds(5)).await;
    stage.check(enters(&stage, "analyst").await && !enters(&stage, "leaked").await, "the logins");
}

#[tokio::test(start_paused = true)]
async fn the_logins_of_a_group_with_a_certificate_are_sealed_and_come_back() {
    budget(120_000);
    let (stage, bucket) = protected(recovery::setup(12_509)).await;
    dba(&stage, "orders-0", &format!("CREATE LOGIN analyst WITH PASSWORD = N'{PASSWORD}';")).await;
    stage.pass(seconds(70)).await;
    keys::give(&stage, &["one"]).await;
    stage.pass(seconds(100)).await;
    let files = Vec::from_iter(bucket.keys().into_iter().filter(|key| key.contains("_objects_")));
    let [file] = files.as_slice() else { stage.fail(&format!("{files:?}")) };
    let is_plain = String::from_utf8_lossy(&bucket.get(file).unwrap()).contains("analyst");
    stage.check(!is_plain, "the file can be read without the certificate");
    // The certificate comes late.
    burn(&stage).await;
    stage.plane.api.remove("fire", "secrets", "shop", "one", None);
    stage.ledger.begins_again();
    stage.apply();
    stage.pass(seconds(60)).await;
    keys::give_secret(&stage, "one");
    stage.until("it is back", seconds(600), Stage::is_ready).await;
    stage.check(enters(&stage, "analyst").await, "the login is back");
}

#[tokio::test(start_paused = true)]
async fn a_drill_names_the_users_whose_logins_would_not_come_back_and_fails_on_a_damaged_list() {
    budget(120_000);
    let exclude = json!({ "exclude": { "logins": ["local"] } });
    let setup = recovery::setup(12_510).spec(|spec| spec["serverObjects"] = exclude);
    let (stage, bucket) = protected(setup).await;
    for login in ["analyst", "local"] {
        let create = format!("CREATE LOGIN {login} WITH PASSWORD = N'{PASSWORD}';");
        dba(&stage, "orders-0", &format!("{create} USE orders; CREATE USER {login};")).await;
    }
    // A drill restores a moment after the last full backup.
    stage.with(
        ("quorate.dev/v1alpha1", "Backup"),
        ("shop", "now"),
        ("spec", json!({ "availabilityGroup": "orders" })),
    );
    stage.pass(seconds(200)).await;
    stage.change(|spec| spec["backup"]["drill"] = json!({ "schedule": "0 3 * * 0" }));
    let message = says(&stage, "Proven", "DrillSucceeded", 200).await;
    stage.check(message.contains("local in orders") && !message.contains("analyst"), &message);
    for key in bucket.keys().iter().filter(|key| key.contains("_objects_")) {
        bucket.put(key, "{\"log");
    }
    stage.change(|spec| spec["backup"]["drill"] = json!({ "schedule": "0 4 * * 0" }));
    assert!(says(&stage, "Proven", "DrillFailed", 200).await.contains("is damaged"));
}

fn login(name: &str, databases: &Value) -> Value {
    let password = json!({ "name": "passwords", "key": "password" });
    json!({ "name": name, "passwordSecret": password, "databases": databases })
}

async fn readers(stage: &Stage) -> Vec<&'static str> {
    let mut found = Vec::new();
    for name in ["ann", "bob", "eve"] {
        let client = stage.connection_as("app", &stage.read_write(), name, PASSWORD);
        found.extend(client.rows().await.is_ok().then_some(name));
    }
    found
}

/// Ann has left the spec, Bob has lost his database, and Eve has both.
async fn with_revoked_access(seed: u64) -> (Stage, Bucket, Value) {
    let (stage, bucket) = protected(recovery::setup(seed)).await;
    stage.with(
        ("v1", "Secret"),
        ("shop", "passwords"),
        ("stringData", json!({ "password": PASSWORD })),
    );
    let reads = json!([{ "name": "orders", "roles": ["db_datareader"] }]);
    let all = json!(["ann", "bob", "eve"].map(|name| login(name, &reads)));
    stage.change(|spec| spec["logins"] = all.clone());
    stage.writes_rows(1).await;
    stage.pass(seconds(10)).await;
    assert_eq!(readers(&stage).await, ["ann", "bob", "eve"]);
    stage.change(|spec| spec["logins"] = json!([login("bob", &json!([])), login("eve", &reads)]));
    stage.pass(seconds(100)).await;
    (stage, bucket, all)
}

async fn a_revert_heals(stage: &Stage, all: Value) {
    stage.change(|spec| spec["logins"] = all);
    stage.pass(seconds(15)).await;
    assert_eq!(readers(stage).await, ["ann", "bob", "eve"]);
}

#[tokio::test(start_paused = true)]
async fn revoked_access_stays_revoked_through_a_disaster_and_a_revert_gives_it_back() {
    budget(120_000);
    let (stage, _bucket, all) = with_revoked_access(12_511).await;
    comes_back(&stage).await;
    assert_eq!(readers(&stage).await, ["eve"]);
    a_revert_heals(&stage, all).await;
}

#[tokio::test(start_paused = true)]
async fn revoked_access_stays_revoked_through_an_upgrade_and_a_revert_gives_it_back() {
    budget(150_000);
    let (stage, _bucket, all) = with_revoked_access(12_512).await;
    let manifests = stage.printed_automatic(printed::of("orders")).await;
    printed::apply(&stage, &manifests, SCRIPT);
    printed::comes_to(&stage, &manifests[1], "Succeeded").await;
    stage.apply_manifest(manifests[0].clone());
    stage.pass(seconds(15)).await;
    assert_eq!(readers(&stage).await, ["eve"]);
    a_revert_heals(&stage, all).await;
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_waits_while_its_stage_lists_a_login_that_production_has_revoked() {
    budget(150_000);
    let (stage, _bucket, all) = with_revoked_access(12_513).await;
    let mut manifests = stage.printed_automatic(printed::of("orders")).await;
    let printed_logins = manifests[0]["spec"]["logins"].clone();
    manifests[0]["spec"]["logins"].as_array_mut().unwrap().push(all[0].clone());
    printed::apply(&stage, &manifests, SCRIPT);
    printed::says(&stage, &manifests[1], "login ann has left spec.logins of orders").await;
    // Eve leaves only the new version.
    manifests[0]["spec"]["logins"] = json!([printed_logins[0]]);
    stage.apply_manifest(manifests[0].clone());
    printed::comes_to(&stage, &manifests[1], "Succeeded").await;
    stage.pass(seconds(15)).await;
    assert_eq!(readers(&stage).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_login_that_was_disabled_in_a_later_line_stays_disabled_in_an_earlier_one() {
    budget(150_000);
    let (stage, _bucket) = protected(recovery::setup(12_514)).await;
    dba(&stage, "orders-0", &format!("CREATE LOGIN leaked WITH PASSWORD = N'{PASSWORD}';")).await;
    stage.pass(seconds(70)).await;
    let first = stage.group()["status"]["backup"]["line"].clone();
    comes_back(&stage).await;
    stage.check(enters(&stage, "leaked").await, "the login is back");
    dba(&stage, "orders-0", "ALTER LOGIN leaked DISABLE;").await;
    stage.pass(seconds(100)).await;
    burn(&stage).await;
    stage.ledger.begins_again();
    stage.change(|spec| spec["restoreFrom"] = json!({ "line": first }));
    stage.until("it is back", seconds(240), Stage::is_ready).await;
    stage.check(!enters(&stage, "leaked").await, "the login works again");
}

#[tokio::test(start_paused = true)]
async fn a_new_database_is_named_while_an_upgrade_is_prepared_and_joins_after_the_switch() {
    budget(150_000);
    let stage = Stage::ready(Setup::new(12_515)).await;
    let [group, mut upgrade] = printed::prepare(&stage, SCRIPT).await;
    dba(&stage, "orders-0", BILLING).await;
    assert!(says(&stage, "Ready", "DatabaseNotInGroup", 60).await.contains("is under way"));
    dba(&stage, "orders-0", "DROP DATABASE billing;").await;
    upgrade["spec"]["approvals"]["retire"] = "Manual".into();
    upgrade["spec"]["approved"] = json!(["Start"]);
    stage.plane.api.kubectl_apply(&upgrade).unwrap();
    printed::comes_to(&stage, &upgrade, "Soaking").await;
    stage.apply_manifest(group);
    stage.connection("person", &stage.read_write()).in_master().run(BILLING).await.unwrap();
    stage.until("it joins", seconds(150), has_joined).await;
}
