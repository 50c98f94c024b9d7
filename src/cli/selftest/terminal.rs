//! What the self-test prints. A terminal that has gone must not keep it from cleaning up.

use crate::{
    cli::screen::{as_paragraph, wrapped},
    selftest::result::{SelftestResult, StepRecord, StepVerdict},
};
use std::{
    fmt::Display,
    io::{self, Write as _},
};

/// Verdicts go to standard output, and everything else to standard error.
pub fn progress(text: &str) {
    let _ = write!(io::stderr(), "{}", wrapped("            ", text));
}

pub fn say(text: &str) {
    let _ = write!(io::stdout(), "{}", as_paragraph(text));
}

pub fn line(verdict: impl Display, name: impl Display, text: &str) {
    let head = format!("{:<12}", verdict.to_string());
    let _ = write!(io::stdout(), "{}", wrapped(&head, &format!("{name}: {text}")));
}

pub fn step(record: &StepRecord) {
    let took =
        (record.verdict != StepVerdict::Skipped).then(|| format!("took {:.0} s", record.seconds));
    let parts = [Some(record.figures()), record.message.clone(), took];
    let parts: Vec<_> = parts.into_iter().flatten().filter(|part| !part.is_empty()).collect();
    line(record.verdict, record.step, &parts.join("; "));
}

pub fn summary(result: &SelftestResult) -> String {
    let count = |verdict| result.with_verdict(verdict).count();
    let verdict = match result.with_verdict(StepVerdict::Failed).next() {
        Some(failed) => format!("FAILED at {}", failed.step),
        None if result.has_failed() => "FAILED before anything was created".into(),
        None if result.is_incomplete() => "NOT FINISHED".into(),
        None => "PASSED".into(),
    };
    let mut text = format!(
        "{verdict}. Steps: {} passed, {} failed, {} skipped.",
        count(StepVerdict::Passed),
        count(StepVerdict::Failed),
        count(StepVerdict::Skipped)
    );
    for step in result.with_verdict(StepVerdict::Unsupported) {
        text += &format!(" {} does not work on this SQL Server.", step.step);
    }
    text
}
