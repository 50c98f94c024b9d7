//! The machine of somebody who has backups, and `kubectl exec` from there.

use crate::{
    stage::{Stage, seconds},
    world::sql_host::SqlHost,
};
use futures::{FutureExt, future::BoxFuture};
use quorate::{
    cli::{
        KubeSession,
        import::{ImportArguments, PodAccess, import},
    },
    sql::{Dial, Stream},
};
use standin::{
    faults::Faults,
    instance::{Config, Disk},
    net::SharedNetwork,
    server::{Server, ServerOptions},
    tds::{Backend, LoginRequest},
    value::Output,
};
use std::{fs, io, path::PathBuf, sync::Arc};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const PASSWORD: &str = "Secret-1-word";

pub struct Laptop<'a> {
    stage: &'a Stage,
    folder: TempDir,
}

impl<'a> Laptop<'a> {
    pub fn new(stage: &'a Stage) -> Self {
        Self { stage, folder: TempDir::new().unwrap() }
    }

    pub fn path(&self, file: &str) -> PathBuf {
        self.folder.path().join(file)
    }

    /// Runs a batch on a new server, and keeps the files that it writes.
    pub async fn back_up(&self, version: &str, sql: &str) {
        let disk = Arc::default();
        let like = self.stage.host.server("orders-0").unwrap().instance.config().clone();
        let config = Config {
            server_name: "SQL1".into(),
            version: version.into(),
            disk: Disk::Memory(Arc::clone(&disk)),
            ..like
        };
        let options = ServerOptions {
            config,
            network: self.stage.net.host("source"),
            faults: Faults::default(),
            sa_password: PASSWORD.into(),
            uptime: 0,
            wall: self.stage.plane.clock.now().as_microsecond(),
        };
        let server = Server::start(options).await.unwrap();
        let login =
            LoginRequest { user: "sa".into(), password: PASSWORD.into(), ..Default::default() };
        let mut check = |output| {
            if let Output::Message(message) = output {
                assert!(!message.is_error(), "{message}");
            }
        };
        server.login(login).await.unwrap().batch(sql, vec![], &mut check).await;
        server.stop();
        for (name, bytes) in disk.files() {
            fs::write(self.path(&name), bytes).unwrap();
        }
    }

    pub async fn import(&self, files: &[&str], into: Option<&str>) -> Result<String, String> {
        self.import_with(
            files,
            ImportArguments { into: into.map(Into::into), ..Default::default() },
        )
        .await
    }

    /// What the command prints, in one line.
    pub async fn import_with(
        &self,
        files: &[&str],
        options: ImportArguments,
    ) -> Result<String, String> {
        let stage = self.stage;
        let session =
            KubeSession { client: stage.plane.api.client("user"), namespace: "shop".into() };
        let file = files.iter().map(|file| self.path(file)).collect();
        let wanted = ImportArguments { group: stage.name(), file, ..options };
        let pods = Exec::new(stage);
        let ended =
            tokio::time::timeout(seconds(900), Box::pin(import(session, wanted, Arc::new(pods))));
        let text = ended.await.unwrap_or_else(|_| stage.fail("the import does not end"))?;
        Ok(text.split_whitespace().collect::<Vec<_>>().join(" "))
    }
}

pub struct Exec {
    network: SharedNetwork,
    host: SqlHost,
}

impl Exec {
    pub fn new(stage: &Stage) -> Self {
        Self { network: stage.net.host("laptop"), host: stage.host.clone() }
    }
}

impl Dial for Exec {
    fn dial<'a>(&'a self, pod: &'a str, port: u16) -> BoxFuture<'a, io::Result<Stream>> {
        async move { Ok(Box::new(self.network.dial(pod, port).await?) as Stream) }.boxed()
    }
}

/// Each file takes two seconds. A container that was killed removes nothing.
impl PodAccess for Exec {
    fn receive(&self, pod: &str, folder: &str, sizes: &[u64]) -> io::Result<Stream> {
        let server = self.host.server(pod).ok_or(io::ErrorKind::NotFound)?;
        let disk = server.instance.config().disk.clone();
        let (parent, _) = folder.rsplit_once('/').unwrap();
        let old = self.host.files_of(&format!("data-{pod}")).into_keys();
        old.filter(|file| file.starts_with(parent)).try_for_each(|file| disk.remove(&file))?;
        let files: Vec<_> = sizes
            .iter()
            .zip(1..)
            .map(|(size, number)| (format!("{folder}/{number}.bak"), *size))
            .collect();
        let (near, mut far) = tokio::io::duplex(4_096);
        tokio::spawn(async move {
            let keep = async {
                for (path, size) in &files {
                    let mut bytes = vec![0; *size as usize];
                    far.read_exact(&mut bytes).await?;
                    disk.write(path, &bytes)?;
                    tokio::time::sleep(seconds(2)).await;
                    far.write_all(format!("{size}\n").as_bytes()).await?;
                }
                far.read_u8().await
            };
            let _ = keep.await;
            files.iter().try_for_each(|(path, _)| disk.remove(path))
        });
        Ok(Box::new(near))
    }
}
