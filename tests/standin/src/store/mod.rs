//! The log of a database, its files, crash recovery and the simulated disk.

pub mod database;
pub mod disk;
mod files;
mod image;
pub mod log;
pub mod pace;
pub mod size;
#[cfg(test)]
mod tests;
pub mod transaction;
pub mod whole;
