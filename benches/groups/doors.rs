//! TCP ports on the loopback address that lead to the simulated API server and to all instances.

use crate::world::{
    apiserver::{ApiServer, serve},
    cluster::resolve::resolve,
};
use http_body_util::BodyExt as _;
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use standin::sim::SimNet;
use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Instant,
};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader, copy_bidirectional},
    net::{TcpListener, TcpStream},
    runtime::Builder,
};

/// The instances' port, whatever their host.
const SQL: u16 = 1433;

pub struct Doors {
    /// Port of the API server, without TLS.
    pub api: u16,
    /// Port to all instances. The first line of a connection names the host.
    pub instances: u16,
    pub reads: Arc<AtomicU64>,
    pub writes: Arc<AtomicU64>,
    /// When the Lease was written.
    pub renewals: Arc<Mutex<Vec<Instant>>>,
}

pub async fn open(server: &ApiServer, net: &SimNet) -> Doors {
    let (listener, ports) = (local().await.into_std().unwrap(), local().await);
    let doors = Doors {
        api: listener.local_addr().unwrap().port(),
        instances: ports.local_addr().unwrap().port(),
        reads: Arc::default(),
        writes: Arc::default(),
        renewals: Arc::default(),
    };
    let (api, reads, writes) = (server.clone(), doors.reads.clone(), doors.writes.clone());
    let renewals = doors.renewals.clone();
    let serve = async move {
        let listener = TcpListener::from_std(listener).unwrap();
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            stream.set_nodelay(true).unwrap();
            let (api, reads, writes) = (api.clone(), reads.clone(), writes.clone());
            let renewals = renewals.clone();
            let service = service_fn(move |request: http::Request<Incoming>| {
                let count = if request.method() == http::Method::GET { &reads } else { &writes };
                count.fetch_add(1, Ordering::Relaxed);
                let (api, link) = (api.clone(), api.link("operator"));
                let renewals = renewals.clone();
                let is_renewal = request.method() == http::Method::PUT
                    && request.uri().path().contains("/leases/");
                async move {
                    let (head, body) = request.into_parts();
                    let body = body.collect().await?.to_bytes().to_vec().into();
                    let answer =
                        serve::answer(api, link, http::Request::from_parts(head, body)).await;
                    if is_renewal
                        && answer.as_ref().is_ok_and(|answer| answer.status().is_success())
                    {
                        renewals.lock().unwrap().push(Instant::now());
                    }
                    answer
                }
            });
            // An error means that the operator has closed the connection.
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
        }
    };
    // On a thread of its own, a busy API server does not make the instances slow.
    std::thread::spawn(|| {
        Builder::new_current_thread().enable_all().build().unwrap().block_on(serve)
    });
    let (net, api, pods) =
        (net.host("operator"), server.clone(), Arc::<Mutex<HashMap<String, String>>>::default());
    tokio::spawn(async move {
        loop {
            let (stream, _) = ports.accept().await.unwrap();
            let (net, api, pods) = (net.clone(), api.clone(), pods.clone());
            tokio::spawn(async move {
                stream.set_nodelay(true)?;
                let (mut stream, mut host) = (BufReader::new(stream), String::new());
                stream.read_line(&mut host).await?;
                // Finding a pod among thousands takes longer than a query, and no other pod ever
                // gets its address.
                let known = pods.lock().unwrap().get(&host).cloned();
                let pod = known
                    .or_else(|| resolve(&api, host.trim_end()))
                    .ok_or(std::io::ErrorKind::NotFound)?;
                pods.lock().unwrap().insert(host, pod.clone());
                let mut instance = net.dial(&pod, SQL).await?;
                copy_bidirectional(&mut stream, &mut instance).await
            });
        }
    });
    doors
}

async fn local() -> TcpListener {
    TcpListener::bind(("127.0.0.1", 0)).await.unwrap()
}

/// Connects to a port that [`open`] opened.
pub async fn connect(port: u16) -> std::io::Result<TcpStream> {
    let stream = TcpStream::connect(("127.0.0.1", port)).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}
