//! Writes the heartbeat for the twin on the own primary, and reads what the twin reports.

use crate::{
    controller::{
        connect::instances::Instances,
        runtime::background::{MINIMAL_WAIT_TIMEOUT, Task, ended},
        shared::Shared,
    },
    decide::{
        Observation,
        observation::{
            twin::{Given, Reading, Silence},
            upgrade::ProgressByName,
        },
        twin,
    },
    model::{
        managed::{Entries, ObjectKind},
        service::SQL_PORT,
        twin::{Card, LOGIN},
    },
    sql::{
        self, Secret, Servers, Target,
        managed::tables,
        password_on,
        statement::{
            PROGRAM,
            twin::{heartbeat, offer_logins},
        },
    },
};
use std::{future::pending, time::Duration};
use tokio::time::{Instant, sleep};

/// How often the two exchange heartbeats, and how often while the leader changes or an upgrade
/// waits for them.
const HEARTBEAT_INTERVALS: (Duration, Duration) =
    (Duration::from_secs(5), Duration::from_millis(250));
/// How often the progress of an upgrade is passed on between two passes.
const UPGRADE_RELAY_INTERVAL: Duration = Duration::from_millis(30);
/// When an upgrade has reported nothing new for so long, as during a long script, the twin is read
/// less often.
const QUIET_UPGRADE_THRESHOLD: Duration = Duration::from_secs(5);
/// How long a pass waits for an answer, while the primary serves.
pub const TWIN_WAIT_TIMEOUT: Duration = Duration::from_millis(300);
/// Time limit for reading the twin, login included.
const TWIN_READ_TIMEOUT: Duration = Duration::from_secs(4);
/// How often a leader looks for logins that have changed.
const LOGIN_OFFER_INTERVAL: Duration = Duration::from_secs(30);
/// Characters of an error that get into messages. The twin may return text of any length.
const MAX_ERROR_LENGTH: usize = 200;

/// What the twin reports.
type TwinAnswer = Result<Reading, String>;

#[derive(Default)]
pub struct Exchange {
    /// When the last exchange began.
    began: Option<Instant>,
    /// Whether the last pass has found a reason to exchange heartbeats often.
    urgent: bool,
    /// An exchange has begun, and the own heartbeat is yet to be written.
    is_heartbeat_due: bool,
    offered: Option<Instant>,
    sending: Option<Task<Result<(), sql::Error>>>,
    /// Why the heartbeat could not be written.
    pub send_error: Option<String>,
    asking: Option<Task<TwinAnswer>>,
    /// The last answer, and when it was asked for.
    received: Option<(Reading, Instant)>,
    /// When the last exchange began, in seconds since 1970.
    asked_at: i64,
    silence: Option<Silence>,
    /// What this side's upgrades have reported last, and since when.
    relayed: Option<(ProgressByName, Instant)>,
}

impl Exchange {
    pub fn is_due(&self) -> bool {
        self.asking.is_some() || self.is_time()
    }

    fn is_time(&self) -> bool {
        self.began.is_none_or(|began| {
            began.elapsed()
                >= if self.urgent { HEARTBEAT_INTERVALS.1 } else { HEARTBEAT_INTERVALS.0 }
        })
    }

    pub fn fails(&self) -> bool {
        self.silence.is_some()
    }

    /// Begins to read the twin if that is due, and adds what is known to the observation.
    pub async fn read(
        &mut self,
        instances: &Instances,
        observation: &mut Observation,
        steady: bool,
    ) {
        self.show(observation);
        let mut timeout = MINIMAL_WAIT_TIMEOUT;
        if self.asking.is_none() && self.is_time() {
            self.is_heartbeat_due = true;
            self.begin_reading(instances, observation);
            timeout =
                if steady && !self.fails() { TWIN_WAIT_TIMEOUT } else { MINIMAL_WAIT_TIMEOUT };
        }
        self.receive(observation, timeout).await;
    }

    /// Writes the own heartbeat in the background, once for each time that the twin is read.
    pub fn publish(&mut self, shared: &Shared, instances: &Instances, observation: &Observation) {
        if std::mem::take(&mut self.is_heartbeat_due) {
            self.send(shared, instances, observation);
        }
    }

    /// Passes on what the upgrades of both sides report, until it is cancelled. Production's
    /// writers wait for that, and a whole pass would take ten times as long.
    pub async fn relay(
        &mut self,
        shared: &Shared,
        instances: &Instances,
        observation: &mut Observation,
    ) {
        let key = (observation.group.namespace.clone(), observation.group.name.to_string());
        // The heartbeat is renewed once for each pass, even if nothing has changed.
        let mut has_sent = false;
        while self.urgent && !self.fails() {
            sleep(UPGRADE_RELAY_INTERVAL).await;
            observation.twin.upgrades = shared.outbox.get(&key);
            if self
                .relayed
                .as_ref()
                .is_none_or(|(relayed, _)| *relayed != observation.twin.upgrades)
            {
                self.relayed = Some((observation.twin.upgrades.clone(), Instant::now()));
                has_sent = false;
            }
            if !has_sent && self.sending.is_none() {
                self.send(shared, instances, observation);
                has_sent = true;
            }
            let is_changing = self
                .relayed
                .as_ref()
                .is_some_and(|(_, since)| since.elapsed() < QUIET_UPGRADE_THRESHOLD);
            if self.asking.is_none() && (is_changing || self.is_time()) {
                self.begin_reading(instances, observation);
            }
            self.receive(observation, UPGRADE_RELAY_INTERVAL).await;
            shared.inbox.replace(&key, twin::upgrades(observation).cloned().unwrap_or_default());
        }
        pending().await
    }

    fn begin_reading(&mut self, instances: &Instances, observation: &Observation) {
        self.began = Some(Instant::now());
        self.asked_at = observation.at / 1_000;
        self.asking = twin::card(observation).and_then(|card| ask(instances, card, observation));
    }

    async fn receive(&mut self, observation: &mut Observation, timeout: Duration) {
        if let Some(answer) = ended(&mut self.asking, timeout).await {
            match answer.unwrap_or_else(|_| Err("the request returned no result".into())) {
                Ok(reading) => {
                    self.received = self.began.map(|began| (reading, began));

                    self.silence = None;
                }
                Err(why) => {
                    let since =
                        self.silence.as_ref().map_or(self.asked_at, |silence| silence.since);
                    self.silence =
                        Some(Silence { since, why: why.chars().take(MAX_ERROR_LENGTH).collect() });
                }
            }
        }
        if let Some(answer) = ended(&mut self.sending, MINIMAL_WAIT_TIMEOUT).await {
            self.send_error = answer.ok().and_then(Result::err).map(|error| error.to_string());
        }
        self.show(observation);
    }

    fn show(&mut self, observation: &mut Observation) {
        observation.twin.silence.clone_from(&self.silence);
        observation.twin.reading = self.received.as_ref().map(|(reading, began)| Reading {
            age: began.elapsed(),
            heartbeat_age: reading.heartbeat_age + began.elapsed(),
            ..reading.clone()
        });
        self.urgent = twin::is_urgent(observation);
    }

    fn send(&mut self, shared: &Shared, instances: &Instances, observation: &Observation) {
        if self.sending.is_some() || observation.group.paused {
            return;
        }
        let Some((election, record)) = observation.record.as_ref().zip(twin::record(observation))
        else {
            return;
        };
        let Some(beat) = twin::heartbeat(observation) else { return };
        let is_needed = record.state.is_changing() || observation.upgrade.is_some() && !self.urgent;
        let offers = record.state.leads()
            && self.offered.is_none_or(|at| at.elapsed() >= LOGIN_OFFER_INTERVAL || is_needed);
        if offers {
            self.offered = Some(Instant::now());
        }
        let batches: Vec<_> = [heartbeat(record.serial, &beat)]
            .into_iter()
            .chain(offers.then(offer_logins))
            .collect();
        let all = instances.clone();
        let primary = election.primary().clone();
        let permits = shared.permits.clone();
        self.sending = Some(Task::spawn(async move {
            for batch in batches.iter().take_while(|_| permits.permit().is_some()) {
                all.run(&primary, batch).await?;
            }
            Ok(())
        }));
    }
}

/// Reads the twin by its present card. If that fails, at the address that a user has given: the
/// twin may have sent a wrong address, and cannot take it back.
fn ask(instances: &Instances, card: Card, observation: &Observation) -> Option<Task<TwinAnswer>> {
    let password = password(instances)?;
    let name = card.name.clone();
    let address = card.address.clone();
    let given = match &observation.twin.given {
        Given::Card(given) if given.address != card.address => {
            Some(Card { address: given.address.clone(), ..card.clone() })
        }
        _ => None,
    };
    // An old heartbeat may come from a replica that is no longer the primary. A new connection
    // leads to the present one.
    let kept = twin::reading(observation).is_some_and(|reading| {
        reading.heartbeat.is_some() && reading.heartbeat_age < HEARTBEAT_INTERVALS.0 * 3
    });
    let target = |card: Card, kept| Target {
        key: format!("{}/{} twin", instances.group.namespace, instances.group.name),
        host: card.host,
        address: Some(card.address),
        port: SQL_PORT,
        authorities: card.authorities.into_bytes().into(),
        login: LOGIN.into(),
        password: password.clone(),
        database: None,
        program: PROGRAM,
        kept,
    };
    let first = target(card, kept);
    let second = given.map(|card| target(card, false));
    let servers = instances.servers.clone();
    let asked_at = observation.at / 1_000;
    let follows = !twin::takes_writes(observation);
    let kinds: Vec<_> =
        observation.group.managed.copied.keys().copied().filter(|_| follows).collect();
    let known =
        observation.twin.reading.as_ref().map(|it| it.snapshots.clone()).unwrap_or_default();
    Some(Task::spawn(async move {
        let read = async |target: Target| {
            let answer = servers
                .run(&target, sql::twin::READ, TWIN_READ_TIMEOUT)
                .await
                .map_err(|error| error.to_string())?;
            let mut reading = sql::twin::read(&name, &answer, asked_at)?;
            for &kind in &kinds {
                let offered =
                    reading.heartbeat.as_ref().and_then(|it| it.snapshots.get(&kind.to_string()));
                let Some(version) = offered.cloned().flatten() else { continue };
                let entries = match known.get(&kind) {
                    Some((same, Ok(entries))) if *same == version => Ok(entries.clone()),
                    _ => snapshot(&servers, &target, kind).await,
                };
                reading.snapshots.insert(kind, (version, entries));
            }
            Ok(reading)
        };
        match (read(first).await, second) {
            // While the twin still reports the address that fails, users have to hear of it: the
            // link has it, too.
            (Err(why), Some(second)) => read(second)
                .await
                .ok()
                .filter(|reading| reading.row.card.address != address)
                .ok_or(why),
            (answer, _) => answer,
        }
    }))
}

async fn snapshot(servers: &Servers, target: &Target, kind: ObjectKind) -> Result<Entries, String> {
    let answer = servers.run(target, &tables::snapshot(kind), TWIN_READ_TIMEOUT).await;
    Ok(tables::read_snapshot(&answer.map_err(|error| error.to_string())?)?.entries)
}

/// The password with which this operator logs in at the twin.
pub fn password(instances: &Instances) -> Option<Secret> {
    Some(password_on(LOGIN, &instances.access.as_ref().ok()?.own.look))
}
