//! The volume claims of a group, in every state of it (docs/design/proofs.md, "Volumes").

use super::{
    Observation, Reason, Step,
    diagnose::{View, list},
    health,
    maintain::{databases, suspended},
    observation::{ClaimFacts, Replica},
    reason::Effect,
    timing::CONTAINER_START_TIMEOUT,
};
use crate::model::{Message, Mode, ReplicaName, claim};

pub const KIND: &str = "PersistentVolumeClaim";

pub fn unread() -> Message {
    let remedy = "apply the ClusterRole for this operator version, or check the API server";
    Message::with_remedy("the group's PVCs cannot be listed", remedy)
}

/// A claim whose name is that of a volume of this group.
struct ReplicaClaim<'a> {
    name: &'a str,
    facts: &'a ClaimFacts,
    mode: Mode,
    /// `None`: the group has no such replica, or its pods have no such volume.
    replica: Option<&'a Replica>,
}

fn claims(observation: &Observation) -> impl Iterator<Item = ReplicaClaim<'_>> {
    let group = &observation.group;
    observation.claims.iter().flatten().filter_map(|(name, facts)| {
        let (_, set) = claim::pod_and_set(name)?;
        let modes = [Mode::Synchronous, Mode::Asynchronous, Mode::ConfigurationOnly];
        let mode = modes.into_iter().find(|mode| group.name.stateful_set(*mode) == set)?;
        let replica =
            observation.replicas.iter().find(|(own, _)| names(observation, own).contains(name));
        Some(ReplicaClaim { name, facts, mode, replica: replica.map(|(_, replica)| replica) })
    })
}

/// The claims that the pod of a replica mounts.
pub fn names(observation: &Observation, replica: &ReplicaName) -> Vec<String> {
    let mode = observation.replicas.get(replica).map(|replica| replica.mode);
    let settings = mode.and_then(|mode| observation.group.pods.by_mode.get(&mode));
    let log = settings
        .is_none_or(|settings| settings.log_size.is_some())
        .then(|| claim::name(claim::LOG, replica));
    [claim::name(claim::DATA, replica)].into_iter().chain(log).collect()
}

/// What is wrong with the claims, the most severe first.
pub fn problems(observation: &Observation) -> Vec<(Reason, Message)> {
    let all = [
        (Reason::VolumeTerminating, terminating(observation)),
        (Reason::VolumeMissing, missing(observation)),
        (Reason::LogVolumeLost, lost_logs(observation).map(Message::from)),
        (Reason::VolumeNotRetained, not_retained(observation)),
        (Reason::VolumeOwnerDiffers, other_owners(observation)),
        (Reason::VolumeLeftOver, left_over(observation)),
    ];
    all.into_iter().filter_map(|(reason, message)| Some((reason, message?))).collect()
}

/// The problem that puts data at risk, has lost some, or would hide that.
pub fn risk(observation: &Observation) -> Option<(Reason, Message)> {
    if observation.claims.is_none() && observation.unwatched.contains_key(KIND) {
        return Some((Reason::NotWatched, unread()));
    }
    problems(observation).into_iter().find(|(reason, _)| !reason.has(Effect::Advisory))
}

/// Names the claims of replicas that are being deleted.
pub fn terminating(observation: &Observation) -> Option<Message> {
    let all =
        claims(observation).filter(|claim| claim.facts.is_terminating && claim.replica.is_some());
    let names = list(all.map(|claim| claim.name))?;
    let cause = format!("PVCs are being deleted, and each is lost when its pod ends: {names}");
    let group = &observation.group;
    // A restart would leave a replica with half of its files.
    if !losing_some_claims(observation).is_empty() && group.synchronous() >= 2 && !group.paused {
        return Some(format!("{cause}; delete no pod").into());
    }
    let restart = format!(
        "run kubectl quorate restart {}, which reseeds one replica at a time on a new volume",
        group.name
    );
    let remedy = if group.synchronous() < 2 {
        format!("add a synchronous replica, and then {restart}")
    } else if group.paused {
        format!("resume the group, and then {restart}")
    } else {
        restart
    };
    Some(Message::with_remedy(cause, format!("delete no pod; {remedy}")))
}

/// The replicas whose claims are being deleted, if one of them would keep another claim.
pub fn losing_some_claims(observation: &Observation) -> Vec<&ReplicaName> {
    let terminating = |name: &ReplicaName| -> Vec<bool> {
        let claims = names(observation, name).into_iter();
        claims.filter_map(|claim| Some(observation.claim(&claim)?.is_terminating)).collect()
    };
    let losing = observation.wanted().map(|(name, _)| name);
    let losing: Vec<_> = losing.filter(|name| terminating(name).contains(&true)).collect();
    let keeps_one = losing.iter().any(|name| terminating(name).contains(&false));
    if keeps_one { losing } else { vec![] }
}

fn lost_logs(observation: &Observation) -> Option<String> {
    let claims = observation.wanted().filter_map(|(name, _)| health::lost_log(observation, name));
    let claims = list(claims)?;
    Some(format!("PVC {claims} was created again, and lacks the log files of its databases"))
}

/// Whether a pod that runs would take its claim with it.
pub fn holds_pods(observation: &Observation) -> bool {
    claims(observation).any(|claim| {
        claim.facts.is_terminating && claim.replica.is_some_and(|replica| replica.pod.is_present())
    })
}

/// A replica that has never started has no claims yet. The record does not list asynchronous ones.
fn missing(observation: &Observation) -> Option<Message> {
    let claims = observation.claims.as_ref()?;
    let record = observation.record.as_ref().filter(|_| observation.has_served())?;
    let has_started = |name: &ReplicaName, replica: &Replica| {
        let is_down = observation.is_stopped()
            || replica.pod.exists && replica.silent_for >= CONTAINER_START_TIMEOUT;
        record.voters.contains(name) || replica.mode == Mode::Asynchronous && is_down
    };
    // The StatefulSet creates them again within moments, unless it is to have no pods.
    let is_awaited = |replica: &Replica| {
        observation.hibernation.is_none() && replica.silent_for < CONTAINER_START_TIMEOUT
    };
    let replicas = observation
        .wanted()
        .filter(|(name, replica)| has_started(name, replica) && !is_awaited(replica));
    let all = replicas.flat_map(|(name, _)| names(observation, name));
    let missing = list(all.filter(|name| !claims.contains_key(name)))?;
    let is_whole = |name: &ReplicaName| {
        names(observation, name).iter().all(|claim| claims.contains_key(claim))
    };
    let remedy = match observation
        .wanted()
        .any(|(name, replica)| replica.mode == Mode::Synchronous && is_whole(name))
    {
        true => "let the group run, which reseeds that replica from the others",
        false => "delete the group, and apply it again with spec.restoreFrom",
    };
    Some(Message::with_remedy(
        format!("PVCs do not exist: {missing}"),
        format!(
            "if their volumes are left, create the PVCs again with spec.volumeName; otherwise \
             {remedy}"
        ),
    ))
}

/// The claims that Quorate has to give another owner. Those of a mode that has no StatefulSet any
/// more stay without one.
pub fn with_wrong_owner(observation: &Observation) -> impl Iterator<Item = (&str, Mode)> {
    let pods = &observation.group.pods;
    let is_wrong = move |claim: &ReplicaClaim<'_>| match pods.delete_volumes {
        true => {
            !claim.facts.is_owned
                && pods.by_mode.contains_key(&claim.mode)
                && observation.has_served()
        }
        false => claim.facts.is_owned,
    };
    claims(observation)
        .filter(move |claim| !claim.facts.is_terminating && is_wrong(claim))
        .map(|claim| (claim.name, claim.mode))
}

fn not_retained(observation: &Observation) -> Option<Message> {
    let names = list(with_wrong_owner(observation).map(|(name, _)| name))?;
    (!observation.group.pods.delete_volumes).then(|| {
        Message::with_remedy(
            format!(
                "deletionPolicy is Retain, but these PVCs would still be deleted with the group: \
                 {names}"
            ),
            "wait; if this persists, remove their metadata.ownerReferences",
        )
    })
}

fn other_owners(observation: &Observation) -> Option<Message> {
    let foreign = claims(observation).filter_map(|claim| {
        Some(format!("{} (with {})", claim.name, claim.facts.other_owner.as_ref()?))
    });
    if let Some(foreign) = list(foreign) {
        return Some(Message::with_remedy(
            format!("PVCs are deleted with another object than the group: {foreign}"),
            "remove that entry of their metadata.ownerReferences",
        ));
    }
    let names = list(with_wrong_owner(observation).map(|(name, _)| name))?;
    let message = format!("deletionPolicy is Delete, and is being applied to {names}");
    observation.group.pods.delete_volumes.then(|| message.into())
}

/// The claims that no replica mounts.
pub fn unused(observation: &Observation) -> impl Iterator<Item = &str> {
    let unused =
        claims(observation).filter(|claim| claim.replica.is_none() && !claim.facts.is_terminating);
    unused.map(|claim| claim.name)
}

fn left_over(observation: &Observation) -> Option<Message> {
    let names = list(unused(observation)).filter(|_| !observation.group.failover_only)?;
    Some(Message::with_remedy(
        format!("no replica of the spec uses these PVCs: {names}"),
        "delete them if their data is not needed",
    ))
}

/// What a deletion of the group would do to its volumes now.
pub fn policy_in_force(observation: &Observation) -> &'static str {
    let is_in_doubt = |claim: ReplicaClaim<'_>| {
        claim.facts.other_owner.is_some() || claim.facts.is_terminating && claim.replica.is_some()
    };
    if observation.group.pods.delete_volumes
        || claims(observation).any(|claim| claim.facts.is_owned)
    {
        "Delete"
    } else if observation.claims.is_none() || claims(observation).any(is_in_doubt) {
        "Unknown"
    } else {
        "Retain"
    }
}

/// Whether the primary is seen to have everything that is on the volumes of a replica.
pub fn is_expendable(observation: &Observation, name: &ReplicaName) -> bool {
    let Some(view) = View::of(observation).filter(|view| view.record.is_settled()) else {
        return false;
    };
    let has_nothing_else =
        view.facts(name).is_some_and(|own| own.databases.values().all(|copy| copy.in_group));

    name != view.record.primary()
        && view.primary_serves()
        && view.is_following(name)
        && has_nothing_else
        && suspended::with_own_commits(&view, name).is_empty()
        && databases::offline(&view).next().is_none()
}

/// Whether a step restarts a pod whose claim would then go, with data that no other replica has.
pub fn loses_data(observation: &Observation, step: &Step) -> bool {
    let Step::DeletePod(name) = step else { return false };
    let is_terminating =
        |claim: &String| observation.claim(claim).is_some_and(|facts| facts.is_terminating);
    names(observation, name).iter().any(is_terminating) && !is_expendable(observation, name)
}

/// Gives the claims the owners that the deletion policy asks for.
pub fn set_owners(observation: &Observation) -> Option<Step> {
    with_wrong_owner(observation).next().map(|_| Step::SetOwners)
}
