//! How soon a step is sent again that has succeeded, and is still planned
//! (docs/design/differences.md, rule 2).
//!
//! Statements about groups return before they take effect, and a repetition may start their work
//! over. So two quick repetitions cover a statement that was lost, and the next one waits until even
//! a slow statement is through.

use std::time::Duration;

const FIRST_REPETITION_DELAY: Duration = Duration::from_secs(1);
const SECOND_REPETITION_DELAY: Duration = Duration::from_secs(2);
/// A secondary was observed to need 90 s after SET (ROLE = SECONDARY).
const LATER_REPETITION_DELAY: Duration = Duration::from_secs(100);
/// From this try on, the status says that a step shows no effect.
pub const MIN_REPORTED_TRIES: u32 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Repetition {
    /// The step is done when it returns.
    AtOnce,
    /// The step is done when a view shows its effect.
    UntilSeen,
    /// The step is tried against a symptom, which the status names already. It may hide that
    /// symptom for a moment.
    Remedy,
    /// The same, and a repetition starts no work over.
    EverySecond,
}

impl Repetition {
    /// The pause after a step has succeeded this many times without effect.
    pub const fn pause(self, tries: u32) -> Duration {
        match tries {
            _ if matches!(self, Self::EverySecond) => FIRST_REPETITION_DELAY,
            ..=1 => FIRST_REPETITION_DELAY,
            2 => SECOND_REPETITION_DELAY,
            _ => LATER_REPETITION_DELAY,
        }
    }
}
