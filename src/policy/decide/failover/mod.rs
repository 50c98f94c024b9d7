//! Changes of the primary (docs/design/promotion.md).
//!
//! An election goes through `opening`, `counting`, `gate`, `promote` and `settle`. It is started by
//! `detect` (the primary is lost), `unhealthy`, `switchover` or `forced`.

pub(super) mod counting;
pub(super) mod detect;
pub(super) mod forced;
pub mod gate;
pub(super) mod opening;
pub(super) mod promote;
pub(super) mod settle;
pub(super) mod switchover;
pub(super) mod unhealthy;
pub(super) mod voters;
