//! Helpers for kubectl, faults and waiting. Each of them fails with what it has observed.

use std::fmt::Debug;
use std::io::{BufReader, Write as _};
use std::process::{Child, Command, Output, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::Value;

const SHORTEST_PAUSE: Duration = Duration::from_millis(50);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Runs the program `lab`, which `cargo lab exec` puts on the path.
pub(crate) fn lab(arguments: &[&str]) -> String {
    assert!(std::env::var_os("QUORATE_LAB").is_some(), "run this on the lab: cargo lab test");
    succeed(Command::new("lab").args(arguments), None)
}

pub(crate) fn kubectl(arguments: &[&str]) -> String {
    succeed(Command::new("kubectl").args(arguments), None)
}

/// Returns the output, or the text of the error.
pub(crate) fn try_kubectl(arguments: &[&str]) -> Result<String, String> {
    attempt(Command::new("kubectl").args(arguments), None)
}

pub(crate) fn kubectl_json(arguments: &[&str]) -> Value {
    let text = kubectl(&[arguments, &["--output=json"]].concat());
    serde_json::from_str(&text)
        .unwrap_or_else(|error| panic!("kubectl {arguments:?} answered {text}: {error}"))
}

pub(crate) fn try_kubectl_json(arguments: &[&str]) -> Result<Value, String> {
    let text = try_kubectl(&[arguments, &["--output=json"]].concat())?;
    serde_json::from_str(&text).map_err(|error| format!("{text}: {error}"))
}

pub(crate) fn apply(manifest: &str) {
    succeed(Command::new("kubectl").args(["apply", "--filename=-"]), Some(manifest));
}

/// Creates objects that do not exist yet. This costs the client and the server less than an apply.
pub(crate) fn create(manifest: &str) {
    succeed(
        Command::new("kubectl").args(["create", "--filename=-", "--output=name"]),
        Some(manifest),
    );
}

/// Like [`apply`], for manifests that the API server may refuse.
pub(crate) fn try_apply(manifest: &str) -> Result<String, String> {
    attempt(Command::new("kubectl").args(["apply", "--filename=-"]), Some(manifest))
}

/// The same as another user. `options` are options of `kubectl apply`.
pub(crate) fn try_apply_as(user: &str, options: &[&str], manifest: &str) -> Result<String, String> {
    let mut command = Command::new("kubectl");
    command
        .args(["apply", "--server-side", "--force-conflicts", "--filename=-", "--as", user])
        .args(options);
    attempt(&mut command, Some(manifest))
}

/// Runs lines of a shell script in the root of the repository. It fails at the first command that
/// does.
pub(crate) fn shell(lines: &str) -> String {
    succeed(Command::new("sh").args(["-ec", lines]).current_dir(env!("CARGO_MANIFEST_DIR")), None)
}

pub(crate) fn succeed(command: &mut Command, input: Option<&str>) -> String {
    attempt(command, input).unwrap_or_else(|error| panic!("{command:?}: {error}"))
}

pub(crate) fn attempt(command: &mut Command, input: Option<&str>) -> Result<String, String> {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().map_err(|error| error.to_string())?;
    let mut stdin = child.stdin.take().unwrap();
    // A program that does not read its input has not failed for that reason.
    let _ = stdin.write_all(input.unwrap_or_default().as_bytes());
    drop(stdin);
    let Output { status, stdout, stderr } =
        child.wait_with_output().map_err(|error| error.to_string())?;
    let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
    if status.success() {
        Ok(text(stdout))
    } else {
        Err(format!("{}{}", text(stdout), text(stderr)).trim().to_owned())
    }
}

/// Calls `look` until it returns a value. After `seconds` it fails with the last `Err`.
///
/// A look usually starts a program. The pauses grow to a second, so that the processors are left to
/// the cluster.
pub(crate) fn wait_until<T, E: Debug>(
    seconds: u64,
    what: &str,
    mut look: impl FnMut() -> Result<T, E>,
) -> T {
    let began = Instant::now();
    loop {
        match look() {
            Ok(value) => {
                println!("{:>6.1} s  {what}", began.elapsed().as_secs_f64());
                return value;
            }
            Err(seen) if began.elapsed() > Duration::from_secs(seconds) => {
                panic!("not within {seconds} s: {what}; last seen: {seen:?}")
            }
            Err(_) => {
                let pause = (began.elapsed() / 4).clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
                let left = Duration::from_secs(seconds).saturating_sub(began.elapsed());
                sleep(pause.min(left));
            }
        }
    }
}

/// Waits until `look` finds what it wants in an object. After `seconds` it fails with the last
/// status.
///
/// It uses a watch. A program that is started again and again would take CPU from the processes
/// whose time is measured.
pub(crate) fn wait_for<T>(
    seconds: u64,
    what: &str,
    object: &[&str],
    mut look: impl FnMut(&Value) -> Option<T>,
) -> T {
    let began = Instant::now();
    let mut seen = Value::Null;
    loop {
        let left = seconds.saturating_sub(began.elapsed().as_secs());
        assert!(left > 0, "not within {seconds} s: {what}; last seen: {}", seen["status"]);
        for now in watch(object, left).states() {
            if let Some(found) = look(&now) {
                println!("{:>6.1} s  {what}", began.elapsed().as_secs_f64());
                return found;
            }
            seen = now;
        }
        // The object does not exist yet, or the API server is down.
        sleep(Duration::from_millis(200));
    }
}

/// A running `kubectl get --watch`. It ends when this value is dropped.
pub(crate) struct Watch(Child);

/// Watches one object, whose name is the last part of `object`.
///
/// The command asks for a list with one item. If it asked for a single object, kubectl would leave
/// out the changes from before the watch began.
pub(crate) fn watch(object: &[&str], seconds: u64) -> Watch {
    let (name, kind) = object.split_last().unwrap();
    let mut command = Command::new("kubectl");
    command.args(["get", "--watch", "--output=json", &format!("--request-timeout={seconds}s")]);
    command.args(kind).arg(format!("--field-selector=metadata.name={name}"));
    Watch(
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap(),
    )
}

impl Watch {
    /// The object as it is now, then its state after each change.
    fn states(&mut self) -> impl Iterator<Item = Value> {
        let output = BufReader::new(self.0.stdout.take().unwrap());
        serde_json::Deserializer::from_reader(output).into_iter().map_while(Result::ok)
    }

    /// Ends the watch, and returns every state that it has seen.
    pub(crate) fn finish(mut self) -> Vec<Value> {
        self.0.kill().unwrap();
        self.states().collect()
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub(crate) fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

/// The status of a condition: `True`, `False`, `Unknown`, or empty.
pub(crate) fn condition<'a>(object: &'a Value, kind: &str) -> &'a str {
    of_condition(object, kind, "/status")
}

/// The reason of a condition, or empty.
pub(crate) fn reason<'a>(object: &'a Value, kind: &str) -> &'a str {
    of_condition(object, kind, "/reason")
}

fn of_condition<'a>(object: &'a Value, kind: &str, pointer: &str) -> &'a str {
    let list = object.pointer("/status/conditions").and_then(Value::as_array);
    let found = list.and_then(|list| list.iter().find(|condition| condition["type"] == kind));
    found.map_or("", |condition| text(condition, pointer))
}

pub(crate) fn wait_for_condition(seconds: u64, object: &[&str], kind: &str, status: &str) -> Value {
    let what = format!("{} {kind}={status}", object.join(" "));
    wait_for(seconds, &what, object, |now| (condition(now, kind) == status).then(|| now.clone()))
}

/// A namespace that is removed at the end of the test, even if the test fails.
pub(crate) struct Namespace(pub(crate) &'static str);

impl Namespace {
    /// The namespace enforces the Pod Security Standard `restricted`, as a careful administrator
    /// would.
    pub(crate) fn new(name: &'static str) -> Self {
        let began = Instant::now();
        if !remove(name, "--timeout=240s").unwrap().is_empty() {
            println!("{:>6.1} s  {name} is gone", began.elapsed().as_secs_f64());
        }
        apply(&format!(
            "{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}, labels: \
             {{pod-security.kubernetes.io/enforce: restricted}}}}}}"
        ));
        Self(name)
    }
}

/// Removes a namespace in the order that takes the least time: whatever creates pods, then the
/// pods, then their claims.
///
/// Kubernetes looks at a namespace again only 15 s after it has found a claim there, and 61 s after
/// it has found a pod that may take 120 s to end. The pods do not go together with their owners,
/// because each would then use the 20 s in which the operator moves a primary.
pub(crate) fn remove(namespace: &str, wait: &str) -> Result<String, String> {
    remove_with(try_kubectl, namespace, wait)
}

/// The same with a kubectl for another cluster.
pub(crate) fn remove_with(
    try_kubectl: impl Fn(&[&str]) -> Result<String, String>,
    namespace: &str,
    wait: &str,
) -> Result<String, String> {
    let found = try_kubectl(&["get", "namespace", namespace, "--ignore-not-found"]);
    if found.as_ref().is_ok_and(String::is_empty) {
        return found;
    }
    for makers in ["availabilitygroups", "statefulsets,deployments,replicasets,jobs"] {
        let _ = try_kubectl(&[
            "delete",
            makers,
            "--all",
            "-n",
            namespace,
            "--cascade=orphan",
            "--timeout=60s",
        ]);
    }
    for left in ["pods", "persistentvolumeclaims"] {
        let _ = try_kubectl(&[
            "delete",
            left,
            "--all",
            "-n",
            namespace,
            "--grace-period=1",
            "--timeout=60s",
        ]);
    }
    try_kubectl(&["delete", "namespace", namespace, "--ignore-not-found", wait])
}

impl Drop for Namespace {
    fn drop(&mut self) {
        if std::thread::panicking() {
            // This is what a reader of the log wants to know first.
            for kind in ["pods", "events", "availabilitygroups"] {
                println!(
                    "{}",
                    try_kubectl(&["get", kind, "-n", self.0, "-o", "wide"])
                        .unwrap_or_else(|error| error)
                );
            }
            let logs =
                ["logs", "-n", self.0, "--selector=quorate.dev/group", "--prefix", "--tail=30"];
            println!("{}", try_kubectl(&logs).unwrap_or_else(|error| error));
        }
        let _ = remove(self.0, "--wait=false");
    }
}

/// Ends all faults at the end of the test, even if the test fails.
pub(crate) struct Healed;

impl Drop for Healed {
    fn drop(&mut self) {
        let _ = try_kubectl(&["uncordon", "--selector=kubernetes.io/hostname"]);
        // Only tests in the east cut paths and take the power from nodes, and one of them may be
        // running.
        if std::env::var("QUORATE_LAB_REGION").is_ok_and(|region| region == "west") {
            return;
        }
        for arguments in
            [["heal", "", ""], ["node", "on", "n1"], ["node", "on", "n2"], ["node", "on", "n3"]]
        {
            let arguments = arguments.iter().filter(|argument| !argument.is_empty());
            let _ = attempt(Command::new("lab").args(arguments), None);
        }
    }
}

pub(crate) fn fault(kind: &str, namespace: &str, pod: &str) {
    lab(&["fault", kind, pod, "--namespace", namespace]);
}

pub(crate) fn node_off(node: &str) {
    lab(&["node", "off", node]);
}

pub(crate) fn node_on(node: &str) {
    lab(&["node", "on", node]);
}
