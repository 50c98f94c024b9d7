//! `spec.serverObjects.settings` and `scripts`

use super::*;
use crate::stage::Stage;
use crate::stage::budget;

async fn in_use(stage: &Stage, pod: &str, name: &str) -> String {
    let query = "SELECT CAST(value_in_use AS nvarchar(20)) FROM sys.configurations WHERE name =";
    run(stage, pod, &format!("{query} N'{name}'")).await.concat()
}

#[tokio::test(start_paused = true)]
async fn settings_reach_every_replica_and_wrong_ones_stall_only_themselves() {
    let stage = Stage::ready(Setup::new(5_620)).await;
    let good = json!({ "Max Degree of Parallelism": "4", "optimize for ad hoc workloads": true });
    let with = |name: &str, value: i64| {
        stage.change(|spec| {
            spec["serverObjects"]["settings"] = good.clone();
            spec["serverObjects"]["settings"][name] = value.into();
        })
    };
    for (name, value, expected) in [
        ("recovery interval", 900, "To fix: correct spec.serverObjects.settings"),
        ("cost treshold for parallelism", 50, "the closest is 'cost threshold for parallelism'"),
        ("cost threshold for parallelism", 99_999, "use 0 to 32767"),
        ("fill factor", 80, "kubectl quorate restart"),
    ] {
        with(name, value);
        stage.until(expected, seconds(30), |stage| stage.message(OBJECTS).contains(expected)).await;
        assert!(stage.is_ready());
        for pod in stage.replicas() {
            assert_eq!(in_use(&stage, &pod, "max degree of parallelism").await, "4");
            assert_eq!(in_use(&stage, &pod, "show advanced options").await, "0");
        }
    }
    let group = serde_json::from_value((*stage.group()).clone()).unwrap();
    let screen = quorate::cli::status::screen(&group, stage.plane.clock.now());
    assert!(screen.contains("Behind         orders-2: 'fill factor' takes effect"), "{screen}");

    with("clr enabled", 1);
    let by_hand = "EXEC sp_configure N'clr enabled', 0; EXEC sp_configure N'nested triggers', 0;
        RECONFIGURE;";
    run(&stage, "orders-1", by_hand).await;
    settles(&stage).await;
    assert_eq!(in_use(&stage, "orders-1", "clr enabled").await, "1");
    assert!(
        warning(&stage, "SettingsDiffer")
            .await
            .contains("orders-1: differs from the primary in 'nested triggers'")
    );
    stage.rests().await;
}

#[tokio::test(start_paused = true)]
async fn a_script_runs_once_for_each_content_and_volume_and_a_failure_spares_the_primary() {
    let stage = Stage::ready(Setup::new(5_621)).await;
    let script = |word: &str| {
        format!(
            "\u{feff}IF OBJECT_ID(N'dbo.ran') IS NULL CREATE TABLE dbo.ran (word sysname);\r\n\
             CREATE TABLE #t (word sysname); INSERT INTO #t VALUES (N'{word}');\r\ngo\r\n\
             INSERT INTO dbo.ran SELECT word FROM #t;\r\nGO\r\n"
        )
    };
    let ran = async |pod| run(&stage, pod, "SELECT word FROM dbo.ran").await;
    give_script(&stage, &script("one"));
    settles(&stage).await;
    give_script(&stage, &format!("{}SELECT 1 FROM [{PASSWORD}];", script("wrong")));
    assert!(
        warning(&stage, "ScriptFailed")
            .await
            .contains("orders-1: running script mail fails: error 208")
    );
    assert!(stage.is_ready());
    give_script(&stage, &script("two"));
    stage.pass(seconds(30)).await;
    settles(&stage).await;
    stage.crash("operator").await;
    stage.start("operator");
    stage.loses_its_volume("orders-2");
    stage.pass(seconds(30)).await;
    settles(&stage).await;
    assert_eq!(ran("orders-0").await, ["one", "two"]);
    assert_eq!(ran("orders-2").await, ["two"]);
    never_shows(&stage, &[PASSWORD]);
}

#[tokio::test(start_paused = true)]
async fn a_script_that_runs_for_minutes_delays_no_promotion() {
    let stage = ready(setup(5_622)).await;
    run(&stage, "orders-0", &add_job("nightly")).await;
    settles(&stage).await;
    give_script(&stage, "WAITFOR DELAY '00:08:00';");
    says(&stage, OBJECTS, "Applying", 10).await;
    stage.pass(seconds(3)).await;
    switch_to(&stage, "orders-1").await;
    stage.pass(seconds(5)).await;
    stage.own_part_is_short(&["Promoted"], seconds(0));
    assert_eq!(jobs_on(&stage, "orders-1").await, ["nightly 1"]);
}

#[tokio::test(start_paused = true)]
async fn a_script_that_fails_slowly_is_reported() {
    budget(70_000);
    let stage = Stage::ready(Setup::new(5_623)).await;
    give_script(&stage, "WAITFOR DELAY '00:00:40'; SELECT 1 / 0;");
    assert!(warning(&stage, "ScriptFailed").await.contains("error 8134"));
}
