//! Counts effects, so that a story can stop a process at each of them.
//!
//! An effect is one call that may change something outside the process: a write to Kubernetes or a
//! T-SQL batch. Each process has one counter for both. At the chosen effect the process stops in
//! one of three ways.

use std::sync::{Arc, Mutex};
use tokio::sync::watch;

/// How the process stops at the chosen effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Edge {
    /// The process never sends the call.
    NotSent,
    /// The call takes effect, and its answer is lost.
    Unanswered,
    /// The call is answered, and the process stops before its next call.
    Answered,
}

pub const EDGES: [Edge; 3] = [Edge::NotSent, Edge::Unanswered, Edge::Answered];

/// The first effect at which a process dies, and the distance to the next one.
///
/// A normal run takes one of `sample` effects, and begins with another one for each edge. With
/// `QUORATE_LONG` it takes every effect.
pub fn first_and_step(edge: Edge, sample: u64) -> (u64, u64) {
    let every = super::is_long();
    if every { (1, 1) } else { (1 + edge as u64 * sample / 3, sample) }
}

/// Plays a story again and again, and lets a process die at another effect each time (see
/// [`first_and_step`]).
///
/// `dies` plays the story in which the process dies at its `k`th effect. It returns `false` if
/// there are fewer. The story has to have at least `least` effects. With `QUORATE_LONG`, the
/// process also dies at those after them.
pub fn at_effects(edge: Edge, sample: u64, least: u64, dies: impl Fn(u64) -> bool) {
    let (first, step) = first_and_step(edge, sample);
    (first..=least).step_by(step as usize).for_each(|k| assert!(dies(k), "fewer than {k} effects"));
    if super::is_long() {
        let end = (least + 1..).find(|k| !dies(*k)).unwrap_or_default();
        println!("{edge:?}: fewer than {end} effects");
    }
}

/// What a connection has to do with one effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Treat it as usual.
    Proceed,
    /// Do not send it, and never answer.
    Withhold,
    /// Let it take effect, and never answer.
    Swallow,
    /// Let it take effect and answer it. The process counts as stopped from this moment.
    Last,
}

#[derive(Debug, Default)]
struct State {
    count: u64,
    /// How many effects there were before, at which one after them the process stops, and how.
    stop: Option<(u64, u64, Edge)>,
    labels: Vec<String>,
    counts: Option<fn(&str) -> bool>,
}

#[derive(Clone, Debug)]
pub struct Effects {
    state: Arc<Mutex<State>>,
    stopped: watch::Sender<bool>,
}

impl Default for Effects {
    fn default() -> Self {
        Self { state: Arc::default(), stopped: watch::Sender::new(false) }
    }
}

impl Effects {
    /// Stops the process at the `k`th effect from now. The first one is 1.
    pub fn stop_at(&self, k: u64, edge: Edge) {
        let mut state = self.state.lock().unwrap();
        state.stop = Some((state.count, k, edge));
    }

    /// From now on, a call is an effect only if `counts` says so of its label.
    pub fn count_only(&self, counts: fn(&str) -> bool) {
        self.state.lock().unwrap().counts = Some(counts);
    }

    /// Cancels the last [`Self::stop_at`].
    pub fn spare(&self) {
        self.state.lock().unwrap().stop = None;
    }

    /// Counts one effect and says what to do with it.
    pub fn next(&self, label: impl Into<String>) -> Verdict {
        if *self.stopped.borrow() {
            return Verdict::Withhold;
        }
        let mut state = self.state.lock().unwrap();
        let label = label.into();
        if state.counts.is_some_and(|counts| !counts(&label)) {
            return Verdict::Proceed;
        }
        state.count += 1;
        state.labels.push(label.clone());
        match state.stop {
            Some((before, k, edge)) if before + k == state.count => {
                println!("{edge:?} at effect {k}: {label}");
                self.stopped.send_replace(true);
                match edge {
                    Edge::NotSent => Verdict::Withhold,
                    Edge::Unanswered => Verdict::Swallow,
                    Edge::Answered => Verdict::Last,
                }
            }
            _ => Verdict::Proceed,
        }
    }

    pub fn count(&self) -> u64 {
        self.state.lock().unwrap().count
    }

    pub fn labels(&self) -> Vec<String> {
        self.state.lock().unwrap().labels.clone()
    }

    pub fn has_stopped(&self) -> bool {
        *self.stopped.borrow()
    }

    /// Stops the process now. None of its calls is sent any more.
    pub fn stop(&self) {
        self.stopped.send_replace(true);
    }

    /// Completes when the process has stopped.
    pub async fn stopped(&self) {
        let mut seen = self.stopped.subscribe();
        let _ = seen.wait_for(|stopped| *stopped).await;
    }
}
