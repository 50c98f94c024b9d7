//! Errors of an instance, sorted by what the caller may do next.

/// Why a batch failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The batch was certainly not run: there was no connection, or no time left before it was
    /// sent. The caller may try again.
    #[error("not sent: {0}")]
    Retry(String),
    /// The batch was not run, because the certificate of the instance was rejected for this reason.
    #[error("not sent: {0}")]
    Untrusted(&'static str),
    /// The instance returned an error, and what the batch asked for did not happen. The caller has
    /// to probe the instance before it does anything else.
    #[error("{0}")]
    Refused(Refusal),
    /// The batch was sent, and its outcome is unknown. The caller has to probe the instance before
    /// it does anything else.
    #[error("outcome unknown: {0}")]
    Lost(String),
}

/// An error message of SQL Server.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("error {number}: {message}")]
pub struct Refusal {
    /// Number in `sys.messages`. The operator's own batches throw 50001 to 50012 ([`guard`]), the
    /// runner of scripts 50020.
    pub number: i32,
    /// Severity. SQL Server ends the connection from 20 on.
    pub class: u8,
    pub message: String,
    /// An [`excerpt`](super::excerpt) of the batch. `None`: it was a login, or a user's script.
    pub statement: Option<String>,
}

/// Why the operator stops reading an answer. The driver passes it on as text only.
pub(super) const TOO_LARGE: &str = "the answer is too large";

/// Longest message of an instance that is reported, in characters.
const MAX_MESSAGE_LENGTH: usize = 500;

/// Error numbers that the conditions in the operator's own batches throw. User-defined numbers
/// start at 50000.
pub mod guard {
    /// The instance has stored a newer epoch, or another one than that of the batch.
    pub const NEWER_EPOCH: i32 = 50_001;
    /// The instance is still connected to the old primary, or its side of a link is still connected
    /// to the other side.
    pub const STILL_CONNECTED: i32 = 50_002;
    /// The instance's role or sequence number is not the one that the batch was made for.
    pub const CHANGED: i32 = 50_003;
    /// Another batch of the operator is running on the instance.
    pub const BUSY: i32 = 50_005;
    /// The link is not defined on the instance.
    pub const NO_LINK: i32 = 50_006;
    /// A name is taken: by a group with other members, or by a login with another SID.
    pub const TAKEN: i32 = crate::decide::step::NAME_TAKEN;
    /// The database is not in the group, or is not writable on the instance.
    pub const NOT_WRITABLE: i32 = 50_008;
    /// The database does not carry the mark of this stage.
    pub const NOT_A_STAGE: i32 = 50_009;
    /// A copy is reverting or initializing.
    pub const UNSETTLED: i32 = 50_010;
    /// The instance has stored a newer record of which twin leads. The status reports it, so it is
    /// not among [`ALL`].
    pub const NEWER_RECORD: i32 = 50_011;
    /// The instance has a format with which this program cannot work. The status reports it, too.
    pub const NEWER_FORMAT: i32 = 50_012;
    /// All these numbers. Other user-defined numbers come from triggers that users created.
    pub const ALL: std::ops::RangeInclusive<i32> = NEWER_EPOCH..=UNSETTLED;
}

/// The instance refuses a login. 18456: its name or password is wrong, or the reason is not
/// disclosed. 18470: it is disabled. 18486: it is locked. 18487, 18488: its password has expired,
/// or has to be changed.
pub const LOGIN_REFUSED: &[i32] = &[18_456, 18_470, 18_486, 18_487, 18_488];
/// A logon trigger has refused the login.
pub const LOGON_TRIGGER: i32 = 17_892;
/// `sys.fn_dblog` was asked for an LSN that the log no longer has.
pub const LOG_TRUNCATED: i32 = 9_005;
/// The operator's login lacks a right. 229, 262, 297, 300: a permission was denied. 15151: the
/// object does not exist, or the login may not see it. 15247: it may not do this. Rights on an
/// endpoint disappear without a message when a user gives the endpoint another owner.
const RIGHT_MISSING: &[i32] = &[229, 262, 297, 300, 15_151, 15_247];

/// SQL Server refuses a commit quorum. 35248: it is larger than the number of secondaries. 41199:
/// the group is a basic one. 47108: it has a configuration-only replica.
pub const COMMIT_QUORUM: &[i32] = &[35_248, 41_199, 47_108];

/// The instance is not ready for logins, or scripts upgrade its system databases at the first start
/// of a newer version.
const IN_UPGRADE: &[i32] = &[17_187, 18_401];

/// Errors that occur while an instance starts, recovers or is upgraded. The same batch may be tried
/// again. 17187, 18401: not ready, script upgrade. 922, 927, 952: recovering, restoring, in
/// transition. 1205: deadlock. 1222: lock timeout.
const TRANSIENT: &[i32] =
    &[922, 927, 952, 1205, 1222, 17_187, 18_401, 41_163, 41_164, 41_165, 41_166];

/// The database cannot be opened or written on this replica for now, as while it changes its role
/// or lacks its commit quorum.
const NOT_ACCESSIBLE: &[i32] = &[976, 978, 982, 983, 988];

/// Errors after which a statement may have had its effect all the same (sql-server-ha sources and
/// `sys.messages`). 41131: bringing online timed out. 41149: cancelled or timed out. 41159: join
/// not rolled back. 41160, 41181: did not become primary. 41189: updated, but not applied. 3303,
/// 6005: a commit was given up, or the instance shuts down. The driver reports only this first
/// error, and not the one that then ends the session.
const DOUBTFUL: &[i32] = &[3303, 6005, 41_131, 41_149, 41_159, 41_160, 41_181, 41_189];

impl Error {
    /// Number of the instance's error. `None`: the instance did not return one.
    pub fn number(&self) -> Option<i32> {
        match self {
            Self::Refused(refusal) => Some(refusal.number),
            Self::Retry(_) | Self::Untrusted(_) | Self::Lost(_) => None,
        }
    }

    /// Its text without what it may quote of a password, a key or a hash. Any error may quote a
    /// user's script.
    pub fn redacted(&self, is_of_script: bool) -> String {
        /// Syntax errors quote the text of the batch.
        const QUOTES_BATCH: [i32; 3] = [102, 103, 105];
        let mut text = self.to_string();
        let may_quote = is_of_script || self.number().is_some_and(|it| QUOTES_BATCH.contains(&it));
        if let Some(first) = text.find(['\'', '"']).filter(|_| may_quote) {
            text.replace_range(first.., "(redacted)");
        }
        text
    }

    /// The statement that SQL Server has refused. `None`: it was not SQL Server, but a condition in
    /// the batch, or the same batch may pass a moment later.
    pub fn refused_statement(&self) -> Option<&str> {
        let Self::Refused(refusal) = self else { return None };
        let is_guard = (guard::NEWER_EPOCH..=guard::NEWER_FORMAT).contains(&refusal.number);
        refusal.statement.as_deref().filter(|_| !is_guard && !self.is_transient())
    }

    /// Whether the instance refused the login.
    pub fn is_login_refused(&self) -> bool {
        self.number().is_some_and(|number| LOGIN_REFUSED.contains(&number))
    }

    /// Whether the operator has rejected the certificate of the instance.
    pub fn is_untrusted(&self) -> bool {
        matches!(self, Self::Untrusted(_))
    }

    /// Whether the operator has stopped reading an answer because of its size.
    pub fn is_too_large(&self) -> bool {
        matches!(self, Self::Lost(why) if why.contains(TOO_LARGE))
    }

    /// Whether the instance refuses every login because scripts upgrade its system databases.
    pub fn is_in_upgrade(&self) -> bool {
        self.number().is_some_and(|number| IN_UPGRADE.contains(&number))
    }

    /// Whether the operator can log in, but lacks the right to do what the batch asked for.
    pub fn is_right_missing(&self) -> bool {
        self.number().is_some_and(|number| RIGHT_MISSING.contains(&number))
    }

    /// Whether the state of the replica, and not the batch, is the cause.
    pub fn is_not_accessible(&self) -> bool {
        self.number().is_some_and(|number| NOT_ACCESSIBLE.contains(&number))
    }

    /// Whether the same batch may succeed a moment later.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Retry(_) | Self::Untrusted(_) => true,
            Self::Refused(refusal) => {
                TRANSIENT.contains(&refusal.number) || refusal.number == guard::BUSY
            }
            Self::Lost(_) => false,
        }
    }

    /// Whether the effect may have happened, or may still happen.
    pub fn is_doubtful(&self) -> bool {
        match self {
            Self::Retry(_) | Self::Untrusted(_) => false,
            Self::Refused(refusal) => refusal.class >= 20 || DOUBTFUL.contains(&refusal.number),
            Self::Lost(_) => true,
        }
    }
}

/// Translates an error of the driver that occurred after the batch was sent.
pub(super) fn while_running(error: tiberius::error::Error) -> Error {
    match error {
        tiberius::error::Error::Server(token) => Error::Refused(refusal(&token)),
        other => Error::Lost(other.to_string()),
    }
}

/// What rustls reports about a certificate that it does not accept, and what that means for the
/// group.
const CERTIFICATES: [(&[&str], &str); 4] = [
    (
        &["UnknownIssuer", "BadSignature"],
        "its certificate is signed by a CA that is not in the group's TLS Secret",
    ),
    (&["Expired", "certificate expired"], "its certificate has expired"),
    (&["NotValidForName", "not valid for name"], "its certificate names other hosts"),
    (&["invalid peer certificate"], "its certificate is not valid for this server"),
];

/// Translates an error of the driver that occurred while connecting.
pub(super) fn while_connecting(error: tiberius::error::Error) -> Error {
    match error {
        tiberius::error::Error::Server(token) => Error::Refused(refusal(&token)),
        other => {
            let text = other.to_string();
            let known =
                CERTIFICATES.iter().find(|(words, _)| words.iter().any(|word| text.contains(word)));
            known.map_or(Error::Retry(text), |(_, explanation)| Error::Untrusted(explanation))
        }
    }
}

fn refusal(token: &tiberius::error::TokenError) -> Refusal {
    Refusal {
        statement: None,
        number: i32::try_from(token.code()).unwrap_or(i32::MAX),
        class: token.class(),
        message: message_of(token).chars().take(MAX_MESSAGE_LENGTH).collect(),
    }
}

/// Errors whose text in `sys.messages` quotes a value from a row. 220, 244, 245, 248: conversions.
/// 1505, 2601, 2627: duplicate keys. 2628: truncation.
const WITH_DATA: &[u32] = &[220, 244, 245, 248, 1505, 2601, 2627, 2628];

/// The message of an instance in a form that may appear in statuses, events and logs.
pub(super) fn message_of(token: &tiberius::error::TokenError) -> String {
    without_data(token.code(), token.message())
}

/// Cuts a message off before the value of a row, if it quotes one. In other languages than English,
/// the whole message is left out.
fn without_data(number: u32, message: &str) -> String {
    if !WITH_DATA.contains(&number) {
        return message.into();
    }
    let begins = ["duplicate key value is ", "Truncated value: ", " value '", ", value = "];
    let data = begins.iter().filter_map(|before| Some(message.find(before)? + before.len())).min();
    let before =
        data.and_then(|at| message.get(..at)).unwrap_or_default().trim_end_matches([' ', '\'']);
    format!("{before} (data redacted)").trim_start().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(number: i32, class: u8) -> Error {
        Error::Refused(Refusal { number, class, message: String::new(), statement: None })
    }

    #[test]
    fn only_what_may_have_happened_is_doubtful() {
        assert!(Error::Lost(String::new()).is_doubtful());
        assert!(refused(41_149, 16).is_doubtful());
        assert!(refused(596, 21).is_doubtful());
        assert!(!refused(41_142, 16).is_doubtful(), "FAILOVER was refused");
        assert!(!Error::Retry(String::new()).is_doubtful());
    }

    #[test]
    fn a_login_that_is_disabled_or_locked_is_refused_like_one_with_another_password() {
        for number in [18_456, 18_470, 18_486, 18_487, 18_488] {
            assert!(refused(number, 14).is_login_refused(), "{number}");
        }
        assert!(!refused(18_401, 14).is_login_refused(), "it is not ready yet");
    }

    #[test]
    fn what_a_message_quotes_of_a_row_is_not_reported() {
        for (number, message, expected) in [
            (
                2627,
                "Cannot insert duplicate key in object 'dbo.t'. The duplicate key value is \
                 (ann@a.example).",
                "The duplicate key value is (data redacted",
            ),
            (
                245,
                "Conversion failed when converting the varchar value 'Ann' to data type int.",
                "the varchar value (data redacted",
            ),
            (
                2628,
                "truncated in table 'dbo.t', column 'name'. Truncated value: 'An'.",
                "Truncated value: (data redacted",
            ),
            (
                220,
                "Arithmetic overflow error for data type tinyint, value = 300.",
                "tinyint, value = (data redacted",
            ),
            (2627, "Der doppelte Schlüsselwert ist (ann@a.example).", "(data redacted)"),
            (208, "Invalid object name 'value '.", "Invalid object name 'value '."),
        ] {
            let text = without_data(number, message);
            let data = ["ann@", "'Ann", "'An'", "300"];
            assert!(
                text.contains(expected) && data.iter().all(|data| !text.contains(data)),
                "{text}"
            );
        }
    }

    #[test]
    fn a_busy_instance_is_tried_again() {
        assert!(refused(guard::BUSY, 16).is_transient());
        assert!(refused(18_401, 14).is_transient());
        assert!(!refused(guard::NEWER_EPOCH, 16).is_transient());
    }
}
