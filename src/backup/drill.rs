//! The drill Job: restores the databases on a temporary instance with the code of a real restore,
//! then runs DBCC CHECKDB and the user's queries.

use super::{
    backups::Backups,
    contents::check,
    error::{BackupError, BackupResult},
    keys,
    pod::{BackupPod, LONG_STATEMENT_TIMEOUT},
    restore::RestoreWork,
};
use crate::{
    decide::backup::archive::drill_moment,
    model::{
        DatabaseName, Message,
        backup::{
            BackupFault, JobOutcome, JobResult, Restore, RestoredContents, Source, SqlAddress,
        },
        upgrade::Verification,
    },
    sql::{
        Target,
        backup::restore,
        statement::{collation, owner::set_owner},
    },
};
use std::time::Duration;
use tokio::time::Instant;

/// How long one query of `spec.backup.drill.verify` may take.
const VERIFY_QUERY_TIMEOUT: Duration = Duration::from_hours(1);
/// Messages quote at most this many characters of a query or its result.
const MAX_QUOTED_CHARS: usize = 200;

pub(super) async fn run(
    pod: &BackupPod,
    databases: &[DatabaseName],
    verify: &[Verification],
) -> BackupResult<JobOutcome> {
    let at = pod.order.instances.first().ok_or_else(|| {
        BackupError::new(BackupFault::RestoreFailed, "the job spec names no instance")
    })?;
    let has_started = format!("{}\n{}", collation::refuse_during_rebuild(), restore::SITE);
    pod.retry(|| pod.execute(at, &has_started)).await?;
    pod.retry(|| keys::install(pod, at)).await?;
    let began = Instant::now();
    let backups = Backups::open(pod, &pod.order.group).await?;
    let mut spans = Vec::new();
    let history = backups.history(None, false)?;
    let sids = check::saved_sids(&backups, &history).await?;
    for database in databases {
        spans.push(backups.of(&Source::latest(database), &history).await?.spans(database));
    }
    let moment = drill_moment(&spans, (pod.world.now)());
    let outline = backups.outline(&history);
    // If a database has no backup at all, the restore below fails with a message that names the
    // database.
    if moment.is_none() && databases.iter().all(|database| outline.has(database, None)) {
        let message = Message::with_remedy(
            "the databases share no restorable point in time in the last day",
            "see condition Recoverable",
        );
        return Err(BackupError::new(BackupFault::BackupMissing, message));
    }
    let sources = databases
        .iter()
        .map(|name| (name.clone(), vec![Source { moment, ..Source::latest(name) }]));
    let order = Restore::new(pod.order.group.clone(), sources.collect());
    let work = RestoreWork::new(pod, &order, &backups).await?;
    pod.retry(|| work.restore_on(at, false)).await?;
    // The restore's duration is measured before DBCC CHECKDB, which a real restore does not run.
    let done = work.result(began);
    for database in databases {
        // Setting the database owner fails on a read-only database. DBCC CHECKDB runs anyway.
        if let Err(error) = pod.execute(at, &set_owner(database, &pod.order.login)).await {
            pod.log(format!("setting the owner of {database}: {error}"));
        }
        let target = pod.target(at, "check")?;
        let checked = pod.send(&target, &restore::check(database), LONG_STATEMENT_TIMEOUT).await;
        checked.map_err(|error| {
            error.during(format!("DBCC CHECKDB of {database} as of {}", done.moment))
        })?;
        pod.log(format!("DBCC CHECKDB found no errors in {database}"));
    }
    for verification in verify {
        let Verification { query, database, .. } = verification;
        let what = format!("{:?} in {database} as of {}", quoted(query), done.moment);
        verified(pod, at, verification).await.map_err(|error| error.during(&what))?;
        pod.log(format!("{what} passed"));
    }
    let lacking = check::users_without_login(&backups, at, databases, sids).await?;
    let contents =
        lacking.is_some().then(|| Box::new(RestoredContents { lacking, ..Default::default() }));
    Ok(JobOutcome::Done(JobResult { contents, ..done }))
}

fn quoted(text: &str) -> String {
    text.chars().take(MAX_QUOTED_CHARS).collect()
}

async fn verified(
    pod: &BackupPod,
    at: &SqlAddress,
    verification: &Verification,
) -> BackupResult<()> {
    let Verification { database, query, expect } = verification;
    let target =
        Target { database: Some(database.to_string()), kept: false, ..pod.target(at, "verify")? };
    let answer = pod.send(&target, &restore::verify(query), VERIFY_QUERY_TIMEOUT).await?;
    let value = restore::read_value(&answer).map_err(BackupError::unreadable)?;
    if verification.accepts(&value) {
        return Ok(());
    }
    let what = format!("returned {:?}, expected {:?}", quoted(&value), quoted(expect));
    let remedy = "restore and inspect that point in time, or correct spec.backup.drill.verify";
    Err(BackupError::with_remedy(BackupFault::RestoreFailed, what, remedy))
}
