//! Damaged pages. SQL Server repairs most of them from another replica without a word to clients
//! (SQL Server docs, "Automatic page repair"), so a failing disk stays hidden.

use super::{
    Observation, Reason,
    diagnose::list,
    observation::{PageCounts, Pages},
};
use crate::model::{Message, ReplicaName};

/// How good a replica's volume is known to be, the best first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum PageDamage {
    /// None is known.
    #[default]
    None,
    Repaired,
    Unrepaired,
}

fn of_replica<'a>(observation: &'a Observation, name: &ReplicaName) -> Option<&'a Pages> {
    observation.pages.get(name)?.as_ref().ok()
}

pub fn damage(observation: &Observation, name: &ReplicaName) -> PageDamage {
    let all = of_replica(observation, name).into_iter().flat_map(|pages| pages.values());
    let of = |counts: &PageCounts| match counts {
        PageCounts { damaged: 1.., .. } => PageDamage::Unrepaired,
        PageCounts { repaired: 1.., .. } => PageDamage::Repaired,
        _ => PageDamage::None,
    };
    all.map(of).max().unwrap_or_default()
}

/// `None`: none is known.
pub fn count_damaged(observation: &Observation, name: &ReplicaName) -> Option<i64> {
    let all = of_replica(observation, name)?.values();
    Some(all.fold(0_i64, |sum, counts| sum.saturating_add(counts.damaged))).filter(|sum| *sum > 0)
}

pub fn is_damaged(observation: &Observation, name: &ReplicaName) -> bool {
    damage(observation, name) == PageDamage::Unrepaired
}

/// The replicas with damaged or repaired pages, the worst first.
pub fn unclean(observation: &Observation) -> Vec<&ReplicaName> {
    let mut names: Vec<_> = observation.wanted().map(|(name, _)| name).collect();
    names.retain(|name| damage(observation, name) != PageDamage::None);
    names.sort_by_key(|name| std::cmp::Reverse(damage(observation, name)));
    names
}

pub fn problem(observation: &Observation) -> Option<(Reason, Message)> {
    let names = unclean(observation);
    let reason = match is_damaged(observation, names.first()?) {
        true => Reason::PagesDamaged,
        false => Reason::PagesRepaired,
    };
    let copies = names.into_iter().flat_map(|name| {
        let databases = of_replica(observation, name).into_iter().flatten();
        databases.map(move |(database, counts)| match counts.damaged {
            0 => format!("{database} on {name} ({} repaired within a week)", counts.repaired),
            damaged => format!("{database} on {name} ({damaged} not repaired)"),
        })
    });
    let copies = list(copies.take(10))?;
    let message = format!("SQL Server has found damaged pages, so a disk may be failing: {copies}");
    Some((reason, message.into()))
}

/// Condition `PagesIntact`.
pub fn condition(observation: &Observation) -> (Option<bool>, Reason, Message) {
    if let Some((reason, message)) = problem(observation) {
        return (Some(false), reason, message);
    }
    let mut unread = Vec::new();
    for (name, _) in observation.data_replicas() {
        match observation.pages.get(name) {
            Some(Ok(_)) => {}
            Some(Err(why)) => {
                let message = format!("reading the suspect pages of {name} fails: {why}");
                return (None, Reason::ReadFails, message.into());
            }
            None => unread.push(name),
        }
    }
    match list(unread) {
        Some(names) => (None, Reason::NotRead, format!("not read yet: {names}").into()),
        None => (Some(true), Reason::Healthy, "no replica has reported a damaged page".into()),
    }
}
