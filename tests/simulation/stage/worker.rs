//! A background worker of the new version. It writes to the stage from the start, wherever and
//! whenever it is let in.

use super::{
    Stage,
    clients::{Client, Connection, direct},
    seconds,
};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::time::sleep;

/// The acknowledged rows, each with its time.
type Rows = Arc<Mutex<BTreeMap<i32, Duration>>>;

pub struct Worker {
    group: String,
    clients: Vec<Client<()>>,
    rows: Rows,
}

impl Worker {
    /// One connection goes through the Service, and one to the replica that rehearsals use. Both
    /// stay open as long as they can. `login`: its name and password; otherwise `sa`.
    pub fn start(stage: &Stage, group: &str, login: Option<(&str, &str)>) -> Self {
        let rows = Rows::default();
        let addresses = [format!("{group}-rw.shop.svc"), direct(&format!("{group}-2"))];
        let clients = addresses.iter().zip([0, 1_000_000]).map(|(address, first)| {
            let from = format!("worker-{group}");
            let connection = match login {
                Some((login, password)) => stage.connection_as(&from, address, login, password),
                None => stage.connection(&from, address),
            };
            write(stage, connection.in_master().kept(), first, rows.clone())
        });
        Self { group: group.into(), clients: clients.collect(), rows }
    }

    pub fn acknowledged(&self) -> usize {
        self.rows.lock().unwrap().len()
    }

    pub fn last_acknowledged(&self) -> Option<Duration> {
        self.rows.lock().unwrap().values().copied().max()
    }

    /// Each row has to be on the stage. If users are not there, the status names the rows, and no
    /// more come.
    pub async fn accounts(self, stage: &Stage) {
        let is_kept = || {
            stage.rolling_upgrade()["status"]["conditions"]
                .to_string()
                .contains("clients committed")
        };
        let has_switched = stage.rolling_upgrade()["status"]["record"]["switching"] == true;
        let before = self.acknowledged();
        if stage.step() == "Succeeded" {
            stage.until("the worker writes", seconds(60), |_| self.acknowledged() > before).await;
        } else {
            stage.pass(seconds(3)).await;
            stage.check(self.acknowledged() == before, "the stage takes writes after the rollback");
            stage
                .until("its rows are named", seconds(120), |_| {
                    has_switched || before == 0 || is_kept()
                })
                .await;
        }
        for client in self.clients {
            client.stop().await;
        }
        let rows = self.rows.lock().unwrap().clone();
        if rows.is_empty() {
            return;
        }
        stage.pass(seconds(1)).await;
        let person = stage
            .connection(&format!("person-{}", self.group), &format!("{}-rw.shop.svc", self.group));
        let answer = person
            .run("SELECT id FROM dbo.queue")
            .await
            .unwrap_or_else(|error| stage.fail(&error.to_string()));
        let found: Vec<i32> = answer.iter().flatten().filter_map(|row| row.get(0)).collect();
        stage.check(
            rows.keys().all(|row| found.contains(row)),
            "the stage lacks rows of the worker",
        );
    }
}

fn write(stage: &Stage, connection: Connection, first: i32, rows: Rows) -> Client<()> {
    let plane = stage.plane.clone();
    Client::start(|stop| async move {
        for row in (first..).take_while(|_| !stop.was_told()) {
            // The session stays in `master`, where no change of a role ends it.
            let insert = format!(
                "EXEC (N'USE orders; IF OBJECT_ID(N''dbo.queue'') IS NULL CREATE TABLE dbo.queue \
                 (id int); INSERT INTO dbo.queue VALUES ({row});');"
            );
            if connection.run(&insert).await.is_ok() {
                rows.lock().unwrap().insert(row, plane.clock.elapsed());
                let upgrade = plane.api.find("rollingupgrades", "shop", "shop-v2");
                let record = upgrade.map(|upgrade| upgrade["status"]["record"].clone());
                if let Some(record) =
                    record.filter(|it| it["switching"] != true && it["stage"]["state"] != "Open")
                {
                    plane.history.break_rule(format!(
                        "the stage acknowledged row {row} in step {}",
                        record["step"]
                    ));
                }
            }
            sleep(Duration::from_millis(if first == 0 { 200 } else { 700 })).await;
        }
    })
}
