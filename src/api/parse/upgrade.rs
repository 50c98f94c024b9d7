//! Translates the spec of a `RollingUpgrade` into the model.

use super::{FieldErrors, names, validator::Validator};
use crate::{
    api::v1alpha1::{
        RollingUpgradeSpec,
        rolling_upgrade::{
            self as spec, ApprovalMode, DEFAULT_DRAIN_SECONDS, DEFAULT_READ_ONLY_SECONDS,
            DEFAULT_SCRIPT_SECONDS, OldPods, OnFailure, RollingUpgrade, UpgradeSlot,
        },
    },
    model::{
        GroupName,
        upgrade::{AGENT_JOBS, Approval, DesiredUpgrade, Script, Verification},
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Reads an upgrade. Errors: the problems of the spec. Wrong groups or a wrong script hide those of
/// the fields after them.
pub fn parse_upgrade(object: &RollingUpgrade) -> Result<DesiredUpgrade, FieldErrors> {
    let mut validator = Validator::default();
    let spec = &object.spec;
    let read_only = spec.read_only.clone().unwrap_or_default();
    let seconds = |value: Option<i32>, unless: i32| {
        Duration::from_secs(value.unwrap_or(unless).max(0).unsigned_abs().into())
    };
    let production = slot(&mut validator, "spec.production", &spec.production);
    let stage = slot(&mut validator, "spec.stage", &spec.stage);
    differ(&mut validator, spec);
    let database = traffic(&mut validator, spec);
    let (Some(production), Some(stage)) = (production, stage) else {
        return Err(FieldErrors(validator.0));
    };
    let given = spec.script.as_ref();
    let Some(script) = given.map_or(Some(Script::Nothing), |own| script(&mut validator, own))
    else {
        return Err(FieldErrors(validator.0));
    };
    let desired = DesiredUpgrade {
        name: object.metadata.name.clone().unwrap_or_default(),
        namespace: object.metadata.namespace.clone().unwrap_or_default(),
        uid: object.metadata.uid.clone().unwrap_or_default(),
        slots: [production, stage],
        geo: spec.geo.is_some(),
        traffic: spec.traffic.service.clone(),
        extra_selector: extra_selector(&mut validator, &spec.traffic),
        database,
        restarts_old_pods: spec.traffic.old_pods != Some(OldPods::Keep)
            && spec.production.endpoint.is_some(),
        allows_stage_writes: Some(spec.allow_stage_writes.unwrap_or_default()),
        transport: spec.transport,
        script,
        script_time: seconds(given.and_then(|own| own.timeout_seconds), DEFAULT_SCRIPT_SECONDS),
        pauses: given.and_then(|script| script.on_failure) == Some(OnFailure::Pause),
        verify: verifications(&mut validator, "spec.verify", &spec.verify),
        rehearsal: spec.rehearsal,
        read_only: seconds(read_only.maximum_seconds, DEFAULT_READ_ONLY_SECONDS),
        drain: seconds(read_only.drain_seconds, DEFAULT_DRAIN_SECONDS),
        start_deadline: read_only.start_deadline.as_ref().map(|time| time.0.as_second()),
        is_immediate: read_only.immediate.unwrap_or_default(),
        allowed: read_only
            .allowed_logins
            .iter()
            .enumerate()
            .filter_map(|(i, login)| {
                names::login(&mut validator, &format!("spec.readOnly.allowedLogins[{i}]"), login)
            })
            .collect(),
        manual: manual(spec),
        approved: spec.approved.iter().copied().collect(),
        abort: spec.abort.unwrap_or_default(),
        discards: spec.discard_stage_writes.unwrap_or_default(),
        allowed_differences: allowed_differences(&mut validator, spec),
        retry: spec.retry.as_ref().map(|value| validator.text("spec.retry", value)),
    };
    validator.require(
        desired.drain < desired.read_only,
        "spec.readOnly.drainSeconds",
        "must be less than spec.readOnly.maximumSeconds",
        "lower it, or allow more time",
    );
    if validator.0.is_empty() { Ok(desired) } else { Err(FieldErrors(validator.0)) }
}

/// A field may be written with `spec.` before it, as messages have it.
fn allowed_differences(validator: &mut Validator, spec: &RollingUpgradeSpec) -> BTreeSet<String> {
    let known: Vec<_> = crate::api::fields::compared().chain([AGENT_JOBS]).collect();
    let mut fields = BTreeSet::new();
    for (i, given) in spec.allowed_differences.iter().enumerate() {
        let name = given.trim().trim_start_matches("spec.");
        match known.iter().find(|field| field.eq_ignore_ascii_case(name)) {
            Some(field) => drop(fields.insert(field.to_string())),
            None => validator.reject(
                format!("spec.allowedDifferences[{i}]"),
                format!("{given:?} is not compared"),
                format!("remove it, or use one of {}", known.join(", ")),
            ),
        }
    }
    fields
}

fn extra_selector(validator: &mut Validator, traffic: &spec::Traffic) -> BTreeMap<String, String> {
    let field = "spec.traffic.extraSelector";
    let is_used = traffic.service.is_some() || traffic.extra_selector.is_empty();
    validator.require(is_used, field, "applies only to spec.traffic.service", "remove it");
    // The API server checks the rest, in the dry run. These would be read as a part of a query.
    let is_plain =
        |text: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || "-_./".contains(c));
    let mut labels = BTreeMap::new();
    for (key, value) in &traffic.extra_selector {
        let field = format!("{field}[{key:?}]");
        let value = validator.text(&field, value);
        let is_label = !key.is_empty() && is_plain(key) && is_plain(&value);
        validator.require(is_label, &field, "is no label", "copy one of the application's pods");
        labels.insert(key.clone(), value);
    }
    labels
}

/// Checks `spec.traffic`, and returns its `database`.
fn traffic(validator: &mut Validator, spec: &RollingUpgradeSpec) -> Option<GroupName> {
    let spec::Traffic { service, database, old_pods, .. } = &spec.traffic;
    if let Some(service) = service {
        names::object(validator, "spec.traffic.service", service);
    }
    validator.require(
        service.is_some() || database.is_some(),
        "spec.traffic.service",
        "is missing",
        "set it, or spec.traffic.database",
    );
    let endpoints = [&spec.production.endpoint, &spec.stage.endpoint];
    let given = endpoints.into_iter().flatten().count();
    let are_needed = service.is_some() || *old_pods == Some(OldPods::Restart) || given > 0;
    validator.require(
        !are_needed || given == endpoints.len(),
        "spec.production.endpoint",
        "and spec.stage.endpoint are needed together, and for spec.traffic.service or oldPods: Restart",
        "name the Service of each version",
    );
    let field = "spec.traffic.database";
    let database = database.as_ref()?;
    validator.require(
        *database != spec.stage.availability_group,
        field,
        "is the stage's name",
        "use production's, or a name that no group has",
    );
    names::of_group(validator, field, database)
}

fn slot(
    validator: &mut Validator,
    field: &str,
    slot: &UpgradeSlot,
) -> Option<(GroupName, Option<String>)> {
    let endpoint = slot.endpoint.as_deref().map(str::trim);
    if let Some(endpoint) = endpoint {
        names::object(validator, &format!("{field}.endpoint"), endpoint);
    }
    let field = format!("{field}.availabilityGroup");
    let name = GroupName::new(&slot.availability_group);
    let name = name
        .map_err(|error| validator.reject(field, error.to_string(), "name an AvailabilityGroup"))
        .ok()?;
    Some((name, endpoint.map(Into::into)))
}

fn differ(validator: &mut Validator, spec: &RollingUpgradeSpec) {
    validator.require(
        spec.production.availability_group != spec.stage.availability_group,
        "spec.stage.availabilityGroup",
        "must differ from spec.production.availabilityGroup",
        "name the new version's group",
    );
    if spec.production.endpoint.is_none() {
        return;
    }
    validator.require(
        spec.production.endpoint != spec.stage.endpoint,
        "spec.stage.endpoint",
        "must differ from spec.production.endpoint",
        "name the new version's Service",
    );
    validator.require(
        ![&spec.production.endpoint, &spec.stage.endpoint].contains(&&spec.traffic.service),
        "spec.traffic.service",
        "must differ from the endpoints",
        "choose another name",
    );
}

fn script(validator: &mut Validator, script: &spec::Script) -> Option<Script> {
    match (&script.config_map, &script.job) {
        (Some(files), None) => {
            names::object(validator, "spec.script.configMap.name", &files.name);
            let database = match &files.database {
                Some(name) => {
                    Some(names::database(validator, "spec.script.configMap.database", name)?)
                }
                None => None,
            };
            Some(Script::Files {
                config_map: files.name.clone(),
                database,
                files: files.files.clone(),
                variables: variables(validator, files),
                baseline: files.baseline.clone(),
            })
        }
        (None, Some(job)) => Some(Script::Job(job.template.clone())),
        _ => {
            validator.reject(
                "spec.script",
                "must have exactly one of configMap and job",
                "set only one",
            );
            None
        }
    }
}

fn variables(validator: &mut Validator, files: &spec::ScriptFiles) -> BTreeMap<String, String> {
    let mut seen = BTreeSet::new();
    let read = files.variables.iter().map(|(name, value)| {
        let field = format!("spec.script.configMap.variables[{name:?}]");
        let is_name = (1..=128).contains(&name.len())
            && name.chars().all(|c| c.is_alphanumeric() || "_-.:".contains(c));
        validator.require(
            is_name,
            &field,
            "is not a valid variable name",
            "write environment for $(environment)",
        );
        validator.require(
            seen.insert(name.to_lowercase()),
            &field,
            "is set twice",
            "remove one (names are case-insensitive)",
        );
        (name.clone(), validator.text(&field, value))
    });
    read.collect()
}

pub(super) fn verifications(
    validator: &mut Validator,
    field: &str,
    all: &[spec::Verification],
) -> Vec<Verification> {
    let found = all.iter().enumerate().filter_map(|(i, wanted)| {
        let database =
            names::database(validator, &format!("{field}[{i}].database"), &wanted.database)?;
        let expect = validator.text(&format!("{field}[{i}].expect"), &wanted.expect);
        Some(Verification { database, query: wanted.query.clone(), expect })
    });
    found.collect()
}

fn manual(spec: &RollingUpgradeSpec) -> BTreeSet<Approval> {
    let approvals = spec.approvals.clone().unwrap_or_default();
    let modes = [
        (approvals.start, Approval::Start),
        (approvals.switch, Approval::Switch),
        (approvals.retire, Approval::Retire),
    ];
    modes
        .into_iter()
        .filter(|(mode, _)| *mode == Some(ApprovalMode::Manual))
        .map(|(_, approval)| approval)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn upgrade(change: impl FnOnce(&mut serde_json::Value)) -> RollingUpgrade {
        let slot = |group: &str, endpoint: &str| json!({ "availabilityGroup": group, "endpoint": endpoint });
        let mut object = json!({
            "apiVersion": "quorate.dev/v1alpha1", "kind": "RollingUpgrade",
            "metadata": { "name": "shop-v2", "namespace": "shop", "uid": "1" },
            "spec": {
                "production": slot("orders", "shop-v1"), "stage": slot("orders-v2", "shop-v2"),
                "traffic": { "service": "shop" }, "script": { "configMap": { "name": "shop-v2-sql" } },
            },
        });
        change(&mut object["spec"]);
        serde_json::from_value(object).unwrap()
    }

    #[test]
    fn what_is_left_out_has_its_usual_value() {
        let desired = parse_upgrade(&upgrade(|_| {})).unwrap();
        let times =
            [desired.read_only, desired.drain, desired.script_time].map(|time| time.as_secs());
        assert_eq!(times, [900, 10, 600]);
        assert!(
            desired.manual.is_empty()
                && desired.approved.is_empty()
                && !desired.abort
                && !desired.pauses
        );
    }

    #[test]
    fn everything_that_cannot_be_is_refused_at_once_with_field_and_remedy() {
        let wrong = upgrade(|spec| {
            spec["stage"] = spec["production"].clone();
            spec["traffic"]["service"] = "shop-v1".into();
            spec["traffic"]["extraSelector"] = json!({ "tier": "web,app=other" });
            spec["readOnly"] =
                json!({ "maximumSeconds": 10, "drainSeconds": 10, "allowedLogins": ["sa"] });
            spec["verify"] = json!([{ "database": "master", "query": "SELECT 1", "expect": "1" }]);
        });
        let message = parse_upgrade(&wrong).unwrap_err().to_string();
        for field in [
            "spec.stage.availabilityGroup",
            "spec.stage.endpoint",
            "spec.traffic.service",
            "spec.traffic.extraSelector",
            "spec.readOnly.drainSeconds",
            "spec.readOnly.allowedLogins[0]",
            "spec.verify[0].database",
        ] {
            assert!(message.contains(field), "{field} is not in: {message}");
        }
        let everything = upgrade(|spec| {
            spec["production"]["endpoint"] = "?".into();
            spec["script"]["configMap"]["name"] = "a/../b".into();
        });
        let message = parse_upgrade(&everything).unwrap_err().to_string();
        assert!(
            message.contains("spec.production.endpoint")
                && message.contains("spec.script.configMap.name"),
            "{message}"
        );
        let both = upgrade(|spec| spec["script"]["job"] = json!({ "template": {} }));
        assert!(
            parse_upgrade(&both)
                .unwrap_err()
                .to_string()
                .contains("spec.script must have exactly one of")
        );
    }
}
