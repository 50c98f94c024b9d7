//! The cryptography behind every TLS connection and every random number.

use rustls::crypto::{CryptoProvider, ring};

/// ring, although rustls prefers aws-lc for its post-quantum key exchange. aws-lc is compiled
/// without optimization here (`Cargo.toml`), and would encrypt imports slowly.
#[expect(deprecated)]
pub fn provider() -> CryptoProvider {
    ring::default_provider()
}
