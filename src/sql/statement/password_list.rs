//! Writes the list of password versions that each instance stores ([`crate::model::passwords`]).

use super::batch::Context;
use crate::model::{GroupName, name::literal, passwords::SEPARATOR};

/// Appends an entry to the stored list of passwords.
pub(super) fn append_version(name: &str, version: &str, context: &Context<'_>) -> String {
    append_entries(&context.group.name, &format!("{name} {version}"))
}

/// The same for entries that are joined already.
pub(in crate::sql) fn append_entries(group: &GroupName, entries: &str) -> String {
    let entries = literal(&format!("{SEPARATOR}{entries}"));
    store_versions(&format!("ISNULL(passwords, N'') + {entries}"), &entries, group)
}

/// `first` is stored if the group has no row yet.
pub(super) fn store_versions(expression: &str, first: &str, group: &GroupName) -> String {
    let group = group.literal();
    format!(
        "UPDATE master.dbo.quorate SET passwords = {expression} WHERE name = {group};\nIF \
         @@ROWCOUNT = 0\n    INSERT INTO master.dbo.quorate (name, epoch, passwords) VALUES \
         ({group}, 0, {first});"
    )
}
