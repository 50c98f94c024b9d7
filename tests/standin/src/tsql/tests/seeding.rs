//! What other threads can do to a copy while it is being seeded.

use super::distributed::{Fleet, ROWS};
use futures::FutureExt as _;
use std::{
    sync::mpsc::{TryRecvError, channel},
    thread,
};
use tokio::runtime::Handle;

/// A record of its own would take the place of the primary's next one.
#[tokio::test(start_paused = true)]
async fn a_forwarder_commits_nothing_into_the_copy_that_has_just_arrived() {
    for _ in 0..5 {
        let mut fleet = Fleet::two().await;
        let forwarder = fleet.servers["s-0"].instance.shared().clone();
        let runtime = Handle::current();
        let (running, stopped) = channel::<()>();
        let committer = thread::spawn(move || {
            let _clock = runtime.enter();
            while stopped.try_recv() == Err(TryRecvError::Empty) {
                if let Some(database) = forwarder.database("shop") {
                    database.commit_by_itself(|| true).now_or_never();
                }
            }
        });
        fleet.link("dag", ("ag1", "p-0"), ("ag2", "s-0")).await;
        for id in 2..=200 {
            fleet.fine("p-0", &format!("INSERT INTO shop.dbo.t VALUES ({id})")).await;
        }
        fleet.until("s-0", ROWS, &["200"]).await;
        drop(running);
        committer.join().unwrap();
    }
}
