//! Uses a Job to test whether a pod with new scheduling settings is admitted and gets a node,
//! before a replica restarts with those settings.

use super::checks::{Subject, fails};
use crate::{
    controller::watch::{cache::Cache, nodes, pod::server, pod_errors},
    decide::observation::{ImageCheck, UpdateFacts},
    k8s::upgrade::JobView,
    model::{Group, Mode, quantity},
    resources,
};
use k8s_openapi::api::core::v1::{Node, Pod};
use serde_json::Value;
use std::collections::BTreeMap;

/// Parts of scheduler messages that mean that a suitable node is occupied by other pods. This does
/// not fail the check, because the replica's current pod may be the one in the way.
const TAKEN: [&str; 3] = ["Insufficient ", "Too many pods", "anti-affinity"];
/// SQL Server needs more memory than this. A check pod that requests less is a small placeholder,
/// not a pod of a replica's size.
const MIN_REPLICA_MEMORY_BYTES: f64 = 1e9;

/// Pod scheduling is checked once for each replica mode, such as synchronous or asynchronous.
impl Subject for Mode {
    /// The spec's `metadata.generation`: every edit of the spec repeats the check.
    type Of = i64;

    fn of(group: &Group) -> i64 {
        group.generation
    }

    fn answers(update: &mut UpdateFacts) -> &mut BTreeMap<Self, ImageCheck> {
        &mut update.placement
    }

    fn job(&self, generation: &i64, group: &Group) -> String {
        resources::placement_check_name(group, *generation, *self)
    }

    fn state(job: JobView) -> Option<ImageCheck> {
        Some(match job {
            JobView::Absent => return None,
            JobView::Failed(why) if why.contains("longer than specified deadline") => fails(why),
            // Even a failed Job proves that its pod was scheduled. The image is tested separately.
            JobView::Complete(..) | JobView::Failed(_) => ImageCheck::Works(String::new()),
            JobView::Running(Err(refused)) if refused.is_empty() => ImageCheck::Runs(refused),
            JobView::Running(Err(refused)) if refused.contains("no PriorityClass with name") => {
                fails(refused)
            }
            // The check is inconclusive: a quota or an admission policy may refuse the Job's pod
            // and still admit a replica's pod.
            JobView::Running(Err(refused)) => ImageCheck::Untried(refused),
            JobView::Running(Ok(pod)) => of_pod(&pod),
        })
    }
}

fn of_pod(pod: &Pod) -> ImageCheck {
    let why = pod_errors::why_it_waits(pod);
    if pod.spec.as_ref().is_some_and(|spec| spec.node_name.is_some()) {
        ImageCheck::Works(String::new())
    } else if !is_unschedulable(pod) {
        ImageCheck::Runs(why)
    } else if memory(pod).is_some_and(|bytes| bytes < MIN_REPLICA_MEMORY_BYTES)
        && TAKEN.iter().any(|words| why.contains(words))
    {
        ImageCheck::Untried(why)
    } else {
        fails(why)
    }
}

fn is_unschedulable(pod: &Pod) -> bool {
    let mut conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    conditions.any(|it| it.type_ == "PodScheduled" && it.reason.as_deref() == Some("Unschedulable"))
}

fn memory(pod: &Pod) -> Option<f64> {
    quantity::parse(&server(pod)?.resources.as_ref()?.requests.as_ref()?.get("memory")?.0)
}

/// The Job that tests whether a pod of this replica mode can be scheduled.
pub fn job(group: &Group, mode: Mode, known: &Cache<Node>) -> Value {
    let fits_no_node = group.pods.by_mode.get(&mode).is_some_and(|settings| {
        let selector = resources::node_selector(settings);
        let selected = known.all(|node| nodes::has(node, &selector));
        !selected.is_empty() && selected.iter().all(|node| is_too_small(node, &settings.resources))
    });
    resources::placement_check(group, mode, fits_no_node)
}

/// Whether a node could not hold a pod with these resources even if it were empty.
fn is_too_small(node: &Node, resources: &Value) -> bool {
    let lacks = |resource: &str| {
        let asked = quantity::of(resources, "requests", resource)?;
        Some(
            asked > quantity::parse(&node.status.as_ref()?.allocatable.as_ref()?.get(resource)?.0)?,
        )
    };
    nodes::RESOURCES.iter().any(|resource| lacks(resource) == Some(true))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn unschedulable(memory: &str, message: &str) -> JobView {
        let condition = json!({ "type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message });
        let container =
            json!({ "name": "mssql", "resources": { "requests": { "memory": memory } } });
        let pod = json!({ "spec": { "containers": [container] }, "status": { "conditions": [condition] } });
        JobView::Running(Ok(serde_json::from_value(pod).unwrap()))
    }

    #[test]
    fn only_what_would_stop_a_replica_too_fails_the_check() {
        let refused = |why: &str| JobView::Running(Err(why.into()));
        for (job, wanted) in [
            (unschedulable("64Mi", "3 node(s) had untolerated taint"), "Fails"),
            (
                unschedulable("64Mi", "1 Insufficient cpu, 2 node(s) had untolerated taint"),
                "Untried",
            ),
            (unschedulable("4Ti", "3 Insufficient memory"), "Fails"),
            (refused("forbidden: no PriorityClass with name hihg was found"), "Fails"),
            (refused("forbidden: exceeded quota"), "Untried"),
            (refused(""), "Runs"),
            (JobView::Failed("Job was active longer than specified deadline".into()), "Fails"),
            (JobView::Failed("exec format error".into()), "Works"),
        ] {
            let state = format!("{:?}", Mode::state(job).unwrap());
            assert!(state.starts_with(wanted), "{state}");
        }
    }

    #[test]
    fn a_node_is_too_small_only_if_it_says_so() {
        let node = json!({ "status": { "allocatable": { "cpu": "3900m", "memory": "8Gi" } } });
        let node = nodes::stripped(serde_json::from_value(node).unwrap());
        for (resources, wanted) in [
            (json!({ "limits": { "memory": "8Gi" } }), false),
            (json!({ "limits": { "memory": "9Gi" } }), true),
            (json!({ "limits": { "cpu": "8" }, "requests": { "cpu": "1" } }), false),
            (json!({ "requests": { "cpu": 4 } }), true),
        ] {
            assert_eq!(is_too_small(&node, &resources), wanted, "{resources}");
            assert!(!is_too_small(&Node::default(), &resources));
        }
    }
}
