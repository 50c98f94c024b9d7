//! A stand-in outside Quorate with a shop's database, logins and jobs, and what its DBA does to
//! move them into a group.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::error::{AtPath as _, Error, Result};
use crate::layout::Layout;
use crate::product::{ORDERS, SHOP};
use crate::progress::Progress;
use crate::shell::{self, Look};
use crate::{cli, demo, images, kubectl, store};

pub(crate) const NAMESPACE: &str = "legacy";
const HOST: &str = "sql1.legacy.svc.cluster.local";
/// That of every login there.
const PASSWORD: &str = "Old-4711-lab";

/// Starts it anew, with an empty bucket.
pub(crate) fn start(layout: &Layout, progress: Progress) -> Result<()> {
    kubectl::output(
        layout,
        &["delete", "ns", NAMESPACE, store::NAMESPACE, "--ignore-not-found", "--timeout=120s"],
    )?;
    store::offer(layout, NAMESPACE, progress)?;
    let manifest = include_str!("../config/source.yaml").replace("$PASSWORD", PASSWORD);
    // A new namespace takes no pod until it has its service account.
    shell::wait_until(30, "the source's pod to be accepted", || {
        kubectl::apply(layout, &manifest).map(|()| Look::Done)
    })?;
    shell::wait_until(120, "the source's Agent", || {
        let status = sql(layout, "SELECT status_desc FROM sys.dm_server_services")?;
        Ok(Look::when(status.contains("Running"), status))
    })?;
    sql(layout, &store::credential())?;
    let script = include_str!("../config/source.sql").replace("$PASSWORD", PASSWORD);
    script.split("\nGO\n").try_for_each(|batch| sql(layout, batch).map(drop))
}

fn client(layout: &Layout, verb: &str) -> Result<Command> {
    let program = std::env::current_exe().at(Path::new("/proc/self/exe"))?;
    let mut command = cli::inside(layout, &[program.into_os_string(), verb.into()])?;
    command.args(["--host", HOST]).env("LAB_PASSWORD", PASSWORD);
    Ok(command)
}

/// Runs a batch there as `sa`.
pub(crate) fn sql(layout: &Layout, batch: &str) -> Result<String> {
    shell::output(client(layout, "sql")?.args(["--answer-timeout=900000", "--", batch]))
}

/// The shop, which writes there.
pub(crate) fn writer(layout: &Layout) -> Result<Command> {
    let mut command = client(layout, "writer")?;
    command.args(["--user", "shop", "--database", ORDERS]);
    Ok(command)
}

/// `lab writer` or `lab sql` for the new group, with a login and the password that it had before.
pub(crate) fn moved_client(layout: &Layout, verb: &str, login: &str) -> Result<Command> {
    let mut command = demo::client(layout, verb, ORDERS, None)?;
    command.args(["--user", login]).env("LAB_PASSWORD", PASSWORD);
    Ok(command)
}

#[derive(Clone, Copy)]
pub(crate) enum Backup {
    Full,
    Differential,
    Log,
    Tail,
}

/// Takes a backup in the layout of Ola Hallengren's DatabaseBackup. Returns its path in the bucket.
pub(crate) fn back_up(layout: &Layout, backup: Backup) -> Result<String> {
    let (what, kind, extension, options) = match backup {
        Backup::Full => ("DATABASE", "FULL", "bak", ""),
        Backup::Differential => ("DATABASE", "DIFF", "bak", " WITH DIFFERENTIAL"),
        Backup::Log => ("LOG", "LOG", "trn", ""),
        Backup::Tail => ("LOG", "LOG", "trn", " WITH NORECOVERY"),
    };
    let alone = match backup {
        Backup::Tail => "ALTER DATABASE orders SET SINGLE_USER WITH ROLLBACK IMMEDIATE;",
        _ => "",
    };
    let time = jiff::Timestamp::now().strftime("%Y%m%d_%H%M%S");
    let path = format!("SQL1/{ORDERS}/{kind}/SQL1_{ORDERS}_{kind}_{time}.{extension}");
    let url = store::url();
    sql(layout, &format!("{alone} BACKUP {what} {ORDERS} TO URL = N'{url}/{path}'{options}"))?;
    Ok(path)
}

/// The stand-in's switches by which restored copies join a group, or are refused and seeded.
pub(crate) fn switches(copies_join: bool) -> Value {
    if copies_join { json!({}) } else { json!({ "standin.restored_copies_join": "0" }) }
}

/// The lab has no whole processors to reserve, and the stand-in keeps its data in memory.
pub(crate) fn resources() -> Value {
    json!({"requests": {"cpu": "50m", "memory": "6Gi"}, "limits": {"memory": "6Gi"}})
}

/// Runs `kubectl quorate assess`, and applies its Secret. Returns what it has printed.
pub(crate) fn assess(layout: &Layout, progress: Progress) -> Result<String> {
    store::offer(layout, SHOP, progress)?;
    let objects = layout.lab().join("objects.yaml");
    let mut command = cli::inside(layout, &["kubectl".into(), "quorate".into(), "assess".into()])?;
    command.args(["--server", HOST, "--user", "sa", "--trust-server-certificate", "-n", SHOP]);
    command.arg("--server-objects").arg(&objects).env("SQLCMDPASSWORD", PASSWORD);
    let manifest = shell::output(command.stdin(Stdio::null()))?;
    kubectl::apply(layout, &fs::read_to_string(&objects).at(&objects)?)?;
    Ok(manifest)
}

/// Applies that manifest, adapted to the lab and with backups, and waits until the group follows.
pub(crate) fn follow(layout: &Layout, manifest: &str, progress: Progress) -> Result<()> {
    let store = store::offer(layout, SHOP, progress)?;
    let patch = format!(
        "
spec:
  image: {}
  resources: {}
  configuration: {}
  importFrom: {{store: {store}}}
  backup: {{store: {store}}}",
        images::STANDIN,
        resources(),
        switches(true)
    );
    let mut command = kubectl::command(layout)?;
    command.args(["patch", "--local", "--filename=-", "--type=merge", "-o=yaml", "-p", &patch]);
    kubectl::apply(layout, &shell::feed(&mut command, manifest)?)?;
    wait(layout, "jsonpath={.status.conditions[?(@.type==\"Imported\")].reason}=Following")
}

/// Takes the tail-log backup, and waits until the group is Ready and the shop has written to it.
pub(crate) fn cut_over(layout: &Layout) -> Result<()> {
    back_up(layout, Backup::Tail)?;
    let state = sql(layout, "SELECT state_desc FROM sys.databases WHERE name = N'orders'")?;
    if !state.contains("RESTORING") {
        return Err(Error::refused(format!("the source's database is still {state}")));
    }
    let mut write = moved_client(layout, "sql", "shop")?;
    wait(layout, "condition=Ready")?;
    shell::output(write.arg("INSERT INTO dbo.runs (server) VALUES (N'the shop')")).map(drop)
}

/// Waits for the new group.
pub(crate) fn wait(layout: &Layout, what: &str) -> Result<()> {
    kubectl::output(layout, &["wait", "ag", ORDERS, "-n", SHOP, "--for", what, "--timeout=900s"])
        .map(drop)
}
