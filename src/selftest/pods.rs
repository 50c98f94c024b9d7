//! The pods in which the self-test runs Quorate's own image: the writer, and the Job that empties
//! the run's folder in the store.

use super::scratch::Scratch;
use crate::{
    model::backup::Store,
    resources::{OWN_IMAGE, PASSWORD, confined, merged, upgrade::stays, with_own_probes},
};
use serde_json::{Value, json};

/// Ends of the names of a run's objects.
pub const WRITER: &str = "-writer";
pub const CLEANER: &str = "-clean";

pub const CONTAINER: &str = "quorate";
/// The variable with the order of a pod.
pub const ORDER: &str = "QUORATE_SELFTEST_ORDER";
/// Folders in these pods.
pub const LEDGERS: &str = "/ledgers";
pub const SECRET: &str = "/secret";
pub const AUTHORITY: &str = "/authority";

/// The file with the password of `sa`, which all groups of a run share.
pub fn password_file() -> String {
    format!("{SECRET}/{PASSWORD}")
}

/// `template` is that of the group's pods. It says where pods may run, and as which user.
pub fn writer(scratch: &Scratch, template: &Value, order: &str, owner: &Value) -> Value {
    let volumes = json!([
        { "name": "ledgers", "emptyDir": {} },
        { "name": "secret", "secret": { "secretName": scratch.named("-admin") } },
        { "name": "authority", "configMap": { "name": scratch.named("-ca") } },
    ]);
    let mounts = [("ledgers", LEDGERS), ("secret", SECRET), ("authority", AUTHORITY)];
    let fields = json!({
        "metadata": { "annotations": stays(), "ownerReferences": [owner] },
        "spec": pod(template, order, volumes, &mounts),
    });
    scratch.object("v1", "Pod", &scratch.named(WRITER), fields)
}

/// It is made before the first backup, and waits. Whoever cleans up, also after a crash, only has
/// to start it.
pub fn cleaner(scratch: &Scratch, store: &Store, template: &Value, order: &str) -> Value {
    let volumes = json!([{ "name": "secret", "secret": { "secretName": store.secret } }]);
    let job = scratch.object("batch/v1", "Job", &scratch.named(CLEANER), json!({}));
    let labels = job.pointer("/metadata/labels").cloned().unwrap_or_default();
    let template = json!({
        "metadata": { "labels": merged(labels, json!({ "sidecar.istio.io/inject": "false" })) },
        "spec": pod(template, order, volumes, &[("secret", SECRET)]),
    });
    merged(job, json!({ "spec": { "suspend": true, "backoffLimit": 1, "template": template } }))
}

pub fn resources() -> Value {
    json!({
        "requests": { "cpu": "50m", "memory": "128Mi" },
        "limits": { "cpu": "1", "memory": "256Mi" },
    })
}

fn pod(template: &Value, order: &str, volumes: Value, mounts: &[(&str, &str)]) -> Value {
    let of_group = |pointer: &str| template.pointer(&format!("/spec/{pointer}"));
    let mounts = mounts.iter().map(|(name, path)| json!({ "name": name, "mountPath": path }));
    let container = json!({
        "name": CONTAINER,
        "image": template.pointer("/metadata/annotations").and_then(|it| it.get(OWN_IMAGE)),
        "args": ["selftest-pod"],
        // Kubernetes would replace `$(NAME)`.
        "env": [{ "name": ORDER, "value": order.replace('$', "$$") }],
        "resources": resources(),
        "securityContext": confined(),
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "volumeMounts": Vec::from_iter(mounts),
    });
    let own = json!({
        "restartPolicy": "Never",
        "enableServiceLinks": false,
        "automountServiceAccountToken": false,
        "containers": [with_own_probes(container)],
        "volumes": volumes,
    });
    let place = json!({
        "affinity": of_group("affinity/nodeAffinity").map(|it| json!({ "nodeAffinity": it })),
        "dnsConfig": of_group("dnsConfig"),
        "dnsPolicy": of_group("dnsPolicy"),
        "hostAliases": of_group("hostAliases"),
        "imagePullSecrets": of_group("imagePullSecrets"),
        "nodeSelector": of_group("nodeSelector"),
        "securityContext": of_group("securityContext"),
        "serviceAccountName": of_group("serviceAccountName"),
        "tolerations": of_group("tolerations"),
    });
    merged(own, place)
}
