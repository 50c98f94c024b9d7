//! What happened in a story, with the simulated time. A failing story prints it.

use super::clock::Clock;
use std::{
    fmt::Write as _,
    sync::{Arc, Mutex},
    time::Duration,
};

#[derive(Clone, Debug)]
pub struct Line {
    /// The time since the story began.
    pub at: Duration,
    /// The source of the line: `api`, `kubelet n1`, `writer`, `fault` and so on.
    pub who: String,
    pub what: String,
}

/// The history of one story. Clones share it.
#[derive(Clone, Debug)]
pub struct History {
    clock: Clock,
    lines: Arc<Mutex<Vec<Line>>>,
    broken: Arc<Mutex<Vec<String>>>,
}

impl History {
    pub fn new(clock: Clock) -> Self {
        Self { clock, lines: Arc::default(), broken: Arc::default() }
    }

    /// Adds a line with the present time.
    pub fn note(&self, who: impl Into<String>, what: impl Into<String>) {
        let line = Line { at: self.clock.elapsed(), who: who.into(), what: what.into() };
        if std::env::var_os("QUORATE_FOLLOW").is_some() {
            eprintln!("{}", render(&line));
        }
        self.lines.lock().unwrap().push(line);
    }

    /// Records something that must never happen. The story fails at its next check.
    pub fn break_rule(&self, what: String) {
        self.note("BROKEN", what.clone());
        self.broken.lock().unwrap().push(what);
    }

    /// Everything that happened although it must never happen.
    pub fn broken(&self) -> Vec<String> {
        self.broken.lock().unwrap().clone()
    }

    pub fn lines(&self) -> Vec<Line> {
        self.lines.lock().unwrap().clone()
    }

    pub fn text(&self) -> String {
        self.lines.lock().unwrap().iter().fold(String::new(), |mut text, line| {
            let _ = writeln!(text, "{}", render(line));
            text
        })
    }
}

fn render(line: &Line) -> String {
    format!("{:>10.3} {:<14} {}", line.at.as_secs_f64(), line.who, line.what)
}
