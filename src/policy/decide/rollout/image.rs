//! A new image is tried on the nodes of a group before the first pod restarts with it
//! (docs/design/updates.md).

use crate::{
    decide::{
        Reason, Step,
        diagnose::{View, list},
        observation::{ImageCheck, Pod},
    },
    model::{
        Message, ReplicaName,
        version::{major, parts},
    },
};
use std::collections::BTreeMap;

/// Why the `old` pods cannot get the image of the spec yet: the reason, a sentence, and the next
/// steps. `None`: it works, or one of the pods runs it already.
pub fn unproven(view: &View<'_>, old: &[ReplicaName]) -> Option<(Reason, Message, Vec<Step>)> {
    let image = &view.observation.group.pods.image;
    let has = |pod: &Pod| pod.image.as_ref() == Some(image);
    if view.observation.replicas.values().any(|replica| replica.pod.running && has(&replica.pod)) {
        return None;
    }
    let node = |name: &ReplicaName| {
        let pod = &view.replica(name)?.pod;
        pod.node.clone().filter(|_| pod.image.is_some() && !has(pod))
    };
    let nodes: BTreeMap<_, _> = old.iter().filter_map(|name| Some((node(name)?, name))).collect();
    let answers: Vec<_> =
        nodes.keys().map(|node| (node, view.observation.update.image.get(node))).collect();
    if let Some(why) = answers.iter().find_map(|(node, answer)| unusable(view, node, (*answer)?)) {
        let cause = format!("{image} {why}; it is not rolled out");
        let message = Message::with_remedy(cause, "correct or revert spec.image");
        return Some((Reason::ImageUnusable, message, checks(view, &nodes)));
    }
    let waits = |answer: &Option<&ImageCheck>| matches!(answer, None | Some(ImageCheck::Runs(_)));
    let open = list(answers.iter().filter(|(_, answer)| waits(answer)).map(|(node, _)| node))?;
    let mut delays = answers.iter().filter_map(|(_, answer)| match answer {
        Some(ImageCheck::Runs(why)) if !why.is_empty() => Some(format!(" ({why})")),
        _ => None,
    });
    let message =
        format!("{image} is being tested on {open} first{}", delays.next().unwrap_or_default());
    Some((Reason::Updating, message.into(), checks(view, &nodes)))
}

/// Checks on nodes that have not tried the image yet, or where that failed long ago.
fn checks(view: &View<'_>, nodes: &BTreeMap<String, &ReplicaName>) -> Vec<Step> {
    let due = nodes.iter().filter(|(node, _)| is_due(view.observation.update.image.get(*node)));
    due.map(|(_, name)| Step::CheckImage((*name).clone())).collect()
}

/// Whether a check has not been made yet, or has failed and may be repeated.
pub fn is_due(last: Option<&ImageCheck>) -> bool {
    matches!(last, None | Some(ImageCheck::Fails { over: true, .. }))
}

/// The version of SQL Server in the image of the spec, as a replica or a node reports it. `None`:
/// not known.
pub fn version<'a>(view: &View<'a>) -> Option<&'a str> {
    let running = running_version(view, &view.observation.group.pods.image);
    let mut tried = view.observation.update.image.values().filter_map(|answer| match answer {
        ImageCheck::Works(version) if !version.is_empty() => Some(version.as_str()),
        _ => None,
    });
    running.or_else(|| tried.next())
}

/// The version of SQL Server in an image that a replica runs.
pub fn running_version<'a>(view: &View<'a>, image: &String) -> Option<&'a str> {
    let replicas = view.observation.replicas.values();
    let mut running = replicas.filter(|replica| replica.pod.image.as_ref() == Some(image));
    running.find_map(|replica| Some(replica.facts()?.server.version.as_str()))
}

/// Whether a version has a newer major version than the image of the spec, which therefore cannot
/// open its files.
pub fn is_beyond_spec(view: &View<'_>, own: &str) -> bool {
    version(view).is_some_and(|wanted| major(own) > major(wanted))
}

/// Why the group cannot use an image after this answer of a node.
fn unusable(view: &View<'_>, node: &str, answer: &ImageCheck) -> Option<String> {
    match answer {
        ImageCheck::Fails { why, .. } => Some(format!("cannot be used on node {node}: {why}")),
        ImageCheck::Works(version) => {
            let own = &view.primary_facts()?.server.version;
            (major(version)? < major(own)?).then(|| {
                format!(
                    "has SQL Server {version}, which cannot open system databases written by {own}"
                )
            })
        }
        _ => None,
    }
}

/// The first node on which the image could not be tried, in words for the end of a message. Empty:
/// there is none.
pub fn untried(view: &View<'_>) -> String {
    let found = view.observation.update.image.iter().find_map(|(node, answer)| match answer {
        ImageCheck::Untried(why) => {
            Some(format!("; the image could not be tested on {node}: {why}"))
        }
        _ => None,
    });
    found.unwrap_or_default()
}

const MIB: i64 = 1 << 20;
/// The space that scripts get for upgrading the system databases. If it runs out, the instance ends
/// at every start (microsoft/mssql-docker issue 267). Nobody has published how much they need. A
/// quarter has to do on a small volume.
const MIN_FREE_BYTES_FOR_UPGRADE: i64 = 1_024 * MIB;

/// Why a replica should not start with a newer version: its volume is nearly full.
pub fn lacks_space(view: &View<'_>, name: &ReplicaName) -> Option<Message> {
    let volume = view.observation.update.volumes.get(name)?;
    let needed = MIN_FREE_BYTES_FOR_UPGRADE.min(volume.size / 4);
    let own = view.facts(name).map(|facts| parts(&facts.server.version));
    let is_newer = version(view).is_none_or(|new| Some(parts(new)) > own);
    (volume.free < needed && is_newer).then(|| {
        let (free, needed) = (volume.free / MIB, needed / MIB);
        Message::with_remedy(
            format!(
                "the volume of {name} has {free} MiB free, but upgrading its system databases \
                 needs {needed} MiB"
            ),
            "increase its size in the spec, or free some space",
        )
    })
}
