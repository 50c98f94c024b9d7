//! What stories play in: the [`world`] around the operator, and the [`stage`] that drives it.
//!
//! Stories spend their time here and not in their own code, so only this part is optimized.
#![allow(clippy::unwrap_used, clippy::panic, clippy::indexing_slicing)]

pub mod stage;
pub mod world;
