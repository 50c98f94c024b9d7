//! Repeated runs of the same attempt of an upgrade, and runs of later releases.

use crate::stage::{COMPLETION, Stage};
use quorate::sql::script::{Order, ParsedScript};

const ONE: (&str, &str) = ("1.sql", "INSERT INTO dbo.log (word) VALUES (N'one')");
const TWO: (&str, &str) = (
    "2.sql",
    "INSERT INTO dbo.log (word) VALUES (N'two')\nGO\nINSERT INTO dbo.log (word) VALUES (N'more')",
);

#[tokio::test(start_paused = true)]
async fn a_second_run_goes_on_behind_the_last_file_that_is_done() {
    let stage = Stage::promoted().await;
    let hash = ParsedScript::new([ONE]).unwrap().files[0].sha256.clone();
    stage.set("quorate_file:1.sql", &format!("6f1c/1 {hash} done")).await;
    let lines = stage.run(&[ONE, TWO]).await.fine();
    assert_eq!(stage.words().await, ["two", "more"]);
    assert!(
        lines.contains(&"1.sql: skipped, done by an earlier run of this attempt".to_owned()),
        "{lines:?}"
    );
    stage.run(&[ONE, TWO]).await.fine();
    assert_eq!(stage.words().await, ["two", "more"]);
    assert_eq!(stage.property("quorate_script_done").await, COMPLETION);
}

#[tokio::test(start_paused = true)]
async fn a_file_that_was_cut_short_is_not_run_again() {
    let stage = Stage::promoted().await;
    let bad = [
        ("1.sql", ONE.1),
        ("2.sql", "INSERT INTO dbo.log (word) VALUES (N'two')\nGO\nSELECT * FROM dbo.missing"),
    ];
    let error = stage.run(&bad).await.error();
    assert!(error.contains("This copy is partly changed: a retry needs a fresh one."), "{error}");
    assert_eq!(stage.property("quorate_script_done").await, "");
    for files in [bad, [ONE, TWO]] {
        let error = stage.run(&files).await.error();
        assert!(
            error.starts_with(
                "2.sql: an earlier run of this attempt was interrupted in this file: it is \
                 unknown which batches took effect."
            ),
            "{error}"
        );
        assert!(
            error.ends_with(
                "Run: 1.sql. Not run: 2.sql. This copy is partly changed: a retry needs a fresh \
                 one."
            ),
            "{error}"
        );
    }
    assert_eq!(stage.words().await, ["one", "two"]);
}

#[tokio::test(start_paused = true)]
async fn a_file_that_was_changed_after_it_was_done_is_refused() {
    let stage = Stage::promoted().await;
    stage.run(&[ONE]).await.fine();
    let error = stage.run(&[("1.sql", TWO.1)]).await.error();
    assert!(error.starts_with("1.sql: it was changed after this attempt had run it."), "{error}");
    assert_eq!(stage.words().await, ["one"]);
}

/// The operator's marks for the next release on the same data.
async fn next_release(stage: &Stage) -> Order {
    stage.set("quorate_stage", "77aa/1").await;
    Order { attempt: "77aa/1".into(), ..stage.order() }
}

#[tokio::test(start_paused = true)]
async fn a_later_release_runs_only_its_new_files_and_nothing_if_an_old_one_was_changed() {
    let stage = Stage::promoted().await;
    stage.run(&[ONE]).await.fine();
    let next = next_release(&stage).await;
    let error = stage.run_as(&next, &[("1.sql", "SELECT 1"), TWO]).await.error();
    assert!(error.starts_with("nothing was run: 1.sql was changed after it had run"), "{error}");
    assert_eq!(stage.words().await, ["one"]);
    stage.run_as(&next, &[ONE, TWO]).await.fine();
    assert_eq!(stage.words().await, ["one", "two", "more"]);
    assert!(stage.property("quorate_file:1.sql").await.starts_with("6f1c/1 "));
}

#[tokio::test(start_paused = true)]
async fn files_that_a_person_has_finished_do_not_run_in_the_next_release() {
    let stage = Stage::promoted().await;
    stage.run(&[("1.sql", "SELECT 1 / 0"), TWO]).await.error();
    let three = ("3.sql", "INSERT INTO dbo.log (word) VALUES (N'three')");
    stage.run_as(&next_release(&stage).await, &[ONE, TWO, three]).await.fine();
    assert_eq!(stage.words().await, ["three"]);
}
