//! Logins that a DBA makes on the primary.

use super::*;

const ALL: &str = "
SELECT CONCAT(name, CONVERT(varchar(90), sid, 1), CONVERT(varchar(200), password_hash, 1),
    is_disabled, default_database_name, default_language_name, is_policy_checked)
FROM sys.sql_logins WHERE name <> N'sa' AND name NOT LIKE N'quorate%' AND name NOT LIKE N'##%'
ORDER BY name;
SELECT CONCAT(p.name, g.state, g.permission_name) FROM sys.server_permissions AS g
JOIN sys.server_principals AS p ON p.principal_id = g.grantee_principal_id
WHERE p.name NOT LIKE N'quorate%' ORDER BY p.name, g.permission_name;
SELECT CONCAT(p.name, r.name) FROM sys.server_role_members AS m
JOIN sys.server_principals AS p ON p.principal_id = m.member_principal_id
JOIN sys.server_principals AS r ON r.principal_id = m.role_principal_id ORDER BY p.name, r.name;
SELECT name FROM sys.server_principals WHERE type = 'R' ORDER BY name;
SELECT CONCAT(l.name, N' as ', u.name, N' in ', r.name) FROM msdb.sys.database_principals AS u
JOIN sys.server_principals AS l ON l.sid = u.sid
LEFT JOIN msdb.sys.database_role_members AS m ON m.member_principal_id = u.principal_id
LEFT JOIN msdb.sys.database_principals AS r ON r.principal_id = m.role_principal_id
WHERE l.name NOT LIKE N'quorate%' ORDER BY l.name, r.name;
SELECT CONCAT(u.name, g.state, g.permission_name) FROM msdb.sys.database_permissions AS g
JOIN msdb.sys.database_principals AS u ON u.principal_id = g.grantee_principal_id
JOIN sys.server_principals AS l ON l.sid = u.sid
WHERE l.name NOT LIKE N'quorate%' ORDER BY u.name, g.permission_name;";

#[tokio::test(start_paused = true)]
async fn every_replica_has_the_sid_hash_roles_and_permissions_of_each_login() {
    let stage = ready(setup(5_630)).await;
    let first =
        ["again", "boss", "denied", "one", "revoked", "two", "[o'b]]rien]"].map(add_login).concat()
            + "DENY CONNECT SQL TO denied; REVOKE CONNECT SQL FROM revoked;
        ALTER SERVER ROLE sysadmin ADD MEMBER boss; ALTER SERVER ROLE dbcreator ADD MEMBER again;
        CREATE SERVER ROLE watchers; GRANT VIEW SERVER STATE TO watchers;
        ALTER SERVER ROLE watchers ADD MEMBER one; GRANT IMPERSONATE ON LOGIN::boss TO two;
        ALTER LOGIN one WITH DEFAULT_DATABASE = orders, DEFAULT_LANGUAGE = Deutsch;
        USE msdb; CREATE USER again FOR LOGIN again; ALTER ROLE SQLAgentUserRole ADD MEMBER again;
        CREATE USER [o'b]]rien] FOR LOGIN [o'b]]rien]; CREATE ROLE staff; ALTER ROLE staff ADD MEMBER [o'b]]rien];
        CREATE USER reader FOR LOGIN revoked; ALTER ROLE SQLAgentReaderRole ADD MEMBER reader;
        GRANT SELECT ON dbo.sysjobs TO reader; DENY EXECUTE TO [o'b]]rien];";
    let second = format!(
        "DROP LOGIN again; {} DROP LOGIN denied; GRANT CONNECT SQL TO revoked;
        ALTER LOGIN boss WITH PASSWORD = N'Other-word-2'; ALTER LOGIN boss DISABLE;
        ALTER SERVER ROLE watchers DROP MEMBER one; DROP SERVER ROLE watchers;
        ALTER LOGIN one WITH NAME = three; ALTER LOGIN two WITH NAME = one;
        ALTER LOGIN three WITH NAME = two;
        USE msdb; DROP USER again; CREATE USER again FOR LOGIN again; REVOKE SELECT ON dbo.sysjobs FROM reader;
        ALTER ROLE SQLAgentReaderRole DROP MEMBER reader; DROP USER [o'b]]rien]; DROP ROLE staff;",
        add_login("again")
    );
    for (changes, next) in [(first, "orders-1"), (second, "orders-2")] {
        run(&stage, &stage.primary(), &changes).await;
        let expected = run(&stage, &stage.primary(), ALL).await;
        // The operator has not seen them yet.
        switch_to(&stage, next).await;
        settles(&stage).await;
        for pod in stage.replicas() {
            assert_eq!(run(&stage, &pod, ALL).await, expected, "{pod}");
        }
    }
    assert!(gets_in(&stage, "orders-2", "o'b]rien", PASSWORD).await);
    let query =
        "SELECT CONVERT(varchar(200), password_hash, 2) FROM sys.sql_logins WHERE name = N'one'";
    never_shows(&stage, &[&run(&stage, "orders-0", query).await.concat()]);
    stage.rests().await;
}

#[tokio::test(start_paused = true)]
async fn what_a_dba_made_on_secondaries_before_is_kept_and_named() {
    let stage = Stage::ready(Setup::new(5_631)).await;
    run(&stage, "orders-0", &["both", "mine"].map(add_login).concat()).await;
    run(&stage, "orders-1", &["both", "reports"].map(add_login).concat()).await;
    stage.change(|spec| {
        spec["serverObjects"] =
            json!({ "logins": "Synchronize", "exclude": { "logins": ["Mine"] } })
    });
    assert!(says(&stage, OBJECTS, "LoginsDiffer", 30).await.contains("orders-1: login both"));
    assert!(warning(&stage, "OnlyOnSecondary").await.contains("orders-1: login reports"));
    switch_to(&stage, "orders-1").await;
    stage.pass(seconds(40)).await;
    assert!(stage.is_ready() && gets_in(&stage, "orders-1", "both", PASSWORD).await);
    run(&stage, "orders-1", "DROP LOGIN both").await;
    run(&stage, "orders-2", "ALTER LOGIN reports DISABLE").await;
    settles(&stage).await;
    assert_eq!(run(&stage, "orders-1", ALL).await, run(&stage, "orders-2", ALL).await);
    for (pod, login, expected) in [
        ("orders-1", "both", true),
        ("orders-2", "reports", true),
        ("orders-0", "mine", true),
        ("orders-1", "mine", false),
    ] {
        assert_eq!(gets_in(&stage, pod, login, PASSWORD).await, expected, "{login} on {pod}");
    }
    assert!(
        stage.events("ObjectOverwritten").concat().contains("login reports differs on orders-2")
    );
}

#[tokio::test(start_paused = true)]
async fn a_part_that_a_new_primary_cannot_take_does_not_undo_a_change_of_its_login() {
    let stage = ready(setup(5_632).spec(|spec| spec["unlistedDatabases"] = "Ignore".into())).await;
    run(&stage, "orders-0", "CREATE DATABASE tools").await;
    run(&stage, "orders-0", &(add_login("ann") + "ALTER LOGIN ann WITH DEFAULT_DATABASE = tools"))
        .await;
    assert!(warning(&stage, "NotCopied").await.contains("default database tools of ann"));
    switch_to(&stage, "orders-1").await;
    stage.pass(seconds(5)).await;
    assert!(gets_in(&stage, "orders-1", "ann", PASSWORD).await);
    let changes = "ALTER LOGIN ann DISABLE; ALTER LOGIN ann WITH DEFAULT_DATABASE = orders";
    run(&stage, "orders-1", changes).await;
    stage.pass(seconds(65)).await;
    for pod in stage.replicas() {
        assert!(!gets_in(&stage, &pod, "ann", PASSWORD).await, "{pod}");
        let query = "SELECT default_database_name FROM sys.sql_logins WHERE name = N'ann'";
        assert_eq!(run(&stage, &pod, query).await, ["orders"]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_secret_of_a_login_in_the_spec_sets_its_password() {
    let stage = ready(setup(5_633)).await;
    let secret = json!({ "name": "app", "key": "password" });
    stage.change(|spec| spec["logins"] = json!([{ "name": "app", "passwordSecret": secret }]));
    for (password, next) in [(PASSWORD, "orders-1"), ("Other-word-2", "orders-2")] {
        stage.with(
            ("v1", "Secret"),
            ("shop", "app"),
            ("stringData", json!({ "password": password })),
        );
        switch_to(&stage, next).await;
        settles(&stage).await;
        settles(&stage).await;
        for pod in stage.replicas() {
            assert!(gets_in(&stage, &pod, "app", password).await, "{pod}");
        }
    }
    stage.rests().await;
}

#[tokio::test(start_paused = true)]
async fn a_temporary_password_and_a_membership_in_an_excluded_role_end_everywhere() {
    let exclude = json!({ "logins": ["watchers"] });
    let stage = ready(setup(5_634).spec(|spec| spec["serverObjects"]["exclude"] = exclude)).await;
    for pod in stage.replicas() {
        run(&stage, &pod, "CREATE SERVER ROLE watchers").await;
    }
    let login = add_login("ann").replace(';', " MUST_CHANGE, CHECK_EXPIRATION = ON;");
    run(&stage, "orders-0", &(login + "ALTER SERVER ROLE watchers ADD MEMBER ann")).await;
    settles(&stage).await;
    switch_to(&stage, "orders-1").await;
    stage.pass(seconds(10)).await;
    let changes = "ALTER LOGIN ann WITH PASSWORD = N'Other-word-2';
        ALTER SERVER ROLE watchers DROP MEMBER ann";
    run(&stage, "orders-1", changes).await;
    let expected = run(&stage, "orders-1", ALL).await;
    settles(&stage).await;
    assert_eq!(run(&stage, "orders-0", ALL).await, expected);
}

#[tokio::test(start_paused = true)]
#[ignore = "long"]
async fn a_hand_over_between_twins_keeps_the_last_change() {
    let regions = crate::twins::regions::Regions::linked(setup(5_635), "Asynchronous").await;
    let east = &regions.east;
    run(east, &east.primary(), &add_login("ann")).await;
    east.pass(seconds(60)).await;
    run(east, &east.primary(), "ALTER LOGIN ann DISABLE").await;
    // For a while, the follower cannot record it.
    let west = &regions.west;
    let set = |to| format!("UPDATE dbo.quorate_objects SET serial = serial + 1, document = {to}");
    run(west, &west.primary(), &set("CONCAT(N'x', document)")).await;
    regions.hand_over(east, "go");
    east.pass(seconds(8)).await;
    let request = east.plane.api.find("failovers", "shop", "go").unwrap().to_string();
    assert!(request.contains("waiting for the last changes of logins"), "{request}");
    assert!(gets_in(west, &west.primary(), "ann", PASSWORD).await);
    run(west, &west.primary(), &set("SUBSTRING(document, 2, 100000)")).await;
    regions.succeeds(east, "go").await;
    east.pass(seconds(60)).await;
    for stage in [east, west] {
        assert!(!gets_in(stage, &stage.primary(), "ann", PASSWORD).await);
    }
    regions.follows(east).await;
    regions.hand_over(west, "back");
    west.until("nothing is waited for", seconds(25), |it| it.answer("back") == Some(true)).await;
}

#[tokio::test(start_paused = true)]
async fn a_role_that_the_image_lacks_is_named_and_holds_nothing_up() {
    let stage = ready(setup(5_639)).await;
    stage.host.faults().set(|it| it.shows_windows_features = true);
    run(&stage, "orders-0", &(add_login("etl") + "ALTER SERVER ROLE bulkadmin ADD MEMBER etl"))
        .await;
    stage.host.faults().set(|it| it.shows_windows_features = false);
    assert!(warning(&stage, "NotCopied").await.contains("2022 CU24"));
    assert!(stage.is_ready() && gets_in(&stage, "orders-1", "etl", PASSWORD).await);
}
