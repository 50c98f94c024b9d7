//! What SQL Server does not replicate: settings, scripts, logins, jobs, keys and routing.

mod histories;
mod jobs;
pub mod keys;
mod logins;
mod routing;
mod settings;

use crate::{
    recovery::says,
    stage::{Setup, Stage, clients::direct, seconds},
};
use serde_json::json;

pub const OBJECTS: &str = "ServerObjectsSynchronized";
pub const PASSWORD: &str = "Some-word-1";

pub fn setup(seed: u64) -> Setup {
    Setup::new(seed).spec(|spec| {
        spec["configuration"] = json!({ "sqlagent.enabled": true });
        spec["serverObjects"] = json!({ "logins": "Synchronize", "agentJobs": "Synchronize" });
    })
}

pub async fn ready(setup: Setup) -> Stage {
    let stage = Stage::ready(setup).await;
    says(&stage, OBJECTS, "Healthy", 20).await;
    run(&stage, &stage.primary(), RUNS).await;
    stage
}

/// Waits until a DBA's change has been noticed, and has reached every replica.
pub async fn settles(stage: &Stage) {
    stage.pass(seconds(35)).await;
    says(stage, OBJECTS, "Healthy", 60).await;
}

pub fn give_script(stage: &Stage, text: &str) {
    stage.with(("v1", "Secret"), ("shop", "sql"), ("stringData", json!({ "a.sql": text })));
    let script = json!({ "name": "mail", "secretName": "sql", "key": "a.sql" });
    stage.change(|spec| spec["serverObjects"]["scripts"] = json!([script]));
}

/// Waits for a warning and its event.
pub async fn warning(stage: &Stage, reason: &str) -> String {
    let find = || {
        let group = stage.group();
        let found =
            group["status"]["warnings"].as_array()?.iter().find(|it| it["reason"] == reason)?;
        found["message"].as_str().map(String::from)
    };
    stage
        .until(reason, seconds(200), |_| find().is_some() && !stage.events(reason).is_empty())
        .await;
    find().unwrap()
}

/// Runs T-SQL as a DBA. Returns the first column of all rows.
pub async fn run(stage: &Stage, pod: &str, sql: &str) -> Vec<String> {
    let connection = stage.connection(&format!("dba-{}", stage.name()), &direct(pod)).in_master();
    let answer = connection
        .run(sql)
        .await
        .unwrap_or_else(|error| stage.fail(&format!("{pod}: {sql}: {error}")));
    answer.iter().flatten().map(|row| row.get::<&str, _>(0).unwrap().to_owned()).collect()
}

pub async fn gets_in(stage: &Stage, pod: &str, login: &str, password: &str) -> bool {
    let from = format!("person-{}", stage.name());
    stage
        .connection_as(&from, &direct(pod), login, password)
        .in_master()
        .run("SELECT 1")
        .await
        .is_ok()
}

pub fn add_login(name: &str) -> String {
    format!("CREATE LOGIN {name} WITH PASSWORD = N'{PASSWORD}';")
}

const RUNS: &str = "USE orders; CREATE TABLE dbo.runs (job sysname, server sysname);";

/// A job that writes a row every ten seconds.
pub fn add_job(name: &str) -> String {
    format!(
        "EXEC msdb.dbo.sp_add_job @job_name = N'{name}', @owner_login_name = N'sa';
        EXEC msdb.dbo.sp_add_jobstep @job_name = N'{name}', @step_name = N'write',
            @database_name = N'orders', @command = N'-- {PASSWORD}
            INSERT INTO dbo.runs (job, server) VALUES (N''{name}'', @@SERVERNAME);';
        EXEC msdb.dbo.sp_add_jobschedule @job_name = N'{name}', @name = N'often', @freq_type = 4,
            @freq_interval = 1, @freq_subday_type = 2, @freq_subday_interval = 10;
        EXEC msdb.dbo.sp_add_jobserver @job_name = N'{name}';"
    )
}

fn enable_job(name: &str, is_on: bool) -> String {
    format!("EXEC msdb.dbo.sp_update_job @job_name = N'{name}', @enabled = {};", u8::from(is_on))
}

pub fn delete_job(name: &str) -> String {
    format!("EXEC msdb.dbo.sp_delete_job @job_name = N'{name}';")
}

/// "nightly 1" is an enabled one.
pub async fn jobs_on(stage: &Stage, pod: &str) -> Vec<String> {
    run(stage, pod, "SELECT CONCAT(name, N' ', enabled) FROM msdb.dbo.sysjobs ORDER BY name").await
}

async fn switch_to(stage: &Stage, pod: &str) {
    let name = format!("to-{pod}-{}", stage.plane.clock.elapsed().as_secs());
    crate::twins::regions::request(stage, &name, json!({ "mode": "Planned", "target": pod }));
    stage.until(&name, seconds(120), |stage| stage.answer(&name) == Some(true)).await;
}

/// Checks the status, the events and the log. The history also has what instances were sent.
pub fn never_shows(stage: &Stage, secrets: &[&str]) {
    let shown = format!(
        "{} {:?} {}",
        stage.group(),
        stage.plane.api.all("events", "shop"),
        stage.plane.history.text()
    );
    for secret in secrets {
        let line = shown
            .lines()
            .filter(|line| !line.contains(" sql orders-"))
            .find(|line| line.to_lowercase().contains(&secret.to_lowercase()));
        assert_eq!(line, None, "{secret}");
    }
}
