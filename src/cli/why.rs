//! `kubectl quorate why`: one paragraph about what keeps a group from being ready and safe.

use super::{
    KubeSession,
    screen::{ago, wrapped},
    status::{OBJECTS, condition, find_noted, is_current, silence, summary, trouble},
    upgrade_screen,
};
use crate::{
    api::{AvailabilityGroup, condition::is_true, v1alpha1::AvailabilityGroupStatus},
    decide::Reason,
    model::condition::ConditionType,
};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;

/// The paragraph, and whether all is well.
pub async fn why(session: KubeSession, name: &str) -> Result<(String, bool), String> {
    let now = Timestamp::now();
    let head = silence(&session, now).await;
    let (note, group) = find_noted(&session, name).await?;
    let (text, is_well) = paragraph(&group, now);
    let upgrades = upgrade_screen::of_group(&session, &group, upgrade_screen::paragraph).await;
    let runs = head.is_empty();
    Ok((format!("{head}{note}{text}{upgrades}"), is_well && runs))
}

/// What the status says. All is well if the group is ready and another replica would take over from
/// the primary.
pub fn paragraph(group: &AvailabilityGroup, now: Timestamp) -> (String, bool) {
    let name = group.name_any();
    let mut text = format!("{name}: {}", summary(group));
    let found = group
        .status
        .as_ref()
        .and_then(|status| Some((status, condition(status, ConditionType::Ready)?)));
    let Some((status, ready)) = found else { return (wrapped("", &text), false) };
    let trouble = trouble(status);
    if let Some(shown) = trouble {
        let what = if shown.type_ == ready.type_ { "Not ready" } else { "No primary" };
        text += &format!(". {what} since {}", ago(shown.last_transition_time.0, now));
    }
    // A group that is ready may wait for a person, too.
    let shown = trouble.unwrap_or(ready);
    let others = other_problems(status);
    if let Some(remedy) = shown.reason.parse().ok().and_then(Reason::remedy) {
        text += &format!(". What to do: {remedy}");
    }
    let failover = condition(status, ConditionType::FailoverReady);
    let can_fail_over = failover.is_some_and(is_true);
    if trouble.is_none() && !can_fail_over {
        let why = failover.map_or("", |failover| &failover.message);
        let end = if text.ends_with('.') { "" } else { "." };
        text += &format!("{end} If the primary failed now, no replica would take over: {why}");
    }
    (wrapped("", &text) + &others, trouble.is_none() && can_fail_over && is_current(group, ready))
}

/// What may be wrong while a group is ready, in a paragraph each.
fn other_problems(status: &AvailabilityGroupStatus) -> String {
    let parts = [
        (ConditionType::Recoverable, "Backups"),
        (ConditionType::Proven, "Drill"),
        (ConditionType::TwinFollows, "Twin"),
    ];
    let unmet = parts.into_iter().chain(OBJECTS).filter_map(|(kind, name)| {
        let unmet = condition(status, kind).filter(|it| !is_true(it))?;
        Some(format!("{name}, {}: {}", unmet.reason, unmet.message))
    });
    let warnings = status
        .warnings
        .iter()
        .map(|warning| format!("Warning {}: {}", warning.reason, warning.message));
    unmet.chain(warnings).map(|text| wrapped("", &text)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::condition::condition;
    use serde_json::json;

    #[test]
    fn no_reason_says_that_nothing_is_to_do_beside_a_problem() {
        let spec = json!({
            "acceptEula": true, "image": "sql", "synchronous": { "replicas": 3 }, "storage": { "size": "1Gi" }, "resources": {},
        });
        let mut group = AvailabilityGroup::new("orders", serde_json::from_value(spec).unwrap());
        for reason in Reason::ALL {
            let ready = |message| condition(ConditionType::Ready, false, *reason, message);
            let unmet = |kind| json!({ "conditions": [ready(""), condition(kind, false, "Other", "broken")] });
            for status in [
                unmet(ConditionType::Recoverable),
                unmet(ConditionType::Proven),
                unmet(ConditionType::TwinFollows),
                json!({ "conditions": [ready("")], "warnings": [{ "reason": "StepFails", "message": "broken" }] }),
                json!({ "conditions": [ready("broken. To fix: mend it")] }),
            ] {
                group.status = serde_json::from_value(status).unwrap();
                let (text, _) = paragraph(&group, Timestamp::UNIX_EPOCH);
                assert!(
                    text.contains("broken") && !text.replace("\n ", "").contains("do: Nothing"),
                    "{text}"
                );
            }
        }
    }
}
