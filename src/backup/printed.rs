//! Plans a restore as a restore Job does, and returns the plan as a T-SQL script. Only the object
//! store is read.

use super::{
    backups::Backups,
    error::BackupError,
    pod::{BackupPod, World},
    replay::Replay,
};
use crate::{
    model::{
        DatabaseName, GroupName,
        backup::{BackupFault, Obstacle, PodOrder, PodTask, Source, Store},
        line::Owner,
    },
    sql::backup::{
        printed::{self},
        url::url,
    },
};
use std::collections::BTreeMap;

pub async fn restore_script(
    store: Store,
    group: GroupName,
    owner: Owner,
    databases: &BTreeMap<DatabaseName, Source>,
    world: World,
) -> Result<String, Obstacle> {
    // This job specification only gives access to the store: it has no instances, and its task is
    // never run.
    let order = PodOrder {
        group,
        owner: Some(owner),
        store,
        instances: Vec::new(),
        login: String::new(),
        authorities_file: String::new(),
        task: PodTask::Once { keep_days: None },
        certificates: Vec::new(),
        encrypts_with: None,
        keeps_credential: false,
    };
    let pod = BackupPod::new(order, world);
    script(&pod, databases).await.map_err(|error| error.obstacle(BackupFault::RestoreFailed))
}

async fn script(
    pod: &BackupPod,
    databases: &BTreeMap<DatabaseName, Source>,
) -> Result<String, BackupError> {
    let PodOrder { store, group, .. } = &pod.order;
    let backups = Backups::list(pod, group).await?;
    let missing = |why| {
        BackupError::new(
            BackupFault::BackupMissing,
            format!("in {}, {why}", url(store, group.as_str())),
        )
    };
    let mut all = Vec::new();
    for (name, source) in databases {
        let archive = backups.of(source, &backups.history(source.line.as_deref(), false)?).await?;
        let plan = archive.plan(&source.database, source.moment).map_err(missing)?;
        all.push(Replay::new(pod, name, source, plan).printed().await?);
    }
    Ok(printed::script(store, group, &all))
}
