//! Observations as they are saved: JSON with its format (docs/design/formats.md).

mod format_1;

use super::{
    Observation,
    backup::import::state::ImportObservation,
    observation::{Pod, Probe, Work},
    upgrade::UpgradeObservation,
};
use crate::model::format::{self, Format};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// An observation that was read.
#[derive(Debug, PartialEq)]
pub enum Saved {
    Group(Observation),
    Upgrade(UpgradeObservation),
    Import(ImportObservation),
}

/// Why a text cannot be read, in words that follow its name.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(
        "has format {}, and this Quorate has format {}; use a version with format {} or later",
        .0.number, Format::CURRENT.number, .0.needs
    )]
    Newer(Format),
    #[error("is not an observation: {0}")]
    Invalid(String),
}

impl From<serde_json::Error> for Error {
    fn from(error: serde_json::Error) -> Self {
        Self::Invalid(error.to_string())
    }
}

/// The observation of a group, an upgrade or an import as JSON.
pub fn write(observation: &impl Serialize) -> String {
    format::versioned(observation).to_string()
}

/// Reads an observation, and says which format it had.
pub fn read(json: &str) -> Result<(Saved, Format), Error> {
    let fields: Map<String, Value> = serde_json::from_str(json)?;
    let format = format_of(&fields)?;
    format.check().map_err(|_| Error::Newer(format))?;
    // Only upgrades and imports have these fields. Parsing the text again gives errors a line and a
    // column.
    if fields.contains_key("production") {
        return Ok((Saved::Upgrade(serde_json::from_str(json)?), format));
    }
    if fields.contains_key("files") {
        return Ok((Saved::Import(serde_json::from_str(json)?), format));
    }
    let mut group = match format {
        Format::FIRST => serde_json::from_str(&format_1::convert(fields.into()).to_string())?,
        _ => serde_json::from_str(json)?,
    };
    if format <= Format::SECOND {
        set_format_of_replicas(&mut group, format);
        // They name failing work only by its title.
        for failing in &mut group.failing {
            failing.work = match failing.step.as_str() {
                "applying its Kubernetes objects" => Some(Work::Apply),
                "leading clients to the primary" => Some(Work::Route),
                _ => None,
            };
        }
    }
    if format.number <= 3 {
        for pod in group.replicas.values_mut().map(|replica| &mut replica.pod) {
            let error = pod.error.as_deref().unwrap_or_default();
            pod.has_newer_files = error.contains(Pod::NEWER_FILES);
        }
    }
    Ok((Saved::Group(group), format))
}

/// Formats 1 and 2 have no number. Only groups were saved in format 1, and only there do replicas
/// have a field `cure`.
fn format_of(fields: &Map<String, Value>) -> Result<Format, Error> {
    if let Some(format) = fields.get("format") {
        return Ok(Format::deserialize(format)?);
    }
    let mut replicas =
        fields.get("replicas").and_then(Value::as_object).into_iter().flat_map(Map::values);
    Ok(if replicas.any(|replica| replica.get("cure").is_some()) {
        Format::FIRST
    } else {
        Format::SECOND
    })
}

/// Operators of formats 1 and 2 do not ask for the format of an instance, and take it for their
/// own.
fn set_format_of_replicas(group: &mut Observation, format: Format) {
    for replica in group.replicas.values_mut() {
        replica.pod.has_format_1 = replica.pod.exists && format == Format::FIRST;
        if let Probe::Answered(facts) = &mut replica.probe {
            facts.setup.format = format;
        }
    }
}
