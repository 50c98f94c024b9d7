//! The tables in `master` that hold snapshots, and say what has been applied. Each is created when
//! it is first written.

use crate::{
    model::{
        format,
        managed::{
            Entry, EntryVersion, Hidden, Item, Msdb, ObjectKind, ServerObject, StoredSnapshot,
        },
        name::literal,
    },
    sql::{
        error::guard,
        statement::{Unbuildable, role::refuse_if},
    },
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A longer document, in UTF-16 code units, would not fit into an answer.
const MAX_DOCUMENT_LENGTH: usize = 2_000_000;

pub(in crate::sql) const TABLE: &str = "\
IF OBJECT_ID(N'master.dbo.quorate_objects') IS NULL
    CREATE TABLE master.dbo.quorate_objects (kind nvarchar(20) NOT NULL PRIMARY KEY, serial bigint NOT NULL, document nvarchar(max) NOT NULL);";

/// The backup pod copies the snapshots into the store.
pub(in crate::sql) const GRANT_BACKUP: &str = "\
IF USER_ID(N'quorate_backup') IS NOT NULL AND OBJECT_ID(N'master.dbo.quorate_objects') IS NOT NULL
    GRANT SELECT ON dbo.quorate_objects TO [quorate_backup];";

/// Besides administrators and the backup pod, only a twin may read snapshots.
pub const GRANT_TWIN: &str = "\
IF USER_ID(N'quorate_twin') IS NOT NULL AND OBJECT_ID(N'master.dbo.quorate_objects') IS NOT NULL
    GRANT SELECT ON dbo.quorate_objects TO [quorate_twin];";

/// Version, object and secret. A dropped object has no secret, not even an empty one.
type StoredEntries = BTreeMap<String, (EntryVersion, ServerObject, Option<String>)>;

/// A snapshot as it is stored, with hashes and definitions in the clear.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct SnapshotDocument {
    entries: StoredEntries,
    pending: BTreeSet<String>,
    was_primary: bool,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    imported: BTreeSet<String>,
    /// Whether `msdb` got the serial of this document.
    #[serde(default)]
    is_stamped: bool,
    /// The last definitions of dropped jobs.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    dropped: BTreeMap<String, String>,
    /// The entries about `master` and `msdb`, which format 3 could not read among the others.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    system_access: StoredEntries,
}

/// No error quotes the document.
pub(in crate::sql) fn decode(serial: i64, text: &str) -> Result<StoredSnapshot, String> {
    let json = serde_json::from_str(text).unwrap_or_default();
    format::check(&json).map_err(|too_new| format!("their record {too_new}"))?;
    let SnapshotDocument {
        entries,
        pending,
        was_primary,
        imported,
        is_stamped,
        mut dropped,
        system_access,
    } = serde_json::from_value(json).map_err(|_| {
        "their row in master.dbo.quorate_objects is damaged. To fix: delete it; if this is the \
             primary, first delete that row on the secondaries"
    })?;
    let entries =
        entries.into_iter().chain(system_access).map(|(key, (version, object, secret))| {
            let is_dropped = secret.is_none();
            let secret = secret.or_else(|| dropped.remove(&key)).unwrap_or_default();
            let item = Item { object, secret: Hidden::new(secret) };
            let is_imported = imported.contains(&key);
            (key, Entry { version, item, is_dropped, is_imported })
        });
    let msdb = if is_stamped { Msdb::Stamped } else { Msdb::Unstamped };
    Ok(StoredSnapshot { serial, entries: entries.collect(), pending, was_primary, msdb })
}

pub(in crate::sql) fn encode(snapshot: StoredSnapshot) -> String {
    let StoredSnapshot { entries, pending, was_primary, msdb, .. } = snapshot;
    let dropped =
        entries.iter().filter(|(_, it)| it.is_dropped && !it.item.secret.reveal().is_empty());
    let dropped = dropped.map(|(key, it)| (key.clone(), it.item.secret.reveal().into())).collect();
    let imported =
        entries.iter().filter(|(_, it)| it.is_imported).map(|(key, _)| key.clone()).collect();
    let entries = entries.into_iter().map(|(key, entry)| {
        let secret = entry.wanted().map(|item| item.secret.reveal().into());
        (key, (entry.version, entry.item.object, secret))
    });
    let (system_access, entries) =
        entries.partition(|(_, (_, object, _))| matches!(object, ServerObject::SystemAccess(_)));
    format::versioned(&SnapshotDocument {
        entries,
        system_access,
        pending,
        was_primary,
        imported,
        is_stamped: msdb == Msdb::Stamped,
        dropped,
    })
    .to_string()
}

pub(super) fn store(kind: ObjectKind, snapshot: &StoredSnapshot) -> Result<String, Unbuildable> {
    let serial = snapshot.serial;
    let document = encode(snapshot.clone());
    if document.encode_utf16().count() > MAX_DOCUMENT_LENGTH {
        return Err(Unbuildable::TooLong("their record, with more than 2 million characters,"));
    }
    let document = literal(&document);
    let write = match serial {
        0 => format!(
            "INSERT INTO master.dbo.quorate_objects (kind, serial, document) \
             VALUES (N'{kind}', 1, {document});"
        ),
        _ => format!(
            "UPDATE master.dbo.quorate_objects SET serial = serial + 1, document = {document} \
             WHERE kind = N'{kind}' AND serial = {serial};"
        ),
    };
    let changed =
        refuse_if("@@ROWCOUNT = 0", guard::CHANGED, "the record has changed since it was read");
    let stamp = if snapshot.msdb == Msdb::Stamped { stamp(serial + 1) } else { String::new() };
    Ok(format!(
        "\
{TABLE}
{GRANT_TWIN}
{GRANT_BACKUP}
{write}
{changed}{stamp}"
    ))
}

/// Writes the serial of a snapshot into `msdb`. It comes last: without it, the instance only
/// applies every entry again.
fn stamp(serial: i64) -> String {
    format!(
        "
IF OBJECT_ID(N'msdb.dbo.quorate_stamp') IS NULL
    CREATE TABLE msdb.dbo.quorate_stamp (serial bigint NOT NULL);
UPDATE msdb.dbo.quorate_stamp SET serial = {serial};
IF @@ROWCOUNT = 0
    INSERT INTO msdb.dbo.quorate_stamp (serial) VALUES ({serial});"
    )
}

/// Notes that the instance has this version of a script or password.
pub(super) fn mark(kind: ObjectKind, name: &str, version: &Hidden) -> String {
    let name = literal(name);
    format!(
        "\
IF OBJECT_ID(N'master.dbo.quorate_applied') IS NULL
    CREATE TABLE master.dbo.quorate_applied (kind nvarchar(20) NOT NULL, name sysname NOT NULL, version nvarchar(400) NOT NULL);
DELETE FROM master.dbo.quorate_applied WHERE kind = N'{kind}' AND name = {name};
INSERT INTO master.dbo.quorate_applied (kind, name, version) VALUES (N'{kind}', {name}, {});", literal(version.reveal()))
}
