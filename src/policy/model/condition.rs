//! The types of conditions in a status (docs/reference/glossary.md, "Conditions").

#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    serde::Serialize,
    strum::Display,
    strum::IntoStaticStr,
    strum::VariantArray,
)]
pub enum ConditionType {
    // Of all kinds. Flux and Argo CD read these.
    Ready,
    Reconciling,
    Stalled,
    // Of a group.
    Available,
    Synchronized,
    FailoverReady,
    FailoverBlocked,
    CommitQuorumMet,
    Spread,
    LoginsDiffer,
    Updated,
    Recoverable,
    Proven,
    Imported,
    TwinFollows,
    ServerObjectsSynchronized,
    KeysAvailable,
    ReadOnlyRouting,
    VolumesIntact,
    PagesIntact,
    // Of a request, and of an upgrade.
    Succeeded,
    // Of an upgrade.
    Progressing,
    ProductionReadOnly,
    StageSynchronized,
    RollbackPossible,
    SafeToRetire,
}
