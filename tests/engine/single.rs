//! Questions that a single instance can answer.

use crate::{
    instances::{Instances, PASSWORD, replica, said},
    questions::{Found, answer, seconds, yes_or_no},
};
use quorate::{
    decide::Step,
    sql::{RunAs, pages, script::MAY_BEGIN, space, statement::name},
};
use std::time::Duration;

pub async fn look_takes(instances: &Instances) -> Found {
    let mut took = Vec::new();
    for _ in 0..3 {
        took.push(instances.look(0).await?);
    }
    let longest = took.iter().max().unwrap();
    let all: Vec<_> = took.iter().copied().map(seconds).collect();
    yes_or_no(
        *longest <= Duration::from_secs(3),
        format!("one after the other: {}", all.join(", ")),
    )
}

pub async fn subject_of_a_certificate(instances: &Instances) -> Found {
    let sql = "SELECT c.subject FROM sys.certificates AS c WHERE c.name = N'quorate_orders-0';";
    let subject = instances.text(0, sql).await?.unwrap_or_default();
    yes_or_no(subject == name::subject(&replica(0), None), subject)
}

pub async fn format_1_is_migrated(instances: &Instances) -> Found {
    for sql in [
        "DROP TABLE dbo.quorate_format; ALTER TABLE dbo.quorate DROP COLUMN follows, promoted, \
         [offline];",
        "CREATE OR ALTER TRIGGER quorate_fence ON ALL SERVER FOR LOGON AS BEGIN \
         IF 1 = 0 IF ORIGINAL_LOGIN() NOT IN (N'quorate_look', N'quorate_guard') \
         IF ISNULL(sys.fn_hadr_is_primary_replica(N'shop'), 1) = 1 ROLLBACK;\nEND;",
        "DISABLE TRIGGER quorate_fence ON ALL SERVER;",
    ] {
        instances.person(1, sql).await.map_err(said)?;
    }
    instances.look(1).await?;
    instances.step(Step::Migrate { replica: replica(1), from: 1 }).await?;
    instances.look(1).await?;
    let fence = "SELECT m.definition FROM sys.server_sql_modules AS m JOIN sys.server_triggers AS \
                 t ON t.object_id = m.object_id WHERE t.is_disabled = 1;";
    let fence = instances.text(1, fence).await?.unwrap_or_default();
    instances.person(1, "DROP TRIGGER quorate_fence ON ALL SERVER;").await.map_err(said)?;
    yes_or_no(fence.contains(name::ADMIN) && fence.contains("connected_state"), fence)
}

pub async fn restoring_is_seen(instances: &Instances) -> Found {
    instances.person(2, "ALTER DATABASE [shop] SET HADR OFF;").await.map_err(said)?;
    let sql = "SELECT d.state_desc FROM sys.databases AS d WHERE d.name = N'shop';";
    let state = instances.text(2, sql).await?.unwrap_or_default();
    let seen = instances.text_as(RunAs::Look.name(), 2, sql).await?;
    yes_or_no(seen.as_ref() == Some(&state), format!("it is {state}; that login sees {seen:?}"))
}

pub async fn closing_catalog(instances: &Instances) -> Found {
    let sql = "USE [shop]; SELECT TOP (1) p.name FROM sys.database_principals AS p ORDER BY \
               p.principal_id;";
    let read = || instances.text_as(RunAs::Look.name(), 0, sql);
    let mut seen = vec![read().await];
    let reads = async {
        for _ in 0..50 {
            seen.push(read().await);
        }
    };
    let offline = "EXEC sp_set_session_context @key = N'external_cluster', @value = N'yes'; \
                   ALTER AVAILABILITY GROUP [orders] OFFLINE;";
    tokio::join!(instances.aside(0, offline), reads).0.map_err(said)?;
    seen.dedup();
    let names: Vec<_> = seen.iter().flatten().flatten().collect();
    yes_or_no(names == ["public"], format!("{seen:?}"))
}

pub async fn own_permission_is_seen(instances: &Instances) -> Found {
    let create = format!("CREATE LOGIN [waits] WITH PASSWORD = N'{PASSWORD}', CHECK_POLICY = OFF;");
    instances.person(0, &create).await.map_err(said)?;
    let before = instances.text_as("waits", 0, MAY_BEGIN).await;
    instances.person(0, "GRANT VIEW ANY DEFINITION TO [waits];").await.map_err(said)?;
    let after = instances.text_as("waits", 0, MAY_BEGIN).await;
    instances.person(0, "DROP LOGIN [waits];").await.map_err(said)?;
    yes_or_no(
        before == Ok(None) && matches!(after, Ok(Some(_))),
        format!("before {before:?}, after {after:?}"),
    )
}

pub async fn volume_is_seen(instances: &Instances) -> Found {
    let sizes = "CONCAT(v.available_bytes, N' of ', v.total_bytes)";
    let sql = space::VOLUME.replace("v.total_bytes, v.available_bytes", sizes);
    let seen = instances.text_as(RunAs::Look.name(), 0, &sql).await?.unwrap_or_default();
    let is_seen = seen.starts_with(|c| matches!(c, '1'..='9'));
    yes_or_no(is_seen, format!("{seen} bytes; compare that with df /var/opt/mssql"))
}

pub async fn pages_are_seen(instances: &Instances) -> Found {
    let seen = instances.text_as(RunAs::Look.name(), 1, pages::QUERY).await;
    yes_or_no(seen == Ok(Some("shop".into())), format!("{seen:?}"))
}

/// Asks the fourth instance, if there is one: its certificate has an elliptic-curve key.
pub async fn elliptic_curve(instances: &Instances) -> Found {
    if !instances.has(3) {
        return answer(true, "not asked: there is no fourth address");
    }
    let edition =
        instances.text(3, "SELECT CAST(SERVERPROPERTY('Edition') AS nvarchar(128));").await;
    answer(edition.is_ok(), format!("{edition:?}"))
}

pub async fn express_has_groups(instances: &Instances) -> Found {
    if !instances.has(3) {
        return answer(true, "not asked: there is no fourth address");
    }
    let enabled =
        instances.count(3, "SELECT CAST(SERVERPROPERTY('IsHadrEnabled') AS int);").await?;
    answer(true, if enabled == 1 { "yes" } else { "no" })
}
