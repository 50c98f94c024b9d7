//! Events in which data comes back from backups or snapshots. Only the former are counted as
//! restores.

use super::{
    Year, features, is_well,
    people::{drop_database, run},
    wait,
};
use crate::{
    recovery::give_secret,
    stage::{Stage, ledger::Told, seconds, snapshots::Including},
    world::bucket::Bucket,
};
use serde_json::{Value, json};
use std::{collections::BTreeSet, time::Duration};

/// The log interval, and the time that a backup may take.
const SAVED: Duration = Duration::from_secs(45);

impl Year<'_> {
    /// Remembers the rows of this moment, once the backups have it.
    pub(super) async fn note_moment(&mut self) {
        let stage = self.stage;
        // After a break in the log, the backups begin again within an interval.
        stage.pass(SAVED).await;
        stage.writes_rows(self.next()).await;
        stage.pass(seconds(2)).await;
        self.moments.push((stage.plane.clock.stamp(), stage.rows_of(&stage.primary()).await));
        stage.pass(seconds(2)).await;
        stage.writes_rows(self.next()).await;
        stage.pass(SAVED).await;
    }

    /// Restores this moment and an earlier one beside the living database, whatever has happened
    /// since.
    pub(super) async fn restore_moment(&mut self) {
        let earlier = (!self.moments.is_empty()).then(|| self.random.pick(&self.moments).clone());
        self.note_moment().await;
        for (moment, rows) in earlier.into_iter().chain(self.moments.last().cloned()) {
            let restored = self.rows_at(&moment).await;
            let differing = &restored ^ &rows;
            self.stage.check(
                differing.is_empty(),
                &format!("the restore of {moment} differs in {differing:?}"),
            );
        }
    }

    async fn rows_at(&mut self, moment: &str) -> BTreeSet<i64> {
        let stage = self.stage;
        let name = format!("before_{}", self.next());
        let database =
            json!({ "name": name, "restoreFrom": { "database": "orders", "pointInTime": moment } });
        stage.change(|spec| spec["databases"] = json!([{ "name": "orders" }, database]));
        let has_arrived = |stage: &Stage| {
            let line = &stage.group()["status"]["databases"][1];
            stage.is_ready() && line["name"] == name.as_str() && line["state"] == "Synchronized"
        };
        wait(stage, &format!("{moment} is restored"), has_arrived).await;
        self.count("restores", 1);
        let answer = run(stage, &format!("SELECT id FROM [{name}].dbo.ledger;")).await;
        stage.change(|spec| spec["databases"] = json!([{ "name": "orders" }]));
        stage.pass(seconds(2)).await;
        run(
            stage,
            &format!("ALTER AVAILABILITY GROUP [{}] REMOVE DATABASE [{name}];", stage.name()),
        )
        .await;
        drop_database(stage, &name).await;
        answer.iter().flatten().map(|row| row.get::<i32, _>(0).unwrap().into()).collect()
    }

    fn including(&mut self) -> Including {
        Including { status: self.random.chance(30), pods: self.random.chance(50) }
    }

    pub(super) async fn volumes_go_back(&mut self) {
        self.note_moment().await;
        if self.random.chance(50) {
            self.stage.delete_group().await;
        }
        self.stage.put_back(self.snapshot.as_ref().unwrap());
        self.stage.apply();
        Box::pin(self.stage.starts_from_its_snapshot()).await;
    }

    pub(super) async fn namespace_goes_back(&mut self) {
        self.note_moment().await;
        self.stage.delete_namespace().await;
        let including = self.including();
        self.stage.restore_namespace(self.snapshot.as_ref().unwrap(), including);
        Box::pin(self.stage.starts_from_its_snapshot()).await;
    }

    /// A clone comes from a snapshot in the middle of writes, or from the same manifest and the
    /// backups.
    pub(super) async fn make_clone(&mut self) {
        if let Some(older) = self.clone.take() {
            older.delete_namespace().await;
        }
        let stage = self.stage;
        let clone = stage.in_namespace(&format!("staging-{}", self.next()));
        if self.twins.is_some() || self.random.chance(60) {
            let writer = stage.client(self.next(), Duration::from_millis(200));
            stage.pass(self.random.between(seconds(1), seconds(3))).await;
            clone.restore_namespace(&stage.snapshot(), self.including());
            writer.stop().await;
            let in_flight =
                &stage.ledger.rows(Told::Acknowledged) - &clone.ledger.rows(Told::Acknowledged);
            in_flight.into_iter().for_each(|row| clone.ledger.enter(row, Told::Unknown));
            wait(&clone, "it is a clone", |clone| !clone.events("Cloned").is_empty()).await;
        } else {
            stage.pass(SAVED).await;
            clone.ledger.rewind(&stage.ledger);
            self.restore_group(&clone, stage.group()["status"]["backup"]["line"].clone()).await;
        }
        self.clone = Some(clone);
    }

    /// Every volume and every object is lost while a client writes.
    pub(super) async fn disaster(&mut self) {
        let stage = self.stage;
        let safe = stage.ledger.rows(Told::Acknowledged);
        let writer = stage.client(self.next(), seconds(2));
        stage.pass(SAVED).await;
        let line = stage.group()["status"]["backup"]["line"].clone();
        stage.delete_namespace().await;
        writer.stop().await;
        if self.clone.is_some() {
            // The clone is the last to write to the folder.
            stage.pass(SAVED).await;
        }
        self.restore_group(stage, line).await;
        let rows = stage.rows_of(&stage.primary()).await;
        stage.ledger.compare("the restored group", &safe, &rows);
        stage.ledger.accept_loss(&rows);
        stage.ledger.begins_again();
        self.snapshot = None;
    }

    /// Applies the manifest in an empty namespace. The line is named only if Quorate asks for it.
    async fn restore_group(&mut self, stage: &Stage, line: Value) {
        let give_secrets = || {
            give_secret(stage, Bucket::KEY, self.bucket.ca_pem());
            features::give_secrets(stage);
        };
        if stage.spec()["importFrom"].is_object() {
            give_secrets();
            features::imports_again(stage).await;
        }
        give_secrets();
        let standing = |spec: &mut Value| {
            spec.as_object_mut().unwrap().remove("importFrom");
            spec["restoreFrom"] = json!({ "orCreate": true });
        };
        stage.change(standing);
        let asks = |stage: &Stage| {
            stage.condition("Stalled").is_some_and(|(_, reason)| reason == "SeveralLines")
        };
        wait(stage, "it is restored", |stage| is_well(stage) || asks(stage)).await;
        if asks(stage) {
            self.count("lines named", 1);
            stage.change(|spec| spec["restoreFrom"]["line"] = line);
            wait(stage, "the named line is restored", is_well).await;
            stage.change(standing);
        }
        self.count("restores", 1);
    }
}
