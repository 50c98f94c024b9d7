//! One database's folder in the object store. A backup is written first and its manifest last,
//! because restores and retention take a manifest as proof of a complete backup.

use super::{
    ends,
    error::{BackupError, BackupResult},
    keys,
    pod::{BackupPod, supported},
};
use crate::{
    decide::backup::{
        chain::Chain,
        due::{self, BackupHistory, Primary},
        receipt::{
            self, Catalogue, EPOCHS_PER_ERA, Files, Header, MAX_STRIPES, Orphan, Receipt,
            StoredObject,
        },
    },
    model::{
        DatabaseName,
        backup::{BackupFault, BackupKind, SqlAddress, size_in_words},
    },
    sql::backup::{
        take,
        url::{MAX_URL_LENGTH, Media, writing_credential},
    },
    store,
};
use std::time::Duration;
use tokio::time::sleep;

/// A backup that makes no progress for this long is cancelled.
const BACKUP_STALL_TIMEOUT: Duration = Duration::from_mins(10);
/// How often the pod checks for a failover while a backup runs.
const ELECTION_POLL_INTERVAL: Duration = Duration::from_secs(3);
/// How long SQL Server may take to read the header or file list of a backup.
pub(super) const HEADER_READ_TIMEOUT: Duration = Duration::from_mins(2);

pub(super) struct Folder<'a> {
    pub pod: &'a BackupPod,
    pub name: DatabaseName,
    pub line: String,
    pub path: String,
    credential: String,
}

/// File names for a new backup, with a random suffix. If two pods pick the same name, SQL Server
/// refuses to overwrite the file.
pub(super) fn new_files(primary: &Primary, kind: BackupKind, stripes: u32) -> Files {
    let mut random = [0; 2];
    let _ = aws_lc_rs::rand::fill(&mut random);
    Files::new(primary.now, kind, primary.epoch, stripes, u16::from_le_bytes(random))
}

/// The manifest of a backup that this primary has just taken.
pub(super) fn new_receipt(primary: &Primary, files: Files, header: &Header) -> Receipt {
    Receipt { forced: primary.forced == Some(files.epoch), ..Receipt::new(files, header) }
}

/// Deletes objects of a database's folder in this order. Stops at the first error, so that no backup
/// file is deleted while its manifest remains.
pub(super) async fn delete_all(pod: &BackupPod, path: &str, names: &[String]) -> BackupResult<()> {
    for object in names {
        // Manifests are deleted first, so a backup file here is unused and its Azure lease may
        // be broken. A lease on a manifest is respected, because SQL Server never leases one.
        let deleted = match object.ends_with(".json") {
            true => pod.bucket()?.delete(path, object).await,
            false => pod.bucket()?.delete_leftover(path, object).await,
        };
        let (what, remedy) = match deleted {
            Ok(()) => continue,
            Err(store::Error::Leased) => {
                (format!("{path}/{object} is leased"), "release the lease")
            }
            Err(error) if error.cause() == BackupFault::StoreRefused => (
                format!("the object store {error}"),
                "give the key delete permission, or raise retentionDays above the bucket's lock \
                 period",
            ),
            failed => return pod.map_store_error(failed),
        };
        return Err(BackupError::with_remedy(BackupFault::RetentionFailed, what, remedy));
    }
    Ok(())
}

impl<'a> Folder<'a> {
    pub fn new(
        pod: &'a BackupPod,
        line: &str,
        name: &DatabaseName,
        database: &BackupHistory,
    ) -> Self {
        let path = receipt::folder(&pod.order.group, line, name, &database.id);
        let credential = writing_credential(&pod.order.store, &pod.order.group, line);
        Self { pod, name: name.clone(), line: line.into(), path, credential }
    }

    fn media(&self, files: &Files) -> Media {
        Media::new(&self.pod.order.store, &self.path, &files.names())
    }

    /// Runs BACKUP TO URL, and retries with more stripes if a file is too large for the store.
    /// Restores ignore the backup until [`Self::write_manifest`] has written its manifest.
    pub async fn take(
        &self,
        at: &SqlAddress,
        primary: &Primary,
        database: &BackupHistory,
        kind: BackupKind,
    ) -> BackupResult<(Receipt, Header)> {
        supported(&self.pod.order.store, primary.major)?;
        let pod = self.pod;
        pod.check_key_length(primary.major)?;
        let what = format!("{kind} backup of {}", self.name);
        pod.set_credential(at, &self.credential).await?;
        let bytes =
            if kind == BackupKind::Log { database.pressure.unsaved } else { database.bytes };
        let keys = keys::for_backup(pod, at, &self.name).await?;
        let mut stripes = due::stripes(bytes);
        loop {
            let files = new_files(primary, kind, stripes);
            let media = self.media(&files);
            if media.is_too_long() {
                let why = format!("{what}: its URL exceeds {MAX_URL_LENGTH} characters");
                let remedy = "use a shorter path";
                return Err(BackupError::with_remedy(BackupFault::Unsupported, why, remedy));
            }
            let batch = take::backup(
                &pod.order.group,
                primary.epoch % EPOCHS_PER_ERA,
                &self.name,
                kind,
                &media,
                bytes,
                keys.encrypts_with.as_deref(),
            );
            let backup =
                Box::pin(pod.execute_long(at, &what, &batch, BACKUP_STALL_TIMEOUT, &|_| ()));
            let answer = tokio::select! {
                biased;
                answer = backup => answer,
                () = self.election_after(primary.epoch) => {
                    Err(BackupError::transient("cancelled for a primary change"))
                }
            };
            match answer {
                Ok(answer) => {
                    let mut header = take::read_backup(&answer).map_err(BackupError::unreadable)?;
                    header.broker = Some(database.is_broker_enabled);
                    header.certificates = keys.needed;
                    let size = size_in_words(header.bytes);
                    let seconds = header.ended.duration_since(header.began).as_secs_f64();
                    let place = format!("{}/{}", self.path, files.stem);
                    pod.log(format!("{what}: {size} in {seconds:.1} s to {place}"));
                    return Ok((new_receipt(primary, files, &header), header));
                }
                Err(error)
                    if error.is_too_large(pod.order.store.provider, bytes / u64::from(stripes))
                        && stripes < MAX_STRIPES =>
                {
                    stripes = MAX_STRIPES.min(stripes * 2)
                }
                // The unique file name is removed from the error, so that every retry reports the
                // same message.
                Err(error) => {
                    let error = error.map_cause(|cause| cause.replace(&files.stem, ".."));
                    return Err(error.during(what));
                }
            }
        }
    }

    /// Returns once an election above `epoch` has begun, so that the caller can cancel its backup,
    /// which might block the primary's demotion. An election stores its epoch on the primary before
    /// the demotion.
    async fn election_after(&self, epoch: u64) {
        loop {
            sleep(ELECTION_POLL_INTERVAL).await;
            if Box::pin(self.pod.primary()).await.is_ok_and(|(_, now)| now.epoch > epoch) {
                return;
            }
        }
    }

    /// Writes a backup's manifest. `header` is `None` for a log backup that was skipped because the
    /// database was idle.
    pub async fn write_manifest(
        &self,
        receipt: &Receipt,
        header: Option<&Header>,
    ) -> BackupResult<()> {
        let content = serde_json::to_vec(&header).unwrap_or_default();
        self.pod.put(&self.path, &receipt.name(), content).await
    }

    pub async fn list(&self) -> BackupResult<Catalogue> {
        Ok(Catalogue::new(&self.pod.list(&self.path).await?))
    }

    /// The end of the restore chain, with the last log backup if the folder has one.
    pub async fn recent(&self, primary: &Primary) -> BackupResult<Chain> {
        let has_log = |objects: &[StoredObject], since| {
            let chain = Chain::new(&Catalogue::new(objects).receipts);
            chain.last_log().is_some_and(|log| log.written() >= since)
        };
        let now = primary.now.min((self.pod.world.now)());
        let objects = ends::recent(self.pod, &self.path, now, has_log).await?;
        Ok(Chain::new(&Catalogue::new(&objects).receipts))
    }

    /// Reads the header of a backup, and fails if the backup is incomplete. An S3 object appears
    /// only when complete. A failed backup to Azure may leave a partial blob with a valid header,
    /// so blobs need RESTORE VERIFYONLY.
    async fn header_of_complete(&self, at: &SqlAddress, files: &Files) -> BackupResult<Header> {
        let pod = self.pod;
        let media = self.media(files);
        if !pod.order.store.provider.is_s3() {
            let batch = take::verify(&media);
            Box::pin(pod.execute_long(at, &self.path, &batch, BACKUP_STALL_TIMEOUT, &drop)).await?;
        }
        let target = pod.target(at, &self.path)?;
        let answer = pod.send(&target, &take::header(&media), HEADER_READ_TIMEOUT).await?;
        take::read_header(&answer).map_err(BackupError::unreadable)
    }

    /// Lists the folder, and writes the missing manifest of each complete backup. A failover or a
    /// killed pod can leave a backup without a manifest.
    pub async fn refresh(&self, at: &SqlAddress) -> BackupResult<Catalogue> {
        let pod = self.pod;
        let catalogue = self.list().await?;
        let mut changed = false;
        // On Azure, only log backups get a missing manifest written: verifying a data backup would
        // take as long as taking a new one.
        let may_count = |orphan: &&Orphan| {
            orphan.whole
                && (pod.order.store.provider.is_s3()
                    || orphan.files.kind == BackupKind::Log && orphan.bytes > 0)
        };
        for Orphan { files, .. } in catalogue.orphans.iter().filter(may_count) {
            pod.set_credential(at, &self.credential).await?;
            let place = format!("{}/{}", self.path, files.stem);
            match self.header_of_complete(at, files).await {
                Ok(header) => {
                    self.write_manifest(&Receipt::new(files.clone(), &header), Some(&header))
                        .await?;
                    pod.log(format!("wrote the missing backup manifest for {place}"));
                    changed = true;
                }
                // An unreadable file must not block all later backups. The next listing retries the
                // file.
                Err(error) => {
                    pod.log(format!("cannot write a backup manifest for {place}: {error}"))
                }
            }
        }
        if changed { self.list().await } else { Ok(catalogue) }
    }
}
