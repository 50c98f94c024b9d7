//! Reads the Agent jobs of an instance from msdb.

use crate::{
    model::managed::{AgentJob, AgentJobs, Hidden},
    sql::{
        Answer,
        cells::{Cells, rows, shown},
        statement::managed::job::{JOB, JobDefinition, Parameters, SCHEDULE, STEP},
    },
};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Bytes in a snapshot. The rest of its room is for names, versions and dropped jobs.
const MAX_TOTAL_DEFINITION_BYTES: usize = 1_500_000;

pub fn query() -> String {
    let steps = STEP.join(", s.");
    let schedules = SCHEDULE.join(", s.");
    format!(
        "\
SELECT CAST(j.job_id AS nvarchar(36)) AS id, j.name, j.enabled, j.start_step_id, j.notify_level_eventlog, j.delete_level,
    ISNULL(j.description, N'No description available.') AS description,
    c.name AS category_name, CASE WHEN j.owner_sid = 0x01 THEN 1 ELSE 0 END AS is_of_sa,
    CASE WHEN j.owner_sid <> 0x01 THEN SUSER_SNAME(j.owner_sid) END AS owner_login_name,
    j.notify_email_operator_id + j.notify_netsend_operator_id + j.notify_page_operator_id AS operators,
    (SELECT COUNT(*) FROM msdb.dbo.sysjobservers AS v WHERE v.job_id = j.job_id) AS servers
FROM msdb.dbo.sysjobs AS j LEFT JOIN msdb.dbo.syscategories AS c ON c.category_id = j.category_id;
SELECT CAST(s.job_id AS nvarchar(36)) AS id, s.proxy_id, s.{steps}
FROM msdb.dbo.sysjobsteps AS s ORDER BY s.step_id;
SELECT CAST(l.job_id AS nvarchar(36)) AS id, s.{schedules}
FROM msdb.dbo.sysjobschedules AS l JOIN msdb.dbo.sysschedules AS s ON s.schedule_id = l.schedule_id ORDER BY s.schedule_id;
IF OBJECT_ID(N'master.dbo.quorate_held_jobs') IS NULL
    SELECT N'' AS id;
ELSE
    SELECT h.job_id AS id FROM master.dbo.quorate_held_jobs AS h;
SELECT s.session_id FROM sys.dm_exec_sessions AS s WHERE s.program_name LIKE N'SQLAgent - %';
SELECT g.name FROM sys.availability_groups AS g
JOIN sys.dm_hadr_availability_replica_states AS rs ON rs.group_id = g.group_id AND rs.is_local = 1
WHERE g.is_distributed = 1 AND rs.role = 2;
IF OBJECT_ID(N'msdb.dbo.quorate_stamp') IS NULL
    SELECT CAST(NULL AS bigint) AS serial;
ELSE
    SELECT t.serial FROM msdb.dbo.quorate_stamp AS t;"
    )
}

pub fn read(answer: &Answer) -> Result<AgentJobs, String> {
    if answer.len() != 7 {
        return Err("unexpected response".into());
    }
    let mut steps = by_job(answer, 1)?;
    let mut schedules = by_job(answer, 2)?;
    let held = by_job(answer, 3)?;
    let mut jobs = AgentJobs::new();
    for row in rows(answer, 0) {
        let id = row.word("id")?;
        let steps = steps.remove(&id).unwrap_or_default();
        let schedules = schedules.remove(&id).unwrap_or_default();
        let all = |rows: &[Cells<'_>], names| {
            rows.iter().map(|row| parameters(row, names)).collect::<Result<Vec<_>, _>>()
        };
        let last_step = steps.len().max(1) as i64;
        let definition = JobDefinition {
            job: parameters(&row, &JOB)?,
            steps: all(&steps, STEP.as_slice())?,
            start_step: row.number("start_step_id")?.unwrap_or(1).clamp(1, last_step),
            schedules: all(&schedules, SCHEDULE.as_slice())?,
            has_server: row.number("servers")? > Some(0),
            is_of_sa: row.is_set("is_of_sa")?,
        };
        let job = AgentJob {
            is_enabled: row.is_set("enabled")?,
            is_held: held.contains_key(&id),
            definition: match obstacle(&row, &steps)? {
                Some(why) => Err(why.into()),
                None => Ok(Hidden::new(json!(definition).to_string())),
            },
            notifies_operator: row.number("operators")? > Some(0),
            id,
        };
        jobs.insert(row.word("name")?, job);
    }
    leave_out_largest(&mut jobs);
    Ok(jobs)
}

/// The largest jobs must not keep the others from being recorded.
fn leave_out_largest(jobs: &mut AgentJobs) {
    let length = |job: &AgentJob| {
        job.definition.as_ref().map_or(0, |text| json!(text.reveal()).to_string().len())
    };
    let mut all: Vec<_> = jobs.values_mut().map(|job| (length(job), job)).collect();
    all.sort_by_key(|(length, _)| *length);
    let mut total = 0;
    for (length, job) in all {
        total += length;
        if total > MAX_TOTAL_DEFINITION_BYTES {
            job.definition = Err("it is too large; all jobs together may have 1.5 MB".into());
        }
    }
}

pub(super) fn is_agent_stopped(answer: &Answer) -> bool {
    rows(answer, 4).next().is_none()
}

pub(super) fn is_forwarder(answer: &Answer) -> bool {
    rows(answer, 5).next().is_some()
}

pub(super) fn msdb_serial(answer: &Answer) -> Result<Option<i64>, String> {
    rows(answer, 6).next().map_or(Ok(None), |row| row.number("serial"))
}

fn by_job(answer: &Answer, set: usize) -> Result<BTreeMap<String, Vec<Cells<'_>>>, String> {
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for row in rows(answer, set) {
        all.entry(row.word("id")?).or_default().push(row);
    }
    Ok(all)
}

/// NULL is left out.
fn parameters(row: &Cells<'_>, names: &[&str]) -> Result<Parameters, String> {
    let mut all = Parameters::new();
    for name in names {
        let value = match row.number(name) {
            Ok(number) => number.map(Value::from),
            Err(_) => shown(row.cell(name)?)?.map(Value::from),
        };
        all.extend(value.map(|value| (name.to_string(), value)));
    }
    Ok(all)
}

/// Why a job cannot be copied.
fn obstacle(job: &Cells<'_>, steps: &[Cells<'_>]) -> Result<Option<&'static str>, String> {
    if job.word("category_name")?.starts_with("REPL-") {
        return Ok(Some("it is for replication, or for CDC, which needs sys.sp_cdc_add_job"));
    }
    for step in steps {
        if !step.word("subsystem")?.eq_ignore_ascii_case("TSQL")
            || step.number("proxy_id")?.is_some()
        {
            return Ok(Some("a step is not T-SQL, or uses a proxy"));
        }
    }
    // Its copy would belong to the operator, and run as sysadmin.
    let is_orphaned =
        job.word("owner_login_name")?.is_empty() && job.number("is_of_sa")? != Some(1);
    Ok(is_orphaned.then_some("its owner has no login"))
}
