//! Updates of pods that run different versions of SQL Server.

use super::{for_all, next, observation, with_new_image};
use crate::world::{World, group, name};
use quorate_policy::{
    decide::{
        self, Observation, Step,
        observation::{ImageCheck, Probe, Volume},
        report,
        rollout::update::{NEXT_RESTART_DELAY, afterwards},
    },
    model::update::UpdateMode,
};

/// `orders-0` is the only pod with older settings. The others have these versions of SQL Server.
fn mixed(own: &str, others: &str) -> Observation {
    let mut observation = observation(&[0]);
    for_all(&mut observation, |facts| facts.server.version = others.into());
    for replica in observation.replicas.values_mut() {
        replica.pod.image = Some(if replica.pod.outdated {
            "former".into()
        } else {
            observation.group.pods.image.clone()
        });
    }
    let Probe::Answered(facts) =
        &mut observation.replicas.get_mut(&name("orders-0")).unwrap().probe
    else {
        unreachable!()
    };
    facts.server.version = own.into();
    if others > own && others[..2] != own[..2] {
        observation.routed.readable.clear();
    }
    observation
}

#[test]
fn the_first_primary_of_a_newer_major_version_is_left_to_a_person() {
    let newer = mixed("16.0.4225.2", "17.0.1000.7");
    assert_eq!(next(&newer), "AwaitingFailover");
    assert!(decide::decide(&newer).message.to_string().contains("take a full backup"));
    let mut manual = mixed("16.0.4225.2", "17.0.1000.7");
    manual.group.update.mode = UpdateMode::Manual;
    assert!(
        decide::decide(&manual).message.to_string().contains("take a full backup"),
        "{}",
        decide::decide(&manual).message
    );
    assert_eq!(next(&mixed("16.0.4225.2", "16.0.4255.1")), "Counting: hand over to orders-1");
    assert_eq!(
        next(&mixed("16.0.4255.1", "16.0.4225.2")),
        "Counting: hand over to orders-1",
        "the way back"
    );
}

#[test]
fn a_replica_older_than_its_primary_restarts_unless_the_spec_asks_for_that_version() {
    for (outdated, wanted) in [(true, "Updating: restart orders-1"), (false, "UpdateStopped")] {
        let mut observation = mixed("16.0.4255.1", "16.0.4225.2");
        for_all(&mut observation, |facts| {
            let own = facts.group.as_mut().unwrap().databases.values_mut();
            own.for_each(|copy| {
                copy.remote.insert(name("orders-1"), "NOT SYNCHRONIZING".into());
            });
        });
        let pod = &mut observation.replicas.get_mut(&name("orders-1")).unwrap().pod;
        (pod.outdated, pod.gate) = (outdated, Some(false));
        observation.replicas.get_mut(&name("orders-0")).unwrap().pod.outdated = !outdated;
        let Probe::Answered(facts) =
            &mut observation.replicas.get_mut(&name("orders-1")).unwrap().probe
        else {
            return;
        };
        let copies = facts.group.as_mut().unwrap().databases.values_mut();
        copies.for_each(|copy| (copy.suspended, copy.suspended_by_server) = (true, true));
        assert_eq!(next(&observation), wanted, "{:?}", decide::decide(&observation));
    }
}

#[test]
fn the_successor_has_the_oldest_version_and_a_person_decides_if_writes_would_wait() {
    let mut observation = mixed("16.0.4225.2", "16.0.4255.1");
    let version = |observation: &mut Observation, number: u32, version: &str| {
        let replica = observation.replicas.get_mut(&name(&format!("orders-{number}"))).unwrap();
        let Probe::Answered(facts) = &mut replica.probe else { unreachable!() };
        facts.server.version = version.into();
    };
    version(&mut observation, 1, "16.0.4255.1");
    version(&mut observation, 2, "16.0.4225.2");
    assert_eq!(
        next(&observation),
        "Counting: hand over to orders-2",
        "the older one, which everybody can follow"
    );
    let mut world = World::new(group(2, true));
    world.healthy();
    let mut observation = world.observe();
    observation.update.in_order_for = NEXT_RESTART_DELAY;
    observation.replicas.get_mut(&name("orders-0")).unwrap().pod.outdated = true;
    (observation.group.commit_quorum, observation.record.as_mut().unwrap().commit_quorum) =
        (Some(1), 1);
    let record = observation.record.clone();
    for_all(&mut observation, |facts| {
        facts.stored.settled.clone_from(&record);
        facts.group.as_mut().unwrap().commit_quorum = 1;
    });
    version(&mut observation, 1, "16.0.4255.1");
    assert_eq!(next(&observation), "AwaitingFailover", "{}", decide::decide(&observation).message);
    assert!(
        decide::decide(&observation)
            .message
            .to_string()
            .contains("writes are blocked until orders-0 has restarted")
    );
}

/// The documentation says that nobody can read them before a replica of that version is primary.
#[test]
fn nobody_is_sent_to_read_from_a_replica_of_a_newer_major_version() {
    for (version, wanted) in [("16.0.4255.1", None), ("17.0.1000.7", Some(false))] {
        let mut observation = observation(&[]);
        let Probe::Answered(facts) =
            &mut observation.replicas.get_mut(&name("orders-1")).unwrap().probe
        else {
            return;
        };
        facts.server.version = version.into();
        let plan = decide::decide(&observation);
        let label = plan.steps().find_map(|step| match step {
            Step::Label { replica, readable, .. } if replica.as_str() == "orders-1" => {
                Some(*readable)
            }
            _ => None,
        });
        assert_eq!(label, wanted, "{version}");
    }
}

#[test]
fn a_pod_never_gets_an_older_major_version_whoever_restarts_it() {
    for mode in [UpdateMode::Automatic, UpdateMode::Manual] {
        let mut observation = observation(&[0, 1]);
        for_all(&mut observation, |facts| facts.server.version = "16.0.4225.2".into());
        for replica in observation.replicas.values_mut() {
            replica.pod.image = Some("former".into());
        }
        let replica = observation.replicas.get_mut(&name("orders-1")).unwrap();
        let Probe::Answered(facts) = &mut replica.probe else { unreachable!() };
        facts.server.version = "17.0.1000.7".into();
        observation.routed.readable.remove(&name("orders-1"));
        let works = ImageCheck::Works("16.0.4255.1".into());
        observation.replicas.values_mut().for_each(|replica| replica.pod.node = Some("n1".into()));
        observation.update.image = [("n1".to_owned(), works)].into();
        observation.group.update.mode = mode;
        let holds_drains = Step::SetReadiness { replica: name("orders-1"), ready: false };
        assert!(decide::decide(&observation).steps().any(|step| *step == holds_drains));
        observation.replicas.get_mut(&name("orders-1")).unwrap().pod.gate = Some(false);
        assert_eq!(next(&observation), "UpdateBlocked", "{}", decide::decide(&observation).message);
        assert!(
            decide::decide(&observation)
                .message
                .to_string()
                .contains("cannot open its system databases")
        );
    }
}

#[test]
fn versions_that_stay_mixed_for_more_than_a_day_are_a_warning() {
    for (hours, wanted) in [(24, false), (25, true)] {
        let mut observation = mixed("16.0.4225.2", "16.0.4255.1");
        observation.at = 1_000_000_000_000;
        for_all(&mut observation, |facts| {
            facts.server.started = 1_000_000_000_000 - hours * 3_600_000
        });
        let plan = decide::decide(&observation);
        let told = report::report(&observation, &plan).warnings;
        let told = told.iter().any(|(reason, _)| reason.as_str() == "MixedVersions");
        assert_eq!(told, wanted, "{hours} h");
    }
}

#[test]
fn no_pod_gets_a_newer_version_while_the_volume_of_one_is_nearly_full() {
    let restarts = "Updating: restart orders-2";
    // The size of the primary's volume and its free space in MiB, and the version in the new image.
    for (size, free, version, wanted) in [
        (20_480, 1_024, "16.0.4255.1", restarts),
        (20_480, 1_023, "16.0.4255.1", "UpdateBlocked"),
        (20_480, 1_023, "", "UpdateBlocked"),
        (20_480, 0, "16.0.4225.2", restarts),
        (1_024, 256, "16.0.4255.1", restarts),
        (1_024, 255, "16.0.4255.1", "UpdateBlocked"),
    ] {
        let mut observation = with_new_image(
            &["n0", "n1", "n2"].map(|node| (node, ImageCheck::Works(version.into()))),
        );
        observation
            .update
            .volumes
            .insert(name("orders-0"), Volume { size: size << 20, free: free << 20 });
        assert_eq!(next(&observation), wanted, "{free} of {size} MiB for {version:?}");
        assert_eq!(
            decide::rollout::template::keeps_former(&observation),
            wanted != restarts,
            "nor does a pod that is lost"
        );
    }
}

#[test]
fn databases_with_change_data_capture_are_named_after_an_update() {
    let mut observation = observation(&[]);
    assert_eq!(afterwards(&observation), None);
    for_all(&mut observation, |facts| {
        facts.databases.values_mut().for_each(|database| database.replicates = true)
    });
    assert!(afterwards(&observation).unwrap().contains("sp_vupgrade_replication"));
}

#[test]
fn a_certificate_that_expires_within_ten_days_is_a_warning_with_its_remedy() {
    for (days, is_renewed, wanted) in [
        (10, false, None),
        (9, false, Some("renew it")),
        (-1, false, Some("renew it")),
        (9, true, Some("restart")),
    ] {
        let mut observation = observation(&[]);
        let pod = &mut observation.replicas.get_mut(&name("orders-1")).unwrap().pod;
        (pod.certificate_ends, pod.old_certificate) =
            (Some(observation.at / 1_000 + days * 86_400), is_renewed);
        let warnings = report::report(&observation, &decide::decide(&observation)).warnings;
        let told = warnings.iter().find(|(reason, _)| reason.as_str() == "CertificateEnds");
        assert_eq!(
            told.map(|(_, told)| wanted.is_some_and(|it| told.to_string().contains(it))),
            wanted.map(|_| true),
            "{days} days"
        );
    }
}
