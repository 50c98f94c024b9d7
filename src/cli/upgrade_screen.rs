//! The part of `kubectl quorate status` about a staged upgrade: its steps, the time left, whose turn
//! it is, and what to type.

use super::{
    KubeSession, diagnosis, names,
    screen::{as_paragraph, wrapped},
    session::in_words,
    upgrade_facts::{
        condition, database_name, follows, message, ready_reason, record, was_discarded,
    },
};
use crate::{
    api::{
        AvailabilityGroup, RollingUpgrade,
        condition::is_true,
        v1alpha1::rolling_upgrade::{ApprovalMode, DEFAULT_READ_ONLY_SECONDS},
    },
    decide::{
        diagnose::list,
        observation::upgrade::UpgradeStep,
        upgrade::{ONLY_COPIES, Reason},
    },
    model::{condition::ConditionType, upgrade::Approval},
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Condition, jiff::Timestamp};
use kube::ResourceExt as _;
use strum::VariantArray as _;

/// Describes the upgrades of a group, unless it has an outage.
pub(super) async fn of_group(
    session: &KubeSession,
    group: &AvailabilityGroup,
    describe: impl Fn(&RollingUpgrade) -> String,
) -> String {
    if diagnosis::of(group).outage {
        return String::new();
    }
    let claim = group.status.as_ref().and_then(|status| status.upgrade.as_ref());
    match (session.list().await.map_err(in_words), claim) {
        (Ok(all), _) => names::concerning(all, &group.name_any()).iter().map(describe).collect(),
        (Err(why), Some(claim)) => {
            as_paragraph(&format!("RollingUpgrade {} cannot be read: {why}", claim.name))
        }
        (Err(_), None) => String::new(),
    }
}

/// Everything about an upgrade that a person follows.
pub fn screen(upgrade: &RollingUpgrade, now: Timestamp) -> String {
    let spec = &upgrade.spec;
    let status = upgrade.status.clone().unwrap_or_default();
    let step = names::step(upgrade);
    let mut out = String::from("\n");
    let mut line = |name: &str, text: &str| out += &wrapped(&format!("{name:<15}"), text);
    let (old, new) = (&spec.production.availability_group, &spec.stage.availability_group);
    let attempt = status.attempt.unwrap_or(1);
    line("Upgrade", &format!("{}, from {old} to {new}, attempt {attempt}", upgrade.name_any()));
    let done = status.steps.iter().filter(|step| step.took.is_some()).map(|step| &step.name);
    if let Some(done) = list(done) {
        line("Done", &done);
    }
    line("Now", &format!("{step}: {}", message(upgrade)));
    let rehearses =
        spec.rehearsal.is_some() || record(upgrade).is_some_and(|record| record.inputs.converts);
    let is_ahead = |later: &&UpgradeStep| {
        (step < **later && **later < UpgradeStep::Retiring)
            && (**later != UpgradeStep::Rehearsing || rehearses)
    };
    if let Some(ahead) = list(UpgradeStep::VARIANTS.iter().filter(is_ahead)) {
        line("Next", &ahead);
    }
    if let Some(time) = read_only_time(upgrade, now) {
        line(if status.downtime { "Downtime" } else { "Read-only" }, &time);
    }
    if let Some(kept) = only_copies(upgrade) {
        line("Old version", &kept.message);
    }
    match your_turn(upgrade) {
        Some(what) => line("Your turn", &what),
        None => line("Quorate's turn", "wait, unless the line Now names something to fix"),
    }
    out
}

/// `SafeToRetire`, while only the old version has some data, or may have.
fn only_copies(upgrade: &RollingUpgrade) -> Option<&Condition> {
    condition(upgrade, ConditionType::SafeToRetire).filter(|safe| safe.reason == ONLY_COPIES)
}

/// The same in one paragraph.
pub(super) fn paragraph(upgrade: &RollingUpgrade) -> String {
    let step = names::step(upgrade);
    let turn = your_turn(upgrade).map(|what| format!(". Your turn: {what}")).unwrap_or_default();
    let name = upgrade.name_any();
    as_paragraph(&format!("Upgrade {name}, {step}: {}{turn}", message(upgrade)))
}

fn read_only_time(upgrade: &RollingUpgrade, now: Timestamp) -> Option<String> {
    let status = upgrade.status.as_ref()?;
    // The record has the limit with which the attempt began.
    let recorded = record(upgrade).map(|record| record.inputs.desired.read_only_limit());
    let of_spec = upgrade.spec.read_only.as_ref().and_then(|window| window.maximum_seconds);
    let allowed = recorded.unwrap_or(of_spec.unwrap_or(DEFAULT_READ_ONLY_SECONDS).into());
    let Some(window) = &status.read_only else {
        let expected = status.rehearsal.as_ref().and_then(|last| last.expected);
        let expected = expected.map(|seconds| format!("; {seconds} s are expected"));
        let time = format!("not yet; at most {allowed} s{}", expected.unwrap_or_default());
        return (names::step(upgrade) <= UpgradeStep::ReadyForUpgrade).then_some(time);
    };
    if window.until.is_some() {
        return Some(format!("over, after {} s", window.seconds));
    }
    let lasting = now.duration_since(window.since.as_ref()?.0).as_secs().max(0);
    let is_closing = names::step(upgrade) == UpgradeStep::ReadOnly;
    Some(format!(
        "USERS {} {}, for {lasting} s now; {} s are left until it rolls back",
        if is_closing { "MAY NO LONGER BE ABLE TO" } else { "CANNOT" },
        if status.downtime { "READ OR WRITE" } else { "WRITE" },
        (allowed - lasting).max(0)
    ))
}

/// What a person has to do. `None`: the upgrade goes on by itself.
fn your_turn(upgrade: &RollingUpgrade) -> Option<String> {
    let name = database_name(upgrade);
    let namespace = upgrade.namespace().unwrap_or_default();
    let command = |verb: &str| format!("kubectl quorate {verb} {name} -n {namespace}");
    let approve = |step: Approval| format!("kubectl quorate approve {name} {step} -n {namespace}");
    let holds = |kind| condition(upgrade, kind).is_some_and(is_true);
    let approvals = upgrade.spec.approvals.as_ref();
    let mut given = upgrade.status.iter().flat_map(|status| &status.approvals);
    let awaits_retire = approvals.is_some_and(|all| all.retire == Some(ApprovalMode::Manual))
        && !given.any(|approval| approval.step == Approval::Retire.to_string());
    let reason = ready_reason(upgrade)?;
    let what = match (names::step(upgrade), reason) {
        (UpgradeStep::ReadyForUpgrade, Reason::AwaitingApproval) => approve(Approval::Start),
        (UpgradeStep::Switching, Reason::AwaitingApproval) => approve(Approval::Switch),
        (UpgradeStep::RunningScript, Reason::ScriptFailed) => format!(
            "{}; or finish the script by hand, then {}",
            command("abort"),
            approve(Approval::Script)
        ),
        (UpgradeStep::Soaking, Reason::Switched) if awaits_retire => approve(Approval::Retire),
        (UpgradeStep::RolledBack, Reason::RolledBack) if was_discarded(upgrade) => {
            "copy what you need from the stage, then delete it and this upgrade".into()
        }
        (UpgradeStep::RolledBack, Reason::RolledBack) | (_, Reason::RehearsalFailed) => {
            format!("correct the script; or correct the data, then {}", command("retry"))
        }
        _ if holds(ConditionType::Stalled) => return reason.remedy().map(Into::into),
        _ if only_copies(upgrade).is_some() => {
            format!("see what only the old version has, or may have: {}", command("retire"))
        }
        _ => return holds(ConditionType::SafeToRetire).then(|| command("retire")),
    };
    Some(if follows(upgrade) { "see this upgrade in the leading region".into() } else { what })
}
