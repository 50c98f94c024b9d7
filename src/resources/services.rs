//! Services. `-rw` and `-primary` select one pod by name. [`route`] sets their selectors, not the apply of these objects.

use super::{
    GROUP, NOBODY, POD_NAME, READABLE, object, read_only_service, read_write_service, replicas_service, twin_service,
    with,
};
use crate::model::{
    Group, ReplicaName, Writers,
    group::{ENDPOINT_PORT, SQL_PORT, ServiceSettings},
};
use serde_json::{Value, json};

/// All Services. `-rw` and `-primary` have no selector here, because [`route`] sets it.
pub fn services(group: &Group) -> Vec<Value> {
    let name = group.name.as_str();
    let replicas = json!({
        "clusterIP": "None",
        "publishNotReadyAddresses": true,
        "selector": { GROUP: name },
        "ports": [port("sql", SQL_PORT), port("mirroring", ENDPOINT_PORT)],
    });
    // This Service and `-rw` lead to a single pod, and the operator knows better than its kubelet whether that pod serves.
    // A kubelet that is silent for a while must not cut off clients, so addresses that are not ready are published, too.
    let primary = json!({
        "type": "ClusterIP",
        "publishNotReadyAddresses": true,
        "ports": [port("mirroring", ENDPOINT_PORT)],
    });
    let read_write = with(spec(&group.pods.read_write, None), "publishNotReadyAddresses", json!(true));
    // No template has this label. The operator gives it to the pods of synchronized, readable secondaries.
    let read_only = spec(&group.pods.read_only, Some(json!({ GROUP: name, READABLE: "true" })));
    let mut services = vec![
        with(object(group, "v1", "Service", &replicas_service(group), true), "spec", replicas),
        with(object(group, "v1", "Service", &group.name.primary_service(), true), "spec", primary),
        annotated(
            with(object(group, "v1", "Service", &read_write_service(group), true), "spec", read_write),
            &group.pods.read_write,
        ),
        annotated(
            with(object(group, "v1", "Service", &read_only_service(group), true), "spec", read_only),
            &group.pods.read_only,
        ),
    ];
    services.extend(group.twin.as_ref().map(|twin| {
        let spec = with(spec(&twin.service, None), "publishNotReadyAddresses", json!(true));
        let spec = with(spec, "ports", json!([port("sql", SQL_PORT), port("mirroring", ENDPOINT_PORT)]));
        annotated(with(unwanted_twin_service(group), "spec", spec), &twin.service)
    }));
    services
}

/// Service `-twin`, with just enough fields to delete it.
pub fn unwanted_twin_service(group: &Group) -> Value {
    object(group, "v1", "Service", &twin_service(group), true)
}

/// The selectors of `-rw`, `-primary` and `-twin`. They select one pod, or none. `writers` may make `-rw` select others.
pub fn route(group: &Group, to: Option<&ReplicaName>, writers: Writers) -> [Value; 3] {
    let pod = to.map_or(NOBODY, ReplicaName::as_str);
    let name = group.name.as_str();
    let primary = json!({ GROUP: name, POD_NAME: pod });
    let read_write = match writers {
        Writers::Primary => primary.clone(),
        Writers::Readers => json!({ GROUP: name, READABLE: "true" }),
        Writers::Nobody => json!({ GROUP: name, POD_NAME: NOBODY }),
    };
    let bare = |name: String, selector: Value| {
        json!({
            "apiVersion": "v1", "kind": "Service",
            "metadata": { "name": name, "namespace": group.namespace },
            "spec": { "selector": selector },
        })
    };
    [
        bare(read_write_service(group), read_write),
        bare(group.name.primary_service(), primary.clone()),
        bare(twin_service(group), primary),
    ]
}

/// A port of a Service. Without `appProtocol`, service meshes would guess the protocol from the first bytes of a client.
fn port(name: &str, port: u16) -> Value {
    json!({ "name": name, "port": port, "targetPort": name, "protocol": "TCP", "appProtocol": "tcp" })
}

fn spec(settings: &ServiceSettings, selector: Option<Value>) -> Value {
    let kind = settings.kind.as_deref().unwrap_or("ClusterIP");
    let mut spec = json!({ "type": kind, "ports": [port("sql", settings.port())] });
    if let Some(map) = spec.as_object_mut() {
        map.extend(selector.map(|selector| ("selector".to_string(), selector)));
        map.extend(settings.more.clone());
    }
    spec
}

fn annotated(mut service: Value, settings: &ServiceSettings) -> Value {
    if !settings.annotations.is_empty()
        && let Some(Value::Object(metadata)) = service.get_mut("metadata")
        && let Some(all) = metadata.entry("annotations").or_insert_with(|| json!({})).as_object_mut()
    {
        all.extend(settings.annotations.iter().map(|(key, value)| (key.clone(), json!(value))));
    }
    service
}
