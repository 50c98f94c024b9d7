//! The steps that a group takes on its own instances for its twin. Each may be sent twice.

use crate::decide::{distributed::LinkStep, observation::twin::Row};
use serde::{Deserialize, Serialize};

#[derive(
    Clone, Debug, PartialEq, Serialize, Deserialize, strum::IntoStaticStr, strum::VariantNames,
)]
pub enum TwinStep {
    /// Create the tables that the twin reads, and its login with this password hash.
    #[strum(serialize = "AdmitTwin")]
    Admit(String),
    /// Drop that login and those tables.
    #[strum(serialize = "ForgetTwin")]
    Forget,
    /// Store what the twin reads. Refused if a record with a higher serial is stored.
    #[serde(rename = "Tell")]
    #[strum(serialize = "TellTwin")]
    StoreRow(Box<Row>),
    /// A change of the link or of a copy. Refused unless the instance has stored the record with
    /// this serial.
    Change { serial: i64, change: LinkStep },
    /// A step that is right under any record.
    Shared(LinkStep),
}

impl TwinStep {
    /// The name of the step, for metrics and logs.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Shared(step) | Self::Change { change: step, .. } => step.name(),
            _ => self.into(),
        }
    }

    /// What the step does, in words that may stand before "fails".
    pub fn title(&self) -> String {
        let words: &str = match self {
            Self::Admit(_) => "creating the twin's login",
            Self::Forget => "dropping the twin's login",
            Self::StoreRow(_) => "publishing state for the twin",
            Self::Shared(step) | Self::Change { change: step, .. } => &step.title(),
        };
        words.into()
    }
}
