//! Runs programs, waits for conditions, and ends processes by their id.

use std::ffi::OsStr;
use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process, test_kill_process};

use crate::error::{AtPath as _, Error, Result};
use crate::progress::Progress;
use crate::{parallel, processes};

/// Pause between two checks of a condition.
const LOOK: Duration = Duration::from_millis(50);
/// Time between two messages about a long job.
const SIGN: Duration = Duration::from_secs(15);

/// A command line as a user would type it, for messages.
pub(crate) fn shown(command: &Command) -> String {
    let mut text = short(command.get_program());
    for argument in command.get_args() {
        text.push(' ');
        text.push_str(&argument.to_string_lossy());
    }
    text
}

fn short(program: &OsStr) -> String {
    Path::new(program).file_name().unwrap_or(program).to_string_lossy().into_owned()
}

fn checked(command: &Command, output: Output) -> Result<String> {
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    let said = said.trim();
    Err(Error::Command {
        command: shown(command),
        status: output.status.to_string(),
        detail: if said.is_empty() { String::new() } else { format!(": {said}") },
    })
}

/// Runs a command until it ends. Returns its standard output, or an error with its standard error.
pub(crate) fn output(command: &mut Command) -> Result<String> {
    let output =
        command.stdin(Stdio::null()).output().map_err(|source| start_error(command, source))?;
    checked(command, output)
}

/// Like [`output`], but with `input` on standard input.
pub(crate) fn feed(command: &mut Command, input: &str) -> Result<String> {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(|source| start_error(command, source))?;
    if let Some(mut stdin) = child.stdin.take() {
        // A program that ends without reading its input gives the reason on standard error.
        let _ = stdin.write_all(input.as_bytes());
    }
    let output = child.wait_with_output().map_err(|source| start_error(command, source))?;
    checked(command, output)
}

/// Runs a command on the caller's terminal. Returns its exit code.
pub(crate) fn interactive(command: &mut Command) -> Result<i32> {
    let status = command.status().map_err(|source| start_error(command, source))?;
    Ok(status.code().unwrap_or(1))
}

/// Runs a job that takes minutes. Its output goes to `log`, and from time to time its latest line
/// is shown.
pub(crate) fn long_job(
    command: &mut Command,
    log: &Path,
    what: &str,
    progress: Progress,
) -> Result<()> {
    let file = fs::File::create(log).at(log)?;
    let errors = file.try_clone().at(log)?;
    command.stdin(Stdio::null()).stdout(file).stderr(errors);
    // Cargo then counts its crates, although it does not write to a terminal.
    command.env("CARGO_TERM_PROGRESS_WHEN", "always").env("CARGO_TERM_PROGRESS_WIDTH", "110");
    let mut child = command.spawn().map_err(|source| start_error(command, source))?;
    parallel::set_priority(&child);
    let mut sign = Instant::now();
    let mut told = String::new();
    let status = loop {
        if let Some(status) = child.try_wait().map_err(|source| start_error(command, source))? {
            break status;
        }
        parallel::go_on().inspect_err(|_| kill_with_children(&mut child))?;
        if sign.elapsed() >= SIGN {
            sign = Instant::now();
            let state = state(&read(log));
            if state != told {
                progress.say(format!("{what}: {state}"));
                told = state;
            }
        }
        sleep(LOOK);
    };
    if status.success() {
        return Ok(());
    }
    let said = tail(log, 25);
    Err(Error::Command {
        command: shown(command),
        status: status.to_string(),
        detail: if said.is_empty() { said } else { format!("; see {}:\n{said}", log.display()) },
    })
}

/// How far a job is according to its output: the last line, without Cargo's bar.
fn state(output: &str) -> String {
    let mut lines =
        output.rsplit(['\n', '\r']).map(|line| line.trim_start_matches("\x1b[K").trim());
    let last = lines.find(|line| !line.is_empty()).unwrap_or_default();
    let bar = last.strip_prefix("Building [").and_then(|rest| rest.split_once("] "));
    let words: Vec<_> = bar.map_or(last, |(_, count)| count).split_whitespace().collect();
    words.join(" ").chars().take(110).collect()
}

fn kill_with_children(child: &mut Child) {
    let pid = i32::try_from(child.id()).unwrap_or_default();
    // It must not start more of them meanwhile.
    signal(pid, Signal::STOP);
    for member in processes::family(&processes::parents(), pid) {
        let _ = end(member, Signal::KILL, Duration::ZERO);
    }
    let _ = child.wait();
}

pub(crate) fn start_error(command: &Command, source: std::io::Error) -> Error {
    Error::Start { program: short(command.get_program()), source }
}

fn read(file: &Path) -> String {
    String::from_utf8_lossy(&fs::read(file).unwrap_or_default()).into_owned()
}

/// The lines of a log as a terminal would show them in the end. Empty if there is no file.
pub(crate) fn lines(file: &Path) -> Vec<String> {
    let shown = |line: &str| line.rsplit('\r').next().unwrap_or_default().replace("\x1b[K", "");
    read(file).lines().map(shown).collect()
}

/// The last `count` of them.
pub(crate) fn tail(file: &Path, count: usize) -> String {
    let mut lines = lines(file);
    lines.split_off(lines.len().saturating_sub(count)).join("\n")
}

/// Repeats a check until it succeeds. If it does not succeed in time, the error has the last answer
/// of the check.
pub(crate) fn wait_until(
    seconds: u64,
    what: &str,
    mut look: impl FnMut() -> Result<Look>,
) -> Result<()> {
    let end = Instant::now() + Duration::from_secs(seconds);
    loop {
        parallel::go_on()?;
        let seen = match look() {
            Ok(Look::Done) => return Ok(()),
            Ok(Look::NotYet(seen)) => seen,
            Err(error) => error.to_string(),
        };
        if Instant::now() >= end {
            return Err(Error::Timeout { what: what.to_owned(), seconds, seen });
        }
        sleep(LOOK);
    }
}

/// The result of one check.
pub(crate) enum Look {
    Done,
    NotYet(String),
}

impl Look {
    pub(crate) fn when(done: bool, seen: impl Into<String>) -> Self {
        if done { Self::Done } else { Self::NotYet(seen.into()) }
    }
}

/// Writes a file only if the text differs, because some programs end when their configuration is
/// touched.
pub(crate) fn put(file: &Path, text: &str) -> Result<()> {
    if fs::read(file).is_ok_and(|old| old == text.as_bytes()) {
        return Ok(());
    }
    let new = file.with_extension("new");
    fs::write(&new, text).at(&new)?;
    fs::rename(&new, file).at(file)
}

pub(crate) fn read_pid(file: &Path) -> Option<i32> {
    fs::read_to_string(file).ok()?.trim().parse().ok().filter(|pid| *pid > 0)
}

/// Sends a signal to one process. It is no error if the process has already ended.
pub(crate) fn signal(pid: i32, signal: Signal) {
    if let Some(pid) = Pid::from_raw(pid) {
        let _ = kill_process(pid, signal);
    }
}

/// Whether a process is running. A process that has ended is not, even if its parent has not
/// collected it yet.
pub(crate) fn alive(pid: i32) -> bool {
    let exists = Pid::from_raw(pid).is_some_and(|pid| test_kill_process(pid).is_ok());
    exists
        && !fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| stat.contains(") Z "))
}

/// Ends a process: sends the first signal, waits, and then kills it.
pub(crate) fn end(pid: i32, first: Signal, patience: Duration) -> Result<()> {
    signal(pid, first);
    let asked = Instant::now();
    while alive(pid) {
        if asked.elapsed() > patience {
            signal(pid, Signal::KILL);
        }
        if asked.elapsed() > patience + Duration::from_secs(10) {
            return Err(Error::refused(format!("process {pid} does not end")));
        }
        sleep(Duration::from_millis(10));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_state_of_a_job_is_its_latest_line() {
        for (output, wanted) in [
            ("", ""),
            ("reading\ndownloading 9 packages\n\n", "downloading 9 packages"),
            (
                "   Compiling a\n    Building [=>  ] 1/9: a   \r    Building [==> ] 2/9: b, c  \r",
                "2/9: b, c",
            ),
            ("        PASS [   1.2s] ( 3/40) a b\n", "PASS [ 1.2s] ( 3/40) a b"),
        ] {
            assert_eq!(state(output), wanted);
        }
    }
}
