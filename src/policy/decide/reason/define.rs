//! The macro from which the tables of reasons are made, and how reasons are sorted.

/// How severe a reason is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// No user has to do anything.
    Note,
    /// Something went wrong, or a user should look at it.
    Warning,
    /// The work does not go on until a user does something.
    Stalled,
    /// There is no primary, and no replica may be promoted.
    Blocked,
}

/// What else depends on a reason. Go through this list for each new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The operator has nothing left to do, and only watches the primary.
    Idle,
    /// Clients wait for a primary, so slow reads are put off.
    Electing,
    /// A Planned `Failover` lifts the block.
    PlannedOverrides,
    /// A Forced `Failover` is allowed, as for severity `Blocked`.
    ForcedOverrides,
    /// Condition `Synchronized` takes this reason.
    Unsynchronized,
    /// A staged upgrade continues although the group is not Ready.
    UpgradeContinues,
    /// Another group may update meanwhile, as for `Stalled` and `Blocked`.
    YieldsUpdate,
    /// Expected while a pod comes back from an update.
    Restarting,
    /// An alert in `deploy/monitoring/` leaves it out. A test compares the two.
    NoAlert,
    /// Among the reasons of several replicas, the group reports the lowest rank.
    Rank(u8),
    /// No step announces it, so an event reports when it begins.
    Announced,
    /// The upgrade has condition `Stalled`.
    StallsUpgrade,
    /// A warning about server objects that leaves their condition True, or about volumes that
    /// leaves `Ready` True.
    Advisory,
    /// It makes that condition Unknown.
    Unknown,
}

/// Defines an enum of reasons. The columns are name, severity, effects, cause, what Quorate does,
/// and what a user should do, if anything. `docs/reference/reasons.md` is generated from them.
macro_rules! reasons {
    (
        $(#[$about:meta])* pub enum Reason;
        $($name:ident: $severity:ident $effects:tt,
            $cause:literal, $does:literal $(, $remedy:literal)?;)+
    ) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[derive(serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
        #[derive(strum::Display, strum::EnumString)]
        pub enum Reason { $(#[doc = $cause] $name),+ }

        impl Reason {
            pub const ALL: &'static [Reason] = &[$(Reason::$name),+];

            /// The name, as conditions, events, metrics and log lines show it.
            pub fn as_str(self) -> &'static str {
                match self { $(Reason::$name => stringify!($name)),+ }
            }

            /// How severe the reason is.
            pub fn severity(self) -> $crate::decide::reason::Severity {
                match self { $(Reason::$name => $crate::decide::reason::Severity::$severity),+ }
            }

            pub fn effects(self) -> &'static [$crate::decide::reason::Effect] {
                #[allow(unused_imports)]
                use $crate::decide::reason::Effect::*;
                match self { $(Reason::$name => &$effects),+ }
            }

            pub fn has(self, effect: $crate::decide::reason::Effect) -> bool {
                self.effects().contains(&effect)
            }

            /// What a user should do. `None`: nothing.
            pub fn remedy(self) -> Option<&'static str> {
                match self { $(Reason::$name => None$(.or(Some($remedy)))?),+ }
            }

            /// Three sentences: the cause, what Quorate does, and what a user should do.
            pub fn explained(self) -> [&'static str; 3] {
                let remedy = self.remedy().unwrap_or("Nothing.");
                match self { $(Reason::$name => [$cause, $does, remedy]),+ }
            }
        }
    };
}

pub(in crate::decide) use reasons;
