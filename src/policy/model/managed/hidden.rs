//! A text that decisions compare and pass on, and that nobody may read.

use serde::{Deserialize, Serialize, Serializer};
use std::{
    fmt,
    hash::{BuildHasher as _, RandomState},
    sync::LazyLock,
};

/// A password hash, a private key, or T-SQL that may hold a password.
///
/// It is serialized as a digest whose key never leaves the process. A saved observation thus shows
/// which texts are equal, and is of no use for guessing one.
#[derive(Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Hidden(String);

impl Hidden {
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// Only for the text of a batch.
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl Serialize for Hidden {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        static KEY: LazyLock<RandomState> = LazyLock::new(RandomState::new);
        if self.0.is_empty() {
            return serializer.serialize_str("");
        }
        serializer.collect_str(&format_args!("hidden {:016x}", KEY.hash_one(&self.0)))
    }
}

impl fmt::Debug for Hidden {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Hidden(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_saved_text_shows_only_whether_it_equals_another() {
        let [one, same, other] = ["word", "word", "sword"]
            .map(Hidden::new)
            .map(|it| format!("{it:?} {}", serde_json::json!(it)));
        assert!(one == same && one != other && !one.contains("word"), "{one}");
    }
}
