//! What a rule has to say. Causes, remedies and the replicas concerned stay apart until the message
//! is printed, so no code has to find them in a text into which Kubernetes and SQL Server write.

use super::ReplicaName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Printed between a cause and its remedy.
const TO_FIX: &str = ". To fix: ";
/// Printed between two problems.
const ALSO: &str = "; also: ";

/// No, one or several problems, the most severe first. A plain text converts to one problem without
/// a remedy.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(from = "StoredMessage", into = "StoredMessage")]
pub struct Message(Vec<MessagePart>);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
struct MessagePart {
    cause: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    remedy: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    subjects: Vec<ReplicaName>,
}

impl Message {
    pub fn with_remedy(cause: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self::new(cause, Some(remedy))
    }

    pub fn new(cause: impl Into<String>, remedy: Option<impl Into<String>>) -> Self {
        let remedy = remedy.map(Into::into);
        Self(vec![MessagePart { cause: cause.into(), remedy, subjects: Vec::new() }])
    }

    /// Adds the problems of another message, after those of this one.
    #[must_use]
    pub fn and(mut self, other: impl Into<Self>) -> Self {
        self.0.extend(other.into().0);
        self
    }

    /// Notes the replicas whose trouble the first cause describes.
    #[must_use]
    pub fn about<'a>(mut self, replicas: impl IntoIterator<Item = &'a ReplicaName>) -> Self {
        if let Some(first) = self.0.first_mut() {
            first.subjects.extend(replicas.into_iter().cloned());
        }
        self
    }

    /// Puts words before the first cause, for example the replica on which it was found.
    #[must_use]
    pub fn prefixed(self, prefix: impl fmt::Display) -> Self {
        self.map_cause(|cause| format!("{prefix}{cause}"))
    }

    /// Adds to the remedy for the first cause.
    #[must_use]
    pub fn with_advice(mut self, advice: &str) -> Self {
        if let Some(MessagePart { remedy, .. }) = self.0.first_mut() {
            let before = remedy.take().map(|remedy| remedy + "; ").unwrap_or_default();
            *remedy = Some(before + advice);
        }
        self
    }

    /// Rewords the first cause.
    #[must_use]
    pub fn map_cause(mut self, reword: impl FnOnce(&str) -> String) -> Self {
        match self.0.first_mut() {
            Some(first) => first.cause = reword(&first.cause),
            None => return reword("").into(),
        }
        self
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn causes(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|problem| problem.cause.as_str())
    }

    /// The first cause. Empty if there is none.
    pub fn cause(&self) -> &str {
        self.causes().next().unwrap_or_default()
    }

    /// The remedy for the first cause.
    pub fn remedy(&self) -> Option<&str> {
        self.0.first()?.remedy.as_deref()
    }

    pub fn remedies(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(|problem| problem.remedy.as_deref())
    }

    pub fn subjects(&self) -> impl Iterator<Item = &ReplicaName> {
        self.0.iter().flat_map(|problem| &problem.subjects)
    }
}

impl From<String> for Message {
    fn from(cause: String) -> Self {
        if cause.is_empty() { Self::default() } else { Self::new(cause, None::<String>) }
    }
}

impl From<&String> for Message {
    fn from(cause: &String) -> Self {
        cause.clone().into()
    }
}

impl From<&str> for Message {
    fn from(cause: &str) -> Self {
        cause.to_string().into()
    }
}

impl FromIterator<Self> for Message {
    fn from_iter<I: IntoIterator<Item = Self>>(messages: I) -> Self {
        messages.into_iter().fold(Self::default(), Self::and)
    }
}

impl fmt::Display for Message {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let printed = self.0.iter().map(|MessagePart { cause, remedy, .. }| match remedy {
            Some(remedy) => format!("{cause}{TO_FIX}{remedy}"),
            None => cause.clone(),
        });
        out.pad(&Vec::from_iter(printed).join(ALSO))
    }
}

/// In JSON, a message that is only a cause is a string.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
enum StoredMessage {
    Text(String),
    Problems(Vec<MessagePart>),
}

impl From<StoredMessage> for Message {
    fn from(stored: StoredMessage) -> Self {
        match stored {
            StoredMessage::Text(text) => text.into(),
            StoredMessage::Problems(problems) => Self(problems),
        }
    }
}

impl From<Message> for StoredMessage {
    fn from(message: Message) -> Self {
        match message == message.cause().into() {
            true => Self::Text(message.cause().into()),
            false => Self::Problems(message.0),
        }
    }
}
