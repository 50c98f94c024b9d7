//! The Services of `spec.traffic`: where they lead, and the writes that route them to a version.

use super::{
    Action, Check, UpgradeObservation,
    observation::{
        CertificateProblem, DryRunProblem, Endpoint, Participant, ServiceOwner, SlotFacts,
    },
};
use crate::{
    decide::diagnose::list,
    model::{
        GroupName, GroupRole, Slot,
        upgrade::{FIELD_MANAGER, OFFERED},
    },
};
use std::collections::BTreeMap;

/// The writes that are still needed to route clients to a version. None of them takes a Service
/// from somebody else.
pub fn steps(observation: &UpgradeObservation, slot: Slot) -> Vec<Action> {
    database(observation, slot).into_iter().chain(service(observation, slot)).collect()
}

/// The write to the traffic Service.
pub fn service(observation: &UpgradeObservation, slot: Slot) -> Option<Action> {
    observation.desired.traffic.as_ref()?;
    let endpoint = observation.slot(slot).endpoint.as_ref()?;
    let selector = selector(observation, observation.slot(slot))?;
    let is_due = observation.traffic.as_ref().is_none_or(|traffic| {
        // A selector that Quorate has set, too, stays when its owner stops applying it.
        let is_shared = traffic
            .selector_managers
            .as_ref()
            .is_none_or(|managers| managers.contains(FIELD_MANAGER));
        traffic.ours && !(traffic.selector == selector && is_shared)
    });
    is_due.then(|| Action::Lead { endpoint: endpoint.name.clone(), selector })
}

/// The selector with which the traffic Service leads to a version. The endpoint's own labels win.
fn selector(
    observation: &UpgradeObservation,
    slot: &SlotFacts,
) -> Option<BTreeMap<String, String>> {
    let mut selector = observation.desired.extra_selector.clone();
    selector.extend(slot.endpoint.as_ref()?.target()?);
    Some(selector)
}

/// The write to the Services of `spec.traffic.database`.
pub fn database(observation: &UpgradeObservation, slot: Slot) -> Option<Action> {
    let group = observation.slot(slot).found.as_ref()?;
    let is_due = observation.database.is_some()
        && owner(observation) != Some(slot)
        && foreign_database(observation).is_none();
    let writers = group.primary().filter(|_| group.leads()).map(|(name, _)| name.clone());
    is_due.then_some(Action::LeadDatabase { slot, writers })
}

/// The version to which both Services of `spec.traffic.database` lead.
fn owner(observation: &UpgradeObservation) -> Option<Slot> {
    let owners = &observation.database.as_ref()?.owners;
    let (slot, _) = observation.slots().find(|(_, slot)| {
        let routed = ServiceOwner::Group { name: slot.group.clone(), is_routed: true };
        owners.iter().all(|owner| *owner == routed)
    })?;
    Some(slot)
}

/// The version that users reach: by the traffic Service if the spec has one, and otherwise by the
/// database's name.
pub fn online(observation: &UpgradeObservation) -> Option<Slot> {
    if observation.desired.traffic.is_none() {
        return owner(observation);
    }
    let traffic = observation.traffic.as_ref().filter(|traffic| traffic.ours)?;
    let is_selected = |slot: &SlotFacts| {
        slot.selector() == Some(&traffic.selector)
            || selector(observation, slot).as_ref() == Some(&traffic.selector)
    };
    let (slot, _) = observation.slots().find(|(_, slot)| is_selected(slot))?;
    Some(slot)
}

/// Says which Service of `spec.traffic` Quorate may not route.
pub fn taken(observation: &UpgradeObservation) -> Option<String> {
    if observation.traffic.as_ref().is_some_and(|traffic| !traffic.ours) {
        return Some(format!(
            "spec.traffic.service exists and is not owned by this upgrade; to let Quorate set its \
             selector, give it the label {OFFERED}=true; or choose another name"
        ));
    }
    Some(format!(
        "spec.traffic.database: Service {} belongs to neither production nor the stage; choose \
         another name, or delete it",
        foreign_database(observation)?
    ))
}

/// A Service of `spec.traffic.database` that belongs to neither group.
fn foreign_database(observation: &UpgradeObservation) -> Option<String> {
    let names = observation.desired.database.as_ref()?.client_services();
    let is_foreign = |owner: &ServiceOwner| match owner {
        ServiceOwner::Nobody => false,
        ServiceOwner::Group { name, .. } => {
            observation.slots().all(|(_, slot)| slot.group != *name)
        }
        ServiceOwner::Foreign => true,
    };
    let mut all = names.into_iter().zip(&observation.database.as_ref()?.owners);
    all.find(|(_, owner)| is_foreign(owner)).map(|(name, _)| name)
}

/// Says which tools apply the selector of the users' own Service, and would route them back. kubectl
/// does nothing unless a person asks it to.
pub fn selector_conflict(observation: &UpgradeObservation) -> Option<String> {
    let managers = observation.traffic.as_ref()?.selector_managers.as_ref()?;
    let tools = list(
        managers
            .iter()
            .filter(|manager| *manager != FIELD_MANAGER && !manager.starts_with("kubectl")),
    )?;
    Some(format!(
        "{tools} applies the selector of spec.traffic.service, and would undo the switch; remove \
         spec.selector from that Service's manifest, and Quorate sets it"
    ))
}

/// Gives the users' own Service a selector as soon as its manifest has none. An upgrade that is
/// over does so only while the version that it left users on is still theirs.
pub fn fill_selector(observation: &UpgradeObservation) -> Option<Action> {
    let traffic = observation.traffic.as_ref()?;
    let is_switched = observation.record.as_ref().is_some_and(|record| record.is_switched());
    let slot = if is_switched { Slot::Stage } else { Slot::Production };
    let group = observation.slot(slot).found.as_ref()?;
    let is_online = group.role != Some(GroupRole::Retired)
        && group.other_claim(&observation.desired.uid).is_none();
    let is_empty = traffic.selector_managers.is_some() && traffic.selector.is_empty();
    service(observation, slot).filter(|_| is_empty && is_online)
}

/// The checks of Preflight.
pub fn problems(observation: &UpgradeObservation) -> Vec<String> {
    let taken = taken(observation).map(|why| Check::TrafficServiceTaken.says(why));
    let groups = observation.production.found.as_ref().zip(observation.stage.found.as_ref());
    let of_name = groups.and_then(|(production, stage)| {
        other_name(observation.desired.database.as_ref(), production, stage)
            .map(|why| Check::DatabaseNameDiffers.says(why))
            .or_else(|| Some(Check::CertificateDiffers.says(certificate(observation)?)))
    });
    taken.into_iter().chain(of_name).chain(switch_problem(observation)).collect()
}

/// Says why the switch would not get through, although both versions are there.
pub fn switch_problem(observation: &UpgradeObservation) -> Option<String> {
    unselected(observation).or_else(|| closed_port(observation)).or_else(|| dry_run(observation))
}

/// Says that the users' own Service leads to a port of the old version that the new one lacks.
pub fn closed_port(observation: &UpgradeObservation) -> Option<String> {
    let traffic =
        observation.traffic.as_ref().filter(|traffic| traffic.selector_managers.is_some())?;
    let old = observation.production.endpoint.as_ref()?;
    let new = observation.stage.endpoint.as_ref().filter(|endpoint| endpoint.pods > 0)?;
    let open = list(&new.ports)?;
    let closed = list(&(&traffic.numbered_ports & &old.ports) - &new.ports)?;
    Some(Check::PortDiffers.says(format_args!(
        "spec.traffic.service has targetPort {closed}, but Service {} leads to {open}; give the \
         port one name in the pods of both versions, and use that as targetPort",
        new.name
    )))
}

/// Says which pods the traffic Service would leave out.
pub fn unselected(observation: &UpgradeObservation) -> Option<String> {
    unselected_of(observation.slots().filter_map(|(_, slot)| slot.endpoint.as_ref()))
}

/// The same for some endpoints.
pub fn unselected_of<'a>(endpoints: impl IntoIterator<Item = &'a Endpoint>) -> Option<String> {
    let pods = list(endpoints.into_iter().flat_map(|endpoint| &endpoint.unselected))?;
    Some(Check::PodsNotSelected.says(format_args!(
        "spec.traffic.extraSelector: pods {pods} would get no traffic; give them these labels, or \
         name labels that they have"
    )))
}

fn dry_run(observation: &UpgradeObservation) -> Option<String> {
    let remedy = "exempt the namespace from the policy";
    let has_begun = observation.own_record().is_some_and(|record| record.is_preparing());
    let when = if has_begun { ", after ending this attempt with spec.abort" } else { "" };
    Some(Check::SwitchRefused.says(match observation.dry_run.as_ref()? {
        DryRunProblem::TrafficRefused(why) => format!(
            "a dry run of the switch was refused: {why}. If selectors have to be unique, set \
             spec.traffic.extraSelector to a label that both versions' pods have and neither \
             endpoint selects by{when}; otherwise {remedy}"
        ),
        DryRunProblem::Refused(why) => format!(
            "a dry run of the switch was refused: {why}. Correct that, or if it comes from a \
             policy, {remedy}"
        ),
        DryRunProblem::Unknown(why) => {
            format!("a dry run of the switch got no answer: {why}; retrying")
        }
    }))
}

/// Says that production, the stage and the upgrade do not agree on the database's name.
fn other_name(
    wanted: Option<&GroupName>,
    production: &Participant,
    stage: &Participant,
) -> Option<String> {
    if let Some(traffic_name) = &production.objects.traffic_name
        && Some(traffic_name) != wanted
    {
        return Some(format!(
            "clients reach {} as {traffic_name}, and would stay there; create the upgrade with \
             spec.traffic.database: {traffic_name}",
            production.name
        ));
    }
    let old = &production.name;
    let new = &stage.name;
    match (wanted, stage.objects.stage_of.as_ref().and_then(|stage_of| stage_of.database.as_ref()))
    {
        (Some(wanted), None) => Some(format!(
            "{new} needs production's CA and a certificate for {wanted}-rw; set its spec.stageOf \
             to {{group: {old}, database: {wanted}}}"
        )),
        (wanted, Some(its)) if wanted != Some(its) => Some(format!(
            "{new} has spec.stageOf.database {its}; create the upgrade with that name in \
             spec.traffic.database"
        )),
        _ => None,
    }
}

/// Says why a client that checks certificates would not get through the switch.
pub fn certificate(observation: &UpgradeObservation) -> Option<String> {
    let old = &observation.production.group;
    let new = &observation.stage.group;
    Some(match observation.database.as_ref()?.certificate.as_ref()? {
        CertificateProblem::Unread(why) => format!("cannot compare the certificates: {why}"),
        CertificateProblem::NotOnProduction(hosts) => format!(
            "the certificate of {old} is not valid for spec.traffic.database; add {} to its \
             spec.tls.names, or to your own certificate",
            hosts.join(", ")
        ),
        CertificateProblem::RejectedOnStage(why) => format!(
            "clients that trust {old} would reject {new}: {why}; use the same CA and host names. \
             An empty stage takes production's CA when you delete its Secrets {new}-ca-key and \
             {new}-tls"
        ),
    })
}
