//! Copies whose data movement is suspended, and who may resume them.
//!
//! RESUME discards the commits that a forced failover has left on a copy, and after a restart SQL
//! Server no longer says why a copy is suspended. So the record says which replicas are safe to
//! resume (docs/design/promotion.md).

use crate::{
    decide::{
        Election, Step,
        diagnose::{View, follows, list},
        observation::{GroupDatabase, Volume},
        pages,
        step::Suspension,
    },
    model::{DatabaseName, Mode, ReplicaName, Slot, twin::TwinState},
};

/// A copy that an error has suspended is resumed only if its volume has this much room.
const MIN_FREE_BYTES_TO_RESUME: i64 = 256 << 20;

/// The copies on secondaries that follow the primary.
fn copies<'a>(
    view: &View<'a>,
) -> impl Iterator<Item = (&'a ReplicaName, &'a DatabaseName, &'a GroupDatabase)> {
    let primary = view.record.primary();
    let followers = view.observation.members().filter(move |(_, _, group)| follows(group, primary));
    followers.flat_map(|(name, _, group)| {
        group.databases.iter().map(move |(database, copy)| (name, database, &**copy))
    })
}

fn copies_where<'a>(
    view: &View<'a>,
    name: &ReplicaName,
    is_so: impl Fn(&GroupDatabase) -> bool,
) -> Vec<&'a DatabaseName> {
    let copies = view.member(name).into_iter().flat_map(|group| &group.databases);
    copies.filter(|(_, copy)| is_so(copy)).map(|(database, _)| database).collect()
}

/// Keeps [`Election::resumable`] up to date.
pub fn remember(
    view: &View<'_>,
    record: &mut Election,
    is_in_order: impl Fn(&ReplicaName) -> bool,
) {
    let own = view.primary_with_members();
    // A promotion across a distributed AG suspends copies, too, and leaves nothing on them.
    let follows_twin = record.twin.as_ref().is_some_and(|twin| twin.state == TwinState::Following);
    let expects_suspension = follows_twin || is_stage(view) || view.record.may_discard();
    for (name, _, group) in view.observation.members() {
        let copies = || group.databases.values();
        let is_own = view.record.suspended.contains(name);
        let waits_for_person = copies().any(|copy| {
            copy.is_suspended_by_person() && !is_own || copy.left_behind && !expects_suspension
        });
        if own.is_some() && copies().all(|copy| !copy.suspended) && is_in_order(name) {
            record.resumable.insert(name.clone());
            // A replica that has just started shows its copies only after a while.
            if copies().all(|copy| copy.local.is_some()) && !may_stop_unnoticed(view, name) {
                record.suspended.remove(name);
            }
        } else if waits_for_person || view.has_gone_back(name) {
            record.resumable.remove(name);
        }
    }
    record.resumable.retain(|name| own.is_none_or(|own| own.members.contains_key(name)));
    record.suspended.retain(|name| record.resumable.contains(name));
}

/// Whether the pod of a synchronous secondary is about to stop, and both commits and a failover can
/// do without it. On a node that does not report, the pod may never stop.
fn may_stop_unnoticed(view: &View<'_>, name: &ReplicaName) -> bool {
    let pod = |name: &ReplicaName| view.replica(name).map(|replica| &replica.pod);
    let stops = |name: &ReplicaName| pod(name).is_some_and(|pod| pod.deleting);
    let others = || view.synchronized_secondaries().filter(|it| !stops(it) && *it != name).count();
    pod(name).is_some_and(|pod| pod.deleting && pod.node_silent_since.is_none())
        && !stops(view.record.primary())
        && view.mode_of(name) == Mode::Synchronous
        && view.primary().is_some_and(|own| others() >= own.commit_quorum.max(1) as usize)
}

/// Suspends the copies of such a secondary. A clean shutdown does not end its session, so commits
/// would wait for the session timeout (observed on SQL Server 2025).
pub fn before_stop(view: &View<'_>, record: &mut Election) -> Vec<Step> {
    let is_due = |name: &&ReplicaName| {
        view.record.resumable.contains(*name) && may_stop_unnoticed(view, name)
    };
    let has_copies = view.primary().is_some_and(|own| !own.databases.is_empty());
    record
        .suspended
        .extend(view.synchronized_secondaries().filter(|_| has_copies).filter(is_due).cloned());
    let chosen = copies(view).filter(|(name, _, copy)| {
        record.suspended.contains(*name) && is_due(name) && !copy.suspended
    });
    let epoch = view.record.epoch;
    chosen
        .map(|(name, database, _)| Step::Suspend {
            replica: name.clone(),
            database: database.clone(),
            epoch,
        })
        .collect()
}

/// Whether the operator has suspended the copies of a replica, and nothing has happened to them since.
fn is_own(view: &View<'_>, name: &ReplicaName) -> bool {
    view.record.suspended.contains(name) && view.record.resumable.contains(name)
}

pub const fn lacks_room(volume: &Volume) -> bool {
    volume.free < MIN_FREE_BYTES_TO_RESUME
}

/// Whether RESUME may cure the copies that an error has suspended, as it does after a full volume
/// (observed on SQL Server 2025).
fn may_be_cured(view: &View<'_>, name: &ReplicaName) -> bool {
    let volume = view.observation.space.of_suspended.get(name);
    volume.is_some_and(|volume| !lacks_room(volume))
        && view.record.resumable.contains(name)
        && !pages::is_damaged(view.observation, name)
        && crate::decide::health::damaged_databases(view.observation, name).is_empty()
}

/// Whether an update resumes a replica's copies, which it suspends while versions differ. RESUME
/// would meet a damaged page again (SQL Server docs, "Automatic page repair").
fn is_resumed_by_update(view: &View<'_>, name: &ReplicaName) -> bool {
    view.observation.update.since.is_some()
        && view.record.resumable.contains(name)
        && !pages::is_damaged(view.observation, name)
}

/// Whether the operator resumes a copy of which SQL Server no longer says why it is suspended.
fn is_resumed_after_restart(view: &View<'_>, name: &ReplicaName) -> bool {
    let is_allowed = view.record.may_discard() && view.record.resumable.contains(name);
    name != view.record.primary()
        && (is_allowed || is_own(view, name) || is_resumed_by_update(view, name))
}

/// Whether a copy may have commits that the primary lacks.
fn may_have_own_commits(view: &View<'_>, name: &ReplicaName, copy: &GroupDatabase) -> bool {
    let is_known = name == view.record.primary() || view.record.resumable.contains(name);
    copy.left_behind || copy.suspended_for_unknown_reason && !is_known
}

/// The copies that only a person resumes, and that lose nothing by it.
pub fn by_person<'a>(view: &View<'a>, name: &ReplicaName) -> Vec<&'a DatabaseName> {
    copies_where(view, name, |copy| {
        let is_left_alone =
            !may_have_own_commits(view, name, copy) && !is_resumed_after_restart(view, name);
        copy.is_suspended_by_person() && !is_own(view, name)
            || copy.suspended_for_unknown_reason && is_left_alone
    })
}

/// The copies that SQL Server has suspended after an error, except those that wait for their
/// version.
pub fn by_server<'a>(view: &View<'a>, name: &ReplicaName) -> Vec<&'a DatabaseName> {
    let waits = is_resumed_by_update(view, name) || is_too_old(view, name);
    copies_where(view, name, |copy| copy.suspended_by_server && !waits)
}

/// The copies that a forced failover has suspended, or may have.
pub fn with_own_commits<'a>(view: &View<'a>, name: &ReplicaName) -> Vec<&'a DatabaseName> {
    copies_where(view, name, |copy| may_have_own_commits(view, name, copy))
}

/// Whether a forced failover has left a replica behind, or may have left commits on its copies.
pub fn is_left_behind(view: &View<'_>, name: &ReplicaName) -> bool {
    view.record.left_behind.contains_key(name) || !with_own_commits(view, name).is_empty()
}

/// The copies with commits of their own that only a person may resume.
pub fn awaiting_person<'a>(view: &View<'a>, name: &ReplicaName) -> Vec<&'a DatabaseName> {
    let waits = view.is_following(name) && !is_resumed_by_upgrade(view, name);
    copies_where(view, name, |copy| {
        waits && may_have_own_commits(view, name, copy) && !is_given_up(view, copy)
    })
}

/// Whether the `Failover` that has left a copy behind allows to discard its commits.
fn is_given_up(view: &View<'_>, copy: &GroupDatabase) -> bool {
    copy.left_behind && view.record.may_discard()
}

fn is_stage(view: &View<'_>) -> bool {
    view.observation.upgrade.as_ref().is_some_and(|upgrade| upgrade.slot == Slot::Stage)
}

fn is_resumed_by_upgrade(view: &View<'_>, name: &ReplicaName) -> bool {
    is_stage(view) && view.record.resumable.contains(name)
}

/// A sentence about the copies on secondaries that may have commits of their own.
pub fn own_commits_in_words(view: &View<'_>) -> Option<String> {
    let described = |is_so: &dyn Fn(&ReplicaName, &GroupDatabase) -> bool| {
        let chosen = copies(view).filter(|(name, _, copy)| is_so(name, copy));
        list(chosen.map(|(name, database, copy)| {
            let end = copy.end_of_log.as_deref().unwrap_or("?");
            format!("{database} on {name} (its log ends at {end})")
        }))
    };
    let all = described(&|name, copy| may_have_own_commits(view, name, copy))?;
    let awaits_person = |name: &ReplicaName, copy: &GroupDatabase| {
        may_have_own_commits(view, name, copy) && !is_resumed_by_upgrade(view, name)
    };
    if described(&awaits_person).is_none() {
        return Some(format!(
            "promoting the stage suspended {all}; the RollingUpgrade resumes data movement"
        ));
    }
    let Some(left) = described(&|_, copy| copy.left_behind) else {
        return Some(format!(
            "data movement is suspended for {all}, and SQL Server no longer says why; a forced \
             failover may have left commits there"
        ));
    };
    let resuming = if view.record.may_discard() { "; resuming now" } else { "" };
    Some(format!("the forced failover to {} suspended {left}{resuming}", view.record.primary()))
}

/// Resumes copies that a forced failover suspended, if the user allowed it in the `Failover`, and
/// copies that lose nothing by it.
pub fn resume(view: &View<'_>) -> Vec<Step> {
    let step = |(name, database, copy): (&ReplicaName, &DatabaseName, _)| {
        let cause = cause_to_resume(view, name, copy)?;
        let epoch = view.record.epoch;
        Some(Step::Resume { replica: name.clone(), database: database.clone(), epoch, cause })
    };
    copies(view).filter_map(step).collect()
}

fn cause_to_resume(
    view: &View<'_>,
    name: &ReplicaName,
    copy: &GroupDatabase,
) -> Option<Suspension> {
    if is_given_up(view, copy) {
        Some(Suspension::LeftBehind)
    } else if is_older(view, name) || is_own(view, name) && may_stop_unnoticed(view, name) {
        None
    } else if copy.is_suspended_by_person() {
        is_own(view, name).then_some(Suspension::Own)
    } else if copy.suspended_for_unknown_reason && is_resumed_after_restart(view, name)
        || copy.suspended_by_server && is_resumed_by_update(view, name)
    {
        Some(Suspension::Restart)
    } else {
        (copy.suspended_by_server && may_be_cured(view, name)).then_some(Suspension::Error)
    }
}

/// Whether a replica has an older version of SQL Server than the primary.
fn is_older(view: &View<'_>, name: &ReplicaName) -> bool {
    view.version(name) < view.primary_version()
}

/// Whether a replica gets no data because it has an older version than the primary. SQL Server
/// suspends its copies until it has the same version (SQL Server docs, "High availability for SQL
/// Server on Linux").
pub fn is_too_old(view: &View<'_>, name: &ReplicaName) -> bool {
    let may_be_for_version =
        |copy: &GroupDatabase| copy.suspended_by_server || copy.suspended_for_unknown_reason;
    is_older(view, name)
        && copies(view).any(|(whose, _, copy)| whose == name && may_be_for_version(copy))
}

/// The same for a replica whose pod restarts with another version in this update.
pub fn waits_for_its_version(view: &View<'_>, name: &ReplicaName) -> bool {
    view.replica(name).is_some_and(|replica| replica.pod.outdated) && is_too_old(view, name)
}

/// The end of a sentence about a replica whose copies are suspended. Empty if none is.
pub fn in_words(view: &View<'_>, name: &ReplicaName) -> String {
    if let Some(names) = list(by_server(view, name)) {
        return format!(": SQL Server has suspended {names} there after an error");
    }
    let is_suspended =
        |copy: &GroupDatabase| copy.is_suspended_by_person() || copy.suspended_for_unknown_reason;
    let Some(names) = list(copies_where(view, name, is_suspended)) else { return String::new() };
    if !is_own(view, name) {
        return format!(": data movement is suspended for {names}");
    }
    let when = match is_older(view, name) {
        true => "once it runs the primary's SQL Server version",
        false => "afterwards",
    };
    format!(
        ": Quorate has suspended its copies for the restart of its pod, and resumes them {when}"
    )
}
