//! Keeps the members of the group and their modes as the spec asks for them. Each change is one
//! statement on the primary.

use super::{
    commit_quorum, databases, held_log, housekeeping, rejoin, removed, requirements, setup,
};
use crate::{
    decide::{
        Election, Step,
        backup::cutover,
        diagnose::{View, list},
        observation::{GroupFacts, Member, Replica},
        timing::INCOMPLETE_COPY_TIMEOUT,
    },
    model::{Message, Mode, ReplicaName, SecondaryConnections, quorum},
};

/// Sends JOIN to replicas that are in the primary's configuration but are not members yet. Voters
/// are added to the record first.
///
/// The primary starts automatic seeding as soon as a replica joins. If the GRANT that follows JOIN
/// is still missing, SQL Server refuses the seeding and never repeats it. Therefore the seeding
/// mode is MANUAL until the replica follows. Without a majority of voters the mode is not changed,
/// because the primary would wait for that change without an end.
pub fn joins(view: &View<'_>, record: &mut Election) -> Vec<Step> {
    let Some(own) = view.primary() else { return vec![] };
    let connected =
        |name: &ReplicaName| own.members.get(name).is_some_and(|member| member.connected);
    let there =
        own.voters().filter(|name| *name == view.record.primary() || connected(name)).count();
    let changes = there as u32 >= quorum::majority(own.voters().count() as u32);
    let mut steps = Vec::new();
    for (name, replica) in &view.observation.replicas {
        let (Some(facts), Some(member)) = (replica.facts(), own.members.get(name)) else {
            continue;
        };
        let has_keys =
            || !view.observation.awaits_certificate(name, &Vec::from_iter(own.databases.keys()));
        if member.seeded_by_hand
            && view.is_following(name)
            && has_keys()
            && !cutover::holds_seeding(view, name)
        {
            steps.push(seeding(view, name, true));
        }
        let seeds = changes && replica.mode.holds_data() && !member.seeded_by_hand;
        let may_join = facts.is_in_no_group() && setup::ready(view.observation, name);
        let needs_copies = may_join && !own.databases.is_empty();
        if seeds && (view.observation.is_restored_by_upgrade() || needs_copies) {
            steps.push(seeding(view, name, false));
            continue;
        }
        if !may_join {
            continue;
        }
        if replica.mode.votes() {
            record.count(name);
        }
        steps.push(Step::Join { replica: name.clone(), holds_data: replica.mode.holds_data() });
    }
    steps
}

/// `MODIFY REPLICA .. WITH (SEEDING_MODE = ..)`. MANUAL stops every running copy to that replica
/// (SQL Server documentation, "Automatic seeding").
fn seeding(view: &View<'_>, name: &ReplicaName, automatic: bool) -> Step {
    let primary = view.record.primary().clone();
    Step::SetSeeding { primary, replica: name.clone(), automatic, epoch: view.record.epoch }
}

/// Starts seeding again for replicas that have waited too long for a copy. The seeding mode is set to
/// MANUAL, and the next pass sets it back to AUTOMATIC. That pass sends JOIN again for the GRANT that
/// follows it. A GRANT may begin a seeding, which MANUAL would interrupt.
///
/// SQL Server never repeats a seeding that it refused, and setting AUTOMATIC alone changes nothing
/// (observed on SQL Server 2022 and 2025).
pub fn seeding_again(view: &View<'_>) -> Vec<Step> {
    let waits = |replica: &Replica| replica.incomplete_for >= INCOMPLETE_COPY_TIMEOUT;
    let without = view.observation.replicas.iter().filter(|(name, replica)| {
        waits(replica) && databases::lacks_copy(view, name) && !cutover::holds_seeding(view, name)
    });
    let again = |(name, _): (&ReplicaName, _)| {
        let member = view.primary().and_then(|own| own.members.get(name));
        match member.is_some_and(|member| member.seeded_by_hand) {
            true => Step::Join { replica: name.clone(), holds_data: true },
            false => seeding(view, name, false),
        }
    };
    without.map(again).collect()
}

/// ADD REPLICA, REMOVE REPLICA and changes of modes, until the configuration is what the spec asks
/// for.
pub fn steps(view: &View<'_>, record: &mut Election) -> Vec<Step> {
    let Some(own) = view.primary_with_members() else { return vec![] };
    let mut steps: Vec<_> = connections(view, own).collect();
    // An upgrade counts the replicas, trusts their certificates and fences them. Therefore no new one
    // is added, and none is removed, while it runs.
    let has_upgrade = view.observation.upgrade.is_some();
    let primary = view.record.primary();
    let fit = requirements::unmet(view.observation).is_none();
    for (name, mode) in &view.observation.group.replicas {
        let may_join = fit
            && !held_log::keeps_out(view, name, *mode)
            && !keeps_commits(view, name)
            && (!has_upgrade || held_log::was_given_up(view, name));
        if may_join && !own.members.contains_key(name) && setup::ready(view.observation, name) {
            if let Some(leave) = rejoin::forget_membership(view, name) {
                steps.push(leave);
                continue;
            }
            if mode.votes() {
                record.count(name);
            }
            steps.push(Step::AddReplica {
                primary: primary.clone(),
                replica: name.clone(),
                mode: *mode,
            });
        }
    }
    if has_upgrade {
        return steps;
    }
    let lowered = own.commit_quorum <= commit_quorum::wanted(view);
    for name in own.members.keys().filter(|name| may_stop_voting(view, own, name)) {
        if lowered && name != primary && !view.observation.group.replicas.contains_key(name) {
            steps.push(Step::RemoveReplica { primary: primary.clone(), replica: name.clone() });
        }
    }
    steps.extend(modes(view, own, lowered, record));
    note_voters(view, own, record);
    steps
}

/// Whether a member may lose its vote now. The voters must have stored that change first, so that
/// elections know of it even if the status is lost.
fn may_stop_voting(view: &View<'_>, own: &GroupFacts, name: &ReplicaName) -> bool {
    !own.voters().any(|voter| voter == name)
        || view.record.changing_voters.contains(name) && housekeeping::is_stored(view)
}

/// A sentence about the replicas that still have to join or to leave the group.
pub fn difference(view: &View<'_>) -> Option<String> {
    let own = view.primary()?;
    let wanted = &view.observation.group.replicas;
    let comes = wanted.keys().filter(|name| !own.members.contains_key(*name));
    let comes = comes.map(|name| match view.error_of(name) {
        _ if held_log::keeps_out(view, name, view.mode_of(name)) => {
            format!("{name} joins once a log backup has freed the primary's log")
        }
        _ if keeps_commits(view, name) => format!(
            "{name} is not added, because it may have commits that the primary lacks; to give them \
             up, run `kubectl quorate rebuild {} {name} -n {}`",
            view.observation.group.name, view.observation.group.namespace
        ),
        None => format!("{name} has yet to join"),
        Some(trouble) => format!("{name} has yet to join ({trouble})"),
    });
    let goes = own.members.keys().filter(|name| !wanted.contains_key(*name));
    let goes = goes.map(|name| match name == view.record.primary() {
        true => format!(
            "{name} has yet to leave, after a switchover that waits for redo and long transactions"
        ),
        false => format!("{name} has yet to leave"),
    });
    Some(list(comes.chain(goes))? + &view.postponed())
}

/// Changes the modes of replicas. An asynchronous replica that became primary by a forced failover
/// becomes synchronous. With an asynchronous primary no secondary is ever SYNCHRONIZED (SQL Server
/// documentation, "Availability modes"), and the primary could not hand over its role. It becomes
/// asynchronous again once it is a secondary.
fn modes(view: &View<'_>, own: &GroupFacts, lowered: bool, record: &mut Election) -> Vec<Step> {
    let primary = view.record.primary();
    let mut steps = Vec::new();
    let set = |replica: &ReplicaName, mode| Step::SetMode {
        primary: primary.clone(),
        replica: replica.clone(),
        mode,
        epoch: view.record.epoch,
    };
    for (name, member) in &own.members {
        match (member.mode, view.observation.group.replicas.get(name)) {
            (Mode::Asynchronous, _) if name == primary => {
                record.count(name);
                steps.push(set(name, Mode::Synchronous));
            }
            (Mode::Synchronous, Some(Mode::Asynchronous))
                if name != primary && lowered && may_stop_voting(view, own, name) =>
            {
                steps.push(set(name, Mode::Asynchronous));
            }
            _ => {}
        }
    }
    steps
}

/// Changes which clients may connect to secondaries, if the configuration differs from the spec.
/// Secondaries of a basic group can never be read.
fn connections<'a>(view: &'a View<'_>, own: &'a GroupFacts) -> impl Iterator<Item = Step> {
    let allowed = view.observation.group.secondary_connections;
    let differs =
        move |member: &Member| !own.basic && member.connections.is_some_and(|now| now != allowed);
    let differ = own.members.iter().filter(move |(_, member)| differs(member));
    differ.map(move |(name, _)| {
        let primary = view.record.primary().clone();
        Step::SetConnections { primary, replica: name.clone(), allowed, epoch: view.record.epoch }
    })
}

/// A sentence for users who expect readable secondaries in a basic group. A group stays basic even
/// if its instances run another edition by now.
pub fn unreadable(view: &View<'_>) -> Option<Message> {
    let wanted = view.observation.group.secondary_connections != SecondaryConnections::No;
    (wanted && view.primary().is_some_and(|own| own.basic)).then(|| {
        Message::with_remedy(
            "a group created with Standard edition stays a basic AG, without readable secondaries",
            "set spec.secondaryConnections to No, or move the database to a new group",
        )
    })
}

/// Whether a replica's way back into the group would discard commits that only it has. One that the
/// operator has removed had none, whatever the reason for which its copies are suspended now.
fn keeps_commits(view: &View<'_>, name: &ReplicaName) -> bool {
    let had_none =
        removed::as_removed(view, name).is_some() && !view.record.left_behind.contains_key(name);
    view.member(name).is_some() && !rejoin::may_lose(view, name) && !had_none
}

/// Records which voters are being added or removed, and forgets those that have been removed.
fn note_voters(view: &View<'_>, own: &GroupFacts, record: &mut Election) {
    let votes =
        |name: &ReplicaName| own.members.get(name).is_some_and(|member| member.mode.votes());
    let wanted = |name: &ReplicaName| {
        view.observation.group.replicas.get(name).is_some_and(|mode| mode.votes())
    };
    record.voters.extend(own.voters().filter(|name| !wanted(name)).cloned());
    let is_changing =
        |name: &&ReplicaName| *name != view.record.primary() && votes(name) != wanted(name);
    let changing: Vec<_> = record.voters.iter().filter(is_changing).cloned().collect();
    if own.commit_pending {
        return record.changing_voters.extend(changing);
    }
    record.changing_voters = changing.into_iter().collect();
    let stays = |name: &ReplicaName| name == view.record.primary() || votes(name) || wanted(name);
    record.voters.retain(stays);
    record.last_mut().followers.retain(stays);
    record.left_behind.retain(|name, _| stays(name));
}
