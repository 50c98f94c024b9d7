//! Walks the schemas of all specs. A new field fails here until somebody has thought about its
//! size, and about who may set it. `tests/cluster/manifests.rs` tries the policies on an API
//! server.

use super::schema::schema;
use serde_json::Value;

/// Fields that need a right, each with the words by which a policy reads it.
const GUARDED: &[(&str, &str)] = &[
    ("adminSecret.key", "object.spec.adminSecret.key"),
    ("adminSecret.name", "object.spec.adminSecret.name"),
    ("backup.*", "object.spec.backup == oldObject.spec.backup"),
    ("databases.restoreFrom.line", "has(database.restoreFrom.line)"),
    ("databases.restoreFrom.store.*", "has(database.restoreFrom.store)"),
    ("databases.masterKeyPasswordSecret.*", "has(dyn(database).masterKeyPasswordSecret)"),
    ("configuration", "variables.signIn[side]"),
    ("encryption.*", "'encryption'"),
    ("image", "object.spec.image.startsWith"),
    ("logins.connectionSecret", "login.connectionSecret"),
    ("logins.name", "login.name"),
    ("logins.passwordSecret.key", "login.?passwordSecret.key"),
    ("logins.passwordSecret.name", "login.?passwordSecret.name"),
    ("pod.dnsConfig", "'dnsConfig'"),
    ("pod.dnsPolicy", "'dnsPolicy'"),
    ("pod.env", "'env'"),
    ("pod.envFrom", "'envFrom'"),
    ("pod.hostAliases", "'hostAliases'"),
    ("pod.securityContext", "'securityContext'"),
    ("pod.serviceAccountName", "'serviceAccountName'"),
    ("pod.sidecars", "'sidecars'"),
    ("pod.volumeMounts", "'volumeMounts'"),
    ("pod.volumes", "'volumes'"),
    ("importFrom.*", "object.spec.importFrom == oldObject.spec.importFrom"),
    ("restoreFrom.*", "object.spec.restoreFrom == oldObject.spec.restoreFrom"),
    ("script.job.*", "object.spec.script.job == oldObject.spec.script.job"),
    ("serverObjects.*", "'serverObjects'"),
    ("readOnlyRouting.address", "has(dyn(object.spec).readOnlyRouting.address)"),
    ("stageOf.*", "dyn(object.spec).stageOf == dyn(oldObject.spec).stageOf"),
    ("tls.secretName", "object.spec.tls.secretName"),
    ("twin.card", "object.spec.twin.card == oldObject.spec.twin.card"),
];

/// Fields that need none.
const FREE: &[&str] = &[
    // Only the kubelet reads such a Secret, and sends it to the registry that it is for.
    "pod.imagePullSecrets.name",
    // They say where the group's own instances are reached. Clients still need a password, and a
    // twin checks the certificate.
    "twin.address tls.names services.allowFrom.* twin.leaderAnnotations",
    "traffic.extraSelector services.annotations services.loadBalancerClass services.loadBalancerSourceRanges",
    // They give access to the data of a group that the editor manages
    // (docs/reference/permissions.md), and to no password.
    "logins.databases.name logins.databases.roles readOnly.allowedLogins readOnly.startDeadline \
     verify.database \
     verify.query verify.expect",
    "script.configMap.name script.configMap.files script.configMap.database script.configMap.variables \
     script.configMap.baseline",
    "databases.name databases.restoreFrom.database databases.restoreFrom.pointInTime",
    // Groups and Services of the same namespace.
    "availabilityGroup target leader twin.firstLeader traffic.service traffic.database",
    // The schema lets nobody set these.
    "geo upgradesFrom",
    "production.availabilityGroup production.endpoint stage.availabilityGroup stage.endpoint",
    // The namespace's own quotas and policies judge the pods and claims.
    "pod.affinity.* pod.tolerations.* pod.topologySpreadConstraints.* pod.nodeSelector \
     pod.priorityClassName",
    "logins.connectionSecretMetadata.* pod.annotations pod.labels metadata.annotations metadata.labels resources.limits \
     resources.requests",
    "storage.size storage.maxSize storage.log.size storage.log.maxSize storage.storageClassName",
    // Settings of the group's own instances, and of Quorate's work on them.
    "collation edition certificateRotation acceptDataLoss allowedDifferences retry",
    "update.restart update.window.schedule update.window.timeZone",
];

/// Of the guarded fields, those whose removal needs the right, too.
const GUARDED_REMOVALS: &[(&str, &str)] = &[
    ("adminSecret", "has(object.spec.adminSecret) || !has(oldObject.spec.adminSecret)"),
    ("backup", "has(object.spec.backup) == has(oldObject.spec.backup)"),
    ("configuration", "variables.signIn[1 - side]"),
    ("encryption", "!(field in dyn(oldObject.spec))"),
    ("logins", "variables.connections[0] == variables.connections[1]"),
    ("pod", "variables.pods[0] == variables.pods[1]"),
    ("serverObjects", "!(field in dyn(oldObject.spec))"),
    ("tls", "oldObject.spec.?tls.?secretName"),
    ("twin", "has(object.spec.twin) || !has(oldObject.spec.twin)"),
];

/// Those that anybody may remove. That only ends a use of a Secret or an address, and leaves
/// logins, keys and data as they are.
const FREE_REMOVALS: &str = "databases importFrom readOnlyRouting restoreFrom script.job stageOf";

/// Keys of `spec.configuration`, or their sections, that let nobody in. A setting that weakens TLS
/// gives the editor no password, because clients choose what they accept.
const FREE_SETTINGS: &str = "control. coredump. distributedtransaction. errorlog. extensibility. \
    language. memory. network.forceencryption network.rpcport network.tls sqlagent. telemetry. \
    traceflag.";

/// Parts of a spec that have the same fields as their siblings.
const ALIKE: [&str; 6] = [
    "synchronous",
    "asynchronous",
    "configurationOnly",
    "services.readWrite",
    "services.readOnly",
    "services.twin",
];

fn walk(path: &str, schema: &Value, found: &mut Vec<(String, Value)>) {
    found.push((path.into(), schema.clone()));
    let parent = if ALIKE.contains(&path) {
        path.rsplit_once('.').map_or("", |(parent, _)| parent)
    } else {
        path
    };
    for (name, inner) in schema["properties"].as_object().into_iter().flatten() {
        walk(format!("{parent}.{name}").trim_start_matches('.'), inner, found);
    }
    for inner in ["items", "additionalProperties"].iter().filter_map(|keyword| schema.get(keyword))
    {
        walk(path, inner, found);
    }
}

/// The fields without a fixed set of values, each with whether it has a limit.
fn open_fields() -> Vec<(String, Value, bool)> {
    let mut found = Vec::new();
    for plural in ["availabilitygroups", "backups", "failovers", "rollingupgrades"] {
        walk("", &schema(plural)["properties"]["spec"], &mut found);
    }
    let judged = found.into_iter().filter_map(|(path, schema)| {
        let limit = match schema["type"].as_str() {
            Some("string") | None if schema["enum"].is_null() => "maxLength",
            Some("array") => "maxItems",
            Some("object") if schema["properties"].is_null() => "maxProperties",
            _ => return None,
        };
        Some((path, schema["type"].clone(), schema[limit].is_number()))
    });
    judged.collect()
}

#[test]
fn every_text_list_and_map_has_a_limit() {
    let unlimited: Vec<_> = open_fields()
        .into_iter()
        .filter(|(.., has_limit)| !has_limit)
        .map(|(path, ..)| path)
        .collect();
    // It has no schema, and only those who may create Jobs can set it.
    // `geo` cannot be set.
    assert_eq!(unlimited, ["geo", "script.job.template"]);
}

#[test]
fn every_text_needs_a_right_or_has_a_reason_not_to() {
    let policies = include_str!("../../deploy/policies/policies.yaml");
    GUARDED
        .iter()
        .for_each(|(field, words)| assert!(policies.contains(words), "no policy reads {field}"));
    let known: Vec<_> = GUARDED
        .iter()
        .map(|(field, _)| *field)
        .chain(FREE.iter().flat_map(|line| line.split(' ')))
        .collect();
    for (path, ..) in open_fields().iter().filter(|(_, kind, _)| kind != "array") {
        let covers = |field: &&str| {
            field.strip_suffix('*').map_or(field == path, |start| path.starts_with(start))
        };
        assert!(
            known.iter().any(covers),
            "does spec.{path} name a Secret, an address, an image or a login?"
        );
    }
}

#[test]
fn removing_a_guarded_field_needs_the_right_or_has_a_reason_not_to() {
    let policies = include_str!("../../deploy/policies/policies.yaml");
    for (field, words) in GUARDED_REMOVALS {
        assert!(policies.contains(words), "no policy notices that {field} is gone");
    }
    let judged = GUARDED_REMOVALS.iter().map(|(field, _)| *field).chain(FREE_REMOVALS.split(' '));
    let judged: Vec<_> = judged.collect();
    // The schema requires the image.
    for (field, _) in GUARDED.iter().filter(|(field, _)| *field != "image") {
        assert!(
            judged.iter().any(|it| field.starts_with(it)),
            "what does removing spec.{field} do?"
        );
    }
}

#[test]
fn every_setting_needs_a_right_or_has_a_reason_not_to() {
    let policies = include_str!("../../deploy/policies/policies.yaml");
    let (_, rest) = policies.split_once("line.matches('^(?i)network[.](").unwrap();
    let guarded = rest.split_once(')').unwrap().0.split('|').map(|it| format!("network.{it}"));
    let known: Vec<_> = guarded.chain(FREE_SETTINGS.split(' ').map(String::from)).collect();
    for key in quorate::decide::rollout::configuration::known_keys() {
        assert!(known.iter().any(|it| key.starts_with(it)), "does {key} decide who gets in?");
    }
}
