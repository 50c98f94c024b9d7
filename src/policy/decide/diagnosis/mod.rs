//! The one place that says what clients get, why, and what to do (docs/design/product.md, "The
//! diagnosis").
//!
//! Rules name causes. The remedies for faults of replicas are chosen here, because which one helps
//! depends on all faults together. Other rules give their own remedy with the cause.

mod commands;
mod group;
mod replica;

use super::{
    Reason, condition::Condition, diagnose::View, maintain::databases, pages, reason::Severity,
    role,
};
use crate::model::{
    GroupRole, Message, Role,
    diagnosis::{Diagnosis, Remedy},
    stage_fence::StageState,
};

/// `reason` and `message` say why the group is not ready, as the rules have found it.
pub fn of(view: &View<'_>, reason: Reason, message: &Message, available: &Condition) -> Diagnosis {
    // The primary takes writes, but a client may not get in yet.
    let is_in_doubt = [Reason::NotRead, Reason::LoginMissing].contains(&reason);
    let can_write = can_write(view, available).filter(|can| !(*can && is_in_doubt));
    let outage = is_outage(view, available);
    let mut diagnosis = Diagnosis {
        can_write,
        can_read: can_read(view, available, can_write).filter(|can| !(*can && is_in_doubt)),
        outage,
        ..Diagnosis::new(message)
    };
    let mut has_advice = message.remedy().is_some();
    if outage {
        // What stops the clients comes before what else keeps the group from being ready.
        diagnosis.add_causes(&available.message);
        if available.reason != Reason::NoPrimary && available.reason != reason {
            let of_clients = available.message.remedies().next().map(Remedy::by_hand);
            has_advice = of_clients.is_some();
            diagnosis.remedy = of_clients.or(diagnosis.remedy);
        }
        for (names, trouble) in view.silent_by_cause() {
            if !names.iter().all(|name| diagnosis.subjects.contains(name.as_str())) {
                diagnosis.add_causes(&view.silence_in_words(&names, trouble.as_deref()));
            }
        }
    }
    let stops_everything = reason == Reason::Paused;
    if (!has_advice || stops_everything)
        && let Some(remedies) = group::remedies(view, reason, available.reason)
    {
        prescribe(&mut diagnosis, remedies);
    }
    if reason.severity() == Severity::Blocked && diagnosis.remedy.is_none() {
        diagnosis.remedy = reason.remedy().map(general);
    }
    diagnosis
}

/// Adds spec errors and damaged pages, which conditions `Ready` and `Available` do not report.
pub fn complete(view: &View<'_>, mut diagnosis: Diagnosis, reason: Reason) -> Diagnosis {
    let observation = view.observation;
    if let Some(error) = &observation.spec_error {
        diagnosis.add_causes(&error.as_str().into());
        if !diagnosis.outage && diagnosis.remedy.is_none() {
            diagnosis.remedy = Some(Remedy::by_hand("correct that field of the spec"));
        }
    }
    let is_well = matches!(reason, Reason::Healthy | Reason::Following);
    let is_primary_damaged = pages::is_damaged(observation, view.record.primary());
    if let Some((_, cause)) = pages::problem(observation).filter(|_| is_well || is_primary_damaged)
    {
        diagnosis.add_causes(&cause);
        if is_well && diagnosis.remedy.is_none() {
            prescribe(&mut diagnosis, group::for_pages(view));
        }
    }
    if diagnosis.remedy.is_none() && !group::is_about_replicas(reason) {
        diagnosis.remedy = reason.remedy().map(general);
    }
    diagnosis
}

fn general(advice: &str) -> Remedy {
    let mut action = advice.trim_end_matches('.').replace('`', "");
    action.get_mut(..1).into_iter().for_each(str::make_ascii_lowercase);
    Remedy::by_hand(action)
}

/// Sets the first unconditional remedy. Remedies with a condition become the alternatives.
fn prescribe(diagnosis: &mut Diagnosis, remedies: Vec<Remedy>) {
    let (alternatives, others): (Vec<_>, Vec<_>) =
        remedies.into_iter().partition(|remedy| remedy.condition.is_some());
    diagnosis.remedy = others.into_iter().next().or(diagnosis.remedy.take());
    diagnosis.alternatives = alternatives;
}

fn can_write(view: &View<'_>, available: &Condition) -> Option<bool> {
    // A primary that reports an error of its own may go on taking commits.
    let is_open = view.primary_facts().is_some_and(|facts| {
        facts.databases.values().all(|database| !database.in_group || database.state == "ONLINE")
    });
    if available.reason == Reason::PrimaryUnhealthy && view.primary_serves() && is_open {
        return None;
    }
    available.status.map(|is| is && available.reason == Reason::Healthy && !is_closed_stage(view))
}

/// A stage has a primary, but admits clients only once its upgrade has opened it.
fn is_closed_stage(view: &View<'_>) -> bool {
    role::of(view.observation) == GroupRole::Stage
        && view.observation.stage_state() != Some(StageState::Open)
}

fn can_read(view: &View<'_>, available: &Condition, can_write: Option<bool>) -> Option<bool> {
    if databases::are_all_restoring(view) {
        return Some(false);
    }
    if is_closed_stage(view)
        && !matches!(
            view.observation.stage_state(),
            Some(StageState::ReadOnly | StageState::Readers)
        )
    {
        // Until its fence closes, clients can read the copies that it has got.
        let upgrade = view.observation.upgrade.as_ref();
        let is_unfenced = upgrade.is_some_and(|it| it.stage_fence.is_none() || it.lent.is_some());
        return (!is_unfenced).then_some(false);
    }
    let has_reader = view.observation.routed.readable.iter().any(|name| {
        view.member(name).is_some_and(|group| group.role == Role::Secondary && group.connected)
    });
    if has_reader || available.status == Some(true) {
        return Some(true);
    }
    // The primary answers, and may still serve some databases, or all of them to readers.
    let is_partial = [Reason::ConfigurationQuorumLost, Reason::PrimaryUnhealthy, Reason::LogFull];
    let has_open_database = available.reason == Reason::NotOnline
        && view.primary_facts().is_some_and(|facts| {
            facts.databases.values().any(|database| database.in_group && database.state == "ONLINE")
        });
    let is_partial = is_partial.contains(&available.reason) && view.primary_serves();
    can_write.filter(|_| !is_partial && !has_open_database)
}

fn is_outage(view: &View<'_>, available: &Condition) -> bool {
    let is_failure = [
        Reason::NoPrimary,
        Reason::NotRouted,
        Reason::NotOnline,
        Reason::LogFull,
        Reason::CannotConnect,
        Reason::CommitQuorumLost,
        Reason::ConfigurationQuorumLost,
        Reason::PrimaryUnhealthy,
        Reason::PrimaryUnreachable,
    ];
    available.status != Some(true)
        && is_failure.contains(&available.reason)
        && view.observation.has_served()
}
