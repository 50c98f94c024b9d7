//! The questions. Each names the answer that Quorate assumes and the code that depends on it.

use crate::{
    admission::{denied_only, denied_partner},
    commits::{
        basic_commit_quorum, commit_at_offline, commit_at_shutdown, idle_commits, truncated_start,
        write_is_found,
    },
    databases::{copies_show_their_position, seeding_begins_again},
    identity::{log_end_after_restart, same_group_id},
    instances::{Instances, State, replica, said},
    routing::readers_are_redirected,
    single::{
        closing_catalog, elliptic_curve, express_has_groups, format_1_is_migrated, look_takes,
        own_permission_is_seen, pages_are_seen, restoring_is_seen, subject_of_a_certificate,
        volume_is_seen,
    },
};
use futures::{FutureExt, future::BoxFuture};
use quorate::{
    decide::Step,
    model::{Mode, SequenceNumber},
    sql::{Error, RunAs},
};
use std::{collections::BTreeSet, future::pending, time::Duration};
use tokio::time::{Instant, sleep};

/// The answer of an instance, and whether Quorate assumes it.
pub struct Answer {
    pub as_assumed: bool,
    pub text: String,
}

pub type Found = Result<Answer, String>;

pub struct Question {
    pub text: &'static str,
    /// The answer that Quorate assumes. "either" means that Quorate works with both answers.
    pub assumed: &'static str,
    /// The parts of the operator that depend on the answer, and the switches of the stand-in for it
    /// (`tests/standin/src/switches.rs`).
    pub concerns: &'static str,
    pub ask: for<'a> fn(&'a Instances) -> BoxFuture<'a, Found>,
}

macro_rules! questions {
    ($all:ident; $($text:literal $assumed:ident, $concerns:literal => $ask:ident;)*) => {
        /// Each question starts with a new group of three synchronous replicas and one synchronized
        /// database.
        pub const $all: &[Question] =
            &[$(Question { text: $text, assumed: stringify!($assumed), concerns: $concerns, ask: |instances| $ask(instances).boxed() }),*];
    };
}

pub(crate) use questions;

questions! { QUESTIONS;
    "Do all copies of the configuration show the same sequence number at rest?" yes,
        "`src/policy/decide/failover/gate.rs`: the highest number is elected" => numbers_at_rest;
    "Is a secondary promoted by FAILOVER while its mirroring endpoint and that of the other \
     secondary are stopped?" yes,
        "`failover_needs_endpoint`, `failover`; `src/policy/decide/failover/promote.rs`: else its \
         endpoint is started first" => failover_when_cut_off;
    "Does a secondary follow a new primary after SET (ROLE = SECONDARY), without OFFLINE before?" yes,
        "`src/policy/decide/maintain/rejoin.rs`: followers of a primary that has ended" => follows_without_offline;
    "Does a secondary that lost its primary say whom it followed?" either,
        "`src/policy/decide/maintain/rejoin.rs`, `remembers`: either is provided for" => names_a_lost_primary;
    "Is a secondary that was taken OFFLINE refused by FAILOVER?" yes,
        "`offline_secondary_fails_over`; `src/policy/decide/failover/promote.rs`: else its pod is \
         restarted for nothing" => failover_after_offline;
    "Is OFFLINE accepted on a replica that is RESOLVING?" yes,
        "`src/policy/decide/maintain/rejoin.rs`, `recover`" => offline_twice;
    "Is SET (ROLE = SECONDARY) accepted within 15 s after OFFLINE?" yes,
        "`set_role_after_offline`; `src/policy/decide/maintain/rejoin.rs`" => follows_after_offline;
    "Is 41142 the error of a FAILOVER that is refused because not all is synchronized?" yes,
        "`src/policy/decide/failover/promote.rs`, `NOT_READY`" => refused_failover;
    "May the login that acts stop and start an endpoint?" yes,
        "`src/sql/statement/setup.rs`: else the endpoint's owner does it" => acting_login_turns_endpoints;
    "Do all copies show the same sequence number 5 s after a database was suspended and resumed?" yes,
        "`src/policy/decide/diagnose.rs`, `followers_of`: else a follower counts later" => numbers_after_a_suspension;
    "Does an established connection survive DENY CONNECT?" yes,
        "`deny_cuts_connections`; `src/policy/decide/maintain/rejoin.rs`, `admission`" => deny_and_connection;
    "Does a replica stay away from a partner that it denies and whose certificate it dropped, \
     when its endpoint starts again?" yes,
        "`checks_outbound`, `told_replicas_call`; `src/sql/statement/role.rs`, `admission`" => denied_partner;
    "Is a secondary connected again within 20 s after its endpoint was started?" yes,
        "`connects_after`; `docs/reference/measurements.md`: what an unplanned failover costs" => connected_after_start;
    "Is a replica PRIMARY within 6 s after FAILOVER returned?" yes,
        "`failover_takes`; `docs/reference/measurements.md`: what a failover costs" => primary_after_failover;
    "Does an instance answer the operator's look within 3 s?" yes,
        "`looks_take`; `src/controller/connect/instances.rs`, `LOOK`" => look_takes;
    "Does a catalog show the role public for as long as it shows anything, while its database \
     closes?" yes,
        "`catalogs_are_empty`; `src/sql/catalog.rs`" => closing_catalog;
    "Does a login see a permission on the server as soon as it is granted?" yes,
        "`src/sql/script/wait.rs`: else the script of an upgrade never begins" => own_permission_is_seen;
    "Does a seeding that was refused begin again after GRANT, MANUAL and AUTOMATIC?" yes,
        "`src/policy/decide/maintain/membership.rs`, `seeding_again`" => seeding_begins_again;
    "Is the copy of an idle database SYNCHRONIZED again within a minute after its instance \
     restarted?" yes,
        "`idle_stays_synchronizing`; else writes wait when that happens to all secondaries" => idle_copy_returns;
    "Does Quorate know every commit of a database that is only read for 16 minutes, and then fails \
     over, as SQL Server's own?" yes,
        "`commits_by_itself`; `src/sql/distributed/log.rs`: else upgrades go back with \
         `LateCommit`" => idle_commits;
    "Does a client get an error for a commit that OFFLINE interrupts?" either,
        "`commit_ending`; `docs/guides/clients.md`: only a positive answer counts" => commit_at_offline;
    "Does a client get an error for a commit that SHUTDOWN interrupts?" either,
        "`commit_ending`; `docs/guides/clients.md`: only a positive answer counts" => commit_at_shutdown;
    "Does the log of a new primary show an earlier last commit with its time, and a client's \
     write after it?" yes,
        "`src/sql/distributed/log.rs`: a write past the fence; `src/policy/decide/twin/lag.rs`: what \
         only a former leader has" => write_is_found;
    "Does sys.fn_dblog fail with 9005 for a first LSN that a log backup has truncated?" either,
        "`reads_from_truncated_log`; `src/sql/distributed/log.rs`: any other error hides why an \
         upgrade goes back" => truncated_start;
    "Does a basic group refuse a commit quorum of 1 with 41199?" either,
        "`basic_groups_take_commit_quorum`; `src/sql/error.rs`: any other error is not reported as \
         a refusal" => basic_commit_quorum;
    "Does DENY CONNECT alone keep a partner away, when the endpoint starts again?" either,
        "`checks_outbound`; `src/sql/statement/role.rs`: either is provided for, by dropping its \
         certificate" => denied_only;
    "Is a secondary promoted whose endpoint is started first, without the certificate of its old \
     primary?" yes,
        "`src/policy/decide/failover/promote.rs`, `start_endpoint_first`: what is done where the second \
         question has the other answer" => failover_with_endpoint_first;
    "Does the sequence number stay while rows are written?" yes,
        "`src/policy/decide/failover/gate.rs`: else answers of one instant cannot be compared" => numbers_under_load;
    "Does a copy belong to the login that said GRANT CREATE ANY DATABASE?" yes,
        "`docs/guides/everyday.md`: else nobody has to change the owner after a failover" => owner_of_copies;
    "Does a secondary whose endpoint was stopped say within 15 s that it is not connected?" yes,
        "`src/policy/decide/timing.rs`, `DISCONNECT_TIMEOUT`: else it is taken OFFLINE as well" => disconnected_after_stop;
    "Does a secondary that was taken OFFLINE still mark its databases failover-ready?" either,
        "`src/policy/decide/failover/gate.rs`, `ready`: either is provided for" => ready_after_offline;
    "Is a primary with a long transaction OFFLINE within 60 s, and its successor PRIMARY within \
     10 s?" yes,
        "`src/policy/decide/timing.rs`, `ROLE_CHANGE_TIMEOUT`; `role_delay`, `failover_takes`" => long_transaction;
    "Does a primary whose instance restarts come back as RESOLVING?" yes,
        "`restarts_as_primary`; `docs/reference/limits.md`: else acknowledged commits can be lost" => restarted_primary;
    "Is a former primary that was back within seconds synchronized again within 60 s after it was \
     told to follow?" yes,
        "`stuck_41104`; `src/policy/decide/maintain/rejoin.rs`, `recover`; `docs/guides/failover.md`: \
         the old primary comes back" => former_primary_returns;
    "Is a configuration-only replica taken OFFLINE, and does it follow again?" yes,
        "`src/policy/decide/maintain/rejoin.rs`: it counts in elections and follows the next primary as \
         others do" => offline_without_data;
    "Does a group with a configuration-only replica accept a commit quorum of 1?" either,
        "`commit_quorum_beside_configuration_only`; else the status reports the refusal" => quorum_without_data;
    "Does a suspended copy show reason 5 after its instance has restarted?" either,
        "`src/policy/decide/maintain/suspended.rs`: either is provided for" => reason_after_restart;
    "Does a failover leave a row about a seeding that has no end?" either,
        "`src/sql/probe.rs`, `IS_SEEDING`: either is provided for" => seeding_rows_after_failover;
    "Do all replicas show the same group_id?" yes,
        "`src/policy/decide/reverted.rs`, `foreign`: else a replica counts as another group's" => same_group_id;
    "Does a replica that has restarted report the end of its log before it has a role?" either,
        "`restarted_replica_shows_log_end`; else mode Manual needs a Failover after the primary's \
         pod was replaced" => log_end_after_restart;
    "Is the subject of a certificate the text that it was made with?" yes,
        "`src/sql/statement/name.rs`, `rotation_of`: else certificates are re-created in every \
         pass" => subject_of_a_certificate;
    "Does an instance of format 1 answer the probe, and is it migrated with its disabled fence?" yes,
        "`src/sql/statement/migration.rs`: else groups of that format say `StepFails`" => format_1_is_migrated;
    "Does the login that looks see a database that is RESTORING?" yes,
        "`src/sql/probe.rs`: else a copy that is being made counts as missing" => restoring_is_seen;
    "Does the login that looks see how much space the volume of master has left?" yes,
        "`free_bytes`; `src/policy/decide/rollout/image.rs`: else an update begins on a full volume" => volume_is_seen;
    "Can the login that looks read the suspect pages and the repairs of a secondary?" yes,
        "`src/sql/pages.rs`: else condition PagesIntact is Unknown" => pages_are_seen;
    "Does a primary redirect a client with ApplicationIntent=ReadOnly that came by no listener?" either,
        "`docs/reference/limits.md`: if so, one connection string could serve writers and readers" => readers_are_redirected;
    "Does an instance take an elliptic-curve key for TLS?" yes,
        "`spec.tls.secretName`; Quorate's own keys are RSA" => elliptic_curve;
    "Does Express say IsHadrEnabled = 1?" either,
        "`src/policy/decide/maintain/requirements.rs`: either is provided for, where it holds no data" => express_has_groups;
    "Does a secondary follow the new primary if SET (ROLE = SECONDARY) came during the promotion, \
     at the latest after a second one?" yes,
        "`src/policy/decide/failover/promote.rs`, `follow_early`: the second one costs up to a second" => follows_early;
    "Does a secondary show its last commit, and the recovery fork of its primary?" yes,
        "`src/policy/decide/proof.rs`: else a person has to allow each new copy of a follower" => copies_show_their_position;
}

pub fn answer(as_assumed: bool, text: impl Into<String>) -> Found {
    Ok(Answer { as_assumed, text: text.into() })
}

pub fn yes_or_no(yes: bool, details: impl std::fmt::Display) -> Found {
    answer(yes, format!("{}, {details}", if yes { "yes" } else { "no" }))
}

pub fn seconds(time: Duration) -> String {
    format!("{:.1} s", time.as_secs_f64())
}

/// Stops the mirroring endpoint of an instance, which ends all its connections to other replicas.
pub async fn cut(instances: &Instances, i: u32, epoch: u64) -> Result<(), String> {
    instances
        .step(Step::StopEndpoint { replica: replica(i), epoch, although_connected: true })
        .await
}

pub async fn admit(instances: &Instances, i: u32, epoch: u64, deny: &[u32]) -> Result<(), String> {
    let deny: BTreeSet<_> = deny.iter().map(|i| replica(*i)).collect();
    instances.step(Step::StartEndpoint { replica: replica(i), epoch, deny }).await
}

async fn numbers_at_rest(instances: &Instances) -> Found {
    sleep(Duration::from_secs(10)).await;
    are_numbers_alike(instances).await
}

async fn are_numbers_alike(instances: &Instances) -> Found {
    let mut numbers = Vec::new();
    for i in 0..3 {
        numbers.push(instances.state(i).await?.number);
    }
    yes_or_no(
        numbers.iter().all(|number| *number == numbers[0] && *number > 0),
        format!("{numbers:x?}"),
    )
}

pub async fn failover_when_cut_off(instances: &Instances) -> Found {
    for i in [2, 1] {
        cut(instances, i, 2).await?;
        instances.until(i, |state| !state.connected).await?;
    }
    if let Err(error) = instances.failover(1, 2).await? {
        return answer(false, format!("no, {error}"));
    }
    match instances.within(1, Duration::from_secs(60), |state| state.role == "PRIMARY").await {
        Ok(took) => answer(true, format!("yes, PRIMARY after {}", seconds(took))),
        Err(state) => answer(false, format!("no, after 60 s it is {state:?}")),
    }
}

/// Does a planned switchover as the operator does, after which `orders-1` is primary.
pub async fn moved(instances: &Instances) -> Result<Duration, String> {
    instances.step(Step::Offline { replica: replica(0), epoch: 2 }).await?;
    instances.until(0, |state| state.role == "RESOLVING").await?;
    instances.failover(1, 2).await?.map_err(said)?;
    instances.until(1, |state| state.role == "PRIMARY").await
}

async fn follows_without_offline(instances: &Instances) -> Found {
    let took = moved(instances).await?;
    instances.follow(2, 2).await?;
    let follows = instances
        .within(2, Duration::from_secs(60), |state| state.connected && state.synchronized)
        .await;
    match follows {
        Ok(time) => answer(
            true,
            format!("yes, after {}; the primary was there after {}", seconds(time), seconds(took)),
        ),
        Err(state) => answer(false, format!("no, after 60 s it is {state:?}")),
    }
}

async fn follows_early(instances: &Instances) -> Found {
    instances.step(Step::Offline { replica: replica(0), epoch: 2 }).await?;
    instances.until(0, |state| state.role == "RESOLVING").await?;
    instances.until(2, |state| !state.connected).await?;
    instances.failover(1, 2).await?.map_err(said)?;
    let early = instances.try_step(&Step::FollowEarly { replica: replica(2), epoch: 2 }).await;
    instances.until(1, |state| state.role == "PRIMARY").await?;
    let follows = || {
        instances.within(2, Duration::from_secs(15), |state| state.connected && state.synchronized)
    };
    if let Ok(time) = follows().await {
        return answer(true, format!("yes, {} after the promotion", seconds(time)));
    }
    instances.follow(2, 2).await?;
    yes_or_no(follows().await.is_ok(), format!("the first one had no effect: {early:?}"))
}

async fn names_a_lost_primary(instances: &Instances) -> Found {
    cut(instances, 0, 2).await?;
    instances.until(1, |state| !state.connected).await?;
    let named = instances.state(1).await?.primary;
    answer(true, named.map_or_else(|| "no, NULL".into(), |name| format!("yes, {name:?}")))
}

async fn failover_after_offline(instances: &Instances) -> Found {
    instances.step(Step::Offline { replica: replica(0), epoch: 2 }).await?;
    instances.step(Step::Offline { replica: replica(1), epoch: 2 }).await?;
    instances.until(1, |state| state.role == "RESOLVING").await?;
    sleep(Duration::from_secs(10)).await;
    match instances.failover(1, 2).await? {
        Err(error) => yes_or_no(true, error),
        Ok(()) => {
            let promoted =
                instances.within(1, Duration::from_secs(60), |state| state.role == "PRIMARY").await;
            yes_or_no(promoted.is_err(), format!("{promoted:?}"))
        }
    }
}

async fn offline_twice(instances: &Instances) -> Found {
    instances.step(Step::Offline { replica: replica(2), epoch: 2 }).await?;
    instances.until(2, |state| state.role == "RESOLVING").await?;
    let again = instances.try_step(&Step::Offline { replica: replica(2), epoch: 2 }).await;
    yes_or_no(again.is_ok(), format!("{again:?}"))
}

async fn follows_after_offline(instances: &Instances) -> Found {
    instances.step(Step::Offline { replica: replica(2), epoch: 2 }).await?;
    instances.until(2, |state| state.role == "RESOLVING").await?;
    for second in 0..60 {
        let error = match instances.try_step(&Step::Follow { replica: replica(2), epoch: 2 }).await
        {
            Ok(()) => return yes_or_no(second <= 15, format!("after {second} s")),
            Err(error) => error,
        };
        if error.number() != Some(41_104) {
            return answer(false, format!("no, {error}"));
        }
        sleep(Duration::from_secs(1)).await;
    }
    answer(false, "no, 41104 for a minute")
}

async fn refused_failover(instances: &Instances) -> Found {
    instances.mode(2, Mode::Asynchronous).await?;
    sleep(Duration::from_secs(3)).await;
    let refused = instances.failover(2, 2).await?.err();
    let bare = "EXEC sp_set_session_context @key = N'external_cluster', @value = N'yes'; ALTER \
                AVAILABILITY GROUP [orders] FAILOVER;";
    let alone = instances.person(2, bare).await.err();
    let number = refused.as_ref().and_then(Error::number);
    yes_or_no(
        number == Some(41_142),
        format!("{refused:?}; without our guards around it: {alone:?}"),
    )
}

async fn acting_login_turns_endpoints(instances: &Instances) -> Found {
    let sql = "ALTER ENDPOINT [quorate_endpoint] STATE = STOPPED; ALTER ENDPOINT \
               [quorate_endpoint] STATE = STARTED;";
    let turned = instances.text_as(RunAs::Act.name(), 2, sql).await;
    yes_or_no(turned.is_ok(), format!("{turned:?}"))
}

async fn numbers_after_a_suspension(instances: &Instances) -> Found {
    instances.person(2, "ALTER DATABASE [shop] SET HADR SUSPEND;").await.map_err(said)?;
    sleep(Duration::from_secs(1)).await;
    instances.person(2, "ALTER DATABASE [shop] SET HADR RESUME;").await.map_err(said)?;
    sleep(Duration::from_secs(5)).await;
    are_numbers_alike(instances).await
}

async fn deny_and_connection(instances: &Instances) -> Found {
    instances
        .person(1, "DENY CONNECT ON ENDPOINT::[quorate_endpoint] TO [quorate_partner_orders-0];")
        .await
        .map_err(said)?;
    let lost = instances.within(1, Duration::from_secs(15), |state| !state.connected).await;
    yes_or_no(
        lost.is_err(),
        lost.map_or_else(|_| "for 15 s".into(), |time| format!("lost after {}", seconds(time))),
    )
}

async fn primary_after_failover(instances: &Instances) -> Found {
    let took = moved(instances).await?;
    yes_or_no(took <= Duration::from_secs(6), format!("after {}", seconds(took)))
}

async fn failover_with_endpoint_first(instances: &Instances) -> Found {
    for i in [2, 1] {
        cut(instances, i, 2).await?;
        instances.until(i, |state| !state.connected).await?;
    }
    let number = SequenceNumber(instances.state(1).await?.number);
    let start_endpoint_without = Some(BTreeSet::from([replica(0)]));
    let step = Step::Failover {
        replica: replica(1),
        epoch: 2,
        number,
        force: false,
        start_endpoint_without,
    };
    instances.step(step).await?;
    match instances.within(1, Duration::from_secs(60), |state| state.role == "PRIMARY").await {
        Ok(took) => answer(true, format!("yes, PRIMARY after {}", seconds(took))),
        Err(state) => answer(false, format!("no, after 60 s it is {state:?}")),
    }
}

async fn numbers_under_load(instances: &Instances) -> Found {
    let before = instances.state(0).await?.number;
    let sql = "USE [shop];
CREATE TABLE dbo.written (id int NOT NULL PRIMARY KEY);
DECLARE @i int = 0;
WHILE @i < 1000 BEGIN INSERT INTO dbo.written (id) VALUES (@i); SET @i = @i + 1; END;";
    instances.aside(0, sql).await.map_err(said)?;
    let after = instances.state(0).await?.number;
    yes_or_no(before == after, format!("{before:x}, {after:x}"))
}

async fn owner_of_copies(instances: &Instances) -> Found {
    let sql = "SELECT COUNT(*) FROM sys.databases AS d WHERE d.name = N'shop' AND d.owner_sid = \
               SUSER_SID(N'sa');";
    let (first, copy) = (instances.count(0, sql).await?, instances.count(1, sql).await?);
    // In this test `sa` sends the GRANT CREATE ANY DATABASE.
    yes_or_no(
        (first, copy) == (1, 1),
        format!("of sa: {first} on the first replica, {copy} on another"),
    )
}

async fn disconnected_after_stop(instances: &Instances) -> Found {
    cut(instances, 1, 2).await?;
    let took = instances.until(1, |state| !state.connected).await?;
    yes_or_no(took <= Duration::from_secs(15), format!("after {}", seconds(took)))
}

async fn ready_after_offline(instances: &Instances) -> Found {
    instances.step(Step::Offline { replica: replica(2), epoch: 2 }).await?;
    instances.until(2, |state| state.role == "RESOLVING").await?;
    let ready = instances.failover_ready(2).await?;
    answer(true, format!("{}, {ready} of 1", if ready > 0 { "yes" } else { "no" }))
}

async fn long_transaction(instances: &Instances) -> Found {
    let sql = "USE [shop];
CREATE TABLE dbo.filler (id int NOT NULL PRIMARY KEY, text varchar(2000) NOT NULL);
BEGIN TRANSACTION;
DECLARE @i int = 0;
WHILE @i < 10000 BEGIN INSERT INTO dbo.filler (id, text) VALUES (@i, REPLICATE('x', 2000)); SET @i = @i + 1; END;
WAITFOR DELAY '00:10:00';";
    let moved = async {
        sleep(Duration::from_secs(30)).await;
        let begun = Instant::now();
        instances.step(Step::Offline { replica: replica(0), epoch: 2 }).await?;
        instances.until(0, |state| state.role == "RESOLVING").await?;
        let offline = begun.elapsed();
        instances.failover(1, 2).await?.map_err(said)?;
        Ok::<_, String>((offline, instances.until(1, |state| state.role == "PRIMARY").await?))
    };
    // The batch fails when the instance loses its role. If it ends without an error, this waits
    // forever, so that only the switchover can finish the `select!`.
    let transaction = async { (instances.aside(0, sql).await.err(), pending::<()>().await) };
    let (offline, primary) =
        tokio::select! { moved = moved => moved?, _ = transaction => unreachable!() };
    let good = offline <= Duration::from_secs(60) && primary <= Duration::from_secs(10);
    yes_or_no(
        good,
        format!("OFFLINE after {}, then PRIMARY after {}", seconds(offline), seconds(primary)),
    )
}

/// Shuts an instance down and waits until it answers again. Docker, or the test with the stand-ins,
/// restarts it.
pub async fn restart(instances: &Instances, i: u32) -> Result<(), String> {
    // SHUTDOWN also ends this connection, so an error is expected.
    let _ = instances.person(i, "SHUTDOWN WITH NOWAIT;").await;
    sleep(Duration::from_secs(1)).await;
    instances.until(i, |state| !state.role.is_empty()).await.map(drop)
}

async fn restarted_primary(instances: &Instances) -> Found {
    restart(instances, 0).await?;
    match instances.within(0, Duration::from_secs(30), |state| state.role != "RESOLVING").await {
        Ok(_) => answer(false, format!("no, it is {:?}", instances.state(0).await?)),
        Err(_) => answer(true, "yes, for 30 s"),
    }
}

async fn reason_after_restart(instances: &Instances) -> Found {
    instances.person(2, "ALTER DATABASE [shop] SET HADR SUSPEND;").await.map_err(said)?;
    restart(instances, 2).await?;
    instances.follow(2, 1).await?;
    instances.until(2, |state| state.connected).await?;
    let sql = "SELECT MAX(d.suspend_reason_desc) FROM sys.dm_hadr_database_replica_states AS d \
               WHERE d.is_local = 1;";
    let reason = instances.text(2, sql).await?.unwrap_or_else(|| "NULL".into());
    let is_five = reason == "SUSPEND_FROM_RESTART";
    answer(true, format!("{}, {reason}", if is_five { "yes" } else { "no" }))
}

async fn seeding_rows_after_failover(instances: &Instances) -> Found {
    moved(instances).await?;
    instances.follow(2, 2).await?;
    instances.until(2, |state| state.connected && state.synchronized).await?;
    sleep(Duration::from_secs(10)).await;
    let sql = "SELECT MAX(s.current_state) FROM sys.dm_hadr_automatic_seeding AS s WHERE \
               s.completion_time IS NULL;";
    let open = instances.text(1, sql).await?;
    answer(true, open.map_or_else(|| "no".into(), |state| format!("yes, {state}")))
}

async fn idle_copy_returns(instances: &Instances) -> Found {
    restart(instances, 2).await?;
    instances.follow(2, 1).await?;
    match instances.within(2, Duration::from_secs(60), |state| state.synchronized).await {
        Ok(took) => answer(true, format!("yes, after {}", seconds(took))),
        Err(state) => answer(false, format!("no, after 60 s it is {state:?}")),
    }
}

async fn former_primary_returns(instances: &Instances) -> Found {
    let back = restart(instances, 0);
    let promoted = async {
        sleep(Duration::from_secs(1)).await;
        instances.failover(1, 2).await?.map_err(said)?;
        instances.until(1, |state| state.role == "PRIMARY").await
    };
    tokio::try_join!(back, promoted)?;
    // The operator waits as long: a new primary may refuse a former one for minutes if that
    // connects too early.
    sleep(Duration::from_secs(30)).await;
    let begun = Instant::now();
    loop {
        let told = instances.try_step(&Step::Follow { replica: replica(0), epoch: 2 }).await;
        let follows =
            |state: &State| state.role == "SECONDARY" && state.connected && state.synchronized;
        if instances.within(0, Duration::from_secs(3), follows).await.is_ok() {
            let took = begun.elapsed();
            return yes_or_no(took <= Duration::from_secs(60), format!("after {}", seconds(took)));
        }
        if begun.elapsed() > Duration::from_secs(300) {
            return answer(
                false,
                format!("no, after 5 minutes it is {:?}: {told:?}", instances.state(0).await?),
            );
        }
    }
}

async fn connected_after_start(instances: &Instances) -> Found {
    cut(instances, 2, 2).await?;
    instances.until(2, |state| !state.connected).await?;
    admit(instances, 2, 2, &[]).await?;
    let took = instances.until(2, |state| state.connected).await?;
    yes_or_no(took <= Duration::from_secs(20), format!("after {}", seconds(took)))
}

/// Makes `orders-2` a configuration-only replica.
async fn without_data(instances: &Instances) -> Result<(), String> {
    instances.step(Step::RemoveReplica { primary: replica(0), replica: replica(2) }).await?;
    instances.empty(2).await?;
    admit(instances, 2, 1, &[]).await?;
    let mode = Mode::ConfigurationOnly;
    instances.step(Step::AddReplica { primary: replica(0), replica: replica(2), mode }).await?;
    instances.join(2, false).await?;
    instances.until(2, |state| state.connected).await.map(drop)
}

async fn quorum_without_data(instances: &Instances) -> Found {
    without_data(instances).await?;
    let set =
        "ALTER AVAILABILITY GROUP [orders] SET (REQUIRED_SYNCHRONIZED_SECONDARIES_TO_COMMIT = 1);";
    let refusal = instances.person(0, set).await.err();
    answer(true, refusal.map_or_else(|| "yes".into(), |error| format!("no, {error}")))
}

async fn offline_without_data(instances: &Instances) -> Found {
    without_data(instances).await?;
    if let Err(error) = instances.try_step(&Step::Offline { replica: replica(2), epoch: 2 }).await {
        return answer(false, format!("no, {error}"));
    }
    sleep(Duration::from_secs(15)).await;
    instances.step(Step::Follow { replica: replica(2), epoch: 2 }).await?;
    match instances.within(2, Duration::from_secs(60), |state| state.connected).await {
        Ok(took) => answer(true, format!("yes, connected after {}", seconds(took))),
        Err(state) => answer(false, format!("after 60 s it is {state:?}")),
    }
}
