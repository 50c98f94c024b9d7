//! Questions about backups in Azure Blob Storage.
//!
//! Real instances are asked if `QUORATE_ENGINE_AZURE` is the URL of a container with a SAS that may
//! do everything, and `QUORATE_ENGINE_AZURE_READ` a SAS that may only read and list. The files stay
//! in the container. Stand-ins are asked if Azurite is installed.

use crate::{
    backups::BESIDE,
    bucket::{Azurite, Bucket},
    instances::{Instances, said},
    questions::{Found, Question, answer, questions, yes_or_no},
};
use futures::FutureExt;
use jiff::Timestamp;
use quorate::{
    model::backup::Provider,
    sql::{Secret, backup::url},
};
use std::{env, sync::OnceLock, time::Duration};

questions! { ABOUT_AZURE;
    "Is a backup in Azure verified, and restored by two instances at the same time?" yes,
        "`src/backup/folder.rs`; a restore on all replicas, which share one lease" => restored_twice;
    "Does a backup to Azure that is refused fail with 3201 and OS error 5, 50 or 86?" either,
        "`azure_errors_are_3201`; else the reason is `BackupFailed`, and a restore does not wait \
         for Azure" => refusal;
    "Is a SAS that may only read and list enough for a restore from Azure?" either,
        "`restores_without_lease`; else the key of an import must be allowed to write" => read_only;
}

pub struct Container {
    url: String,
    writes: String,
    reads: String,
    _server: Option<Azurite>,
}

static CONTAINER: OnceLock<Option<Container>> = OnceLock::new();

/// Starts Azurite for the first stand-ins, which are those that get these questions.
pub fn serve(bucket: &Bucket) {
    CONTAINER.get_or_init(|| {
        let mut server = Azurite::beside(bucket)?;
        Some(Container {
            url: format!("https://{}/{}", Azurite::ENDPOINT, Azurite::CONTAINER),
            writes: server.token.clone(),
            reads: server.sign("rl", Timestamp::now() + Duration::from_hours(999)),
            _server: Some(server),
        })
    });
}

impl Container {
    pub fn given() -> Option<&'static Self> {
        let real = || {
            let given = env::var("QUORATE_ENGINE_AZURE").ok()?;
            let (url, writes) = given.split_once('?').expect("QUORATE_ENGINE_AZURE: URL?SAS");
            let reads = env::var("QUORATE_ENGINE_AZURE_READ").expect("QUORATE_ENGINE_AZURE_READ");
            Some(Self { url: url.into(), writes: writes.into(), reads, _server: None })
        };
        CONTAINER.get_or_init(real).as_ref()
    }

    async fn run(
        &self,
        instances: &Instances,
        i: u32,
        token: &str,
        sql: &str,
    ) -> Result<(), String> {
        let credential = url::set_credential(Provider::AzureBlob, &self.url, &Secret::new(token));
        instances.person(i, &format!("{credential}\n{sql}")).await.map(drop).map_err(said)
    }

    /// Returns how a RESTORE names the backup.
    async fn back_up(&self, instances: &Instances, token: &str) -> Result<String, String> {
        let file =
            format!("URL = N'{}/engine-{}/full'", self.url, Timestamp::now().as_microsecond());
        let options = "CHECKSUM, BLOCKSIZE = 65536";
        let sql = format!(
            "BACKUP DATABASE [shop] TO {file} WITH {options}, COMPRESSION, MAXTRANSFERSIZE = 4194304;"
        );
        self.run(instances, 0, token, &sql).await.map(|()| format!("FROM {file} WITH {options}"))
    }
}

async fn restored_twice(instances: &Instances) -> Found {
    let container = Container::given().unwrap();
    let from = container.back_up(instances, &container.writes).await?;
    let sql = format!("RESTORE VERIFYONLY {from}; RESTORE DATABASE [more] {from}, {BESIDE};");
    let on = |i| container.run(instances, i, &container.writes, &sql);
    match tokio::join!(on(0), on(1)) {
        (Ok(()), Ok(())) => answer(true, "yes"),
        (Err(error), _) | (_, Err(error)) => yes_or_no(false, error),
    }
}

async fn refusal(instances: &Instances) -> Found {
    let container = Container::given().unwrap();
    let error = container.back_up(instances, &container.reads).await.err();
    let error = error.ok_or("QUORATE_ENGINE_AZURE_READ may write")?;
    let is_known = [5, 50, 86].iter().any(|code| error.contains(&format!("system error {code}(")));
    answer(true, format!("{}: {error}", if is_known { "yes" } else { "no" }))
}

async fn read_only(instances: &Instances) -> Found {
    let container = Container::given().unwrap();
    let from = container.back_up(instances, &container.writes).await?;
    let sql = format!("RESTORE DATABASE [more] {from}, {BESIDE};");
    let error = container.run(instances, 0, &container.reads, &sql).await.err();
    answer(true, error.map_or("yes".into(), |error| format!("no: {error}")))
}
