//! Lines of a script that are meant for the client, and not for SQL Server (SQL Server docs,
//! "Commands in the sqlcmd utility").

/// Most times that `GO n` may run a batch.
const MAX_BATCH_REPETITIONS: u32 = 10_000;

pub enum Directive<'a> {
    /// The batch ends, and runs so many times.
    Go(u32),
    /// `:setvar` with these arguments.
    Set(&'a str),
    /// It asks for what Quorate does anyway.
    Needless,
}

/// `None`: the line is T-SQL. Errors: the script would mean something else without this directive.
pub fn read(line: &str) -> Result<Option<Directive<'_>>, String> {
    if let Some(times) = separator(line) {
        return Ok(Some(Directive::Go(times?)));
    }
    let line = line.trim();
    let (word, arguments) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    let remedy = match word.to_ascii_lowercase().as_str() {
        ":setvar" => return Ok(Some(Directive::Set(arguments.trim()))),
        ":on" if bare(arguments).to_ascii_lowercase().split_whitespace().eq(["error", "exit"]) => {
            return Ok(Some(Directive::Needless));
        }
        ":on" => "the first error ends the run, so use TRY and CATCH",
        ":r" => "inline that file, or add it to the script: files run in name order",
        ":connect" => "remove it: the script runs only in the upgrade's database",
        "quit" | "exit" if word == line => {
            "remove it, or use RAISERROR to end the run; bracket it if it is an identifier"
        }
        _ if word.starts_with("!!") => "run programs in your own Job",
        // `::` is T-SQL, as in ENDPOINT::name.
        _ if word.starts_with(':') && word.chars().nth(1).is_some_and(char::is_alphabetic) => {
            "remove it"
        }
        _ => return Ok(None),
    };
    Err(format!("{word:.40} is an unsupported sqlcmd directive: {remedy}"))
}

/// Arguments without a semicolon or a comment behind them.
fn bare(arguments: &str) -> &str {
    let text = arguments.split("--").next().unwrap_or_default().trim();
    let block = text.strip_suffix("*/").and_then(|text| text.split_once("/*"));
    let block = block.filter(|(_, comment)| !comment.contains("*/") && !comment.contains("/*"));
    block.map_or(text, |(before, _)| before).trim_end().trim_end_matches(';').trim_end()
}

/// How often a line with GO says that the batch before it runs. `None`: the line is no such line.
pub fn separator(line: &str) -> Option<Result<u32, String>> {
    // The end is only trimmed once the line is known to be a GO line. A line may be long and
    // contain many comments.
    let line = line.trim_start();
    let rest =
        line.get(..2).filter(|word| word.eq_ignore_ascii_case("GO")).and_then(|_| line.get(2..))?;
    if rest.starts_with(|c: char| c.is_alphanumeric() || "_@#$.".contains(c)) {
        return None;
    }
    let count = bare(rest);
    if count.is_empty() {
        return Some(Ok(1));
    }
    let times = count.parse().ok().filter(|times| (1..=MAX_BATCH_REPETITIONS).contains(times));
    Some(times.ok_or_else(|| {
        format!(
            "only a count from 1 to {MAX_BATCH_REPETITIONS} and a comment may follow GO, not \
             \"{count:.40}\": put GO on its own line, or write [GO] for an identifier"
        )
    }))
}
