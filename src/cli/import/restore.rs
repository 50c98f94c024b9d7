//! Restores the user's files as a database of the group, and cleans up if that fails.

use super::{
    arguments::ImportArguments,
    checks,
    replicas::{
        DataReplicas, ImportSites, REPLICA_ANSWER_TIMEOUT, REPLICA_POLL_INTERVAL, explained,
    },
    upload::{LocalFiles, Uploaded},
};
use crate::{
    api::AvailabilityGroup,
    cli::{KubeSession, exit::print_progress},
    decide::backup::upload::{UNFINISHED, choose},
    model::{DatabaseName, backup_set::BackupSet},
    sql::{
        Error,
        backup::{
            apply::RestoreSession,
            header,
            restore::{DatabaseFile, RestoreStatement, read_files},
            upload::read_log_bytes,
            url::Media,
        },
        statement::{
            ALLOW_CONTAINED, recover,
            upload::{prepare, publish},
        },
    },
};
use tokio::time::{sleep, timeout};

pub(super) struct FileRestore<'a> {
    pub session: &'a KubeSession,
    pub wanted: &'a ImportArguments,
    pub files: &'a LocalFiles,
    pub replicas: &'a DataReplicas,
}

fn in_words(set: &BackupSet) -> String {
    format!("the {} backup of {:.0} in {}", set.kind, set.finished, set.title())
}

impl FileRestore<'_> {
    /// Returns the name of the database, and a sentence about the backups that it was made from.
    pub async fn run(
        &self,
        object: &AvailabilityGroup,
        found: &ImportSites,
    ) -> Result<(DatabaseName, String), String> {
        let primary = &self.replicas.primary;
        checks::edition(&self.replicas.group, found)?;
        if let Some(name) = self.wanted.into.as_ref().or(self.wanted.database.as_ref()) {
            checks::free_name(object, found, name)?;
        }
        if let Some(replica) = checks::holder(found, UNFINISHED) {
            return Err(format!(
                "{replica} has a database {UNFINISHED} that no import made. To fix: rename it"
            ));
        }
        let free = found.get(primary).map_or(0, |there| there.site.free);
        checks::room(primary, free, "the upload", self.files.bytes())?;
        let outcome = self.attempt(object).await;
        let clean = async {
            while self.replicas.clean(primary).await.is_err() {
                sleep(REPLICA_POLL_INTERVAL * 3).await;
            }
        };
        if outcome.is_err() && timeout(REPLICA_ANSWER_TIMEOUT, clean).await.is_err() {
            print_progress(&format!(
                "{primary} cannot be cleaned up now. Quorate drops the unfinished database; \
                 uploaded files go at the latest with the next import, or when the pod is replaced"
            ));
        }
        outcome
    }

    async fn attempt(&self, object: &AvailabilityGroup) -> Result<(DatabaseName, String), String> {
        let Self { wanted, replicas, .. } = self;
        let primary = &replicas.primary;
        let failed = |error| explained(primary.as_str(), &error);
        let unfinished = DatabaseName::new(UNFINISHED).map_err(|error| error.to_string())?;
        let uploaded = self.files.upload(&*replicas.pods, primary.as_str()).await?;
        let sets = self.sets(&uploaded).await?;
        let found = replicas.destinations(&self.files.stem).await?;
        let name = wanted.into.as_ref().or(sets.first().map(|set| &set.database));
        let name = checks::free_name(object, &found, name.map_or("", String::as_str))?;
        let mut checked = Vec::new();
        for set in &sets {
            checked.push(self.checked(set, &unfinished, &uploaded, &found).await?);
        }
        for (set, (statement, files)) in sets.iter().zip(checked) {
            let session = CheckedBackup { replicas, set, files };
            session.apply(statement).await.map_err(|error| explained(&set.title(), &error))?;
        }
        // If this connection was lost, the pod has already removed the files.
        let _ = uploaded.remove().await;
        let recover = recover(&unfinished, wanted.keep_cdc, wanted.enable_broker);
        replicas.long(Some("recovering"), &recover).await.map_err(failed)?;
        let [settings @ .., backup] = prepare(&unfinished);
        for batch in settings {
            replicas.long(None, &batch).await.map_err(failed)?;
        }
        replicas.long(Some("starting a log chain"), &backup).await.map_err(failed)?;
        // Hours may have passed.
        let object = self.session.find(&wanted.group).await?;
        if checks::primary(&object)? != *primary {
            return Err(format!(
                "{primary} is no longer the primary. To fix: run the command again"
            ));
        }
        checks::free_name(&object, &replicas.destinations(&self.files.stem).await?, name.as_str())?;
        replicas.run(primary, &publish(&replicas.group.name, &name)).await?;
        let taken: Vec<_> = sets.iter().map(in_words).collect();
        Ok((name, format!("It was restored from {}", taken.join(", then "))))
    }

    async fn sets(&self, uploaded: &Uploaded) -> Result<Vec<BackupSet>, String> {
        let mut stripes = Vec::new();
        for (file, path) in &uploaded.paths {
            let query = header::query(&Media::on_disk(vec![path.clone()]), false);
            let answer = self.replicas.long(None, &query).await;
            let answer = answer.map_err(|error| explained(file, &error))?;
            let sets = header::read(&answer, file);
            stripes
                .extend(sets.map_err(|why| format!("{file}: {why}. To fix: copy the file again"))?);
        }
        choose(stripes, self.wanted.database.as_deref()).map_err(|why| why.to_string())
    }

    /// The statement that restores a backup, and its files, if every replica can take it.
    async fn checked<'a>(
        &self,
        set: &BackupSet,
        database: &'a DatabaseName,
        uploaded: &Uploaded,
        found: &ImportSites,
    ) -> Result<(RestoreStatement<'a>, Vec<DatabaseFile>), String> {
        checks::version(found, set)?;
        let paths = set.files.values().filter_map(|file| uploaded.paths.get(file).cloned());
        let mut statement =
            RestoreStatement::new(database, set.kind, Media::on_disk(paths.collect()));
        statement.position = set.position;
        let answer = self.replicas.long(None, &statement.files()).await;
        let answer = answer.map_err(|error| explained(&set.title(), &error))?;
        let primary =
            found.get(&self.replicas.primary).ok_or("the spec no longer has the primary")?;
        let files = read_files(&answer, &primary.site, &self.files.stem)?;
        checks::files(found, &files, read_log_bytes(&answer, &files)?)?;
        Ok((statement, files))
    }
}

struct CheckedBackup<'a> {
    replicas: &'a DataReplicas,
    set: &'a BackupSet,
    files: Vec<DatabaseFile>,
}

impl RestoreSession for CheckedBackup<'_> {
    type Error = Error;

    fn number(error: &Error) -> Option<i32> {
        error.number()
    }

    async fn files(&self, _: &mut RestoreStatement<'_>) -> Result<Vec<DatabaseFile>, Error> {
        Ok(self.files.clone())
    }

    async fn restore(
        &self,
        backup: &RestoreStatement<'_>,
        files: &[DatabaseFile],
    ) -> Result<(), Error> {
        let what = format!("restoring {}", in_words(self.set));
        self.replicas.long(Some(&what), &backup.unguarded(files, false)).await.map(drop)
    }

    async fn allow_contained(&self) -> Result<(), Error> {
        print_progress("turning on contained database authentication, which it needs");
        for replica in self.replicas.names() {
            self.replicas.send(replica, ALLOW_CONTAINED).await?;
        }
        Ok(())
    }
}
