//! Random bytes from the operating system.

pub fn random() -> [u8; 24] {
    let mut bytes = [0; 24];
    if aws_lc_rs::rand::fill(&mut bytes).is_err() {
        // This does not happen in practice: without randomness there is no TLS either, so no
        // command gets this far.
        std::process::abort();
    }
    bytes
}
