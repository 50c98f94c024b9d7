//! The Secret of `spec.importFrom.serverObjectsSecret`: a snapshot for each kind.

use crate::{
    model::{
        Message, format,
        managed::{
            Entry, ImportedObjects, Item, Items, ObjectKind, PART, ServerObject, StoredSnapshot,
        },
    },
    sql::statement::managed::{job::JobDefinition, tables},
    text,
};
use std::collections::BTreeMap;

pub const REMEDY: &str = "apply the file that kubectl quorate assess --server-objects writes";

fn key(kind: ObjectKind) -> String {
    format!("{kind}.json")
}

/// The keys and values of the Secret.
pub fn encode(objects: ImportedObjects) -> BTreeMap<String, String> {
    objects.into_iter().map(|(kind, items)| (key(kind), document(items))).collect()
}

pub(in crate::sql) fn document(items: Items) -> String {
    let entries = items.into_iter().map(|(key, item)| (key, Entry::new((0, 0), item)));
    tables::encode(StoredSnapshot { entries: entries.collect(), ..StoredSnapshot::default() })
}

/// No error quotes the Secret.
pub fn decode(data: &BTreeMap<String, Vec<u8>>) -> Result<ImportedObjects, Message> {
    let mut objects = ImportedObjects::new();
    for kind in [ObjectKind::Logins, ObjectKind::Jobs] {
        let key = key(kind);
        let wrong = |how| Message::with_remedy(format!("key {key} is {how}"), REMEDY);
        let text =
            text::unicode(data.get(&key).ok_or_else(|| wrong("missing"))?).unwrap_or_default();
        format::check(&serde_json::from_str(&text).unwrap_or_default())
            .map_err(|too_new| format!("key {key} {too_new}"))?;
        let entries = tables::decode(0, &text).map_err(|_| wrong("damaged"))?.entries;
        let is_orphan =
            |key: &str| key.split_once(PART).is_some_and(|(owner, _)| !entries.contains_key(owner));
        let mut all = entries.iter();
        if all
            .any(|(key, entry)| entry.is_dropped || is_orphan(key) || !fits(kind, key, &entry.item))
        {
            return Err(wrong("damaged"));
        }
        objects.insert(kind, entries.into_iter().map(|(key, entry)| (key, entry.item)).collect());
    }
    Ok(objects)
}

fn fits(kind: ObjectKind, key: &str, item: &Item) -> bool {
    match &item.object {
        ServerObject::Job { name, .. } => {
            let definition = serde_json::from_str::<JobDefinition>(item.secret.reveal());
            kind == ObjectKind::Jobs && key == name && definition.is_ok()
        }
        ServerObject::Login(_, facts) if facts.sid != key => false,
        _ => kind == ObjectKind::Logins,
    }
}
