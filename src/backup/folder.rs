//! The folder of one database in the store: backups go into it, and then their receipts.

use super::{
    error::BackupError,
    keys,
    pod::{BackupPod, supported},
};
use crate::{
    decide::backup::{
        due::{self, BackupHistory, Primary},
        receipt::{self, Catalogue, EPOCHS, Files, Header, MOST_STRIPES, Orphan, Receipt},
    },
    model::{
        DatabaseName,
        backup::{BackupFault, BackupKind, SqlAddress, size_in_words},
    },
    sql::backup::{
        take,
        url::{LONGEST_URL, Media, writing_credential},
    },
};
use std::time::Duration;
use tokio::time::sleep;

/// A backup that stands still for so long is cancelled.
const STALL: Duration = Duration::from_mins(10);
/// How often a running backup asks whether there is an election.
const ELECTION: Duration = Duration::from_secs(3);
/// Time for SQL Server to read the beginning of a file.
pub(super) const HEADER: Duration = Duration::from_mins(2);

pub(super) struct Folder<'a> {
    pub pod: &'a BackupPod,
    pub name: DatabaseName,
    pub line: String,
    pub path: String,
    credential: String,
}

/// New names. Should two pods draw the same, SQL Server refuses to overwrite.
pub(super) fn new_files(primary: &Primary, kind: BackupKind, stripes: u32) -> Files {
    let mut random = [0; 2];
    let _ = rustls::crypto::ring::default_provider().secure_random.fill(&mut random);
    Files::new(primary.now, kind, primary.epoch, stripes, u16::from_le_bytes(random))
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

    /// Has SQL Server write a backup. It does not exist until its receipt is written.
    pub async fn take(
        &self,
        at: &SqlAddress,
        primary: &Primary,
        database: &BackupHistory,
        kind: BackupKind,
    ) -> Result<(Receipt, Header), BackupError> {
        supported(&self.pod.order.store, primary.major)?;
        let pod = self.pod;
        let what = format!("{kind} backup of {}", self.name);
        pod.set_credential(at, &self.credential).await?;
        let bytes =
            if kind == BackupKind::Log { database.pressure.unsaved } else { database.bytes };
        let keys = keys::for_backup(pod, at, &self.name).await?;
        let mut stripes = due::stripes(bytes);
        loop {
            let files = new_files(primary, kind, stripes);
            let media = self.media(&files);
            if media.urls.iter().any(|url| url.chars().count() > LONGEST_URL) {
                let message =
                    format!("its URL exceeds {LONGEST_URL} characters. To fix: use a shorter path");
                return Err(BackupError::new(BackupFault::Unsupported, message).during(what));
            }
            let batch = take::backup(
                &pod.order.group,
                primary.epoch % EPOCHS,
                &self.name,
                kind,
                &media,
                bytes,
                keys.encrypts_with.as_deref(),
            );
            let answer = tokio::select! {
                biased;
                answer = Box::pin(pod.long(at, &what, &batch, STALL, &|_| ())) => answer,
                () = self.election_after(primary.epoch) => Err(BackupError::passing("cancelled for a primary change")),
            };
            match answer {
                Ok(answer) => {
                    let mut header = take::read_backup(&answer).map_err(BackupError::unreadable)?;
                    header.broker = Some(database.is_broker_enabled);
                    header.certificates = keys.needed;
                    let size = size_in_words(header.bytes);
                    let seconds = header.ended.duration_since(header.began).as_secs_f64();
                    pod.say(format!(
                        "{what}: {size} in {seconds:.1} s to {}/{}",
                        self.path, files.stem
                    ));
                    return Ok((Receipt::new(files, &header), header));
                }
                Err(error)
                    if error.is_too_large(pod.order.store.provider, bytes / u64::from(stripes))
                        && stripes < MOST_STRIPES =>
                {
                    stripes = MOST_STRIPES.min(stripes * 2)
                }
                // Without the name of the file, the next try fails with the same words.
                Err(error) => {
                    return Err(BackupError {
                        message: error.message.replace(&files.stem, ".."),
                        ..error
                    }
                    .during(what));
                }
            }
        }
    }

    /// Ends when the primary knows of a newer election. A running backup may keep it from giving up
    /// its role, and an election stores its epoch there before it asks for that.
    async fn election_after(&self, epoch: u64) {
        loop {
            sleep(ELECTION).await;
            if Box::pin(self.pod.primary()).await.is_ok_and(|(_, now)| now.epoch > epoch) {
                return;
            }
        }
    }

    /// Writes a receipt. One for a log backup that was passed over has no header.
    pub async fn confirm(
        &self,
        receipt: &Receipt,
        header: Option<&Header>,
    ) -> Result<(), BackupError> {
        let content = serde_json::to_vec(&header).unwrap_or_default();
        self.pod.stored(self.pod.bucket()?.put(&self.path, &receipt.name(), content).await)
    }

    pub async fn list(&self) -> Result<Catalogue, BackupError> {
        Ok(Catalogue::new(&self.pod.stored(self.pod.bucket()?.list(&self.path, |_| true).await)?))
    }

    /// An object in S3 appears when it is complete. A blob is there from the start, and a backup
    /// that fails may leave a part of it, with a good header.
    async fn header_of_complete(
        &self,
        at: &SqlAddress,
        files: &Files,
    ) -> Result<Header, BackupError> {
        let pod = self.pod;
        let media = self.media(files);
        if !pod.order.store.provider.is_s3() {
            Box::pin(pod.long(at, &self.path, &take::verify(&media), STALL, &|_| ())).await?;
        }
        let answer = pod.send(&pod.target(at, &self.path)?, &take::header(&media), HEADER).await?;
        take::read_header(&answer).map_err(BackupError::unreadable)
    }

    /// Lists the folder. Whole files that a failover or a killed pod left without a receipt get
    /// one.
    pub async fn refresh(&self, at: &SqlAddress) -> Result<Catalogue, BackupError> {
        let pod = self.pod;
        let catalogue = self.list().await?;
        let mut changed = false;
        // A blob has to be read to its end, which for data takes as long as a new backup.
        let may_count = |orphan: &&Orphan| {
            orphan.whole
                && (pod.order.store.provider.is_s3()
                    || orphan.files.kind == BackupKind::Log && orphan.bytes > 0)
        };
        for Orphan { files, .. } in catalogue.orphans.iter().filter(may_count) {
            pod.set_credential(at, &self.credential).await?;
            match self.header_of_complete(at, files).await {
                Ok(header) => {
                    self.confirm(&Receipt::new(files.clone(), &header), Some(&header)).await?;
                    pod.say(format!(
                        "wrote the missing backup manifest for {}/{}",
                        self.path, files.stem
                    ));
                    changed = true;
                }
                // A file that can never be read must not stop all later backups. Each listing tries
                // it again.
                Err(error) => pod.say(format!(
                    "cannot write a backup manifest for {}/{}: {}",
                    self.path, files.stem, error.message
                )),
            }
        }
        if changed { self.list().await } else { Ok(catalogue) }
    }
}
