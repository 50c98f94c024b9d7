//! `kubectl quorate status`: one screen about a group, for the administrator on call.

use super::{
    KubeSession,
    conditions::{condition, is_current, trouble},
    diagnosis::{self, OperatorState, SCREEN_HEIGHT},
    names::{self, CommandEffect, FoundGroup},
    operator::{Leader, leader},
    screen::{ago, as_paragraph, printable, wrapped},
    session::in_words,
    upgrade_screen,
};
use crate::{
    api::{
        AvailabilityGroup,
        condition::is_true,
        v1alpha1::{AvailabilityGroupStatus, status::Warning},
    },
    decide::Reason,
    model::{condition::ConditionType, diagnosis::Diagnosis, status::ReplicaStatus},
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Condition, jiff::Timestamp};
use kube::{Api, ResourceExt as _, api::ListParams};
use std::{
    fmt::Write as _,
    io::{IsTerminal as _, Write as _, stdout},
    time::Duration,
};

/// Describes one group, or lists the groups of the namespace if none is named.
pub async fn status(session: KubeSession, group: Option<String>) -> Result<String, String> {
    let now = Timestamp::now();
    let operator = operator_state(&session, now).await;
    if let Some(argument) = group {
        let (note, group) = find_noted(&session, &argument).await?;
        let describe = |upgrade: &_| upgrade_screen::screen(upgrade, now);
        let upgrades = upgrade_screen::of_group(&session, &group, describe).await;
        let height = SCREEN_HEIGHT.saturating_sub(note.lines().count());
        return Ok(format!("{}{note}{upgrades}", sized_screen(&group, &operator, now, height)));
    }
    let groups = session.list::<AvailabilityGroup>().await.map_err(in_words)?;
    if groups.is_empty() {
        return Ok(format!("namespace {} has no AvailabilityGroup", session.namespace));
    }
    Ok(operator.warning(now) + &summaries(&groups, AvailabilityGroup::name_any, now))
}

/// A paragraph for each group, which begins with its `title`.
fn summaries(
    groups: &[AvailabilityGroup],
    title: fn(&AvailabilityGroup) -> String,
    now: Timestamp,
) -> String {
    let one = |group| as_paragraph(&format!("{}: {}", title(group), summary(group, now)));
    groups.iter().map(one).collect()
}

/// Resolves a group's name. Also returns a note if the group has another name, or is not online.
pub(super) async fn find_noted(
    session: &KubeSession,
    argument: &str,
) -> Result<(String, AvailabilityGroup), String> {
    let FoundGroup { name, note } = names::group(session, argument, CommandEffect::Reads).await?;
    let note = note.map(|note| as_paragraph(&note)).unwrap_or_default();
    Ok((note, session.find(&name).await?))
}

/// Lists the groups of all namespaces.
pub async fn everywhere(session: KubeSession) -> Result<String, String> {
    let now = Timestamp::now();
    let warning = operator_state(&session, now).await.warning(now);
    let groups =
        Api::all(session.client).list(&ListParams::default()).await.map_err(in_words)?.items;
    if groups.is_empty() {
        return Ok("the cluster has no AvailabilityGroup".into());
    }
    let title = |group: &AvailabilityGroup| {
        format!("{}/{}", group.namespace().unwrap_or_default(), group.name_any())
    };
    Ok(warning + &summaries(&groups, title, now))
}

/// How often `--watch` asks. No event shows that the operator has stopped.
const WATCH_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Shows the status again whenever it has changed, until nobody reads it any more. An error is
/// shown in its place.
pub async fn watch(status: impl AsyncFn() -> Result<String, String>) -> Result<String, String> {
    let clear = if stdout().is_terminal() { "\u{1b}[H\u{1b}[2J" } else { "" };
    let mut shown = String::new();
    loop {
        let now = status().await.unwrap_or_else(|error| wrapped("error: ", &error));
        if now != shown && writeln!(stdout(), "{clear}{}", printable(&now)).is_err() {
            return Ok(String::new());
        }
        shown = now;
        tokio::time::sleep(WATCH_POLL_INTERVAL).await;
    }
}

pub(super) async fn operator_state(session: &KubeSession, now: Timestamp) -> OperatorState {
    match leader(session).await {
        Ok(leader) if leader.runs(now) => OperatorState::Runs,
        Ok(Leader { renewed, namespace, .. }) => OperatorState::Down { since: renewed, namespace },
        Err(why) => OperatorState::Unknown(why),
    }
}

/// Says so if no operator may be there to serve a request.
pub(super) async fn warn_of_silence(session: &KubeSession) {
    let now = Timestamp::now();
    eprint!("{}", operator_state(session, now).await.warning(now));
}

const MAX_PROGRESS_LINES: usize = 4;

fn progress(work: &crate::model::status::ProgressStatus, now: Timestamp) -> String {
    use crate::model::{backup::size_in_words, status::ServerActivity};
    let (verb, place) = match work.activity {
        ServerActivity::Recovery => ("recovering", "on"),
        ServerActivity::Seeding => ("seeding", "to"),
        ServerActivity::Reverting => ("reverting", "on"),
        ServerActivity::Rollback => ("rolling back a transaction in", "on"),
        ServerActivity::Sending => ("sending the log of", "to"),
        ServerActivity::Redo => ("redoing the log of", "on"),
        ServerActivity::Backup => ("backing up", "on"),
    };
    let end = match (&work.estimated_end, work.stalled_seconds) {
        (_, Some(seconds)) => format!("STALLED for {seconds} s"),
        (Some(end), None) => {
            let seconds = end.0.duration_since(now).as_secs().max(0);
            format!("about {:#} to go", jiff::SignedDuration::from_secs(seconds))
        }
        (None, None) => "its end is not in sight".into(),
    };
    let left =
        work.remaining_bytes.map(|bytes| format!("{} left", size_in_words(bytes.unsigned_abs())));
    let figures = [work.percent.map(|percent| format!("{percent} %")), left, Some(end)];
    let figures: Vec<_> = figures.into_iter().flatten().collect();
    let database = work.database.as_deref().unwrap_or("a database");
    format!("{verb} {database} {place} {}: {}", work.replica, figures.join(", "))
}

/// What can be restored.
fn backups(status: &AvailabilityGroupStatus, recoverable: &Condition) -> String {
    let backup = status.backup.clone().unwrap_or_default();
    let alarm = if is_true(recoverable) { "" } else { "NOT RECOVERABLE: " };
    let mut parts = vec![format!("{alarm}{}", recoverable.message)];
    parts.extend(backup.recoverable_from.map(|from| format!("earliest restore point {}", from.0)));
    let earlier = backup.lines.iter().filter(|line| line.group.is_some());
    let first = earlier.filter_map(|line| line.from.as_ref()).min();
    parts.extend(first.map(|from| format!("backups of earlier versions begin at {}", from.0)));
    parts.extend(backup.recoverable_to.map(|to| format!("latest {}", to.0)));
    for hole in &backup.holes {
        parts.push(format!("{} has a gap from {} to {}", hole.database, hole.from.0, hole.to.0));
    }
    parts.join("; ")
}

/// The conditions about what SQL Server does not replicate, with their headings.
pub(super) const OBJECTS: [(ConditionType, &str); 3] = [
    (ConditionType::ServerObjectsSynchronized, "Server objects"),
    (ConditionType::KeysAvailable, "Keys"),
    (ConditionType::ReadOnlyRouting, "Readers"),
];

/// Everything that matters now, with the diagnosis first.
pub fn screen(group: &AvailabilityGroup, now: Timestamp) -> String {
    sized_screen(group, &OperatorState::Runs, now, SCREEN_HEIGHT)
}

/// In an outage, only what fits into `height` lines follows the diagnosis.
fn sized_screen(
    group: &AvailabilityGroup,
    operator: &OperatorState,
    now: Timestamp,
    height: usize,
) -> String {
    let blank = AvailabilityGroupStatus::default();
    let status = group.status.as_ref().unwrap_or(&blank);
    let diagnosis = diagnosis::of(group);
    let mut out = diagnosis::screen(group, operator, now, height);
    if !diagnosis.outage {
        let replicas = replicas(status) + &silent_replicas(status, &diagnosis, now);
        return format!("{out}\n{replicas}\n{}", details(status, &diagnosis, now));
    }
    for part in [in_progress(status, now), format!("\n{}", replicas(status))] {
        if out.lines().count() + part.lines().count() <= height {
            out += &part;
        }
    }
    out
}

fn in_progress(status: &AvailabilityGroupStatus, now: Timestamp) -> String {
    let work = status.progress.iter().take(MAX_PROGRESS_LINES);
    work.map(|work| wrapped("In progress    ", &progress(work, now))).collect()
}

fn details(status: &AvailabilityGroupStatus, diagnosis: &Diagnosis, now: Timestamp) -> String {
    let mut out = in_progress(status, now);
    let mut line = |name: &str, text: &str| out += &wrapped(&format!("{name:<15}"), text);
    if let Some(unready) = condition(status, ConditionType::FailoverReady).filter(|it| !is_true(it))
        && trouble(status).is_none_or(|trouble| trouble.reason != unready.reason)
    {
        line("No failover", &unready.message);
    }
    if let Some(quorum) = &status.quorum {
        let meaning = "synchronized secondaries for which each commit waits";
        line("Commit quorum", &format!("{quorum} ({meaning})"));
    }
    if let Some(last) = &status.last_failover {
        let seconds = last.seconds();
        let since = if last.writes_blocked { ", and no writes since" } else { "" };
        let from = last.from.as_deref().unwrap_or("none");
        let at = last.at.as_ref().map(|at| ago(at.0, now)).unwrap_or_default();
        let kind = last.kind.to_lowercase();
        let text = format!("{at}, from {from} to {}, {kind}, {seconds:.1} s{since}", last.to);
        line("Last failover", &text);
    }
    if let Some(found) = condition(status, ConditionType::Imported) {
        line("Import", &format!("{}: {}", found.reason, found.message));
    }
    for database in &status.databases {
        let Some(import) = &database.import else { continue };
        if let Some(last) = &import.last_backup {
            let replicas = import.replicas.join(", ");
            let time = ago(last.0, now);
            line("Imported", &format!("{} as of {time}, on {replicas}", database.name));
        }
        import.unused_files.iter().for_each(|file| line("Not imported", file));
    }
    if let Some(found) = condition(status, ConditionType::Recoverable) {
        line("Backups", &backups(status, found));
    }
    if let Some(found) = condition(status, ConditionType::Proven) {
        let alarm = if is_true(found) { "" } else { "NOT PROVEN: " };
        line("Drill", &format!("{alarm}{}", found.message));
    }
    for (kind, name) in OBJECTS {
        if let Some(found) = condition(status, kind) {
            line(name, &format!("{}: {}", found.reason, found.message));
        }
    }
    for replica in &status.replicas {
        for what in &replica.behind {
            line("Behind", &format!("{}: {what}", replica.name));
        }
    }
    if let Some(update) = &status.update {
        line("Update", &format!("{} pods are up to date; {}", update.updated, update.message));
    }
    for database in &status.databases {
        if let Some(state) =
            database.state.as_deref().filter(|state| !["Synchronized", "Ignored"].contains(state))
        {
            line("Database", &format!("{}: {state}", database.name));
        }
    }
    for warning in other_warnings(status, diagnosis) {
        line("Warning", &format!("{}: {}", warning.reason, warning.message));
    }
    out
}

/// The warnings that the diagnosis does not speak of.
pub(super) fn other_warnings<'a>(
    status: &'a AvailabilityGroupStatus,
    diagnosis: &'a Diagnosis,
) -> impl Iterator<Item = &'a Warning> {
    let is_named = |cause| diagnosis.causes.contains(cause);
    status.warnings.iter().filter(move |warning| !warning.causes().iter().all(is_named))
}

/// Whether the group is ready, and why not.
fn summary(group: &AvailabilityGroup, now: Timestamp) -> String {
    let status = group.status.as_ref();
    let Some(ready) = status.and_then(|status| condition(status, ConditionType::Ready)) else {
        return diagnosis::not_reconciled(group, now);
    };
    let changed = if is_current(group, ready) { "" } else { diagnosis::NOT_APPLIED };
    match status.and_then(trouble) {
        Some(unready) => format!("NOT READY, {}: {}{changed}", unready.reason, unready.message),
        None => format!("ready, {}: {}{changed}", ready.reason, ready.message),
    }
}

/// A table of the replicas.
fn replicas(status: &AvailabilityGroupStatus) -> String {
    let lengths = status.replicas.iter().map(|replica| replica.name.len());
    let width = lengths.fold("REPLICA".len(), usize::max);
    let mut out = format!(
        "{:<width$}  ROLE       MODE               CONNECTED  SYNCED  VERSION\n",
        "REPLICA"
    );
    // Only the primary knows who follows it.
    let lacks = |kind, reason: Reason| {
        condition(status, kind).is_none_or(|found| found.reason != reason.as_str())
    };
    let is_known = lacks(ConditionType::Ready, Reason::PrimaryUnreachable)
        && lacks(ConditionType::Available, Reason::CannotConnect);
    let word = |holds| match holds {
        _ if !is_known => "?",
        true => "yes",
        false => "NO",
    };
    for replica in &status.replicas {
        let ReplicaStatus { name, role, mode, connected, synchronized, version, .. } = replica;
        let [role, mode, version] =
            [role, mode, version].map(|text| text.as_deref().unwrap_or("-"));
        let is_primary = status.primary.as_ref() == Some(name);
        let follows = if is_primary { "-" } else { word(*connected) };
        // An asynchronous replica is never synchronized, and a configuration-only one has no data.
        let synced = if is_primary || mode != "Synchronous" { "-" } else { word(*synchronized) };
        let _ = writeln!(
            out,
            "{name:<width$}  {role:<9}  {mode:<17}  {follows:<9}  {synced:<6}  {version}"
        );
    }
    out
}

/// A line for each replica that does not count, unless the diagnosis names it.
fn silent_replicas(
    status: &AvailabilityGroupStatus,
    diagnosis: &Diagnosis,
    now: Timestamp,
) -> String {
    let unnamed =
        status.replicas.iter().filter(|replica| !diagnosis.subjects.contains(&replica.name));
    let line = |replica: &ReplicaStatus| {
        Some(wrapped("  ", &format!("{}: {}", replica.name, missing(replica, now)?)))
    };
    unnamed.filter_map(line).collect()
}

/// The replica that a person names.
pub(super) fn replica<'a>(
    group: &'a AvailabilityGroup,
    name: &str,
) -> Result<&'a ReplicaStatus, String> {
    let all = || group.status.iter().flat_map(|status| &status.replicas);
    all().find(|replica| replica.name == name).ok_or_else(|| {
        let names = all().map(|replica| replica.name.as_str()).collect::<Vec<_>>().join(", ");
        format!("{name} is not a replica of {}; choose one of {names}", group.name_any())
    })
}

/// Why a replica does not count, and since when. `None`: it counts.
pub(super) fn missing(replica: &ReplicaStatus, now: Timestamp) -> Option<String> {
    let message = replica.message.as_deref();
    let Some(since) = &replica.silent_since else { return message.map(Into::into) };
    let since = format!("unreachable since {}", ago(since.0, now));
    Some(match message {
        Some(why) => format!("{since}: {why}"),
        None => since,
    })
}
