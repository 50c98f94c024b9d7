//! Checks whether the Services lead clients to the primary.

use super::fence;
use crate::{
    decide::{
        diagnose::View,
        observation::{Failing, Work},
    },
    model::Message,
};
use std::time::Duration;

/// Whether the Services lead to the recorded primary. `-rw` may have to lead elsewhere.
pub fn is_routed(view: &View<'_>) -> bool {
    let routed = &view.observation.routed;
    routed.read_write.as_ref() == Some(view.record.primary())
        && (routed.is_handed_over || routed.writers == fence::writers(view.observation))
        && !routed.traffic_differs
        && !routed.twin_differs
}

/// How long changing the Services has to fail before it counts as refused. A single failure may
/// pass.
const ROUTE_REFUSAL_THRESHOLD: Duration = Duration::from_secs(3);

/// The error that prevents the Services from being changed.
fn refused<'a>(view: &View<'a>) -> Option<&'a Failing> {
    view.observation
        .failure(view.observation.group.name.as_str(), Work::Route)
        .filter(|failing| failing.lasting >= ROUTE_REFUSAL_THRESHOLD)
}

/// Whether the Services cannot be changed at present.
pub fn is_refused(view: &View<'_>) -> bool {
    refused(view).is_some()
}

/// A sentence about a primary that serves while the API server refuses to lead the Services to it.
pub fn not_routed(view: &View<'_>) -> Option<Message> {
    let refused = refused(view)?;
    let primary = view.record.primary();
    let namespace = &view.observation.group.namespace;
    let message = Message::with_remedy(
        format!("{primary} is primary, but clients cannot be routed to it: {}", refused.short()),
        format!(
            "repair the blocking admission webhook or policy, or exempt namespace {namespace} \
             from it"
        ),
    );
    (!is_routed(view) && view.record.is_settled() && view.primary_serves()).then_some(message)
}

/// A sentence about a Service that has no address from its load balancer yet.
pub fn without_address(view: &View<'_>) -> Option<Message> {
    let service = view.observation.routed.without_address.first()?;
    let namespace = &view.observation.group.namespace;
    Some(Message::with_remedy(
        format!("Service {service} has no address from its load balancer yet"),
        format!("if this persists, run: kubectl describe service {service} -n {namespace}"),
    ))
}
