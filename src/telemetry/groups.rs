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

/// Generates [`Metric`] from a table. Each row has the variant, the name without prefix and unit,
/// the unit if there is one, and the help text.
macro_rules! metrics {
    ($($metric:ident: $name:literal $(in $unit:ident)?, $help:literal;)*) => {
        /// What a number says about a group or an upgrade.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, VariantArray)]
        pub enum Metric {
            $($metric,)*
        }

        impl Metric {
            /// The name, the help text and the unit.
            fn described(self) -> (&'static str, &'static str, Option<Unit>) {
                match self {
                    $(Self::$metric => ($name, $help, None$(.or(Some($unit)))?),)*
                }
            }
        }
    };
}

metrics! {
    Observed: "group_observed_timestamp" in Seconds, "When the group was last observed";
    Condition: "group_condition", "1 if a condition of the group is True, 0 if it is False";
    Info: "group_info", "1, with the primary and its SQL Server version";
    Warning: "group_warning", "1 for each warning in the status of the group";
    CommitQuorum: "group_commit_quorum", "Secondaries for which each commit waits";
    OutdatedPods: "group_outdated_pods", "Pods with outdated settings";
    LastFailover: "group_last_failover_timestamp" in Seconds, "Time of the last failover, by kind";
    LastFailoverPart: "group_last_failover_part" in Seconds,
        "Duration of each phase of the last failover";
    ReplicaConnected: "replica_connected", "1 if the replica is the primary or connected to it";
    ReplicaPrimary: "replica_primary", "1 if the replica is the primary";
    ReplicaSynchronized: "replica_synchronized", "1 if the replica has every commit";
    ReplicaSilent: "replica_silent" in Seconds, "How long the replica has been unreachable";
    CertificateEnd: "replica_certificate_end_timestamp" in Seconds,
        "When the server certificate expires";
    DatabaseSynchronized: "database_synchronized", "1 if this copy has every commit";
    DatabaseSuspended: "database_suspended", "1 if data movement of this copy is suspended";
    LogSendQueue: "database_log_send_queue" in Bytes,
        "Log that the primary has not sent to this secondary";
    RedoQueue: "database_redo_queue" in Bytes, "Log received but not yet redone on this secondary";
    Lag: "database_lag" in Seconds, "Secondary lag, as reported by SQL Server";
    LastLogBackup: "database_last_log_backup_timestamp" in Seconds, "Time of the last log backup";
    DrillRestore: "drill_restore" in Seconds, "How long the last drill took, if it succeeded";
    ImportLag: "import_lag" in Seconds, "Age of the last backup that an import has restored";
    TwinEra: "twin_era", "Increases each time the leader twin changes";
    TwinLag: "twin_lag" in Seconds, "Data loss window if the leader were lost now";
    TwinSendQueue: "twin_send_queue" in Bytes, "Log not yet sent to the twin";
    TwinLogHeld: "twin_log_held" in Bytes, "Log that the leader keeps for a replica";
    UpgradeStep: "upgrade_step", "1, with the step of the upgrade and its reason";
    UpgradeReadOnly: "upgrade_read_only" in Seconds,
        "How long users have been unable to write; 0 if they can";
    UpgradeReadOnlyLimit: "upgrade_read_only_limit" in Seconds,
        "The read-only time after which it rolls back";
    UpgradeRolledBack: "upgrade_rolled_back", "1 if the last attempt was rolled back, by reason";
    UpgradeApproval: "upgrade_awaits_approval", "1 for the approval that it waits for";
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
