//! Options of `sp_configure`. One that leaves the spec keeps its value.

use super::difference::{Difference, read};
use crate::{
    decide::{
        Reason,
        diagnose::{View, list},
    },
    model::{
        Message, ReplicaName,
        managed::{FoundSettings, ObjectChange},
    },
};
use std::collections::BTreeMap;

/// SQL Server uses other values for these than it was given (SQL Server docs, sys.configurations).
const ADJUSTED: [&str; 2] = ["max server memory (mb)", "min server memory (mb)"];
/// Tools and Agent change these by themselves.
const NOT_COMPARED: [&str; 2] = ["agent xps", "show advanced options"];

pub(super) fn compare(view: &View<'_>) -> Vec<Difference> {
    let Some(wanted) = &view.observation.group.managed.settings else { return vec![] };
    let all = read(view, |found| &found.settings);
    let primary = all.iter().find(|(name, _)| *name == view.record.primary());
    let mut differences = Vec::new();
    for (replica, found) in &all {
        differences.extend(
            wanted.iter().filter_map(|(name, value)| option(view, replica, found, name, *value)),
        );
        differences
            .extend(primary.and_then(|(_, primary)| others(replica, found, primary, wanted)));
    }
    differences
}

fn option(
    view: &View<'_>,
    replica: &ReplicaName,
    found: &FoundSettings,
    name: &str,
    value: i64,
) -> Option<Difference> {
    let refused = |why: Message| {
        let message = why.prefixed(format!("spec.serverObjects.settings '{name}' "));
        Some(Difference::on(replica, Reason::ObjectRefused, message))
    };
    let Some((key, option)) = found.options.iter().find(|(key, _)| is_named(key, name)) else {
        let closest = found.options.keys().min_by_key(|key| strsim::levenshtein(key, name))?;
        return refused(Message::with_remedy(
            "is not in sys.configurations",
            format!("correct it; the closest is '{closest}'"),
        ));
    };
    // 0 asks for automatic configuration, also where it is below the minimum.
    if value != 0 && !(option.minimum..=option.maximum).contains(&value) {
        return refused(Message::with_remedy(
            format!("is {value}"),
            format!("use {} to {}", option.minimum, option.maximum),
        ));
    }
    let is_in_use = option.in_use == value || ADJUSTED.contains(&key.as_str());
    if option.value != value || option.is_dynamic && !is_in_use {
        let change = ObjectChange::Configure { name: option.name.clone(), value };
        let difference = Difference::change(view, replica, change);
        if option.value == value {
            return Some(difference);
        }
        let message = format!(
            "'{name}' is {} on {replica}, and is set to {value}. To keep another value, change \
     spec.serverObjects.settings",
            option.value
        );
        return Some(difference.announced(Reason::SettingChanged, message));
    }
    let message = Message::with_remedy(
        format!("'{name}' takes effect at the next start"),
        "kubectl quorate restart",
    );
    (!is_in_use).then(|| Difference::on(replica, Reason::RestartRequired, message))
}

/// DBAs leave the unit out: `max server memory`.
fn is_named(key: &str, name: &str) -> bool {
    key.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with(" ("))
}

/// What the spec does not set, and differs from the primary.
fn others(
    replica: &ReplicaName,
    found: &FoundSettings,
    primary: &FoundSettings,
    wanted: &BTreeMap<String, i64>,
) -> Option<Difference> {
    let options = found.options.iter().filter(|(key, option)| {
        primary.options.get(*key).is_some_and(|other| other.value != option.value)
            && !NOT_COMPARED.contains(&key.as_str())
            && !wanted.keys().any(|name| is_named(key, name))
    });
    let servers = found.linked_servers.symmetric_difference(&primary.linked_servers);
    let options = options.map(|(key, _)| format!("'{key}'"));
    let what = list(options.chain(servers.map(|name| format!("linked server {name}"))).take(5))?;
    let message = Message::with_remedy(
        format!("differs from the primary in {what}"),
        "use spec.serverObjects.settings or scripts",
    );
    Some(Difference::on(replica, Reason::SettingsDiffer, message))
}
