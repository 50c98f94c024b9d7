//! A group of three instances that is made and failed over by hand, a spare instance in no group,
//! and a bucket.

use crate::world::{bucket::Bucket, clock::Clock};
use futures::{FutureExt, future::BoxFuture};
use quorate::{
    decide::Step,
    model::{DatabaseName, Group, ReplicaName},
    sql::{
        Answer, Dial, Error, Secret, Servers, Stream, Target, hex,
        statement::{self, backup_login},
    },
};
use standin::{
    faults::{Faults, Switches},
    instance::{Config, Disk},
    net::SharedNetwork,
    server::{Server, ServerOptions},
    sim::SimNet,
    tds::{self, Encryption, TlsSettings},
};
use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    io,
    sync::Arc,
    time::Duration,
};
use tokio::time::sleep;

pub const PASSWORD: &str = "Secret-1-word";
pub const MEMBERS: [&str; 3] = ["orders-0", "orders-1", "orders-2"];
pub const SPARE: &str = "spare";
pub const VERSION: &str = "16.0.4225.2";

pub struct Wire(pub SharedNetwork);

impl Dial for Wire {
    fn dial<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Stream>> {
        async move { Ok(Box::new(self.0.dial(host, port).await?) as Stream) }.boxed()
    }
}

pub struct Site {
    pub net: SimNet,
    pub clock: Clock,
    pub bucket: Bucket,
    pub certificate: String,
    key: String,
    pub primary: Cell<&'static str>,
    pub epoch: Cell<u64>,
    hosts: BTreeMap<&'static str, (Disk, Faults)>,
    running: RefCell<BTreeMap<&'static str, Server>>,
    servers: Servers,
}

pub fn name(text: &str) -> DatabaseName {
    DatabaseName::new(text).unwrap()
}

pub fn replica(text: &str) -> ReplicaName {
    ReplicaName::new(text).unwrap()
}

pub async fn pass(seconds: u64) {
    sleep(Duration::from_secs(seconds)).await;
}

/// Waits for up to a quarter of an hour.
pub async fn until<T>(what: &str, mut found: impl AsyncFnMut() -> Option<T>) -> T {
    for tries in 0..250 {
        if let Some(found) = found().await {
            return found;
        }
        sleep(Duration::from_millis(100 + 30 * tries)).await;
    }
    panic!("never: {what}")
}

fn group() -> Group {
    crate::links::fleet::group("orders", &MEMBERS)
}

impl Site {
    pub async fn new(seed: u64, version: &str) -> Self {
        let (net, clock) = (SimNet::new(seed), Clock::start());
        net.set_resolver(|name| {
            Some(if name.ends_with(".test") { name } else { name.split('.').next()? }.into())
        });
        let all = MEMBERS.into_iter().chain([SPARE]);
        let pair =
            rcgen::generate_simple_self_signed(all.clone().map(String::from).collect::<Vec<_>>())
                .unwrap();
        let site = Self {
            bucket: Bucket::start(&net, clock.now()),
            certificate: pair.cert.pem(),
            key: pair.signing_key.serialize_pem(),
            primary: Cell::new(MEMBERS[0]),
            epoch: Cell::new(1),
            hosts: all.map(|host| (host, (Disk::memory(), Faults::default()))).collect(),
            running: RefCell::default(),
            servers: Servers::new(Arc::new(Wire(net.host("person")))),
            net,
            clock,
        };
        // It takes the operator to get over these.
        site.switch(|it| {
            (it.stuck_41104, it.idle_stays_synchronizing, it.returns_idle) = (None, false, false)
        });
        site.switch(|it| it.set_role_after_offline = Duration::ZERO);
        let mut certificates = Vec::new();
        for host in MEMBERS {
            site.start(host, version, true).await;
            site.step(Step::Provision(replica(host))).await;
            site.step(Step::StoreEpoch { replica: replica(host), epoch: 1 }).await;
            let login = format!(
                "CREATE LOGIN quorate_backup WITH PASSWORD = N'{PASSWORD}', SID = 0x{};",
                "B1".repeat(16)
            );
            site.on(host, &(login + &backup_login::rights())).await.unwrap();
            let own = "SELECT CERTENCODED(certificate_id) FROM sys.certificates WHERE name LIKE \
                       N'quorate%'";
            certificates.push((host, hex(site.on(host, own).await.unwrap()[0][0].get(0).unwrap())));
        }
        for (partner, certificate) in certificates {
            for host in MEMBERS.into_iter().filter(|host| *host != partner) {
                let (partner, certificate) = (replica(partner), certificate.clone());
                site.step(Step::ImportPartner { replica: replica(host), partner, certificate })
                    .await;
            }
        }
        site.step(Step::CreateGroup {
            replica: replica(MEMBERS[0]),
            members: group().replicas.into_iter().collect(),
        })
        .await;
        for host in &MEMBERS[1..] {
            site.step(Step::Join { replica: replica(host), holds_data: true }).await;
        }
        site.step(Step::SetCommitQuorum { replica: replica(MEMBERS[0]), epoch: 1, value: 1 }).await;
        site
    }

    /// Starts an instance on its disk. `trusts`: it has the authority of the bucket.
    pub async fn start(&self, host: &'static str, version: &str, trusts: bool) {
        let (disk, faults) = self.hosts[host].clone();
        let config = Config {
            server_name: host.into(),
            version: version.into(),
            edition: "Developer Edition (64-bit)".into(),
            engine_edition: 3,
            hadr_enabled: host != SPARE,
            log_folder: None,
            disk: if host == SPARE { Disk::memory() } else { disk },
            collation: "SQL_Latin1_General_CP1_CI_AS".into(),
            seed: host.bytes().map(u64::from).sum::<u64>() + 1000 * self.clock.elapsed().as_secs(),
        };
        let (network, wall) = (self.net.host(host), self.clock.now().as_microsecond());
        let listener = network.listen(1433).await.unwrap();
        let uptime = 600_000 + self.clock.elapsed().as_millis() as u64;
        let options =
            ServerOptions { config, network, faults, sa_password: PASSWORD.into(), uptime, wall };
        let server = Server::start(options).await.unwrap();
        if trusts {
            server.trust(self.bucket.ca_pem().as_bytes());
        }
        self.running.borrow_mut().insert(host, server.clone());
        let tls = TlsSettings::from_pem(self.certificate.as_bytes(), self.key.as_bytes()).unwrap();
        tokio::spawn(tds::listen(
            Arc::new(server),
            listener,
            Some(tls),
            Encryption::Required,
            std::future::pending(),
        ));
    }

    pub fn kill(&self, host: &str) {
        if let Some(server) = self.running.borrow_mut().remove(host) {
            server.instance.crash();
            self.net.kill(host);
        }
    }

    /// Turns switches of every instance.
    pub fn switch(&self, turn: impl Fn(&mut Switches)) {
        self.hosts.values().for_each(|(_, faults)| faults.set(&turn));
    }

    /// Sends the operator's batches for a step until they are accepted.
    pub async fn step(&self, step: Step) {
        let secret = &Secret::new(PASSWORD);
        let context = statement::Context {
            group: &group(),
            partners: BTreeSet::new(),
            look: secret,
            act: secret,
            admin: Some(secret),
            sa: Some(secret),
            logins: &BTreeMap::new(),
            random: &|| secret.clone(),
        };
        for batch in statement::batches(&step, &context).unwrap() {
            self.insist(step.instance().unwrap().as_str(), &batch.text).await;
        }
    }

    async fn insist(&self, host: &str, sql: &str) -> Answer {
        until(sql, async || {
            self.on(host, sql).await.inspect_err(|error| println!("{host}: {error}")).ok()
        })
        .await
    }

    /// Runs a batch as `sa`.
    pub async fn on(&self, host: &str, sql: &str) -> Result<Answer, Error> {
        let target = Target {
            key: host.into(),
            host: host.into(),
            address: None,
            port: 1433,
            authorities: self.certificate.as_bytes().into(),
            login: "sa".into(),
            password: Secret::new(PASSWORD),
            database: None,
            program: "person",
            kept: true,
        };
        self.servers.run(&target, sql, Duration::from_secs(30)).await
    }

    /// The same on the primary, until it is accepted.
    pub async fn sql(&self, sql: &str) -> Answer {
        self.insist(self.primary.get(), sql).await
    }

    /// The number of rows of what follows FROM.
    pub async fn count(&self, host: &str, from: &str) -> i32 {
        self.insist(host, &format!("SELECT COUNT(*) FROM {from}")).await[0][0].get(0).unwrap()
    }

    /// Waits until the primary runs such a command.
    pub async fn runs(&self, command: &str) {
        let from = format!("sys.dm_exec_requests WHERE command = N'{command}'");
        until(command, async || (self.count(self.primary.get(), &from).await > 0).then_some(()))
            .await;
    }

    /// Adds a database with an empty table `t` to the group.
    pub async fn add(&self, database: &str) {
        let (replica, database) = (replica(self.primary.get()), name(database));
        self.step(Step::CreateDatabase { replica: replica.clone(), database: database.clone() })
            .await;
        self.sql(&format!(
            "CREATE TABLE {}.dbo.t (id int NOT NULL PRIMARY KEY)",
            database.quoted()
        ))
        .await;
        self.step(Step::AddDatabase { replica, database }).await;
        self.synchronized().await;
    }

    /// Lets the login of backups into a database.
    pub async fn admit(&self, database: &str) {
        let user = "CREATE USER quorate_backup FOR LOGIN quorate_backup; ALTER ROLE \
                    db_backupoperator ADD MEMBER quorate_backup";
        self.sql(&format!("USE {}; {user}; USE master;", name(database).quoted())).await;
    }

    pub async fn synchronized(&self) {
        let all = 3 * self.count(self.primary.get(), "sys.availability_databases_cluster").await;
        let from = "sys.dm_hadr_database_replica_states WHERE synchronization_state = 2";
        until("synchronized", async || {
            (self.count(self.primary.get(), from).await == all).then_some(())
        })
        .await;
    }

    /// Cuts the primary off from the other instances. Clients and the bucket still reach it.
    pub fn cut_off(&self) {
        let primary = self.primary.get();
        MEMBERS
            .into_iter()
            .filter(|host| *host != primary)
            .for_each(|host| self.net.cut(primary, host));
    }

    /// Makes the next member the primary, without a word to the old one, which it returns.
    pub async fn promote(&self, verb: &str) -> &'static str {
        let at = MEMBERS.iter().position(|host| *host == self.primary.get()).unwrap();
        let ([old, new, third], epoch) =
            ([0, 1, 2].map(|next| MEMBERS[(at + next) % 3]), self.epoch.get() + 1);
        println!("{} {verb} to {new}", self.clock.now());
        for host in [new, third] {
            self.step(Step::StoreEpoch { replica: replica(host), epoch }).await;
        }
        self.primary.set(new);
        self.epoch.set(epoch);
        let external = "EXEC sp_set_session_context @key = N'external_cluster', @value = N'yes'";
        self.sql(&format!("{external}; ALTER AVAILABILITY GROUP orders {verb};")).await;
        self.follow(third).await;
        old
    }

    pub async fn follow(&self, host: &str) {
        self.step(Step::Offline { replica: replica(host), epoch: self.epoch.get() }).await;
        let (replica, epoch) = (replica(host), self.epoch.get());
        self.step(Step::Follow { replica: replica.clone(), epoch }).await;
        let connected =
            "sys.dm_hadr_availability_replica_states WHERE is_local = 1 AND connected_state = 1";
        until("connected", async || (self.count(host, connected).await == 1).then_some(())).await;
        self.step(Step::FollowAgain { replica, epoch }).await;
    }

    /// A failover after which all three are there again. `crash`: the primary is killed, and not
    /// taken offline.
    pub async fn fail_over(&self, crash: bool) {
        if crash {
            self.kill(self.primary.get());
        } else {
            self.step(Step::Offline {
                replica: replica(self.primary.get()),
                epoch: self.epoch.get() + 1,
            })
            .await;
        }
        let old = self.promote("FAILOVER").await;
        if crash {
            self.start(old, VERSION, true).await;
        }
        self.follow(old).await;
        self.synchronized().await;
    }
}

/// Plays one of many stories on a runtime of its own, with which its instances end.
pub fn alone(story: impl Future<Output = ()>) {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .start_paused(true)
        .build()
        .unwrap()
        .block_on(story);
}
