//! Variables in a script: sqlcmd's `$(name)`, Flyway's `${name}` and DbUp's `$name$`.

use std::collections::BTreeMap;

/// Most bytes of a variable's name that are read. No name in SQL Server is longer.
const MAX_NAME_LENGTH: usize = 128;
/// Most bytes that values may add to one script.
const MAX_INSERTED_BYTES: usize = 8 << 20;

/// Values by their names in lower case.
#[derive(Default)]
pub struct Variables {
    /// Whether the conventions of migration tools count, besides those of sqlcmd.
    pub(super) is_for_migration: bool,
    /// Those of the spec. They win, because a generated script sets those of the machine on which
    /// it was made.
    given: BTreeMap<String, String>,
    /// Those of `:setvar`, which last until the end of the script.
    set: BTreeMap<String, String>,
    inserted: usize,
}

fn is_in_name(c: char) -> bool {
    c.is_alphanumeric() || "_-".contains(c)
}

impl Variables {
    /// For a migration. The default is for a script that only sqlcmd would run.
    pub fn new(given: &BTreeMap<String, String>) -> Self {
        Self {
            is_for_migration: true,
            given: given.iter().map(|(name, value)| (name.to_lowercase(), value.clone())).collect(),
            ..Self::default()
        }
    }

    /// Takes what follows `:setvar` (SQL Server docs, "Use sqlcmd with scripting variables").
    pub fn set(&mut self, arguments: &str) -> Result<(), String> {
        let (name, written) = arguments.split_once(char::is_whitespace).unwrap_or((arguments, ""));
        let written = written.trim();
        let value =
            setvar_value(written).filter(|_| !name.is_empty() && name.chars().all(is_in_name));
        let value = value
            .ok_or(":setvar takes a name and one value, as in :setvar Region \"West Europe\"")?;
        if value.contains("$(") && !self.given.contains_key(&name.to_lowercase()) {
            return Err(format!(
                "the value of {name} contains a variable, which only some tools expand: use a \
                 literal"
            ));
        }
        match written.is_empty() || written.starts_with("--") {
            true => self.set.remove(&name.to_lowercase()),
            false => self.set.insert(name.to_lowercase(), value),
        };
        Ok(())
    }

    /// If `rest` begins with a placeholder: its length, and the text that takes its place. `before`
    /// is the character in front of it, and `quote` ends the string or name in which it stands.
    pub fn replace(
        &mut self,
        before: Option<char>,
        rest: &str,
        quote: Option<char>,
    ) -> Option<(usize, Result<String, String>)> {
        let (written, name) =
            placeholder(rest).filter(|(it, _)| self.is_for_migration || it.starts_with("$("))?;
        let key = name.to_lowercase();
        let doubled = quote.map(|end| format!("{end}{end}"));
        let given = self.given.get(&key);
        if let Some(doubled) = doubled.filter(|it| given.is_some_and(|value| value.contains(it))) {
            // Other tools insert a value as it is, so its author may have escaped it already.
            let fault = format!(
                "the value of {name} has {doubled}, which Quorate would double again: write it \
                 unescaped, or put it into the file"
            );
            return Some((written.len(), Err(fault)));
        }
        let escaped = |value: &String| {
            quote.map_or_else(|| value.clone(), |end| value.replace(end, &format!("{end}{end}")))
        };
        let set = || self.set.get(&key).filter(|_| written.starts_with("$(")).cloned();
        let Some(value) = given.map(escaped).or_else(set) else {
            // Names such as `Shop$Item$1`, hashes such as `$argon2id$v=19`, passwords such as
            // `Pa$$word$` and patterns such as `{Server}${Instance}` are text.
            let after = rest.get(written.len()..)?.chars().next();
            let is_word =
                |next: Option<char>| next.is_some_and(|c| c.is_alphanumeric() || c == '$');
            let is_within_word = is_word(after) && (is_word(before) || quote.is_some());
            let fault = format!(
                "{written} has no value: add {name} to spec.script.configMap.variables, with the \
                 value {written:?} to keep it literal"
            );
            let is_text = match written.chars().next_back() {
                Some('$') => is_within_word || before == Some('$'),
                Some('}') => before == Some('}'),
                _ => false,
            };
            return (!is_text).then_some((written.len(), Err(fault)));
        };
        self.inserted += value.len();
        let too_much = || {
            format!(
                "variables add more than {} MiB to the script: use shorter values",
                MAX_INSERTED_BYTES >> 20
            )
        };
        Some((written.len(), if self.is_exhausted() { Err(too_much()) } else { Ok(value) }))
    }

    pub fn is_exhausted(&self) -> bool {
        self.inserted > MAX_INSERTED_BYTES
    }
}

/// The placeholder at the beginning of a text, and its name.
fn placeholder(text: &str) -> Option<(&str, &str)> {
    let (start, close, more) = match text.as_bytes() {
        [b'$', b'(', ..] => (2, ')', ""),
        [b'$', b'{', ..] => (2, '}', ".:"),
        [b'$', first, ..] if first.is_ascii_alphabetic() => (1, '$', ""),
        _ => return None,
    };
    let rest = text.get(start..)?;
    let (end, found) = rest
        .char_indices()
        .take(MAX_NAME_LENGTH + 1)
        .find(|(_, c)| !is_in_name(*c) && !more.contains(*c))?;
    if end == 0 || found != close {
        return None;
    }
    text.get(..=start + end).zip(rest.get(..end))
}

/// A word, or a text in quotes in which two quotes stand for one. A comment may follow.
fn setvar_value(written: &str) -> Option<String> {
    let is_over = |rest: &str| rest.trim().is_empty() || rest.trim_start().starts_with("--");
    let Some(mut rest) = written.strip_prefix('"') else {
        let (word, rest) = written.split_once(char::is_whitespace).unwrap_or((written, ""));
        return (is_over(written) || is_over(rest)).then(|| word.into());
    };
    let mut value = String::new();
    loop {
        let (part, after) = rest.split_once('"')?;
        value.push_str(part);
        let Some(after) = after.strip_prefix('"') else { return is_over(after).then_some(value) };
        value.push('"');
        rest = after;
    }
}
