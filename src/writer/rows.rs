//! A client that writes unique rows and records them in a ledger. Afterwards it can compare the
//! table with the ledger.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use futures::stream::{FuturesUnordered, StreamExt as _};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use tiberius::{Config, Row};
use tokio::time::{sleep, timeout};

use super::endpoint::{Connection, SqlEndpoint};
use super::ledger::{Ledger, RowOutcome, answered, sent};

#[derive(Clone, Debug, Default, Args, Serialize, Deserialize)]
pub struct RowWriter {
    #[command(flatten)]
    pub server: SqlEndpoint,
    /// Table in schema dbo, which is created if it is missing
    #[arg(long, default_value = "ledger", value_parser = identifier)]
    pub table: String,
    /// File of the ledger; `-` is standard output
    #[arg(long)]
    pub ledger: PathBuf,
    /// End after this number of seconds; 0 is never
    #[arg(long, default_value_t = 0)]
    pub seconds: u64,
    /// Pause between two rows, milliseconds
    #[arg(long, default_value_t = 5)]
    pub pause: u64,
    /// While disconnected, milliseconds between overlapping connection attempts
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    pub connect_every: Option<u64>,
    /// Time without an acknowledgement that counts as an outage, milliseconds
    #[arg(long, default_value_t = 500)]
    pub outage: u64,
    /// Write nothing, but compare the table with the ledger; waits up to 30 s until the table can
    /// be read
    #[arg(long)]
    pub check: bool,
    /// For a restored table: compare with the ledger as of this time, such as 2026-03-01T02:10:00Z
    #[arg(long, requires = "check")]
    pub as_of: Option<Timestamp>,
    /// Also allow rows written after --as-of
    #[arg(long, requires = "as_of")]
    pub or_later: bool,
    /// Milliseconds by which the clock of the server may differ at --as-of
    #[arg(long, default_value_t = 0)]
    pub clock_skew: u32,
}

/// What a ledger says, and after a check how the table differs from it.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct WriteReport {
    /// The time up to which the ledger counts, by the writer's clock.
    pub at: Timestamp,
    pub acknowledged: usize,
    pub refused: usize,
    pub unknown: usize,
    pub last_acknowledged: Option<Timestamp>,
    pub commit_seconds: Option<f64>,
    pub outages: Vec<ReportedOutage>,
    pub rows: Option<usize>,
    /// Acknowledged rows that the table lacks.
    pub missing: Option<usize>,
    pub contradictions: Vec<String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ReportedOutage {
    pub from: Timestamp,
    pub until: Timestamp,
    pub seconds: f64,
}

/// A name that needs no quotes.
fn identifier(text: &str) -> Result<String, String> {
    let start = text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
    let rest = text.len() <= 64 && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if start && rest {
        Ok(text.to_owned())
    } else {
        Err("use up to 64 letters, digits and _, no digit first".to_owned())
    }
}

fn now() -> i64 {
    Timestamp::now().as_microsecond()
}

#[derive(Default)]
struct Tally {
    acknowledged: u64,
    refused: u64,
    unknown: u64,
    shown: u64,
    last: Option<Instant>,
    server: String,
    trouble: String,
}

impl RowWriter {
    /// Connects, creates the table, and asks for the name of the server.
    async fn open(&self, config: &Config) -> Result<(Connection, String), String> {
        let mut connection = self.server.connect(config).await?;
        let table = &self.table;
        let make = format!(
            "IF OBJECT_ID(N'dbo.{table}') IS NULL CREATE TABLE dbo.{table} (id bigint NOT NULL)"
        );
        self.query(&mut connection, make).await?;
        let rows = self.query(&mut connection, "SELECT @@SERVERNAME".into()).await?;
        let server = rows.first().and_then(|row| row.try_get::<&str, _>(0).ok().flatten());
        Ok((connection, server.unwrap_or("?").to_owned()))
    }

    async fn query(&self, connection: &mut Connection, sql: String) -> Result<Vec<Row>, String> {
        self.server.batch(connection, sql).await.map_err(|error| error.to_string())
    }

    /// Writes until `stop` returns, or the time is over.
    pub async fn write(&self, stop: impl Future<Output = ()>) -> Result<(), String> {
        let config = self.server.config()?;
        let mut file: Box<dyn std::io::Write> = if self.ledger.as_os_str() == "-" {
            Box::new(std::io::stdout())
        } else {
            let opened = File::options().create(true).append(true).open(&self.ledger);
            Box::new(opened.map_err(|error| self.of_ledger(&error))?)
        };
        let began = Instant::now();
        let mut tally = Tally::default();
        // The numbers begin with the present time. Rows of an earlier run of this writer therefore
        // have lower numbers.
        let mut id = now();
        let mut connection: Option<Connection> = None;
        let mut unnamed_server = None;
        let mut attempts = FuturesUnordered::new();
        let retry = Duration::from_millis(self.connect_every.unwrap_or(50));
        let mut stop = std::pin::pin!(stop);
        let mut second = Instant::now();
        while self.seconds == 0 || began.elapsed() < Duration::from_secs(self.seconds) {
            if second.elapsed() >= Duration::from_secs(1) {
                second = Instant::now();
                tally.show(began, self.ledger.as_os_str() == "-");
            }
            if timeout(Duration::ZERO, &mut stop).await.is_ok() {
                break;
            }
            let Some(open) = connection.as_mut() else {
                if attempts.is_empty() || self.connect_every.is_some() {
                    attempts.push(self.open(&config));
                }
                let first = async {
                    while let Some(attempt) = attempts.next().await {
                        match attempt {
                            Ok(opened) => return opened,
                            Err(error) => tally.trouble = error,
                        }
                    }
                    std::future::pending().await
                };
                if let Ok((opened, server)) = timeout(retry, first).await {
                    attempts.clear();
                    unnamed_server = Some(server.clone());
                    tally.server = server;
                    connection = Some(opened);
                }
                continue;
            };
            id += 1;
            file.write_all(sent(id, now()).as_bytes()).map_err(|error| self.of_ledger(&error))?;
            let insert = format!("INSERT INTO dbo.{} (id) VALUES ({id}); SELECT 1", self.table);
            let answer = self.server.batch(open, insert).await;
            let (outcome, text) = judge(answer.map(|rows| rows.len()));
            let server = unnamed_server.take_if(|_| outcome == RowOutcome::Acknowledged);
            let entry = answered(id, outcome, now(), server.as_ref().unwrap_or(&text));
            file.write_all(entry.as_bytes()).map_err(|error| self.of_ledger(&error))?;
            tally.count(outcome, text, self.outage, began);
            if outcome == RowOutcome::Acknowledged {
                sleep(Duration::from_millis(self.pause)).await;
            } else {
                // A connection may outlive the role of its server. A client that keeps it would be
                // refused for ever.
                connection = None;
                sleep(retry).await;
            }
        }
        Ok(())
    }

    fn of_ledger(&self, error: &std::io::Error) -> String {
        format!("{}: {error}", self.ledger.display())
    }

    /// What the ledger says by itself.
    pub fn summary(&self) -> Result<WriteReport, String> {
        Ok(self.report(&self.read_ledger()?, Timestamp::now()))
    }

    fn report(&self, ledger: &Ledger, at: Timestamp) -> WriteReport {
        let outages = ledger.outages(Duration::from_millis(self.outage)).into_iter();
        let outages = outages.map(|gap| ReportedOutage {
            from: stamp(gap.from),
            until: stamp(gap.until),
            seconds: gap.length().as_secs_f64(),
        });
        WriteReport {
            at,
            acknowledged: ledger.count(RowOutcome::Acknowledged),
            refused: ledger.count(RowOutcome::Refused),
            unknown: ledger.count(RowOutcome::Unknown),
            last_acknowledged: ledger.last_acknowledged().map(stamp),
            commit_seconds: ledger.commit_time().map(|time| time.as_secs_f64()),
            outages: outages.collect(),
            ..WriteReport::default()
        }
    }

    fn read_ledger(&self) -> Result<Ledger, String> {
        let text = match self.ledger.as_os_str() == "-" {
            true => std::io::read_to_string(std::io::stdin()),
            false => fs::read_to_string(&self.ledger),
        };
        Ledger::read(&text.map_err(|error| self.of_ledger(&error))?)
    }

    /// Compares the table with the ledger, also while a writer goes on. Every row that was
    /// acknowledged before the query is due, and the ledger is read last, so it knows all others.
    pub async fn compare(&self) -> Result<WriteReport, String> {
        let config = self.server.config()?;
        let began = Instant::now();
        let (asked, found) = loop {
            let asked = Timestamp::now();
            match self.found(&config).await {
                Ok(found) => break (asked, found),
                Err(seen) if began.elapsed() > Duration::from_secs(30) => {
                    return Err(format!("the table could not be read for 30 s: {seen}"));
                }
                Err(_) => sleep(Duration::from_millis(200)).await,
            }
        };
        let mut ledger = self.read_ledger()?;
        let at = self.as_of.unwrap_or(asked);
        let or_later = self.or_later || self.as_of.is_none();
        ledger.go_back_to(at.as_microsecond(), i64::from(self.clock_skew) * 1000, or_later);
        Ok(WriteReport {
            rows: Some(found.len()),
            missing: Some(ledger.missing(&found)),
            contradictions: ledger.contradictions(found),
            ..self.report(&ledger, at)
        })
    }

    async fn found(&self, config: &Config) -> Result<Vec<i64>, String> {
        let mut connection = self.server.connect(config).await?;
        let rows =
            self.query(&mut connection, format!("SELECT id FROM dbo.{}", self.table)).await?;
        let id = |row: &Row| {
            row.try_get::<i64, _>(0).ok().flatten().ok_or("a row without an id".to_owned())
        };
        rows.iter().map(id).collect()
    }
}

fn stamp(microseconds: i64) -> Timestamp {
    Timestamp::from_microsecond(microseconds).unwrap_or_default()
}

/// Errors that SQL Server raises before it writes anything. 208, 229: no such table, or no right to
/// it. 976, 978, 988: the database cannot be used on this replica. 3906: it is read-only.
const BEFORE_ANY_WRITE: [u32; 6] = [208, 229, 976, 978, 988, 3906];

/// Only the row that is selected after the commit acknowledges it. The driver takes an answer that
/// ends without an error message for a success, and of several errors it reports only the first.
fn judge(rows: Result<usize, tiberius::error::Error>) -> (RowOutcome, String) {
    match rows {
        Ok(0) => (RowOutcome::Unknown, "the answer ended before the commit".to_owned()),
        Ok(_) => (RowOutcome::Acknowledged, String::new()),
        Err(tiberius::error::Error::Server(error)) => {
            (outcome_of(error.code()), format!("{} {}", error.code(), error.message()))
        }
        Err(error) => (RowOutcome::Unknown, error.to_string()),
    }
}

fn outcome_of(error: u32) -> RowOutcome {
    if BEFORE_ANY_WRITE.contains(&error) { RowOutcome::Refused } else { RowOutcome::Unknown }
}

impl Tally {
    fn count(&mut self, outcome: RowOutcome, text: String, outage: u64, began: Instant) {
        match outcome {
            RowOutcome::Acknowledged => {
                self.acknowledged += 1;
                let gap = self.last.map(|last| last.elapsed()).unwrap_or_default();
                if gap > Duration::from_millis(outage) {
                    let (at, gap) = (began.elapsed().as_secs_f64(), gap.as_secs_f64());
                    println!(
                        "{at:>7.1} s  writable again on {} after {gap:.2} s without an \
                         acknowledgement",
                        self.server
                    );
                }
                self.last = Some(Instant::now());
                self.trouble.clear();
            }
            RowOutcome::Refused => self.refused += 1,
            RowOutcome::Unknown => self.unknown += 1,
        }
        if !text.is_empty() {
            self.trouble = text;
        }
    }

    fn show(&mut self, began: Instant, quiet: bool) {
        let rate = self.acknowledged - self.shown;
        self.shown = self.acknowledged;
        let at = began.elapsed().as_secs_f64();
        let trouble = if self.trouble.is_empty() {
            String::new()
        } else {
            format!("  last error: {}", self.trouble)
        };
        let server = if self.server.is_empty() { "nobody" } else { &self.server };
        let line = format!(
            "{at:>7.1} s  {server}: {rate} acknowledged in this second, {} in all, {} refused, {} \
             unknown{trouble}",
            self.acknowledged, self.refused, self.unknown
        );
        if quiet { eprintln!("{line}") } else { println!("{line}") }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_is_a_plain_name() {
        assert!(identifier("ledger_1").is_ok());
        for bad in ["", "1a", "a b", "a];DROP", "dbo.a"] {
            assert!(identifier(bad).is_err(), "{bad:?}");
        }
    }

    #[tokio::test]
    async fn a_server_that_never_answers_does_not_hold_up_further_attempts() {
        use clap::FromArgMatches as _;
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let line = format!(
            "writer --host=127.0.0.1 --port={port} --password=x --ledger=- --login-timeout=600000 \
             --connect-every=25"
        );
        let matches =
            RowWriter::augment_args(clap::Command::new("writer")).get_matches_from(line.split(' '));
        let writer = RowWriter::from_arg_matches(&matches).unwrap();
        let two = async { [listener.accept().await.unwrap(), listener.accept().await.unwrap()] };
        tokio::select! {
            ended = writer.write(std::future::pending()) => panic!("{ended:?}"),
            accepted = timeout(Duration::from_secs(60), two) => assert!(accepted.is_ok()),
        }
    }

    #[test]
    fn a_broken_connection_leaves_the_row_in_doubt() {
        let broken = tiberius::error::Error::Io {
            kind: std::io::ErrorKind::BrokenPipe,
            message: "gone".to_owned(),
        };
        assert_eq!(judge(Err(broken)).0, RowOutcome::Unknown);
    }

    #[test]
    fn only_a_row_acknowledges_and_only_an_error_before_the_write_refuses() {
        assert_eq!(judge(Ok(1)).0, RowOutcome::Acknowledged);
        assert_eq!(judge(Ok(0)).0, RowOutcome::Unknown);
        assert_eq!([976, 3906].map(outcome_of), [RowOutcome::Refused; 2]);
        assert_eq!([596, 983, 3303, 6005].map(outcome_of), [RowOutcome::Unknown; 4]);
    }
}
