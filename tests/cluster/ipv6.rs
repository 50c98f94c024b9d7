//! For a lab that was started with `--ip-family ipv6` or `dual`.

use crate::{backup, shop::*, support::*};

#[test]
#[ignore = "needs the lab with IPv6"]
fn a_group_fails_over_and_is_backed_up_drilled_and_restored() {
    let addresses = "--output=jsonpath={.items[*].status.podIP} {.items[*].spec.clusterIP}";
    let addresses = kubectl(&["get", "pods,services", "-n", SYSTEM, addresses]);
    assert!(addresses.contains(':') && !addresses.contains('.'), "{addresses}");
    backup::disaster(1);
}

#[test]
#[ignore = "needs the lab with IPv6"]
fn the_plugin_reaches_the_operator() {
    let (_namespace, _healed, primary) = ready_group();
    assert!(kubectl(&["quorate", "explain", "orders", "-n", NAMESPACE]).contains(&primary));
}
