//! The groups of a self-test, and what they take from a user's group.

use super::{release::release, step::TestStep};
use crate::{
    api::{
        AvailabilityGroup,
        fields::{self, CopyPurpose, rename_in_spreading},
    },
    model::{backup::Store, group::is_standard, quantity, version},
    resources::merged,
};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// The label of everything that a run makes, with the name of the run.
pub const RUN: &str = "selftest.quorate.dev/run";
/// The name of every run begins with this. Three more characters leave room for SQL Server Agent's
/// limit on host names.
pub const PREFIX: &str = "selftest-";
/// That of the examples, so that the quickstart pulls one image.
pub const DEFAULT_IMAGE: &str = crate::model::image::FOR_2025;
/// The database into which the writer writes.
pub const DATABASE: &str = "ledger";
pub const LOG_INTERVAL_SECONDS: u64 = 30;
/// A larger volume is not copied. Most storage classes offer this size.
const LARGEST_VOLUME: &str = "20Gi";

/// Labels would attract the Services of the original, volumes and sidecars reach its data, and a
/// priority class could evict other pods. So these are left out.
const POD_FIELDS: [&str; 13] = [
    "affinity",
    "annotations",
    "dnsConfig",
    "dnsPolicy",
    "env",
    "hostAliases",
    "imagePullSecrets",
    "nodeSelector",
    "requireSpread",
    "securityContext",
    "serviceAccountName",
    "tolerations",
    "topologySpreadConstraints",
];
/// Other annotations of pods may give them an address or secrets of the original.
const ANNOTATIONS_OF: [&str; 3] = ["istio.io", "linkerd.io", "nri.io"];
/// Settings that join a directory, or name files on volumes that are not copied.
const DIRECTORY_SETTINGS: [&str; 6] =
    ["aad", "kerberos", "privilegedad", "disablesssd", "enablekdc", "forcesecureldap"];

/// The editions on which a self-test runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum, strum::Display)]
#[value(rename_all = "verbatim")]
pub enum TestEdition {
    #[default]
    Developer,
    StandardDeveloper,
    Standard,
}

impl TestEdition {
    /// The cheapest edition that has the same kind of availability group as `group`. `image` is the
    /// one that the test begins with. Fails if it is unknown whether a free edition would do.
    pub fn like(group: &AvailabilityGroup, image: &str) -> Result<Self, String> {
        let edition = group.spec.edition.unwrap_or_default().to_string();
        if !is_standard(&edition) {
            return Ok(Self::Developer);
        }
        let mut replicas = group.status.iter().flat_map(|status| &status.replicas);
        let running = replicas.find_map(|replica| version::major(replica.version.as_ref()?));
        // Standard Developer came with 2025, whose major version is 17.
        let is_free = match (release(image), running) {
            (Some((year, _)), _) => year >= 2025,
            _ if edition != "Standard" => true,
            (None, Some(major)) => major >= 17,
            (None, None) => {
                return Err("neither the image's tag nor the group's status names the version of \
                            SQL Server. To fix: pass --edition StandardDeveloper for 2025 and \
                            later, or --edition Standard, which needs licences"
                    .into());
            }
        };
        Ok(if is_free { Self::StandardDeveloper } else { Self::Standard })
    }

    /// Whether it has only basic availability groups.
    pub fn is_basic(self) -> bool {
        self != Self::Developer
    }
}

/// What one run makes.
#[derive(Clone, Debug, Default)]
pub struct Scratch {
    pub name: String,
    pub namespace: String,
    pub labels: BTreeMap<String, String>,
    /// What the user chose for the groups: [`copy_of`] a group, and options.
    pub chosen: Value,
    /// The run's own folder.
    pub store: Option<Store>,
    pub edition: TestEdition,
    pub is_full: bool,
    /// The steps whose feature the original uses. They fail if SQL Server does not support it.
    pub relied_on: Vec<TestStep>,
}

impl Scratch {
    pub fn named(&self, suffix: &str) -> String {
        format!("{}{suffix}", self.name)
    }

    /// The same under another name, with a folder of its own in the store.
    pub fn renamed(&self, name: &str) -> Self {
        let store = self.store.clone().map(|store| {
            let (parent, folder) = store.path.split_at(store.path.rfind(&self.name).unwrap_or(0));
            Store { path: format!("{parent}{}", folder.replacen(&self.name, name, 1)), ..store }
        });
        Self { name: name.into(), store, ..self.clone() }
    }

    fn all_labels(&self) -> Value {
        merged(json!(self.labels), json!({ RUN: self.name }))
    }

    /// An object of this run, with `fields` beside its metadata.
    pub fn object(&self, api_version: &str, kind: &str, name: &str, fields: Value) -> Value {
        let metadata =
            json!({ "name": name, "namespace": self.namespace, "labels": self.all_labels() });
        merged(json!({ "apiVersion": api_version, "kind": kind, "metadata": metadata }), fields)
    }

    /// An object of one of Quorate's kinds.
    pub fn resource(&self, kind: &str, name: &str, spec: Value) -> Value {
        self.object("quorate.dev/v1alpha1", kind, name, json!({ "spec": spec }))
    }

    /// The group that the writer begins with. Its stage is the same with `more`.
    pub fn group(&self, name: &str, more: Value) -> Value {
        let backup = self.store.as_ref().map(|store| {
            json!({ "store": store_spec(store), "logIntervalSeconds": LOG_INTERVAL_SECONDS })
        });
        let full = json!({
            "backup": backup,
            "configuration": { "sqlagent.enabled": true },
            "serverObjects": { "logins": "Synchronize", "agentJobs": "Synchronize" },
        });
        let own = json!({ "databases": [{ "name": DATABASE }] });
        let own = if self.is_full { merged(own, full) } else { own };
        self.bare_group(name, merged(own, more))
    }

    /// A group without databases and backups.
    pub fn bare_group(&self, name: &str, more: Value) -> Value {
        let defaults = json!({
            "image": DEFAULT_IMAGE,
            "synchronous": { "replicas": 3 },
            "storage": { "size": "2Gi" },
        });
        let mut spec = merged(defaults, self.chosen.clone());
        if self.edition.is_basic() && spec.pointer("/synchronous/replicas") != Some(&json!(2)) {
            let voters =
                json!({ "synchronous": { "replicas": 2 }, "configurationOnly": { "replicas": 1 } });
            spec = merged(spec, voters);
            spec.as_object_mut().map(|it| it.remove("requiredSynchronizedSecondariesToCommit"));
        }
        if spec.get("resources").is_none() {
            // Agent and backups take memory beside the engine's own limit.
            let memory = if self.is_full { "3Gi" } else { "2500Mi" };
            let requests = json!({ "cpu": "250m", "memory": memory });
            // Many quotas demand a limit for CPU.
            let limits = json!({ "cpu": "2", "memory": memory });
            let resources = json!({ "requests": requests, "limits": limits });
            spec = merged(spec, json!({ "resources": resources }));
        }
        for pointer in ["", "/synchronous", "/configurationOnly"] {
            if let Some(storage) = spec.pointer_mut(&format!("{pointer}/storage")) {
                *storage = merged(storage.take(), json!({ "deletionPolicy": "Delete" }));
            }
        }
        rename_in_spreading(&mut spec, OWN_NAME, name);
        let fixed = json!({
            "acceptEula": true,
            "edition": self.edition.to_string(),
            "failover": { "mode": "Automatic", "minimumIntervalSeconds": 0 },
            "metadata": { "labels": self.all_labels() },
        });
        self.resource("AvailabilityGroup", name, merged(merged(spec, fixed), more))
    }
}

/// A store as a spec names it.
pub fn store_spec(store: &Store) -> Value {
    json!({
        "provider": store.provider, "endpoint": store.endpoint, "bucket": store.bucket,
        "region": store.region, "path": store.path, "secretName": store.secret,
    })
}

/// Stands for the name of the original in rules that keep its pods apart.
const OWN_NAME: &str = "$(GROUP)";

/// Image, storage, placement and settings of a group. Only what is named here is copied, so a new
/// field of the spec brings no data and no address along.
pub fn copy_of(group: &AvailabilityGroup) -> Value {
    let spec = fields::copy(group, CopyPurpose::SelfTest, OWN_NAME);
    let mut copy = merged(
        merged(pick(&spec, &["image", "collation", "failover"]), replicas_of(&spec)),
        json!({
            "configuration": spec.get("configuration").map(settings),
            "serverObjects": spec.get("serverObjects").map(|it| pick(it, &["settings"])),
        }),
    );
    let synchronous = spec.get("synchronous").unwrap_or_default();
    copy = merged(copy, json!({ "synchronous": replicas_of(synchronous) }));
    // With one synchronous replica, there would be nobody to fail over to.
    if group.spec.synchronous.replicas > 1 {
        let of_mode = |mode: &Value| merged(pick(mode, &["replicas"]), replicas_of(mode));
        let voters = json!({
            "synchronous": of_mode(synchronous),
            "configurationOnly": spec.get("configurationOnly").map(of_mode),
        });
        copy = merged(copy, voters);
        copy = merged(copy, pick(&spec, &["requiredSynchronizedSecondariesToCommit"]));
    }
    copy
}

/// The steps of unverified features that a group uses.
pub fn relied_on(group: &AvailabilityGroup) -> Vec<TestStep> {
    let spec = &group.spec;
    let has_keys = spec.encryption.as_ref().is_some_and(|it| !it.certificates.is_empty());
    let routing = spec.read_only_routing.is_some().then_some(TestStep::Routing);
    routing.into_iter().chain(has_keys.then_some(TestStep::EncryptedSeeding)).collect()
}

/// Adds `fields` to a spec, and to each block of a mode that replaces one of them.
pub fn for_every_mode(mut spec: Value, fields: Value) -> Value {
    for mode in ["synchronous", "configurationOnly"] {
        for (field, value) in fields.as_object().into_iter().flatten().filter(|it| !it.1.is_null())
        {
            if let Some(own) = spec.pointer_mut(&format!("/{mode}/{field}")) {
                *own = merged(own.take(), value.clone());
            }
        }
    }
    merged(spec, fields)
}

fn pick(object: &Value, fields: &[&str]) -> Value {
    let found = fields.iter().filter_map(|field| Some((*field, object.get(field)?.clone())));
    found.filter(|(_, value)| !value.is_null()).collect()
}

/// The fields that the spec has for all replicas, and again for each mode.
fn replicas_of(spec: &Value) -> Value {
    let pod = spec.get("pod").map(|pod| {
        let mut pod = pick(pod, &POD_FIELDS);
        if let Some(annotations) = pod.get_mut("annotations").and_then(Value::as_object_mut) {
            annotations.retain(|key, _| ANNOTATIONS_OF.iter().any(|domain| key.contains(domain)));
        }
        if let Some(variables) = pod.get_mut("env").and_then(Value::as_array_mut) {
            variables.retain(|variable| variable.get("valueFrom").is_none());
        }
        pod
    });
    let storage = spec.get("storage").map(|storage| {
        let mut storage = pick(storage, &["size", "storageClassName"]);
        let log = spec.pointer("/storage/log").map(|log| pick(log, &["size"]));
        storage = merged(storage, json!({ "log": log }));
        let bytes = |size: &Value| quantity::parse(size.as_str()?);
        for pointer in ["/size", "/log/size"] {
            let size = storage.pointer_mut(pointer);
            if let Some(size) = size.filter(|it| bytes(it) > quantity::parse(LARGEST_VOLUME)) {
                *size = json!(LARGEST_VOLUME);
            }
        }
        storage
    });
    merged(pick(spec, &["resources"]), json!({ "pod": pod, "storage": storage }))
}

/// `spec.configuration` with whole keys, as in `sqlagent.enabled`.
fn settings(configuration: &Value) -> Map<String, Value> {
    let mut all = Map::new();
    for (section, value) in configuration.as_object().into_iter().flatten() {
        match value.as_object() {
            Some(keys) => all.extend(
                keys.iter().map(|(key, value)| (format!("{section}.{key}"), value.clone())),
            ),
            None => all.extend([(section.clone(), value.clone())]),
        }
    }
    let is_copied = |key: &str| {
        let name = key.strip_prefix("network.").unwrap_or_default();
        !DIRECTORY_SETTINGS.iter().any(|start| name.starts_with(start))
    };
    let all = all.into_iter().map(|(key, value)| (key.to_lowercase(), value));
    all.filter(|(key, _)| is_copied(key)).collect()
}
