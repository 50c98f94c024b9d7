//! Configuration commits of a primary. It proposes a configuration, counts the votes, and adapts
//! the configuration to the facts.

use super::{
    config::Config,
    roles::{Group, Partner, Pending, Role, State},
    sessions::LITTLE,
};
use crate::errors::SqlResult;
use std::{collections::BTreeSet, sync::Arc};

impl Group {
    /// Proposes a changed configuration, which the primary itself accepts first. Returns `None` if
    /// another configuration still waits for votes. A second one must not replace it, because some
    /// voter may have accepted it already.
    pub fn propose(
        self: &Arc<Self>,
        state: &mut State,
        change: impl FnOnce(&mut Config) -> SqlResult<()>,
    ) -> SqlResult<Option<i64>> {
        if state.role != Role::Primary {
            return Err(self.not_primary("ALTER AVAILABILITY GROUP"));
        }
        if state.pending.is_some() {
            return Ok(None);
        }
        let mut config = state.committed.clone();
        change(&mut config)?;
        config.number = state.copy.config.number + 1;
        let number = config.number;
        let in_force = state.committed.clone();
        self.persist(state, |copy| {
            copy.config = config.clone();
            copy.committed = false;
            copy.in_force = Some(in_force);
        })?;
        let since = self.instance()?.now();
        state.pending =
            Some(Pending { config, accepted: BTreeSet::from([self.me.clone()]), since });
        self.tally(state);
        Ok(Some(number))
    }

    /// Commits the pending configuration if a majority has accepted it.
    pub fn tally(&self, state: &mut State) -> bool {
        let Some(pending) = &state.pending else { return false };
        // The primary's own vote counts, whatever its availability mode is.
        let mut voters = pending.config.voters();
        voters.insert(self.me.as_str());
        let votes = pending.accepted.iter().filter(|name| voters.contains(name.as_str())).count();
        if votes < pending.config.majority_of(voters.len()) {
            return false;
        }
        state.committed = pending.config.clone();
        state.pending = None;
        state.hold = false;
        // If this cannot be written, the primary asks for the same votes again after a restart.
        let _ = self.persist(state, |copy| {
            copy.committed = true;
            copy.in_force = None;
        });
        true
    }

    /// Adapts the configuration to the replicas that are connected and have caught up. Only one
    /// change at a time waits for votes.
    ///
    /// The facts are read and the change is proposed under the same lock. A write that becomes
    /// durable after that waits for every replica that the change adds.
    pub fn reconcile(self: &Arc<Self>) {
        {
            let mut state = self.state();
            self.throttle(&mut state);
            while state.role == Role::Primary && state.pending.is_none() {
                let Some(wanted) = self.wanted(&state) else { break };
                let proposed = self.propose(&mut state, |config| {
                    *config = wanted;
                    Ok(())
                });
                if proposed.is_err() {
                    break;
                }
            }
        }
        self.touch();
    }

    /// The configuration that fits the facts. `None`: the one in force does.
    fn wanted(&self, state: &State) -> Option<Config> {
        let mut config = state.committed.clone();
        let connected =
            |name: &str| state.partners.get(name).is_some_and(|partner| partner.connected);
        // Only one voter is added at a time, so that the old and the new majority have a member in
        // common.
        let newcomer =
            config.replicas.iter_mut().find(|(name, replica)| !replica.joined && connected(name));
        if let Some((_, replica)) = newcomer {
            replica.joined = true;
        }
        let replicas = config.replicas.clone();
        match self.instance() {
            Ok(shared) if self.distributed => {
                config.databases = shared.databases_of_member(&self.me, &config.databases);
            }
            Ok(shared) => config.links = shared.link_definitions(&self.name),
            Err(_) => {}
        }
        for (name, database) in &mut config.databases {
            let mut synchronized = BTreeSet::from([self.me.clone()]);
            let candidates = state
                .partners
                .keys()
                .filter(|partner| replicas.get(*partner).is_some_and(|it| it.joined));
            synchronized
                .extend(candidates.filter(|partner| self.caught_up(state, partner, name)).cloned());
            database.synchronized = synchronized;
            database.pending_suspend.retain(|partner| {
                replicas.contains_key(partner)
                    && !state.partners.get(partner).is_some_and(|entry| {
                        entry.suspended.contains_key(name) || entry.reseeding.contains(name)
                    })
            });
        }
        (config != state.committed).then_some(config)
    }

    /// The partner, if commits in this database may wait for it.
    fn synchronous<'a>(&self, state: &'a State, partner: &str, name: &str) -> Option<&'a Partner> {
        let entry = state.partners.get(partner).filter(|entry| entry.connected)?;
        // An asynchronous primary waits for no secondary, whatever the modes of its secondaries
        // are, and no secondary is ever marked SYNCHRONIZED with it (SQL Server docs, "Availability
        // modes").
        let has_mode = |replica| {
            state.committed.replicas.get(replica).is_some_and(|it| it.availability_mode == 1)
        };
        let both = has_mode(self.me.as_str())
            && has_mode(partner)
            && (entry.synchronous || !self.distributed);
        let away = entry.suspended.contains_key(name)
            || entry.reseeding.contains(name)
            || state
                .committed
                .databases
                .get(name)
                .is_some_and(|it| it.pending_suspend.contains(partner))
            || state.copy.suspended.contains_key(name);
        (both && !away).then_some(entry)
    }

    /// The position that a copy has to reach, if it is near enough to the end of the log.
    fn goal(&self, state: &State, partner: &str, name: &str) -> Option<u64> {
        let (entry, shared) = (self.synchronous(state, partner, name)?, self.instance().ok()?);
        let hardened = *entry.hardened.get(name)?;
        if let Some(goal) = entry.throttled.get(name) {
            return Some(*goal);
        }
        // Commits wait for no other replica until the group owns the database.
        let own = shared.database(name).filter(|own| own.is_owned())?;
        let takes = shared.faults.get().catches_up_in;
        let late =
            entry.behind.contains(name) && entry.since.is_some_and(|since| since.elapsed() < takes);
        let end = own.end();
        (!late && hardened <= end && own.log_bytes_after(hardened) <= LITTLE).then_some(end)
    }

    /// Makes commits wait for each synchronous copy that is catching up, so that it reaches the end
    /// of the log although clients keep writing (SQL Server docs, `sys.dm_os_wait_stats`:
    /// `HADR_SYNCHRONIZING_THROTTLE`). The documentation does not say how near the copy has to be.
    /// Here it may lack [`LITTLE`].
    fn throttle(&self, state: &mut State) {
        for partner in state.partners.keys().cloned().collect::<Vec<_>>() {
            let unmarked = state
                .committed
                .databases
                .iter()
                .filter(|(_, it)| !it.synchronized.contains(&partner));
            let goals = unmarked
                .filter_map(|(name, _)| Some((name.clone(), self.goal(state, &partner, name)?)));
            let goals = goals.collect();
            let ends = self.asynchronous_ends(state, &partner);
            let entry = state.partners.entry(partner).or_default();
            entry.throttled = goals;
            entry.asynchronous_until.extend(ends);
        }
    }

    /// The end of each log that a distributed group sends to its other side asynchronously.
    fn asynchronous_ends(&self, state: &State, partner: &str) -> Vec<(String, u64)> {
        let is_asynchronous = |entry: &&Partner| {
            let mut sides = state.committed.replicas.values();
            self.distributed && (!entry.synchronous || sides.any(|it| it.availability_mode == 0))
        };
        let entry = state.partners.get(partner).filter(is_asynchronous);
        let end = |name: &String| Some((name.clone(), self.instance().ok()?.database(name)?.end()));
        entry.into_iter().flat_map(|entry| entry.hardened.keys()).filter_map(end).collect()
    }

    fn caught_up(&self, state: &State, partner: &str, name: &str) -> bool {
        let Some(entry) = self.synchronous(state, partner, name) else { return false };
        if state
            .committed
            .databases
            .get(name)
            .is_some_and(|database| database.synchronized.contains(partner))
        {
            // A replica that has only just connected has not reported its position yet. It stays
            // synchronized until it reports or disconnects.
            return true;
        }
        let hardened = entry.hardened.get(name).copied();
        let stays =
            self.instance().is_ok_and(|shared| shared.faults.get().idle_stays_synchronizing);
        let copies = state.committed.databases.get(name).map_or(0, |it| it.synchronized.len());
        let takes_writes = copies as i64 > state.committed.commit_quorum;
        let idle = stays && takes_writes && entry.first.get(name).copied() == hardened
            || entry.asynchronous_until.get(name).is_some_and(|end| hardened <= Some(*end));
        self.goal(state, partner, name).is_some_and(|goal| hardened >= Some(goal)) && !idle
    }
}
