//! The Helm chart installs what `deploy/` does. `QUORATE_HELM` and `QUORATE_KUBECTL` name the
//! programs for this.

use serde_json::Value;
use std::{collections::BTreeMap, env, fs, path::Path, process::Command};

/// Every value of the chart, another one than its default, and a text that either the default or
/// the other one causes.
const VALUES: [(&str, &str, &str); 18] = [
    ("affinity", r#"{"nodeAffinity": {}}"#, r#""nodeAffinity":{}"#),
    ("crds.install", "false", "kind: CustomResourceDefinition"),
    ("image.repository", r#""registry.local/quorate""#, "image: registry.local/quorate:dev"),
    ("image.tag", r#""0.1.0""#, r#"{name: QUORATE_IMAGE, value: "quorate:0.1.0"}"#),
    ("log.filter", r#""debug""#, r#"{name: QUORATE_LOG, value: "debug"}"#),
    ("log.format", r#""text""#, "{name: QUORATE_LOG_FORMAT, value: text}"),
    ("monitoring.enabled", "true", "kind: PrometheusRule"),
    ("monitoring.labels", r#"{"release": "metrics"},monitoring.enabled=true"#, "release: metrics"),
    (
        "monitoring.sourceUrl",
        r#""https://git.example.com/quorate/",monitoring.enabled=true"#,
        "runbook_url: https://git.example.com/quorate/docs/",
    ),
    ("nodeSelector", r#"{"disk": "fast"}"#, r#""disk":"fast""#),
    ("policies.enabled", "false", "kind: ValidatingAdmissionPolicy"),
    ("policies.images", r#"["mirror.example/"]"#, r#"["mirror.example/"]"#),
    ("pullSecrets", r#"[{"name": "registry"}]"#, r#"imagePullSecrets: [{"name":"registry"}]"#),
    ("replicas", "3", "replicas: 3"),
    ("resources", r#"{"limits": {"memory": "1Gi"}}"#, r#""memory":"1Gi""#),
    ("tolerations", r#"[{"key": "reserved"}]"#, r#"tolerations: [{"key":"reserved"}]"#),
    ("updatesAtOnce", "5", r#"{name: QUORATE_UPDATES_AT_ONCE, value: "5"}"#),
    ("watchNamespace", r#""shop""#, "{name: QUORATE_NAMESPACE, value: shop}"),
];

/// What a program prints, or else what it complains about.
fn said(program: &str, arguments: &[&str]) -> Result<String, String> {
    let output = Command::new(program)
        .args(arguments)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

fn template(helm: &str, values: &str) -> Result<String, String> {
    said(
        helm,
        &[
            "template",
            "quorate",
            "deploy/chart",
            "--namespace=quorate-system",
            "--set-json",
            values,
        ],
    )
}

/// Objects by kind, namespace and name.
fn objects(manifests: &str) -> BTreeMap<String, Value> {
    let mut objects = BTreeMap::new();
    for document in manifests.trim_start_matches("---\n").split("\n---\n") {
        let object: Value = serde_saphyr::from_str(document).unwrap();
        let metadata = &object["metadata"];
        let name = format!("{} {} {}", object["kind"], metadata["namespace"], metadata["name"]);
        objects.insert(name, object);
    }
    objects
}

/// What the chart should install in place of a folder of manifests.
fn expected(kubectl: &str, folder: &str) -> BTreeMap<String, Value> {
    let mut expected = objects(&said(kubectl, &["kustomize", folder]).unwrap());
    // `helm install --create-namespace` makes it.
    expected.retain(|_, object| object["kind"] != "Namespace");
    expected
}

#[track_caller]
fn compare(chart: &BTreeMap<String, Value>, expected: &BTreeMap<String, Value>) {
    let names =
        |objects: &BTreeMap<String, Value>| objects.keys().cloned().collect::<Vec<String>>();
    assert_eq!(names(chart), names(expected));
    for (name, object) in expected {
        assert!(
            chart[name] == *object,
            "{name}: the chart has\n{}\nand deploy/ has\n{object}",
            chart[name]
        );
    }
}

#[test]
fn the_chart_installs_what_the_manifests_do() {
    let (Ok(helm), Ok(kubectl)) = (env::var("QUORATE_HELM"), env::var("QUORATE_KUBECTL")) else {
        return println!("skipped: QUORATE_HELM and QUORATE_KUBECTL do not name the programs");
    };
    let chart = |values: &str| objects(&template(&helm, values).unwrap());
    let mut everything = expected(&kubectl, "deploy");
    compare(&chart("{}"), &everything);
    everything.extend(expected(&kubectl, "deploy/monitoring"));
    compare(&chart("monitoring.enabled=true"), &everything);
    let one_namespace = r#"watchNamespace="shop""#;
    compare(&chart(one_namespace), &expected(&kubectl, "deploy/namespaced"));
}

#[test]
fn every_value_of_the_chart_changes_something_and_a_misspelt_one_is_refused() {
    let Ok(helm) = env::var("QUORATE_HELM") else {
        return println!("skipped: QUORATE_HELM does not name the program");
    };
    let default = template(&helm, "{}").unwrap();
    for (name, value, text) in VALUES {
        let changed = template(&helm, &format!("{name}={value}")).unwrap();
        assert!(default.contains(text) != changed.contains(text), "{name} does not change {text}");
    }
    compare(&objects(&template(&helm, "enabled=true").unwrap()), &objects(&default));
    for misspelt in ["replica", "image.tags", "log.level"] {
        let refusal = template(&helm, &format!("{misspelt}=3")).unwrap_err();
        let name = misspelt.rsplit('.').next().unwrap();
        assert!(refusal.contains(&format!("'{name}' not allowed")), "{refusal}");
    }
}

/// The names of all values in a schema, as pointers.
fn pointers(schema: &Value, at: &str) -> Vec<String> {
    match schema["properties"].as_object() {
        Some(inner) => inner
            .iter()
            .flat_map(|(name, schema)| pointers(schema, &format!("{at}/{name}")))
            .collect(),
        None => vec![at.to_owned()],
    }
}

#[test]
fn every_value_in_the_schema_of_the_chart_has_a_default_and_a_test() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("deploy/chart");
    let schema = fs::read_to_string(folder.join("values.schema.json")).unwrap();
    let mut known = pointers(&serde_json::from_str(&schema).unwrap(), "");
    // Helm adds them when the chart is part of another one.
    known.retain(|pointer| pointer != "/global" && pointer != "/enabled");
    known.sort();
    let tested: Vec<String> =
        VALUES.iter().map(|(name, _, _)| format!("/{}", name.replace('.', "/"))).collect();
    assert_eq!(known, tested);
    let defaults = &super::deploy::read("deploy/chart/values.yaml")[0];
    for pointer in known {
        assert!(defaults.pointer(&pointer).is_some(), "values.yaml lacks {pointer}");
    }
}

#[test]
fn the_chart_describes_every_definition_and_shows_a_shipped_example() {
    let annotations = &super::deploy::read("deploy/chart/Chart.yaml")[0]["annotations"];
    let list = |name: &str| -> Vec<Value> {
        serde_saphyr::from_str(annotations[name].as_str().unwrap()).unwrap()
    };
    let mut described: Vec<String> =
        list("artifacthub.io/crds").iter().map(|crd| crd["name"].to_string()).collect();
    let crds = quorate::api::crds().unwrap();
    let mut defined: Vec<String> =
        crds.iter().map(|(_, crd)| crd["metadata"]["name"].to_string()).collect();
    described.sort();
    defined.sort();
    assert_eq!(described, defined);
    assert_eq!(
        list("artifacthub.io/crdsExamples"),
        super::deploy::read("deploy/examples/small.yaml")
    );
}
