//! Errors of the API server, sorted by what the caller may do next.

use crate::model::Message;

/// Why a call to the API server failed. The variant says what the caller may do, and the text names
/// the object.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Nothing happened. The caller may try again later.
    #[error("{0}")]
    Retry(String),
    /// The API server refused the call: the object was changed in between, or is not as the
    /// operator believed. The caller has to read it again.
    #[error("{0}")]
    Refused(String),
    /// The outcome is unknown. The caller has to read the object before it does anything else.
    #[error("{0}")]
    Lost(String),
    /// An object of that name exists and does not belong to the group.
    #[error(
        "{0} exists and does not belong to this group: delete it, or create the group under \
         another name"
    )]
    NameTaken(String),
    /// A Service of a `spec.traffic.database` belongs to the group in the second field.
    #[error(
        "{0} leads clients to AvailabilityGroup {1}; if they belong on this group, save what \
         only {1} has, and delete that group with what it leaves behind"
    )]
    OwnedBy(String, String),
    /// The claims were made for another spec.
    #[error("{0}")]
    StorageChanged(Message),
    /// The CA of production may not sign the certificate of its stage.
    #[error("{0}")]
    CannotSign(Message),
    /// The answer of the API server cannot be read.
    #[error("{0}")]
    Unreadable(String),
    /// This process does not lead.
    #[error("not the leader")]
    NotLeader,
}

impl Error {
    pub fn message(&self) -> Message {
        match self {
            Self::StorageChanged(message) | Self::CannotSign(message) => message.clone(),
            _ => self.to_string().into(),
        }
    }

    /// Whether the call was refused, so that repeating it unchanged would not help.
    pub fn is_refusal(&self) -> bool {
        !matches!(self, Self::Retry(_) | Self::Lost(_) | Self::Unreadable(_) | Self::NotLeader)
    }

    pub fn retry(error: impl ToString) -> Self {
        Self::Retry(error.to_string())
    }

    /// Sorts an error of the client.
    pub(super) fn from_kube(what: &str, error: kube::Error) -> Self {
        let text = match &error {
            kube::Error::Api(status) if !status.message.is_empty() => {
                format!("{what}: {}", status.message)
            }
            _ => format!("{what}: {error}"),
        };
        match &error {
            kube::Error::Api(status) => match status.code {
                // The API server refuses every such call while this admission webhook does not
                // answer.
                500 if status.message.contains("failed calling webhook") => Self::Refused(text),
                // The CRD is older than the operator.
                500 if status.message.contains("field not declared in schema") => {
                    Self::Refused(text)
                }
                429 | 503 => Self::Retry(text),
                500 | 502 | 504 => Self::Lost(text),
                _ => Self::Refused(text),
            },
            kube::Error::SerdeError(_) => Self::Unreadable(text),
            kube::Error::Service(_) | kube::Error::HyperError(_) => Self::Lost(text),
            _ => Self::Retry(text),
        }
    }
}

impl From<serde_json::Error> for Error {
    fn from(error: serde_json::Error) -> Self {
        Self::retry(error)
    }
}
