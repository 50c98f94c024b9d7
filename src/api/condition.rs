//! Conditions of a status, in the form that users and kstatus expect.

use crate::model::condition::ConditionType;
use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::{Condition, Time},
    jiff::Timestamp,
};
use std::fmt::Display;

/// Sets the times of the conditions in `wanted`. A condition keeps the transition time that it has
/// in `before`, unless its status has changed.
///
/// All get the same `observedGeneration`. Conditions that are not in `wanted` disappear.
pub fn renew(
    before: &[Condition],
    mut wanted: Vec<Condition>,
    generation: i64,
    now: Timestamp,
) -> Vec<Condition> {
    for condition in &mut wanted {
        let previous = before
            .iter()
            .find(|old| old.type_ == condition.type_ && old.status == condition.status);
        condition.last_transition_time =
            previous.map_or(Time(now), |old| old.last_transition_time.clone());
        condition.observed_generation = Some(generation);
    }
    wanted
}

/// A condition without its times. If `holds` is `None`, its status is `Unknown`.
pub fn condition(
    kind: ConditionType,
    holds: impl Into<Option<bool>>,
    reason: impl Display,
    message: impl Display,
) -> Condition {
    // The API server refuses messages of more than 32768 characters.
    Condition {
        type_: <&str>::from(kind).into(),
        status: holds.into().map_or("Unknown", |holds| if holds { "True" } else { "False" }).into(),
        reason: reason.to_string(),
        message: format!("{:.32000}", message.to_string()),
        last_transition_time: Time(Timestamp::UNIX_EPOCH),
        observed_generation: None,
    }
}

/// The conditions of an object for which nothing is done until a user acts.
pub fn stalled(reason: impl Display, message: &str) -> Vec<Condition> {
    vec![
        condition(ConditionType::Ready, false, &reason, message),
        condition(ConditionType::Stalled, true, &reason, message),
    ]
}

/// The condition of a type.
pub fn find(conditions: &[Condition], kind: ConditionType) -> Option<&Condition> {
    conditions.iter().find(|condition| condition.type_ == <&str>::from(kind))
}

/// The status of a condition. `None`: it is `Unknown`.
pub fn holds(condition: &Condition) -> Option<bool> {
    match condition.status.as_str() {
        "True" => Some(true),
        "False" => Some(false),
        _ => None,
    }
}

/// Whether its status is `True`.
pub fn is_true(condition: &Condition) -> bool {
    holds(condition) == Some(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_transition_time_moves_only_when_the_status_flips() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let first =
            renew(&[], vec![condition(ConditionType::Ready, false, "Seeding", "a")], 1, at(10));
        let same = renew(
            &first,
            vec![condition(ConditionType::Ready, false, "ReplicaDown", "b")],
            2,
            at(20),
        );
        assert_eq!(same[0].last_transition_time, Time(at(10)));
        assert_eq!(
            (same[0].reason.as_str(), same[0].observed_generation),
            ("ReplicaDown", Some(2))
        );
        let flipped =
            renew(&same, vec![condition(ConditionType::Ready, true, "Healthy", "")], 2, at(30));
        assert_eq!(flipped[0].last_transition_time, Time(at(30)));
    }

    #[test]
    fn a_condition_that_is_not_wanted_any_more_is_gone() {
        let first = renew(
            &[],
            vec![condition(ConditionType::Stalled, true, "InvalidSpec", "a")],
            1,
            Timestamp::UNIX_EPOCH,
        );
        assert!(renew(&first, vec![], 1, Timestamp::UNIX_EPOCH).is_empty());
    }
}
