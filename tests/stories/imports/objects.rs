//! `spec.importFrom.serverObjectsSecret`, as `kubectl quorate assess` writes it.

use super::{arrives, following, importing};
use crate::{
    assess::assess,
    objects::{
        self, OBJECTS, PASSWORD, add_job, add_login, delete_job, gets_in, jobs_on, never_shows,
        run, settles, warning,
    },
    recovery::says,
    stage::{Setup, Stage, seconds},
    stream::site,
};
use serde_json::json;

const SECRET: &str = "orders-objects";

fn setup(seed: u64) -> Setup {
    importing(objects::setup(seed))
        .spec(|spec| spec["importFrom"]["serverObjectsSecret"] = SECRET.into())
}

async fn apply_secret(stage: &Stage) {
    let line = "-S sql1 -U sa -C --server-objects -";
    let (text, _) = assess(&stage.net, site::PASSWORD, line).await.unwrap();
    let (_, secret) = text.split_once("\n---\n").unwrap();
    stage.plane.api.kubectl_apply(&serde_saphyr::from_str(secret).unwrap()).unwrap();
}

async fn logins_on(stage: &Stage, pod: &str) -> Vec<String> {
    let query = "SELECT name FROM sys.sql_logins WHERE name LIKE N'___' ORDER BY name";
    run(stage, pod, query).await
}

#[tokio::test(start_paused = true)]
async fn the_secret_counts_until_the_cutover_and_never_afterwards() {
    let (stage, source) = following(setup(5_740)).await;
    stage.with(("v1", "Secret"), ("shop", "new"), ("stringData", json!({ "it": "New-word-2" })));
    let login = |name| json!({ "name": name, "passwordSecret": { "name": "new", "key": "it" } });
    stage.change(|spec| spec["logins"] = json!(["app", "new"].map(login)));
    source.run("CREATE TABLE orders.dbo.runs (job sysname, server sysname)").await;
    source.run(&["ann", "bob", "old"].map(add_login).concat()).await;
    source.run(&["nightly", "gone"].map(add_job).concat()).await;
    run(&stage, "orders-0", &add_login("own")).await;
    apply_secret(&stage).await;
    settles(&stage).await;
    assert_eq!(logins_on(&stage, "orders-1").await, ["ann", "bob", "old", "own"]);
    assert_eq!(jobs_on(&stage, "orders-0").await, ["gone 0", "nightly 0"]);

    source.run(&(delete_job("gone") + "DROP LOGIN old; DROP LOGIN bob;")).await;
    source.run(&["app", "bob"].map(add_login).concat()).await;
    source.run("USE orders; CREATE USER app FOR LOGIN app; CREATE USER bob FOR LOGIN bob").await;
    source.run("USE master").await;
    apply_secret(&stage).await;
    source.backup("TAIL").await;
    says(&stage, "Imported", "Imported", 25).await;
    for (login, password) in [("app", "New-word-2"), ("bob", PASSWORD)] {
        let client = stage.connection_as("shop", &stage.read_write(), login, password);
        client.run("SELECT 1").await.unwrap();
    }
    arrives(&stage).await;
    settles(&stage).await;
    assert_eq!(
        run(&stage, "orders-0", "SELECT DISTINCT job FROM orders.dbo.runs").await,
        ["nightly"]
    );

    run(&stage, "orders-0", "DROP LOGIN ann").await;
    settles(&stage).await;
    stage.crash("operator").await;
    stage.start("operator");
    settles(&stage).await;
    stage.plane.api.remove("person", "secrets", "shop", SECRET, None);
    settles(&stage).await;
    for pod in stage.replicas() {
        assert_eq!(logins_on(&stage, &pod).await, ["app", "bob", "new", "own"]);
        assert!(gets_in(&stage, &pod, "app", "New-word-2").await);
    }
    never_shows(&stage, &[PASSWORD]);
}

#[tokio::test(start_paused = true)]
async fn a_change_that_an_import_sets_back_has_an_event() {
    let (stage, source) = following(setup(5_745)).await;
    source.run(&(add_login("ann") + &add_job("nightly"))).await;
    apply_secret(&stage).await;
    settles(&stage).await;
    assert_eq!(stage.events("ObjectOverwritten"), [""; 0]);
    run(&stage, "orders-0", &(delete_job("nightly") + "ALTER LOGIN ann DISABLE")).await;
    settles(&stage).await;
    let told = stage.events("ObjectOverwritten").concat();
    for words in ["nightly", "ann", "make it in Secret orders-objects, or after the cutover"] {
        assert!(told.contains(words), "{told}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_missing_or_damaged_secret_is_named_drops_nothing_and_lets_no_writer_in() {
    let setup = setup(5_741).spec(|spec| spec["serverObjects"]["agentJobs"] = "Ignore".into());
    let (stage, source) = following(setup).await;
    assert!(warning(&stage, "ObjectRefused").await.contains("orders-objects does not exist"));
    source.run(&(add_login("ann") + &add_job("nightly"))).await;
    apply_secret(&stage).await;
    assert!(warning(&stage, "NotCopied").await.contains("the jobs in Secret orders-objects"));
    says(&stage, OBJECTS, "Healthy", 60).await;
    stage.plane.api.remove("person", "secrets", "shop", SECRET, None);
    stage.with(
        ("v1", "Secret"),
        ("shop", SECRET),
        ("stringData", json!({ "logins.json": PASSWORD })),
    );
    source.backup("TAIL").await;
    stage.pass(seconds(60)).await;
    for kind in ["Ready", "Imported"] {
        assert!(says(&stage, kind, "CuttingOver", 0).await.contains("key logins.json is damaged"));
    }
    assert!(!gets_in(&stage, "orders-0", "ann", PASSWORD).await);
    stage.change(|spec| {
        drop(spec["importFrom"].as_object_mut().unwrap().remove("serverObjectsSecret"))
    });
    arrives(&stage).await;
    assert!(gets_in(&stage, "orders-0", "ann", PASSWORD).await);
    never_shows(&stage, &[PASSWORD]);
}
