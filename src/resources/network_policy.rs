//! Which clients may connect to the instances.

use super::{GROUP, backup::BACKUP, network_policy_name, object, upgrade::UPGRADE, with};
use crate::model::{Group, group::ENDPOINT_PORT, service::SQL_PORT};
use serde_json::{Value, json};

/// The policy of a group whose spec says which clients may connect. `None`: the spec does not say
/// it, and the operator creates no policy.
///
/// SQL Server accepts the clients that the spec names, the operator itself, which runs in the
/// namespace `operator`, and the pods of backups and of staged upgrades. The mirroring endpoint
/// accepts replicas, including those of other groups in its namespace, because an upgrade links
/// groups. The namespaces of a stored `spec.upgradesFrom` keep their access, or a link would stall.
///
/// Outgoing connections are not restricted: only users know their linked servers, directories and
/// places for backups.
pub fn network_policy(group: &Group, operator: &str) -> Option<Value> {
    let allowed = group.pods.allow_from.as_ref()?;
    let port = |port: u16| json!([{ "port": port, "protocol": "TCP" }]);
    let labelled =
        |label: &str| json!({ "matchExpressions": [{ "key": label, "operator": "Exists" }] });
    let quorate = json!({
        "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": operator } },
        "podSelector": { "matchLabels": { "app.kubernetes.io/name": "quorate" } },
    });
    let scripts = json!({ "podSelector": labelled(UPGRADE) });
    let backups = json!({ "podSelector": { "matchLabels": { BACKUP: group.name } } });
    let mut clients = vec![quorate, scripts];
    clients.extend(group.backups.is_asked_for().then_some(backups));
    clients.extend_from_slice(allowed);
    let mut replicas = vec![json!({ "podSelector": labelled(GROUP) })];
    // The API server would refuse the whole policy for a text that cannot be the name of a
    // namespace.
    for namespace in group.pods.upgrades_from.iter().filter(|name| is_namespace(name)) {
        let selector = json!({ "matchLabels": { "kubernetes.io/metadata.name": namespace } });
        replicas.push(json!({ "namespaceSelector": selector, "podSelector": labelled(GROUP) }));
    }
    // Only users know from which addresses a twin connects.
    replicas.extend(allowed.iter().filter(|_| group.twin.is_some()).cloned());
    let spec = json!({
        "podSelector": { "matchLabels": { GROUP: group.name } },
        "policyTypes": ["Ingress"],
        "ingress": [
            { "ports": port(SQL_PORT), "from": clients },
            { "ports": port(ENDPOINT_PORT), "from": replicas },
        ],
    });
    Some(with(unwanted_network_policy(group), "spec", spec))
}

fn is_namespace(name: &str) -> bool {
    name.trim_matches('-') == name && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
}

/// The same policy, with just enough fields to delete it.
pub fn unwanted_network_policy(group: &Group) -> Value {
    object(group, "networking.k8s.io/v1", "NetworkPolicy", &network_policy_name(group), true)
}
