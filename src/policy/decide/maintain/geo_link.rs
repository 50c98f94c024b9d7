//! A distributed AG that the removed `spec.geo` has left. It may still feed a copy for disasters,
//! so it stays for as long as it does no harm (docs/design/formats.md).

use super::fence;
use crate::{
    decide::{Reason, Step, diagnose::View},
    model::{
        Message,
        log_space::{Blame, MAX_LOG_SPACE_PERCENT},
    },
};

pub fn warning(view: &View<'_>) -> Option<Message> {
    let Some(link) = view.serving()?.geo_link.as_ref() else {
        let has_field = !view.observation.group.pods.upgrades_from.is_empty();
        return has_field
            .then(|| Message::with_remedy("spec.upgradesFrom is no longer needed", "remove it"));
    };
    Some(Message::with_remedy(
        format!("distributed AG {link} of spec.geo remains, and Quorate no longer maintains it"),
        format!(
            "once you have a twin or need no copy, run DROP AVAILABILITY GROUP {} on every replica \
             of both groups, and only then remove spec.upgradesFrom",
            link.quoted()
        ),
    ))
}

/// Drops the link before the log that is kept for it stops all writes.
pub fn give_up(view: &View<'_>) -> Option<Vec<Step>> {
    let load = view.observation.progress.primary.as_ref()?;
    let own = view.serving()?;
    let link = own.geo_link.as_ref()?;
    let has_synchronized_replicas =
        view.synchronized_secondaries().count() as u32 + 1 >= view.observation.group.synchronous();
    let blame = match load.seeded_links.contains(link) {
        true if !has_synchronized_replicas => Blame::Unfounded,
        true => Blame::Doubtful,
        false => Blame::of_lagging(!has_synchronized_replicas),
    };
    let database = load.logs.filled_by(|_| blame)?;
    let message = format!(
        "distributed AG {link} was dropped, because the log of {database} that was kept for it had \
         used {MAX_LOG_SPACE_PERCENT} % of its room; its copy gets no more commits"
    );
    let mut steps = fence::drop_link(view, link);
    steps.push(Step::EmitEvent { reason: Reason::LogHeldBack, message });
    Some(steps)
}
