//! Connections that stay open between batches.

use crate::stage::{
    Setup, Stage,
    clients::{Connection, direct},
    in_a_world_of_its_own, seconds,
};
use standin::faults::CommitEnding;

/// One byte on the wire can stand for eight cells. Each cell takes 50 bytes of the memory that all
/// groups share.
#[tokio::test(start_paused = true)]
async fn an_answer_with_too_many_cells_is_given_up() {
    let stage = Stage::ready(Setup::new(90)).await;
    let person = stage.connection("person", &direct("orders-1")).in_master();
    let columns = |count| vec!["NULL AS x"; count].join(", ");
    assert!(person.run(&format!("SELECT {}", columns(64))).await.is_ok());
    let answer = person.run(&format!("SELECT {}", columns(65))).await;
    assert!(
        answer.as_ref().is_err_and(|error| error.to_string().contains("too large")),
        "{answer:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn an_answer_with_too_many_bytes_is_given_up() {
    let stage = Stage::ready(Setup::new(92)).await;
    let person = stage.connection("person", &direct("orders-1")).in_master();
    // Each row has 8 kB.
    let texts = |count: u32| {
        format!(
            "DECLARE @i int = 0; WHILE @i < {count} BEGIN SELECT REPLICATE(N'x', 4000) AS x; SET \
             @i += 1; END;"
        )
    };
    assert!(person.run(&texts(400)).await.is_ok());
    let refused = person.run(&texts(600)).await.err().map(|error| error.to_string());
    assert!(refused.as_ref().is_some_and(|error| error.contains("too large")), "{refused:?}");
}

/// After a restart of the instance, the connection has to notice that it is closed before it sends
/// the first batch.
#[tokio::test(start_paused = true)]
async fn a_kept_connection_that_the_instance_ended_carries_no_batch() {
    let stage = Stage::ready(Setup::new(91)).await;
    let kept = stage.connection("person", &direct("orders-1"));
    kept.run("SELECT 1 AS one").await.unwrap();
    assert!(stage.kill("orders-1"));
    stage.until("another life", seconds(20), |stage| !stage.is_ready()).await;
    stage.becomes_ready().await;
    let answer = kept.run("SELECT 1 AS one").await;
    stage.check(answer.is_ok(), &format!("{:?}", answer.err()));
}

async fn given_up(ending: CommitEnding, batch: &str) {
    let stage = Stage::ready(Setup::new(95).switch(|it| it.commit_ending = ending)).await;
    stage.writes_rows(1).await;
    stage.stop("operator").await;
    let person = stage.connection("person", &direct("orders-0"));
    session(&person).await;
    stage.freeze("orders-1");
    stage.freeze("orders-2");
    let answer = person.run_within(seconds(60), batch).await;
    let is_doubtful = answer.as_ref().is_err_and(quorate::sql::Error::is_doubtful);
    stage.check(is_doubtful, &format!("{ending:?}: {answer:?}"));
}

#[test]
fn a_commit_that_is_given_up_is_neither_a_success_nor_a_refusal_however_it_ends() {
    for ending in CommitEnding::ALL {
        in_a_world_of_its_own(given_up(ending, "INSERT INTO dbo.ledger (id) VALUES (1);"));
    }
    in_a_world_of_its_own(given_up(CommitEnding::WarningAlone, "CREATE TABLE dbo.t (id int);"));
}

async fn session(person: &Connection) -> i32 {
    let answer = person.run("SELECT CAST(@@SPID AS int) AS spid").await.unwrap();
    answer[0][0].get::<i32, _>("spid").unwrap()
}

#[tokio::test(start_paused = true)]
async fn sessions_on_a_primary_that_was_frozen_end_when_it_goes_on_as_a_secondary() {
    let stage = Stage::ready(Setup::new(87)).await;
    let person = stage.connection("person", &direct("orders-0")).in_master();
    let before = session(&person).await;
    stage.freeze("orders-0");
    stage.routed_elsewhere("orders-0", seconds(60)).await;
    stage.thaw("orders-0");
    stage.becomes_ready().await;
    stage.check(session(&person).await != before, "it is kept still");
    stage.ends_well(seconds(60), vec![]).await;
}

/// A connection pool that stays with the old primary would get errors for ever, because that only
/// allows reads.
#[tokio::test(start_paused = true)]
async fn sessions_on_the_old_primary_end_once_another_one_serves() {
    let stage = Stage::ready(Setup::new(89)).await;
    let person = stage.connection("person", &direct("orders-0")).in_master();
    let session = async || session(&person).await;
    let before = session().await;
    stage.check(session().await == before, "it is kept");
    stage.ask("away", "orders-1");
    stage.until("moved", seconds(30), |stage| stage.answer("away") == Some(true)).await;
    stage.becomes_ready().await;
    let after = session().await;
    stage.check(after != before, "it is kept still");
    stage.pass(seconds(30)).await;
    stage.check(session().await == after, "later ones stay");
}

#[tokio::test(start_paused = true)]
async fn many_small_sets_are_too_large_together() {
    let stage = Stage::ready(Setup::new(88)).await;
    let person = stage.connection("person", &direct("orders-1")).in_master();
    let sets = |count: u32| {
        let columns = vec!["NULL AS x"; 60].join(", ");
        format!("DECLARE @i int = 0; WHILE @i < {count} BEGIN SELECT {columns}; SET @i += 1; END;")
    };
    assert!(person.run(&sets(800)).await.is_ok());
    let answer = person.run(&sets(900)).await;
    assert!(
        answer.as_ref().is_err_and(|error| error.to_string().contains("too large")),
        "{answer:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_batch_that_fails_in_a_database_leaves_the_next_one_in_master() {
    let stage = Stage::ready(Setup::new(94)).await;
    let connection = || stage.connection("person", &direct("orders-0")).in_master();
    for (connection, wanted) in
        [(connection(), "orders"), (connection().closing_after_errors(), "master")]
    {
        connection.run("USE orders; THROW 50100, N'halfway', 1; USE master;").await.unwrap_err();
        let answer = connection.run("SELECT DB_NAME() AS name").await.unwrap();
        assert_eq!(answer[0][0].get::<&str, _>(0), Some(wanted));
    }
}
