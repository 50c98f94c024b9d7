//! What is wrong with a group, and what to do. `decide::diagnosis` makes it. The status, the
//! conditions, the events and the plugin print it.

use super::{Message, condition::ConditionType};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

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
    /// The replicas that the causes are about.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub subjects: BTreeSet<String>,
    /// What to do next. Absent: nothing, for now.
    pub remedy: Option<Remedy>,
    /// What to do instead, each under its condition.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alternatives: Vec<Remedy>,
    /// The causes of the other conditions whose messages have a remedy, by the type of the
    /// condition. Those remedies can wait until `remedy` is done.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub other_causes: BTreeMap<String, Vec<String>>,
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

impl Diagnosis {
    /// The message of a condition or an event.
    pub fn message(&self) -> Message {
        let is_down = self.outage && self.can_write == Some(false);
        let effect = if is_down { "clients cannot write: " } else { "" };
        let causes: Message = self.causes.iter().map(Message::from).collect();
        let others: String = self.alternatives.iter().map(|other| format!(". {other}")).collect();
        match &self.remedy {
            Some(remedy) => {
                Message::with_remedy(format!("{effect}{causes}"), format!("{remedy}{others}"))
            }
            None => format!("{effect}{causes}{others}").into(),
        }
    }

    /// The causes of a message, and the first of its remedies.
    pub fn new(message: &Message) -> Self {
        let remedy = message.remedies().next().map(Remedy::by_hand);
        let mut diagnosis = Self { remedy, ..Self::default() };
        diagnosis.add_causes(message);
        diagnosis
    }

    /// Keeps the causes of another condition apart from their remedies.
    pub fn note(&mut self, condition: ConditionType, message: &Message) {
        if message.remedies().next().is_some() {
            let causes = message.causes().map(Into::into).collect();
            self.other_causes.insert(<&str>::from(condition).into(), causes);
        }
    }

    pub fn add_causes(&mut self, message: &Message) {
        self.subjects.extend(message.subjects().map(ToString::to_string));
        for cause in message.causes() {
            if !self.causes.iter().any(|known| known == cause) {
                self.causes.push(cause.into());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_with_several_problems_has_each_cause_once_and_one_remedy() {
        let message = Message::from("a")
            .and(Message::with_remedy("b", "mend b"))
            .and("a")
            .and(Message::with_remedy("c", "mend c"));
        assert_eq!(
            Diagnosis::new(&message).message().to_string(),
            "a; also: b; also: c. To fix: mend b"
        );
        assert_eq!(Diagnosis::new(&"".into()), Diagnosis::default());
    }
}
