//! One group on one instance: its copy of the configuration, its role and its tasks.

pub use super::seeding::Seeding;
pub(super) use super::turn::keep_configuration;
use super::{
    config::{Config, Copy},
    connections::Session,
    stuck::Stuck,
    transport::Frame,
};
use crate::{
    errors::{Message, SqlResult},
    faults::FailoverEngine,
    instance::{Shared, sickness::Sickness},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak, atomic::AtomicBool},
    time::{Duration, SystemTime},
};
use tokio::{
    sync::{mpsc, watch},
    task::AbortHandle,
    time::Instant,
};

/// Role of the local replica. The order is that of the numbers in the views, from 0 on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Resolving,
    Primary,
    Secondary,
}

/// What a primary knows about a partner.
#[derive(Clone, Debug, Default)]
pub struct Partner {
    pub connected: bool,
    /// Number of the session. Messages of an older session are ignored.
    pub session: u64,
    /// Start of the session.
    pub since: Option<Instant>,
    /// Highest number of a configuration that the partner accepted in this session.
    pub accepted: i64,
    /// Hardened position of each database. It stays when the session ends, because hardened records
    /// stay hardened.
    pub hardened: BTreeMap<String, u64>,
    /// Redone position of each database.
    pub redone: BTreeMap<String, u64>,
    /// The first hardened position that the partner reported in this session, for each database.
    pub first: BTreeMap<String, u64>,
    /// Databases for which the partner lacked more log at that time than can be sent at once.
    pub behind: BTreeSet<String>,
    /// Databases whose commits wait for the partner although it is not SYNCHRONIZED yet, with the
    /// end of the log at the moment when they began to.
    pub throttled: BTreeMap<String, u64>,
    /// The other side of a distributed group: where the log ended when it last committed
    /// asynchronously. It becomes SYNCHRONIZED only with later log. Seen (N), lab, module 14.
    pub asynchronous_until: BTreeMap<String, u64>,
    /// Databases that are suspended on the partner, with the reason.
    pub suspended: BTreeMap<String, u8>,
    /// In a distributed group: the other side reports that it commits synchronously.
    pub synchronous: bool,
    /// Databases for which an image was sent, and no position was reported since.
    pub reseeding: BTreeSet<String>,
    /// Why the last session ended.
    pub last_error: Option<String>,
    /// When the last session ended.
    pub last_error_at: Option<SystemTime>,
}

impl Partner {
    /// Forgets a database that left the group. A later database of the same name is a different
    /// one.
    pub fn forget(&mut self, database: &str) {
        self.hardened.remove(database);
        self.redone.remove(database);
        self.throttled.remove(database);
        self.suspended.remove(database);
        self.reseeding.remove(database);
    }
}

/// A configuration that waits for votes.
#[derive(Clone, Debug)]
pub struct Pending {
    pub config: Config,
    /// The replicas that accepted it.
    pub accepted: BTreeSet<String>,
    pub since: SystemTime,
}

/// Everything about a group that changes.
pub struct State {
    /// This instance's copy of the configuration, as it is on disk.
    pub copy: Copy,
    pub role: Role,
    /// A FAILOVER is in progress.
    pub pending_failover: bool,
    /// Whether the next INSERT is thrown away, by the switch of this name.
    pub loses_a_commit: bool,
    /// Grows with every change of the role.
    pub reign: u64,
    /// Grows with every statement that asks for a role. A later statement cancels an earlier one.
    pub intent: u64,
    /// The role that a statement requested, and that has not taken effect yet.
    pub asked: Option<Role>,
    /// Since when the replica has its role.
    pub since: Instant,
    /// Fork of the records that are written in this reign.
    pub fork: u64,
    /// On a primary: the configuration in force.
    pub committed: Config,
    /// The configuration that waits for votes.
    pub pending: Option<Pending>,
    /// Nothing is acknowledged before the pending configuration is committed.
    pub hold: bool,
    /// On a primary: the other replicas.
    pub partners: BTreeMap<String, Partner>,
    /// The primary that this secondary follows now.
    pub following: Option<String>,
    /// What is wrong with that primary.
    pub primary_sickness: Sickness,
    /// That primary's databases recover for long.
    pub primary_recovers: bool,
    /// The time for the redo queue that this replica had when it became primary.
    pub redo_takes: Duration,
    /// The primary that this secondary remembers, and the only one that it calls. `None`: it
    /// follows the first primary that connects.
    pub last_primary: Option<String>,
    /// Hands calls of primaries to the task that follows.
    pub calls: Option<mpsc::Sender<(String, Session)>>,
    /// The replica was taken OFFLINE, and continues to harden log over a connection that is still
    /// open.
    pub clings: bool,
    /// When OFFLINE made the replica RESOLVING.
    pub offline_since: Option<Instant>,
    /// The replica is connected, but does not synchronize until it gets SET (ROLE = SECONDARY)
    /// again.
    pub idle: bool,
    /// The replica was taken OFFLINE as a secondary, and has followed no primary since.
    pub set_aside: bool,
    /// In a distributed group: this side led before a restart, and waits for a statement that gives
    /// it a role.
    pub undecided: bool,
    /// Grows when a secondary has to open a new session.
    pub again: u64,
    /// Partners that refused a seeding, with the databases. No replica tries again by itself. Seen
    /// (E, N), kuberic, split-brain notes.
    pub refused: BTreeMap<String, BTreeSet<String>>,
    /// GRANT CREATE ANY DATABASE was run since the last session began.
    pub granted: bool,
    /// JOIN or SET (ROLE = SECONDARY) was run since the last session began.
    pub told: bool,
    /// The primary to which the replica was connected at its last SET (ROLE = SECONDARY).
    pub told_beside: Option<String>,
    /// That statement came before the replica was connected to its present primary.
    pub was_told_early: bool,
    /// In a distributed group: the other side is told of a DROP.
    pub is_being_dropped: bool,
    /// The databases that a seeding has created and not filled yet, each with its source and its
    /// row in `seeding`.
    pub partial: BTreeMap<String, (String, usize)>,
    /// The seedings, newest last.
    pub seeding: Vec<Seeding>,
    /// By partner and database: when a copy has connected that needed no seeding. Its row shows
    /// CHECK_IF_SEEDING_NEEDED and never ends. Seen after failovers (N), lab; (E), nocentino.
    pub seeding_checks: BTreeMap<(String, String), SystemTime>,
    /// Backups on this secondary of which the primary has not heard yet.
    pub untold: Vec<Frame>,
    /// What the primary has answered to restored copies that want to join.
    pub verdicts: BTreeMap<String, Result<(), super::restored::Misfit>>,
    /// End of the external write lease.
    pub lease: Option<Instant>,
    /// The 41104 trap, for this replica and for its partners.
    pub stuck: Stuck,
    pub(super) sessions: u64,
    pub(super) tasks: Vec<AbortHandle>,
}

/// How a replica becomes PRIMARY.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Crown {
    /// By FAILOVER or CREATE. The replica's copy of the configuration counts as committed.
    Promoted {
        /// Nothing is acknowledged before a majority has accepted the configuration.
        hold: bool,
    },
    /// By a restart. A configuration that it had proposed still waits for votes.
    Resumed,
}

pub struct Group {
    pub shared: Weak<Shared>,
    pub name: String,
    /// Name of the local replica. In a distributed group: name of the local group that is its
    /// member.
    pub me: String,
    /// Each replica of this group is an availability group.
    pub distributed: bool,
    /// The group is the secondary side of a distributed group, and its primary replica is a
    /// forwarder.
    pub forwards: AtomicBool,
    state: Mutex<State>,
    /// Signals changes. A group shares it with the distributed groups of which it is a member,
    /// because a record that one of them hardens also concerns the others.
    changed: Arc<watch::Sender<u64>>,
}

impl Group {
    /// Creates a group from this instance's copy of the configuration. Its role is RESOLVING.
    pub fn new(shared: &Arc<Shared>, name: &str, copy: Copy) -> Arc<Self> {
        let member = copy.member.clone();
        let of = member.as_ref().and_then(|name| shared.group(name));
        let changed =
            of.map_or_else(|| Arc::new(watch::Sender::new(0)), |group| group.changed.clone());
        let distributed = copy.config.distributed;
        let state = State {
            committed: copy.config.clone(),
            copy,
            role: Role::Resolving,
            pending_failover: false,
            loses_a_commit: false,
            reign: 1,
            intent: 0,
            asked: None,
            since: Instant::now(),
            fork: 0,
            pending: None,
            hold: false,
            partners: BTreeMap::new(),
            following: None,
            primary_sickness: Sickness::default(),
            primary_recovers: false,
            redo_takes: Duration::ZERO,
            last_primary: None,
            calls: None,
            clings: false,
            offline_since: None,
            idle: false,
            set_aside: false,
            undecided: false,
            again: 0,
            refused: BTreeMap::new(),
            granted: false,
            told: false,
            told_beside: None,
            was_told_early: false,
            is_being_dropped: false,
            partial: BTreeMap::new(),
            seeding: vec![],
            seeding_checks: BTreeMap::new(),
            untold: vec![],
            verdicts: BTreeMap::new(),
            lease: None,
            stuck: Stuck::default(),
            sessions: 0,
            tasks: vec![],
        };
        let me = member.unwrap_or_else(|| shared.config.server_name.clone());
        Arc::new(Self {
            shared: Arc::downgrade(shared),
            name: name.into(),
            me,
            distributed,
            forwards: AtomicBool::new(shared.is_secondary_side(name)),
            state: Mutex::new(state),
            changed,
        })
    }

    /// Locks the state. The lock must not be held across an await. Databases are locked after it,
    /// never before.
    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs `work` as a secondary. Fails if the role has changed since `reign`.
    pub fn as_secondary<T>(
        &self,
        reign: u64,
        work: impl FnOnce(&mut State) -> io::Result<T>,
    ) -> io::Result<T> {
        let mut state = self.state();
        if !(state.role == Role::Secondary || state.clings) || state.reign != reign {
            return Err(io::Error::other("the role changed"));
        }
        work(&mut state)
    }

    /// Wakes all tasks that wait for a change.
    pub fn touch(&self) {
        self.changed.send_modify(|count| *count = count.wrapping_add(1));
    }

    /// Returns a receiver that signals changes.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    /// The instance. Fails if it has ended.
    pub fn instance(&self) -> SqlResult<Arc<Shared>> {
        self.shared
            .upgrade()
            .filter(|shared| shared.alive())
            .ok_or_else(|| Message::new(6005, 14, "SHUTDOWN is in progress."))
    }

    /// Changes this instance's copy and writes it to disk, before any client or partner hears of
    /// the change. After an error, the copy is as before.
    pub fn persist(&self, state: &mut State, change: impl FnOnce(&mut Copy)) -> SqlResult<()> {
        let mut copy = state.copy.clone();
        change(&mut copy);
        let shared = self.instance()?;
        shared.save_copy(&self.name, &copy).map_err(|error| {
            Message::new(
                41_144,
                16,
                format!(
                    "The local availability replica of availability group '{}' is in a failed \
                     state. The replica failed to read or update the persisted configuration data \
                     (SQL Server error: {error}). To recover from this failure, either restart \
                     the local Windows Server Failover Clustering (WSFC) service or restart the \
                     local instance of SQL Server.",
                    self.name
                ),
            )
        })?;
        state.copy = copy;
        Ok(())
    }

    /// Runs a task until the role changes or the instance ends.
    pub fn spawn(self: &Arc<Self>, task: impl Future<Output = ()> + Send + 'static) {
        let handle = tokio::spawn(task);
        let mut state = self.state();
        state.tasks.retain(|task| !task.is_finished());
        state.tasks.push(handle.abort_handle());
    }

    /// Ends all tasks and all waiting, because the instance stops or the group is removed from it.
    pub fn end(&self) {
        let mut state = self.state();
        state.tasks.drain(..).for_each(|task| task.abort());
        state.role = Role::Resolving;
        state.reign += 1;
        state.intent += 1;
        state.partners.clear();
        state.pending = None;
        drop(state);
        self.touch();
    }

    /// Waits until the configuration `number` is in force. Fails if the replica loses the role that
    /// it had in `reign`.
    pub async fn settled(&self, reign: u64, number: i64) -> SqlResult<()> {
        let mut changes = self.changes();
        loop {
            {
                let state = self.state();
                if state.role != Role::Primary || state.reign != reign {
                    return Err(self.not_primary("ALTER AVAILABILITY GROUP"));
                }
                if state.pending.is_none() && state.committed.number >= number {
                    return Ok(());
                }
            }
            if changes.changed().await.is_err() {
                return Err(Message::new(6005, 14, "SHUTDOWN is in progress."));
            }
        }
    }

    /// Error 41190.
    pub fn not_primary(&self, command: &str) -> Message {
        Message::new(
            41_190,
            16,
            format!(
                "Availability group '{}' failed to process {command} command. The local \
                 availability replica is not in a state that could process the command. Verify \
                 that the availability group is online and that the local availability replica is \
                 the primary replica, then retry the command.",
                self.name
            ),
        )
    }

    /// Whether FAILOVER depends on a majority, which means that lower numbers are always refused.
    pub fn strict(&self) -> bool {
        self.instance().is_ok_and(|shared| shared.faults.get().failover != FailoverEngine::Local)
    }

    /// Whether this instance accepts a configuration with this number, or a primary that has it.
    pub fn acceptable(&self, state: &State, number: i64) -> bool {
        let Ok(shared) = self.instance() else { return false };
        // Each side of a distributed group counts its own configurations.
        if self.distributed {
            return true;
        }
        let lower = number < state.copy.config.number || number < state.copy.promised;
        !(lower && (self.strict() || !shared.faults.get().follows_lower_numbers))
    }

    /// Handles the news that another replica was promoted. Returns whether this primary gave up its
    /// role.
    pub fn yields_to(self: &Arc<Self>, number: i64) -> bool {
        let higher = {
            let state = self.state();
            state.role == Role::Primary && (number >> 32) > state.copy.config.major()
        };
        let told = self.instance().is_ok_and(|shared| shared.faults.get().yields_to_higher_numbers)
            || self.strict();
        if higher && told && !self.distributed {
            tracing::warn!(group = self.name, "another replica was promoted meanwhile (41094)");
        }
        higher && told && !self.distributed && self.become_role(Role::Resolving).is_ok()
    }
}
