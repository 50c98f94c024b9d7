//! Writes the heartbeat for the twin on the own primary, and reads what the twin reports.

use crate::{
    controller::{
        background::{PENDING, Task},
        instances::{Instances, password_on},
        shared::Shared,
    },
    decide::{
        Observation,
        diagnose::View,
        twin::{
            self,
            facts::{Given, Reading, Silence},
        },
    },
    model::{
        group::SQL_PORT,
        twin::{Card, LOGIN},
    },
    sql::{
        self, Secret, Target,
        statement::{
            Carried, PROGRAM,
            twin::{heartbeat, offer_logins},
        },
        twin::Report,
    },
};
use std::time::Duration;
use tokio::time::Instant;

/// How often the two exchange heartbeats, and how often while the leader changes or an upgrade waits for them.
const EVERY: (Duration, Duration) = (Duration::from_secs(5), Duration::from_millis(250));
/// How long a pass waits for an answer, while the primary serves.
pub const WAIT: Duration = Duration::from_millis(300);
/// Time limit for reading the twin, login included.
const LIMIT: Duration = Duration::from_secs(4);
/// How often a leader looks for logins that have changed.
const LOGINS: Duration = Duration::from_secs(30);
/// Characters of an error that get into messages. The twin may return text of any length.
const LONGEST_ERROR: usize = 200;

#[derive(Default)]
pub struct Exchange {
    /// When the last exchange began.
    began: Option<Instant>,
    /// Whether the last pass has found a reason to exchange heartbeats often.
    urgent: bool,
    offered: Option<Instant>,
    sending: Option<Task<Result<(), sql::Error>>>,
    send_error: Option<String>,
    asking: Option<Task<Result<Report, String>>>,
    /// The last answer, and when it was asked for: by the clock of this process, and in seconds since 1970.
    received: Option<(Report, Instant, i64)>,
    asked_at: i64,
    silence: Option<Silence>,
}

impl Exchange {
    pub fn is_due(&self) -> bool {
        self.asking.is_some() || self.is_time()
    }

    fn is_time(&self) -> bool {
        self.began.is_none_or(|began| began.elapsed() >= if self.urgent { EVERY.1 } else { EVERY.0 })
    }

    pub fn fails(&self) -> bool {
        self.silence.is_some()
    }

    /// Why the heartbeat could not be written.
    pub fn send_error(&self) -> Option<String> {
        self.send_error.clone()
    }

    pub fn logins(&self) -> &[Carried] {
        self.received.as_ref().map(|(received, ..)| received.logins.as_slice()).unwrap_or_default()
    }

    /// Begins an exchange if one is due, and adds what is known to the observation.
    pub async fn run(&mut self, shared: &Shared, instances: &Instances, observation: &mut Observation, steady: bool) {
        self.show(observation);
        let mut patience = PENDING;
        if self.asking.is_none() && self.is_time() {
            (self.began, self.asked_at) = (Some(Instant::now()), observation.at / 1_000);
            self.send(shared, instances, observation);
            self.asking = twin::card(observation).and_then(|card| ask(instances, card, observation));
            patience = if steady && !self.fails() { WAIT } else { PENDING };
        }
        if let Some(task) = &mut self.asking
            && let Some(answer) = task.within(patience).await
        {
            self.asking = None;
            match answer.unwrap_or_else(|_| Err("the attempt ended without an answer".into())) {
                Ok(received) => {
                    (self.received, self.silence) = (self.began.map(|began| (received, began, self.asked_at)), None)
                }
                Err(why) => {
                    let since = self.silence.as_ref().map_or(self.asked_at, |silence| silence.since);
                    self.silence = Some(Silence { since, why: why.chars().take(LONGEST_ERROR).collect() });
                }
            }
        }
        if let Some(task) = &mut self.sending
            && let Some(answer) = task.within(PENDING).await
        {
            (self.sending, self.send_error) = (None, answer.ok().and_then(Result::err).map(|error| error.to_string()));
        }
        self.show(observation);
    }

    fn show(&mut self, observation: &mut Observation) {
        observation.twin.silence.clone_from(&self.silence);
        observation.twin.reading = self.received.as_ref().map(|(received, began, asked_at)| {
            let old = received.heartbeat.as_ref().map(|(_, age)| *age).unwrap_or_default();
            Reading {
                row: received.row.clone(),
                heartbeat: received.heartbeat.as_ref().map(|(heartbeat, _)| heartbeat.clone()),
                unreadable: received.unreadable,
                written_at: asked_at.saturating_sub_unsigned(old.as_secs()),
                age: began.elapsed(),
                heartbeat_age: old + began.elapsed(),
                logins: sql::twin::digest(&received.logins),
            }
        });
        self.urgent = twin::is_urgent(observation);
    }

    fn send(&mut self, shared: &Shared, instances: &Instances, observation: &Observation) {
        let Some(election) =
            observation.record.as_ref().filter(|_| self.sending.is_none() && !observation.group.paused)
        else {
            return;
        };
        let Some((record, beat)) =
            twin::record(observation).zip(twin::heartbeat(&View { observation, record: election }))
        else {
            return;
        };
        let is_needed = record.state.is_changing() || observation.upgrade.is_some() && !self.urgent;
        let offers = record.state.leads() && self.offered.is_none_or(|at| at.elapsed() >= LOGINS || is_needed);
        if offers {
            self.offered = Some(Instant::now());
        }
        let batches: Vec<_> = [heartbeat(record.serial, &beat)].into_iter().chain(offers.then(offer_logins)).collect();
        let (all, primary, permits) = (instances.clone(), election.primary().clone(), shared.permits.clone());
        self.sending = Some(Task::spawn(async move {
            for batch in batches.iter().take_while(|_| permits.permit().is_some()) {
                all.send(&primary, batch).await?;
            }
            Ok(())
        }));
    }
}

/// Reads the twin by its present card. If that fails, at the address that a user has given: the twin may have sent a wrong
/// address, and cannot take it back.
fn ask(instances: &Instances, card: Card, observation: &Observation) -> Option<Task<Result<Report, String>>> {
    let (password, name, address) = (password(instances)?, card.name.clone(), card.address.clone());
    let given = match &observation.twin.given {
        Given::Card(given) if given.address != card.address => {
            Some(Card { address: given.address.clone(), ..card.clone() })
        }
        _ => None,
    };
    // An old heartbeat may come from a replica that is no longer the primary. A new connection leads to the present one.
    let kept = twin::reading(observation)
        .is_some_and(|reading| reading.heartbeat.is_some() && reading.heartbeat_age < EVERY.0 * 3);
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
    let (first, second) = (target(card, kept), given.map(|card| target(card, false)));
    let servers = instances.servers.clone();
    Some(Task::spawn(async move {
        let read = async |target: Target| {
            let answer = servers.run(&target, sql::twin::READ, LIMIT).await.map_err(|error| error.to_string())?;
            sql::twin::read(&name, &answer)
        };
        match (read(first).await, second) {
            // While the twin still reports the address that fails, users have to hear of it: the link has it, too.
            (Err(why), Some(second)) => {
                read(second).await.ok().filter(|received| received.row.card.address != address).ok_or(why)
            }
            (answer, _) => answer,
        }
    }))
}

/// The password with which this operator logs in at the twin.
pub fn password(instances: &Instances) -> Option<Secret> {
    Some(password_on(LOGIN, &instances.access.as_ref()?.look))
}
