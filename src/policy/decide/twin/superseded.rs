//! Proves that the leader has every commit in the follower's databases. Joining a new distributed
//! AG drops and reseeds those databases, so the follower joins only with that proof.

use super::{copies, pair::Pair};
use crate::{
    decide::{
        observation::twin::{Heartbeat, OwnInstance},
        proof::{KeptCopy, Proof, Successor, superseded},
        role,
    },
    model::{
        DatabaseName,
        position::find,
        twin::{TwinRecord, TwinState},
    },
};

/// The proof that a follower's instance may drop its copy of database `name`, or else the reason to
/// keep the copy.
pub fn proof(
    pair: &Pair<'_>,
    leader: &Heartbeat,
    instance: &OwnInstance,
    name: &DatabaseName,
) -> Result<Proof, KeptCopy> {
    let successor = successor(pair, leader, instance, name);
    superseded(instance.facts.position(name), pair.record.twin.as_str(), successor)
}

fn successor(
    pair: &Pair<'_>,
    leader: &Heartbeat,
    instance: &OwnInstance,
    name: &DatabaseName,
) -> Successor {
    let record = pair.record;
    if record.discards() {
        return Successor::Vouched(
            "its unreplicated commits are SQL Server's own, or were discarded by a Failover",
        );
    }
    if role::permissions(pair.observation).is_disposable {
        return Successor::Vouched(
            "no user has written to this stage, and its leader requested reseeding",
        );
    }
    if !leader.commits.contains_key(name) {
        return Successor::Missing;
    }
    if copies::is_from_backups(pair, instance, name) {
        return Successor::Vouched(
            "it was restored from the leader's backups, and has never joined",
        );
    }
    let Some(position) = find(&leader.positions, name).cloned() else { return Successor::Unknown };
    if pair.heartbeat_if(TwinState::leads).is_some()
        && let Some(proven) = find(&record.proven, name)
    {
        return Successor::Since { position, proven: proven.clone() };
    }
    let commit = instance.commits.get(name).filter(|commit| commit.at > 0);
    let followed =
        commit.map_or(0, |commit| commit.at - instance.zone_ahead * 1_000).max(record.since);
    let is_unbroken = leader.unbroken_since.is_some_and(|since| since <= followed)
        || commit == leader.commits.get(name);
    if record.state == TwinState::SteppingDown && is_unbroken {
        return Successor::Vouched("the leader has taken over with every commit of this group");
    }
    Successor::At { position, is_unbroken }
}

/// Why a follower keeps its database copies although the leader has asked for reseeding. This is
/// only for messages: even after `None`, dropping a copy needs [`take_link`] and [`proof`].
pub fn why_kept(pair: &Pair<'_>) -> Option<KeptCopy> {
    let (theirs, leader) =
        pair.twin_heartbeat().filter(|(theirs, _)| theirs.state.leads() && !pair.leads())?;
    if theirs.link != pair.record.link {
        return judge_all(pair, leader, pair.own()?).err();
    }
    if pair.links().next().is_some() {
        return None;
    }
    pair.observation.twin.instances.values().find_map(|instance| {
        copies::to_drop(pair, leader, instance)
            .into_iter()
            .find_map(|name| proof(pair, leader, instance, name).err())
    })
}

fn judge_all(
    pair: &Pair<'_>,
    leader: &Heartbeat,
    own: &OwnInstance,
) -> Result<Vec<Proof>, KeptCopy> {
    let outside = copies::restoring_unjoined(own).filter(|name| leader.commits.contains_key(*name));
    let all = pair.databases().chain(copies::joined(own)).chain(outside);
    all.map(|name| proof(pair, leader, own, name)).collect()
}

/// The follower's twin record, switched to the leader's new distributed AG. The switch reseeds the
/// follower, so it is made only if the leader has every commit of the follower's databases.
pub fn take_link(pair: &Pair<'_>) -> Option<TwinRecord> {
    let (theirs, leader) = pair.twin_heartbeat()?;
    if theirs.state != TwinState::Leading
        || theirs.era != pair.record.era
        || theirs.link == pair.record.link
    {
        return None;
    }
    let proofs = judge_all(pair, leader, pair.fresh_primary()?).ok()?;
    let proven = leader
        .positions
        .iter()
        .filter(|position| proofs.iter().any(|proof| proof.copy.database == position.database));
    Some(TwinRecord { link: theirs.link, proven: proven.cloned().collect(), ..pair.record.clone() })
}

/// The time since which this group cannot have lost a commit, in Unix milliseconds. Since then, the
/// primary or a data replica that follows it has been running without a restart, and no failover
/// was forced.
pub fn unbroken_since(pair: &Pair<'_>) -> Option<i64> {
    let election = pair.view.record;
    let with_data = pair.observation.members().filter(|(name, ..)| {
        let has_log = *name == election.primary() || pair.view.is_following(name);
        has_log && pair.view.mode_of(name).holds_data()
    });
    let started = with_data.map(|(_, facts, _)| facts.server.started).min()?;
    Some(if election.cause.forced.is_some() {
        started.max(election.times.opened?)
    } else {
        started
    })
}
