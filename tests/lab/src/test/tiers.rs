//! Which tests can wait for `--all`, and `cargo lab tiers`, which finds that out for stories.
//!
//! The lists name the tests that wait. A new test therefore runs before each merge.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;

use super::{Tier, mutants, report, run::Run};
use crate::binaries::{self, Binaries};
use crate::error::{AtPath as _, Result};
use crate::{parallel, shell};

const STORIES: &str = ".config/deferred-stories.txt";
const CLUSTER_TESTS: &str = ".config/deferred-cluster-tests.txt";
const HEADER: &str = "\
# Written by `cargo lab tiers`. These stories wait for `cargo lab test --all`: the stories that run before a merge reach every
# line of src/ that these reach. The number is the seconds that one took while its lines were counted.
";
/// It reads what the compiler in `rust-toolchain.toml` writes (`rustc -vV`).
const LLVM: &str = "llvm-tools==22.1.2";
/// A story that takes less than this share of the average runs before a merge in any case.
const CHEAP: f64 = 0.25;

/// The filter of nextest for a tier.
pub(super) fn filter(run: &Run<'_>, tier: Tier) -> Result<String> {
    let mut filter = String::from("all()");
    for list in [STORIES, CLUSTER_TESTS].into_iter().filter(|_| tier == Tier::BeforeMerge) {
        let file = run.build.tree().join(list);
        let names = names(&fs::read_to_string(&file).at(&file)?).join("|");
        filter.push_str(&format!(" - test(/^({names})$/)"));
    }
    Ok(filter)
}

/// The first word of each line of a list that is no comment.
fn names(list: &str) -> Vec<String> {
    let words = list.lines().filter_map(|line| line.split_whitespace().next());
    words.filter(|word| !word.starts_with('#')).map(String::from).collect()
}

struct Story {
    name: String,
    seconds: f64,
    /// The lines of `src/` that it reaches, each as one number.
    lines: Vec<usize>,
}

/// Plays all stories with counters in the operator, and writes the list.
pub(super) fn choose(run: &Run<'_>) -> Result<()> {
    let llvm = binaries::from_conda_forge("LLVM", &[LLVM], run.progress)?;
    run.install_tools()?;
    let counts = run.logs.join("counts");
    let _ = fs::remove_dir_all(&counts);
    run.set("QUORATE_COUNTS", &counts);
    let options = ["--config=.cargo/coverage.toml", "--test=stories"];
    run.tests("coverage", &options)?;

    let mut list = run.nextest("list")?;
    list.args(options).args(["--list-type=binaries-only", "--message-format=oneline"]);
    let listed = shell::output(&mut list)?;
    let program = Path::new(listed.split_whitespace().last().unwrap_or_default());
    let tests = report::tests(&run.results("coverage"));
    let read = |tests: &[report::Test]| -> Result<Vec<Story>> {
        let story = |(test, nth): (&report::Test, usize)| {
            if nth % 50 == 0 {
                run.progress.say(format!("{nth} of {}", tests.len()));
            }
            let lines = reached(&llvm, program, &counts.join(&test.name))?;
            Ok(Story { name: test.name.clone(), seconds: test.seconds, lines })
        };
        tests.iter().zip(1..).map(story).collect()
    };
    let (one, other) = tests.split_at(tests.len() / 2);
    let halves = run.step("reading the counts", || parallel::both(|| read(one), || read(other)))?;
    let stories: Vec<_> = halves.0.into_iter().chain(halves.1).collect();
    fs::remove_dir_all(&counts).at(&counts)?;

    let deferred = deferred(&stories);
    let lines = deferred.iter().map(|(name, seconds)| format!("{name} {seconds:.1}\n"));
    let file = binaries::workspace()?.join(STORIES);
    fs::write(&file, HEADER.to_owned() + &lines.collect::<String>()).at(&file)?;
    run.progress.say(format!(
        "{} stories reach {} lines in {:.0} s; {} of them, with {:.0} s, can wait",
        stories.len(),
        stories.iter().flat_map(|story| &story.lines).collect::<BTreeSet<_>>().len(),
        stories.iter().map(|story| story.seconds).sum::<f64>(),
        deferred.len(),
        deferred.values().sum::<f64>()
    ));
    Ok(())
}

/// The lines that a story has reached. Every report lists all lines of the program in the same
/// order, so their place in it is their number.
fn reached(llvm: &Binaries, program: &Path, story: &Path) -> Result<Vec<usize>> {
    let merged = story.with_extension("profdata");
    let mut merge = Command::new(llvm.program("llvm-profdata"));
    merge.args(["merge", "--sparse", "--output"]).arg(&merged).arg(story.with_extension("profraw"));
    shell::output(&mut merge)?;
    let mut export = Command::new(llvm.program("llvm-cov"));
    export.args(["export", "--format=lcov", "--skip-functions", "--skip-branches"]);
    let report = shell::output(export.arg("--instr-profile").arg(&merged).arg(program))?;
    let lines = report.lines().filter(|line| line.starts_with("DA:")).enumerate();
    Ok(lines.filter(|(_, line)| !line.ends_with(",0")).map(|(place, _)| place).collect())
}

/// The stories that can wait, with their seconds.
///
/// Cheap stories, those of releases and those that kill a mutant never wait. To these it adds the
/// story with the most new lines for its time, until no line is left.
fn deferred(stories: &[Story]) -> BTreeMap<&str, f64> {
    let average = stories.iter().map(|story| story.seconds).sum::<f64>() / stories.len() as f64;
    let (kept, mut waiting): (Vec<_>, Vec<_>) = stories.iter().partition(|story| {
        story.seconds < CHEAP * average
            || story.name.starts_with("releases::")
            || mutants::is_killer(&story.name)
    });
    let mut left: BTreeSet<_> = waiting.iter().flat_map(|story| &story.lines).collect();
    kept.iter().flat_map(|story| &story.lines).for_each(|line| _ = left.remove(line));
    let mut new: Vec<Vec<_>> = waiting.iter().map(|story| story.lines.iter().collect()).collect();
    while !left.is_empty() {
        new.iter_mut().for_each(|lines| lines.retain(|line| left.contains(line)));
        let worths = new.iter().zip(&waiting).map(|(lines, it)| lines.len() as f64 / it.seconds);
        let Some((best, _)) = worths.enumerate().max_by(|a, b| a.1.total_cmp(&b.1)) else { break };
        waiting.remove(best);
        new.remove(best).into_iter().for_each(|line| _ = left.remove(line));
    }
    waiting.into_iter().map(|story| (story.name.as_str(), story.seconds)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_story_waits_only_if_cheaper_ones_reach_its_lines() {
        let stories = [
            ("cheap", 0.1, vec![1]),
            ("releases::recorded", 9.0, vec![1]),
            ("alone_at_a_line", 20.0, vec![1, 2, 3]),
            ("first_half", 3.0, vec![4]),
            ("second_half", 3.0, vec![5]),
            ("both_halves", 10.0, vec![1, 4, 5]),
            ("nothing_new", 4.0, vec![1]),
        ];
        let stories =
            stories.map(|(name, seconds, lines)| Story { name: name.into(), seconds, lines });
        assert_eq!(deferred(&stories), [("both_halves", 10.0), ("nothing_new", 4.0)].into());
    }

    #[test]
    fn mutants_die_and_recordings_are_read_before_a_merge() {
        for name in names(include_str!("../../../../.config/deferred-stories.txt")) {
            assert!(!mutants::is_killer(&name) && !name.starts_with("releases::"), "{name}");
        }
    }
}
