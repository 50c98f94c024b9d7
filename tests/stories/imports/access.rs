//! Random servers are assessed, moved and failed over. Before and after, each login asks each
//! database who it is and what it may do.

use super::*;
use crate::{
    assess::assess,
    objects::{PASSWORD, add_login, keys, warning},
    stage::{in_a_world_of_its_own, plays},
    stream::site,
    world::{random::Random, seeds},
};
use quorate::{
    assess::{Findings, Heading},
    sql::{Answer, Error, hex},
};
use std::collections::BTreeMap;

const HOST: &str = "sql-production-frankfurt";
const OWN: [&str; 2] = ["orders", "archive_of_earlier_years"];
const LOGINS: [&str; 3] = ["ann", "bob", "etl"];
/// The second login of its name, so it fits no user.
const AGAIN: &str = "old";
const CONTAINED: &str = "kim";

const QUESTIONS: &str = "
SELECT CONCAT(N'is ', USER_NAME(), N', bulkadmin ', IS_SRVROLEMEMBER(N'bulkadmin'));
SELECT r.name FROM sys.database_role_members AS m
JOIN sys.database_principals AS r ON r.principal_id = m.role_principal_id
WHERE m.member_principal_id = USER_ID() ORDER BY r.name;
SELECT CONCAT(g.state, N' ', g.permission_name) FROM sys.database_permissions AS g
WHERE g.grantee_principal_id = USER_ID() AND USER_ID() > 4 ORDER BY g.permission_name;
BEGIN TRY EXEC (N'SELECT N''reads'' FROM dbo.ledger WHERE id < 0'); SELECT N'reads'; END TRY BEGIN CATCH END CATCH;
BEGIN TRY EXEC (N'DELETE FROM dbo.ledger WHERE id < 0'); SELECT N'deletes'; END TRY BEGIN CATCH END CATCH;";

/// The answers by login and database. `None`: it does not get in.
type Access = BTreeMap<(&'static str, &'static str), Option<Vec<String>>>;

async fn access(ask: impl AsyncFn(&str, &str) -> Result<Answer, Error>) -> Access {
    let mut all = Access::new();
    for login in LOGINS.into_iter().chain([AGAIN, CONTAINED]) {
        for database in OWN.into_iter().chain(["master", "model", "msdb"]) {
            let answer = ask(login, database).await.inspect_err(|error| {
                let text = error.to_string();
                assert!(
                    text.contains("4060") || text.contains("18456"),
                    "{login} in {database}: {text}"
                );
            });
            let text = |row: &tiberius::Row| row.get::<&str, _>(0).unwrap().to_owned();
            let rows = answer.ok().map(|it| it.iter().flatten().map(text).collect());
            all.insert((login, database), rows);
        }
    }
    all
}

fn users(random: &mut Random, database: &str, owner: &str) -> String {
    let mut sql = format!("USE {database}; CREATE ROLE staff; GRANT VIEW DEFINITION TO staff;");
    let (roles, rights): (&[_], &[_]) = match database {
        "master" | "model" => (&["staff", "db_datareader"], &["SELECT", "EXECUTE"]),
        "msdb" => {
            (&["staff", "SQLAgentReaderRole", "DatabaseMailUserRole"], &["SELECT ON dbo.sysjobs"])
        }
        _ => (&["staff", "db_datareader", "db_datawriter", "db_owner"], &["SELECT ON dbo.ledger"]),
    };
    for login in LOGINS.into_iter().filter(|it| *it != owner) {
        if random.chance(if database == "model" { 20 } else { 60 }) {
            let user = format!("{login}{}", random.pick(&["", "_user"]));
            sql += &format!(
                "CREATE USER {user} FOR LOGIN {login}; ALTER ROLE {} ADD MEMBER {user}; {} {} TO {user};",
                random.pick(roles),
                random.pick(&["GRANT", "DENY"]),
                random.pick(rights),
            );
        }
    }
    sql
}

/// Returns whether a user fits no login.
async fn populate(source: &Source, random: &mut Random) -> bool {
    source.create(OWN[1]).await;
    source.run(&(LOGINS.map(add_login).concat() + &add_login(AGAIN))).await;
    source.run("ALTER SERVER ROLE bulkadmin ADD MEMBER etl").await;
    let mut has_orphan = false;
    for database in OWN {
        let owner = random.pick(&["sa", "ann", "bob"]);
        source.run(&format!("ALTER AUTHORIZATION ON DATABASE::{database} TO {owner}")).await;
        source.run(&users(random, database, owner)).await;
        if random.chance(50) {
            source.run("EXEC sys.sp_cdc_enable_db").await;
        }
        if random.chance(40) {
            source.run(&format!("CREATE USER {AGAIN} FOR LOGIN {AGAIN}")).await;
            has_orphan = true;
        }
        if random.chance(40) {
            source
                .run("EXEC sp_configure N'contained database authentication', 1; RECONFIGURE")
                .await;
            source.run(&format!("ALTER DATABASE {database} SET CONTAINMENT = PARTIAL")).await;
            source.run(&format!("CREATE USER {CONTAINED} WITH PASSWORD = N'{PASSWORD}'; ALTER ROLE db_datareader ADD MEMBER {CONTAINED}")).await;
        }
    }
    for database in ["model", "msdb", "master"] {
        source.run(&users(random, database, "")).await;
    }
    source.run(&format!("DROP LOGIN {AGAIN}; {}", add_login(AGAIN))).await;
    has_orphan
}

async fn encrypt(source: &Source) {
    let password = keys::KEY_PASSWORD;
    source.run(&format!("CREATE MASTER KEY ENCRYPTION BY PASSWORD = N'{password}'")).await;
    for name in ["one", "two"] {
        let [public, key] = ["cer", "pvk"].map(|it| hex(&keys::file(&format!("{name}.{it}"))));
        let key = format!("BINARY = 0x{key}, DECRYPTION BY PASSWORD = N'{password}'");
        source
            .run(&format!(
                "CREATE CERTIFICATE {name} FROM BINARY = 0x{public} WITH PRIVATE KEY ({key})"
            ))
            .await;
    }
    source
        .run(
            "USE orders; CREATE DATABASE ENCRYPTION KEY WITH ALGORITHM = AES_256
        ENCRYPTION BY SERVER CERTIFICATE one; ALTER DATABASE orders SET ENCRYPTION ON; USE master",
        )
        .await;
}

async fn back_up_archive(source: &Source, what: &str, options: &str) {
    source.run(&format!("BACKUP {what} {} TO DISK = N'{what}' {options}", OWN[1])).await;
    source.bucket.put(&format!("SQL1$PROD/{}/{what}.bak", OWN[1]), source.bytes(what));
}

/// The manifest, the Secret with the logins, and the findings.
async fn assessed(stage: &Stage) -> (Value, Value, Findings) {
    let store = format!("s3://{}/{}/SQL1%24PROD", Bucket::ENDPOINT, Bucket::NAME);
    let line = format!("-S {HOST} -U sa -C --server-objects - --store {store}");
    let (text, findings) = assess(&stage.net, site::PASSWORD, &line).await.unwrap();
    let (manifest, secret) = text.split_once("\n---\n").unwrap();
    (serde_saphyr::from_str(manifest).unwrap(), serde_saphyr::from_str(secret).unwrap(), findings)
}

/// Creates the Secrets that the manifest names, and no others.
fn give_secrets(stage: &Stage, source: &Source, spec: &Value) {
    let key = json!({ "accessKeyId": Bucket::KEY_ID, "secretAccessKey": Bucket::KEY, "ca.crt": source.bucket.ca_pem() });
    let name = spec["importFrom"]["store"]["secretName"].as_str().unwrap();
    stage.with(("v1", "Secret"), ("shop", name), ("stringData", key));
    for certificate in spec["encryption"]["certificates"].as_array().into_iter().flatten() {
        let secret = certificate["secretName"].as_str().unwrap();
        let name = secret.rsplit('-').nth(1).unwrap();
        let [public, key] = ["cer", "pvk"].map(|it| keys::file(&format!("{name}.{it}")));
        keys::give_files(stage, secret, [public, key, keys::KEY_PASSWORD.into()]);
    }
}

async fn moves(seed: u64) {
    let random = &mut Random::new(seed);
    let stage = Stage::empty(Setup::new(seed));
    let collation: &&str = random.pick(&["SQL_Latin1_General_CP1_CI_AS", "Latin1_General_CI_AS"]);
    stage.host.set_collation(collation);
    let source = Source::start(&stage, &open_bucket(&stage), HOST, "16.0.4245.2").await;
    let has_orphan = populate(&source, random).await;
    let is_encrypted = random.chance(50);
    if is_encrypted {
        encrypt(&source).await;
    }
    source.backup("FULL").await;
    back_up_archive(&source, "DATABASE", "").await;
    if is_encrypted {
        source.write().await;
        source.run("USE orders; ALTER DATABASE ENCRYPTION KEY ENCRYPTION BY SERVER CERTIFICATE two; USE master").await;
        source.backup("FULL").await;
        let (.., findings) = assessed(&stage).await;
        assert!(
            findings.0[&Heading::Blocked]
                .concat()
                .contains("back up the log, then take a new full")
        );
        source.backup("LOG").await;
        source.backup("FULL").await;
    }
    let (manifest, secret, findings) = assessed(&stage).await;
    assert_eq!(findings.count(Heading::Blocked), 0, "{findings:#?}");
    assert_eq!(manifest["spec"]["collation"], stage.host.collation());
    let before =
        access(async |login, database| source.run_as(login, PASSWORD, database, QUESTIONS).await)
            .await;

    give_secrets(&stage, &source, &manifest["spec"]);
    stage.plane.api.kubectl_apply(&secret).unwrap();
    stage.apply_manifest(manifest);
    stage.start("operator");
    says(&stage, "Imported", "Following", 400).await;
    source.backup("TAIL").await;
    back_up_archive(&source, "LOG", "WITH NORECOVERY").await;
    says(&stage, "Imported", "Imported", 120).await;
    let is_named = |login: &str, database: &str| {
        findings.0[&Heading::Manual].iter().any(|it| it.contains(login) && it.contains(database))
    };
    let compare = async |when: &str| {
        let after = access(async |login, database| {
            let connection = stage.connection_as("shop", &stage.read_write(), login, PASSWORD);
            connection.in_database(database).run(QUESTIONS).await
        })
        .await;
        for (key @ (login, database), was) in &before {
            let is_expected = *database == "model" && is_named(login, database);
            assert!(
                after[key] == *was || is_expected,
                "seed {seed}, {when}, {key:?}: {was:?} became {:?}",
                after[key]
            );
        }
    };
    compare("after the cutover").await;
    arrives(&stage).await;
    if has_orphan {
        assert!(OWN.iter().any(|database| is_named(AGAIN, database)), "{findings:#?}");
        assert!(
            warning(&stage, "UserWithoutLogin")
                .await
                .contains("ALTER USER [old] WITH LOGIN = [old]")
        );
    }
    assert!(!stage.group()["status"]["warnings"].to_string().contains("Agent"));
    let first = stage.primary();
    stage.kill(&first);
    stage.routed_elsewhere(&first, seconds(60)).await;
    stage.becomes_ready().await;
    compare("after a failover").await;
}

#[test]
fn whoever_got_into_the_source_gets_into_the_group_or_was_named_before() {
    for seed in seeds((0..6).filter(|case| plays(*case, 0)).map(|case| 5_770 + case as u64)) {
        in_a_world_of_its_own(moves(seed));
    }
}
