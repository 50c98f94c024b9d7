//! Names of no particular tool. Numbers compare as numbers. Whatever else tools disagree about is
//! refused: DbUp sorts capitals first, grate ignores case, and both would run an undo file.

use super::version::{LIST, Number, number, sorted, stem};
use crate::sql::script::tools::own_job;
use std::collections::BTreeMap;

/// Words by which people name a file that takes a migration back.
const UNDO_WORDS: [&str; 10] = [
    "backout",
    "down",
    "downgrade",
    "rb",
    "reverse",
    "revert",
    "rollback",
    "teardown",
    "undo",
    "uninstall",
];

/// Visual Studio has `Script.PreDeployment.sql` and `Script.PostDeployment.sql`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum DeploymentPhase {
    Before,
    Main,
    After,
}

/// A character of a name, or a version, which sorts where digits do.
type Piece = (char, Vec<Number>);

pub fn sequence<'a>(names: &[&'a str]) -> Result<Vec<&'a str>, Vec<String>> {
    let prefix = common_prefix(names);
    let mut by_version = BTreeMap::<_, Vec<&str>>::new();
    for name in names {
        by_version.entry(own_version(name, prefix)).or_default().push(name);
    }
    let faults = names.iter().filter_map(|name| {
        let same_version = own_version(name, prefix).and_then(|own| by_version.get(&Some(own)));
        Some(format!("{name}: {}", doubt(name, same_version.map(Vec::as_slice))?))
    });
    let keyed = names.iter().map(|name| ((phase(name), pieces(stem(name))), *name));
    let running = sorted(keyed.collect(), faults.collect())?;
    let neighbours = running.iter().zip(running.iter().skip(1));
    let faults: Vec<_> = neighbours
        .filter(|(first, second)| phase(first) == phase(second) && !is_agreed(first, second))
        .map(|(first, second)| {
            format!("{first} and {second}: tools differ about their order: {LIST}")
        })
        .collect();
    if faults.is_empty() { Ok(running) } else { Err(faults) }
}

/// Why a file may not be meant to run like the others. `same_version` has all files with its
/// version, and is `None` if the file has no version.
fn doubt(name: &str, same_version: Option<&[&str]>) -> Option<String> {
    let lower = stem(name).to_ascii_lowercase();
    if lower.split('.').any(|part| part == "env") {
        return Some(format!(
            "grate and RoundhousE run it only in some environments: {LIST}, or {}",
            own_job("grate")
        ));
    }
    let words = words(stem(name));
    let joined = words.concat();
    let is_deployment = leading_version(name).is_none()
        && ["predeploy", "postdeploy"]
            .iter()
            .any(|phase| joined.trim_start_matches("script").starts_with(phase));
    if is_deployment && phase(name) == DeploymentPhase::Main {
        return Some(format!("it may be meant to run before or after all others: {LIST}"));
    }
    let has_word = has_undo_word(stem(name));
    let extends = |other: &&str| {
        let other = stem(other).to_ascii_lowercase();
        lower.len() > other.len() && lower.starts_with(&other)
    };
    // `3_revert_prices` with a number of its own is a migration like any other.
    let may_undo = match same_version {
        Some(files) => has_word && files.len() > 1 || files.iter().any(extends),
        None => has_word,
    };
    may_undo.then(|| format!("its name says that it may undo another file: remove it, or {LIST}"))
}

pub fn has_undo_word(name: &str) -> bool {
    let words = words(name);
    // `RollBack` is two words.
    let pairs = words.windows(2).map(<[String]>::concat);
    pairs.chain(words.iter().cloned()).any(|word| UNDO_WORDS.contains(&word.as_str()))
}

/// The text with which all names begin.
fn common_prefix<'a>(names: &[&'a str]) -> &'a [u8] {
    let shared = |prefix: &'a [u8], name: &'a [u8]| {
        prefix.split_at(prefix.iter().zip(name).take_while(|(one, other)| one == other).count()).0
    };
    names.iter().map(|name| name.as_bytes()).reduce(shared).unwrap_or_default()
}

/// The version with which a name begins. Text that all names have before it does not count, as in
/// DbUp's `Script0002`.
fn own_version(name: &str, common: &[u8]) -> Option<Vec<Number>> {
    let (prefix, rest) = name.split_at(name.find(|c: char| c.is_ascii_digit())?);
    leading_version(rest)
        .filter(|_| common.starts_with(prefix.as_bytes()) && !has_undo_word(prefix))
}

/// Whether the first of two folders has the lower version. `None`: they do not first differ in a
/// version.
pub fn is_earlier_version(one: &str, other: &str) -> Option<bool> {
    let mut pairs = pieces(one).into_iter().zip(pieces(other));
    let ((_, one), (_, other)) = pairs.find(|(one, other)| one != other)?;
    (!one.is_empty() && !other.is_empty()).then(|| one < other)
}

/// The words of a name in lower case. Punctuation and capitals separate them.
fn words(stem: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut last = ' ';
    for next in stem.chars() {
        if next.is_ascii_uppercase() && !last.is_ascii_uppercase() {
            spaced.push(' ');
        }
        spaced.push(if next.is_ascii_alphabetic() { next.to_ascii_lowercase() } else { ' ' });
        last = next;
    }
    spaced.split_whitespace().map(Into::into).collect()
}

fn leading_version(name: &str) -> Option<Vec<Number>> {
    pieces(stem(name))
        .into_iter()
        .next()
        .map(|(_, version)| version)
        .filter(|version| !version.is_empty())
}

pub fn is_deployment_script(name: &str) -> bool {
    phase(name) != DeploymentPhase::Main
}

fn phase(name: &str) -> DeploymentPhase {
    match stem(name).trim_end_matches(|c: char| c.is_ascii_digit()) {
        "Script.PreDeployment" => DeploymentPhase::Before,
        "Script.PostDeployment" => DeploymentPhase::After,
        _ => DeploymentPhase::Main,
    }
}

/// What is compared of a name.
fn pieces(stem: &str) -> Vec<Piece> {
    let mut pieces = Vec::new();
    let mut rest = stem;
    while let Some(first) = rest.chars().next() {
        if first.is_ascii_digit() {
            let end = rest
                .find(|c: char| !c.is_ascii_digit() && !"._-".contains(c))
                .unwrap_or(rest.len());
            let (version, after) =
                rest.split_at(rest.split_at(end).0.trim_end_matches(['_', '-']).len());
            let parts = version.split(['.', '_', '-']);
            pieces.push(('0', parts.filter_map(|digits| number(&filled(digits))).collect()));
            rest = after;
        } else {
            pieces.push((first.to_ascii_lowercase(), vec![]));
            rest = rest.split_at(first.len_utf8()).1;
        }
    }
    pieces
}

/// Whether the first name also comes first as text, once its numbers have the same width.
fn is_agreed(first: &str, second: &str) -> bool {
    // `2024-12-01` would come before `20240101`.
    let has_year = leading_version(first).is_some_and(
        |version| matches!(version.as_slice(), [(4, year), _, ..] if year.starts_with("20")),
    );
    let mixes_dates = has_year && is_timestamp(second);
    !mixes_dates && (padded(first) < padded(second) || first.eq_ignore_ascii_case(second))
}

fn padded(name: &str) -> Vec<u8> {
    let runs = name.as_bytes().chunk_by(|one, next| one.is_ascii_digit() && next.is_ascii_digit());
    runs.flat_map(|run| match run.iter().all(u8::is_ascii_digit) {
        true => format!("{:0>40}", filled(&String::from_utf8_lossy(run))).into_bytes(),
        false => run.to_vec(),
    })
    .collect()
}

/// `20240102` is later than `202401011200`, so a timestamp is filled up to milliseconds.
fn filled(digits: &str) -> String {
    if is_timestamp(digits) { format!("{digits:0<17}") } else { digits.into() }
}

fn is_timestamp(text: &str) -> bool {
    let date = text.get(..8).filter(|date| date.starts_with("20"));
    date.and_then(number).is_some()
}
