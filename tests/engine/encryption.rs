//! Questions about certificates, master keys and password hashes on several replicas.

use crate::{
    instances::{Instances, MORE, PASSWORD, replica, said},
    questions::{Found, Question, answer, questions, yes_or_no},
};
use futures::FutureExt;
use quorate::{decide::Step, model::DatabaseName};
use standin::tsql::convert::to_hex;
use std::time::Duration;
use tokio::time::sleep;

questions! { ABOUT_KEYS;
    "Is VIEW DEFINITION on the certificate enough for an encrypted backup?" yes,
        "`any_definition_encrypts_backups`; the rights of the backup login" => who_encrypts;
    "Can the header of an encrypted backup be read without its certificate?" either,
        "`header_needs_certificate`: receipts name the thumbprint" => header_without_certificate;
    "Does a secondary take the password of a database's master key?" either,
        "`secondaries_take_key_passwords`: else it is added after a promotion" => key_password;
    "Does this version take a password hash of 2025?" either,
        "`older_versions_take_new_hashes`: else such a login waits for the update" => new_hash;
}

const BACKUP: &str = "BACKUP DATABASE [shop] TO DISK = N'encrypted.bak' WITH FORMAT, COPY_ONLY, \
                      ENCRYPTION (ALGORITHM = AES_256, SERVER CERTIFICATE = [vault]);";
/// The version, a salt, and [`PASSWORD`] in UTF-16 after 100,000 rounds of PBKDF2 with SHA-512.
const HASH: &str = "0x030001020304\
    B16CF960CB7627BFD41F45E1C4797FF7087390E5EEF153D228329605FBC71BC2\
    317EBBB246EA1149C20F2A5C07BC42DDE44A99039399D13A90ED486113850279";

fn outcome<T>(result: &Result<T, String>) -> String {
    result.as_ref().map_or_else(|error| format!("no ({error})"), |_| "yes".into())
}

async fn install(instances: &Instances, i: u32) -> Result<(), String> {
    let certificate = to_hex(include_bytes!("../standin/tests/keys/one.cer"));
    let key = to_hex(include_bytes!("../standin/tests/keys/one.pvk"));
    let sql = format!(
        "IF CERT_ID(N'vault') IS NULL CREATE CERTIFICATE [vault] FROM BINARY = 0x{certificate} \
         WITH PRIVATE KEY (BINARY = 0x{key}, DECRYPTION BY PASSWORD = N'Key-1-password');"
    );
    instances.person(i, &sql).await.map(drop).map_err(said)
}

pub async fn encrypted_database_seeds(instances: &Instances) -> Found {
    for i in 0..3 {
        install(instances, i).await?;
    }
    let database = DatabaseName::new(MORE).unwrap();
    instances
        .step(Step::CreateDatabase { replica: replica(0), database: database.clone() })
        .await?;
    let encrypt = "USE [more]; CREATE DATABASE ENCRYPTION KEY WITH ALGORITHM = AES_256 ENCRYPTION \
                   BY SERVER CERTIFICATE [vault]; ALTER DATABASE [more] SET ENCRYPTION ON;";
    instances.person(0, encrypt).await.map_err(said)?;
    sleep(Duration::from_secs(10)).await;
    instances.step(Step::AddDatabase { replica: replica(0), database }).await?;
    for second in 0..120 {
        if instances.copies(1).await? > 1 {
            return yes_or_no(true, format!("after {second} s"));
        }
        instances.person(0, "USE [more]; CHECKPOINT;").await.map_err(said)?;
        sleep(Duration::from_secs(1)).await;
    }
    let failure = "SELECT MAX(s.failure_state_desc) FROM sys.dm_hadr_automatic_seeding AS s;";
    yes_or_no(false, format!("{:?}", instances.text(1, failure).await?))
}

async fn who_encrypts(instances: &Instances) -> Found {
    install(instances, 0).await?;
    let create = format!(
        "CREATE LOGIN [saves] WITH PASSWORD = N'{PASSWORD}'; GRANT VIEW ANY DEFINITION TO \
         [saves]; USE [shop]; CREATE USER [saves]; ALTER ROLE db_backupoperator ADD MEMBER \
         [saves];"
    );
    instances.person(0, &create).await.map_err(said)?;
    let before = instances.text_as("saves", 0, BACKUP).await;
    let grant = "CREATE USER [saves]; GRANT VIEW DEFINITION ON CERTIFICATE::[vault] TO [saves];";
    instances.person(0, grant).await.map_err(said)?;
    let after = instances.text_as("saves", 0, BACKUP).await;
    instances.person(0, "DROP USER [saves]; DROP LOGIN [saves];").await.map_err(said)?;
    answer(
        after.is_ok(),
        format!("{}; with VIEW ANY DEFINITION alone: {}", outcome(&after), outcome(&before)),
    )
}

async fn header_without_certificate(instances: &Instances) -> Found {
    install(instances, 0).await?;
    instances.person(0, &format!("{BACKUP} DROP CERTIFICATE [vault];")).await.map_err(said)?;
    let read = instances.person(0, "RESTORE HEADERONLY FROM DISK = N'encrypted.bak';").await;
    answer(true, outcome(&read.map_err(said)))
}

async fn key_password(instances: &Instances) -> Found {
    let key = format!("USE [shop]; CREATE MASTER KEY ENCRYPTION BY PASSWORD = N'{PASSWORD}';");
    instances.person(0, &key).await.map_err(said)?;
    sleep(Duration::from_secs(5)).await;
    let add = format!(
        "EXEC sys.sp_control_dbmasterkey_password @db_name = N'shop', @password = N'{PASSWORD}', \
         @action = N'add';"
    );
    instances.person(0, &add).await.map_err(said)?;
    answer(true, outcome(&instances.person(1, &add).await.map_err(said)))
}

async fn new_hash(instances: &Instances) -> Found {
    let create = format!("CREATE LOGIN [newer] WITH PASSWORD = {HASH} HASHED, CHECK_POLICY = OFF;");
    if let Err(error) = instances.person(0, &create).await {
        return answer(true, format!("no ({error})"));
    }
    let login = instances.text_as("newer", 0, "SELECT SUSER_SNAME();").await;
    instances.person(0, "DROP LOGIN [newer];").await.map_err(said)?;
    answer(true, format!("yes; the password works: {}", outcome(&login)))
}
