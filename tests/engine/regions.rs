//! Questions about a distributed availability group whose sides are in different regions, and lose
//! each other.

use crate::{
    instances::{Instances, LINK, STAGE, group, replica, said},
    links::{arrives, linked, linked_with_a_secondary, stage},
    questions::{Found, Question, answer, questions, restart, yes_or_no},
    store::Store,
};
use futures::FutureExt;
use quorate::{
    decide::{Step, distributed::LinkStep},
    model::{Group, GroupName, Mode, SequenceNumber},
    sql::position::FORK,
};
use std::time::Duration;
use tokio::time::sleep;

questions! { ABOUT_REGIONS;
    "After a forced change of sides, does the old leader undo its own commits and follow, without \
     a new copy?" either,
        "`forwarder_ahead_is_stuck`; else the old leader gets new copies" => old_leader_follows;
    "Does an old leader keep its copy if the new leader has backed up its log meanwhile?" either,
        "`forwarder_ahead_is_stuck`; else a leader that went back to a snapshot overwrites its \
         follower" => old_leader_keeps_its_copy;
    "Does the leading side, restarted while the other one is away, accept SET (ROLE = SECONDARY)?" yes,
        "`side_keeps_its_role`; else only a fence keeps writers out of a region that returns" => restarted_side_steps_down;
    "Does a commit quorum on a distributed group stop the commits of a leading side that is \
     alone? (2022 and later)" yes,
        "`quorum_of_a_link_holds`; else nothing on two sites prevents two writers" => link_demands_its_partner;
    "Is FAILOVER within the following side accepted while the distributed group is asynchronous?" yes,
        "`asynchronous_side_fails_over`; else a stage, or a follower, does not survive its primary" => follower_fails_over;
    "Does a forwarder, restarted while no side leads, show its fork and `last_hardened_lsn`?" either,
        "`disconnected_forwarder_shows_lsn`; else a person has to end a hand-over that such a \
         restart interrupts" => restarted_forwarder_shows_lsn;
}

const TABLE: &str = "CREATE TABLE shop.dbo.t (id int);";

fn insert(id: u32) -> String {
    format!("INSERT INTO shop.dbo.t (id) VALUES ({id});")
}

fn step_down() -> String {
    format!("ALTER AVAILABILITY GROUP [{LINK}] SET (ROLE = SECONDARY);")
}

/// Repeats a batch for a minute, until it succeeds.
async fn insist(instances: &Instances, i: u32, sql: &str) -> Result<(), String> {
    for _ in 0..60 {
        if instances.person(i, sql).await.is_ok() {
            return Ok(());
        }
        sleep(Duration::from_secs(1)).await;
    }
    instances.person(i, sql).await.map(drop).map_err(said)
}

/// Waits a minute for the table of an instance to have this sum.
async fn shows(instances: &Instances, i: u32, sum: u32) -> Result<(), String> {
    let sql = format!(
        "IF ISNULL((SELECT SUM(t.id) FROM shop.dbo.t AS t), 0) <> {sum} THROW 50000, N'it has \
         other rows', 1;"
    );
    insist(instances, i, &sql).await
}

async fn cut_off_the_other_side(instances: &Instances) -> Result<(), String> {
    instances
        .person(2, "ALTER ENDPOINT [quorate_endpoint] STATE = STOPPED;")
        .await
        .map(drop)
        .map_err(said)
}

async fn old_leader_follows(instances: &Instances) -> Found {
    instances.person(0, TABLE).await.map_err(said)?;
    linked(instances).await?;
    instances.take_over().await?;
    insist(instances, 2, &insert(2)).await?;
    instances.person(0, &(insert(1) + &step_down())).await.map_err(said)?;
    answer(
        true,
        shows(instances, 0, 2).await.map_or_else(|error| format!("no, {error}"), |()| "yes".into()),
    )
}

async fn old_leader_keeps_its_copy(instances: &Instances) -> Found {
    instances.person(0, TABLE).await.map_err(said)?;
    linked(instances).await?;
    instances.take_over().await?;
    insist(instances, 2, &insert(2)).await?;
    insist(
        instances,
        2,
        "BACKUP DATABASE [shop] TO DISK = N'NUL'; BACKUP LOG [shop] TO DISK = N'NUL';",
    )
    .await?;
    instances.person(0, &(insert(1) + &step_down())).await.map_err(said)?;
    answer(
        true,
        if shows(instances, 0, 2).await.is_ok() {
            "no, it has the new leader's rows"
        } else {
            "yes"
        },
    )
}

async fn restarted_side_steps_down(instances: &Instances) -> Found {
    linked(instances).await?;
    cut_off_the_other_side(instances).await?;
    restart(instances, 0).await?;
    instances.failover(0, 2).await?.map_err(said)?;
    instances.until(0, |state| state.role == "PRIMARY").await?;
    let before = if insist(instances, 0, TABLE).await.is_ok() {
        "it took writes before"
    } else {
        "no write got in before"
    };
    if let Err(error) = instances.person(0, &step_down()).await {
        return yes_or_no(false, format!("{error}; {before}"));
    }
    sleep(Duration::from_secs(15)).await;
    let role = instances.state_in(0, LINK).await?.role;
    yes_or_no(role == "SECONDARY", format!("it is {role}; {before}"))
}

async fn restarted_forwarder_shows_lsn(instances: &Instances) -> Found {
    linked(instances).await?;
    instances.person(0, &step_down()).await.map_err(said)?;
    // SHUTDOWN also ends this connection, so an error is expected.
    let _ = instances.person(2, "SHUTDOWN WITH NOWAIT;").await;
    sleep(Duration::from_secs(1)).await;
    // It is the only replica of its group, which FAILOVER may not promote.
    let promote = format!(
        "EXEC sp_set_session_context @key = N'external_cluster', @value = N'yes'; \
         BEGIN TRY ALTER AVAILABILITY GROUP [{STAGE}] FAILOVER; END TRY \
         BEGIN CATCH ALTER AVAILABILITY GROUP [{STAGE}] FORCE_FAILOVER_ALLOW_DATA_LOSS; END CATCH;"
    );
    insist(instances, 2, &promote).await?;
    sleep(Duration::from_secs(30)).await;
    let shown = format!(
        "SELECT COUNT(r.last_hardened_lsn) FROM sys.databases AS d JOIN \
         sys.dm_hadr_database_replica_states AS r ON r.database_id = d.database_id WHERE \
         r.is_local = 1 AND {FORK} IS NOT NULL;"
    );
    answer(true, if instances.count(2, &shown).await? > 0 { "yes" } else { "no" })
}

async fn link_demands_its_partner(instances: &Instances) -> Found {
    linked(instances).await?;
    let (link, members) = (GroupName::new(LINK).unwrap(), [group().name, stage().name]);
    for at in [instances.linked(0, "orders"), instances.linked(2, STAGE)] {
        let (link, members) = (link.clone(), members.clone().into());
        instances
            .upgrade((at, LinkStep::SetLinkMode { link, members, mode: Mode::Synchronous }))
            .await?;
    }
    let quorum = format!(
        "ALTER AVAILABILITY GROUP [{LINK}] SET (REQUIRED_SYNCHRONIZED_SECONDARIES_TO_COMMIT = 1);"
    );
    if let Err(error) = insist(instances, 0, &quorum).await {
        return yes_or_no(false, error);
    }
    insist(instances, 0, TABLE).await?;
    cut_off_the_other_side(instances).await?;
    sleep(Duration::from_secs(30)).await;
    let error = instances.person(0, &insert(1)).await.err();
    yes_or_no(error.is_some(), error.map_or("a row was acknowledged".into(), said))
}

async fn follower_fails_over(instances: &Instances) -> Found {
    linked_with_a_secondary(instances).await?;
    sleep(Duration::from_secs(30)).await;
    let (stage, epoch) = (stage(), 2);
    for step in [
        Step::Offline { replica: replica(2), epoch },
        Step::StoreEpoch { replica: replica(1), epoch },
    ] {
        instances.step_of(&stage, &step).await.map_err(said)?;
    }
    sleep(Duration::from_secs(5)).await;
    let number = SequenceNumber(instances.state_in(1, STAGE).await?.number);
    let step = Step::Failover {
        replica: replica(1),
        epoch,
        number,
        force: false,
        start_endpoint_without: None,
    };
    if let Err(error) = instances.step_of(&stage, &step).await {
        return yes_or_no(false, error);
    }
    sleep(Duration::from_secs(15)).await;
    let role = instances.state_in(1, STAGE).await?.role;
    yes_or_no(role == "PRIMARY", format!("it is {role}"))
}

/// Drops the link, writes a row, and takes a log backup. `restore` gives the following side its
/// data back. Then that side joins a new link. The inner error is that of the restore or of
/// joining.
async fn joins_after(
    instances: &Instances,
    restore: impl Fn(&Store) -> String,
) -> Result<Result<(), String>, String> {
    let store = Store::given().unwrap();
    instances
        .person(0, &format!("{TABLE} {} {}", store.credential(), store.backup("DATABASE")))
        .await
        .map_err(said)?;
    linked(instances).await?;
    let drop = format!(
        "IF EXISTS (SELECT 1 FROM sys.availability_groups AS g WHERE g.name = N'{LINK}') DROP \
         AVAILABILITY GROUP [{LINK}];"
    );
    for i in [0, 2] {
        instances.person(i, &drop).await.map_err(said)?;
    }
    instances.person(0, &(insert(1) + &store.backup("LOG"))).await.map_err(said)?;
    instances.person(2, &store.credential()).await.map_err(said)?;
    let log =
        format!("{} RESTORE LOG [shop] {}, NORECOVERY;", restore(&store), store.source("LOG"));
    if let Err(error) = insist(instances, 2, &log).await {
        return Ok(Err(error));
    }
    instances.person(0, &insert(2)).await.map_err(said)?;
    let side = |group: Group| quorate::decide::distributed::side(&group.name, &group.namespace);
    let (link, from, to) = (GroupName::new(LINK).unwrap(), side(group()), side(stage()));
    let at = instances.linked(0, "orders");
    instances
        .upgrade((
            at,
            LinkStep::CreateLink { link: link.clone(), members: [from.clone(), to.clone()] },
        ))
        .await?;
    instances
        .upgrade((instances.linked(2, STAGE), LinkStep::JoinLink { link, members: [from, to] }))
        .await?;
    let joined = async {
        insist(
            instances,
            2,
            &format!("ALTER DATABASE [shop] SET HADR AVAILABILITY GROUP = [{LINK}];"),
        )
        .await?;
        arrives(instances, 2, &[]).await?;
        shows(instances, 2, 3).await
    };
    Ok(joined.await)
}

pub async fn restored_copy_joins(instances: &Instances) -> Found {
    let restore = |store: &Store| {
        format!(
            "DROP DATABASE [shop]; RESTORE DATABASE [shop] {}, NORECOVERY;",
            store.source("DATABASE")
        )
    };
    joins_after(instances, restore)
        .await?
        .map_or_else(|error| yes_or_no(false, error), |()| answer(true, "yes"))
}

pub async fn dropped_copy_joins(instances: &Instances) -> Found {
    let joined = joins_after(instances, |_| String::new()).await?;
    answer(true, joined.map_or_else(|error| format!("no, {error}"), |()| "yes".into()))
}
