//! The state of each group and upgrade in numbers, for graphs and alerts (`deploy/monitoring`).

use parking_lot::Mutex;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric as _},
    metrics::{MetricType, gauge::ConstGauge},
    registry::Unit::{self, Bytes, Seconds},
};
use std::{collections::BTreeMap, fmt};
use strum::VariantArray;

/// What a number says about a group or an upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, VariantArray)]
pub enum Metric {
    Observed,
    Condition,
    Info,
    Warning,
    CommitQuorum,
    OutdatedPods,
    LastFailover,
    LastFailoverPart,
    ReplicaConnected,
    ReplicaPrimary,
    ReplicaSynchronized,
    ReplicaSilent,
    CertificateEnd,
    DatabaseSynchronized,
    DatabaseSuspended,
    LogSendQueue,
    RedoQueue,
    Lag,
    LastLogBackup,
    DrillRestore,
    ImportLag,
    TwinEra,
    TwinLag,
    TwinSendQueue,
    TwinLogHeld,
    UpgradeStep,
    UpgradeReadOnly,
    UpgradeReadOnlyLimit,
    UpgradeRolledBack,
    UpgradeApproval,
}

impl Metric {
    /// The name without prefix and unit, the help text, and the unit.
    fn described(self) -> (&'static str, &'static str, Option<Unit>) {
        match self {
            Self::Observed => {
                ("group_observed_timestamp", "When the group was last observed", Some(Seconds))
            }
            Self::ImportLag => {
                ("import_lag", "Age of the last backup that an import has restored", Some(Seconds))
            }
            Self::DrillRestore => {
                ("drill_restore", "How long the last drill took, if it succeeded", Some(Seconds))
            }
            Self::Condition => {
                ("group_condition", "1 if a condition of the group is True, 0 if it is False", None)
            }
            Self::Info => ("group_info", "1, with the primary and its SQL Server version", None),
            Self::Warning => {
                ("group_warning", "1 for each warning in the status of the group", None)
            }
            Self::CommitQuorum => {
                ("group_commit_quorum", "Secondaries for which each commit waits", None)
            }
            Self::OutdatedPods => ("group_outdated_pods", "Pods with outdated settings", None),
            Self::LastFailover => (
                "group_last_failover_timestamp",
                "Time of the last failover, by kind",
                Some(Seconds),
            ),
            Self::LastFailoverPart => (
                "group_last_failover_part",
                "Duration of each phase of the last failover",
                Some(Seconds),
            ),
            Self::ReplicaConnected => {
                ("replica_connected", "1 if the replica is the primary or connected to it", None)
            }
            Self::ReplicaPrimary => ("replica_primary", "1 if the replica is the primary", None),
            Self::ReplicaSynchronized => {
                ("replica_synchronized", "1 if the replica has every commit", None)
            }
            Self::ReplicaSilent => {
                ("replica_silent", "How long the replica has been unreachable", Some(Seconds))
            }
            Self::CertificateEnd => (
                "replica_certificate_end_timestamp",
                "When the server certificate expires",
                Some(Seconds),
            ),
            Self::DatabaseSynchronized => {
                ("database_synchronized", "1 if this copy has every commit", None)
            }
            Self::DatabaseSuspended => {
                ("database_suspended", "1 if data movement of this copy is suspended", None)
            }
            Self::LogSendQueue => (
                "database_log_send_queue",
                "Log that the primary has not sent to this secondary",
                Some(Bytes),
            ),
            Self::RedoQueue => (
                "database_redo_queue",
                "Log received but not yet redone on this secondary",
                Some(Bytes),
            ),
            Self::Lag => {
                ("database_lag", "Secondary lag, as reported by SQL Server", Some(Seconds))
            }
            Self::UpgradeStep => {
                ("upgrade_step", "1, with the step of the upgrade and its reason", None)
            }
            Self::UpgradeReadOnly => (
                "upgrade_read_only",
                "How long users have been unable to write; 0 if they can",
                Some(Seconds),
            ),
            Self::UpgradeReadOnlyLimit => (
                "upgrade_read_only_limit",
                "The read-only time after which it rolls back",
                Some(Seconds),
            ),
            Self::UpgradeRolledBack => {
                ("upgrade_rolled_back", "1 if the last attempt was rolled back, by reason", None)
            }
            Self::UpgradeApproval => {
                ("upgrade_awaits_approval", "1 for the approval that it waits for", None)
            }
            Self::TwinEra => ("twin_era", "Increases each time the leader twin changes", None),
            Self::TwinLag => {
                ("twin_lag", "Data loss window if the leader were lost now", Some(Seconds))
            }
            Self::TwinSendQueue => ("twin_send_queue", "Log not yet sent to the twin", Some(Bytes)),
            Self::TwinLogHeld => {
                ("twin_log_held", "Log that the leader keeps for a replica", Some(Bytes))
            }
            Self::LastLogBackup => {
                ("database_last_log_backup_timestamp", "Time of the last log backup", Some(Seconds))
            }
        }
    }
}

/// One number. The labels `namespace`, and `group` or `upgrade`, are added to its own.
#[derive(Debug, PartialEq)]
pub struct Sample {
    metric: Metric,
    /// Names and values in turn, each followed by [`END`]. A list of texts would take 4 KiB more
    /// for each group.
    labels: Box<str>,
    value: f64,
}

const END: char = '\0';

impl Sample {
    pub fn new<const N: usize>(
        metric: Metric,
        labels: [(&'static str, &String); N],
        value: f64,
    ) -> Self {
        let texts = labels.into_iter().flat_map(|(name, value)| [name, value]);
        // Some values come from instances, which must not be able to add labels.
        let labels =
            texts.flat_map(|text| text.chars().filter(|c| *c != END).chain([END])).collect();
        Self { metric, labels, value }
    }

    fn labels(&self) -> impl Iterator<Item = (&str, &str)> {
        let mut texts = self.labels.split_terminator(END);
        std::iter::from_fn(move || texts.next().zip(texts.next()))
    }
}

/// The last numbers of each group and of each upgrade, by namespace and name.
#[derive(Debug, Default)]
pub struct Gauges {
    pub groups: SamplesByName,
    pub upgrades: SamplesByName,
}

#[derive(Debug, Default)]
pub struct SamplesByName(Mutex<ByName>);

type ByName = BTreeMap<(String, String), Box<[Sample]>>;

impl SamplesByName {
    /// Replaces the numbers of an object. Without samples, it disappears from the metrics.
    pub fn set(&self, namespace: &str, group: &str, samples: Vec<Sample>) {
        let mut groups = self.0.lock();
        let key = (namespace.to_owned(), group.to_owned());
        if samples.is_empty() {
            groups.remove(&key);
        } else {
            groups.insert(key, samples.into());
        }
    }
}

impl Collector for Gauges {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let groups = self.groups.0.lock();
        let upgrades = self.upgrades.0.lock();
        for &metric in Metric::VARIANTS {
            let (name, help, unit) = metric.described();
            let mut family =
                encoder.encode_descriptor(name, help, unit.as_ref(), MetricType::Gauge)?;
            let (kind, all) = if name.starts_with("upgrade_") {
                ("upgrade", &upgrades)
            } else {
                ("group", &groups)
            };
            for ((namespace, object), samples) in all.iter() {
                for sample in samples.iter().filter(|sample| sample.metric == metric) {
                    let object = [("namespace", namespace.as_str()), (kind, object)];
                    let labels: Vec<_> = object.into_iter().chain(sample.labels()).collect();
                    ConstGauge::new(sample.value).encode(family.encode_family(&labels)?)?;
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_adds_no_label_and_an_empty_one_stays() {
        let sample = Sample::new(
            Metric::Info,
            [("version", &"16\0group\0other".into()), ("primary", &String::new())],
            1.0,
        );
        assert_eq!(
            sample.labels().collect::<Vec<_>>(),
            [("version", "16groupother"), ("primary", "")]
        );
    }
}
