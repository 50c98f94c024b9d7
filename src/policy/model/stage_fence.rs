//! The logon trigger that keeps applications from writing on a stage (docs/design/upgrades.md, "The
//! stage's fence").

use super::{LoginName, name::hash};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StageFence {
    pub state: StageState,
    /// From this second since 1970 on, no client is let in. Zero if the state admits none.
    pub until: i64,
    /// Logins that always get in, in addition to the operator's own.
    pub allowed: BTreeSet<LoginName>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum StageState {
    // Every replica refuses clients. In a rehearsal only the lent one does.
    #[default]
    Closed,
    // `sa` gets in, to complete a script that has failed.
    AdminOnly,
    // Before the switch. Clients can read on the secondaries.
    Readers,
    Open,
    // The attempt was given up. Clients can read on the secondaries.
    ReadOnly,
}

impl StageState {
    /// Whether clients get in on the primary.
    pub fn admits_clients(self) -> bool {
        matches!(self, Self::AdminOnly | Self::Open)
    }
}

impl StageFence {
    /// A hash of everything that the text of the trigger depends on.
    pub fn mark(&self) -> String {
        hash(&serde_json::json!(self).to_string())
    }
}
