//! Reads a server that Quorate does not manage, before its databases are imported. It changes
//! nothing there.

mod topic;

pub use topic::Topic;

use super::{
    Answer, Dial, Error, Target,
    cells::{Cells, rows, shown},
    connect::{self, Session},
    limits::Budget,
    managed::{job, login},
};
use crate::model::{
    managed::{AgentJobs, Principals},
    version,
};
use std::{collections::BTreeMap, time::Duration};
use strum::VariantArray as _;
use tokio::time::Instant;

const LOGIN_TIMEOUT: Duration = Duration::from_secs(15);
/// A text search reads every module of a database.
const QUERY_TIMEOUT: Duration = Duration::from_secs(120);
/// The server is somebody's production.
const POLITE: &str = "SET LOCK_TIMEOUT 5000; SET DEADLOCK_PRIORITY LOW;";

/// The cells of a row. NULL and missing ones are empty.
pub type Words = [String; 3];

/// It has no `Debug`, because job steps may hold passwords.
#[derive(Clone, Default)]
pub struct SourceServer {
    pub name: String,
    pub version: String,
    pub edition: String,
    pub collation: String,
    /// Other logins get fewer rows, and no error.
    pub is_sysadmin: bool,
    /// Minutes by which its local time is ahead of UTC.
    pub utc_offset: i32,
    pub databases: Vec<SourceDatabase>,
    /// By topic and database. A topic of the server has an empty name there.
    pub answers: BTreeMap<(Topic, String), Result<Vec<Words>, String>>,
}

#[derive(Clone, Debug, Default)]
pub struct SourceDatabase {
    pub name: String,
    pub state: String,
    pub recovery: String,
    pub is_trustworthy: bool,
    pub is_published: bool,
    pub is_merge_published: bool,
    pub is_read_only: bool,
    pub has_cdc: bool,
    pub has_broker: bool,
    pub has_chaining: bool,
}

impl SourceServer {
    pub fn major(&self) -> u32 {
        version::major(&self.version).unwrap_or_default()
    }

    /// The rows that were read, each with its database.
    pub fn rows(&self, topic: Topic) -> impl Iterator<Item = (&str, &Words)> {
        let own = self.answers.iter().filter(move |((it, _), _)| *it == topic);
        own.flat_map(|((_, name), rows)| rows.iter().flatten().map(move |row| (name.as_str(), row)))
    }
}

/// One connection, which is opened again after it was lost.
pub struct SourceReader<'a> {
    dialer: &'a dyn Dial,
    target: Target,
    trusts_any_certificate: bool,
    session: Option<Session>,
    /// A failed login is not repeated, because that can lock an account.
    refused: Option<Error>,
}

impl<'a> SourceReader<'a> {
    pub fn new(dialer: &'a dyn Dial, target: Target, trusts_any_certificate: bool) -> Self {
        Self { dialer, target, trusts_any_certificate, session: None, refused: None }
    }

    /// The server and its user databases, without any topic.
    pub async fn server(&mut self) -> Result<SourceServer, Error> {
        read_server(&self.ask(topic::SERVER).await?).map_err(Error::Lost)
    }

    /// Adds an answer or an error for every topic.
    pub async fn topics(&mut self, server: &mut SourceServer) {
        let whole = [SourceDatabase::default()];
        for &topic in Topic::VARIANTS {
            for database in
                if topic.is_of_database() { server.databases.as_slice() } else { &whole }
            {
                let answer = if topic.needs_open_database() && database.state != "ONLINE" {
                    Err(format!("it is {}", database.state))
                } else {
                    let answer = self.ask(&topic.query(server.major(), &database.name)).await;
                    answer.map_err(|error| error.to_string()).and_then(|it| read_words(&it))
                };
                server.answers.insert((topic, database.name.clone()), answer);
            }
        }
    }

    /// The logins with their password hashes, and the jobs. Only a sysadmin gets all of them.
    pub async fn objects(&mut self) -> Result<(Principals, AgentJobs), String> {
        let logins = self.ask(&login::batch()).await.map_err(|error| error.to_string())?;
        let jobs = self.ask(&job::query()).await.map_err(|error| error.to_string())?;
        Ok((login::read(&logins)?, job::read(&jobs)?))
    }

    async fn ask(&mut self, query: &str) -> Result<Answer, Error> {
        let mut session = match (self.session.take(), &self.refused) {
            (Some(session), _) => session,
            (None, Some(error)) => return Err(error.clone()),
            (None, None) => {
                Box::pin(self.open()).await.inspect_err(|it| self.refused = Some(it.clone()))?
            }
        };
        let batch = format!("{POLITE}\n{query}");
        let late = || format!("no answer within {} s", QUERY_TIMEOUT.as_secs());
        let answer =
            connect::contained(Instant::now() + QUERY_TIMEOUT, late, Box::pin(session.run(&batch)));
        let answer = answer.await.map_err(Error::Lost)?;
        if !answer.as_ref().is_err_and(Error::is_doubtful) {
            self.session = Some(session);
        }
        answer
    }

    async fn open(&self) -> Result<Session, Error> {
        let mut config = connect::without_authorities(&self.target);
        if self.trusts_any_certificate {
            config.trust_cert();
        } else if !self.target.authorities.is_empty() {
            config = connect::config(&self.target);
        }
        let budget = Budget::default();
        let session = Session::open_with(config, self.dialer, &self.target, &budget);
        let late = || format!("no answer within {} s", LOGIN_TIMEOUT.as_secs());
        connect::contained(Instant::now() + LOGIN_TIMEOUT, late, session)
            .await
            .map_err(Error::Retry)?
    }
}

fn read_server(answer: &Answer) -> Result<SourceServer, String> {
    let row = rows(answer, 0).next().ok_or("unexpected response")?;
    // The two clocks are not read at the same instant.
    let minutes = row.number("ahead")?.unwrap_or_default().saturating_add(30).div_euclid(60);
    Ok(SourceServer {
        name: row.word("name")?,
        version: row.word("version")?,
        edition: row.word("edition")?,
        collation: row.word("collation_name")?,
        is_sysadmin: row.is_set("is_sysadmin")?,
        utc_offset: minutes.try_into().unwrap_or_default(),
        databases: rows(answer, 1).map(|it| read_database(&it)).collect::<Result<_, _>>()?,
        answers: BTreeMap::new(),
    })
}

fn read_database(row: &Cells<'_>) -> Result<SourceDatabase, String> {
    Ok(SourceDatabase {
        name: row.word("name")?,
        state: row.word("state_desc")?,
        recovery: row.word("recovery_model_desc")?,
        is_trustworthy: row.is_set("is_trustworthy_on")?,
        is_published: row.is_set("is_published")?,
        is_merge_published: row.is_set("is_merge_published")?,
        is_read_only: row.is_set("is_read_only")?,
        has_cdc: row.is_set("is_cdc_enabled")?,
        has_broker: row.is_set("is_broker_enabled")?,
        has_chaining: row.is_set("is_db_chaining_on")?,
    })
}

fn read_words(answer: &Answer) -> Result<Vec<Words>, String> {
    let mut all = Vec::new();
    for row in answer.last().ok_or("unexpected response")? {
        let mut words = Words::default();
        for (word, (_, cell)) in words.iter_mut().zip(row.cells()) {
            *word = shown(cell)?.unwrap_or_default();
        }
        all.push(words);
    }
    Ok(all)
}
