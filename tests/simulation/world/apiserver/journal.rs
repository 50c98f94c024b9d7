//! A journal of all writes, for the checks and for readers of a failed story.

use std::time::Duration;

#[derive(Clone, Debug)]
pub struct Write {
    /// The time since the story began.
    pub at: Duration,
    /// The client that sent it.
    pub client: String,
    /// For example `Apply statefulsets shop/orders`.
    pub request: String,
    /// The field manager. Empty: the client named none.
    pub manager: String,
    /// The HTTP status of the answer.
    pub code: u16,
    /// Why the server refused it, or what it changed.
    pub what: String,
    pub changed: bool,
    /// Whether it was a write to a Lease.
    pub lease: bool,
}

impl Write {
    /// Whether it only notes that the primary's log has grown, as happens every five minutes.
    pub fn is_progress(&self) -> bool {
        let is_noted = |change: &str| {
            let field =
                change.split('=').next().and_then(|it| it.strip_prefix(".status.election."));
            field.is_some_and(|it| {
                ["progress.at", "progress.backedUp", "progress.log", "serial"].contains(&it)
                    || it.starts_with("volumes.") && it.ends_with(".serial")
            })
        };
        let shown = self.what.split(" and ").next().unwrap_or_default();
        shown.split(' ').all(is_noted)
    }

    pub fn line(&self) -> String {
        let manager =
            if self.manager.is_empty() { String::new() } else { format!(" as {}", self.manager) };
        format!("{}{manager} -> {} {}", self.request, self.code, self.what)
    }
}
