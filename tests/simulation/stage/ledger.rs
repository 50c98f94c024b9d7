//! The ledger: every row that a client wrote, with the answer and its time. Each acknowledgement is
//! checked against the rules.

use crate::world::{clock::Clock, history::History, sql_door::group_of};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
    time::Duration,
};

/// The answer that a client got for a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Told {
    /// The row has to be there for ever.
    Acknowledged,
    /// The row must not be there.
    Refused,
    /// The client does not know whether the row is there.
    Unknown,
}

/// A replica during one of its times as primary.
pub type Leadership = (String, u64);

#[derive(Default)]
struct Book {
    rows: BTreeMap<i64, Told>,
    /// The time of the first acknowledgement in each leadership.
    leaderships: BTreeMap<Leadership, Duration>,
    /// The time of each acknowledgement.
    times: Vec<Duration>,
    gap: Duration,
}

/// The rows of all clients of a story.
#[derive(Clone)]
pub struct Ledger {
    clock: Clock,
    history: History,
    book: Arc<Mutex<Book>>,
}

impl Ledger {
    pub fn new(clock: Clock, history: History) -> Self {
        Self { clock, history, book: Arc::default() }
    }

    pub fn enter(&self, row: i64, told: Told) {
        self.book.lock().unwrap().rows.insert(row, told);
    }

    /// Enters an acknowledged row. Returns `true` for the first row in its leadership.
    ///
    /// It breaks a rule if a replica acknowledges a row that was sent after a later primary had
    /// acknowledged one.
    pub fn acknowledge(&self, row: i64, sent: Duration, leadership: Option<Leadership>) -> bool {
        let now = self.clock.elapsed();
        let mut book = self.book.lock().unwrap();
        book.rows.insert(row, Told::Acknowledged);
        if let Some(last) = book.times.last() {
            book.gap = book.gap.max(now - *last);
        }
        book.times.push(now);
        let Some(leadership) = leadership else { return false };
        let first = *book.leaderships.entry(leadership.clone()).or_insert(now);
        let newer = book
            .leaderships
            .iter()
            .find(|(other, began)| **other != leadership && **began > first && **began < sent);
        if let Some((newer, began)) = newer {
            self.history.break_rule(format!(
                "{} acknowledged row {row}, sent at {sent:?}, though {} had acknowledged at \
                 {began:?}",
                leadership.0, newer.0
            ));
        }
        first == now
    }

    /// The rows with this answer.
    pub fn rows(&self, told: Told) -> BTreeSet<i64> {
        let book = self.book.lock().unwrap();
        book.rows.iter().filter(|(_, is)| **is == told).map(|(row, _)| *row).collect()
    }

    /// The number of rows that were acknowledged so far.
    pub fn acknowledged(&self) -> usize {
        self.book.lock().unwrap().rows.values().filter(|told| **told == Told::Acknowledged).count()
    }

    /// A user has accepted the loss of every acknowledged row except these. The lost rows must not
    /// come back. Returns how many were lost.
    pub fn accept_loss(&self, survived: &BTreeSet<i64>) -> usize {
        let mut book = self.book.lock().unwrap();
        let acknowledged = book.rows.iter_mut().filter(|(_, told)| **told == Told::Acknowledged);
        let lost = acknowledged
            .filter(|(row, _)| !survived.contains(row))
            .map(|(_, told)| *told = Told::Refused);
        lost.count()
    }

    /// A user went back to a group that had acknowledged rows before. The other group must not
    /// acknowledge rows any more.
    pub fn goes_back_to(&self, group: &str) {
        self.book.lock().unwrap().leaderships.retain(|(pod, _), _| group_of(pod) == group);
    }

    /// The group was re-created, and its primaries have nothing to do with the earlier ones.
    pub fn begins_again(&self) {
        self.book.lock().unwrap().leaderships.clear();
    }

    /// How many promotions were followed by an acknowledged row.
    pub fn primaries(&self) -> usize {
        self.book.lock().unwrap().leaderships.len()
    }

    /// Another ledger with the same rows.
    pub fn copy(&self) -> Self {
        let copy = Self::new(self.clock, self.history.clone());
        copy.rewind(self);
        copy
    }

    /// The data went back to the time of a copy. Rows that the copy does not know must not be
    /// there.
    pub fn rewind(&self, copy: &Self) {
        let mut book = self.book.lock().unwrap();
        book.rows.values_mut().for_each(|told| *told = Told::Refused);
        book.rows.extend(&copy.book.lock().unwrap().rows);
        book.leaderships.clear();
    }

    /// The time of each acknowledgement.
    pub fn times(&self) -> Vec<Duration> {
        self.book.lock().unwrap().times.clone()
    }

    /// The longest time between two acknowledgements since the last call.
    pub fn take_gap(&self) -> Duration {
        std::mem::take(&mut self.book.lock().unwrap().gap)
    }

    /// Compares the rows of a replica with the refused rows, and with those that were acknowledged
    /// before the replica was read.
    pub fn compare(&self, who: &str, acknowledged: &BTreeSet<i64>, rows: &BTreeSet<i64>) {
        let lost: Vec<_> = acknowledged.difference(rows).collect();
        if !lost.is_empty() {
            self.history.break_rule(format!("acknowledged rows are not on {who}: {lost:?}"));
        }
        let refused = self.rows(Told::Refused);
        let risen: Vec<_> = refused.intersection(rows).collect();
        if !risen.is_empty() {
            self.history.break_rule(format!("refused rows are on {who}: {risen:?}"));
        }
    }
}
