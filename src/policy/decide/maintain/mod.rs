//! Keeps instances, members, databases, logins and Services as the spec asks.

mod access;
pub mod commit_quorum;
pub(super) mod connection;
pub mod copied_passwords;
pub mod databases;
pub(super) mod fence;
pub(super) mod housekeeping;

pub(super) mod geo_link;
pub(super) mod held_log;
pub(super) mod membership;
pub(super) mod migration;
pub mod old_links;
pub mod partial_copies;
pub mod passwords;
pub mod rejoin;
pub mod removed;
pub(super) mod requirements;
pub(super) mod routing;
pub mod session_timeout;
pub mod setup;
pub(super) mod suspended;
pub mod unlisted;
pub mod unused_log;
pub mod upkeep;
