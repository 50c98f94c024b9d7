//! The backups of the groups that had the users before an upgrade.
//!
//! A note on a backup line names the group before it, and the time of the switch. A restore that
//! finds no chain in the group's own folder follows these notes. A point in time before a switch
//! comes from that predecessor alone. A later one begins with the predecessor's backups, and goes
//! on with the group's own log backups.

use super::{backups::Backups, error::BackupResult, replay::RestoreChain};
use crate::{
    decide::backup::{archive::Archive, lines::History},
    model::{Message, backup::Source, line::Predecessor},
    sql::backup::url::url,
};
use jiff::Timestamp;
use std::sync::Arc;

pub(super) struct EarlierVersion<'a> {
    pub backups: Arc<Backups<'a>>,
    /// Its lines up to the switch.
    pub history: History,
    pub namespace: String,
    /// When users left it.
    pub until: Timestamp,
}

/// Lists the predecessors of a history, the latest first.
pub(super) async fn list<'a>(
    own: &Backups<'a>,
    history: &History,
) -> BackupResult<Vec<EarlierVersion<'a>>> {
    let mut all = Vec::<EarlierVersion<'_>>::new();
    let mut next = own.lines.predecessor(history);
    // A group's name may be used again, so only the times end the walk.
    while let Some((namespace, Predecessor { group, until })) =
        next.filter(|(_, earlier)| all.last().is_none_or(|later| earlier.until < later.until))
    {
        let backups = own.of_group(&group).await?;
        let history = backups.lines.before(&namespace, until);
        next = backups.lines.predecessor(&history);
        all.push(EarlierVersion { backups, history, namespace, until });
    }
    Ok(all)
}

/// The predecessor that has a backup line which the group itself lacks.
pub(super) async fn with_line<'a>(
    own: &Backups<'a>,
    line: Option<&str>,
) -> BackupResult<Option<Arc<Backups<'a>>>> {
    let Some(line) = line.filter(|line| own.lines.get(line).is_none()) else { return Ok(None) };
    let Ok(history) = own.history(None, false) else { return Ok(None) };
    let mut all = list(own, &history).await?.into_iter().map(|version| version.backups);
    Ok(all.find(|backups| backups.lines.get(line).is_some()))
}

/// The restore chain of a database, from the group's `archive` or through its predecessors. The
/// inner error says why there is none.
pub(super) async fn find_chain(
    own: &Backups<'_>,
    history: &History,
    archive: Archive,
    source: &Source,
) -> BackupResult<Result<RestoreChain, Message>> {
    let Source { database, moment, era, .. } = source;
    let missing = |backups: &Backups<'_>, why: Message| {
        let era = era.map(|era| format!(" for era {era}")).unwrap_or_default();
        why.prefixed(format!("in {}{era}, ", url(&own.pod.order.store, backups.group.as_str())))
    };
    let mut why = match archive.plan(database, *moment) {
        Ok(found) => return Ok(Ok(RestoreChain::of(&own.group, found))),
        Err(why) => missing(own, why),
    };
    if let Some((_, Some(left))) = history.first()
        && moment.is_some_and(|moment| moment > *left)
    {
        let why = Message::with_remedy(
            format!("users left that group at {left}, so its later backups lack their writes"),
            "restore from the group that has replaced it, or choose that time or earlier",
        );
        return Ok(Err(missing(own, why)));
    }
    // The eras of twins are counted for each version.
    let listed = if era.is_none() { list(own, history).await } else { Ok(Vec::new()) };
    let earlier = match listed {
        // The key may lack the right to read another group's folder.
        Err(error) if !error.is_transient => {
            let error = error.during("the backups of earlier versions cannot be read");
            return Ok(Err(why.and(error.message)));
        }
        listed => listed?,
    };
    let mut later_group = &own.group;
    let mut later_archive = archive;
    for version in &earlier {
        let group = &version.backups.group;
        let archive = version.backups.of(source, &version.history).await?;
        let is_before_switch = moment.is_some_and(|moment| moment <= version.until);
        if is_before_switch {
            match archive.plan(database, *moment) {
                Ok(found) => return Ok(Ok(RestoreChain::of(group, found))),
                Err(its) if archive.has(database, *moment) => why = missing(&version.backups, its),
                Err(_) => {}
            }
        }
        if let Some(crossing) = later_archive.plan_across(&archive, database, *moment) {
            return Ok(Ok(RestoreChain::across(group, later_group, crossing)));
        }
        if !is_before_switch {
            break;
        }
        later_group = group;
        later_archive = archive;
    }
    Ok(Err(why))
}
