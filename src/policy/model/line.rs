//! Lines of backups. A line is one history of a group's databases, which one `AvailabilityGroup`
//! object has written into a folder of its own (docs/design/backup.md).

use super::GroupName;
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt};

/// An `AvailabilityGroup` object. Its UID is the one thing that no copy of its volumes or of its
/// namespace has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Owner {
    pub namespace: String,
    pub uid: String,
}

/// What the store records about a line, before its first backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LineRecord {
    pub owner: Owner,
    /// Higher than that of every line which the store had before.
    pub number: u32,
    /// The beginning of the availability group's id in SQL Server.
    pub life: String,
    #[schemars(with = "String")]
    pub began: Timestamp,
    pub parent: Option<Parent>,
}

/// Where a line has branched off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Parent {
    pub line: String,
    /// Up to this moment the two are known to have the same commits.
    #[schemars(with = "Option<String>")]
    pub at: Option<Timestamp>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Line {
    /// The name of its folder.
    pub name: String,
    /// `None`: format 2 wrote the line, or the record was deleted.
    pub record: Option<LineRecord>,
    /// The times of its first and of its last backup. `None`: it has none.
    #[schemars(with = "Option<(String, String)>")]
    pub written: Option<(Timestamp, Timestamp)>,
    /// The latest note on whether users have left its group. `None`: they never had.
    #[serde(skip)]
    pub retirement: Option<Retirement>,
    #[serde(skip)]
    pub predecessor: Option<Predecessor>,
    /// When its record was stored last.
    #[serde(skip)]
    pub recorded: Option<Timestamp>,
    /// The store lists its record, and refuses to send it. Nobody knows whose line it is.
    #[serde(skip)]
    pub is_withheld: bool,
}

/// When users left a group, or came back to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Retirement {
    pub since: Timestamp,
    pub is_retired: bool,
}

/// The group that had the users before an upgrade.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Predecessor {
    pub group: GroupName,
    /// No user has written to the new version up to this moment.
    pub until: Timestamp,
}

/// A fact about a line that is known only after its record was written. It is an empty object, so
/// that one listing reads all notes, and a store that refuses overwrites takes them, too.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LineNote {
    Retirement(Retirement),
    Predecessor(Predecessor),
}

impl LineNote {
    /// The name of its object, beside the line's record.
    pub fn name(&self, line: &str) -> String {
        match self {
            Self::Retirement(Retirement { since, is_retired }) => {
                let word = if *is_retired { "retired" } else { "reopened" };
                format!("{line}_{word}_{}", since.as_second())
            }
            Self::Predecessor(Predecessor { group, until }) => {
                format!("{line}_after_{group}_{}", until.as_second())
            }
        }
    }

    /// The line and the note that an object stands for. `None`: it is no note.
    pub fn parse(name: &str) -> Option<(&str, Self)> {
        let (start, seconds) = name.rsplit_once('_')?;
        let time = Timestamp::from_second(seconds.parse().ok()?).ok()?;
        match *start.split('_').collect::<Vec<_>>() {
            [line, word @ ("retired" | "reopened")] => {
                let retirement = Retirement { since: time, is_retired: word == "retired" };
                Some((line, Self::Retirement(retirement)))
            }
            [line, "after", group] => {
                let predecessor = Predecessor { group: GroupName::new(group).ok()?, until: time };
                Some((line, Self::Predecessor(predecessor)))
            }
            _ => None,
        }
    }
}

impl Line {
    /// When users left its group. `None`: they have not, or they came back.
    pub fn retired(&self) -> Option<Timestamp> {
        self.retirement.filter(|it| it.is_retired).map(|it| it.since)
    }

    pub fn namespace(&self) -> Option<&str> {
        Some(&self.record.as_ref()?.owner.namespace)
    }

    pub fn parent(&self) -> Option<&Parent> {
        self.record.as_ref()?.parent.as_ref()
    }

    pub fn is_of(&self, owner: &Owner) -> bool {
        self.record.as_ref().is_some_and(|record| record.owner == *owner)
    }

    pub fn began(&self) -> Option<Timestamp> {
        self.written
            .map(|(first, _)| first)
            .into_iter()
            .chain(self.record.as_ref().map(|record| record.began))
            .min()
    }

    pub fn last_written(&self) -> Option<Timestamp> {
        self.written.map(|(_, last)| last)
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (namespace {:.63}", self.name, self.namespace().unwrap_or("not recorded"))?;
        if let Some((first, last)) = self.written {
            write!(f, ", {first:.0} to {last:.0}")?;
        }
        if let Some(parent) = self.parent() {
            write!(f, ", from line {:.8}", parent.line)?;
        }
        write!(f, ")")
    }
}

/// What a listing of the group's whole folder has shown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Inventory {
    /// When the listing began.
    #[schemars(with = "String")]
    pub at: Timestamp,
    /// The newest lines.
    pub lines: Vec<Line>,
    /// The newest lines of the groups that had the users before, each up to its switch.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub of_predecessors: Vec<(GroupName, Line)>,
    /// For the moment of each `Backup`, in seconds since 1970: of how many databases it is there.
    /// `None`: there are too many.
    pub kept: Option<BTreeMap<i64, u32>>,
}
