//! Finds the backup line that this group writes to, or starts a new line.
//!
//! [`find`] first reads the record (a JSON metadata file) of every line. It continues the group's
//! own line if the availability group ID is unchanged and the primary knows all backups in the
//! line. Unknown backups mean that the volumes were reverted, and new backups would reuse their
//! LSNs. Otherwise `find` starts a new line: it reads the parent line from
//! `master.dbo.quorate_backup`, picks an unused name, drops the SQL Server credentials of other
//! lines, and writes the new record. The record comes last, because a later call that finds it
//! skips all of this. No backup is taken before `find` has returned, so two histories never share a
//! folder.

use super::{
    ends,
    error::{BackupError, BackupResult},
    folder::Folder,
    pod::BackupPod,
};
use crate::{
    decide::backup::{
        due::{BackupHistory, Primary},
        lines::{self, Lines, RECORDS},
    },
    model::{
        DatabaseName, GroupName,
        backup::{BackupFault, BackupReport},
        line::{LineNote, LineRecord, Parent},
    },
    sql::backup::{reports, url},
    store,
};
use futures::future::join_all;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::timeout;

/// Timeout for reading the backup reports (table `quorate_backup`) from a secondary.
const REPORT_QUERY_TIMEOUT: Duration = Duration::from_secs(3);
/// A backup line's metadata file that is larger than this is not downloaded, and counts as
/// unreadable.
const MAX_RECORD_BYTES: u64 = 4_096;
/// SQL Server's error for an unknown table.
const NO_TABLE: i32 = 208;

type Databases = BTreeMap<DatabaseName, BackupHistory>;
type Unchecked = BTreeMap<DatabaseName, BackupError>;

#[derive(Clone)]
pub(super) struct OwnLine {
    pub name: String,
    /// The backup line's metadata file in the store. `None`: an older operator (format 2) created
    /// this pod, and did not say which group owns the line.
    pub record: Option<LineRecord>,
    /// The databases whose log position could not be compared with their backups in the store, each
    /// with the error. They get no backup until a comparison succeeds.
    pub unchecked: Unchecked,
    /// The records and notes of all of the group's lines.
    pub lines: Lines,
}

/// Why the store refuses the record of a line, by the name of the line.
pub(super) type Withheld = BTreeMap<String, store::Error>;

/// Reads the metadata file and the notes of each of a group's backup lines into `lines`. A line
/// whose file is unreadable is still added, so that its name is not reused. A file that the store
/// refuses stops only what needs it.
pub(super) async fn read_records(
    pod: &BackupPod,
    group: &GroupName,
    lines: &mut Lines,
) -> BackupResult<Withheld> {
    let bucket = pod.bucket()?;
    let folder = format!("{group}/{RECORDS}");
    let mut withheld = Withheld::new();
    for object in
        pod.map_store_error(bucket.list(&folder, |file| !file.name.contains('/')).await)?
    {
        if let Some((line, note)) = LineNote::parse(&object.name) {
            lines.add_note(line, note);
        }
        let Some(name) = object.name.strip_suffix(".json") else { continue };
        lines.entry(name).recorded = Some(object.stored);
        let is_small = object.bytes <= MAX_RECORD_BYTES;
        let answer = if is_small { bucket.get(&folder, &object.name).await } else { Ok(vec![]) };
        let content = pod.map_store_error(match answer {
            Err(error @ (store::Error::Refused(_) | store::Error::Archived(_))) => {
                pod.log(format!("the store {error}"));
                lines.entry(name).is_withheld = true;
                withheld.insert(name.into(), error);
                continue;
            }
            Ok(content) if is_small && content.len() as u64 != object.bytes => {
                let why = format!("it answers with something else than {folder}/{}", object.name);
                Err(store::Error::Unreachable(why))
            }
            answer => answer,
        })?;
        lines.entry(name).record = match serde_json::from_slice::<LineRecord>(&content) {
            Ok(record) => Some(LineRecord { began: record.began.min(object.stored), ..record }),
            Err(error) => {
                pod.log(format!("{folder}/{} cannot be read: {error}", object.name));
                None
            }
        };
    }
    Ok(withheld)
}

pub(super) async fn write_record(
    pod: &BackupPod,
    name: &str,
    record: &LineRecord,
) -> BackupResult<()> {
    let folder = format!("{}/{RECORDS}", pod.order.group);
    let content = serde_json::to_vec_pretty(record).unwrap_or_default();
    pod.put(&folder, &format!("{name}.json"), content).await
}

/// Notes in the store whether users have left the group, and which group had them before. That
/// precedes the next backup, so a line's last backup never lacks the note.
pub(super) async fn write_notes(
    pod: &BackupPod,
    own: &mut OwnLine,
    primary: &Primary,
) -> BackupResult<()> {
    let Some(role) = primary.role else { return Ok(()) };
    let predecessor = pod.order.predecessor.as_ref().map(|earlier| &earlier.group);
    let folder = format!("{}/{RECORDS}", pod.order.group);
    while let Some(note) = own.lines.missing_note(&own.name, role, predecessor) {
        let name = note.name(&own.name);
        pod.put(&folder, &name, Vec::new()).await?;
        pod.log(format!("wrote {folder}/{name}"));
        own.lines.add_note(&own.name, note);
    }
    Ok(())
}

pub(super) async fn find(
    pod: &BackupPod,
    primary: &Primary,
    databases: &Databases,
) -> BackupResult<OwnLine> {
    let life = &primary.life;
    let mut lines = Lines::default();
    let Some(owner) = &pod.order.owner else {
        let unchecked = Unchecked::new();
        return Ok(OwnLine { name: life.clone(), record: None, unchecked, lines });
    };
    let withheld = read_records(pod, &pod.order.group, &mut lines).await?;
    if let Some(own) = lines
        .own(owner)
        .filter(|own| own.record.as_ref().is_some_and(|record| record.life == *life))
        && let Some(unchecked) = compare(pod, &own.name, primary, databases).await?
    {
        let name = own.name.clone();
        return Ok(OwnLine { name, record: own.record.clone(), unchecked, lines });
    }
    // A key that may not read would begin another line with every attempt.
    let newest = lines.newest().into_iter().max_by_key(|line| line.recorded);
    if let Some(error @ store::Error::Refused(_)) = newest.and_then(|line| withheld.get(&line.name))
    {
        return pod.map_store_error(Err(error.clone()));
    }
    let (written, restored) = parent_lines(pod, life).await?;
    let began = (pod.world.now)();
    let mut record = LineRecord {
        owner: owner.clone(),
        number: lines.next_number(),
        life: life.clone(),
        began,
        parent: restored,
    };
    // An availability group's first backup line is named after the group's ID (`life`), because
    // older versions of Quorate (format 2) already wrote backups under that name.
    let mut name = life.clone();
    let mut is_free =
        lines.get(life).is_none() && written.as_ref().is_none_or(|parent| parent.line == *life);
    loop {
        if is_free && let Some(unchecked) = compare(pod, &name, primary, databases).await? {
            drop_other_credentials(pod, &name, &lines, life).await;
            write_record(pod, &name, &record).await?;
            pod.log(format!("using backup line {name}"));
            lines.add_record(&name, record.clone());
            return Ok(OwnLine { name, record: Some(record), unchecked, lines });
        }
        record.number = record.number.wrapping_add(u32::from(name != *life));
        record.parent = written.clone().or(Some(Parent { line: life.clone(), at: None }));
        name = lines::name_of(&record);
        is_free = lines.get(&name).is_none();
    }
}

/// Compares each database's log position with its backups in `line`, and returns the databases for
/// which that was not possible. `None`: the line has backups that the primary does not know, and so
/// cannot be continued.
async fn compare(
    pod: &BackupPod,
    line: &str,
    primary: &Primary,
    databases: &Databases,
) -> BackupResult<Option<Unchecked>> {
    let mut unchecked = Unchecked::new();
    let folders = databases.iter().map(|(name, database)| Folder::new(pod, line, name, database));
    let listings = folders.map(|folder| async move { Ok(folder.recent(primary).await) }).collect();
    let chains = ends::together(listings).await?;
    for ((name, database), listed) in databases.iter().zip(chains) {
        let chain = match listed {
            Err(error) if error.cause == Some(BackupFault::Unsupported) => {
                unchecked.insert(name.clone(), error);
                continue;
            }
            listed => listed?,
        };
        match lines::is_ahead(&chain, primary, database, (pod.world.now)()) {
            Some(true) => {
                pod.log(format!(
                    "skipping backup line {line}: it has backups of {name} unknown to the primary"
                ));
                return Ok(None);
            }
            Some(false) => {}
            None => {
                let why = format!("{name} reports no log position; it may be recovering");
                unchecked.insert(name.clone(), BackupError::transient(why));
            }
        }
    }
    Ok(Some(unchecked))
}

/// Returns the backup line that the databases were last backed up to, and the line that they were
/// last restored from, according to table `quorate_backup` on the instances. Only the primary has
/// to respond: a secondary that is down must not stop the backups.
async fn parent_lines(
    pod: &BackupPod,
    life: &str,
) -> BackupResult<(Option<Parent>, Option<Parent>)> {
    let (primary, _) = pod.primary().await?;
    let own = match pod.query(primary, reports::ALL, reports::read).await {
        Err(error) if error.is(&[NO_TABLE]) => BTreeMap::new(),
        answer => answer?,
    };
    let others = pod.order.instances.iter().filter(|at| *at != primary);
    let asked =
        others.map(|at| timeout(REPORT_QUERY_TIMEOUT, pod.query(at, reports::ALL, reports::read)));
    let mut written = Vec::new();
    let mut restored = Vec::new();
    let answered = join_all(asked).await.into_iter().flatten().flatten();
    for report in answered.chain([own]).flat_map(BTreeMap::into_values) {
        match report {
            BackupReport::Protection(report)
                if report.place == pod.order.store.place() && report.to.is_some() =>
            {
                let line = report.line.unwrap_or_else(|| life.into());
                written.push(Parent { line, at: report.to });
            }
            BackupReport::Restoring { moment, line: Some(line), .. } => {
                restored.push(Parent { line, at: Some(moment) })
            }
            BackupReport::Protection(_) | BackupReport::Restoring { .. } => {}
        }
    }
    let latest = |all: Vec<Parent>| all.into_iter().max_by_key(|parent| parent.at);
    Ok((latest(written), latest(restored)))
}

/// Drops the SQL Server credentials of other backup lines. Their access keys are no longer updated,
/// and a restore from such a line would otherwise use a stale key.
async fn drop_other_credentials(pod: &BackupPod, own: &str, lines: &Lines, life: &str) {
    let credential = |line: &str| url::writing_credential(&pod.order.store, &pod.order.group, line);
    let others =
        lines.newest().into_iter().map(|line| line.name.as_str()).chain([life]).map(credential);
    let batch: String = others
        .filter(|name| *name != credential(own))
        .map(|name| url::drop_credential(&name) + "\n")
        .collect();
    if !batch.is_empty() {
        pod.execute_everywhere(&batch).await;
    }
}
