//! The policy of a staged upgrade, pass by pass, with two small groups.

mod discard;
mod histories;
mod instances;
mod lent;
mod looks;
mod rehearsal;
mod superseded;
mod twins;
mod world;

use quorate_policy::{
    decide::{
        distributed::ClientSession,
        observation::upgrade::UpgradeStep,
        upgrade::{
            Reason, decide,
            observation::{QueryResult, ScriptFacts, ScriptJobState},
        },
    },
    model::{
        ActiveUpgrade, FenceState, LoginName, Slot,
        managed::LoginFacts,
        upgrade::{Approval, RehearsalMode},
    },
};
use strum::VariantArray as _;
use world::{TICK, World};

/// Runs passes until a condition holds. Returns how many milliseconds that took.
fn until(world: &mut World, what: &str, seconds: i64, holds: impl Fn(&World) -> bool) -> i64 {
    let from = world.at;
    while !holds(world) {
        if world.at - from > seconds * 1_000 {
            world.fail(&format!("not within {seconds} s: {what}"));
        }
        goes_on(world);
    }
    world.at - from
}

/// Runs one pass without a fault, together with everything else that happens in the meantime.
fn goes_on(world: &mut World) {
    world.lives();
    world.pass(None);
    scripts_end(world);
    world.keeps_the_rules();
}

fn scripts_end(world: &mut World) {
    if world.step() == UpgradeStep::RunningScript
        && world.job == ScriptJobState::Running
        && world.waiting.is_none()
        && world.at % 3 == 0
    {
        world.job = ScriptJobState::Complete { words: String::new(), seconds: 1 };
    }
    if world.lent.job == Some(ScriptJobState::Running) && world.at % 3 == 0 {
        world.lent.job =
            Some(ScriptJobState::Complete { words: "02-backfill.sql".into(), seconds: 1 });
    }
    world.answers = vec![QueryResult::Value("1".into())];
}

fn reaches(world: &mut World, step: UpgradeStep) {
    until(world, &format!("{step:?}"), 120, |world| world.step() == step);
}

fn succeeds(world: &mut World) {
    reaches(world, UpgradeStep::Succeeded);
    world.check(world.online() == "shop-v2", "users are not on the new version");
    world.check(!world.told[1].is_empty(), "nobody could write on the new version");
}

/// Checks that the upgrade went back: users are where they were and can write there, and nothing of
/// the upgrade is left.
fn goes_back(world: &mut World, reason: Reason) {
    let took =
        until(world, "production is open", 20, |world| world.fence().is_none() && world.is_open(0));
    world.check(took <= 5_000, &format!("open after {took} ms"));
    reaches(world, UpgradeStep::RolledBack);
    let failure = world.record.as_ref().and_then(|record| record.failure.clone());
    world.check(
        failure.is_some_and(|failure| failure.reason == reason),
        &format!("not for {reason}"),
    );
    world.check(world.online() == "shop-v1", "users left production");
    world.check(!world.has_link(0), "production still has the link");
    let told = world.told[0].len();
    (0..20).for_each(|_| goes_on(world));
    world.check(world.told[0].len() > told, "nobody can write on production");
}

/// The script ends with an error, and users stay where they are.
fn fails_in_its_script(world: &mut World) {
    reaches(world, UpgradeStep::RunningScript);
    goes_on(world);
    world.job = ScriptJobState::Failed("002.sql:7: error 208".into());
    goes_back(world, Reason::ScriptFailed);
}

#[test]
fn an_upgrade_goes_through_every_step_and_loses_nothing() {
    let mut world = World::new();
    world.desired.rehearsal = Some(RehearsalMode::First);
    succeeds(&mut world);
    let record = world.record.clone().unwrap();
    let steps: Vec<_> = record.took.iter().map(|(step, _)| *step).collect();
    let wanted: Vec<_> = UpgradeStep::VARIANTS
        .iter()
        .copied()
        .skip(1)
        .filter(|step| *step < UpgradeStep::Succeeded)
        .collect();
    assert_eq!(steps, wanted, "every step once, in order");
    assert!(record.read_only_seconds(world.at).unwrap() < 60);
    assert_eq!(world.fence(), Some(FenceState::Kept));
    assert!(!world.has_link(0) && !world.has_link(1));
    (0..20).for_each(|_| goes_on(&mut world));
    assert!(
        world.sides[..2].iter().flat_map(|side| &side.nodes).all(|node| node.trusts.is_empty())
    );
}

#[test]
fn a_login_with_another_sid_on_the_stage_is_told_before_anything_is_touched() {
    let mut observation = World::new().observe();
    for (slot, sid) in [(&mut observation.production, "0A"), (&mut observation.stage, "0B")] {
        for facts in slot.found.as_mut().unwrap().facts.values_mut() {
            let login = LoginFacts { sid: sid.into(), ..LoginFacts::default() };
            facts.logins.insert(LoginName::new("shop").unwrap(), login);
        }
    }
    let plan = decide(&observation);
    assert_eq!(plan.reason, Reason::PreflightFailed);
    assert!(
        plan.message
            .to_string()
            .contains("login shop on orders-v2-0 differs from production in SID"),
        "{}",
        plan.message
    );
    assert!(plan.is_empty(), "{plan:?}");
}

#[test]
fn it_waits_for_people_where_they_want_to_be_asked() {
    let mut world = World::new();
    world.desired.manual = [Approval::Start, Approval::Switch, Approval::Retire].into();
    for (step, approval) in [
        (UpgradeStep::ReadyForUpgrade, Approval::Start),
        (UpgradeStep::Switching, Approval::Switch),
        (UpgradeStep::Soaking, Approval::Retire),
    ] {
        reaches(&mut world, step);
        (0..40).for_each(|_| goes_on(&mut world));
        assert_eq!(world.step(), step, "nobody approved yet");
        world.approve(approval);
        // An approval stays in force, even if the manifest does not contain it later.
        goes_on(&mut world);
        world.desired.approved.clear();
    }
    succeeds(&mut world);
}

#[test]
fn a_step_that_became_manual_after_the_attempt_began_waits() {
    let mut world = World::new();
    reaches(&mut world, UpgradeStep::Seeding);
    world.desired.manual = [Approval::Start].into();
    (0..100).for_each(|_| goes_on(&mut world));
    assert_eq!(world.step(), UpgradeStep::ReadyForUpgrade);
    world.approve(Approval::Start);
    succeeds(&mut world);
}

#[test]
fn a_transaction_that_is_open_for_long_is_waited_for_before_production_is_read_only() {
    let mut world = World::new();
    let seconds = |age| ClientSession {
        login: "batch".into(),
        transactions: 1,
        oldest_transaction: Some(std::time::Duration::from_secs(age)),
        ..ClientSession::default()
    };
    let stays = |world: &mut World, age| {
        world.sessions.insert(1, seconds(age));
        world.pass(None)
    };
    reaches(&mut world, UpgradeStep::ReadyForUpgrade);
    let plan = stays(&mut world, 31);
    assert_eq!((world.step(), plan.reason), (UpgradeStep::ReadyForUpgrade, Reason::NotReady));
    let told = "session 1 of login batch on orders-0 has had a transaction open for more than 30 s";
    assert!(plan.message.to_string().contains(told), "{}", plan.message);
    assert_eq!(stays(&mut world, 30).reason, Reason::Starting);
    succeeds(&mut world);
}

#[test]
fn the_queues_of_each_secondary_of_both_groups_are_waited_for() {
    let mut world = World::new();
    reaches(&mut world, UpgradeStep::ReadyForUpgrade);
    for (side, is_sent) in [(0, false), (0, true), (1, false), (1, true)] {
        let mut observation = world.observe();
        let slot = if side == 0 { &mut observation.production } else { &mut observation.stage };
        let secondary = world::replica(side, 1);
        let primary = slot.found.as_mut().unwrap().facts.get_mut(&world::replica(side, 0));
        let member = primary.unwrap().group.as_mut().unwrap().members.get_mut(&secondary);
        let copy = member.unwrap().databases.get_mut(&world::database()).unwrap();
        *if is_sent { &mut copy.redo_queue } else { &mut copy.send_queue } = 50 << 20;
        let plan = decide(&observation);
        assert_eq!(plan.reason, Reason::NotReady, "{}", plan.message);
        assert!(plan.message.to_string().contains(&format!("on {secondary} ")), "{}", plan.message);
    }
}

#[test]
fn a_person_may_give_up_until_users_are_led_away() {
    for step in UpgradeStep::VARIANTS
        .iter()
        .copied()
        .filter(|step| (UpgradeStep::PreparingStage..=UpgradeStep::Switching).contains(step))
    {
        let mut world = World::new();
        world.desired.rehearsal = (step == UpgradeStep::Rehearsing).then_some(RehearsalMode::First);
        if step == UpgradeStep::Switching {
            world.desired.manual = [Approval::Switch].into();
        }
        reaches(&mut world, step);
        world.desired.abort = true;
        goes_on(&mut world);
        world.desired.abort = false;
        goes_back(&mut world, Reason::Aborted);
    }
    let mut world = World::new();
    world.desired.manual = [Approval::Retire].into();
    reaches(&mut world, UpgradeStep::Soaking);
    world.desired.abort = true;
    (0..40).for_each(|_| goes_on(&mut world));
    assert_eq!((world.step(), world.online()), (UpgradeStep::Soaking, "shop-v2"), "too late");
}

#[test]
fn a_production_that_is_deleted_after_the_switch_ends_the_upgrade_well() {
    let mut world = World::new();
    world.desired.manual = [Approval::Retire].into();
    reaches(&mut world, UpgradeStep::Soaking);
    let mut observation = world.observe();
    observation.production.found = None;
    let plan = decide(&observation);
    assert_eq!(
        (plan.upgrade_step(None), plan.reason),
        (UpgradeStep::Retiring, Reason::Switched),
        "{}",
        plan.message
    );
}

#[test]
fn a_production_with_an_invalid_spec_is_not_taken_for_deleted() {
    let mut world = World::new();
    world.desired.manual = [Approval::Retire].into();
    reaches(&mut world, UpgradeStep::Soaking);
    let mut observation = world.observe();
    observation.production.found = None;
    observation.production.is_invalid = true;
    let plan = decide(&observation);
    assert_eq!((plan.reason, plan.steps().count()), (Reason::Switched, 0), "{plan:?}");
    let told = "users are on shop-v2; AvailabilityGroup orders has an invalid spec; correct it";
    assert!(plan.message.to_string().starts_with(told), "{}", plan.message);
}

#[test]
fn after_a_rollback_the_stage_is_not_taken_for_a_production_that_was_deleted() {
    let mut world = World::new();
    until(&mut world, "the stage has the link", 120, |world| world.has_link(1));
    let linked = world.observe().stage.found;
    fails_in_its_script(&mut world);
    let mut observation = world.observe();
    (observation.production.found, observation.stage.found) = (None, linked);
    let plan = decide(&observation);
    assert_eq!((plan.reason, plan.steps().count()), (Reason::RolledBack, 0), "{plan:?}");
}

#[test]
fn a_corrected_script_is_another_attempt_on_a_stage_that_was_emptied() {
    let mut world = World::new();
    fails_in_its_script(&mut world);
    (0..200).for_each(|_| goes_on(&mut world));
    assert_eq!(world.step(), UpgradeStep::RolledBack, "nothing was corrected");
    world.desired.approved = [Approval::Switch].into();
    world.desired.manual = [Approval::Switch].into();
    world.script = ScriptFacts::Ready("another hash".into());
    reaches(&mut world, UpgradeStep::Switching);
    (0..40).for_each(|_| goes_on(&mut world));
    assert_eq!(
        (world.record.as_ref().unwrap().attempt, world.step()),
        (2, UpgradeStep::Switching),
        "approved for the first"
    );
    world.desired.approved.clear();
    goes_on(&mut world);
    world.desired.approved = [Approval::Switch].into();
    succeeds(&mut world);
}

#[test]
fn each_failure_gives_production_its_writers_back() {
    let mut world = World::new();
    fails_in_its_script(&mut world);

    let mut world = World::new();
    reaches(&mut world, UpgradeStep::Verifying);
    world.answers = vec![QueryResult::Value("0".into())];
    world.lives();
    world.pass(None);
    goes_back(&mut world, Reason::VerificationFailed);

    let mut world = World::new();
    world.stage_ready = 0;
    reaches(&mut world, UpgradeStep::Verifying);
    until(&mut world, "too long", 90, |world| world.step() == UpgradeStep::RollingBack);
    goes_back(&mut world, Reason::ReadOnlyTooLong);
}

#[test]
fn the_reported_observation_contains_only_the_beginning_of_an_unexpected_answer() {
    let mut world = World::new();
    reaches(&mut world, UpgradeStep::Verifying);
    let long = "ü".repeat(1_025);
    world.answers = vec![QueryResult::Value(long.clone())];
    let mut observation = world.observe();
    let reported = observation.reportable();
    assert_eq!(reported.answers, [QueryResult::Value(format!("{}…", "ü".repeat(100)))]);
    assert_eq!(decide(&reported), decide(&observation));
    observation.desired.verify[0].expect = long;
    assert_eq!(
        observation.reportable(),
        observation,
        "spec.verify contains the whole answer already"
    );
}

/// The script ends with an error, and the upgrade waits as it is.
fn pauses_in_its_script(approved: &[Approval]) -> World {
    let mut world = World::new();
    world.desired.pauses = true;
    world.desired.approved = approved.iter().copied().collect();
    reaches(&mut world, UpgradeStep::RunningScript);
    goes_on(&mut world);
    world.job = ScriptJobState::Failed("002.sql:7: error 208".into());
    (0..40).for_each(|_| goes_on(&mut world));
    let plan = world.pass(None);
    assert_eq!(
        (world.step(), plan.reason, plan.steps().count()),
        (UpgradeStep::RunningScript, Reason::ScriptFailed, 0)
    );
    for part in [
        "002.sql:7: error 208",
        "read-only until 1970-01-12T13:",
        "add Script to spec.approved",
        "or set spec.abort",
    ] {
        assert!(plan.message.to_string().contains(part), "{}", plan.message);
    }
    world
}

#[test]
fn a_script_that_failed_waits_for_a_person_where_they_want_that() {
    let mut world = pauses_in_its_script(&[]);
    world.approve(Approval::Script);
    succeeds(&mut world);
    assert_eq!(world.record.as_ref().unwrap().failure, None, "it is a success like any other");

    let mut world = pauses_in_its_script(&[]);
    world.desired.abort = true;
    goes_back(&mut world, Reason::Aborted);

    let mut world = pauses_in_its_script(&[]);
    until(&mut world, "nobody comes", 90, |world| world.step() == UpgradeStep::RollingBack);
    goes_back(&mut world, Reason::ReadOnlyTooLong);
}

#[test]
fn nobody_can_say_that_a_script_was_mended_before_it_failed() {
    let mut world = pauses_in_its_script(&[Approval::Script]);
    world.desired.approved.clear();
    goes_on(&mut world);
    world.approve(Approval::Script);
    succeeds(&mut world);
}

#[test]
fn what_is_missing_before_it_begins_is_said_and_nothing_is_touched() {
    let mut world = World::new();
    world.script = ScriptFacts::Wrong("shop-v2-sql/001.sql:3: an open comment; close it".into());
    let plan = world.pass(None);
    assert_eq!(
        (world.step(), plan.reason, plan.steps().count()),
        (UpgradeStep::Preflight, Reason::PreflightFailed, 0)
    );
    assert!(
        plan.message.to_string().contains("spec.script: shop-v2-sql/001.sql:3"),
        "{}",
        plan.message
    );
    world.script = ScriptFacts::Ready("hash".into());
    let mut observation = world.observe();
    observation.stage.found = None;
    observation.production.endpoint.as_mut().unwrap().selector = None;
    let plan = quorate_policy::decide::upgrade::decide(&observation);
    assert_eq!(
        plan.reason,
        Reason::AwaitingGroups,
        "tools that apply everything at once go on waiting"
    );
    for part in [
        "AvailabilityGroup orders-v2 does not exist in namespace shop",
        "Service shop-v1 does not exist",
        "apply it",
    ] {
        assert!(plan.message.to_string().contains(part), "{}", plan.message);
    }
    let mut observation = world.observe();
    observation.desired.verify[0].database =
        quorate_policy::model::DatabaseName::new("order").unwrap();
    let plan = quorate_policy::decide::upgrade::decide(&observation);
    assert_eq!((plan.reason, plan.steps().count()), (Reason::PreflightFailed, 0));
    assert!(
        plan.message.to_string().contains(
            "spec.verify[0].database: order is not a database of orders; use one of orders"
        ),
        "{}",
        plan.message
    );
    let mut observation = world.observe();
    observation.production.found.as_mut().unwrap().upgrade = Some(another("other"));
    let plan = quorate_policy::decide::upgrade::decide(&observation);
    assert_eq!((plan.reason, plan.steps().count()), (Reason::GroupBusy, 0));
}

#[test]
fn an_operator_that_dies_after_the_checks_asks_nobody_who_is_gone() {
    for step in 0..4 {
        let mut world = World::new();
        reaches(&mut world, UpgradeStep::Verifying);
        world.answers = vec![QueryResult::Value("1".into())];
        world.lives();
        world.pass(Some(step));
        succeeds(&mut world);
        world.check(!world.runner, "the script's login is left on the new version");
    }
}

/// The entry of another upgrade in the status of its production.
fn another(name: &str) -> ActiveUpgrade {
    let (namespace, uid) = ("shop".into(), "another".into());
    ActiveUpgrade {
        restores: false,
        stage_fence: None,
        name: name.into(),
        namespace,
        uid,
        slot: Slot::Production,
        fence: None,
        switched: false,
        lent: None,
        emptying: false,
    }
}
