//! What a production server has around its data: logins, jobs, routing and encryption.

use crate::{
    api::{condition::find, v1alpha1::AvailabilityGroupStatus},
    cli::selftest::{
        arguments::random_text,
        running::{RunningTest, StepEnd, Stepped, done_if, holds, refused},
    },
    decide::Reason,
    model::condition::ConditionType,
    resources::new_key,
    selftest::{result::Assumption, scratch::DATABASE},
};
use quorate_writer::endpoint::SqlEndpoint;
use rcgen::CertificateParams;
use serde_json::json;
use std::{ops::ControlFlow, time::Duration};
use tokio::time::Instant;

/// It runs every ten seconds, which is the shortest interval that Agent takes.
const JOB: &str = "\
EXEC msdb.dbo.sp_add_job @job_name = N'tick';
EXEC msdb.dbo.sp_add_jobstep @job_name = N'tick', @step_name = N'insert', @subsystem = N'TSQL',
    @database_name = N'ledger', @command = N'INSERT INTO dbo.runs (server) VALUES (@@SERVERNAME)';
EXEC msdb.dbo.sp_add_jobschedule @job_name = N'tick', @name = N'often', @freq_type = 4,
    @freq_interval = 1, @freq_subday_type = 2, @freq_subday_interval = 10;
EXEC msdb.dbo.sp_add_jobserver @job_name = N'tick';";
const RAN_HERE: &str = "SELECT CASE WHEN EXISTS (SELECT 1 FROM dbo.runs WHERE server = \
                        @@SERVERNAME) THEN 1 ELSE 0 END";
/// A seeding that has failed gets this time to be tried again.
const SEEDING_RETRY_TIMEOUT: Duration = Duration::from_secs(45);

pub async fn login_and_job(test: &mut RunningTest<'_>) -> Stepped {
    let password = format!("Qq-1{}", random_text(20));
    let made = format!(
        "CREATE LOGIN clerk WITH PASSWORD = N'{password}'; CREATE LOGIN keeper WITH PASSWORD = \
         N'{password}'; CREATE USER clerk FOR LOGIN clerk; CREATE TABLE dbo.runs (server \
         nvarchar(128)); ALTER AUTHORIZATION ON DATABASE::{DATABASE} TO keeper;"
    );
    for batch in [made.as_str(), JOB] {
        test.sql(DATABASE, batch).await?;
    }
    let not_run = "the job has not run; /var/opt/mssql/log/sqlagent.out on the primary may say why";
    test.wait_for_sql(test.server(DATABASE), RAN_HERE, "1", not_run).await?;
    let copied = "SELECT (SELECT COUNT(*) FROM msdb.dbo.sysjobs WHERE name = N'tick') + (SELECT \
                  COUNT(*) FROM sys.sql_logins WHERE name IN (N'clerk', N'keeper'))";
    for replica in test.healthy().await?.replicas {
        if replica.mode.as_deref() == Some("Synchronous") {
            let waits = format!("{} lacks the login or the job", replica.name);
            test.wait_for_sql(test.replica(&replica.name), copied, "3", &waits).await?;
        }
    }
    test.switch_over(None).await?;
    let as_login = |user: &str| SqlEndpoint {
        user: user.into(),
        password: password.clone(),
        password_file: None,
        ..test.server(DATABASE)
    };
    let who = "SELECT USER_NAME()";
    test.wait_for_sql(as_login("clerk"), who, "clerk", "the login does not get in").await?;
    let owner = test.try_sql(as_login("keeper"), who).await?;
    test.wait_for_sql(test.server(DATABASE), RAN_HERE, "1", "the job has not followed").await?;
    let is_dbo = owner.as_deref() == Ok("dbo");
    test.result.assumptions.insert(Assumption::OwnerIsDboOnSeededCopy, is_dbo);
    test.sql("master", "EXEC msdb.dbo.sp_delete_job @job_name = N'tick';").await?;
    test.check_ledger().await?;
    is_dbo.then_some(()).ok_or(refused(format!("the owner is not dbo after a failover: {owner:?}")))
}

pub async fn routing(test: &mut RunningTest<'_>) -> Stepped {
    test.change_spec(json!({ "readOnlyRouting": {} })).await?;
    let is_unrouted = |status: &AvailabilityGroupStatus| {
        let kind = ConditionType::ReadOnlyRouting;
        Ok(match find(&status.conditions, kind) {
            Some(found) if found.reason == Reason::NotRouted.as_str() => ControlFlow::Break(true),
            _ => holds(&status.conditions, kind).map_break(|()| false),
        })
    };
    let unrouted = test.wait_for_status(&test.group, is_unrouted).await?;
    test.result.assumptions.insert(Assumption::ListenerRoutes, !unrouted);
    // The listener must not disturb a failover, whether it routes or not.
    test.switch_over(None).await?;
    test.check_ledger().await?;
    let reader = SqlEndpoint { read_only: true, ..test.server(DATABASE) };
    let query = "SELECT CAST(DATABASEPROPERTYEX(DB_NAME(), 'Updateability') AS nvarchar(20))";
    if unrouted {
        return Err(match test.try_sql(reader, query).await? {
            Ok(_) => StepEnd::Unsupported("readers stay on the primary; use Service -ro".into()),
            Err(why) => refused(format!("a reader cannot log in: {why}")),
        });
    }
    test.wait_for_sql(reader, query, "READ_ONLY", "a reader stays on the primary").await
}

pub async fn encryption(test: &mut RunningTest<'_>) -> Stepped {
    let pair = || {
        let key = new_key()?;
        let mut params = CertificateParams::new(Vec::new())?;
        params.not_before = rcgen::date_time_ymd(2020, 1, 1);
        params.not_after = rcgen::date_time_ymd(2099, 1, 1);
        Ok(json!({ "tls.crt": params.self_signed(&key)?.pem(), "tls.key": key.serialize_pem() }))
    };
    let data = pair().map_err(|error: rcgen::Error| error.to_string())?;
    let name = test.scratch.named("-tde");
    test.create(test.scratch.object("v1", "Secret", &name, json!({ "stringData": data }))).await?;
    test.change_spec(json!({ "encryption": { "certificates": [{ "secretName": name }] } })).await?;
    test.wait_for_condition(&test.group, ConditionType::KeysAvailable).await?;
    encrypt(test, DATABASE).await?;
    test.switch_over(None).await?;
    test.check_ledger().await
}

async fn encrypt(test: &RunningTest<'_>, database: &str) -> Stepped {
    let query = "SELECT name FROM sys.certificates WHERE LEFT(name, 4) = N'key_'";
    let certificate = test.sql("master", query).await?;
    let batch = format!(
        "CREATE DATABASE ENCRYPTION KEY WITH ALGORITHM = AES_256 ENCRYPTION BY SERVER CERTIFICATE \
         [{certificate}]; ALTER DATABASE {database} SET ENCRYPTION ON;"
    );
    test.sql(database, &batch).await?;
    let state = "SELECT encryption_state FROM sys.dm_database_encryption_keys WHERE database_id = \
                 DB_ID()";
    test.wait_for_sql(test.server(database), state, "3", "the database is being encrypted").await
}

/// Adds a database that is encrypted already. A replica that has lost its volume needs the same.
pub async fn encrypted_seeding(test: &mut RunningTest<'_>) -> Stepped {
    const SEALED: &str = "sealed";
    test.sql("master", &format!("CREATE DATABASE {SEALED}")).await?;
    encrypt(test, SEALED).await?;
    test.list_database(json!({ "name": SEALED })).await?;
    let failures = format!(
        "SELECT MAX(s.failure_state_desc) FROM sys.dm_hadr_automatic_seeding AS s JOIN \
         sys.databases AS d ON d.group_database_id = s.ag_db_id WHERE d.name = N'{SEALED}' AND \
         s.current_state = N'FAILED'"
    );
    let mut first_failure = None;
    let failure = test
        .wait(async || {
            let look = |status: &AvailabilityGroupStatus| {
                let own = status.databases.iter().find(|database| database.name == SEALED);
                Ok(ControlFlow::Break(own.and_then(|database| database.state.clone())))
            };
            if test.wait_for_status(&test.group, look).await?.as_deref() == Some("Synchronized") {
                return Ok(ControlFlow::Break(None));
            }
            let failure = test.sql("master", &failures).await?;
            let is_final = !failure.is_empty()
                && first_failure.get_or_insert(Instant::now()).elapsed() > SEEDING_RETRY_TIMEOUT;
            Ok(done_if(is_final, "the database is not seeded yet").map_break(|()| Some(failure)))
        })
        .await?;
    test.result.assumptions.insert(Assumption::EncryptedDatabaseIsSeeded, failure.is_none());
    test.check_ledger().await?;
    failure.map_or(Ok(()), |why| {
        Err(StepEnd::Unsupported(format!(
            "seeding fails ({why}), so a replica of an encrypted database could not be rebuilt"
        )))
    })
}
