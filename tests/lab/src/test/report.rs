//! The end of a run: how long its parts took, its slowest tests, and what has failed.

use std::fs;
use std::path::Path;
use std::time::Duration;

use crate::error::Error;
use crate::progress::Progress;

/// The number of slow tests that are listed.
const SLOWEST: usize = 10;
/// The number of lines that are repeated for each panic.
const SAID: usize = 4;

#[derive(Debug, PartialEq)]
pub(super) struct Test {
    pub(super) name: String,
    pub(super) seconds: f64,
    pub(super) has_failed: bool,
}

#[derive(Default)]
pub(super) struct Report {
    parts: Vec<(String, Duration)>,
    tests: Vec<Test>,
    /// Why tests have failed, for each part in which some did.
    pub(super) failures: Vec<String>,
}

impl Report {
    pub(super) fn add_part(&mut self, what: &str, took: Duration) {
        self.parts.push((what.into(), took));
    }

    pub(super) fn add_tests(&mut self, tests: Vec<Test>) {
        self.tests.extend(tests);
    }

    /// The last line on standard output has the number of tests. Returns whether all has passed.
    pub(super) fn print(&mut self, error: Option<&Error>, progress: Progress) -> bool {
        eprintln!("\nParts, some of which ran at the same time:");
        for (what, took) in &self.parts {
            eprintln!("{:>7} s  {what}", took.as_secs());
        }
        eprintln!("\nThe slowest tests:");
        self.tests.sort_by(|a, b| b.seconds.total_cmp(&a.seconds));
        for test in self.tests.iter().take(SLOWEST) {
            eprintln!("{:>7.0} s  {}", test.seconds, test.name);
        }
        eprintln!();
        for failure in self.failures.iter().cloned().chain(error.map(Error::to_string)) {
            eprintln!("lab: {failure}");
        }
        progress.say("done");
        let passed = self.tests.iter().filter(|test| !test.has_failed).count();
        // A failure that is not a test counts as one, such as a wrong format.
        let failed = (self.tests.len() - passed).max(usize::from(error.is_some()));
        println!("{passed} passed, {failed} failed");
        failed == 0
    }
}

/// The tests in a JUnit file of nextest. There are none if it was not written.
pub(super) fn tests(file: &Path) -> Vec<Test> {
    parse(&fs::read_to_string(file).unwrap_or_default())
}

fn parse(junit: &str) -> Vec<Test> {
    let test = |element: &str| {
        let attribute = |name| element.split_once(&format!(" {name}=\""))?.1.split('"').next();
        Some(Test {
            name: attribute("name")?.into(),
            seconds: attribute("time")?.parse().ok()?,
            has_failed: element.contains("<failure") || element.contains("<error"),
        })
    };
    junit.split("<testcase").skip(1).filter_map(test).collect()
}

/// The lines of nextest's output that say why tests have failed. A story prints its whole history
/// when it panics, and the cause after that.
pub(super) fn causes(lines: &[String]) -> String {
    let mut kept = Vec::new();
    let mut to_keep = 0;
    for line in lines.iter().map(|line| line.trim()) {
        if line.contains("panicked at") || line.starts_with("Summary [") {
            to_keep = SAID;
        }
        if to_keep > 0 || line.starts_with("failed: ") || line.starts_with("FAIL [") {
            kept.push(line);
        }
        to_keep = to_keep.saturating_sub(1);
    }
    kept.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_read_with_their_times() {
        let junit = r#"<testsuite name="quorate::stories" tests="3" time="9">
            <testcase name="a::passes" classname="quorate::stories" time="1.250"></testcase>
            <testcase name="a::fails" classname="quorate::stories" time="0.5">
                <failure type="test failure">&lt;testcase</failure></testcase>
            <testcase name="a::does_not_start" classname="quorate::stories" time="0.000">
                <error type="execution failure"/></testcase>"#;
        let read = parse(junit).into_iter().map(|it| (it.name, it.seconds, it.has_failed));
        let wanted =
            [("a::passes", 1.25, false), ("a::fails", 0.5, true), ("a::does_not_start", 0.0, true)];
        assert!(read.eq(wanted.map(|(name, seconds, failed)| (name.to_owned(), seconds, failed))));
    }

    #[test]
    fn the_cause_of_a_failure_is_shown_without_the_history() {
        let log = "  PASS [ 1s] b\n  FAIL [ 2s] a\n thread 'a' panicked at a.rs:1:2:\n1\n2\n3\n4\n\
                   5\n    failed: 3 rows are lost\n6";
        let lines: Vec<_> = log.lines().map(String::from).collect();
        assert_eq!(
            causes(&lines),
            "FAIL [ 2s] a\nthread 'a' panicked at a.rs:1:2:\n1\n2\n3\nfailed: 3 rows are lost"
        );
    }
}
