//! One server as clients see it: the instance, its catalog and its sessions.

use crate::{
    agent::{self, Agent},
    backup::{history::History, trust::Authorities},
    catalog::{Catalog, First},
    clock::Clock,
    errors::Message,
    faults::Faults,
    group,
    instance::{self, Instance},
    net::SharedNetwork,
    tds,
    tsql::session::Session,
    version,
};
use std::{
    collections::BTreeMap,
    io,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak,
        atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize, Ordering},
    },
};
use tokio::{
    sync::Notify,
    time::{Instant, sleep_until},
};

pub struct ServerOptions {
    /// The instance. Its server name counts only at the first start.
    pub config: instance::Config,
    pub network: SharedNetwork,
    pub faults: Faults,
    /// Password of `sa`. It counts only at the first start.
    pub sa_password: String,
    /// Time that the host had been running before this start, in milliseconds. `ms_ticks` starts
    /// from it.
    pub uptime: u64,
    /// The wall clock of the host at this start, in microseconds since 1970. It comes from
    /// [`wall`], or from the simulated clock of a test.
    pub wall: i64,
}

/// One session, as the server's views show it.
pub struct SessionEntry {
    pub spid: u16,
    pub login: String,
    pub application: String,
    pub host: String,
    /// `login_time`, in microseconds since 1970.
    pub since: i64,
    /// The command of the running request and the time at which it started. `None`: no request is
    /// running.
    pub request: Mutex<Option<(String, i64)>>,
    pub database: Mutex<String>,
    pub activity: Mutex<Activity>,
    /// Notified by KILL.
    pub kill: Notify,
    /// Whether KILL was sent for this session.
    pub killed: AtomicBool,
}

/// The last request of a session, and its open transaction.
#[derive(Clone, Debug, Default)]
pub struct Activity {
    /// Start of the last request, in microseconds since 1970.
    pub request_start: i64,
    /// End of the last request that has finished.
    pub request_end: Option<i64>,
    /// The connection pool has reset the session for its next user, and the session has done
    /// nothing since.
    pub dormant: bool,
    /// `percent_complete` of the running request.
    pub percent: f64,
    /// `writes` of the running request.
    pub writes: i64,
    /// The lock of a running backup, as `wait_resource` names it, and whether the session has it or
    /// waits for it.
    pub backup_lock: Option<(String, bool)>,
    /// `@@TRANCOUNT`
    pub depth: u32,
    /// The open transaction: its number and the time at which it began.
    pub transaction: Option<(i64, i64)>,
}

impl SessionEntry {
    pub fn activity(&self) -> MutexGuard<'_, Activity> {
        lock(&self.activity)
    }
}

/// Keeps a session in the list of sessions. The session is removed when the last holder is dropped.
/// A holder is the session itself, or a commit that outlives it.
pub struct Presence {
    server: Server,
    spid: u16,
}

impl Drop for Presence {
    fn drop(&mut self) {
        self.server.close_session(self.spid);
    }
}

/// One session that holds an application lock.
#[derive(Clone, Copy, Debug)]
pub struct AppLock {
    pub spid: u16,
    pub exclusive: bool,
    /// How many times the session has taken the lock.
    pub count: u32,
    /// The lock is held until the transaction ends.
    pub by_transaction: bool,
}

pub struct Inner {
    pub instance: Instance,
    pub catalog: Arc<Catalog>,
    pub history: History,
    pub agent: Agent,
    authorities: OnceLock<Arc<Authorities>>,
    /// Start of the server on tokio's clock.
    pub started: Instant,
    /// Start of the server, in microseconds since 1970.
    pub start_time: i64,
    uptime: u64,
    /// The scripts for the system databases run until then. `None`: there were none to run.
    upgraded_at: Option<Instant>,
    sessions: Mutex<BTreeMap<u16, Arc<SessionEntry>>>,
    next: AtomicU64,
    dedicated: Mutex<Weak<Presence>>,
    transactions: AtomicI64,
    routed: AtomicUsize,
    pub locks: Mutex<BTreeMap<String, Vec<AppLock>>>,
    /// Notified when an application lock is released.
    pub unlocked: Notify,
    /// Notified by SHUTDOWN.
    pub shut_down: Notify,
}

/// One server. All clones refer to the same server.
#[derive(Clone)]
pub struct Server(Arc<Inner>);

impl std::ops::Deref for Server {
    type Target = Inner;
    fn deref(&self) -> &Inner {
        &self.0
    }
}

/// Lowest `session_id` of a user session.
const FIRST_SESSION: u64 = 51;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Server {
    /// Starts a server from the files on its disk. At the first start with a newer version, scripts
    /// upgrade the system databases. Errors: 948 if a newer major version has written them, 912 if
    /// a script fails.
    pub async fn start(options: ServerOptions) -> io::Result<Self> {
        // Made before any file is read. It would be slow by the time that this takes, and STOPAT
        // would let later commits in.
        let (start_time, clock) = (options.wall, Clock::new(options.wall, options.faults.clone()));
        let length = options.faults.get().server_name_length;
        let server_name: String = options.config.server_name.chars().take(length).collect();
        let version = options.config.version.clone();
        let sa_password = &options.sa_password;
        let first =
            First { server_name: &server_name, sa_password, version: &version, now: start_time };
        let catalog = Arc::new(Catalog::open(&options.config.disk, &first)?);
        if catalog.read().has_pending_options() {
            let installed = catalog.change(|data| {
                data.install_options(|_| true);
                Ok(())
            });
            installed.map_err(io::Error::other)?;
        }
        let server_name = catalog.read().server_name.clone();
        let config = instance::Config { server_name, ..options.config };
        let identity: Arc<dyn group::Identity> = catalog.clone();
        let files = catalog.read().version.clone();
        let open = || version::open(&files, &version, options.faults.get().older_builds_start);
        let is_older =
            !files.is_empty() && open().map_err(|error| version::last_lines(&[error]))?;
        let instance =
            Instance::start(config, options.network, options.faults, identity, clock).await?;
        let upgraded_at = if is_older { Some(upgrade(&instance, &catalog).await?) } else { None };
        Ok(Self(Arc::new(Inner {
            upgraded_at,
            history: History::open(&instance.config().disk)?,
            agent: Agent::open(&instance.config().disk)?,
            authorities: OnceLock::new(),
            instance,
            catalog,
            started: Instant::now(),
            start_time,
            uptime: options.uptime,
            sessions: Mutex::default(),
            next: AtomicU64::new(FIRST_SESSION),
            dedicated: Mutex::default(),
            transactions: AtomicI64::new(1_000),
            routed: AtomicUsize::new(0),
            locks: Mutex::default(),
            unlocked: Notify::new(),
            shut_down: Notify::new(),
        })))
    }

    /// Starts SQL Server Agent, as `sqlagent.enabled` does. It ends with the instance.
    pub fn start_agent(&self) {
        agent::service::start(self);
    }

    pub fn stop(&self) {
        self.instance.stop();
        for session in self.sessions() {
            session.kill.notify_waiters();
        }
    }

    /// Stops the server, and returns when its process would end.
    pub async fn shut_down_cleanly(&self) {
        if self.instance.faults().get().shutdown_is_silent {
            let groups = self.instance.shared().all_groups();
            groups.iter().filter(|group| !group.distributed).for_each(|group| group.fall_silent());
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
        self.stop();
        let takes = self.instance.faults().get().shutdown_takes;
        if !takes.is_zero() {
            tokio::time::sleep(takes).await;
        }
    }

    /// Returns the holder that keeps a session in the list. The session is removed when its last
    /// clone is dropped.
    pub fn presence(&self, entry: &SessionEntry) -> Arc<Presence> {
        Arc::new(Presence { server: self.clone(), spid: entry.spid })
    }
}

/// Starts the scripts that upgrade the system databases to the version of the server. Returns when
/// they end.
async fn upgrade(instance: &Instance, catalog: &Arc<Catalog>) -> io::Result<Instant> {
    let (shared, faults) = (instance.shared(), instance.faults().get());
    let ends = Instant::now() + shared.between(faults.upgrade_takes);
    if faults.upgrade_fails {
        sleep_until(ends).await;
        instance.stop();
        return Err(version::last_lines(&version::script_failed()));
    }
    let (catalog, own) = (catalog.clone(), shared.config.version.clone());
    shared.spawn(async move {
        sleep_until(ends).await;
        let written = catalog.change(|data| {
            data.version = own;
            Ok(())
        });
        if let Err(error) = written {
            tracing::error!(%error, "the system databases are not marked as upgraded");
        }
    });
    Ok(ends)
}

/// The current time, in microseconds since 1970.
pub fn wall() -> i64 {
    jiff::Timestamp::now().as_microsecond()
}

impl Inner {
    /// The current time on the clock of the instance, in microseconds since 1970.
    pub fn now(&self) -> i64 {
        self.instance.shared().clock.now()
    }

    /// Names the authorities whose certificates an S3 server may have. Only the first call counts,
    /// because SQL Server reads them when it starts (SQL Server docs, "Back up to URL for
    /// S3-compatible object storage": Linux support).
    pub fn trust(&self, pem: &[u8]) {
        self.authorities.get_or_init(|| Arc::new(Authorities::of(pem)));
    }

    /// Takes the value of `TZ`, such as `Europe/Berlin` (SQL Server docs, "Configure and customize
    /// SQL Server Linux containers").
    pub fn set_time_zone(&self, name: &str) {
        self.instance.shared().clock.set_zone(name);
    }

    pub fn authorities(&self) -> Arc<Authorities> {
        self.authorities.get_or_init(|| Arc::new(Authorities::of(&[]))).clone()
    }

    /// `sys.dm_os_sys_info.ms_ticks`
    pub fn ms_ticks(&self) -> i64 {
        let elapsed = self.started.elapsed().as_millis();
        i64::try_from(elapsed.saturating_add(u128::from(self.uptime))).unwrap_or(i64::MAX)
    }

    /// `sys.dm_os_sys_info.sqlserver_start_time_ms_ticks`
    pub fn start_ticks(&self) -> i64 {
        i64::try_from(self.uptime).unwrap_or(i64::MAX)
    }

    /// Whether scripts still upgrade the system databases. Nobody can log in then, except over the
    /// dedicated administrator connection.
    pub fn is_in_upgrade(&self) -> bool {
        self.upgraded_at.is_some_and(|at| Instant::now() < at)
    }

    /// Major version, 16 for 2022.
    pub fn major(&self) -> u32 {
        self.instance
            .config()
            .version
            .split('.')
            .next()
            .and_then(|part| part.parse().ok())
            .unwrap_or(16)
    }

    /// `@@VERSION`
    pub fn banner(&self) -> String {
        let config = self.instance.config();
        let year = match self.major() {
            14 => 2017,
            15 => 2019,
            17 => 2025,
            _ => 2022,
        };
        format!(
            "Microsoft SQL Server {year} - {} (X64) \n\tQuorate stand-in for tests, not a \
             Microsoft product\n\t{} on Linux <X64>",
            config.version, config.edition
        )
    }

    pub fn sessions(&self) -> Vec<Arc<SessionEntry>> {
        lock(&self.sessions).values().cloned().collect()
    }

    pub fn open_session(
        &self,
        login: &str,
        application: &str,
        host: &str,
        database: &str,
    ) -> Arc<SessionEntry> {
        let mut sessions = lock(&self.sessions);
        let free = (0..u64::from(u16::MAX)).find_map(|_| {
            let number = self.next.fetch_add(1, Ordering::SeqCst) % 30_000;
            let spid = u16::try_from(number.max(FIRST_SESSION)).ok()?;
            (!sessions.contains_key(&spid)).then_some(spid)
        });
        let entry = Arc::new(SessionEntry {
            spid: free.unwrap_or(u16::MAX),
            login: login.into(),
            application: application.into(),
            host: host.into(),
            since: self.now(),
            request: Mutex::default(),
            database: Mutex::new(database.into()),
            activity: Mutex::new(Activity { request_start: self.now(), ..Activity::default() }),
            kill: Notify::new(),
            killed: AtomicBool::new(false),
        });
        sessions.insert(entry.spid, entry.clone());
        entry
    }

    /// Takes the dedicated administrator connection, of which there is only one. Returns false if
    /// it is already taken.
    pub fn take_dedicated(&self, presence: &Arc<Presence>) -> bool {
        let mut dedicated = lock(&self.dedicated);
        let free = dedicated.strong_count() == 0;
        if free {
            *dedicated = Arc::downgrade(presence);
        }
        free
    }

    /// Where a login with read intent is sent that names this database.
    pub fn route(&self, database: &str) -> Result<Option<(String, u16)>, Message> {
        let Some(group) = self.instance.shared().group_of(database) else { return Ok(None) };
        group::routing::route(&group, database, &self.instance.faults().get(), &self.routed)
    }

    /// Returns the number for a new transaction.
    pub fn next_transaction(&self) -> i64 {
        self.transactions.fetch_add(1, Ordering::SeqCst)
    }

    /// Removes a session and releases its application locks.
    fn close_session(&self, spid: u16) {
        lock(&self.sessions).remove(&spid);
        self.release_locks(|held| held.spid == spid);
    }

    /// Releases the application locks for which `which` returns true.
    pub fn release_locks(&self, which: impl Fn(&AppLock) -> bool) {
        let mut locks = lock(&self.locks);
        locks.values_mut().for_each(|holders| holders.retain(|held| !which(held)));
        locks.retain(|_, holders| !holders.is_empty());
        drop(locks);
        self.unlocked.notify_waiters();
    }

    /// KILL. Returns false if there is no such session.
    pub fn kill(&self, spid: i64) -> bool {
        let entry =
            u16::try_from(spid).ok().and_then(|spid| lock(&self.sessions).get(&spid).cloned());
        let Some(entry) = entry else { return false };
        entry.killed.store(true, Ordering::SeqCst);
        entry.kill.notify_waiters();
        true
    }
}

/// The dedicated administrator connection of a server.
pub struct AdminDoor(pub Server);

impl tds::Backend for AdminDoor {
    type Session = Session;

    fn identity(&self) -> tds::Identity {
        tds::Backend::identity(&self.0)
    }

    async fn login(&self, request: tds::LoginRequest) -> Result<Session, Message> {
        Session::login_dedicated(&self.0, request).await
    }
}

impl tds::Backend for Server {
    type Session = Session;

    fn identity(&self) -> tds::Identity {
        let config = self.instance.config();
        let mut parts = config.version.split('.').map(|part| part.parse::<u16>().unwrap_or(0));
        let (major, minor, build) = (
            parts.next().unwrap_or(0),
            parts.next().unwrap_or(0),
            parts.next().unwrap_or(0).to_be_bytes(),
        );
        let byte = |value: u16| u8::try_from(value).unwrap_or(0);
        let [high, low] = build;
        tds::Identity {
            server: config.server_name.clone(),
            version: [byte(major), byte(minor), high, low],
        }
    }

    async fn login(&self, request: tds::LoginRequest) -> Result<Session, Message> {
        if self.is_in_upgrade() {
            let is_not_ready = self.instance.faults().get().upgrade_is_not_ready;
            return Err(if is_not_ready {
                version::not_ready()
            } else {
                version::in_upgrade(&request.user)
            });
        }
        Session::login(self, request).await
    }
}
