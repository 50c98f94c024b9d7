//! Reads a certificate with its private key from the files of a Secret: those of BACKUP
//! CERTIFICATE, a PFX, or PEM. The content of a file says what it is.

use super::pvk::{self, RsaKey};
use crate::{
    model::{
        Message,
        managed::{GivenCertificate, Hidden, PRIVATE_KEYS, PUBLIC_KEYS},
    },
    sql::facts::upper_hex,
    text,
};
use p12_keystore::{Pkcs12Archive, Pkcs12Limits};
use pkcs8::{EncryptedPrivateKeyInfoRef, PrivateKeyInfoRef};
use sha1::{Digest as _, Sha1};
use x509_parser::{parse_x509_certificate, public_key::PublicKey};

/// A file says how many rounds its password takes, and the operator serves other groups meanwhile.
/// OpenSSL and Windows take about 2,000.
const MAX_ROUNDS: u32 = 300_000;
const FORMS: &str = "give it certificate.cer, private.pvk and password, as from BACKUP \
                     CERTIFICATE; or certificate.pfx and password; or tls.crt and tls.key";

/// The DER of the certificates in a file of DER or PEM.
fn certificates(file: &[u8]) -> Vec<Vec<u8>> {
    let blocks = pem::parse_many(text::certificates(file)).unwrap_or_default();
    let der = |block: &pem::Pem| {
        let (rest, _) = parse_x509_certificate(block.contents()).ok()?;
        Some(block.contents().strip_suffix(rest)?.to_vec())
    };
    blocks.iter().filter_map(der).collect()
}

fn thumbprint(der: &[u8]) -> String {
    upper_hex(&Sha1::digest(der))
}

/// The thumbprint, without a look at the private key. `file` returns the value of a key of the
/// Secret, or nothing.
pub fn public_thumbprint(file: impl Fn(&str) -> Vec<u8>) -> Result<String, Message> {
    let first = PUBLIC_KEYS.iter().flat_map(|key| certificates(&file(key))).next();
    Ok(thumbprint(&first.ok_or(Message::with_remedy(
        "certificate.cer is not a certificate",
        "use the file from BACKUP CERTIFICATE, or from openssl pkcs12 -nokeys",
    ))?))
}

/// A password as a file holds it.
pub fn parse_password(file: &[u8]) -> Result<Hidden, Message> {
    let text = text::unicode(file)
        .ok_or(Message::with_remedy("the password is not text", "save it as UTF-8"))?;
    Ok(Hidden::new(text.trim_end_matches(['\r', '\n'])))
}

/// No error quotes the Secret.
pub fn parse(file: impl Fn(&str) -> Vec<u8>) -> Result<GivenCertificate, Message> {
    let [holders @ .., password] = PRIVATE_KEYS;
    let password = parse_password(&file(password))?;
    let files: Vec<_> = holders.iter().chain(&PUBLIC_KEYS).map(|key| file(key)).collect();
    let mut all: Vec<_> = PUBLIC_KEYS.iter().flat_map(|key| certificates(&file(key))).collect();
    let given = |der: &[u8], key: &[u8], password| GivenCertificate {
        thumbprint: thumbprint(der),
        encoded: upper_hex(der),
        key: Hidden::new(upper_hex(key)),
        password,
    };
    // Only SQL Server opens this one.
    if let Some((key, der)) =
        files.iter().find(|file| file.starts_with(&pvk::MAGIC)).zip(all.first())
    {
        return match password.reveal() {
            "" => Err(Message::with_remedy("key password is missing", "add that of private.pvk")),
            _ => Ok(given(der, key, password)),
        };
    }
    let mut key = None;
    for file in &files {
        if is_pfx(file) {
            let archive = open_pfx(file, password.reveal())?;
            all.extend(archive.certs.iter().map(|bag| bag.cert.as_der().to_vec()));
            key = key.or(archive.keys.first().map(|bag| bag.key.as_der().to_vec()));
        } else if key.is_none() {
            key = pem_key(file, password.reveal())?;
        }
    }
    let der = key.filter(|_| !all.is_empty());
    let der = der.ok_or_else(|| {
        Message::with_remedy("no certificate with its private key was found", FORMS)
    })?;
    let not_rsa = || {
        Message::with_remedy(
            "the private key is not RSA, which SQL Server needs",
            "make one that is",
        )
    };
    let inner = PrivateKeyInfoRef::try_from(der.as_slice()).map(|info| info.private_key.as_bytes());
    let key = RsaKey::from_pkcs1(inner.unwrap_or(&der)).ok_or_else(not_rsa)?;
    let certificate = all.iter().find(|der| is_of(der, &key)).ok_or(Message::with_remedy(
        "the private key belongs to another certificate",
        "use files that were made together",
    ))?;
    // Both go to SQL Server in one statement, so any password will do.
    let password = format!("Aa1-{}", thumbprint(certificate));
    Ok(given(certificate, &key.to_pvk(&password).ok_or_else(not_rsa)?, Hidden::new(password)))
}

/// The key that seals the logins and jobs in the store. It does not reveal the private key, so the
/// backup pod may have it.
pub fn sealing_key(certificate: &GivenCertificate) -> String {
    let (key, password) = (certificate.key.reveal(), certificate.password.reveal());
    upper_hex(&sha2::Sha256::digest(format!("quorate contents/{key}/{password}")))
}

fn is_of(certificate: &[u8], key: &RsaKey) -> bool {
    parse_x509_certificate(certificate).is_ok_and(|(_, parsed)| {
        matches!(parsed.public_key().parsed(), Ok(PublicKey::RSA(public)) if key.has_modulus(public.modulus))
    })
}

/// A SEQUENCE that begins with version 3 (RFC 7292).
fn is_pfx(file: &[u8]) -> bool {
    matches!(file, [0x30, 0x82, _, _, 2, 1, 3, ..] | [0x30, 0x80, 2, 1, 3, ..])
}

fn open_pfx(file: &[u8], password: &str) -> Result<Pkcs12Archive, Message> {
    let limits = Pkcs12Limits::default().max_kdf_cost(MAX_ROUNDS.into()).allow_scrypt(false);
    Pkcs12Archive::from_pkcs12_with_limits(file, password, &limits).map_err(|_| {
        Message::with_remedy(
            "the PFX file cannot be opened",
            "put its password into key password; if that is right, convert the file with openssl \
             pkcs12 -nodes",
        )
    })
}

/// The private key in a PEM file, as PKCS #8 or PKCS #1.
fn pem_key(file: &[u8], password: &str) -> Result<Option<Vec<u8>>, Message> {
    let blocks = pem::parse_many(text::certificates(file)).unwrap_or_default();
    let Some(block) = blocks.into_iter().find(|block| block.tag().ends_with("PRIVATE KEY")) else {
        return Ok(None);
    };
    if block.tag() != "ENCRYPTED PRIVATE KEY" && block.headers().get("DEK-Info").is_none() {
        return Ok(Some(block.into_contents()));
    }
    let decrypted = || {
        let encrypted = EncryptedPrivateKeyInfoRef::try_from(block.contents()).ok()?;
        let rounds = encrypted.encryption_algorithm.pbes2()?.kdf.pbkdf2()?.iteration_count;
        let key = (rounds <= MAX_ROUNDS).then(|| encrypted.decrypt(password).ok())??;
        Some(key.as_bytes().to_vec())
    };
    decrypted().map(Some).ok_or_else(|| {
        Message::with_remedy(
            "the private key cannot be decrypted",
            "put its password into key password; if that is right, decrypt it with openssl pkey",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use rc4::{KeyInit as _, Rc4, StreamCipher as _};

    const PASSWORD: &str = "Key-1-password";

    /// OpenSSL has written these.
    fn file(name: &str) -> Vec<u8> {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/standin/tests/keys");
        match name.strip_suffix(".crt") {
            Some(name) => {
                pem::encode(&pem::Pem::new("CERTIFICATE", file(&format!("{name}.cer")))).into()
            }
            None => std::fs::read(format!("{folder}/{name}")).unwrap(),
        }
    }

    /// `files` is like `tls.crt=one.crt+two.crt tls.key=one.key`.
    fn secret(files: &str, password: &str) -> Result<GivenCertificate, Message> {
        parse(|key| match files.split(' ').find_map(|it| it.strip_prefix(&format!("{key}="))) {
            Some(names) => names.split('+').flat_map(file).collect(),
            None if key == "password" => password.into(),
            None => vec![],
        })
    }

    fn decrypted(given: &GivenCertificate) -> Vec<u8> {
        let hex = given.key.reveal();
        let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
        let mut pvk: Vec<_> = (0..hex.len()).step_by(2).map(byte).collect();
        let salt: Vec<_> = pvk.drain(24..40).collect();
        let hash = Sha1::new().chain_update(salt).chain_update(given.password.reveal()).finalize();
        Rc4::new_from_slice(&hash[..16]).unwrap().apply_keystream(&mut pvk[32..]);
        pvk
    }

    #[test]
    fn each_form_gives_the_key_that_openssl_writes() {
        let clean = secret("certificate.cer=one.cer private.pvk=one.pvk", PASSWORD).unwrap();
        for (files, password) in [
            ("certificate.pfx=one.pfx", PASSWORD),
            ("certificate.pfx=one-legacy.pfx", "Key-1-password\r\n"),
            ("certificate.cer=one.cer private.pvk=one.pfx", PASSWORD),
            ("tls.crt=one.crt tls.key=one.key", ""),
            ("tls.crt=two.crt+one.crt tls.key=one-encrypted.key", PASSWORD),
            ("certificate.cer=one.crt+one.key", ""),
        ] {
            let given = secret(files, password).unwrap();
            assert_eq!((&given.thumbprint, &given.encoded), (&clean.thumbprint, &clean.encoded));
            assert!(decrypted(&given) == decrypted(&clean), "{files}");
        }
    }

    #[test]
    fn wrong_files_get_their_cause() {
        for (files, password, words) in [
            ("", "", "no certificate with its private key"),
            ("tls.key=one.key", "", "no certificate with its private key"),
            ("certificate.cer=one.cer private.pvk=one.pvk", "", "password is missing"),
            ("certificate.pfx=one.pfx", "wrong", "PFX file cannot be opened"),
            ("tls.crt=one.crt tls.key=one-encrypted.key", "wrong", "cannot be decrypted"),
            ("tls.crt=two.crt tls.key=one.key", "", "belongs to another certificate"),
        ] {
            let error = secret(files, password).unwrap_err();
            assert!(error.to_string().contains(words), "{files}: {error}");
        }
    }
}
