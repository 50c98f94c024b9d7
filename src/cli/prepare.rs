//! `quorate prepare`: runs in an init container and writes `mssql.conf` to the data volume. The SQL
//! Server image needs a configuration that it can write to, and a mounted ConfigMap is read-only
//! (SQL Server docs, "Deploy SQL Server Linux containers on Kubernetes with StatefulSets").

use crate::sql::statement::upload::IMPORT;
use std::{
    collections::BTreeMap,
    fs, io,
    os::unix::fs::{OpenOptionsExt, PermissionsExt},
    path::Path,
};

/// The user and the group of SQL Server may read and write the file.
const FILE_MODE: u32 = 0o660;

/// The text of `mssql.conf`. If a setting is given several times, the last value counts. Errors
/// name the setting.
fn configuration(settings: &[String]) -> Result<String, String> {
    let mut sections: BTreeMap<&str, BTreeMap<&str, &str>> = BTreeMap::new();
    for setting in settings {
        let (key, value) = setting
            .split_once('=')
            .ok_or_else(|| format!("--set {setting:?}: expected section.key=value"))?;
        let (section, name) = key.split_once('.').ok_or_else(|| {
            format!("--set {setting:?}: {key:?} has no section, as in memory.memorylimitmb")
        })?;
        let word = |text: &str| {
            !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        };
        if !word(section) || !word(name) || value.chars().any(char::is_control) {
            return Err(format!(
                "--set {setting:?}: invalid section or key, or control characters in the value"
            ));
        }
        let keys = sections.entry(first_spelling(&sections, section)).or_default();
        keys.insert(first_spelling(keys, name), value);
    }
    let section = |(name, keys): (&&str, &BTreeMap<&str, &str>)| {
        let lines: Vec<_> = keys.iter().map(|(key, value)| format!("{key} = {value}\n")).collect();
        format!("[{name}]\n{}", lines.concat())
    };
    Ok(sections.iter().map(section).collect::<Vec<_>>().join("\n"))
}

fn first_spelling<'a, V>(known: &BTreeMap<&'a str, V>, name: &'a str) -> &'a str {
    known.keys().find(|key| key.eq_ignore_ascii_case(name)).unwrap_or(&name)
}

/// Writes `mssql.conf` into the folder `to`. Errors name the file.
pub fn prepare(to: &Path, settings: &[String]) -> Result<String, String> {
    let text = configuration(settings)?;
    let file = to.join("mssql.conf");
    write(&file, text.as_bytes()).map_err(|error| format!("{}: {error}", file.display()))?;
    let socket = std::net::UdpSocket::bind((std::net::Ipv6Addr::UNSPECIFIED, 0));
    Ok(format!("wrote {}{}", file.display(), socket.err().map_or("", |error| ipv6_hint(&error))))
}

/// On a kernel without IPv6, SQL Server may not reach a partner by its name (SQL Server docs, "Known
/// issues", "Network").
fn ipv6_hint(error: &io::Error) -> &'static str {
    /// `EAFNOSUPPORT` on Linux.
    const NO_SUCH_FAMILY: i32 = 97;
    match error.raw_os_error() {
        Some(NO_SUCH_FAMILY) => {
            "\nThe kernel of this node has no IPv6, so this replica may be unable to join its group. \
             To fix: boot the node without ipv6.disable=1, and disable IPv6 with sysctl instead"
        }
        _ => "",
    }
}

/// Puts these CAs where SQL Server looks for those of S3 servers (SQL Server docs, "Back up to URL
/// for S3-compatible object storage", Linux support), in place of those from the last start. Files
/// of others stay.
pub fn trust(to: &Path, certificates: &[String]) -> Result<(), String> {
    const OURS: &str = "quorate-";
    let folder = to.join("security/ca-certificates");
    let replace = || {
        let there = fs::read_dir(&folder).into_iter().flatten().flatten();
        for old in there.filter(|file| file.file_name().to_string_lossy().starts_with(OURS)) {
            fs::remove_file(old.path())?;
        }
        certificates.iter().enumerate().try_for_each(|(number, certificate)| {
            fs::create_dir_all(&folder)?;
            write(&folder.join(format!("{OURS}{number}.crt")), certificate.as_bytes())
        })
    };
    replace().map_err(|error| format!("{}: {error}", folder.display()))
}

/// Removes the files of a `kubectl quorate import` whose pod was lost. SQL Server starts all the
/// same if that fails.
pub fn remove_uploads(to: &Path) {
    let _ = fs::remove_dir_all(to.join(IMPORT));
}

/// Replaces a file atomically: a SQL Server that starts meanwhile reads either the old file or the
/// new one.
fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let new = path.with_extension("new");
    // Anything found here was left by an earlier attempt, or by a user who had access to the
    // instance.
    for there in [&new, path] {
        match fs::symlink_metadata(there) {
            Ok(found) if found.is_dir() => fs::remove_dir_all(there)?,
            Ok(_) if there == new => fs::remove_file(there)?,
            _ => {}
        }
    }
    let mut file =
        fs::OpenOptions::new().write(true).create_new(true).mode(FILE_MODE).open(&new)?;
    io::Write::write_all(&mut file, bytes)?;
    file.set_permissions(fs::Permissions::from_mode(FILE_MODE))?;
    file.sync_all()?;
    fs::rename(&new, path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn authorities_of_the_last_start_are_replaced_and_those_of_others_stay() {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("security/ca-certificates");
        trust(root.path(), &["one".into(), "two".into()]).unwrap();
        fs::write(folder.join("theirs.crt"), "theirs").unwrap();
        trust(root.path(), &["three".into()]).unwrap();
        let mut left: Vec<_> = fs::read_dir(folder)
            .unwrap()
            .map(|file| fs::read(file.unwrap().path()).unwrap())
            .collect();
        left.sort();
        assert_eq!(left, [b"theirs".as_slice(), b"three"]);
    }

    #[test]
    fn settings_stand_in_their_sections_and_the_last_value_counts() {
        let settings = [
            "network.tcpport=1",
            "memory.memorylimitmb=2048",
            "Network.TcpPort=1433",
            "network.ipaddress=",
        ];
        let text = configuration(&settings.map(String::from)).unwrap();
        assert_eq!(
            text,
            "[memory]\nmemorylimitmb = 2048\n\n[network]\nipaddress = \ntcpport = 1433\n"
        );
    }

    #[test]
    fn a_setting_that_cannot_be_is_named() {
        for bad in ["x", "a.b", "=1", "a.b=c\nd", "a b.c=1", ".a=1"] {
            let error = configuration(&[bad.into()]).unwrap_err();
            assert!(error.contains(&format!("{bad:?}")), "{error}");
        }
    }

    #[test]
    fn whatever_lies_in_the_way_of_the_file_is_replaced() {
        let to = tempfile::tempdir().unwrap();
        fs::create_dir_all(to.path().join("mssql.new/in/the/way")).unwrap();
        fs::create_dir_all(to.path().join("mssql.conf/in/the/way")).unwrap();
        prepare(to.path(), &["a.b=1".into()]).unwrap();
        prepare(to.path(), &["a.b=2".into()]).unwrap();
        let file = to.path().join("mssql.conf");
        assert_eq!(fs::read_to_string(&file).unwrap(), "[a]\nb = 2\n");
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, FILE_MODE);
    }
}
