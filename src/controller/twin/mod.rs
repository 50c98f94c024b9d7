//! Observes the twin of a group: its card, the group's own instances, and what the two operators
//! report to each other.
//!
//! Everything runs in the background and over connections of its own, so that a slow twin delays no
//! failover.

mod exchange;
pub mod status;

use super::{
    connect::{
        instances::{Instances, query},
        logs,
    },
    readers::{ReadContext, Reader},
    runtime::{
        background::{MINIMAL_WAIT_TIMEOUT, Task},
        failures::Failures,
    },
    shared::Shared,
    watch::{objects::age_seconds, snapshot::Snapshot},
};
use crate::{
    api::{Failover, GroupRequest as _, v1alpha1::FailoverRequestMode},
    decide::{
        Observation, clone,
        observation::twin::{Given, LeaderRequest, OwnInstance},
        twin,
    },
    k8s::{self, Kube},
    model::{
        DatabaseName, Group, Lsn, ReplicaName,
        twin::{CARD, Card},
    },
    resources,
    sql::{self, Error, distributed::LinkQuery},
};
use exchange::{Exchange, TWIN_WAIT_TIMEOUT, password};
use futures::future::join_all;
use jiff::Timestamp;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How often the cards are read and published, and how often while the twin cannot be read.
const CARD_SYNC_INTERVALS: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(5));

const READING_CARDS: &str = "reading its twin's card";
const PUBLISHING_CARD: &str = "publishing its own card, or deleting its twin Service";
const READING_LINK: &str = "reading its distributed AG or writing the twin heartbeat";

/// What is known of a twin between reconciles.
#[derive(Default)]
pub struct TwinObserver {
    given: Given,
    /// Whether the instances have shown that the twin is not that of an original. `None`: none has
    /// answered.
    is_ours: Option<bool>,
    /// Whether the own card was published in another namespace. `None`: not read yet.
    has_copied_card: Option<bool>,
    /// When the cards were read and published, and the own card at that time.
    cards: Option<(Instant, Option<Card>)>,
    /// The own card, while it is due to be published.
    unpublished_card: Option<Card>,
    instances: BTreeMap<ReplicaName, OwnInstance>,
    probes: BTreeMap<ReplicaName, Task<Result<OwnInstance, Error>>>,
    /// When the last probe of the primary began, in seconds since 1970.
    primary_asked_at: i64,
    pub exchange: Exchange,
    unlinked_since: Option<i64>,
    in_sync_at: BTreeMap<DatabaseName, i64>,
    /// The commits after which the next probe of the primary reads its logs.
    commits_to_check: BTreeMap<DatabaseName, Lsn>,
    /// The state of copies that cannot follow yet, and since when it is the same.
    waiting: Option<(String, i64)>,
}

/// `None`: the group has no twin.
#[derive(Default)]
pub struct TwinReader(pub Option<Box<TwinObserver>>);

impl Reader for TwinReader {
    fn is_due(&self) -> bool {
        self.0.as_ref().is_some_and(|known| !known.probes.is_empty() || known.exchange.is_due())
    }

    async fn read(&mut self, mut context: ReadContext<'_>) {
        let ReadContext { observation, failures, shared, snapshot, .. } = context.reborrow();
        let request = |request| request_of(request, shared.wall());
        observation.twin.request = snapshot.leader_request.as_ref().and_then(request);
        observation.twin.carried_out = snapshot.carried_out.iter().filter_map(request).collect();
        if twin::is_involved(observation) {
            return self.0.get_or_insert_default().read(context).await;
        }
        failures.work(READING_CARDS, None);
        failures.work(READING_LINK, None);
        self.0 = None;
    }
}

impl TwinReader {
    /// Writes the own card and heartbeat if they are due. Without a twin, deletes its Service.
    pub async fn publish(
        &mut self,
        shared: &Shared,
        observation: &Observation,
        instances: &Instances,
        snapshot: &Snapshot,
        failures: &mut Failures,
    ) {
        let group = &instances.group;
        if let Some(twin) = &mut self.0 {
            let servers = shared.upgrade_servers.clone();
            twin.exchange.publish(shared, &Instances { servers, ..instances.clone() }, observation);
        }
        // A slow API call would delay each round of an election.
        if observation.record.as_ref().is_some_and(|record| record.is_under_way()) {
            return;
        }
        let written = match &mut self.0 {
            Some(twin) => {
                let Some(card) = twin.unpublished_card.take() else { return };
                shared.kube.apply(&resources::card(group, &card)).await
            }
            None if snapshot.twin.is_some() && observation.record.is_some() && !group.paused => {
                shared.kube.remove(&resources::unwanted_twin_service(group)).await
            }
            None => Ok(()),
        };
        failures.result(PUBLISHING_CARD, &written);
    }
}

impl TwinObserver {
    /// A statement was sent to a replica. A probe that began before it would be outdated.
    pub fn touched(&mut self, replica: &ReplicaName) {
        self.probes.remove(replica);
    }

    async fn read(&mut self, context: ReadContext<'_>) {
        let ReadContext { observation, failures, shared, instances, snapshot, is_steady, .. } =
            context;
        let group = &instances.group;
        let instances = &Instances { servers: shared.upgrade_servers.clone(), ..instances.clone() };
        self.is_ours = clone::owns_twin(observation).or(self.is_ours);
        observation.twin.own = own_card(instances, snapshot, self);
        let every = if twin::record(observation).is_some() && !self.exchange.fails() {
            CARD_SYNC_INTERVALS.0
        } else {
            CARD_SYNC_INTERVALS.1
        };
        if self.cards.as_ref().is_none_or(|(at, own)| {
            is_steady && *own != observation.twin.own || at.elapsed() >= every
        }) {
            let read = self.cards(&shared.kube, group, observation.twin.own.as_ref()).await;
            failures.result(READING_CARDS, &read);
        }
        observation.twin.given = self.given.clone();
        let wrong = self.probe(instances, observation, is_steady).await;
        observation.twin.instances = self.instances.clone();
        // During a restore, the copies wait for the store and not for a link.
        let before = self.waiting.take().filter(|_| !context.is_restoring);
        self.waiting = twin::copies::waiting(observation).map(|now| {
            before.filter(|(state, _)| *state == now).unwrap_or((now, observation.at / 1_000))
        });
        observation.twin.waiting_since = self.waiting.as_ref().map(|(_, since)| *since);
        let key = (group.namespace.clone(), group.name.to_string());
        observation.twin.upgrades = shared.outbox.get(&key);
        // A leader has to hear of a higher era even while none of its instances answers.
        if self.is_ours.unwrap_or(observation.has_served() && self.has_copied_card == Some(false)) {
            self.exchange.read(instances, observation, is_steady).await;
        }
        self.commits_to_check = twin::commits_to_check(observation);
        shared.inbox.replace(&key, twin::upgrades(observation).cloned().unwrap_or_default());
        failures.work(READING_LINK, wrong.or_else(|| self.exchange.send_error.clone()));
        if let Some(is_linked) = twin::is_linked(observation) {
            self.unlinked_since =
                (!is_linked).then(|| self.unlinked_since.unwrap_or(observation.at / 1_000));
        }
        observation.twin.unlinked_since = self.unlinked_since;
        observation.twin.in_sync_at = std::mem::take(&mut self.in_sync_at);
        self.in_sync_at = twin::in_sync_at(observation, self.primary_asked_at);
        observation.twin.in_sync_at.clone_from(&self.in_sync_at);
        twin::remember_missing(observation);
    }

    /// Reads the card of the twin, and notes that the own card has to be published.
    async fn cards(
        &mut self,
        kube: &Kube,
        group: &Group,
        own: Option<&Card>,
    ) -> Result<(), k8s::Error> {
        self.cards = Some((Instant::now(), own.cloned()));
        let Some(name) = group.twin.as_ref().map(|spec| &spec.card) else { return Ok(()) };
        let given = match kube.secret(&group.namespace, name).await? {
            None => Given::Missing,
            Some(secret) => {
                // The error of the parser could quote a Secret that is no card.
                let card = secret.get(CARD).and_then(|text| serde_json::from_slice(text).ok());
                match card.filter(Card::is_usable) {
                    Some(card) => Given::Card(card),
                    None => Given::Wrong(format!("Secret {name} has no valid card in key {CARD}")),
                }
            }
        };
        if matches!(given, Given::Card(_)) && given != self.given {
            self.exchange = Exchange::default();
        }
        self.given = given;
        if self.is_ours.is_none() && self.has_copied_card.is_none() {
            let secret =
                kube.secret(&group.namespace, &resources::card_name(group.name.as_str())).await?;
            let card =
                secret.and_then(|secret| serde_json::from_slice::<Card>(secret.get(CARD)?).ok());
            self.has_copied_card =
                Some(card.is_some_and(|card| card.host != resources::read_write_host(group)));
        }
        if !group.paused && self.is_ours.unwrap_or(self.has_copied_card == Some(false)) {
            self.unpublished_card = own.cloned();
        }
        Ok(())
    }

    /// Probes the members that answer. During an election, only those of which nothing is known.
    /// Returns an error of one.
    async fn probe(
        &mut self,
        instances: &Instances,
        observation: &Observation,
        is_steady: bool,
    ) -> Option<String> {
        self.instances.retain(|name, _| observation.member(name).is_some());
        self.probes.retain(|name, _| observation.member(name).is_some());
        self.instances.values_mut().for_each(|instance| instance.is_fresh = false);
        for (name, _, facts) in observation
            .members()
            .filter(|(name, ..)| is_steady || !self.instances.contains_key(*name))
        {
            // Marks are read on the primary only.
            let is_primary =
                observation.record.as_ref().is_some_and(|record| record.primary() == name);
            let databases = facts.databases.keys().filter(|_| is_primary).cloned().collect();
            let all = instances.clone();
            let replica = name.clone();
            self.probes.entry(name.clone()).or_insert_with(|| {
                if is_primary {
                    self.primary_asked_at = observation.at / 1_000;
                }
                let commits =
                    if is_primary { self.commits_to_check.clone() } else { BTreeMap::new() };
                let known = self
                    .instances
                    .get(name)
                    .map(|instance| instance.facts.logs.clone())
                    .unwrap_or_default();
                Task::spawn(async move {
                    let asked = LinkQuery { group: &all.group.name, databases: &databases };
                    let answer = all.run(&replica, &query(sql::twin::probe(&asked))).await?;
                    let mut instance = sql::twin::read_probe(&asked, &answer)?;
                    instance.facts.logs =
                        logs::read(&all, &replica, &instance.facts, &commits, &known).await;
                    Ok(instance)
                })
            });
        }
        let timeout = if is_steady { TWIN_WAIT_TIMEOUT } else { MINIMAL_WAIT_TIMEOUT };
        let waits = self
            .probes
            .iter_mut()
            .map(async |(name, task)| Some((name.clone(), task.within(timeout).await?)));
        let mut wrong = None;
        for (name, answer) in join_all(waits).await.into_iter().flatten() {
            self.probes.remove(&name);
            match answer.unwrap_or_else(|_| Err(Error::Lost("the probe returned no result".into())))
            {
                Ok(mut instance) => {
                    // Without a fence they do not matter, and a saved observation would name every
                    // client.
                    if instance.facts.fence.is_none() {
                        instance.facts.sessions.clear();
                    }
                    self.instances.insert(name, instance);
                }
                Err(error) => {
                    wrong = Some(format!("{name}: {error}"));
                    self.instances.remove(&name);
                }
            }
        }
        wrong
    }
}

fn own_card(instances: &Instances, snapshot: &Snapshot, known: &TwinObserver) -> Option<Card> {
    let group = &instances.group;
    let access = instances.access.as_ref().ok()?;
    let written = match &group.twin {
        Some(spec) => spec.address.clone(),
        // A group that has lost `spec.twin` keeps its address for as long as it has the twin.
        None => {
            let row = known.instances.values().find_map(|instance| instance.row.as_ref())?;
            Some(row.card.address.clone())
        }
    };
    Some(Card {
        name: group.name.clone(),
        address: written.or_else(|| snapshot.twin.as_ref()?.address.clone())?,
        host: resources::read_write_host(group),
        authorities: access.trust.authorities(&snapshot.pods),
        password_hash: sql::twin::password_hash(&password(instances)?),
    })
}

fn request_of(request: &Failover, wall: Timestamp) -> Option<LeaderRequest> {
    let spec = &request.spec;
    let age = age_seconds(request, wall);
    Some(LeaderRequest {
        name: request.metadata.name.clone()?,
        uid: request.metadata.uid.clone()?,
        leader: spec.leader.clone()?,
        forced: spec.mode == FailoverRequestMode::Forced,
        expected_era: spec.expected_era,
        discards: spec.resume_databases.unwrap_or_default(),
        immediate: spec.immediate.unwrap_or_default(),
        age: Duration::from_secs(age.try_into().unwrap_or_default()),
        expired: age > request.expires_after_seconds(),
        message: request.conditions().first().map(|condition| condition.message.clone()),
    })
}
