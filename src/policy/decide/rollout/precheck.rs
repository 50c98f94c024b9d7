//! What is checked before the first pod restarts with new settings (docs/design/updates.md).

use super::{configuration, image, outdated::has_begun};
use crate::{
    decide::{Reason, Step, diagnose::View, observation::ImageCheck},
    model::{
        Message, Mode, ReplicaName,
        group::{PodSettings, Pods},
    },
};

/// Why the `old` pods cannot get the settings of the spec yet: the reason, a sentence, and the next
/// steps.
pub fn unproven(view: &View<'_>, old: &[ReplicaName]) -> Option<(Reason, Message, Vec<Step>)> {
    let observation = view.observation;
    if old.is_empty() {
        return None;
    }
    let former = observation.update.former.as_deref().filter(|_| !has_begun(observation));
    let wrong_values = || {
        configuration::wrong_values(&observation.group.pods.configuration, &former?.configuration)
    };
    let refused = || {
        Some(Message::with_remedy(
            format!("a new pod would be refused: {:.600}", observation.update.refusal.as_ref()?),
            "correct the spec, or the quota or policy that refuses it",
        ))
    };
    let unusable = observation.update.unusable_secrets.clone();
    if let Some(why) = unusable.or_else(wrong_values).or_else(refused) {
        return Some((Reason::UpdateBlocked, why, Vec::new()));
    }
    image::unproven(view, old).or_else(|| placement(view, former?))
}

/// The same for settings that decide whether a pod is admitted and gets a node.
fn placement(view: &View<'_>, former: &Pods) -> Option<(Reason, Message, Vec<Step>)> {
    let group = &view.observation.group;
    if group.update.is_manual() {
        return None;
    }
    let changed = group.pods.by_mode.iter();
    let changed = changed
        .filter(|(mode, now)| former.by_mode.get(mode).is_some_and(|before| may_move(before, now)));
    let modes: Vec<_> = changed.map(|(mode, _)| *mode).collect();
    let answer = |mode: &Mode| view.observation.update.placement.get(mode);
    let due = modes.iter().filter(|mode| image::is_due(answer(mode)));
    let steps = due.copied().map(Step::CheckPlacement).collect();
    let (reason, message) = modes.iter().find_map(|mode| {
        let what = format!(
            "the new placement and resources of StatefulSet {}",
            group.name.stateful_set(*mode)
        );
        match answer(mode) {
            Some(ImageCheck::Works(_) | ImageCheck::Untried(_)) => None,
            Some(ImageCheck::Fails { why, .. }) => {
                let remedy = "correct pod or resources in the spec, or add what is missing (an \
                              autoscaler may); to proceed anyway, set spec.update.mode to Manual";
                let cause = format!("no pod can start with {what}: {why}");
                Some((Reason::UpdateBlocked, Message::with_remedy(cause, remedy)))
            }
            Some(ImageCheck::Runs(why)) if !why.is_empty() => {
                Some((Reason::Updating, format!("testing {what} first ({why})").into()))
            }
            None | Some(ImageCheck::Runs(_)) => {
                Some((Reason::Updating, format!("testing {what} first").into()))
            }
        }
    })?;
    Some((reason, message, steps))
}

fn may_move(before: &PodSettings, now: &PodSettings) -> bool {
    let fields = ["nodeSelector", "affinity", "tolerations", "priorityClassName"];
    before.resources != now.resources
        || fields.iter().any(|field| before.pod.get(*field) != now.pod.get(*field))
}

/// A check that could not be made, in words for the end of a message. Empty: there is none.
pub fn untried(view: &View<'_>) -> String {
    let placement = view.observation.update.placement.values().find_map(|answer| match answer {
        ImageCheck::Untried(why) => Some(format!("; the placement could not be tested: {why}")),
        _ => None,
    });
    image::untried(view) + &placement.unwrap_or_default()
}
