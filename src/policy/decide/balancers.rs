//! Keeps a load balancer closed until its spec says who may connect. On most clouds its address is
//! public, and `sa` can log in there.

use super::{Observation, diagnose::list};
use crate::model::{Group, Message, service::ServiceSettings};

const RANGES: &str = "loadBalancerSourceRanges";
/// A range from which no client comes.
const NOBODY: &str = "127.0.0.1/32";

/// Whether the settings ask for a load balancer that admits every address. Each cloud has an
/// annotation with the word "internal" or "private", or for source ranges, that limits one.
fn is_unlimited(settings: &ServiceSettings) -> bool {
    let limits = |(key, value): (&String, &String)| {
        let text = format!("{key} {value}").to_lowercase();
        value != "false"
            && ["internal", "private", "source-ranges"].iter().any(|word| text.contains(word))
    };
    settings.kind.as_deref() == Some("LoadBalancer")
        && !settings.more.contains_key(RANGES)
        && !settings.annotations.iter().any(limits)
}

/// The fields of `spec.services`, with the names of their Services.
pub fn services(group: &Group) -> [(&'static str, String); 3] {
    let [read_write, read_only] = group.database_name().unwrap_or(&group.name).client_services();
    [("readWrite", read_write), ("readOnly", read_only), ("twin", format!("{}-twin", group.name))]
}

/// The fields without source ranges whose Services are open already, or are not.
fn unlimited(observation: &Observation, is_open: bool) -> Vec<&'static str> {
    let group = &observation.group;
    let twin = group.twin.as_ref().map(|twin| &twin.service);
    let all = [Some(&group.pods.read_write), Some(&group.pods.read_only), twin];
    let fields = services(group).into_iter().zip(all).filter(|((_, name), settings)| {
        settings.is_some_and(is_unlimited)
            && observation.routed.open_balancers.contains(name) == is_open
    });
    fields.map(|((field, _), _)| field).collect()
}

/// Whether [`close`] changes anything.
pub fn are_closed(observation: &Observation) -> bool {
    !unlimited(observation, false).is_empty()
}

/// Admits nobody to new load balancers. One that is open already has clients, and stays so.
pub fn close(observation: &Observation, group: &mut Group) {
    for field in unlimited(observation, false) {
        let settings = match (field, &mut group.twin) {
            ("readWrite", _) => &mut group.pods.read_write,
            ("readOnly", _) => &mut group.pods.read_only,
            (_, Some(twin)) => &mut twin.service,
            (_, None) => continue,
        };
        settings.more.insert(RANGES.into(), [NOBODY].into());
    }
}

/// A sentence about the load balancers without source ranges that are open, or are closed.
pub fn in_words(observation: &Observation, is_open: bool) -> Option<Message> {
    let fields = unlimited(observation, is_open).into_iter();
    let fields = list(fields.map(|field| format!("spec.services.{field}")))?;
    let admits = if is_open { "every address" } else { "nobody" };
    Some(Message::with_remedy(
        format!("the load balancer of {fields} admits {admits}, because it has no {RANGES}"),
        "list the clients' address ranges there; 0.0.0.0/0 admits all",
    ))
}
