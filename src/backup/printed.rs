//! Plans a restore as a restore Job does, and returns the plan as a T-SQL script. Only the object
//! store is read.

use super::{
    backups::Backups,
    error::{BackupError, BackupResult},
    pod::{BackupPod, World},
    predecessors,
    replay::Replay,
};
use crate::{
    model::{
        DatabaseName, GroupName,
        backup::{BackupFault, PodOrder, PodTask, Problem, Source, Store},
        line::Owner,
    },
    sql::backup::printed,
};
use std::collections::{BTreeMap, BTreeSet};

pub async fn restore_script(
    store: Store,
    group: GroupName,
    owner: Owner,
    databases: &BTreeMap<DatabaseName, Source>,
    world: World,
) -> Result<String, Problem> {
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
        predecessor: None,
        saves: Vec::new(),
        max_objects: None,
    };
    let pod = BackupPod::new(order, world);
    script(&pod, databases).await.map_err(|error| error.problem(BackupFault::RestoreFailed))
}

async fn script(
    pod: &BackupPod,
    databases: &BTreeMap<DatabaseName, Source>,
) -> BackupResult<String> {
    let PodOrder { store, group, .. } = &pod.order;
    let backups = Backups::list(pod, group).await?;
    let mut all = Vec::new();
    let mut read = BTreeSet::new();
    for (name, source) in databases {
        let of_predecessor = predecessors::with_line(&backups, source.line.as_deref()).await?;
        let backups = of_predecessor.as_deref().unwrap_or(&backups);
        let history = backups.history(source.line.as_deref(), false)?;
        let archive = backups.of(source, &history).await?;
        let chain = predecessors::find_chain(backups, &history, archive, source).await?;
        let chain = chain.map_err(|why| BackupError::new(BackupFault::BackupMissing, why))?;
        read.extend(chain.groups.iter().cloned());
        all.push(Replay::new(pod, name, source, chain).printed().await?);
    }
    Ok(printed::script(store, &Vec::from_iter(read), &all))
}
