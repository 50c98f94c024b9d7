//! What each field of a group's spec means for another group that is made from it: whether the
//! commands copy it, and whether a stage must have production's value. A test compares the table
//! with the schema, so a new field needs a row.

use super::AvailabilityGroup;
use crate::model::{Group, backup, managed::ObjectKind, name::hash};
use CopyPurpose::{Restore, SelfTest, Stage};
use StageRule::{Entries, Equal, MayDiffer, OwnCheck};
use kube::ResourceExt as _;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// For what a group is made from another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyPurpose {
    /// `print-upgrade`: it is to take the original's place.
    Stage,
    /// `restore --into`: it has the original's data, and runs beside it.
    Restore,
    /// `selftest --like`: it gets no data, address or Secret of the original.
    SelfTest,
}

/// How a stage is compared with production. Values come from the parsed spec, so a default equals
/// the same value written out.
#[derive(Clone, Copy)]
pub enum StageRule {
    /// An upgrade is a usual time to change it, or it belongs to one group.
    MayDiffer,
    /// A check of Preflight compares what the field results in.
    OwnCheck,
    /// The values have to be equal.
    Equal(fn(&Group) -> Value),
    /// Each named entry of production has to be equal. The stage may have more.
    Entries(fn(&Group) -> Vec<(String, Value)>),
}

const ALL: &[CopyPurpose] = &[Stage, Restore, SelfTest];
const WITH_DATA: &[CopyPurpose] = &[Stage, Restore];

/// The top-level fields. A command may leave out or replace parts of one that it copies.
pub const FIELDS: &[(&str, &[CopyPurpose], StageRule)] = &[
    ("acceptEula", WITH_DATA, MayDiffer),
    ("adminSecret", WITH_DATA, Equal(admin_secret)),
    ("asynchronous", WITH_DATA, MayDiffer),
    ("backup", WITH_DATA, OwnCheck),
    ("certificateRotation", &[Stage], MayDiffer),
    ("collation", ALL, Equal(|group| json!(group.pods.collation.to_lowercase()))),
    ("configuration", ALL, Entries(configuration)),
    ("configurationOnly", ALL, MayDiffer),
    ("databases", WITH_DATA, OwnCheck),
    ("disableSa", WITH_DATA, Equal(|group| json!(group.disable_sa))),
    ("edition", WITH_DATA, Equal(|group| json!(group.pods.edition))),
    ("encryption", WITH_DATA, Equal(|group| json!(group.managed.backup_certificate))),
    ("failover", ALL, MayDiffer),
    ("hibernate", &[], MayDiffer),
    ("image", ALL, OwnCheck),
    ("importFrom", &[], MayDiffer),
    ("logins", WITH_DATA, Entries(logins)),
    ("metadata", WITH_DATA, MayDiffer),
    ("paused", &[], MayDiffer),
    ("pod", ALL, MayDiffer),
    ("readOnlyRouting", WITH_DATA, Equal(|group| json!(group.managed.routing))),
    ("requiredSynchronizedSecondariesToCommit", ALL, MayDiffer),
    ("resources", ALL, MayDiffer),
    ("restoreFrom", &[], MayDiffer),
    ("secondaryConnections", WITH_DATA, Equal(|group| json!(group.secondary_connections))),
    ("secondaryMaxLagSeconds", WITH_DATA, Equal(|group| json!(group.secondary_max_lag))),
    ("serverObjects", ALL, Entries(server_objects)),
    ("services", WITH_DATA, Equal(services)),
    ("stageOf", &[], OwnCheck),
    ("storage", ALL, MayDiffer),
    ("synchronous", ALL, MayDiffer),
    ("tls", &[Stage], OwnCheck),
    ("twin", &[Stage], OwnCheck),
    ("unlistedDatabases", WITH_DATA, MayDiffer),
    ("update", WITH_DATA, MayDiffer),
    ("upgradesFrom", &[], MayDiffer),
];

/// The spec of a group for another one with this name.
pub fn copy(original: &AvailabilityGroup, purpose: CopyPurpose, name: &str) -> Value {
    let spec = json!(original.spec);
    let copied = FIELDS.iter().filter(|(_, purposes, _)| purposes.contains(&purpose));
    let mut copy =
        copied.filter_map(|(field, ..)| Some((*field, spec.get(field)?.clone()))).collect();
    rename_in_spreading(&mut copy, &original.name_any(), name);
    copy
}

/// Replaces the group name `old` by `new` in pod anti-affinity and topology spread constraints.
pub fn rename_in_spreading(spec: &mut Value, old: &str, new: &str) {
    for mode in ["", "/synchronous", "/asynchronous", "/configurationOnly"] {
        for rules in ["affinity/podAntiAffinity", "topologySpreadConstraints"] {
            if let Some(rules) = spec.pointer_mut(&format!("{mode}/pod/{rules}")) {
                replace_texts(rules, old, new);
            }
        }
    }
}

fn replace_texts(value: &mut Value, old: &str, new: &str) {
    match value {
        Value::String(text) if text == old => *text = new.into(),
        Value::Array(items) => items.iter_mut().for_each(|inner| replace_texts(inner, old, new)),
        Value::Object(fields) => {
            fields.values_mut().for_each(|inner| replace_texts(inner, old, new))
        }
        _ => {}
    }
}

/// The fields in which a difference holds an upgrade.
pub fn compared() -> impl Iterator<Item = &'static str> {
    let compared = FIELDS.iter().filter(|(.., rule)| matches!(rule, Equal(_) | Entries(_)));
    compared.map(|(field, ..)| *field)
}

/// A hash of each compared value, by its field and its entry. The entry of a whole field is empty.
pub fn hashes(group: &Group) -> BTreeMap<String, BTreeMap<String, String>> {
    let of_field = |(field, _, comparison): &(&str, _, StageRule)| {
        let values = match comparison {
            MayDiffer | OwnCheck => return None,
            Equal(value) => vec![(String::new(), value(group))],
            Entries(entries) => entries(group),
        };
        let hashes = values.into_iter().map(|(entry, value)| (entry, hash(&value.to_string())));
        Some((field.to_string(), hashes.collect()))
    };
    FIELDS.iter().filter_map(of_field).collect()
}

fn admin_secret(group: &Group) -> Value {
    json!((!group.pods.admin_generated).then_some(&group.pods.admin_secret))
}

fn configuration(group: &Group) -> Vec<(String, Value)> {
    group.pods.configuration.iter().map(|(key, value)| (key.clone(), json!(value))).collect()
}

/// Preflight compares the Secrets.
fn logins(group: &Group) -> Vec<(String, Value)> {
    let listed = group.logins.iter().filter(|login| login.name.as_str() != backup::LOGIN);
    let entries = listed.map(|login| {
        let mut databases = login.databases.clone();
        databases.values_mut().for_each(|roles| roles.sort());
        (login.name.to_string(), json!(databases))
    });
    entries.collect()
}

fn server_objects(group: &Group) -> Vec<(String, Value)> {
    let spec = &group.managed;
    let settings = spec.settings.iter().flatten();
    let settings = settings.map(|(name, value)| (format!("setting {name}"), json!(value)));
    let scripts = spec.scripts.iter().map(|(name, key)| (format!("script {name}"), json!(key)));
    let logins = spec.copies(ObjectKind::Logins).then(|| ("logins".into(), json!(true)));
    settings.chain(scripts).chain(logins).collect()
}

fn services(group: &Group) -> Value {
    let pods = &group.pods;
    let of_clients = [&pods.read_write, &pods.read_only].map(|service| {
        let kind = service.kind.as_deref().unwrap_or("ClusterIP");
        json!([kind, service.port(), service.node_port, service.annotations, service.more])
    });
    json!([of_clients, pods.full_host_names, pods.allow_from])
}

#[cfg(test)]
mod tests {
    use super::*;
    use kube::CustomResourceExt as _;

    #[test]
    fn every_field_of_the_schema_has_a_row() {
        let crd = json!(AvailabilityGroup::crd());
        let spec = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
        let mut in_schema: Vec<_> = spec["properties"].as_object().unwrap().keys().collect();
        in_schema.sort();
        let in_table: Vec<_> = FIELDS.iter().map(|(field, ..)| *field).collect();
        assert_eq!(in_schema, in_table);
    }
}
