//! Tracks the plan steps that this process has executed for a group, and what later reconciles need
//! to know about their results.
//!
//! A FAILOVER is noted before it is sent, because the response may be lost. The result of a step
//! may delay its repetition, or reveal a fact such as a refused login, which the next reconcile
//! adds to its observation. All of this is kept in memory only.

use crate::{
    controller::{execute::RunningStep, runtime::repeats::Repeats},
    decide::{
        Observation, Plan, Step,
        observation::{Facts, FailoverAnswer, FailoverMemo, LoginRefusal, Probe, QuorumRefused},
        step::Suspension,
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

/// SQL Server's system views may show an instance's new role up to this long after they show the
/// end of PENDING_FAILOVER.
const SYSTEM_VIEW_LAG_MARGIN: Duration = Duration::from_secs(2);

/// The minimum time before a plan step is repeated, for steps whose effect becomes visible only
/// some time after they return. Zero: the step may be repeated at once.
fn pause_after(step: &Step) -> Duration {
    match step {
        // A replica's role changes a moment after the statement returns. Tools that run on real SQL
        // Server instances repeat SET (ROLE = SECONDARY) in the same way.
        Step::Offline { .. }
        | Step::Follow { .. }
        | Step::StartEndpoint { .. }
        | Step::EndSessions { .. }
        | Step::Checkpoint { .. } => Duration::from_secs(3),
        // The error may come back, each time with a memory dump.
        Step::Resume { cause: Suspension::Error, .. } => Duration::from_mins(5),
        Step::StopEndpoint { .. } | Step::Resume { .. } => Duration::from_secs(2),
        Step::RestartEndpoint { .. } => Duration::from_secs(20),
        Step::RetryPods(_) => Duration::from_secs(15),
        Step::Cutover { .. } => Duration::from_secs(1),
        Step::DropUnfinishedImport { .. } => Duration::from_secs(30),
        Step::FollowEarly { .. } => ROLE_CHANGE_TIMEOUT,
        // The plan repeats a join while the replica still lacks a database. The pause is long,
        // because seeding that database may take a while.
        Step::Join { .. } | Step::SetSeeding { automatic: false, .. } => Duration::from_secs(60),
        _ => Duration::ZERO,
    }
}

/// Whether the effect of a plan step is visible without a full probe of the instance, in the
/// reduced probe that reads only what an election needs.
pub const fn shows_early(step: &Step) -> bool {
    step.is_of_elections()
        || matches!(step, Step::StoreSettled { .. } | Step::SetCommitQuorum { .. })
}

#[derive(Default)]
pub struct InFlight {
    /// Plan steps that were still running when the reconcile that started them ended.
    pub running: Vec<RunningStep<Step>>,
    /// Recently executed plan steps that must not be repeated yet, each with the time it returned.
    accepted: Vec<(Step, Instant)>,
    pub repeats: Repeats<Step>,
    /// The generation of the spec from which the last plan was made.
    generation: i64,
    /// When a statement of an election last succeeded.
    pub last_election_step: Option<Instant>,
    /// The epoch and the outcome, as far as known, of the last FAILOVER statement.
    failover: Option<FailoverMemo>,
    failover_sent: Option<Instant>,
    /// `Some` once the elected instance has shown PENDING_FAILOVER. The inner value is the moment
    /// at which that state ended.
    pending: Option<Option<Instant>>,
    /// The commit quorum that SQL Server refused last.
    commit_quorum_refused: Option<QuorumRefused>,
    /// Instances that refused one of Quorate's logins for a statement, with the times of the first
    /// and the last refusal.
    admin_refused: BTreeMap<ReplicaName, (Instant, Instant)>,
    /// The UIDs and resourceVersions that the password Secrets had when SQL Server rejected the
    /// logins in `admin_refused`.
    passwords: String,
    /// Former primaries that may still have client sessions from before their demotion. The
    /// operator keeps trying to end these sessions until it succeeds.
    staying: BTreeSet<ReplicaName>,
    /// The epoch in which each instance last ran SET (ROLE = SECONDARY). Only for instances that an
    /// old Quorate (format 1) set up: newer ones store that epoch themselves.
    followed: BTreeMap<ReplicaName, u64>,
}

impl InFlight {
    /// Forgets the executed plan steps whose pause has passed, which allows them to be repeated.
    pub fn expire(&mut self) {
        self.accepted.retain(|(step, at)| at.elapsed() < pause_after(step));
    }

    /// Drops the steps that still wait for their turn once the spec has changed. It may have been
    /// reverted or paused, and the next plan has those that are still wanted.
    pub fn withdraw_queued(&mut self, generation: i64) {
        if std::mem::replace(&mut self.generation, generation) != generation {
            self.running.retain(|running| !running.is_queued());
        }
    }

    /// The replicas on which a statement that changes a login, job or other server object is still
    /// running. Server scripts are left out, because a script may run for minutes and must not hold
    /// up other changes.
    pub fn changing_objects(&self) -> BTreeSet<ReplicaName> {
        let replica = |running: &RunningStep<Step>| match &running.step {
            Step::Managed { replica, change, .. } if !change.is_script() => Some(replica.clone()),
            _ => None,
        };
        self.running.iter().filter_map(replica).collect()
    }

    /// Recently executed plan steps that must not be repeated yet.
    pub fn accepted(&self) -> impl Iterator<Item = &Step> {
        self.accepted.iter().map(|(step, _)| step)
    }

    /// Lets a replica be seeded at once. The pauses after earlier seedings were about other copies.
    pub fn copy_dropped(&mut self, of: &ReplicaName) {
        let seeds = |step: &Step| matches!(step, Step::Join { replica, .. } | Step::SetSeeding { replica, .. } if replica == of);
        self.accepted.retain(|(step, _)| !seeds(step));
        self.repeats.forget(seeds);
    }

    /// Keeps a plan step from being repeated until its `pause_after` has passed.
    pub fn delay_repetition(&mut self, step: &Step) {
        self.accepted.push((step.clone(), Instant::now()));
    }

    /// Remembers the replicas on which the plan ends client sessions, so that later plans retry if
    /// this reconcile does not get that far.
    pub fn planned(&mut self, plan: &Plan) {
        for step in plan.lanes.iter().flat_map(|lane| &lane.steps) {
            if let Step::EndSessions { replica } = step
                && !self.accepted().any(|accepted| accepted == step)
            {
                self.staying.insert(replica.clone());
            }
        }
    }

    /// Adds the results of earlier statements to the observation: refused logins, a refused commit
    /// quorum, and former primaries that still have client sessions.
    pub fn add_answers(&mut self, observation: &mut Observation, now: Instant) {
        // When a password Secret changes, refused logins are forgotten, because the instances may
        // accept the new password.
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

    /// Adds to the observation the outcome, as far as known, of the current election's FAILOVER
    /// statement.
    pub fn add_failover(&mut self, observation: &mut Observation, now: Instant) {
        let epoch = observation.record.as_ref().map(|record| record.epoch);
        self.failover = self.failover.filter(|memo| epoch.is_some_and(|epoch| memo.epoch >= epoch));
        // A FAILOVER from an abandoned election may still be waiting for an unreachable instance,
        // so the statement is cancelled here.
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

    /// If `step` is a FAILOVER, notes the attempt before the statement is sent, because the
    /// response may be lost.
    pub fn sending(&mut self, step: &Step) {
        if let Step::Failover { epoch, force, .. } = step {
            let memo = FailoverMemo::new(*epoch, FailoverAnswer::Unknown);
            self.failover = Some(FailoverMemo { was_forced: *force, ..memo });
            self.failover_sent = Some(Instant::now());
            self.pending = None;
        }
    }

    /// Records the result of a plan step on a replica: whether to delay a repetition, whether a
    /// login was refused, and the outcome of a FAILOVER. `facts` are from that replica's last
    /// probe.
    pub fn answered(
        &mut self,
        step: &Step,
        replica: &ReplicaName,
        answer: &Result<(), Error>,
        facts: Option<&Facts>,
    ) {
        // These two statements are delayed after a refusal too, because their errors persist: 41104
        // (the replica is not accepted back yet) may last for minutes, and 988 lasts until a copy
        // is synchronized again.
        let refused_for_long = matches!(
            (step, answer),
            (Step::Follow { .. } | Step::Checkpoint { .. }, Err(Error::Refused(_)))
        );
        let patient =
            answer.is_ok() || refused_for_long || matches!(step, Step::FollowEarly { .. });
        if patient && !pause_after(step).is_zero() {
            self.delay_repetition(step);
        }
        if answer.is_ok() {
            self.repeats.succeeded(step);
        }
        if answer.is_ok() && step.is_of_elections() {
            self.last_election_step = Some(Instant::now());
        }
        let sets_them_up = matches!(step, Step::Provision(_) | Step::SetPasswords { .. });
        // A permission error counts as a refused login only for election statements, which use the
        // restricted login `quorate_act`. For the administrator login, the same error means that
        // the object named in the statement does not exist.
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
                // `guard::CHANGED` means that the instance is the primary again. Its client
                // sessions may then stay, so ending them is not retried.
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

    /// Remembers a commit quorum that SQL Server has rejected, so that the operator does not retry
    /// the same value while the primary and the members are unchanged.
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

    /// Records the result of a FAILOVER statement. After a lost response or an ambiguous error, the
    /// outcome is recorded as unknown.
    fn remember_failover(&mut self, epoch: u64, answer: &Result<(), Error>) {
        if self.failover.is_some_and(|memo| memo.epoch != epoch) {
            return;
        }
        let answer = match answer {
            Ok(()) => FailoverAnswer::Accepted,
            Err(error) if error.is_transient() => return self.failover = None,
            Err(error) if error.is_doubtful() => FailoverAnswer::Unknown,
            Err(error) => error.number().map_or(FailoverAnswer::Unknown, FailoverAnswer::Refused),
        };
        self.failover.get_or_insert(FailoverMemo::new(epoch, answer)).answer = answer;
    }
}
