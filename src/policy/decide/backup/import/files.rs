//! The files in the folders of an import, and what their headers say.

use crate::{
    decide::backup::{receipt::StoredObject, sets::SourceBackups},
    model::{DatabaseName, backup_set::BackupSet, name::is_same},
};
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

/// A file that was stored before a full backup began cannot follow it. This allows for the length
/// of that backup, and for the time zone, which a header does not name.
const UPLOAD_TIME_MARGIN: SignedDuration = SignedDuration::from_hours(48);
/// An unreadable file is tried again after this time, or when it changes.
const UNREADABLE_FILE_RETRY_DELAY: Duration = Duration::from_secs(60);
/// Files that tools and people leave beside backups. Their headers are tried like all others, but
/// it holds nothing up if they have none.
const NOTES: [&str; 11] =
    ["txt", "md", "json", "xml", "csv", "sql", "md5", "sha256", "keep", "ini", "ds_store"];

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Content {
    Unread,
    /// The ids of its backups of the wanted databases, and the name of another database in it.
    Read(Vec<String>, Option<String>),
    /// Why, and when that was found.
    Unreadable(String, Duration),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct ListedFile {
    bytes: u64,
    stored: Timestamp,
    content: Content,
    /// The number of the last listing that had it, or during which it was found.
    listing: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SourceFiles {
    /// For each database: "" or "name/".
    pub folders: BTreeMap<DatabaseName, String>,
    files: BTreeMap<String, ListedFile>,
    sets: BTreeMap<String, BackupSet>,
    /// Further files that hold a stripe of a backup, by its id.
    duplicates: BTreeMap<String, Vec<String>>,
    /// How many whole listings have ended.
    pub listings: u64,
}

#[derive(Debug, thiserror::Error)]
#[error("{name} cannot be read ({why})")]
pub struct UnreadableFile<'a> {
    name: &'a str,
    why: &'a str,
}

impl SourceFiles {
    pub fn count(&self) -> usize {
        self.files.len()
    }

    /// Takes files that a partial listing has found. The next whole one may have passed them.
    pub fn add(&mut self, objects: Vec<StoredObject>) {
        for object in objects {
            if !self.files.contains_key(&object.name) {
                self.insert(object, self.listings + 1);
            }
        }
    }

    fn insert(&mut self, StoredObject { name, bytes, stored }: StoredObject, listing: u64) {
        self.files.insert(name, ListedFile { bytes, stored, content: Content::Unread, listing });
    }

    /// Takes a whole listing.
    pub fn replace(&mut self, objects: Vec<StoredObject>) {
        self.listings += 1;
        for object in objects {
            match self.files.get_mut(&object.name) {
                Some(file) if (file.bytes, file.stored) == (object.bytes, object.stored) => {
                    file.listing = self.listings
                }
                _ => {
                    self.forget(&object.name);
                    self.insert(object, self.listings);
                }
            }
        }
        let gone = self.files.iter().filter(|(_, file)| file.listing < self.listings);
        for name in gone.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            self.forget(&name);
        }
    }

    fn forget(&mut self, name: &str) {
        let Some(Content::Read(ids, _)) = self.files.remove(name).map(|it| it.content) else {
            return;
        };
        for id in ids {
            let Some(set) = self.sets.get_mut(&id) else { continue };
            set.files.retain(|_, file| file != name);
            if set.files.is_empty() {
                self.sets.remove(&id);
            }
            // Another copy of the file takes its place.
            for copy in self.duplicates.remove(&id).unwrap_or_default() {
                self.files.entry(copy).and_modify(|file| file.content = Content::Unread);
            }
        }
    }

    /// Takes the header of a file, unless the file has changed since it was `stored`.
    pub fn set_header(
        &mut self,
        name: &str,
        stored: Timestamp,
        header: Result<Vec<BackupSet>, String>,
        now: Duration,
    ) {
        let Some(file) = self.files.get_mut(name).filter(|it| it.stored == stored) else { return };
        let sets = match header {
            Ok(sets) => sets,
            Err(why) => return file.content = Content::Unreadable(why, now),
        };
        let is_wanted =
            |set: &BackupSet| self.folders.keys().any(|it| is_same(it.as_str(), &set.database));
        let (wanted, others): (Vec<_>, Vec<_>) = sets.into_iter().partition(is_wanted);
        let ids = wanted.iter().map(|set| set.id.clone()).collect();
        file.content = Content::Read(ids, others.into_iter().next().map(|set| set.database));
        for set in wanted {
            let Some(known) = self.sets.get_mut(&set.id) else {
                self.sets.insert(set.id.clone(), set);
                continue;
            };
            known.position = known.position.or(set.position);
            for (stripe, file) in set.files {
                if *known.files.entry(stripe).or_insert_with(|| file.clone()) != file {
                    self.duplicates.entry(set.id.clone()).or_default().push(file);
                }
            }
        }
    }

    pub fn backups(&self, database: &DatabaseName, fork: Option<&str>) -> SourceBackups<'_> {
        let all = self.sets.values().filter(|it| {
            it.database == database.as_str() || is_same(&it.database, database.as_str())
        });
        SourceBackups::new(all.collect(), fork)
    }

    /// When the last file of a backup was stored.
    pub fn stored(&self, set: &BackupSet) -> Timestamp {
        let files = set.files.values().filter_map(|name| self.files.get(name));
        files.map(|file| file.stored).max().unwrap_or_default()
    }

    /// Files from before this time need not be read, as long as no log is missing.
    pub fn horizon(&self, database: &DatabaseName, fork: Option<&str>) -> Option<Timestamp> {
        let chain = self.backups(database, fork).for_new_copy().ok()?;
        let full = chain.sets.first()?;
        full.finished.min(self.stored(full)).checked_sub(UPLOAD_TIME_MARGIN).ok()
    }

    fn of(
        &self,
        database: &DatabaseName,
        since: Option<Timestamp>,
    ) -> impl Iterator<Item = (&String, &ListedFile)> {
        let folder = self.folders.get(database).cloned().unwrap_or_default();
        self.files
            .range(folder.clone()..)
            .take_while(move |(name, _)| name.starts_with(&folder))
            .filter(move |(_, file)| Some(file.stored) >= since)
    }

    /// The files whose headers are due, each with its time and whether it is new.
    pub fn to_read(
        &self,
        database: &DatabaseName,
        since: Option<Timestamp>,
        now: Duration,
    ) -> impl Iterator<Item = (bool, Timestamp, &String)> {
        self.of(database, since).filter_map(move |(name, file)| match &file.content {
            Content::Unread => Some((true, file.stored, name)),
            Content::Unreadable(_, at)
                if now >= *at + UNREADABLE_FILE_RETRY_DELAY && !is_note(name) =>
            {
                Some((false, file.stored, name))
            }
            _ => None,
        })
    }

    /// The newest file that may be a backup and cannot be read.
    pub fn unreadable(
        &self,
        database: &DatabaseName,
        since: Option<Timestamp>,
    ) -> Option<UnreadableFile<'_>> {
        let all = self.of(database, since).filter_map(|(name, file)| match &file.content {
            Content::Unreadable(why, _) if !is_note(name) => Some((file.stored, name, why)),
            _ => None,
        });
        all.max().map(|(_, name, why)| UnreadableFile { name, why })
    }

    /// Files without a backup of a wanted database, each with the reason.
    pub fn unused(&self, database: &DatabaseName) -> impl Iterator<Item = String> {
        self.of(database, None).filter_map(|(name, file)| match &file.content {
            Content::Unreadable(why, _) => Some(UnreadableFile { name, why }.to_string()),
            Content::Read(ids, Some(other)) if ids.is_empty() => {
                Some(format!("{name} is of database {other}"))
            }
            Content::Read(ids, None) if ids.is_empty() => {
                Some(format!("{name} is a file or partial backup"))
            }
            _ => None,
        })
    }
}

fn is_note(name: &str) -> bool {
    name.rsplit_once('.').is_some_and(|(_, ending)| NOTES.contains(&&*ending.to_lowercase()))
}
