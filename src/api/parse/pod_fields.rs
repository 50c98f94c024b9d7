//! Checks the variables, volumes and sidecars that a spec adds to pods.

use super::{names, validator::Validator};
use crate::{
    api::v1alpha1::pods::{PodField, PodTemplate},
    model::{group::ENDPOINT_PORT, service::SQL_PORT},
};
use jiff::tz::TimeZone;
use k8s_openapi::api::core::v1::{
    Container, EnvFromSource, EnvVar, HostAlias, PodDNSConfig, PodSecurityContext, Volume,
    VolumeMount,
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use std::{collections::BTreeSet, path::Path};

/// Quorate's own names, in replicas and drills. So are all that begin with `quorate-`.
const CONTAINERS: [&str; 2] = ["mssql", "prepare"];
const VOLUMES: [&str; 7] =
    ["authorities", "certificate", "data", "log", "passwords", "store", "tls"];
/// Variables that Quorate sets, or that move what it relies on, each with its remedy.
const VARIABLES: [(&str, &str); 16] = [
    ("ACCEPT_EULA", "use spec.acceptEula"),
    ("MSSQL_AGENT_ENABLED", "set sqlagent.enabled in spec.configuration"),
    ("MSSQL_COLLATION", "use spec.collation"),
    ("MSSQL_DATA_DIR", "use spec.storage"),
    ("MSSQL_ENABLE_HADR", "remove it"),
    ("MSSQL_IP_ADDRESS", "use spec.services"),
    ("MSSQL_LOG_DIR", "use spec.storage.log"),
    ("MSSQL_MASTER_DATA_FILE", "use spec.storage"),
    ("MSSQL_MASTER_LOG_FILE", "use spec.storage"),
    ("MSSQL_MEMORY_LIMIT_MB", "set memory.memorylimitmb in spec.configuration"),
    ("MSSQL_PID", "use spec.edition"),
    ("MSSQL_SA_PASSWORD", "use spec.adminSecret"),
    ("MSSQL_SA_PASSWORD_FILE", "use spec.adminSecret"),
    ("MSSQL_TCP_PORT", "use spec.services.readWrite.port"),
    ("PAL_PROGRAM_INFO", "remove it"),
    ("SA_PASSWORD", "use spec.adminSecret"),
];
/// No mount may be at, above or below one of these.
const PATHS: [&str; 9] = [
    "/opt/mssql/bin",
    "/var/opt/mssql-log",
    "/var/opt/mssql-tls",
    "/var/opt/mssql/.system",
    "/var/opt/mssql/data",
    "/var/opt/mssql/mssql.conf",
    "/var/opt/mssql/secrets/machine-key",
    "/var/opt/mssql/security/ca-certificates",
    "/var/opt/quorate",
];

/// The fields as Kubernetes takes them. `at` is their place in the spec.
pub(super) fn checked(validator: &mut Validator, at: &str, mut pod: PodTemplate) -> PodTemplate {
    let of_sidecars = pod.sidecars.iter_mut().filter_map(|it| it.0.get_mut("env")?.as_array_mut());
    for variable in pod.env.iter_mut().map(|it| &mut it.0).chain(of_sidecars.flatten()) {
        if let Some(value @ (Value::Bool(_) | Value::Number(_))) = variable.get_mut("value") {
            *value = value.to_string().into();
        }
    }
    for (field, it) in list(validator, at, "env", &pod.env) {
        variable(validator, &field, &it);
    }
    for (field, it) in list::<EnvFromSource>(validator, at, "envFrom", &pod.env_from) {
        let names = [it.config_map_ref.map(|it| it.name), it.secret_ref.map(|it| it.name)];
        match &names {
            [Some(name), None] | [None, Some(name)] => names::object(validator, &field, name),
            _ => validator.reject(field, "needs either configMapRef or secretRef", "set one"),
        }
    }
    let mut volumes = BTreeSet::new();
    for (field, it) in list::<Volume>(validator, at, "volumes", &pod.volumes) {
        new_name(validator, &field, &it.name, &VOLUMES, &mut volumes);
    }
    for (field, it) in list(validator, at, "volumeMounts", &pod.volume_mounts) {
        mount(validator, &field, &it, &volumes);
    }
    let mut containers = BTreeSet::new();
    for (field, it) in list::<Container>(validator, at, "sidecars", &pod.sidecars) {
        new_name(validator, &field, &it.name, &CONTAINERS, &mut containers);
        sidecar(validator, &field, &it, &volumes);
    }
    list::<HostAlias>(validator, at, "hostAliases", &pod.host_aliases);
    if let Some(context) = &pod.security_context {
        typed::<PodSecurityContext>(validator, &format!("{at}.securityContext"), context);
    }
    if let Some(config) = &pod.dns_config {
        typed::<PodDNSConfig>(validator, &format!("{at}.dnsConfig"), config);
    }
    let resolves = match pod.dns_policy.as_deref() {
        None | Some("" | "ClusterFirst") => true,
        Some(policy) => policy == "None" && pod.dns_config.is_some(),
    };
    validator.require(
        resolves,
        &format!("{at}.dnsPolicy"),
        "must let replicas find each other",
        "use ClusterFirst, or None with a dnsConfig",
    );
    if let Some(name) = pod.service_account_name.as_ref().filter(|name| !name.is_empty()) {
        names::object(validator, &format!("{at}.serviceAccountName"), name);
    }
    pod
}

/// The items that have their type, each with its place in the spec.
fn list<T: DeserializeOwned + Serialize>(
    validator: &mut Validator,
    at: &str,
    name: &str,
    items: &[PodField],
) -> Vec<(String, T)> {
    let read = |(i, item)| {
        let field = format!("{at}.{name}[{i}]");
        typed(validator, &field, item).map(|item| (field, item))
    };
    items.iter().enumerate().filter_map(read).collect()
}

fn typed<T: DeserializeOwned + Serialize>(
    validator: &mut Validator,
    field: &str,
    PodField(given): &PodField,
) -> Option<T> {
    let remedy = "write it as in a pod (kubectl explain pod.spec)";
    let mut given = given.clone();
    // Kubernetes takes a number as a quantity, and the library does not.
    for pointer in ["/resources/limits", "/resources/requests"] {
        let amounts = given.pointer_mut(pointer).and_then(Value::as_object_mut);
        for (_, amount) in amounts.into_iter().flatten().filter(|(_, it)| it.is_number()) {
            *amount = amount.to_string().into();
        }
    }
    let read = T::deserialize(&given)
        .map_err(|error| validator.reject(field, format!("has an {error}"), remedy))
        .ok()?;
    if let Some(path) = unknown_field(&given, &json!(read)) {
        validator.reject(format!("{field}{path}"), "is not a known field", remedy);
    }
    Some(read)
}

/// The path of a field that was lost in reading.
fn unknown_field(given: &Value, read: &Value) -> Option<String> {
    match given {
        Value::Object(fields) => fields.iter().find_map(|(name, value)| match read.get(name) {
            Some(read) => Some(format!(".{name}{}", unknown_field(value, read)?)),
            None => (!value.is_null()).then(|| format!(".{name}")),
        }),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .find_map(|(i, item)| Some(format!("[{i}]{}", unknown_field(item, read.get(i)?)?))),
        _ => None,
    }
}

fn new_name(
    validator: &mut Validator,
    field: &str,
    name: &str,
    reserved: &[&str],
    taken: &mut BTreeSet<String>,
) {
    let field = format!("{field}.name");
    names::object(validator, &field, name);
    let is_reserved = reserved.contains(&name) || name.starts_with("quorate-");
    validator.require(!is_reserved, &field, "is reserved for Quorate", "choose another name");
    validator.require(taken.insert(name.into()), &field, "is listed twice", "rename one");
}

fn variable(validator: &mut Validator, field: &str, variable: &EnvVar) {
    validator.require(!variable.name.is_empty(), field, "has no name", "set one");
    if let Some((name, remedy)) = VARIABLES.iter().find(|(name, _)| *name == variable.name) {
        validator.reject(field, format!("sets {name}, which Quorate manages"), *remedy);
    }
    // The C library takes an unknown zone for UTC, without a word.
    if let Some(zone) = variable.value.as_ref().filter(|_| variable.name == "TZ") {
        let name = zone.trim_start_matches(':');
        let is_known = TimeZone::get(name).is_ok_and(|it| it.iana_name() == Some(name));
        validator.require(
            is_known,
            field,
            &format!("sets TZ to {zone:?}, which is not a time zone"),
            "use an IANA name in its exact case, such as Europe/Berlin",
        );
    }
}

fn mount(validator: &mut Validator, field: &str, mount: &VolumeMount, volumes: &BTreeSet<String>) {
    validator.require(
        volumes.contains(&mount.name),
        &format!("{field}.name"),
        "is not one of volumes",
        "add it there",
    );
    let field = format!("{field}.mountPath");
    let path = Path::new(&mount.mount_path);
    let is_plain = path.has_root() && path.iter().all(|part| part != "..");
    validator.require(is_plain, &field, "must be an absolute path without ..", "correct it");
    if let Some(own) =
        PATHS.iter().find(|own| path.starts_with(own) || Path::new(own).starts_with(path))
    {
        validator.reject(field, format!("hides files in {own}"), "mount it elsewhere");
    }
}

fn sidecar(
    validator: &mut Validator,
    field: &str,
    sidecar: &Container,
    volumes: &BTreeSet<String>,
) {
    validator.require(sidecar.image.is_some(), field, "has no image", "set one");
    validator.require(
        sidecar.restart_policy.as_deref().is_none_or(|it| it == "Always"),
        &format!("{field}.restartPolicy"),
        "must be Always, for a native sidecar",
        "correct it, or remove it",
    );
    for port in sidecar.ports.iter().flatten() {
        let is_taken = [SQL_PORT, ENDPOINT_PORT].map(i32::from).contains(&port.container_port)
            || matches!(port.name.as_deref(), Some("sql" | "mirroring"));
        validator.require(
            !is_taken,
            &format!("{field}.ports"),
            "has a port name or number of SQL Server",
            "choose another one",
        );
    }
    for (i, mount) in sidecar.volume_mounts.iter().flatten().enumerate() {
        validator.require(
            mount.name == "data" || volumes.contains(&mount.name),
            &format!("{field}.volumeMounts[{i}].name"),
            "is neither data nor one of volumes",
            "add it there",
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(pod: Value) -> (Value, Vec<String>) {
        let mut validator = Validator::default();
        let pod = checked(&mut validator, "pod", serde_json::from_value(pod).unwrap());
        (json!(pod), validator.0.into_iter().map(|error| error.field).collect())
    }

    #[test]
    fn a_wrong_value_is_refused_with_its_field() {
        let mount = |path| {
            let mount = json!({ "name": "v", "mountPath": path });
            json!({ "volumes": [{ "name": "v" }], "volumeMounts": [mount] })
        };
        let variable = |name, value| json!({ "env": [{ "name": name, "value": value }] });
        let sidecar = |field: &str, value| json!({ "sidecars": [{ "name": "s", "image": "i", field: value }] });
        for (pod, field) in [
            (mount("/var/opt/mssql-ad"), None),
            (mount("/var/opt/mssql/secrets/mssql.keytab"), None),
            (mount("/var/opt//mssql/"), Some("volumeMounts[0].mountPath")),
            (mount("/var/opt/mssql/data/x"), Some("volumeMounts[0].mountPath")),
            (mount("/var/opt/quorate"), Some("volumeMounts[0].mountPath")),
            (mount("/tmp/../var"), Some("volumeMounts[0].mountPath")),
            (variable("TZ", "Europe/Berlin"), None),
            (variable("TZ", "UTC"), None),
            (variable("TZ", "europe/berlin"), Some("env[0]")),
            (variable("MSSQL_TCP_PORT", "1"), Some("env[0]")),
            (json!({ "volumes": [{ "name": "tls" }] }), Some("volumes[0].name")),
            (json!({ "dnsPolicy": "Default" }), Some("dnsPolicy")),
            (json!({ "securityContext": { "user": 1 } }), Some("securityContext.user")),
            (sidecar("resources", json!({ "limits": { "cpu": 1 } })), None),
            (sidecar("restartPolicy", json!("Always")), None),
            (sidecar("restartPolicy", json!("Never")), Some("sidecars[0].restartPolicy")),
            (json!({ "envFrom": [{ "secretRef": { "name": "a" }, "prefix": "A_" }] }), None),
            (json!({ "envFrom": [{ "secretRef": {} }] }), Some("envFrom[0]")),
            (json!({ "envFrom": [{ "prefix": "A_" }] }), Some("envFrom[0]")),
            (sidecar("name", json!("mssql")), Some("sidecars[0].name")),
            (sidecar("args", json!("one")), Some("sidecars[0]")),
            (sidecar("ports", json!([{ "port": 1 }])), Some("sidecars[0].ports[0].port")),
            (sidecar("ports", json!([{ "containerPort": 1433 }])), Some("sidecars[0].ports")),
        ] {
            let expected = Vec::from_iter(field.map(|field| format!("pod.{field}")));
            assert_eq!(check(pod.clone()).1, expected, "{pod}");
        }
    }

    #[test]
    fn a_value_without_quotes_is_text() {
        let (pod, errors) = check(json!({ "env": [{ "name": "MSSQL_LCID", "value": 1031 }] }));
        assert_eq!((&pod["env"][0]["value"], errors), (&json!("1031"), vec![]));
    }
}
