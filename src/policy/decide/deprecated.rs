//! Deprecated names of reasons, checks, steps and parts of a failover
//! (docs/reference/compatibility.md).

/// Each name with its deprecated one.
pub struct Names(pub &'static [(&'static str, &'static str)]);

/// Reasons of groups.
pub const REASONS: Names = Names(&[
    ("Counting", "StandingDown"),
    ("Elected", "StoodDown"),
    ("RejoiningFromScratch", "RejoiningAnew"),
]);

/// Checks of an upgrade.
pub const CHECKS: Names = Names(&[("TrafficServiceTaken", "FrontTaken")]);

/// Parts of a change of the primary.
pub const PARTS: Names = Names(&[("Counted", "StoodDown")]);

/// Steps of plans.
pub const STEPS: Names = Names(&[
    ("CarryLogin", "CarryLogins"),
    ("EmitEvent", "Announce"),
    ("Offline", "StandDown"),
    ("SetReadiness", "Gate"),
    ("StartEndpoint", "AdmitAll"),
    ("StopEndpoint", "StandDown"),
    ("UpdateFailoverStatus", "Answer"),
]);

impl Names {
    /// The deprecated name of `name`, if it has one.
    pub fn of(&self, name: &str) -> Option<&'static str> {
        self.0.iter().find(|(known, _)| *known == name).map(|(_, deprecated)| *deprecated)
    }
}
