//! Commands that drive a staged upgrade: `kubectl quorate approve`, `abort` and `retry`.

use super::{
    KubeSession,
    change::change,
    exit::print_progress,
    names,
    release::{ReleaseOutcome, ReleaseReport, Waiting, follow::Follower},
    upgrade_facts::{database_name, follows, message, ready_reason, record, was_discarded},
};
use crate::{
    api::RollingUpgrade,
    decide::{observation::upgrade::UpgradeStep, upgrade::Reason},
    model::upgrade::Approval,
};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;
use serde_json::json;
use std::time::Duration;
use strum::VariantArray as _;
use tokio::time::{Instant, sleep};

/// How long Quorate may take to notice that an old approval is gone, and how often the command
/// checks.
const APPROVAL_REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);
const APPROVAL_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A step of an upgrade by its name.
pub fn step(text: &str) -> Result<Approval, String> {
    let found =
        Approval::VARIANTS.iter().copied().find(|step| step.to_string().eq_ignore_ascii_case(text));
    found.ok_or_else(|| "expected Start, Script, Switch or Retire".into())
}

/// Approves a step of an upgrade. After a correction, it first waits until the next attempt has
/// begun, for which an earlier approval would not count.
pub async fn approve(
    session: KubeSession,
    argument: &str,
    step: Approval,
    waiting: Waiting,
) -> Result<ReleaseReport, String> {
    let upgrade = Box::pin(names::upgrade(&session, argument)).await?;
    let mut follower = Follower::of_present_script(&session, upgrade, waiting.timeout).await;
    let may_go_on =
        |it: &Follower<'_>| !has_ended(&it.upgrade) || it.present() != ReleaseOutcome::Open;
    let in_time = follower.until(may_go_on).await?;
    let is_decided = has_ended(&follower.upgrade) || follower.present() == ReleaseOutcome::Switched;
    if !in_time || waiting.wait && is_decided && step != Approval::Retire {
        return Ok(ReleaseReport::of(follower.present(), follower.upgrade));
    }
    Box::pin(add_approval(&session, argument, &follower.upgrade, step)).await?;
    let name = follower.upgrade.name_any();
    follower.upgrade = session.find(&name).await?;
    let approved = format!("{step} is approved for {name}.");
    if !waiting.wait {
        let message = format!("{approved} {}", progress_hint(&session, &follower.upgrade));
        return Ok(ReleaseReport::of(ReleaseOutcome::Started, follower.upgrade).saying(message));
    }
    print_progress(&approved);
    let asks_for_switch = |it: &RollingUpgrade| {
        (names::step(it), ready_reason(it))
            == (UpgradeStep::Switching, Some(Reason::AwaitingApproval))
            && !it.spec.approved.contains(&Approval::Switch)
    };
    let outcome = Box::pin(follower.outcome(asks_for_switch)).await?;
    Ok(ReleaseReport::of(outcome, follower.upgrade))
}

/// Whether the last attempt was given up, and no other one has begun.
fn has_ended(upgrade: &RollingUpgrade) -> bool {
    record(upgrade)
        .is_some_and(|it| matches!(it.step, UpgradeStep::RollingBack | UpgradeStep::RolledBack))
}

async fn add_approval(
    session: &KubeSession,
    argument: &str,
    upgrade: &RollingUpgrade,
    step: Approval,
) -> Result<(), String> {
    let name = &upgrade.name_any();
    let namespace = &session.namespace;
    match names::step(upgrade) {
        UpgradeStep::Succeeded => return Err(format!("nothing was changed: {name} has succeeded")),
        UpgradeStep::Preflight if has_ended(upgrade) => {
            let why = message(upgrade);
            return Err(format!(
                "nothing was changed: the next attempt of {name} cannot begin: {why}"
            ));
        }
        _ if has_ended(upgrade) => {
            return Err(format!(
                "nothing was changed: the attempt of {name} has ended, and an approval does not \
                 count for the next one. Once that has begun, approve again. To begin it: kubectl \
                 quorate retry {argument} -n {namespace}"
            ));
        }
        _ => {}
    }
    let mut steps: Vec<_> =
        upgrade.spec.approved.iter().copied().filter(|other| *other != step).collect();
    if is_old(upgrade, step) {
        let first = |error: String| {
            format!(
                "{step} was approved for an earlier attempt. Remove that approval first: {error}"
            )
        };
        change(session, upgrade, json!({ "approved": steps })).await.map_err(first)?;
        let began = Instant::now();
        while is_old(&session.find(name).await?, step) {
            if began.elapsed() > APPROVAL_REMOVAL_TIMEOUT {
                return Err(format!(
                    "an earlier attempt's approval of {step} was removed, but Quorate has not \
                     noticed. To fix: check that the operator is running, then approve {step} \
                     again"
                ));
            }
            sleep(APPROVAL_POLL_INTERVAL).await;
        }
    }
    steps.push(step);
    change(session, upgrade, json!({ "approved": steps })).await?;
    Ok(())
}

/// Whether an approval belongs to an earlier attempt. It counts again when it was taken out of the
/// spec and put back.
fn is_old(upgrade: &RollingUpgrade, step: Approval) -> bool {
    let record = upgrade.status.as_ref().and_then(|status| status.record.as_ref());
    let old = record.and_then(|record| record.get("stale")?.as_array());
    old.is_some_and(|old| old.contains(&json!(step)))
}

/// Gives an upgrade up, as long as users are not on the new version.
pub async fn abort(session: KubeSession, argument: &str) -> Result<String, String> {
    let upgrade = names::upgrade(&session, argument).await?;
    let name = upgrade.name_any();
    let online = upgrade.status.as_ref().and_then(|status| status.online.as_ref());
    let record = upgrade.status.as_ref().and_then(|status| status.record.as_ref());
    let switches = record.and_then(|record| record.get("switching")?.as_bool()).unwrap_or_default();
    if switches || online.is_some() && online == upgrade.spec.stage.endpoint.as_ref() {
        return Err(format!(
            "users are on the new version, so {name} can no longer be cancelled. To switch back \
             and lose their writes since then, see \"Back after the switch\" in \
             docs/guides/upgrades.md"
        ));
    }
    change(&session, &upgrade, json!({ "abort": true })).await?;
    Ok(format!(
        "{name} is cancelled: users stay on production, which accepts writes within seconds. No \
         new attempt starts while spec.abort is true"
    ))
}

/// Starts another attempt after a rollback, or repeats a failed rehearsal.
pub async fn retry(session: KubeSession, argument: &str) -> Result<String, String> {
    let upgrade = names::upgrade(&session, argument).await?;
    let name = upgrade.name_any();
    if follows(&upgrade) {
        return Err(format!(
            "nothing was changed: {name} follows the other region. Run this command there"
        ));
    }
    let progress = progress_hint(&session, &upgrade);
    let value = Timestamp::now().strftime("%Y-%m-%dT%H:%M:%S%.3fZ").to_string();
    match (names::step(&upgrade), ready_reason(&upgrade)) {
        (UpgradeStep::RolledBack, Some(Reason::RolledBack)) if !was_discarded(&upgrade) => {
            let spec = json!({ "retry": value, "abort": false, "approved": [] });
            change(&session, &upgrade, spec).await?;
            Ok(format!(
                "{name} starts another attempt, on a fresh copy and with no approvals. {progress}"
            ))
        }
        (UpgradeStep::Rehearsing, reason)
            if reason == Some(Reason::RehearsalFailed) || has_failed_rehearsal(&upgrade) =>
        {
            change(&session, &upgrade, json!({ "retry": value })).await?;
            Ok(format!("{name} rehearses again. {progress}"))
        }
        (step, _) => Err(format!(
            "nothing was changed: {name} is in step {step}, and has no attempt to repeat now. \
             {progress}"
        )),
    }
}

fn has_failed_rehearsal(upgrade: &RollingUpgrade) -> bool {
    let rehearsal = upgrade.status.as_ref().and_then(|status| status.rehearsal.as_ref());
    rehearsal.is_some_and(|it| it.result == "Failed")
}

fn progress_hint(session: &KubeSession, upgrade: &RollingUpgrade) -> String {
    let name = database_name(upgrade);
    format!("For progress: kubectl quorate status {name} -n {} -w", session.namespace)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_has_its_name_in_upper_or_lower_case() {
        assert_eq!((step("Start"), step("retire")), (Ok(Approval::Start), Ok(Approval::Retire)));
        assert!(step("Succeeded").is_err());
    }
}
