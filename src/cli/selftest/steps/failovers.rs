//! The ways in which a group loses its primary.

use crate::{
    api::v1alpha1::AvailabilityGroupStatus,
    cli::{
        selftest::{
            exec::{PodCommand, exec},
            running::{RunningTest, StepEnd, Stepped, done_if, refused},
            terminal::say,
        },
        session::in_words,
    },
    decide::election::OldPrimary,
    selftest::{pods::WRITER, result::Assumption, scratch::DATABASE},
};
use k8s_openapi::api::core::v1::Pod;
use kube::{ResourceExt as _, api::DeleteParams};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// Time for a person to stop a node, and to start it.
const MANUAL_NODE_STOP_TIMEOUT: Duration = Duration::from_mins(30);

/// The kind of an election in which the same replica becomes the primary again.
const RESTART: &str = "Restart";

const FORK: &str = "SELECT CAST(recovery_fork_guid AS nvarchar(36)) FROM \
                    sys.database_recovery_status WHERE database_id = DB_ID()";

pub async fn switchover(test: &mut RunningTest<'_>) -> Stepped {
    let fork = test.sql(DATABASE, FORK).await?;
    test.switch_over(None).await?;
    test.check_ledger().await?;
    let is_same = test.sql(DATABASE, FORK).await? == fork;
    test.result.assumptions.insert(Assumption::FailoverKeepsFork, is_same);
    Ok(())
}

pub async fn crash(test: &mut RunningTest<'_>) -> Stepped {
    let before = test.healthy().await?;
    let order = PodCommand::Crash(test.replica(before.primary.as_deref().unwrap_or_default()));
    let kubectl = test.cluster.kubectl(&test.scratch.namespace);
    let writer = test.scratch.named(WRITER);
    let mut first_role = None;
    let crashed = async {
        let role = exec(kubectl, &writer, &order).await?.map_err(refused)?;
        first_role = role.as_str().map(String::from);
        Ok(())
    };
    let outcome = tokio::try_join!(crashed, failed_over(test, &before));
    test.result.first_role_after_crash.clone_from(&first_role);
    let is_other_primary = outcome.as_ref().is_ok_and(|((), kind)| kind != RESTART);
    // The operator itself makes it a SECONDARY, or the primary again. Then its own role was missed.
    let is_resolving = match first_role.as_deref() {
        Some("RESOLVING") => Some(true),
        Some("PRIMARY") if is_other_primary => Some(false),
        _ => None,
    };
    let assumption = is_resolving.map(|holds| (Assumption::PrimaryRestartsResolving, holds));
    test.result.assumptions.extend(assumption);
    outcome?;
    let role = first_role.map_or("in an unknown role".into(), |role| format!("as {role}"));
    let election = test.record.message.take().unwrap_or_default();
    test.record.message = Some(format!("{election}; the crashed replica came back {role}"));
    test.healthy().await?;
    test.check_ledger().await?;
    if is_resolving == Some(false) {
        return Err(refused(
            "the crashed replica came back as PRIMARY by itself. No row is missing this time, but \
             Quorate relies on RESOLVING, and writes that it takes beside the new primary are lost",
        ));
    }
    Ok(())
}

/// Waits for the end of the next election, and notes how it went. Returns its kind.
async fn failed_over(
    test: &mut RunningTest<'_>,
    before: &AvailabilityGroupStatus,
) -> Stepped<String> {
    let epoch = |status: &AvailabilityGroupStatus| status.last_failover.as_ref()?.epoch;
    let mut stopped_endpoints = false;
    let mut started_endpoint = false;
    let mut last = None;
    test.wait_for_status(&test.group, |status| {
        if let Some(election) = &status.election {
            // Only a primary that may be alive is cut off, so a crash does not come by this.
            stopped_endpoints |= election.old_primary == Some(OldPrimary::CutOff.to_string());
            started_endpoint |= election.starts_endpoint_first;
        }
        last.clone_from(&status.last_failover);
        let why = status.failover.clone().unwrap_or_default();
        Ok(done_if(epoch(status) > epoch(before), format!("no failover yet: {why}")))
    })
    .await?;
    let kind = last.map(|last| last.kind).unwrap_or_default();
    if stopped_endpoints || started_endpoint {
        test.result.assumptions.insert(Assumption::FailoverWithStoppedEndpoint, !started_endpoint);
    }
    test.record.message = Some(match kind.as_str() {
        RESTART => "the same replica became primary again".into(),
        _ => format!("{} failover", kind.to_lowercase()),
    });
    Ok(kind)
}

/// Deletes all pods at once, as when a cluster is stopped and started.
pub async fn restart(test: &mut RunningTest<'_>) -> Stepped {
    let mut old = BTreeMap::new();
    for replica in test.healthy().await?.replicas {
        old.insert(replica.name.clone(), test.session.find::<Pod>(&replica.name).await?.uid());
    }
    for name in old.keys() {
        let deleted = test.session.api::<Pod>().delete(name, &DeleteParams::default()).await;
        deleted.map_err(in_words)?;
    }
    for (name, uid) in &old {
        test.wait(async || {
            let new = test.session.get::<Pod>(name).await?.filter(|pod| pod.uid() != *uid);
            let conditions = new.and_then(|pod| pod.status?.conditions).unwrap_or_default();
            let is_ready = conditions.iter().any(|it| it.type_ == "Ready" && it.status == "True");
            Ok(done_if(is_ready, format!("pod {name} is not back yet")))
        })
        .await?;
    }
    test.healthy().await?;
    test.check_ledger().await
}

pub async fn stopped_node(test: &mut RunningTest<'_>) -> Stepped {
    let node_of = async |pod: &str| {
        let pod = test.session.find::<Pod>(pod).await?;
        Ok::<_, String>(pod.spec.and_then(|spec| spec.node_name).unwrap_or_default())
    };
    let of_writer = node_of(&test.scratch.named(WRITER)).await?;
    let mut before = test.healthy().await?;
    let mut places = Vec::new();
    for replica in before.replicas.iter().filter(|it| it.mode.as_deref() == Some("Synchronous")) {
        places.push((replica.name.clone(), node_of(&replica.name).await?));
    }
    places.retain(|(_, node)| *node != of_writer);
    places.sort_by_key(|(replica, _)| before.primary.as_ref() != Some(replica));
    let Some((replica, node)) = places.into_iter().next() else {
        return Err(StepEnd::Skipped("all replicas share the writer's node".into()));
    };
    if before.primary.as_ref() != Some(&replica) {
        before = test.switch_over(Some(&replica)).await?;
        test.check_ledger().await?;
        test.record.writes_stopped_seconds = None;
    }
    say(&format!("Stop node {node} now, without a drain. Whatever else runs there stops, too."));
    test.deadline = Instant::now() + MANUAL_NODE_STOP_TIMEOUT;
    match failed_over(test, &before).await {
        Err(StepEnd::Failed(_, why)) if test.healthy().await.is_err() => return Err(refused(why)),
        Err(StepEnd::Failed(..)) => return Err(StepEnd::Skipped("no node was stopped".into())),
        other => drop(other?),
    }
    test.check_ledger().await?;
    say(&format!("Writes go on. Start node {node} again."));
    test.deadline = Instant::now() + MANUAL_NODE_STOP_TIMEOUT;
    test.healthy().await?;
    test.check_ledger().await
}
