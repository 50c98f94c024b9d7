//! The error message of a run that failed: where and why it failed, what was run and what was not,
//! and what to do.

use super::File;
use crate::sql::error::message_of;
use tiberius::error::TokenError;

/// Most names in a list. Further ones are only counted.
const MAX_LISTED_NAMES: usize = 5;

/// How far a run came.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Reached {
    /// Number of files that are done.
    pub files: usize,
    /// Whether the journal says that the next file was started.
    pub started: bool,
    /// Number of its batches that were run to their end.
    pub batches: usize,
    /// Whether an earlier run left the next file in a state that makes this copy unusable.
    pub spoilt: bool,
}

/// Why a run failed, in sentences on a single line. `place` is `file:line`, the name of a file, or
/// the instance and its database. `what` happened there, and the [`rest`] follows.
pub(super) fn message(place: &str, what: &str, rest: &str) -> String {
    let what = what.trim_end();
    let stop = if what.ends_with(['.', '!', '?']) { "" } else { "." };
    let text = format!("{place}: {what}{stop} {rest}");
    // Messages from an instance or a file may have several lines. They are joined into one.
    let lines: Vec<_> =
        text.split(char::is_control).map(str::trim).filter(|line| !line.is_empty()).collect();
    lines.join(" ")
}

/// Says what was run of these files, what was not, and what to do.
pub(super) fn rest(files: &[&File], reached: Reached) -> String {
    let (done, open) = files.split_at(reached.files.min(files.len()));
    let mut run = names(done);
    let mut left = names(open);
    if let (true, Some((file, after))) = (reached.started, open.split_first()) {
        let count = reached.batches;
        let all = file.batches.len();
        if count > 0 {
            run.push(format!("{} of {all} batches of {}", count.min(all), file.name));
        }
        // SQL Server continues a batch after many kinds of errors, so that its other statements may
        // have taken effect.
        run.extend((count < all).then(|| format!("part of batch {} of {}", count + 1, file.name)));
        let behind = (count + 1 < all).then(|| format!("the rest of {}", file.name));
        left = behind.into_iter().chain(names(after)).collect();
    }
    let remedy = if reached.started || reached.spoilt {
        "This copy is partly changed: a retry needs a fresh one."
    } else {
        "No file was interrupted: this attempt can be rerun, and skips completed files."
    };
    format!("Run: {}. Not run: {}. {remedy}", list(run), list(left))
}

fn names(files: &[&File]) -> Vec<String> {
    files.iter().map(|file| file.name.clone()).collect()
}

fn list(items: Vec<String>) -> String {
    match items.split_at_checked(MAX_LISTED_NAMES) {
        Some((shown, more)) if !more.is_empty() => {
            format!("{} and {} more", shown.join(", "), more.len())
        }
        _ if items.is_empty() => "nothing".into(),
        _ => items.join(", "),
    }
}

/// An error of the instance in readable form. The line refers to the batch, or to the procedure or
/// trigger that is named.
pub(super) fn describe_error(token: &TokenError) -> String {
    let place = match token.procedure() {
        "" => String::new(),
        procedure => format!(", line {} of {procedure}", token.line()),
    };
    let number = token.code();
    let text = message_of(token);
    format!("error {number}, severity {}, state {}{place}: {text}", token.class(), token.state())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sql::script::ParsedScript;

    fn three() -> Vec<File> {
        let text = "SELECT 1\nGO\nSELECT 2\nGO\nSELECT 3\n";
        ParsedScript::new([("a.sql", text), ("b.sql", text), ("c.sql", text)]).unwrap().files
    }

    #[test]
    fn what_was_run_and_what_was_not_is_named() {
        let after = |files, started, batches| {
            rest(&Vec::from_iter(&three()), Reached { files, started, batches, spoilt: false })
        };
        assert_eq!(
            after(0, false, 0),
            "Run: nothing. Not run: a.sql, b.sql, c.sql. No file was interrupted: this attempt \
             can be rerun, and skips completed files."
        );
        assert_eq!(
            after(1, true, 1),
            "Run: a.sql, 1 of 3 batches of b.sql, part of batch 2 of b.sql. Not run: the rest of \
             b.sql, c.sql. This copy is partly changed: a retry needs a fresh one."
        );
        assert!(
            after(2, true, 3)
                .starts_with("Run: a.sql, b.sql, 3 of 3 batches of c.sql. Not run: nothing. This")
        );
        assert!(
            after(3, false, 0)
                .starts_with("Run: a.sql, b.sql, c.sql. Not run: nothing. No file was interrupted")
        );
    }

    #[test]
    fn the_sentence_is_one_line() {
        let failed = message("a.sql:3", "error 50000: one\r\ntwo", "Run: nothing.");
        assert_eq!(failed, "a.sql:3: error 50000: one two. Run: nothing.");
    }
}
