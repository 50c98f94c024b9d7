//! The roles and the availability modes of replicas.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The role of a replica, from `sys.dm_hadr_availability_replica_states.role`.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, strum::Display, strum::FromRepr,
)]
#[repr(u8)]
#[strum(serialize_all = "UPPERCASE")]
pub enum Role {
    /// The replica has no role. It follows no primary and serves no clients.
    Resolving = 0,
    Primary = 1,
    Secondary = 2,
}

impl Role {
    /// The number of the view.
    pub fn number(self) -> u8 {
        self as u8
    }
}

/// The availability mode of a replica.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    strum::Display,
    strum::VariantArray,
    JsonSchema,
)]
pub enum Mode {
    /// It votes and holds data. It may become primary.
    Synchronous,
    /// It holds data and never votes.
    Asynchronous,
    /// It votes and holds no data.
    ConfigurationOnly,
}

impl Mode {
    /// Reads `sys.availability_replicas.availability_mode`. `None`: an unknown number.
    pub fn from_number(number: u8) -> Option<Self> {
        match number {
            0 => Some(Self::Asynchronous),
            1 => Some(Self::Synchronous),
            4 => Some(Self::ConfigurationOnly),
            _ => None,
        }
    }

    /// Whether a replica of this mode takes part when SQL Server commits a change of the
    /// configuration.
    pub fn votes(self) -> bool {
        self != Self::Asynchronous
    }

    pub fn holds_data(self) -> bool {
        self != Self::ConfigurationOnly
    }

    /// The keyword for T-SQL.
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Synchronous => "SYNCHRONOUS_COMMIT",
            Self::Asynchronous => "ASYNCHRONOUS_COMMIT",
            Self::ConfigurationOnly => "CONFIGURATION_ONLY",
        }
    }
}

/// `synchronization_state_desc` of a copy that has every acknowledged commit.
pub const SYNCHRONIZED: &str = "SYNCHRONIZED";

/// `synchronization_state_desc` of a copy that is catching up, or that belongs to an asynchronous
/// replica.
pub const SYNCHRONIZING: &str = "SYNCHRONIZING";

/// Whether a synchronous copy in this state, with so many KiB unsent, may need a write to become
/// SYNCHRONIZED. The copy of an idle database does, in a group and behind a distributed AG
/// (observed on SQL Server 2022 and 2025).
pub fn awaits_log(state: &str, send_queue: i64) -> bool {
    /// A queue that nothing refreshes may keep showing the last block.
    const MAX_IDLE_QUEUE_KIB: i64 = 64;
    state == SYNCHRONIZING && send_queue <= MAX_IDLE_QUEUE_KIB
}
