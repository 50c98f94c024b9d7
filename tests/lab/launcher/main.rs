//! What `cargo lab` starts. The lab takes minutes to compile, so this checks the machine first.

mod requirements;

use std::env;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, ExitCode};

fn main() -> ExitCode {
    let Err(error) = launch();
    eprintln!("lab: {error}");
    ExitCode::FAILURE
}

/// Builds the lab and becomes it.
fn launch() -> Result<!, String> {
    let arguments: Vec<_> = env::args_os().skip(1).collect();
    let words: Vec<_> = arguments.iter().filter_map(|word| word.to_str()).collect();
    requirements::check(&words)?;

    let tree = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    let launcher = env::current_exe().map_err(|error| error.to_string())?;
    let target = launcher.ancestors().nth(2).ok_or("start this with `cargo lab`")?;
    let mut build = command("cargo");
    build.args(["build", "--config=.cargo/lab.toml", "--locked", "--bin=lab", "--target-dir"]);
    build.arg(target).current_dir(tree);
    let status = build.status().map_err(|error| format!("cannot run cargo: {error}"))?;
    if !status.success() {
        return Err(
            "Cargo could not build the lab\nTo fix: remove the cause that it names above, \
                    and run this again. What it has finished is kept."
                .into(),
        );
    }

    let lab = target.join("x86_64-unknown-linux-gnu/debug/lab");
    let error = command(&lab).args(arguments).exec();
    Err(format!("cannot run {}: {error}", lab.display()))
}

/// A command without the variables that would make Cargo compile everything again: the user's
/// flags, and those that `cargo run` has set for this program.
fn command(program: impl AsRef<std::ffi::OsStr>) -> Command {
    const UNWANTED: [&str; 5] = [
        "CARGO_BUILD_TARGET",
        "CARGO_ENCODED_RUSTFLAGS",
        "CARGO_MANIFEST_",
        "CARGO_PKG_",
        "RUSTFLAGS",
    ];
    let mut command = Command::new(program);
    for (name, _) in env::vars_os() {
        if UNWANTED.iter().any(|unwanted| name.to_string_lossy().starts_with(unwanted)) {
            command.env_remove(name);
        }
    }
    command
}
