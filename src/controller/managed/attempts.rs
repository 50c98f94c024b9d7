//! Changes that one instance keeps refusing, or that have no effect there. They are kept apart from
//! the failures of other steps, because they neither slow the passes down nor change Ready.

use crate::{decide::observation::managed::FailedChange, model::managed::ObjectChange, sql::Error};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// From this attempt on an error is reported. A job may only have come before its owner.
const MIN_REPORTED_ATTEMPTS: u32 = 3;
/// The pauses between attempts, before and after that.
const FIRST_RETRY_DELAY: Duration = Duration::from_secs(2);
const LATER_RETRY_DELAY: Duration = Duration::from_secs(30);
/// A change that is repeated within this time of its success has had no effect.
const REPEATED_CHANGE_WINDOW: Duration = Duration::from_secs(10);

struct Attempt {
    change: ObjectChange,
    count: u32,
    error: Option<String>,
    number: Option<i32>,
    at: Instant,
    /// The next attempt is running, perhaps for minutes.
    is_repeated: bool,
}

impl Attempt {
    fn is_due(&self) -> bool {
        self.at.elapsed()
            >= if self.count < MIN_REPORTED_ATTEMPTS {
                FIRST_RETRY_DELAY
            } else {
                LATER_RETRY_DELAY
            }
    }
}

/// By title.
#[derive(Default)]
pub struct Attempts(BTreeMap<String, Attempt>);

impl Attempts {
    pub fn sending(&mut self, change: &ObjectChange) {
        if let Some(attempt) = self.0.get_mut(&change.title()) {
            attempt.is_repeated = true;
        }
    }

    pub fn add(&mut self, change: &ObjectChange, answer: &Result<(), Error>) {
        let before = self.0.get(&change.title()).filter(|it| it.change == *change);
        let error = answer.as_ref().err().map(|error| redacted(change, error));
        let count =
            before.filter(|it| it.error.is_some() == error.is_some()).map_or(0, |it| it.count);
        let attempt = Attempt {
            change: change.clone(),
            count: count.saturating_add(1),
            error,
            number: answer.as_ref().err().and_then(Error::number),
            at: Instant::now(),
            is_repeated: false,
        };
        self.0.insert(change.title(), attempt);
    }

    /// Whether a first failure waits for its next attempt.
    pub fn is_due(&self) -> bool {
        self.0.values().any(|it| {
            it.error.is_some() && it.count < MIN_REPORTED_ATTEMPTS && !it.is_repeated && it.is_due()
        })
    }

    pub fn failed(&mut self) -> BTreeMap<String, FailedChange> {
        self.0.retain(|_, it| {
            it.is_repeated
                || it.at.elapsed()
                    < if it.count < MIN_REPORTED_ATTEMPTS {
                        REPEATED_CHANGE_WINDOW
                    } else {
                        3 * LATER_RETRY_DELAY
                    }
        });
        let failed =
            self.0.iter().filter(|(_, it)| it.error.is_some() || it.count >= MIN_REPORTED_ATTEMPTS);
        let facts = |it: &Attempt| {
            let error = it.error.as_deref().unwrap_or("it succeeds, and the difference stays");
            FailedChange {
                lasting: (it.count >= MIN_REPORTED_ATTEMPTS).then(|| error.into()),
                number: it.number,
                is_due: it.is_due(),
            }
        };
        failed.map(|(title, it)| (title.clone(), facts(it))).collect()
    }
}

/// An error without what it may quote of a key, a hash or a script.
pub fn redacted(change: &ObjectChange, error: &Error) -> String {
    let text = error.redacted(change.is_script());
    text.trim_end_matches('.').into()
}
