//! Questions about SQL Server Agent. They are asked on a secondary, which can be restarted.

use crate::{
    instances::{Instances, said},
    questions::{Found, Question, answer, questions, yes_or_no},
};
use futures::FutureExt;
use std::time::Duration;
use tokio::time::sleep;

questions! { ABOUT_AGENT;
    "Does Agent run a job although encryption is forced, with a private certificate for another name than its host's?" yes,
        "`src/resources/workload.rs`: every pod forces encryption" => with_forced_encryption;
    "Does Agent log in as NT AUTHORITY\\NETWORK SERVICE or NT AUTHORITY\\SYSTEM?" yes,
        "`agent_is_system`; `src/sql/statement/fence.rs`: whom a fence lets in" => login;
    "Does Agent still run a job whose deletion was rolled back?" yes,
        "a job is replaced in one transaction" => after_rollback;
    "Does Agent run jobs again after its sessions were killed?" either,
        "`agent_survives_kill`; `src/sql/statement/fence.rs`: whose sessions end" => after_kill;
    "Does Agent run jobs again after it had to start behind a logon trigger?" either,
        "`agent_survives_refusal`; `src/sql/statement/fence.rs`" => after_start_behind_fence;
}

const ON: u32 = 2;
const DELETE: &str = "IF EXISTS (SELECT 1 FROM msdb.dbo.sysjobs AS j WHERE j.name = N'tick')
    EXEC msdb.dbo.sp_delete_job @job_name = N'tick';";
const CREATE: &str = "IF OBJECT_ID(N'dbo.ticks') IS NULL CREATE TABLE dbo.ticks (who sysname);
EXEC msdb.dbo.sp_add_job @job_name = N'tick';
EXEC msdb.dbo.sp_add_jobstep @job_name = N'tick', @step_name = N'write',
    @command = N'INSERT INTO dbo.ticks (who) VALUES (ORIGINAL_LOGIN());';
EXEC msdb.dbo.sp_add_jobschedule @job_name = N'tick', @name = N'often', @freq_type = 4,
    @freq_interval = 1, @freq_subday_type = 2, @freq_subday_interval = 10;
EXEC msdb.dbo.sp_add_jobserver @job_name = N'tick';";
const SESSIONS: &str = "FROM sys.dm_exec_sessions AS s WHERE s.program_name LIKE N'SQLAgent%';";
const FENCE: &str = "CREATE OR ALTER TRIGGER no_agent ON ALL SERVER FOR LOGON AS
    IF APP_NAME() LIKE N'SQLAgent%' ROLLBACK;";

async fn run(instances: &Instances, sql: &str) -> Result<(), String> {
    instances.person(ON, sql).await.map(drop).map_err(said)
}

async fn restart(instances: &Instances) -> Result<(), String> {
    // The connection ends before the answer.
    let _ = run(instances, "SHUTDOWN WITH NOWAIT;").await;
    sleep(Duration::from_secs(10)).await;
    instances.until(ON, |state| !state.role.is_empty()).await?;
    sleep(Duration::from_secs(30)).await;
    Ok(())
}

/// Waits for the next run of the job, for at most a minute.
async fn ticks(instances: &Instances) -> Result<bool, String> {
    run(instances, "DELETE FROM dbo.ticks;").await?;
    let wait = "DECLARE @round int = 0;
WHILE @round < 300 AND NOT EXISTS (SELECT 1 FROM dbo.ticks)
BEGIN WAITFOR DELAY '00:00:00.200'; SET @round = @round + 1; END;";
    instances.aside(ON, wait).await.map_err(said)?;
    Ok(instances.count(ON, "SELECT COUNT(*) FROM dbo.ticks;").await? > 0)
}

/// Creates a job, and returns just after a run. An earlier question may have ended Agent.
async fn begin(instances: &Instances) -> Result<(), String> {
    run(instances, &format!("{DELETE}\n{CREATE}")).await?;
    if ticks(instances).await? {
        return Ok(());
    }
    restart(instances).await?;
    if ticks(instances).await? { Ok(()) } else { Err("Agent runs no job".into()) }
}

/// Deletes the job. Returns whether it still ran, and what the views showed of Agent.
async fn end(instances: &Instances) -> Result<(bool, String), String> {
    let runs = ticks(instances).await?;
    let sessions = instances.count(ON, &format!("SELECT COUNT(*) {SESSIONS}")).await?;
    let service = "SELECT s.status_desc FROM sys.dm_server_services AS s WHERE s.servicename LIKE \
                   N'%Agent%';";
    let service = instances.text(ON, service).await?.unwrap_or_else(|| "not listed".into());
    run(instances, DELETE).await?;
    Ok((runs, format!("sessions: {sessions}, service: {service}")))
}

async fn goes_on(instances: &Instances) -> Found {
    let (runs, shown) = end(instances).await?;
    answer(true, yes_or_no(runs, shown)?.text)
}

/// `mssql.conf` beside this file forces encryption, as Quorate does.
async fn with_forced_encryption(instances: &Instances) -> Found {
    let began = begin(instances).await;
    let (runs, shown) = end(instances).await?;
    let hint = began.err().map(|why| format!("; {why}: read /var/opt/mssql/log/sqlagent.out"));
    yes_or_no(runs, format!("{shown}{}", hint.unwrap_or_default()))
}

async fn login(instances: &Instances) -> Found {
    begin(instances).await?;
    let who = instances.text(ON, "SELECT t.who FROM dbo.ticks AS t;").await?.unwrap_or_default();
    let (_, shown) = end(instances).await?;
    let is_known =
        ["NT AUTHORITY\\NETWORK SERVICE", "NT AUTHORITY\\SYSTEM"].contains(&who.as_str());
    yes_or_no(is_known, format!("{who}; {shown}"))
}

pub async fn obeys_at_once(instances: &Instances) -> Found {
    begin(instances).await?;
    sleep(Duration::from_millis(8_500)).await;
    run(instances, "EXEC msdb.dbo.sp_update_job @job_name = N'tick', @enabled = 0;").await?;
    answer(true, if end(instances).await?.0 { "no, it ran again" } else { "yes" })
}

async fn after_rollback(instances: &Instances) -> Found {
    begin(instances).await?;
    run(instances, &format!("BEGIN TRANSACTION; {DELETE} ROLLBACK;")).await?;
    sleep(Duration::from_secs(20)).await;
    let (runs, shown) = end(instances).await?;
    yes_or_no(runs, shown)
}

async fn after_kill(instances: &Instances) -> Found {
    begin(instances).await?;
    let sessions = instances.person(ON, &format!("SELECT s.session_id {SESSIONS}")).await;
    for row in &sessions.map_err(said)?[0] {
        // The session of a step may have ended by itself.
        let _ = run(instances, &format!("KILL {};", row.get::<i16, _>(0).unwrap())).await;
    }
    sleep(Duration::from_secs(30)).await;
    goes_on(instances).await
}

pub async fn after_fence(instances: &Instances) -> Found {
    begin(instances).await?;
    run(instances, FENCE).await?;
    lift_fence(instances).await
}

async fn after_start_behind_fence(instances: &Instances) -> Found {
    begin(instances).await?;
    run(instances, FENCE).await?;
    restart(instances).await?;
    lift_fence(instances).await
}

async fn lift_fence(instances: &Instances) -> Found {
    sleep(Duration::from_mins(1)).await;
    run(instances, "DROP TRIGGER no_agent ON ALL SERVER;").await?;
    goes_on(instances).await
}
