//! The vocabulary of Quorate: what a group consists of, and how its parts are named. It uses no
//! other module.

pub mod backup;
pub mod backup_set;
pub mod backup_spec;
pub mod claim;
pub mod clone;
pub mod condition;
pub mod cutover;
pub mod diagnosis;
pub mod election;
pub mod format;
pub mod group;
pub mod group_role;
pub mod hibernation;
pub mod import;
pub mod line;
pub mod log_space;
pub mod lsn;
pub mod managed;
pub mod metadata;
pub mod moment;
pub mod name;
pub mod passwords;
pub mod pause;
pub mod position;
pub mod quantity;
pub mod quorum;
pub mod replica;
pub mod schedule;
pub mod sequence;
pub mod service;
pub mod stage_fence;
pub mod status;
pub mod transfer;
pub mod twin;
pub mod update;
pub mod upgrade;
pub mod version;
pub mod workload;

pub use group::{Database, FailoverMode, Group, Login, Management, SecondaryConnections, Writers};
pub use group_role::GroupRole;
pub use lsn::Lsn;
pub use name::{DatabaseName, GroupName, LoginName, ReplicaName};
pub use replica::{Mode, Role};
pub use sequence::SequenceNumber;
pub use upgrade::{ActiveUpgrade, Fence, FenceState, Slot};
