//! `kubectl quorate selftest`, run outside the checkout by somebody who is only the admin of one
//! namespace.

use std::fs;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::{platforms::Quirk, support::*};

const IMAGE: &str = "lab.local/sqlservr:dev";
/// Every name of the user's has this word.
const CANARY: &str = "canary";
const KINDS: &str = "all,configmaps,secrets,pvc,pdb,endpointslices,ag,rup,failovers,backups";

pub(crate) struct Tester {
    namespace: Namespace,
    folder: tempfile::TempDir,
    /// The objects of the namespace before the test.
    before: String,
    pub(crate) plugin: String,
}

impl Tester {
    /// The namespace has a paused group with these switches of the stand-in.
    pub(crate) fn new(namespace: &'static str, switches: &[(&str, &str)], has_store: bool) -> Self {
        Self::with_spec(namespace, switches, has_store, json!({}))
    }

    /// The same with other fields in that group's spec.
    fn with_spec(
        namespace: &'static str,
        switches: &[(&str, &str)],
        has_store: bool,
        more: Value,
    ) -> Self {
        let namespace = Namespace::new(namespace);
        let name = namespace.0;
        kubectl(&[
            "create",
            "rolebinding",
            "admin",
            "--clusterrole=admin",
            "--user=tester",
            "-n",
            name,
        ]);
        let backup = has_store.then(|| {
            lab(&["store", name]);
            json!({ "store": crate::backup::store(None) })
        });
        let switches = switches.iter().map(|(name, value)| (format!("standin.{name}"), *value));
        let spec = json!({
            "acceptEula": true, "paused": true, "image": IMAGE, "synchronous": { "replicas": 3 },
            "storage": { "size": "1Gi" }, "databases": [{ "name": "canary_data" }],
            "resources": { "requests": { "cpu": "20m", "memory": "1Gi" }, "limits": { "cpu": "2", "memory": "3Gi" } },
            "pod": { "tolerations": [{ "key": "canary.example/pool", "operator": "Exists" }] },
            "configuration": Value::from_iter(switches), "backup": backup,
        });
        let metadata = json!({ "name": CANARY, "namespace": name });
        let group = json!({
            "apiVersion": "quorate.dev/v1alpha1", "kind": "AvailabilityGroup",
            "metadata": metadata, "spec": quorate::resources::merged(spec, more),
        });
        apply(&group.to_string());
        wait_until(30, "the namespace has its CA", || {
            try_kubectl(&["get", "configmap", "kube-root-ca.crt", "-n", name])
        });
        let folder = tempfile::tempdir().unwrap();
        let mut tester =
            Self { namespace, folder, before: String::new(), plugin: "kubectl-quorate".into() };
        tester.before = tester.objects();
        tester
    }

    fn objects(&self) -> String {
        kubectl(&["get", KINDS, "-n", self.namespace.0, "-o", "name"])
    }

    fn start(&self, options: &[&str]) -> Child {
        let log = fs::File::create(self.folder.path().join("log")).unwrap();
        let mut command = Command::new(&self.plugin);
        command.args(["selftest", "--as=tester", "-n", self.namespace.0]).args(options);
        command.args(["--file=result.json", "--junit=junit.xml"]).current_dir(self.folder.path());
        command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap()
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.folder.path().join(file)).unwrap_or_default()
    }

    fn wait_for_words(&self, words: &str) {
        wait_until(300, words, || {
            Some(self.read("log")).filter(|it| it.contains(words)).ok_or(self.read("log"))
        });
    }

    /// Waits for the end, which has to have this exit code and to leave nothing. Returns the file.
    fn finish(&self, mut run: Child, code: i32) -> Value {
        let status = run.wait().unwrap();
        println!("{}", self.read("log"));
        assert_eq!(status.code(), Some(code));
        assert_eq!(self.objects(), self.before, "nothing is left, and nothing else is gone");
        for file in ["result.json", "junit.xml"] {
            let text = self.read(file);
            for name in [CANARY, "lab.local", "s3.store", "shop-backups", "tester", "TheLab"] {
                let line = text.split(['\n', '\\']).find(|line| line.contains(name));
                assert_eq!(line, None, "{file} has {name}");
            }
        }
        serde_json::from_str(&self.read("result.json")).unwrap()
    }

    pub(crate) fn run(&self, options: &[&str], code: i32, minutes: u64) -> Value {
        let began = Instant::now();
        let result = self.finish(self.start(options), code);
        println!("the run took {:.0} s", began.elapsed().as_secs_f64());
        assert!(began.elapsed() < Duration::from_mins(minutes));
        result
    }

    pub(crate) fn assert_empty_bucket(&self) {
        let files = shell(&format!(
            "find ${{QUORATE_LAB_STATE:-/var/lib/quorate-lab}} -path '*/buckets/backups/{}/*' -type f",
            self.namespace.0
        ));
        assert_eq!(files, "");
    }
}

/// The steps that have this verdict.
pub(crate) fn steps<'a>(result: &'a Value, verdict: &str) -> Vec<&'a str> {
    let all = result["steps"].as_array().unwrap().iter();
    all.filter(|step| step["verdict"] == verdict).map(|step| text(step, "/step")).collect()
}

fn failure(result: &Value) -> (&str, &str) {
    let mut all = result["steps"].as_array().unwrap().iter();
    let failed = all.find(|step| step["verdict"] == "Failed").unwrap();
    assert!(result["report"].to_string().contains("reason: Scheduled"), "it has the report");
    (text(failed, "/step"), text(failed, "/cause"))
}

#[test]
#[ignore = "needs the lab"]
fn the_short_run_passes_and_removes_what_a_killed_one_has_left() {
    let tester = Tester::new("canary-short", &[], false);
    let options = ["--accept-eula", "--image", IMAGE, "--label=canary-team=canary-shop"];
    let mut killed = tester.start(&options);
    wait_until(60, "a volume", || {
        Some(()).filter(|()| tester.objects().contains("data-")).ok_or("")
    });
    let clean = ["quorate", "selftest", "--clean", "--as=tester", "-n", tester.namespace.0];
    kubectl(&clean);
    assert!(tester.objects().contains("data-"), "a run that goes on is left alone");
    killed.kill().and_then(|()| killed.wait()).unwrap();
    let result = tester.run(&options, 0, 5);
    assert_eq!(steps(&result, "Passed"), ["BringUp", "Switchover", "Crash", "Restart"]);
    for step in &result["steps"].as_array().unwrap()[1..] {
        assert!(step["writesStoppedSeconds"].as_f64() > Some(1.0) && step["missingRows"] == 0);
    }
    assert_eq!(result["engine"], "StandIn");
    assert_eq!(result["firstRoleAfterCrash"], "RESOLVING");
    assert_eq!(result["assumptions"]["PrimaryRestartsResolving"], true);
    assert!(text(&result, "/imageDigest").starts_with("sha256:") && result["report"].is_null());
    assert!(tester.read("junit.xml").contains(r#"failures="0" errors="0""#));
}

#[test]
#[ignore = "needs the lab"]
fn the_short_run_passes_however_a_commit_ends() {
    // The test above has the default, `warning-alone`.
    for ending in ["warning-then-kill", "shutdown-then-kill", "error-then-kill"] {
        let tester = Tester::new("canary-ending", &[("commit_ending", ending)], false);
        let result = tester.run(&["--like=canary"], 0, 5);
        assert_eq!(steps(&result, "Passed").len(), 4, "{ending}");
    }
}

#[test]
#[ignore = "needs the lab"]
fn a_group_on_standard_is_tested_as_a_basic_one() {
    let standard = json!({
        "edition": "Standard", "synchronous": { "replicas": 2 }, "configurationOnly": { "replicas": 1 },
    });
    let tester = Tester::with_spec("canary-basic", &[], true, standard);
    // The tag of the lab's image names no version, and a paused group reports none.
    let result = tester.run(&["--like=canary", "--full", "--edition=Standard"], 0, 15);
    assert_eq!(result["edition"], "Standard");
    assert!(tester.read("log").contains("needs licences"));
    let skipped = ["Update", "Restore", "FailedUpgrade", "Upgrade", "Routing", "EncryptedSeeding"];
    assert_eq!(steps(&result, "Skipped"), skipped);
    assert_eq!(steps(&result, "Passed").len(), 9);
}

/// The stand-in has its defaults, and the cluster has strict policies.
#[test]
#[ignore = "needs the lab"]
fn the_full_run_passes_and_notes_each_fallback() {
    let tester = Tester::new("canary-full", &[], true);
    let _quirk = Quirk::on("strict-policies");
    let options =
        ["--like=canary", "--full", "--image=lab.local/sqlservr:next", "--label=team=canary"];
    let result = tester.run(&options, 0, 20);
    assert_eq!(steps(&result, "Unsupported"), ["Routing", "EncryptedSeeding"]);
    assert_eq!(steps(&result, "Passed").len(), 13);
    assert_eq!(result["assumptions"]["RestoredCopiesJoin"], true);
    assert_eq!(result["version"], "16.0.4255.1");
    assert!(result["assumptions"]["FailoverWithStoppedEndpoint"].is_null(), "no step came by it");
    for fallback in ["EncryptedDatabaseIsSeeded", "ListenerRoutes"] {
        assert_eq!(result["assumptions"][fallback], false, "{fallback}");
    }
    tester.assert_empty_bucket();
}

#[test]
#[ignore = "needs the lab"]
fn a_restore_to_the_wrong_moment_fails() {
    let tester = Tester::new("canary-moment", &[("clock_ahead", "-8")], true);
    let run = tester.start(&["--like=canary", "--full"]);
    tester.wait_for_words("Backup ..");
    tester.wait_for_words("Import and cutover ..");
    shell(&format!("kill -INT {}", run.id()));
    let result = tester.finish(run, 3);
    assert_eq!(failure(&result), ("Restore", "WrongMoment"));
    assert_eq!(result["interrupted"], true);
    tester.assert_empty_bucket();
}

#[test]
#[ignore = "needs the lab"]
fn one_lost_commit_fails() {
    let tester = Tester::new("canary-loss", &[("loses_a_commit", "1")], false);
    let result = tester.run(&["--like=canary"], 3, 5);
    assert_eq!(failure(&result), ("Switchover", "RowsMissing"));
    assert!(tester.read("log").contains(" 1 of "));
    assert!(text(&result, "/steps/1/message").contains("as row 1 of its connection"));
    assert_eq!(result["steps"][2]["missingRows"], 1, "a fresh group loses one in the crash, too");
}

#[test]
#[ignore = "needs the lab"]
fn a_refused_promotion_fails_with_its_statement_and_hides_no_later_step() {
    let tester = Tester::new("canary-refusal", &[("refuses_failover", "1")], false);
    let result = tester.run(&["--like=canary", "--timeout=50s"], 3, 8);
    assert_eq!(failure(&result), ("Switchover", "Refused"));
    assert_eq!(steps(&result, "Failed"), ["Switchover", "Crash", "Restart"]);
    let failed = &result["steps"].as_array().unwrap()[1..];
    assert_ne!(failed[0]["group"], failed[1]["group"]);
    for step in failed {
        let group = text(step, "/group");
        let statement = format!("Statement: ALTER AVAILABILITY GROUP [{group}] FAILOVER;");
        let refused = step["refusedStatements"].to_string();
        assert!(refused.contains(&statement) && refused.contains("error 411"), "{refused}");
        assert!(step["errorLogs"][format!("{group}-0")].to_string().contains("SQL Server"));
        assert!(step["copies"][format!("{group}-1")].to_string().contains("ledger"), "{step}");
        assert!(result["report"][format!("{group}/group.yaml")].is_string());
    }
}

#[test]
#[ignore = "needs the lab"]
fn a_group_that_never_gets_ready_fails_and_ctrl_c_leaves_nothing() {
    let tester = Tester::new("canary-never", &[("seeding_takes", "99999999")], false);
    let result = tester.run(&["--like=canary", "--timeout=50s"], 3, 3);
    assert_eq!(failure(&result), ("BringUp", "TimedOut"));
    let run = tester.start(&["--like=canary"]);
    wait_until(60, "a volume", || {
        Some(()).filter(|()| tester.objects().contains("data-")).ok_or("")
    });
    shell(&format!("kill -INT {}", run.id()));
    assert_eq!(tester.finish(run, 1)["interrupted"], true);
}

#[test]
#[ignore = "needs the lab"]
fn a_crashed_primary_that_comes_back_as_one_fails() {
    let tester = Tester::new("canary-role", &[("restarts_as_primary", "1")], false);
    let run = tester.start(&["--like=canary"]);
    tester.wait_for_words("Restart of all pods ..");
    shell(&format!("kill -INT {}", run.id()));
    let result = tester.finish(run, 3);
    assert_eq!(failure(&result).0, "Crash");
    assert_eq!(result["firstRoleAfterCrash"], "PRIMARY");
    assert_eq!(result["assumptions"]["PrimaryRestartsResolving"], false);
}

#[test]
#[ignore = "needs the lab"]
fn a_quota_that_is_too_small_stops_it_before_anything_is_created() {
    let tester = Tester::new("canary-quota", &[], false);
    let name = tester.namespace.0;
    kubectl(&["create", "quota", "small", "-n", name, "--hard=requests.memory=2Gi"]);
    let quota = ["quota", "-n", name, "small"];
    wait_for(30, "the quota counts", &quota, |it| it.pointer("/status/used").map(drop));
    let result = tester.run(&["--like=canary"], 3, 1);
    assert!(result["checks"].as_array().unwrap().contains(&json!(["Quota", "Failed"])));
    assert_eq!(result["steps"], json!([]));
}

#[test]
#[ignore = "needs the lab"]
fn it_waits_while_a_person_stops_a_node() {
    let _healed = Healed;
    let tester = Tester::new("canary-stop", &[("failover_needs_endpoint", "1")], false);
    let run = tester.start(&["--like=canary", "--stop-node"]);
    tester.wait_for_words("Stop node ");
    let log = tester.read("log");
    let node = log.split_once("Stop node ").unwrap().1.split(' ').next().unwrap();
    node_off(node);
    tester.wait_for_words("again.");
    node_on(node);
    let result = tester.finish(run, 0);
    assert!(steps(&result, "Passed").contains(&"StoppedNode"));
    assert_eq!(result["assumptions"]["FailoverWithStoppedEndpoint"], false);
}
