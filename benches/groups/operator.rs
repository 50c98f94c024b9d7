//! The operator's process, and what it uses.
//!
//! It differs from the shipped one in three ways: the API server is reached without TLS, instances
//! are reached through one port, and groups share a few RSA keys, because making them would take
//! most of the time until the groups are Ready.

use crate::{
    doors::{Doors, connect},
    stage::operator::{key, random},
};
use futures::{FutureExt as _, future::BoxFuture};
use quorate::{
    controller::{self, Options},
    sql::{Dial, Stream},
    telemetry::{self, Health, LogFormat},
};
use serde_json::{Value, json};
use std::{
    fs, io,
    process::{Child, Command},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
    runtime::Handle,
    time::sleep,
};

/// The ports that the process uses: API server, instances, and its own for metrics.
const PORTS: &str = "QUORATE_BENCH_PORTS";
/// Names this benchmark as another commit has built it. The operator of that commit is measured.
const OTHER_BUILD: &str = "QUORATE_BENCH_OPERATOR";
/// The kernel counts processor time in hundredths of a second.
const TICKS: f64 = 100.0;

/// The ports, if this process is the operator.
pub fn doors() -> Option<[u16; 3]> {
    let ports: Vec<_> =
        std::env::var(PORTS).ok()?.split(' ').map(|port| port.parse().unwrap()).collect();
    ports.try_into().ok()
}

/// Runs the operator.
pub async fn run([api, instances, own]: [u16; 3], workers: Handle) {
    telemetry::start("warn", LogFormat::Text).unwrap();
    let mut config = kube::Config::new(format!("http://127.0.0.1:{api}").parse().unwrap());
    config.default_retry = false;
    config.root_cert = Some(Vec::new());
    let health = Arc::new(Health::default());
    let listener = TcpListener::bind(("127.0.0.1", own)).await.unwrap();
    workers.spawn(telemetry::serve(listener, health.clone(), std::future::pending()));
    let client_in = |runtime: &Handle| {
        let _entered = runtime.enter();
        kube::Client::try_from(config.clone()).unwrap()
    };
    let options = Options {
        client: client_in(&workers),
        watch_client: client_in(&workers),
        lease_client: client_in(&Handle::current()),
        workers,
        dialer: Arc::new(Door(instances)),
        identity: format!("operator_{}", std::process::id()),
        namespace: None,
        lease_namespace: "default".into(),
        prepare_image: "quorate:1".into(),
        updates_at_once: 3,
        health,
        wall: Arc::new(jiff::Timestamp::now),
        random: Arc::new(random(1)),
        new_key: Arc::new(key(1)),
    };
    controller::run(options, std::future::pending()).await;
}

struct Door(u16);

impl Dial for Door {
    fn dial<'a>(&'a self, host: &'a str, _: u16) -> BoxFuture<'a, io::Result<Stream>> {
        async move {
            let mut stream = connect(self.0).await?;
            stream.write_all(format!("{host}\n").as_bytes()).await?;
            Ok(Box::new(stream) as Stream)
        }
        .boxed()
    }
}

pub struct Process {
    child: Child,
    port: u16,
    reads: Arc<AtomicU64>,
    writes: Arc<AtomicU64>,
}

/// What the process has used, or uses in a second.
#[derive(Clone, Copy)]
pub struct Used {
    /// Seconds of processor time.
    processor: f64,
    /// Resident memory in MiB.
    memory: f64,
    /// The most resident memory since the process started.
    peak: f64,
    queries: f64,
    reads: f64,
    writes: f64,
}

impl Process {
    pub fn start(doors: &Doors) -> Self {
        let port =
            std::net::TcpListener::bind(("127.0.0.1", 0)).unwrap().local_addr().unwrap().port();
        let ports = format!("{} {} {port}", doors.api, doors.instances);
        // The shipped image has no certificates of public authorities. The driver would read those
        // of this machine for each connection, and keep them in memory.
        let no_authorities = [("SSL_CERT_FILE", "/dev/null"), ("SSL_CERT_DIR", "/nonexistent")];
        let program = std::env::var_os(OTHER_BUILD)
            .map_or_else(|| std::env::current_exe().unwrap(), Into::into);
        let child = Command::new(program).env(PORTS, ports).envs(no_authorities).spawn().unwrap();
        Self { child, port, reads: doors.reads.clone(), writes: doors.writes.clone() }
    }

    /// Gets a page from the health port. `None`: it does not exist.
    pub async fn get(&self, path: &str) -> Option<String> {
        let mut stream = connect(self.port).await.unwrap();
        stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        let (head, body) = answer.split_once("\r\n\r\n")?;
        head.split(' ').nth(1).is_some_and(|code| code == "200").then(|| body.to_owned())
    }

    async fn used(&self) -> Used {
        let read =
            |file: &str| fs::read_to_string(format!("/proc/{}/{file}", self.child.id())).unwrap();
        // The name of the program, in parentheses, is the second field and may contain spaces.
        let stat = read("stat");
        let fields: Vec<_> = stat.rsplit_once(") ").unwrap().1.split(' ').collect();
        let ticks = |field: usize| fields[field - 3].parse::<f64>().unwrap();
        let status = read("status");
        let mib = |name: &str| {
            let kib = status.lines().find_map(|line| line.strip_prefix(name)).unwrap();
            kib.trim().trim_end_matches(" kB").parse::<f64>().unwrap() / 1024.0
        };
        let metrics = self.get("/metrics").await.unwrap();
        let queries =
            metrics.lines().find_map(|line| line.strip_prefix("quorate_queries_total ")).unwrap();
        Used {
            processor: (ticks(14) + ticks(15)) / TICKS,
            memory: mib("VmRSS:"),
            peak: mib("VmHWM:"),
            queries: queries.parse().unwrap(),
            reads: self.reads.load(Ordering::Relaxed) as f64,
            writes: self.writes.load(Ordering::Relaxed) as f64,
        }
    }

    /// What the process uses in a second, measured for this time.
    pub async fn used_within(&self, time: Duration) -> Used {
        let (before, began) = (self.used().await, Instant::now());
        sleep(time).await;
        let (after, seconds) = (self.used().await, began.elapsed().as_secs_f64());
        let rate = |before: f64, after: f64| (after - before) / seconds;
        Used {
            processor: rate(before.processor, after.processor),
            memory: after.memory,
            peak: after.peak,
            queries: rate(before.queries, after.queries),
            reads: rate(before.reads, after.reads),
            writes: rate(before.writes, after.writes),
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Used {
    /// What each of the groups costs that came after the measurement `fewer`.
    pub fn of_each(self, fewer: &Self, groups: usize) -> Self {
        let each = |fewer: f64, more: f64| (more - fewer) / groups as f64;
        Self {
            processor: each(fewer.processor, self.processor),
            memory: each(fewer.memory, self.memory),
            peak: each(fewer.peak, self.peak),
            queries: each(fewer.queries, self.queries),
            reads: each(fewer.reads, self.reads),
            writes: each(fewer.writes, self.writes),
        }
    }

    pub fn report(self) -> Value {
        let rounded = |value: f64| (value * 1000.0).round() / 1000.0;
        json!({
            "percent_of_a_core": rounded(self.processor * 100.0),
            "resident_mib": rounded(self.memory),
            "peak_mib": rounded(self.peak),
            "queries_per_second": rounded(self.queries),
            "reads_of_the_api_per_hour": rounded(self.reads * 3600.0),
            "writes_to_the_api_per_hour": rounded(self.writes * 3600.0),
        })
    }
}
