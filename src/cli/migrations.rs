//! Reads a folder of migrations into the keys of a ConfigMap, and checks them as Preflight will.

use crate::sql::script::{
    FileKind, ParsedScript, counts,
    folders::{self, Folder},
    other_file,
};
use k8s_openapi::{ByteString, api::core::v1::ConfigMap};
use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

/// What a ConfigMap can hold.
const MAX_CONFIG_MAP_BYTES: usize = 1 << 20;
/// The most files and subfolders, and the most bytes, in a folder of migrations. Files that do not
/// run count, too, because they are read.
const MAX_FOLDER_ENTRIES: usize = 20_000;
const MAX_FOLDER_BYTES: u64 = 64 << 20;
/// Prisma gives each migration a folder, and every file this name.
const PRISMA_FILE: &str = "migration.sql";

pub struct Migrations {
    /// It has no metadata.
    pub config_map: ConfigMap,
    /// Its keys, in the order in which they run.
    pub order: Vec<String>,
    /// `spec.script.configMap.files`. Empty: the keys say what runs, and when.
    pub listed: Vec<String>,
    /// `spec.script.configMap.baseline`
    pub baseline: Option<String>,
    /// What `status.script.sha256` will be.
    pub sha256: String,
}

/// A file of the folder.
struct MigrationFile {
    path: PathBuf,
    /// The subfolders that it is in.
    folder: Folder,
    /// Its name, as a key can have it.
    name: String,
    /// Its key in the ConfigMap.
    key: String,
}

/// `listed`, `variables` and `baseline` are those of `spec.script.configMap`. A file may be listed by its key,
/// or by its path in the folder.
pub fn read(
    folder: &Path,
    listed: &[String],
    variables: &BTreeMap<String, String>,
    baseline: Option<&String>,
) -> Result<Migrations, String> {
    let sources = sources(folder)?;
    let keys = BTreeMap::from_iter(sources.iter().map(|it| (it.path.as_path(), &it.key)));
    let key = |name: &String| {
        let found = keys.get(folder.join(name).as_path()).or(keys.get(Path::new(name)));
        found.map_or(name, |key| key).clone()
    };
    let mut files = BTreeMap::new();
    for MigrationFile { path, key, .. } in &sources {
        let bytes = fs::read(path).map_err(|error| format!("{}: {error}", path.display()))?;
        files.insert(key.clone(), bytes);
    }
    let scripts = files.iter().filter(|(key, _)| counts(key));
    if scripts.map(|(_, bytes)| bytes.len()).sum::<usize>() > MAX_CONFIG_MAP_BYTES {
        return Err(format!(
            "the files in {} exceed the 1 MiB of a ConfigMap; leave out those that have run, or \
             run your own Job (docs/guides/scripts.md)",
            folder.display()
        ));
    }
    let listed = match listed {
        [] => by_folders(&sources, &files).map_err(|faults| {
            format!(
                "the order of the files in {} is in doubt: {}. To fix: name only the folder that is \
                 to run, or list the files in order, each with --file and its path",
                folder.display(),
                faults.join("; ")
            )
        })?,
        _ => listed.iter().map(key).collect(),
    };
    let baseline = baseline.map(key);
    let script =
        ParsedScript::read(&files, &listed, variables, baseline.as_deref()).map_err(|faults| {
            format!(
                "Preflight would refuse the files in {}: {}. This command sets \
             spec.script.configMap.files by --file, and its variables by --variable",
                folder.display(),
                faults.join("; ")
            )
        })?;
    files.retain(|key, _| counts(key));
    let mut config_map = ConfigMap::default();
    for (key, bytes) in files {
        if let Some(text) = str::from_utf8(&bytes).ok().filter(|text| is_plain(text)) {
            config_map.data.get_or_insert_default().insert(key, text.into());
        } else {
            config_map.binary_data.get_or_insert_default().insert(key, ByteString(bytes));
        }
    }
    let running = script.files.into_iter().filter(|file| file.kind != FileKind::Baseline);
    let order = running.map(|file| file.name).collect();
    Ok(Migrations { config_map, order, listed, baseline, sha256: script.sha256 })
}

/// Whether every YAML parser keeps a text as it is. Carriage returns, other control characters and
/// Unicode's line separators would be changed or refused, and so would a first line that is indented.
fn is_plain(text: &str) -> bool {
    let is_odd = |c: char| c.is_control() || "\u{2028}\u{2029}\u{feff}\u{fffe}\u{ffff}".contains(c);
    !text.starts_with(char::is_whitespace) && text.chars().all(|c| !is_odd(c) || "\n\t".contains(c))
}

/// The keys that run, if subfolders decide their order. A ConfigMap has no folders, so Preflight
/// could not tell.
fn by_folders(
    sources: &[MigrationFile],
    files: &BTreeMap<String, Vec<u8>>,
) -> Result<Vec<String>, Vec<String>> {
    let scripts = || sources.iter().filter(|it| counts(&it.name));
    if folders::are_ignored(scripts().map(|it| it.name.as_str()))
        || scripts().all(|it| it.folder.is_empty())
    {
        return Ok(vec![]);
    }
    let faults: Vec<_> = files.iter().filter_map(|(name, bytes)| other_file(name, bytes)).collect();
    if !faults.is_empty() {
        return Err(faults);
    }
    let mut names = BTreeMap::<Folder, Vec<&str>>::new();
    for source in scripts() {
        names.entry(source.folder.clone()).or_default().push(&source.name);
    }
    let keys = BTreeMap::from_iter(scripts().map(|it| ((&it.folder, it.name.as_str()), &it.key)));
    let key = |place| keys.get(&place).copied().cloned();
    let running = folders::sequence_in(&names)?.into_iter().filter_map(key);
    Ok(if names.len() > 1 { running.collect() } else { vec![] })
}

/// The files with their keys. A name that several folders have gets its folders in front.
fn sources(top: &Path) -> Result<Vec<MigrationFile>, String> {
    let mut sources: Vec<_> = files_in(top)?.into_iter().map(|path| source(top, path)).collect();
    let mut uses = BTreeMap::<_, usize>::new();
    for source in &sources {
        *uses.entry(source.name.to_ascii_lowercase()).or_default() += 1;
    }
    if !folders::are_ignored(sources.iter().map(|it| it.name.as_str())) {
        for source in sources.iter_mut().filter(|it| counts(&it.name)) {
            if uses.get(&source.name.to_ascii_lowercase()) > Some(&1) {
                source.key = as_key(
                    &[&source.folder[..], std::slice::from_ref(&source.name)].concat().join("_"),
                );
            }
        }
    }
    let mut paths = BTreeMap::new();
    for MigrationFile { path, key, .. } in sources.iter().filter(|it| counts(&it.key)) {
        if let Some(other) = paths.insert(key, path) {
            return Err(format!(
                "{} and {} would both be {key} in the ConfigMap; rename one",
                other.display(),
                path.display()
            ));
        }
    }
    Ok(sources)
}

fn source(top: &Path, path: PathBuf) -> MigrationFile {
    let within = path.strip_prefix(top).ok().and_then(Path::parent);
    let mut folder: Folder =
        within.into_iter().flatten().map(|it| it.to_string_lossy().into()).collect();
    let name = match (name_of(&path), path.parent()) {
        (name, Some(parent)) if name == PRISMA_FILE && parent.file_name().is_some() => {
            folder.pop();
            format!("{}.sql", name_of(parent))
        }
        (name, _) => name,
    };
    MigrationFile { path, folder, name: as_key(&name), key: as_key(&name) }
}

/// The files of a folder and of its subfolders, without hidden ones. None of them is read yet.
fn files_in(top: &Path) -> Result<Vec<PathBuf>, String> {
    let (mut folders, mut files) = (vec![top.to_owned()], Vec::new());
    let (mut entries, mut bytes) = (0, 0);
    while let Some(folder) = folders.pop() {
        let failed = |error: std::io::Error| format!("{}: {error}", folder.display());
        for entry in fs::read_dir(&folder).map_err(failed)? {
            let path = entry.map_err(failed)?.path();
            if name_of(&path).starts_with('.') {
                continue;
            }
            let found = path.metadata().map_err(|error| format!("{}: {error}", path.display()))?;
            entries += 1;
            if found.is_dir() {
                folders.push(path);
            } else if found.is_file() {
                bytes += found.len();
                files.push(path);
            } else {
                return Err(format!("{} is not a regular file; remove it", path.display()));
            }
            if entries > MAX_FOLDER_ENTRIES || bytes > MAX_FOLDER_BYTES {
                return Err(format!(
                    "{} has more than {MAX_FOLDER_ENTRIES} files and folders, or more than {} MiB; \
                     name only the folder with the migrations",
                    top.display(),
                    MAX_FOLDER_BYTES >> 20
                ));
            }
        }
    }
    files.sort();
    Ok(files)
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into()
}

/// A key may have only letters, digits, `-`, `_` and `.`.
fn as_key(name: &str) -> String {
    name.replace(|c: char| !c.is_ascii_alphanumeric() && !"-_.".contains(c), "_")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_files(files: &[(&str, &[u8])]) -> Result<(ConfigMap, Vec<String>), String> {
        let folder = tempfile::tempdir().unwrap();
        for (name, bytes) in files {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, bytes).unwrap();
        }
        let read = read(folder.path(), &[], &BTreeMap::new(), None)?;
        // Preflight sees only the keys and the list.
        let keys = read.config_map.data.iter().flatten().map(|(key, text)| (key, text.as_bytes()));
        let keys = keys
            .chain(read.config_map.binary_data.iter().flatten().map(|(key, it)| (key, &it.0[..])));
        let checked = ParsedScript::read(keys, &read.listed, &BTreeMap::new(), None).unwrap();
        assert_eq!(Vec::from_iter(checked.files.into_iter().map(|it| it.name)), read.order);
        Ok((read.config_map, read.order))
    }

    #[test]
    fn a_folder_beyond_the_limits_is_refused_unread() {
        let folder = tempfile::tempdir().unwrap();
        let refusal = || read(folder.path(), &[], &BTreeMap::new(), None).err().unwrap();
        let dump = folder.path().join("dump.bak");
        fs::File::create(&dump).unwrap().set_len(1 << 40).unwrap();
        assert!(refusal().contains("more than 64 MiB"));
        fs::remove_file(dump).unwrap();
        for number in 0..=MAX_FOLDER_ENTRIES {
            fs::write(folder.path().join(format!("{number}.sql")), "").unwrap();
        }
        assert!(refusal().contains("more than 20000 files"));
    }

    #[test]
    fn folders_are_read_as_their_tools_lay_them_out() {
        for (names, keys) in [
            (
                &[
                    "20270102_total/migration.sql",
                    "20270101_invoice/migration.sql",
                    "migration_lock.toml",
                ][..],
                &["20270101_invoice.sql", "20270102_total.sql"][..],
            ),
            (
                &["V10__Add total.sql", "2027/V2__b.sql", ".git/x.sql", "README.md"],
                &["V2__b.sql", "V10__Add_total.sql"],
            ),
            (
                &["1.2/01_raise.sql", "1.1/02_set.sql", "1.10/01_last.sql", "1.1/01_add.sql"],
                &["01_add.sql", "02_set.sql", "01_raise.sql", "01_last.sql"],
            ),
            (
                &[
                    "2.0 Initial Scripts/a.sql",
                    "1.0 Schema Changes/b.sql",
                    "1.0 Schema Changes/a.sql",
                ],
                &["1.0_Schema_Changes_a.sql", "b.sql", "2.0_Initial_Scripts_a.sql"],
            ),
            (&["Sprint 10/1.sql", "Sprint 9/2.sql"], &["2.sql", "1.sql"]),
            (&["up/0002_b.sql", "up/0001_a.sql"], &["0001_a.sql", "0002_b.sql"]),
        ] {
            let files: Vec<_> = names.iter().map(|name| (*name, &b"SELECT 1;"[..])).collect();
            let (config_map, order) = read_files(&files).unwrap();
            assert_eq!(order, keys);
            assert_eq!(config_map.data.unwrap().len(), keys.len());
        }
    }

    #[test]
    fn a_file_from_windows_keeps_its_bytes() {
        let utf16: Vec<_> = "\u{feff}SELECT 1;".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let (config_map, _) =
            read_files(&[("1.sql", &utf16), ("2.sql", b"SELECT 'a\r\nb';")]).unwrap();
        let stored = config_map.binary_data.unwrap();
        assert_eq!(
            (&stored["1.sql"].0, &stored["2.sql"].0[..]),
            (&utf16, &b"SELECT 'a\r\nb';"[..])
        );
    }

    #[test]
    fn what_preflight_would_refuse_is_refused() {
        let one: &[u8] = b"SELECT 1;";
        for (files, why) in [
            (&[("a/V1__a.sql", one), ("b/V1__a.sql", one)][..], "would both be V1__a.sql"),
            (&[("up/0002_b.sql", one), ("runFirstAfterUp/0001_a.sql", one)], "which runs first"),
            (&[("1.sql", one), ("test/2.sql", one)], "folders ./ and test/"),
            (&[("up/1_a.sql", one), ("rollback/1_b.sql", one)], "folder rollback/ says"),
            (&[("up/1_a.sql", one), ("down/1_a.sql", one)], "folder down/ says"),
            (&[("1.1/1.sql", one), ("1.1/Undo Scripts/2.sql", one)], "may undo"),
            (&[("1_a/migration.sql", one), ("1_a/down.sql", one)], "may undo"),
            (&[("1.1/1.sql", one), ("1.2/2.sql", one), ("1.2/3_fill.py", one)], "only SQL"),
            (&[("V1__a.sql", one), ("V2__b.sql.txt", one)], "looks like a migration"),
            (&[("1_a.sql", one), ("2_b.sql ", one)], "looks like a migration"),
            (&[("1/1_a.sql", one), ("2/2_b.prc", one)], "looks like a migration"),
            (&[("V1__a.sql", one), ("flyway.conf", one)], "decide what Flyway runs"),
            (&[("1.sql", b"SELECT $(missing);")], "missing"),
            (&[("1.sql", b"DROP VIEW v;\nCREATE VIEW v AS SELECT 1 AS n;")], "put GO on a line"),
            (&[("README.md", one)], "no files found"),
        ] {
            let error = read_files(files).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
    }
}
