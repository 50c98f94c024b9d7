//! The version of everything that Quorate stores (docs/design/formats.md).

use crate::model::Message;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The version of what Quorate has stored.
#[derive(
    JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord,
)]
pub struct Format {
    /// Format version of the newest Quorate that wrote this state.
    pub number: i32,
    /// Minimum format version required. An older Quorate leaves this state untouched.
    pub needs: i32,
}

/// Something is stored in a format with which this program cannot work. The text follows its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{}", self.message())]
pub struct TooNew(Format);

impl TooNew {
    pub fn message(self) -> Message {
        let (Format { number, needs }, own) = (self.0, Format::CURRENT.number);
        Message::with_remedy(
            format!(
                "has format {number}, and this Quorate has format {own}, so it is left untouched"
            ),
            format!("install a version of Quorate with format {needs} or later"),
        )
    }
}

impl Format {
    /// What this program writes. The last release can read it, so that the operators of twins may
    /// be updated one after the other.
    pub const CURRENT: Self = Self { number: 6, needs: 5 };
    /// Formats 1 and 2 carry no number, and are known by what they hold.
    pub const FIRST: Self = Self { number: 1, needs: 1 };
    pub const SECOND: Self = Self { number: 2, needs: 2 };

    /// Fails unless this program can work with it.
    pub fn check(self) -> Result<(), TooNew> {
        if self.needs > Self::CURRENT.number { Err(TooNew(self)) } else { Ok(()) }
    }

    pub fn is_outdated(self) -> bool {
        self.number < Self::CURRENT.number
    }
}

impl Default for Format {
    fn default() -> Self {
        Self::CURRENT
    }
}

/// The field of a JSON document that holds its format.
const FIELD: &str = "format";

/// A document as it is stored, with the current format.
pub fn versioned(document: &impl Serialize) -> Value {
    let mut document = json!(document);
    if let Some(fields) = document.as_object_mut() {
        fields.insert(FIELD.into(), json!(Format::CURRENT));
    }
    document
}

/// Fails unless this program can work with a stored document. Ask before parsing it: a newer one
/// may not fit its type.
pub fn check(document: &Value) -> Result<(), TooNew> {
    let format = document.get(FIELD).and_then(|format| Format::deserialize(format).ok());
    format.map_or(Ok(()), Format::check)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_newer_document_is_refused_only_if_it_needs_a_newer_program() {
        let own = Format::CURRENT.number;
        for (document, is_usable) in [
            (json!({}), true),
            (versioned(&json!({})), true),
            (json!({ "format": { "number": own + 1, "needs": own } }), true),
            (json!({ "format": { "number": own + 2, "needs": own + 1, "more": true } }), false),
        ] {
            assert_eq!(check(&document).is_ok(), is_usable, "{document}");
        }
    }
}
