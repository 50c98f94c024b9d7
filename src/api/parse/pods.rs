//! Reads the volumes, resources and pod fields of a spec, by mode.

use super::validator::Validator;
use crate::{
    api::v1alpha1::{
        AvailabilityGroupSpec,
        pods::{PodTemplate, Resources, Storage},
    },
    model::{
        Mode,
        group::PodSettings,
        quantity,
        update::{Update, Window},
    },
};
use k8s_openapi::jiff::Timestamp;
use serde_json::Value;
use std::collections::BTreeMap;

/// Least memory with which SQL Server starts, in MiB.
const LEAST_MEMORY_MIB: u64 = 2048;

/// The settings for one mode. Each is the mode's own, or else that of the group.
struct Block<'a> {
    at: &'a str,
    storage: &'a Storage,
    resources: &'a Resources,
    pod: Option<&'a PodTemplate>,
}

/// Reads how pods get the settings of a changed spec.
pub(super) fn update(validator: &mut Validator, spec: &AvailabilityGroupSpec) -> Update {
    let policy = spec.update.clone().unwrap_or_default();
    let window = policy.window.map(|window| Window {
        schedule: window.schedule,
        minutes: window.minutes.into(),
        time_zone: window.time_zone.unwrap_or_else(|| "UTC".into()),
    });
    if let Some(Err(why)) = window.as_ref().map(|window| window.opens(Timestamp::UNIX_EPOCH)) {
        validator.reject("spec.update.window", why, "write it as in `0 2 * * 6` and `Europe/Berlin`");
    }
    Update { mode: policy.mode.unwrap_or_default(), window }
}

pub(super) fn by_mode(validator: &mut Validator, spec: &AvailabilityGroupSpec) -> BTreeMap<Mode, PodSettings> {
    let (s, a, c) = counts(spec);
    let mut found = BTreeMap::new();
    let mut add = |mode, count: i64, at, storage: Option<_>, resources: Option<_>, pod: Option<_>| {
        let block = Block {
            at,
            storage: storage.unwrap_or(&spec.storage),
            resources: resources.unwrap_or(&spec.resources),
            pod: pod.or(spec.pod.as_ref()),
        };
        if count > 0 {
            found.insert(mode, settings(validator, mode, &block));
        }
    };
    let block = &spec.synchronous;
    let at = |own: bool, path| if own { path } else { "spec" };
    add(
        Mode::Synchronous,
        s,
        at(block.storage.is_some() || block.resources.is_some(), "spec.synchronous"),
        block.storage.as_ref(),
        block.resources.as_ref(),
        block.pod.as_ref(),
    );
    if let Some(block) = &spec.asynchronous {
        add(
            Mode::Asynchronous,
            a,
            at(block.storage.is_some() || block.resources.is_some(), "spec.asynchronous"),
            block.storage.as_ref(),
            block.resources.as_ref(),
            block.pod.as_ref(),
        );
    }
    if let Some(block) = &spec.configuration_only {
        add(
            Mode::ConfigurationOnly,
            c,
            at(block.storage.is_some() || block.resources.is_some(), "spec.configurationOnly"),
            block.storage.as_ref(),
            block.resources.as_ref(),
            block.pod.as_ref(),
        );
    }
    found
}

fn settings(validator: &mut Validator, mode: Mode, block: &Block<'_>) -> PodSettings {
    let at = block.at;
    size(validator, &format!("{at}.storage.size"), &block.storage.size);
    if let Some(log) = &block.storage.log {
        size(validator, &format!("{at}.storage.log.size"), &log.size);
    }
    let memory_limit_mib = memory(validator, at, block.resources);
    let resources = serde_json::to_value(block.resources).unwrap_or_default();
    PodSettings {
        storage_size: block.storage.size.clone(),
        storage_class: block.storage.storage_class_name.clone(),
        // A configuration-only replica has no databases, and therefore no logs that need a volume.
        log_size: block.storage.log.as_ref().filter(|_| mode.holds_data()).map(|log| log.size.clone()),
        resources,
        memory_limit_mib,
        pod: pod(validator, at, block.pod),
        require_spread: block.pod.and_then(|pod| pod.require_spread).unwrap_or_default(),
    }
}

fn size(validator: &mut Validator, field: &str, text: &str) {
    let good = quantity::parse(text).is_some_and(|bytes| bytes > 0.0);
    validator.require(good, field, &format!("is {text:?}, not a quantity above 0"), "write it as in 20Gi");
}

/// `limits.memory` in MiB. Refuses amounts that are no quantities, too little memory, and requests above their limit.
fn memory(validator: &mut Validator, at: &str, resources: &Resources) -> u64 {
    for (kind, amounts) in [("limits", &resources.limits), ("requests", &resources.requests)] {
        for (name, amount) in amounts {
            let field = format!("{at}.resources.{kind}.{name}");
            validator.require(
                quantity::parse(&amount.0).is_some(),
                &field,
                "is not a quantity",
                "write it as in 4Gi or 500m",
            );
            let limit = resources.limits.get(name).and_then(|limit| quantity::parse(&limit.0));
            let above = kind == "requests"
                && limit.zip(quantity::parse(&amount.0)).is_some_and(|(limit, request)| request > limit);
            validator.require(!above, &field, "is more than the limit", "lower it, or raise the limit");
        }
    }
    let bytes = resources.limits.get("memory").and_then(|limit| quantity::parse(&limit.0)).unwrap_or(0.0);
    let mib = (bytes / 1024.0 / 1024.0) as u64;
    validator.require(
        mib >= LEAST_MEMORY_MIB,
        &format!("{at}.resources.limits.memory"),
        "must be at least 2Gi: SQL Server does not start with less and must know its limit",
        "set it",
    );
    mib
}

/// Pod fields in the form that Kubernetes objects need.
fn pod(validator: &mut Validator, at: &str, pod: Option<&PodTemplate>) -> serde_json::Map<String, Value> {
    let Some(pod) = pod else { return serde_json::Map::new() };
    for key in pod.labels.keys() {
        let ours = key.starts_with("app.kubernetes.io/") || key.starts_with("quorate.dev/");
        validator.require(!ours, &format!("{at}.pod.labels[{key:?}]"), "is set by the operator", "remove it");
    }
    match serde_json::to_value(pod) {
        Ok(Value::Object(mut map)) => {
            map.remove("requireSpread");
            map.retain(|_, value| value.as_str() != Some(""));
            map
        }
        _ => serde_json::Map::new(),
    }
}

/// Numbers of replicas that the spec asks for: synchronous, asynchronous, configuration-only.
pub(super) fn counts(spec: &AvailabilityGroupSpec) -> (i64, i64, i64) {
    let asynchronous = spec.asynchronous.as_ref().map_or(0, |block| block.replicas);
    let configuration_only = spec.configuration_only.as_ref().map_or(0, |block| block.replicas);
    (spec.synchronous.replicas.into(), asynchronous.into(), configuration_only.into())
}
