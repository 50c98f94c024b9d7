//! Tests `decide` with arbitrary observations, even impossible ones. It always returns a plan, and
//! no plan breaks a rule of the protocol.

use super::world::{World, group, name};
use proptest::{collection, prelude::*};
use quorate_policy::{
    decide::{
        self, Election, Observation, Phase, Plan, Step,
        diagnose::View,
        election::{Cause, Leadership, OldPrimary},
        fence_is_closed,
        observation::{FailoverAnswer, FailoverMemo, Member, Probe, Request},
        reason::Severity,
    },
    model::{
        ActiveUpgrade, FailoverMode, Fence, FenceState, Mode, ReplicaName, Role, SequenceNumber,
        Slot,
        election::{Forced, Process},
        upgrade::FenceFacts,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::LazyLock,
    time::Duration,
};

/// Turns random bytes into choices. When the bytes run out, every choice is the first one, so a
/// shorter tape gives a simpler observation.
struct Tape(std::vec::IntoIter<u8>);

impl Tape {
    fn pick<T: Clone>(&mut self, of: &[T]) -> T {
        of[usize::from(self.0.next().unwrap_or(0)) % of.len()].clone()
    }

    fn some(&mut self, of: &BTreeSet<ReplicaName>) -> BTreeSet<ReplicaName> {
        of.iter().filter(|_| self.pick(&[true, false])).cloned().collect()
    }

    fn maybe<T: Clone>(&mut self, of: &[T]) -> Option<T> {
        self.pick(&[false, true]).then(|| self.pick(of))
    }

    fn number(&mut self) -> SequenceNumber {
        let numbers = [(1, 4), (1, 5), (2, 0), (2, 1), (0, 0)];
        let (major, minor) = self.pick(&numbers);
        SequenceNumber::new(major, minor)
    }

    /// Zero, times just above the limits in the rules, or a very long time.
    fn time(&mut self) -> Duration {
        Duration::from_millis(self.pick(&[0, 1_600, 3_100, 7_100, 16_000, 400_000]))
    }
}

/// A healthy group of each shape.
static HEALTHY: LazyLock<Vec<Observation>> = LazyLock::new(|| {
    let healthy = |(synchronous, witness)| {
        let mut world = World::new(group(synchronous, witness));
        world.healthy();
        world.observe()
    };
    [3, 2, 1, 4, 5].into_iter().flat_map(|it| [(it, false), (it, true)]).map(healthy).collect()
});

/// The observation of a healthy group in which any value may be changed.
fn observation(tape: &mut Tape) -> Observation {
    let mut observation = tape.pick(&HEALTHY);
    let names: Vec<_> = observation.replicas.keys().cloned().collect();
    let all: BTreeSet<_> = names.iter().cloned().collect();
    let record = observation.record.take().unwrap();
    let record = any_record(tape, record, &names, &all);
    for who in &names {
        any_answer(tape, &mut observation, who, &names);
    }
    observation.suspected_for = tape.time();
    observation.election_age = tape.time();
    observation.promoted_for = tape.time();
    observation.since_unplanned = tape.maybe(&[Duration::from_secs(1), Duration::from_secs(100)]);
    observation.failover = tape
        .maybe(&[
            FailoverAnswer::Unknown,
            FailoverAnswer::Accepted,
            FailoverAnswer::Refused(41_142),
            FailoverAnswer::Refused(41_106),
            FailoverAnswer::Refused(50_003),
        ])
        .map(|answer| FailoverMemo {
            epoch: record.epoch,
            answer,
            over: record.epoch.is_multiple_of(2),
            was_forced: record.epoch.is_multiple_of(3),
            sent_after: tape.time(),
        });
    observation.request = tape.pick(&[false, true]).then(|| Request {
        uid: tape.pick(&["now", "later"]).into(),
        forced: tape.pick(&[false, true]),
        target: tape.maybe(&names),
        expected_epoch: tape.maybe(&[record.epoch, record.epoch + 1]),
        expired: tape.pick(&[false, false, true]),
        ..Request::default()
    });
    observation.group.paused = tape.pick(&[false, false, false, false, true]);
    observation.group.failover.mode = tape.pick(&[
        FailoverMode::Automatic,
        FailoverMode::RequireCommitQuorum,
        FailoverMode::Manual,
    ]);
    observation.routed.read_write = tape.maybe(&names);
    any_fence(tape, &mut observation);
    observation.record = tape.pick(&[true, true, true, true, false]).then_some(record);
    observation
}

fn any_record(
    tape: &mut Tape,
    record: Election,
    names: &[ReplicaName],
    all: &BTreeSet<ReplicaName>,
) -> Election {
    let (primary, last) = (tape.pick(names), tape.pick(names));
    let process = tape.maybe(&[0, 90_000]).map(|started| Process {
        pod: format!("pod-{last}-0"),
        started,
        container: Some("0".into()),
        ticks: Some(started),
        certificate: None,
    });
    let last = Leadership { primary: last, process, followers: tape.some(all) };
    let state = tape.pick(&["Settled", "Open", "Elected"]);
    let number = tape.pick(&[true, true, false]).then(|| tape.number());
    let unsettled = tape.maybe(names);
    let rests = tape.pick(&[OldPrimary::CutOff, OldPrimary::AtRest, OldPrimary::HandsOver]);
    let phase = match state {
        "Open" => {
            let old_primary = if unsettled.is_some() { OldPrimary::CutOff } else { rests };
            Phase::Open { unsettled, last, old_primary }
        }
        "Elected" => {
            Phase::Elected { candidate: primary.clone(), number, last, old_primary: rests }
        }
        _ => Phase::Settled(last),
    };
    let forced = tape.pick(&[false, false, false, true]).then(Forced::default);
    // The candidate of a forced election is always the replica that the user named.
    let named =
        forced.is_some().then(|| if state == "Elected" { primary } else { tape.pick(names) });
    let mut left_behind: BTreeMap<_, _> =
        tape.maybe(names).map(|who| (who, 3)).into_iter().collect();
    // Only a settled primary hands over its role, and such a primary was not left behind by a
    // forced failover.
    if let Phase::Open { last, old_primary: OldPrimary::HandsOver, .. } = &phase {
        left_behind.remove(&last.primary);
    }
    Election {
        epoch: tape.pick(&[3, 2, 4]),
        phase,
        refused: tape.maybe(names).map(|who| (who, tape.number())).into_iter().collect(),
        commit_quorum: tape.pick(&[0, 1, 2]),
        bootstrapping: tape.pick(&[false, false, true]),
        cause: Cause {
            unhealthy: None,
            planned: tape.pick(&[false, true]),
            request: tape.maybe(&["now".to_owned()]),
            target: named.or_else(|| tape.maybe(names)),
            from: tape.maybe(names),
            forced,
            again: None,
        },
        left_behind,
        starts_endpoint_first: tape.pick(&[false, true]),
        ..record
    }
}

fn any_answer(
    tape: &mut Tape,
    observation: &mut Observation,
    who: &ReplicaName,
    names: &[ReplicaName],
) {
    let replica = observation.replicas.get_mut(who).unwrap();
    replica.silent_for = tape.time();
    replica.rejoining_for = tape.time();
    replica.recovery_step = tape.pick(&[0, 1, 2, 4]);
    replica.wanted = tape.pick(&[true, true, true, false]);
    replica.pod.terminated = tape.pick(&[false, true]);
    replica.pod.ended = tape.maybe(&[50_000, 99_000]);
    replica.pod.ended_container = Some("0".into());
    replica.pod.deleting = tape.pick(&[false, false, true]);
    let facts = match (tape.pick(&[0, 0, 0, 1, 2]), &mut replica.probe) {
        (1, probe) => return *probe = Probe::silent("no answer"),
        (2, probe) => return *probe = Probe::LoginRefused,
        (_, Probe::Answered(facts)) => facts,
        _ => return,
    };
    facts.stored.epoch = tape.pick(&[3, 2, 4, 0]);
    (facts.stored.follows, facts.stored.taken_offline) =
        (tape.pick(&[3, 0]), tape.pick(&[false, true]));
    facts.setup.endpoint_started = Some(tape.pick(&[true, false]));
    facts.setup.connections = tape.pick(&[0, 1]);
    for partner in facts.setup.partners.values_mut() {
        partner.admitted = tape.pick(&[true, false]);
    }
    if tape.pick(&[false, false, false, false, true]) {
        facts.group = None;
    }
    let Some(group) = &mut facts.group else { return };
    group.role = tape.pick(&[Role::Resolving, Role::Secondary, Role::Primary]);
    group.number = tape.number();
    group.connected = tape.pick(&[true, false]);
    group.primary = tape.maybe(names);
    group.commit_quorum = tape.pick(&[0, 1, 2]);
    group.pending_failover = tape.pick(&[false, false, true]);
    group.commit_pending = tape.pick(&[false, true]);
    for database in group.databases.values_mut() {
        database.failover_ready = tape.pick(&[true, false]);
    }
    if tape.pick(&[false, false, false, true]) {
        group.members.insert(
            name("orders-7"),
            Member {
                session_timeout: None,
                mode: Mode::Synchronous,
                connected: false,
                seeded_by_hand: false,
                connections: None,
            },
        );
    }
}

fn any_fence(tape: &mut Tape, observation: &mut Observation) {
    let states = [FenceState::Prepared, FenceState::On, FenceState::Kept, FenceState::Lifted];
    let now = observation.at / 1_000;
    let until = tape.pick(&[now + 60, now - 60]);
    let fence = tape.maybe(&states).map(|state| Fence { state, until, allowed: BTreeSet::new() });
    let (name, namespace, uid) = ("shop-v2".into(), "shop".into(), "1".into());
    let slot = tape.pick(&[Slot::Production, Slot::Stage]);
    observation.upgrade = tape.pick(&[false, true]).then_some(ActiveUpgrade {
        restores: false,
        stage_fence: None,
        name,
        namespace,
        uid,
        slot,
        fence,
        switched: false,
        lent: None,
        emptying: false,
    });
    observation.upgrade_gone = observation.upgrade.is_some() && tape.pick(&[false, true]);
    observation.routed.writers = if tape.pick(&[false, true]) {
        quorate_policy::model::Writers::Readers
    } else {
        quorate_policy::model::Writers::Primary
    };
    for replica in observation.replicas.values_mut() {
        if let Probe::Answered(facts) = &mut replica.probe {
            let mark = tape.maybe(&["other".to_string(), String::new()]);
            facts.fence = mark.map(|mark| FenceFacts {
                enabled: tape.pick(&[false, true]),
                mark,
                lasts: tape.pick(&[false, true]),
            });
        }
    }
}

/// Checks invariant 3 of docs/design/upgrades.md: no step opens a fence that has to be closed, and
/// no step forgets a lasting fence.
fn keeps_the_fence(observation: &Observation, step: &Step) -> Result<(), &'static str> {
    let wanted = observation.upgrade.as_ref().and_then(|upgrade| upgrade.fence.as_ref());
    let kept = wanted.is_some_and(|fence| fence.state == FenceState::Kept);
    match step {
        Step::SetFence { fence: None, .. } | Step::EndSessions { .. }
            if fence_is_closed(observation) =>
        {
            Err("a fence that is closed is opened")
        }
        Step::SetFence { fence: Some(fence), .. }
            if fence.state == FenceState::Kept && (kept || observation.has_lasting_fence()) =>
        {
            Ok(())
        }
        Step::RotateCertificate(name)
            if View::of(observation).is_some_and(|view| view.is_successor(name)) =>
        {
            Ok(())
        }
        Step::SetFence { fence: Some(fence), .. } if Some(fence) != wanted => {
            Err("another fence than the one wanted")
        }
        Step::SetUpgrade(_) if kept => Err("a fence that is kept is forgotten"),
        Step::AddReplica { .. } | Step::RemoveReplica { .. } | Step::RotateCertificate(_)
            if observation.upgrade.is_some() =>
        {
            Err("a replica comes, goes or gets another certificate while an upgrade counts on it")
        }
        _ => Ok(()),
    }
}

fn elects(step: &Step) -> bool {
    matches!(
        step,
        Step::StopEndpoint { .. }
            | Step::Offline { .. }
            | Step::Follow { .. }
            | Step::FollowEarly { .. }
            | Step::Failover { .. }
    )
}

/// Checks the rules of the protocol that a single plan can break.
fn keeps_the_rules(observation: &Observation, plan: &Plan) -> Result<(), String> {
    let fail = |why: &str| Err(format!("{why}: {plan:#?}"));
    let only_reports = |step: &Step| {
        matches!(step, Step::UpdateFailoverStatus { .. } | Step::NoteOnlyCopies { .. })
    };
    if observation.group.paused && !plan.steps().all(only_reports) {
        return fail("a paused group is touched");
    }
    let is_blocked = plan.reason.severity() == Severity::Blocked && observation.record.is_some();
    if is_blocked && decide::report::report(observation, plan).diagnosis.remedy.is_none() {
        return fail("a refusal does not say what to do");
    }
    let Some(before) = &observation.record else {
        return if plan.steps().any(elects) {
            fail("a role is changed without a record")
        } else {
            Ok(())
        };
    };
    let view = View { observation, record: before };
    let mut record = before.clone();
    for step in plan.steps() {
        match step {
            Step::Record(next) => {
                record_follows(&view, &record, next).or_else(|why| fail(&why))?;
                record = (**next).clone();
            }
            Step::Failover { replica, epoch, number, force, .. } => {
                let elected = matches!(&record.phase, Phase::Elected { candidate, number: Some(recorded), .. }
                    if candidate == replica && recorded == number);
                if !elected || record.epoch != *epoch {
                    return fail("FAILOVER without a recorded election");
                }
                let is_named =
                    record.cause.forced.is_some() && record.cause.target.as_ref() == Some(replica);
                let is_alone = observation.replicas.keys().eq([replica])
                    && observation.member(replica).is_some_and(|it| it.members.len() == 1);
                if *force && !is_named && !is_alone {
                    return fail("FORCE without a person who named the replica");
                }
            }
            Step::Offline { replica, epoch }
            | Step::RestartEndpoint { replica, epoch, offline: true } => {
                let open = matches!(record.phase, Phase::Open { .. });
                if replica == record.primary() && !open || *epoch != record.epoch {
                    return fail(
                        "the recorded primary is taken down, or an epoch is not the record's",
                    );
                }
            }
            Step::StopEndpoint { replica, epoch, .. }
                if replica == record.primary() && record.is_settled() || *epoch != record.epoch =>
            {
                return fail("the recorded primary is cut off, or an epoch is not the record's");
            }
            Step::StartEndpoint { replica, .. }
                if would_call_another_primary(&view, &record, replica) =>
            {
                return fail(
                    "the endpoint of a secondary is started that would call another primary",
                );
            }
            Step::Follow { epoch, .. } | Step::FollowEarly { epoch, .. }
                if *epoch != record.epoch =>
            {
                return fail(
                    "somebody is told to follow in another election than the recorded one",
                );
            }
            Step::Route(Some(to)) => {
                let serves = observation.member(to).is_some_and(|own| own.role == Role::Primary);
                if !record.is_settled() || to != record.primary() || !serves {
                    return fail("clients are sent to one that is not settled as primary");
                }
            }
            _ => keeps_the_fence(observation, step).or_else(fail)?,
        }
        let answered = |who: &ReplicaName| {
            !matches!(
                observation.replicas.get(who).map(|r| &r.probe),
                Some(Probe::Silent { .. }) | None
            )
        };
        if step.instance().is_some_and(|who| !answered(who)) {
            return fail("a batch for one that does not answer");
        }
    }
    Ok(())
}

/// Whether a secondary whose endpoint is stopped would connect to another primary than the recorded
/// one.
///
/// It would if it still names that primary. The answer is no if the named replica answers in
/// another role, or if its process has ended.
fn would_call_another_primary(view: &View<'_>, record: &Election, replica: &ReplicaName) -> bool {
    let observation = view.observation;
    let Some(facts) =
        observation.facts(replica).filter(|facts| facts.setup.endpoint_started == Some(false))
    else {
        return false;
    };
    let own = observation
        .member(replica)
        .filter(|own| own.role == Role::Secondary && facts.stored.follows != record.epoch);
    let Some(named) =
        own.and_then(|own| own.primary.as_ref()).filter(|named| *named != record.primary())
    else {
        return false;
    };
    let group = observation.facts(named).map(|facts| facts.group.as_ref());
    let shows_itself =
        group.is_some_and(|group| group.is_none_or(|group| group.role != Role::Primary));
    let has_ended = |last: &Leadership| *named == last.primary && view.has_ended(last);
    !shows_itself && !has_ended(record.last()) && !has_ended(view.record.last())
}

/// Checks that the next record may follow the one before it.
fn record_follows(view: &View<'_>, before: &Election, next: &Election) -> Result<(), String> {
    let higher = next.epoch > before.epoch;
    if next.epoch < before.epoch || next.state() == "Open" && before.state() != "Open" && !higher {
        return Err("an election without an epoch of its own".into());
    }
    let forced = next.cause.forced.is_some();
    match &next.phase {
        Phase::Open { last, unsettled, old_primary } if higher && !forced => {
            let witness = !view.connected_to_primary().is_empty();
            if view.primary_facts().is_none()
                && witness
                && !(unsettled.is_none() && view.is_at_rest(last))
            {
                return Err(
                    "an election although a voter is connected to the silent primary".into()
                );
            }
            if !view.enough_answer() {
                return Err("an election that too few could decide".into());
            }
            if *old_primary != OldPrimary::CutOff && unsettled.is_some() {
                return Err("nobody is cut off although an older primary may live".into());
            }
            Ok(())
        }
        Phase::Elected { candidate, number: Some(number), .. }
            if before.state() == "Open" && !forced =>
        {
            is_evident(view, next, candidate, *number)
        }
        _ => Ok(()),
    }
}

/// Checks that the elected replica may be primary, and that it has the highest number among enough
/// voters. Only voters that were counted in this election matter.
fn is_evident(
    view: &View<'_>,
    elected: &Election,
    candidate: &ReplicaName,
    number: SequenceNumber,
) -> Result<(), String> {
    let Phase::Open { last, old_primary, .. } = &view.record.phase else {
        return Err("nobody was counted".into());
    };
    let rests = *old_primary != OldPrimary::CutOff;
    if rests && !view.is_at_rest(last) {
        return Err(format!("{} may still acknowledge writes", last.primary));
    }
    let counted: Vec<_> = view
        .answering()
        .filter(|(_, facts, group)| {
            let cut = facts.setup.endpoint_started == Some(false)
                && facts.setup.connections == 0
                && !group.connected;
            facts.stored.epoch == elected.epoch
                && group.role != Role::Primary
                && !group.pending_failover
                && (rests || cut)
        })
        .collect();
    let highest = counted.iter().map(|(_, _, group)| group.number).max();
    // The last primary needs no other answer if every other voter says that it has no copy.
    let has_nothing = |name| {
        view.facts(name).is_some_and(|facts| {
            facts.group.is_none() && facts.databases.values().all(|database| !database.in_group)
        })
    };
    let is_only_copy = *candidate == last.primary
        && view.record.primary() == candidate
        && view.record.voters.iter().filter(|name| *name != candidate).all(has_nothing);
    if (counted.len() as u32) < view.need() && !is_only_copy {
        return Err(format!("{} of {} counted", counted.len(), view.need()));
    }
    if highest != Some(number)
        || !counted.iter().any(|(who, _, group)| *who == candidate && group.number == number)
    {
        return Err(format!("{candidate} does not hold the highest number {highest:?}"));
    }
    if view
        .observation
        .member(candidate)
        .and_then(|own| own.members.get(candidate))
        .map(|own| own.mode)
        != Some(Mode::Synchronous)
    {
        return Err(format!("{candidate} is no synchronous replica"));
    }
    // In a group of two voters with a commit quorum, both have every acknowledged write. Either may
    // be elected (`gate.rs`).
    let both = elected.voters.len() == 2 && elected.commit_quorum > 0;
    if !both && !view.record.eligible().contains(candidate) {
        return Err(format!("{candidate} was never seen following"));
    }
    Ok(())
}

/// The candidate answers with a lower number than the elected one, as after a revert of its volume.
#[test]
fn a_refused_failover_is_repeated_only_with_the_elected_number() {
    for (healthy, error) in HEALTHY.iter().flat_map(|it| [(it, 41_142), (it, 41_106)]) {
        let mut observation = healthy.clone();
        let record = observation.record.as_mut().unwrap();
        let (candidate, last) = (record.primary().clone(), record.last().clone());
        let (number, old_primary) = (Some(SequenceNumber::new(9, 0)), OldPrimary::AtRest);
        record.phase = Phase::Elected { candidate, number, last, old_primary };
        record.epoch += 1;
        observation.failover = Some(FailoverMemo {
            epoch: record.epoch,
            answer: FailoverAnswer::Refused(error),
            over: false,
            was_forced: false,
            sent_after: Duration::ZERO,
        });
        for replica in observation.replicas.values_mut() {
            let Probe::Answered(facts) = &mut replica.probe else { continue };
            facts.setup.endpoint_started = Some(false);
            let group = facts.group.as_mut().unwrap();
            (group.role, group.connected) = (Role::Resolving, false);
        }
        keeps_the_rules(&observation, &decide::decide(&observation)).unwrap();
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: crate::effort::cases(50, 4_000, 200_000),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn whatever_is_seen_no_plan_breaks_a_rule(tape in collection::vec(any::<u8>(), 0..400)) {
        let observation = observation(&mut Tape(tape.into_iter()));
        let plan = decide::decide(&observation);
        let kept = keeps_the_rules(&observation, &plan);
        prop_assert!(kept.is_ok(), "{}\n{observation:#?}", kept.unwrap_err());
    }
}
