//! Explains why a pod does not run, in Kubernetes' words.

use crate::model::upgrade::{COPY_CONTAINER, WAIT_CONTAINER};
use k8s_openapi::api::core::v1::{ContainerStatus, Pod, PodCondition};

/// Explains it from a pod and the status of its main container. Problems of init containers come
/// first.
pub fn why_not_running(pod: &Pod, status: Option<&ContainerStatus>) -> String {
    let words = |reason: &Option<String>, message: &Option<String>| {
        [reason.as_deref(), message.as_deref()].into_iter().flatten().collect::<Vec<_>>().join(": ")
    };
    // A container that waits for an init container reports only that it waits.
    for init in init_statuses(pod) {
        let Some(state) = &init.state else { continue };
        if let Some(ended) = state.terminated.as_ref().filter(|ended| ended.exit_code != 0) {
            let why = words(&ended.reason, &ended.message);
            return format!("{}: {why} (exit code {})", init.name, ended.exit_code);
        }
        if let Some(waits) = &state.waiting
            && waits.reason.as_deref() != Some("PodInitializing")
        {
            return format!("{}: {}", init.name, words(&waits.reason, &waits.message));
        }
    }
    if let Some(state) = status.and_then(|status| status.state.as_ref()) {
        if let Some(waiting) = &state.waiting {
            let ended = status.and_then(|status| {
                status.last_state.as_ref()?.terminated.as_ref()?.message.as_ref()
            });
            let last = ended.and_then(|output| cause(output));
            let last = last.map_or_else(String::new, |cause| format!("; it exited with: {cause}"));
            return words(&waiting.reason, &waiting.message) + &last;
        }
        if let Some(ended) = &state.terminated {
            let cause = ended.message.as_deref().and_then(cause);
            return format!("{} (exit code {})", words(&ended.reason, &cause), ended.exit_code);
        }
    }
    let is_unscheduled = |condition: &&PodCondition| {
        condition.type_ == "PodScheduled" && condition.status == "False"
    };
    let Some(unscheduled) = conditions(pod).find(is_unscheduled) else {
        return pod.status.as_ref().and_then(|status| status.phase.clone()).unwrap_or_default();
    };
    let why = words(&unscheduled.reason, &unscheduled.message);
    let hint = "; SQL Server pods need a Linux x86-64 node that matches spec.pod";
    if why.contains("node affinity/selector") { why + hint } else { why }
}

pub fn conditions(pod: &Pod) -> impl Iterator<Item = &PodCondition> {
    pod.status.iter().flat_map(|status| status.conditions.iter().flatten())
}

pub fn init_statuses(pod: &Pod) -> impl Iterator<Item = &ContainerStatus> {
    pod.status.iter().flat_map(|status| status.init_container_statuses.iter().flatten())
}

/// The first fatal error in the end of a log, or else its last line. SQL Server writes the number
/// of an error in one line and its text in the next one. Errors from severity 20 on are fatal, and
/// lines about the shutdown follow them.
fn cause(log: &str) -> Option<String> {
    let lines = || log.lines().map(str::trim).filter(|line| !line.is_empty());
    let fatal = lines().zip(lines().skip(1)).find_map(|(line, text)| {
        let (number, rest) = line.split_once("Error: ")?.1.split_once(", Severity: ")?;
        // Errors 178xx end only the connection of a client that does not speak the protocol.
        (rest.split(',').next()?.parse::<u8>().ok()? >= 20 && !number.starts_with("178"))
            .then(|| format!("error {number}: {text}"))
    });
    fatal.or_else(|| lines().next_back().map(Into::into))
}

/// Why the first container of a pod does not run yet, in Kubernetes' words. Empty once it has
/// started, or waits for a stage.
pub fn why_it_waits(pod: &Pod) -> String {
    // The kubelet sorts statuses by name, so a sidecar's can come first.
    let first = pod.spec.as_ref().and_then(|spec| spec.containers.first());
    let mut statuses =
        pod.status.iter().flat_map(|status| status.container_statuses.iter().flatten());
    let status = statuses.find(|status| first.is_none_or(|first| first.name == status.name));
    let state = status.and_then(|status| status.state.as_ref());
    let began = state.is_some_and(|state| state.running.is_some() || state.terminated.is_some());
    let waiter = init_statuses(pod).find(|init| init.name == WAIT_CONTAINER);
    if began || waiter.and_then(|init| init.state.as_ref()?.running.as_ref()).is_some() {
        String::new()
    } else {
        why_not_running(pod, status)
    }
}

/// Whether the node of a user's own Job cannot pull Quorate's image.
pub fn lacks_own_image(pod: &Pod) -> bool {
    let copy = init_statuses(pod).find(|init| init.name == COPY_CONTAINER);
    let reason = copy.and_then(|init| init.state.as_ref()?.waiting.as_ref()?.reason.as_deref());
    matches!(reason, Some("ErrImagePull" | "ImagePullBackOff" | "ErrImageNeverPull"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn why(init: &Value) -> String {
        why_behind("prepare", init)
    }

    fn why_behind(container: &str, init: &Value) -> String {
        let waiting = json!({ "waiting": { "reason": "PodInitializing" } });
        let status = |name: &str, state: &Value| json!({ "name": name, "image": "", "imageID": "", "ready": false, "restartCount": 0, "state": state });
        let pod = json!({ "status": {
            "phase": "Pending",
            "initContainerStatuses": [status(container, init)], "containerStatuses": [status("mssql", &waiting)],
        } });
        why_it_waits(&serde_json::from_value(pod).unwrap())
    }

    #[test]
    fn a_sidecar_that_runs_says_nothing_about_the_first_container() {
        let pod = json!({
            "spec": { "containers": [{ "name": "mssql" }, { "name": "exporter" }] },
            "status": { "containerStatuses": [
                { "name": "exporter", "state": { "running": {} } },
                { "name": "mssql", "state": { "waiting": { "reason": "ErrImagePull" } } },
            ] },
        });
        assert!(why_it_waits(&serde_json::from_value(pod).unwrap()).contains("ErrImagePull"));
    }

    #[test]
    fn the_first_fatal_error_says_more_than_the_lines_about_the_shutdown() {
        let log = "Logon Error: 17836, Severity: 20, State: 17.\r\nbad packet\r\nspid9s Error: \
                   1105, Severity: 17, State: 2.\r\nfull\r\nspid9s Error: 912, Severity: 21, \
                   State: 2.\r\nscript failed\r\nspid9s Error: 3417, Severity: 21, State: \
                   3.\r\nno master\r\nshutdown\r\n";
        assert_eq!(cause(log).unwrap(), "error 912: script failed");
        assert_eq!(cause(" \n"), None);
    }

    #[test]
    fn a_server_that_ends_again_and_again_is_explained_by_its_last_line() {
        let status = json!({ "name": "mssql", "image": "", "imageID": "", "ready": false, "restartCount": 3,
            "state": { "waiting": { "reason": "CrashLoopBackOff", "message": "back-off 40s" } },
            "lastState": { "terminated": { "exitCode": 1, "message": "one\nError: 912, master is not upgraded\n\n" } } });
        let pod =
            serde_json::from_value(json!({ "status": { "containerStatuses": [status] } })).unwrap();
        let expected =
            "CrashLoopBackOff: back-off 40s; it exited with: Error: 912, master is not upgraded";
        assert_eq!(why_it_waits(&pod), expected);
    }

    #[test]
    fn a_container_that_waits_for_another_one_is_explained_by_that_one() {
        let pull = json!({ "waiting": { "reason": "ImagePullBackOff", "message": "quorate:2 not found" } });
        assert_eq!(why(&pull), "prepare: ImagePullBackOff: quorate:2 not found");
        let ended = json!({ "terminated": { "reason": "Error", "message": "no space left", "exitCode": 1 } });
        assert_eq!(why(&ended), "prepare: Error: no space left (exit code 1)");
        assert_eq!(why(&json!({ "running": {} })), "PodInitializing");
        assert_eq!(why_behind(WAIT_CONTAINER, &json!({ "running": {} })), "");
        assert_eq!(
            why(&json!({ "terminated": { "reason": "Completed", "exitCode": 0 } })),
            "PodInitializing"
        );
    }
}
