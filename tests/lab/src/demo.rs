//! A demo on one screen: a group starts, loses its primary while a client writes, and is writable
//! again.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::sleep;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;

use crate::cargo::Profile;
use crate::error::{AtPath as _, Error, Result};
use crate::faults::{self, Blow};
use crate::layout::Layout;
use crate::product::{ORDERS, SHOP};
use crate::progress::Progress;
use crate::shell::{self, Look};
use crate::{cli, cluster, images, kubectl, parallel, product};

pub(crate) fn run(layout: &Layout, progress: Progress) -> Result<()> {
    begun(layout, progress, story)
}

/// Starts a cluster with Quorate and the example group, and then runs a demo on it.
pub(crate) fn begun(
    layout: &Layout,
    progress: Progress,
    story: impl FnOnce(&Layout, Progress) -> Result<()>,
) -> Result<()> {
    installed(layout, cluster::up, Profile::Unoptimized, progress, |layout, progress| {
        product::example(layout, "")?;
        progress.say("applied deploy/examples/three-synchronous.yaml; watching: kubectl get ag -w");
        story(layout, progress)
    })
}

/// Starts clusters with `up`, installs Quorate in them, and then runs a demo.
pub(crate) fn installed(
    layout: &Layout,
    up: impl FnOnce(&Layout, Progress) -> Result<()>,
    profile: Profile,
    progress: Progress,
    story: impl FnOnce(&Layout, Progress) -> Result<()>,
) -> Result<()> {
    cluster::must_be_root()?;
    let compile = || {
        // The cluster has time limits, and the compiler has none.
        parallel::take_only_idle_time();
        progress.say("compiling Quorate and the stand-in");
        images::workspace(profile, progress)
    };
    let ((), archives) = parallel::both(|| up(layout, progress), compile)?;
    archives.iter().try_for_each(|archive| cluster::load(layout, archive, progress))?;
    product::install(layout, progress)?;
    // An earlier demo may have left objects that are in the way. The old version of a successful
    // upgrade, for example, stays read-only for good.
    for layout in cluster::running(layout) {
        let earlier = kubectl::output(
            &layout,
            &["delete", "namespace", SHOP, "--ignore-not-found", "--timeout=120s"],
        )?;
        if !earlier.trim().is_empty() {
            progress.say(format!("removed namespace {SHOP} from an earlier demo"));
        }
    }
    let _ = fs::remove_file(ledger(layout));
    let outcome = story(layout, progress);
    if outcome.is_err() {
        eprintln!("the cluster is left running: cargo lab kubectl get ag,pods -A; cargo lab down");
    }
    outcome
}

fn story(layout: &Layout, progress: Progress) -> Result<()> {
    let summary = watched(layout, progress, lose_primary)?;
    println!();
    println!(
        "The primary's container was killed; the group was writable again after {:.1} s.",
        outage(&summary)
    );
    println!("Failover phases: {}.", parts(&product::group(layout)?));
    println!("{}", rows(&summary));
    println!("\nThe cluster is yours. Try:");
    println!("  cargo lab kubectl get ag -n {SHOP} -w           # and in another terminal:");
    println!(
        "  cargo lab node off n1                        # power off a node, then `node on n1`"
    );
    println!("  cargo lab kubectl describe ag {ORDERS} -n {SHOP}    # what happened, and why");
    println!("`cargo lab down --purge` removes it all.");
    Ok(())
}

/// Shows each change of the group while something happens to it.
pub(crate) fn watched<T>(
    layout: &Layout,
    progress: Progress,
    happens: impl FnOnce(&Layout, Progress) -> Result<T>,
) -> Result<T> {
    let mut watch = kubectl::command(layout)?;
    watch.args(["get", "availabilitygroups", "--namespace", SHOP, "--watch"]);
    let watch = watch.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn();
    let watch = watch.map_err(|error| Error::refused(format!("cannot watch: {error}")))?;
    let (watch, _) = shown(watch, progress, "  | ", 1);
    let outcome = happens(layout, progress);
    watch.end(Signal::KILL);
    outcome
}

/// The longest time in seconds without an acknowledged write, in the report of a writer.
pub(crate) fn outage(summary: &Value) -> f64 {
    let outages = summary.get("outages").and_then(Value::as_array).into_iter().flatten();
    outages.filter_map(|outage| outage.get("seconds")?.as_f64()).fold(0.0, f64::max)
}

/// A sentence about the rows in the report of a writer.
pub(crate) fn rows(summary: &Value) -> String {
    let count = |key: &str| summary.get(key).and_then(Value::as_u64).unwrap_or_default();
    let (acknowledged, refused, unknown) =
        (count("acknowledged"), count("refused"), count("unknown"));
    format!(
        "{acknowledged} rows were acknowledged, and none was lost. {refused} were refused, \
         {unknown} left in doubt."
    )
}

/// The parts of the last failover and their durations, from the status of the group.
pub(crate) fn parts(group: &Value) -> String {
    let steps = group
        .pointer("/status/lastFailover/steps")
        .and_then(Value::as_array)
        .cloned()
        .unwrap_or_default();
    let part = |step: &Value| {
        let name = step["name"].as_str().unwrap_or_default();
        format!("{name} {:.2} s", step["seconds"].as_f64().unwrap_or_default())
    };
    steps.iter().map(part).collect::<Vec<_>>().join(", ")
}

fn lose_primary(layout: &Layout, progress: Progress) -> Result<Value> {
    let primary = product::wait_for_group(layout, 180)?;
    progress.say(format!("the group is Ready; {primary} is the primary; a client begins to write"));
    while_writing(layout, progress, || {
        faults::strike(layout, SHOP, &primary, None, Blow::Kill)?;
        progress.say(format!("killed the container of {primary}"));
        sleep(Duration::from_secs(1));
        Ok(())
    })
}

/// Lets a client write before, while and after something happens. Returns its report.
pub(crate) fn while_writing(
    layout: &Layout,
    progress: Progress,
    happens: impl FnOnce() -> Result<()>,
) -> Result<Value> {
    write(layout, ORDERS, progress, |more_writes| {
        happens()?;
        more_writes()
    })?;
    check(layout, ORDERS)
}

/// Lets a client write to a group for some seconds, and while something happens. That gets a
/// function which waits for more writes.
pub(crate) fn write(
    layout: &Layout,
    group: &str,
    progress: Progress,
    happens: impl FnOnce(&dyn Fn() -> Result<()>) -> Result<()>,
) -> Result<()> {
    write_with(layout, client(layout, "writer", group, None)?, progress, happens)
}

/// The same with any `lab writer`.
pub(crate) fn write_with(
    layout: &Layout,
    client: Command,
    progress: Progress,
    happens: impl FnOnce(&dyn Fn() -> Result<()>) -> Result<()>,
) -> Result<()> {
    let mut command = with_ledger(layout, client);
    let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn();
    let child =
        child.map_err(|error| Error::refused(format!("cannot start the writer: {error}")))?;
    let (writer, acknowledged) = shown(child, progress, "  > ", 2);
    let more_writes = || {
        let from = acknowledged.load(Ordering::Relaxed);
        shell::wait_until(60, "writes", || {
            let now = acknowledged.load(Ordering::Relaxed);
            Ok(Look::when(now > from + 20, format!("{now} acknowledged")))
        })?;
        sleep(Duration::from_secs(3));
        Ok(())
    };
    let outcome = more_writes().and_then(|()| happens(&more_writes));
    writer.end(Signal::TERM);
    outcome
}

pub(crate) fn ledger(layout: &Layout) -> PathBuf {
    layout.lab().join("demo-ledger")
}

fn with_ledger(layout: &Layout, mut writer: Command) -> Command {
    writer.args(["--table", "demo", "--ledger"]).arg(ledger(layout));
    writer
}

/// `lab writer` or `lab sql`, as `sa` through a group's Service for writers. With its `address`, no
/// name is resolved.
pub(crate) fn client(
    layout: &Layout,
    verb: &str,
    group: &str,
    address: Option<&str>,
) -> Result<Command> {
    let program = std::env::current_exe().at(Path::new("/proc/self/exe"))?;
    let ca = layout.root().join(format!("{group}-ca.crt"));
    let text = kubectl::output(
        layout,
        &[
            "get",
            "configmap",
            "--namespace",
            SHOP,
            &format!("{group}-ca"),
            "--output=jsonpath={.data.ca\\.crt}",
        ],
    )?;
    // A client that has just been started may be reading it.
    if fs::read_to_string(&ca).ok().as_ref() != Some(&text) {
        fs::write(&ca, text).at(&ca)?;
    }
    let host = format!("{group}-rw.{SHOP}.svc.cluster.local");
    let mut command = cli::inside(layout, &[program.into_os_string(), verb.into()])?;
    command.args([
        "--host",
        address.unwrap_or(&host),
        "--server-name",
        &host,
        "--database",
        ORDERS,
    ]);
    command.arg("--ca").arg(ca).env("LAB_PASSWORD", password(layout, group)?);
    Ok(command)
}

fn password(layout: &Layout, group: &str) -> Result<String> {
    let secret = format!("{group}-admin");
    let template = "--output=go-template={{.data.password | base64decode}}";
    kubectl::output(layout, &["get", "secret", "--namespace", SHOP, &secret, template])
}

/// Compares the table with the ledger.
pub(crate) fn check(layout: &Layout, group: &str) -> Result<Value> {
    let mut writer = with_ledger(layout, client(layout, "writer", group, None)?);
    let text = shell::output(writer.arg("--check"))?;
    serde_json::from_str(&text)
        .map_err(|source| Error::Json { what: "the writer".to_owned(), source })
}

/// A program whose output is shown on the screen.
pub(crate) struct Shown {
    child: Child,
    reader: std::thread::JoinHandle<()>,
}

impl Shown {
    pub(crate) fn end(mut self, signal: Signal) {
        if let Ok(pid) = i32::try_from(self.child.id()) {
            shell::signal(pid, signal);
        }
        let _ = self.child.wait();
        let _ = self.reader.join();
    }
}

/// Shows every `nth` line of a program. If it is a writer, its lines also say how many rows were
/// acknowledged, and this number is returned.
pub(crate) fn shown(
    mut child: Child,
    progress: Progress,
    mark: &'static str,
    nth: usize,
) -> (Shown, std::sync::Arc<AtomicU64>) {
    let acknowledged = std::sync::Arc::new(AtomicU64::new(0));
    let (output, counter) = (child.stdout.take(), acknowledged.clone());
    let reader = std::thread::spawn(move || {
        let lines = output
            .into_iter()
            .flat_map(|output| BufReader::new(output).lines().map_while(std::result::Result::ok));
        let mut before = String::new();
        for (number, line) in lines.enumerate() {
            if let Some(total) = total(&line) {
                counter.store(total, Ordering::Relaxed);
            }
            // A row in which only the age has changed is not shown again.
            let news = line
                .rsplit_once(' ')
                .map_or(line.as_str(), |(row, _age)| row.trim_end())
                .to_owned();
            let shown = number % nth == 0 || line.contains("writable again");
            if shown && !line.starts_with('{') && news != before {
                before = news;
                let line = line.split_once(" s  ").map_or(line.as_str(), |(_, rest)| rest);
                progress.say(format!("{mark}{line}"));
            }
        }
    });
    (Shown { child, reader }, acknowledged)
}

/// The number before `in all` in a writer's line.
fn total(line: &str) -> Option<u64> {
    line.split_once(" in all")?.0.rsplit(' ').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_writers_line_tells_how_many_rows_it_has() {
        assert_eq!(
            total("    3.0 s  orders-0: 180 acknowledged in this second, 540 in all, 0 refused"),
            Some(540)
        );
        assert_eq!(total("orders  True  orders-0"), None);
    }
}
