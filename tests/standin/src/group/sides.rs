//! The two sides of a distributed group: which one leads, which one follows, and what that means
//! for the databases of the member groups.

use super::{
    config::{Config, Copy, Link},
    dial::{DIAL, call},
    forward::change_hands,
    membership,
    roles::{Group, Role, State, keep_configuration},
    transport::Frame,
};
use crate::{errors::SqlResult, instance::Shared, store::database::Database};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::timeout;

impl Group {
    /// Makes this side the primary one of the distributed group. This replica serves the other
    /// side.
    fn lead(self: &Arc<Self>) -> SqlResult<()> {
        self.turn(Role::Primary, None)?;
        self.spawn(keep_configuration(self.clone()));
        self.reconcile();
        Ok(())
    }

    /// The role of the databases. The databases of a forwarder are secondary ones.
    pub fn role_of_databases(&self, state: &State) -> Role {
        if self.is_forwarder(state) { Role::Secondary } else { state.role }
    }

    /// Whether this replica has just become primary and its databases are not online yet.
    pub fn recovers(&self, state: &State) -> bool {
        state.role == Role::Primary
            && !self.distributed
            && state.since.elapsed() < self.recovery_takes(state)
    }

    pub fn recovery_takes(&self, state: &State) -> Duration {
        let least = self.instance().map(|shared| shared.faults.get().recovers_in);
        least.unwrap_or_default() + state.redo_takes
    }

    pub fn shows_recovery_on_secondaries(&self, state: &State) -> bool {
        self.recovers(state)
            && self.recovery_takes(state) > Duration::from_secs(1)
            && self.instance().is_ok_and(|it| it.faults.get().recovery_shows_on_secondaries)
    }

    /// Whether this replica is the primary replica of a secondary side.
    pub fn is_forwarder(&self, state: &State) -> bool {
        state.role == Role::Primary && self.forwards.load(Ordering::SeqCst)
    }
}

/// Makes this side the primary one, with everything that is hardened here, or the secondary one.
pub(super) fn change_side(
    shared: &Arc<Shared>,
    link: &Arc<Group>,
    member: &Arc<Group>,
    primary: bool,
) -> SqlResult<()> {
    if member.state().role != Role::Primary {
        return Err(link.not_primary("ALTER AVAILABILITY GROUP"));
    }
    if primary {
        // No log may arrive any more when redo begins.
        link.become_role(Role::Resolving)?;
        let local: Vec<String> = member.state().copy.local.iter().cloned().collect();
        for database in local.iter().filter_map(|name| shared.database(name)) {
            database.throw_out();
            database.redo(database.end())?;
        }
    }
    {
        let mut state = link.state();
        link.persist(&mut state, |copy| copy.was_primary = primary)?;
        state.undecided = false;
    }
    // A side that steps down acknowledges nothing from here on, no matter what the other side has
    // received.
    refresh(shared, member);
    change_hands(shared, member);
    align(shared, member);
    if primary && shared.faults.get().forced_side_suspends {
        suspend_others(member);
        let behind =
            shared.links_of(&member.name).into_iter().filter(|other| other.name != link.name);
        behind
            .filter(|other| other.state().role == Role::Primary)
            .for_each(|other| suspend_others(&other));
    }
    member.reconcile();
    Ok(())
}

/// Suspends the databases on the other replicas of this group, as a forced failover may do.
fn suspend_others(group: &Arc<Group>) {
    let mut state = group.state();
    let me = group.me.clone();
    let proposed = group.propose(&mut state, |config| {
        let others =
            config.replicas.iter().filter(|(name, replica)| **name != me && replica.holds_data());
        let others: BTreeSet<String> = others.map(|(name, _)| name.clone()).collect();
        for database in config.databases.values_mut() {
            database.synchronized = BTreeSet::from([me.clone()]);
            database.pending_suspend.clone_from(&others);
        }
        Ok(())
    });
    if let Err(error) = proposed {
        tracing::error!(group = group.name, %error, "the other replicas were not suspended");
    }
}

/// Adds the distributed groups when an instance starts, after the groups that are their members.
pub fn start(shared: &Arc<Shared>, copies: Vec<(String, Copy)>) {
    for (name, copy) in copies {
        let undecided = copy.was_primary && !shared.faults.get().side_keeps_its_role;
        let group = Group::new(shared, &name, copy);
        group.state().undecided = undecided;
        shared.groups().insert(name, group);
    }
    for group in shared.all_groups().iter().filter(|group| !group.distributed) {
        refresh(shared, group);
        align(shared, group);
    }
}

/// Updates whether the databases of a group are secondary ones.
pub fn refresh(shared: &Arc<Shared>, member: &Arc<Group>) {
    member.forwards.store(shared.is_secondary_side(&member.name), Ordering::SeqCst);
}

/// Gives the distributed groups of a member their roles, which follow from the role of the local
/// replica. Only the primary replica of a member connects to the other side.
pub fn align(shared: &Arc<Shared>, member: &Arc<Group>) {
    let leads = member.state().role == Role::Primary;
    for link in shared.links_of(&member.name) {
        let (role, primary, undecided) = {
            let state = link.state();
            (state.role, state.copy.was_primary, state.undecided)
        };
        let wanted = match (leads && !undecided, primary) {
            (false, _) => Role::Resolving,
            (true, true) => Role::Primary,
            (true, false) => Role::Secondary,
        };
        let changed = match wanted {
            _ if role == wanted => Ok(()),
            Role::Primary => link.lead(),
            other => link.become_role(other),
        };
        if let Err(error) = changed {
            tracing::error!(group = link.name, %error, "the local side did not take its role (41181)");
        }
    }
}

/// A secondary of the side that follows calls the other side, too: seen (W), sql-docs issues 7273
/// and 8069. Nobody has said what for, or what happens if it gets no answer, so nothing depends on
/// it here.
fn call_the_leader(shared: &Arc<Shared>, member: &Group, link: &Link) {
    let others =
        link.config.replicas.iter().filter(|(name, _)| !link.primary && **name != member.name);
    for (host, port) in others.filter_map(|(_, side)| side.address()) {
        let caller = shared.clone();
        shared.spawn(
            async move { drop(timeout(DIAL, call(&caller, &host, port, &Frame::Ping)).await) },
        );
    }
}

/// Takes over from the primary of which distributed groups this group is a member. One that
/// was dropped on the primary stays listed here until the member is dropped: seen (N), lab.
pub fn learn(
    shared: &Arc<Shared>,
    member: &Arc<Group>,
    links: &BTreeMap<String, Link>,
) -> SqlResult<()> {
    let returns = shared.faults.get().dropped_links_return;
    for known in shared.listed_links_of(&member.name) {
        let is_dropped = !links.contains_key(&known.name) && !returns;
        let mut state = known.state();
        if state.copy.is_dropped != is_dropped {
            known.persist(&mut state, |copy| copy.is_dropped = is_dropped)?;
        }
    }
    for (name, link) in links {
        let Some(known) = shared.group(name) else {
            let copy = Copy {
                member: Some(member.name.clone()),
                ..Copy::new(link.config.clone(), link.primary)
            };
            shared.add_group(name, copy)?;
            call_the_leader(shared, member, link);
            continue;
        };
        let mut state = known.state();
        let config = Config {
            number: state.copy.config.number,
            databases: state.copy.config.databases.clone(),
            ..link.config.clone()
        };
        if known.distributed
            && (state.copy.config != config || state.copy.was_primary != link.primary)
        {
            known.persist(&mut state, |copy| {
                (copy.config, copy.was_primary) = (config, link.primary)
            })?;
        }
    }
    refresh(shared, member);
    Ok(())
}

/// Adds a seeded or restored database to the local group, which then seeds its own replicas.
pub fn take_in(shared: &Arc<Shared>, link: &Arc<Group>, database: &Arc<Database>) -> SqlResult<()> {
    let Some(member) = shared.group(&link.me) else { return Ok(()) };
    let name = database.name().to_string();
    {
        let mut state = link.state();
        link.persist(&mut state, |copy| {
            copy.suspended.remove(&name);
        })?;
    }
    let known = {
        let mut state = member.state();
        member.persist(&mut state, |copy| {
            copy.local.insert(name.clone());
        })?;
        state.copy.config.databases.contains_key(&name)
    };
    database.set_owner(Some(super::primary::owner(&member)));
    shared.set_restoring(&name, None)?;
    if known {
        // The secondaries of the group still have the previous content of the database.
        member.drop_sessions();
        return Ok(());
    }
    let (shared, owner) = (shared.clone(), shared.clone());
    owner.spawn(async move {
        if let Err(error) = membership::add_database(&shared, &member, &name).await {
            tracing::error!(group = member.name, %error, "a seeded database did not join the group");
        }
    });
    Ok(())
}

/// Removes databases from the secondary side, in one change of its configuration. They become
/// RESTORING, also on the local secondaries.
pub fn give_up(shared: &Arc<Shared>, link: &Arc<Group>, names: Vec<String>) -> SqlResult<()> {
    if names.is_empty() {
        return Ok(());
    }
    {
        let mut state = link.state();
        link.persist(&mut state, |copy| {
            for name in &names {
                copy.local.remove(name);
                copy.suspended.remove(name);
            }
        })?;
    }
    let Some(member) = shared.group(&link.me) else { return Ok(()) };
    for name in &names {
        membership::leave_database(&member, shared, name, true)?;
    }
    let shared = shared.clone();
    shared.clone().spawn(async move {
        let removed = membership::commit(&shared, &member, "REMOVE-DATABASE", |config| {
            config.databases.retain(|name, _| !names.contains(name));
        });
        if let Err(error) = removed.await {
            tracing::error!(group = member.name, %error, "a database did not leave the group");
        }
    });
    Ok(())
}
