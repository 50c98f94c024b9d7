//! Positions in the log of a database.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_with::SerializeDisplay;
use std::fmt;

/// A log sequence number, as SQL Server's views show it (`numeric(25,0)`). File, block and slot
/// form one number. A later position is a higher number.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    SerializeDisplay,
    Deserialize,
    JsonSchema,
)]
#[serde(try_from = "String")]
pub struct Lsn(u128);

const BLOCK_FACTOR: u128 = 100_000;
const FILE_FACTOR: u128 = BLOCK_FACTOR * 10_000_000_000;

/// The error for a text that is not a decimal number.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("must be a decimal number")]
pub struct NotAnLsn;

impl Lsn {
    /// Reads a decimal number. Every other text is an error.
    pub fn new(text: &str) -> Result<Self, NotAnLsn> {
        text.parse().map(Self).map_err(|_| NotAnLsn)
    }

    /// As `sys.fn_dblog` writes it: virtual log file, block and slot. The number has ten digits for
    /// the block and five for the slot.
    pub fn hex(self) -> String {
        format!(
            "{:08x}:{:08x}:{:04x}",
            self.0 / FILE_FACTOR,
            self.0 % FILE_FACTOR / BLOCK_FACTOR,
            self.0 % BLOCK_FACTOR
        )
    }

    pub fn from_hex(text: &str) -> Option<Self> {
        let mut parts = text
            .trim()
            .splitn(3, ':')
            .map(|part| u32::from_str_radix(part, 16).ok().map(u128::from));
        Some(Self(parts.next()?? * FILE_FACTOR + parts.next()?? * BLOCK_FACTOR + parts.next()??))
    }
}

impl fmt::Display for Lsn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl TryFrom<String> for Lsn {
    type Error = NotAnLsn;
    fn try_from(text: String) -> Result<Self, NotAnLsn> {
        Self::new(&text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_are_in_the_order_of_numbers_and_read_back_as_written() {
        let short = Lsn::new("37000000000100001").unwrap();
        let long = Lsn::new("137000000000100001").unwrap();
        assert!(short < long);
        let text = serde_json::to_string(&long).unwrap();
        assert_eq!(
            (text.as_str(), serde_json::from_str(&text).unwrap()),
            ("\"137000000000100001\"", long)
        );
        assert_eq!(long.hex(), "00000089:00000001:0001");
        assert_eq!(Lsn::from_hex("0000009D:0000021e:0001"), Lsn::new("157000000054200001").ok());
        assert_eq!(Lsn::new("0x25"), Err(NotAnLsn));
    }
}
