//! `kubectl quorate why`: one paragraph about what keeps a group from being ready and safe.

use super::{
    cluster::Session,
    screen::{ago, wrapped},
    status::{condition, explained, is_current, silence, summary, trouble},
};
use crate::api::AvailabilityGroup;
use crate::api::condition::is_true;
use crate::model::condition::ConditionType;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;

/// The paragraph, and whether all is well.
pub async fn why(session: Session, name: &str) -> Result<(String, bool), String> {
    let now = Timestamp::now();
    let head = silence(&session, now).await;
    let (text, is_well) = paragraph(&session.find(name).await?, now);
    let runs = head.is_empty();
    Ok((head + &text, is_well && runs))
}

/// What the status says. All is well if the group is ready and another replica would take over from the primary.
pub fn paragraph(group: &AvailabilityGroup, now: Timestamp) -> (String, bool) {
    let name = group.name_any();
    let mut text = format!("{name}: {}", summary(group));
    let found = group.status.as_ref().and_then(|status| Some((status, condition(status, ConditionType::Ready)?)));
    let Some((status, ready)) = found else { return (wrapped("", &text), false) };
    let trouble = trouble(status);
    if let Some(shown) = trouble {
        let what = if shown.type_ == ready.type_ { "Not ready" } else { "No primary" };
        text += &format!(". {what} since {}", ago(shown.last_transition_time.0, now));
    }
    // A group that is ready may wait for a person, too.
    let shown = trouble.unwrap_or(ready);
    if let Some([.., person]) = explained(shown).filter(|_| shown.reason != "Healthy") {
        text += &format!(". What to do: {person}");
    }
    let failover = condition(status, ConditionType::FailoverReady);
    let can_fail_over = failover.is_some_and(is_true);
    if trouble.is_none() && !can_fail_over {
        let why = failover.map_or("", |failover| &failover.message);
        let end = if text.ends_with('.') { "" } else { "." };
        text += &format!("{end} If the primary failed now, no replica would take over: {why}");
    }
    let warnings =
        status.warnings.iter().map(|warning| wrapped("", &format!("Warning {}: {}", warning.reason, warning.message)));
    (wrapped("", &text) + &warnings.collect::<String>(), trouble.is_none() && can_fail_over && is_current(group, ready))
}
