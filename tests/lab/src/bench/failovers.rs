//! Measures for how long no write is acknowledged when the example group loses its primary.

use std::collections::BTreeSet;

use clap::ValueEnum;
use serde::Serialize;
use serde_json::{Value, json};

use super::floor::{self, Floor};
use super::writes::{self, Writes};
use super::{Bench, median, placement};
use crate::cargo::Profile;
use crate::error::{Error, Result};
use crate::faults::{self, Blow};
use crate::layout::{Layout, Node};
use crate::power::{self, NodeAction};
use crate::product::{ORDERS, SHOP, SYSTEM};
use crate::progress::Progress;
use crate::shell::{self, Look};
use crate::{cluster, demo, kubectl, node, product};

const LAST_FAILOVER: &str = "/status/lastFailover";

/// Events are measured in this order, so that none inherits the short session timeout.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(super) enum Event {
    /// The process of the primary is killed
    Kill,
    /// A planned switchover
    Switchover,
    /// The primary's node loses power; in odd runs it also hosts the active operator
    Node,
    /// The same with a session timeout of 5 s
    NodeShortTimeout,
}

impl Event {
    fn title(self) -> &'static str {
        match self {
            Self::Kill => "process killed",
            Self::Switchover => "planned switchover",
            Self::Node => "node without power",
            Self::NodeShortTimeout => "node without power, session timeout 5 s",
        }
    }

    fn loses_node(self) -> bool {
        matches!(self, Self::Node | Self::NodeShortTimeout)
    }

    fn session_timeout(self) -> Option<u32> {
        (self == Self::NodeShortTimeout).then_some(5)
    }
}

#[derive(Serialize)]
struct Run {
    seconds: f64,
    gaps: Vec<f64>,
    acknowledged: usize,
    session_timeout: u32,
    leading_operator_lost: bool,
    lease_seconds: Option<u32>,
    last_failover: Option<Value>,
}

/// Measures on a new lab. After an error the lab stays up.
pub(super) fn measure(layout: &Layout, options: &Bench, progress: Progress) -> Result<Value> {
    let mut results = Vec::new();
    cluster::down(layout, true, progress)?;
    demo::installed(layout, cluster::up, Profile::Optimized, progress, |layout, progress| {
        if let Some(program) = &options.operator {
            product::replace_operator(layout, program, progress)?;
        }
        progress.say(writes::method());
        progress.say(floor::METHOD);
        for event in BTreeSet::from_iter(&options.events) {
            results.push(series(layout, *event, options.runs, progress)?);
        }
        Ok(())
    })?;
    cluster::down(layout, true, progress)?;
    Ok(json!({"writer": writes::method(), "floor": floor::METHOD, "events": results}))
}

fn series(layout: &Layout, event: Event, runs: u16, progress: Progress) -> Result<Value> {
    let timeout = event
        .session_timeout()
        .map(|seconds| format!(", sessionTimeoutSeconds: {seconds}"))
        .unwrap_or_default();
    product::example(layout, &format!("  failover: {{minimumIntervalSeconds: 0{timeout}}}\n"))?;
    let runs = (1..=runs)
        .map(|number| run(layout, event, number, progress))
        .collect::<Result<Vec<_>>>()?;
    let median = median(runs.iter().map(|run| run.seconds).collect())
        .ok_or_else(|| Error::refused("no runs"))?;
    let floor = match runs.first() {
        Some(run) if event.loses_node() => Floor::of_lost_node(run.session_timeout),
        _ => Floor::of_promotion(),
    };
    let title = event.title();
    progress.say(format!(
        "{title}: median {median:.2} s; the stand-in's floor: median {:.2} s, least {:.2} s",
        floor.median, floor.least
    ));
    Ok(json!({"event": title, "median_seconds": median, "floor_seconds": floor, "runs": runs}))
}

fn run(layout: &Layout, event: Event, number: u16, progress: Progress) -> Result<Run> {
    if event.loses_node() {
        // This comes first, because the former primary of the run before takes half a minute to
        // rejoin anyway.
        shell::wait_until(180, "a primary", || primary(layout).map(|_| Look::Done))?;
        placement::operators(layout, primary(layout)?.1, number % 2 == 1)?;
    }
    let session_timeout = wait_for_rest(layout, event)?;
    let (pod, node) = primary(layout)?;
    placement::client_avoids(layout, node)?;
    let name = format!("{event:?}{number}").to_lowercase();
    let writes = Writes::start(layout, &name)?;
    let before = product::group(layout)?;
    let leading_operator_lost = event.loses_node()
        && placement::node_of(layout, SYSTEM, &placement::leader(layout)?)? == node;
    let lease_seconds =
        if leading_operator_lost { placement::lease_at_rest(layout)? } else { None };
    writes.wait_for_more(150)?;

    let began = jiff::Timestamp::now();
    match event {
        Event::Kill => faults::strike(layout, SHOP, &pod, None, Blow::Kill).map(drop)?,
        Event::Switchover => switch_over(layout, &name)?,
        Event::Node | Event::NodeShortTimeout => node::power_off(layout, node)?,
    }
    writes.wait_for_end_of_gap(began)?;
    let mut after = Value::Null;
    shell::wait_until(60, "the failover in the status", || {
        after = product::group(layout)?;
        Ok(Look::when(
            after.pointer(LAST_FAILOVER) != before.pointer(LAST_FAILOVER),
            "the earlier one",
        ))
    })?;
    writes.wait_for_more(100)?;
    let gaps = writes.gaps(began)?;
    let acknowledged = writes.check()?;

    let seconds = gaps.iter().sum();
    let lease =
        lease_seconds.map(|seconds| format!(", with a Lease of {seconds} s")).unwrap_or_default();
    let operator = if leading_operator_lost { "was on the lost node" } else { "kept running" };
    progress.say(format!(
        "{}, run {number}: {seconds:.2} s; {pod} to {}; the leading operator {operator}{lease}; \
         {}; {acknowledged} rows acknowledged, none lost",
        event.title(),
        after.pointer("/status/lastFailover/to").and_then(Value::as_str).unwrap_or("?"),
        demo::parts(&after),
    ));
    if event.loses_node() {
        power::node(layout, NodeAction::On, node, progress)?;
    }
    let last_failover = after.pointer(LAST_FAILOVER).cloned();
    Ok(Run {
        seconds,
        gaps,
        acknowledged,
        session_timeout,
        leading_operator_lost,
        lease_seconds,
        last_failover,
    })
}

/// The pod of the primary, and its node.
fn primary(layout: &Layout) -> Result<(String, Node)> {
    let group = product::group(layout)?;
    let pod = group.pointer("/status/primary").and_then(Value::as_str);
    let pod = pod.ok_or_else(|| Error::refused("the group has no primary"))?;
    Ok((pod.to_owned(), placement::node_of(layout, SHOP, pod)?))
}

/// Waits until the status and the primary itself say that all is well. Returns the session timeout
/// of the replicas.
fn wait_for_rest(layout: &Layout, event: Event) -> Result<u32> {
    let synchronized = "SELECT r.session_timeout FROM sys.availability_replicas AS r JOIN \
                        sys.dm_hadr_database_replica_states AS d ON d.replica_id = r.replica_id \
                        WHERE d.synchronization_state = 2";
    shell::wait_until(60, "CoreDNS", || cluster::dns_ready(layout))?;
    // Polling for so long would keep the machine busy. If this fails, the next wait says why.
    let _ = kubectl::output(
        layout,
        &[
            "wait",
            "availabilitygroup",
            ORDERS,
            "--namespace",
            SHOP,
            "--for=condition=Ready",
            "--timeout=60s",
        ],
    );
    let mut timeout = 0;
    shell::wait_until(180, "a healthy group at rest", || {
        let group = product::group(layout)?;
        if !["Ready", "FailoverReady"].iter().all(|kind| cluster::condition_is_true(&group, kind)) {
            return Ok(Look::NotYet(
                group.pointer("/status/conditions").map(Value::to_string).unwrap_or_default(),
            ));
        }
        let rows = shell::output(demo::client(layout, "sql", ORDERS, None)?.arg(synchronized))?;
        let timeouts: Vec<u32> =
            rows.lines().filter_map(|row| row.trim_matches(['[', ']']).parse().ok()).collect();
        timeout = event.session_timeout().or(timeouts.first().copied()).unwrap_or_default();
        Ok(Look::when(
            timeouts == [timeout; 3],
            format!("session timeouts of the synchronized replicas: {timeouts:?}"),
        ))
    })?;
    Ok(timeout)
}

fn switch_over(layout: &Layout, name: &str) -> Result<()> {
    let request = json!({
        "apiVersion": "quorate.dev/v1alpha1",
        "kind": "Failover",
        "metadata": {"name": name, "namespace": SHOP},
        "spec": {"availabilityGroup": ORDERS, "mode": "Planned"},
    });
    kubectl::apply(layout, &request.to_string())
}
