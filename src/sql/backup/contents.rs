//! Logins and jobs on their way into the store, and back onto the instances of a restored group.

use crate::{
    model::{
        GroupName,
        managed::{Entries, ImportedObjects, ObjectKind, ServerObject, has_name},
        name::literal,
        passwords::{self, REVOKED},
    },
    sql::{
        Answer,
        cells::rows,
        managed::imported,
        statement::managed::tables::{self, TABLE},
    },
};
use std::collections::BTreeMap;

/// Reads the logins of the spec, and the snapshots.
pub fn query(group: &GroupName) -> String {
    format!(
        "\
SET LOCK_TIMEOUT 2000;
SELECT q.passwords FROM master.dbo.quorate AS q WHERE q.name = {};
IF OBJECT_ID(N'master.dbo.quorate_objects') IS NOT NULL
    SELECT o.kind, o.document FROM master.dbo.quorate_objects AS o WHERE o.kind IN (N'logins', N'jobs');",
        group.literal()
    )
}

/// The objects of these kinds, without the passwords that come from Secrets. `None`: the primary has
/// not recorded its logins yet.
pub fn read(answer: &Answer, kinds: &[ObjectKind]) -> Result<Option<ImportedObjects>, String> {
    let list = rows(answer, 0).next().map(|row| row.text("passwords")).transpose()?.flatten();
    let versions = passwords::by_name(list.as_deref());
    let listed = versions.iter().filter(|(_, version)| **version != REVOKED);
    let of_spec: Vec<_> = listed.filter_map(|(name, _)| passwords::login_of(name)).collect();
    let mut stored = BTreeMap::<String, Entries>::new();
    for row in rows(answer, 1) {
        stored.insert(row.word("kind")?, tables::decode(0, &row.word("document")?)?.entries);
    }
    let items = |kind: &ObjectKind| {
        let mut entries = stored.remove(&kind.to_string())?;
        entries.retain(|_, entry| match &entry.item.object {
            ServerObject::Password(login) if has_name(&of_spec, login) => false,
            _ => !entry.is_dropped,
        });
        Some((*kind, entries.into_iter().map(|(key, entry)| (key, entry.item)).collect()))
    };
    let objects: ImportedObjects = kinds.iter().filter_map(items).collect();
    Ok((!objects.is_empty()).then_some(objects))
}

/// The file has the keys and values of an import's Secret.
pub fn encode(mut objects: ImportedObjects) -> Vec<u8> {
    for kind in [ObjectKind::Logins, ObjectKind::Jobs] {
        objects.entry(kind).or_default();
    }
    serde_json::json!(imported::encode(objects)).to_string().into()
}

/// `None`: the file is damaged.
pub fn decode(file: &[u8]) -> Option<ImportedObjects> {
    let documents: BTreeMap<String, String> = serde_json::from_slice(file).ok()?;
    imported::decode(&documents.into_iter().map(|(key, text)| (key, text.into())).collect()).ok()
}

/// Leaves the objects on an instance, where the operator finds them.
pub fn deliver(objects: &ImportedObjects) -> String {
    let mut lines = vec![
        TABLE.into(),
        "DELETE FROM master.dbo.quorate_objects WHERE kind LIKE N'restored %';".into(),
    ];
    lines.extend(objects.iter().map(|(kind, items)| {
        format!(
            "INSERT INTO master.dbo.quorate_objects (kind, serial, document) VALUES (N'restored \
             {kind}', 1, {});",
            literal(&imported::document(items.clone()))
        )
    }));
    lines.join("\n")
}
