//! `kubectl quorate force`: a failover that may lose acknowledged commits, after a person has
//! accepted that.

use super::{
    KubeSession,
    conditions::condition,
    failover::ask,
    screen::{as_paragraph, wrapped},
    status::{missing, replica},
    why::paragraph,
};
use crate::{
    api::{
        AvailabilityGroup,
        condition::holds,
        v1alpha1::{FailoverRequestMode, FailoverSpec, failover::acceptance},
    },
    model::{condition::ConditionType, status::ReplicaStatus},
};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;

/// Gets what is known about a loss and the sentence that accepts it. Returns what the person has
/// typed.
pub trait Accept: FnOnce(&str, &str) -> Result<String, String> {}
impl<F: FnOnce(&str, &str) -> Result<String, String>> Accept for F {}

/// Makes `target` the primary although commits may be lost.
pub async fn force(
    session: KubeSession,
    name: &str,
    target: String,
    accept: impl Accept,
) -> Result<String, String> {
    let group: AvailabilityGroup = session.find(name).await?;
    let known = known(&group, &target, Timestamp::now())?;
    let expected_epoch =
        group.status.and_then(|status| status.election).map(|election| election.epoch);
    let spec =
        FailoverSpec { target: Some(target), expected_epoch, ..forced(name, &known, accept)? };
    let outcome = ask(&session, spec).await?;
    Ok(format!(
        "{outcome}. The databases on the other replicas are suspended, and keep any commits that \
         the new primary lacks. Clients may be unable to write yet. For the next step: kubectl \
         quorate why {name} -n {}",
        session.namespace
    ))
}

/// A request of mode Forced, if the person has typed the sentence that accepts the loss.
pub(super) fn forced(name: &str, known: &str, accept: impl Accept) -> Result<FailoverSpec, String> {
    let sentence = acceptance(name);
    if accept(known, &sentence)? != sentence {
        return Err("the phrase does not match, so nothing was changed".into());
    }
    Ok(FailoverSpec {
        availability_group: name.into(),
        mode: FailoverRequestMode::Forced,
        accept_data_loss: Some(sentence),
        ..FailoverSpec::default()
    })
}

/// What is known about the replicas and the loss. It is an error if a forced failover makes no
/// sense.
pub fn known(group: &AvailabilityGroup, target: &str, now: Timestamp) -> Result<String, String> {
    let name = group.name_any();
    let namespace = group.namespace().unwrap_or_default();
    let status = group.status.clone().unwrap_or_default();
    if condition(&status, ConditionType::FailoverBlocked).and_then(holds) != Some(true) {
        return Err(format!(
            "a failover can only be forced while {name} has no primary and automatic failover is \
             blocked. To fail over without data loss: kubectl quorate failover {name} --to \
             {target} -n {namespace}"
        ));
    }
    if replica(group, target)?.mode.as_deref() == Some("ConfigurationOnly") {
        return Err(format!(
            "{target} holds no data, so it cannot become the primary; choose another replica"
        ));
    }
    let Some(last) = status.election.as_ref().map(|election| election.primary.as_str()) else {
        return Err(format!(
            "the status of {name} has no election record, so its epoch is not known here. To fix: \
             apply a Forced Failover with the spec.expectedEpoch that kubectl quorate why {name} \
             -n {namespace} names"
        ));
    };
    let mut text = paragraph(group, now).0 + "\n";
    for replica in &status.replicas {
        let was = if replica.name == last { ", the last primary" } else { "" };
        text += &wrapped("  ", &format!("{}{was}: {}", replica.name, seen(replica, now)));
    }
    text.push('\n');
    text += &as_paragraph(&format!(
        "If {target} becomes the primary, every commit that it lacks is lost. The unreachable \
         replicas may have any number of those. Choose the replica with the highest sequence \
         number."
    ));
    text += &as_paragraph(
        "First make sure that the unreachable replicas are down. Further writes to an old primary \
         are also lost.",
    );
    Ok(text)
}

/// What is known of a replica.
fn seen(replica: &ReplicaStatus, now: Timestamp) -> String {
    let number = replica.sequence_number.as_ref().map(|number| format!("sequence number {number}"));
    let parts: Vec<_> = number.into_iter().chain(missing(replica, now)).collect();
    if parts.is_empty() { "state unknown".into() } else { parts.join("; ") }
}
