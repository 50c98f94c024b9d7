//! The manifest that `kubectl quorate restore --into` prints.

use super::{
    conditions::condition,
    output::{Output, comments},
    screen::kubectl,
};
use crate::{
    api::{
        AvailabilityGroup,
        condition::is_true,
        fields::{self, CopyPurpose},
        to_yaml,
        v1alpha1::{
            AvailabilityGroupSpec, availability_group::Database, backup::RestoreFrom,
            pods::Services,
        },
    },
    model::condition::ConditionType,
    resources::GROUP,
};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;
use serde_json::json;

/// A group named `name` that begins from the backups of `group`.
pub(super) fn manifest(
    group: &AvailabilityGroup,
    name: &str,
    from: RestoreFrom,
    at: Option<Timestamp>,
) -> Result<Output, String> {
    let (mut made, mut notes) =
        if name == group.name_any() { in_its_place(group)? } else { beside(group, name)? };
    made.metadata.namespace = group.namespace();
    if let Some(at) = at {
        notes.extend(doubt_about(group, at, from.line.as_deref())?);
        notes.push("Remove from spec.databases each one that did not exist at that time.".into());
    }
    let spec = &mut made.spec;
    spec.restore_from = Some(from);
    // A database that is not listed, or that Quorate ignores, would not be restored.
    spec.databases.extend(group.unlisted_databases().map(Database::named));
    spec.databases.iter_mut().for_each(|database| database.management = None);
    let text = to_yaml(&json!(made)).map_err(|error| error.to_string())?;
    Ok(Output::Document(comments(&notes) + &text))
}

/// A warning if the status cannot confirm a restore to `at`. Fails if the backups lack that time.
fn doubt_about(
    group: &AvailabilityGroup,
    at: Timestamp,
    line: Option<&str>,
) -> Result<Option<String>, String> {
    let name = group.name_any();
    let status = group.status.clone().unwrap_or_default();
    let backup = status.backup.unwrap_or_default();
    let check = "Before you delete anything, run this command with --print-sql instead of --into";
    if let Some(other) = line.filter(|line| Some(*line) != backup.line.as_deref()) {
        let listed = backup.lines.iter().find(|line| line.name == other);
        return match listed.and_then(|line| line.to.as_ref()) {
            Some(end) if at > end.0 => {
                Err(format!("line {other} cannot be restored to {at}: it ends at {}", end.0))
            }
            _ => Ok(Some(format!("The status does not list the gaps of line {other}. {check}."))),
        };
    }
    if let Some(hole) = backup.holes.iter().find(|hole| hole.from.0 < at && at < hole.to.0) {
        return Err(format!(
            "the backups of {} have a gap from {} to {}; choose a time outside it",
            hole.database, hole.from.0, hole.to.0
        ));
    }
    // The backups of earlier versions are listed only once an hour.
    let is_listed =
        group.spec.stage_of.is_none() || backup.lines.iter().any(|line| line.group.is_some());
    let Some(own) = backup.recoverable_from.as_ref().filter(|_| is_listed) else {
        return Ok(Some(format!(
            "The status of {name} does not say what can be restored. {check}."
        )));
    };
    let first = backup.lines.iter().filter_map(|line| line.from.as_ref()).fold(own, Ord::min).0;
    match status.databases.len() {
        _ if at >= first => Ok(None),
        // One of several databases may be younger than the backups of the others.
        2.. => Ok(Some(format!("Not all databases have backups from before {first}. {check}."))),
        _ => Err(format!("{name} cannot be restored to {at}: its backups begin at {first}")),
    }
}

/// A second group. It has neither the addresses, certificates and connection Secrets of the
/// original, nor its twin.
fn beside(
    group: &AvailabilityGroup,
    name: &str,
) -> Result<(AvailabilityGroup, Vec<String>), String> {
    let copy = fields::copy(group, CopyPurpose::Restore, name);
    let mut spec: AvailabilityGroupSpec =
        serde_json::from_value(copy).map_err(|error| error.to_string())?;
    // The original's Secrets lead its applications to the original.
    for secret in spec.logins.iter_mut().flat_map(|login| &mut login.connection_secret) {
        *secret = format!("{secret}-{name}");
    }
    spec.services =
        spec.services.map(|old| Services { read_write: None, read_only: None, twin: None, ..old });
    spec.read_only_routing.take_if(|routing| routing.address.is_some());
    let note =
        format!("Nothing was changed. Review this, then pipe it to: {}", kubectl("apply -f -"));
    Ok((AvailabilityGroup::new(name, spec), vec![note]))
}

/// The group itself, with everything by which its clients reach it.
fn in_its_place(group: &AvailabilityGroup) -> Result<(AvailabilityGroup, Vec<String>), String> {
    let name = group.name_any();
    if group.spec.twin.is_some() {
        return Err(format!(
            "{name} has a twin, whose copy would not fit the restored one. To fix: remove spec.twin \
             from both first, or restore into another name"
        ));
    }
    let status = group.status.clone().unwrap_or_default();
    if let Some(replica) = status.replicas.iter().find(|replica| !replica.unreplicated.is_empty()) {
        return Err(format!(
            "{} has data of {} that is in no backup, and its volume would have to go. To fix: add \
             that to the group, or save and drop it, or restore into another name",
            replica.name,
            replica.unreplicated.join(", ")
        ));
    }
    let spec = AvailabilityGroupSpec {
        import_from: None,
        hibernate: None,
        paused: None,
        upgrades_from: Vec::new(),
        ..group.spec.clone()
    };
    let mut made = AvailabilityGroup::new(&name, spec);
    made.metadata.labels.clone_from(&group.metadata.labels);
    let namespace = group.namespace().unwrap_or_default();
    let command = |arguments: String| kubectl(&format!("{arguments} -n {namespace}"));
    let mut notes = vec![
        format!("Nothing was changed. This replaces {name}, and keeps its addresses and Secrets."),
        "Applying it restores nothing until the group and its volumes are gone. Save it to a file, then:".into(),
        format!("1. Stop the applications, and back up their last commits: {}", command(format!("quorate backup {name} --log"))),
        format!("2. {}", command(format!("delete ag {name}"))),
        format!("3. {}", command(format!("delete pvc -l {GROUP}={name}"))),
        format!("4. {}", kubectl("apply -f FILE")),
    ];
    let recoverable = condition(&status, ConditionType::Recoverable);
    if let Some(unsaved) = recoverable.filter(|found| !is_true(found)) {
        notes.push(format!(
            "The volumes may have more than the backups, so keep a copy: {}",
            unsaved.message
        ));
    }
    Ok((made, notes))
}
