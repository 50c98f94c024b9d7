//! `quorate selftest-pod`: what the self-test does inside the cluster. The last line of its output
//! is the answer, as JSON.

use super::{Exit, job, selftest::PodCommand};
use crate::{
    model::backup::Store,
    selftest::{
        pods::{ORDER, SECRET},
        scratch::PREFIX,
    },
    sql::Tcp,
    store::{Bucket, StoreCredentials},
};
use quorate_writer::endpoint::{SqlEndpoint, row_as_json};
use serde_json::{Value, json};
use std::{io, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// How long a statement waits for a connection. A single one may be lost after pods have restarted.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const RECONNECT_DELAY: Duration = Duration::from_millis(200);
/// The time between two questions to a replica that restarts.
const ROLE_POLL_DELAY: Duration = Duration::from_millis(50);
/// How long a replica gets to report a role again. The plugin waits longer for the answer.
const RESTART_TIMEOUT: Duration = Duration::from_secs(120);

pub fn run(stdin: bool) -> Exit {
    let text = match stdin {
        true => io::stdin().lines().next().and_then(Result::ok),
        false => std::env::var(ORDER).ok(),
    };
    let command = serde_json::from_str(&text.unwrap_or_default())
        .map_err(|_| "the plugin and the operator are different versions of Quorate".to_string());
    let answer = command.and_then(|command| {
        job::operated(async |mut stop| match command {
            PodCommand::Write(writer) => {
                let stopped = async { drop(stop.wait_for(|stop| *stop).await) };
                writer.write(stopped).await.map(|()| Value::Null)
            }
            PodCommand::Check(writer) => {
                Box::pin(writer.compare()).await.map(|report| json!(report))
            }
            PodCommand::Sql(server, batch) => Box::pin(sql(&server, batch, CONNECT_TIMEOUT)).await,
            PodCommand::Crash(replica) => Box::pin(crash(&replica)).await,
            PodCommand::Empty(store) => empty(&store).await.map(|()| Value::Null),
        })
    });
    job::say(&json!(answer).to_string());
    if answer.is_ok() || stdin { Exit::Done } else { Exit::Failed }
}

/// Sends the batch once. Until `retry_for` is over, it connects again if no answer comes.
async fn sql(server: &SqlEndpoint, batch: String, retry_for: Duration) -> Result<Value, String> {
    let config = server.config()?;
    let began = Instant::now();
    let mut connection = loop {
        match Box::pin(server.try_connect(&config)).await {
            Ok(login) => break login.map_err(|error| error.to_string())?,
            Err(why) if began.elapsed() >= retry_for => return Err(why),
            Err(_) => sleep(RECONNECT_DELAY).await,
        }
    };
    let rows = server.batch(&mut connection, batch).await.map_err(|error| error.to_string())?;
    Ok(rows.into_iter().map(row_as_json).collect())
}

/// Returns the first role of the next process, or null if that does not report one in time. It asks
/// more often than the operator, which would change that role.
async fn crash(replica: &SqlEndpoint) -> Result<Value, String> {
    let query = "SELECT CAST(i.sqlserver_start_time_ms_ticks AS nvarchar(20)), s.role_desc FROM \
                 sys.dm_os_sys_info AS i CROSS JOIN sys.dm_hadr_availability_replica_states AS s \
                 WHERE s.is_local = 1";
    let before = sql(replica, query.into(), CONNECT_TIMEOUT).await?;
    let old_process = before.pointer("/0/0");
    // Whether it was carried out shows in the election: the connection ends either way.
    let _ = sql(replica, "SHUTDOWN WITH NOWAIT".into(), CONNECT_TIMEOUT).await;
    let impatient = SqlEndpoint { login_timeout: 2_000, answer_timeout: 2_000, ..replica.clone() };
    let first_role = async {
        loop {
            let rows = sql(&impatient, query.into(), Duration::ZERO).await.unwrap_or_default();
            let role = rows.pointer("/0/1").filter(|role| role.is_string());
            if let Some(role) = role.filter(|_| rows.pointer("/0/0") != old_process) {
                return role.clone();
            }
            sleep(ROLE_POLL_DELAY).await;
        }
    };
    Ok(timeout(RESTART_TIMEOUT, first_role).await.unwrap_or_default())
}

/// Deletes every file in the folder of a run.
async fn empty(store: &Store) -> Result<(), String> {
    if !store.path.rsplit('/').next().is_some_and(|folder| folder.starts_with(PREFIX)) {
        return Err(format!("{} is not the folder of a self-test", store.path));
    }
    let value = |key: &str| std::fs::read(format!("{SECRET}/{key}")).unwrap_or_default();
    let key = StoreCredentials::read(store.provider, value)
        .map_err(|why| format!("Secret {} {why}", store.secret))?;
    let work = async {
        let bucket = Bucket::new(store, &key, Arc::new(Tcp))?;
        for file in bucket.list("", |_| true).await? {
            bucket.delete_leftover("", &file.name).await?;
        }
        Ok(())
    };
    work.await.map_err(|error: crate::store::Error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn a_connection_that_gets_no_answer_is_tried_again() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = SqlEndpoint {
            host: "127.0.0.1".into(),
            port: listener.local_addr().unwrap().port(),
            user: "sa".into(),
            password: "unused".into(),
            connect_timeout: 5_000,
            login_timeout: 50,
            ..SqlEndpoint::default()
        };
        let three_connections = async {
            let cut = listener.accept().await.unwrap();
            drop(cut);
            let _silent = listener.accept().await.unwrap();
            listener.accept().await.unwrap()
        };
        tokio::select! {
            answer = sql(&server, "SELECT 1".into(), Duration::MAX) => panic!("{answer:?}"),
            _ = three_connections => {}
        }
        let why = sql(&server, "SELECT 1".into(), Duration::ZERO).await.unwrap_err();
        assert!(why.contains("in time"), "{why}");
    }
}
