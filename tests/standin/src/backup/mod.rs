//! Backups: what a database remembers of them, their files, and the devices that hold the files.

pub mod blob;
pub mod chain;
pub mod device;
pub mod file;
pub mod history;
pub mod https;
pub mod records;
pub mod s3;
pub mod trust;
