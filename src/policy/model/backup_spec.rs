//! What the spec of a group asks for about backups and restores, and the Jobs that follow from it.

use super::{
    DatabaseName, GroupName,
    backup::{PodTask, Policy, Source, Store},
    import::CutoverMode,
    schedule::Schedule,
    upgrade::Verification,
};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use strum::{Display, VariantArray};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupSettings {
    pub backup: Option<Backup>,
    pub restore_from: Option<RestoreFrom>,
    pub import_from: Option<ImportFrom>,
    /// The databases that have a `restoreFrom` of their own.
    pub sources: BTreeMap<DatabaseName, (Source, Store)>,
}

impl BackupSettings {
    /// The stores that the spec names.
    pub fn stores(&self) -> impl Iterator<Item = &Store> {
        let from = self
            .restore_from
            .iter()
            .map(|from| &from.store)
            .chain(self.import_from.iter().map(|from| &from.store))
            .chain(self.sources.values().map(|(_, store)| store));
        self.backup.iter().map(|backup| &backup.store).chain(from)
    }

    pub fn is_asked_for(&self) -> bool {
        self.stores().next().is_some()
    }
}

/// `spec.backup`
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backup {
    pub store: Store,
    pub policy: Policy,
    pub drill: Option<Drill>,
    /// The line after which a new group starts empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub abandoned_line: Option<String>,
}

/// `spec.backup.drill`
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drill {
    pub schedule: Schedule,
    pub verify: Vec<Verification>,
}

/// `spec.restoreFrom`
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreFrom {
    pub store: Store,
    pub group: GroupName,
    pub moment: Option<Timestamp>,
    pub line: Option<String>,
    pub or_create: bool,
    /// Whether it stands for a `spec.restoreFrom` that is absent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_default: bool,
}

/// `spec.importFrom`
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportFrom {
    pub store: Store,
    pub cutover: CutoverMode,
    pub keep_cdc: bool,
    pub enable_broker: bool,
    pub server_objects_secret: Option<String>,
}

/// The name of the Secret with the password of the login that takes backups.
pub fn login_secret(group: &GroupName) -> String {
    format!("{group}-backup-login")
}

/// A group has at most one Job of each kind at a time. As text it is the end of the Job's name.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    Display,
    VariantArray,
)]
#[strum(serialize_all = "lowercase")]
pub enum JobKind {
    #[strum(serialize = "full-backup")]
    Backup,
    Restore,
    Drill,
    Import,
    Check,
}

/// A Job that should run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    pub kind: JobKind,
    /// Tells it from earlier Jobs of its kind.
    pub id: String,
    pub store: Store,
    pub task: PodTask,
    /// The size of the databases that a drill restores. 0 for other Jobs.
    pub bytes: u64,
}
