//! `kubectl quorate selftest`: takes a scratch group through failures while a client writes, and
//! counts the acknowledged rows that are missing (docs/guides/selftest.md).
//!
//! It uses only the public kinds and the user's own rights. The operator knows nothing of it.

mod arguments;
mod evidence;
mod exec;
mod file;
mod objects;
mod preflight;
mod running;
mod sequence;
mod steps;
mod terminal;

pub use arguments::SelftestArguments;
#[cfg(unix)]
pub use exec::PodCommand;

use super::{Exit, KubeSession, cluster::Cluster};
use crate::selftest::{
    release::release,
    result::{EngineKind, SelftestResult, StepRecord, StepVerdict, TestStep},
};
use jiff::Timestamp;
use running::RunningTest;
use std::{fs, path::Path};
use terminal::{progress, say};
use tokio::time::Instant;

pub async fn run(
    session: KubeSession,
    cluster: &Cluster,
    wanted: &SelftestArguments,
) -> Result<Exit, String> {
    if wanted.clean {
        objects::remove_earlier(&session).await?;
        say("Nothing is left of self-tests that have ended.");
        return Ok(Exit::Done);
    }
    let started = Timestamp::now();
    let name = format!("quorate-selftest-{}.json", started.strftime("%Y%m%dT%H%M%SZ"));
    let path = wanted.file.clone().unwrap_or(name.into());
    writable(&path)?;
    wanted.junit.as_deref().map_or(Ok(()), writable)?;
    let (mut scratch, next_image) = wanted.scratch(&session).await?;
    // Before 2022, SQL Server cannot reach S3.
    let first_image = scratch.chosen.get("image").and_then(|image| release(image.as_str()?));
    let is_before_2022 = first_image.is_some_and(|(year, _)| year < 2022);
    scratch.store.take_if(|store| store.provider.is_s3() && is_before_2022);
    let quorate = env!("CARGO_PKG_VERSION").into();
    let mut test = RunningTest {
        group: scratch.name.clone(),
        session,
        cluster,
        scratch,
        next_image,
        result: SelftestResult { started, quorate, ..SelftestResult::default() },
        record: StepRecord::new(TestStep::BringUp, StepVerdict::Passed),
        deadline: Instant::now(),
        checked: Timestamp::UNIX_EPOCH,
        failovers: 0,
        user: String::new(),
        troubled: None,
        leftovers: Vec::new(),
        last_refusal: Default::default(),
    };
    let removed = match Box::pin(check(&mut test)).await? {
        true => Box::pin(run_and_remove(&mut test, wanted)).await,
        false => Ok(()),
    };
    let written = file::write(&test, wanted, &path);
    say(&terminal::summary(&test.result));
    let mut errors = test.leftovers.clone();
    errors.extend([removed, written.clone()].into_iter().filter_map(Result::err));
    errors.iter().for_each(|error| say(&format!("error: {error}")));
    if written.is_ok() {
        say_where_to_post(&test.result, &path);
    }
    Ok(if test.result.has_failed() {
        Exit::InTheWay
    } else if test.result.is_incomplete() || !errors.is_empty() {
        Exit::Failed
    } else {
        Exit::Done
    })
}

/// Finds a wrong path now, and not after twenty minutes.
fn writable(path: &Path) -> Result<(), String> {
    let existed = path.exists();
    let opened = fs::File::options().create(true).append(true).open(path);
    opened.map_err(|error| format!("cannot write {}: {error}", path.display()))?;
    if !existed {
        let _ = fs::remove_file(path);
    }
    Ok(())
}

/// Returns whether the steps can begin.
async fn check(test: &mut RunningTest<'_>) -> Result<bool, String> {
    // What an earlier run has left would count against the quota.
    if let Err(why) = objects::remove_earlier(&test.session).await {
        progress(&why);
    }
    let image = test.next_image.as_deref();
    for (check, (level, message)) in preflight::checks(&test.session, &test.scratch, image).await? {
        terminal::line(level, check, &message);
        test.result.checks.push((check, level));
    }
    for mode in preflight::parsed(&test.scratch).iter().flat_map(|group| group.replicas.values()) {
        *test.result.replicas.entry(mode.to_string()).or_default() += 1;
    }
    test.result.edition = Some(test.scratch.edition.to_string());
    Ok(!test.result.has_failed_check())
}

async fn run_and_remove(
    test: &mut RunningTest<'_>,
    wanted: &SelftestArguments,
) -> Result<(), String> {
    let session = test.session.clone();
    let clean = format!("kubectl quorate selftest --clean -n {}", session.namespace);
    let work = async {
        objects::mark(&session, &test.scratch).await?;
        Box::pin(sequence::take_steps(test, wanted)).await;
        Ok::<_, String>(())
    };
    let marked = tokio::select! {
        biased;
        () = interrupted() => None,
        marked = work => Some(marked),
    };
    test.result.interrupted = !matches!(marked, Some(Ok(())));
    marked.transpose()?;
    let name = test.scratch.name.clone();
    let end = async {
        Box::pin(file::collect(test)).await;
        if wanted.keep {
            say(&format!("{name} is kept. To remove it: {clean}"));
            return Ok(());
        }
        objects::remove_run(&session, &name).await
    };
    tokio::select! {
        removed = end => removed,
        () = interrupted() => Err(format!("{name} is not removed. To remove it: {clean}")),
    }
}

fn say_where_to_post(result: &SelftestResult, path: &Path) {
    let logs = match result.report.is_empty() {
        true => "",
        false => " It has logs, in which your names are replaced; read them first.",
    };
    say(&format!("The result is in {}. Nothing was sent.{logs}", path.display()));
    if result.steps.is_empty() {
        return;
    }
    if result.engine == EngineKind::StandIn {
        say("This was Quorate's stand-in, so the result proves nothing about SQL Server.");
    }
    // The release workflow knows where the repository is.
    match option_env!("QUORATE_ISSUES") {
        Some(url) => say(&format!("Please post it: {url}/new?template=selftest.yml")),
        None => say("Please post it in Quorate's repository, as an issue \"Self-test result\"."),
    }
}

/// Returns at Ctrl-C, and on Unix also when the process is ended or its terminal is closed.
async fn interrupted() {
    #[cfg(unix)]
    {
        use tokio::signal::unix::{SignalKind, signal};
        let kinds = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()];
        if let [Ok(mut one), Ok(mut two), Ok(mut three)] = kinds.map(signal) {
            tokio::select! { _ = one.recv() => {}, _ = two.recv() => {}, _ = three.recv() => {} }
            return;
        }
    }
    if tokio::signal::ctrl_c().await.is_err() {
        std::future::pending().await
    }
}
