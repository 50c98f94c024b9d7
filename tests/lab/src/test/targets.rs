//! Finds the test programs that may have a test of some name, so that only those are compiled.

use std::fs;
use std::path::Path;

use crate::error::{AtPath as _, Error, Result};

/// Cargo's option for a test program, and where its source is.
const TARGETS: [(&str, &[&str]); 11] = [
    ("--test=stories", &["tests/stories"]),
    ("--test=decide", &["tests/decide"]),
    ("--test=generated", &["tests/generated", "tests/generated.rs"]),
    ("--test=architecture", &["tests/architecture", "tests/architecture.rs"]),
    ("--test=grammar", &["tests/grammar"]),
    ("--test=script", &["tests/script"]),
    ("--test=engine", &["tests/engine"]),
    ("--test=parsers", &["tests/parsers"]),
    ("--test=outside", &["tests/standin/tests"]),
    ("--lib", &["src", "tests/standin/src", "tests/simulation", "tests/parsers"]),
    ("--bins", &["tests/lab"]),
];

/// The filter of nextest, and Cargo's options, for these words. A word that is the name of a test
/// program, such as `decide`, stands for all of its tests.
pub(super) fn of(tree: &Path, words: &[String]) -> Result<(String, Vec<&'static str>)> {
    let mut options = Vec::new();
    for (option, sources) in TARGETS {
        let mut declared = String::new();
        sources.iter().try_for_each(|source| declarations(&tree.join(source), &mut declared))?;
        let has = |word: &String| match is_program(word) {
            true => option.strip_prefix("--test=") == Some(word),
            false => {
                let is_module =
                    |name| [";", " {"].iter().any(|end| declared.contains(&format!("{name}{end}")));
                let mut parts = word.rsplit("::");
                parts.next().is_some_and(|last| declared.contains(last)) && parts.all(is_module)
            }
        };
        options.extend(words.iter().any(has).then_some(option));
    }
    if options.is_empty() {
        return Err(Error::refused(format!("no test has {} in its name", words.join(" or "))));
    }
    let filter = |word: &String| match is_program(word) {
        true => format!("binary(={word})"),
        false => format!("test(~{word})"),
    };
    Ok((Vec::from_iter(words.iter().map(filter)).join(" | "), options))
}

pub(super) fn is_program(word: &str) -> bool {
    TARGETS.iter().any(|(option, _)| option.strip_prefix("--test=") == Some(word))
}

/// Adds the lines that may declare a module or a test, also by a macro.
fn declarations(path: &Path, lines: &mut String) -> Result<()> {
    if path.is_dir() {
        let mut entries = fs::read_dir(path).at(path)?;
        return entries.try_for_each(|entry| declarations(&entry.at(path)?.path(), lines));
    }
    if path.extension().is_some_and(|extension| extension == "rs") {
        let text = fs::read_to_string(path).at(path)?;
        let is_code =
            |line: &&str| !line.trim_start().starts_with("//") && !line.contains("story:");
        lines.extend(text.lines().filter(is_code));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_program_with_the_test_is_compiled() {
        let tree = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        // Written backwards, so that this file does not have the names.
        let of = |backwards: &str| of(&tree, &[backwards.chars().rev().collect()]);
        assert_eq!(of("enola_tfel_si_puorg_desuap_a::efil").unwrap().1, ["--test=stories"]);
        assert_eq!(of("ediced").unwrap(), ("binary(=decide)".into(), vec!["--test=decide"]));
        assert!(of("siht_dellac_si_gnihton").is_err());
    }
}
