//! Mistakes in the settings of pods: what is found beforehand, what lost pods get, and what a
//! correction replaces.

use super::{failed, name, next, observation};
use quorate_policy::{
    decide::{
        self, Observation, Reason, Step,
        observation::{ImageCheck, Pod, Probe, Replica},
        report,
        rollout::template::gets_former,
    },
    model::{Mode, update::UpdateMode},
};
use std::time::Duration;

type Change = fn(&mut Observation);

/// A group in order whose three pods have the former settings.
fn due() -> Observation {
    let mut it = observation(&[0, 1, 2]);
    it.group.pods.by_mode.entry(Mode::Synchronous).or_default();
    it.update.former = Some(Box::new(it.group.pods.clone()));
    it.update.had_former.insert(Mode::Synchronous, false);
    it.replicas.values_mut().for_each(|replica| replica.pod.former = true);
    it
}

fn after(changes: &[Change]) -> Observation {
    let mut it = due();
    changes.iter().for_each(|change| change(&mut it));
    it
}

fn replica(it: &mut Observation, number: u32) -> &mut Replica {
    it.replicas.get_mut(&name(&format!("orders-{number}"))).unwrap()
}

fn pod(it: &mut Observation, number: u32) -> &mut Pod {
    &mut replica(it, number).pod
}

fn abandoned<const N: u32>(it: &mut Observation) {
    pod(it, N).former = false;
    pod(it, N).gate = None;
}

fn updated<const N: u32>(it: &mut Observation) {
    abandoned::<N>(it);
    pod(it, N).outdated = false;
}

fn served<const N: u32>(it: &mut Observation) {
    pod(it, N).gate = Some(true);
}

fn deleted<const N: u32>(it: &mut Observation) {
    pod(it, N).deleting = true;
}

fn silent<const N: u32, const SECONDS: u64>(it: &mut Observation) {
    replica(it, N).probe = Probe::silent("nobody listens");
    replica(it, N).silent_for = Duration::from_secs(SECONDS);
}

fn crashes<const N: u32, const SECONDS: u64>(it: &mut Observation) {
    silent::<N, SECONDS>(it);
    pod(it, N).running = false;
    pod(it, N).restarts = 2;
}

fn missing<const N: u32, const SECONDS: u64>(it: &mut Observation) {
    silent::<N, SECONDS>(it);
    *pod(it, N) = Pod::default();
}

fn had_former(it: &mut Observation) {
    it.update.had_former.insert(Mode::Synchronous, true);
}

fn no_secret(it: &mut Observation) {
    it.update.unusable_secrets = Some("Secret tsl does not exist".into());
}

#[test]
fn untried_settings_are_there_for_the_first_pod_only() {
    let asynchronous: Change = |it| replica(it, 2).mode = Mode::Asynchronous;
    let table: &[(&str, &[Change], bool)] = &[
        ("the first pod ends", &[deleted::<2>], false),
        ("it is created", &[missing::<2, 1>], false),
        ("it is there", &[updated::<2>], true),
        ("it is in order", &[updated::<2>, served::<2>, deleted::<0>], false),
        ("it has another mode", &[asynchronous, updated::<2>, served::<2>, deleted::<0>], true),
        ("another pod ends, too", &[deleted::<2>, deleted::<0>], true),
        ("another pod is silent", &[silent::<1, 5>], true),
        ("that one is created", &[missing::<1, 5>, had_former], true),
        ("none is created with the former settings", &[missing::<1, 30>, had_former], false),
        ("pods crash with them", &[updated::<2>, crashes::<0, 120>, crashes::<1, 120>], false),
        ("a Secret is gone", &[updated::<2>, served::<2>, no_secret], true),
    ];
    for (what, changes, wanted) in table {
        assert_eq!(gets_former(&after(changes), Mode::Synchronous), *wanted, "{what}");
    }
}

#[test]
fn a_pod_that_does_not_work_is_replaced_if_it_would_get_other_settings() {
    let other_secret: Change =
        |it| pod(it, 2).admin_secret = Some(("amdin".into(), "password".into()));
    let young: Change = |it| pod(it, 2).seen_for = Some(Duration::from_secs(5));
    let behind: Change = |it| replica(it, 2).rejoining_for = Duration::from_secs(120);
    let stopped: Change = |it| failed(it, "orders-1", true);
    let table: &[(&str, &[Change], &str)] = &[
        ("it crashes", &[abandoned::<2>, crashes::<2, 30>], "orders-2"),
        ("the pod before it did", &[abandoned::<2>, crashes::<2, 600>, young], ""),
        ("it starts", &[abandoned::<2>, silent::<2, 119>], ""),
        ("it never answers", &[abandoned::<2>, silent::<2, 120>], "orders-2"),
        ("the primary still hears it", &[abandoned::<2>, served::<2>, silent::<2, 3_600>], ""),
        ("it never joins", &[abandoned::<2>, behind], "orders-2"),
        ("it tries the spec", &[updated::<2>, crashes::<2, 600>], ""),
        ("two do", &[updated::<1>, updated::<2>, crashes::<1, 30>, crashes::<2, 30>], "orders-1"),
        (
            "one is named",
            &[updated::<1>, updated::<2>, crashes::<1, 30>, crashes::<2, 30>, stopped],
            "orders-2",
        ),
        ("it names another Secret", &[updated::<2>, crashes::<2, 30>, other_secret], "orders-2"),
        ("and runs", &[updated::<2>, silent::<2, 600>, other_secret], ""),
        ("the former settings fail", &[crashes::<1, 120>], "orders-1"),
        ("so would the new ones", &[crashes::<1, 120>, no_secret], ""),
    ];
    for (what, changes, wanted) in table {
        let steps = decide::rollout::replace::replace_broken(&after(changes));
        let pods = steps.iter().filter_map(|step| {
            if let Step::DeletePod(pod) = step { Some(pod.as_str()) } else { None }
        });
        assert_eq!(pods.collect::<String>(), *wanted, "{what}");
    }
}

#[test]
fn a_stopped_update_names_every_pod_that_has_failed() {
    let plan =
        decide::decide(&after(&[updated::<1>, updated::<2>, crashes::<1, 120>, crashes::<2, 120>]));
    assert_eq!(plan.reason, Reason::UpdateStopped, "{}", plan.message);
    assert!(
        plan.message.to_string().matches("does not start").count() == 2
            && !plan.message.to_string().contains("serve"),
        "{}",
        plan.message
    );
}

#[test]
fn secrets_and_placement_are_checked_before_a_pod_restarts() {
    fn moved(it: &mut Observation) {
        it.group
            .pods
            .by_mode
            .get_mut(&Mode::Synchronous)
            .unwrap()
            .pod
            .insert("priorityClassName".into(), "high".into());
    }
    fn answer(it: &mut Observation, answer: ImageCheck) {
        it.update.placement.insert(Mode::Synchronous, answer);
    }
    let fails: Change =
        |it| answer(it, ImageCheck::Fails { why: "Unschedulable".into(), over: false });
    let restarts = "Updating: restart orders-2";
    let table: &[(&[Change], &str)] = &[
        (&[no_secret], "UpdateBlocked"),
        (&[moved], "Updating: try the placement"),
        (&[moved, fails], "UpdateBlocked"),
        (&[moved, fails, |it| it.group.update.mode = UpdateMode::Manual], "AwaitingRestart"),
        (&[moved, |it| answer(it, ImageCheck::Untried("exceeded quota".into()))], restarts),
        (&[moved, |it| answer(it, ImageCheck::Works(String::new()))], restarts),
    ];
    for (changes, wanted) in table {
        let it = after(changes);
        assert_eq!(next(&it), *wanted);
        assert_eq!(gets_former(&it, Mode::Synchronous), *wanted != restarts, "{wanted}");
    }
}

#[test]
fn an_unknown_key_is_a_warning_and_a_wrong_value_blocks_the_update_that_brings_it_in() {
    for (key, value, wanted) in [
        ("SqlAgent.Enabled", "True", None),
        ("network.tlsprotocols", "1.2, 1.3", None),
        ("traceflag.traceflag7", "3226", None),
        ("sqlagent.enabeld", "true", Some(Reason::UnknownSetting)),
        ("sqlagent.enabled", "ture", Some(Reason::InvalidSetting)),
        ("network.tlsprotocols", "1,2", Some(Reason::InvalidSetting)),
        ("language.lcid", "French", Some(Reason::InvalidSetting)),
        ("coredump.coredumptype", "small", Some(Reason::InvalidSetting)),
    ] {
        let mut it = due();
        it.group.pods.configuration.insert(key.into(), value.into());
        let warnings = report::report(&it, &decide::decide(&it)).warnings;
        assert_eq!(
            warnings
                .iter()
                .find(|(_, told)| told.to_string().contains(key))
                .map(|(reason, _)| *reason),
            wanted,
            "{key}"
        );
        assert_eq!(next(&it) == "UpdateBlocked", wanted == Some(Reason::InvalidSetting), "{key}");
        it.update.former = Some(Box::new(it.group.pods.clone()));
        assert_eq!(next(&it), "Updating: restart orders-2", "the pods have run with {key}");
    }
}
