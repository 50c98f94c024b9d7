//! Checks the format of Rust and Go, and lints Python, shell and the workflows. A linter is
//! installed when the first file needs it.
//!
//! Clippy and `go vet` need the libraries compiled, so they run when a program is built.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::error::{AtPath as _, Error, Result};
use crate::progress::Progress;
use crate::{binaries, packages, python, shell};

const FOLDERS: [&str; 6] = [".cargo", ".ci", ".github", "benches", "deploy", "tests"];
/// Files that are older than these checks. Add none.
const EXEMPT: &[&str] = &[
    ".ci/run",
    "tests/engine/certificate.sh",
    "tests/engine/fault.sh",
    "tests/engine/update.sh",
    "tests/grammar/parse.py",
    "tests/lab/programs/kubernetes.py",
    "tests/standin/tests/clients/common.py",
    "tests/standin/tests/clients/freetds.py",
    "tests/standin/tests/clients/odbc.py",
];
const REQUIREMENTS: &str = include_str!("../config/linters.txt");

#[derive(Debug, PartialEq)]
enum Language {
    Go,
    Python,
    Shell,
}

pub(crate) fn format(progress: Progress) -> Result<()> {
    let mut format = Command::new("cargo");
    format.args(["fmt", "--all", "--check"]).current_dir(binaries::workspace()?);
    let log = binaries::cache()?.join("format.log");
    shell::long_job(&mut format, &log, "checking the format", progress)
}

pub(crate) fn all(progress: Progress) -> Result<()> {
    format(progress)?;
    let tree = binaries::workspace()?;
    let cache = binaries::cache()?;
    let own = ["-type", "f", "-not", "-path", "*/node_modules/*"];
    let files = shell::output(Command::new("find").args(FOLDERS).args(own).current_dir(&tree))?;
    let mut workflows = Command::new(binaries::packaged(progress)?.program("actionlint"));
    // It would take these two from the PATH, so that the result depended on the machine.
    let shellcheck = packages::program("shellcheck", "shellcheck", progress)?;
    workflows.arg("-shellcheck").arg(&shellcheck).arg("-pyflakes=");
    workflows.args(files.lines().filter(|file| file.starts_with(".github/workflows/")));
    workflows.current_dir(&tree);
    shell::long_job(&mut workflows, &cache.join("lint.log"), "linting the workflows", progress)?;
    for file in files.lines() {
        let path = tree.join(file);
        let check = |program: PathBuf, options: &[&str]| {
            let mut command = Command::new(program);
            command.args(options).arg(file).current_dir(&tree);
            shell::long_job(
                &mut command,
                &cache.join("lint.log"),
                &format!("linting {file}"),
                progress,
            )
        };
        match language(file, &String::from_utf8_lossy(&fs::read(&path).at(&path)?)) {
            Some(Language::Go) => is_formatted_go(&path)?,
            Some(Language::Python) => {
                let programs = python::environment("linters", REQUIREMENTS, progress)?;
                check(programs.join("ruff"), &["check", "--no-cache"])?;
                // The lab is source, and needs annotations. Tests do not.
                let level = if file.starts_with("tests/lab/") {
                    "--strict"
                } else {
                    "--no-check-untyped-defs"
                };
                check(
                    programs.join("mypy"),
                    &[
                        level,
                        "--cache-dir=/dev/null",
                        "--ignore-missing-imports",
                        "--follow-imports=silent",
                    ],
                )?;
            }
            Some(Language::Shell) => check(shellcheck.clone(), &[])?,
            None => {}
        }
    }
    Ok(())
}

fn is_formatted_go(file: &Path) -> Result<()> {
    if shell::output(Command::new("gofmt").arg("-l").arg(file))?.is_empty() {
        return Ok(());
    }
    Err(Error::refused(format!("run gofmt -w {}", file.display())))
}

/// `None`: the file is not checked.
fn language(file: &str, text: &str) -> Option<Language> {
    let interpreter =
        text.lines().next().and_then(|line| line.strip_prefix("#!/")).unwrap_or_default();
    match file.rsplit('.').next()? {
        _ if EXEMPT.contains(&file) => None,
        "go" => Some(Language::Go),
        "py" => Some(Language::Python),
        "sh" | "bash" => Some(Language::Shell),
        _ if interpreter.contains("python") => Some(Language::Python),
        _ => interpreter.split(' ').any(|word| word.ends_with("sh")).then_some(Language::Shell),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_file_is_checked_by_its_extension_or_its_interpreter() {
        for (file, text, wanted) in [
            ("tests/engine/new.sh", "", Some(Language::Shell)),
            (".ci/new", "#!/bin/bash -e", Some(Language::Shell)),
            ("tests/new.py", "", Some(Language::Python)),
            ("tests/new", "#!/usr/bin/env python3", Some(Language::Python)),
            ("tests/lab/programs/new/main.go", "", Some(Language::Go)),
            ("tests/engine/fault.sh", "#!/bin/sh", None),
            ("tests/new.rs", "#![allow(unused)] // python", None),
        ] {
            assert_eq!(language(file, text), wanted, "{file}");
        }
    }
}
