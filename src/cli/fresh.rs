//! Has the operator look at a group now. The status of an idle group may be half a minute old, which
//! is too old for a command that deletes.

use super::KubeSession;
use crate::{api::AvailabilityGroup, resources::REFRESH};
use kube::ResourceExt as _;
use serde_json::json;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The group with a status from after this call, or why there is none.
pub(super) async fn fresh(
    session: &KubeSession,
    group: &AvailabilityGroup,
) -> Result<AvailabilityGroup, String> {
    let name = group.name_any();
    // No earlier request has had this value, because each has changed the object.
    let request = session.find::<AvailabilityGroup>(&name).await?.resource_version();
    let patch = json!({ "metadata": { "annotations": { REFRESH: request } } });
    session.merge::<AvailabilityGroup>(&name, patch).await?;
    let answered = async {
        loop {
            let group: AvailabilityGroup = session.find(&name).await?;
            if group.status.as_ref().is_some_and(|status| status.refreshed == request) {
                return Ok(group);
            }
            sleep(POLL_INTERVAL).await;
        }
    };
    let late =
        |_| format!("the operator has not looked at {name} in {} s", ANSWER_TIMEOUT.as_secs());
    timeout(ANSWER_TIMEOUT, answered).await.map_err(late)?
}
