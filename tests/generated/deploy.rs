//! What is installed: rights, confinement, examples.

use serde_json::{Value, json};
use std::{fs, path::Path, process::Command};

pub(super) fn read(path: &str) -> Vec<Value> {
    let text = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap();
    text.split("\n---\n").map(|document| serde_saphyr::from_str(document).unwrap()).collect()
}

/// Names of the files in a folder. A folder that does not exist has none.
pub(super) fn files(folder: &str) -> Vec<String> {
    let entries =
        fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(folder)).into_iter().flatten();
    let mut names: Vec<_> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

/// The objects of a kind in a folder of manifests, with their file's name.
fn of_kind(kind: &str, folder: &str) -> Vec<(String, Value)> {
    let objects = |name: &String| {
        let documents = read(&format!("{folder}/{name}"));
        let found = documents.into_iter().filter(|document| document["kind"] == kind);
        found.map(|object| (name.clone(), object)).collect::<Vec<_>>()
    };
    files(folder).iter().flat_map(objects).collect()
}

/// Example groups, with their file's name.
pub(super) fn examples() -> Vec<(String, Value)> {
    examples_of("AvailabilityGroup")
}

pub(super) fn examples_of(kind: &str) -> Vec<(String, Value)> {
    of_kind(kind, "deploy/examples")
}

/// Checks that the schema and the parser accept the groups and the upgrades in a folder. Returns
/// how many there are.
pub(super) fn accepted(folder: &str) -> [usize; 2] {
    let groups = of_kind("AvailabilityGroup", folder);
    for (name, group) in &groups {
        assert_eq!(
            super::schema::refusals("availabilitygroups", group, None),
            Vec::<String>::new(),
            "{folder}/{name}"
        );
        let parsed =
            quorate::api::parse(&serde_json::from_value(group.clone()).unwrap(), "quorate:dev");
        assert!(parsed.is_ok(), "{folder}/{name}: {}", parsed.unwrap_err());
    }
    let upgrades = of_kind("RollingUpgrade", folder);
    for (name, upgrade) in &upgrades {
        assert_eq!(
            super::schema::refusals("rollingupgrades", upgrade, None),
            Vec::<String>::new(),
            "{folder}/{name}"
        );
        let parsed = quorate::api::parse_upgrade(&serde_json::from_value(upgrade.clone()).unwrap());
        assert!(parsed.is_ok(), "{folder}/{name}: {}", parsed.unwrap_err());
    }
    [groups.len(), upgrades.len()]
}

#[test]
fn every_example_is_accepted_by_the_schema_and_by_the_parser() {
    assert_eq!(accepted("deploy/examples"), [18, 7]);
}

#[test]
fn the_certificate_for_cert_manager_has_the_names_of_the_one_that_quorate_makes() {
    let (_, group) = examples().into_iter().find(|(file, _)| file == "cert-manager.yaml").unwrap();
    let group =
        quorate::api::parse(&serde_json::from_value(group).unwrap(), "quorate:dev").unwrap();
    let secret = quorate::resources::server_secret_name(&group);
    let certificates = examples_of("Certificate");
    let (_, certificate) =
        certificates.iter().find(|(_, made)| made["spec"]["secretName"] == secret).unwrap();
    assert_eq!(certificate["spec"]["dnsNames"], json!(quorate::resources::hosts(&group)));
}

#[test]
fn rights_have_no_wildcards_and_never_list_secrets() {
    for document in read("deploy/base/role.yaml") {
        for rule in document["rules"].as_array().into_iter().flatten() {
            let words = |field: &str| -> Vec<String> {
                serde_json::from_value(rule[field].clone()).unwrap()
            };
            for field in ["apiGroups", "resources", "verbs"] {
                assert!(words(field).iter().all(|word| !word.contains('*')), "{rule}");
            }
            if words("resources").contains(&"secrets".to_string()) {
                assert_eq!(
                    words("verbs"),
                    ["get", "create", "patch", "delete"],
                    "secrets are used by name"
                );
            }
        }
    }
}

#[test]
fn the_operator_runs_confined_and_knows_its_own_image() {
    let deployment = &read("deploy/base/deployment.yaml")[0];
    let pod = &deployment["spec"]["template"]["spec"];
    assert_eq!(pod["securityContext"]["runAsNonRoot"], true);
    assert!(
        pod["securityContext"].get("runAsUser").is_none(),
        "OpenShift refuses users that it did not choose"
    );
    assert_eq!(pod["securityContext"]["seccompProfile"]["type"], "RuntimeDefault");
    let container = &pod["containers"][0]["securityContext"];
    assert_eq!(container["readOnlyRootFilesystem"], true);
    assert_eq!(container["allowPrivilegeEscalation"], false);
    assert_eq!(container["capabilities"]["drop"][0], "ALL");
    let env = pod["containers"][0]["env"].as_array().unwrap();
    assert!(env.iter().any(|variable| variable["name"] == "QUORATE_IMAGE"));
    let trusted = env.iter().find(|variable| variable["name"] == "SSL_CERT_FILE").unwrap();
    assert_eq!(
        trusted["value"], "/dev/null",
        "the driver would trust every authority of the image beside the group's own"
    );
    assert_eq!(deployment["spec"]["replicas"], 2);
}

#[test]
fn a_workflow_runs_the_commands_of_the_quickstart() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let workflow = fs::read_to_string(root.join(".github/workflows/engine.yml")).unwrap();
    let (_, script) = workflow.split_once("bash -ex <(").unwrap();
    let (cut, _) = script.split_once(")\n").unwrap();
    let output = Command::new("sh").args(["-c", cut]).current_dir(root).output().unwrap();
    let lines = String::from_utf8(output.stdout).unwrap();
    assert!(lines.lines().count() >= 8, "{cut} finds {lines:?}");
    for line in lines.lines() {
        let words: Vec<&str> = line.split(' ').collect();
        assert!(["cargo", "cd", "kind", "kubectl"].contains(&words[0]), "{line}");
        let mut files =
            words.iter().filter(|word| word.ends_with(".yaml") && **word != "install.yaml");
        assert!(files.all(|file| root.join("deploy").join(file).exists()), "{line}");
    }
}
