//! The steps that this process has sent for a group, and what their answers mean for the next
//! reconciles.
//!
//! A step is noted before it is sent, because its answer may be lost. The answer may then delay a
//! repetition, or leave a fact such as a refused login. The next reconcile adds these facts to its
//! observation. Nothing here outlives the process.

use crate::{
    controller::execute::RunningStep,
    decide::{
        Observation, Plan, Step,
        observation::{Facts, FailoverAnswer, FailoverMemo, LoginRefusal, Probe, QuorumRefused},
        timing::ROLE_CHANGE_TIMEOUT,
    },
    model::{ReplicaName, format::Format},
    sql::{
        Error,
        error::{COMMIT_QUORUM, guard},
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::Instant;

/// The system views of SQL Server may show the end of PENDING_FAILOVER and the new role at
/// different moments. They differ by at most this time.
const SYSTEM_VIEW_LAG_MARGIN: Duration = Duration::from_secs(2);

/// How long the operator waits before it repeats a step that succeeded, or that was refused and is
/// still in the plan. The effect of these steps shows later than their statement returns. Zero
/// means no pause.
const fn pause_after(step: &Step) -> Duration {
    match step {
        // A role changes moments after the statement has returned. Training courses and tools that
        // run on real engines repeat SET (ROLE = SECONDARY) in the same way.
        Step::Offline { .. }
        | Step::Follow { .. }
        | Step::StartEndpoint { .. }
        | Step::EndSessions { .. } => Duration::from_secs(3),
        Step::StopEndpoint { .. } | Step::Resume { .. } => Duration::from_secs(2),
        Step::RestartEndpoint { .. } | Step::DeletePod(_) => Duration::from_secs(20),
        Step::RetryPods(_) => Duration::from_secs(15),
        Step::Cutover { .. } => Duration::from_secs(1),
        Step::DropUnfinishedImport { .. } => Duration::from_secs(30),
        Step::FollowEarly { .. } => ROLE_CHANGE_TIMEOUT,
        Step::Checkpoint { .. } => Duration::from_secs(30),
        // A member joins again because it still waits for a database, and seeding may take long.
        Step::Join { .. } | Step::SetSeeding { automatic: false, .. } => Duration::from_secs(60),
        _ => Duration::ZERO,
    }
}

/// Whether the short probe, which reads only what an election needs, shows the effect of the step.
pub const fn shows_early(step: &Step) -> bool {
    step.is_of_elections()
        || matches!(step, Step::StoreSettled { .. } | Step::SetCommitQuorum { .. })
}

#[derive(Default)]
pub struct InFlight {
    /// Steps that run longer than the reconcile that sent them.
    pub running: Vec<RunningStep<Step>>,
    /// Steps whose effect shows later than their statement returns, and when the statement
    /// returned.
    accepted: Vec<(Step, Instant)>,
    /// When a statement of an election last succeeded.
    pub last_election_step: Option<Instant>,
    /// What is known of the last FAILOVER.
    failover: Option<FailoverMemo>,
    failover_sent: Option<Instant>,
    /// `Some` once the elected instance has shown PENDING_FAILOVER. The inner value is the moment
    /// at which that state ended.
    pending: Option<Option<Instant>>,
    /// The commit quorum that SQL Server refused last.
    commit_quorum_refused: Option<QuorumRefused>,
    /// Instances that refused one of Quorate's logins when a step needed it, with the times of the
    /// first and the last refusal.
    admin_refused: BTreeMap<ReplicaName, (Instant, Instant)>,
    /// The versions of the password Secrets to which the refusals in `admin_refused` apply.
    passwords: String,
    /// Replicas that gave up their role and still have sessions from before. The step that ends
    /// these sessions is repeated until it succeeds.
    staying: BTreeSet<ReplicaName>,
    /// The epoch in which each instance of format 1 last got SET (ROLE = SECONDARY). Instances of
    /// later formats store that themselves.
    followed: BTreeMap<ReplicaName, u64>,
}

impl InFlight {
    /// Forgets the steps that may be repeated by now.
    pub fn expire(&mut self) {
        self.accepted.retain(|(step, at)| at.elapsed() < pause_after(step));
    }

    /// The replicas on which a change of server objects still runs. Server scripts are left out,
    /// because a script may run for minutes and must not hold up other changes.
    pub fn changing_objects(&self) -> BTreeSet<ReplicaName> {
        let replica = |running: &RunningStep<Step>| match &running.step {
            Step::Managed { replica, change, .. } if !change.is_script() => Some(replica.clone()),
            _ => None,
        };
        self.running.iter().filter_map(replica).collect()
    }

    /// Steps that must not be repeated yet.
    pub fn accepted(&self) -> impl Iterator<Item = &Step> {
        self.accepted.iter().map(|(step, _)| step)
    }

    /// Keeps a step from being repeated before its delay has passed.
    pub fn delay_repetition(&mut self, step: &Step) {
        self.accepted.push((step.clone(), Instant::now()));
    }

    /// Remembers the replicas on which a plan's lanes end sessions, so that later plans repeat that
    /// step if its lane does not start in this reconcile.
    pub fn planned(&mut self, plan: &Plan) {
        for step in plan.lanes.iter().flat_map(|lane| &lane.steps) {
            if let Step::EndSessions { replica } = step
                && !self.accepted().any(|accepted| accepted == step)
            {
                self.staying.insert(replica.clone());
            }
        }
    }

    /// Adds to an observation what the instances have refused or left undone.
    pub fn add_answers(&mut self, observation: &mut Observation, now: Instant) {
        // After a change of the Secrets, refusals are forgotten: the instances may accept the new
        // passwords.
        if self.passwords != observation.passwords {
            (self.passwords, self.admin_refused) = (observation.passwords.clone(), BTreeMap::new());
        }
        for (name, replica) in &mut observation.replicas {
            let refused = self.admin_refused.get(name);
            replica.admin_refused = refused
                .map(|(first, last)| LoginRefusal { lasting: now - *first, asked: now - *last });
            if let (Probe::Answered(facts), Some(epoch)) =
                (&mut replica.probe, self.followed.get(name))
            {
                facts.stored.follows = facts.stored.follows.max(*epoch);
            }
        }
        observation.commit_quorum_refused.clone_from(&self.commit_quorum_refused);
        observation.staying.clone_from(&self.staying);
        for step in self.accepted() {
            if let Step::RetryPods(workload) = step {
                observation.upkeep.lacking_pods.remove(workload);
            }
        }
    }

    /// Adds to an observation what has become of the FAILOVER of its election.
    pub fn add_failover(&mut self, observation: &mut Observation, now: Instant) {
        let epoch = observation.record.as_ref().map(|record| record.epoch);
        self.failover = self.failover.filter(|memo| epoch.is_some_and(|epoch| memo.epoch >= epoch));
        // A FAILOVER whose election was given up may still wait for its instance to come back. It
        // is cancelled here.
        let over = |step: &Step| matches!(step, Step::Failover { epoch: sent, .. } if epoch.is_some_and(|epoch| *sent < epoch));
        self.running.retain(|running| !over(&running.step));
        let elected =
            observation.record.as_ref().and_then(|record| observation.member(record.primary()));
        if let (Some(memo), Some(group)) = (&mut self.failover, elected) {
            self.pending = match self.pending {
                _ if group.pending_failover => Some(None),
                Some(gone) => Some(gone.or(Some(now))),
                None => None,
            };
            memo.over =
                self.pending.flatten().is_some_and(|gone| now - gone >= SYSTEM_VIEW_LAG_MARGIN);
        }
        if let (Some(memo), Some(sent)) = (&mut self.failover, self.failover_sent) {
            memo.sent_after = observation.election_age.saturating_sub(now - sent);
        }
        observation.failover = self.failover;
    }

    /// Notes a FAILOVER before it is sent, because its answer may be lost.
    pub fn sending(&mut self, step: &Step) {
        if let Step::Failover { epoch, .. } = step {
            self.failover = Some(FailoverMemo::new(*epoch, FailoverAnswer::Unknown));
            self.failover_sent = Some(Instant::now());
            self.pending = None;
        }
    }

    /// Stores what follows from the answer of a replica to a step. `facts` are from the last probe
    /// of that replica.
    pub fn answered(
        &mut self,
        step: &Step,
        replica: &ReplicaName,
        answer: &Result<(), Error>,
        facts: Option<&Facts>,
    ) {
        // Error 41104 disappears by itself, or lasts for minutes. Error 988 lasts until a copy is
        // synchronized again.
        let refused_for_long = matches!(
            (step, answer),
            (Step::Follow { .. } | Step::Checkpoint { .. }, Err(Error::Refused(_)))
        );
        let patient =
            answer.is_ok() || refused_for_long || matches!(step, Step::FollowEarly { .. });
        if patient && !pause_after(step).is_zero() {
            self.delay_repetition(step);
        }
        if answer.is_ok() && step.is_of_elections() {
            self.last_election_step = Some(Instant::now());
        }
        let sets_them_up = matches!(step, Step::Provision(_) | Step::SetPasswords { .. });
        // Only the login for elections can lack a permission. If a statement of the administrator
        // gets that error, the object that it names does not exist.
        let is_denied = |error: &Error| {
            error.is_login_refused() || error.is_right_missing() && step.is_of_elections()
        };
        if answer.as_ref().is_err_and(is_denied) {
            let now = Instant::now();
            self.admin_refused.entry(replica.clone()).or_insert((now, now)).1 = now;
        } else if answer.is_ok() && sets_them_up {
            self.admin_refused.remove(replica);
        }
        let has_format_1 = facts.is_some_and(|facts| facts.setup.format == Format::FIRST);
        match step {
            Step::Follow { epoch, .. } if has_format_1 && answer.is_ok() => {
                self.followed.insert(replica.clone(), *epoch);
            }
            Step::Failover { epoch, .. } => self.remember_failover(*epoch, answer),
            Step::SetCommitQuorum { replica, value, .. } => {
                self.remember_commit_quorum(replica, *value, answer, facts)
            }
            Step::EndSessions { replica } => {
                // An instance that is primary again keeps its sessions, because they belong there.
                if answer.is_ok()
                    || answer.as_ref().is_err_and(|error| error.number() == Some(guard::CHANGED))
                {
                    self.staying.remove(replica);
                } else {
                    self.staying.insert(replica.clone());
                }
            }
            _ => {}
        }
    }

    /// Stores a commit quorum that SQL Server refuses for good. The operator does not ask for it
    /// again while nothing else changes.
    fn remember_commit_quorum(
        &mut self,
        primary: &ReplicaName,
        value: u32,
        answer: &Result<(), Error>,
        facts: Option<&Facts>,
    ) {
        let why = match answer {
            Err(error) if error.number().is_some_and(|number| COMMIT_QUORUM.contains(&number)) => {
                error.to_string()
            }
            _ => return self.commit_quorum_refused = None,
        };
        let group = facts.and_then(|facts| facts.group.as_ref());
        let members =
            group.map(|group| group.members.keys().cloned().collect()).unwrap_or_default();
        self.commit_quorum_refused =
            Some(QuorumRefused { value, primary: primary.clone(), members, why });
    }

    /// Stores what is known of a FAILOVER. If the answer is in doubt or lost, the outcome stays
    /// unknown.
    fn remember_failover(&mut self, epoch: u64, answer: &Result<(), Error>) {
        if self.failover.is_some_and(|memo| memo.epoch != epoch) {
            return;
        }
        let over = self.failover.is_some_and(|memo| memo.over);
        let answer = match answer {
            Ok(()) => FailoverAnswer::Accepted,
            Err(error) if error.is_transient() => return self.failover = None,
            Err(error) if error.is_doubtful() => FailoverAnswer::Unknown,
            Err(error) => error.number().map_or(FailoverAnswer::Unknown, FailoverAnswer::Refused),
        };
        self.failover = Some(FailoverMemo { over, ..FailoverMemo::new(epoch, answer) });
    }
}
