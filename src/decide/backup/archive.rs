//! Which of the folders of a group a database is restored from.

use super::{
    chain::{Chain, Plan, Span, second},
    receipt::{Catalogue, EPOCHS, Object, Receipt, is_folder_of},
};
use crate::model::{DatabaseName, GroupName, Lsn, name::hash};
use jiff::{SignedDuration, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// All backups of a group, of all its lives: folders with their chains, the one that was written last first.
#[derive(Clone, Debug, Default)]
pub struct Archive(Vec<(String, Chain)>);

impl Archive {
    /// From a listing of the group's folder.
    pub fn new(group: &GroupName, objects: &[Object]) -> Self {
        Self::of_era(group, objects, None)
    }

    /// The same with the backups of one era of two twins only. Each era begins with a full backup.
    pub fn of_era(group: &GroupName, objects: &[Object], era: Option<u32>) -> Self {
        let mut folders: BTreeMap<&str, Vec<Object>> = BTreeMap::new();
        for object in objects {
            // What lies deeper belongs to a store whose path begins like this group's folder.
            if let Some((folder, name)) =
                object.name.rsplit_once('/').filter(|(folder, _)| folder.matches('/').count() == 1)
            {
                folders.entry(folder).or_default().push(Object { name: name.into(), ..*object });
            }
        }
        let mut all: Vec<_> = folders.into_iter().map(|(folder, objects)| (folder, Catalogue::new(&objects))).collect();
        let counts = |receipt: &Receipt| era.is_none_or(|era| receipt.files.epoch / EPOCHS + 1 == u64::from(era));
        all.iter_mut().for_each(|(_, catalogue)| catalogue.receipts.retain(counts));
        all.retain(|(_, catalogue)| *catalogue != Catalogue::default());
        // In a bucket that was copied, the store's own times say nothing about the order.
        all.sort_by_cached_key(|(_, catalogue)| catalogue.receipts.iter().map(|receipt| receipt.ended).max());
        Self(all.iter().rev().map(|(folder, it)| (format!("{group}/{folder}"), Chain::new(&it.receipts))).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn of(&self, database: &DatabaseName) -> impl Iterator<Item = &(String, Chain)> {
        let usable = |chain: &Chain| !(chain.data().is_empty() && chain.kept.is_empty());
        self.0.iter().filter(move |(folder, chain)| is_folder_of(folder, database) && usable(chain))
    }

    /// The newest folder of a database in the newest life of the group.
    fn current(&self, database: &DatabaseName) -> Option<&(String, Chain)> {
        let (life, _) = self.0.first()?.0.rsplit_once('/')?;
        self.0.iter().find(|(folder, _)| folder.starts_with(life) && is_folder_of(folder, database))
    }

    /// Whether the database has a full backup. Without a moment, an older life does not count.
    pub fn has(&self, database: &DatabaseName, moment: Option<Timestamp>) -> bool {
        self.of(database).next().is_some() && (moment.is_some() || self.current(database).is_some())
    }

    /// What can be restored of the database that lives now.
    pub fn spans(&self, database: &DatabaseName) -> Vec<Span> {
        self.current(database).map(|(_, chain)| chain.spans()).unwrap_or_default()
    }

    /// The folder of the database that lives now, and its log backups after a position.
    pub fn after(&self, database: &DatabaseName, redo: Lsn) -> Option<(String, Plan)> {
        let (folder, chain) = self.current(database)?;
        Some((folder.clone(), chain.after(redo)?))
    }

    /// The newest folder that has a way to the moment, and that way. Errors: a sentence with the nearest moments.
    pub fn plan(&self, database: &DatabaseName, moment: Option<Timestamp>) -> Result<(String, Plan), String> {
        let way = |(folder, chain): &(String, Chain)| Some((folder.clone(), chain.plan(moment)?));
        let found =
            if moment.is_some() { self.of(database).find_map(way) } else { self.current(database).and_then(way) };
        if let Some(found) = found {
            return Ok(found);
        }
        if self.of(database).next().is_none() {
            return Err(format!(
                "there is no full backup of {database}; to go on: check bucket, path, group and the name of the database"
            ));
        }
        let mut ends = BTreeSet::new();
        for (_, chain) in self.of(database) {
            ends.extend(chain.spans().iter().flat_map(|span| [span.from, second(span.to)]));
            ends.extend(chain.kept.iter().map(|full| full.ended));
        }
        let Some(moment) = moment else {
            let last = ends.last().map_or_else(|| "none".into(), ToString::to_string);
            return Err(format!(
                "the last state of {database} cannot be restored: no data backup leads to its newest log, or it is not in the \
                 newest life of the group; to go on: name a moment (the last that can be restored: {last})"
            ));
        };
        let nearest = match (ends.range(..moment).next_back(), ends.range(moment..).next()) {
            (Some(before), Some(after)) => {
                format!("it lies in a hole between {before} and {after}; to go on: name one of these two")
            }
            (Some(last), None) => {
                format!("its backups end at {last}; to go on: name that moment, or wait for the next log backup")
            }
            (None, Some(first)) => format!("its backups begin at {first}; to go on: name that moment or a later one"),
            (None, None) => "no log backup follows its full backup; to go on: name no moment".into(),
        };
        Err(format!("{database} cannot be restored to {moment}: {nearest}"))
    }
}

/// The moment of a drill: one of the last day that follows from the date. If a database does not reach it, the last one
/// that all reach. `None`: they have no moment of the last day in common.
pub fn drill_moment(spans: &[Vec<Span>], now: Timestamp) -> Option<Timestamp> {
    const DAY: i64 = 86_400;
    let drawn = u64::from_str_radix(&hash(&now.strftime("%F").to_string()), 16).unwrap_or_default();
    let drawn = Timestamp::from_second(now.as_second() - drawn.cast_signed().rem_euclid(DAY)).ok()?;
    let fits = |moment: &Timestamp| {
        now.duration_since(*moment) <= SignedDuration::from_secs(DAY)
            && spans.iter().all(|spans| spans.iter().any(|span| (span.from..=span.to).contains(moment)))
    };
    Some(drawn).filter(fits).or_else(|| spans.iter().flatten().map(|span| second(span.to)).filter(fits).max())
}
