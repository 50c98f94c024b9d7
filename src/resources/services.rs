//! Services. `-rw` and `-primary` select one pod by name. [`route`] sets their selectors, not the
//! apply of these objects.
//!
//! Several Services lead to the same pods, but Gatekeeper and AKS's safeguards refuse a Service
//! with the selector of another one. So each also selects by other [`COMMON_LABELS`], which narrow
//! nothing.

use super::{
    COMMON_LABELS, DATABASE, GROUP, INSTANCE, NOBODY, POD_NAME, READABLE, manifest, merged, object,
    read_write_service, replicas_service, twin_service, unless_empty, with,
};
use crate::model::{
    Group, GroupName, ReplicaName, Writers,
    group::ENDPOINT_PORT,
    service::{SQL_PORT, ServiceSettings},
};
use serde_json::{Value, json};

/// The Services whose selector changes, or could be that of another one.
#[derive(Clone, Copy)]
enum Purpose {
    ReadWrite,
    ReadOnly,
    Primary,
    Twin,
    TrafficReadWrite,
    TrafficReadOnly,
}

impl Purpose {
    /// Of `-rw` and `-ro` with this name.
    fn of_clients(group: &Group, name: &GroupName) -> [Self; 2] {
        if *name == group.name {
            [Self::ReadWrite, Self::ReadOnly]
        } else {
            [Self::TrafficReadWrite, Self::TrafficReadOnly]
        }
    }

    /// Selects the group's pods that have this label. Two Services with the same common labels
    /// never get the same `label`: one selects a pod by name, and the other the readable ones.
    fn selector(self, group: &Group, label: (&str, &str)) -> Value {
        let [name, managed_by] = COMMON_LABELS;
        let common: &[_] = match self {
            Self::Primary | Self::ReadOnly => &[],
            Self::ReadWrite => &[name],
            Self::TrafficReadWrite => &[managed_by],
            Self::Twin | Self::TrafficReadOnly => &[name, managed_by],
        };
        [(GROUP, group.name.as_str()), label].iter().chain(common).copied().collect()
    }
}

/// No template has this label. The operator gives it to the pods of synchronized, readable
/// secondaries.
const READERS: (&str, &str) = (READABLE, "true");

fn pod_label(pod: Option<&ReplicaName>) -> (&'static str, &str) {
    (POD_NAME, pod.map_or(NOBODY, ReplicaName::as_str))
}

/// All Services of the group's own name. `-rw` and `-primary` have no selector here, because
/// [`route`] sets it.
pub fn services(group: &Group) -> Vec<Value> {
    let name = group.name.as_str();
    let service = |name: String| object(group, "v1", "Service", &name, true);
    let both_ports = [port("sql", SQL_PORT), port("mirroring", ENDPOINT_PORT)];
    let replicas = json!({
        "clusterIP": "None",
        "publishNotReadyAddresses": true,
        "selector": { GROUP: name },
        "ports": both_ports,
    });
    // This Service and `-rw` lead to a single pod, and the operator knows better than its kubelet
    // whether that pod serves. A kubelet that is silent for a while must not cut off clients, so
    // addresses that are not ready are published, too.
    let primary = json!({
        "type": "ClusterIP",
        "publishNotReadyAddresses": true,
        "ports": [port("mirroring", ENDPOINT_PORT)],
    });
    let mut services = vec![
        with(service(replicas_service(group)), "spec", replicas),
        with(service(group.name.primary_service()), "spec", primary),
    ];
    services.extend(client_services(group, &group.name));
    if let Some(twin) = &group.twin {
        let spec = json!({ "publishNotReadyAddresses": true, "ports": both_ports });
        services.push(configured(unwanted_twin_service(group), &twin.service, spec));
    }
    services
}

/// `-rw` and `-ro` of the group's own name, or of a `spec.traffic.database`. The latter have no
/// owner unless the volumes have one, so that their addresses outlive the group.
pub fn client_services(group: &Group, name: &GroupName) -> [Value; 2] {
    let is_own = *name == group.name;
    // Two Services cannot have the same node port, address or DNS name.
    let has_settings = name == group.database_name().unwrap_or(&group.name);
    let service = |service: String, settings: &ServiceSettings, ours: Value| {
        let plain = ServiceSettings { port: settings.port, ..ServiceSettings::default() };
        let service = object(group, "v1", "Service", &service, is_own || group.pods.delete_volumes);
        let label = json!({ "metadata": { "labels": { DATABASE: (!is_own).then_some(name) } } });
        configured(merged(service, label), if has_settings { settings } else { &plain }, ours)
    };
    let [read_write, read_only] = name.client_services();
    let [_, of_readers] = Purpose::of_clients(group, name);
    let readers = of_readers.selector(group, READERS);
    [
        service(read_write, &group.pods.read_write, json!({ "publishNotReadyAddresses": true })),
        service(read_only, &group.pods.read_only, json!({ "selector": readers })),
    ]
}

/// The merge patches that give the Services of a `spec.traffic.database` to this group, and route
/// writers to this pod. The group's own loop does the rest.
pub fn hand_over(group: &Group, name: &GroupName, to: Option<&ReplicaName>) -> [Value; 2] {
    let labels = json!({ GROUP: group.name, DATABASE: name, INSTANCE: null });
    let [of_writers, of_readers] = Purpose::of_clients(group, name);
    let [(first, _), (second, _)] = COMMON_LABELS;
    let removed = json!({ POD_NAME: null, READABLE: null, first: null, second: null });
    [of_writers.selector(group, pod_label(to)), of_readers.selector(group, READERS)].map(|selector| {
        let selector = merged(removed.clone(), selector);
        json!({ "metadata": { "labels": labels, "ownerReferences": null }, "spec": { "selector": selector } })
    })
}

/// Service `-twin`, with just enough fields to delete it.
pub fn unwanted_twin_service(group: &Group) -> Value {
    object(group, "v1", "Service", &twin_service(group), true)
}

/// The selectors of `-rw`, `-primary` and `-twin`. They select one pod, or none. `writers` may make
/// `-rw` select others.
pub fn route(group: &Group, to: Option<&ReplicaName>, writers: Writers) -> [Value; 3] {
    let primary = Purpose::Primary.selector(group, pod_label(to));
    [
        route_writers(group, &group.name, to, writers),
        only_selector(group, &group.name.primary_service(), primary),
        only_selector(group, &twin_service(group), Purpose::Twin.selector(group, pod_label(to))),
    ]
}

/// The selector of `-rw` of the group's own name, or of a `spec.traffic.database`.
pub fn route_writers(
    group: &Group,
    name: &GroupName,
    to: Option<&ReplicaName>,
    writers: Writers,
) -> Value {
    let label = match writers {
        Writers::Primary => pod_label(to),
        Writers::Readers => READERS,
        Writers::Nobody => pod_label(None),
    };
    let [service, _] = name.client_services();
    let [purpose, _] = Purpose::of_clients(group, name);
    only_selector(group, &service, purpose.selector(group, label))
}

/// The selector with which a Service is created that has none in [`services`] or
/// [`client_services`]. Some policies take two Services without a selector for the same.
pub fn first_selector(group: &Group, service: &Value) -> Value {
    let name = service.pointer("/metadata/name").and_then(Value::as_str).unwrap_or_default();
    let purpose = match name {
        _ if name == read_write_service(group) => Purpose::ReadWrite,
        _ if name == group.name.primary_service() => Purpose::Primary,
        _ if name == twin_service(group) => Purpose::Twin,
        _ => Purpose::TrafficReadWrite,
    };
    purpose.selector(group, pod_label(None))
}

fn only_selector(group: &Group, name: &str, selector: Value) -> Value {
    let service = manifest("v1", "Service", &group.namespace, name, json!({}));
    with(service, "spec", json!({ "selector": selector }))
}

/// A port of a Service. Without `appProtocol`, service meshes would guess the protocol from the
/// first bytes of a client.
fn port(name: &str, port: u16) -> Value {
    json!({ "name": name, "port": port, "targetPort": name, "protocol": "TCP", "appProtocol": "tcp" })
}

/// A Service with the user's settings. The fields in `ours` go into its spec last.
fn configured(service: Value, settings: &ServiceSettings, ours: Value) -> Value {
    let kind = settings.kind.as_deref().unwrap_or("ClusterIP");
    let port = merged(port("sql", settings.port()), json!({ "nodePort": settings.node_port }));
    let spec = merged(json!({ "type": kind, "ports": [port] }), json!(settings.more));
    let metadata = json!({ "annotations": unless_empty(&settings.annotations) });
    merged(service, json!({ "metadata": metadata, "spec": merged(spec, ours) }))
}
