//! What runs in which order: guard and lock, then each pending file between two journal entries,
//! then the completion token.

use super::{
    File, FileKind, History, Order, ParsedScript, ScriptBatch,
    client::{BatchError, Client, Interrupt},
    failed::{Reached, describe_error, message, rest},
    history::FileState,
    statements,
};
use crate::sql::Dial;
use std::{fmt::Write, time::Duration};
use tiberius::Row;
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
    let files: Vec<_> = script.files.iter().collect();
    let unreached =
        |why| message(&place, &format!("no connection: {why}"), &rest(&files, Reached::default()));
    let client = Client::open(dialer, &target, until).await.map_err(unreached)?;
    Run { client, files, order, reached: Reached::default(), say }.all(script, &place).await
}

struct Run<'a> {
    client: Client,
    /// The files of this attempt, once the journal was read.
    files: Vec<&'a File>,
    order: &'a Order,
    reached: Reached,
    say: &'a mut (dyn FnMut(&str) + Send),
}

impl<'a> Run<'a> {
    /// `place` is the instance and its database.
    async fn all(&mut self, script: &'a ParsedScript, place: &str) -> Result<String, String> {
        self.own(place, &statements::open(self.order)).await?;
        (self.say)(&format!("{place}: {} files, sha256 {}", script.files.len(), script.sha256));
        let history = self.plan(script, place).await?;
        let mut slowest = (Duration::ZERO, "");
        for file in self.files.clone() {
            let began = Instant::now();
            self.file(file, &history).await?;
            slowest = slowest.max((began.elapsed(), &file.name));
            self.reached = Reached { files: self.reached.files + 1, ..Reached::default() };
        }
        self.own(place, &statements::finished(self.order)).await?;
        (self.say)(&format!("{place}: all files are done"));
        Ok(slowest.1.into())
    }

    /// Reads the journal, chooses the files, and notes the new migrations there.
    async fn plan(&mut self, script: &'a ParsedScript, place: &str) -> Result<History, String> {
        let attempt = &self.order.attempt;
        let rows = self.own(place, &History::query()).await?;
        let history = History::read(&rows).map_err(|why| self.failed(place, &why))?;
        let pending = history.before(attempt).pending(script);
        self.files = pending.map_err(|faults| format!("nothing was run: {}", faults.join("; ")))?;
        let skipped = script.files.len() - self.files.len();
        if skipped > 0 {
            (self.say)(&format!("{place}: the database has had {skipped} of the files already"));
        }
        let mut new = self.files.clone();
        new.retain(|it| it.kind == FileKind::Migration && history.progress(it, attempt).is_none());
        self.own(place, &statements::planned(self.order, &new)).await?;
        Ok(history)
    }

    async fn file(&mut self, file: &File, history: &History) -> Result<(), String> {
        let File { name, sha256, batches, .. } = file;
        let began = Instant::now();
        let spoilt = match history.progress(file, &self.order.attempt) {
            None | Some((FileState::Planned, _)) => None,
            Some((FileState::Done, true)) => {
                (self.say)(&format!("{name}: skipped, done by an earlier run of this attempt"));
                return Ok(());
            }
            Some((FileState::Done, false)) => Some("it was changed after this attempt had run it"),
            Some((FileState::Started, _)) => Some(
                "an earlier run of this attempt was interrupted in this file: it is unknown which \
                 batches took effect",
            ),
        };
        if let Some(why) = spoilt {
            self.reached.spoilt = true;
            return Err(self.failed(name, why));
        }
        self.own(name, &statements::started(self.order, file)).await?;
        (self.say)(&format!("{name}: {} batches, sha256 {sha256}", batches.len()));
        self.reached.started = true;
        for batch in batches {
            self.batch(file, batch).await?;
            self.reached.batches += 1;
        }
        self.own(name, &statements::done(self.order, file)).await?;
        (self.say)(&format!("{name}: done in {:.2} s", began.elapsed().as_secs_f64()));
        Ok(())
    }

    async fn batch(&mut self, file: &File, batch: &ScriptBatch) -> Result<(), String> {
        let began = Instant::now();
        let mut rows = 0_u64;
        let number = self.reached.batches + 1;
        let all = file.batches.len();
        let title = format!("batch {number} of {all}, lines {} to {}", batch.first, batch.last);
        for time in 1..=batch.times {
            let which = match batch.times {
                1 => title.clone(),
                times => format!("{title}, run {time} of {times}"),
            };
            match self.client.run(&batch.text, self.order.batch_within, |_| rows += 1).await {
                Ok(()) => {}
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

    /// Runs one of the runner's own batches, each of which answers with a row or more.
    async fn own(&mut self, place: &str, batch: &str) -> Result<Vec<Row>, String> {
        let mut rows = Vec::new();
        let what = match self.client.run(batch, None, |row| rows.push(row)).await {
            Ok(()) if !rows.is_empty() => return Ok(rows),
            Ok(()) => "SET NOEXEC, PARSEONLY or FMTONLY was left on, so later statements did not \
                       run. Turn it off in the same file"
                .into(),
            Err(BatchError::Refused(token)) => describe_error(&token),
            Err(BatchError::Lost(why)) => format!("no answer between two batches: {why}"),
        };
        Err(self.failed(place, &what))
    }

    fn failed(&self, place: &str, what: &str) -> String {
        message(place, what, &rest(&self.files, self.reached))
    }
}
