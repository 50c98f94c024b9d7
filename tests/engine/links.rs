//! Questions about distributed availability groups, on which staged upgrades depend.

use crate::{
    backups::{of_last, until_any},
    instances::{Instances, LINK, SHOP, STAGE, group, replica, said},
    questions::{Found, Question, answer, questions, yes_or_no},
};
use futures::FutureExt;
use quorate::{
    decide::{Step, distributed::LinkStep, proof::Proof},
    model::{DatabaseName, Group, GroupName, Mode, position::Position},
};
use std::time::Duration;
use tokio::time::sleep;

questions! { ABOUT_LINKS;
    "Does the leading side of a distributed group show one row for each database, the other \
     side's?" yes,
        "`src/policy/decide/upgrade/observation.rs`: else a staged upgrade never finds both sides level" => rows_of_a_link;
    "Is the copy of an idle database SYNCHRONIZED after a CHECKPOINT, once its distributed group \
     was made synchronous?" yes,
        "`src/policy/decide/distributed/facts.rs`, `checkpoints`: else an idle group cannot change \
         its region" => idle_link_synchronizes;
    "Is the other side of a distributed group promoted by FORCE_FAILOVER_ALLOW_DATA_LOSS?" yes,
        "`src/sql/statement/distributed/link.rs`, `promote`" => link_taken_over;
    "Does its first log backup then begin where the last one of the former leader has ended?" yes,
        "`src/policy/decide/backup/chain.rs`, `continuing`: else writes after a switch wait for the \
         first full backup" => log_chain_goes_on;
    "Does the promotion ask for the session key that says who manages the group?" either,
        "`forced_side_needs_session_key`: either is provided for, the key is always set" => key_of_a_link;
    "Can a secondary of the following side take its copy out of the group, and recover it?" yes,
        "`secondaries_of_forwarders_leave`; `src/sql/statement/distributed/lent.rs`: else there \
         are no rehearsals" => copy_is_lent;
    "Is it seeded again after that copy was dropped, and does it say for how long?" yes,
        "`src/policy/decide/upgrade/rehearse.rs`, `give_back` and `rate`" => copy_returns;
}

/// Waits until an instance has the database in a group. `again` is run before each look.
pub async fn arrives(instances: &Instances, i: u32, again: &[Step]) -> Result<(), String> {
    let sql = "SELECT COUNT(*) FROM sys.databases AS d WHERE d.name = N'shop' AND d.state = 0 AND \
               d.replica_id IS NOT NULL;";
    for second in 0..120 {
        if instances.count(i, sql).await? > 0 {
            return Ok(());
        }
        for step in again.iter().filter(|_| second % 30 == 15) {
            // JOIN soon after DROP may fail although it joins.
            let _ = instances.step_of(&stage(), step).await;
        }
        sleep(Duration::from_secs(1)).await;
    }
    Err(format!("the database was not seeded to orders-{i} in two minutes"))
}

/// Links the two groups and waits until the database of the first group is online in the second
/// one.
pub async fn linked(instances: &Instances) -> Result<(), String> {
    instances.link().await?;
    admits_all(instances, 2).await?;
    arrives(instances, 2, &[]).await
}

async fn idle_link_synchronizes(instances: &Instances) -> Found {
    linked(instances).await?;
    let name = |text| GroupName::new(text).unwrap();
    for (i, group) in [(0, "orders"), (2, STAGE)] {
        let members = [name("orders"), name(STAGE)].into();
        let step = LinkStep::SetLinkMode { link: name(LINK), members, mode: Mode::Synchronous };
        instances.upgrade((instances.linked(i, group), step)).await?;
    }
    let sql = format!(
        "SELECT COUNT(*) FROM sys.dm_hadr_database_replica_states AS d JOIN \
         sys.availability_groups AS g ON g.group_id = d.group_id WHERE g.name = N'{LINK}' AND \
         d.is_local = 0 AND d.synchronization_state = 2;"
    );
    sleep(Duration::from_secs(3)).await;
    for sent in 0..30 {
        if instances.count(0, &sql).await? > 0 {
            return yes_or_no(true, format!("after {sent} of them"));
        }
        let step = LinkStep::Checkpoint { database: DatabaseName::new(SHOP).unwrap() };
        instances.upgrade((instances.linked(0, "orders"), step)).await?;
        sleep(Duration::from_secs(1)).await;
    }
    answer(false, "no, not after 30 of them")
}

/// An instance that was emptied admits no partner.
async fn admits_all(instances: &Instances, i: u32) -> Result<(), String> {
    instances.step(Step::StartEndpoint { replica: replica(i), epoch: 1, deny: [].into() }).await
}

pub fn stage() -> Group {
    Group { name: GroupName::new(STAGE).unwrap(), ..group() }
}

/// Has the database seeded to `orders-1` in the second group, with the steps that the operator
/// repeats for that.
async fn seeded(instances: &Instances) -> Result<(), String> {
    let seeding = |automatic| Step::SetSeeding {
        primary: replica(2),
        replica: replica(1),
        automatic,
        epoch: 1,
    };
    arrives(
        instances,
        1,
        &[seeding(false), Step::Join { replica: replica(1), holds_data: true }, seeding(true)],
    )
    .await
}

/// Links the two groups, with `orders-1` as a secondary of the second one.
pub async fn linked_with_a_secondary(instances: &Instances) -> Result<(), String> {
    linked(instances).await?;
    instances.step(Step::RemoveReplica { primary: replica(0), replica: replica(1) }).await?;
    instances.empty(1).await?;
    admits_all(instances, 1).await?;
    let add =
        Step::AddReplica { primary: replica(2), replica: replica(1), mode: Mode::Synchronous };
    instances.step_of(&stage(), &add).await.map_err(said)?;
    seeded(instances).await
}

/// Takes the copy on `orders-1` out as a rehearsal does. The inner error is that of these steps.
async fn lent(instances: &Instances) -> Result<Result<(), String>, String> {
    linked_with_a_secondary(instances).await?;
    let (at, database) = (instances.linked(1, STAGE), DatabaseName::new(SHOP).unwrap());
    let (step, mut taken) =
        ((at, LinkStep::TakeOutCopy { database, mark: "rehearsal".into() }), Ok(()));
    for _ in 0..10 {
        taken = instances.upgrade(step.clone()).await;
        if taken.is_ok() {
            break;
        }
        sleep(Duration::from_secs(1)).await;
    }
    Ok(taken)
}

async fn copy_is_lent(instances: &Instances) -> Found {
    if let Err(error) = lent(instances).await? {
        return answer(false, format!("no, {error}"));
    }
    let log = "USE shop; SELECT CAST(l.log_space_in_bytes_since_last_backup AS int) FROM \
               sys.dm_db_log_space_usage AS l;";
    let before = instances.count(1, log).await?;
    let rows = "USE shop; CREATE TABLE dbo.rehearsed (a char(4000)); INSERT INTO dbo.rehearsed \
                VALUES (REPLICATE('a', 4000));";
    instances.person(1, rows).await.map_err(said)?;
    let written = instances.count(1, log).await? - before;
    yes_or_no(written > 0, format!("a row in it wrote {written} bytes of log"))
}

async fn copy_returns(instances: &Instances) -> Found {
    lent(instances).await??;
    let (at, database) = (instances.linked(1, STAGE), DatabaseName::new(SHOP).unwrap());
    let fork = "SELECT CAST(recovery_fork_guid AS nvarchar(36)) FROM sys.database_recovery_status \
                WHERE database_id = DB_ID(N'shop');";
    let copy = Position { database, fork: instances.text(1, fork).await?, lsn: None };
    let proof = Proof { copy, why: String::new() };
    instances
        .upgrade((at, LinkStep::DropLentCopy { proof, mark: Some("rehearsal".into()) }))
        .await?;
    seeded(instances).await?;
    let sql = "SELECT COUNT(*) FROM sys.dm_hadr_automatic_seeding AS s WHERE s.is_source = 0 AND \
               s.current_state = N'COMPLETED' AND s.completion_time >= s.start_time;";
    let rows = instances.count(1, sql).await?;
    yes_or_no(rows > 0, format!("{rows} seedings with a start and an end"))
}

async fn rows_of_a_link(instances: &Instances) -> Found {
    linked(instances).await?;
    let sql = "SELECT COUNT(*) FROM sys.dm_hadr_database_replica_states AS ds
JOIN sys.availability_groups AS g ON g.group_id = ds.group_id WHERE g.is_distributed = 1 AND ds.is_local = ";
    let (remote, local) = (
        instances.count(0, &format!("{sql}0;")).await?,
        instances.count(0, &format!("{sql}1;")).await?,
    );
    yes_or_no((remote, local) == (1, 0), format!("{remote} of the other side, {local} of its own"))
}

async fn link_taken_over(instances: &Instances) -> Found {
    linked(instances).await?;
    if let Err(error) = instances.take_over().await {
        return answer(false, format!("no, {error}"));
    }
    for second in 0..60 {
        if instances.state_in(2, LINK).await?.role == "PRIMARY" {
            return answer(true, format!("yes, after {second} s"));
        }
        sleep(Duration::from_secs(1)).await;
    }
    answer(false, format!("no, after a minute it is {:?}", instances.state_in(2, LINK).await?))
}

async fn log_chain_goes_on(instances: &Instances) -> Found {
    linked(instances).await?;
    let log = "BACKUP LOG [shop] TO DISK = N'NUL';";
    instances.person(0, log).await.map_err(said)?;
    let ended = of_last(instances, 0, "last_lsn").await?;
    instances.person(0, "CREATE TABLE shop.dbo.after_backup (id int);").await.map_err(said)?;
    let has_table = "SELECT COUNT(*) FROM shop.sys.tables WHERE name = N'after_backup';";
    until_any(instances, 2, has_table).await?;
    instances.take_over().await?;
    until_any(instances, 2, &format!("{log} SELECT 1;")).await?;
    let began = of_last(instances, 2, "first_lsn").await?;
    yes_or_no(began == ended, format!("the one ended at {ended}, the other began at {began}"))
}

async fn key_of_a_link(instances: &Instances) -> Found {
    linked(instances).await?;
    let forced = format!("ALTER AVAILABILITY GROUP [{LINK}] FORCE_FAILOVER_ALLOW_DATA_LOSS;");
    match instances.person(2, &forced).await {
        Ok(_) => answer(true, "no, it is accepted without"),
        Err(error) => yes_or_no(error.number() == Some(47_104), error),
    }
}
