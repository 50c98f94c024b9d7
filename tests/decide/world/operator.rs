//! The part of the operator in this model: what a pass observes, and what happens to its effects.

use super::*;
use quorate_policy::decide::observation::Work;
use quorate_policy::decide::{
    diagnose::View,
    maintain::{databases, rejoin},
    observation::Failing,
};

impl World {
    /// Starts a new operator process, which has no state from earlier passes.
    pub fn operator_restarts(&mut self) {
        self.operator = Operator::default();
        self.instances.values_mut().for_each(|instance| {
            (instance.silent_for, instance.rejoining_for, instance.incomplete_for) =
                Default::default();
        });
    }

    /// The operator asks the replicas of the spec, of the record, and of the configurations that it
    /// has read.
    fn is_probed(&self, name: &ReplicaName) -> bool {
        let record = self.record.as_ref();
        let is_named = |it: &ReplicaName| {
            self.group.replicas.contains_key(it)
                || record.is_some_and(|r| r.voters.contains(it) || r.left_behind.contains_key(it))
        };
        let answers = |it: &ReplicaName| self.instances[it].up && !self.instances[it].unreachable;
        let primary = record.map(Election::primary).filter(|it| self.serves(it) && answers(it));
        let lists = |(other, instance): (&ReplicaName, &Instance)| {
            is_named(other)
                && answers(other)
                && primary.is_none_or(|primary| primary == other)
                && instance.copy.as_ref().is_some_and(|copy| copy.members.contains_key(name))
        };
        self.instances[name].orphan_of.is_none()
            && (is_named(name) || self.instances.iter().any(lists))
    }

    pub fn observe(&self) -> Observation {
        let known = self.instances.iter().filter(|(name, _)| self.is_probed(name));
        let replicas = known.map(|(n, instance)| {
            let late = self.orphan(n).filter(|_| self.answers_late.as_ref() == Some(n));
            let probe = match (instance.up && !instance.unreachable, instance.provisioned) {
                _ if let Some(orphan) = &late => Probe::Answered(Box::new(self.facts(orphan))),
                (false, _) => Probe::silent("no answer within 1 s"),
                (true, false) => Probe::LoginRefused,
                (true, true) => Probe::Answered(Box::new(self.facts(n))),
            };
            let mode = self.group.replicas.get(n).copied().unwrap_or(Mode::Synchronous);
            let pod = Pod {
                exists: true,
                uid: Some(instance.place.pod_uid(n)),
                ended_container: instance.place.ended.map(|(id, _)| id.to_string()),
                ended: instance.place.ended.map(|(_, at)| at.div_euclid(1_000) * 1_000),
                running: instance.up,
                deleting: self.deleting.contains(n),
                gate: self.gates.get(n).copied(),
                ..Pod::default()
            };
            let before = self.operator.rejoined_for.get(n).copied().unwrap_or_default();
            let replica = Replica {
                mode,
                wanted: self.group.replicas.contains_key(n),
                pod,
                silent_for: instance.silent_for,
                silent_since: matches!(probe, Probe::Silent { .. }).then_some(0),
                probe,
                probe_is_outdated: false,
                admin_refused: None,
                rejoining_for: instance.rejoining_for,
                incomplete_for: instance.incomplete_for,
                recovery_step: rejoin::due(instance.rejoining_for, before),
                health: InstanceHealth {
                    diagnosis: instance.diagnosis.or(Some(ServerHealth::Clean)),
                    unhealthy_for: self.group.failover.health_check.timeout,
                    healthy_for: Duration::ZERO,
                },
            };
            (n.clone(), replica)
        });
        let claims =
            self.instances.iter().filter(|(name, _)| self.is_probed(name)).map(|(n, it)| {
                let uid = Some(it.place.claim.to_string());
                (
                    model::claim::name(model::claim::DATA, n),
                    ClaimFacts { uid, ..Default::default() },
                )
            });
        let mut observation = Observation {
            spec_error: None,
            unready: None,
            late_commits: None,
            refresh: None,
            long_transaction: None,
            pages: BTreeMap::new(),
            progress: Default::default(),
            claims: Some(claims.collect()),
            created: None,
            hibernation: None,
            managed: Default::default(),
            upkeep: Default::default(),
            odd_passwords: vec![],
            fullest_volume: None,
            space: Default::default(),
            connection_secrets: BTreeSet::new(),
            password_versions: Default::default(),
            pending_volume: None,
            at: self.clock.as_millis() as i64,
            group: self.group.clone(),
            record: self.record.clone(),
            database_ids: BTreeMap::new(),
            known_databases: self.known.clone(),
            replicas: replicas.collect(),
            log_backups: None,
            log_unchanged_for: self.group.failover.health_check.timeout,
            session_timeout_set: None,
            backups: Default::default(),
            unlisted_databases: BTreeMap::new(),
            orphaned_users: Vec::new(),
            failing: self
                .instances
                .iter()
                .filter_map(|(name, it)| {
                    let step =
                        it.failing.clone().filter(|_| it.session.is_some() && !it.stopped)?;
                    Some(Failing {
                        of: name.to_string(),
                        step,
                        why: "no answer".into(),
                        work: Some(Work::StopEndpoint),
                        ..Failing::default()
                    })
                })
                .collect(),
            staying: BTreeSet::new(),
            postponed: false,
            update: UpdateFacts::default(),
            unwatched: BTreeMap::new(),
            has_more_zones: false,
            routed: self.routed.clone(),
            suspected_for: self
                .operator
                .suspected_since
                .map_or(Duration::ZERO, |since| self.clock - since),
            election_age: self
                .operator
                .election
                .map_or(Duration::ZERO, |(_, _, since)| self.clock - since),
            promoted_for: Duration::ZERO,
            promoted_at: None,
            since_unplanned: self.unplanned_at.map(|at| self.clock - at),
            failover: self.operator.memo,
            commit_quorum_refused: None,
            request: self.request.clone(),
            passwords: String::new(),
            certificates: self.certificates.clone(),
            upgrade: None,
            twin: Box::default(),
            upgrade_gone: false,
            other_versions: Vec::new(),
        };
        observation.reject_implausible_epochs();
        observation
    }

    /// For how long the states that the operator watches have lasted, only as precisely as the
    /// rules ask for it: suspicion, waiting times and deadlines.
    pub fn ages(&self) -> impl std::fmt::Debug {
        const RULES: [u64; 6] = [1_000, 1_500, 3_000, 7_000, 10_000, 60_000];
        let age = |since: Duration| {
            RULES.iter().filter(|rule| (self.clock - since).as_millis() as u64 >= **rule).count()
        };
        (
            self.operator.suspected_since.map(age),
            self.operator.election.map(|(epoch, state, since)| (epoch, state, age(since))),
            self.operator.memo,
        )
    }

    /// The age of an election counts from the last change of this.
    fn election_key(&self) -> Option<(u64, (&'static str, bool))> {
        self.record.as_ref().map(|r| (r.epoch, (r.state(), r.starts_endpoint_first)))
    }

    pub(super) fn remember_failover(&mut self, epoch: u64, answer: FailoverAnswer) {
        let observed = self.operator.election;
        let current = observed.filter(|(of, state, _)| Some((*of, *state)) == self.election_key());
        let sent_after = current.map_or(Duration::ZERO, |(_, _, since)| self.clock - since);
        self.operator.memo = Some(FailoverMemo { sent_after, ..FailoverMemo::new(epoch, answer) });
    }

    /// Observes and decides as the current operator. Returns the plan, and the version of the
    /// record on which it is based.
    pub fn look(&mut self) -> (Plan, u64) {
        self.engine();
        let key = self.election_key();
        if self.operator.election.map(|(epoch, state, _)| (epoch, state)) != key {
            self.operator.election = key.map(|(epoch, state)| (epoch, state, self.clock));
        }
        let mut observation = self.observe();
        let lost = decide::diagnose::primary_is_lost(&observation);
        self.operator.suspected_since =
            if lost { self.operator.suspected_since.or(Some(self.clock)) } else { None };
        if !lost {
            observation.suspected_for = Duration::ZERO;
        }
        let plan = decide::decide(&observation);
        self.answers_late = None;
        self.operator.rejoined_for = self
            .instances
            .iter()
            .map(|(name, instance)| (name.clone(), instance.rejoining_for))
            .collect();
        self.history.push(format!(
            "{:>7} ms {} {}",
            self.clock.as_millis(),
            plan.reason,
            plan.message
        ));
        (plan, self.version)
    }

    /// Carries out a plan. `fate` decides what happens to each effect. A write of the record fails
    /// if the record has changed since the observation.
    pub fn carry_out(&mut self, plan: &Plan, version: u64, mut fate: impl FnMut(&Step) -> Fate) {
        let mut version = version;
        let mut succeeded = 0;
        for wave in &plan.chain {
            match self.take_steps(wave, &mut version, &mut fate) {
                None => return self.operator_restarts(),
                Some(false) => break,
                Some(true) => succeeded += 1,
            }
        }
        for lane in plan.lanes.iter().filter(|lane| plan.may_start(lane, succeeded, true)) {
            if self.take_steps(&lane.steps, &mut version, &mut fate).is_none() {
                return self.operator_restarts();
            }
        }
        self.engine();
    }

    /// Returns whether all steps have succeeded. `None`: the operator's process has ended.
    fn take_steps(
        &mut self,
        steps: &[Step],
        version: &mut u64,
        fate: &mut impl FnMut(&Step) -> Fate,
    ) -> Option<bool> {
        let mut good = true;
        for step in steps {
            let fate = fate(step);
            self.history.push(format!(
                "           {}{step:?}",
                if fate == Fate::Lands { "" } else { "LOST " }
            ));
            let swap = matches!(step, Step::Record(_));
            match fate {
                Fate::Ends => return None,
                _ if swap && *version != self.version => good = false,
                Fate::Lands => good &= self.act(step),
                Fate::Hangs if swap => {
                    self.act(step);
                    return None;
                }
                Fate::Hangs => {
                    if let Step::Failover { epoch, .. } = step {
                        self.remember_failover(*epoch, FailoverAnswer::Unknown);
                    }
                    self.mail.push(step.clone());
                    good = false;
                }
            }
            if swap && good {
                *version = self.version;
            }
        }
        Some(good)
    }

    /// A batch whose answer was lost takes effect after all.
    pub fn deliver(&mut self, index: usize) {
        let step = self.mail.swap_remove(index);
        self.history.push(format!("======== lands late: {step:?}"));
        let memo = self.operator.memo;
        // The batch was sent earlier, so it takes effect even if the operator cannot reach the
        // instance now.
        let who = step.instance().cloned();
        let hide = |world: &mut Self, hidden: bool| {
            let target = who.as_ref().and_then(|who| world.instances.get_mut(who));
            target.is_some_and(|target| std::mem::replace(&mut target.unreachable, hidden))
        };
        let hidden = hide(self, false);
        self.act(&step);
        hide(self, hidden);
        self.operator.memo = memo;
        self.engine();
    }

    pub fn wait(&mut self, time: Duration) {
        self.clock += time.max(Duration::from_millis(10));
        self.engine();
        let observation = self.observe();
        for (who, instance) in &mut self.instances {
            let view = observation
                .record
                .as_ref()
                .map(|record| View { observation: &observation, record });
            let on_its_way = view
                .zip(observation.member(who))
                .is_some_and(|(view, own)| rejoin::is_on_its_way(&view, who, own));
            instance.rejoining_for =
                if on_its_way { instance.rejoining_for + time } else { Duration::ZERO };
            let silent = !instance.up || instance.unreachable;
            instance.silent_for = if silent { instance.silent_for + time } else { Duration::ZERO };
            let incomplete = view.is_some_and(|view| databases::is_incomplete(&view, who));
            instance.incomplete_for =
                if incomplete { instance.incomplete_for + time } else { Duration::ZERO };
        }
    }

    /// One pass: observe, decide and act. Then some time goes by.
    pub fn pass(&mut self) -> Plan {
        self.pass_with(|_| Fate::Lands)
    }

    pub fn pass_with(&mut self, fate: impl FnMut(&Step) -> Fate) -> Plan {
        let (plan, version) = self.look();
        self.carry_out(&plan, version, fate);
        self.wait(plan.recheck);
        self.check();
        plan
    }

    /// Runs passes until `done` holds. The test fails if that takes longer than `limit` on the
    /// simulated clock.
    pub fn until(
        &mut self,
        what: &str,
        limit: Duration,
        done: impl Fn(&World, &Plan) -> bool,
    ) -> Duration {
        let begin = self.clock;
        loop {
            let plan = self.pass();
            if done(self, &plan) {
                return self.clock - begin;
            }
            assert!(
                self.clock - begin < limit,
                "{what}: not within {limit:?}\n{}",
                self.history.join("\n")
            );
        }
    }

    pub fn healthy(&mut self) -> Duration {
        self.until("healthy", Duration::from_secs(60), |_, plan| {
            plan.reason == decide::Reason::Healthy && plan.is_empty()
        })
    }

    pub(super) fn act(&mut self, step: &Step) -> bool {
        match step {
            Step::Record(record) => {
                let newest = self.record.as_ref().map_or(0, |r| r.epoch);
                assert!(record.epoch >= newest, "an epoch went back\n{}", self.history.join("\n"));
                self.record = Some((**record).clone());
                self.version += 1;
                true
            }
            Step::KeepCertificate { replica, certificate } => {
                self.certificates.insert(replica.clone(), certificate.clone());
                true
            }
            Step::Route(to) => {
                self.routed.read_write = to.clone();
                true
            }
            Step::Label { replica, role, readable } => {
                self.routed.roles.insert(replica.clone(), role.clone());
                if *readable {
                    self.routed.readable.insert(replica.clone())
                } else {
                    self.routed.readable.remove(replica)
                };
                true
            }
            Step::UpdateFailoverStatus { request, finished, message, .. } => {
                self.answers.push((request.clone(), *finished, message.clone()));
                let waiting = self.request.take().filter(|_| finished.is_none());
                self.request = waiting.map(|it| Request { message: Some(message.clone()), ..it });
                true
            }
            Step::SetReadiness { replica, ready } => {
                self.gates.insert(replica.clone(), *ready);
                true
            }
            Step::DeletePod(replica) => {
                self.restart(replica.as_str());
                true
            }
            Step::EmitEvent { .. } => true,
            _ => self.act_on_instance(step),
        }
    }
}
