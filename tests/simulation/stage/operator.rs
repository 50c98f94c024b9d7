//! Operators. A story can start the shipped one as often as it likes. Each process has its own
//! identity and its own link.

use super::{Stage, shared};
use crate::world::{apiserver::link::Link, containers::for_release, effects::Effects};
use futures::{FutureExt, future::BoxFuture};
use quorate::{
    controller::{self, Options},
    leader::End,
    resources::new_key,
    sql::{Dial, Stream},
    telemetry::Health,
};
use quorate_released::{self as released, Release};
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
    /// The health port of a released version.
    released_port: Option<axum::Router>,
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
        let (run, released_port) = match Release::of_image(&options.prepare_image) {
            None => {
                link.bind_role();
                (tokio::spawn(controller::run(options, stopped)), None)
            }
            Some(release) => {
                let process = release.operator(released_options(options), stopped);
                let end =
                    process.has_lost_lease.map(|lost| if lost { End::Lost } else { End::Released });
                (tokio::spawn(end), Some(process.health_port))
            }
        };
        self.operators
            .lock()
            .unwrap()
            .insert(name.into(), Operator { link, health, released_port, stop, run });
    }

    /// Applies the CRDs of a release, or those of this tree. Operators that start from now on have
    /// that version.
    pub fn install(&self, release: Option<Release>) {
        *self.image.lock().unwrap() = super::install(&self.plane, release);
    }

    /// Replaces the operator by that of a release, or by that of this tree.
    pub async fn update_to(&self, release: Option<Release>) {
        self.install(release);
        self.stop("operator").await;
        self.start("operator");
    }

    /// What the health port of a released operator answers at a path.
    pub async fn released_answer(&self, name: &str, path: &str) -> String {
        let port = self.operators.lock().unwrap()[name].released_port.clone().unwrap();
        let peer = std::net::SocketAddr::from(([127, 0, 0, 1], 0));
        let request =
            http::Request::get(path).extension(peer).body(axum::body::Body::empty()).unwrap();
        let body = tower::ServiceExt::oneshot(port, request).await.unwrap().into_body();
        String::from_utf8(axum::body::to_bytes(body, usize::MAX).await.unwrap().into()).unwrap()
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

fn released_options(options: Options) -> released::Options {
    released::Options {
        client: options.client,
        dial: for_release(options.dialer),
        identity: options.identity,
        wall: options.wall,
        random: options.random,
        new_key: options.new_key,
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
