//! The part of a drill that asks whether the users of the restored databases would have their logins.

use super::read::newest_objects;
use crate::{
    backup::{
        backups::Backups,
        error::{BackupError, BackupResult},
        pod::LONG_STATEMENT_TIMEOUT,
    },
    decide::{backup::lines::History, diagnose::list},
    model::{
        DatabaseName,
        backup::{BackupFault, SqlAddress},
        managed::{ObjectKind, ServerObject},
    },
    sql::{Target, orphans},
};
use std::collections::BTreeSet;

const MAX_NAMED_USERS: usize = 5;

/// The SIDs of the logins in the store. `None`: the store has none. A file that cannot be read fails
/// the drill.
pub(in crate::backup) async fn saved_sids(
    backups: &Backups<'_>,
    history: &History,
) -> BackupResult<Option<BTreeSet<String>>> {
    if backups.pod.order.saves.is_empty() {
        return Ok(None);
    }
    let saved = newest_objects(backups, history).await?.transpose().map_err(|why| {
        BackupError::with_remedy(
            BackupFault::RestoreFailed,
            format!("a restore would get no logins and jobs, because {why}"),
            "delete the backup pod, which then writes the file again",
        )
    })?;
    let logins = saved.and_then(|mut saved| saved.objects.remove(&ObjectKind::Logins));
    let sid = |object: ServerObject| match object {
        ServerObject::Login(_, facts) => Some(facts.sid),
        _ => None,
    };
    let logins = logins.filter(|_| backups.pod.order.saves.contains(&ObjectKind::Logins));
    Ok(logins.map(|items| items.into_values().filter_map(|item| sid(item.object)).collect()))
}

/// A sentence about the users that have none of these logins. They do not fail the drill, because
/// DROP LOGIN leaves such users, too. The drill's instance has no login of the group.
pub(in crate::backup) async fn users_without_login(
    backups: &Backups<'_>,
    at: &SqlAddress,
    databases: &[DatabaseName],
    sids: Option<BTreeSet<String>>,
) -> BackupResult<Option<String>> {
    // `status.backup.notBackedUp` names logins that are not saved at all.
    let Some(sids) = sids else { return Ok(None) };
    let pod = backups.pod;
    let mut names = Vec::new();
    for database in databases {
        let target = Target {
            database: Some(database.to_string()),
            kept: false,
            ..pod.target(at, "verify")?
        };
        let answer = pod.send(&target, &orphans::query(), LONG_STATEMENT_TIMEOUT).await?;
        let users = orphans::read(database, &answer).map_err(BackupError::unreadable)?;
        let lacking = users.into_iter().filter(|user| !sids.contains(&user.sid));
        names.extend(lacking.filter_map(|user| Some(format!("{:.60} in {database}", user.name?))));
    }
    let more = if names.len() > MAX_NAMED_USERS { ", among others" } else { "" };
    let names = list(names.iter().take(MAX_NAMED_USERS));
    Ok(names.map(|names| format!("the store has no login for user {names}{more}")))
}
