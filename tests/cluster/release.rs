//! A release, as a new user tries it: with nothing but its folder, which `QUORATE_RELEASE` names.

use std::{env, fs};

use crate::install::try_the_readmes_manifest;
use crate::selftest::{Tester, steps};
use crate::shop::*;
use crate::support::*;

/// A copy of the folder, with the plugin unpacked and with the stand-in as the image of the small
/// example.
struct Folder(tempfile::TempDir);

impl Folder {
    fn new() -> Self {
        let folder = Self(tempfile::tempdir().unwrap());
        assert!(env::var_os("QUORATE_RELEASE").is_some(), "QUORATE_RELEASE names no folder");
        folder.run(
            "cp -r \"$QUORATE_RELEASE\"/* .; sha256sum --check SHA256SUMS; tar -xf \
             kubectl-quorate-linux-amd64.tar.gz",
        );
        let example = folder.0.path().join("examples/small.yaml");
        fs::write(&example, with_the_stand_in(&fs::read_to_string(&example).unwrap())).unwrap();
        folder
    }

    fn run(&self, lines: &str) -> String {
        shell(&format!("cd {}; PATH=$PWD:$PATH\n{lines}", self.0.path().display()))
    }

    /// Runs a command of the plugin for the group. Its answer has to fit on a screen, and to
    /// contain `wanted`.
    fn plugin(&self, arguments: &str, wanted: &str) {
        let said = self.run(&format!("kubectl quorate {arguments} -n {NAMESPACE}"));
        println!("$ kubectl quorate {arguments}\n{said}");
        assert!(
            said.contains(wanted) && said.lines().all(|line| line.chars().count() <= 80),
            "{said}"
        );
    }
}

#[test]
#[ignore = "needs the lab"]
fn a_newcomer_follows_the_readme_and_uses_the_plugin() {
    let (_, part) = include_str!("../../docs/guides/quickstart.md")
        .split_once("runs these lines -->\n```sh\n")
        .unwrap();
    let lines =
        part.lines().take_while(|line| *line != "```").filter(|line| line.starts_with("kubectl "));
    let lines: Vec<_> = lines.collect();
    remove(NAMESPACE, "--timeout=240s").unwrap();
    let (folder, namespace) = (Folder::new(), Namespace(NAMESPACE));
    let on_the_stand_in = "selftest --image lab.local/sqlservr:dev ";
    let said = folder.run(&lines.join("\n").replace("selftest ", on_the_stand_in));
    assert!(said.contains("PASSED."), "{said}");
    assert!(said.contains("can write") && said.contains("from orders-0 to orders-"), "{said}");
    assert!(
        folder.run("ldd kubectl-quorate").contains("libc.so"),
        "it looks names up as this machine does"
    );
    wait_for_condition(120, &["pod", "-n", NAMESPACE, "orders-0"], "Ready", "True");
    let primary = wait_for(120, "the group is safe again", &GROUP, |group| {
        let is_safe =
            ["Ready", "FailoverReady"].iter().all(|kind| condition(group, kind) == "True");
        is_safe.then(|| text(group, "/status/primary").to_owned())
    });
    for manager in ["kustomize-controller", "argocd-controller"] {
        // The exit code says whether there is a difference.
        folder
            .run(&format!("kubectl diff --server-side --field-manager {manager} -f install.yaml"));
        let again =
            format!("kubectl apply --server-side --field-manager {manager} -f examples/small.yaml");
        assert_eq!(folder.run(&format!("{again} -o jsonpath={{.metadata.generation}}")), "1");
    }
    folder.plugin("status orders", "orders: ready");
    folder.plugin("why orders", "orders: ready");
    folder.plugin("explain orders", &format!("primary {primary}"));
    folder.plugin("sql orders 'SELECT CAST(@@SERVERNAME AS varchar(20))'", &primary);
    folder.plugin("sql orders --read 'SELECT 6 * 7'", "42");
    folder.plugin("report orders --file report.tar", "no Secrets. Review");
    let report = folder.run("tar -xOf report.tar");
    assert!(
        report.contains("observation.json (") && report.contains("\"leading\""),
        "it has all its parts"
    );
    for (name, value) in secrets() {
        assert!(!report.contains(&value), "the report has {name}");
    }
    // The next test goes on with this group.
    std::mem::forget(namespace);
}

/// The passwords and keys in the Secrets of the group by their names, each one plain and in base64.
fn secrets() -> Vec<(String, String)> {
    let template = "{{range .items}}{{range $key, $value := \
                    .data}}{{$key}}={{$value}}|{{$key}}={{$value | base64decode}}|{{end}}{{end}}";
    let public = "--field-selector=metadata.name!=orders-certificates";
    let all = kubectl(&[
        "get",
        "secrets",
        "-n",
        NAMESPACE,
        public,
        "-o",
        &format!("go-template={template}"),
    ]);
    let all = all.split('|').filter_map(|entry| entry.split_once('='));
    let all = all.filter(|(name, value)| !name.ends_with(".crt") && !value.is_empty());
    // Of a key in a PEM file, one line is looked for.
    let all: Vec<_> = all
        .map(|(name, value)| (name.into(), value.lines().nth(2).unwrap_or(value).into()))
        .collect();
    assert!(all.len() >= 12, "four passwords and two keys");
    all
}

#[test]
#[ignore = "needs the lab"]
fn a_writer_notices_nothing_when_helm_installs_upgrades_and_removes_quorate() {
    let (folder, _namespace) = (Folder::new(), Namespace(NAMESPACE));
    folder.run(
        "kubectl apply --server-side -f install.yaml\nkubectl get namespace shop || kubectl \
         create namespace shop",
    );
    folder.run("kubectl apply -f examples/small.yaml");
    let before = (epoch(&wait_for_condition(180, &GROUP, "Ready", "True")), pods());
    let mut writer = Writer::start();
    let helm =
        |arguments: &str| folder.run(&format!("helm {arguments} --namespace {SYSTEM} --wait"));
    helm("install quorate quorate-*.tgz --take-ownership --force-conflicts");
    // Another build stands for the next version.
    helm(
        "upgrade quorate quorate-*.tgz --force-conflicts --set \
         image.repository=quorate,image.tag=dev",
    );
    wait_for(60, "the new operator leads", &["statefulset", "-n", NAMESPACE, "orders"], |set| {
        (text(set, "/spec/template/spec/initContainers/0/image") == "quorate:dev").then_some(())
    });
    folder.plugin("explain orders", "Healthy");
    helm("uninstall quorate");
    assert_eq!(kubectl(&["get", "deployments", "-n", SYSTEM, "-o", "name"]), "");
    writer.wait_for_more("writes without an operator");
    assert_eq!((epoch(&group()), pods()), before, "the group is there, and nothing has restarted");
    let report = writer.check("Helm", "orders");
    // The writer is killed at the end, perhaps before the answer to its last write.
    assert!(report["refused"] == 0 && report["unknown"].as_u64() <= Some(1), "{report}");
}

#[test]
#[ignore = "needs the lab"]
fn with_the_readmes_manifest_a_killed_primary_loses_no_row() {
    Folder::new().run("kubectl apply --server-side -f install.yaml");
    try_the_readmes_manifest();
}

/// The stand-in takes the better way wherever it has a choice.
#[test]
#[ignore = "needs the lab"]
fn the_admin_of_one_namespace_passes_every_step_of_the_selftest() {
    let folder = Folder::new();
    folder.run("kubectl apply --server-side -f install.yaml");
    let switches = ["routes_on_any_address", "seeds_encrypted"];
    let mut tester = Tester::new("canary-release", &switches.map(|name| (name, "1")), true);
    tester.plugin = folder.0.path().join("kubectl-quorate").display().to_string();
    let result = tester.run(&["--like=canary", "--full", "--image=lab.local/sqlservr:next"], 0, 20);
    assert_eq!(steps(&result, "Passed").len(), 15);
    let assumptions =
        ["ImagePrintsVersion", "RestoredCopiesJoin", "ListenerRoutes", "EncryptedDatabaseIsSeeded"];
    for assumption in assumptions {
        assert_eq!(result["assumptions"][assumption], true, "{assumption}");
    }
    tester.assert_empty_bucket();
}

#[test]
#[ignore = "needs the lab"]
fn the_questions_run_without_the_checkout() {
    let said = Folder::new().run(
        "tar -xf engine-questions-linux-amd64.tar.gz; cd engine; test -x ask.sh -a -f \
         ../azurite/server.js; ./questions 'sequence number at rest'",
    );
    assert!(said.contains("| yes |"), "{said}");
}
