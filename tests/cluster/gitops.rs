//! The examples, applied by the engines of Flux and Argo CD (`tests/lab/platforms/gitops`).

use std::{process::Command, thread};

use crate::{backup, shop::*, support::*, upgrade};

/// Its name is that of the group, as it often is.
const APPLICATION: &str = "orders";

struct Engine {
    name: &'static str,
    folder: tempfile::TempDir,
}

impl Engine {
    fn both() -> [Self; 2] {
        ["flux", "argocd"].map(|name| {
            let folder = tempfile::tempdir().unwrap();
            std::fs::write(
                folder.path().join("argocd-cm.yaml"),
                shell("kubectl kustomize deploy/argocd"),
            )
            .unwrap();
            Self { name, folder }
        })
    }

    fn run(&self, verb: &str, application: &str, manifests: &str) -> Result<String, String> {
        println!("{} {verb} {application}", self.name);
        let mut command = Command::new(
            std::env::var("QUORATE_GITOPS").expect("cargo lab test --only platforms sets it"),
        );
        command.arg("-folder").arg(self.folder.path()).args([
            "-name",
            application,
            self.name,
            verb,
        ]);
        attempt(&mut command, Some(manifests))
    }

    fn sync(&self, manifests: &str) {
        self.run("sync", APPLICATION, manifests).unwrap();
        assert_eq!(self.drift(manifests), "");
    }

    fn drift(&self, manifests: &str) -> String {
        self.run("diff", APPLICATION, manifests).unwrap()
    }

    /// Argo CD runs the `Backup` as a hook. Flux has it in a Kustomization on which that of the
    /// group depends.
    fn sync_after(&self, backup: &str, manifests: &str) -> Result<String, String> {
        if self.name == "flux" {
            return self
                .run("sync", "backup", backup)
                .and_then(|_| self.run("sync", APPLICATION, manifests));
        }
        self.run("sync", APPLICATION, &format!("{backup}\n---\n{manifests}"))
    }
}

fn example(name: &str) -> String {
    with_the_stand_in(&shell(&format!("cat deploy/examples/{name}.yaml")))
}

fn backup_of_the_guide() -> &'static str {
    let blocks = include_str!("../../docs/guides/monitoring.md").split("```");
    blocks
        .filter_map(|block| block.strip_prefix("yaml"))
        .find(|block| block.contains("kind: Backup"))
        .unwrap()
}

/// An engine that calls a group healthy too early fails here.
fn assert_in_force() {
    let group = group();
    assert_eq!(condition(&group, "Ready"), "True", "{}", group["status"]);
    assert_eq!(group["status"]["observedGeneration"], group["metadata"]["generation"]);
}

#[test]
#[ignore = "needs the lab"]
fn a_group_is_awaited_fails_over_without_drift_is_backed_up_before_an_update_and_survives_pruning()
{
    for engine in Engine::both() {
        let _namespaces = ["store", NAMESPACE].map(Namespace::new);
        lab(&["store", NAMESPACE]);
        let plain = example("three-synchronous") + "  failover: {minimumIntervalSeconds: 0}\n";
        engine.sync(&plain);
        assert_in_force();
        kill_the_primary(Writer::start());
        assert_eq!(engine.drift(&plain), "");
        let rows = sql("orders", "SELECT COUNT(*) FROM dbo.ledger");

        let protected = format!("{plain}  backup: {{store: {}}}\n", backup::store(Some(NAMESPACE)));
        let updated = protected.replace("memory: 4Gi", "memory: 3Gi");
        let refusal = engine.sync_after(backup_of_the_guide(), &updated).unwrap_err();
        assert!(
            refusal.contains("Backup") && refusal.contains("Failed"),
            "without a store: {refusal}"
        );
        assert_eq!(engine.drift(&updated), "AvailabilityGroup/orders\n");
        engine.sync(&protected);
        let before = pods();
        engine
            .sync_after(&backup_of_the_guide().replace("before-cu23", "second"), &updated)
            .unwrap();
        assert_in_force();
        let taken = kubectl_json(&["get", "agbk", "second", "-n", NAMESPACE]);
        assert_eq!(condition(&taken, "Succeeded"), "True");
        for (name, uid) in before {
            let pod = kubectl_json(&["get", "pod", &name, "-n", NAMESPACE]);
            assert_ne!(pod["metadata"]["uid"], uid);
            assert!(
                text(&taken, "/status/pointInTime") <= text(&pod, "/metadata/creationTimestamp")
            );
        }

        engine.run("sync", APPLICATION, "").unwrap();
        wait_until(180, "the group is pruned", || {
            try_group().err().filter(|_| pods().is_empty()).ok_or("it is there")
        });
        assert_eq!(engine.drift(""), "");
        engine.sync(&updated);
        assert_eq!(sql("orders", "SELECT COUNT(*) FROM dbo.ledger"), rows);
    }
}

#[test]
#[ignore = "needs the lab"]
fn the_other_examples_become_healthy_and_stay_in_sync() {
    let amazon = "s3.eu-central-1.amazonaws.com, bucket: shop-backups, region: eu-central-1";
    let backed_up = example("backup").replace(amazon, "'s3.store.svc:9000', bucket: backups");
    let application = upgrade::application("v1", (NAMESPACE, "orders"));
    let upgraded =
        [example("small"), example("job"), application, upgrade::staged(&upgrade::upgrade())];
    for engine in Engine::both() {
        let _store = Namespace::new("store");
        for manifests in [
            &backed_up,
            &example("twins"),
            &example("two-synchronous"),
            &example("two-plus-configuration-only"),
        ] {
            let _namespace = Namespace::new(NAMESPACE);
            lab(&["store", NAMESPACE]);
            engine.sync(&manifests.replace("requests: {cpu: \"2\"}", "requests: {cpu: 50m}"));
        }
        let _namespace = Namespace::new(NAMESPACE);
        engine.sync(&upgraded[..3].join("\n---\n"));
        // The old group stays read-only, so the upgrade is an application of its own.
        engine.run("sync", "shop-v2", &upgraded[3]).unwrap();
        assert_eq!(
            kubectl_json(&[&["get"], upgrade::UPGRADE.as_slice()].concat())["status"]["online"],
            "shop-v2"
        );
        assert_eq!(engine.run("diff", "shop-v2", &upgraded[3]).unwrap(), "");
        assert_eq!(engine.drift(&upgraded[..3].join("\n---\n")), "");
    }
}

#[test]
#[ignore = "needs the lab"]
fn one_client_has_every_row_after_two_printed_upgrades_and_the_loss_of_every_volume() {
    let [engine, _] = Engine::both();
    let _namespaces = ["store", NAMESPACE].map(Namespace::new);
    lab(&["store", NAMESPACE]);
    let store = backup::store(Some(NAMESPACE));
    engine.sync(&format!("{}  backup: {{store: {store}, logIntervalSeconds: 30}}\n", manifest()));
    let authority = engine.folder.path().join("ca.pem");
    let pem = kubectl(&[
        "get",
        "configmap/orders-ca",
        "-n",
        NAMESPACE,
        "-o",
        r"jsonpath={.data.ca\.crt}",
    ]);
    std::fs::write(&authority, pem).unwrap();
    let password = password();
    let client = || {
        let mut command = Command::new("lab");
        command.args(["writer", "--host", &host((NAMESPACE, "orders")), "--database=orders"]);
        command.arg("--ca").arg(&authority).env("LAB_PASSWORD", &password);
        command
    };
    let mut writer = Writer::spawn(client(), "ledger");
    let secret = manifest().split_once("\n---\n").unwrap().0.to_owned();
    let mut production = String::new();
    for (old, new) in [("orders", "orders-v2"), ("orders-v2", "orders-v3")] {
        writer.wait_for_more("writes on the old version");
        let printed = kubectl(&["quorate", "print-upgrade", old, "-n", NAMESPACE]);
        let script = format!(
            "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {new}-sql, namespace: {NAMESPACE}}}, \
             data: {{{new}.sql: 'CREATE TABLE dbo.[{new}] (id int)'}}}}"
        );
        let all = format!("{printed}\n---\n{script}");
        let object = ["rollingupgrade", "-n", NAMESPACE, new];
        let reaches = |step: &str| {
            wait_for(240, step, &object, |it| {
                (text(it, "/status/step") == step).then(|| it["status"].clone())
            })
        };
        thread::scope(|scope| {
            scope.spawn(|| engine.run("sync", new, &all).unwrap());
            reaches("ReadyForUpgrade");
            let approval = r#"--patch={"spec":{"approved":["Start"]}}"#;
            kubectl(&[&["patch", "--type=merge", approval], object.as_slice()].concat());
        });
        let status = reaches("Succeeded");
        upgrade::tell(&status);
        println!("rehearsal: {}; without backup: {}", status["rehearsal"], status["withoutBackup"]);
        assert_eq!(engine.run("diff", new, &all).unwrap(), "");
        writer.wait_for_more("writes on the new version");
        production = printed.split_once("\n---\n").unwrap().0.to_owned();
        engine.run("sync", new, &production).unwrap();
        engine.run("sync", old, if old == APPLICATION { &secret } else { "" }).unwrap();
        let pods = format!("--selector=quorate.dev/group={old}");
        kubectl(&["wait", "pods", &pods, "--for=delete", "-n", NAMESPACE, "--timeout=180s"]);
    }
    writer.wait_for_more("writes without the old groups");
    writer.stop();
    backup::back_up_once("orders-v3", 120);

    kubectl(&["delete", "availabilitygroup/orders-v3", "-n", NAMESPACE]);
    kubectl(&["delete", "persistentvolumeclaims", "--all", "-n", NAMESPACE]);
    engine.run("sync", "orders-v3", &production).unwrap();
    let report = writer.compare(client(), &[]).unwrap();
    println!("{} acknowledged rows, and every one is restored", report["acknowledged"]);
    sql("orders", "SELECT COUNT(*) FROM dbo.[orders-v2]; SELECT COUNT(*) FROM dbo.[orders-v3]");
}

#[test]
#[ignore = "needs the lab"]
fn the_crds_are_never_pruned() {
    let crds = shell("kubectl kustomize crds");
    for engine in Engine::both() {
        engine.run("sync", "crds", &crds).unwrap();
        engine.run("sync", "crds", "").unwrap();
        let deleted = shell(
            "kubectl get --kustomize crds \
             --output='jsonpath={.items[*].metadata.deletionTimestamp}'",
        );
        assert_eq!(deleted, "");
    }
}
