//! The cryptography behind every TLS connection.

use rustls::crypto::{CryptoProvider, ring};

/// rustls deprecates ring because it has no post-quantum key exchange, which tests do not need.
#[expect(deprecated)]
pub fn provider() -> CryptoProvider {
    ring::default_provider()
}
