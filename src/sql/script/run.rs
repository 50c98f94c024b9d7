//! What runs in which order: guard and lock, then each file between two journal entries, then the
//! completion token.

use super::{
    File, Order, ParsedScript, ScriptBatch,
    client::{BatchError, Client, Interrupt},
    failed::{Reached, describe_error, message, rest},
    statements,
};
use crate::sql::Dial;
use std::{fmt::Write, time::Duration};
use tokio::{sync::watch, time::Instant};

/// Runs a script. `say` receives a line for each file and each batch. The run ends early when
/// `stop` becomes true. Returns the name of the file that took longest.
///
/// Errors: the first thing that went wrong, on a single line. Only connecting is tried more than
/// once. If the same attempt is run again, it continues after the last file that is done, unless a
/// file was interrupted.
pub async fn run(
    dialer: &dyn Dial,
    script: &ParsedScript,
    order: &Order,
    stop: watch::Receiver<bool>,
    say: &mut (dyn FnMut(&str) + Send),
) -> Result<String, String> {
    let target = order.target();
    let until = Interrupt { deadline: Instant::now() + order.within, stop };
    let place = format!("{}, database {}", order.host, order.database);
    let unreached = |why| {
        message(&place, &format!("no connection: {why}"), &rest(&script.files, Reached::default()))
    };
    let client = Client::open(dialer, &target, until).await.map_err(unreached)?;
    Run { client, script, order, reached: Reached::default(), say }.all(&place).await
}

struct Run<'a> {
    client: Client,
    script: &'a ParsedScript,
    order: &'a Order,
    reached: Reached,
    say: &'a mut (dyn FnMut(&str) + Send),
}

impl Run<'_> {
    /// `place` is the instance and its database.
    async fn all(&mut self, place: &str) -> Result<String, String> {
        let script = self.script;
        self.own(place, &statements::open(self.order)).await?;
        (self.say)(&format!("{place}: {} files, sha256 {}", script.files.len(), script.sha256));
        let mut slowest = (Duration::ZERO, "");
        for file in &script.files {
            let began = Instant::now();
            self.file(file).await?;
            slowest = slowest.max((began.elapsed(), &file.name));
            self.reached = Reached { files: self.reached.files + 1, ..Reached::default() };
        }
        self.own(place, &statements::finished(self.order)).await?;
        (self.say)(&format!("{place}: all files are done"));
        Ok(slowest.1.into())
    }

    async fn file(&mut self, file: &File) -> Result<(), String> {
        let File { name, sha256, batches } = file;
        let began = Instant::now();
        let entry = self.own(name, &statements::before_file(self.order, name)).await?;
        match is_done(&entry, &self.order.attempt, sha256) {
            Ok(false) => {}
            Ok(true) => {
                (self.say)(&format!("{name}: skipped, done by an earlier run of this attempt"));
                return Ok(());
            }
            Err(why) => {
                self.reached.spoilt = true;
                return Err(self.failed(name, why));
            }
        }
        (self.say)(&format!("{name}: {} batches, sha256 {sha256}", batches.len()));
        self.own(name, &statements::started(self.order, name, sha256)).await?;
        self.reached.started = true;
        for batch in batches {
            self.batch(file, batch).await?;
            self.reached.batches += 1;
        }
        self.own(name, &statements::done(self.order, name, sha256)).await?;
        (self.say)(&format!("{name}: done in {:.2} s", began.elapsed().as_secs_f64()));
        Ok(())
    }

    async fn batch(&mut self, file: &File, batch: &ScriptBatch) -> Result<(), String> {
        let began = Instant::now();
        let mut rows = 0;
        let number = self.reached.batches + 1;
        let all = file.batches.len();
        let title = format!("batch {number} of {all}, lines {} to {}", batch.first, batch.last);
        for time in 1..=batch.times {
            let which = match batch.times {
                1 => title.clone(),
                times => format!("{title}, run {time} of {times}"),
            };
            match self.client.run(&batch.text, self.order.batch_within).await {
                Ok((more, _)) => rows += more,
                Err(BatchError::Refused(token)) => {
                    // The line of an error in a procedure refers to the text of the procedure.
                    let line = if token.procedure().is_empty() {
                        token.line().saturating_sub(1)
                    } else {
                        0
                    };
                    let place = format!("{}:{}", file.name, batch.first.saturating_add(line));
                    let what = format!("{} ({which})", describe_error(&token));
                    return Err(self.failed(&place, &what));
                }
                Err(BatchError::Lost(why)) => {
                    let place = format!("{}:{}", file.name, batch.first);
                    let what = format!(
                        "the connection was closed, so the outcome is unknown: {which}: {why}"
                    );
                    return Err(self.failed(&place, &what));
                }
            }
        }
        let mut line = format!("{}: {title}", file.name);
        if batch.times > 1 {
            let _ = write!(line, ", {} times", batch.times);
        }
        if rows > 0 {
            let _ = write!(line, ", {rows} rows returned");
        }
        (self.say)(&format!("{line}: {:.2} s", began.elapsed().as_secs_f64()));
        Ok(())
    }

    /// Runs one of the runner's own batches, and returns the first value of its only row.
    async fn own(&mut self, place: &str, batch: &str) -> Result<String, String> {
        let what = match self.client.run(batch, None).await {
            Ok((_, row)) => match row.as_ref().and_then(|row| row.try_get::<&str, _>(0).ok()?) {
                Some(answer) => return Ok(answer.into()),
                None => "SET NOEXEC, PARSEONLY or FMTONLY was left on, so later statements did \
                         not run. Turn it off in the same file"
                    .into(),
            },
            Err(BatchError::Refused(token)) => describe_error(&token),
            Err(BatchError::Lost(why)) => format!("no answer between two batches: {why}"),
        };
        Err(self.failed(place, &what))
    }

    fn failed(&self, place: &str, what: &str) -> String {
        message(place, what, &rest(&self.script.files, self.reached))
    }
}

/// Whether a journal entry says that this attempt has run its file. Entries of other attempts came
/// with the copied database and have no meaning. Errors: why the file cannot be run.
fn is_done(entry: &str, attempt: &str, sha256: &str) -> Result<bool, &'static str> {
    let mut words = entry.split(' ');
    if words.next() != Some(attempt) {
        return Ok(false);
    }
    match (words.next(), words.next()) {
        (Some(hash), Some("done")) if hash == sha256 => Ok(true),
        (_, Some("done")) => Err("it was changed after this attempt had run it"),
        _ => Err("an earlier run of this attempt was interrupted in this file: it is unknown \
                  which batches took effect"),
    }
}
