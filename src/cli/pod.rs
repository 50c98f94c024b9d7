//! `quorate pod backup` and `quorate pod restore`: they carry out the order in their environment.

use super::{
    Exit,
    job::{self, MAX_TERMINATION_MESSAGE_BYTES},
    screen::printable,
};
use crate::{
    backup::{self, BackupMetrics, World},
    model::{
        Message,
        backup::{
            BackupFault, JobOutcome, METRICS_PORT, ORDER, PodOrder, PodTask, Problem, size_in_words,
        },
    },
    sql::Tcp,
    telemetry::http::serve_metrics,
};
use jiff::Timestamp;
use std::{net::Ipv6Addr, sync::Arc};
use tokio::sync::watch;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Verb {
    Backup,
    Restore,
}

pub fn run(verb: Verb) -> Exit {
    let ended = order(verb, std::env::var(ORDER).ok())
        .and_then(|order| job::operated(async |stop| operate(order, stop).await));
    let cause =
        if verb == Verb::Backup { BackupFault::BackupFailed } else { BackupFault::RestoreFailed };
    let Some(outcome) =
        ended.unwrap_or_else(|message| Some(JobOutcome::Failed(Problem::new(cause, message))))
    else {
        say("stopped");
        return Exit::Done;
    };
    let (exit, line) = match &outcome {
        JobOutcome::Done(done) => {
            let size = size_in_words(done.bytes);
            (Exit::Done, format!("done: {size} as of {} in {} s", done.moment, done.seconds))
        }
        JobOutcome::NothingToRestore => {
            (Exit::Done, "the bucket has no backups of this group".into())
        }
        JobOutcome::Failed(problem) => (Exit::Failed, format!("error: {}", problem.message)),
    };
    say(&line);
    job::last_words(None, &json(outcome));
    exit
}

fn order(verb: Verb, text: Option<String>) -> Result<PodOrder, String> {
    let text = text.ok_or_else(|| {
        format!("{ORDER} is not set: this command is for the pods that the operator starts")
    })?;
    let order: PodOrder = serde_json::from_str(&text).map_err(|error| {
        format!("{ORDER}: {error}. To fix: give this pod the same image as the operator")
    })?;
    let backs_up =
        matches!(order.task, PodTask::Stream(_) | PodTask::Once { .. } | PodTask::LogBackup);
    if backs_up == (verb == Verb::Backup) {
        Ok(order)
    } else {
        Err(format!("{ORDER} is for a different command"))
    }
}

/// `None`: a stream was asked to stop. For a Job that is a failure.
async fn operate(
    order: PodOrder,
    mut stop: watch::Receiver<bool>,
) -> Result<Option<JobOutcome>, String> {
    let is_stream = matches!(order.task, PodTask::Stream(_));
    let metrics = BackupMetrics::default();
    if is_stream {
        let listener = super::listen::listen((Ipv6Addr::UNSPECIFIED, METRICS_PORT).into()).await;
        let listener = listener.map_err(|error| format!("port {METRICS_PORT}: {error}"))?;
        let metrics = metrics.clone();
        tokio::spawn(serve_metrics(listener, move || metrics.text()));
    }
    let read = Arc::new(|path: &str| std::fs::read(path).map_err(|error| error.to_string()));
    let world = World {
        dialer: Arc::new(Tcp),
        read,
        now: Arc::new(Timestamp::now),
        say: Arc::new(say),
        metrics,
    };
    tokio::select! {
        outcome = backup::run(order, world) => Ok(Some(outcome)),
        Ok(_) = stop.wait_for(|stop| *stop) => if is_stream { Ok(None) } else { Err("the pod was asked to stop".into()) },
    }
}

fn say(line: &str) {
    job::say(&format!("{:.0} {}", Timestamp::now(), printable(line)));
}

/// Shortens the message until the whole fits, because JSON that Kubernetes has cut cannot be read.
/// The containers of a pod share 12 KiB, so this uses half of the limit and leaves room for injected
/// sidecars.
fn json(mut outcome: JobOutcome) -> String {
    loop {
        let text = serde_json::to_string(&outcome).unwrap_or_default();
        match &mut outcome {
            JobOutcome::Failed(Problem { message, .. })
                if text.len() > MAX_TERMINATION_MESSAGE_BYTES / 2 =>
            {
                // Only the first problem is kept, and the longer one of its parts gets shorter.
                let mut parts = [message.cause(), message.remedy().unwrap_or_default()];
                if let Some(longer) = parts.iter_mut().max_by_key(|part| part.len()) {
                    *longer = longer.split_at(longer.floor_char_boundary(longer.len() * 9 / 10)).0;
                }
                let [cause, remedy] = parts;
                *message = Message::new(cause, message.remedy().and(Some(remedy)));
            }
            _ => return text,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_failure_is_still_json_when_kubernetes_has_read_it() {
        let text = json(JobOutcome::Failed(Problem::new(
            BackupFault::RestoreFailed,
            "ä\"\u{1}".repeat(5000),
        )));
        assert!((1000..MAX_TERMINATION_MESSAGE_BYTES).contains(&text.len()));
        assert!(matches!(serde_json::from_str(&text), Ok(JobOutcome::Failed(_))));
    }

    #[test]
    fn each_command_takes_only_its_own_orders() {
        let once = serde_json::json!({
            "group": "orders", "instances": [], "login": "a", "authorities_file": "b", "task": {"Once": {"keep_days": 1}},
            "store": {"endpoint": "s3", "bucket": "b", "region": "r", "path": "p", "secret": "s"},
        });
        assert!(order(Verb::Backup, Some(once.to_string())).is_ok());
        assert!(order(Verb::Restore, Some(once.to_string())).is_err());
        assert!(order(Verb::Backup, None).unwrap_err().contains(ORDER));
    }
}
