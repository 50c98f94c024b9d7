//! Takes the steps in their order. One that fails hides no later one: if it has harmed the group,
//! the next step gets a fresh one.

use super::{
    arguments::{SelftestArguments, run_name},
    evidence, file, objects,
    running::{RunningTest, StepEnd},
    steps,
    terminal::{self, progress},
};
use crate::selftest::result::{FailureCause, StepRecord, StepVerdict, TestStep};
use jiff::Timestamp;
use std::time::Duration;
use strum::VariantArray as _;
use tokio::time::Instant;

/// After a failed step, the group gets this time to show that the next one can run.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);

/// Whether the next step has a group to work with.
enum GroupState {
    Usable,
    Harmed,
    /// There will be none, for this reason.
    Unavailable(String),
}

pub async fn take_steps(test: &mut RunningTest<'_>, wanted: &SelftestArguments) {
    let is_wanted = |step: &TestStep| match step {
        TestStep::BringUp | TestStep::Switchover | TestStep::Crash | TestStep::Restart => true,
        TestStep::Update => wanted.full || test.next_image.is_some(),
        TestStep::StoppedNode => wanted.stop_node,
        _ => wanted.full,
    };
    let all: Vec<_> = TestStep::VARIANTS.iter().copied().filter(is_wanted).collect();
    let mut state = GroupState::Usable;
    for step in all {
        let lack = steps::lack(test, step);
        if lack.is_none() && matches!(state, GroupState::Harmed) {
            state = Box::pin(replace_group(test, wanted)).await;
        }
        let lack = match &state {
            GroupState::Unavailable(why) => lack.or(Some(why.clone())),
            GroupState::Usable | GroupState::Harmed => lack,
        };
        let is_usable = match lack {
            Some(why) => {
                let record = StepRecord {
                    message: Some(why),
                    ..StepRecord::new(step, StepVerdict::Skipped)
                };
                terminal::step(&record);
                test.result.steps.push(record);
                true
            }
            None => Box::pin(take(test, wanted, step)).await,
        };
        if !is_usable {
            state = match step {
                TestStep::BringUp => GroupState::Unavailable("the group did not come up".into()),
                _ if wanted.keep => {
                    GroupState::Unavailable("--keep leaves the failed group as it is".into())
                }
                _ => GroupState::Harmed,
            };
        }
    }
}

/// Takes a step, and adds its record to the result. Returns whether the group is still of use.
async fn take(test: &mut RunningTest<'_>, wanted: &SelftestArguments, step: TestStep) -> bool {
    let began = Instant::now();
    let limit = wanted.timeout.saturating_mul(if step == TestStep::Update { 3 } else { 1 });
    let limit = Some(limit).filter(|limit| !limit.is_zero()).unwrap_or(Duration::MAX);
    test.deadline = began + limit.min(Duration::from_hours(24));
    test.record = StepRecord::new(step, StepVerdict::Passed);
    test.last_refusal.lock().take();
    progress(&format!("{step} .."));
    let earlier = evidence::refusals(test).await.unwrap_or_default();
    let end = steps::take(test, step).await.err();
    let mut record = finished(test, end, began);
    if !matches!(record.verdict, StepVerdict::Failed | StepVerdict::Error) {
        // That of a fresh group says nothing new.
        if step != TestStep::BringUp || test.result.steps.is_empty() {
            terminal::step(&record);
            test.result.steps.push(record);
        }
        return true;
    }
    record.group = Some(test.troubled.as_ref().unwrap_or(&test.group).clone());
    // The failure stays in the result if Ctrl-C comes while it is looked into.
    test.result.steps.push(record.clone());
    Box::pin(evidence::add(test, &mut record, &earlier)).await;
    if step == TestStep::BringUp {
        let is_identified = steps::identify(test).await.is_ok();
        record.version = test.result.version.clone().filter(|_| is_identified);
    }
    let is_usable = can_go_on(test, &mut record).await;
    terminal::step(&record);
    test.result.steps.pop();
    test.result.steps.push(record);
    is_usable
}

/// Removes the harmed group once its report is read, because a quota may have room for only one.
async fn replace_group(test: &mut RunningTest<'_>, wanted: &SelftestArguments) -> GroupState {
    progress("going on with a fresh group");
    Box::pin(file::collect(test)).await;
    let replaced = async {
        let emptied = objects::remove_objects(&test.session, &test.scratch.name).await?;
        test.leftovers.extend(emptied.err());
        test.scratch = test.scratch.renamed(&run_name());
        objects::mark(&test.session, &test.scratch).await
    };
    if let Err(why) = replaced.await {
        return GroupState::Unavailable(format!("the failed group was not replaced: {why}"));
    }
    test.group = test.scratch.name.clone();
    test.troubled = None;
    test.checked = Timestamp::UNIX_EPOCH;
    match take(test, wanted, TestStep::BringUp).await {
        true => GroupState::Usable,
        false => GroupState::Unavailable("a fresh group did not come up".into()),
    }
}

fn finished(test: &RunningTest<'_>, end: Option<StepEnd>, began: Instant) -> StepRecord {
    let record = StepRecord {
        version: test.result.version.clone(),
        seconds: (began.elapsed().as_secs_f64() * 10.0).round() / 10.0,
        ..test.record.clone()
    };
    let (verdict, cause, message) = match end {
        None => return record,
        Some(StepEnd::Failed(cause, message)) => (StepVerdict::Failed, Some(cause), message),
        Some(StepEnd::Unsupported(message)) if test.scratch.relied_on.contains(&record.step) => {
            let message = format!("the group of --like uses this, but {message}");
            (StepVerdict::Failed, Some(FailureCause::Refused), message)
        }
        Some(StepEnd::Unsupported(message)) => (StepVerdict::Unsupported, None, message),
        Some(StepEnd::Skipped(message)) => (StepVerdict::Skipped, None, message),
        Some(StepEnd::Error(message)) => (StepVerdict::Error, None, message),
    };
    StepRecord { verdict, cause, message: Some(message), ..record }
}

/// A feature that fails says nothing about the next one, unless it has harmed the group, or has
/// left a second one in the way. Wrong rows are added to its record.
async fn can_go_on(test: &mut RunningTest<'_>, failed: &mut StepRecord) -> bool {
    let is_feature = failed.step >= TestStep::Backup && test.troubled.is_none();
    let is_whole = matches!(
        failed.cause,
        Some(FailureCause::Refused | FailureCause::TimedOut | FailureCause::WrongMoment)
    );
    test.deadline = Instant::now() + RECOVERY_TIMEOUT;
    if !is_feature || !is_whole || test.healthy().await.is_err() {
        return false;
    }
    let checked = test.check_ledger().await;
    failed.acknowledged_rows = test.record.acknowledged_rows;
    failed.missing_rows = test.record.missing_rows;
    if let Err(StepEnd::Failed(cause, why)) = &checked
        && matches!(cause, FailureCause::RowsMissing | FailureCause::WrongRows)
    {
        failed.cause = Some(*cause);
        failed.message =
            Some(format!("{why}; before that: {}", failed.message.take().unwrap_or_default()));
    }
    checked.is_ok()
}
