//! `kubectl quorate failover`: asks for a planned switchover and waits for its end.

use super::{cluster::in_words, status::silence};
use crate::api::condition::{find, holds};
use crate::api::{
    AvailabilityGroup, Failover,
    v1alpha1::failover::{EXPIRES_AFTER_SECONDS, FailoverRequestMode, FailoverSpec},
};
use crate::model::condition::ConditionType;
use k8s_openapi::jiff::Timestamp;
use kube::{
    Api, Client, ResourceExt as _,
    api::{DeleteParams, PostParams},
};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How often the command asks what has become of its request.
const ASKS: Duration = Duration::from_millis(500);
/// The command gives up after this time. Quorate gives up a request that could not begin a minute earlier.
const LONGEST: Duration = Duration::from_secs(EXPIRES_AFTER_SECONDS as u64 + 60);

/// Moves the primary role to `target`, or to any synchronized secondary. Returns what has happened. `notify` gets what the
/// request waits for.
pub async fn failover(
    client: Client,
    namespace: String,
    group: String,
    target: Option<String>,
    notify: impl FnMut(&str),
) -> Result<String, String> {
    ask(client, namespace, FailoverSpec { target, ..planned(group) }, notify).await
}

/// A planned request without further fields.
pub fn planned(group: String) -> FailoverSpec {
    FailoverSpec {
        availability_group: group,
        mode: FailoverRequestMode::Planned,
        target: None,
        expected_epoch: None,
        leader: None,
        expected_era: None,
        accept_data_loss: None,
        resume_databases: None,
        expires_after_seconds: None,
    }
}

/// Has Quorate carry out a request, and waits for its end.
pub async fn ask(
    client: Client,
    namespace: String,
    spec: FailoverSpec,
    mut notify: impl FnMut(&str),
) -> Result<String, String> {
    let silence = silence(client.clone(), &namespace, Timestamp::now()).await;
    if !silence.is_empty() {
        notify(&silence);
    }
    let requests: Api<Failover> = Api::namespaced(client.clone(), &namespace);
    let group = spec.availability_group.clone();
    let mut request = Failover::new("", spec);
    (request.metadata.name, request.metadata.generate_name) = (None, Some(format!("{group}-")));
    let request = requests.create(&PostParams::default(), &request).await.map_err(|error| in_words(&error))?;
    let (name, began) = (request.name_any(), Instant::now());
    notify(&format!("Failover {name} asks for it; to take it back: kubectl delete failover {name} -n {namespace}"));
    let mut last = String::new();
    let ended = loop {
        sleep(ASKS).await;
        let message = match requests.get_opt(&name).await {
            Ok(Some(found)) if found.finished() => break found,
            Ok(Some(found)) => {
                let conditions = found.status.map(|status| status.conditions).unwrap_or_default();
                conditions.first().map(|first| first.message.clone()).unwrap_or_default()
            }
            Ok(None) => return Err(format!("Failover {name} was deleted before its end")),
            Err(error) => in_words(&error),
        };
        if message != last {
            notify(&message);
            last = message;
        }
        if began.elapsed() > LONGEST {
            let _ = requests.delete(&name, &DeleteParams::default()).await;
            return Err(format!(
                "nothing has happened; see whether Quorate runs and whether the group is paused; {last}"
            ));
        }
    };
    let status = ended.status.unwrap_or_default();
    let succeeded = find(&status.conditions, ConditionType::Succeeded);
    let message = succeeded.map(|succeeded| succeeded.message.clone()).unwrap_or_default();
    if succeeded.and_then(holds) != Some(true) {
        return Err(message);
    }
    let groups: Api<AvailabilityGroup> = Api::namespaced(client, &namespace);
    let group = groups.get(&group).await.ok().and_then(|group| group.status?.last_failover);
    let last = group.filter(|last| status.epoch.is_some() && last.epoch == status.epoch && !last.steps.is_empty());
    Ok(last.map(|last| format!("{message}; it took {:.1} s", last.seconds())).unwrap_or(message))
}
