//! Tries a new image on the nodes of a group, before a pod restarts with it.

use super::checks::{Subject, fails};
use crate::{
    controller::watch::{pod::container, pod_errors},
    decide::observation::{ImageCheck, UpdateFacts},
    k8s::upgrade::JobView,
    model::Group,
    resources,
};
use k8s_openapi::api::core::v1::Pod;
use std::collections::BTreeMap;

/// The kubelet's waiting reasons for an image that cannot be pulled or started (`images/types.go`,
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

/// The image is checked once on each node. This `String` is the node's name.
impl Subject for String {
    /// `spec.image`, and the value of `spec.update.restart`.
    type Of = (String, Option<String>);

    fn of(group: &Group) -> Self::Of {
        (group.pods.image.clone(), group.pods.restart.clone())
    }

    fn answers(update: &mut UpdateFacts) -> &mut BTreeMap<Self, ImageCheck> {
        &mut update.image
    }

    fn job(&self, (image, restart): &Self::Of, group: &Group) -> String {
        resources::image_check_name(&group.name, image, restart.as_deref(), self)
    }

    fn state(job: JobView) -> Option<ImageCheck> {
        Some(match job {
            JobView::Absent => return None,
            JobView::Complete(output, _) => ImageCheck::Works(version(&output)),
            // If `sqlservr` ignores the request to print its version, it asks for the licence
            // agreement instead. That output also proves that the image runs.
            JobView::Failed(output) if output.contains("End-User License Agreement") => {
                ImageCheck::Works(String::new())
            }
            JobView::Failed(output) => fails(output),
            JobView::Running(Err(refused)) if refused.is_empty() => ImageCheck::Runs(refused),
            JobView::Running(Err(refused)) => ImageCheck::Untried(refused),
            JobView::Running(Ok(pod)) => of_pod(&pod),
        })
    }
}

fn of_pod(pod: &Pod) -> ImageCheck {
    let state = container(pod).and_then(|status| status.state.as_ref());
    let why = pod_errors::why_it_waits(pod);
    let waits_for = state.and_then(|state| state.waiting.as_ref()?.reason.as_deref());
    if waits_for.is_some_and(|reason| BROKEN.contains(&reason)) {
        fails(why)
    } else {
        ImageCheck::Runs(why)
    }
}

/// Parses the version from the output of `sqlservr`, whose first section has a line like `Version
/// 16.0.4225.2` (SQL Server docs, "Deploy and connect to SQL Server Linux containers").
fn version(output: &str) -> String {
    let mut versions = output.lines().filter_map(|line| line.trim().strip_prefix("Version "));
    versions.next().unwrap_or_default().trim().into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn pod(state: &Value) -> ImageCheck {
        let status = json!({ "name": "mssql", "image": "", "imageID": "", "ready": false, "restartCount": 0, "state": state });
        of_pod(
            &serde_json::from_value(json!({ "status": { "containerStatuses": [status] } }))
                .unwrap(),
        )
    }

    #[test]
    fn the_state_of_a_pod_says_how_the_image_did() {
        let waits =
            |reason: &str| pod(&json!({ "waiting": { "reason": reason, "message": "told" } }));
        let output = "sqlservr\n  Version 16.0.4225.2\n  Build ID 1\n\nPAL\n  Build ID 2\n";
        let ended =
            |code: i32| pod(&json!({ "terminated": { "exitCode": code, "message": output } }));
        assert_eq!(version(output), "16.0.4225.2");
        assert_eq!(waits("ErrImagePull"), fails("ErrImagePull: told".into()));
        assert_eq!(waits("ContainerCreating"), ImageCheck::Runs("ContainerCreating: told".into()));
        assert_eq!(pod(&json!({ "running": {} })), ImageCheck::Runs(String::new()));
        assert_eq!(ended(1), ImageCheck::Runs(String::new()), "the Job says so in a moment");
        assert_eq!(version("nothing of that kind"), "");
    }
}
