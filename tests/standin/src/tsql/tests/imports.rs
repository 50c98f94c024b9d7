//! The backups of another server, and how copies that are restored from them enter a group.

use super::{
    backups::{COPY, MINUTE, MOVE, named, refusal, shop},
    replicas::{READY, Replicas},
    restores::{begin, carry, moment},
    *,
};
use crate::faults::Switches;
use tokio::time::timeout;

const TAIL: &str = "BACKUP LOG shop TO DISK = N'tail' WITH NORECOVERY";
const ADD: &str = "ALTER AVAILABILITY GROUP ag ADD DATABASE shop";
const JOIN: &str = "ALTER DATABASE shop SET HADR AVAILABILITY GROUP = ag";
const RECOVER: &str = "RESTORE DATABASE shop WITH RECOVERY";
const ALL: &[&str] = &["full", "log", "tail"];

fn refusing(switches: &mut Switches) {
    switches.restored_copies_join = false;
    switches.adds_restored_databases = false;
}

/// Each replica has restored its files of an older server, and the primary has recovered them.
async fn restored(seeding: &str, files: [&[&str]; 3], turn: fn(&mut Switches)) -> Replicas {
    let source = &mut login(&start(&Disk::memory(), "15.0.1.1").await, "sa", "").await.unwrap();
    let sql = "CREATE DATABASE shop; CREATE TABLE shop.dbo.t (id int);
        BACKUP DATABASE shop TO DISK = N'full'; INSERT INTO shop.dbo.t VALUES (1);
        BACKUP LOG shop TO DISK = N'log'; INSERT INTO shop.dbo.t VALUES (2);
        CREATE DATABASE other; BACKUP DATABASE other TO DISK = N'other'";
    run(source, &format!("{sql}; {TAIL}")).await.fine();
    let mut replicas = Replicas::new(seeding).await;
    for (on, files) in files.into_iter().enumerate() {
        replicas.servers[on].instance.faults().set(turn);
        for file in files {
            carry(file, &source.server, &replicas.servers[on]);
            replicas
                .fine(on, &format!("RESTORE DATABASE shop FROM DISK = N'{file}' WITH NORECOVERY"))
                .await;
        }
    }
    replicas.fine(0, RECOVER).await;
    replicas
}

async fn add(replicas: &mut Replicas) {
    replicas.fine(0, ADD).await;
    tokio::time::sleep(MINUTE).await;
}

#[tokio::test(start_paused = true)]
async fn copies_at_the_point_of_recovery_join_and_no_seeding_replaces_them() {
    for (seeding, attempts) in [("MANUAL", vec![]), ("AUTOMATIC", vec!["FAILED"])] {
        let mut replicas = restored(seeding, [ALL; 3], |_| ()).await;
        add(&mut replicas).await;
        replicas.fine(1, JOIN).await;
        replicas.fine(2, JOIN).await;
        replicas.until(0, READY, &["sql-0", "sql-1", "sql-2"]).await;
        replicas.fine(0, "INSERT INTO shop.dbo.t VALUES (3)").await;
        replicas.until(1, "SELECT id FROM shop.dbo.t", &["1", "2", "3"]).await;
        let seedings = "SELECT DISTINCT current_state FROM sys.dm_hadr_automatic_seeding";
        assert_eq!(replicas.fine(1, seedings).await.column(), attempts);
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_at_another_point_is_refused() {
    let mut replicas = restored("MANUAL", [&ALL[..2], ALL, &ALL[..1]], |_| ()).await;
    add(&mut replicas).await;
    assert_eq!(replicas.numbers(1, JOIN).await[0], 1412);
    assert_eq!(replicas.numbers(2, JOIN).await[0], 1408);
    replicas.servers[2].instance.faults().set(|switches| switches.copies_join_without_log = true);
    assert_eq!(replicas.numbers(2, JOIN).await[0], 1478);

    let mut replicas = restored("MANUAL", [ALL, ALL, &["other"]], |_| ()).await;
    add(&mut replicas).await;
    replicas.servers[2].instance.faults().set(|switches| switches.copies_join_without_log = true);
    assert_eq!(replicas.numbers(2, JOIN).await[0], 1407);
    replicas.fine(0, "BACKUP LOG shop TO DISK = N'new'").await;
    assert_eq!(replicas.numbers(1, JOIN).await[0], 1478);
    carry("new", &replicas.servers[0], &replicas.servers[1]);
    replicas.fine(1, &format!("RESTORE LOG shop FROM DISK = N'new' WITH NORECOVERY; {JOIN}")).await;
    replicas.until(0, READY, &["sql-0", "sql-1"]).await;
}

#[tokio::test(start_paused = true)]
async fn when_switched_so_a_restored_database_needs_a_backup_and_its_copies_do_not_join() {
    let mut replicas = restored("MANUAL", [ALL; 3], refusing).await;
    let chains = "SELECT COUNT(last_log_backup_lsn) FROM sys.database_recovery_status";
    assert_eq!(replicas.fine(0, chains).await.row(), ["0"]);
    replicas.servers[0].instance.faults().set(|switches| switches.shows_restored_log_chain = true);
    assert_eq!(replicas.fine(0, chains).await.row(), ["1"]);
    assert_eq!(replicas.numbers(0, ADD).await, [1475]);
    replicas.fine(0, "BACKUP DATABASE shop TO DISK = N'NUL'").await;
    add(&mut replicas).await;
    assert_eq!(replicas.numbers(1, JOIN).await[0], 1478);
}

#[tokio::test(start_paused = true)]
async fn only_a_database_that_is_open_to_all_writers_is_added() {
    let mut replicas = restored("MANUAL", [ALL, &[], &[]], |_| ()).await;
    for (set, error, reset) in [
        ("READ_ONLY", 1466, "READ_WRITE"),
        ("SINGLE_USER", 924, "MULTI_USER"),
        ("AUTO_CLOSE ON", 1469, "AUTO_CLOSE OFF"),
    ] {
        replicas.fine(0, &format!("ALTER DATABASE shop SET {set}")).await;
        assert_eq!(replicas.numbers(0, ADD).await, [error]);
        replicas.fine(0, &format!("ALTER DATABASE shop SET {reset}")).await;
    }
    replicas.fine(0, ADD).await;
    assert_eq!(replicas.numbers(0, TAIL).await, [1468, 3013]);
    assert_eq!(replicas.numbers(0, "ALTER DATABASE shop SET AUTO_CLOSE ON").await, [1468, 5069]);
    replicas.fine(0, "ALTER DATABASE shop SET AUTO_SHRINK OFF").await;
}

#[tokio::test]
async fn a_tail_log_backup_closes_the_database_and_carries_its_settings() {
    let s = &mut shop().await;
    let _user = login(&s.server, "sa", "shop").await.unwrap();
    assert_eq!(refusal(s, TAIL).await, 3101);
    assert_eq!(run(s, "ALTER DATABASE shop SET SINGLE_USER").await.numbers()[0], 5070);
    run(s, "ALTER DATABASE shop SET SINGLE_USER WITH ROLLBACK IMMEDIATE").await.fine();
    run(s, TAIL).await.fine();
    assert_eq!(run(s, "INSERT INTO shop.dbo.t VALUES (2)").await.numbers(), [927]);
    let header = run(s, "RESTORE HEADERONLY FROM DISK = N'tail'").await;
    assert_eq!(named(&header, "IsForceOffline"), ["1"]);
    run(s, RECOVER).await.fine();
    run(s, "INSERT INTO shop.dbo.t VALUES (2); BACKUP LOG shop TO DISK = N'later'").await.fine();
    begin(s).await;
    run(s, "RESTORE LOG copy FROM DISK = N'tail' WITH NORECOVERY").await.fine();
    run(s, "RESTORE LOG copy FROM DISK = N'later'").await.fine();
    assert_eq!(run(s, COPY).await.column(), ["1", "2"]);
    let _only = login(&s.server, "sa", "copy").await.unwrap();
    assert_eq!(run(s, "USE copy").await.numbers(), [924]);
    run(s, &format!("CREATE LOGIN clerk WITH PASSWORD = '{PASSWORD}'")).await.fine();
    run(s, "ALTER DATABASE shop SET RESTRICTED_USER").await.fine();
    let clerk = &mut login(&s.server, "clerk", "").await.unwrap();
    assert_eq!(run(clerk, "USE shop").await.numbers(), [923]);
}

#[tokio::test]
async fn each_file_from_windows_has_to_be_moved_also_one_that_the_log_adds() {
    let s = &mut sa().await;
    let more = r"ALTER DATABASE shop ADD FILE (NAME = more, FILENAME = N'E:\more.ndf')";
    let sql = r"CREATE DATABASE shop ON (NAME = shop, FILENAME = N'D:\shop.mdf')
        LOG ON (NAME = N'shop_log', FILENAME = N'L:\shop.ldf');
        BACKUP DATABASE shop TO DISK = N'full'";
    run(s, &format!("{sql}; {more}; BACKUP LOG shop TO DISK = N'1'")).await.fine();
    assert_eq!(run(s, more).await.numbers()[0], 1828);
    let unmoved = [5133, 3156, 3119, 3013];
    assert_eq!(run(s, "RESTORE DATABASE copy FROM DISK = N'full'").await.numbers(), unmoved);
    begin(s).await;
    assert_eq!(run(s, "RESTORE LOG copy FROM DISK = N'1'").await.numbers(), unmoved);
    let listed = run(s, "RESTORE FILELISTONLY FROM DISK = N'1'").await;
    assert_eq!(named(&listed, "PhysicalName"), [r"D:\shop.mdf", r"L:\shop.ldf", r"E:\more.ndf"]);
    run(s, "RESTORE LOG copy FROM DISK = N'1' WITH MOVE N'more' TO N'copy.ndf'").await.fine();
    let paths = "SELECT physical_name FROM sys.master_files WHERE database_id = DB_ID(N'copy')";
    assert_eq!(run(s, paths).await.column(), ["copy.mdf", "copy.ldf", "copy.ndf"]);
}

#[tokio::test]
async fn stripes_share_a_media_set_until_they_are_formatted() {
    let s = &mut shop().await;
    let mut ids = Vec::new();
    for option in ["NOINIT", "INIT", "FORMAT"] {
        run(s, &format!("BACKUP DATABASE shop TO DISK = N'1', DISK = N'2' WITH {option}"))
            .await
            .fine();
        for file in ["1", "2"] {
            let label = run(s, &format!("RESTORE LABELONLY FROM DISK = N'{file}'")).await.row();
            assert_eq!(label[2..4], ["2", file]);
            ids.push(label[1].clone());
        }
    }
    assert_eq!(ids.chunk_by(|a, b| a == b).map(<[_]>::len).collect::<Vec<_>>(), [4, 2]);
}

#[tokio::test]
async fn a_header_shows_a_set_that_is_damaged_or_cut_off() {
    let s = &mut shop().await;
    s.server.instance.faults().set(|switches| switches.pages_are_damaged = true);
    let backup = "BACKUP DATABASE shop TO DISK = N'full' WITH CHECKSUM";
    assert_eq!(refusal(s, backup).await, 3043);
    run(s, &format!("{backup}, CONTINUE_AFTER_ERROR")).await.fine();
    let headers = "RESTORE HEADERONLY FROM DISK = N'full'";
    assert_eq!(named(&run(s, headers).await, "IsDamaged"), ["0", "1"]);
    assert_eq!(
        refusal(s, &format!("RESTORE DATABASE copy FROM DISK = N'full' WITH FILE = 2, {MOVE}"))
            .await,
        3183
    );
    let disk = s.server.instance.config().disk.clone();
    let bytes = disk.read("full").unwrap().unwrap();
    disk.write("full", &bytes[..bytes.len() - 1]).unwrap();
    assert_eq!(run(s, headers).await.column(), ["NULL", "*** INCOMPLETE ***"]);
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_log_is_repeated_with_restart() {
    let s = &mut shop().await;
    run(s, "INSERT INTO shop.dbo.t VALUES (2); BACKUP LOG shop TO DISK = N'1'").await.fine();
    s.server.instance.faults().set(|switches| switches.restores_take = (MINUTE, MINUTE));
    let log = "RESTORE LOG copy FROM DISK = N'1'";
    for option in ["RESTART", "RECOVERY"] {
        begin(s).await;
        assert!(timeout(MINUTE / 2, run(s, log)).await.is_err());
        assert_eq!(refusal(s, log).await, 4319);
        assert_eq!(refusal(s, "RESTORE DATABASE copy WITH RECOVERY").await, 4333);
        s.server
            .instance
            .faults()
            .set(|switches| switches.repeats_without_restart = option != "RESTART");
        run(s, &format!("{log} WITH {option}")).await.fine();
        assert_eq!(run(s, COPY).await.column(), ["1", "2"]);
    }
}

#[tokio::test]
async fn a_database_is_renamed_while_nobody_uses_it_and_keeps_its_files() {
    let s = &mut shop().await;
    let user = login(&s.server, "sa", "shop").await.unwrap();
    let rename = "ALTER DATABASE shop MODIFY NAME = copy";
    assert_eq!(run(s, rename).await.numbers(), [5030]);
    drop(user);
    assert_eq!(run(s, "ALTER DATABASE shop MODIFY NAME = msdb").await.numbers(), [1801]);
    run(s, rename).await.fine();
    assert_eq!(run(s, COPY).await.column(), ["1"]);
    let files =
        "SELECT DB_NAME(database_id) FROM sys.master_files WHERE physical_name LIKE N'%shop%'";
    assert_eq!(run(s, files).await.column(), ["copy", "copy"]);
}

#[tokio::test(start_paused = true)]
async fn copies_that_stopped_at_the_same_moment_join() {
    let s = &mut shop().await;
    run(s, "INSERT INTO shop.dbo.t VALUES (2)").await.fine();
    let stop = moment(s).await;
    run(s, "DELETE FROM shop.dbo.t; BACKUP LOG shop TO DISK = N'log'").await.fine();
    let mut replicas = Replicas::new("MANUAL").await;
    let sql = format!(
        "RESTORE DATABASE shop FROM DISK = N'full' WITH NORECOVERY;
         RESTORE LOG shop FROM DISK = N'log' WITH NORECOVERY, STOPAT = N'{stop}'"
    );
    for on in 0..2 {
        ALL[..2].iter().for_each(|file| carry(file, &s.server, &replicas.servers[on]));
        replicas.fine(on, &sql).await;
    }
    replicas.fine(0, RECOVER).await;
    add(&mut replicas).await;
    replicas.fine(1, JOIN).await;
    replicas.until(0, READY, &["sql-0", "sql-1"]).await;
    replicas.until(1, "SELECT id FROM shop.dbo.t", &["1", "2"]).await;
}
