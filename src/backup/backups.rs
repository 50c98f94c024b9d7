//! Lists a group's backups one database at a time, because the backups of all databases together
//! may be a million objects.

use super::{
    ends::{self, is_of_full_backup},
    error::{BackupError, BackupResult},
    line::{Withheld, read_records},
    pod::BackupPod,
};
use crate::{
    decide::backup::{
        archive::Archive,
        lines::{History, Lines, RECORDS},
        receipt::{StoredObject, catalogues, is_folder_of},
    },
    model::{
        GroupName,
        backup::{BackupFault, Source},
        line::Line,
    },
    sql::backup::url::url,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// The first listing of the store is retried only this long, because users see the error only after
/// the Job has failed.
const FIRST_LISTING_TIMEOUT: Duration = Duration::from_secs(15);

/// The limit where the memory is unknown, as on a user's machine. No spec may keep so many.
const MAX_FOLDER_OBJECTS: usize = 3_000_000;

pub(super) struct Backups<'a> {
    pub pod: &'a BackupPod,
    pub group: GroupName,
    /// A partial listing of the store that shows which folders exist. It has each folder's files
    /// up to the first backup manifest, and at least one full backup if the folder has any.
    outline: Vec<StoredObject>,
    pub lines: Lines,
    withheld: Withheld,
    /// The groups that [`Self::of_group`] has listed.
    others: parking_lot::Mutex<BTreeMap<GroupName, Arc<Self>>>,
}

fn folder(name: &str) -> &str {
    name.rsplit_once('/').map_or("", |(folder, _)| folder)
}

/// The outline of the folder at `path` in the group's folder. Tells `lines` when it was written to.
async fn outline_of(
    pod: &BackupPod,
    group: &GroupName,
    path: String,
    lines: &parking_lot::Mutex<Lines>,
) -> BackupResult<Vec<StoredObject>> {
    let mut outline = Vec::new();
    let mut has_manifest = false;
    for object in ends::both(pod, &format!("{group}/{path}")).await? {
        let object = StoredObject { name: format!("{path}/{}", object.name), ..object };
        lines.lock().add_object(&object);
        if !has_manifest || is_of_full_backup(&object) {
            has_manifest |= object.name.ends_with(".json");
            outline.push(object);
        }
    }
    Ok(outline)
}

/// The objects of a folder. `held` objects of the same database are in memory already.
async fn whole_folder(pod: &BackupPod, path: &str, held: usize) -> BackupResult<Vec<StoredObject>> {
    let limit = pod.order.max_objects.unwrap_or(MAX_FOLDER_OBJECTS);
    let room = limit.saturating_sub(held);
    let objects = pod.map_store_error(pod.bucket()?.list_after(path, None, room + 1).await)?;
    if objects.len() > room {
        return Err(BackupError::with_remedy(
            BackupFault::Unsupported,
            format!("the database has more than {limit} objects in the store, as in {path}"),
            "give spec.backup the retentionDays and logIntervalSeconds with which they were \
             written, so that the Job gets more memory, or move the oldest objects, up to a full \
             backup, out of the group's folder",
        ));
    }
    Ok(objects)
}

impl<'a> Backups<'a> {
    pub async fn open(pod: &'a BackupPod, group: &GroupName) -> BackupResult<Self> {
        let first = || async { pod.map_store_error(pod.bucket()?.folders(group.as_str()).await) };
        pod.retry_for(FIRST_LISTING_TIMEOUT, first).await?;
        pod.retry(|| Self::list(pod, group)).await
    }

    pub async fn list(pod: &'a BackupPod, group: &GroupName) -> BackupResult<Self> {
        let folders = async |path: String| pod.map_store_error(pod.bucket()?.folders(&path).await);
        let mut paths = Vec::new();
        for line in folders(group.to_string()).await?.into_iter().filter(|line| line != RECORDS) {
            let databases = folders(format!("{group}/{line}")).await?;
            paths.extend(databases.into_iter().map(|database| format!("{line}/{database}")));
        }
        let lines = parking_lot::Mutex::new(Lines::default());
        let listings = paths.into_iter().map(|path| outline_of(pod, group, path, &lines)).collect();
        let outline = ends::together(listings).await?.concat();
        let mut lines = lines.into_inner();
        let withheld = read_records(pod, group, &mut lines).await?;
        Ok(Self { pod, group: group.clone(), outline, lines, withheld, others: Default::default() })
    }

    /// The backups of another group in the same store. They are listed once, however many
    /// databases are restored from them.
    pub async fn of_group(&self, group: &GroupName) -> BackupResult<Arc<Self>> {
        let known = self.others.lock().get(group).cloned();
        if let Some(known) = known {
            return Ok(known);
        }
        let listed = Arc::new(Self::open(self.pod, group).await?);
        self.others.lock().insert(group.clone(), listed.clone());
        Ok(listed)
    }

    /// The backup lines that a restore reads. See [`Lines::history`].
    pub fn history(&self, named: Option<&str>, is_standing: bool) -> BackupResult<History> {
        let order = &self.pod.order;
        let is_unknown = named.is_some_and(|name| self.lines.get(name).is_none());
        let cause = if is_unknown { BackupFault::BackupMissing } else { BackupFault::SeveralLines };
        let history =
            self.lines.history(&order.owner.clone().unwrap_or_default(), named, is_standing);
        if named.is_none() {
            let chosen = history.iter().flatten().next().and_then(|(name, _)| self.lines.get(name));
            self.rule_out_withheld(chosen)?;
        }
        history.map_err(|why| {
            BackupError::new(cause, format!("in {}, {why}", url(&order.store, self.group.as_str())))
        })
    }

    /// Fails if a line whose record the store refuses may be meant in place of the `chosen` one.
    pub fn rule_out_withheld(&self, chosen: Option<&Line>) -> BackupResult<()> {
        let namespace = self.pod.order.owner.as_ref().map_or("", |owner| owner.namespace.as_str());
        let doubted = self.lines.in_doubt(chosen, namespace);
        let error = doubted.and_then(|line| self.withheld.get(&line.name));
        self.pod.map_store_error(error.cloned().map_or(Ok(()), Err))
    }

    /// Maps the point in time of each `Backup` object, in Unix seconds, to the number of databases
    /// whose full backup for that point is still in the store.
    /// This lists the group's whole folder.
    pub async fn kept(&self) -> BackupResult<BTreeMap<i64, u32>> {
        let listed = self.pod.bucket()?.list(self.group.as_str(), is_of_full_backup).await;
        let fulls = self.pod.map_store_error(listed)?;
        let mut kept = BTreeMap::new();
        let receipts = catalogues(&fulls).into_iter().flat_map(|(_, catalogue)| catalogue.receipts);
        for receipt in receipts.filter(|receipt| receipt.keep.is_some()) {
            *kept.entry(receipt.ended.as_second()).or_default() += 1;
        }
        Ok(kept)
    }

    /// A partial catalogue of backups that shows which databases have any. It lacks most log
    /// backups, so no restore can be planned from it.
    pub fn outline(&self, history: &History) -> Archive {
        Archive::new(&self.group, &self.outline, history, None)
    }

    /// The folders of a line's databases, with their paths in the store.
    pub fn folders_of(&self, line: &str) -> Vec<String> {
        let folders = catalogues(&self.outline).into_iter().map(|(folder, _)| folder);
        let own = folders.filter(|folder| folder.split('/').next() == Some(line));
        own.map(|folder| format!("{}/{folder}", self.group)).collect()
    }

    /// The complete catalogue of backups of the database that `source` names.
    pub async fn of(&self, source: &Source, history: &History) -> BackupResult<Archive> {
        let is_own = |object: &StoredObject| is_folder_of(folder(&object.name), &source.database);
        let (own, mut objects): (Vec<_>, Vec<_>) = self.outline.iter().cloned().partition(is_own);
        let is_read = |folder: &&str| history.iter().any(|(line, _)| folder.starts_with(line));
        let folders: BTreeSet<_> =
            own.iter().map(|object| folder(&object.name)).filter(is_read).collect();
        for folder in folders {
            let path = format!("{}/{folder}", self.group);
            let held = objects.len();
            for object in self.pod.retry(|| whole_folder(self.pod, &path, held)).await? {
                objects.push(StoredObject { name: format!("{folder}/{}", object.name), ..object });
            }
        }
        Ok(Archive::new(&self.group, &objects, history, source.era))
    }
}
