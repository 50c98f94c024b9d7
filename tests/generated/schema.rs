//! Truth tables of the schema's rules, evaluated on manifests as people write them.

use kube_cel::{CompiledSchema, Validator, compile_schema};
use serde_json::{Value, json};
use std::sync::LazyLock;

static GROUPS: LazyLock<CompiledSchema> =
    LazyLock::new(|| compile_schema(&schema("availabilitygroups")));
static FAILOVERS: LazyLock<CompiledSchema> = LazyLock::new(|| compile_schema(&schema("failovers")));
static BACKUPS: LazyLock<CompiledSchema> = LazyLock::new(|| compile_schema(&schema("backups")));
static UPGRADES: LazyLock<CompiledSchema> =
    LazyLock::new(|| compile_schema(&schema("rollingupgrades")));

pub(super) fn schema(plural: &str) -> Value {
    let crds = quorate::api::crds().unwrap();
    let (_, crd) = crds.into_iter().find(|(name, _)| name == plural).unwrap();
    crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"].clone()
}

/// Messages with which an object is refused, as a change of `old` when there is one.
pub(super) fn refusals(plural: &str, new: &Value, old: Option<&Value>) -> Vec<String> {
    let compiled = match plural {
        "backups" => &BACKUPS,
        "failovers" => &FAILOVERS,
        "rollingupgrades" => &UPGRADES,
        _ => &GROUPS,
    };
    match Validator::new().validate_compiled(compiled, new, old) {
        Ok(()) => vec![],
        Err(errors) => errors.into_vec().into_iter().map(|error| error.message).collect(),
    }
}

pub(super) fn group() -> Value {
    json!({
        "apiVersion": "quorate.dev/v1alpha1", "kind": "AvailabilityGroup",
        "metadata": {"name": "orders", "namespace": "shop"},
        "spec": {
            "acceptEula": true, "image": "mssql:2022-CU16", "synchronous": {"replicas": 3},
            "storage": {"size": "20Gi"}, "resources": {"limits": {"memory": "4Gi"}}
        }
    })
}

pub(super) fn set(mut manifest: Value, changes: &[(&str, Value)]) -> Value {
    for (pointer, value) in changes {
        let (parent, key) = pointer.rsplit_once('/').unwrap();
        manifest.pointer_mut(parent).unwrap()[key] = value.clone();
    }
    manifest
}

#[track_caller]
fn refused(changes: &[(&str, Value)], words: &str) {
    let told = refusals("availabilitygroups", &set(group(), changes), None);
    assert!(
        told.len() == 1 && told[0].contains(words),
        "{changes:?} should be refused with {words:?}: {told:?}"
    );
}

#[track_caller]
fn accepted(changes: &[(&str, Value)]) {
    let told = refusals("availabilitygroups", &set(group(), changes), None);
    assert!(told.is_empty(), "{changes:?}: {told:?}");
}

#[track_caller]
fn change_refused(before: &[(&str, Value)], after: &[(&str, Value)], words: &str) {
    let told = refusals("availabilitygroups", &set(group(), after), Some(&set(group(), before)));
    assert!(told.len() == 1 && told[0].contains(words), "{before:?} to {after:?}: {told:?}");
}

#[test]
fn every_rule_of_the_schema_can_be_compiled() {
    for compiled in [&*GROUPS, &*FAILOVERS, &*BACKUPS] {
        assert!(!compiled.has_errors(), "{:?}", compiled.compilation_errors());
    }
}

#[test]
fn the_smallest_group_is_accepted() {
    accepted(&[]);
    accepted(&[("/spec/resources", json!({"limits": {"memory": 4_294_967_296_i64, "cpu": 2}}))]);
}

#[test]
fn counts_of_replicas_from_zero_to_ten() {
    for s in 0..=10 {
        for a in 0..=9 {
            let good = s >= 1 && s + a <= 9;
            let changes = [
                ("/spec/synchronous/replicas", json!(s)),
                ("/spec/asynchronous", json!({"replicas": a})),
            ];
            let told = refusals("availabilitygroups", &set(group(), &changes), None);
            assert_eq!(told.is_empty(), good, "{s} synchronous, {a} asynchronous: {told:?}");
        }
    }
}

#[test]
fn a_primary_beside_a_configuration_only_replica_alone_is_refused() {
    refused(
        &[
            ("/spec/synchronous/replicas", json!(1)),
            ("/spec/configurationOnly", json!({"replicas": 1})),
        ],
        "SQL Server needs two beside it; remove it, or add a synchronous replica",
    );
    accepted(&[
        ("/spec/synchronous/replicas", json!(2)),
        ("/spec/configurationOnly", json!({"replicas": 1})),
    ]);
    refused(
        &[("/spec/configurationOnly", json!({"replicas": 2}))],
        "spec.configurationOnly.replicas",
    );
    refused(
        &[("/spec/configurationOnly", json!({"replicas": -1}))],
        "replicas must not be negative",
    );
}

#[test]
fn one_replica_is_refused_on_standard() {
    let changes = [("/spec/synchronous/replicas", json!(1)), ("/spec/edition", json!("Standard"))];
    refused(&changes, "must be 2 with edition Standard");
}

#[test]
fn commit_quorum_for_one_to_nine_synchronous_replicas() {
    for s in 2..=9 {
        for quorum in -1..=9 {
            let good = (0..s).contains(&quorum);
            let changes = [
                ("/spec/synchronous/replicas", json!(s)),
                ("/spec/requiredSynchronizedSecondariesToCommit", json!(quorum)),
            ];
            let told = refusals("availabilitygroups", &set(group(), &changes), None);
            assert_eq!(told.is_empty(), good, "{s} synchronous, commit quorum {quorum}: {told:?}");
        }
    }
}

#[test]
fn names_editions_and_licence_are_checked() {
    refused(&[("/spec/acceptEula", json!(false))], "spec.acceptEula must be true");
    for name in ["1orders", "Orders", "orders-", "or.ders", &"x".repeat(41)] {
        refused(&[("/metadata/name", json!(name))], "metadata.name must start with a letter");
    }
    accepted(&[("/metadata/name", json!("x".repeat(40)))]);
    for edition in ["Standard", "StandardDeveloper"] {
        let standard = |more: &[(&'static str, Value)]| {
            let two = [("/spec/edition", json!(edition)), ("/spec/synchronous/replicas", json!(2))];
            [&two, more].concat()
        };
        refused(
            &standard(&[("/spec/synchronous/replicas", json!(3))]),
            "spec.edition Standard allows 2",
        );
        refused(
            &standard(&[("/spec/asynchronous", json!({"replicas": 1}))]),
            "spec.edition Standard allows 2",
        );
        let two = json!([{"name": "a"}, {"name": "b"}]);
        refused(&standard(&[("/spec/databases", two)]), "spec.databases must hold one database");
        accepted(&standard(&[
            ("/spec/configurationOnly", json!({"replicas": 1})),
            ("/spec/databases", json!([{"name": "a"}])),
            ("/spec/secondaryConnections", json!("No")),
        ]));
    }
}

#[test]
fn memory_limits_and_quantities_are_checked() {
    for limits in
        [json!({}), json!({"cpu": "1"}), json!({"memory": "2047Mi"}), json!({"memory": "2GB"})]
    {
        refused(
            &[("/spec/resources", json!({"limits": limits}))],
            "resources.limits.memory must be at least 2Gi",
        );
    }
    refused(&[("/spec/resources", json!({}))], "resources.limits.memory must be at least 2Gi");
    refused(
        &[(
            "/spec/synchronous",
            json!({"replicas": 3, "resources": {"limits": {"memory": "1Gi"}}}),
        )],
        "resources.limits.memory must be at least 2Gi",
    );
    let store = json!({"endpoint": "s3.example.test", "bucket": "backups", "secretName": "store"});
    let backup = json!({"store": store, "retentionDays": 451, "logIntervalSeconds": 30});
    refused(&[("/spec/backup", backup)], "at most 15 times logIntervalSeconds");
    for size in ["", "0", "20", "20m", "20GB", "-1Gi", "many"] {
        refused(&[("/spec/storage/size", json!(size))], "storage.size must be at least 128Mi");
        refused(
            &[("/spec/storage/log", json!({"size": size}))],
            "storage.log.size must be at least 16Mi",
        );
    }
}

#[test]
fn databases_logins_and_configuration_are_checked() {
    let secret = json!({"name": "s", "key": "k"});
    for name in ["master", "TempDB"] {
        refused(
            &[("/spec/databases", json!([{"name": name}]))],
            "must not be that of a system database",
        );
    }
    refused(
        &[("/spec/databases", json!([{"name": "a\nb"}]))],
        "must not contain control characters",
    );
    accepted(&[("/spec/databases", json!([{"name": "a]b'c ä"}]))]);
    for name in ["sa", "SA", "quorate_look", "##x"] {
        refused(
            &[("/spec/logins", json!([{"name": name, "passwordSecret": secret}]))],
            "those are reserved",
        );
    }
    refused(
        &[("/spec/logins", json!([{"name": "a\\b", "passwordSecret": secret}]))],
        "a backslash",
    );
    accepted(&[(
        "/spec/configuration",
        json!({"sqlagent.enabled": "true", "network.forceencryption": "1"}),
    )]);
    refused(
        &[("/spec/pod", json!({"labels": {"quorate.dev/role": "x"}}))],
        "pod.labels must not have the labels that the operator sets",
    );
    refused(
        &[("/spec/metadata", json!({"labels": {"quorate.dev/role": "x"}}))],
        "metadata.labels must not have the labels that the operator sets",
    );
    let service = |settings: Value| [("/spec/services", json!({"readWrite": settings}))];
    let balancer = json!({"type": "LoadBalancer", "loadBalancerClass": "x/y", "loadBalancerSourceRanges": ["10.0.0.0/8"], "port": 1434});
    accepted(&service(balancer));
    refused(&service(json!({"loadBalancerClass": "x/y"})), "are for Services of type LoadBalancer");
    refused(
        &service(json!({"externalTrafficPolicy": "Local"})),
        "is for Services of type LoadBalancer or NodePort",
    );
    refused(&service(json!({"port": 0})), "must be from 1 to 65535");
    refused(
        &[("/spec/failover", json!({"suspectAfterSeconds": 0}))],
        "suspectAfterSeconds must be from 1",
    );
    refused(
        &[("/spec/failover", json!({"minimumIntervalSeconds": -1}))],
        "minimumIntervalSeconds must be from 0",
    );
}

#[test]
fn fields_that_cannot_change_do_not() {
    change_refused(
        &[],
        &[("/spec/collation", json!("Latin1_General_BIN2"))],
        "spec.collation is immutable",
    );
    change_refused(
        &[],
        &[("/spec/storage/log", json!({"size": "1Gi"}))],
        "storage.log cannot be added or removed",
    );
    let own = json!({"replicas": 3, "storage": {"size": "20Gi"}});
    change_refused(
        &[],
        &[("/spec/synchronous", own)],
        "spec.synchronous.storage cannot be added or removed",
    );
    let own = json!({"replicas": 3, "storage": {"size": "20Gi", "deletionPolicy": "Delete"}});
    refused(
        &[("/spec/synchronous", own)],
        "spec.synchronous.storage.deletionPolicy must be absent",
    );
    let [size, class, image] =
        ["/spec/storage/size", "/spec/storage/storageClassName", "/spec/image"];
    let grown = set(
        group(),
        &[(size, json!("30720Mi")), (class, json!("fast")), (image, json!("mssql:2022-CU17"))],
    );
    assert_eq!(refusals("availabilitygroups", &grown, Some(&group())), Vec::<String>::new());
    let said = set(group(), &[("/spec/collation", json!("SQL_Latin1_General_CP1_CI_AS"))]);
    assert_eq!(refusals("availabilitygroups", &said, Some(&group())), Vec::<String>::new());
}

fn failover(spec: Value) -> Value {
    json!({"apiVersion": "quorate.dev/v1alpha1", "kind": "Failover", "metadata": {"name": "x"}, "spec": spec})
}

#[test]
fn a_forced_failover_needs_its_target_its_epoch_and_its_exact_sentence() {
    let full = json!({"availabilityGroup": "orders", "mode": "Forced", "target": "orders-1", "expectedEpoch": 7,
                      "acceptDataLoss": "I accept data loss in orders", "resumeDatabases": true});
    assert_eq!(refusals("failovers", &failover(full.clone()), None), Vec::<String>::new());
    for missing in ["target", "expectedEpoch", "acceptDataLoss"] {
        let mut spec = full.clone();
        spec.as_object_mut().unwrap().remove(missing);
        let told = refusals("failovers", &failover(spec), None);
        assert!(
            told.len() == 1 && told[0].contains(&format!("spec.{missing}")),
            "{missing}: {told:?}"
        );
    }
    for sentence in [
        "i accept data loss in orders",
        "I accept data loss in order",
        "I accept data loss in orders.",
    ] {
        let mut spec = full.clone();
        spec["acceptDataLoss"] = json!(sentence);
        assert_eq!(refusals("failovers", &failover(spec), None).len(), 1, "{sentence}");
    }
}

#[test]
fn a_planned_failover_accepts_no_loss_and_nothing_of_a_request_changes() {
    let planned = failover(json!({"availabilityGroup": "orders", "mode": "Planned"}));
    assert_eq!(refusals("failovers", &planned, None), Vec::<String>::new());
    for extra in [
        ("expectedEpoch", json!(7)),
        ("acceptDataLoss", json!("I accept data loss in orders")),
        ("resumeDatabases", json!(true)),
    ] {
        let mut spec = planned.clone();
        spec["spec"][extra.0] = extra.1;
        assert_eq!(refusals("failovers", &spec, None).len(), 1);
    }
    let mut other = planned.clone();
    other["spec"]["target"] = json!("orders-1");
    assert!(refusals("failovers", &other, Some(&planned))[0].contains("spec is immutable"));
    let mut late = planned;
    late["spec"]["expiresAfterSeconds"] = json!(0);
    assert_eq!(refusals("failovers", &late, None).len(), 1);
}

/// The API server prunes what a schema does not know: an election's record must pass through whole.
#[test]
fn the_record_of_an_election_passes_through_the_api_unchanged() {
    use quorate::{
        decide::{
            Election,
            election::{Cause, Leadership, OldPrimary},
        },
        model::{ReplicaName, SequenceNumber, election::Process},
    };
    let name = |text: &str| ReplicaName::new(text).unwrap();
    let process =
        Some(Process { pod: "1-2".into(), started: 9, ticks: Some(3), ..Process::default() });
    let leadership = Leadership {
        primary: name("orders-0"),
        process,
        followers: [name("orders-1"), name("orders-2")].into(),
    };
    let cause =
        Cause { request: Some("r".into()), target: Some(name("orders-1")), ..Cause::default() };
    let settled = Election::first(name("orders-0"), 7).adopt(2, leadership);
    let open = settled.open(3, OldPrimary::HandsOver, cause, 8, 9);
    let mut elected = open.elect(name("orders-1"), SequenceNumber::new(2, 1), 99).refused();
    elected.left_behind.insert(name("orders-2"), 2);
    let again = elected.open(4, OldPrimary::CutOff, Cause::default(), 8, 9);
    for record in [settled, open, elected, again] {
        passes_through(&record);
    }
}

fn passes_through(record: &quorate::decide::Election) {
    let json = serde_json::to_value(record).unwrap();
    assert_eq!(serde_json::from_value::<quorate::decide::Election>(json.clone()).unwrap(), *record);
    let through: quorate::model::election::WrittenElection =
        serde_json::from_value(json.clone()).unwrap();
    assert_eq!(serde_json::to_value(&through).unwrap(), json);
    let known = schema("availabilitygroups")["properties"]["status"]["properties"]["election"]["properties"].clone();
    for field in json.as_object().unwrap().keys() {
        assert!(known.get(field).is_some(), "status.election.{field} is not in the schema");
    }
}

#[test]
fn the_groups_and_services_of_an_upgrade_stay_as_they_are() {
    let (_, example) = super::deploy::examples_of("RollingUpgrade").into_iter().next().unwrap();
    for field in ["/production/availabilityGroup", "/stage/endpoint", "/traffic/service"] {
        let mut object = example.clone();
        *object["spec"].pointer_mut(field).unwrap() = "other".into();
        assert_eq!(refusals("rollingupgrades", &object, None), [""; 0]);
        let refused = refusals("rollingupgrades", &object, Some(&example));
        assert!(
            refused.iter().any(|why| why.contains("spec.traffic cannot be changed")),
            "{field}: {refused:?}"
        );
    }
}

/// A group with backups, and these changes.
pub(super) fn backed_up(changes: &[(&'static str, Value)]) -> Vec<(&'static str, Value)> {
    let store = json!({"endpoint": "s3.example:9000", "bucket": "shop.backups", "path": "prod/a_b", "secretName": "key"});
    [
        &[
            ("/spec/backup", json!({"store": store})),
            ("/spec/databases", json!([{"name": "orders"}])),
        ],
        changes,
    ]
    .concat()
}

#[test]
fn backups_that_could_not_work_are_refused() {
    let drill = |schedule, database| json!({"schedule": schedule, "verify": [{"database": database, "query": "SELECT 1", "expect": "1"}]});
    // `stock` may have joined by itself.
    for database in ["orders", "stock"] {
        accepted(&backed_up(&[("/spec/backup/drill", drill("0 4 * * 0", database))]));
    }
    for image in ["registry:2019/mssql:2022-CU16", "mssql@sha256:2019abc"] {
        accepted(&backed_up(&[("/spec/image", json!(image))]));
    }
    for (field, value, words) in [
        ("/spec/backup/store/endpoint", json!("http://s3.example"), "does not use HTTP"),
        ("/spec/backup/store/endpoint", json!("s3.example/bucket"), "belongs in store.bucket"),
        ("/spec/backup/store/path", json!("p".repeat(94)), "120 characters together"),
        ("/spec/backup/store/path", json!("a/b$c"), "store.path must"),
        ("/spec/backup/store/bucket", json!("Shop"), "store.bucket must"),
        ("/spec/backup/store/bucket", json!("ab"), "store.bucket must"),
        ("/spec/backup/logIntervalSeconds", json!(29), "from 30 to 3600"),
        ("/spec/backup/logIntervalSeconds", json!(3601), "from 30 to 3600"),
        ("/spec/backup/retentionDays", json!(0), "from 1 to 3650"),
        ("/spec/backup/schedule", json!("0 0 2 * * *"), "five fields"),
        ("/spec/backup/drill", drill("weekly", "orders"), "five fields"),
        ("/spec/image", json!("mssql:2019-CU28"), "2022 or later"),
        ("/spec/image", json!("mssql:2017-latest@sha256:abc"), "2022 or later"),
        (
            "/spec/restoreFrom",
            json!({"orCreate": true, "pointInTime": "2026-03-01T02:10:00Z"}),
            "remove one",
        ),
    ] {
        refused(&backed_up(&[(field, value)]), words);
    }
}

#[test]
fn sql_server_2019_may_use_azure_wherever_a_store_is_named_but_not_s3() {
    for field in ["/spec/backup", "/spec/restoreFrom", "/spec/importFrom"] {
        let with = |provider| {
            let store = json!({"provider": provider, "endpoint": "a.example", "bucket": "old", "secretName": "old"});
            [
                ("/spec/image", json!("mssql:2019-CU28")),
                ("/spec/databases", json!([{"name": "orders"}])),
                (field, json!({"store": store})),
            ]
        };
        accepted(&with("AzureBlob"));
        refused(&with("S3"), "2022 or later");
    }
}

#[test]
fn an_import_begins_with_its_group_and_keeps_its_source() {
    let store = json!({"endpoint": "s3.example", "bucket": "old", "path": "SQL1$PROD", "secretName": "old"});
    let from = [
        ("/spec/databases", json!([{"name": "orders"}])),
        ("/spec/importFrom", json!({"store": store})),
    ];
    let with = |field, value| [&from[..], &[(field, value)]].concat();
    accepted(&from);
    refused(&with("/spec/databases", json!([])), "needs spec.databases");
    refused(&with("/spec/restoreFrom", json!({"store": store})), "exclude each other");
    change_refused(&from[..1], &from, "cannot be added");
    change_refused(&from, &from[..1], "would be empty");
    change_refused(&from, &with("/spec/importFrom/store/path", json!("SQL2")), "cannot be changed");
    change_refused(&from, &with("/spec/importFrom/keepCdc", json!(true)), "cannot be changed");
    for (field, value) in
        [("/spec/importFrom/cutover", "Now"), ("/spec/importFrom/store/secretName", "new")]
    {
        let after = set(group(), &with(field, json!(value)));
        assert!(refusals("availabilitygroups", &after, Some(&set(group(), &from))).is_empty());
    }
}

#[test]
fn only_a_new_group_with_a_store_is_restored() {
    let from = |value: Value| backed_up(&[("/spec/restoreFrom", value)]);
    accepted(&from(json!({})));
    change_refused(&backed_up(&[]), &from(json!({})), "cannot be added or changed");
    change_refused(
        &from(json!({})),
        &from(json!({"group": "stock"})),
        "cannot be added or changed",
    );
    let (mut with, without) = (set(group(), &from(json!({}))), set(group(), &backed_up(&[])));
    change_refused(&from(json!({})), &backed_up(&[]), "would be empty");
    for (status, may_go) in [
        (json!({"restored": {"at": "2026-03-01T02:10:00Z"}}), true),
        (json!({"twin": {"role": "follows orders-east"}}), true),
        (json!({"twin": {"role": "leads orders-west"}}), false),
    ] {
        with["status"] = status;
        assert_eq!(
            refusals("availabilitygroups", &without, Some(&with)).is_empty(),
            may_go,
            "{}",
            with["status"]
        );
    }
    accepted(&backed_up(&[("/spec/restoreFrom", json!({})), ("/spec/databases", json!([]))]));
    refused(&from(json!({}))[1..], "needs a store");
    refused(
        &[("/spec/databases", json!([{"name": "old", "restoreFrom": {"database": "orders"}}]))],
        "set spec.backup",
    );
}

#[test]
fn a_backup_object_cannot_be_changed() {
    let backup = |days: i32| json!({"metadata": {"name": "a"}, "spec": {"availabilityGroup": "orders", "keepDays": days}});
    assert_eq!(refusals("backups", &backup(365), None), Vec::<String>::new());
    assert!(refusals("backups", &backup(0), None)[0].contains("from 1 to 36500"));
    assert!(refusals("backups", &backup(1), Some(&backup(365)))[0].contains("immutable"));
}

#[test]
fn a_twin_needs_readable_copies_and_keeps_its_first_leader() {
    let twin = |first: &str| ("/spec/twin", json!({"card": "west-card", "firstLeader": first}));
    accepted(&[twin("orders")]);
    let standard = [
        twin("orders"),
        ("/spec/edition", json!("Standard")),
        ("/spec/synchronous/replicas", json!(2)),
    ];
    refused(&standard, "spec.twin needs");
    let [old, new] = ["orders", "west"].map(|first| set(group(), &[twin(first)]));
    assert!(
        refusals("availabilitygroups", &new, Some(&old))
            .concat()
            .contains("firstLeader is immutable")
    );
}

#[test]
fn a_forced_change_of_the_leader_names_its_era_and_no_replica() {
    let forced = json!({"spec": {
        "availabilityGroup": "west", "mode": "Forced", "leader": "west", "acceptDataLoss": "I accept data loss in west",
    }});
    let told = |changes: &[(&str, Value)]| {
        refusals("failovers", &set(forced.clone(), changes), None).concat()
    };
    assert!(told(&[]).contains("spec.expectedEra"));
    assert_eq!(told(&[("/spec/expectedEra", json!(1))]), "");
    assert!(
        told(&[("/spec/expectedEra", json!(1)), ("/spec/target", json!("west-1"))])
            .contains("one Failover for each")
    );
}
