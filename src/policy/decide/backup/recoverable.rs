//! Condition `Recoverable`: what the reports of the backup pod mean.

use super::{Reason, lines::written_beside, pending};
use crate::{
    decide::{Observation, diagnose::list, observation::Reported, role, twin},
    model::{
        DatabaseName, GroupRole, Message,
        backup::{BackupReport, Coverage, LOGIN, REPORT_INTERVAL},
        line::Inventory,
        version::major,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A pod that has not reported for this long is silent. A new one has this time to start.
pub const REPORT_TIMEOUT: Duration = REPORT_INTERVAL.saturating_mul(6);
/// SQL Server 2022 is the first that backs up to S3.
const MIN_MAJOR_VERSION_FOR_S3: u32 = 16;

/// The databases that are backed up: all of the group. While the primary is silent, those that were
/// reported on last.
pub fn databases(observation: &Observation) -> impl Iterator<Item = &DatabaseName> {
    let all = observation.primary().into_iter().flat_map(|own| &own.databases);
    let own = all.filter(|(_, facts)| facts.in_group);
    let reported = observation.backups.reports.keys();
    let last = reported.filter(|name| {
        observation.primary().is_none() && observation.known_databases.contains(*name)
    });
    own.map(|(name, _)| name).chain(last)
}

/// The databases on which the backup pod has to report now. They stay the same while a primary is
/// silent, so that the time in which it has to report does not begin again.
pub fn expected(observation: &Observation) -> BTreeSet<&DatabaseName> {
    let runs = observation.backup_spec().is_some() && paused(observation).is_none();
    databases(observation).chain(&observation.known_databases).filter(|_| runs).collect()
}

/// Why the backup pod must not run now.
#[derive(Debug, thiserror::Error)]
pub enum BackupPause<'a> {
    #[error("the group hibernates")]
    Hibernated,
    #[error("backups begin when the databases are restored")]
    Restoring,
    #[error("only the leader takes backups")]
    Follower,
    #[error("a group of role {0} takes none")]
    Role(GroupRole),
    #[error("backups wait until RollingUpgrade {0} has switched users or rolled back")]
    Upgrade(&'a str),
}

pub fn paused(observation: &Observation) -> Option<BackupPause<'_>> {
    if observation.is_stopped() {
        return Some(BackupPause::Hibernated);
    }
    if pending::is_new(observation) {
        return Some(BackupPause::Restoring);
    }
    if !twin::takes_backups(observation) {
        return Some(BackupPause::Follower);
    }
    let takes_backups = role::permissions(observation).takes_backups;
    let Some(upgrade) = observation.upgrade.as_ref().filter(|_| !observation.upgrade_gone) else {
        return (!takes_backups).then(|| BackupPause::Role(role::of(observation)));
    };
    // A backup writes log, and the log of production has to stand still. On a stage it would refuse
    // ADD FILE to the script (error 3023).
    let is_fenced = upgrade.fence.as_ref().is_some_and(|fence| {
        fence.is_closed(observation.at / 1_000)
            && !fence.allowed.iter().any(|login| login.as_str() == LOGIN)
    });
    (is_fenced || !takes_backups).then_some(BackupPause::Upgrade(&upgrade.name))
}

/// A report, unless it is older than the present primary and settings, or its pod has fallen
/// silent.
fn fresh<'a>(observation: &Observation, row: &'a Reported) -> Option<&'a Coverage> {
    let BackupReport::Protection(report) = &row.report else { return None };
    (row.age <= observation.backups.expected_for.min(REPORT_TIMEOUT)
        && !is_elsewhere(observation, row))
    .then_some(report)
}

/// A fresh report, unless it lacks what was committed before a pause. That has to be in the store
/// before the status reports that all is well: the fenced group of an upgrade may be deleted then.
fn current<'a>(observation: &Observation, row: &'a Reported) -> Option<&'a Coverage> {
    let report = fresh(observation, row)?;
    let facts = &observation.backups;
    let is_fenced = observation.upgrade.as_ref().is_some_and(|upgrade| upgrade.fence.is_some());
    let needs_tail =
        observation.awaits_last_backup() || facts.was_paused || is_fenced && !facts.was_recoverable;
    let since = row.read.saturating_sub_unsigned(facts.expected_for.as_secs());
    let lacks_tail =
        needs_tail && report.problem.is_none() && report.to.is_none_or(|to| to.as_second() < since);
    (!lacks_tail).then_some(report)
}

/// Whether a report is about another store than that of the spec.
fn is_elsewhere(observation: &Observation, row: &Reported) -> bool {
    let place = observation.backup_spec().map(|backup| backup.store.place());
    matches!(&row.report, BackupReport::Protection(report) if Some(&report.place) != place.as_ref())
}

/// Whether the spec names another store than the last reports do.
pub fn has_moved(observation: &Observation) -> bool {
    observation.backups.reports.values().any(|row| is_elsewhere(observation, row))
}

/// The current report on each database. `None`: one is missing, or there is no database.
pub fn reports(observation: &Observation) -> Option<BTreeMap<&DatabaseName, &Coverage>> {
    let all = databases(observation)
        .map(|name| Some((name, current(observation, observation.backups.reports.get(name)?)?)));
    all.collect::<Option<BTreeMap<_, _>>>().filter(|all| !all.is_empty())
}

/// Whether every database can go back to a recent moment, and why not. `None`: the last answer
/// stands, because the pod could not report yet.
pub fn condition(observation: &Observation) -> Option<(Reason, Message)> {
    let backup = observation.backup_spec()?;
    let facts = &observation.backups;
    let version = observation.primary().map(|own| &own.server.version);
    let version = version.filter(|_| backup.store.provider.is_s3());
    if let Some(old) = version
        .filter(|version| major(version).is_some_and(|major| major < MIN_MAJOR_VERSION_FOR_S3))
    {
        let message = Message::with_remedy(
            format!("SQL Server {old} cannot back up to S3"),
            "set spec.image to 2022 or later, or use Azure Blob Storage",
        );
        return Some((Reason::Unsupported, message));
    }
    if let Some(wrong) = facts.wrong_secrets.get(&backup.store.secret) {
        return Some((Reason::StoreRefused, wrong.clone()));
    }
    if let Some(why) = paused(observation) {
        return Some((Reason::BackupPaused, why.to_string().into()));
    }
    let Some(all) = reports(observation) else { return without_reports(observation) };
    let problems = all.iter().filter_map(|(name, report)| Some((*name, report.problem.as_ref()?)));
    if let Some((name, problem)) = problems.min_by_key(|(_, problem)| problem.cause) {
        return Some((problem.cause.into(), about(name, &problem.message)));
    }
    let seconds = 2 * backup.policy.log_interval.as_secs();
    let message = format!("every database of the group is restorable to within {seconds} s of now");
    Some((Reason::Continuous, message.into()))
}

fn without_reports(observation: &Observation) -> Option<(Reason, Message)> {
    let facts = &observation.backups;
    if observation.known_databases.is_empty() && databases(observation).next().is_none() {
        return Some((Reason::FirstBackup, "the group has no database yet".into()));
    }
    if facts.expected_for < REPORT_TIMEOUT {
        let new = databases(observation)
            .find(|name| has_moved(observation) || !observation.known_databases.contains(*name));
        let Some(new) = new else {
            let message = "the backup pod has not reported yet";
            return facts.was_paused.then(|| (Reason::BackupPaused, message.into()));
        };
        let message = format!("{new} has no backup in this bucket yet");
        return Some((Reason::FirstBackup, message.into()));
    }
    let is_reported =
        |name| facts.reports.get(name).is_some_and(|row| fresh(observation, row).is_some());
    if databases(observation).next().is_some() && databases(observation).all(is_reported) {
        let message = "commits from before the pause are not backed up yet";
        return Some((Reason::BackupPaused, message.into()));
    }
    let group = &observation.group.name;
    let namespace = &observation.group.namespace;
    let why = if facts.silence.is_empty() { String::new() } else { format!(": {}", facts.silence) };
    let message = Message::with_remedy(
        format!("backup status is unknown because the backup pod is not reporting{why}"),
        format!("check its events, and run kubectl logs deployment/{group}-backup -n {namespace}"),
    );
    Some((Reason::BackupSilent, message))
}

/// What a person should know besides, one sentence for each reason.
pub fn warnings(reports: &BTreeMap<&DatabaseName, &Coverage>) -> BTreeMap<Reason, Message> {
    let all = reports
        .iter()
        .rev()
        .flat_map(|(name, report)| report.warnings.iter().map(move |warning| (name, warning)));
    let all = all.map(|(name, warning)| (warning.cause.into(), about(name, &warning.message)));
    all.chain(shared_path(reports).map(|message| (Reason::SharedPath, message))).collect()
}

/// The group's own line, and what the last listing has shown.
pub fn inventory<'a>(
    reports: &BTreeMap<&DatabaseName, &'a Coverage>,
) -> Option<(&'a String, &'a Inventory)> {
    reports.values().find_map(|report| report.line.as_ref().zip(report.inventory.as_ref()))
}

fn shared_path(reports: &BTreeMap<&DatabaseName, &Coverage>) -> Option<Message> {
    let (own, Inventory { at, lines, .. }) = inventory(reports)?;
    let others = written_beside(lines.iter().find(|line| line.name == *own)?, lines, *at);
    let others = others.map(|line| {
        format!("line {:.8} of namespace {:.63}", line.name, line.namespace().unwrap_or("unknown"))
    });
    Some(Message::with_remedy(
        format!(
            "another group of this name backs up to the same path: {}",
            list(others.collect::<BTreeSet<_>>().into_iter().take(3))?
        ),
        "change spec.backup.store.path on one of them",
    ))
}

/// A sentence of the pod that names its database. An attacker on the instance may have written it,
/// so it is cut short.
fn about(database: &DatabaseName, message: &Message) -> Message {
    message.clone().map_cause(|cause| format!("{database}: {cause:.900}"))
}
