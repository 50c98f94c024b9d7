//! The Job that ends the sessions on a stage whose time is over.

use super::{AUTHORITIES, CREDENTIALS, UPGRADE, authorities, helper_pod, own_container, unowned};
use crate::{
    model::{Group, upgrade::DesiredUpgrade},
    resources::{
        OWN_NAMESPACE, merged, operator_secret_name, owners, replicas_service, with,
        with_own_probes,
        workload::{mount, secret_volume},
    },
};
use serde_json::{Value, json};

/// Seconds beyond the read-only limit for which it tries to reach an instance.
const WATCHDOG_RETRY_SECONDS: i64 = 3_600;

/// With just enough fields to delete it. The stage owns it, because it is also needed when the
/// upgrade was deleted.
pub fn bare(desired: &DesiredUpgrade, attempt: u32, stage: &Group) -> Value {
    // An upgrade of the same name may follow while this Job runs.
    let name = format!("{:.40}-watchdog-{attempt}-{:.8}", desired.name, desired.uid);
    let owners = owners("AvailabilityGroup", stage.name.as_str(), &stage.uid);
    merged(
        unowned(desired, "batch/v1", "Job", &name),
        json!({ "metadata": { "ownerReferences": owners } }),
    )
}

pub fn job(desired: &DesiredUpgrade, attempt: u32, stage: &Group, until: i64) -> Value {
    let mut arguments = vec![
        "stage".to_string(),
        "watchdog".into(),
        format!("--until={until}"),
        format!("--authorities={AUTHORITIES}/ca.crt"),
        format!("--password-file={CREDENTIALS}/admin"),
    ];
    for (name, _) in stage.replicas.iter().filter(|(_, mode)| mode.holds_data()) {
        arguments.push(format!("--host={name}.{}.{OWN_NAMESPACE}.svc", replicas_service(stage)));
    }
    let mounts = [mount("credentials", CREDENTIALS), mount("authorities", AUTHORITIES)];
    let credentials =
        secret_volume("credentials", &operator_secret_name(stage.name.as_str()), &["admin"]);
    let pod = json!({
        "restartPolicy": "OnFailure",
        "containers": [with_own_probes(own_container(stage, "watchdog", &arguments, &mounts))],
        "volumes": [credentials, authorities(stage)],
    });
    let spec = json!({
        "activeDeadlineSeconds": desired.read_only_limit() + WATCHDOG_RETRY_SECONDS,
        "ttlSecondsAfterFinished": 60,
        "template": { "metadata": { "labels": { UPGRADE: desired.name } }, "spec": helper_pod(stage, pod) },
    });
    with(bare(desired, attempt, stage), "spec", spec)
}
