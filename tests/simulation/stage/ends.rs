//! How a story ends: the group is Ready in time and at rest, and the tables match the ledger.

use super::{Stage, clients::Writer, ledger::Told};
use std::{cell::Cell, collections::BTreeSet, time::Duration};

/// The longest time until a new group is Ready.
pub const BRING_UP: Duration = Duration::from_secs(120);
/// How long the operator's own last writes need to come back through its watches.
const ECHO: Duration = Duration::from_secs(10);
/// How long the status of a group with fast instances may still say Ready after a fault.
const NOTICED: Duration = Duration::from_secs(5);
/// The longest time until a replica of a Ready group can be read.
const READABLE: Duration = Duration::from_secs(60);
/// How long a group at rest must not write anything.
const REST: Duration = Duration::from_secs(60);

impl Stage {
    pub async fn becomes_ready(&self) -> Duration {
        self.becomes_ready_within(BRING_UP).await
    }

    /// Waits until the group is Ready. Operators whose process has ended are started again, as
    /// Kubernetes does with pods.
    pub async fn becomes_ready_within(&self, bound: Duration) -> Duration {
        self.until("ready", bound, Self::is_ready_and_routed).await
    }

    fn is_ready_and_routed(&self) -> bool {
        self.restart_ended();
        self.is_ready() && self.primary() == self.routed()
    }

    /// Waits until the group is Ready and stays so. Right after a fault, Ready may rest on probes
    /// from before it, and a statement may still wait for its turn at a slow instance.
    async fn stays_ready_within(&self, bound: Duration) {
        let switches = self.host.faults().get();
        let steady = NOTICED + 4 * (switches.looks_take.1 + switches.role_statements_take.1);
        let not_ready_at = Cell::new(self.plane.clock.elapsed());
        self.until("ready, and staying so", bound + steady, |stage| {
            let now = stage.plane.clock.elapsed();
            if !stage.is_ready_and_routed() {
                not_ready_at.set(now);
            }
            now - not_ready_at.get() >= steady
        })
        .await;
    }

    /// Whether the group has two replicas, no third voter and commit quorum 0. Then the operator
    /// never promotes a replica by itself.
    fn leaves_failover_to_people(&self) -> bool {
        let spec = self.spec();
        let number = |value: &serde_json::Value| value.as_u64().unwrap_or_default();
        number(&spec["synchronous"]["replicas"]) + number(&spec["configurationOnly"]["replicas"])
            == 2
            && number(&spec["requiredSynchronizedSecondariesToCommit"]) == 0
    }

    /// Checks that no operator writes anything for a minute, except one note of the log's growth
    /// and one for each log backup. Before that, it waits until the last failover is long enough ago for another one.
    pub async fn rests(&self) {
        let wanted = if self.pods().len() == 1 {
            ("False", "SingleReplica")
        } else if self.spec()["failover"]["mode"] == "Manual" {
            ("False", "ManualFailoverOnly")
        } else if self.leaves_failover_to_people() {
            ("False", "TooFewAnswers")
        } else {
            ("True", "Healthy")
        };
        let wanted = Some((wanted.0.to_owned(), wanted.1.to_owned()));
        self.until("ready for another failover", REST + ECHO, |stage| {
            stage.condition("FailoverReady") == wanted
        })
        .await;
        self.pass(ECHO).await;
        let from = self.plane.clock.elapsed();
        self.pass(REST).await;
        let mut writes = self.plane.api.writes();
        writes.retain(|write| write.at >= from && !write.lease && is_operator(&write.client));
        let backup = &self.spec()["backup"];
        let interval =
            backup.is_object().then(|| backup["logIntervalSeconds"].as_u64().unwrap_or(300));
        let notes = 1 + interval.map_or(0, |interval| REST.as_secs().div_ceil(interval));
        let is_at_rest =
            writes.len() as u64 <= 2 * notes && writes.iter().all(|write| write.is_progress());
        self.check(is_at_rest, &format!("writes at rest: {writes:#?}"));
        self.check(self.is_ready(), "not ready any more");
    }

    /// The rows of a replica, as soon as its database can be read. A new primary has to recover the
    /// database first.
    ///
    /// The status is only as new as the last answer of the API server that arrived. A replica may
    /// therefore still be on its way back when the status says Ready.
    pub async fn rows_of(&self, pod: &str) -> BTreeSet<i64> {
        let from = self.plane.clock.elapsed();
        loop {
            match self.rows_on(pod).await {
                Ok(rows) => return rows,
                Err(error) if self.plane.clock.elapsed() - from > READABLE => {
                    self.fail(&format!("{pod} cannot be read: {error}"))
                }
                Err(_) => self.pass(super::LOOK).await,
            }
        }
    }

    /// Checks that the primary and every synchronous replica have every acknowledged row and no
    /// refused one.
    pub async fn accounts(&self) {
        self.accounts_of(&self.replicas()).await;
    }

    /// The same for these replicas.
    pub async fn accounts_of(&self, pods: &[String]) {
        let acknowledged = self.ledger.rows(Told::Acknowledged);
        if acknowledged.is_empty() {
            return;
        }
        let mut first: Option<BTreeSet<i64>> = None;
        for pod in pods {
            let rows = self.rows_of(pod).await;
            self.ledger.compare(pod, &acknowledged, &rows);
            let same = first.get_or_insert_with(|| rows.clone()) == &rows;
            self.check(same, &format!("{pod} has other rows than the first replica"));
        }
        self.keeps_the_rules();
    }

    /// The whole end of a story. The group becomes Ready in time and acknowledges a row, the
    /// clients stop, the tables match the ledger, and the group is at rest.
    pub async fn ends_well(&self, bound: Duration, writers: Vec<Writer>) {
        let requests = |stage: &Self| stage.plane.api.all("failovers", &self.namespace);
        // An operator that took the Lease without getting the answer does not know that it leads.
        // Only a renewal proves that an operator leads.
        let renewed = self.renewed();
        let settled = |stage: &Self| {
            stage.restart_ended();
            let names = requests(stage);
            stage.is_led()
                && stage.renewed() != renewed
                && names.iter().all(|request| {
                    stage.answer(request["metadata"]["name"].as_str().unwrap()).is_some()
                })
        };
        let took = self.until("an operator leads, every request is answered", bound, settled).await;
        self.stays_ready_within(bound - took).await;
        if !writers.is_empty() {
            let before = self.ledger.acknowledged();
            let more = |stage: &Self| stage.ledger.acknowledged() > before;
            self.until("a row is acknowledged", Duration::from_secs(15), more).await;
        }
        for writer in writers {
            writer.stop().await;
        }
        self.pass(Duration::from_secs(1)).await;
        self.accounts().await;
        self.rests().await;
    }
}

fn is_operator(client: &str) -> bool {
    client.starts_with("operator-") || client.starts_with("second-")
}
