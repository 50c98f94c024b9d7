//! How long each part of a change of the primary took.

use crate::{decide::timing::RECONNECT_TIMEOUT, model::election::Times};
use std::time::Duration;

/// A part of a change of the primary. Each part begins when the previous one ends.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    strum::Display,
    strum::IntoStaticStr,
    strum::VariantNames,
)]
pub enum Part {
    /// From the first silence of the old primary until the election was recorded.
    Suspected,
    /// Until enough voters were counted and one of them was elected.
    Counted,
    /// Until the elected replica was PRIMARY.
    Promoted,
    /// Until a majority followed it and this was recorded.
    Settled,
    /// Until the Services led to it.
    Routed,
    /// Until its databases were online and had their commit quorum, if that took longer.
    Recovered,
}

impl Times {
    /// Whether the candidate was elected so late in an outage that slow connections may be why
    /// earlier ones failed. Every election interrupts them again.
    pub fn is_long_outage(&self) -> bool {
        self.outage_at(self.elected) >= RECONNECT_TIMEOUT
    }

    /// How long there had been no primary at one of these times.
    pub fn outage_at(&self, moment: Option<i64>) -> Duration {
        moment.zip(self.suspected).map_or(Duration::ZERO, |(end, start)| between(start, end))
    }

    /// How long each part took. `routed` is when the Services led to the new primary. Parts whose
    /// end was not recorded are missing. The times may come from different clocks, and a part that
    /// would be negative counts as zero.
    pub fn parts(&self, routed: Option<i64>) -> Vec<(Part, Duration)> {
        let ends = [
            (Part::Suspected, self.opened),
            (Part::Counted, self.elected),
            (Part::Promoted, self.promoted),
            (Part::Settled, self.settled),
            (Part::Routed, routed),
        ];
        let mut before = self.suspected.or(self.opened);
        let mut parts = Vec::new();
        for (part, end) in ends {
            let (Some(from), Some(end)) = (before, end) else { continue };
            parts.push((part, between(from, end)));
            before = Some(end);
        }
        parts
    }
}

/// The time between two moments in milliseconds. Zero if `end` comes first.
fn between(start: i64, end: i64) -> Duration {
    Duration::from_millis(u64::try_from(end.saturating_sub(start)).unwrap_or_default())
}
