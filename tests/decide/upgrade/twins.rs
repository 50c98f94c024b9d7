//! Upgrades over twins: what each of the two objects decides from what it hears. The stories run
//! both against each other.

use super::{
    looks::read_logs,
    reaches, succeeds,
    world::{World, database},
};
use quorate_policy::{
    decide::{
        distributed::{Inside, LinkProbe, Mark, Marks, Writes},
        observation::upgrade::{Failure, Following, Progress, UpgradeStep},
        upgrade::{
            Action, Cutover, Plan, Reason, Record, UpgradeObservation, decide,
            observation::{SlotFacts, TwinSummary},
            progress_to_send,
        },
    },
    model::{self, GroupName, Lsn, upgrade::Approval},
};

fn twin(slot: &mut SlotFacts) -> &mut TwinSummary {
    let name = format!("{}-twin", slot.group);
    slot.found.as_mut().unwrap().twin.get_or_insert(TwinSummary {
        name,
        leads: true,
        problem: None,
        is_silent: false,
    })
}

fn primary(slot: &mut SlotFacts) -> &mut LinkProbe {
    slot.found.as_mut().unwrap().facts.values_mut().find(|facts| facts.leads()).unwrap()
}

fn marks(slot: &mut SlotFacts) -> &mut Marks {
    match &mut primary(slot).databases.get_mut(&database()).unwrap().inside {
        Some(Inside::Read(marks)) => marks,
        other => panic!("{other:?}"),
    }
}

fn commits(slot: &mut SlotFacts) {
    primary(slot).databases.get_mut(&database()).unwrap().own.as_mut().unwrap().committed =
        Lsn::new("999999").ok();
}

fn client(lsn: Lsn) -> Writes {
    Writes::Last { lsn, name: "INSERT".into() }
}

fn written(plan: &Plan) -> Option<&Record> {
    plan.steps()
        .find_map(|step| if let Action::Record(record) = step { Some(&**record) } else { None })
}

fn led_to(plan: &Plan) -> Option<&str> {
    plan.steps().find_map(|step| {
        if let Action::Lead { endpoint, .. } = step { Some(endpoint.as_str()) } else { None }
    })
}

/// Carries out the record of a plan, and decides again.
fn goes_on(observation: &mut UpgradeObservation) -> Plan {
    observation.record = written(&decide(observation)).cloned().or(observation.record.take());
    decide(observation)
}

/// The object that does the work, in this step. The other region has everything.
fn leader(step: UpgradeStep) -> UpgradeObservation {
    let mut world = World::new();
    world.desired.manual.extend((step == UpgradeStep::Switching).then_some(Approval::Switch));
    if step != UpgradeStep::Preflight {
        reaches(&mut world, step);
    }
    // The script's pod starts, and the stage closes.
    while step == UpgradeStep::ReadyForUpgrade && written(&decide(&world.observe())).is_none() {
        world.pass(None);
        world.lives();
    }
    with_twins(world.observe())
}

fn with_twins(mut observation: UpgradeObservation) -> UpgradeObservation {
    twin(&mut observation.production);
    observation.heard = Some(Progress::Follows(Following {
        script: "hash".into(),
        stage: GroupName::new(twin(&mut observation.stage).name.clone()).unwrap(),
        problem: None,
        token: "u/1".into(),
        marks: [Mark::Barrier, Mark::Completion, Mark::Superseded].into(),
        urgent: true,
        switched: false,
        ping: None,
    }));
    observation
}

fn heard(observation: &mut UpgradeObservation) -> &mut Following {
    let Some(Progress::Follows(following)) = &mut observation.heard else {
        panic!("no follower is heard")
    };
    following
}

/// The object in the other cluster, which has heard of that step and has the same data.
fn follower(step: UpgradeStep) -> UpgradeObservation {
    let mut observation = leader(step);
    observation.heard = progress_to_send(&observation, &decide(&observation));
    (observation.record, observation.desired.uid) = (None, "west".into());
    for slot in [&mut observation.production, &mut observation.stage] {
        (twin(slot).leads, slot.found.as_mut().unwrap().upgrade) = (false, None);
    }
    goes_on(&mut observation);
    observation
}

type Change = fn(&mut UpgradeObservation);

#[test]
fn what_the_other_region_lacks_is_said_before_the_upgrade_begins_and_again_before_production_is_read_only()
 {
    let cases: [(Change, &str); 6] = [
        (
            |observation| observation.heard = None,
            "no status from RollingUpgrade shop-v2 in the cluster of orders-twin; apply it there",
        ),
        (|observation| heard(observation).script = "other".into(), "the script differs"),
        (
            |observation| heard(observation).stage = GroupName::new("third").unwrap(),
            "names third; set it to orders-v2-twin",
        ),
        (
            |observation| heard(observation).problem = Some("no pods".into()),
            "in the other region: no pods",
        ),
        (
            |observation| twin(&mut observation.production).problem = Some("it lags".into()),
            "it lags",
        ),
        (
            |observation| twin(&mut observation.stage).problem = Some("it is silent".into()),
            "it is silent",
        ),
    ];
    for step in [UpgradeStep::Preflight, UpgradeStep::ReadyForUpgrade] {
        assert!(
            written(&decide(&leader(step))).is_some_and(|record| record.step > step),
            "{step:?}"
        );
        for (change, sentence) in cases {
            let mut observation = leader(step);
            change(&mut observation);
            let plan = decide(&observation);
            assert!(
                plan.is_empty() && plan.message.to_string().contains(sentence),
                "{step:?}: {}",
                plan.message
            );
        }
    }
    let mut observation = leader(UpgradeStep::Preflight);
    twin(&mut observation.stage).leads = false;
    assert!(
        decide(&observation)
            .message
            .to_string()
            .contains("[TwinNotReady] orders-v2 does not lead its twin")
    );
    observation.stage.found.as_mut().unwrap().twin = None;
    assert!(
        decide(&observation)
            .message
            .to_string()
            .contains("[TwinMissing] orders has a twin, and orders-v2 has none")
    );
}

#[test]
fn users_are_switched_only_when_the_twin_knows_that_production_is_superseded_and_nothing_else_was_committed()
 {
    let mut world = World::new();
    reaches(&mut world, UpgradeStep::Switching);
    // The fence is made lasting.
    world.pass(None);
    world.lives();
    let mut observation = with_twins(world.observe());
    assert_eq!(decide(&observation).steps().map(Action::name).collect::<Vec<_>>(), ["WriteMark"]);
    let mut late = observation.clone();
    commits(&mut late.production);
    assert!(decide(&late).is_empty(), "the log was not read");
    read_logs(&mut late, |_| Writes::None);
    assert_eq!(
        decide(&late).steps().map(Action::name).collect::<Vec<_>>(),
        ["WriteMark"],
        "a commit of the engine"
    );
    read_logs(&mut late, |_| Writes::Gone);
    assert_eq!(decide(&late).reason, Reason::LateCommit, "the log is truncated");
    read_logs(&mut late, client);
    assert_eq!(decide(&late).reason, Reason::LateCommit, "a commit before the mark");
    marks(&mut observation.production).superseded = Some("shop-v2 u/1".into());
    assert_eq!(
        written(&decide(&observation)),
        None,
        "the last commit is still that before the mark"
    );
    commits(&mut observation.production);
    read_logs(&mut observation, client);
    assert!(written(&goes_on(&mut observation)).unwrap().cutover.has_switched());
    let cases: [Change; 3] = [
        |observation| assert!(heard(observation).marks.remove(&Mark::Superseded)),
        |observation| heard(observation).token = "u/0".into(),
        |observation| observation.heard = None,
    ];
    for change in cases {
        let mut observation = observation.clone();
        change(&mut observation);
        assert!(decide(&observation).is_empty(), "{:?}", observation.heard);
    }
    let Cutover::Terminated(_, barrier) = &mut observation.record.as_mut().unwrap().cutover else {
        panic!("not terminated")
    };
    barrier.last_commits.insert(database(), Lsn::new("999998").unwrap());
    read_logs(&mut observation, client);
    assert_eq!(decide(&observation).reason, Reason::LateCommit, "a commit after the mark");
}

#[test]
fn the_follower_names_the_group_to_force_and_leads_users_to_the_new_version_only_if_that_has_every_write()
 {
    let superseded: Change = |observation| {
        marks(&mut observation.production).superseded = Some("shop-v2 u/1".into());
        commits(&mut observation.production);
    };
    let by_itself: Change = |observation| {
        commits(&mut observation.production);
        read_logs(observation, |_| Writes::None);
    };
    let cases: [(UpgradeStep, Change, &str, bool); 7] = [
        (
            UpgradeStep::Switching,
            by_itself,
            "To use the new version, force orders-v2 instead",
            true,
        ),
        (
            UpgradeStep::ReadyForUpgrade,
            |_| {},
            "force orders --lead; its status.twin.evidence",
            false,
        ),
        (UpgradeStep::RunningScript, |_| {}, "force orders --lead; nothing is lost, unless", false),
        (UpgradeStep::Switching, |_| {}, "To use the new version, force orders-v2 instead", true),
        (
            UpgradeStep::Switching,
            |observation| commits(&mut observation.production),
            "force orders --lead; its status",
            false,
        ),
        (
            UpgradeStep::Switching,
            |observation| marks(&mut observation.stage).completion = Some("u/0/done".into()),
            "force orders --lead; nothing",
            false,
        ),
        (
            UpgradeStep::Switching,
            superseded,
            "force orders-v2 --lead; orders has the old version's data only",
            true,
        ),
    ];
    for (step, change, advice, is_whole) in cases {
        let mut observation = follower(step);
        change(&mut observation);
        observation.heard = None;
        (twin(&mut observation.production).is_silent, twin(&mut observation.stage).is_silent) =
            (true, true);
        let plan = decide(&observation);
        assert!(
            plan.reason == Reason::LeaderSilent && plan.message.to_string().contains(advice),
            "{step:?}: {}",
            plan.message
        );
        assert_eq!(led_to(&plan), None);
        twin(&mut observation.stage).leads = true;
        let plan = decide(&observation);
        let expected =
            if is_whole { (Some("shop-v2"), Reason::Retired) } else { (None, Reason::StageLost) };
        assert_eq!((led_to(&plan), plan.reason), expected, "{advice}");
    }
}

#[test]
fn a_follower_that_has_switched_goes_back_only_when_production_takes_writes_again() {
    let mut observation = follower(UpgradeStep::Soaking);
    assert!(observation.record.as_ref().unwrap().cutover.has_switched());
    marks(&mut observation.production).superseded = Some("shop-v2 u/1".into());
    observation.heard = Some(Progress::Leads(Default::default(), Reason::PreflightFailed));
    assert_eq!(
        (led_to(&decide(&observation)), written(&decide(&observation))),
        (None, None),
        "the leader's object was applied again"
    );
    marks(&mut observation.production).superseded = Some(String::new());
    assert_eq!(led_to(&decide(&observation)), Some("shop-v1"));
}

#[test]
fn a_mark_counts_only_for_its_own_attempt_and_not_after_that_was_given_up() {
    let cases: [Change; 2] = [
        |observation| marks(&mut observation.production).superseded = Some("another v/1".into()),
        |observation| {
            let failure = Failure {
                step: UpgradeStep::Switching,
                reason: Reason::Aborted,
                message: String::new(),
            };
            observation.record.as_mut().unwrap().failure = Some(failure);
        },
    ];
    for change in cases {
        let mut observation = follower(UpgradeStep::Switching);
        marks(&mut observation.production).superseded = Some("shop-v2 u/1".into());
        commits(&mut observation.production);
        (observation.heard, twin(&mut observation.production).is_silent) = (None, true);
        assert_eq!(
            claimed(&observation),
            [(model::Slot::Production, true), (model::Slot::Stage, true)]
        );
        change(&mut observation);
        assert_eq!(claimed(&observation), [(model::Slot::Stage, false)]);
        assert!(
            decide(&observation)
                .message
                .to_string()
                .contains("force orders by a Failover with resumeDatabases")
        );
        twin(&mut observation.stage).leads = true;
        assert_eq!(led_to(&decide(&observation)), None);
    }
}

/// The groups that a plan claims, and whether it tells them that users were switched.
fn claimed(observation: &UpgradeObservation) -> Vec<(model::Slot, bool)> {
    let claim = |step: &Action| {
        if let Action::Claim(slot, Some(it)) = step { Some((*slot, it.switched)) } else { None }
    };
    decide(observation).steps().filter_map(claim).collect()
}

#[test]
fn a_stage_that_was_made_again_is_left_alone_until_it_has_met_its_twin() {
    let mut observation = follower(UpgradeStep::Seeding);
    assert_eq!(claimed(&observation), [(model::Slot::Stage, false)]);
    twin(&mut observation.stage).name.clear();
    assert_eq!(claimed(&observation), []);
}

#[test]
fn a_follower_that_is_applied_again_leaves_the_traffic_service_of_a_later_upgrade_alone() {
    let mut observation = follower(UpgradeStep::Succeeded);
    observation.record = None;
    observation.traffic.as_mut().unwrap().selector =
        observation.production.selector().cloned().unwrap();
    assert_eq!(led_to(&decide(&observation)), Some("shop-v2"));
    observation.traffic.as_mut().unwrap().selector.insert("app".into(), "v3".into());
    assert_eq!(led_to(&decide(&observation)), None);
}

#[test]
fn a_follower_whose_upgrade_has_not_begun_touches_nothing() {
    let mut observation = follower(UpgradeStep::Preflight);
    assert!(decide(&observation).is_empty());
    twin(&mut observation.production).leads = true;
    assert!(
        decide(&observation).message.to_string().contains("[TwinNotReady]"),
        "after a hand-over it does the work itself"
    );
}

#[test]
fn groups_that_somebody_has_linked_go_on_trusting_each_other() {
    let mut world = World::new();
    reaches(&mut world, UpgradeStep::ReadyForUpgrade);
    let linked = world.observe().production.found.unwrap();
    let link =
        linked.facts.values().find_map(|facts| facts.links.values().next().cloned()).unwrap();
    succeeds(&mut world);
    let mut observation = world.observe();
    let forgets = |observation: &UpgradeObservation| {
        decide(observation).steps().any(|step| step.name() == "ForgetPartner")
    };
    assert!(forgets(&observation));
    primary(&mut observation.production).links.insert(GroupName::new("by-hand").unwrap(), link);
    assert!(!forgets(&observation));
}

#[test]
fn a_leader_that_follows_for_a_while_still_knows_that_it_has_promoted_the_stage() {
    let mut observation = leader(UpgradeStep::Verifying);
    let barrier = observation.record.as_ref().unwrap().cutover.barrier().cloned().unwrap();
    for leads in [false, true] {
        twin(&mut observation.production).leads = leads;
        (0..3).for_each(|_| drop(goes_on(&mut observation)));
        let stored = serde_json::to_value(observation.record.take().unwrap()).unwrap();
        let cutover = &observation.record.insert(serde_json::from_value(stored).unwrap()).cutover;
        assert_eq!((cutover.leader().is_none(), cutover.barrier()), (leads, Some(&barrier)));
    }
}
