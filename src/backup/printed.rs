//! Plans a restore as a Job does, and returns it as a script. It only reads the store.

use super::{
    backups::Backups,
    error::BackupError,
    pod::{BackupPod, World},
};
use crate::{
    decide::backup::{
        chain::RestorePlan,
        receipt::{Header, Receipt, plain, short},
    },
    model::{
        DatabaseName, GroupName,
        backup::{BackupFault, BackupKind, PodOrder, PodTask, Problem, Source, Store},
        line::Owner,
    },
    sql::backup::{
        printed::{self, PrintedBackup, PrintedDatabase},
        url::{Media, url},
    },
};
use jiff::SignedDuration;
use std::collections::BTreeMap;

pub async fn restore_script(
    store: Store,
    group: GroupName,
    owner: Owner,
    databases: &BTreeMap<DatabaseName, Source>,
    world: World,
) -> Result<String, Problem> {
    // It has no instances, and its task is never run.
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
    script(&pod, databases).await.map_err(|trouble| trouble.problem(BackupFault::RestoreFailed))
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
        let (folder, plan) = archive.plan(&source.database, source.moment).map_err(missing)?;
        all.push(database(pod, name, source, &folder, &plan).await?);
    }
    Ok(printed::script(store, group, &all))
}

async fn header(pod: &BackupPod, folder: &str, receipt: &Receipt) -> Result<Header, BackupError> {
    let name = receipt.name();
    serde_json::from_slice(&pod.stored(pod.bucket()?.get(folder, &name).await)?)
        .map_err(|error| BackupError::unreadable(format!("{folder}/{name}: {error}")))
}

async fn database(
    pod: &BackupPod,
    name: &DatabaseName,
    source: &Source,
    folder: &str,
    plan: &RestorePlan,
) -> Result<PrintedDatabase, BackupError> {
    let mut headers = Vec::<Header>::new();
    let mut backups = Vec::new();
    for (index, step) in plan.steps.iter().enumerate() {
        let Receipt { files, last, ended, .. } = &step.receipt;
        let mut stop = None;
        // There may be thousands of log backups. Only those at the end say something new.
        if files.kind != BackupKind::Log
            || step.stops
            || plan.steps.get(index + 1).is_none_or(|next| next.stops)
        {
            let header = header(pod, folder, &step.receipt).await?;
            if let Some(before) = headers.last().filter(|it| step.stops && it.ahead != header.ahead)
            {
                let message = format!(
                    "the local time of the primary was shifted between {:.0} and {ended:.0}, as for \
                     summer time. To fix: choose a point in time before or after that",
                    before.began
                );
                return Err(BackupError::new(BackupFault::RestoreFailed, message));
            }
            let local = plan.moment.checked_add(SignedDuration::from_secs(header.ahead));
            stop = step
                .stops
                .then_some(local.map_err(|error| BackupError::unreadable(error.to_string()))?);
            headers.push(header);
        }
        let media = Media::new(&pod.order.store, folder, &files.names());
        backups.push(PrintedBackup { kind: files.kind, media, last: *last, stop });
    }
    // Under another name its original may be alive, and would deliver the same messages.
    let is_original = *name == source.database;
    let moment = source.moment.map(|moment| moment.to_string()).unwrap_or_default();
    Ok(PrintedDatabase {
        name: name.clone(),
        stem: format!("{}-{}", plain(name), short(&format!("{folder} {moment}"))),
        moment: plan.moment,
        backups,
        major: headers.iter().map(|it| it.major).max().unwrap_or_default(),
        keeps_cdc: is_original,
        enables_broker: is_original && headers.iter().rev().find_map(|it| it.broker) == Some(true),
        certificates: headers.into_iter().flat_map(|it| it.certificates).collect(),
    })
}
