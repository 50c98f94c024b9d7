//! Which of the folders of a group a database is restored from.

use super::{
    chain::{Chain, RestorePlan, Span, second},
    lines::History,
    receipt::{Catalogue, EPOCHS_PER_ERA, Receipt, StoredObject, catalogues, is_folder_of},
};
use crate::model::{DatabaseName, GroupName, Lsn, Message, name::hash};
use jiff::{SignedDuration, Timestamp};
use std::{cmp::Reverse, collections::BTreeSet};

/// The backups of one [`History`], the newest folder first.
#[derive(Clone, Debug, Default)]
pub struct Archive(Vec<ArchiveFolder>);

#[derive(Clone, Debug)]
struct ArchiveFolder {
    path: String,
    chain: Chain,
    /// Whether it is of the line whose end is the last state.
    is_current: bool,
    /// Its backups after this time belong to another group.
    until: Option<Timestamp>,
}

/// A restore that crosses the switch of an upgrade.
#[derive(Clone, Debug)]
pub struct Crossing {
    pub plan: RestorePlan,
    /// The folder of the backups that end at `meeting` or earlier.
    pub earlier_folder: String,
    pub meeting: Lsn,
    /// The folder of the others.
    pub folder: String,
}

impl ArchiveFolder {
    fn counts_at(&self, moment: Timestamp) -> bool {
        self.until.is_none_or(|until| moment <= until)
    }
}

impl Archive {
    /// From a listing of the group's folder. With `era`, only the backups of that era of two twins
    /// count. Each era begins with a full backup.
    pub fn new(
        group: &GroupName,
        objects: &[StoredObject],
        history: &History,
        era: Option<u32>,
    ) -> Self {
        let mut all = catalogues(objects);
        let counts = |receipt: &Receipt| {
            era.is_none_or(|era| receipt.files.epoch / EPOCHS_PER_ERA + 1 == u64::from(era))
        };
        all.iter_mut().for_each(|(_, catalogue)| catalogue.receipts.retain(counts));
        all.retain(|(_, catalogue)| *catalogue != Catalogue::default());
        all.sort_by_cached_key(|(_, catalogue)| {
            Reverse(
                catalogue
                    .receipts
                    .iter()
                    .map(|receipt| (receipt.files.epoch, receipt.written()))
                    .max(),
            )
        });
        let mut folders = Vec::new();
        for (index, (line, until)) in history.iter().enumerate() {
            let is_current = index == 0 || era.is_some() && until.is_none() && folders.is_empty();
            for (folder, catalogue) in
                all.iter().filter(|(folder, _)| folder.split('/').next() == Some(line))
            {
                let chain = Chain::new(&catalogue.receipts);
                let path = format!("{group}/{folder}");
                folders.push(ArchiveFolder { path, chain, is_current, until: *until });
            }
        }
        Self(folders)
    }

    fn of(&self, database: &DatabaseName) -> impl Iterator<Item = &ArchiveFolder> {
        let usable = |chain: &Chain| !(chain.data().is_empty() && chain.kept.is_empty());
        self.0
            .iter()
            .filter(move |folder| is_folder_of(&folder.path, database) && usable(&folder.chain))
    }

    /// The newest folder of a database in the newest line.
    fn current(&self, database: &DatabaseName) -> Option<&ArchiveFolder> {
        self.0.iter().find(|folder| folder.is_current && is_folder_of(&folder.path, database))
    }

    /// Whether the database has a full backup. Without a moment, an older line does not count.
    pub fn has(&self, database: &DatabaseName, moment: Option<Timestamp>) -> bool {
        self.of(database).next().is_some() && (moment.is_some() || self.current(database).is_some())
    }

    /// What can be restored of the current database.
    pub fn spans(&self, database: &DatabaseName) -> Vec<Span> {
        self.current(database).map(|folder| folder.chain.spans()).unwrap_or_default()
    }

    /// The folder of the current database, and its log backups after a position.
    pub fn after(&self, database: &DatabaseName, redo: Lsn) -> Option<(String, RestorePlan)> {
        let folder = self.current(database)?;
        Some((folder.path.clone(), folder.chain.after(redo)?))
    }

    /// Where the last backup of the current database ends.
    pub fn end(&self, database: &DatabaseName) -> Option<Lsn> {
        let chain = &self.current(database)?.chain;
        chain.last_log().into_iter().chain(chain.data()).map(|receipt| receipt.last).max()
    }

    /// Whether the current database has a log backup.
    pub fn has_log(&self, database: &DatabaseName) -> bool {
        self.current(database).is_some_and(|folder| folder.chain.last_log().is_some())
    }

    /// A restore to a point in time that begins with the backups of the previous version.
    pub fn plan_across(
        &self,
        earlier: &Self,
        database: &DatabaseName,
        moment: Option<Timestamp>,
    ) -> Option<Crossing> {
        let own: Vec<_> = match moment {
            Some(moment) => {
                let own = self.0.iter().filter(|folder| is_folder_of(&folder.path, database));
                own.filter(|folder| folder.counts_at(moment)).collect()
            }
            None => Vec::from_iter(self.current(database)),
        };
        own.into_iter().find_map(|folder| {
            earlier.of(database).find_map(|before| {
                let (chain, meeting) = folder.chain.continuing(&before.chain)?;
                Some(Crossing {
                    plan: chain.plan(moment)?,
                    earlier_folder: before.path.clone(),
                    meeting,
                    folder: folder.path.clone(),
                })
            })
        })
    }

    /// The newest folder whose backups reach the point in time, and the restore plan. The error
    /// names the nearest restorable times.
    pub fn plan(
        &self,
        database: &DatabaseName,
        moment: Option<Timestamp>,
    ) -> Result<(String, RestorePlan), Message> {
        let way = |folder: &ArchiveFolder| Some((folder.path.clone(), folder.chain.plan(moment)?));
        let found = match moment {
            Some(moment) => {
                self.of(database).filter(|folder| folder.counts_at(moment)).find_map(way)
            }
            None => self.current(database).and_then(way),
        };
        if let Some(found) = found {
            return Ok(found);
        }
        if self.of(database).next().is_none() {
            return Err(Message::with_remedy(
                format!("there is no full backup of {database}"),
                "check the bucket, path, group and database name",
            ));
        }
        let mut ends = BTreeSet::new();
        for folder in self.of(database) {
            for span in folder.chain.spans().iter().filter(|span| folder.counts_at(span.from)) {
                let to = folder.until.map_or(span.to, |until| until.min(span.to));
                ends.extend([span.from, second(to)]);
            }
            let kept = folder.chain.kept.iter().map(|full| full.ended);
            ends.extend(kept.filter(|ended| folder.counts_at(*ended)));
        }
        let Some(moment) = moment else {
            let last = ends.last().map_or_else(|| "none".into(), ToString::to_string);
            return Err(Message::with_remedy(
                format!(
                    "the latest state of {database} cannot be restored: no data backup chains to \
                     its newest log, or it is not in the group's newest backup line"
                ),
                format!("choose a point in time (latest restorable: {last})"),
            ));
        };
        let (why, remedy) = match (ends.range(..moment).next_back(), ends.range(moment..).next()) {
            (Some(before), Some(after)) => (
                format!("its backups have a gap between {before} and {after}"),
                "choose one of those times",
            ),
            (Some(last), None) => (
                format!("its backups end at {last}"),
                "wait for a log backup that reaches your time; only if none will come, choose that \
                 time, and lose what came later",
            ),
            (None, Some(first)) => {
                (format!("its backups begin at {first}"), "choose that time or later")
            }
            (None, None) => {
                ("no log backup follows its full backup".into(), "omit the point in time")
            }
        };
        Err(Message::with_remedy(
            format!("{database} cannot be restored to {moment}: {why}"),
            remedy,
        ))
    }
}

/// The moment of a drill: one of the last day that follows from the date. If a database does not
/// reach it, the last one that all reach. `None`: they have no moment of the last day in common.
pub fn drill_moment(spans: &[Vec<Span>], now: Timestamp) -> Option<Timestamp> {
    const SECONDS_PER_DAY: i64 = 86_400;
    let drawn = u64::from_str_radix(&hash(&now.strftime("%F").to_string()), 16).unwrap_or_default();
    let drawn =
        Timestamp::from_second(now.as_second() - drawn.cast_signed().rem_euclid(SECONDS_PER_DAY))
            .ok()?;
    let fits = |moment: &Timestamp| {
        now.duration_since(*moment) <= SignedDuration::from_secs(SECONDS_PER_DAY)
            && spans
                .iter()
                .all(|spans| spans.iter().any(|span| (span.from..=span.to).contains(moment)))
    };
    Some(drawn)
        .filter(fits)
        .or_else(|| spans.iter().flatten().map(|span| second(span.to)).filter(fits).max())
}
