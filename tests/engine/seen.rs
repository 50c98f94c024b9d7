//! Questions about what others have seen on a real engine, mostly on groups of type NONE.

use crate::{
    backups::{fill, until_any},
    commits::write,
    imports::{FULL, TAIL, join, pass_on, restore},
    instances::{Instances, LINK, MORE, replica, said},
    links::linked,
    questions::{Found, Question, answer, moved, questions, restart, seconds, yes_or_no},
};
use futures::FutureExt;
use quorate::{
    decide::{Step, step::Suspension},
    model::{DatabaseName, Mode},
};
use std::time::Duration;
use tokio::time::{Instant, sleep};

questions! { SEEN_BY_OTHERS;
    "Does a secondary synchronize after a SET (ROLE = SECONDARY) that came before it was connected?" either,
        "`set_role_needs_connection`; `src/policy/decide/maintain/rejoin.rs`" => one_set_role_is_enough;
    "Does a secondary go on listing a distributed AG that its primary has dropped, and refuse to \
     drop it?" either,
        "`src/sql/distributed/read.rs`" => dropped_link_is_listed;
    "Does a dropped distributed AG get a role again when a secondary is promoted?" either,
        "`dropped_links_return`; `src/policy/decide/maintain/old_links.rs`" => dropped_link_returns;
    "Is the other side of a distributed AG promoted 30 s after the leading side has dropped it?" yes,
        "`drop_reaches_other_side`; else upgrades need `transport: LogBackups`" => promoted_after_drop;
    "Does a seeding whose receiver restarts leave a copy that is RESTORING?" either,
        "`src/policy/decide/maintain/partial_copies.rs`" => partial_copy_stays;
    "Does a commit wait for a synchronous secondary that has shut down cleanly?" either,
        "`shutdown_is_silent`" => commit_waits_for_stopped;
    "Does a commit go on at once if that secondary has suspended its copy before, and does RESUME \
     bring the copy back?" yes,
        "`src/policy/decide/maintain/suspended.rs`; else each restart pauses writes" => suspension_spares_the_wait;
    "Does a replica that was removed and added again connect without DROP and JOIN?" either,
        "`src/policy/decide/maintain/rejoin.rs`, `forget_membership`" => added_again;
    "Do restored copies join after they got a log backup of the recovered database?" yes,
        "`src/backup/transfer/join.rs`; else copies that are refused end an upgrade" => copies_join_with_log;
}

fn either(is_so: bool, details: impl std::fmt::Display) -> Found {
    yes_or_no(is_so, details).and_then(|it| answer(true, it.text))
}

async fn one_set_role_is_enough(instances: &Instances) -> Found {
    moved(instances).await?;
    instances.step(Step::Follow { replica: replica(2), epoch: 2 }).await?;
    let state = instances.within(2, Duration::from_secs(100), |state| state.synchronized).await;
    either(state.is_ok(), format!("{state:?}"))
}

fn drop_link() -> String {
    format!("DROP AVAILABILITY GROUP [{LINK}];")
}

/// Links two groups, and drops the link on the leading side half a minute before it returns.
async fn dropped(instances: &Instances) -> Result<(), String> {
    linked(instances).await?;
    instances.person(0, &drop_link()).await.map_err(said)?;
    sleep(Duration::from_secs(30)).await;
    Ok(())
}

async fn dropped_link_is_listed(instances: &Instances) -> Found {
    dropped(instances).await?;
    let sql = "SELECT COUNT(*) FROM sys.availability_groups AS g WHERE g.is_distributed = 1;";
    let listed = instances.count(1, sql).await?;
    let refusal = instances.person(1, &drop_link()).await.err();
    either(listed > 0 && refusal.is_some(), format!("{listed} listed, {refusal:?}"))
}

async fn dropped_link_returns(instances: &Instances) -> Found {
    dropped(instances).await?;
    moved(instances).await?;
    sleep(Duration::from_secs(30)).await;
    let state = instances.state_in(1, LINK).await?;
    either(!state.role.is_empty(), format!("{state:?}"))
}

async fn promoted_after_drop(instances: &Instances) -> Found {
    dropped(instances).await?;
    let promoted = async {
        instances.take_over().await?;
        until_any(instances, 2, "CREATE TABLE shop.dbo.promoted (id int); SELECT 1;").await
    };
    let error = promoted.await.err();
    yes_or_no(error.is_none(), error.unwrap_or("it takes writes".into()))
}

async fn partial_copy_stays(instances: &Instances) -> Found {
    instances.person(0, "CREATE DATABASE [more];").await.map_err(said)?;
    fill(instances, MORE).await?;
    instances.add_database(MORE).await?;
    let restoring =
        "SELECT COUNT(*) FROM sys.databases AS d WHERE d.name = N'more' AND d.state = 1;";
    until_any(instances, 2, restoring).await?;
    restart(instances, 2).await?;
    instances.follow(2, 1).await?;
    sleep(Duration::from_secs(120)).await;
    either(instances.count(2, restoring).await? > 0, "after two minutes")
}

/// Shuts `orders-2` down cleanly, and returns how long the next commit takes.
async fn commit_after_shutdown(instances: &Instances) -> Result<Duration, String> {
    // SHUTDOWN also ends this connection.
    let _ = instances.person(2, "SHUTDOWN;").await;
    sleep(Duration::from_secs(1)).await;
    let begun = Instant::now();
    write(instances, "after_shutdown").await?;
    let took = begun.elapsed();
    instances.until(2, |state| !state.role.is_empty()).await?;
    Ok(took)
}

async fn commit_waits_for_stopped(instances: &Instances) -> Found {
    let took = commit_after_shutdown(instances).await?;
    either(took > Duration::from_secs(1), format!("it took {}", seconds(took)))
}

async fn suspension_spares_the_wait(instances: &Instances) -> Found {
    let shop = || DatabaseName::new("shop").unwrap();
    instances.step(Step::Suspend { replica: replica(2), database: shop(), epoch: 1 }).await?;
    sleep(Duration::from_secs(1)).await;
    let took = commit_after_shutdown(instances).await?;
    instances.follow(2, 1).await?;
    for cause in [Suspension::Own, Suspension::Restart] {
        instances
            .step(Step::Resume { replica: replica(2), database: shop(), epoch: 1, cause })
            .await?;
    }
    instances.synchronizes(2).await?;
    yes_or_no(took <= Duration::from_secs(1), format!("it took {}", seconds(took)))
}

async fn added_again(instances: &Instances) -> Found {
    instances.step(Step::RemoveReplica { primary: replica(0), replica: replica(2) }).await?;
    sleep(Duration::from_secs(30)).await;
    let mode = Mode::Synchronous;
    instances.step(Step::AddReplica { primary: replica(0), replica: replica(2), mode }).await?;
    let state = instances.within(2, Duration::from_secs(60), |state| state.connected).await;
    either(state.is_ok(), format!("{state:?}"))
}

async fn copies_join_with_log(instances: &Instances) -> Found {
    const LOG: &str = "/exchange/recovered.trn";
    restore(instances, &[FULL, TAIL]).await?;
    let backup = format!("BACKUP LOG [more] TO DISK = N'{LOG}' WITH FORMAT;");
    instances.person(0, &backup).await.map_err(said)?;
    for i in [1, 2] {
        pass_on(instances, LOG, (0, i));
        let restore = format!("RESTORE LOG [more] FROM DISK = N'{LOG}' WITH NORECOVERY;");
        instances.person(i, &restore).await.map_err(said)?;
    }
    let error = join(instances).await.err();
    yes_or_no(error.is_none(), error.unwrap_or("no error".into()))
}
