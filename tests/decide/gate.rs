//! Who may be promoted (`src/policy/decide/failover/gate.rs`). Where the rule is a table, the tests cover
//! every case.

use super::world::name;
use quorate_policy::{
    decide::{
        Election, Reason,
        election::OldPrimary,
        failover::gate::{Evidence, Preferences, Start, Verdict, Vote, judge},
    },
    model::{
        DatabaseName, Mode, ReplicaName, SequenceNumber,
        quorum::{self, Quorum},
    },
};
use std::collections::{BTreeMap, BTreeSet};

fn replica(i: u32) -> ReplicaName {
    name(&format!("orders-{i}"))
}

fn record(voters: u32, commit_quorum: u32) -> Election {
    let names: BTreeSet<_> = (0..voters).map(replica).collect();
    let mut followers = names.clone();
    followers.remove(&replica(0));
    Election {
        voters: names,
        commit_quorum,
        ..Election::first(replica(0), 0).settle(None, followers)
    }
}

fn answer(number: i64) -> Vote {
    Vote {
        mode: Mode::Synchronous,
        number: SequenceNumber(number),
        settled_epoch: Some(2),
        settled_serial: 0,
        ready: true,
        version: [16, 0, 4225],
        cordoned: false,
        taken_offline: false,
        start: Start::Running,
        log: BTreeMap::from([(DatabaseName::new("orders").unwrap(), 100)]),
        redo_queue: 0,
        page_damage: Default::default(),
    }
}

fn evidence(voters: u32, commit_quorum: u32, answers: &[(u32, Vote)]) -> Evidence {
    let voters = (0..voters).map(replica).collect();
    Evidence {
        quorum: Quorum { voters, changing: BTreeSet::new(), commit_quorum, only_copy: None },
        has_silent_voter: false,
        answers: answers.iter().map(|(i, a)| (replica(*i), a.clone())).collect(),
    }
}

fn elected(verdict: &Verdict) -> Option<&str> {
    match verdict {
        Verdict::Elect { candidate, .. } => Some(candidate.as_str()),
        Verdict::Refuse { .. } => None,
    }
}

fn reason(verdict: &Verdict) -> Option<Reason> {
    match verdict {
        Verdict::Elect { .. } => None,
        Verdict::Refuse { reason, .. } => Some(*reason),
    }
}

/// Covers up to five voters at every commit quorum. Each voter is silent, or reports the number
/// zero, an old one or the newest one.
#[test]
fn only_a_holder_of_the_highest_number_among_enough_answers_is_ever_elected() {
    for voters in 1..=5u32 {
        for commit_quorum in 0..voters {
            let need = quorum::need(voters, commit_quorum);
            for code in 0..4u32.pow(voters) {
                let states: Vec<_> = (0..voters).map(|i| (i, code / 4u32.pow(i) % 4)).collect();
                let answers: Vec<_> = states
                    .iter()
                    .filter(|(_, s)| *s > 0)
                    .map(|(i, s)| (*i, answer(i64::from(s - 1))))
                    .collect();
                let usable = answers.iter().filter(|(_, a)| a.number.usable());
                let highest = usable.clone().map(|(_, a)| a.number).max();
                let verdict = judge(
                    &record(voters, commit_quorum),
                    &evidence(voters, commit_quorum, &answers),
                    Preferences::default(),
                );
                if (usable.count() as u32) < need {
                    assert_eq!(
                        reason(&verdict),
                        Some(Reason::TooFewAnswers),
                        "{voters} voters, quorum {commit_quorum}, {states:?}"
                    );
                    continue;
                }
                let first = answers
                    .iter()
                    .find(|(_, a)| Some(a.number) == highest)
                    .map(|(i, _)| replica(*i));
                let expected =
                    Verdict::Elect { candidate: first.unwrap(), number: highest.unwrap() };
                assert_eq!(
                    verdict, expected,
                    "{voters} voters, quorum {commit_quorum}, {states:?}"
                );
            }
        }
    }
}

#[test]
fn a_configuration_only_replica_counts_and_is_never_elected() {
    let witness = Vote { mode: Mode::ConfigurationOnly, ..answer(9) };
    let verdict = judge(
        &record(3, 0),
        &evidence(3, 1, &[(1, answer(9)), (2, witness.clone())]),
        Preferences::default(),
    );
    assert_eq!(elected(&verdict), Some("orders-1"));
    let verdict = judge(
        &record(3, 0),
        &evidence(3, 1, &[(1, answer(8)), (2, witness)]),
        Preferences::default(),
    );
    assert_eq!(reason(&verdict), Some(Reason::NotSynchronized));
}

#[test]
fn an_asynchronous_replica_is_never_elected() {
    let far = Vote { mode: Mode::Asynchronous, ..answer(9) };
    let verdict =
        judge(&record(3, 1), &evidence(3, 1, &[(1, answer(8)), (2, far)]), Preferences::default());
    assert_eq!(reason(&verdict), Some(Reason::NotSynchronized));
}

#[test]
fn a_replica_that_was_never_seen_following_is_an_answer_but_no_candidate() {
    let mut lineage = record(3, 1);
    lineage.last_mut().followers.remove(&replica(2));
    let verdict =
        judge(&lineage, &evidence(3, 1, &[(1, answer(8)), (2, answer(9))]), Preferences::default());
    assert_eq!(reason(&verdict), Some(Reason::FollowerNotRecorded));
    let verdict =
        judge(&lineage, &evidence(3, 1, &[(1, answer(9)), (2, answer(9))]), Preferences::default());
    assert_eq!(elected(&verdict), Some("orders-1"));
}

/// `orders-2` has the highest number, and is not recorded as a follower.
#[test]
fn a_replica_that_missed_the_last_election_is_left_out_if_the_other_answers_suffice() {
    let mut lineage = record(3, 1);
    lineage.last_mut().followers.remove(&replica(2));
    for (settled_epoch, others, expected) in [
        (Some(1), [0, 1].as_slice(), Some("orders-0")),
        // Nothing shows that it missed the election.
        (None, &[0, 1], None),
        (Some(1), &[1], None),
        (Some(2), &[0, 1], None),
        // The record is older than this replica, which may have been forced since.
        (Some(3), &[0, 1], None),
    ] {
        let mut answers: Vec<_> = others.iter().map(|i| (*i, answer(8))).collect();
        answers.push((2, Vote { settled_epoch, ..answer(9) }));
        let verdict = judge(&lineage, &evidence(3, 1, &answers), Preferences::default());
        assert_eq!(elected(&verdict), expected, "{settled_epoch:?} beside {others:?}");
    }
}

/// In a group of two voters with a commit quorum, both have every acknowledged write. Without one,
/// the primary may have gone on alone.
#[test]
fn of_two_replicas_with_a_commit_quorum_either_is_a_candidate_seen_following_or_not() {
    for (quorum, expected) in [(0, None), (1, Some("orders-1"))] {
        let mut lineage = record(2, quorum);
        lineage.last_mut().followers.clear();
        let behind = Vote { settled_epoch: Some(1), ..answer(9) };
        let answers = evidence(2, quorum, &[(0, answer(8)), (1, behind)]);
        let verdict = judge(&lineage, &answers, Preferences::default());
        assert_eq!(elected(&verdict), expected, "commit quorum {quorum}");
    }
}

#[test]
fn after_an_election_that_was_never_settled_the_one_before_it_may_come_back() {
    let open =
        |record: &Election, epoch| record.open(epoch, OldPrimary::CutOff, Default::default(), 0, 0);
    let unsettled = open(&open(&record(3, 1), 2).elect(replica(1), SequenceNumber(8), 0), 3);
    for candidate in [0, 1, 2] {
        let other = (candidate + 1) % 3;
        let verdict = judge(
            &unsettled,
            &evidence(3, 1, &[(candidate, answer(9)), (other, answer(8))]),
            Preferences::default(),
        );
        assert_eq!(elected(&verdict), Some(replica(candidate).as_str()));
    }
}

#[test]
fn among_equals_the_preferred_then_the_fit_then_the_oldest_then_redo_then_ordinal_decide() {
    let unready = Vote { ready: false, ..answer(9) };
    let slow = Vote { redo_queue: 10, ..answer(9) };
    let offline = Vote { taken_offline: true, ..answer(9) };
    let behind =
        Vote { log: BTreeMap::from([(DatabaseName::new("orders").unwrap(), 99)]), ..answer(9) };
    let one = replica(1);
    let two = replica(2);
    type Row<'a> = (&'a [(u32, Vote)], Preferences<'a>, &'a str);
    let newer = Vote { version: [16, 0, 4255], ..answer(9) };
    let table: [Row; 10] = [
        (&[(1, answer(9)), (2, answer(9))], Preferences::default(), "orders-1"),
        (&[(1, newer), (2, behind.clone())], Preferences::default(), "orders-2"),
        (&[(1, slow.clone()), (2, answer(9))], Preferences::default(), "orders-2"),
        (&[(1, unready.clone()), (2, slow.clone())], Preferences::default(), "orders-2"),
        (&[(1, offline), (2, slow.clone())], Preferences::default(), "orders-2"),
        (&[(1, behind.clone()), (2, slow.clone())], Preferences::default(), "orders-2"),
        (
            &[(1, answer(9)), (2, behind)],
            Preferences { avoid: Some(&one), ..Preferences::default() },
            "orders-2",
        ),
        (
            &[(1, answer(9)), (2, answer(9))],
            Preferences { avoid: Some(&one), ..Preferences::default() },
            "orders-2",
        ),
        (
            &[(1, answer(9)), (2, slow)],
            Preferences { prefer: Some(&two), ..Preferences::default() },
            "orders-2",
        ),
        (
            &[(1, answer(9)), (2, answer(8))],
            Preferences { prefer: Some(&two), ..Preferences::default() },
            "orders-1",
        ),
    ];
    for (answers, preferences, expected) in table {
        let verdict = judge(&record(3, 1), &evidence(3, 1, answers), preferences);
        assert_eq!(elected(&verdict), Some(expected), "{answers:?} {preferences:?}");
    }
}

#[test]
fn what_the_engine_refused_is_tried_again_only_at_another_number_and_never_a_lower_one_instead() {
    let mut refused = record(3, 1);
    refused.refused = BTreeMap::from([(replica(1), SequenceNumber(9))]);
    let verdict =
        judge(&refused, &evidence(3, 1, &[(1, answer(9)), (2, answer(9))]), Preferences::default());
    assert_eq!(elected(&verdict), Some("orders-2"));
    let verdict =
        judge(&refused, &evidence(3, 1, &[(1, answer(9)), (2, answer(8))]), Preferences::default());
    assert_eq!(reason(&verdict), Some(Reason::EngineRefused));
    let verdict = judge(
        &refused,
        &evidence(3, 1, &[(1, answer(10)), (2, answer(8))]),
        Preferences::default(),
    );
    assert_eq!(elected(&verdict), Some("orders-1"));
}

#[test]
fn manual_mode_brings_back_the_recorded_primary_or_nobody() {
    let only = replica(0);
    let preferences = Preferences { only: Some(&only), ..Preferences::default() };
    let verdict =
        judge(&record(3, 1), &evidence(3, 1, &[(0, answer(9)), (1, answer(9))]), preferences);
    assert_eq!(elected(&verdict), Some("orders-0"));
    let verdict =
        judge(&record(3, 1), &evidence(3, 1, &[(0, answer(8)), (1, answer(9))]), preferences);
    assert_eq!(reason(&verdict), Some(Reason::ManualFailoverOnly));
}

/// Both hold the highest number, and `orders-0` is asked for.
#[test]
fn a_replica_that_has_restarted_is_not_promoted_beside_one_that_may_have_more_log() {
    let vote = |start, ends: [Option<u128>; 2]| {
        let names = ["orders", "stock"].map(|name| DatabaseName::new(name).unwrap());
        let log = names.into_iter().zip(ends).filter_map(|(name, end)| Some((name, end?)));
        Vote { start, log: log.collect(), ..answer(9) }
    };
    for (start, ends, is_elected) in [
        (Start::Restarted, [Some(100), Some(100)], true),
        (Start::Restarted, [Some(99), Some(100)], false),
        (Start::Restarted, [Some(99), Some(101)], true),
        (Start::Restarted, [Some(100), None], false),
        (Start::InPrimaryPod, [None, None], true),
        (Start::InPrimaryPod, [Some(99), Some(100)], false),
        (Start::Running, [Some(99), Some(100)], true),
    ] {
        let answers = [(0, vote(start, ends)), (1, vote(Start::Running, [Some(100); 2]))];
        let first = Some(&replica(0));
        let judged = |preferences| judge(&record(3, 1), &evidence(3, 1, &answers), preferences);
        let preferred = judged(Preferences { prefer: first, ..Preferences::default() });
        let expected = if is_elected { "orders-0" } else { "orders-1" };
        assert_eq!(elected(&preferred), Some(expected), "{start:?} {ends:?}");
        let manual = judged(Preferences { only: first, ..Preferences::default() });
        assert_eq!(elected(&manual), is_elected.then_some("orders-0"), "{start:?} {ends:?}");
    }
}

#[test]
fn an_unknown_end_of_the_log_never_beats_a_known_one() {
    let answers = [(1, Vote { log: BTreeMap::new(), ..answer(9) }), (2, answer(9))];
    let verdict = judge(&record(3, 1), &evidence(3, 1, &answers), Preferences::default());
    assert_eq!(elected(&verdict), Some("orders-2"));
}
