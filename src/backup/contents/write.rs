//! Writes the contents of the group into its line, whenever they change.

use super::{folder, list};
use crate::{
    backup::{
        database::{PrimaryProbe, StreamContext},
        error::{BackupError, BackupResult},
        pod::BackupPod,
    },
    decide::backup::contents::{ContentsFile, Part, replaced},
    model::backup::{BackupFault, Problem},
    sql::backup::contents,
};
use jiff::{SignedDuration, Timestamp};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How often logins and jobs are read at most. A shorter log interval counts instead.
const OBJECT_READ_INTERVAL: Duration = Duration::from_secs(60);
/// A file is written again this often, so that a lifecycle rule which spares the backups spares it.
const RENEWAL_INTERVAL: Duration = Duration::from_hours(7 * 24);

struct Written {
    line: String,
    content: Vec<u8>,
    at: Instant,
}

struct Writer<'a> {
    pod: &'a BackupPod,
    shared: &'a StreamContext<'a>,
    written: BTreeMap<Part, Written>,
    objects_read: Option<Instant>,
}

/// Never returns.
pub(in crate::backup) async fn run(pod: &BackupPod, shared: &StreamContext<'_>) {
    let mut writer = Writer { pod, shared, written: BTreeMap::new(), objects_read: None };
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

impl Writer<'_> {
    async fn write_all(&mut self, line: &str, probe: &PrimaryProbe) -> BackupResult<()> {
        let names = serde_json::json!(Vec::from_iter(probe.databases.keys()));
        self.write(line, Part::Databases, names.to_string().into(), probe).await?;
        let interval = self.shared.policy.log_interval.min(OBJECT_READ_INTERVAL);
        if self.objects_read.is_some_and(|at| at.elapsed() < interval) {
            return Ok(());
        }
        let (pod, kinds) = (self.pod, &self.pod.order.saves);
        // An empty file keeps a restore from taking logins that are no longer kept up to date.
        let mut objects = Some(Default::default());
        if !kinds.is_empty() {
            let answer = pod.execute(&probe.at, &contents::query(&pod.order.group)).await?;
            objects = contents::read(&answer, kinds).map_err(BackupError::unreadable)?;
        }
        if let Some(objects) = objects {
            self.write(line, Part::Objects, contents::encode(objects), probe).await?;
        }
        self.objects_read = Some(Instant::now());
        Ok(())
    }

    async fn write(
        &mut self,
        line: &str,
        part: Part,
        content: Vec<u8>,
        probe: &PrimaryProbe,
    ) -> BackupResult<()> {
        let is_current = |it: &Written| {
            it.line == line && it.content == content && it.at.elapsed() < RENEWAL_INTERVAL
        };
        if self.written.get(&part).is_some_and(is_current) {
            return Ok(());
        }
        let pod = self.pod;
        let (folder, files) = (folder(&pod.order.group), list(pod, &pod.order.group).await?);
        // The last file counts, also if a clock was set back.
        let own = files.iter().filter(|file| file.line == line && file.part == part);
        let after_last = own.map(|file| file.at + SignedDuration::from_millis(1));
        let at = after_last.fold(probe.primary.now, Timestamp::max);
        let file = ContentsFile { line: line.into(), part, at };
        pod.put(&folder, &file.to_string(), content.clone()).await?;
        self.written.insert(part, Written { line: line.into(), content, at: Instant::now() });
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
