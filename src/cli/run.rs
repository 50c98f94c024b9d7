//! `quorate run`: starts the operator.

use super::{Exit, random::random};
use crate::{
    controller::{self, Options},
    leader::End,
    resources,
    sql::{Tcp, hex},
    telemetry::{self, Health, LogFormat},
};
use k8s_openapi::{api::core::v1::Pod, jiff::Timestamp};
use kube::Api;
use std::{
    net::SocketAddr, os::unix::process::CommandExt as _, process::Command, sync::Arc,
    time::Duration,
};
use tokio::{
    runtime::Handle,
    signal::unix::{SignalKind, signal},
    sync::watch,
    time::timeout,
};

/// Time limit for connecting to the API server.
const API_CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Time limit for the one call to the API server that is made before the operator starts.
const STARTUP_CALL_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, clap::Args)]
pub struct RunArguments {
    /// Namespace to watch; all namespaces if not set
    #[arg(long, env = "QUORATE_NAMESPACE", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    namespace: Option<String>,
    /// Namespace of the operator's Lease
    #[arg(long, env = "POD_NAMESPACE", default_value = "quorate-system")]
    lease_namespace: String,
    /// Name of this process in the Lease, and of its own pod
    #[arg(long, env = "POD_NAME", default_value = "quorate")]
    identity: String,
    /// Quorate image for the init containers of SQL Server pods; defaults to the operator's image
    #[arg(long, env = "QUORATE_IMAGE")]
    image: Option<String>,
    /// Maximum number of groups in a rolling update at once
    #[arg(long, env = "QUORATE_UPDATES_AT_ONCE", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    updates_at_once: u16,
    /// Address that serves health, metrics and saved observations
    #[arg(long, env = "QUORATE_LISTEN", default_value = "[::]:8080")]
    listen: SocketAddr,
    /// Log filter, such as `info` or `quorate=debug`
    #[arg(long, env = "QUORATE_LOG", default_value = "info")]
    log: String,
    /// Log format
    #[arg(long, env = "QUORATE_LOG_FORMAT", value_enum, default_value = "json")]
    log_format: LogFormat,
}

/// Runs the operator until SIGTERM or SIGINT. After a loss of leadership, the program starts again
/// from scratch.
pub fn run(arguments: RunArguments) -> Exit {
    if let Err(error) = telemetry::start(&arguments.log, arguments.log_format) {
        eprintln!("error: {error}");
        return Exit::Usage;
    }
    let (runtime, workers) = match controller::runtimes() {
        Ok(runtimes) => runtimes,
        Err(error) => return failed("no runtime", error),
    };
    let exit =
        runtime.block_on(operate(arguments, workers.handle().clone())).unwrap_or_else(|exit| exit);
    // A name lookup that hangs must not delay the exit.
    runtime.shutdown_background();
    workers.shutdown_timeout(Duration::from_millis(200));
    exit
}

fn failed(what: &str, error: impl ToString) -> Exit {
    tracing::error!(error = error.to_string(), "{what}");
    Exit::Failed
}

/// The error is that of a process that could not start. It has been logged.
async fn operate(arguments: RunArguments, workers: Handle) -> Result<Exit, Exit> {
    let [lease_client, client, watch_client] = clients(&workers)
        .await
        .map_err(|error| failed("cannot connect to the API server", error))?;
    let image = own_image(&arguments, &lease_client).await;
    let image = image
        .map_err(|error| failed("cannot determine the operator's image: pass --image", error))?;
    let listener = super::listen::listen(arguments.listen)
        .await
        .map_err(|error| format!("{}: {error}", arguments.listen));
    let listener = listener.map_err(|error| failed("the health port cannot be opened", error))?;
    let stop = stop().map_err(|error| failed("cannot handle signals", error))?;
    let health = Arc::new(Health::default());
    let served = workers.spawn(telemetry::serve(listener, health.clone(), heard(stop.clone())));
    // Each process has its own name in the Lease: what an earlier process sent may still be
    // running, so its Lease has to expire first.
    let life = hex(&random());
    let options = Options {
        client,
        watch_client,
        lease_client,
        workers,
        dialer: Arc::new(Tcp),
        identity: format!("{}_{}", arguments.identity, life.get(..8).unwrap_or("life")),
        namespace: arguments.namespace,
        lease_namespace: arguments.lease_namespace,
        prepare_image: image,
        updates_at_once: arguments.updates_at_once.into(),
        health,
        wall: Arc::new(Timestamp::now),
        random: Arc::new(random),
        new_key: Arc::new(resources::new_key),
    };
    let end = controller::run(options, heard(stop)).await;
    served.abort();
    match end {
        End::Released => {
            tracing::info!("stopped; the lease is released");
            Ok(Exit::Done)
        }
        End::Lost => Ok(again()),
    }
}

/// Replaces this process by a new one in the same container, so that no state is left. If the
/// process exited instead, Kubernetes would wait up to five minutes before it restarts a container
/// that has ended several times, for example while the API server is slow.
fn again() -> Exit {
    tracing::warn!("leadership lost: restarting as a standby");
    match std::env::current_exe() {
        Ok(program) => {
            let error = Command::new(program).args(std::env::args_os().skip(1)).exec();
            failed("leadership lost, and the restart failed", error)
        }
        Err(error) => failed("leadership lost; cannot restart: the program name is unknown", error),
    }
}

/// One client in this runtime, and two in that of the workers. They have no retries, because the
/// operator sets its own deadlines and repeats calls itself.
async fn clients(workers: &Handle) -> Result<[kube::Client; 3], String> {
    let mut config = kube::Config::infer().await.map_err(|error| error.to_string())?;
    config.default_retry = false;
    config.connect_timeout = Some(API_CONNECT_TIMEOUT);
    let client = || kube::Client::try_from(config.clone()).map_err(|error| error.to_string());
    let own = client()?;
    let _workers = workers.enter();
    Ok([own, client()?, client()?])
}

/// The image from the command line, or else that of the first container in the operator's own pod.
async fn own_image(arguments: &RunArguments, client: &kube::Client) -> Result<String, String> {
    if let Some(image) = &arguments.image {
        return Ok(image.clone());
    }
    let pods: Api<Pod> = Api::namespaced(client.clone(), &arguments.lease_namespace);
    let pod = timeout(STARTUP_CALL_TIMEOUT, pods.get(&arguments.identity))
        .await
        .map_err(|_| "timed out".to_string())?;
    let spec = pod.map_err(|error| error.to_string())?.spec.unwrap_or_default();
    let image = spec.containers.into_iter().next().and_then(|container| container.image);
    image.ok_or_else(|| format!("pod {} has no image", arguments.identity))
}

/// Returns a receiver that becomes true at SIGTERM or SIGINT.
pub(super) fn stop() -> std::io::Result<watch::Receiver<bool>> {
    let mut term = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let (sender, receiver) = watch::channel(false);
    tokio::spawn(async move {
        tokio::select! {
            _ = term.recv() => {}
            _ = interrupt.recv() => {}
        }
        sender.send_replace(true);
    });
    Ok(receiver)
}

async fn heard(mut stop: watch::Receiver<bool>) {
    // An error means that the task that listens for signals has ended, so no signal can arrive any
    // more.
    if stop.wait_for(|stop| *stop).await.is_err() {
        std::future::pending().await
    }
}
