//! The released versions of Quorate.

use crate::stage::Setup;
use quorate::model::format::Format;

/// A release, by the format that it stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd)]
pub enum Release {
    Format1 = 1,
    Format2,
    Format3,
    Format4,
    Format5,
}

impl Release {
    pub const ALL: [Self; 5] =
        [Self::Format1, Self::Format2, Self::Format3, Self::Format4, Self::Format5];
    pub const LAST: Self = Self::Format5;

    pub fn commit(self) -> &'static str {
        match self {
            Self::Format1 => "c68f967",
            Self::Format2 => "4204bb0",
            Self::Format3 => "621f7de8",
            Self::Format4 => "20112db7",
            Self::Format5 => "19a0a39b",
        }
    }

    /// Lets this tree's operator record for the release, which is only true while both store the
    /// same format.
    pub fn recorded_with(self, setup: Setup) -> Setup {
        assert_eq!(Format::CURRENT.number, self as i32, "record before the format changes");
        Setup { image: format!("quorate:{}", self.commit()), ..setup }
    }
}
