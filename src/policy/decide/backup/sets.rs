//! Which of somebody else's backups bring a database to its newest state. Only headers count,
//! never the names of files (docs/design/import.md).

use super::receipt::short;
use crate::model::{
    Lsn, Message,
    backup::{BackupFault, BackupKind, Problem},
    backup_set::BackupSet,
};
use serde::{Deserialize, Serialize};
use std::{cmp::Reverse, collections::BTreeSet};

/// Where a RESTORING copy stands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RedoPoint {
    pub lsn: Lsn,
    pub fork: String,
    /// The [`short`] id of its full backup.
    pub base: String,
}

/// Backups to restore in this order, and where the copy stands then.
#[derive(Debug)]
pub struct SetChain<'a> {
    pub sets: Vec<&'a BackupSet>,
    pub end: RedoPoint,
}

/// The backups that have one database name.
#[derive(Debug)]
pub struct SourceBackups<'a> {
    /// Those of the database that is imported, by their first LSN.
    own: Vec<&'a BackupSet>,
    /// Those of another database, or of a copy that was restored onto another recovery fork.
    pub foreign: Vec<&'a BackupSet>,
}

/// A recovery fork with those that log backups lead to it or on from it. A fork on which backups
/// went on afterwards was not left, but copied.
fn lineage<'a>(all: &[&'a BackupSet], fork: &'a str) -> BTreeSet<&'a str> {
    let was_left = |change: &&&BackupSet| {
        !all.iter().any(|set| {
            set.fork == change.first_fork
                && (set.finished > change.finished
                    || set.kind == BackupKind::Log && set.last > change.first)
        })
    };
    let changes: Vec<_> =
        all.iter().filter(|set| set.first_fork != set.fork).filter(was_left).collect();
    let mut forks = BTreeSet::from([fork]);
    while let Some(next) = changes
        .iter()
        .find(|change| forks.contains(&*change.first_fork) != forks.contains(&*change.fork))
    {
        forks.extend([&*next.first_fork, &*next.fork]);
    }
    forks
}

fn problem(cause: BackupFault, fact: String, remedy: &str) -> Problem {
    Problem::new(cause, Message::with_remedy(fact, remedy))
}

/// Why a backup cannot be restored, as far as its header shows.
pub fn defect(set: &BackupSet) -> Option<Problem> {
    if set.is_damaged {
        let fact = format!("{} is marked as damaged", set.title());
        let remedy = "repair the source database, and take a new full backup";
        return Some(problem(BackupFault::RestoreFailed, fact, remedy));
    }
    let missing = (1..=set.stripes).find(|number| !set.files.contains_key(number))?;
    let fact = format!("stripe {missing} of {} of {} is missing", set.stripes, set.title());
    let remedy = "upload it, unless that is under way";
    Some(problem(BackupFault::WaitingForFile, fact, remedy))
}

impl<'a> SourceBackups<'a> {
    /// The database is the one on the recovery `fork` of a copy that was begun. Without that, it is
    /// the one with the newest full backup.
    pub fn new(all: Vec<&'a BackupSet>, fork: Option<&str>) -> Self {
        let begun = all.iter().find(|set| fork == Some(&set.fork) || fork == Some(&set.first_fork));
        let begun = all.iter().find(|set| fork == Some(&set.fork)).or(begun);
        let newest = all.iter().max_by_key(|set| (set.kind == BackupKind::Full, set.finished));
        let Some(chosen) = begun.or(newest).copied() else {
            return Self { own: vec![], foreign: vec![] };
        };
        let forks = lineage(&all, &chosen.fork);
        let (mut own, foreign): (Vec<&BackupSet>, _) =
            all.iter().partition(|set| set.family == chosen.family && forks.contains(&*set.fork));
        own.sort_by_key(|set| (set.first, Reverse(set.last)));
        Self { own, foreign }
    }

    fn of_kind(&self, kind: BackupKind) -> impl Iterator<Item = &'a BackupSet> {
        self.own.iter().copied().filter(move |set| set.kind == kind)
    }

    pub fn own(&self) -> &[&'a BackupSet] {
        &self.own
    }

    /// Why it is in doubt which database is meant. One that the same server had before is not.
    pub fn ambiguity(&self) -> Option<Problem> {
        let oldest = self.own.iter().min_by_key(|set| set.finished)?;
        let other = self
            .foreign
            .iter()
            .find(|set| set.server != oldest.server || set.finished >= oldest.finished)?;
        let fact = format!(
            "two databases are named {}: {} is from {}, and {} is of another one on {}",
            oldest.database,
            oldest.title(),
            oldest.server,
            other.title(),
            other.server
        );
        let remedy = "move the files of the wrong one out of the folder";
        Some(problem(BackupFault::RestoreFailed, fact, remedy))
    }

    fn differential(&self, base: &str) -> Option<&'a BackupSet> {
        self.of_kind(BackupKind::Differential)
            .filter(|set| set.has_all_stripes() && short(&set.base) == base)
            .max_by_key(|set| set.last)
    }

    /// The backups for a new copy. A copy-only full backup may be the newest, and yet end before a
    /// differential one.
    pub fn for_new_copy(&self) -> Result<SetChain<'a>, Problem> {
        let fulls = self.of_kind(BackupKind::Full).filter(|set| set.has_all_stripes());
        let newest = fulls
            .map(|full| (full, self.differential(&short(&full.id))))
            .max_by_key(|(full, differential)| (differential.unwrap_or(full).last, full.finished));
        let Some((full, differential)) = newest else {
            let fact = "there is no full backup";
            let remedy = "put one there, or correct the database name";
            let incomplete = self.of_kind(BackupKind::Full).find_map(defect);
            return Err(incomplete
                .unwrap_or_else(|| problem(BackupFault::BackupMissing, fact.into(), remedy)));
        };
        let data: Vec<_> = [full].into_iter().chain(differential).collect();
        if let Some(damaged) = data.iter().copied().find_map(defect) {
            return Err(damaged);
        }
        let start = RedoPoint { lsn: full.last, fork: full.fork.clone(), base: short(&full.id) };
        Ok(self.with_logs(start, data, &BTreeSet::new()))
    }

    /// The backups that a copy lacks, without those whose ids SQL Server has `refused`. A
    /// differential backup follows the full one, bridges a gap, or ends a chain that gets no more
    /// logs.
    pub fn after(
        &self,
        copy: &RedoPoint,
        refused: &BTreeSet<&str>,
        expects_logs: bool,
    ) -> SetChain<'a> {
        let by_logs = self.with_logs(copy.clone(), vec![], refused);
        let is_at_full = self.of_kind(BackupKind::Full).any(|set| set.last == copy.lsn);
        let reached = if is_at_full { copy.lsn } else { by_logs.end.lsn };
        let waits_for_log = expects_logs
            && !is_at_full
            && self.of_kind(BackupKind::Log).map(|set| set.last).max() == Some(reached);
        match self.differential(&copy.base).filter(|set| !refused.contains(&*set.id)) {
            Some(it) if it.last > reached && !it.is_damaged && !waits_for_log => {
                self.with_logs(copy.clone(), vec![it], refused)
            }
            _ => by_logs,
        }
    }

    fn with_logs(
        &self,
        mut end: RedoPoint,
        mut sets: Vec<&'a BackupSet>,
        refused: &BTreeSet<&str>,
    ) -> SetChain<'a> {
        if let Some(data) = sets.last() {
            end.lsn = data.last;
            end.fork.clone_from(&data.fork);
        }
        for log in self.of_kind(BackupKind::Log) {
            let fits = (log.first..log.last).contains(&end.lsn)
                && [&log.first_fork, &log.fork].contains(&&end.fork);
            if fits && defect(log).is_none() && !refused.contains(&*log.id) {
                end.lsn = log.last;
                end.fork.clone_from(&log.fork);
                sets.push(log);
            }
        }
        SetChain { sets, end }
    }

    /// Why later log backups do not follow the end of a chain. `None`: there are none.
    pub fn gap(&self, end: &RedoPoint) -> Option<Problem> {
        let next = self.of_kind(BackupKind::Log).find(|set| set.last > end.lsn)?;
        if next.first <= end.lsn
            && let Some(defect) = defect(next)
        {
            return Some(defect);
        }
        let fact = format!(
            "the log chain has a gap: it ends at LSN {}, and {} begins at LSN {}",
            end.lsn,
            next.title(),
            next.first
        );
        let remedy = "upload the missing log backup, or take a differential or full backup";
        Some(problem(BackupFault::LogChainBroken, fact, remedy))
    }

    /// A backup that has more than a copy at this point.
    pub fn beyond(&self, end: &RedoPoint) -> Option<&'a BackupSet> {
        self.own.iter().copied().find(|set| set.last > end.lsn)
    }

    /// Why a data backup that is [`Self::beyond`] a copy cannot be restored.
    pub fn why_unusable(set: &BackupSet) -> Problem {
        defect(set).unwrap_or_else(|| {
            let fact = format!("the full backup that {} is based on is missing", set.title());
            let remedy = "upload it";
            problem(BackupFault::BackupMissing, fact, remedy)
        })
    }

    pub fn is_source_of(&self, copy: &RedoPoint) -> bool {
        self.own.iter().any(|set| set.fork == copy.fork || set.first_fork == copy.fork)
    }

    /// The problem of a copy whose backups are gone. No other database of that name replaces it.
    pub fn why_not_source(&self) -> Problem {
        let other = self.own.last().map(|set| {
            format!(", and {} is of another {}, on {}", set.title(), set.database, set.server)
        });
        let fact =
            format!("no backup of the restored database is left{}", other.unwrap_or_default());
        let remedy = "upload its next backup; to import another database, delete the group and its \
             volumes, and apply it again";
        problem(BackupFault::BackupMissing, fact, remedy)
    }

    /// The newest backup of which a copy has everything. That may be an empty log backup, which
    /// was never restored.
    pub fn last_in(&self, copy: &RedoPoint) -> Option<&'a BackupSet> {
        let had = self.own.iter().copied().filter(|set| set.last <= copy.lsn);
        had.max_by_key(|set| {
            (set.last, set.finished, !set.is_tail && set.first == set.last, set.is_tail)
        })
    }

    /// The tail-log backup that proves that a copy has every commit of its source. Any later backup
    /// shows that the source was opened again.
    pub fn tail(&self, copy: &RedoPoint) -> Option<&'a BackupSet> {
        let tail = self.last_in(copy).filter(|set| {
            set.is_tail && !set.is_damaged && set.last == copy.lsn && set.fork == copy.fork
        })?;
        let is_reopened = self
            .foreign
            .iter()
            .any(|set| set.family == tail.family && set.finished >= tail.finished);
        (!is_reopened && self.beyond(copy).is_none()).then_some(tail)
    }
}
