//! Periodically lists the group's whole folder in the store, to report the backup lines and the
//! backups that belong to `Backup` objects.

use super::{
    backups::Backups,
    database::StreamContext,
    error::BackupResult,
    line::write_record,
    pod::BackupPod,
    predecessors::{self, EarlierVersion},
    switch,
};
use crate::{
    decide::backup::lines::MAX_LINES,
    model::{
        GroupName,
        line::{Inventory, Line},
    },
};
use std::time::Duration;
use tokio::time::timeout;

const INVENTORY_INTERVAL: Duration = Duration::from_hours(1);
/// The record of the group's own line is written again this often, so that it stays younger than a
/// lifecycle rule that spares the backups.
const RECORD_RENEWAL_INTERVAL: jiff::SignedDuration = jiff::SignedDuration::from_hours(7 * 24);
/// The inventory omits the points in time of `Backup` objects if there are more than this many,
/// because they would not fit into the report for the operator.
const MAX_REPORTED_BACKUPS: usize = 2_000;

/// Lists the group's backup lines every hour, and never returns. If the store has other lines than
/// the group's own, listings start more frequent and back off to hourly, to see whether another
/// group still writes to those lines.
pub(super) async fn run(pod: &BackupPod, shared: &StreamContext<'_>) {
    let mut changes = shared.line.subscribe();
    let mut delay = INVENTORY_INTERVAL;
    loop {
        let has_changed = timeout(delay, changes.changed()).await.is_ok();
        let soon = INVENTORY_INTERVAL
            .min(2 * if has_changed { shared.policy.log_interval } else { delay });
        delay = match Box::pin(take(pod, shared)).await {
            Ok(inventory) => {
                let is_alone = inventory.lines.len() <= 1;
                *shared.inventory.lock() = Some(inventory);
                shared.wake.notify_one();
                if is_alone { INVENTORY_INTERVAL } else { soon }
            }
            // An outage of the store is already reported as a failure of the log backups.
            Err(error) => {
                pod.log(format!("listing backup lines: {error}"));
                soon
            }
        };
    }
}

async fn take(pod: &BackupPod, shared: &StreamContext<'_>) -> BackupResult<Inventory> {
    let at = (pod.world.now)();
    let own = shared.checked.lock().await.as_ref().map(|checked| checked.line.clone());
    let mut backups = Backups::list(pod, &pod.order.group).await?;
    // A lifecycle rule may have deleted a note. Choosing the line again writes it once more.
    let lacks_note = own.as_ref().is_some_and(|own| {
        let notes = |line: &Line| (line.retirement, line.predecessor.clone());
        backups.lines.get(&own.name).map(notes) != own.lines.get(&own.name).map(notes)
    });
    if lacks_note {
        *shared.checked.lock().await = None;
    }
    if let Some((name, record)) = own.and_then(|own| Some((own.name, own.record?))) {
        match backups.lines.get(&name).and_then(|line| line.record.as_ref()) {
            // The backup line's metadata file was deleted, for example by a lifecycle rule of the
            // bucket, so it is written again.
            None => {
                write_record(pod, &name, &record).await?;
                backups.lines.add_record(&name, record);
            }
            // Two groups took over the same backup line from an older Quorate (format 2) at once,
            // and the store names the other group as its owner. Clearing the cached line makes this
            // group choose a line again.
            Some(stored) if stored.owner != record.owner => *shared.checked.lock().await = None,
            Some(stored) => {
                let recorded = backups.lines.get(&name).and_then(|line| line.recorded);
                if recorded
                    .is_some_and(|recorded| at.duration_since(recorded) >= RECORD_RENEWAL_INTERVAL)
                {
                    write_record(pod, &name, stored).await?;
                }
            }
        }
    }
    let lines = backups.lines.newest().into_iter().take(MAX_LINES).cloned().collect();
    let history = backups.history(None, false).unwrap_or_default();
    // The key may lack the right to list another group's folder.
    let earlier = predecessors::list(&backups, &history).await.unwrap_or_else(|error| {
        pod.log(format!("listing the backups of earlier versions: {error}"));
        Vec::new()
    });
    Box::pin(switch::expire_backups(shared, &backups, &history, &earlier)).await;
    Ok(Inventory {
        at,
        lines,
        of_predecessors: earlier.iter().flat_map(lines_until_switch).take(MAX_LINES).collect(),
        kept: Some(backups.kept().await?).filter(|kept| kept.len() <= MAX_REPORTED_BACKUPS),
    })
}

fn lines_until_switch(version: &EarlierVersion<'_>) -> Vec<(GroupName, Line)> {
    let limited = |(name, until): &(String, Option<jiff::Timestamp>)| {
        let line = version.backups.lines.get(name)?;
        let (first, last) = line.written?;
        let written = Some((first, until.map_or(last, |until| until.min(last))));
        Some((version.backups.group.clone(), Line { written, ..line.clone() }))
    };
    version.history.iter().filter_map(limited).collect()
}
