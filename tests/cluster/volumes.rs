//! Some rows of the table of states and acts (`tests/stories/states`). They show that Kubernetes
//! protects claims and collects garbage as the simulation does.

use serde_json::Value;

use crate::shop::*;
use crate::support::*;

fn claims() -> Vec<Value> {
    kubectl_json(&["get", "pvc", "-n", NAMESPACE])["items"].as_array().unwrap().clone()
}

fn says(expected: &str) {
    wait_for(300, expected, &GROUP, |group| (reason(group, "Ready") == expected).then_some(()));
}

fn sets_the_policy(policy: &str) {
    patch(&format!(r#"{{"storage":{{"deletionPolicy":"{policy}"}}}}"#));
    let is_in_force = |group: &Value| {
        text(group, "/status/effective/deletionPolicy") == policy
            && reason(group, "VolumesIntact") == "Healthy"
    };
    wait_for(60, policy, &GROUP, |group| is_in_force(group).then_some(()));
}

fn deletes_the_group() {
    kubectl(&[&["delete", "--cascade=foreground"], GROUP.as_slice()].concat());
}

#[test]
#[ignore = "needs the lab"]
fn rows_outlive_deleted_claims_and_a_hibernated_group_that_is_changed_to_retain() {
    let _guards = (Namespace::new(NAMESPACE), Healed);
    apply(&manifest());
    says("Healthy");
    sets_the_policy("Delete");
    sql("orders", "CREATE TABLE dbo.kept (id int); INSERT INTO dbo.kept VALUES (1)");

    kubectl(&["delete", "pvc", "--all", "-n", NAMESPACE, "--wait=false"]);
    says("VolumeTerminating");
    patch(r#"{"hibernate":true}"#);
    says("HibernationBlocked");
    kubectl(&["quorate", "restart", "orders", "-n", NAMESPACE]);
    says("Hibernated");

    sets_the_policy("Retain");
    deletes_the_group();
    assert_eq!(claims().len(), 3);
    apply(&manifest());
    says("Healthy");
    assert_eq!(sql("orders", "SELECT id FROM dbo.kept"), "[1]\n");

    patch(r#"{"hibernate":true}"#);
    says("Hibernated");
    sets_the_policy("Delete");
    deletes_the_group();
    wait_until(60, "no claim is left", || match claims() {
        left if left.is_empty() => Ok(()),
        left => Err(left),
    });
}
