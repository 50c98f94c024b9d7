//! What a batch does, in a form that may be shown: without texts and binary values, which may be
//! passwords, keys or users' data.

/// Longest excerpt, in characters. It has to fit into an event beside the error.
const MAX_EXCERPT_LENGTH: usize = 400;
/// A line with one of these words changes something. The others check conditions.
const ACTS: [&str; 14] = [
    "ALTER", "BACKUP", "CREATE", "DELETE", "DENY", "DROP", "EXEC", "GRANT", "INSERT", "KILL",
    "RESTORE", "REVOKE", "SHUTDOWN", "UPDATE",
];
/// Procedures with which every batch of the operator begins or ends.
const ROUTINE: [&str; 3] = ["sp_getapplock", "sp_releaseapplock", "sp_set_session_context"];

/// The lines of a batch that change something, or all lines of a query.
pub fn excerpt(batch: &str) -> String {
    let masked = masked(batch);
    let acts = |line: &&str| {
        let mut words = line.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        words.any(|word| ACTS.contains(&word)) && !ROUTINE.iter().any(|it| line.contains(it))
    };
    let acting: Vec<_> = masked.lines().filter(acts).collect();
    let shown = if acting.is_empty() { masked.clone() } else { acting.join(" ") };
    let words: Vec<_> = shown.split_whitespace().collect();
    let text = words.join(" ");
    match text.char_indices().nth(MAX_EXCERPT_LENGTH) {
        Some((end, _)) => format!("{}…", text.split_at(end).0),
        None => text,
    }
}

/// Replaces each text and binary value, and drops comments. The text of `EXEC (..)` is a batch
/// again, and is treated as one.
fn masked(batch: &str) -> String {
    let mut shown = String::new();
    let mut rest = batch;
    while let Some(first) = rest.chars().next() {
        let after = rest.split_at(first.len_utf8()).1;
        rest = if first == '\'' {
            let (text, after) = until(after, '\'');
            let is_batch = shown.ends_with("EXEC (N") || shown.ends_with("sp_executesql N");
            let inside = if is_batch { masked(&text.replace("''", "'")) } else { "…".into() };
            shown += &format!("'{inside}'");
            after
        } else if first == '[' {
            let (name, after) = until(after, ']');
            shown += &format!("[{name}]");
            after
        } else if let Some(digits) = rest.strip_prefix("0x") {
            shown += "0x…";
            digits.trim_start_matches(|c: char| c.is_ascii_hexdigit())
        } else if rest.starts_with("--") {
            rest.trim_start_matches(|c| c != '\n')
        } else {
            shown.push(first);
            after
        };
    }
    shown
}

/// Splits at the first `end` that is not doubled. Without one, everything is inside.
fn until(text: &str, end: char) -> (&str, &str) {
    let mut characters = text.char_indices().peekable();
    while let Some((at, character)) = characters.next() {
        if character == end && characters.next_if(|(_, next)| *next == end).is_none() {
            return (text.split_at(at).0, text.split_at(at + end.len_utf8()).1);
        }
    }
    (text, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_has_what_a_batch_does_and_none_of_its_values() {
        for (batch, shown) in [
            (
                "SET NOCOUNT ON;\nEXEC @turn = sp_getapplock @Resource = N'quorate';\nIF @turn < 0\n    \
                 THROW 50005, N'busy', 1;\n    ALTER AVAILABILITY GROUP [orders] FAILOVER;",
                "ALTER AVAILABILITY GROUP [orders] FAILOVER;",
            ),
            (
                "CREATE LOGIN [o'neil]]'] WITH PASSWORD = N'it''s\nDROP secret', SID = 0x5ec2e7;",
                "CREATE LOGIN [o'neil]]'] WITH PASSWORD = N'…', SID = 0x…;",
            ),
            (
                "EXEC (N'ALTER LOGIN [a] WITH PASSWORD = N''secret''; EXEC (N''DROP USER [b]'')');",
                "EXEC (N'ALTER LOGIN [a] WITH PASSWORD = N'…'; EXEC (N'DROP USER [b]')');",
            ),
            (
                "-- it's secret\nSELECT name\nFROM t WHERE a = 'secret",
                "SELECT name FROM t WHERE a = '…'",
            ),
        ] {
            assert_eq!(excerpt(batch), shown);
        }
        assert_eq!(excerpt(&"é".repeat(999)).chars().count(), MAX_EXCERPT_LENGTH + 1);
    }
}
