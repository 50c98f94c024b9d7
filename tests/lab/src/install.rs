//! How everything is installed that comes from elsewhere: once, and with several tries.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

use crate::error::{AtPath as _, Error, Result};
use crate::progress::Progress;
use crate::{binaries, parallel, shell};

/// The seconds between two tries.
const PAUSES: [u64; 3] = [1, 2, 4];

/// The folder in the cache that `fill` has filled. Another `key` makes another folder.
///
/// If an earlier command has stopped in the middle, `fill` finds what that has left.
pub(crate) fn once(
    name: &str,
    key: &str,
    fill: impl FnOnce(&Path) -> Result<()>,
) -> Result<PathBuf> {
    let hash = binaries::fingerprint([(name, key.as_bytes())]);
    let folder = binaries::cache()?.join(format!("{name}-{hash}"));
    filled(&folder, fill)?;
    Ok(folder)
}

fn filled(folder: &Path, fill: impl FnOnce(&Path) -> Result<()>) -> Result<()> {
    fs::create_dir_all(folder).at(folder)?;
    let lock = File::open(folder).at(folder)?;
    lock.lock().at(folder)?;
    let done = folder.join("done");
    if done.exists() {
        return Ok(());
    }
    fill(folder)?;
    fs::write(&done, "").at(&done)
}

/// Runs a program that downloads. Its output goes to `install.log` in `folder`.
pub(crate) fn download(
    command: &mut Command,
    folder: &Path,
    what: &str,
    progress: Progress,
) -> Result<()> {
    let log = folder.join("install.log");
    retried(what, progress, || shell::long_job(command, &log, what, progress))
}

/// Does work that needs the network, and repeats it if one of its programs fails. `what` is like
/// `installing Kubernetes`.
pub(crate) fn retried<T>(
    what: &str,
    progress: Progress,
    mut work: impl FnMut() -> Result<T>,
) -> Result<T> {
    let mut pauses = PAUSES.into_iter();
    loop {
        let error = match work() {
            Err(error @ Error::Command { .. }) => error,
            other => return other,
        };
        let cause = error.last_words();
        let Some(pause) = pauses.next() else {
            return Err(Error::refused(format!(
                "{what} failed {} times: {cause}\nTo fix: check the network, the proxy and the \
                 free space, and run this again. What is finished is kept.",
                PAUSES.len() + 1
            )));
        };
        progress.say(format!("{what} failed, next try in {pause} s: {cause}"));
        sleep(Duration::from_secs(pause));
        parallel::go_on()?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folder(name: &str) -> PathBuf {
        let folder = format!("quorate-lab-{name}-{}", std::process::id());
        let folder = std::env::temp_dir().join(folder);
        fs::create_dir_all(&folder).unwrap();
        folder
    }

    fn installer(folder: &Path, script: &str) -> Result<()> {
        let mut command = Command::new("sh");
        command.args(["-c", script]).current_dir(folder);
        download(&mut command, folder, "installing it", Progress::start())
    }

    #[test]
    fn an_installer_that_crashes_is_started_again() {
        let folder = folder("crash");
        installer(&folder, "test -e tried || { touch tried; kill -SEGV $$; }").unwrap();
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn one_that_keeps_failing_is_told_in_two_lines() {
        let folder = folder("failure");
        let script = "echo Traceback; echo 'OSError: no route to host'; echo; exit 1";
        let error = installer(&folder, script).unwrap_err().to_string();
        let [cause, remedy] = error.lines().collect::<Vec<_>>()[..] else { panic!("{error}") };
        assert_eq!(cause, "installing it failed 4 times: OSError: no route to host");
        assert!(remedy.starts_with("To fix: "), "{remedy}");
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn a_second_start_goes_on_and_a_third_does_nothing() {
        let folder = folder("once");
        let first = filled(&folder, |folder| {
            fs::write(folder.join("half"), "").unwrap();
            Err(Error::Stopped)
        });
        assert!(first.is_err());
        filled(&folder, |folder| fs::rename(folder.join("half"), folder.join("whole")).at(folder))
            .unwrap();
        filled(&folder, |_| panic!("it is filled again")).unwrap();
        assert!(folder.join("whole").exists());
        fs::remove_dir_all(folder).unwrap();
    }
}
