//! What administrators and their tools do.

use super::{Year, wait};
use crate::stage::{
    Stage,
    clients::direct,
    condition_of, seconds,
    upgrade::{SCRIPT, with_application},
    worker::Worker,
};
use quorate::cli::print_upgrade::UpgradeArguments;
use serde_json::{Value, json};

/// Runs a batch on the primary.
pub async fn run(stage: &Stage, text: &str) -> Vec<Vec<tiberius::Row>> {
    let answer = stage
        .connection("dba", &stage.read_write())
        .in_master()
        .run_within(seconds(60), text)
        .await;
    answer.unwrap_or_else(|error| stage.fail(&format!("{text}: {error}")))
}

/// Drops a database on every replica, as soon as nothing uses it.
pub async fn drop_database(stage: &Stage, name: &str) {
    let text = format!("IF DB_ID(N'{name}') IS NOT NULL DROP DATABASE [{name}];");
    let count = stage.spec()["asynchronous"]["replicas"].as_u64().unwrap_or_default();
    let asynchronous = (0..count).map(|ordinal| format!("{}-a-{ordinal}", stage.name()));
    for pod in stage.replicas().into_iter().chain(asynchronous) {
        let from = stage.plane.clock.elapsed();
        while let Err(error) = stage.connection("dba", &direct(&pod)).in_master().run(&text).await {
            stage.check(
                stage.plane.clock.elapsed() - from < seconds(120),
                &format!("{pod}: {text} {error}"),
            );
            stage.pass(seconds(2)).await;
        }
    }
}

fn is_finished(request: &Value) -> bool {
    condition_of(request, "Succeeded").is_some_and(|(status, _)| status != "Unknown")
}

impl Year<'_> {
    /// Waits for the answers to all requests. Then only Git has them.
    pub(super) async fn finish_requests(&mut self) {
        let api = &self.stage.plane.api;
        for plural in ["failovers", "backups"] {
            wait(self.stage, "requests are answered", |_| {
                api.all(plural, "shop").iter().all(|it| is_finished(it))
            })
            .await;
            for request in api.all(plural, "shop") {
                api.remove(
                    "person",
                    plural,
                    "shop",
                    request["metadata"]["name"].as_str().unwrap(),
                    None,
                );
                self.git.retain(|older| older["spec"]["mode"] != request["spec"]["mode"]);
                self.git.push(Value::clone(&request));
            }
        }
    }

    /// Applies the last request of each kind again, and a `Backup`. Nobody accepts a loss this
    /// time.
    pub(super) async fn requests_again(&mut self) {
        let stage = self.stage;
        let apply = |kind: &str, name: &str, spec| {
            stage.with(("quorate.dev/v1alpha1", kind), ("shop", name), ("spec", spec))
        };
        let writer = stage.client(self.next(), seconds(1));
        for it in &self.git {
            apply(
                it["kind"].as_str().unwrap(),
                it["metadata"]["name"].as_str().unwrap(),
                it["spec"].clone(),
            );
        }
        apply("Backup", "before-release", json!({ "availabilityGroup": stage.name() }));
        self.finish_requests().await;
        writer.stop().await;
    }

    pub(super) async fn apply_again(&mut self) {
        self.stage.delete_group().await;
        self.stage.apply();
    }

    pub(super) async fn secret_vanishes(&mut self) {
        let all =
            ["operator", "admin", "tls", "ca-key", "tls-history", "certificates", "backup-login"];
        let name = format!("{}-{}", self.stage.name(), self.random.pick(&all));
        self.stage.plane.history.note("fault", format!("Secret {name} vanishes"));
        self.stage.plane.api.remove("fault", "secrets", "shop", &name, None);
        if name.ends_with("-admin") {
            // Older volumes have a password of `sa` that nobody knows any more.
            self.snapshot = None;
        }
        if self.random.chance(50) {
            self.operator_update().await;
        }
        self.stage.pass(seconds(70)).await;
    }

    /// The backup pod gets the new image, too.
    pub(super) async fn operator_update(&mut self) {
        *self.stage.image.lock().unwrap() = format!("quorate:{}", self.next());
        self.stage.stop(&self.operator()).await;
        self.stage.start(&self.operator());
    }

    /// A database that cannot join is named, and outlasts a failover on the primary alone.
    pub(super) async fn create_database(&mut self) {
        let stage = self.stage;
        let name = format!("scratch_{}", self.next());
        let primary = stage.primary();
        run(stage, &format!("CREATE DATABASE [{name}]; ALTER DATABASE [{name}] SET READ_ONLY;"))
            .await;
        wait(stage, "a warning", |stage| {
            stage.events("DatabaseNotInGroup").concat().contains(&name)
        })
        .await;
        stage.kill(&primary);
        stage.pass(seconds(30)).await;
        wait(stage, "it is back", |stage| {
            stage.group()["status"]["warnings"].to_string().contains(&name)
        })
        .await;
        let answer = stage
            .connection("dba", &direct(&primary))
            .in_master()
            .run(&format!("USE [{name}];"))
            .await;
        stage.check(answer.is_ok(), &format!("{name} on {primary}: {answer:?}"));
        drop_database(stage, &name).await;
    }

    /// The database is used outside the group, perhaps restored from a file, and added again.
    pub(super) async fn remove_database(&mut self) {
        let stage = self.stage;
        let file = format!("DISK = N'/backup/{}.bak'", self.next());
        let saved = stage.ledger.copy();
        run(stage, &format!("BACKUP DATABASE [orders] TO {file} WITH COPY_ONLY;")).await;
        run(stage, "ALTER AVAILABILITY GROUP [orders] REMOVE DATABASE [orders];").await;
        let says_so = |stage: &Stage| {
            stage.condition("Ready").is_some_and(|(_, reason)| reason == "DatabaseRemoved")
        };
        wait(stage, "it says so", says_so).await;
        stage.writes_rows(self.next()).await;
        if self.random.chance(50) {
            stage.plane.history.note("story", "a DBA restores the database from a file");
            stage.pass(seconds(1)).await;
            run(stage, &format!("RESTORE DATABASE [orders] FROM {file} WITH REPLACE;")).await;
            run(stage, "BACKUP DATABASE [orders] TO DISK = N'NUL';").await;
            stage.ledger.rewind(&saved);
        }
        run(stage, "ALTER AVAILABILITY GROUP [orders] ADD DATABASE [orders];").await;
    }

    /// The group lives with one replica for a while, restarts like that, and grows again.
    pub(super) async fn one_replica(&mut self) {
        let stage = self.stage;
        let usual = stage.spec();
        let writer = stage.client(self.next(), seconds(1));
        stage.change(|spec| {
            let several =
                ["asynchronous", "readOnlyRouting", "requiredSynchronizedSecondariesToCommit"];
            spec.as_object_mut().unwrap().retain(|field, _| !several.contains(&field.as_str()));
            crate::single::one_replica(spec);
        });
        wait(stage, "one pod", |stage| stage.names_of("pods", &stage.name()).len() == 1).await;
        wait(stage, "it is Ready", Stage::is_ready).await;
        stage.kill(&stage.primary());
        self.operator_update().await;
        stage.pass(seconds(30)).await;
        writer.stop().await;
        super::audit(stage, self.next()).await;
        self.note_moment().await;
        stage.change(|spec| *spec = usual);
    }

    /// A staged upgrade with a fault in it. If it succeeds, its manifest is applied again
    /// afterwards.
    pub(super) async fn upgrade(&mut self, keeps_name: bool) {
        let stage = self.stage;
        stage.plane.history.note("year", "Upgrade");
        ["shop-v1", "shop-v2"].iter().for_each(|service| stage.application(service, 1));
        let wanted = UpgradeArguments { no_database: !keeps_name, ..with_application() };
        let [group, mut upgrade] = stage.printed_automatic(wanted).await;
        let script = json!({ "01.sql": SCRIPT });
        stage.with(("v1", "ConfigMap"), ("shop", "orders-v2-sql"), ("data", script));
        stage.plane.api.kubectl_apply(&group).unwrap();
        wait(stage, "the stage is Ready", |stage| stage.is_whole("orders-v2")).await;
        let user = stage.user(self.next(), seconds(1));
        let worker = Worker::start(stage, "orders-v2", None);
        // Nobody approves it, so the stage is open until the time is over.
        let switch = if self.random.chance(40) { "Manual" } else { "Automatic" };
        upgrade["spec"]["approvals"] = json!({ "switch": switch });
        upgrade["spec"]["allowStageWrites"] = self.random.fork("writes").chance(50).into();
        upgrade["spec"]["readOnly"]["maximumSeconds"] = 90.into();
        if self.random.fork("transport").chance(50) {
            upgrade["spec"]["transport"] = "LogBackups".into();
            let copies_join = self.random.chance(80);
            stage.host.faults().set(|it| it.restored_copies_join = copies_join);
            self.count("UpgradeByLogBackups", 1);
        }
        stage.plane.api.kubectl_apply(&upgrade).unwrap();
        stage.pass(self.random.between(seconds(1), seconds(40))).await;
        match self.random.below(3) {
            0 => drop(stage.kill(&stage.primary())),
            1 => drop(stage.kill(&stage.primary_of("orders-v2"))),
            _ => self.operator_update().await,
        }
        stage.ends_on_one_side(user).await;
        worker.accounts(stage).await;
        self.count(&format!("Upgrade{}", stage.step()), 1);
        if stage.step() == "Succeeded" {
            stage.plane.api.remove("person", "rollingupgrades", "shop", "orders-v2", None);
            stage.pass(seconds(10)).await;
            stage.plane.api.kubectl_apply(&upgrade).unwrap();
            stage.pass(seconds(60)).await;
            stage.accounts_of(&[stage.primary_of("orders-v2")]).await;
        }
    }
}
