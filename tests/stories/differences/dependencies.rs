//! What Quorate needs of SQL Server: the differences that a journey does not get past, and the
//! switches that the tests of a feature turn on.

use super::{journeys::Journey, trial::Difference};
use serde::Deserialize;
use standin::faults::Switches;
use std::{collections::BTreeMap, fs, path::Path};

const LIST: &str = "tests/stories/differences/dependencies.yaml";
const PAGE: &str = "docs/reference/engine.md";
const MAX_DEPENDENCIES: usize = 20;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Dependency {
    /// What SQL Server has to do.
    needs: String,
    /// What happens if it does not.
    otherwise: String,
    /// The beginning of its question in `tests/engine`.
    question: String,
    /// Each difference that takes it away.
    #[serde(default)]
    pub cases: BTreeMap<String, Case>,
    /// The switch that gives it, if the stand-in lacks it by default.
    switch: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Case {
    /// A journey that it stops.
    pub stops: Journey,
    /// Words with which the status names the wait. `None`: the journey ends, after a long pause.
    pub says: Option<String>,
}

fn path(file: &str) -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(file)
}

pub fn all() -> Vec<Dependency> {
    serde_saphyr::from_str(&fs::read_to_string(path(LIST)).unwrap()).unwrap()
}

pub fn case_of<'a>(all: &'a [Dependency], difference: &Difference) -> Option<&'a Case> {
    all.iter().find_map(|dependency| dependency.cases.get(&difference.to_string()))
}

/// The Rust source below a folder, with the lines of each string joined.
fn source(folder: &Path) -> String {
    let read = |entry: std::io::Result<fs::DirEntry>| match entry.unwrap().path() {
        path if path.is_dir() => source(&path),
        path if path.extension().is_some_and(|it| it == "rs") => fs::read_to_string(path).unwrap(),
        _ => String::new(),
    };
    let text: String = fs::read_dir(folder).unwrap().map(read).collect();
    text.split("\\\n").map(str::trim_start).collect()
}

fn question<'a>(questions: &'a str, dependency: &Dependency) -> &'a str {
    let found = questions.find(&format!("\"{}", dependency.question));
    let start =
        found.unwrap_or_else(|| panic!("no question begins with {:?}", dependency.question));
    questions[start..].split('"').nth(1).unwrap()
}

#[test]
fn each_has_a_reason_to_be_listed() {
    let (all, stories) = (all(), source(&path("tests/stories")));
    assert!(all.len() <= MAX_DEPENDENCIES);
    for Dependency { needs, cases, switch, .. } in &all {
        assert!(!cases.is_empty() || switch.is_some(), "nothing depends on: {needs}");
        let Some(switch) = switch else { continue };
        let is_off = Switches::default().two_way().iter().any(|(name, on)| name == switch && !**on);
        assert!(is_off && stories.contains(&format!(".{switch} = true")), "{switch} is not needed");
    }
}

#[test]
fn the_manual_lists_each_with_its_question() {
    const HEAD: &str = "| SQL Server has to | Otherwise | Question |\n|---|---|---|\n";
    let questions = source(&path("tests/engine"));
    let row = |it: &Dependency| {
        format!("| {} | {} | {} |\n", it.needs, it.otherwise, question(&questions, it))
    };
    let rows: String = all().iter().map(row).collect();
    let page = fs::read_to_string(path(PAGE)).unwrap();
    let (before, rest) = page.split_once(HEAD).unwrap();
    let wanted = format!("{before}{HEAD}{rows}\n{}", rest.split_once("\n\n").unwrap().1);
    if std::env::var_os("QUORATE_REGENERATE").is_some() {
        return fs::write(path(PAGE), wanted).unwrap();
    }
    assert!(page == wanted, "run QUORATE_REGENERATE=1 cargo lab test differences::dependencies");
}
