//! Text for a terminal.

use k8s_openapi::jiff::Timestamp;
use std::sync::OnceLock;
use textwrap::{Options, WordSplitter};

/// Width of a screen, in characters.
const SCREEN_WIDTH: usize = 80;

/// A time with how long ago it was: `2026-12-02T03:10:00Z (5 min ago)`.
pub fn ago(time: Timestamp, now: Timestamp) -> String {
    let minutes = now.duration_since(time).as_mins();
    let (number, unit) = match minutes {
        ..120 => (minutes, "min"),
        120..2_880 => (minutes / 60, "hours"),
        _ => (minutes / 1_440, "days"),
    };
    format!("{time} ({number} {unit} ago)")
}

/// Text without the control characters of terminals. Messages may quote untrusted instances and
/// containers.
pub fn printable(text: &str) -> String {
    text.chars().filter(|c| *c == '\n' || !c.is_control()).collect()
}

/// Stands for a space at which no line may end.
const FIRM: &str = "\u{a0}";

/// The options of the command line that choose a cluster, each with a space after it.
static KUBECTL_OPTIONS: OnceLock<String> = OnceLock::new();

/// Every command that is suggested from now on gets these options. Without them, it would act on
/// another cluster.
pub fn set_kubectl_options(options: &[String]) {
    KUBECTL_OPTIONS.get_or_init(|| options.iter().map(|word| shell_word(word) + " ").collect());
}

/// Text as one word for a POSIX shell.
pub fn shell_word(text: &str) -> String {
    match text.chars().all(|c| c.is_alphanumeric() || "-_=./:@".contains(c)) {
        true => text.into(),
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}

/// A command to suggest. kubectl finds a plugin only if no option stands before its name.
pub fn kubectl(arguments: &str) -> String {
    let options = KUBECTL_OPTIONS.get().map_or("", String::as_str);
    match arguments.strip_prefix("quorate ") {
        // A card may have to come from the other cluster.
        Some(rest) if rest.starts_with("card") => format!("kubectl {arguments}"),
        Some(rest) => format!("kubectl quorate {options}{rest}"),
        None => format!("kubectl {options}{arguments}"),
    }
}

/// A whole command line, for the cluster that the person has chosen.
pub fn command(line: &str) -> String {
    printable(&line.strip_prefix("kubectl ").map_or_else(|| line.into(), kubectl))
}

/// Keeps each command on one line, so that it can be copied.
fn with_firm_commands(text: &str) -> String {
    let mut parts = text.split("kubectl ");
    let mut out = parts.next().unwrap_or_default().to_string();
    for part in parts {
        let end = part
            .find([';', ',', ')', '"', '`'])
            .into_iter()
            .chain(part.find(". "))
            .min()
            .unwrap_or(part.len());
        let (command, rest) = part.split_at(end);
        out += &format!("{}{rest}", kubectl(command).replace(' ', FIRM));
    }
    out
}

/// A paragraph without a heading.
pub fn as_paragraph(text: &str) -> String {
    wrapped("", text)
}

/// A paragraph whose lines begin below the text of the first one.
pub fn wrapped(head: &str, text: &str) -> String {
    let indent = " ".repeat(head.len().max(2));
    let options = Options::new(SCREEN_WIDTH)
        .initial_indent(head)
        .subsequent_indent(&indent)
        .break_words(false);
    let options = options.word_splitter(WordSplitter::NoHyphenation);
    let text = with_firm_commands(printable(text).trim_end());
    textwrap::fill(&text, options).replace(FIRM, " ") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_stays_on_one_line_and_nobody_writes_to_the_terminal() {
        let text = "the message is long enough for two lines; next: kubectl delete pod orders-2 \
                    -n shop, then \u{1b}[2Jwait";
        let lines = wrapped("", text);
        assert!(
            lines.lines().any(|line| line.contains("kubectl delete pod orders-2 -n shop")),
            "{lines}"
        );
        assert!(lines.ends_with("then [2Jwait\n"), "{lines}");
    }
}
