//! Prints `status.diagnosis`: the top of `status` and `why`.

use super::{
    conditions::{condition, is_current, trouble},
    operator::SYSTEM,
    screen::{ago, as_paragraph, command, wrapped},
};
use crate::{
    api::{
        AvailabilityGroup,
        condition::is_true,
        v1alpha1::{AvailabilityGroupStatus, backup::DEFAULT_LOG_INTERVAL_SECONDS},
    },
    decide::diagnose::list,
    model::{
        condition::ConditionType,
        diagnosis::{Diagnosis, Remedy},
    },
};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;

/// An outage fits on a terminal of this height.
pub const SCREEN_HEIGHT: usize = 24;
/// An operator may take so many seconds for its first look at a new group.
const FIRST_STATUS_SECONDS: i64 = 60;

/// Whether the operator runs. If it does not, every status is stale.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum OperatorState {
    #[default]
    Runs,
    Down {
        since: Timestamp,
        namespace: String,
    },
    Unknown(String),
}

impl OperatorState {
    /// A paragraph. Empty if the operator runs.
    pub fn warning(&self, now: Timestamp) -> String {
        let warning = match self {
            Self::Runs => return String::new(),
            Self::Down { since, namespace } => format!(
                "OPERATOR DOWN since {}. The status below is stale. Check its pods: kubectl get \
                 pods -n {namespace}",
                ago(*since, now)
            ),
            Self::Unknown(why) => {
                format!("OPERATOR STATE UNKNOWN: {why}. The status below may be stale")
            }
        };
        as_paragraph(&warning)
    }
}

/// The diagnosis of a group. The status of an unreadable object has only conditions.
pub fn of(group: &AvailabilityGroup) -> Diagnosis {
    let Some(status) = &group.status else { return Diagnosis::default() };
    status.diagnosis.clone().unwrap_or_else(|| {
        let causes = trouble(status).map(|unready| unready.message.clone()).into_iter().collect();
        Diagnosis { causes, ..Diagnosis::default() }
    })
}

/// Three lines about clients, failover and restore, then the causes and the remedy. In an outage,
/// causes are cut off so that it has at most `height` lines.
pub fn screen(
    group: &AvailabilityGroup,
    operator: &OperatorState,
    now: Timestamp,
    height: usize,
) -> String {
    let blank = AvailabilityGroupStatus::default();
    let status = group.status.as_ref().unwrap_or(&blank);
    let mut diagnosis = of(group);
    let mut failover = failover(status);
    let mut restore = restore(group, status, now);
    let mut warning = operator.warning(now);
    if let OperatorState::Down { since, namespace } = operator {
        let pods = format!("kubectl get deployments,pods -n {namespace}");
        let remedy = Some(Remedy::command("start the operator", pods));
        diagnosis = Diagnosis { remedy, ..Diagnosis::default() };
        failover = "NOT READY: the operator is down".into();
        if group.spec.backup.is_some() {
            restore = "UNKNOWN, and none begins: the operator is down".into();
        }
        let since = ago(*since, now);
        warning = as_paragraph(&format!("OPERATOR DOWN since {since}. The rest is stale."));
    }
    let top = format!(
        "Clients        {}\nFailover       {failover}\nRestore        {restore}\n\n{warning}{}",
        clients(&diagnosis),
        headline(group, &diagnosis, now),
    );
    let remedies: String =
        diagnosis.remedy.iter().chain(&diagnosis.alternatives).map(remedy).collect();
    let mut causes: String = diagnosis.causes.iter().map(|cause| wrapped("  - ", cause)).collect();
    let room = height.saturating_sub(top.lines().count() + remedies.lines().count());
    if diagnosis.outage && causes.lines().count() > room {
        let kept = causes.lines().take(room.saturating_sub(1));
        let namespace = group.namespace().unwrap_or_default();
        let more = command(&format!("kubectl describe ag {} -n {namespace}", group.name_any()));
        causes =
            kept.map(|line| format!("{line}\n")).collect::<String>() + &format!("    .. {more}\n");
    }
    top + &causes + &remedies
}

fn clients(diagnosis: &Diagnosis) -> &'static str {
    match (diagnosis.can_write, diagnosis.can_read) {
        (Some(true), _) => "can write and read",
        (Some(false), Some(true)) => "CANNOT WRITE, but can read",
        (Some(false), Some(false)) => "CANNOT WRITE, and cannot read",
        (Some(false), None) => "CANNOT WRITE; some reads may work",
        (None, Some(true)) => "can read; UNKNOWN whether they can write",
        (None, _) => "UNKNOWN whether they can write or read",
    }
}

/// The databases that are on the primary alone.
fn outside(status: &AvailabilityGroupStatus) -> Option<String> {
    let primary = status.replicas.iter().find(|it| Some(&it.name) == status.primary.as_ref())?;
    list(&primary.unreplicated)
}

fn failover(status: &AvailabilityGroupStatus) -> String {
    match condition(status, ConditionType::FailoverReady) {
        Some(ready) if is_true(ready) => match outside(status) {
            Some(names) => format!("ready: it would succeed, but leave {names} behind"),
            None => "ready: it would succeed, and lose no commit".into(),
        },
        Some(ready) => format!("NOT READY: {}", ready.reason),
        None => "NOT READY: Quorate is not managing this group now".into(),
    }
}

fn restore(group: &AvailabilityGroup, status: &AvailabilityGroupStatus, now: Timestamp) -> String {
    let Some(backup) = &group.spec.backup else {
        return "NO BACKUPS: the group has no spec.backup".into();
    };
    let recoverable = condition(status, ConditionType::Recoverable);
    if recoverable.is_some_and(is_true) {
        let seconds = 2 * backup.log_interval_seconds.unwrap_or(DEFAULT_LOG_INTERVAL_SECONDS);
        return match status.primary {
            Some(_) => format!(
                "up to now{}; without the primary, up to {seconds} s ago at worst",
                outside(status).map(|names| format!(", but NOT {names}")).unwrap_or_default()
            ),
            None => format!("up to {seconds} s before the primary was lost, or later"),
        };
    }
    let until = status.backup.as_ref().and_then(|backup| backup.recoverable_to.as_ref());
    let problem = recoverable.map_or_else(String::new, |unmet| format!("; {}", unmet.reason));
    match until {
        Some(until) => format!("up to {}{problem}", ago(until.0, now)),
        None if status.backup.as_ref().is_some_and(|backup| backup.recoverable_from.is_some()) => {
            format!("NOT EVERY database has a known restore point{problem}")
        }
        None => format!("NO restore point is known{problem}"),
    }
}

fn headline(group: &AvailabilityGroup, diagnosis: &Diagnosis, now: Timestamp) -> String {
    let name = group.name_any();
    let status = group.status.as_ref();
    let Some(ready) = status.and_then(|status| condition(status, ConditionType::Ready)) else {
        return as_paragraph(&format!("{name}: {}", not_reconciled(group, now)));
    };
    let state = match status.and_then(trouble) {
        Some(unmet) => {
            format!("NOT READY, {}, since {}", unmet.reason, ago(unmet.last_transition_time.0, now))
        }
        None if diagnosis.causes.is_empty() => {
            format!("ready, {}: {}", ready.reason, ready.message)
        }
        None => format!("ready, {}, but:", ready.reason),
    };
    let changed = if is_current(group, ready) { "" } else { NOT_APPLIED };
    as_paragraph(&format!("{name}: {state}{changed}"))
}

pub(super) const NOT_APPLIED: &str = " (the latest spec change is not applied yet)";

pub(super) fn not_reconciled(group: &AvailabilityGroup, now: Timestamp) -> String {
    let age = group.creation_timestamp().map(|created| now.duration_since(created.0).as_secs());
    match age.is_some_and(|age| (0..FIRST_STATUS_SECONDS).contains(&age)) {
        true => "not reconciled yet; it is new".into(),
        false => format!(
            "not reconciled yet; check that the operator is running: kubectl get pods -n {SYSTEM}"
        ),
    }
}

/// A command has a line of its own, so that it can be pasted.
fn remedy(Remedy { condition, action, command: typed }: &Remedy) -> String {
    let head =
        condition.as_ref().map_or_else(|| "To fix:".into(), |case| format!("Only if {case},"));
    match typed {
        Some(typed) => {
            as_paragraph(&format!("{head} {action}:")) + &format!("    {}\n", command(typed))
        }
        None => as_paragraph(&format!("{head} {action}")),
    }
}
