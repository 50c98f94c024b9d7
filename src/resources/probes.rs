//! The probes of Quorate's containers. Policies of Kyverno, Gatekeeper and Azure refuse a container
//! without them.

use super::merged;
use serde_json::{Value, json};

const SECONDS_PER_HOUR: u32 = 3_600;

/// A probe that never restarts its container. It could not tell a long recovery or restore from a
/// hang, and the operator replaces what is sick.
pub(super) fn harmless_liveness(handler: Value) -> Value {
    let never = json!({
        "initialDelaySeconds": SECONDS_PER_HOUR, "periodSeconds": SECONDS_PER_HOUR,
        "failureThreshold": i32::MAX,
    });
    merged(handler, never)
}

/// Gives probes to a container that no Service leads to. `command` has to succeed in its image.
pub(super) fn with_probes(container: Value, command: &[&str]) -> Value {
    let handler = json!({ "exec": { "command": command }, "timeoutSeconds": 10 });
    // A short Job ends before its first probe, which would fail if it met that end.
    let seldom = json!({ "initialDelaySeconds": 10, "periodSeconds": 60 });
    let probes = json!({
        "readinessProbe": merged(handler.clone(), seldom),
        "livenessProbe": harmless_liveness(handler),
    });
    merged(probes, container)
}

/// The same for a container with Quorate's image.
pub fn with_own_probes(container: Value) -> Value {
    with_probes(container, &["/usr/local/bin/quorate", "--version"])
}
