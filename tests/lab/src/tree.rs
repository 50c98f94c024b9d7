//! The copy of the source tree in which the lab compiles.
//!
//! Cargo recognizes a source by its path and its time, and a new clone has other ones. In the copy
//! both stay the same until the content changes, so every clone uses what another has compiled.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use crate::binaries;
use crate::error::{AtPath as _, Result};
use crate::progress::Progress;

/// These names are neither copied nor removed from the copy.
const LEFT_OUT: [&str; 3] = [".git", "node_modules", "target"];

static LOCK: Mutex<Option<File>> = Mutex::new(None);

/// Brings the copy up to date, once, and keeps other commands out of it until [`release`].
pub(crate) fn copy(progress: Progress) -> Result<PathBuf> {
    let copy = binaries::cache()?.join("tree");
    let mut held = LOCK.lock().unwrap_or_else(PoisonError::into_inner);
    if held.is_none() {
        fs::create_dir_all(&copy).at(&copy)?;
        let lock = File::open(&copy).at(&copy)?;
        if lock.try_lock().is_err() {
            progress.say(format!("waiting for another command that uses {}", copy.display()));
            lock.lock().at(&copy)?;
        }
        mirror(&binaries::workspace()?, &copy)?;
        *held = Some(lock);
    }
    Ok(copy)
}

/// Lets other commands compile in the copy.
pub(crate) fn release() {
    LOCK.lock().unwrap_or_else(PoisonError::into_inner).take();
}

/// Gives this clone the files that tests have written in the copy since then.
pub(crate) fn copy_back(since: SystemTime, progress: Progress) -> Result<()> {
    newer(&copy(progress)?, &binaries::workspace()?, since, progress)
}

fn newer(from: &Path, to: &Path, since: SystemTime, progress: Progress) -> Result<()> {
    if from.is_dir() {
        let mut names = names(from)?.into_iter();
        return names
            .try_for_each(|name| newer(&from.join(&name), &to.join(&name), since, progress));
    }
    if fs::symlink_metadata(from).and_then(|file| file.modified()).at(from)? > since
        && !is_same(from, to)
    {
        progress.say(format!("writing {}", to.display()));
        fs::create_dir_all(to.parent().unwrap_or(to)).and_then(|()| fs::copy(from, to)).at(to)?;
    }
    Ok(())
}

/// Makes the folder `to` equal to `from`, and touches only what differs.
fn mirror(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to).at(to)?;
    for name in names(to)? {
        let copy = to.join(&name);
        if !is_same(&from.join(&name), &copy) {
            let is_folder = copy.is_dir() && !copy.is_symlink();
            if is_folder { fs::remove_dir_all(&copy) } else { fs::remove_file(&copy) }.at(&copy)?;
        }
    }
    for name in names(from)? {
        let source = from.join(&name);
        let copy = to.join(&name);
        let is_missing = fs::symlink_metadata(&copy).is_err();
        match fs::read_link(&source) {
            Ok(target) if is_missing => std::os::unix::fs::symlink(target, &copy).at(&copy)?,
            Ok(_) => {}
            // The second is the mark of a build folder with another name, or of the cache itself.
            Err(_) if to.starts_with(&source) || source.join("CACHEDIR.TAG").exists() => {}
            Err(_) if source.is_dir() => mirror(&source, &copy)?,
            Err(_) if is_missing && source.is_file() => drop(fs::copy(&source, &copy).at(&source)?),
            Err(_) => {}
        }
    }
    Ok(())
}

fn names(folder: &Path) -> Result<Vec<std::ffi::OsString>> {
    let entries = fs::read_dir(folder).at(folder)?;
    let names = entries.map(|entry| Ok(entry.at(folder)?.file_name()));
    names.filter(|name| !matches!(name, Ok(name) if LEFT_OUT.iter().any(|it| name == it))).collect()
}

/// Whether both are folders, equal links, or equal files.
fn is_same(one: &Path, other: &Path) -> bool {
    let (Ok(a), Ok(b)) = (fs::symlink_metadata(one), fs::symlink_metadata(other)) else {
        return false;
    };
    a.file_type() == b.file_type()
        && (a.is_dir() || a.permissions() == b.permissions())
        && fs::read_link(one).ok() == fs::read_link(other).ok()
        && (!a.is_file() || fs::read(one).ok() == fs::read(other).ok())
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::shell;

    #[test]
    fn only_what_differs_in_content_is_new_to_cargo() {
        let root = std::env::temp_dir().join(format!("quorate-lab-tree-{}", std::process::id()));
        fs::create_dir_all(&root).unwrap();
        let sh = |script: &str| {
            shell::output(Command::new("sh").args(["-ec", script]).current_dir(&root)).unwrap()
        };
        sh("mkdir -p a/src/gone a/target b/src/was-a-file b/.git
            echo 1 | tee a/src/same b/src/same a/src/changed a/src/gone/file a/src/was-a-file
            echo 2 | tee b/src/changed b/src/new a/target/built
            ln -s src a/link; ln -s src/same b/link
            touch -d 2001-01-01 b/src/changed");
        let copy = root.join("copy");
        mirror(&root.join("a"), &copy).unwrap();
        sh("mkdir copy/target; touch -d 2002-01-01 copy/src/same copy/src/changed copy/target/own");
        mirror(&root.join("b"), &copy).unwrap();
        sh("diff -r --no-dereference --exclude=.git --exclude=target b copy");
        assert_eq!(
            sh("find copy -type f -newermt 2003-01-01 | sort; find copy/target -type f"),
            "copy/src/changed\ncopy/src/new\ncopy/target/own\n"
        );
        fs::remove_dir_all(root).unwrap();
    }
}
