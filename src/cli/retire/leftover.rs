//! An object of the old version.

use crate::api::Kind;
use kube::api::{ApiResource, ObjectMeta};

pub(super) struct Leftover {
    pub resource: ApiResource,
    pub metadata: ObjectMeta,
    /// The workload or group that still names it. Such an object stays.
    pub used_by: Option<String>,
}

impl Leftover {
    pub fn of<K: Kind>(object: &K) -> Self {
        Self {
            resource: ApiResource::erase::<K>(&()),
            metadata: object.meta().clone(),
            used_by: None,
        }
    }

    pub fn name(&self) -> &str {
        self.metadata.name.as_deref().unwrap_or_default()
    }

    pub fn title(&self) -> String {
        format!("{} {}", self.resource.kind, self.name())
    }
}
