//! Takes a user's names out of what the self-test writes for others to read.

use regex::{Captures, Regex};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Fields of Kubernetes' objects whose keys and values, or whose texts, a user or their cluster
/// has chosen.
const NAMING: [&str; 25] = [
    "affinity",
    "annotations",
    "bucket",
    "configuration",
    "dnsConfig",
    "endpoint",
    "env",
    "host",
    "hostAliases",
    "image",
    "imageID",
    "imagePullSecrets",
    "labels",
    "namespace",
    "nodeName",
    "nodeSelector",
    "path",
    "priorityClassName",
    "reportingInstance",
    "secretName",
    "serviceAccountName",
    "storageClassName",
    "tolerations",
    "topologySpreadConstraints",
    "volumeName",
];
/// Those of them whose keys are chosen, too.
const MAPS: [&str; 4] = ["annotations", "labels", "matchLabels", "nodeSelector"];
/// Words of Quorate and Kubernetes that a reader of a report needs.
const COMMON: &str = "(cut) admin amd64 backup backups ca.crt controller-revision-hash \
                      controller-uid data default dev false job-name linux mssql password \
                      pod-template-hash primary quorate quorate-system secondary sha256 \
                      sqlservr synchronous tls.crt tls.key true v1";
/// How their other names begin.
const OURS: [&str; 7] = [
    "ACCEPT_EULA",
    "MSSQL_",
    "QUORATE_",
    "mcr.microsoft.com/",
    "proxy.istio.io/",
    "quorate.dev/",
    "selftest",
];

/// The names that are known to be a user's.
#[derive(Debug, Default)]
pub struct UserNames(BTreeSet<String>);

impl UserNames {
    /// A name is also known in its parts, as a host without its port, or a folder of a path.
    pub fn add(&mut self, name: &str) {
        let is_ours =
            OURS.iter().any(|start| name.starts_with(start)) || name.contains("kubernetes.io/");
        let parts = name.split(['/', ':', '@', ' ', '=']).chain([name]);
        let is_name = |part: &&str| {
            part.len() > 1
                && part.contains(char::is_alphabetic)
                && !part.starts_with("selftest")
                && !COMMON.split(' ').any(|word| word == *part)
        };
        self.0.extend(parts.filter(is_name).filter(|_| !is_ours).map(String::from));
    }

    /// Adds every text in a value, and with `keys` those of its maps.
    pub fn add_all(&mut self, value: &Value, keys: bool) {
        match value {
            Value::String(text) => self.add(text),
            Value::Array(items) => items.iter().for_each(|item| self.add_all(item, false)),
            Value::Object(fields) => {
                for (key, value) in fields {
                    // Quorate's own annotations repeat whole specs.
                    if keys && key.starts_with("quorate.dev/") && key != "quorate.dev/image" {
                        continue;
                    }
                    if keys {
                        self.add(key);
                    }
                    if !["effect", "operator", "whenUnsatisfiable"].contains(&key.as_str()) {
                        self.add_all(value, MAPS.contains(&key.as_str()));
                    }
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    /// Adds the names in Kubernetes objects, or in a part of a spec.
    pub fn add_objects(&mut self, value: &Value) {
        for (key, value) in value.as_object().into_iter().flatten() {
            match NAMING.contains(&key.as_str()) {
                true => self.add_all(value, MAPS.contains(&key.as_str())),
                false => self.add_objects(value),
            }
        }
        value.as_array().into_iter().flatten().for_each(|item| self.add_objects(item));
    }

    /// Returns a function that replaces each name and each IP address, always by the same word.
    pub fn remover(&self) -> impl FnMut(&str) -> String + use<> {
        let mut names: Vec<_> = self.0.iter().map(|name| regex::escape(name)).collect();
        names.sort_by_key(|name| std::cmp::Reverse(name.len()));
        // A version of SQL Server has a part above 255.
        let part = r"(?:25[0-5]|2[0-4]\d|1?\d?\d)";
        names.push(format!(r"{part}(?:\.{part}){{3}}"));
        names.push(r"(?:[0-9a-f]{1,4}:){7}[0-9a-f]{1,4}".into());
        names.push(r"[0-9a-f]{4}(?::[0-9a-f]{1,4})*::(?:[0-9a-f]{1,4}:?)+".into());
        let pattern = Regex::new(&names.join("|"));
        let mut numbers = BTreeMap::new();
        move |text| {
            let Ok(pattern) = &pattern else { return "(left out: it may have names)".into() };
            let replace = |found: &Captures<'_>| {
                let found = found.get_match();
                let before = text.split_at(found.start()).0;
                let after = text.split_at(found.end()).1;
                let begins = !before.ends_with(char::is_alphanumeric) || before.ends_with("\\n");
                if !begins || after.starts_with(char::is_alphanumeric) {
                    return found.as_str().to_owned();
                }
                let next = numbers.len() + 1;
                format!("name{}", numbers.entry(found.as_str().to_owned()).or_insert(next))
            };
            pattern.replace_all(text, replace).into_owned()
        }
    }
}
