//! The effect of each batch on an instance.

use super::*;

/// Whether the instance refuses the batch because it has stored a newer epoch.
fn is_older(step: &Step, stored: u64) -> bool {
    match step {
        Step::StoreEpoch { epoch, .. }
        | Step::StopEndpoint { epoch, .. }
        | Step::Offline { epoch, .. }
        | Step::StartEndpoint { epoch, .. }
        | Step::Follow { epoch, .. }
        | Step::FollowEarly { epoch, .. }
        | Step::Leave { epoch, .. }
        | Step::RestartEndpoint { epoch, .. } => stored > *epoch,
        Step::StoreSettled { record, .. } => stored > record.epoch,
        _ => false,
    }
}

/// Starts the endpoint of an instance, which then accepts all partners except those in `deny`.
/// It drops the certificates of these.
fn admit(instance: &mut Instance, deny: &BTreeSet<ReplicaName>) {
    instance.stopped = false;
    instance.imported.retain(|partner, _| !deny.contains(partner));
    instance
        .partners
        .iter_mut()
        .for_each(|(partner, admitted)| *admitted = !deny.contains(partner));
}

impl World {
    pub(super) fn reachable(&mut self, who: &ReplicaName) -> Option<&mut Instance> {
        self.instances.get_mut(who).filter(|i| i.up && !i.unreachable)
    }

    /// Ends the sessions that other replicas have with this one.
    fn hang_up(&mut self, who: &ReplicaName) {
        let others =
            self.instances.values_mut().filter(|other| other.session.as_ref() == Some(who));
        others.for_each(|other| other.session = None);
    }

    pub(super) fn act_on_instance(&mut self, step: &Step) -> bool {
        let who = step.instance().unwrap().clone();
        let members = self.group.replicas.clone();
        let connected = self.connected(&who).is_some();
        let invites = |primary: &&ReplicaName| {
            self.serves(primary) && self.linked(&who, primary) && self.admits(&who, primary)
        };
        let seed =
            self.instances.keys().find(invites).and_then(|it| self.instances[it].copy.clone());
        let id = self.next_id();
        let is_held = connected && self.instances.values().any(|instance| instance.holds_partners);
        let Some(instance) =
            self.reachable(&who).filter(|instance| !is_older(step, instance.epoch))
        else {
            return false;
        };
        match step {
            Step::StopEndpoint { although_connected: false, .. } if connected => return false,
            Step::StopEndpoint { .. } if is_held => {
                instance.failing = Some(step.title());
                return false;
            }
            Step::Offline { .. } | Step::Follow { .. } | Step::RestartEndpoint { .. }
                if instance.copy.is_none() =>
            {
                return false;
            }
            Step::Offline { .. } if instance.keeps_its_role => return false,
            Step::StoreEpoch { epoch, .. } => instance.epoch = *epoch,
            Step::StopEndpoint { epoch, .. } => {
                (instance.epoch, instance.stopped, instance.session) = (*epoch, true, None);
            }
            Step::Offline { epoch, .. } => {
                instance.epoch = *epoch;
                take_offline(instance);
            }
            Step::StartEndpoint { epoch, deny, .. } => {
                instance.epoch = *epoch;
                admit(instance, deny);
            }
            Step::Follow { epoch, .. } => return follow(instance, *epoch),
            Step::FollowEarly { epoch, .. } => {
                instance.epoch = *epoch;
                if let Some(copy) =
                    instance.copy.as_mut().filter(|copy| copy.role == Role::Secondary && !connected)
                {
                    copy.follows = None;
                    instance.session = None;
                }
            }
            Step::RestartEndpoint { offline, .. } => {
                if *offline {
                    take_offline(instance);
                }
                (instance.stopped, instance.session) = (false, None);
                self.hang_up(&who);
            }
            Step::Provision(_) => instance.provisioned = true,
            Step::ImportPartner { partner, certificate, .. } => {
                if *instance.partners.entry(partner.clone()).or_insert(true) {
                    instance.imported.insert(partner.clone(), certificate.clone());
                }
            }
            Step::RotateCertificate(_) => instance.certificate = id,
            Step::CreateGroup { .. } => {
                instance.copy = Some(first_copy(&who, members));
                instance.place.has_joined = true;
            }
            Step::Join { .. } if instance.copy.is_some() => {}
            Step::Join { .. } => {
                let Some(mut primary) = seed else { return false };
                primary.synchronized.remove(&who);
                instance.place.has_joined = true;
                let role = Role::Secondary;
                instance.copy =
                    Some(Copy { role, follows: None, accepted: None, last: None, ..primary });
            }
            // The other steps need the group.
            _ if instance.copy.is_none() && !matches!(step, Step::CreateDatabase { .. }) => {
                return false;
            }
            Step::Failover { epoch, number, force, start_endpoint_without, .. } => {
                if let Some(deny) = start_endpoint_without {
                    admit(instance, deny);
                }
                return self.failover(&who, (*epoch, *number), *force);
            }
            // The instance loses its promise together with its copy of the configuration. Its
            // databases stay.
            Step::Leave { .. } => {
                (instance.copy, instance.promised, instance.session) = (None, 0, None)
            }
            Step::StoreSettled { record, .. } => {
                instance.epoch = record.epoch;
                let is_newer =
                    |it: &Election| (it.epoch, it.serial) > (record.epoch, record.serial);
                if !instance.settled.as_ref().is_some_and(is_newer) {
                    instance.settled = Some((**record).clone());
                }
            }
            Step::CreateDatabase { database, .. } => {
                instance.databases.insert(database.clone());
            }
            // Clients have no sessions in this model.
            Step::EndSessions { .. } => {}
            _ => return self.configure(&who, step),
        }
        true
    }

    /// Changes the configuration of the group on its primary.
    fn configure(&mut self, primary: &ReplicaName, step: &Step) -> bool {
        match step {
            _ if !self.serves(primary) => false,
            Step::AddReplica { replica, mode, .. } => self.propose(primary, |copy| {
                copy.members.insert(replica.clone(), *mode);
                copy.seeded_by_hand.insert(replica.clone());
            }),
            // The replica is not told.
            Step::RemoveReplica { replica, .. } => self.propose(primary, |copy| {
                copy.members.remove(replica);
                copy.synchronized.remove(replica);
            }),
            Step::SetCommitQuorum { value, .. } => {
                self.propose(primary, |copy| copy.commit_quorum = *value)
            }
            Step::SetSeeding { replica, automatic, .. } => self.propose(primary, |copy| {
                copy.seeded_by_hand.remove(replica);
                copy.seeded_by_hand.extend((!automatic).then(|| replica.clone()));
            }),
            Step::AddDatabase { database, .. } => {
                self.known.insert(database.clone());
                self.propose(primary, |copy| copy.databases.extend([database.clone()]))
            }
            other => panic!("not modelled: {other:?}"),
        }
    }

    /// Accepts or refuses FAILOVER. The statement returns before the role changes.
    pub(super) fn failover(
        &mut self,
        who: &ReplicaName,
        (epoch, number): (u64, SequenceNumber),
        force: bool,
    ) -> bool {
        let recorded = self
            .record
            .as_ref()
            .is_some_and(|r| r.epoch > epoch || (r.primary() == who && r.epoch == epoch));
        assert!(recorded, "FAILOVER without a recorded election\n{}", self.history.join("\n"));
        let refuse = |world: &mut Self, number| {
            world.remember_failover(epoch, FailoverAnswer::Refused(number));
            false
        };
        let instance = &self.instances[who];
        let copy = instance.copy.as_ref().unwrap();
        if instance.epoch != epoch || copy.number != number || copy.role == Role::Primary {
            return refuse(self, 50_003);
        }
        if self.needs_endpoint && instance.stopped {
            return refuse(self, 41_131);
        }
        let offline =
            copy.role == Role::Resolving && instance.taken_offline && !self.promotes_taken_offline;
        let synchronized = copy.synchronized.contains(who) || copy.databases.is_empty();
        if !force && (!synchronized || instance.refuses_failover || offline) {
            return refuse(self, 41_142);
        }
        let now = self.clock;
        let instance = self.instances.get_mut(who).unwrap();
        (instance.pending, instance.session) = (Some((now, force)), None);
        instance.promoted = Some(instance.started);
        let copy = instance.copy.as_mut().unwrap();
        (copy.role, copy.follows, copy.accepted) = (Role::Resolving, None, None);
        self.remember_failover(epoch, FailoverAnswer::Accepted);
        true
    }

    /// Asks the reachable voters for a promise, in the variant in which a majority has to promise
    /// before a promotion. Each voter that promises leaves any other primary that it follows.
    pub(super) fn promise(&mut self, who: &ReplicaName) -> bool {
        if self.variant != FailoverEngine::MajorityBeforePromotion {
            return true;
        }
        let copy = self.instances[who].copy.clone().unwrap();
        let joined = |n: &ReplicaName| self.instances[n].place.has_joined;
        let voters: Vec<_> = copy
            .members
            .iter()
            .filter(|(n, mode)| mode.votes() && joined(n))
            .map(|(n, _)| n.clone())
            .collect();
        let may_call = |n: &ReplicaName| self.may_call(who, n) && self.instances[n].copy.is_some();
        let asked: Vec<_> = voters
            .iter()
            .filter(|n| *n == who || self.linked(who, n) && may_call(n))
            .cloned()
            .collect();
        let number = |n: &ReplicaName| self.instances[n].copy.as_ref().unwrap().number;
        let enough = asked.len() > voters.len() / 2 || voters.len() <= 2;
        if !enough || asked.iter().any(|n| number(n) > copy.number) {
            return false;
        }
        let promised = asked.iter().map(|n| self.instances[n].promised).max().unwrap_or(0);
        let next = promised.max(engine::promotions(copy.number)) + 1;
        for name in asked {
            let instance = self.instances.get_mut(&name).unwrap();
            instance.promised = next;
            let copy = instance.copy.as_mut().unwrap();
            if name != *who
                && (copy.role == Role::Primary || copy.follows.as_ref().is_some_and(|p| p != who))
            {
                (copy.role, copy.follows, copy.accepted) = (Role::Resolving, None, None);
            }
        }
        true
    }

    pub(super) fn promote(&mut self, who: &ReplicaName, force: bool) {
        let local = self.variant == FailoverEngine::Local;
        let (alone, now) = (self.marks_itself_alone, self.clock);
        let name = self.replica_of(who).clone();
        let instance = self.instances.get_mut(who).unwrap();
        instance.pending = None;
        let promised = instance.promised;
        let copy = instance.copy.as_mut().unwrap();
        copy.role = Role::Primary;
        copy.alone = force;
        copy.number = SequenceNumber::new(promised.max(engine::promotions(copy.number) + 1), 0);
        copy.follows = None;
        if alone || force {
            copy.synchronized = BTreeSet::from([name.clone()]);
        }
        copy.committed = (copy.synchronized.clone(), copy.commit_quorum);
        (copy.accepted, copy.proposed) = ((!local && !force).then(|| BTreeSet::from([name])), now);
    }
}

/// The copy of the configuration that CREATE AVAILABILITY GROUP makes.
fn first_copy(primary: &ReplicaName, members: BTreeMap<ReplicaName, Mode>) -> Copy {
    Copy {
        role: Role::Primary,
        number: SequenceNumber::new(1, 1),
        commit_quorum: 0,
        members,
        follows: None,
        synchronized: BTreeSet::from([primary.clone()]),
        committed: (BTreeSet::from([primary.clone()]), 0),
        accepted: None,
        proposed: Duration::ZERO,
        last: None,
        databases: BTreeSet::new(),
        seeded_by_hand: BTreeSet::new(),
        alone: false,
    }
}

/// Takes an instance OFFLINE: it gives up its role and its session.
fn take_offline(instance: &mut Instance) {
    (instance.session, instance.pending) = (None, None);
    let copy = instance.copy.as_mut().unwrap();
    instance.taken_offline |= copy.role == Role::Secondary;
    copy.last = copy.follows.take().or(copy.last.take());
    (copy.role, copy.accepted) = (Role::Resolving, None);
}

/// Makes an instance a secondary, which then accepts the first primary that connects to it. A
/// primary refuses this (error 41104).
fn follow(instance: &mut Instance, epoch: u64) -> bool {
    let copy = instance.copy.as_mut().unwrap();
    if copy.role == Role::Primary {
        return false;
    }
    (copy.role, copy.follows) = (Role::Secondary, None);
    (instance.epoch, instance.follows, instance.session, instance.promoted) =
        (epoch, epoch, None, None);
    true
}
