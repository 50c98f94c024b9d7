//! BACKUP on one instance: its files, its history, and who may take it.

use super::*;
use std::time::Duration;
use tokio::time::{sleep, timeout};

pub(super) const MINUTE: Duration = Duration::from_secs(60);
/// Options with which a backup of shop is restored beside it.
pub(super) const MOVE: &str = "MOVE N'shop' TO N'copy.mdf', MOVE N'shop_log' TO N'copy.ldf'";
pub(super) const COPY: &str = "SELECT id FROM copy.dbo.t ORDER BY id";

/// An instance whose database shop has the row 1, and is backed up in the file `full`.
pub(super) async fn shop() -> Session {
    let mut session = sa().await;
    let sql =
        "CREATE DATABASE shop; CREATE TABLE shop.dbo.t (id int); INSERT INTO shop.dbo.t VALUES (1);
        BACKUP DATABASE shop TO DISK = N'full' WITH CHECKSUM";
    run(&mut session, sql).await.fine();
    session
}

/// The error that ends a BACKUP or RESTORE.
pub(super) async fn refusal(session: &mut Session, sql: &str) -> i32 {
    let answer = run(session, sql).await;
    let [number, 3013] = answer.numbers()[..] else { panic!("{sql}: {answer:?}") };
    number
}

pub(super) fn named(answer: &Answer, column: &str) -> Vec<String> {
    let (columns, rows) = &answer.sets[0];
    let index = columns.iter().position(|found| found.name == column).unwrap();
    rows.iter().map(|row| shown(&row[index])).collect()
}

#[tokio::test]
async fn headers_and_msdb_tell_the_same_of_the_sets_in_a_file_also_after_a_restart() {
    let disk = Disk::memory();
    let s = &mut login(&start(&disk, "16.0.1.1").await, "sa", "").await.unwrap();
    let sql = "CREATE DATABASE shop; DECLARE @to nvarchar(9) = N'all'; BACKUP DATABASE shop TO DISK = @to;
        BACKUP DATABASE shop TO DISK = @to WITH COPY_ONLY; BACKUP DATABASE shop TO DISK = @to WITH DIFFERENTIAL;
        BACKUP LOG shop TO DISK = @to WITH COPY_ONLY; BACKUP LOG shop TO DISK = @to; BACKUP LOG shop TO DISK = @to";
    run(s, sql).await.fine();
    s.server.stop();
    let s = &mut login(&start(&disk, "16.0.1.1").await, "sa", "").await.unwrap();
    let headers = run(s, "RESTORE HEADERONLY FROM DISK = N'all'").await.fine();
    assert_eq!(headers.kinds().len(), 59);
    assert_eq!(named(&headers, "BackupType"), ["1", "1", "5", "2", "2", "2"]);
    let [sets, first, last] =
        ["BackupSetGUID", "FirstLSN", "LastLSN"].map(|column| named(&headers, column));
    assert_eq!(named(&headers, "DifferentialBaseGUID")[2], sets[0], "a copy is no base");
    assert_eq!(
        [&first[3], &first[4], &first[5]],
        [&first[0], &first[0], &last[4]],
        "nor a link in the chain"
    );
    assert!(first.iter().zip(&last).all(|(first, last)| first < last));
    let history = "SELECT s.last_lsn FROM msdb.dbo.backupset AS s JOIN msdb.dbo.backupmediafamily AS f
        ON f.media_set_id = s.media_set_id WHERE f.physical_device_name = N'all' ORDER BY s.position";
    assert_eq!(run(s, history).await.column(), last);
    let state = "SELECT f.differential_base_guid, r.last_log_backup_lsn FROM sys.master_files AS f
        JOIN sys.database_recovery_status AS r ON r.database_id = f.database_id WHERE f.name = N'shop'";
    assert_eq!(run(s, state).await.row(), [sets[0].as_str(), &last[5]]);
    let files = run(s, "RESTORE FILELISTONLY FROM DISK = N'all' WITH FILE = 2").await.fine();
    assert_eq!((files.kinds().len(), files.column()), (22, vec!["shop".into(), "shop_log".into()]));
    run(s, "BACKUP LOG shop TO DISK = N'all' WITH INIT").await.fine();
    assert_eq!(refusal(s, "RESTORE FILELISTONLY FROM DISK = N'all' WITH FILE = 2").await, 3287);
    assert_eq!(run(s, history).await.column().len(), 7);
}

#[tokio::test]
async fn the_log_is_unsaved_until_its_backup_which_may_be_empty() {
    let s = &mut shop().await;
    s.server.instance.faults().set(|switches| switches.idle_log_stands_still = true);
    let unsaved =
        "SELECT COUNT(*) FROM sys.dm_db_log_stats(5) WHERE log_since_last_log_backup_mb > 0";
    run(s, "INSERT INTO shop.dbo.t VALUES (2)").await.fine();
    assert_eq!(run(s, unsaved).await.row(), ["1"]);
    run(s, "BACKUP LOG shop TO DISK = N'NUL'; BACKUP LOG shop TO DISK = N'NUL'").await.fine();
    assert_eq!(run(s, unsaved).await.row(), ["0"]);
    assert_eq!(
        run(s, "SELECT backup_set_id FROM msdb.dbo.backupset WHERE first_lsn = last_lsn")
            .await
            .row(),
        ["3"]
    );
}

#[tokio::test]
async fn a_restore_needs_every_stripe_of_one_set_in_any_order() {
    let s = &mut shop().await;
    run(
        s,
        "BACKUP DATABASE shop TO DISK = N'a', DISK = N'b'; BACKUP DATABASE shop TO DISK = N'c', \
         DISK = N'd'",
    )
    .await
    .fine();
    assert_eq!(refusal(s, "RESTORE VERIFYONLY FROM DISK = N'a'").await, 3132);
    assert_eq!(refusal(s, "RESTORE VERIFYONLY FROM DISK = N'a', DISK = N'd'").await, 3258);
    assert_eq!(refusal(s, "RESTORE VERIFYONLY FROM DISK = N'full', DISK = N'a'").await, 3231);
    assert_eq!(
        refusal(s, "RESTORE VERIFYONLY FROM DISK = N'a', DISK = N'b' WITH CHECKSUM").await,
        3187
    );
    run(s, &format!("RESTORE DATABASE copy FROM DISK = N'b', DISK = N'a' WITH {MOVE}"))
        .await
        .fine();
    assert_eq!(run(s, COPY).await.column(), ["1"]);
}

#[tokio::test]
async fn a_changed_bit_or_a_missing_end_is_found() {
    let s = &mut shop().await;
    let disk = s.server.instance.config().disk.clone();
    let whole = disk.read("full").unwrap().unwrap();
    let changed = |at: usize| [&whole[..at], &[whole[at] ^ 1], &whole[at + 1..]].concat();
    let (verify, end) = ("RESTORE VERIFYONLY FROM DISK = N'full'", whole.len() - 1);
    assert_eq!(run(s, verify).await.fine().infos[0].number, 3262);
    for (bytes, error) in
        [(vec![], 3254), (changed(200), 3241), (whole[..end].to_vec(), 3203), (changed(end), 3189)]
    {
        disk.write("full", &bytes).unwrap();
        assert_eq!(refusal(s, verify).await, error);
    }
    run(s, "RESTORE HEADERONLY FROM DISK = N'full'").await.fine();
    assert_eq!(
        refusal(s, &format!("RESTORE DATABASE copy FROM DISK = N'full' WITH {MOVE}")).await,
        3183
    );
}

#[tokio::test(start_paused = true)]
async fn a_backup_shows_its_progress_keeps_its_kind_out_and_leaves_nothing_when_cancelled() {
    let (mut one, again) = (shop().await, "BACKUP DATABASE shop TO DISK = N'NUL' WITH STATS = 50");
    let other = &mut login(&one.server, "sa", "").await.unwrap();
    one.server.instance.faults().set(|switches| switches.backups_take = (MINUTE, MINUTE));
    let cancelled =
        timeout(MINUTE * 3 / 4, run(&mut one, "BACKUP DATABASE shop TO DISK = N'slow'"));
    let meanwhile = async {
        sleep(MINUTE / 2).await;
        let half =
            "SELECT command FROM sys.dm_exec_requests WHERE percent_complete BETWEEN 45 AND 55";
        assert_eq!(run(other, half).await.row(), ["BACKUP DATABASE"]);
        assert_eq!(refusal(other, again).await, 3023);
        assert_eq!(run(other, "DROP DATABASE shop").await.numbers(), [3702]);
        run(other, "BACKUP LOG shop TO DISK = N'log'").await.fine();
    };
    assert!(tokio::join!(cancelled, meanwhile).0.is_err());
    let told: Vec<_> =
        run(other, again).await.fine().infos.iter().map(|info| info.number).collect();
    assert_eq!(told, [3211, 3211, 3014]);
    assert_eq!(refusal(other, "RESTORE HEADERONLY FROM DISK = N'slow'").await, 3201);
}

#[tokio::test]
async fn a_backup_that_makes_no_sense_is_refused_and_catch_sees_only_that_it_failed() {
    let s = &mut shop().await;
    for (sql, error) in [
        ("BACKUP DATABASE tempdb TO DISK = N'a'", 3147),
        ("BACKUP DATABASE nowhere TO DISK = N'a'", 911),
        ("BACKUP DATABASE model TO DISK = N'a' WITH DIFFERENTIAL", 3035),
        ("BACKUP LOG shop TO DISK = N'a' WITH DIFFERENTIAL", 3032),
        ("BACKUP LOG shop TO DISK = N'a' WITH CHECKSUM, NO_CHECKSUM", 3031),
        ("BACKUP LOG shop TO DISK = N'a' WITH MAXTRANSFERSIZE = 20971520", 3250),
        ("BACKUP LOG shop TO DISK = N'a', URL = N's3://h/b/a'", 3011),
        ("BACKUP LOG shop TO URL = N'ftp://h/b/a'", 3078),
        (&format!("BACKUP LOG shop TO URL = N's3://h/b/{}'", "a".repeat(251)), 3057),
        (&format!("BACKUP LOG shop TO {}", ["DISK = N'NUL'"; 65].join(", ")), 3205),
    ] {
        assert_eq!(refusal(s, sql).await, error, "{sql}");
    }
    let caught = "BEGIN TRY BACKUP LOG model TO DISK = N'a' END TRY BEGIN CATCH SELECT \
                  ERROR_NUMBER() END CATCH";
    assert_eq!(run(s, caught).await.row(), ["3013"]);
}

async fn operator(sa: &mut Session) -> Session {
    run(sa, &format!("CREATE LOGIN op WITH PASSWORD = N'{PASSWORD}'")).await.fine();
    run(sa, "USE shop; CREATE USER op; ALTER ROLE db_backupoperator ADD MEMBER op; USE master")
        .await
        .fine();
    login(&sa.server, "op", "").await.unwrap()
}

#[tokio::test]
async fn a_backup_operator_backs_up_beside_an_open_transaction_and_restores_nothing() {
    let sa = &mut shop().await;
    let op = &mut operator(sa).await;
    run(sa, "BEGIN TRAN; INSERT INTO shop.dbo.t VALUES (2)").await.fine();
    run(op, "BACKUP DATABASE shop TO DISK = N'a'").await.fine();
    assert_eq!(refusal(op, "BACKUP DATABASE model TO DISK = N'b'").await, 262);
    assert_eq!(refusal(op, "RESTORE HEADERONLY FROM DISK = N'a'").await, 262);
    run(sa, "COMMIT; GRANT CREATE ANY DATABASE TO op").await.fine();
    run(op, "RESTORE HEADERONLY FROM DISK = N'a'").await.fine();
    assert_eq!(refusal(op, "RESTORE DATABASE shop FROM DISK = N'a' WITH REPLACE").await, 3110);
    assert_eq!(run(op, "DBCC CHECKDB (shop)").await.numbers(), [7983]);
    assert_eq!(run(sa, "ALTER AUTHORIZATION ON DATABASE::shop TO op").await.numbers(), [15_110]);
    run(sa, &format!("RESTORE DATABASE copy FROM DISK = N'a' WITH {MOVE}")).await.fine();
    assert_eq!(run(sa, COPY).await.column(), ["1"]);
}

/// The error of the operating system for a URL. 12029 shows that the instance went as far as to
/// call the server.
async fn reason(session: &mut Session) -> String {
    let answer = run(session, "BACKUP LOG shop TO URL = N's3://host/bucket/folder/log'").await;
    assert_eq!(answer.numbers(), [3201, 3013]);
    answer.errors[0].text.split("error ").nth(1).unwrap().split('(').next().unwrap().into()
}

#[tokio::test]
async fn a_url_uses_the_credential_of_the_nearest_folder_if_login_key_and_clock_will_do() {
    let sa = &mut shop().await;
    let (op, faults) = (&mut operator(sa).await, sa.server.instance.faults().clone());
    let create =
        "CREATE CREDENTIAL [s3://host/bucket] WITH IDENTITY = 'S3 Access Key', SECRET = 'id:k/e+y'";
    assert_eq!(reason(sa).await, "50");
    assert_eq!(run(op, create).await.numbers(), [15_247]);
    run(sa, create).await.fine();
    assert_eq!(run(sa, create).await.numbers(), [15_530]);
    assert_eq!([reason(sa).await, reason(op).await], ["12029", "50"]);
    assert!(run(op, "SELECT name FROM sys.credentials").await.column().is_empty());
    run(sa, "GRANT ALTER ANY CREDENTIAL TO op").await.fine();
    run(op, "CREATE CREDENTIAL [s3://host/bucket/folder] WITH IDENTITY = 'other'").await.fine();
    assert_eq!(refusal(op, "BACKUP LOG shop TO URL = N's3://host/bucket/folder/log'").await, 3233);
    run(
        op,
        "ALTER CREDENTIAL [s3://host/bucket/folder] WITH IDENTITY = 'S3 Access Key', SECRET = \
         'a:b:c'",
    )
    .await
    .fine();
    assert_eq!(reason(op).await, "5");
    run(op, "DROP CREDENTIAL [s3://host/bucket/folder]").await.fine();
    assert_eq!(run(op, "SELECT name FROM sys.credentials").await.column(), ["s3://host/bucket"]);
    assert_eq!(reason(op).await, "12029");
    faults.set(|switches| switches.url_needs_sysadmin = true);
    faults.set(|switches| switches.missing_credential_is_86 = true);
    assert_eq!([reason(sa).await, reason(op).await], ["12029", "86"]);
    faults.set(|switches| switches.clock_ahead = -901);
    assert_eq!(reason(sa).await, "5");
    faults.set(|switches| switches.clock_ahead = 0);
    faults.set(|switches| switches.keys_are_alphanumeric = true);
    assert_eq!(reason(sa).await, "5");
}

#[tokio::test(start_paused = true)]
async fn a_second_backup_may_wait_for_the_first() {
    let (one, backup) = (&mut shop().await, "BACKUP DATABASE shop TO DISK = N'NUL'");
    let (two, three) = (
        &mut login(&one.server, "sa", "").await.unwrap(),
        &mut login(&one.server, "sa", "").await.unwrap(),
    );
    one.server.instance.faults().set(|switches| switches.backups_take = (MINUTE, MINUTE));
    one.server.instance.faults().set(|switches| switches.second_backup_waits = true);
    let look = "WAITFOR DELAY '00:00:30';
        SELECT session_id, blocking_session_id, wait_resource FROM sys.dm_exec_requests WHERE status = N'suspended'";
    let (first, second, seen) = tokio::join!(run(one, backup), run(two, backup), run(three, look));
    assert_eq!(seen.row(), ["52", "51", "DATABASE: 5 [BULKOP_BACKUP_DB]"]);
    first.fine();
    second.fine();
}
