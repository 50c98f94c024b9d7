//! Chooses the remedy that helps the group most, among those for its replicas.

use super::{
    commands::{plugin, set_commit_quorum},
    replica,
};
use crate::{
    decide::{
        Reason,
        diagnose::{View, list},
        failover::{
            forced, switchover,
            unhealthy::{self, KeptPrimary},
        },
        pages, volumes,
    },
    model::{ReplicaName, diagnosis::Remedy, quorum::Quorum},
};

const NO_ELECTION: [Reason; 4] = [
    Reason::TooFewAnswers,
    Reason::NotSynchronized,
    Reason::FollowerNotRecorded,
    Reason::EngineRefused,
];

/// Whether the reason only says that a replica is not in order. Without a remedy for that replica,
/// there is nothing to do yet.
pub fn is_about_replicas(reason: Reason) -> bool {
    reason.rank().is_some()
        || NO_ELECTION.contains(&reason)
        || matches!(
            reason,
            Reason::Suspended
                | Reason::PrimaryUnreachable
                | Reason::PrimaryUnhealthy
                | Reason::NotOnline
                | Reason::WaitingForReplica
                | Reason::WaitingForPods
        )
}

/// The remedy and its alternatives. `None`: the cause is of another kind.
pub fn remedies(view: &View<'_>, reason: Reason, available: Reason) -> Option<Vec<Remedy>> {
    let fail_over = || {
        let action = "fail over, which happens only if no commit is lost";
        vec![Remedy::command(action, plugin(view, "failover", ""))]
    };
    Some(match (reason, available) {
        (Reason::Paused, _) => {
            vec![Remedy::command("let Quorate manage it again", plugin(view, "resume", ""))]
        }
        (Reason::Hibernated, _) => {
            let wake = Remedy::command("start its pods", plugin(view, "wake", ""));
            vec![wake.only_if("it is needed")]
        }
        (Reason::ManualFailoverOnly | Reason::AntiFlap, _) => fail_over(),
        _ if NO_ELECTION.contains(&reason) => for_election(view),
        (Reason::PrimaryUnhealthy, _) | (_, Reason::PrimaryUnhealthy | Reason::NotOnline) => {
            match unhealthy::why_kept(view)? {
                KeptPrimary::Level(_) | KeptPrimary::Manual(_) | KeptPrimary::Repeated(_)
                    if unhealthy::has_successor(view) =>
                {
                    fail_over()
                }
                KeptPrimary::Early(_) | KeptPrimary::TooSoon | KeptPrimary::Restarts => vec![],
                _ => for_kept_primary(view),
            }
        }
        (Reason::PrimaryUnreachable, _) => replica::remedies(view, view.record.primary()),
        (_, Reason::CommitQuorumLost) => {
            for_any_replica(view).into_iter().chain(lower_commit_quorum(view)).collect()
        }
        (_, Reason::ConfigurationQuorumLost) => for_any_replica(view),
        (Reason::VolumeTerminating, _) => for_deleted_claims(view),
        (Reason::Waking, _) if has_no_database(view) => for_lost_volumes(view),
        (
            Reason::WaitingForPods | Reason::SettingUp | Reason::CreatingGroup | Reason::Waking,
            _,
        ) => for_any_replica(view),
        _ if is_about_replicas(reason) => for_any_replica(view),
        _ => return None,
    })
}

/// The remedies of the first of these replicas that has any. A command comes before what a person
/// has to do by hand.
fn first_of<'a>(view: &View<'_>, names: impl Iterator<Item = &'a ReplicaName>) -> Vec<Remedy> {
    let all = names.map(|name| replica::remedies(view, name));
    let rank = |remedies: &Vec<Remedy>| {
        remedies.first().map(|first| (first.condition.is_some(), first.command.is_none()))
    };
    all.filter(|remedies| !remedies.is_empty()).min_by_key(rank).unwrap_or_default()
}

/// Voters come first.
fn for_any_replica(view: &View<'_>) -> Vec<Remedy> {
    let of = |votes: bool| {
        let names = view.needed().filter(|(_, replica)| replica.mode.votes() == votes);
        first_of(view, names.map(|(name, _)| name))
    };
    let of_voters = of(true);
    let remedies = if of_voters.is_empty() { of(false) } else { of_voters };
    let waits_for_primary = pages::is_damaged(view.observation, view.record.primary())
        && view.observation.wanted().any(|(name, _)| replica::needs_seeding(view, name));
    if remedies.is_empty() && waits_for_primary { for_pages(view) } else { remedies }
}

/// For an unhealthy primary that no secondary can replace.
fn for_kept_primary(view: &View<'_>) -> Vec<Remedy> {
    let primary = view.record.primary();
    let others = first_of(view, view.observation.replicas.keys().filter(|name| *name != primary));
    if others.is_empty() { vec![replica::restart(view, primary)] } else { others }
}

/// SQL Server accepts the change only from a primary that a majority follows.
fn lower_commit_quorum(view: &View<'_>) -> Option<Remedy> {
    let followers = view.connected_to_primary().into_iter().cloned().collect();
    let synchronized = view.synchronized_secondaries().count() as u32;
    let is_possible = view.is_majority(view.record.primary(), &followers)
        && view.observation.group.wanted_commit_quorum() > synchronized;
    let action = format!(
        "lower the commit quorum to {synchronized} for now; a failure may then lose commits"
    );
    let remedy = Remedy::command(action, set_commit_quorum(view, synchronized));
    is_possible.then(|| remedy.only_if("clients cannot wait"))
}

/// For a group without a primary, in which no replica may be promoted.
fn for_election(view: &View<'_>) -> Vec<Remedy> {
    let primary = view.record.primary();
    let voters = view.voter_names();
    let mut silent: Vec<_> = voters.iter().filter(|name| view.facts(name).is_none()).collect();
    silent.sort_by_key(|name| *name != primary);
    let force = forced::best_target(view).map(|target| {
        let mut action = format!("promote {target}, and lose any commits that it lacks");
        if voters.len() <= 2 * silent.len() && !silent.is_empty() {
            action += "; clients can then only read, until another replica is back";
        }
        Remedy::command(action, plugin(view, "force", &format!("--to {target}")))
    });
    if silent.is_empty() {
        return match force {
            Some(force) if view.missing().is_empty() => vec![force],
            Some(force) => vec![force, old_volumes().only_if("they are left")],
            None if view.missing().is_empty() => vec![],
            None => for_lost_volumes(view),
        };
    }
    let mut remedies = first_of(view, silent.iter().copied());
    if remedies.iter().all(|remedy| remedy.condition.is_some()) {
        let names = list(&silent).unwrap_or_default();
        remedies.insert(0, Remedy::by_hand(format!("wait for {names} to answer, and look again")));
        // A replica that is starting is worth the wait.
        if silent.iter().any(|name| view.is_starting(name)) {
            return remedies;
        }
    }
    remedies.extend(former_commit_quorum(view));
    let condition = "the others are down, and cannot come back in time";
    remedies.extend(force.map(|remedy| remedy.only_if(condition)));
    remedies
}

fn old_volumes() -> Remedy {
    Remedy::by_hand("bring the former volumes back")
}

fn has_no_database(view: &View<'_>) -> bool {
    let observation = view.observation;
    let mut answers = observation.data_replicas().map(|(_, replica)| replica.facts());
    !observation.known_databases.is_empty()
        && answers.all(|facts| facts.is_some_and(|facts| facts.databases.is_empty()))
}

/// A restore is advised only if every replica is seen to be empty.
fn for_lost_volumes(view: &View<'_>) -> Vec<Remedy> {
    let observation = view.observation;
    let silent = observation.data_replicas().filter(|(_, replica)| replica.facts().is_none());
    let of_silent = first_of(view, silent.map(|(name, _)| name));
    if !of_silent.is_empty() {
        return of_silent;
    }
    if !has_no_database(view) {
        return vec![old_volumes()];
    }
    if observation.backup_spec().is_none() {
        return vec![Remedy::by_hand("no replica has a database; bring the former volumes back")];
    }
    let restore = Remedy::by_hand(
        "no replica has a database; unless the former volumes are left, delete the group and its \
         new PVCs, and apply it again with spec.restoreFrom: {}, which loses what no backup has",
    );
    vec![restore, old_volumes().only_if("they still exist")]
}

/// An election needs more voters if the spec asks for commit quorum 0, which may be in force.
fn former_commit_quorum(view: &View<'_>) -> Option<Remedy> {
    let configured = Quorum { commit_quorum: view.configured_commit_quorum(), ..view.quorum() };
    let would_do = view.observation.group.commit_quorum.unwrap_or_default() == 0
        && !view.enough_answer()
        && configured.is_met_by(view.voting());
    let remedy = Remedy::command("set it back to 1 for this failover", set_commit_quorum(view, 1));
    let condition = "the spec has lowered the commit quorum after the primary was lost";
    would_do.then(|| remedy.only_if(condition))
}

/// Replaces the volumes of the first of these replicas. The primary has to hand over before.
fn replace_volumes(view: &View<'_>, names: &[&ReplicaName]) -> Option<Remedy> {
    let primary = view.record.primary();
    if let Some(secondary) = names.iter().find(|name| **name != primary) {
        return replica::rebuild(view, secondary);
    }
    let target = switchover::successor(view)?;
    let action = format!("switch over to {target}, so that {primary} can be rebuilt");
    Some(Remedy::command(action, plugin(view, "failover", &format!("--to {target}"))))
}

/// For replicas of which some claims are being deleted, and others are not.
fn for_deleted_claims(view: &View<'_>) -> Vec<Remedy> {
    let names = volumes::losing_some_claims(view.observation);
    Vec::from_iter(replace_volumes(view, &names).filter(|_| !names.is_empty()))
}

/// A copy is seeded from the primary, so that one has to be intact first.
pub fn for_pages(view: &View<'_>) -> Vec<Remedy> {
    let observation = view.observation;
    let primary = view.record.primary();
    let names = match pages::is_damaged(observation, primary) {
        true => vec![primary],
        false => pages::unclean(observation),
    };
    let check = "run DBCC CHECKDB, and restore the pages or the database from backups";
    vec![replace_volumes(view, &names).unwrap_or_else(|| Remedy::by_hand(check))]
}
