//! Gives orders to the writer's pod, through `kubectl exec`. They go by standard input, because
//! they may have a password.

use crate::{model::backup::Store, selftest::pods::CONTAINER};
use quorate_writer::{endpoint::SqlEndpoint, rows::RowWriter};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::{
    process::{Command, Output, Stdio},
    time::Duration,
};
use tokio::{io::AsyncWriteExt as _, time::timeout};

/// Longer than any order takes.
const POD_COMMAND_TIMEOUT: Duration = Duration::from_secs(150);

#[derive(Debug, Serialize, Deserialize)]
pub enum PodCommand {
    Write(RowWriter),
    Check(RowWriter),
    Sql(SqlEndpoint, String),
    /// Shuts this replica down, and answers with the first role that it reports afterwards.
    Crash(SqlEndpoint),
    Empty(Store),
}

/// The outer error says that the pod was not reached, and the inner one is its answer.
pub async fn exec(
    kubectl: Command,
    pod: &str,
    command: &PodCommand,
) -> Result<Result<Value, String>, String> {
    let program = ["/usr/local/bin/quorate", "selftest-pod", "--stdin"];
    let input = format!("{}\n", json!(command));
    let ended = run_in(kubectl, (pod, CONTAINER), &program, &input).await?;
    let output = String::from_utf8_lossy(&ended.stdout);
    serde_json::from_str(output.lines().last().unwrap_or_default()).map_err(|_| {
        let errors = String::from_utf8_lossy(&ended.stderr);
        format!("cannot run a command in pod {pod}: {}", errors.trim())
    })
}

/// Runs a program in a container. kubectl is ended if nobody waits for it any more.
pub async fn run_in(
    kubectl: Command,
    (pod, container): (&str, &str),
    program: &[&str],
    input: &str,
) -> Result<Output, String> {
    let mut kubectl = tokio::process::Command::from(kubectl);
    kubectl.args(["exec", "--stdin", pod, "--container", container, "--"]).args(program);
    kubectl.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let mut child = kubectl.spawn().map_err(|error| format!("cannot start kubectl: {error}"))?;
    if let Some(mut pipe) = child.stdin.take() {
        // If kubectl has ended already, its output says why.
        let _ = pipe.write_all(input.as_bytes()).await;
    }
    let ended = timeout(POD_COMMAND_TIMEOUT, child.wait_with_output()).await;
    let ended = ended
        .map_err(|_| format!("pod {pod} did not answer in {} s", POD_COMMAND_TIMEOUT.as_secs()))?;
    ended.map_err(|error| format!("kubectl: {error}"))
}
