use super::{
    Heading::{Blocked, Carried, Manual, Unknown},
    *,
};
use crate::sql::assess::{
    SourceDatabase,
    Topic::{self, *},
};
use serde_json::json;
use strum::VariantArray as _;

fn key(topic: Topic) -> (Topic, String) {
    (topic, if topic.is_of_database() { "orders" } else { "" }.into())
}

/// `;` separates rows, and `|` cells.
fn with(mut source: SourceServer, topic: Topic, rows: &str) -> SourceServer {
    let words = |row: &str| std::array::from_fn(|at| row.split('|').nth(at).unwrap_or("").into());
    source.answers.insert(key(topic), Ok(rows.split(';').map(words).collect()));
    source
}

fn plain() -> SourceServer {
    let orders = SourceDatabase {
        name: "orders".into(),
        recovery: "FULL".into(),
        has_broker: true,
        ..SourceDatabase::default()
    };
    let source = SourceServer {
        name: "SQL1\\SHOP".into(),
        version: "16.0.4225.2".into(),
        edition: "Enterprise Edition: Core-based Licensing (64-bit)".into(),
        collation: "Latin1_General_CS_AS".into(),
        is_sysadmin: true,
        utc_offset: 0,
        databases: vec![orders],
        answers: Topic::VARIANTS.iter().map(|it| (key(*it), Ok(vec![]))).collect(),
    };
    with(with(source, TimeZone, "UTC"), Sizes, "orders|1024;tempdb|1024")
}

fn row(topic: Topic, rows: &str) -> SourceServer {
    with(plain(), topic, rows)
}

fn server(change: fn(&mut SourceServer)) -> SourceServer {
    let mut source = plain();
    change(&mut source);
    source
}

fn database(change: fn(&mut SourceDatabase)) -> SourceServer {
    let mut source = plain();
    source.databases.iter_mut().for_each(change);
    source
}

fn two(edition: &str) -> SourceServer {
    let mut source = row(Sizes, "orders|1;billing|1;tempdb|1");
    source.databases.extend(database(|it| it.name = "billing".into()).databases);
    SourceServer { edition: edition.into(), ..source }
}

fn backups(full_folder: &str, log: &str) -> SourceServer {
    let full = format!("s3://s3.example/old/{full_folder}/a.bak");
    with(row(LastBackup, &full), LastLogBackup, log)
}

fn of_2019_in_azure() -> SourceServer {
    let source = server(|it| it.version = "15.0.1.1".into());
    with(source, LastBackup, "https://a.blob.example/sql/a.bak")
}

fn in_summer(source: &SourceServer) -> Assessment {
    assess(source, None, &Choices::default(), "2026-07-01T00:00:00Z".parse().unwrap())
}

#[test]
fn each_feature_is_found_under_its_heading_and_only_where_it_is_used() {
    let usual = in_summer(&plain()).findings;
    for (source, heading, words) in [
        (row(Filestream, "scans"), Blocked, "FileTable: scans in orders"),
        (row(Assemblies, "a|2;b|3;c|1"), Blocked, "UNSAFE: a in orders, b in orders."),
        (row(Assemblies, "c|1"), Manual, "trusts it: c in orders"),
        (row(CommandShell, "export"), Blocked, "xp_cmdshell: export in orders"),
        (row(JobSteps, "j|TSQL|EXEC XP_CMDSHELL 'dir'"), Blocked, "xp_cmdshell: job j"),
        (row(Options, "xp_cmdshell|1"), Manual, "lacks it: xp_cmdshell"),
        (database(|it| it.is_merge_published = true), Blocked, "merge replication: orders"),
        (row(LinkedServers, "erp|OraOLEDB.Oracle|0"), Blocked, "other products: erp"),
        (row(LinkedServers, "hr|SQLNCLI11|1"), Blocked, "caller's login: hr"),
        (row(LinkedServers, "hr|MSOLEDBSQL19|0"), Manual, "do not move: hr"),
        (row(JobSteps, "j|CmdExec;j|TSQL"), Blocked, "steps: CmdExec in job j."),
        (row(JobSteps, "j|PowerShell;k|SSIS"), Blocked, "PowerShell in job j, SSIS in job k"),
        (row(Alerts, "severity 17"), Blocked, "alerts: severity 17"),
        (row(DistributedCode, "pay"), Blocked, "transactions: pay in orders"),
        (row(DistributedTransactions, "1;2"), Blocked, "transactions: one is open now."),
        (row(JobSteps, "j|TSQL|BEGIN DISTRIBUTED\r\n TRAN"), Blocked, "transactions: job j"),
        (server(|it| it.version = "18.0.1.1".into()), Blocked, "newer than the image"),
        (server(|it| it.version = "10.50.6000.34".into()), Manual, "upgrades the databases"),
        (server(|it| it.edition = "SQL Azure".into()), Unknown, "cannot be compared"),
        (server(|it| it.edition = "Express Edition".into()), Manual, "says Standard"),
        (two("Standard Edition (64-bit)"), Blocked, "the manifest lacks: billing"),
        (database(|it| it.recovery = "SIMPLE".into()), Blocked, "recovery model: orders"),
        (database(|it| it.is_read_only = true), Manual, "read-only"),
        (row(Encryptors, ""), Blocked, "no visible certificate: orders"),
        (row(DirectoryLogins, "SHOP\\ann"), Manual, "do not move: SHOP\\ann"),
        (row(FullText, "product"), Manual, "full-text search: product in orders"),
        (database(|it| it.is_published = true), Manual, "Replication does not move: orders"),
        (row(JobSteps, "j|Distribution"), Manual, "Replication does not move: job j"),
        (database(|it| it.is_trustworthy = true), Manual, "TRUSTWORTHY off: orders"),
        (row(JobSteps, "j|TSQL|EXECUTE [dbo].[DatabaseBackup]"), Manual, "disabled: job j"),
        (row(JobSteps, "j|TSQL|backup\tLOG o;k|TSQL|sp_delete_backuphistory"), Manual, "d: job j."),
        (row(ObjectsInMaster, "IndexOptimize"), Manual, "call them: IndexOptimize"),
        (row(Options, "Ole Automation Procedures|1"), Manual, "lacks it: Ole Automation"),
        (row(Options, "Database Mail XPs|1;user options|0"), Manual, ": Database Mail XPs."),
        (row(Options, "Ad Hoc Distributed Queries|1"), Manual, "manifest: Ad Hoc"),
        (row(Options, "cross db ownership chaining|1"), Manual, "manifest: cross db"),
        (row(Options, "user options|64"), Manual, "manifest: user options"),
        (database(|it| it.has_chaining = true), Manual, "DB_CHAINING off: orders"),
        (row(ServerTriggers, "audit"), Manual, "triggers do not move: audit"),
        (row(JobOutputFiles, "j|D:\\j.txt;k|/tmp/k.txt"), Manual, "Windows path: job j."),
        (backups("sql1", "D:\\a.trn"), Manual, "does not read: orders"),
        (backups("sql1", "s3://s3.example/other/sql1/a.trn"), Manual, "does not read: orders"),
        (backups("orders", "s3://s3.example/old/logs/a.trn"), Manual, "does not read: orders"),
        (row(LastBackup, "https://a.blob.example/sql/a.bak"), Manual, "may also write"),
        (row(Sizes, "orders|1;tempdb|131072"), Carried, "2 GiB of data, log and tempdb at its"),
        (row(RotatedKey, "rotated"), Blocked, "former certificate: orders"),
        (row(BackupCertificates, ""), Blocked, "A backup is encrypted with a key"),
        (row(Owner, "app|S"), Manual, "owner of orders is app, which does not move; quorate_admin"),
        (row(Owner, "SHOP\\ann|U"), Manual, "DATABASE::[orders] TO [sa]"),
        (row(Owner, "sa|S|app"), Manual, "DATABASE::[orders] TO [app]"),
        (with(row(Owner, "|"), OwnerTriggers, "audit"), Blocked, "has no login; DDL trigger audit"),
        (row(OrphanedUsers, "old"), Manual, "after the move: old in orders"),
        (row(UsersInModel, "app"), Manual, "do not move: app"),
        (with(of_2019_in_azure(), BulkLogins, "etl"), Blocked, "BULK OPERATIONS for: etl"),
        (backups("a/%2E%2E", ""), Blocked, "correction: store.path must"),
        (server(|it| it.collation = "x".repeat(129)), Blocked, "correction: spec.collation"),
        (row(Queues, "mail"), Carried, "Service Broker"),
        (row(HiddenCode, "secret"), Unknown, "not searched: secret in orders"),
        (server(|it| it.is_sysadmin = false), Unknown, "not sysadmin"),
        (row(Sizes, "tempdb|1"), Unknown, "unknown of: orders"),
        (server(|it| it.utc_offset = 330), Unknown, "+330 minutes"),
    ] {
        let has =
            |all: &Findings| all.0.get(&heading).into_iter().flatten().any(|it| it.contains(words));
        let found = in_summer(&source).findings;
        assert!(has(&found) && !has(&usual), "{words}: {found:#?}");
        for serious in [Blocked, Unknown] {
            assert_eq!(found.count(serious), usize::from(heading == serious), "{found:#?}");
        }
    }
}

#[test]
fn no_topic_counts_as_fine_if_it_was_not_read() {
    for topic in Topic::VARIANTS {
        let mut source = plain();
        source.answers.insert(key(*topic), Err("denied".into()));
        let unknown = in_summer(&source).findings.0.remove(&Unknown).unwrap().concat();
        assert!(unknown.contains(&format!("(denied): {topic}")), "{unknown}");
    }
}

#[test]
fn the_manifest_is_like_the_source() {
    let azure = "https://old.blob.core.windows.net/sql/SQL1/orders/FULL/a.bak";
    let amazon = "s3://old.s3.eu-west-1.amazonaws.com/SQL1/full/orders/a.bak";
    let with_port = "s3://shop.s3.eu-west-1.amazonaws.com:443/SQL1/a.bak";
    let of_2019 = |url| with(server(|it| it.version = "15.0.1.1".into()), LastBackup, url);
    let image = |tag| json!(format!("mcr.microsoft.com/mssql/server:{tag}"));
    let berlin = with(server(|it| it.utc_offset = 120), TimeZone, "W. Europe Standard Time");
    for (source, field, value) in [
        (plain(), "collation", json!("Latin1_General_CS_AS")),
        (plain(), "edition", json!("EnterpriseCore")),
        (plain(), "pod", json!({"requireSpread": true})),
        (berlin, "pod/env/0/value", json!("Europe/Berlin")),
        (server(|it| it.utc_offset = -300), "pod/env/0/value", json!("Etc/GMT+5")),
        (row(Sizes, "orders|13107200;other|13107200"), "storage/size", json!("150Gi")),
        (row(Hardware, "8|67108864"), "resources/limits", json!({"cpu": "8", "memory": "80Gi"})),
        (
            row(Options, "clr enabled|1;nested triggers|1"),
            "serverObjects/settings",
            json!({"clr enabled": 1}),
        ),
        (
            row(Encryptors, "TDE_Key"),
            "encryption/certificates/0/secretName",
            json!("orders-tde-key-1"),
        ),
        (row(BackupCertificates, "b"), "encryption/certificates/0/secretName", json!("orders-b-1")),
        (row(MasterKey, "k"), "databases/0/masterKeyPasswordSecret/key", json!("password")),
        (database(|it| it.has_cdc = true), "importFrom/keepCdc", json!(true)),
        (plain(), "importFrom/enableBroker", Value::Null),
        (row(Queues, "q"), "importFrom/enableBroker", json!(true)),
        (two("Standard"), "configurationOnly/replicas", json!(1)),
        (two("Enterprise"), "importFrom/store/secretName", json!("sql1-shop-source")),
        (database(|it| it.name = "注文".into()), "importFrom/store/secretName", json!("db-source")),
        (of_2019(azure), "image", image("2019-CU32-ubuntu-20.04")),
        (of_2019(azure), "importFrom/store/path", json!("SQL1")),
        (of_2019(amazon), "image", image("2022-CU27-GDR1-ubuntu-22.04")),
        (of_2019(amazon), "importFrom/store/path", json!("SQL1")),
        (of_2019(amazon), "importFrom/store/bucket", json!("old")),
        (of_2019(amazon), "importFrom/store/region", json!("eu-west-1")),
        (row(LastBackup, with_port), "importFrom/store/bucket", json!("shop")),
        (row(LastBackup, with_port), "importFrom/store/region", json!("eu-west-1")),
        (
            backups("sql1/weekly", "s3://s3.example/old/sql1/logs/a.trn"),
            "importFrom/store/path",
            json!("sql1"),
        ),
        (backups("CLUSTER1%24AG1", ""), "importFrom/store/path", json!("CLUSTER1$AG1")),
        (
            backups("_SQL%20Backups/K%C3%B6ln(old)/env=1", ""),
            "importFrom/store/path",
            json!("_SQL Backups/Köln(old)/env=1"),
        ),
        (
            database(|it| it.name = "AdventureWorks2022".into()),
            "importFrom/store/secretName",
            json!("adventurework-source"),
        ),
    ] {
        let Assessment { manifest, findings, .. } = in_summer(&source);
        assert_eq!(
            manifest.pointer(&format!("/spec/{field}")).unwrap_or_default(),
            &value,
            "{field}"
        );
        assert!(!findings.comments("").contains("correction"), "{findings:#?}");
    }
}

#[test]
fn a_name_cannot_end_its_comment() {
    let text =
        in_summer(&row(Alerts, "a\n---\rkind: Pod\u{2028}b\u{85}c")).findings.comments("a\nb");
    assert!(text.trim().split(['\n', '\r', '\u{2028}', '\u{85}']).all(|it| it.starts_with('#')));
}
