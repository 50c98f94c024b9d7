//! Microsoft's Azurite as a host of the simulated network. `QUORATE_AZURITE` names a copy of
//! `tests/azurite` in which `npm ci` has run.
//!
//! Each request is passed on over loopback while the runtime stands still, so it takes no simulated
//! time. Azurite is told the simulated time with it.

use super::{Bucket, state::Shared};
use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::{body::Incoming, client, server, service::service_fn};
use hyper_util::rt::TokioIo;
use jiff::Timestamp;
use std::{
    env,
    io::{BufRead, BufReader, Write},
    path::Path,
    process::{Child, Command, Stdio},
};

pub struct Azurite {
    process: Child,
    relay: Relay,
    /// It may do everything in the container, for decades.
    pub token: String,
}

#[derive(Clone)]
struct Relay {
    address: String,
    clock: Shared,
}

fn next_line(process: &mut Child) -> String {
    let mut lines = BufReader::new(process.stdout.as_mut().unwrap()).lines();
    lines.next().expect("Azurite has ended").unwrap()
}

impl Azurite {
    pub const ENDPOINT: &str = "shop.blob.example.test";
    pub const CONTAINER: &str = "backups";

    /// Starts one with the network, clock and CA of a bucket. `None`: it is not installed.
    pub fn beside(bucket: &Bucket) -> Option<Self> {
        let Some(folder) = env::var_os("QUORATE_AZURITE") else {
            println!("skipped: QUORATE_AZURITE is not set");
            return None;
        };
        let mut command = Command::new("node");
        command.arg(Path::new(&folder).join("server.js"));
        // It must use no proxy.
        command.env_clear().envs(env::var_os("PATH").map(|path| ("PATH", path)));
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let line = next_line(&mut process);
        let (address, token) = line.split_once(' ').unwrap();
        let relay = Relay { address: address.into(), clock: bucket.state.clone() };
        tokio::spawn(relay.clone().listen(bucket.clone()));
        Some(Self { process, relay, token: token.into() })
    }

    /// A token that Microsoft's client has signed.
    pub fn sign(&mut self, permissions: &str, expires: Timestamp) -> String {
        writeln!(self.process.stdin.as_mut().unwrap(), "{permissions} {expires:.0}").unwrap();
        next_line(&mut self.process)
    }

    /// `target` follows the container in the URL, and ends with `?` or `&`.
    fn ask(&self, method: &str, target: &str, headers: &[(&str, &str)], body: Bytes) -> Bytes {
        let mut request = Request::builder()
            .method(method)
            .uri(format!("/{}{}{}", Self::CONTAINER, target.replace(' ', "%20"), self.token))
            .header("host", Self::ENDPOINT)
            .header("content-length", body.len());
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let answer = self.relay.send(request.body(body).unwrap());
        assert!(answer.status().is_success(), "{method} {target}: {answer:?}");
        answer.into_body()
    }

    /// The names of the blobs whose entry in a listing has this text, sorted.
    pub fn names(&self, text: &str) -> Vec<String> {
        let listing = self.ask("GET", "?restype=container&comp=list&", &[], Bytes::new());
        let entries = str::from_utf8(&listing).unwrap().split("<Name>").skip(1);
        entries
            .filter(|it| it.contains(text))
            .map(|it| it.split('<').next().unwrap().into())
            .collect()
    }

    pub fn get(&self, name: &str) -> Bytes {
        self.ask("GET", &format!("/{name}?"), &[], Bytes::new())
    }

    pub fn put(&self, name: &str, content: impl Into<Bytes>) {
        self.ask("PUT", &format!("/{name}?"), &[("x-ms-blob-type", "BlockBlob")], content.into());
    }

    pub fn remove(&self, name: &str) {
        self.ask("DELETE", &format!("/{name}?"), &[], Bytes::new());
    }

    pub fn lease(&self, name: &str) {
        let headers = [("x-ms-lease-action", "acquire"), ("x-ms-lease-duration", "-1")];
        self.ask("PUT", &format!("/{name}?comp=lease&"), &headers, Bytes::new());
    }

    pub fn break_lease(&self, name: &str) {
        self.ask(
            "PUT",
            &format!("/{name}?comp=lease&"),
            &[("x-ms-lease-action", "break")],
            Bytes::new(),
        );
    }

    pub fn leased(&self) -> Vec<String> {
        self.names("<LeaseState>leased<")
    }
}

impl Drop for Azurite {
    fn drop(&mut self) {
        // This closes its input, with which it ends.
        let _ = self.process.wait();
    }
}

impl Relay {
    async fn listen(self, bucket: Bucket) {
        let mut port = bucket.net.host(Azurite::ENDPOINT).listen(443).await.unwrap();
        while let Ok(stream) = port.accept().await {
            let accepted = bucket.tls.accept(stream);
            let relay = self.clone();
            tokio::spawn(async move {
                let Ok(stream) = accepted.await else { return };
                let answers = service_fn(move |request| relay.clone().answer(request));
                let _ = server::conn::http1::Builder::new()
                    .serve_connection(TokioIo::new(stream), answers)
                    .await;
            });
        }
    }

    async fn answer(self, request: Request<Incoming>) -> hyper::Result<Response<Full<Bytes>>> {
        let (head, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        Ok(self.send(Request::from_parts(head, body)).map(Full::new))
    }

    fn send(&self, mut request: Request<Bytes>) -> Response<Bytes> {
        let now = self.clock.lock().now().to_string();
        request.headers_mut().insert("x-simulated-time", now.parse().unwrap());
        let exchange = async {
            let stream = tokio::net::TcpStream::connect(&self.address).await.unwrap();
            let (mut sender, connection) =
                client::conn::http1::handshake(TokioIo::new(stream)).await.unwrap();
            tokio::spawn(connection);
            let (head, body) =
                sender.send_request(request.map(Full::new)).await.unwrap().into_parts();
            Response::from_parts(head, body.collect().await.unwrap().to_bytes())
        };
        let run = || {
            tokio::runtime::Builder::new_current_thread()
                .enable_io()
                .build()
                .unwrap()
                .block_on(exchange)
        };
        std::thread::scope(|scope| scope.spawn(run).join().unwrap())
    }
}
