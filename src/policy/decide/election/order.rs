//! Compares copies of the record.

use super::Election;
use crate::model::election::SeenVolume;

impl Election {
    /// A stored record is not believed if its serial is higher. JSON keeps no larger numbers exact.
    pub const MAX_SERIAL: u64 = 1 << 52;

    /// Whether both records say the same. What they know of the records on the volumes does not
    /// count: it changes each time that one is stored.
    pub fn is_same_as(&self, other: &Self) -> bool {
        let without_positions = |record: &Self| {
            let mut record = record.clone();
            for volume in record.volumes.values_mut() {
                *volume = SeenVolume { claim: volume.claim.take(), ..SeenVolume::default() };
            }
            record
        };
        self.serial == other.serial && without_positions(self) == without_positions(other)
    }

    /// Epoch and serial. A volume that has stored a higher pair was written to later.
    pub fn position(&self) -> (u64, u64) {
        (self.epoch, self.serial)
    }

    /// Whether this record was written after the other one.
    pub fn is_newer_than(&self, other: &Self) -> bool {
        (self.epoch, self.is_settled(), self.serial)
            > (other.epoch, other.is_settled(), other.serial)
    }
}
