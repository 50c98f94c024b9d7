//! What the record of a failed step gets, so that the fault can be found from the file alone.

use super::{exec::run_in, running::RunningTest};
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
use std::collections::BTreeSet;

/// The newest lines of a log that a step keeps. The report has more.
const LOG_LINES: usize = 40;
/// A step keeps so many different statements, the first ones.
const MOST_STATEMENTS: usize = 20;
const AGENT_LOG: &str = "/var/opt/mssql/log/sqlagent.out";

/// The operator's events about refused statements in this run, the oldest first: name and message.
pub async fn refusals(test: &RunningTest<'_>) -> Vec<(String, String)> {
    let of_reason = ListParams::default().fields(&format!("reason={}", Reason::StatementRefused));
    let events = test.session.api::<Event>().list(&of_reason).await;
    let is_ours = |event: &Event| event.name_any().starts_with(&test.scratch.name);
    let mut events: Vec<_> = events.into_iter().flatten().filter(is_ours).collect();
    events.sort_by_key(|event| event.event_time.clone());
    events.into_iter().map(|it| (it.name_any(), it.message.unwrap_or_default())).collect()
}

/// `earlier` has the [`refusals`] from before the step.
pub async fn add(test: &RunningTest<'_>, record: &mut StepRecord, earlier: &[(String, String)]) {
    let new = refusals(test).await.into_iter().filter(|refusal| !earlier.contains(refusal));
    let own = test.last_refusal.lock().take();
    let mut seen = BTreeSet::new();
    let all = own.into_iter().chain(new.map(|(_, message)| message));
    let different = all.filter(|message| seen.insert(message.clone()));
    record.refused_statements = different.take(MOST_STATEMENTS).collect();
    for group in [Some(&test.group), test.troubled.as_ref()].into_iter().flatten() {
        let of_group = ListParams::default().labels(&format!("{GROUP}={group}"));
        for pod in test.session.api::<Pod>().list(&of_group).await.into_iter().flatten() {
            record.error_logs.extend(error_logs(test, &pod).await);
            if record.step == TestStep::LoginAndJob {
                record.error_logs.extend(agent_log(test, &pod.name_any()).await);
            }
        }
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
            tail_lines: i64::try_from(LOG_LINES).ok(),
            ..LogParams::default()
        };
        if let Ok(text) = test.session.api::<Pod>().logs(&name, &params).await {
            logs.push((title, last_lines(&text)));
        }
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
    let dropped = lines.len().saturating_sub(LOG_LINES);
    lines.into_iter().skip(dropped).map(String::from).collect()
}
