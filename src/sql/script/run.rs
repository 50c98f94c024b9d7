//! What runs in which order: guard and lock, then each file between two journal entries, then the completion token.

use super::{
    Order, PROGRAM,
    client::{Client, Trouble, Until},
    failed::{Failed, Reached, describe_error, rest},
    files::{File, Script},
    split::Batch,
    statements,
};
use crate::sql::{Dial, Target};
use std::{fmt::Write, time::Duration};
use tiberius::Row;
use tokio::{sync::watch, time::Instant};

/// Runs a script. `say` receives a line for each file and each batch. The run ends early when `stop` becomes true.
/// Returns the name of the file that took longest.
///
/// Errors: the first thing that went wrong. Only connecting is tried more than once. If the same attempt is run again,
/// it continues after the last file that is done, unless a file was interrupted.
pub async fn run(
    dialer: &dyn Dial,
    script: &Script,
    order: &Order,
    stop: watch::Receiver<bool>,
    say: &mut (dyn FnMut(&str) + Send),
) -> Result<String, Failed> {
    let target = Target {
        key: PROGRAM.into(),
        host: order.host.clone(),
        address: None,
        port: order.port,
        authorities: order.authorities.clone(),
        login: order.login.clone(),
        password: order.password.clone(),
        database: Some(order.database.as_str().into()),
        program: PROGRAM,
        kept: false,
    };
    let until = Until { deadline: Instant::now() + order.within, stop };
    let place = format!("{}, database {}", order.host, order.database);
    let client = Client::open(dialer, &target, until).await.map_err(|why| Failed {
        place: place.clone(),
        what: format!("no connection: {why}"),
        rest: rest(&script.files, Reached::default()),
    })?;
    Run { client, script, order, place, reached: Reached::default(), say }.all().await
}

struct Run<'a> {
    client: Client,
    script: &'a Script,
    order: &'a Order,
    /// The instance and its database.
    place: String,
    reached: Reached,
    say: &'a mut (dyn FnMut(&str) + Send),
}

/// What the journal says about a file.
enum Entry {
    /// It has no entry of this attempt.
    New,
    Done,
    /// The file cannot be run, for this reason.
    Refused(&'static str),
}

impl Run<'_> {
    async fn all(&mut self) -> Result<String, Failed> {
        let script = self.script;
        self.own(&self.place.clone(), &statements::open(self.order)).await?;
        (self.say)(&format!("{}: {} files, sha256 {}", self.place, script.files.len(), script.sha256));
        let mut slowest = (Duration::ZERO, "");
        for file in &script.files {
            let began = Instant::now();
            self.file(file).await?;
            slowest = slowest.max((began.elapsed(), &file.name));
            self.reached = Reached { files: self.reached.files + 1, ..Reached::default() };
        }
        self.own(&self.place.clone(), &statements::finished(self.order)).await?;
        (self.say)(&format!("{}: all files are done", self.place));
        Ok(slowest.1.into())
    }

    async fn file(&mut self, file: &File) -> Result<(), Failed> {
        let began = Instant::now();
        let entry = self.own(&file.name, &statements::before_file(self.order, &file.name)).await?;
        match read(&entry, &self.order.attempt, &file.sha256) {
            Entry::New => {}
            Entry::Done => {
                (self.say)(&format!("{}: done by an earlier run of this attempt, left out", file.name));
                return Ok(());
            }
            Entry::Refused(why) => {
                self.reached.spoilt = true;
                return Err(self.failed(file.name.clone(), why.into()));
            }
        }
        (self.say)(&format!("{}: {} batches, sha256 {}", file.name, file.batches.len(), file.sha256));
        self.own(&file.name, &statements::started(self.order, &file.name, &file.sha256)).await?;
        self.reached.started = true;
        for batch in &file.batches {
            self.batch(file, batch).await?;
            self.reached.batches += 1;
        }
        self.own(&file.name, &statements::done(self.order, &file.name, &file.sha256)).await?;
        (self.say)(&format!("{}: done in {:.2} s", file.name, began.elapsed().as_secs_f64()));
        Ok(())
    }

    async fn batch(&mut self, file: &File, batch: &Batch) -> Result<(), Failed> {
        let (began, mut rows) = (Instant::now(), 0);
        let (number, all) = (self.reached.batches + 1, file.batches.len());
        for time in 1..=batch.times {
            let turn = if batch.times > 1 { format!(", time {time} of {}", batch.times) } else { String::new() };
            let which = format!("batch {number} of {all}, lines {} to {}{turn}", batch.first, batch.last);
            match self.client.run(&batch.text, self.order.batch_within, |_| {}).await {
                Ok(more) => rows += more,
                Err(Trouble::Refused(token)) => {
                    // The line of an error in a procedure refers to the text of the procedure.
                    let line = if token.procedure().is_empty() { token.line().saturating_sub(1) } else { 0 };
                    let place = format!("{}:{}", file.name, batch.first.saturating_add(line));
                    return Err(self.failed(place, format!("{} ({which})", describe_error(&token))));
                }
                Err(Trouble::Lost(why)) => {
                    let place = format!("{}:{}", file.name, batch.first);
                    let what = format!(
                        "the connection was closed while this was running, and what it did is not known: {which}: {why}"
                    );
                    return Err(self.failed(place, what));
                }
            }
        }
        let mut line = format!("{}: batch {number} of {all}, lines {} to {}", file.name, batch.first, batch.last);
        if batch.times > 1 {
            let _ = write!(line, ", {} times", batch.times);
        }
        if rows > 0 {
            let _ = write!(line, ", {rows} rows came back");
        }
        (self.say)(&format!("{line}: {:.2} s", began.elapsed().as_secs_f64()));
        Ok(())
    }

    /// Runs one of the runner's own batches, and returns the first value of its only row.
    async fn own(&mut self, place: &str, batch: &str) -> Result<String, Failed> {
        let mut answer = None;
        let take = |row: Row| answer = row.try_get::<&str, _>(0).ok().flatten().map(str::to_owned);
        let what = match self.client.run(batch, None, take).await {
            Ok(_) => match answer {
                Some(answer) => return Ok(answer),
                None => "the session executes nothing: SET NOEXEC, PARSEONLY or FMTONLY was left on, and what stood \
                         behind it was not executed. Turn it off in the same file"
                    .into(),
            },
            Err(Trouble::Refused(token)) => describe_error(&token),
            Err(Trouble::Lost(why)) => format!("no answer between two batches: {why}"),
        };
        Err(self.failed(place.into(), what))
    }

    fn failed(&self, place: String, what: String) -> Failed {
        Failed { place, what, rest: rest(&self.script.files, self.reached) }
    }
}

/// Interprets a journal entry. Entries of other attempts came with the copied database and have no meaning.
fn read(entry: &str, attempt: &str, sha256: &str) -> Entry {
    let mut words = entry.split(' ');
    if words.next() != Some(attempt) {
        return Entry::New;
    }
    match (words.next(), words.next()) {
        (Some(hash), Some("done")) if hash == sha256 => Entry::Done,
        (_, Some("done")) => Entry::Refused("it was changed after this attempt had run it"),
        _ => Entry::Refused(
            "an earlier run of this attempt was cut short in it: which of its batches took effect is not known",
        ),
    }
}
