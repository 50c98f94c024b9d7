//! Plays the journeys of `tests/stories/journeys/`. Their clock is simulated, so the figures are the
//! same on every machine.

use std::process::{Command, Stdio};

use crate::cargo::Build;
use crate::error::Result;
use crate::progress::Progress;
use crate::shell;

const HEADER: &str =
    "| Journey | Seconds | Floor | Own waiting | Kubernetes | SQL Server | Store |";
const STORIES: [&str; 3] = ["within_its_budgets", "after_sixty_days", "both_ends_of_other"];

pub(super) fn rows(size: u8, progress: Progress) -> Result<Vec<String>> {
    let build = Build::of_the_copy(progress)?;
    build.fetch(progress)?;
    progress.say(format!("simulating the journeys with {size} databases, logins and jobs"));
    let mut command = Command::new("cargo");
    build.for_tests(command.arg("test")).args(["--quiet", "--test=stories", "--", "--show-output"]);
    command.args(STORIES).env("QUORATE_SIZE", size.to_string()).stderr(Stdio::inherit());
    let output = shell::output(&mut command)?;
    let rows = output.lines().filter(|line| line.starts_with("| "));
    let rows: Vec<_> = [HEADER].into_iter().chain(rows).map(String::from).collect();
    progress.say(rows.join("\n"));
    Ok(rows)
}
