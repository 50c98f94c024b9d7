//! Behaviour that was seen on real engines now and then. Most of it has a switch.

use super::{
    cluster::{DATABASE, GROUP},
    number, three,
};
use standin::{
    ddl::{GroupStatement, HadrStatement, ReplicaOptions},
    group::roles::Role,
};
use std::time::Duration;
use tokio::time::{sleep, timeout};

#[tokio::test(start_paused = true)]
async fn join_right_after_drop_is_41180_though_it_joined() {
    let cluster = three(1).await;
    cluster.offline("sql-2").await;
    cluster.statement("sql-2", GroupStatement::Drop).await.unwrap();
    let join = GroupStatement::Join { cluster_type: Some("EXTERNAL".into()) };
    assert_eq!(number(cluster.statement("sql-2", join.clone()).await), 41_180);
    assert_eq!(number(cluster.statement("sql-2", join).await), 41_106);
    cluster.until("connected", |c| c.connected("sql-2")).await;
}

#[tokio::test(start_paused = true)]
async fn a_refused_seeding_begins_again_by_manual_and_automatic_and_not_by_automatic_alone() {
    let mut cluster = three(0).await;
    let mode = |mode: &str| {
        let options =
            ReplicaOptions { seeding_mode: Some(mode.into()), ..ReplicaOptions::default() };
        GroupStatement::ModifyReplica("sql-2".into(), options)
    };
    cluster.crash("sql-2");
    cluster.lose_disk("sql-2");
    cluster.start("sql-2").await;
    cluster.join("sql-2").await.unwrap();
    let refusals = |c: &super::cluster::Cluster| {
        c.group("sql-0").seeding.iter().filter(|row| row.failure == 3).count()
    };
    cluster.until("refused", |c| refusals(c) == 1).await;
    cluster.stop_endpoint("sql-2");
    cluster.start_endpoint("sql-2");
    sleep(Duration::from_secs(30)).await;
    cluster.statement("sql-0", mode("AUTOMATIC")).await.unwrap();
    sleep(Duration::from_secs(30)).await;
    assert_eq!(refusals(&cluster), 1, "nobody tries again by itself");
    cluster.statement("sql-0", mode("MANUAL")).await.unwrap();
    cluster.statement("sql-0", mode("AUTOMATIC")).await.unwrap();
    cluster.until("refused again", |c| refusals(c) == 2).await;
    cluster.statement("sql-2", GroupStatement::GrantCreateAnyDatabase).await.unwrap();
    cluster.until("seeded", |c| c.synchronized("sql-0").len() == 3).await;
}

#[tokio::test(start_paused = true)]
async fn a_resume_before_a_forced_failover_has_suspended_the_secondary_is_lost() {
    let mut cluster = three(0).await;
    cluster.crash("sql-0");
    cluster.statement("sql-1", GroupStatement::ForceFailover).await.unwrap();
    cluster.until("primary", |c| c.role("sql-1") == Some(Role::Primary)).await;
    cluster.connect("sql-2").await;
    let suspended = |c: &super::cluster::Cluster| {
        c.group("sql-2").databases[DATABASE].local.as_ref().unwrap().suspended
    };
    assert_eq!(suspended(&cluster), None);
    cluster.running["sql-2"].execute_hadr(DATABASE, HadrStatement::Resume).await.unwrap();
    sleep(Duration::from_secs(10)).await;
    assert_eq!(suspended(&cluster), Some(1));
    cluster.follow("sql-2").await;
    cluster.running["sql-2"].execute_hadr(DATABASE, HadrStatement::Resume).await.unwrap();
    cluster.until("synchronized", |c| c.synchronized("sql-1").len() == 2).await;
}

#[tokio::test(start_paused = true)]
async fn a_suspended_copy_that_is_promoted_by_force_stays_suspended_until_it_is_resumed() {
    let mut cluster = three(0).await;
    cluster.running["sql-1"].execute_hadr(DATABASE, HadrStatement::Suspend).await.unwrap();
    cluster.until("dropped", |c| c.synchronized("sql-0").len() == 2).await;
    cluster.crash("sql-0");
    cluster.statement("sql-1", GroupStatement::ForceFailover).await.unwrap();
    cluster.until("primary", |c| c.role("sql-1") == Some(Role::Primary)).await;
    assert_eq!(
        cluster.group("sql-1").databases[DATABASE].local.as_ref().unwrap().suspended,
        Some(0)
    );
    cluster.running["sql-1"].execute_hadr(DATABASE, HadrStatement::Resume).await.unwrap();
    assert_eq!(cluster.group("sql-1").databases[DATABASE].local.as_ref().unwrap().suspended, None);
}

#[tokio::test(start_paused = true)]
async fn a_secondary_that_returned_by_itself_is_idle_until_it_is_told_again_when_switched_so() {
    let mut cluster = three(1).await;
    cluster.turn(|switches| switches.returns_idle = true);
    cluster.stop_endpoint("sql-2");
    cluster.start_endpoint("sql-2");
    sleep(Duration::from_secs(60)).await;
    assert!(cluster.connected("sql-2"));
    assert_eq!(cluster.group("sql-0").databases[DATABASE].remote["sql-2"].state, 0);
    assert_eq!(cluster.write("sql-0", 1).await, Ok(true), "nobody waits for it");
    cluster.follow("sql-2").await;
    cluster.until("synchronized", |c| c.synchronized("sql-0").len() == 3).await;
}

#[tokio::test(start_paused = true)]
async fn an_idle_database_stays_synchronizing_until_log_is_written_when_switched_so() {
    let mut cluster = three(0).await;
    cluster.turn(|switches| switches.commits_by_itself = None);
    cluster.turn(|switches| switches.idle_stays_synchronizing = true);
    cluster.stop_endpoint("sql-2");
    cluster.start_endpoint("sql-2");
    sleep(Duration::from_secs(60)).await;
    assert_eq!(cluster.synchronized("sql-0").len(), 2);
    assert_eq!(cluster.write("sql-0", 1).await, Ok(true));
    cluster.until("synchronized", |c| c.synchronized("sql-0").len() == 3).await;
}

#[tokio::test(start_paused = true)]
async fn a_role_statement_whose_client_leaves_goes_on_unseen_unless_switched_to_be_cancelled() {
    for cancels in [false, true] {
        let mut cluster = three(1).await;
        cluster.turn(|switches| {
            switches.role_statements_take = (Duration::from_secs(5), Duration::from_secs(5));
            switches.leaving_cancels = cancels;
        });
        let told = cluster.running["sql-2"].execute_group(GROUP, GroupStatement::Offline, true);
        assert!(timeout(Duration::from_secs(1), told).await.is_err(), "the client does not wait");
        sleep(Duration::from_secs(10)).await;
        assert_eq!(cluster.role("sql-2") == Some(Role::Resolving), !cancels);
    }
}
