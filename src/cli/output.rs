//! What a command prints to standard output.

use super::screen::printable;
use std::{fmt, ops::Deref};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Text for a person. It loses its control characters, because messages may quote untrusted
    /// instances and containers.
    Screen(String),
    /// A manifest, T-SQL or JSON for a program, which gets every byte.
    Document(String),
}

/// The text as it was composed.
impl Deref for Output {
    type Target = str;

    fn deref(&self) -> &str {
        let (Self::Screen(text) | Self::Document(text)) = self;
        text
    }
}

/// The text as it is printed, with a last line end.
impl fmt::Display for Output {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Screen(text) => writeln!(out, "{}", printable(text.trim_end())),
            Self::Document(text) if text.ends_with('\n') => out.write_str(text),
            Self::Document(text) => writeln!(out, "{text}"),
        }
    }
}

/// Comment lines for a manifest. A line break in a name must not end one.
pub(super) fn comments(notes: &[String]) -> String {
    let is_odd = |c: char| c.is_control() || c.is_whitespace();
    notes.iter().map(|note| format!("# {}\n", note.replace(is_odd, " "))).collect()
}
