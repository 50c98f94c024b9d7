//! A demo on one screen: orders are taken, everything is deleted, and one manifest later every
//! order is back, with the login, the job and the database that somebody had made by hand.

use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::cargo::Profile;
use crate::demo::{check, client, installed, rows, watched, while_writing};
use crate::error::Result;
use crate::layout::Layout;
use crate::product::{ORDERS, SHOP};
use crate::progress::Progress;
use crate::shell::{self, Look};
use crate::{kubectl, product, store};

const BY_HAND: &str = "CREATE LOGIN analyst WITH PASSWORD = N'Demo-word-1'; \
                       EXEC msdb.dbo.sp_add_job @job_name = N'nightly'; CREATE DATABASE billing;";
/// What was made by hand, each with a query that returns its name once it is back.
const BACK: [(&str, &str); 3] = [
    ("analyst", "SELECT name FROM sys.server_principals WHERE is_disabled = 0"),
    ("nightly", "SELECT name FROM msdb.dbo.sysjobs WHERE enabled = 1"),
    ("billing", "SELECT name FROM sys.databases WHERE state = 0"),
];

fn sql(layout: &Layout, text: &str) -> Result<String> {
    shell::output(client(layout, "sql", ORDERS, None)?.arg(text))
}

pub(crate) fn run(layout: &Layout, progress: Progress) -> Result<()> {
    installed(layout, store::with_cluster, Profile::Unoptimized, progress, story)
}

fn story(layout: &Layout, progress: Progress) -> Result<()> {
    // The orders of an earlier demo would come back, too.
    kubectl::output(
        layout,
        &["delete", "namespace", store::NAMESPACE, "--ignore-not-found", "--timeout=120s"],
    )?;
    apply(layout, progress)?;
    kubectl::output(
        layout,
        &["wait", "ag", ORDERS, "-n", SHOP, "--for=condition=Recoverable", "--timeout=180s"],
    )?;
    progress.say(
        "the bucket had no backups, so the group started empty; it is Recoverable, and a client \
         is writing",
    );
    sql(layout, BY_HAND)?;
    progress.say(
        "made by hand: login analyst, job nightly, and database billing, which joins in a minute",
    );
    while_writing(layout, progress, || wait_for_billing(layout))?;
    progress.say(
        "writes have stopped; instead of waiting five minutes: kubectl quorate backup orders --log",
    );
    kubectl::output(layout, &["quorate", "backup", ORDERS, "-n", SHOP, "--log"])?;
    destroy(layout, progress)?;
    let began = Instant::now();
    apply(layout, progress)?;
    let seconds = began.elapsed().as_secs();
    let told = [
        "get",
        "events",
        "-n",
        SHOP,
        "--field-selector=reason=Restored",
        "-o=jsonpath={.items[*].message}",
    ];
    println!(
        "\nEvery volume was deleted. {seconds} s after the same manifest was applied again, the \
         group was Ready."
    );
    println!("Quorate {}.", kubectl::output(layout, &told)?);
    println!("{}", rows(&check(layout, ORDERS)?));
    for (what, query) in BACK {
        shell::wait_until(30, what, || {
            let found = sql(layout, query)?;
            Ok(Look::when(found.contains(what), found))
        })?;
    }
    println!("Login analyst, job nightly and database billing are back, too.");
    println!("\nThe cluster is yours. Try:");
    println!(
        "  cargo lab kubectl describe ag {ORDERS} -n {SHOP}    # what was restored, and the \
         restore window"
    );
    println!("  cargo lab kubectl logs deploy/{ORDERS}-backup -n {SHOP}    # each backup");
    println!("`cargo lab down --purge` removes it all.");
    Ok(())
}

/// Applies the key of the bucket, and the manifest that serves on the first day and after the
/// disaster.
fn apply(layout: &Layout, progress: Progress) -> Result<()> {
    let store = store::offer(layout, SHOP, progress)?;
    let more = format!("  backup:\n    store: {store}\n");
    product::example(layout, &more)?;
    progress.say(
        "applied the bucket's Secret, and deploy/examples/three-synchronous.yaml with these lines:",
    );
    more.lines().for_each(|line| progress.say(line));
    watched(layout, progress, |layout, _| product::wait_for_group(layout, 300)).map(drop)
}

/// Waits until the new database is in the group, and has its first backup.
fn wait_for_billing(layout: &Layout) -> Result<()> {
    let shown = "-o=jsonpath={.status.databases[*].name} \
                 {.status.conditions[?(@.type==\"Recoverable\")].status}";
    shell::wait_until(240, "billing to be protected", || {
        sleep(Duration::from_secs(1));
        let status = kubectl::output(layout, &["get", "ag", ORDERS, "-n", SHOP, shown])?;
        Ok(Look::when(status.contains("billing") && status.ends_with("True"), status))
    })
}

pub(crate) fn destroy(layout: &Layout, progress: Progress) -> Result<()> {
    progress.say(format!(
        "the disaster: namespace {SHOP} is deleted, with the group, its Secrets and every volume"
    ));
    // In this order no pod gets the time to end well, and Kubernetes does not wait a minute before
    // it looks again.
    for (kinds, how) in
        [("ag", "--cascade=orphan"), ("sts,deploy,rs", "--cascade=orphan"), ("pods,pvc", "--now")]
    {
        kubectl::output(layout, &["delete", kinds, how, "--all", "-n", SHOP, "--timeout=60s"])?;
    }
    kubectl::output(layout, &["delete", "namespace", SHOP, "--timeout=180s"])?;
    shell::wait_until(60, "the volumes to be gone", || {
        let owners = kubectl::output(
            layout,
            &["get", "pv", "-o=jsonpath={.items[*].spec.claimRef.namespace}"],
        )?;
        Ok(Look::when(!owners.split(' ').any(|owner| owner == SHOP), owners))
    })?;
    progress.say("only the bucket is left");
    Ok(())
}
