//! The Job of an upgrade that restores production's backups on the stage. It is a restore Job of
//! production that also gets the stage's passwords.

use super::{
    OWN_IMAGE,
    backup::{ID, access_name, in_own_namespace, job_template, tried_once, with_data},
    merged,
    upgrade::{self, UPGRADE},
    with,
    workload::{mount, secret_volume},
};
use crate::model::{
    Group, ReplicaName,
    backup::{ORDER, PodTask, SqlAddress, Store, TransferOrder},
    transfer::Transfer,
    upgrade::DesiredUpgrade,
};
use serde_json::{Value, json};

/// The folder with the stage's passwords and authorities.
const STAGE_FOLDER: &str = "/stage";

pub fn job_name(desired: &DesiredUpgrade) -> String {
    format!("{}-transfer", desired.name)
}

/// With just enough fields to delete it.
pub fn bare_job(desired: &DesiredUpgrade) -> Value {
    upgrade::object(desired, "batch/v1", "Job", &job_name(desired))
}

/// `store` is that of production's backups.
pub fn job(
    desired: &DesiredUpgrade,
    production: &Group,
    stage: &Group,
    store: &Store,
    transfer: &Transfer,
) -> Value {
    let instance = |name: &ReplicaName| SqlAddress {
        host: stage.host(name),
        address: None,
        password_file: format!("{STAGE_FOLDER}/{name}"),
    };
    let own_store = stage.backups.backup.as_ref().map(|backup| &backup.store);
    let task = PodTask::Transfer(TransferOrder {
        transfer: transfer.clone(),
        stage: stage.name.clone(),
        instances: with_data(stage).map(instance).collect(),
        authorities_file: format!("{STAGE_FOLDER}/ca.crt"),
        keeps_credential: own_store.is_some_and(|own| own.shares_credential_with(store)),
    });
    // The NetworkPolicy of the stage admits pods by this label.
    let labels = json!({ "metadata": { "labels": { UPGRADE: desired.name } } });
    let mut template = merged(job_template(production, "transfer", store, &task), labels);
    let keys: Vec<_> = with_data(stage).map(ReplicaName::as_str).chain(["ca.crt"]).collect();
    if let Some(volumes) = list(&mut template, "/spec/volumes") {
        volumes.push(secret_volume("stage", &access_name(stage), &keys));
    }
    if let Some(mounts) = list(&mut template, "/spec/containers/0/volumeMounts") {
        mounts.push(mount("stage", STAGE_FOLDER));
    }
    let variables = list(&mut template, "/spec/containers/0/env").into_iter().flatten();
    let orders = variables.filter(|it| it.get("name").is_some_and(|name| name == ORDER));
    for order in orders.filter_map(|it| it.get_mut("value")) {
        *order = in_own_namespace(order.as_str().unwrap_or_default(), stage).into();
    }
    let annotations = json!({ ID: transfer.id, OWN_IMAGE: production.pods.prepare_image });
    let spec = with(tried_once(), "template", template);
    merged(bare_job(desired), json!({ "metadata": { "annotations": annotations }, "spec": spec }))
}

fn list<'a>(object: &'a mut Value, pointer: &str) -> Option<&'a mut Vec<Value>> {
    object.pointer_mut(pointer)?.as_array_mut()
}
