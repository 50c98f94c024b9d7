//! `quorate.dev/v1alpha1`: one file for each kind, and the parts that they share.

pub mod availability_group;
pub mod backup;
pub mod failover;
pub mod import;
pub mod managed;
pub mod pods;
pub mod rolling_upgrade;
mod scalar;
pub mod status;
pub mod twin;
pub mod upgrade_status;

pub use availability_group::{AvailabilityGroup, AvailabilityGroupSpec};
pub use backup::Backup;
pub use failover::{Failover, FailoverRequestMode, FailoverSpec, FailoverStatus};
pub use rolling_upgrade::{RollingUpgrade, RollingUpgradeSpec};
pub use scalar::Scalar;
pub use status::AvailabilityGroupStatus;
