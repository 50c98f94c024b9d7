//! Points in time as people and SQL Server write them.

use jiff::Timestamp;

/// Errors: it is no time, or has no zone. Guessing the zone could restore a moment that is hours
/// off.
pub fn parse(text: &str) -> Result<Timestamp, String> {
    in_iso_form(&text.trim().to_ascii_uppercase()).and_then(|text| text.parse().ok()).ok_or_else(
        || {
            format!(
                "{text:?} is not a timestamp with a zone, such as 2026-03-01T02:10:00Z or \
                 \"2026-03-01 03:10 +01:00\""
            )
        },
    )
}

fn in_iso_form(text: &str) -> Option<String> {
    let (date, rest) = text.split_once(['T', ' '])?;
    let (time, zone) = rest.split_at(rest.find(['Z', 'U', 'G', '+', '-'])?);
    let offset = match zone.trim_start_matches("UTC").trim_start_matches("GMT").trim() {
        "" | "Z" => "Z".into(),
        // Go writes the zone's name behind its offset.
        offset => {
            let (sign, hours) = offset.trim_end_matches(char::is_alphabetic).split_at_checked(1)?;
            format!("{sign}{}", with_two_digits(hours.trim()))
        }
    };
    Some(format!("{date}T{}{offset}", with_two_digits(time.trim())))
}

/// `3:10` becomes `03:10`.
fn with_two_digits(time: &str) -> String {
    if time.find(':').unwrap_or(time.len()) == 1 { format!("0{time}") } else { time.into() }
}
