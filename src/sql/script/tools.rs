//! What migration tools write into their files. It is read as the tool reads it, or refused.
//!
//! Sources: goose, `internal/sqlparser/parser.go`, from which sql-migrate's parser stems; dbmate's
//! README, "Migration files"; Liquibase's documentation, "SQL format"; grate's, "Token
//! replacement".

/// Placeholders that grate and RoundhousE fill by themselves, in lower case.
const GRATE_TOKENS: [&str; 4] =
    ["{{databasename}}", "{{environment}}", "{{environmentname}}", "{{servername}}"];

/// The remedy for a convention that Quorate does not read.
pub fn own_job(tool: &str) -> String {
    format!("run {tool} in a Job, as in deploy/examples/migration-jobs.yaml")
}

/// A comment that is meant for a tool.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Annotation {
    /// The migration begins. Its statements may be sent one by one.
    Up {
        by_statement: bool,
    },
    /// Its undo begins.
    Down,
    /// Semicolons end no statement until [`Self::StatementEnd`].
    StatementBegin,
    StatementEnd,
}

/// `None`: the line means nothing to a tool. Errors: it does, and Quorate does not read that.
pub fn annotation(line: &str) -> Result<Option<Annotation>, String> {
    let Some(comment) = line.trim_start_matches(['#', ' ', '\t']).strip_prefix("--") else {
        return Ok(None);
    };
    let comment = comment.to_ascii_lowercase();
    let words: Vec<_> = comment.split_whitespace().collect();
    let (what, tool) = match words.as_slice() {
        ["+goose" | "+migrate", "up", ..] => {
            return Ok(Some(Annotation::Up { by_statement: true }));
        }
        ["migrate:up", ..] => return Ok(Some(Annotation::Up { by_statement: false })),
        ["+goose" | "+migrate", "down", ..] | ["migrate:down", ..] => {
            return Ok(Some(Annotation::Down));
        }
        ["+goose" | "+migrate", "statementbegin"] => return Ok(Some(Annotation::StatementBegin)),
        ["+goose" | "+migrate", "statementend"] => return Ok(Some(Annotation::StatementEnd)),
        ["+goose", "no", "transaction"] | ["+goose", "envsub", "off"] => return Ok(None),
        ["+goose", ..] => ("this annotation", "goose"),
        ["liquibase", "formatted", ..] => ("changesets", "Liquibase"),
        ["changeset", id, ..] if id.contains(':') => ("changesets", "Liquibase"),
        [.., "!ups" | "!downs"] => ("evolutions", "Play"),
        [first, ..] if first.starts_with("atlas:") && !first.starts_with("atlas:nolint") => {
            ("this directive", "Atlas")
        }
        _ if words.concat().starts_with("//@") => ("this directive", "MyBatis Migrations"),
        _ if is_undo_heading(&comment) => {
            return Err(format!(
                "this comment seems to begin an undo section: remove that section or the \
                 comment, or {}",
                own_job("your tool")
            ));
        }
        _ => return Ok(None),
    };
    Err(format!("Quorate does not read {what} of {tool}: {}", own_job(tool)))
}

fn is_undo_heading(comment: &str) -> bool {
    let letters: String = comment.chars().filter(char::is_ascii_alphabetic).collect();
    ["down", "downmigration", "migrationdown", "migratedown", "createabovedropbelow"]
        .contains(&letters.as_str())
}

/// Whether goose ends a statement with this line.
pub fn ends_statement(line: &str) -> bool {
    let code = line.split_whitespace().take_while(|word| !word.starts_with("--"));
    code.last().is_some_and(|word| word.ends_with(';'))
}

/// Errors: the text begins with a placeholder that grate would fill.
pub fn check_token(text: &str) -> Result<(), String> {
    let found = GRATE_TOKENS.iter().find_map(|token| {
        text.get(..token.len()).filter(|start| start.eq_ignore_ascii_case(token))
    });
    found.map_or(Ok(()), |token| {
        Err(format!("{token} is a token of grate: write $(name), or {}", own_job("grate")))
    })
}
