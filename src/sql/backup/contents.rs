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
        statement::{
            managed::tables::{self, TABLE},
            password_list::append_entries,
        },
    },
};
use std::collections::BTreeMap;

/// The key of the file that has [`SavedObjects::access`].
const ACCESS: &str = "access";

/// What the file with logins and jobs holds.
#[derive(Default)]
pub struct SavedObjects {
    pub objects: ImportedObjects,
    /// What the spec has given and taken away, as [`passwords::inherited`] returns it.
    pub access: String,
}

/// Reads the list of passwords, which names the logins of the spec.
pub fn passwords_query(group: &GroupName) -> String {
    format!(
        "SET LOCK_TIMEOUT 2000;\nSELECT q.passwords FROM master.dbo.quorate AS q WHERE q.name = {};",
        group.literal()
    )
}

pub fn read_passwords(answer: &Answer) -> Result<Option<String>, String> {
    Ok(rows(answer, 0).next().map(|row| row.text("passwords")).transpose()?.flatten())
}

/// Reads that list, and the snapshots.
pub fn query(group: &GroupName) -> String {
    format!(
        "\
{}
IF OBJECT_ID(N'master.dbo.quorate_objects') IS NOT NULL
    SELECT o.kind, o.document FROM master.dbo.quorate_objects AS o WHERE o.kind IN (N'logins', N'jobs');",
        passwords_query(group)
    )
}

/// The objects of these kinds, without the passwords that come from Secrets. `None`: the primary has
/// not recorded its logins yet.
pub fn read(answer: &Answer, kinds: &[ObjectKind]) -> Result<Option<SavedObjects>, String> {
    let list = read_passwords(answer)?;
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
    let access = passwords::inherited(list.as_deref());
    Ok((!objects.is_empty()).then_some(SavedObjects { objects, access }))
}

/// The file has the keys and values of an import's Secret, and the key [`ACCESS`].
pub fn encode(SavedObjects { mut objects, access }: SavedObjects) -> Vec<u8> {
    for kind in [ObjectKind::Logins, ObjectKind::Jobs] {
        objects.entry(kind).or_default();
    }
    let mut documents = BTreeMap::from_iter(imported::encode(objects));
    documents.insert(ACCESS.into(), access);
    serde_json::json!(documents).to_string().into()
}

/// `None`: the file is damaged.
pub fn decode(file: &[u8]) -> Option<SavedObjects> {
    let mut documents: BTreeMap<String, String> = serde_json::from_slice(file).ok()?;
    let access = documents.remove(ACCESS)?;
    let data = documents.into_iter().map(|(key, text)| (key, text.into())).collect();
    Some(SavedObjects { objects: imported::decode(&data).ok()?, access })
}

/// Leaves the objects on an instance, where the operator finds them.
pub fn deliver(group: &GroupName, SavedObjects { objects, access }: &SavedObjects) -> String {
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
    lines.extend((!access.is_empty()).then(|| append_entries(group, access)));
    lines.join("\n")
}
