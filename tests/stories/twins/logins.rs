//! Who is shut out at the leader is shut out at the follower, also if logins are not synchronized.

use super::regions::*;
use crate::stage::{Setup, Stage, clients::direct, seconds};
use serde_json::json;

const PASSWORD: &str = "Some-word-1";

async fn run(stage: &Stage, sql: &str) {
    stage
        .connection(&format!("dba-{}", stage.name()), &direct(&stage.primary()))
        .in_master()
        .run(sql)
        .await
        .unwrap();
}

/// The logins that get in on the primary.
async fn admitted(stage: &Stage) -> Vec<&'static str> {
    let mut admitted = Vec::new();
    for login in ["again", "denied", "dropped", "maiden", "married", "western"] {
        let from = format!("person-{}", stage.name());
        let connection =
            stage.connection_as(&from, &direct(&stage.primary()), login, PASSWORD).in_master();
        admitted.extend(connection.run("SELECT 1").await.is_ok().then_some(login));
    }
    admitted
}

#[tokio::test(start_paused = true)]
async fn logins_that_are_dropped_denied_renamed_or_created_again_follow_and_those_of_the_follower_stay()
 {
    let regions = Regions::linked(
        Setup::new(1_390).spec(|spec| spec["serverObjects"] = json!({ "logins": "Ignore" })),
        "Asynchronous",
    )
    .await;
    let Regions { east, west, .. } = &regions;
    let create = |login: &str| format!("CREATE LOGIN {login} WITH PASSWORD = N'{PASSWORD}';");
    run(east, &["again", "denied", "dropped", "maiden"].map(create).concat()).await;
    run(west, &create("western")).await;
    east.pass(seconds(50)).await;
    assert_eq!(admitted(west).await, ["again", "denied", "dropped", "maiden", "western"]);
    run(
        east,
        "DENY CONNECT SQL TO denied; DROP LOGIN dropped; ALTER LOGIN maiden WITH NAME = married;",
    )
    .await;
    run(east, &format!("DROP LOGIN again; {}", create("again"))).await;
    east.pass(seconds(60)).await;
    assert_eq!(admitted(west).await, ["again", "married", "western"], "{}", west.message("Ready"));
    regions.follows(west).await;
    let events = west.events("LoginDisabled").join("\n");
    assert!(events.contains("login dropped ") && events.contains("login denied "), "{events}");
}
