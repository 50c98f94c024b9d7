//! Connections to instances, with TLS checked against the group's own CA. One connection is cached
//! for each replica, login and database.
//!
//! Every await has a deadline. A connection is only kept after a complete answer. It is dropped on
//! every error that does not come from the instance itself, when a deadline ends, and when the
//! caller drops its future. The client never sends an Attention message: closing the socket makes
//! the instance end the batch.

use super::{
    Error, Secret, Stream,
    cells::Cells,
    error,
    limits::{AnswerSize, Budget, Limited, SharedStream},
    statement::SCRIPT_PROGRAM,
    statement::{PROGRAM, name::ADMIN},
};
use futures::{FutureExt, TryStreamExt, future::BoxFuture};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap, io, panic::AssertUnwindSafe, pin::pin, sync::Arc, time::Duration,
};
use tiberius::{AuthMethod, Client, Config, EncryptionLevel, QueryItem, Row};
use tokio::{
    net::TcpStream,
    time::{Instant, timeout_at},
};
use tokio_util::compat::{Compat, TokioAsyncWriteCompatExt};

/// A batch of the administrator that runs for longer keeps its connection to itself, and the next
/// batch opens another one.
pub const SHARED_SESSION_TIMEOUT: Duration = Duration::from_secs(1);

/// Opens byte streams to instances.
pub trait Dial: Send + Sync + 'static {
    /// Connects to `host`, a DNS name. The caller sets the deadline.
    fn dial<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Stream>>;

    /// Looks up a DNS name. The default, for tests without a name service, finds every name.
    fn find<'a>(&'a self, _host: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async { Ok(()) })
    }
}

/// The real network.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tcp;

impl Dial for Tcp {
    fn dial<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Stream>> {
        Box::pin(async move {
            let stream = TcpStream::connect((host, port)).await?;
            stream.set_nodelay(true)?;
            let keepalive = socket2::TcpKeepalive::new()
                .with_time(Duration::from_secs(10))
                .with_interval(Duration::from_secs(5))
                .with_retries(3);
            socket2::SockRef::from(&stream).set_tcp_keepalive(&keepalive)?;
            Ok(Box::new(stream) as Stream)
        })
    }

    fn find<'a>(&'a self, host: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            match tokio::net::lookup_host((host, 0)).await {
                // A temporary failure proves nothing, because the instances may reach a name
                // service that the operator does not reach.
                Err(error) if error.to_string().contains("Temporary failure") => Ok(()),
                answer => answer.map(drop),
            }
        })
    }
}

/// Time for one look-up of a name. The resolver of a pod takes this long for a first try that gets
/// no answer.
const DNS_LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
/// Time in which a TCP connection is accepted, even if its first packet is lost.
const TCP_CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Largest answer in bytes. A normal probe of a group gets a few KiB.
const MAX_ANSWER_BYTES: usize = 4 * 1024 * 1024;
/// Most columns of a result set. One byte on the wire can stand for eight cells that are NULL, and
/// each of them takes 50 bytes in memory.
const MAX_COLUMNS: usize = 64;
/// Most cells of one answer.
const MAX_CELLS: usize = 100_000;
/// Bytes that a cell takes in memory, whatever its size on the wire.
const BYTES_PER_CELL: usize = 50;
/// Its row shows that a batch ran to its end. SQL Server may give up a commit and end the session
/// without an error message, which the driver takes for a success (Microsoft's KB 3014867).
const CONFIRM: &str = "SELECT 1 AS quorate_confirmed";

/// The instance to connect to, and the login to use.
#[derive(Clone, Debug)]
pub struct Target {
    /// Key of the cache: namespace and pod.
    pub key: String,
    /// DNS name that the server's certificate must contain.
    pub host: String,
    /// Address to connect to. `None`: the DNS name. DNS answers may be cached, a pod's address is
    /// not.
    pub address: Option<String>,
    pub port: u16,
    /// PEM bundle of the authorities that may have signed the server's certificate.
    pub authorities: Arc<[u8]>,
    pub login: String,
    pub password: Secret,
    /// Database to start in. `None`: the login's default, `master`.
    pub database: Option<String>,
    /// `program_name` of the session.
    pub program: &'static str,
    /// Whether the connection is kept for the next batch. A connection to a user database would
    /// prevent users from dropping or restoring that database.
    pub kept: bool,
}

impl Target {
    /// Whether steps that have nothing to do with each other take turns on this connection.
    fn is_shared_by_lanes(&self) -> bool {
        self.login == ADMIN && self.program == PROGRAM
    }

    fn is_same_session(&self, other: &Self) -> bool {
        self.host == other.host
            && self.address == other.address
            && self.port == other.port
            && self.password == other.password
            && self.authorities == other.authorities
    }
}

type PoolKey = (String, String, Option<String>, &'static str);
type CachedSession = Arc<tokio::sync::Mutex<Option<Box<Session>>>>;

/// A connection that was not used for this long is closed, because each takes about 30 KiB. The
/// probes of a group at rest use theirs more often.
const IDLE_CONNECTION_TIMEOUT: Duration = Duration::from_secs(90);
/// Shortest time between two searches for unused connections.
const CONNECTION_SWEEP_INTERVAL: Duration = Duration::from_secs(1);
/// From this number of connections on, which some 200 groups have, [`Servers::release`] closes
/// some.
const MAX_SPARE_CONNECTIONS: usize = 800;

struct Cached {
    session: CachedSession,
    used: Instant,
    /// Whether it was released since.
    is_spare: bool,
}

impl Cached {
    /// A connection on which a batch runs has another owner.
    fn is_busy(&self) -> bool {
        Arc::strong_count(&self.session) > 1
    }
}

struct Sessions {
    all: BTreeMap<PoolKey, Cached>,
    /// When unused connections were last closed.
    swept: Instant,
}

/// All connections of this process.
pub struct Servers {
    dialer: Arc<dyn Dial>,
    sessions: Mutex<Sessions>,
    answers: Budget,
    /// Whether a connection is kept after the instance has answered with an error.
    keeps_after_errors: bool,
}

pub(super) struct Session {
    client: Client<Compat<SharedStream>>,
    wire: SharedStream,
    target: Target,
}

impl Servers {
    /// Starts without connections.
    pub fn new(dialer: Arc<dyn Dial>) -> Self {
        let sessions = Mutex::new(Sessions { all: BTreeMap::new(), swept: Instant::now() });
        Self { dialer, sessions, answers: Budget::default(), keeps_after_errors: true }
    }

    /// Closes a connection after any error. This is for batches that have nothing to do with each
    /// other: one that ended halfway may have left a lock, a transaction or another database in its
    /// session.
    #[must_use]
    pub fn closing_after_errors(self) -> Self {
        Self { keeps_after_errors: false, ..self }
    }

    /// Runs one batch and reads its whole answer, one list of rows per result set.
    ///
    /// Errors: [`Error::Retry`] if the batch was certainly not sent, [`Error::Refused`] if the
    /// instance returned an error, [`Error::Lost`] if the connection or the time ended after the
    /// batch was sent.
    pub async fn run(
        &self,
        target: &Target,
        batch: &str,
        within: Duration,
    ) -> Result<Vec<Vec<Row>>, Error> {
        self.run_unless(&[], target, batch, within).await
    }

    /// The same, unless a new connection reaches an instance with one of these names. The address
    /// of a deleted pod may go to its sibling, whose certificate is valid for both.
    pub async fn run_unless(
        &self,
        siblings: &[&str],
        target: &Target,
        batch: &str,
        within: Duration,
    ) -> Result<Vec<Vec<Row>>, Error> {
        let cached = self.cached(target);
        let late = |what: &str| format!("no {what} within {} ms", within.as_millis());
        let Ok(mut cached) = tokio::time::timeout(within, cached.lock()).await else {
            return Err(Error::Retry(late("turn")));
        };
        let deadline = Instant::now() + within;
        // The session is taken out of the cache, so that a caller who drops this future also drops
        // the connection.
        let kept = cached
            .take()
            .filter(|session| session.target.is_same_session(target) && session.wire.is_quiet());
        let mut session = match kept {
            Some(session) => session,
            None => {
                let open = async {
                    let mut session = Session::open(&*self.dialer, target, &self.answers).await?;
                    if !siblings.is_empty() {
                        session.refuse_names(siblings).await?;
                    }
                    Ok::<_, Error>(session)
                };
                let opened = contained(deadline, || late("connection"), open);
                Box::new(opened.await.map_err(Error::Retry)??)
            }
        };
        let mut turn = Some(cached);
        let answer = {
            let mut running = pin!(contained(deadline, || late("answer"), session.run(batch)));
            let mut early = None;
            if target.is_shared_by_lanes() {
                early = tokio::time::timeout(SHARED_SESSION_TIMEOUT, &mut running).await.ok();
                if early.is_none() {
                    turn = None;
                }
            }
            match early {
                Some(answer) => answer,
                None => running.await,
            }
        };
        let answer = answer.map_err(Error::Lost)?;
        let usable = match &answer {
            Ok(_) => true,
            Err(Error::Refused(refusal)) => self.keeps_after_errors && refusal.class < 20,
            Err(_) => false,
        };
        if usable
            && target.kept
            && let Some(cached) = &mut turn
        {
            **cached = Some(session);
        }
        answer
    }

    /// Connections that nothing else uses, and that close when the value is dropped.
    #[must_use]
    pub fn separate(&self) -> Self {
        Self { answers: self.answers.clone(), ..Self::new(self.dialer.clone()) }
    }

    /// Whether a login with read intent is sent elsewhere. It does not go there.
    pub async fn redirects(&self, target: &Target, within: Duration) -> Result<bool, Error> {
        let login = async {
            let wire = dial(&*self.dialer, target, &self.answers).await?;
            let mut config = config(target);
            config.readonly(true);
            match Box::pin(Client::connect(config, wire.compat_write())).await {
                Ok(_) => Ok(false),
                Err(tiberius::error::Error::Routing { .. }) => Ok(true),
                Err(other) => Err(error::while_connecting(other)),
            }
        };
        contained(Instant::now() + within, || "no answer".into(), login)
            .await
            .map_err(Error::Retry)?
    }

    /// Whether an address accepts a TCP connection.
    pub async fn accepts(&self, address: &str, port: u16) -> bool {
        matches!(
            tokio::time::timeout(TCP_CONNECT_TIMEOUT, self.dialer.dial(address, port)).await,
            Ok(Ok(_))
        )
    }

    /// Looks names up before an instance gets them. SQL Server 2025 was observed to never look up a
    /// name again that it did not find at first (nocentino/sql-on-k8s-operator).
    pub async fn find(&self, names: &[String]) -> Result<(), Error> {
        for name in names {
            if let Ok(Err(error)) =
                tokio::time::timeout(DNS_LOOKUP_TIMEOUT, self.dialer.find(name)).await
            {
                return Err(Error::Retry(format!("cluster DNS cannot resolve {name}: {error}")));
            }
        }
        Ok(())
    }

    /// Closes the connections to an instance ([`Target::key`]) as soon as the process has many.
    /// That of login `but` to its default database stays, and so does one on which a batch runs.
    pub fn release(&self, instance: &str, but: Option<&str>) {
        let all = &mut self.sessions.lock().all;
        let has_many = all.len() >= MAX_SPARE_CONNECTIONS;
        let first = |instance: String| (instance, String::new(), None, "");
        let own = first(instance.into())..first(format!("{instance}\0"));
        let goes = |(_, login, database, _): &PoolKey, cached: &mut Cached| {
            cached.is_spare = but != Some(login) || database.is_some();
            has_many && cached.is_spare && !cached.is_busy()
        };
        all.extract_if(own, goes).for_each(drop);
    }

    fn cached(&self, target: &Target) -> CachedSession {
        let key =
            (target.key.clone(), target.login.clone(), target.database.clone(), target.program);
        let now = Instant::now();
        let mut sessions = self.sessions.lock();
        if now.duration_since(sessions.swept) >= CONNECTION_SWEEP_INTERVAL {
            sessions.swept = now;
            let has_many = sessions.all.len() >= MAX_SPARE_CONNECTIONS;
            let is_needed = |cached: &Cached| {
                now.duration_since(cached.used) < IDLE_CONNECTION_TIMEOUT
                    && !(has_many && cached.is_spare)
            };
            sessions.all.retain(|_, cached| is_needed(cached) || cached.is_busy());
        }
        let session =
            sessions.all.get(&key).map(|cached| cached.session.clone()).unwrap_or_default();
        sessions.all.insert(key, Cached { session: session.clone(), used: now, is_spare: false });
        session
    }
}

impl Session {
    /// Connects and logs in. The caller sets the deadline, as for every method of this type.
    pub(super) async fn open(
        dialer: &dyn Dial,
        target: &Target,
        answers: &Budget,
    ) -> Result<Self, Error> {
        Self::open_with(config(target), dialer, target, answers).await
    }

    pub(super) async fn open_with(
        config: Config,
        dialer: &dyn Dial,
        target: &Target,
        answers: &Budget,
    ) -> Result<Self, Error> {
        let wire = dial(dialer, target, answers).await?;
        // The driver's future takes 17 KiB. Without a box, every future that may connect would be
        // as large.
        let connecting = Box::pin(Client::connect(config, wire.clone().compat_write()));
        let client = connecting.await.map_err(error::while_connecting)?;
        Ok(Self { client, wire, target: target.clone() })
    }

    async fn refuse_names(&mut self, siblings: &[&str]) -> Result<(), Error> {
        let query = "SELECT CAST(SERVERPROPERTY('ServerName') AS nvarchar(128)) AS server_name;";
        let answer = self.run(query).await.map_err(|error| Error::Retry(error.to_string()))?;
        let row = answer.iter().flatten().next().map(Cells);
        let name = row.and_then(|row| row.text("server_name").ok()?);
        let name = name.ok_or_else(|| Error::Retry("the instance did not say its name".into()))?;
        match siblings.iter().find(|sibling| name.eq_ignore_ascii_case(sibling)) {
            Some(sibling) => Err(Error::Retry(format!("{sibling} responded instead"))),
            None => Ok(()),
        }
    }

    /// Runs a batch and passes each row on as it arrives. The answer may have any size, because the
    /// messages of a loop add up. If the batch continues after an error, it is read to its end. The
    /// error is that of the driver, which contains the line.
    pub(super) async fn stream(
        &mut self,
        batch: &str,
        mut each: impl FnMut(Row),
    ) -> tiberius::Result<()> {
        (self.wire.lock().left, self.wire.lock().held) = (usize::MAX, None);
        let mut stream = self.client.simple_query(batch).await?;
        while let Some(item) = stream.try_next().await? {
            if let QueryItem::Row(row) = item {
                each(row);
            }
        }
        Ok(())
    }

    /// Runs a batch, and succeeds only if the instance confirms its end.
    pub(super) async fn run(&mut self, batch: &str) -> Result<Vec<Vec<Row>>, Error> {
        let mut answer = self.confirmed(batch).await;
        if let Err(Error::Refused(refusal)) = &mut answer {
            // A user's script may have a password anywhere.
            let is_own = self.target.program != SCRIPT_PROGRAM;
            refusal.statement = is_own.then(|| super::excerpt(batch));
        }
        answer
    }

    async fn confirmed(&mut self, batch: &str) -> Result<Vec<Vec<Row>>, Error> {
        // The body of a trigger or a procedure goes to the end of its batch, and a user's script
        // may return early.
        if batch.starts_with("CREATE ") || self.target.program == SCRIPT_PROGRAM {
            let sets = self.answer(batch).await?;
            let confirmed = self.answer(CONFIRM).await.and_then(without_confirmation);
            return confirmed.map(|_| sets).map_err(|error| Error::Lost(error.to_string()));
        }
        self.answer(&format!("{batch}\n{CONFIRM}")).await.and_then(without_confirmation)
    }

    async fn answer(&mut self, batch: &str) -> Result<Vec<Vec<Row>>, Error> {
        self.wire.lock().left = MAX_ANSWER_BYTES;
        let answer = self.read(batch).await;
        self.wire.lock().held.iter_mut().for_each(AnswerSize::end);
        answer
    }

    async fn read(&mut self, batch: &str) -> Result<Vec<Vec<Row>>, Error> {
        let mut stream = self.client.simple_query(batch).await.map_err(error::while_running)?;
        let mut sets = Vec::new();
        let mut cells = 0;
        while let Some(item) = stream.try_next().await.map_err(error::while_running)? {
            let columns = match &item {
                QueryItem::Metadata(set) => set.columns().len(),
                QueryItem::Row(row) => row.len(),
            };
            // A result set without columns takes memory, too.
            cells += columns + 1;
            let fits = self.wire.lock().hold(BYTES_PER_CELL * (columns + 1));
            if columns > MAX_COLUMNS || cells > MAX_CELLS || !fits {
                return Err(Error::Lost(error::TOO_LARGE.into()));
            }
            match (item, sets.last_mut()) {
                (QueryItem::Metadata(_), _) | (_, None) => sets.push(Vec::new()),
                (QueryItem::Row(row), Some(set)) => set.push(row),
            }
        }
        Ok(sets)
    }
}

/// The result sets before the one of [`CONFIRM`], if that has arrived.
fn without_confirmation(mut sets: Vec<Vec<Row>>) -> Result<Vec<Vec<Row>>, Error> {
    let last = sets.pop().unwrap_or_default();
    let column = last.first().and_then(|row| row.columns().first());
    match column.is_some_and(|column| column.name() == "quorate_confirmed") {
        true => Ok(sets),
        false => Err(Error::Lost("the answer ended before the batch did".into())),
    }
}

async fn dial(dialer: &dyn Dial, target: &Target, answers: &Budget) -> Result<SharedStream, Error> {
    let stream = dialer
        .dial(target.address.as_deref().unwrap_or(&target.host), target.port)
        .await
        .map_err(|error| Error::Retry(format!("{}:{}: {error}", target.host, target.port)))?;
    Ok(SharedStream::new(Limited { stream, left: MAX_ANSWER_BYTES, held: Some(answers.held()) }))
}

pub(super) fn config(target: &Target) -> Config {
    let mut config = without_authorities(target);
    config.trust_cert_ca_bundle(crate::text::certificates(&target.authorities).into_bytes());
    config
}

/// It trusts only the authorities of the operating system.
pub(super) fn without_authorities(target: &Target) -> Config {
    let mut config = Config::new();
    config.host(&target.host);
    config.port(target.port);
    config.encryption(EncryptionLevel::Required);
    config.hostname_in_certificate(&target.host);
    config.authentication(AuthMethod::sql_server(&target.login, target.password.reveal()));
    config.application_name(target.program);
    if let Some(database) = &target.database {
        config.database(database);
    }
    // The driver's own timers use another clock, so the deadlines around every await replace them.
    config.handshake_timeout(None);
    config.command_timeout(None);
    config
}

/// Waits for the driver until the deadline. A hostile server may make it panic, and that must not
/// end the operator.
pub(super) async fn contained<T>(
    deadline: Instant,
    late: impl Fn() -> String,
    work: impl Future<Output = T>,
) -> Result<T, String> {
    let ended =
        timeout_at(deadline, AssertUnwindSafe(work).catch_unwind()).await.map_err(|_| late())?;
    ended.map_err(|_| "the driver cannot parse the response".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A name service that does not know the last replica yet.
    struct Young;

    impl Dial for Young {
        fn dial<'a>(&'a self, _host: &'a str, _port: u16) -> BoxFuture<'a, io::Result<Stream>> {
            Box::pin(std::future::pending())
        }

        fn find<'a>(&'a self, host: &'a str) -> BoxFuture<'a, io::Result<()>> {
            Box::pin(async move {
                if host == "orders-2" { Err(io::Error::other("unknown")) } else { Ok(()) }
            })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_that_nobody_uses_is_closed() {
        let servers = Servers::new(Arc::new(Young));
        let target = |key: &str| Target {
            key: key.into(),
            host: key.into(),
            address: None,
            port: 1433,
            authorities: Arc::default(),
            login: "a".into(),
            password: Secret::new(String::new()),
            database: None,
            program: "test",
            kept: true,
        };
        let open = |key: &str| {
            drop(servers.cached(&target(key)));
            servers
                .sessions
                .lock()
                .all
                .keys()
                .map(|(replica, ..)| replica.clone())
                .collect::<Vec<_>>()
        };
        open("gone");
        open("there");
        tokio::time::advance(IDLE_CONNECTION_TIMEOUT / 2).await;
        open("there");
        tokio::time::advance(IDLE_CONNECTION_TIMEOUT / 2).await;
        assert_eq!(open("there"), ["there"]);
        servers.release("there", None);
        assert_eq!(open("there-1"), ["there", "there-1"], "a few connections stay");
        (0..MAX_SPARE_CONNECTIONS)
            .for_each(|number| drop(servers.cached(&target(&number.to_string()))));
        let _runs = servers.cached(&target("there-2"));
        servers.release("there-2", None);
        servers.release("there-1", Some("a"));
        tokio::time::advance(CONNECTION_SWEEP_INTERVAL).await;
        assert_eq!(open("0").split_off(MAX_SPARE_CONNECTIONS), ["there-1", "there-2"]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_batch_waits_until_every_name_in_it_is_known() {
        let servers = Servers::new(Arc::new(Young));
        assert!(servers.find(&["orders-0".into(), "orders-1".into()]).await.is_ok());
        let unknown = servers.find(&["orders-0".into(), "orders-2".into()]).await;
        assert!(
            matches!(&unknown, Err(Error::Retry(why)) if why.contains("cannot resolve orders-2")),
            "{unknown:?}"
        );
    }
}
