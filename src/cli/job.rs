//! What the commands share that run in the pod of a Job: a small runtime, the log, and the
//! termination message.

use std::{
    fs,
    io::{self, Write},
    path::Path,
    time::Duration,
};
use tokio::sync::watch;

/// Kubernetes reads the termination message of a container from this file.
const LAST_WORDS: &str = "/dev/termination-log";
/// Kubernetes reads at most this many bytes of it (Kubernetes docs, "Determine the Reason for Pod
/// Failure").
pub const MAX_TERMINATION_MESSAGE_BYTES: usize = 4096;

/// Runs `work` on one thread. Its argument becomes true when the process is asked to stop.
pub fn operated<T>(
    work: impl AsyncFnOnce(watch::Receiver<bool>) -> Result<T, String>,
) -> Result<T, String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| format!("nothing was run: no runtime: {error}"))?;
    let ended = runtime.block_on(async {
        let failed = |error| format!("nothing was run: cannot handle signals: {error}");
        work(super::run::stop().map_err(failed)?).await
    });
    // A name lookup that hangs must not delay the exit.
    runtime.shutdown_timeout(Duration::from_millis(200));
    ended
}

/// Prints a line to the log of the pod. A log that cannot be written is no reason to stop in the
/// middle.
pub fn say(line: &str) {
    let _ = writeln!(io::stdout(), "{line}");
}

/// Writes the termination message to the given file, or to that of Kubernetes if it exists.
pub fn last_words(given: Option<&Path>, words: &str) {
    if let Some(file) = given.or_else(|| Some(Path::new(LAST_WORDS)).filter(|file| file.exists())) {
        let end = words.floor_char_boundary(MAX_TERMINATION_MESSAGE_BYTES);
        if let Err(error) = fs::write(file, words.get(..end).unwrap_or_default()) {
            eprintln!("{}: {error}", file.display());
        }
    }
}
