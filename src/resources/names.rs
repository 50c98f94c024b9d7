//! Names and labels of the group's objects. Four more names are methods of
//! [`crate::model::GroupName`].

use crate::model::{Group, GroupName, backup_spec::login_secret};
use serde_json::{Map, Value, json};

/// Label with the group's name, on all of its objects.
pub const GROUP: &str = "quorate.dev/group";
/// Label by which Argo CD finds what it applied. It deletes an object that has this label, but no
/// owner and no manifest in Git.
pub const INSTANCE: &str = "app.kubernetes.io/instance";
/// Label of the Services of a `spec.traffic.database`, with that name. [`GROUP`] says which group
/// has them now.
pub const DATABASE: &str = "quorate.dev/database";
/// Label with the role of a pod, for users to read.
pub const ROLE: &str = "quorate.dev/role";
/// Label of pods that `-ro` selects.
pub const READABLE: &str = "quorate.dev/readable";
/// Label with the availability mode of a pod.
pub const MODE: &str = "quorate.dev/mode";
/// Label of a pod with the hash of the settings that it was created from.
pub const REVISION: &str = "quorate.dev/revision";
/// Annotation of StatefulSets with the settings that all pods had before an update, as JSON.
pub const FORMER: &str = "quorate.dev/old-settings";
/// Annotation of pods and Jobs with Quorate's image as it was asked for. A webhook may rewrite the
/// image itself.
pub const OWN_IMAGE: &str = "quorate.dev/image";
/// Annotation of a group. A new value makes the operator look at every replica at once.
pub const REFRESH: &str = "quorate.dev/refresh";
/// Annotation of a retired group's claims, which says what would be lost with them.
pub const ONLY_COPIES: &str = "quorate.dev/only-copies";
/// Label with which the admission policy refuses to delete a group, a claim or a namespace.
pub const PROTECTION: &str = "quorate.dev/deletion-protection";
/// Key in the Secrets with earlier certificates and passwords.
pub const HISTORY: &str = "history.json";
/// Key of the operator's Secret that names the cloning for which the passwords were replaced.
pub const REPLACED_FOR: &str = "replaced-for";
/// Condition type of the operator's readiness gate.
pub const GATE: &str = "quorate.dev/ready";
/// Label of StatefulSet pods with their own name.
pub const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";
/// A value of [`POD_NAME`] that no pod has, because the names of StatefulSet pods end in a number.
pub const NOBODY: &str = "nobody";
/// Key of a password in the Secrets that the operator creates.
pub const PASSWORD: &str = "password";
/// Name of the container that runs SQL Server.
pub const CONTAINER: &str = "mssql";

/// Two labels, with their values, that every pod of a replica has had in every release.
pub const COMMON_LABELS: [(&str, &str); 2] =
    [("app.kubernetes.io/name", "mssql"), ("app.kubernetes.io/managed-by", "quorate")];

/// Labels of an object of the group.
pub fn labels(group: &Group) -> Map<String, Value> {
    let [name, managed_by] = COMMON_LABELS;
    let ours = [name, (INSTANCE, group.name.as_str()), managed_by, (GROUP, group.name.as_str())];
    let theirs = group.pods.labels.iter().map(|(key, value)| (key.as_str(), value.as_str()));
    theirs.chain(ours).map(|(key, value)| (key.to_string(), json!(value))).collect()
}

/// Headless Service of all replicas.
pub fn replicas_service(group: &Group) -> String {
    format!("{}-replicas", group.name)
}

/// Service for clients that write.
pub fn read_write_service(group: &Group) -> String {
    format!("{}-rw", group.name)
}

/// The DNS name of [`read_write_service`].
pub fn read_write_host(group: &Group) -> String {
    format!("{}.{}.svc", read_write_service(group), group.namespace)
}

/// Service for clients that only read.
pub fn read_only_service(group: &Group) -> String {
    format!("{}-ro", group.name)
}

/// Secret with the passwords of the operator's own logins.
pub fn operator_secret_name(group: &str) -> String {
    format!("{group}-operator")
}

/// Secret with the last values of that one.
pub fn operator_history_name(group: &Group) -> String {
    format!("{}-operator-history", group.name)
}

/// Secret with the key of the group's CA.
pub fn authority_secret_name(group: &GroupName) -> String {
    format!("{group}-ca-key")
}

/// Secret with the servers' certificate, unless the spec names one.
pub fn server_secret_name(group: &Group) -> String {
    group.pods.tls_secret.clone().unwrap_or_else(|| group.name.tls_secret())
}

/// ConfigMap with the certificate of the CA.
pub fn authority_name(group: &Group) -> String {
    format!("{}-ca", group.name)
}

/// NetworkPolicy that says which clients may connect.
pub fn network_policy_name(group: &Group) -> String {
    format!("{}-clients", group.name)
}

/// Secret with the public certificates of instances.
pub fn certificates_name(group: &Group) -> String {
    format!("{}-certificates", group.name)
}

/// Secret with the certificates that the servers had before.
pub fn tls_history_name(group: &Group) -> String {
    format!("{}-tls-history", group.name)
}

/// Service by which the twin reaches the primary.
pub fn twin_service(group: &Group) -> String {
    format!("{}-twin", group.name)
}

/// Secret with the card of the group of this name.
pub fn card_name(group: &str) -> String {
    format!("{group}-card")
}

/// The Secrets that Quorate may have generated, and that stay as long as the volumes do.
pub fn generated_secrets(group: &Group) -> [String; 8] {
    [
        operator_secret_name(group.name.as_str()),
        operator_history_name(group),
        group.name.admin_secret(),
        authority_secret_name(&group.name),
        group.name.tls_secret(),
        tls_history_name(group),
        certificates_name(group),
        login_secret(&group.name),
    ]
}
