//! Reads the volumes, resources and pod fields of a spec, by mode.

use super::{names, validator::Validator};
use crate::{
    api::v1alpha1::{
        AvailabilityGroupSpec,
        pods::{ConfigurationOnlyReplicas, DataReplicas, PodTemplate, Resources},
    },
    model::{
        Mode,
        group::PodSettings,
        quantity,
        update::{Update, Window},
    },
};
use k8s_openapi::jiff::Timestamp;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// Least memory with which SQL Server starts, in MiB.
const MIN_MEMORY_MIB: u64 = 2048;

/// Reads how pods get the settings of a changed spec.
pub(super) fn update(validator: &mut Validator, spec: &AvailabilityGroupSpec) -> Update {
    let policy = spec.update.clone().unwrap_or_default();
    let window = policy.window.map(|window| Window {
        schedule: window.schedule,
        minutes: window.minutes.into(),
        time_zone: window.time_zone.unwrap_or_else(|| "UTC".into()),
    });
    if let Some(Err(why)) = window.as_ref().map(|window| window.opens(Timestamp::UNIX_EPOCH)) {
        validator.reject(
            "spec.update.window",
            why,
            "use values such as `0 2 * * 6` and `Europe/Berlin`",
        );
    }
    Update { mode: policy.mode.unwrap_or_default(), window }
}

pub(super) fn by_mode(
    validator: &mut Validator,
    spec: &AvailabilityGroupSpec,
) -> BTreeMap<Mode, PodSettings> {
    let ConfigurationOnlyReplicas { replicas, storage, resources, pod, .. } =
        spec.configuration_only.clone().unwrap_or_default();
    let blocks = [
        (Mode::Synchronous, "spec.synchronous", spec.synchronous.clone()),
        (Mode::Asynchronous, "spec.asynchronous", spec.asynchronous.clone().unwrap_or_default()),
        (
            Mode::ConfigurationOnly,
            "spec.configurationOnly",
            DataReplicas { replicas, storage, resources, pod },
        ),
    ];
    let wanted = blocks.into_iter().filter(|(_, _, own)| own.replicas > 0);
    wanted.map(|(mode, at, own)| (mode, settings(validator, spec, mode, at, &own))).collect()
}

/// The settings for one mode. Each is the mode's `own`, which the spec has `at` this field, or else
/// that of the group.
fn settings(
    validator: &mut Validator,
    spec: &AvailabilityGroupSpec,
    mode: Mode,
    at: &str,
    own: &DataReplicas,
) -> PodSettings {
    let [storage_at, resources_at, pod_at] =
        [own.storage.is_some(), own.resources.is_some(), own.pod.is_some()]
            .map(|is_own| if is_own { at } else { "spec" });
    let storage = own.storage.as_ref().unwrap_or(&spec.storage);
    let resources = own.resources.as_ref().unwrap_or(&spec.resources);
    let template = own.pod.as_ref().or(spec.pod.as_ref());
    sizes(validator, &format!("{storage_at}.storage"), &storage.size, storage.max_size.as_deref());
    if let Some(log) = &storage.log {
        sizes(validator, &format!("{storage_at}.storage.log"), &log.size, log.max_size.as_deref());
    }
    // A configuration-only replica has no databases, and therefore no logs that need a volume.
    let log = storage.log.as_ref().filter(|_| mode.holds_data());
    PodSettings {
        storage_size: storage.size.clone(),
        storage_class: storage.storage_class_name.clone(),
        storage_max_size: storage.max_size.clone(),
        log_size: log.map(|log| log.size.clone()),
        log_max_size: log.and_then(|log| log.max_size.clone()),
        resources: json!(resources),
        memory_limit_mib: memory(validator, resources_at, resources),
        chosen_memory_mib: None,
        pod: template.map(|template| pod(validator, pod_at, template)).unwrap_or_default(),
        require_spread: template.and_then(|pod| pod.require_spread).unwrap_or_default(),
    }
}

fn sizes(validator: &mut Validator, at: &str, size: &str, max_size: Option<&str>) {
    let bytes = quantity::parse(size);
    validator.require(
        bytes.is_some_and(|bytes| bytes > 0.0),
        &format!("{at}.size"),
        &format!("is {size:?}, not a quantity above 0"),
        "use a value such as 20Gi",
    );
    if let Some(max_size) = max_size {
        validator.require(
            quantity::parse(max_size).is_some_and(|most| Some(most) >= bytes),
            &format!("{at}.maxSize"),
            &format!("is {max_size:?}, not a quantity of at least {size}"),
            "use a value such as 200Gi, or remove it",
        );
    }
}

/// `limits.memory` in MiB. Refuses amounts that are no quantities, too little memory, and requests
/// above their limit.
fn memory(validator: &mut Validator, at: &str, resources: &Resources) -> u64 {
    let limit = |name: &str| quantity::parse(&resources.limits.get(name)?.0);
    for (kind, amounts) in [("limits", &resources.limits), ("requests", &resources.requests)] {
        for (name, amount) in amounts {
            let field = format!("{at}.resources.{kind}.{name}");
            match quantity::parse(&amount.0) {
                None => {
                    validator.reject(field, "is not a quantity", "use a value such as 4Gi or 500m")
                }
                Some(amount) if limit(name).is_some_and(|limit| amount > limit) => {
                    validator.reject(field, "exceeds the limit", "lower it, or raise the limit")
                }
                Some(_) => {}
            }
        }
    }
    let mib = (limit("memory").unwrap_or(0.0) / 1024.0 / 1024.0) as u64;
    validator.require(
        mib >= MIN_MEMORY_MIB,
        &format!("{at}.resources.limits.memory"),
        "must be at least 2Gi, the minimum for SQL Server",
        "set it",
    );
    mib
}

/// Applies `memory.memorylimitmb` to the replicas that hold data.
pub(super) fn choose_memory(
    validator: &mut Validator,
    configuration: &BTreeMap<String, String>,
    by_mode: &mut BTreeMap<Mode, PodSettings>,
) {
    const KEY: &str = "memory.memorylimitmb";
    let Some((key, text)) = configuration.iter().find(|(key, _)| key.eq_ignore_ascii_case(KEY))
    else {
        return;
    };
    let mut with_data: Vec<_> = by_mode.iter_mut().filter(|(mode, _)| mode.holds_data()).collect();
    let limit = with_data.iter().map(|(_, it)| it.memory_limit_mib).min().unwrap_or_default();
    let most = limit * 9 / 10;
    let mib = text.parse().ok().filter(|mib| (MIN_MEMORY_MIB * 4 / 5..=most).contains(mib));
    validator.require(
        mib.is_some(),
        &format!("spec.configuration[{key:?}]"),
        &format!("must be a number from {} to {most}", MIN_MEMORY_MIB * 4 / 5),
        "change it, or raise spec.resources.limits.memory",
    );
    with_data.iter_mut().for_each(|(_, settings)| settings.chosen_memory_mib = mib);
}

/// Pod fields in the form that Kubernetes objects need.
fn pod(validator: &mut Validator, at: &str, pod: &PodTemplate) -> Map<String, Value> {
    names::labels(validator, &format!("{at}.pod.labels"), &pod.labels);
    validator.require(
        pod.termination_grace_period_seconds.is_none_or(|seconds| seconds >= 30),
        &format!("{at}.pod.terminationGracePeriodSeconds"),
        "must be at least 30, for a switchover and a shutdown",
        "raise it, or remove it",
    );
    let pod = super::pod_fields::checked(validator, &format!("{at}.pod"), pod.clone());
    let mut fields = json!(pod).as_object().cloned().unwrap_or_default();
    fields.retain(|field, value| field != "requireSpread" && value.as_str() != Some(""));
    fields
}
