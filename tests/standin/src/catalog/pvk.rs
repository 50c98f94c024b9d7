//! RSA keys in the PVK format (SQL Server docs, "CREATE CERTIFICATE"), as `openssl rsa -outform PVK
//! -pvk-strong` writes them.
//!
//! A file has six numbers, a salt, and a PRIVATEKEYBLOB of Microsoft's CryptoAPI. All of the blob
//! but its header is encrypted with RC4.

use crate::errors::{Message, SqlResult};
use bytes::Buf;
use sha1::{Digest, Sha1};

const MAGIC: u32 = 0xB0B5_F11E;
/// Length of the header of a blob.
const HEADER: usize = 8;

pub fn is_file(bytes: &[u8]) -> bool {
    bytes.starts_with(&MAGIC.to_le_bytes())
}

/// Returns the decrypted blob.
pub fn read(file: &[u8], password: &str) -> SqlResult<Vec<u8>> {
    let (salt, blob) = parts(file)
        .ok_or_else(|| Message::new(15_464, 16, "Unsupported private key format or key length."))?;
    let blob = crypt(blob, salt, password);
    if modulus(&blob).is_none() {
        return Err(Message::new(15_465, 16, "The private key password is invalid."));
    }
    Ok(blob)
}

pub fn write(blob: &[u8], salt: &[u8], password: &str) -> Vec<u8> {
    let numbers = [MAGIC, 0, 1, 1, salt.len() as u32, blob.len() as u32].map(u32::to_le_bytes);
    [numbers.as_flattened(), salt, &crypt(blob, salt, password)].concat()
}

/// The modulus, with the high byte first. `None`: this is no decrypted blob.
pub fn modulus(blob: &[u8]) -> Option<Vec<u8>> {
    let mut rest = blob.get(HEADER..)?.strip_prefix(b"RSA2")?;
    let bits = rest.try_get_u32_le().ok()? as usize;
    let _exponent = rest.try_get_u32_le().ok()?;
    Some(rest.get(..bits / 8)?.iter().rev().copied().collect())
}

fn parts(file: &[u8]) -> Option<(&[u8], &[u8])> {
    let mut rest = file.get(16..)?;
    let salt = rest.try_get_u32_le().ok()? as usize;
    let length = rest.try_get_u32_le().ok()? as usize;
    rest.split_at_checked(salt).filter(|(_, blob)| blob.len() == length)
}

/// Encrypts or decrypts a blob.
fn crypt(blob: &[u8], salt: &[u8], password: &str) -> Vec<u8> {
    let hash = Sha1::new().chain_update(salt).chain_update(password).finalize();
    let mut state: [usize; 256] = std::array::from_fn(|i| i);
    let mut j = 0;
    for (i, key) in (0..256).zip(hash.iter().take(16).cycle()) {
        j = (j + state[i] + usize::from(*key)) % 256;
        state.swap(i, j);
    }
    let mut result = blob.to_vec();
    j = 0;
    for (i, byte) in (0..256).cycle().skip(1).zip(result.iter_mut().skip(HEADER)) {
        j = (j + state[i]) % 256;
        state.swap(i, j);
        *byte ^= state[(state[i] + state[j]) % 256] as u8;
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_written_as_openssl_wrote_it_and_no_part_of_it_is_a_key() {
        let file = include_bytes!("../../tests/keys/one.pvk");
        let blob = read(file, "Key-1-password").unwrap();
        assert_eq!(write(&blob, parts(file).unwrap().0, "Key-1-password"), file);
        for length in 0..file.len() {
            assert_eq!(read(&file[..length], "Key-1-password").unwrap_err().number, 15_464);
        }
    }
}
