//! Questions about backups in an S3 bucket.
//!
//! Real instances are asked if `QUORATE_ENGINE_S3` (`HOST[:PORT]/BUCKET`) and
//! `QUORATE_ENGINE_S3_KEY` (`ID:KEY`) are set. `QUORATE_ENGINE_S3_REGION` may name the region. The
//! files stay in the bucket.

use crate::{
    backups::{BESIDE, fail_over},
    bucket::Bucket,
    instances::{Instances, PASSWORD, said},
    questions::{Found, Question, answer, questions, yes_or_no},
    regions::{dropped_copy_joins, restored_copy_joins},
};
use futures::FutureExt;
use quorate::{
    model::{backup::LOGIN, name::literal},
    sql::statement::backup_login,
};
use std::{env, time::Duration};
use tokio::time::sleep;

questions! { ABOUT_STORES;
    "Are the rights of Quorate's login enough for a backup to a URL, and for reading its header?" yes,
        "`url_needs_sysadmin`; `src/sql/statement/backup_login.rs`" => rights_suffice;
    "Is a key with / or + accepted for a backup?" yes,
        "`keys_are_alphanumeric`; else most keys of Amazon S3 cannot be used" => odd_key;
    "Does a backup fail with OS error 50 or 86 without a credential or bucket, 5 with a wrong \
     key, 12007 and 12029 without a server?" yes,
        "`missing_credential_is_86`; the reasons of the condition `Recoverable`" => errors_of_the_connector;
    "Does a backup without FORMAT refuse to overwrite an object?" yes,
        "`src/sql/backup/take.rs`: else only the random part of its name protects a backup" => nothing_is_overwritten;
    "Does STOPAT find the moments just before and just after a failover in the log backup of the \
     new primary?" yes,
        "`clock_ahead`, `zone_ahead`; `src/policy/decide/backup/chain.rs`: a moment is as exact as the \
         clocks of both primaries" => moments_near_a_failover;
    "Does a copy that was restored from backups join a distributed group, and continue from there?" yes,
        "`src/policy/decide/twin/copies.rs`: else a follower cannot have `restoreFrom`" => restored_copy_joins;
    "Does a copy whose distributed group was dropped take a log backup, and join a new one?" either,
        "`dropped_copies_join_links`; else a follower waits for ten minutes after a long cut, and \
         then restores its copies again" => dropped_copy_joins;
    "Does a URL name a key with $ and a space as it is?" either,
        "`s3_urls_are_literal`; the folders of a named instance in an import" => odd_names;
    "Does WITH FILE reach the second backup set of an object?" either,
        "`s3_reads_later_sets`; else an import names the file and stops" => later_set;
    "Is a compressed backup restored from a URL without BLOCKSIZE?" either,
        "`filemarks_are_unaligned`; else the restore is repeated with it" => without_block_size;
}

pub struct Store {
    host: String,
    /// The URL of a folder that nothing was written to.
    folder: String,
    key: String,
    options: String,
}

impl Store {
    /// `None`: real instances were given, but no bucket.
    pub fn given() -> Option<Self> {
        let (place, key) = match env::var("QUORATE_ENGINE") {
            Ok(_) => (
                env::var("QUORATE_ENGINE_S3").ok()?,
                env::var("QUORATE_ENGINE_S3_KEY").expect("QUORATE_ENGINE_S3_KEY"),
            ),
            Err(_) => (
                format!("{}/{}", Bucket::ENDPOINT, Bucket::NAME),
                format!("{}:{}", Bucket::KEY_ID, Bucket::KEY),
            ),
        };
        let region = env::var("QUORATE_ENGINE_S3_REGION").unwrap_or_else(|_| Bucket::REGION.into());
        Some(Self {
            host: place.split('/').next()?.into(),
            folder: format!("s3://{place}/engine-{}", jiff::Timestamp::now().as_microsecond()),
            key,
            options: literal(&serde_json::json!({"s3": {"region": region}}).to_string()),
        })
    }

    pub fn credential(&self) -> String {
        let (folder, key) = (&self.folder, literal(&self.key));
        format!("CREATE CREDENTIAL [{folder}] WITH IDENTITY = N'S3 Access Key', SECRET = {key};")
    }

    /// `what` is DATABASE or LOG, and also names the file.
    pub fn backup(&self, what: &str) -> String {
        let Self { folder, options, .. } = self;
        format!(
            "BACKUP {what} [shop] TO URL = N'{folder}/{what}' WITH CHECKSUM, COMPRESSION, \
             BACKUP_OPTIONS = {options};"
        )
    }

    pub fn source(&self, what: &str) -> String {
        format!("FROM URL = N'{}/{what}' WITH RESTORE_OPTIONS = {}", self.folder, self.options)
    }
}

async fn rights_suffice(instances: &Instances) -> Found {
    let store = Store::given().unwrap();
    for sql in [
        format!(
            "IF SUSER_ID(N'{LOGIN}') IS NULL CREATE LOGIN [{LOGIN}] WITH PASSWORD = N'{PASSWORD}';"
        ),
        backup_login::rights(),
        format!(
            "USE [shop]; CREATE USER [{LOGIN}]; ALTER ROLE db_backupoperator ADD MEMBER \
             [{LOGIN}]; USE master;"
        ),
    ] {
        instances.person(0, &sql).await.map_err(said)?;
    }
    let header = format!("RESTORE HEADERONLY {};", store.source("LOG"));
    let history = "SELECT TOP (1) s.user_name FROM msdb.dbo.backupset AS s
JOIN msdb.dbo.backupmediafamily AS f ON f.media_set_id = s.media_set_id ORDER BY s.backup_set_id DESC;";
    let all =
        [store.credential(), store.backup("DATABASE"), store.backup("LOG"), history.into(), header]
            .join("\n");
    match instances.text_as(LOGIN, 0, &all).await {
        Ok(user) => yes_or_no(
            user.as_deref() == Some(LOGIN),
            format!("msdb names {}", user.unwrap_or_default()),
        ),
        Err(error) => yes_or_no(false, error),
    }
}

async fn odd_key(instances: &Instances) -> Found {
    let store = Store::given().unwrap();
    if !store.key.contains(['/', '+']) {
        return Err("QUORATE_ENGINE_S3_KEY has neither. To fix: make a key that has".into());
    }
    match instances.person(0, &(store.credential() + &store.backup("LOG"))).await {
        Ok(_) => answer(true, "yes"),
        Err(error) => yes_or_no(false, error),
    }
}

async fn errors_of_the_connector(instances: &Instances) -> Found {
    let right = || Store::given().unwrap();
    let at =
        |host: &str| Store { folder: right().folder.replacen(&right().host, host, 1), ..right() };
    let with = |store: Store| store.credential() + &store.backup("LOG");
    let cases: [(_, _, &[&str]); 5] = [
        ("no credential", right().backup("LOG"), &["50", "86"]),
        (
            "no bucket",
            with(at(&format!("{}/quorate-has-no-such-bucket", right().host))),
            &["50", "86"],
        ),
        ("wrong key", with(Store { key: right().key + "x", ..right() }), &["5"]),
        ("unknown name", with(at("nowhere.invalid")), &["12007"]),
        ("closed port", with(at("orders-1.orders-replicas.shop.svc:9")), &["12029"]),
    ];
    let (mut good, mut seen) = (true, Vec::new());
    for (case, sql, assumed) in cases {
        let error = instances.person(0, &sql).await.err().map_or("no error".into(), said);
        let number = error
            .split_once("Operating system error ")
            .and_then(|(_, rest)| rest.split('(').next());
        good &= number.is_some_and(|number| assumed.contains(&number));
        seen.push(format!("{case}: {}", number.unwrap_or(&error)));
    }
    yes_or_no(good, seen.join(", "))
}

async fn nothing_is_overwritten(instances: &Instances) -> Found {
    let store = Store::given().unwrap();
    instances.person(0, &(store.credential() + &store.backup("LOG"))).await.map_err(said)?;
    let error = instances.person(0, &store.backup("LOG")).await.err();
    yes_or_no(error.is_some(), error.map_or("it succeeded".into(), said))
}

/// Writes two rows. Returns a moment between them, on the clock of the instance.
async fn between_two_rows(instances: &Instances, i: u32) -> Result<String, String> {
    let (row, pause) = ("INSERT INTO shop.dbo.t (id) VALUES (1);", "WAITFOR DELAY '00:00:00.100';");
    let sql = format!("{row} {pause} SELECT CONVERT(nvarchar(23), GETDATE(), 126); {pause} {row}");
    instances.text(i, &sql).await?.ok_or_else(|| "no time".into())
}

async fn moments_near_a_failover(instances: &Instances) -> Found {
    let store = Store::given().unwrap();
    let begin = format!(
        "CREATE TABLE shop.dbo.t (id int); {} {}",
        store.credential(),
        store.backup("DATABASE")
    );
    instances.person(0, &begin).await.map_err(said)?;
    // The end of a backup is known only to the second.
    sleep(Duration::from_secs(1)).await;
    let before = between_two_rows(instances, 0).await?;
    fail_over(instances).await?;
    let after = between_two_rows(instances, 1).await?;
    instances.person(1, &(store.credential() + &store.backup("LOG"))).await.map_err(said)?;
    let (data, log, mut rows) = (store.source("DATABASE"), store.source("LOG"), Vec::new());
    for moment in [before, after] {
        let sql = format!(
            "RESTORE DATABASE [more] {data}, REPLACE, {BESIDE}; RESTORE LOG [more] {log}, STOPAT \
             = N'{moment}';"
        );
        instances.person(1, &sql).await.map_err(said)?;
        rows.push(instances.count(1, "SELECT COUNT(*) FROM more.dbo.t;").await?);
    }
    yes_or_no(rows == [1, 3], format!("{rows:?} of 4 rows"))
}

async fn outcome(instances: &Instances, sql: &str) -> String {
    instances.person(0, sql).await.map_or_else(|error| format!("no, {error}"), |_| "yes".into())
}

async fn odd_names(instances: &Instances) -> Found {
    let store = Store::given().unwrap();
    instances.person(0, &store.credential()).await.map_err(said)?;
    let mut seen = Vec::new();
    // If both name one object, the second backup finds that it exists.
    for name in ["a$b c", "a%24b%20c"] {
        let sql = store.backup("LOG").replace("/LOG'", &format!("/{name}'"));
        seen.push(format!("{name}: {}", outcome(instances, &sql).await));
    }
    answer(true, seen.join("; "))
}

/// SQL Server cannot append to an object, so somebody has to upload such a file.
async fn later_set(instances: &Instances) -> Found {
    let mut store = Store::given().unwrap();
    store.folder = format!("{}/engine-given", store.folder.rsplit_once('/').unwrap().0);
    // An earlier run may have made the credential.
    let _ = instances.person(0, &store.credential()).await;
    let source = store.source("sets.bak");
    let headers = instances.person(0, &format!("RESTORE HEADERONLY {source};")).await;
    let Ok(headers) = headers else {
        return Err(format!("To fix: upload a file with two backups as {}/sets.bak", store.folder));
    };
    let reached = outcome(instances, &format!("RESTORE VERIFYONLY {source}, FILE = 2;")).await;
    answer(true, format!("{reached}; the header has {} rows", headers[0].len()))
}

async fn without_block_size(instances: &Instances) -> Found {
    let store = Store::given().unwrap();
    let backup = store.backup("DATABASE").replace("CHECKSUM", "BLOCKSIZE = 65536");
    instances.person(0, &(store.credential() + &backup)).await.map_err(said)?;
    let restore = format!("RESTORE DATABASE [more] {}, {BESIDE};", store.source("DATABASE"));
    answer(true, outcome(instances, &restore).await)
}
