//! Names that quote themselves. Text that a user wrote reaches SQL Server only through them.
//!
//! The SQL Server documentation describes the rules under "Database identifiers" and "Constants".

use schemars::JsonSchema;
use serde::Deserialize;
use serde_with::SerializeDisplay;
use std::fmt;

/// Quotes an identifier: it adds `[` and `]` and doubles every `]` inside.
pub fn bracket(text: &str) -> String {
    format!("[{}]", text.replace(']', "]]"))
}

/// Quotes a Unicode string: it adds `N'` and `'` and doubles every `'` inside.
pub fn literal(text: &str) -> String {
    // SQL Server removes a backslash together with the line end after it (SQL Server docs,
    // "Backslash (line continuation)"). So another such pair goes between the two.
    let text = text.replace("\\\n", "\\\\\n\n").replace("\\\r\n", "\\\\\r\n\r\n");
    format!("N'{}'", text.replace('\'', "''"))
}

/// Whether SQL Server treats two names as the same.
pub fn is_same(one: &str, other: &str) -> bool {
    one == other || normalized(one) == normalized(other)
}

/// A name as SQL Server compares it. It ignores trailing blanks, and its usual collations ignore
/// case, in every alphabet, and the width of letters.
pub fn normalized(name: &str) -> String {
    let narrow = |c: char| match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(c) - 0xfee0).unwrap_or(c),
        _ => c,
    };
    name.trim_end().chars().map(narrow).collect::<String>().to_lowercase()
}

/// A short hash of a text (FNV-1a, 16 hexadecimal digits). It detects changes; it does not protect
/// against forgery.
pub fn hash(text: &str) -> String {
    let hash = text.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    });
    format!("{hash:016x}")
}

/// Why a text cannot be a name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    #[error("must not be empty")]
    Empty,
    #[error("must have at most {0} characters")]
    TooLong(usize),
    #[error("must not contain control characters")]
    Control,
}

/// The maximum length of `sysname`, in characters.
const MAX_SYSNAME_LENGTH: usize = 128;

macro_rules! name {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, SerializeDisplay, Deserialize, JsonSchema)]
        #[serde(try_from = "String")]
        pub struct $name(Box<str>);

        impl $name {
            /// Checks a text and makes it a name. An empty text, more than 128 characters and
            /// control characters are errors.
            pub fn new(text: impl Into<String>) -> Result<Self, NameError> {
                let text = text.into();
                if text.is_empty() {
                    return Err(NameError::Empty);
                }
                if text.chars().count() > MAX_SYSNAME_LENGTH {
                    return Err(NameError::TooLong(MAX_SYSNAME_LENGTH));
                }
                if text.chars().any(char::is_control) {
                    return Err(NameError::Control);
                }
                Ok(Self(text.into()))
            }

            /// The name without quotes, for messages and for Kubernetes. It must never get into
            /// SQL.
            pub fn as_str(&self) -> &str {
                &self.0
            }

            /// The name as a delimited identifier, for SQL.
            pub fn quoted(&self) -> String {
                bracket(&self.0)
            }

            /// The name as a Unicode string, for SQL.
            pub fn literal(&self) -> String {
                literal(&self.0)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl TryFrom<String> for $name {
            type Error = NameError;
            fn try_from(text: String) -> Result<Self, NameError> {
                Self::new(text)
            }
        }
    };
}

name! {
    /// The name of an availability group and of its Kubernetes object.
    GroupName
}
name! {
    /// The name of a replica. It is the name of its pod, and `SERVERPROPERTY('ServerName')` of its
    /// instance.
    ReplicaName
}
name! {
    /// The name of a user database.
    DatabaseName
}
name! {
    LoginName
}

/// The documented limit of a server's name. Agent cuts its host's name there, and then does not
/// find the host (microsoft/mssql-docker issue 503).
pub const MAX_SERVER_NAME_LENGTH: usize = 15;

impl ReplicaName {
    /// Whether it is longer than SQL Server allows a host name to be. Agent does not start then.
    pub fn is_too_long(&self) -> bool {
        self.0.len() > MAX_SERVER_NAME_LENGTH
    }

    /// The number at the end of the pod's name: 2 for `orders-2`. It decides between replicas that
    /// are otherwise equal.
    pub fn ordinal(&self) -> u32 {
        self.0.rsplit('-').next().and_then(|n| n.parse().ok()).unwrap_or(u32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brackets_and_quotes_are_doubled() {
        let name = DatabaseName::new("a]b'c").unwrap();
        assert_eq!(name.quoted(), "[a]]b'c]");
        assert_eq!(name.literal(), "N'a]b''c'");
    }

    #[test]
    fn empty_long_and_control_names_are_refused() {
        assert_eq!(DatabaseName::new(""), Err(NameError::Empty));
        assert_eq!(DatabaseName::new("x".repeat(129)), Err(NameError::TooLong(128)));
        assert_eq!(DatabaseName::new("a\nb"), Err(NameError::Control));
    }

    #[test]
    fn the_ordinal_is_the_number_at_the_end_of_a_pod_name() {
        assert_eq!(ReplicaName::new("orders-a-12").unwrap().ordinal(), 12);
        assert_eq!(ReplicaName::new("orders").unwrap().ordinal(), u32::MAX);
    }
}
