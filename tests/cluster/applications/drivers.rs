//! Real drivers through a failover, with certificate checks on.

use std::collections::BTreeSet;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use super::client::{Client, Driver, Intent};
use super::fixture::*;
use crate::{shop::*, support::*};

const SERVER_NAME: &str = "SELECT @@SERVERNAME";
/// How many rows each driver writes at least, on the old primary and on the new one.
const ROWS: usize = 20;
/// The guide promises about half a minute even if the old primary closes no connection.
const PAUSE_LIMIT: Duration = Duration::from_secs(30);

/// A client that inserts numbered rows, and remembers which ones were acknowledged.
struct Inserts {
    client: Client,
    sent: u32,
    acknowledged: Vec<(u32, Instant)>,
}

impl Inserts {
    /// Writes until another primary than `old` has acknowledged enough rows.
    fn write(&mut self, old: &str) {
        let name = self.client.name.clone();
        let mut counted = 0;
        wait_until(90, &format!("{name} writes on the new primary"), || {
            self.sent += 1;
            let server = self.client.run(&format!(
                "INSERT INTO dbo.ledger VALUES (N'{name}', {}); {SERVER_NAME}",
                self.sent
            ))?;
            assert!(REPLICAS.contains(&server.as_str()), "{name} has read {server:?}");
            self.acknowledged.push((self.sent, Instant::now()));
            counted += usize::from(server != old);
            if counted < ROWS { Err(format!("a row on {server}")) } else { Ok(()) }
        });
    }

    fn check(&self) {
        let name = &self.client.name;
        let rows = sql("orders", &format!("SELECT id FROM dbo.ledger WHERE driver = N'{name}'"));
        let found: BTreeSet<_> = rows.lines().collect();
        assert_eq!(found.len(), rows.lines().count(), "{name} has written a row twice");
        for (id, _) in &self.acknowledged {
            assert!(found.contains(format!("[{id}]").as_str()), "row {id} of {name} is lost");
        }
        let pause = self.acknowledged.windows(2).map(|pair| pair[1].1 - pair[0].1).max().unwrap();
        let acknowledged = self.acknowledged.len();
        println!("pause of {name}: {pause:.1?}; {acknowledged} acknowledged, none lost");
        assert!(pause <= PAUSE_LIMIT, "{name} paused for {pause:?}");
    }
}

fn readers_end_on_a_secondary(primary: &str, authority: &Path) {
    for driver in Driver::all() {
        let server = driver.start(Intent::ReadOnly, authority).run(SERVER_NAME);
        let server = server.unwrap_or_else(|error| panic!("{}: {error}", driver.name));
        println!("{} reads on {server}, and the primary is {primary}", driver.name);
        assert!(REPLICAS.contains(&server.as_str()) && server != primary);
    }
}

#[test]
#[ignore = "needs the lab"]
fn readers_end_on_a_secondary_and_writers_lose_no_row_when_the_primary_is_killed() {
    let (_shop, old) = shared_group();
    let authority = authority();
    readers_end_on_a_secondary(&old, authority.path());

    sql("orders", "CREATE TABLE dbo.ledger (driver nvarchar(20) NOT NULL, id int NOT NULL)");
    let start = |driver: &Driver| {
        let client = driver.start(Intent::ReadWrite, authority.path());
        Inserts { client, sent: 0, acknowledged: vec![] }
    };
    let mut writers: Vec<_> = Driver::all().iter().map(start).collect();
    let everybody = writers.len();
    thread::scope(|scope| {
        for writer in &mut writers {
            scope.spawn(|| writer.write(&old));
        }
        wait_until(60, "every driver writes on the old primary", || {
            let query =
                format!("SELECT driver FROM dbo.ledger GROUP BY driver HAVING COUNT(*) > {ROWS}");
            let writing = sql("orders", &query);
            if writing.lines().count() == everybody { Ok(()) } else { Err(writing) }
        });
        fail_over(&old);
    });
    writers.iter().for_each(Inserts::check);
    println!("the failover{}", parts(&group()));

    readers_end_on_a_secondary(&wait_until_settled(), authority.path());
    assert_eq!(reason(&group(), "ReadOnlyRouting"), "Routed");
}

#[test]
#[ignore = "needs the lab"]
fn a_driver_that_trusts_another_authority_refuses_the_server() {
    let _shop = shared_group();
    let other = rcgen::generate_simple_self_signed(["other.example".to_owned()]).unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, other.cert.pem()).unwrap();
    for driver in Driver::all() {
        let answer = driver.start(Intent::ReadWrite, file.path()).run(SERVER_NAME);
        let refusal = answer.expect_err(&driver.name);
        assert!(refusal.contains("certificat"), "{}: {refusal}", driver.name);
    }
}

#[test]
#[ignore = "needs the lab"]
fn every_driver_connects_from_a_connection_secret_alone_also_after_a_rotation() {
    let _shop = shared_group();
    let secret = ["secret", "orders-maintenance", "-n", NAMESPACE];
    let key = |key: &str| {
        let template = format!("--output=go-template={{{{index .data {key:?} | base64decode}}}}");
        kubectl(&[&["get"], &secret[..], &[&template]].concat())
    };
    let all_connect = || {
        for driver in Driver::all() {
            let mut client = driver.start_from(key);
            let ask = || client.run("SELECT CONCAT(SUSER_SNAME(), N' in ', DB_NAME())");
            assert_eq!(wait_until(60, &driver.name, ask), "maintenance in orders");
        }
    };
    all_connect();
    // It has what each kind of connection string has to quote.
    let password = r#"Tricky 1;x=}{"'@/%&"#;
    let patch = serde_json::json!({ "stringData": { "password": password } }).to_string();
    kubectl(&[&["patch"], &secret[..], &["--patch", &patch]].concat());
    wait_until(90, "the strings have it", || {
        key("uri").contains("Tricky").then_some(()).ok_or("no")
    });
    all_connect();
}
