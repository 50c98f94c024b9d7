//! Reads the certificates of an instance, and the files of one in a Secret.

use crate::{
    model::managed::{CERTIFICATE_KEYS, FoundCertificate, FoundKeys, GivenCertificate, Hidden},
    sql::{
        Answer,
        cells::{Cells, rows},
        facts::upper_hex,
    },
    text,
};
use sha1::{Digest as _, Sha1};

/// Class 25 is a certificate.
pub const QUERY: &str = "\
SELECT c.name, c.thumbprint, c.pvt_key_encryption_type AS protection,
    (SELECT COUNT(*) FROM sys.database_permissions AS p
        WHERE p.class = 25 AND p.major_id = c.certificate_id AND p.grantee_principal_id = USER_ID(N'quorate_backup')) AS grants
FROM sys.certificates AS c;
SELECT d.name, k.encryptor_thumbprint AS thumbprint
FROM sys.dm_database_encryption_keys AS k JOIN sys.databases AS d ON d.database_id = k.database_id
WHERE d.database_id > 4 AND k.encryptor_type LIKE N'CERTIFICATE%';";

pub fn read(answer: &Answer) -> Result<FoundKeys, String> {
    let thumbprint =
        |row: &Cells<'_>| row.bytes("thumbprint").map(|it| upper_hex(&it.unwrap_or_default()));
    let mut found = FoundKeys::default();
    for row in rows(answer, 0) {
        let certificate = FoundCertificate {
            name: row.word("name")?,
            has_private_key: row.word("protection")? == "MK",
            is_granted: row.number("grants")? > Some(0),
        };
        found.certificates.insert(thumbprint(&row)?, certificate);
    }
    for row in rows(answer, 1) {
        found.encryptors.extend(row.name("name")?.zip(Some(thumbprint(&row)?)));
    }
    Ok(found)
}

/// What every PVK file begins with.
const PVK: [u8; 4] = 0xb0b5_f11e_u32.to_le_bytes();

/// The thumbprint and the DER of a certificate in DER or PEM.
pub fn parse_public(file: &[u8]) -> Result<(String, String), String> {
    let block = pem::parse(text::certificates(file)).ok();
    let der = block.as_ref().map(pem::Pem::contents).unwrap_or_default();
    let (rest, _) = x509_parser::parse_x509_certificate(der).map_err(
        |_| "certificate.cer is not a certificate. To fix: use the file from BACKUP CERTIFICATE",
    )?;
    let der = der.strip_suffix(rest).unwrap_or(der);
    Ok((upper_hex(&Sha1::digest(der)), upper_hex(der)))
}

/// A password as a file holds it.
pub fn parse_password(file: &[u8]) -> Result<Hidden, String> {
    let text = text::unicode(file).ok_or("the password is not text. To fix: save it as UTF-8")?;
    Ok(Hidden::new(text.trim_end_matches(['\r', '\n'])))
}

/// `file` returns the value of a key of the Secret.
pub fn parse(file: impl Fn(&str) -> Vec<u8>) -> Result<GivenCertificate, String> {
    let [certificate, key, password] = CERTIFICATE_KEYS.map(file);
    let (thumbprint, encoded) = parse_public(&certificate)?;
    if !key.starts_with(&PVK) {
        let why = "private.pvk is not a PVK file. To fix: use the key from BACKUP CERTIFICATE, or \
                   convert it with openssl rsa -outform PVK -pvk-strong";
        return Err(why.into());
    }
    Ok(GivenCertificate {
        thumbprint,
        encoded,
        key: Hidden::new(upper_hex(&key)),
        password: parse_password(&password)?,
    })
}
