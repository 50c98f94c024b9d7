//! Rolls new pod settings out (docs/design/updates.md). Start at [`update`].

pub mod configuration;
pub(super) mod image;
pub mod outdated;
pub(super) mod precheck;
pub mod replace;
pub mod sidecars;
pub mod template;
pub mod update;
