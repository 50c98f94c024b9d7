//! What the self-test makes, checks and writes (docs/guides/selftest.md). `cli::selftest` runs it.

pub mod anonymous;
pub mod checks;
pub mod junit;
pub mod pods;
pub mod release;
pub mod result;
pub mod scratch;
mod step;

#[cfg(test)]
mod tests;
