//! `kubectl quorate drop`: drops a restored or an unlisted database from every replica.

use super::{
    KubeSession,
    change::change,
    exit::print_progress,
    force::Accept,
    import::{DataReplicas, PodAccess},
};
use crate::{
    api::AvailabilityGroup,
    model::{DatabaseName, ReplicaName},
    sql::statement::restored_copy,
};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Time for the operator to read the spec, and for a copy to leave the group.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);

/// Takes the database out of the spec and the group, and drops its copies. It can be run again.
pub async fn drop_copy(
    session: KubeSession,
    name: &str,
    database: &str,
    accept: impl Accept,
    pods: Arc<dyn PodAccess>,
) -> Result<String, String> {
    let mut group: AvailabilityGroup = session.find(name).await?;
    let refused = |why: String| format!("nothing was changed: {why}");
    let is_listed = check(&group, database).map_err(refused)?;
    let status = group.status.clone().unwrap_or_default();
    let primary = status.primary.ok_or_else(|| refused(format!("{name} has no primary")))?;
    let primary = ReplicaName::new(&primary).map_err(|error| error.to_string())?;
    let copy = DatabaseName::new(database).map_err(|error| error.to_string())?;
    let phrase = format!("I accept data loss in {database}");
    // An entry with `restoreFrom` proves neither a restore, nor that nobody has written since.
    let known = format!("{database} will be dropped with everything that was written to it.");
    if accept(&known, &phrase)? != phrase {
        return Err(refused("the phrase does not match".into()));
    }
    if is_listed {
        let mut databases = group.spec.databases.clone();
        databases.retain(|listed| listed.name != database);
        let committed = |why| format!("{why}\nThen run this command again.");
        change(&session, &group, serde_json::json!({ "databases": databases }))
            .await
            .map_err(committed)?;
    }
    // Until then, Quorate would restore it again.
    let began = Instant::now();
    loop {
        group = session.find(name).await?;
        if group.status.as_ref().and_then(|it| it.observed_generation) == group.metadata.generation
        {
            break;
        }
        if began.elapsed() > STEP_TIMEOUT {
            return Err(format!(
                "Quorate has not read the new spec of {name}; nothing was dropped"
            ));
        }
        sleep(POLL_INTERVAL).await;
    }
    let replicas = DataReplicas::new(&session, &group, primary, pods).await?;
    replicas.run(&replicas.primary, &restored_copy::remove(&replicas.group.name, &copy)).await?;
    let mut left = Vec::new();
    for replica in replicas.names() {
        match drop_on(&replicas, replica, &copy).await {
            Ok(()) => print_progress(&format!("{replica} has no {database} any more")),
            Err(why) => left.push(why),
        }
    }
    if !left.is_empty() {
        return Err(format!(
            "{database} has left the group, but copies remain: {}",
            left.join("; ")
        ));
    }
    let twin = if group.spec.twin.is_some() { "; its twin may keep a copy" } else { "" };
    Ok(format!("{database} is dropped from every replica of {name}{twin}. Its backups are kept"))
}

/// Whether the spec lists the database as a restored one. It is an error if it is in use.
fn check(group: &AvailabilityGroup, database: &str) -> Result<bool, String> {
    let spec = &group.spec;
    if ["master", "model", "msdb", "tempdb"].iter().any(|it| it.eq_ignore_ascii_case(database)) {
        return Err(format!("{database} is a system database"));
    }
    if let Some(upgrade) = group.status.as_ref().and_then(|status| status.upgrade.as_ref()) {
        return Err(format!("RollingUpgrade {} uses the group's databases", upgrade.name));
    }
    let is_it = |name: &String| name.to_lowercase() == database.to_lowercase();
    if let Some(login) = spec.logins.iter().find(|it| it.databases.iter().any(|it| is_it(&it.name)))
    {
        return Err(format!("spec.logins gives {} access to {database}", login.name));
    }
    match spec.databases.iter().find(|listed| is_it(&listed.name)) {
        None => Ok(false),
        Some(listed) if listed.name != database => Err(format!("it is spelled {}", listed.name)),
        Some(listed) if listed.restore_from.is_some() => Ok(true),
        Some(_) => Err(format!("{database} has no restoreFrom, so it is not a restored copy")),
    }
}

/// A secondary's copy leaves the group a moment after the primary's.
async fn drop_on(
    replicas: &DataReplicas,
    replica: &ReplicaName,
    copy: &DatabaseName,
) -> Result<(), String> {
    let began = Instant::now();
    loop {
        let why = match replicas.send(replica, &restored_copy::drop(copy)).await {
            Ok(answer) if answer.last().is_some_and(Vec::is_empty) => return Ok(()),
            Ok(_) => "it is still in the group there".into(),
            Err(error) if error.number().is_some() => error.to_string(),
            Err(error) => return Err(format!("{replica}: {error}. Run the command again later")),
        };
        if began.elapsed() > STEP_TIMEOUT {
            return Err(format!("{replica}: {why}. Run the command again later"));
        }
        sleep(POLL_INTERVAL).await;
    }
}
