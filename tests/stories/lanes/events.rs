//! An event in a lane announces the step before it.

use crate::stage::{Setup, Stage, seconds};
use serde_json::json;

#[tokio::test(start_paused = true)]
async fn a_step_that_backs_off_is_announced_no_more_often_than_it_is_sent() {
    let stage = Stage::ready(Setup::new(10_910)).await;
    stage.host.door().refuse("SESSION_TIMEOUT");
    stage.change(|spec| spec["failover"] = json!({ "sessionTimeoutSeconds": 20 }));
    stage.pass(seconds(400)).await;

    let count = |step: &str| -> u64 {
        let prefix = format!("quorate_steps_total{{step=\"{step}\",");
        let metrics = stage.metrics("operator");
        let lines = metrics.lines().filter(|line| line.starts_with(&prefix));
        lines.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
    };
    let sent = count("SetSessionTimeout");
    let announced = count("EmitEvent");
    stage.pass(seconds(120)).await;
    let sent = count("SetSessionTimeout") - sent;
    assert!(sent > 0);
    assert_eq!(count("EmitEvent") - announced, sent);
}
