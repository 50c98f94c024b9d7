//! Reads the contents that a new group gets back.

use super::{folder, list, seal};
use crate::{
    backup::{
        backups::Backups,
        error::{BackupError, BackupResult},
        keys,
    },
    decide::backup::{
        contents::{ContentsFile, ContentsPart, to_restore},
        lines::History,
    },
    model::{
        DatabaseName,
        backup::{BackupFault, Restore, RestoredContents, Source},
        name::is_same,
        passwords,
    },
    sql::backup::contents::{self, SavedObjects},
    store,
};
use jiff::Timestamp;
use std::collections::BTreeSet;

/// The outcome of a Job has 4 KiB, and has to name the databases that differ from its order.
const MAX_NAME_BYTES: usize = 2_000;

/// What a restore makes of its order.
pub(in crate::backup) struct Contents {
    pub order: Restore,
    pub saved: SavedObjects,
    pub result: RestoredContents,
}

struct ContentsReader<'a, 'pod> {
    backups: &'a Backups<'pod>,
    files: Vec<ContentsFile>,
    history: History,
    moment: Option<Timestamp>,
}

/// Adds what the store knows of the group to an order. A copy under another name or namespace gets
/// only the listed databases.
pub(in crate::backup) async fn complete(
    backups: &Backups<'_>,
    order: &Restore,
) -> BackupResult<Contents> {
    let pod = backups.pod;
    let mut found = Contents {
        order: order.clone(),
        saved: SavedObjects::default(),
        result: RestoredContents::default(),
    };
    let Some(whole) = order.whole.as_ref().filter(|_| order.group == pod.order.group) else {
        return Ok(found);
    };
    // The line may be that of an earlier version.
    if whole.line.as_ref().is_some_and(|line| backups.lines.get(line).is_none()) {
        return Ok(found);
    }
    let history = backups.history(whole.line.as_deref(), order.or_create)?;
    let newest = history.first().and_then(|(line, _)| backups.lines.get(line));
    let namespace = pod.order.owner.as_ref().map(|owner| owner.namespace.as_str());
    if newest.is_none_or(|line| line.namespace() != namespace) {
        return Ok(found);
    }
    if let Some(line) = newest.filter(|_| whole.may_be_outdated) {
        return Err(BackupError::with_remedy(
            BackupFault::SeveralLines,
            format!("{} has backups in line {line}, but its twin may have newer data", order.group),
            &format!(
                "if this group led last, set restoreFrom.line to \"{}\"; otherwise restore the twin, \
                 and let it lead",
                line.name
            ),
        ));
    }
    let outline = backups.outline(&history);
    let files = pod.retry(|| list(pod, &order.group)).await?;
    let reader = ContentsReader { backups, files, history, moment: whole.moment };
    let mut lacking = Vec::new();
    let decode = |bytes: &[u8]| serde_json::from_slice::<BTreeSet<DatabaseName>>(bytes).ok();
    match reader.read(ContentsPart::Databases, decode).await? {
        Err(why) => lacking.push(format!("only listed databases were restored, because {why}")),
        Ok(names) => {
            let has =
                |name: &DatabaseName| names.iter().any(|it| is_same(it.as_str(), name.as_str()));
            let is_new = |(name, sources): &(&DatabaseName, &Vec<Source>)| {
                sources.len() == 1 && !has(name) && !outline.has(name, whole.moment)
            };
            let new = order.databases.iter().filter(is_new);
            found.result.omitted = new.map(|(name, _)| name.clone()).collect();
            let listed = || order.databases.keys().chain(&whole.ignored);
            for name in
                names.iter().filter(|name| !listed().any(|it| is_same(it.as_str(), name.as_str())))
            {
                if outline.has(name, whole.moment) {
                    found.result.added.push(name.clone());
                } else {
                    lacking.push(format!("{name} was not restored, because it had no backup yet"));
                }
            }
        }
    }
    if !whole.objects.is_empty() {
        match reader.objects().await? {
            Err(why) => lacking.push(format!("no logins and jobs were restored, because {why}")),
            Ok(saved) => found.saved = saved,
        }
        if whole.moment.is_some() || whole.line.is_some() {
            found.saved.access = passwords::for_earlier_data(&found.saved.access);
        }
        found.saved.objects.retain(|kind, items| whole.objects.contains(kind) && !items.is_empty());
    }
    found.result.has_objects = !found.saved.objects.is_empty();
    found.result.lacking = (!lacking.is_empty()).then(|| format!("{:.600}", lacking.join("; ")));
    found.order.databases.retain(|name, _| !found.result.omitted.contains(name));
    for name in &found.result.added {
        let source =
            Source { moment: whole.moment, line: whole.line.clone(), ..Source::latest(name) };
        found.order.databases.insert(name.clone(), vec![source]);
    }
    refuse_long_names(&found.result)?;
    Ok(found)
}

fn refuse_long_names(result: &RestoredContents) -> BackupResult<()> {
    if serde_json::json!([&result.added, &result.omitted]).to_string().len() <= MAX_NAME_BYTES {
        return Ok(());
    }
    let names = Vec::from_iter(result.added.iter().take(20).map(DatabaseName::as_str));
    Err(BackupError::with_remedy(
        BackupFault::RestoreFailed,
        format!(
            "the backups have {} databases that spec.databases does not list, and their names \
             exceed {MAX_NAME_BYTES} bytes",
            result.added.len()
        ),
        &format!("list more of them, such as {:.900}", names.join(", ")),
    ))
}

/// The logins and jobs that a restore would get now, or why it would get none. `None`: the backup
/// pod has not written them yet.
pub(in crate::backup) async fn newest_objects(
    backups: &Backups<'_>,
    history: &History,
) -> BackupResult<Option<Result<SavedObjects, String>>> {
    let files = backups.pod.retry(|| list(backups.pod, &backups.group)).await?;
    if to_restore(&files, history, ContentsPart::Objects, None).is_none() {
        return Ok(None);
    }
    let reader = ContentsReader { backups, files, history: history.clone(), moment: None };
    reader.objects().await.map(Some)
}

impl ContentsReader<'_, '_> {
    /// A Secret that comes late must not cost the logins, so the Job waits for each listed one.
    async fn objects(self) -> BackupResult<Result<SavedObjects, String>> {
        let pod = self.backups.pod;
        let reader = Self { history: self.backups.lines.with_successors(&self.history), ..self };
        let attempt = || async {
            let (keys, unread) = keys::sealing_keys(pod);
            let decode = |file: &[u8]| contents::decode(&seal::open(&keys, file)?);
            let has_file = to_restore(&reader.files, &reader.history, ContentsPart::Objects, None);
            match (reader.read(ContentsPart::Objects, decode).await?, unread) {
                (Err(_), Some(why)) if has_file.is_some() => Err(BackupError::transient(format!(
                    "the saved logins and jobs may need {why}; see condition KeysAvailable"
                ))),
                (found, _) => Ok(found),
            }
        };
        pod.retry(attempt).await
    }

    /// The inner error says why the file is of no use. That stops no restore of the databases.
    async fn read<T>(
        &self,
        part: ContentsPart,
        decode: impl Fn(&[u8]) -> Option<T>,
    ) -> BackupResult<Result<T, String>> {
        let (pod, folder) = (self.backups.pod, folder(&self.backups.group));
        let Some(file) = to_restore(&self.files, &self.history, part, self.moment) else {
            return Ok(Err(format!("{folder} has no file of {part} for these backups")));
        };
        let name = file.to_string();
        let get = || async {
            pod.map_store_error(match pod.bucket()?.get(&folder, &name).await {
                Err(error @ (store::Error::Refused(_) | store::Error::Archived(_))) => {
                    Ok(Err(format!("the store {error}")))
                }
                answer => answer.map(Ok),
            })
        };
        let damaged = || match part {
            ContentsPart::Databases => format!("{folder}/{name} is damaged"),
            ContentsPart::Objects => format!(
                "{folder}/{name} is damaged, or sealed with key files that \
                 spec.encryption.certificates lacks"
            ),
        };
        Ok(pod.retry(get).await?.and_then(|bytes| decode(&bytes).ok_or_else(damaged)))
    }
}
