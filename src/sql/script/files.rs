//! The files of a script: which ones belong to it, their order, and one hash over all of them.

use super::{
    FileKind, ScriptBatch, names,
    split::{self, MAX_FAULTS},
    variables::Variables,
};
use crate::sql::hex;
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};

/// Longest name of a file, as for any key of a ConfigMap.
const MAX_NAME_LENGTH: usize = 253;

/// One file, checked and cut into batches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct File {
    pub name: String,
    pub kind: FileKind,
    /// SHA-256 of its text as UTF-8, with line feeds and no byte order mark, in lower-case hex.
    pub sha256: String,
    /// The same of its bytes, as the journal has it up to format 5.
    sha256_of_bytes: String,
    /// Its batches, in order.
    pub batches: Vec<ScriptBatch>,
}

impl File {
    fn new(name: &str, kind: FileKind, bytes: &[u8], batches: Vec<ScriptBatch>) -> Self {
        let text = encoding_rs::UTF_8.decode(bytes).0.replace("\r\n", "\n").replace('\r', "\n");
        let [sha256, sha256_of_bytes] = [text.as_bytes(), bytes].map(|it| hex(&Sha256::digest(it)));
        Self { name: name.into(), kind, sha256, sha256_of_bytes, batches }
    }

    /// The hashes that a journal may have for this content.
    pub(super) fn hashes(&self) -> impl Iterator<Item = &str> {
        [self.sha256.as_str(), self.sha256_of_bytes.as_str()].into_iter()
    }

    pub(super) fn has_hash(&self, sha256: &str) -> bool {
        self.hashes().any(|own| own == sha256)
    }
}

/// A script whose files are all checked and can be run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParsedScript {
    /// In the order in which they run.
    pub files: Vec<File>,
    /// The names of `*.sql` files that do not run, such as undo files.
    pub skipped: Vec<String>,
    /// Whether a list gives the order, and not the names.
    pub is_listed: bool,
    /// [`sha256`] of the files, in which each variable counts as a file `$NAME.sql`, the nth listed
    /// name as a file `#n.sql`, and the baseline as a file `@.sql`.
    pub sha256: String,
}

impl ParsedScript {
    /// A script without variables from outside.
    pub fn new<N: AsRef<str>, B: AsRef<[u8]>>(
        files: impl IntoIterator<Item = (N, B)>,
    ) -> Result<Self, Vec<String>> {
        Self::read(files, &[], &BTreeMap::new(), None)
    }

    /// Selects the files that run, and checks them. `listed` names them in their order; if it is
    /// empty, their names decide. The migrations up to `baseline` never run, so their statements
    /// are not checked. Errors: a sentence for each of the first faults.
    pub fn read<N: AsRef<str>, B: AsRef<[u8]>>(
        files: impl IntoIterator<Item = (N, B)>,
        listed: &[String],
        given: &BTreeMap<String, String>,
        baseline: Option<&str>,
    ) -> Result<Self, Vec<String>> {
        let (all, others): (BTreeMap<_, _>, BTreeMap<_, _>) = files
            .into_iter()
            .map(|(name, bytes)| (name.as_ref().to_owned(), bytes))
            .partition(|(name, _)| counts(name));
        let sequence = match listed {
            [] => by_name(&all, &others),
            _ => by_list(&all, listed),
        };
        let sequence = sequence.map_err(first_faults)?;
        let mut variables = Variables::new(given);
        let mut files = Vec::new();
        let mut faults = Vec::new();
        let mut seen = BTreeSet::new();
        let in_baseline = baseline.map_or(Ok(0), |last| count_up_to(&sequence, last))?;
        let running = sequence.into_iter().filter_map(|name| all.get_key_value(name));
        for (at, (name, bytes)) in running.enumerate() {
            faults.extend(check_name(name, seen.insert(name.to_ascii_lowercase())).err());
            let kind = match names::kind(name) {
                FileKind::Migration if at < in_baseline => FileKind::Baseline,
                kind => kind,
            };
            let file = |batches| File::new(name, kind, bytes.as_ref(), batches);
            match split::batches(name, bytes.as_ref(), &mut variables) {
                _ if kind == FileKind::Baseline => files.push(file(Vec::new())),
                Ok(batches) => files.push(file(batches)),
                Err(more) => faults.extend(more.iter().map(ToString::to_string)),
            }
        }
        if !faults.is_empty() {
            return Err(first_faults(faults));
        }
        if baseline.is_none() && files.iter().all(|file| file.batches.is_empty()) {
            let fault = "*.sql: the files have no statement to run: a script needs at least one";
            return Err(vec![fault.into()]);
        }
        let running: BTreeSet<_> = files.iter().map(|file| &file.name).collect();
        let skipped = all.keys().filter(|name| !running.contains(name)).cloned().collect();
        let contents = all.iter().map(|(name, bytes)| (name.clone(), bytes.as_ref()));
        let values = given.iter().map(|(name, value)| (format!("${name}.sql"), value.as_bytes()));
        let list = listed.iter().zip(1..).map(|(name, at)| (format!("#{at}.sql"), name.as_bytes()));
        let baseline = baseline.map(|name| ("@.sql".to_owned(), name.as_bytes()));
        let sha256 = sha256(contents.chain(values).chain(list).chain(baseline));
        Ok(Self { files, skipped, is_listed: !listed.is_empty(), sha256 })
    }
}

/// The number of files up to and including the baseline.
fn count_up_to(sequence: &[&str], baseline: &str) -> Result<usize, Vec<String>> {
    let is_it = |name: &&str| *name == baseline && names::kind(name) == FileKind::Migration;
    let fault = || {
        vec![format!(
            "the baseline {baseline} is none of the migrations: name the last file that the \
             database has already, or set no baseline"
        )]
    };
    sequence.iter().position(is_it).map(|at| at + 1).ok_or_else(fault)
}

fn by_name<'a, B: AsRef<[u8]>>(
    all: &'a BTreeMap<String, B>,
    others: &BTreeMap<String, B>,
) -> Result<Vec<&'a str>, Vec<String>> {
    let faults: Vec<_> =
        others.iter().filter_map(|(name, bytes)| names::other_file(name, bytes.as_ref())).collect();
    if !faults.is_empty() {
        return Err(faults);
    }
    let sequence = names::sequence(&all.keys().map(String::as_str).collect::<Vec<_>>())?;
    if sequence.is_empty() {
        let apart = if all.is_empty() { "" } else { " except undo files" };
        return Err(vec![format!("*.sql: no files found{apart}: a script needs at least one")]);
    }
    Ok(sequence)
}

fn by_list<'a, B>(
    all: &BTreeMap<String, B>,
    listed: &'a [String],
) -> Result<Vec<&'a str>, Vec<String>> {
    let mut seen = BTreeSet::new();
    let fault = |name: &'a String| match (all.contains_key(name), seen.insert(name)) {
        (false, _) => Some(format!(
            "{name} is in spec.script.configMap.files, but is no *.sql key of the ConfigMap: add \
             it there, or correct the name"
        )),
        (_, false) => Some(format!("{name} is in spec.script.configMap.files twice: remove one")),
        _ => None,
    };
    let faults: Vec<_> = listed.iter().filter_map(fault).collect();
    if faults.is_empty() { Ok(listed.iter().map(String::as_str).collect()) } else { Err(faults) }
}

pub(super) fn first_faults(mut faults: Vec<String>) -> Vec<String> {
    if faults.len() > MAX_FAULTS {
        faults.truncate(MAX_FAULTS);
        faults.push("there is more".into());
    }
    faults
}

/// Whether a file of this name belongs to a script: `*.sql` in any case, unless it begins with a
/// dot. Other files in the folder or ConfigMap, such as a README or those that a volume creates
/// itself, are ignored.
pub fn counts(name: &str) -> bool {
    let ending = name.len().checked_sub(".sql".len()).and_then(|at| name.get(at..));
    !name.starts_with('.') && ending.is_some_and(|ending| ending.eq_ignore_ascii_case(".sql"))
}

/// SHA-256 over the files that belong to the script, lower-case hex. For each file, in the order of
/// the bytes of the names, it covers the length of the name, the name, the length of the content,
/// and the content. Lengths are in bytes, as 64 bits, most significant byte first.
pub fn sha256<N: AsRef<str>, B: AsRef<[u8]>>(files: impl IntoIterator<Item = (N, B)>) -> String {
    let mut hash = Sha256::new();
    let files = files.into_iter().map(|(name, bytes)| (name.as_ref().to_owned(), bytes));
    for (name, bytes) in BTreeMap::from_iter(files.filter(|(name, _)| counts(name))) {
        for part in [name.as_bytes(), bytes.as_ref()] {
            hash.update((part.len() as u64).to_be_bytes());
            hash.update(part);
        }
    }
    hex(&hash.finalize())
}

/// Accepts names that a ConfigMap can have. Names that differ only in case are refused, since the
/// journal cannot tell them apart in most collations.
fn check_name(name: &str, new: bool) -> Result<(), String> {
    let word = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
    if !name.chars().all(word) || name.len() > MAX_NAME_LENGTH {
        return Err(format!(
            "{name}: a file name may have up to {MAX_NAME_LENGTH} letters, digits, '-', '_' and '.'"
        ));
    }
    if !new {
        return Err(format!("{name}: another file name differs only in case: rename one"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files(list: &[(&str, &str)]) -> Vec<(String, Vec<u8>)> {
        list.iter().map(|(name, text)| ((*name).to_owned(), text.as_bytes().to_vec())).collect()
    }

    #[test]
    fn files_run_in_the_order_of_their_names_and_others_do_not_count() {
        let script = ParsedScript::new(files(&[
            ("b.sql", "SELECT 2"),
            ("README.md", "GO 0"),
            ("A.SQL", "SELECT 1"),
            (".x.sql", "'"),
        ]));
        let names: Vec<_> = script.unwrap().files.into_iter().map(|file| file.name).collect();
        assert_eq!(names, ["A.SQL", "b.sql"]);
    }

    #[test]
    fn the_hash_is_of_names_and_contents_whatever_the_order_they_come_in() {
        // Computed with sha256sum from printf '\0\0\0\0\0\0\0\005a.sql\0\0\0\0\0\0\0\010SELECT 1'
        // and the same for b.sql.
        let expected = "28468b56b9814b0218842906745eefbfd39da1881a1920dca05f5c122c662f03";
        let one = files(&[("a.sql", "SELECT 1"), ("b.sql", "SELECT 2")]);
        assert_eq!(sha256(one.clone()), expected);
        let swapped = files(&[("b.sql", "SELECT 2"), ("a.sql", "SELECT 1"), ("notes", "x")]);
        assert_eq!(ParsedScript::new(swapped).unwrap().sha256, expected);
        let moved = files(&[("a.sql", "SELECT 1b.sql"), ("b.sql", "SELECT 2")]);
        assert_ne!(sha256(moved), expected);
        let map: BTreeMap<String, String> =
            [("a.sql".to_string(), "SELECT 1".to_string()), ("b.sql".into(), "SELECT 2".into())]
                .into();
        assert_eq!(sha256(&map), expected);
    }

    #[test]
    fn variables_last_from_file_to_file_and_change_the_hash() {
        let all = [
            ("V10__b.sql", "SELECT $(a)"),
            ("V9__a.sql", ":setvar A 1"),
            ("U9__a.sql", "SELECT '"),
        ];
        let plain = ParsedScript::new(all).unwrap();
        let given = ParsedScript::read(all, &[], &[("a".into(), "2".into())].into(), None).unwrap();
        assert_eq!(
            [&plain, &given].map(|it| it.files[1].batches[0].text.as_str()),
            ["SELECT 1", "SELECT 2"]
        );
        assert_ne!(plain.sha256, given.sha256);
        assert_eq!(plain.skipped, ["U9__a.sql"]);
    }

    #[test]
    fn a_list_decides_what_runs_whatever_the_names_say() {
        let all = [
            ("1_a.sql", "SELECT 1"),
            ("1_a_down.sql", "SELECT 2"),
            ("2.env.test.sql", "SELECT '"),
            ("1_a.sql.conf", "shouldExecute=false"),
        ];
        let read = |listed: &str| {
            let listed: Vec<_> = listed.split(' ').map(String::from).collect();
            ParsedScript::read(all, &listed, &BTreeMap::new(), None)
        };
        let script = read("1_a_down.sql 1_a.sql").unwrap();
        let names: Vec<_> = script.files.iter().map(|file| &file.name).collect();
        assert_eq!(names, ["1_a_down.sql", "1_a.sql"]);
        assert_eq!(script.skipped, ["2.env.test.sql"]);
        assert_ne!(script.sha256, read("1_a.sql 1_a_down.sql").unwrap().sha256);
        assert!(read("1_A.sql").unwrap_err()[0].contains("is no *.sql key"));
        assert!(read("1_a.sql 1_a.sql").unwrap_err()[0].contains("twice"));
        assert!(ParsedScript::new(all).unwrap_err()[0].starts_with("1_a.sql.conf: "));
    }

    #[test]
    fn a_script_without_a_statement_is_refused() {
        let empty = [("a.sql", "-- later\nGO\n"), ("b.sql", "")];
        assert!(ParsedScript::new(empty).unwrap_err()[0].contains("no statement to run"));
        assert!(ParsedScript::new([empty[0], ("b.sql", "SELECT 1")]).is_ok());
    }

    #[test]
    fn migrations_up_to_the_baseline_are_not_checked_and_it_has_to_be_one_of_them() {
        let all =
            [("1.sql", ":setvar a 1\nALTER DATABASE d SET SINGLE_USER"), ("2.sql", "SELECT $(a)")];
        let read = |baseline| ParsedScript::read(all, &[], &BTreeMap::new(), baseline);
        assert!(read(None).is_err());
        assert_eq!(read(Some("1.sql")).unwrap().files[1].batches[0].text, "SELECT 1");
        assert_ne!(read(Some("1.sql")).unwrap().sha256, read(Some("2.sql")).unwrap().sha256);
        assert!(read(Some("3.sql")).unwrap_err()[0].contains("none of the migrations"));
    }

    #[test]
    fn a_hash_of_a_file_is_what_sha256sum_prints() {
        let script = ParsedScript::new(files(&[("a.sql", "SELECT 1\n")])).unwrap();
        assert_eq!(
            script.files[0].sha256,
            "a0a22c9dfa428cdce6fb3e58a40d4052335e17e5fbe42efc2f17f9ca813be62c"
        );
    }

    #[test]
    fn every_file_that_cannot_be_run_is_named() {
        let long = format!("{}.sql", "x".repeat(250));
        let bad = [
            ("a.sql", "SELECT '"),
            ("b.sql", "SELECT 1"),
            ("B.SQL", "SELECT 1"),
            ("ä.sql", "SELECT 1"),
            (&long, ""),
        ];
        let listed = [0, 2, 1, 3, 4].map(|at| bad[at].0.to_owned());
        let faults = ParsedScript::read(files(&bad), &listed, &BTreeMap::new(), None).unwrap_err();
        assert_eq!(faults.len(), 4, "{faults:#?}");
        assert!(faults[0].starts_with("a.sql:1: unterminated string"), "{faults:#?}");
        assert!(
            faults[1].starts_with("b.sql: another file name differs only in case"),
            "{faults:#?}"
        );
        let none = ParsedScript::new(files(&[("readme", "")])).unwrap_err();
        assert_eq!(none[0], "*.sql: no files found: a script needs at least one");
    }
}
