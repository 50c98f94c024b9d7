//! Clients that insert unique rows over TDS and TLS as `sa`. They use the Service for writers or
//! connect to one replica.

use super::{
    Stage,
    ledger::{Leadership, Ledger, Told},
    upgrade::{self, Front},
};
use crate::world::{
    cluster::resolve::{NOBODY, resolve},
    sql_door::group_of,
    sql_host::SqlHost,
};
use futures::{FutureExt, future::BoxFuture};
use quorate::sql::{Dial, Error, Secret, Servers, Stream, Target};
use standin::net::SharedNetwork;
use std::{
    collections::BTreeSet,
    io,
    sync::{Arc, Mutex, atomic::AtomicBool, atomic::Ordering},
    time::Duration,
};
use tokio::{task::JoinHandle, time::sleep};

/// How long a client waits for an answer.
const PATIENCE: Duration = Duration::from_secs(1);
/// The additional pause after a failure.
const AFTER_FAILURE: Duration = Duration::from_millis(200);
const TABLE: &str =
    "IF OBJECT_ID(N'dbo.ledger') IS NULL CREATE TABLE dbo.ledger (id int NOT NULL PRIMARY KEY);";
const ROWS: &str = "SELECT l.id FROM dbo.ledger AS l;";

/// Connects a client. The address is resolved whenever a connection is opened.
struct Way {
    net: SharedNetwork,
    host: SqlHost,
    led_to: Arc<Mutex<String>>,
    /// The UID of the pod whose process it has reached last.
    process: Mutex<Option<String>>,
}

impl Dial for Way {
    fn dial<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Stream>> {
        async move {
            let pod = resolve(self.host.api(), host)
                .filter(|pod| pod != NOBODY)
                .ok_or(io::ErrorKind::ConnectionRefused)?;
            self.led_to.lock().unwrap().clone_from(&pod);
            *self.process.lock().unwrap() = self.host.process(&pod);
            Ok(Box::new(self.net.dial(&pod, port).await?) as Stream)
        }
        .boxed()
    }
}

pub struct Connection {
    way: Arc<Way>,
    servers: Mutex<Arc<Servers>>,
    target: Target,
    led_to: Arc<Mutex<String>>,
    host: SqlHost,
    /// Whether every error ends the connection, so that the next one may lead to another replica.
    fickle: bool,
    patience: Duration,
}

impl Connection {
    /// As an application connects that has nothing but the `value`s of a connection Secret.
    pub(super) fn with_secret(
        host: &SqlHost,
        net: &standin::sim::SimNet,
        value: impl Fn(&'static str) -> Option<String>,
    ) -> Option<Self> {
        let led_to: Arc<Mutex<String>> = Arc::default();
        let way = Arc::new(Way {
            net: net.host("application"),
            host: host.clone(),
            led_to: led_to.clone(),
            process: Mutex::default(),
        });
        let target = Target {
            key: "application".into(),
            host: value("host")?,
            address: None,
            port: crate::world::sql_host::PORT,
            authorities: value("ca.crt")?.into_bytes().into(),
            login: value("username")?,
            password: Secret::new(value("password")?),
            database: Some(value("database")?),
            program: "client",
            kept: false,
        };
        let servers = Mutex::new(Arc::new(Servers::new(way.clone())));
        Some(Self {
            servers,
            way,
            target,
            led_to,
            host: host.clone(),
            patience: PATIENCE,
            fickle: false,
        })
    }

    /// Connects to `master`, for tests in which the database cannot be opened.
    pub fn in_master(mut self) -> Self {
        self.target.database = None;
        self
    }

    pub fn in_database(mut self, name: &str) -> Self {
        self.target.database = Some(name.into());
        self
    }

    /// Keeps the connection to the same replica as long as the replica allows that.
    pub fn kept(mut self) -> Self {
        self.fickle = false;
        self
    }

    /// Waits for an answer as long as a driver does by default, and so keeps its connection
    /// through a failover.
    pub fn patient(mut self) -> Self {
        self.patience = Duration::from_secs(30);
        self
    }

    /// Trusts the CA of another group than the one that its name says.
    pub fn trusting(mut self, group: &str) -> Self {
        let namespace = namespace_at(&self.target.host);
        let authority = self.host.secret(namespace, &format!("{group}-tls"), "ca.crt").unwrap();
        self.target.authorities = authority.into();
        self
    }

    /// Connects by another name, with the same settings.
    pub fn by_name(mut self, name: &str) -> Self {
        self.target.host = name.into();
        self
    }

    /// The pod that it has connected to last.
    pub fn pod(&self) -> String {
        self.led_to.lock().unwrap().clone()
    }

    /// Keeps the connection as the operator does.
    pub fn closing_after_errors(self) -> Self {
        Self {
            servers: Mutex::new(Arc::new(Servers::new(self.way.clone()).closing_after_errors())),
            ..self
        }
    }

    pub async fn run(&self, text: &str) -> Result<Vec<Vec<tiberius::Row>>, Error> {
        self.run_within(self.patience, text).await
    }

    /// The same for a statement that may take longer.
    pub async fn run_within(
        &self,
        patience: Duration,
        text: &str,
    ) -> Result<Vec<Vec<tiberius::Row>>, Error> {
        let servers = self.servers.lock().unwrap().clone();
        let answer = servers.run(&self.target, text, patience).await;
        if answer.is_err() && self.fickle {
            *self.servers.lock().unwrap() = Arc::new(Servers::new(self.way.clone()));
        }
        answer
    }

    /// The rows in the ledger table.
    pub async fn rows(&self) -> Result<BTreeSet<i64>, Error> {
        let sets = self.run(ROWS).await?;
        let rows = sets.first().into_iter().flatten();
        Ok(rows.filter_map(|row| row.get::<i32, _>(0)).map(i64::from).collect())
    }

    /// The leadership of the replica that answers here now. `None`: it is no primary.
    fn leadership(&self) -> Option<Leadership> {
        let pod = self.led_to.lock().unwrap().clone();
        let process = self.way.process.lock().unwrap().clone()?;
        let group = self.host.server_of(&process)?.instance.shared().group(group_of(&pod))?;
        let state = group.state();
        (state.role == standin::group::roles::Role::Primary).then_some((pod, state.fork))
    }
}

/// A client that writes until the story stops it.
pub type Writer = Client<()>;

/// Work in the background of a story, until the story stops it.
pub struct Client<T> {
    stop: Stop,
    run: JoinHandle<T>,
}

/// Tells a client whether it has to stop.
#[derive(Clone, Default)]
pub struct Stop(Arc<AtomicBool>);

impl Stop {
    pub fn was_told(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

impl<T: Send + 'static> Client<T> {
    pub fn start<F: Future<Output = T> + Send + 'static>(work: impl FnOnce(Stop) -> F) -> Self {
        let stop = Stop::default();
        let run = tokio::spawn(work(stop.clone()));
        Self { stop, run }
    }

    /// Stops the client after its last answer, and returns its result.
    pub async fn stop(self) -> T {
        self.stop.0.store(true, Ordering::Relaxed);
        self.run.await.unwrap()
    }
}

enum Place {
    /// Always the same address.
    Here(Connection),
    /// The group of that version of the application to which the traffic Service leads.
    Behind(Front),
}

impl Place {
    /// The connection to use at this moment. `None`: users reach no version.
    fn now(&self) -> Option<&Connection> {
        match self {
            Self::Here(connection) => Some(connection),
            Self::Behind(front) => front.now(),
        }
    }
}

struct Work {
    name: String,
    first: i64,
    pause: Duration,
    place: Place,
    ledger: Ledger,
    stage: crate::world::history::History,
    clock: crate::world::clock::Clock,
}

impl Work {
    async fn write(self, stop: Stop) {
        let (mut there, mut before) = (false, String::new());
        let mut row = self.first;
        while !stop.was_told() {
            if let Some(connection) = self.place.now().filter(|_| !there) {
                there = connection.run(TABLE).await.is_ok();
            }
            let mut failed = !there;
            if there {
                row += 1;
                let word = self.append(row).await;
                failed = !word.starts_with("acknowledged");
                if word != before {
                    self.stage.note(&self.name, format!("row {row}: {word}"));
                    before = word;
                }
            }
            sleep(if failed { self.pause + AFTER_FAILURE } else { self.pause }).await;
        }
    }

    async fn append(&self, row: i64) -> String {
        let Some(connection) = self.place.now() else { return "nobody is there".into() };
        let (sent, frozen) = (self.clock.elapsed(), self.is_frozen(connection));
        let answer = connection.run(&format!("INSERT INTO dbo.ledger (id) VALUES ({row});")).await;
        let pod = connection.led_to.lock().unwrap().clone();
        match answer {
            Ok(_) => {
                if frozen && self.is_frozen(connection) && group_of(&pod) == "orders" {
                    self.stage
                        .break_rule(format!("{pod} acknowledged row {row} though it is fenced"));
                }
                if self.ledger.acknowledge(row, sent, connection.leadership()) {
                    self.audit(connection, &pod).await;
                }
                format!("acknowledged by {pod}")
            }
            Err(error) => {
                let told = if error.is_doubtful() { Told::Unknown } else { Told::Refused };
                self.ledger.enter(row, told);
                format!("{told:?} by {pod}: {error}")
            }
        }
    }

    /// Whether an upgrade forbids users to write on production at the moment.
    fn is_frozen(&self, connection: &Connection) -> bool {
        namespace_at(&connection.target.host) == "shop" && upgrade::is_frozen(connection.host.api())
    }

    /// Checks that a replica that acknowledges a row has every row that was acknowledged before.
    async fn audit(&self, connection: &Connection, pod: &str) {
        let acknowledged = self.ledger.rows(Told::Acknowledged);
        if let Ok(rows) = connection.rows().await
            && *connection.led_to.lock().unwrap() == pod
        {
            self.ledger.compare(pod, &acknowledged, &rows);
        }
    }
}

impl Stage {
    /// A connection as `sa` from the host `from` to a name in the cluster.
    pub fn connection(&self, from: &str, name: &str) -> Connection {
        let password = self
            .host
            .secret(namespace_at(name), &format!("{}-admin", group_at(name)), "password")
            .unwrap();
        self.connection_as(from, name, "sa", &String::from_utf8(password).unwrap())
    }

    /// The same with another login.
    pub fn connection_as(&self, from: &str, name: &str, login: &str, password: &str) -> Connection {
        let led_to: Arc<Mutex<String>> = Arc::default();
        let way = Arc::new(Way {
            net: self.net.host(from),
            host: self.host.clone(),
            led_to: led_to.clone(),
            process: Mutex::default(),
        });
        let group = group_at(name);
        let authority =
            self.host.secret(namespace_at(name), &format!("{group}-tls"), "ca.crt").unwrap();
        let target = Target {
            key: from.into(),
            host: name.into(),
            address: None,
            port: crate::world::sql_host::PORT,
            authorities: authority.into(),
            login: login.into(),
            password: Secret::new(password),
            database: Some("orders".into()),
            program: "client",
            kept: true,
        };
        Connection {
            servers: Mutex::new(Arc::new(Servers::new(way.clone()))),
            way,
            target,
            led_to,
            host: self.host.clone(),
            patience: PATIENCE,
            fickle: ["rw", "ro"]
                .iter()
                .any(|service| name.ends_with(&format!("-{service}.{}.svc", self.namespace))),
        }
    }

    fn write(&self, name: &str, first: i64, pause: Duration, place: Place) -> Writer {
        let work = Work {
            name: name.into(),
            first,
            pause,
            place,
            ledger: self.ledger.clone(),
            stage: self.plane.history.clone(),
            clock: self.plane.clock,
        };
        Client::start(|stop| work.write(stop))
    }

    /// The host name of the Service for writers.
    pub fn read_write(&self) -> String {
        format!("{}-rw.{}.svc", self.name(), self.namespace)
    }

    /// Has a new client write until a few rows are acknowledged. A new primary is compared with the
    /// ledger then.
    pub async fn writes_rows(&self, number: i64) {
        let before = self.ledger.acknowledged();
        let client = self.client(number, Duration::from_millis(500));
        self.until("rows", Duration::from_secs(240), |stage| {
            stage.ledger.acknowledged() > before + 2
        })
        .await;
        client.stop().await;
    }

    /// A client that writes through the Service for writers.
    pub fn client(&self, number: i64, pause: Duration) -> Writer {
        let name = format!("client-{number}");
        let connection = self.connection(&name, &self.read_write());
        self.write(&name, number * 1_000_000, pause, Place::Here(connection))
    }

    /// A client that writes through this connection.
    pub fn client_with(&self, number: i64, pause: Duration, connection: Connection) -> Writer {
        self.write(&format!("client-{number}"), number * 1_000_000, pause, Place::Here(connection))
    }

    /// A user who writes through the traffic Service of an upgrade. Both groups have to exist.
    pub fn user(&self, number: i64, pause: Duration) -> Writer {
        let name = format!("user-{number}");
        self.write(&name, number * 1_000_000, pause, Place::Behind(Front::new(self, &name)))
    }

    /// A client that writes to one replica only.
    pub fn client_of(&self, pod: &str, number: i64, pause: Duration) -> Writer {
        let name = format!("client-{number}");
        let connection = self.connection(&name, &direct_in(&self.namespace, pod));
        self.write(&name, number * 1_000_000, pause, Place::Here(connection))
    }

    pub async fn rows_on(&self, pod: &str) -> Result<BTreeSet<i64>, Error> {
        let elsewhere =
            || self.plane.api.all("pods", "").into_iter().find(|it| it["metadata"]["name"] == pod);
        let found = self
            .plane
            .api
            .find("pods", &self.namespace, pod)
            .or_else(elsewhere)
            .unwrap_or_default();
        self.connection(
            "auditor",
            &direct_in(found["metadata"]["namespace"].as_str().unwrap_or("shop"), pod),
        )
        .rows()
        .await
    }
}

/// The host name of one replica.
pub fn direct(pod: &str) -> String {
    direct_in("shop", pod)
}

/// The same in any namespace.
pub fn direct_in(namespace: &str, pod: &str) -> String {
    format!("{pod}.{}-replicas.{namespace}.svc", group_of(pod))
}

/// The namespace to which a name in the cluster leads.
fn namespace_at(name: &str) -> &str {
    name.strip_suffix(".svc").and_then(|name| name.rsplit('.').next()).unwrap_or("shop")
}

/// The group to which a name in the cluster leads.
fn group_at(name: &str) -> &str {
    let service = name
        .trim_end_matches(&format!(".{}.svc", namespace_at(name)))
        .rsplit('.')
        .next()
        .unwrap_or_default();
    service.rsplit_once('-').map_or(service, |(group, _)| group)
}
