//! Measures cutovers and restores by the size of the database, and an import from a large folder.

use std::fs;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, SystemTime};

use serde_json::{Value, json};

use super::{Bench, placement, timed};
use crate::cargo::Profile;
use crate::error::{AtPath as _, Error, Result};
use crate::layout::Layout;
use crate::product::{ORDERS, SHOP};
use crate::progress::Progress;
use crate::shell::{self, Look};
use crate::source::{self, Backup};
use crate::{cgroups, cluster, demo, demo_disaster, images, kubectl, product, store};

const METHOD: &str = "Three replicas. A cutover lasts from the start of the tail-log backup until \
                      the group is Ready and has acknowledged a write. A restore lasts from \
                      applying the manifest until Ready; seeding is measured with the program of \
                      --operator, or else by having the stand-in refuse to join restored copies. A \
                      log's delay lasts from the end of its backup until each replica, asked in \
                      turn, has applied it.";

/// Measures on a new lab. After an error the lab stays up.
pub(super) fn measure(layout: &Layout, options: &Bench, progress: Progress) -> Result<Value> {
    let mut sizes = Vec::new();
    let mut folder = Value::Null;
    cluster::down(layout, true, progress)?;
    demo::installed(layout, cluster::up, Profile::Optimized, progress, |layout, progress| {
        progress.say(METHOD);
        for size in &options.megabytes {
            let measured = of_size(layout, *size, options.operator.as_deref(), progress)?;
            progress.say(measured.to_string());
            sizes.push(measured);
        }
        folder = of_folder(layout, options.files, options.runs, progress)?;
        Ok(())
    })?;
    cluster::down(layout, true, progress)?;
    Ok(json!({"method": METHOD, "sizes": sizes, "folder": folder}))
}

fn of_size(
    layout: &Layout,
    megabytes: u16,
    operator: Option<&Path>,
    progress: Progress,
) -> Result<Value> {
    let _ = fs::remove_file(demo::ledger(layout));
    source::start(layout, progress)?;
    fill(layout, megabytes)?;
    let full = store::folder(layout)?.join(source::back_up(layout, Backup::Full)?);
    let bytes = fs::metadata(&full).at(&full)?.len();
    source::follow(layout, &source::assess(layout, progress)?, progress)?;
    log_delay(layout)?;
    demo::write_with(layout, source::writer(layout)?, progress, |_| Ok(()))?;
    let cutover = timed(|| source::cut_over(layout))?;
    progress.say(format!("cutover in {cutover} s. {}", demo::rows(&demo::check(layout, ORDERS)?)));
    kubectl::output(layout, &["delete", "pods", "--all", "-n", source::NAMESPACE])?;
    source::wait(layout, "condition=Recoverable")?;
    demo_disaster::destroy(layout, progress)?;
    let joined = restore(layout, true, progress)?;
    if let Some(program) = operator {
        product::replace_operator(layout, program, progress)?;
        wait_for_leader(layout)?;
    }
    let seeded = restore(layout, false, progress)?;
    if operator.is_some() {
        product::deploy(layout, progress)?;
        wait_for_leader(layout)?;
    }
    Ok(json!({
        "megabytes": megabytes,
        "full_backup_bytes": bytes,
        "cutover_seconds": cutover,
        "restore_and_join_seconds": joined,
        "restore_and_seed_seconds": seeded,
    }))
}

/// A change of the leading operator must not count as time of what is measured next.
fn wait_for_leader(layout: &Layout) -> Result<()> {
    shell::wait_until(90, "an operator to lead", || placement::leader(layout).map(|_| Look::Done))
}

/// The stand-in stores each of these rows in a page of 4 KiB.
fn fill(layout: &Layout, megabytes: u16) -> Result<()> {
    let batch = format!(
        "USE orders;
        CREATE TABLE dbo.pages (id int);
        CREATE TABLE dbo.filler (page varchar(4000));
        INSERT INTO dbo.pages (id) VALUES {};
        DECLARE @left int = {megabytes};
        WHILE @left > 0 BEGIN
            INSERT INTO dbo.filler (page) SELECT REPLICATE('x', 4000) FROM dbo.pages;
            SET @left = @left - 1;
        END;",
        ["(1)"; 1_000_000 / 4_096].join(", ")
    );
    source::sql(layout, &batch).map(drop)
}

/// Restores the group from its own backups, checks its rows, and destroys it again.
fn restore(layout: &Layout, copies_join: bool, progress: Progress) -> Result<f64> {
    let manifest = format!(
        "
apiVersion: quorate.dev/v1alpha1
kind: AvailabilityGroup
metadata: {{name: {ORDERS}, namespace: {SHOP}}}
spec:
  acceptEula: true
  image: {}
  synchronous: {{replicas: 3}}
  databases: [{{name: {ORDERS}}}]
  storage: {{size: 10Gi}}
  resources: {}
  configuration: {}
  restoreFrom: {{store: {}}}",
        images::STANDIN,
        source::resources(),
        source::switches(copies_join),
        store::offer(layout, SHOP, progress)?
    );
    let seconds = timed(|| {
        product::apply_in_shop(layout, &manifest)?;
        source::wait(layout, "condition=Ready")
    })?;
    progress.say(format!("restored in {seconds} s. {}", demo::rows(&demo::check(layout, ORDERS)?)));
    let seedings = "SELECT current_state FROM sys.dm_hadr_automatic_seeding";
    let seedings = shell::output(demo::client(layout, "sql", ORDERS, None)?.arg(seedings))?;
    if seedings.contains("COMPLETED") == copies_join {
        return Err(Error::refused(format!("the restore went the other way: {seedings}")));
    }
    demo_disaster::destroy(layout, progress)?;
    Ok(seconds)
}

/// The files are copies of a log backup from before the last full one.
fn of_folder(layout: &Layout, files: u32, runs: u16, progress: Progress) -> Result<Value> {
    source::start(layout, progress)?;
    source::back_up(layout, Backup::Full)?;
    let log = store::folder(layout)?.join(source::back_up(layout, Backup::Log)?);
    for age in 1..=files {
        let at = jiff::Timestamp::now() - Duration::from_secs(300) * age;
        let copy = log.with_file_name(at.strftime("SQL1_orders_LOG_%Y%m%d_%H%M%S.trn").to_string());
        fs::copy(&log, &copy).at(&copy)?;
        fs::File::open(&copy).and_then(|it| it.set_modified(SystemTime::from(at))).at(&copy)?;
    }
    // The names of backups have whole seconds.
    sleep(Duration::from_secs(1));
    source::back_up(layout, Backup::Full)?;
    let manifest = source::assess(layout, progress)?;
    let following = timed(|| source::follow(layout, &manifest, progress))?;
    let delays = (0..runs).map(|_| log_delay(layout)).collect::<Result<Vec<_>>>()?;
    Ok(json!({
        "files": files,
        "until_following_seconds": following,
        "log_delay_seconds": delays,
        "job": job_memory(layout)?,
    }))
}

fn log_delay(layout: &Layout) -> Result<f64> {
    sleep(Duration::from_secs(1));
    source::sql(layout, "INSERT INTO orders.dbo.runs (server) VALUES (N'a log')")?;
    source::back_up(layout, Backup::Log)?;
    let lsn = |column: &str, view: &str| {
        format!(
            "SELECT CAST({column} AS varchar(25)) FROM {view} WHERE database_id = \
                 DB_ID('orders')"
        )
    };
    timed(|| {
        let end = source::sql(layout, &lsn("last_log_backup_lsn", "sys.database_recovery_status"))?;
        let end = end.trim().trim_matches(['[', '"', ']']);
        let applied = lsn("redo_start_lsn", "sys.master_files");
        ["orders-0", "orders-1", "orders-2"].into_iter().try_for_each(|pod| {
            shell::wait_until(600, &format!("{pod} to reach {end}"), || {
                let ask = ["quorate", "sql", ORDERS, "-n", SHOP, "--on", pod, &applied];
                let seen = kubectl::output(layout, &ask)?;
                Ok(Look::when(seen.split_whitespace().any(|it| it == end), seen))
            })
        })
    })
}

/// Fails if the Job has needed a second pod.
fn job_memory(layout: &Layout) -> Result<Value> {
    let pods =
        kubectl::json(layout, &["get", "pods", "-n", SHOP, "--selector=job-name", "-o=json"])?;
    let Some([pod]) = pods.get("items").and_then(Value::as_array).map(Vec::as_slice) else {
        return Err(Error::refused("the import does not have exactly one pod"));
    };
    let id = pod.pointer("/status/containerStatuses/0/containerID").and_then(Value::as_str);
    let pids = cgroups::container(id.and_then(|it| it.rsplit('/').next()).unwrap_or("none"))?;
    let file = format!("/proc/{}/status", pids.first().unwrap_or(&0));
    let status = fs::read_to_string(&file).at(Path::new(&file))?;
    Ok(json!({
        "peak_memory": status.lines().find_map(|it| it.strip_prefix("VmHWM:")).map(str::trim),
        "memory_limit": pod.pointer("/spec/containers/0/resources/limits/memory"),
        "restarts": pod.pointer("/status/containerStatuses/0/restartCount"),
    }))
}
