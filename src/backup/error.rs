//! Classifies errors of SQL Server and the object store by their remedy.

use crate::{
    model::{
        Message,
        backup::{BackupFault, Problem, Provider, Store},
    },
    sql::{self, error::guard},
    store,
};
use std::collections::BTreeMap;

/// SQL Server's error while another backup of the database is running.
pub(super) const BACKUP_IN_PROGRESS: i32 = 3023;
/// SQL Server's error for a request that Azure has failed or refused.
const REMOTE_FAILURE: i32 = 3271;
/// This many bytes always fit into a blob: 50,000 blocks of SQL Server's smallest block size.
const MIN_BLOB_CAPACITY_BYTES: u64 = 50_000 * 65_536;

/// Errors that a retry usually resolves: during a failover, during another backup of the database,
/// or before the operator has created a login or user.
///
/// - 911, 916: no such database, or no user in the database
/// - 3059, 3062: the replica is a secondary
/// - 3101: a cancelled statement still holds the database
/// - 3204: the statement was aborted
/// - 4214: no full backup yet
/// - 6005: the instance is shutting down
/// - 17892: an upgrade's logon trigger refused the login
/// - 35250: the replica is changing its role
const TRANSIENT_ERRORS: &[i32] = &[
    911,
    916,
    BACKUP_IN_PROGRESS,
    3059,
    3062,
    3101,
    3204,
    4214,
    6005,
    17_892,
    35_250,
    guard::BUSY,
    guard::NEWER_EPOCH,
    guard::NOT_WRITABLE,
];

pub(super) type BackupResult<T> = Result<T, BackupError>;

#[derive(Clone, Debug, Default, thiserror::Error)]
#[error("{message}")]
pub(super) struct BackupError {
    /// The reason to report. `None`: the error is unclassified, and only `message` describes it.
    pub cause: Option<BackupFault>,
    /// Whether a retry usually resolves the error.
    pub is_transient: bool,
    /// The number of SQL Server's error.
    pub number: Option<i32>,
    pub message: Message,
    /// See [`Problem::needed_bytes`].
    pub needed_bytes: BTreeMap<String, u64>,
}

impl BackupError {
    pub fn new(cause: BackupFault, message: impl Into<Message>) -> Self {
        let is_transient = cause == BackupFault::StoreUnreachable;
        Self { cause: Some(cause), is_transient, message: message.into(), ..Self::default() }
    }

    pub fn with_remedy(cause: BackupFault, what: impl Into<String>, remedy: &str) -> Self {
        Self::new(cause, Message::with_remedy(what, remedy))
    }

    pub fn transient(message: impl Into<Message>) -> Self {
        Self { is_transient: true, message: message.into(), ..Self::default() }
    }

    pub fn unreadable(why: String) -> Self {
        Self { message: format!("unreadable response: {why}").into(), ..Self::default() }
    }

    pub fn of_store(error: &store::Error, store: &Store) -> Self {
        let cause = error.cause();
        let message = format!("bucket {} at {} {error}", store.bucket, store.endpoint);
        let remedy = match error {
            store::Error::Archived(_) => Some(
                "bring the object back from that tier, and exclude the backups from the lifecycle \
                 rule"
                    .into(),
            ),
            _ => remedy(cause, store),
        };
        Self::new(cause, Message::new(message, remedy))
    }

    pub fn of_sql(error: &sql::Error, store: &Store) -> Self {
        let sql::Error::Refused(refusal) = error else { return Self::transient(error.to_string()) };
        let cause = cause_of(refusal.number, &refusal.message);
        let is_transient = cause == Some(BackupFault::StoreUnreachable)
            || TRANSIENT_ERRORS.contains(&refusal.number)
            || error.is_not_accessible()
            || error.is_transient()
            || error.is_doubtful()
            || error.is_login_refused()
            || error.is_right_missing();
        let remedy = match cause {
            Some(cause) => remedy(cause, store),
            None if store.provider == Provider::AzureBlob && refusal.number == REMOTE_FAILURE => {
                remedy(BackupFault::StoreRefused, store)
            }
            None if store.provider.is_s3()
                && is_wrong_parameter(refusal.number, &refusal.message) =>
            {
                let remedy = "use a bucket without Object Lock, which SQL Server does not support; \
                              if it has none, the backup exceeds the object store's part limit";
                Some(remedy.into())
            }
            None => None,
        };
        let message = store::without_signatures(&refusal.to_string());
        let message = Message::new(message.trim_end_matches('.'), remedy);
        Self { cause, is_transient, number: Some(refusal.number), message, ..Self::default() }
    }

    pub fn is(&self, numbers: &[i32]) -> bool {
        self.number.is_some_and(|number| numbers.contains(&number))
    }

    /// Whether the error may mean that a backup file of about `bytes` exceeded the store's part
    /// limit. Azure may return the same error as in an outage, so the size decides (SQL Server
    /// docs, "Backup to URL best practices and troubleshooting").
    pub fn is_too_large(&self, provider: Provider, bytes: u64) -> bool {
        match provider {
            Provider::S3 => {
                self.is(&[3236, 3238])
                    || self
                        .number
                        .is_some_and(|number| is_wrong_parameter(number, self.message.cause()))
            }
            Provider::AzureBlob => {
                self.is(&[3063])
                    || self.is(&[3202])
                        && self.message.cause().contains(" 1117(")
                        && bytes > MIN_BLOB_CAPACITY_BYTES
            }
        }
    }

    /// Prefixes the message with the operation that failed.
    pub fn during(self, what: impl std::fmt::Display) -> Self {
        self.map_cause(|why| format!("{what}: {why}"))
    }

    pub fn map_cause(self, reword: impl FnOnce(&str) -> String) -> Self {
        Self { message: self.message.map_cause(reword), ..self }
    }

    pub fn problem(self, otherwise: BackupFault) -> Problem {
        let cause = self.cause.unwrap_or(otherwise);
        Problem { cause, message: self.message, needed_bytes: self.needed_bytes }
    }
}

/// Whether this is OS error 87, which SQL Server reports when an S3 upload has too many parts or
/// the bucket has Object Lock (SQL Server docs, "Back up to URL for S3-compatible object storage:
/// best practices and troubleshooting").
fn is_wrong_parameter(number: i32, message: &str) -> bool {
    number == 3202 && message.contains(" 87(")
}

/// Errors 3201, 3202 and 3203 mean that a file could not be opened, written or read. Their messages
/// quote a Windows error code, even on Linux: `5(Access is denied.)`.
fn cause_of(number: i32, message: &str) -> Option<BackupFault> {
    let has = |codes: &[u32]| codes.iter().any(|code| message.contains(&format!(" {code}(")));
    match number {
        3169 => Some(BackupFault::VersionTooOld),
        3257 => Some(BackupFault::VolumeTooSmall),
        33_111 => Some(BackupFault::KeyNotInBackup),
        3201..=3203 if has(&[5, 50, 86]) => Some(BackupFault::StoreRefused),
        3201..=3203 if has(&[12_175]) => Some(BackupFault::StoreNotTrusted),
        3201..=3203 if has(&[1117, 12_002, 12_007, 12_029, 12_030]) => {
            Some(BackupFault::StoreUnreachable)
        }
        3201 | 3202 if has(&[39, 112]) => Some(BackupFault::StoreFull),
        _ => None,
    }
}

fn remedy(cause: BackupFault, Store { provider, secret, endpoint, .. }: &Store) -> Option<String> {
    let remedy = match cause {
        BackupFault::StoreRefused if *provider == Provider::AzureBlob => format!(
            "check that the container exists, that the sasToken in Secret {secret} is valid for it \
             and may read, write, delete and list, and that the account allows Shared Key and its \
             firewall admits the pods"
        ),
        BackupFault::StoreRefused => format!(
            "check that the bucket exists in this region, that the key in Secret {secret} may \
             list, get, put and delete in it, and that node and object store clocks agree"
        ),
        BackupFault::StoreNotTrusted => {
            format!(
                "if Secret {secret} lacks the CA of {endpoint}, add it as ca.crt; then wait for \
                 the rolling update in which SQL Server reads it"
            )
        }
        BackupFault::StoreUnreachable => {
            format!("check that {endpoint} is up and reachable from the group's pods")
        }
        BackupFault::StoreFull => "add space to the bucket, or lower retentionDays".into(),
        BackupFault::VersionTooOld => "use an image at least as new as the backup".into(),
        BackupFault::VolumeTooSmall => "request larger volumes".into(),
        BackupFault::KeyNotInBackup => {
            "list that certificate's Secret in spec.encryption.certificates".into()
        }
        _ => return None,
    };
    Some(remedy)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_device_error_asks_for_more_stripes_only_if_a_blob_can_be_full() {
        let error =
            BackupError { number: Some(3202), ..BackupError::transient("failed: 1117(I/O)") };
        assert!(error.is_too_large(Provider::AzureBlob, 4_000_000_000));
        assert!(!error.is_too_large(Provider::AzureBlob, 3_000_000_000));
        assert!(!error.is_too_large(Provider::S3, 4_000_000_000));
    }
}
