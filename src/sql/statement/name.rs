//! Names of the operator's objects on an instance.

use crate::{
    decide::distributed::trust_of,
    model::{ReplicaName, upgrade::TRIGGER},
};

/// The mirroring endpoint.
pub const ENDPOINT: &str = "quorate_endpoint";
/// Prefix of a partner's login, user and certificate.
pub const PARTNER: &str = "quorate_partner_";
/// Prefix of the login, user and certificate of another group's replica that is trusted for a link.
pub const LINK: &str = "quorate_link_";
/// The login that probes.
pub const LOOK: &str = "quorate_look";
/// The login that changes roles and configuration.
pub const ACT: &str = "quorate_act";
/// The logon trigger of a staged upgrade.
pub const FENCE: &str = TRIGGER;
/// The login that the trigger runs as.
pub const FENCE_GUARD: &str = "quorate_guard";
/// The operator's administrator. It has a different password on each instance.
pub const ADMIN: &str = "quorate_admin";
/// The administrator's SID on every instance. A database that belongs to it thus has the same owner
/// on every replica. With different SIDs, nothing could run as the owner after a failover (error
/// 33009). The bytes spell the name.
pub const ADMIN_SID: &str = "71756F726174655F61646D696E000000";
/// The database role that may take the lock for the operator's batches. If `public` could take it,
/// every login could block the operator.
pub const TURN: &str = "quorate_turn";
/// The administrator that every instance starts with. It may be disabled afterwards.
pub const SA: &str = "sa";
const SUBJECT: &str = "mirroring endpoint";

/// Names of an instance's own certificate, without quotes. A rotation switches from one to the
/// other.
pub fn own_certificates(replica: &ReplicaName) -> [String; 2] {
    [format!("quorate_{replica}"), format!("quorate_{replica}_b")]
}

/// Subject of an instance's own certificate. It ends with the value of `spec.certificateRotation`
/// for which it was made.
pub fn subject(replica: &ReplicaName, rotation: Option<&str>) -> String {
    let word = rotation.map_or_else(String::new, |word| format!(" {word}"));
    let named = format!("{SUBJECT} of {replica}{word}");
    // The limit on Linux (SQL Server docs, CREATE CERTIFICATE).
    if named.len() <= 64 { named } else { format!("{SUBJECT}{word}") }
}

/// The rotation value at the end of a subject. Empty if there is none. Text that an instance puts
/// in front of the subject, such as `CN = `, is ignored.
pub fn rotation_of(replica: &ReplicaName, text: &str) -> String {
    let rest = text.split_once(SUBJECT).map(|(_, rest)| rest).unwrap_or_default();
    rest.strip_prefix(&format!(" of {replica}")).unwrap_or(rest).trim().into()
}

/// Name of a partner's login, user and certificate, without quotes.
pub fn partner(replica: &ReplicaName) -> String {
    format!("{PARTNER}{replica}")
}

/// Name of the login, user and certificate of another group's replica, without quotes.
pub fn link_partner(namespace: &str, replica: &ReplicaName) -> String {
    format!("{LINK}{}", trust_of(namespace, replica))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_word_of_a_subject_is_found_whatever_stands_in_front_of_it() {
        let replica = ReplicaName::new("orders-1").unwrap();
        let text = subject(&replica, Some("2026-12"));
        for shown in [text.clone(), format!("CN = {text}"), format!("{text} ")] {
            assert_eq!(rotation_of(&replica, &shown), "2026-12", "{shown}");
        }
        assert_eq!(rotation_of(&replica, &subject(&replica, None)), "");
        assert_eq!(rotation_of(&replica, "another"), "");
        let longest = ReplicaName::new("x".repeat(40) + "-a-0").unwrap();
        for word in [None, Some("f".repeat(40))] {
            let text = subject(&longest, word.as_deref());
            assert!(
                text.len() <= 64 && rotation_of(&longest, &text) == word.unwrap_or_default(),
                "{text}"
            );
        }
    }
}
