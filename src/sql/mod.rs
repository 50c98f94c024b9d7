//! The only module that talks to SQL Server: connections with deadlines, the probe, T-SQL that
//! checks its own conditions, errors sorted by what the caller may do next, and the runner of
//! upgrade scripts.

pub mod assess;
pub mod backup;
mod catalog;
mod cells;
pub mod connect;
pub mod distributed;
pub mod error;
mod excerpt;
mod facts;
mod limits;
pub mod managed;
pub mod orphans;
pub mod pages;
pub mod position;
pub mod probe;
pub mod progress;
pub mod script;
mod secret;
pub mod space;
pub mod statement;
pub mod transactions;
pub mod twin;
pub mod unlisted;
pub mod watchdog;

pub use connect::{Dial, SHARED_SESSION_TIMEOUT, Servers, Target, Tcp};
pub use error::Error;
pub use excerpt::excerpt;
pub use limits::{Duplex, Stream};
pub use secret::{Secret, password_on};
pub use statement::{Batch, Context, RunAs};

/// The rows of an answer, one list per result set.
pub type Answer = Vec<Vec<tiberius::Row>>;

/// Lower-case hex, the form in which certificates are stored.
pub fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits.map(|digit| char::from_digit(digit.into(), 16).unwrap_or_default()).collect()
}

/// Whether a text is the hex of at least one byte. Only such a text may follow `0x` in a batch.
pub fn is_hex(text: &str) -> bool {
    !text.is_empty()
        && text.len().is_multiple_of(2)
        && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}
