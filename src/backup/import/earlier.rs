//! Looks in the store of `spec.backup` for an earlier group of this namespace.

use super::state::Import;
use crate::{
    backup::backups::Backups,
    decide::backup::{import::state::EarlierLine, lines::Lines},
    model::line::{Line, Owner},
};
use std::{convert::Infallible, future::pending, time::Duration};
use tokio::time::sleep;

const RETRY: Duration = Duration::from_secs(10);

/// Reads the lines in that store, until that succeeds.
pub(super) async fn read(import: &Import<'_>) -> Infallible {
    let Some(store) = &import.order.own_store else { return pending().await };
    let pod = import.pod.for_own_store(store.clone());
    loop {
        let listed = Backups::list(&pod, &pod.order.group).await;
        import.state.lock().own_store_error = listed.as_ref().err().cloned();
        if let Ok(line) =
            listed.map(|backups| last_earlier(&backups.lines, pod.order.owner.as_ref()))
        {
            import.facts().earlier_line = line;
            return pending().await;
        }
        sleep(RETRY).await;
    }
}

/// A line without a record may be of this namespace.
fn last_earlier(lines: &Lines, own: Option<&Owner>) -> EarlierLine {
    let is_earlier = |line: &&Line| match line.namespace().zip(own) {
        Some((namespace, own)) => namespace == own.namespace && !line.is_of(own),
        None => true,
    };
    let earlier = lines.newest().into_iter().filter(is_earlier);
    let last = earlier.filter_map(|line| Some((line.began()?, line.name.clone()))).max();
    last.map_or(EarlierLine::None, |(at, name)| EarlierLine::Begun { name, at })
}
