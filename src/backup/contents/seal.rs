//! Encrypts the file with logins and jobs of a group that has certificates, so that hashes and job
//! texts are as protected as the data (docs/design/backup.md, "Contents").

use aws_lc_rs::aead::{AES_256_GCM_SIV, Aad, LessSafeKey, Nonce, UnboundKey};
use sha2::{Digest as _, Sha256};

/// What a sealed file begins with. A plain one is JSON.
const HEADER: &[u8] = b"quorate sealed 1\n";

/// AES-GCM-SIV may use a nonce again (RFC 8452). With a fixed one, the same content gives the same
/// file, which then need not be written again.
fn cipher(key: &[u8]) -> Option<(LessSafeKey, Nonce)> {
    let key = UnboundKey::new(&AES_256_GCM_SIV, &Sha256::digest(key)).ok()?;
    Some((LessSafeKey::new(key), Nonce::assume_unique_for_key([0; 12])))
}

pub(super) fn seal(key: &[u8], mut plain: Vec<u8>) -> Option<Vec<u8>> {
    let (cipher, nonce) = cipher(key)?;
    cipher.seal_in_place_append_tag(nonce, Aad::from(HEADER), &mut plain).ok()?;
    Some([HEADER, &plain].concat())
}

/// The content of a file, sealed or plain. `None`: none of the keys fits, or the file is damaged.
pub(super) fn open(keys: &[String], file: &[u8]) -> Option<Vec<u8>> {
    let Some(sealed) = file.strip_prefix(HEADER) else { return Some(file.into()) };
    keys.iter().find_map(|key| {
        let ((cipher, nonce), mut bytes) = (cipher(key.as_bytes())?, sealed.to_vec());
        Some(cipher.open_in_place(nonce, Aad::from(HEADER), &mut bytes).ok()?.to_vec())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_its_key_opens_a_file_and_only_if_it_is_whole() {
        let keys = ["other".to_string(), "own".to_string()];
        let mut file = seal(b"own", b"{}".into()).unwrap();
        assert_eq!(open(&keys, &file).unwrap(), b"{}");
        assert_eq!(open(&keys[..1], &file), None);
        file.pop();
        assert_eq!(open(&keys, &file), None);
    }
}
