//! What stories play in: the [`world`] around the operator, and the [`stage`] that drives it.
//!
//! Stories spend their time here and not in their own code, so only this part is optimized.
#![allow(clippy::unwrap_used, clippy::panic, clippy::indexing_slicing)]

/// Stories allocate and free memory for JSON and rows all the time, so they use a faster allocator.
/// It is named here, where its calls are optimized. The benchmark needs the operator's own.
#[cfg(feature = "mimalloc")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

pub mod stage;
pub mod world;
