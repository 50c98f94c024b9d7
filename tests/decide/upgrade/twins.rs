//! Upgrades over twins: what each of the two objects decides from what it hears. The stories run both against each other.

use super::{
    reaches, succeeds,
    world::{World, database},
};
use quorate::{
    decide::upgrade::{
        Cutover, Failure, Mark, Observation, Plan, Reason, Record, Step, UpgradeStep, decide,
        facts::{Facts, Inside, Marks},
        observation::{Slot, Twin},
        progress::{Following, Progress},
        tells,
    },
    model::{self, GroupName, Lsn, upgrade::Approval},
};

fn twin(slot: &mut Slot) -> &mut Twin {
    let name = format!("{}-twin", slot.group);
    slot.found.as_mut().unwrap().twin.get_or_insert(Twin { name, leads: true, problem: None, is_silent: false })
}

fn primary(slot: &mut Slot) -> &mut Facts {
    slot.found.as_mut().unwrap().facts.values_mut().find(|facts| facts.leads()).unwrap()
}

fn marks(slot: &mut Slot) -> &mut Marks {
    match &mut primary(slot).databases.get_mut(&database()).unwrap().inside {
        Some(Inside::Read(marks)) => marks,
        other => panic!("{other:?}"),
    }
}

fn commits(slot: &mut Slot) {
    primary(slot).databases.get_mut(&database()).unwrap().own.as_mut().unwrap().committed = Lsn::new("999999").ok();
}

fn written(plan: &Plan) -> Option<&Record> {
    plan.steps().find_map(|step| if let Step::Record(record) = step { Some(&**record) } else { None })
}

fn led_to(plan: &Plan) -> Option<&str> {
    plan.steps().find_map(|step| if let Step::Lead { endpoint, .. } = step { Some(endpoint.as_str()) } else { None })
}

/// Carries out the record of a plan, and decides again.
fn goes_on(seen: &mut Observation) -> Plan {
    seen.record = written(&decide(seen)).cloned().or(seen.record.take());
    decide(seen)
}

/// The object that does the work, in this step. The other region has everything.
fn leader(step: UpgradeStep) -> Observation {
    let mut world = World::new();
    world.desired.manual.extend((step == UpgradeStep::Switching).then_some(Approval::Switch));
    if step != UpgradeStep::Preflight {
        reaches(&mut world, step);
    }
    with_twins(world.observe())
}

fn with_twins(mut seen: Observation) -> Observation {
    twin(&mut seen.production);
    seen.heard = Some(Progress::Follows(Following {
        script: "hash".into(),
        stage: GroupName::new(twin(&mut seen.stage).name.clone()).unwrap(),
        problem: None,
        token: "u/1".into(),
        marks: [Mark::Barrier, Mark::Completion, Mark::Superseded].into(),
        urgent: true,
        switched: false,
    }));
    seen
}

fn heard(seen: &mut Observation) -> &mut Following {
    let Some(Progress::Follows(following)) = &mut seen.heard else { panic!("no follower is heard") };
    following
}

/// The object in the other cluster, which has heard of that step and has the same data.
fn follower(step: UpgradeStep) -> Observation {
    let mut seen = leader(step);
    seen.heard = tells(&seen, &decide(&seen));
    (seen.record, seen.desired.uid) = (None, "west".into());
    for slot in [&mut seen.production, &mut seen.stage] {
        (twin(slot).leads, slot.found.as_mut().unwrap().upgrade) = (false, None);
    }
    goes_on(&mut seen);
    seen
}

type Change = fn(&mut Observation);

#[test]
fn what_the_other_region_lacks_is_said_before_the_upgrade_begins_and_again_before_production_is_read_only() {
    let cases: [(Change, &str); 6] = [
        (|seen| seen.heard = None, "no RollingUpgrade shop-v2 follows in the cluster of orders-twin; apply it there"),
        (|seen| heard(seen).script = "other".into(), "the script is another one"),
        (|seen| heard(seen).stage = GroupName::new("third").unwrap(), "names third; name orders-v2-twin"),
        (|seen| heard(seen).problem = Some("no pods".into()), "in the other region: no pods"),
        (|seen| twin(&mut seen.production).problem = Some("it lags".into()), "it lags"),
        (|seen| twin(&mut seen.stage).problem = Some("it is silent".into()), "it is silent"),
    ];
    for step in [UpgradeStep::Preflight, UpgradeStep::ReadyForUpgrade] {
        assert!(written(&decide(&leader(step))).is_some_and(|record| record.step > step), "{step:?}");
        for (change, sentence) in cases {
            let mut seen = leader(step);
            change(&mut seen);
            let plan = decide(&seen);
            assert!(plan.waves.is_empty() && plan.message.contains(sentence), "{step:?}: {}", plan.message);
        }
    }
    let mut seen = leader(UpgradeStep::Preflight);
    twin(&mut seen.stage).leads = false;
    assert!(decide(&seen).message.contains("[TwinNotReady] orders-v2 does not lead its twin"));
    seen.stage.found.as_mut().unwrap().twin = None;
    assert!(decide(&seen).message.contains("[TwinMissing] orders has a twin, and orders-v2 has none"));
}

#[test]
fn users_are_switched_only_when_the_twin_knows_that_production_is_superseded_and_nothing_else_was_committed() {
    let mut world = World::new();
    reaches(&mut world, UpgradeStep::Switching);
    // The fence is made lasting.
    world.pass(None);
    world.lives();
    let mut seen = with_twins(world.observe());
    assert_eq!(decide(&seen).steps().map(Step::word).collect::<Vec<_>>(), ["WriteMark"]);
    let mut late = seen.clone();
    commits(&mut late.production);
    assert_eq!(decide(&late).reason, Reason::LateCommit, "a commit before the mark");
    marks(&mut seen.production).superseded = Some("shop-v2 u/1".into());
    assert_eq!(written(&decide(&seen)), None, "the last commit is still that before the mark");
    commits(&mut seen.production);
    assert_eq!(led_to(&goes_on(&mut seen)), Some("shop-v2"));
    let cases: [Change; 3] = [
        |seen| assert!(heard(seen).marks.remove(&Mark::Superseded)),
        |seen| heard(seen).token = "u/0".into(),
        |seen| seen.heard = None,
    ];
    for change in cases {
        let mut seen = seen.clone();
        change(&mut seen);
        assert!(decide(&seen).waves.is_empty(), "{:?}", seen.heard);
    }
    let Cutover::Terminated(_, barrier) = &mut seen.record.as_mut().unwrap().cutover else { panic!("not terminated") };
    barrier.last_commits.insert(database(), Lsn::new("999998").unwrap());
    assert_eq!(decide(&seen).reason, Reason::LateCommit, "a commit after the mark");
}

#[test]
fn the_follower_names_the_group_to_force_and_leads_users_to_the_new_version_only_if_that_has_every_write() {
    let superseded: Change = |seen| {
        marks(&mut seen.production).superseded = Some("shop-v2 u/1".into());
        commits(&mut seen.production);
    };
    let cases: [(UpgradeStep, Change, &str, bool); 6] = [
        (UpgradeStep::ReadyForUpgrade, |_| {}, "force orders --lead; its status.twin.evidence", false),
        (UpgradeStep::RunningScript, |_| {}, "force orders --lead; nothing is lost, unless", false),
        (UpgradeStep::Switching, |_| {}, "To go on with the new version, force orders-v2 instead", true),
        (UpgradeStep::Switching, |seen| commits(&mut seen.production), "force orders --lead; its status", false),
        (
            UpgradeStep::Switching,
            |seen| marks(&mut seen.stage).completion = Some("u/0/done".into()),
            "force orders --lead; nothing",
            false,
        ),
        (UpgradeStep::Switching, superseded, "force orders-v2 --lead; orders has the old version's data only", true),
    ];
    for (step, change, advice, is_whole) in cases {
        let mut seen = follower(step);
        change(&mut seen);
        seen.heard = None;
        (twin(&mut seen.production).is_silent, twin(&mut seen.stage).is_silent) = (true, true);
        let plan = decide(&seen);
        assert!(plan.reason == Reason::LeaderSilent && plan.message.contains(advice), "{step:?}: {}", plan.message);
        assert_eq!(led_to(&plan), None);
        twin(&mut seen.stage).leads = true;
        let plan = decide(&seen);
        let expected = if is_whole { (Some("shop-v2"), Reason::Retired) } else { (None, Reason::StageLost) };
        assert_eq!((led_to(&plan), plan.reason), expected, "{advice}");
    }
}

#[test]
fn a_follower_that_has_switched_goes_back_only_when_production_takes_writes_again() {
    let mut seen = follower(UpgradeStep::Soaking);
    assert!(seen.record.as_ref().unwrap().cutover.has_switched());
    marks(&mut seen.production).superseded = Some("shop-v2 u/1".into());
    seen.heard = Some(Progress::Leads(Default::default(), Reason::PreflightFailed));
    assert_eq!(
        (led_to(&decide(&seen)), written(&decide(&seen))),
        (None, None),
        "the leader's object was applied again"
    );
    marks(&mut seen.production).superseded = Some(String::new());
    assert_eq!(led_to(&decide(&seen)), Some("shop-v1"));
}

#[test]
fn a_mark_counts_only_for_its_own_attempt_and_not_after_that_was_given_up() {
    let cases: [Change; 2] = [
        |seen| marks(&mut seen.production).superseded = Some("another v/1".into()),
        |seen| {
            let failure = Failure { step: UpgradeStep::Switching, reason: Reason::Aborted, message: String::new() };
            seen.record.as_mut().unwrap().failure = Some(failure);
        },
    ];
    for change in cases {
        let mut seen = follower(UpgradeStep::Switching);
        marks(&mut seen.production).superseded = Some("shop-v2 u/1".into());
        commits(&mut seen.production);
        (seen.heard, twin(&mut seen.production).is_silent) = (None, true);
        assert_eq!(claimed(&seen), [(model::Slot::Production, true), (model::Slot::Stage, true)]);
        change(&mut seen);
        assert_eq!(claimed(&seen), [(model::Slot::Stage, false)]);
        assert!(decide(&seen).message.contains("force orders by a Failover with resumeDatabases"));
        twin(&mut seen.stage).leads = true;
        assert_eq!(led_to(&decide(&seen)), None);
    }
}

/// The groups that a plan claims, and whether it tells them that users were switched.
fn claimed(seen: &Observation) -> Vec<(model::Slot, bool)> {
    let claim = |step: &Step| if let Step::Claim(slot, Some(it)) = step { Some((*slot, it.switched)) } else { None };
    decide(seen).steps().filter_map(claim).collect()
}

#[test]
fn a_stage_that_was_made_anew_is_left_alone_until_it_has_met_its_twin() {
    let mut seen = follower(UpgradeStep::Seeding);
    assert_eq!(claimed(&seen), [(model::Slot::Stage, false)]);
    twin(&mut seen.stage).name.clear();
    assert_eq!(claimed(&seen), []);
}

#[test]
fn a_follower_that_is_applied_again_leaves_the_front_service_of_a_later_upgrade_alone() {
    let mut seen = follower(UpgradeStep::Succeeded);
    seen.record = None;
    seen.front.as_mut().unwrap().selector = seen.production.endpoint.selector.clone().unwrap();
    assert_eq!(led_to(&decide(&seen)), Some("shop-v2"));
    seen.front.as_mut().unwrap().selector.insert("app".into(), "v3".into());
    assert_eq!(led_to(&decide(&seen)), None);
}

#[test]
fn a_follower_whose_upgrade_has_not_begun_touches_nothing() {
    let mut seen = follower(UpgradeStep::Preflight);
    assert!(decide(&seen).waves.is_empty());
    twin(&mut seen.production).leads = true;
    assert!(decide(&seen).message.contains("[TwinNotReady]"), "after a hand-over it does the work itself");
}

#[test]
fn groups_that_somebody_has_linked_go_on_trusting_each_other() {
    let mut world = World::new();
    reaches(&mut world, UpgradeStep::ReadyForUpgrade);
    let linked = world.observe().production.found.unwrap();
    let link = linked.facts.values().find_map(|facts| facts.links.values().next().cloned()).unwrap();
    succeeds(&mut world);
    let mut seen = world.observe();
    let forgets = |seen: &Observation| decide(seen).steps().any(|step| step.word() == "ForgetPartner");
    assert!(forgets(&seen));
    primary(&mut seen.production).links.insert(GroupName::new("by-hand").unwrap(), link);
    assert!(!forgets(&seen));
}
