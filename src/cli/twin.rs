//! `kubectl quorate card`, and the commands that change which twin leads.

use super::{
    KubeSession,
    failover::{ask, planned},
    force::{Accept, forced},
    screen::{as_paragraph, wrapped},
};
use crate::{
    api::{self, AvailabilityGroup, v1alpha1::FailoverSpec},
    model::twin::CARD,
    resources::card_name,
};
use k8s_openapi::api::core::v1::Secret;
use serde_json::json;

/// The manifest of a Secret with the card of a group, for the cluster of its twin.
pub async fn card(session: KubeSession, group: &str) -> Result<String, String> {
    let name = card_name(group);
    let found = session.get::<Secret>(&name).await?;
    let text = found
        .and_then(|secret| String::from_utf8(secret.data?.remove(CARD)?.0).ok())
        .ok_or_else(|| {
            format!(
                "{group} has no card yet. It needs spec.twin and an address; see its condition \
                 TwinFollows"
            )
        })?;
    let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": name }, "stringData": { CARD: text } });
    let manifest = api::to_yaml(&secret).map_err(|error| error.to_string())?;
    Ok(format!(
        "# The card of {group}. It holds no secrets, but protect it from tampering: it determines \
         whom the twin trusts.\n{manifest}"
    ))
}

/// Gives the lead to the twin, without loss.
pub async fn hand_over(
    session: KubeSession,
    name: &str,
    immediate: bool,
) -> Result<String, String> {
    let group: AvailabilityGroup = session.find(name).await?;
    let record =
        group.status.and_then(|status| status.election?.twin).ok_or_else(|| no_twin(name))?;
    let leader = Some(record.twin.to_string());
    ask(&session, FailoverSpec { leader, ..planned(name, immediate) }).await
}

/// Makes a group the leader although commits may be lost.
pub async fn lead(session: KubeSession, name: &str, accept: impl Accept) -> Result<String, String> {
    let group: AvailabilityGroup = session.find(name).await?;
    let twin = group
        .status
        .and_then(|status| status.twin)
        .filter(|twin| twin.era.is_some())
        .ok_or_else(|| no_twin(name))?;
    let mut known =
        as_paragraph(&format!("{name} {} in era {}.", twin.role, twin.era.unwrap_or_default()));
    known.extend(twin.evidence.iter().map(|line| wrapped("  ", line)));
    known += &as_paragraph(&format!(
        "If {name} becomes the leader, all commits that only its twin has, or still accepts, \
         are lost."
    ));
    let spec = FailoverSpec {
        leader: Some(name.into()),
        expected_era: twin.era,
        ..forced(name, &known, accept)?
    };
    ask(&session, spec).await
}

fn no_twin(name: &str) -> String {
    format!("{name} has never reached a twin; see spec.twin and condition TwinFollows")
}
