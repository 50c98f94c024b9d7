//! The metrics of the backup pod. Each metric shows the worst value among the group's databases.

use crate::model::{GroupName, backup::BackupKind};
use prometheus_client::{
    encoding::text,
    metrics::{family::Family, gauge::Gauge},
    registry::Registry,
};
use std::{collections::BTreeMap, fmt, time::Duration};
use tokio::{sync::watch, time::Instant};

/// The metric values at the last probe of the primary.
#[derive(Clone, Debug, Default)]
pub(super) struct Figures {
    pub unprotected: Duration,
    /// The length of the point-in-time restore window, in seconds.
    pub window: u64,
    pub key_expires: Option<jiff::Timestamp>,
    /// Duration in seconds and size in bytes of the last backup, by kind.
    pub last: BTreeMap<BackupKind, (u64, u64)>,
}

#[derive(Clone, Debug, Default)]
pub struct BackupMetrics(watch::Sender<Option<(GroupName, Instant, Figures)>>);

impl BackupMetrics {
    pub(super) fn set(&self, group: &GroupName, figures: Figures) {
        self.0.send_replace(Some((group.clone(), Instant::now(), figures)));
    }

    /// The metrics as OpenMetrics text. `unprotected_seconds` keeps counting from the last probe,
    /// so it also grows while no primary responds.
    pub fn text(&self) -> Result<String, fmt::Error> {
        let mut registry = Registry::with_prefix("quorate_backup");
        if let Some((group, at, figures)) = &*self.0.borrow() {
            let mut gauge = |name: &str, help: &str, values: Vec<(Option<BackupKind>, u64)>| {
                let family = Family::<Vec<(&str, String)>, Gauge>::default();
                for (kind, value) in values {
                    let labels = [("group", group.to_string())]
                        .into_iter()
                        .chain(kind.map(|kind| ("kind", kind.to_string())));
                    family
                        .get_or_create(&labels.collect())
                        .set(value.try_into().unwrap_or(i64::MAX));
                }
                registry.register(name, help, family);
            };
            // Rounded up, so that the metric never promises a point in time that cannot be
            // restored.
            let unprotected = (figures.unprotected + at.elapsed()).as_secs_f64().ceil() as u64;
            gauge(
                "unprotected_seconds",
                "Age of the latest restorable point in time",
                vec![(None, unprotected)],
            );
            gauge(
                "window_seconds",
                "Length of the point-in-time restore window",
                vec![(None, figures.window)],
            );
            let expiry = figures.key_expires.and_then(|end| end.as_second().try_into().ok());
            gauge(
                "key_end_timestamp_seconds",
                "When the key of the object store expires; 0 if it does not say",
                vec![(None, expiry.unwrap_or_default())],
            );
            let by_kind = figures
                .last
                .iter()
                .map(|(kind, (seconds, bytes))| ((Some(*kind), *seconds), (Some(*kind), *bytes)));
            let (seconds, bytes) = by_kind.unzip();
            gauge("duration_seconds", "Duration of the last backup, by kind", seconds);
            gauge("bytes", "Stored size of the last backup, by kind", bytes);
        }
        let mut written = String::new();
        text::encode(&mut written, &registry).map(|()| written)
    }
}
