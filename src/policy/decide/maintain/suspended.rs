//! Copies whose data movement is suspended, and who may resume them.
//!
//! RESUME discards the commits that a forced failover has left on a copy, and after a restart SQL
//! Server no longer says why a copy is suspended. So the record says which replicas are safe to
//! resume (docs/design/promotion.md).

use crate::{
    decide::{
        Election, Step,
        diagnose::{View, follows, list},
        observation::GroupDatabase,
        pages,
    },
    model::{DatabaseName, ReplicaName, Slot, twin::TwinState},
};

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
    let Some(own) = view.primary() else { return };
    // A promotion across a distributed AG suspends copies, too, and leaves nothing on them.
    let follows_twin = record.twin.as_ref().is_some_and(|twin| twin.state == TwinState::Following);
    let expects_suspension = follows_twin || is_stage(view) || view.record.may_discard();
    for (name, _, group) in view.observation.members() {
        let copies = || group.databases.values();
        let waits_for_person = copies()
            .any(|copy| copy.is_suspended_by_person() || copy.left_behind && !expects_suspension);
        if copies().all(|copy| !copy.suspended) && is_in_order(name) {
            record.resumable.insert(name.clone());
        } else if waits_for_person || view.has_gone_back(name) {
            record.resumable.remove(name);
        }
    }
    record.resumable.retain(|name| own.members.contains_key(name));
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
    name != view.record.primary() && (is_allowed || is_resumed_by_update(view, name))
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
        copy.is_suspended_by_person() || copy.suspended_for_unknown_reason && is_left_alone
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
/// copies that SQL Server suspended during an update of the pods.
pub fn resume(view: &View<'_>) -> Vec<Step> {
    let chosen = copies(view).filter(|(name, _, copy)| {
        let is_harmless = copy.suspended_for_unknown_reason && is_resumed_after_restart(view, name)
            || copy.suspended_by_server && is_resumed_by_update(view, name);
        is_given_up(view, copy) || is_harmless && !is_older(view, name)
    });
    let steps = chosen.map(|(name, database, copy)| Step::Resume {
        replica: name.clone(),
        database: database.clone(),
        epoch: view.record.epoch,
        left_behind: copy.left_behind,
    });
    steps.collect()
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
    list(copies_where(view, name, |copy| {
        copy.is_suspended_by_person() || copy.suspended_for_unknown_reason
    }))
    .map_or_else(String::new, |names| format!(": data movement is suspended for {names}"))
}
