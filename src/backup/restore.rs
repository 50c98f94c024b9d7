//! The restore Job, which restores several databases together.
//!
//! The Job first plans a restore chain for every database. On the instance, it then checks version,
//! certificates and free space for all databases, so that these errors come before any data is
//! written. Next it restores each chain WITH NORECOVERY. Databases are recovered only after all
//! chains are restored, because a recovered database accepts no more log backups. Copies for a
//! cutover or for a follower stay RESTORING. Last, the Job drops its credential.
//!
//! The Job can be killed and restarted at any point. Before its first RESTORE, a database gets a
//! row in `master.dbo.quorate_backup`, which marks it as Quorate's. A restarted Job reads these
//! rows and the redo LSNs from the instance, and resumes from there.

use super::{
    all_replicas,
    backups::Backups,
    contents::read::{Contents, complete},
    copy,
    error::{BackupError, BackupResult},
    pod::{BackupPod, LONG_STATEMENT_TIMEOUT, supported},
    predecessors,
    replay::{Replay, RestoreChain},
};
use crate::{
    decide::backup::{chain::second, lines::History},
    model::{
        DatabaseName, GroupName, Message,
        backup::{
            BackupFault, BackupReport, JobOutcome, JobResult, REPORT_INTERVAL, RESTORED, Restore,
            RestoredContents, Source, SqlAddress, WAITS,
        },
        line::Line,
    },
    sql::{
        backup::{
            contents::deliver,
            restore::{self, Site},
            url,
        },
        statement::backup_login::TABLE,
    },
};
use futures::future::join_all;
use jiff::Timestamp;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// The databases to restore, each with its restore chain.
#[derive(Clone)]
pub(super) struct RestoreWork<'a> {
    pod: &'a BackupPod,
    /// One for the folder of each group that is read.
    credentials: BTreeSet<String>,
    /// Whether this restores the group's own last state, from a line that users had left.
    is_retired: bool,
    /// When users left the group whose last state is restored. Later backups have no later data.
    frozen_since: Option<Timestamp>,
    /// Set when restoring on a follower twin: the counter in the name of the distributed AG
    /// (`quorate_twin_<n>`) that the restored databases will join.
    link: Option<i64>,
    /// Whether every replica restores the databases, and leaves them RESTORING for the cutover.
    on_all_replicas: bool,
    replays: Vec<Replay<'a>>,
    /// The databases without a restore chain, each with the reason. A missing chain is no error for
    /// a database that is already in the group.
    without_chain: Vec<(DatabaseName, Message)>,
    /// The batch that leaves the restored logins and jobs on an instance.
    delivery: Option<String>,
}

/// If a restore on a follower twin took this long, the Job repeats it with any newer log backups. A
/// copy can join the distributed AG only if it has the leader's newest log backup.
const EXTRA_ROUND_THRESHOLD: Duration = Duration::from_secs(10);

pub(super) async fn run(pod: &BackupPod, order: &Restore) -> BackupResult<JobOutcome> {
    let ended = rounds(pod, order).await;
    copy::with_dropped(pod, ended)
}

async fn rounds(pod: &BackupPod, order: &Restore) -> BackupResult<JobOutcome> {
    let mut previous = Duration::MAX;
    loop {
        let began = Instant::now();
        let outcome = round(pod, order, began).await?;
        let took = began.elapsed();
        // A follower twin repeats the restore to catch up with the leader's log backups. It stops
        // when a repetition is quick, or no quicker than the previous one.
        if order.link.is_none() || took < EXTRA_ROUND_THRESHOLD || took >= previous {
            return Ok(outcome);
        }
        previous = took;
    }
}

/// Lists the store once, and restores the backups that it finds.
async fn round(pod: &BackupPod, order: &Restore, began: Instant) -> BackupResult<JobOutcome> {
    let backups = Backups::open(pod, &order.group).await?;
    let mut first_sources = order.databases.values().filter_map(|sources| sources.first());
    let names_line = first_sources.any(|source| source.line.is_some());
    let is_default = order.or_create && !names_line;
    let namespace = pod.order.owner.as_ref().map_or("", |owner| &owner.namespace);
    let abandoned = order.abandoned_line.as_ref().filter(|_| is_default);
    if abandoned.is_some_and(|line| backups.lines.ends_with(namespace, line)) {
        return Ok(JobOutcome::NothingToRestore);
    }
    if !backups.lines.have_backups() && is_default {
        // A stage stays empty anyway.
        let begins_empty = order.group == pod.order.group && pod.order.predecessor.is_none();
        let Some(left) = backups.lines.left(namespace).filter(|_| begins_empty) else {
            return Ok(JobOutcome::NothingToRestore);
        };
        let message = Message::with_remedy(
            format!(
                "an upgrade moved the users of {} to another group at {left}, and its backups are \
                 gone",
                order.group
            ),
            "delete this group",
        );
        return Err(BackupError::new(BackupFault::BackupMissing, message));
    }
    let Contents { order, saved, result } = Box::pin(complete(&backups, order)).await?;
    if order.databases.is_empty() {
        return Err(BackupError::with_remedy(
            BackupFault::BackupMissing,
            format!("{} has backups, but none of a database in spec.databases", order.group),
            "list the databases to restore",
        ));
    }
    let delivery = result.has_objects.then(|| deliver(&order.group, &saved));
    let work = RestoreWork { delivery, ..RestoreWork::new(pod, &order, &backups).await? };
    let ended = match order.on_all_replicas {
        true => Box::pin(work.for_cutover(began)).await,
        false => pod.retry(|| work.restore_on_primary()).await.map(|()| work.result(began)),
    };
    for name in &work.credentials {
        pod.drop_reading_credential(name).await;
    }
    let contents = (result != RestoredContents::default()).then(|| Box::new(result));
    let done = JobResult { contents, ..ended? };
    if is_default {
        refuse_living_line(&backups, &done).await?;
    }
    Ok(JobOutcome::Done(done))
}

/// The same manifest in a second cluster looks like a disaster. A backup that is taken during the
/// restore shows that the first group still runs.
async fn refuse_living_line(before: &Backups<'_>, done: &JobResult) -> BackupResult<()> {
    let Some(line) = done.line.as_ref().and_then(|name| before.lines.get(name)) else {
        return Ok(());
    };
    let now = Backups::open(before.pod, &before.group).await?;
    if now.lines.get(&line.name).and_then(Line::last_written) <= line.last_written() {
        return Ok(());
    }
    Err(BackupError::with_remedy(
        BackupFault::SeveralLines,
        format!("a group of this name and namespace still writes backups into line {}", line.name),
        &format!(
            "stop that group and delete this Job; to run a copy beside it, set restoreFrom.line to \"{}\"",
            line.name
        ),
    ))
}

impl<'a> RestoreWork<'a> {
    pub async fn new(
        pod: &'a BackupPod,
        order: &Restore,
        backups: &Backups<'_>,
    ) -> BackupResult<Self> {
        let credential =
            |read: &GroupName| url::reading_credential(&pod.order.store, &pod.order.group, read);
        let mut work = Self {
            pod,
            credentials: BTreeSet::from([credential(&order.group)]),
            is_retired: false,
            frozen_since: None,
            link: order.link,
            on_all_replicas: order.on_all_replicas,
            replays: Vec::new(),
            without_chain: Vec::new(),
            delivery: None,
        };
        let site =
            || async { pod.query(pod.primary().await?.0, restore::SITE, restore::read_site).await };
        let copies =
            if order.link.is_some() { pod.retry(site).await?.databases } else { BTreeMap::new() };
        for (name, sources) in &order.databases {
            let mut source = &Source::latest(name);
            let mut history = History::new();
            let mut of_predecessor = None;
            for (index, next) in sources.iter().enumerate() {
                source = next;
                of_predecessor = predecessors::with_line(backups, source.line.as_deref()).await?;
                let backups = of_predecessor.as_deref().unwrap_or(backups);
                history = backups.history(source.line.as_deref(), order.or_create && index == 0)?;
                if backups.outline(&history).has(&source.database, source.moment) {
                    break;
                }
            }
            let backups = of_predecessor.as_deref().unwrap_or(backups);
            let archive = backups.of(source, &history).await?;
            let logs =
                copies.get(name).and_then(|copy| archive.after(&source.database, copy.redo?));
            let chain = match logs {
                Some(logs) => Ok(RestoreChain::of(&backups.group, logs)),
                None => predecessors::find_chain(backups, &history, archive, source).await?,
            };
            match chain {
                Ok(chain) => {
                    work.credentials.extend(chain.groups.iter().map(credential));
                    work.replays.push(Replay::new(pod, name, source, chain));
                }
                Err(why) => work.without_chain.push((name.clone(), why)),
            }
            let newest = history.first().and_then(|(line, _)| backups.lines.get(line));
            let retired = newest.and_then(Line::retired).filter(|_| source.moment.is_none());
            work.is_retired |= backups.group == pod.order.group && retired.is_some();
            work.frozen_since = work.frozen_since.or(retired);
        }
        Ok(work)
    }

    pub fn result(&self, began: Instant) -> JobResult {
        let moments = self.replays.iter().map(|replay| *replay.moment.lock());
        let moment = moments.chain(self.frozen_since).min();
        let moment = second(moment.unwrap_or_else(|| (self.pod.world.now)()));
        let line =
            self.replays.iter().max_by_key(|replay| replay.plan.moment).and_then(Replay::line);
        let bytes = self.replays.iter().map(Replay::bytes).sum();
        let seconds = began.elapsed().as_secs();
        JobResult { moment, bytes, seconds, line, retired: self.is_retired, ..JobResult::default() }
    }

    async fn for_cutover(&self, began: Instant) -> BackupResult<JobResult> {
        let pod = self.pod;
        let mut done = all_replicas::restore(pod, |at| async move {
            let work = self.clone();
            pod.retry(|| work.restore_on(at, false)).await.map(|()| work.result(began))
        })
        .await?;
        for (index, replay) in
            self.replays.iter().enumerate().filter(|(_, replay)| !replay.is_renamed)
        {
            done.keep_cdc.push(index);
            if pod.retry(|| replay.had_broker()).await? {
                done.enable_broker.push(index);
            }
        }
        Ok(done)
    }

    /// Restores on the primary, and fails with a transient error after a failover. A failover does
    /// not interrupt the RESTORE of a database outside the group, so the primary is polled
    /// meanwhile.
    async fn restore_on_primary(&self) -> BackupResult<()> {
        let (at, primary) = self.pod.primary().await?;
        let failover = async {
            loop {
                sleep(REPORT_INTERVAL).await;
                let found = self.pod.primary().await;
                if found.is_ok_and(|(now, its)| now != at && its.epoch >= primary.epoch) {
                    return Err(BackupError::transient("the primary has changed"));
                }
            }
        };
        tokio::select! {
            biased;
            ended = Box::pin(self.restore_on(at, true)) => ended,
            ended = failover => ended,
        }?;
        self.require_primary(at).await?;
        let others = self.pod.order.instances.iter().filter(|other| *other != at);
        join_all(others.map(|other| self.discard_all(other))).await;
        Ok(())
    }

    async fn require_primary(&self, at: &SqlAddress) -> BackupResult<()> {
        if self.pod.primary().await?.0 == at {
            Ok(())
        } else {
            Err(BackupError::transient("the primary has changed"))
        }
    }

    /// Drops the half-restored copies on a former primary, which would block automatic seeding.
    async fn discard_all(&self, at: &SqlAddress) {
        let all = async {
            self.pod.execute(at, TABLE).await?;
            for replay in &self.replays {
                let why = "the restore was finished on the new primary";
                copy::discard(self.pod, at, &replay.name, why).await?;
            }
            Ok::<_, BackupError>(())
        };
        if let Err(error) = all.await {
            self.pod.log(format!("cannot clean up half-restored copies on {}: {error}", at.host));
        }
    }

    /// Restores every database on one instance. With `in_group`, databases are recovered only if
    /// the instance is still the primary.
    pub async fn restore_on(&self, at: &SqlAddress, in_group: bool) -> BackupResult<()> {
        let pod = self.pod;
        let (site, rows) = copy::read(pod, at).await?;
        let state =
            |name: &DatabaseName| site.databases.get(name).map(|present| present.state.as_str());
        let has_joined =
            |name: &DatabaseName| site.databases.get(name).is_some_and(|present| present.in_group);
        if let Some((_, why)) = self.without_chain.iter().find(|(name, _)| !has_joined(name)) {
            return Err(BackupError::new(BackupFault::BackupMissing, why.clone()));
        }
        let mut unfinished = Vec::new();
        let mut restored = Vec::new();
        for replay in &self.replays {
            let name = &replay.name;
            let row = rows.get(&replay.name);
            *replay.moment.lock() = match (state(name), row) {
                (Some("ONLINE"), Some(BackupReport::Restoring { moment, .. })) => *moment,
                _ => replay.plan.moment,
            };
            match (state(name), row) {
                _ if has_joined(name) => continue,
                (Some("ONLINE"), Some(BackupReport::Restoring { moment, line, .. }))
                    if self.link.is_none()
                        && (line.is_none() || *line == replay.line())
                        && replay.requested.is_none_or(|requested| requested == *moment) => {}
                // On a follower twin, the operator has kept this RESTORING database so that this
                // Job can apply further log backups.
                (Some("RESTORING"), _) if self.link.is_some() => {
                    pod.execute(at, &replay.report_batch()).await?;
                    unfinished.push((replay, replay.restored_steps(&site, row)))
                }
                (None, _) => unfinished.push((replay, 0)),
                (Some("RESTORING"), Some(report)) if report.marks_copy() => {
                    unfinished.push((replay, replay.restored_steps(&site, row)))
                }
                (Some("RECOVERING"), _) => {
                    return Err(BackupError::transient(format!("{name} is recovering")));
                }
                (Some(state), _) => {
                    let message = Message::with_remedy(
                        format!(
                            "{} already has a database {name} ({state}), and this restore did not \
                             create it",
                            at.host
                        ),
                        "drop it, or restore under another name",
                    );
                    return Err(BackupError::new(BackupFault::RestoreFailed, message));
                }
            }
            restored.push(replay);
        }
        if let Some(batch) = &self.delivery {
            pod.execute(at, batch).await?;
        }
        if !unfinished.is_empty() {
            self.preflight(at, &site, &unfinished).await?;
            self.restore(at, &site, &unfinished, in_group).await?;
        }
        if self.link.is_none() && !self.on_all_replicas {
            for replay in restored {
                replay.set_progress(RESTORED);
                pod.execute(at, &replay.report_batch()).await?;
            }
        }
        Ok(())
    }

    /// Checks version, certificates and free space before any database is written.
    async fn preflight(
        &self,
        at: &SqlAddress,
        site: &Site,
        unfinished: &[(&Replay<'a>, usize)],
    ) -> BackupResult<()> {
        supported(&self.pod.order.store, site.major)?;
        for credential in &self.credentials {
            self.pod.set_credential(at, credential).await?;
        }
        let mut needed = 0;
        for (replay, _) in unfinished {
            needed += replay.preflight(at, site).await?;
        }
        copy::check_free_space(at, site, needed)
    }

    /// Restores the backups of all databases, and only then recovers the databases. `unfinished`
    /// gives for each database the number of backups that are already restored. Meanwhile the
    /// progress reports are rewritten periodically, to show the operator that the Job is alive.
    async fn restore(
        &self,
        at: &SqlAddress,
        site: &Site,
        unfinished: &[(&Replay<'a>, usize)],
        in_group: bool,
    ) -> BackupResult<()> {
        let pod = self.pod;
        for (replay, done) in unfinished {
            replay.set_progress("waiting");
            // A copy that cannot be resumed is dropped before the new restore writes its progress
            // report. Otherwise a restarted Job could mistake the old copy for the new one.
            if *done == 0 && !replay.is_log_only && site.databases.contains_key(&replay.name) {
                copy::discard(self.pod, at, &replay.name, "this restore needs other backups")
                    .await?;
            }
        }
        let work = async {
            for (replay, done) in unfinished {
                let ended = replay.run(at, site, *done).await;
                self.discard_if_resume_refused(at, replay, *done, ended).await?;
            }
            if in_group {
                self.require_primary(at).await?;
            }
            if self.on_all_replicas {
                return Ok(());
            }
            for (replay, done) in unfinished {
                if let Some(link) = self.link {
                    replay.set_progress(format!("{WAITS}{link}"));
                    pod.execute(at, &replay.report_batch()).await?;
                    continue;
                }
                replay.set_progress("recovering");
                let batch = replay.recovery(in_group).await?;
                let answer =
                    pod.send(&pod.target(at, "restore")?, &batch, LONG_STATEMENT_TIMEOUT).await;
                let answer = answer
                    .map(drop)
                    .map_err(|error| error.during(format!("recovery of {}", replay.name)));
                self.discard_if_resume_refused(at, replay, *done, answer).await?;
                pod.log(format!("{} is restored as of {}", replay.name, replay.plan.moment));
            }
            Ok(())
        };
        let mut work = Box::pin(work);
        loop {
            let heartbeat = async {
                sleep(REPORT_INTERVAL * 2 / 3).await;
                let reports = unfinished.iter().map(|(replay, _)| replay.report_batch());
                pod.execute_best_effort(at, &Vec::from_iter(reports).join("\n")).await;
            };
            tokio::select! {
                biased;
                ended = &mut work => return ended,
                () = heartbeat => {}
            }
        }
    }

    /// Drops the copy from an earlier attempt if SQL Server refuses to resume its restore, so that
    /// the next attempt starts from the full backup.
    async fn discard_if_resume_refused(
        &self,
        at: &SqlAddress,
        replay: &Replay<'a>,
        done: usize,
        ended: BackupResult<()>,
    ) -> BackupResult<()> {
        match ended {
            Err(error)
                if (done > 0 || replay.is_log_only)
                    && !error.is_transient
                    && error.cause.is_none() =>
            {
                copy::discard(self.pod, at, &replay.name, "SQL Server refused to resume it")
                    .await?;
                // Log backups alone cannot re-create the dropped database, so in that case this Job
                // fails. The next Job starts from a full backup.
                Err(BackupError { is_transient: !replay.is_log_only, ..error })
            }
            ended => ended,
        }
    }
}
