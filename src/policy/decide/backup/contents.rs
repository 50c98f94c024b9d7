//! The files that say which databases, logins and jobs a group has (docs/design/backup.md,
//! "Contents"). They lie beside the record of their line, and each change makes a new one.

use super::lines::History;
use jiff::Timestamp;
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::Display, strum::EnumString)]
#[strum(serialize_all = "lowercase")]
pub enum ContentsPart {
    /// The names of the databases.
    Databases,
    /// The logins and the jobs.
    Objects,
}

/// The name of such a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContentsFile {
    pub line: String,
    pub part: ContentsPart,
    pub at: Timestamp,
}

impl ContentsFile {
    pub fn parse(name: &str) -> Option<Self> {
        let [line, part, milliseconds] = *name.split('_').collect::<Vec<_>>() else { return None };
        let at = Timestamp::from_millisecond(milliseconds.parse().ok()?).ok()?;
        Some(Self { line: line.into(), part: part.parse().ok()?, at })
    }
}

impl fmt::Display for ContentsFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}_{}", self.line, self.part, self.at.as_millisecond())
    }
}

/// The file that a restore reads. Databases follow the point in time. Logins and jobs are always the
/// newest, or a restore would undo a revocation.
pub fn to_restore<'a>(
    files: &'a [ContentsFile],
    history: &History,
    part: ContentsPart,
    moment: Option<Timestamp>,
) -> Option<&'a ContentsFile> {
    history.iter().find_map(|(line, until)| {
        let last =
            moment.into_iter().chain(*until).min().filter(|_| part == ContentsPart::Databases);
        let own = files.iter().filter(|file| file.line == *line && file.part == part);
        own.filter(|file| last.is_none_or(|last| file.at <= last)).max_by_key(|file| file.at)
    })
}

/// The files that `newest` makes needless. No point in time before `horizon` is restored.
pub fn replaced<'a>(
    files: &'a [ContentsFile],
    newest: &'a ContentsFile,
    horizon: Timestamp,
) -> impl Iterator<Item = &'a ContentsFile> {
    let own = || files.iter().filter(|file| file.line == newest.line && file.part == newest.part);
    let first_needed = match newest.part {
        ContentsPart::Databases => own().map(|file| file.at).filter(|at| *at <= horizon).max(),
        ContentsPart::Objects => Some(newest.at),
    };
    own().filter(move |file| Some(file.at) < first_needed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files() -> Vec<ContentsFile> {
        ["a_databases_10", "a_databases_20", "a_objects_10", "b_databases_40", "b_objects_50"]
            .map(|name| ContentsFile::parse(name).unwrap())
            .into()
    }

    fn at(milliseconds: i64) -> Timestamp {
        Timestamp::from_millisecond(milliseconds).unwrap()
    }

    #[test]
    fn databases_follow_the_point_in_time_and_logins_do_not() {
        let (files, history) = (files(), vec![("b".into(), None), ("a".into(), None)]);
        for (part, moment, expected) in [
            (ContentsPart::Databases, None, Some("b_databases_40")),
            (ContentsPart::Databases, Some(39), Some("a_databases_20")),
            (ContentsPart::Databases, Some(19), Some("a_databases_10")),
            (ContentsPart::Databases, Some(9), None),
            (ContentsPart::Objects, Some(19), Some("b_objects_50")),
        ] {
            let found = to_restore(&files, &history, part, moment.map(at));
            assert_eq!(found.map(ToString::to_string).as_deref(), expected, "{part} {moment:?}");
        }
    }

    #[test]
    fn the_list_that_was_in_force_at_the_horizon_stays() {
        for (newest, horizon, expected) in [
            ("a_databases_30", 19, vec![]),
            ("a_databases_30", 25, vec!["a_databases_10"]),
            ("a_objects_30", 0, vec!["a_objects_10"]),
        ] {
            let (files, newest) = (files(), ContentsFile::parse(newest).unwrap());
            let found = replaced(&files, &newest, at(horizon)).map(ToString::to_string);
            assert_eq!(Vec::from_iter(found), expected);
        }
    }
}
