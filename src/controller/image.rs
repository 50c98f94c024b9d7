//! Tries a new image on the nodes of a group, before a pod restarts with it.

use super::{background::Background, trouble};
use crate::{
    decide::observation::ImageCheck,
    k8s::{Kube, upgrade::JobView},
    model::Group,
    resources,
};
use k8s_openapi::api::core::v1::Pod;
use std::{collections::BTreeMap, time::Duration};

/// How often the operator asks how far the checks are.
const AGAIN: Duration = Duration::from_secs(2);
/// Reasons for which a container waits that has no image, or cannot be started from it (kubelet: `images/types.go`,
/// `kuberuntime_container.go`).
const BROKEN: [&str; 7] = [
    "ErrImagePull",
    "ImagePullBackOff",
    "ErrImageNeverPull",
    "InvalidImageName",
    "ImageInspectError",
    "CreateContainerError",
    "RunContainerError",
];

/// What is known of the image that the spec asks for.
#[derive(Default)]
pub struct ImageChecks {
    /// The image, and the word in `spec.update.restart`: another one repeats the checks.
    of: (String, Option<String>),
    /// By node.
    known: BTreeMap<String, ImageCheck>,
    /// Jobs for former images, which may still try to pull them.
    old: Vec<String>,
    asked: Background<BTreeMap<String, Option<ImageCheck>>>,
}

impl ImageChecks {
    /// What the nodes have answered about the image of this spec.
    pub fn facts(&self, group: &Group) -> BTreeMap<String, ImageCheck> {
        if self.of == of(group) { self.known.clone() } else { BTreeMap::new() }
    }

    /// The operator has created the Job for a node, or could not do so.
    pub fn began(&mut self, node: &str, refused: Option<String>) {
        let state = refused.map_or_else(|| ImageCheck::Runs(String::new()), ImageCheck::Untried);
        // The last failure is reported until there is another answer.
        if let ImageCheck::Fails { over, .. } = self.known.entry(node.into()).or_insert(state) {
            *over = false;
        }
    }

    /// Asks for answers that are still missing, and deletes the Jobs for former images. No pass waits for that.
    pub async fn ask(&mut self, kube: &Kube, group: &Group) {
        if self.of != of(group) {
            let old = std::mem::take(&mut self.known).into_keys().map(|node| name(&self.of, group, &node)).collect();
            *self = Self { of: of(group), old, ..Self::default() };
        }
        let is_open = |check: &ImageCheck| matches!(check, ImageCheck::Runs(_) | ImageCheck::Fails { over: false, .. });
        let open = self.known.iter().filter(|(_, check)| is_open(check)).map(|(node, _)| node.clone());
        let open: Vec<_> = open.map(|node| (name(&self.of, group, &node), node)).collect();
        if open.is_empty() && self.old.is_empty() {
            return;
        }
        let old: Vec<_> = self.old.iter().map(|job| resources::old_image_check(group, job)).collect();
        let ask = || {
            let (kube, namespace, uid) = (kube.clone(), group.namespace.clone(), group.uid.clone());
            async move {
                for job in &old {
                    // A Job that cannot be deleted ends by itself. The new image does not wait for that.
                    let _ = kube.remove(job).await;
                }
                let mut answers = BTreeMap::new();
                for (job, node) in open {
                    // The status shows why there is no answer.
                    let answer = kube.job(&namespace, &job, &uid).await;
                    answers.insert(node, answer.map_or_else(|error| Some(ImageCheck::Runs(error.to_string())), state));
                }
                Some(answers)
            }
        };
        self.asked.ask(AGAIN, ask).await;
        let Some(answers) = self.asked.take() else { return };
        self.old.clear();
        for (node, answer) in answers {
            match (self.known.get_mut(&node), answer) {
                (Some(ImageCheck::Fails { over, .. }), None) => *over = true,
                // The first error says most, and Kubernetes pulls an image again and again.
                (Some(ImageCheck::Fails { .. }), Some(ImageCheck::Runs(_) | ImageCheck::Fails { .. })) => {}
                (_, Some(answer)) => drop(self.known.insert(node, answer)),
                (_, None) => drop(self.known.remove(&node)),
            }
        }
    }
}

fn name((image, restart): &(String, Option<String>), group: &Group, node: &str) -> String {
    resources::image_check_name(&group.name, image, restart.as_deref(), node)
}

fn of(group: &Group) -> (String, Option<String>) {
    (group.pods.image.clone(), group.pods.restart.clone())
}

/// What a Job says about the image. `None`: there is no such Job.
fn state(job: JobView) -> Option<ImageCheck> {
    Some(match job {
        JobView::Absent => return None,
        JobView::Complete(output, _) => ImageCheck::Works(version(&output)),
        // A server that ignores the request for its version asks for its licence. That shows as well that it runs.
        JobView::Failed(output) if output.contains("End-User License Agreement") => ImageCheck::Works(String::new()),
        JobView::Failed(output) => fails(output),
        JobView::Running(Err(refused)) if refused.is_empty() => ImageCheck::Runs(refused),
        JobView::Running(Err(refused)) => ImageCheck::Untried(refused),
        JobView::Running(Ok(pod)) => of_pod(&pod),
    })
}

fn fails(why: String) -> ImageCheck {
    ImageCheck::Fails { why, over: false }
}

fn of_pod(pod: &Pod) -> ImageCheck {
    let status = super::pod::container(pod);
    let state = status.and_then(|status| status.state.as_ref());
    let why = trouble::why_it_waits(pod);
    let waits_for = state.and_then(|state| state.waiting.as_ref()?.reason.as_deref());
    let ended = state.and_then(|state| state.terminated.as_ref()).filter(|ended| ended.exit_code == 0);
    match ended {
        // A sidecar may keep the pod running.
        Some(ended) => ImageCheck::Works(version(ended.message.as_deref().unwrap_or_default())),
        None if waits_for.is_some_and(|reason| BROKEN.contains(&reason)) => fails(why),
        None => ImageCheck::Runs(why),
    }
}

/// The version in what `sqlservr` prints about itself. Its first section has a line `Version 16.0.4225.2` (SQL Server
/// docs, "Deploy and connect to SQL Server Linux containers").
fn version(output: &str) -> String {
    let mut versions = output.lines().filter_map(|line| line.trim().strip_prefix("Version "));
    versions.next().unwrap_or_default().trim().into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn pod(state: &Value) -> ImageCheck {
        let status =
            json!({ "name": "mssql", "image": "", "imageID": "", "ready": false, "restartCount": 0, "state": state });
        of_pod(&serde_json::from_value(json!({ "status": { "containerStatuses": [status] } })).unwrap())
    }

    #[test]
    fn the_state_of_a_pod_says_how_the_image_did() {
        let waits = |reason: &str| pod(&json!({ "waiting": { "reason": reason, "message": "told" } }));
        let output = "sqlservr\n  Version 16.0.4225.2\n  Build ID 1\n\nPAL\n  Build ID 2\n";
        let ended = |code: i32| pod(&json!({ "terminated": { "exitCode": code, "message": output } }));
        assert_eq!(ended(0), ImageCheck::Works("16.0.4225.2".into()));
        assert_eq!(waits("ErrImagePull"), fails("ErrImagePull: told".into()));
        assert_eq!(waits("ContainerCreating"), ImageCheck::Runs("ContainerCreating: told".into()));
        assert_eq!(pod(&json!({ "running": {} })), ImageCheck::Runs(String::new()));
        assert_eq!(ended(1), ImageCheck::Runs(String::new()), "the Job says so in a moment");
        assert_eq!(version("nothing of that kind"), "");
    }
}
