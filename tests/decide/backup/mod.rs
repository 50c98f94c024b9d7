//! The rules of backups, as tables. Times are seconds since 1970.

mod chain;
mod due;
mod import;
mod lines;
mod predecessors;
mod receipts;
mod retire;
mod sets;
