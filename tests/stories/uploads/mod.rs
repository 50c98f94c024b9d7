//! `kubectl quorate import --file`.

pub mod laptop;

use crate::{
    imports,
    removed::dba,
    stage::{Setup, Stage, clients::direct, seconds},
};
use laptop::Laptop;
use quorate::cli::import::ImportArguments;
use serde_json::json;
use std::{collections::BTreeSet, fs};
use tokio::time::{sleep, timeout};

const OLDER: &str = "15.0.4385.2";
const SALES: &str = r"CREATE DATABASE sales ON (NAME = sales, FILENAME = N'D:\Data\sales.mdf'),
    (NAME = more, FILENAME = N'E:\sales.mdf') LOG ON (NAME = journal, FILENAME = N'L:\sales.ldf');
CREATE TABLE sales.dbo.t (i int); INSERT INTO sales.dbo.t VALUES (1);";
const ROW: &str = "INSERT INTO sales.dbo.t VALUES (2); WAITFOR DELAY '00:00:02';";
const BACKUP: &str = "BACKUP DATABASE sales TO DISK = N'sales.bak';";
const FILE: &[&str] = &["sales.bak"];

async fn with_backup(stage: &Stage) -> Laptop<'_> {
    let laptop = Laptop::new(stage);
    laptop.back_up(OLDER, &format!("{SALES} {BACKUP}")).await;
    laptop
}

/// The upload takes 2 s, and the restore, the backup and the seeding 4 s each.
async fn slow_group(seed: u64) -> Stage {
    let stage = Stage::ready(Setup::new(seed)).await;
    stage.host.faults().set(|switches| {
        switches.restores_take = (seconds(4), seconds(4));
        switches.backups_take = switches.restores_take;
        switches.seeding_takes = seconds(4);
    });
    stage
}

/// Whether the volumes hold no upload, and no other databases than these beside `orders`.
fn has_only(stage: &Stage, more: &[&str]) -> bool {
    let files = stage.host.files();
    let found: BTreeSet<_> = files
        .iter()
        .filter_map(|(_, file, _)| file.strip_suffix(".mdf").or(file.strip_suffix(".bak")))
        .collect();
    found == ["master", "model", "msdb", "tempdb", "orders"].iter().chain(more).copied().collect()
}

async fn count(stage: &Stage, pod: &str, from: &str) -> i32 {
    let connection = stage.connection("person", &direct(pod)).in_master();
    connection.run(&format!("SELECT COUNT(*) FROM {from};")).await.unwrap()[0][0].get(0).unwrap()
}

async fn has_rows_everywhere(stage: &Stage, database: &str, rows: i32) {
    for pod in stage.replicas() {
        assert_eq!(count(stage, &pod, &format!("{database}.dbo.t")).await, rows, "{pod}");
    }
}

fn listed(stage: &Stage) -> Vec<String> {
    let group = stage.group();
    let databases = group["spec"]["databases"].as_array().into_iter().flatten();
    databases.map(|it| it["name"].as_str().unwrap().into()).collect()
}

#[track_caller]
fn is_refused(outcome: Result<String, String>, words: &str) {
    let error = outcome.unwrap_err();
    assert!(error.contains(words) && error.contains("To fix: "), "{error}");
}

/// Checks that a group takes no file in its present state.
pub async fn refuses_imports(stage: &Stage, words: &str) {
    let laptop = Laptop::new(stage);
    fs::write(laptop.path("any"), "TAPE").unwrap();
    is_refused(laptop.import(&["any"], None).await, words);
}

#[tokio::test(start_paused = true)]
async fn a_backup_from_windows_with_every_awkward_setting_becomes_a_database_that_fails_over() {
    let stage = Stage::ready(Setup::new(5_750)).await;
    let client = stage.client(1, seconds(1));
    let laptop = Laptop::new(&stage);
    let owner = "CREATE LOGIN stranger WITH PASSWORD = N'Other-1-word';
        ALTER AUTHORIZATION ON DATABASE::sales TO stranger;
        EXEC sp_configure N'contained database authentication', 1; RECONFIGURE;";
    let options =
        ["CONTAINMENT = PARTIAL", "RECOVERY SIMPLE", "AUTO_CLOSE ON", "SINGLE_USER", "READ_ONLY"];
    let options = options.map(|option| format!("ALTER DATABASE sales SET {option};")).concat();
    laptop.back_up(OLDER, &format!("{SALES} {owner} {options} {BACKUP}")).await;
    let said = laptop.import(FILE, None).await.unwrap();
    assert!(said.starts_with("sales is synchronized on every replica of orders"), "{said}");
    assert!(said.contains("the original owner of sales"), "{said}");
    let warning = crate::objects::warning(&stage, "UserWithoutLogin").await;
    assert!(warning.contains("SID = 0x") && warning.contains("DATABASE::[sales] TO"), "{warning}");
    has_rows_everywhere(&stage, "sales", 1).await;
    assert!(has_only(&stage, &["sales"]));
    assert_eq!(listed(&stage), ["orders", "sales"]);
    let owners = "sales.sys.database_principals AS u JOIN sys.server_principals AS p
        ON p.sid = u.sid WHERE u.principal_id = 1";
    assert_eq!(count(&stage, "orders-0", owners).await, 1);
    stage.kill("orders-0");
    stage.routed_elsewhere("orders-0", seconds(60)).await;
    stage.ends_well(seconds(300), vec![client]).await;
    dba(&stage, &stage.primary(), "INSERT INTO sales.dbo.t VALUES (2);").await;
    assert!(laptop.import(FILE, None).await.unwrap().contains("An earlier run"));
    has_rows_everywhere(&stage, "sales", 2).await;
}

#[tokio::test(start_paused = true)]
async fn an_owner_with_a_login_in_the_group_stays_the_owner() {
    let stage = Stage::ready(Setup::new(5_759)).await;
    let laptop = Laptop::new(&stage);
    let login =
        format!("CREATE LOGIN shop WITH PASSWORD = N'Other-1-word', SID = 0x{};", "AB".repeat(16));
    let owner = "ALTER AUTHORIZATION ON DATABASE::sales TO shop; USE sales; EXEC sys.sp_cdc_enable_db; USE master;";
    laptop.back_up(OLDER, &format!("{SALES} {login} {owner} {BACKUP}")).await;
    dba(&stage, "orders-0", &login).await;
    assert!(!laptop.import(FILE, None).await.unwrap().contains("Warning"));
    let shop = stage.connection_as("shop", &stage.read_write(), "shop", "Other-1-word");
    shop.in_database("sales").run("INSERT INTO dbo.t VALUES (2)").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_newest_state_in_appended_and_striped_files_is_taken_and_named() {
    let stage = Stage::ready(Setup::new(5_751)).await;
    let laptop = Laptop::new(&stage);
    let to = "TO DISK = N'a', DISK = N'b'";
    let sql = format!(
        r"{SALES} BACKUP DATABASE sales {to}; {ROW} BACKUP DATABASE sales {to}; {ROW}
        BACKUP DATABASE sales {to} WITH DIFFERENTIAL; {ROW} BACKUP DATABASE model {to};
        ALTER DATABASE sales ADD FILE (NAME = late, FILENAME = N'F:\late.ndf');
        BACKUP LOG sales TO DISK = N'1'; {ROW} BACKUP LOG sales TO DISK = N'2';"
    );
    laptop.back_up(OLDER, &sql).await;
    let sales = || ImportArguments {
        database: Some("Sales".into()),
        into: Some("o'd d]".into()),
        enable_broker: true,
        ..Default::default()
    };
    is_refused(laptop.import(&["a", "b"], None).await, "the backups are of model, sales");
    is_refused(laptop.import_with(&["a"], sales()).await, "stripe 2 of 2");
    is_refused(laptop.import_with(&["1"], sales()).await, "no full backup");
    is_refused(laptop.import_with(&["a", "b", "2"], sales()).await, "has a gap");
    let said = laptop.import_with(&["2", "b", "a", "1"], sales()).await.unwrap();
    assert_eq!([1, 2, 3].map(|set| said.contains(&format!("(set {set})"))), [false, true, true]);
    has_rows_everywhere(&stage, "[o'd d]]]", 5).await;
    assert_eq!(count(&stage, "orders-0", "sys.databases WHERE is_broker_enabled = 1").await, 2);
}

#[tokio::test(start_paused = true)]
async fn what_cannot_be_imported_is_refused_with_a_remedy_and_leaves_nothing() {
    let stage = Stage::ready(Setup::new(5_752)).await;
    let laptop = with_backup(&stage).await;
    laptop
        .back_up("17.0.1000.7", &format!("{SALES} BACKUP DATABASE sales TO DISK = N'newer';"))
        .await;
    let encrypted = "CREATE MASTER KEY ENCRYPTION BY PASSWORD = N'Other-1-word';
        CREATE CERTIFICATE tde WITH SUBJECT = N'tde'; USE sales; CREATE DATABASE ENCRYPTION KEY
        WITH ALGORITHM = AES_256 ENCRYPTION BY SERVER CERTIFICATE tde;
        ALTER DATABASE sales SET ENCRYPTION ON; BACKUP DATABASE sales TO DISK = N'tde';";
    laptop.back_up(OLDER, &format!("{SALES} {encrypted}")).await;
    let whole = fs::read(laptop.path("sales.bak")).unwrap();
    let cut = &whole[..whole.len() - 3];
    for (file, bytes) in [
        ("cut", cut),
        ("damaged", &[cut, b"???"].concat()),
        ("text", b"SELECT 1"),
        ("zip", b"PK\x03\x04"),
        ("empty", b""),
    ] {
        fs::write(laptop.path(file), bytes).unwrap();
    }
    for (file, words) in [
        ("absent", "No such file"),
        ("empty", "it is empty"),
        ("zip", ".bacpac"),
        ("text", "error 3241"),
        ("cut", "incomplete"),
        ("damaged", "error 3183"),
        ("newer", "version 17"),
        ("tde", "spec.encryption.certificates"),
    ] {
        is_refused(laptop.import(&[file], None).await, words);
        assert!(has_only(&stage, &[]), "{file}");
    }
    for name in ["ORDERS", "master", "distribution", "quorate_import", ""] {
        is_refused(laptop.import(FILE, Some(name)).await, "another name with --into");
    }
    for (megabytes, words) in [(200, "the upload takes"), (270, "the database takes")] {
        stage.host.faults().set(|switches| switches.free_bytes = megabytes << 20);
        is_refused(laptop.import(FILE, None).await, words);
    }
    dba(&stage, "orders-2", "CREATE DATABASE sales;").await;
    is_refused(laptop.import(FILE, None).await, "orders-2 has a database sales");
    dba(&stage, "orders-0", "CREATE DATABASE quorate_import;").await;
    is_refused(laptop.import(FILE, None).await, "that no import made");
    stage.pass(seconds(40)).await;
    stage.change(|spec| spec["paused"] = json!(true));
    is_refused(laptop.import(FILE, None).await, "is paused");
    assert!(has_only(&stage, &["sales", "quorate_import"]));
    assert_eq!(listed(&stage), ["orders"]);
}

#[tokio::test(start_paused = true)]
async fn a_command_that_is_killed_leaves_nothing_or_a_whole_database() {
    let stage = slow_group(5_753).await;
    let laptop = with_backup(&stage).await;
    for after in [1, 4, 8, 11] {
        assert!(timeout(seconds(after), laptop.import(FILE, None)).await.is_err());
        assert!(!has_only(&stage, &[]));
        stage.until("nothing is left", seconds(90), |stage| has_only(stage, &[])).await;
        assert_eq!(listed(&stage), ["orders"]);
    }
    assert!(timeout(seconds(8), laptop.import(FILE, None)).await.is_err());
    let seeding = stage.until("it is listed", seconds(60), |stage| listed(stage).len() == 2);
    tokio::select! {
        biased;
        _ = seeding => {}
        ended = laptop.import(FILE, None) => panic!("it has ended before: {ended:?}"),
    }
    assert!(laptop.import(FILE, None).await.unwrap().contains("An earlier run"));
    has_rows_everywhere(&stage, "sales", 1).await;
    assert!(has_only(&stage, &["sales"]));
    assert_eq!(listed(&stage), ["orders", "sales"]);
}

#[tokio::test(start_paused = true)]
async fn a_failover_ends_an_import_without_remains_and_the_next_one_works() {
    let stage = slow_group(5_754).await;
    let laptop = with_backup(&stage).await;
    for (after, is_planned) in [(3, true), (1, false), (4, false)] {
        let fault = async {
            sleep(seconds(after)).await;
            if is_planned {
                stage.ask("move", "orders-1")
            } else {
                assert!(stage.kill(&stage.primary()))
            }
        };
        is_refused(tokio::join!(laptop.import(FILE, None), fault).0, "run the command again");
        assert!(has_only(&stage, &[]), "after {after} s");
        stage.pass(seconds(10)).await;
        stage.becomes_ready_within(seconds(300)).await;
    }
    let while_seeding = async {
        sleep(seconds(12)).await;
        stage.kill(&stage.primary())
    };
    if tokio::join!(laptop.import(FILE, None), while_seeding).0.is_err() {
        stage.becomes_ready_within(seconds(300)).await;
        laptop.import(FILE, None).await.unwrap();
    }
    has_rows_everywhere(&stage, "sales", 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_long_import_keeps_others_out_and_yields_to_a_database_that_takes_its_name() {
    let stage = Stage::ready(Setup::new(5_755)).await;
    let laptop = with_backup(&stage).await;
    stage.host.faults().set(|switches| switches.restores_take = (seconds(110), seconds(110)));
    let meanwhile = async {
        sleep(seconds(10)).await;
        is_refused(laptop.import(FILE, Some("other")).await, "another import");
        dba(&stage, "orders-0", "CREATE DATABASE sales; CREATE TABLE sales.dbo.t (i int);").await;
        sleep(seconds(80)).await;
        assert!(stage.is_ready() && stage.events("StepFails").is_empty());
    };
    is_refused(tokio::join!(laptop.import(FILE, None), meanwhile).0, "never overwrites");
    assert!(has_only(&stage, &["sales"]));
    assert_eq!(count(&stage, "orders-0", "sales.dbo.t").await, 0);
}

#[tokio::test(start_paused = true)]
async fn an_empty_standard_group_from_git_takes_one_database_and_its_spec_is_left_alone() {
    let mut setup = Setup::new(5_756).spec(|spec| {
        spec["edition"] = json!("Standard");
        spec["synchronous"]["replicas"] = json!(2);
        spec["configurationOnly"] = json!({ "replicas": 1 });
        spec["databases"] = json!([]);
    });
    setup.desired["metadata"]["labels"] = json!({ "kustomize.toolkit.fluxcd.io/name": "shop" });
    let stage = Stage::ready(setup).await;
    let laptop = with_backup(&stage).await;
    let said = laptop.import(FILE, None).await.unwrap();
    assert!(said.ends_with("so commit this: spec: databases: - name: sales"), "{said}");
    assert!(listed(&stage).is_empty());
    is_refused(laptop.import(FILE, Some("second")).await, "Standard edition allows only one");
    stage.change(|spec| spec["databases"] = json!([{ "name": "sales" }]));
    stage.becomes_ready().await;
    assert_eq!(count(&stage, "orders-0", "sales.dbo.t").await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_group_that_was_itself_imported_takes_a_file_after_its_cutover_and_not_before() {
    let (stage, source) = imports::following(imports::setup(5_759)).await;
    refuses_imports(&stage, "is still being created or restored").await;
    source.backup("TAIL").await;
    imports::arrives(&stage).await;
    with_backup(&stage).await.import(FILE, None).await.unwrap();
    has_rows_everywhere(&stage, "sales", 1).await;
}
