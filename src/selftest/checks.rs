//! The checks that take seconds, and come before anything is created.

use super::{pods, release::release};
use crate::{
    model::{Group, claim, quantity},
    resources::{backup, node_selector},
};
use k8s_openapi::api::core::v1::{Node, ResourceQuota};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::Display)]
pub enum ClusterCheck {
    Rights,
    Manifest,
    Nodes,
    #[strum(to_string = "Storage class")]
    StorageClass,
    Quota,
    #[strum(to_string = "Pod Security")]
    PodSecurity,
    Store,
    #[strum(to_string = "CPU pinning")]
    CpuPinning,
    #[strum(to_string = "SQL Server build")]
    Build,
    Edition,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum CheckLevel {
    Ok,
    /// The user may not read what it takes.
    Unknown,
    Warning,
    /// The test would fail, so it does not start.
    #[strum(to_string = "FAILED")]
    Failed,
}

/// The result of a check, and a sentence for the terminal.
pub type CheckAnswer = (CheckLevel, String);

/// Taints, affinities and other pods may rule out more nodes. The bring-up then says so.
pub fn nodes(group: &Group, nodes: &[Node]) -> CheckAnswer {
    let Some(settings) = group.pods.by_mode.values().next() else {
        return (CheckLevel::Unknown, "the group has no pods".into());
    };
    let fits = |node: &&Node| {
        let labels = node.metadata.labels.clone().unwrap_or_default();
        let status = node.status.clone().unwrap_or_default();
        let has = |resource: &str| {
            let allocatable = status.allocatable.as_ref().and_then(|all| all.get(resource));
            allocatable.and_then(|it| quantity::parse(&it.0))
                >= quantity::of(&settings.resources, "requests", resource)
        };
        let mut conditions = status.conditions.iter().flatten();
        conditions.any(|it| it.type_ == "Ready" && it.status == "True")
            && node.spec.as_ref().and_then(|spec| spec.unschedulable) != Some(true)
            && ["cpu", "memory"].into_iter().all(has)
            && node_selector(settings)
                .iter()
                .all(|(key, value)| labels.get(key).map(String::as_str) == value.as_str())
    };
    let fitting = nodes.iter().filter(fits).count();
    let replicas = group.replicas.len();
    let found = format!("{fitting} of {} are ready, x86-64 Linux and large enough", nodes.len());
    // An autoscaler may add nodes, so too few are no reason to stop.
    match fitting {
        0 => (CheckLevel::Warning, format!("{found}; the pods will wait for a new node")),
        _ if fitting >= replicas => (CheckLevel::Ok, found),
        _ if settings.require_spread => {
            (CheckLevel::Warning, format!("{found}; with requireSpread it takes {replicas}"))
        }
        _ => (CheckLevel::Warning, format!("{found}; replicas will share a node")),
    }
}

/// Whether `groups` such groups fit. Quotas with scopes may not apply, and are left to the dry run.
pub fn quota(group: &Group, groups: u32, class: &str, quotas: &[ResourceQuota]) -> CheckAnswer {
    let claims = claim::all(group);
    let bytes: f64 = claims.iter().filter_map(|claim| quantity::parse(claim.size)).sum();
    let of_class = format!("{class}.storageclass.storage.k8s.io/");
    // Beside the replicas run the writer, and with backups their pod and one Job.
    let of_backups =
        group.backups.backup.iter().flat_map(|_| [(); 2]).map(|()| backup::resources(group));
    let others: Vec<_> = of_backups.chain([pods::resources()]).collect();
    let groups = f64::from(groups);
    let total = |side: &str, resource: &str| {
        let beside: f64 = others.iter().filter_map(|it| quantity::of(it, side, resource)).sum();
        group.total(side, resource) * groups + beside
    };
    let needed = |resource: &str| match resource.strip_prefix(&of_class).unwrap_or(resource) {
        "requests.storage" => bytes * groups,
        "persistentvolumeclaims" | "count/persistentvolumeclaims" => claims.len() as f64 * groups,
        "pods" | "count/pods" => group.replicas.len() as f64 * groups + others.len() as f64,
        "cpu" | "memory" => total("requests", resource),
        other => other.split_once('.').map_or(0.0, |(side, it)| total(side, it)),
    };
    let is_general = |quota: &&ResourceQuota| {
        quota.spec.as_ref().is_some_and(|it| it.scopes.is_none() && it.scope_selector.is_none())
    };
    for quota in quotas.iter().filter(is_general) {
        let status = quota.status.clone().unwrap_or_default();
        let used = status.used.unwrap_or_default();
        for (resource, hard) in status.hard.unwrap_or_default() {
            let used = used.get(&resource).and_then(|it| quantity::parse(&it.0)).unwrap_or(0.0);
            let left = quantity::parse(&hard.0).unwrap_or(f64::MAX) - used;
            let needed = needed(&resource);
            if needed > left.max(0.0) {
                let name = quota.metadata.name.as_deref().unwrap_or_default();
                let message = format!(
                    "quota {name} leaves {} of {resource}, and the test needs {}. To fix: raise \
                     it, or use another namespace",
                    in_units(left),
                    in_units(needed)
                );
                return (CheckLevel::Failed, message);
            }
        }
    }
    let message = format!(
        "room for {} processors, {} of memory and {} of disk",
        in_units(needed("cpu")),
        in_units(needed("memory")),
        in_units(needed("requests.storage"))
    );
    (CheckLevel::Ok, message)
}

fn in_units(amount: f64) -> String {
    const MIB: f64 = 1_048_576.0;
    match amount >= MIB {
        true => format!("{:.1}Gi", amount / MIB / 1024.0),
        false => format!("{}", (amount.max(0.0) * 100.0).round().abs() / 100.0),
    }
}

/// `None`: it is the Developer edition with all features.
pub fn edition(group: &Group) -> Option<CheckAnswer> {
    let licence = "before 2025 no free edition has basic availability groups, so the test runs \
                   Standard, which needs licences. To test a full group for free instead, press \
                   Ctrl-C and pass --edition Developer";
    group.is_basic().then(|| match group.pods.edition.as_str() {
        "Standard" => (CheckLevel::Warning, licence.into()),
        _ => (CheckLevel::Ok, "a basic availability group, on the free Standard Developer".into()),
    })
}

/// Whether the static CPU manager would give SQL Server processors of its own.
fn is_pinnable(group: &Group) -> bool {
    group.pods.by_mode.values().next().is_some_and(|pod| {
        let both =
            |it: &str| ["requests", "limits"].map(|side| quantity::of(&pod.resources, side, it));
        let [memory, memory_limit] = both("memory");
        matches!(both("cpu"), [Some(cpu), Some(limit)] if cpu == limit && cpu.fract() == 0.0)
            && memory == memory_limit
    })
}

/// Only a kubelet knows its CPU manager.
pub fn cpu_pinning(group: &Group) -> CheckAnswer {
    if is_pinnable(group) {
        return (
            CheckLevel::Ok,
            "whole CPUs, which the static CPU manager does not take away".into(),
        );
    }
    let message = "if the nodes use the static CPU manager, SQL Server may abort without whole \
                   CPUs of its own";
    (CheckLevel::Unknown, message.into())
}

/// docs/reference/licensing.md has the sources.
pub fn build(group: &Group, image_or_banner: &str) -> CheckAnswer {
    let Some((year, Some(update))) = release(image_or_banner) else {
        return (CheckLevel::Unknown, "the tag names no cumulative update".into());
    };
    let hazards = [
        (year == 2017, "crashes at its start on kernel 6.7 or later"),
        (year == 2022 && update < 12, "crashes at its start on kernel 6.7 or later (until CU12)"),
        (
            matches!((year, update), (2019, 24) | (2022, 10 | 11)),
            "does not show whether a secondary is ready for a failover",
        ),
        (year == 2022 && update < 20, "ignores a memory limit on cgroup v2 (until CU20)"),
        (
            year == 2025 && update < 7 && is_pinnable(group),
            "may not start on pinned CPUs, as the static CPU manager gives these pods (until CU7)",
        ),
    ];
    let found: Vec<_> = hazards.iter().filter(|(is, _)| *is).map(|(_, text)| *text).collect();
    match found.as_slice() {
        [] => (CheckLevel::Ok, format!("no hazard of {year} CU{update} is known")),
        _ => {
            let found = found.join(", and ");
            (CheckLevel::Warning, format!("{year} CU{update} {found}; prefer a later update"))
        }
    }
}
