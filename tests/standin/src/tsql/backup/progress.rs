//! What is seen of a running BACKUP or RESTORE: `percent_complete` in `sys.dm_exec_requests`, and
//! its messages.

use crate::{
    errors::Message,
    tsql::session::{Out, Session},
    value::Output,
};
use std::{
    sync::{Mutex, PoisonError},
    time::Duration,
};
use tokio::time::{Instant, sleep};

pub(super) struct Progress<'a> {
    session: &'a Session,
    pub(super) command: &'static str,
    /// STATS: a message is sent after every so many percent.
    stats: Option<u8>,
    began: Instant,
    out: Mutex<Out<'a>>,
}

impl<'a> Progress<'a> {
    pub(super) fn new(
        session: &'a Session,
        command: &'static str,
        stats: Option<u8>,
        out: Out<'a>,
    ) -> Self {
        session.does(command);
        Self { session, command, stats, began: Instant::now(), out: Mutex::new(out) }
    }

    pub(super) fn send(&self, output: Output) {
        (self.out.lock().unwrap_or_else(PoisonError::into_inner))(output);
    }

    /// Sends a message. Inside TRY, the client gets no errors.
    pub(super) fn say(&self, message: Message) {
        if !message.is_error() || self.session.tries == 0 {
            self.session.show(message, &mut |output| self.send(output));
        }
    }

    fn advance(&self, by: f64) {
        let before = self.session.entry.activity().percent;
        let now = (before + by).min(100.0);
        self.session.entry.activity().percent = now;
        if self
            .stats
            .is_some_and(|step| (now as u8).checked_div(step) > (before as u8).checked_div(step))
        {
            self.say(Message::new(3211, 10, format!("{} percent processed.", now as u8)));
        }
    }

    /// Lets the time pass that a switch asks for. It counts as nearly all of the work.
    pub(super) async fn wait(&self, takes: Duration) {
        self.wait_for_share(takes, 99.0).await;
    }

    /// Lets time pass in which the work gets on by so many percent. That the request counts its
    /// writes meanwhile is from the docs of `sys.dm_exec_requests`.
    pub(super) async fn wait_for_share(&self, takes: Duration, percent: f64) {
        if takes.is_zero() {
            return;
        }
        for _ in 0..100 {
            sleep(takes / 100).await;
            self.session.entry.activity().writes += 1;
            self.advance(percent / 100.0);
        }
    }

    /// Returns a function that counts moved bytes, of which `size` are the rest of the work.
    pub(super) fn counter(&self, size: u64) -> impl Fn(usize) + Sync {
        let rest = 100.0 - self.session.entry.activity().percent;
        move |bytes| self.advance(rest * bytes as f64 / size.max(1) as f64)
    }

    pub(super) fn done(&self, size: u64) {
        self.advance(100.0);
        let (pages, seconds) =
            (size.div_ceil(8_192), self.began.elapsed().as_secs_f64().max(0.001));
        let (command, rate) = (self.command, size as f64 / 1_048_576.0 / seconds);
        let text = format!(
            "{command} successfully processed {pages} pages in {seconds:.3} seconds ({rate:.3} \
             MB/sec)."
        );
        self.say(Message::new(3014, 10, text));
    }
}

impl Drop for Progress<'_> {
    fn drop(&mut self) {
        self.session.entry.activity().percent = 0.0;
        self.session.entry.activity().backup_lock = None;
        self.session.does("BATCH");
    }
}
