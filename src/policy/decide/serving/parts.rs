//! The parts of the work while a primary serves. A feature is one entry of [`PARTS`].

use super::secondaries;
use crate::{
    decide::{
        Election, Reason, Step,
        backup::{cutover, restore, upload},
        clone,
        diagnose::View,
        failover::unhealthy,
        maintain::{
            commit_quorum, copied_passwords, databases, fence, geo_link, held_log,
            housekeeping::{self, is_stored, store_settled},
            membership, old_links, partial_copies, passwords, rejoin, removed, requirements,
            routing, session_timeout, setup, suspended, unlisted, unused_log,
        },
        managed::{self, spec_login},
        only_copies,
        part::{Concern, PartPlan, Wave},
        reverted, role,
        rollout::template,
        twin, versions,
    },
    model::{ReplicaName, Role, Writers},
};

#[derive(PartialEq, Eq)]
pub enum Runs {
    Always,
    /// Not while no valid spec is known, and the operator only fails the group over.
    WithSpec,
}

pub type PlanPart = fn(&View<'_>, &mut Election) -> PartPlan;

/// Parts that change the record come before `stored_record`, which writes it. No other order
/// matters here: [`Wave`] orders the chain, and [`Concern`] the messages.
pub const PARTS: &[(Runs, PlanPart)] = &[
    (Runs::Always, followers),
    (Runs::Always, health),
    (Runs::WithSpec, members),
    (Runs::WithSpec, commit_quorum::plan),
    (Runs::WithSpec, restored_databases),
    (Runs::WithSpec, |view, _| PartPlan::work(session_timeout::steps(view))),
    (Runs::Always, copies),
    (Runs::Always, instances),
    (Runs::Always, group_role),
    (Runs::Always, late_commits),
    (Runs::Always, suspended_copies),
    (Runs::Always, partial_copies::plan),
    (Runs::WithSpec, copied_passwords::plan),
    (Runs::Always, stored_record),
    (Runs::WithSpec, certificates),
    (Runs::WithSpec, new_databases),
    (Runs::WithSpec, |view, _| PartPlan::default().retries(unused_log::steps(view))),
    (Runs::WithSpec, logins),
    (Runs::WithSpec, |view, _| PartPlan::work(managed::steps(view))),
    (Runs::Always, existing_databases),
    (Runs::Always, services),
    (Runs::Always, twin_link),
    (Runs::Always, |view, _| PartPlan::work(geo_link::give_up(view).unwrap_or_default())),
    (Runs::Always, |view, _| old_links::plan(view)),
    (Runs::Always, |view, _| fence::plan(view)),
];

/// Records who follows the primary, and lets replicas join.
fn followers(view: &View<'_>, record: &mut Election) -> PartPlan {
    let primary = view.record.primary();
    let returned = view.returned();
    returned.iter().for_each(|name| record.count(name));
    reverted::admit_candidates(view, record);
    let leadership = record.last_mut();
    leadership.followers.extend(view.followers_of(primary).into_iter().chain(returned));
    // A replica with a new volume does not follow the primary yet, even if the record names it.
    leadership.followers.retain(|name| view.facts(name).is_none_or(|facts| facts.group.is_some()));
    // A user may have restarted the primary and promoted it again. Then it runs in another process.
    leadership.process = view.process_of(primary).or(leadership.process.take());
    let steps = membership::joins(view, record);
    // Like every change of a replica, this one may disconnect the replica for a moment.
    let resumes_seeding = steps.iter().find_map(|step| match step {
        Step::SetSeeding { replica, automatic: true, .. } => {
            Some(format!("automatic seeding is being turned on for {replica}"))
        }
        _ => None,
    });
    PartPlan::work(steps).waits_as(Concern::Members, Reason::Seeding, resumes_seeding)
}

fn health(view: &View<'_>, record: &mut Election) -> PartPlan {
    unhealthy::forget(view, record);
    PartPlan::work(unhealthy::restart_former(view))
        .waits(Concern::Primary, unhealthy::problem(view))
}

fn members(view: &View<'_>, record: &mut Election) -> PartPlan {
    let collation = requirements::other_collation(view.observation, |_| true);
    clone::allow_twin(view.observation, record);
    let mut steps = membership::steps(view, record);
    steps.extend(held_log::give_up(view).into_iter().flatten());
    removed::remember(view, record, &steps, |name| databases::is_in_order(view, name));
    PartPlan::work(steps)
        .waits_as(Concern::Members, Reason::ReplicasDiffer, membership::difference(view))
        .waits_as(Concern::Members, Reason::Unsupported, membership::unreadable(view).or(collation))
}

fn restored_databases(view: &View<'_>, record: &mut Election) -> PartPlan {
    let is_refused = commit_quorum::refusal(view).is_some();
    let quorum = if is_refused { 0 } else { commit_quorum::wanted(view) };
    let has_logins = managed::awaited_by_import(view).is_none();
    // A restore that has failed is reported by `backup::jobs`.
    let runs = restore::state(view.observation).filter(|(reason, _)| *reason == Reason::Restoring);
    PartPlan::work(cutover::advance(view, record, quorum, has_logins)).waits(Concern::Restore, runs)
}

/// Brings secondaries back to the primary, and gives them their copies.
fn copies(view: &View<'_>, _: &mut Election) -> PartPlan {
    PartPlan::work(rejoin::steps(view, databases::may_be_followed(view)))
        .retries(membership::seeding_again(view))
        .retries(databases::checkpoints(view))
        .waits(Concern::Copies, secondaries::problems(view))
}

/// The operator's logins, endpoints and passwords.
fn instances(view: &View<'_>, _: &mut Election) -> PartPlan {
    let observation = view.observation;
    PartPlan::work(setup::steps(observation).into_iter().chain(passwords::steps(observation)))
        .waits(Concern::Instances, setup::refused(observation))
        .waits(Concern::Instances, requirements::unmet(observation))
}

fn late_commits(view: &View<'_>, record: &mut Election) -> PartPlan {
    only_copies::remember(view.observation, record);
    PartPlan::default()
}

fn suspended_copies(view: &View<'_>, record: &mut Election) -> PartPlan {
    suspended::remember(view, record, |name| databases::is_in_order(view, name));
    PartPlan::work(suspended::resume(view).into_iter().chain(suspended::before_stop(view, record)))
}

fn stored_record(view: &View<'_>, record: &mut Election) -> PartPlan {
    let write = (record != view.record).then(|| Step::Record(Box::new(record.clone())));
    PartPlan::work(store_settled(view, record)).wave(Wave::Record, write)
}

fn certificates(view: &View<'_>, _: &mut Election) -> PartPlan {
    let older = setup::older_certificates(view);
    PartPlan::work(setup::rotate(view).into_iter().chain(setup::disable_sa(view.observation)))
        .waits_as(Concern::Certificates, Reason::CertificateReplaced, older)
}

fn new_databases(view: &View<'_>, _: &mut Election) -> PartPlan {
    PartPlan::work(databases::steps(view))
        .waits_as(Concern::Copies, Reason::Seeding, databases::being_added(view))
        .waits_as(Concern::Copies, Reason::DatabaseNotInGroup, databases::withheld(view))
        .waits(Concern::Outside, unlisted::problem(view))
}

/// The logins of the spec.
fn logins(view: &View<'_>, _: &mut Election) -> PartPlan {
    let differences = spec_login::compare(view);
    let first = |reason| {
        let found = differences.iter().find(|difference| difference.reason == reason)?;
        Some((reason, found.message.clone()))
    };
    // They wait for the databases of a restore.
    let missing =
        first(Reason::LoginMissing).filter(|_| restore::state(view.observation).is_none());
    let missing = missing.map(|(reason, message)| {
        (reason, message.prefixed(spec_login::progress(view).unwrap_or_default()))
    });
    let waits = missing.or_else(|| first(Reason::LoginsDiffer));
    PartPlan::work(differences.into_iter().flat_map(|difference| difference.steps))
        .waits(Concern::Logins, waits)
}

fn existing_databases(view: &View<'_>, _: &mut Election) -> PartPlan {
    PartPlan::default()
        .retries(removed::steps(view))
        .retries(upload::steps(view.observation))
        .waits(Concern::Databases, databases::problem(view))
}

/// Where clients are led, and the sessions that they still have on a former primary.
fn services(view: &View<'_>, _: &mut Election) -> PartPlan {
    let route =
        (!routing::is_routed(view)).then(|| Step::Route(Some(view.record.primary().clone())));
    // A refused Service would hold up the release of a lifted fence for ever. A fence that closes
    // has to wait for the route.
    let is_apart = routing::is_refused(view) && !fence::is_closed(view.observation);
    let (in_chain, in_lane) = if is_apart { (None, route) } else { (route, None) };
    let gave_up =
        |name: &&ReplicaName| view.member(name).is_some_and(|group| group.role != Role::Primary);
    let former = view.observation.staying.iter().filter(gave_up);
    let gates = housekeeping::gates(view, |name| template::would_convert(view, name));
    PartPlan::work(housekeeping::labels(view).into_iter().chain(gates))
        .wave(Wave::Route, in_chain)
        .retries(in_lane)
        .retries(former.filter_map(|name| fence::end_sessions(view.observation, name)))
        .waits_as(Concern::Address, Reason::NoAddress, routing::without_address(view))
}

fn twin_link(view: &View<'_>, _: &mut Election) -> PartPlan {
    if !twin::is_involved(view.observation) {
        return PartPlan::default();
    }
    let reopened = twin::reopened(view).into_iter().filter(|_| !fence::is_closed(view.observation));
    PartPlan::work(twin::steps(view, is_stored(view)).into_iter().chain(reopened))
}

fn group_role(view: &View<'_>, record: &mut Election) -> PartPlan {
    let observation = view.observation;
    let is_restoring = restore::is_new(observation) && observation.running_cutover().is_none();
    let problem = versions::problem(observation).filter(|_| !is_restoring);
    let plan = PartPlan::default().waits(Concern::OtherVersion, problem);
    let role = role::to_record(observation);
    // The order to reopen counts only while the old role is recorded.
    let is_reopening = role::is_reopening(observation);
    let is_closed = observation.has_lasting_fence()
        || observation.routed.writers == Writers::Readers
        || versions::name_to_take(observation).is_some();
    if role == record.role || is_reopening && is_closed {
        return plan;
    }
    record.role = role;
    let readers = observation.members().map(|(name, ..)| name);
    let readers = readers.filter(|name| is_reopening && *name != view.record.primary());
    let ends = readers.map(|name| Step::EndSessions { replica: name.clone() });
    PartPlan { work: Vec::from_iter(role::event(observation)), ..plan }
        .wave(Wave::EndSessions, ends)
}
