//! `kubectl quorate import` through the real `kubectl exec`.

use super::fixture::{REPLICAS, host_of, shared_group};
use crate::{
    shop::{NAMESPACE, group, password, sql, try_sql_at},
    support::{Namespace, kubectl, wait_until},
};
use std::{fs, process::Command};

fn in_pod(pod: &str, script: &str) -> Vec<u8> {
    let exec = ["exec", pod, "-n", NAMESPACE, "--container=mssql", "--", "sh", "-c", script];
    let output = Command::new("kubectl").args(exec).output().unwrap();
    assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

#[test]
#[ignore = "needs the lab"]
fn a_file_on_this_machine_becomes_a_database_on_every_replica() {
    let (_shop, primary) = shared_group();
    // No other test is to find a second database.
    let _removed = Namespace(NAMESPACE);
    for batch in [
        r"CREATE DATABASE sales ON (NAME = sales, FILENAME = N'D:\Data\sales.mdf')",
        "CREATE TABLE sales.dbo.t (i int); INSERT INTO sales.dbo.t VALUES (4711)",
        "BACKUP DATABASE sales TO DISK = N'/var/opt/mssql/sales.bak' WITH INIT",
        "DROP DATABASE sales",
    ] {
        sql("master", batch);
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, in_pod(&primary, "cat /var/opt/mssql/sales.bak")).unwrap();

    let path = file.path().to_str().unwrap();
    let said = kubectl(&["quorate", "import", "orders", "-n", NAMESPACE, "--file", path]);
    assert!(said.starts_with("sales is synchronized on every replica"), "{said}");
    assert!(
        group()["spec"]["databases"].as_array().unwrap().iter().any(|it| it["name"] == "sales")
    );
    in_pod(&primary, "test ! -e /var/opt/mssql/quorate-import");
    let password = password();
    for replica in REPLICAS {
        let read =
            || try_sql_at(&host_of(replica), ("sa", &password), "sales", "SELECT i FROM dbo.t");
        assert!(wait_until(30, "a replica answers", read).contains("4711"));
    }
}
