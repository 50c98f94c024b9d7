//! Sequence numbers of a group's configuration.

use serde::{Deserialize, Serialize};
use std::fmt;

/// `sys.availability_groups.sequence_number`, from one instance's own copy of the configuration. A
/// higher number is a newer configuration. Zero means that the number cannot be used.
///
/// The high 32 bits count promotions, the low 32 bits count other changes. Microsoft's agent prints
/// and compares the number in the same way (`humanReadableSequenceNumber` in mssql-server-ha).
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct SequenceNumber(pub i64);

impl SequenceNumber {
    /// Combines the two halves.
    pub const fn new(major: u32, minor: u32) -> Self {
        Self(((major as i64) << 32) | minor as i64)
    }

    /// The upper half, which each promotion raises.
    pub const fn major(self) -> i64 {
        self.0 >> 32
    }

    /// Whether the number may be compared. Microsoft's agent ignores zero as well.
    pub fn usable(self) -> bool {
        self.0 > 0
    }
}

impl fmt::Display for SequenceNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.0 >> 32, self.0 & 0xFFFF_FFFF)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn halves_print_as_major_and_minor_and_compare_as_one_number() {
        assert_eq!(SequenceNumber::new(2, 7).to_string(), "2:7");
        assert!(SequenceNumber::new(2, 0) > SequenceNumber::new(1, 900));
        assert!(!SequenceNumber(0).usable());
    }
}
