//! What is wrong with a group, and what to do. `decide::diagnosis` makes it. The status, the
//! conditions, the events and the plugin print it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::fmt;

/// Stands between the cause and the remedy in a message.
pub const TO_FIX: &str = ". To fix: ";
/// Stands between two problems in a message.
pub const ALSO: &str = "; also: ";

/// The effect on clients, each cause once, and one remedy.
#[skip_serializing_none]
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Diagnosis {
    /// Whether clients can write to every database. Absent: unknown.
    pub can_write: Option<bool>,
    /// Whether clients can read, through Service `-rw` or `-ro`. Absent: unknown.
    pub can_read: Option<bool>,
    /// Whether clients should be able to write, and are not known to be.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub outage: bool,
    /// What is wrong, the most severe first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<String>,
    /// What to do next. Absent: nothing, for now.
    pub remedy: Option<Remedy>,
    /// What to do instead, each under its condition.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alternatives: Vec<Remedy>,
}

/// Something that a person can do.
#[skip_serializing_none]
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub struct Remedy {
    /// When it applies. Only an alternative has one.
    pub condition: Option<String>,
    /// What to do, and what is lost by that.
    pub action: String,
    /// The command that does it. Absent if there is none.
    pub command: Option<String>,
}

impl Remedy {
    pub fn by_hand(action: impl Into<String>) -> Self {
        Self { action: action.into(), ..Self::default() }
    }

    pub fn command(action: impl Into<String>, command: String) -> Self {
        Self { command: Some(command), ..Self::by_hand(action) }
    }

    #[must_use]
    pub fn only_if(self, condition: impl Into<String>) -> Self {
        Self { condition: Some(condition.into()), ..self }
    }
}

impl fmt::Display for Remedy {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(condition) = &self.condition {
            write!(out, "Only if {condition}, ")?;
        }
        out.write_str(&self.action)?;
        self.command.iter().try_for_each(|command| write!(out, ": `{command}`"))
    }
}

/// The message of a condition or an event.
impl fmt::Display for Diagnosis {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.outage && self.can_write == Some(false) {
            out.write_str("clients cannot write: ")?;
        }
        out.write_str(&self.causes.join(ALSO))?;
        self.remedy.iter().try_for_each(|remedy| write!(out, "{TO_FIX}{remedy}"))?;
        self.alternatives.iter().try_for_each(|remedy| write!(out, ". {remedy}"))
    }
}

impl Diagnosis {
    /// The causes in a message, and the advice for the first of them that has any. No command is
    /// taken from it, because Kubernetes and SQL Server write into messages.
    pub fn of_message(message: &str) -> Self {
        let mut diagnosis = Self::default();
        for problem in message.split(ALSO).filter(|problem| !problem.is_empty()) {
            let (cause, advice) = match problem.split_once(TO_FIX) {
                Some((cause, advice)) => (cause, Some(Remedy::by_hand(advice))),
                None => (problem, None),
            };
            diagnosis.add_cause(cause);
            diagnosis.remedy = diagnosis.remedy.or(advice);
        }
        diagnosis
    }

    pub fn names(&self, words: &str) -> bool {
        self.causes.iter().any(|cause| cause.contains(words))
    }

    pub fn add_cause(&mut self, cause: &str) {
        if self.names(cause) {
            return;
        }
        match self.causes.iter_mut().find(|shorter| cause.starts_with(&format!("{shorter}; "))) {
            Some(shorter) => *shorter = cause.into(),
            None => self.causes.push(cause.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_with_several_problems_has_each_cause_once_and_one_remedy() {
        let message = "a; also: b. To fix: mend b; also: a; also: c. To fix: mend c";
        let diagnosis = Diagnosis::of_message(message);
        assert_eq!(diagnosis.to_string(), "a; also: b; also: c. To fix: mend b");
        assert_eq!(Diagnosis::of_message(""), Diagnosis::default());
    }
}
