//! The released versions of Quorate, built from the history of the repository.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::cargo::{self, Build};
use crate::error::{AtPath as _, Error, Result};
use crate::progress::Progress;
use crate::{binaries, shell};

/// The commits that count as released, the oldest first (`docs/design/formats.md`).
pub(crate) const RELEASES: [&str; 5] = ["c68f967", "4204bb0", "621f7de8", "20112db7", "19a0a39b"];

/// Builds a release unless it is in the cache. Returns a folder with the name of the commit, which
/// has the program `quorate` and its `source`.
pub(crate) fn build(commit: &str, progress: Progress) -> Result<PathBuf> {
    let folder = binaries::cache()?.join("released").join(commit);
    let program = folder.join("quorate");
    if program.exists() {
        return Ok(folder);
    }
    let tree = binaries::workspace()?;
    let source = folder.join("source");
    export(&tree, commit, &source)?;
    with_the_settings_of(&tree, &source)?;
    let target = source.join("target");
    let build = Build::new(source, target.clone());
    let mut command = build.command(&["build", "--locked", "--bin=quorate"]);
    command.args(cargo::UNOPTIMIZED);
    shell::long_job(
        &mut command,
        &folder.join("build.log"),
        &format!("building {commit}"),
        progress,
    )?;
    fs::rename(build.program("debug/quorate", &target)?, &program).at(&program)?;
    fs::remove_dir_all(&target).at(&target)?;
    Ok(folder)
}

/// Lets a release be compiled like the demo of this tree, with which it then shares its libraries.
/// The compiler that the commit names may not be on this machine anyway.
fn with_the_settings_of(tree: &Path, source: &Path) -> Result<()> {
    for file in ["rust-toolchain.toml", ".cargo/config.toml", ".cargo/lab.toml"] {
        fs::copy(tree.join(file), source.join(file)).at(source)?;
    }
    // Profiles are the last part of each manifest.
    let halves = |folder: &Path| -> Result<(String, String)> {
        let mut head = fs::read_to_string(folder.join("Cargo.toml")).at(folder)?;
        let profiles = head.split_off(head.find("\n[profile.").unwrap_or(head.len()));
        Ok((head, profiles))
    };
    fs::write(source.join("Cargo.toml"), halves(source)?.0 + &halves(tree)?.1).at(source)
}

/// Writes the files of a commit into a folder.
fn export(repository: &Path, commit: &str, folder: &Path) -> Result<()> {
    fs::create_dir_all(folder).at(folder)?;
    let archive = folder.with_extension("tar");
    let mut git = Command::new("git");
    git.current_dir(repository).args(["archive", "--output"]).arg(&archive).arg(commit);
    shell::output(&mut git).map_err(|error| {
        Error::refused(format!(
            "release {commit} is built from the history of the repository; in a shallow clone, \
             run `git fetch --unshallow` first: {error}"
        ))
    })?;
    tar::Archive::new(fs::File::open(&archive).at(&archive)?).unpack(folder).at(folder)?;
    fs::remove_file(&archive).at(&archive)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_earlier_commit_is_exported_and_a_shallow_clone_is_told_what_to_fetch() {
        if Command::new("git").output().is_err() {
            return println!("skipped: git is not installed");
        }
        let root = std::env::temp_dir().join(format!("quorate-lab-history-{}", std::process::id()));
        fs::create_dir_all(&root).unwrap();
        let script = r#"git init --quiet whole; cd whole
            for text in old new; do
                echo $text > file; git add file; git -c user.name=a -c user.email=a@a.example commit --quiet -m $text
            done
            git clone --quiet --depth=1 "file://$PWD" ../shallow; git rev-parse HEAD~"#;
        let mut sh = Command::new("sh");
        sh.args(["-ec", script]).current_dir(&root).env("GIT_CONFIG_GLOBAL", "/dev/null");
        let commit = shell::output(&mut sh).unwrap();
        let folder = root.join("source");
        let refusal =
            export(&root.join("shallow"), commit.trim(), &folder).unwrap_err().to_string();
        assert!(refusal.contains("git fetch --unshallow"), "{refusal}");
        export(&root.join("whole"), commit.trim(), &folder).unwrap();
        assert_eq!(fs::read_to_string(folder.join("file")).unwrap(), "old\n");
        fs::remove_dir_all(&root).unwrap();
    }
}
