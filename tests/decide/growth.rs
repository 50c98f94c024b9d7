//! The sizes that volumes get, and the warnings about them.

use super::world::{World, group};
use quorate_policy::{
    decide::{
        Observation, Reason, growth,
        observation::{ClaimFacts, LargeLog},
    },
    model::{DatabaseName, Mode, group::PodSettings},
};
use std::time::Duration;

const GIB: u64 = 1 << 30;

fn claim(requested: u64, capacity: Option<u64>) -> ClaimFacts {
    let capacity = capacity.map(|it| it * GIB);
    ClaimFacts { requested: Some(requested * GIB), capacity, ..ClaimFacts::default() }
}

/// A spec with 20Gi and a maximum of 100Gi. `used` is that of the first replica.
fn observed(sizes: [u64; 3], used: Option<u64>) -> Observation {
    let mut world = World::new(group(3, false));
    world.healthy();
    let mut observation = world.observe();
    let settings = PodSettings {
        storage_size: "20Gi".into(),
        storage_max_size: Some("100Gi".into()),
        ..PodSettings::default()
    };
    observation.group.pods.by_mode.insert(Mode::Synchronous, settings);
    let claims =
        (0..).zip(sizes).map(|(i, size)| (format!("data-orders-{i}"), claim(size, Some(size))));
    observation.claims = Some(claims.collect());
    observation.space.used.extend(used.map(|it| ("data-orders-0".into(), it * GIB)));
    observation
}

fn due(observation: &Observation) -> String {
    let all =
        growth::due(observation).into_iter().map(|it| format!("{}:{}", &it.claim[12..], it.size));
    all.collect::<Vec<_>>().join(" ")
}

fn reasons(observation: &Observation) -> Vec<Reason> {
    growth::warnings(observation).into_iter().map(|(reason, _)| reason).collect()
}

#[test]
fn all_replicas_grow_when_one_is_full_and_stay_within_the_maximum() {
    use Reason::{VolumeLargerThanSpec, VolumeNearMaximum};
    for (sizes, used, expected, warning) in [
        ([20, 20, 20], None, "", None),
        ([20, 20, 20], Some(15), "", None),
        ([20, 20, 20], Some(17), "0:29Gi 1:29Gi 2:29Gi", None),
        // The same reading after the expansion.
        ([29, 29, 29], Some(17), "", None),
        // A rebuilt replica, also while no instance answers.
        ([50, 50, 20], None, "2:50Gi", None),
        ([80, 80, 80], Some(70), "0:100Gi 1:100Gi 2:100Gi", None),
        ([100, 100, 100], Some(76), "", Some(VolumeNearMaximum)),
        // A person has expanded one beyond the maximum.
        ([150, 20, 20], Some(10), "1:100Gi 2:100Gi", Some(VolumeLargerThanSpec)),
    ] {
        let observation = observed(sizes, used);
        assert_eq!(due(&observation), expected, "{sizes:?} {used:?}");
        assert_eq!(reasons(&observation), Vec::from_iter(warning), "{sizes:?} {used:?}");
    }
}

#[test]
fn without_a_maximum_a_claim_follows_the_spec_and_never_shrinks() {
    for (requested, capacity, size, expected, is_pending) in [
        (20, None, "30Gi", "", false),
        (20, Some(20), "20480Mi", "", false),
        (20, Some(20), "30Gi", "0:30Gi", false),
        (30, Some(20), "30Gi", "", true),
        // The spec goes back before the volume has grown, and afterwards.
        (30, Some(20), "20Gi", "", false),
        (30, Some(20), "25Gi", "0:25Gi", true),
        (30, Some(30), "20Gi", "", false),
        // Some providers round sizes up.
        (20, Some(21), "20Gi", "", false),
        (30, Some(21), "20Gi", "", false),
    ] {
        let mut observation = observed([20; 3], None);
        let settings = PodSettings { storage_size: size.into(), ..PodSettings::default() };
        observation.group.pods.by_mode.insert(Mode::Synchronous, settings);
        let resize_error = Some("the quota is used up".into());
        let facts = ClaimFacts { resize_error, ..claim(requested, capacity) };
        observation.claims = Some([("data-orders-0".into(), facts)].into());
        let case = format!("{requested} {capacity:?} {size}");
        assert_eq!(due(&observation), expected, "{case}");
        assert_eq!(reasons(&observation).contains(&Reason::VolumePending), is_pending, "{case}");
        let failure = growth::shortfall(&observation).filter(|it| it.timeout.is_zero());
        assert_eq!(
            failure.is_some_and(|it| it.message.to_string().ends_with("is used up")),
            is_pending,
            "{case}"
        );
    }
}

#[test]
fn a_claim_is_left_alone_without_facts_a_maximum_or_a_valid_spec() {
    type Change = fn(&mut Observation);
    fn last(observation: &mut Observation) -> &mut ClaimFacts {
        observation.claims.as_mut().unwrap().get_mut("data-orders-2").unwrap()
    }
    let table: [(Change, &str); 6] = [
        (|it| it.group.paused = true, ""),
        (|it| it.group.failover_only = true, ""),
        (|it| it.claims = None, ""),
        (|it| it.group.pods.by_mode.values_mut().for_each(|it| it.storage_max_size = None), ""),
        (|it| last(it).capacity = None, "0:29Gi 1:29Gi"),
        (|it| last(it).is_terminating = true, "0:29Gi 1:29Gi"),
    ];
    for (row, (change, expected)) in table.into_iter().enumerate() {
        let mut observation = observed([20; 3], Some(17));
        change(&mut observation);
        assert_eq!(due(&observation), expected, "row {row}");
    }
}

#[test]
fn a_large_log_is_reported_with_what_it_waits_for() {
    for (waits_for, minutes, cause) in [
        ("LOG_BACKUP", 60, None),
        ("LOG_BACKUP", 61, Some("it is not backed up")),
        ("AVAILABILITY_REPLICA", 1, Some("a replica, twin or stage has not received it")),
        ("ACTIVE_TRANSACTION", 1, Some("DBCC OPENTRAN")),
        ("REPLICATION", 1, Some("change data capture")),
        ("CHECKPOINT", 600, None),
    ] {
        let mut observation = observed([20; 3], None);
        observation.space.large_logs.push(LargeLog {
            database: DatabaseName::new("orders").unwrap(),
            waits_for: waits_for.into(),
            backup_age: Duration::from_mins(minutes),
        });
        match (growth::warnings(&observation).as_slice(), cause) {
            ([], None) => {}
            ([(Reason::LogNotTruncated, message)], Some(cause))
                if message.to_string().contains(cause) => {}
            other => panic!("{waits_for} {minutes}: {other:?}"),
        }
    }
}

#[test]
fn a_folder_on_a_nodes_disk_does_not_grow_with_what_others_store_there() {
    for (total, expected, warning) in
        [(21, "0:29Gi 1:29Gi 2:29Gi", None), (200, "", Some(Reason::VolumeShared))]
    {
        let mut observation = observed([20, 20, 20], Some(17));
        observation.space.totals.insert("data-orders-0".into(), total * GIB);
        assert_eq!(due(&observation), expected, "{total}");
        assert_eq!(reasons(&observation), Vec::from_iter(warning), "{total}");
    }
}
