//! How far the follower is behind, and what a disaster would lose.

use super::pair::Pair;
use crate::{
    decide::{Observation, diagnose::utc, distributed::Writes},
    model::{
        DatabaseName, Lsn,
        twin::{Commit, Commits, TwinState},
    },
};
use std::collections::BTreeMap;

/// Two system views may report times for the same commit that differ by this many milliseconds,
/// because `datetime` has a resolution of 1/300 s.
const COMMIT_TIME_MARGIN_MS: u64 = 4;

/// The last commit of a database at the leader and at the follower.
fn last_commits<'a>(pair: &Pair<'a>, name: &DatabaseName) -> Option<(&'a Commit, &'a Commit)> {
    let own = pair.own()?;
    let reported = pair.observation.twin.last_heartbeat().and_then(|last| last.commits.get(name));
    let here = own.commits.get(name)?;
    if !pair.leads() {
        return Some((reported?, here));
    }
    let known = own.arrived.get(name).into_iter().chain(reported);
    Some((here, known.max_by_key(|commit| commit.lsn)?))
}

/// For each database, the last time at which the follower was known to have every commit of the
/// leader. The leader uses `asked_at`, when its probe was sent, because commits may have happened
/// while the probe ran.
pub fn in_sync_at(observation: &Observation, asked_at: i64) -> BTreeMap<DatabaseName, i64> {
    let Some((pair, own)) =
        Pair::observed(observation).and_then(|pair| Some((pair, pair.fresh_primary()?)))
    else {
        return observation.twin.in_sync_at.clone();
    };
    let now = if pair.leads() {
        Some(asked_at)
    } else {
        observation.twin.reading.as_ref().map(|reading| reading.written_at)
    };
    let at = |name| match last_commits(&pair, name) {
        Some((leader, follower)) if follower.lsn >= leader.lsn => now,
        _ => observation.twin.in_sync_at.get(name).copied(),
    };
    own.commits.keys().filter_map(|name| Some((name.clone(), at(name)?))).collect()
}

/// The lag of each database that both groups have: the seconds between their last commits. The lag
/// is capped at the time since the follower last had every commit, so that the first commit after
/// an idle period does not look late.
pub fn seconds<'a>(pair: &Pair<'a>) -> BTreeMap<&'a DatabaseName, i64> {
    let facts = &pair.observation.twin;
    let since = |at| pair.observation.since(at).as_secs() as i64;
    // A disconnected follower does not know the leader's newer commits, so its lag is at least the
    // time since the last contact.
    let is_cut_off = !pair.leads() && !pair.is_connected() && pair.twin_heartbeat().is_none();
    let heard = facts.reading.as_ref().map(|reading| reading.written_at).or(facts.unlinked_since);
    let lag = |name| {
        let known =
            last_commits(pair, name).map(|(leader, follower)| match follower.lsn >= leader.lsn {
                true => 0,
                false => (leader.at.saturating_sub(follower.at) / 1_000).max(0),
            });
        let most = facts.in_sync_at.get(name).copied().map_or(i64::MAX, since);
        let cut_off_for = if is_cut_off { heard.map(since) } else { None };
        known.map(|known| known.min(most)).max(cut_off_for)
    };
    pair.own()
        .into_iter()
        .flat_map(|own| own.commits.keys())
        .filter_map(|name| Some((name, lag(name)?)))
        .collect()
}

/// The lines of `status.twin.evidence`: what a follower knows about the commits of a lost leader.
/// Empty while the leader runs.
pub fn evidence(pair: &Pair<'_>) -> Vec<String> {
    if !pair.is_following() || pair.twin_runs() {
        return vec![];
    }
    let Some(own) = pair.own() else { return vec![] };
    let twin = &pair.record.twin;
    let facts = &pair.observation.twin;
    let since = |since: Option<i64>| {
        since.map_or("answers".into(), |since| format!("is unreachable since {}", utc(since)))
    };
    let link = since(facts.unlinked_since);
    let sql = since(facts.silence.as_ref().map(|silence| silence.since));
    let mut lines =
        vec![format!("{twin} in era {}: port 5022 {link}, port 1433 {sql}", pair.record.era)];
    if pair.twin_record().is_some_and(|theirs| theirs.state.takes_writes()) {
        lines.push(format!(
            "{twin} is reachable and may accept writes, but its operator is not responding and \
             will not fence it"
        ));
    }
    let reported = facts
        .reading
        .as_ref()
        .and_then(|reading| Some((utc(reading.written_at), &reading.heartbeat.as_ref()?.commits)));
    let time = |commit: &Commit| utc(commit.at / 1_000 - own.zone_ahead);
    for (name, here) in &own.commits {
        let there = match reported.as_ref().and_then(|(at, commits)| Some((at, commits.get(name)?)))
        {
            Some((at, there)) if there.lsn <= here.lsn => {
                format!("; this includes the last commit {twin} reported at {at}")
            }
            Some((at, there)) => format!(
                "; at {at} {twin} had commits up to {}, which are missing here",
                time(there)
            ),
            None => String::new(),
        };
        let reach = if here.at > 0 {
            format!("commits up to {}", time(here))
        } else {
            "no known commit".into()
        };
        lines.push(format!("the local {name} has {reach}{there}"));
    }
    let all = reported.iter().flat_map(|(_, commits)| commits.keys());
    lines.extend(
        all.filter(|name| !own.commits.contains_key(*name))
            .map(|name| format!("{name} has no local copy")),
    );
    let after = reported.map_or("these times".into(), |(at, _)| at);
    lines.push(format!(
        "commits after {after} are unknown. If {twin} may still be running, first remove its \
         address from your DNS name"
    ));
    lines
}

/// The last commit of each database that the other twin had when it became the leader.
fn takeover_commits<'a>(pair: &Pair<'a>) -> Option<&'a Commits> {
    Some(&pair.twin_record().filter(|theirs| theirs.state.takes_writes())?.change.as_ref()?.commits)
}

/// For each database of a superseded leader, the LSN of the last commit that the new leader has.
/// The probe searches the log after that LSN for client writes, and [`only_here`] uses the result.
pub fn commits_to_check(observation: &Observation) -> BTreeMap<DatabaseName, Lsn> {
    let pair =
        Pair::observed(observation).filter(|pair| pair.record.state == TwinState::Superseded);
    pair.and_then(|pair| takeover_commits(&pair))
        .into_iter()
        .flatten()
        .map(|(name, commit)| (name.clone(), commit.lsn))
        .collect()
}

/// The databases of a former leader that may have client commits which the new leader lacks. SQL
/// Server's internal commits do not count. `None`: the new leader's last commits at the takeover
/// are unknown.
pub fn only_here<'a>(pair: &Pair<'a>) -> Option<Vec<&'a DatabaseName>> {
    let own = pair.own()?;
    let taken = takeover_commits(pair)?;
    let ends_with = |name: &DatabaseName, commit: &Commit| {
        // Diverged logs can have different commits at the same LSN, so the commit times are
        // compared too.
        let log = own.facts.logs.get(name).filter(|log| log.since == commit.lsn);
        let at = log.and_then(|log| log.since_at);
        let has_it = at.is_some_and(|at| at.abs_diff(commit.at) <= COMMIT_TIME_MARGIN_MS);
        own.commits.get(name) == Some(commit)
            || has_it && own.facts.writes_since(name, commit.lsn) == Writes::None
    };
    let is_taken = |name: &DatabaseName| taken.get(name).is_some_and(|last| ends_with(name, last));
    Some(pair.databases().filter(|name| !is_taken(name)).collect())
}
