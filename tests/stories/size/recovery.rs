//! A new primary takes minutes for its recovery, and nothing interrupts that.

use super::{GIB, MIB, progress_of, switch_over_at_once, write_log};
use crate::stage::{Setup, Stage, budget, seconds};

#[tokio::test(start_paused = true)]
async fn a_long_recovery_is_reported_and_left_alone() {
    budget(150_000);
    let stage = Stage::ready(Setup::new(11_020)).await;
    stage.writes_rows(1).await;
    stage.host.faults().set(|it| it.redo_rate = Some(15 * MIB));
    write_log(&stage, 5 * GIB).await;
    switch_over_at_once(&stage);
    let recovers = |stage: &Stage| stage.message("Ready").contains("RECOVERING");
    stage.until("it recovers", seconds(30), recovers).await;
    stage.pass(seconds(40)).await;
    assert!(progress_of(&stage, "Recovery", &stage.primary())["estimatedEnd"].is_string());
    assert_eq!(stage.events("FailoverTimed"), [""; 0]);
    for _ in 0..280 {
        stage.pass(seconds(1)).await;
        let status = &stage.group()["status"];
        let replicas = status["replicas"].to_string();
        stage.check(!replicas.contains("RESOLVING"), "a replica was taken offline");
        stage.check(!stage.message("Ready").contains("Failover"), "it advises a switchover");
    }
    stage.becomes_ready().await;
    assert_eq!(stage.events("RejoiningFromScratch"), [""; 0]);
    let reported: f64 = stage.parts().iter().map(|(_, seconds)| seconds).sum();
    assert!((335.0..350.0).contains(&reported), "{:?}", stage.parts());
    assert!(stage.events("FailoverTimed")[0].contains(&format!("{reported:.1} s")));
    stage.writes_rows(2).await;
}
