//! The fence: a logon trigger on every replica that holds data, and where Service `-rw` leads while
//! it is closed (docs/design/upgrades.md, step 6 and invariant 3). Upgrades, twins, hibernation and
//! cutovers all ask for it through [`wanted`].
//!
//! An upgrade writes into the status of the group which fence it needs. The group's own controller
//! creates and drops the triggers, also after a failover. If the upgrade does not exist any more,
//! the controller lifts the fence, unless users already write to another group.

use crate::{
    decide::{
        Observation, Reason, Step,
        backup::cutover,
        diagnose::{View, utc},
        distributed::is_link_of,
        observation::Facts,
        part::{Concern, PartPlan, Wave},
        role, twin, versions,
    },
    model::{
        ActiveUpgrade, DatabaseName, Fence, FenceState, GroupRole, ReplicaName, Slot, Writers,
        backup,
        format::Format,
        hibernation::HibernationPhase,
        name::bracket,
        stage_fence::{StageFence, StageState},
        upgrade::{FenceFacts, PERMANENT_FENCE_END, TRIGGER},
    },
};
use std::{collections::BTreeSet, time::Duration};

/// This long after a switch, no node routes new connections to the old version any more.
const ROUTE_PROPAGATION_DELAY: Duration = Duration::from_secs(10);

/// Where Service `-rw` has to lead.
pub fn writers(observation: &Observation) -> Writers {
    match twin::takes_writes(observation) {
        false => Writers::Nobody,
        // It has never had a client, and would give a new one old rows without a word.
        true if versions::is_replaced(observation) => Writers::Nobody,
        // The secondaries have nothing to read yet.
        true if observation.running_cutover().is_some() => Writers::Primary,
        // The secondaries have old rows, too.
        true if of_conflict(observation).is_some() => Writers::Primary,
        // The trigger refuses clients there, and lets them in again by itself when it expires.
        true if is_down_for_upgrade(observation) => Writers::Primary,
        true if is_closed(observation) => Writers::Readers,
        true => Writers::Primary,
    }
}

/// Whether an upgrade's fence leaves the clients of `-rw` no secondary to read from.
fn is_down_for_upgrade(observation: &Observation) -> bool {
    let group = &observation.group;
    observation.fence_state().is_some()
        && !group.secondary_connections.serve_any_client(group.data_replicas())
}

/// Whether a trigger keeps writers out at this moment.
pub fn is_closed(observation: &Observation) -> bool {
    wanted(observation).is_some_and(|fence| fence.is_closed(observation.at / 1_000))
        || outlived(observation)
}

/// Whether the primary has the trigger of an upgrade whose users write to another group now,
/// although the status records no decision about it: the object was applied again or restored, or
/// it was the stage of a deleted upgrade. Only a user may let writers back into its databases.
fn outlived(observation: &Observation) -> bool {
    let decides = |upgrade: &ActiveUpgrade| match &upgrade.fence {
        Some(fence) => fence.state == FenceState::Lifted || fence.opens() == PERMANENT_FENCE_END,
        None => upgrade.slot == Slot::Stage && !upgrade.switched,
    };
    observation.has_lasting_fence()
        && !observation.upgrade.as_ref().is_some_and(decides)
        && !role::is_reopening(observation)
}

/// What a group has to record of its upgrade when its instances turn out to have a newer record
/// with this role. The switch has then happened, and the status is from before it.
pub fn after_switch(observation: &Observation, role: GroupRole) -> Option<Step> {
    let upgrade = observation.upgrade.as_ref()?;
    let before = observation.recorded_role()?.name;
    let switched = match (upgrade.slot, before, role) {
        (Slot::Production, GroupRole::Production, GroupRole::Retired) => {
            ActiveUpgrade { fence: Some(permanent()), ..upgrade.clone() }
        }
        (Slot::Stage, GroupRole::Stage, GroupRole::Production) => ActiveUpgrade {
            switched: true,
            stage_fence: None,
            lent: None,
            emptying: false,
            ..upgrade.clone()
        },
        _ => return None,
    };
    let is_kept = observation.fence_state() == Some(FenceState::Kept);
    (!is_kept && switched != *upgrade).then(|| Step::SetUpgrade(Some(Box::new(switched))))
}

/// The fence of a group whose users write elsewhere. It lets in no client, because nobody would ever
/// read what one wrote here. The backup pod saves what was committed last.
pub fn permanent() -> Fence {
    let own = Fence::until_dropped(&[crate::model::twin::LOGIN, backup::LOGIN]);
    Fence { state: FenceState::Kept, until: 0, ..own }
}

/// Ends the client sessions on a replica that is promoted behind an upgrade's fence. The trigger let
/// them in while it had a primary. This comes before FAILOVER, because the operator may be gone
/// afterwards. It is repeated then, for a trigger that admits them for longer, as up to format 4.
pub fn end_former_readers(observation: &Observation, primary: &ReplicaName) -> Option<Step> {
    let is_of_upgrade = observation.upgrade.is_some() || outlived(observation);
    // The status may not know of the fence, and the last primary may not answer.
    let own = observation.facts(primary).and_then(|facts| facts.fence.as_ref());
    let is_fenced =
        own.is_some_and(FenceFacts::is_permanent) || is_of_upgrade && is_closed(observation);
    is_fenced.then(|| Step::EndWriters { replica: primary.clone() })
}

/// Ends the client sessions on a former primary, which would only get read-only errors. While the
/// fence is closed, clients are meant to read on secondaries, and their sessions end when it is
/// lifted.
pub fn end_sessions(observation: &Observation, former: &ReplicaName) -> Option<Step> {
    (!is_closed(observation)).then(|| Step::EndSessions { replica: former.clone() })
}

/// A message for users while the fence is closed.
pub fn in_words(observation: &Observation) -> Option<String> {
    let way_back = versions::way_back(observation).map(|way| format!("; {way}"));
    if of_replaced(observation).is_some() {
        return Some(format!(
            "the group stays closed, because its users were on another version when it was \
             created, restored or started{}",
            way_back.unwrap_or_default()
        ));
    }
    if let Some(later) = versions::later_with_data(observation) {
        return Some(format!("the group is closed, because {} is a later version", later.name));
    }
    if outlived(observation) || of_retired(observation).is_some() {
        let by_hand = format!(
            "; to allow writes again, run DROP TRIGGER {} ON ALL SERVER on the primary, over the \
             dedicated administrator connection",
            bracket(TRIGGER)
        );
        return Some(format!(
            "a staged upgrade's logon trigger keeps the group read-only permanently, as clients \
             now write elsewhere{}",
            way_back.unwrap_or(by_hand)
        ));
    }
    let upgrade = observation.upgrade.as_ref().filter(|_| is_closed(observation))?;
    if given_up(observation).is_some() {
        return Some(format!(
            "RollingUpgrade {} rolled back and keeps its stage read-only until the next attempt",
            upgrade.name
        ));
    }
    let until = match upgrade.fence.as_ref()? {
        Fence { state: FenceState::Kept, .. } => {
            let way_back = way_back.filter(|_| observation.upgrade_gone).unwrap_or_default();
            format!("permanently, as clients now write elsewhere{way_back}")
        }
        fence => format!("until {} at the latest", utc(fence.until)),
    };
    let state = if is_down_for_upgrade(observation) { "closed" } else { "read-only" };
    Some(format!("RollingUpgrade {} keeps the group {state} {until}", upgrade.name))
}

/// The fence that should exist now. `None`: there should be none.
fn wanted(observation: &Observation) -> Option<Fence> {
    twin::fence(observation)
        .or_else(|| given_up(observation))
        .or_else(|| for_readers(observation))
        .or_else(|| {
            let fence = observation.upgrade.as_ref()?.fence.as_ref()?;
            match fence.state {
                FenceState::Kept => Some(permanent()),
                FenceState::Lifted => None,
                FenceState::Prepared | FenceState::On => {
                    (!observation.upgrade_gone).then(|| fence.clone())
                }
            }
        })
        .or_else(|| of_replaced(observation))
        .or_else(|| of_retired(observation))
        .or_else(|| of_conflict(observation))
        .or_else(|| of_hibernation(observation))
        .or_else(|| of_cutover(observation))
}

/// The permanent fence of a group that came up after its users had left. It follows that of its
/// cutover.
fn of_replaced(observation: &Observation) -> Option<Fence> {
    (versions::is_replaced(observation) && observation.running_cutover().is_none()).then(permanent)
}

/// The permanent fence of a retired group whose status names no upgrade, as after a restore. The
/// role decides, because the instances store it.
fn of_retired(observation: &Observation) -> Option<Fence> {
    let is_closed = role::to_record(observation).is_some_and(|role| role.is_left())
        && observation.has_had_databases()
        && observation.upgrade.is_none()
        && observation.running_cutover().is_none();
    is_closed.then(permanent)
}

/// The fence of a group that has the clients of a later version, until a person deletes one of them.
fn of_conflict(observation: &Observation) -> Option<Fence> {
    versions::later_with_data(observation)?;
    Some(Fence::until_dropped(&[crate::model::twin::LOGIN, backup::LOGIN]))
}

/// The fence that keeps commits out of restored databases until they have synchronized copies.
fn of_cutover(observation: &Observation) -> Option<Fence> {
    observation.running_cutover()?;
    Some(Fence::until_dropped(&[crate::model::twin::LOGIN]))
}

/// The fence that lets the last log backup hold every commit. It is dropped after the wake-up.
fn of_hibernation(observation: &Observation) -> Option<Fence> {
    observation
        .hibernation_phase()
        .filter(|phase| *phase != HibernationPhase::Waking && !outlived(observation))?;
    Some(Fence::until_dropped(&[backup::LOGIN]))
}

/// The fence of a stage whose upgrade went back, or was deleted.
fn given_up(observation: &Observation) -> Option<Fence> {
    let upgrade = observation.upgrade.as_ref().filter(|upgrade| upgrade.lent.is_none())?;
    let fence = upgrade.stage_fence.as_ref()?;
    (fence.state == StageState::ReadOnly || observation.upgrade_gone).then(|| Fence {
        state: FenceState::Kept,
        until: 0,
        allowed: fence.allowed.clone(),
    })
}

/// The fence of a stage on which the new version reads until the switch. It does not end by itself,
/// because production's fence does.
fn for_readers(observation: &Observation) -> Option<Fence> {
    let fence = observation.upgrade.as_ref()?.stage_fence.as_ref()?;
    (fence.state == StageState::Readers)
        .then(|| Fence { allowed: fence.allowed.clone(), ..Fence::until_dropped(&[]) })
}

/// The fence that a replica of a stage needs while its upgrade runs.
fn of_stage<'a>(observation: &'a Observation, replica: &ReplicaName) -> Option<&'a StageFence> {
    let upgrade = observation.upgrade.as_ref().filter(|_| !observation.upgrade_gone)?;
    let is_fenced = upgrade.lent.as_ref().is_none_or(|lent| lent == replica);
    upgrade.stage_fence.as_ref().filter(|_| is_fenced && wanted(observation).is_none())
}

/// Shuts writers out of a former leader that has no primary at present. Its next one would take
/// them at once.
pub fn before_promotion(view: &View<'_>) -> Vec<Step> {
    if twin::fence(view.observation).is_none() || view.primary_serves() {
        return vec![];
    }
    let PartPlan { chain, work: on_secondaries, .. } = steps(view);
    let on_primary = chain.into_iter().filter(|(wave, _)| *wave == Wave::CloseFence);
    let is_open = view.observation.routed.writers != Writers::Nobody
        && view.observation.routed.read_write.is_some();
    let route = is_open.then(|| Step::Route(Some(view.record.primary().clone())));
    route.into_iter().chain(on_primary.map(|(_, step)| step)).chain(on_secondaries).collect()
}

pub fn plan(view: &View<'_>) -> PartPlan {
    steps(view).waits_as(Concern::Fence, Reason::ReadOnly, in_words(view.observation))
}

fn steps(view: &View<'_>) -> PartPlan {
    let observation = view.observation;
    let primary = view.record.primary();
    let mut plan = PartPlan::default();
    let wanted = wanted(observation);
    let wanted = wanted.as_ref();
    if role::is_reopening(observation) && observation.fence_state() == Some(FenceState::Kept) {
        return plan.wave(Wave::LeaveUpgrade, [Step::SetUpgrade(None)]);
    }
    if outlived(observation) && twin::fence(observation).or(of_cutover(observation)).is_none() {
        return keep(view);
    }
    if observation.upgrade.is_none() && wanted.is_none() {
        return orphans(view);
    }
    // A database that is in no group yet has no role to ask for.
    let databases = match observation.running_cutover() {
        Some(_) => Some(BTreeSet::new()),
        None => Some(databases(view)).filter(|all| !all.is_empty()),
    };
    let mut is_incomplete = false;
    for (name, facts) in replicas(view) {
        let enabled = facts.fence.as_ref().filter(|own| own.enabled);
        let step = match of_stage(observation, name) {
            Some(fence) if enabled.is_some_and(|own| own.mark == fence.mark()) => continue,
            Some(fence) => Step::SetStageFence { replica: name.clone(), fence: fence.clone() },
            None if !differs(facts, wanted, databases.as_ref()) => continue,
            None => Step::SetFence {
                replica: name.clone(),
                fence: wanted.cloned(),
                open: wanted.is_some_and(|fence| !fence.is_closed(observation.at / 1_000)),
                databases: databases.clone().unwrap_or_default(),
            },
        };
        if locks_out_operator(facts, &step) {
            is_incomplete = true;
        } else if name != primary {
            plan.work.push(step);
        } else if is_closed(observation) {
            plan.chain.push((Wave::CloseFence, step));
            plan = plan.wave(Wave::EndSessions, end_intruders(view));
        } else {
            plan.chain.push((Wave::LiftFence, step));
        }
    }
    match &observation.upgrade {
        None => plan,
        Some(_) if is_incomplete => plan,
        Some(_) if given_up(observation).is_some() => close_stage(view, plan),
        Some(upgrade) => release(view, upgrade, plan),
    }
}

/// Ends the sessions that came in while the primary lacked the trigger of a group that users have
/// left. The other fences are part of a procedure, which ends sessions itself.
fn end_intruders(view: &View<'_>) -> Option<Step> {
    let observation = view.observation;
    let is_left = wanted(observation) == Some(permanent()) && given_up(observation).is_none()
        || of_conflict(observation).is_some();
    is_left.then(|| Step::EndWriters { replica: view.record.primary().clone() })
}

/// A fence lets in no other administrator than `quorate_admin`, which format 1 lacks. Such an
/// instance gets its trigger after its migration.
fn locks_out_operator(facts: &Facts, step: &Step) -> bool {
    facts.setup.format == Format::FIRST
        && matches!(step, Step::SetFence { fence: Some(_), .. } | Step::SetStageFence { .. })
}

/// Ends the writers of a stage that was given up, and lets it leave a deleted upgrade.
fn close_stage(view: &View<'_>, plan: PartPlan) -> PartPlan {
    let observation = view.observation;
    let has = |wanted| plan.chain.iter().any(|(wave, _)| *wave == wanted);
    // A replica that is away has to get the trigger, too.
    let all_answer = observation.wanted().all(|(_, replica)| replica.facts().is_some());
    let is_over =
        observation.upgrade_gone && all_answer && !has(Wave::CloseFence) && plan.work.is_empty();
    let ends = (is_over || has(Wave::CloseFence))
        .then(|| Step::EndWriters { replica: view.record.primary().clone() });
    plan.wave(Wave::EndSessions, ends)
        .wave(Wave::LeaveUpgrade, is_over.then_some(Step::SetUpgrade(None)))
}

/// Removes what is left of a fence that was lifted, or of an upgrade that was deleted.
fn release(view: &View<'_>, upgrade: &ActiveUpgrade, mut plan: PartPlan) -> PartPlan {
    let observation = view.observation;
    let primary = view.record.primary();
    let is_open = wanted(observation).is_none();
    if observation.upgrade_gone && upgrade.slot == Slot::Production && is_open {
        plan = plan.wave(Wave::EndSessions, drop_links(view, upgrade));
    }
    let is_clear = observation.facts(primary).is_some_and(|facts| facts.fence.is_none());
    let is_lifted = is_open
        && upgrade.fence.is_some()
        && is_clear
        && observation.routed.writers != Writers::Readers;
    let rest = if is_lifted {
        (!observation.upgrade_gone).then(|| ActiveUpgrade { fence: None, ..upgrade.clone() })
    } else if has_clients_left_behind(observation, upgrade) {
        Some(ActiveUpgrade { switched: true, ..upgrade.clone() })
    } else {
        let leaves = observation.upgrade_gone && upgrade.fence.is_none();
        return plan.wave(Wave::LeaveUpgrade, leaves.then_some(Step::SetUpgrade(None)));
    };
    let readers = replicas(view).into_iter().filter(|(name, _)| *name != primary);
    let ends = readers.map(|(name, _)| Step::EndSessions { replica: name.clone() });
    plan.wave(Wave::EndSessions, ends)
        .wave(Wave::LeaveUpgrade, [Step::SetUpgrade(rest.map(Box::new))])
}

/// Whether the database's name has moved on, and its upgrade may have been deleted before it had
/// ended the sessions here. The claim records that the group has done so itself.
fn has_clients_left_behind(observation: &Observation, upgrade: &ActiveUpgrade) -> bool {
    let is_routed = observation.recorded_role().is_some_and(|role| {
        role.name == GroupRole::Retired && observation.since(role.since) >= ROUTE_PROPAGATION_DELAY
    });
    observation.upgrade_gone
        && upgrade.slot == Slot::Production
        && !upgrade.switched
        && is_routed
        && observation.other_versions.iter().any(|other| other.has_name.is_some())
}

/// Drops the links of an upgrade that the group leads.
pub fn drop_links(view: &View<'_>, upgrade: &ActiveUpgrade) -> Vec<Step> {
    let links = view.primary().into_iter().flat_map(|own| own.links.keys());
    let own = links.filter(|link| is_link_of(&upgrade.uid, link));
    own.map(|link| Step::drop_link(view.record.primary(), link)).collect()
}

/// Gives the permanent trigger to replicas that lack it, so that no failover opens the group, and to
/// those whose trigger lets a client in.
fn keep(view: &View<'_>) -> PartPlan {
    let (fence, databases) = (permanent(), databases(view));
    let lacking = replicas(view).into_iter().filter(|(_, facts)| {
        let known = Some(&databases).filter(|all| !all.is_empty());
        differs(facts, Some(&fence), known) && facts.setup.format != Format::FIRST
    });
    let step = |(name, _): (&ReplicaName, _)| Step::SetFence {
        replica: name.clone(),
        fence: Some(fence.clone()),
        open: false,
        databases: databases.clone(),
    };
    let primary = view.record.primary();
    let (on_primary, on_secondaries): (Vec<_>, Vec<_>) =
        lacking.map(step).partition(|step| step.instance() == Some(primary));
    let ends = on_primary.first().map(|_| Step::EndWriters { replica: primary.clone() });
    let leaves = view.observation.upgrade_gone.then_some(Step::SetUpgrade(None));
    PartPlan::work(on_secondaries)
        .wave(Wave::CloseFence, on_primary)
        .wave(Wave::EndSessions, ends)
        .wave(Wave::LeaveUpgrade, leaves)
}

/// Drops triggers on replicas that did not answer when the fence was lifted.
fn orphans(view: &View<'_>) -> PartPlan {
    let left = replicas(view)
        .into_iter()
        .filter(|(name, facts)| facts.fence.is_some() && !cutover::holds_fence(view, name));
    let step = |(name, _): (&ReplicaName, _)| Step::SetFence {
        replica: name.clone(),
        fence: None,
        open: true,
        databases: BTreeSet::new(),
    };
    let (on_primary, on_secondaries): (Vec<_>, Vec<_>) =
        left.map(step).partition(|step| step.instance() == Some(view.record.primary()));
    PartPlan::work(on_secondaries).wave(Wave::LiftFence, on_primary)
}

/// The members that answer and hold data.
fn replicas<'a>(view: &View<'a>) -> Vec<(&'a ReplicaName, &'a Facts)> {
    let members = view.observation.members().filter(|(name, ..)| view.mode_of(name).holds_data());
    members.map(|(name, facts, _)| (name, facts)).collect()
}

/// The databases of the group, as its primary knows them, or else its newest member. A trigger
/// recognizes the primary by its role for them.
fn databases(view: &View<'_>) -> BTreeSet<DatabaseName> {
    let any = view.primary().or_else(|| view.observation.newest_member());
    any.into_iter().flat_map(|own| own.databases.keys().cloned()).collect()
}

fn differs(
    facts: &Facts,
    wanted: Option<&Fence>,
    databases: Option<&BTreeSet<DatabaseName>>,
) -> bool {
    match (wanted, &facts.fence, databases) {
        (None, there, _) => there.is_some(),
        (Some(_), _, None) => false,
        (Some(_), None, _) => true,
        (Some(fence), Some(there), Some(databases)) => {
            let enabled = fence.state != FenceState::Prepared;
            there.mark != fence.mark(databases) || there.enabled != enabled
        }
    }
}
