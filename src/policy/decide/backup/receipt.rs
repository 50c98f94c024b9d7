//! The names in the store. A backup exists when its receipt does, and the name of a receipt says
//! all that planning needs, so one listing is the whole catalogue.
//!
//! ```text
//! <path>/<group>/<line>/<database>/20260301T020000Z-full-e7-9f3a.1of2
//!                                  20260301T020000Z-full-e7-9f3a.2of2
//!                                  20260301T020000Z-full-e7-9f3a_<first>_<last>_<began>_<ended>_<base>_<stripes>[_keep<days>][_forced].json
//! ```

use crate::model::{DatabaseName, GroupName, Lsn, backup::BackupKind, format::Format, name::hash};
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// So many digits of the group's id name one life of it, and the first line of that life.
pub const LIFE_ID_DIGITS: usize = 8;
/// More elections than any group has. The epoch in a name grows by this with each era of twins.
pub const EPOCHS_PER_ERA: u64 = 1_000_000;
/// The most files of one backup.
pub const MAX_STRIPES: u32 = 64;
const KINDS: [(BackupKind, &str); 3] =
    [(BackupKind::Full, "full"), (BackupKind::Differential, "diff"), (BackupKind::Log, "log")];

/// The name of the life of a group with this `group_id`.
pub fn life(group_id: &str) -> String {
    let digits = group_id.chars().filter(char::is_ascii_hexdigit).take(LIFE_ID_DIGITS);
    digits.map(|digit| digit.to_ascii_lowercase()).collect()
}

/// Eight digits that stand for a GUID or a name, in whatever case it is written.
pub fn short(text: &str) -> String {
    hash(&text.to_lowercase()).split_off(8)
}

/// The name of a database in characters that every URL and file system takes.
pub fn plain(database: &DatabaseName) -> String {
    let name = database.as_str().to_lowercase();
    let letters: String =
        name.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }).take(22).collect();
    format!("{letters}-{}", short(&name))
}

/// The folder of a database in the store's path. `id` is its id in the group: another database that
/// gets the same name later has other LSNs, and must not share the folder.
pub fn folder(group: &GroupName, line: &str, database: &DatabaseName, id: &str) -> String {
    format!("{group}/{line}/{}-{}", plain(database), short(id))
}

/// Whether a folder holds backups of a database with this name.
pub fn is_folder_of(folder: &str, database: &DatabaseName) -> bool {
    let last = folder.rsplit('/').next().and_then(|last| last.rsplit_once('-'));
    last.is_some_and(|(name, _)| name == plain(database))
}

/// The format that an object named `format-<number>-needs-<number>` gives its folder. Without one,
/// a folder has format 2.
pub fn format_in(name: &str) -> Option<Format> {
    let (number, needs) =
        name.rsplit('/').next()?.strip_prefix("format-")?.split_once("-needs-")?;
    Some(Format { number: number.parse().ok()?, needs: needs.parse().ok()? })
}

/// One line of a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredObject {
    /// Without the folder that was listed.
    pub name: String,
    pub bytes: u64,
    /// By the store's clock.
    pub stored: Timestamp,
}

impl StoredObject {
    /// When the backup was taken to which it belongs. `None`: it belongs to none.
    pub fn written(&self) -> Option<Timestamp> {
        let Some(receipt) = Receipt::parse(self) else {
            let stem = Files::of_file(&self.name)?.stem;
            let named =
                Timestamp::strptime("%Y%m%dT%H%M%S%z", format!("{}+0000", stem.get(..15)?)).ok()?;
            return Some(named.min(self.stored));
        };
        Some(receipt.written())
    }
}

/// What SQL Server says about a backup. It is the content of a receipt.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Header {
    /// The GUIDs of the backup, of the full backup that a differential one rests on, and of the
    /// recovery fork.
    pub set: String,
    pub base: String,
    pub fork: String,
    pub first: Lsn,
    pub last: Lsn,
    #[schemars(with = "String")]
    pub began: Timestamp,
    #[schemars(with = "String")]
    pub ended: Timestamp,
    pub bytes: u64,
    /// The major version of SQL Server.
    pub major: u32,
    /// Seconds by which the local time of the instance was ahead of UTC.
    pub ahead: i64,
    /// Whether Service Broker was enabled. `None`: format 2, or the receipt was written later.
    pub broker: Option<bool>,
    /// The thumbprints of the certificates that a restore needs, as far as they are known.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub certificates: Vec<String>,
}

/// The files of one backup.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Files {
    /// What their names begin with.
    pub stem: String,
    pub kind: BackupKind,
    /// The epoch of the primary that wrote them.
    pub epoch: u64,
    /// How many they are. 0: a log backup that was passed over, because nothing was committed.
    pub stripes: u32,
}

/// What the names of backups from this second begin with. Later ones sort after it.
pub fn name_of_time(at: Timestamp) -> String {
    at.strftime("%Y%m%dT%H%M%SZ").to_string()
}

impl Files {
    pub fn new(at: Timestamp, kind: BackupKind, epoch: u64, stripes: u32, random: u16) -> Self {
        let word = KINDS.iter().find(|(known, _)| *known == kind).map_or("", |(_, word)| word);
        Self {
            stem: format!("{}-{word}-e{epoch}-{random:04x}", name_of_time(at)),
            kind,
            epoch,
            stripes,
        }
    }

    pub fn names(&self) -> Vec<String> {
        match self.stripes {
            1 => vec![self.stem.clone()],
            all => (1..=all).map(|one| format!("{}.{one}of{all}", self.stem)).collect(),
        }
    }

    fn parse(stem: &str, stripes: &str) -> Option<Self> {
        let [at, kind, epoch, random] = *stem.split('-').collect::<Vec<_>>() else { return None };
        let (kind, _) = *KINDS.iter().find(|(_, word)| *word == kind)?;
        let epoch = epoch.strip_prefix('e')?.parse().ok()?;
        let stripes = stripes.parse().ok()?;
        let is_plain = stem.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
        let fits = is_plain && at.len() == 16 && random.len() == 4 && stripes <= MAX_STRIPES;
        fits.then(|| Self { stem: stem.into(), kind, epoch, stripes })
    }

    fn of_file(name: &str) -> Option<Self> {
        let (stem, stripe) = name.split_once('.').unwrap_or((name, "1of1"));
        Self::parse(stem, stripe.split_once("of")?.1)
            .filter(|files| files.names().iter().any(|own| own == name))
    }
}

/// A backup that exists. Several receipts may name the same files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receipt {
    pub files: Files,
    pub first: Lsn,
    /// The first position that is not in it.
    pub last: Lsn,
    /// It reaches every commit before `began`, and none after `ended`. Both are by the primary's
    /// clock.
    pub began: Timestamp,
    pub ended: Timestamp,
    /// The same for a full backup and the differential ones that rest on it.
    pub base: String,
    /// A user has asked for this full backup. It stays for so many days, and stands for the moment
    /// `ended` without any log.
    pub keep: Option<u32>,
    /// Its epoch began with a forced failover.
    pub forced: bool,
    pub bytes: u64,
    /// When the receipt was written, by the store's clock.
    pub stored: Timestamp,
}

impl Receipt {
    /// The end of a data backup is rounded up to a second, because people are shown it and name it
    /// in restores.
    pub fn new(files: Files, header: &Header) -> Self {
        let Header { first, last, began, ended, bytes, .. } = *header;
        let whole = Timestamp::from_second(ended.as_second() + 1).unwrap_or(ended);
        let (ended, base) = match files.kind {
            BackupKind::Full => (whole, short(&header.set)),
            BackupKind::Differential => (whole, short(&header.base)),
            BackupKind::Log => (ended, "0".into()),
        };
        Self {
            files,
            first,
            last,
            began,
            ended,
            base,
            keep: None,
            forced: false,
            bytes,
            stored: ended,
        }
    }

    pub fn name(&self) -> String {
        let Self { files: Files { stem, stripes, .. }, first, last, base, .. } = self;
        let began = self.began.as_millisecond();
        let ended = self.ended.as_millisecond();
        let keep = self.keep.map(|days| format!("_keep{days}")).unwrap_or_default();
        let forced = if self.forced { "_forced" } else { "" };
        format!("{stem}_{first}_{last}_{began}_{ended}_{base}_{stripes}{keep}{forced}.json")
    }

    /// The earlier of the two clocks. That of a primary may be ahead, and in a bucket that was
    /// copied, the store's times are late.
    pub fn written(&self) -> Timestamp {
        self.began.min(self.stored)
    }

    /// Whether it only says that nothing was committed from position `last` on until `began`.
    pub fn is_idle(&self) -> bool {
        self.files.stripes == 0
    }

    fn parse(object: &StoredObject) -> Option<Self> {
        let name = object.name.strip_suffix(".json")?;
        let (name, forced) =
            name.strip_suffix("_forced").map_or((name, false), |name| (name, true));
        let (name, keep) = match name.split_once("_keep") {
            Some((name, days)) => (name, Some(days.parse().ok()?)),
            None => (name, None),
        };
        let [stem, first, last, began, ended, base, stripes] = *name.split('_').collect::<Vec<_>>()
        else {
            return None;
        };
        let time = |text: &str| Timestamp::from_millisecond(text.parse().ok()?).ok();
        Some(Self {
            files: Files::parse(stem, stripes)?,
            first: Lsn::new(first).ok()?,
            last: Lsn::new(last).ok()?,
            began: time(began)?,
            ended: time(ended)?,
            base: base.into(),
            forced,
            keep,
            bytes: 0,
            stored: object.stored,
        })
        .filter(|receipt| receipt.name() == object.name)
    }
}

/// Files without a receipt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Orphan {
    pub files: Files,
    /// Whether every stripe is there.
    pub whole: bool,
    pub bytes: u64,
    pub stored: Timestamp,
}

/// The folder of one database. Objects with names that Quorate does not give are not in it, and so
/// are never deleted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Catalogue {
    pub receipts: Vec<Receipt>,
    /// Receipts of which another client of the store has deleted a file.
    pub void: Vec<Receipt>,
    pub orphans: Vec<Orphan>,
}

impl Catalogue {
    pub fn new(objects: &[StoredObject]) -> Self {
        let mut found: BTreeMap<Files, Vec<&StoredObject>> = BTreeMap::new();
        for (files, object) in
            objects.iter().filter_map(|object| Some((Files::of_file(&object.name)?, object)))
        {
            found.entry(files).or_default().push(object);
        }
        let mut catalogue = Self::default();
        let mut named = BTreeSet::new();
        for mut receipt in objects.iter().filter_map(Receipt::parse) {
            let stripes = found.get(&receipt.files).map_or(&[][..], Vec::as_slice);
            receipt.bytes = stripes.iter().map(|stripe| stripe.bytes).sum();
            named.insert(receipt.files.clone());
            let whole = stripes.len() == receipt.files.stripes as usize;
            if whole { &mut catalogue.receipts } else { &mut catalogue.void }.push(receipt);
        }
        for (files, stripes) in found.into_iter().filter(|(files, _)| !named.contains(files)) {
            let stored = stripes.iter().map(|stripe| stripe.stored).max().unwrap_or_default();
            catalogue.orphans.push(Orphan {
                bytes: stripes.iter().map(|stripe| stripe.bytes).sum(),
                whole: stripes.len() == files.stripes as usize,
                files,
                stored,
            });
        }
        catalogue
    }
}

/// The folders of databases in a listing of a group's folder.
pub fn catalogues(objects: &[StoredObject]) -> Vec<(&str, Catalogue)> {
    let mut folders: BTreeMap<&str, Vec<StoredObject>> = BTreeMap::new();
    for object in objects {
        // What lies deeper belongs to a store whose path begins like this group's folder.
        if let Some((folder, name)) =
            object.name.rsplit_once('/').filter(|(folder, _)| folder.matches('/').count() == 1)
        {
            folders.entry(folder).or_default().push(StoredObject { name: name.into(), ..*object });
        }
    }
    folders.into_iter().map(|(folder, objects)| (folder, Catalogue::new(&objects))).collect()
}
