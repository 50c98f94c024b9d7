//! What the record of a failed step gets, so that the fault can be found from the file alone.

use super::{
    exec::{PodCommand, run_in},
    running::RunningTest,
};
use crate::{
    decide::Reason,
    resources::{CONTAINER, GROUP},
    selftest::result::{StepRecord, TestStep},
};
use k8s_openapi::api::core::v1::{Event, Pod};
use kube::{
    ResourceExt as _,
    api::{ListParams, LogParams},
};
use quorate_writer::endpoint::SqlEndpoint;
use serde_json::Value;

/// The newest lines of a log that a step keeps. The report has more.
const MAX_LOG_LINES: usize = 40;
/// A step keeps so many statements, the first ones.
const MAX_STATEMENTS: usize = 20;
const AGENT_LOG: &str = "/var/opt/mssql/log/sqlagent.out";

/// The columns of the query below that describe a copy.
const COPY_COLUMNS: [&str; 7] = [
    "r.replica_server_name",
    "DB_NAME(d.database_id)",
    "d.synchronization_state_desc",
    "d.is_suspended",
    "d.last_hardened_lsn",
    "d.last_commit_lsn",
    "c.is_failover_ready",
];
const COPY_TABLES: &str = "sys.dm_hadr_database_replica_states AS d JOIN sys.availability_replicas \
    AS r ON r.replica_id = d.replica_id LEFT JOIN sys.dm_hadr_database_replica_cluster_states AS c \
    ON c.replica_id = d.replica_id AND c.group_database_id = d.group_database_id";

/// The operator's events about refused statements in this run, the oldest first.
pub async fn refusals(test: &RunningTest<'_>) -> Result<Vec<Event>, kube::Error> {
    let of_reason = ListParams::default().fields(&format!("reason={}", Reason::StatementRefused));
    let events = test.session.api::<Event>().list(&of_reason).await?;
    let is_ours = |event: &Event| event.name_any().starts_with(&test.scratch.name);
    let mut events: Vec<_> = events.into_iter().filter(is_ours).collect();
    events.sort_by_key(|event| event.event_time.clone());
    Ok(events)
}

/// `earlier` has the [`refusals`] from before the step.
pub async fn add(test: &RunningTest<'_>, record: &mut StepRecord, earlier: &[Event]) {
    let own = test.last_refusal.lock().take();
    let is_new = |event: &Event| earlier.iter().all(|other| other.name_any() != event.name_any());
    let of_operator = match refusals(test).await {
        Ok(events) => {
            let line = |event: Event| Some(format!("{} {}", event.event_time?.0, event.message?));
            events.into_iter().filter(is_new).filter_map(line).collect()
        }
        Err(error) => vec![format!("the operator's events were not read: {error}")],
    };
    record.refused_statements = own.into_iter().chain(of_operator).take(MAX_STATEMENTS).collect();
    for group in [Some(&test.group), test.troubled.as_ref()].into_iter().flatten() {
        let of_group = ListParams::default().labels(&format!("{GROUP}={group}"));
        let pods = test.session.api::<Pod>().list(&of_group).await;
        if let Err(error) = &pods {
            record.error_logs.insert(group.clone(), vec![format!("not read: {error}")]);
        }
        for pod in pods.into_iter().flatten() {
            let name = pod.name_any();
            record.error_logs.extend(error_logs(test, &pod).await);
            if record.step == TestStep::LoginAndJob {
                record.error_logs.extend(agent_log(test, &name).await);
            }
            if *group == test.group {
                record.copies.insert(name.clone(), copies(test, &name).await);
            }
            if let Some(restarts) = restarts(&pod).filter(|restarts| *restarts > 1) {
                let message = record.message.get_or_insert_default();
                *message += &format!("; SQL Server in {name} has restarted {restarts} times");
            }
        }
    }
}

fn restarts(pod: &Pod) -> Option<i32> {
    let all = pod.status.as_ref()?.container_statuses.as_ref()?;
    Some(all.iter().find(|container| container.name == CONTAINER)?.restart_count)
}

/// A line with the names of the columns and one for each copy, or why the instance does not tell.
async fn copies(test: &RunningTest<'_>, replica: &str) -> Vec<String> {
    let columns = COPY_COLUMNS.map(|column| format!("CAST({column} AS nvarchar(128))"));
    let query = format!("SELECT {} FROM {COPY_TABLES}", columns.join(", "));
    let server =
        SqlEndpoint { login_timeout: 5_000, answer_timeout: 5_000, ..test.replica(replica) };
    match test.order(&PodCommand::Sql(server, query)).await {
        Ok(Ok(Value::Array(rows))) => {
            [COPY_COLUMNS.join(", ")].into_iter().chain(rows.iter().map(Value::to_string)).collect()
        }
        Ok(Err(why)) => vec![why],
        _ => vec!["the writer's pod could not ask".into()],
    }
}

/// In a container SQL Server also writes its error log to standard output, where it outlasts a
/// process that does not start.
async fn error_logs(test: &RunningTest<'_>, pod: &Pod) -> Vec<(String, Vec<String>)> {
    let name = pod.name_any();
    let mut logs = Vec::new();
    for (previous, title) in [(false, name.clone()), (true, format!("{name} before its restart"))] {
        let params = LogParams {
            container: Some(CONTAINER.into()),
            previous,
            tail_lines: i64::try_from(MAX_LOG_LINES).ok(),
            ..LogParams::default()
        };
        if previous && restarts(pod).is_none_or(|restarts| restarts == 0) {
            continue;
        }
        let lines = match test.session.api::<Pod>().logs(&name, &params).await {
            Ok(text) => last_lines(&text),
            Err(error) => vec![format!("not read: {error}")],
        };
        logs.push((title, lines));
    }
    logs
}

async fn agent_log(test: &RunningTest<'_>, pod: &str) -> Option<(String, Vec<String>)> {
    let kubectl = test.cluster.kubectl(&test.scratch.namespace);
    let ended = run_in(kubectl, (pod, CONTAINER), &["tail", "-c", "20000", AGENT_LOG], "").await;
    // The file may be in UTF-16.
    let text = String::from_utf8_lossy(&ended.ok()?.stdout).replace('\0', "");
    (!text.is_empty()).then(|| (format!("{pod} sqlagent.out"), last_lines(&text)))
}

fn last_lines(text: &str) -> Vec<String> {
    let lines: Vec<_> = text.lines().map(str::trim_end).filter(|line| !line.is_empty()).collect();
    let dropped = lines.len().saturating_sub(MAX_LOG_LINES);
    lines.into_iter().skip(dropped).map(String::from).collect()
}
