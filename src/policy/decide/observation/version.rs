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
    /// The name of this group's database, if the other one has the Services of that name.
    pub has_name: Option<GroupName>,
}

/// What the status of a group says about its users.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VersionState {
    /// It has data, and users are meant to be there.
    Online,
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
