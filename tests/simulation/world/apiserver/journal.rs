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
    pub fn line(&self) -> String {
        let manager =
            if self.manager.is_empty() { String::new() } else { format!(" as {}", self.manager) };
        format!("{}{manager} -> {} {}", self.request, self.code, self.what)
    }
}
