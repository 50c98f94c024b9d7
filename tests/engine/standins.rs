//! Four stand-ins that answer the questions when no real instances are given.

use crate::{
    bucket::Bucket,
    instances::{Given, PASSWORD, replica},
};
use futures::{FutureExt, future::BoxFuture};
use quorate::sql::{Dial, Stream};
use standin::{
    clock::Clock,
    faults::{Faults, Switches},
    instance::{Config, Disk, Instance},
    net::{Listener, SharedNetwork, Tcp},
    server::{Server, ServerOptions},
    sim::SimNet,
    tds::{self, Backend, Encryption, LoginRequest, TlsSettings},
};
use std::{
    collections::BTreeMap,
    fs, io,
    process::Command,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::{sync::oneshot, time::sleep};

/// The time between SHUTDOWN and the restart of a stand-in.
const RESTART: Duration = Duration::from_secs(3);

/// The time for a backup or a seeding, so that a question can do something meanwhile.
const COPY: Duration = Duration::from_secs(2);

/// The present instance of each stand-in, by its number.
pub type Running = Arc<Mutex<BTreeMap<u32, Instance>>>;

/// A `Dial` that connects to the stand-ins over their simulated network.
pub struct Simulated(pub SharedNetwork);

impl Dial for Simulated {
    fn dial<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Stream>> {
        async move { Ok(Box::new(self.0.dial(host, port).await?) as Stream) }.boxed()
    }
}

/// Starts stand-ins that clients reach at TCP ports of this machine. They run as long as the
/// runtime does.
pub async fn on_ports() -> Given {
    let ports = Arc::new(Mutex::new(Vec::new()));
    let opened = ports.clone();
    let listen = move |_| {
        let opened = opened.clone();
        async move {
            let (port, listener) = Tcp::listen_locally(0).await.unwrap();
            opened.lock().unwrap().push(format!("127.0.0.1:{port}"));
            listener
        }
        .boxed()
    };
    let (authorities, _) = start(&network(), false, listen).await;
    let addresses = std::mem::take(&mut *ports.lock().unwrap());
    Given { addresses, password: PASSWORD.into(), authorities }
}

/// The simulated network that connects the replicas.
pub fn network() -> SimNet {
    let net = SimNet::new(7);
    net.set_resolver(|name| {
        if name.ends_with(".test") {
            return Some(name.into());
        }
        let host = name.split('.').next().filter(|_| !name.ends_with(".invalid"))?;
        // These names belong to Services that route to the primary of a group.
        Some(match host {
            "orders-primary" => "orders-0".into(),
            "stage-primary" => "orders-2".into(),
            pod => pod.into(),
        })
    });
    net
}

/// Starts the stand-ins with the same kind of certificates that real instances get. Returns the PEM
/// bundle with which clients verify them. With `older`, the first one has an older build. A
/// stand-in restarts after SHUTDOWN. `listen` opens its port for clients.
pub async fn start(
    net: &SimNet,
    older: bool,
    listen: impl Fn(SharedNetwork) -> BoxFuture<'static, Box<dyn Listener>>
    + Clone
    + Send
    + Sync
    + 'static,
) -> (Vec<u8>, Running) {
    let running = Running::default();
    let files = tempfile::tempdir().unwrap();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/engine/certificate.sh");
    let made = Command::new(script).arg(files.path()).output().unwrap();
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    let read = |file: String| fs::read(files.path().join(file)).unwrap();
    let bucket = Bucket::start(net, jiff::Timestamp::now());
    crate::azure::serve(&bucket);
    let clock = Clock::new(standin::server::wall(), Faults::default());
    for i in 0..4 {
        let (bucket, clock) = (bucket.clone(), clock.clone());
        let (name, key) = (replica(i), if i == 3 { "elliptic" } else { "server" });
        let tls = TlsSettings::from_pem(&read(format!("{key}.pem")), &read(format!("{key}.key")))
            .unwrap();
        let (net, listen, disk) = (net.clone(), listen.clone(), Disk::memory());
        let running = running.clone();
        let (ready, is_ready) = oneshot::channel();
        tokio::spawn(async move {
            let mut ready = Some(ready);
            loop {
                let network = net.host(name.as_str());
                let server = Server::start(options(
                    name.as_str(),
                    older && i == 0,
                    network.clone(),
                    disk.clone(),
                    clock.now(),
                ))
                .await
                .unwrap();
                running.lock().unwrap().insert(i, server.instance.clone());
                server.trust(bucket.ca_pem().as_bytes());
                server.start_agent();
                let listener = listen(network).await;
                ready.take().map(|ready| ready.send(()));
                let (backend, over) = (Arc::new(server.clone()), server.shut_down.notified());
                tds::listen(backend, listener, Some(tls.clone()), Encryption::Required, over).await;
                server.stop();
                net.kill(name.as_str());
                sleep(RESTART).await;
            }
        });
        is_ready.await.unwrap();
    }
    bucket.put("engine-given/sets.bak", two_backups(net).await);
    (read("ca.pem".into()), running)
}

/// A file to which a second backup was appended.
async fn two_backups(net: &SimNet) -> Vec<u8> {
    let disk = Disk::memory();
    let options =
        options("source", false, net.host("source"), disk.clone(), standin::server::wall());
    let server =
        Server::start(ServerOptions { faults: Faults::default(), ..options }).await.unwrap();
    let request =
        LoginRequest { user: "sa".into(), password: PASSWORD.into(), ..LoginRequest::default() };
    let mut session = Backend::login(&server, request).await.unwrap();
    let sql = "BACKUP DATABASE model TO DISK = N'sets';".repeat(2);
    session.batch(&sql, vec![], &mut drop).await;
    server.stop();
    disk.read("sets").unwrap().unwrap()
}

fn options(
    name: &str,
    older: bool,
    network: SharedNetwork,
    disk: Disk,
    wall: i64,
) -> ServerOptions {
    let (edition, engine_edition) = if name == "orders-3" {
        ("Express Edition (64-bit)", 4)
    } else {
        ("Developer Edition (64-bit)", 3)
    };
    let config = Config {
        server_name: name.into(),
        version: if older { "16.0.4165.4" } else { "16.0.4225.2" }.into(),
        edition: edition.into(),
        engine_edition,
        hadr_enabled: true,
        log_folder: None,
        disk,
        collation: "SQL_Latin1_General_CP1_CI_AS".into(),
        seed: name.bytes().map(u64::from).sum(),
    };
    ServerOptions {
        config,
        network,
        faults: Faults::new(Switches {
            backups_take: (COPY, COPY),
            seeding_takes: COPY,
            restores_take: (COPY, COPY),
            // Quorate assumes these, although the stand-in's default is the worse answer.
            seeds_encrypted: true,
            routes_on_any_address: true,
            ..Switches::default()
        }),
        sa_password: PASSWORD.into(),
        uptime: 600_000,
        wall,
    }
}
