//! Services. `-rw` and `-primary` select one pod by name. [`route`] sets their selectors, not the
//! apply of these objects.

use super::{
    DATABASE, GROUP, INSTANCE, NOBODY, POD_NAME, READABLE, manifest, merged, object,
    read_write_service, replicas_service, twin_service, unless_empty, with,
};
use crate::model::{
    Group, GroupName, ReplicaName, Writers,
    group::ENDPOINT_PORT,
    service::{SQL_PORT, ServiceSettings},
};
use serde_json::{Value, json};

/// All Services. `-rw` and `-primary` have no selector here, because [`route`] sets it.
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
    [
        service(read_write, &group.pods.read_write, json!({ "publishNotReadyAddresses": true })),
        service(read_only, &group.pods.read_only, json!({ "selector": readers(group) })),
    ]
}

/// No template has this label. The operator gives it to the pods of synchronized, readable
/// secondaries.
fn readers(group: &Group) -> Value {
    json!({ GROUP: group.name, READABLE: "true" })
}

/// The merge patches that give the Services of a `spec.traffic.database` to this group, and route
/// writers to this pod. The group's own loop does the rest.
pub fn hand_over(group: &Group, name: &GroupName, to: Option<&ReplicaName>) -> [Value; 2] {
    let labels = json!({ GROUP: group.name, DATABASE: name, INSTANCE: null });
    let pod = to.map_or(NOBODY, ReplicaName::as_str);
    [json!({ GROUP: group.name, POD_NAME: pod, READABLE: null }), readers(group)].map(|selector| {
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
    let pod = to.map_or(NOBODY, ReplicaName::as_str);
    let name = group.name.as_str();
    let primary = json!({ GROUP: name, POD_NAME: pod });
    let read_write = match writers {
        Writers::Primary => primary.clone(),
        Writers::Readers => readers(group),
        Writers::Nobody => json!({ GROUP: name, POD_NAME: NOBODY }),
    };
    let bare = |name: String, selector: Value| {
        with(
            manifest("v1", "Service", &group.namespace, &name, json!({})),
            "spec",
            json!({ "selector": selector }),
        )
    };
    [
        bare(read_write_service(group), read_write),
        bare(group.name.primary_service(), primary.clone()),
        bare(twin_service(group), primary),
    ]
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

/// The selector of `read_write` for the `-rw` of a `spec.traffic.database`.
pub fn route_traffic(read_write: &Value, name: &GroupName) -> Value {
    let [service, _] = name.client_services();
    merged(read_write.clone(), json!({ "metadata": { "name": service } }))
}
