//! The change of a role.

use super::roles::{Crown, Group, Pending, Role};
use crate::errors::SqlResult;
use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::Instant;

impl Group {
    /// Changes the role to RESOLVING or SECONDARY. Sessions end, and open transactions are thrown
    /// out.
    pub fn become_role(self: &Arc<Self>, role: Role) -> SqlResult<()> {
        self.turn(role, None)?;
        let shared = self.instance()?;
        if role == Role::Secondary {
            self.spawn(super::dial::run(self.clone()));
        } else if let Some(pause) =
            shared.faults.get().returns_by_itself.filter(|_| !self.distributed)
        {
            self.spawn(return_later(self.clone(), pause));
        }
        Ok(())
    }

    /// Carries out OFFLINE.
    pub fn go_offline(self: &Arc<Self>) -> SqlResult<()> {
        let shared = self.instance()?;
        let clinging = {
            let mut state = self.state();
            state.offline_since = Some(Instant::now());
            state.set_aside |= state.role == Role::Secondary;
            let clings = shared.faults.get().cling
                && state.role == Role::Secondary
                && state.following.is_some();
            if clings {
                (state.clings, state.role, state.asked, state.last_primary) =
                    (true, Role::Resolving, None, None);
                state.since = Instant::now();
            }
            clings.then(|| state.copy.local.clone())
        };
        let Some(databases) = clinging else { return self.become_role(Role::Resolving) };
        databases
            .iter()
            .filter_map(|name| shared.database(name))
            .for_each(|database| database.throw_out());
        tracing::info!(group = self.name, replica = self.me, to = ?Role::Resolving, "the state of the local availability \
                                                             replica has changed (19406)");
        self.touch();
        Ok(())
    }

    /// Makes the replica PRIMARY. It redoes everything that is hardened here, and then serves
    /// clients and partners.
    pub fn become_primary(self: &Arc<Self>, crown: Crown) -> SqlResult<()> {
        let shared = self.instance()?;
        let (reign, databases) = {
            // No log may arrive any more when redo begins.
            let mut state = self.state();
            state.tasks.drain(..).for_each(|task| task.abort());
            state.role = Role::Resolving;
            state.stuck.ex_primary = false;
            state.reign += 1;
            (state.reign, state.copy.local.iter().cloned().collect::<Vec<_>>())
        };
        let mut longest_queue = 0;
        for database in databases.iter().filter_map(|name| shared.database(name)) {
            database.throw_out();
            // A forwarder redoes only what the global primary reports as acknowledged.
            if !self.forwards.load(Ordering::SeqCst) {
                longest_queue = longest_queue.max(database.log_bytes_after(database.applied()));
                database.redo(database.end())?;
            }
        }
        // A reader that has blocked redo is disconnected now.
        let switches = shared.faults.get();
        let rate = switches.redo_rate.filter(|rate| *rate > 0).or(switches.disk_rate);
        let redo_takes = crate::store::pace::time_for(longest_queue, rate);
        self.state().redo_takes = redo_takes;
        self.turn(Role::Primary, Some((crown, reign)))?;
        tracing::info!(group = self.name, "the local replica is the primary replica now (41074)");
        shared.commit_after(switches.recovers_in + redo_takes);
        self.spawn(keep_configuration(self.clone()));
        self.spawn(super::serve::call_replicas(self.clone()));
        self.reconcile();
        Ok(())
    }

    /// Changes the role. A promotion is cancelled if the role has changed since the promotion was
    /// prepared.
    pub(super) fn turn(self: &Arc<Self>, role: Role, crown: Option<(Crown, u64)>) -> SqlResult<()> {
        let shared = self.instance()?;
        let now = shared.now();
        let (before, databases) = {
            let mut state = self.state();
            let before = state.role;
            if crown.is_some_and(|(_, reign)| reign != state.reign) {
                return Err(super::failover::cancelled(&self.name));
            }
            let crown = crown.map(|(crown, _)| crown);
            if !self.distributed {
                self.persist(&mut state, |copy| {
                    copy.was_primary = role == Role::Primary;
                    if copy.was_primary {
                        copy.config.version.clone_from(&shared.config.version);
                    }
                })?;
            }
            state.tasks.drain(..).for_each(|task| task.abort());
            state.role = role;
            self.suspend_damaged(&mut state)?;
            state.reign += 1;
            state.since = Instant::now();
            state.pending_failover &= role == Role::Resolving;
            state.asked = None;
            state.following = None;
            state.clings = false;
            if !self.distributed {
                state.last_primary = None;
            }
            state.partners.clear();
            state.refused.clear();
            state.pending = None;
            state.committed = state.copy.config.clone();
            if role == Role::Primary {
                state.fork = shared.random();
                state.set_aside = false;
            }
            let resumed = crown == Some(Crown::Resumed) && !state.copy.committed;
            state.hold = crown == Some(Crown::Promoted { hold: true }) || resumed && self.strict();
            if resumed {
                state.committed =
                    state.copy.in_force.clone().unwrap_or_else(|| state.copy.config.clone());
                let accepted = BTreeSet::from([self.me.clone()]);
                state.pending =
                    Some(Pending { config: state.copy.config.clone(), accepted, since: now });
                self.tally(&mut state);
            } else if state.hold {
                self.propose(&mut state, |_| Ok(()))?;
            }
            let own = state.copy.local.iter().filter(|_| !self.distributed).cloned();
            (before, own.collect::<Vec<_>>())
        };
        for database in databases.iter().filter_map(|name| shared.database(name)) {
            database.set_owner(Some(super::primary::owner(self)));
        }
        tracing::info!(group = self.name, replica = self.me, from = ?before, to = ?role, "the state of the local availability \
                                                             replica has changed (19406)");
        self.touch();
        if !self.distributed {
            super::sides::align(&shared, self);
        }
        Ok(())
    }
}

/// Checks each second whether the configuration still fits the facts. Sessions that ended silently
/// are found elsewhere.
pub(super) async fn keep_configuration(group: Arc<Group>) {
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        group.reconcile();
    }
}

/// Makes a RESOLVING replica a secondary after a pause. According to some reports, such a replica
/// comes back without a statement.
async fn return_later(group: Arc<Group>, pause: Duration) {
    tokio::time::sleep(pause).await;
    let _ = group.become_role(Role::Secondary);
}
