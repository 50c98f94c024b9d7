//! The limits within which a planned pause of writes is short.

use super::{DatabaseName, ReplicaName};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// KiB of log that a copy may lack. Sending them takes one second on most networks.
pub const MAX_SEND_QUEUE_KIB: i64 = 16 * 1_024;
/// KiB of log that a copy may not have redone yet. That takes about a second, too.
pub const MAX_REDO_QUEUE_KIB: i64 = 64 * 1_024;
/// How long a transaction may have been open.
pub const OPEN_TRANSACTION_MAX_AGE: Duration = Duration::from_secs(30);

/// The messages name no size, which would change the status all the time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum PauseDelay {
    #[error("{database} on {copy} lacks more than {} MiB of log", MAX_SEND_QUEUE_KIB / 1_024)]
    Send { database: DatabaseName, copy: String },
    #[error("{database} on {copy} has more than {} MiB of log to redo", MAX_REDO_QUEUE_KIB / 1_024)]
    Redo { database: DatabaseName, copy: String },
    #[error(
        "session {session} of login {login} on {primary} has had a transaction open for more than \
         {} s; wait for it, or end it",
        OPEN_TRANSACTION_MAX_AGE.as_secs()
    )]
    Transaction { session: i64, login: String, primary: ReplicaName },
    #[error("{0} has not said whether it has a long transaction")]
    Unknown(ReplicaName),
}
