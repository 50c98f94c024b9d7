//! Converts the observation of a group from format 1. Elections read their own older formats, and
//! whatever is malformed stays as it is, for the parser to report.

use crate::{
    decide::maintain::rejoin,
    model::{Writers, name::hash},
};
use serde_json::{Map, Value, json};
use std::time::Duration;

/// Format 1 counts one `cure` whenever a replica has not followed the primary for so much longer.
const CURE_INTERVAL: Duration = Duration::from_secs(30);

pub fn convert(mut observation: Value) -> Value {
    let at = observation.get("at").cloned().unwrap_or_default();
    for replica in values(&mut observation, "/replicas") {
        if let Some(facts) = replica.pointer_mut("/probe/Answered") {
            convert_facts(facts, &at);
        }
        if let Some(replica) = replica.as_object_mut() {
            replica.insert("recovery_step".into(), json!(recovery_step(replica)));
        }
    }
    if let Some(routed) = object(&mut observation, "/routed")
        && routed.remove("readers") == Some(Value::Bool(true))
    {
        routed.insert("writers".into(), json!(Writers::Readers));
    }
    for pointer in ["/group/pods/edition", "/group/pods/configuration_only_edition"] {
        if let Some(edition) =
            observation.pointer_mut(pointer).filter(|edition| **edition == "StandardDeveloper")
        {
            *edition = "DeveloperStandard".into();
        }
    }
    observation
}

fn convert_facts(facts: &mut Value, at: &Value) {
    for partner in values(facts, "/setup/partners") {
        if let Some(Value::String(certificate)) = partner.get_mut("certificate") {
            *certificate = hash(certificate);
        }
    }
    // `ticks` counts from the start of the machine. Of the process it is only known that it ran at
    // this moment.
    if let Some(server) = object(facts, "/server") {
        server.insert("uptime".into(), 0.into());
        server.insert("started".into(), at.clone());
    }
    if let Some(group) = object(facts, "/group")
        && let Some(is_running) = group.remove("failover_running")
    {
        group.insert("pending_failover".into(), is_running);
    }
}

/// Recovery steps have other times than cures. This is the one that has become due since the cure
/// before.
fn recovery_step(replica: &Map<String, Value>) -> Option<u32> {
    let cure = u32::try_from(replica.get("cure")?.as_u64()?).ok()?;
    Some(rejoin::due(CURE_INTERVAL * cure, CURE_INTERVAL * cure.saturating_sub(1)))
}

fn object<'a>(value: &'a mut Value, pointer: &str) -> Option<&'a mut Map<String, Value>> {
    value.pointer_mut(pointer)?.as_object_mut()
}

fn values<'a>(value: &'a mut Value, pointer: &str) -> impl Iterator<Item = &'a mut Value> {
    object(value, pointer).into_iter().flat_map(Map::values_mut)
}
