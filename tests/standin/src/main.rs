//! `sqlservr`: one stand-in instance that is configured like Microsoft's container image.

mod config;

use config::Settings;
use standin::{
    net::Tcp,
    server::{AdminDoor, Server, ServerOptions},
    tds::{self, Encryption, TlsSettings},
};
use std::{io, process::ExitCode, sync::Arc, time::Duration};
use tokio::signal::unix::{SignalKind, signal};

/// Port of the dedicated administrator connection (SQL Server docs, "Diagnostic connection for
/// database administrators").
const ADMIN_PORT: u16 = 1434;

/// Time that an instance with data takes until it answers. After its container was killed, a real
/// instance was seen to answer again some 18 s later (nocentino/sql-on-k8s-operator, L9). The
/// kubelet accounts for a part of that.
const RESTART: Duration = Duration::from_secs(5);

/// Prints the version, as the server does in a container with `PAL_PROGRAM_INFO=1` (SQL Server
/// docs, "Deploy and connect to SQL Server Linux containers").
fn print_version() {
    println!(
        "sqlservr\n  Version {}\n  Build Type release",
        config::version(|name| std::env::var(name).ok())
    );
}

fn main() -> ExitCode {
    let prints = || {
        config::faults(|name| std::env::var(name).ok())
            .is_ok_and(|faults| faults.get().prints_version)
    };
    if std::env::var_os("PAL_PROGRAM_INFO").is_some_and(|value| value == "1") && prints() {
        print_version();
        return ExitCode::SUCCESS;
    }
    let settings = match Settings::read(|name| std::env::var(name).ok()) {
        Ok(settings) => settings,
        Err(error) => {
            eprintln!("sqlservr: {error}");
            return ExitCode::FAILURE;
        }
    };
    if let Err(error) = config::log_to(&settings.folder) {
        eprintln!("sqlservr: {}: {error}", settings.folder.display());
        return ExitCode::FAILURE;
    }
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    match runtime.and_then(|runtime| runtime.block_on(run(settings))) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!("SQL Server cannot start: {error}");
            ExitCode::FAILURE
        }
    }
}

fn tls(settings: &Settings) -> io::Result<TlsSettings> {
    match &settings.certificate {
        Some((certificate, key)) => {
            TlsSettings::from_files(certificate, key).map_err(io::Error::other)
        }
        None => TlsSettings::self_signed(&settings.host).map_err(io::Error::other),
    }
}

/// The first 50 files in the folder for certificate authorities (SQL Server docs, "Back up to URL
/// for S3-compatible object storage": Linux support). SQL Server also trusts public authorities,
/// and the stand-in does not.
fn authorities(settings: &Settings) -> Vec<u8> {
    let files = std::fs::read_dir(settings.folder.join("security/ca-certificates"))
        .into_iter()
        .flatten()
        .flatten();
    files
        .filter_map(|file| std::fs::read(file.path()).ok())
        .take(50)
        .collect::<Vec<_>>()
        .join(&b'\n')
}

async fn run(settings: Settings) -> io::Result<()> {
    let tls = tls(&settings)?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    if settings.data.is_dir() {
        tokio::select! {
            () = tokio::time::sleep(RESTART) => {}
            _ = terminate.recv() => return Ok(()),
        }
    }
    let server = Server::start(ServerOptions {
        config: settings.instance(),
        network: Arc::new(Tcp),
        faults: settings.faults.clone(),
        sa_password: settings.sa_password.clone(),
        uptime: config::uptime(),
        wall: standin::server::wall(),
    })
    .await?;
    server.trust(&authorities(&settings));
    if let Ok(name) = std::env::var("TZ") {
        server.set_time_zone(&name);
    }
    if settings.agent {
        server.start_agent();
    }
    let listener = match &settings.address {
        Some(address) => Tcp::listen_at(address, settings.port).await?,
        None => standin::net::Network::listen(&Tcp, settings.port).await?,
    };
    tracing::info!("{}", server.banner());
    tracing::info!(
        "Server name is '{}'. This is an informational message only.",
        server.instance.config().server_name
    );
    tracing::info!(
        "Server is listening on [ {} <ipv4> {} ].",
        settings.address.as_deref().unwrap_or("'any'"),
        settings.port
    );
    let admin = Tcp::listen_locally(ADMIN_PORT).await;
    match &admin {
        Ok((port, _)) => {
            tracing::info!(
                "Dedicated admin connection support was established for listening locally on port \
                 {port}."
            )
        }
        // As in SQL Server, clients can connect even if the administrator connection is not
        // available.
        Err(error) => tracing::error!(
            "Dedicated admin connection support was not started because of error {error}."
        ),
    }
    tracing::info!("SQL Server is now ready for client connections.");
    let encryption =
        if settings.force_encryption { Encryption::Required } else { Encryption::Optional };
    let stop = async {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
            () = server.shut_down.notified() => {}
        }
        tracing::info!("SQL Server is terminating because of a system shutdown.");
    };
    if let Ok((_, admin)) = admin {
        let door = Arc::new(AdminDoor(server.clone()));
        tokio::spawn(tds::listen(
            door,
            admin,
            Some(tls.clone()),
            encryption,
            std::future::pending(),
        ));
    }
    tds::listen(Arc::new(server.clone()), listener, Some(tls), encryption, stop).await;
    server.shut_down_cleanly().await;
    Ok(())
}
