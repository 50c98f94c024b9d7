//! The policies of docs/guides/clusters.md, where all other traffic is denied.

use crate::{backup, platforms::Quirk, shop::*, support::*, upgrade};

/// Clients outside the cluster arrive with an address of a node.
pub(crate) const NODES: &str = "{ipBlock: {cidr: 10.231.0.0/24}}, {ipBlock: {cidr: \
                                10.232.1.1/32}}, {ipBlock: {cidr: 10.232.2.1/32}}, {ipBlock: \
                                {cidr: 10.232.3.1/32}}";

/// With the port of the lab's DNS pods.
pub(crate) fn of_the_guide() -> String {
    let mut blocks = include_str!("../../docs/guides/clusters.md")
        .split("```")
        .filter_map(|block| block.strip_prefix("yaml"));
    blocks.find(|block| block.contains("groups-out")).unwrap().replace("5353", "1053")
}

/// Closes the namespaces of the group and of the operator, but for the pods of the application.
pub(crate) fn deny_by_default() -> Quirk {
    for namespace in [NAMESPACE, SYSTEM] {
        apply(&format!(
            "{{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {{name: deny, \
             namespace: {namespace}}}, spec: {{podSelector: {{matchExpressions: [{{key: app, \
             operator: DoesNotExist}}]}}, policyTypes: [Ingress, Egress]}}}}"
        ));
    }
    Quirk::on("network-policies")
}

/// Its open connections would go on whatever the policies say.
pub(crate) fn restart_the_operator() {
    kubectl(&["delete", "pods", "--all", "-n", SYSTEM]);
}

#[test]
#[ignore = "needs the lab"]
fn the_policies_of_the_guide_allow_backups_drills_failovers_and_staged_upgrades() {
    let _namespaces = ["store", NAMESPACE].map(Namespace::new);
    lab(&["store", NAMESPACE]);
    let _enforced = deny_by_default();
    apply(&of_the_guide());
    restart_the_operator();
    let clients = format!(
        "  services: {{allowFrom: [{{podSelector: {{matchLabels: {{app: shop}}}}}}, {NODES}]}}\n"
    );
    let fields =
        format!("{clients}  backup: {{store: {}, logIntervalSeconds: 30}}\n", backup::store(None));
    apply(&format!("{}{fields}", manifest()));
    wait_for_condition(180, &GROUP, "Ready", "True");
    wait_for(240, "the store is not at the guide's address", &GROUP, |group| {
        (reason(group, "Recoverable") == "StoreUnreachable").then_some(())
    });

    let store = kubectl(&["get", "pod/s3", "-n", "store", "--output=jsonpath={.status.podIP}/32"]);
    apply(
        &of_the_guide().replace("192.0.2.0/24", &store).replace("[{port: 443}]", "[{port: 9000}]"),
    );
    wait_for_condition(240, &GROUP, "Recoverable", "True");
    backup::back_up_once("orders", 120);
    backup::drill(180);
    kill_the_primary(Writer::start());
    wait_for_condition(180, &GROUP, "Ready", "True");

    apply(&upgrade::application("v1", (NAMESPACE, "orders")));
    apply(&upgrade::staged(
        &upgrade::upgrade().replace("  storage:", &format!("{fields}  storage:")),
    ));
    upgrade::ends_in("Succeeded");
}
