//! A SQL Server outside Quorate, whose backups are copied into the bucket.

use crate::{
    stage::{
        Stage,
        ledger::{Ledger, Told},
        seconds,
    },
    stream::site::{PASSWORD, Wire},
    world::bucket::Bucket,
};
use quorate::sql::{Answer, Error, Secret, Servers, Target};
use standin::{
    faults::Faults,
    instance::{Config, Disk},
    server::{Server, ServerOptions},
    tds::{self, Encryption, TlsSettings},
};
use std::{cell::Cell, sync::Arc};

pub struct Source {
    pub bucket: Bucket,

    disk: Disk,
    servers: Servers,
    target: Target,
    ledger: Ledger,
    count: Cell<i64>,
}

impl Source {
    /// Starts a server with the database `orders` on Windows paths.
    pub async fn start(stage: &Stage, bucket: &Bucket, host: &str, version: &str) -> Self {
        let disk = Disk::memory();
        let faults = Faults::default();
        faults.set(|it| it.collation_change_takes = seconds(0));
        faults.set(|it| it.free_bytes = 1 << 50);
        let config = Config {
            server_name: host.to_uppercase(),
            version: version.into(),
            edition: "Developer Edition (64-bit)".into(),
            engine_edition: 3,
            hadr_enabled: false,
            log_folder: None,
            disk: disk.clone(),
            collation: stage.host.collation().into(),
            seed: host.bytes().map(u64::from).sum(),
        };
        let network = stage.net.host(host);
        let listener = network.listen(1433).await.unwrap();
        let options = ServerOptions {
            config,
            network,
            faults,
            sa_password: PASSWORD.into(),
            uptime: 600_000,
            wall: stage.plane.clock.now().as_microsecond(),
        };
        let server = Arc::new(Server::start(options).await.unwrap());
        let pair = rcgen::generate_simple_self_signed([host.into()]).unwrap();
        let certificate = pair.cert.pem();
        let tls = TlsSettings::from_pem(
            certificate.as_bytes(),
            pair.signing_key.serialize_pem().as_bytes(),
        );
        tokio::spawn(tds::listen(
            server,
            listener,
            tls.ok(),
            Encryption::Required,
            std::future::pending(),
        ));
        let target = Target {
            key: host.into(),
            host: host.into(),
            address: None,
            port: 1433,
            authorities: certificate.as_bytes().into(),
            login: "sa".into(),
            password: Secret::new(PASSWORD),
            database: None,
            program: "dba",
            kept: true,
        };
        let servers = Servers::new(Arc::new(Wire(stage.net.host("dba"))));
        let source = Self {
            bucket: bucket.clone(),
            disk,
            servers,
            target,
            ledger: stage.ledger.clone(),
            count: Cell::new(0),
        };
        source.create("orders").await;
        source
    }

    pub async fn create(&self, name: &str) {
        self.run(&format!(
            "CREATE DATABASE {name} ON (NAME = data, FILENAME = N'D:\\{name}.mdf') LOG ON (NAME = \
             journal, FILENAME = N'L:\\{name}.ldf')"
        ))
        .await;
        self.run(&format!("ALTER DATABASE {name} SET RECOVERY FULL")).await;
        self.run(&format!("CREATE TABLE {name}.dbo.ledger (id int NOT NULL PRIMARY KEY)")).await;
    }

    pub async fn try_run(&self, text: &str) -> Result<Answer, Error> {
        self.servers.run(&self.target, text, seconds(60)).await
    }

    pub async fn run(&self, text: &str) -> Answer {
        self.try_run(text).await.unwrap_or_else(|error| panic!("{text}: {error}"))
    }

    /// Logs in for this batch only.
    pub async fn run_as(
        &self,
        login: &str,
        password: &str,
        database: &str,
        text: &str,
    ) -> Result<Answer, Error> {
        let target = Target {
            login: login.into(),
            password: Secret::new(password),
            database: Some(database.into()),
            kept: false,
            ..self.target.clone()
        };
        self.servers.run(&target, text, seconds(60)).await
    }

    fn next(&self) -> i64 {
        self.count.replace(self.count.get() + 1)
    }

    /// Takes an order, if the database lets it in.
    pub async fn write(&self) -> bool {
        let row = self.next();
        let is_taken = self
            .try_run(&format!("INSERT INTO orders.dbo.ledger (id) VALUES ({row})"))
            .await
            .is_ok();
        self.ledger.enter(row, if is_taken { Told::Acknowledged } else { Told::Refused });
        tokio::time::sleep(seconds(1)).await;
        is_taken
    }

    /// Takes an order and then a backup, which stays on the disk. Returns its file.
    pub async fn keep(&self, kind: &str) -> String {
        assert!(self.write().await);
        let (folder, what, options) = match kind {
            "FULL" => (kind, "DATABASE", ""),
            "DIFF" => (kind, "DATABASE", "WITH DIFFERENTIAL"),
            "LOG" => (kind, "LOG", "WITH CHECKSUM"),
            _ => ("LOG", "LOG", "WITH NORECOVERY"),
        };
        let file = format!("{folder}_{}_{:04}.bak", self.target.host, self.next());
        self.run(&format!("BACKUP {what} orders TO DISK = N'{file}' {options}")).await;
        file
    }

    pub fn bytes(&self, file: &str) -> Vec<u8> {
        self.disk.read(file).unwrap().unwrap().to_vec()
    }

    pub fn upload(&self, file: &str) {
        self.bucket.put(&key(file), self.bytes(file));
    }

    /// `FULL`, `DIFF`, `LOG` or `TAIL`.
    pub async fn backup(&self, kind: &str) -> String {
        let file = self.keep(kind).await;
        self.upload(&file);
        file
    }
}

/// Where Ola Hallengren's scripts put the backups of a named instance.
pub fn key(file: &str) -> String {
    format!("SQL1$PROD/orders/{}/{file}", file.split('_').next().unwrap())
}
