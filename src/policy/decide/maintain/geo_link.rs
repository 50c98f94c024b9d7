//! A distributed AG that the removed `spec.geo` has left. It may still feed a copy for disasters,
//! so it stays for as long as it does no harm (docs/design/formats.md).

use crate::{
    decide::{Reason, Step, diagnose::View, twin},
    model::{
        Message, Mode,
        log_space::{Blame, MAX_LOG_SPACE_PERCENT},
    },
};

pub fn warning(view: &View<'_>) -> Option<Message> {
    let Some(link) = view.serving()?.geo_link.as_ref() else {
        let has_field = !view.observation.group.pods.upgrades_from.is_empty();
        let cause = "spec.upgradesFrom only keeps port 5022 open for a distributed AG of spec.geo";
        let remedy = "remove it once sys.availability_groups lists no such distributed AG";
        return has_field.then(|| Message::with_remedy(cause, remedy));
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
    let observation = view.observation;
    // Whatever else may hold the log is given up first, by its own rule.
    let has_other_copies = twin::is_involved(observation)
        || observation.upgrade.is_some()
        || own.members.values().any(|member| member.mode == Mode::Asynchronous);
    let blame = match load.seeded_links.contains(link) {
        true if !has_synchronized_replicas => Blame::Unfounded,
        true => Blame::Doubtful,
        false => Blame::of_lagging(!has_synchronized_replicas || has_other_copies),
    };
    let database = load.logs.filled_by(|_| blame)?;
    let message = format!(
        "distributed AG {link} was dropped, because the log of {database} waited for a copy and \
         had used over {MAX_LOG_SPACE_PERCENT} % of its room; its copy gets no more commits"
    );
    // The event follows only if the drop succeeds. The copy's side of the link refuses it.
    let drop = Step::drop_link(view.record.primary(), link, true);
    Some(vec![drop, Step::EmitEvent { reason: Reason::LogHeldBack, message }])
}
