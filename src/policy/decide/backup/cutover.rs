//! Turns the copies that a Job has restored on every replica into the databases of a new group
//! (docs/design/import.md, "Cutover"). Imports and restores both end this way.
//!
//! Each step follows from the record that was read, so no step precedes the record that allows it.

use super::{import, restore};
use crate::{
    decide::{
        Election, Observation, Reason, Step,
        diagnose::{View, list},
        observation::{DatabaseFacts, Work},
        proof::{Successor, superseded},
        step::{NEEDS_BACKUP, OnRefusal, RestoredStep},
        twin, versions,
    },
    model::{
        DatabaseName, Message, Mode, ReplicaName,
        cutover::{CutoverDatabase, CutoverRecord},
        import::CutoverMode,
        position::Position,
    },
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use std::time::Duration;

/// An instance may hide a database while that recovers. A copy counts as dropped only this long
/// after the start of the cutover and of the instance.
const HIDDEN_DATABASE_GRACE_PERIOD: Duration = Duration::from_mins(2);

fn copy<'a>(
    view: &View<'a>,
    replica: &ReplicaName,
    name: &DatabaseName,
) -> Option<&'a DatabaseFacts> {
    view.facts(replica)?.databases.get(name).map(|facts| &**facts)
}

/// Whether the primary has a database online in the group.
fn is_added(view: &View<'_>, name: &DatabaseName) -> bool {
    view.primary().is_some_and(|own| own.databases.contains_key(name))
        && copy(view, view.record.primary(), name)
            .is_some_and(|copy| copy.in_group && copy.state == "ONLINE")
}

/// Whether nothing may be seeded to a replica yet.
pub fn holds_seeding(view: &View<'_>, replica: &ReplicaName) -> bool {
    view.record.cutover.as_ref().is_some_and(|cutover| cutover.unjoined.contains(replica))
        || view.observation.is_restored_by_upgrade()
}

/// Whether a replica keeps its fence, because it may have recovered a copy and lost its role before
/// that was added. What clients wrote there would be dropped.
pub fn holds_fence(view: &View<'_>, replica: &ReplicaName) -> bool {
    let mut names = view.record.cutover.iter().flat_map(|cutover| cutover.databases.keys());
    holds_seeding(view, replica)
        && replica != view.record.primary()
        && names.any(|name| {
            copy(view, replica, name).is_none_or(|copy| !copy.in_group && copy.state != "RESTORING")
        })
}

/// The first record, once the Job has ended.
fn begin(view: &View<'_>) -> Option<CutoverRecord> {
    let observation = view.observation;
    let (names, done) = restore::for_cutover(observation)?;
    let import = observation.import_from();
    let with_data = observation.wanted().filter(|(_, replica)| replica.mode.holds_data());
    let replicas: Vec<_> = with_data.map(|(name, _)| name.clone()).collect();
    let database = |(index, name)| {
        let copies = replicas.iter().filter(|replica| done.copies.contains(&replica.to_string()));
        let database = CutoverDatabase {
            copies: copies.cloned().collect(),
            keep_cdc: import.map_or(done.keep_cdc.contains(&index), |import| import.keep_cdc),
            enable_broker: import
                .map_or(done.enable_broker.contains(&index), |import| import.enable_broker),
            needs_backup: false,
        };
        (name, database)
    };
    Some(CutoverRecord {
        owner: observation.group.uid.clone(),
        databases: names.into_iter().enumerate().map(database).collect(),
        unjoined: replicas.into_iter().collect(),
        tail_log: done.tail_log,
        point_in_time: Time(done.moment),
        line: done.line.clone(),
        retired: done.retired,
        has_objects: done.contents.as_ref().is_some_and(|contents| contents.has_objects),
        lacking: done.contents.as_ref().and_then(|contents| contents.lacking.clone()),
        bytes: done.bytes.cast_signed(),
        seconds: done.seconds.cast_signed(),
        began: observation.at,
        recovered: None,
        opened: None,
        given_up: None,
    })
}

/// Moves the cutover on in `record`, and returns its steps. `quorum` is the commit quorum that the
/// group can get. No writer is let in before the group `has_logins`.
pub fn advance(view: &View<'_>, record: &mut Election, quorum: u32, has_logins: bool) -> Vec<Step> {
    let awaits_tail =
        view.observation.import_from().is_some_and(|import| import.cutover == CutoverMode::TailLog);
    if awaits_tail && view.observation.is_importing() {
        record.awaited_tail = Some(view.observation.group.uid.clone());
    }
    if let Some(first) = begin(view) {
        record.cutover = Some(Box::new(first));
        return vec![];
    }
    let Some((cutover, next)) = view.record.cutover.as_deref().zip(record.cutover.as_deref_mut())
    else {
        return vec![];
    };
    let observation = view.observation;
    // A twin has taken the lead, and brings its own databases and fence.
    if twin::record(observation).is_some_and(|twin| !twin.state.takes_writes()) {
        if next.opened.is_none() {
            next.opened = Some(observation.at);
            next.given_up = Some(true);
        }
        next.unjoined.clear();
        next.databases.clear();
        return vec![];
    }
    if is_abandoned(observation) || !twin::takes_writes(observation) {
        return vec![];
    }
    let mut steps = note_progress(view, next);
    steps.extend(on_secondaries(view, cutover));
    if cutover.opened.is_none() {
        steps.extend(on_primary(view, cutover, has_logins));
        if has_logins && versions::awaited(observation).is_none() && may_open(view, cutover, quorum)
        {
            next.opened = Some(observation.at);
            next.tail_log &= cutover.owner == observation.group.uid;
            next.owner.clone_from(&observation.group.uid);
        }
    } else if next.unjoined.is_empty() {
        next.databases.clear();
    }
    steps
}

/// Whether the group was deleted during this cutover. That is the way back, so the source may have
/// taken writes since.
fn is_abandoned(observation: &Observation) -> bool {
    observation.running_cutover().is_some_and(|cutover| cutover.owner != observation.group.uid)
        && observation.import_from().is_some_and(|import| import.cutover == CutoverMode::TailLog)
}

/// Returns an event for each copy that is given up because SQL Server refused it.
fn note_progress(view: &View<'_>, cutover: &mut CutoverRecord) -> Vec<Step> {
    let observation = view.observation;
    let primary = view.record.primary();
    let mut events = Vec::new();
    for (name, database) in &mut cutover.databases {
        let failure = |replica: &ReplicaName| {
            observation.failure(replica.as_str(), Work::JoinRestored(name.clone()))
        };
        database.needs_backup |=
            failure(primary).is_some_and(|failure| failure.number == Some(NEEDS_BACKUP));
        // Without FULL recovery there was no log chain that the copies could go on with.
        let is_simple = copy(view, primary, name)
            .is_some_and(|copy| copy.state == "ONLINE" && !copy.full_recovery);
        database.needs_backup |= is_simple;
        database.copies.retain(|replica| {
            if replica == primary {
                return true;
            }
            let refused = failure(replica)
                .filter(|failure| OnRefusal::Seed.is_refused(failure.number, failure.lasting));
            if let Some(failure) = refused.filter(|_| is_added(view, name)) {
                let message = format!(
                    "SQL Server refused to join the restored copy of {name} on {replica} ({}); \
                     seeding instead",
                    failure.why
                );
                events.push(Step::EmitEvent { reason: Reason::CopyNotRestored, message });
                return false;
            }
            let started =
                view.facts(replica).map_or(0, |facts| facts.server.started).max(cutover.began);
            let may_hide = observation.since(started / 1_000) < HIDDEN_DATABASE_GRACE_PERIOD;
            let is_lost = view.facts(replica).is_some_and(|facts| {
                !facts.databases.contains_key(name) && (facts.is_in_no_group() || !may_hide)
            });
            let is_recovered = copy(view, replica, name)
                .is_some_and(|copy| !copy.in_group && copy.state != "RESTORING");
            !(is_lost || is_added(view, name) && is_recovered)
        });
    }
    let names = || cutover.databases.keys();
    if names().all(|name| copy(view, primary, name).is_some_and(|copy| copy.state == "ONLINE")) {
        cutover.recovered.get_or_insert(observation.at);
    }
    if cutover.opened.is_some() || names().all(|name| is_added(view, name)) {
        cutover.unjoined.retain(|replica| {
            let is_outside = |(name, database): (_, &CutoverDatabase)| {
                copy(view, replica, name)
                    .map_or(database.copies.contains(replica), |copy| !copy.in_group)
            };
            observation.group.replicas.contains_key(replica)
                && replica != primary
                && (!view.is_following(replica) || cutover.databases.iter().any(is_outside))
        });
    }
    events
}

fn step(view: &View<'_>, replica: &ReplicaName, name: &DatabaseName, step: RestoredStep) -> Step {
    let epoch = view.record.epoch;
    Step::Cutover { replica: replica.clone(), database: name.clone(), epoch, step }
}

fn on_primary(view: &View<'_>, cutover: &CutoverRecord, has_logins: bool) -> Vec<Step> {
    let primary = view.record.primary();
    let Some((facts, own)) = view.primary_facts().zip(view.primary()) else { return vec![] };
    let is_seeded = |replica: &&ReplicaName| {
        *replica != primary
            && own.members.get(*replica).is_some_and(|member| !member.seeded_by_hand)
    };
    let manual = |replica: &ReplicaName| Step::SetSeeding {
        primary: primary.clone(),
        replica: replica.clone(),
        automatic: false,
        epoch: view.record.epoch,
    };
    let mut steps: Vec<_> = cutover.unjoined.iter().filter(is_seeded).map(manual).collect();
    if !steps.is_empty() || !facts.fence.as_ref().is_some_and(|fence| fence.enabled) {
        return steps;
    }
    for (name, database) in &cutover.databases {
        let Some(copy) = facts.databases.get(name) else { continue };
        let next = match (own.databases.get(name), copy.state.as_str()) {
            (Some(_), _) => None,
            _ if !database.copies.contains(primary) => None,
            (None, "RESTORING") => Some(RestoredStep::RecoverRestored {
                keep_cdc: database.keep_cdc,
                enable_broker: database.enable_broker,
            }),
            // From the first ADD DATABASE until the joins, no other replica could be promoted. An
            // owner stays only if its login is there by then.
            (None, "ONLINE") if cutover.recovered.is_some() && has_logins => {
                Some(RestoredStep::AddRestored { backs_up_first: database.needs_backup })
            }
            _ => None,
        };
        steps.extend(next.map(|next| step(view, primary, name, next)));
    }
    steps
}

fn on_secondaries(view: &View<'_>, cutover: &CutoverRecord) -> Vec<Step> {
    let primary = view.record.primary();
    let mut steps = Vec::new();
    for replica in
        cutover.unjoined.iter().filter(|replica| *replica != primary && view.is_following(replica))
    {
        let next = cutover.databases.iter().filter(|(name, _)| {
            is_added(view, name)
                && view.member(replica).is_some_and(|member| member.databases.contains_key(*name))
                && copy(view, replica, name).is_some_and(|copy| !copy.in_group)
        });
        for (name, database) in next {
            let next = if database.copies.contains(replica) {
                Some(RestoredStep::JoinRestored)
            } else {
                let copy = Position { database: name.clone(), fork: None, lsn: None };
                let why = "it holds only backup data and cannot join, so it is seeded instead";
                superseded(copy, primary.as_str(), Successor::Vouched(why))
                    .ok()
                    .map(RestoredStep::DropRestored)
            };
            steps.extend(next.map(|next| step(view, replica, name, next)));
        }
    }
    steps
}

/// An import lets no writer in without synchronized copies. After a disaster, writers wait for the
/// restored copies to join, but not for seeding.
fn may_open(view: &View<'_>, cutover: &CutoverRecord, quorum: u32) -> bool {
    let observation = view.observation;
    let can_join = |replica: &&ReplicaName| {
        *replica != view.record.primary()
            && view.mode_of(replica) == Mode::Synchronous
            && view.is_following(replica)
            && cutover.databases.values().all(|database| database.copies.contains(*replica))
    };
    let joining = observation.replicas.keys().filter(can_join).count() as u32;
    let needed = match observation.import_from() {
        Some(_) => import::needed_secondaries(&observation.group),
        None => joining.min(quorum.max(1)),
    };
    cutover.databases.keys().all(|name| is_added(view, name))
        && view.synchronized_secondaries().count() as u32 >= needed
        && (needed < quorum
            || view.record.commit_quorum >= quorum
            || view.refused_quorum().is_some())
}

/// What the cutover waits for. `None`: none runs.
pub fn state(observation: &Observation) -> Option<(Reason, Message)> {
    let cutover = observation.running_cutover()?;
    let view = &View::of(observation)?;
    let primary = view.record.primary();
    // A status that was restored from a backup may not know that writers were let in.
    let then = if observation.is_importing() {
        "reopen the source or import again"
    } else {
        "apply it again"
    };
    let way_back = format!(
        "if no application has written to the group, delete it and its volumes, and only then {then}"
    );
    if is_abandoned(observation) {
        let message = Message::with_remedy(
            "the volumes hold the unfinished cutover of a deleted group, and the source may have \
             changed since",
            format!(
                "{way_back}; or set spec.importFrom.cutover to Now, which opens them without any \
                 later backup"
            ),
        );
        return Some((Reason::RestoreFailed, message));
    }
    let Some(own) = view.serving() else {
        let message = format!(
            "the cutover waits for a primary; SQL Server promotes no replica whose copies have \
             not joined. Should {primary} be lost: {way_back}"
        );
        return Some((Reason::CuttingOver, message.into()));
    };
    let Some((name, database)) = cutover.databases.iter().find(|(name, _)| !is_added(view, name))
    else {
        return Some((Reason::CuttingOver, joining_in_words(view, cutover).into()));
    };
    let copy = copy(view, primary, name);
    let has_not_joined = own.databases.contains_key(name)
        && copy.is_some_and(|copy| !copy.in_group && copy.state == "RESTORING");
    let is_broken =
        copy.is_some_and(|copy| ["SUSPECT", "RECOVERY_PENDING"].contains(&&*copy.state));
    if has_not_joined || is_broken || !database.copies.contains(primary) {
        let others = list(database.copies.iter().filter(|replica| *replica != primary))
            .filter(|_| !has_not_joined);
        let remedy = others.map_or(way_back, |others| format!("fail over to one of {others}"));
        let cause = format!("the primary {primary} has no usable copy of {name}");
        return Some((Reason::RestoreFailed, Message::with_remedy(cause, remedy)));
    }
    let message = match copy.map(|copy| copy.state.as_str()) {
        Some("ONLINE") if database.needs_backup => format!(
            "SQL Server demands a full backup of {name} before it joins the group; that reads \
             the whole database, and takes long"
        ),
        Some("ONLINE") => format!("adding {name} to the group"),
        _ => format!("recovering {name} on {primary}"),
    };
    Some((Reason::CuttingOver, message.into()))
}

fn joining_in_words(view: &View<'_>, cutover: &CutoverRecord) -> String {
    let seeded = view.observation.wanted().filter(|(replica, wanted)| {
        wanted.mode.holds_data()
            && cutover.databases.values().any(|database| !database.copies.contains(*replica))
    });
    let waits = "writers wait for the secondaries to synchronize";
    list(seeded.map(|(replica, _)| replica)).map_or(waits.into(), |seeded| {
        format!("{waits}; the restored copies on {seeded} cannot join, and seeding takes long")
    })
}
