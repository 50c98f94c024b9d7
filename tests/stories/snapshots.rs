//! Volumes and namespaces that come back from a snapshot under their own name
//! (docs/guides/snapshots.md).

use crate::stage::{Setup, Stage, seconds, snapshots::Including};

#[tokio::test(start_paused = true)]
async fn a_group_comes_back_with_the_rows_of_its_snapshot() {
    let stage = Stage::ready(Setup::new(2_301)).await;
    stage.writes_rows(1).await;
    let snapshot = stage.snapshot();
    stage.kill("orders-0");
    stage.writes_rows(2).await;

    stage.put_back(&snapshot);
    stage.gives_up_later_commits().await;
    stage.writes_rows(3).await;

    stage.delete_group().await;
    stage.put_back(&snapshot);
    stage.apply();
    stage.writes_rows(4).await;

    stage.delete_namespace().await;
    stage.restore_namespace(&snapshot, Including { pods: true, status: false });
    stage.writes_rows(5).await;
    stage.ends_well(seconds(180), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn one_manifest_in_two_namespaces_makes_two_groups() {
    let shop = Stage::ready(Setup::new(2_302)).await;
    let staging = shop.in_namespace("staging");
    staging.apply();
    staging.becomes_ready().await;
    shop.writes_rows(1).await;
    staging.writes_rows(2).await;
    assert!(shop.rows_of("orders-1").await.is_disjoint(&staging.rows_of("orders-1").await));
}
