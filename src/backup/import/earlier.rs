//! Searches the store of `spec.backup` for backups of an earlier group in this namespace, which may
//! be newer than the import's source.

use super::state::Import;
use crate::{
    backup::backups::Backups,
    decide::backup::{import::state::EarlierLine, lines::Lines},
    model::line::{Line, Owner},
};
use std::{future::pending, time::Duration};
use tokio::time::sleep;

const LISTING_RETRY_DELAY: Duration = Duration::from_secs(10);

/// Lists the backup lines in the store of `spec.backup`, and retries until the listing succeeds.
/// Never returns.
pub(super) async fn read(import: &Import<'_>) -> ! {
    let Some(store) = &import.order.own_store else { pending::<!>().await };
    let pod = import.pod.for_own_store(store.clone());
    loop {
        let listed = Backups::list(&pod, &pod.order.group).await;
        import.state.lock().own_store_error = listed.as_ref().err().cloned();
        if let Ok(line) =
            listed.map(|backups| last_earlier(&backups.lines, pod.order.owner.as_ref()))
        {
            import.facts().earlier_line = line;
            pending::<!>().await;
        }
        sleep(LISTING_RETRY_DELAY).await;
    }
}

/// The newest backup line that an earlier group in this namespace wrote. A line without a metadata
/// file is included, because its namespace is unknown.
fn last_earlier(lines: &Lines, own: Option<&Owner>) -> EarlierLine {
    let is_earlier = |line: &&Line| match line.namespace().zip(own) {
        Some((namespace, own)) => namespace == own.namespace && !line.is_of(own),
        None => true,
    };
    let earlier = lines.newest().into_iter().filter(is_earlier);
    let last = earlier.filter_map(|line| Some((line.began()?, line.name.clone()))).max();
    last.map_or(EarlierLine::None, |(at, name)| EarlierLine::Begun { name, at })
}
