//! `kubectl quorate assess` against a server that Quorate does not manage.

use crate::{
    objects::add_job,
    stage::{Setup, Stage},
    stream::site::{PASSWORD, SPARE, Site, Wire},
};
use clap::{Args as _, FromArgMatches as _};
use quorate::{
    assess::{
        Findings,
        Heading::{self, Blocked, Manual, Unknown},
    },
    cli::assess::{AssessArguments, report},
};
use serde_json::{Value, json};
use standin::sim::SimNet;
use std::{fs, os::unix::fs::PermissionsExt as _};

/// Runs the command, with the password in a file as Notepad saves it.
pub async fn assess(
    net: &SimNet,
    password: &str,
    line: &str,
) -> Result<(String, Findings), String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, format!("\u{feff}{password}\r\n")).unwrap();
    let line = format!("assess -n shop --password-file {} {line}", file.path().display());
    let command = AssessArguments::augment_args(clap::Command::new("assess"));
    let matches = command.try_get_matches_from(line.split_whitespace()).unwrap();
    let arguments = AssessArguments::from_arg_matches(&matches).unwrap();
    report(&Wire(net.host("dba")), &arguments, jiff::Timestamp::UNIX_EPOCH).await
}

async fn source(version: &str, batches: &[&str]) -> Site {
    let site = Site::new(5_730, version).await;
    site.start(SPARE, version, false).await;
    site.switch(|it| it.shows_windows_features = true);
    let first =
        ["CREATE DATABASE orders; CREATE DATABASE [o'ld]", "USE orders; CREATE TABLE t (id int)"];
    for batch in first.iter().chain(batches) {
        site.on(SPARE, batch).await.unwrap();
    }
    site
}

fn has(findings: &Findings, heading: Heading, all: &[&str]) {
    for words in all {
        assert!(findings.0[&heading].concat().contains(words), "{words}: {findings:#?}");
    }
}

#[tokio::test(start_paused = true)]
async fn what_cannot_move_is_named_and_manifest_and_secret_apply() {
    let owned = |job, owner| add_job(job).replace("N'sa'", &format!("N'SHOP\\{owner}'"));
    let batches = [
        "CREATE PROCEDURE export AS EXEC XP_CMDSHELL 'dir'",
        "CREATE PROCEDURE pay AS EXEC (N'begin distributed\ntran')",
        "CREATE MASTER KEY ENCRYPTION BY PASSWORD = N'Some-word-1'; EXEC sys.sp_cdc_enable_db",
        "USE master; ALTER DATABASE [o'ld] SET RECOVERY SIMPLE; CREATE TABLE CommandLog (id int);
        CREATE MASTER KEY ENCRYPTION BY PASSWORD = N'Some-word-1';
        CREATE CERTIFICATE tde WITH SUBJECT = N'tde';
        CREATE LOGIN [SHOP\\dba] FROM WINDOWS; CREATE LOGIN [SHOP\\ann] FROM WINDOWS;
        ALTER SERVER ROLE sysadmin ADD MEMBER [SHOP\\dba];
        CREATE LOGIN shop WITH PASSWORD = N'Some-word-1', DEFAULT_DATABASE = [o'ld];
        EXEC sp_addlinkedserver N'hr'; EXEC sp_addlinkedserver N'erp', N'', N'MSDASQL'",
        "USE orders; CREATE DATABASE ENCRYPTION KEY WITH ALGORITHM = AES_256
        ENCRYPTION BY SERVER CERTIFICATE tde",
        &(owned("tidy", "dba") + &owned("report", "ann")),
        &add_job("zip").replace("N'write'", "N'write', @subsystem = N'CmdExec'"),
        &add_job("log").replace("INSERT", "EXEC dbo.DatabaseBackup; INSERT"),
        &add_job("other").replace("N'orders'", "N'o''ld'"),
    ];
    let site = source("16.0.4225.2", &batches).await;
    site.switch(|it| it.container_bytes = 8_192);
    let (text, findings) = assess(&site.net, PASSWORD, "-S tcp:spare,1433 -U sa -C").await.unwrap();
    assert_eq!(findings.0.get(&Unknown), None);
    has(
        &findings,
        Blocked,
        &[
            "FileTable: documents in o'ld, documents in orders.",
            "UNSAFE: Utilities in o'ld, Utilities in orders.",
            "xp_cmdshell: export in orders.",
            "transactions: pay in orders.",
            "model: o'ld.",
            "products: erp.",
            "login: hr.",
            "CmdExec in job zip.",
            "Severity 17",
        ],
    );
    has(
        &findings,
        Manual,
        &[
            "SHOP\\ann, SHOP\\dba.",
            "t in orders",
            "job log.",
            "CommandLog",
            "certificate tde",
            "orders has a master key",
        ],
    );
    assert!(!text.contains("kind: Secret") && !text.contains("Some-word-1"), "{text}");

    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("objects.yaml");
    let line = format!("-S spare -U sa -C -d ORDERS --server-objects {}", file.display());
    fs::write(&file, "mine").unwrap();
    assert!(assess(&site.net, PASSWORD, &line).await.unwrap_err().contains("it exists"));
    assert_eq!(fs::read(&file).unwrap(), b"mine");
    fs::remove_file(&file).unwrap();
    assess(&site.net, PASSWORD, &line).await.unwrap();
    let (text, findings) = assess(&site.net, PASSWORD, &line).await.unwrap();
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    has(
        &findings,
        Manual,
        &["other (it runs in o'ld", "report (its owner", "zip (a step", "does not move: shop."],
    );
    let stage = Stage::empty(Setup::new(5_730));
    for text in [text, fs::read_to_string(&file).unwrap()] {
        stage.plane.api.kubectl_apply(&serde_saphyr::from_str(&text).unwrap()).unwrap();
    }
    let from = &stage.group()["spec"]["importFrom"];
    assert_eq!([&from["keepCdc"], &from["enableBroker"]], [true, true]);
    let jobs =
        stage.host.secret("shop", from["serverObjectsSecret"].as_str().unwrap(), "jobs.json");
    let jobs: Value = serde_json::from_slice(&jobs.unwrap()).unwrap();
    let jobs: Value =
        jobs["entries"].as_object().unwrap().values().map(|it| it[1]["Job"].clone()).collect();
    let job = |name, is_enabled| json!({"name": name, "is_enabled": is_enabled});
    assert_eq!(jobs, json!([job("log", false), job("tidy", true)]));
}

#[tokio::test(start_paused = true)]
async fn a_copy_only_backup_a_trigger_and_an_output_file_are_found() {
    let batches = [
        "USE master; CREATE MASTER KEY ENCRYPTION BY PASSWORD = N'Some-word-1';
        CREATE CERTIFICATE nightly WITH SUBJECT = N'nightly'",
        "BACKUP DATABASE orders TO DISK = N'a'
        WITH COPY_ONLY, FORMAT, ENCRYPTION (ALGORITHM = AES_256, SERVER CERTIFICATE = nightly)",
        &add_job("tidy").replace("N'write'", "N'write', @output_file_name = N'D:\\tidy.txt'"),
        "CREATE TRIGGER gate ON ALL SERVER FOR LOGON AS IF 1 = 0 ROLLBACK",
    ];
    let site = source("16.0.4225.2", &batches).await;
    let (_, findings) = assess(&site.net, PASSWORD, "-S spare -U sa -C").await.unwrap();
    has(&findings, Manual, &["certificate nightly", "path: job tidy.", "do not move: gate."]);
}

#[tokio::test(start_paused = true)]
async fn what_an_old_server_or_a_weak_login_does_not_show_is_not_taken_as_fine() {
    let batch = "USE master; CREATE LOGIN ann WITH PASSWORD = N'Some-word-1';
        BACKUP DATABASE [o'ld] TO DISK = N'a'; BACKUP LOG [o'ld] TO DISK = N'b' WITH NORECOVERY";
    let site = source("14.0.3456.2", &[batch]).await;
    site.switch(|it| it.shows_windows_features = false);
    let (_, findings) = assess(&site.net, PASSWORD, "-S spare -U sa -C").await.unwrap();
    has(&findings, Unknown, &["o'ld (it is RESTORING): CLR assemblies", "time zone is unknown"]);
    assert_eq!([Blocked, Unknown].map(|it| findings.count(it)), [0, 2], "{findings:#?}");
    let (_, findings) = assess(&site.net, "Some-word-1", "-S spare -U ann -C").await.unwrap();
    has(&findings, Unknown, &["not sysadmin", "in orders (error 916", "job steps", "encryption"]);

    let other = rcgen::generate_simple_self_signed([SPARE.into()]).unwrap().cert.pem();
    let files = [site.certificate.as_str(), &other, "none"].map(|text| {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, text).unwrap();
        (format!("-S spare -U ann --ca-file {}", file.path().display()), file)
    });
    assess(&site.net, "Some-word-1", &files[0].0).await.unwrap();
    for (line, words) in [
        (files[1].0.as_str(), "unknown CA"),
        (files[2].0.as_str(), "has no certificate"),
        ("-S spare -U ann", "cannot read spare,1433"),
        ("-S spare:1500 -U ann -C", "check host, port"),
        ("-S spare -U sa -C", "check the password"),
        ("-S spare -U ann -C -d orders,nope", "no user database nope"),
        ("-S spare -U ann -C --server-objects -", "as a sysadmin"),
        ("-S spare -U ann -C --store http://a.example/b?sig=Some-word-1", "not the URL"),
    ] {
        let error = assess(&site.net, "Some-word-1", line).await.unwrap_err();
        assert!(error.contains(words) && !error.contains("Some-word-1"), "{line}: {error}");
    }
}
