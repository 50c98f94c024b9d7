//! `kubectl quorate failover`: asks for a planned switchover and waits for its end.

use super::{KubeSession, exit::print_progress, status::warn_of_silence};
use crate::{
    api::{
        AvailabilityGroup, Failover,
        condition::{find, holds},
        v1alpha1::{FailoverSpec, failover::DEFAULT_EXPIRY_SECONDS},
    },
    model::condition::ConditionType,
};
use kube::{
    Resource as _, ResourceExt as _,
    api::{DeleteParams, ListParams},
};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How often the command asks what has become of its request.
const REQUEST_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The command gives up after this time. Quorate gives up a request that could not begin a minute
/// earlier.
const FAILOVER_COMMAND_TIMEOUT: Duration = Duration::from_secs(DEFAULT_EXPIRY_SECONDS as u64 + 60);

/// Moves the primary role to `target`, or to any synchronized secondary. Returns what has happened.
pub async fn failover(
    session: KubeSession,
    group: &str,
    target: Option<String>,
    immediate: bool,
) -> Result<String, String> {
    ask(&session, FailoverSpec { target, ..planned(group, immediate) }).await
}

pub(super) fn planned(group: &str, immediate: bool) -> FailoverSpec {
    let immediate = immediate.then_some(true);
    FailoverSpec { availability_group: group.into(), immediate, ..FailoverSpec::default() }
}

/// Has Quorate carry out a request, and waits for its end. Meanwhile it prints what the request
/// waits for.
pub async fn ask(session: &KubeSession, spec: FailoverSpec) -> Result<String, String> {
    warn_of_silence(session).await;
    let group = spec.availability_group.clone();
    let namespace = &session.namespace;
    let mut request = Failover::new("", spec);
    // It is deleted with its group. Somebody who may not read the group can still ask.
    let owner =
        session.find::<AvailabilityGroup>(&group).await.ok().and_then(|group| group.owner_ref(&()));
    request.metadata.owner_references = owner.map(|owner| vec![owner]);
    let others = session.api::<Failover>().list(&ListParams::default()).await;
    let others = others.into_iter().flatten();
    for other in others.filter(|it| it.spec.availability_group == group && !it.finished()) {
        let other = other.name_any();
        print_progress(&format!(
            "Failover {other} is pending, and comes first; to cancel it: kubectl delete failover \
             {other} -n {namespace}"
        ));
    }
    let name = session.create(&group, request).await?;
    let began = Instant::now();
    print_progress(&format!(
        "created Failover {name}; to cancel it while pending: kubectl delete failover {name} -n \
         {namespace}"
    ));
    let mut last = String::new();
    let ended = loop {
        sleep(REQUEST_POLL_INTERVAL).await;
        let message = match session.get::<Failover>(&name).await {
            Ok(Some(found)) if found.finished() => break found,
            Ok(Some(found)) => {
                let conditions = found.status.map(|status| status.conditions).unwrap_or_default();
                conditions.first().map(|first| first.message.clone()).unwrap_or_default()
            }
            Ok(None) => return Err(format!("Failover {name} was deleted before it finished")),
            Err(error) => error,
        };
        if message != last {
            print_progress(&message);
            last = message;
        }
        if began.elapsed() > FAILOVER_COMMAND_TIMEOUT {
            let deleted = session.api::<Failover>().delete(&name, &DeleteParams::default()).await;
            deleted.map_err(|error| {
                format!(
                    "timed out, and Failover {name} may still run unless you delete it: {error}"
                )
            })?;
            return Err(format!(
                "timed out; check that the operator is running and the group is not paused; {last}"
            ));
        }
    };
    let status = ended.status.unwrap_or_default();
    let succeeded = find(&status.conditions, ConditionType::Succeeded);
    let message = succeeded.map(|succeeded| succeeded.message.clone()).unwrap_or_default();
    if succeeded.and_then(holds) != Some(true) {
        return Err(message);
    }
    let found = session.find::<AvailabilityGroup>(&group).await.ok();
    let last = found.and_then(|group| group.status?.last_failover).filter(|last| {
        status.epoch.is_some() && last.epoch == status.epoch && !last.steps.is_empty()
    });
    Ok(match last {
        Some(last) if last.writes_blocked => format!(
            "{message}; it took {:.1} s, but clients cannot write yet. To see why: kubectl quorate \
             why {group} -n {namespace}",
            last.seconds()
        ),
        Some(last) => format!("{message}; it took {:.1} s", last.seconds()),
        None => message,
    })
}
