//! Which backups lead to a moment.

use super::receipt::{EPOCHS_PER_ERA, Receipt};
use crate::model::{Lsn, backup::BackupKind};
use jiff::{SignedDuration, Timestamp};
use std::collections::BTreeSet;

/// The times of a receipt that was made from a header are off by less than this.
const HEADER_TIME_MARGIN: SignedDuration = SignedDuration::from_secs(2);

/// The backups of one database that belong to its history as the newest primary knows it.
#[derive(Clone, Debug, Default)]
pub struct Chain {
    /// Oldest first. There is a gap between each two.
    runs: Vec<LogChain>,
    /// Full backups, and the differential ones that rest on them. Oldest first.
    data: Vec<Receipt>,
    /// The full backups of `Backup` objects, which restore a point in time without log backups.
    pub(super) kept: Vec<Receipt>,
    /// When each data backup in the folder ended, also those that are left out.
    pub(super) stored: BTreeSet<Timestamp>,
    /// For each forced failover, oldest first: the first backup after it, and the chain as it was
    /// before. That may have acknowledged commits which the new primary never got.
    abandoned: Vec<(Timestamp, Chain)>,
}

/// An unbroken log chain: each log backup begins at the LSN where the one before ends.
#[derive(Clone, Debug)]
struct LogChain {
    logs: Vec<Receipt>,
    first: Lsn,
    last: Lsn,
    /// The moment up to which it has every commit.
    reach: Timestamp,
}

impl LogChain {
    /// The index of the first log that is restored after this data backup. `None`: the run does not
    /// go on from it.
    fn after(&self, data: &Receipt) -> Option<usize> {
        let next = self.logs.partition_point(|log| log.last <= data.last);
        let log = self.logs.get(next).or(self.logs.last())?;
        ((self.first..=self.last).contains(&data.last) && log.files.epoch >= data.files.epoch)
            .then_some(next)
    }

    /// The index of the first log that began after a moment, or the number of logs. If a clock has
    /// jumped, time passes the moment more than once. Then the place counts where the primary's
    /// clock was nearest to the store's.
    fn passes(&self, moment: Timestamp) -> usize {
        let around =
            |at: usize| [at.checked_sub(1).and_then(|at| self.logs.get(at)), self.logs.get(at)];
        let places = (0..=self.logs.len()).filter(|at| {
            let [before, after] = around(*at);
            before.is_none_or(|log| log.began <= moment)
                && after.is_none_or(|log| log.began > moment)
        });
        let off = |log: &Receipt| log.stored.duration_since(log.ended).abs();
        places.min_by_key(|at| around(*at).into_iter().flatten().map(off).max()).unwrap_or_default()
    }
}

/// Moments that can be restored, both ends included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Span {
    pub from: Timestamp,
    pub to: Timestamp,
}

/// Log that is missing in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The last moment before it that can be restored, and the first after it. `None`: it is not
    /// bridged yet.
    pub from: Timestamp,
    pub to: Option<Timestamp>,
    /// Where the missing log ends.
    pub last: Lsn,
}

/// What to restore, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestorePlan {
    pub steps: Vec<RestoreStep>,
    pub moment: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreStep {
    pub receipt: Receipt,
    /// Whether it may hold commits after the moment, and so needs STOPAT.
    pub stops: bool,
}

fn whole(receipt: &Receipt) -> RestoreStep {
    RestoreStep { receipt: receipt.clone(), stops: false }
}

impl Chain {
    pub fn new(receipts: &[Receipt]) -> Self {
        let eras = receipts
            .iter()
            .map(|receipt| receipt.files.epoch / EPOCHS_PER_ERA * EPOCHS_PER_ERA)
            .filter(|first| *first > 0);
        let forced: BTreeSet<_> = receipts
            .iter()
            .filter(|receipt| receipt.forced)
            .map(|receipt| receipt.files.epoch)
            .chain(eras)
            .collect();
        let abandoned = forced.into_iter().filter_map(|epoch| {
            let (before, after): (Vec<_>, Vec<_>) =
                receipts.iter().partition(|receipt| receipt.files.epoch < epoch);
            Some((after.iter().map(|receipt| receipt.began).min()?, Self::of_newest_epoch(&before)))
        });
        Self {
            abandoned: abandoned.collect(),
            ..Self::of_newest_epoch(&receipts.iter().collect::<Vec<_>>())
        }
    }

    /// Goes backwards from the newest epoch. A backup of an older epoch that reaches into the log
    /// of a newer one is left out: its primary may have been cut off, and then it holds commits
    /// that were never acknowledged and that were undone.
    fn of_newest_epoch(receipts: &[&Receipt]) -> Self {
        let mut sorted = receipts.to_vec();
        sorted.sort_by_key(|receipt| {
            (receipt.files.epoch, receipt.last, receipt.first, receipt.began)
        });
        let mut logs = Vec::<&Receipt>::new();
        let mut data = Vec::new();
        for epoch in sorted.chunk_by(|a, b| a.files.epoch == b.files.epoch).rev() {
            let newer = logs.last().map(|log| log.first);
            for receipt in epoch.iter().rev().filter(|receipt| !receipt.is_idle()) {
                if receipt.files.kind != BackupKind::Log {
                    data.extend(
                        newer.is_none_or(|first| receipt.last <= first).then(|| (*receipt).clone()),
                    );
                } else if logs.last().is_none_or(|next| receipt.last <= next.first) {
                    logs.push(receipt);
                }
            }
        }
        logs.reverse();
        data.sort_by_key(|data| (data.files.epoch, data.last, data.ended));
        let fulls = data.iter().filter(|data| data.files.kind == BackupKind::Full);
        let bases: BTreeSet<_> = fulls.map(|full| full.base.clone()).collect();
        data.retain(|data| bases.contains(&data.base));
        let run = |logs: &[&Receipt]| {
            let first = logs.first()?.first;
            let end = logs.last()?;
            let idle = receipts.iter().filter(|receipt| {
                receipt.is_idle()
                    && (receipt.files.epoch, receipt.last) == (end.files.epoch, end.last)
            });
            let reach = idle
                .max_by_key(|idle| (idle.stored, idle.began))
                .map_or(end.began, |idle| idle.began.max(end.began));
            let logs = logs.iter().copied().cloned().collect();
            Some(LogChain { logs, first, last: end.last, reach })
        };
        let runs = logs.chunk_by(|a, b| a.last == b.first).filter_map(run).collect();
        let kept =
            receipts.iter().copied().filter(|receipt| receipt.keep.is_some()).cloned().collect();
        let all_data = receipts.iter().filter(|receipt| receipt.files.kind != BackupKind::Log);
        let stored = all_data.map(|receipt| receipt.ended).collect();
        Self { runs, data, kept, stored, abandoned: Vec::new() }
    }

    /// The chain that begins with the backups of the previous version and goes on with these log
    /// backups, and the position at which the two meet. What the previous version has logged beyond
    /// that position is of another branch, and is left out. `None`: they do not meet.
    pub fn continuing(&self, earlier: &Self) -> Option<(Self, Lsn)> {
        let (own, later_runs) = self.runs.split_first()?;
        let meeting = own.first;
        let run = earlier.runs.iter().find(|run| run.logs.iter().any(|log| log.last == meeting))?;
        // Each group counts its own epochs.
        let shared = |receipts: &[Receipt]| -> Vec<Receipt> {
            let mut shared = receipts.to_vec();
            shared.retain(|receipt| receipt.last <= meeting);
            shared.iter_mut().for_each(|receipt| receipt.files.epoch = 0);
            shared
        };
        let logs = [shared(&run.logs), own.logs.clone()].concat();
        let joined = LogChain { logs, first: run.first, last: own.last, reach: own.reach };
        let runs = [joined].into_iter().chain(later_runs.iter().cloned()).collect();
        Some((Self { runs, data: shared(&earlier.data), ..Self::default() }, meeting))
    }

    /// The data backups, oldest first.
    pub fn data(&self) -> &[Receipt] {
        &self.data
    }

    pub fn fulls(&self) -> impl DoubleEndedIterator<Item = &Receipt> {
        self.data.iter().filter(|data| data.files.kind == BackupKind::Full)
    }

    /// The newest log backup that has a file.
    pub fn last_log(&self) -> Option<&Receipt> {
        self.runs.last()?.logs.last()
    }

    /// The newest log backup and the newest data backup.
    pub fn newest(&self) -> impl Iterator<Item = &Receipt> {
        self.last_log().into_iter().chain(self.data.last())
    }

    /// Whether log backups go on from this data backup.
    pub fn goes_on_from(&self, data: &Receipt) -> bool {
        self.runs.iter().any(|run| run.after(data).is_some())
    }

    /// Whether the newest log backups are of no use until there is another data backup.
    pub fn needs_data(&self) -> bool {
        let Some(data) = self.data.last() else { return true };
        let is_newer = self.last_log().is_none_or(|log| data.files.epoch > log.files.epoch);
        let is_missed = |run: &LogChain| data.last <= run.last && run.after(data).is_none();
        !is_newer && self.runs.last().is_some_and(is_missed)
    }

    fn span(&self, run: &LogChain) -> Option<Span> {
        let from = self
            .data
            .iter()
            .filter(|data| run.after(data).is_some())
            .map(|data| data.ended)
            .min()?;
        (from <= run.reach).then_some(Span { from, to: run.reach })
    }

    /// Oldest first.
    pub fn spans(&self) -> Vec<Span> {
        self.runs.iter().filter_map(|run| self.span(run)).collect()
    }

    /// Oldest first.
    pub fn gaps(&self) -> Vec<Gap> {
        let spans: Vec<_> = self.runs.iter().map(|run| self.span(run)).collect();
        let gap = |(at, span): (usize, &Option<Span>)| {
            let to = spans.iter().skip(at + 1).flatten().next().map(|next| next.from);
            Some(Gap { from: (*span)?.to, to, last: self.runs.get(at + 1)?.first })
        };
        spans.iter().enumerate().filter_map(gap).collect()
    }

    /// The restore to a point in time, or to the last backup. `None`: there is none.
    pub fn plan(&self, moment: Option<Timestamp>) -> Option<RestorePlan> {
        let Some(moment) = moment else { return self.to_the_end() };
        let mut abandoned = self.abandoned.iter().filter(|(until, _)| moment < *until);
        if let Some(plan) = abandoned.find_map(|(_, chain)| chain.plan(Some(moment))) {
            return Some(plan);
        }
        let kept = self.kept.iter().find(|full| full.ended == moment);
        // The logs know nothing of what is in a kept backup that was left out.
        let logs_count = kept.is_none_or(|full| self.data.contains(full));
        let steps =
            self.runs.iter().rev().filter(|_| logs_count).find_map(|run| self.within(run, moment));
        Some(RestorePlan { steps: steps.or_else(|| kept.map(|full| vec![whole(full)]))?, moment })
    }

    /// The log backups that bring a copy to the end, whose own log ends at `redo`. `None`: they do
    /// not reach back that far.
    pub fn after(&self, redo: Lsn) -> Option<RestorePlan> {
        let run = self.runs.last().filter(|run| run.first <= redo && !self.needs_data())?;
        let logs = run.logs.iter().filter(|log| log.first < log.last && redo < log.last);
        Some(RestorePlan { steps: logs.map(whole).collect(), moment: run.reach })
    }

    /// The backups that bring a copy to the end. `stem` names the last backup whose restore has
    /// begun there, and its log ends at `redo`. `None`: the chain does not lead on from that backup.
    /// A position alone proves nothing, because a failover gives the same LSNs to other commits.
    pub fn after_backup(&self, stem: &str, redo: Lsn) -> Option<Vec<Receipt>> {
        let is_it = |receipt: &Receipt| receipt.files.stem == stem;
        let logs = self.runs.last().map_or(&[][..], |run| &run.logs);
        let newest = self.to_the_end().map(|plan| plan.steps).unwrap_or_default();
        let newest: Vec<_> = newest.into_iter().map(|step| step.receipt).collect();
        let rest = if let Some(at) = logs.iter().position(is_it) {
            let log = logs.get(at)?;
            logs.get(at..).filter(|_| (log.first..=log.last).contains(&redo))?
        } else if let Some(at) = newest.iter().position(is_it) {
            newest.get(at..).filter(|rest| rest.first().is_some_and(|data| redo <= data.last))?
        } else {
            let data = self.data.iter().find(|data| is_it(data) && data.last == redo)?;
            logs.get(self.runs.last()?.after(data)?..)?
        };
        Some(
            rest.iter()
                .filter(|receipt| receipt.first < receipt.last && redo < receipt.last)
                .cloned()
                .collect(),
        )
    }

    fn to_the_end(&self) -> Option<RestorePlan> {
        // Behind a gap that is not bridged, the end is out of reach.
        let data = self.data.last().filter(|_| !self.needs_data())?;
        let mut plan = RestorePlan { steps: self.beginning(data), moment: data.began };
        if let Some((run, next)) = self.runs.iter().find_map(|run| Some((run, run.after(data)?))) {
            plan.steps
                .extend(run.logs.iter().skip(next).filter(|log| log.first < log.last).map(whole));
            plan.moment = run.reach;
        }
        Some(plan)
    }

    fn within(&self, run: &LogChain, moment: Timestamp) -> Option<Vec<RestoreStep>> {
        if moment > run.reach {
            return None;
        }
        let end = run.passes(moment);
        let limit = run.logs.get(end).map_or(run.last, |log| log.last);
        let mut before =
            self.data.iter().rev().filter(|data| data.ended <= moment && data.last <= limit);
        let (data, next) = before.find_map(|data| Some((data, run.after(data)?)))?;
        // A log further back that claims to end long after the moment is from a clock that was
        // ahead.
        let stops = |at: usize, log: &Receipt| {
            log.ended >= moment
                && (at + 1 >= end || log.ended.duration_since(moment) < HEADER_TIME_MARGIN)
        };
        let logs = run.logs.iter().enumerate().take(end + 1).skip(next);
        let logs = logs.filter(|(_, log)| log.first < log.last);
        let logs =
            logs.map(|(at, log)| RestoreStep { receipt: log.clone(), stops: stops(at, log) });
        Some(self.beginning(data).into_iter().chain(logs).collect())
    }

    fn beginning(&self, data: &Receipt) -> Vec<RestoreStep> {
        let full = self
            .fulls()
            .find(|full| data.files.kind == BackupKind::Differential && full.base == data.base);
        full.into_iter().chain([data]).map(whole).collect()
    }
}

/// A moment without the fraction of its second.
pub fn second(moment: Timestamp) -> Timestamp {
    Timestamp::from_second(moment.as_second()).unwrap_or(moment)
}
