//! Which migrations a database has had, and which files of a script are therefore still to run
//! (docs/guides/scripts.md, "The database remembers its migrations").
//!
//! Production gets a stage's data only by a switch, which follows a script that has succeeded or
//! that a person has finished. So every entry of another attempt stands for a migration that the
//! database has had, whatever state the entry shows.

use super::{
    File, FileKind, JOURNAL, ParsedScript,
    files::first_faults,
    names::{self, Version},
};
use crate::{
    model::{migration::property, name::literal},
    sql::catalog,
};
use std::collections::{BTreeMap, BTreeSet};
use tiberius::Row;

/// How far the runner has come with a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display, strum::EnumString)]
#[strum(serialize_all = "lowercase")]
pub(super) enum FileState {
    Planned,
    Started,
    Done,
}

#[derive(Clone, Debug)]
struct JournalEntry {
    file: String,
    attempt: String,
    sha256: String,
    /// `None`: the value is not the runner's.
    state: Option<FileState>,
}

/// The journal of one database, by the lower-case names of its extended properties.
#[derive(Clone, Debug, Default)]
pub struct History(BTreeMap<String, JournalEntry>);

impl History {
    /// Reads the journal of the session's database.
    pub fn query() -> String {
        let condition =
            format!("p.class = 0 AND LEFT(p.name, {}) = {}", JOURNAL.len(), literal(JOURNAL));
        let entries = catalog::readable("sys.extended_properties AS p", &condition);
        format!("SELECT p.name, CAST(p.value AS nvarchar(4000)) AS entry FROM {entries};")
    }

    /// Errors: the answer to [`Self::query`] has no row, so the journal is unknown.
    pub fn read(rows: &[Row]) -> Result<Self, String> {
        if rows.is_empty() {
            return Err(catalog::EMPTY.into());
        }
        let text = |row: &Row, at: usize| Some(row.try_get::<&str, _>(at).ok()??.to_owned());
        let entry = |row| Some((text(row, 0)?, text(row, 1).unwrap_or_default()));
        Ok(Self::of(rows.iter().filter_map(entry)))
    }

    fn of(properties: impl Iterator<Item = (String, String)>) -> Self {
        let entry = |(name, value): (String, String)| {
            let mut words = value.split(' ').map(str::to_owned);
            let entry = JournalEntry {
                file: name.get(JOURNAL.len()..).unwrap_or_default().into(),
                attempt: words.next().unwrap_or_default(),
                sha256: words.next().unwrap_or_default(),
                state: words.next().and_then(|word| word.parse().ok()),
            };
            (name.to_ascii_lowercase(), entry)
        };
        Self(properties.map(entry).collect())
    }

    fn entry(&self, file: &File) -> Option<&JournalEntry> {
        self.0.get(&property(&file.name).to_ascii_lowercase())
    }

    /// How far this attempt has come with a file, and whether the file is still the same.
    pub(super) fn progress(&self, file: &File, attempt: &str) -> Option<(FileState, bool)> {
        let entry = self.entry(file).filter(|entry| entry.attempt == attempt)?;
        Some((entry.state.unwrap_or(FileState::Started), file.has_hash(&entry.sha256)))
    }

    /// The journal as it was before this attempt wrote to it.
    pub(super) fn before(&self, attempt: &str) -> Self {
        let mut earlier = self.clone();
        earlier.0.retain(|_, entry| entry.attempt != attempt);
        earlier
    }

    /// The files that a release has to run, in their order. Errors: a sentence for each of the
    /// first files that do not fit the history.
    pub fn pending<'a>(&self, script: &'a ParsedScript) -> Result<Vec<&'a File>, Vec<String>> {
        let faults = self.conflicts(script);
        if !faults.is_empty() {
            return Err(first_faults(faults));
        }
        let is_pending = |file: &&File| match file.kind {
            FileKind::Baseline => false,
            FileKind::Migration => self.entry(file).is_none(),
            FileKind::Repeatable => self.entry(file).is_none_or(|entry| {
                entry.state != Some(FileState::Done) || !file.has_hash(&entry.sha256)
            }),
            FileKind::Callback => true,
        };
        Ok(script.files.iter().filter(is_pending).collect())
    }

    fn conflicts(&self, script: &ParsedScript) -> Vec<String> {
        let migrations: Vec<_> =
            script.files.iter().filter(|file| file.kind == FileKind::Migration).collect();
        let last_run = migrations.iter().rposition(|file| self.entry(file).is_some());
        let newest = self.newest_versions();
        let absent = self.absent_files(script);
        let conflict = |(at, file): (usize, &&File)| {
            let name = &file.name;
            if let Some(entry) = self.entry(file) {
                // A person has finished a file that is not done, and may have corrected it.
                let is_changed =
                    entry.state == Some(FileState::Done) && !file.has_hash(&entry.sha256);
                return is_changed.then(|| {
                    format!(
                        "{name} was changed after it had run: undo the change, and put new \
                         statements into a file with a new name"
                    )
                });
            }
            let earlier = file.hashes().find_map(|hash| absent.get(hash));
            if let Some(earlier) = earlier.filter(|_| !file.batches.is_empty()) {
                return Some(format!(
                    "{name} has the content of {earlier}, which has run: if it is that file \
                     under another name, set the baseline to the last file that has run; if it is \
                     a new migration, add a comment to it"
                ));
            }
            let in_folder = last_run.filter(|last| at < *last).and_then(|at| migrations.get(at));
            let by_version = names::version(name).filter(|_| !script.is_listed).and_then(|own| {
                let (latest, name) = newest.get(own.tool)?;
                (own <= *latest).then_some(*name)
            });
            let later = in_folder.map(|file| file.name.as_str()).or(by_version)?;
            Some(format!(
                "{name} has not run, but does not come after {later}, which has: give it a later \
                 name; if the database has it already, set the baseline to it"
            ))
        };
        migrations.iter().enumerate().filter_map(conflict).collect()
    }

    /// For each tool whose names have versions, the last one that has run, with its file.
    fn newest_versions(&self) -> BTreeMap<&'static str, (Version, &str)> {
        let all = self.0.values().filter_map(|it| Some((names::version(&it.file)?, &*it.file)));
        BTreeSet::from_iter(all).into_iter().map(|last| (last.0.tool, last)).collect()
    }

    /// The files that have run and are not in the script, by their hashes.
    fn absent_files(&self, script: &ParsedScript) -> BTreeMap<&str, &str> {
        let present: BTreeSet<_> =
            script.files.iter().map(|file| property(&file.name).to_ascii_lowercase()).collect();
        let absent = self.0.iter().filter(|(name, _)| !present.contains(*name));
        absent.map(|(_, entry)| (entry.sha256.as_str(), entry.file.as_str())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `a=2` is file `a.sql` with another content than `a`, and `a=b` has the content of `b`.
    fn script(files: &str, baseline: Option<&str>) -> ParsedScript {
        let file = |word: &str| {
            let (stem, content) = word.split_once('=').unwrap_or((word, word));
            (format!("{stem}.sql"), format!("SELECT '{content}'\n"))
        };
        ParsedScript::read(files.split(' ').map(file), &[], &BTreeMap::new(), baseline).unwrap()
    }

    fn after(script: &ParsedScript, state: &str) -> History {
        let entry = |file: &File| (property(&file.name), format!("u/1 {} {state}", file.sha256));
        History::of(script.files.iter().map(entry))
    }

    fn pending(history: &History, script: &ParsedScript) -> String {
        match history.pending(script) {
            Ok(files) => {
                Vec::from_iter(files.iter().map(|it| it.name.replace(".sql", ""))).join(" ")
            }
            Err(faults) => format!("refused: {}", faults.join("; ")),
        }
    }

    #[test]
    fn only_what_a_database_has_not_had_is_pending() {
        for (ran, folder, expected) in [
            ("1_a 2_b", "1_a 2_b 3_c", "3_c"),
            ("1_a 2_b", "1_a 2_b", ""),
            ("1_a 2_b", "2_b 3_c", "3_c"),
            ("1_a 2_b", "1_A=1_a 2_b", ""),
            // A folder for each release, which counts from 1 again.
            ("1_a 2_b", "1_c 2_d", "1_c 2_d"),
            ("V1__a R__v R__w", "V1__a R__v=2 R__w", "R__v"),
            ("V1__a R__v", "V1__a V2__b R__v", "V2__b"),
            ("beforeMigrate V1__a", "beforeMigrate V1__a V2__b", "beforeMigrate V2__b"),
            (
                "1_a Script.PostDeployment",
                "1_a 2_b Script.PostDeployment=2",
                "2_b Script.PostDeployment",
            ),
            ("20240101_a.up", "V1__b", "V1__b"),
        ] {
            let history = after(&script(ran, None), "done");
            assert_eq!(pending(&history, &script(folder, None)), expected, "{ran}; {folder}");
        }
    }

    #[test]
    fn a_changed_renamed_or_late_file_is_refused() {
        for (ran, folder, expected) in [
            ("1_a 2_b", "1_a=2 2_b 3_c", "1_a.sql was changed"),
            ("1_a 3_c", "1_a 2_b 3_c", "2_b.sql has not run, but does not come after 3_c.sql"),
            ("V1__a V10__c", "V2__b", "does not come after V10__c.sql"),
            ("V2__a", "V2.0__b", "does not come after V2__a.sql"),
            ("10_a.up", "9_b.up", "does not come after 10_a.up.sql"),
            ("1_a 2_b", "01_a=1_a 02_b=2_b", "01_a.sql has the content of 1_a.sql"),
        ] {
            let found = pending(&after(&script(ran, None), "done"), &script(folder, None));
            assert!(found.starts_with("refused") && found.contains(expected), "{folder}: {found}");
        }
    }

    #[test]
    fn a_baseline_stands_for_the_migrations_from_before_the_history() {
        let folder = "beforeMigrate V1__a V2__b V3__c V4__d R__v";
        let with_baseline = script(folder, Some("V2__b.sql"));
        assert_eq!(pending(&History::default(), &with_baseline), "beforeMigrate V3__c V4__d R__v");
        let late = after(&script("V3__c", None), "done");
        assert_eq!(pending(&late, &with_baseline), "beforeMigrate V4__d R__v");
        assert!(pending(&late, &script(folder, None)).contains("set the baseline"));
    }

    #[test]
    fn files_that_a_person_has_finished_count_as_run_whatever_they_say_now() {
        for state in ["planned", "started", "something else"] {
            let history = after(&script("V1__a V2__b R__v", None), state);
            let corrected = script("V1__a=2 V2__b V3__c R__v", None);
            assert_eq!(pending(&history, &corrected), "V3__c R__v");
        }
    }

    #[test]
    fn a_file_is_the_same_however_it_is_saved() {
        let long = format!("1_{}.sql", "x".repeat(200));
        let parsed = |bytes: &[u8]| ParsedScript::new([(&long, bytes)]).unwrap();
        let windows = "\u{feff}SELECT 1\r\nGO\r\n";
        let wide = Vec::from_iter(windows.encode_utf16().flat_map(u16::to_le_bytes));
        let forms = [b"SELECT 1\nGO\n", windows.as_bytes(), &wide].map(parsed);
        for (first, second) in forms.iter().zip(forms.iter().cycle().skip(1)) {
            assert_eq!(pending(&after(first, "done"), second), "");
        }
        // Up to format 5, an entry has the hash of the bytes.
        let of_bytes = crate::sql::hex(&<sha2::Sha256 as sha2::Digest>::digest(windows));
        let old = History::of([(property(&long), format!("u/1 {of_bytes} done"))].into_iter());
        assert_eq!(pending(&old, &parsed(windows.as_bytes())), "");
    }
}
