//! A simulated network on tokio's clock: hosts that can be cut off, frozen, killed and switched
//! off.
//!
//! It behaves like TCP in the respects that matter here:
//!
//! - Bytes arrive in order and a little late.
//! - Across a cut nothing arrives. Once the cut is healed, everything that was sent arrives.
//! - When a process is killed, its connections are reset.
//! - A host without power sends nothing. When it is back, it resets old connections.
//! - A frozen process keeps its listening ports and acknowledges nothing.

mod stream;

use crate::net::{Listener, Network, SharedNetwork, Stream};
use futures::future::BoxFuture;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
    sync::{Arc, Mutex, MutexGuard, Weak},
    time::Duration,
};
use stream::{Connection, End};
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep},
};

type Resolver = Box<dyn Fn(&str, &str) -> Option<String> + Send>;

#[derive(Debug, Default)]
struct Host {
    up: bool,
    frozen: bool,
    /// Counts how often the processes of this host have ended. Connections from before are dead.
    life: u64,
    ports: BTreeMap<u16, mpsc::UnboundedSender<Stream>>,
}

struct State {
    /// The hosts, each under the name with which it began, or under one with a number.
    hosts: BTreeMap<String, Host>,
    /// Names that stand for a host with another key.
    aliases: BTreeMap<String, String>,
    cuts: BTreeSet<(String, String)>,
    resolver: Option<Resolver>,
    latency: (Duration, Duration),
    random: u64,
    connections: Vec<Weak<Connection>>,
}

impl State {
    /// The key of the host that has this name now.
    fn key(&self, name: &str) -> String {
        self.aliases.get(name).map_or(name, String::as_str).to_owned()
    }

    fn host(&mut self, name: &str) -> &mut Host {
        let key = self.key(name);
        self.hosts.entry(key).or_default()
    }

    /// Whether packets from one host arrive at the other. A host can always reach itself.
    fn open(&self, from: &str, to: &str) -> bool {
        let powered = |name: &str| self.hosts.get(name).is_some_and(|host| host.up);
        let cut = from != to && self.cuts.contains(&(from.to_owned(), to.to_owned()));
        powered(from) && powered(to) && !cut
    }

    fn frozen(&self, name: &str) -> bool {
        self.hosts.get(name).is_some_and(|host| host.frozen)
    }

    fn life(&self, name: &str) -> u64 {
        self.hosts.get(name).map_or(0, |host| host.life)
    }

    fn draw_latency(&mut self) -> Duration {
        self.random = self
            .random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        let (from, to) = (self.latency.0.as_micros() as u64, self.latency.1.as_micros() as u64);
        Duration::from_micros(from + (self.random >> 33) % (to.saturating_sub(from) + 1))
    }
}

/// One simulated network. All clones share it.
#[derive(Clone)]
pub struct SimNet {
    state: Arc<Mutex<State>>,
    changes: watch::Sender<u64>,
}

impl fmt::Debug for SimNet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = self.lock();
        write!(f, "SimNet({:?}, cuts {:?})", state.hosts.keys(), state.cuts)
    }
}

impl SimNet {
    /// Creates a network with random latencies from 0.1 to 0.6 ms in each direction. They depend on
    /// the seed.
    pub fn new(seed: u64) -> Self {
        let state = State {
            hosts: BTreeMap::new(),
            aliases: BTreeMap::new(),
            cuts: BTreeSet::new(),
            resolver: None,
            latency: (Duration::from_micros(100), Duration::from_micros(600)),
            random: seed,
            connections: Vec::new(),
        };
        Self { state: Arc::new(Mutex::new(state)), changes: watch::Sender::new(0) }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    /// Changes the network, then wakes every task that waits for a change.
    fn change(&self, change: impl FnOnce(&mut State)) {
        let connections: Vec<_> = {
            let mut state = self.lock();
            change(&mut state);
            state.connections.retain(|connection| connection.strong_count() > 0);
            state.connections.iter().filter_map(Weak::upgrade).collect()
        };
        for connection in connections {
            connection.wake();
        }
        self.changes.send_modify(|count| *count += 1);
    }

    /// The network as seen from this host. From now on the host exists and has power.
    pub fn host(&self, name: &str) -> SharedNetwork {
        let key = self.lock().key(name);
        let was_up =
            self.lock().hosts.entry(key.clone()).or_insert(Host { up: true, ..Host::default() }).up;
        if was_up {
            // No connection waits for it, but a caller may.
            self.changes.send_modify(|count| *count += 1);
        } else {
            self.power_on(name);
        }
        Arc::new(HostNetwork { net: self.clone(), name: key })
    }

    /// Gives a host another name. It keeps its connections and its cuts. The old name stands for a
    /// new host from now on.
    pub fn rename(&self, name: &str, to: &str) {
        self.change(|state| {
            let new = format!("{}.{name}", state.hosts.len());
            state.hosts.insert(new.clone(), Host { up: true, ..Host::default() });
            state.aliases.insert(to.to_owned(), state.key(name));
            state.aliases.insert(name.to_owned(), new);
        });
    }

    /// Lets a DNS name or an address lead to a host, whatever the resolver says. `None` ends that.
    pub fn lead(&self, name: &str, to: Option<&str>) {
        let mut state = self.lock();
        match to.map(|host| state.key(host)) {
            Some(key) => state.aliases.insert(name.to_owned(), key),
            None => state.aliases.remove(name),
        };
    }

    /// Sets how names that are not host names are resolved. Without a resolver, the first label of
    /// a DNS name is the host.
    pub fn set_resolver(&self, resolver: impl Fn(&str) -> Option<String> + Send + 'static) {
        self.set_resolvers(move |_, name| resolver(name));
    }

    /// The same for hosts that have different name services. The first argument is the host that
    /// asks.
    pub fn set_resolvers(&self, resolver: impl Fn(&str, &str) -> Option<String> + Send + 'static) {
        self.lock().resolver = Some(Box::new(resolver));
    }

    /// Sets the range of the latency of each packet.
    pub fn set_latency(&self, from: Duration, to: Duration) {
        self.lock().latency = (from, to);
    }

    /// Cuts the connection of two hosts in both directions.
    pub fn cut(&self, a: &str, b: &str) {
        self.change(|state| {
            state.cuts.insert((state.key(a), state.key(b)));
            state.cuts.insert((state.key(b), state.key(a)));
        });
    }

    /// Drops packets from one host to the other. Packets in the other direction still arrive.
    pub fn cut_one_way(&self, from: &str, to: &str) {
        self.change(|state| {
            state.cuts.insert((state.key(from), state.key(to)));
        });
    }

    /// Cuts a host off from every host that exists now.
    pub fn isolate(&self, name: &str) {
        self.change(|state| {
            let name = state.key(name);
            let others: Vec<String> =
                state.hosts.keys().filter(|other| **other != name).cloned().collect();
            for other in others {
                state.cuts.insert((name.to_owned(), other.clone()));
                state.cuts.insert((other, name.to_owned()));
            }
        });
    }

    /// Removes the cuts between two hosts, in both directions.
    pub fn heal(&self, a: &str, b: &str) {
        self.change(|state| {
            state.cuts.remove(&(state.key(a), state.key(b)));
            state.cuts.remove(&(state.key(b), state.key(a)));
        });
    }

    pub fn heal_all(&self) {
        self.change(|state| state.cuts.clear());
    }

    /// Freezes the processes of a host without ending them. Its ports stay open, but nothing
    /// answers.
    pub fn freeze(&self, name: &str) {
        self.change(|state| state.host(name).frozen = true);
    }

    /// Lets the frozen processes of a host continue.
    pub fn thaw(&self, name: &str) {
        self.change(|state| state.host(name).frozen = false);
    }

    /// Kills the processes of a host. Its ports close, and its connections are reset.
    pub fn kill(&self, name: &str) {
        self.end_life(name, true);
    }

    /// Switches a host off. It neither closes its connections nor sends anything.
    pub fn power_off(&self, name: &str) {
        self.end_life(name, false);
    }

    /// Switches a host on again. It has no open ports.
    pub fn power_on(&self, name: &str) {
        self.change(|state| state.host(name).up = true);
    }

    /// Whether the host exists and has power.
    pub fn is_up(&self, name: &str) -> bool {
        let state = self.lock();
        state.hosts.get(&state.key(name)).is_some_and(|host| host.up)
    }

    fn end_life(&self, name: &str, powered: bool) {
        self.change(|state| {
            let host = state.host(name);
            let life = host.life;
            host.life += 1;
            host.up = powered;
            host.frozen = false;
            host.ports.clear();
            if powered {
                for connection in state.connections.iter().filter_map(Weak::upgrade) {
                    connection.reset_by(&state.key(name), life);
                }
            }
        });
    }

    fn resolve(&self, from: &str, name: &str) -> Option<String> {
        let state = self.lock();
        let key = state.key(name);
        if state.hosts.contains_key(&key) {
            return Some(key);
        }
        let found = match &state.resolver {
            Some(resolver) => resolver(from, name),
            None => name
                .split('.')
                .next()
                .filter(|label| state.hosts.contains_key(*label))
                .map(str::to_owned),
        };
        found.map(|host| state.key(&host))
    }

    /// Waits until packets can pass in both directions.
    async fn passage(&self, from: &str, to: &str) {
        let mut changes = self.changes.subscribe();
        let open = |state: &State| state.open(from, to) && state.open(to, from);
        while !open(&self.lock()) {
            if changes.changed().await.is_err() {
                return;
            }
        }
    }

    async fn dial(&self, from: &str, name: &str, port: u16) -> io::Result<Stream> {
        let unknown = || {
            io::Error::new(io::ErrorKind::NotFound, format!("failed to lookup address of {name}"))
        };
        let to = self.resolve(from, name).ok_or_else(unknown)?;
        self.passage(from, &to).await;
        let there = self.lock().draw_latency();
        sleep(there).await;
        self.passage(from, &to).await;
        let (ours, theirs) = {
            let mut state = self.lock();
            let ends = [
                End { host: from.to_owned(), life: state.life(from) },
                End { host: to.clone(), life: state.life(&to) },
            ];
            let connection = Arc::new(Connection::new(self.clone(), ends));
            state.connections.push(Arc::downgrade(&connection));
            connection.streams()
        };
        let listening = self.lock().hosts.get(&to).and_then(|host| host.ports.get(&port)).cloned();
        let handed_over = listening.is_some_and(|port| port.send(Box::new(theirs)).is_ok());
        let back = self.lock().draw_latency();
        sleep(back).await;
        self.passage(from, &to).await;
        if handed_over { Ok(Box::new(ours)) } else { Err(io::ErrorKind::ConnectionRefused.into()) }
    }
}

struct HostNetwork {
    net: SimNet,
    name: String,
}

impl Network for HostNetwork {
    fn listen(&self, port: u16) -> BoxFuture<'_, io::Result<Box<dyn Listener>>> {
        let (sender, arrivals) = mpsc::unbounded_channel();
        let taken = {
            let mut state = self.net.lock();
            let host = state.hosts.entry(self.name.clone()).or_default();
            let taken = host.ports.get(&port).is_some_and(|port| !port.is_closed());
            if !taken {
                host.ports.insert(port, sender);
            }
            taken
        };
        let listening = SimPort { net: self.net.clone(), host: self.name.clone(), arrivals };
        Box::pin(async move {
            if taken {
                Err(io::ErrorKind::AddrInUse.into())
            } else {
                Ok(Box::new(listening) as Box<dyn Listener>)
            }
        })
    }

    fn dial<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Stream>> {
        Box::pin(self.net.dial(&self.name, host, port))
    }

    fn is_frozen(&self) -> bool {
        self.net.lock().frozen(&self.name)
    }
}

struct SimPort {
    net: SimNet,
    host: String,
    arrivals: mpsc::UnboundedReceiver<Stream>,
}

impl Listener for SimPort {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<Stream>> {
        Box::pin(async move {
            let mut changes = self.net.changes.subscribe();
            while self.net.lock().frozen(&self.host) {
                if changes.changed().await.is_err() {
                    break;
                }
            }
            self.arrivals.recv().await.ok_or_else(|| io::ErrorKind::ConnectionAborted.into())
        })
    }
}

/// The time at which a packet that is sent now arrives. It never overtakes the packet before it.
fn arrival(latency: Duration, ahead: Option<Instant>) -> Instant {
    let own = Instant::now() + latency;
    ahead.map_or(own, |ahead| own.max(ahead))
}
