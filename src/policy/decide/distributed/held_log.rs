//! Which link a primary's log is kept for.

use super::{CopyFacts, LinkProbe};
use crate::model::{DatabaseName, GroupName, Mode, log_space::Blame};

impl LinkProbe {
    /// The database for which this link has to be dropped.
    pub fn log_filled_by(&self, link: &GroupName) -> Option<&DatabaseName> {
        let remote = &self.links.get(link)?.databases;
        self.log_space.filled_by(|name| {
            let lags = |copy: Option<&CopyFacts>| {
                copy.is_none_or(|copy| {
                    let queued = copy.send_queue.saturating_add(copy.redo_queue);
                    !copy.follows() || self.log_space.is_held_by(name, queued)
                })
            };
            let member_lags = |mode| {
                self.members().any(|(_, it)| it.mode == mode && lags(it.databases.get(name)))
            };
            let other_copy_lags = member_lags(Mode::Asynchronous)
                || self.links.values().any(|other| lags(other.databases.get(name)));
            Blame::of_link(lags(remote.get(name)), member_lags(Mode::Synchronous), other_copy_lags)
        })
    }
}
