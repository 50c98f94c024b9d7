//! Agent jobs that a DBA makes on the primary.

use super::*;

#[tokio::test(start_paused = true)]
async fn a_replica_that_missed_changes_applies_them_before_it_runs_a_job() {
    let stage = ready(setup(5_640)).await;
    run(&stage, "orders-0", &(["disabled", "dropped"].map(add_job).concat() + &add_login("ann")))
        .await;
    settles(&stage).await;
    stage.cut("operator", "orders-1");
    let changes = [
        enable_job("disabled", false),
        delete_job("dropped"),
        add_job("new"),
        "DROP LOGIN ann".into(),
    ];
    run(&stage, "orders-0", &changes.concat()).await;
    stage.pass(seconds(75)).await;
    assert_eq!(stage.condition(OBJECTS).unwrap().0, "Unknown");
    // It is promoted before any operator can reach it.
    stage.crash("operator").await;
    stage.node_off(&stage.node_of("orders-0").unwrap());
    stage.heal("operator", "orders-1");
    stage.pass(seconds(15)).await;
    assert_eq!(jobs_on(&stage, "orders-1").await, ["disabled 0", "dropped 0"]);
    stage.start("operator");
    stage.routed_elsewhere("orders-0", seconds(120)).await;
    stage.pass(seconds(50)).await;
    assert_eq!(jobs_on(&stage, "orders-1").await, ["disabled 0", "new 1"]);
    assert_eq!(jobs_on(&stage, "orders-2").await, ["disabled 0", "new 0"]);
    assert_eq!(
        run(
            &stage,
            "orders-1",
            "SELECT DISTINCT job FROM orders.dbo.runs WHERE server = @@SERVERNAME"
        )
        .await,
        ["new"]
    );
    assert!(!gets_in(&stage, "orders-1", "ann", PASSWORD).await);
    never_shows(&stage, &[PASSWORD]);
}

#[tokio::test(start_paused = true)]
async fn a_job_that_cannot_be_copied_is_named_and_holds_up_no_other() {
    let exclude = json!({ "agentJobs": ["Local"] });
    let stage = ready(setup(5_641).spec(|spec| {
        spec["serverObjects"]["exclude"] = exclude;
        spec["unlistedDatabases"] = "Ignore".into();
    }))
    .await;
    run(&stage, "orders-0", "CREATE DATABASE tools").await;
    let jobs = [
        add_login("ann"),
        add_job("owned").replace("N'sa'", "N'ann'"),
        add_job("tools").replace("N'orders'", "N'tools'"),
        add_job("cdc").replace("N'sa'", "N'sa', @category_name = N'REPL-LogReader'"),
    ];
    run(&stage, "orders-0", &jobs.concat()).await;
    run(&stage, "orders-1", &["local", "stray"].map(add_job).concat()).await;
    assert!(warning(&stage, "ObjectRefused").await.contains("copying job tools fails"));
    assert!(warning(&stage, "NotCopied").await.contains("job cdc"));
    assert!(warning(&stage, "OnlyOnSecondary").await.contains("orders-1: job stray"));
    assert_eq!(jobs_on(&stage, "orders-1").await, ["local 1", "owned 0", "stray 0"]);
    stage.rests().await;

    stage.change(|spec| spec["update"]["restart"] = "now".into());
    assert!(says(&stage, "Ready", "UpdateBlocked", 400).await.contains("copying job tools fails"));
    run(&stage, "orders-0", &(["tools", "owned"].map(delete_job).concat() + "DROP LOGIN ann"))
        .await;
    says(&stage, "Updated", "Healthy", 300).await;
    says(&stage, OBJECTS, "Healthy", 60).await;
}

#[tokio::test(start_paused = true)]
async fn a_damaged_record_drops_nothing_and_a_stopped_agent_is_named() {
    let stage = ready(setup(5_642)).await;
    run(&stage, "orders-0", &add_job("nightly")).await;
    settles(&stage).await;
    run(&stage, "orders-0", "UPDATE dbo.quorate_objects SET document = LEFT(document, 50)").await;
    assert!(warning(&stage, "ReadFails").await.contains("is damaged"));
    run(&stage, "orders-0", "DELETE FROM dbo.quorate_objects").await;
    settles(&stage).await;
    assert_eq!(jobs_on(&stage, "orders-1").await, ["nightly 0"]);
    let agent = "SELECT CONCAT(N'KILL ', session_id) FROM sys.dm_exec_sessions
        WHERE program_name LIKE N'SQLAgent - %'";
    run(&stage, "orders-1", &run(&stage, "orders-1", agent).await.concat()).await;
    assert!(warning(&stage, "RestartRequired").await.contains("orders-1: SQL Server Agent"));
}

#[tokio::test(start_paused = true)]
async fn a_job_that_can_no_longer_be_copied_keeps_its_copies_until_it_is_deleted() {
    let stage = ready(setup(5_643)).await;
    run(&stage, "orders-0", &add_job("cdc")).await;
    settles(&stage).await;
    let change =
        "EXEC msdb.dbo.sp_update_job @job_name = N'cdc', @category_name = N'REPL-LogReader'";
    run(&stage, "orders-0", change).await;
    settles(&stage).await;
    assert_eq!(jobs_on(&stage, "orders-1").await, ["cdc 0"]);
    switch_to(&stage, "orders-1").await;
    stage.pass(seconds(10)).await;
    run(&stage, "orders-1", &delete_job("cdc")).await;
    settles(&stage).await;
    assert_eq!(jobs_on(&stage, "orders-0").await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_renamed_sa_an_odd_name_and_a_notification_survive_a_change_on_the_next_primary() {
    let stage = ready(setup(5_644)).await;
    let tended = "EXEC msdb.dbo.sp_add_operator @name = N'dba';
        EXEC msdb.dbo.sp_update_job @job_name = N'ab', @notify_level_email = 2,
            @notify_email_operator_name = N'dba';
        ALTER SERVER ROLE sysadmin ADD MEMBER boss; ALTER LOGIN sa WITH NAME = chief;";
    run(&stage, "orders-0", &add_login("boss")).await;
    run(&stage, "orders-0", &(["ab", "a\\\\\n\nb"].map(add_job).concat() + tended)).await;
    settles(&stage).await;
    assert_eq!(jobs_on(&stage, "orders-1").await.len(), 2);
    switch_to(&stage, "orders-1").await;
    stage.pass(seconds(10)).await;
    let change = "EXEC msdb.dbo.sp_update_job @job_name = N'ab', @description = N'new'";
    run(&stage, "orders-1", change).await;
    settles(&stage).await;
    let job = "SELECT CONCAT(description, SUSER_SNAME(owner_sid), notify_level_email)
        FROM msdb.dbo.sysjobs WHERE name = N'ab'";
    let answer = stage
        .connection_as("dba", &direct("orders-0"), "boss", PASSWORD)
        .in_master()
        .run(job)
        .await
        .unwrap();
    assert_eq!(answer[0][0].get(0), Some("newchief2"));
}

#[tokio::test(start_paused = true)]
async fn a_huge_job_holds_up_no_other() {
    let stage = ready(setup(5_645)).await;
    let huge = add_job("huge").replace(PASSWORD, &"\"".repeat(510_000));
    run(&stage, "orders-0", &(huge + &enable_job("huge", false) + &add_job("small"))).await;
    settles(&stage).await;
    assert!(warning(&stage, "NotCopied").await.contains("job huge"));
    assert_eq!(jobs_on(&stage, "orders-1").await, ["small 0"]);
}

#[tokio::test(start_paused = true)]
async fn a_primary_whose_msdb_was_replaced_gets_its_jobs_back() {
    let stage = ready(setup(8_621)).await;
    run(&stage, "orders-0", &["kept", "dropped"].map(add_job).concat()).await;
    settles(&stage).await;
    run(&stage, "orders-0", &delete_job("dropped")).await;
    settles(&stage).await;
    assert!(stage.events("ObjectDropped").concat().contains("job dropped"));
    let record = run(&stage, "orders-1", "SELECT document FROM dbo.quorate_objects").await.concat();
    assert!(record.contains("N'dropped', @@SERVERNAME"), "its last definition is kept");
    // What a backup from before "kept" has.
    let older =
        delete_job("kept") + &add_job("dropped") + "UPDATE msdb.dbo.quorate_stamp SET serial = 1";
    run(&stage, "orders-0", &older).await;
    settles(&stage).await;
    assert_eq!(jobs_on(&stage, "orders-0").await, ["kept 1"]);
    assert_eq!(jobs_on(&stage, "orders-1").await, ["kept 0"]);
    assert!(stage.events("ObjectOverwritten").concat().contains("msdb on orders-0"));
}

#[tokio::test(start_paused = true)]
async fn too_many_jobs_are_refused_with_a_remedy_and_logins_are_still_copied() {
    crate::stage::budget(400_000);
    let stage = ready(setup(5_649)).await;
    // Each command is below the size at which a single job is left out.
    let command = format!("PRINT 1; -- {}", "x".repeat(50_000));
    for number in 0..50 {
        let add = format!(
            "EXEC msdb.dbo.sp_add_job @job_name = N'j{number}'; EXEC msdb.dbo.sp_add_jobstep \
             @job_name = N'j{number}', @step_name = N'one', @command = N'{command}';"
        );
        run(&stage, "orders-0", &add).await;
    }
    run(&stage, "orders-0", &add_login("ann")).await;
    stage.pass(seconds(40)).await;
    let message = stage.message(OBJECTS);
    stage.check(message.contains("too large") && message.contains("To fix: "), &message);
    stage.check(stage.is_ready(), "the group is Ready");
    assert!(gets_in(&stage, "orders-1", "ann", PASSWORD).await);
}
