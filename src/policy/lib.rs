//! The modules `model` and `decide` as a crate, so that their tests do not wait for the rest of
//! Quorate to compile.

/// Makes cargo build each clone for itself, as in `src/lib.rs`.
const _: Option<&str> = option_env!("QUORATE_TREE");

pub mod decide;
pub mod model;
