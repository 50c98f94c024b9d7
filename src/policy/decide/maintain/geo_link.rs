//! A distributed AG that the removed `spec.geo` has left. It may still feed a copy for disasters,
//! so it stays for as long as it does no harm (docs/design/formats.md).

use super::held_log;
use crate::{
    decide::{Reason, Step, diagnose::View},
    model::{
        DatabaseName, GroupName, Message, Mode,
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
            "once you have a twin or need no copy, run DROP AVAILABILITY GROUP {} on the primaries \
             of both groups, and only then remove spec.upgradesFrom",
            link.quoted()
        ),
    ))
}

/// Drops the link before the log that is kept for it stops all writes.
pub fn give_up(view: &View<'_>) -> Option<Vec<Step>> {
    let load = view.observation.progress.primary.as_ref()?;
    let link = view.serving()?.geo_link.as_ref()?;
    let lags = |link: &GroupName, database: &DatabaseName| {
        let queued = load.queues.get(link).and_then(|queues| queues.get(database));
        queued.is_none_or(|queued| load.logs.is_held_by(database, *queued))
    };
    let other_links: Vec<_> = view.serving()?.links.keys().filter(|other| *other != link).collect();
    let database = load.logs.filled_by(|database| {
        let member_lags = |mode| held_log::any_lags(view, mode, database);
        let other_copy_lags = member_lags(Mode::Asynchronous)
            || other_links.iter().any(|other| lags(other, database));
        Blame::of_link(lags(link, database), member_lags(Mode::Synchronous), other_copy_lags)
    })?;
    let message = format!(
        "distributed AG {link} was dropped, because the log of {database} waited for a copy and \
         had used over {MAX_LOG_SPACE_PERCENT} % of its room; its copy gets no more commits"
    );
    // The event follows only if the drop succeeds. The copy's side of the link refuses it.
    let drop = Step::drop_link(view.record.primary(), link);
    Some(vec![drop, Step::EmitEvent { reason: Reason::LogHeldBack, message }])
}
