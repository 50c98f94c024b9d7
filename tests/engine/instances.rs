//! Three instances with an availability group that the operator's statements create.
//!
//! They are stand-ins in this process, or the real instances at the given addresses.

use crate::standins;
use futures::FutureExt;
use quorate::{
    decide::{
        Step,
        distributed::{Instance, LinkStep},
    },
    model::{Group, GroupName, Mode, ReplicaName, SequenceNumber},
    sql::{
        Answer, Dial, Error, RunAs, Secret, Servers, Target, Tcp,
        probe::ProbeQuery,
        statement::{self, distributed::LinkSecrets, name::SA},
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// The password of the operator's logins on instances that the tests set up.
pub const PASSWORD: &str = "Secret-1-word";
/// How long a test waits before it queries the state of an instance again.
const LOOK: Duration = Duration::from_millis(200);

/// The longest time that an instance needs after the start of its container until it accepts
/// logins.
const START: Duration = Duration::from_secs(300);

/// The database that the group has from the start.
pub const SHOP: &str = "shop";
/// The name of a second group.
pub const STAGE: &str = "stage";
pub const LINK: &str = "orders-stage";
pub const MORE: &str = "more";

/// Addresses and credentials of real instances.
pub struct Given {
    /// `host:port` of each instance, in the order of the replica names. A fourth instance is of
    /// another edition and does not belong to the group.
    pub addresses: Vec<String>,
    /// The password of `sa`.
    pub password: String,
    /// A PEM bundle with which clients verify the certificates of the instances.
    pub authorities: Vec<u8>,
}

/// What an instance reports about itself and the group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct State {
    pub role: String,
    pub connected: bool,
    /// The column `primary_replica`.
    pub primary: Option<String>,
    pub number: i64,
    /// Whether this instance reports all its databases of the group as synchronized.
    pub synchronized: bool,
}

/// The three instances of the group, and a fourth one if there is one.
pub struct Instances {
    servers: Servers,
    pub dialer: Arc<dyn Dial>,
    group: Group,
    pub password: String,
    authorities: Arc<[u8]>,
    addresses: BTreeMap<ReplicaName, (String, u16)>,
    /// `None`: the instances are real.
    pub standins: Option<(standin::sim::SimNet, standins::Running)>,
}

pub fn replica(i: u32) -> ReplicaName {
    ReplicaName::new(format!("orders-{i}")).unwrap()
}

pub fn group() -> Group {
    let replicas: BTreeMap<_, _> = (0..3).map(|i| (replica(i), "Synchronous")).collect();
    let text = serde_json::json!({
        "name": "orders", "namespace": "shop", "uid": "u", "generation": 1, "replicas": replicas,
        "commit_quorum": null, "databases": [], "logins": [], "secondary_connections": "All",
        "failover": {
            "mode": "Automatic", "suspect_after": {"secs": 3, "nanos": 0}, "minimum_interval": {"secs": 60, "nanos": 0},
        },
        "paused": false,
        "pods": {
            "image": "", "prepare_image": "", "edition": "Developer", "configuration_only_edition": "", "collation": "SQL_Latin1_General_CP1_CI_AS",
            "configuration": {}, "admin_secret": ["", ""], "admin_generated": true, "tls_secret": null, "by_mode": {},
            "delete_volumes": false, "read_write": {"kind": null, "annotations": {}},
            "read_only": {"kind": null, "annotations": {}},
        },
    });
    serde_json::from_value(text).unwrap()
}

impl Instances {
    /// Connects to the given instances, or starts stand-ins. With `older`, the first of these has
    /// an older build.
    pub async fn new(given: Option<&Given>, older: bool) -> Self {
        match given {
            Some(given) => {
                let instances = Self::real(given);
                // The containers may have started a moment ago, so wait until the instances accept
                // logins.
                for i in 0..3 {
                    let begun = Instant::now();
                    while instances.person(i, "SELECT 1;").await.is_err() && begun.elapsed() < START
                    {
                        sleep(Duration::from_secs(1)).await;
                    }
                }
                instances
            }
            None => Self::standins(older).await,
        }
    }

    /// Removes the old group and creates a new one with one synchronized database.
    pub async fn begin(&self) -> Result<(), String> {
        self.clear().await?;
        self.create().await
    }

    fn real(given: &Given) -> Self {
        let address = |text: &String| {
            let (host, port) = text.rsplit_once(':').unwrap_or((text, "1433"));
            (host.to_owned(), port.parse().unwrap())
        };
        Self {
            servers: Servers::new(Arc::new(Tcp)),
            dialer: Arc::new(Tcp),
            group: group(),
            password: given.password.clone(),
            authorities: given.authorities.clone().into(),
            addresses: (0..).map(replica).zip(given.addresses.iter().map(address)).collect(),
            standins: None,
        }
    }

    async fn standins(older: bool) -> Self {
        let net = standins::network();
        let (authorities, running) = standins::start(&net, older, |network| {
            async move { network.listen(1433).await.unwrap() }.boxed()
        })
        .await;
        let addresses =
            (0..4).map(replica).map(|name| (name.clone(), (name.to_string(), 1433))).collect();
        let dialer = Arc::new(standins::Simulated(net.host("operator")));
        Self {
            servers: Servers::new(dialer.clone()),
            dialer,
            group: group(),
            password: PASSWORD.into(),
            authorities: authorities.into(),
            addresses,
            standins: Some((net, running)),
        }
    }

    /// Removes everything that an earlier question left behind.
    async fn clear(&self) -> Result<(), String> {
        for i in 0..3 {
            self.empty(i).await?;
            self.person(
                i,
                "IF OBJECT_ID(N'master.dbo.quorate') IS NOT NULL DROP TABLE master.dbo.quorate;",
            )
            .await
            .map_err(said)?;
        }
        Ok(())
    }

    /// Removes groups, databases and denied permissions from an instance. A DENY that one login has
    /// sent stays in force after another login sends GRANT, so it needs a REVOKE.
    pub async fn empty(&self, i: u32) -> Result<(), String> {
        for partner in (0..3).map(|partner| format!("quorate_partner_orders-{partner}")) {
            let admit = format!("REVOKE CONNECT ON ENDPOINT::[quorate_endpoint] FROM [{partner}];");
            self.person(i, &format!("IF SUSER_ID(N'{partner}') IS NOT NULL {admit}"))
                .await
                .map_err(said)?;
        }
        for name in [LINK, "orders", STAGE, "small"] {
            let exists = format!(
                "EXISTS (SELECT 1 FROM sys.availability_groups AS g WHERE g.name = N'{name}')"
            );
            let drop = format!("IF {exists} DROP AVAILABILITY GROUP [{name}];");
            match self.person(i, &drop).await {
                // Only a primary drops a link. The others lose it with their group.
                Err(error) if name != LINK => return Err(said(error)),
                _ => {}
            }
        }
        sleep(Duration::from_secs(1)).await;
        for name in [SHOP, MORE] {
            let drop = format!("IF DB_ID(N'{name}') IS NOT NULL DROP DATABASE [{name}];");
            self.person(i, &drop).await.map_err(said)?;
        }
        Ok(())
    }

    /// Removes `orders-2` from the group, makes it the only member of a second group, and links the
    /// two groups, as a staged upgrade does.
    pub async fn link(&self) -> Result<(), String> {
        self.step(Step::RemoveReplica { primary: replica(0), replica: replica(2) }).await?;
        self.empty(2).await?;
        let stage = Group { name: GroupName::new(STAGE).unwrap(), ..self.group.clone() };
        let create = Step::CreateGroup {
            replica: replica(2),
            members: vec![(replica(2), Mode::Synchronous)],
        };
        self.step_of(&stage, &create).await.map_err(said)?;
        while self.state_in(2, STAGE).await?.role != "PRIMARY" {
            sleep(LOOK).await;
        }
        let side =
            |group: &Group| quorate::decide::distributed::side(&group.name, &group.namespace);
        let (link, from, to) = (GroupName::new(LINK).unwrap(), side(&self.group), side(&stage));
        let [first, last] = [self.linked(0, "orders"), self.linked(2, STAGE)];
        self.upgrade((
            first,
            LinkStep::CreateLink { link: link.clone(), members: [from.clone(), to.clone()] },
        ))
        .await?;
        self.upgrade((last, LinkStep::JoinLink { link, members: [from, to] })).await
    }

    /// Promotes the second group of the link with a forced failover.
    pub async fn take_over(&self) -> Result<(), String> {
        let link = GroupName::new(LINK).unwrap();
        self.upgrade((self.linked(2, STAGE), LinkStep::Promote { link, unless_connected: false }))
            .await
    }

    pub fn linked(&self, i: u32, group: &str) -> Instance {
        let (namespace, group) = (self.group.namespace.clone(), GroupName::new(group).unwrap());
        Instance { namespace, group, replica: replica(i) }
    }

    /// Sends a step of a staged upgrade as `sa`.
    pub async fn upgrade(&self, step: (Instance, LinkStep)) -> Result<(), String> {
        let random = || Secret::new(PASSWORD);
        let context = LinkSecrets { runner: None, random: &random };
        let at = step.0.replica.clone();
        for batch in statement::distributed::batches(&step.0.group, &step.1, "", &context).unwrap()
        {
            let database = batch.database.as_ref().map(ToString::to_string);
            let target = Target { database, ..self.target(&at, SA, &self.password) };
            self.servers.run(&target, &batch.text, batch.within).await.map_err(said)?;
        }
        Ok(())
    }

    /// Creates the group with the statements that the operator sends for a new group.
    async fn create(&self) -> Result<(), String> {
        for i in 0..3 {
            self.step(Step::Provision(replica(i))).await?;
        }
        // An earlier question may have denied a partner, and the operator imports no certificate of
        // a denied partner.
        for i in 0..3 {
            self.step(Step::StartEndpoint { replica: replica(i), epoch: 1, deny: BTreeSet::new() })
                .await?;
        }
        for i in 0..3 {
            let certificate = self.certificate(i).await?;
            for other in (0..3).filter(|other| *other != i) {
                let (replica, partner, certificate) =
                    (replica(other), replica(i), certificate.clone());
                self.step(Step::ImportPartner { replica, partner, certificate }).await?;
            }
        }
        let members = self.group.replicas.clone().into_iter().collect();
        self.step(Step::CreateGroup { replica: replica(0), members }).await?;
        for i in [1, 2] {
            self.join(i, true).await?;
            self.until(i, |state| state.role == "SECONDARY" && state.connected).await?;
        }
        self.add_database(SHOP).await?;
        for i in [1, 2] {
            self.seeding(i, true).await?;
        }
        for i in [1, 2] {
            self.synchronizes(i).await?;
        }
        Ok(())
    }

    /// Joins a replica to the group. Soon after a DROP, SQL Server answers JOIN with error 41180
    /// although the replica joins. The step is then sent once more, for the GRANT that follows
    /// JOIN.
    pub async fn join(&self, i: u32, holds_data: bool) -> Result<(), String> {
        let join = Step::Join { replica: replica(i), holds_data };
        if self.try_step(&join).await.is_err() { self.step(join).await } else { Ok(()) }
    }

    /// Measures how long the operator's probe of an instance takes.
    pub async fn look(&self, i: u32) -> Result<Duration, String> {
        let replica = replica(i);
        let look = ProbeQuery { group: &self.group, replica: &replica, major: None };
        let (target, begun) = (self.target(&replica, RunAs::Look.name(), PASSWORD), Instant::now());
        let answer = self.servers.run(&target, &look.batch(), Duration::from_secs(60)).await;
        answer.and_then(|answer| look.read(&answer)).map_err(said)?;
        Ok(begun.elapsed())
    }

    async fn certificate(&self, i: u32) -> Result<String, String> {
        let sql =
            "SELECT CONVERT(nvarchar(max), CERTENCODED(CERT_ID(N'quorate_orders-'+N'{i}')), 2);";
        let text = self.text(i, &sql.replace("{i}", &i.to_string())).await?;
        text.map(|text| text.to_lowercase()).ok_or_else(|| format!("orders-{i} has no certificate"))
    }

    /// The first text value that a query returns.
    pub async fn text(&self, i: u32, sql: &str) -> Result<Option<String>, String> {
        self.text_as(SA, i, sql).await
    }

    pub async fn run_as(&self, login: &str, i: u32, sql: &str) -> Result<Answer, Error> {
        let password = if login == SA { &self.password } else { PASSWORD };
        let target = self.target(&replica(i), login, password);
        self.servers.run(&target, sql, Duration::from_secs(60)).await
    }

    pub async fn text_as(&self, login: &str, i: u32, sql: &str) -> Result<Option<String>, String> {
        let answer = self.run_as(login, i, sql).await.map_err(said)?;
        let text =
            answer.first().and_then(|rows| rows.first()).and_then(|row| row.get::<&str, _>(0));
        Ok(text.map(Into::into))
    }

    pub fn has(&self, i: u32) -> bool {
        self.addresses.contains_key(&replica(i))
    }

    /// Sends a step of the operator with the logins that the operator uses.
    pub async fn step(&self, step: Step) -> Result<(), String> {
        self.try_step(&step).await.map_err(|error| format!("{step:?}: {error}"))
    }

    /// The same, but returns the original error.
    pub async fn try_step(&self, step: &Step) -> Result<(), Error> {
        self.step_of(&self.group, step).await
    }

    pub async fn step_of(&self, group: &Group, step: &Step) -> Result<(), Error> {
        let secret = Secret::new(PASSWORD);
        let context = statement::Context {
            group,
            partners: self.group.replicas.keys().cloned().collect(),
            look: &secret,
            act: &secret,
            admin: Some(&secret),
            sa: Some(&secret),
            logins: &BTreeMap::new(),
            random: &|| Secret::new(PASSWORD),
        };
        for batch in statement::batches(step, &context).unwrap() {
            let (login, password) = match batch.login {
                RunAs::Admin => (SA, self.password.as_str()),
                login => (login.name(), PASSWORD),
            };
            let target = self.target(step.instance().unwrap(), login, password);
            self.servers
                .run(&Target { program: batch.program, ..target }, &batch.text, batch.within)
                .await?;
        }
        Ok(())
    }

    /// Runs a batch as `sa`, as an administrator would.
    pub async fn person(&self, i: u32, sql: &str) -> Result<Answer, Error> {
        self.run_as(SA, i, sql).await
    }

    /// The same on a separate connection, for batches that take long.
    pub async fn aside(&self, i: u32, sql: &str) -> Result<Answer, Error> {
        let target = Target { program: "aside", ..self.target(&replica(i), SA, &self.password) };
        self.servers.run(&target, sql, Duration::from_secs(600)).await
    }

    pub fn target(&self, replica: &ReplicaName, login: &str, password: &str) -> Target {
        let (host, port) = self.addresses[replica].clone();
        Target {
            key: replica.to_string(),
            host: self.group.host(replica),
            address: Some(host),
            port,
            authorities: self.authorities.clone(),
            login: login.into(),
            password: Secret::new(password),
            database: None,
            program: statement::PROGRAM,
            kept: false,
        }
    }

    /// What an instance reports now.
    pub async fn state(&self, i: u32) -> Result<State, String> {
        self.state_in(i, "orders").await
    }

    /// The same for another group.
    pub async fn state_in(&self, i: u32, group: &str) -> Result<State, String> {
        let sql = "\
SELECT CAST(rs.role_desc AS nvarchar(60)), CAST(rs.connected_state AS int), CAST(gs.primary_replica AS nvarchar(256)), g.sequence_number,
       (SELECT COUNT(*) FROM sys.dm_hadr_database_replica_states AS ds
        WHERE ds.group_id = g.group_id AND ds.is_local = 1 AND ds.synchronization_state = 2)
FROM sys.availability_groups AS g
JOIN sys.dm_hadr_availability_replica_states AS rs ON rs.group_id = g.group_id AND rs.is_local = 1
LEFT JOIN sys.dm_hadr_availability_group_states AS gs ON gs.group_id = g.group_id
WHERE g.name = N'{group}';";
        let answer = self.person(i, &sql.replace("{group}", group)).await.map_err(said)?;
        let Some(row) = answer.first().and_then(|rows| rows.first()) else {
            return Ok(State::default());
        };
        Ok(State {
            role: row.get::<&str, _>(0).unwrap_or_default().into(),
            connected: row.get::<i32, _>(1) == Some(1),
            primary: row.get::<&str, _>(2).map(Into::into),
            number: row.get::<i64, _>(3).unwrap_or_default(),
            synchronized: row.get::<i32, _>(4).unwrap_or_default() > 0,
        })
    }

    /// Waits until a condition holds and returns how long that took. After two minutes it returns
    /// an error.
    pub async fn until(&self, i: u32, holds: impl Fn(&State) -> bool) -> Result<Duration, String> {
        self.within(i, Duration::from_secs(120), holds)
            .await
            .map_err(|state| format!("orders-{i} stays {state:?}"))
    }

    /// The same with another limit. The error is the last state.
    pub async fn within(
        &self,
        i: u32,
        limit: Duration,
        holds: impl Fn(&State) -> bool,
    ) -> Result<Duration, State> {
        let begun = Instant::now();
        loop {
            let state = self.state(i).await.unwrap_or_default();
            if holds(&state) {
                return Ok(begun.elapsed());
            }
            if begun.elapsed() > limit {
                return Err(state);
            }
            sleep(LOOK).await;
        }
    }

    /// Lets a replica follow as the operator does: once to connect, and again to synchronize.
    pub async fn follow(&self, i: u32, epoch: u64) -> Result<(), String> {
        self.step(Step::Follow { replica: replica(i), epoch }).await?;
        self.until(i, |state| state.connected).await?;
        if self.within(i, Duration::from_secs(1), |state| state.synchronized).await.is_err() {
            self.step(Step::FollowAgain { replica: replica(i), epoch }).await?;
        }
        Ok(())
    }

    /// Sends FAILOVER as the operator does.
    pub async fn failover(&self, i: u32, epoch: u64) -> Result<Result<(), Error>, String> {
        self.promote(i, epoch, false).await
    }

    /// The same in either form.
    pub async fn promote(
        &self,
        i: u32,
        epoch: u64,
        force: bool,
    ) -> Result<Result<(), Error>, String> {
        let number = SequenceNumber(self.state(i).await?.number);
        self.step(Step::StoreEpoch { replica: replica(i), epoch }).await?;
        let step = Step::Failover {
            replica: replica(i),
            epoch,
            number,
            force,
            start_endpoint_without: None,
        };
        Ok(self.try_step(&step).await)
    }
}

pub fn said(error: Error) -> String {
    error.to_string()
}
