//! Plays the journeys of `tests/stories/journeys/` at two sizes. Their clock is simulated, so the
//! figures are the same on every machine.

use std::process::{Command, Stdio};

use serde_json::{Map, Value};

use crate::cargo::Build;
use crate::error::Result;
use crate::progress::Progress;
use crate::shell;

const HEADER: &str = "| Journey | Seconds | Kubernetes | SQL Server | Store |";

/// The rows of the table, by the number of databases and logins.
pub(super) fn measure(sizes: &[u8], progress: Progress) -> Result<Value> {
    let build = Build::of_the_copy(progress)?;
    build.fetch(progress)?;
    let mut tables = Map::new();
    for size in sizes {
        progress.say(format!("playing the journeys with {size} databases and logins"));
        let mut command = Command::new("cargo");
        build.for_tests(command.arg("test")).args(["--quiet", "--test=stories", "--"]);
        command.args(["within_its_budgets", "--show-output"]).stderr(Stdio::inherit());
        let output = shell::output(command.env("QUORATE_SIZE", size.to_string()))?;
        let rows = output.lines().filter(|line| line.starts_with("| "));
        tables.insert(size.to_string(), [HEADER].into_iter().chain(rows).collect());
    }
    Ok(tables.into())
}
