//! The primary's side of a session: it sends its configuration, images of databases and log records
//! to one secondary.

use super::{
    config::ReplicaConfig,
    connections::{Session, stopped},
    departure::Departing,
    roles::{Group, Role, State},
    transport::{self, Frame, TlsStream, send_within},
};
use crate::{
    backup::chain::Chain,
    instance::{Shared, sickness::Sickness},
    store::{log::Record, pace::Pace},
};
use std::{collections::BTreeMap, io, sync::Arc, time::Duration};
use tokio::{
    io::{ReadHalf, WriteHalf},
    sync::mpsc,
    time::{Instant, interval, sleep_until, timeout},
};

/// Number of records in one frame.
pub(super) const BATCH: usize = 100;
pub(super) const PING: Duration = Duration::from_secs(1);
/// Pause between two rounds of calls to replicas that have never joined.
const CALL: Duration = Duration::from_millis(500);
/// Replicas that have joined before and have no session are called only once in this number of
/// rounds.
const CALL_AGAIN: u64 = 2;

type Writer = WriteHalf<TlsStream>;

/// Answers a partner that opened a session.
pub async fn answer(shared: Arc<Shared>, mut session: Session) -> io::Result<()> {
    let first = timeout(Duration::from_secs(10), transport::receive(&mut session.stream))
        .await
        .map_err(|_| io::ErrorKind::TimedOut)??;
    let answer = match first {
        Frame::Invite { group, name, config } => match shared.group(&group) {
            Some(known) => {
                known.yields_to(config.number);
                match known.take_call(&name, session) {
                    None => return Ok(()),
                    Some(back) => session = back,
                }
                Frame::Refused("it is connected, or follows another primary, or none".into())
            }
            None if shared.invite(&group, *config) => Frame::Ping,
            None => Frame::Refused("nobody waits for it".into()),
        },
        Frame::Hello { group, name, number, ex_primary } => match shared.group(&group) {
            Some(known) => return hello(&known, &name, (number, ex_primary), session).await,
            None => Frame::Refused(format!("no availability group {group} here")),
        },
        Frame::Promise { group, number } => match shared.group(&group) {
            Some(known) => promise(&known, number),
            None => Frame::Refused(format!("no availability group {group} here")),
        },
        other => return Err(io::Error::other(format!("unexpected {other:?}"))),
    };
    transport::send(&mut session.stream, &answer).await
}

/// Promises to accept no number below this one. A primary gives up its role for that.
fn promise(group: &Arc<Group>, number: i64) -> Frame {
    let mut state = group.state();
    let accepted = state.copy.config.number;
    if number <= state.copy.promised || number <= accepted {
        return Frame::Promised { granted: false, accepted };
    }
    if group.persist(&mut state, |copy| copy.promised = number).is_err() {
        return Frame::Promised { granted: false, accepted };
    }
    let serves = state.role == Role::Primary;
    drop(state);
    if serves && group.become_role(Role::Resolving).is_err() {
        return Frame::Promised { granted: false, accepted };
    }
    Frame::Promised { granted: true, accepted }
}

async fn hello(
    group: &Arc<Group>,
    name: &str,
    (number, ex_primary): (i64, bool),
    mut session: Session,
) -> io::Result<()> {
    let refusal = if group.yields_to(number) {
        Some(Frame::Refused("a newer configuration exists".into()))
    } else if group.turns_away(name, ex_primary) {
        Some(Frame::Stuck)
    } else {
        let state = group.state();
        let member = state.committed.replicas.contains_key(name);
        let gone = state.role == Role::Primary
            && !member
            && !state.copy.config.replicas.contains_key(name);
        gone.then(|| Frame::Removed(state.committed.number))
    };
    let id = if refusal.is_none() { group.open_session(name) } else { None };
    let Some(id) = id else {
        let frame =
            refusal.unwrap_or_else(|| Frame::Refused("this replica is not the primary".into()));
        return transport::send(&mut session.stream, &frame).await;
    };
    let Session { stream, peer, line } = session;
    let result = tokio::select! {
        biased;
        () = line.cut() => Err(stopped()),
        ended = serve(group, name, id, (stream, peer)) => ended,
    };
    let why = result.as_ref().err().map_or_else(|| "closed".into(), ToString::to_string);
    group.close_session(name, id, &why);
    result
}

/// What was already sent in a session.
#[derive(Default)]
pub(super) struct Sent {
    config: (i64, bool),
    sickness: Sickness,
    recovers: bool,
    paces: BTreeMap<String, Pace>,
    pub(super) records: BTreeMap<String, u64>,
    pub(super) acknowledged: BTreeMap<String, u64>,
    backups: BTreeMap<String, (Chain, u64)>,
}

pub(super) struct Serving<'a> {
    group: &'a Arc<Group>,
    pub(super) shared: Arc<Shared>,
    pub(super) partner: &'a str,
    id: u64,
    pub(super) writer: Writer,
    pub(super) sent: Sent,
    pub(super) departing: Vec<Departing>,
}

async fn serve(
    group: &Arc<Group>,
    partner: &str,
    id: u64,
    (stream, peer): (TlsStream, Vec<u8>),
) -> io::Result<()> {
    let shared = group.instance().map_err(io::Error::other)?;
    let mut grants = shared.identity.changes();
    let (reader, writer) = tokio::io::split(stream);
    // Messages of a secondary are short and must never wait here. Otherwise the secondary could
    // wait for this replica while this replica waits for the secondary.
    let (inbox, mut frames) = mpsc::unbounded_channel();
    let reading = tokio::spawn(async move {
        read(reader, |frame| {
            let sent = inbox.send(frame).is_ok();
            async move { sent }
        })
        .await;
    });
    let _guard = AbortOnDrop(reading.abort_handle());
    let mut serving =
        Serving { group, shared, partner, id, writer, sent: Sent::default(), departing: vec![] };
    serving.welcome().await?;
    let mut changes = group.changes();
    let mut ping = interval(PING);
    let mut heard = Instant::now();
    let first_limit = serving.limit();
    loop {
        serving.depart().await?;
        serving.ship().await?;
        let limit = if serving.shared.faults.get().session_timeout_changes_at_once {
            serving.limit()
        } else {
            first_limit
        };
        let due = serving.sent.paces.values().filter_map(|pace| pace.due).min();
        tokio::select! {
            biased;
            frame = frames.recv() => {
                heard = Instant::now();
                serving.hear(frame.ok_or(io::ErrorKind::UnexpectedEof)?).await?;
            }
            changed = changes.changed() => changed.map_err(|_| io::ErrorKind::BrokenPipe)?,
            _ = grants.changed() => {
                if serving.shared.faults.get().deny_cuts_connections && !serving.shared.identity.authorize(&peer) {
                    return Err(io::Error::other("the partner lost CONNECT on the endpoint"));
                }
            }
            _ = ping.tick() => {
                if heard.elapsed() > limit {
                    return Err(io::Error::new(io::ErrorKind::TimedOut, "a connection timeout has occurred (35206)"));
                }
                send_within(&mut serving.writer, &Frame::Ping, limit).await?;
            }
            () = sleep_until(due.unwrap_or(heard)), if due.is_some() => {}
        }
    }
}

/// Reads whole frames one after the other, so that no frame is dropped after it was read in part.
pub async fn read<F: Future<Output = bool>>(
    mut reader: ReadHalf<TlsStream>,
    mut take: impl FnMut(Frame) -> F,
) {
    while let Ok(frame) = transport::receive(&mut reader).await {
        if !take(frame).await {
            return;
        }
    }
}

impl Serving<'_> {
    pub(super) fn limit(&self) -> Duration {
        let state = self.group.state();
        Duration::from_secs(
            state.committed.replicas.get(self.partner).map_or(10, ReplicaConfig::seconds),
        )
    }

    pub(super) fn link_rate(&self) -> Option<u64> {
        let switches = self.shared.faults.get();
        if self.group.distributed { switches.distributed_link_rate } else { switches.link_rate }
    }

    /// Runs `work` on the state. Fails if a newer session has replaced this one.
    pub(super) fn with_state<T>(&self, work: impl FnOnce(&mut State) -> T) -> io::Result<T> {
        let mut state = self.group.state();
        let counts = state.role == Role::Primary
            && state.partners.get(self.partner).is_some_and(|entry| entry.session == self.id);
        if counts { Ok(work(&mut state)) } else { Err(io::Error::other("this session is over")) }
    }

    async fn welcome(&mut self) -> io::Result<()> {
        let config = self.with_state(|state| state.copy.config.clone())?;
        send_within(&mut self.writer, &Frame::Welcome(Box::new(config)), PING * 10).await
    }

    /// Sends everything new: first the configuration, then the log records.
    async fn ship(&mut self) -> io::Result<()> {
        loop {
            let frames = self.next()?;
            if frames.is_empty() {
                return Ok(());
            }
            let limit = self.limit();
            for frame in frames {
                send_within(&mut self.writer, &frame, limit).await?;
            }
        }
    }

    fn next(&mut self) -> io::Result<Vec<Frame>> {
        let mut sent = std::mem::take(&mut self.sent);
        let rate = self.link_rate();
        sent.paces.values_mut().for_each(|pace| pace.due = None);
        let frames = self.with_state(|state| {
            let mut frames = Vec::new();
            let config = (state.copy.config.number, state.pending.is_none());
            if sent.config != config {
                sent.config = config;
                frames.push(Frame::Configure {
                    config: Box::new(state.copy.config.clone()),
                    committed: config.1,
                });
            }
            frames.extend(std::mem::take(&mut state.is_being_dropped).then_some(Frame::Dropped));
            let sickness = self.shared.sickness(state);
            if sent.sickness != sickness {
                sent.sickness = sickness.clone();
                frames.push(Frame::Sick(sickness));
            }
            let recovers = self.group.shows_recovery_on_secondaries(state);
            if std::mem::replace(&mut sent.recovers, recovers) != recovers {
                frames.push(Frame::Recovers(recovers));
            }
            for (name, position) in &mut sent.records {
                let member = state.copy.config.databases.contains_key(name)
                    && !state.copy.suspended.contains_key(name);
                let sends = member && !sent.sickness.damaged.contains(name);
                let Some(database) = self.shared.database(name).filter(|_| sends) else { continue };
                let backups = (self.shared.chain(name), database.truncated());
                // A secondary hears of a backup only after the log that the backup has.
                if sent.backups.get(name) != Some(&backups)
                    && *position >= backups.0.unused.position.min(database.end())
                {
                    let (chain, truncated) = (Box::new(backups.0.clone()), backups.1);
                    frames.push(Frame::Backups { database: name.clone(), chain, truncated });
                    sent.backups.insert(name.clone(), backups);
                }
                let mut records = database.records_after(*position, BATCH);
                if rate.is_some() {
                    let pace = sent.paces.entry(name.clone()).or_default();
                    records.truncate(pace.admit(rate, records.iter().map(Record::bytes)));
                }
                let acknowledged = database.applied();
                if records.is_empty() && sent.acknowledged.get(name) == Some(&acknowledged) {
                    continue;
                }
                *position = records.last().map_or(*position, |record| record.lsn);
                sent.acknowledged.insert(name.clone(), acknowledged);
                frames.push(Frame::Records { database: name.clone(), records, acknowledged });
            }
            frames
        });
        self.sent = sent;
        frames
    }

    async fn hear(&mut self, frame: Frame) -> io::Result<()> {
        match frame {
            Frame::Accepted(number) => self.group.accepted(self.partner, self.id, number),
            Frame::Hardened { database, lsn, redone } => {
                self.group.hardened(self.partner, self.id, &database, lsn, redone);
            }
            Frame::Position { database, forks } => return self.start(&database, &forks).await,
            Frame::Left { database } => {
                self.sent.records.remove(&database);
                self.group.without(self.partner, self.id, &database);
            }
            Frame::Synchronous(synchronous) => {
                self.with_state(|state| {
                    if let Some(entry) = state.partners.get_mut(self.partner) {
                        entry.synchronous = synchronous;
                    }
                })?;
                self.group.reconcile();
            }
            Frame::Suspended { database, reason } => {
                self.sent.records.remove(&database);
                self.group.suspended(self.partner, self.id, &database, reason);
            }
            // The source shows the number of a failed seeding without the 200 that marks the
            // target: seen (E, N), kuberic.
            Frame::SeedRefused { database, failure } => {
                self.seeding_failed(database, failure % 100)?
            }
            Frame::BackedUp { database, chain } => {
                self.shared
                    .change_chain(&database, |own| own.merge(&chain))
                    .map_err(io::Error::other)?;
                super::backups::tell(&self.shared, &database);
            }
            Frame::HasLog { database, forks } => {
                let common = self.shared.database(&database).and_then(|own| own.common(&forks));
                let verdict = common.map(drop).ok_or(super::restored::Misfit::LacksLog);
                let limit = self.limit();
                send_within(&mut self.writer, &Frame::Verdict { database, verdict }, limit).await?;
            }
            Frame::MayJoin(copy) => {
                let verdict = super::restored::judge(&self.shared, &copy);
                let answer = Frame::Verdict { database: copy.database, verdict };
                let limit = self.limit();
                send_within(&mut self.writer, &answer, limit).await?;
            }
            Frame::Granted => {
                self.with_state(|state| state.refused.remove(self.partner))?;
            }
            Frame::Leaving => {
                tokio::time::sleep(self.limit()).await;
                return Err(io::Error::other("a connection timeout has occurred (35206)"));
            }
            Frame::Ping => {}
            other => return Err(io::Error::other(format!("unexpected {other:?}"))),
        }
        Ok(())
    }

    /// Starts to send a database to a secondary: from the last position that both logs have in
    /// common, or with an image if there is none.
    async fn start(&mut self, name: &str, forks: &[(u64, u64)]) -> io::Result<()> {
        self.sent.records.remove(name);
        self.sent.backups.remove(name);
        let Some(database) = self.shared.database(name) else { return Ok(()) };
        let suspended = |state: &mut State| {
            let will_be = state
                .copy
                .config
                .databases
                .get(name)
                .is_some_and(|d| d.pending_suspend.contains(self.partner));
            let is = state
                .partners
                .get(self.partner)
                .is_some_and(|entry| entry.suspended.contains_key(name));
            is || will_be && !forks.is_empty()
        };
        if self.with_state(suspended)? {
            // A suspended copy keeps log that only it has until it is resumed. It opens a new
            // session then.
            return Ok(());
        }
        let common = self.with_state(|state| {
            let common = if forks.is_empty() { None } else { database.common(forks) };
            let refused =
                state.refused.get(self.partner).is_some_and(|databases| databases.contains(name));
            let automatic = state
                .committed
                .replicas
                .get(self.partner)
                .is_some_and(|replica| replica.seeding_mode == 0);
            if let Some(entry) = state.partners.get_mut(self.partner) {
                entry.hardened.remove(name);
                if common.is_none() {
                    entry.reseeding.insert(name.into());
                }
            }
            (common, automatic && !refused)
        })?;
        // The copy may no longer count as SYNCHRONIZED.
        self.group.reconcile();
        let limit = self.limit();
        match common {
            (Some(lsn), _) => {
                send_within(&mut self.writer, &Frame::Cut { database: name.into(), lsn }, limit)
                    .await?;
                self.sent.records.insert(name.into(), lsn);
                self.sent.acknowledged.remove(name);
                Ok(())
            }
            (None, true) => self.seed(database).await,
            (None, false) => Ok(()),
        }
    }
}

/// Aborts a task when the owner of the task is dropped.
pub struct AbortOnDrop(pub tokio::task::AbortHandle);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Calls every replica of the configuration that has no session, because both sides of a connection
/// call (seen (W), lab; messages 28032 and 28033). A replica that waits in JOIN takes the
/// configuration.
pub async fn call_replicas(group: Arc<Group>) {
    for round in 0_u64.. {
        let absent: Vec<(String, (String, u16))> = {
            let state = group.state();
            let due = |name: &String, replica: &ReplicaConfig| {
                let connected = state.partners.get(name).is_some_and(|partner| partner.connected);
                *name != group.me && !connected && (!replica.joined || round % CALL_AGAIN == 0)
            };
            let others =
                state.committed.replicas.iter().filter(|(name, replica)| due(name, replica));
            others.filter_map(|(name, replica)| Some((name.clone(), replica.address()?))).collect()
        };
        let Ok(shared) = group.instance() else { return };
        let config = group.state().copy.config.clone();
        let frame = Frame::Invite {
            group: group.name.clone(),
            name: group.me.clone(),
            config: Box::new(config),
        };
        let calls = absent.iter().map(|(name, address)| {
            timeout(CALL, call_replica(&shared, &group, (name, address), &frame))
        });
        futures::future::join_all(calls).await;
        tokio::time::sleep(CALL).await;
    }
}

async fn call_replica(
    shared: &Arc<Shared>,
    group: &Arc<Group>,
    (name, (host, port)): (&str, &(String, u16)),
    frame: &Frame,
) -> io::Result<()> {
    let mut session = super::dial::call(shared, host, *port, frame).await?;
    match transport::receive(&mut session.stream).await? {
        Frame::Hello { name, number, ex_primary, .. } => {
            let group = group.clone();
            shared.spawn(async move {
                let _ = hello(&group, &name, (number, ex_primary), session).await;
            });
        }
        // The replica was waiting in JOIN.
        Frame::Ping => group.forgive(name),
        _ => {}
    }
    Ok(())
}
