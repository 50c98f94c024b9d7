//! Which access a primary and a readable secondary allow, and when a write is acknowledged.

use super::roles::{Group, Role, State};
use crate::{
    errors::{Message, SqlResult},
    store::{database::Owner, transaction::GIVEN_UP},
};
use futures::future::BoxFuture;
use std::{collections::BTreeSet, sync::Arc};
use tokio::time::Instant;

struct GroupOwner(Arc<Group>);

/// Returns the group as the owner of its databases.
pub fn owner(group: &Arc<Group>) -> Arc<dyn Owner> {
    Arc::new(GroupOwner(group.clone()))
}

impl Owner for GroupOwner {
    fn loses_a_commit(&self) -> bool {
        std::mem::take(&mut self.0.state().loses_a_commit)
    }

    fn admit(&self, database: &str, write: bool) -> SqlResult<u64> {
        let state = self.0.state();
        match self.0.role_of_databases(&state) {
            Role::Resolving => Err(not_in_role(database)),
            Role::Primary if self.0.recovers(&state) => Err(recovering(database)),
            Role::Primary => {
                let short = |group: &Group, state: &State| {
                    synchronized(state, &group.me, database) < state.committed.commit_quorum
                };
                let (reign, mut lacks) = (state.reign, short(&self.0, &state));
                // A primary without a write lease still reports the role PRIMARY, but it accepts no
                // writes: seen (E), kuberic.
                let leased = state.lease.is_some_and(|end| end > Instant::now());
                lacks |= write && state.copy.config.external_lease && !leased;
                drop(state);
                for link in self
                    .0
                    .instance()
                    .map(|shared| shared.links_of(&self.0.name))
                    .unwrap_or_default()
                {
                    let state = link.state();
                    if state.undecided {
                        return Err(not_in_role(database));
                    }
                    lacks |= state.role == Role::Primary && short(&link, &state);
                }
                if lacks { Err(no_quorum(database)) } else { Ok(reign) }
            }
            Role::Secondary if write => Err(Message::new(
                3906,
                16,
                format!(
                    "Failed to update database \"{database}\" because the database is read-only."
                ),
            )
            .state(2)),
            Role::Secondary => {
                let own = state.copy.config.replicas.get(&self.0.me);
                let allowed = own.is_some_and(|replica| replica.secondary_connections != 0);
                let (reign, mut suspended) =
                    (state.reign, state.copy.suspended.contains_key(database));
                let forwarder = state.role == Role::Primary;
                drop(state);
                let links = self
                    .0
                    .instance()
                    .ok()
                    .filter(|_| forwarder)
                    .map(|shared| shared.links_of(&self.0.name));
                suspended |= links.unwrap_or_default().iter().any(|link| stopped(link, database));
                if allowed && !suspended { Ok(reign) } else { Err(not_readable(database)) }
            }
        }
    }

    fn fork(&self) -> u64 {
        self.0.state().fork
    }

    fn hardened(&self) {
        self.0.touch();
    }

    fn acknowledged<'a>(
        &'a self,
        database: &'a str,
        lsn: u64,
        reign: u64,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let mut changes = self.0.changes();
            loop {
                {
                    self.0.instance()?;
                    let state = self.0.state();
                    if self.0.role_of_databases(&state) != Role::Primary || state.reign != reign {
                        return Err(not_in_role(database));
                    }
                    if !state.copy.local.contains(database) {
                        // The database has left the group with everything that is in its log.
                        return Ok(());
                    }
                    let here = is_acknowledged(&state, &self.0.me, database, lsn);
                    // The session timeout has shown that a required secondary is gone.
                    let lonely =
                        synchronized(&state, &self.0.me, database) < state.committed.commit_quorum;
                    drop(state);
                    let there =
                        |link: &Arc<Group>| is_acknowledged(&link.state(), &link.me, database, lsn);
                    if here && links(&self.0).iter().all(there) {
                        return Ok(());
                    }
                    if lonely && !here {
                        return Err(given_up(database));
                    }
                }
                if changes.changed().await.is_err() {
                    return Err(not_in_role(database));
                }
            }
        })
    }
}

/// Whether a forwarder receives no log for a database, because the database is suspended.
fn stopped(link: &Group, database: &str) -> bool {
    let state = link.state();
    !state.copy.was_primary && state.copy.suspended.contains_key(database)
}

/// The distributed groups in which this group is the primary side.
pub fn links(group: &Arc<Group>) -> Vec<Arc<Group>> {
    let links = group.instance().map(|shared| shared.links_of(&group.name)).unwrap_or_default();
    links.into_iter().filter(|link| link.state().role == Role::Primary).collect()
}

/// Checks whether a session may use a database now. Errors: 976, 978 and 979 depending on which
/// connections the replica allows, and others depending on the role.
pub fn may_connect(group: &Arc<Group>, database: &str, read_only_intent: bool) -> SqlResult<()> {
    let intent_required = {
        let state = group.state();
        let own = state.copy.config.replicas.get(&group.me);
        let primary = group.role_of_databases(&state) == Role::Primary;
        if read_only_intent && primary && own.is_some_and(|own| own.primary_connections == 3) {
            return Err(Message::new(
                979,
                14,
                format!(
                    "The target database ('{database}') is in an availability group and currently \
                     does not allow read only connections. For more information about application \
                     intent, see SQL Server Books Online."
                ),
            ));
        }
        group.role_of_databases(&state) == Role::Secondary
            && state
                .copy
                .config
                .replicas
                .get(&group.me)
                .is_some_and(|own| own.secondary_connections == 1)
    };
    if intent_required && !read_only_intent {
        return Err(Message::new(
            978,
            14,
            format!(
                "The target database ('{database}') is in an availability group and is currently \
                 accessible for connections when the application intent is set to read only. For \
                 more information about application intent, see SQL Server Books Online."
            ),
        ));
    }
    GroupOwner(group.clone()).admit(database, false).map(|_| ())
}

/// Number of synchronous secondaries that are connected and marked SYNCHRONIZED.
pub fn synchronized(state: &State, me: &str, database: &str) -> i64 {
    let marked = state.committed.synchronized(database, me);
    marked
        .iter()
        .filter(|name| state.partners.get(**name).is_some_and(|partner| partner.connected))
        .count() as i64
}

/// The replicas that a commit waits for: those that are marked SYNCHRONIZED in the committed or the
/// pending configuration, and those that are about to be.
pub(super) fn awaited<'a>(state: &'a State, me: &str, database: &str) -> BTreeSet<&'a str> {
    let mut names = state.committed.synchronized(database, me);
    names
        .extend(state.pending.iter().flat_map(|pending| pending.config.synchronized(database, me)));
    let throttled =
        state.partners.iter().filter(|(_, partner)| partner.throttled.contains_key(database));
    names.extend(throttled.map(|(name, _)| name.as_str()));
    names
}

/// Whether a record is acknowledged. Every awaited replica has to have hardened it, and the marked
/// ones have to be enough for the commit quorum.
fn is_acknowledged(state: &State, me: &str, database: &str, lsn: u64) -> bool {
    if state.hold {
        return false;
    }
    let has = |name: &str| {
        state
            .partners
            .get(name)
            .and_then(|partner| partner.hardened.get(database))
            .is_some_and(|hardened| *hardened >= lsn)
    };
    let everybody = awaited(state, me, database).into_iter().all(has);
    let enough =
        state.committed.synchronized(database, me).iter().filter(|name| has(name)).count() as i64;
    let proposed = state.pending.as_ref().map_or(0, |pending| pending.config.commit_quorum);
    everybody && enough >= state.committed.commit_quorum.max(proposed)
}

/// Error 3303, which ends the session. `CommitEnding` says how the client learns of it.
fn given_up(database: &str) -> Message {
    Message::new(
        GIVEN_UP,
        20,
        format!("Remote harden of a transaction in database '{database}' failed."),
    )
}

/// Error 983.
pub fn not_in_role(database: &str) -> Message {
    Message::new(
        983,
        14,
        format!(
            "Unable to access availability database '{database}' because the database replica is \
             not in the PRIMARY or SECONDARY role. Connections to an availability database is \
             permitted only when the database replica is in the PRIMARY or SECONDARY role. Try \
             the operation again later."
        ),
    )
}

/// Error 922.
fn recovering(database: &str) -> Message {
    Message::new(
        922,
        14,
        format!("Database '{database}' is being recovered. Waiting until recovery is finished."),
    )
    .state(2)
}

/// Error 988.
fn no_quorum(database: &str) -> Message {
    Message::new(
        988,
        14,
        format!(
            "Unable to access database '{database}' because it lacks a quorum of nodes for high \
             availability. Try the operation again later."
        ),
    )
}

/// Error 976.
fn not_readable(database: &str) -> Message {
    Message::new(
        976,
        14,
        format!(
            "The target database, '{database}', is participating in an availability group and is \
             currently not accessible for queries. Either data movement is suspended or the \
             availability replica is not enabled for read access. To allow read-only access to \
             this and other databases in the availability group, enable read access to one or \
             more secondary availability replicas in the group. For more information, see the \
             ALTER AVAILABILITY GROUP statement in SQL Server Books Online."
        ),
    )
}
