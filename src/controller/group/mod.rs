//! The loop of one group. Start at [`reconcile`], which calls [`observe`], [`act`] and [`publish`].

pub mod act;
pub mod apply;
pub mod deleted;
pub mod idle;
pub mod in_flight;
pub mod lost_events;
pub mod missing_pods;
pub mod objects;
pub mod observe;
pub mod orphans;
pub mod publish;
pub mod reconcile;
pub mod rollout;
pub mod spec;
pub mod state;
pub mod status;
pub mod timers;
pub mod upgrade_check;
pub mod volumes;
pub mod writes;
