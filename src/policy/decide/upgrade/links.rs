//! What is left of links, and of their promotion, on the replicas of a group.

use super::{Action, DropAs, LinkProbe, LinkStep, observation::Participant, view::sql};
use crate::{
    decide::distributed::{CopyFacts, is_link_of},
    model::{DatabaseName, GroupName, ReplicaName, twin::link_number},
};
use std::collections::BTreeSet;

/// Drops the links of an upgrade's attempts on the side that leads. Only its primary has them.
pub fn drops(group: &Participant, upgrade: &str) -> Vec<Action> {
    drops_as(group, |link| is_link_of(upgrade, link), DropAs::Leading)
}

/// Does the same for any links, where the caller says what is dropped with them.
pub fn drops_as(
    group: &Participant,
    is_chosen: impl Fn(&GroupName) -> bool,
    as_what: DropAs,
) -> Vec<Action> {
    let all = group.facts.iter().filter(|(_, facts)| facts.leads());
    let all = all.flat_map(|(name, facts)| facts.links.keys().map(move |link| (name, link)));
    let drop = |(name, link): (_, &GroupName)| {
        sql(group, name, LinkStep::DropLink { link: link.clone(), as_what })
    };
    all.filter(|(_, link)| is_chosen(link)).map(drop).collect()
}

/// The links that may be listed where a script runs. Each replica may become primary, and still
/// lists the links that its group has dropped.
pub fn known_to_script(stage: &Participant, own: GroupName) -> Vec<GroupName> {
    let listed = stage.facts.values().flat_map(|facts| facts.listed_links.iter().cloned());
    let of_twin = stage.facts.values().flat_map(to_twin);
    let all: BTreeSet<_> = listed.chain(of_twin).chain([own]).collect();
    all.into_iter().collect()
}

/// Resumes copies that a promotion left suspended, on replicas of the group that answer. The
/// primary's own copies come first, since the other replicas receive their data from it.
///
/// A forced failover of the group suspends copies in the same way. So once users write there,
/// only the replicas that the group calls resumable are resumed.
pub fn resumes(group: &Participant, has_users: bool) -> Vec<Action> {
    let Some((primary, its)) = group.primary() else { return vec![] };
    let is_due = |name: &ReplicaName, copy: &CopyFacts| {
        let is_resumable = group.resumable.iter().any(|listed| listed == name.as_str());
        copy.suspended && (is_resumable || !has_users)
    };
    let resume = |name: &ReplicaName, database: &DatabaseName| {
        sql(group, name, LinkStep::Resume { database: database.clone() })
    };
    let own = its
        .databases
        .iter()
        .filter(|(_, facts)| facts.own.as_ref().is_some_and(|own| is_due(primary, own)));
    let first: Vec<_> = own.map(|(database, _)| resume(primary, database)).collect();
    if !first.is_empty() {
        return first;
    }
    let answering = its.members().filter(|(name, _)| group.facts.contains_key(*name));
    let suspended = answering.flat_map(|(name, member)| {
        let copies = member.databases.iter().filter(|(_, copy)| is_due(name, copy));
        copies.map(|(database, _)| resume(name, database))
    });
    suspended.collect()
}

/// The links to a twin that an instance has.
pub fn to_twin(facts: &LinkProbe) -> impl Iterator<Item = GroupName> {
    facts.links.keys().filter(|link| link_number(link).is_some()).cloned()
}

/// A link of a group that is neither the upgrade's own nor one to a twin.
pub fn foreign<'a>(group: &'a Participant, upgrade: &str) -> Option<&'a GroupName> {
    let mut links = group.facts.values().flat_map(|facts| facts.links.keys());
    links.find(|link| !is_link_of(upgrade, link) && link_number(link).is_none())
}
