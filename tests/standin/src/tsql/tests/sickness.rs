//! Instances that run and are of no use, and the session timeout.

use super::{
    replicas::{READY, Replicas},
    *,
};
use crate::instance::sickness::Damage;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

const OFFLINE: &str = "ALTER AVAILABILITY GROUP [ag] OFFLINE";
const FOLLOW: &str = "ALTER AVAILABILITY GROUP [ag] SET (ROLE = SECONDARY)";
const FAILOVER: &str = "EXEC sp_set_session_context @key = N'external_cluster', @value = N'yes'; \
                        ALTER AVAILABILITY GROUP [ag] FAILOVER";
const ROLE: &str = "SELECT role_desc, connected_state_desc FROM \
                    sys.dm_hadr_availability_replica_states WHERE is_local = 1";
const COPY: &str = "SELECT database_state_desc, synchronization_state_desc, is_suspended
    FROM sys.dm_hadr_database_replica_states WHERE is_local = 1";
const ROWS: &str = "SELECT COUNT(*) FROM shop.dbo.t";
/// Longer than the session timeout.
const LONG: Duration = Duration::from_secs(20);

#[tokio::test(start_paused = true)]
async fn a_damaged_database_cannot_be_used_until_it_is_dropped_even_after_a_restart() {
    for (state, number) in [("SUSPECT", 926), ("RECOVERY_PENDING", 945)] {
        let disk = Disk::memory();
        let server = start(&disk, "16.0.4225.2").await;
        let mut session = login(&server, "sa", "").await.unwrap();
        run(&mut session, "CREATE DATABASE shop; CREATE TABLE shop.dbo.t (id int)").await.fine();
        let mut open = login(&server, "sa", "shop").await.unwrap();
        run(&mut open, "BEGIN TRANSACTION; INSERT INTO t VALUES (1)").await.fine();
        server.instance.damage("shop", state.parse().unwrap()).unwrap();
        for sql in
            ["COMMIT", "SELECT * FROM t", "USE shop", "BACKUP DATABASE shop TO DISK = N'NUL'"]
        {
            assert_eq!(run(&mut open, sql).await.numbers().first(), Some(&number), "{sql}");
        }
        server.instance.crash();
        let server = start(&disk, "16.0.4225.2").await;
        assert_eq!(login(&server, "sa", "shop").await.err().unwrap().number, number);
        let mut session = login(&server, "sa", "").await.unwrap();
        let shown = "SELECT state_desc FROM sys.databases WHERE name = N'shop'";
        assert_eq!(run(&mut session, shown).await.row(), [state]);
        run(&mut session, "DROP DATABASE shop; CREATE DATABASE shop").await.fine();
        assert_eq!(run(&mut session, shown).await.row(), ["ONLINE"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_damaged_primary_can_be_replaced_and_then_takes_no_log_until_it_is_cured() {
    let mut group = Replicas::with_shop().await;
    let sick = group.servers[0].instance.clone();
    sick.faults().set(|switches| switches.sick_primary_goes_offline = true);
    group.fine(0, "INSERT INTO shop.dbo.t VALUES (1)").await;
    sick.damage("shop", Damage::Suspect).unwrap();
    sleep(LONG).await;
    assert_eq!(group.fine(0, COPY).await.row(), ["SUSPECT", "NOT SYNCHRONIZING", "0"]);
    assert_eq!(group.fine(1, COPY).await.row(), ["ONLINE", "NOT SYNCHRONIZING", "0"]);
    assert_eq!(group.fine(1, ROLE).await.row(), ["SECONDARY", "CONNECTED"]);
    assert_eq!(group.fine(1, READY).await.column(), ["sql-0", "sql-1", "sql-2"]);
    group.servers[1].instance.faults().set(|switches| switches.damage_shows_on_secondaries = false);
    assert_eq!(group.fine(1, COPY).await.row(), ["ONLINE", "SYNCHRONIZED", "0"]);
    for (on, sql) in [
        (0, OFFLINE),
        (1, FAILOVER),
        (2, FOLLOW),
        (0, FOLLOW),
        (2, FOLLOW),
        (0, FOLLOW),
        (0, "ALTER DATABASE shop SET HADR RESUME"),
    ] {
        group.fine(on, sql).await;
        sleep(Duration::from_secs(5)).await;
    }
    let copy = sick.shared().database("shop").unwrap();
    let end = copy.end();
    group.fine(1, "INSERT INTO shop.dbo.t VALUES (2)").await;
    sleep(LONG).await;
    assert_eq!(copy.end(), end);
    assert_eq!(group.fine(1, READY).await.column(), ["sql-1", "sql-2"]);
    assert_eq!(group.fine(0, COPY).await.row(), ["SUSPECT", "NOT SYNCHRONIZING", "1"]);
    assert_eq!(group.numbers(0, FAILOVER).await, [41_142]);
    sick.cure().unwrap();
    group.until(0, ROWS, &["2"]).await;
    group.until(1, READY, &["sql-0", "sql-1", "sql-2"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_damaged_secondary_is_seeded_again_after_its_copy_was_dropped() {
    let mut group = Replicas::with_shop().await;
    group.servers[2].instance.damage("shop", Damage::RecoveryPending).unwrap();
    group.fine(0, "INSERT INTO shop.dbo.t VALUES (1)").await;
    assert_eq!(group.fine(0, READY).await.column(), ["sql-0", "sql-1"]);
    assert_eq!(group.numbers(2, ROWS).await, [945]);
    group.fine(2, "ALTER DATABASE shop SET HADR OFF; DROP DATABASE shop").await;
    group.fine(2, "ALTER AVAILABILITY GROUP [ag] GRANT CREATE ANY DATABASE").await;
    group.until(2, ROWS, &["1"]).await;
}

#[tokio::test(start_paused = true)]
async fn damage_on_the_primary_may_leave_no_secondary_ready() {
    let mut group = Replicas::with_shop().await;
    group.servers[0]
        .instance
        .faults()
        .set(|switches| switches.damage_leaves_secondaries_ready = false);
    group.servers[0].instance.damage("shop", Damage::Suspect).unwrap();
    group.until(1, READY, &["sql-0"]).await;
    assert_eq!(group.numbers(0, ROWS).await, [926]);
}

#[tokio::test(start_paused = true)]
async fn offline_waits_until_a_sick_primary_is_cured() {
    for damaged in [true, false] {
        let mut group = Replicas::with_shop().await;
        let sick = group.servers[0].instance.clone();
        if damaged {
            sick.damage("shop", Damage::Suspect).unwrap();
        } else {
            sick.component_fails("system").unwrap();
        }
        assert!(timeout(LONG, group.fine(0, OFFLINE)).await.is_err());
        assert_eq!(group.fine(0, ROLE).await.column(), ["PRIMARY"]);
        sick.cure().unwrap();
        group.until(0, ROLE, &["RESOLVING", "DISCONNECTED"]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_component_reports_an_error_until_it_is_cured() {
    let server = server().await;
    let mut session = login(&server, "sa", "").await.unwrap();
    assert!(server.instance.component_fails("events").is_err());
    server.instance.component_fails("system").unwrap();
    for system in [["system", "3", "error"], ["system", "1", "clean"]] {
        let answer = run(&mut session, "EXEC sp_server_diagnostics").await;
        let row = |at: usize| answer.sets[0].1[at][2..5].iter().map(shown).collect::<Vec<_>>();
        assert_eq!(row(0), system);
        assert_eq!(row(1), ["resource", "1", "clean"]);
        server.instance.cure().unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_hung_primary_answers_no_client_and_keeps_its_secondaries() {
    let mut group = Replicas::with_shop().await;
    let server = group.servers[0].clone();
    let mut session = login(&server, "sa", "shop").await.unwrap();
    let mut running =
        Box::pin(run(&mut session, "WAITFOR DELAY '00:00:02'; INSERT INTO t VALUES (1)"));
    assert!(timeout(Duration::from_secs(1), &mut running).await.is_err());
    server.instance.hang();
    assert!(timeout(LONG, &mut running).await.is_err());
    assert!(timeout(LONG, login(&server, "sa", "")).await.is_err());
    assert!(timeout(LONG, group.fine(0, "SELECT 1")).await.is_err());
    assert_eq!(group.fine(1, ROLE).await.row(), ["SECONDARY", "CONNECTED"]);
    assert_eq!(group.fine(1, ROWS).await.row(), ["0"]);
    server.instance.cure().unwrap();
    running.await.fine();
    group.until(1, ROWS, &["1"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_secondary_leaves_a_hung_primary_if_its_endpoint_stops() {
    let mut group = Replicas::with_shop().await;
    group.servers[1]
        .instance
        .faults()
        .set(|switches| switches.endpoint_stops_beside_sick_primary = true);
    group.servers[0].instance.hang();
    sleep(LONG).await;
    let stop = "ALTER ENDPOINT [ep] STATE = STOPPED";
    group.fine(1, stop).await;
    assert!(timeout(LONG, group.fine(2, stop)).await.is_err());
    assert_eq!(group.fine(1, ROLE).await.row(), ["SECONDARY", "DISCONNECTED"]);
    assert_eq!(group.fine(2, ROLE).await.row(), ["SECONDARY", "CONNECTED"]);
}

#[tokio::test(start_paused = true)]
async fn both_sides_give_up_after_the_session_timeout_of_the_secondary() {
    for (at_once, expected) in [(true, 4..=6), (false, 9..=11)] {
        let mut group = Replicas::with_shop().await;
        for server in &group.servers {
            server
                .instance
                .faults()
                .set(|switches| switches.session_timeout_changes_at_once = at_once);
        }
        group
            .fine(
                0,
                "ALTER AVAILABILITY GROUP [ag] MODIFY REPLICA ON N'sql-1' WITH (SESSION_TIMEOUT = \
                 5)",
            )
            .await;
        sleep(Duration::from_secs(2)).await;
        group.net.cut("sql-0", "sql-1");
        let cut = Instant::now();
        group.until(1, ROLE, &["SECONDARY", "DISCONNECTED"]).await;
        assert!(expected.contains(&cut.elapsed().as_secs()), "{:?}", cut.elapsed());
        group.until(0, READY, &["sql-0", "sql-2"]).await;
        assert!(expected.contains(&cut.elapsed().as_secs()), "{:?}", cut.elapsed());
    }
}
