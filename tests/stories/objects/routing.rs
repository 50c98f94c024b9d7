//! `spec.readOnlyRouting`. Real drivers follow the redirect in `tests/cluster`.

use super::*;

const ROUTING: &str = "ReadOnlyRouting";
const LEFT: &str = "SELECT dns_name FROM sys.availability_group_listeners;
    SELECT N'list' FROM sys.availability_read_only_routing_lists;";

fn routed(seed: u64) -> Setup {
    Setup::new(seed).spec(|spec| spec["readOnlyRouting"] = json!({}))
}

#[tokio::test(start_paused = true)]
async fn readers_are_routed_after_a_failover_and_scaling_until_the_field_is_removed() {
    let stage = Stage::ready(routed(5_650).switch(|it| it.routes_on_any_address = true)).await;
    says(&stage, ROUTING, "Routed", 60).await;
    stage.kill("orders-0");
    says(&stage, ROUTING, "NotRead", 30).await;
    says(&stage, ROUTING, "Routed", 120).await;
    stage.change(|spec| spec["synchronous"]["replicas"] = 4.into());
    says(&stage, ROUTING, "Applying", 30).await;
    says(&stage, ROUTING, "Routed", 200).await;
    assert_eq!(run(&stage, &stage.primary(), LEFT).await.len(), 1 + 4 * 4);
    stage.rests().await;
    assert_eq!(stage.events("NotRouted"), [""; 0]);
    stage.change(|spec| drop(spec.as_object_mut().unwrap().remove("readOnlyRouting")));
    stage
        .until("the condition is gone", seconds(60), |stage| stage.condition(ROUTING).is_none())
        .await;
    assert_eq!(run(&stage, &stage.primary(), LEFT).await, [""; 0]);
    stage.rests().await;
}

#[tokio::test(start_paused = true)]
async fn a_routing_url_that_a_person_has_set_is_named_when_it_is_set_back() {
    let stage = Stage::ready(routed(5_659).switch(|it| it.routes_on_any_address = true)).await;
    says(&stage, ROUTING, "Routed", 60).await;
    let by_hand = "ALTER AVAILABILITY GROUP [orders] MODIFY REPLICA ON N'orders-1' WITH \
                   (SECONDARY_ROLE (READ_ONLY_ROUTING_URL = N'TCP://reports:1433'));";
    run(&stage, "orders-0", by_hand).await;
    let is_named = |it: &Stage| it.events("SettingChanged").concat().contains("reports:1433");
    stage.until("an event", seconds(90), is_named).await;
}

#[tokio::test(start_paused = true)]
async fn an_engine_that_does_not_route_is_found_out() {
    let stage = Stage::ready(routed(5_651)).await;
    assert!(warning(&stage, "NotRouted").await.contains("stays on the primary"));
    assert!(stage.is_ready() && stage.condition(ROUTING).unwrap().0 == "False");
}

#[tokio::test(start_paused = true)]
async fn an_address_is_used_once_the_certificate_has_it() {
    let setup = routed(5_652)
        .spec(|spec| spec["readOnlyRouting"]["address"] = "tcp:RO.example,14330".into());
    let stage = Stage::ready(setup.switch(|it| it.routes_on_any_address = true)).await;
    assert!(warning(&stage, "NotRouted").await.contains("spec.tls.names"));
    assert_eq!(run(&stage, "orders-0", LEFT).await, [""; 0]);
    stage.change(|spec| spec["tls"]["names"] = json!(["ro.example"]));
    says(&stage, ROUTING, "Routed", 600).await;
    let urls = "SELECT DISTINCT read_only_routing_url FROM sys.availability_replicas";
    assert_eq!(run(&stage, &stage.primary(), urls).await, ["TCP://ro.example:14330"]);
}
