//! RESTORE on one instance.

use super::{
    backups::{COPY, MINUTE, MOVE, refusal, shop},
    *,
};
use tokio::time::{sleep, timeout};

/// Restores the file `full` as the database copy, which stays RESTORING.
pub(super) async fn begin(session: &mut Session) {
    run(
        session,
        &format!("RESTORE DATABASE copy FROM DISK = N'full' WITH {MOVE}, REPLACE, NORECOVERY"),
    )
    .await
    .fine();
}

/// The local time, a minute after what came before and a minute before what follows.
pub(super) async fn moment(session: &mut Session) -> String {
    let sql = "WAITFOR DELAY '00:01'; SELECT CONVERT(nvarchar(23), GETDATE(), 126); WAITFOR DELAY \
               '00:01'";
    run(session, sql).await.row().remove(0)
}

#[tokio::test]
async fn backups_are_restored_in_their_order_and_in_no_other() {
    let s = &mut shop().await;
    let sql = "INSERT INTO shop.dbo.t VALUES (2); BACKUP LOG shop TO DISK = N'1';
        INSERT INTO shop.dbo.t VALUES (3); BACKUP DATABASE shop TO DISK = N'diff' WITH DIFFERENTIAL;
        INSERT INTO shop.dbo.t VALUES (4); BACKUP LOG shop TO DISK = N'2';
        BACKUP DATABASE shop TO DISK = N'NUL'; BACKUP DATABASE shop TO DISK = N'other' WITH DIFFERENTIAL";
    run(s, sql).await.fine();
    assert_eq!(refusal(s, "RESTORE LOG copy FROM DISK = N'1'").await, 3118);
    begin(s).await;
    assert_eq!(run(s, COPY).await.numbers(), [927]);
    assert_eq!(run(s, "ALTER AUTHORIZATION ON DATABASE::copy TO sa").await.numbers(), [927]);
    assert_eq!(refusal(s, "RESTORE LOG copy FROM DISK = N'2'").await, 4305);
    assert_eq!(refusal(s, "RESTORE LOG copy FROM DISK = N'diff'").await, 3135);
    assert_eq!(refusal(s, "RESTORE DATABASE copy FROM DISK = N'other'").await, 3136);
    run(s, "RESTORE DATABASE copy FROM DISK = N'diff' WITH NORECOVERY").await.fine();
    let reached = "SELECT b.type FROM sys.master_files AS f JOIN msdb.dbo.backupset AS b ON \
                   b.last_lsn = f.redo_start_lsn";
    assert_eq!(run(s, reached).await.row(), ["I"]);
    assert_eq!(refusal(s, "RESTORE LOG copy FROM DISK = N'1'").await, 4326);
    run(
        s,
        "RESTORE LOG copy FROM DISK = N'2' WITH NORECOVERY; RESTORE DATABASE copy WITH RECOVERY",
    )
    .await
    .fine();
    assert_eq!(run(s, COPY).await.column(), ["1", "2", "3", "4"]);
    assert_eq!(refusal(s, "RESTORE LOG copy FROM DISK = N'2'").await, 3117);
}

#[tokio::test]
async fn values_of_every_kind_come_back_from_the_log_and_a_restore_goes_on_after_a_crash() {
    let disk = Disk::memory();
    let s = &mut login(&start(&disk, "16.0.1.1").await, "sa", "").await.unwrap();
    let sql = "CREATE DATABASE shop; BACKUP DATABASE shop TO DISK = N'full';
        CREATE TABLE shop.dbo.t (a int, b float, c nvarchar(9), d varbinary(9), e int);
        DECLARE @a int = -7, @b float = 1.5, @c nvarchar(9) = N'äö', @d varbinary(9) = 0x00FF, @e int;
        INSERT INTO shop.dbo.t VALUES (@a, @b, @c, @d, @e); BACKUP LOG shop TO DISK = N'1';
        UPDATE shop.dbo.t SET a = a * 2; BACKUP LOG shop TO DISK = N'2'";
    run(s, sql).await.fine();
    begin(s).await;
    run(s, "RESTORE LOG copy FROM DISK = N'1' WITH NORECOVERY").await.fine();
    s.server.instance.crash();
    let s = &mut login(&start(&disk, "16.0.1.1").await, "sa", "").await.unwrap();
    run(s, "RESTORE LOG copy FROM DISK = N'2'").await.fine();
    assert_eq!(
        run(s, "SELECT * FROM copy.dbo.t").await.row(),
        run(s, "SELECT * FROM shop.dbo.t").await.row()
    );
}

#[tokio::test(start_paused = true)]
async fn stopat_is_local_time_on_the_clock_of_the_instance() {
    let s = &mut shop().await;
    s.server.instance.faults().set(|switches| switches.zone_ahead = -7_200);
    s.server.instance.faults().set(|switches| switches.clock_ahead = 600);
    assert_eq!(run(s, "SELECT DATEDIFF(second, GETUTCDATE(), GETDATE())").await.row(), ["-7200"]);
    let early = moment(s).await;
    run(
        s,
        "INSERT INTO shop.dbo.t VALUES (2); BACKUP LOG shop TO DISK = N'1'; INSERT INTO \
         shop.dbo.t VALUES (3)",
    )
    .await
    .fine();
    let stop = moment(s).await;
    let sql = "DELETE FROM shop.dbo.t; BACKUP LOG shop TO DISK = N'2'; BACKUP LOG shop TO DISK = N'3';
        BACKUP DATABASE shop TO DISK = N'late'; SELECT DATEDIFF(second, log_backup_time, GETDATE()) / 60 FROM sys.dm_db_log_stats(5)";
    assert_eq!(run(s, sql).await.row(), ["0"]);
    assert_eq!(
        refusal(s, &format!("RESTORE DATABASE copy FROM DISK = N'late' WITH STOPAT = N'{stop}'"))
            .await,
        4338
    );
    begin(s).await;
    let log = |file: u8, at: &str| {
        format!("RESTORE LOG copy FROM DISK = N'{file}' WITH STOPAT = N'{at}'")
    };
    assert_eq!(run(s, &log(1, &stop)).await.fine().infos[0].number, 4322);
    assert_eq!(refusal(s, &log(2, &early)).await, 4335);
    assert_eq!(refusal(s, &log(2, "2099-01-01T00:00:00.123456")).await, 3217);
    run(s, &(log(2, &stop) + ", NORECOVERY")).await.fine();
    assert_eq!(refusal(s, &log(3, &stop)).await, 4305);
    run(s, &log(2, &stop)).await.fine();
    assert_eq!(run(s, COPY).await.column(), ["1", "2", "3"]);
}

#[tokio::test(start_paused = true)]
async fn what_is_committed_during_a_log_backup_is_in_the_next_one() {
    let s = &mut shop().await;
    let other = &mut login(&s.server, "sa", "").await.unwrap();
    s.server.instance.faults().set(|switches| switches.log_backups_take = (MINUTE, MINUTE));
    let both = run(s, "BACKUP LOG shop TO DISK = N'1'; BACKUP LOG shop TO DISK = N'2'");
    tokio::join!(both, run(other, "WAITFOR DELAY '00:00:30'; INSERT INTO shop.dbo.t VALUES (2)"));
    for (last, rows) in [(1, vec!["1"]), (2, vec!["1", "2"])] {
        begin(s).await;
        run(
            s,
            &format!(
                "RESTORE LOG copy FROM DISK = N'1' WITH NORECOVERY; RESTORE LOG copy FROM DISK = \
                 N'{last}'"
            ),
        )
        .await
        .fine();
        assert_eq!(run(s, COPY).await.column(), rows);
    }
}

#[tokio::test]
async fn a_recovered_database_is_on_a_path_of_its_own() {
    let s = &mut shop().await;
    begin(s).await;
    let sql = "RESTORE DATABASE copy; INSERT INTO copy.dbo.t VALUES (7); INSERT INTO copy.dbo.t VALUES (8);
        BACKUP LOG copy TO DISK = N'own'; INSERT INTO shop.dbo.t VALUES (2); BACKUP LOG shop TO DISK = N'1'";
    run(s, sql).await.fine();
    begin(s).await;
    run(s, "RESTORE LOG copy FROM DISK = N'1' WITH NORECOVERY").await.fine();
    assert_eq!(refusal(s, "RESTORE LOG copy FROM DISK = N'own'").await, 4330);
    begin(s).await;
    run(s, "RESTORE LOG copy FROM DISK = N'own'").await.fine();
    assert_eq!(run(s, COPY).await.column(), ["1", "7", "8"]);
}

#[tokio::test]
async fn nothing_is_overwritten_unless_the_statement_says_so() {
    let s = &mut shop().await;
    assert_eq!(refusal(s, "RESTORE DATABASE shop FROM DISK = N'full'").await, 3159);
    assert_eq!(
        refusal(s, "CREATE DATABASE own; RESTORE DATABASE own FROM DISK = N'full'").await,
        3154
    );
    let copy = |options: &str| format!("RESTORE DATABASE copy FROM DISK = N'full' WITH {options}");
    assert_eq!(run(s, &copy("REPLACE")).await.numbers(), [1834, 3156, 3119, 3013]);
    assert_eq!(
        run(s, &copy("MOVE 'shop' TO 'a', MOVE 'shop_log' TO 'a'")).await.numbers(),
        [3176, 3119, 3013]
    );
    assert_eq!(refusal(s, &copy("MOVE 'copy' TO 'a'")).await, 3234);
    s.server.instance.faults().set(|switches| switches.free_bytes = 1 << 20);
    assert_eq!(run(s, &copy(MOVE)).await.numbers(), [3257, 3119, 3013]);
    s.server.instance.faults().set(|switches| {
        // The log of `shop` takes half of it.
        switches.free_bytes = 2 << 30;
        switches.grown_log_bytes = 1 << 30;
    });
    assert_eq!(run(s, &copy(MOVE)).await.numbers(), [3257, 3119, 3013]);
    s.server.instance.faults().set(|switches| switches.grown_log_bytes = 0);
    assert_eq!(run(s, "SELECT DB_ID(N'copy')").await.row(), ["NULL"]);
    let (mut user, replace) = (
        login(&s.server, "sa", "shop").await.unwrap(),
        "RESTORE DATABASE shop FROM DISK = N'full' WITH REPLACE",
    );
    assert_eq!([refusal(s, replace).await, refusal(&mut user, replace).await], [3101, 3102]);
    run(&mut user, "DROP TABLE t; USE master").await.fine();
    run(s, replace).await.fine();
    assert_eq!(run(&mut user, "SELECT id FROM shop.dbo.t").await.column(), ["1"]);
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_was_cut_short_has_to_begin_again() {
    let s = &mut shop().await;
    let other = &mut login(&s.server, "sa", "").await.unwrap();
    s.server.instance.faults().set(|switches| switches.restores_take = (MINUTE, MINUTE));
    let meanwhile = async {
        sleep(MINUTE / 4).await;
        assert_eq!(refusal(other, "RESTORE DATABASE copy WITH RECOVERY").await, 3101);
    };
    assert!(tokio::join!(timeout(MINUTE / 2, begin(s)), meanwhile).0.is_err());
    let state =
        "SELECT state_desc, redo_start_lsn FROM sys.master_files WHERE physical_name = N'copy.mdf'";
    assert_eq!(run(s, state).await.row(), ["RESTORING", "NULL"]);
    assert_eq!(refusal(s, "RESTORE DATABASE copy WITH RECOVERY").await, 4333);
    assert_eq!(
        refusal(s, "BACKUP LOG shop TO DISK = N'1'; RESTORE LOG copy FROM DISK = N'1'").await,
        4319
    );
    begin(s).await;
    run(s, "RESTORE LOG copy FROM DISK = N'1'").await.fine();
}

/// Copies a file from one instance to another.
pub(super) fn carry(file: &str, from: &Server, to: &Server) {
    to.instance
        .config()
        .disk
        .write(file, &from.instance.config().disk.read(file).unwrap().unwrap())
        .unwrap();
}

#[tokio::test]
async fn another_instance_needs_the_version_and_the_certificate() {
    let s = &mut shop().await;
    assert_eq!(run(s, "ALTER DATABASE shop SET ENCRYPTION ON").await.numbers(), [33_106]);
    run(
        s,
        "CREATE MASTER KEY ENCRYPTION BY PASSWORD = 'Secret-1-word'; CREATE CERTIFICATE tde WITH \
         SUBJECT = 'tde'",
    )
    .await
    .fine();
    let key = "USE shop; CREATE DATABASE ENCRYPTION KEY WITH ALGORITHM = AES_256 ENCRYPTION BY \
               SERVER CERTIFICATE tde; USE master";
    run(s, key).await.fine();
    assert_eq!(run(s, key).await.numbers(), [33_103]);
    run(
        s,
        "ALTER DATABASE shop SET ENCRYPTION ON; BACKUP DATABASE shop TO DISK = N'full' WITH INIT",
    )
    .await
    .fine();
    let keys = "SELECT c.name, k.encryption_state FROM sys.dm_database_encryption_keys AS k
        JOIN sys.certificates AS c ON c.thumbprint = k.encryptor_thumbprint";
    assert_eq!(run(s, keys).await.row(), ["tde", "3"]);
    for (version, error) in [("15.0.1.1", 3169), ("17.0.1.1", 33_111)] {
        let other = &mut login(&start(&Disk::memory(), version).await, "sa", "").await.unwrap();
        carry("full", &s.server, &other.server);
        assert_eq!(refusal(other, "RESTORE DATABASE shop FROM DISK = N'full'").await, error);
    }
    begin(s).await;
}

#[tokio::test]
async fn checkdb_finds_a_fault_that_went_through_backup_and_restore() {
    let s = &mut shop().await;
    assert_eq!(run(s, "DBCC CHECKDB (shop)").await.fine().infos[1].number, 2528);
    assert!(run(s, "DBCC CHECKDB (N'shop') WITH NO_INFOMSGS").await.fine().infos.is_empty());
    assert_eq!(run(s, "DBCC CHECKDB (copy)").await.numbers(), [2520]);
    // The pages of the index belong to nothing afterwards.
    let spoil = "CREATE INDEX lost ON t (id); PRAGMA writable_schema = ON; DELETE FROM \
                 sqlite_master WHERE name = 'lost'";
    s.server
        .instance
        .open("shop", false)
        .unwrap()
        .inspect(|connection| connection.execute_batch(spoil))
        .unwrap();
    run(s, "BACKUP DATABASE shop TO DISK = N'full' WITH INIT").await.fine();
    begin(s).await;
    assert_eq!(
        run(s, "RESTORE DATABASE copy; DBCC CHECKDB (copy) WITH NO_INFOMSGS").await.numbers(),
        [8989]
    );
}

#[tokio::test(start_paused = true)]
async fn stopat_finds_a_moment_from_before_summer_time_began() {
    let s = &mut shop().await;
    s.server.set_time_zone("Europe/Berlin");
    let eve: jiff::Timestamp = "2090-03-26T00:50:00Z".parse().unwrap();
    let ahead = eve.as_second() - s.server.now() / 1_000_000;
    s.server.instance.faults().set(|switches| switches.clock_ahead = ahead);
    let zone = "SELECT DATEDIFF(minute, GETUTCDATE(), GETDATE())";
    assert_eq!(run(s, zone).await.row(), ["60"]);
    let sql = "INSERT INTO shop.dbo.t VALUES (2); WAITFOR DELAY '00:20'; INSERT INTO shop.dbo.t \
               VALUES (3); BACKUP LOG shop TO DISK = N'1'";
    run(s, sql).await.fine();
    assert_eq!(run(s, zone).await.row(), ["120"]);
    begin(s).await;
    run(s, "RESTORE LOG copy FROM DISK = N'1' WITH STOPAT = N'2090-03-26T01:55:00'").await.fine();
    assert_eq!(run(s, "SELECT MAX(id) FROM copy.dbo.t").await.row(), ["2"]);
}
