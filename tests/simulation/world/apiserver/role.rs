//! The operator's rights, as `deploy/` grants them. A right is written as `verb group/resource`.

use super::request::{Request, Verb};
use serde_json::Value;
use std::sync::LazyLock;

/// The rights of the role of this kind: `ClusterRole` or `Role`.
pub fn rights(kind: &str) -> Vec<String> {
    let roles: Vec<Value> =
        serde_saphyr::from_multiple(include_str!("../../../../deploy/base/role.yaml")).unwrap();
    let role = roles.iter().find(|role| role["kind"] == kind).unwrap();
    let mut rights = Vec::new();
    for rule in role["rules"].as_array().unwrap() {
        let words =
            |field: &str| serde_json::from_value::<Vec<String>>(rule[field].clone()).unwrap();
        for group in words("apiGroups") {
            for resource in words("resources") {
                rights
                    .extend(words("verbs").iter().map(|verb| format!("{verb} {group}/{resource}")));
            }
        }
    }
    rights
}

/// The right that a request needs. An apply that creates an object needs the right to create it.
/// That of a subresource creates none (Kubernetes, `StatusREST.Update`).
pub fn right(request: &Request, exists: bool) -> String {
    let verb = match request.verb {
        Verb::Get => "get",
        Verb::List => "list",
        Verb::Watch => "watch",
        Verb::Create => "create",
        Verb::Apply if !exists && request.subresource.is_empty() => "create",
        Verb::Apply | Verb::MergePatch | Verb::JsonPatch => "patch",
        Verb::Replace => "update",
        Verb::Delete => "delete",
    };
    let part = if request.subresource.is_empty() {
        String::new()
    } else {
        format!("/{}", request.subresource)
    };
    format!("{verb} {}/{}{part}", request.group, request.plural)
}

pub fn is_granted(right: &String) -> bool {
    static GRANTED: LazyLock<Vec<String>> =
        LazyLock::new(|| [rights("ClusterRole"), rights("Role")].concat());
    GRANTED.contains(right)
}
