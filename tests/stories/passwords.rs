//! Changed passwords: those of applications, of the operator's own logins, and of `sa`.

use crate::stage::{Setup, Stage, budget, clients::direct, seconds};
use quorate::sql::hex;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use standin::catalog::Hold;
use std::time::Duration;

const OLD: &str = "Old-word-1";
const NEW: &str = "New-word-2";
const NEWER: &str = "Newer-word-3";
/// The longest time in seconds until a changed password is in force. The operator reads the Secrets
/// twice a minute.
const CARRIED: u64 = 45;

fn secret(stage: &Stage, name: &str, values: &Value) {
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": { "name": name, "namespace": "shop" },
        "stringData": values,
    });
    stage.plane.api.kubectl_apply(&secret).unwrap();
}

/// The password of one of the operator's logins on this instance.
fn own(word: &str, pod: &str) -> String {
    hex(&Sha256::digest(format!("{word}/{pod}")))
}

/// A group with the login of an application.
fn desired(seed: u64) -> Setup {
    let logins = json!([{
        "name": "shop", "passwordSecret": { "name": "shop-db", "key": "password" },
        "databases": [{ "name": "orders", "roles": ["db_datareader", "db_datawriter"] }],
    }]);
    Setup::new(seed).spec(|spec| spec["logins"] = logins)
}

/// The same group, Ready, and the Secret with the password of the login.
async fn with_login(seed: u64) -> Stage {
    let stage = Stage::empty(desired(seed));
    secret(&stage, "shop-db", &json!({ "password": OLD }));
    stage.start("operator");
    stage.apply();
    stage.becomes_ready().await;
    for pod in stage.pods() {
        assert_eq!(refusal(&stage, &direct(&pod), "shop", OLD).await, None);
    }
    stage
}

/// The number of the error with which a login is refused. `None`: it can log in.
async fn refusal(stage: &Stage, name: &str, login: &str, password: &str) -> Option<i32> {
    let answer = stage.connection_as("person", name, login, password).run("SELECT 1 AS one;").await;
    answer.err().and_then(|error| error.number())
}

async fn until_let_in(stage: &Stage, pod: &str, login: &str, password: &str) {
    let from = stage.plane.clock.elapsed();
    while refusal(stage, &direct(pod), login, password).await.is_some() {
        stage.check(
            stage.plane.clock.elapsed() - from < seconds(CARRIED),
            &format!("{login} is refused by {pod}"),
        );
        stage.pass(seconds(1)).await;
    }
}

/// Checks that no object contains a password, if users can read it without access to Secrets.
fn tells_no_password(stage: &Stage) {
    for plural in ["availabilitygroups", "events", "pods", "statefulsets", "services", "configmaps"]
    {
        let all = format!("{:?}", stage.plane.api.all(plural, "shop"));
        stage.check([OLD, NEW, NEWER].iter().all(|word| !all.contains(word)), plural);
    }
}

#[tokio::test(start_paused = true)]
async fn a_group_is_not_ready_before_its_logins_are_there_and_says_which_secret_they_need() {
    let stage = Stage::new(desired(84));
    let waits = |stage: &Stage| {
        stage.condition("Ready").is_some_and(|(_, reason)| reason == "LoginMissing")
    };
    stage.until("waits", seconds(60), waits).await;
    let told = stage.group()["status"]["conditions"].to_string();
    stage.check(
        told.contains("shop is not on orders-0") && told.contains("key password of Secret shop-db"),
        &told,
    );
    stage.check(
        stage.condition("Available").is_some_and(|(status, _)| status == "True"),
        "it serves meanwhile",
    );
    secret(&stage, "shop-db", &json!({ "password": OLD }));
    stage.becomes_ready_within(seconds(CARRIED)).await;
    for pod in stage.pods() {
        assert_eq!(refusal(&stage, &direct(&pod), "shop", OLD).await, None);
    }
}

/// A user created this login by hand. If the replica became primary, the users in its databases
/// would belong to no login.
#[tokio::test(start_paused = true)]
async fn a_login_with_another_sid_on_a_secondary_is_told_with_the_way_out() {
    let stage = with_login(85).await;
    let person = stage.connection("person", &direct("orders-1")).in_master();
    let sid = "0x0102030405060708090A0B0C0D0E0F10";
    let by_hand =
        format!("DROP LOGIN [shop]; CREATE LOGIN [shop] WITH PASSWORD = N'{OLD}', SID = {sid};");
    person.run(&by_hand).await.unwrap();
    let told = Some(("False".to_owned(), "LoginsDiffer".to_owned()));
    // The logins of a group at rest are read every 30 s.
    stage.until("told", seconds(32), |stage| stage.condition("Ready") == told).await;
    stage.check(
        stage.message("Ready").contains("shop on orders-1. To fix: run DROP LOGIN there"),
        &stage.message("Ready"),
    );
    person.run("DROP LOGIN [shop]").await.unwrap();
    stage.becomes_ready().await;
    stage.ends_well(seconds(60), vec![]).await;
}

/// The usual collations of SQL Server ignore case.
#[tokio::test(start_paused = true)]
async fn a_login_in_another_case_is_the_same_one() {
    let stage = with_login(87).await;
    stage.change(|spec| spec["logins"][0]["name"] = "Shop".into());
    stage.pass(seconds(10)).await;
    stage.rests().await;
    stage.check(stage.is_ready(), "it is there already");
}

#[tokio::test(start_paused = true)]
async fn access_that_leaves_the_spec_is_taken_away_and_a_revert_gives_it_back() {
    budget(90_000);
    let stage = with_login(88).await;
    stage.writes_rows(1).await;
    let listed = stage.spec()["logins"].clone();
    let reads = async || {
        let client = stage.connection_as("app", &stage.read_write(), "shop", OLD);
        client.rows().await.is_ok()
    };
    let without_database =
        json!([{ "name": "shop", "passwordSecret": listed[0]["passwordSecret"] }]);
    let mut without_roles = listed.clone();
    without_roles[0]["databases"][0]["roles"] = json!([]);
    for (logins, target) in
        [(json!([]), "orders-1"), (without_database, "orders-2"), (without_roles, "orders-0")]
    {
        stage.check(reads().await, "it has access");
        stage.change(|spec| spec["logins"] = logins);
        stage.pass(seconds(10)).await;
        stage.check(!reads().await, "it has lost its access");
        stage.ask(target, target);
        stage.until("the switchover", seconds(60), |it| it.answer(target) == Some(true)).await;
        stage.becomes_ready().await;
        stage.check(!reads().await, "the next primary refuses it, too");
        stage.change(|spec| spec["logins"] = listed.clone());
        stage.pass(seconds(CARRIED)).await;
    }
    stage.check(reads().await && !stage.events("AccessRevoked").is_empty(), "it is back");
    stage.rests().await;
}

#[tokio::test(start_paused = true)]
async fn a_login_whose_secret_is_gone_keeps_its_access_until_it_leaves_the_spec() {
    let stage = with_login(89).await;
    stage.plane.api.remove("user", "secrets", "shop", "shop-db", None);
    stage.pass(seconds(CARRIED)).await;
    assert_eq!(refusal(&stage, &direct("orders-0"), "shop", OLD).await, None);
    stage.change(|spec| spec["logins"] = json!([]));
    stage.pass(seconds(10)).await;
    assert!(refusal(&stage, &direct("orders-0"), "shop", OLD).await.is_some());
}

/// The password stays in force, but without the Secret a user could not change it any more.
#[tokio::test(start_paused = true)]
async fn a_secret_that_is_gone_is_named_though_its_login_is_there() {
    let stage = with_login(86).await;
    stage.plane.api.remove("person", "secrets", "shop", "shop-db", None);
    let told = |stage: &Stage| {
        stage.message("Ready").contains("Secret shop-db does not exist, which login shop needs")
    };
    stage.until("it is named", seconds(CARRIED + 60), told).await;
    stage.check(!stage.is_ready(), "Ready");
    assert_eq!(refusal(&stage, &direct("orders-0"), "shop", OLD).await, None);
    secret(&stage, "shop-db", &json!({ "passwort": OLD }));
    stage
        .until("the key", seconds(CARRIED), |stage| {
            stage.message("Ready").contains("has no key password")
        })
        .await;
    secret(&stage, "shop-db", &json!({ "password": OLD }));
    stage.becomes_ready_within(seconds(CARRIED)).await;
}

#[tokio::test(start_paused = true)]
async fn a_new_password_of_an_application_is_on_every_replica_and_on_the_next_primary() {
    let stage = with_login(81).await;
    let node = stage.node_of("orders-2").unwrap();
    stage.node_off(&node);
    stage.pass(seconds(20)).await;
    secret(&stage, "shop-db", &json!({ "password": NEW }));
    for pod in ["orders-0", "orders-1"] {
        until_let_in(&stage, pod, "shop", NEW).await;
        assert_eq!(refusal(&stage, &direct(pod), "shop", OLD).await, Some(18_456));
    }
    // A replica that was down gets the new password when it is back.
    stage.node_on(&node);
    stage.becomes_ready().await;
    until_let_in(&stage, "orders-2", "shop", NEW).await;
    assert!(stage.kill("orders-0"));
    let moved = |stage: &Stage| stage.primary() != "orders-0" && stage.primary() == stage.routed();
    stage.until("another primary", seconds(20), moved).await;
    stage.becomes_ready().await;
    assert_eq!(refusal(&stage, "orders-rw.shop.svc", "shop", NEW).await, None);
    assert_eq!(refusal(&stage, "orders-rw.shop.svc", "shop", OLD).await, Some(18_456));
    tells_no_password(&stage);
    stage.rests().await;
}

#[tokio::test(start_paused = true)]
async fn an_operator_that_starts_tells_nobody_a_password_that_is_known() {
    let stage = with_login(82).await;
    stage.pass(seconds(10)).await;
    let told = |stage: &Stage| {
        stage
            .link("operator")
            .effects
            .labels()
            .iter()
            .any(|effect| effect.contains("SET passwords"))
    };
    stage.check(told(&stage), "the first one told them");
    stage.stop("operator").await;
    stage.start("operator");
    stage.pass(seconds(60)).await;
    stage.check(!told(&stage), "the second one did again");
    stage.rests().await;
}

#[tokio::test(start_paused = true)]
async fn the_operators_own_passwords_change_without_anybody_noticing() {
    let stage = with_login(83).await;
    secret(&stage, "orders-operator", &json!({ "look": NEW, "act": NEWER }));
    let from = stage.plane.clock.elapsed();
    while stage.plane.clock.elapsed() - from < seconds(CARRIED) {
        stage.check(stage.is_ready(), "ready all the time");
        stage.pass(seconds(1)).await;
    }
    for pod in stage.pods() {
        assert_eq!(refusal(&stage, &direct(&pod), "quorate_look", &own(NEW, &pod)).await, None);
        let let_in_where_it_has_no_user = Some(4060);
        assert_eq!(
            refusal(&stage, &direct(&pod), "quorate_act", &own(NEWER, &pod)).await,
            let_in_where_it_has_no_user
        );
    }
    // An operator that starts after the change of the passwords sets the instances up again.
    stage.stop("operator").await;
    secret(&stage, "orders-operator", &json!({ "look": NEWER, "act": NEW }));
    stage.start("operator");
    stage.pass(seconds(10)).await;
    stage.becomes_ready().await;
    // Neither the old password nor that of another instance is valid.
    for wrong in [own(NEW, "orders-1"), own(NEWER, "orders-0")] {
        assert_eq!(
            refusal(&stage, &direct("orders-1"), "quorate_look", &wrong).await,
            Some(18_456)
        );
    }
    tells_no_password(&stage);
    stage.rests().await;
}

#[tokio::test(start_paused = true)]
async fn a_new_password_of_sa_reaches_every_instance_whoever_knows_the_old_one() {
    let stage = with_login(84).await;
    secret(&stage, "orders-admin", &json!({ "password": NEW }));
    for pod in stage.pods() {
        until_let_in(&stage, &pod, "sa", NEW).await;
    }
    stage.pass(seconds(10)).await;
    stage.check(stage.is_ready(), "ready");
    stage.stop("operator").await;
    secret(&stage, "orders-admin", &json!({ "password": NEWER }));
    stage.start("operator");
    for pod in stage.pods() {
        until_let_in(&stage, &pod, "sa", NEWER).await;
    }
    stage.becomes_ready().await;
    tells_no_password(&stage);
    stage.rests().await;
}

#[tokio::test(start_paused = true)]
async fn among_many_groups_generated_secrets_wait_for_their_turn_and_named_ones_do_not() {
    let stage = with_login(5_230).await;
    let api = &stage.plane.api;
    let mut other = Setup::new(0).spec(|spec| spec["paused"] = true.into()).desired;
    // Their turns fill four minutes.
    for number in 0..343 {
        let name = format!("other-{number}");
        other["metadata"]["name"] = name.clone().into();
        api.kubectl_apply(&other).unwrap();
        stage.pass(seconds(1) / 20).await;
        api.remove("user", "availabilitygroups", "shop", &name, None);
    }
    stage.pass(seconds(35)).await;
    secret(&stage, "shop-db", &json!({ "password": NEW }));
    stage.pass(seconds(35)).await;
    assert_eq!(refusal(&stage, &direct("orders-0"), "shop", NEW).await, None);
    secret(&stage, "orders-admin", &json!({ "password": NEW }));
    stage.pass(seconds(40)).await;
    assert_eq!(refusal(&stage, &direct("orders-0"), "sa", NEW).await, Some(18_456));
    stage.pass(seconds(150)).await;
    assert_eq!(refusal(&stage, &direct("orders-0"), "sa", NEW).await, None);
}

#[tokio::test(start_paused = true)]
async fn an_instance_that_lets_no_administrator_in_is_named_before_one_is_needed() {
    let stage = with_login(86).await;
    stage.stop("operator").await;
    let person = stage.connection("person", &direct("orders-1")).in_master();
    person.run("ALTER LOGIN [quorate_admin] DISABLE;").await.unwrap();
    person.run(&format!("ALTER LOGIN [sa] WITH PASSWORD = N'{NEW}';")).await.unwrap();
    stage.start("operator");
    let stalled = |stage: &Stage| {
        stage.condition("Stalled").is_some_and(|(_, reason)| reason == "CredentialsRefused")
    };
    stage.until("stalled", seconds(240), stalled).await;
    let told = stage.group()["status"]["conditions"].to_string();
    stage.check(
        told.contains("login failed on orders-1 for")
            && told.contains("Secret orders-admin, key password"),
        &told,
    );
    tells_no_password(&stage);
    let writes =
        || stage.plane.api.writes().iter().filter(|it| !it.lease && !it.is_progress()).count();
    let before = writes();
    stage.pass(seconds(150)).await;
    assert_eq!(writes(), before, "it says so once");
    secret(&stage, "orders-admin", &json!({ "password": NEW }));
    stage.becomes_ready().await;
    assert!(stage.condition("Stalled").is_none());
    stage.rests().await;
}

#[tokio::test(start_paused = true)]
async fn without_sa_a_group_fails_over_twice_in_a_row_and_gets_every_replica_back() {
    let often = json!({ "minimumIntervalSeconds": 0 });
    let stage = Stage::ready(Setup::new(85).spec(|spec| spec["failover"] = often)).await;
    // `sa` is disabled, as Microsoft's guide recommends, renamed, or locked after too many wrong
    // passwords.
    let person = |pod: &str| stage.connection("person", &direct(pod)).in_master();
    let dba = format!(
        "CREATE LOGIN [dba] WITH PASSWORD = N'{OLD}'; ALTER SERVER ROLE [sysadmin] ADD MEMBER \
         [dba];"
    );
    for pod in stage.pods() {
        person(&pod).run(&dba).await.unwrap();
    }
    person("orders-0").run("ALTER LOGIN [sa] DISABLE;").await.unwrap();
    person("orders-1").run("ALTER LOGIN [sa] WITH NAME = [root];").await.unwrap();
    stage.host.server("orders-2").unwrap().catalog.hold_login("sa", Hold::Locked).unwrap();
    // A frozen primary may still live. The other replicas drop its certificate, and later have to
    // import it again.
    for frozen in [false, true] {
        let before = stage.primary();
        if frozen {
            stage.freeze(&before);
        } else {
            assert!(stage.kill(&before));
        }
        let another = |stage: &Stage| !["", before.as_str()].contains(&stage.primary().as_str());
        stage.until("another primary", seconds(45), another).await;
        stage.thaw(&before);
        stage.becomes_ready_within(seconds(90)).await;
    }
    for (pod, number) in [("orders-0", 18_470), ("orders-1", 18_456), ("orders-2", 18_486)] {
        let refused = person(pod).run("SELECT 1 AS one;").await;
        assert_eq!(refused.err().and_then(|error| error.number()), Some(number), "{pod}");
    }
    let password =
        String::from_utf8(stage.host.secret("shop", "orders-admin", "password").unwrap()).unwrap();
    let unlock = format!("ALTER LOGIN [sa] WITH PASSWORD = N'{password}' UNLOCK;");
    let back = ["ALTER LOGIN [sa] ENABLE;", "ALTER LOGIN [root] WITH NAME = [sa];", &unlock];
    for (pod, statement) in stage.pods().iter().zip(back) {
        stage
            .connection_as("dba", &direct(pod), "dba", OLD)
            .in_master()
            .run(statement)
            .await
            .unwrap();
    }
    stage.ends_well(seconds(60), vec![]).await;
}

/// If a user changes the owner of the endpoint, all permissions on it are gone. SQL Server does not
/// report that.
#[tokio::test(start_paused = true)]
async fn rights_that_an_election_needs_are_given_back_while_it_waits_for_them() {
    let stage = Stage::ready(Setup::new(87)).await;
    let client = stage.client(1, Duration::from_millis(100));
    for pod in ["orders-1", "orders-2"] {
        let person = stage.connection("person", &direct(pod)).in_master();
        let taken = "REVOKE ALTER ANY ENDPOINT FROM [quorate_act]; REVOKE CONTROL ON \
                     ENDPOINT::[quorate_endpoint] FROM [quorate_act];";
        person.run(taken).await.unwrap();
    }
    stage.isolate("orders-0");
    stage.routed_elsewhere("orders-0", seconds(40)).await;
    stage.heal_all();
    stage.ends_well(seconds(90), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_changes_while_no_operator_runs_locks_nobody_out() {
    let stage = Stage::ready(Setup::new(8_641).spec(|spec| spec["disableSa"] = true.into())).await;
    stage.pass(seconds(10)).await;
    let words = json!({ "look": "New-word-1", "act": "New-word-2", "admin": "New-word-3" });
    for is_deleted in [false, true] {
        stage.stop("operator").await;
        if is_deleted {
            stage.plane.api.remove("person", "secrets", "shop", "orders-operator", None);
        } else {
            stage.with(
                ("v1", "Secret"),
                ("shop", "orders-operator"),
                ("stringData", words.clone()),
            );
        }
        stage.start("operator");
        stage.pass(seconds(40)).await;
        stage.becomes_ready().await;
        for pod in stage.replicas() {
            assert_eq!(stage.as_administrator(&pod, "SELECT N'in'").await, Ok(vec!["in".into()]));
        }
    }
}
