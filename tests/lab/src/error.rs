//! The errors of the lab. Their texts tell users what they can do.

use std::io;
use std::path::{Path, PathBuf};

pub(crate) type Result<T> = std::result::Result<T, Error>;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The request makes no sense, or it cannot be carried out now. The text says what to do
    /// instead.
    #[error("{0}")]
    Refused(String),
    #[error("{path}: {source}", path = .path.display())]
    File { path: PathBuf, source: io::Error },
    #[error("cannot run {program}: {source}")]
    Start { program: String, source: io::Error },
    #[error("{command} failed ({status}){detail}")]
    Command { command: String, status: String, detail: String },
    #[error("gave up waiting for {what} after {seconds} s; last seen: {seen}")]
    Timeout { what: String, seconds: u64, seen: String },
    #[error("stopped, because other work has failed")]
    Stopped,
    #[error("unexpected answer from {what}: {source}")]
    Json { what: String, source: serde_json::Error },
    #[error("cannot make certificates: {0}")]
    Certificates(#[from] rcgen::Error),
}

impl Error {
    pub(crate) fn refused(text: impl Into<String>) -> Self {
        Self::Refused(text.into())
    }

    /// What to do, unless the text says so itself.
    pub(crate) fn remedy(&self) -> Option<&'static str> {
        match self {
            Self::Refused(_) | Self::Stopped => None,
            Self::File { .. } => Some("check the rights and the free space there."),
            Self::Start { .. } => Some("install that program, or put it on the PATH."),
            Self::Timeout { .. } => Some(
                "run this again when the machine is less busy. `cargo lab status` and `cargo lab \
                 logs` show what is stuck.",
            ),
            Self::Command { .. } | Self::Json { .. } | Self::Certificates(_) => Some(
                "remove that cause, and run this again. `cargo lab down --purge` starts afresh.",
            ),
        }
    }

    /// One line with the cause. Programs print it last.
    pub(crate) fn last_words(&self) -> String {
        self.to_string().trim_end().lines().last().unwrap_or_default().trim().to_owned()
    }
}

/// Adds the path of the file to an input or output error.
pub(crate) trait AtPath<T> {
    fn at(self, path: &Path) -> Result<T>;
}

impl<T> AtPath<T> for io::Result<T> {
    fn at(self, path: &Path) -> Result<T> {
        self.map_err(|source| Error::File { path: path.to_path_buf(), source })
    }
}
