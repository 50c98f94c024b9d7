//! The documented way into a group for copies that SQL Server has refused: a log backup of the
//! recovered database, restored on the others (SQL Server docs, "Prepare a secondary database").
//!
//! The pods share no volume, so the backup passes through production's folder in the store. It has
//! no manifest, and is deleted afterwards.

use crate::{
    backup::{
        copy::{self, MissingBackup, RestoreWatcher, RestoredCopy},
        error::{BackupError, BackupResult},
        keys,
        pod::BackupPod,
    },
    model::{
        DatabaseName, GroupName,
        backup::{BackupKind, SqlAddress},
        name::hash,
        transfer::Transfer,
    },
    sql::backup::{restore::RestoreStatement, take, url::Media},
};
use futures::future::try_join_all;
use std::time::Duration;

const BACKUP_STALL_TIMEOUT: Duration = Duration::from_mins(5);

/// The copies have their rows already, and nobody asks for the progress.
struct NoProgress;

impl RestoreWatcher for NoProgress {
    async fn mark(&self, _index: usize) -> BackupResult<()> {
        Ok(())
    }

    fn progress(&self, _index: usize, _percent: f64) {}
}

pub(super) async fn run(
    stage: &BackupPod,
    production: &GroupName,
    transfer: &Transfer,
    credential: &str,
) -> BackupResult<()> {
    let (primary, _) = stage.primary().await?;
    try_join_all(stage.order.instances.iter().map(|at| stage.set_credential(at, credential)))
        .await?;
    let folder = production.as_str();
    for name in &transfer.databases {
        let file = format!("join-{}.trn", hash(&format!("{} {name}", transfer.id)));
        let media = Media::new(&stage.order.store, folder, std::slice::from_ref(&file));
        let passed = Box::pin(pass_log(stage, primary, name, &media)).await;
        let deleted = stage.map_store_error(stage.bucket()?.delete(folder, &file).await);
        if let Err(error) = deleted {
            stage.log(format!("{folder}/{file} is not needed any more, and stays: {error}"));
        }
        passed?;
    }
    Ok(())
}

async fn pass_log(
    stage: &BackupPod,
    primary: &SqlAddress,
    name: &DatabaseName,
    media: &Media,
) -> BackupResult<()> {
    let mut lacking = Vec::new();
    for at in stage.order.instances.iter().filter(|at| at.host != primary.host) {
        let (site, _) = copy::read(stage, at).await?;
        if site.databases.get(name).is_none_or(|copy| !copy.in_group) {
            lacking.push((at, site));
        }
    }
    let (site, _) = copy::read(stage, primary).await?;
    let own = site.databases.get(name).filter(|copy| copy.state == "ONLINE");
    let own = own.ok_or_else(|| BackupError::transient(format!("{name} is not recovered")))?;
    if own.in_group && lacking.is_empty() {
        return Ok(());
    }
    let keys = keys::for_backup(stage, primary, name).await?;
    let is_alone = lacking.len() + 1 == stage.order.instances.len();
    let group = (own.in_group && is_alone).then_some(&stage.order.group);
    let batch = take::log_for_join(group, name, media, keys.encrypts_with.as_deref());
    stage.execute_long(primary, "join", &batch, BACKUP_STALL_TIMEOUT, &drop).await?;
    let restores = lacking.iter().map(|(at, site)| async move {
        let statement = RestoreStatement::new(name, BackupKind::Log, media.clone());
        let backup = MissingBackup { statement, title: "the log of the recovered copy".into() };
        let copy = RestoredCopy { pod: stage, at, site, name, stem: String::new(), lane: "join" };
        copy.catch_up(vec![backup], &NoProgress).await
    });
    try_join_all(restores).await.map(drop)
}
