//! Rehearsals: what is predicted, what holds an upgrade, and what is rehearsed again.

use super::{
    goes_back, goes_on, reaches, succeeds, until,
    world::{STAGE, World, database, replica},
};
use quorate_policy::{
    decide::{
        distributed::LinkedDatabase,
        observation::upgrade::UpgradeStep,
        upgrade::{
            Reason, decide,
            observation::{QueryResult, ScriptFacts, ScriptJobState},
            rehearsal::{
                MAX_REHEARSAL_AGE_MS, Measured, RehearsalNeed, RehearsalOutcome, RehearsalPhase,
            },
        },
    },
    model::{
        Message,
        upgrade::{
            self, Approval,
            RehearsalMode::{self, First, Only},
        },
    },
};
use std::time::Duration;

fn asking_for(mode: RehearsalMode) -> World {
    let mut world = World::new();
    world.desired.rehearsal = Some(mode);
    world
}

/// Runs passes until the upgrade rests with this reason. Returns the message.
fn rests_with(world: &mut World, reason: Reason) -> Message {
    let is_over =
        |world: &World| world.record.iter().flat_map(|it| &it.rehearsal).any(|it| it.is_over());
    until(world, reason.as_str(), 120, |world| {
        is_over(world) && decide(&world.observe()).reason == reason
    });
    (0..20).for_each(|_| goes_on(world));
    let plan = world.pass(None);
    assert_eq!(
        (plan.reason, plan.steps().count(), world.lent.runner),
        (reason, 0, None),
        "{}",
        plan.message
    );
    world.check(
        world.is_open(0)
            && world.record.as_ref().unwrap().cutover
                == quorate_policy::decide::upgrade::Cutover::Pending,
        "production was touched",
    );
    plan.message
}

fn script_runs(world: &mut World) {
    reaches(world, UpgradeStep::Rehearsing);
    for _ in 0..10 {
        world.lives();
        world.pass(None);
    }
    world.check(world.lent.job == Some(ScriptJobState::Running), "the script does not run");
}

#[test]
fn the_expected_time_follows_what_was_measured() {
    let mut desired = World::new().desired;
    desired.drain = Duration::from_secs(10);
    // Milliseconds of the fence, of the longest transaction and to the other region and back.
    let expected = |fence, transaction, round_trip| {
        let measured = Measured {
            script: 21_000,
            fence: Some(fence),
            transaction,
            round_trip,
            ..Measured::default()
        };
        (measured.expected(&desired), measured.predicted(&desired))
    };
    let (plain, worst) = expected(300, None, None);
    assert!((21..=24).contains(&plain) && worst > 40, "{plain}, {worst}");
    assert_eq!(expected(1_300, None, None), (plain + 3, worst));
    assert_eq!(expected(300, Some(4_000), None), (plain + 4, worst));
    assert_eq!(expected(300, Some(90_000), None), (plain + 10, worst));
    assert_eq!(expected(300, None, Some(2_000)), (plain + 6, worst + 7));
}

#[test]
fn the_prediction_is_the_sum_of_the_parts_and_thirty_percent() {
    let mut desired = World::new().desired;
    desired.drain = Duration::from_secs(10);
    let gigabytes = |number: i64| number * 1_000_000_000;
    // Milliseconds of the script, its log, the lag and the rate; then the seconds of synchronize
    // and script, and the prediction.
    for (script, log_bytes, lag_bytes, rate, wanted) in [
        (212_000, gigabytes(41), 0, Some(gigabytes(1)), (1, 212, 299)),
        (211_001, gigabytes(41), 0, None, (1, 212, 299)),
        (212_000, gigabytes(41), 0, Some(0), (1, 212, 299)),
        (212_000, gigabytes(41), 0, Some(100_000_000), (1, 410, 557)),
        (212_000, 0, gigabytes(1), Some(100_000_000), (11, 212, 312)),
        (0, 0, 0, None, (1, 0, 24)),
    ] {
        let measured =
            Measured { script, verify: 1_200, log_bytes, lag_bytes, rate, ..Measured::default() };
        let parts = measured.parts(&desired);
        assert_eq!((parts[1].1, parts[3].1, measured.predicted(&desired)), wanted, "{measured:?}");
    }
    let absurd = Measured {
        script: i64::MAX,
        log_bytes: i64::MAX,
        lag_bytes: i64::MAX,
        rate: Some(1),
        ..Measured::default()
    };
    assert!(
        absurd.predicted(&desired) > 86_400,
        "an instance that lies cannot make it wrap around"
    );
}

#[test]
fn every_result_has_its_verdict() {
    let mut world = asking_for(Only);
    rests_with(&mut world, Reason::Rehearsed);
    let passed = |script| RehearsalOutcome::Passed(Measured { script, ..Measured::default() });
    let (on, again) = (None, Some(Reason::Rehearsing));
    // The verdicts with `Only`, with `First`, and without the field.
    for (outcome, wanted) in [
        (passed(35_000), [Some(Reason::Rehearsed), on, on]),
        (passed(35_001), [Some(Reason::WindowTooLong); 3]),
        (
            RehearsalOutcome::Failed("error".into()),
            [Some(Reason::RehearsalFailed), Some(Reason::RehearsalFailed), on],
        ),
        (RehearsalOutcome::Abandoned, [again, again, on]),
    ] {
        for (mode, wanted) in [Some(Only), Some(First), None].into_iter().zip(wanted) {
            let mut record = world.record.clone().unwrap();
            record.inputs.desired.rehearsal = mode;
            record.rehearsal.as_mut().unwrap().phase = RehearsalPhase::Over(outcome.clone());
            let began = record.rehearsal.as_ref().unwrap().at;
            let reason = |at| match record.verdict(at) {
                RehearsalNeed::GoOn => on,
                RehearsalNeed::Rehearse => again,
                RehearsalNeed::Wait(reason, _) => Some(reason),
            };
            assert_eq!(reason(began + MAX_REHEARSAL_AGE_MS - 1), wanted, "{outcome:?} {mode:?}");
            let stays = wanted.filter(|reason| *reason == Reason::WindowTooLong);
            assert_eq!(
                reason(began + MAX_REHEARSAL_AGE_MS),
                mode.map_or(stays, |_| again),
                "a week later: {outcome:?} {mode:?}"
            );
        }
    }
}

#[test]
fn a_script_that_its_own_time_limit_would_end_holds_the_upgrade() {
    let mut world = asking_for(Only);
    world.desired.script_time = Duration::from_secs(10);
    rests_with(&mut world, Reason::Rehearsed);
    let measured =
        Measured { script: 1_000, log_bytes: 20 << 20, rate: Some(1 << 20), ..Measured::default() };
    world.record.as_mut().unwrap().rehearsal.as_mut().unwrap().phase =
        RehearsalPhase::Over(RehearsalOutcome::Passed(measured));
    let message = rests_with(&mut world, Reason::WindowTooLong);
    for part in
        ["20 s for the script (limit 10 s)", "its 20 MiB", "raise spec.script.timeoutSeconds"]
    {
        assert!(message.to_string().contains(part), "{message}");
    }
    world.desired.script_time *= 2;
    rests_with(&mut world, Reason::Rehearsed);
    assert_eq!(world.lent.runs, 1);
}

#[test]
fn only_waits_until_the_field_is_removed_and_keeps_the_limit() {
    let mut world = asking_for(Only);
    assert!(
        rests_with(&mut world, Reason::Rehearsed).to_string().contains("remove spec.rehearsal")
    );
    assert_eq!(world.traffic, None, "not even the traffic Service is made");
    (world.desired.rehearsal, world.desired.read_only) = (None, Duration::from_secs(15));
    let message = rests_with(&mut world, Reason::WindowTooLong);
    assert!(
        message.to_string().contains("(limit 15 s)")
            && message.to_string().contains("02-backfill.sql"),
        "{message}"
    );
    world.desired.verify[0].query = "SELECT 2 - 1".into();
    assert!(
        rests_with(&mut world, Reason::WindowTooLong)
            .to_string()
            .ends_with("set spec.rehearsal for a new one")
    );
    world.desired.read_only = Duration::from_secs(60);
    succeeds(&mut world);
    assert_eq!(world.lent.runs, 1, "another limit needs no other rehearsal");
}

#[test]
fn what_changes_while_the_upgrade_waits_for_its_start_is_rehearsed_again() {
    let changes: [fn(&mut World); 3] = [
        |world| world.script = ScriptFacts::Ready("another hash".into()),
        |world| world.desired.verify[0].query = "SELECT 2 - 1".into(),
        |world| world.at += MAX_REHEARSAL_AGE_MS,
    ];
    for change in changes {
        let mut world = asking_for(First);
        world.desired.manual = [Approval::Start].into();
        reaches(&mut world, UpgradeStep::ReadyForUpgrade);
        change(&mut world);
        world.approve(Approval::Start);
        reaches(&mut world, UpgradeStep::ReadOnly);
        assert_eq!(world.lent.runs, 2);
        succeeds(&mut world);
    }
}

#[test]
fn a_failed_rehearsal_waits_for_a_correction_and_needs_no_other_attempt() {
    let mut world = asking_for(First);
    script_runs(&mut world);
    world.lent.job = Some(ScriptJobState::Failed("002.sql:7: error 208".into()));
    assert!(
        rests_with(&mut world, Reason::RehearsalFailed)
            .to_string()
            .starts_with("002.sql:7: error 208; production was not")
    );
    (world.script, world.desired.verify[0].expect) =
        (ScriptFacts::Ready("another hash".into()), "2".into());
    until(&mut world, "it runs again", 60, |world| world.lent.runs == 2);
    assert!(
        rests_with(&mut world, Reason::RehearsalFailed)
            .to_string()
            .starts_with("spec.verify[0] returned \"1\", expected \"2\"")
    );
    world.desired.verify[0].expect = "1".into();
    succeeds(&mut world);
    assert_eq!((world.record.as_ref().unwrap().attempt, world.lent.runs), (1, 3));
}

#[test]
fn an_upgrade_that_is_given_up_during_its_rehearsal_ends_that_and_can_be_tried_again() {
    let mut world = asking_for(First);
    script_runs(&mut world);
    world.desired.abort = true;
    goes_back(&mut world, Reason::Aborted);
    assert_eq!((&world.lent.job, world.lent.runner), (&None, None));
    (world.desired.abort, world.script) = (false, ScriptFacts::Ready("another hash".into()));
    succeeds(&mut world);
}

#[test]
fn a_stage_without_a_secondary_is_told_before_anything_is_touched() {
    let mut observation = asking_for(First).observe();
    observation.stage.found.as_mut().unwrap().replicas.retain(|name, _| name.ordinal() == 0);
    let plan = decide(&observation);
    assert_eq!((plan.reason, plan.steps().count()), (Reason::PreflightFailed, 0));
    assert!(
        plan.message.to_string().starts_with("[NothingToLend] spec.rehearsal: orders-v2"),
        "{}",
        plan.message
    );
}

#[test]
fn a_query_that_never_answers_fails_the_rehearsal_which_another_timeout_repeats() {
    let mut world = asking_for(First);
    script_runs(&mut world);
    world.lent.job = Some(ScriptJobState::Complete { words: String::new(), seconds: 1 });
    world.answers = vec![QueryResult::Silent("no answer within 30 s".into())];
    for _ in 0..300 {
        world.lives();
        world.pass(None);
    }
    assert!(
        rests_with(&mut world, Reason::RehearsalFailed)
            .to_string()
            .starts_with("after 60 s: spec.verify[0] got no response")
    );
    world.desired.script_time *= 2;
    succeeds(&mut world);
}

#[test]
fn the_copy_that_is_being_made_again_is_not_dropped() {
    let mut world = asking_for(First);
    script_runs(&mut world);
    until(&mut world, "it is given back", 60, |world| {
        world.sides[STAGE].upgrade.as_ref().unwrap().lent.is_none()
    });
    let mut observation = world.observe();
    let arriving = LinkedDatabase { state: "RESTORING".into(), ..LinkedDatabase::default() };
    observation
        .stage
        .found
        .as_mut()
        .unwrap()
        .facts
        .get_mut(&replica(STAGE, 2))
        .unwrap()
        .databases
        .insert(database(), arriving);
    let plan = decide(&observation);
    assert!(
        plan.is_empty() && plan.message.to_string().starts_with("resynchronizing the stage"),
        "{plan:?}"
    );
}

/// Otherwise the spec would differ from the record in every pass, and no rehearsal would ever
/// count.
#[test]
fn a_template_with_an_empty_map_is_read_from_the_record_as_it_was_written() {
    let template = serde_json::json!({ "volumes": [{ "emptyDir": {} }] });
    let script = upgrade::Script::Job(template.as_object().unwrap().clone());
    let written = serde_json::to_value(&script).unwrap();
    assert!(!crate::world::has_empty_map(&written));
    for recorded in [written, serde_json::json!({ "Job": template })] {
        assert_eq!(serde_json::from_value::<upgrade::Script>(recorded).unwrap(), script);
    }
}
