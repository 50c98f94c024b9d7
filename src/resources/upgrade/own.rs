//! A user's own Job. Its pod waits for the stage, with its images on the node.

use super::{
    AUTHORITIES, CREDENTIALS, ScriptRun, UPGRADE, authorities, complete, credentials,
    own_container, settings, stays,
};
use crate::{
    model::{
        Group,
        upgrade::{COPY_CONTAINER, WAIT_CONTAINER},
    },
    resources::{
        PASSWORD, merged, namespace_variable, verbatim,
        workload::{USER_ID, mount},
    },
};
use serde_json::{Map, Value, json};

/// A folder for Quorate's program, which is static and therefore runs in any image.
const FOLDER: &str = "/quorate";
const PULL_SECRETS: &str = "imagePullSecrets";
/// The fields that can keep a container from starting.
const TRIED: [&str; 6] =
    ["image", "imagePullPolicy", "env", "envFrom", "securityContext", "resources"];

/// The Job from the user's own template. It learns from its environment where the stage is, and is
/// only tried once. Therefore only the operator deletes it, see [`super::script_job`].
///
/// `of_account` has the pull Secrets of [`account_to_read`]. `None`: they are not known.
pub fn job(
    run: &ScriptRun<'_>,
    template: &Map<String, Value>,
    of_account: Option<Vec<Value>>,
) -> Value {
    let mut spec = template.clone();
    spec.remove("ttlSecondsAfterFinished");
    spec.insert("backoffLimit".into(), json!(0));
    spec.remove("activeDeadlineSeconds");
    let (host, port) = run.server();
    let host = run.stage.for_clients(&host);
    let variables = [
        ("QUORATE_SERVER", format!("{host},{port}")),
        ("QUORATE_REHEARSAL", run.order.lent.is_some().to_string()),
        ("QUORATE_DATABASE", verbatim(run.order.database.as_str())),
        ("QUORATE_LOGIN", run.login.into()),
        ("QUORATE_PASSWORD_FILE", format!("{CREDENTIALS}/{PASSWORD}")),
        ("QUORATE_AUTHORITIES_FILE", format!("{AUTHORITIES}/ca.crt")),
    ];
    let env = variables.map(|(name, value)| json!({ "name": name, "value": value }));
    let mut spec = merged(json!({ "template": { "metadata": { "labels": {} } } }), spec.into());
    if let Some(labels) =
        spec.pointer_mut("/template/metadata/labels").and_then(Value::as_object_mut)
    {
        labels.insert(UPGRADE.into(), json!(run.desired.name));
    }
    complete(&mut spec, "/template/metadata", "annotations", &stays());
    if let Some(pod) = spec.pointer_mut("/template/spec").and_then(Value::as_object_mut) {
        pod.insert("restartPolicy".into(), json!("Never"));
        add(pod, "volumes", [credentials(run), authorities(run.stage)].map(readable));
        for container in
            pod.get_mut("containers").and_then(Value::as_array_mut).into_iter().flatten()
        {
            let Some(container) = container.as_object_mut() else { continue };
            add(container, "env", [namespace_variable()]);
            add(container, "env", env.clone());
            add(
                container,
                "volumeMounts",
                [mount("credentials", CREDENTIALS), mount("authorities", AUTHORITIES)],
            );
        }
        add_pod_settings(pod, run.stage, of_account);
        if let Some(id) = &run.order.waits {
            add_waiting(pod, run, id);
        }
    }
    run.job(spec, run.desired.script_time.as_secs())
}

/// Lets every user in the pod read a Secret (mode 444). An image has a user and a group of its own,
/// and the template may have no `fsGroup`.
fn readable(volume: Value) -> Value {
    merged(volume, json!({ "secret": { "defaultMode": 292 } }))
}

/// Adds items to a list of a template, and creates the list if it is missing.
fn add(map: &mut Map<String, Value>, list: &str, items: impl IntoIterator<Item = Value>) {
    if let Some(list) = map.entry(list).or_insert_with(|| json!([])).as_array_mut() {
        list.extend(items);
    }
}

/// Puts init containers before the user's: one that starts in each of their images, and one that
/// waits.
fn add_waiting(pod: &mut Map<String, Value>, run: &ScriptRun<'_>, id: &str) {
    let listed = |list: &str| pod.get(list).and_then(Value::as_array).cloned().unwrap_or_default();
    let their_inits = listed("initContainers");
    let program = format!("{FOLDER}/quorate");
    let shared = json!({ "name": "quorate-program", "mountPath": FOLDER });
    let copy = ["stage".into(), "copy".into(), program.clone()];
    let mut inits = vec![container(run, COPY_CONTAINER, &copy, std::slice::from_ref(&shared))];
    for (number, theirs) in their_inits.iter().chain(&listed("containers")).enumerate() {
        let mut same = theirs.as_object().cloned().unwrap_or_default();
        same.retain(|field, _| TRIED.contains(&field.as_str()));
        let own = json!({ "name": format!("quorate-pull-{number}"), "command": [program, "--version"], "volumeMounts": [shared] });
        inits.push(merged(same.into(), own));
    }
    let (host, port) = run.server();
    let wait = [
        "stage".into(),
        "wait".into(),
        format!("--id={id}"),
        format!("--host={host}"),
        format!("--port={port}"),
        format!("--login={}", run.login),
        format!("--authorities={AUTHORITIES}/ca.crt"),
        format!("--password-file={CREDENTIALS}/{PASSWORD}"),
    ];
    let mounts = [mount("credentials", CREDENTIALS), mount("authorities", AUTHORITIES)];
    inits.push(container(run, WAIT_CONTAINER, &wait, &mounts));
    inits.extend(their_inits);
    pod.insert("initContainers".into(), inits.into());
    add(pod, "volumes", [json!({ "name": "quorate-program", "emptyDir": {} })]);
}

/// The service account whose pull Secrets the Job's pod needs. Kubernetes adds them only to a pod
/// that has none, and this one gets the stage's.
pub fn account_to_read<'a>(stage: &Group, template: &'a Map<String, Value>) -> Option<&'a str> {
    settings(stage).items(PULL_SECRETS).next()?;
    let pod = template.get("template")?.get("spec")?.as_object()?;
    pod.get("serviceAccountName")?.as_str().filter(|_| !has_items(pod, PULL_SECRETS))
}

fn has_items(pod: &Map<String, Value>, list: &str) -> bool {
    pod.get(list).and_then(Value::as_array).is_some_and(|items| !items.is_empty())
}

/// Adds the stage's pull Secrets, and its tolerations unless the template has some.
fn add_pod_settings(pod: &mut Map<String, Value>, stage: &Group, of_account: Option<Vec<Value>>) {
    let settings = settings(stage);
    if has_items(pod, PULL_SECRETS) || of_account.is_some() {
        let secrets = of_account.into_iter().flatten().chain(settings.items(PULL_SECRETS));
        add(pod, PULL_SECRETS, secrets);
    }
    if !has_items(pod, "tolerations") && has_items(&settings.pod, "tolerations") {
        add(pod, "tolerations", settings.items("tolerations"));
    }
}

/// A container that meets the Pod Security Standard `restricted`, whatever the pod around it sets.
fn container(run: &ScriptRun<'_>, name: &str, arguments: &[String], mounts: &[Value]) -> Value {
    let user = (!run.stage.pods.cluster_chooses_user).then_some(USER_ID);
    let context = json!({ "runAsNonRoot": true, "runAsUser": user, "seccompProfile": { "type": "RuntimeDefault" } });
    merged(own_container(run.stage, name, arguments, mounts), json!({ "securityContext": context }))
}
