//! The sessions of an import on the replicas with data.

use super::{pods::PodAccess, progress, upload::Uploaded};
use crate::{
    api::{self, AvailabilityGroup},
    cli::{KubeSession, sql::admin_secret},
    controller::Trust,
    model::{Group, ReplicaName},
    resources,
    sql::{
        Answer, Error, Secret, Servers, Target,
        backup::{
            probe,
            upload::{self, ImportSite},
        },
        password_on,
        statement::{
            name::ADMIN,
            upload::{IMPORT, drop_unfinished},
        },
    },
};
use k8s_openapi::api::core::v1;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

pub(super) const REPLICA_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Time for a short batch, and for a replica that does not answer to come back.
pub(super) const REPLICA_ANSWER_TIMEOUT: Duration = Duration::from_secs(60);
/// Longer than any statement takes.
const LONG_STATEMENT_TIMEOUT: Duration = Duration::from_hours(30 * 24);

pub(in crate::cli) type ImportSites = BTreeMap<ReplicaName, ImportSite>;

pub(in crate::cli) struct DataReplicas {
    pub group: Group,
    /// The primary at the beginning.
    pub primary: ReplicaName,
    pub pods: Arc<dyn PodAccess>,
    servers: Servers,
    admin: Secret,
    authorities: Arc<[u8]>,
}

impl DataReplicas {
    pub async fn new(
        session: &KubeSession,
        object: &AvailabilityGroup,
        primary: ReplicaName,
        pods: Arc<dyn PodAccess>,
    ) -> Result<Self, String> {
        let group = api::parse(object, "").map_err(|errors| errors.to_string())?;
        let admin = admin_secret(session, group.name.as_str()).await?;
        let name = resources::tls_history_name(&group);
        let secret: v1::Secret = session.find(&name).await?;
        let trust = secret
            .data
            .and_then(|data| serde_json::from_slice(&data.get(resources::HISTORY)?.0).ok());
        let trust: Trust = trust.ok_or_else(|| format!("Secret {name} cannot be read"))?;
        Ok(Self {
            servers: Servers::new(pods.clone()),
            authorities: trust.all().as_bytes().into(),
            group,
            primary,
            pods,
            admin,
        })
    }

    pub fn names(&self) -> impl Iterator<Item = &ReplicaName> {
        self.group.replicas.iter().filter(|(_, mode)| mode.holds_data()).map(|(name, _)| name)
    }

    /// Batches of one `lane` share a session.
    fn target(&self, replica: &ReplicaName, lane: &str) -> Target {
        Target {
            key: format!("{replica} {lane}"),
            host: self.group.host(replica),
            address: Some(replica.to_string()),
            port: 1433,
            authorities: self.authorities.clone(),
            login: ADMIN.into(),
            password: password_on(replica.as_str(), &self.admin),
            database: None,
            program: IMPORT,
            kept: true,
        }
    }

    pub async fn run(&self, replica: &ReplicaName, batch: &str) -> Result<Answer, String> {
        self.send(replica, batch).await.map_err(|error| explained(replica.as_str(), &error))
    }

    pub async fn send(&self, replica: &ReplicaName, batch: &str) -> Result<Answer, Error> {
        Box::pin(self.servers.run(&self.target(replica, "short"), batch, REPLICA_ANSWER_TIMEOUT))
            .await
    }

    /// Runs a batch on the primary for as long as that answers and keeps its role. With `what`, it
    /// shows the progress.
    pub async fn long(&self, what: Option<&str>, batch: &str) -> Result<Answer, Error> {
        let bar = what.map(|what| progress::bar(what, 100, progress::PERCENT));
        let target = self.target(&self.primary, "long");
        let session =
            Box::pin(self.servers.run(&target, probe::SESSION, REPLICA_ANSWER_TIMEOUT)).await?;
        let session = probe::read_session(&session).map_err(Error::Lost)?;
        let question =
            format!("{}\n{}", probe::progress(session), probe::primary(&self.group.name));
        let watch = async {
            let mut answered = Instant::now();
            while answered.elapsed() < REPLICA_ANSWER_TIMEOUT {
                sleep(REPLICA_POLL_INTERVAL).await;
                let Ok(answer) = self.run(&self.primary, &question).await else { continue };
                answered = Instant::now();
                if answer.last().is_some_and(Vec::is_empty) {
                    return "is no longer the primary";
                }
                if let (Some(bar), Ok(Some((percent, _)))) = (&bar, probe::read_progress(&answer)) {
                    bar.set_position(percent as u64);
                }
            }
            "does not answer"
        };
        tokio::select! {
            biased;
            answer = Box::pin(self.servers.run(&target, batch, LONG_STATEMENT_TIMEOUT)) => answer,
            why = watch => Err(Error::Lost(format!("{} {why}", self.primary))),
        }
    }

    /// The sessions of a command that was just interrupted may take a moment to end.
    pub async fn wait_until_alone(&self) -> Result<(), String> {
        let began = Instant::now();
        while !upload::read_is_alone(&self.run(&self.primary, &upload::other_imports()).await?)? {
            if began.elapsed() > REPLICA_ANSWER_TIMEOUT / 4 {
                return Err(format!(
                    "another import is connected to {}. To fix: wait until it ends; if its \
                     machine is gone, KILL the sessions of program {IMPORT}",
                    self.primary
                ));
            }
            sleep(REPLICA_POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Removes what an unfinished import has left.
    pub async fn clean(&self, replica: &ReplicaName) -> Result<(), String> {
        self.run(replica, &drop_unfinished()).await?;
        let removed = Uploaded::remove_all(&*self.pods, replica.as_str()).await;
        removed.map_err(|error| format!("{replica}: {error}"))
    }

    pub async fn destinations(&self, stem: &str) -> Result<ImportSites, String> {
        let mut all = ImportSites::new();
        for replica in self.names() {
            let answer = self.run(replica, &upload::destination(stem)).await?;
            all.insert(replica.clone(), upload::read_destination(&answer)?);
        }
        Ok(all)
    }
}

/// An error with its remedy. `subject` is a replica or a file.
pub(super) fn explained(subject: &str, error: &Error) -> String {
    let remedy = match error.number() {
        None => {
            "check that the group is ready, and that you may get pods and create pods/exec; then \
             run the command again"
        }
        Some(1801) => "choose another name with --into",
        Some(3169) => "use an image at least as new as the backup",
        Some(3183 | 3189 | 3203 | 3241..=3243 | 3254 | 3287) => {
            "copy the file again; it must be a whole native backup, and not of a newer SQL Server"
        }
        Some(3257) => "request larger volumes in spec.storage",
        Some(33_111) => "list that certificate's Secret in spec.encryption.certificates",
        Some(_) => "remove the cause, and run the command again",
    };
    format!("{subject}: {}. To fix: {remedy}", error.to_string().trim_end_matches('.'))
}
