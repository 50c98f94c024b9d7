//! The kinds of files in a folder of migrations.

/// In which releases a file runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    /// In none: the database had it before its history began.
    Baseline,
    /// In the first one that has it.
    Migration,
    /// In each one in which it has changed.
    Repeatable,
    /// In each one.
    Callback,
}
