//! The role of a whole group, and what each role may do (docs/design/roles.md).

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{Display, VariantArray};

/// What a group is to its users.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Display, VariantArray,
)]
pub enum GroupRole {
    // Applications use it.
    Production,
    // It follows the backups of a server that applications still use.
    Importing,
    // It holds a copy of production for an upgrade that has not switched.
    Stage,
    // Its twin leads.
    Follower,
    // Applications use another group: it is an old version, or its upgrade or import was given up.
    Retired,
    // Its volumes were copied from a group in another namespace.
    Clone,
}

/// What a role may do. A fence or a twin may forbid more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Permissions {
    /// Agent jobs are enabled on its primary.
    pub runs_jobs: bool,
    /// It keeps a record of its logins and jobs, and offers that to its twin.
    pub records_objects: bool,
    pub takes_backups: bool,
    /// No user has written there, so a follower's copies may be dropped without a comparison.
    pub is_disposable: bool,
}

impl GroupRole {
    pub const fn permissions(self) -> Permissions {
        let [runs_jobs, records_objects, takes_backups, is_disposable] = match self {
            Self::Production => [true, true, true, false],
            Self::Importing => [false, true, false, false],
            Self::Stage => [false, false, false, true],
            // A former leader backs up the commits that only it has.
            Self::Follower | Self::Retired | Self::Clone => [false, true, true, false],
        };
        Permissions { runs_jobs, records_objects, takes_backups, is_disposable }
    }

    /// Whether nothing but a person's order makes such a group production.
    pub const fn awaits_order(self) -> bool {
        matches!(self, Self::Retired | Self::Clone)
    }
}

/// The role of the group. The instances store it, too, so it outlives the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RoleRecord {
    /// Production, Importing, Stage, Follower, Retired or Clone.
    pub name: GroupRole,
    /// When the group got it, in Unix seconds.
    pub since: i64,
    /// Set if its users were on another group already when it was created, restored or started.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replaced: bool,
    /// Set if a person has let writers back in after an upgrade had moved them to another group.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reopened: bool,
}

impl RoleRecord {
    pub const fn new(name: GroupRole, since: i64) -> Self {
        Self { name, since, replaced: false, reopened: false }
    }

    /// Whether users have left the group, and nobody has opened it again.
    pub fn is_left(self) -> bool {
        self.name == GroupRole::Retired && !self.reopened
    }
}
