//! Backups of a database in a group.

use super::{
    backups::{COPY, MINUTE, refusal},
    replicas::{READY, Replicas},
    restores::{begin, carry},
    *,
};
use crate::faults::Switches;
use tokio::time::{Instant, sleep, timeout};

const ROLE: &str =
    "SELECT role_desc FROM sys.dm_hadr_availability_replica_states WHERE is_local = 1";
const BACKED_UP: &str = "SELECT last_log_backup_lsn FROM sys.database_recovery_status WHERE \
                         database_id = DB_ID(N'shop')";
const ADD: &str = "ALTER AVAILABILITY GROUP ag ADD DATABASE shop";

impl Replicas {
    /// The database shop on sql-0 is in no group. Its row 1 was written after the backup in the
    /// file `full`.
    async fn backed_up(turn: impl Fn(&mut Switches)) -> Self {
        let mut replicas = Self::new("AUTOMATIC").await;
        let sql = "CREATE DATABASE shop; CREATE TABLE shop.dbo.t (id int); BACKUP DATABASE shop TO DISK = N'full';
            INSERT INTO shop.dbo.t VALUES (1)";
        replicas.fine(0, sql).await;
        replicas.servers.iter().for_each(|server| server.instance.faults().set(&turn));
        replicas
    }

    async fn seeded(turn: impl Fn(&mut Switches)) -> Self {
        let mut replicas = Self::backed_up(turn).await;
        replicas.fine(0, ADD).await;
        for on in 0..3 {
            replicas.until(on, READY, &["sql-0", "sql-1", "sql-2"]).await;
        }
        replicas
    }

    /// sql-0 is cut off, and sql-1 becomes primary and writes the row 2.
    async fn lose_primary(&mut self) {
        self.net.isolate("sql-0");
        self.fine(
            1,
            "EXEC sp_set_session_context N'external_cluster', N'yes'; ALTER AVAILABILITY GROUP ag \
             FAILOVER",
        )
        .await;
        self.until(1, ROLE, &["PRIMARY"]).await;
        let follow = "ALTER AVAILABILITY GROUP ag SET (ROLE = SECONDARY)";
        self.fine(2, &format!("{follow}; WAITFOR DELAY '00:00:02'; {follow}")).await;
        self.until(1, READY, &["sql-1", "sql-2"]).await;
        self.until(1, "SELECT id FROM shop.dbo.t", &["1"]).await;
        self.fine(1, "INSERT INTO shop.dbo.t VALUES (2)").await;
    }

    /// Restores the full backup and these files of these replicas on sql-0. Returns the rows, or
    /// the first error.
    async fn restored(&mut self, files: &[(usize, &str)]) -> Result<String, i32> {
        begin(&mut self.sessions[0]).await;
        for (on, file) in files {
            carry(file, &self.servers[*on], &self.servers[0]);
            let sql = format!("RESTORE DATABASE copy FROM DISK = N'{file}' WITH NORECOVERY");
            self.numbers(0, &sql).await.first().map_or(Ok(()), |error| Err(*error))?;
        }
        self.fine(0, "RESTORE DATABASE copy WITH RECOVERY").await;
        Ok(self.fine(0, COPY).await.column().join(" "))
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_primary_goes_on_with_the_chain_from_before_its_seeding() {
    for otherwise in [false, true] {
        let mut replicas = Replicas::seeded(|switches| {
            switches.failover_forks = otherwise;
            switches.differential_base_survives = !otherwise;
        })
        .await;
        replicas.lose_primary().await;
        let log = "BACKUP LOG shop TO DISK = N'log';
            SELECT COUNT(fork_point_lsn) FROM msdb.dbo.backupset WHERE first_recovery_fork_guid <> last_recovery_fork_guid";
        assert_eq!(replicas.fine(1, log).await.row(), [u8::from(otherwise).to_string()]);
        assert_eq!(replicas.restored(&[(1, "log")]).await.unwrap(), "1 2");
        let errors =
            replicas.numbers(1, "BACKUP DATABASE shop TO DISK = N'diff' WITH DIFFERENTIAL").await;
        if otherwise {
            assert_eq!(errors, [3035, 3013]);
        } else {
            assert_eq!(replicas.restored(&[(1, "diff")]).await.unwrap(), "1 2");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_log_backup_on_a_secondary_is_a_link_of_the_one_chain() {
    let mut replicas = Replicas::seeded(|_| ()).await;
    assert_eq!(
        refusal(&mut replicas.sessions[1], "BACKUP DATABASE shop TO DISK = N'NUL'").await,
        3059
    );
    replicas
        .fine(
            1,
            "BACKUP DATABASE shop TO DISK = N'a' WITH COPY_ONLY; BACKUP LOG shop TO DISK = N'1'",
        )
        .await;
    let end = replicas.fine(1, BACKED_UP).await.row().remove(0);
    replicas.until(2, BACKED_UP, &[&end]).await;
    let unsaved = format!(
        "SELECT COUNT(*) FROM sys.dm_hadr_database_replica_states WHERE is_local = 1 AND \
         last_commit_lsn >= {end}"
    );
    assert_eq!(replicas.fine(0, &unsaved).await.row(), ["0"]);
    replicas.fine(0, "INSERT INTO shop.dbo.t VALUES (2); BACKUP LOG shop TO DISK = N'2'").await;
    assert_eq!(replicas.fine(0, &unsaved).await.row(), ["1"]);
    assert_eq!(replicas.restored(&[(0, "2")]).await, Err(4305));
    assert_eq!(replicas.restored(&[(1, "1"), (0, "2")]).await.unwrap(), "1 2");
    replicas.fine(1, "ALTER DATABASE shop SET HADR SUSPEND").await;
    assert_eq!(refusal(&mut replicas.sessions[1], "BACKUP LOG shop TO DISK = N'NUL'").await, 3062);
}

#[tokio::test(start_paused = true)]
async fn a_restored_database_joins_a_group_and_is_seeded() {
    let mut replicas = Replicas::backed_up(|_| ()).await;
    replicas.fine(0, "BACKUP LOG shop TO DISK = N'log'").await;
    replicas.restored(&[(0, "log")]).await.unwrap();
    replicas.fine(0, "ALTER AVAILABILITY GROUP ag ADD DATABASE copy").await;
    replicas.until(0, &READY.replace("shop", "copy"), &["sql-0", "sql-1", "sql-2"]).await;
    replicas.fine(0, "INSERT INTO copy.dbo.t VALUES (2)").await;
    replicas.until(2, COPY, &["1", "2"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_primary_that_is_cut_off_may_back_up_what_nobody_acknowledged() {
    for (does, alone, both) in [(true, "1 9", Err(4330)), (false, "1", Ok("1 2".into()))] {
        let mut replicas =
            Replicas::seeded(|switches| switches.backs_up_unacknowledged = does).await;
        let mut writer = login(&replicas.servers[0], "sa", "").await.unwrap();
        replicas.net.isolate("sql-0");
        assert!(
            timeout(MINUTE / 60, run(&mut writer, "INSERT INTO shop.dbo.t VALUES (9)"))
                .await
                .is_err()
        );
        replicas.fine(0, "BACKUP LOG shop TO DISK = N'old'").await;
        replicas.lose_primary().await;
        replicas.fine(1, "BACKUP LOG shop TO DISK = N'new'").await;
        assert_eq!(replicas.restored(&[(0, "old")]).await.unwrap(), alone);
        assert_eq!(replicas.restored(&[(1, "new")]).await.unwrap(), "1 2");
        assert_eq!(replicas.restored(&[(0, "old"), (1, "new")]).await, both);
    }
}

#[tokio::test(start_paused = true)]
async fn a_log_backup_may_break_a_seeding() {
    for (breaks, end) in [(false, "COMPLETED"), (true, "FAILED")] {
        let mut replicas = Replicas::backed_up(|switches| {
            switches.seeding_takes = MINUTE / 20;
            switches.log_backup_breaks_seeding = breaks;
        })
        .await;
        let seedings = "SELECT current_state FROM sys.dm_hadr_automatic_seeding";
        replicas.fine(0, ADD).await;
        replicas.until(0, seedings, &["SEEDING"; 2]).await;
        replicas.fine(0, "BACKUP LOG shop TO DISK = N'log'").await;
        replicas.until(0, seedings, &[end; 2]).await;
        replicas.fine(1, "ALTER AVAILABILITY GROUP ag GRANT CREATE ANY DATABASE").await;
        replicas.until(1, "SELECT id FROM shop.dbo.t", &["1"]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn offline_ends_a_running_backup_or_waits_for_it() {
    for (waits, errors) in [(false, vec![3204, 3013]), (true, vec![])] {
        let mut replicas = Replicas::seeded(|switches| {
            switches.backups_take = (MINUTE / 10, MINUTE / 10);
            switches.backup_delays_offline = waits;
        })
        .await;
        let (mut session, begun) =
            (login(&replicas.servers[0], "sa", "").await.unwrap(), Instant::now());
        let offline = async {
            sleep(MINUTE / 60).await;
            replicas.fine(0, "ALTER AVAILABILITY GROUP ag OFFLINE").await;
            replicas.until(0, ROLE, &["RESOLVING"]).await;
        };
        assert_eq!(
            tokio::join!(run(&mut session, "BACKUP DATABASE shop TO DISK = N'a'"), offline)
                .0
                .numbers(),
            errors
        );
        assert_eq!(begun.elapsed() >= MINUTE / 10, waits);
    }
}

#[tokio::test(start_paused = true)]
async fn a_database_too_large_to_be_locked_for_a_copy_is_backed_up_and_seeded() {
    let mut replicas = Replicas::backed_up(|_| ()).await;
    replicas
        .fine(
            0,
            "CREATE TABLE shop.dbo.big (x varchar(8000)); INSERT INTO shop.dbo.big VALUES \
             (REPLICATE('x', 8000))",
        )
        .await;
    replicas.fine(0, &"INSERT INTO shop.dbo.big SELECT x FROM shop.dbo.big;".repeat(12)).await;
    assert!(replicas.servers[0].instance.open("shop", false).unwrap().is_large());
    replicas.fine(0, "BACKUP DATABASE shop TO DISK = N'full' WITH INIT").await;
    assert_eq!(replicas.restored(&[]).await.unwrap(), "1");
    replicas
        .fine(
            0,
            "INSERT INTO copy.dbo.big VALUES ('y'); ALTER AVAILABILITY GROUP ag ADD DATABASE copy",
        )
        .await;
    replicas.until(1, "SELECT COUNT(*) FROM copy.dbo.big", &["4097"]).await;
}
