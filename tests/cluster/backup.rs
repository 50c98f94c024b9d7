//! Backups to a real S3 server, and what comes back from it when every volume is gone.

use std::process::Command;

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::shop::*;
use crate::support::*;

/// The namespace in which groups are restored.
const RESCUE: &str = "rescue";
/// Seconds between two log backups.
const INTERVAL: i64 = 30;
/// So many rows of the table `ballast` are a megabyte.
const ROWS: u64 = 125;

#[test]
#[ignore = "needs the lab"]
fn what_the_bucket_has_comes_back_in_another_namespace_after_a_failover_and_the_loss_of_every_volume()
 {
    disaster(10);
}

/// Backs up a database of this size while a client writes, destroys it, and restores it to two
/// moments.
pub(crate) fn disaster(megabytes: u64) {
    disaster_with(&["store"], store, megabytes);
}

/// `offer` is the command of the lab that starts the store.
pub(crate) fn disaster_with(offer: &[&str], store: fn(Option<&str>) -> Value, megabytes: u64) {
    let limit = 180 + megabytes;
    let _namespaces = ["store", NAMESPACE, RESCUE].map(Namespace::new);
    lab(&[offer, &[NAMESPACE]].concat());
    lab(&[offer, &[RESCUE]].concat());
    apply(&format!(
        "{}  backup: {}",
        manifest(),
        json!({"store": store(None), "logIntervalSeconds": INTERVAL})
    ));
    wait_for_condition(180, &GROUP, "Ready", "True");
    wait_for_condition(120, &GROUP, "Recoverable", "True");
    fill(megabytes);
    let mut writer = Writer::start();
    // Both restores begin with this backup, and need the log of two primaries. It counts once a log
    // backup has followed it.
    protected_beyond(back_up_once("orders", limit), limit);
    let primary =
        text(&wait_for_condition(limit, &GROUP, "Ready", "True"), "/status/primary").to_owned();
    fault("kill", NAMESPACE, &primary);
    wait_for_another_primary(&primary);
    writer.wait_for_more("writes on the new primary");
    let middle = Timestamp::from_second(Timestamp::now().as_second() + 1).unwrap();
    drill(limit);
    let (promised, most) = protected_beyond(middle.as_second() + 2, limit);
    println!(
        "unprotected after the failover: up to {most} s were seen, with a log backup each \
         {INTERVAL} s"
    );
    assert_eq!(group()["status"]["backup"]["holes"], Value::Null, "the failover has left no gap");
    println!("{}", kubectl(&["get", "quorate", "-n", NAMESPACE, "-o", "wide"]));
    destroy();

    let from = store(Some(NAMESPACE));
    let backup = store(None);
    restore(
        "orders",
        megabytes,
        &format!("  restoreFrom: {{store: {from}}}\n  backup: {{store: {backup}}}"),
    );
    let (last, all) = restored("orders", &mut writer, megabytes, limit);
    assert!(
        last.as_second() >= promised,
        "{last} is before second {promised}, which the metric had promised"
    );
    let earlier = json!({"store": from, "group": "orders", "pointInTime": middle});
    restore("earlier", megabytes, &format!("  restoreFrom: {earlier}"));
    let (moment, fewer) = restored("earlier", &mut writer, megabytes, limit);
    assert!(
        moment == middle && 0 < fewer && fewer < all,
        "{fewer} of {all} rows at {moment}, for {middle}"
    );
    println!(
        "{} rows were acknowledged after the last moment in the bucket",
        writer.acknowledged() as u64 - all
    );

    wait_for_condition(limit, &["ag", "-n", RESCUE, "orders"], "Recoverable", "True");
    kubectl(&[
        "patch",
        "ag",
        "-n",
        RESCUE,
        "orders",
        "--type=merge",
        r#"--patch={"spec": {"backup": null}}"#,
    ]);
    kubectl(&["wait", "--for=delete", "deployment/orders-backup", "-n", RESCUE, "--timeout=60s"]);
}

/// A folder in the bucket of `lab store`. `None`: that of the group's namespace.
pub(crate) fn store(path: Option<&str>) -> Value {
    json!({"endpoint": "s3.store.svc:9000", "bucket": "backups", "path": path, "secretName": "shop-backups"})
}

/// Runs a batch that may take minutes.
fn slow_sql(group: (&str, &str), batch: &str) -> String {
    let mut command = Command::new("lab");
    command.args([
        "sql",
        "--host",
        &host(group),
        "--database=orders",
        "--answer-timeout=300000",
        batch,
    ]);
    succeed(command.env("LAB_PASSWORD", password_of(group)), None)
}

fn fill(megabytes: u64) {
    let run = |batch: &str| slow_sql((NAMESPACE, "orders"), batch);
    run("CREATE TABLE dbo.ballast (id int NOT NULL PRIMARY KEY, filler varchar(8000) NOT NULL)");
    let rows: Vec<_> = (0..ROWS).map(|id| format!("({id}, REPLICATE('{id:08}', 1000))")).collect();
    run(&format!("INSERT INTO dbo.ballast (id, filler) VALUES {}", rows.join(", ")));
    let copy = |first| {
        format!(
            "INSERT INTO dbo.ballast SELECT id + {first}, filler FROM dbo.ballast WHERE id < \
             {ROWS};"
        )
    };
    let copies: Vec<_> = (1..megabytes).map(|megabyte| copy(megabyte * ROWS)).collect();
    for some in copies.chunks(20) {
        run(&some.concat());
    }
}

/// Returns the second of the backup.
pub(crate) fn back_up_once(group: &str, limit: u64) -> i64 {
    let backup = json!({
        "apiVersion": "quorate.dev/v1alpha1", "kind": "Backup", "metadata": {"name": "now", "namespace": NAMESPACE},
        "spec": {"availabilityGroup": group, "keepDays": 365},
    });
    create(&backup.to_string());
    let backup = wait_for_condition(limit, &["agbk", "-n", NAMESPACE, "now"], "Succeeded", "True");
    assert!(backup["status"]["size"].is_string(), "{backup}");
    text(&backup, "/status/pointInTime").parse::<Timestamp>().unwrap().as_second()
}

/// Lets one drill run, and checks that it leaves no volume behind.
pub(crate) fn drill(limit: u64) {
    let claims = || kubectl(&["get", "pvc", "-n", NAMESPACE, "-o", "name"]);
    let before = claims();
    // The drill chooses its moment, which may be before any table was made.
    let verify = json!([{"database": "orders", "query": "SELECT DB_NAME()", "expect": "orders"}]);
    patch(&json!({"backup": {"drill": {"schedule": "* * * * *", "verify": verify}}}).to_string());
    let group = wait_for(limit, "a drill has ended", &GROUP, |group| {
        group["status"]["backup"]["drill"].is_object().then(|| group.clone())
    });
    assert_eq!(condition(&group, "Proven"), "True", "{}", group["status"]);
    println!("drill: {}", speed(&group["status"]["backup"]["drill"]));
    patch(r#"{"backup": {"drill": null}}"#);
    wait_until(90, "its volume is gone", || match claims() {
        now if now == before => Ok(()),
        now => Err(now),
    });
}

/// Waits until the metrics of the backup pod say that the bucket reaches beyond a second. Returns
/// the one that it reaches, and the most unprotected seconds that were seen.
fn protected_beyond(second: i64, limit: u64) -> (i64, i64) {
    let pods = kubectl_json(&["get", "pods", "-n", NAMESPACE, "-l", "quorate.dev/backup=orders"]);
    let mut pods = pods["items"].as_array().unwrap().iter();
    let pod =
        pods.find(|pod| text(pod, "/metadata/ownerReferences/0/kind") == "ReplicaSet").unwrap();
    let page = format!(
        "{}/metrics",
        std::net::SocketAddr::new(text(pod, "/status/podIP").parse().unwrap(), 8080)
    );
    let mut most = 0;
    let reached = wait_until(limit, "the log is in the bucket", || {
        let (now, metrics) = (Timestamp::now().as_second(), lab(&["get", &page]));
        let line =
            metrics.lines().find(|line| line.starts_with("quorate_backup_unprotected_seconds"));
        let unprotected =
            line.ok_or(&metrics)?.rsplit(' ').next().unwrap().parse::<f64>().unwrap().ceil() as i64;
        most = most.max(unprotected);
        if now - unprotected > second { Ok(now - unprotected) } else { Err(metrics) }
    });
    (reached, most)
}

fn destroy() {
    remove(NAMESPACE, "--wait=false").unwrap();
    wait_until(60, "every volume is gone", || {
        let owners = kubectl(&["get", "pv", "-o", "jsonpath={.items[*].spec.claimRef.namespace}"]);
        if owners.split(' ').any(|owner| owner == NAMESPACE) { Err(owners) } else { Ok(()) }
    });
}

/// Applies the manifest in the other namespace, with more lines in its spec.
fn restore(name: &str, megabytes: u64, more: &str) {
    let manifest =
        manifest().replace(&format!("namespace: {NAMESPACE}"), &format!("namespace: {RESCUE}"));
    // The stand-in has a database in memory, and two more copies of it for each secondary that it
    // seeds.
    let manifest = manifest.replace("memory: 4Gi", &format!("memory: {}Mi", 4_096 + 4 * megabytes));
    apply(
        &(manifest.replace("metadata: {name: orders,", &format!("metadata: {{name: {name},"))
            + more),
    );
}

/// Compares a restored group with the ledger. Returns its moment, and how many rows were
/// acknowledged by then.
fn restored(name: &str, writer: &mut Writer, megabytes: u64, limit: u64) -> (Timestamp, u64) {
    let group = wait_for_condition(limit, &["ag", "-n", RESCUE, name], "Ready", "True");
    let moment = text(&group, "/status/restored/pointInTime");
    // Without a moment in the spec, the whole last log backup is restored, which ends inside a
    // second.
    let mut options = vec!["--as-of", moment];
    options.extend(group["spec"]["restoreFrom"]["pointInTime"].is_null().then_some("--or-later"));
    let rows =
        writer.check_with(moment, (RESCUE, name), &options)["acknowledged"].as_u64().unwrap();
    let whole =
        slow_sql((RESCUE, name), "SELECT COUNT(*) FROM dbo.ballast WHERE LEN(filler) = 8000");
    assert_eq!(whole.trim(), format!("[{}]", megabytes * ROWS));
    let read = group["status"]["restored"]["bytes"].as_u64().unwrap();
    assert!(
        read >= megabytes * 1_000_000,
        "{read} bytes: the restore did not begin with the large backup"
    );
    // The login of the application is a new one, and its user comes from the backup.
    try_sql_at(&host((RESCUE, name)), APPLICATION, "orders", "SELECT COUNT(*) FROM dbo.ledger")
        .unwrap();
    let event = format!("--field-selector=reason=Restored,involvedObject.name={name}");
    assert_eq!(kubectl(&["get", "events", "-n", RESCUE, &event, "-o", "name"]).lines().count(), 1);
    println!(
        "restore of {name}: {}; all {rows} rows up to {moment} are there",
        speed(&group["status"]["restored"])
    );
    (moment.parse().unwrap(), rows)
}

fn speed(restored: &Value) -> String {
    let (megabytes, seconds) =
        (restored["bytes"].as_f64().unwrap() / 1e6, restored["seconds"].as_f64().unwrap());
    format!("{megabytes:.1} MB in {seconds} s, {:.1} MB/s", megabytes / seconds.max(1.0))
}

#[test]
#[ignore = "needs the lab"]
fn a_group_comes_back_from_the_volume_behind_the_gateway_of_the_example() {
    let _namespaces = ["store", NAMESPACE].map(Namespace::new);
    // That gives the nodes the image.
    lab(&["store", "store"]);
    let example = with_the_stand_in(include_str!("../../deploy/examples/backup-volume.yaml"));
    let example = example.replace("versity/versitygw:v1.8.0", "lab.local/s3:1");
    let folder = tempfile::tempdir().unwrap();
    let commands: Vec<_> = example.lines().filter_map(|line| line.strip_prefix("#   ")).collect();
    shell(&format!("cd {}\n{}", folder.path().display(), commands.join("\n")));
    apply(&example);
    wait_for_condition(240, &GROUP, "Recoverable", "True");
    sql("orders", "CREATE TABLE dbo.kept (id int); INSERT INTO dbo.kept VALUES (4711)");
    back_up_once("orders", 120);

    kubectl(&["delete", "ag/orders", "deployment/gateway", "-n", NAMESPACE]);
    kubectl(&["delete", "pvc,secrets", "-n", NAMESPACE, "--selector=quorate.dev/group=orders"]);
    apply(&example);
    wait_for_condition(300, &GROUP, "Ready", "True");
    assert_eq!(sql("orders", "SELECT id FROM dbo.kept"), "[4711]\n");
}
