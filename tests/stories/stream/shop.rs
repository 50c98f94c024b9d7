//! A [`Site`] with the database `shop`, the pods that work on it, and a client who notes what was
//! acknowledged.

use super::site::{MEMBERS, PASSWORD, SPARE, Site, VERSION, Wire, name, pass, until};
use crate::world::bucket::{Azurite, Bucket};
use jiff::{SignedDuration, Timestamp};
use quorate::{
    backup::{self, BackupMetrics, World},
    decide::backup::receipt::{Catalogue, Receipt, StoredObject, is_folder_of},
    model::{
        GroupName,
        backup::{Provider, *},
        line::Owner,
        schedule::Schedule,
    },
    sql::backup::reports,
};
use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::task::JoinHandle;

pub const VERSION_2019: &str = "15.0.4430.1";
pub const INTERVAL: u64 = 30;
/// A schedule of which no story sees a moment.
pub const NEVER: &str = "7 7 29 2 *";

pub struct Shop {
    site: Site,
    pub world: World,
    pub path: &'static str,
    pub provider: Provider,
    files: Arc<Mutex<BTreeMap<String, String>>>,
    said: Arc<Mutex<Vec<String>>>,
    /// For each row of `shop`, the moment at which it was acknowledged.
    ledger: RefCell<Vec<Timestamp>>,
    copies: Cell<u32>,
}

impl std::ops::Deref for Shop {
    type Target = Site;
    fn deref(&self) -> &Site {
        &self.site
    }
}

/// A pod that is killed when this is dropped.
pub struct Running(pub JoinHandle<JobOutcome>);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.abort();
    }
}

pub fn takes(seconds: u64) -> (Duration, Duration) {
    (Duration::from_secs(seconds), Duration::from_secs(seconds))
}

pub fn stream(schedule: &str, interval: u64) -> PodTask {
    let (log_interval, schedule) =
        (Duration::from_secs(interval), Schedule::new(schedule).unwrap());
    PodTask::Stream(Policy { log_interval, schedule, retention_days: 1 })
}

/// Each pair is the new name and the name in the store.
pub fn restore(pairs: &[(&str, &str)], moment: Option<Timestamp>) -> PodTask {
    let databases = pairs
        .iter()
        .map(|(new, old)| (name(new), vec![Source { moment, ..Source::latest(&name(old)) }]))
        .collect();
    PodTask::Restore(Restore::new(GroupName::new("orders").unwrap(), databases))
}

#[track_caller]
pub fn done(outcome: JobOutcome) -> JobResult {
    let JobOutcome::Done(done) = outcome else { panic!("{outcome:?}") };
    done
}

#[track_caller]
pub fn failed(outcome: JobOutcome, cause: BackupFault, words: &str) {
    assert!(
        matches!(&outcome, JobOutcome::Failed(it) if it.cause == cause && it.message.to_string().contains(words)),
        "{outcome:?}"
    );
}

impl Shop {
    pub async fn new(seed: u64, version: &str) -> Self {
        let site = Site::new(seed, version).await;
        site.add("shop").await;
        site.admit("shop").await;
        let (files, said) = (
            Arc::<Mutex<BTreeMap<String, String>>>::default(),
            Arc::<Mutex<Vec<String>>>::default(),
        );
        let (known, heard, clock) = (files.clone(), said.clone(), site.clock);
        let world = World {
            dialer: Arc::new(Wire(site.net.host("pod"))),
            read: Arc::new(move |path| {
                Ok(known.lock().unwrap().get(path).ok_or("no such file")?.clone().into())
            }),
            now: Arc::new(move || clock.now()),
            say: Arc::new(move |line| {
                println!("{} {line}", clock.now());
                assert!(
                    ![Bucket::KEY, PASSWORD, "sig="].iter().any(|secret| line.contains(secret))
                );
                heard.lock().unwrap().push(line.into());
            }),
            metrics: BackupMetrics::default(),
        };
        let shop = Self {
            site,
            world,
            path: "prod",
            provider: Provider::S3,
            files,
            said,
            ledger: RefCell::default(),
            copies: Cell::new(0),
        };
        shop.set_file("/password", PASSWORD);
        shop.set_file("/ca.crt", &shop.certificate);
        shop.set_file("/store/accessKeyId", Bucket::KEY_ID);
        shop.set_file("/store/secretAccessKey", Bucket::KEY);
        shop.set_file("/store/ca.crt", shop.bucket.ca_pem());
        shop
    }

    /// On SQL Server 2019, with Azurite as its store. `None`: that is not installed.
    pub async fn in_azure() -> Option<(Self, Azurite)> {
        let mut shop = Self::new(1, VERSION_2019).await;
        let azurite = Azurite::beside(&shop.bucket)?;
        shop.provider = Provider::AzureBlob;
        shop.set_file("/store/sasToken", &format!("?{}\n", azurite.token));
        Some((shop, azurite))
    }

    /// With a row, and a backup pod that has taken its first backups.
    pub async fn protected() -> (Self, Running) {
        let shop = Self::new(1, VERSION).await;
        shop.write().await;
        let pod = shop.pod();
        shop.saved().await;
        (shop, pod)
    }

    pub fn set_file(&self, path: &str, content: &str) {
        self.files.lock().unwrap().insert(path.into(), content.into());
    }

    pub fn order(&self, task: PodTask) -> PodOrder {
        let (login, hosts): (_, &[&str]) = match task {
            PodTask::Stream(_) | PodTask::Once { .. } | PodTask::LogBackup => (LOGIN, &MEMBERS),
            PodTask::Restore(_) | PodTask::Import(_) | PodTask::Transfer(_) => {
                ("quorate_admin", &MEMBERS)
            }
            PodTask::Check(_) | PodTask::Drill { .. } => ("sa", &[SPARE]),
        };
        let host = if self.provider.is_s3() { Bucket::ENDPOINT } else { Azurite::ENDPOINT };
        let [endpoint, bucket, region, path, secret] =
            [host, Bucket::NAME, Bucket::REGION, self.path, "key"].map(String::from);
        let instance = |host: &&str| SqlAddress {
            host: (*host).into(),
            address: None,
            password_file: "/password".into(),
        };
        PodOrder {
            certificates: vec![],
            encrypts_with: None,
            predecessor: None,
            saves: vec![],
            max_objects: None,
            keeps_credential: !self.provider.is_s3(),
            group: GroupName::new("orders").unwrap(),
            owner: Some(Owner { namespace: "shop".into(), uid: "1".into() }),
            store: Store { provider: self.provider, endpoint, bucket, region, path, secret },
            instances: hosts.iter().map(instance).collect(),
            login: login.into(),
            authorities_file: "/ca.crt".into(),
            task,
        }
    }

    pub fn spawn(&self, task: PodTask) -> Running {
        Running(tokio::spawn(backup::run(self.order(task), self.world.clone())))
    }

    pub fn pod(&self) -> Running {
        self.spawn(stream(NEVER, INTERVAL))
    }

    pub async fn job(&self, task: PodTask) -> JobOutcome {
        (&mut self.spawn(task).0).await.unwrap()
    }

    /// How many lines of the pods' logs have these words.
    pub fn said(&self, words: &str) -> usize {
        self.said.lock().unwrap().iter().filter(|line| line.contains(words)).count()
    }

    /// Adds a row. Returns a moment after it, and before whatever comes next.
    pub async fn write(&self) -> Timestamp {
        let id = self.ledger.borrow().len();
        self.sql(&format!(
            "IF NOT EXISTS (SELECT 1 FROM shop.dbo.t WHERE id = {id}) INSERT INTO shop.dbo.t \
             VALUES ({id})"
        ))
        .await;
        self.ledger.borrow_mut().push(self.clock.now());
        pass(1).await;
        self.clock.now() - SignedDuration::from_millis(500)
    }

    pub async fn reports(&self) -> BTreeMap<quorate::model::DatabaseName, BackupReport> {
        reports::read(&self.sql(reports::ALL).await).unwrap()
    }

    pub async fn report(
        &self,
        database: &str,
        what: &str,
        holds: impl Fn(&Coverage) -> bool,
    ) -> Coverage {
        until(what, async || match self.reports().await.remove(&name(database))? {
            BackupReport::Protection(report) => Some(report).filter(&holds),
            BackupReport::Restoring { .. } => None,
        })
        .await
    }

    /// Waits until everything up to now is in the store.
    pub async fn saved(&self) -> Coverage {
        let now = Some(self.clock.now());
        self.report("shop", "saved", |report| report.problem.is_none() && report.to >= now).await
    }

    /// Waits for a problem or a warning, and returns its message.
    pub async fn told(&self, cause: BackupFault) -> String {
        let find = |report: &Coverage| {
            report.problem.iter().chain(&report.warnings).find(|it| it.cause == cause).cloned()
        };
        find(&self.report("shop", &format!("{cause:?}"), |report| find(report).is_some()).await)
            .unwrap()
            .message
            .to_string()
    }

    /// The folder of `shop` in the store's path, and what is in it.
    pub fn catalogue(&self) -> (String, Catalogue) {
        let keys = self.bucket.keys();
        let all = keys.iter().filter_map(|key| key.strip_prefix(self.path)?[1..].rsplit_once('/'));
        let own: Vec<_> = all.filter(|(folder, _)| is_folder_of(folder, &name("shop"))).collect();
        let objects = own.iter().map(|(_, name)| StoredObject {
            name: (*name).into(),
            bytes: 0,
            stored: Timestamp::UNIX_EPOCH,
        });
        (
            own.first().map_or("", |(folder, _)| folder).into(),
            Catalogue::new(&objects.collect::<Vec<_>>()),
        )
    }

    /// The backups of `shop` that have files.
    pub fn backups(&self, kind: BackupKind) -> Vec<Receipt> {
        let mut all = self.catalogue().1.receipts;
        all.retain(|receipt| receipt.files.kind == kind && !receipt.is_idle());
        all.dedup_by_key(|receipt| receipt.files.clone());
        all.sort_by_key(|receipt| receipt.began);
        all
    }

    pub fn key(&self, receipt: &Receipt) -> String {
        format!("{}/{}/{}", self.path, self.catalogue().0, receipt.files.stem)
    }

    pub async fn rows(&self, database: &str) -> Vec<i32> {
        let answer = self
            .sql(&format!("SELECT id FROM {}.dbo.t ORDER BY id", name(database).quoted()))
            .await;
        answer[0].iter().map(|row| row.get(0).unwrap()).collect()
    }

    pub fn acknowledged(&self, by: Option<Timestamp>) -> Vec<i32> {
        (0..self.ledger.borrow().iter().filter(|at| by.is_none_or(|by| **at <= by)).count() as i32)
            .collect()
    }

    /// Restores `shop` beside itself, and compares it with the ledger.
    pub async fn goes_back(&self, moment: Option<Timestamp>) {
        let copy = format!("copy{}", self.copies.replace(self.copies.get() + 1));
        done(self.job(restore(&[(&copy, "shop")], moment)).await);
        assert_eq!(self.rows(&copy).await, self.acknowledged(moment), "as of {moment:?}");
        self.sql(&format!(
            "DROP DATABASE {copy}; DELETE FROM dbo.quorate_backup WHERE name = N'{copy}'"
        ))
        .await;
    }

    /// Writes once more, and checks that there is no hole and that these moments and the last one
    /// can be restored.
    pub async fn is_whole(&self, moments: &[Timestamp]) {
        self.write().await;
        assert_eq!(self.saved().await.holes, []);
        for moment in moments.iter().copied().map(Some).chain([None]) {
            self.goes_back(moment).await;
        }
    }

    pub fn metric(&self, series: &str) -> u64 {
        let text = self.world.metrics.text().unwrap();
        let value =
            text.lines().find_map(|line| line.strip_prefix(&format!("quorate_backup_{series} ")));
        value.unwrap_or_else(|| panic!("{text}")).parse().unwrap()
    }

    pub fn unprotected(&self) -> u64 {
        self.metric("unprotected_seconds{group=\"orders\"}")
    }
}
