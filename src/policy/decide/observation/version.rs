//! What is known of the other versions of a group's database.

use crate::model::GroupName;
use serde::{Deserialize, Serialize};

/// Another group of the namespace that an upgrade may have moved this group's users to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherVersion {
    pub name: GroupName,
    pub state: VersionState,
    /// Whether its `spec.stageOf` names this group.
    pub is_later: bool,
    /// Whether this group's `spec.stageOf` names it.
    pub is_earlier: bool,
    /// Whether its `spec.stageOf.database` is the name of this group's database.
    pub wants_name: bool,
    /// The name of this group's database, if the other one has the Services of that name.
    pub has_name: Option<GroupName>,
}

/// What the status of a group says about its users.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VersionState {
    /// It has data, and users are meant to be there.
    Online,
    /// The same, because a person has gone back to it after an upgrade.
    Reopened,
    /// It has restored a backup line that was not retired, and has yet to let writers in.
    Restoring,
    /// It is a stage, or retired.
    Offline,
    /// It has neither databases nor backups to restore.
    Empty,
    /// It has not started, has not looked for its backups yet, or cannot be read.
    Unknown,
    /// Its object does not exist.
    Deleted,
}

impl VersionState {
    /// Whether users are there, or may be.
    pub fn may_have_users(self) -> bool {
        !matches!(self, Self::Offline | Self::Empty | Self::Deleted)
    }
}
