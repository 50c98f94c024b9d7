#![allow(clippy::indexing_slicing)]

use super::{
    anonymous::UserNames,
    checks::{self, CheckLevel},
    junit::junit,
    result::{EngineKind, SelftestResult, StepRecord, StepVerdict, TestStep},
    scratch::{Scratch, copy_of},
};
use crate::{api, model::Group};
use serde_json::{Value, json};

fn production() -> Value {
    let store = json!({ "endpoint": "s3.acme.example", "bucket": "vault", "secretName": "keys" });
    let apart = json!({
        "topologyKey": "zone", "labelSelector": { "matchLabels": { "quorate.dev/group": "orders" } },
    });
    json!({
        "acceptEula": true, "image": "registry.acme.example/sql:2022-CU22", "edition": "Enterprise",
        "collation": "Latin1_General_CS_AS", "paused": true, "failover": { "mode": "Manual" },
        "synchronous": { "replicas": 2 }, "configurationOnly": { "replicas": 1 },
        "asynchronous": { "replicas": 4 },
        "storage": { "size": "2Ti", "storageClassName": "fast", "log": { "size": "10Gi" } },
        "resources": { "limits": { "cpu": "2", "memory": "4Gi" } },
        "configuration": { "SqlAgent": { "enabled": false }, "network.kerberoskeytabfile": "/canary" },
        "serverObjects": {
            "settings": { "max degree of parallelism": 2 },
            "scripts": [{ "name": "canary", "secretName": "canary", "key": "canary" }],
        },
        "pod": {
            "nodeSelector": { "pool": "databases" },
            "affinity": { "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": [apart] } },
            "env": [
                { "name": "TZ", "value": "Europe/Berlin" },
                { "name": "KEY", "valueFrom": { "secretKeyRef": { "name": "canary", "key": "canary" } } },
            ],
            "labels": { "app": "canary" }, "priorityClassName": "canary",
            "annotations": { "k8s.v1.cni.cncf.io/networks": "canary" },
            "volumes": [{ "name": "canary", "persistentVolumeClaim": { "claimName": "canary" } }],
            "sidecars": [{ "name": "canary", "image": "canary" }],
        },
        "metadata": { "labels": { "app": "canary" } },
        "databases": [{ "name": "canary" }],
        "adminSecret": { "name": "canary", "key": "canary" },
        "tls": { "names": ["canary.example"] },
        "services": { "readWrite": { "type": "LoadBalancer", "annotations": { "dns": "canary" } } },
        "twin": { "card": "canary", "firstLeader": "orders" },
        "backup": { "store": store }, "restoreFrom": { "orCreate": true },
    })
}

fn like(spec: Value) -> Scratch {
    let group = api::AvailabilityGroup::new("orders", serde_json::from_value(spec).unwrap());
    Scratch { chosen: copy_of(&group), ..plain() }
}

fn plain() -> Scratch {
    Scratch {
        name: "selftest-abc".into(),
        namespace: "shop".into(),
        chosen: json!({}),
        ..Scratch::default()
    }
}

fn parsed(scratch: &Scratch) -> Group {
    let manifest = scratch.group(&scratch.name, json!({}));
    api::schema::check(&manifest).unwrap();
    api::parse(&serde_json::from_value(manifest).unwrap(), "quorate").unwrap()
}

#[test]
fn a_copy_has_image_storage_placement_and_settings_and_no_data_twin_or_address() {
    let scratch = Scratch { is_full: true, ..like(production()) };
    let group = parsed(&scratch);
    assert!(group.pods.has_agent() && group.pods.delete_volumes && group.replicas.len() == 3);
    let spec = &scratch.group("selftest-abc2", json!({}))["spec"];
    let text = spec.to_string();
    for word in ["canary", "orders", "vault", "paused", "Enterprise", "twin", "restoreFrom", "$("] {
        assert!(!text.contains(word), "{word}: {text}");
    }
    for word in ["sql:2022-CU22", "CS_AS", "fast", "databases", "Berlin", "parallelism", "10Gi"] {
        assert!(text.contains(word), "{word}: {text}");
    }
    assert_eq!(spec["storage"]["size"], "20Gi");
    assert_eq!(spec["failover"]["mode"], "Automatic");
    assert_eq!(spec["resources"], production()["resources"]);
    assert!(spec["pod"]["affinity"].to_string().contains("selftest-abc2"));
}

#[test]
fn a_copy_of_a_group_that_cannot_fail_over_can() {
    let mut spec = production();
    spec["synchronous"] = json!({ "replicas": 1, "pod": { "nodeSelector": { "pool": "own" } } });
    let scratch = like(spec);
    assert_eq!(parsed(&scratch).synchronous(), 3);
    assert!(scratch.group("selftest-abc", json!({})).to_string().contains("own"));
}

#[test]
fn builds_with_known_hazards_are_named() {
    use CheckLevel::{Ok, Unknown, Warning};
    let pinned = parsed(&like(production()));
    let shared = parsed(&plain());
    assert_eq!([&pinned, &shared].map(|group| checks::cpu_pinning(group).0), [Ok, Unknown]);
    for (text, group, level) in [
        ("mcr.microsoft.com/mssql/server:2022-CU24-ubuntu-22.04", &shared, Ok),
        ("mcr.microsoft.com/mssql/server:2022-CU11-ubuntu-22.04", &shared, Warning),
        ("mirror:2025/sql:2019-cu24-ubuntu-20.04@sha256:2022", &shared, Warning),
        ("sql:2019-CU32-ubuntu-20.04", &shared, Ok),
        ("sql:2025-CU3-ubuntu-24.04", &shared, Ok),
        ("sql:2025-CU3-ubuntu-24.04", &pinned, Warning),
        ("sql:2025-RTM-ubuntu-22.04", &pinned, Warning),
        ("sql:2025-CU7-ubuntu-24.04", &pinned, Ok),
        ("sql:2022-latest", &shared, Unknown),
        ("sql@sha256:2022", &shared, Unknown),
        ("Microsoft SQL Server 2022 (RTM-CU10) (KB5031778) - 16.0.4095.4", &shared, Warning),
        ("Microsoft SQL Server 2022 (RTM-CU22-GDR) (KB1) - 16.0.4230.2", &shared, Ok),
    ] {
        assert_eq!(checks::build(group, text).0, level, "{text}");
    }
}

#[test]
fn an_option_wins_over_the_block_of_a_mode() {
    let own = json!({ "synchronous": { "storage": { "size": "1Gi", "storageClassName": "old" } } });
    let options = json!({ "storage": { "storageClassName": "new" }, "pod": null });
    let wanted = json!({
        "storage": { "storageClassName": "new" },
        "synchronous": { "storage": { "size": "1Gi", "storageClassName": "new" } },
    });
    assert_eq!(super::scratch::for_every_mode(own, options), wanted);
}

#[test]
fn a_quota_fails_the_check_only_if_the_groups_cannot_fit() {
    let group = parsed(&plain());
    for (resource, hard, used, groups, fits) in [
        ("requests.memory", "8Gi", "0", 1, true),
        ("requests.memory", "8Gi", "1Gi", 1, false),
        ("requests.memory", "7500Mi", "0", 1, false),
        ("limits.cpu", "6", "0", 1, false),
        ("limits.memory", "8Gi", "0", 2, false),
        ("cpu", "1", "300m", 1, false),
        ("pods", "4", "0", 1, true),
        ("pods", "3", "0", 1, false),
        ("fast.storageclass.storage.k8s.io/requests.storage", "5Gi", "0", 1, false),
        ("slow.storageclass.storage.k8s.io/requests.storage", "0", "0", 1, true),
        ("services.loadbalancers", "0", "1", 1, true),
    ] {
        let status = json!({ "hard": { resource: hard }, "used": { resource: used } });
        let quota = serde_json::from_value(json!({ "spec": {}, "status": status })).unwrap();
        let (level, message) = checks::quota(&group, groups, "fast", &[quota]);
        assert_eq!(level == CheckLevel::Ok, fits, "{resource}: {message}");
    }
}

#[test]
fn only_nodes_on_which_sql_server_can_run_count() {
    let node = |arch: &str, memory: &str, ready: &str| {
        let labels = json!({ "kubernetes.io/arch": arch, "kubernetes.io/os": "linux" });
        let status = json!({
            "allocatable": { "cpu": "2", "memory": memory },
            "conditions": [{ "type": "Ready", "status": ready }],
        });
        serde_json::from_value(json!({ "metadata": { "labels": labels }, "status": status }))
            .unwrap()
    };
    let good = || node("amd64", "8Gi", "True");
    for (third, level) in [
        (good(), CheckLevel::Ok),
        (node("arm64", "8Gi", "True"), CheckLevel::Warning),
        (node("amd64", "2Gi", "True"), CheckLevel::Warning),
        (node("amd64", "8Gi", "Unknown"), CheckLevel::Warning),
    ] {
        assert_eq!(checks::nodes(&parsed(&plain()), &[good(), good(), third]).0, level);
    }
}

#[test]
fn a_users_names_and_addresses_are_replaced_and_quorates_own_stay() {
    let mut names = UserNames::default();
    names.add_objects(&production());
    names.add_objects(&json!({ "configuration": { "sqlagent.databasemailprofile": "hush" } }));
    names.add_objects(&json!({ "items": [{
        "metadata": { "namespace": "shop", "labels": { "acme/team": "payments" } },
        "spec": { "nodeName": "node-7.acme.example" },
    }] }));
    let mut remove = names.remover();
    let cleaned = remove(
        "selftest-abc-0.shop.svc pod_shop (10.1.2.3, fd00:10::5) on node-7.acme.example of acme, payments hush: \
         s3://s3.acme.example/vault\\nshop, registry.acme.example/sql:2022-CU22; primary 16.0.4225.2",
    );
    for name in ["shop", "10.1", "fd00", "node-7", "acme", "payments", "vault", "hush"] {
        assert!(!cleaned.contains(name), "{name}: {cleaned}");
    }
    assert!(cleaned.starts_with("selftest-abc-0.") && cleaned.ends_with("primary 16.0.4225.2"));
    assert_eq!(remove("shop"), remove("shop"));
}

#[test]
fn only_microsofts_own_banner_counts_as_sql_server() {
    for (banner, kind) in [
        (
            "Microsoft SQL Server 2022 (RTM)\n\tCopyright (C) 2022 Microsoft Corporation",
            EngineKind::SqlServer,
        ),
        ("Microsoft SQL Server 2022 \n\tQuorate stand-in for tests", EngineKind::StandIn),
        ("Microsoft SQL Server 2022", EngineKind::Unknown),
    ] {
        assert_eq!(EngineKind::of_banner(banner), kind);
    }
}

#[test]
fn junit_counts_each_verdict_and_keeps_messages_as_text() {
    let failed = StepRecord {
        message: Some("<a> & \"b\"\u{1b}\n".into()),
        ..StepRecord::new(TestStep::Crash, StepVerdict::Failed)
    };
    let steps = vec![
        StepRecord::new(TestStep::BringUp, StepVerdict::Passed),
        failed,
        StepRecord::new(TestStep::Restart, StepVerdict::Skipped),
    ];
    let xml = junit(&SelftestResult { steps, interrupted: true, ..SelftestResult::default() });
    assert!(xml.contains(r#"tests="4" failures="1" errors="1" skipped="1""#), "{xml}");
    assert!(xml.contains(r#"<failure message="FAILED &lt;a&gt; &amp; &quot;b&quot;"/>"#), "{xml}");
}

#[test]
fn an_unverified_feature_has_to_work_only_if_the_original_uses_it() {
    let keys = json!({ "certificates": [{ "secretName": "tde" }] });
    for (more, steps) in [
        (json!({}), vec![]),
        (json!({ "readOnlyRouting": {} }), vec![TestStep::Routing]),
        (json!({ "encryption": keys }), vec![TestStep::EncryptedSeeding]),
    ] {
        let spec = serde_json::from_value(crate::resources::merged(production(), more)).unwrap();
        assert_eq!(super::scratch::relied_on(&api::AvailabilityGroup::new("orders", spec)), steps);
    }
}

#[test]
fn a_group_on_standard_is_tested_as_a_basic_one_and_for_free_where_that_is_possible() {
    use super::scratch::TestEdition;
    for (edition, replicas, tag, running, expected) in [
        ("Enterprise", 3, "2025-CU1", None, "Developer"),
        ("Standard", 2, "2025-CU1", None, "DeveloperStandard"),
        ("Standard", 1, "2022-CU22", None, "Standard"),
        ("Standard", 2, "2022-CU22", Some("17.0.1000.7"), "Standard"),
        ("Standard", 2, "own", Some("17.0.1000.7"), "DeveloperStandard"),
        ("Standard", 2, "own", Some("16.0.4230.2"), "Standard"),
        ("Standard", 2, "own", None, "unknown"),
        ("StandardDeveloper", 2, "own", None, "DeveloperStandard"),
    ] {
        let image = format!("sql:{tag}");
        let group = json!({
            "metadata": { "name": "orders" },
            "spec": {
                "acceptEula": true, "image": image, "edition": edition,
                "synchronous": { "replicas": replicas }, "storage": { "size": "1Gi" },
                "resources": { "limits": { "memory": "4Gi" } },
            },
            "status": { "replicas": [{ "name": "orders-0", "version": running }] },
        });
        let group: api::AvailabilityGroup = serde_json::from_value(group).unwrap();
        let edition = TestEdition::like(&group, &image);
        if expected == "unknown" {
            assert!(edition.unwrap_err().contains("pass --edition"));
            continue;
        }
        let edition = edition.unwrap();
        let scratch = Scratch { chosen: copy_of(&group), edition, ..plain() };
        let object = serde_json::from_value(scratch.group(&scratch.name, json!({}))).unwrap();
        let parsed = api::parse(&object, "quorate").unwrap();
        assert_eq!(parsed.pods.edition, expected, "{edition} {tag}");
        let warns = checks::edition(&parsed).is_some_and(|it| it.0 == CheckLevel::Warning);
        assert_eq!(warns, expected == "Standard");
    }
}

#[test]
fn the_quickstart_pulls_one_image() {
    let example = include_str!("../../deploy/examples/small.yaml");
    assert!(example.contains(&format!("image: {}\n", super::scratch::DEFAULT_IMAGE)));
}
