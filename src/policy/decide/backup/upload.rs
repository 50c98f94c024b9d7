//! The import of a file from a user's machine (docs/guides/import-file.md): which of its backups
//! are restored, and what becomes of a restore that was left unfinished.

use super::sets::SourceBackups;
use crate::{
    decide::{Step, desired, observation::Observation},
    model::{DatabaseName, Message, backup::Problem, backup_set::BackupSet, name::is_same},
};
use std::collections::{BTreeMap, BTreeSet};

/// The name of the database until it enters the group. No application knows it, so that it can be
/// dropped without losing a write.
pub const UNFINISHED: &str = "quorate_import";

/// Each instance checks for itself that the command has ended, and that it made the database.
pub fn steps(observation: &Observation) -> Vec<Step> {
    let is_listed =
        |name: &DatabaseName| desired::databases(observation).iter().any(|listed| listed.0 == name);
    let holders = observation.members().filter(|(_, facts, _)| {
        facts.databases.iter().any(|(name, database)| {
            name.as_str() == UNFINISHED && !database.in_group && !is_listed(name)
        })
    });
    holders.map(|(name, ..)| Step::DropUnfinishedImport { replica: name.clone() }).collect()
}

/// Makes one backup of its stripes.
fn merged(stripes: Vec<BackupSet>) -> Vec<BackupSet> {
    let mut sets: BTreeMap<String, BackupSet> = BTreeMap::new();
    for stripe in stripes {
        let files = stripe.files.clone();
        sets.entry(stripe.id.clone()).or_insert(stripe).files.extend(files);
    }
    sets.into_values().collect()
}

/// The backups that lead to the newest state in the files. If that cannot be reached, an older one
/// is never taken in its place.
pub fn choose(stripes: Vec<BackupSet>, database: Option<&str>) -> Result<Vec<BackupSet>, Message> {
    let all = merged(stripes);
    let names: BTreeSet<_> = all.iter().map(|set| set.database.as_str()).collect();
    let is_meant = |name: &str| database.is_none_or(|wanted| is_same(wanted, name));
    if !all.is_empty() && names.iter().filter(|name| is_meant(name)).count() != 1 {
        let names = Vec::from_iter(names).join(", ");
        return Err(Message::with_remedy(
            format!("the backups are of {names}"),
            "choose one with --database",
        ));
    }
    let source =
        SourceBackups::new(all.iter().filter(|set| is_meant(&set.database)).collect(), None);
    let explained = |problem: Problem| {
        let remedy = "give --file once for each stripe of each backup that is needed, or take a new \
                      full backup into a new file";
        Message::with_remedy(problem.message.cause(), remedy)
    };
    let chain = source.for_new_copy().map_err(explained)?;
    let unusable = || source.beyond(&chain.end).map(SourceBackups::why_unusable);
    match source.ambiguity().or_else(|| source.gap(&chain.end)).or_else(unusable) {
        Some(problem) => Err(explained(problem)),
        None => Ok(chain.sets.into_iter().cloned().collect()),
    }
}
