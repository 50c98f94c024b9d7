//! Sets of fields, with which server-side apply records who owns what.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::{collections::BTreeSet, fmt::Write as _};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Step {
    Field(String),
    /// An element of a list map, named by its keys as canonical JSON.
    Key(String),
    /// An element of a set, named by its value as JSON.
    Item(String),
}

/// A path to a field from the root of the object.
pub type Path = Vec<Step>;

/// A set of fields. An element of a list map is a member itself, next to its fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldSet(pub BTreeSet<Path>);

impl FieldSet {
    pub fn union(&self, other: &Self) -> Self {
        Self(self.0.union(&other.0).cloned().collect())
    }

    pub fn minus(&self, other: &Self) -> Self {
        Self(self.0.difference(&other.0).cloned().collect())
    }

    pub fn common(&self, other: &Self) -> Self {
        Self(self.0.intersection(&other.0).cloned().collect())
    }

    /// Whether the set contains `path` or a field below it.
    pub fn reaches_below(&self, path: &Path) -> bool {
        self.0.range(path.clone()..).next().is_some_and(|found| found.starts_with(path))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The set as it is written in `managedFields[].fieldsV1`.
    pub fn fields_v1(&self) -> Value {
        let mut root = Value::Object(Map::new());
        for path in &self.0 {
            let mut here = &mut root;
            for step in path {
                let name = match step {
                    Step::Field(name) => format!("f:{name}"),
                    Step::Key(keys) => format!("k:{keys}"),
                    Step::Item(value) => format!("v:{value}"),
                };
                here = here
                    .as_object_mut()
                    .unwrap()
                    .entry(name)
                    .or_insert_with(|| Value::Object(Map::new()));
            }
            if matches!(path.last(), Some(Step::Key(_))) {
                here.as_object_mut().unwrap().insert(".".into(), Value::Object(Map::new()));
            }
        }
        root
    }
}

/// A path as the messages about conflicts show it: `.spec.containers[name="a"].image`.
pub fn render(path: &Path) -> String {
    path.iter().fold(String::new(), |mut text, step| {
        let _ = match step {
            Step::Field(name) => write!(text, ".{name}"),
            Step::Item(value) => write!(text, "[={value}]"),
            Step::Key(keys) => {
                let keys: Map<String, Value> = serde_json::from_str(keys).unwrap_or_default();
                let keys: Vec<_> = keys.iter().map(|(k, v)| format!("{k}={v}")).collect();
                write!(text, "[{}]", keys.join(","))
            }
        };
        text
    })
}
