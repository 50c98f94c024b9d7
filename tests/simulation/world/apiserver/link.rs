//! The connection of one client to the API server, and what can go wrong with it.

use super::{request::Request, store::Change};
use crate::world::{effects::Effects, random::Random};
use std::{
    fmt,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::sync::watch;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    Fine,
    /// The server refuses new connections and resets open ones.
    Refused,
    /// Packets vanish. Nothing arrives until the link is healed, and then everything that still
    /// waits does.
    Hanging,
}

/// What happens to a request that matches a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Act {
    /// The server answers with this code and does nothing.
    Answer(u16),
    /// The request takes effect, and the answer has this code.
    EffectThenAnswer(u16),
    Refuse,
    /// The client's own code panics.
    Panic,
    /// Nothing ever happens.
    Hang,
    /// The request takes effect, and the answer never comes.
    LoseAnswer,
    /// The request takes effect after this time, even if the caller no longer waits. The answer
    /// never comes.
    Late(Duration),
    /// The request takes this much longer.
    Delay(Duration),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    Pass,
    Drop,
    Twice,
    /// It arrives after the next event.
    Swap,
    /// The watch is closed before the event arrives.
    Close,
}

type Matcher = Box<dyn Fn(&Request) -> bool + Send>;
type Courier = Box<dyn FnMut(&Change) -> Delivery + Send>;

struct Rule {
    matches: Matcher,
    act: Act,
    left: u32,
}

struct State {
    latency: (Duration, Duration),
    watch_latency: (Duration, Duration),
    random: Random,
    rules: Vec<Rule>,
    courier: Courier,
    is_operator: bool,
}

#[derive(Clone)]
pub struct Link {
    /// The client that uses it.
    pub id: String,
    /// Counts the writes of the client.
    pub effects: Effects,
    reach: watch::Sender<Reach>,
    state: Arc<Mutex<State>>,
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Link({})", self.id)
    }
}

impl Link {
    pub fn new(id: &str, random: Random) -> Self {
        let state = State {
            latency: (Duration::from_millis(1), Duration::from_millis(4)),
            watch_latency: (Duration::from_millis(1), Duration::from_millis(5)),
            random,
            rules: Vec::new(),
            courier: Box::new(|_| Delivery::Pass),
            is_operator: false,
        };
        Self {
            id: id.into(),
            effects: Effects::default(),
            reach: watch::Sender::new(Reach::Fine),
            state: Arc::new(Mutex::new(state)),
        }
    }

    /// Gives the client only the rights of the operator's role.
    pub fn bind_role(&self) {
        self.state.lock().unwrap().is_operator = true;
    }

    pub(super) fn is_operator(&self) -> bool {
        self.state.lock().unwrap().is_operator
    }

    pub fn set_reach(&self, reach: Reach) {
        self.reach.send_replace(reach);
    }

    pub fn reach(&self) -> Reach {
        *self.reach.borrow()
    }

    /// Wakes up its receiver when the reach changes.
    pub fn watch_reach(&self) -> watch::Receiver<Reach> {
        self.reach.subscribe()
    }

    /// The next `times` requests that match meet this fault. Earlier rules come first.
    pub fn expect(
        &self,
        times: u32,
        act: Act,
        matches: impl Fn(&Request) -> bool + Send + 'static,
    ) {
        self.state.lock().unwrap().rules.push(Rule {
            matches: Box::new(matches),
            act,
            left: times,
        });
    }

    /// Removes all rules, and lets watches deliver every event again.
    pub fn forgive(&self) {
        let mut state = self.state.lock().unwrap();
        state.rules.clear();
        state.courier = Box::new(|_| Delivery::Pass);
    }

    /// Sets a function that decides about each event of this client's watches.
    pub fn set_courier(&self, courier: impl FnMut(&Change) -> Delivery + Send + 'static) {
        self.state.lock().unwrap().courier = Box::new(courier);
    }

    /// Sets the time that a request needs in all. The server draws each half of it from half of
    /// this range.
    pub fn set_latency(&self, from: Duration, to: Duration) {
        self.state.lock().unwrap().latency = (from / 2, to / 2);
    }

    /// Sets by how much the events of watches are late. The server draws the time from this range.
    pub fn set_watch_latency(&self, from: Duration, to: Duration) {
        self.state.lock().unwrap().watch_latency = (from, to);
    }

    pub(super) fn draw_latency(&self) -> Duration {
        let mut state = self.state.lock().unwrap();
        let (from, to) = state.latency;
        state.random.between(from, to)
    }

    pub(super) fn draw_watch_latency(&self) -> Duration {
        let mut state = self.state.lock().unwrap();
        let (from, to) = state.watch_latency;
        state.random.between(from, to)
    }

    pub(super) fn deliver(&self, change: &Change) -> Delivery {
        (self.state.lock().unwrap().courier)(change)
    }

    /// The fault of the first rule that matches. The rule then applies once less.
    pub(super) fn act_on(&self, request: &Request) -> Option<Act> {
        let mut state = self.state.lock().unwrap();
        let rule = state.rules.iter_mut().find(|rule| rule.left > 0 && (rule.matches)(request))?;
        rule.left -= 1;
        Some(rule.act)
    }
}
