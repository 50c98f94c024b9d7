//! Points in time as people and SQL Server write them.

use jiff::Timestamp;

/// Errors: it is no time, or has no zone. Guessing the zone could restore a moment that is hours off.
pub fn parse(text: &str) -> Result<Timestamp, String> {
    let upper = text.to_ascii_uppercase();
    let mut words = upper.split_whitespace();
    let first = words.next().unwrap_or_default();
    let separator = if first.contains(':') { "" } else { "T" };
    let joined = format!("{first}{separator}{}", words.collect::<String>());
    let named = joined.strip_suffix("UTC").or_else(|| joined.strip_suffix("GMT"));
    // Go writes `+0000 UTC`.
    let zoned = named.map(|time| format!("{}Z", time.trim_end_matches("+0000")));
    zoned.unwrap_or(joined).parse().map_err(|_| {
        format!("{text:?} is no date and time with a zone, such as 2026-03-01T02:10:00Z or \"2026-03-01 03:10 +01:00\"")
    })
}
