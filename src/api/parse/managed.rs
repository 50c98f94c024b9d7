//! `spec.serverObjects`, `spec.encryption` and `spec.readOnlyRouting`.

use super::{names, services::is_standard, validator::Validator};
use crate::{
    api::v1alpha1::{
        AvailabilityGroupSpec,
        managed::{ServerObjects, Synchronization},
    },
    model::{
        DatabaseName, SecondaryConnections,
        group::has_agent,
        managed::{ManagedSpec, ObjectKind, RouteTo},
        service::SQL_PORT,
        twin::is_address,
    },
};
use std::{collections::BTreeMap, ops::RangeInclusive};

/// Options that something else sets, or that would break the operator's own sessions.
const REFUSED: [(&str, &str); 4] = [
    ("agent xps", "set sqlagent.enabled in spec.configuration"),
    ("allow updates", "remove it: it makes RECONFIGURE fail"),
    ("hadr enabled", "remove it"),
    ("user options", "use SET in the application's sessions"),
];

/// Values with which Quorate could not reach an instance any more, not even to set the option back
/// (SQL Server docs, the pages of these options).
const LOCKING_OUT: [(&str, RangeInclusive<i64>, &str); 6] = [
    ("user connections", 1..=i64::MAX, "use 0, and limit connections in the application's pools"),
    ("max server memory", 1..=1_023, "use at least 1024; the unit is MB"),
    ("max worker threads", 1..=255, "use 0, or at least 256"),
    ("min memory per query", 65_537..=i64::MAX, "use at most 65536; the unit is KB"),
    ("network packet size", 16_384..=i64::MAX, "use at most 16383, the limit with TLS"),
    ("query governor cost limit", 1..=99, "use 0, or at least 100"),
];

/// `by_default`: logins and jobs are synchronized unless the spec says otherwise.
pub(super) fn managed(
    validator: &mut Validator,
    spec: &AvailabilityGroupSpec,
    by_default: bool,
) -> ManagedSpec {
    let objects = spec.server_objects.as_deref();
    let copied = copied(validator, spec, &objects.cloned().unwrap_or_default(), by_default);
    let mut certificates = Vec::new();
    for (i, it) in spec.encryption.iter().flat_map(|it| &it.certificates).enumerate() {
        names::object(
            validator,
            &format!("spec.encryption.certificates[{i}].secretName"),
            &it.secret_name,
        );
        if !certificates.contains(&it.secret_name) {
            certificates.push(it.secret_name.clone());
        }
    }
    let backup_certificate = spec.backup.as_ref().and_then(|it| it.encryption_certificate.clone());
    validator.require(
        backup_certificate.as_ref().is_none_or(|it| certificates.contains(it)),
        "spec.backup.encryptionCertificate",
        "is not one of spec.encryption.certificates",
        "add its Secret there",
    );
    validator.require(
        spec.import_from.as_ref().is_none_or(|it| it.server_objects_secret.is_none())
            || copied.contains_key(&ObjectKind::Logins),
        "spec.importFrom.serverObjectsSecret",
        "needs synchronized logins",
        "set spec.serverObjects.logins to Synchronize, and agentJobs for its jobs",
    );
    let master_keys = spec.databases.iter().enumerate().filter_map(|(i, database)| {
        let secret = database.master_key_password_secret.as_ref()?;
        let field = format!("spec.databases[{i}].masterKeyPasswordSecret");
        Some((
            DatabaseName::new(&database.name).ok()?,
            names::secret_key(validator, &field, secret),
        ))
    });
    ManagedSpec {
        master_keys: master_keys.collect(),
        settings: objects.map(|it| settings(validator, it)),
        copied,
        keeps_logins_apart: false,
        scripts: objects.map(|it| scripts(validator, it)).unwrap_or_default(),
        certificates,
        backup_certificate,
        routing: routing(validator, spec),
        reinstate: objects.and_then(|it| it.reinstate),
    }
}

fn number(text: &str) -> Option<i64> {
    match text.trim().to_lowercase().as_str() {
        "true" | "on" => Some(1),
        "false" | "off" => Some(0),
        digits => digits.parse::<i32>().ok().map(Into::into),
    }
}

/// Names and ranges differ between versions, so each instance is asked for them.
fn settings(validator: &mut Validator, objects: &ServerObjects) -> BTreeMap<String, i64> {
    let mut settings = BTreeMap::new();
    for (written, value) in &objects.settings {
        let field = format!("spec.serverObjects.settings['{written:.60}']");
        let lower = written.to_lowercase().replace('_', " ");
        let name = match lower.split('(').next().unwrap_or_default().trim() {
            "maxdop" => "max degree of parallelism",
            "xp cmdshell" => "xp_cmdshell",
            name => name,
        };
        let Some(value) = value.text().as_deref().and_then(number) else {
            validator.reject(field, "must be a whole number, true or false", "leave out any unit");
            continue;
        };
        if let Some((_, remedy)) = REFUSED.iter().find(|(refused, _)| *refused == name) {
            validator.reject(&field, "cannot be set here", *remedy);
        }
        let locks_out =
            LOCKING_OUT.iter().find(|(it, values, _)| *it == name && values.contains(&value));
        if let Some((.., remedy)) = locks_out {
            validator.reject(&field, format!("is {value}, which could lock Quorate out"), *remedy);
        }
        validator.require(
            name != "contained database authentication" || value != 0,
            &field,
            "is turned on for databases that need it",
            "remove it",
        );
        validator.require(
            settings.insert(name.into(), value).is_none(),
            &field,
            "is listed twice",
            "remove one",
        );
    }
    settings
}

fn copied(
    validator: &mut Validator,
    spec: &AvailabilityGroupSpec,
    objects: &ServerObjects,
    by_default: bool,
) -> BTreeMap<ObjectKind, Vec<String>> {
    let mut exclude = objects.exclude.clone().unwrap_or_default();
    let mut copied = BTreeMap::new();
    let configuration = names::configuration(&mut Validator::default(), &spec.configuration);
    let is_synchronized = |chosen| chosen == Synchronization::Synchronize;
    if objects.logins.map_or(by_default, is_synchronized) {
        copied.insert(ObjectKind::Logins, exclude.logins);
    }
    if objects.agent_jobs.map_or(by_default && has_agent(&configuration), is_synchronized) {
        validator.require(
            has_agent(&configuration),
            "spec.serverObjects.agentJobs",
            "needs SQL Server Agent",
            "set sqlagent.enabled to true in spec.configuration",
        );
        // SQL Server makes this one on each instance.
        exclude.agent_jobs.push("syspolicy_purge_history".into());
        copied.insert(ObjectKind::Jobs, exclude.agent_jobs);
    }
    copied
}

fn scripts(validator: &mut Validator, objects: &ServerObjects) -> Vec<(String, (String, String))> {
    let mut scripts: Vec<(String, _)> = Vec::new();
    for (i, script) in objects.scripts.iter().enumerate() {
        let field = format!("spec.serverObjects.scripts[{i}]");
        let name = script.name.trim().to_lowercase();
        validator.require(
            scripts.iter().all(|(other, _)| *other != name),
            &format!("{field}.name"),
            "is listed twice",
            "rename one",
        );
        names::object(validator, &format!("{field}.secretName"), &script.secret_name);
        scripts.push((name, (script.secret_name.clone(), script.key.clone())));
    }
    scripts
}

fn routing(validator: &mut Validator, spec: &AvailabilityGroupSpec) -> Option<RouteTo> {
    let routing = spec.read_only_routing.as_ref()?;
    let is_readable = !is_standard(spec)
        && spec.secondary_connections != Some(SecondaryConnections::No)
        && spec.synchronous.replicas > 1;
    validator.require(
        is_readable,
        "spec.readOnlyRouting",
        "needs a readable synchronous secondary, so neither edition Standard, nor \
         secondaryConnections No, nor a single synchronous replica",
        "change that, or remove it",
    );
    let address = routing.address.as_deref().unwrap_or_default().trim().to_lowercase();
    if address.is_empty() {
        return Some(RouteTo::Pods);
    }
    // As in a routing URL, or in a connection string.
    let address = address.trim_start_matches("tcp:").trim_matches('/');
    let (host, port) = address
        .split_once([':', ','])
        .map_or((address, Ok(SQL_PORT)), |(host, port)| (host, port.trim().parse()));
    let port = port.ok().filter(|port| *port != 0 && is_address(host));
    validator.require(
        port.is_some(),
        "spec.readOnlyRouting.address",
        "must be a host or host:port",
        "use a value such as sql-ro.shop.example:1433",
    );
    Some(RouteTo::Address { host: host.into(), port: port? })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_wrong_value_is_refused_with_its_field() {
        let objects = |it| json!({ "serverObjects": it });
        let store = json!({ "endpoint": "s3", "bucket": "b", "secretName": "s" });
        for (more, field) in [
            (objects(json!({ "agentJobs": "Synchronize" })), "serverObjects.agentJobs"),
            (objects(json!({ "settings": { "a": "4GB" } })), "serverObjects.settings['a']"),
            (
                objects(json!({ "settings": { "A (MB)": 1, "a": 2 } })),
                "serverObjects.settings['a']",
            ),
            (
                objects(json!({ "settings": { "User Options": 2 } })),
                "serverObjects.settings['User Options']",
            ),
            (json!({ "readOnlyRouting": {}, "edition": "Standard" }), "readOnlyRouting"),
            (json!({ "readOnlyRouting": {}, "secondaryConnections": "No" }), "readOnlyRouting"),
            (json!({ "readOnlyRouting": { "address": "ro:sql" } }), "readOnlyRouting.address"),
            (
                json!({ "backup": { "store": store, "encryptionCertificate": "tde" } }),
                "backup.encryptionCertificate",
            ),
        ] {
            let mut spec = json!({
                "acceptEula": true, "image": "sql", "synchronous": { "replicas": 2 },
                "storage": { "size": "1Gi" }, "resources": {},
            });
            spec.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
            let mut validator = Validator::default();
            managed(&mut validator, &serde_json::from_value(spec).unwrap(), true);
            let fields: Vec<_> = validator.0.into_iter().map(|error| error.field).collect();
            assert_eq!(fields, [format!("spec.{field}")]);
        }
    }
}
