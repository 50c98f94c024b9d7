//! The instances of one group: which login the operator uses where, and batches with deadlines.

use super::{login_secrets::LoginSecrets, passwords::OwnPasswords, trust::Trust};
use crate::{
    decide::observation::Origin,
    model::{DatabaseName, Group, LoginName, ReplicaName, service::SQL_PORT},
    sql::{
        Answer, Batch, Error, RunAs, Secret, Servers, Target,
        error::LOGON_TRIGGER,
        password_on,
        statement::{PROGRAM, SCRIPT_PROGRAM, name},
    },
    telemetry::Health,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// Time limit for a probe. A busy instance needs seconds, because a login alone is costly and
/// query plans are compiled again.
pub const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// The passwords and certificates with which the operator logs in to the instances of a group.
#[derive(Clone, Debug, PartialEq)]
pub struct Access {
    /// PEM bundle of the authorities that sign server certificates of this group.
    pub authorities: Arc<[u8]>,
    pub own: OwnPasswords,
    /// What the operator's Secret held before, the newest first.
    pub earlier: Vec<OwnPasswords>,
    /// The cloning for which the passwords were replaced.
    pub replaced_for: Option<String>,
    /// Password of `sa`. `None`: its Secret cannot be read.
    pub sa: Option<Secret>,
    /// The certificates that the instances may present, and the authorities that signed them.
    pub trust: Trust,
    /// Passwords of application logins, as far as they could be read.
    pub logins: BTreeMap<LoginName, Secret>,
    /// Identifies the versions of the Secrets from which all of this was read.
    pub version: String,
    /// The resourceVersions of the Secrets of `sa` and of application logins, by login.
    pub password_versions: BTreeMap<String, String>,
}

impl Access {
    /// The logins that may run a batch, with their passwords. If an instance refuses one of them,
    /// the next one is tried.
    ///
    /// Format 1 has the secrets themselves as passwords. They open every instance of the group, so
    /// only a pod of that format gets them, which knows them already.
    fn logins_for(
        &self,
        login: RunAs,
        replica: &ReplicaName,
        has_format_1: bool,
    ) -> Vec<(&'static str, Secret)> {
        let derived = |secret| (login.name(), password_on(replica.as_str(), secret));
        let secrets = self.all_own().filter_map(|own| match login {
            RunAs::Look => Some(&own.look),
            RunAs::Act => Some(&own.act),
            RunAs::Admin => own.admin.as_ref(),
        });
        let is_admin = login == RunAs::Admin;
        let shared = secrets
            .clone()
            .filter(|_| has_format_1 && !is_admin)
            .map(|it| (login.name(), it.clone()));
        let sa = self.sa.clone().filter(|_| is_admin).map(|sa| (name::SA, sa));
        shared.chain(secrets.map(derived)).chain(sa).collect()
    }

    /// The password of `sa`, or of an application's login.
    pub fn password(&self, login: &str) -> Option<&Secret> {
        match login {
            name::SA => self.sa.as_ref(),
            _ => self.logins.get(&LoginName::new(login).ok()?),
        }
    }

    /// The present passwords, and then the earlier ones.
    pub fn all_own(&self) -> impl Iterator<Item = &OwnPasswords> + Clone {
        [&self.own].into_iter().chain(&self.earlier)
    }
}

/// A batch that only reads, with the time limit of a probe.
pub fn query(text: impl Into<String>) -> Batch {
    Batch { within: PROBE_TIMEOUT, ..Batch::new(RunAs::Look, text.into()) }
}

/// The instances of one group in one pass. Clones share the same data.
#[derive(Clone)]
pub struct Instances {
    /// What the spec asks for.
    pub group: Arc<Group>,
    /// Passwords and certificates, or why there are none.
    pub access: Result<Arc<Access>, String>,
    pub login_secrets: Arc<LoginSecrets>,
    /// The passwords that each instance accepted last, until it has received the present ones.
    pub credentials: Arc<BTreeMap<ReplicaName, Arc<Access>>>,
    /// Authorities for replicas that may still present an older certificate.
    pub older: Arc<BTreeMap<ReplicaName, Arc<[u8]>>>,
    /// Addresses of the pods that have one.
    pub addresses: Arc<BTreeMap<ReplicaName, String>>,
    /// The pods, as they were reported together with their addresses.
    pub origins: Arc<BTreeMap<ReplicaName, Origin>>,
    /// Replicas whose pods have format 1.
    pub format_1: BTreeSet<ReplicaName>,
    /// The connections to SQL Server.
    pub servers: Arc<Servers>,
    pub health: Arc<Health>,
}

impl Instances {
    pub fn access(&self) -> Result<&Arc<Access>, Error> {
        self.access.as_ref().map_err(|why| Error::Retry(why.clone()))
    }

    /// Runs one batch. It first uses the passwords that the instance accepted last, and the present
    /// ones if the instance refuses those. The second attempt is safe, because a refused login has
    /// run nothing.
    pub async fn run(&self, replica: &ReplicaName, batch: &Batch) -> Result<Answer, Error> {
        let present = self.access()?;
        self.require_address(replica)?;
        let mut answer = Err(Error::Retry("no login was tried".into()));
        let old = self.credentials.get(replica).filter(|old| old.version != present.version);
        let has_format_1 = self.format_1.contains(replica);
        let logins = old
            .into_iter()
            .chain([present])
            .flat_map(|access| access.logins_for(batch.login, replica, has_format_1));
        for (login, password) in logins {
            let target = self.target(
                present,
                replica,
                (login, &password),
                batch.database.as_ref(),
                batch.program,
            );
            self.health.metrics.query();
            // Every other password opens one instance only.
            let is_shared = login == name::SA || has_format_1 && batch.login != RunAs::Look;
            let siblings = if is_shared { self.siblings(replica) } else { vec![] };
            answer = self.servers.run_unless(&siblings, &target, &batch.text, batch.within).await;
            // A fence of format 1 lets only `sa` in.
            let is_fenced =
                |error: &Error| login == name::ADMIN && error.number() == Some(LOGON_TRIGGER);
            if !answer.as_ref().is_err_and(|error| error.is_login_refused() || is_fenced(error)) {
                break;
            }
        }
        answer
    }

    fn siblings(&self, replica: &ReplicaName) -> Vec<&str> {
        let all = self.group.replicas.keys().chain(self.addresses.keys());
        all.filter(|name| *name != replica).map(ReplicaName::as_str).collect()
    }

    /// The name of a replica may still lead to the process of an earlier pod.
    fn require_address(&self, replica: &ReplicaName) -> Result<(), Error> {
        match self.addresses.contains_key(replica) {
            true => Ok(()),
            false => Err(Error::Retry("it has no pod with an address".into())),
        }
    }

    /// Whether a replica redirects a login to this database that has read intent.
    pub async fn redirects(
        &self,
        replica: &ReplicaName,
        database: &DatabaseName,
    ) -> Result<bool, Error> {
        let access = self.access()?;
        let password = password_on(
            replica.as_str(),
            &self.credentials.get(replica).unwrap_or(access).own.look,
        );
        let target = self.target(access, replica, (name::LOOK, &password), Some(database), PROGRAM);
        self.servers.redirects(&target, PROBE_TIMEOUT).await
    }

    /// Whether the pod of a replica accepts a connection.
    pub async fn accepts(&self, replica: &ReplicaName) -> bool {
        let Some(address) = self.addresses.get(replica) else { return false };
        self.servers.accepts(address, SQL_PORT).await
    }

    /// Runs a query over a connection of its own, so that no probe has to wait for it.
    pub async fn query_aside(&self, replica: &ReplicaName, text: &str) -> Result<Answer, Error> {
        // Naming the database opens that connection.
        self.run(replica, &Batch { database: DatabaseName::new("master").ok(), ..query(text) })
            .await
    }

    /// Runs one batch as a login that does not belong to Quorate.
    pub async fn run_as(
        &self,
        replica: &ReplicaName,
        login: (&str, &Secret),
        database: &DatabaseName,
        text: &str,
        within: Duration,
    ) -> Result<Answer, Error> {
        self.require_address(replica)?;
        let target = self.target(self.access()?, replica, login, Some(database), PROGRAM);
        self.servers.run_unless(&self.siblings(replica), &target, text, within).await
    }

    /// Gives up the connections that a group at rest does not need. The one that watches the
    /// primary is used each second. The others then cost a login each half minute.
    pub fn release(&self, primary: &ReplicaName) {
        for replica in self.group.replicas.keys() {
            self.servers
                .release(&self.key(replica), (replica == primary).then_some(RunAs::Look.name()));
        }
    }

    fn key(&self, replica: &ReplicaName) -> String {
        format!("{}/{replica}", self.group.namespace)
    }

    fn target(
        &self,
        access: &Access,
        replica: &ReplicaName,
        (login, password): (&str, &Secret),
        database: Option<&DatabaseName>,
        program: &'static str,
    ) -> Target {
        Target {
            key: self.key(replica),
            host: self.group.host(replica),
            address: self.addresses.get(replica).cloned(),
            port: SQL_PORT,
            authorities: self.older.get(replica).unwrap_or(&access.authorities).clone(),
            login: login.into(),
            password: password.clone(),
            database: database.map(|name| name.as_str().into()),
            program,
            // FAILOVER needs a new connection: an old one may turn out to be dead, and then it is
            // unknown whether the statement arrived. A health check includes the login. An idle
            // session of `sa` would count as that of a person.
            kept: database.is_none_or(|name| name.as_str() == "master")
                && (program == PROGRAM && login != name::SA || program == SCRIPT_PROGRAM),
        }
    }
}
