//! How a command ends: what it prints, and its exit code.

use super::{
    Output,
    screen::{as_paragraph, printable, wrapped},
};
use std::{
    io::{self, Write as _},
    process::{ExitCode, ExitStatus},
};
use strum::VariantArray as _;

/// How the process ended. Scripts and Kubernetes read it as the exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::VariantArray)]
pub enum Exit {
    /// The command succeeded, or the process was asked to stop.
    Done = 0,
    /// The command could not finish, for example because the Lease or the API server was lost. It
    /// may be started again.
    Failed = 1,
    /// The command line or an input file is invalid. clap uses the same code.
    Usage = 2,
    /// `why`, `assess` or `selftest` has found something in the way of a group, or an upgrade was
    /// refused before writes stopped.
    InTheWay = 3,
    /// An upgrade was rolled back.
    RolledBack = 4,
}

impl Exit {
    /// How another process of this program has ended.
    pub(super) fn of_process(status: io::Result<ExitStatus>) -> Self {
        let code =
            status.inspect_err(|error| eprintln!("error: {error}")).ok().and_then(|end| end.code());
        let known = Self::VARIANTS.iter().find(|exit| Some(**exit as i32) == code);
        known.copied().unwrap_or(Self::Failed)
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

/// Prints the answer of a command to standard output, or its error to standard error.
pub fn print_answer(answer: Result<Output, String>) -> Exit {
    match answer {
        Ok(output) => match write!(io::stdout(), "{output}") {
            // A reader that closes the pipe early (`| head`) is not an error.
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                eprintln!("error: standard output is incomplete: {error}");
                Exit::Failed
            }
            _ => Exit::Done,
        },
        Err(error) => {
            eprintln!("error: {}", printable(&error));
            Exit::Usage
        }
    }
}

/// The same for an answer of a cluster, which may be another one later. The first paragraph of an
/// error is wrapped.
pub fn print_cluster_answer(answer: Result<Output, String>) -> Exit {
    match answer {
        Ok(output) => print_answer(Ok(output)),
        Err(error) => {
            let (sentence, lines) = error.split_once("\n\n").unwrap_or((error.as_str(), ""));
            eprint!("{}", wrapped("error: ", sentence));
            if !lines.is_empty() {
                eprintln!("\n{}", printable(lines.trim_end()));
            }
            Exit::Failed
        }
    }
}

/// The same for an answer that has an exit code of its own.
pub fn print_verdict(answer: Result<(Output, Exit), String>) -> Exit {
    let verdict = answer.as_ref().map_or(Exit::Failed, |(_, exit)| *exit);
    match print_cluster_answer(answer.map(|(output, _)| output)) {
        Exit::Done => verdict,
        failed => failed,
    }
}

/// Prints the progress of a command. Standard output is for its answer.
pub fn print_progress(text: &str) {
    eprint!("{}", as_paragraph(text));
}
