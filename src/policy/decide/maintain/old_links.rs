//! Links of upgrades and twins that are over. A secondary cannot drop a link, and it is not known
//! whether one that it still lists comes back when it is promoted.

use crate::{
    decide::{
        Reason, Step,
        diagnose::View,
        distributed::{is_link_of, is_link_of_upgrade},
        part::{Concern, PartPlan},
        role, twin,
    },
    model::{GroupName, GroupRole, Message, Role, twin::link_number},
};

/// The links of the primary that nothing looks after, with the role of this side.
fn all<'a>(view: &View<'a>) -> impl Iterator<Item = (&'a GroupName, Role)> {
    let observation = view.observation;
    let is_old = move |link: &GroupName| match &observation.upgrade {
        Some(upgrade) if is_link_of(&upgrade.uid, link) => false,
        _ if link_number(link).is_some() => {
            !observation.group.failover_only && !twin::is_involved(observation)
        }
        _ => is_link_of_upgrade(link),
    };
    let links = view.serving().into_iter().flat_map(|own| &own.links);
    links.filter(move |(link, _)| is_old(link)).map(|(link, role)| (link, *role))
}

/// A link that this side leads holds the log, and is dropped. One that it follows makes the
/// databases read-only, and they would be RESTORING after a DROP.
pub fn plan(view: &View<'_>) -> PartPlan {
    let primary = view.record.primary();
    let led = all(view).filter(|(_, role)| *role == Role::Primary);
    let drops = led.map(|(link, _)| Step::drop_link(primary, link));
    let has_users = role::of(view.observation) == GroupRole::Production;
    let followed = all(view).find(|(_, role)| has_users && *role == Role::Secondary);
    let problem = followed.map(|(link, _)| {
        Message::with_remedy(
            format!("{primary} follows distributed AG {link}, which was dropped, and cannot write"),
            format!(
                "switch over to another replica; or run ALTER AVAILABILITY GROUP {} \
                 FORCE_FAILOVER_ALLOW_DATA_LOSS there, which loses nothing without another side",
                link.quoted()
            ),
        )
    });
    PartPlan::default().retries(drops).waits_as(Concern::Databases, Reason::NotOnline, problem)
}
