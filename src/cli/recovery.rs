//! `kubectl quorate backup` and `restore`. They write what a person could write into a manifest,
//! and wait for its end.

use super::{
    Answer, KubeSession, Output,
    change::change,
    conditions::condition,
    diagnosis::OperatorState,
    exit::print_progress,
    restored_group::manifest,
    screen::{as_paragraph, kubectl, shell_word},
    status::{operator_state, warn_of_silence},
};
use crate::{
    api::{
        AvailabilityGroup, Backup, Kind,
        condition::{holds, is_true},
        v1alpha1::{
            availability_group::Database,
            backup::{
                BackupPolicy, BackupSpec, BackupType, DEFAULT_LOG_INTERVAL_SECONDS,
                DatabaseRestore, RestoreFrom, Store,
            },
        },
    },
    decide::Reason,
    model::condition::ConditionType,
};
use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::Time,
    jiff::{SignedDuration, Timestamp},
};
use kube::ResourceExt as _;
use serde_json::json;
use std::{ops::ControlFlow, time::Duration};
use tokio::time::{Instant, sleep};

/// The shortest and the longest pause before the commands ask again how far the work is. Between
/// the two, a pause is a twentieth of the time so far.
const PROGRESS_POLL_INTERVALS: (Duration, Duration) =
    (Duration::from_millis(250), Duration::from_secs(2));
/// This machine's clock may be so far behind that of the cluster.
const CLOCK_MARGIN: SignedDuration = SignedDuration::from_mins(1);

#[derive(Debug, clap::Args)]
pub struct Wanted {
    /// The group whose backups are read
    pub group: String,
    /// Restore only this database, into the same group
    #[arg(long, value_name = "NAME")]
    pub database: Option<String>,
    /// Name of the new database, or of the new group
    #[arg(long, value_name = "NAME", required_unless_present = "print_sql")]
    pub into: Option<String>,
    /// Point in time to restore to, such as 2026-03-01T02:10:00Z; defaults to the latest
    #[arg(long, value_name = "TIME", value_parser = crate::model::moment::parse)]
    pub at: Option<Timestamp>,
    /// Backup line to restore from; defaults to the group's
    #[arg(long, value_name = "NAME")]
    pub line: Option<String>,
}

pub(super) fn policy(group: &AvailabilityGroup) -> Result<&BackupPolicy, String> {
    let none = || format!("{} has no spec.backup; see docs/guides/backup.md", group.name_any());
    group.spec.backup.as_ref().ok_or_else(none)
}

/// Reports first what would keep a request waiting for ever.
async fn warn(session: &KubeSession, group: &AvailabilityGroup) {
    warn_of_silence(session).await;
    if group.spec.paused == Some(true) {
        print_progress("the group is paused: nothing begins until it is resumed");
    }
}

/// Polls an object until `check` has an answer, and reports each new message meanwhile.
async fn follow<K: Kind>(
    session: &KubeSession,
    name: &str,
    check: impl Fn(K) -> ControlFlow<Result<String, String>, String>,
) -> Result<String, String> {
    let mut last = String::new();
    let began = Instant::now();
    loop {
        let (shortest, longest) = PROGRESS_POLL_INTERVALS;
        sleep((began.elapsed() / 20).clamp(shortest, longest)).await;
        let message = match session.get(name).await.map(|found| found.map(&check)) {
            Ok(None) => return Err(format!("{name} was deleted before completion")),
            Ok(Some(ControlFlow::Break(answer))) => return answer,
            Ok(Some(ControlFlow::Continue(message))) => message,
            Err(error) => error,
        };
        if message != last && !message.is_empty() {
            print_progress(&message);
            last = message;
        }
    }
}

/// Applies a `Backup` and waits for its end.
pub async fn backup(
    session: KubeSession,
    group: &str,
    keep_days: Option<i32>,
) -> Result<String, String> {
    take(session, BackupSpec { availability_group: group.into(), keep_days, type_: None }).await
}

/// The same for a log backup.
pub async fn log_backup(session: KubeSession, group: &str) -> Result<String, String> {
    let type_ = Some(BackupType::Log);
    take(session, BackupSpec { availability_group: group.into(), keep_days: None, type_ }).await
}

async fn take(session: KubeSession, spec: BackupSpec) -> Result<String, String> {
    let group = &spec.availability_group.clone();
    let found = session.find(group).await?;
    policy(&found)?;
    warn(&session, &found).await;
    let request = Backup::new("", spec);
    let name = session.create(group, request).await?;
    print_progress(&format!("created Backup {name}; it continues if you interrupt this command"));
    let check = |request: Backup| {
        let Some(answer) = request.answer() else { return ControlFlow::Continue(String::new()) };
        let message = answer.message.clone();
        match holds(answer) {
            Some(true) => ControlFlow::Break(Ok(format!("{group} is backed up: {message}"))),
            Some(false) => ControlFlow::Break(Err(message)),
            None => ControlFlow::Continue(message),
        }
    };
    follow(&session, &name, check).await
}

/// Takes a log backup if the last one may be older than `at`. Another group cannot ask for it.
async fn reach(session: &KubeSession, group: &AvailabilityGroup, at: Timestamp) {
    let now = Timestamp::now();
    let interval = group.spec.backup.as_ref().and_then(|backup| backup.log_interval_seconds);
    let interval = i64::from(interval.unwrap_or(DEFAULT_LOG_INTERVAL_SECONDS));
    let is_recent = (0..2 * interval).contains(&now.duration_since(at).as_secs());
    let takes_backups = group.spec.paused != Some(true)
        && group.status.as_ref().is_some_and(|status| {
            status.primary.is_some()
                && condition(status, ConditionType::Recoverable).is_some_and(is_true)
        });
    if !is_recent || !takes_backups || operator_state(session, now).await != OperatorState::Runs {
        return;
    }
    print_progress(&format!("taking a log backup that reaches {at}"));
    if let Err(why) = log_backup(session.clone(), &group.name_any()).await {
        print_progress(&format!("the restore has to wait for the next log backup: {why}"));
    }
}

/// Lists the lines of backups, as the group's backup pod or its restore has found them.
pub async fn lines(session: KubeSession, name: &str) -> Result<Answer, String> {
    let group: AvailabilityGroup = session.find(name).await?;
    let status = group.status.clone().unwrap_or_default();
    if let Some(refusal) = condition(&status, ConditionType::Ready)
        .filter(|ready| ready.reason == Reason::SeveralLines.as_str())
    {
        let json = json!({ "lines": null, "message": refusal.message });
        return Ok(Answer { text: as_paragraph(&refusal.message), json });
    }
    policy(&group)?;
    let backup = status.backup.filter(|backup| !backup.lines.is_empty());
    let backup = backup.ok_or_else(|| {
        format!("the bucket of {name} has not been listed yet; see condition Recoverable")
    })?;
    let json = json!({ "current": backup.line, "lines": backup.lines });
    let mut rows = vec![["LINE", "NAMESPACE", "FROM", "TO", "PARENT", "GROUP"].map(String::from)];
    let has_predecessors = backup.lines.iter().any(|line| line.group.is_some());
    for line in backup.lines {
        let text = |time: Option<Time>| time.map(|time| time.0.to_string());
        let (from, to) = match backup.line.as_ref() == Some(&line.name) {
            true => (text(backup.recoverable_from.clone()), Some("now (this group)".into())),
            false => (text(line.from), text(line.to)),
        };
        let owner = line.group.or(Some(name.into()));
        let cells = [Some(line.name), line.namespace, from, to, line.parent, owner];
        rows.push(cells.map(|cell| cell.unwrap_or_else(|| "-".into())));
    }
    let width = rows.iter().map(|[_, namespace, ..]| namespace.len()).max().unwrap_or_default();
    let row = |[line, namespace, from, to, parent, group]: [String; 6]| {
        let last = if has_predecessors { format!("{parent:<8}  {group}") } else { parent };
        format!("{line:<8}  {namespace:<width$}  {from:<20}  {to:<20}  {last}\n")
    };
    Ok(Answer { text: rows.into_iter().map(row).collect(), json })
}

/// Adds a restored database to a group and waits for it. Without a database, returns the manifest
/// of a restored group.
pub async fn restore(session: KubeSession, wanted: Wanted) -> Result<Output, String> {
    let Wanted { group: name, database, into, at, line } = wanted;
    let into = into.ok_or("--into is missing")?;
    if let Some(at) = at.filter(|at| at.duration_since(Timestamp::now()) > CLOCK_MARGIN) {
        return Err(format!(
            "{at} is in the future. To fix: check the date and the time zone of --at, or leave it \
             out for the latest state"
        ));
    }
    let namespace = &session.namespace;
    let gone = |why| {
        format!(
            "{why}. If the group was deleted, add `restoreFrom: {{}}` to the spec in its manifest \
             and apply it (docs/guides/backup.md)"
        )
    };
    let group: AvailabilityGroup = session.find(&name).await.map_err(gone)?;
    let (store, interval) =
        policy(&group).map(|policy| (policy.store.clone(), policy.log_interval_seconds))?;
    let point_in_time = at.map(|at| at.to_string());
    let Some(database) = database else {
        if let Some(at) = at {
            reach(&session, &group, at).await;
        }
        let store = Store { path: store.path.clone().or(Some(namespace.clone())), ..store };
        let line = line.or_else(|| group.status.as_ref()?.backup.as_ref()?.line.clone());
        let from = RestoreFrom {
            line,
            store: Some(store),
            group: Some(name),
            point_in_time,
            or_create: None,
        };
        return manifest(&group, &into, from, at);
    };
    let in_status = group.status.iter().flat_map(|status| &status.databases);
    let known = in_status.filter(|database| database.known).map(|database| &database.name);
    // A restore that has not succeeded may be asked for again.
    let mut databases = group.spec.databases.clone();
    databases.retain(|listed| listed.name != into || listed.restore_from.is_none());
    let listed = databases.iter().map(|listed| &listed.name);
    if known.chain(listed).any(|taken| taken.eq_ignore_ascii_case(&into)) {
        return Err(format!(
            "{name} has or had a database {into}, and a restore never overwrites; choose another \
             name"
        ));
    }
    let from = DatabaseRestore { line, database, point_in_time, era: None, store: None };
    databases.push(Database { restore_from: Some(from), ..Database::named(&into) });
    change(&session, &group, json!({ "databases": databases })).await?;
    warn(&session, &group).await;
    let check = |now: AvailabilityGroup| {
        let status = now
            .status
            .filter(|status| status.observed_generation == now.metadata.generation)
            .unwrap_or_default();
        let message = |kind| condition(&status, kind).map(|found| found.message.clone());
        if status.databases.iter().any(|database| database.name == into && database.known) {
            let database = format!("--database {}", shell_word(&into));
            let command =
                |verb| kubectl(&format!("quorate {verb} {name} {database} -n {namespace}"));
            return ControlFlow::Break(Ok(format!(
                "{into} is restored and in the group. To copy rows back:\n    {}\nTo drop it \
                 afterwards:\n    {}",
                command("sql"),
                command("drop")
            )));
        }
        match message(ConditionType::Stalled) {
            Some(why) => ControlFlow::Break(Err(why)),
            None => ControlFlow::Continue(message(ConditionType::Reconciling).unwrap_or_default()),
        }
    };
    let why = match follow(&session, &name, check).await {
        Ok(done) => return Ok(Output::Screen(done)),
        Err(why) => why,
    };
    let mut group: AvailabilityGroup = session.find(&name).await?;
    if at.is_some_and(|at| is_too_early(&group, at)) {
        group.spec.databases.retain(|listed| listed.name != into);
        change(&session, &group, json!({ "databases": group.spec.databases })).await?;
        return Err(format!("{why}. {into} was removed from spec.databases"));
    }
    let is_recent = at.is_some_and(|at| {
        Timestamp::now().duration_since(at).as_secs()
            < interval.unwrap_or(DEFAULT_LOG_INTERVAL_SECONDS).into()
    });
    let hint = if is_recent { ", and the next log backup may reach that time" } else { "" };
    Err(format!(
        "{why}. Quorate retries each minute{hint}; to cancel, remove {into} from spec.databases"
    ))
}

/// Whether a restore has failed for a moment that no later backup can bring. It would keep the
/// group `Stalled`.
fn is_too_early(group: &AvailabilityGroup, at: Timestamp) -> bool {
    let Some(status) = &group.status else { return false };
    let first = status.backup.as_ref().and_then(|backup| backup.recoverable_from.as_ref());
    first.is_some_and(|first| at < first.0)
        && condition(status, ConditionType::Stalled)
            .is_some_and(|stalled| stalled.reason == Reason::BackupMissing.as_str())
}
