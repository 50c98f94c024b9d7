//! The secondary's side of a session: it accepts the configuration of the primary and hardens its
//! log.

use super::{
    arrival::Arriving,
    config::{Config, FROM_APPLY, FROM_PARTNER, FROM_REDO, ReplicaConfig},
    connections::{Line, Session, stopped},
    dial::leave,
    roles::{Group, State},
    serve::{AbortOnDrop, read},
    transport::{Frame, TlsStream, send_within},
};
use crate::{
    instance::{Shared, sickness::Sickness},
    store::database::Database,
    version,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::mpsc,
    time::{Instant, interval, sleep},
};

const PING: Duration = Duration::from_secs(1);
/// After a forced failover on another replica, the copies here are suspended this long after they
/// have connected again.
const SUSPENDS_AFTER: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(2));

pub(super) struct Following<'a> {
    pub(super) group: &'a Arc<Group>,
    pub(super) shared: &'a Arc<Shared>,
    pub(super) partner: &'a str,
    pub(super) reign: u64,
    /// The entry in the list of connections.
    pub(super) line: Option<Arc<Line>>,
    pub(super) arriving: Option<Arriving>,
    /// Copies that had left the group and were adopted again in this session.
    pub(super) adopted: Vec<String>,
    /// Copies that could not go back to the common part of the logs. Records that were on their way
    /// do not fit them.
    pub(super) awaits_image: Vec<String>,
    /// Copies that owe their position once they have reverted.
    reverting: BTreeSet<String>,
    /// The copies will be suspended in a moment.
    suspending: bool,
    /// Databases whose position was reported in this session.
    pub(super) told: Vec<String>,
    /// In a distributed group: the hardened and the redone position of each database, as last
    /// reported to the other side.
    pub(super) reported: BTreeMap<String, (u64, u64)>,
}

impl<'a> Following<'a> {
    pub(super) fn new(
        group: &'a Arc<Group>,
        shared: &'a Arc<Shared>,
        partner: &'a str,
        reign: u64,
    ) -> Self {
        Self {
            group,
            shared,
            partner,
            reign,
            line: None,
            arriving: None,
            adopted: vec![],
            reverting: BTreeSet::new(),
            suspending: false,
            told: vec![],
            awaits_image: vec![],
            reported: BTreeMap::new(),
        }
    }

    pub(super) async fn run(mut self, session: Session) -> io::Result<()> {
        let Session { stream, peer, line } = session;
        let line = Arc::new(line);
        self.line = Some(line.clone());
        // This may be another primary, whose log is not the one that was backed up.
        self.group.state().untold.clear();
        self.group.state().primary_sickness = Sickness::default();
        self.group.state().primary_recovers = false;
        if !self.group.distributed {
            let mut state = self.group.state();
            let told = std::mem::take(&mut state.told);
            let returns = !state.copy.local.is_empty();
            let switches = self.shared.faults.get();
            if told {
                state.was_told_early = returns
                    && switches.set_role_needs_connection
                    && !state.copy.config.unmanaged
                    && state.told_beside.as_deref() != Some(self.partner);
            }
            state.idle = returns && (state.was_told_early || !told && switches.returns_idle);
            // A seeding ends with the session in which it arrived.
            let now = self.shared.now();
            for row in state.seeding.iter_mut().filter(|row| !row.source && row.ended.is_none()) {
                (row.state, row.failure, row.ended) = ("FAILED", 202, Some(now));
            }
        }
        tokio::select! {
            biased;
            () = line.cut() => Err(stopped()),
            ended = self.converse(stream, peer) => ended,
        }
    }

    async fn converse(&mut self, stream: TlsStream, peer: Vec<u8>) -> io::Result<()> {
        let (reader, mut writer) = tokio::io::split(stream);
        let (inbox, mut frames) = mpsc::channel(64);
        let reading = tokio::spawn(async move {
            read(reader, |frame| {
                let inbox = inbox.clone();
                async move { inbox.send(frame).await.is_ok() }
            })
            .await;
        });
        let _guard = AbortOnDrop(reading.abort_handle());
        let identity = &self.shared.identity;
        let (mut grants, mut changes) = (identity.changes(), self.group.changes());
        let again = self.group.state().again;
        let mut ping = interval(PING);
        let mut heard = Instant::now();
        let first_limit = self.limit();
        loop {
            let limit = if self.shared.faults.get().session_timeout_changes_at_once {
                self.limit()
            } else {
                first_limit
            };
            tokio::select! {
                biased;
                frame = frames.recv() => {
                    heard = Instant::now();
                    let answers = self.hear(frame.ok_or(io::ErrorKind::UnexpectedEof)?)?;
                    for answer in answers {
                        send_within(&mut writer, &answer, limit).await?;
                    }
                }
                changed = changes.changed() => {
                    changed.map_err(|_| io::ErrorKind::BrokenPipe)?;
                    if self.group.state().again != again {
                        return Err(io::Error::other("it opens its session again"));
                    }
                    let news = if self.group.distributed { self.progress() } else { self.suspensions()? };
                    let untold = std::mem::take(&mut self.group.state().untold);
                    for answer in news.into_iter().chain(untold) {
                        send_within(&mut writer, &answer, limit).await?;
                    }
                }
                _ = grants.changed() => {
                    if self.shared.faults.get().deny_cuts_connections && !identity.authorize(&peer) {
                        return Err(io::Error::other("the partner lost CONNECT on the endpoint"));
                    }
                }
                _ = ping.tick() => {
                    if heard.elapsed() > limit {
                        return Err(io::Error::new(io::ErrorKind::TimedOut, "a connection timeout has occurred"));
                    }
                    for frame in self.continue_redo()?.into_iter().chain([Frame::Ping]) {
                        send_within(&mut writer, &frame, limit).await?;
                    }
                }
            }
        }
    }

    /// Runs `work` as this secondary. Fails if the role has changed or the endpoint was stopped. A
    /// probe that is sent after the endpoint was stopped therefore sees the last thing that this
    /// replica ever took from this primary.
    pub(super) fn take<T>(&self, work: impl FnOnce(&mut State) -> io::Result<T>) -> io::Result<T> {
        self.group.as_secondary(self.reign, |state| {
            if self.line.as_ref().is_some_and(|line| line.is_cut()) {
                Err(stopped())
            } else {
                work(state)
            }
        })
    }

    pub(super) fn redo(&self, local: &Database, acknowledged: Option<u64>) -> io::Result<()> {
        let rate = self.shared.faults.get().redo_rate;
        local.redo_at_rate(acknowledged, rate).map_err(io::Error::other)
    }

    fn reverts(&self, local: &Database) -> bool {
        local.undo_left(self.shared.faults.get().undo_rate) > 0
    }

    /// A copy that is REVERTING reports no position, and so does not synchronize.
    fn position_unless_reverting(&self, local: &Arc<Database>) -> Vec<Frame> {
        if self.reverts(local) { vec![] } else { vec![position(local)] }
    }

    /// Works the redo queues off, and returns the reports of the new positions.
    fn continue_redo(&mut self) -> io::Result<Vec<Frame>> {
        let names = self.group.state().copy.local.clone();
        let mut reports = Vec::new();
        for local in names.iter().filter_map(|name| self.shared.database(name)) {
            if self.reverts(&local) {
                self.reverting.insert(local.name().into());
            } else if self.reverting.remove(local.name()) || local.is_redoing() {
                self.take(|_| self.redo(&local, None))?;
                reports.push(position(&local));
            }
        }
        if self.group.distributed && !reports.is_empty() {
            // Its own group learns of them, and the other side by `progress`.
            self.group.touch();
            reports.clear();
        }
        Ok(reports)
    }

    fn limit(&self) -> Duration {
        let state = self.group.state();
        Duration::from_secs(
            state.copy.config.replicas.get(&self.group.me).map_or(10, ReplicaConfig::seconds),
        )
    }

    /// Carries out a frame. Returns the answers.
    fn hear(&mut self, frame: Frame) -> io::Result<Vec<Frame>> {
        match frame {
            Frame::Configure { config, .. } if self.group.distributed => {
                self.configure_side(*config)
            }
            Frame::Configure { config, committed } => self.configure(*config, committed),
            Frame::Cut { .. } | Frame::Records { .. } if self.group.distributed => {
                self.forward(frame)
            }
            Frame::Cut { database, lsn } => {
                let Some(local) = self.shared.database(&database) else { return Ok(vec![]) };
                let cut = self.take(|_| {
                    local.throw_out();
                    Ok(local.cut(lsn))
                })?;
                if cut.is_ok() {
                    self.awaits_image.retain(|name| *name != database);
                    return Ok(self.position_unless_reverting(&local));
                }
                self.awaits_image.push(database.clone());
                Ok(vec![Frame::Position { database, forks: vec![] }])
            }
            Frame::Records { database, .. } if self.awaits_image.contains(&database) => Ok(vec![]),
            Frame::Records { database, records, acknowledged } => {
                let Some(local) = self.shared.database(&database) else { return Ok(vec![]) };
                self.take(|state| {
                    if state.copy.suspended.contains_key(&database)
                        || !state.copy.local.contains(&database)
                    {
                        return Ok(vec![]);
                    }
                    if !records.is_empty() && self.shared.has_full_volume() {
                        // Seen (N), lab. RESUME cures it once there is room.
                        let suspend = |copy: &mut super::Copy| {
                            copy.suspended.insert(database.clone(), FROM_REDO);
                        };
                        self.group.persist(state, suspend).map_err(io::Error::other)?;
                        return Ok(vec![Frame::Suspended { database, reason: FROM_REDO }]);
                    }
                    local.receive(&records)?;
                    self.redo(&local, Some(acknowledged))?;
                    Ok(self.position_unless_reverting(&local))
                })
            }
            Frame::Backups { database, chain, truncated } => {
                if chain.key.as_ref().is_some_and(|key| !self.decrypts(key, true)) {
                    return self.lacks_certificate(database);
                }
                let local = self.shared.database(&database);
                self.take(|state| {
                    if let Some(local) = local.filter(|_| state.copy.local.contains(&database)) {
                        self.shared
                            .change_chain(&database, |own| *own = *chain)
                            .map_err(io::Error::other)?;
                        local.truncate_log(truncated)?;
                    }
                    Ok(vec![])
                })
            }
            Frame::Image { database, is_contained, key, lsn, fork, counted, took, size } => {
                self.image(database, is_contained, key, (lsn, fork), (counted, took), size)
            }
            Frame::SeedingBegins { database, size } => self.begin_copy(database, size),
            Frame::Earlier(stretch) => {
                if let Some(image) = &mut self.arriving {
                    image.earlier.push(stretch);
                }
                Ok(vec![])
            }
            Frame::Chunk(chunk) => {
                let Some(mut image) = self.arriving.take() else {
                    return Err(io::Error::other("a chunk of nothing"));
                };
                image.bytes.extend(chunk);
                self.land(image)
            }
            Frame::Sick(sickness) => self.take(|state| {
                state.primary_sickness = sickness;
                Ok(vec![])
            }),
            Frame::Recovers(recovers) => self.take(|state| {
                state.primary_recovers = recovers;
                Ok(vec![])
            }),
            Frame::Verdict { database, verdict } => self.judged(database, verdict),
            Frame::Dropped => {
                super::distributed::lose_other_side(self.shared, self.group);
                Ok(vec![])
            }
            Frame::Ping => Ok(vec![]),
            other => Err(io::Error::other(format!("unexpected {other:?}"))),
        }
    }

    /// Accepts a configuration. It is on disk before the answer is sent.
    fn configure(&mut self, config: Config, committed: bool) -> io::Result<Vec<Frame>> {
        let number = config.number;
        let me = &self.group.me;
        // A replica that was added again is another one, and has to join: seen (N), lab (41106).
        let id = |config: &Config| config.replicas.get(me).map(|own| own.id);
        let own = id(&self.group.state().copy.config);
        if id(&config) != own {
            leave(self.group, self.shared);
            return Err(io::Error::other("removed from the availability group"));
        }
        let mut granted = false;
        let gone: Vec<String> = self.take(|state| {
            if !self.group.acceptable(state, number) {
                return Err(io::Error::other("its configuration is older than ours"));
            }
            let accept = |copy: &mut super::Copy| {
                copy.config = config.clone();
                copy.committed = committed;
                copy.in_force = None;
                copy.asked.retain(|name, _| config.databases.contains_key(name));
                copy.promised = copy.promised.max(number);
            };
            self.group.persist(state, accept).map_err(io::Error::other)?;
            state.following = Some(self.partner.into());
            if !state.clings {
                state.last_primary = Some(self.partner.into());
                state.set_aside = false;
            }
            state.stuck.ex_primary = false;
            granted = std::mem::take(&mut state.granted);
            Ok(state
                .copy
                .local
                .iter()
                .filter(|name| !config.databases.contains_key(*name))
                .cloned()
                .collect())
        })?;
        for name in gone {
            super::membership::leave_database(self.group, self.shared, &name, true)
                .map_err(io::Error::other)?;
        }
        self.told.retain(|told| config.databases.contains_key(told.trim_end_matches('\0')));
        super::sides::learn(self.shared, self.group, &config.links).map_err(io::Error::other)?;
        self.group.touch();
        let mut answers = vec![Frame::Accepted(number)];
        answers.extend(granted.then_some(Frame::Granted));
        answers.extend(self.suspensions()?);
        if !config.replicas.get(me).is_some_and(ReplicaConfig::holds_data) {
            return Ok(answers);
        }
        self.suspend_older(&config)?;
        self.suspend_soon(&config);
        let new: Vec<String> =
            config.databases.keys().filter(|name| !self.told.contains(name)).cloned().collect();
        for database in new {
            self.told.push(database.clone());
            let will_be_suspended =
                config.databases.get(&database).is_some_and(|it| it.pending_suspend.contains(me));
            if self.group.state().idle && !will_be_suspended {
                answers.push(Frame::Left { database });
                continue;
            }
            let position = self.first_position(database)?;
            answers.extend(self.suspensions()?);
            answers.push(position);
        }
        Ok(answers)
    }

    /// A replica gets no log from a primary with a newer version. Its copies are suspended until
    /// they are resumed on the newer version (SQL Server docs, "High availability for SQL Server on
    /// Linux": rolling upgrade).
    fn suspend_older(&self, config: &Config) -> io::Result<()> {
        let by_major = !self.shared.faults.get().older_builds_suspend;
        if !version::is_newer(&config.version, &self.shared.config.version, by_major) {
            return Ok(());
        }
        self.take(|state| {
            let suspend = |copy: &mut super::Copy| {
                for name in copy.local.iter().filter(|name| config.databases.contains_key(*name)) {
                    copy.suspended.entry(name.clone()).or_insert(FROM_APPLY);
                }
            };
            self.group.persist(state, suspend).map_err(io::Error::other)
        })
    }

    /// After a forced failover on another replica, the copies here are suspended, but only a moment
    /// after they have connected. A RESUME before that is lost. Seen (N), lab.
    fn suspend_soon(&mut self, config: &Config) {
        let me = self.group.me.clone();
        let pending =
            config.databases.values().any(|database| database.pending_suspend.contains(&me));
        if !pending || std::mem::replace(&mut self.suspending, true) {
            return;
        }
        let (group, reign, after) =
            (self.group.clone(), self.reign, self.shared.between(SUSPENDS_AFTER));
        self.group.spawn(async move {
            sleep(after).await;
            let suspended = group.as_secondary(reign, |state| {
                let databases = state.copy.config.databases.clone();
                group
                    .persist(state, |copy| copy.suspend_pending(&databases, &me))
                    .map_err(io::Error::other)
            });
            if suspended.is_ok() {
                group.touch();
            }
        });
    }

    /// Reports the position of a database's copy. A copy that had left the group is adopted again
    /// if it belongs to the same database of the group: by itself where seeding is automatic, and
    /// otherwise when SET HADR requests it. A copy that SET HADR OFF removed stays out.
    pub(super) fn first_position(&mut self, database: String) -> io::Result<Frame> {
        let there = self.shared.database(&database);
        let automatic = |state: &State| {
            state.copy.config.replicas.get(&self.group.me).is_some_and(|own| own.seeding_mode == 0)
        };
        let mut taken_up = false;
        let forks = self.take(|state| {
            let config = state.copy.config.databases.get(&database);
            let pending =
                config.is_some_and(|config| config.pending_suspend.contains(&self.group.me));
            let id = config.map(|config| config.id);
            let left = !state.copy.local.contains(&database)
                && self.shared.left(&database) == id
                && id.is_some();
            let asked = state.copy.asked.get(&database).copied();
            if asked == Some(false) && there.is_some() {
                return Ok(None);
            }
            let adopted = left && asked.unwrap_or_else(|| automatic(state));
            if adopted {
                let adopt = |copy: &mut super::Copy| {
                    copy.asked.remove(&database);
                    copy.local.insert(database.clone());
                    copy.suspended.extend(pending.then(|| (database.clone(), FROM_PARTNER)));
                };
                self.group.persist(state, adopt).map_err(io::Error::other)?;
                self.group.suspend_damaged(state).map_err(io::Error::other)?;
            }
            let mine = there.as_ref().filter(|_| state.copy.local.contains(&database));
            taken_up = adopted;
            if let Some(local) = mine.filter(|_| adopted) {
                local.set_owner(Some(super::primary::owner(self.group)));
                self.shared.set_restoring(&database, None).map_err(io::Error::other)?;
            }
            Ok(Some(mine.map(|local| local.forks()).unwrap_or_default()))
        })?;
        self.adopted.extend(taken_up.then(|| database.clone()));
        Ok(match forks {
            Some(forks) => Frame::Position { database, forks },
            None => Frame::Left { database },
        })
    }

    /// Reports to the primary which databases are suspended here.
    fn suspensions(&mut self) -> io::Result<Vec<Frame>> {
        let suspended = self.take(|state| Ok(state.copy.suspended.clone()))?;
        let new: Vec<_> = suspended
            .into_iter()
            .filter(|(name, _)| !self.told.contains(&suspended_key(name)))
            .collect();
        self.told.extend(new.iter().flat_map(|(name, _)| [name.clone(), suspended_key(name)]));
        Ok(new
            .into_iter()
            .map(|(database, reason)| Frame::Suspended { database, reason })
            .collect())
    }
}

/// The entry in `told` for a suspension that was reported. No database can have such a name.
fn suspended_key(database: &str) -> String {
    format!("{database}\0")
}

pub(super) fn position(local: &Arc<Database>) -> Frame {
    Frame::Hardened { database: local.name().into(), lsn: local.end(), redone: local.applied() }
}
