//! What is left of links, and of their promotion, on the replicas of a group.

use super::{Action, DropAs, LinkProbe, LinkStep, observation::Participant, view::sql};
use crate::{
    decide::distributed::CopyFacts,
    model::{DatabaseName, GroupName, ReplicaName, twin::link_number},
};

/// Drops a link on the replicas of the side that leads, where its definition still exists. The
/// primary comes first.
pub fn drops(group: &Participant, link: &GroupName) -> Vec<Action> {
    drops_as(group, link, DropAs::Leading)
}

/// Does the same, where the caller says what is dropped with the primary's definition.
pub fn drops_as(group: &Participant, link: &GroupName, primary: DropAs) -> Vec<Action> {
    let having = group.facts.iter().filter(|(_, facts)| facts.links.contains_key(link));
    let drop = |name: &ReplicaName, as_what| {
        sql(group, name, LinkStep::DropLink { link: link.clone(), as_what })
    };
    let (leading, others): (Vec<_>, Vec<_>) = having.partition(|(_, facts)| facts.leads());
    if leading.is_empty() {
        return others.into_iter().map(|(name, _)| drop(name, DropAs::Leftover)).collect();
    }
    leading.into_iter().map(|(name, _)| drop(name, primary)).collect()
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
pub fn foreign<'a>(group: &'a Participant, own: &GroupName) -> Option<&'a GroupName> {
    let mut links = group.facts.values().flat_map(|facts| facts.links.keys());
    links.find(|link| *link != own && link_number(link).is_none())
}
