//! How the role of a group changes (docs/design/roles.md). Every rule that depends on the role asks
//! [`of`], and none looks at the causes itself.

use super::{
    Observation, Reason, Step,
    observation::{OtherVersion, VersionState},
};
use crate::model::{
    FenceState,
    GroupRole::{self, Clone, Follower, Importing, Production, Retired, Stage},
    Slot,
    group_role::{Permissions, RoleRecord},
    managed::ObjectKind,
    twin::TwinState,
};
use std::time::Duration;
use strum::VariantArray as _;

/// What the leader has reported of its role counts for this long.
const LEADER_ROLE_MAX_AGE: Duration = Duration::from_secs(15);

/// A recorded fact or an order that changes a role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
pub enum RoleCause {
    #[strum(to_string = "spec.importFrom has yet to let writers in")]
    ImportRuns,
    #[strum(to_string = "its cutover has let writers in")]
    CutOver,
    #[strum(to_string = "spec.importFrom was removed before the cutover")]
    ImportGivenUp,
    #[strum(to_string = "an upgrade has made it its stage")]
    Staged,
    #[strum(to_string = "its upgrade has switched users to it")]
    Switched,
    #[strum(to_string = "its upgrade has ended without a switch, or has discarded its writes")]
    StageGivenUp,
    #[strum(to_string = "its upgrade has led users back to it")]
    RolledBack,
    #[strum(to_string = "spec.serverObjects.reinstate names its present role")]
    Reinstated,
    #[strum(to_string = "a Failover has forced it to lead")]
    Forced,
    #[strum(to_string = "its leader is production")]
    LeaderServes,
    #[strum(to_string = "its twin leads")]
    Follows,
    #[strum(to_string = "it leads")]
    Leads,
    #[strum(to_string = "its leader is retired, or a clone")]
    LeaderRetired,
    #[strum(to_string = "an upgrade has switched its users to another group")]
    Superseded,
    #[strum(
        to_string = "its users were on another version when it was created, restored or started"
    )]
    Replaced,
}

/// A group with one of the roles in the middle gets the one on the right. The rows are applied from
/// top to bottom, so a later one wins.
pub const CHANGES: [(RoleCause, &[GroupRole], GroupRole); 15] = [
    (RoleCause::ImportRuns, GroupRole::VARIANTS, Importing),
    (RoleCause::CutOver, &[Importing], Production),
    (RoleCause::ImportGivenUp, &[Importing], Retired),
    (RoleCause::Staged, GroupRole::VARIANTS, Stage),
    (RoleCause::Switched, &[Stage, Retired, Clone], Production),
    (RoleCause::RolledBack, &[Retired], Production),
    (RoleCause::Reinstated, &[Retired, Clone], Production),
    (RoleCause::StageGivenUp, GroupRole::VARIANTS, Retired),
    (RoleCause::Forced, &[Retired, Clone], Follower),
    (RoleCause::LeaderServes, &[Retired, Clone], Follower),
    (RoleCause::Follows, &[Production, Importing], Follower),
    (RoleCause::Leads, &[Follower], Production),
    (RoleCause::LeaderRetired, &[Follower], Retired),
    (RoleCause::Superseded, &[Production, Follower], Retired),
    (RoleCause::Replaced, &[Production], Retired),
];

/// The recorded role, with the changes that are due.
pub fn of(observation: &Observation) -> GroupRole {
    changed(observation).0
}

pub fn permissions(observation: &Observation) -> Permissions {
    of(observation).permissions()
}

/// The role, and the cause of its last change since the record.
fn changed(observation: &Observation) -> (GroupRole, Option<RoleCause>) {
    let mut role =
        observation.recorded_role().map_or_else(|| first(observation), |recorded| recorded.name);
    let mut last = None;
    for (cause, from, to) in CHANGES {
        if role != to && from.contains(&role) && holds(cause, role, observation) {
            role = to;
            last = Some(cause);
        }
    }
    (role, last)
}

/// The role of a group that has recorded none. An earlier format has left its upgrade's trigger or
/// link on a group that users have left, or never came to.
fn first(observation: &Observation) -> GroupRole {
    let has_link = observation.forwards() == Some(true) && twin_state(observation).is_none();
    let is_left = observation.upgrade.is_none() && (observation.has_lasting_fence() || has_link);
    if is_left { Retired } else { Production }
}

fn holds(cause: RoleCause, role: GroupRole, observation: &Observation) -> bool {
    let claim = observation.upgrade.as_ref();
    let as_stage = claim.filter(|upgrade| upgrade.slot == Slot::Stage);
    let as_production = claim.filter(|_| as_stage.is_none());
    let fence = as_production.and_then(|upgrade| upgrade.fence.as_ref()).map(|fence| fence.state);
    let twin = twin_state(observation);
    match cause {
        RoleCause::ImportRuns => observation.is_importing(),
        RoleCause::CutOver => observation.cutover().is_some_and(|cutover| cutover.opened.is_some()),
        RoleCause::ImportGivenUp => {
            observation.import_from().is_none()
                && !observation.group.failover_only
                && observation.running_cutover().is_none()
                && twin.is_none()
        }
        RoleCause::Staged => as_stage.is_some_and(|upgrade| !upgrade.switched),
        RoleCause::Switched => as_stage.is_some_and(|upgrade| upgrade.switched),
        // A stage gets production's kind of fence only when its writes are discarded.
        RoleCause::StageGivenUp => as_stage.map_or(role == Stage, |upgrade| {
            upgrade.fence.is_some() || observation.upgrade_gone && !upgrade.switched
        }),
        RoleCause::RolledBack => fence == Some(FenceState::Lifted),
        RoleCause::Reinstated => {
            observation.recorded_role().is_some_and(|recorded| recorded.name == role)
                && is_reinstatement_ordered(observation)
                && (role == Clone || name_in_use(observation).is_none())
        }
        RoleCause::Forced => {
            let change = observation
                .record
                .as_ref()
                .and_then(|record| record.twin.as_ref()?.change.as_ref());
            twin == Some(TwinState::TakingOver) && change.is_some_and(|change| change.forced)
        }
        RoleCause::LeaderServes => of_leader(observation) == Some(Production),
        RoleCause::LeaderRetired => of_leader(observation).is_some_and(GroupRole::awaits_order),
        RoleCause::Follows => {
            twin.map_or_else(|| awaits_leader(observation), |state| !state.leads())
        }
        RoleCause::Leads => {
            twin.map_or_else(|| !awaits_leader(observation), TwinState::takes_writes)
        }
        RoleCause::Superseded => {
            let is_marked = as_production.is_some_and(|upgrade| upgrade.switched);
            fence == Some(FenceState::Kept) || is_marked && twin == Some(TwinState::Following)
        }
        RoleCause::Replaced => {
            let is_retired = observation.running_cutover().is_some_and(|cutover| cutover.retired);
            let others = &observation.other_versions;
            let comes_late =
                is_beginning(observation) && (is_retired || others.iter().any(has_had_the_users));
            // Users went back to another version while this group did not exist.
            let is_abandoned = observation.has_had_databases()
                && observation.upgrade.is_none()
                && name_in_use(observation)
                    .is_some_and(|other| other.state == VersionState::Reopened);
            (comes_late || is_abandoned) && !is_reopening(observation)
        }
    }
}

/// Whether the group has yet to let its first writer in, into new or restored databases. An empty
/// stage gets its databases from an upgrade, and an import from another server.
pub fn is_beginning(observation: &Observation) -> bool {
    let is_empty = !observation.has_had_databases() && observation.group.stage_of.is_none();
    (is_empty || observation.running_cutover().is_some())
        && !observation.is_importing()
        && observation.upgrade.is_none()
}

fn has_had_the_users(other: &OtherVersion) -> bool {
    match other.state {
        VersionState::Reopened => true,
        // An earlier version may have the name only because it came first.
        VersionState::Online | VersionState::Deleted => other.is_later || !other.is_earlier,
        VersionState::Restoring => other.is_later,
        VersionState::Offline | VersionState::Empty | VersionState::Unknown => false,
    }
}

/// Whether this reconcile finds out that the group's users are on another one.
pub fn is_replaced_now(observation: &Observation) -> bool {
    changed(observation).1 == Some(RoleCause::Replaced)
}

/// The other version that has the Services of the database's name, and may have users.
pub fn name_in_use(observation: &Observation) -> Option<&OtherVersion> {
    let mut others = observation.other_versions.iter();
    others.find(|other| other.has_name.is_some() && other.state.may_have_users())
}

/// Whether `spec.serverObjects.reinstate` names the recorded role.
pub fn is_reinstatement_ordered(observation: &Observation) -> bool {
    let ordered = observation.group.managed.reinstate;
    observation.recorded_role().is_some_and(|recorded| ordered == Some(recorded.since))
}

/// Whether a person has ordered a retired group to open again, and nothing keeps it closed.
pub fn is_reopening(observation: &Observation) -> bool {
    observation.recorded_role().is_some_and(|recorded| recorded.name == Retired)
        && is_reinstatement_ordered(observation)
        && (observation.upgrade.is_none() || observation.upgrade_gone)
        && observation.running_cutover().is_none()
        && name_in_use(observation).is_none()
}

/// Whether a person has dropped the trigger of a retired first version. Its role stays until that
/// is ordered, too, because its jobs would run.
fn is_opened_by_hand(observation: &Observation, recorded: RoleRecord) -> bool {
    let primary = observation.primary().filter(|facts| !facts.databases.is_empty());
    recorded.name == Retired
        && !recorded.replaced
        && primary.is_some_and(|facts| facts.fence.is_none())
        && observation.upgrade.is_none()
        && observation.group.stage_of.is_none()
        && observation.has_had_databases()
        && twin_state(observation).is_none()
}

fn twin_state(observation: &Observation) -> Option<TwinState> {
    Some(observation.record.as_ref()?.twin.as_ref()?.state)
}

/// Whether a new group is to follow a twin that it has not met yet.
fn awaits_leader(observation: &Observation) -> bool {
    let is_second =
        observation.twin_spec().is_some_and(|spec| spec.first_leader != observation.group.name);
    is_second && !observation.has_had_databases()
}

/// The role that the leader of this follower reports now.
fn of_leader(observation: &Observation) -> Option<GroupRole> {
    let reading = observation.twin.reading.as_ref()?;
    let counts = twin_state(observation) == Some(TwinState::Following)
        && observation.twin.silence.is_none()
        && reading.age.max(reading.heartbeat_age) <= LEADER_ROLE_MAX_AGE
        && reading.row.record.as_ref().is_some_and(|record| record.state.leads());
    reading.heartbeat.as_ref()?.role.filter(|_| counts)
}

/// What the record has to say. `None`: the first role waits for a fact.
pub fn to_record(observation: &Observation) -> Option<RoleRecord> {
    let name = of(observation);
    let was_retired = observation.recorded_role().is_some_and(|recorded| recorded.name == Retired);
    let cause = changed(observation).1;
    let new = RoleRecord {
        replaced: cause == Some(RoleCause::Replaced),
        reopened: was_retired
            && matches!(cause, Some(RoleCause::Reinstated | RoleCause::RolledBack)),
        ..RoleRecord::new(name, observation.at / 1_000)
    };
    match observation.recorded_role() {
        Some(recorded) if recorded.name == name => {
            let reopened = recorded.reopened || is_opened_by_hand(observation, recorded);
            Some(RoleRecord { reopened, ..recorded })
        }
        Some(_) => Some(new),
        None => {
            let is_unread = observation.group.managed.copies(ObjectKind::Jobs)
                && observation.forwards().is_none();
            (name != Production || !is_unread).then_some(new)
        }
    }
}

/// The event for a change that [`to_record`] makes.
pub fn event(observation: &Observation) -> Option<Step> {
    let before = observation.recorded_role()?.name;
    let (role, cause) = changed(observation);
    let message = format!("the role changes from {before} to {role}, because {}", cause?);
    (role != before).then_some(Step::EmitEvent { reason: Reason::RoleChanged, message })
}
