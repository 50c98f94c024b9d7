//! Scripts for what cannot be copied. Each content runs once on every instance with data.

use super::difference::{Difference, given, read};
use crate::{
    decide::{Reason, diagnose::View},
    model::managed::ObjectChange,
};

/// One script runs on one instance at a time, secondaries first, so a failure stops the rest.
pub(super) fn compare(view: &View<'_>) -> Vec<Difference> {
    let facts = &view.observation.managed;
    let mut all = read(view, |found| &found.scripts);
    all.sort_by_key(|(name, _)| *name == view.record.primary());
    let members = view.observation.members().filter(|(name, ..)| view.mode_of(name).holds_data());
    let are_all_read = members.count() == all.len();
    let mut differences = Vec::new();
    for (name, _) in &view.observation.group.managed.scripts {
        let script = given(facts.secrets.scripts.get(name), Reason::ScriptFailed);
        let Ok(script) = script.map_err(|wrong| differences.push(wrong)) else { continue };
        for (replica, _) in all.iter().filter(|(_, done)| done.get(name) != Some(&script.version)) {
            differences.push(if differences.is_empty() && are_all_read {
                let change =
                    ObjectChange::RunServerScript { name: name.clone(), script: script.clone() };
                Difference::change(view, replica, change)
            } else {
                Difference::on(replica, Reason::Applying, format!("script {name} has not run yet"))
            });
        }
    }
    differences
}
