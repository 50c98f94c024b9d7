//! `kubectl quorate force`: a failover that may lose acknowledged commits, after a person has accepted that.

use super::{
    cluster::find,
    failover::{ask, planned},
    screen::wrapped,
    status::{condition, missing},
    why::paragraph,
};
use crate::api::condition::holds;
use crate::api::{
    AvailabilityGroup,
    v1alpha1::{
        failover::{FailoverRequestMode, FailoverSpec, acceptance},
        status::ReplicaStatus,
    },
};
use crate::model::condition::ConditionType;
use k8s_openapi::jiff::Timestamp;
use kube::{Client, ResourceExt as _};

/// Makes `target` the primary although commits may be lost. `accept` gets what is known about the loss and the sentence
/// that accepts it. It returns what the person has typed.
pub async fn force(
    client: Client,
    namespace: String,
    name: String,
    target: String,
    accept: impl FnOnce(&str, &str) -> Result<String, String>,
    notify: impl FnMut(&str),
) -> Result<String, String> {
    let group: AvailabilityGroup = find(client.clone(), &namespace, &name).await?;
    let known = known(&group, &target, Timestamp::now())?;
    let expected_epoch = group.status.and_then(|status| status.election).map(|election| election.epoch);
    let spec = FailoverSpec { target: Some(target), expected_epoch, ..forced(name, &known, accept)? };
    let outcome = ask(client, namespace, spec, notify).await?;
    Ok(format!(
        "{outcome}. The copies on the other replicas are suspended and keep what only they have. \"Forced failover\" in docs/failover.md says how to go on with them"
    ))
}

/// A request of mode Forced, if the person has typed the sentence that accepts the loss.
pub(super) fn forced(
    name: String,
    known: &str,
    accept: impl FnOnce(&str, &str) -> Result<String, String>,
) -> Result<FailoverSpec, String> {
    let sentence = acceptance(&name);
    if accept(known, &sentence)? != sentence {
        return Err("that is not the sentence, so nothing was changed".into());
    }
    Ok(FailoverSpec { mode: FailoverRequestMode::Forced, accept_data_loss: Some(sentence), ..planned(name) })
}

/// What is known about the replicas and the loss. It is an error if a forced failover makes no sense.
pub fn known(group: &AvailabilityGroup, target: &str, now: Timestamp) -> Result<String, String> {
    let (name, namespace) = (group.name_any(), group.namespace().unwrap_or_default());
    let status = group.status.clone().unwrap_or_default();
    if condition(&status, ConditionType::FailoverBlocked).and_then(holds) != Some(true) {
        return Err(format!(
            "a failover can only be forced while {name} has no primary and Quorate may promote nobody. To move the primary without loss: kubectl quorate failover {name} --to {target} -n {namespace}"
        ));
    }
    if status.replicas.iter().all(|replica| replica.name != target) {
        let names: Vec<_> = status.replicas.iter().map(|replica| replica.name.as_str()).collect();
        return Err(format!("{target} is not a replica of {name}; take one of {}", names.join(", ")));
    }
    if status
        .replicas
        .iter()
        .any(|replica| replica.name == target && replica.mode.as_deref() == Some("ConfigurationOnly"))
    {
        return Err(format!("{target} holds no data, so it cannot become the primary; take another replica"));
    }
    let last = status.election.as_ref().map(|election| election.primary.as_str()).unwrap_or_default();
    let mut text = paragraph(group, now).0 + "\n";
    for replica in &status.replicas {
        let was = if replica.name == last { ", the last primary" } else { "" };
        text += &wrapped("  ", &format!("{}{was}: {}", replica.name, seen(replica, now)));
    }
    text.push('\n');
    text += &wrapped(
        "",
        &format!(
            "If {target} becomes the primary, every commit is lost that it does not have. Nobody knows how many the silent replicas have beyond it. Take the replica with the highest sequence number."
        ),
    );
    text += &wrapped(
        "",
        "First make sure that the silent replicas are down. What clients still write to an old primary is lost, too.",
    );
    Ok(text)
}

/// What is known of a replica.
fn seen(replica: &ReplicaStatus, now: Timestamp) -> String {
    let number = replica.sequence_number.as_ref().map(|number| format!("sequence number {number}"));
    let parts: Vec<_> = number.into_iter().chain(missing(replica, now)).collect();
    if parts.is_empty() { "nothing is known".into() } else { parts.join("; ") }
}
