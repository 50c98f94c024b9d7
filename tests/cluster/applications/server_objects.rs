//! Logins and Agent jobs that a DBA makes with Microsoft's sqlcmd, and settings from the spec.

use std::process::Command;

use super::fixture::*;
use crate::{shop::*, support::*};

const CLERK: (&str, &str) = ("clerk", "Counter-4711-lab");
/// It runs every ten seconds, which is the shortest interval that Agent takes.
const JOB: &str = "
CREATE TABLE dbo.ledger (server nvarchar(128) NOT NULL);
EXEC msdb.dbo.sp_add_job @job_name = N'tick';
EXEC msdb.dbo.sp_add_jobstep @job_name = N'tick', @step_name = N'insert', @subsystem = N'TSQL',
  @database_name = N'orders', @command = N'INSERT INTO dbo.ledger VALUES (@@SERVERNAME)';
EXEC msdb.dbo.sp_add_jobschedule @job_name = N'tick', @name = N'often', @freq_type = 4,
  @freq_interval = 1, @freq_subday_type = 2, @freq_subday_interval = 10;
EXEC msdb.dbo.sp_add_jobserver @job_name = N'tick';";
const ENABLED: &str = "SELECT enabled FROM msdb.dbo.sysjobs WHERE name = N'tick'";
/// On a secondary the job would fail, so only its history would show it.
const HISTORY: &str = "SELECT COUNT(*) FROM msdb.dbo.sysjobhistory";

/// Runs a batch in database `orders` through the Service for writers. Returns the first row.
fn sqlcmd((user, password): (&str, &str), batch: &str) -> Result<String, String> {
    let authority = authority();
    let mut command = Command::new("sqlcmd");
    command.args(["-S", &host((NAMESPACE, "orders")), "-d", "orders", "-U", user, "-N", "true"]);
    command.args(["-b", "-h", "-1", "-W", "-Q", batch]);
    command.env("SQLCMDPASSWORD", password).env("SSL_CERT_FILE", authority.path());
    attempt(&mut command, None).map(|output| output.lines().next().unwrap_or_default().to_owned())
}

/// The replicas, asked directly as `sa`.
struct Replicas {
    password: String,
}

impl Replicas {
    fn number(&self, replica: &str, query: &str) -> Result<u32, String> {
        let row = try_sql_at(&host_of(replica), ("sa", &self.password), "master", query)?;
        serde_json::from_str(&row).map(|[number]: [u32; 1]| number).map_err(|_| row)
    }

    fn wait_for(&self, replica: &str, what: &str, query: &str, wanted: impl Fn(u32) -> bool) {
        wait_until(90, &format!("{replica} {what}"), || match self.number(replica, query)? {
            number if wanted(number) => Ok(()),
            number => Err(number.to_string()),
        });
    }

    fn wait_for_the_job_enabled_only_on(&self, primary: &str) {
        for replica in REPLICAS {
            let wanted = u32::from(replica == primary);
            let what = format!("has the job with enabled = {wanted}");
            self.wait_for(replica, &what, ENABLED, |enabled| enabled == wanted);
        }
    }
}

fn runs_on(replica: &str) -> String {
    format!("SELECT COUNT(*) FROM orders.dbo.ledger WHERE server = N'{replica}'")
}

#[test]
#[ignore = "needs the lab"]
fn a_login_and_a_job_follow_the_primary_and_the_job_runs_nowhere_else() {
    let (_shop, old) = shared_group();
    let replicas = Replicas { password: password() };
    let dba = |batch: &str| sqlcmd(("sa", &replicas.password), batch).unwrap();
    dba(&format!("CREATE LOGIN clerk WITH PASSWORD = N'{}'", CLERK.1));
    dba("CREATE USER clerk FOR LOGIN clerk; ALTER ROLE db_datareader ADD MEMBER clerk");
    dba(JOB);
    replicas.wait_for(&old, "runs the job", &runs_on(&old), |runs| runs > 0);
    replicas.wait_for_the_job_enabled_only_on(&old);

    let new = fail_over(&old);
    // The login gets into the database only if it has the SID of its user there.
    let read = || sqlcmd(CLERK, "SELECT TOP 1 @@SERVERNAME FROM dbo.ledger");
    assert_eq!(wait_until(30, "the login gets in", read), new);
    let committed_by_old = replicas.number(&new, &runs_on(&old)).unwrap();
    replicas.wait_for_the_job_enabled_only_on(&new);

    // The old primary has restarted with the job enabled, and Agent takes a moment to follow a
    // change. It gets one interval for that, in which it may start the job but commits nothing.
    let before = replicas.number(&new, &runs_on(&new)).unwrap();
    replicas.wait_for(&new, "runs the job twice", &runs_on(&new), |runs| runs >= before + 2);
    let history = replicas.number(&old, HISTORY).unwrap();
    replicas.wait_for(&new, "runs the job again", &runs_on(&new), |runs| runs >= before + 3);
    assert_eq!(replicas.number(&new, &runs_on(&old)), Ok(committed_by_old));
    assert_ne!(replicas.number(&new, HISTORY).unwrap(), 0);
    assert_eq!(replicas.number(&old, HISTORY), Ok(history), "the old primary runs the job");
    let third = REPLICAS.into_iter().find(|replica| *replica != old && *replica != new).unwrap();
    assert_eq!(replicas.number(third, HISTORY), Ok(0), "{third} has run the job");
    dba("EXEC msdb.dbo.sp_delete_job @job_name = N'tick'; DROP USER clerk; DROP LOGIN clerk");
}

#[test]
#[ignore = "needs the lab"]
fn a_setting_of_the_spec_is_in_use_on_every_replica() {
    let _shop = shared_group();
    let replicas = Replicas { password: password() };
    let query = "SELECT CAST(value_in_use AS int) FROM sys.configurations \
                 WHERE name = N'max degree of parallelism'";
    for replica in REPLICAS {
        assert_eq!(replicas.number(replica, query), Ok(4), "{replica}");
    }
}
