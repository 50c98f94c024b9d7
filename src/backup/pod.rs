//! A pod's access to the SQL Server instances and the object store. Mounted Secrets are read again
//! for each use, because they can change while the pod runs.

use super::{
    BackupMetrics,
    error::{BackupError, BackupResult},
};
use crate::{
    decide::backup::{
        due::{BackupHistory, Primary},
        receipt::StoredObject,
    },
    model::{
        DatabaseName, Message,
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

/// How long an instance may take to report its role, or to run a best-effort batch.
const ROLE_QUERY_TIMEOUT: Duration = Duration::from_secs(3);
const SHORT_BATCH_TIMEOUT: Duration = Duration::from_secs(30);
/// In effect no timeout: longer than any BACKUP, RESTORE or DBCC takes.
pub(super) const LONG_STATEMENT_TIMEOUT: Duration = Duration::from_hours(30 * 24);
/// Time between two queries for the progress of a long statement.
const PROGRESS_POLL_INTERVAL: Duration = Duration::from_secs(10);
/// A long statement is cancelled when its progress could not be read for this long.
const PROGRESS_POLL_TIMEOUT: Duration = Duration::from_mins(2);
/// How long a Job retries after transient errors.
const JOB_RETRY_TIMEOUT: Duration = Duration::from_mins(5);
const JOB_RETRY_DELAY: Duration = Duration::from_secs(3);

/// The warning about the store's SAS token begins this long before the token expires.
const KEY_EXPIRY_WARNING_PERIOD: SignedDuration = SignedDuration::from_hours(14 * 24);

type ReadFile = dyn Fn(&str) -> Result<Vec<u8>, String> + Send + Sync;

/// The pod's network, files, clock, log and metrics. Tests replace them.
#[derive(Clone)]
pub struct World {
    pub dialer: Arc<dyn Dial>,
    /// Reads the file at a path.
    pub read: Arc<ReadFile>,
    pub now: Arc<dyn Fn() -> Timestamp + Send + Sync>,
    /// Writes a line to the pod's log.
    pub say: Arc<dyn Fn(&str) + Send + Sync>,
    pub metrics: BackupMetrics,
}

pub(super) struct BackupPod {
    pub order: PodOrder,
    /// Where the Secret of the store is mounted.
    store_folder: &'static str,
    pub world: World,
    /// A message for each half-restored database that this pod has dropped.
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

    /// A copy of this `BackupPod` that accesses the store of `spec.backup` instead of the import's
    /// source store.
    pub fn for_own_store(&self, store: Store) -> Self {
        let order = PodOrder { store, ..self.order.clone() };
        Self { store_folder: OWN_STORE_FOLDER, ..Self::new(order, self.world.clone()) }
    }

    pub fn log(&self, line: impl AsRef<str>) {
        (self.world.say)(line.as_ref());
    }

    fn credentials(&self) -> BackupResult<StoreCredentials> {
        let file = |key: &str| {
            (self.world.read)(&format!("{}/{key}", self.store_folder)).unwrap_or_default()
        };
        let Store { provider, secret, .. } = &self.order.store;
        StoreCredentials::read(*provider, file).map_err(|why| {
            BackupError::new(BackupFault::StoreRefused, format!("Secret {secret} {why}"))
        })
    }

    pub fn bucket(&self) -> BackupResult<Arc<Bucket>> {
        let credentials = self.credentials()?;
        let mut kept = self.bucket.lock();
        if let Some((_, bucket)) = kept.as_ref().filter(|(known, _)| *known == credentials) {
            return Ok(bucket.clone());
        }
        let bucket = Bucket::new(&self.order.store, &credentials, self.world.dialer.clone());
        let bucket = Arc::new(self.map_store_error(bucket)?);
        *kept = Some((credentials, bucket.clone()));
        Ok(bucket)
    }

    /// All objects in a folder of the store.
    pub async fn list(&self, folder: &str) -> BackupResult<Vec<StoredObject>> {
        self.map_store_error(self.bucket()?.list(folder, |_| true).await)
    }

    pub async fn put(&self, folder: &str, name: &str, content: Vec<u8>) -> BackupResult<()> {
        self.map_store_error(self.bucket()?.put(folder, name, content).await)
    }

    pub fn key_expires(&self) -> Option<Timestamp> {
        self.credentials().ok()?.expires()
    }

    /// Returns a problem if the Azure SAS token is not valid yet, expires soon, or has expired. The
    /// token is used anyway, because the pod's clock may differ from the store's.
    pub fn key_problem(&self) -> Option<Problem> {
        let secret = &self.order.store.secret;
        if let Some(start) =
            self.credentials().ok()?.starts().filter(|start| *start > (self.world.now)())
        {
            let message = Message::with_remedy(
                format!("the {SAS_TOKEN} in Secret {secret} is valid only from {start:.0}"),
                "make one without a start time",
            );
            return Some(Problem::new(BackupFault::StoreRefused, message));
        }
        let end = self.key_expires()?;
        let (cause, verb) = match end.duration_since((self.world.now)()) {
            left if left > KEY_EXPIRY_WARNING_PERIOD => return None,
            left if left.is_positive() => (BackupFault::StoreKeyExpires, "expires"),
            _ => (BackupFault::StoreRefused, "expired"),
        };
        let what = format!("the {SAS_TOKEN} in Secret {secret} {verb} at {end:.0}");
        Some(Problem::new(cause, Message::with_remedy(what, "replace it")))
    }

    /// Converts an error of the object store. If the cause is a SAS token that has expired or is
    /// not valid yet, the message says so.
    pub fn map_store_error<T>(&self, answer: Result<T, store::Error>) -> BackupResult<T> {
        answer.map_err(|error| match self.key_problem() {
            Some(Problem { cause, message, .. }) if cause == error.cause() => {
                BackupError::new(cause, message)
            }
            _ => BackupError::of_store(&error, &self.order.store),
        })
    }

    /// The connection settings for an instance. `lane` names the SQL session: batches that pass the
    /// same name share one connection, and run one after another.
    pub fn target(&self, at: &SqlAddress, lane: &str) -> BackupResult<Target> {
        let file = |path: &str| {
            (self.world.read)(path).map_err(|why| BackupError::transient(format!("{path}: {why}")))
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
    ) -> BackupResult<Answer> {
        Box::pin(self.servers.run(target, batch, within))
            .await
            .map_err(|error| BackupError::of_sql(&error, &self.order.store))
    }

    /// Runs a T-SQL batch that is expected to finish within `SHORT_BATCH_TIMEOUT`.
    pub async fn execute(&self, at: &SqlAddress, batch: &str) -> BackupResult<Answer> {
        self.send(&self.target(at, "short")?, batch, SHORT_BATCH_TIMEOUT).await
    }

    /// Runs a short batch and ignores errors, with a short timeout in case the instance is down.
    pub async fn execute_best_effort(&self, at: &SqlAddress, batch: &str) {
        let _ = timeout(ROLE_QUERY_TIMEOUT, self.execute(at, batch)).await;
    }

    /// Runs a best-effort batch on all instances at once.
    pub async fn execute_everywhere(&self, batch: &str) {
        join_all(self.order.instances.iter().map(|at| self.execute_best_effort(at, batch))).await;
    }

    pub async fn query<T>(
        &self,
        at: &SqlAddress,
        batch: &str,
        read: fn(&Answer) -> Result<T, String>,
    ) -> BackupResult<T> {
        read(&self.execute(at, batch).await?).map_err(BackupError::unreadable)
    }

    /// The databases of the group on this instance.
    pub async fn databases(
        &self,
        at: &SqlAddress,
    ) -> BackupResult<BTreeMap<DatabaseName, BackupHistory>> {
        let mut databases =
            self.query(at, &probe::databases(&self.order.group), probe::read_databases).await?;
        for (name, database) in databases.iter_mut().filter(|(_, database)| database.has_containers)
        {
            // An inaccessible database keeps its estimated size. Its backup will fail and report
            // the cause.
            match self.query(at, &probe::size(name), probe::read_size).await {
                Ok(bytes) => database.bytes = bytes,
                Err(error) => self.log(format!("the size of {name} is estimated: {}", error)),
            }
        }
        Ok(databases)
    }

    /// SQL Server 2019 takes a SAS of at most 256 characters (SQL Server docs, "SQL Server backup to
    /// URL for Azure Blob Storage").
    pub fn check_key_length(&self, major: u32) -> BackupResult<()> {
        let length = self.credentials()?.for_sql_server().reveal().len();
        let Store { provider, secret, .. } = &self.order.store;
        if provider.is_s3() || major > 15 || length <= 256 {
            return Ok(());
        }
        let message = Message::with_remedy(
            format!(
                "the {SAS_TOKEN} in Secret {secret} has {length} characters, and SQL Server 2019 \
                 takes 256"
            ),
            "sign it with the account key, not with a user delegation key",
        );
        Err(BackupError::new(BackupFault::StoreRefused, message))
    }

    /// Creates or updates the SQL Server credential with the store's key on an instance.
    pub async fn set_credential(&self, at: &SqlAddress, name: &str) -> BackupResult<()> {
        let key = self.credentials()?.for_sql_server();
        let batch = url::set_credential(self.order.store.provider, name, &key);
        self.execute(at, &batch).await.map(drop)
    }

    /// Drops the SQL Server credential with which a restore read the store on all instances, unless
    /// the group's backups use the same credential.
    pub async fn drop_reading_credential(&self, name: &str) {
        if !self.order.keeps_credential {
            self.execute_everywhere(&url::drop_credential(name)).await;
        }
    }

    /// Finds the primary. Every instance is queried, because a partitioned former primary may still
    /// report that role. Of several primaries, the one with the highest epoch is returned.
    pub async fn primary(&self) -> BackupResult<(&SqlAddress, Primary)> {
        let batch = &probe::primary(&self.order.group);
        let asked = self.order.instances.iter().map(|at| async move {
            let answer = self.send(&self.target(at, "role")?, batch, ROLE_QUERY_TIMEOUT).await?;
            probe::read_primary(&answer).map_err(BackupError::unreadable)
        });
        let mut primaries = Vec::new();
        let mut why = format!("no reachable instance is the primary of {}", self.order.group);
        for (at, answer) in self.order.instances.iter().zip(join_all(asked).await) {
            match answer {
                Ok(primary) => primaries.extend(primary.map(|primary| (at, primary))),
                Err(error) => why = format!("{why}; {}: {error}", at.host),
            }
        }
        primaries
            .into_iter()
            .max_by_key(|(_, primary)| primary.epoch)
            .ok_or_else(|| BackupError::transient(why))
    }

    /// Runs a BACKUP or RESTORE, and cancels the statement if it does no work for
    /// `stall`. `progress` receives the percentage.
    pub async fn execute_long(
        &self,
        at: &SqlAddress,
        lane: &str,
        batch: &str,
        stall: Duration,
        progress: &(dyn Fn(f64) + Sync),
    ) -> BackupResult<Answer> {
        let target = self.target(at, lane)?;
        let answer = self.send(&target, probe::SESSION, SHORT_BATCH_TIMEOUT).await?;
        let session = probe::read_session(&answer).map_err(BackupError::unreadable)?;
        let watch = async {
            let mut last = (0.0, 0);
            let mut progressed = Instant::now();
            let mut observed = Instant::now();
            while progressed.elapsed() < stall && observed.elapsed() < PROGRESS_POLL_TIMEOUT {
                sleep(PROGRESS_POLL_INTERVAL).await;
                if let Ok(now) =
                    self.query(at, &probe::progress(session), probe::read_progress).await
                {
                    observed = Instant::now();
                    if now != Some(last) {
                        last = now.unwrap_or(last);
                        progressed = observed;
                        progress(last.0);
                    }
                }
            }
        };
        tokio::select! {
            biased;
            answer = self.send(&target, batch, LONG_STATEMENT_TIMEOUT) => answer,
            () = watch => Err(BackupError::transient("cancelled for lack of progress")),
        }
    }

    /// Retries `attempt` after transient errors, for up to [`JOB_RETRY_TIMEOUT`].
    pub async fn retry<T, F: Future<Output = BackupResult<T>>>(
        &self,
        attempt: impl Fn() -> F,
    ) -> BackupResult<T> {
        self.retry_for(JOB_RETRY_TIMEOUT, attempt).await
    }

    pub async fn retry_for<T, F: Future<Output = BackupResult<T>>>(
        &self,
        limit: Duration,
        attempt: impl Fn() -> F,
    ) -> BackupResult<T> {
        let mut waited = Duration::ZERO;
        let mut reported = Message::default();
        loop {
            let began = Instant::now();
            match Box::pin(attempt()).await {
                Err(error) if error.is_transient && waited < limit => {
                    if reported != error.message {
                        self.log(format!("retrying: {}", error));
                        reported = error.message;
                    }
                    // Each attempt uses up at most a minute of the retry budget. An attempt that a
                    // failover interrupts after hours is therefore still retried.
                    waited += JOB_RETRY_DELAY + began.elapsed().min(JOB_RETRY_TIMEOUT / 5);
                    sleep(JOB_RETRY_DELAY).await;
                }
                ended => return ended,
            }
        }
    }
}

/// Refuses S3 on SQL Server versions before 2022, which cannot use it.
pub(super) fn supported(store: &Store, major: u32) -> BackupResult<()> {
    if store.provider.is_s3() && major < 16 {
        let what = "S3 needs SQL Server 2022 or later";
        let remedy = "use a newer image, or Azure Blob Storage";
        return Err(BackupError::with_remedy(BackupFault::Unsupported, what, remedy));
    }
    Ok(())
}
