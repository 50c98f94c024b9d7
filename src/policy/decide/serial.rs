//! Numbers the records that a plan writes, so that any two copies of the record can be compared.

use super::{Election, Observation, Step};

/// Gives each changed record in a plan a serial above all that are known.
pub fn number<'a>(observation: &Observation, steps: impl Iterator<Item = &'a mut Step>) {
    let stored = || observation.answers().filter_map(|facts| facts.stored.settled.as_ref());
    let known = stored().chain(&observation.record);
    let mut highest = known.map(|record| record.serial).max().unwrap_or_default();
    // Each record as the rules have made it, and its serial.
    let mut numbered: Vec<(Election, u64)> = Vec::new();
    for step in steps {
        let (Step::Record(record) | Step::StoreSettled { record, .. }) = step else { continue };
        if let Some((_, serial)) = numbered.iter().find(|(made, _)| made.is_same_as(record)) {
            record.serial = *serial;
            continue;
        }
        let is_written = observation.record.as_ref().is_some_and(|it| it.is_same_as(record));
        let is_restored = record.serial == highest
            && observation.record.as_ref().is_none_or(|it| record.is_newer_than(it))
            && stored().any(|it| it.is_same_as(record));
        if !is_written && !is_restored {
            highest = highest.saturating_add(1);
            numbered.push(((**record).clone(), highest));
            record.serial = highest;
        }
    }
}
