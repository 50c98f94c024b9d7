//! The settings that are in force while a spec is invalid: each part with an error is taken from
//! the last valid spec.

use super::{
    AvailabilityGroup, FieldErrors, parse,
    parse::parse_leniently,
    size,
    v1alpha1::{AvailabilityGroupSpec, pods::DeletionPolicy},
};
use crate::model::{Group, name::is_same};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// Fields that take effect together. A new image must not arrive without the window that was meant
/// for it, and a new database not without its `restoreFrom`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum SpecPart {
    Pods,
    Databases,
    Backup,
    Logins,
    Failover,
    Services,
    Certificates,
    ServerObjects,
    Encryption,
    Routing,
    Paused,
}

fn part_of(field: &str) -> SpecPart {
    match field.trim_start_matches("spec.").split(['.', '[']).next() {
        Some(
            "databases" | "unlistedDatabases" | "restoreFrom" | "importFrom" | "stageOf" | "twin",
        ) => SpecPart::Databases,
        Some("backup") => SpecPart::Backup,
        Some("logins" | "disableSa") => SpecPart::Logins,
        Some("serverObjects") => SpecPart::ServerObjects,
        Some("encryption") => SpecPart::Encryption,
        Some("readOnlyRouting") => SpecPart::Routing,
        Some("failover") => SpecPart::Failover,
        Some("services" | "upgradesFrom") => SpecPart::Services,
        Some("certificateRotation") => SpecPart::Certificates,
        Some("paused" | "hibernate") => SpecPart::Paused,
        _ => SpecPart::Pods,
    }
}

/// What the operator makes of a spec.
pub struct InForce {
    /// `None`: nothing can be done.
    pub group: Option<Group>,
    /// The valid spec from which the group was read, as JSON.
    pub spec: Option<String>,
    /// What is wrong with the spec of the object.
    pub error: Option<String>,
}

/// Reads a group whose spec may be invalid. `last_valid` is an earlier [`InForce::spec`]; the
/// default is in the status.
pub fn in_force(
    object: &AvailabilityGroup,
    last_valid: Option<&str>,
    prepare_image: &str,
) -> InForce {
    let mut found = with_valid_parts(object, last_valid, prepare_image);
    // An error in another field must not keep a Delete that the user has taken back.
    if let Some(group) = &mut found.group {
        group.pods.delete_volumes =
            object.spec.storage.deletion_policy == Some(DeletionPolicy::Delete);
    }
    found
}

fn with_valid_parts(
    object: &AvailabilityGroup,
    last_valid: Option<&str>,
    prepare_image: &str,
) -> InForce {
    let shrunk = shrunk(object);
    let object = shrunk.as_ref().unwrap_or(object);
    let (group, errors) = parse_leniently(object, prepare_image);
    if errors.0.is_empty() {
        return InForce { group, spec: Some(json!(object.spec).to_string()), error: None };
    }
    let status = object.status.as_ref();
    let last_valid = last_valid.or_else(|| status?.last_valid_spec.as_deref());
    let mixed = last_valid.and_then(|last| {
        let object = with_valid_logins(object, last, &errors)?;
        mix(&object, last, &parse_leniently(&object, prepare_image).1, prepare_image)
    });
    if let Some((group, spec)) = mixed {
        let error =
            format!("{errors}; until then, that part of the spec keeps its last valid settings");
        return InForce { group: Some(group), spec: Some(spec), error: Some(error) };
    }
    let has_served = status
        .and_then(|status| status.election.as_ref())
        .is_some_and(|record| !record.bootstrapping);
    let Some(mut group) = group.filter(|_| has_served) else {
        return InForce { group: None, spec: None, error: Some(errors.to_string()) };
    };
    // They may be labels by which the operator knows its objects.
    group.pods.labels.clear();
    let error = format!("{errors}; until then, Quorate keeps a primary and changes nothing else");
    InForce { group: Some(group), spec: None, error: Some(error) }
}

/// An object that is too large, as the watch delivers it. One that was read directly has to give
/// the same result.
fn shrunk(object: &AvailabilityGroup) -> Option<AvailabilityGroup> {
    let mut spec = json!(object.spec);
    let mut metadata = object.metadata.clone();
    let spec =
        size::shrink(&mut spec, &mut metadata).then(|| serde_json::from_value(spec))?.ok()?;
    Some(AvailabilityGroup { metadata, spec, status: object.status.clone() })
}

/// Replaces each login with an error by its last valid entry, so that the others take effect. No
/// login is removed meanwhile, because the entry with the error may be meant as that one.
fn with_valid_logins(
    object: &AvailabilityGroup,
    last: &str,
    errors: &FieldErrors,
) -> Option<AvailabilityGroup> {
    let is_valid = |index: usize| {
        let entry = format!("spec.logins[{index}]");
        !errors.0.iter().any(|error| error.field.starts_with(&entry))
    };
    let listed = object.spec.logins.iter().enumerate();
    let mut logins: Vec<_> = listed.filter(|(i, _)| is_valid(*i)).map(|it| it.1.clone()).collect();
    if logins.len() < object.spec.logins.len() {
        let mut kept = serde_json::from_str::<AvailabilityGroupSpec>(last).ok()?.logins;
        kept.retain(|kept| logins.iter().all(|login| !is_same(&login.name, &kept.name)));
        logins.extend(kept);
    }
    let spec = AvailabilityGroupSpec { logins, ..object.spec.clone() };
    Some(AvailabilityGroup { spec, ..object.clone() })
}

/// Takes more and more parts from the last valid spec, until the whole is valid.
fn mix(
    object: &AvailabilityGroup,
    last: &str,
    errors: &FieldErrors,
    prepare_image: &str,
) -> Option<(Group, String)> {
    let last: Map<String, Value> = serde_json::from_str(last).ok()?;
    let Value::Object(present) = json!(object.spec) else { return None };
    let parts = |errors: &FieldErrors| {
        errors.0.iter().map(|error| part_of(&error.field)).collect::<BTreeSet<_>>()
    };
    let mut stalled = parts(errors);
    let restores = object.spec.restore_from.is_some()
        || object.spec.databases.iter().any(|it| it.restore_from.is_some());
    if restores && stalled.contains(&SpecPart::Backup) {
        // They would be read from the former store.
        stalled.insert(SpecPart::Databases);
    }
    loop {
        let kept = last.iter().filter(|(field, _)| stalled.contains(&part_of(field)));
        let taken = present.iter().filter(|(field, _)| !stalled.contains(&part_of(field)));
        let spec: Value =
            kept.chain(taken).map(|(field, value)| (field.clone(), value.clone())).collect();
        let mut mixed =
            AvailabilityGroup { spec: serde_json::from_value(spec).ok()?, ..object.clone() };
        // They name the fields that were too large.
        mixed.metadata.annotations = None;
        let mut more = match parse(&mixed, prepare_image) {
            Ok(group) => return Some((group, json!(mixed.spec).to_string())),
            Err(errors) => parts(&errors),
        };
        if more.is_subset(&stalled) {
            // A part that was kept needs what another one had, such as a login its database.
            more = [
                SpecPart::Pods,
                SpecPart::Databases,
                SpecPart::Backup,
                SpecPart::Logins,
                SpecPart::Encryption,
            ]
            .into();
        }
        if more.is_subset(&stalled) {
            return None;
        }
        stalled.extend(more);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(changes: &Value) -> AvailabilityGroup {
        let mut spec = json!({
            "acceptEula": true, "image": "sql:1", "synchronous": { "replicas": 3 }, "databases": [{ "name": "orders" }],
            "logins": [{ "name": "app", "passwordSecret": { "name": "a", "key": "b" }, "databases": [{ "name": "orders" }] }],
            "storage": { "size": "1Gi" }, "resources": { "limits": { "memory": "2Gi" } },
        });
        spec.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        AvailabilityGroup::new("orders", serde_json::from_value(spec).unwrap())
    }

    #[test]
    fn an_error_stalls_its_own_part_and_what_depends_on_it() {
        let backup = json!({ "store": { "endpoint": "s3", "bucket": "b", "secretName": "s" }, "schedule": "never" });
        let update = json!({ "window": { "schedule": "never", "minutes": 60 } });
        let two = json!([{ "name": "orders" }, { "name": "stock" }]);
        let large = json!({ "annotations": { "a": "x".repeat(size::MAX_SPEC_BYTES) } });
        // What is changed at once, and what of it is in force.
        let table = [
            (
                json!({ "backup": backup, "image": "sql:2", "databases": two }),
                json!({ "image": "sql:2", "databases": two }),
            ),
            (
                json!({ "update": update, "image": "sql:2", "databases": two }),
                json!({ "databases": two }),
            ),
            (
                json!({ "restoreFrom": {}, "databases": two, "image": "sql:2" }),
                json!({ "image": "sql:2" }),
            ),
            (json!({ "backup": backup, "restoreFrom": {}, "databases": two }), json!({})),
            (
                json!({ "pod": large, "image": "sql:2", "databases": two }),
                json!({ "databases": two }),
            ),
            (json!({ "databases": [], "paused": true }), json!({ "paused": true })),
            (
                json!({ "image": "", "failover": { "mode": "Manual" } }),
                json!({ "failover": { "mode": "Manual" } }),
            ),
        ];
        let last = in_force(&object(&json!({})), None, "").spec;
        for (changes, taken) in table {
            let found = in_force(&object(&changes), last.as_deref(), "");
            assert!(found.error.is_some(), "{changes}");
            assert_eq!(found.group, Some(parse(&object(&taken), "").unwrap()), "{changes}");
            assert!(
                in_force(&object(&changes), None, "").group.is_none(),
                "no new group is made of {changes}"
            );
        }
    }
}
