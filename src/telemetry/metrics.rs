//! Counters, gauges and histograms. Their labels come from enums only, so that the number of series
//! is bounded. The state of each group has labels with names, too ([`Gauges`]).

use super::{Sample, groups::Gauges};
use crate::decide::{Part, Reason, observation::Probe, upgrade};
use prometheus_client::{
    encoding::text,
    metrics::{
        counter::Counter,
        family::Family,
        gauge::Gauge,
        histogram::{Histogram, exponential_buckets},
    },
    registry::{Registry, Unit},
};
use std::{fmt, sync::Arc, time::Duration};

/// How a step ended, with its word for labels and the log.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, strum::Display, strum::IntoStaticStr, strum::VariantNames,
)]
#[strum(serialize_all = "kebab-case")]
pub enum Outcome {
    /// The step took effect.
    Done,
    /// SQL Server or the API server refused the step.
    Refused,
    /// The step was not sent.
    NotSent,
    /// The step was sent, and its outcome is unknown.
    Lost,
}

type Labels<const N: usize> = [(&'static str, &'static str); N];
type Histograms = Family<Labels<1>, Histogram, fn() -> Histogram>;

pub struct Metrics {
    registry: Registry,
    passes: Family<Labels<2>, Counter>,
    steps: Family<Labels<2>, Counter>,
    probes: Histograms,
    queries: Counter,
    parts: Histograms,
    failovers: Family<[(&'static str, String); 1], Counter>,
    leader: Gauge,
    gauges: Arc<Gauges>,
}

impl Default for Metrics {
    fn default() -> Self {
        let mut registry = Registry::with_prefix("quorate");
        let probes: Histograms =
            Family::new_with_constructor(|| Histogram::new(exponential_buckets(0.001, 2.0, 12)));
        let parts: Histograms =
            Family::new_with_constructor(|| Histogram::new(exponential_buckets(0.05, 2.0, 12)));
        let passes = Family::default();
        let steps = Family::default();
        let leader = Gauge::default();
        let queries = Counter::default();
        let gauges = Arc::new(Gauges::default());
        registry.register("passes", "Reconciles, by object kind and reason", passes.clone());
        registry.register("steps", "Steps taken, by kind and outcome", steps.clone());
        registry.register_with_unit(
            "probe",
            "Duration of instance probes",
            Unit::Seconds,
            probes.clone(),
        );
        registry.register("queries", "Batches sent to instances, probes included", queries.clone());
        registry.register_with_unit(
            "failover_part",
            "Duration of failover phases",
            Unit::Seconds,
            parts.clone(),
        );
        let failovers = Family::default();
        registry.register("failovers", "Primary changes, by kind", failovers.clone());
        registry.register("leader", "1 while this process holds the leader Lease", leader.clone());
        registry.register_collector(Box::new(gauges.clone()));
        Self { registry, passes, steps, probes, queries, parts, failovers, leader, gauges }
    }
}

impl Metrics {
    /// Counts a pass that ended.
    pub fn pass(&self, reason: Reason) {
        let reason = reason.as_str();
        self.passes.get_or_create(&[("kind", "AvailabilityGroup"), ("reason", reason)]).inc();
    }

    /// Counts a pass over an upgrade.
    pub fn upgrade_pass(&self, reason: upgrade::Reason) {
        self.passes.get_or_create(&[("kind", "RollingUpgrade"), ("reason", reason.as_str())]).inc();
    }

    /// Counts a step that ended.
    pub fn step(&self, step: &'static str, outcome: Outcome) {
        self.steps.get_or_create(&[("step", step), ("outcome", outcome.into())]).inc();
    }

    /// Records a probe that ended after `took`.
    pub fn probe(&self, probe: &Probe, took: Duration) {
        let answer = match probe {
            Probe::Answered(_) => "answered",
            Probe::Silent { .. } => "silent",
            Probe::LoginRefused => "login-refused",
        };
        self.probes.get_or_create(&[("answer", answer)]).observe(took.as_secs_f64());
    }

    /// Counts a batch that was sent to an instance.
    pub fn query(&self) {
        self.queries.inc();
    }

    /// Records how long one part of a change of the primary took.
    pub fn part(&self, part: Part, took: Duration) {
        self.parts.get_or_create(&[("part", part.into())]).observe(took.as_secs_f64());
    }

    /// Counts a change of the primary: Planned, Unplanned, Forced or Restart.
    pub fn failover(&self, kind: &str) {
        self.failovers.get_or_create(&[("kind", kind.into())]).inc();
    }

    /// Sets whether this process may act.
    pub fn leader(&self, leads: bool) {
        self.leader.set(leads.into());
    }

    /// Replaces the numbers that describe a group. Without samples, the group disappears from the
    /// metrics.
    pub fn group(&self, namespace: &str, name: &str, samples: Vec<Sample>) {
        self.gauges.groups.set(namespace, name, samples);
    }

    /// The same for an upgrade.
    pub fn upgrade(&self, namespace: &str, name: &str, samples: Vec<Sample>) {
        self.gauges.upgrades.set(namespace, name, samples);
    }

    /// All metrics in the OpenMetrics text format. It does not fail in practice, because it writes
    /// to memory.
    pub fn text(&self) -> Result<String, fmt::Error> {
        let mut text = String::new();
        text::encode(&mut text, &self.registry)?;
        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_counted_is_in_the_text() {
        let metrics = Metrics::default();
        metrics.pass(Reason::Healthy);
        metrics.upgrade_pass(upgrade::Reason::Checking);
        metrics.step("Route", Outcome::Done);
        metrics.probe(&Probe::silent("no answer"), Duration::from_secs(1));
        metrics.part(Part::Promoted, Duration::from_millis(300));
        metrics.leader(true);
        metrics.query();
        let text = metrics.text().unwrap();
        for line in [
            "quorate_passes_total{kind=\"AvailabilityGroup\",reason=\"Healthy\"} 1",
            "quorate_passes_total{kind=\"RollingUpgrade\",reason=\"Checking\"} 1",
            "quorate_steps_total{step=\"Route\",outcome=\"done\"} 1",
            "quorate_probe_seconds_count{answer=\"silent\"} 1",
            "quorate_failover_part_seconds_count{part=\"Promoted\"} 1",
            "quorate_leader 1",
            "quorate_queries_total 1",
        ] {
            assert!(text.contains(line), "{line}\n{text}");
        }
    }
}
