//! Cuts a file of T-SQL into batches at lines with GO, and replaces its variables, as sqlcmd does.
//!
//! GO belongs to the client, not to T-SQL (SQL Server docs, "SQL Server utilities statements -
//! GO"). Inside a comment (comments nest), a string or a quoted identifier it has no meaning.

use super::{
    directive::{self, Directive},
    outside_group,
    tools::{self, Annotation},
    variables::Variables,
};
use crate::text::BOM;

/// What keeps a line of a script from being read.
#[derive(Debug, thiserror::Error)]
#[error("{place}: {what}")]
pub struct ScriptFault {
    /// The file and the line, as `001.sql:3`.
    pub place: String,
    what: String,
}

/// Reading ends after so many faults.
pub const MAX_FAULTS: usize = 10;
/// Ctrl-Z, with which `copy` of Windows ends a file.
const END_OF_FILE: char = '\u{1a}';

/// The text between two lines with GO.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScriptBatch {
    /// The text, with the line ends of the file.
    pub text: String,
    /// Number of its first line in the file, starting at 1. Line n of an error in the batch is line
    /// `first + n - 1` of the file.
    pub first: u32,
    /// Number of its last line in the file.
    pub last: u32,
    /// How often it runs, at least once.
    pub times: u32,
}

/// Cuts a file into batches. Those that only contain blanks and comments are left out. Errors: why
/// the file cannot be run and how to correct it, in sentences that begin with `file:line`.
pub fn batches(
    file: &str,
    bytes: &[u8],
    variables: &mut Variables,
) -> Result<Vec<ScriptBatch>, Vec<ScriptFault>> {
    // Ctrl-Z is a single byte, also behind UTF-16.
    let whole = bytes.strip_suffix(&[END_OF_FILE as u8]).filter(|rest| rest.len() % 2 == 0);
    let (text, _, has_unreadable_bytes) = encoding_rs::UTF_8.decode(whole.unwrap_or(bytes));
    if let Some((before, _)) = text.split_once('\0') {
        let line = before.matches('\n').count() + 1;
        let what =
            "a NUL character, as in UTF-16 without a byte order mark: save the file as UTF-8";
        return Err(vec![ScriptFault { place: format!("{file}:{line}"), what: what.into() }]);
    }
    let mut cut = Cut {
        number: 1,
        has_unreadable_bytes,
        is_migration: variables.is_for_migration,
        ..Cut::default()
    };
    let mut rest = &*text;
    while !rest.is_empty() && !cut.gives_up(variables) {
        // A byte order mark stands where two files were joined.
        let (line, after) =
            rest.split_at(rest.find(['\r', '\n', BOM, END_OF_FILE]).unwrap_or(rest.len()));
        let length = if after.starts_with("\r\n") {
            2
        } else {
            after.chars().next().map_or(0, char::len_utf8)
        };
        let (end, after) = after.split_at(length);
        cut.line(line, end, variables);
        cut.number += u32::from(end.starts_with(['\r', '\n']));
        rest = after;
    }
    if !cut.gives_up(variables) {
        cut.end();
    }
    match cut.faults.is_empty() {
        true => Ok(cut.batches),
        false => {
            let fault = |(line, what)| ScriptFault { place: format!("{file}:{line}"), what };
            Err(cut.faults.into_iter().map(fault).collect())
        }
    }
}

/// What surrounds the current position.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Within {
    #[default]
    Code,
    /// Block comments, which nest. The number is their depth.
    Comment(u32),
    /// A string or a quoted identifier that ends with this character. Two of these characters in a
    /// row belong to the text.
    Quoted(char),
}

#[derive(Default)]
struct Cut {
    batches: Vec<ScriptBatch>,
    /// Each with its line.
    faults: Vec<(u32, String)>,
    /// Text of the batch so far.
    text: String,
    /// The same in capitals, without blanks, comments and what stands in quotes.
    code: String,
    /// The same with blanks between its words.
    words: String,
    /// The file is a migration, and so runs in a database of a group.
    is_migration: bool,
    /// First line of the batch.
    first: u32,
    /// Its last line that is not blank.
    last: u32,
    /// Number of the current line.
    number: u32,
    within: Within,
    /// Line in which the comment or the quotes began.
    opened: u32,
    /// U+FFFD stands for bytes that could not be decoded.
    has_unreadable_bytes: bool,
    is_in_undo: bool,
    /// Each statement is a batch, as for goose.
    is_by_statement: bool,
    /// The line of a `StatementBegin` that has not ended.
    statement_began: Option<u32>,
}

impl Cut {
    fn fault(&mut self, line: u32, what: String) {
        if self.faults.iter().all(|(_, known)| *known != what) {
            self.faults.push((line, what));
        }
    }

    fn gives_up(&self, variables: &Variables) -> bool {
        self.faults.len() >= MAX_FAULTS || variables.is_exhausted()
    }

    fn line(&mut self, line: &str, end: &str, variables: &mut Variables) {
        if self.text.is_empty() {
            self.first = self.number;
        }
        let is_code = self.within == Within::Code;
        match if is_code && variables.is_for_migration { tools::annotation(line) } else { Ok(None) }
        {
            Ok(Some(annotation)) => self.annotate(annotation),
            Err(what) if !self.is_in_undo => self.fault(self.number, what),
            Ok(None) | Err(_) => {}
        }
        match if is_code { directive::read(line) } else { Ok(None) } {
            _ if self.is_in_undo => {}
            Ok(None) => self.scan(line, variables),
            Ok(Some(Directive::Go(times))) => return self.close(times),
            Ok(Some(Directive::Set(arguments))) => {
                self.check_readable(arguments);
                variables.set(arguments).unwrap_or_else(|what| self.fault(self.number, what));
            }
            Ok(Some(Directive::Needless)) => {}
            Err(what) => self.fault(self.number, what),
        }
        if end.is_empty() || end.ends_with('\n') || matches!(self.within, Within::Quoted(_)) {
            self.text.push_str(end);
        } else if end == "\r" || !line.is_empty() {
            self.text.push('\n');
        }
        let may_end = self.is_by_statement && self.statement_began.is_none();
        if may_end && self.within == Within::Code && tools::ends_statement(line) {
            self.close(1);
        }
    }

    fn annotate(&mut self, annotation: Annotation) {
        match annotation {
            Annotation::Up { by_statement } => {
                if !self.code.is_empty() || !self.batches.is_empty() {
                    let what = "statements stand before the Up annotation: move them below it";
                    self.fault(self.number, what.into());
                }
                self.is_in_undo = false;
                self.is_by_statement = by_statement;
            }
            Annotation::Down => self.is_in_undo = true,
            _ if self.is_in_undo => {}
            Annotation::StatementBegin => self.statement_began = Some(self.number),
            Annotation::StatementEnd => {
                self.statement_began = None;
                self.close(1);
                self.first = self.number;
            }
        }
    }

    /// Follows comments and quotes through a line, and adds it to the batch.
    fn scan(&mut self, line: &str, variables: &mut Variables) {
        if !line.trim().is_empty() {
            self.last = self.number;
        }
        let code_before = self.code.len();
        self.words.push(' ');
        let mut rest = line;
        while !rest.is_empty() && !self.gives_up(variables) {
            if let Some(length) = self.variable(rest, variables) {
                rest = rest.split_at(length).1;
                continue;
            }
            let (taken, after) = rest.split_at(self.advance(rest));
            self.text.push_str(taken);
            rest = after;
            // Tools do not agree whether it ends a batch there.
            let follows_comment =
                taken == "*/" && self.within == Within::Code && self.code.len() == code_before;
            if follows_comment && directive::separator(rest).is_some() {
                self.fault(self.number, "GO follows a comment: put it on its own line".into());
            }
        }
    }

    /// Adds the value of the placeholder with which `rest` begins, and returns the length of the
    /// placeholder.
    fn variable(&mut self, rest: &str, variables: &mut Variables) -> Option<usize> {
        let quote = match self.within {
            Within::Comment(_) => return None,
            Within::Quoted(end) => Some(end),
            Within::Code => None,
        };
        if variables.is_for_migration {
            tools::check_token(rest).unwrap_or_else(|what| self.fault(self.number, what));
        }
        let (length, value) = variables.replace(self.text.chars().next_back(), rest, quote)?;
        match value {
            Ok(value) => self.text.push_str(&value),
            Err(what) => self.fault(self.number, what),
        }
        self.code.push('$');
        self.words.extend(quote.is_none().then_some('$'));
        Some(length)
    }

    /// Reads the next character, or several that belong together. Returns their length.
    fn advance(&mut self, rest: &str) -> usize {
        let mut chars = rest.chars();
        let first = chars.next().unwrap_or_default();
        let (next, length) = match (self.within, first, chars.next()) {
            (Within::Comment(depth), '/', Some('*')) => (Within::Comment(depth + 1), 2),
            (Within::Comment(1), '*', Some('/')) => (Within::Code, 2),
            (Within::Comment(depth), '*', Some('/')) => (Within::Comment(depth - 1), 2),
            (Within::Quoted(end), _, Some(second)) if first == end && second == end => return 2,
            (Within::Quoted(end), ..) if first == end => (Within::Code, 1),
            (Within::Code, '-', Some('-')) => return rest.len(),
            (Within::Code, '/', Some('*')) => (Within::Comment(1), 2),
            (Within::Code, '\'' | '"', _) => (Within::Quoted(first), 1),
            (Within::Code, '[', _) => (Within::Quoted(']'), 1),
            (same, ..) => (same, first.len_utf8()),
        };
        let is_comment = matches!(next, Within::Comment(_));
        if !is_comment {
            self.check_readable(rest.split_at(length).0);
        }
        if self.within == Within::Code {
            self.opened = self.number;
            self.words.push(if is_comment { ' ' } else { first.to_ascii_uppercase() });
            self.code.extend(
                (!is_comment && !first.is_ascii_whitespace()).then(|| first.to_ascii_uppercase()),
            );
        }
        self.within = next;
        length
    }

    fn check_readable(&mut self, text: &str) {
        if self.has_unreadable_bytes && text.contains(char::REPLACEMENT_CHARACTER) {
            let what = "unknown character encoding: save the file as UTF-8";
            self.fault(self.number, what.into());
        }
    }

    /// Ends the batch before the current line.
    fn close(&mut self, times: u32) {
        let text = std::mem::take(&mut self.text);
        let code = std::mem::take(&mut self.code);
        if code.split("RAISERROR(").skip(1).any(stops_only_sqlcmd) {
            let what = "this batch has a RAISERROR with state 127, which stops classic sqlcmd but \
                        is not an error: use severity 16, as in RAISERROR('..', 16, 127)";
            self.fault(self.first, what.into());
        }
        if let Some(statement) = late_definition(&code) {
            let what = format!(
                "this batch has {statement} after another statement, which SQL Server refuses \
                 (error 111): put GO on a line of its own before it"
            );
            self.fault(self.first, what);
        }
        let words = std::mem::take(&mut self.words);
        // The body of a procedure does not run now.
        let is_checked = self.is_migration && definition(code.trim_start_matches(';')).is_none();
        if let Some(statement) = is_checked.then(|| outside_group::statement(&words)).flatten() {
            let what = format!(
                "this batch has ALTER DATABASE .. {statement}, which SQL Server refuses in an \
                 availability group (error 1468): remove that statement"
            );
            self.fault(self.first, what);
        }
        // sqlpackage drops every property that its project lacks, each in a batch of its own. The
        // run needs Quorate's.
        let drops_mark =
            code == "EXECUTESP_DROPEXTENDEDPROPERTY@NAME=N';" && text.contains("N'quorate_");
        if !code.is_empty() && !drops_mark {
            self.batches.push(ScriptBatch { text, first: self.first, last: self.last, times });
        }
    }

    fn end(&mut self) {
        if let Some(line) = self.statement_began {
            self.fault(line, "StatementBegin has no StatementEnd: add one".into());
        }
        let (open, end) = match self.within {
            Within::Code => return self.close(1),
            Within::Comment(_) => ("comment", "*/"),
            Within::Quoted('\'') => ("string", "'"),
            Within::Quoted('"') => ("quoted identifier", "\""),
            Within::Quoted(_) => ("bracketed identifier", "]"),
        };
        self.fault(self.opened, format!("unterminated {open}: close it with {end}"));
    }
}

/// A statement that has to be the first of its batch, and follows a semicolon (SQL Server docs,
/// "Errors 0 to 999", error 111). Some tools send each statement alone, so their files have no GO.
fn late_definition(code: &str) -> Option<String> {
    let mut statements = code.split(';').filter(|statement| !statement.is_empty());
    // What follows a definition is its body.
    if definition(statements.next()?).is_some() {
        return None;
    }
    statements
        .filter(|statement| statement.starts_with("CREATE") || statement.starts_with("ALTER"))
        .find_map(definition)
}

fn definition(statement: &str) -> Option<String> {
    let verbs = ["CREATE OR ALTER", "CREATE", "ALTER"].into_iter();
    let kinds = ["VIEW", "PROCEDURE", "PROC", "FUNCTION", "TRIGGER"];
    let all = verbs.flat_map(|verb| kinds.map(|kind| format!("{verb} {kind}")));
    all.chain(["CREATE SCHEMA".into()]).find(|words| statement.starts_with(&words.replace(' ', "")))
}

/// Whether these arguments of RAISERROR give state 127 to a mere message, which the driver does not
/// pass on (microsoft/go-sqlcmd issue 76).
fn stops_only_sqlcmd(arguments: &str) -> bool {
    let mut numbers = arguments.split([',', ')']).skip(1).map(|number| number.parse::<u8>().ok());
    matches!([numbers.next(), numbers.next()], [Some(Some(..=10)), Some(Some(127))])
}

#[cfg(test)]
mod tests;
