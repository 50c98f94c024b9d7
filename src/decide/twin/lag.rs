//! How far the follower is behind, and what a disaster would lose.

use super::pair::Pair;
use crate::{
    decide::diagnose::utc,
    model::{
        DatabaseName,
        twin::{Commit, State},
    },
};
use std::collections::BTreeMap;

/// Seconds between the last commit of the leader and that of the follower. 0 if that commit has arrived, so that an idle
/// database does not look late.
fn between(leader: &Commit, follower: &Commit) -> i64 {
    if follower.lsn >= leader.lsn { 0 } else { (leader.at.saturating_sub(follower.at) / 1_000).max(0) }
}

/// The lag of each database that both groups have, in seconds.
pub fn seconds<'a>(pair: &Pair<'a>) -> BTreeMap<&'a DatabaseName, i64> {
    let (Some(own), reading) = (pair.own(), pair.seen.twin.reading.as_ref()) else { return BTreeMap::new() };
    let told = |name: &DatabaseName| reading?.news.as_ref()?.commits.get(name);
    let lag = |name: &DatabaseName, here: &Commit| {
        if pair.record.state.leads() {
            let there = own.arrived.get(name).into_iter().chain(told(name)).max_by_key(|commit| commit.lsn)?;
            return Some(between(here, there));
        }
        // What the leader has committed since it was last heard of is unknown.
        let heard = reading.map(|reading| reading.told).or(pair.seen.twin.unlinked_since);
        let unknown = heard.filter(|_| !pair.is_connected() && pair.attended().is_none());
        let unknown = unknown.map(|heard| (pair.seen.at / 1_000).saturating_sub(heard));
        told(name).map(|there| between(there, here)).max(unknown)
    };
    own.commits.iter().filter_map(|(name, here)| Some((name, lag(name, here)?))).collect()
}

/// What a follower knows about a leader that is gone, in sentences. Empty while the leader runs.
pub fn evidence(pair: &Pair<'_>) -> Vec<String> {
    let is_left = pair.record.state == State::Following && !pair.twin_runs();
    let Some(own) = pair.own().filter(|_| is_left) else { return vec![] };
    let (twin, facts) = (&pair.record.twin, &pair.seen.twin);
    let since = |since: Option<i64>| since.map_or("answers".into(), |since| format!("is silent since {}", utc(since)));
    let (link, sql) = (since(facts.unlinked_since), since(facts.silence.as_ref().map(|silence| silence.since)));
    let mut lines = vec![format!("{twin} in era {}: port 5022 {link}, port 1433 {sql}", pair.record.era)];
    let told = facts.reading.as_ref().and_then(|reading| Some((utc(reading.told), &reading.news.as_ref()?.commits)));
    let time = |commit: &Commit| utc(commit.at / 1_000 - own.zone_ahead);
    for (name, here) in &own.commits {
        let there = match told.as_ref().and_then(|(at, commits)| Some((at, commits.get(name)?))) {
            Some((at, there)) if there.lsn <= here.lsn => {
                format!("; at {at} {twin} told its last commit, which is here")
            }
            Some((at, there)) => {
                format!("; at {at} {twin} had commits up to {}: these are missing", time(there))
            }
            None => String::new(),
        };
        let reach = if here.at > 0 { format!("up to {}", time(here)) } else { "without a known commit".into() };
        lines.push(format!("{name} is here {reach}{there}"));
    }
    let all = told.iter().flat_map(|(_, commits)| commits.keys());
    lines.extend(all.filter(|name| !own.commits.contains_key(*name)).map(|name| format!("{name} is not here at all")));
    let after = told.map_or("these times".into(), |(at, _)| at);
    lines.push(format!(
        "what was committed after {after} is unknown. If {twin} may still run, first take its address out of your DNS name"
    ));
    lines
}

/// The databases of a former leader whose last commit is not the one with which the twin took over. `None`: that is
/// not known.
pub fn only_here<'a>(pair: &Pair<'a>) -> Option<Vec<&'a DatabaseName>> {
    let (own, theirs) = (pair.own()?, pair.theirs().filter(|theirs| theirs.state.takes_writes())?);
    let taken = &theirs.change.as_ref()?.commits;
    let is_same = |name: &&DatabaseName| own.commits.get(*name).is_some_and(|here| taken.get(*name) == Some(here));
    Some(pair.databases().filter(|name| !is_same(name)).collect())
}
