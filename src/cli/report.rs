//! `kubectl quorate report`: objects, events and logs of a group in one file, without any Secret.

use super::{
    KubeSession,
    operator::{SYSTEM, leader},
    session::in_words,
};
use crate::{
    api::{AvailabilityGroup, Backup, Failover, RollingUpgrade, to_yaml},
    controller::LEASE,
    resources::{GROUP, backup::BACKUP, upgrade::UPGRADE},
};
use k8s_openapi::{
    api::{
        apps::v1::StatefulSet,
        batch::v1::Job,
        coordination::v1::Lease,
        core::v1::{Event as CoreEvent, PersistentVolumeClaim, Pod, Service},
        events::v1::Event,
    },
    jiff::Timestamp,
};
use kube::{
    Api, Client, Resource,
    api::{ApiResource, DynamicObject, ListParams, LogParams},
};
use serde_json::{Value, json};
use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
};

/// The newest lines of each log.
const MAX_LOG_LINES: i64 = 10_000;
/// Holds a whole manifest, with everything that a user once wrote into it.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The files of a report, and what is missing in it.
pub struct SupportBundle {
    client: Client,
    /// Name of the folder in the archive.
    folder: String,
    /// Names and texts. The first one lists the others.
    pub files: Vec<(String, String)>,
    missing: Vec<String>,
}

/// Collects everything that the user may read. An upgrade's Jobs are included if its name begins
/// with `upgrades`.
pub async fn report(
    session: KubeSession,
    name: &str,
    upgrades: &str,
) -> Result<SupportBundle, String> {
    session.find::<AvailabilityGroup>(name).await?;
    let namespace = &session.namespace;
    let now = Timestamp::now().strftime("%Y%m%dT%H%M%SZ").to_string();
    let folder = format!("quorate-report-{name}-{now}");
    let mut report = SupportBundle {
        client: session.client.clone(),
        folder,
        files: Vec::new(),
        missing: Vec::new(),
    };
    let all = |_: &Value| true;
    let only = |name: &str| ListParams::default().fields(&format!("metadata.name={name}"));
    let with = |label: &str, value: &str| ListParams::default().labels(&format!("{label}={value}"));
    let ours = with(GROUP, name);
    report.objects::<AvailabilityGroup>(namespace, "group", &only(name), all).await;
    let pods = report.objects::<Pod>(namespace, "pods", &ours, all).await;
    report.objects::<StatefulSet>(namespace, "statefulsets", &ours, all).await;
    report.objects::<Service>(namespace, "services", &ours, all).await;
    report.objects::<PersistentVolumeClaim>(namespace, "claims", &ours, all).await;
    report.objects::<Job>(namespace, "jobs", &ours, all).await;
    let everything = ListParams::default();
    let names_group = |object: &Value| {
        let spec = object.get("spec").map(Value::to_string).unwrap_or_default();
        spec.contains(&format!("\"availabilityGroup\":{}", json!(name)))
    };
    report.objects::<Failover>(namespace, "failovers", &everything, names_group).await;
    report.objects::<Backup>(namespace, "backups", &everything, names_group).await;
    let of_backups =
        report.objects::<Pod>(namespace, "backup-pods", &with(BACKUP, name), all).await;
    report.logs(namespace, "backup-logs", &of_backups).await;
    report.objects::<RollingUpgrade>(namespace, "upgrades", &everything, names_group).await;
    let is_of_these = |object: &Value| {
        let upgrade = object.pointer("/metadata/labels").and_then(|labels| labels.get(UPGRADE));
        upgrade.and_then(Value::as_str).is_some_and(|name| name.starts_with(upgrades))
    };
    let of_upgrades = ListParams::default().labels(UPGRADE);
    report.objects::<Job>(namespace, "upgrade-jobs", &of_upgrades, is_of_these).await;
    let scripts = report.objects::<Pod>(namespace, "upgrade-pods", &of_upgrades, is_of_these).await;
    report.logs(namespace, "upgrade-logs", &scripts).await;
    let is_about = |event: &Value| {
        let about = event.get("regarding").or(event.get("involvedObject"));
        let about = about.and_then(|object| object.get("name")?.as_str());
        about.is_some_and(|about| about.contains(name))
    };
    // Kubernetes' role `admin` may read events only in their older form.
    match session.api::<Event>().list(&ListParams::default().limit(1)).await {
        Ok(_) => report.objects::<Event>(namespace, "events", &everything, is_about).await,
        Err(_) => report.objects::<CoreEvent>(namespace, "events", &everything, is_about).await,
    };
    report.logs(namespace, "logs", &pods).await;
    let leader = leader(&session).await;
    let page = async |of: &str| {
        let path = format!("/debug/{of}/{namespace}/{name}");
        let mut json = leader.as_ref()?.page(&session.client, &path).await?;
        clean_text(&mut json);
        Ok::<_, String>(json)
    };
    match page("next").await {
        Ok(json) => report.files.push(("observation.json".into(), json)),
        Err(why) => report.missing.push(format!("observation.json: {why}")),
    }
    // There is one only if a failover was blocked.
    report.files.extend(
        page("observations").await.map(|json| ("observation-when-blocked.json".into(), json)),
    );
    let system = leader.as_ref().map_or(SYSTEM, |leader| &leader.namespace);
    report.objects::<Lease>(system, "operator/lease", &only(LEASE), all).await;
    let operators = with("app.kubernetes.io/name", "quorate");
    let operators = report.objects::<Pod>(system, "operator/pods", &operators, all).await;
    if operators.is_empty() {
        report.missing.push(format!("no operator pod found in namespace {system}"));
    }
    report.logs(system, "operator", &operators).await;
    for (name, log) in &mut report.files {
        if name.starts_with("operator/") && name.ends_with(".log") {
            *log = without_others(log, namespace);
        }
    }
    report.list(&format!("{namespace}/{name}")).await;
    Ok(report)
}

impl SupportBundle {
    /// Adds the objects of a kind to the files, and returns them.
    async fn objects<K: Resource<DynamicType = ()>>(
        &mut self,
        namespace: &str,
        file: &str,
        select: &ListParams,
        keep: impl Fn(&Value) -> bool,
    ) -> Vec<Value> {
        let kind = ApiResource::erase::<K>(&());
        let api: Api<DynamicObject> = Api::namespaced_with(self.client.clone(), namespace, &kind);
        let found = match api.list(select).await {
            Ok(found) => found.items,
            Err(error) => {
                self.missing.push(format!("{file}.yaml: {}", in_words(error)));
                return Vec::new();
            }
        };
        let mut found: Vec<_> =
            found.iter().filter_map(|object| serde_json::to_value(object).ok()).collect();
        found.retain(keep);
        for object in &mut found {
            clean(object);
            if let Some(fields) = object.as_object_mut() {
                fields.insert("apiVersion".into(), json!(kind.api_version));
                fields.insert("kind".into(), json!(kind.kind));
            }
        }
        match to_yaml(&json!({ "apiVersion": "v1", "kind": "List", "items": found })) {
            Ok(text) => self.files.push((format!("{file}.yaml"), text)),
            Err(error) => self.missing.push(format!("{file}.yaml: {error}")),
        }
        found
    }

    /// Adds the logs of all containers of these pods, and of those that ran before a restart.
    async fn logs(&mut self, namespace: &str, folder: &str, pods: &[Value]) {
        let api: Api<Pod> = Api::namespaced(self.client.clone(), namespace);
        for pod in pods {
            let name = pod.pointer("/metadata/name").and_then(Value::as_str).unwrap_or_default();
            let kinds = ["/status/initContainerStatuses", "/status/containerStatuses"];
            let containers = kinds.iter().filter_map(|kind| pod.pointer(kind)?.as_array());
            for container in containers.flatten() {
                let Some(own) = container.get("name").and_then(Value::as_str) else { continue };
                let restarts =
                    container.get("restartCount").and_then(Value::as_i64).unwrap_or_default();
                for (previous, suffix) in [(false, ""), (true, "-previous")] {
                    if previous && restarts <= 0 {
                        continue;
                    }
                    let file = format!("{folder}/{name}-{own}{suffix}.log");
                    let container = Some(own.to_string());
                    let params = LogParams {
                        container,
                        previous,
                        tail_lines: Some(MAX_LOG_LINES),
                        ..LogParams::default()
                    };
                    match api.logs(name, &params).await {
                        Ok(text) => self.files.push((file, text)),
                        Err(error) => self.missing.push(format!("{file}: {}", in_words(error))),
                    }
                }
            }
        }
    }

    /// Puts a list of everything at the beginning.
    async fn list(&mut self, group: &str) {
        let kubernetes = match self.client.apiserver_version().await {
            Ok(version) => version.git_version,
            Err(error) => in_words(error),
        };
        let sizes =
            self.files.iter().map(|(name, text)| format!("  {name} ({} bytes)\n", text.len()));
        let files: String = sizes.collect();
        let missing: String = self.missing.iter().map(|missing| format!("  {missing}\n")).collect();
        let missing =
            if missing.is_empty() { missing } else { format!("\nCould not be read:\n{missing}") };
        let text = format!(
            "\
Group {group}
kubectl quorate {}, Kubernetes {kubernetes}

This report has no Secrets, and no values of environment variables. Its logs
may name databases, logins and hosts.

Files:
{files}{missing}",
            env!("CARGO_PKG_VERSION")
        );
        self.files.insert(0, ("contents.txt".into(), text));
    }

    /// Writes a tar archive. Returns what a person has to know about it.
    pub fn write(&self, file: Option<PathBuf>) -> Result<String, String> {
        let file = file.unwrap_or_else(|| format!("{}.tar", self.folder).into());
        self.archive(&file).map_err(|error| format!("{}: {error}", file.display()))?;
        let missing = match self.missing.len() {
            0 => String::new(),
            number => format!(" Unreadable items: {number}, listed in contents.txt."),
        };
        Ok(format!(
            "{} has objects, events and logs, and no Secrets.{missing} Review the logs before \
             sharing it",
            file.display()
        ))
    }

    fn archive(&self, file: &Path) -> io::Result<()> {
        let mut archive = tar::Builder::new(File::create(file)?);
        for (name, text) in &self.files {
            let mut header = tar::Header::new_gnu();
            header.set_entry_type(tar::EntryType::Regular);
            header.set_mode(0o644);
            header.set_mtime(u64::try_from(Timestamp::now().as_second()).unwrap_or_default());
            header.set_size(text.len() as u64);
            archive.append_data(&mut header, format!("{}/{name}", self.folder), text.as_bytes())?;
        }
        archive.finish()
    }
}

/// The log of an operator, as JSON or as text, without the lines that name another namespace,
/// themselves or in their span.
fn without_others(log: &str, namespace: &str) -> String {
    let is_of_others = |line: &str| {
        let named = line.split_once("\"namespace\":\"").or_else(|| line.split_once("namespace=\""));
        named.is_some_and(|(_, rest)| rest.split('"').next() != Some(namespace))
    };
    log.split_inclusive('\n').filter(|line| !is_of_others(line)).collect()
}

/// Cuts what may hold a password, and what nobody reads.
fn clean(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.remove("managedFields");
            fields.remove(LAST_APPLIED);
            for variable in
                fields.get_mut("env").and_then(Value::as_array_mut).into_iter().flatten()
            {
                if let Some(value) = variable.get_mut("value") {
                    *value = json!("(cut)");
                }
            }
            fields.values_mut().for_each(clean);
        }
        Value::Array(items) => items.iter_mut().for_each(clean),
        Value::String(text) => clean_text(text),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Cleans a text if it is JSON. Statuses and annotations keep earlier specs that way.
fn clean_text(text: &mut String) {
    let Ok(original) = serde_json::from_str::<Value>(text) else { return };
    let mut cleaned = original.clone();
    clean(&mut cleaned);
    if cleaned != original {
        *text = cleaned.to_string();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_about_other_namespaces_are_left_out() {
        let ours = "{\"message\":\"leading\"}\n{\"namespace\":\"shop\"}\n";
        let log = format!("{{\"namespace\":\"shop2\"}}\n{ours}INFO pass namespace=\"bank\"\n");
        assert_eq!(without_others(&log, "shop"), ours);
        for line in [
            r#"{"group":"a","span":{"namespace":"bank"}}"#,
            r#"WARN loop{namespace="bank" object="a"}: late"#,
        ] {
            assert_eq!([without_others(line, "shop"), without_others(line, "bank")], ["", line]);
        }
    }

    #[test]
    fn old_manifests_and_values_of_variables_are_cut_wherever_they_are() {
        let mut object = json!({
            "metadata": { "annotations": { LAST_APPLIED: "{..}", "team": "shop" }, "managedFields": [] },
            "spec": { "template": { "containers": [{ "env": [{ "name": "PASSWORD", "value": "pa55" }] }] } },
        });
        clean(&mut object);
        let rest = json!({
            "metadata": { "annotations": { "team": "shop" } },
            "spec": { "template": { "containers": [{ "env": [{ "name": "PASSWORD", "value": "(cut)" }] }] } },
        });
        assert_eq!(object, rest);
    }

    #[test]
    fn values_of_variables_are_cut_from_a_stored_spec() {
        let status = |value: &str| {
            let spec = json!({ "pod": { "env": [{ "name": "PASSWORD", "value": value }] } });
            json!({ "lastValidSpec": spec.to_string(), "other": "{ \"a\": 1 }" })
        };
        let mut object = status("pa55");
        clean(&mut object);
        assert_eq!(object, status("(cut)"));
    }
}
