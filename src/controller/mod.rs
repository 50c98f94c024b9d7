//! The reconcile loops around `decide`: observe, decide, act, report. Each group has its own loop, which watches and
//! timers wake up. A loop waits for others only for its calls to the API server (`k8s/slots.rs`). Start reading at [`reconcile`].

mod access;
pub mod act;
mod apply;
mod background;
mod backoff;
mod events;
mod execute;
mod failures;
mod figures;
mod image;
mod instances;
mod mailbox;
mod memory;
mod missing;
mod nodes;
mod objects;
mod observe;
mod orphans;
mod pod;
mod probes;
mod protection;
mod publish;
pub mod reconcile;
mod spec;
mod status;
mod store;
mod trouble;
mod trust;
mod turns;
mod twin;
mod unwatched;
mod update;
mod upgrade;
mod wakeups;
mod watch;
mod watched;
mod writes;

/// Generates the RSA key of a certificate.
pub use crate::resources::new_key;
pub use instances::password_on;

use crate::{
    api::condition::{condition, renew},
    decide::Reason,
    k8s::{self, Kube},
    leader::{Candidate, End, Permits},
    sql::{Dial, Secret, Servers, hex},
    telemetry::Health,
};
use backoff::Outage;
use futures::FutureExt;
use k8s_openapi::{NamespaceResourceScope, jiff::Timestamp};
use kube::{Client, Resource};
use memory::Memory;
use objects::Keys;
use reconcile::Next;
use std::{panic::AssertUnwindSafe, sync::Arc, time::Duration};
use tokio::{
    sync::Notify,
    task::JoinSet,
    time::{sleep, timeout},
};
use tracing::Instrument as _;
use turns::Turns;
use update::Places;
use wakeups::{Key, Wakeups};
use watch::Stores;

pub const LEASE: &str = "quorate";

/// After a panic, the loop of the object starts again after this time.
const ANEW: Duration = Duration::from_secs(60);

/// Everything that the operator gets from outside. Simulation tests pass their own versions.
pub struct Options {
    /// The client for the API server.
    pub client: Client,
    /// A second client, for watches only. A connection keeps a buffer as large as the largest answer that it has read. With
    /// one client, every connection would sooner or later read a list and keep that much memory.
    pub watch_client: Client,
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
    pub random: Arc<objects::Random>,
    /// Generates RSA keys for certificates.
    pub new_key: Arc<objects::NewKey>,
}

/// Data that all loops share.
pub struct Shared {
    kube: Kube,
    permits: Permits,
    stores: Stores,
    servers: Arc<Servers>,
    /// Upgrades and twins have their own connections, so that no probe of a group waits for their longer queries.
    upgrade_servers: Arc<Servers>,
    /// The namespace in which this process runs.
    namespace: String,
    prepare_image: String,
    /// Whether the cluster chooses the users of pods.
    cluster_chooses_user: bool,
    places: Places,
    turns: Turns,
    mail: mailbox::Mail,
    health: Arc<Health>,
    wall: Arc<dyn Fn() -> Timestamp + Send + Sync>,
    random: Arc<objects::Random>,
    keys: Keys,
}

impl Shared {
    fn wall(&self) -> Timestamp {
        (self.wall)()
    }

    /// Sends one event about an error that cannot be reported in the status.
    fn announce_error<K: Resource<DynamicType = ()>>(
        &self,
        object: &K,
        what: &str,
        error: &k8s::Error,
        outage: &mut Outage,
    ) {
        if matches!(error, k8s::Error::NotLeader) {
            return;
        }
        let refused = matches!(error, k8s::Error::Refused(_));
        if outage.failed(refused) {
            let remedy = if refused {
                "apply the CRDs and the ClusterRole of the operator's version, and correct the webhook that is named"
            } else {
                "see whether the API server is well (kubectl get --raw '/readyz?verbose'); Quorate tries again by itself"
            };
            let message = format!("{what}: {error}; to go on: {remedy}");
            self.kube.announce(object, self.wall(), true, Reason::StepFails.as_str(), &message);
        }
    }

    /// Reports once that an object cannot be read, in its status and by an event. `known` says
    /// whether that was done already.
    async fn report_unreadable<K>(&self, object: &K, why: &str, known: &mut bool)
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    {
        if *known {
            return;
        }
        let (reason, generation) = (Reason::InvalidSpec.as_str(), object.meta().generation.unwrap_or_default());
        let why = format!("it cannot be read: {why}; nothing is done; to go on: correct what the error names");
        let wanted = [("Ready", "False"), ("Stalled", "True")].map(|(kind, word)| condition(kind, word, reason, &why));
        let written = self.kube.condemn(object, &renew(&[], wanted.into(), generation, self.wall())).await;
        let (name, namespace) = (&object.meta().name, &object.meta().namespace);
        tracing::warn!(name, namespace, why, status = ?written, "an object cannot be read");
        // If the status could not be written, the next pass tries again, except after a refusal.
        *known = matches!(written, Ok(()) | Err(k8s::Error::Refused(_)));
        if *known {
            self.kube.announce(object, self.wall(), true, reason, &why);
        }
    }

    /// Generates passwords that satisfy the password policy of SQL Server: lower case, upper
    /// case, digits and punctuation.
    fn password(&self) -> Arc<dyn Fn() -> Secret + Send + Sync> {
        let random = self.random.clone();
        Arc::new(move || Secret::new(format!("{}-Q7", hex(&random()))))
    }
}

/// Text for [`Shared::announce_error`] when a status cannot be written.
const UNWRITTEN: &str = "its status cannot be written, and may be outdated";
/// The same for objects that a pass needs and cannot read.
const UNREAD: &str = "Quorate cannot read what it needs from the API server, and does nothing for this object";

/// A pass that takes this long is stuck because of a bug: everything that it waits for has a deadline of seconds.
const LONGEST_PASS: Duration = Duration::from_secs(600);
const ENDLESS: &str = "a pass did not end";

/// Runs until `stop` or until leadership is lost. No work of this operator is left when it returns.
pub async fn run(options: Options, stop: impl Future<Output = ()>) -> End {
    let (candidate, permits) =
        Candidate::new(options.client.clone(), &options.lease_namespace, LEASE, &options.identity);
    let health = options.health.clone();
    let ready = health.clone();
    let candidate = candidate.telling(move |allowed| ready.ready(allowed));
    let mut stop = std::pin::pin!(stop);
    tokio::select! {
        biased;
        () = &mut stop => return End::Released,
        () = unwatched::may_list(&options.client, options.namespace.as_deref()) => {}
    }
    let end = {
        let idle = Notify::new();
        let stop = async {
            tokio::select! {
                () = stop => {}
                () = idle.notified() => {}
            }
        };
        let mut lead = std::pin::pin!(lead(options, permits));
        let mut candidate = std::pin::pin!(candidate.run(stop));
        tokio::select! {
            biased;
            end = &mut candidate => end,
            // A leader whose work has ended releases the Lease, so that another process can lead.
            () = &mut lead => {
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
    let kube = Kube::new(options.client.clone(), permits.clone());
    // A process that waits for leadership has the answer already when it takes over.
    let (permit, cluster_chooses_user) = tokio::join!(permits.leading(), kube.chooses_users());
    let Some(_) = permit else { return };
    options.health.metrics.leader(true);
    tracing::info!(identity = options.identity, "leading");
    let (wakeups, mut appeared) = Wakeups::new();
    let (upgrades, mut upgrades_appeared) = wakeups.of_another_kind();
    let (stores, watches) = watch::start(&options.watch_client, options.namespace.as_deref(), &wakeups, &upgrades);
    let shared = Arc::new(Shared {
        mail: mailbox::Mail::default(),
        kube,
        permits,
        stores,
        servers: Arc::new(Servers::new(options.dialer.clone()).closing_after_errors()),
        upgrade_servers: Arc::new(Servers::new(options.dialer).closing_after_errors()),
        namespace: options.lease_namespace,
        prepare_image: options.prepare_image,
        cluster_chooses_user,
        places: Places::new(options.updates_at_once),
        turns: Turns::new(),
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
    loop {
        tokio::select! {
            biased;
            key = appeared.recv() => match key {
                Some(key) => {
                    let tell = { let (shared, key) = (shared.clone(), key.clone()); |why| spec::report_fault(shared, key, why) };
                    let work_of = Box::pin(run_group(shared.clone(), wakeups.clone(), key.clone()));
                    work.spawn(contained(wakeups.clone(), key, work_of, tell));
                }
                None => return,
            },
            key = upgrades_appeared.recv() => match key {
                Some(key) => {
                    let tell = { let (shared, key) = (shared.clone(), key.clone()); |why| upgrade::report_fault(shared, key, why) };
                    let work_of = run_upgrade(shared.clone(), upgrades.clone(), key.clone());
                    work.spawn(contained(upgrades.clone(), key, work_of, tell));
                }
                None => return,
            },
            keys = shared.health.asked() => keys.iter().for_each(|key| wakeups.notify(key)),
            Some(ended) = work.join_next() => {
                if let Err(error) = ended && error.is_panic() {
                    // Without its loop, a group would be left alone. This process ends, and another one takes over.
                    tracing::error!(%error, "a loop ended");
                    return;
                }
            }
        }
    }
}

/// Limits a panic to the object that caused it. That includes the panic about a pass that does not end. The status of
/// the object reports it, and its loop starts again after a while.
async fn contained<T: Future<Output = ()>>(
    wakeups: Wakeups,
    key: Key,
    work: impl Future<Output = ()>,
    tell: impl FnOnce(String) -> T,
) {
    // Every line of the log says whose it is, at any level, so that a report can leave out those of others.
    let span = tracing::error_span!("loop", namespace = key.0, object = key.1);
    let Err(panic) = AssertUnwindSafe(work.instrument(span.clone())).catch_unwind().await else { return };
    let said = panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
    let said = said.unwrap_or("no words");
    tracing::error!(namespace = key.0, name = key.1, said, "panic");
    let short: String = said.chars().take(100).collect();
    let why = format!(
        "a fault of Quorate itself has ended its work here: {short}; it begins anew in a minute, nothing is done until \
         then; please report it with the log of the operator"
    );
    let _ = AssertUnwindSafe(Box::pin(tell(why)).instrument(span)).catch_unwind().await;
    sleep(ANEW).await;
    wakeups.remove(&key);
    wakeups.enqueue(key);
}

async fn run_group(shared: Arc<Shared>, wakeups: Wakeups, key: Key) {
    let wakeup = wakeups.wakeup(&key);
    let mut turn = reconcile::first_turn(&shared, &key, &wakeup).await;
    let mut memory = Memory::default();
    loop {
        // In a box, the state of a pass takes memory only while the pass runs.
        let pass = Box::pin(reconcile::pass(&shared, &key, &wakeup, &mut memory));
        turn = match timeout(LONGEST_PASS, turn.run(pass)).await.expect(ENDLESS) {
            Err(Next::Gone) => break,
            Ok(pause) | Err(Next::After(pause)) => reconcile::rest(pause, &wakeup, &shared.turns, &mut memory).await,
        };
    }
    shared.places.has(&key, false);
    shared.health.metrics.group(&key.0, &key.1, Vec::new());
    wakeups.remove(&key);
    if shared.stores.group(&key).is_some() {
        // The group was created again in the meantime.
        wakeups.enqueue(key);
    }
}

async fn run_upgrade(shared: Arc<Shared>, wakeups: Wakeups, key: Key) {
    let wakeup = wakeups.wakeup(&key);
    let mut memory = upgrade::Memory::default();
    while let Next::After(pause) =
        timeout(LONGEST_PASS, Box::pin(upgrade::pass(&shared, &key, &mut memory))).await.expect(ENDLESS)
    {
        // The loop does not run more often than this, even if it is woken up.
        sleep(pause.min(upgrade::SHORTEST)).await;
        tokio::select! {
            biased;
            () = wakeup.notified() => {}
            () = sleep(pause) => {}
        }
    }
    wakeups.remove(&key);
    if shared.stores.upgrade(&key).is_some() {
        wakeups.enqueue(key);
    }
}
