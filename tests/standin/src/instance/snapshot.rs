//! The state of an instance at one moment, as plain data for the catalog views and DMVs.

use super::{DatabaseEntry, Shared, sickness::Damage};
use crate::{
    group::{
        Group,
        config::ReplicaConfig,
        connections::Connection,
        roles::{Role, Seeding, State},
    },
    store::database::Database,
};
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, SystemTime},
};
use tokio::time::Instant;
use uuid::Uuid;

#[derive(Clone, Debug)]
pub struct Snapshot {
    pub databases: BTreeMap<String, DatabaseMoment>,
    pub groups: BTreeMap<String, GroupMoment>,
    pub connections: Vec<Connection>,
}

#[derive(Clone, Debug)]
pub struct DatabaseMoment {
    pub entry: DatabaseEntry,
    /// 0: ONLINE, 1: RESTORING, 2: RECOVERING, 3: RECOVERY_PENDING, 4: SUSPECT.
    pub state: u8,
    /// `replica_id` and `group_database_id`, if the database belongs to a group on this instance.
    pub group: Option<(Uuid, Uuid)>,
}

#[derive(Clone, Debug)]
pub struct GroupMoment {
    /// This instance's copy of the configuration.
    pub config: crate::group::Config,
    /// Role of the local replica.
    pub role: Role,
    /// The role has changed since the instance started.
    pub has_had_a_role: bool,
    /// `operational_state`. 0: PENDING_FAILOVER, 1: PENDING, 2: ONLINE, 3: OFFLINE.
    pub operational_state: u8,
    /// This replica has just become primary, and its databases are not online yet.
    pub recovers: bool,
    /// How far that is.
    pub recovered_percent: f64,
    /// Name of the local replica.
    pub me: String,
    /// Whether a secondary is connected to its primary. Always true on a primary.
    pub connected: bool,
    /// `primary_replica`
    pub primary: Option<String>,
    /// Time since which a configuration waits for votes.
    pub commit_pending_since: Option<SystemTime>,
    /// The other replicas, as a primary sees them. Empty on other replicas.
    pub partners: BTreeMap<String, PartnerMoment>,
    pub databases: BTreeMap<String, GroupDatabaseMoment>,
    pub seeding: Vec<Seeding>,
    pub seeding_checks: BTreeMap<(String, String), SystemTime>,
    /// Time until the external write lease ends. `None`: there is no lease.
    pub lease: Option<Duration>,
}

#[derive(Clone, Debug)]
pub struct PartnerMoment {
    /// A session is open.
    pub connected: bool,
    /// Why the last session ended.
    pub last_error: Option<String>,
    /// `last_connect_error_timestamp`
    pub last_error_at: Option<SystemTime>,
}

#[derive(Clone, Debug)]
pub struct GroupDatabaseMoment {
    /// `group_database_id`
    pub id: Uuid,
    pub local: Option<CopyMoment>,
    /// The damage of the local copy.
    pub damage: Option<Damage>,
    /// Copies on other replicas, as a primary sees them.
    pub remote: BTreeMap<String, CopyMoment>,
    /// Replicas that are marked SYNCHRONIZED in this instance's copy of the configuration
    /// (`is_failover_ready`).
    pub synchronized: Vec<String>,
    /// Replicas that still have to suspend the database after a forced failover
    /// (`is_pending_secondary_suspend`).
    pub pending_suspend: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct CopyMoment {
    /// `synchronization_state`. 0: NOT SYNCHRONIZING, 1: SYNCHRONIZING, 2: SYNCHRONIZED, 3:
    /// REVERTING.
    pub state: u8,
    /// `suspend_reason`. `None`: the copy is not suspended.
    pub suspended: Option<u8>,
    /// Position of the last hardened record.
    pub hardened: u64,
    /// Position of the last redone record.
    pub redone: u64,
    /// Time at which the last redone record was written, in microseconds since 1970.
    pub committed_at: Option<i64>,
    /// `log_send_queue_size` and `redo_queue_size`, in KB.
    pub send_queue: u64,
    pub redo_queue: u64,
}

impl CopyMoment {
    /// The copy that has these positions in the log of this instance.
    fn at(database: Option<&Database>, hardened: u64, redone: u64) -> Self {
        // Each record counts as at least one KB.
        let queue = |after: u64, upto: u64| {
            let bytes = database.map_or(0, |it| it.log_bytes_between(after, upto));
            upto.saturating_sub(after).max(bytes >> 10)
        };
        Self {
            state: 0,
            suspended: None,
            hardened,
            redone,
            committed_at: database.and_then(|it| it.time_at(redone)),
            send_queue: queue(hardened, database.map_or(0, Database::end)),
            redo_queue: queue(redone, hardened),
        }
    }
}

pub fn take(shared: &Arc<Shared>) -> Snapshot {
    let groups: BTreeMap<_, _> = shared
        .all_groups()
        .into_iter()
        .map(|group| (group.name.clone(), group_moment(shared, &group)))
        .collect();
    let databases = shared
        .entries()
        .iter()
        .map(|(name, entry)| (name.clone(), database_moment(name, entry, &groups)))
        .collect();
    Snapshot { databases, groups, connections: shared.connections.open(shared.identity.stops()) }
}

fn database_moment(
    name: &str,
    entry: &DatabaseEntry,
    groups: &BTreeMap<String, GroupMoment>,
) -> DatabaseMoment {
    let plain = groups.values().filter(|group| !group.config.distributed);
    let group = plain.into_iter().find_map(|group| {
        let database = group.databases.get(name).filter(|database| database.local.is_some())?;
        Some((group.config.replicas.get(&group.me)?.id, database.id, group.recovers))
    });
    let recovers = group.is_some_and(|(_, _, recovers)| recovers);
    let state = if recovers { 2 } else { u8::from(entry.restoring) };
    let state = entry.damage.map_or(state, |damage| damage as u8);
    DatabaseMoment {
        state,
        entry: entry.clone(),
        group: group.map(|(replica, id, _)| (replica, id)),
    }
}

fn group_moment(shared: &Arc<Shared>, group: &Arc<Group>) -> GroupMoment {
    let state = group.state();
    let shows_pending = shared.faults.get().shows_pending_failover;
    let primary = state.role == Role::Primary;
    let others = state.copy.config.replicas.keys().filter(|name| **name != group.me);
    let partners = others.filter(|_| primary).map(|name| {
        let partner = state.partners.get(name);
        (
            name.clone(),
            PartnerMoment {
                connected: partner.is_some_and(|p| p.connected),
                last_error: partner.and_then(|p| p.last_error.clone()),
                last_error_at: partner.and_then(|p| p.last_error_at),
            },
        )
    });
    GroupMoment {
        role: state.role,
        has_had_a_role: state.reign > 1,
        // PENDING_FAILOVER exists only while the role is RESOLVING (SQL Server docs,
        // "sys.dm_hadr_availability_replica_states").
        operational_state: match state.role {
            Role::Resolving if state.pending_failover && shows_pending => 0,
            Role::Resolving => 3,
            Role::Primary if group.recovers(&state) => 1,
            _ => 2,
        },
        recovers: group.recovers(&state),
        recovered_percent: state.since.elapsed().div_duration_f64(group.recovery_takes(&state))
            * 100.0,
        me: group.me.clone(),
        connected: primary || state.role == Role::Secondary && state.following.is_some(),
        primary: if primary {
            Some(group.me.clone())
        } else {
            state.following.clone().or_else(|| state.last_primary.clone())
        },
        commit_pending_since: state.pending.as_ref().map(|pending| pending.since),
        partners: partners.collect(),
        databases: state
            .copy
            .config
            .databases
            .iter()
            .map(|(name, database)| {
                (
                    name.clone(),
                    GroupDatabaseMoment {
                        id: database.id,
                        local: local_copy(shared, group, &state, name),
                        damage: shared.damage_of(name),
                        remote: remote_copies(shared, group, &state, name),
                        synchronized: database.synchronized.iter().cloned().collect(),
                        pending_suspend: database.pending_suspend.iter().cloned().collect(),
                    },
                )
            })
            .collect(),
        seeding: state.seeding.clone(),
        seeding_checks: state.seeding_checks.clone(),
        lease: state.lease.map(|end| end.saturating_duration_since(Instant::now())),
        config: state.copy.config.clone(),
    }
}

fn local_copy(
    shared: &Arc<Shared>,
    group: &Arc<Group>,
    state: &State,
    name: &str,
) -> Option<CopyMoment> {
    let here = state.copy.local.contains(name) || group.distributed && state.role == Role::Primary;
    let database = shared.database(name).filter(|_| here)?;
    let suspended = state.copy.suspended.get(name).copied();
    let marked = state
        .copy
        .config
        .databases
        .get(name)
        .is_some_and(|database| database.synchronized.contains(&group.me));
    let synchronous = state
        .copy
        .config
        .replicas
        .get(&group.me)
        .is_some_and(|replica| replica.availability_mode == 1);
    let reverts = database.undo_left(shared.faults.get().undo_rate) > 0
        && group.role_of_databases(state) == Role::Secondary;
    let state = match state.role {
        _ if suspended.is_some() || shared.damage_of(name).is_some() => 0,
        _ if reverts => 3,
        Role::Secondary
            if state.primary_sickness.damaged.contains(name)
                && shared.faults.get().damage_shows_on_secondaries =>
        {
            0
        }
        Role::Secondary if state.primary_recovers => 0,
        Role::Primary => {
            if synchronous {
                2
            } else {
                1
            }
        }
        Role::Secondary if state.following.is_some() && !state.idle => {
            if marked {
                2
            } else {
                1
            }
        }
        Role::Secondary | Role::Resolving => 0,
    };
    let (hardened, redone) = database.positions();
    Some(CopyMoment { state, suspended, ..CopyMoment::at(Some(&database), hardened, redone) })
}

fn remote_copies(
    shared: &Shared,
    group: &Arc<Group>,
    state: &State,
    name: &str,
) -> BTreeMap<String, CopyMoment> {
    if state.role != Role::Primary {
        return BTreeMap::new();
    }
    let holds = state.committed.replicas.iter().filter(|(replica, config)| {
        **replica != group.me && ReplicaConfig::holds_data(config) && config.joined
    });
    holds
        .map(|(replica, _)| {
            let partner = state.partners.get(replica);
            let connected = partner.is_some_and(|partner| partner.connected);
            let hardened = partner.and_then(|partner| partner.hardened.get(name)).copied();
            let marked = state
                .committed
                .databases
                .get(name)
                .is_some_and(|database| database.synchronized.contains(replica));
            let own = state.copy.suspended.get(name).copied();
            let suspended =
                partner.and_then(|partner| partner.suspended.get(name)).copied().or(own);
            let value = match (connected, hardened) {
                _ if suspended.is_some() || group.shows_recovery_on_secondaries(state) => 0,
                _ if shared.damage_of(name).is_some()
                    && shared.faults.get().damage_shows_on_secondaries =>
                {
                    0
                }
                (true, Some(_)) if marked => 2,
                (true, Some(_)) => 1,
                _ => 0,
            };
            let redone = partner.and_then(|partner| partner.redone.get(name)).copied().unwrap_or(0);
            let copy =
                CopyMoment::at(shared.database(name).as_deref(), hardened.unwrap_or(0), redone);
            (replica.clone(), CopyMoment { state: value, suspended, ..copy })
        })
        .collect()
}
