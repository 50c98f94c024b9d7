//! The list of password versions that an instance stores: `sa UID/N; operator UID/N; LOGIN UID/N`.
//! Each entry has the UID and resourceVersion of the Secret from which a password was set.
//!
//! A login that gets a new password appends its entry, so the last entry for a name counts.
//!
//! The list also remembers what the spec has given, so that Quorate takes away only that:
//! `LOGIN@DATABASE granted`. An entry whose access was taken away has the version `revoked`.

use super::{DatabaseName, LoginName};
use std::{collections::BTreeMap, fmt::Write as _};

/// The entry for the operator's own three logins.
pub const OPERATOR: &str = "operator";
pub const SEPARATOR: &str = "; ";
/// The version of a login, or of its database, that has left the spec and was closed for that.
pub const REVOKED: &str = "revoked";
/// The version of a database that the spec lists for a login.
pub const GRANTED: &str = "granted";
/// The version of a login's database that came with restored or copied data, and may be open or closed.
pub const INHERITED: &str = "inherited";

/// The name of a login's entry. Quorate knows its logins by these names, so no login may pass for
/// another one, or for [`OPERATOR`].
pub fn entry_name(login: &str) -> String {
    let is_plain = login.chars().all(|c| c.is_ascii_alphanumeric() || "_-.".contains(c))
        && !login.eq_ignore_ascii_case(OPERATOR);
    if is_plain {
        return login.into();
    }
    login.bytes().fold("#".into(), |mut name, byte| {
        let _ = write!(name, "{byte:02x}");
        name
    })
}

/// The name of the entry for a login's access to a database.
pub fn access_name(login: &LoginName, database: &DatabaseName) -> String {
    format!("{}@{}", entry_name(login.as_str()), entry_name(database.as_str()))
}

fn decode(name: &str) -> Option<String> {
    let Some(hex) = name.strip_prefix('#') else { return Some(name.into()) };
    let byte = |at: usize| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok();
    let bytes: Option<Vec<_>> = (0..hex.len()).step_by(2).map(byte).collect();
    String::from_utf8(bytes?).ok()
}

/// The login that an entry is for. `None` for [`OPERATOR`], and for access to a database.
pub fn login_of(entry_name: &str) -> Option<LoginName> {
    let is_login = entry_name != OPERATOR && !entry_name.contains('@');
    LoginName::new(decode(entry_name).filter(|_| is_login)?).ok()
}

/// The entries about access, without the versions of passwords. They go with the logins into a group's
/// backups and its next version, so that listing the access again gives it back there, too.
pub fn inherited(list: Option<&str>) -> String {
    let entry = |(name, version): (&str, &str)| match access_of(name) {
        Some(_) if version == GRANTED => Some(format!("{name} {GRANTED}")),
        Some(_) => Some(format!("{name} {INHERITED}")),
        None => (version == REVOKED).then(|| format!("{name} {REVOKED}")),
    };
    Vec::from_iter(by_name(list).into_iter().filter_map(entry)).join(SEPARATOR)
}

/// Such entries for databases that go back in time, where any of them may have been closed.
pub fn for_earlier_data(inherited: &str) -> String {
    inherited.replace(&format!(" {GRANTED}"), &format!(" {INHERITED}"))
}

/// The reverse of [`access_name`].
pub fn access_of(entry_name: &str) -> Option<(LoginName, DatabaseName)> {
    let (login, database) = entry_name.split_once('@')?;
    Some((login_of(login)?, DatabaseName::new(decode(database)?).ok()?))
}

/// The names and versions of a list, in their order.
pub fn entries(list: &str) -> impl Iterator<Item = (&str, &str)> {
    list.split(SEPARATOR).filter_map(|entry| entry.split_once(' '))
}

/// The version that counts for each name.
pub fn by_name(list: Option<&str>) -> BTreeMap<&str, &str> {
    let mut versions = BTreeMap::new();
    for (name, version) in entries(list.unwrap_or_default()) {
        versions.insert(name, version);
    }
    versions
}

/// The names whose version in `stored` is the one in `wanted`.
pub fn up_to_date<'a>(wanted: &'a str, stored: Option<&str>) -> Vec<&'a str> {
    let stored = by_name(stored);
    let same = entries(wanted).filter(|(name, version)| stored.get(name) == Some(version));
    same.map(|(name, _)| name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_login_has_an_entry_of_its_own() {
        for login in ["sa", "app", "operator", "Operator", "a b; sa", "#61", "Zoë"] {
            let name = entry_name(login);
            assert!(name != OPERATOR && !name.contains([' ', ';']), "{name}");
            assert_eq!(login_of(&name).unwrap().as_str(), login);
        }
    }

    #[test]
    fn access_is_inherited_and_passwords_are_not() {
        let list = "sa u/1; operator u/2; a u/3; b revoked; a@x granted; a@y revoked";
        assert_eq!(inherited(Some(list)), "a@x granted; a@y inherited; b revoked");
    }

    #[test]
    fn the_last_entry_of_a_name_counts() {
        let stored = Some("; app u/1; sa u/2; operator u/3; app u/12");
        assert_eq!(up_to_date("sa u/2; operator u/4; app u/12", stored), ["sa", "app"]);
        assert_eq!(up_to_date("app u/1", stored), [""; 0]);
    }
}
