//! Replicas of another group that may connect for a link.
//!
//! Their names differ from those of the own group's partners, because an election changes which of
//! those partners may connect.

use super::{Batch, LinkSecrets, RunAs, Unbuildable};
use crate::{
    decide::distributed::Peer,
    model::name::{bracket, literal},
    sql::{
        is_hex,
        statement::{
            name::{self, ENDPOINT},
            operator_logins::drop_login,
            role::{drop_certificate, locked},
        },
    },
};

/// Name of a partner's login, user and certificate.
fn name_of(partner: &Peer) -> Result<String, Unbuildable> {
    /// Longest `sysname`, in characters.
    const MAX_SYSNAME_LENGTH: usize = 128;
    let name = name::link_partner(&partner.site, &partner.replica);
    if name.chars().count() > MAX_SYSNAME_LENGTH {
        Err(Unbuildable::TooLong("partner name"))
    } else {
        Ok(name)
    }
}

/// Login, user, public certificate, and CONNECT on the endpoint. A certificate that already exists
/// stays.
pub(super) fn trust(
    partner: &Peer,
    certificate: &str,
    context: &LinkSecrets<'_>,
) -> Result<Batch, Unbuildable> {
    if !is_hex(certificate) {
        return Err(Unbuildable::NotHex("certificate"));
    }
    let name = name_of(partner)?;
    let quoted = bracket(&name);
    let text = literal(&name);
    let password = literal((context.random)().reveal());
    let lines = [
        format!(
            "IF SUSER_ID({text}) IS NULL\n    CREATE LOGIN {quoted} WITH PASSWORD = {password}, \
             CHECK_POLICY = OFF;\nIF USER_ID({text}) IS NULL\n    CREATE USER {quoted} FOR LOGIN \
             {quoted};"
        ),
        format!(
            "\
IF NOT EXISTS (SELECT 1 FROM sys.certificates AS c
               WHERE c.name = {text} AND CERTENCODED(c.certificate_id) = 0x{certificate})
BEGIN
    {}
    CREATE CERTIFICATE {quoted} AUTHORIZATION {quoted} FROM BINARY = 0x{certificate};
END;",
            drop_certificate(&name)
        ),
        format!("GRANT CONNECT ON ENDPOINT::{} TO {quoted};", bracket(ENDPOINT)),
    ];
    Ok(locked(RunAs::Admin, &lines).within(10))
}

/// Removes all of this. Open connections stay open.
pub(super) fn forget(partner: &Peer) -> Result<Batch, Unbuildable> {
    let name = name_of(partner)?;
    Ok(locked(RunAs::Admin, &[drop_certificate(&name), drop_login(&name)]).within(10))
}
