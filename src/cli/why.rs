//! `kubectl quorate why`: what keeps a group from being ready and safe, and what to do.

use super::{
    KubeSession,
    conditions::{condition, is_current, trouble},
    diagnosis::{self, OperatorState, SCREEN_HEIGHT},
    screen::as_paragraph,
    status::{OBJECTS, find_noted, operator_state, other_warnings},
    upgrade_screen,
};
use crate::{
    api::{AvailabilityGroup, condition::is_true, v1alpha1::AvailabilityGroupStatus},
    model::{condition::ConditionType, diagnosis::Diagnosis},
};
use k8s_openapi::jiff::Timestamp;

/// The text, and whether all is well.
pub async fn why(session: KubeSession, name: &str) -> Result<(String, bool), String> {
    let now = Timestamp::now();
    let operator = operator_state(&session, now).await;
    let (note, group) = find_noted(&session, name).await?;
    let height = SCREEN_HEIGHT.saturating_sub(note.lines().count());
    let (text, is_well) = sized_paragraph(&group, &operator, now, height);
    let upgrades = upgrade_screen::of_group(&session, &group, upgrade_screen::paragraph).await;
    Ok((format!("{text}{note}{upgrades}"), is_well && operator == OperatorState::Runs))
}

/// What the status says. All is well if the group is ready and another replica would take over from
/// the primary.
pub fn paragraph(group: &AvailabilityGroup, now: Timestamp) -> (String, bool) {
    sized_paragraph(group, &OperatorState::Runs, now, SCREEN_HEIGHT)
}

fn sized_paragraph(
    group: &AvailabilityGroup,
    operator: &OperatorState,
    now: Timestamp,
    height: usize,
) -> (String, bool) {
    let mut text = diagnosis::screen(group, operator, now, height);
    let diagnosis = diagnosis::of(group);
    let status = group.status.as_ref();
    let found = status.and_then(|status| Some((status, condition(status, ConditionType::Ready)?)));
    let Some((status, ready)) = found.filter(|_| !diagnosis.outage) else { return (text, false) };
    let is_ready = trouble(status).is_none();
    let failover = condition(status, ConditionType::FailoverReady);
    let can_fail_over = failover.is_some_and(is_true);
    if is_ready && !can_fail_over {
        let why = failover.map_or("", |failover| &failover.message);
        text +=
            &as_paragraph(&format!("If the primary failed now, no replica would take over: {why}"));
    }
    text += &other_problems(status, &diagnosis);
    (text, is_ready && can_fail_over && is_current(group, ready))
}

/// What else is wrong, in a paragraph each. Their advice waits until the remedy above is done.
fn other_problems(status: &AvailabilityGroupStatus, diagnosis: &Diagnosis) -> String {
    let parts = [
        (ConditionType::Recoverable, "Backups"),
        (ConditionType::Proven, "Drill"),
        (ConditionType::TwinFollows, "Twin"),
    ];
    let unmet = parts.into_iter().chain(OBJECTS).filter_map(|(kind, name)| {
        let unmet = condition(status, kind).filter(|found| !is_true(found))?;
        let causes = diagnosis.other_causes.get(&unmet.type_).map(Vec::as_slice);
        Some((format!("{name}, {}", unmet.reason), &unmet.message, causes))
    });
    let warnings = other_warnings(status, diagnosis).map(|warning| {
        (format!("Warning {}", warning.reason), &warning.message, Some(warning.causes()))
    });
    let paragraph = |(head, message, causes): (String, &String, Option<&[String]>)| {
        let causes = causes.filter(|_| diagnosis.remedy.is_some());
        let text = causes.map_or_else(|| message.clone(), |causes| causes.join("; "));
        as_paragraph(&format!("{head}: {text}"))
    };
    unmet.chain(warnings).map(paragraph).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{api::condition::condition, decide::Reason};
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
