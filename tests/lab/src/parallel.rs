//! Does two things at the same time. When one fails, the other one is stopped.

use std::cell::Cell;
use std::fs;
use std::process::Child;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use crate::cgroups;
use crate::error::{Error, Result};

/// Every failure ends the command, so one flag serves the whole process.
static HAS_FAILED: AtomicBool = AtomicBool::new(false);

/// Fails once other work has failed. Whatever takes long asks this while it waits.
pub(crate) fn go_on() -> Result<()> {
    if HAS_FAILED.load(Ordering::Relaxed) { Err(Error::Stopped) } else { Ok(()) }
}

thread_local! {
    static IS_IDLE: Cell<bool> = const { Cell::new(false) };
}

/// From now on, the long jobs of this thread get only the processor time that nobody else wants.
pub(crate) fn take_only_idle_time() {
    // On Linux the priority is that of this thread, and of the processes that it starts.
    let _ = rustix::process::nice(19);
    IS_IDLE.set(true);
}

/// Gives a new job the priority of this thread also against pods, which are in other control
/// groups.
pub(crate) fn set_priority(job: &Child) {
    if let Some(processes) = IS_IDLE.get().then(cgroups::idle).flatten() {
        let _ = fs::write(processes, job.id().to_string());
    }
}

/// Does `one` on this thread, and `other` on a new one.
pub(crate) fn both<A, B: Send>(
    one: impl FnOnce() -> Result<A>,
    other: impl FnOnce() -> Result<B> + Send,
) -> Result<(A, B)> {
    let fail = |_: &Error| HAS_FAILED.store(true, Ordering::Relaxed);
    let (one, other) = thread::scope(|scope| {
        let other = scope.spawn(|| other().inspect_err(fail));
        (one().inspect_err(fail), other.join())
    });
    let other = other.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    match (one, other) {
        (Ok(one), Ok(other)) => Ok((one, other)),
        (Ok(_) | Err(Error::Stopped), Err(error)) | (Err(error), _) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::progress::Progress;
    use crate::shell::{self, Look};

    /// The flag stays set, so the test runs in a process of its own.
    #[test]
    fn a_failure_ends_the_job_beside_it_with_its_children() {
        if std::env::var_os("ALONE").is_none() {
            let mut again = Command::new(std::env::current_exe().unwrap());
            let said = shell::output(again.arg("parallel::").env("ALONE", "1")).unwrap();
            return assert!(said.contains("1 passed"), "{said}");
        }
        let log = std::env::temp_dir().join(format!("quorate-lab-both-{}", std::process::id()));
        let mut compiler = Command::new("sh");
        compiler.args(["-c", "sleep 600 & echo $!; wait"]);
        let outcome = both(
            || shell::long_job(&mut compiler, &log, "compiling", Progress::start()),
            || -> Result<()> {
                let has_begun = || Ok(Look::when(shell::read_pid(&log).is_some(), "no child"));
                shell::wait_until(60, "the job", has_begun)?;
                Err(Error::refused("the installer has died"))
            },
        );
        assert_eq!(outcome.unwrap_err().to_string(), "the installer has died");
        assert!(!shell::alive(shell::read_pid(&log).unwrap()));
        std::fs::remove_file(log).unwrap();
    }
}
