//! What the folders of migrations mean. DbUp sorts by the whole path, and grate runs folder after
//! folder in an order that its settings decide. Flyway ignores folders.

use super::{
    flyway,
    numbered::{has_undo_word, is_earlier_version},
    sequence,
    version::stem,
};
use std::collections::BTreeMap;

/// The folders that a file is in, from the top.
pub type Folder = Vec<String>;

/// Whether the tool of these names finds its files in any folder.
pub fn are_ignored<'a>(mut names: impl Iterator<Item = &'a str>) -> bool {
    names.any(|name| flyway::is_migration(stem(name)))
}

/// The files that run, each with its folder, in their order. Errors: a sentence for each folder or
/// name whose meaning is in doubt.
pub fn sequence_in<'a>(
    folders: &'a BTreeMap<Folder, Vec<&'a str>>,
) -> Result<Vec<(&'a Folder, &'a str)>, Vec<String>> {
    let undoing = folders.keys().filter(|folder| folder.iter().any(|name| has_undo_word(name)));
    let faults: Vec<_> = undoing
        .map(|folder| {
            format!("the name of folder {} says that its files may undo others", path(folder))
        })
        .collect();
    if !faults.is_empty() {
        return Err(faults);
    }
    let mut sorted: Vec<(&Folder, Vec<&str>)> = Vec::new();
    for (folder, names) in folders {
        let in_folder = |fault| format!("in folder {}, {fault}", path(folder));
        let names =
            sequence(names).map_err(|faults| Vec::from_iter(faults.into_iter().map(in_folder)))?;
        let mut place = 0;
        for (other, _) in &sorted {
            let is_after = is_before(other, folder).ok_or_else(|| {
                vec![format!(
                    "the names of folders {} and {} do not say which runs first, or whether both run",
                    path(other),
                    path(folder)
                )]
            })?;
            place += usize::from(is_after);
        }
        sorted.insert(place, (folder, names));
    }
    let files = sorted.into_iter();
    Ok(files
        .flat_map(|(folder, names)| names.into_iter().map(move |name| (folder, name)))
        .collect())
}

/// `None`: the first names in which the two differ are not two versions, as `1.1` and `1.2` are.
fn is_before(one: &Folder, other: &Folder) -> Option<bool> {
    let (one, other) = one.iter().zip(other).find(|(one, other)| one != other)?;
    is_earlier_version(one, other)
}

fn path(folder: &Folder) -> String {
    if folder.is_empty() { "./".into() } else { format!("{}/", folder.join("/")) }
}
