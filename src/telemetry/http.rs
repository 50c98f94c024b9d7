//! The health port: health, readiness, metrics, and observations of groups.

use super::Metrics;
use crate::decide::{Observation, saved};
use axum::{
    Extension, Router,
    extract::{Path, Request, State},
    http::{StatusCode, header},
    middleware::{self, Next},
    response::{IntoResponse, Response},
    routing::get,
};
use hyper::server::conn::http1;
use hyper_util::{rt::TokioIo, service::TowerToHyperService};
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::{
    net::TcpListener,
    sync::{Notify, oneshot},
    task::AbortHandle,
    time::{sleep, timeout},
};

/// At most this many observations are stored. A new one replaces the one that was stored first.
const MAX_STORED_OBSERVATIONS: usize = 64;

/// A connection serves one request, and is closed after this time at the latest.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a request waits for a pass. It has to be answered before its connection is closed.
const NEXT_RECONCILE_TIMEOUT: Duration = Duration::from_secs(8);

/// At most this many connections are open at a time. A new one replaces the oldest.
const MAX_OPEN_CONNECTIONS: usize = 64;

/// Pause after a connection could not be accepted, so that the log gets only one line a second
/// about it.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Namespace and name of an object.
type ObjectKey = (String, String);

/// The data from which the endpoints answer.
#[derive(Default)]
pub struct Health {
    ready: AtomicBool,
    /// The last observation of each object that was blocked. The oldest one comes first.
    kept: Mutex<Vec<(ObjectKey, String)>>,
    /// Requests that wait for the next observation of a group.
    waiting: Mutex<Vec<(ObjectKey, oneshot::Sender<String>)>>,
    asked: Notify,
    pub metrics: Metrics,
}

impl Health {
    /// Sets whether this process is ready: it leads, or it can take over from the leader.
    pub fn ready(&self, ready: bool) {
        self.ready.store(ready, Ordering::Relaxed);
    }

    /// Stores the observation of a group as JSON, for `quorate explain`.
    pub fn store_observation(&self, namespace: &str, name: &str, observation: String) {
        let mut kept = self.kept.lock();
        let key = (namespace.into(), name.into());
        kept.retain(|(known, _)| *known != key);
        kept.push((key, observation));
        if kept.len() > MAX_STORED_OBSERVATIONS {
            kept.remove(0);
        }
    }

    /// The observation of the next pass over a group, as JSON. `None`: there was no pass in time.
    pub async fn next(&self, namespace: &str, name: &str) -> Option<String> {
        let (sender, receiver) = oneshot::channel();
        {
            let mut waiting = self.waiting.lock();
            waiting.retain(|(_, sender)| !sender.is_closed());
            waiting.push(((namespace.into(), name.into()), sender));
        }
        self.asked.notify_one();
        timeout(NEXT_RECONCILE_TIMEOUT, receiver).await.ok()?.ok()
    }

    /// Waits for a call of [`Self::next`]. Returns namespace and name of the groups that need a
    /// pass.
    pub async fn asked(&self) -> Vec<ObjectKey> {
        self.asked.notified().await;
        self.waiting.lock().iter().map(|(key, _)| key.clone()).collect()
    }

    /// Gives the observation of a pass to those who wait for it.
    pub fn show(&self, key: &ObjectKey, observation: &Observation) {
        let mut waiting = self.waiting.lock();
        for (_, sender) in waiting.extract_if(.., |(wanted, _)| wanted == key) {
            // An error means that the client has left.
            let _ = sender.send(saved::write(observation));
        }
    }

    pub fn kept(&self, namespace: &str, name: &str) -> Option<String> {
        let kept = self.kept.lock();
        let found = kept.iter().find(|((of, known), _)| of == namespace && known == name);
        found.map(|(_, observation)| observation.clone())
    }
}

/// Serves the endpoints until `stop`.
pub async fn serve(listener: TcpListener, health: Arc<Health>, stop: impl Future<Output = ()>) {
    listen(listener, router(health), stop).await;
}

/// Serves only `/metrics` and `/healthz`, for a process that is not the operator.
pub async fn serve_metrics(
    listener: TcpListener,
    text: impl Fn() -> Result<String, std::fmt::Error> + Clone + Send + Sync + 'static,
) {
    let metrics = get(move || async move { open_metrics(text()) });
    let router =
        Router::new().route("/healthz", get(|| async { "ok\n" })).route("/metrics", metrics);
    listen(listener, router, std::future::pending()).await;
}

async fn listen(listener: TcpListener, router: Router, stop: impl Future<Output = ()>) {
    let mut stop = std::pin::pin!(stop);
    let mut open: VecDeque<AbortHandle> = VecDeque::new();
    loop {
        let accepted = tokio::select! {
            () = &mut stop => return,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((stream, peer)) => {
                let service = TowerToHyperService::new(router.clone().layer(Extension(peer)));
                let server = http1::Builder::new()
                    .keep_alive(false)
                    .serve_connection(TokioIo::new(stream), service);
                open.push_back(tokio::spawn(timeout(CONNECTION_TIMEOUT, server)).abort_handle());
                if open.len() > MAX_OPEN_CONNECTIONS
                    && let Some(oldest) = open.pop_front()
                {
                    oldest.abort();
                }
            }
            // Usually this process has too many files open, and some of them are closed soon.
            Err(error) => {
                tracing::warn!(%error, "the health port cannot accept connections");
                sleep(ACCEPT_RETRY_DELAY).await;
            }
        }
    }
}

fn router(health: Arc<Health>) -> Router {
    Router::new()
        .route("/debug/observations/{namespace}/{*name}", get(kept))
        .route("/debug/next/{namespace}/{name}", get(next))
        .route_layer(middleware::from_fn(from_inside))
        .route("/healthz", get(|| async { "ok\n" }))
        .route("/readyz", get(ready))
        .route("/metrics", get(metrics))
        .with_state(health)
}

async fn ready(State(health): State<Arc<Health>>) -> Response {
    if health.ready.load(Ordering::Relaxed) {
        "ok\n".into_response()
    } else {
        let why = "not ready: the API server is unreachable or denies a required permission; see \
                   the log\n";
        (StatusCode::SERVICE_UNAVAILABLE, why).into_response()
    }
}

async fn metrics(State(health): State<Arc<Health>>) -> Response {
    open_metrics(health.metrics.text())
}

fn open_metrics(text: Result<String, std::fmt::Error>) -> Response {
    let kind =
        [(header::CONTENT_TYPE, "application/openmetrics-text; version=1.0.0; charset=utf-8")];
    match text {
        Ok(text) => (kind, text).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

/// An observation contains names of databases, logins and Secrets, so only a client inside this pod
/// may read it.
async fn from_inside(
    Extension(from): Extension<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    if !from.ip().to_canonical().is_loopback() {
        return (StatusCode::FORBIDDEN, "only from inside this pod: use kubectl port-forward\n")
            .into_response();
    }
    next.run(request).await
}

async fn kept(
    State(health): State<Arc<Health>>,
    Path((namespace, name)): Path<ObjectKey>,
) -> Response {
    json(
        health.kept(&namespace, &name),
        "no problem recorded for this object since the operator started\n",
    )
}

async fn next(
    State(health): State<Arc<Health>>,
    Path((namespace, name)): Path<ObjectKey>,
) -> Response {
    json(
        health.next(&namespace, &name).await,
        "timed out waiting for this group's next reconcile\n",
    )
}

fn json(found: Option<String>, otherwise: &'static str) -> Response {
    match found {
        Some(json) => ([(header::CONTENT_TYPE, "application/json")], json).into_response(),
        None => (StatusCode::NOT_FOUND, otherwise).into_response(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_body_util::BodyExt;
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpStream,
    };
    use tower::ServiceExt;

    async fn ask(health: &Arc<Health>, path: &str) -> (StatusCode, String) {
        ask_from("127.0.0.1:50000", health, path).await
    }

    async fn ask_from(peer: &str, health: &Arc<Health>, path: &str) -> (StatusCode, String) {
        let from = Extension(peer.parse::<SocketAddr>().unwrap());
        let request = http::Request::get(path).body(axum::body::Body::empty()).unwrap();
        let response = router(health.clone()).layer(from).oneshot(request).await.unwrap();
        let status = response.status();
        let body = response.into_body().collect().await.unwrap().to_bytes();
        (status, String::from_utf8(body.to_vec()).unwrap())
    }

    #[test]
    fn the_observation_that_was_kept_longest_goes_first() {
        let health = Health::default();
        (0..MAX_STORED_OBSERVATIONS).for_each(|number| {
            health.store_observation("shop", &number.to_string(), String::new())
        });
        health.store_observation("a", "newest", "it".into());
        assert_eq!(
            (health.kept("a", "newest").as_deref(), health.kept("shop", "0")),
            (Some("it"), None)
        );
        assert_eq!(health.kept("shop", "1").as_deref(), Some(""));
    }

    #[tokio::test]
    async fn it_is_alive_at_once_and_ready_when_set() {
        let health = Arc::new(Health::default());
        assert_eq!(ask(&health, "/healthz").await.0, StatusCode::OK);
        assert_eq!(ask(&health, "/readyz").await.0, StatusCode::SERVICE_UNAVAILABLE);
        health.ready(true);
        assert_eq!(ask(&health, "/readyz").await.0, StatusCode::OK);
    }

    #[tokio::test]
    async fn a_connection_that_says_nothing_is_closed_and_others_are_served_meanwhile() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(serve(listener, Arc::default(), std::future::pending()));
        let mut silent = TcpStream::connect(address).await.unwrap();
        let mut asks = TcpStream::connect(address).await.unwrap();
        asks.write_all(b"GET /healthz HTTP/1.1\r\nhost: a\r\n\r\n").await.unwrap();
        let mut answer = String::new();
        asks.read_to_string(&mut answer).await.unwrap();
        assert!(answer.starts_with("HTTP/1.1 200 OK") && answer.ends_with("ok\n"), "{answer}");
        tokio::time::pause();
        let closed = timeout(2 * CONNECTION_TIMEOUT, silent.read_to_string(&mut answer)).await;
        assert!(closed.is_ok(), "still open");
    }

    #[tokio::test]
    async fn the_observation_of_a_blocked_failover_is_kept() {
        let health = Arc::new(Health::default());
        let path = "/debug/observations/shop/orders";
        assert_eq!(ask(&health, path).await.0, StatusCode::NOT_FOUND);
        health.store_observation("shop", "orders", "{}".into());
        assert_eq!(ask(&health, path).await, (StatusCode::OK, "{}".into()));
        assert_eq!(ask_from("10.0.0.7:50000", &health, path).await.0, StatusCode::FORBIDDEN);
        assert_eq!(
            ask_from("10.0.0.7:50000", &health, "/debug/next/shop/orders").await.0,
            StatusCode::FORBIDDEN
        );
        assert!(ask_from("10.0.0.7:50000", &health, "/metrics").await.1.ends_with("# EOF\n"));
    }
}
