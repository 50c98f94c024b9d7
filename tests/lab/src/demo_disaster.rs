//! A demo on one screen: orders are taken, everything is deleted, and one manifest later every
//! order is back.

use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::cargo::Profile;
use crate::demo::{check, installed, rows, watched, while_writing};
use crate::error::Result;
use crate::layout::Layout;
use crate::product::{ORDERS, SHOP};
use crate::progress::Progress;
use crate::shell::{self, Look};
use crate::{kubectl, product, store};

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
    while_writing(layout, progress, || Ok(()))?;
    progress.say("writes have stopped; the next log backup covers them within 30 s");
    wait_for_log_backup(layout)?;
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
    let more = format!("  backup:\n    store: {store}\n    logIntervalSeconds: 30\n");
    product::example(layout, &more)?;
    progress.say(
        "applied the bucket's Secret, and deploy/examples/three-synchronous.yaml with these lines:",
    );
    more.lines().for_each(|line| progress.say(line));
    watched(layout, progress, |layout, _| product::wait_for_group(layout, 300)).map(drop)
}

/// Waits until the metrics of the backup pod say that everything up to now is in the bucket.
fn wait_for_log_backup(layout: &Layout) -> Result<()> {
    let began = Instant::now();
    let pods = kubectl::output(
        layout,
        &["get", "pods", "-n", SHOP, "-o=jsonpath={.items[*].metadata.name}"],
    )?;
    let pod = pods
        .split(' ')
        .find(|pod| pod.starts_with(&format!("{ORDERS}-backup-")))
        .unwrap_or_default();
    let page = format!("--raw=/api/v1/namespaces/{SHOP}/pods/{pod}:8080/proxy/metrics");
    shell::wait_until(120, "the next log backup", || {
        sleep(Duration::from_secs(1));
        let waited = began.elapsed().as_secs_f64();
        let metrics = kubectl::output(layout, &["get", &page])?;
        let line =
            metrics.lines().find(|line| line.starts_with("quorate_backup_unprotected_seconds"));
        let unprotected = line.and_then(|line| line.rsplit(' ').next()?.parse::<f64>().ok());
        // The metric has whole seconds.
        Ok(Look::when(unprotected.is_some_and(|seconds| seconds + 1.0 < waited), metrics))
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
