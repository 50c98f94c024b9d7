//! Writes the contents of the group into its line, whenever they change.

use super::{folder, list, seal::seal};
use crate::{
    backup::{
        database::{PrimaryProbe, StreamContext},
        error::{BackupError, BackupResult},
        pod::BackupPod,
    },
    decide::backup::contents::{ContentsFile, ContentsPart, replaced},
    model::backup::{BackupFault, Problem, SEALING_FOLDER, SEALING_KEY},
    sql::backup::contents,
};
use jiff::{SignedDuration, Timestamp};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How often logins and jobs are read at most. A shorter log interval counts instead.
const OBJECT_READ_INTERVAL: Duration = Duration::from_secs(60);
/// A file is written again this often, so that a lifecycle rule which spares the backups spares it.
const RENEWAL_INTERVAL: Duration = Duration::from_hours(7 * 24);
/// Within this time the operator has derived the key, and the kubelet has brought it to the pod.
const KEY_TIMEOUT: Duration = Duration::from_secs(180);

struct Written {
    line: String,
    content: Vec<u8>,
    /// When it is due to be written again.
    until: Instant,
}

struct ContentsWriter<'a> {
    pod: &'a BackupPod,
    shared: &'a StreamContext<'a>,
    written: BTreeMap<ContentsPart, Written>,
    objects_read: Option<Instant>,
    /// The key that seals logins and jobs, as it was read last.
    key: Option<Vec<u8>>,
    began: Instant,
}

/// Never returns.
pub(in crate::backup) async fn run(pod: &BackupPod, shared: &StreamContext<'_>) {
    let mut writer = ContentsWriter {
        pod,
        shared,
        written: BTreeMap::new(),
        objects_read: None,
        key: None,
        began: Instant::now(),
    };
    let mut probes = shared.observed.subscribe();
    while probes.changed().await.is_ok() {
        let (probe, line) = (probes.borrow().clone(), shared.line.borrow().clone());
        let Some((probe, line)) = probe.zip(line) else { continue };
        let failure = writer.write_all(&line, &probe).await.err().filter(|it| !it.is_transient);
        *shared.contents_failure.lock() = failure.map(|error| {
            let why = error.problem(BackupFault::BackupFailed).message;
            let why = why.prefixed("the list of databases, logins and jobs is not saved: ");
            Problem::new(BackupFault::ContentsNotSaved, why)
        });
    }
}

impl ContentsWriter<'_> {
    async fn write_all(&mut self, line: &str, probe: &PrimaryProbe) -> BackupResult<()> {
        let names = serde_json::json!(Vec::from_iter(probe.databases.keys()));
        self.write(line, ContentsPart::Databases, names.to_string().into(), probe).await?;
        let interval = self.shared.policy.log_interval.min(OBJECT_READ_INTERVAL);
        if self.objects_read.is_some_and(|at| at.elapsed() < interval) {
            return Ok(());
        }
        let (pod, kinds) = (self.pod, &self.pod.order.saves);
        let mut objects = Some(Default::default());
        if !kinds.is_empty() {
            let answer = pod.execute(&probe.at, &contents::query(&pod.order.group)).await?;
            objects = contents::read(&answer, kinds).map_err(BackupError::unreadable)?;
        }
        if let Some(objects) = objects {
            let file = self.sealed(contents::encode(objects))?;
            self.write(line, ContentsPart::Objects, file, probe).await?;
        }
        self.objects_read = Some(Instant::now());
        Ok(())
    }

    /// The key is missing for a while after each start of an operator.
    fn sealed(&mut self, plain: Vec<u8>) -> BackupResult<Vec<u8>> {
        if self.pod.order.certificates.is_empty() || self.pod.order.saves.is_empty() {
            return Ok(plain);
        }
        let key = (self.pod.world.read)(&format!("{SEALING_FOLDER}/{SEALING_KEY}")).ok();
        self.key = key.filter(|key| !key.is_empty()).or(self.key.take());
        self.key.as_ref().and_then(|key| seal(key, plain)).ok_or_else(|| {
            let why =
                "the certificate that seals it has not been read; see condition KeysAvailable";
            match self.began.elapsed() < KEY_TIMEOUT {
                true => BackupError::transient(why),
                false => BackupError::new(BackupFault::BackupFailed, why),
            }
        })
    }

    async fn write(
        &mut self,
        line: &str,
        part: ContentsPart,
        content: Vec<u8>,
        probe: &PrimaryProbe,
    ) -> BackupResult<()> {
        let is_current =
            |it: &Written| it.line == line && it.content == content && Instant::now() < it.until;
        if self.written.get(&part).is_some_and(is_current) {
            return Ok(());
        }
        let pod = self.pod;
        let (folder, files) = (folder(&pod.order.group), list(pod, &pod.order.group).await?);
        // The last file counts, also if a clock was set back.
        let own = files.iter().filter(|file| file.line == line && file.part == part);
        let after_last = own.clone().map(|file| file.at + SignedDuration::from_millis(1));
        let at = after_last.fold(probe.primary.now, Timestamp::max);
        let last = own.max_by_key(|file| file.at);
        let age = last.map(|file| probe.primary.now.duration_since(file.at).unsigned_abs());
        // A pod that starts usually finds what it would write.
        if let Some((last, age)) = last.zip(age).filter(|(_, age)| *age < RENEWAL_INTERVAL)
            && pod.bucket()?.get(&folder, &last.to_string()).await.is_ok_and(|it| it == content)
        {
            let until = Instant::now() + (RENEWAL_INTERVAL - age);
            self.written.insert(part, Written { line: line.into(), content, until });
            return Ok(());
        }
        let until = Instant::now() + RENEWAL_INTERVAL;
        // An empty file only keeps a restore from taking logins that are no longer saved.
        let is_needless = part == ContentsPart::Objects
            && pod.order.saves.is_empty()
            && files.iter().all(|file| file.part != part);
        if is_needless {
            self.written.insert(part, Written { line: line.into(), content, until });
            return Ok(());
        }
        let file = ContentsFile { line: line.into(), part, at };
        pod.put(&folder, &file.to_string(), content.clone()).await?;
        self.written.insert(part, Written { line: line.into(), content, until });
        // The oldest full backup may be more than a week older than the retention.
        let days = i64::from(self.shared.policy.retention_days) + 9;
        let horizon = probe.primary.now - SignedDuration::from_hours(24 * days);
        for old in replaced(&files, &file, horizon) {
            if let Err(error) = pod.bucket()?.delete(&folder, &old.to_string()).await {
                pod.log(format!("{folder}/{old} stays: {error}"));
                break;
            }
        }
        Ok(())
    }
}
