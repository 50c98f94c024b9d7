//! Hosts and disks have the names of their pods and claims. Those of a clone would be the
//! original's, so they carry their namespace: `orders-0@staging`.

use super::history::History;

/// The namespaces that may hold clones begin with this.
pub const STAGING: &str = "staging";

/// The name of a pod's host, or of a claim's disk.
pub fn qualified(namespace: &str, name: &str) -> String {
    if namespace.starts_with(STAGING) { format!("{name}@{namespace}") } else { name.into() }
}

/// The pod and the namespace of a host.
pub fn split(host: &str) -> (&str, &str) {
    host.split_once('@').unwrap_or((host, "shop"))
}

/// It breaks a rule if a pod of a clone looks up a host in another namespace.
pub fn stays_at_home(history: &History, from: &str, to: &str) {
    if from.contains('@') && to != super::cluster::resolve::NOBODY && split(from).1 != split(to).1 {
        history.break_rule(format!("{from} connects to {to}"));
    }
}
