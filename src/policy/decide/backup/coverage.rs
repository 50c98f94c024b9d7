//! What the backup pod reports about a database. A sentence changes only when its facts do, because
//! each change is written into the status of the group.

use super::{
    chain::{Chain, second},
    due::{BackupHistory, Pressure},
    receipt::Receipt,
};
use crate::model::{
    DatabaseName, Lsn, Message,
    backup::{BackupFault, Coverage, DataBackup, Hole, Policy, Problem},
};
use jiff::{SignedDuration, Timestamp, tz::TimeZone};
use std::collections::BTreeMap;

/// So many holes are reported.
pub const MAX_HOLES: usize = 10;
/// This many data backups are remembered, to notice when one vanishes from the store.
const MAX_REMEMBERED_BACKUPS: usize = 100;
/// Clocks that are further apart are worth a warning.
const CLOCK_SKEW_THRESHOLD: SignedDuration = SignedDuration::from_mins(1);

/// The backup tasks that keep failing.
#[derive(Clone, Debug, Default)]
pub struct BackupFailures {
    pub log: Option<Problem>,
    pub data: Option<Problem>,
    pub retention: Option<Problem>,
}

/// What a report is made from.
#[derive(Clone, Copy, Debug)]
pub struct Situation<'a> {
    pub name: &'a DatabaseName,
    pub database: &'a BackupHistory,
    /// `None`: the store has not answered since the pod started.
    pub chain: Option<&'a Chain>,
    /// Who took the log backup that ends at a position.
    pub strangers: &'a BTreeMap<Lsn, String>,
    pub failures: &'a BackupFailures,
    /// The last report, maybe that of another pod.
    pub before: &'a Coverage,
    pub policy: &'a Policy,
    /// By the primary's clock, and by the pod's.
    pub now: Timestamp,
    pub own_now: Timestamp,
}

pub fn summary(receipt: &Receipt) -> DataBackup {
    let seconds =
        receipt.ended.duration_since(receipt.began).as_secs().try_into().unwrap_or_default();
    DataBackup { at: receipt.ended, kind: receipt.files.kind, bytes: receipt.bytes, seconds }
}

impl Situation<'_> {
    pub fn coverage(&self) -> Coverage {
        let mut report = Coverage { bytes: self.database.bytes, ..self.before.clone() };
        let mut broken_by = None;
        if let Some(chain) = self.chain {
            let spans = chain.spans();
            (report.from, report.to) =
                (spans.first().map(|span| span.from), spans.last().map(|span| second(span.to)));
            report.last_data_backup = chain.data().last().map(summary);
            report.data_backups =
                chain.stored.iter().rev().take(MAX_REMEMBERED_BACKUPS).copied().collect();
            let earlier = report.vanished.take().filter(|(noticed, _)| self.is_retained(*noticed));
            report.vanished =
                self.vanished(chain, report.from).map(|message| (self.now, message)).or(earlier);
            report
                .certificates
                .retain(|_, used| chain.stored.iter().min().is_none_or(|oldest| oldest <= used));
            report.holes.clear();
            for gap in chain.gaps() {
                let by = self.strangers.get(&gap.last).cloned().unwrap_or_default();
                match gap.to {
                    Some(to) => report.holes.push(Hole { from: second(gap.from), to, by }),
                    None => broken_by = Some(by),
                }
            }
            report.holes.drain(..report.holes.len().saturating_sub(MAX_HOLES));
        }
        report.problem = self.problem(report.to, broken_by);
        let data = self.failures.data.clone().filter(|_| report.problem.is_none());
        let mut data = data.map(|failure| Problem {
            cause: failure.cause.min(BackupFault::BackupFailed),
            ..failure
        });
        let holds_up_the_log = |problem: &&Problem| {
            self.failures.log.is_some() || problem.cause == BackupFault::LogBackupLate
        };
        let percent = self.database.pressure.percent();
        report.log_warning_percent = match report.problem.as_ref().filter(holds_up_the_log) {
            Some(_) => [80, 50].into_iter().find(|level| percent >= *level),
            None => None,
        };
        let growing = report.log_warning_percent.map(|level| self.growing(level, report.to));
        // Each night without a data backup makes a restore longer, and keeps retention from
        // deleting.
        let next = |after| self.policy.schedule.next(after, &TimeZone::UTC);
        let second_missed = report.last_data_backup.as_ref().and_then(|last| next(next(last.at)?));
        report.problem = report
            .problem
            .or_else(|| data.take_if(|_| second_missed.is_some_and(|at| at <= self.now)));
        let vanished = report.vanished.clone();
        let vanished =
            vanished.map(|(_, message)| Problem::new(BackupFault::BackupVanished, message));
        let warnings = [
            data,
            vanished,
            growing,
            self.clocks(),
            self.encrypted(),
            self.failures.retention.clone(),
        ];
        Coverage { warnings: warnings.into_iter().flatten().collect(), ..report }
    }

    fn is_retained(&self, moment: Timestamp) -> bool {
        self.now.duration_since(moment)
            < SignedDuration::from_hours(24 * i64::from(self.policy.retention_days))
    }

    /// A sentence about backups that the last report had, and that retention would have kept.
    /// `from` is the first moment now.
    fn vanished(&self, chain: &Chain, from: Option<Timestamp>) -> Option<Message> {
        let is_gone = |ended: &Timestamp| !chain.stored.contains(ended);
        let lacks_log = |ended: &Timestamp| {
            chain.data().iter().any(|data| data.ended == *ended && !chain.goes_on_from(data))
        };
        let is_short = from.is_none_or(|from| self.is_retained(from));
        let lost =
            self.before.from.filter(|first| is_short && (is_gone(first) || lacks_log(first)));
        let what = if let Some(first) = lost {
            let to = from.unwrap_or(second(self.now));
            format!("times from {first} to {to} are no longer restorable")
        } else {
            let mut known = self.before.data_backups.iter();
            let gone = known.find(|ended| is_gone(ended) && self.is_retained(**ended))?;
            format!("the data backup from {gone} is missing")
        };
        Some(Message::with_remedy(
            format!("backups of {} have vanished from the bucket: {what}", self.name),
            "find out what deletes them, and check that no lifecycle rule is shorter than \
             retentionDays plus nine days",
        ))
    }

    fn problem(&self, to: Option<Timestamp>, broken_by: Option<String>) -> Option<Problem> {
        let (name, BackupFailures { log, data, .. }) = (self.name, self.failures);
        // Failures with the cause `LogBackupLate` usually pass by themselves. They are reported
        // only once the log is late.
        let failures =
            log.iter().chain(data.iter().filter(|_| to.is_none() || broken_by.is_some()));
        if let Some(failure) = failures
            .filter(|failure| failure.cause != BackupFault::LogBackupLate)
            .min_by_key(|failure| failure.cause)
        {
            return Some(failure.clone());
        }
        let because = |fact: String| match log {
            _ if self.database.pressure.waits_for_seeding() => Message::from(format!(
                "{fact}: the last seeding failed, so log backups wait until the current one ends"
            )),
            Some(failure) => failure.message.clone().map_cause(|why| format!("{fact}: {why}")),
            None => fact.into(),
        };
        let (cause, message) = match (to, broken_by) {
            (None, _) => {
                let fact = format!("the first backup of {name} is not complete yet");
                (BackupFault::FirstBackup, because(fact))
            }
            (_, Some(by)) => {
                let by = if by.is_empty() { by } else { format!(" (taken by {by})") };
                let fact = format!(
                    "a log backup of {name} is not in the bucket{by}; a data backup bridges the gap"
                );
                let remedy = "make sure nothing else backs up this log or deletes files";
                (BackupFault::LogChainBroken, Message::with_remedy(fact, remedy))
            }
            (Some(to), _)
                if self.now.duration_since(to).as_secs_f64()
                    > 2.0 * self.policy.log_interval.as_secs_f64() =>
            {
                let fact = format!("the log of {name} was last backed up at {to}");
                (BackupFault::LogBackupLate, because(fact))
            }
            _ => return None,
        };
        Some(Problem::new(cause, message))
    }

    /// The hours are estimated once for each level.
    fn growing(&self, level: u64, to: Option<Timestamp>) -> Problem {
        let Pressure { free, unsaved, .. } = &self.database.pressure;
        let mut warnings = self.before.warnings.iter();
        if self.before.log_warning_percent == Some(level)
            && let Some(reported) =
                warnings.find(|warning| warning.cause == BackupFault::LogGrowing)
        {
            return reported.clone();
        }
        let begin = format!(
            "the log of {} grows until it is backed up, and its volume is over {level} % full",
            self.name
        );
        let left = to.filter(|_| *unsaved > 0).map(|to| {
            let hours =
                self.now.duration_since(to).as_secs_f64() / 3600.0 * *free as f64 / *unsaved as f64;
            format!(", with about {hours:.1} hours left at {}", second(self.now))
        });
        let message = Message::with_remedy(
            format!("{begin}{}", left.unwrap_or_default()),
            "get backups working, or enlarge the volume",
        );
        Problem::new(BackupFault::LogGrowing, message)
    }

    fn clocks(&self) -> Option<Problem> {
        let message = Message::with_remedy(
            "the clocks of the primary and the backup pod differ by over a minute, and restores \
             use the primary's",
            "synchronize the node clocks",
        );
        let differ = self.now.duration_since(self.own_now).abs() > CLOCK_SKEW_THRESHOLD;
        differ.then(|| Problem::new(BackupFault::ClocksDiffer, message))
    }

    fn encrypted(&self) -> Option<Problem> {
        let name = self.name;
        let pressure = &self.database.pressure;
        let message = match &pressure.encryptor {
            Some(certificate) => Message::with_remedy(
                format!(
                    "{name} cannot be restored without certificate {certificate}, which is not \
                     backed up"
                ),
                "run BACKUP CERTIFICATE, keep its files outside this cluster, and list a Secret \
                 with them in spec.encryption.certificates",
            ),
            None if pressure.master_key => Message::with_remedy(
                format!(
                    "after a restore, the master key of {name} opens only with its password, which \
                     is not backed up"
                ),
                "keep that password outside this cluster",
            ),
            None => return None,
        };
        Some(Problem::new(BackupFault::KeyNotInBackup, message))
    }
}
