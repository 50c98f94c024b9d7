//! Instances without logins and T-SQL, on a simulated network and with disks in memory.

use standin::{
    ddl::{GroupOptions, GroupStatement, ReplicaOptions},
    errors::{Message, SqlResult},
    faults::{FailoverEngine, Faults, Switches},
    group::{Endpoint, Identity, roles::Role},
    instance::{Config, Disk, Instance, MemoryDisk},
    sim::SimNet,
    store::database::Database,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

pub const GROUP: &str = "ag";
pub const DATABASE: &str = "db";

/// Certificates without a catalog. At first, all replicas know each other and none is denied.
pub struct Keys {
    endpoint: Endpoint,
    certificates: Mutex<BTreeMap<String, Vec<u8>>>,
    denied: Mutex<BTreeSet<String>>,
    changes: watch::Sender<u64>,
    started: AtomicBool,
    stops: AtomicU64,
}

impl Identity for Keys {
    fn endpoint(&self) -> Option<Endpoint> {
        Some(Endpoint { started: self.started.load(Ordering::SeqCst), ..self.endpoint.clone() })
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    fn stops(&self) -> u64 {
        self.stops.load(Ordering::SeqCst)
    }

    fn knows(&self, certificate: &[u8]) -> bool {
        self.certificates.lock().unwrap().values().any(|known| known.as_slice() == certificate)
    }

    fn authorize(&self, certificate: &[u8]) -> bool {
        let certificates = self.certificates.lock().unwrap();
        let known = certificates.iter().find(|(_, known)| known.as_slice() == certificate);
        known.is_some_and(|(name, _)| !self.denied.lock().unwrap().contains(name))
    }
}

fn keys() -> Arc<Keys> {
    let pair = rcgen::generate_simple_self_signed(vec!["endpoint".to_string()]).unwrap();
    let endpoint = Endpoint {
        port: 5022,
        started: true,
        certificate: pair.cert.der().to_vec(),
        key: pair.signing_key.serialize_der(),
    };
    Arc::new(Keys {
        endpoint,
        certificates: Mutex::default(),
        denied: Mutex::default(),
        changes: watch::Sender::new(0),
        started: AtomicBool::new(true),
        stops: AtomicU64::new(0),
    })
}

pub struct Cluster {
    pub net: SimNet,
    pub names: Vec<String>,
    pub running: BTreeMap<String, Instance>,
    pub keys: BTreeMap<String, Arc<Keys>>,
    pub disks: BTreeMap<String, Disk>,
    pub switches: Switches,
    /// Versions of replicas that have another one than the others.
    pub versions: BTreeMap<String, String>,
    modes: BTreeMap<String, &'static str>,
}

impl Cluster {
    /// Starts a replica for each availability mode. There is no group yet.
    pub async fn new(seed: u64, engine: FailoverEngine, modes: &[&'static str]) -> Self {
        Self::with(seed, Switches { failover: engine, ..Switches::default() }, modes).await
    }

    /// The same with these switches.
    pub async fn with(seed: u64, switches: Switches, modes: &[&'static str]) -> Self {
        let names: Vec<String> = (0..modes.len()).map(|i| format!("sql-{i}")).collect();
        let keys: BTreeMap<_, _> = names.iter().map(|name| (name.clone(), keys())).collect();
        for own in keys.values() {
            let all =
                keys.iter().map(|(name, other)| (name.clone(), other.endpoint.certificate.clone()));
            *own.certificates.lock().unwrap() = all.collect();
        }
        let mut cluster = Self {
            net: SimNet::new(seed),
            disks: names.iter().map(|name| (name.clone(), Disk::memory())).collect(),
            modes: names.iter().cloned().zip(modes.iter().copied()).collect(),
            keys,
            running: BTreeMap::new(),
            switches,
            versions: BTreeMap::new(),
            names: names.clone(),
        };
        for name in &names {
            cluster.start(name).await;
        }
        cluster
    }

    pub async fn start(&mut self, name: &str) {
        let config = Config {
            server_name: name.into(),
            version: self.versions.get(name).map_or("16.0.4225.2", String::as_str).into(),
            edition: "Developer Edition (64-bit)".into(),
            engine_edition: 3,
            hadr_enabled: true,
            log_folder: None,
            disk: self.disks[name].clone(),
            collation: "SQL_Latin1_General_CP1_CI_AS".into(),
            seed: name.bytes().map(u64::from).sum(),
        };
        self.net.kill(name);
        self.disk(name).repair();
        let network = self.net.host(name);
        let faults = Faults::new(self.switches.clone());
        let clock = standin::clock::Clock::new(standin::server::wall(), faults.clone());
        let instance =
            Instance::start(config, network, faults, self.keys[name].clone(), clock).await.unwrap();
        self.running.insert(name.into(), instance);
    }

    pub fn disk(&self, name: &str) -> Arc<MemoryDisk> {
        match &self.disks[name] {
            Disk::Memory(disk) => disk.clone(),
            other => panic!("{other:?}"),
        }
    }

    /// Replaces the disk of a replica by an empty one.
    pub fn lose_disk(&mut self, name: &str) {
        self.disks.insert(name.into(), Disk::memory());
    }

    pub fn crash(&mut self, name: &str) {
        if let Some(instance) = self.running.remove(name) {
            instance.crash();
            self.net.kill(name);
        }
    }

    pub async fn statement(
        &self,
        name: &str,
        statement: GroupStatement,
    ) -> SqlResult<Vec<Message>> {
        match self.running.get(name) {
            Some(instance) => instance.execute_group(GROUP, statement, true).await,
            None => Err(Message::new(0, 20, "down")),
        }
    }

    pub fn replica_options(&self, name: &str) -> ReplicaOptions {
        let mode = self.modes[name];
        let data = mode != "CONFIGURATION_ONLY";
        ReplicaOptions {
            endpoint_url: Some(format!("tcp://{name}.sql.svc:5022")),
            availability_mode: Some(mode.into()),
            failover_mode: data.then(|| "EXTERNAL".into()),
            seeding_mode: data.then(|| "AUTOMATIC".into()),
            secondary_connections: data.then(|| "ALL".into()),
            ..ReplicaOptions::default()
        }
    }

    /// Creates the group, joins all replicas, adds a database with a table, and waits until
    /// everything is synchronized.
    pub async fn bring_up(&self, commit_quorum: i64) {
        let options =
            GroupOptions { cluster_type: Some("EXTERNAL".into()), ..GroupOptions::default() };
        let replicas =
            self.names.iter().map(|name| (name.clone(), self.replica_options(name))).collect();
        self.statement(
            "sql-0",
            GroupStatement::Create { options, databases: vec![], replicas, listener: None },
        )
        .await
        .unwrap();
        for name in &self.names[1..] {
            self.statement(name, GroupStatement::Join { cluster_type: Some("EXTERNAL".into()) })
                .await
                .unwrap();
            if self.modes[name] != "CONFIGURATION_ONLY" {
                self.statement(name, GroupStatement::GrantCreateAnyDatabase).await.unwrap();
            }
        }
        self.add_table("sql-0").await;
        self.until("synchronized", |c| {
            c.synchronized("sql-0").len()
                == c.modes.values().filter(|mode| **mode == "SYNCHRONOUS_COMMIT").count()
        })
        .await;
        // A replica that has never been connected has no vote yet.
        self.until("connected", |c| c.names[1..].iter().all(|name| c.connected(name))).await;
        if commit_quorum > 0 {
            self.set_commit_quorum("sql-0", commit_quorum).await.unwrap();
        }
    }

    /// Creates a database with a table, and adds it to the group.
    pub async fn add_table(&self, name: &str) {
        let primary = &self.running[name];
        primary.create_database(DATABASE).await.unwrap();
        let mut transaction = primary.open(DATABASE, false).unwrap().begin().await.unwrap();
        transaction.execute("CREATE TABLE t (id INTEGER PRIMARY KEY)", &[]).await.unwrap();
        transaction.commit().await.unwrap();
        primary.backup_database(DATABASE).await.unwrap();
        self.statement(name, GroupStatement::AddDatabases(vec![DATABASE.into()])).await.unwrap();
    }

    pub async fn set_commit_quorum(&self, name: &str, value: i64) -> SqlResult<Vec<Message>> {
        self.statement(
            name,
            GroupStatement::Set(GroupOptions {
                required_synchronized_secondaries_to_commit: Some(value),
                ..GroupOptions::default()
            }),
        )
        .await
    }

    /// JOIN. Error 41180 soon after DROP means that the replica has joined nevertheless.
    pub async fn join(&self, name: &str) -> SqlResult<Vec<Message>> {
        let joined = self
            .statement(name, GroupStatement::Join { cluster_type: Some("EXTERNAL".into()) })
            .await;
        joined.or_else(|error| if error.number == 41_180 { Ok(vec![]) } else { Err(error) })
    }

    /// Sets switches on all running instances, and on those that start later.
    pub fn turn(&mut self, turn: impl Fn(&mut Switches)) {
        turn(&mut self.switches);
        self.running.values().for_each(|instance| instance.faults().set(&turn));
    }

    pub fn group(&self, name: &str) -> standin::instance::snapshot::GroupMoment {
        self.running[name].snapshot().groups[GROUP].clone()
    }

    /// `ALTER ENDPOINT .. STATE = STOPPED`
    pub fn stop_endpoint(&self, name: &str) {
        let keys = &self.keys[name];
        if keys.started.swap(false, Ordering::SeqCst) {
            keys.stops.fetch_add(1, Ordering::SeqCst);
            keys.changes.send_modify(|count| *count += 1);
        }
    }

    /// `ALTER ENDPOINT .. STATE = STARTED`
    pub fn start_endpoint(&self, name: &str) {
        let keys = &self.keys[name];
        keys.started.store(true, Ordering::SeqCst);
        keys.changes.send_modify(|count| *count += 1);
    }

    /// Number of connections that `sys.dm_db_mirroring_connections` shows.
    pub fn connections(&self, name: &str) -> usize {
        self.running[name].snapshot().connections.len()
    }

    /// FAILOVER. Waits until the replica is primary.
    pub async fn promote(&self, name: &str) {
        self.statement(name, GroupStatement::Failover).await.unwrap();
        self.until("primary", |c| c.role(name) == Some(Role::Primary)).await;
    }

    /// SET (ROLE = SECONDARY). Repeats it while it fails with 41104, and waits until the replica is
    /// connected.
    pub async fn connect(&self, name: &str) {
        while let Err(error) = self.statement(name, GroupStatement::SetRoleSecondary).await {
            assert_eq!(error.number, 41_104, "{error}");
            sleep(Duration::from_secs(1)).await;
        }
        self.until("following", |c| c.connected(name)).await;
    }

    /// The same, and again once there is a connection to the present primary.
    pub async fn follow(&self, name: &str) {
        self.connect(name).await;
        for _ in 0..2 {
            sleep(Duration::from_secs(1)).await;
            self.until("following", |c| c.connected(name)).await;
            self.wake(name).await;
        }
    }

    /// Repeats SET (ROLE = SECONDARY) on a replica whose copies wait for that.
    pub async fn wake(&self, name: &str) {
        let group = self.running[name].shared().group(GROUP);
        if group.is_some_and(|group| group.state().idle) {
            drop(self.statement(name, GroupStatement::SetRoleSecondary).await);
        }
    }

    /// OFFLINE. Waits until the replica is RESOLVING.
    pub async fn offline(&self, name: &str) {
        self.statement(name, GroupStatement::Offline).await.unwrap();
        self.until("resolving", |c| c.role(name) == Some(Role::Resolving)).await;
    }

    /// The replicas that this replica's copy of the configuration marks as synchronized.
    pub fn synchronized(&self, name: &str) -> Vec<String> {
        let Some(instance) = self.running.get(name) else { return vec![] };
        instance
            .snapshot()
            .groups
            .get(GROUP)
            .and_then(|group| group.databases.get(DATABASE))
            .map(|database| database.synchronized.clone())
            .unwrap_or_default()
    }

    pub fn role(&self, name: &str) -> Option<Role> {
        Some(self.running.get(name)?.snapshot().groups.get(GROUP)?.role)
    }

    pub fn number(&self, name: &str) -> i64 {
        self.running
            .get(name)
            .and_then(|instance| {
                instance.snapshot().groups.get(GROUP).map(|group| group.config.number)
            })
            .unwrap_or(0)
    }

    pub fn connected(&self, name: &str) -> bool {
        self.running.get(name).is_some_and(|instance| {
            instance
                .snapshot()
                .groups
                .get(GROUP)
                .is_some_and(|group| group.role == Role::Secondary && group.connected)
        })
    }

    /// Opens the database. On a new primary, it waits until the database is recovered.
    async fn open(&self, name: &str, read_only_intent: bool) -> SqlResult<Arc<Database>> {
        loop {
            match self.running[name].open(DATABASE, read_only_intent) {
                Err(error) if error.number == 922 => sleep(Duration::from_millis(50)).await,
                other => return other,
            }
        }
    }

    /// With a commit quorum, a database opens a moment after the required secondaries are
    /// connected. Until then the error is 988.
    pub async fn until_open(&self, name: &str) {
        let opens = async {
            while let Err(error) = self.open(name, false).await {
                assert_eq!(error.number, 988);
                sleep(Duration::from_millis(50)).await;
            }
        };
        assert!(
            tokio::time::timeout(Duration::from_secs(5), opens).await.is_ok(),
            "{}",
            self.picture()
        );
    }

    /// Writes one row within half a second. `Ok(true)`: it was acknowledged, `Ok(false)`: the
    /// result is unknown.
    pub async fn write(&self, name: &str, id: i64) -> SqlResult<bool> {
        if !self.running.contains_key(name) {
            return Ok(false);
        }
        let database = self.open(name, false).await?;
        let work = async {
            let mut transaction = database.begin().await?;
            transaction.execute(&format!("INSERT INTO t VALUES ({id})"), &[]).await?;
            transaction.commit().await
        };
        match tokio::time::timeout(Duration::from_millis(500), work).await {
            Ok(Ok(())) => Ok(true),
            Ok(Err(error)) => Err(error),
            Err(_) => Ok(false),
        }
    }

    pub async fn rows(&self, name: &str) -> SqlResult<BTreeSet<i64>> {
        let database = self.open(name, true).await?;
        let set = database.query("SELECT id FROM t", &[]).await?;
        Ok(set
            .rows
            .iter()
            .map(|row| {
                if let rusqlite::types::Value::Integer(id) = row[0] {
                    id
                } else {
                    panic!("{row:?}")
                }
            })
            .collect())
    }

    /// GRANT and DENY CONNECT: only these partners may call.
    pub fn admit_only(&self, name: &str, partners: &[&str]) {
        let others =
            self.names.iter().filter(|other| *other != name && !partners.contains(&other.as_str()));
        let denied = others.cloned().collect();
        *self.keys[name].denied.lock().unwrap() = denied;
        self.keys[name].changes.send_modify(|count| *count += 1);
    }

    /// Imports the certificates of these partners and drops those of the others. No partner is
    /// denied.
    pub fn know_only(&self, name: &str, partners: &[&str]) {
        let known =
            self.names.iter().filter(|other| *other == name || partners.contains(&other.as_str()));
        let known = known
            .map(|other| (other.clone(), self.keys[other].endpoint.certificate.clone()))
            .collect();
        *self.keys[name].certificates.lock().unwrap() = known;
        self.admit_all(name);
    }

    pub fn admit_all(&self, name: &str) {
        self.keys[name].denied.lock().unwrap().clear();
        self.keys[name].changes.send_modify(|count| *count += 1);
    }

    pub async fn eventually(&self, limit: Duration, done: impl Fn(&Self) -> bool) -> bool {
        let end = Instant::now() + limit;
        while !done(self) {
            if Instant::now() > end {
                return false;
            }
            sleep(Duration::from_millis(10)).await;
        }
        true
    }

    pub async fn until(&self, what: &str, done: impl Fn(&Self) -> bool) {
        assert!(
            self.eventually(Duration::from_secs(60), done).await,
            "{what}: not within 60 s\n{}",
            self.picture()
        );
    }

    pub fn picture(&self) -> String {
        let lines = self.names.iter().map(|name| {
            let moment = self.running.get(name).map(|instance| instance.snapshot());
            let group = moment.as_ref().and_then(|moment| moment.groups.get(GROUP));
            format!("{name}: {group:?}")
        });
        lines.collect::<Vec<_>>().join("\n")
    }
}

pub const SYNC: &str = "SYNCHRONOUS_COMMIT";
pub const ASYNC: &str = "ASYNCHRONOUS_COMMIT";
pub const WITNESS: &str = "CONFIGURATION_ONLY";
