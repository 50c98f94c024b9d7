//! Compares the operator's rights with its requests to the API server in all earlier tests, in both
//! clusters.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::{shop::SYSTEM, support::*};

/// Rights that no request shows. A policy checks the first one. The API server checks the others
/// when an owner reference needs a right.
const WITHOUT_REQUEST: [&str; 3] = [
    "update internal.quorate.dev/statuses",
    "update quorate.dev/availabilitygroups/finalizers",
    "update quorate.dev/rollingupgrades/finalizers",
];

/// Rights that no test on the cluster uses, but that stories do, each with the feature that needs
/// it.
const IN_STORIES: [(&str, &str); 10] = [
    ("delete quorate.dev/backups", "requests that have finished a month ago"),
    ("delete quorate.dev/failovers", "the same"),
    ("list events.k8s.io/events", "why a pod is missing that passes a dry run"),
    ("get /serviceaccounts", "the pull Secrets of a user's own Job"),
    ("create networking.k8s.io/networkpolicies", "`spec.services.allowFrom`"),
    ("patch networking.k8s.io/networkpolicies", "the same"),
    ("delete networking.k8s.io/networkpolicies", "the same, taken out of the spec"),
    ("delete /services", "`spec.twin`, taken out of the spec"),
    ("delete /pods", "an instance that has to start again"),
    ("patch /persistentvolumeclaims", "volumes that grow"),
];

/// All rights that a role grants, each as `verb group/resource`.
fn granted(role: &Value) -> BTreeSet<String> {
    let words = |rule: &Value, field: &str| {
        serde_json::from_value::<Vec<String>>(rule[field].clone()).unwrap()
    };
    let mut rights = BTreeSet::new();
    for rule in role["rules"].as_array().unwrap() {
        for (group, resource) in words(rule, "apiGroups").iter().flat_map(|group| {
            words(rule, "resources").into_iter().map(move |resource| (group, resource))
        }) {
            rights.extend(
                words(rule, "verbs").iter().map(|verb| format!("{verb} {group}/{resource}")),
            );
        }
    }
    rights
}

/// The rights that the request in a line of the audit log needs. An apply that creates an object
/// also needs the right to create it.
fn asked(event: &Value) -> Vec<String> {
    let object = &event["objectRef"];
    let part = text(object, "/subresource");
    let resource = [text(object, "/resource"), part].join("/");
    let right = |verb: &str| {
        format!("{verb} {}/{}", text(object, "/apiGroup"), resource.trim_end_matches('/'))
    };
    let made = event["responseStatus"]["code"] == 201;
    let verbs = [text(event, "/verb"), if made { "create" } else { "" }];
    verbs.into_iter().filter(|verb| !verb.is_empty()).map(right).collect()
}

#[test]
#[ignore = "needs the lab"]
fn the_operator_has_the_rights_that_it_uses_and_no_others() {
    let state = std::env::var("QUORATE_LAB_STATE").unwrap();
    let clusters = [state.clone(), format!("{state}/west")]
        .into_iter()
        .filter(|folder| std::fs::exists(folder).unwrap());
    let log: String = clusters
        .map(|folder| std::fs::read_to_string(format!("{folder}/log/audit.log")).unwrap())
        .collect();
    let events: Vec<Value> =
        log.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    let refused =
        |event: &&Value| event["annotations"]["authorization.k8s.io/decision"] == "forbid";
    let refused: BTreeSet<_> = events.iter().filter(refused).flat_map(asked).collect();
    assert!(refused.is_empty(), "it was refused {refused:?}");
    let used: BTreeSet<_> = events.iter().flat_map(asked).collect();
    let mut granted = granted(&kubectl_json(&["get", "clusterrole", "quorate"]));
    granted.extend(self::granted(&kubectl_json(&["get", "role", "quorate-lease", "-n", SYSTEM])));
    let known: Vec<_> = IN_STORIES.iter().map(|(right, _)| *right).chain(WITHOUT_REQUEST).collect();
    let unused: Vec<_> =
        granted.difference(&used).filter(|right| !known.contains(&right.as_str())).collect();
    assert!(unused.is_empty(), "nobody needs {unused:?}");
}
