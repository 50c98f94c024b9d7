//! Operators. A story can start the shipped one as often as it likes. Each process has its own
//! identity and its own link.

use super::{Stage, shared};
use crate::world::{apiserver::link::Link, effects::Effects};
use futures::{FutureExt, future::BoxFuture};
use quorate::{
    controller::{self, Options},
    leader::End,
    resources::new_key,
    sql::{Dial, Stream},
    telemetry::Health,
};
use rcgen::KeyPair;
use standin::net::SharedNetwork;
use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    task::{Context, Poll},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    sync::oneshot,
    task::JoinHandle,
    time::sleep,
};

/// How long a process that stopped at an effect still exists. What it has sent arrives in that
/// time.
const LAST_BREATH: Duration = Duration::from_millis(500);

/// One operator process.
pub struct Operator {
    /// Its connection to the API server.
    pub link: Link,
    health: Arc<Health>,
    stop: oneshot::Sender<()>,
    run: JoinHandle<End>,
}

impl Stage {
    /// Starts an operator process on the host with this name.
    pub fn start(&self, name: &str) {
        let life = self.lives.fetch_add(1, Ordering::Relaxed);
        let identity = format!("{name}-{life}");
        self.plane.history.note("story", format!("{identity} starts"));
        let (clock, link) = (self.plane.clock, self.plane.api.link(&identity));
        self.host.door().count_for(link.effects.clone());
        let health = Arc::new(Health::default());
        let ahead = self.clock_ahead.clone();
        let options = Options {
            client: self.plane.api.client(&identity),
            watch_client: self.plane.api.client(&identity),
            lease_client: self.plane.api.client(&identity),
            workers: tokio::runtime::Handle::current(),
            dialer: Arc::new(Wire { net: self.net.host(name), effects: link.effects.clone() }),
            identity,
            namespace: None,
            lease_namespace: "default".into(),
            prepare_image: self.image.lock().unwrap().clone(),
            updates_at_once: 3,
            health: health.clone(),
            wall: Arc::new(move || {
                clock.now() + jiff::SignedDuration::from_secs(ahead.load(Ordering::Relaxed))
            }),
            random: {
                let (random, is_faulty) = (random(life), self.is_faulty.clone());
                Arc::new(move || {
                    assert!(!is_faulty.load(Ordering::Relaxed), "no random bytes");
                    random()
                })
            },
            new_key: Arc::new(key(life)),
        };
        let (stop, stopped) = oneshot::channel::<()>();
        // The operator also stops if the sender is dropped.
        let stopped = stopped.map(drop).boxed();
        link.bind_role();
        let run = tokio::spawn(controller::run(options, stopped));
        self.operators.lock().unwrap().insert(name.into(), Operator { link, health, stop, run });
    }

    /// Replaces the operator by one with the usual image, as a rollout of its Deployment does.
    pub async fn replace_operator(&self) {
        *self.image.lock().unwrap() = super::IMAGE.into();
        self.stop("operator").await;
        self.start("operator");
    }

    /// What an operator tells Prometheus.
    pub fn metrics(&self, name: &str) -> String {
        self.health_port(name).metrics.text().unwrap()
    }

    /// The data from which the health port of an operator answers.
    pub fn health_port(&self, name: &str) -> Arc<Health> {
        self.operators.lock().unwrap()[name].health.clone()
    }

    fn take(&self, name: &str) -> Option<Operator> {
        self.operators.lock().unwrap().remove(name)
    }

    /// Stops an operator as SIGTERM does.
    pub async fn stop(&self, name: &str) -> End {
        self.plane.history.note("story", format!("{name} is told to stop"));
        let operator = self.take(name).unwrap();
        let _ = operator.stop.send(());
        operator.run.await.unwrap()
    }

    /// Ends an operator as SIGKILL does. None of its calls is sent any more.
    pub async fn crash(&self, name: &str) {
        let Some(operator) = self.take(name) else { return };
        self.plane.history.note("fault", format!("{name} crashes"));
        operator.link.effects.stop();
        operator.run.abort();
        let _ = operator.run.await;
    }

    pub fn link(&self, name: &str) -> Link {
        self.operators.lock().unwrap().get(name).unwrap().link.clone()
    }

    /// Whether a running operator holds the Lease.
    pub fn is_led(&self) -> bool {
        let holder = self.lease()["holderIdentity"].clone();
        let operators = self.operators.lock().unwrap();
        operators.values().any(|operator| holder == operator.link.id && !operator.run.is_finished())
    }

    /// When the Lease was renewed last, according to the Lease itself.
    pub fn renewed(&self) -> serde_json::Value {
        self.lease()["renewTime"].clone()
    }

    fn lease(&self) -> serde_json::Value {
        self.plane.api.find("leases", "default", "quorate").unwrap_or_default()["spec"].clone()
    }

    /// Restarts the operators whose process has ended by itself, as their Deployment does.
    pub fn restart_ended(&self) {
        let ended: Vec<_> = {
            let operators = self.operators.lock().unwrap();
            operators
                .iter()
                .filter(|(_, operator)| operator.run.is_finished())
                .map(|(name, _)| name.clone())
                .collect()
        };
        for name in ended {
            self.start(&name);
        }
    }

    /// Waits until the process has stopped at its chosen effect, then ends it. `false`: it did not
    /// reach that effect in time.
    pub async fn dies_at_its_effect(
        &self,
        name: &str,
        within: Duration,
        over: impl Fn(&Self) -> bool,
    ) -> bool {
        let effects = self.link(name).effects;
        let from = self.plane.clock.elapsed();
        while !effects.has_stopped() {
            self.keeps_the_rules();
            if over(self) || self.plane.clock.elapsed() - from > within {
                return false;
            }
            sleep(super::LOOK).await;
        }
        sleep(LAST_BREATH).await;
        self.crash(name).await;
        true
    }
}

/// RSA keys take long to create and no story is about them, so all stories share a few.
pub fn key(life: u64) -> impl Fn() -> Result<KeyPair, rcgen::Error> + Send + Sync + 'static {
    let next = AtomicU64::new(life);
    move || {
        let name = format!("key-{}", next.fetch_add(1, Ordering::Relaxed) % 8);
        KeyPair::from_pem(&shared::text(&name, || new_key().unwrap().serialize_pem()))
    }
}

/// Bytes that follow from a number, and differ at each call.
pub fn random(life: u64) -> impl Fn() -> [u8; 24] + Send + Sync + 'static {
    let bytes = AtomicU64::new(life << 32);
    move || {
        let number = bytes.fetch_add(1, Ordering::Relaxed).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        std::array::from_fn(|at| (number >> (at % 8 * 8)) as u8 ^ at as u8)
    }
}

/// The operator's connections to instances. They do not work any more once the process has stopped.
struct Wire {
    net: SharedNetwork,
    effects: Effects,
}

impl Dial for Wire {
    fn dial<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Stream>> {
        async move {
            if self.effects.has_stopped() {
                return std::future::pending().await;
            }
            let stream = self.net.dial(host, port).await?;
            Ok(Box::new(Gate { stream, effects: self.effects.clone() }) as Stream)
        }
        .boxed()
    }
}

struct Gate {
    stream: standin::net::Stream,
    effects: Effects,
}

impl AsyncRead for Gate {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Gate {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.effects.has_stopped() {
            return Poll::Pending;
        }
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
