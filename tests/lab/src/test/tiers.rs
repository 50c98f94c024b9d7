//! Which tests run when, and `cargo lab tiers`, which lists the slow stories.
//!
//! The lists name the tests that wait. A new test therefore runs with `cargo lab test`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use super::mutants;
use crate::binaries;
use crate::error::{AtPath as _, Error, Result};
use crate::progress::Progress;

const STORIES: &str = ".config/deferred-stories.txt";
const OTHERS: &str = ".config/deferred-tests.txt";
const HEADER: &str = "\
# Written by `cargo lab tiers`. These stories are too slow for `cargo lab test`. Each has the processor seconds that it took.
";
/// The processor time of all stories that are not listed.
const CHEAP_STORIES_SECONDS: f64 = 200.0;

/// The tests that are skipped without Helm, Prometheus, Azurite or Microsoft's Python packages.
pub(super) const NEED_PROGRAMS: &str = "(binary(grammar) | \
                                        test(/^(chart|monitoring|clients)::|^binary::clients_|azur/))";

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Tier {
    /// `cargo lab test`, which needs neither root nor other languages.
    Quick,
    /// `--cluster`: what else has to pass before a merge.
    Cluster,
    All,
}

/// The filter of nextest for the tests of a tier that need no cluster.
pub(super) fn filter(tree: &Path, tier: Tier) -> Result<String> {
    let slow = [names(tree, STORIES)?, names(tree, OTHERS)?].concat();
    let guards = |name: &&String| name.starts_with("releases::") || mutants::is_killer(name);
    Ok(match tier {
        Tier::Quick => format!("all() - {NEED_PROGRAMS} - {}", any_of(&slow)),
        Tier::Cluster => {
            let (guarding, waiting): (Vec<_>, Vec<_>) = slow.iter().partition(guards);
            format!("({NEED_PROGRAMS} - {}) | {}", any_of(waiting), any_of(guarding))
        }
        Tier::All => "all()".into(),
    })
}

/// The same for the tests on a cluster.
pub(super) fn cluster_filter(tree: &Path, tier: Tier) -> Result<String> {
    let waiting = if tier == Tier::All { Vec::new() } else { names(tree, OTHERS)? };
    Ok(format!("all() - {}", any_of(&waiting)))
}

fn any_of<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    format!("test(/^({})$/)", Vec::from_iter(names.into_iter().map(String::as_str)).join("|"))
}

/// The first word of each line of a list that is no comment.
fn names(tree: &Path, list: &str) -> Result<Vec<String>> {
    let file = tree.join(list);
    let text = fs::read_to_string(&file).at(&file)?;
    let words = text.lines().filter_map(|line| line.split_whitespace().next());
    Ok(words.filter(|word| !word.starts_with('#')).map(String::from).collect())
}

/// The file in which `--all` leaves the processor time of each story.
pub(super) fn times() -> Result<PathBuf> {
    Ok(binaries::cache()?.join("story-times"))
}

/// Writes the list of slow stories from the times of the last `--all`.
pub(crate) fn choose(progress: Progress) -> Result<()> {
    let times = fs::read_to_string(times()?).map_err(|_| {
        Error::refused("no story has been timed\nTo fix: run `cargo lab test --all` first.")
    })?;
    let slow = slow(&times, CHEAP_STORIES_SECONDS);
    let rows: String =
        slow.iter().map(|(name, seconds)| format!("{name} {seconds:.1}\n")).collect();
    let file = binaries::workspace()?.join(STORIES);
    progress.say(format!("{} stories take {:.0} s", slow.len(), slow.values().sum::<f64>()));
    fs::write(&file, HEADER.to_owned() + &rows).at(&file)
}

/// The stories that are left when the cheapest ones have used up `budget` seconds.
fn slow(times: &str, budget: f64) -> BTreeMap<&str, f64> {
    let story = |line| {
        let (name, seconds) = str::split_once(line, ' ').filter(|(name, _)| !name.is_empty())?;
        Some((name, seconds.replace(',', ".").parse().ok()?))
    };
    let mut stories: Vec<(&str, f64)> = times.lines().filter_map(story).collect();
    stories.sort_by(|one, other| one.1.total_cmp(&other.1));
    let mut spent = 0.0;
    stories.retain(|(_, seconds)| {
        spent += seconds;
        spent > budget
    });
    stories.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cheapest_stories_share_the_time() {
        let times = " 0.1\nslow 9.0\ncheap 1,0\nmiddle 3.0\n";
        for (budget, wanted) in [(0.5, "cheap middle slow"), (4.0, "slow"), (13.0, "")] {
            assert_eq!(Vec::from_iter(slow(times, budget).into_keys()).join(" "), wanted);
        }
    }

    #[test]
    fn mutants_die_and_recordings_are_read_before_a_merge() {
        let tree = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let filter = filter(&tree, Tier::Cluster).unwrap();
        let (_, added) = filter.rsplit_once(" | test(").unwrap();
        for name in names(&tree, STORIES).unwrap() {
            let guards = mutants::is_killer(&name) || name.starts_with("releases::");
            assert_eq!(added.split(['(', '|', ')']).any(|word| word == name), guards, "{name}");
        }
    }
}
