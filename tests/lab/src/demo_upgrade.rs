//! A demo on one screen: a new version of an application and its database is prepared beside the
//! old one, and users are switched to it.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, OnceLock};
use std::thread::{self, sleep};
use std::time::Duration;

use jiff::Timestamp;
use rustix::process::Signal;
use serde_json::Value;

use crate::bench::writes::Writes;
use crate::demo::{begun, shown};
use crate::demo_region::wait;
use crate::error::{Error, Result};
use crate::layout::Layout;
use crate::product::{ORDERS, SHOP};
use crate::progress::Progress;
use crate::shell::{self, Look};
use crate::{cli, demo, kubectl, product};

/// Names of the upgrade, of the stage's group, and of the Service that users reach.
const UPGRADE: &str = "shop-v2";
const STAGE: &str = "orders-v2";
const FRONT: &str = "shop";
/// Seconds after the switch within which every client is on the new version.
const MOVED_WITHIN: f64 = 10.0;

pub(crate) fn run(layout: &Layout, progress: Progress) -> Result<()> {
    begun(layout, progress, |layout, progress| {
        product::wait_for_group(layout, 180)?;
        kubectl::apply(layout, &application("v1", ORDERS))?;
        progress.say("the group is Ready; the old version of the shop is deployed");
        kubectl::apply(layout, &product::upgrade()?)?;
        kubectl::apply(layout, &application("v2", STAGE))?;
        progress.say(
            "applied deploy/examples/staged-upgrade.yaml and the new version; watching: kubectl \
             get rup -w",
        );
        story(layout, progress)
    })
}

fn story(layout: &Layout, progress: Progress) -> Result<()> {
    let failed = |what: &str| {
        let what = what.to_owned();
        move |error| Error::refused(format!("cannot {what}: {error}"))
    };
    wait(layout, &format!("availabilitygroup/{STAGE}"), "jsonpath={.status.primary}")?;
    let worker = Writes::of_worker(layout, STAGE)?;
    progress.say("the new version's background worker now keeps trying to write to the stage");
    let mut watch = kubectl::command(layout)?;
    watch.args(["get", "rollingupgrades", "--namespace", SHOP, "--watch"]);
    let watch = watch.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn();
    let (watch, _) = shown(watch.map_err(failed("watch"))?, progress, "  | ", 1);
    let program = std::env::current_exe().map_err(failed("find this program"))?.into_os_string();
    let page = format!("{FRONT}.{SHOP}.svc.cluster.local:80");
    let outcome: Result<_> = (|| {
        reaches(layout, UPGRADE, &["ReadyForUpgrade"])?;
        let visit =
            cli::inside(layout, &[program, "visit".into(), "--keep-alive".into(), page.into()])?;
        let visitor =
            Client::start("the visitor with a kept-alive connection", visit, "v2 ", progress)?;
        let mut report = demo::client(layout, "sql", ORDERS, None)?;
        report.args(["--every=250", "SELECT N'report from', @@SERVERNAME"]);
        let report = Client::start("the report through orders-rw", report, STAGE, progress)?;
        started(layout, progress)?;
        Ok((reaches(layout, UPGRADE, &["Succeeded", "RolledBack"])?, [visitor, report]))
    })();
    watch.end(Signal::KILL);
    let (status, clients) = outcome?;
    tell(&status, &clients, worker)
}

/// A program that never closes its connection, and prints who answers.
struct Client {
    name: &'static str,
    child: Child,
    /// When the new version first answered.
    moved: Arc<OnceLock<Timestamp>>,
}

impl Client {
    /// The new version's answers contain `new`. An answer is shown if it differs before its colon.
    fn start(
        name: &'static str,
        mut command: Command,
        new: &'static str,
        progress: Progress,
    ) -> Result<Self> {
        command.stdin(Stdio::null()).stdout(Stdio::piped());
        let mut child = command.spawn().map_err(|error| shell::start_error(&command, error))?;
        let lines = child.stdout.take().into_iter().flat_map(|it| BufReader::new(it).lines());
        let moved = Arc::new(OnceLock::new());
        let first = Arc::clone(&moved);
        thread::spawn(move || {
            let mut before = String::new();
            for line in lines.map_while(std::result::Result::ok) {
                if line.contains(new) {
                    first.get_or_init(Timestamp::now);
                }
                if line.split(':').next() != before.split(':').next() {
                    progress.say(format!("  > {line}"));
                }
                before = line;
            }
        });
        Ok(Self { name, child, moved })
    }

    /// Fails unless it has followed the switch in time.
    fn tell(&self, switch: Timestamp) -> Result<()> {
        let what = format!("{} to be on the new version", self.name);
        shell::wait_until(30, &what, || Ok(Look::when(self.moved.get().is_some(), String::new())))?;
        let took =
            self.moved.get().map_or(0.0, |at| at.duration_since(switch).as_secs_f64().max(0.0));
        println!("{took:.1} s after the switch, {} was on the new version.", self.name);
        if took > MOVED_WITHIN {
            return Err(Error::refused(format!("that is more than {MOVED_WITHIN} s")));
        }
        Ok(())
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Lets users order on the old version for a while, and approves the start.
fn started(layout: &Layout, progress: Progress) -> Result<()> {
    progress.say("the stage is ready; users stay on the old version until you approve");
    sleep(Duration::from_secs(4));
    let start = r#"{"spec":{"approved":["Start"]}}"#;
    kubectl::output(
        layout,
        &["patch", "rup", UPGRADE, "--namespace", SHOP, "--type=merge", "--patch", start],
    )?;
    progress.say(format!(
        "kubectl patch rup {UPGRADE} -n {SHOP} --type merge -p '{start}': the rest is automatic"
    ));
    Ok(())
}

/// Waits until the upgrade is at one of these steps. Returns its status.
pub(crate) fn reaches(layout: &Layout, name: &str, steps: &[&str]) -> Result<Value> {
    let mut status = Value::Null;
    shell::wait_until(300, &format!("the upgrade to be at {}", steps.join(" or ")), || {
        let upgrade = kubectl::json(
            layout,
            &["get", "rollingupgrade", "--namespace", SHOP, name, "--output=json"],
        )?;
        status = upgrade.get("status").cloned().unwrap_or_default();
        let step = status.get("step").and_then(Value::as_str).unwrap_or_default();
        Ok(Look::when(steps.contains(&step), status.to_string()))
    })?;
    Ok(status)
}

fn tell(status: &Value, clients: &[Client], worker: Writes) -> Result<()> {
    let text = |pointer: &str| status.pointer(pointer).map(ToString::to_string).unwrap_or_default();
    if status.get("step").and_then(Value::as_str) != Some("Succeeded") {
        return Err(Error::refused(format!(
            "the upgrade rolled back: {}",
            text("/record/failure")
        )));
    }
    let parts =
        status.pointer("/readOnly/parts").and_then(Value::as_object).cloned().unwrap_or_default();
    let parts: Vec<_> = parts
        .iter()
        .map(|(part, took)| format!("{part} {:.1} s", took.as_f64().unwrap_or_default() / 1_000.0))
        .collect();
    println!("\nThe shop was read-only for {} s: {}.", text("/readOnly/seconds"), parts.join(", "));
    println!(
        "The rehearsal expected {} s, and {} s at worst.",
        text("/rehearsal/expected"),
        text("/rehearsal/predicted")
    );
    let switch = text("/readOnly/until").trim_matches('"').parse();
    let switch =
        switch.map_err(|error| Error::refused(format!("status.readOnly.until: {error}")))?;
    clients.iter().try_for_each(|client| client.tell(switch))?;
    println!("Every order from the old version is in the new one.");
    worker.wait_for_more(10)?;
    println!(
        "So are the {} rows that the stage has acknowledged to the background worker.",
        worker.check()?
    );
    println!("\nThe cluster is yours. Try:");
    println!(
        "  cargo lab kubectl describe rup {UPGRADE} -n {SHOP}   # each step and how long it took"
    );
    println!(
        "  cargo lab kubectl patch rup {UPGRADE} -n {SHOP} --type merge -p \
         '{{\"spec\":{{\"abort\":true,\"discardStageWrites\":true}}}}'"
    );
    println!(
        "                                              # back to the old version; orders since \
         the switch are lost"
    );
    println!("`cargo lab down --purge` removes it all.");
    Ok(())
}

/// The manifest of one version of the shop and its Service. This version writes into the given
/// group.
pub(crate) fn application(version: &str, group: &str) -> String {
    include_str!("../config/shop.yaml")
        .replace("VERSION", version)
        .replace("GROUP", group)
        .replace("NAMESPACE", SHOP)
}
