//! Scheduling for all loops: wake-ups, backoff, background tasks and rate limits.

pub mod background;
pub mod backoff;
pub mod failures;
pub mod keys;
pub mod mailbox;
pub mod packed;
pub mod reconcile_limit;
pub mod repeats;
pub mod requeue;
pub mod secret_read_limit;
pub mod step;
pub mod update_limit;
pub mod wakeups;
