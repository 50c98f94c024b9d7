//! Log that a primary has to keep for a copy, compared with its room (docs/design/size.md).

use super::databases;
use crate::{
    decide::{
        Reason, Step,
        diagnose::{View, list},
        distributed::is_link_of,
        growth, twin,
    },
    model::{
        DatabaseName, FenceState, Message, Mode, ReplicaName,
        backup::size_in_words,
        log_space::{Blame, MAX_LOG_SPACE_PERCENT},
        replica::{SYNCHRONIZED, SYNCHRONIZING},
        status::ServerActivity,
    },
};

/// Bytes a second that are assumed until a seeding has a rate of its own: 1 Gbit/s.
const ASSUMED_SEEDING_RATE: i64 = 125_000_000;

/// Removes an asynchronous replica for which the log would run out of room.
pub fn give_up(view: &View<'_>) -> Option<[Step; 2]> {
    let logs = &view.observation.progress.primary.as_ref()?.logs;
    let primary = view.record.primary();
    let (replica, database) = secondaries(view, Mode::Asynchronous).find_map(|replica| {
        let database = logs.filled_by(|database| match lags(view, replica, database) {
            true => Blame::of_lagging(any_lags(view, Mode::Synchronous, database)),
            false => Blame::Unfounded,
        })?;
        Some((replica, database))
    })?;
    let message = format!(
        "{replica} was removed from the group, because the log of {database} that was kept for it \
         had used {MAX_LOG_SPACE_PERCENT} % of its room; it is added again once a log backup has \
         freed that"
    );
    Some([
        Step::RemoveReplica { primary: primary.clone(), replica: replica.clone() },
        Step::EmitEvent { reason: Reason::LogHeldBack, message },
    ])
}

fn secondaries<'a>(view: &View<'a>, mode: Mode) -> impl Iterator<Item = &'a ReplicaName> {
    let primary = view.record.primary();
    let members = view.primary().into_iter().flat_map(|own| &own.members);
    members
        .filter(move |(name, member)| *name != primary && member.mode == mode)
        .map(|(name, _)| name)
}

/// Whether a secondary's copy of a database may be what the log is kept for.
fn lags(view: &View<'_>, name: &ReplicaName, database: &DatabaseName) -> bool {
    let load = view.observation.progress.primary.as_ref();
    let copies = view.primary().and_then(|own| own.databases.get(database));
    copies.zip(load).is_some_and(|(copies, load)| {
        let behind = copies.behind.get(name);
        let queued = behind.map(|behind| behind.send_queue.saturating_add(behind.redo_queue));
        let state = copies.remote.get(name).map(String::as_str);
        !matches!(state, Some(SYNCHRONIZED | SYNCHRONIZING))
            || queued.is_some_and(|queued| load.logs.is_held_by(database, queued))
    })
}

pub fn any_lags(view: &View<'_>, mode: Mode, database: &DatabaseName) -> bool {
    secondaries(view, mode).any(|name| lags(view, name, database))
}

/// Whether a replica has to stay out of the group, because it would be given up at once. One that
/// was given up stays out until the log is seen to have room.
pub fn keeps_out(view: &View<'_>, name: &ReplicaName, mode: Mode) -> bool {
    let load = view.observation.progress.primary.as_ref();
    mode == Mode::Asynchronous
        && load.map_or_else(|| was_given_up(view, name), |load| load.logs.is_nearly_full())
}

/// Says that the log of a database on the primary cannot grow, so that writes get error 9002.
pub fn full(view: &View<'_>) -> Option<Message> {
    let logs = &view.observation.progress.primary.as_ref()?.logs;
    let own = view.primary()?;
    let names = list(logs.full().filter(|name| own.databases.contains_key(*name)))?;
    Some(Message::with_remedy(
        format!("the log of {names} on {} is full (error 9002)", view.record.primary()),
        "raise its size in spec.storage or its MAXSIZE, or end what log_reuse_wait_desc names, and \
         back up the log",
    ))
}

/// Whether a replica of the spec was given up, and may come back although an upgrade runs.
pub fn was_given_up(view: &View<'_>, name: &ReplicaName) -> bool {
    view.observation.group.replicas.get(name) == Some(&Mode::Asynchronous)
        && view.facts(name).is_some_and(|facts| !facts.databases.is_empty())
}

/// Says that the log would outgrow its room during a seeding that runs or is due.
pub fn lacks_room(view: &View<'_>) -> Option<Message> {
    let observation = view.observation;
    let load = observation.progress.primary.as_ref()?;
    let at_assumed_rate = |bytes: i64| bytes / ASSUMED_SEEDING_RATE;
    let running = observation.progress.running.iter();
    let seedings = running.filter(|work| work.subject.activity == ServerActivity::Seeding);
    let running = seedings.filter_map(|work| {
        let measured = work.ends.map(|ends| ends - observation.at / 1_000);
        measured.or(work.remaining_bytes.map(at_assumed_rate))
    });
    let due = || is_seeding_due(view).then(|| at_assumed_rate(load.data_bytes));
    let seconds = running.max().or_else(due)?;
    let headroom = growth::log_headroom(observation).unwrap_or_default() as i64;
    let spare = load.logs.spare_bytes()?.saturating_add(headroom);
    let lacking = seconds.saturating_mul(load.log_rate).checked_sub(spare.max(0))?;
    // A rough figure, because an exact one would change the status all the time.
    let rough =
        u64::try_from(lacking).ok().filter(|bytes| *bytes > 0)?.checked_next_power_of_two()?;
    Some(Message::with_remedy(
        "the log has to be kept during a seeding, and would run out of room before its end: a \
         twin, stage or asynchronous replica is given up then, and for a synchronous replica \
         writes stop",
        format!(
            "give the log's volume about {} more, or seed while less is written",
            size_in_words(rough)
        ),
    ))
}

fn is_seeding_due(view: &View<'_>) -> bool {
    let observation = view.observation;
    let Some(load) = &observation.progress.primary else { return false };
    let is_new = |name| view.primary().is_some_and(|own| !own.members.contains_key(name));
    let has_new_stage = observation.upgrade.as_ref().is_some_and(|upgrade| {
        observation.fence_state() == Some(FenceState::Prepared)
            && !load.seeded_links.iter().any(|link| is_link_of(&upgrade.uid, link))
    });
    let has_new_twin = observation.twin_spec().is_some()
        && twin::takes_writes(observation)
        && observation.twin.instances.values().all(|instance| instance.facts.links.is_empty());
    observation.data_replicas().any(|(name, _)| is_new(name) || databases::lacks_copy(view, name))
        || has_new_stage
        || has_new_twin
}
