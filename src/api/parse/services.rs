//! `spec.services` and `spec.twin`.

use super::{names, validator::Validator};
use crate::{
    api::v1alpha1::{AvailabilityGroupSpec, pods},
    model::{
        GroupName, SecondaryConnections,
        service::ServiceSettings,
        twin::{Twin, is_address},
    },
};
use ipnet::IpNet;
use k8s_openapi::api::networking::v1::NetworkPolicyPeer;
use serde_json::{Value, json};

/// The fields that go into the spec of a Service as they are.
const PASSED_ON: [&str; 3] =
    ["externalTrafficPolicy", "loadBalancerClass", "loadBalancerSourceRanges"];

pub(super) fn service(
    validator: &mut Validator,
    name: &str,
    settings: Option<pods::ServiceSettings>,
) -> ServiceSettings {
    let mut settings = settings.unwrap_or_default();
    for range in &mut settings.load_balancer_source_ranges {
        address_range(validator, &format!("spec.services.{name}.loadBalancerSourceRanges"), range);
    }
    validator.require(
        settings.node_port.is_none()
            || settings.type_.unwrap_or_default() != pods::ServiceType::ClusterIP,
        &format!("spec.services.{name}.nodePort"),
        "needs type NodePort or LoadBalancer",
        "set the type, or remove it",
    );
    validator.require(
        settings.node_port.is_none() || name != "twin",
        "spec.services.twin.nodePort",
        "has no effect: a twin always connects to ports 1433 and 5022",
        "remove it",
    );
    let mut more = json!(settings).as_object().cloned().unwrap_or_default();
    more.retain(|field, _| PASSED_ON.contains(&field.as_str()));
    ServiceSettings {
        kind: settings.type_.map(|kind| kind.to_string()),
        annotations: settings.annotations,
        port: settings.port.and_then(|port| u16::try_from(port).ok()),
        node_port: settings.node_port,
        more,
    }
}

pub(super) fn allow_from(
    validator: &mut Validator,
    mut peers: Vec<NetworkPolicyPeer>,
) -> Vec<Value> {
    for block in peers.iter_mut().flat_map(|peer| &mut peer.ip_block) {
        for range in [&mut block.cidr].into_iter().chain(block.except.iter_mut().flatten()) {
            address_range(validator, "spec.services.allowFrom", range);
        }
    }
    peers.iter().map(|peer| json!(peer)).collect()
}

/// Kubernetes has always read `10.1.2.3/16` as `10.1.0.0/16`, and from 1.36 on takes only the latter
/// (feature gate `StrictIPCIDRValidation`).
fn address_range(validator: &mut Validator, field: &str, range: &mut String) {
    match range.trim().parse::<IpNet>() {
        Ok(parsed) => *range = parsed.trunc().to_string(),
        Err(_) => validator.require(
            false,
            field,
            &format!("has {range:?}, which is no address range"),
            "write it as in 10.0.0.0/8",
        ),
    }
}

pub(super) fn twin(validator: &mut Validator, spec: &AvailabilityGroupSpec) -> Option<Box<Twin>> {
    let twin = spec.twin.as_ref()?;
    names::object(validator, "spec.twin.card", &twin.card);
    let is_fit = !is_standard(spec)
        && matches!(spec.secondary_connections, None | Some(SecondaryConnections::All));
    validator.require(
        is_fit,
        "spec.twin",
        "needs edition Enterprise and secondaryConnections All",
        "set them",
    );
    let address = twin.address.clone().filter(|address| !address.is_empty());
    let is_usable = address.as_deref().is_none_or(is_address);
    validator.require(
        is_usable,
        "spec.twin.address",
        "must be a host name or an IP address",
        "omit any port",
    );
    let first_leader = GroupName::new(&twin.first_leader);
    validator.require(
        first_leader.is_ok(),
        "spec.twin.firstLeader",
        "is not a valid group name",
        "correct it",
    );
    Some(Box::new(Twin {
        card: twin.card.clone(),
        first_leader: first_leader.ok()?,
        commit: twin.commit.unwrap_or_default(),
        address,
        leader_annotations: twin.leader_annotations.clone(),
        service: service(
            validator,
            "twin",
            spec.services.as_ref().and_then(|services| services.twin.clone()),
        ),
    }))
}

pub(super) fn is_standard(spec: &AvailabilityGroupSpec) -> bool {
    crate::model::group::is_standard(&spec.edition.unwrap_or_default().to_string())
}
