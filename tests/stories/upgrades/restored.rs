//! etcd is saved during an upgrade, and restored after its switch. The volumes stay as they are.

use crate::stage::{
    Setup, Stage, budget, condition_of, in_a_world_of_its_own, plays, seconds, snapshots::Snapshot,
    upgrade::SCRIPT,
};

const STEPS: [&str; 10] = [
    "PreparingStage",
    "Seeding",
    "EndpointsOffline",
    "ReadyForUpgrade",
    "ReadOnly",
    "Synchronizing",
    "Terminating",
    "RunningScript",
    "Verifying",
    "Switching",
];

/// Users write on the new version for a while. Then etcd goes back.
async fn restore_after_the_switch(stage: &Stage, snapshot: &Snapshot) {
    assert_eq!(stage.is_over_within(seconds(300)).await, "Succeeded");
    stage.pass(seconds(5)).await;
    stage.restore_etcd(snapshot, "operator").await;
}

#[test]
fn an_upgrade_whose_record_is_older_than_its_switch_leads_users_to_the_new_version_again() {
    budget(200_000);
    for (_, step) in STEPS.into_iter().enumerate().filter(|(case, _)| plays(*case, 1)) {
        println!("saved in {step}");
        in_a_world_of_its_own(async {
            let (stage, user) = Stage::staged(Setup::new(2_410), SCRIPT).await;
            stage.upgrade(|_| ());
            assert!(stage.comes_to(step).await);
            restore_after_the_switch(&stage, &stage.snapshot()).await;
            stage.ends_on_one_side(user).await;
            let roles =
                ["orders", "orders-v2"].map(|it| stage.object_of(it)["status"]["role"].clone());
            assert_eq!(
                (stage.step().as_str(), roles),
                ("Succeeded", ["Retired", "Production"].map(Into::into))
            );
        });
    }
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_that_is_applied_again_after_its_switch_opens_no_fence() {
    let (stage, user) = Stage::staged(Setup::new(2_411), SCRIPT).await;
    let snapshot = stage.snapshot();
    stage.upgrade(|_| ());
    restore_after_the_switch(&stage, &snapshot).await;
    let before = stage.ledger.acknowledged();
    stage.upgrade(|_| ());
    stage.pass(seconds(40)).await;
    let upgrade = stage.rolling_upgrade();
    let is_refused = upgrade["status"].to_string().contains("ReadOnlyForGood");
    stage.check(is_refused && condition_of(&upgrade, "Stalled").is_some(), &upgrade.to_string());
    stage.check(stage.ledger.acknowledged() <= before + 1, "the old version takes writes");
    assert_eq!(stage.group()["status"]["role"], "Retired");

    // A replica that is rebuilt does not open it either, when it becomes primary.
    stage.replace_pod("orders-1", crate::stage::pods::Volumes::Empty);
    stage.pass(seconds(90)).await;
    stage.ask("move", "orders-1");
    stage.pass(seconds(30)).await;
    assert_eq!(stage.primary(), "orders-1");
    stage.check(stage.ledger.acknowledged() <= before + 1, "the new replica takes writes");
    user.stop().await;
}
