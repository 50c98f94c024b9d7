//! Compares the files of a script with the migrations that production has had.

use crate::{
    controller::connect::instances::{Instances, query},
    decide::{
        diagnose::list,
        observation::upgrade::UpgradeStep,
        upgrade::{UpgradeObservation, observation::HistoryProblem},
    },
    model::{DatabaseName, ReplicaName, upgrade::ScriptStatus},
    sql::{
        Batch,
        script::{File, FileKind, History, ParsedScript},
    },
};
use std::time::Duration;
use tokio::time::Instant;

/// Only a restore changes production's history, and the runner compares it again.
const HISTORY_READ_INTERVAL: Duration = Duration::from_secs(30);
/// Most names in a list of the status.
const MAX_NAMES: usize = 1_000;

/// The UID of production's group, the script's database, and the script's hash.
type Subject = (String, DatabaseName, String);

#[derive(Default)]
pub struct HistoryReader {
    /// The last comparison, and when it was made or tried again.
    last: Option<(Subject, Instant, ScriptStatus)>,
}

impl HistoryReader {
    /// Fills in the files and the problem of the observation, while an attempt can still take them.
    pub async fn observe(
        &mut self,
        observation: &mut UpgradeObservation,
        script: &ParsedScript,
        production: Option<&Instances>,
    ) {
        let record = observation.record.as_ref();
        if record.is_some_and(|it| !it.is_preparing() && it.step != UpgradeStep::RolledBack) {
            return;
        }
        self.last.take_if(|((.., sha256), ..)| *sha256 != script.sha256);
        let mut unread = None;
        if let Some(((primary, subject), instances)) = place(observation, script).zip(production) {
            self.last.take_if(|(known, ..)| *known != subject);
            if self.last.as_ref().is_none_or(|(_, at, _)| at.elapsed() >= HISTORY_READ_INTERVAL) {
                let status = match ask(instances, primary, &subject.1).await {
                    Ok(history) => Ok(compared(script, &history)),
                    Err(why) => self.last.take().map(|(.., status)| status).ok_or(why),
                };
                unread = status.as_ref().err().cloned().map(HistoryProblem::Unread);
                self.last = status.ok().map(|status| (subject, Instant::now(), status));
            }
        }
        let status = match &self.last {
            Some((.., status)) => status.clone(),
            None => with_files(script, &Vec::from_iter(&script.files)),
        };
        observation.history = unread.or(status.conflict.clone().map(HistoryProblem::Conflict));
        let conflict = missing_database(observation).or(status.conflict.clone());
        observation.script_files = Some(ScriptStatus { conflict, ..status });
    }
}

/// Where the history is. `None`: production follows a twin, whose upgrade compares the files, or
/// Preflight reports that its primary or the database is missing.
fn place<'a>(
    observation: &'a UpgradeObservation,
    script: &ParsedScript,
) -> Option<(&'a ReplicaName, Subject)> {
    let group = observation.production.found.as_ref().filter(|group| group.leads())?;
    let databases = group.group_databases();
    let database = databases.get(observation.desired.script.database().or(databases.first())?)?;
    Some((group.primary()?.0, (group.uid.clone(), database.clone(), script.sha256.clone())))
}

/// Says that there is no history to wait for. Preflight has checks of its own for that.
fn missing_database(observation: &UpgradeObservation) -> Option<String> {
    let group =
        observation.production.found.as_ref().filter(|group| group.ready && group.leads())?;
    let (name, databases) = (&group.name, group.primary().map(|_| group.group_databases())?);
    match (observation.desired.script.database(), list(&databases)) {
        (_, None) => Some(format!("{name} has no databases; add one")),
        (Some(named), Some(all)) if !databases.contains(named) => {
            Some(format!("{named} is not a database of {name}; use one of {all}"))
        }
        _ => None,
    }
}

async fn ask(
    instances: &Instances,
    primary: &ReplicaName,
    database: &DatabaseName,
) -> Result<History, String> {
    let batch = Batch { database: Some(database.clone()), ..query(History::query()) };
    let answer = instances.run(primary, &batch).await.map_err(|error| error.to_string())?;
    History::read(answer.last().map_or(&[], Vec::as_slice))
}

fn compared(script: &ParsedScript, history: &History) -> ScriptStatus {
    match history.pending(script) {
        Ok(files) => {
            let changes = files.iter().filter(|file| file.kind != FileKind::Callback).count();
            ScriptStatus { pending: changes.try_into().ok(), ..with_files(script, &files) }
        }
        Err(faults) => {
            ScriptStatus { conflict: Some(faults.join("; ")), ..with_files(script, &[]) }
        }
    }
}

fn with_files(script: &ParsedScript, files: &[&File]) -> ScriptStatus {
    ScriptStatus {
        sha256: Some(script.sha256.clone()),
        files: files.iter().take(MAX_NAMES).map(|file| file.name.clone()).collect(),
        skipped: script.skipped.iter().take(MAX_NAMES).cloned().collect(),
        ..ScriptStatus::default()
    }
}
