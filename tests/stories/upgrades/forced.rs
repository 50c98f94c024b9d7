//! A forced failover in the new version, while its upgrade is still open.

use crate::stage::{Setup, Stage, budget, seconds, upgrade::SCRIPT};
use serde_json::json;

#[tokio::test(start_paused = true)]
async fn an_open_upgrade_does_not_resume_what_a_forced_failover_has_preserved() {
    budget(100_000);
    let (stage, user) = Stage::staged(Setup::new(12_400), SCRIPT).await;
    stage.upgrade(|spec| spec["approvals"] = json!({ "retire": "Manual" }));
    assert!(stage.comes_to("Soaking").await);
    stage.until("the stage is ready", seconds(60), |it| it.is_whole("orders-v2")).await;
    user.stop().await;
    let lost = ["orders-v2-0", "orders-v2-1"];
    let nodes = lost.map(|pod| stage.node_of(pod).unwrap());
    nodes.iter().for_each(|node| stage.node_off(node));
    stage.pass(seconds(30)).await;
    let request = json!({
        "availabilityGroup": "orders-v2", "mode": "Forced", "target": "orders-v2-2",
        "expectedEpoch": stage.object_of("orders-v2")["status"]["election"]["epoch"],
        "acceptDataLoss": "I accept data loss in orders-v2",
    });
    stage.with(("quorate.dev/v1alpha1", "Failover"), ("shop", "now"), ("spec", request));
    stage.until("forced", seconds(60), |it| it.answer("now") == Some(true)).await;
    nodes.iter().for_each(|node| stage.node_on(node));
    stage.pass(seconds(90)).await;
    let suspended = "SELECT suspend_reason_desc FROM sys.dm_hadr_database_replica_states \
                     WHERE is_local = 1 AND is_suspended = 1";
    for pod in lost {
        let reasons = stage.as_administrator(pod, suspended).await.unwrap();
        stage.check(reasons == ["SUSPEND_FROM_PARTNER"], &format!("{pod} was resumed"));
    }
}
