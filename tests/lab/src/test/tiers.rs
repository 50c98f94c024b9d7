//! Which tests can wait for `--all`, and `cargo lab tiers`, which finds that out for stories.
//!
//! The lists name the tests that wait. A new test therefore runs before each merge.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::{Tier, mutants, report, run::Run};
use crate::binaries::{self, Binaries};
use crate::error::{AtPath as _, Error, Result};
use crate::{install, parallel, shell};

const STORIES: &str = ".config/deferred-stories.txt";
const OTHERS: &str = ".config/deferred-tests.txt";
const HEADER: &str = "\
# Written by `cargo lab tiers`. These stories wait for `cargo lab test --all`. Each has the processor seconds that it took while its
# lines were counted, and the number of lines of src/ that it reaches and no story before a merge does.
";
/// A story that takes less than this share of the average runs before a merge in any case.
const CHEAP: f64 = 0.25;
/// The share of the time of all stories that those before a merge may take. To reach the last two
/// percent of the lines would take three times as long.
const SHARE: f64 = 0.2;

/// The filter of nextest for a tier.
pub(super) fn filter(run: &Run<'_>, tier: Tier) -> Result<String> {
    let mut filter = String::from("all()");
    for list in [STORIES, OTHERS].into_iter().filter(|_| tier == Tier::BeforeMerge) {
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
    let llvm = llvm_tools(run)?;
    run.install_tools()?;
    let counts = run.logs.join("counts");
    fs::create_dir_all(&counts).at(&counts)?;
    run.set("QUORATE_COUNTS", &counts);
    let options = ["--config=.cargo/coverage.toml", "--test=stories"];
    run.tests("coverage", &options)?;
    run.has_passed("coverage")?;

    let mut list = run.nextest("list")?;
    list.args(options).args(["--list-type=binaries-only", "--message-format=json"]);
    let listed: Value = serde_json::from_str(&shell::output(&mut list)?)
        .map_err(|source| Error::Json { what: "nextest list".into(), source })?;
    let program = listed.pointer("/rust-binaries/quorate::stories/binary-path");
    let program = Path::new(program.and_then(Value::as_str).unwrap_or_default());
    let tests = report::tests(&run.results("coverage"));
    let read = |tests: &[report::Test]| -> Result<Vec<Story>> {
        let story = |(test, nth): (&report::Test, usize)| {
            if nth % 50 == 0 {
                run.progress.say(format!("{nth} of {}", tests.len()));
            }
            let files = counts.join(&test.name);
            let seconds = processor_time(&files.with_extension("seconds"))?;
            Ok(Story { name: test.name.clone(), seconds, lines: reached(&llvm, program, &files)? })
        };
        tests.iter().zip(1..).map(story).collect()
    };
    let (one, other) = tests.split_at(tests.len() / 2);
    let halves = run.step("reading the counts", || parallel::both(|| read(one), || read(other)))?;
    let stories: Vec<_> = halves.0.into_iter().chain(halves.1).collect();
    fs::remove_dir_all(&counts).at(&counts)?;

    let (kept, waiting) = divide(&stories, SHARE);
    let covered = lines(kept.iter().copied());
    let row = |story: &&Story| {
        let own = story.lines.iter().filter(|line| !covered.contains(line)).count();
        format!("{} {:.1} {own}\n", story.name, story.seconds)
    };
    let rows: BTreeSet<_> = waiting.iter().map(row).collect();
    let file = binaries::workspace()?.join(STORIES);
    fs::write(&file, HEADER.to_owned() + &String::from_iter(rows)).at(&file)?;
    for (tier, stories) in [("in all", stories.iter().collect()), ("before a merge", kept)] {
        run.progress.say(format!(
            "{tier}, {} stories reach {} lines in {:.0} s",
            stories.len(),
            lines(stories.iter().copied()).len(),
            seconds(stories)
        ));
    }
    Ok(())
}

/// Installs the compiler's own LLVM programs. Another version cannot read its counts.
fn llvm_tools(run: &Run<'_>) -> Result<Binaries> {
    let mut add = Command::new("rustup");
    add.args(["component", "add", "llvm-tools"]).current_dir(run.build.tree());
    install::download(&mut add, &run.logs, "installing LLVM's tools", run.progress)?;
    let mut rustc = Command::new("rustc");
    rustc.arg("--print=target-libdir").current_dir(run.build.tree());
    let libraries = shell::output(&mut rustc)?;
    Ok(Binaries { programs: Path::new(libraries.trim()).with_file_name("bin") })
}

fn processor_time(file: &Path) -> Result<f64> {
    let seconds = fs::read_to_string(file).at(file)?.trim().replace(',', ".").parse();
    seconds.map_err(|_| Error::refused(format!("{} has no number", file.display())))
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

fn lines<'a>(stories: impl IntoIterator<Item = &'a Story>) -> BTreeSet<usize> {
    stories.into_iter().flat_map(|story| story.lines.iter().copied()).collect()
}

fn seconds<'a>(stories: impl IntoIterator<Item = &'a Story>) -> f64 {
    stories.into_iter().map(|story| story.seconds).sum()
}

/// The stories that run before a merge, and those that wait.
///
/// Cheap stories, those of releases and those that kill a mutant never wait. To these it adds the
/// story with the most new lines for its time, for as long as one fits into this share of the time.
fn divide(stories: &[Story], share: f64) -> (Vec<&Story>, Vec<&Story>) {
    let total = seconds(stories);
    let (mut kept, mut waiting): (Vec<_>, Vec<_>) = stories.iter().partition(|story| {
        story.seconds < CHEAP * total / stories.len() as f64
            || story.name.starts_with("releases::")
            || mutants::is_killer(&story.name)
    });
    let mut new: Vec<_> = waiting.iter().map(|story| story.lines.clone()).collect();
    let mut covered = lines(kept.iter().copied());
    loop {
        new.iter_mut().for_each(|lines| lines.retain(|line| !covered.contains(line)));
        let time_left = share * total - seconds(kept.iter().copied());
        let best = (waiting.iter().zip(&new).enumerate())
            .filter(|(_, (story, lines))| !lines.is_empty() && story.seconds <= time_left)
            .map(|(place, (story, lines))| (place, lines.len() as f64 / story.seconds))
            .max_by(|a, b| a.1.total_cmp(&b.1));
        let Some((place, _)) = best else { return (kept, waiting) };
        kept.push(waiting.remove(place));
        covered.extend(new.remove(place));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_story_waits_if_cheaper_ones_reach_its_lines_or_the_time_is_used_up() {
        let stories = [
            ("cheap", 1.0, vec![1]),
            ("releases::recorded", 9.0, vec![1]),
            ("alone_at_a_line", 20.0, vec![1, 2, 3]),
            ("first_half", 3.0, vec![4]),
            ("second_half", 3.0, vec![5]),
            ("both_halves", 10.0, vec![1, 4, 5]),
            ("nothing_new", 4.0, vec![1]),
        ];
        let stories =
            stories.map(|(name, seconds, lines)| Story { name: name.into(), seconds, lines });
        for (share, wanted) in [
            (1.0, "both_halves nothing_new"),
            (0.5, "alone_at_a_line both_halves nothing_new"),
            (0.0, "alone_at_a_line first_half second_half both_halves nothing_new"),
        ] {
            let (_, waiting) = divide(&stories, share);
            let names: Vec<_> = waiting.iter().map(|story| story.name.as_str()).collect();
            assert_eq!(names.join(" "), wanted, "{share}");
        }
    }

    #[test]
    fn mutants_die_and_recordings_are_read_before_a_merge() {
        for name in names(include_str!("../../../../.config/deferred-stories.txt")) {
            assert!(!mutants::is_killer(&name) && !name.starts_with("releases::"), "{name}");
        }
    }
}
