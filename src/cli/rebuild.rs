//! `kubectl quorate rebuild`: gives a secondary new volumes, to which the primary seeds it.

use super::{
    KubeSession,
    conditions::condition,
    diagnosis::OperatorState,
    force::Accept,
    fresh::fresh,
    session::tolerating,
    status::{operator_state, replica},
};
use crate::{
    api::{AvailabilityGroup, condition::is_true},
    decide::{Reason, diagnose::list},
    model::{ReplicaName, claim, condition::ConditionType, status::ReplicaStatus},
};
use k8s_openapi::{
    api::core::v1::{PersistentVolumeClaim, Pod},
    jiff::Timestamp,
};
use kube::{ResourceExt as _, api::DeleteParams};

/// Its files are discarded, so SQL Server need not shut down in order.
const GRACE_SECONDS: u32 = 30;

pub async fn rebuild(
    session: KubeSession,
    name: &str,
    pod: &str,
    accept: impl Accept,
    now: Timestamp,
) -> Result<String, String> {
    if let OperatorState::Down { .. } = operator_state(&session, now).await {
        return Err("nothing was changed: the operator is down, so the status is stale".into());
    }
    let why = format!("kubectl quorate why {name} -n {}", session.namespace);
    let refused = |cause| format!("nothing was changed: {cause}. To see what to do: {why}");
    let group = session.find(name).await?;
    check(&group, pod).map_err(refused)?;
    let risk = match fresh(&session, &group).await {
        Ok(group) => {
            check(&group, pod).map_err(refused)?;
            let own = list(&replica(&group, pod)?.unreplicated);
            own.map(|own| format!("{pod} may hold data of {own} that no other replica has."))
        }
        Err(why) => Some(format!("{pod} may hold data that no other replica has: {why}.")),
    };
    if let Some(risk) = risk {
        let phrase = format!("I accept data loss on {pod}");
        if accept(&risk, &phrase)? != phrase {
            return Err("nothing was changed: the phrase does not match".into());
        }
        check(&session.find(name).await?, pod).map_err(refused)?;
    }
    let replica = ReplicaName::new(pod).map_err(|error| error.to_string())?;
    for volume in [claim::DATA, claim::LOG] {
        let claims = session.api::<PersistentVolumeClaim>();
        let deleted = claims.delete(&claim::name(volume, &replica), &DeleteParams::default()).await;
        tolerating(404, deleted.map(drop))?;
    }
    // Kubernetes keeps the volumes until the pod ends, and the primary may have failed meanwhile.
    check(&session.find(name).await?, pod).map_err(|cause| {
        format!("the PVCs of {pod} are being deleted, but its pod was kept: {cause}. See: {why}")
    })?;
    let within = DeleteParams::default().grace_period(GRACE_SECONDS);
    tolerating(404, session.api::<Pod>().delete(pod, &within).await.map(drop))?;
    Ok(format!(
        "{pod} gets new volumes, and is seeded from the primary. For progress: kubectl quorate \
         status {name} -n {}",
        session.namespace
    ))
}

/// Why the copies of a replica may not go now.
fn check(group: &AvailabilityGroup, pod: &str) -> Result<(), String> {
    let own = replica(group, pod)?;
    let name = group.name_any();
    let status = group.status.clone().unwrap_or_default();
    let Some(primary) = &status.primary else { return Err(format!("{name} has no primary")) };
    if primary == pod {
        return Err(format!("{pod} is the primary; switch over first"));
    }
    if group.spec.paused == Some(true) {
        return Err(format!("{name} is paused, so nothing would seed {pod}"));
    }
    let serves = [Reason::CommitQuorumLost, Reason::ConfigurationQuorumLost].map(Reason::as_str);
    let is_intact = condition(&status, ConditionType::Available)
        .is_some_and(|found| is_true(found) || serves.contains(&found.reason.as_str()));
    let lacks_database = status.databases.iter().any(|database| {
        ["Missing", "Removed", "Unknown"].contains(&database.state.as_deref().unwrap_or_default())
    });
    if !is_intact || lacks_database || replica(group, primary)?.damaged_pages.is_some() {
        return Err(format!("{primary} is not known to have an intact copy of every database"));
    }
    let counts = |other: &&ReplicaStatus| {
        other.synchronized && other.name != *primary && other.mode.as_deref() == Some("Synchronous")
    };
    let others = status.replicas.iter().filter(counts).filter(|other| other.name != pod).count();
    let quorum = status.quorum.as_deref().and_then(|text| text.split(' ').next()?.parse().ok());
    if counts(&own) && quorum.is_none_or(|quorum: usize| others < quorum) {
        return Err(format!(
            "commits wait for {pod}, so writes would stop until it is seeded; wait for another \
             secondary, or lower spec.requiredSynchronizedSecondariesToCommit"
        ));
    }
    Ok(())
}
