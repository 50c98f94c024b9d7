//! Distributed groups between regions. Where the documentation leaves something open, a test turns
//! its switch both ways.

use super::{
    distributed::{COPIES, FORCE, Fleet, ROWS, SIDES, STATE},
    login, run,
};
use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::time::sleep;

const EXTERNAL: &str = "EXEC sp_set_session_context @key = N'external_cluster', @value = N'yes'";
const STEP_DOWN: &str = "ALTER AVAILABILITY GROUP [dag] SET (ROLE = SECONDARY)";
const IDS: &str = "SELECT id FROM shop.dbo.t ORDER BY id";

#[tokio::test(start_paused = true)]
async fn an_old_leader_with_commits_of_its_own_is_suspended_or_undoes_them() {
    for (stuck, truncates) in [(true, false), (true, true), (false, false)] {
        let mut fleet = Fleet::linked().await;
        fleet.servers["p-0"]
            .instance
            .faults()
            .set(|switches| switches.forwarder_ahead_is_stuck = stuck);
        fleet.fine("s-0", FORCE).await;
        fleet.until("s-0", STATE, &["ONLINE", "READ_WRITE"]).await;
        fleet.fine("s-0", "INSERT INTO shop.dbo.t VALUES (3)").await;
        if truncates {
            fleet.servers["s-0"]
                .instance
                .faults()
                .set(|switches| switches.log_held_for_absent_replicas = false);
            fleet.net.isolate("s-1");
            sleep(Duration::from_secs(30)).await;
            for _ in 0..2 {
                fleet
                    .fine(
                        "s-0",
                        "BACKUP DATABASE shop TO DISK = N'NUL'; BACKUP LOG shop TO DISK = N'NUL'",
                    )
                    .await;
            }
        }
        fleet.fine("p-0", &format!("INSERT INTO shop.dbo.t VALUES (2); {STEP_DOWN}")).await;
        if stuck {
            let suspended = "SELECT MAX(d.suspend_reason_desc) FROM \
                             sys.dm_hadr_database_replica_states AS d WHERE d.is_local = 1";
            fleet.until("p-0", suspended, &["SUSPEND_FROM_REVALIDATION"]).await;
        } else {
            fleet.until("p-1", IDS, &["1", "3"]).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_secondary_of_the_following_side_calls_the_leader_too() {
    let mut fleet = Fleet::new(&[("ag1", ["p-0", "p-1"]), ("ag2", ["s-0", "s-1"])]).await;
    let callers = Arc::new(Mutex::new(BTreeSet::new()));
    let (known, listeners) = (callers.clone(), fleet.listeners.clone());
    fleet.net.set_resolvers(move |from, name| {
        let host = listeners.lock().unwrap().get(name).cloned();
        known
            .lock()
            .unwrap()
            .extend(host.iter().filter(|host| *host == "p-0").map(|_| from.to_owned()));
        host
    });
    fleet.link("dag", ("ag1", "p-0"), ("ag2", "s-0")).await;
    fleet.until("s-1", ROWS, &["1"]).await;
    assert_eq!(*callers.lock().unwrap(), ["s-0", "s-1"].map(String::from).into());
}

#[tokio::test(start_paused = true)]
async fn a_leading_side_that_restarts_alone_takes_writes_or_waits_for_a_role() {
    for (keeps, refusal) in [(true, vec![]), (false, vec![983])] {
        let mut fleet = Fleet::linked().await;
        fleet.net.isolate("s-0");
        fleet.servers["p-0"].instance.faults().set(|switches| switches.side_keeps_its_role = keeps);
        fleet.start("p-0").await;
        fleet.fine("p-0", &format!("{EXTERNAL}; ALTER AVAILABILITY GROUP [ag1] FAILOVER")).await;
        sleep(Duration::from_secs(30)).await;
        assert_eq!(fleet.numbers("p-0", "INSERT INTO shop.dbo.t VALUES (2)").await, refusal);
        fleet.fine("p-0", STEP_DOWN).await;
        fleet.until("p-0", SIDES, &["ag1", "SECONDARY", "DISCONNECTED"]).await;
        assert_eq!(fleet.numbers("p-0", "INSERT INTO shop.dbo.t VALUES (3)").await, [3906]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_its_partner_commits_alone_if_the_quorum_of_a_link_does_not_hold() {
    let mut fleet = Fleet::synchronized().await;
    fleet.servers["p-0"].instance.faults().set(|switches| switches.quorum_of_a_link_holds = false);
    fleet
        .fine(
            "p-0",
            "ALTER AVAILABILITY GROUP [dag] SET (REQUIRED_SYNCHRONIZED_SECONDARIES_TO_COMMIT = 1)",
        )
        .await;
    fleet.net.isolate("s-0");
    fleet.until("p-0", COPIES, &["NOT SYNCHRONIZING"]).await;
    fleet.fine("p-0", "INSERT INTO shop.dbo.t VALUES (2)").await;
}

#[tokio::test(start_paused = true)]
async fn a_forwarder_without_a_leader_shows_its_hardened_lsn_only_when_switched_so() {
    let shown = "SELECT COUNT(d.last_hardened_lsn) FROM sys.dm_hadr_database_replica_states AS d \
                 WHERE d.is_local = 1";
    let mut fleet = Fleet::synchronized().await;
    fleet.until("s-0", shown, &["1"]).await;
    fleet.fine("p-0", STEP_DOWN).await;
    fleet.until("s-0", shown, &["0"]).await;
    fleet.servers["s-0"].instance.faults().set(|it| it.disconnected_forwarder_shows_lsn = true);
    fleet.until("s-0", shown, &["1"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_side_that_follows_may_need_a_synchronous_link_for_its_own_failover() {
    let mut fleet = Fleet::linked().await;
    fleet.servers["s-1"]
        .instance
        .faults()
        .set(|switches| switches.asynchronous_side_fails_over = false);
    sleep(Duration::from_secs(10)).await;
    assert_eq!(
        fleet.numbers("s-1", &format!("{EXTERNAL}; ALTER AVAILABILITY GROUP [ag2] FAILOVER")).await,
        [41_142]
    );
    fleet.mode("SYNCHRONOUS_COMMIT").await;
    sleep(Duration::from_secs(10)).await;
    fleet.failover("ag2", "s-0", "s-1").await;
}

#[tokio::test(start_paused = true)]
async fn a_copy_whose_link_was_dropped_joins_a_new_one_only_when_switched_so() {
    let mut fleet = Fleet::linked().await;
    for name in ["p-0", "s-0"] {
        fleet.fine(name, "DROP AVAILABILITY GROUP [dag]").await;
    }
    fleet
        .until("s-1", "SELECT state_desc FROM sys.databases WHERE name = N'shop'", &["RESTORING"])
        .await;
    fleet.fine("p-0", "INSERT INTO shop.dbo.t VALUES (2)").await;
    fleet.link("dag", ("ag1", "p-0"), ("ag2", "s-0")).await;
    fleet
        .until("p-0", SIDES, &["ag1", "PRIMARY", "CONNECTED", "ag2", "SECONDARY", "CONNECTED"])
        .await;
    sleep(Duration::from_secs(5)).await;
    let join = "ALTER DATABASE shop SET HADR AVAILABILITY GROUP = [dag]";
    assert_eq!(fleet.numbers("s-0", join).await, [1478]);
    fleet.servers["s-0"]
        .instance
        .faults()
        .set(|switches| switches.dropped_copies_join_links = true);
    fleet.fine("s-0", join).await;
    fleet.until("s-0", ROWS, &["2"]).await;
    let seeded = "SELECT COUNT(*) FROM sys.dm_hadr_physical_seeding_stats WHERE role_desc = \
                  N'Destination' AND failure_code IS NULL";
    fleet.until("s-0", seeded, &["0"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_distant_copy_becomes_synchronized_while_clients_keep_writing_and_has_every_acknowledged_commit()
 {
    let mut fleet = Fleet::linked().await;
    fleet.net.set_latency(Duration::from_millis(40), Duration::from_millis(40));
    let acknowledged = Arc::new(Mutex::new(1));
    let mut writers = tokio::task::JoinSet::new();
    for writer in 1..=3 {
        let (mut session, count) =
            (login(&fleet.servers["p-0"], "sa", "").await.unwrap(), acknowledged.clone());
        writers.spawn(async move {
            sleep(Duration::from_millis(30 * writer)).await;
            for id in writer * 1_000_000..(writer + 1) * 1_000_000 {
                run(&mut session, &format!("INSERT INTO shop.dbo.t VALUES ({id})")).await.fine();
                *count.lock().unwrap() += 1;
            }
        });
    }
    sleep(Duration::from_secs(3)).await;
    fleet.mode("SYNCHRONOUS_COMMIT").await;
    fleet.until("p-0", COPIES, &["SYNCHRONIZED"]).await;
    let before = *acknowledged.lock().unwrap();
    fleet.net.isolate("p-0");
    fleet.fine("s-0", FORCE).await;
    fleet.until("s-0", STATE, &["ONLINE", "READ_WRITE"]).await;
    let rows: u64 = fleet.fine("s-0", ROWS).await.row()[0].parse().unwrap();
    assert!(before > 20 && rows >= before, "{rows} of {before} rows");
}
