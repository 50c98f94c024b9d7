//! Random bytes from the operating system, read through the TLS provider.

pub fn random() -> [u8; 24] {
    let mut bytes = [0; 24];
    let provider = crate::crypto::provider();
    if provider.secure_random.fill(&mut bytes).is_err() {
        // This does not happen in practice: without randomness there is no TLS either, so no
        // command gets this far.
        std::process::abort();
    }
    bytes
}
