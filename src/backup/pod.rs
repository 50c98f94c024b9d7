//! How a pod reaches the instances and the store. Files are read again each time, because Secrets
//! change while it runs.

use super::{BackupMetrics, error::BackupError};
use crate::{
    decide::backup::due::{BackupHistory, Primary},
    model::{
        DatabaseName,
        backup::{
            BackupFault, OWN_STORE_FOLDER, PodOrder, Problem, SAS_TOKEN, STORE_FOLDER, SqlAddress,
            Store,
        },
    },
    sql::{
        Answer, Dial, Secret, Servers, Target,
        backup::{probe, url},
    },
    store::{self, Bucket, StoreCredentials},
};
use futures::future::join_all;
use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// Time for an instance to say whether it is the primary, and for any other short batch.
const ROLE: Duration = Duration::from_secs(3);
const SHORT: Duration = Duration::from_secs(30);
/// Longer than any statement takes.
pub(super) const ENDLESS: Duration = Duration::from_hours(30 * 24);
/// Time between two probes of a long statement.
const WATCH: Duration = Duration::from_secs(10);
/// A long statement is given up when the instance has not shown it for so long.
const UNOBSERVED: Duration = Duration::from_mins(2);
/// How long a Job waits for errors to pass, and the pause between its tries.
const PATIENCE: Duration = Duration::from_mins(5);
const PAUSE: Duration = Duration::from_secs(3);

/// How long before its end the key of a store is warned of.
const KEY_NOTICE: SignedDuration = SignedDuration::from_hours(14 * 24);

type ReadFile = dyn Fn(&str) -> Result<Vec<u8>, String> + Send + Sync;

/// Everything outside of the process.
#[derive(Clone)]
pub struct World {
    pub dialer: Arc<dyn Dial>,
    /// The content of the file with this path.
    pub read: Arc<ReadFile>,
    pub now: Arc<dyn Fn() -> Timestamp + Send + Sync>,
    /// Writes a line into the log.
    pub say: Arc<dyn Fn(&str) + Send + Sync>,
    pub metrics: BackupMetrics,
}

pub(super) struct BackupPod {
    pub order: PodOrder,
    /// Where the Secret of the store is mounted.
    store_folder: &'static str,
    pub world: World,
    /// A sentence about each database that this pod has dropped.
    pub dropped: Mutex<Vec<String>>,
    servers: Servers,
    bucket: Mutex<Option<(StoreCredentials, Arc<Bucket>)>>,
}

impl BackupPod {
    pub fn new(order: PodOrder, world: World) -> Self {
        Self {
            servers: Servers::new(world.dialer.clone()).closing_after_errors(),
            bucket: Mutex::default(),
            dropped: Mutex::default(),
            store_folder: STORE_FOLDER,
            order,
            world,
        }
    }

    /// The same pod, for the store of `spec.backup` during an import.
    pub fn for_own_store(&self, store: Store) -> Self {
        let order = PodOrder { store, ..self.order.clone() };
        Self { store_folder: OWN_STORE_FOLDER, ..Self::new(order, self.world.clone()) }
    }

    pub fn say(&self, line: impl AsRef<str>) {
        (self.world.say)(line.as_ref());
    }

    fn access(&self) -> Result<StoreCredentials, BackupError> {
        let file = |key: &str| {
            (self.world.read)(&format!("{}/{key}", self.store_folder)).unwrap_or_default()
        };
        let Store { provider, secret, .. } = &self.order.store;
        StoreCredentials::read(*provider, file).map_err(|why| {
            BackupError::new(BackupFault::StoreRefused, format!("Secret {secret} {why}"))
        })
    }

    pub fn bucket(&self) -> Result<Arc<Bucket>, BackupError> {
        let access = self.access()?;
        let mut kept = self.bucket.lock();
        if let Some((_, bucket)) = kept.as_ref().filter(|(known, _)| *known == access) {
            return Ok(bucket.clone());
        }
        let bucket = Arc::new(self.stored(Bucket::new(
            &self.order.store,
            &access,
            self.world.dialer.clone(),
        ))?);
        *kept = Some((access, bucket.clone()));
        Ok(bucket)
    }

    pub fn key_expires(&self) -> Option<Timestamp> {
        self.access().ok()?.expires()
    }

    /// Whether the key has not begun, ends soon, or has ended. It is tried anyway: the store's clock
    /// decides.
    pub fn key_problem(&self) -> Option<Problem> {
        let secret = &self.order.store.secret;
        if let Some(start) = self.access().ok()?.starts().filter(|it| *it > (self.world.now)()) {
            let message = format!(
                "the {SAS_TOKEN} in Secret {secret} is valid only from {start:.0}. To fix: make \
                 one without a start time"
            );
            return Some(Problem::new(BackupFault::StoreRefused, message));
        }
        let end = self.key_expires()?;
        let (cause, verb) = match end.duration_since((self.world.now)()) {
            left if left > KEY_NOTICE => return None,
            left if left.is_positive() => (BackupFault::StoreKeyExpires, "expires"),
            _ => (BackupFault::StoreRefused, "expired"),
        };
        let message =
            format!("the {SAS_TOKEN} in Secret {secret} {verb} at {end:.0}. To fix: replace it");
        Some(Problem::new(cause, message))
    }

    pub fn stored<T>(&self, answer: Result<T, store::Error>) -> Result<T, BackupError> {
        answer.map_err(|error| match self.key_problem() {
            Some(Problem { cause, message, .. }) if cause == error.cause() => {
                BackupError::new(cause, message)
            }
            _ => BackupError::of_store(&error, &self.order.store),
        })
    }

    /// Batches of one `lane` share a session, and wait for each other.
    pub fn target(&self, at: &SqlAddress, lane: &str) -> Result<Target, BackupError> {
        let file = |path: &str| {
            (self.world.read)(path).map_err(|why| BackupError::passing(format!("{path}: {why}")))
        };
        Ok(Target {
            key: format!("{} {:?} {lane}", at.host, at.address),
            host: at.host.clone(),
            address: at.address.clone(),
            port: 1433,
            authorities: file(&self.order.authorities_file)?.into(),
            login: self.order.login.clone(),
            password: Secret::new(
                String::from_utf8_lossy(&file(&at.password_file)?).trim_end_matches(['\r', '\n']),
            ),
            database: None,
            program: "quorate-backup",
            kept: true,
        })
    }

    pub async fn send(
        &self,
        target: &Target,
        batch: &str,
        within: Duration,
    ) -> Result<Answer, BackupError> {
        Box::pin(self.servers.run(target, batch, within))
            .await
            .map_err(|error| BackupError::of_sql(&error, &self.order.store))
    }

    /// Runs a short batch.
    pub async fn execute(&self, at: &SqlAddress, batch: &str) -> Result<Answer, BackupError> {
        self.send(&self.target(at, "short")?, batch, SHORT).await
    }

    /// Runs a short batch on which nothing depends, and does not wait long for an instance that is
    /// down.
    pub async fn mention(&self, at: &SqlAddress, batch: &str) {
        let _ = timeout(ROLE, self.execute(at, batch)).await;
    }

    pub async fn ask<T>(
        &self,
        at: &SqlAddress,
        batch: &str,
        read: fn(&Answer) -> Result<T, String>,
    ) -> Result<T, BackupError> {
        read(&self.execute(at, batch).await?).map_err(BackupError::unreadable)
    }

    /// The databases of the group on this instance.
    pub async fn databases(
        &self,
        at: &SqlAddress,
    ) -> Result<BTreeMap<DatabaseName, BackupHistory>, BackupError> {
        let mut databases =
            self.ask(at, &probe::databases(&self.order.group), probe::read_databases).await?;
        for (name, database) in databases.iter_mut().filter(|(_, database)| database.has_containers)
        {
            // The backup of a database that cannot be entered fails, and says why.
            match self.ask(at, &probe::size(name), probe::read_size).await {
                Ok(bytes) => database.bytes = bytes,
                Err(error) => {
                    self.say(format!("the size of {name} is estimated: {}", error.message))
                }
            }
        }
        Ok(databases)
    }

    /// Gives an instance the key of the store.
    pub async fn set_credential(&self, at: &SqlAddress, name: &str) -> Result<(), BackupError> {
        let batch =
            url::set_credential(self.order.store.provider, name, &self.access()?.for_sql_server());
        self.execute(at, &batch).await.map(drop)
    }

    /// Takes the key away again after a restore, unless the group's backups use that credential.
    pub async fn drop_reading_credential(&self, at: &SqlAddress, name: &str) {
        if !self.order.keeps_credential {
            self.mention(at, &url::drop_credential(name)).await;
        }
    }

    /// Asks every instance, because one that is cut off may still call itself primary. The newest
    /// epoch counts.
    pub async fn primary(&self) -> Result<(&SqlAddress, Primary), BackupError> {
        let batch = &probe::primary(&self.order.group);
        let asked = self.order.instances.iter().map(|at| async move {
            let answer = self.send(&self.target(at, "role")?, batch, ROLE).await?;
            probe::read_primary(&answer).map_err(BackupError::unreadable)
        });
        let mut primaries = Vec::new();
        let mut why = format!("no reachable instance is the primary of {}", self.order.group);
        for (at, answer) in self.order.instances.iter().zip(join_all(asked).await) {
            match answer {
                Ok(primary) => primaries.extend(primary.map(|primary| (at, primary))),
                Err(error) => why = format!("{why}; {}: {}", at.host, error.message),
            }
        }
        primaries
            .into_iter()
            .max_by_key(|(_, primary)| primary.epoch)
            .ok_or_else(|| BackupError::passing(why))
    }

    /// Runs a statement for as long as it makes progress within `stall`. `progress` receives the
    /// percentage.
    pub async fn long(
        &self,
        at: &SqlAddress,
        lane: &str,
        batch: &str,
        stall: Duration,
        progress: &(dyn Fn(f64) + Sync),
    ) -> Result<Answer, BackupError> {
        let target = self.target(at, lane)?;
        let session = probe::read_session(&self.send(&target, probe::SESSION, SHORT).await?)
            .map_err(BackupError::unreadable)?;
        let watch = async {
            let mut percent = 0.0;
            let mut moved = Instant::now();
            let mut observed = Instant::now();
            while moved.elapsed() < stall && observed.elapsed() < UNOBSERVED {
                sleep(WATCH).await;
                if let Ok(now) = self.ask(at, &probe::progress(session), probe::read_progress).await
                {
                    observed = Instant::now();
                    if now != Some(percent) {
                        (percent, moved) = (now.unwrap_or(percent), observed);
                        progress(percent);
                    }
                }
            }
        };
        tokio::select! {
            biased;
            answer = self.send(&target, batch, ENDLESS) => answer,
            () = watch => Err(BackupError::passing("cancelled for lack of progress")),
        }
    }

    /// Tries a part of a Job again while its error may pass.
    pub async fn patiently<T, F: Future<Output = Result<T, BackupError>>>(
        &self,
        attempt: impl Fn() -> F,
    ) -> Result<T, BackupError> {
        self.for_up_to(PATIENCE, attempt).await
    }

    pub async fn for_up_to<T, F: Future<Output = Result<T, BackupError>>>(
        &self,
        patience: Duration,
        attempt: impl Fn() -> F,
    ) -> Result<T, BackupError> {
        let mut waited = Duration::ZERO;
        let mut reported = String::new();
        loop {
            let began = Instant::now();
            match Box::pin(attempt()).await {
                Err(error) if error.is_transient && waited < patience => {
                    if reported != error.message {
                        self.say(format!("retrying: {}", error.message));
                        reported = error.message;
                    }
                    // Hours of work before a failover do not use up the patience.
                    waited += PAUSE + began.elapsed().min(PATIENCE / 5);
                    sleep(PAUSE).await;
                }
                ended => return ended,
            }
        }
    }
}

/// Refuses versions that cannot reach the store.
pub(super) fn supported(store: &Store, major: u32) -> Result<(), BackupError> {
    let message =
        "S3 needs SQL Server 2022 or later. To fix: use a newer image, or Azure Blob Storage";
    if store.provider.is_s3() && major < 16 {
        Err(BackupError::new(BackupFault::Unsupported, message))
    } else {
        Ok(())
    }
}
