//! Connections of the mirroring endpoint: which side calls, which partners may connect, what ends
//! connections, and when they are back.

use super::{
    cluster::{Cluster, DATABASE},
    three,
};
use standin::{ddl::GroupStatement, group::roles::Role};
use std::time::Duration;
use tokio::time::{Instant, sleep};

#[tokio::test(start_paused = true)]
async fn a_stopped_endpoint_cuts_every_connection_at_once_and_the_role_stays() {
    let mut cluster = three(1).await;
    assert_eq!(cluster.connections("sql-0"), 2);
    cluster.stop_endpoint("sql-2");
    assert_eq!(cluster.connections("sql-2"), 0);
    let end =
        |cluster: &Cluster| cluster.running["sql-2"].shared().database(DATABASE).unwrap().end();
    let (before, config) = (end(&cluster), cluster.number("sql-2"));
    assert_eq!(cluster.write("sql-0", 1).await, Ok(true));
    sleep(Duration::from_millis(50)).await;
    assert!(!cluster.connected("sql-2") && !cluster.group("sql-0").partners["sql-2"].connected);
    sleep(Duration::from_secs(60)).await;
    assert_eq!(
        (end(&cluster), cluster.number("sql-2")),
        (before, config),
        "nothing arrived any more"
    );
    let group = cluster.group("sql-2");
    assert_eq!((group.role, group.primary.as_deref()), (Role::Secondary, Some("sql-0")));
    assert_eq!(group.databases[DATABASE].local.as_ref().unwrap().state, 0, "NOT SYNCHRONIZING");
    // When a primary stops its own endpoint, all its connections end.
    cluster.stop_endpoint("sql-0");
    sleep(Duration::from_secs(20)).await;
    assert!(!cluster.connected("sql-1"));
    assert_eq!(cluster.role("sql-0"), Some(Role::Primary));
    for name in ["sql-0", "sql-2"] {
        cluster.start_endpoint(name);
    }
    cluster.until("back", |c| c.synchronized("sql-0").len() == 3).await;
    // The endpoint is still stopped after a restart of the instance.
    cluster.stop_endpoint("sql-2");
    cluster.crash("sql-2");
    cluster.start("sql-2").await;
    cluster.statement("sql-2", GroupStatement::SetRoleSecondary).await.unwrap();
    sleep(Duration::from_secs(30)).await;
    assert!(!cluster.connected("sql-2"));
}

#[tokio::test(start_paused = true)]
async fn a_started_endpoint_has_connections_after_five_to_ten_seconds_and_an_untouched_one_at_once()
{
    let mut cluster = three(1).await;
    for _ in 0..3 {
        cluster.stop_endpoint("sql-2");
        sleep(Duration::from_secs(1)).await;
        let began = Instant::now();
        cluster.start_endpoint("sql-2");
        cluster.until("back", |c| c.connected("sql-2")).await;
        let took = began.elapsed();
        assert!(took >= Duration::from_secs(5) && took < Duration::from_secs(12), "{took:?}");
    }
    cluster.offline("sql-2").await;
    sleep(Duration::from_secs(4)).await;
    let began = Instant::now();
    cluster.connect("sql-2").await;
    assert!(began.elapsed() < Duration::from_secs(1), "{:?}", began.elapsed());
    let minute = Duration::from_secs(60);
    cluster.turn(|switches| switches.connects_after = (minute, 2 * minute));
    cluster.stop_endpoint("sql-2");
    cluster.start_endpoint("sql-2");
    sleep(minute).await;
    assert!(!cluster.connected("sql-2"));
    sleep(minute + Duration::from_secs(2)).await;
    assert!(cluster.connected("sql-2"));
}

#[tokio::test(start_paused = true)]
async fn a_secondary_whose_primary_died_stays_with_it_until_it_is_told() {
    let mut cluster = three(1).await;
    cluster.crash("sql-0");
    cluster.promote("sql-1").await;
    sleep(Duration::from_secs(600)).await;
    let group = cluster.group("sql-2");
    assert_eq!(
        (group.role, group.connected, group.primary.as_deref()),
        (Role::Secondary, false, Some("sql-0"))
    );
    cluster.follow("sql-2").await;
    assert_eq!(cluster.group("sql-2").primary.as_deref(), Some("sql-1"));
    cluster.offline("sql-2").await;
    assert_eq!(cluster.group("sql-2").primary, None, "forgotten");
}

#[tokio::test(start_paused = true)]
async fn an_old_primary_that_returns_is_followed_by_those_who_remember_it() {
    let cluster = three(1).await;
    cluster.net.isolate("sql-0");
    cluster.promote("sql-1").await;
    cluster.net.heal_all();
    sleep(Duration::from_secs(20)).await;
    assert_eq!(cluster.group("sql-2").primary.as_deref(), Some("sql-0"));
    assert!(cluster.connected("sql-2"));
}

#[tokio::test(start_paused = true)]
async fn the_side_that_is_called_checks_connect_and_the_other_way_stays_open_unless_switched() {
    for checks_outbound in [false, true] {
        for denies in ["sql-0", "sql-2"] {
            let mut cluster = three(1).await;
            cluster.turn(|switches| switches.checks_outbound = checks_outbound);
            cluster.admit_only(denies, &["sql-1"]);
            sleep(Duration::from_secs(30)).await;
            assert!(cluster.connected("sql-2"), "an established connection lives on");
            cluster.stop_endpoint("sql-2");
            cluster.start_endpoint("sql-2");
            sleep(Duration::from_secs(30)).await;
            assert_eq!(
                cluster.connected("sql-2"),
                !checks_outbound,
                "{denies} denies the other one"
            );
            cluster.admit_all(denies);
            cluster.until("granted", |c| c.connected("sql-2")).await;
        }
        let cluster = three(1).await;
        cluster.admit_only("sql-0", &["sql-1"]);
        cluster.admit_only("sql-2", &["sql-1"]);
        cluster.stop_endpoint("sql-2");
        cluster.start_endpoint("sql-2");
        sleep(Duration::from_secs(30)).await;
        assert!(!cluster.connected("sql-2"), "both deny");
    }
}

#[tokio::test(start_paused = true)]
async fn deny_cuts_an_established_connection_when_switched_so() {
    let mut cluster = three(1).await;
    cluster.turn(|switches| switches.deny_cuts_connections = true);
    cluster.admit_only("sql-0", &["sql-1"]);
    cluster.admit_only("sql-2", &["sql-1"]);
    sleep(Duration::from_secs(1)).await;
    assert!(!cluster.connected("sql-2"));
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_was_taken_offline_is_fed_no_more_unless_switched_to_cling() {
    for clings in [false, true] {
        let mut cluster = three(1).await;
        cluster.turn(|switches| switches.cling = clings);
        cluster.offline("sql-2").await;
        sleep(Duration::from_secs(20)).await;
        assert_eq!(cluster.group("sql-0").partners["sql-2"].connected, clings);
        let end = |name: &str| cluster.running[name].shared().database(DATABASE).unwrap().end();
        assert_eq!(cluster.write("sql-0", 1).await, Ok(true));
        sleep(Duration::from_secs(1)).await;
        assert_eq!(end("sql-2") == end("sql-0"), clings);
        assert_eq!(cluster.rows("sql-2").await.unwrap_err().number, 983);
        cluster.stop_endpoint("sql-2");
        assert_eq!(cluster.connections("sql-2"), 0);
        assert_eq!(cluster.write("sql-0", 2).await, Ok(true));
        assert!(end("sql-2") < end("sql-0"));
        cluster.start_endpoint("sql-2");
        sleep(Duration::from_secs(20)).await;
        assert!(
            !cluster.group("sql-0").partners["sql-2"].connected,
            "it calls nobody, and takes no call"
        );
        cluster.follow("sql-2").await;
        cluster.until("back", |c| c.synchronized("sql-0").len() == 3).await;
    }
}
