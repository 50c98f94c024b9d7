//! Statements that SQL Server refuses for a database in an availability group (error 1468). A
//! rehearsal cannot find them, because its copy is outside the group.

/// Options of `ALTER DATABASE .. SET`.
const OPTIONS: [&str; 14] = [
    "AUTO_CLOSE ON",
    "DISABLE_BROKER",
    "EMERGENCY",
    "ENABLE_BROKER",
    "ERROR_BROKER_CONVERSATIONS",
    "NEW_BROKER",
    "OFFLINE",
    "ONLINE",
    "READ_ONLY",
    "READ_WRITE",
    "RECOVERY BULK_LOGGED",
    "RECOVERY SIMPLE",
    "RESTRICTED_USER",
    "SINGLE_USER",
];

/// An option has at most so many words, as in `CHANGE_TRACKING = ON`.
const MAX_OPTION_WORDS: usize = 3;

/// The first such statement, as `SET SINGLE_USER`. `code` is a batch in capitals, without comments
/// and without what stands in quotes.
pub fn statement(code: &str) -> Option<String> {
    let spaced = [",", ";", "=", "[", "\""]
        .iter()
        .fold(code.to_owned(), |code, sign| code.replace(sign, &format!(" {sign} ")));
    let words: Vec<_> = spaced.split_whitespace().collect();
    let mut rest = words.as_slice();
    while let [_, after @ ..] = rest {
        let found = match rest {
            ["ALTER", "DATABASE", _, "MODIFY", "NAME", ..] => Some("MODIFY NAME".into()),
            ["ALTER", "DATABASE", _, "SET", options @ ..] => {
                option(options).map(|it| format!("SET {it}"))
            }
            _ => None,
        };
        if found.is_some() {
            return found;
        }
        rest = after;
    }
    None
}

/// The next statement may follow without a semicolon.
fn option(words: &[&str]) -> Option<&'static str> {
    for option in words.split(|word| *word == ",") {
        let begins = |known: &&str| option.starts_with(&known.split(' ').collect::<Vec<_>>());
        let found = OPTIONS.into_iter().find(begins);
        if found.is_some() || option.len() > MAX_OPTION_WORDS || option.contains(&";") {
            return found;
        }
    }
    None
}
