//! Namespaces that are restored under another name (docs/guides/snapshots.md).

use crate::releases::Release;
use crate::{
    recovery,
    releases::recording::Recording,
    stage::{
        Setup, Stage, budget, clients::direct_in, in_a_world_of_its_own, is_long, ledger::Told,
        seconds, snapshots::Including, upgrade::SCRIPT,
    },
    twins::regions::Regions,
    world::effects::{EDGES, at_effects},
};
use serde_json::json;
use std::collections::BTreeSet;

const EVERYTHING: Including = Including { status: true, pods: true };

fn clone_of(original: &Stage, including: Including) -> Stage {
    let clone = original.in_namespace("staging");
    clone.restore_namespace(&original.snapshot(), including);
    clone
}

async fn comes_up(clone: &Stage) {
    clone.until("an event says so", seconds(240), |clone| !clone.events("Cloned").is_empty()).await;
    clone.becomes_ready_within(seconds(180)).await;
}

/// The first column of what all instances answer.
async fn answers(stage: &Stage, query: &str) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for pod in stage.pods() {
        let connection = stage.connection("dba", &direct_in(&stage.namespace, &pod)).in_master();
        let rows = connection.run(query).await.unwrap().into_iter().flatten();
        all.extend(rows.map(|row| format!("{:?}", row.into_iter().next().unwrap())));
    }
    all
}

/// No address and no certificate of the clone is known to the other group, or leads to it.
async fn shares_nothing(clone: &Stage, other: &Stage) {
    let urls = answers(clone, "SELECT endpoint_url FROM sys.availability_replicas").await;
    assert!(
        urls.len() == clone.pods().len() && urls.iter().all(|url| url.contains(".staging.svc:")),
        "{urls:?}"
    );
    let certificates =
        "SELECT CERTENCODED(certificate_id) FROM sys.certificates WHERE name LIKE N'quorate%'";
    let own = answers(clone, certificates).await;
    assert!(own.len() == urls.len() && own.is_disjoint(&answers(other, certificates).await));
    let published = |stage: &Stage| {
        let map = stage
            .plane
            .api
            .find("configmaps", &stage.namespace, &format!("{}-ca", stage.name()))
            .unwrap();
        map["data"]["ca.crt"].as_str().unwrap().to_owned()
    };
    assert!(!published(clone).contains(&published(other)), "its clients trust the other group");
}

#[test]
fn a_clone_beside_its_original_becomes_a_group_of_its_own() {
    let cases = [(false, true), (true, false), (false, false), (true, true)];
    for (status, pods) in cases.into_iter().take(if is_long() { 4 } else { 1 }) {
        in_a_world_of_its_own(async {
            let (original, _bucket) = recovery::protected(recovery::setup(2_310)).await;
            // The first replica lacks rows.
            original.freeze("orders-0");
            original.writes_rows(1).await;
            original.stop("operator").await;
            let clone = clone_of(&original, Including { status, pods });
            original.thaw("orders-0");
            original.pass(seconds(20)).await;
            original.start("operator");
            let epoch = original.election()["epoch"].clone();
            comes_up(&clone).await;
            clone.accounts().await;
            shares_nothing(&clone, &original).await;
            assert_eq!(clone.events("CopyDropped").len(), 2);
            clone.kill(&clone.primary());
            clone.writes_rows(2).await;
            original.writes_rows(3).await;
            assert_eq!(original.election()["epoch"], epoch);
            assert_eq!(clone.election()["cloned"]["from"], "shop");
            clone.ends_well(seconds(180), vec![]).await;
            original.accounts().await;
        });
    }
}

#[test]
fn the_volumes_of_each_release_become_a_clone_without_their_original() {
    for release in Release::ALL {
        in_a_world_of_its_own(async {
            let original =
                Recording::read(release, "group").restore(Setup::new(2_311), seconds(1)).await;
            let clone = clone_of(&original, EVERYTHING);
            original.delete_namespace().await;
            clone.start("operator");
            comes_up(&clone).await;
            assert!(clone.ledger.acknowledged() > 0);
            clone.accounts().await;
        });
    }
}

#[tokio::test(start_paused = true)]
async fn a_clone_of_a_clone_keeps_a_witness_and_a_database_that_the_spec_does_not_list() {
    let original = Stage::ready(Setup::new(2_312).spec(|spec| {
        spec["synchronous"]["replicas"] = 2.into();
        spec["configurationOnly"] = json!({ "replicas": 1 });
    }))
    .await;
    original.writes_rows(1).await;
    original.change(|spec| spec["databases"] = json!([]));
    let clone = clone_of(&original, Including::default());
    comes_up(&clone).await;
    let second = clone.in_namespace("staging-2");
    second.restore_namespace(&clone.snapshot(), EVERYTHING);
    comes_up(&second).await;
    second.accounts().await;
}

#[test]
fn an_operator_that_dies_while_it_makes_a_clone_is_followed_by_one_that_ends_it() {
    for edge in EDGES {
        at_effects(edge, 30, 30, |effect| {
            in_a_world_of_its_own(async {
                let recording = Recording::read(Release::Format2, "group");
                let original = recording.restore(Setup::new(2_313), seconds(1)).await;
                let clone = clone_of(&original, Including::default());
                original.delete_namespace().await;
                clone.start("operator");
                let effects = clone.link("operator").effects;
                effects.count_only(|label| label.contains("@staging"));
                effects.stop_at(effect, edge);
                if !clone.dies_at_its_effect("operator", seconds(120), Stage::is_ready).await {
                    return false;
                }
                // The instances have the record, too.
                if edge == EDGES[1] {
                    clone.delete_group().await;
                    clone.apply();
                }
                clone.start("operator");
                clone.becomes_ready_within(seconds(300)).await;
                clone.accounts().await;
                true
            })
        });
    }
}

#[tokio::test(start_paused = true)]
async fn clones_of_twins_take_writes_and_leave_the_twins_alone() {
    let regions = Regions::linked(Setup::new(2_314), "Asynchronous").await;
    regions.east.writes_rows(1).await;
    regions.east.pass(seconds(3)).await;
    let rows = regions.east.ledger.rows(Told::Acknowledged);
    for (original, including) in
        [(&regions.east, EVERYTHING), (&regions.west, Including::default())]
    {
        let clone = clone_of(original, including);
        // The same operator reads the twin for the original, so the clone gets an address that
        // tells them apart.
        let name = original.spec()["twin"]["card"].as_str().unwrap().to_owned();
        let card = clone.host.secret("staging", &name, quorate::model::twin::CARD).unwrap();
        let mut card: serde_json::Value = serde_json::from_slice(&card).unwrap();
        card["address"] = name.as_str().into();
        let data = json!({ quorate::model::twin::CARD: card.to_string() });
        clone.with(("v1", "Secret"), ("staging", &name), ("stringData", data));
        let mut twin = clone.net.host(&name).listen(1433).await.unwrap();
        tokio::select! {
            () = comes_up(&clone) => {}
            _ = twin.accept() => clone.fail("the operator reads the twin for the clone"),
        }
        assert_eq!(clone.rows_of(&clone.primary()).await, rows);
        clone.writes_rows(2).await;
        shares_nothing(&clone, regions.other(original)).await;
        assert!(clone.events("TwinIgnored").concat().contains("remove it"));
        assert!(
            clone
                .plane
                .api
                .find("services", "staging", &format!("{}-twin", clone.name()))
                .is_none()
        );
        clone.change(|spec| drop(spec.as_object_mut().unwrap().remove("twin")));
        clone
            .until("it may get a twin", seconds(30), |it| {
                it.election()["cloned"]["ignoresTwin"] == false
            })
            .await;
        clone.delete_namespace().await;
    }
    regions.follows(&regions.west).await;
    assert_eq!(regions.west.rows_of(&regions.west.primary()).await, rows);
}

#[test]
fn a_clone_from_the_middle_of_an_upgrade_leaves_that_upgrade_alone() {
    let cases = [
        ("RunningScript", true, "delete this RollingUpgrade"),
        ("Synchronizing", false, "[DatabaseInTheWay]"),
    ];
    for (step, status, refusal) in cases.into_iter().take(if is_long() { 2 } else { 1 }) {
        in_a_world_of_its_own(async {
            let (original, user) = Stage::staged(Setup::new(2_315), SCRIPT).await;
            original.upgrade(|_| {});
            assert!(original.comes_to(step).await);
            let has_job = |stage: &Stage| !stage.plane.api.all("jobs", "shop").is_empty();
            original
                .until("the script", seconds(30), |stage| step != "RunningScript" || has_job(stage))
                .await;
            let clone = clone_of(&original, Including { status, pods: true });
            original.ends_on_one_side(user).await;
            assert_eq!(original.step(), "Succeeded");
            comes_up(&clone).await;
            clone
                .until("the stage, too", seconds(120), |clone| clone.events("Cloned").len() == 2)
                .await;
            clone.writes_rows(2).await;
            let upgrade = clone.plane.api.find("rollingupgrades", "staging", "shop-v2").unwrap();
            assert!(upgrade["status"]["conditions"].to_string().contains(refusal), "{upgrade}");
            assert!(clone.group()["status"]["upgrade"].is_null());
        });
    }
}

#[tokio::test(start_paused = true)]
async fn no_secret_of_a_ready_clone_has_a_password_of_its_original() {
    budget(90_000);
    let (original, _bucket) = recovery::protected(recovery::setup(2_316).spec(|spec| {
        spec["logins"] = json!([{ "name": "shop", "connectionSecret": "shop-db" }]);
    }))
    .await;
    let value = |namespace: &str, secret: &str, key: &str| {
        String::from_utf8(original.host.secret(namespace, secret, key).unwrap()).unwrap()
    };
    let clone = clone_of(&original, Including::default());
    clone.becomes_ready_within(seconds(400)).await;
    let mut all = String::new();
    for secret in clone.plane.api.all("secrets", "staging") {
        let name = secret["metadata"]["name"].as_str().unwrap();
        all.extend(
            secret["data"].as_object().unwrap().keys().map(|key| value("staging", name, key)),
        );
    }
    for (secret, key) in [
        ("orders-admin", "password"),
        ("orders-operator", "admin"),
        ("orders-operator", "act"),
        ("orders-operator", "look"),
        ("orders-backup-login", "password"),
        ("orders-backup-access", "orders-0"),
        ("shop-db", "password"),
    ] {
        clone.check(!all.contains(&value("shop", secret, key)), &format!("it has {secret} {key}"));
    }
    for (login, secret) in [("sa", "orders-admin"), ("shop", "shop-db")] {
        for namespace in ["shop", "staging"] {
            let password = value(namespace, secret, "password");
            let client = clone.connection_as("app", &clone.read_write(), login, &password);
            let enters = client.in_master().run("SELECT 1").await.is_ok();
            clone.check(enters == (namespace == "staging"), &format!("{login} of {namespace}"));
        }
    }
    clone.stop("operator").await;
    clone.start("operator");
    clone.writes_rows(1).await;
    clone.ends_well(seconds(180), vec![]).await;
}
