//! Reads a folder of migrations into the keys of a ConfigMap, and checks them as Preflight will.

use crate::sql::script::{ParsedScript, counts};
use k8s_openapi::{ByteString, api::core::v1::ConfigMap};
use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

/// What a ConfigMap can hold.
const MAX_CONFIG_MAP_BYTES: usize = 1 << 20;
/// Prisma gives each migration a folder, and every file this name.
const PRISMA_FILE: &str = "migration.sql";

/// A ConfigMap without metadata, and its keys in the order in which they run. `listed` and
/// `variables` are those of `spec.script.configMap`.
pub fn read(
    folder: &Path,
    listed: &[String],
    variables: &BTreeMap<String, String>,
) -> Result<(ConfigMap, Vec<String>), String> {
    let mut paths = BTreeMap::<String, PathBuf>::new();
    let mut files = BTreeMap::new();
    for path in files_in(folder)? {
        let key = key_of(&path);
        if let Some(other) = paths.insert(key.clone(), path.clone()).filter(|_| counts(&key)) {
            return Err(format!(
                "{} and {} would both be {key} in the ConfigMap; rename one",
                other.display(),
                path.display()
            ));
        }
        files.insert(key, fs::read(&path).map_err(|error| format!("{}: {error}", path.display()))?);
    }
    let script = ParsedScript::read(&files, listed, variables).map_err(|faults| {
        format!(
            "Preflight would refuse the files in {}: {}. This command sets \
             spec.script.configMap.files by --file, and its variables by --variable",
            folder.display(),
            faults.join("; ")
        )
    })?;
    files.retain(|key, _| counts(key));
    if files.values().map(Vec::len).sum::<usize>() > MAX_CONFIG_MAP_BYTES {
        return Err(format!(
            "the files in {} exceed the 1 MiB of a ConfigMap; include only the new migrations, or \
             run your own Job (docs/guides/scripts.md)",
            folder.display()
        ));
    }
    let mut config_map = ConfigMap::default();
    for (key, bytes) in files {
        // Not every YAML parser keeps carriage returns and other control characters in a text.
        let is_plain = |text: &&str| text.chars().all(|c| !c.is_control() || "\n\t".contains(c));
        if let Some(text) = str::from_utf8(&bytes).ok().filter(is_plain) {
            config_map.data.get_or_insert_default().insert(key, text.into());
        } else {
            config_map.binary_data.get_or_insert_default().insert(key, ByteString(bytes));
        }
    }
    Ok((config_map, script.files.into_iter().map(|file| file.name).collect()))
}

/// The files of a folder and of its subfolders, without hidden ones.
fn files_in(folder: &Path) -> Result<Vec<PathBuf>, String> {
    let failed = |error: std::io::Error| format!("{}: {error}", folder.display());
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        if name_of(&path).starts_with('.') {
            continue;
        }
        if path.is_dir() {
            files.extend(files_in(&path)?);
        } else {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into()
}

/// A key may have only letters, digits, `-`, `_` and `.`.
fn key_of(path: &Path) -> String {
    let name = match (name_of(path), path.parent()) {
        (name, Some(folder)) if name == PRISMA_FILE && folder.file_name().is_some() => {
            format!("{}.sql", name_of(folder))
        }
        (name, _) => name,
    };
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
        read(folder.path(), &[], &BTreeMap::new())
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
            (&[("a/1.sql", one), ("b/1.sql", one)][..], "would both be 1.sql"),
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
