//! How Go programs are compiled.

use std::path::Path;
use std::process::Command;

/// Compiling takes a third less time without inlining, and without the debug information that the
/// linker removes anyway.
const COMPILED: &str = "-gcflags=all=-l -dwarf=false";
/// The garbage collector of the Go compiler would take a quarter of the time, so it runs only at
/// this much memory.
const SETTINGS: [(&str, &str); 3] = [("CGO_ENABLED", "0"), ("GOGC", "off"), ("GOMEMLIMIT", "2GiB")];

/// A command of `go` for all packages in a folder.
pub(crate) fn command(folder: &Path, arguments: &[&str]) -> Command {
    command_for("./...", folder, arguments)
}

/// The same for the packages that a pattern names.
pub(crate) fn command_for(packages: &str, folder: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new("go");
    command.args(arguments).args(["-trimpath", "-buildvcs=false", COMPILED, packages]);
    command.current_dir(folder).envs(SETTINGS);
    command
}
