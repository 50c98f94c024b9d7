//! Why the store did not do something, in words that stay the same from one request to the next.

use super::sas::without_signatures;
use crate::model::{backup::BackupFault, format::TooNew};

/// S3 API reference, GetObject; Azure Storage REST API, "Blob Storage error codes".
const ARCHIVED: [&str; 3] = ["InvalidObjectState", "BlobArchived", "BlobBeingRehydrated"];

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("cannot be reached ({0})")]
    Unreachable(String),
    #[error("has an untrusted certificate ({0})")]
    NotTrusted(String),
    #[error("refused the request ({0})")]
    Refused(String),
    #[error("has moved an object to an archive tier ({0})")]
    Archived(String),
    #[error("is full ({0})")]
    Full(String),
    #[error("lacks an object that it had listed")]
    Gone,
    #[error("holds a backup folder that {0}")]
    TooNew(#[from] TooNew),
    #[error("has a lease on a file that is to be deleted")]
    Leased,
}

impl Error {
    pub fn cause(&self) -> BackupFault {
        match self {
            Self::Unreachable(_) => BackupFault::StoreUnreachable,
            Self::NotTrusted(_) => BackupFault::StoreNotTrusted,
            Self::Refused(_) | Self::Archived(_) | Self::Leased => BackupFault::StoreRefused,
            Self::Full(_) => BackupFault::StoreFull,
            Self::TooNew(_) => BackupFault::Unsupported,
            Self::Gone => BackupFault::BackupMissing,
        }
    }

    /// Names the object, if the error is about that one alone.
    pub(super) fn about(self, key: &str) -> Self {
        match self {
            Self::Refused(words) => Self::Refused(format!("{words} for {key}")),
            Self::Archived(words) => Self::Archived(format!("{words} for {key}")),
            other => other,
        }
    }

    /// Of the body only the code is taken. The rest has ids of requests, and may quote the id of
    /// the key.
    pub(super) fn of_answer(status: u16, body: &str) -> Self {
        let code = body.split_once("<Code>").map_or("", |(_, rest)| rest);
        let code: String = code.chars().take_while(char::is_ascii_alphanumeric).take(64).collect();
        let words = format!("{status} {code}").trim_end().to_string();
        match status {
            _ if status == 507 || code.contains("Quota") || code.contains("StorageFull") => {
                Self::Full(words)
            }
            404 if code == "NoSuchKey" || code == "BlobNotFound" => Self::Gone,
            409 | 412 if code == "LeaseIdMissing" => Self::Leased,
            _ if ARCHIVED.contains(&code.as_str()) => Self::Archived(words),
            408 | 429 | 500.. => Self::Unreachable(words),
            _ => Self::Refused(words),
        }
    }

    /// Only the name of the fault is taken. Its details have the time of day.
    pub(super) fn of_certificate(why: &rustls::CertificateError) -> Self {
        let text = match why {
            rustls::CertificateError::Other(cause) => format!("{:?}", cause.0),
            _ => format!("{why:?}"),
        };
        let name: String = text.chars().take_while(char::is_ascii_alphabetic).collect();
        Self::NotTrusted(name.trim_end_matches("Context").into())
    }
}

impl From<object_store::Error> for Error {
    fn from(error: object_store::Error) -> Self {
        let mut causes =
            std::iter::successors(Some(&error as &(dyn std::error::Error + 'static)), |error| {
                error.source()
            });
        let own = causes.find_map(|cause| cause.downcast_ref::<Self>()).cloned();
        own.unwrap_or_else(|| {
            Self::Refused(without_signatures(&error.to_string()).chars().take(200).collect())
        })
    }
}
