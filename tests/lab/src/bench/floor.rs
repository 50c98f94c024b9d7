//! The part of an outage that the stand-in takes by itself, with an operator that takes no time.

use std::f64::consts::FRAC_1_SQRT_2;

use serde::Serialize;

use crate::images;

// With a dependency on the stand-in, every `cargo lab` would have to compile it first.
#[path = "../../../standin/src/switches.rs"]
#[allow(dead_code)]
mod switches;

pub(super) const METHOD: &str = "The floor is failover_takes of the lab's image plus the default \
                                 recovers_in; for a lost node it is the session timeout plus the \
                                 longer of that sum and the default connects_after of the later \
                                 of two restarted endpoints.";

/// In seconds. The two differ where the stand-in draws a random time.
#[derive(Debug, Serialize)]
pub(super) struct Floor {
    pub(super) least: f64,
    pub(super) median: f64,
}

impl Floor {
    /// After a kill or OFFLINE. `role_delay` is no part of it, because the primary takes writes
    /// until its role changes.
    pub(super) fn of_promotion() -> Self {
        let seconds =
            (images::FAILOVER_TAKES + switches::Switches::default().recovers_in).as_secs_f64();
        Self { least: seconds, median: seconds }
    }

    pub(super) fn of_lost_node(session_timeout: u32) -> Self {
        let (shortest, longest) = switches::Switches::default().connects_after;
        // The median of the larger of two uniform draws.
        let later = shortest + (longest - shortest).mul_f64(FRAC_1_SQRT_2);
        let total =
            |connects: f64| f64::from(session_timeout) + connects.max(Self::of_promotion().least);
        Self { least: total(shortest.as_secs_f64()), median: total(later.as_secs_f64()) }
    }
}
