//! The part of SQL Server in this model: what the instances do by themselves.
//!
//! A primary proposes a configuration, its followers accept it one by one, and a majority commits
//! it. A primary sends each write to its followers and acknowledges it as soon as all replicas that
//! must have it do.
//!
//! Terms and rules are those of the model with which the protocol was checked. The variants of that
//! model are fields of [`World`].

use super::*;

/// The upper half of a sequence number, which counts promotions.
pub(super) fn promotions(number: SequenceNumber) -> u32 {
    (number.0 >> 32) as u32
}

impl World {
    /// Whether two instances can connect: both run, both endpoints are started, and the network
    /// between them works.
    pub(super) fn linked(&self, a: &ReplicaName, b: &ReplicaName) -> bool {
        let cut = self.cuts.contains(&(a.clone(), b.clone()))
            || self.cuts.contains(&(b.clone(), a.clone()));
        let open = |n: &ReplicaName| self.instances.get(n).is_some_and(|i| i.up && !i.stopped);
        !cut && open(a) && open(b)
    }

    /// Whether a process has the certificate of another one, and lets it connect.
    pub(super) fn admits(&self, who: &ReplicaName, partner: &ReplicaName) -> bool {
        let (instance, name) = (&self.instances[who], self.replica_of(partner));
        instance.partners.get(name) == Some(&true)
            && instance.imported.get(name) == Some(&self.certificate(partner))
    }

    /// Whether a process can open a connection to another one.
    pub(super) fn may_call(&self, who: &ReplicaName, partner: &ReplicaName) -> bool {
        let denies = self.instances[who].partners.get(self.replica_of(partner)) == Some(&false);
        self.admits(who, partner) || self.calls_the_denied && denies
    }

    /// Whether a primary has this process's replica in its configuration.
    fn lists(&self, primary: &ReplicaName, who: &ReplicaName) -> bool {
        let copy = self.instances[primary].copy.as_ref();
        copy.is_some_and(|copy| copy.members.contains_key(self.replica_of(who)))
    }

    /// Whether an instance runs and reports PRIMARY.
    pub fn serves(&self, who: &ReplicaName) -> bool {
        let instance = &self.instances[who];
        instance.up && instance.copy.as_ref().is_some_and(|copy| copy.role == Role::Primary)
    }

    /// Whether a replica would accept the configuration of this primary.
    fn accepts(&self, who: &ReplicaName, primary: &ReplicaName) -> bool {
        let instance = &self.instances[who];
        let (Some(own), Some(theirs)) = (&instance.copy, &self.instances[primary].copy) else {
            return false;
        };
        let local = self.variant == FailoverEngine::Local;
        (local && self.follows_lower_numbers)
            || theirs.number >= own.number && promotions(theirs.number) >= instance.promised
    }

    /// The primary to which a secondary is connected.
    pub fn connected(&self, who: &ReplicaName) -> Option<ReplicaName> {
        let copy = self.instances[who].copy.as_ref()?;
        let primary = self.instances[who].session.clone()?;
        let lives =
            copy.role == Role::Secondary && self.serves(&primary) && self.linked(who, &primary);
        (lives && self.accepts(who, &primary) && self.lists(&primary, who)).then_some(primary)
    }

    /// Whether a secondary and a primary can open a session. Permissions are checked at this moment
    /// and never again.
    ///
    /// A primary connects to all replicas. A secondary connects to the primary that it remembers,
    /// and then accepts no other one.
    fn meets(&self, who: &ReplicaName, primary: &ReplicaName) -> bool {
        let remembers = self.instances[who].copy.as_ref().and_then(|copy| copy.follows.clone());
        let name = self.replica_of(primary);
        let called = || {
            remembers.as_ref().is_none_or(|known| known == name)
                && self.admits(who, primary)
                && self.may_call(primary, who)
        };
        // A name leads to the present pod.
        let calls = || {
            remembers.as_ref() == Some(primary)
                && self.admits(primary, who)
                && self.may_call(who, primary)
        };
        self.replica_of(who) != name
            && self.serves(primary)
            && self.lists(primary, who)
            && self.linked(who, primary)
            && self.accepts(who, primary)
            && (called() || calls())
    }

    fn followers(&self, primary: &ReplicaName) -> BTreeSet<ReplicaName> {
        self.instances
            .keys()
            .filter(|n| self.connected(n).as_ref() == Some(primary))
            .cloned()
            .collect()
    }

    fn copy(&mut self, who: &ReplicaName) -> &mut Copy {
        self.instances.get_mut(who).unwrap().copy.as_mut().unwrap()
    }

    /// Gives secondaries without a session a new one, where that is possible.
    fn attach(&mut self) {
        let names: Vec<_> = self.instances.keys().cloned().collect();
        for who in &names {
            if self.connected(who).is_some() {
                continue;
            }
            self.instances.get_mut(who).unwrap().session = None;
            let Some(copy) = &self.instances[who].copy else { continue };
            let returns = copy.role == Role::Resolving
                && self.returns_by_itself
                && self.instances[who].pending.is_none();
            let found = match copy.role {
                Role::Secondary => names.iter().find(|primary| self.meets(who, primary)).cloned(),
                Role::Resolving if returns => {
                    let is_last =
                        |it: &&ReplicaName| copy.last.as_ref() == Some(self.replica_of(it));
                    names.iter().filter(is_last).find(|primary| self.meets(who, primary)).cloned()
                }
                _ => None,
            };
            if let Some(primary) = found {
                let log = self.instances[&primary].log.clone();
                let instance = self.instances.get_mut(who).unwrap();
                (instance.log, instance.session) = (log, Some(primary.clone()));
                let name = Some(self.replica_of(&primary).clone());
                let copy = self.copy(who);
                (copy.role, copy.follows, copy.last) = (Role::Secondary, name.clone(), name);
            }
        }
    }

    /// Promotes the replicas that have accepted FAILOVER, as soon as their time has come. In one
    /// variant, a majority has to promise first. `all`: do not wait for the time.
    pub fn complete(&mut self, all: bool) {
        for who in self.instances.keys().cloned().collect::<Vec<_>>() {
            let instance = &self.instances[&who];
            let Some((since, force)) = instance.pending.filter(|_| instance.up) else { continue };
            let late = self.clock - since >= Duration::from_secs(60);
            if late {
                self.instances.get_mut(&who).unwrap().pending = None;
            } else if (all || self.failover_takes.is_some_and(|takes| self.clock - since >= takes))
                && (force || self.promise(&who))
            {
                self.promote(&who, force);
            }
        }
    }

    /// What all instances do by themselves at one moment.
    pub fn engine(&mut self) {
        self.complete(false);
        self.attach();
        let names: Vec<_> = self.instances.keys().cloned().collect();
        for primary in &names {
            if !self.serves(primary) {
                self.clients.remove(primary);
                self.open.retain(|_, write| write.at != *primary);
                continue;
            }
            if self.routed.read_write.as_ref() == Some(primary) {
                self.clients.insert(primary.clone());
            }
            self.ship(primary);
            self.offer(primary);
            self.count_synchronized(primary);
            self.offer(primary);
        }
        self.acknowledge();
    }

    /// The followers harden the log of the primary.
    fn ship(&mut self, primary: &ReplicaName) {
        let log = self.instances[primary].log.clone();
        let followers = self.followers(primary);
        let all = self.follows_on;
        for (name, instance) in &mut self.instances {
            let behind = self.lagging.contains(name) || name == primary || instance.copy.is_none();
            if !behind && (all || followers.contains(name)) {
                instance.log.clone_from(&log);
                for write in self.open.values_mut().filter(|write| write.at == *primary) {
                    write.hardened.insert(instance.orphan_of.as_ref().unwrap_or(name).clone());
                }
            }
        }
    }

    /// The followers accept the configuration of the primary.
    fn offer(&mut self, primary: &ReplicaName) {
        let copy = self.copy(primary).clone();
        for follower in self.followers(primary) {
            let last = Some(self.replica_of(primary).clone());
            let name = self.replica_of(&follower).clone();
            let instance = self.instances.get_mut(&follower).unwrap();
            instance.copy = Some(Copy {
                role: Role::Secondary,
                follows: last.clone(),
                last,
                accepted: None,
                ..copy.clone()
            });
            if self.variant == FailoverEngine::MajorityBeforePromotion {
                instance.promised = instance.promised.max(promotions(copy.number));
            }
            if copy.members.get(&name).is_some_and(|m| m.holds_data()) {
                instance.databases.extend(copy.databases.clone());
            }
            if let Some(accepted) = &mut self.copy(primary).accepted {
                accepted.insert(name);
            }
        }
        self.commit(primary);
    }

    /// Commits the configuration as soon as a majority has accepted it. In a group of two voters
    /// the primary alone is enough.
    fn commit(&mut self, primary: &ReplicaName) {
        let joined = |name: &ReplicaName| self.instances[name].place.has_joined;
        let copy = self.instances[primary].copy.as_ref().unwrap();
        let voters: Vec<_> =
            copy.members.iter().filter(|(_, mode)| mode.votes()).map(|(name, _)| name).collect();
        let there = voters.iter().filter(|name| joined(name)).count();
        let alone = copy.alone || voters.len() <= 2;
        let enough = |accepted: &BTreeSet<ReplicaName>| {
            alone || voters.iter().filter(|name| accepted.contains(**name)).count() > there / 2
        };
        if copy.accepted.as_ref().is_some_and(enough) {
            let copy = self.copy(primary);
            copy.accepted = None;
            copy.committed = (copy.synchronized.clone(), copy.commit_quorum);
        }
    }

    /// The primary marks the replicas that are synchronized with it. Only one change of the
    /// configuration can be under way.
    fn count_synchronized(&mut self, primary: &ReplicaName) {
        let copy = self.instances[primary].copy.as_ref().unwrap();
        let here = |name: &ReplicaName| {
            copy.members.get(name) == Some(&Mode::Synchronous) && !self.lagging.contains(name)
        };
        let followers = self.followers(primary);
        let names = followers.iter().map(|follower| self.replica_of(follower).clone());
        let mut synchronized: BTreeSet<_> = names.filter(here).collect();
        synchronized.insert(self.replica_of(primary).clone());
        if copy.synchronized != synchronized {
            self.propose(primary, |copy| copy.synchronized = synchronized);
        }
    }

    /// Proposes a new configuration with a higher number, which the primary accepts first. This
    /// fails while another proposal is under way, and if the primary has promised to follow another
    /// one.
    pub(super) fn propose(
        &mut self,
        primary: &ReplicaName,
        change: impl FnOnce(&mut Copy),
    ) -> bool {
        let (promised, now) = (self.instances[primary].promised, self.clock);
        let name = self.replica_of(primary).clone();
        let copy = self.copy(primary);
        if copy.accepted.is_some() || promised > promotions(copy.number) {
            return false;
        }
        change(copy);
        copy.number = SequenceNumber(copy.number.0 + 1);
        (copy.accepted, copy.proposed) = (Some(BTreeSet::from([name])), now);
        self.commit(primary);
        true
    }

    /// A client writes a row. Returns whether the primary acknowledges it at once. It may also do
    /// so later or never.
    pub fn write(&mut self, who: &ReplicaName, row: u32) -> bool {
        if !self.serves(who) || !self.clients.contains(who) {
            return false;
        }
        self.instances.get_mut(who).unwrap().log.push(row);
        self.open.insert(row, Write { at: who.clone(), hardened: BTreeSet::new() });
        self.ship(who);
        self.acknowledge();
        self.acknowledged.contains(&row)
    }

    /// Acknowledges the writes that enough replicas have.
    ///
    /// All replicas that the committed or the proposed configuration marks as synchronized need the
    /// write. Of those in the committed one, at least as many as the commit quorum have to have it.
    fn acknowledge(&mut self) {
        let done: Vec<_> = self
            .open
            .iter()
            .filter(|(_, write)| self.is_enough(write))
            .map(|(row, _)| *row)
            .collect();
        for row in done {
            self.open.remove(&row);
            self.acknowledged.insert(row);
        }
    }

    fn is_enough(&self, write: &Write) -> bool {
        let instance = &self.instances[&write.at];
        let Some(copy) = instance.copy.as_ref().filter(|_| self.serves(&write.at)) else {
            return false;
        };
        let unelected = self.variant != FailoverEngine::Local
            && copy.accepted.is_some()
            && copy.number.0 & 0xFFFF_FFFF == 0;
        if unelected || instance.promised > promotions(copy.number) {
            return false;
        }
        let (committed, quorum) = &copy.committed;
        let others = |set: &BTreeSet<ReplicaName>| {
            set.iter().filter(|name| *name != self.replica_of(&write.at)).cloned().collect()
        };
        let (committed, proposed): (BTreeSet<_>, BTreeSet<_>) =
            (others(committed), others(&copy.synchronized));
        committed.union(&proposed).all(|name| write.hardened.contains(name))
            && committed.intersection(&write.hardened).count() as u32 >= *quorum
    }

    /// Says how a rule is broken, if one is: at most one replica can acknowledge writes, and it has
    /// every acknowledged row.
    pub fn broken(&self) -> Option<String> {
        const PROBE: u32 = u32::MAX;
        let can = |who: &&ReplicaName| {
            let mut later = self.clone();
            let written = later.write(who, PROBE);
            later.engine();
            written || later.acknowledged.contains(&PROBE)
        };
        let able: Vec<_> =
            self.instances.keys().filter(|who| self.serves(who)).filter(can).collect();
        if able.len() > 1 {
            return Some(format!("{able:?} can acknowledge"));
        }
        let lacks = |who: &&&ReplicaName| {
            !self.acknowledged.iter().all(|row| self.instances[**who].log.contains(row))
        };
        able.iter()
            .find(lacks)
            .map(|who| format!("{who} can acknowledge and lacks one of {:?}", self.acknowledged))
    }
}
