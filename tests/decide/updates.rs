//! Which pod an update restarts next, and what it waits for.

mod mistakes;
mod versions;

use super::world::{World, group, name};
use quorate_policy::{
    decide::{
        self, Observation, Step,
        election::Cause,
        observation::{Facts, FailedPod, ImageCheck, Probe},
        report,
        rollout::{
            template::keeps_former,
            update::{NEXT_RESTART_DELAY, progress},
        },
    },
    model::{
        ActiveUpgrade, FailoverMode, Mode, Slot, condition::ConditionType, update::UpdateMode,
    },
};
use std::time::Duration;

/// A healthy group of three replicas whose primary is `orders-0`. These pods have older settings.
fn observation(outdated: &[u32]) -> Observation {
    let mut world = World::new(group(3, false));
    world.healthy();
    let mut observation = world.observe();
    observation.update.in_order_for = NEXT_RESTART_DELAY;
    for number in outdated {
        observation.replicas.get_mut(&name(&format!("orders-{number}"))).unwrap().pod.outdated =
            true;
    }
    observation
}

/// The reason, and what happens to a pod.
fn next(observation: &Observation) -> String {
    let plan = decide::decide(observation);
    let acts = plan.steps().find_map(|step| match step {
        Step::DeletePod(pod) => Some(format!(": restart {pod}")),
        Step::Record(record) => {
            record.cause.target.as_ref().map(|target| format!(": hand over to {target}"))
        }
        Step::CheckImage(_) => Some(": try the image".into()),
        Step::CheckPlacement(_) => Some(": try the placement".into()),
        _ => None,
    });
    format!("{}{}", plan.reason, acts.unwrap_or_default())
}

#[test]
fn the_next_step_follows_from_the_pods_the_policy_and_what_else_is_under_way() {
    type Change = fn(&mut Observation);
    let table: [(&[u32], Change, &str); 41] = [
        (&[], |_| {}, "Healthy"),
        (&[0, 1, 2], |_| {}, "Updating: restart orders-2"),
        (&[0, 1], |_| {}, "Updating: restart orders-1"),
        (&[0], |_| {}, "Counting: hand over to orders-1"),
        (
            &[0, 2],
            |observation| {
                observation.update.in_order_for = NEXT_RESTART_DELAY - Duration::from_secs(1)
            },
            "Updating",
        ),
        (
            &[0, 2],
            |observation| observation.group.update.mode = UpdateMode::Manual,
            "AwaitingRestart",
        ),
        (
            &[0, 2],
            |observation| observation.group.update.mode = UpdateMode::Supervised,
            "Updating: restart orders-2",
        ),
        (
            &[0],
            |observation| observation.group.update.mode = UpdateMode::Supervised,
            "AwaitingFailover",
        ),
        (
            &[0],
            |observation| observation.group.failover.mode = FailoverMode::Manual,
            "AwaitingFailover",
        ),
        (&[0], |observation| came_back(observation, false, NEXT_RESTART_DELAY), "PodsOutdated"),
        (
            &[0],
            |observation| came_back(observation, false, Duration::from_secs(600)),
            "Counting: hand over to orders-1",
        ),
        (
            &[0],
            |observation| came_back(observation, true, Duration::from_secs(600)),
            "AwaitingFailover",
        ),
        (&[0], |observation| backs_up(observation, 599), "PodsOutdated"),
        (&[0], |observation| backs_up(observation, 600), "Counting: hand over to orders-1"),
        (&[0, 1], |observation| backs_up(observation, 599), "Updating: restart orders-1"),
        (&[0, 2], |observation| observation.upgrade = Some(upgrade()), "PodsOutdated"),
        (&[0, 2], |observation| by_hand(observation, "1"), "AwaitingRestart"),
        (&[0, 2], |observation| waits_for_node(observation, 1), "Updating"),
        (&[0, 2], |observation| waits_for_node(observation, 1_800), "UpdateStopped"),
        (&[0, 1], |observation| needs_both(observation), "UpdateBlocked"),
        (&[0], |observation| needs_both(observation), "Counting: hand over to orders-1"),
        (&[0, 1], |observation| observation.group.paused = true, "Paused"),
        (&[0, 1], |observation| observation.update.opens = Some(0), "OutsideWindow"),
        (&[0], |observation| observation.update.opens = Some(0), "OutsideWindow"),
        (&[1], |observation| observation.update.opens = Some(0), "OutsideWindow"),
        (&[1], |observation| has_handed_over(observation), "Updating: restart orders-1"),
        (&[1], |observation| silent(observation, 2, 60), "ReplicaDown"),
        (&[1], |observation| silent(observation, 2, 120), "ReplicaDown: restart orders-1"),
        (&[1], |observation| silent(observation, 0, 600), "ReplicaDown"),
        (&[1], |observation| corrected(observation), "ReplicaDown: restart orders-1"),
        (&[0, 1, 2], |observation| cordoned(observation, 2), "Updating: restart orders-1"),
        (&[0, 2], |observation| cordoned(observation, 2), "PodsOutdated"),
        (&[0], |observation| cordoned(observation, 0), "PodsOutdated"),
        (&[0, 1], |observation| observation.update.crowded = true, "Updating"),
        (&[0], |observation| observation.update.crowded = true, "Updating"),
        (&[0, 1, 2], |observation| failed(observation, "orders-2", true), "UpdateStopped"),
        (
            &[0, 1],
            |observation| failed(observation, "orders-2", true),
            "Updating: restart orders-1",
        ),
        (
            &[0, 1],
            |observation| observation.replicas.get_mut(&name("orders-1")).unwrap().wanted = false,
            "Counting: hand over to orders-2",
        ),
        (
            &[1],
            |observation| unstarted(observation, UpdateMode::Automatic),
            "ReplicaDown: restart orders-1",
        ),
        (
            &[1],
            |observation| unstarted(observation, UpdateMode::Supervised),
            "ReplicaDown: restart orders-1",
        ),
        (&[1], |observation| unstarted(observation, UpdateMode::Manual), "ReplicaDown"),
    ];
    for (outdated, change, wanted) in table {
        let mut observation = observation(outdated);
        change(&mut observation);
        let record = observation.record.clone();
        for_all(&mut observation, |facts| facts.stored.settled.clone_from(&record));
        assert_eq!(
            next(&observation),
            wanted,
            "{outdated:?}: {}",
            decide::decide(&observation).message
        );
        if !wanted.contains(':') {
            observation.update.crowded = true;
            assert_eq!(
                next(&observation),
                wanted,
                "{outdated:?}: a group that waits needs no place for that"
            );
        }
    }
}

/// The node of this replica will be drained.
fn cordoned(observation: &mut Observation, number: u32) {
    observation.replicas.get_mut(&name(&format!("orders-{number}"))).unwrap().pod.cordoned = true;
}

/// The last switchover has brought the role back to `orders-0`. It was the second one if it was
/// done `again`.
fn came_back(observation: &mut Observation, again: bool, in_order_for: Duration) {
    let from = Some(name("orders-0"));
    observation.update.since = Some(1);
    let again = again.then_some(1);
    observation.record.as_mut().unwrap().cause =
        Cause { planned: true, from, again, ..Cause::default() };
    observation.update.in_order_for = in_order_for;
}

/// A full backup of the primary has run for a day, and has stood still for some seconds.
fn backs_up(observation: &mut Observation, seconds: u64) {
    use quorate_policy::{
        decide::observation::progress::{WorkProgress, WorkSubject},
        model::status::ServerActivity,
    };
    let day = Duration::from_hours(24);
    for_all(observation, |facts| facts.server.backup_for = Some(day));
    let replica = observation.primary_name().unwrap().to_string();
    observation.progress.running.push(WorkProgress {
        subject: WorkSubject { activity: ServerActivity::Backup, replica, database: None },
        percent: Some(50),
        remaining_bytes: None,
        lasting: day,
        stalled_for: Duration::from_secs(seconds),
        commit_lag: Duration::ZERO,
        ends: None,
    });
}

fn upgrade() -> ActiveUpgrade {
    let (name, namespace, uid) = ("v2".into(), "shop".into(), "u".into());
    ActiveUpgrade {
        restores: false,
        stage_fence: None,
        name,
        namespace,
        uid,
        slot: Slot::Stage,
        fence: None,
        switched: false,
        lent: None,
        emptying: false,
    }
}

/// People restart the pods. The spec has this word in `update.restart`.
fn by_hand(observation: &mut Observation, word: &str) {
    observation.group.update.mode = UpdateMode::Manual;
    observation.update.former = Some(Box::new(observation.group.pods.clone()));
    observation.replicas.values_mut().for_each(|replica| replica.pod.former = replica.pod.outdated);
    observation.group.pods.restart = Some(word.into());
}

/// The pod of `orders-1` has the new settings, and no node takes it.
fn waits_for_node(observation: &mut Observation, seconds: u64) {
    silent(observation, 0, seconds);
    let pod = &mut observation.replicas.get_mut(&name("orders-1")).unwrap().pod;
    (pod.running, pod.waits_for_node) = (false, true);
}

/// `orders-1` was the primary before a planned switchover, and the window has closed since.
fn has_handed_over(observation: &mut Observation) {
    observation.update.opens = Some(0);
    observation.record.as_mut().unwrap().cause =
        Cause { planned: true, from: Some(name("orders-1")), ..Cause::default() };
}

fn failed(observation: &mut Observation, pod: &str, is_current: bool) {
    let (name, why, revision) = (name(pod), "does not answer".into(), "1".into());
    observation.update.failed = Some(FailedPod { name, why, revision, is_current });
}

/// `orders-1` does not answer. Its container runs unless it was started again before.
fn silent(observation: &mut Observation, restarts: u32, seconds: u64) {
    let replica = observation.replicas.get_mut(&name("orders-1")).unwrap();
    replica.probe = Probe::silent("nobody listens");
    replica.silent_for = Duration::from_secs(seconds);
    (replica.pod.running, replica.pod.restarts) = (restarts == 0, restarts);
    if let Probe::Answered(primary) =
        &mut observation.replicas.get_mut(&name("orders-0")).unwrap().probe
    {
        primary.group.as_mut().unwrap().members.get_mut(&name("orders-1")).unwrap().connected =
            false;
    }
}

/// `orders-1` runs and never answered with the settings that the spec had before.
fn corrected(observation: &mut Observation) {
    silent(observation, 0, 1_000);
    failed(observation, "orders-1", false);
}

fn for_all(observation: &mut Observation, change: impl Fn(&mut Facts)) {
    for replica in observation.replicas.values_mut() {
        if let Probe::Answered(facts) = &mut replica.probe {
            change(facts);
        }
    }
}

fn needs_both(observation: &mut Observation) {
    observation.group.commit_quorum = Some(2);
    observation.record.as_mut().unwrap().commit_quorum = 2;
    for_all(observation, |facts| facts.group.as_mut().unwrap().commit_quorum = 2);
}

fn unstarted(observation: &mut Observation, mode: UpdateMode) {
    observation.group.update.mode = mode;
    let replica = observation.replicas.get_mut(&name("orders-1")).unwrap();
    (replica.probe, replica.silent_for) =
        (Probe::silent("nobody listens"), Duration::from_secs(30));
    (replica.pod.running, replica.pod.unstarted) = (false, true);
}

#[test]
fn a_pod_that_has_run_is_replaced_once_its_old_init_container_keeps_failing() {
    for (init_fails, wanted) in [(false, "ReplicaDown"), (true, "ReplicaDown: restart orders-1")] {
        let mut observation = observation(&[]);
        unstarted(&mut observation, UpdateMode::Manual);
        let pod = &mut observation.replicas.get_mut(&name("orders-1")).unwrap().pod;
        (pod.unstarted, pod.has_other_init_image, pod.init_fails) = (false, true, init_fails);
        assert_eq!(next(&observation), wanted);
    }
}

/// All pods have another image than the spec. `orders-2` runs on `n2`, and so on.
fn with_new_image(answers: &[(&str, ImageCheck)]) -> Observation {
    let mut observation = observation(&[0, 1, 2]);
    for (number, replica) in observation.replicas.values_mut().enumerate() {
        (replica.pod.image, replica.pod.node) = (Some("former".into()), Some(format!("n{number}")));
        replica.pod.former = true;
    }
    for_all(&mut observation, |facts| facts.server.version = "16.0.4225.2".into());
    observation.update.former = Some(Box::new(observation.group.pods.clone()));
    observation.update.image =
        answers.iter().map(|(node, answer)| ((*node).to_string(), answer.clone())).collect();
    observation
}

#[test]
fn no_pod_restarts_with_an_image_that_its_nodes_have_not_tried() {
    let works = |version: &str| ImageCheck::Works(version.into());
    let on_all = |answer: ImageCheck| ["n0", "n1", "n2"].map(|node| (node, answer.clone()));
    let (pulled, one) = (ImageCheck::Runs("ContainerCreating".into()), works("16.0.4255.1"));
    let fails = |over| ImageCheck::Fails { why: "ErrImagePull".into(), over };
    let table: [(&[_], _, _); 10] = [
        (&[], "Updating: try the image", true),
        (&[("n0", one.clone()), ("n1", one.clone()), ("n2", pulled)], "Updating", true),
        (&[("n2", fails(false))], "ImageUnusable: try the image", true),
        (&on_all(fails(false)), "ImageUnusable", true),
        (&on_all(fails(true)), "ImageUnusable: try the image", true),
        (&on_all(works("15.0.4385.2")), "ImageUnusable", true),
        (&on_all(one.clone()), "Updating: restart orders-2", false),
        (&on_all(works("17.0.1000.7")), "Updating: restart orders-2", false),
        (&on_all(works("")), "Updating: restart orders-2", false),
        (
            &on_all(ImageCheck::Untried("exceeded quota".into())),
            "Updating: restart orders-2",
            false,
        ),
    ];
    for (answers, wanted, former) in table {
        let observation = with_new_image(answers);
        assert_eq!(
            next(&observation),
            wanted,
            "{answers:?}: {}",
            decide::decide(&observation).message
        );
        assert_eq!(
            keeps_former(&observation),
            former,
            "{answers:?}: what pods that are lost now get"
        );
    }
    let mut runs = with_new_image(&[]);
    let pod = &mut runs.replicas.get_mut(&name("orders-2")).unwrap().pod;
    (pod.image, pod.outdated) = (Some(runs.group.pods.image.clone()), false);
    assert_eq!(next(&runs), "Updating: restart orders-1", "another pod runs it");
}

#[test]
fn a_pod_that_is_lost_before_an_update_may_begin_comes_back_as_it_was() {
    type Change = fn(&mut Observation);
    let table: [(&str, bool, Change, (bool, bool)); 12] = [
        ("the window is open", false, |_| {}, (false, true)),
        ("the window is closed", true, |_| {}, (true, false)),
        ("one pod has the new settings", true, updated, (false, false)),
        ("people restart the pods", true, manual, (true, false)),
        (
            "they have written another word",
            true,
            |observation| by_hand(observation, "2"),
            (false, false),
        ),
        (
            "the former settings are not known",
            true,
            |observation| observation.update.former = None,
            (false, false),
        ),
        (
            "the update has failed",
            false,
            |observation| failed(observation, "orders-2", true),
            (true, false),
        ),
        (
            "a pod from neither does not start",
            true,
            |observation| broken(observation, false, 30),
            (true, true),
        ),
        (
            "a pod from neither starts",
            true,
            |observation| broken(observation, false, 29),
            (true, false),
        ),
        ("the lost pod starts", true, |observation| broken(observation, true, 60), (true, false)),
        (
            "it does not start, and would come back as it was",
            true,
            |observation| broken(observation, true, 300),
            (true, false),
        ),
        (
            "it does not start, and the window is open",
            false,
            |observation| broken(observation, true, 300),
            (false, true),
        ),
    ];
    for (what, is_closed, change, wanted) in table {
        let mut observation = observation(&[0, 1, 2]);
        observation.update.former = Some(Box::new(observation.group.pods.clone()));
        observation.replicas.values_mut().for_each(|replica| replica.pod.former = true);
        observation.update.opens = is_closed.then_some(0);
        change(&mut observation);
        let restarts =
            decide::decide(&observation).steps().any(|step| matches!(step, Step::DeletePod(_)));
        assert_eq!(
            (keeps_former(&observation), restarts),
            wanted,
            "{what}: the former settings, a restart"
        );
    }
}

fn manual(observation: &mut Observation) {
    observation.group.update.mode = UpdateMode::Manual;
}

fn updated(observation: &mut Observation) {
    let pod = &mut observation.replicas.get_mut(&name("orders-2")).unwrap().pod;
    (pod.outdated, pod.former) = (false, false);
}

fn broken(observation: &mut Observation, former: bool, seconds: u64) {
    unstarted(observation, UpdateMode::Automatic);
    let replica = observation.replicas.get_mut(&name("orders-1")).unwrap();
    (replica.pod.former, replica.silent_for) = (former, Duration::from_secs(seconds));
}

#[test]
fn a_pod_that_does_not_come_back_stops_the_update_after_its_time_and_is_named() {
    let table = [
        ("its container starts", true, 0, 60, "Updating"),
        ("it upgrades its system databases", true, 0, 14 * 60, "Updating"),
        ("it never answers", true, 0, 15 * 60, "UpdateStopped"),
        ("its image is pulled", false, 0, 4 * 60, "Updating"),
        ("there is no such image", false, 0, 5 * 60, "UpdateStopped"),
        ("it ended once", false, 1, 10, "Updating"),
        ("its node starts again", false, 2, 60, "Updating"),
        ("it ends again and again", false, 2, 120, "UpdateStopped"),
        ("scripts run for long", true, 99, 59 * 60, "Updating"),
        ("scripts never end", true, 99, 60 * 60, "UpdateStopped"),
    ];
    for (what, running, restarts, silent, wanted) in table {
        let mut observation = observation(&[0, 1]);
        let replica = observation.replicas.get_mut(&name("orders-2")).unwrap();
        replica.probe = Probe::Silent {
            why: "nobody listens".into(),
            server: None,
            in_upgrade: restarts == 99,
            too_new: None,
            unasked: None,
        };
        replica.silent_for = Duration::from_secs(silent);
        (replica.pod.running, replica.pod.restarts) = (running, restarts % 99);
        let plan = decide::decide(&observation);
        assert_eq!(plan.reason.as_str(), wanted, "{what}: {}", plan.message);
        assert!(plan.message.to_string().contains("orders-2"), "{what}: {}", plan.message);
        let stalled = report::report(&observation, &plan)
            .conditions
            .iter()
            .any(|condition| condition.kind == ConditionType::Stalled);
        assert_eq!(stalled, wanted == "UpdateStopped", "{what}");
    }
}

#[test]
fn replicas_that_do_not_vote_restart_first_and_the_primary_last() {
    let mut observation = observation(&[0, 1, 2]);
    observation.replicas.get_mut(&name("orders-1")).unwrap().mode = Mode::Asynchronous;
    let record = observation.record.clone().unwrap();
    let view = decide::diagnose::View { observation: &observation, record: &record };
    let progress = progress(&view, &decide::decide(&observation)).unwrap();
    let pods: Vec<_> = progress.pods.iter().map(ToString::to_string).collect();
    assert_eq!(
        (pods.join(" ").as_str(), progress.updated.as_str()),
        ("orders-1 orders-2 orders-0", "0/3")
    );
}

/// Without another word in `spec.update.restart`, no pod gets the new settings, and the message
/// says so.
#[test]
fn people_who_restart_the_pods_say_first_that_the_new_settings_may_be_used() {
    let mut held = observation(&[0, 1, 2]);
    held.update.former = Some(Box::new(held.group.pods.clone()));
    held.replicas.values_mut().for_each(|replica| replica.pod.former = true);
    held.group.update.mode = UpdateMode::Manual;
    let told = decide::decide(&held).message;
    assert!(
        told.to_string().contains("change the value of spec.update.restart")
            && !told.to_string().contains("kubectl delete"),
        "{told}"
    );
    silent(&mut held, 0, 60);
    let told = decide::decide(&held).message;
    assert!(
        told.to_string().contains("new pods still get the previous settings"),
        "with problems, too: {told}"
    );
    let mut released = observation(&[0, 1, 2]);
    by_hand(&mut released, "now");
    let told = decide::decide(&released).message;
    assert!(told.to_string().contains("kubectl delete pod orders-2 -n"), "{told}");
}

#[test]
fn a_primary_that_nobody_can_replace_waits_for_a_person_and_the_group_stays_ready() {
    let mut world = World::new(group(1, false));
    world.healthy();
    let mut observation = world.observe();
    observation.update.in_order_for = NEXT_RESTART_DELAY;
    observation.replicas.get_mut(&name("orders-0")).unwrap().pod.outdated = true;
    let plan = decide::decide(&observation);
    assert_eq!(plan.reason.as_str(), "AwaitingRestart", "{}", plan.message);
    assert!(plan.message.to_string().contains("kubectl delete pod orders-0"), "{}", plan.message);
}
