//! Updates: the pods get the settings that the spec has now, one pod at a time and the primary last
//! (docs/design/updates.md).

use super::{
    image,
    outdated::{failed, is_behind, is_in_order, outdated},
    precheck,
    template::{is_released, would_convert},
};
use crate::{
    decide::{
        Observation, Plan, Reason, Step,
        diagnose::{View, list, utc},
        election::{Cause, OldPrimary},
        failover::{opening::open_election, switchover},
        maintain::suspended,
        managed,
        observation::{FailedPod, Pod, Replica},
        pages,
        part::{Addition, Finding},
        pause,
        reason::{Effect, Severity},
        timing::NEW_PRIMARY_GRACE_PERIOD,
        twin,
    },
    model::{
        FailoverMode, Message, ReplicaName,
        status::ServerActivity,
        update::UpdateMode,
        version::{major, parts},
    },
};
use std::{
    ops::ControlFlow::{self, Break, Continue},
    time::Duration,
};

/// How long the whole group has to be in order before the next pod restarts. A replica that comes
/// back beside a young primary may be refused for minutes.
pub const NEXT_RESTART_DELAY: Duration = NEW_PRIMARY_GRACE_PERIOD;
/// How long the group has to be in order before the primary hands over once more, after a
/// switchover that brought the role back.
const SWITCHOVER_RETRY_DELAY: Duration = Duration::from_secs(10 * 60);
/// A full backup that has made no progress for so long does not hold up a switchover any more.
const BACKUP_STALL_TIMEOUT: Duration = Duration::from_mins(10);
const RELEASE: &str = "new pods still get the previous settings. To roll out new settings, change \
                       the value of spec.update.restart";
const CROWDED: &str =
    "queued: the operator's --updates-at-once limits how many groups restart pods";

/// The state of an update, for the status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateProgress {
    /// Pods with older settings, in the order in which they restart.
    pub pods: Vec<ReplicaName>,
    /// The version of SQL Server in the image of the spec. `None`: not known yet.
    pub to: Option<String>,
    /// How many pods have the settings of the spec: `1/3`.
    pub updated: String,
    /// What happens now, or what the update waits for.
    pub message: String,
    /// The pod that did not come back with the new settings.
    pub failed: Option<FailedPod>,
}

/// How far an update is. `None`: there is none.
pub fn progress(view: &View<'_>, plan: &Plan) -> Option<UpdateProgress> {
    let pods = outdated(view);
    let all = view.observation.group.replicas.len();
    let ends = view.observation.update.since.is_some() && !is_in_order(view.observation);
    if pods.is_empty() && !ends {
        return None;
    }
    let failed = (plan.reason == Reason::UpdateStopped)
        .then(|| failed(view, &pods).into_iter().next())
        .flatten();
    // What has failed is known until that pod is in order with these settings, or has others.
    let known = view.observation.update.failed.clone().filter(|failed| {
        let outdated = pods.contains(&failed.name);
        let behind = is_behind(view, &failed.name);
        if failed.is_current { outdated || behind } else { outdated && behind }
    });
    let message = match plan.message.is_empty() {
        true => format!("waiting for condition Ready ({})", plan.reason),
        false => plan.message.to_string(),
    };
    let failed = known.or(failed);
    let to = image::version(view).map(Into::into);
    let is_up_to_date = |(_, replica): &(_, &Replica)| replica.pod.exists && !replica.pod.outdated;
    let updated = format!("{}/{all}", view.observation.wanted().filter(is_up_to_date).count());
    Some(UpdateProgress { to, updated, pods, message, failed })
}

/// What may be left for a person after a new version of SQL Server (SQL Server docs, "Upgrade
/// availability group replicas").
pub fn afterwards(observation: &Observation) -> Option<String> {
    let names = list(observation.primary()?.replicating())?;
    Some(format!(
        "if its release notes say so, run sys.sp_vupgrade_replication on the primary, for change \
         data capture or replication in {names}"
    ))
}

/// The next step of an update, for a group whose primary serves and that has `plan` so far. It
/// breaks with the election in which the primary hands over.
pub fn advance(view: &View<'_>, plan: &Plan) -> ControlFlow<Plan, Addition> {
    let old = outdated(view);
    let group = &view.observation.group;
    if !view.observation.is_applied() {
        return Continue(Addition::default());
    }
    let Some(next) =
        old.first().filter(|next| plan.reason == Reason::Healthy || waits_alone(view, plan, next))
    else {
        let finding = if group.update.is_manual() {
            left(view, plan, &old)
        } else {
            explain(view, plan, &old)
        };
        return Continue(Addition::finding(finding));
    };
    let failed =
        view.observation.update.current_failure().filter(|failed| old.contains(&failed.name));
    if let Some(FailedPod { name, why, .. }) = failed {
        let message = Message::with_remedy(
            format!("{name} {why} with the new settings, and was reverted"),
            "correct the spec, or change spec.update.restart to retry",
        );
        return Continue(Addition::instead(Reason::UpdateStopped, message));
    }
    let what =
        format!("{} of {} pods {}", old.len(), group.replicas.len(), why_outdated(view, &old));
    let waits = |reason, why: Message| Addition::instead(reason, why.prefixed(format!("{what}; ")));
    if let Some(upgrade) = &view.observation.upgrade {
        let why = format!("they restart when RollingUpgrade {} has ended", upgrade.name);
        return Continue(waits(Reason::PodsOutdated, why.into()));
    }
    if let Some((reason, why, steps)) = precheck::unproven(view, &old) {
        return Continue(Addition { steps, ..waits(reason, why) });
    }
    if group.update.is_manual() {
        return Continue(by_hand(view, next, waits));
    }
    // When only the primary that has handed over is left, the update ends without regard to the
    // window.
    let cause = &view.record.cause;
    let ends = old.len() == 1
        && cause.planned
        && cause.from.as_ref() == Some(next)
        && next != view.record.primary();
    let ends = ends || suspended::waits_for_its_version(view, next);
    if let Some(opens) = view.observation.update.opens.filter(|_| !ends) {
        let why = format!(
            "{next} restarts when the window opens at {}; to restart it now, remove \
             spec.update.window",
            utc(opens)
        );
        return Continue(waits(Reason::OutsideWindow, why.into()));
    }
    if view.is_leaving(next) {
        return Continue(Addition::instead(Reason::Updating, restarts(&old)));
    }
    if !plan.is_empty() || view.observation.update.in_order_for < NEXT_RESTART_DELAY {
        let does = if next == view.record.primary() && !is_alone(view) {
            "switches over"
        } else {
            "restarts"
        };
        let why = format!(
            "{next} {does} next, once the group has been healthy for {} s",
            NEXT_RESTART_DELAY.as_secs()
        );
        return Continue(waits(Reason::Updating, why.into()));
    }
    if let Some((reason, why)) = keeps_from_restarting(view, next) {
        return Continue(waits(reason, why));
    }
    if is_alone(view) {
        let supervised = group.update.mode == UpdateMode::Supervised;
        let asks = supervised.then(|| "spec.update.mode is Supervised".into());
        if let Some(why) = conversion(view).or_else(|| unknown_version(view, next)).or(asks) {
            let how = format!("accept downtime: {}", delete(view, next));
            return Continue(waits(Reason::AwaitingRestart, Message::with_remedy(why, how)));
        }
    } else if next == view.record.primary() {
        return hand_over(view, next, waits);
    }
    if view.observation.update.crowded && !suspended::waits_for_its_version(view, next) {
        return Continue(waits(Reason::Updating, CROWDED.into()));
    }
    let message = restarts(&old) + &precheck::untried(view);
    let announce = Step::EmitEvent { reason: Reason::Updating, message: message.clone() };
    let steps = vec![Step::DeletePod(next.clone()), announce];
    Continue(Addition { steps, ..Addition::instead(Reason::Updating, message) })
}

/// Whether the group has one replica, whose clients have to wait for its restart in any case.
fn is_alone(view: &View<'_>) -> bool {
    view.observation.group.replicas.len() == 1
}

fn why_outdated(view: &View<'_>, old: &[ReplicaName]) -> &'static str {
    let all = |is_so: fn(&Pod) -> bool| {
        old.iter().all(|name| view.replica(name).is_some_and(|replica| is_so(&replica.pod)))
    };
    if all(|pod| pod.old_certificate) {
        "need a new certificate"
    } else if all(|pod| pod.awaits_restart) {
        "restart for kubectl rollout restart"
    } else {
        "are outdated"
    }
}

/// Says how people restart the pods, if the spec leaves that to them.
fn by_hand(
    view: &View<'_>,
    next: &ReplicaName,
    waits: impl Fn(Reason, Message) -> Addition,
) -> Addition {
    if let Some(why) = cannot_go_back(view, next) {
        return waits(Reason::UpdateBlocked, why);
    }
    if !is_released(view.observation) {
        let why = format!("{RELEASE}; then this message says which pod to delete");
        return waits(Reason::AwaitingRestart, why.into());
    }
    let how =
        format!("next: {}, then wait until this message names another pod", delete(view, next));
    let message = Message::from(format!("{how}; {}", meanwhile(view, next)));
    waits(Reason::AwaitingRestart, message.and(image::lacks_space(view, next).unwrap_or_default()))
}

/// Says what a group with problems, whose pods people restart, lacks before a broken pod can get
/// the new settings.
fn left(view: &View<'_>, plan: &Plan, old: &[ReplicaName]) -> Option<Finding> {
    let broken = old.iter().find(|name| is_behind(view, name));
    let next = match precheck::unproven(view, old) {
        _ if old.is_empty() => return None,
        Some((_, why, _)) => why,
        None if !is_released(view.observation) => RELEASE.into(),
        None => {
            let name = broken?;
            format!("to give {name} the new settings: {}", delete(view, name)).into()
        }
    };
    Some(Finding::Instead(plan.reason, plan.message.clone().and(next)))
}

/// Whether nothing is wrong but that a replica gets no data, because it has an older version than
/// the primary. Its own restart mends that.
fn waits_alone(view: &View<'_>, plan: &Plan, next: &ReplicaName) -> bool {
    let waits =
        plan.reason == Reason::NotSynchronizing && suspended::waits_for_its_version(view, next);
    waits && is_in_order(view.observation)
}

/// Says which pod restarts now, and which ones follow.
fn restarts(old: &[ReplicaName]) -> String {
    let now = old.first().map_or("", ReplicaName::as_str);
    let then = list(old.iter().skip(1)).map_or_else(String::new, |rest| format!("; then {rest}"));
    format!("{now} restarts with the new settings{then}")
}

/// What happens while a person restarts this pod.
fn meanwhile(view: &View<'_>, next: &ReplicaName) -> String {
    if next != view.record.primary() {
        return match blocks_writes(view, next) {
            true => "writes are blocked until it is back".into(),
            false => "the group stays available".into(),
        };
    }
    // One of the secondaries becomes the primary.
    let left = (view.synchronized_secondaries().count() as u32).saturating_sub(1);
    let how = match switchover::successor(view) {
        Some(_) if view.primary().is_some_and(|own| left < own.commit_quorum) => {
            "another replica takes over first, and writes are blocked until this one is back"
        }
        Some(_) => "another replica takes over first, and writes stop for seconds",
        None => "no synchronized secondary can take over, so clients wait until it is back",
    };
    conversion(view).map_or_else(|| how.into(), |converts| format!("{how}; {converts}"))
}

/// Why the next pod cannot restart now.
fn keeps_from_restarting(view: &View<'_>, next: &ReplicaName) -> Option<(Reason, Message)> {
    if view.is_cordoned(next) {
        let why =
            "is cordoned; the pod restarts when the node is drained, or after kubectl uncordon";
        return Some((Reason::PodsOutdated, format!("the node of {next} {why}").into()));
    }
    // No update begins that could not end. But a replica that gets no data before its restart waits
    // for no other one.
    let old = if suspended::waits_for_its_version(view, next) {
        vec![next.clone()]
    } else {
        outdated(view)
    };
    let is_full = || {
        let why = old.iter().find_map(|name| image::lacks_space(view, name))?;
        Some(why.with_advice("to proceed anyway, set spec.update.mode to Manual"))
    };
    let twin = || twin::holds_update(view, parts(image::version(view)?)?);
    let blocked = cannot_go_back(view, next)
        .or_else(twin)
        .or_else(is_full)
        .or_else(|| super::sidecars::not_ready(view.observation, |pod| pod.is_updated()))
        .or_else(|| keeps_writes_waiting(view, next));
    blocked.map(|why| (Reason::UpdateBlocked, why))
}

/// Why a pod cannot get an older major version of SQL Server.
fn cannot_go_back(view: &View<'_>, next: &ReplicaName) -> Option<Message> {
    let own = &view.facts(next)?.server.version;
    let wanted = image::version(view).filter(|wanted| major(own) > major(wanted))?;
    let meanwhile = would_convert(view, next).then_some(
        "; if it takes over after a failure, it upgrades the databases irreversibly, so drains of \
         the primary's node wait",
    );
    Some(Message::with_remedy(
        format!(
            "{next} runs SQL Server {own}, and {wanted} cannot open its system databases{}",
            meanwhile.unwrap_or_default()
        ),
        keep_newer_image(next),
    ))
}

fn keep_newer_image(pod: &ReplicaName) -> String {
    format!("return to the newer image, or {} its databases are reseeded", start_from_scratch(pod))
}

fn start_from_scratch(pod: &ReplicaName) -> String {
    format!("delete the PVCs of {pod} and then its pod:")
}

/// Whether fewer secondaries than the commit quorum would be left without this one.
fn blocks_writes(view: &View<'_>, next: &ReplicaName) -> bool {
    let all: Vec<_> = view.synchronized_secondaries().collect();
    all.contains(&next) && view.primary().is_some_and(|own| all.len() as u32 <= own.commit_quorum)
}

fn keeps_writes_waiting(view: &View<'_>, next: &ReplicaName) -> Option<Message> {
    let needed = view.primary().filter(|_| blocks_writes(view, next))?.commit_quorum;
    Some(Message::with_remedy(
        format!(
            "without {next}, {} synchronized secondaries remain, but commits need {needed}",
            view.synchronized_secondaries().count() - 1
        ),
        format!(
            "temporarily lower spec.requiredSynchronizedSecondariesToCommit, or accept blocked \
             writes: {}",
            delete(view, next)
        ),
    ))
}

/// Moves the role away from a primary whose pod is the last one with older settings.
fn hand_over(
    view: &View<'_>,
    primary: &ReplicaName,
    waits: impl Fn(Reason, Message) -> Addition,
) -> ControlFlow<Plan, Addition> {
    let waits = |reason, why| Continue(waits(reason, why));
    let group = &view.observation.group;
    let converts = conversion(view);
    let Some(target) = switchover::successor(view) else {
        let mut synchronized = view.synchronized_secondaries();
        if let Some(damaged) = synchronized.find(|name| pages::is_damaged(view.observation, name)) {
            let why = format!("{primary} is primary, and {damaged} has damaged pages");
            let how =
                format!("kubectl quorate rebuild {} {damaged} -n {}", group.name, group.namespace);
            return waits(Reason::AwaitingRestart, Message::with_remedy(why, how));
        }
        let why = format!("{primary} is primary, and no synchronized secondary can take over");
        let how = "add a synchronous replica, or accept downtime";
        let converts = converts.map_or_else(String::new, |converts| format!("; {converts}"));
        let remedy = format!("{how}: {}{converts}", delete(view, primary));
        return waits(Reason::AwaitingRestart, Message::with_remedy(why, remedy));
    };
    let cause = &view.record.cause;
    let came_back = cause.planned && cause.forced.is_none() && cause.from.as_ref() == Some(primary);
    let asks = match (group.update.mode, group.failover.mode) {
        _ if converts.is_some() => converts,
        (UpdateMode::Supervised, _) => Some("spec.update.mode is Supervised".into()),
        (_, FailoverMode::Manual) => Some("spec.failover.mode is Manual".into()),
        _ if came_back && cause.again.is_some() && cause.again == view.observation.update.since => {
            Some("two switchovers failed to move the role".into())
        }
        _ => alone_after(view, primary, target),
    };
    if let Some(why) = asks {
        let how = format!("apply a Planned Failover; {primary} then restarts");
        let cause = format!("{primary} is primary; {why}");
        return waits(Reason::AwaitingFailover, Message::with_remedy(cause, how));
    }
    let backup = view.facts(primary).and_then(|facts| facts.server.backup_for);
    let first = if came_back && view.observation.update.in_order_for < SWITCHOVER_RETRY_DELAY {
        let minutes = SWITCHOVER_RETRY_DELAY.as_secs() / 60;
        Some(format!(
            "the group has been healthy for {minutes} minutes, because the last switchover failed"
        ))
    } else {
        let read = view.observation.progress.of(ServerActivity::Backup, primary);
        let stalled_for = read.map(|work| work.stalled_for).min().unwrap_or_default();
        backup
            .filter(|_| stalled_for < BACKUP_STALL_TIMEOUT)
            .map(|_| "its full backup has finished".into())
    };
    let now = "to switch over now, apply a Planned Failover";
    if let Some(first) = first {
        let why = format!("{primary} switches over when {first}; {now}");
        return waits(Reason::PodsOutdated, why.into());
    }
    if let Some(lacking) = managed::lacking(view, target) {
        let reason = if lacking.reason.severity() == Severity::Note {
            Reason::Updating
        } else {
            Reason::UpdateBlocked
        };
        let why = lacking.in_words().prefixed("the switchover waits for ");
        return waits(reason, why.with_advice(now));
    }
    if let Some(delay) = pause::before_switchover(view, target) {
        let now = "To switch over now, apply a Planned Failover with spec.immediate";
        let why = format!("the switchover waits, because writes would stop for long: {delay}");
        return waits(Reason::PodsOutdated, format!("{why}. {now}").into());
    }
    // This comes last: a group that waits for anything else has given its place up.
    if view.observation.update.crowded {
        return waits(Reason::Updating, CROWDED.into());
    }
    let again = view.observation.update.since.filter(|_| came_back);
    let cause = Cause { planned: true, target: Some(target.clone()), again, ..Cause::default() };
    let why = format!("{primary} switches over before restarting with the new settings");
    Break(open_election(view, OldPrimary::HandsOver, cause, &why))
}

/// The version of the new image, if its major version is newer than that of the primary.
fn newer_major<'a>(view: &View<'a>) -> Option<&'a str> {
    let own = &view.primary_facts()?.server.version;
    image::version(view).filter(|version| major(version) > major(own))
}

/// Without a secondary that restarts first, only the check of the image can rule a conversion out.
fn unknown_version(view: &View<'_>, only: &ReplicaName) -> Option<String> {
    let image = &view.observation.group.pods.image;
    let is_new = view.replica(only)?.pod.image.as_ref() != Some(image);
    (is_new && image::version(view).is_none()).then(|| {
        format!(
            "the version in {image} is not known, and a newer major version would upgrade the only \
             copy of the databases irreversibly: take a full backup first"
        )
    })
}

fn conversion(view: &View<'_>) -> Option<String> {
    let version = newer_major(view)?;
    Some(format!(
        "the first primary on SQL Server {version} upgrades the databases irreversibly: take a \
         full backup first; a failure or node drain of the current primary has the same effect"
    ))
}

/// Why writes would wait after a switchover to `target`: SQL Server sends no log from a newer
/// version to an older one.
fn alone_after(view: &View<'_>, primary: &ReplicaName, target: &ReplicaName) -> Option<String> {
    let needed = view.primary()?.commit_quorum;
    let others = view
        .synchronized_secondaries()
        .filter(|name| *name != target && view.version(name) >= view.version(target));
    (view.version(target) > view.version(primary) && (others.count() as u32) < needed).then(|| {
        format!(
            "after a switchover, writes are blocked until {primary} has restarted, unless you \
             temporarily lower spec.requiredSynchronizedSecondariesToCommit"
        )
    })
}

fn delete(view: &View<'_>, pod: &ReplicaName) -> String {
    format!("kubectl delete pod {pod} -n {}", view.observation.group.namespace)
}

/// Says that an update is the cause if only pods that have restarted for it are not in order yet.
fn explain(view: &View<'_>, plan: &Plan, old: &[ReplicaName]) -> Option<Finding> {
    if !plan.reason.has(Effect::Restarting)
        || old.is_empty() && view.observation.update.since.is_none()
    {
        return None;
    }
    let waits =
        |name: &ReplicaName| view.is_leaving(name) || suspended::waits_for_its_version(view, name);
    if old.iter().any(|name| is_behind(view, name) && !waits(name)) {
        // Its pod may need the new settings to work again.
        let (_, why, _) = precheck::unproven(view, old)?;
        return Some(Finding::Instead(plan.reason, plan.message.clone().and(why)));
    }
    let failed = failed(view, old);
    if let Some(FailedPod { name, .. }) = failed.first() {
        let remedy = match view.observation.update.former.is_some() {
            _ if suspended::is_too_old(view, name) => {
                "set spec.image to the primary's image".into()
            }
            _ if view.replica(name).is_some_and(|replica| replica.pod.has_newer_files) => {
                keep_newer_image(name)
            }
            true if newer_major(view).is_some() => {
                format!(
                    "correct the spec, or {} it then gets the old settings",
                    start_from_scratch(name)
                )
            }
            true => {
                format!("correct the spec, or delete pod {name}, which then gets the old settings")
            }
            false => format!("correct the spec, or delete pod {name}"),
        };
        let all: Vec<_> = failed
            .iter()
            .map(|pod| format!("{} {} with the new settings", pod.name, pod.why))
            .collect();
        let cause = format!("{}; healthy pods are not restarted", all.join("; "));
        let message = Message::with_remedy(cause, remedy);
        return Some(Finding::Instead(Reason::UpdateStopped, message));
    }
    if view.observation.update.failed.is_some() {
        return None;
    }
    let message = plan.message.clone().prefixed("a pod is starting with the new settings: ");
    Some(Finding::Instead(Reason::Updating, message))
}
