//! The reconcile loops around `decide`: observe, decide, execute, report. Each group has its own
//! loop, which watches and timers wake up. A loop waits for others only for its calls to the API
//! server (`k8s/call_limit.rs`). Start reading at `group/reconcile.rs`.

pub mod backup;
mod connect;
mod execute;
mod finished_requests;
mod group;
mod managed;
mod readers;
mod runtime;
mod shared;
mod twin;
mod upgrade;
mod watch;

/// Generates the RSA key of a certificate.
pub use crate::resources::new_key;
pub use connect::trust::Trust;

use crate::{
    k8s::Kube,
    leader::{Candidate, End, Permits},
    sql::{Dial, Servers},
    telemetry::Health,
};
use futures::FutureExt;
use group::{orphans, reconcile, stalled};
use jiff::Timestamp;
use kube::Client;
use runtime::{
    keys::{Keys, NewKey, Random},
    mailbox::Mailbox,
    reconcile_limit::ReconcileLimit,
    secret_read_limit::SecretReadLimit,
    update_limit::UpdateLimit,
    wakeups::{Key, Wakeups},
};
use shared::Shared;
use std::{panic::AssertUnwindSafe, pin::pin, sync::Arc, time::Duration};
use tokio::{
    runtime::{Builder, Handle, Runtime},
    sync::Notify,
    task::JoinSet,
    time::sleep,
};
use tracing::Instrument as _;
use watch::errors;

pub const LEASE: &str = "quorate";

/// After a panic, the loop of the object starts again after this time.
const PANIC_RESTART_DELAY: Duration = Duration::from_secs(60);

/// Everything that the operator gets from outside. Simulation tests pass their own versions.
pub struct Options {
    /// The client for the API server.
    pub client: Client,
    /// A second client, for watches only. A connection keeps a buffer as large as the largest
    /// answer that it has read. With one client, every connection would sooner or later read a list
    /// and keep that much memory.
    pub watch_client: Client,
    /// A third client, for the Lease. It has to be made in the runtime that runs [`run`].
    pub lease_client: Client,
    /// Runs the watches and the loops. With many busy groups, a task waits there for a second and
    /// more, so the Lease has to be renewed in another runtime.
    pub workers: Handle,
    /// Opens connections to the instances.
    pub dialer: Arc<dyn Dial>,
    /// Name of this process in the Lease. Each process has its own.
    pub identity: String,
    /// The namespace to watch. `None` means all namespaces.
    pub namespace: Option<String>,
    pub lease_namespace: String,
    /// The image that holds `quorate prepare`: that of the operator itself.
    pub prepare_image: String,
    /// How many groups may restart their pods for an update at the same time.
    pub updates_at_once: usize,
    pub health: Arc<Health>,
    /// Wall clock, for messages and for the age of what was written before this process started.
    pub wall: Arc<dyn Fn() -> Timestamp + Send + Sync>,
    /// Random bytes for passwords.
    pub random: Arc<Random>,
    /// Generates RSA keys for certificates.
    pub new_key: Arc<NewKey>,
}

/// The runtime for [`run`], and that of [`Options::workers`].
pub fn runtimes() -> std::io::Result<(Runtime, Runtime)> {
    // Each thread keeps memory of its own, and a node may have a hundred cores.
    let workers = Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    Ok((Builder::new_current_thread().enable_all().build()?, workers))
}

/// Runs until `stop` or until leadership is lost. All work is cancelled when it returns.
pub async fn run(options: Options, stop: impl Future<Output = ()>) -> End {
    let (candidate, permits) = Candidate::new(
        options.lease_client.clone(),
        &options.lease_namespace,
        LEASE,
        &options.identity,
    );
    let health = options.health.clone();
    let ready = health.clone();
    let candidate = candidate.on_access(move |allowed| ready.ready(allowed));
    let mut stop = pin!(stop);
    tokio::select! {
        biased;
        () = &mut stop => return End::Released,
        () = errors::may_list(&options.lease_client, options.namespace.as_deref()) => {}
    }
    let end = {
        let idle = Notify::new();
        let stop = async {
            tokio::select! {
                () = stop => {}
                () = idle.notified() => {}
            }
        };
        let workers = options.workers.clone();
        let mut leading = JoinSet::new();
        leading.spawn_on(lead(options, permits), &workers);
        let mut candidate = pin!(candidate.run(stop));
        tokio::select! {
            biased;
            end = &mut candidate => end,
            // A leader whose work has ended releases the Lease, so that another process can lead.
            _ = leading.join_next() => {
                idle.notify_one();
                candidate.await;
                End::Lost
            }
        }
    };
    health.metrics.leader(false);
    health.ready(false);
    end
}

/// Waits for leadership, then works until this future is dropped.
async fn lead(options: Options, mut permits: Permits) {
    let kube = Kube::new(options.client, permits.clone());
    // A process that waits for leadership has the answer already when it takes over.
    let (permit, cluster_chooses_user) = tokio::join!(permits.leading(), kube.chooses_users());
    let Some(_) = permit else { return };
    options.health.metrics.leader(true);
    tracing::info!(identity = options.identity, "leading");
    let (wakeups, mut appeared) = Wakeups::new();
    let (upgrades, mut upgrades_appeared) = Wakeups::new();
    let (stores, watches) =
        watch::start(&options.watch_client, options.namespace.as_deref(), &wakeups, &upgrades);
    let shared = Arc::new(Shared {
        outbox: Mailbox::default(),
        inbox: Mailbox::default(),
        kube,
        permits,
        stores,
        servers: Arc::new(Servers::new(options.dialer.clone()).closing_after_errors()),
        upgrade_servers: Arc::new(Servers::new(options.dialer).closing_after_errors()),
        namespace: options.lease_namespace,
        prepare_image: options.prepare_image,
        cluster_chooses_user,
        update_limit: UpdateLimit::new(options.updates_at_once),
        reconcile_limit: ReconcileLimit::new(),
        secret_read_limit: SecretReadLimit::default(),
        health: options.health,
        wall: options.wall,
        random: options.random,
        keys: Keys::new(options.new_key),
    });
    // These tasks are dropped with this future, so every loop ends with leadership.
    let mut work = JoinSet::new();
    work.spawn(watches);
    if !shared.stores.ready().await {
        return;
    }
    work.spawn(orphans::answer(shared.clone()));
    work.spawn(finished_requests::delete_old(shared.clone()));
    loop {
        tokio::select! {
            biased;
            Some(key) = appeared.recv() => drop(work.spawn(run_group(shared.clone(), wakeups.clone(), key))),
            Some(key) = upgrades_appeared.recv() => drop(work.spawn(run_upgrade(shared.clone(), upgrades.clone(), key))),
            keys = shared.health.asked() => keys.iter().for_each(|key| wakeups.notify(key)),
            Some(ended) = work.join_next() => {
                if let Err(error) = ended && error.is_panic() {
                    // Without its loop, a group would be left alone. This process ends, and another
                    // one takes over.
                    tracing::error!(%error, "a loop ended");
                    return;
                }
            }
        }
    }
}

async fn run_group(shared: Arc<Shared>, wakeups: Wakeups, key: Key) {
    let wakeup = wakeups.wakeup(&key);
    let report = async |why: String| stalled::fault(&shared, &key, &why).await;
    let has_panicked =
        contained(&key, Box::pin(reconcile::run(&shared, &key, &wakeup)), report).await;
    wakeups.remove(&key);
    // The group was re-created in the meantime. After a panic, the next loop also cleans up for a
    // deleted one.
    if has_panicked || shared.stores.has_group(&key) {
        wakeups.enqueue(key);
    }
}

async fn run_upgrade(shared: Arc<Shared>, wakeups: Wakeups, key: Key) {
    let wakeup = wakeups.wakeup(&key);
    let report = async |why: String| upgrade::fault(&shared, &key, &why).await;
    contained(&key, upgrade::run(&shared, &key, &wakeup), report).await;
    wakeups.remove(&key);
    if shared.stores.upgrade(&key).is_some() {
        wakeups.enqueue(key);
    }
}

/// Limits a panic to the object that caused it. That includes the panic about a reconcile that does
/// not end. The status of the object reports it, and this function returns true when the loop may
/// start again.
async fn contained(
    key: &Key,
    work: impl Future<Output = ()>,
    report: impl AsyncFnOnce(String),
) -> bool {
    // Every line of the log says whose it is, at any level, so that a report can leave out those of
    // others.
    let span = tracing::error_span!("loop", namespace = key.0, object = key.1);
    let Err(panic) = AssertUnwindSafe(work.instrument(span.clone())).catch_unwind().await else {
        return false;
    };
    let text = panic
        .downcast_ref::<String>()
        .map(String::as_str)
        .or(panic.downcast_ref::<&str>().copied());
    let text = text.unwrap_or("no message");
    tracing::error!(namespace = key.0, name = key.1, text, "panic");
    let why = format!(
        "internal error in Quorate: {text:.100}; this object is unmanaged until a retry in one \
         minute. Please report it with the operator log"
    );
    let _ = AssertUnwindSafe(Box::pin(report(why)).instrument(span)).catch_unwind().await;
    sleep(PANIC_RESTART_DELAY).await;
    true
}
