//! The group on which the tests cause faults: its manifest, its status, and a client that writes
//! all the time and keeps a ledger.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::Duration;

use serde_json::Value;

use crate::support::*;

pub(crate) const NAMESPACE: &str = "shop";
pub(crate) const GROUP: [&str; 4] = ["availabilitygroup", "-n", NAMESPACE, "orders"];
pub(crate) const SYSTEM: &str = "quorate-system";
/// The longest allowed outage in seconds after the process of the primary ended. It is 6 s, or 9 s
/// under load, and a whole cluster on two cores is under load.
pub(crate) const KILLED_LIMIT: f64 = 9.0;
/// The longest allowed outage in seconds if the primary is silent. It contains 10 s of session
/// timeout, 3 s of `suspectAfterSeconds`, and what SQL Server needs for the rest.
pub(crate) const SILENT_LIMIT: f64 = 30.0;
/// The longest allowed outage in seconds of a planned switchover. It is 4 s, and 1 s more because
/// of the load.
pub(crate) const PLANNED_LIMIT: f64 = 5.0;
/// If the leading operator is gone, another one leads only after the Lease has expired.
pub(crate) const LEASE: f64 = quorate::leader::rules::LONG.lease.as_secs_f64();

/// The login of an application, and its password.
pub(crate) const APPLICATION: (&str, &str) = ("shop", "Shop-4711-lab");

/// A shipped example with the stand-in as image, and with so little CPU that the pods fit on the
/// lab.
pub(crate) fn with_the_stand_in(example: &str) -> String {
    let images = example
        .split([' ', '\n', ',', '}'])
        .filter(|word| word.starts_with("mcr.microsoft.com/mssql/server:"));
    let example = images.fold(example.to_owned(), |example, image| {
        example.replace(image, "lab.local/sqlservr:dev")
    });
    example
        .replace("requests: {cpu: \"2\", ", "requests: {cpu: 50m, ")
        .replace("limits: {cpu: \"2\", ", "limits: {")
}

pub(crate) fn manifest() -> String {
    let (login, password) = APPLICATION;
    let secret = format!(
        "{{apiVersion: v1, kind: Secret, metadata: {{name: shop-db, namespace: {NAMESPACE}}}, \
         stringData: {{password: {password}}}}}"
    );
    let logins = format!(
        "  logins: [{{name: {login}, passwordSecret: {{name: shop-db, key: password}}, databases: \
         [{{name: orders, roles: [db_datareader]}}]}}]"
    );
    let group = with_the_stand_in(include_str!("../../deploy/examples/three-synchronous.yaml"));
    // Tests add replicas and drain nodes, and the lab has only three.
    let group = group.replace("  pod: {requireSpread: true}\n", "");
    // By default a failover has to wait until the previous one is a minute ago. A test does not
    // wait for that of the test before.
    let failover = "  failover: {minimumIntervalSeconds: 0}";
    format!("{secret}\n---\n{}\n{logins}\n{failover}\n", group.trim_end())
}

/// The namespace of the group. If a test passes, the namespace stays for the next one.
pub(crate) struct Shop(Option<Namespace>);

impl From<Namespace> for Shop {
    fn from(namespace: Namespace) -> Self {
        Self(Some(namespace))
    }
}

impl Drop for Shop {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            std::mem::forget(self.0.take());
        }
    }
}

/// A group that is Ready, and its primary.
///
/// If the group of the previous test is Ready, this test uses it again. A real group also has more
/// than one fault in its time.
pub(crate) fn ready_group() -> (Shop, Healed, String) {
    if !try_group().is_ok_and(|group| condition(&group, "Ready") == "True" && !has_sidecars(&group))
    {
        return new_group();
    }
    sql("orders", "DROP TABLE IF EXISTS dbo.ledger");
    kubectl(&["delete", "failovers", "--all", "-n", NAMESPACE]);
    applied(Namespace(NAMESPACE))
}

/// The same with a new group.
pub(crate) fn new_group() -> (Shop, Healed, String) {
    applied(Namespace::new(NAMESPACE))
}

fn applied(namespace: Namespace) -> (Shop, Healed, String) {
    let guards = (Shop::from(namespace), Healed);
    apply(&manifest());
    let group = wait_for_condition(180, &GROUP, "Ready", "True");
    let primary = text(&group, "/status/primary").to_owned();
    (guards.0, guards.1, primary)
}

pub(crate) fn try_group() -> Result<Value, String> {
    try_kubectl_json(&[&["get"], GROUP.as_slice()].concat())
}

pub(crate) fn group() -> Value {
    try_group().unwrap_or_else(|error| panic!("{error}"))
}

/// The pods by name with their UIDs. A re-created pod would have another UID.
pub(crate) fn pods() -> BTreeMap<String, String> {
    let pods = kubectl_json(&["get", "pods", "-n", NAMESPACE, "-l", "quorate.dev/group=orders"]);
    let pods = pods["items"].as_array().unwrap().iter();
    pods.map(|pod| (text(pod, "/metadata/name").to_owned(), text(pod, "/metadata/uid").to_owned()))
        .collect()
}

/// Tells the group of [`crate::applications`] from the usual one.
pub(crate) fn has_sidecars(group: &Value) -> bool {
    group.pointer("/spec/pod/sidecars").is_some()
}

pub(crate) fn epoch(group: &Value) -> u64 {
    group.pointer("/status/election/epoch").and_then(Value::as_u64).unwrap_or_default()
}

pub(crate) fn password() -> String {
    password_of((NAMESPACE, "orders"))
}

/// The password of `sa` in a group.
pub(crate) fn password_of((namespace, group): (&str, &str)) -> String {
    let template = "go-template={{.data.password | base64decode}}";
    kubectl(&["get", "secret", "-n", namespace, &format!("{group}-admin"), "-o", template])
}

/// The host name of a group's Service for writers.
pub(crate) fn host((namespace, group): (&str, &str)) -> String {
    format!("{group}-rw.{namespace}.svc.cluster.local")
}

/// Runs one batch as `sa` on the primary, through the Service. Returns each row as a JSON array.
pub(crate) fn sql(database: &str, batch: &str) -> String {
    sql_as(("sa", &password()), database, batch)
}

pub(crate) fn sql_as(login: (&str, &str), database: &str, batch: &str) -> String {
    try_sql_as(login, database, batch).unwrap_or_else(|error| panic!("{batch}: {error}"))
}

/// Returns the rows, or the text of the error.
pub(crate) fn try_sql_as(
    login: (&str, &str),
    database: &str,
    batch: &str,
) -> Result<String, String> {
    try_sql_at(&host((NAMESPACE, "orders")), login, database, batch)
}

/// The same on any host of the cluster.
pub(crate) fn try_sql_at(
    host: &str,
    (user, password): (&str, &str),
    database: &str,
    batch: &str,
) -> Result<String, String> {
    let mut command = Command::new("lab");
    command
        .args(["sql", "--host", host, "--user", user, "--database", database, batch])
        .env("LAB_PASSWORD", password);
    let output = command.output().unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

/// A client that writes all the time.
pub(crate) struct Writer {
    child: Child,
    ledger: PathBuf,
    directory: tempfile::TempDir,
    /// The table into which it writes.
    table: &'static str,
}

impl Writer {
    /// The command that starts a writer in database `orders` of a group.
    fn command(directory: &tempfile::TempDir, group: (&str, &str)) -> Command {
        let ca = directory.path().join("ca.pem");
        let authority = format!("{}-ca", group.1);
        let pem = kubectl(&[
            "get",
            "configmap",
            "-n",
            group.0,
            &authority,
            "-o",
            "jsonpath={.data.ca\\.crt}",
        ]);
        std::fs::write(&ca, pem).unwrap();
        let mut command = Command::new("lab");
        command.args(["writer", "--host", &host(group), "--database", "orders"]);
        command.arg("--ca").arg(ca);
        command.env("LAB_PASSWORD", password_of(group));
        command
    }

    pub(crate) fn start() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let ledger = directory.path().join("ledger");
        let mut command = Self::command(&directory, (NAMESPACE, "orders"));
        let child = command.arg("--ledger").arg(&ledger).stdout(Stdio::null()).spawn().unwrap();
        let writer = Self { child, ledger, directory, table: "ledger" };
        writer.wait_for_more("the first writes");
        writer
    }

    /// Starts `lab writer` with the server that the command names, and does not wait for a write.
    pub(crate) fn spawn(mut command: Command, table: &'static str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let ledger = directory.path().join("ledger");
        let child = command
            .args(["--table", table, "--ledger"])
            .arg(&ledger)
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        Self { child, ledger, directory, table }
    }

    /// Starts a user of the application who orders all the time. The orders begin to succeed when
    /// the traffic Service exists.
    pub(crate) fn user() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let ledger = directory.path().join("ledger");
        let mut command = Command::new("lab");
        command.args(["visit", "--pause", "20", "--ledger"]).arg(&ledger);
        let child = command
            .arg(format!("shop.{NAMESPACE}.svc.cluster.local:80"))
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        Self { child, ledger, directory, table: "sale" }
    }

    pub(crate) fn acknowledged(&self) -> usize {
        self.answers().iter().filter(|(outcome, ..)| outcome == "acknowledged").count()
    }

    /// All answers in their order: the outcome, the time in seconds, and the text.
    pub(crate) fn answers(&self) -> Vec<(String, f64, String)> {
        let text = std::fs::read_to_string(&self.ledger).unwrap_or_default();
        let line = |line: &str| {
            let mut words = line.splitn(4, ' ');
            let (outcome, at) =
                (words.next()?.to_owned(), words.nth(1)?.parse::<f64>().ok()? / 1e6);
            Some((outcome, at, words.next().unwrap_or_default().to_owned()))
        };
        text.lines().filter(|text| !text.starts_with("sent")).filter_map(line).collect()
    }

    /// Which versions served this user, and the longest time without a page since the first one.
    pub(crate) fn served(&self) -> Served {
        let answers = self.answers();
        let by = |said: &str| said.split(' ').next().unwrap_or_default().to_owned();
        let mut versions: Vec<_> = answers
            .iter()
            .filter(|(outcome, ..)| outcome == "acknowledged")
            .map(|(_, _, said)| by(said))
            .collect();
        versions.dedup();
        let pages: Vec<_> = answers
            .iter()
            .filter(|(outcome, ..)| outcome != "unknown")
            .map(|(_, at, _)| *at)
            .collect();
        let gaps = pages.windows(2).map(|pair| (pair[1] - pair[0], pair[0]));
        let (gap, from) = gaps.max_by(|a, b| a.0.total_cmp(&b.0)).unwrap_or_default();
        let missed = answers.iter().filter(|(_, at, _)| (from..from + gap).contains(at)).skip(1);
        let instead = missed.map(|(_, at, said)| format!("{:.2} s: {said}", at - from)).collect();
        Served { versions, gap, instead }
    }

    pub(crate) fn wait_for_more(&self, what: &str) {
        let before = self.acknowledged();
        wait_until(60, what, || match self.acknowledged() {
            now if now > before + 20 => Ok(()),
            now => Err(format!("{} more", now - before)),
        });
    }

    /// Stops the writer and compares the table with the ledger. Returns the longest outage in
    /// seconds.
    pub(crate) fn finish(mut self, fault: &str) -> f64 {
        sleep(Duration::from_secs(1));
        let report = self.check(fault, "orders");
        let longest = longest_outage(&report);
        println!(
            "outage after {fault}: {longest:.2} s{}; gaps: {}; {} acknowledged, none lost, {} \
             refused, {} unknown",
            parts(&group()),
            report["outages"].as_array().map_or(0, Vec::len),
            report["acknowledged"],
            report["refused"],
            report["unknown"],
        );
        longest
    }

    /// Stops the writer and checks that the table in a group has every acknowledged row.
    pub(crate) fn check(&mut self, what: &str, group: &str) -> Value {
        self.check_in(what, (NAMESPACE, group))
    }

    /// The same for a group in any namespace.
    pub(crate) fn check_in(&mut self, what: &str, group: (&str, &str)) -> Value {
        self.check_with(what, group, &[])
    }

    /// The same with more options of `lab writer --check`.
    pub(crate) fn check_with(
        &mut self,
        what: &str,
        group: (&str, &str),
        options: &[&str],
    ) -> Value {
        self.stop();
        self.compare(Self::command(&self.directory, group), options).unwrap_or_else(|said| {
            panic!("{what}: the ledger and the table of {group:?} differ: {said}")
        })
    }

    pub(crate) fn stop(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// Compares the ledger with the table on the server that a command `lab writer` names. Returns
    /// the report, or what is wrong.
    pub(crate) fn compare(&self, mut command: Command, options: &[&str]) -> Result<Value, String> {
        command.args(["--table", self.table, "--check", "--ledger"]).arg(&self.ledger);
        let output = command.args(options).output().unwrap();
        let said = String::from_utf8_lossy(&output.stdout).into_owned()
            + &String::from_utf8_lossy(&output.stderr);
        if output.status.success() {
            Ok(serde_json::from_slice(&output.stdout).unwrap())
        } else {
            Err(said)
        }
    }
}

/// How the application served a user.
pub(crate) struct Served {
    /// The versions of the application that took orders, in their order.
    pub(crate) versions: Vec<String>,
    /// The longest time in seconds without a readable page.
    pub(crate) gap: f64,
    /// What the user got instead of a page in that time.
    pub(crate) instead: Vec<String>,
}

/// The longest time in seconds between two acknowledgements in the report of a writer. Less than
/// half a second counts as 0.
pub(crate) fn longest_outage(report: &Value) -> f64 {
    let outages = report["outages"].as_array().map_or([].as_slice(), Vec::as_slice);
    outages.iter().filter_map(|gap| gap["seconds"].as_f64()).fold(0.0, f64::max)
}

/// The parts of the last failover, as the status of the group reports them.
pub(crate) fn parts(group: &Value) -> String {
    let steps = group
        .pointer("/status/lastFailover/steps")
        .and_then(Value::as_array)
        .cloned()
        .unwrap_or_default();
    let part = |step: &Value| {
        format!("{} {:.2} s", text(step, "/name"), step["seconds"].as_f64().unwrap_or_default())
    };
    let parts: Vec<_> = steps.iter().map(part).collect();
    if parts.is_empty() { String::new() } else { format!(", of it {}", parts.join(", ")) }
}

impl Drop for Writer {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

pub(crate) fn patch(spec: &str) {
    let patch = format!("{{\"spec\":{spec}}}");
    kubectl(&[&["patch", "--type=merge", "--patch", &patch], GROUP.as_slice()].concat());
}

/// Pauses or resumes the operator for this group, as users do before they work on an instance
/// themselves.
pub(crate) fn pause(paused: bool) {
    patch(&format!("{{\"paused\":{paused}}}"));
    let is_paused = |group: &Value| text(group, "/status/conditions/0/reason") == "Paused";
    let what = if paused { "paused" } else { "no longer paused" };
    wait_for(30, what, &GROUP, |group| (is_paused(group) == paused).then_some(()));
}

/// Leaves the CPU to a switchover that has just begun. Every program that a test starts would take
/// a good part of it.
pub(crate) fn undisturbed() {
    sleep(Duration::from_secs(4));
}

pub(crate) fn wait_for_another_primary(than: &str) -> String {
    wait_for(60, "another primary", &GROUP, |group| {
        Some(text(group, "/status/primary").to_owned())
            .filter(|primary| !primary.is_empty() && primary != than)
    })
}

/// Kills the primary, and checks that its successor has every acknowledged row. Returns the killed
/// pod.
pub(crate) fn kill_the_primary(writer: Writer) -> String {
    let group = wait_for_condition(120, &GROUP, "FailoverReady", "True");
    let primary = text(&group, "/status/primary");
    fault("kill", NAMESPACE, primary);
    wait_for_another_primary(primary);
    writer.wait_for_more("writes on the new primary");
    writer.finish("a killed primary");
    primary.to_owned()
}

/// The name of the pod in which the leading operator runs.
pub(crate) fn leader() -> String {
    let leases = kubectl_json(&["get", "leases", "-n", SYSTEM]);
    let holder = text(&leases, "/items/0/spec/holderIdentity").to_owned();
    let pods = kubectl_json(&["get", "pods", "-n", SYSTEM]);
    let mut names =
        pods["items"].as_array().unwrap().iter().map(|pod| text(pod, "/metadata/name").to_owned());
    names.find(|name| holder.contains(name)).unwrap_or_else(|| panic!("who is {holder}?"))
}

pub(crate) fn node_of(namespace: &str, pod: &str) -> String {
    text(&kubectl_json(&["get", "pod", "-n", namespace, pod]), "/spec/nodeName").to_owned()
}

/// Takes the operator of a region away, and brings it back at the end, even if the test fails.
pub(crate) struct Away(&'static str, String);

impl Away {
    fn operator(region: &str, arguments: &[&str]) -> String {
        kubectl(&[arguments, &["--context", region, "-n", SYSTEM]].concat())
    }

    /// An empty name stands for the current cluster.
    pub(crate) fn new(region: &'static str) -> Self {
        let replicas = Self::operator(
            region,
            &["get", "deployment/quorate", "--output=jsonpath={.spec.replicas}"],
        );
        Self::operator(region, &["scale", "deployment/quorate", "--replicas=0"]);
        Self::operator(
            region,
            &["wait", "pods", "--selector=app.kubernetes.io/name=quorate", "--for=delete"],
        );
        Self(region, replicas)
    }
}

impl Drop for Away {
    fn drop(&mut self) {
        Self::operator(self.0, &["scale", "deployment/quorate", "--replicas", &self.1]);
    }
}
