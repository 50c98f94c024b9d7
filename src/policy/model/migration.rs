//! The names under which a database keeps its history of migrations.

use super::name::hash;

/// Prefix of the name of a journal entry, which is an extended property.
pub const JOURNAL: &str = "quorate_file:";
/// The name of an extended property has at most this many characters.
const MAX_PROPERTY_NAME_LENGTH: usize = 128;

/// The name of the extended property for a file.
pub fn property(file: &str) -> String {
    let whole = format!("{JOURNAL}{file}");
    if whole.len() <= MAX_PROPERTY_NAME_LENGTH {
        whole
    } else {
        format!("{whole:.100}~{}", hash(file))
    }
}
