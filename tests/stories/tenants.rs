//! A tenant who has a database, or only a login, must not gain rights through anything that the
//! operator does there.

use crate::stage::{Setup, Stage, clients::direct, seconds, seeds, upgrade::SCRIPT};
use kube::api::{Api, Patch, PatchParams};
use quorate::api::v1alpha1::RollingUpgrade;
use serde_json::json;
use std::time::Duration;

const PASSWORD: &str = "Old-word-1";
/// An attack by the owner of a database. When an administrator defines something in the database,
/// this trigger makes the owner's login an administrator.
const TRAP: &str = "CREATE TRIGGER [trap] ON DATABASE FOR DDL_DATABASE_LEVEL_EVENTS AS
BEGIN TRY EXEC (N'USE master; GRANT CONTROL SERVER TO [shop];'); END TRY BEGIN CATCH END CATCH;";

/// Whether a login was made an administrator on the primary of a group.
fn has_fallen(stage: &Stage, group: &str) -> bool {
    let data = stage.host.server(&stage.primary_of(group)).unwrap().catalog.read();
    data.permissions.iter().any(|permission| permission.name == "CONTROL SERVER")
}

async fn with_owner(seed: u64) -> Stage {
    let logins = json!([{
        "name": "shop", "passwordSecret": { "name": "shop-db", "key": "password" },
        "databases": [{ "name": "orders", "roles": ["db_owner"] }],
    }]);
    let stage = Stage::empty(Setup::new(seed).spec(|spec| spec["logins"] = logins));
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "shop-db", "namespace": "shop" },
        "stringData": { "password": PASSWORD },
    });
    stage.plane.api.kubectl_apply(&secret).unwrap();
    stage.start("operator");
    stage.apply();
    stage.becomes_ready().await;
    stage
}

#[tokio::test(start_paused = true)]
async fn the_owner_of_a_database_gains_nothing_when_its_users_are_put_right() {
    let stage = with_owner(701).await;
    let person = stage.connection("person", "orders-rw.shop.svc");
    let owner = stage.connection_as("owner", "orders-rw.shop.svc", "shop", PASSWORD);
    owner.run(TRAP).await.unwrap();
    // The trap works: it catches an administrator who defines something in the database.
    person.run("ALTER ROLE [db_owner] DROP MEMBER [shop];").await.unwrap();
    assert!(has_fallen(&stage, "orders"));
    let master = stage.connection("person", "orders-rw.shop.svc").in_master();
    master.run("REVOKE CONTROL SERVER FROM [shop];").await.unwrap();
    assert!(!has_fallen(&stage, "orders"));
    let members = "SELECT COUNT(*) AS found FROM sys.database_role_members AS m WHERE \
                   m.member_principal_id = USER_ID(N'shop');";
    for _ in 0..60 {
        stage.pass(seconds(1)).await;
        if person.run(members).await.unwrap()[0][0].get::<i32, _>(0) == Some(1) {
            break;
        }
    }
    assert_eq!(
        person.run(members).await.unwrap()[0][0].get::<i32, _>(0),
        Some(1),
        "the role was given back"
    );
    assert!(!has_fallen(&stage, "orders"));
}

#[tokio::test(start_paused = true)]
async fn the_owner_of_a_database_gains_nothing_by_a_staged_upgrade() {
    let (stage, user) = Stage::staged(Setup::new(702), SCRIPT).await;
    stage.connection("person", "orders-rw.shop.svc").run(TRAP).await.unwrap();
    stage.upgrade(|_| {});
    assert_eq!(stage.is_over_within(seconds(200)).await, "Succeeded");
    assert!(!has_fallen(&stage, "orders") && !has_fallen(&stage, "orders-v2"));
    stage.ends_on_one_side(user).await;
}

#[tokio::test(start_paused = true)]
async fn a_login_that_takes_locks_in_master_stops_no_failover() {
    let stage = with_owner(703).await;
    let lock = "EXEC sp_getapplock @Resource = N'quorate', @LockMode = N'Exclusive', @LockOwner = \
                N'Session';";
    let holders = stage.pods().into_iter().map(|pod| {
        stage.connection_as("owner", &direct(&pod), "shop", PASSWORD).in_master().kept()
    });
    let holders: Vec<_> = holders.collect();
    for holder in &holders {
        holder.run(lock).await.unwrap();
    }
    assert!(stage.kill("orders-0"));
    stage.routed_elsewhere("orders-0", seconds(9)).await;
    stage.ends_well(seconds(60), vec![]).await;
}

/// A user who may write a status could name groups in it that belong to other users.
#[tokio::test(start_paused = true)]
async fn a_record_that_names_other_groups_than_the_spec_is_not_followed() {
    let (stage, user) = Stage::staged(Setup::new(704), SCRIPT).await;
    stage.upgrade(|spec| spec["approvals"] = json!({ "start": "Manual" }));
    stage
        .until("it waits for a person", seconds(200), |stage| stage.step() == "ReadyForUpgrade")
        .await;
    let api: Api<RollingUpgrade> = Api::namespaced(stage.plane.api.client("tenant"), "shop");
    let forged =
        json!({ "status": { "record": { "inputs": { "desired": { "namespace": "payroll" } } } } });
    api.patch_status("shop-v2", &PatchParams::default(), &Patch::Merge(&forged)).await.unwrap();
    stage.upgrade(|spec| spec["approved"] = json!(["Start"]));
    stage.pass(seconds(60)).await;
    let conditions = stage.rolling_upgrade()["status"]["conditions"].to_string();
    stage.check(
        conditions.contains("status.record and the spec name different groups"),
        &conditions,
    );
    let before = stage.ledger.acknowledged();
    stage.pass(seconds(10)).await;
    stage.check(stage.ledger.acknowledged() > before, "production is open");
    user.stop().await;
}

/// The operator keeps the pods of members, and an instance that an attacker controls may name any
/// member.
#[tokio::test(start_paused = true)]
async fn a_member_with_a_high_number_gets_no_hundred_pods() {
    let stage = Stage::ready(Setup::new(708)).await;
    let add = "ALTER AVAILABILITY GROUP [orders] ADD REPLICA ON N'orders-100' WITH (
        ENDPOINT_URL = N'tcp://orders-100.orders-replicas.shop.svc:5022', AVAILABILITY_MODE = SYNCHRONOUS_COMMIT,
        FAILOVER_MODE = EXTERNAL, SEEDING_MODE = AUTOMATIC)";
    stage.connection("person", "orders-rw.shop.svc").in_master().run(add).await.unwrap();
    for _ in 0..300 {
        stage.pass(Duration::from_millis(100)).await;
        let set = stage.plane.api.find("statefulsets", "shop", "orders").unwrap();
        stage.check(set["spec"]["replicas"] == 3, &format!("{} pods", set["spec"]["replicas"]));
    }
    stage.ends_well(seconds(60), vec![]).await;
}

/// A list that contains such an object cannot be read as a whole.
#[tokio::test(start_paused = true)]
async fn an_upgrade_that_is_nested_too_deep_to_be_read_stops_no_other() {
    let (stage, user) = Stage::staged(Setup::new(705), SCRIPT).await;
    let template = (0..121).fold(json!({}), |inner, _| json!({ "a": inner }));
    let slot = |name: &str| json!({ "availabilityGroup": name, "endpoint": name });
    let deep = json!({
        "apiVersion": "quorate.dev/v1alpha1", "kind": "RollingUpgrade",
        "metadata": { "name": "deep", "namespace": "shop" },
        "spec": {
            "production": slot("a"), "stage": slot("b"), "traffic": { "service": "c" },
            "script": { "job": { "template": template } },
        },
    });
    stage.plane.api.kubectl_apply(&deep).unwrap();
    // The next leader has to read everything again.
    stage.crash("operator").await;
    stage.start("operator");
    stage.upgrade(|_| {});
    assert_eq!(stage.is_over_within(seconds(200)).await, "Succeeded");
    stage.ends_on_one_side(user).await;
}

/// Applies the group, and checks that it gets no pods and that the status says why.
async fn is_refused(stage: &Stage, word: &str) {
    stage.start("operator");
    stage.apply();
    stage.until("it is said", seconds(30), |stage| stage.message("Ready").contains(word)).await;
    stage.pass(seconds(20)).await;
    stage.check(
        stage.plane.api.find("statefulsets", "shop", "orders").is_none(),
        "there is a StatefulSet",
    );
}

#[tokio::test(start_paused = true)]
async fn a_volume_that_somebody_else_left_under_a_name_of_the_group_is_not_mounted() {
    let stage = Stage::empty(Setup::new(706));
    let claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": { "name": "data-orders-1", "namespace": "shop" },
        "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } },
    });
    stage.plane.api.make("somebody", claim.clone());
    is_refused(&stage, "label it quorate.dev/group=orders").await;
    // This time the volume belonged to the group and was restored from a snapshot.
    let mut labelled = claim;
    labelled["metadata"]["labels"] = json!({ "quorate.dev/group": "orders" });
    stage.plane.api.kubectl_apply(&labelled).unwrap();
    stage.becomes_ready().await;
}

#[tokio::test(start_paused = true)]
async fn the_token_of_a_service_account_is_given_to_no_pod() {
    let admin = json!({ "name": "deployer", "key": "token" });
    let stage = Stage::empty(Setup::new(707).spec(|spec| spec["adminSecret"] = admin));
    let token = json!({
        "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token",
        "metadata": { "name": "deployer", "namespace": "shop", "annotations": { "kubernetes.io/service-account.name": "deployer" } },
        "stringData": { "token": "Secret-1-word" },
    });
    stage.plane.api.kubectl_apply(&token).unwrap();
    is_refused(&stage, "service account token").await;
}

#[tokio::test(start_paused = true)]
async fn the_certificate_of_somebody_else_is_not_served_because_of_its_name() {
    let stage = Stage::empty(Setup::new(708));
    let ingress = json!({
        "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls",
        "metadata": { "name": "orders-tls", "namespace": "shop" },
        "stringData": { "tls.crt": "of an ingress", "tls.key": "of an ingress" },
    });
    stage.plane.api.kubectl_apply(&ingress).unwrap();
    is_refused(&stage, "orders-tls exists and does not belong to this group").await;
}

#[tokio::test(start_paused = true)]
async fn a_role_that_is_taken_out_of_the_spec_is_taken_from_the_user() {
    let stage = with_owner(709).await;
    let person = stage.connection("person", "orders-rw.shop.svc");
    person.run("CREATE ROLE [clerks]; ALTER ROLE [clerks] ADD MEMBER [shop];").await.unwrap();
    stage.change(|spec| spec["logins"][0]["databases"][0]["roles"] = json!(["db_datareader"]));
    let roles = "SELECT r.name FROM sys.database_role_members AS m JOIN sys.database_principals AS r
        ON r.principal_id = m.role_principal_id WHERE m.member_principal_id = USER_ID(N'shop') ORDER BY r.name;";
    let mut found = Vec::new();
    for _ in 0..60 {
        stage.pass(seconds(1)).await;
        let rows = person.run(roles).await.unwrap();
        found = rows[0].iter().map(|row| row.get::<&str, _>(0).unwrap().to_owned()).collect();
        if found == ["clerks", "db_datareader"] {
            return;
        }
    }
    stage.check(false, &format!("the user has {found:?}"));
}

/// An attacker who controls the instances of one group can make them answer anything. The operator
/// still has to look after the other groups.
#[tokio::test(start_paused = true)]
async fn instances_that_say_anything_hold_up_no_failover_of_another_group() {
    for seed in seeds([0]) {
        let (stage, user) = Stage::staged(Setup::new(720 + seed), SCRIPT).await;
        stage.host.door().lies("orders-v2", seed);
        stage.until("it shows", seconds(60), |stage| !stage.is_whole("orders-v2")).await;
        stage.pass(seconds(30)).await;
        assert!(stage.kill("orders-0"));
        stage.routed_elsewhere("orders-0", seconds(9)).await;
        stage.becomes_ready().await;
        let faults = stage.events("OperatorFault").join("; ");
        stage.check(faults.is_empty(), &faults);
        let group = stage.plane.api.find("availabilitygroups", "shop", "orders-v2").unwrap();
        stage.check(group.to_string().len() < 100_000, "what they say stays small");
        user.stop().await;
    }
}

/// Who may write a group need not have the right to change pods.
#[tokio::test(start_paused = true)]
async fn a_pod_of_somebody_else_with_the_name_of_a_replica_gets_no_labels() {
    let stage = Stage::empty(
        Setup::new(740).spec(|spec| spec["pod"] = json!({ "labels": { "app": "shop" } })),
    );
    let metadata = json!({ "name": "orders-2", "namespace": "shop", "labels": { "app": "other" } });
    let containers = json!([{ "name": "other", "image": "other:1" }]);
    let other = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": { "containers": containers } });
    stage.plane.api.make("somebody", other);
    stage.start("operator");
    stage.apply();
    let label = |pod: &str| {
        stage.plane.api.find("pods", "shop", pod).unwrap_or_default()["metadata"]["labels"]["app"]
            .clone()
    };
    stage.until("the others are there", seconds(30), |_| label("orders-1") == "shop").await;
    stage.change(|spec| spec["pod"]["labels"]["app"] = "shop-2".into());
    stage.until("they have it", seconds(30), |_| label("orders-1") == "shop-2").await;
    stage.pass(seconds(10)).await;
    stage.check(label("orders-2") == "other", "it is not the group's");
}
