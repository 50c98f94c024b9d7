//! What twins add to each step, in the cluster whose production leads (docs/design/upgrades.md,
//! "Two regions").

use super::{
    Action, Check, Cutover, LinkProbe, Mark, Plan, Reason, Record, UpgradeObservation, UpgradeStep,
    give_up::{failed, give_up},
    observation::{Participant, ScriptFacts},
    record::Barrier,
    sessions,
    view::{UpgradeView, write_mark},
};
use crate::{
    decide::{
        distributed::Writes,
        observation::upgrade::{Following, Progress},
    },
    model::{DatabaseName, FenceState, Slot, upgrade::Approval},
};

/// Characters of what the other object says that get into a message.
const MAX_QUOTE_LENGTH: usize = 1_000;

/// What the object in the other cluster reports, or why nothing is heard. `None`: no other region
/// is waited for.
fn heard(observation: &UpgradeObservation) -> Option<Result<&Following, String>> {
    let twin = observation.production.found.as_ref()?.twin.as_ref()?;
    Some(match (&observation.heard, &twin.problem) {
        (Some(Progress::Follows(following)), _) => Ok(following),
        (_, Some(why)) => Err(why.clone()),
        _ => Err(format!(
            "no status from RollingUpgrade {} in the cluster of {}; apply it there",
            observation.desired.name, twin.name
        )),
    })
}

/// The same, if it is about the present attempt.
fn heard_of<'a>(view: &UpgradeView<'a>) -> Option<Result<&'a Following, String>> {
    match heard(view.observation)? {
        Ok(there) if there.token != view.token() => {
            Some(Err("the other region has not seen this attempt yet".into()))
        }
        heard => Some(heard),
    }
}

/// Why the other region is not ready for this script.
fn unready(
    observation: &UpgradeObservation,
    heard: Result<&Following, String>,
    script: &str,
) -> Option<String> {
    if let Some(Participant { name, .. }) = observation.groups().find(|group| !group.leads()) {
        return Some(format!(
            "{name} does not lead its twin; production and stage must lead in the same cluster"
        ));
    }
    if let Some(why) = observation.groups().find_map(|group| group.twin.as_ref()?.problem.clone()) {
        return Some(why);
    }
    let there = match heard {
        Ok(there) => there,
        Err(why) => return Some(why),
    };
    let why = match (&there.problem, &observation.stage.found.as_ref()?.twin) {
        (Some(why), _) => why.chars().take(MAX_QUOTE_LENGTH).collect(),
        (None, Some(twin)) if there.stage.as_str() != twin.name => {
            format!("spec.stage names {}; set it to {}, this stage's twin", there.stage, twin.name)
        }
        (None, _) if there.script != script => {
            "the script differs; use the same in both clusters".into()
        }
        (None, _) => return None,
    };
    Some(format!("in the other region: {why}"))
}

/// The problem of the twins for Preflight, with its remedy.
pub fn problem(observation: &UpgradeObservation) -> Option<String> {
    let production = observation.production.found.as_ref()?;
    let stage = observation.stage.found.as_ref()?;
    if production.twin.is_some() != stage.twin.is_some() {
        let [with, without] =
            if stage.twin.is_some() { [stage, production] } else { [production, stage] };
        let why = format!("{} has a twin, and {} has none; give it one", with.name, without.name);
        return Some(Check::TwinMissing.says(why));
    }
    let ScriptFacts::Ready(script) = &observation.script else { return None };
    Some(Check::TwinNotReady.says(unready(observation, heard(observation)?, script)?))
}

/// Why production must not become read-only yet.
pub fn late(view: &UpgradeView<'_>) -> Option<String> {
    unready(view.observation, heard_of(view)?, &view.record.inputs.script)
}

/// Waits until the other region polls often. Otherwise its pauses would be read-only time.
pub fn start(view: &UpgradeView<'_>) -> Option<Plan> {
    let urgent = heard_of(view)?.is_ok_and(|there| there.urgent);
    (!urgent).then(|| view.wait(Reason::Starting, "notifying the other region of the start"))
}

/// The last ping that the other region has sent back.
pub fn echo(view: &UpgradeView<'_>) -> Option<i64> {
    heard_of(view)?.ok()?.ping
}

/// Says that a mark has not arrived in the other region yet.
pub fn lacks(view: &UpgradeView<'_>, mark: Mark) -> Option<String> {
    let what = match mark {
        Mark::Barrier | Mark::Stage => "the barrier",
        Mark::Completion => "the script's changes",
        Mark::Superseded => "the old version's superseded mark",
    };
    let waits = format!("waiting for {what} to reach the other region");
    match heard_of(view)? {
        Ok(there) => (!there.marks.contains(&mark)).then_some(waits),
        Err(why) => Some(format!("{waits}: {why}")),
    }
}

/// Says that the users of the other region are not known to be on the new version.
pub fn lacks_switch(view: &UpgradeView<'_>) -> Option<String> {
    match heard_of(view)? {
        Ok(there) => {
            (!there.switched).then(|| "the other region has not switched its users yet".into())
        }
        Err(why) => Some(why),
    }
}

/// Writes a mark into the databases of a group that lack it. Each database has a log of its own, so
/// the twin has everything before the mark only when all of them show it.
pub fn marks(view: &UpgradeView<'_>, group: &Participant, mark: Mark) -> Vec<Action> {
    // Only a twin refuses to lead when it is superseded.
    let is_read = mark != Mark::Superseded || group.twin.is_some();
    let Some((primary, facts)) = group.primary().filter(|_| is_read && group.leads()) else {
        return vec![];
    };
    let value = view.value(mark);
    let lacks = |name: &&DatabaseName| {
        facts.marks(name).is_some_and(|marks| marks.of(mark) != Some(&value))
    };
    let lacking = view.databases().iter().filter(lacks);
    lacking.map(|database| write_mark(group, primary, database, mark, &value)).collect()
}

/// The last commits of production, if it has just been marked as superseded. Each mark was one more
/// commit.
pub fn after_marks(
    view: &UpgradeView<'_>,
    on_production: &LinkProbe,
    barrier: &Barrier,
) -> Option<Barrier> {
    let value = view.value(Mark::Superseded);
    let mut barrier = Barrier { superseded: true, ..barrier.clone() };
    for (database, last) in &mut barrier.last_commits {
        on_production.marks(database).filter(|marks| marks.of(Mark::Superseded) == Some(&value))?;
        let Writes::Last { lsn, .. } = on_production.writes_since(database, *last) else {
            return None;
        };
        *last = lsn;
    }
    Some(barrier)
}

/// Follows a person who has gone on with the new version in the other region, while this one was
/// away. That counts even if the attempt was rolled back here meanwhile: two versions must not take
/// writes.
pub fn switched_by_twin(observation: &UpgradeObservation, record: &Record) -> Option<Plan> {
    let there =
        heard(observation)?.ok().filter(|there| there.switched && there.token == record.token())?;
    // After a way back, the other region may just not have heard of it yet.
    let is_new = !record.cutover.has_switched()
        || !record.is_switched()
            && observation.stage.found.as_ref().is_some_and(|stage| !stage.leads());
    let (window, barrier) = record.cutover.terminated().filter(|_| is_new)?;
    let cutover = Cutover::Switched(window, Barrier { superseded: false, ..barrier });
    let mut record = Record {
        cutover,
        aborted: false,
        failure: None,
        ..record.to(UpgradeStep::Switching, observation.at)
    };
    // Only a person can tell whether the old version has writes that are still needed.
    record.inputs.desired.manual.insert(Approval::Retire);
    record.approved.remove(&Approval::Retire);
    record.stale.extend(observation.desired.approved.get(&Approval::Retire));
    let message = format!(
        "{} was made the leader of the new version; the old one now rejects writes",
        there.stage
    );
    let announce = Action::EmitEvent(Reason::RegionLost, message.clone());
    Some(Plan::new(Reason::Switching, message).record(record).wave([announce]))
}

/// Whether users were switched by [`switched_by_twin`].
pub fn was_switched_by_twin(view: &UpgradeView<'_>) -> bool {
    view.production.twin.is_some()
        && matches!(view.record.cutover, Cutover::Switched(_, Barrier { superseded: false, .. }))
}

/// After [`switched_by_twin`], production may have been open. A trigger keeps only new sessions
/// out.
pub fn shuts_out(view: &UpgradeView<'_>) -> Option<Plan> {
    let (primary, _) = view.production.primary().filter(|_| was_switched_by_twin(view))?;
    if view.without_fence(FenceState::Kept).contains(&primary.as_str()) {
        let message = format!("waiting for the logon trigger on {primary}");
        return Some(view.wait(Reason::Switching, message));
    }
    let (message, kill) = sessions::kill_writers(view, view.production)?;
    Some(view.wait(Reason::Switching, message).wave([kill]))
}

/// Ends the attempt if a person has made a twin the leader.
pub fn lost(view: &UpgradeView<'_>) -> Option<Plan> {
    let lost = |group: &Participant| {
        Some(format!(
            "{} was made the leader",
            group.twin.as_ref().filter(|twin| !twin.leads)?.name
        ))
    };
    if view.record.is_switched() {
        return None;
    }
    if let Some(message) = lost(view.production) {
        // The group keeps its writers out by itself now.
        let record = failed(view, UpgradeStep::RolledBack, Reason::RegionLost, &message);
        let until = record.cutover.window().and_then(|window| window.until);
        let record = record.writable(until.unwrap_or(view.observation.at));
        let plan = Plan::new(Reason::RegionLost, message).wave(view.release(Slot::Production));
        return Some(plan.record(record).announce());
    }
    // Production stays closed until it is known whether the other region has switched its users.
    let waits = view.record.has_barrier() && heard_of(view).is_some_and(|heard| heard.is_err());
    let message =
        lost(view.stage).filter(|_| !waits && view.record.step != UpgradeStep::RollingBack)?;
    Some(give_up(view, Reason::StageLost, message))
}
