//! What a client knows about its own writes, and which rows must therefore be in the table.
//!
//! An acknowledged row is there exactly once, for ever. A refused row is not there. A row whose
//! result is unknown is there at most once.
//!
//! The file has one line for each fact, `SENT ID MICROSECONDS` or `OUTCOME ID MICROSECONDS TEXT`. A
//! row that was sent and never answered counts as unknown. The ledger is therefore right even if
//! the writer was killed. The text of a connection's first acknowledgement is the name of its
//! server.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::Duration;

use jiff::Timestamp;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RowOutcome {
    Acknowledged,
    Refused,
    Unknown,
}

impl RowOutcome {
    fn word(self) -> &'static str {
        match self {
            Self::Acknowledged => "acknowledged",
            Self::Refused => "refused",
            Self::Unknown => "unknown",
        }
    }
}

/// The line for a row that is being sent. It is written before the row is sent.
pub fn sent(id: i64, at: i64) -> String {
    format!("sent {id} {at}\n")
}

/// The line for the result of a row. `text` is the error, which is put on one line.
pub fn answered(id: i64, outcome: RowOutcome, at: i64, text: &str) -> String {
    let text = text.replace(['\n', '\r'], " ");
    format!("{} {id} {at} {text}", outcome.word()).trim_end().to_owned() + "\n"
}

/// A period without an acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WriteGap {
    /// Last acknowledgement before the outage, in microseconds since 1970.
    pub from: i64,
    /// First acknowledgement after the outage.
    pub until: i64,
}

impl WriteGap {
    pub fn length(self) -> Duration {
        Duration::from_micros(u64::try_from(self.until - self.from).unwrap_or_default())
    }
}

#[derive(Debug, Default)]
pub struct Ledger {
    rows: BTreeMap<i64, RowOutcome>,
    /// When each row was sent, and when the last was heard of it.
    times: BTreeMap<i64, (i64, i64)>,
    /// Times of acknowledgements, in order.
    acknowledged_at: Vec<i64>,
    /// The servers, by the first row that each connection has acknowledged.
    servers: BTreeMap<i64, String>,
}

impl Ledger {
    /// Reads the lines of a ledger. The last line may be incomplete after a crash.
    pub fn read(text: &str) -> Result<Self, String> {
        let mut ledger = Self::default();
        let whole = text.rsplit_once('\n').map_or("", |(whole, _)| whole);
        for (number, line) in whole.lines().enumerate() {
            let wrong = || format!("line {} of the ledger makes no sense: {line:?}", number + 1);
            let mut words = line.splitn(4, ' ');
            let (Some(word), Some(id), Some(at)) = (words.next(), words.next(), words.next())
            else {
                return Err(wrong());
            };
            let (id, at): (i64, i64) =
                (id.parse().map_err(|_| wrong())?, at.parse().map_err(|_| wrong())?);
            let outcome = match word {
                "sent" | "unknown" => RowOutcome::Unknown,
                "refused" => RowOutcome::Refused,
                "acknowledged" => RowOutcome::Acknowledged,
                _ => return Err(wrong()),
            };
            if outcome == RowOutcome::Acknowledged {
                ledger.acknowledged_at.push(at);
                ledger.servers.extend(words.next().map(|server| (id, server.to_owned())));
            }
            ledger.rows.insert(id, outcome);
            ledger.times.entry(id).or_insert((at, at)).1 = at;
        }
        Ok(ledger)
    }

    /// Forgets what happened after a moment. A row that was on its way then is unknown, and a later
    /// one was never written, unless the table may be later, too. The moment may be off by `skew`.
    pub fn go_back_to(&mut self, moment: i64, skew: i64, or_later: bool) {
        for (id, (sent, answered)) in &self.times {
            if *sent > moment + skew && !or_later {
                self.rows.remove(id);
            } else if *answered > moment - skew {
                self.rows.insert(*id, RowOutcome::Unknown);
            }
        }
        self.acknowledged_at.retain(|at| *at <= moment);
    }

    pub fn last_acknowledged(&self) -> Option<i64> {
        self.acknowledged_at.last().copied()
    }

    /// The median time from sending a row to its acknowledgement.
    pub fn commit_time(&self) -> Option<Duration> {
        let acknowledged = self.rows.iter().filter(|(_, it)| **it == RowOutcome::Acknowledged);
        let times = acknowledged.filter_map(|(id, _)| self.times.get(id));
        let mut times: Vec<_> = times.map(|(sent, answered)| answered.abs_diff(*sent)).collect();
        times.sort_unstable();
        times.get(times.len() / 2).copied().map(Duration::from_micros)
    }

    /// How many acknowledged rows are not among these.
    pub fn missing(&self, found: &[i64]) -> usize {
        let found: BTreeSet<_> = found.iter().collect();
        let acknowledged = self.rows.iter().filter(|(_, it)| **it == RowOutcome::Acknowledged);
        acknowledged.filter(|(id, _)| !found.contains(id)).count()
    }

    pub fn count(&self, outcome: RowOutcome) -> usize {
        self.rows.values().filter(|it| **it == outcome).count()
    }

    /// Periods between two acknowledgements that are longer than `threshold`.
    pub fn outages(&self, threshold: Duration) -> Vec<WriteGap> {
        let pairs = self.acknowledged_at.iter().zip(self.acknowledged_at.iter().skip(1));
        pairs
            .map(|(from, until)| WriteGap { from: *from, until: *until })
            .filter(|gap| gap.length() > threshold)
            .collect()
    }

    /// Compares the ledger with the ids that were found in the table. Returns one sentence for each
    /// kind of contradiction.
    pub fn contradictions(&self, found: impl IntoIterator<Item = i64>) -> Vec<String> {
        let mut times: BTreeMap<i64, usize> = BTreeMap::new();
        for id in found {
            *times.entry(id).or_default() += 1;
        }
        let (mut lost, mut doubled, mut refused, mut foreign) = (vec![], vec![], vec![], vec![]);
        for (id, outcome) in &self.rows {
            match (outcome, times.get(id).copied().unwrap_or_default()) {
                (RowOutcome::Acknowledged, 0) => lost.push(*id),
                (RowOutcome::Refused, 1) => refused.push(*id),
                (_, 0 | 1) => {}
                _ => doubled.push(*id),
            }
        }
        foreign.extend(times.keys().filter(|id| !self.rows.contains_key(id)));
        let mut sentences = Vec::new();
        for (ids, what) in [
            (lost, "acknowledged rows are lost"),
            (refused, "refused rows are there"),
            (doubled, "rows are there more than once"),
            (foreign, "rows were never written by this writer"),
        ] {
            if !ids.is_empty() {
                let mut sentence = format!("{} {what}:", ids.len());
                for id in ids.iter().take(10) {
                    let _ = write!(sentence, " {id}");
                }
                let first = ids.first().and_then(|id| self.times.get(id));
                if let Some(Ok(sent)) = first.map(|(sent, _)| Timestamp::from_microsecond(*sent)) {
                    let _ = write!(sentence, "; the first was sent at {sent}");
                }
                sentence.extend(ids.first().and_then(|id| self.acknowledgement(*id)));
                sentences.push(sentence);
            }
        }
        sentences
    }

    /// The end of a sentence that says who has acknowledged a row, and when.
    fn acknowledgement(&self, id: i64) -> Option<String> {
        self.rows.get(&id).filter(|outcome| **outcome == RowOutcome::Acknowledged)?;
        let (first, server) = self.servers.range(..=id).next_back()?;
        let at = Timestamp::from_microsecond(self.times.get(&id)?.1).ok()?;
        let number = self.rows.range(first..=&id).count();
        Some(format!(", and acknowledged at {at} by {server}, as row {number} of its connection"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST_IS_LOST: &str =
        "1 acknowledged rows are lost: 1; the first was sent at 1970-01-01T00:00:00.001Z";

    fn ledger() -> Ledger {
        let mut text = String::new();
        for (id, outcome) in
            [(1, RowOutcome::Acknowledged), (2, RowOutcome::Refused), (3, RowOutcome::Unknown)]
        {
            text.push_str(&sent(id, id * 1000));
            let error = if outcome == RowOutcome::Acknowledged { "" } else { "broken\npipe" };
            text.push_str(&answered(id, outcome, id * 1000 + 500, error));
        }
        text.push_str(&sent(4, 4000));
        text.push_str("acknowl");
        Ledger::read(&text).unwrap()
    }

    #[test]
    fn a_row_never_answered_is_unknown_and_a_torn_line_is_passed_over() {
        let ledger = ledger();
        let counts = [RowOutcome::Acknowledged, RowOutcome::Refused, RowOutcome::Unknown]
            .map(|outcome| ledger.count(outcome));
        assert_eq!(counts, [1, 1, 2]);
    }

    #[test]
    fn a_lost_row_names_the_server_that_has_acknowledged_it() {
        let lines = [(1, "a"), (2, "b"), (3, "")].map(|(id, server)| {
            sent(id, id * 1000) + &answered(id, RowOutcome::Acknowledged, id * 1000 + 500, server)
        });
        let sentences = Ledger::read(&lines.concat()).unwrap().contradictions([1, 2]);
        let end = "acknowledged at 1970-01-01T00:00:00.0035Z by b, as row 2 of its connection";
        assert!(sentences.concat().ends_with(end), "{sentences:?}");
    }

    #[test]
    fn only_contradictions_are_reported() {
        let ledger = ledger();
        assert!(ledger.contradictions([1]).is_empty());
        assert!(ledger.contradictions([1, 3, 4]).is_empty());
        assert_eq!(ledger.contradictions([]), [FIRST_IS_LOST]);
        assert_eq!(
            ledger.contradictions([1, 2]),
            ["1 refused rows are there: 2; the first was sent at 1970-01-01T00:00:00.002Z"]
        );
        assert_eq!(
            ledger.contradictions([1, 1, 3, 3]),
            ["2 rows are there more than once: 1 3; the first was sent at \
              1970-01-01T00:00:00.001Z"]
        );
        assert_eq!(ledger.contradictions([1, 9]), ["1 rows were never written by this writer: 9"]);
    }

    #[test]
    fn a_table_of_the_past_has_what_was_acknowledged_by_then_and_nothing_that_was_sent_later() {
        let mut ledger = ledger();
        ledger.go_back_to(1500, 0, true);
        assert!(ledger.contradictions([1, 3]).is_empty() && !ledger.contradictions([3]).is_empty());
        ledger.go_back_to(1500, 0, false);
        assert_eq!(ledger.contradictions([]), [FIRST_IS_LOST]);
        assert_eq!(
            ledger.contradictions([1, 3]),
            ["1 rows were never written by this writer: 3; the first was sent at \
              1970-01-01T00:00:00.003Z"]
        );
        ledger.go_back_to(1499, 0, false);
        assert!(ledger.contradictions([]).is_empty() && ledger.contradictions([1]).is_empty());
    }

    #[test]
    fn only_rows_near_the_moment_are_excused_by_the_clocks() {
        for (moment, found, is_fine) in [
            (2000, vec![], true),
            (2200, vec![], false),
            (400, vec![1], true),
            (300, vec![1], false),
        ] {
            let mut ledger = ledger();
            ledger.go_back_to(moment, 600, false);
            assert_eq!(ledger.contradictions(found).is_empty(), is_fine, "{moment}");
        }
    }

    #[test]
    fn only_acknowledged_rows_can_be_missing_or_have_a_commit_time() {
        assert_eq!([ledger().missing(&[]), ledger().missing(&[1, 9])], [1, 0]);
        assert_eq!(ledger().commit_time(), Some(Duration::from_micros(500)));
    }

    #[test]
    fn an_outage_lies_between_two_acknowledgements() {
        let text: String = [1_000_000, 1_100_000, 4_100_000, 4_200_000]
            .iter()
            .enumerate()
            .map(|(id, at)| answered(i64::try_from(id).unwrap(), RowOutcome::Acknowledged, *at, ""))
            .collect();
        let outages = Ledger::read(&text).unwrap().outages(Duration::from_millis(500));
        assert_eq!(outages, [WriteGap { from: 1_100_000, until: 4_100_000 }]);
        assert_eq!(outages[0].length(), Duration::from_secs(3));
    }

    #[test]
    fn nonsense_is_refused_with_its_line() {
        assert!(Ledger::read("sent 1 2\nhello\n").unwrap_err().contains("line 2"));
        assert!(Ledger::read("sent x 2\n").unwrap_err().contains("line 1"));
    }
}
