//! What a command prints to standard output.

use super::screen::printable;
use serde_json::Value;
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

/// The option of commands that report.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub struct OutputFormat {
    /// Print the answer for a program
    #[arg(short, long, value_name = "FORMAT")]
    output: Option<FormatName>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum FormatName {
    Json,
}

impl OutputFormat {
    pub fn is_json(self) -> bool {
        self.output == Some(FormatName::Json)
    }

    pub fn of(self, answer: Answer) -> Output {
        if self.is_json() { Output::json(&answer.json) } else { Output::Screen(answer.text) }
    }
}

impl Output {
    pub fn json(value: &Value) -> Self {
        Self::Document(format!("{value:#}"))
    }
}

/// What a command reports, for a person and for a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    pub text: String,
    pub json: Value,
}

impl Deref for Answer {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

/// Comment lines for a manifest. A line break in a name must not end one.
pub(super) fn comments(notes: &[String]) -> String {
    let is_odd = |c: char| c.is_control() || c.is_whitespace();
    notes.iter().map(|note| format!("# {}\n", note.replace(is_odd, " "))).collect()
}
