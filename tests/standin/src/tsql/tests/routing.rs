//! Read-only routing, as tiberius sees it.

use super::{
    distributed::Fleet,
    replicas::{READY, Replicas},
    *,
};
use crate::tds::{self, Encryption};
use tiberius::{AuthMethod, Client, EncryptionLevel, error::Error};
use tokio_util::compat::TokioAsyncWriteCompatExt;

const LISTENER: &str = "ALTER AVAILABILITY GROUP [ag] ADD LISTENER N'ag' (WITH IP ((N'0.0.0.0', \
                        N'255.255.255.0')), PORT = 1433)";

fn url(replica: &str, url: &str) -> String {
    format!(
        "ALTER AVAILABILITY GROUP [ag] MODIFY REPLICA ON N'{replica}' WITH (SECONDARY_ROLE \
         (READ_ONLY_ROUTING_URL = {url}))"
    )
}

fn list(replica: &str, list: &str) -> String {
    format!(
        "ALTER AVAILABILITY GROUP [ag] MODIFY REPLICA ON N'{replica}' WITH (PRIMARY_ROLE \
         (READ_ONLY_ROUTING_LIST = {list}))"
    )
}

/// Where a reader is sent, or the number of its error.
async fn reader(server: &Server, database: &str) -> Result<String, u32> {
    let (near, far) = tokio::io::duplex(1 << 16);
    tokio::spawn(tds::serve(Arc::new(server.clone()), Box::new(far), None, Encryption::Off));
    let mut config = tiberius::Config::new();
    config.encryption(EncryptionLevel::NotSupported);
    config.authentication(AuthMethod::sql_server("sa", PASSWORD));
    config.database(database);
    config.readonly(true);
    match Client::connect(config, near.compat_write()).await {
        Ok(_) => Ok("here".into()),
        Err(Error::Routing { host, port }) => Ok(format!("{host}:{port}")),
        Err(error) => Err(error.code().unwrap()),
    }
}

async fn routed() -> Replicas {
    let mut replicas = Replicas::with_shop().await;
    for on in 0..3 {
        replicas.fine(0, &url(&format!("sql-{on}"), &format!("N'TCP://r{on}:1433'"))).await;
        replicas.servers[on].instance.faults().set(|it| it.routes_on_any_address = true);
    }
    replicas.fine(0, &list("sql-0", "((N'sql-1', N'SQL-2'), N'sql-0')")).await;
    replicas.fine(0, LISTENER).await;
    replicas
}

#[tokio::test(start_paused = true)]
async fn readers_take_turns_among_the_connected_replicas_of_the_first_set() {
    let mut replicas = routed().await;
    let primary = &replicas.servers[0].clone();
    for target in ["r1:1433", "r2:1433", "r1:1433"] {
        assert_eq!(reader(primary, "shop").await.unwrap(), target);
    }
    assert_eq!(reader(primary, "master").await.unwrap(), "here");
    assert_eq!(reader(&replicas.servers[1], "shop").await.unwrap(), "here");
    replicas.fine(2, "DROP ENDPOINT ep").await;
    replicas.until(0, READY, &["sql-0", "sql-1"]).await;
    assert_eq!(reader(primary, "shop").await.unwrap(), "r1:1433");
    replicas.fine(0, &list("sql-0", "(N'sql-2', N'sql-0')")).await;
    assert_eq!(reader(primary, "shop").await.unwrap(), "r0:1433");
    primary.instance.faults().set(|it| it.primary_keeps_readers = true);
    assert_eq!(reader(primary, "shop").await.unwrap(), "here");
    replicas.fine(0, &list("sql-0", "(N'sql-2')")).await;
    let number = reader(primary, "shop").await.unwrap_err();
    assert_eq!(number, 982);
    primary.instance.faults().set(|it| it.routes_on_any_address = false);
    assert_eq!(reader(primary, "shop").await.unwrap(), "here");
}

#[tokio::test(start_paused = true)]
async fn a_new_primary_routes_by_its_own_list_while_there_is_a_listener() {
    let mut replicas = routed().await;
    replicas.fine(0, &list("sql-1", "(N'sql-2')")).await;
    replicas.fine(0, "ALTER AVAILABILITY GROUP ag OFFLINE; WAITFOR DELAY '00:00:05'").await;
    let failover = "EXEC sp_set_session_context N'external_cluster', N'yes'; ALTER AVAILABILITY \
                    GROUP ag FAILOVER; WAITFOR DELAY '00:00:10'";
    replicas.fine(1, failover).await;
    let follow = "ALTER AVAILABILITY GROUP ag SET (ROLE = SECONDARY); WAITFOR DELAY '00:00:15';";
    replicas.fine(2, &follow.repeat(2)).await;
    assert_eq!(reader(&replicas.servers[1], "shop").await.unwrap(), "r2:1433");
    replicas.fine(1, "ALTER AVAILABILITY GROUP ag REMOVE LISTENER N'ag'").await;
    assert_eq!(reader(&replicas.servers[1], "shop").await.unwrap(), "here");
}

#[tokio::test(start_paused = true)]
async fn a_list_names_only_members_that_have_a_url() {
    let mut replicas = routed().await;
    replicas.fine(0, "ALTER AVAILABILITY GROUP ag REMOVE REPLICA ON N'sql-2'").await;
    let priorities = "SELECT routing_priority FROM sys.availability_read_only_routing_lists";
    replicas.until(1, priorities, &["1", "2"]).await;
    replicas.fine(0, &list("sql-0", "NONE")).await;
    replicas.fine(0, &url("sql-1", "NONE")).await;
    for (sql, number) in [
        (url("sql-1", "N'r1:1433'"), 19_401),
        (list("sql-0", "(N'sql-0', N'sql-0')"), 19_402),
        (list("sql-0", "(N'sql-2')"), 19_403),
        (list("sql-0", "(N'sql-1')"), 19_404),
    ] {
        assert_eq!(replicas.numbers(0, &sql).await, [number], "{sql}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_forwarder_routes_nobody() {
    let mut fleet = Fleet::linked().await;
    fleet.servers["s-0"].instance.faults().set(|it| it.routes_on_any_address = true);
    for sql in [&url("s-1", "N'TCP://s-1:1433'"), &list("s-0", "(N's-1')"), LISTENER] {
        fleet.fine("s-0", &sql.replace("[ag]", "[ag2]")).await;
    }
    assert_eq!(reader(&fleet.servers["s-0"], "shop").await.unwrap(), "here");
}
